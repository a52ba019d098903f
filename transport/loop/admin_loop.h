/* transport/loop/admin_loop.h: the admin listener, with a thread of its own.
 * Why: health checks and monitoring matter most when the workers are busy, or clients are refused.
 * And an operator must be able to tell a peer that waits for a voter that this one is gone.
 * (1) It is open from loop_start() to the end of loop_stop(), whatever the state of the peer.
 * (2) Its connections have no part in the clients' limits. At ADMIN_CONNS_MAX the one that was
 *     silent for longest makes room.
 * (3) Its hub has no clients: it never reads a log, and publishes nothing. To the core it is one
 *     more worker, whose number is that of the workers.
 * Threads: the one that runs struct loop. */
#ifndef DUN_TRANSPORT_LOOP_ADMIN_LOOP_H
#define DUN_TRANSPORT_LOOP_ADMIN_LOOP_H

#include "transport/loop/loop.h"

enum { ADMIN_CONNS_MAX = 64 };

struct admin_loop;

/* Takes @fd, a socket that is bound to loop_config.admin. */
struct admin_loop *admin_loop_create(struct loop *l, int fd);
void admin_loop_start(struct admin_loop *a);
void admin_loop_stop(struct admin_loop *a);
void admin_loop_destroy(struct admin_loop *a); /* not started, or stopped */

#endif
