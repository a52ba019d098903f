/* transport/hub/cursor/sub.c: a subscription is a cursor.
 * Why: the log of the channel is the send queue of every subscriber. A slow one costs no memory,
 * and a resume after a reconnect is the same read as catching up.
 * (1) seq is the last message that was added to the client's output, in epoch.
 * (2) The cursor is placed (resume.c) after the subscription is registered, by this peer's own
 *     log, so a message that is committed meanwhile is either before the cursor or offered. A
 *     position that the log cannot place waits for a read barrier (wait.h).
 * (3) A channel without history has no log. Its messages wait in the output, up to
 *     session_out_room(); then the client is too slow (HUB_CLOSE_SLOW).
 * (4) If this peer has missed messages and no gap can say so, the subscription ends.
 * (5) A conflated cursor skips messages only on its way to a newer one. */
#include "transport/hub/cursor/cursor.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/feed_rules.h"
#include "transport/codec/filter.h"
#include "transport/hub/conn/flow.h"
#include "transport/hub/cursor/backfill.h"
#include "transport/hub/cursor/parts.h"
#include "transport/hub/cursor/round_state.h"
#include "transport/hub/cursor/shown.h"
#include "transport/hub/log/log.h"
#include "transport/hub/options.h"

enum {
    FILTER_UNIT = 128,       /* bytes of filter and tags that cost as much as encoding a message */
    AROUND = 160,            /* what an encoding adds to the texts of a message, usually */
    PARTS_ADVANCE_MS = 5000, /* between two looks at how far the idle parts of a pattern may move */
    OUT_SOFT_MAX = 256 * 1024 /* unsent bytes above which a cursor waits */
};

static const struct sub_extra no_extra;

struct sub_extra *sub_extra(struct sub *sub)
{
    if (sub->extra == &no_extra) sub->own_extra = dun_calloc(1, sizeof *sub->own_extra);
    return sub->own_extra;
}

void sub_trim_extra(struct sub *sub)
{
    if (sub->extra == &no_extra || memcmp(sub->extra, &no_extra, sizeof no_extra) != 0) return;
    dun_free(sub->own_extra);
    sub->extra = &no_extra;
}

void sub_unpark(struct sub *sub)
{
    if (sub->extra->parked == NULL) return;
    wait_leave(sub->extra->parked);
    dun_free(sub->extra->parked);
    sub_extra(sub)->parked = NULL;
    sub_trim_extra(sub);
}

void sub_end_backfill(struct sub *sub)
{
    if (sub->extra->backfill == NULL) return;
    backfill_destroy(sub->owner->hub, sub->extra->backfill);
    sub_extra(sub)->backfill = NULL;
    sub_trim_extra(sub);
}

void sub_end_round(struct sub *sub)
{
    if (sub->extra->round == NULL) return;
    round_destroy(sub->owner->hub, sub->extra->round);
    sub_extra(sub)->round = NULL;
    sub_trim_extra(sub);
}

void sub_set_delivery(struct sub *sub, struct dun_slice filter, const struct hub_encoding *encoding)
{
    if (filter.len > 0) dun_blob_set(&sub_extra(sub)->filter, filter);
    if (filter.len > 0) sub->conflated = false; /* the newest message may not pass it */
    if (encoding != NULL) sub_extra(sub)->encoding = encoding;
}

void sub_renew(struct sub *sub, const struct sub_options *o)
{
    if (sub->extra == &no_extra && o->expires_s == 0 && o->chan_info.len == 0) return;
    sub_extra(sub)->expires_s = o->expires_s;
    dun_blob_set(&sub_extra(sub)->chan_info, o->chan_info);
    sub_trim_extra(sub);
}

void sub_drop_data(struct sub *sub)
{
    if (sub->extra->data == NULL) return;
    dun_blob_set(&sub_extra(sub)->data, dun_slice("", 0));
    sub_trim_extra(sub);
}

struct sub *sub_find(const struct session *s, struct dun_slice channel)
{
    for (struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub))
        if (dun_slice_eq(hub_channel_name(sub->channel), channel)) return sub;
    return NULL;
}

