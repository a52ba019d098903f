/* store/retention/retention.c: see the header. */
#include "store/retention/retention.h"

#include "base/assert.h"
#include "store/backlog/backlog.h"
#include "store/deletion.h"
#include "store/pattern/tree.h"
#include "store/pattern/tree_blocks.h"
#include "store/pattern/tree_index.h"
#include "store/retention/share.h"

/* ---- walks ---- */

void store_walk_begin(struct store_walk *w, struct store_group *g, uint32_t namespace_count,
                      bool with_owed)
{
    DUN_ASSERT(namespace_count <= DUN_COUNT(w->next));
    *w = (struct store_walk){.group = g, .refills = g->refills};
    for (uint32_t ns = 0; ns < namespace_count; ns++) {
        w->next[ns] = DUN_ITEM(dun_list_last(&g->shares[ns].msgs), struct store_msg, fifo);
        w->owed_below[ns] = with_owed ? tree_head(g) + 1 : 0;
    }
    dun_list_append(&g->walks, &w->link);
}

const struct store_msg *store_walk_next(struct store_walk *w)
{
    DUN_ASSERT(w->group != NULL);
    for (; w->ns < DUN_COUNT(w->next); w->ns++) {
        const struct store_msg *m = w->next[w->ns];
        uint64_t *below = &w->owed_below[w->ns];
        const struct msg_entry *owed =
            msg_set_before(backlogs_messages(w->group->backlogs, w->ns), *below);
        if (owed != NULL && (m == NULL || owed->msg->seq > m->seq))
            m = owed->msg;
        else if (m != NULL)
            w->next[w->ns] = store_share_older(&w->group->shares[w->ns], m);
        else
            continue;
        if (m->seq < *below) *below = m->seq;
        return m;
    }
    return NULL;
}

void store_walk_end(struct store_walk *w)
{
    dun_list_remove(&w->link);
    w->group = NULL;
}

/* ---- messages ---- */

static void note_linked(struct store_group *g, struct store_channel *c, struct store_msg *m)
{
    size_t cost = store_msg_cost(m);
    DUN_ASSERT(c->ns != STORE_NS_NONE && m->owner == NULL);
    g->bytes += cost;
    g->messages++;
    c->weight += (uint32_t)(cost / STORE_HEAP_STEP);
    m->owner = c;
    if (c->in_tree) tree_blocks_add(&g->blocks, m);
}

static void unlink_oldest(struct store_group *g, struct store_channel *c, bool evicted)
{
    struct store_share *h = &g->shares[c->ns];
    struct store_msg *m = store_channel_pop(c);
    size_t cost = store_msg_cost(m);
    DUN_ASSERT(m->owner == c);
    DUN_LIST_EACH (w, &g->walks, struct store_walk, link)
        if (w->next[c->ns] == m) w->next[c->ns] = store_share_older(h, m);
    for (size_t cut = 0; cut < STORE_CUTS; cut++)
        if (h->cuts[cut] == m) h->cuts[cut] = store_share_newer(h, m);
    if (c->in_tree) tree_blocks_remove(&g->blocks, &h->msgs, m);
    tree_index_set(c, TREE_LOST, m->seq);
    c->deleted |= c->in_tree && store_msg_deletes(m);
    dun_list_remove(&m->fifo);
    m->owner = NULL;
    g->bytes -= cost;
    g->messages--;
    c->weight -= (uint32_t)(cost / STORE_HEAP_STEP);
    c->evicted = evicted;
    if (c->in_tree) backlogs_left_history(g->backlogs, c, m);
    store_msg_unref(m);
}

static bool must_make_room(const struct store_group *g, const struct store_channel *c,
                           uint32_t history_size)
{
    if (history_size == 0 || c->count < history_size) return false;
    return !c->in_tree || c->count == DUN_HISTORY_SIZE_MAX ||
           !store_is_young(store_channel_at(c, 0)->time_ms, store_group_now(g));
}

void store_retention_add(const struct store *s, struct store_group *g, struct store_channel *c,
                         struct store_msg *m)
{
    struct store_share *h = &g->shares[c->ns];
    h->history_size = store_history_size(s, c);
    /* While a history that was turned off still drains, it must end with the newest message. */
    if (h->history_size == 0 && c->count == 0) return;
    store_share_leave(g, c);
    if (must_make_room(g, c, h->history_size)) unlink_oldest(g, c, false);
    store_channel_push(c, store_msg_ref(m));
    dun_list_append(&h->msgs, &m->fifo);
    note_linked(g, c, m);
    store_share_enter(g, c);
    for (size_t cut = 0; cut < STORE_CUTS; cut++)
        if (h->cuts[cut] == NULL) h->cuts[cut] = m;
}

struct store_msg *store_old_msg_copy(const struct store_old_msg *old)
{
    struct store_msg *m = store_msg_create(old->channel, old->payload, NULL);
    m->seq = old->seq;
    m->prev_seq = old->prev_seq;
    m->epoch = old->epoch;
    m->time_ms = old->time_ms;
    return m;
}

