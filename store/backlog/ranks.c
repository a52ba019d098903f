/* store/backlog/ranks.c: decides which backlog loses a message when the memory is full.
 * A backlog counts for the session or share that is furthest behind in it, which is its owner. The largest
 * backlog of the largest owner loses. By backlogs alone, a session with many filters would never be the one. */
#include "store/backlog/internal.h"

#include "base/alloc.h"
#include "store/backlog/rules.h"

static void set_rank(struct dun_min_heap *ranks, struct dun_min_node *n, uint64_t bytes)
{
    if (bytes == 0)
        dun_min_heap_remove(ranks, n);
    else
        dun_min_heap_set(ranks, n, rules_largest_is_lowest(bytes));
}

static uint64_t bytes_of(const struct dun_min_node *n)
{
    return n->place == 0 ? 0 : rules_largest_is_lowest(n->key);
}

static void set_weight(struct backlog_tree *tree, struct backlog_queue *q, uint64_t bytes)
{
    struct backlog_owner *o = q->owner;
    uint64_t before = bytes_of(&q->in_owner);
    if (bytes == before) return;
    set_rank(&o->queues, &q->in_owner, bytes);
    set_rank(&tree->owner_ranks, &o->rank, bytes_of(&o->rank) - before + bytes);
}

static void leave_owner(struct backlog_tree *tree, struct backlog_queue *q)
{
    set_weight(tree, q, 0);
    if (q->owner->queues.count == 0) {
        dun_map_remove(&tree->owners, &q->owner->node);
        dun_free(q->owner);
    }
    q->owner = NULL;
}

/* The factor and the shift spread addresses over the buckets, and keep them distinct. */
static uint64_t key_of_owner(const struct backlog *b)
{
    const struct backlog_claim *lowest =
        DUN_ITEM(dun_min_heap_at(&b->claims, 0), struct backlog_claim, position);
    uint64_t key = (lowest != NULL ? (uintptr_t)lowest->owner : 0) * 0x9e3779b97f4a7c15U;
    return key ^ key >> 32;
}

void backlog_rank(struct backlogs *all, struct backlog_queue *q)
{
    struct backlog_tree *tree = &all->trees[q->ns];
    uint64_t key = key_of_owner(q->backlog);
    set_rank(&tree->queues, &q->in_tree, q->bytes);
    if (q->owner != NULL && (q->msgs.count == 0 || q->owner->node.hash != key))
        leave_owner(tree, q);
    if (q->msgs.count == 0) return;
    if (q->owner == NULL)
        q->owner = DUN_ITEM(dun_map_get(&tree->owners, key), struct backlog_owner, node);
    if (q->owner == NULL) {
        q->owner = dun_calloc(1, sizeof *q->owner);
        dun_map_insert(&tree->owners, &q->owner->node, key);
    }
    /* With many overlapping filters, the queues alone can fill the memory. */
    set_weight(tree, q, q->alone_bytes + q->msgs.bytes + BACKLOG_QUEUE_COST);
}

struct backlog_queue *backlog_next_to_lose(const struct backlog_tree *tree)
{
    const struct backlog_owner *o =
        DUN_ITEM(dun_min_heap_at(&tree->owner_ranks, 0), struct backlog_owner, rank);
    if (o == NULL) return NULL;
    return DUN_CONTAINER(dun_min_heap_at(&o->queues, 0), struct backlog_queue, in_owner);
}
