/* transport/hub/cursor/place_channel.c: where a new cursor begins in one log, outside trees.
 * A client comes with its last position, from this peer or another. The reply says whether
 * anything after that position is lost, and may hold the first messages.
 * Before the reply, a subscribe may have to wait for the following, in this order:
 * (1) At an edge, the voter's response to the request that opens the channel. A client without a
 *     position begins at the position in that response, and not at the cache's newest message. So
 *     a client that subscribes and at once publishes receives its own message.
 * (2) A sync, if the log may lag.
 * (3) The word of the edge's voter on the client's epoch, and one page of messages from it, if the
 *     reply depends on them.
 * (4) The first step of a backfill (backfill.h). It shows whether Kafka or the voter still has the
 *     messages after the position. The cursor requests the later steps.
 * In cache mode (sub_owed.newest), a client recovers only the newest message. That
 * mode is unrelated to an edge's cache. */
#include "store/feed_rules.h"
#include "transport/hub/conn/flow.h"
#include "transport/hub/conn/large.h"
#include "transport/hub/cursor/backfill.h"
#include "transport/hub/cursor/holds.h"
#include "transport/hub/cursor/send.h"
#include "transport/hub/cursor/subscribe.h"
#include "transport/hub/log/log.h"

enum {
    /* In a channel with at least this many subscribers, pages begin at a multiple of PAGE_ALIGN.
     * Then clients that reconnect together ask for the same page. */
    PAGE_SHARERS_MIN = 8,
    PAGE_ALIGN = 256,
    PAGE_BYTES_MAX = 512 * 1024
};

/* ---- the messages in the reply ---- */

static void reply_keep_first(struct sub_start *st, uint32_t keep)
{
    for (uint32_t i = keep; i < st->count; i++)
        store_msg_unref(st->msgs[i]);
    st->count = keep;
}

/* The reply ends at the byte limit, or before the first large message (large.h). The cursor sends
 * that message later, so that its encoding is shared with other clients. Returns the bytes that stay. */
static size_t reply_limit_bytes(const struct session *s, struct sub_start *st)
{
    enum { ESCAPED_MAX = DUN_CLIENT_REPLY_MAX / 4 }; /* as text for deltas, JSON may double */
    size_t room = flow_reply_room(s), bytes = 0;
    uint32_t keep = 0;
    if (room > ESCAPED_MAX) room = ESCAPED_MAX;
    while (keep < st->count && bytes + flow_bytes_of(st->msgs[keep]) <= room &&
           !large_is(st->msgs[keep]))
        bytes += flow_bytes_of(st->msgs[keep++]);
    reply_keep_first(st, keep);
    return bytes;
}

/* All replies in one turn of the worker's loop share a budget of messages, so that a reconnect
 * storm does not delay other clients. */
static uint32_t inline_max(const struct session *s)
{
    uint32_t left = s->hub->inline_left;
    if (session_unread(s)) return 0;
    return left < DUN_CLIENT_HISTORY_MAX ? left : DUN_CLIENT_HISTORY_MAX;
}

/* Moves st->from past the leading @msgs that the filter rejects, and then past any holes, which
 * become the gap. Returns their number.
 * A hole stands for a feed's message that cannot be delivered. A cursor that meets one makes the
 * client subscribe again, so the reply must skip the hole, or the client would loop for ever. */
static uint32_t reply_skip_first(const struct sub *sub, struct store_msg *const *msgs,
                                 uint32_t count, struct sub_start *st)
{
    uint32_t first = 0;
    while (first < count && !log_is_hole(msgs[first]) && !sub_wants(sub, msgs[first]))
        first++;
    uint32_t end = first + log_count_while(msgs + first, count - first, true);
    if (end > 0) st->from = msgs[end - 1]->seq;
    if (end == first) return end;
    st->gap = sub_gap_at(msgs[first], msgs[end - 1]);
    st->recovered = false;
    return end;
}

/* Only a subscribe reply can report a hole (log_is_hole()) as a gap. So if the log may have holes,
 * check the first message for one even when inline_max() is 0. If a hole follows other messages,
 * the reply ends before the hole. */
