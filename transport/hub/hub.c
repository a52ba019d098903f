/* transport/hub/hub.c: the events of one worker, which it hands on to the folders below. */
#include "transport/hub/hub.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/hub/access/origins.h"
#include "transport/hub/access/signers.h"
#include "transport/hub/bus/relay.h"
#include "transport/hub/conn/flow.h"
#include "transport/hub/conn/large.h"
#include "transport/hub/cursor/coalesce.h"
#include "transport/hub/cursor/cursor.h"
#include "transport/hub/cursor/holds.h"
#include "transport/hub/log/log.h"
#include "transport/hub/options.h"
#include "transport/hub/publish/broadcast.h"
#include "transport/hub/publish/pending.h"

void hub_init(struct hub *h, const struct hub_options *options, const struct store *store,
              const struct hub_ops *ops, uint8_t worker, uint64_t prng_seed)
{
    _Static_assert(sizeof h->hash_key == crypto_shorthash_KEYBYTES, "");
    *h = (struct hub){.options = options,
                      .store = store,
                      .ops = *ops,
                      .worker = worker,
                      .clients.max = UINT32_MAX,
                      .inline_left = HUB_PUMP_BUDGET};
    hub_log_init(h, ops->feeds);
    pages_init(h);
    relay_listen(h);
    dun_prng_seed(&h->prng, prng_seed);
    for (size_t i = 0; i < sizeof h->hash_key; i += sizeof(uint64_t)) {
        uint64_t v = dun_prng_next(&h->prng);
        memcpy(h->hash_key + i, &v, sizeof v);
    }
}

void hub_deinit(struct hub *h)
{
    if (h->sessions.resident != NULL) session_deinit(h->sessions.resident);
    dun_free(h->sessions.resident);
    DUN_ASSERT(h->sessions.count == 0);
    DUN_ASSERT(h->channels.by_name.count == 0);
    broadcast_stop(h, DUN_E_UNREADY);
    dun_map_deinit(&h->channels.by_name);
    dun_map_deinit(&h->relays);
    dun_map_deinit(&h->bus.requests);
    dun_map_deinit(&h->conflation.windows);
    wait_forget(h, NULL);
    replicated_deinit(&h->sources.replicated);
    tree_reader_deinit(&h->sources.trees);
    dun_map_deinit(&h->waits.requests);
    dun_map_deinit(&h->lookups.by_channel);
    large_trim(&h->large);
    dun_blob_unref(h->parts_encoded.blob);
    dun_free(h->pending.slots);
    dun_buf_deinit(&h->order.deferred);
    dun_buf_deinit(&h->replies);
    dun_buf_deinit(&h->scratch);
    dun_buf_deinit(&h->body);
    session_free_chunks(h);
    signers_deinit(h);
    origins_deinit(h);
    if (h->hooks.deinit != NULL) h->hooks.deinit(h);
}

void hub_set_options(struct hub *h, const struct hub_options *options)
{
    const struct hub_namespace *old = h->options->namespaces;
    DUN_ASSERT(options->namespace_count >= h->options->namespace_count);
    for (struct hub_channel *c = hub_next(h, NULL); c != NULL; c = hub_next(h, c)) {
        c->ns = options->namespaces + (c->ns - old);
        if (!c->log.source->standalone) c->history = hub_namespace_has_history(c->ns);
        DUN_LIST_EACH (sub, &c->subs, struct sub, in_channel)
            sub_reload(sub);
    }
    signers_reload(h, options);
    origins_reload(h, options);
    h->options = options;
    session_begin_review(h);
    (void)session_review_some(h);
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
    request_tick(h);
    pages_tick(h);
    tree_reader_tick(&h->sources.trees, h->now_ms);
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
            if (e != DUN_OK) replicated_done(r, g, e, 0);
        }
        delayed |= replicated_is_delayed(r, g);
    }
    r->has_holds &= delayed;
    return delayed;
}

bool hub_barriers(struct hub *h)
{
    struct session *resident = h->sessions.resident;
    hub_follow_store(h);
    if (resident != NULL && resident->held) session_resume(resident);
    bool feature_waits = h->hooks.flush != NULL && h->hooks.flush(h);
    bool polls = feed_source_poll(&h->sources.feed, h->now_ms);
    bool more = wait_complete_synced(h);
    bool delayed = send_barriers(h);
    more |= !dun_list_empty(&h->sources.host.unsynced); /* their clients may ask again at once */
    wait_complete_all(&h->sources.host.unsynced, false, NULL);
    return feature_waits || polls || more || delayed || (resident != NULL && resident->held);
}

void hub_pace(struct hub *h)
{
    struct pace *p = &h->pace;
    broadcast_feed(h);
    while ((p->turn = pace_next(h)) != NULL) {
        p->turn_left = PACE_TURN;
        pace_release(p->turn);
        /* What waits for the turn may be a request that the protocol has already taken from its input. */
        session_wake(p->turn);
        session_resume(p->turn);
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
    struct session *s = DUN_ITEM(dun_slist_pop(&h->sessions.dirty), struct session, in_dirty);
    if (s == h->sessions.resident)
        s = DUN_ITEM(dun_slist_pop(&h->sessions.dirty), struct session, in_dirty);
    h->coalesce.written += s != NULL;
    return s;
}

void hub_written(struct hub *h, uint64_t now_us)
{
    if (coalesce_written(h, now_us)) return;
    for (uint32_t i = 0; i < h->pending.timed_count; i++)
        counter_time(&h->counters, COUNTER_DELIVER, now_us - h->pending.timed_us[i]);
    h->pending.timed_count = 0;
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
    return s->extra->pending != 0 || !s->hub->mode.closing || !s->proto->idle(s);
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
