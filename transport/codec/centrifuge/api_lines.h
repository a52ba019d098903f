/* transport/codec/centrifuge/api_lines.h: the body of `POST /api`, the older form of the server API.
 * It is a sequence of objects {"id":1,"method":"publish","params":{...}}, usually one a line. Each
 * gets a line with its id and a result or an error. Source: the shape of Centrifugo's API. */
#ifndef DUN_TRANSPORT_CODEC_CENTRIFUGE_API_LINES_H
#define DUN_TRANSPORT_CODEC_CENTRIFUGE_API_LINES_H

#include "transport/codec/centrifuge/api.h"

enum { API_LINES_MAX = 16384 };

struct api_line {
    uint32_t id;             /* 0: none */
    const char *method;      /* static; NULL: a number that stands for no method */
    struct dun_slice params; /* JSON; empty: none */
};

/* Appends the commands of @body to @out as one JSON array; api_line_read() accepts each of them.
 * Errors: DUN_E_MALFORMED, with why->detail; @out then holds a part of the array. */
DUN_MUST_USE dun_err api_lines_decode(struct dun_slice body, struct dun_buf *out,
                                      struct api_refusal *why);
/* @command is valid JSON. Returns what is wrong with it; NULL: nothing. */
const char *api_line_read(struct dun_slice command, struct api_line *out);
/* Appends @reply, {"result":...} or {"error":...}, with the @id of its command. */
void api_line_write(struct dun_buf *b, uint32_t id, struct dun_slice reply);

#endif
