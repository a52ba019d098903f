/* transport/hub/hub.c: the events of one worker, and delivery to its subscribers.
 * How: the channel of a committed message is looked up once, and the message offered to each
 * subscriber. A client that cannot take it now is served from the log, in turn with others. */
#include "transport/hub/hub.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/hub/bus/relay.h"
#include "transport/hub/conn/flow.h"
#include "transport/hub/cursor/backfill.h"
#include "transport/hub/cursor/cursor.h"
#include "transport/hub/cursor/parts.h"
#include "transport/hub/cursor/round.h"
#include "transport/hub/log/log.h"
#include "transport/hub/options.h"
#include "transport/hub/publish/broadcast.h"
#include "transport/hub/publish/pending.h"

enum {
    /* Messages and HUB_PUMP_UNITs of bytes that one call of hub_pump() encodes from the logs, and
     * once more as many inside answers to subscribes. It is a fraction of a millisecond. */
    PUMP_BUDGET = 128,
    WALK_BUDGET = 2048, /* likewise, the work of walks through trees */
    /* Messages that follow each other in a channel are encoded into one piece, and cost each
     * subscriber as much as one. */
    RUN_MAX = 64,
    RUN_BYTES_MAX = 16 << 10,
    RUN_SUBSCRIBERS_MIN = 4
};

void hub_init(struct hub *h, const struct hub_options *options, const struct store *store,
              const struct hub_ops *ops, uint8_t worker, uint64_t prng_seed)
{
    _Static_assert(sizeof h->hash_key == crypto_shorthash_KEYBYTES, "");
    *h = (struct hub){.options = options,
                      .store = store,
                      .ops = *ops,
                      .worker = worker,
                      .clients.max = UINT32_MAX,
                      .inline_left = PUMP_BUDGET};
    hub_log_init(h, ops->feeds);
    bus_listen(h, BUS_RELAY, relay_heard);
    dun_prng_seed(&h->prng, prng_seed);
    for (size_t i = 0; i < sizeof h->hash_key; i += sizeof(uint64_t)) {
        uint64_t v = dun_prng_next(&h->prng);
        memcpy(h->hash_key + i, &v, sizeof v);
    }
}

void hub_deinit(struct hub *h)
{
    DUN_ASSERT(h->sessions.count == 0);
    DUN_ASSERT(h->channels.by_name.count == 0);
    broadcast_stop(h, DUN_E_UNREADY);
    dun_map_deinit(&h->channels.by_name);
    dun_map_deinit(&h->relays);
    dun_map_deinit(&h->conflation.windows);
    wait_forget(h, NULL);
    replicated_deinit(&h->sources.replicated);
    tree_reader_deinit(&h->sources.trees);
    dun_map_deinit(&h->waits.requests);
    dun_map_deinit(&h->lookups.by_channel);
    large_trim(&h->large);
    dun_blob_unref(h->parts_encoded.blob);
    dun_free(h->pending.slots);
    dun_buf_deinit(&h->replies);
    dun_buf_deinit(&h->scratch);
    dun_buf_deinit(&h->body);
    session_free_chunks(h);
    if (h->hooks.deinit != NULL) h->hooks.deinit(h);
}

void hub_set_options(struct hub *h, const struct hub_options *options)
{
    const struct hub_namespace *old = h->options->namespaces;
    DUN_ASSERT(options->namespace_count >= h->options->namespace_count);
    for (struct hub_channel *c = hub_next(h, NULL); c != NULL; c = hub_next(h, c)) {
        c->ns = options->namespaces + (c->ns - old);
        if (!c->log.source->standalone) c->history = hub_namespace_has_history(c->ns);
    }
    h->options = options;
}

void hub_time_us(struct hub *h, uint64_t now_us, uint64_t wall_ms)
{
    h->now_us = now_us;
    h->now_ms = now_us / 1000;
    h->wall_ms = wall_ms;
    if (h->sessions.wheel_s == 0) h->sessions.wheel_s = h->now_ms / 1000;
}

static void tick_flows(struct hub *h)
{
    if (h->sessions.wheel_s == session_now_s(h)) return; /* once a second */
    DUN_LIST_EACH_SAFE (f, &h->flows, struct flow, in_hub)
        if (flow_tick(f) && !sub_any_behind(f->owner)) flow_end(f->owner);
}