bool sub_any_in(const struct session *s, bool feed)
{
    for (const struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub))
        if (sub->channel->log.source->fed == feed) return true;
    return false;
}

bool sub_any_behind(const struct session *s)
{
    for (const struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub))
        if (sub_is_behind(sub)) return true;
    return false;
}

bool sub_is_beside_feeds(const struct sub *sub)
{
    const struct session *s = sub->owner;
    return s->hub->mode.feeds_only && !sub->channel->log.source->fed && sub_any_in(s, true);
}

bool sub_state_fits(const struct session *s, size_t filter, size_t info, const struct sub *renewed)
{
    if (filter + info == 0) return true;
    for (const struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub)) {
        filter += dun_blob_text(sub->extra->filter).len;
        if (sub != renewed) info += dun_blob_text(sub->extra->chan_info).len;
    }
    return filter <= SUB_FILTERS_MAX && info <= SUB_INFOS_MAX;
}

struct sub *sub_create(struct session *s, struct dun_slice channel, const struct hub_namespace *ns,
                       const struct sub_options *o)
{
    struct hub *h = s->hub;
    struct hub_channel *c = hub_channel(s, channel, ns);
    if (c == NULL) return NULL;
    struct sub *sub = dun_calloc(1, sizeof *sub);
    sub->owner = s;
    sub->channel = c;
    sub->recoverable = o->recoverable;
    sub->positioned = o->positioned;
    sub->numbered = c->history;
    sub->conflated = c->history && ns->conflation_ms != 0;
    if (sub->conflated && h->ops.limit_unsent != NULL) h->ops.limit_unsent(s, CONFLATE_UNSENT_MAX);
    sub->listed = o->listed;
    sub->announced = o->announced;
    sub->joins = o->joins;
    sub->extra = &no_extra;
    sub_renew(sub, o);
    if (o->data.len > 0) dun_blob_set(&sub_extra(sub)->data, o->data);
    dun_slist_prepend(&s->subs, &sub->in_session);
    s->sub_count++;
    if (sub->joins) { /* see sub_first_with_joins() */
        dun_list_append(&c->subs, &sub->in_channel);
    } else {
        dun_list_prepend(&c->subs, &sub->in_channel);
    }
    c->sub_count++;
    h->channels.sub_count++;
    return sub;
}

bool sub_add_part(struct sub *whole, struct dun_slice name)
{
    struct parts *p = whole->extra->parts;
    struct hub_channel *c = hub_channel(whole->owner, name, whole->channel->ns);
    if (c == NULL) return false;
    struct sub *part = p->at[p->count++] = dun_malloc(sizeof *part);
    *part = (struct sub){.owner = whole->owner,
                         .channel = c,
                         .extra = &no_extra,
                         .recoverable = whole->recoverable,
                         .positioned = whole->positioned,
                         .numbered = true,
                         .behind = true,
                         .conflated = whole->conflated};
    sub_extra(part)->parts = p;
    if (whole->extra->filter != NULL) sub_extra(part)->filter = dun_blob_ref(whole->extra->filter);
    dun_list_prepend(&c->subs, &part->in_channel);
    c->sub_count++;
    return true;
}

static void destroy_cursor(struct sub *sub)
{
    dun_list_remove(&sub->in_channel);
    sub->channel->sub_count--;
    sub_unpark(sub);
    sub_end_backfill(sub);
    sub_end_round(sub);
    hub_release(sub->owner->hub, sub->channel);
    dun_blob_unref(sub->extra->filter);
    dun_blob_unref(sub->extra->chan_info);
    dun_blob_unref(sub->extra->data);
    if (sub->extra != &no_extra) dun_free(sub->own_extra);
    dun_free(sub);
}

