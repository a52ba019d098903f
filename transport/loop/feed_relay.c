/* transport/loop/feed_relay.c: see the header. */
#include "transport/loop/feed_relay.h"

#include "transport/hub/log.h"
#include "transport/loop/core.h"
#include "transport/loop/loop_impl.h"
#include "transport/loop/worker.h"

static struct hub_log lock_log(struct loop *l, struct dun_slice channel)
{
    struct hub_log log = hub_log_in_feeds(l->config.feeds, channel);
    pthread_rwlock_rdlock(&l->locks[log.group]);
    return log;
}

static bool feed_position(void *ctx, struct dun_slice channel, uint64_t epoch,
                          struct store_position *out)
{
    struct loop *l = ctx;
    const struct hub_feeds *f = l->config.feeds;
    struct feed_state source;
    struct hub_log log = lock_log(l, channel);
    bool found = f->find(f->ctx, channel, epoch, &source);
    if (found) {
        atomic_store(&l->relay.wanted, true); /* under the lock, so that no message falls between */
        *out = hub_log_feed_position(f, &log, channel, epoch, &source);
        out->end_seq = source.end;
    }
    pthread_rwlock_unlock(&l->locks[log.group]);
    return found;
}

static dun_err feed_read(void *ctx, struct dun_slice channel, uint64_t epoch, uint64_t after_seq,
                         struct store_msg **out, uint32_t max, uint32_t *count)
{
    struct loop *l = ctx;
    struct hub_log log = lock_log(l, channel);
    struct store_position pos = hub_log_feed_position(l->config.feeds, &log, channel, epoch, NULL);
    dun_err e = pos.epoch != epoch || after_seq + 1 < pos.first_seq ? DUN_E_GONE : DUN_OK;
    *count = 0;
    if (e == DUN_OK) e = hub_log_read(&log, channel, epoch, after_seq, out, max, count);
    pthread_rwlock_unlock(&l->locks[log.group]);
    return e;
}

static uint32_t feed_read_until(void *ctx, struct dun_slice channel, uint64_t epoch,
                                uint64_t last_seq, struct store_msg **out, uint32_t max)
{
    struct loop *l = ctx;
    struct hub_log log = lock_log(l, channel);
    uint32_t count = hub_log_read_until(&log, channel, epoch, last_seq, out, max);
    pthread_rwlock_unlock(&l->locks[log.group]);
    return count;
}

static dun_err feed_refill(void *ctx, uint64_t id, struct dun_slice channel,
                           const struct log_range *range)
{
    struct loop *l = ctx;
    const struct hub_feeds *f = l->config.feeds;
    struct feed_state source;
    struct hub_log log = lock_log(l, channel);
    bool found = f->find(f->ctx, channel, range->epoch, &source);
    pthread_rwlock_unlock(&l->locks[log.group]);
    if (!found || !source.positions || f->refill == NULL) return DUN_E_GONE;
    return f->refill(f->ctx, (uint64_t)CORE_NOBODY << 56 | id, channel, range->epoch, range->after,
                     range->last, range->bytes_max);
}

void feed_relay_refilled(struct node *node, struct loop_refilled *r)
{
    struct edge_request reply = {.type = EDGE_REFILLED,
                                 .cookie = r->id << 8 >> 8,
                                 .msgs = r->msgs,
                                 .count = r->count,
                                 .err = r->err,
                                 .reached = r->reached};
    dun_err e = core_edge_step(node, &reply);
    (void)e; /* it cannot be refused */
    loop_refilled_free(r);
}

static bool feed_starved(void *ctx)
{
    return atomic_load(&((struct loop *)ctx)->feed_health.starved);
}

static bool feed_behind(void *ctx)
{
    return !atomic_load(&((struct loop *)ctx)->feed_health.caught_up);
}

const struct edge_feeds *feed_relay_init(struct loop *l)
{
    if (l->config.feeds == NULL) return NULL;
    l->relay.feeds = (struct edge_feeds){.ctx = l,
                                         .position = feed_position,
                                         .read = feed_read,
                                         .read_until = feed_read_until,
                                         .refill = feed_refill,
                                         .starved = feed_starved,
                                         .behind = feed_behind,
                                         .from_voter = l->config.feeds->begin_reading != NULL};
    return &l->relay.feeds;
}

void feed_relay_send(struct loop *l, struct loop_batch *b)
{
    struct feed_relay *r = &l->relay;
    if (!atomic_load(&r->wanted) || (b != NULL && b->count == 0)) return;
    if (b != NULL && atomic_load(&r->bytes) >= FEED_RELAY_BYTES_MAX) b = NULL;
    if (b == NULL && atomic_exchange(&r->changed, true)) return;
    if (b != NULL) {
        atomic_fetch_add(&r->bytes, b->bytes);
        atomic_fetch_add(&b->refs, 1);
    }
    struct inbox_item item = {.type = CORE_FED, .ptr = b};
    if (inbox_force(core_inbox(l->core), item) != DUN_OK && b != NULL) loop_batch_unref(b);
}

void feed_relay_take(struct loop *l, struct node *node, struct loop_batch *b)
{
    struct edge_request r = {.type = EDGE_FED};
    if (b == NULL) {
        atomic_store(&l->relay.changed, false); /* before the logs are read */
    } else {
        r.msgs = b->msgs;
        r.count = b->count;
    }
    dun_err e = core_edge_step(node, &r);
    (void)e; /* it cannot be refused */
    if (b == NULL) return;
    atomic_fetch_sub(&l->relay.bytes, b->bytes);
    loop_batch_unref(b);
}
