/* transport/hub/resume.c: where the cursor of a new subscription begins.
 * Why: a client comes with the position that it had, here or at another peer. The answer says
 * whether nothing after it is lost, and may hold the first messages.
 * (1) A position that the log cannot place waits for a read barrier (barrier.c), and so does every
 *     subscription to a log that lags. Cache recovery always waits if other peers take publishes.
 * (2) A position before a feed's log waits for the first step of a backfill (backfill.h), which
 *     shows whether the source still has what follows. The cursor asks for the other steps.
 * (3) A cursor without a position begins at the end of a feed's source, however far this peer has
 *     read it.
 * (4) At an edge (edge.h), a subscribe waits until its channel is open, then for a barrier as in
 *     (1), and then for one page if the cache lacks what the answer depends on. */
#include "transport/hub/resume.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/feed_rules.h"
#include "transport/hub/backfill.h"
#include "transport/hub/edge.h"
#include "transport/hub/log.h"

enum {
    INLINE_BYTES_MAX = 512 * 1024, /* of recovered messages inside one answer */
    /* In a channel with so many subscribers, pages begin at a multiple of PAGE_ALIGN. Then clients
     * that come back together ask for the same one. */
    PAGE_SHARERS_MIN = 8,
    PAGE_ALIGN = 256
};

/* A subscribe that has no answer yet, with the position that the client came with. */
struct sub_parked {
    struct barrier_waiter waiter;
    struct sub *sub;
    uint64_t seq;
    uint64_t question; /* see hub_log_doubt() */
    bool recover, wants_messages;
    bool for_voter; /* it waits for an edge's OPEN or page, and may yet need a barrier */
    bool current;   /* then: as for start() */
    char epoch[SUB_EPOCH_MAX];
};

void sub_unpark(struct sub *sub)
{
    struct sub_parked *p = sub->extra->parked;
    if (p == NULL) return;
    barrier_leave(&p->waiter);
    dun_free(p);
    sub_extra(sub)->parked = NULL;
    sub_trim(sub);
}

void sub_end_backfill(struct sub *sub)
{
    if (sub->extra->backfill == NULL) return;
    backfill_destroy(sub->owner->hub, sub->extra->backfill);
    sub_extra(sub)->backfill = NULL;
    sub_trim(sub);
}

static void keep_first(struct sub_start *st, uint32_t keep)
{
    for (uint32_t i = keep; i < st->count; i++)
        store_msg_unref(st->msgs[i]);
    st->count = keep;
}

/* One answer holds a bounded number of bytes; the cursor brings the rest. That includes a large
 * message, which it shares with other clients. */
static void keep_bytes_max(struct sub_start *st)
{
    size_t bytes = 0;
    uint32_t keep = 0;
    while (keep < st->count && bytes <= INLINE_BYTES_MAX && !large_is(st->msgs[keep]))
        bytes += store_msg_cost(st->msgs[keep++]);
    keep_first(st, keep);
}

/* How many messages the answer to a subscribe may hold; the cursor brings the others. All answers
 * of a turn share a budget, so a mass reconnect does not delay other clients. */
static uint32_t inline_max(const struct session *s)
{
    uint32_t left = s->hub->inline_left;
    if (session_unread(s)) return 0;
    return left < DUN_CLIENT_HISTORY_MAX ? left : DUN_CLIENT_HISTORY_MAX;
}

static bool is_filtered_out(const struct sub *sub, const struct store_msg *m)
{
    struct hub_encoded about = {0};
    bool wants = hub_log_is_hole(m) || sub_wants(sub, m, &about);
    hub_encoded_deinit(&about);
    return !wants;
}

/* Moves out->from past the first of @msgs that the client does not get: those that its filter
 * rejects, then holes, which are a gap. Otherwise it would come back with the same position each
 * time that its cursor meets the hole. Returns their number. */
