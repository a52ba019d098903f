/* transport/hub/cursor/catch_up.c: one turn of a cursor that is behind. It reads its log or its backfill,
 * or learns that messages are lost. */
#include "base/assert.h"
#include "store/feed_rules.h"
#include "transport/hub/cursor/backfill.h"
#include "transport/hub/cursor/batch.h"
#include "transport/hub/cursor/parts.h"
#include "transport/hub/cursor/round.h"
#include "transport/hub/cursor/send.h"
#include "transport/hub/log/log.h"

enum { FILTER_UNIT = 128 /* bytes of filter and tags that cost as much as encoding a message */ };

static void tell_lost(struct sub *sub, const struct sub_gap *gap)
{
    struct session *s = sub->owner;
    DUN_ASSERT(sub->owed.gaps && gap->reason != HUB_GAP_NONE);
    counter_add(&s->hub->counters, COUNTER_LOST + gap->reason, 1);
    s->proto->lost(s, sub, gap);
}

/* The message after the cursor cannot be had. */
static void lose(struct sub *sub, struct sub_gap gap)
{
    bool new_epoch = gap.reason == HUB_GAP_EPOCH_CHANGED;
    sub_set_state(sub, CURSOR_LOG);
    /* Only a subscribe can tell whether a feed's key has merely moved, and find its newest message. */
    bool needs_placing = new_epoch && sub->channel->log.source->fed && sub->owed.gaps &&
                         sub->recoverable && sub_doubts_newest(sub);
    if (sub->owed.restart || needs_placing) {
        sub_interrupt(sub, gap.reason);
        return;
    }
    if (sub->owed.gaps) {
        tell_lost(sub, &gap);
    } else if (new_epoch && (!sub->owed.dense || gap.to <= sub->seq)) {
        sub_skip_gap(sub, &gap); /* the seqs show no loss, and the client knows of no epochs */
        if (!sub->owed.value) sub_set_state(sub, CURSOR_LIVE); /* see sub_after_gap() */
    } else if (new_epoch || sub_is_plain(sub)) {
        sub_interrupt(sub, gap.reason);
    } else {
        send_too_slow(sub->owner);
    }
}

/* The cursor is before a message without data. */
static void step_over(struct sub *sub, const struct store_msg *hole)
{
    struct sub_gap gap = sub_gap_at(hole, hole);
    if (sub->channel->is_part && sub->owed.gaps) {
        lose(sub, gap);
        return;
    }
    sub_skip_to(sub, sub->epoch, hole->seq);
    if (sub->owed.gaps) tell_lost(sub, &gap);
}

/* Sends a message that others have had. Returns the work done; 0: see send_encoded(). */
static uint32_t catch_up_by(struct sub *sub, struct store_msg *m, uint64_t epoch)
{
    const struct dun_blob *filter = sub->extra->filter;
    /* A cursor that catches up indexes the tags of each message for itself. */
    uint32_t filtering = filter == NULL ? 0 : (uint32_t)((filter->len + m->tags_len) / FILTER_UNIT);
    struct dun_blob *blob = NULL;
    if (!sub_wants(sub, m)) {
        sub_skip_to(sub, epoch, m->seq);
        return 1 + filtering;
    }
    uint32_t spent = sub_send(sub, m, epoch, &blob);
    dun_blob_unref(blob);
    return spent == 0 ? 0 : spent + filtering;
}

/* With conflation or in cache mode, a later message makes up for this one. */
static bool is_superseded(const struct sub *sub, const struct pages *p)
{
    return sub->channel->log.source->fed && sub_needs_only_newest(sub) && p->at + 1 < p->count &&
           !log_is_hole(p->msgs[p->at + 1]);
}

/* Sends what the backfill holds. Returns the work done. This may end the subscription. */
static uint32_t send_backfill(struct sub *sub, uint32_t max)
{
    struct session *s = sub->owner;
    DUN_ASSERT(sub->state == CURSOR_PAGES);
    struct pages *p = sub->extra->pager->pages;
    uint32_t spent = 1;
    while (p->at < p->count && spent <= max && sub_has_room(sub, p->msgs[p->at])) {
        struct store_msg *m = p->msgs[p->at];
        if (log_is_hole(m)) {
            store_msg_ref(m);
            pages_pop(p);
            step_over(sub, m);
            store_msg_unref(m);
            return spent;
        }
        uint32_t more = 1;
        if (is_superseded(sub, p))
            sub_skip_to(sub, sub->epoch, m->seq);
        else
            more = catch_up_by(sub, m, sub->epoch);
        if (more == 0) {
            session_close(s, HUB_CLOSE_UNSUITED);
            return spent;
        }
        spent += more;
        pages_pop(p);
    }
    if (p->at < p->count) return spent;
    if (sub->seq < p->to) sub_skip_to(sub, sub->epoch, p->to);
    sub_set_state(sub, CURSOR_LOG);
    return spent;
}

/* The next message is not in the log, but the source may have it. Returns as send_backfill(). */
static uint32_t catch_up_from_source(struct sub *sub, uint32_t max)
{
    const struct backfill *b = backfill_of(sub);
    if (b != NULL && backfill_covers(b, sub->seq)) return send_backfill(sub, max);
    if (b != NULL && b->gone > sub->seq)
        lose(sub, (struct sub_gap){b->reason, sub->seq + 1, b->gone, sub->epoch});
    else
        (void)backfill_ask(sub, sub->epoch, sub->seq); /* or at the next tick */
    return 1;
}

