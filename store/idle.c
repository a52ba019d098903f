/* store/idle.c: finds idle channels and old keys to drop. In a replicated group only the primary
 * looks for them, and proposes to drop them by an operation. So the choice may depend on this
 * peer's own settings and memory. In a feed's group each peer drops its own. */
#include "base/assert.h"
#include "store/group.h"
#include "store/internal_channels.h"
#include "store/rules.h"
#include "store/tree.h"

enum {
    IDLE_SCAN_MAX = 1024,  /* channels looked at in one call */
    IDLE_SHORT_MS = 10000, /* an empty channel is dropped after this when memory is short, */
    IDLE_OVER_MS = 1000,   /* and after this when no memory is left for history */
    DROPS_MAX = 16,        /* operations' worth of channels that one call drops of a feed */
    KEY_SLACK_MS = 1000,
    KEY_AGES = DUN_IDEMPOTENCY_TTL_MS / 1000,
};

/* A channel is kept for at least as long as its history. */
static uint64_t meta_ttl_ms(const struct store_namespace *ns)
{
    uint64_t ttl_ms = store_namespace_meta_ttl_ms(ns);
    return ttl_ms > ns->history_ttl_ms ? ttl_ms : ns->history_ttl_ms;
}

static bool idle_for(const struct store_channel *c, uint64_t ttl_ms, uint64_t now_ms)
{
    return now_ms > c->active_ms && now_ms - c->active_ms > ttl_ms;
}

static void propose(struct store_op *out, const struct store_channel *c)
{
    struct dun_slice name = store_channel_name(c);
    DUN_ASSERT(out->drop.count < STORE_DROP_MAX);
    if (dun_slice_starts(name, STORE_GENERATION_PREFIX) || rules_value_keeps_channel(c->valued) ||
        tree_is_root_mark(c))
        return;
    out->drop.channels[out->drop.count++] = name;
    if (out->drop.until_ms < c->active_ms) out->drop.until_ms = c->active_ms;
}

/* The idle time after which empty channels are dropped. Their positions are kept, so no client
 * notices. But a channel in use would soon have to be created again. */
static uint64_t empty_ttl_ms(const struct store *s)
{
    uint64_t counted = store_counted(s);
    if (counted > s->max_memory) return IDLE_OVER_MS;
    return counted > s->max_memory - s->max_memory / 8 ? IDLE_SHORT_MS : UINT64_MAX;
}

static bool may_drop(const struct store *s, const struct store_channel *c, uint64_t empty_ms,
                     uint64_t now_ms)
{
    /* A tree forgets the names of its dropped channels, and its readers may then be told of a gap. */
    bool may_hurry = !c->in_tree || empty_ms == IDLE_OVER_MS;
    if (may_hurry && c->count == 0 && idle_for(c, empty_ms, now_ms)) return true;
    uint64_t ttl_ms =
        c->ns == STORE_NS_NONE ? STORE_META_TTL_MS : meta_ttl_ms(&s->namespaces[c->ns]);
    return idle_for(c, ttl_ms, now_ms);
}

static void scan(const struct store *s, struct store_group *g, uint64_t now_ms,
                 struct store_op *out)
{
    uint64_t empty_ms = empty_ttl_ms(s);
    uint64_t least_ms = empty_ms < STORE_META_TTL_MS ? empty_ms : STORE_META_TTL_MS;
    for (uint32_t i = 0; i < s->namespace_count && least_ms != empty_ms; i++)
        if (meta_ttl_ms(&s->namespaces[i]) < least_ms) least_ms = meta_ttl_ms(&s->namespaces[i]);

    struct store_channel *c =
        g->idle_cursor != NULL ? g->idle_cursor : store_channel_of(dun_list_first(&g->order));
    for (int n = 0; c != NULL && n < IDLE_SCAN_MAX && out->drop.count < STORE_DROP_MAX; n++) {
        if (!idle_for(c, least_ms, now_ms)) {
            c = NULL; /* those behind it were used even later */
            break;
        }
        if (may_drop(s, c, empty_ms, now_ms)) propose(out, c);
        c = store_channel_of(dun_list_next(&g->order, &c->order));
    }
    g->idle_cursor = c;
}

bool store_idle(struct store *s, uint32_t group, uint64_t now_ms, struct store_op *out)
{
    DUN_ASSERT(group < s->group_count);
    struct store_group *g = &s->groups[group];
    out->type = STORE_OP_DROP;
    out->origin = 0;
    out->origin_boot = out->request = 0;
    out->drop.until_ms = out->drop.keys_before_ms = 0;
    out->drop.count = 0;
    size_t crowded = store_crowded(DUN_CHANNELS_PER_GROUP_MAX);
    if (g->channels.count > crowded) {
        size_t excess = g->channels.count - crowded;
        struct store_channel *c =
            g->idle_cursor != NULL ? g->idle_cursor : store_channel_of(dun_list_first(&g->order));
        if (excess > STORE_DROP_MAX) excess = STORE_DROP_MAX;
        for (int n = 0; c != NULL && n < IDLE_SCAN_MAX && out->drop.count < excess; n++) {
            propose(out, c);
            c = store_channel_of(dun_list_next(&g->order, &c->order));
        }
        g->idle_cursor = c;
    } else {
        scan(s, g, now_ms, out);
    }
    /* Publishes remove expired keys too, so propose an operation only for keys that remain. */
    const struct store_key *oldest = store_idempotency_oldest(&g->keys);
    bool keys = oldest != NULL && now_ms > oldest->time_ms + s->key_window_ms + KEY_SLACK_MS;
    if (keys) out->drop.keys_before_ms = now_ms - s->key_window_ms + 1;
    return keys || out->drop.count != 0 || store_values_have_expired(&g->values, now_ms);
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
