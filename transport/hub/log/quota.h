/* transport/hub/log/quota.h: limits how many channels clients create. */
#ifndef DUN_TRANSPORT_HUB_LOG_QUOTA_H
#define DUN_TRANSPORT_HUB_LOG_QUOTA_H

#include "transport/hub/session.h"

enum quota_verdict {
    QUOTA_ALLOW, /* the channel exists, or the quota allows a new one */
    QUOTA_REFUSE,
    QUOTA_HOLD /* only an edge's voter knows whether the channel exists; use quota_hold() */
};

enum quota_verdict quota_check(struct session *s, const struct hub_namespace *ns,
                               struct dun_slice channel);
/* As pending_publish(), once an edge's voter has said that the channel exists. Else the protocol
 * gets the refusal as its answer. */
dun_err quota_hold(struct session *s, uint32_t tag, const struct hub_publish *p) DUN_MUST_USE;
/* Has the client created a channel in this minute? */
bool quota_remembers(const struct session *s);
/* Counts a new channel in namespace @ns. @s: the client; NULL: it has disconnected. */
void quota_begun(struct hub *h, struct session *s, uint8_t ns);

/* A pattern that is new to its worker counts as a new channel. If its client @resumes, it counts only for
 * that client, since all clients of a dead peer come at once. */
bool quota_admits_pattern(const struct session *s, const struct hub_namespace *ns,
                          struct dun_slice pattern, bool resumes);
void quota_pattern_opened(struct session *s, const struct hub_namespace *ns, bool resumes);

#endif
