/* transport/hub/cursor/deliver.c: live delivery. The declarations are in channel.h.
 * The channel of a committed message is looked up once, and the message offered to each subscriber.
 * A cursor that cannot take it now falls behind, and reads it from the log later (catch_up.c). */
#include "base/assert.h"
#include "store/feed_rules.h"
#include "transport/hub/conn/flow.h"
#include "transport/hub/cursor/backfill.h"
#include "transport/hub/cursor/batch.h"
#include "transport/hub/cursor/coalesce.h"
#include "transport/hub/cursor/order.h"
#include "transport/hub/cursor/send.h"
#include "transport/hub/log/expiry.h"
#include "transport/hub/log/log.h"
#include "transport/hub/options.h"

#include <stdlib.h>

enum {
    /* Messages that follow each other in a channel are encoded into one piece, and cost each
     * subscriber as much as one. */
    RUN_MAX = 64,
    RUN_BYTES_MAX = 16 << 10,
    RUN_SUBSCRIBERS_MIN = 4,
    /* Beyond so many messages in one batch, ordered cursors fall behind, and read their logs. */
    DEFERRED_MAX = 16384
};

/* ---- one cursor ---- */

/* Sends a message as it is committed, to many at once. This may end the subscription. */
static void send_live(struct sub *sub, struct store_msg *m, struct hub_encoded *encoded)
{
    const struct hub_encoding *by = sub_encoding(sub);
    const struct store_msg *last = sub->channel->last;
    DUN_ASSERT(sub->state == CURSOR_LIVE || sub_is_plain(sub));
    DUN_ASSERT(m->seq > sub->seq || m->epoch != sub->epoch);
    if (!send_passes_filter(sub, m, encoded)) {
        sub_skip_to(sub, m->epoch, m->seq);
        return;
    }
    if (sub->owner->proto->begin_message != NULL) {
        (void)send_by_protocol(sub, m, m->epoch, encoded);
        return;
    }
    if (by->changes != NULL && sub->based && last != NULL && last->seq == m->prev_seq &&
        last->epoch == m->epoch && sub->seq == last->seq)
        by = by->changes;
    if (!send_encoded(sub, m, m->epoch, by, hub_encoded(encoded, by, sub->owed.numbers)))
        session_close(sub->owner, HUB_CLOSE_UNSUITED);
}

/* No log holds such messages for a client, so it gets room for as many large ones as usual ones. */
static uint32_t room_without_history(const struct session *s)
{
    uint32_t times = hub_max_message_size(s->hub->options) / DUN_PAYLOAD_DEFAULT;
    return session_out_room(s, SESSION_OUT_MAX) * (times > 1 ? times : 1);
}

/* A message with skip_history is in no log, so it cannot wait there. It leaves the cursor
 * where it is, and overtakes the messages that a slow client has yet to read from the log. */
static void offer_unlogged(struct sub *sub, struct store_msg *m, struct hub_encoded *encoded)
{
    struct session *s = sub->owner;
    const struct hub_encoding *by = sub_encoding(sub);
    if (s->quiet || !send_passes_filter(sub, m, encoded)) return;
    if (s->blocked && s->out_bytes > room_without_history(s)) {
        send_too_slow(s);
    } else if (!send_encoded(sub, m, sub->epoch, by, hub_encoded(encoded, by, false))) {
        session_close(s, HUB_CLOSE_UNSUITED);
    }
}

/* Would sub_offer() send every message of a run from @first on, in the bytes that others get? */
static bool takes_run(const struct sub *sub, const struct store_msg *first)
{
    const struct session *s = sub->owner;
    const struct sub_extra *x = sub->extra;
    const struct hub_encoding *by = sub_encoding(sub);
    if (x->filter != NULL || x->parts != NULL || sub->owed.conflated || s->proto->may_send != NULL)
        return false;
    if (s->proto->begin_message != NULL) return false;
    if (by->precede != NULL || by->changes != NULL || s->quiet || s->blocked) return false;
    return sub->state == CURSOR_LIVE && sub->epoch == first->epoch && first->prev_seq <= sub->seq &&
           sub->seq < first->seq;
}