static void reply_read_first(const struct sub *sub, const struct log_query *q, uint64_t epoch,
                             struct sub_start *st)
{
    const struct log_source *source = sub->channel->log.source;
    uint32_t max = inline_max(sub->owner);
    struct log_range range = {.epoch = epoch,
                              .after = st->from,
                              .last = UINT64_MAX,
                              .count_max = max == 0 && source->sparse ? 1 : max};
    if (range.count_max == 0) return;
    st->msgs = dun_malloc(range.count_max * sizeof(struct store_msg *));
    st->count = source->ops->read(source, q, &range, st->msgs);
    bool skipped = source->sparse && reply_skip_first(sub, st->msgs, st->count, st) > 0;
    reply_keep_first(st, max == 0 || skipped || sub->channel->is_part
                             ? 0
                             : log_count_while(st->msgs, st->count, false));
}

/* Returns how many of the log's last messages reply_newest() examines. */
static uint32_t reply_newest_depth(const struct sub *sub)
{
    const struct hub_namespace *ns = sub->channel->ns;
    /* An older message that passes the filter is no longer the channel's value. */
    bool only_value = hub_namespace_has_values(ns) && ns->force_recovery_mode == 0;
    if (sub->extra->filter != NULL && !only_value) return DUN_CLIENT_HISTORY_MAX;
    return sub->channel->log.source->sparse ? HUB_PUMP_MAX : 1;
}

static uint64_t newest_of(const struct subscribe *sb, const struct store_position *pos,
                          struct store_msg *const *msgs, uint32_t count)
{
    const struct sub *sub = sb->sub;
    while (count > 0) {
        struct store_msg *m = msgs[--count];
        if (sub->extra->filter != NULL)
            session_charge(sub->owner, sub->extra->filter->len + m->tags_len);
        if (m->seq < pos->first_seq || log_is_hole(m)) continue;
        if (!sb->asked.recover && sub_skips_first(sub, m)) return m->seq + 1;
        if (store_msg_deletes(m) || sub_wants(sub, m)) return m->seq;
    }
    return 0;
}

/* Returns the seq of the newest message that the client would get, or 0 if it finds none. If a new
 * client is spared a deletion, that is the seq after it. */
static uint64_t reply_newest(const struct subscribe *sb, const struct log_query *q,
                             const struct store_position *pos)
{
    const struct sub *sub = sb->sub;
    const struct log_source *source = sub->channel->log.source;
    struct store_msg *msgs[DUN_CLIENT_HISTORY_MAX];
    struct log_range range = {.epoch = pos->epoch,
                              .last = pos->seq,
                              .count_max = reply_newest_depth(sub),
                              .newest = true};
    uint32_t count = source->ops->read(source, q, &range, msgs);
    uint64_t seq = newest_of(sb, pos, msgs, count);
    while (count > 0)
        store_msg_unref(msgs[--count]);
    return seq == 0 && q->page != NULL ? newest_of(sb, pos, q->page->msgs, q->page->count) : seq;
}

/* ---- the position ---- */

/* One attempt to place the cursor. A subscribe makes a new attempt after each wait. */
struct attempt {
    struct subscribe *sb;
    /* A copy of sb->query. The attempt adds the fetched page, and may change the position. */
    struct log_query query;
    struct log_span span;
    enum log_verdict verdict;
    struct sub_start st; /* the reply so far */
    uint64_t after_gap;  /* the seq of the newest message, if that follows a gap; otherwise 0 */
};

static void locate(struct attempt *a)
{
    const struct log_source *source = a->sb->sub->channel->log.source;
    a->verdict = source->ops->locate(source, &a->query, &a->span);
}

static void reply_by_verdict(struct attempt *a)
{
    if (!a->query.has_position) a->span.loss = LOG_UNKNOWN_POSITION;
    if (a->span.loss != LOG_NO_LOSS) {
        a->st.gap = sub_gap_of(&a->span);
        return;
    }
    a->st.recovered = true;
    a->st.from = a->span.next;
    if (a->span.next < a->span.pos.seq && a->sb->asked.wants_messages && a->sb->sub->recoverable)
        reply_read_first(a->sb->sub, &a->query, a->span.pos.epoch, &a->st);
}

/* Returns true if a page must be fetched, given that locate() has returned LOG_FETCH_FIRST. No
 * fetch is needed if the client will get a gap, a backfill or only the newest message. */
static bool needs_page(const struct attempt *a)
{
    const struct sub *sub = a->sb->sub;
    if (a->span.loss == LOG_NO_LOSS) return true;
    if (sub->owed.newest) return false;
    return a->span.loss != LOG_TRIMMED ||
           (a->span.pos.partial && sub->recoverable && backfill_of(sub) == NULL);
}

