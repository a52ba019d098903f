/* store/backlog/claim.c: see the header. */
#include "store/backlog/internal.h"

#include "store/envelope.h"
#include "store/pattern/tree.h"
#include "store/pattern/tree_index.h"
#include "store/retention/share.h"

enum {
    CLAIM_COST = sizeof(struct backlog_claim) + sizeof(void *),
    /* The messages that the new claims of one operation may search. Those of a second are rarely more. */
    SEARCH_MAX = 16384
};

/* Returns false if no channel that may match @name has had a message after @seq. */
static bool may_have_news(const struct backlogs *all, struct dun_slice name, uint64_t seq)
{
    struct dun_slice stem = pattern_stem(name);
    if (stem.len < name.len && stem.data[stem.len - 1] == '/') stem.len--; /* a/# matches a */
    const struct tree_filter newer = {TREE_NEWEST, seq, tree_traits_wanted(name, false)};
    const struct store_channel *c = tree_index_seek(&all->group->tree, stem, true, newer);
    return (c != NULL && c->name_len >= stem.len && memcmp(c->name, stem.data, stem.len) == 0) ||
           tree_forgotten(all->store, all->group, name) > seq;
}

/* A subscription begins a moment before its operation. This gives @b the messages of that moment, which are
 * those after @seq and up to @last, from the history. */
static void reach_back(struct backlogs *all, struct backlog *b, uint64_t seq, uint64_t last)
{
    const struct store_group *g = all->group;
    const struct store_namespace *ns = store_ns(all->store, backlog_name(b));
    uint8_t index = ns == NULL ? STORE_NS_NONE : (uint8_t)(ns - all->store->namespaces);
    if (all->searched_in != g->op) all->searched = 0;
    all->searched_in = g->op;
    struct store_msg *m = DUN_ITEM(dun_list_last(&g->shares[index].msgs), struct store_msg, fifo);
    for (; m != NULL && m->seq > seq && all->searched < SEARCH_MAX; all->searched++) {
        if (m->seq <= last && backlog_takes(b, store_tags_are_reliable(store_msg_tags(m))) &&
            pattern_contains(backlog_name(b), store_msg_origin(m)))
            backlog_add(all, b, index, m);
        m = store_share_older(&g->shares[index], m);
    }
    uint64_t unseen = tree_index_highest(&g->tree, TREE_LOST);
    if (m != NULL && m->seq > unseen) unseen = m->seq;
    if (unseen > seq) backlog_lacks(all, b, unseen < last ? unseen : last);
}

static struct backlog *open_backlog(struct backlogs *all, struct dun_slice root,
                                    struct dun_slice filter, bool is_export)
{
    uint8_t text[DUN_CHANNEL_MAX];
    if (filter.len == 0 || root.len + filter.len > sizeof text) return NULL;
    memcpy(text, root.data, root.len);
    memcpy(text + root.len, filter.data, filter.len);
    struct dun_slice name = dun_slice(text, root.len + filter.len);
    if (!pattern_in_tree(name) || pattern_kind_of(name) > PATTERN_VALID) return NULL;
    struct backlog *b = backlog_find(all, name, is_export);
    return b != NULL ? b : backlog_create(all, name, is_export);
}

static void release_later(struct backlogs *all, const struct backlog *b)
{
    if (b->queue != NULL && !dun_list_linked(&b->queue->in_releasing))
        dun_list_append(&all->releasing, &b->queue->in_releasing);
}

void backlog_claim_set(struct backlogs *all, struct backlog_claim *claim, struct dun_slice root,
                       struct dun_slice filter, uint64_t seq, bool is_export)
{
    struct backlog *b =
        claim->backlog != NULL ? claim->backlog : open_backlog(all, root, filter, is_export);
    if (b == NULL) return;
    uint64_t low = backlog_low(b);
    if (claim->backlog == NULL) all->index_bytes += CLAIM_COST;
    claim->backlog = b;
    dun_min_heap_set(&b->claims, &claim->position, seq);
    if (b->queue != NULL) backlog_rank(all, b->queue);
    if (backlog_low(b) > low) release_later(all, b);
    if (seq < low && seq < tree_head(all->group) && !all->is_loading &&
        may_have_news(all, backlog_name(b), seq))
        reach_back(all, b, seq, low);
}

void backlog_claim_drop(struct backlogs *all, struct backlog_claim *claim)
{
    struct backlog *b = claim->backlog;
    if (b == NULL) return;
    claim->backlog = NULL;
    all->index_bytes -= CLAIM_COST;
    dun_min_heap_remove(&b->claims, &claim->position);
    if (b->queue != NULL) backlog_rank(all, b->queue);
    release_later(all, b);
    backlog_destroy_if_unused(all, b);
}

void backlog_claim_move(struct backlogs *all, struct backlog_claim *claim, struct dun_slice root,
                        struct dun_slice filter)
{
    if (claim->backlog == NULL) return;
    /* The queue outlives the claim, since its messages are released later. */
    const struct backlog_queue *old = claim->backlog->queue;
    uint64_t seq = claim->position.key, lost = claim->backlog->lost;
    bool is_export = claim->backlog->is_export;
    backlog_claim_drop(all, claim);
    backlog_claim_set(all, claim, root, filter, tree_head(all->group), is_export);
    struct backlog *b = claim->backlog;
    if (b == NULL) return;
    for (const struct msg_entry *e = old != NULL ? msg_set_after(&old->msgs, seq) : NULL; e != NULL;
         e = msg_set_after(&old->msgs, e->msg->seq))
        if (pattern_contains(backlog_name(b), store_msg_origin(e->msg)))
            backlog_add(all, b, old->ns, e->msg);
    /* What only the new filter matches was not owed, so it is no loss if the history lacks it. */
    uint64_t own_lost = b->lost;
    backlog_claim_set(all, claim, root, filter, seq, is_export);
    b->lost = own_lost;
    if (lost > seq) backlog_lacks(all, b, lost);
}

struct backlog_lag backlog_claim_lag(const struct backlog_claim *claim, uint64_t sent_to,
                                     uint64_t unacknowledged)
{
    const struct backlog_queue *q = claim->backlog != NULL ? claim->backlog->queue : NULL;
    const struct msg_entry *first = q != NULL ? msg_set_after(&q->msgs, claim->position.key) : NULL;
    if (first == NULL) return (struct backlog_lag){0};
    uint64_t kept = msg_set_count_after(&q->msgs, claim->position.key), owed = kept;
    if (sent_to > claim->position.key)
        owed = msg_set_count_after(&q->msgs, sent_to) + unacknowledged;
    return (struct backlog_lag){owed < kept ? owed : kept, first->msg->time_ms,
                                q->bytes + 2 * q->msgs.bytes};
}

uint64_t backlog_claim_lost(const struct backlog_claim *claim)
{
    return claim->backlog != NULL ? claim->backlog->lost : 0;
}

struct store_msg *backlog_claim_next(const struct backlog_claim *claim, uint64_t seq)
{
    const struct backlog_queue *q = claim->backlog != NULL ? claim->backlog->queue : NULL;
    const struct msg_entry *e = q != NULL ? msg_set_after(&q->msgs, seq) : NULL;
    return e != NULL ? e->msg : NULL;
}