static uint32_t skip_first(const struct sub *sub, struct store_msg *const *msgs, uint32_t count,
                           struct sub_start *out)
{
    uint32_t first = 0;
    while (first < count && is_filtered_out(sub, msgs[first]))
        first++;
    uint32_t end = first + hub_log_holes(msgs + first, count - first);
    if (end > 0) out->from = msgs[end - 1]->seq;
    if (end == first) return end;
    out->gap = sub_gap_at(msgs[first], msgs[end - 1]);
    out->recovered = false;
    return end;
}

/* As hub_log_read(), from @page. */
static uint32_t read_page(const struct log_page *page, uint64_t after, struct store_msg **out,
                          uint32_t max)
{
    uint32_t i = 0, count = 0;
    while (i < page->count && page->msgs[i]->seq <= after)
        i++;
    if (i < page->count && page->msgs[i]->prev_seq > after) return 0;
    while (i < page->count && count < max)
        out[count++] = store_msg_ref(page->msgs[i++]);
    return count;
}

/* The messages for the answer, up to the first hole. The cursor ends the subscription there, and
 * the client comes back. Only an answer can name that gap, so a feed is always looked at. */
static void read_first(const struct sub *sub, const struct sub_resume *r, uint64_t epoch,
                       struct sub_start *out)
{
    const struct hub_channel *c = sub->channel;
    bool sparse = hub_log_is_sparse(&c->log);
    uint32_t max = inline_max(sub->owner), look = max == 0 && sparse ? 1 : max;
    if (look == 0) return;
    out->msgs = dun_malloc(look * sizeof(struct store_msg *));
    dun_err e =
        hub_log_read(&c->log, hub_channel_name(c), epoch, r->seq, out->msgs, look, &out->count);
    DUN_ASSERT(e == DUN_OK || r->page != NULL); /* first_seq says so */
    if (e != DUN_OK) out->count = read_page(r->page, r->seq, out->msgs, look);
    bool skipped = sparse && skip_first(sub, out->msgs, out->count, out) > 0;
    keep_first(out, max == 0 || skipped ? 0 : hub_log_first_hole(out->msgs, out->count));
}

/* An edge's cache may have only guessed the log of a feed's channel. So before a client that names
 * another @epoch is told of a gap, the voter is asked about that one. In cache mode the page is
 * needed for the newest message, which makes up for the gap. */
static bool doubts_cache(const struct sub *sub, uint64_t epoch, const struct store_position *pos)
{
    const struct hub_channel *c = sub->channel;
    return c->log.relayed && c->ns->force_recovery_mode == 0 && epoch != 0 && epoch != pos->epoch;
}

/* Errors: DUN_E_STALE the log cannot place the position, and is not known to be current; or
 * the position is ahead of a feed. DUN_E_MORE only an edge's voter can place it. */
