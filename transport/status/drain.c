/* transport/status/drain.c: see the header. */
#include "transport/status/drain.h"

#include "base/assert.h"

enum {
    CLIENT = 1000000, /* the credit that one client costs */
    BURST_MS = 500,   /* after a stall, the workers catch up on no more than this */
    STOP_SPREAD_MS_MIN = 1000,
    MOVE_SLACK_MS = 5000
};

static void start_bucket(struct drain *d, uint32_t rate, uint64_t now_ms)
{
    d->rate = rate;
    d->left = 0;
    d->credit = 0;
    d->credit_ms = now_ms;
}

uint64_t drain_admits_ms(enum drain_mode mode, uint64_t time_ms)
{
    uint64_t half_ms = time_ms / 2;
    return mode == DRAIN_BY_ORDER && half_ms < DRAIN_ADMITS_MS_MIN ? DRAIN_ADMITS_MS_MIN : half_ms;
}

static void leave_service(struct drain *d, enum drain_mode mode, uint64_t now_ms)
{
    if (d->mode == DRAIN_NONE) {
        d->since_ms = now_ms;
        d->refusing = 0;
        d->admits_until_ms = now_ms + drain_admits_ms(mode, d->time_ms);
    }
    d->mode = mode;
}

void drain_apply(struct drain *d, const struct drain_order *order, uint64_t now_ms)
{
    if (d->mode == DRAIN_FOR_STOP) return;
    switch (order->type) {
    case DRAIN_ORDER_BEGIN:
        DUN_ASSERT(order->rate > 0);
        if (d->mode == DRAIN_NONE || d->rate != order->rate) start_bucket(d, order->rate, now_ms);
        leave_service(d, DRAIN_BY_ORDER, now_ms);
        return;
    case DRAIN_ORDER_UNDO:
        d->mode = DRAIN_NONE;
        d->left = 0;
        return;
    case DRAIN_ORDER_MOVE:
        DUN_ASSERT(order->rate > 0);
        if (d->mode != DRAIN_NONE) return;
        start_bucket(d, order->rate, now_ms);
        d->left = order->count;
        d->ends_ms = now_ms + 2 * (uint64_t)order->count * 1000 / order->rate + MOVE_SLACK_MS;
        return;
    case DRAIN_ORDER_STOP:
        start_bucket(d, 0, now_ms);
        leave_service(d, DRAIN_FOR_STOP, now_ms);
        d->ends_ms = now_ms + d->time_ms;
        return;
    }
    DUN_UNREACHABLE();
}

/* A stop spreads whatever clients it has over the time that is left, so it also copes with those that
 * come back. A very short drain leaves some to the last second of the stop. */
static uint64_t credit_per_ms(const struct drain *d, uint64_t waiting)
{
    if (d->mode != DRAIN_FOR_STOP) return (uint64_t)d->rate * (CLIENT / 1000);
    uint64_t ends_ms = d->ends_ms;
    if (d->time_ms < STOP_SPREAD_MS_MIN) ends_ms += STOP_SPREAD_MS_MIN - d->time_ms;
    return waiting * CLIENT / (ends_ms > d->credit_ms ? ends_ms - d->credit_ms : 1);
}

static void fill_bucket(struct drain *d, uint64_t waiting, uint64_t now_ms)
{
    if (now_ms <= d->credit_ms) return; /* another worker has read the clock later */
    uint64_t per_ms = credit_per_ms(d, waiting);
    uint64_t passed_ms = now_ms - d->credit_ms;
    uint64_t max = per_ms * BURST_MS + CLIENT;
    d->credit += per_ms * (passed_ms < BURST_MS ? passed_ms : BURST_MS);
    if (d->credit > max) d->credit = max;
    d->credit_ms = now_ms;
}

uint32_t drain_take(struct drain *d, uint32_t worker, uint32_t waiting, uint64_t now_ms)
{
    DUN_ASSERT(worker < DRAIN_WORKERS_MAX);
    struct drain_status st = drain_status(d, now_ms);
    uint64_t sum = 0;
    uint32_t workers = 0;
    d->waiting[worker] = waiting;
    if (st.refuses) d->refusing |= UINT64_C(1) << worker;
    if (!drain_is_moving(&st)) return 0;
    for (uint32_t i = 0; i < DRAIN_WORKERS_MAX; i++) {
        sum += d->waiting[i];
        workers += d->waiting[i] > 0;
    }
    fill_bucket(d, sum, now_ms);
    /* The fuller workers go first, so that the clients that stay are spread evenly. */
    if ((uint64_t)waiting * workers < sum) return 0;
    uint32_t count = d->credit / CLIENT < waiting ? (uint32_t)(d->credit / CLIENT) : waiting;
    if (d->mode == DRAIN_NONE) {
        if (count > d->left) count = d->left;
        d->left -= count;
    }
    d->credit -= (uint64_t)count * CLIENT;
    d->waiting[worker] -= count;
    d->moved += count;
    return count;
}

struct drain_status drain_status(const struct drain *d, uint64_t now_ms)
{
    uint32_t left = now_ms < d->ends_ms ? d->left : 0;
    bool refuses = d->mode != DRAIN_NONE && now_ms >= d->admits_until_ms;
    bool all_know = (uint32_t)__builtin_popcountll(d->refusing) == d->workers;
    return (struct drain_status){.mode = d->mode,
                                 .drained = d->mode == DRAIN_BY_ORDER,
                                 .refuses = refuses,
                                 .all_refuse = refuses && all_know,
                                 .rate = d->mode == DRAIN_BY_ORDER || left > 0 ? d->rate : 0,
                                 .left = left,
                                 .moved = d->moved,
                                 .time_ms = d->time_ms};
}

bool drain_is_over(const struct drain *d, uint64_t clients, bool reachable, uint64_t now_ms)
{
    DUN_ASSERT(d->mode == DRAIN_FOR_STOP);
    bool balancers_know = !reachable || now_ms >= d->since_ms + d->time_ms;
    return now_ms >= d->ends_ms || (clients == 0 && balancers_know);
}