/* Empty if the encoding cannot carry one of the messages. */
static struct dun_blob *encode_run(const struct sub *sub, struct store_msg *const *run,
                                   uint32_t count)
{
    const struct hub_encoding *by = sub_encoding(sub);
    struct dun_buf b = {0};
    dun_blob_begin(&b, count * (run[0]->channel_len + run[0]->data.len + SEND_AROUND));
    size_t empty = b.len;
    for (uint32_t i = 0; i < count; i++) {
        size_t before = b.len;
        by->message(by, sub->owner->hub, run[i], NULL, run[i]->epoch, sub->owed.numbers, &b);
        sub->owner->hub->encoded++;
        if (b.len > before) continue;
        b.len = empty;
        break;
    }
    return dun_blob_take(&b);
}

static bool send_run(struct sub *sub, struct store_msg *const *run, uint32_t count,
                     struct hub_encoded *encoded)
{
    struct session *s = sub->owner;
    struct dun_blob **blob = hub_encoded(encoded, sub_encoding(sub), sub->owed.numbers);
    if (*blob == NULL) *blob = encode_run(sub, run, count);
    uint32_t len = (*blob)->len;
    if (len == 0 || s->out_bytes + len > session_out_room(s, SEND_SOFT_MAX)) return false;
    sub->seq = run[count - 1]->seq;
    sub->based = true;
    send_bytes(s, *blob);
    counter_add(&s->hub->counters, COUNTER_DELIVERED, count);
    return true;
}

/* A run: messages of one channel and epoch, each the next after the one before, and no holes. Gives
 * it as one piece to the subscribers of @c that take all of it as it is. false: there are others,
 * so offer each message too; those that have the run ignore it. */
static bool sub_offer_run(struct hub_channel *c, struct store_msg *const *run, uint32_t count)
{
    DUN_ASSERT(count > 1 && count <= RUN_MAX && run[count - 1]->epoch == run[0]->epoch);
    struct hub_encoded encoded = {0};
    bool all = true;
    DUN_LIST_EACH (sub, &c->subs, struct sub, in_channel)
        if (!takes_run(sub, run[0]) || !send_run(sub, run, count, &encoded)) all = false;
    hub_encoded_deinit(&encoded);
    return all;
}

static void offer_plain(struct sub *sub, struct store_msg *m, struct hub_encoded *encoded)
{
    struct session *s = sub->owner;
    if (log_is_hole(m) || s->quiet) {
        sub_skip_to(sub, m->epoch, m->seq);
    } else if (m->prev_seq > sub->seq && sub->owed.dense) {
        sub_fall_behind(sub); /* the messages that follow a snapshot come before its hub_resync() */
    } else if (s->blocked && s->out_bytes > room_without_history(s)) {
        send_too_slow(s);
    } else {
        send_live(sub, m, encoded);
    }
}

/* Behind a proxy, only the client can tell that its link is slow. So a conflated cursor is under flow
 * control even while it is live. Returns false if @m must wait. This may end the subscription. */
static bool send_conflated(struct sub *sub, struct store_msg *m, struct hub_encoded *encoded)
{
    struct session *s = sub->owner;
    if (s->extra->flow == NULL) flow_begin(s, 0);
    if (!send_window_admits(sub, m)) return false;
    if (m->prev_seq > sub->seq) counter_add(&s->hub->counters, COUNTER_CONFLATED, 1);
    send_live(sub, m, encoded);
    if (s->phase == SESSION_OPEN) flow_sent(s, m->channel_len + flow_bytes_of(m));
    return true;
}