void hub_tick(struct hub *h)
{
    if (h->hooks.tick != NULL) h->hooks.tick(h);
    feed_source_tick(&h->sources.feed, h->now_ms);
    (void)wait_complete_synced(h); /* hub_barriers() completes the rest */
    wait_tick(h);
    for (const struct backfill *b; (b = backfill_next_retry(h)) != NULL;)
        hub_lag(b->sub->owner);
    round_tick(h);
    pattern_logs_trim(h->sources.trees.patterns, h->now_ms);
    tick_flows(h);
    session_tick(h);
    hub_channel_tick(h);
    holds_tick(h);
    large_trim(&h->large);
}

/* Returns true if some barrier has to wait for its delay. */
static bool send_barriers(struct hub *h)
{
    struct replicated_source *r = &h->sources.replicated;
    bool delayed = false;
    /* Without a majority, barriers wait until the peer is ready again. But a peer that serves only its
     * feeds refuses them at once if it sheds, so that the clients can go elsewhere. */
    if ((h->waits.of_sessions == 0 && !r->has_holds) ||
        (h->mode.stale && !(h->mode.feeds_only && h->mode.sheds)))
        return false;
    for (uint32_t g = 0; g < r->log.group_count; g++) {
        if (replicated_begin(r, g, h->now_ms)) {
            dun_err e = h->mode.serving ? pending_barrier(h, g) : DUN_E_UNREADY;
            if (e != DUN_OK) replicated_done(r, g, e);
        }
        delayed |= replicated_is_delayed(r, g);
    }
    r->has_holds &= delayed;
    return delayed;
}

bool hub_barriers(struct hub *h)
{
    hub_follow_store(h);
    bool feature_waits = h->hooks.flush != NULL && h->hooks.flush(h);
    bool polls = feed_source_poll(&h->sources.feed, h->now_ms);
    bool more = wait_complete_synced(h);
    bool delayed = send_barriers(h);
    more |= !dun_list_empty(&h->sources.host.unsynced); /* their clients may ask again at once */
    wait_complete_all(&h->sources.host.unsynced, false, NULL);
    return feature_waits || polls || more || delayed;
}

void hub_pace(struct hub *h)
{
    struct pace *p = &h->pace;
    broadcast_feed(h);
    while (hub_pace_due(h)) {
        p->turn = pace_first(p);
        p->turn_left = PACE_TURN;
        pace_release(p->turn);
        session_resume(p->turn);
        p->turn = NULL;
    }
}

void hub_replied(struct hub *h, const struct node_reply *r)
{
    struct log_page opened = {.cookie = cache_open_id(r->cookie),
                              .err = r->err,
                              .position = {.epoch = r->epoch, .seq = r->seq}};
    if (cache_is_open_reply(r->cookie))
        hub_completed(h, &opened);
    else
        pending_replied(h, r);
}

void hub_fail_pending(struct hub *h, dun_err e)
{
    broadcast_stop(h, DUN_E_UNREADY);
    pending_fail(h, e);
    wait_expire_fetches(h);
}

struct session *hub_dirty(struct hub *h)
{
    h->coalesce.written += !dun_slist_empty(&h->sessions.dirty);
    return DUN_ITEM(dun_slist_pop(&h->sessions.dirty), struct session, in_dirty);
}

void hub_written(struct hub *h, uint64_t now_us)
{
    if (coalesce_written(h, now_us)) return;
    for (uint32_t i = 0; i < h->pending.timed_count; i++)
        counter_time(&h->counters, COUNTER_DELIVER, now_us - h->pending.timed_us[i]);
    h->pending.timed_count = 0;
}

/* ---- delivery ---- */

