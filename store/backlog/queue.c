/* store/backlog/queue.c: messages join backlogs and leave them, and their namespace is charged. */
#include "store/backlog/internal.h"

#include "base/alloc.h"
#include "store/backlog/rules.h"
#include "store/envelope.h"
#include "store/retention/share.h"

static const uint64_t plus = 1, minus = UINT64_MAX; /* as factors of unsigned sums */

static void charge(const struct backlogs *all, uint8_t ns, uint64_t bytes)
{
    if (bytes != 0) store_share_add_owed(all->group, ns, (struct store_owed){.bytes = bytes});
}

/* ---- messages that only backlogs have ---- */

static struct backlog_topic *topic_of(const struct backlogs *all, uint64_t hash)
{
    return DUN_ITEM(dun_map_get(&all->topics, hash), struct backlog_topic, node);
}

/* Moves the message of @e into the list of its topic, or out of it. Its queues are left to the caller, and
 * so is its reference if it leaves the list. */
static void file_under(struct backlogs *all, uint8_t ns, struct msg_entry *e, bool is_alone)
{
    if (e->is_alone == is_alone) return;
    if (is_alone) (void)store_msg_ref(e->msg);
    uint64_t hash = store_name_hash(all->store, store_msg_origin(e->msg));
    struct backlog_topic *t = topic_of(all, hash);
    if (t == NULL) {
        t = dun_calloc(1, sizeof *t);
        dun_map_insert(&all->topics, &t->node, hash);
        charge(all, ns, BACKLOG_TOPIC_COST);
    }
    uint64_t sign = is_alone ? plus : minus;
    store_share_add_owed(
        all->group, ns,
        (struct store_owed){.bytes = sign * store_msg_cost(e->msg), .messages = sign});
    e->is_alone = is_alone;
    dun_list_remove(&e->msg->fifo);
    if (is_alone) {
        dun_list_append(&t->msgs, &e->msg->fifo);
    } else if (dun_list_empty(&t->msgs)) {
        dun_map_remove(&all->topics, &t->node);
        dun_free(t);
        charge(all, ns, minus * BACKLOG_TOPIC_COST);
    }
}

/* ---- queues ---- */

static void weigh(struct backlog_queue *q, const struct msg_entry *e, uint64_t sign)
{
    uint64_t bytes = sign * store_msg_cost(e->msg);
    q->bytes += bytes;
    if (e->is_alone) q->alone_bytes += bytes;
}

/* The sets of @q and of its tree took @before bytes. */
static void charge_sets(struct backlogs *all, const struct backlog_queue *q, uint64_t before)
{
    struct backlog_tree *tree = &all->trees[q->ns];
    tree->bytes += tree->msgs.bytes + q->msgs.bytes - before;
    charge(all, q->ns, tree->msgs.bytes + q->msgs.bytes - before);
}

void backlog_add(struct backlogs *all, struct backlog *b, uint8_t ns, struct store_msg *m)
{
    struct backlog_tree *tree = &all->trees[ns];
    struct msg_entry *e = msg_set_find(&tree->msgs, m->seq);
    /* Only a faulty peer sends two messages with one offset. */
    if (e != NULL && (e->msg != m || backlog_has(b, m->seq))) return;
    if (b->queue == NULL) {
        b->queue = dun_malloc(sizeof *b->queue);
        *b->queue = (struct backlog_queue){.backlog = b, .ns = ns};
        charge(all, ns, BACKLOG_QUEUE_COST);
    }
    uint64_t before = tree->msgs.bytes + b->queue->msgs.bytes;
    if (e == NULL) {
        e = msg_set_add(&tree->msgs, m);
        tree->bytes += store_msg_cost(m);
        if (m->owner == NULL) file_under(all, ns, e, true);
    }
    e->backlogs++;
    (void)msg_set_add(&b->queue->msgs, e->msg);
    weigh(b->queue, e, plus);
    backlog_rank(all, b->queue);
    charge_sets(all, b->queue, before);
}

/* This may free @q, its backlog, and the message. */
static void take_out(struct backlogs *all, struct backlog_queue *q, uint64_t seq)
{
    struct backlog_tree *tree = &all->trees[q->ns];
    struct msg_entry *e = msg_set_find(&tree->msgs, seq);
    struct store_msg *m = e->msg;
    uint64_t before = tree->msgs.bytes + q->msgs.bytes;
    msg_set_remove(&q->msgs, seq);
    weigh(q, e, minus);
    backlog_rank(all, q);
    if (--e->backlogs == 0) {
        bool was_alone = e->is_alone;
        all->group->shares[q->ns].removed += was_alone;
        file_under(all, q->ns, e, false);
        msg_set_remove(&tree->msgs, seq);
        tree->bytes -= store_msg_cost(m);
        if (was_alone) store_msg_unref(m);
    }
    charge_sets(all, q, before);
    if (q->msgs.count != 0) return;
    charge(all, q->ns, minus * BACKLOG_QUEUE_COST);
    dun_list_remove(&q->in_releasing);
    q->backlog->queue = NULL;
    backlog_destroy_if_unused(all, q->backlog);
    dun_free(q);
}

static void set_alone(struct backlogs *all, uint8_t ns, struct msg_entry *e, bool is_alone)
{
    const struct msg_entry before = *e;
    file_under(all, ns, e, is_alone);
    uint32_t count = backlog_match(all, store_msg_origin(e->msg));
    for (uint32_t i = 0; i < count; i++) {
        const struct backlog *b = all->matches[i];
        if (count != e->backlogs && !backlog_has(b, e->msg->seq)) continue;
        weigh(b->queue, &before, minus);
        weigh(b->queue, e, plus);
        backlog_rank(all, b->queue);
    }
}

