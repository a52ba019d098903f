/* transport/hub/cursor/round.c: see the header. */
#include "transport/hub/cursor/round.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/pattern/tree_rules.h"
#include "transport/hub/conn/flow.h"
#include "transport/hub/conn/warn.h"
#include "transport/hub/cursor/order.h"
#include "transport/hub/cursor/parts.h"
#include "transport/hub/cursor/send.h"
#include "transport/hub/log/expiry.h"
#include "transport/hub/log/log.h"
#include "transport/hub/log/wait.h"

enum {
    /* Payload in one page. Newest messages grow stale while they wait for a slow link. */
    VALUES_PAGE_MAX = 256 << 10,
    NEWEST_PAGE_MAX = 16 << 10,
    PAGE_MIN = 512, /* the pages of a crowd must fit together, or they push each other out unread */
    PAYLOAD_SHARE = 8, /* a small message takes so many times its payload */
    SETBACKS_MAX = 3,
    NARROW_BYTES = 64 << 10 /* a round whose pages take more does not let its socket fill up */
};

struct round *round_of(const struct sub *sub)
{
    struct pager *p = sub->extra->pager;
    return p != NULL && p->budget == &sub->owner->hub->pages.rounds
               ? DUN_CONTAINER(p, struct round, pager)
               : NULL;
}

struct round *round_get(struct sub *sub)
{
    if (sub->extra->pager == NULL)
        sub_extra(sub)->pager =
            pager_create(sub->owner, &sub->owner->hub->pages.rounds, sizeof(struct round));
    struct round *r = round_of(sub);
    DUN_ASSERT(r != NULL);
    r->sub = sub;
    if (!sub_is_placing(sub)) sub_set_state(sub, CURSOR_VALUES);
    return r;
}

static void drop_pages(struct round *r)
{
    pages_unref(r->pager.pages);
    r->pager.pages = NULL;
    r->at = 0;
}

static void replace(struct store_msg **slot, struct store_msg *m)
{
    store_msg_unref(*slot);
    *slot = m == NULL ? NULL : store_msg_ref(m);
}

/* ---- passes ---- */

