/* store/pattern/walk_queue.c: see the header. */
#include "store/pattern/walk_queue.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/cache.h"
#include "store/pattern/part.h"
#include "store/pattern/part_values.h"
#include "store/pattern/tree_rules.h"
#include "store/pattern/tree_walk.h"

enum {
    SHARERS_MAX = 1024,      /* of one walk, since they join it in one turn */
    PART_ANSWERS_WORK = 256, /* in one turn */
    ANSWER_WORK = 8          /* to hand on a page, besides its messages */
};

/* What its readers have in common. They may differ in `last`, and in the size of their pages. */
struct walk_question {
    struct dun_map_node node;
    struct dun_list_node by_age;   /* unlinked once an abandoned question has reached the front */
    struct dun_list_node in_turns; /* or in `abandoned` */
    struct dun_list waiting, sharing; /* the readers of later walks, and those of `walk` */
    struct tree_walk *walk;           /* may be NULL */
    struct part_walk *part_walk;      /* in place of `walk`, if `name` is a part */
    struct log_page page;             /* of that walk, if `has_page` */
    bool has_page, abandoned;
    uint64_t abandoned_ms;
    struct dun_slice name;
    struct log_range range; /* its `last` is that of `walk` */
    uint8_t texts[];        /* of `name` and range.after_name */
};

struct reader {
    struct dun_map_node node; /* its hash is the id */
    struct dun_list_node link;
    struct walk_question *question;
    uint64_t last;
    uint32_t count_max, bytes_max;
    bool exact; /* it shares only with readers of the same `last` */
};

static struct reader *first_reader(const struct dun_list *readers)
{
    return DUN_ITEM(dun_list_first(readers), struct reader, link);
}

static void destroy_reader(struct walk_queue *q, struct reader *r)
{
    dun_map_remove(&q->readers, &r->node);
    dun_list_remove(&r->link);
    dun_free(r);
}

static void end_walk(struct walk_question *x)
{
    if (x->walk != NULL) tree_walk_destroy(x->walk);
    if (x->part_walk != NULL) part_walk_destroy(x->part_walk);
    x->walk = NULL;
    x->part_walk = NULL;
    x->has_page = false;
}

static void destroy_question(struct walk_queue *q, struct walk_question *x)
{
    dun_list_splice(&x->waiting, &x->sharing);
    DUN_LIST_EACH_SAFE (r, &x->waiting, struct reader, link)
        destroy_reader(q, r);
    end_walk(x);
    q->abandoned_count -= x->abandoned;
    dun_map_remove(&q->questions, &x->node);
    dun_list_remove(&x->by_age);
    dun_list_remove(&x->in_turns);
    dun_free(x);
}

void walk_queue_deinit(struct walk_queue *q)
{
    dun_list_splice(&q->turns, &q->abandoned);
    DUN_LIST_EACH_SAFE (x, &q->turns, struct walk_question, in_turns)
        destroy_question(q, x);
    dun_map_deinit(&q->questions);
    dun_map_deinit(&q->readers);
}

/* ---- asking ---- */

static bool is_same(const struct dun_map_node *node, const void *key)
{
    const struct walk_question *x = DUN_CONTAINER(node, const struct walk_question, node), *y = key;
    const struct log_range *a = &x->range, *b = &y->range;
    /* reserve_part() does not know the epoch. */
    bool same_epoch =
        a->epoch == b->epoch || x->abandoned || (b->epoch == 0 && part_is_name(y->name));
    return dun_slice_eq(x->name, y->name) && same_epoch && a->after == b->after &&
           a->round == b->round && a->survivors == b->survivors && a->owed == b->owed &&
           (a->count_max == 0) == (b->count_max == 0) && dun_slice_eq(a->after_name, b->after_name);
}

static struct walk_question *get_question(struct walk_queue *q, struct dun_slice name,
                                          const struct log_range *range)
{
    const struct store *s = q->source->store;
    struct walk_question key = {.name = name, .range = *range};
    if (range->after_name.len == 0) key.range.after_name = dun_slice("", 0);
    struct dun_slice after = key.range.after_name;
    const uint64_t parts[] = {store_name_hash(s, name), store_name_hash(s, after), range->after};
    uint64_t hash = store_name_hash(s, dun_slice(parts, sizeof parts));
    struct dun_map_node *found = dun_map_find(&q->questions, hash, is_same, &key);
    if (found != NULL) return DUN_CONTAINER(found, struct walk_question, node);
    struct walk_question *x = dun_malloc(sizeof *x + name.len + after.len);
    *x = key;
    x->name.data = memcpy(x->texts, name.data, name.len);
    x->range.after_name.data = memcpy(x->texts + name.len, after.data, after.len);
    dun_map_insert(&q->questions, &x->node, hash);
    dun_list_append(&q->by_age, &x->by_age);
    dun_list_append(&q->turns, &x->in_turns);
    return x;
}

