/* transport/hub/cursor/order.c: the watermark; see the header. pump.c has the functions for cursors. */
#include "transport/hub/cursor/order.h"

#include "store/cache.h"
#include "store/pattern.h"
#include "transport/hub/cursor/cursor.h"
#include "transport/hub/options.h"

void order_wait(struct hub *h, struct order_waiter *w, uint64_t offset)
{
    dun_min_heap_set(&h->order.waiters, &w->node, offset);
}

void order_stop_waiting(struct hub *h, struct order_waiter *w)
{
    dun_min_heap_remove(&h->order.waiters, &w->node);
}

static void set_watermark(struct hub *h, uint64_t offset)
{
    h->order.watermark = offset;
    for (struct dun_min_node *n;
         (n = dun_min_heap_at(&h->order.waiters, 0)) != NULL && order_has_reached(h, n->key);) {
        dun_min_heap_remove(&h->order.waiters, n);
        hub_lag(DUN_CONTAINER(n, struct order_waiter, node)->session);
    }
}

void order_resync(struct hub *h)
{
    if (h->order.cursors == 0) return;
    h->ops.log_lock(h->ops.ctx, h->order.group);
    uint64_t offset = store_watermark(h->store, h->order.group);
    h->ops.log_unlock(h->ops.ctx, h->order.group);
    set_watermark(h, offset);
}

void order_count(struct sub *sub, bool is_added)
{
    struct hub *h = sub->owner->hub;
    if (!sub_is_ordered(sub)) return;
    h->order.cursors += is_added ? 1 : UINT32_MAX;
    if (!is_added || h->order.cursors != 1) return;
    h->order.group = sub->channel->log.group;
    order_resync(h);
}

/* Commits that were queued before a resync may lower the watermark for a moment, which is always safe. */
void order_advance(struct hub *h, struct store_msg *const *msgs, uint32_t count)
{
    while (count-- != 0) {
        const struct store_msg *m = msgs[count];
        struct dun_slice channel = dun_slice(m->channel, m->channel_len);
        bool is_notice = m->kind == STORE_MSG_WATERMARK;
        if (!is_notice && (h->sources.relays_trees || m->seq == 0)) continue;
        if (!pattern_in_tree(channel) ||
            store_group_of(channel, h->options->group_count) != h->order.group)
            continue;
        set_watermark(h, is_notice ? m->passed_seq : m->seq);
        return;
    }
}
