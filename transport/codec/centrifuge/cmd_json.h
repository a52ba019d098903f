/* transport/codec/centrifuge/cmd_json.h: the client protocol in JSON.
 * cmd_json.c decodes, cmd_json_write.c encodes.
 * (1) Writers append exactly one JSON object without a newline, and drop raw CR and LF from the
 *     JSON that they copy.
 * (2) Zero values are left out, except those that clients rely on (cmd_json_write.c). */
#ifndef DUN_TRANSPORT_CODEC_CENTRIFUGE_CMD_JSON_H
#define DUN_TRANSPORT_CODEC_CENTRIFUGE_CMD_JSON_H

#include "transport/codec/centrifuge/cmd.h"
#include "transport/codec/json_obj.h"

extern const struct cmd_codec cmd_json;
/* For clients without an SDK. Their only command is the request of a connect. What they get has no
 * envelope: {"connect":{...}}, then {"channel":"...","pub":{...}} and so on. */
extern const struct cmd_codec cmd_json_one_way;

/* The operations of cmd_json; see struct cmd_codec. */

/* Takes a line, without the newline and the whitespace around it; skips blank ones. */
bool cmd_json_next(struct dun_slice *rest, struct dun_slice *line);
/* Unknown members are ignored; null counts as absent, but is a value for `data`; of duplicates the
 * last one wins. A value that is nested too deep, has the wrong type or cannot be decoded is a
 * bad_value. DUN_E_MALFORMED: not one JSON object, no or several known members, or no id. */
DUN_MUST_USE dun_err cmd_json_decode(struct dun_slice line, struct dun_buf *scratch,
                                     struct cmd *out);
void cmd_json_write_result(struct dun_buf *b, const struct cmd_result *r);
void cmd_json_write_sub(struct dun_buf *b, struct dun_slice channel,
                        const struct cmd_subscribe_result *r);
/* {"id":7,"presence": - the result and one more brace are to follow. */
void cmd_json_write_head(struct dun_buf *b, uint32_t id, enum cmd_type type, size_t len);
void cmd_json_write_push(struct dun_buf *b, const struct cmd_push *p);
/* Of cmd_json_one_way. @r: a connect that succeeded. */
void cmd_json_write_bare_result(struct dun_buf *b, const struct cmd_result *r);
void cmd_json_write_bare_push(struct dun_buf *b, const struct cmd_push *p);

/* Parts of replies, for the server API and the client's side. */

/* The type whose member has this raw key; false if there is none. */
bool cmd_json_type_of(struct dun_slice key, enum cmd_type *type);
/* The member `data`, or `b64data` if @payload is binary; nothing if it is empty. */
void cmd_json_write_payload(struct json_obj *o, struct dun_slice payload);
void cmd_json_write_history(struct dun_buf *b, const struct cmd_history_result *r);
void cmd_json_write_info(struct dun_buf *b, const struct cmd_client_info *info);
/* A member of the `presence` object: the client's id and its info. */
void cmd_json_write_member(struct json_obj *presence, const struct cmd_client_info *info);

#endif
