/* transport/hub/backfill.c: see the header. */
#include "transport/hub/backfill.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/feed_rules.h"
#include "transport/hub/edge.h"
#include "transport/hub/log.h"
#include "transport/hub/sub.h"

enum {
    TAIL_MAX = 1024,           /* messages taken from the log with a request */
    PAGE_BYTES_MAX = 512 << 10 /* live messages wait behind a page on an edge's link */
};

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

static struct store_msg *hold(struct hub *h, struct backfill *b, const struct store_msg *m)
{
    b->bytes += store_msg_cost(m);
    h->backfills.bytes += store_msg_cost(m);
    if (!dun_list_linked(&b->in_holders)) dun_list_append(&h->backfills.holders, &b->in_holders);
    return store_msg_ref((struct store_msg *)(uintptr_t)m); /* writes to its count only */
}

static void append(struct hub *h, struct backfill *b, const struct store_msg *m)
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

void backfill_pop(struct hub *h, struct backfill *b)
{
    DUN_ASSERT(b->at < b->count);
    struct store_msg *m = b->msgs[b->at++];
    b->bytes -= store_msg_cost(m);
    h->backfills.bytes -= store_msg_cost(m);
    store_msg_unref(m);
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
    h->backfills.count++;
    return b;
}

void backfill_destroy(struct hub *h, struct backfill *b)
{
    const struct hub_feeds *f = h->ops.feeds;
    clear(h, b);
    if (b->asked && !dun_list_linked(&b->in_paging) && f->cancel_refill != NULL)
        f->cancel_refill(f->ctx, b->node.hash);
    if (b->asked) dun_map_remove(&h->backfills.asked, &b->node);
    dun_list_remove(&b->in_paging);
    dun_list_remove(&b->in_retries);
    h->backfills.count--;
    dun_free(b);
}

/* Sets b->last to where the log begins, and holds its messages. A live channel drops its oldest
 * ones while the source replies, and the reply would no longer adjoin the log.
 * Errors: DUN_E_STALE the log has changed since the caller looked. */
static dun_err hold_log(struct hub *h, struct backfill *b, const struct hub_channel *c)
{
    struct store_msg *msgs[TAIL_MAX];
    struct dun_slice name = hub_channel_name(c);
    uint32_t count = 0;
    h->ops.log_lock(h->ops.ctx, c->log.group);
    struct store_position pos = hub_log_position_in(h, &c->log, name, b->epoch, NULL);
    b->last = pos.first_seq - 1;
    dun_err e = pos.epoch == b->epoch && b->last > b->after ? DUN_OK : DUN_E_STALE;
    if (e == DUN_OK) e = hub_log_read(&c->log, name, b->epoch, b->last, msgs, TAIL_MAX, &count);
    h->ops.log_unlock(h->ops.ctx, c->log.group);
    if (e != DUN_OK) return DUN_E_STALE;
    b->from = b->to = b->last;
    for (uint32_t i = 0; i < count && b->bytes + store_msg_cost(msgs[i]) <= step_bytes(h); i++)
        append(h, b, msgs[i]);
    for (uint32_t i = 0; i < count; i++)
        store_msg_unref(msgs[i]);
    return DUN_OK;
}

static void fail(struct hub *h, struct backfill *b)
{
    clear(h, b);
    if (DUN_MUTATE(MUTATION_BUSY_IS_LOST)) b->gone = b->last;
    dun_list_append(&h->backfills.retries, &b->in_retries);
}

uint64_t backfill_next_id(struct hub *h)
{
    return (uint64_t)h->worker << 56 | ++h->backfills.last_id;
}

static dun_err send_request(struct hub *h, struct backfill *b, const struct hub_channel *c,
                            uint64_t id)
{
    const struct hub_feeds *f = h->ops.feeds;
    struct dun_slice name = hub_channel_name(c);
    if (c->log.fed) return f->refill(f->ctx, id, name, b->epoch, b->after, b->last, step_bytes(h));
    /* A power of two, so that cursors at one position ask for the same page. */
    uint32_t bytes = BACKFILL_STEP_MIN;
    while (2 * (size_t)bytes <= step_bytes(h) && 2 * bytes <= PAGE_BYTES_MAX)
        bytes *= 2;
    struct log_range range = {.epoch = b->epoch,
                              .after = b->after,
                              .last = b->last,
                              .count_max = EDGE_PAGE_COUNT_MAX,
                              .bytes_max = bytes,
                              .from_source = c->log.relayed};
    dun_err e = edge_send_read(h, id, name, &range);
    if (e != DUN_OK) return e;
    b->until_ms = h->now_ms + EDGE_WAIT_MS;
    dun_list_append(&h->backfills.paging, &b->in_paging);
    return DUN_OK;
}

