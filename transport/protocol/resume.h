/* transport/protocol/resume.h: a resume token is the positions of all subscriptions of a client.
 * Why: an EventSource keeps one id, and a polling client wants to keep one value.
 * Form: `channel:epoch:offset`, joined by commas, with the channels percent-encoded. Every peer
 * understands it. It grants nothing, so it needs no signature. */
#ifndef DUN_TRANSPORT_PROTOCOL_RESUME_H
#define DUN_TRANSPORT_PROTOCOL_RESUME_H

#include "transport/codec/http.h"
#include "transport/hub/client.h"

enum { RESUME_MAX = 4096 /* bytes; it has to pass the limits of balancers on one header */ };

/* What a channel adds to a token, at most. */
size_t resume_size(struct dun_slice channel);
/* Whether the token of @s will always fit. That of a Kafka pattern grows with its partitions. */
bool resume_fits(const struct session *s);
/* Appends the token for the subscriptions of @s that have a position in a history. */
void resume_write(const struct session *s, struct dun_buf *out);
/* Sends it as the id of the Server-Sent Event that follows; an empty id if it is over RESUME_MAX.
 */
void resume_send_id(struct session *s, struct sub *sub);

/* What the client came with, in Last-Event-ID or ?last_event_id=; empty: nothing. It is one line of
 * text, and may borrow from @scratch. */
struct dun_slice resume_of_request(const struct http_request *req, struct dun_buf *scratch);
/* Sets @r by "epoch:offset". Other text is an unknown position, and the client is told so. */
void resume_position(struct dun_slice text, struct sub_resume *r);
/* Likewise by @token. Leaves @r alone if the token is well-formed and lacks @channel. */
void resume_find(struct dun_slice token, struct dun_slice channel, struct sub_resume *r);

#endif
