/* transport/hub/cursor/place_tree.c: where a new cursor begins, in a channel or pattern of a tree.
 * Before its reply, such a subscribe waits for the following, in this order:
 * (1) At an edge, the voter's response to the request that opens the channel.
 * (2) A sync, so that this peer has all that any peer has acknowledged.
 * (3) If the log does not reach back to the client's position, a walk through the tree, which says
 *     whether anything is lost.
 * (4) For a new client, and after a gap, the first of the last values (round.h).
 * The reply holds no messages. It has offset 0 if values follow. */
#include "base/assert.h"
#include "store/pattern/tree_rules.h"
#include "transport/hub/conn/flow.h"
#include "transport/hub/cursor/backfill.h"
#include "transport/hub/cursor/round.h"
#include "transport/hub/cursor/subscribe.h"
#include "transport/hub/log/log.h"

/* The client goes on after @seq, which is 0 during a round. The cursor is never at the end, because the
 * log may have got more while the subscribe waited. */
static enum subscribe_step begin_after(struct subscribe *sb, uint64_t seq)
{
    struct sub_start *st = &sb->reply;
    DUN_ASSERT(seq <= st->top);
    st->from = seq;
    st->recovered = sb->asked.recover && st->gap.reason == HUB_GAP_NONE;
    sub_skip_to(sb->sub, st->epoch, seq);
    if (backfill_of(sb->sub) != NULL || (sb->asked.recover && seq < st->top))
        flow_begin(sb->sub->owner, 0);
    return STEP_REPLY;
}

/* ---- (4) values ---- */

static enum subscribe_step after_values(struct subscribe *sb)
{
    struct sub_gap *gap = &sb->reply.gap;
    enum round_start start = round_start_of(sb->sub);
    if (start == ROUND_FAILED) return STEP_RETRY;
    if (start == ROUND_EMPTY) sub_drop_pager(sb->sub);
    /* A pattern goes on right after its gap, with all that the tree still has. But that would be lost
     * too while the client reads the values. */
    if (start == ROUND_EMPTY && gap->reason != HUB_GAP_NONE && pattern_is(sb->query.channel))
        return begin_after(sb, gap->to);
    if (gap->reason != HUB_GAP_NONE) gap->to = sb->reply.top;
    bool in_round = start == ROUND_HAS_VALUES && RULE(VALUES_PRECEDE_POSITION);
    return begin_after(sb, in_round ? 0 : sb->reply.top);
}

static enum subscribe_step begin_values(struct subscribe *sb)
{
    sub_drop_pager(sb->sub);
    sb->range = (struct log_range){.epoch = sb->reply.epoch, .last = sb->reply.top};
    return STEP_VALUES;
}

static enum subscribe_step tell_gap(struct subscribe *sb, enum hub_gap reason, uint64_t from,
                                    uint64_t to)
{
    if (to > sb->reply.top) sb->reply.top = to;
    sb->reply.gap = (struct sub_gap){reason, from, to, sb->reply.epoch};
    return begin_values(sb);
}

/* ---- (3) the client's position ---- */

/* Nothing is lost. @missed: a message follows the client's position. Otherwise none does up to
 * @clear_to, and the client gets that offset, which is further from the marks of dropped
 * channels. */
static enum subscribe_step go_on(struct subscribe *sb, bool missed, uint64_t clear_to)
{
    struct sub *sub = sb->sub;
    if (missed && !sub->recoverable)
        return tell_gap(sb, HUB_GAP_NOT_ALLOWED, sb->query.seq + 1, sb->reply.top);
    if (sub->owed.conflated) { /* it may have left another peer in the middle of a round */
        sub_drop_pager(sub);
        round_set_floor(sub, sb->floor);
    }
    if (clear_to > sb->reply.top) clear_to = sb->reply.top;
    bool moves = !RULE_IF(ONLY_IDLE_READERS_MOVE, missed) && clear_to > sb->query.seq &&
                 !sub_is_ordered(sub);
    return begin_after(sb, moves ? clear_to : sb->query.seq);
}

static enum subscribe_step after_backfill(struct subscribe *sb)
{
    const struct backfill *b = backfill_of(sb->sub);
    DUN_ASSERT(b != NULL && b->after == sb->query.seq);
    if (b->gone > b->after) return tell_gap(sb, b->reason, b->after + 1, b->gone);
    if (!backfill_covers(b, b->after)) return STEP_RETRY;
    return go_on(sb, b->pager.pages->at < b->pager.pages->count, b->pager.pages->to);
}

static enum subscribe_step after_check(struct subscribe *sb, const struct store_position *pos)
{
    if (pos->epoch != sb->reply.epoch) return STEP_RETRY;
    if (pos->first_seq <= sb->query.seq + 1) return go_on(sb, true, 0);
    return tell_gap(sb, sub_gap_reason(pos), sb->query.seq + 1, pos->first_seq - 1);
}

/* A conflated cursor needs no messages yet, so its walk only checks that no newest one is lost. */
static enum subscribe_step begin_walk(struct subscribe *sb)
{
    sb->range = (struct log_range){.epoch = sb->reply.epoch,
                                   .after = sb->query.seq,
                                   .last = sb->reply.top,
                                   .from_source = true,
                                   .round = LOG_ROUND_NEWEST};
    return sb->sub->owed.conflated && sb->sub->recoverable ? STEP_PAGE : STEP_BACKFILL;
}

