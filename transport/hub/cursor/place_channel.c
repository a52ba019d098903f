/* transport/hub/cursor/place_channel.c: decides where the cursor of a new subscription begins.
 * A client comes with its last position, from this peer or another. The reply says whether
 * anything after that position is lost, and may hold the first messages.
 * Before the reply, a subscribe may have to wait for the following, in this order:
 * (1) At an edge, the voter's response to the request that opens the channel. A client without a
 *     position begins at the position in that response, and not at the cache's newest message. So
 *     a client that subscribes and at once publishes receives its own message.
 * (2) A sync, if the log may lag.
 * (3) One page of messages from the edge's voter, if the reply depends on it.
 * (4) The first step of a backfill (backfill.h). It shows whether Kafka or the voter still has the
 *     messages after the position. The cursor requests the later steps.
 * In cache mode (force_recovery_mode, or conflation), a client recovers only the newest message. That
 * mode is unrelated to an edge's cache. */
#include "transport/hub/cursor/resume.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/hub/conn/flow.h"
#include "transport/hub/cursor/backfill.h"
#include "transport/hub/cursor/resume_reply.h"
#include "transport/hub/log/log.h"
enum {
    /* In a channel with at least this many subscribers, pages begin at a multiple of PAGE_ALIGN.
     * Then clients that reconnect together ask for the same page. */
    PAGE_SHARERS_MIN = 8,
    PAGE_ALIGN = 256,
    PAGE_BYTES_MAX = 512 * 1024
};

enum step {
    STEP_REPLY,
    STEP_OPEN, /* this step and the next three are (1) to (4) above */
    STEP_SYNC,
    STEP_PAGE,
    STEP_BACKFILL,
    STEP_RETRY, /* the client is told to try this channel again */
    STEP_REFUSE /* the client is sent to another peer */
};

/* A subscribe that has no reply yet. It is copied to the heap only if it has to wait. */
struct subscribe {
    struct waiter waiter;
    struct sub *sub;
    struct log_query query;       /* includes the client's position, if it is valid */
    bool recover, wants_messages; /* resume after `query`; put the first messages into the reply */
    bool names_epoch;             /* the client has sent an epoch, valid or not */
    enum step waited_for;         /* the step last waited for, or STEP_REPLY if there was none */
};

/* One attempt to place the cursor. A subscribe makes a new attempt after each wait. */
struct attempt {
    const struct subscribe *sb;
    /* A copy of sb->query. The attempt adds the fetched page, and may change the position. */
    struct log_query query;
    struct log_span span;
    enum log_verdict verdict;
    struct sub_start st; /* the reply so far */
};

static bool in_cache_mode(const struct sub *sub)
{
    return !sub->channel->is_part && (sub->conflated || sub->channel->ns->force_recovery_mode != 0);
}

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
    if (a->span.next < a->span.pos.seq && a->sb->wants_messages)
        reply_read_first(a->sb->sub, &a->query, a->span.pos.epoch, &a->st);
}

/* Returns true if a page must be fetched, given that locate() has returned LOG_FETCH_FIRST. No
 * fetch is needed if the client will get a gap, a backfill or only the newest message. */
static bool needs_page(const struct attempt *a)
{
    const struct sub *sub = a->sb->sub;
    if (a->span.loss == LOG_NO_LOSS) return true;
    if (in_cache_mode(sub)) return false;
    return a->span.loss != LOG_TRIMMED ||
           (a->span.pos.partial && sub->recoverable && backfill_of(sub) == NULL);
}

static enum step reply_newest_only(struct attempt *a)
{
    uint64_t newest = reply_newest(a->sb->sub, &a->query, &a->span.pos);
    bool placed = a->st.recovered || a->st.gap.reason == HUB_GAP_UNREADABLE;
    if (newest == 0) return a->span.pos.partial && !placed ? STEP_PAGE : STEP_REPLY;
    if (placed && newest <= a->query.seq) return STEP_REPLY;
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
    if (!sub->numbered)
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
    uint64_t from = sub_after_gap(a->sb->sub, &a->span.pos);
    st->from = from < st->top ? from : st->top;
    if (from >= st->top || st->gap.to <= from) return;
    st->gap.to = from;
    /* That message may be all that withhold() has kept back. */
    st->recovered = a->span.loss == LOG_NO_LOSS && st->gap.from > from;
    if (st->recovered) st->gap = (struct sub_gap){0};
}