static void offer_to_each(struct hub_channel *c, struct store_msg *m)
{
    struct hub_encoded encoded = {0};
    /* An offer may end this subscription, never another. */
    DUN_LIST_EACH_SAFE (sub, &c->subs, struct sub, in_channel)
        if (sub->extra->parked == NULL) sub_offer(sub, m, &encoded);
    hub_encoded_deinit(&encoded);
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

/* How many of @msgs form a run, see sub_offer_run(); 1: the first stands alone. */
static uint32_t run_length(struct store_msg *const *msgs, uint32_t count)
{
    size_t bytes = store_msg_payload_bytes(msgs[0]);
    uint32_t n = 1;
    if (!moves_cursor(msgs[0])) return 1;
    for (; n < count && n < RUN_MAX; n++) {
        const struct store_msg *m = msgs[n], *before = msgs[n - 1];
        bytes += store_msg_payload_bytes(m);
        if (bytes > RUN_BYTES_MAX || !moves_cursor(m) || m->epoch != before->epoch ||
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
    bool done = n > 1 && sub_offer_run(c, msgs, n);
    for (uint32_t i = 0; i < n && c != NULL; i++) {
        if (!done) {
            offer_to_each(c, msgs[i]);
            c = hub_find(h, channel_of(msgs[i])); /* it ends with its subscriptions */
        }
        if (c != NULL && c->ns->allowed_delta_types != 0 && !c->is_part && msgs[i]->seq != 0)
            hub_channel_keep_last(h, c, msgs[i]);
    }
    h->coalesce.holding = false;
}

/* Delivers the first of @msgs, or a run from there on. Returns their number. */
static uint32_t deliver(struct hub *h, struct store_msg *const *msgs, uint32_t count)
{
    struct hub_channel *c = hub_find(h, channel_of(msgs[0]));
    if (c == NULL || c->has_parts) return 1; /* a key may look like a wildcard */
    if (store_msg_is_notice(msgs[0])) {
        DUN_LIST_EACH_SAFE (sub, &c->subs, struct sub, in_channel)
            if (sub->started) sub_take_notice(sub, msgs[0]);
        return 1;
    }
    uint64_t interval_ms = c->ns->conflation_ms;
    bool timed = interval_ms > HUB_CONFLATION_SLOW && c->history && moves_cursor(msgs[0]);
    if (timed && conflate_holds(&h->conflation, c, (uint32_t)(c->ns - h->options->namespaces),
                                interval_ms, h->now_us)) {
        if (hub_namespace_is_tree(c->ns) || c->is_part)
            collector_add(h, conflate_collector(&h->conflation, c), msgs[0]);
        return 1;
    }
    uint32_t n = timed || c->sub_count < RUN_SUBSCRIBERS_MIN ? 1 : run_length(msgs, count);
    offer_to_all(h, c, msgs, n);
    return n;
}

void hub_deliver(struct hub *h, struct store_msg *const *msgs, uint32_t count)
{
    if (h->channels.by_name.count == 0) return;
    for (uint32_t i = 0; i < count;)
        i += deliver(h, msgs + i, count - i);
    if (count == 0 || msgs[0]->is_alias) return; /* an alias matches no further pattern */
    struct tree_commits commits = {.msgs = msgs, .count = count};
    struct store_msg *const *aliases;
    for (uint32_t n; (n = tree_reader_match(&h->sources.trees, &commits, &aliases)) != 0;)
        for (uint32_t i = 0; i < n;)
            i += deliver(h, aliases + i, n - i);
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
        if (sub->extra->parked != NULL || (sub->epoch == span.pos.epoch && level)) continue;
        sub_fall_behind(sub);
    }
}

uint64_t hub_conflate(struct hub *h)
{
    for (struct hub_channel *c; (c = conflate_next_due(&h->conflation, h->now_us)) != NULL;) {
        struct batch *b = collector_finish(h, conflate_collector(&h->conflation, c));
        if (b != NULL) {
            round_offer_batch(c, b);
            batch_unref(h, b);
            continue;
        }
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

/* ---- catching up ---- */

static bool is_ready(const struct sub *sub)
{
    return sub->behind && !sub->channel->opening && !backfill_waits(sub->extra->backfill) &&
           !round_waits(sub) && !(sub->channel->history && flow_holds(sub->owner));
}

/* Returns the cursor by which @sub can catch up now, or NULL. The parts of a pattern take turns. */
static struct sub *ready_cursor(struct sub *sub, uint32_t *turn)
{
    const struct parts *p = sub->extra->parts;
    if (sub->paused) return NULL;
    if (!sub->channel->has_parts || sub->extra->round != NULL) return is_ready(sub) ? sub : NULL;
    for (uint32_t i = 0; sub->started && i < p->count; i++) {
        *turn = (p->turn + i) % p->count;
        if (is_ready(p->at[*turn])) return p->at[*turn];
    }
    return NULL;
}

static bool can_catch_up(struct sub *sub)
{
    uint32_t turn;
    return ready_cursor(sub, &turn) != NULL;
}

/* As sub_catch_up(), for a subscription that can. */
static uint32_t catch_up(struct sub *sub, uint32_t max)
{
    uint32_t turn = 0;
    struct sub *cursor = ready_cursor(sub, &turn);
    if (cursor != sub) sub->extra->parts->turn = turn + 1;
    return round_serves(cursor) ? round_catch_up(cursor, max) : sub_catch_up(cursor, max);
}

/* A slow link may have room for only some of a client's conflated channels before the same ones are
 * behind again. So each gets one turn in a rotation, and the next begins when none waits. */
static void begin_rotation_if_due(struct session *s)
{
    bool any = false;
    for (struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub)) {
        if (sub->conflated && !sub->had_turn && can_catch_up(sub)) return;
        any |= sub->had_turn;
    }
    for (struct sub *sub = sub_first(s); sub != NULL && any; sub = sub_next(sub))
        sub->had_turn = false;
}

/* One turn of a session: one read from the log for each of its cursors. After a full window it goes
 * on where it was, so that one backlog does not starve the other channels. */
static uint32_t serve(struct session *s, uint32_t budget)
{
    struct flow *flow = s->extra->flow;
    bool behind = false;
    uint32_t index = 0, first = flow == NULL || flow->full ? 0 : flow->turn;
    if (first > 0) flow->turn = 0;
    begin_rotation_if_due(s);
    for (struct sub *sub = sub_first(s), *next; sub != NULL; sub = next, index++) {
        next = sub_next(sub);
        if (index < first || sub->had_turn || !can_catch_up(sub)) continue;
        if (budget == 0 || s->blocked || s->phase != SESSION_OPEN) {
            behind = true;
            break;
        }
        bool was_full = flow != NULL && flow->full;
        uint64_t sent = flow == NULL ? 0 : flow->sent;
        uint32_t spent = catch_up(sub, budget);
        budget -= spent < budget ? spent : budget;
        if (s->phase != SESSION_OPEN) return budget; /* its end has freed @next too */
        if (flow != NULL && flow->full && !was_full) flow->turn = index + (flow->sent > sent);
    }
    for (struct sub *sub = sub_first(s); sub != NULL && !behind; sub = sub_next(sub))
        behind = can_catch_up(sub);
    if (behind) hub_lag(s);
    return budget;
}

bool hub_pump(struct hub *h)
{
    uint32_t budget = PUMP_BUDGET;
    h->inline_left = PUMP_BUDGET;
    (void)tree_reader_work(&h->sources.trees, WALK_BUDGET);
    /* Each at most once a call, so that output is flushed between. */
    const struct dun_slist_node *last = dun_slist_last(&h->sessions.lagging);
    while (!dun_slist_empty(&h->sessions.lagging) && budget > 0) {
        struct dun_slist_node *n = dun_slist_pop(&h->sessions.lagging);
        budget = serve(DUN_CONTAINER(n, struct session, in_lagging), budget);
        if (n == last) break;
    }
    return hub_pump_due(h);
}

/* ---- all sessions ---- */

static bool must_leave(const struct session *s)
{
    const struct hub *h = s->hub;
    if (!h->mode.serving && !h->mode.feeds_only) return true;
    return s->unserved || sub_any_in(s, h->mode.serving);
}

bool hub_dismiss(struct hub *h, uint32_t max)
{
    for (uint32_t i = 0; i < HUB_WHEEL_SLOTS; i++) {
        DUN_LIST_EACH_SAFE (s, &h->sessions.wheel[i], struct session, in_wheel) {
            if (!s->proto->client || s->phase != SESSION_OPEN || !must_leave(s)) continue;
            if (max-- == 0) return true;
            session_close(s, HUB_CLOSE_UNREADY);
        }
    }
    return false;
}

/* A pool cannot tell whether a request that crossed our FIN was carried out. So an HTTP connection
 * gets the grace to send one more, whose response says `Connection: close`. */
static bool delays_stop(const struct session *s)
{
    if (s->proto->client) return session_awaits_reply(s);
    return s->pending_count > 0 || !s->hub->mode.closing || !s->proto->idle(s);
}

bool hub_drain(struct hub *h, uint32_t max)
{
    bool left = false;
    for (uint32_t i = 0; i < HUB_WHEEL_SLOTS; i++) {
        DUN_LIST_EACH_SAFE (s, &h->sessions.wheel[i], struct session, in_wheel) {
            if (s->phase != SESSION_OPEN || (!s->proto->client && s->proto->idle == NULL)) continue;
            if (delays_stop(s)) {
                left = true;
                continue;
            }
            if (s->proto->client && max-- == 0) return true;
            session_close(s, HUB_CLOSE_SHUTDOWN);
        }
    }
    return left;
}

void hub_check(const struct hub *h)
{
    hub_channel_check(h);
    session_check(h);
    pending_check(h);
    wait_check(h);
    if (h->hooks.check != NULL) h->hooks.check(h);
}