void sub_destroy(struct sub *sub)
{
    DUN_ASSERT(!sub->channel->is_part);
    struct parts *parts = sub->extra->parts;
    struct session *s = sub->owner;
    bool holding = s->hub->coalesce.holding;
    s->hub->coalesce.holding = false; /* its leave may go to clients that no batch will write to */
    if (sub->started && s->hub->hooks.unsubscribed != NULL) s->hub->hooks.unsubscribed(sub);
    s->hub->coalesce.holding = holding;
    if (s->out_bytes > 0) session_mark_dirty(s); /* it may be held; see coalesce.c */
    dun_slist_remove(&s->subs, &sub->in_session);
    s->sub_count--;
    s->hub->channels.sub_count--;
    while (parts != NULL && parts->count != 0)
        destroy_cursor(parts->at[--parts->count]);
    dun_free(parts);
    destroy_cursor(sub);
}

void sub_identify(const struct sub *sub, char id[HUB_CLIENT_ID_MAX], struct hub_client *out)
{
    sub->owner->proto->identify(sub->owner, id, out);
    if (sub->extra->chan_info != NULL) out->chan_info = dun_blob_slice(sub->extra->chan_info);
}

void sub_reply_holds(struct sub *sub, const struct sub_start *st, bool holds)
{
    sub->based = holds && st->count > 0;
    if (holds || st->count == 0) return;
    sub->seq = st->from;
    sub->behind = true;
    hub_lag(sub->owner);
}

void sub_skip_to(struct sub *sub, uint64_t epoch, uint64_t seq)
{
    sub->epoch = epoch;
    sub->seq = seq;
    sub->based = false;
}

void sub_skip_gap(struct sub *sub, const struct sub_gap *gap)
{
    sub_skip_to(sub, gap->epoch, gap->to);
}

/* The unsent bytes above which the cursor of @sub waits in its log. */
static uint32_t room_with_history(const struct sub *sub)
{
    return session_out_room(sub->owner, sub->conflated ? CONFLATE_UNSENT_MAX : OUT_SOFT_MAX);
}

struct log_query sub_query(const struct sub *sub)
{
    struct log_query q = hub_log_query(&sub->channel->log, hub_channel_name(sub->channel));
    q.has_position = true;
    q.epoch = sub->epoch;
    q.seq = sub->seq;
    return q;
}

/* ---- idle cursors ---- */

/* An edge's cache does not see a log move past other channels. */
static bool can_advance(const struct sub *sub)
{
    const struct log_source *source = sub->channel->log.source;
    return source->standalone || source == &sub->owner->hub->sources.trees.log;
}

static void advance_cursor(struct sub *sub)
{
    if (sub->behind || !can_advance(sub)) return;
    struct log_query q = sub_query(sub);
    struct log_span span;
    bool held = hub_log_locate(sub->owner->hub, &sub->channel->log, &q, &span) == LOG_HELD;
    if (held && span.next > sub->seq) sub_skip_to(sub, sub->epoch, span.next);
    if (DUN_MUTATE(MUTATION_IDLE_SKIPS) && span.pos.epoch == sub->epoch && span.pos.seq > sub->seq)
        sub_skip_to(sub, sub->epoch, span.pos.seq);
}

static void advance_parts(struct parts *p)
{
    p->advanced_ms = p->whole->owner->hub->now_ms;
    for (uint32_t i = 0; i < p->count; i++)
        advance_cursor(p->at[i]);
}

bool sub_advance_idle(struct session *s)
{
    bool any = false;
    for (struct sub *sub = sub_first(s); sub != NULL && !s->quiet; sub = sub_next(sub)) {
        if (!can_advance(sub) || !sub->numbered || !sub->started) continue;
        any = true;
        if (sub->extra->parts != NULL)
            advance_parts(sub->extra->parts);
        else
            advance_cursor(sub);
    }
    return any;
}

/* ---- live ---- */

static struct dun_blob *encode(const struct sub *sub, struct store_msg *m, uint64_t epoch,
                               const struct hub_encoding *by)
{
    struct hub *h = sub->owner->hub;
    const struct large_key key = {m, by, epoch, sub->numbered && m->seq != 0};
    struct dun_blob *blob = large_is(m) ? large_find(&h->large, &key) : NULL;
    struct dun_buf b = {0};
    if (blob != NULL) return blob;
    dun_blob_begin(&b, m->channel_len + store_msg_payload_bytes(m) + AROUND);
    by->message(by, m, sub->channel->last, epoch, key.numbered, &b);
    blob = dun_blob_take(&b);
    h->encoded++;
    if (large_is(m)) large_keep(&h->large, &key, blob);
    return blob;
}

