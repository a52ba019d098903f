/* transport/hub/log/quota.h: limits how many channels clients create. */
#ifndef DUN_TRANSPORT_HUB_LOG_QUOTA_H
#define DUN_TRANSPORT_HUB_LOG_QUOTA_H

#include "transport/hub/session.h"

/* May the client create another channel in @ns? */
bool quota_has_room(const struct session *s, const struct hub_namespace *ns);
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
