/* transport/loop/drainer.c: see the header. */
#include "transport/loop/drainer.h"

#include "base/clock.h"
#include "transport/hub/move.h"
#include "transport/loop/loop_impl.h"

_Static_assert((int)LOOP_WORKERS_MAX <= (int)DRAIN_WORKERS_MAX, "each worker has its count");

void drainer_init(struct drainer *d, uint64_t time_ms, uint32_t workers)
{
    d->drain.time_ms = time_ms;
    d->drain.workers = workers;
    int e = pthread_mutex_init(&d->lock, NULL);
    DUN_ASSERT(e == 0);
}

void drainer_deinit(struct drainer *d)
{
    pthread_mutex_destroy(&d->lock);
}

void drainer_set_time(struct drainer *d, uint64_t time_ms)
{
    pthread_mutex_lock(&d->lock);
    d->drain.time_ms = time_ms;
    pthread_mutex_unlock(&d->lock);
}

struct drain_status drainer_status(struct drainer *d)
{
    pthread_mutex_lock(&d->lock);
    struct drain_status st = drain_status(&d->drain, dun_clock_mono_ms());
    pthread_mutex_unlock(&d->lock);
    return st;
}

static uint64_t count_clients(const struct loop *l)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < l->config.workers; i++)
        count += counter_get(&l->hubs[i]->counters, COUNTER_CLIENTS);
    return count;
}

static void log_order(const struct loop *l, const struct drain_order *order,
                      const struct drain_status *before)
{
    const struct dun_log *log = l->config.log;
    const char *name = l->config.session.name;
    unsigned long long clients = count_clients(l);
    if (order->type == DRAIN_ORDER_STOP)
        dun_log(log, DUN_LOG_INFO, "drain_for_stop name=%s clients=%llu time_ms=%llu", name,
                clients, (unsigned long long)before->time_ms);
    else if (order->type == DRAIN_ORDER_BEGIN && (!before->drained || before->rate != order->rate))
        dun_log(log, DUN_LOG_INFO, "drain_begun name=%s clients=%llu rate=%u", name, clients,
                order->rate);
    else if (order->type == DRAIN_ORDER_UNDO && before->drained)
        dun_log(log, DUN_LOG_INFO, "drain_undone name=%s clients=%llu", name, clients);
    else if (order->type == DRAIN_ORDER_MOVE)
        dun_log(log, DUN_LOG_INFO, "moving_clients name=%s count=%u rate=%u", name, order->count,
                order->rate);
}

void drainer_order(struct loop *l, const struct drain_order *order)
{
    struct drainer *d = &l->drainer;
    pthread_mutex_lock(&d->lock);
    uint64_t now_ms = dun_clock_mono_ms();
    struct drain_status before = drain_status(&d->drain, now_ms);
    drain_apply(&d->drain, order, now_ms);
    pthread_mutex_unlock(&d->lock);
    log_order(l, order, &before);
    mail_force_workers(&l->mail, WORKER_MOVE, 0);
}

bool drainer_step(struct drainer *d, struct hub *h)
{
    pthread_mutex_lock(&d->lock);
    uint64_t now_ms = dun_clock_mono_ms();
    uint32_t count = drain_take(&d->drain, h->worker, move_waiting(h), now_ms);
    struct drain_status st = drain_status(&d->drain, now_ms);
    pthread_mutex_unlock(&d->lock);
    h->mode.draining = st.mode != DRAIN_NONE;
    h->mode.refusing = st.refuses;
    bool replies_due =
        move_clients(h, count, st.mode == DRAIN_FOR_STOP ? HUB_CLOSE_SHUTDOWN : HUB_CLOSE_MOVED);
    /* The step after the last client also tells the other workers that this one has none. */
    return replies_due || (drain_is_moving(&st) && (!st.refuses || move_waiting(h) + count > 0));
}

/* ---- the drain before a stop; see loop.h ---- */

uint64_t loop_drain_begin(struct loop *l)
{
    uint64_t time_ms = drainer_status(&l->drainer).time_ms;
    if (time_ms > 0) drainer_order(l, &(struct drain_order){.type = DRAIN_ORDER_STOP});
    return time_ms;
}

bool loop_drain_is_over(struct loop *l)
{
    struct drainer *d = &l->drainer;
    bool reachable = atomic_load(&l->shut) < l->config.workers;
    pthread_mutex_lock(&d->lock);
    bool over = drain_is_over(&d->drain, count_clients(l), reachable, dun_clock_mono_ms());
    pthread_mutex_unlock(&d->lock);
    return over;
}
