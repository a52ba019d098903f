/* store/retention/idle.c: see the header. */
#include "store/retention/idle.h"

#include "base/assert.h"
#include "store/deletion.h"
#include "store/group.h"
#include "store/retention/holds.h"
#include "store/retention/share.h"

enum {
    IDLE_SHORT_MS = 10000, /* an empty channel is dropped after this when memory is short, */
    IDLE_OVER_MS = 1000,   /* and after this when the memory is full, and there are many */
    DROPS_MAX = 64,        /* operations' worth of channels that one call drops of a feed */
    KEY_SLACK_MS = 1000,
    KEY_AGES = DUN_IDEMPOTENCY_TTL_MS / 1000,
};

/* The idle time after which empty channels of so many bytes make room in a @limit of which @used is
 * taken. A few stay, so that a quiet namespace keeps its positions beside one that fills the memory. */
static uint64_t empty_ttl_ms(uint64_t empty, uint64_t used, uint64_t limit, uint32_t sharers)
{
    uint64_t allowed = limit / STORE_ALLOWANCE_SHARE;
    if (empty > allowed && used > limit - allowed) return IDLE_OVER_MS;
    return empty > allowed / sharers && used > limit - limit / 8 ? IDLE_SHORT_MS : UINT64_MAX;
}

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t earlier(uint64_t now_ms, uint64_t by_ms)
{
    return now_ms > by_ms ? now_ms - by_ms : 0;
}

static struct store_horizon horizon_of(const struct store *s, const struct store_group *g,
                                       uint32_t index, uint64_t now_ms, bool whole)
{
    static const struct store_namespace unknown;
    const struct store_namespace *ns = index == STORE_NS_NONE ? &unknown : &s->namespaces[index];
    const struct store_share_use *u = &s->uses[index];
    const struct store_msg *oldest = store_share_oldest(&g->shares[index]);
    uint64_t idle_ms = store_namespace_idle_ms(ns), empty = store_empty_bytes(u);
    idle_ms =
        least(idle_ms, empty_ttl_ms(empty, store_counted(s), s->max_memory, s->namespace_count));
    if (ns->max_memory != 0)
        idle_ms = least(idle_ms, empty_ttl_ms(empty, u->bytes, ns->max_memory, 1));
    size_t many = DUN_CHANNELS_PER_GROUP_MAX / 8;
    if (g->channels.count > store_crowded(DUN_CHANNELS_PER_GROUP_MAX) - many &&
        g->shares[index].use.channels > many)
        idle_ms = least(idle_ms, IDLE_SHORT_MS);
    /* What this peer has yet to apply is no older than the group's clock. */
    uint64_t held_ms = !whole ? 0 : oldest != NULL ? oldest->time_ms : g->clock_ms;
    uint64_t kept_ms = earlier(now_ms, store_namespace_has_history(ns) ? ns->history_ttl_ms : 0);
    uint64_t bare_ms = earlier(now_ms, idle_ms);
    return (struct store_horizon){bare_ms, least(bare_ms, held_ms > kept_ms ? held_ms : kept_ms)};
}

void store_idle_begin(struct store_idle *pass, const struct store *s, uint32_t group,
                      uint64_t now_ms, bool whole)
{
    DUN_ASSERT(group < s->group_count);
    const struct store_group *g = &s->groups[group];
    *pass = (struct store_idle){.store = s,
                                .group = group,
                                .now_ms = now_ms,
                                .alone = true,
                                .key_window_ms = s->key_window_ms,
                                .parks_left = store_holds_allow(g, now_ms)};
    for (uint32_t ns = 0; ns < s->namespace_count; ns++)
        pass->horizons[ns] = horizon_of(s, g, ns, now_ms, whole);
    /* Until the sweep is over, these may include channels of a namespace that a reload has added. */
    if (!store_group_shrinks(s, g))
        pass->horizons[STORE_NS_NONE] = horizon_of(s, g, STORE_NS_NONE, now_ms, whole);
    if (g->channels.count <= store_crowded(DUN_CHANNELS_PER_GROUP_MAX)) return;
    pass->excess = (uint32_t)g->channels.count - store_crowded(DUN_CHANNELS_PER_GROUP_MAX);
    for (uint32_t ns = 0; ns < STORE_SHARES; ns++)
        if (g->shares[ns].use.channels > g->shares[pass->largest].use.channels) pass->largest = ns;
}

static bool may_drop(const struct store_idle *pass, const struct store_channel *c,
                     enum store_queue queue)
{
    struct store_horizon h = pass->horizons[c->ns];
    /* The DROP could not tell this publish from a later one of the same millisecond. */
    if (pass->unapplied && c->active_ms == pass->store->groups[pass->group].clock_ms) return false;
    if (!c->in_tree && pass->parks_left == 0) return false;
    if (c->ns == pass->largest && pass->count < pass->excess) return true;
    bool bare = queue == STORE_QUEUE_BARE || (pass->alone && c->count == 0);
    return c->active_ms < (bare ? h.bare_ms : h.used_ms);
}