/* Returns true if the client's position may be in another partition, which its key has merely left. */
static bool may_have_moved(const struct attempt *a)
{
    return a->span.loss == LOG_OTHER_EPOCH && a->sb->sub->channel->log.source->fed &&
           !a->span.pos.forgotten && a->sb->epoch_verdict != EPOCH_OVER;
}

static enum subscribe_step reply_newest_only(struct attempt *a)
{
    bool doubted = sub_doubts_newest(a->sb->sub) &&
                   (a->span.loss == LOG_OTHER_EPOCH || a->span.loss == LOG_UNKNOWN_POSITION);
    if (doubted && may_have_moved(a) && a->span.pos.cached && a->sb->epoch_verdict == EPOCH_UNASKED)
        return STEP_ASK;
    uint64_t newest = reply_newest(a->sb, &a->query, &a->span.pos);
    bool placed = a->st.recovered || a->st.gap.reason == HUB_GAP_UNREADABLE;
    if (newest == 0) return a->span.pos.partial && !placed ? STEP_PAGE : STEP_REPLY;
    if (placed && newest <= a->query.seq) return STEP_REPLY;
    if (doubted && !may_have_moved(a)) {
        a->after_gap = newest;
        return STEP_REPLY;
    }
    reply_keep_first(&a->st, 0);
    dun_free(a->st.msgs);
    a->st = (struct sub_start){0};
    a->query.has_position = true;
    a->query.epoch = a->span.pos.epoch;
    a->query.seq = newest - 1;
    a->query.trust = LOG_PLACED;
    locate(a);
    if (a->verdict == LOG_RETRY) return STEP_RETRY; /* a feed can change despite the group's lock */
    /* Keep a gap from covering what this peer has yet to read: the newest message may be there. */
    a->span.pos.end_seq = 0;
    reply_by_verdict(a);
    return STEP_REPLY;
}

/* A subscription that is not recoverable gets a gap in place of the messages that it missed. */
static void withhold(struct attempt *a)
{
    const struct sub *sub = a->sb->sub;
    struct sub_start *st = &a->st;
    uint64_t end = log_end(&a->span.pos);
    if (st->recovered && st->from >= end) return;
    uint64_t from = st->recovered ? a->query.seq + 1 : st->gap.from;
    enum hub_gap why = st->recovered ? HUB_GAP_EXPIRED : st->gap.reason;
    if (!sub->owed.numbers)
        /* The channel no longer supports positions, so report the client's epoch as changed. */
        why = HUB_GAP_EPOCH_CHANGED;
    if (sub->channel->history) why = HUB_GAP_NOT_ALLOWED;
    st->gap = (struct sub_gap){why, from, end, a->span.pos.epoch};
    st->recovered = false;
}

/* The client goes on at the end of the log, or with its newest message; see sub_after_gap(). */
static void go_on_after_gap(struct attempt *a)
{
    struct sub_start *st = &a->st;
    uint64_t from = a->after_gap != 0 ? a->after_gap - 1 : sub_after_gap(a->sb->sub, &a->span.pos);
    st->from = from < st->top ? from : st->top;
    if (from >= st->top || st->gap.to <= from) return;
    st->gap.to = from;
    /* That message may be all that withhold() has kept back. */
    st->recovered = a->span.loss == LOG_NO_LOSS && st->gap.from > from;
    if (st->recovered) st->gap = (struct sub_gap){0};
}

static enum subscribe_step recover(struct attempt *a)
{
    const struct sub *sub = a->sb->sub;
    if (a->verdict == LOG_FETCH_FIRST && needs_page(a)) return STEP_PAGE;
    reply_by_verdict(a);
    enum subscribe_step step =
        sub->recoverable && sub->owed.newest ? reply_newest_only(a) : STEP_REPLY;
    if (step != STEP_REPLY) return step;
    if (!sub->recoverable) withhold(a);
    /* In cache mode, do not skip what this peer has yet to read of a feed: the newest message may
     * be there. */
    a->st.top = sub->owed.newest ? a->span.pos.seq : log_end(&a->span.pos);
    if (!a->st.recovered && a->st.gap.reason != HUB_GAP_UNREADABLE) go_on_after_gap(a);
    return STEP_REPLY;
}

/* Starts the client at the end of the log, or just before the newest message if the namespace has
 * the option `latest`. @opened is the voter's response to the channel's open, or NULL. */
