/* transport/hub/cursor/backfill.c: see the header. */
#include "transport/hub/cursor/backfill.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/feed_rules.h"
#include "transport/hub/cursor/cursor.h"
#include "transport/hub/log/log.h"

enum { TAIL_MAX = 1024 /* messages taken from the log with a request */ };

/* A step and the messages held behind it each get this much, so all backfills fit. */
static size_t step_bytes(const struct hub *h)
{
    size_t share = BACKFILL_BYTES_MAX / 2 / h->backfills.count;
    if (share < BACKFILL_STEP_MIN) return BACKFILL_STEP_MIN;
    return share < BACKFILL_STEP_MAX ? share : BACKFILL_STEP_MAX;
}

static void reserve(struct backfill *b, uint32_t more)
{
    size_t each = sizeof(struct store_msg *);
    if (b->count + more <= b->cap) return;
    if (b->at > 0) memmove(b->msgs, b->msgs + b->at, (b->count - b->at) * each);
    b->count -= b->at;
    b->at = 0;
    b->cap = 2 * b->count + more;
    b->msgs = dun_realloc(b->msgs, b->cap * each);
}

static struct store_msg *hold(struct hub *h, struct backfill *b, struct store_msg *m)
{
    b->bytes += store_msg_cost(m);
    h->backfills.bytes += store_msg_cost(m);
    if (!dun_list_linked(&b->in_holders)) dun_list_append(&h->backfills.holders, &b->in_holders);
    return store_msg_ref(m);
}

static void append(struct hub *h, struct backfill *b, struct store_msg *m)
{
    reserve(b, 1);
    b->msgs[b->count++] = hold(h, b, m);
    b->to = m->seq;
}

static void prepend(struct hub *h, struct backfill *b, struct store_msg *const *msgs,
                    uint32_t count)
{
    if (count == 0) return;
    reserve(b, count);
    struct store_msg **first = b->msgs + b->at;
    memmove(first + count, first, (b->count - b->at) * sizeof(struct store_msg *));
    for (uint32_t i = 0; i < count; i++)
        first[i] = hold(h, b, msgs[i]);
    b->count += count;
}

static void release(struct hub *h, struct backfill *b, struct store_msg *m)
{
    b->bytes -= store_msg_cost(m);
    h->backfills.bytes -= store_msg_cost(m);
    store_msg_unref(m);
}

void backfill_pop(struct hub *h, struct backfill *b)
{
    DUN_ASSERT(b->at < b->count);
    release(h, b, b->msgs[b->at++]);
    if (b->at == b->count) dun_list_remove(&b->in_holders);
}

static void clear(struct hub *h, struct backfill *b)
{
    while (b->at < b->count)
        backfill_pop(h, b);
    dun_free(b->msgs);
    b->msgs = NULL;
    b->at = b->count = b->cap = 0;
    b->from = b->to = 0;
}

static void make_room(struct hub *h)
{
    while (h->backfills.bytes > BACKFILL_BYTES_MAX)
        clear(h, DUN_ITEM(dun_list_first(&h->backfills.holders), struct backfill, in_holders));
}

struct backfill *backfill_create(struct hub *h, struct sub *sub)
{
    struct backfill *b = dun_calloc(1, sizeof *b);
    b->sub = sub;
    b->reason = HUB_GAP_EXPIRED;
    h->backfills.count++;
    return b;
}

void backfill_destroy(struct hub *h, struct backfill *b)
{
    clear(h, b);
    wait_leave(&b->waiter);
    dun_list_remove(&b->in_retries);
    h->backfills.count--;
    dun_free(b);
}

/* Sets b->last to where the log begins, and holds its messages. A live channel drops its oldest
 * ones while the source replies, and the reply would no longer adjoin the log.
 * Returns false if the log has changed since the caller looked. */
static bool hold_log(struct hub *h, struct backfill *b, const struct hub_channel *c)
{
    struct store_msg *msgs[TAIL_MAX];
    const struct log_source *source = c->log.source;
    struct log_query q = hub_log_query(&c->log, hub_channel_name(c));
    struct log_span span;
    q.epoch = b->epoch;
    h->ops.log_lock(h->ops.ctx, q.group);
    (void)source->ops->locate(source, &q, &span);
    b->last = span.pos.first_seq - 1;
    struct log_range tail = {
        .epoch = b->epoch, .after = b->last, .last = UINT64_MAX, .count_max = TAIL_MAX};
    bool unchanged = span.pos.epoch == b->epoch && b->last > b->after;
    uint32_t count = unchanged ? source->ops->read(source, &q, &tail, msgs) : 0;
    h->ops.log_unlock(h->ops.ctx, q.group);
    if (!unchanged) return false;
    b->from = b->to = b->last;
    for (uint32_t i = 0; i < count && b->bytes + store_msg_cost(msgs[i]) <= step_bytes(h); i++)
        append(h, b, msgs[i]);
    for (uint32_t i = 0; i < count; i++)
        store_msg_unref(msgs[i]);
    return true;
}

