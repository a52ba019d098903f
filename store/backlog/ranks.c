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

static void set_weight(struct backlog_tree *tree, struct backlog_queue *q,
                       enum backlog_standing standing, uint64_t bytes)
{
    struct backlog_owner *o = q->owner;
    uint64_t before = bytes_of(&q->ranks[standing]);
    if (bytes == before) return;
    set_rank(&o->queues[standing], &q->ranks[standing], bytes);
    set_rank(&tree->ranks[standing], &o->ranks[standing],
             bytes_of(&o->ranks[standing]) - before + bytes);
}

static void leave_owner(struct backlog_tree *tree, struct backlog_queue *q)
{
    set_weight(tree, q, BACKLOG_ALONE, 0);
    set_weight(tree, q, BACKLOG_BEYOND, 0);
    if (q->owner->queues[BACKLOG_ALONE].count == 0) {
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
    set_rank(&tree->ranks[BACKLOG_IN_HISTORY], &q->ranks[BACKLOG_IN_HISTORY],
             q->bytes[BACKLOG_IN_HISTORY]);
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
    set_weight(tree, q, BACKLOG_ALONE,
               q->bytes[BACKLOG_ALONE] + q->msgs.bytes + BACKLOG_QUEUE_COST);
    set_weight(tree, q, BACKLOG_BEYOND, q->bytes[BACKLOG_BEYOND]);
}

struct backlog_queue *backlog_next_to_lose(const struct backlog_tree *tree,
                                           enum backlog_standing standing)
{
    struct dun_min_node *top = dun_min_heap_at(&tree->ranks[standing], 0);
    if (top == NULL) return NULL;
    const struct backlog_owner *o = DUN_CONTAINER(top - standing, struct backlog_owner, ranks);
    return DUN_CONTAINER(dun_min_heap_at(&o->queues[standing], 0) - standing, struct backlog_queue,
                         ranks);
}