static uint64_t highest(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static const struct parts *parts_of(const struct round *r)
{
    return r->sub->channel->has_parts ? r->sub->extra->parts : NULL;
}

/* The cursor whose log the pass is for. */
static struct sub *cursor_of(const struct round *r)
{
    return parts_of(r) != NULL ? parts_of(r)->at[r->part] : r->sub;
}

static struct log_query query_after(const struct round *r, uint64_t seq)
{
    struct log_query q = sub_query(cursor_of(r));
    q.epoch = r->epoch;
    q.seq = seq;
    return q;
}

/* Returns true if the log in memory no longer reaches back to @seq. Sets *@end to at least @seq. */
static bool is_off_log(const struct round *r, uint64_t seq, uint64_t *end)
{
    struct log_query q = query_after(r, seq);
    struct log_span span = {0};
    enum log_verdict verdict =
        hub_log_locate(r->sub->owner->hub, &cursor_of(r)->channel->log, &q, &span);
    *end = span.pos.epoch == r->epoch ? highest(seq, log_end(&span.pos)) : seq;
    return verdict == LOG_FETCH_FIRST && *end > seq;
}

static void begin_pass(struct round *r, enum log_round kind, uint64_t after, uint64_t top)
{
    DUN_ASSERT(after <= top);
    drop_pages(r);
    replace(&r->pager.visited, NULL);
    r->kind = kind;
    r->after = after;
    r->top = top;
    r->more = true;
}

static void begin_part(struct round *r, uint32_t index)
{
    r->part = index;
    r->epoch = cursor_of(r)->epoch;
    r->owed = r->lag = r->lag_at = r->setbacks = 0;
    begin_pass(r, LOG_ROUND_VALUES, 0, cursor_of(r)->seq);
}

/* The client has all up to @seq, and the log ends at @end. Returns false once it does not catch up. */
static bool is_gaining(struct round *r, uint64_t seq, uint64_t end)
{
    static const struct hub_warning too_slow = {
        "round_too_slow", "channel",
        "a new subscriber reads more slowly than its pattern gets messages",
        "use a narrower pattern, or set conflation"};
    if (seq != r->lag_at) {
        r->setbacks += r->lag != 0 && end - seq >= r->lag;
        r->lag = end - seq;
        r->lag_at = seq;
    }
    if (r->setbacks < SETBACKS_MAX) return true;
    hub_warn(r->sub->owner->hub, &too_slow, hub_channel_name(r->sub->channel));
    return false;
}

/* A pass of the first round has ended. Begins the next, if one is needed. */
static void follow_pass(struct round *r)
{
    uint64_t top = r->owed, end;
    if (r->sub->owed.conflated && (r->kind == LOG_ROUND_NEWEST || r->kind == LOG_ROUND_CHANGES))
        return;
    /* With a position, the client could only be told of a loss by a gap, and a new round. */
    if (r->pager.held != NULL && pattern_is(hub_channel_name(r->sub->channel)) &&
        is_off_log(r, r->top, &end) && is_gaining(r, r->top, end))
        top = highest(top, end);
    if (top > r->top) {
        begin_pass(r, LOG_NO_ROUND, r->top, top);
    } else if (parts_of(r) != NULL) {
        sub_skip_to(cursor_of(r), r->epoch, r->top);
        if (r->part + 1 < parts_of(r)->count) begin_part(r, r->part + 1);
    }
}

/* The history has lost messages of the pass, up to @gone. Returns false if the round must end. */
static bool skip_loss(struct round *r, uint64_t gone)
{
    static const struct hub_warning restarted = {
        "round_restarted", "channel",
        "a deletion was forgotten while a new subscriber read the last values",
        "if this recurs, raise history_meta_ttl or store.max_memory"};
    const struct hub_channel *c = r->sub->channel;
    uint64_t end;
    if (r->kind == LOG_ROUND_CHANGES) hub_warn(r->sub->owner->hub, &restarted, hub_channel_name(c));
    if (!r->is_first || r->kind == LOG_ROUND_CHANGES ||
        !hub_is_pattern(c->ns, hub_channel_name(c)) || !RULE(ROUND_OUTLASTS_HISTORY))
        return false;
    r->skipped = true;
    if (r->kind == LOG_ROUND_NEWEST) { /* it goes on after the same name */
        r->kind = LOG_ROUND_CHANGES;
        return true;
    }
    (void)is_off_log(r, highest(r->top, gone), &end);
    begin_pass(r, LOG_ROUND_CHANGES, r->after, end);
    return is_gaining(r, r->after, end);
}

/* ---- pages ---- */

/* In a stretch, @msgs are all messages up to @to. */
static void keep_page(struct round *r, struct store_msg *const *msgs, uint32_t count, uint64_t to)
{
    pages_make_room(r->pager.budget);
    r->pager.pages = pages_create(r->pager.budget);
    pages_prepend(r->pager.pages, msgs, count);
    if (r->kind != LOG_NO_ROUND) return;
    DUN_ASSERT(r->after < to && to <= r->top);
    if (cursor_of(r)->owed.conflated) pages_keep_newest(r->sub->owner->hub, r->pager.pages);
    r->at = r->pager.pages->at;
    r->pager.pages->to = to;
    r->more = to < r->top;
}

/* Takes the next page of a stretch from the log in memory. Returns false if that cannot tell. */
static bool read_page(struct round *r, struct log_range range)
{
    const struct hub *h = r->sub->owner->hub;
    const struct log_source *source = cursor_of(r)->channel->log.source;
    struct log_query q = query_after(r, r->after);
    struct log_span span = {0};
    struct store_msg **msgs = dun_malloc(range.count_max * sizeof(struct store_msg *));
    h->ops.log_lock(h->ops.ctx, q.group);
    enum log_verdict verdict =
        h->ops.readable(h->ops.ctx) ? source->ops->locate(source, &q, &span) : LOG_RETRY;
    if (range.last > span.pos.seq) range.last = span.pos.seq;
    bool held = verdict == LOG_HELD && range.last > r->after;
    uint32_t read = held ? source->ops->read(source, &q, &range, msgs) : 0, count = 0;
    h->ops.log_unlock(h->ops.ctx, q.group);
    for (size_t bytes = 0; count < read && bytes <= range.bytes_max; count++)
        bytes += store_msg_payload_bytes(msgs[count]);
    if (count != 0 && (count < read || count == range.count_max)) range.last = msgs[count - 1]->seq;
    if (held) keep_page(r, msgs, count, range.last);
    while (read != 0)
        store_msg_unref(msgs[--read]);
    dun_free(msgs);
    if (verdict == LOG_GAP) r->loss = sub_gap_of(&span).reason;
    return held || verdict == LOG_GAP;
}

static struct log_range next_range(const struct round *r)
{
    bool by_name = r->kind != LOG_NO_ROUND && r->pager.visited != NULL;
    uint32_t bytes_max = r->kind == LOG_ROUND_NEWEST ? NEWEST_PAGE_MAX : VALUES_PAGE_MAX;
    /* An edge shares only equal requests, so the size is a power of two. */
    for (uint32_t share = pager_share(&r->pager, PAYLOAD_SHARE, PAGE_MIN, bytes_max);
         bytes_max > share;)
        bytes_max /= 2;
    struct log_range range = {
        .epoch = r->epoch,
        .after = r->after,
        .last = r->kind == LOG_ROUND_NEWEST ? highest(r->top, r->floor) : r->top,
        .bytes_max = bytes_max,
        .from_source = true,
        .round = r->kind,
        .after_name = by_name ? store_msg_origin(r->pager.visited) : dun_slice("", 0)};
    range.count_max = range.bytes_max / 64; /* tiny payloads must not make a page large */
    /* A conflated client may never catch up with a busy channel, so no value is too new for it. */
    if (r->kind == LOG_ROUND_CHANGES && r->sub->owed.conflated) range.last = UINT64_MAX;
    return range;
}

/* Such a pass sends nothing, and only finds out whether the history has lost a part of its range. */
static bool is_probe(const struct round *r)
{
    return r->kind == LOG_NO_ROUND && sub_is_ordered(r->sub);
}

/* Returns false if the page cannot be asked for now. It may also be there at once. */
static bool ask_page(struct round *r)
{
    drop_pages(r);
    if (r->kind == LOG_NO_ROUND && !is_probe(r) && read_page(r, next_range(r))) return true;
    if (r->kind == LOG_NO_ROUND && r->sub->owed.conflated)
        begin_pass(r, LOG_ROUND_NEWEST, r->after, r->top);
    struct log_range range = next_range(r);
    if (is_probe(r)) range.count_max = 1;
    return pager_fetch(&r->pager, cursor_of(r)->channel, &range);
}

/* Returns @m as the client of the round gets it, with one reference. */
static struct store_msg *copy_for_client(const struct round *r, const struct store_msg *m,
                                         bool is_value)
{
    struct store_msg *copy = store_msg_alias(m, hub_channel_name(r->sub->channel));
    copy->retained = is_value;
    return copy;
}

/* A filter sees the tags that its client would see, and `retained` is one of them. */
static bool is_wanted(const struct round *r, const struct store_msg *m)
{
    if (r->sub->extra->filter == NULL) return sub_wants(r->sub, m);
    if (r->kind == LOG_ROUND_VALUES && sub_skips_first(r->sub, m)) return false;
    struct store_msg *copy = copy_for_client(r, m, r->kind == LOG_ROUND_VALUES);
    bool wanted = sub_wants(r->sub, copy);
    store_msg_unref(copy);
    return wanted;
}

/* If the pages are emptied, the next one begins after @m. */
static void step_past(struct round *r, struct store_msg *m)
{
    replace(&r->pager.visited, m);
    r->at++;
    if (r->kind != LOG_NO_ROUND) return;
    r->after = m->seq;
    r->skipped |= log_is_hole(m);
}

/* Returns the next message of the page that the client wants, which stays the next. NULL: none is left. */
static struct store_msg *peek(struct round *r)
{
    const struct pages *p = r->pager.pages;
    if (p != NULL && p->emptied) {
        drop_pages(r);
        r->more = r->kind != LOG_NO_ROUND || r->after < r->top;
    } else if (p != NULL) {
        for (; r->at < p->count; step_past(r, p->msgs[r->at]))
            if (!log_is_hole(p->msgs[r->at]) && is_wanted(r, p->msgs[r->at])) return p->msgs[r->at];
        if (r->kind == LOG_NO_ROUND) r->after = p->to;
    }
    if (!r->more && r->is_first && !sub_is_ordered(r->sub)) follow_pass(r);
    return NULL;
}

static void hold(struct round *r, struct store_msg *m)
{
    replace(&r->pager.held, m);
    r->holds_value = r->kind == LOG_ROUND_VALUES;
    r->floor = highest(r->floor, m->seq);
    step_past(r, m);
}

/* Returns false if @page is of no use, as when it comes from a voter that lags. */
static bool take_page(struct round *r, const struct log_page *page)
{
    const struct store_position *pos = &page->position;
    DUN_ASSERT(r->pager.pages == NULL && r->more);
    if (pos->epoch == 0) return false;
    if (pos->epoch != r->epoch) {
        r->loss = HUB_GAP_EPOCH_CHANGED;
    } else if (is_probe(r)) {
        r->more = false;
        if (pos->first_seq > r->after + 1) begin_pass(r, LOG_ROUND_VALUES, r->after, r->top);
    } else if (pos->first_seq > r->after + 1) {
        if (!skip_loss(r, pos->first_seq - 1)) r->loss = sub_gap_reason(pos);
    } else if (r->kind == LOG_NO_ROUND ? pos->seq <= r->after || pos->seq > r->top
                                       : pos->seq < r->top) {
        return false;
    } else {
        if (RULE_IF(ROUND_OWES_REPLACED, pos->seq > r->owed)) r->owed = pos->seq;
        r->more = pos->partial;
        keep_page(r, page->msgs, page->count, pos->seq);
    }
    return true;
}

/* The reply to a subscribe depends on whether the round has any message. */
static void find_first(struct round *r)
{
    while (r->loss == HUB_GAP_NONE && !pager_waits(&r->pager)) {
        struct store_msg *first = peek(r);
        if (first != NULL) hold(r, first);
        if (first != NULL || !r->more || !ask_page(r)) return;
    }
}

static void on_page(struct waiter *w, bool ok, const struct log_page *page)
{
    struct round *r = DUN_CONTAINER(w, struct round, pager.waiter);
    if (!ok || !take_page(r, page))
        pager_retry_later(&r->pager);
    else if (sub_is_placing(r->sub))
        find_first(r);
    if (!wait_is_pending(w)) sub_paged(r->sub);
}

static void retry_round(struct pager *p)
{
    sub_lag(DUN_CONTAINER(p, struct round, pager)->sub);
}

struct round *round_begin(struct sub *sub, enum log_round kind, uint64_t epoch, uint64_t after,
                          uint64_t top)
{
    struct round *r = round_get(sub);
    DUN_ASSERT(!sub_is_in_round(sub) && r->pager.pages == NULL && r->pager.held == NULL);
    r->pager.waiter.done = on_page;
    r->pager.retry = retry_round;
    r->epoch = epoch;
    begin_pass(r, kind, after, top);
    return r;
}

bool round_begin_values(struct sub *sub, uint64_t epoch, uint64_t top)
{
    struct round *r = round_begin(sub, LOG_ROUND_VALUES, epoch, 0, top);
    r->is_first = true;
    if (parts_of(r) != NULL) begin_part(r, 0);
    return ask_page(r);
}

void order_begin_round(struct sub *sub, uint64_t after, uint64_t top, bool if_lost)
{
    uint64_t end;
    sub_set_state(sub, CURSOR_LOG);
    sub->paused = false;
    struct round *r =
        round_begin(sub, if_lost ? LOG_NO_ROUND : LOG_ROUND_VALUES, sub->epoch, after, top);
    r->is_first = true;
    r->more = after < top && (!if_lost || is_off_log(r, after, &end));
}

enum round_start round_start_of(const struct sub *sub)
{
    const struct round *r = round_of(sub);
    DUN_ASSERT(r != NULL && sub_is_placing(sub));
    if (r->loss != HUB_GAP_NONE) return ROUND_FAILED;
    if (r->pager.held != NULL) return ROUND_HAS_VALUES;
    if (r->more) return ROUND_FAILED;
    /* The protocol must learn of the replaced values, even if there are no others. */
    return sub_is_ordered(sub) && r->owed > r->top ? ROUND_HAS_VALUES : ROUND_EMPTY;
}

/* ---- sending a round ---- */

static uint64_t last_offset(const struct round *r)
{
    return parts_of(r) != NULL ? parts_sum(parts_of(r)) : r->top;
}

/* A socket can take a slow client's whole round, and then block its cursor for longer than the history
 * lasts. Conflation keeps the same limit for good. */
static void narrow_socket(struct round *r, bool narrow)
{
    struct session *s = r->sub->owner;
    if (r->narrowed == narrow || s->hub->ops.limit_unsent == NULL) return;
    r->narrowed = narrow;
    /* Ordered cursors may be thousands, but send one round at a time. */
    for (const struct sub *sub = sub_first(s); sub != NULL && !sub_is_ordered(sub);
         sub = sub_next(sub))
        narrow |= sub->channel->ns->conflation_ms != 0 ||
                  (round_of(sub) != NULL && round_of(sub)->narrowed);
    s->hub->ops.limit_unsent(s, narrow ? CONFLATE_UNSENT_MAX : 0);
}

/* Returns a deletion in the place of the value @m, with one reference. */
static struct store_msg *deletion_of(const struct store_msg *m)
{
    struct store_payload payload = {.data = dun_slice_str(STORE_DELETION_DATA),
                                    .tags = dun_slice_str(STORE_DELETION_TAGS)};
    struct store_msg *deletion = store_msg_create(store_msg_origin(m), payload, NULL);
    deletion->seq = m->seq;
    deletion->epoch = m->epoch;
    deletion->time_ms = m->time_ms;
    return deletion;
}

/* The held message may expire while it waits for a slow client. Only the last message of a first round
 * cannot just be left out, because it brings the position. Returns false if nothing can take its place. */
static bool drop_expired(struct round *r, bool is_last)
{
    const struct store_msg *m = r->pager.held;
    if (m == NULL || !hub_msg_has_expired(r->sub->owner->hub, m) || sub_wants(r->sub, m))
        return true;
    bool is_value = (store_envelope_read(store_msg_tags(m)).flags & STORE_ENVELOPE_RETAIN) != 0;
    bool needs_position = is_last && r->is_first;
    if (needs_position && !(is_value && r->sub->channel->ns->store.announce_deletions))
        return false;
    struct store_msg *deletion = needs_position ? deletion_of(m) : NULL;
    replace(&r->pager.held, deletion);
    store_msg_unref(deletion);
    r->holds_value = false;
    return true;
}

/* Sends r->pager.held with the offset @seq, or with none. Returns as sub_send(). */
static uint32_t send_held(struct round *r, uint64_t seq)
{
    struct sub *sub = r->sub;
    struct store_msg *copy = copy_for_client(r, r->pager.held, r->holds_value);
    struct dun_blob *blob = NULL;
    copy->seq = seq;
    copy->skipped = r->skipped && seq != 0;
    uint32_t spent = sub_send(sub, copy, r->epoch, &blob);
    dun_blob_unref(blob);
    store_msg_unref(copy);
    return spent;
}

/* Otherwise each part would take a turn of the worker to find nothing, and a poll would wait for that. */
static void release_idle_parts(const struct parts *p)
{
    for (uint32_t i = 0; i < p->count; i++) {
        struct sub *part = p->at[i];
        struct log_query q = sub_query(part);
        struct log_span span;
        if (hub_log_locate(part->owner->hub, &part->channel->log, &q, &span) == LOG_HELD &&
            span.next >= span.pos.seq)
            sub_set_state(part, CURSOR_LIVE);
    }
}

static void finish_round(struct round *r)
{
    static const struct hub_warning skipped = {
        "round_skipped", "channel",
        "messages left the history while a new subscriber read the last values",
        "if it needs each of them, raise history_size or history_ttl"};
    struct sub *sub = r->sub;
    DUN_ASSERT(!r->more && r->loss == HUB_GAP_NONE);
    if (r->skipped) hub_warn(sub->owner->hub, &skipped, hub_channel_name(sub->channel));
    if (r->is_first) counter_add(&sub->owner->hub->counters, COUNTER_ROUNDS, 1);
    sub_skip_to(sub, r->epoch, last_offset(r));
    if (sub_is_ordered(sub))
        sub->owner->proto->order->round_ended(sub, r->owed > r->top ? r->owed : 0);
    narrow_socket(r, false);
    drop_pages(r);
    replace(&r->pager.visited, NULL);
    replace(&r->pager.held, NULL);
    r->kind = LOG_NO_ROUND;
    r->is_first = r->skipped = false;
    if (sub->owed.conflated) return; /* it still needs the floor */
    sub_set_state(sub, parts_of(r) != NULL ? CURSOR_PARTS : CURSOR_LOG);
    if (sub->state == CURSOR_PARTS) release_idle_parts(sub->extra->parts);
}

static uint32_t send_round(struct round *r, uint32_t max)
{
    uint32_t spent = 1;
    while (spent <= max) {
        struct store_msg *next = peek(r);
        if (next == NULL && r->more) {
            if (!ask_page(r)) pager_retry_later(&r->pager);
            if (r->pager.pages == NULL) break;
            /* By the next turn, the pages of other cursors may have pushed this one out. */
            next = peek(r);
            if (next == NULL && r->more) break;
        }
        if (!drop_expired(r, next == NULL)) {
            sub_interrupt(r->sub, HUB_GAP_EXPIRED);
            break;
        }
        if (r->pager.held != NULL && !sub_has_room(r->sub, r->pager.held)) break;
        if (r->pager.held != NULL) spent += send_held(r, next == NULL ? last_offset(r) : 0);
        if (next == NULL) {
            finish_round(r);
            break;
        }
        hold(r, next);
    }
    return spent;
}

/* ---- for the cursor ---- */

void round_set_floor(struct sub *sub, uint64_t seq)
{
    round_get(sub)->floor = seq;
}

bool sub_is_in_round(const struct sub *sub)
{
    const struct round *r = round_of(sub);
    return r != NULL && (r->is_first || r->kind != LOG_NO_ROUND);
}

uint64_t sub_offset_of(const struct sub *sub, const struct store_msg *m)
{
    return sub_is_in_round(sub) ? round_of(sub)->pager.held->seq : m->seq;
}

uint32_t round_catch_up(struct sub *sub, uint32_t max)
{
    struct round *r = round_of(sub);
    if (r->loss != HUB_GAP_NONE) {
        sub_interrupt(sub, r->loss);
        return 1;
    }
    if (sub->owner->extra->flow == NULL) flow_begin(sub->owner, 0);
    if (r->is_first &&
        (r->more || (r->pager.pages != NULL && r->pager.pages->bytes > NARROW_BYTES)))
        narrow_socket(r, true);
    return send_round(r, max);
}