static void fail(struct hub *h, struct backfill *b)
{
    clear(h, b);
    if (DUN_MUTATE(MUTATION_BUSY_IS_LOST)) b->gone = b->last;
    dun_list_append(&h->backfills.retries, &b->in_retries);
}

struct kept {
    struct dun_map_node node;
    const struct store_msg *msg;
};

/* A conflated pattern skips within each step; a channel skips as it sends (sub.c). */
static bool conflates(const struct backfill *b)
{
    return b->sub->conflated && b->sub->channel->is_part;
}

static bool is_of_channel(const struct dun_map_node *node, const void *channel)
{
    const struct kept *k = DUN_CONTAINER(node, const struct kept, node);
    return dun_slice_eq(store_msg_origin(k->msg), *(const struct dun_slice *)channel);
}

/* Keeps only the newest message of each channel. None gives way to one after a hole, because the cursor
 * stops at the hole, and its client must have a position right before it. */
static void conflate_held(struct hub *h, struct backfill *b)
{
    struct kept *all = dun_calloc(b->count - b->at + 1, sizeof *all), *next = all;
    struct dun_map newest = {0};
    uint32_t first = b->count;
    for (uint32_t i = b->count; i-- > b->at;) {
        struct store_msg *m = b->msgs[i];
        struct dun_slice channel = store_msg_origin(m);
        uint64_t hash = hub_hash(h, channel);
        if (log_is_hole(m)) {
            dun_map_deinit(&newest);
        } else if (dun_map_find(&newest, hash, is_of_channel, &channel) != NULL) {
            release(h, b, m);
            continue;
        } else {
            next->msg = m;
            dun_map_insert(&newest, &next++->node, hash);
        }
        b->msgs[--first] = m;
    }
    if (first != b->at) counter_add(&h->counters, COUNTER_CONFLATED, 1);
    b->at = first;
    dun_map_deinit(&newest);
    dun_free(all);
}

/* Returns false if @page is of no use. After another epoch or a move, the cursor then finds that in
 * the log when it tries again. */
static bool take_page(struct hub *h, struct backfill *b, const struct log_page *page)
{
    const struct store_position *pos = &page->position;
    if (pos->epoch != b->epoch || (b->after < pos->moved_seq && !sub_needs_only_newest(b->sub)))
        return false;
    if (pos->first_seq > b->after + 1) {
        b->gone = pos->first_seq - 1 < b->last ? pos->first_seq - 1 : b->last;
        b->reason = sub_gap_reason(pos);
        return true;
    }
    uint64_t newest = page->count > 0 ? page->msgs[page->count - 1]->seq : 0;
    uint64_t reached = b->sub->channel->log.source->sparse ? pos->seq : newest;
    bool within = page->count == 0 || (page->msgs[0]->seq > b->after && newest <= reached);
    if (!within || reached <= b->after || reached > b->last) return false;
    if (DUN_MUTATE(MUTATION_STEP_IS_ALL)) reached = b->last;
    make_room(h);
    if (reached != b->from) { /* the page does not adjoin what is held */
        clear(h, b);
        b->to = reached;
    }
    b->from = b->after;
    prepend(h, b, page->msgs, page->count);
    if (conflates(b)) conflate_held(h, b);
    return true;
}

static void on_page(struct waiter *w, bool ok, const struct log_page *page)
{
    struct backfill *b = DUN_CONTAINER(w, struct backfill, waiter);
    struct waiter *subscribe = b->sub->extra->parked;
    if (!ok || !take_page(w->hub, b, page)) fail(w->hub, b);
    if (subscribe != NULL)
        subscribe->done(subscribe, true, NULL);
    else
        hub_lag(b->sub->owner);
}

bool backfill_ask(struct hub *h, struct backfill *b, const struct hub_channel *c, uint64_t epoch,
                  uint64_t after)
{
    DUN_ASSERT(!backfill_waits(b));
    clear(h, b);
    make_room(h);
    b->waiter.done = on_page;
    b->epoch = epoch;
    b->after = after;
    bool held = hold_log(h, b, c);
    struct log_range step = {.epoch = epoch,
                             .after = after,
                             .last = b->last,
                             .count_max = EDGE_PAGE_COUNT_MAX,
                             .bytes_max = (uint32_t)step_bytes(h),
                             .from_source = true};
    if (held && hub_log_fetch(h, NULL, &b->waiter, &c->log, hub_channel_name(c), &step) == DUN_OK)
        return true;
    fail(h, b);
    return false;
}

void backfill_offer(struct hub *h, struct backfill *b, struct store_msg *m)
{
    bool follows = m->prev_seq <= b->to || DUN_MUTATE(MUTATION_TAIL_SKIPS);
    if (b->to == 0 || conflates(b) || m->epoch != b->epoch || !follows || m->seq <= b->to) return;
    if (b->bytes < 2 * step_bytes(h) && h->backfills.bytes < BACKFILL_BYTES_MAX) append(h, b, m);
}

struct backfill *backfill_next_retry(struct hub *h)
{
    return DUN_ITEM(dun_list_pop(&h->backfills.retries), struct backfill, in_retries);
}