/* The largest namespace comes last, so that it gives up only what the others leave of the excess. */
static const struct store_channel *next_channel(struct store_idle *pass)
{
    const struct store_group *g = &pass->store->groups[pass->group];
    for (; pass->step < STORE_SHARES * STORE_QUEUES; pass->step++, pass->last = NULL) {
        uint32_t ns = (pass->largest + 1 + pass->step / STORE_QUEUES) % STORE_SHARES;
        if (pass->store->uses[ns].channels == 0) continue;
        enum store_queue queue = pass->step % STORE_QUEUES;
        const struct dun_list *list = &g->shares[ns].queues[queue];
        struct dun_list_node *next =
            pass->last == NULL ? dun_list_first(list) : dun_list_next(list, &pass->last->idle);
        pass->last = DUN_ITEM(next, struct store_channel, idle);
        if (pass->last != NULL && may_drop(pass, pass->last, queue)) return pass->last;
    }
    return NULL;
}

bool store_idle_next(struct store_idle *pass, struct store_op *out)
{
    const struct store_group *g = &pass->store->groups[pass->group];
    bool first = !pass->begun;
    pass->begun = true;
    out->type = STORE_OP_DROP;
    out->origin = 0;
    out->origin_boot = out->request = 0;
    out->drop.until_ms = out->drop.keys_before_ms = 0;
    out->drop.count = 0;
    for (const struct store_channel *c;
         out->drop.count < STORE_DROP_MAX && (c = next_channel(pass)) != NULL; pass->count++) {
        out->drop.channels[out->drop.count++] = store_channel_name(c);
        pass->parks_left -= !c->in_tree;
        if (out->drop.until_ms < c->active_ms) out->drop.until_ms = c->active_ms;
    }
    if (!first) return out->drop.count != 0;
    /* Publishes remove expired keys too, so propose an operation only for keys that remain. */
    const struct store_key *oldest = store_idempotency_oldest(&g->keys);
    bool keys =
        oldest != NULL && pass->now_ms > oldest->time_ms + pass->key_window_ms + KEY_SLACK_MS;
    if (keys) out->drop.keys_before_ms = pass->now_ms - pass->key_window_ms + 1;
    return keys || out->drop.count != 0 || store_values_expired(&g->values, pass->now_ms) != NULL ||
           store_holds_have_ended(&g->holds, pass->now_ms);
}

bool store_idle_next_expiry(struct store_idle *pass, struct store_op *out)
{
    const struct store_value *v = store_values_next_due(&pass->store->groups[pass->group].values,
                                                        pass->expired, pass->now_ms);
    if (v == NULL) return false;
    pass->expired = v;
    *out = (struct store_op){.type = STORE_OP_PUBLISH,
                             .publish = {.channel = store_channel_name(v->channel),
                                         .data = dun_slice_str(STORE_DELETION_DATA),
                                         .tags = dun_slice_str(STORE_DELETION_TAGS)}};
    return true;
}

bool store_idle(const struct store *s, uint32_t group, uint64_t now_ms, struct store_op *out)
{
    struct store_idle pass;
    store_idle_begin(&pass, s, group, now_ms, true);
    return store_idle_next(&pass, out);
}

void store_idle_drop(struct store *s, uint32_t group, uint64_t now_ms)
{
    DUN_ASSERT(group >= s->replicated_count);
    struct store_group *g = &s->groups[group];
    struct store_op idle;
    for (int n = 0; n < DROPS_MAX && store_idle(s, group, now_ms, &idle); n++) {
        struct store_use before = store_group_enter(s, group);
        for (uint32_t i = 0; i < idle.drop.count; i++) {
            struct dun_slice name = idle.drop.channels[i];
            store_group_park(s, g, store_group_find(g, store_name_hash(s, name), name), 0);
        }
        store_group_leave(s, group, before);
    }
}

/* Counts keys by their age in seconds. All keys of a block count as old as its youngest. */
static void count_ages(const struct store_group *g, uint64_t by_age[KEY_AGES])
{
    uint64_t now_ms = store_group_now(g);
    DUN_SLIST_EACH (b, &g->keys.blocks, const struct store_key_block, link) {
        uint64_t age = (now_ms - b->at[b->end - 1].time_ms) / 1000;
        by_age[age < KEY_AGES ? age : KEY_AGES - 1] += b->end - b->first;
    }
}

void store_fit_keys(struct store *s)
{
    uint64_t share = store_key_share(s), by_age[KEY_AGES] = {0}, kept = 0, age = 0;
    if (s->total.key_bytes <= share - share / 8) {
        s->key_window_ms += 1000; /* slowly: keys already forgotten do not come back */
        if (s->key_window_ms > DUN_IDEMPOTENCY_TTL_MS) s->key_window_ms = DUN_IDEMPOTENCY_TTL_MS;
        return;
    }
    for (uint32_t i = 0; i < s->group_count; i++)
        count_ages(&s->groups[i], by_age);
    uint64_t room = s->total.keys * (share - share / 4) / s->total.key_bytes;
    while (age < KEY_AGES && kept + by_age[age] <= room)
        kept += by_age[age++];
    s->key_window_ms = age * 1000;
    if (s->key_window_ms < DUN_IDEMPOTENCY_KEEP_MS) s->key_window_ms = DUN_IDEMPOTENCY_KEEP_MS;
}

bool store_keys_full(const struct store *s)
{
    uint64_t share = store_key_share(s);
    return s->total.key_bytes >= (share > DUN_KEYS_BYTES_MIN ? share : DUN_KEYS_BYTES_MIN);
}