static enum step recover(struct attempt *a)
{
    const struct sub *sub = a->sb->sub;
    if (a->verdict == LOG_FETCH_FIRST && needs_page(a)) return STEP_PAGE;
    reply_by_verdict(a);
    enum step step = sub->recoverable && in_cache_mode(sub) ? reply_newest_only(a) : STEP_REPLY;
    if (step != STEP_REPLY) return step;
    if (!sub->recoverable) withhold(a);
    /* In cache mode, do not skip what this peer has yet to read of a feed: the newest message may
     * be there. */
    a->st.top = in_cache_mode(sub) ? a->span.pos.seq : log_end(&a->span.pos);
    if (!a->st.recovered && a->st.gap.reason != HUB_GAP_UNREADABLE) go_on_after_gap(a);
    return STEP_REPLY;
}

/* Starts the client at the end of the log, or just before the newest message if the namespace has
 * the option `latest`. @opened is the voter's response to the channel's open, or NULL. */
static enum step begin_at_end(struct attempt *a, const struct log_page *opened)
{
    const struct hub_channel *c = a->sb->sub->channel;
    struct store_position *pos = &a->span.pos;
    bool latest = c->ns->latest && !c->is_part; /* a pattern gets its values in a round */
    if (opened != NULL && opened->position.epoch == pos->epoch && !latest)
        pos->seq = opened->position.seq;
    a->st.from = a->st.top = log_end(pos);
    if (!latest || !c->history) return STEP_REPLY;
    uint64_t newest = reply_newest(a->sb->sub, &a->query, pos);
    if (newest != 0) a->st.from = newest - 1;
    return newest == 0 && pos->partial ? STEP_PAGE : STEP_REPLY;
}

/* The caller holds the group's lock. */
static enum step read_log(struct attempt *a, const struct log_page *opened)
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
    return a->sb->recover ? recover(a) : begin_at_end(a, opened);
}

/* In cache mode, a client without an epoch gets no backfill, because the backfill would read a
 * whole Kafka partition for one message. */