bool store_old_msg_is(const struct store_old_msg *old, const struct store_msg *m)
{
    return dun_slice_eq(old->channel, store_msg_origin(m)) && old->time_ms == m->time_ms;
}

bool store_retention_add_oldest(const struct store *s, struct store_group *g,
                                struct store_channel *c, const struct store_old_msg *old,
                                struct store_msg *after)
{
    struct store_share *h = &g->shares[c->ns];
    const struct store_msg *next =
        after != NULL ? store_share_newer(h, after) : store_share_oldest(h);
    h->history_size = store_history_size(s, c);
    bool spared =
        c->in_tree && h->history_size != 0 && store_is_young(old->time_ms, store_group_now(g));
    bool wanted = c->count < (spared ? DUN_HISTORY_SIZE_MAX : h->history_size);
    bool fits =
        next == NULL || (old->time_ms <= next->time_ms && (!c->in_tree || old->seq < next->seq));
    struct msg_entry *owed = msg_set_find(backlogs_messages(g->backlogs, c->ns), old->seq);
    if (!wanted || !fits || (owed != NULL && !store_old_msg_is(old, owed->msg))) {
        c->evicted = wanted;
        return false;
    }
    struct store_msg *m = owed != NULL ? owed->msg : store_old_msg_copy(old);
    if (owed != NULL) backlogs_return_to_history(g->backlogs, c->ns, owed);
    store_share_leave(g, c);
    store_channel_push_oldest(c, m);
    dun_list_insert_after(after != NULL ? &after->fifo : dun_list_ring(&h->msgs), &m->fifo);
    note_linked(g, c, m);
    store_share_enter(g, c);
    tree_index_update(c);
    for (uint32_t cut = 0; cut < STORE_CUTS; cut++) {
        const struct store_msg *at = h->cuts[cut];
        bool passed = at == NULL || (c->in_tree ? m->seq < at->seq : m->time_ms <= at->time_ms);
        if (passed && c->count > store_cut_leaves(h, cut)) h->cuts[cut] = m;
    }
    return true;
}

void store_retention_pop(struct store_group *g, struct store_channel *c, bool evicted)
{
    store_share_leave(g, c);
    unlink_oldest(g, c, evicted);
    store_channel_fit(c);
    store_share_enter(g, c);
    g->shares[c->ns].removed++;
}

void store_retention_clear(struct store_group *g, struct store_channel *c)
{
    while (c->count != 0)
        store_retention_pop(g, c, false);
}

bool store_retention_exceeds(const struct store *s, const struct store_group *g,
                             const struct store_channel *c)
{
    if (c->count == 0) return false;
    const struct store_msg *first = store_channel_at(c, 0);
    uint32_t size = store_history_size(s, c);
    bool spared = c->in_tree && size != 0 && store_is_young(first->time_ms, store_group_now(g));
    return (c->count > size && !spared) ||
           store_is_expired(first->time_ms, s->namespaces[c->ns].history_ttl_ms,
                            store_group_now(g));
}

uint32_t store_retention_shrink(const struct store *s, struct store_group *g,
                                struct store_channel *c, uint32_t max)
{
    uint32_t n = 0;
    for (; n < max && store_retention_exceeds(s, g, c); n++)
        store_retention_pop(g, c, false);
    return n;
}

void store_retention_check(const struct store *s, uint32_t group)
{
    DUN_ASSERT(group < s->group_count);
    const struct store_group *g = &s->groups[group];
    uint64_t messages = 0;
    for (uint32_t ns = 0; ns < s->namespace_count; ns++) {
        const struct store_share *f = &g->shares[ns];
        const struct store_msg *prev = NULL;
        DUN_LIST_EACH (m, &f->msgs, const struct store_msg, fifo) {
            DUN_ASSERT(DUN_ITEM(dun_list_prev(&f->msgs, &m->fifo), struct store_msg, fifo) == prev);
            DUN_ASSERT(m->owner->ns == ns);
            DUN_ASSERT(prev == NULL || prev->time_ms <= m->time_ms);
            uint64_t at = m->seq - 1;
            if (m->owner->in_tree) {
                DUN_ASSERT(prev == NULL || prev->seq < m->seq);
                DUN_ASSERT((tree_blocks_find(&g->blocks, (uint8_t)ns, &at) == m) ==
                           (prev == NULL ||
                            prev->seq / TREE_BLOCK_OFFSETS != m->seq / TREE_BLOCK_OFFSETS));
            }
            messages++;
            prev = m;
        }
        DUN_ASSERT(DUN_ITEM(dun_list_last(&f->msgs), struct store_msg, fifo) == prev);
        for (size_t cut = 0; cut < STORE_CUTS; cut++)
            DUN_ASSERT(f->cuts[cut] == NULL || f->cuts[cut]->owner->ns == ns);
    }
    DUN_ASSERT(messages == g->messages);
}