static dun_err recover(const struct sub *sub, const struct sub_resume *r,
                       const struct store_position *pos, const struct feed_state *source,
                       bool current, struct sub_start *out)
{
    const struct hub_channel *c = sub->channel;
    uint64_t epoch = pos->epoch, past = source->past_epoch, end = hub_log_end(pos, source);
    bool possible = r->epoch.len == 0 || sub_epoch_parse(r->epoch, &epoch);
    bool ahead = r->seq > end;
    /* Another peer may have read further, so the position is never known to be void. */
    if (c->log.fed && possible && epoch == pos->epoch && ahead) return DUN_E_STALE;
    /* A relayed log ends at its last message, and the client may have been told a later position. */
    if (c->log.relayed && possible && epoch == pos->epoch && ahead) {
        if (r->page == NULL || r->seq > r->page->position.seq) return DUN_E_MORE;
        ahead = false;
    }
    if (!possible || epoch != pos->epoch || ahead) {
        if (possible && !current && (past == 0 || epoch != past)) return DUN_E_STALE;
        if (possible && r->page == NULL && doubts_cache(sub, epoch, pos)) return DUN_E_MORE;
        bool moved = possible && epoch != pos->epoch;
        out->gap = (struct sub_gap){moved ? HUB_GAP_EPOCH_CHANGED : HUB_GAP_UNKNOWN_POSITION, 1,
                                    end, pos->epoch};
        return DUN_OK;
    }
    if (sub_missed_move(sub, r->seq, pos)) {
        out->gap = (struct sub_gap){HUB_GAP_EPOCH_CHANGED, 1, end, pos->epoch};
        return DUN_OK;
    }
    if (r->seq + 1 < pos->first_seq) {
        bool wants_all = sub->recoverable && c->ns->force_recovery_mode == 0;
        if (pos->partial && wants_all && sub->extra->backfill == NULL) return DUN_E_MORE;
        out->gap = (struct sub_gap){pos->evicted ? HUB_GAP_EVICTED : HUB_GAP_EXPIRED, r->seq + 1,
                                    pos->first_seq - 1, pos->epoch};
        return DUN_OK;
    }
    out->recovered = true;
    out->from = r->seq;
    if (r->seq >= pos->seq) return DUN_OK;
    if (hub_log_is_idle(&c->log, hub_channel_name(c), r->seq, pos))
        out->from = pos->seq;
    else if (r->wants_messages)
        read_first(sub, r, pos->epoch, out);
    return DUN_OK;
}

/* How many of the last messages newest_state() looks at. */
static uint32_t states_max(const struct sub *sub)
{
    if (sub->extra->filter != NULL) return DUN_CLIENT_HISTORY_MAX;
    return hub_log_is_sparse(&sub->channel->log) ? HUB_PUMP_MAX : 1; /* only a feed has holes */
}

static struct store_msg *newest_of(const struct sub *sub, const struct store_position *pos,
                                   struct store_msg *const *msgs, uint32_t count)
{
    while (count > 0) {
        struct store_msg *m = msgs[--count];
        if (sub->extra->filter != NULL)
            session_charge(sub->owner, sub->extra->filter->len + m->tags.len);
        if (m->seq >= pos->first_seq && !hub_log_is_hole(m) && !is_filtered_out(sub, m))
            return store_msg_ref(m);
    }
    return NULL;
}

/* The newest message that is no hole and passes the filter, with a reference; NULL: none among the
 * last ones. @page may be NULL. */
static struct store_msg *newest_state(const struct sub *sub, const struct store_position *pos,
                                      const struct log_page *page)
{
    const struct hub_channel *c = sub->channel;
    struct store_msg *msgs[DUN_CLIENT_HISTORY_MAX];
    uint32_t count = hub_log_read_until(&c->log, hub_channel_name(c), pos->epoch, pos->seq, msgs,
                                        states_max(sub));
    struct store_msg *newest = newest_of(sub, pos, msgs, count);
    while (count > 0)
        store_msg_unref(msgs[--count]);
    return newest == NULL && page != NULL ? newest_of(sub, pos, page->msgs, page->count) : newest;
}

/* Changes the result of recover() so that the client gets only the newest message.
 * Errors: DUN_E_MORE an edge's voter may have that. */
static dun_err recover_newest(const struct sub *sub, const struct sub_resume *r,
                              const struct store_position *pos, struct sub_start *out)
{
    struct store_msg *newest = newest_state(sub, pos, r->page);
    bool placed = out->recovered || out->gap.reason == HUB_GAP_UNREADABLE;
    if (newest == NULL) return pos->partial && !placed ? DUN_E_MORE : DUN_OK;
    if (!placed || newest->seq > r->seq) {
        keep_first(out, 0);
        dun_free(out->msgs);
        *out = (struct sub_start){0};
        struct sub_resume last = {
            .seq = newest->seq - 1, .wants_messages = r->wants_messages, .page = r->page};
        dun_err e = recover(sub, &last, pos, &(struct feed_state){0}, true, out);
        DUN_ASSERT(e == DUN_OK);
    }
    store_msg_unref(newest);
    return DUN_OK;
}