static void revive(struct walk_queue *q, struct walk_question *x)
{
    x->abandoned = false;
    q->abandoned_count--;
    dun_list_remove(&x->in_turns);
    dun_list_append(&q->turns, &x->in_turns);
    if (dun_list_linked(&x->by_age)) return;
    /* The walk at the front may end first, or a stream of returning readers would let none end. */
    struct dun_list_node *front = dun_list_first(&q->by_age);
    dun_list_insert_after(front != NULL ? front : dun_list_ring(&q->by_age), &x->by_age);
}

void walk_queue_add(struct walk_queue *q, struct dun_slice name, const struct log_range *range,
                    uint64_t id)
{
    struct walk_question *x = get_question(q, name, range);
    struct reader *r = dun_malloc(sizeof *r);
    *r = (struct reader){.question = x,
                         .last = range->last,
                         .count_max = range->count_max,
                         .bytes_max = range->bytes_max,
                         .exact = range->round != LOG_ROUND_VALUES || range->last == UINT64_MAX};
    if (x->abandoned) revive(q, x);
    x->range.epoch = range->epoch;
    dun_map_insert(&q->readers, &r->node, id);
    dun_list_append(&x->waiting, &r->link);
}

dun_err walk_queue_add_part(struct walk_queue *q, const struct log_source *feed,
                            struct dun_slice name, const struct log_range *range, uint64_t id)
{
    struct part part;
    if (range->epoch == 0 || range->round == LOG_ROUND_NEWEST || !part_parse(name, &part) ||
        part.is_layout)
        return DUN_E_MALFORMED;
    q->feed = feed;
    walk_queue_add(q, name, range, id);
    return DUN_OK;
}

static void abandon(struct walk_queue *q, struct walk_question *x)
{
    x->abandoned = true;
    x->abandoned_ms = q->now_ms;
    dun_list_remove(&x->in_turns);
    dun_list_append(&q->abandoned, &x->in_turns);
    if (++q->abandoned_count > WALK_ABANDONED_MAX)
        destroy_question(
            q, DUN_CONTAINER(dun_list_first(&q->abandoned), struct walk_question, in_turns));
}

/* If @x is about a part, keeps the place behind it for the first page of the @next partition, or else
 * of partition 0. That question counts as abandoned until a reader comes, who also brings its epoch. */
static void reserve_part(struct walk_queue *q, struct walk_question *x, bool next)
{
    static const struct log_range first_page = {.count_max = 1, .round = LOG_ROUND_VALUES};
    uint8_t name[DUN_CHANNEL_MAX];
    struct part part;
    if (!part_parse(x->name, &part) || part.index == (next ? PARTS_MAX - 1 : 0)) return;
    part.index = next ? part.index + 1 : 0;
    size_t count = q->questions.count;
    struct walk_question *heir = get_question(q, part_name(&part, name), &first_page);
    if (q->questions.count == count) return; /* it has a place already */
    dun_list_remove(&heir->by_age);
    dun_list_insert_after(&x->by_age, &heir->by_age);
    abandon(q, heir);
}

void walk_queue_cancel(struct walk_queue *q, uint64_t id)
{
    struct reader *r = DUN_ITEM(dun_map_get(&q->readers, id), struct reader, node);
    if (r == NULL) return;
    struct walk_question *x = r->question;
    destroy_reader(q, r);
    if (x == q->answering || !dun_list_empty(&x->sharing)) return;
    end_walk(x);
    if (!dun_list_empty(&x->waiting)) return;
    reserve_part(q, x, false); /* a client that returns begins its round again */
    abandon(q, x);
}

void walk_queue_tick(struct walk_queue *q, uint64_t now_ms)
{
    q->now_ms = now_ms;
    DUN_LIST_EACH_SAFE (x, &q->abandoned, struct walk_question, in_turns) {
        if (now_ms < x->abandoned_ms + WALK_ABANDONED_MS) return;
        destroy_question(q, x);
    }
}

/* ---- answering ---- */

