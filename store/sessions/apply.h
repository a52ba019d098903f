/* store/sessions/apply.h: what operations do to a group's sessions. Only store/ may include this.
 * (1) A publish or command with a running number counts only if its connection has a session, and if that
 *     number is the connection's next. It uses the number up, even if it is then refused for lack of room.
 * (2) A will is published by the operation that ends its connection or its delay, and so at most once.
 *     A will that comes late, after a peer's death or a grace, replaces no value that is newer than that end.
 * (3) A publish with QoS 2 and the record of its identifier are one operation.
 * (4) From format level 3, an ATTACH with SESSION_IF_FREE neither takes over a connection nor ends a session.
 *     Its result is then the id of the session's last connection, which a REPLACE must name. If another has
 *     come since, the REPLACE only returns that one's id. So an abandoned CONNECT that is late does no harm. */
#ifndef DUN_STORE_SESSIONS_APPLY_H
#define DUN_STORE_SESSIONS_APPLY_H

#include "store/state/store_state.h"

/* Sets *@user to that of the connection in the fence of @o.
 * Errors: DUN_E_CONFLICT (1) refuses the fence; DUN_E_STATE_FULL its packet identifier has no room. */
dun_err sessions_admit(struct store_group *g, const struct store_publish_options *o,
                       struct dun_slice *user);
void sessions_published(struct store_group *g, const struct store_fence *fence); /* for (3) */
/* Carries out the commands of @op, and sets out->err and out->seq. Appends the wills, events and notices
 * that the caller must publish to @publishes, in msgpack: an encoded operation, its user, and a time or 0. */
void sessions_apply(struct store_group *g, const struct store_op *op, struct store_result *out,
                    struct dun_buf *publishes);
/* Does (2) for a will with such a time, just before it is published to @c, which may be NULL. It then leaves a
 * newer value alone. Returns false if it must be dropped, because its own user has written that value. */
bool sessions_spare_value(const struct store_group *g, const struct store_channel *c,
                          struct store_op *will, struct dun_slice user, uint64_t since_ms);

#endif
