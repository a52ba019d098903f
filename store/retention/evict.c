/* store/retention/evict.c: see the header. */
#include "store/retention/evict.h"

#include "base/assert.h"
#include "store/backlog/backlog.h"
#include "store/backlog/rules.h"
#include "store/group.h"
#include "store/retention/retention.h"
#include "store/retention/share.h"

enum {
    CUT_ALL = STORE_CUTS, /* leaves a channel nothing */
    LONG_SHARE = 4,       /* long histories keep this part of a namespace's memory */
    BATCH_MESSAGES = 16,  /* evicted from one group in one hold of its guard, */
    BATCH_STEPS = 256,    /* or passed */
    BATCH_AGE_SHARE = 8,  /* they may be younger than the first one by this part of its age */
    CALL_STEPS = 4096,    /* a call ends after so many, and one more for each STEP_BYTES to free */
    STEP_BYTES = 32,
    /* A message that a backlog keeps frees nothing, and millions may come in a row. So a call hands over
     * only so many, and one more for each HANDOVER_BYTES by which the store has grown. */
    CALL_HANDOVERS = 16,
    HANDOVER_BYTES = 8,
    SLACK_SHARE = 1024,    /* evict this part of the budget more than needed, ... */
    SLACK_MAX = 64 * 1024, /* ... at most this, so not every publish evicts */
    ASIDE_SLACK_SHARE = 32 /* a stream makes the cuts begin again, so evict rarely */
};

/* What is evicted from: all groups of the store, or all that are aside. */
struct pool {
    struct store *store;
    bool aside;
    uint64_t steps;
    uint64_t handovers; /* from the history to backlogs, that the call may still make */
};

static const struct store_share_use *use_of(const struct store *s, bool aside, uint32_t ns)
{
    return aside ? &s->aside_uses[ns] : &s->uses[ns];
}

static uint64_t above(uint64_t bytes, uint64_t limit)
{
    return bytes > limit ? bytes - limit : 0;
}

static uint64_t less_slack(uint64_t limit)
{
    return limit - (limit / SLACK_SHARE < SLACK_MAX ? limit / SLACK_SHARE : SLACK_MAX);
}

/* ---- within a namespace ---- */

static struct store_msg *next_of(const struct store_share *h, uint32_t cut)
{
    return cut == CUT_ALL ? store_share_oldest(h) : h->cuts[cut];
}

/* Returns the one of @oldest and @g in which @cut is at the older message. */
static struct store_group *older_group(struct store_group *oldest, struct store_group *g,
                                       uint32_t ns, uint32_t cut)
{
    const struct store_msg *m = next_of(&g->shares[ns], cut);
    if (m == NULL) return oldest;
    return oldest == NULL || m->time_ms < next_of(&oldest->shares[ns], cut)->time_ms ? g : oldest;
}

/* The group in which @cut is at the oldest message. NULL: it is at the end of all. */
static struct store_group *oldest_group(const struct pool *p, uint32_t ns, uint32_t cut)
{
    struct store_group *oldest = NULL;
    if (p->aside) {
        DUN_LIST_EACH (g, &p->store->asides, struct store_group, in_asides)
            oldest = older_group(oldest, g, ns, cut);
    } else {
        for (uint32_t i = 0; i < p->store->group_count; i++)
            oldest = older_group(oldest, &p->store->groups[i], ns, cut);
    }
    return oldest;
}

static void count_eviction(struct store *s, const struct store_channel *c)
{
    uint64_t time_ms = store_channel_at(c, 0)->time_ms;
    s->evicted++;
    s->evicted_last += s->namespaces[c->ns].evicted_last;
    s->evictions[c->ns].count++;
    if (s->evictions[c->ns].newest_ms < time_ms) s->evictions[c->ns].newest_ms = time_ms;
}

/* Takes one batch of a cut, and frees about @bytes at most. Returns false if the cut is at its end. */
static bool cut_some(struct pool *p, uint32_t ns, uint32_t cut, uint64_t bytes)
{
    struct store *s = p->store;
    struct store_group *g = oldest_group(p, ns, cut);
    if (g == NULL) return false;
    struct store_share *h = &g->shares[ns];
    uint64_t first_ms = next_of(h, cut)->time_ms, goal = above(g->bytes, bytes);
    uint64_t last_ms = first_ms + (store_group_now(g) - first_ms) / BATCH_AGE_SHARE;
    struct store_use before = {0};
    if (!g->aside) before = store_group_enter(s, (uint32_t)(g - s->groups));
    for (uint32_t n = 0, gone = 0; n < BATCH_STEPS && gone < BATCH_MESSAGES; n++, p->steps++) {
        const struct store_msg *m = next_of(h, cut);
        if (m == NULL || g->bytes <= goal) break;
        if (cut != CUT_ALL && m->owner->count <= store_cut_leaves(h, cut)) {
            h->cuts[cut] = store_share_newer(h, m);
            continue;
        }
        if (m->time_ms > last_ms) break;
        if (cut != STORE_CUT_SURPLUS) count_eviction(s, m->owner);
        uint64_t owed = h->use.owed.messages;
        store_retention_pop(g, m->owner, true);
        if (h->use.owed.messages > owed && p->handovers != 0) p->handovers--;
        gone++;
    }
    if (!g->aside) store_group_leave(s, (uint32_t)(g - s->groups), before);
    return true;
}

