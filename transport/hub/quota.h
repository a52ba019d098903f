/* transport/hub/quota.h: limits how many channels clients create. */
#ifndef DUN_TRANSPORT_HUB_QUOTA_H
#define DUN_TRANSPORT_HUB_QUOTA_H

#include "transport/hub/session.h"

/* May a client publish to @channel? Yes, if the channel exists or its quota allows a new one.
 * Errors: DUN_E_FULL no; DUN_E_STALE this edge cannot tell, so use quota_hold(). */
dun_err quota_check(struct session *s, const struct hub_namespace *ns,
                    struct dun_slice channel) DUN_MUST_USE;
/* As pending_publish(), once an edge's voter has said that the channel exists. Else the protocol
 * gets the refusal as its answer. */
dun_err quota_hold(struct session *s, uint32_t tag, const struct hub_publish *p) DUN_MUST_USE;
/* Has the client created a channel in this minute? */
bool quota_remembers(const struct session *s);
/* Counts a new channel in namespace @ns. @s: the client; NULL: it has disconnected. */
void quota_begun(struct hub *h, struct session *s, uint8_t ns);

#endif