/* @m may be the cursor's next. */
static void sub_offer(struct sub *sub, struct store_msg *m, struct hub_encoded *encoded)
{
    struct session *s = sub->owner;
    if (m->seq == 0) {
        offer_unlogged(sub, m, encoded);
        return;
    }
    if (sub->state == CURSOR_PAGES) backfill_offer(backfill_of(sub), m);
    if (sub->state == CURSOR_VALUES) sub->extra->pager->news = true;
    /* A client that gets no gaps knows of no epochs, so only the seqs have to adjoin. No log keeps @m
     * for a plain cursor, so that takes it even if it has yet to compare with the log. */
    bool follows = !sub->owed.gaps && m->prev_seq == sub->seq && sub->owed.dense;
    if (sub->state != CURSOR_LIVE && !(follows && sub_is_plain(sub))) return;
    if (m->epoch == sub->epoch && m->seq <= sub->seq) return;
    if (sub_is_plain(sub)) {
        offer_plain(sub, m, encoded);
        return;
    }
    /* A cursor that is not behind was offered every message, so it knows better than a guess. */
    bool adjoins = m->prev_seq <= sub->seq ||
                   (m->prev_guessed && !hub_log_has_skipped(s->hub, &sub->channel->log));
    /* A conflated cursor may skip, but not in a pattern, which has other channels. */
    adjoins |= sub->owed.conflated && !log_is_hole(m) && !m->is_alias;
    bool next = (follows || (m->epoch == sub->epoch && adjoins)) && !log_is_hole(m);
    uint32_t max = sub->channel->history ? send_room(sub) : room_without_history(s);
    bool room = !s->quiet && s->out_bytes < max && (!s->blocked || !sub->channel->history);
    room = next && room && send_protocol_admits(sub, m);
    if (room && !sub->owed.conflated) {
        send_live(sub, m, encoded);
        return;
    }
    if (room && send_conflated(sub, m, encoded)) return;
    /* If the log drops @m too, the backfill begins there, and not at an old idle position. */
    if (!sub->owed.dense && m->epoch == sub->epoch && adjoins)
        sub_skip_to(sub, sub->epoch, m->seq - 1);
    sub_fall_behind(sub);
}

/* An edge's notice (store/msg.h), which may end the subscription. */
static void sub_take_notice(struct sub *sub, const struct store_msg *notice)
{
    DUN_ASSERT(store_msg_is_notice(notice));
    if (sub->state == CURSOR_PLACING) return;
    if (notice->kind == STORE_MSG_LAG) {
        if (sub_is_ordered(sub)) sub_fall_behind(sub);
        return;
    }
    if (notice->kind == STORE_MSG_MISSED) {
        if (!sub->owner->quiet) sub_interrupt(sub, HUB_GAP_EXPIRED);
        return;
    }
    if (notice->kind == STORE_MSG_PASSED) {
        if (sub->state == CURSOR_LIVE && sub->epoch == notice->epoch &&
            sub->seq >= notice->prev_seq && sub->seq < notice->passed_seq)
            sub_skip_to(sub, sub->epoch, notice->passed_seq);
        return;
    }
    bool same_epoch = notice->epoch == sub->epoch, skips = notice->prev_seq > sub->seq;
    /* The log may be ahead of this worker, so a cursor that has lost nothing must not read it: without
     * history it would find a gap. But only the log shows whether a feed's key has been elsewhere. */
    bool may_have_moved = sub->owed.moves && !sub_is_plain(sub) && RULE(RETURN_IS_JUMP);
    if (same_epoch && !skips && !may_have_moved) return;
    if (!same_epoch && sub_is_plain(sub) && sub->state == CURSOR_LIVE &&
        (!sub->owed.dense || !skips))
        sub_skip_to(sub, notice->epoch, notice->prev_seq);
    else
        sub_fall_behind(sub);
}

/* ---- all cursors of a channel ---- */

static void offer_to_each(struct hub *h, struct hub_channel *c, struct store_msg *m)
{
    struct hub_encoded encoded = {0};
    bool may_defer =
        h->order.cursors != 0 && h->order.deferred.len < DEFERRED_MAX * sizeof(struct store_msg *);
    bool defers = false;
    /* An offer may end this subscription, never another. */
    DUN_LIST_EACH_SAFE (sub, &c->subs, struct sub, in_channel) {
        if (sub->state == CURSOR_PLACING) continue;
        if (may_defer && sub_is_ordered(sub) && sub->owner->sub_count > 1)
            defers = true;
        else
            sub_offer(sub, m, &encoded);
    }
    hub_encoded_deinit(&encoded);
    if (defers)
        dun_buf_add(&h->order.deferred, &(struct store_msg *){store_msg_ref(m)},
                    sizeof(struct store_msg *));
}

static struct dun_slice channel_of(const struct store_msg *m)
{
    return dun_slice(m->channel, m->channel_len);
}

/* Not a hole, nor a message that is in no log. */
static bool moves_cursor(const struct store_msg *m)
{
    return m->seq != 0 && !log_is_hole(m);
}

