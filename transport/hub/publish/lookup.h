/* transport/hub/publish/lookup.h: finds out whether a client that is over its quota (log/quota.h)
 * publishes to a channel that exists. An edge may not know. Then the publish waits for its voter's word. */
#ifndef DUN_TRANSPORT_HUB_PUBLISH_LOOKUP_H
#define DUN_TRANSPORT_HUB_PUBLISH_LOOKUP_H

#include "transport/hub/conn/session_io.h"

enum quota_verdict {
    QUOTA_ALLOW, /* the channel exists, or the quota allows a new one */
    QUOTA_REFUSE,
    QUOTA_HOLD /* only an edge's voter knows whether the channel exists; use quota_hold() */
};

enum quota_verdict quota_check(struct session *s, const struct hub_publish *p);
/* As pending_publish(), once an edge's voter has said that the channel exists. Else the protocol
 * gets the refusal as its answer. */
dun_err quota_hold(struct session *s, uint32_t tag, const struct hub_publish *p) DUN_MUST_USE;

#endif