/* Changes the result of recover() for a subscription that is not recoverable: whatever the client
 * has missed becomes a gap. */
static void withhold(const struct sub *sub, const struct sub_resume *r,
                     const struct store_position *pos, struct sub_start *out)
{
    if (out->recovered && out->from >= pos->seq) return;
    uint64_t from = out->recovered ? r->seq + 1 : out->gap.from;
    enum hub_gap why = out->recovered ? HUB_GAP_EXPIRED : out->gap.reason;
    if (!sub->numbered) why = HUB_GAP_EPOCH_CHANGED; /* the channel has no positions any more */
    if (sub->channel->history) why = HUB_GAP_NOT_ALLOWED;
    out->gap = (struct sub_gap){why, from, pos->seq, pos->epoch};
    out->recovered = false;
}

static bool lags(const struct hub *h, const struct hub_log *log)
{
    if (log->fed) return false;
    return h->stale || (h->ops.lags != NULL && h->ops.lags(h->ops.ctx, log->group));
}

/* Does the client ask for the newest state, of a log that may not have it yet? */
static bool reads_state(const struct sub *sub, const struct sub_resume *r)
{
    const struct hub_channel *c = sub->channel;
    return r->recover && sub->recoverable && c->ns->force_recovery_mode != 0 &&
           hub_log_may_lag(sub->owner->hub, &c->log);
}

/* The epoch of @r; 0: it names none. */
static uint64_t epoch_of(const struct sub_resume *r)
{
    uint64_t epoch;
    return r->recover && sub_epoch_parse(r->epoch, &epoch) ? epoch : 0;
}

/* Fills in the answer to a client that has come with a position. Under the lock. Errors: as
 * recover(). */
static dun_err resume(const struct sub *sub, struct sub_resume r, const struct store_position *pos,
                      const struct feed_state *source, bool current, struct sub_start *out)
{
    if (hub_log_guessed_wrong(epoch_of(&r), r.seq, pos)) {
        r.epoch.len = 0;
        r.seq = pos->stray_seq - 1;
    }
    dun_err e = recover(sub, &r, pos, source, current, out);
    if (e != DUN_OK) return e;
    if (!sub->recoverable) {
        struct store_position end = *pos;
        end.seq = hub_log_end(pos, source);
        withhold(sub, &r, &end, out);
    } else if (sub->channel->ns->force_recovery_mode != 0) {
        return recover_newest(sub, &r, pos, out);
    }
    return DUN_OK;
}

/* In a namespace that keeps the latest values, a cursor without a position begins before the newest
 * message: sets *seq if there is one. Under the lock. Errors: as recover_newest(). */
static dun_err before_latest(const struct sub *sub, const struct sub_resume *r,
                             const struct store_position *pos, uint64_t *seq)
{
    const struct hub_channel *c = sub->channel;
    if (!c->ns->latest || !c->history) return DUN_OK;
    struct store_msg *newest = newest_state(sub, pos, r->page);
    if (newest == NULL) return pos->partial ? DUN_E_MORE : DUN_OK;
    *seq = newest->seq - 1;
    store_msg_unref(newest);
    return DUN_OK;
}

/* The page that an edge needs to answer @r, when its cache is at @pos. */
static struct log_range page_for(const struct sub *sub, const struct sub_resume *r,
                                 const struct store_position *pos)
{
    const struct hub_channel *c = sub->channel;
    struct log_range range = {
        .epoch = pos->epoch, .last = pos->first_seq - 1, .bytes_max = INLINE_BYTES_MAX};
    if (doubts_cache(sub, epoch_of(r), pos) && !hub_log_guessed_wrong(epoch_of(r), r->seq, pos))
        return (struct log_range){.epoch = epoch_of(r)};
    if (!r->recover || c->ns->force_recovery_mode != 0) {
        range.newest = true;
        range.count_max = states_max(sub);
    } else if (r->seq < range.last) {
        range.after = c->sub_count < PAGE_SHARERS_MIN ? r->seq : r->seq - r->seq % PAGE_ALIGN;
        range.count_max = EDGE_PAGE_COUNT_MAX;
    }
    return range;
}

