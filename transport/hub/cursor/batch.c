/* transport/hub/cursor/batch.c: see the header. */
#include "transport/hub/cursor/batch.h"

#include "base/assert.h"
#include "transport/hub/conn/flow.h"
#include "transport/hub/cursor/parts.h"
#include "transport/hub/cursor/round.h"
#include "transport/hub/cursor/send.h"
#include "transport/hub/log/expiry.h"

enum {
    STRETCH_MAX = 4096,       /* messages of a log that one cursor reads for a batch */
    PART_STRETCH_MAX = 16384, /* likewise for a part, which has no round to fall back on */
    READS_PER_UNIT = 8        /* of these, that take as long as sending one */
};

/* The cursor is to send the messages of @b after @seq. */
static void take_batch(struct round *r, struct pages *b, uint64_t seq)
{
    DUN_ASSERT(r->kind == LOG_NO_ROUND && r->pager.pages == NULL);
    DUN_ASSERT(b->from <= r->sub->seq);
    uint32_t low = 0, high = b->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (b->msgs[middle]->seq > seq)
            high = middle;
        else
            low = middle + 1;
    }
    r->pager.pages = b;
    r->at = low;
    r->pager.news = false;
}

/* The cursor has room for @m. */
static uint32_t send_early(struct sub *sub, struct store_msg *m, struct hub_encoded *encoded)
{
    bool passes = m->prev_seq > sub->seq;
    struct store_msg *copy = passes ? store_msg_alias(m, hub_channel_name(sub->channel)) : NULL;
    if (passes) copy->seq = 0;
    uint32_t spent = sub_send(sub, passes ? copy : m, m->epoch,
                              hub_encoded(encoded, sub_encoding(sub), !passes));
    store_msg_unref(copy);
    return spent;
}

/* Lets the live @sub catch up with the @early messages after @seq. */
static void follow_early(struct sub *sub, struct pages *early, uint64_t seq)
{
    bool usable = !early->emptied && early->epoch == sub->epoch;
    if (usable && early->msgs[early->count - 1]->seq <= seq) return;
    sub_fall_behind(sub);
    /* A poll would get them again, for lack of an offset. So it reads the log, and takes all. */
    if (!usable || parts_whole_of(sub)->polls) return;
    early->refs++;
    take_batch(round_get(sub), early, seq);
    round_of(sub)->is_early = true;
}

static uint32_t send_early_batch(struct round *r, uint32_t max)
{
    const struct pages *b = r->pager.pages;
    uint32_t spent = 1;
    for (; r->at < b->count && spent <= max && sub_has_room(r->sub, b->msgs[r->at]); r->at++) {
        struct hub_encoded encoded = {0};
        if (!sub_wants(r->sub, b->msgs[r->at])) continue;
        spent += send_early(r->sub, b->msgs[r->at], &encoded);
        hub_encoded_deinit(&encoded);
    }
    /* After news, newer messages may have replaced the rest. */
    if (r->at >= b->count || r->pager.news)
        sub_set_state(r->sub, b->emptied || r->pager.news ? CURSOR_LOG : CURSOR_LIVE);
    return spent;
}

static uint32_t send_batch(struct round *r, uint32_t max)
{
    struct sub *sub = r->sub;
    struct pages *b = r->pager.pages;
    uint32_t spent = 1;
    for (; r->at < b->count && spent <= max && sub_has_room(sub, b->msgs[r->at]); r->at++) {
        if (!sub_wants(sub, b->msgs[r->at])) continue;
        if (b->msgs[r->at]->prev_seq > sub->seq)
            counter_add(&sub->owner->hub->counters, COUNTER_CONFLATED, 1);
        spent +=
            sub_send(sub, b->msgs[r->at], b->epoch, pages_encoded(b, sub_encoding(sub), r->at));
    }
    if (r->at < b->count) return spent;
    if (!b->emptied) sub_skip_to(sub, b->epoch, b->to);
    sub_set_state(sub, b->emptied || r->pager.news ? CURSOR_LOG : CURSOR_LIVE);
    const struct conflate_held *held = conflate_held(&sub->owner->hub->conflation, sub->channel);
    if (sub->state == CURSOR_LIVE && held != NULL && held->early != NULL)
        follow_early(sub, held->early, sub->seq);
    return spent;
}