static enum subscribe_step begin_at_end(struct attempt *a, const struct log_page *opened)
{
    const struct hub_channel *c = a->sb->sub->channel;
    struct store_position *pos = &a->span.pos;
    bool latest = c->ns->latest && !c->is_part; /* a pattern gets its values in a round */
    if (opened != NULL && opened->position.epoch == pos->epoch && !latest)
        pos->seq = opened->position.seq;
    a->st.from = a->st.top = log_end(pos);
    if (!latest || !c->history) return STEP_REPLY;
    uint64_t newest = reply_newest(a->sb, &a->query, pos);
    if (newest != 0) a->st.from = newest - 1;
    return newest == 0 && pos->partial ? STEP_PAGE : STEP_REPLY;
}

/* The caller holds the group's lock. */
static enum subscribe_step read_log(struct attempt *a, const struct log_page *opened)
{
    const struct sub *sub = a->sb->sub;
    if (!hub_log_takes_subscribers(sub->owner->hub, &sub->channel->log)) return STEP_REFUSE;
    locate(a);
    if (a->verdict == LOG_MOVED) {
        a->query.epoch = a->span.pos.epoch;
        a->query.seq = a->span.next;
        locate(a);
    }
    if (a->verdict == LOG_RETRY) return STEP_RETRY;
    if (a->verdict == LOG_SYNC_FIRST) return STEP_SYNC;
    return a->sb->asked.recover ? recover(a) : begin_at_end(a, opened);
}

/* In cache mode, a client without an epoch gets no backfill, because the backfill would read a
 * whole Kafka partition for one message. */
static bool needs_backfill(const struct attempt *a)
{
    const struct sub *sub = a->sb->sub;
    return a->verdict == LOG_FETCH_FIRST && a->span.loss == LOG_TRIMMED && sub->recoverable &&
           (!sub->owed.newest || a->sb->asked.epoch.len > 0);
}

/* Updates @st with the result of the backfill's first step, which confirms, narrows or removes the
 * gap. Returns false if that step has failed, or was for another position. */
static bool resume_in_backfill(const struct sub *sub, struct sub_start *st)
{
    const struct backfill *b = backfill_of(sub);
    struct pages *p = b->pager.pages;
    uint64_t seq = st->gap.from - 1;
    if (b->epoch != st->epoch || b->after != seq) return false;
    if (b->gone > seq) {
        st->gap = (struct sub_gap){HUB_GAP_EXPIRED, seq + 1, b->gone, st->epoch};
        st->from = RULE(GAP_ENDS_AT_OLDEST) ? b->gone : st->top;
        return true;
    }
    if (!backfill_covers(b, seq)) return false;
    st->gap = (struct sub_gap){0};
    st->recovered = true;
    st->from = seq;
    uint32_t skipped =
        p->count == 0 ? 0 : reply_skip_first(sub, p->msgs + p->at, p->count - p->at, st);
    while (skipped-- > 0)
        pages_pop(p);
    if (st->recovered && p->at == p->count) st->from = p->to;
    return true;
}

/* Returns STEP_REPLY if the cursor is placed and a->st is complete. Otherwise returns the step to
 * take instead. */
static enum subscribe_step place_cursor(struct attempt *a, const struct log_page *opened)
{
    struct sub *sub = a->sb->sub;
    struct hub *h = sub->owner->hub;
    struct sub_start *st = &a->st;
    if (sub->channel->opening) return STEP_OPEN;
    h->ops.log_lock(h->ops.ctx, a->query.group);
    enum subscribe_step step = read_log(a, opened);
    if (step == STEP_REPLY) (void)holds_ask(h, sub->channel);
    h->ops.log_unlock(h->ops.ctx, a->query.group);
    if (step != STEP_REPLY) return step;
    if (a->sb->asked.recover && a->query.page == NULL) hub_log_count_hit(h, &a->span.pos);
    size_t bytes = reply_limit_bytes(sub->owner, st);
    h->inline_left -= st->count;
    st->epoch = a->span.pos.epoch;
    if (!needs_backfill(a))
        sub_drop_pager(sub);
    else if (backfill_of(sub) == NULL)
        return STEP_BACKFILL;
    else if (!resume_in_backfill(sub, st))
        return STEP_RETRY;
    sub_skip_to(sub, st->epoch, st->count > 0 ? st->msgs[st->count - 1]->seq : st->from);
    a->sb->is_at_end = sub->seq >= a->span.pos.seq && backfill_of(sub) == NULL;
    if (a->sb->asked.recover && (!a->sb->is_at_end || bytes > 0)) flow_begin(sub->owner, bytes);
    return STEP_REPLY;
}

