/* transport/loop/worker_thread.h: the thread that runs a worker's loop, and can yield for a while.
 * Why: with a crowd, one broadcast takes so long that heartbeats must go first, so the worker lowers its
 * priority. It then also yields to other programs, and Linux lets only a privileged thread raise its
 * priority again. So the thread first starts a successor, which keeps the normal priority.
 * (1) One thread runs the loop at a time: the successor waits until its predecessor has ended. It thus
 *     also inherits that thread's heap in glibc.
 * (2) A yield ends after a bounded time, unless a thread of normal priority starves. */
#ifndef DUN_TRANSPORT_LOOP_WORKER_THREAD_H
#define DUN_TRANSPORT_LOOP_WORKER_THREAD_H

#include "base/log.h"
#include "transport/loop/report/cpu_watch.h"

#include <uv.h>

/* Set the first four fields, and zero the rest. */
struct worker_thread {
    uv_loop_t *uv;
    struct cpu_watch *cpu;
    const struct dun_log *log;
    uint32_t index; /* of the worker */
    uv_thread_t current;
    uv_sem_t ended;   /* posted by the last thread */
    bool yields;      /* a successor waits */
    uint64_t next_ms; /* the priority does not change before this time */
    struct dun_log_throttle logged;
};

void worker_thread_start(struct worker_thread *t);
/* Begins or ends a yield, and returns true during one. The loop calls it at least once a second. */
bool worker_thread_yield(struct worker_thread *t, bool has_crowd, uint64_t now_ms);
void worker_thread_join(struct worker_thread *t); /* waits until the loop has ended */

#endif