/* Reads the log from q->seq to its end, or a little beyond STRETCH_MAX messages. Returns their
 * number. The caller holds the group's lock. */
static uint32_t collect_stretch(struct sub *sub, const struct log_query *q,
                                struct collector **collector)
{
    const struct log_source *source = sub->channel->log.source;
    struct store_msg *msgs[HUB_PUMP_MAX];
    struct log_range next = {
        .epoch = q->epoch, .after = q->seq, .last = UINT64_MAX, .count_max = HUB_PUMP_MAX};
    uint32_t total = 0, count = HUB_PUMP_MAX;
    for (; count == HUB_PUMP_MAX && total <= STRETCH_MAX; total += count) {
        count = source->ops->read(source, q, &next, msgs);
        for (uint32_t i = 0; i < count; store_msg_unref(msgs[i++])) {
            collector_add(sub->owner->hub, collector, msgs[i]);
            next.after = msgs[i]->seq;
        }
    }
    return total;
}

/* Decides how a conflated cursor that is behind goes on. Returns the work done. */
static uint32_t plan(struct sub *sub)
{
    struct hub *h = sub->owner->hub;
    const struct log_source *source = sub->channel->log.source;
    struct round *r = round_get(sub);
    struct log_query q = sub_query(sub);
    struct log_span span = {0};
    struct collector *collector = NULL;
    h->ops.log_lock(h->ops.ctx, q.group);
    enum log_verdict verdict =
        h->ops.readable(h->ops.ctx) ? source->ops->locate(source, &q, &span) : LOG_RETRY;
    bool held = verdict == LOG_HELD && (span.pos.seq >= r->floor || sub->seq >= r->floor);
    uint32_t read = held ? collect_stretch(sub, &q, &collector) : 0;
    h->ops.log_unlock(h->ops.ctx, q.group);
    struct pages *b = collector_finish(h, &collector);
    if (held && read <= STRETCH_MAX && b != NULL && b->from <= sub->seq) {
        take_batch(r, b, sub->seq);
        b->epoch = sub->epoch;
        return 1 + read / READS_PER_UNIT;
    }
    pages_unref(b);
    if (verdict == LOG_GAP) {
        sub_interrupt(sub, sub_gap_of(&span).reason);
    } else if (verdict == LOG_RETRY) {
        pager_retry_later(&r->pager);
    } else if (held && read == 0) {
        sub_set_state(sub, CURSOR_LIVE);
    } else {
        uint64_t end = log_end(&span.pos) > r->floor ? log_end(&span.pos) : r->floor;
        counter_add(&h->counters, COUNTER_CONFLATED, 1);
        (void)round_begin(sub, LOG_ROUND_NEWEST, sub->epoch, sub->seq,
                          end > sub->seq ? end : sub->seq);
    }
    return 1 + read / READS_PER_UNIT;
}

/* Collects the log of a part after its cursor, up to a hole. Returns the number of messages read, and
 * sets *@rest if the log has more. The thread that reads Kafka waits for the lock, so it is held briefly. */
static uint32_t collect_part(struct sub *part, struct collector **collector, bool *rest)
{
    struct hub *h = part->owner->hub;
    const struct log_source *source = part->channel->log.source;
    struct store_msg *msgs[HUB_PUMP_MAX];
    struct log_query q = sub_query(part);
    struct log_span span;
    uint32_t total = 0, count, sound;
    do {
        struct log_range next = {
            .epoch = q.epoch, .after = q.seq, .last = UINT64_MAX, .count_max = HUB_PUMP_MAX};
        h->ops.log_lock(h->ops.ctx, q.group);
        bool held =
            h->ops.readable(h->ops.ctx) && source->ops->locate(source, &q, &span) == LOG_HELD;
        count = held ? source->ops->read(source, &q, &next, msgs) : 0;
        h->ops.log_unlock(h->ops.ctx, q.group);
        sound = log_count_while(msgs, count, false);
        for (uint32_t i = 0; i < count; store_msg_unref(msgs[i++])) {
            if (i >= sound) continue;
            collector_add(h, collector, msgs[i]);
            q.seq = msgs[i]->seq;
        }
        total += sound;
        *rest = !held || sound < count || count == HUB_PUMP_MAX;
    } while (sound == HUB_PUMP_MAX && total < PART_STRETCH_MAX);
    return total;
}

