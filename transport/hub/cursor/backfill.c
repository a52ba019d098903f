/* transport/hub/cursor/backfill.c: see the header. */
#include "transport/hub/cursor/backfill.h"

#include "base/assert.h"
#include "store/feed_rules.h"
#include "transport/hub/cursor/cursor.h"
#include "transport/hub/log/log.h"

enum { TAIL_MAX = 1024 /* messages taken from the log with a request */ };

/* A step and the messages held behind it each get this much, so all backfills fit. */
static uint32_t step_bytes(const struct backfill *b)
{
    return pager_share(&b->pager, 2, BACKFILL_STEP_MIN, BACKFILL_STEP_MAX);
}

static void append(struct pages *p, struct store_msg *m)
{
    DUN_ASSERT(m->seq > p->to);
    pages_append(p, m);
    p->to = m->seq;
}

/* Sets b->last to where the log begins, and holds its messages. A live channel drops its oldest
 * ones while the source replies, and the reply would no longer adjoin the log.
 * Returns false if the log has changed since the caller looked. */
static bool hold_log(struct hub *h, struct backfill *b, const struct hub_channel *c)
{
    struct store_msg *msgs[TAIL_MAX];
    struct pages *p = b->pager.pages;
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
    p->from = p->to = b->last;
    for (uint32_t i = 0; i < count && p->bytes + store_msg_cost(msgs[i]) <= step_bytes(b); i++)
        append(p, msgs[i]);
    for (uint32_t i = 0; i < count; i++)
        store_msg_unref(msgs[i]);
    return true;
}

static void fail(struct backfill *b)
{
    pages_empty(b->pager.pages);
    if (!RULE(BUSY_BACKFILL_RETRIES)) b->gone = b->last;
    pager_retry_later(&b->pager);
}

/* A conflated pattern skips within each step; a channel skips as it sends (catch_up.c). */
static bool conflates(const struct backfill *b)
{
    return b->sub->owed.conflated && b->sub->channel->is_part;
}

static bool takes_survivors(const struct backfill *b)
{
    return b->sub->owner->proto->passed != NULL;
}

/* Returns false if @page is of no use. After another epoch or a move, the cursor then finds that in
 * the log when it tries again. */
static bool take_page(struct hub *h, struct backfill *b, const struct log_page *page)
{
    const struct store_position *pos = &page->position;
    if (pos->epoch != b->epoch || (b->after < pos->moved_seq && !sub_needs_only_newest(b->sub)))
        return false;
    if (pos->first_seq > b->after + 1 && takes_survivors(b)) {
        struct sub_gap gap = {sub_gap_reason(pos), b->after + 1, pos->first_seq - 1, b->epoch};
        b->sub->owner->proto->passed(b->sub, &gap);
    } else if (pos->first_seq > b->after + 1) {
        b->gone = pos->first_seq - 1 < b->last ? pos->first_seq - 1 : b->last;
        b->reason = sub_gap_reason(pos);
        return true;
    }
    uint64_t newest = page->count > 0 ? page->msgs[page->count - 1]->seq : 0;
    uint64_t reached = b->sub->owed.dense ? newest : pos->seq;
    bool within = page->count == 0 || (page->msgs[0]->seq > b->after && newest <= reached);
    if (!within || reached <= b->after || reached > b->last) return false;
    if (!RULE(BACKFILL_GOES_IN_STEPS)) reached = b->last;
    struct pages *p = b->pager.pages;
    pages_make_room(p->budget);
    if (reached != p->from) { /* the page does not adjoin what is held */
        pages_empty(p);
        p->to = reached;
    }
    p->from = b->after;
    pages_prepend(p, page->msgs, page->count);
    if (conflates(b)) pages_keep_newest(h, p);
    return true;
}

static void on_page(struct waiter *w, bool ok, const struct log_page *page)
{
    struct backfill *b = DUN_CONTAINER(w, struct backfill, pager.waiter);
    if (!ok || !take_page(w->hub, b, page)) fail(b);
    sub_paged(b->sub);
}

static void retry_backfill(struct pager *p)
{
    sub_lag(DUN_CONTAINER(p, struct backfill, pager)->sub);
}

bool backfill_ask(struct sub *sub, uint64_t epoch, uint64_t after)
{
    struct hub *h = sub->owner->hub;
    if (sub->extra->pager == NULL) {
        sub_extra(sub)->pager =
            pager_create(sub->owner, &h->pages.backfills, sizeof(struct backfill));
        sub->extra->pager->pages = pages_create(&h->pages.backfills);
        sub->extra->pager->waiter.done = on_page;
        sub->extra->pager->retry = retry_backfill;
        if (!sub_is_placing(sub)) sub_set_state(sub, CURSOR_PAGES);
    }
    struct backfill *b = backfill_of(sub);
    DUN_ASSERT(b != NULL);
    pages_empty(b->pager.pages);
    pages_make_room(b->pager.budget);
    b->sub = sub;
    b->epoch = epoch;
    b->after = after;
    b->reason = HUB_GAP_EXPIRED;
    bool held = hold_log(h, b, sub->channel);
    struct log_range step = {.epoch = epoch,
                             .after = after,
                             .last = b->last,
                             .count_max = EDGE_PAGE_COUNT_MAX,
                             .bytes_max = step_bytes(b),
                             .from_source = true,
                             .survivors = takes_survivors(b),
                             .owed = sub_has_backlog(sub)};
    if (held && pager_fetch(&b->pager, sub->channel, &step)) return true;
    fail(b);
    return false;
}

void backfill_offer(struct backfill *b, struct store_msg *m)
{
    struct pages *p = b->pager.pages;
    bool follows = m->prev_seq <= p->to || !RULE(TAIL_HAS_NO_HOLE);
    if (p->to == 0 || conflates(b) || m->epoch != b->epoch || !follows || m->seq <= p->to) return;
    if (p->bytes < 2 * step_bytes(b) && p->budget->bytes < p->budget->bytes_max) append(p, m);
}
