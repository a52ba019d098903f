/* transport/loop/worker_thread.c: see the header. */
#include "transport/loop/worker_thread.h"

#include "base/assert.h"
#include "base/thread.h"
#include "transport/loop/loop_impl.h"

#include <sys/resource.h>

enum {
    YIELD_NICE = 10,
    /* A yield lasts up to twice as long, so that the workers of a host do not all return at once. */
    YIELD_MS = 7000,
    LOG_AGAIN_MS = 60000
};

static void run_loop(void *arg)
{
    struct worker_thread *t = arg;
    t->current = uv_thread_self();
    (void)pthread_setname_np(pthread_self(), "dunlin-worker");
    cpu_watch_enrol(t->cpu, CPU_WATCH_FIRST_WORKER + t->index);
    loop_run(t->uv);
    if (!t->yields) uv_sem_post(&t->ended);
}

static void take_over_loop(void *arg)
{
    struct worker_thread *t = arg;
    uv_thread_join(&t->current);
    t->yields = false;
    run_loop(t);
}

void worker_thread_start(struct worker_thread *t)
{
    uv_thread_t first;
    int e = uv_sem_init(&t->ended, 0);
    DUN_ASSERT(e == 0);
    dun_thread_require(uv_thread_create(&first, run_loop, t), "a worker");
}

static void begin_yield(struct worker_thread *t, uint64_t now_ms)
{
    uv_thread_t successor;
    t->yields =
        dun_thread_started(uv_thread_create(&successor, take_over_loop, t), "a worker that yields");
    if (!t->yields) return;
    cpu_watch_yield(t->cpu, CPU_WATCH_FIRST_WORKER + t->index);
    /* On Linux, this affects only the calling thread. */
    if (setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + YIELD_NICE) == 0 &&
        dun_log_due(&t->logged, now_ms, LOG_AGAIN_MS))
        dun_log(t->log, DUN_LOG_INFO,
                "worker_yields worker=%u why=\"the peer lacks processor time, so this worker has a "
                "lower priority while that lasts\"",
                t->index);
}

bool worker_thread_yield(struct worker_thread *t, bool has_crowd, uint64_t now_ms)
{
    if (now_ms < t->next_ms) return t->yields;
    if (has_crowd && atomic_load(&t->cpu->starves)) {
        t->next_ms = now_ms + YIELD_MS + loop_random() % YIELD_MS;
        if (!t->yields) begin_yield(t, now_ms);
    } else if (t->yields) {
        uv_stop(t->uv);
    }
    return t->yields;
}

void worker_thread_join(struct worker_thread *t)
{
    uv_sem_wait(&t->ended);
    uv_thread_join(&t->current);
    uv_sem_destroy(&t->ended);
}