/* Makes the position of a cache begin where the voter's log does.
 * Errors: DUN_E_IO the epoch has changed since the page was asked for. */
static dun_err extend_by_page(struct store_position *pos, const struct log_page *page)
{
    if (page->position.epoch != pos->epoch) return DUN_E_IO;
    if (!pos->partial) return DUN_OK;
    if (page->position.first_seq < pos->first_seq) pos->first_seq = page->position.first_seq;
    pos->evicted = page->position.evicted;
    pos->partial = false;
    return DUN_OK;
}

/* Is the gap in @st one that the source may fill? In cache mode, not for a client without a
 * position: it would read a whole partition for one message. */
static bool needs_backfill(const struct sub *sub, const struct sub_resume *r,
                           const struct feed_state *source, const struct sub_start *st)
{
    return (st->gap.reason == HUB_GAP_EXPIRED || st->gap.reason == HUB_GAP_EVICTED) &&
           sub->recoverable && hub_log_can_backfill(sub->owner->hub, &sub->channel->log, source) &&
           (sub->channel->ns->force_recovery_mode == 0 || r->epoch.len > 0);
}

/* Changes the gap in @st by the first step of the backfill. Errors: DUN_E_IO there was none. */
static dun_err resume_in_backfill(const struct sub *sub, struct sub_start *st)
{
    struct backfill *b = sub->extra->backfill;
    uint64_t seq = st->gap.from - 1;
    if (b->epoch != st->epoch || b->after != seq) return DUN_E_IO;
    if (b->gone > seq) {
        st->gap = (struct sub_gap){HUB_GAP_EXPIRED, seq + 1, b->gone, st->epoch};
        st->from = DUN_MUTATE(MUTATION_GAP_TO_END) ? st->top : b->gone;
        return DUN_OK;
    }
    if (!backfill_covers(b, seq)) return DUN_E_IO;
    st->gap = (struct sub_gap){0};
    st->recovered = true;
    st->from = seq;
    uint32_t skipped = b->count == 0 ? 0 : skip_first(sub, b->msgs + b->at, b->count - b->at, st);
    while (skipped-- > 0)
        backfill_pop(sub->owner->hub, b);
    if (st->recovered && b->at == b->count) st->from = b->to;
    return DUN_OK;
}

/* Errors: DUN_E_GONE the source has to be asked for the gap in @out; DUN_E_MORE an edge's voter has
 * to be asked for *missing; as in struct sub_start. */
