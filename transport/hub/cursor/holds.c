/* transport/hub/cursor/holds.c: see the header. */
#include "transport/hub/cursor/holds.h"

#include "store/retention/holds.h"
#include "transport/hub/cursor/cursor.h"
#include "transport/hub/options.h"

enum { LAP_TICKS = STORE_HOLD_LAP_MS / 1000 };

uint64_t holds_ask(struct hub *h, const struct hub_channel *c)
{
    struct replicated_source *r = &h->sources.replicated;
    return c->log.source == &r->log
               ? replicated_hold(r, c->log.group, hub_channel_name(c), h->now_us)
               : 0;
}

static void visit_bucket(struct hub *h, size_t bucket, const bool groups[DUN_GROUPS_MAX])
{
    for (struct dun_map_node *n = h->channels.by_name.buckets[bucket]; n != NULL; n = n->next) {
        const struct hub_channel *c = DUN_CONTAINER(n, struct hub_channel, node);
        if (!groups[c->log.group]) continue;
        h->ops.log_lock(h->ops.ctx, c->log.group);
        uint64_t epoch = holds_ask(h, c);
        h->ops.log_unlock(h->ops.ctx, c->log.group);
        /* No resync follows if a channel that got no hold in time loses its position. */
        for (struct sub *sub = sub_first_in(c); sub != NULL && epoch != 0;
             sub = sub_next_in_channel(sub))
            if (sub->epoch != epoch) sub_fall_behind(sub);
    }
}

void holds_tick(struct hub *h)
{
    bool begun[DUN_GROUPS_MAX] = {0}, any_begun = false, any = false;
    size_t buckets = h->channels.by_name.bucket_count;
    if (buckets == 0) return;
    for (uint32_t g = 0; g < h->options->group_count && h->channels.by_name.count != 0; g++) {
        h->ops.log_lock(h->ops.ctx, g);
        bool needed = h->mode.serving && store_needs_holds(h->store, g);
        h->ops.log_unlock(h->ops.ctx, g);
        begun[g] = needed && !h->holds.needed[g];
        h->holds.needed[g] = needed;
        any_begun |= begun[g];
        any |= needed;
    }
    for (size_t i = 0; any_begun && i < buckets; i++)
        visit_bucket(h, i, begun);
    for (size_t i = 0; any && i <= buckets / LAP_TICKS; i++)
        visit_bucket(h, h->holds.bucket++ % buckets, h->holds.needed);
}