/* The bytes hold the position after @m. In it, a partition without matches must not stay far behind, or
 * the next peer would have to read all that from Kafka. */
static void encode_for_parts(struct sub *sub, const struct store_msg *m,
                             const struct hub_encoding *by, struct dun_blob **blob)
{
    struct parts *p = sub->extra->parts;
    if (sub->owner->hub->now_ms - p->advanced_ms >= PARTS_ADVANCE_MS) advance_parts(p);
    if (m->seq != 0) sub->seq = m->seq;
    parts_encode(p, m, by, blob);
}

static void add_messages(struct session *s, struct dun_blob *blob)
{
    uint32_t strides = s->out_recent / SESSION_STRIDE;
    session_out_share(s, blob);
    if (s->out_recent / SESSION_STRIDE != strides && s->proto->stride != NULL) s->proto->stride(s);
}

/* @epoch: of the log where it holds @m. After a loss the log continues in a new epoch, and the
 * remaining messages of the old one belong to both: a client that reads them now resumes with the
 * new epoch.
 * false: the encoding cannot carry @m, so the caller must close the session (HUB_CLOSE_UNSUITED)
 * when it no longer needs @sub, which that frees. */
static bool send(struct sub *sub, struct store_msg *m, uint64_t epoch,
                 const struct hub_encoding *by, struct dun_blob **blob)
{
    struct session *s = sub->owner;
    if (sub->extra->parts != NULL) encode_for_parts(sub, m, by, blob);
    if (*blob == NULL) *blob = encode(sub, m, epoch, by);
    if ((*blob)->len == 0) return false;
    if (m->seq != 0) sub->seq = m->seq;
    sub->epoch = epoch;
    sub->based = m->seq != 0;
    if (by->precede != NULL) by->precede(s, parts_whole_of(sub));
    add_messages(s, *blob);
    counter_add(&s->hub->counters, COUNTER_DELIVERED, 1);
    return true;
}

const struct hub_encoding *sub_encoding(const struct sub *sub)
{
    return sub->extra->encoding != NULL ? sub->extra->encoding : sub->owner->encoding;
}

/* Returns true if @m passes the filter of @sub. @about keeps the parsed tags for other subscribers. */
static bool passes_filter(const struct sub *sub, const struct store_msg *m,
                          struct hub_encoded *about)
{
    if (sub->extra->filter == NULL) return true;
    if (!about->has_tags) filter_tags_init(&about->tags, shown_tags(m, &about->tags_text));
    about->has_tags = true;
    return filter_passes(dun_blob_slice(sub->extra->filter), &about->tags);
}

bool sub_wants(const struct sub *sub, const struct store_msg *m)
{
    struct hub_encoded about = {0};
    bool wants = passes_filter(sub, m, &about);
    hub_encoded_deinit(&about);
    return wants;
}

/* Sends a message as it is committed, to many at once. This may end the subscription. */
static void send_live(struct sub *sub, struct store_msg *m, struct hub_encoded *encoded)
{
    const struct hub_encoding *by = sub_encoding(sub);
    const struct store_msg *last = sub->channel->last;
    if (!passes_filter(sub, m, encoded)) {
        sub_skip_to(sub, m->epoch, m->seq);
        return;
    }
    if (by->changes != NULL && sub->based && last != NULL && last->seq == m->prev_seq &&
        last->epoch == m->epoch && sub->seq == last->seq)
        by = by->changes;
    if (!send(sub, m, m->epoch, by, hub_encoded(encoded, by, sub->numbered)))
        session_close(sub->owner, HUB_CLOSE_UNSUITED);
}

