/* store/retention/share.c: see the header. */
#include "store/retention/share.h"

#include "base/assert.h"
#include "store/internal_channels.h"
#include "store/pattern/tree.h"
#include "store/rules.h"

static const uint64_t plus = 1, minus = UINT64_MAX; /* as factors of unsigned sums */

static uint64_t bytes_of(const struct store_channel *c)
{
    return store_channel_cost(c) + (uint64_t)c->weight * STORE_HEAP_STEP;
}

static void add_channel(struct store_share_use *u, const struct store_channel *c, uint64_t bytes,
                        uint64_t sign)
{
    u->bytes += sign * bytes;
    u->channels += sign;
    u->messages += sign * c->count;
    u->by_kind[c->kind] += sign * bytes;
    if (c->surplus) u->surplus += sign * bytes;
}

static void charge(struct store_group *g, const struct store_channel *c, uint64_t sign)
{
    uint64_t cost = store_channel_cost(c), bytes = cost + (uint64_t)c->weight * STORE_HEAP_STEP;
    g->bytes += sign * cost;
    add_channel(&g->shares[c->ns].use, c, bytes, sign);
    if (g->totals != NULL) add_channel(&g->totals[c->ns], c, bytes, sign);
}

static uint8_t kind_of(const struct store_channel *c)
{
    if (c->count == 0 && c->valued) return STORE_KIND_VALUE;
    if (c->count == 0) return c->evicted ? STORE_KIND_EVICTED : STORE_KIND_EMPTY;
    if (c->count == 1) return STORE_KIND_SINGLE;
    int kind = STORE_KIND_LONG + 31 - __builtin_clz(c->count - 1);
    return (uint8_t)(kind < STORE_KINDS ? kind : STORE_KINDS - 1);
}

void store_share_leave(struct store_group *g, const struct store_channel *c)
{
    charge(g, c, minus);
}

void store_share_enter(struct store_group *g, struct store_channel *c)
{
    c->kind = kind_of(c);
    c->surplus = c->count > g->shares[c->ns].history_size;
    charge(g, c, plus);
}

static bool may_be_dropped(const struct store_channel *c)
{
    return !RULE_IF(VALUE_KEEPS_CHANNEL, c->valued) && !tree_is_root_mark(c) &&
           !dun_slice_starts(store_channel_name(c), STORE_GENERATION_PREFIX);
}

void store_share_queue(struct store_group *g, struct store_channel *c, enum store_queue queue)
{
    dun_list_remove(&c->idle);
    if (tree_is_mark(c)) queue = STORE_QUEUE_BARE;
    if (may_be_dropped(c)) dun_list_append(&g->shares[c->ns].queues[queue], &c->idle);
}

static void add_bytes(struct store_group *g, uint8_t ns, uint64_t bytes)
{
    g->shares[ns].use.bytes += bytes;
    if (g->totals != NULL) g->totals[ns].bytes += bytes;
}

static void add_owed(struct store_owed *sum, struct store_owed change, uint64_t sign)
{
    sum->bytes += sign * change.bytes;
    sum->messages += sign * change.messages;
}

void store_share_add_owed(struct store_group *g, uint8_t ns, struct store_owed change)
{
    g->bytes += change.bytes;
    add_bytes(g, ns, change.bytes);
    add_owed(&g->shares[ns].use.owed, change, plus);
    if (g->totals != NULL) add_owed(&g->totals[ns].owed, change, plus);
}

void store_share_set_value(struct store_group *g, struct store_channel *c, struct store_msg *m,
                           uint64_t ttl_ms)
{
    uint64_t before = g->values.bytes;
    bool was_valued = c->valued;
    if (m != NULL)
        store_value_set(&g->values, c, m, ttl_ms);
    else
        store_value_remove(&g->values, c);
    add_bytes(g, c->ns, g->values.bytes - before);
    if (c->valued == was_valued) return;
    store_share_leave(g, c);
    store_share_enter(g, c);
    store_share_queue(g, c, c->active_ms == g->clock_ms ? STORE_QUEUE_USED : STORE_QUEUE_LAPSED);
}

void store_share_adopt(const struct store *s, struct store_group *g, struct store_channel *c)
{
    if (c->ns != STORE_NS_NONE || c->name[0] == '~') return;
    const struct store_namespace *ns =
        store_namespace_find(s->namespaces, s->namespace_count, store_channel_name(c));
    if (ns == NULL) return;
    uint64_t value_bytes = store_value_bytes(&g->values, c);
    store_share_leave(g, c);
    add_bytes(g, c->ns, minus * value_bytes);
    c->ns = (uint8_t)(ns - s->namespaces);
    add_bytes(g, c->ns, value_bytes);
    store_share_enter(g, c);
    store_share_queue(g, c, STORE_QUEUE_LAPSED);
}

static void add_group(struct store_share_use *totals, const struct store_group *g, uint64_t sign)
{
    for (size_t ns = 0; ns < STORE_SHARES && totals != NULL; ns++) {
        const struct store_share_use *u = &g->shares[ns].use;
        if (u->bytes == 0) continue;
        add_owed(&totals[ns].owed, u->owed, sign);
        totals[ns].bytes += sign * u->bytes;
        totals[ns].channels += sign * u->channels;
        totals[ns].messages += sign * u->messages;
        totals[ns].surplus += sign * u->surplus;
        for (size_t kind = 0; kind < STORE_KINDS; kind++)
            totals[ns].by_kind[kind] += sign * u->by_kind[kind];
    }
}

void store_share_count_in(struct store_group *g, struct store_share_use *totals)
{
    add_group(g->totals, g, minus);
    g->totals = totals;
    add_group(g->totals, g, plus);
}

void store_share_check(const struct store_group *g)
{
    struct store_share_use sums[STORE_SHARES] = {0};
    DUN_LIST_EACH (c, &g->order, const struct store_channel, order) {
        DUN_ASSERT(c->kind == kind_of(c) ||
                   (c->kind <= STORE_KIND_EVICTED && kind_of(c) <= STORE_KIND_EVICTED));
        DUN_ASSERT(dun_list_linked(&c->idle) == may_be_dropped(c));
        add_channel(&sums[c->ns], c, bytes_of(c), plus);
        sums[c->ns].bytes += store_value_bytes(&g->values, c);
    }
    for (size_t ns = 0; ns < STORE_SHARES; ns++) {
        sums[ns].owed = g->shares[ns].use.owed; /* backlogs_check() has its own sums */
        sums[ns].bytes += sums[ns].owed.bytes;
        DUN_ASSERT(memcmp(&sums[ns], &g->shares[ns].use, sizeof sums[ns]) == 0);
    }
}

void store_share_check_totals(const struct store *s)
{
    struct store_share_use sums[STORE_SHARES] = {0};
    for (uint32_t group = 0; group < s->group_count; group++)
        add_group(sums, &s->groups[group], plus);
    DUN_ASSERT(memcmp(sums, s->uses, sizeof sums) == 0);
}
