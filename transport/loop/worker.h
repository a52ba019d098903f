/* transport/loop/worker.h: one loop thread with its own clients.
 * Threads: the one that runs struct loop. Others reach a worker through mail.h. */
#ifndef DUN_TRANSPORT_LOOP_WORKER_H
#define DUN_TRANSPORT_LOOP_WORKER_H

#include "transport/loop/loop.h"

struct worker;

enum { WORKER_GUESTS_MIN = 32 /* connections that clients cannot take, see conn.h */ };

/* Takes @fds, one for each of the configuration's listeners. */
struct worker *worker_create(struct loop *l, uint32_t index, const int *fds, uint32_t conn_max);
void worker_start(struct worker *w);
void worker_join(struct worker *w);
void worker_destroy(struct worker *w);

#endif