/* The bytes of the messages, with their channels. */
static uint64_t history_bytes(const struct store_share_use *u)
{
    uint64_t bytes = 0;
    for (uint32_t kind = STORE_KIND_SINGLE; kind < STORE_KINDS; kind++)
        bytes += u->by_kind[kind];
    return bytes;
}

static bool backlogs_are_next(const struct store_share_use *u)
{
    return rules_backlogs_lose(u->owed.bytes, history_bytes(u));
}

/* A namespace is charged for the channels that its own eviction has emptied, or it would grow by them.
 * But they are soon dropped, so no owed message makes room for them. */
static uint64_t charged_empty_bytes(const struct store_share_use *u)
{
    return backlogs_are_next(u) ? 0 : u->by_kind[STORE_KIND_EVICTED];
}

uint64_t store_evictable_bytes(const struct store_share_use *u)
{
    return history_bytes(u) + charged_empty_bytes(u) + u->owed.bytes;
}

static bool can_lose(const struct store_share_use *u)
{
    return u->messages != 0 || u->owed.bytes != 0;
}

/* Returns false if @g has no backlog that takes memory in @ns. */
static bool cut_backlogs_of(struct pool *p, struct store_group *g, uint32_t ns, uint64_t bytes)
{
    if (g->shares[ns].use.owed.bytes == 0) return false;
    uint64_t goal = above(g->bytes, bytes);
    struct store_use before = {0};
    if (!g->aside) before = store_group_enter(p->store, (uint32_t)(g - p->store->groups));
    for (uint32_t n = 0; n < BATCH_MESSAGES && g->bytes > goal; n++, p->steps++) {
        if (backlogs_can_release(g->backlogs))
            backlogs_release(g->backlogs, 1);
        else if (!backlogs_evict(g->backlogs, ns))
            break;
    }
    if (!g->aside) store_group_leave(p->store, (uint32_t)(g - p->store->groups), before);
    return true;
}

/* Takes one batch from the largest backlogs of @ns, and frees about @bytes at most. */
static void cut_backlogs(struct pool *p, uint32_t ns, uint64_t bytes)
{
    if (p->aside) {
        DUN_LIST_EACH (g, &p->store->asides, struct store_group, in_asides)
            if (cut_backlogs_of(p, g, ns, bytes)) return;
    } else {
        for (uint32_t i = 0; i < p->store->group_count; i++)
            if (cut_backlogs_of(p, &p->store->groups[i], ns, bytes)) return;
    }
    DUN_UNREACHABLE();
}

/* can_lose() holds for @ns. */
static void evict_from(struct pool *p, uint32_t ns, uint64_t bytes)
{
    const struct store_share_use *u = use_of(p->store, p->aside, ns);
    uint64_t all = history_bytes(u), longer = 0;
    if (backlogs_are_next(u)) {
        cut_backlogs(p, ns, bytes);
        return;
    }
    if (u->surplus > all / STORE_ALLOWANCE_SHARE && cut_some(p, ns, STORE_CUT_SURPLUS, bytes))
        return;
    for (uint32_t cut = STORE_CUT_SURPLUS; cut-- > 0;) {
        longer += u->by_kind[STORE_KIND_LONG + cut];
        if (longer > all / LONG_SHARE && cut_some(p, ns, cut, bytes)) return;
    }
    bool found = cut_some(p, ns, CUT_ALL, bytes);
    DUN_ASSERT(found);
}

/* ---- among namespaces ---- */

struct survey {
    uint32_t largest;      /* of the namespaces with messages; STORE_NS_NONE: there is none */
    uint32_t most_surplus; /* the namespace with the most of it */
    uint64_t surplus, empty;
};

static struct survey survey(const struct store *s, bool aside)
{
    struct survey v = {.largest = STORE_NS_NONE,
                       .empty = store_empty_bytes(use_of(s, aside, STORE_NS_NONE))};
    uint64_t highest = 0;
    for (uint32_t ns = 0; ns < s->namespace_count; ns++) {
        const struct store_share_use *u = use_of(s, aside, ns);
        uint64_t rank =
            store_evictable_bytes(u) + (s->namespaces[ns].evicted_last ? 0 : (uint64_t)1 << 62);
        v.empty += store_empty_bytes(u);
        v.surplus += u->surplus;
        if (u->surplus > use_of(s, aside, v.most_surplus)->surplus) v.most_surplus = ns;
        if (!can_lose(u) || rank <= highest) continue;
        highest = rank;
        v.largest = ns;
    }
    return v;
}

/* The bytes that eviction has to free, to bring the store down to @limit. */
static uint64_t excess(const struct store *s, const struct survey *v, uint64_t limit)
{
    if (v->largest == STORE_NS_NONE) return 0;
    uint64_t empty = v->empty - charged_empty_bytes(&s->uses[v->largest]);
    return above(store_counted(s) - above(empty, store_allowance(s)), limit);
}

