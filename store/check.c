/* store/check.c: asserts the invariants of store.h and of the parts. For tests and simulation. */
#include "base/assert.h"
#include "store/backlog/backlog.h"
#include "store/group.h"
#include "store/pattern/tree.h"
#include "store/pattern/tree_index.h"
#include "store/retention/evict.h"
#include "store/retention/retention.h"
#include "store/retention/share.h"
#include "store/sessions/table.h"

static void check_parked(const struct store_group *g)
{
    /* Most groups have parked nothing, and one comparison is much quicker than the loop. */
    static const unsigned char none[sizeof g->parked];
    if (memcmp((const unsigned char *)&g->parked, none, sizeof none) == 0) return;
    uint64_t count = 0;
    for (uint32_t i = 0; i < STORE_PARKED_SLOTS; i++) {
        const struct store_parked_slot *slot = &g->parked.slots[i];
        DUN_ASSERT(slot->floor <= g->epoch);
        DUN_ASSERT(slot->count <= STORE_PARKED_PER_SLOT);
        for (uint32_t k = 0; k < slot->count; k++) {
            DUN_ASSERT(slot->at[k].seq != 0);
            DUN_ASSERT(slot->at[k].epoch <= g->epoch);
        }
        count += slot->count;
    }
    DUN_ASSERT(count == g->parked.count);
    DUN_ASSERT(count * sizeof(struct store_place) == g->parked.bytes);
}

static void check_keys(const struct store_group *g)
{
    uint64_t keys = 0, last_ms = 0;
    DUN_SLIST_EACH (b, &g->keys.blocks, const struct store_key_block, link) {
        DUN_ASSERT(b->first < b->end);
        for (uint32_t i = b->first; i < b->end; i++) {
            DUN_ASSERT(b->at[i].time_ms >= last_ms);
            last_ms = b->at[i].time_ms;
        }
        keys += b->end - b->first;
    }
    DUN_ASSERT(keys == g->keys.map.count);
    DUN_ASSERT(last_ms <= g->clock_ms);
}

static uint64_t check_channel(const struct store *s, const struct store_group *g,
                              const struct store_channel *c)
{
    uint64_t bytes = store_channel_cost(c);
    DUN_ASSERT(c->seq != 0);
    DUN_ASSERT(c->count <= c->seq);
    DUN_ASSERT(c->count <= c->ring_cap);
    DUN_ASSERT(c->count <= store_history_size(s, c) || store_group_shrinks(s, g) || c->in_tree);
    DUN_ASSERT((c->count == 0) == (c->ring == NULL));
    DUN_ASSERT(store_group_channel_epoch(g, c) <= g->epoch);
    DUN_ASSERT(
        store_group_find(g, store_name_hash(s, store_channel_name(c)), store_channel_name(c)) == c);
    if (c->count != 0) DUN_ASSERT(store_channel_at(c, c->count - 1)->seq == c->seq);
    bool replicated = g - s->groups < s->replicated_count;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct store_msg *m = store_channel_at(c, i);
        DUN_ASSERT(m->owner == c);
        DUN_ASSERT(m->prev_seq < m->seq);
        if (replicated && !c->in_tree) DUN_ASSERT(m->prev_seq == m->seq - 1);
        if (i != 0) DUN_ASSERT(m->prev_seq == store_channel_at(c, i - 1)->seq);
        DUN_ASSERT(dun_slice_eq(dun_slice(m->channel, m->channel_len), store_channel_name(c)));
        bytes += store_msg_cost(m);
    }
    DUN_ASSERT(c->weight == (uint32_t)((bytes - store_channel_cost(c)) / STORE_HEAP_STEP));
    return bytes;
}

static void check_group(const struct store *s, uint32_t group)
{
    DUN_ASSERT(group < s->group_count);
    const struct store_group *g = &s->groups[group];
    uint64_t bytes = 0, channels = 0, versions = 0, values = 0, indexed = 0, marks = 0;
    const struct store_channel *prev = NULL;
    DUN_LIST_EACH (c, &g->order, const struct store_channel, order) {
        DUN_ASSERT(store_channel_of(dun_list_prev(&g->order, &c->order)) == prev);
        DUN_ASSERT(prev == NULL || prev->active_ms <= c->active_ms);
        DUN_ASSERT(c->active_ms <= g->clock_ms);
        bytes += check_channel(s, g, c);
        channels++;
        versions += store_version_get(&g->versions, c).number != 0;
        values += c->valued;
        indexed += c->indexed;
        marks += tree_is_mark(c);
        prev = c;
    }
    DUN_ASSERT(store_channel_of(dun_list_last(&g->order)) == prev);
    DUN_ASSERT(channels == g->channels.count);
    DUN_ASSERT(channels <= DUN_CHANNELS_PER_GROUP_MAX);
    DUN_ASSERT(bytes + backlogs_check(g->backlogs) == g->bytes);
    DUN_ASSERT(versions == g->versions.map.count);
    DUN_ASSERT(values == g->values.map.count);
    DUN_ASSERT(indexed == tree_index_check(&g->tree));
    DUN_ASSERT(marks == g->marks);
    session_table_check(g->sessions, store_values_check(&g->values));
    check_parked(g);
    check_keys(g);
    store_origins_check(g->origins, g->clock_ms);
    store_retention_check(s, group);
    store_share_check(g);
}

static void check_totals(const struct store *s)
{
    struct store_use total = {0};
    for (uint32_t i = 0; i < s->group_count; i++) {
        struct store_use use = store_group_use(&s->groups[i]);
        total.bytes += use.bytes;
        total.messages += use.messages;
        total.channels += use.channels;
        total.keys += use.keys;
        total.key_bytes += use.key_bytes;
        total.values += use.values;
        total.value_bytes += use.value_bytes;
        total.user_bytes += use.user_bytes;
        total.exempt_bytes += use.exempt_bytes;
        total.parked_bytes += use.parked_bytes;
    }
    DUN_ASSERT(memcmp(&total, &s->total, sizeof total) == 0);
    store_share_check_totals(s);
    store_evict_check(s);
}

void store_check(const struct store *s, uint32_t group)
{
    check_group(s, group);
    check_totals(s);
}

void store_check_all(const struct store *s)
{
    for (uint32_t group = 0; group < s->group_count; group++)
        check_group(s, group);
    check_totals(s);
}