static dun_err place(struct sub *sub, const struct sub_resume *r, bool current,
                     struct sub_start *out, struct log_range *missing)
{
    struct hub *h = sub->owner->hub;
    const struct hub_channel *c = sub->channel;
    h->ops.log_lock(h->ops.ctx, c->log.group);
    struct feed_state source;
    struct store_position pos =
        hub_log_position_in(h, &c->log, hub_channel_name(c), epoch_of(r), &source);
    dun_err e = h->ops.readable(h->ops.ctx) && !(c->log.fed && h->starved) ? DUN_OK : DUN_E_UNREADY;
    if (e == DUN_OK && c->log.fed && pos.epoch == 0) e = DUN_E_IO;
    if (e == DUN_OK && edge_lacks(&pos)) e = DUN_E_IO;
    /* The voter accepts the client's epoch, but the cache has had messages in another. */
    bool overruled = r->page != NULL && r->page->position.epoch == epoch_of(r) &&
                     doubts_cache(sub, epoch_of(r), &pos);
    if (e == DUN_OK && r->page != NULL && !overruled) e = extend_by_page(&pos, r->page);
    if (e == DUN_OK && !current && (lags(h, &c->log) || reads_state(sub, r))) e = DUN_E_STALE;
    if (e == DUN_OK && r->recover) e = resume(sub, *r, &pos, &source, current, out);
    if (r->opened != NULL && r->opened->epoch == pos.epoch && !r->recover && !c->ns->latest)
        pos.seq = r->opened->seq;
    uint64_t latest = UINT64_MAX;
    if (e == DUN_OK && !r->recover) e = before_latest(sub, r, &pos, &latest);
    h->ops.log_unlock(h->ops.ctx, c->log.group);
    if (e == DUN_E_MORE) *missing = page_for(sub, r, &pos);
    if (e != DUN_OK) return e;
    if (pos.cached && r->recover && r->page == NULL)
        counter_add(&h->counters, COUNTER_CACHE_HITS, 1);
    keep_bytes_max(out);
    h->inline_left -= out->count;
    out->epoch = pos.epoch;
    /* The newest state may be among the old messages that are yet to be read. */
    out->top = r->recover && c->ns->force_recovery_mode != 0 ? pos.seq : hub_log_end(&pos, &source);
    if (!out->recovered && out->gap.reason != HUB_GAP_UNREADABLE) out->from = out->top;
    if (latest != UINT64_MAX) out->from = latest;
    if (!needs_backfill(sub, r, &source, out))
        sub_end_backfill(sub);
    else
        e = sub->extra->backfill == NULL ? DUN_E_GONE : resume_in_backfill(sub, out);
    if (e != DUN_OK) return e;
    sub->epoch = pos.epoch;
    sub->seq = out->count > 0 ? out->msgs[out->count - 1]->seq : out->from;
    sub->behind = sub->seq < pos.seq || sub->extra->backfill != NULL;
    if (sub->behind) hub_lag(sub->owner);
    return DUN_OK;
}

/* The position that a parked subscribe came with. Its epoch is in @p. */
static struct sub_resume position_of(const struct sub_parked *p)
{
    return (struct sub_resume){.recover = p->recover,
                               .epoch = dun_slice_str(p->epoch),
                               .seq = p->seq,
                               .wants_messages = p->wants_messages};
}

static struct sub_parked *parked_create(struct sub *sub, const struct sub_resume *r)
{
    struct sub_parked *p = dun_calloc(1, sizeof *p);
    p->sub = sub;
    p->seq = r->seq;
    p->wants_messages = r->wants_messages;
    p->recover = r->recover;
    /* An epoch that does not fit, or holds a zero byte, must stay one that no log has. */
    uint64_t epoch;
    if (r->epoch.len == 0) return p;
    if (r->epoch.len < SUB_EPOCH_MAX && sub_epoch_parse(r->epoch, &epoch))
        memcpy(p->epoch, r->epoch.data, r->epoch.len);
    else
        p->epoch[0] = '?';
    return p;
}

static void on_barrier(struct barrier_waiter *w, bool current);

static bool feed_reached(const struct barrier_waiter *w)
{
    const struct sub_parked *p = DUN_CONTAINER(w, struct sub_parked, waiter);
    const struct hub *h = w->s->hub;
    const struct hub_channel *c = p->sub->channel;
    struct sub_resume r = position_of(p);
    struct feed_state source;
    uint64_t epoch = epoch_of(&r);
    h->ops.log_lock(h->ops.ctx, c->log.group);
    struct store_position pos =
        hub_log_position_in(h, &c->log, hub_channel_name(c), epoch, &source);
    h->ops.log_unlock(h->ops.ctx, c->log.group);
    if (hub_log_guessed_wrong(epoch, p->seq, &pos)) return true;
    return (r.epoch.len == 0 || epoch == pos.epoch) && p->seq <= hub_log_end(&pos, &source);
}