static struct log_range page_for(const struct attempt *a)
{
    const struct sub *sub = a->sb->sub;
    const struct log_query *q = &a->sb->query;
    struct log_range range = {
        .epoch = a->span.pos.epoch, .last = a->span.pos.first_seq - 1, .bytes_max = PAGE_BYTES_MAX};
    if (!a->sb->asked.recover || sub->owed.newest) {
        range.newest = true;
        range.count_max = reply_newest_depth(sub);
    } else if (a->span.loss == LOG_OTHER_EPOCH) {
        /* Ask only whether the upstream knows the client's epoch. */
        range = (struct log_range){.epoch = q->epoch};
    } else if (q->seq < range.last) {
        range.after =
            sub->channel->sub_count < PAGE_SHARERS_MIN ? q->seq : q->seq - q->seq % PAGE_ALIGN;
        range.count_max = EDGE_PAGE_COUNT_MAX;
    }
    return range;
}

static void take_position(struct subscribe *sb)
{
    struct sub *sub = sb->sub;
    struct sub_resume *r = &sb->asked;
    const struct log_source *source = sub->channel->log.source;
    uint64_t epoch;
    bool positions;
    /* A well-formed epoch means that the client got its position from the cluster. So check that
     * position, and send a position with each message, even in a channel without history. This
     * works because the store numbers the messages of every channel. */
    bool has_epoch = r->recover && sub_epoch_parse(r->epoch, &epoch);
    if (has_epoch && source->ops->exists(source, sb->query.channel, &positions) && positions)
        sub->owed.gaps = sub->owed.numbers = true;
    r->recover = has_epoch || (r->recover && sub->owed.numbers);
    sb->query.has_position = r->recover && sub->owed.numbers && (has_epoch || r->epoch.len == 0);
    if (has_epoch && sub->owed.numbers)
        sb->query.epoch = epoch != 0 ? epoch : UINT64_MAX; /* in a query, 0 would match any epoch */
}

enum subscribe_step place_channel(struct subscribe *sb, const struct log_page *page)
{
    const struct sub *sub = sb->sub;
    if (sb->waited == STEP_BEGIN) {
        if (sub_resumes_pattern(sub->channel->ns, sb->query.channel, &sb->asked)) {
            sb->reply.why = "this peer lacks allow_wildcards; set it at all peers";
            return STEP_RETRY;
        }
        take_position(sb);
    } else if (sb->waited == STEP_SYNC || sb->waited == STEP_BACKFILL) {
        sb->query.trust = sb->wait_failed ? LOG_UNSYNCED : LOG_SYNCED;
    } else if (sb->wait_failed) {
        sb->reply.err = DUN_E_IO; /* a slow voter is no reason to call the client unserved */
        return STEP_REPLY;
    } else if (sb->waited == STEP_ASK) {
        if (page->position.epoch == 0) return STEP_RETRY;
        sb->epoch_verdict = page->position.forgotten ? EPOCH_OVER : EPOCH_IN_USE;
    }
    sb->query.group = sub->channel->log.group;
    /* A client without a position may have seen a newer value at another peer. */
    sb->query.needs_current = sb->asked.recover ? sub->recoverable && sub->owed.newest
                                                : hub_namespace_has_values(sub->channel->ns);
    sb->query.newest_only = sub_needs_only_newest(sub);
    struct attempt a = {.sb = sb, .query = sb->query};
    if (sb->waited == STEP_PAGE) a.query.page = page;
    enum subscribe_step step = place_cursor(&a, sb->waited == STEP_OPEN ? page : NULL);
    sb->reply = a.st;
    if (a.query.page != NULL && (step == STEP_OPEN || step == STEP_PAGE)) return STEP_RETRY;
    if (step == STEP_OPEN) sb->query.trust = LOG_UNSYNCED; /* no earlier sync covers the channel */
    if (step == STEP_ASK) sb->range = (struct log_range){.epoch = sb->query.epoch};
    if (step == STEP_PAGE) sb->range = page_for(&a);
    if (step == STEP_BACKFILL)
        sb->range = (struct log_range){.epoch = a.st.gap.epoch, .after = a.st.gap.from - 1};
    return step;
}
