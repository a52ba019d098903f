/* store/backlog/backlog.c: the life of a group's backlogs, what readers see of them, and their invariants. */
#include "store/backlog/internal.h"

#include "base/alloc.h"

/* The state's limit bounds the index, but odd filters can make it several times larger than their sessions.
 * Beyond this part of store.max_memory, it evicts no more messages. */
enum { INDEX_SHARE = 4 };

static const struct msg_set no_messages;

struct backlogs *backlogs_create(struct store *s, struct store_group *g)
{
    struct backlogs *all = dun_calloc(1, sizeof *all);
    all->store = s;
    all->group = g;
    return all;
}

void backlogs_moved(struct backlogs *all, struct store_group *to)
{
    if (all != NULL) all->group = to;
}

void backlogs_destroy(struct backlogs *all)
{
    if (all == NULL) return;
    DUN_ASSERT(all->index_bytes == 0 && all->topics.count == 0);
    dun_map_deinit(&all->filters);
    dun_map_deinit(&all->pluses);
    dun_map_deinit(&all->topics);
    for (uint32_t ns = 0; ns < STORE_SHARES; ns++)
        dun_map_deinit(&all->trees[ns].owners);
    dun_free(all->matches);
    dun_free(all);
}

uint64_t backlogs_index_bytes(const struct backlogs *all)
{
    if (all == NULL) return 0;
    uint64_t share = all->store->max_memory / INDEX_SHARE;
    return all->index_bytes < share ? all->index_bytes : share;
}

const struct msg_set *backlogs_messages(const struct backlogs *all, uint32_t ns)
{
    return all != NULL ? &all->trees[ns].msgs : &no_messages;
}

struct backlog_view backlogs_view(const struct backlogs *all, struct dun_slice name)
{
    const struct backlog *b = all != NULL ? backlog_find(all, name, false) : NULL;
    if (b == NULL) return (struct backlog_view){&no_messages, UINT64_MAX};
    return (struct backlog_view){b->queue != NULL ? &b->queue->msgs : &no_messages,
                                 b->lost > backlog_low(b) ? b->lost : backlog_low(b)};
}

/* ---- invariants ---- */

static void check_queue(const struct backlog_tree *tree, const struct backlog_queue *q)
{
    uint64_t bytes = 0, alone_bytes = 0, seq = 0;
    for (const struct msg_entry *e; (e = msg_set_after(&q->msgs, seq)) != NULL; seq = e->msg->seq) {
        const struct msg_entry *shared = msg_set_find(&tree->msgs, e->msg->seq);
        DUN_ASSERT(shared != NULL && shared->msg == e->msg);
        DUN_ASSERT(e->msg->seq > backlog_low(q->backlog) || dun_list_linked(&q->in_releasing));
        bytes += store_msg_cost(e->msg);
        if (shared->is_alone) alone_bytes += store_msg_cost(e->msg);
    }
    DUN_ASSERT(q->backlog->queue == q && seq != 0 && bytes == q->bytes &&
               alone_bytes == q->alone_bytes);
}

/* Returns the bytes of its sets and of the messages that only they have. */
static uint64_t check_tree(const struct backlog_tree *tree, const struct store_owed *counted)
{
    struct store_owed sum = {.bytes = tree->msgs.bytes};
    uint64_t entries = 0, seq = 0;
    const struct backlog_queue *q;
    for (uint32_t i = 0; (q = backlog_ranked(tree, i)) != NULL; i++) {
        check_queue(tree, q);
        entries += q->msgs.count;
        sum.bytes += BACKLOG_QUEUE_COST + q->msgs.bytes;
    }
    for (const struct msg_entry *e; (e = msg_set_after(&tree->msgs, seq)) != NULL;) {
        seq = e->msg->seq;
        entries -= e->backlogs;
        DUN_ASSERT(e->is_alone == (e->msg->owner == NULL));
        DUN_ASSERT(dun_list_linked(&e->msg->fifo));
        if (!e->is_alone) continue;
        sum.messages++;
        sum.bytes += store_msg_cost(e->msg);
    }
    DUN_ASSERT(entries == 0 && sum.messages == counted->messages);
    return sum.bytes;
}

uint64_t backlogs_check(const struct backlogs *all)
{
    if (all == NULL) return 0;
    uint64_t bytes = all->topics.count * BACKLOG_TOPIC_COST;
    DUN_MAP_EACH (b, &all->filters, const struct backlog, node)
        DUN_ASSERT(b->claims.count != 0 || b->queue != NULL);
    for (uint32_t ns = 0; ns < all->store->namespace_count; ns++)
        bytes += check_tree(&all->trees[ns], &all->group->shares[ns].use.owed);
    return bytes;
}
