/* transport/protocol/convert.h: from the hub's words to those of the Centrifuge protocol, which the
 * server API uses too. */
#ifndef DUN_TRANSPORT_PROTOCOL_CONVERT_H
#define DUN_TRANSPORT_PROTOCOL_CONVERT_H

#include "transport/codec/centrifuge/api.h"
#include "transport/codec/centrifuge/cmd.h"
#include "transport/codec/verdict.h"
#include "transport/hub/client.h"
#include "transport/presence/query.h"

/* It borrows from @m. @history: the channel keeps one, so the publication has an offset. */
struct cmd_publication convert_publication(const struct store_msg *m, bool history,
                                           uint64_t time_ms);
/* Of a channel with a history; free with dun_free(). */
struct cmd_publication *convert_publications(const struct hub *h, struct store_msg *const *msgs,
                                             uint32_t count);
struct cmd_client_info convert_client(const struct hub_client *c);
/* For the errors of access_decide() and publish_submit(). */
enum cmd_error convert_error(dun_err e);
/* The answer to a client whose token failed with @e. */
enum cmd_error convert_token_error(dun_err e);
enum cmd_close convert_close(enum hub_close why);
struct hub_publish convert_publish(struct hub *h, const struct api_publish *q);
struct history_query convert_history(const struct cmd_history *q);
/* Borrows @pubs, which are the messages of @got, and @epoch, which it fills. */
struct cmd_history_result convert_history_result(const struct history *got,
                                                 const struct cmd_publication *pubs,
                                                 char epoch[SUB_EPOCH_MAX]);
/* An error of our own in place of the backend's answer. */
void convert_failure(enum cmd_error code, struct verdict *out);
/* For a backend_answer_fn, and returns what that does. Without a usable answer *out is an error. */
const char *convert_verdict(enum backend_kind kind, dun_err e, struct dun_slice body,
                            struct dun_buf *scratch, struct verdict *out);
/* A query_encode_fn: the result in JSON, and the brace that closes a reply. What is before it
 * differs for each caller. */
void convert_query_json(const struct query_answer *a, struct dun_buf *out);
/* The same in Protocol Buffers; not of what only the server API asks for. */
void convert_query_pb(const struct query_answer *a, struct dun_buf *out);

/* Why a publish is DUN_E_MALFORMED. */
#define PROTO_NO_JSON_TEXT                                                                        \
    "data is not JSON of at most 56 levels; other bytes need publication_data_format: binary in " \
    "the namespace"

#endif