/* The channel's first message comes in another epoch than the cursor's; nothing is lost. This may
 * end the subscription. */
static void follow_move(struct sub *sub, const struct log_span *span)
{
    struct session *s = sub->owner;
    sub_set_state(sub, CURSOR_LOG);
    if (sub->recoverable && s->proto->restart != NULL) {
        s->proto->restart(s, parts_whole_of(sub));
        return;
    }
    sub_skip_to(sub, span->pos.epoch, span->next);
}

/* Sends @msgs, which the log has after the cursor; @pos is its position. Returns the work done.
 * This may end the subscription. */
static uint32_t send_logged(struct sub *sub, const struct store_position *pos,
                            struct store_msg *const *msgs, uint32_t count)
{
    struct session *s = sub->owner;
    uint32_t hole = log_count_while(msgs, count, false), i = 0, more = 1, spent = 1;
    /* A feed may have been read further without a message for this channel. */
    if (count == 0 && sub->seq < pos->seq) sub_skip_to(sub, sub->epoch, pos->seq);
    for (; i < hole && more > 0 && sub_has_room(sub, msgs[i]); i++) {
        more = catch_up_by(sub, msgs[i], pos->epoch);
        spent += more;
    }
    if (sub->seq >= pos->seq) sub_set_state(sub, CURSOR_LIVE);
    if (more == 0) {
        session_close(s, HUB_CLOSE_UNSUITED);
    } else if (i == hole && hole < count) {
        step_over(sub, msgs[hole]);
    }
    for (uint32_t k = 0; k < count; k++)
        store_msg_unref(msgs[k]);
    return spent;
}

static struct sub_gap gap_before_newest(const struct sub *sub, const struct log_span *span)
{
    struct sub_gap gap = sub_gap_of(span);
    if (gap.to > sub_after_gap(sub, &span->pos)) gap.to = sub_after_gap(sub, &span->pos);
    return gap;
}

static uint32_t read_log(struct sub *sub, uint32_t max)
{
    struct hub *h = sub->owner->hub;
    const struct log_source *source = sub->channel->log.source;
    struct store_msg *msgs[HUB_PUMP_MAX];
    struct log_query q = sub_query(sub);
    struct log_span span = {0};
    q.newest_only = sub_needs_only_newest(sub);
    if (max > HUB_PUMP_MAX) max = HUB_PUMP_MAX;
    h->ops.log_lock(h->ops.ctx, q.group);
    bool readable = h->ops.readable(h->ops.ctx);
    if (readable && sub->owed.conflated && q.newest_only) q.seq = conflate_skip(source, &q);
    enum log_verdict verdict = readable ? source->ops->locate(source, &q, &span) : LOG_RETRY;
    struct log_range next = {
        .epoch = span.pos.epoch, .after = span.next, .last = UINT64_MAX, .count_max = max};
    uint32_t count = verdict == LOG_HELD && span.pos.seq > span.next
                         ? source->ops->read(source, &q, &next, msgs)
                         : 0;
    h->ops.log_unlock(h->ops.ctx, q.group);
    if (q.seq > sub->seq) counter_add(&h->counters, COUNTER_CONFLATED, 1);
    if (verdict != LOG_MOVED && span.next > sub->seq) {
        sub_set_state(sub, CURSOR_LOG);
        sub_skip_to(sub, sub->epoch, span.next);
    }
    if (verdict == LOG_FETCH_FIRST && !RULE(OVERTAKEN_CURSOR_BACKFILLS)) verdict = LOG_GAP;
    switch (verdict) {
    case LOG_HELD: sub_set_state(sub, CURSOR_LOG); return send_logged(sub, &span.pos, msgs, count);
    case LOG_FETCH_FIRST: return catch_up_from_source(sub, max);
    case LOG_MOVED: follow_move(sub, &span); return 1;
    case LOG_GAP: lose(sub, gap_before_newest(sub, &span)); return 1;
    case LOG_RETRY:
        sub_set_state(sub, CURSOR_LIVE);
        return 1;               /* a resync follows when the log is known */
    case LOG_SYNC_FIRST: break; /* a cursor that has been placed needs none */
    }
    DUN_UNREACHABLE();
}

uint32_t sub_catch_up(struct sub *sub, uint32_t max)
{
    DUN_ASSERT(sub->state == CURSOR_VALUES || sub->state == CURSOR_PAGES ||
               sub->state == CURSOR_LOG);
    DUN_ASSERT(max != 0 && !pager_waits(sub->extra->pager));
    if (sub_is_in_round(sub)) return round_catch_up(sub, max);
    if (sub->state == CURSOR_VALUES) return batch_catch_up(sub, max);
    if (sub->state == CURSOR_PAGES || !sub->owed.batches) return read_log(sub, max);
    if (!sub->channel->is_part) return batch_catch_up(sub, max);
    /* A part has no round to fall back on. Where its log fails, it goes on like any cursor of a feed. */
    uint32_t spent = batch_plan_part(sub);
    return spent + (sub->state == CURSOR_VALUES ? 1 : read_log(sub, 1));
}
