/* transport/protocol/api/api_sessions.h: the methods that list and remove MQTT sessions.
 * A listing reads this peer's table, so it needs a voter. A removal is a command, and works at any peer. */
#ifndef DUN_TRANSPORT_PROTOCOL_API_SESSIONS_H
#define DUN_TRANSPORT_PROTOCOL_API_SESSIONS_H

#include "transport/protocol/api/api_call.h"

dun_err api_sessions(struct session *s, struct dun_slice body, struct api_refusal *why);
dun_err api_sessions_remove(struct session *s, struct dun_slice body, struct api_refusal *why);
dun_err api_sessions_prune(struct session *s, struct dun_slice body, struct api_refusal *why);
/* Lists the largest backlogs, and the largest users of the state. */
dun_err api_sessions_usage(struct session *s, struct dun_slice body, struct api_refusal *why);

#endif
