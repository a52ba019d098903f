/* store/retention/refill.c: see the header. */
#include "store/retention/refill.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/backlog/copy.h"
#include "store/backlog/rules.h"
#include "store/group.h"
#include "store/pattern/tree.h"
#include "store/record.h"
#include "store/retention/evict.h"
#include "store/retention/share.h"

enum { FULL_SHARE = 256 /* a limit with less than this part free is reached */ };

struct store_refill {
    struct store *store;
    uint32_t group;
    uint64_t epoch_floor;
    uint32_t number; /* from backlogs_begin_refill() */
    bool wanted[STORE_NAMESPACES_MAX];
    struct store_walk
        walk; /* the receiver's is at the newest message that is older than those read */
};

struct store_holding store_holding(const struct store *s, uint32_t group, uint32_t ns)
{
    const struct store_share_use *u = &s->groups[group].shares[ns].use;
    uint64_t messages = u->messages + u->owed.messages;
    return (struct store_holding){s->groups[group].op, u->channels, messages, u->bytes};
}

bool store_refill_is_due(const struct store *s, uint32_t group, uint32_t ns,
                         const struct store_holding *theirs)
{
    const struct store_group *g = &s->groups[group];
    const struct store_share *h = &g->shares[ns];
    uint64_t unapplied = theirs->op > g->op ? theirs->op - g->op : 0;
    return theirs->messages >
           store_holding(s, group, ns).messages + unapplied + (h->removed - h->removed_then[0]);
}

bool store_refill_has_room(const struct store *s, uint32_t group, uint32_t ns,
                           const struct store_holding *theirs)
{
    uint64_t ours = s->groups[group].shares[ns].use.bytes, limit = s->namespaces[ns].max_memory;
    uint64_t half = theirs->bytes > ours ? (theirs->bytes - ours) / 2 : 0;
    uint64_t bytes = store_evictable_bytes(&s->uses[ns]) + half;
    if (limit != 0 && s->uses[ns].bytes + half > limit - limit / FULL_SHARE) return false;
    for (const struct store_share_use *u = s->uses; u < s->uses + s->namespace_count; u++)
        if (u->messages != 0 && bytes < store_evictable_bytes(u) - store_evictable_bytes(u) / 4)
            return true;
    return store_counted(s) + half <= s->max_memory - s->max_memory / FULL_SHARE;
}

struct store_refill *store_refill_create(struct store *s, uint32_t group,
                                         const bool wanted[STORE_NAMESPACES_MAX])
{
    DUN_ASSERT(group < s->replicated_count);
    struct store_refill *r = dun_malloc(sizeof *r);
    *r = (struct store_refill){.store = s,
                               .group = group,
                               .epoch_floor = s->groups[group].epoch_floor,
                               .number = backlogs_begin_refill(s->groups[group].backlogs)};
    store_walk_begin(&r->walk, &s->groups[group], s->namespace_count, RULE(REFILL_HAS_OWED));
    for (uint32_t ns = 0; ns < s->namespace_count; ns++) {
        r->wanted[ns] = wanted[ns];
        if (wanted[ns]) continue;
        r->walk.next[ns] = NULL;
        r->walk.owed_below[ns] = 0;
    }
    return r;
}

void store_refill_destroy(struct store_refill *r)
{
    if (r != NULL) store_walk_end(&r->walk);
    dun_free(r);
}

bool store_refill_is_valid(const struct store_refill *r)
{
    return r->walk.group != NULL && r->walk.group->epoch_floor == r->epoch_floor;
}

static struct dun_buf *same_page(void *page)
{
    return page;
}

bool store_refill_write(struct store_refill *r, struct dun_buf *page)
{
    size_t end = page->len + DUN_SNAPSHOT_CHUNK;
    mp_write_uint(page, r->walk.group->op);
    for (const struct store_msg *m; (m = store_walk_next(&r->walk)) != NULL;) {
        store_write_message(page, m, false);
        if (page->len >= end) return true;
    }
    size_t len = page->len;
    backlogs_write_lacks(&r->walk, same_page, page);
    /* Without these records, the receiver at worst tells of a gap that it has filled. */
    if (page->len > end + DUN_OP_MAX / 2) page->len = len;
    return false;
}

/* @c may be NULL. */
static bool add_to_history(struct store_refill *r, struct store_channel *c,
                           const struct store_old_msg *m)
{
    struct store *s = r->store;
    struct store_group *g = r->walk.group;
    if (c == NULL || c->ns == STORE_NS_NONE || c->in_tree != m->in_tree || tree_is_mark(c))
        return false;
    struct store_msg **after = &r->walk.next[c->ns];
    while (*after != NULL &&
           (c->in_tree ? (*after)->seq >= m->seq : (*after)->time_ms >= m->time_ms))
        *after = store_share_older(&g->shares[c->ns], *after);
    if (m->seq != store_channel_floor(c) || !store_message_precedes(m, g, c) ||
        store_group_epoch_now(g, m->epoch) != store_group_channel_epoch(g, c) ||
        (*after != NULL && (*after)->time_ms > m->time_ms))
        return false;
    if (!store_retention_add_oldest(s, g, c, m, *after)) return false;
    s->evictions[c->ns].newest_ms = 0; /* the history reaches further back again */
    return true;
}

static bool take_message(struct store_refill *r, const struct store_old_msg *m, uint64_t donor_op)
{
    struct store_group *g = r->walk.group;
    struct store_channel *c =
        store_group_find(g, store_name_hash(r->store, m->channel), m->channel);
    const struct store_namespace *ns = store_ns(r->store, m->channel);
    bool may_be_removed = (c == NULL || c->purged) && donor_op < g->purge_op;
    bool keeps = ns != NULL && !may_be_removed &&
                 !store_is_expired(m->time_ms, ns->history_ttl_ms, store_group_now(g));
    bool in_history = keeps && add_to_history(r, c, m);
    return backlogs_take_old(g->backlogs, m, keeps) || in_history;
}

dun_err store_refill_read(struct store_refill *r, struct dun_slice page, uint64_t *count)
{
    struct mp_reader in = mp_reader(page);
    uint64_t donor_op = mp_read_uint(&in), taken = 0;
    dun_err e = DUN_OK;
    struct store_use before = store_group_enter(r->store, r->group);
    while (e == DUN_OK && !mp_at_end(&in)) {
        struct store_old_msg m;
        if (backlogs_read_refilled(r->walk.group->backlogs, &in, r->number, r->wanted)) continue;
        e = store_read_message(&in, &m);
        taken += e == DUN_OK && take_message(r, &m, donor_op);
    }
    r->walk.group->refills += taken != 0;
    store_group_leave(r->store, r->group, before);
    store_evict(r->store);
    *count += taken;
    return e;
}