/* ---- losses ---- */

/* @why is STORE_LOSS_CAUSES if the loss is no cause for an alarm, as after history_remove. */
static void lose(struct backlogs *all, struct backlog_queue *q, uint64_t seq,
                 enum store_loss_cause why)
{
    struct backlog *b = q->backlog;
    struct store_losses *losses = &all->store->owed_losses;
    struct msg_entry *e = msg_set_find(&all->trees[q->ns].msgs, seq);
    bool is_owed =
        seq > backlog_low(b) &&
        (b->is_export || !store_is_expired(e->msg->time_ms, store_msg_lifetime_ms(e->msg),
                                           store_group_now(all->group)));
    if (RULE_IF(LOSS_IS_NOTED, is_owed)) backlog_lacks(all, b, seq);
    /* Only the holder of an export knows whether Kafka has the message, and it reports the loss. */
    if (is_owed && why != STORE_LOSS_CAUSES && !b->is_export) {
        losses->count[why] += !e->was_lost;
        e->was_lost = true;
        losses->last_cause = why;
        losses->last_ms = store_group_now(all->group);
        memcpy(losses->last_filter, b->name, b->len);
        losses->last_filter[b->len] = '\0';
    }
    take_out(all, q, seq);
}

static void lose_everywhere(struct backlogs *all, const struct store_msg *m,
                            enum store_loss_cause why)
{
    uint64_t seq = m->seq;
    for (uint32_t i = backlog_match(all, store_msg_origin(m)); i-- > 0;)
        if (backlog_has(all->matches[i], seq)) lose(all, all->matches[i]->queue, seq, why);
}

void backlogs_purge(struct backlogs *all, struct dun_slice channel)
{
    if (all == NULL) return;
    uint64_t hash = store_name_hash(all->store, channel);
    for (const struct backlog_topic *t; (t = topic_of(all, hash)) != NULL;)
        lose_everywhere(all, DUN_CONTAINER(dun_list_first(&t->msgs), struct store_msg, fifo),
                        STORE_LOSS_CAUSES);
}

void backlogs_expire_oldest(struct backlogs *all, uint32_t ns)
{
    lose_everywhere(all, msg_set_after(&all->trees[ns].msgs, 0)->msg, STORE_LOSS_TTL);
}

bool backlogs_evict(struct backlogs *all, uint32_t ns)
{
    struct backlog_queue *q = all == NULL ? NULL : backlog_next_to_lose(&all->trees[ns]);
    if (q == NULL) return false;
    lose(all, q, backlog_oldest(q)->seq, STORE_LOSS_MEMORY);
    return true;
}

/* ---- the history's changes ---- */

void backlogs_published(struct backlogs *all, const struct store_channel *c, struct store_msg *m)
{
    if (all == NULL || all->filters.count == 0) return;
    bool is_reliable = store_tags_are_reliable(store_msg_tags(m));
    for (uint32_t i = is_reliable || all->export_count != 0 ? backlog_match_cached(all, c) : 0;
         i-- > 0;) {
        struct backlog *b = all->matches[i];
        if (!backlog_takes(b, is_reliable)) continue;
        if (m->owner == NULL) /* this peer retains nothing of the tree */
            backlog_lacks(all, b, m->seq);
        else if (m->seq > backlog_low(b))
            backlog_add(all, b, c->ns, m);
    }
}

void backlogs_left_history(struct backlogs *all, const struct store_channel *c,
                           const struct store_msg *m)
{
    struct msg_entry *e = msg_set_find(backlogs_messages(all, c->ns), m->seq);
    if (e == NULL || e->msg != m) return;
    set_alone(all, c->ns, e, true);
    if (!RULE(BACKLOG_OUTLASTS_HISTORY)) lose_everywhere(all, m, STORE_LOSS_CAUSES);
}

void backlogs_return_to_history(struct backlogs *all, uint8_t ns, struct msg_entry *e)
{
    set_alone(all, ns, e, false);
}

void backlogs_replace(struct backlogs *all, struct msg_entry *e, struct store_msg *clone)
{
    for (uint32_t i = backlog_match(all, store_msg_origin(clone)); i-- > 0;)
        if (backlog_has(all->matches[i], clone->seq))
            msg_set_find(&all->matches[i]->queue->msgs, clone->seq)->msg = clone;
    if (e->is_alone) {
        dun_list_insert_after(&e->msg->fifo, &clone->fifo);
        dun_list_remove(&e->msg->fifo);
    }
    e->msg = clone;
}

/* ---- what is owed no more ---- */

bool backlogs_can_release(const struct backlogs *all)
{
    return all != NULL && !dun_list_empty(&all->releasing);
}

void backlogs_release(struct backlogs *all, uint32_t max)
{
    for (; max != 0 && backlogs_can_release(all); max--) {
        struct backlog_queue *q =
            DUN_CONTAINER(dun_list_first(&all->releasing), struct backlog_queue, in_releasing);
        uint64_t seq = backlog_oldest(q)->seq;
        if (seq <= backlog_low(q->backlog))
            take_out(all, q, seq);
        else
            dun_list_remove(&q->in_releasing);
    }
}

bool backlogs_discard_one(struct backlogs *all)
{
    for (uint32_t ns = 0; all != NULL && ns < all->store->namespace_count; ns++) {
        struct backlog_queue *q = backlog_ranked(&all->trees[ns], 0);
        if (q == NULL) continue;
        take_out(all, q, backlog_oldest(q)->seq);
        return true;
    }
    return false;
}
