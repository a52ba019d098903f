/* transport/protocol/centrifuge/centrifuge_subs.h: subscriptions that the server makes when a client connects:
 * to the channels that its token names, and to its user's own one.
 * Why the answer to connect waits for them: it has their positions, and what the client missed.
 * Until then the session is quiet, as clients drop messages that come before that answer. */
#ifndef DUN_TRANSPORT_PROTOCOL_CENTRIFUGE_SUBS_H
#define DUN_TRANSPORT_PROTOCOL_CENTRIFUGE_SUBS_H

#include "transport/codec/jwt.h"
#include "transport/protocol/centrifuge/centrifuge_conn.h"

/* Notes on @sub that @granted is its latest grant. */
void centrifuge_subs_set_signer(struct sub *sub, const struct access_grant *granted);
/* Returns true if a reload has withdrawn the subscription token of any subscription of @s. */
bool centrifuge_subs_have_withdrawn_token(const struct session *s);
/* Creates any subscription that access_decide() has granted. The caller starts it.
 * Returns NULL as sub_create() does. */
struct sub *centrifuge_subs_create(struct session *s, struct dun_slice channel,
                                   const struct access_grant *granted);
/* Replies to the subscribe or connect @id that this edge has no room for its channels. */
void centrifuge_subs_refuse(struct session *s, uint32_t id);

/* A connect that is not answered yet. */
struct centrifuge_joining {
    uint32_t id;         /* of the command */
    uint32_t left;       /* subscriptions that have not begun, and one until all were started */
    struct dun_buf subs; /* what the codec's write_sub wrote of the others */
};

/* Sets conn->joining if there are any, and then centrifuge_subs_begun() is to be called once.
 * Errors: why the connect is refused. For CMD_ERR_TOO_MANY_REQUESTS, call centrifuge_subs_refuse(). */
enum cmd_error centrifuge_subs_start(struct session *s, uint32_t id, struct dun_slice positions,
                                     const struct jwt_claims *claims);
/* One less to wait for. true: the last one, so answer the client, and then end. */
bool centrifuge_subs_begun(struct session *s);
void centrifuge_subs_end(struct session *s);
/* The server API subscribes the client, until it disconnects. false: it has no room. */
bool centrifuge_subs_add(struct session *s, struct dun_slice channel, struct dun_slice terms);
/* @sub is about to end. If a subscribe of its client still waits for the answer, that is @code. */
void centrifuge_subs_abandon(const struct sub *sub, enum cmd_error code);
/* Does the new token name the same channels as the one that the client came with? */
bool centrifuge_subs_same(const struct session *s, const struct jwt_claims *claims);
/* Has any entry of the token's `subs` ended? */
bool centrifuge_subs_ended(const struct session *s, const struct jwt_claims *claims);
/* Like sub_state_fits(), but replies to the command @id with an error if it returns false. */
bool centrifuge_subs_fit(struct session *s, uint32_t id, size_t filter, size_t info,
                         const struct sub *renewed);

#endif