static bool needs_backfill(const struct attempt *a)
{
    const struct sub *sub = a->sb->sub;
    return a->verdict == LOG_FETCH_FIRST && a->span.loss == LOG_TRIMMED && sub->recoverable &&
           (!in_cache_mode(sub) || a->sb->names_epoch);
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
        st->from = DUN_MUTATE(MUTATION_GAP_TO_END) ? st->top : b->gone;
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
static enum step place_cursor(struct attempt *a, const struct log_page *opened)
{
    struct sub *sub = a->sb->sub;
    struct hub *h = sub->owner->hub;
    struct sub_start *st = &a->st;
    if (sub->channel->opening) return STEP_OPEN;
    h->ops.log_lock(h->ops.ctx, a->query.group);
    enum step step = read_log(a, opened);
    if (step == STEP_REPLY) (void)holds_ask(h, sub->channel);
    h->ops.log_unlock(h->ops.ctx, a->query.group);
    if (step != STEP_REPLY) return step;
    if (a->sb->recover && a->query.page == NULL) hub_log_count_hit(h, &a->span.pos);
    size_t bytes = reply_limit_bytes(sub->owner, st);
    h->inline_left -= st->count;
    st->epoch = a->span.pos.epoch;
    if (!needs_backfill(a))
        sub_drop_pager(sub);
    else if (backfill_of(sub) == NULL)
        return STEP_BACKFILL;
    else if (!resume_in_backfill(sub, st))
        return STEP_RETRY;
    sub->epoch = st->epoch;
    sub->seq = st->count > 0 ? st->msgs[st->count - 1]->seq : st->from;
    sub->behind = sub->seq < a->span.pos.seq || backfill_of(sub) != NULL;
    if (a->sb->recover && (sub->behind || bytes > 0)) flow_begin(sub->owner, bytes);
    if (sub->behind) hub_lag(sub->owner);
    return STEP_REPLY;
}

/* ---- waiting ---- */

static struct log_range page_for(const struct attempt *a)
{
    const struct sub *sub = a->sb->sub;
    const struct log_query *q = &a->sb->query;
    struct log_range range = {
        .epoch = a->span.pos.epoch, .last = a->span.pos.first_seq - 1, .bytes_max = PAGE_BYTES_MAX};
    if (!a->sb->recover || in_cache_mode(sub)) {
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

/* On failure, returns the error for the reply (sub_start.err). */
static dun_err wait_for_step(const struct attempt *a, enum step step)
{
    struct sub *sub = a->sb->sub;
    struct session *s = sub->owner;
    const struct hub_channel *c = sub->channel;
    if (sub->extra->parked == NULL)
        sub_extra(sub)->parked = memcpy(dun_malloc(sizeof *a->sb), a->sb, sizeof *a->sb);
    struct subscribe *sb = DUN_CONTAINER(sub->extra->parked, struct subscribe, waiter);
    bool has_synced = sb->waited_for == STEP_SYNC || sb->waited_for == STEP_BACKFILL;
    dun_err e;
    sb->waited_for = step;
    if (step == STEP_SYNC) {
        e = has_synced ? DUN_E_STALE : wait_for_sync(s, &sb->waiter, c->log.source, &sb->query);
        /* If the log lags or is a cache, return DUN_E_IO, so the client retries only this channel.
         * Whether clients should move to another peer is decided in cluster/service.c. */
        return e != DUN_OK && e != DUN_E_UNREADY && hub_log_is_late(s->hub, &c->log) ? DUN_E_IO : e;
    }
    if (step == STEP_BACKFILL) {
        return backfill_ask(sub, a->st.gap.epoch, a->st.gap.from - 1) ? DUN_OK : DUN_E_IO;
    }
    if (a->query.page != NULL) return DUN_E_IO;
    if (step == STEP_OPEN) {
        sb->query.trust = LOG_UNSYNCED; /* a sync from before the open does not cover the channel */
        e = hub_channel_await(s, c, &sb->waiter);
    } else {
        struct log_range range = page_for(a);
        e = hub_log_fetch(s->hub, s, &sb->waiter, &c->log, hub_channel_name(c), &range);
    }
    return e == DUN_OK || e == DUN_E_UNREADY ? e : DUN_E_IO;
}

/* @page is the response that @sb has waited for, or NULL. */
static void try_subscribe(struct subscribe *sb, const struct log_page *page)
{
    struct sub *sub = sb->sub;
    sb->query.group = sub->channel->log.group;
    /* A client without a position may have seen a newer value at another peer. */
    sb->query.needs_current = sb->recover ? sub->recoverable && in_cache_mode(sub)
                                          : hub_namespace_has_values(sub->channel->ns);
    sb->query.newest_only = sub_needs_only_newest(sub);
    struct attempt a = {.sb = sb, .query = sb->query};
    if (sb->waited_for == STEP_PAGE) a.query.page = page;
    enum step step = place_cursor(&a, sb->waited_for == STEP_OPEN ? page : NULL);
    if (step == STEP_RETRY || step == STEP_REFUSE) {
        a.st.err = step == STEP_RETRY ? DUN_E_IO : DUN_E_UNREADY;
    } else if (step != STEP_REPLY) {
        a.st.err = wait_for_step(&a, step);
        if (a.st.err == DUN_OK) return;
        /* The wait could not begin, but sub->extra->parked is now set, which marks the reply as
         * delayed for the protocol. So clear that field, unless there was an earlier wait. */
        if (sb->waited_for == STEP_REPLY) sub_unpark(sub);
    }
    if (a.st.err != DUN_OK) sub_drop_pager(sub);
    /* Without a majority, this peer can still serve feeds. If the client subscribes to any, fail
     * only this subscribe: any error but DUN_E_IO would close the whole connection. */
    if (a.st.err != DUN_OK && sub_is_beside_feeds(sub)) {
        a.st.err = DUN_E_IO;
        sub->owner->unserved = true;
    }
    sub_reply(sb->sub, sb->recover, &a.st);
}

static void on_waited(struct waiter *w, bool ok, const struct log_page *page)
{
    struct subscribe *sb = DUN_CONTAINER(w, struct subscribe, waiter);
    if (sb->sub->owner->phase != SESSION_OPEN) return; /* closing the session frees @sb */
    bool syncs = sb->waited_for == STEP_SYNC || sb->waited_for == STEP_BACKFILL;
    if (syncs) sb->query.trust = ok ? LOG_SYNCED : LOG_UNSYNCED;
    if (ok || syncs)
        try_subscribe(sb, page);
    else
        sub_reply(sb->sub, sb->recover, &(struct sub_start){.err = DUN_E_IO});
}

void resume_channel(struct sub *sub, const struct sub_resume *r)
{
    const struct log_source *source = sub->channel->log.source;
    struct subscribe sb = {.waiter = {.done = on_waited, .uncharged = sub->channel->is_part},
                           .sub = sub,
                           .query = {.channel = hub_channel_name(sub->channel), .seq = r->seq},
                           .wants_messages = r->wants_messages && sub->recoverable,
                           .names_epoch = r->epoch.len > 0};
    uint64_t epoch;
    bool positions;
    /* A well-formed epoch means that the client got its position from the cluster. So check that
     * position, and send a position with each message, even in a channel without history. This
     * works because the store numbers the messages of every channel. */
    bool has_epoch = r->recover && sub_epoch_parse(r->epoch, &epoch);
    sub->resumed =
        has_epoch && source->ops->exists(source, sb.query.channel, &positions) && positions;
    if (sub->resumed) sub->numbered = true;
    sb.recover = has_epoch || (r->recover && sub->numbered);
    sb.query.has_position = sb.recover && sub->numbered && (has_epoch || !sb.names_epoch);
    if (has_epoch && sub->numbered)
        sb.query.epoch = epoch != 0 ? epoch : UINT64_MAX; /* in a query, 0 would match any epoch */
    try_subscribe(&sb, NULL);
}
