/* transport/protocol/api/api_drain.h: the methods `drain` and `move_clients`.
 * A call for another peer travels over the bus, and that peer decides it. So one reachable address is
 * enough to drain any peer. */
#ifndef DUN_TRANSPORT_PROTOCOL_API_DRAIN_H
#define DUN_TRANSPORT_PROTOCOL_API_DRAIN_H

#include "transport/protocol/api/api_call.h"

dun_err api_drain(struct session *s, struct dun_slice body, struct api_refusal *why);
dun_err api_move_clients(struct session *s, struct dun_slice body, struct api_refusal *why);

/* Each hub that serves the API needs this. The hub of worker 0 also takes other peers' calls. */
void api_drain_listen(struct hub *h);

#endif