/* Returns the verdict on the client's position, and sets *@missed if the log has a message after it. */
static enum log_verdict read_log(struct subscribe *sb, struct log_span *span, bool *missed)
{
    const struct hub *h = sb->sub->owner->hub;
    const struct log_source *source = sb->sub->channel->log.source;
    struct log_query q = sb->query;
    struct store_msg *next = NULL;
    q.trust = LOG_PLACED;
    h->ops.log_lock(h->ops.ctx, q.group);
    enum log_verdict verdict =
        h->ops.readable(h->ops.ctx) ? source->ops->locate(source, &q, span) : LOG_RETRY;
    struct log_range one = {
        .epoch = span->pos.epoch, .after = q.seq, .last = UINT64_MAX, .count_max = 1};
    *missed =
        verdict == LOG_HELD && q.has_position && source->ops->read(source, &q, &one, &next) != 0;
    h->ops.log_unlock(h->ops.ctx, q.group);
    store_msg_unref(next);
    return verdict;
}

/* @page is the voter's word at an edge. The cache does not see the tree move past other channels. */
static enum subscribe_step after_sync(struct subscribe *sb, const struct log_page *page)
{
    const struct log_query *q = &sb->query;
    struct sub_start *st = &sb->reply;
    struct log_span span = {0};
    bool missed;
    enum log_verdict verdict = read_log(sb, &span, &missed);
    if (verdict == LOG_RETRY || (page != NULL && page->position.epoch != span.pos.epoch))
        return STEP_RETRY;
    st->epoch = span.pos.epoch;
    st->top = log_end(&span.pos);
    /* Without a sync, another worker may have been ahead of this one. */
    sb->floor = sb->waited == STEP_SYNC || sb->waited == STEP_ASK ? span.pos.seq : st->top;
    if (page != NULL && page->position.seq > st->top) st->top = page->position.seq;
    uint64_t barrier = sb->waited == STEP_SYNC ? sb->waiter.log.tree_head : 0;
    if (!sb->asked.recover && sb->asked.begins_early && barrier != 0 && barrier < st->top)
        st->top = barrier;
    if (!sb->asked.recover)
        return sb->asked.skips_values ? begin_after(sb, st->top) : begin_values(sb);
    if (q->has_position && span.loss == LOG_OTHER_EPOCH)
        return tell_gap(sb, HUB_GAP_EPOCH_CHANGED, 1, st->top);
    if (!q->has_position || q->seq == 0 || q->seq > st->top)
        return tell_gap(sb, HUB_GAP_UNKNOWN_POSITION, 1, st->top);
    uint64_t clear_to = page != NULL && page->position.complete ? page->position.seq : span.next;
    return verdict == LOG_FETCH_FIRST ? begin_walk(sb) : go_on(sb, missed, clear_to);
}

/* ---- (1) and (2) ---- */

static enum subscribe_step open_and_sync(struct subscribe *sb)
{
    const struct hub_channel *c = sb->sub->channel;
    struct log_span span;
    if (c->opening) return STEP_OPEN;
    sb->range = (struct log_range){.last = UINT64_MAX, .current = true};
    if (c->log.source->syncs_by_fetch && sb->query.needs_current) return STEP_ASK;
    if (hub_log_locate(sb->sub->owner->hub, &c->log, &sb->query, &span) == LOG_SYNC_FIRST)
        return STEP_SYNC;
    return after_sync(sb, NULL);
}

static void begin(struct subscribe *sb)
{
    const struct sub_resume *r = &sb->asked;
    struct sub *sub = sb->sub;
    uint64_t epoch = 0;
    bool has_epoch = r->recover && sub_epoch_parse(r->epoch, &epoch);
    sb->query.has_position = has_epoch || (r->recover && r->epoch.len == 0);
    sb->query.epoch = has_epoch && epoch == 0 ? UINT64_MAX : epoch; /* 0 would match any */
    sb->query.needs_current = RULE(ROUND_NEEDS_BARRIER);
    sub->owed.gaps |= has_epoch;
    /* No hub_resync() follows a snapshot that the peer has read from its disk at its start. */
    if (!hub_log_has_skipped(sub->owner->hub, &sub->channel->log)) return;
    bool groups[DUN_GROUPS_MAX] = {0};
    groups[sb->query.group] = true;
    hub_resync(sub->owner->hub, groups);
}

enum subscribe_step place_tree(struct subscribe *sb, const struct log_page *page)
{
    if (sb->wait_failed)
        return hub_log_is_late(sb->sub->owner->hub, &sb->sub->channel->log) ? STEP_RETRY
                                                                            : STEP_REFUSE;
    if (sb->waited == STEP_BEGIN) begin(sb);
    if (sb->waited == STEP_BEGIN || sb->waited == STEP_OPEN) return open_and_sync(sb);
    if (sb->waited == STEP_SYNC || sb->waited == STEP_ASK) return after_sync(sb, page);
    if (sb->waited == STEP_PAGE) return after_check(sb, &page->position);
    if (sb->waited == STEP_BACKFILL) return after_backfill(sb);
    DUN_ASSERT(sb->waited == STEP_VALUES);
    return after_values(sb);
}