/* In a busy tree each subscriber has another `last`. Their walk goes up to the highest. */
static void begin_walk(struct walk_queue *q, struct walk_question *x)
{
    const struct reader *first = first_reader(&x->waiting);
    DUN_ASSERT(first != NULL && dun_list_empty(&x->sharing));
    struct log_range range = x->range;
    uint32_t count = 0;
    range.last = 0;
    range.count_max = range.bytes_max = UINT32_MAX;
    DUN_LIST_EACH_SAFE (r, &x->waiting, struct reader, link) {
        if (count++ == SHARERS_MAX || r->exact != first->exact ||
            (r->exact && r->last != first->last))
            break;
        if (r->last > range.last) range.last = r->last;
        if (r->count_max < range.count_max) range.count_max = r->count_max;
        if (r->bytes_max < range.bytes_max) range.bytes_max = r->bytes_max;
        dun_list_remove(&r->link);
        dun_list_append(&x->sharing, &r->link);
    }
    x->range.last = range.last;
    if (part_is_name(x->name))
        x->part_walk = part_walk_create(q->feed, x->name, &range);
    else
        x->walk = tree_walk_create(x->name, &range);
    q->walks++;
}

static void step_walk(struct walk_queue *q, struct walk_question *x, uint64_t *work)
{
    if (x->part_walk != NULL) {
        x->has_page = part_walk_step(x->part_walk, work);
        if (x->has_page) x->page = part_walk_page(x->part_walk);
        if (x->has_page && !x->page.position.partial) reserve_part(q, x, true);
        return;
    }
    const struct log_host *host = q->source->host;
    uint32_t group = log_group_of(q->source, x->name);
    host->lock(host->ctx, group);
    x->has_page = tree_walk_step(x->walk, q->source->store, group, work);
    host->unlock(host->ctx, group);
    if (x->has_page) x->page = tree_walk_page(x->walk);
}

/* Gives @r the page without the values that are too new for it. */
static void answer(struct walk_queue *q, struct walk_question *x, struct reader *r)
{
    struct log_page page = {.cookie = r->node.hash, .position = x->page.position};
    page.msgs = dun_malloc((x->page.count + 1) * sizeof(struct store_msg *));
    if (page.position.seq == x->range.last) page.position.seq = r->last;
    for (uint32_t i = 0; i < x->page.count; i++) {
        struct store_msg *m = x->page.msgs[i];
        if (r->exact || !RULE_IF(VALUE_IS_TOO_NEW, m->seq > r->last))
            page.msgs[page.count++] = m;
        else if (page.position.seq < m->seq)
            page.position.seq = m->seq;
    }
    /* An empty page would not say where the next begins. And this peer may lag behind another reader only. */
    if (!r->exact && page.count == 0 && (page.position.partial || page.position.epoch == 0)) {
        r->exact = true;
        dun_list_remove(&r->link);
        dun_list_prepend(&x->waiting, &r->link);
    } else {
        destroy_reader(q, r);
        q->answering = x;
        q->page(q->source->host->ctx, &page);
        q->answering = NULL;
    }
    dun_free(page.msgs);
}

static struct walk_question *next_question(struct walk_queue *q)
{
    q->oldest_is_next = !q->oldest_is_next;
    if (q->oldest_is_next) {
        struct dun_list_node *next = dun_list_pop(&q->turns);
        dun_list_append(&q->turns, next);
        return DUN_CONTAINER(next, struct walk_question, in_turns);
    }
    DUN_LIST_EACH_SAFE (x, &q->by_age, struct walk_question, by_age) {
        if (!x->abandoned) return x;
        dun_list_remove(&x->by_age);
    }
    DUN_UNREACHABLE();
}

uint64_t walk_queue_turn(struct walk_queue *q)
{
    DUN_ASSERT(!dun_list_empty(&q->turns) && q->answering == NULL);
    struct walk_question *x = next_question(q);
    uint64_t work = 0;
    if (x->walk == NULL && x->part_walk == NULL) begin_walk(q, x);
    if (!x->has_page) step_walk(q, x, &work);
    if (!x->has_page) return work;
    /* The readers of a part go on together, so that they share the walk of the next one too. */
    uint64_t work_max = x->part_walk != NULL ? work + PART_ANSWERS_WORK : 0;
    do {
        work += ANSWER_WORK + x->page.count;
        answer(q, x, DUN_CONTAINER(dun_list_first(&x->sharing), struct reader, link));
    } while (work < work_max && !dun_list_empty(&x->sharing));
    if (!dun_list_empty(&x->sharing)) return work;
    end_walk(x);
    dun_list_remove(&x->by_age);
    dun_list_append(&q->by_age, &x->by_age);
    if (dun_list_empty(&x->waiting)) destroy_question(q, x);
    return work;
}