/* Errors: as barrier_wait(). */
static dun_err await_barrier(struct sub *sub, const struct sub_resume *r)
{
    struct sub_parked *p = parked_create(sub, r);
    p->waiter.answer = on_barrier;
    p->waiter.reached = feed_reached;
    p->question = hub_log_doubt(sub->owner->hub, &sub->channel->log, hub_channel_name(sub->channel),
                                r->epoch);
    uint32_t group = sub->channel->log.group;
    dun_err e = reads_state(sub, r) ? barrier_wait_to_read(sub->owner, group, &p->waiter)
                                    : barrier_wait(sub->owner, group, &p->waiter);
    if (e == DUN_OK) {
        sub_unpark(sub);
        sub_extra(sub)->parked = p;
    } else {
        dun_free(p);
    }
    return e;
}

/* Asks the source for the messages that @gap says are missing. Errors: DUN_E_IO not now. */
static dun_err await_backfill(struct sub *sub, const struct sub_resume *r,
                              const struct sub_gap *gap)
{
    struct hub *h = sub->owner->hub;
    struct backfill *b = backfill_create(h, sub);
    sub_extra(sub)->backfill = b;
    if (backfill_ask(h, b, sub->channel, gap->epoch, gap->from - 1) != DUN_OK) return DUN_E_IO;
    if (sub->extra->parked == NULL) sub_extra(sub)->parked = parked_create(sub, r);
    return DUN_OK;
}

static void on_voter(struct barrier_waiter *w, bool replied);

/* Waits until an edge has opened the channel, or for the page of @missing unless that is NULL.
 * Errors: DUN_E_IO not now. */
static dun_err await_voter(struct sub *sub, const struct sub_resume *r, bool current,
                           const struct log_range *missing)
{
    const struct hub_channel *c = sub->channel;
    struct sub_parked *p = parked_create(sub, r);
    p->for_voter = true;
    p->current = current && missing != NULL; /* a barrier vouches only for an open channel */
    p->waiter.answer = on_voter;
    dun_err e = missing == NULL ? edge_await_open(sub->owner, c, &p->waiter)
                                : edge_read(sub->owner, hub_channel_name(c), missing, &p->waiter);
    if (e != DUN_OK) {
        dun_free(p);
        return e == DUN_E_UNREADY ? e : DUN_E_IO;
    }
    sub_unpark(sub);
    sub_extra(sub)->parked = p;
    return DUN_OK;
}

static void answer(struct sub *sub, const struct sub_resume *r, struct sub_start *st)
{
    struct session *s = sub->owner;
    if (st->err == DUN_OK) {
        sub_unpark(sub);
        if (r->recover) sub_count_gap(s->hub, COUNTER_RESUMED, st->gap.reason);
        DUN_ASSERT(!sub->started);
        sub->started = true;
        const struct hub_feeds *f = s->hub->ops.feeds;
        if (sub->channel->log.fed && f->subscribed != NULL)
            f->subscribed(f->ctx, hub_channel_name(sub->channel), sub->channel->ns->force_recovery);
        if (s->hub->hooks.subscribed != NULL) s->hub->hooks.subscribed(sub);
    }
    s->proto->started(s, sub, st);
    for (uint32_t i = 0; i < st->count; i++)
        store_msg_unref(st->msgs[i]);
    dun_free(st->msgs);
}