/* Without history, a message that waited would be lost. */
static bool window_admits(const struct sub *sub, const struct store_msg *m)
{
    return !sub->channel->history || flow_admits(sub->owner, m);
}

static bool protocol_admits(struct sub *sub, const struct store_msg *m)
{
    const struct protocol *proto = sub->owner->proto;
    if (proto->may_send == NULL || !sub->channel->history) return true;
    struct sub *whole = parts_whole_of(sub);
    whole->paused = whole->paused || !proto->may_send(whole, m);
    return !whole->paused;
}

void sub_wake(struct sub *sub)
{
    if (sub->paused) hub_lag(sub->owner);
    sub->paused = false;
}

static void too_slow(struct session *s)
{
    if (s->phase != SESSION_OPEN) return;
    counter_add(&s->hub->counters, COUNTER_SHED, 1);
    session_close(s, HUB_CLOSE_SLOW);
}

/* No log holds such messages for a client, so it gets room for as many large ones as usual ones. */
static uint32_t room_without_history(const struct session *s)
{
    uint32_t times = hub_max_message_size(s->hub->options) / DUN_PAYLOAD_DEFAULT;
    return session_out_room(s, SESSION_OUT_MAX) * (times > 1 ? times : 1);
}

/* A message with skip_history is in no log, so it cannot wait there; see (3). It leaves the cursor
 * where it is, and overtakes the messages that a slow client has yet to read from the log. */
static void offer_unlogged(struct sub *sub, struct store_msg *m, struct hub_encoded *encoded)
{
    struct session *s = sub->owner;
    const struct hub_encoding *by = sub_encoding(sub);
    if (s->quiet || !passes_filter(sub, m, encoded)) return;
    if (s->blocked && s->out_bytes > room_without_history(s)) {
        too_slow(s);
    } else if (!send(sub, m, sub->epoch, by, hub_encoded(encoded, by, false))) {
        session_close(s, HUB_CLOSE_UNSUITED);
    }
}

/* Would sub_offer() send every message of a run from @first on, in the bytes that others get? */
static bool takes_run(const struct sub *sub, const struct store_msg *first)
{
    const struct session *s = sub->owner;
    const struct sub_extra *x = sub->extra;
    const struct hub_encoding *by = sub_encoding(sub);
    if (x->parked != NULL || x->backfill != NULL || x->filter != NULL || x->parts != NULL ||
        sub->conflated || s->proto->may_send != NULL)
        return false;
    if (by->precede != NULL || by->changes != NULL || s->quiet || s->blocked) return false;
    return !sub->behind && sub->epoch == first->epoch && first->prev_seq <= sub->seq &&
           sub->seq < first->seq;
}