static bool fits_in_run(const struct hub *h, const struct store_msg *m)
{
    return moves_cursor(m) && !store_msg_deletes(m) && !hub_msg_has_expired(h, m);
}

/* How many of @msgs form a run, see sub_offer_run(); 1: the first stands alone. */
static uint32_t run_length(const struct hub *h, struct store_msg *const *msgs, uint32_t count)
{
    size_t bytes = store_msg_payload_bytes(msgs[0]);
    uint32_t n = 1;
    if (!fits_in_run(h, msgs[0])) return 1;
    for (; n < count && n < RUN_MAX; n++) {
        const struct store_msg *m = msgs[n], *before = msgs[n - 1];
        bytes += store_msg_payload_bytes(m);
        if (bytes > RUN_BYTES_MAX || !fits_in_run(h, m) || m->epoch != before->epoch ||
            m->prev_seq != before->seq || !dun_slice_eq(channel_of(m), channel_of(before)))
            break;
    }
    return n;
}

/* @msgs are one message or a run. This may free @c. */
static void offer_to_all(struct hub *h, struct hub_channel *c, struct store_msg *const *msgs,
                         uint32_t n)
{
    for (uint32_t i = 0; i < n; i++)
        coalesce_message(h, c, store_msg_payload_bytes(msgs[i]));
    bool keeps_last = c->ns->allowed_delta_types != 0 && !c->is_part;
    bool done = n > 1 && sub_offer_run(c, msgs, n);
    for (uint32_t i = 0; i < n && c != NULL; i++) {
        if (!done) {
            offer_to_each(h, c, msgs[i]);
            if (i + 1 == n && !keeps_last) break;
            c = hub_find(h, channel_of(msgs[i])); /* it ends with its subscriptions */
        }
        if (c != NULL && keeps_last && msgs[i]->seq != 0) hub_channel_keep_last(h, c, msgs[i]);
    }
    h->coalesce.holding = false;
}

/* Delivers the first of @msgs, or a run from there on. Returns their number. */
static uint32_t deliver(struct hub *h, struct store_msg *const *msgs, uint32_t count)
{
    struct hub_channel *c = hub_find(h, channel_of(msgs[0]));
    if (c == NULL || c->has_parts) return 1; /* a key may look like a wildcard */
    if (msgs[0]->kind == STORE_MSG_WATERMARK) return 1;
    if (store_msg_is_notice(msgs[0])) {
        DUN_LIST_EACH_SAFE (sub, &c->subs, struct sub, in_channel)
            sub_take_notice(sub, msgs[0]);
        return 1;
    }
    uint64_t interval_ms = c->ns->conflation_ms;
    bool timed = interval_ms > HUB_CONFLATION_SLOW && c->history && moves_cursor(msgs[0]);
    if (timed && conflate_holds(&h->conflation, c, (uint32_t)(c->ns - h->options->namespaces),
                                interval_ms, h->now_us)) {
        if (c->has_rounds) batch_collect(h, c, msgs[0]);
        return 1;
    }
    if (timed) (void)batch_note_busy(h, c, msgs[0]);
    uint32_t n = timed || c->sub_count < RUN_SUBSCRIBERS_MIN ? 1 : run_length(h, msgs, count);
    offer_to_all(h, c, msgs, n);
    return n;
}

static void deliver_to_patterns(struct hub *h, struct store_msg *const *msgs, uint32_t count)
{
    struct tree_commits commits = {.msgs = msgs, .count = count};
    struct store_msg *const *aliases;
    for (uint32_t n; (n = tree_reader_match(&h->sources.trees, &commits, &aliases)) != 0;)
        for (uint32_t i = 0; i < n;)
            i += deliver(h, aliases + i, n - i);
}

static int by_offset(const void *a, const void *b)
{
    uint64_t x = (*(struct store_msg *const *)a)->seq, y = (*(struct store_msg *const *)b)->seq;
    return (x > y) - (x < y);
}