static void evict_some(struct pool *p, const struct survey *v, uint64_t bytes)
{
    if (v->surplus > store_allowance(p->store) &&
        cut_some(p, v->most_surplus, STORE_CUT_SURPLUS, bytes))
        return;
    evict_from(p, v->largest, bytes);
}

static bool ends_with(const struct dun_map_node *node, const void *tombstone)
{
    const struct store_channel *c = DUN_CONTAINER(node, struct store_channel, node);
    const struct store_tombstone *e = tombstone;
    return c->epoch == e->epoch && c->seq == e->seq;
}

bool store_forget_tombstone(struct store *s)
{
    const struct store_tombstone *e = store_tombstones_first(&s->tombstones);
    if (e == NULL) return false;
    struct store_group *g = &s->groups[e->group];
    struct store_channel *c =
        DUN_ITEM(dun_map_find(&g->channels, e->hash, ends_with, e), struct store_channel, node);
    if (c != NULL) {
        struct store_use before = store_group_enter(s, e->group);
        store_forgotten_add(&g->forgotten, c->epoch, c->seq);
        if (g->moves != NULL) store_parked_take(g->moves, store_place_key(store_channel_name(c)));
        store_group_remove(g, c);
        store_group_leave(s, e->group, before);
    }
    store_tombstones_pop(&s->tombstones);
    return true;
}

/* What eviction cannot free counts only in part against a namespace's own limit. Otherwise emptied
 * channels or last values could take all of it, and leave no message. */
static uint64_t own_bytes(const struct store_share_use *u, uint64_t limit)
{
    uint64_t emptied = u->by_kind[STORE_KIND_EVICTED];
    uint64_t charged = u->bytes - u->by_kind[STORE_KIND_EMPTY];
    uint64_t values = charged - emptied - history_bytes(u) - u->owed.bytes;
    return charged - above(emptied, limit / STORE_ALLOWANCE_SHARE) - above(values, limit / 2);
}

/* A reload may lower a limit by gigabytes, so later calls do the rest. */
static void keep_own_limit(struct pool *p, uint32_t ns)
{
    struct store *s = p->store;
    const struct store_share_use *u = &s->uses[ns];
    uint64_t limit = s->namespaces[ns].max_memory;
    if (limit == 0 || own_bytes(u, limit) <= limit) return;
    p->steps = 0;
    uint64_t before = s->evictions[ns].count;
    while (own_bytes(u, limit) > less_slack(limit) && can_lose(u) && p->steps < CALL_STEPS &&
           p->handovers != 0)
        evict_from(p, ns, own_bytes(u, limit) - less_slack(limit));
    s->evictions[ns].limited += s->evictions[ns].count - before;
}

static void keep_store_limit(struct pool *p)
{
    struct store *s = p->store;
    s->evicting = false;
    if (store_counted(s) <= s->max_memory) return;
    struct survey v = survey(s, false);
    uint64_t bytes = excess(s, &v, s->max_memory), steps_max = CALL_STEPS + bytes / STEP_BYTES;
    for (p->steps = 0; bytes != 0 && p->steps < steps_max && p->handovers != 0;) {
        if (!s->namespaces[v.largest].evicted_last || !store_forget_tombstone(s))
            evict_some(p, &v, bytes);
        v = survey(s, false);
        bytes = excess(s, &v, less_slack(s->max_memory));
    }
    s->evicting = bytes != 0;
}

void store_evict(struct store *s)
{
    uint64_t growth = above(s->total.bytes, s->bytes_after_eviction);
    struct pool p = {.store = s, .handovers = CALL_HANDOVERS + growth / HANDOVER_BYTES};
    while (s->tombstones.bytes > s->max_memory / STORE_TOMBSTONES_SHARE ||
           s->tombstones.count > STORE_TOMBSTONES_MAX)
        store_forget_tombstone(s);
    for (uint32_t ns = 0; ns < s->limited_count; ns++)
        keep_own_limit(&p, ns);
    keep_store_limit(&p);
    s->bytes_after_eviction = s->total.bytes;
    s->handing_over = p.handovers == 0;
}

void store_evict_aside(struct store *s)
{
    for (uint64_t limit = s->max_memory;;
         limit = s->max_memory - s->max_memory / ASIDE_SLACK_SHARE) {
        struct pool p = {.store = s, .aside = true};
        struct survey v = survey(s, true);
        uint64_t bytes = 0;
        DUN_LIST_EACH (g, &s->asides, struct store_group, in_asides)
            bytes += g->bytes;
        bytes -= v.empty;
        if (bytes <= limit || v.largest == STORE_NS_NONE) return;
        evict_some(&p, &v, bytes - limit);
    }
}

uint64_t store_over_bytes(const struct store *s)
{
    return s->total.messages == 0 ? above(store_counted(s), s->max_memory) : 0;
}

void store_evict_check(const struct store *s)
{
    struct survey v = survey(s, false);
    DUN_ASSERT(excess(s, &v, s->max_memory) == 0 || s->evicting);
}
