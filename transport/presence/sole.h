/* transport/presence/sole.h: one connection a user. A new one closes the others, at all peers.
 * How: the worker announces each new connection on the bus, and every worker closes the user's
 * other clients. Two announcements may cross, and would then close both connections. So a worker
 * remembers for a moment when its clients connected, and the later one stays. A wrong clock can
 * only change which of the two that is. */
#ifndef DUN_TRANSPORT_PRESENCE_SOLE_H
#define DUN_TRANSPORT_PRESENCE_SOLE_H

#include "transport/hub/session.h"

/* Notes a client that has just connected, if the option is on and it has a user. */
void sole_connected(struct session *s);
void sole_forget(struct session *s);
/* Announces the new connections, after all input was processed. true: call again soon. */
bool sole_flush(struct hub *h);
void sole_tick(struct hub *h);
void sole_heard(struct hub *h, const char *from_name, struct mp_reader *r);

#endif