/* See (2) of order.h. A cursor that has had its offer already ignores this one. */
static void offer_deferred(struct hub *h)
{
    struct store_msg **msgs = (struct store_msg **)(void *)h->order.deferred.data;
    size_t count = h->order.deferred.len / sizeof(struct store_msg *);
    qsort((void *)msgs, count, sizeof(struct store_msg *), by_offset);
    for (size_t i = 0; i < count; i++) {
        struct hub_channel *c = hub_find(h, channel_of(msgs[i]));
        struct hub_encoded encoded = {0};
        for (struct sub *sub = sub_first_in(c), *next; sub != NULL; sub = next) {
            next = sub_next_in_channel(sub);
            if (sub->state != CURSOR_PLACING && sub_is_ordered(sub))
                sub_offer(sub, msgs[i], &encoded);
        }
        hub_encoded_deinit(&encoded);
        store_msg_unref(msgs[i]);
    }
    h->order.deferred.len = 0;
}

void hub_deliver(struct hub *h, struct store_msg *const *msgs, uint32_t count)
{
    if (h->channels.by_name.count == 0 || count == 0) return;
    for (uint32_t i = 0; i < count;)
        i += deliver(h, msgs + i, count - i);
    if (!msgs[0]->is_alias)
        deliver_to_patterns(h, msgs, count); /* an alias matches no further pattern */
    if (h->order.cursors != 0) order_advance(h, msgs, count);
    if (h->order.deferred.len != 0) offer_deferred(h);
}

/* Lets the cursors of @c catch up unless they are at the end of the log. With @offered_all, they have
 * been offered every message that this peer has read, so only those before that part have to. */
static void compare_cursors(struct hub *h, struct hub_channel *c, bool offered_all)
{
    struct log_query q = hub_log_query(&c->log, hub_channel_name(c));
    struct log_span span;
    (void)hub_log_locate(h, &c->log, &q, &span);
    DUN_LIST_EACH (sub, &c->subs, struct sub, in_channel) {
        /* An edge may learn that a key was in another partition before it has the next message. */
        bool at_end = sub->seq == span.pos.seq && sub->seq >= span.pos.moved_seq;
        bool level = offered_all ? sub->seq >= span.read_from : at_end;
        if (sub->epoch != span.pos.epoch || !level || sub_is_ordered(sub)) sub_fall_behind(sub);
    }
}

uint64_t hub_conflate(struct hub *h)
{
    for (struct hub_channel *c; (c = conflate_next_due(&h->conflation, h->now_us)) != NULL;) {
        if (batch_end_window(h, c)) continue;
        struct log_query q = hub_log_query(&c->log, hub_channel_name(c));
        h->ops.log_lock(h->ops.ctx, q.group);
        struct store_msg *m =
            h->ops.readable(h->ops.ctx) ? conflate_newest(c->log.source, &q) : NULL;
        h->ops.log_unlock(h->ops.ctx, q.group);
        if (m != NULL)
            offer_to_all(h, c, &m, 1);
        else
            compare_cursors(h, c, false); /* they fetch it, or learn that it is gone */
        store_msg_unref(m);
    }
    return conflate_wait_us(&h->conflation, h->now_us);
}

void hub_resync(struct hub *h, const bool groups[DUN_GROUPS_MAX])
{
    if (groups[h->order.group]) order_resync(h);
    for (uint32_t g = 0; g < h->options->group_count; g++)
        if (groups[g]) hub_log_resync(h, g);
    for (struct hub_channel *c = hub_next(h, NULL); c != NULL; c = hub_next(h, c))
        if (groups[c->log.group]) compare_cursors(h, c, false);
}

void hub_feeds_changed(struct hub *h)
{
    for (struct hub_channel *c = hub_next(h, NULL); c != NULL; c = hub_next(h, c))
        if (c->log.source->standalone) compare_cursors(h, c, true);
}

void hub_missed(struct hub *h, const struct store_missed *missed)
{
    static const struct store_msg notice = {.kind = STORE_MSG_MISSED};
    struct dun_buf names = {0};
    for (const struct hub_channel *c = hub_next(h, NULL); c != NULL; c = hub_next(h, c))
        if (!c->log.source->sparse &&
            store_missed_has(missed, store_skip_slot(c->log.group, hub_channel_name(c))))
            hub_note_channel(&names, c);
    for (struct hub_channel *c; (c = hub_pop_noted(h, &names)) != NULL;)
        DUN_LIST_EACH_SAFE (sub, &c->subs, struct sub, in_channel)
            sub_take_notice(sub, &notice);
}