/* @current: this peer's log is known to hold everything committed before the subscribe came. */
static void start(struct sub *sub, const struct sub_resume *r, bool current)
{
    struct session *s = sub->owner;
    struct sub_start st = {0};
    struct log_range missing;
    bool opening = sub->channel->opening;
    st.err = opening ? DUN_E_MORE : place(sub, r, current, &st, &missing);
    if (st.err == DUN_E_MORE) {
        st.err =
            r->page != NULL ? DUN_E_IO : await_voter(sub, r, current, opening ? NULL : &missing);
        if (st.err == DUN_OK) return;
    }
    if (st.err == DUN_E_STALE && (sub->extra->parked == NULL || sub->extra->parked->for_voter)) {
        st.err = await_barrier(sub, r);
        if (st.err == DUN_OK) return;
    }
    /* One late log is no reason to close the connection: the node knows if others are better. */
    bool unproven = st.err == DUN_E_STALE || st.err == DUN_E_OVERLOADED;
    bool at_edge = s->hub->edge.turn != 0 && !sub->channel->log.fed;
    if (unproven && (at_edge || lags(s->hub, &sub->channel->log))) st.err = DUN_E_IO;
    if (st.err == DUN_E_GONE) {
        st.err = await_backfill(sub, r, &st.gap);
        if (st.err == DUN_OK) return;
    }
    if (st.err != DUN_OK) sub_end_backfill(sub);
    /* Any other error ends the connection, and with it the subscriptions that work. */
    if (st.err != DUN_OK && s->hub->feeds_only && !sub->channel->log.fed && sub_any_in(s, true)) {
        st.err = DUN_E_IO;
        s->unserved = true;
    }
    answer(sub, r, &st);
}

static void on_barrier(struct barrier_waiter *w, bool current)
{
    const struct sub_parked p = *DUN_CONTAINER(w, struct sub_parked, waiter); /* start() frees it */
    if (w->s->phase != SESSION_OPEN) return; /* its subscriptions end with it */
    struct sub_resume r = position_of(&p);
    struct dun_slice channel = hub_channel_name(p.sub->channel);
    start(p.sub, &r, current && hub_log_confirmed(p.sub->owner->hub, channel, p.question));
}

static void on_voter(struct barrier_waiter *w, bool replied)
{
    const struct sub_parked p = *DUN_CONTAINER(w, struct sub_parked, waiter); /* start() frees it */
    if (w->s->phase != SESSION_OPEN) return;
    struct sub_resume r = position_of(&p);
    r.page = edge_page(w->s->hub);
    r.opened = w->s->hub->edge.opened;
    if (replied)
        start(p.sub, &r, p.current);
    else
        answer(p.sub, &r, &(struct sub_start){.err = DUN_E_IO});
}

void hub_refilled(struct hub *h, uint64_t id, dun_err e, uint64_t reached,
                  struct store_msg *const *msgs, uint32_t count)
{
    sub_backfill_replied(backfill_reply(h, id, e, reached, msgs, count));
}

void sub_backfill_replied(const struct backfill *b)
{
    if (b == NULL || b->sub->owner->phase != SESSION_OPEN) return; /* the client has gone */
    struct sub *sub = b->sub;
    if (sub->extra->parked == NULL) {
        hub_lag(sub->owner);
        return;
    }
    const struct sub_parked p = *sub->extra->parked; /* start() frees it */
    struct sub_resume r = position_of(&p);
    start(sub, &r, true);
}

void sub_start(struct sub *sub, const struct sub_resume *r)
{
    DUN_ASSERT(sub->extra->parked == NULL && sub->owner->encoding != NULL);
    struct sub_resume allowed = *r;
    const struct hub_channel *c = sub->channel;
    uint64_t epoch;
    bool positions;
    /* Only a peer can have given out an epoch. The store counts the messages of every channel, so
     * the client's position is judged, and kept up to date, even where none are retained. */
    bool has_position = r->recover && sub_epoch_parse(r->epoch, &epoch);
    sub->resumed = has_position &&
                   hub_log_exists(sub->owner->hub, &c->log, hub_channel_name(c), &positions) &&
                   positions;
    if (sub->resumed) sub->numbered = true;
    if (!sub->numbered) allowed.epoch = dun_slice_str("?"); /* no log can place it */
    allowed.recover = has_position || (r->recover && sub->numbered);
    allowed.wants_messages = r->wants_messages && sub->recoverable;
    start(sub, &allowed, false);
}
