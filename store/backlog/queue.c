/* store/backlog/queue.c: messages join backlogs and leave them, and their namespace is charged. */
#include "store/backlog/internal.h"

#include "base/alloc.h"
#include "store/backlog/rules.h"
#include "store/envelope.h"

enum { FIT_MAX = 8 /* messages in one call, which is more than a publish adds */ };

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

static struct store_msg *first_of(const struct dun_list *list)
{
    return DUN_ITEM(dun_list_first(list), struct store_msg, fifo);
}

static void count_alone(struct backlogs *all, uint8_t ns, struct backlog_topic *t,
                        const struct msg_entry *e, uint64_t sign)
{
    uint64_t bytes = sign * store_msg_cost(e->msg);
    if (e->standing == BACKLOG_IN_HISTORY) return;
    if (e->standing == BACKLOG_ALONE) t->alone_count += (uint32_t)sign;
    store_share_add_owed(all->group, ns,
                         (struct store_owed){.bytes = bytes,
                                             .beyond = e->standing == BACKLOG_BEYOND ? bytes : 0,
                                             .messages = sign});
}

/* Moves the message of @e between the lists of its topic. Its queues are left to the caller, and so is
 * its reference if it returns to BACKLOG_IN_HISTORY. */
static void file_under(struct backlogs *all, uint8_t ns, struct msg_entry *e,
                       enum backlog_standing standing)
{
    if (e->standing == standing) return;
    if (e->standing == BACKLOG_IN_HISTORY) (void)store_msg_ref(e->msg);
    uint64_t hash = store_name_hash(all->store, store_msg_origin(e->msg));
    struct backlog_topic *t = topic_of(all, hash);
    if (t == NULL) {
        t = dun_calloc(1, sizeof *t);
        dun_map_insert(&all->topics, &t->node, hash);
        charge(all, ns, BACKLOG_TOPIC_COST);
    }
    count_alone(all, ns, t, e, minus);
    e->standing = (uint8_t)standing;
    count_alone(all, ns, t, e, plus);
    dun_list_remove(&e->msg->fifo);
    if (standing != BACKLOG_IN_HISTORY) {
        struct dun_list *list = standing == BACKLOG_ALONE ? &t->alone : &t->beyond;
        bool is_oldest = dun_list_empty(list) || e->msg->seq < first_of(list)->seq;
        (is_oldest ? dun_list_prepend : dun_list_append)(list, &e->msg->fifo);
    } else if (t->alone_count == 0 && dun_list_empty(&t->beyond)) {
        dun_map_remove(&all->topics, &t->node);
        dun_free(t);
        charge(all, ns, minus * BACKLOG_TOPIC_COST);
    }
}

/* ---- queues ---- */

static void weigh(struct backlog_queue *q, const struct msg_entry *e, uint64_t sign)
{
    uint64_t bytes = sign * store_msg_cost(e->msg);
    for (uint32_t standing = 0; standing <= e->standing; standing++)
        q->bytes[standing] += bytes;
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
        if (m->owner == NULL) file_under(all, ns, e, BACKLOG_ALONE);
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
        bool was_alone = e->standing != BACKLOG_IN_HISTORY;
        all->group->shares[q->ns].removed += was_alone;
        file_under(all, q->ns, e, BACKLOG_IN_HISTORY);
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

static void set_standing(struct backlogs *all, uint8_t ns, struct msg_entry *e,
                         enum backlog_standing standing)
{
    const struct msg_entry before = *e;
    file_under(all, ns, e, standing);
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
    if (rules_loss_is_noted(is_owed)) backlog_lacks(all, b, seq);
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

/* A peer that is behind has yet to learn whether the last messages that it knows were delivered. */
static void lose_to_size(struct backlogs *all, const struct store_msg *m)
{
    bool is_sure = all->store->is_current || !store_is_young(m->time_ms, all->group->clock_ms);
    lose_everywhere(all, m, is_sure ? STORE_LOSS_SIZE : STORE_LOSS_CAUSES);
}

void backlog_fit_topic(struct backlogs *all, uint8_t ns, uint64_t hash, uint32_t in_history)
{
    const struct backlog_topic *t;
    for (uint32_t n = 0; n < FIT_MAX && (t = topic_of(all, hash)) != NULL; n++) {
        const struct store_namespace *options = &all->store->namespaces[ns];
        if (rules_size_limits_backlog(options->size_limits_sessions) && !dun_list_empty(&t->beyond))
            lose_to_size(all, first_of(&t->beyond));
        else if (t->alone_count != 0 && t->alone_count + in_history > options->history_size)
            set_standing(all, ns, msg_set_find(&all->trees[ns].msgs, first_of(&t->alone)->seq),
                         BACKLOG_BEYOND);
        else
            return;
    }
}

void backlogs_purge(struct backlogs *all, struct dun_slice channel)
{
    if (all == NULL) return;
    uint64_t hash = store_name_hash(all->store, channel);
    for (const struct backlog_topic *t; (t = topic_of(all, hash)) != NULL;)
        lose_everywhere(all, first_of(dun_list_empty(&t->beyond) ? &t->alone : &t->beyond),
                        STORE_LOSS_CAUSES);
}

void backlogs_expire_oldest(struct backlogs *all, uint32_t ns)
{
    lose_everywhere(all, msg_set_after(&all->trees[ns].msgs, 0)->msg, STORE_LOSS_TTL);
}

bool backlogs_evict(struct backlogs *all, uint32_t ns, enum backlog_standing standing)
{
    struct backlog_queue *q = all == NULL ? NULL : backlog_next_to_lose(&all->trees[ns], standing);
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
    backlog_fit_topic(all, c->ns, c->node.hash, c->count);
}

void backlogs_left_history(struct backlogs *all, const struct store_channel *c,
                           const struct store_msg *m)
{
    struct msg_entry *e = msg_set_find(backlogs_messages(all, c->ns), m->seq);
    if (e == NULL || e->msg != m) return;
    set_standing(all, c->ns, e, BACKLOG_ALONE);
    backlog_fit_topic(all, c->ns, c->node.hash, c->count);
}

void backlogs_return_to_history(struct backlogs *all, uint8_t ns, struct msg_entry *e)
{
    set_standing(all, ns, e, BACKLOG_IN_HISTORY);
}

void backlogs_replace(struct backlogs *all, struct msg_entry *e, struct store_msg *clone)
{
    for (uint32_t i = backlog_match(all, store_msg_origin(clone)); i-- > 0;)
        if (backlog_has(all->matches[i], clone->seq))
            msg_set_find(&all->matches[i]->queue->msgs, clone->seq)->msg = clone;
    if (e->standing != BACKLOG_IN_HISTORY) {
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