uint32_t batch_plan_part(struct sub *part)
{
    struct collector *collector = NULL;
    bool rest = false;
    DUN_ASSERT(part->state == CURSOR_LOG);
    uint32_t read = collect_part(part, &collector, &rest);
    struct pages *b = collector_finish(part->owner->hub, &collector);
    if (b != NULL && b->from <= part->seq) {
        take_batch(round_get(part), b, part->seq);
        part->extra->pager->news = rest;
    } else {
        pages_unref(b);
    }
    return read / READS_PER_UNIT;
}

uint32_t batch_catch_up(struct sub *sub, uint32_t max)
{
    struct round *r = round_of(sub);
    DUN_ASSERT(r != NULL || (sub->state == CURSOR_LOG && sub->owed.batches));
    if (r == NULL || r->pager.pages == NULL) return plan(sub);
    if (sub->owner->extra->flow == NULL) flow_begin(sub->owner, 0);
    return r->is_early ? send_early_batch(r, max) : send_batch(r, max);
}

/* ---- intervals ---- */

bool batch_note_busy(struct hub *h, const struct hub_channel *c, const struct store_msg *m)
{
    return m->is_alias &&
           conflate_note_busy(&h->conflation, c, hub_hash(h, store_msg_origin(m)), h->now_us);
}

/* Returns false if @m has to wait after all. */
static bool add_early(struct hub *h, struct conflate_held *held, struct store_msg *m)
{
    struct pages *p = held->early;
    if (h->pages.rounds.bytes >= h->pages.rounds.bytes_max ||
        (p != NULL && (p->emptied || p->epoch != m->epoch || p->msgs[p->count - 1]->seq >= m->seq)))
        return false;
    if (p == NULL) p = held->early = pages_create(&h->pages.rounds);
    p->epoch = m->epoch;
    pages_append(p, m);
    return true;
}

void batch_collect(struct hub *h, struct hub_channel *c, struct store_msg *m)
{
    struct conflate_held *held = conflate_held(&h->conflation, c);
    struct hub_encoded encoded = {0};
    collector_add(h, &held->collector, m);
    if (!batch_note_busy(h, c, m) || hub_hides(h, c->ns, m) || !add_early(h, held, m)) return;
    collector_leave_out(h, held->collector, m);
    DUN_LIST_EACH (sub, &c->subs, struct sub, in_channel) {
        struct session *s = sub->owner;
        if (sub->state != CURSOR_LIVE || (sub->epoch == m->epoch && sub->seq >= m->seq)) continue;
        if (s->extra->flow == NULL) flow_begin(s, 0);
        if (sub->epoch == m->epoch && !parts_whole_of(sub)->polls && !s->quiet && !s->blocked &&
            sub_has_room(sub, m))
            (void)send_early(sub, m, &encoded);
        else
            follow_early(sub, held->early, m->seq - 1);
    }
    hub_encoded_deinit(&encoded);
}

static void offer_batch(struct hub_channel *c, struct pages *b)
{
    DUN_LIST_EACH (sub, &c->subs, struct sub, in_channel) {
        bool in_epoch = sub->epoch == b->epoch;
        if (in_epoch && sub->seq >= b->to) continue;
        bool takes = sub->state == CURSOR_LIVE && in_epoch && b->from <= sub->seq;
        sub_fall_behind(sub);
        if (!takes) continue;
        b->refs++;
        take_batch(round_get(sub), b, sub->seq);
    }
}

bool batch_end_window(struct hub *h, struct hub_channel *c)
{
    struct conflate_held *held = conflate_held(&h->conflation, c);
    if (held == NULL || held->collector == NULL) return false;
    pages_unref(held->early);
    held->early = NULL;
    struct pages *b = collector_finish(h, &held->collector);
    for (uint32_t i = 0; i < b->count; i++)
        (void)batch_note_busy(h, c, b->msgs[i]);
    offer_batch(c, b);
    pages_unref(b);
    return true;
}