/* Empty if the encoding cannot carry one of the messages. */
static struct dun_blob *encode_run(const struct sub *sub, struct store_msg *const *run,
                                   uint32_t count)
{
    const struct hub_encoding *by = sub_encoding(sub);
    struct dun_buf b = {0};
    dun_blob_begin(&b, count * (run[0]->channel_len + run[0]->data.len + AROUND));
    size_t empty = b.len;
    for (uint32_t i = 0; i < count; i++) {
        size_t before = b.len;
        by->message(by, run[i], NULL, run[i]->epoch, sub->numbered, &b);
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
    struct dun_blob **blob = hub_encoded(encoded, sub_encoding(sub), sub->numbered);
    if (*blob == NULL) *blob = encode_run(sub, run, count);
    uint32_t len = (*blob)->len;
    if (len == 0 || s->out_bytes + len > session_out_room(s, OUT_SOFT_MAX)) return false;
    sub->seq = run[count - 1]->seq;
    sub->based = true;
    add_messages(s, *blob);
    counter_add(&s->hub->counters, COUNTER_DELIVERED, count);
    return true;
}

bool sub_offer_run(struct hub_channel *c, struct store_msg *const *run, uint32_t count)
{
    struct hub_encoded encoded = {0};
    bool all = true;
    DUN_LIST_EACH (sub, &c->subs, struct sub, in_channel)
        if (!takes_run(sub, run[0]) || !send_run(sub, run, count, &encoded)) all = false;
    hub_encoded_deinit(&encoded);
    return all;
}

void sub_fall_behind(struct sub *sub)
{
    if (sub->extra->round != NULL) sub->extra->round->news = true;
    sub->behind = true;
    hub_lag(sub->owner);
}

/* The client of a plain subscription knows no positions. Its cursor counts all the same, for (4). */
static bool is_plain(const struct sub *sub)
{
    return !sub_gets_gaps(sub) && !sub->numbered;
}

static void offer_plain(struct sub *sub, struct store_msg *m, struct hub_encoded *encoded)
{
    struct session *s = sub->owner;
    if (log_is_hole(m) || s->quiet) {
        sub_skip_to(sub, m->epoch, m->seq);
    } else if (m->prev_seq > sub->seq && !sub->channel->log.source->sparse) {
        sub_fall_behind(sub); /* the messages that follow a snapshot come before its hub_resync() */
    } else if (s->blocked && s->out_bytes > room_without_history(s)) {
        too_slow(s);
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
    if (!window_admits(sub, m)) return false;
    if (m->prev_seq > sub->seq) counter_add(&s->hub->counters, COUNTER_CONFLATED, 1);
    send_live(sub, m, encoded);
    if (s->phase == SESSION_OPEN) flow_sent(s, m->channel_len + flow_bytes_of(m));
    return true;
}

void sub_offer(struct sub *sub, struct store_msg *m, struct hub_encoded *encoded)
{
    struct session *s = sub->owner;
    if (m->seq == 0) {
        offer_unlogged(sub, m, encoded);
        return;
    }
    if (sub->extra->backfill != NULL) backfill_offer(s->hub, sub->extra->backfill, m);
    if (sub->extra->round != NULL) sub->extra->round->news = true;
    /* A client that gets no gaps knows of no epochs, so only the seqs have to adjoin. No log keeps @m
     * for a plain cursor, so that takes it even if it has yet to compare with the log. */
    bool follows =
        !sub_gets_gaps(sub) && m->prev_seq == sub->seq && !sub->channel->log.source->sparse;
    if (sub->behind && !(follows && is_plain(sub))) return;
    if (m->epoch == sub->epoch && m->seq <= sub->seq) return;
    if (is_plain(sub)) {
        offer_plain(sub, m, encoded);
        return;
    }
    /* A cursor that is not behind was offered every message, so it knows better than a guess. */
    bool adjoins = m->prev_seq <= sub->seq ||
                   (m->prev_guessed && !hub_log_has_skipped(s->hub, &sub->channel->log));
    adjoins |= sub->conflated && !log_is_hole(m) && !m->is_alias; /* a pattern has other channels */
    bool next = (follows || (m->epoch == sub->epoch && adjoins)) && !log_is_hole(m);
    uint32_t max = sub->channel->history ? room_with_history(sub) : room_without_history(s);
    bool room = !s->quiet && s->out_bytes < max && (!s->blocked || !sub->channel->history);
    room = next && room && protocol_admits(sub, m);
    if (room && !sub->conflated) {
        send_live(sub, m, encoded);
        return;
    }
    if (room && send_conflated(sub, m, encoded)) return;
    /* If the log drops @m too, the backfill begins there, and not at an old idle position. */
    if (sub->channel->log.source->sparse && m->epoch == sub->epoch && adjoins)
        sub_skip_to(sub, sub->epoch, m->seq - 1);
    sub_fall_behind(sub);
}

void sub_interrupt(struct sub *sub, enum hub_gap reason)
{
    struct session *s = sub->owner;
    if (s->phase != SESSION_OPEN) return;
    counter_add(&s->hub->counters, COUNTER_LOST + reason, 1);
    if (s->proto->restart != NULL)
        s->proto->restart(s, parts_whole_of(sub));
    else
        session_close(s, HUB_CLOSE_MISSED);
}

void sub_take_notice(struct sub *sub, const struct store_msg *notice)
{
    DUN_ASSERT(sub->started && store_msg_is_notice(notice));
    if (notice->kind == STORE_MSG_MISSED) {
        if (!sub->owner->quiet) sub_interrupt(sub, HUB_GAP_EXPIRED);
        return;
    }
    if (notice->kind == STORE_MSG_PASSED) {
        if (!sub->behind && sub->epoch == notice->epoch && sub->seq >= notice->prev_seq &&
            sub->seq < notice->passed_seq)
            sub_skip_to(sub, sub->epoch, notice->passed_seq);
        return;
    }
    bool sparse = sub->channel->log.source->sparse;
    bool same_epoch = notice->epoch == sub->epoch, skips = notice->prev_seq > sub->seq;
    /* The log may be ahead of this worker, so a cursor that has lost nothing must not read it: without
     * history it would find a gap. But only the log shows whether a feed's key has been elsewhere. */
    bool may_have_moved =
        sub->channel->log.source->fed && !is_plain(sub) && !DUN_MUTATE(MUTATION_RETURN_IGNORED);
    if (same_epoch && !skips && !may_have_moved) return;
    if (!same_epoch && is_plain(sub) && !sub->behind && (sparse || !skips))
        sub_skip_to(sub, notice->epoch, notice->prev_seq);
    else
        sub_fall_behind(sub);
}

static void tell_lost(struct sub *sub, const struct sub_gap *gap)
{
    struct session *s = sub->owner;
    counter_add(&s->hub->counters, COUNTER_LOST + gap->reason, 1);
    s->proto->lost(s, sub, gap);
}

/* The message after the cursor cannot be had. */
static void lose(struct sub *sub, struct sub_gap gap)
{
    bool new_epoch = gap.reason == HUB_GAP_EPOCH_CHANGED;
    sub_end_backfill(sub);
    if (hub_namespace_is_tree(sub->channel->ns) || sub->channel->is_part) {
        /* Its next subscribe tells the gap, and gives it the values. */
        sub_interrupt(sub, gap.reason);
    } else if (sub_gets_gaps(sub)) {
        tell_lost(sub, &gap);
    } else if (new_epoch && (sub->channel->log.source->sparse || gap.to <= sub->seq)) {
        sub_skip_gap(sub, &gap); /* the seqs show no loss, and the client knows of no epochs */
        sub->behind = sub->conflated || sub->channel->ns->last_value; /* see sub_after_gap() */
    } else if (new_epoch || is_plain(sub)) {
        sub_interrupt(sub, gap.reason);
    } else {
        too_slow(sub->owner);
    }
}

/* The cursor is before a message without data. */
static void step_over(struct sub *sub, const struct store_msg *hole)
{
    struct sub_gap gap = sub_gap_at(hole, hole);
    if (sub->channel->is_part && sub_gets_gaps(sub)) {
        lose(sub, gap);
        return;
    }
    sub_skip_to(sub, sub->epoch, hole->seq);
    if (sub_gets_gaps(sub)) tell_lost(sub, &gap);
}

uint32_t sub_send(struct sub *sub, struct store_msg *m, uint64_t epoch, struct dun_blob **blob)
{
    bool sent = send(sub, m, epoch, sub_encoding(sub), blob);
    sub->had_turn = sub->conflated;
    flow_sent(sub->owner, (*blob)->len);
    return sent ? 1 + (uint32_t)(m->data.len / HUB_PUMP_UNIT) : 0;
}

/* Sends a message that others have had. Returns the work done; 0: see send(). */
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

bool sub_has_room(struct sub *sub, const struct store_msg *m)
{
    return sub->owner->out_bytes < room_with_history(sub) && protocol_admits(sub, m) &&
           window_admits(sub, m);
}

/* ---- behind the log of a feed ---- */

/* With conflation or in cache mode, a later message makes up for this one. */
static bool is_superseded(const struct sub *sub, const struct backfill *b)
{
    return sub->channel->log.source->fed && sub_needs_only_newest(sub) && b->at + 1 < b->count &&
           !log_is_hole(b->msgs[b->at + 1]);
}

/* Sends what the backfill holds. Returns the work done. This may end the subscription. */
static uint32_t send_backfill(struct sub *sub, uint32_t max)
{
    struct session *s = sub->owner;
    struct backfill *b = sub->extra->backfill;
    uint32_t spent = 1;
    while (b->at < b->count && spent <= max && sub_has_room(sub, b->msgs[b->at])) {
        struct store_msg *m = b->msgs[b->at];
        if (log_is_hole(m)) {
            store_msg_ref(m);
            backfill_pop(s->hub, b);
            step_over(sub, m);
            store_msg_unref(m);
            return spent;
        }
        uint32_t more = 1;
        if (is_superseded(sub, b))
            sub_skip_to(sub, sub->epoch, m->seq);
        else
            more = catch_up_by(sub, m, sub->epoch);
        if (more == 0) {
            session_close(s, HUB_CLOSE_UNSUITED);
            return spent;
        }
        spent += more;
        backfill_pop(s->hub, b);
    }
    if (b->at < b->count) return spent;
    if (sub->seq < b->to) sub_skip_to(sub, sub->epoch, b->to);
    sub_end_backfill(sub);
    return spent;
}

/* The next message is not in the log, but the source may have it. Returns as send_backfill(). */
static uint32_t catch_up_from_source(struct sub *sub, uint32_t max)
{
    struct hub *h = sub->owner->hub;
    if (sub->extra->backfill == NULL) sub_extra(sub)->backfill = backfill_create(h, sub);
    struct backfill *b = sub->extra->backfill;
    if (backfill_covers(b, sub->seq)) return send_backfill(sub, max);
    if (b->gone > sub->seq)
        lose(sub, (struct sub_gap){b->reason, sub->seq + 1, b->gone, sub->epoch});
    else
        (void)backfill_ask(h, b, sub->channel, sub->epoch, sub->seq); /* or at the next tick */
    return 1;
}

/* The channel's first message has come in another log than was guessed; nothing is lost. This may
 * end the subscription. */
static void follow_move(struct sub *sub, const struct log_span *span)
{
    struct session *s = sub->owner;
    sub_end_backfill(sub);
    if (sub->recoverable && s->proto->restart != NULL) {
        s->proto->restart(s, parts_whole_of(sub));
        return;
    }
    sub_skip_to(sub, span->pos.epoch, span->next);
}

/* ---- catching up ---- */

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
    sub->behind = sub->seq < pos->seq;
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

uint32_t sub_catch_up(struct sub *sub, uint32_t max)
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
    if (readable && sub->conflated && q.newest_only) q.seq = conflate_skip(source, &q);
    enum log_verdict verdict = readable ? source->ops->locate(source, &q, &span) : LOG_RETRY;
    struct log_range next = {
        .epoch = span.pos.epoch, .after = span.next, .last = UINT64_MAX, .count_max = max};
    uint32_t count = verdict == LOG_HELD && span.pos.seq > span.next
                         ? source->ops->read(source, &q, &next, msgs)
                         : 0;
    h->ops.log_unlock(h->ops.ctx, q.group);
    if (q.seq > sub->seq) counter_add(&h->counters, COUNTER_CONFLATED, 1);
    if (verdict != LOG_MOVED && span.next > sub->seq) {
        sub_end_backfill(sub);
        sub_skip_to(sub, sub->epoch, span.next);
    }
    if (verdict == LOG_FETCH_FIRST && DUN_MUTATE(MUTATION_NO_LIVE_BACKFILL)) verdict = LOG_GAP;
    switch (verdict) {
    case LOG_HELD: sub_end_backfill(sub); return send_logged(sub, &span.pos, msgs, count);
    case LOG_FETCH_FIRST: return catch_up_from_source(sub, max);
    case LOG_MOVED: follow_move(sub, &span); return 1;
    case LOG_GAP: lose(sub, gap_before_newest(sub, &span)); return 1;
    case LOG_RETRY: sub->behind = false; return 1; /* a resync follows when the log is known */
    case LOG_SYNC_FIRST: break;                    /* a cursor that has been placed needs none */
    }
    DUN_UNREACHABLE();
}