dun_err backfill_ask(struct hub *h, struct backfill *b, const struct hub_channel *c, uint64_t epoch,
                     uint64_t after)
{
    uint64_t id = backfill_next_id(h);
    DUN_ASSERT(!backfill_waits(b));
    clear(h, b);
    make_room(h);
    b->epoch = epoch;
    b->after = after;
    dun_err e = hold_log(h, b, c);
    if (e == DUN_OK) e = send_request(h, b, c, id);
    if (e != DUN_OK) {
        fail(h, b);
        return e;
    }
    b->asked = true;
    dun_map_insert(&h->backfills.asked, &b->node, id);
    return DUN_OK;
}

static bool has_id(const struct dun_map_node *node, const void *id)
{
    return node->hash == *(const uint64_t *)id;
}

struct backfill *backfill_reply(struct hub *h, uint64_t id, dun_err e, uint64_t reached,
                                struct store_msg *const *msgs, uint32_t count)
{
    struct dun_map_node *node = dun_map_find(&h->backfills.asked, id, has_id, &id);
    if (node == NULL) return NULL;
    struct backfill *b = DUN_CONTAINER(node, struct backfill, node);
    dun_map_remove(&h->backfills.asked, node);
    dun_list_remove(&b->in_paging);
    b->asked = false;
    if (e != DUN_OK && e != DUN_E_GONE) {
        fail(h, b);
        return b;
    }
    DUN_ASSERT(b->after < reached && reached <= b->last);
    if (e == DUN_E_GONE) {
        b->gone = reached;
        return b;
    }
    if (DUN_MUTATE(MUTATION_STEP_IS_ALL)) reached = b->last;
    make_room(h);
    if (reached != b->from) { /* the reply does not adjoin what is held */
        clear(h, b);
        b->to = reached;
    }
    b->from = b->after;
    prepend(h, b, msgs, count);
    return b;
}

/* Sets *reached by @page. Errors: as for hub_refilled(). */
static dun_err read_page(const struct backfill *b, const struct log_page *page, uint64_t *reached)
{
    const struct store_position *pos = &page->position;
    /* The cursor finds another epoch, or a move, in the cache when it tries again. */
    if (page->err != DUN_OK || pos->epoch != b->epoch || sub_missed_move(b->sub, b->after, pos))
        return DUN_E_UNREADY;
    if (pos->first_seq > b->after + 1) {
        *reached = pos->first_seq - 1 < b->last ? pos->first_seq - 1 : b->last;
        return DUN_E_GONE;
    }
    uint64_t newest = page->count > 0 ? page->msgs[page->count - 1]->seq : 0;
    *reached = b->sub->channel->log.relayed ? pos->seq : newest; /* see log_range.from_source */
    bool within = page->count == 0 || (page->msgs[0]->seq > b->after && newest <= *reached);
    return within && b->after < *reached && *reached <= b->last ? DUN_OK : DUN_E_UNREADY;
}

struct backfill *backfill_page(struct hub *h, const struct log_page *page)
{
    struct backfill *b =
        DUN_ITEM(dun_map_find(&h->backfills.asked, page->cookie, has_id, &page->cookie),
                 struct backfill, node);
    uint64_t reached = 0;
    if (b == NULL) return NULL;
    dun_err e = read_page(b, page, &reached);
    if (e == DUN_E_GONE) b->evicted = page->position.evicted;
    return backfill_reply(h, page->cookie, e, reached, page->msgs, page->count);
}

struct backfill *backfill_next_overdue(struct hub *h)
{
    const struct backfill *b =
        DUN_ITEM(dun_list_first(&h->backfills.paging), struct backfill, in_paging);
    if (b == NULL || b->until_ms > h->now_ms) return NULL;
    return backfill_reply(h, b->node.hash, DUN_E_TIMEOUT, 0, NULL, 0);
}

void backfill_offer(struct hub *h, struct backfill *b, const struct store_msg *m)
{
    bool follows = m->prev_seq <= b->to || DUN_MUTATE(MUTATION_TAIL_SKIPS);
    if (b->to == 0 || m->epoch != b->epoch || !follows || m->seq <= b->to) return;
    if (b->bytes < 2 * step_bytes(h) && h->backfills.bytes < BACKFILL_BYTES_MAX) append(h, b, m);
}

struct backfill *backfill_next_retry(struct hub *h)
{
    return DUN_ITEM(dun_list_pop(&h->backfills.retries), struct backfill, in_retries);
}
