/* transport/loop/worker.c: one loop thread with its own connections.
 * Why: nothing on the hot path is shared but immutable messages. Between two polls of its sockets a
 * worker takes one turn:
 * (1) First come what the core has committed, this turn's publishes, and one write for each
 *     connection that has output.
 * (2) Then new connections, and clients that catch up with a log, get SPARE_US. What does not fit
 *     waits for the next turn, which follows at once. So a crowd has all the time that the others
 *     leave, and delays them by SPARE_US.
 * (3) However many sockets are readable (thousands, when clients publish at once), part (1) comes
 *     at least every TURN_US. */
#include "transport/loop/worker.h"

#include "base/clock.h"
#include "transport/hub/conn/flow.h"
#include "transport/hub/cursor/coalesce.h"
#include "transport/loop/backends.h"
#include "transport/loop/loop_impl.h"
#include "transport/loop/tickets.h"
#include "transport/loop/worker_ops.h"
#include "transport/loop/worker_thread.h"
#include "transport/net/accept.h"
#include "transport/presence/presence.h"
#include "transport/protocol/admin/console.h"
#include "transport/protocol/admin/status.h"
#include "transport/protocol/admin/stop_poll.h"
#include "transport/protocol/api/api_drain.h"
#include "transport/tls/tls_server.h"

enum {
    WORKER_ITEMS_MAX = 1 << 16,
    WORKER_BYTES_MAX = 64 << 20, /* see loop_config.worker_inbox_bytes */
    TURN_US = 1000,
    SPARE_US = 1000,
    GUESTS_SHARE = 16, /* 1/16 of the connections is for guests, WORKER_GUESTS_MIN at least */
    TICK_MS = 1000,
    CROWD_CLIENTS = 8000,
    DRAIN_STEP_MS = 50, /* clients are spread over DRAIN_STEPS of these */
    DRAIN_STEPS = 20,
    DRAIN_GRACE_MS = DRAIN_STEPS * DRAIN_STEP_MS, /* a stopping peer takes requests for so long */
    SWEEP_MS =
        10000, /* a client that comes back to a peer that is only perhaps worse stays so long */
    SHUT_MS =
        2000 /* unready for so long, a peer refuses connections; shorter lapses do not count */
};

struct worker {
    struct loop *l;
    uint32_t index;
    uv_loop_t uv;
    struct worker_thread thread;
    struct inbox inbox;
    uv_prepare_t prepare;
    uv_idle_t spin; /* active while there is more to do at once */
    uv_timer_t tick, drain, nap;
    uv_timer_t move;    /* active while clients are moved; see drainer.h */
    uv_timer_t batch;   /* active while output waits for more; see coalesce.c */
    uv_timer_t unready; /* active after the peer ceased to be ready, until all has been done */
    uint64_t unready_ms, swept_ms;
    enum node_service service;
    struct hub hub;
    struct worker_ops ops;
    struct conns conns;
    struct accept accept;
    struct backends backends;
    struct tickets tickets; /* of the first worker */
    uint32_t drain_each;
    uint64_t drain_ms;  /* when the stop began */
    uint64_t served_ns; /* when part (1) of a turn ended last */
    uint64_t ticked_ms; /* when the tick ran last; 0: never, or it put the deadlines off */
    uint64_t tls_loads; /* as follow_tls() saw them last */
    bool draining, stopping, drained;
};

static void take_inbox(void *worker);
static void follow_feeds(struct worker *w);

/* ---- a turn ---- */

/* Publishes the gauges, and what is counted outside the hub. */
static void count(struct worker *w)
{
    struct hub *h = &w->hub;
    struct counters *c = &h->counters;
    worker_ops_count_bad(&w->ops, h);
    counter_set(c, COUNTER_CLIENTS, h->clients.count);
    counter_set(c, COUNTER_SUBSCRIPTIONS, h->channels.sub_count);
    counter_set(c, COUNTER_CHANNELS, hub_channel_count(h));
    struct pattern_logs_stats patterns = pattern_logs_stats(h->sources.trees.patterns);
    counter_set(c, COUNTER_PATTERNS, patterns.open);
    counter_set(c, COUNTER_PATTERN_BYTES, patterns.bytes);
    counter_set(c, COUNTER_PATTERN_MATCHES, patterns.matches);
    counter_set(c, COUNTER_WALKS, h->sources.trees.queue.walks);
    counter_set(c, COUNTER_UNREAD_BYTES, h->sessions.unread_bytes);
    counter_set(c, COUNTER_ACCEPTED, w->conns.opened);
    counter_set(c, COUNTER_ARRIVING, w->conns.waiting_count);
    counter_set(c, COUNTER_REFUSED, h->clients.refused + w->accept.refused);
}

static dun_err take_address(void *ctx, struct session *s, bool connects)
{
    return accept_relayed(&DUN_CONTAINER(ctx, struct worker, ops)->accept, s, connects);
}

static void give_address(void *ctx, struct session *s)
{
    (void)ctx;
    conns_give_share(s);
}

static void on_wake(uv_timer_t *t)
{
    (void)t; /* the turn that follows does the work */
}

static void submit(struct worker *w)
{
    conns_time(&w->conns);
    hub_pace(&w->hub);
    if (hub_barriers(&w->hub) && !w->stopping) uv_timer_start(&w->nap, on_wake, 1, 0);
    worker_ops_submit(&w->ops, &w->hub);
}

static void release_batches(struct worker *w)
{
    conns_time(&w->conns);
    uint64_t interval_us = hub_conflate(&w->hub), wait_us = coalesce_release(&w->hub);
    if (interval_us != 0 && (wait_us == 0 || interval_us < wait_us)) wait_us = interval_us;
    if (wait_us == 0) {
        uv_timer_stop(&w->batch);
        return;
    }
    uv_update_time(&w->uv);
    uv_timer_start(&w->batch, on_wake, (wait_us + 999) / 1000, 0);
}

static void serve(struct worker *w)
{
    w->ops.yields =
        worker_thread_yield(&w->thread, w->hub.clients.count >= CROWD_CLIENTS, w->hub.now_ms);
    inbox_attend(&w->inbox);
    take_inbox(w);
    if (w->stopping) return;
    /* A client may have been told by /readyz, before this worker's next tick. */
    if (w->hub.mode.starved && !w->draining && !atomic_load(&w->l->feed_health.starved))
        follow_feeds(w);
    submit(w); /* after the answers, which let paused input go on */
    release_batches(w);
    conns_write(&w->conns);
    count(w);
    w->served_ns = dun_clock_mono_ns();
    hub_written(&w->hub, w->served_ns / 1000);
}

/* The core has let the peer serve, and this worker has not read that yet. But a client may have
 * been told by /readyz, and be here already. */
static bool serves_soon(const struct worker *w)
{
    return !w->hub.mode.serving && atomic_load(&w->l->service) == NODE_SERVES;
}

/* Logs and connections take turns. Among connections, those that are here go before newcomers, so
 * a crowd does not grow while it waits. true: there is more. */
static bool use_spare_time(struct worker *w)
{
    uint64_t end_ns = dun_clock_mono_ns() + (uint64_t)SPARE_US * 1000;
    bool any = false, more;
    do {
        more = hub_pump_due(&w->hub);
        hub_pump(&w->hub);
        if (session_review_some(&w->hub)) more = true;
        if (conns_read_next(&w->conns) || accept_next(&w->accept)) more = true;
        conns_write(&w->conns);
        any |= more;
    } while (more && dun_clock_mono_ns() < end_ns && !serves_soon(w));
    if (!any) return false;
    submit(w); /* what the new ones asked for */
    conns_write(&w->conns);
    count(w); /* the next turn may be a second away, and a drain goes by these gauges */
    return more || hub_pump_due(&w->hub) || !dun_list_empty(&w->conns.waiting);
}

static void on_prepare(uv_prepare_t *p)
{
    struct worker *w = p->data;
    serve(w);
    if (w->stopping) return;
    bool more = use_spare_time(w);
    if (!inbox_leave(&w->inbox) || more || w->ops.submit_count > 0 || hub_pace_due(&w->hub)) {
        uv_idle_start(&w->spin, loop_spin);
    } else {
        uv_idle_stop(&w->spin);
    }
    worker_ops_end_turn(&w->ops);
}

static void on_event(void *ctx)
{
    struct worker *w = ctx;
    inbox_attend(&w->inbox); /* on_prepare() comes before the next wait */
    if (dun_clock_mono_ns() - w->served_ns >= (uint64_t)TURN_US * 1000) serve(w);
}

/* What this peer says of itself, to all others. */
static void send_report(struct worker *w)
{
    struct hub_status st;
    struct dun_buf text = {0}, message = {0};
    const struct hub_ops *ops = &w->hub.ops;
    ops->status(ops->ctx, &st);
    if (ops->feeds != NULL) feed_health_look(&w->l->feed_health, &w->hub, &st, w->l->config.log);
    if (w->l->admin == NULL) worker_ops_watch_edges(&w->ops, &w->hub, NULL);
    status_write_report(&w->hub, &st, &text);
    reports_write(&message, dun_buf_view(&text));
    bus_cast(&w->hub, NULL, &message);
    dun_buf_deinit(&text);
    dun_buf_deinit(&message);
}

/* Timers run before sockets are read. After a stall of this thread, a pong or a request that came
 * in time would be taken for missing, so the deadlines wait for one more tick, but never for two. */
static void check_deadlines(struct worker *w)
{
    bool stalled = w->ticked_ms != 0 && w->hub.now_ms - w->ticked_ms > 2 * (uint64_t)TICK_MS;
    w->ticked_ms = stalled ? 0 : w->hub.now_ms;
    if (stalled) return;
    hub_tick(&w->hub);
    /* The time for the pongs runs already. In the next turn, the pings could wait behind a broadcast. */
    conns_write(&w->conns);
}

static void on_move(uv_timer_t *t)
{
    struct worker *w = t->data;
    conns_time(&w->conns);
    if (!w->draining && drainer_step(&w->l->drainer, &w->hub))
        uv_timer_start(t, on_move, DRAIN_STEP_MS, 0);
}

/* A reload may replace the files of TLS only after the new settings have arrived here. */
static void follow_tls(struct worker *w)
{
    uint64_t loads = w->l->config.tls == NULL ? 0 : tls_server_loads(w->l->config.tls);
    if (loads != w->tls_loads) session_begin_review(&w->hub);
    w->tls_loads = loads;
}

static void on_tick(uv_timer_t *t)
{
    struct worker *w = t->data;
    conns_time(&w->conns);
    /* Counted from the loop's older time, the next tick could fall into the same second as this
     * one. Clients that get a ping each second would then miss one. */
    uv_update_time(t->loop);
    uv_timer_again(t);
    if (w->hub.clients.count >= CROWD_CLIENTS) atomic_store(&w->l->cpu.crowded, true);
    check_deadlines(w);
    follow_tls(w);
    accept_tick(&w->accept);
    conns_tick(&w->conns);
    if (w->hub.mode.draining)
        on_move(&w->move); /* a client may have logged in since the last step */
    if (w->index == 0) send_report(w);
    if (w->hub.ops.feeds != NULL && !w->draining) follow_feeds(w);
    if (w->tickets.tls != NULL) tickets_tick(&w->tickets);
}

/* ---- not ready ---- */

static void set_open(struct worker *w, bool open)
{
    if (w->accept.open == open) return;
    if (open) {
        accept_open(&w->accept);
        atomic_fetch_sub(&w->l->shut, 1);
    } else {
        atomic_fetch_add(&w->l->shut, 1);
        accept_shut(&w->accept);
    }
}

static void on_unready(uv_timer_t *t)
{
    struct worker *w = t->data;
    conns_time(&w->conns);
    bool left = w->hub.mode.sheds && hub_dismiss(&w->hub, w->drain_each);
    bool open = w->hub.mode.serving || w->hub.mode.feeds_only;
    if (open || w->hub.now_ms - w->unready_ms >= SHUT_MS) set_open(w, open);
    if (!left && w->accept.open == open) uv_timer_stop(t);
}

static void begin_sweep(struct worker *w)
{
    uint32_t steps = w->service == NODE_SHEDS_SLOWLY ? 2 * DRAIN_STEPS : DRAIN_STEPS;
    w->drain_each = w->hub.clients.count / steps + 1;
    w->swept_ms = w->hub.now_ms;
    uv_timer_start(&w->unready, on_unready, 0, DRAIN_STEP_MS);
}

/* Tells the hub what the feeds add to the node's service, or take from it. true: that has changed. */
static bool take_feed_health(struct worker *w)
{
    struct hub *h = &w->hub;
    bool was_starved = h->mode.starved, was_feeds_only = h->mode.feeds_only;
    h->mode.starved = atomic_load(&w->l->feed_health.starved);
    h->mode.feeds_only = h->mode.stale && atomic_load(&w->l->feed_health.works);
    h->mode.sheds = h->mode.serving ? h->mode.starved : w->service != NODE_KEEPS;
    return h->mode.starved != was_starved || h->mode.feeds_only != was_feeds_only;
}

/* A peer that serves one kind of channels takes new clients, and these may ask for the other. */
static void follow_feeds(struct worker *w)
{
    const struct hub *h = &w->hub;
    bool changed = take_feed_health(w);
    bool due = w->service != NODE_SHEDS_SLOWLY || h->now_ms - w->swept_ms >= SWEEP_MS;
    bool partial = h->mode.sheds && (h->mode.feeds_only || h->mode.serving);
    if (changed || (partial && due && !uv_is_active((uv_handle_t *)&w->unready))) begin_sweep(w);
}

static void resync_all(struct worker *w)
{
    bool all[DUN_GROUPS_MAX];
    memset(all, true, sizeof all);
    hub_resync(&w->hub, all);
}

/* Clients are sent away one after the other, so that the other peers do not get all at once. Those
 * that are still here when the peer is ready again stay. See core_report.h. */
static void set_service(struct worker *w, enum node_service service)
{
    if (w->draining) return;
    if (w->hub.mode.serving) w->unready_ms = w->hub.now_ms;
    /* The logs could not be read, so cursors that were behind have stood still. */
    if (w->service == NODE_STARTS && w->hub.channels.sub_count > 0) resync_all(w);
    w->service = service;
    w->hub.mode.serving = service == NODE_SERVES;
    w->hub.mode.stale = service != NODE_SERVES && service != NODE_STARTS;
    take_feed_health(w);
    if (service == NODE_SERVES) {
        uv_timer_stop(&w->unready);
        set_open(w, true);
        return;
    }
    begin_sweep(w);
}

/* ---- stop ---- */

static void on_drain(uv_timer_t *t)
{
    struct worker *w = t->data;
    conns_time(&w->conns);
    w->hub.mode.closing = w->hub.now_ms - w->drain_ms >= DRAIN_GRACE_MS;
    if (hub_drain(&w->hub, w->drain_each) || w->hub.pending.count > 0 || w->drained) return;
    w->drained = true;
    mail_force_core(&w->l->mail, (struct inbox_item){.type = CORE_DRAINED});
}

static void begin_drain(struct worker *w)
{
    w->draining = true;
    uv_timer_stop(&w->unready);
    /* It takes no new clients, and sends its own away over time. Until then it serves them: if it
     * loses the majority meanwhile, the node refuses their publishes. */
    w->hub.mode.stopping = true;
    w->drain_ms = w->hub.now_ms;
    accept_queued(&w->accept);
    accept_stop(&w->accept);
    w->drain_each = w->hub.clients.count / DRAIN_STEPS + 1;
    uv_timer_start(&w->drain, on_drain, 0, DRAIN_STEP_MS);
}

/* What can still be said goes out: answers, then closes, as far as the sockets take them. */
static void say_goodbye(struct worker *w)
{
    conns_time(&w->conns);
    hub_fail_pending(&w->hub, DUN_E_TIMEOUT);
    w->hub.mode.closing = true;
    (void)hub_drain(&w->hub, UINT32_MAX); /* only unfinished HTTP requests are left */
    submit(w);
    conns_write(&w->conns);
}

static void end(struct worker *w)
{
    w->stopping = true;
    accept_stop(&w->accept);
    w->hub.mode.serving = w->hub.mode.feeds_only = false;
    say_goodbye(w);
    uv_close((uv_handle_t *)&w->prepare, NULL);
    uv_close((uv_handle_t *)&w->spin, NULL);
    uv_close((uv_handle_t *)&w->tick, NULL);
    uv_close((uv_handle_t *)&w->drain, NULL);
    uv_close((uv_handle_t *)&w->move, NULL);
    uv_close((uv_handle_t *)&w->nap, NULL);
    uv_close((uv_handle_t *)&w->batch, NULL);
    uv_close((uv_handle_t *)&w->unready, NULL);
    inbox_close(&w->inbox);
    conns_close(&w->conns);
    backends_close(&w->backends);
}

/* ---- inbox ---- */

static void on_handover(struct worker *w, struct loop_handover *m)
{
    if (conns_adopt(&w->conns, m->fd, &protocol_console, m->ip, m->request, m->len) == DUN_OK)
        m->fd = -1;
}

static void on_resync(struct worker *w, const struct loop_groups *groups)
{
    if (groups != NULL) {
        hub_resync(&w->hub, groups->at);
        return;
    }
    dun_log(w->l->config.log, DUN_LOG_WARN, "worker_overflow worker=%u resync=all", w->index);
    /* Cleared before the logs are read: a batch lost from here on asks for another comparison, and
     * one lost before is in the logs. */
    atomic_store(&w->l->mail.overflow[w->index], false);
    resync_all(w);
}

static void on_missed(struct worker *w)
{
    struct store_missed *missed = mail_take_missed(&w->l->mail, w->index);
    hub_missed(&w->hub, missed);
    dun_free(missed);
}

static void on_edge_turn(struct worker *w)
{
    struct edge_request opened = {.type = EDGE_OPENED, .turn = atomic_load(&w->l->edge_turn)};
    if (opened.turn == w->hub.sources.cache.turn) return;
    hub_set_turn(&w->hub, opened.turn);
    if (opened.turn == 0) return;
    if (w->tickets.tls != NULL) tickets_open(&w->tickets);
    dun_err e = loop_edge_request(w->l, &opened);
    (void)e; /* the peer is ending */
}

static void on_hashed(struct worker *w)
{
    for (struct session *s; (s = hasher_take_done(w->l->hasher, w->index)) != NULL;)
        session_wake(s);
}

static void handle(struct worker *w, struct inbox_item *item)
{
    const struct loop_batch *b = item->ptr;
    const struct loop_page *p = item->ptr;
    switch ((enum worker_item)item->type) {
    case WORKER_COMMITS: hub_deliver(&w->hub, b->msgs, b->count); return;
    case WORKER_REPLIES:
    case WORKER_HEARD:
    case WORKER_SETTINGS: worker_ops_receive(&w->ops, &w->hub, item); return;
    case WORKER_RESYNC: on_resync(w, item->ptr); return;
    case WORKER_MISSED: on_missed(w); return;
    case WORKER_FEEDS_CHANGED: hub_feeds_changed(&w->hub); return;
    case WORKER_SERVICE: set_service(w, (enum node_service)item->arg); return;
    case WORKER_FAIL_PENDING: hub_fail_pending(&w->hub, (dun_err)(-(int)item->arg)); return;
    case WORKER_COMPLETED: hub_completed(&w->hub, &p->page); return;
    case WORKER_TURN: on_edge_turn(w); return;
    case WORKER_READS_FEEDS: hub_read_feeds(&w->hub); return;
    case WORKER_HANDOVER: on_handover(w, item->ptr); return;
    case WORKER_HASHED: on_hashed(w); return;
    case WORKER_MOVE: on_move(&w->move); return;
    case WORKER_DRAIN: begin_drain(w); return;
    case WORKER_STOP: end(w); return;
    }
    DUN_UNREACHABLE();
}

static void take_inbox(void *worker)
{
    struct worker *w = worker;
    struct inbox_item *items;
    conns_time(&w->conns);
    uint32_t n = inbox_take(&w->inbox, &items);
    for (uint32_t i = 0; i < n; i++) {
        if (!w->stopping) handle(w, &items[i]);
        mail_drop_for_worker(&items[i]);
    }
}

/* ---- life ---- */

static void init_handles(struct worker *w)
{
    uv_prepare_init(&w->uv, &w->prepare);
    uv_idle_init(&w->uv, &w->spin);
    uv_timer_init(&w->uv, &w->tick);
    uv_timer_init(&w->uv, &w->drain);
    uv_timer_init(&w->uv, &w->move);
    uv_timer_init(&w->uv, &w->nap);
    uv_timer_init(&w->uv, &w->batch);
    uv_timer_init(&w->uv, &w->unready);
    w->prepare.data = w->tick.data = w->drain.data = w->move.data = w->unready.data = w;
}

struct worker *worker_create(struct loop *l, uint32_t index, const int *fds, uint32_t conn_max)
{
    struct worker *w = dun_calloc(1, sizeof *w);
    const struct loop_config *lc = &l->config;
    w->l = l;
    w->index = index;
    int e = uv_loop_init(&w->uv);
    DUN_ASSERT(e == 0);
    inbox_init(&w->inbox, &w->uv, take_inbox, w, WORKER_ITEMS_MAX,
               lc->worker_inbox_bytes == 0 ? WORKER_BYTES_MAX : (size_t)lc->worker_inbox_bytes);
    l->mail.threads[index] = &w->inbox;
    l->hubs[index] = &w->hub;
    init_handles(w);
    w->ops = (struct worker_ops){.l = l, .index = index};
    struct hub_ops ops = worker_ops(&w->ops);
    w->backends = (struct backends){.conns = &w->conns, .log = lc->log};
    ops.backend = backends_init(&w->backends, &w->uv, &lc->session.backend);
    ops.address_take = take_address;
    ops.address_give = give_address;
    ops.log = lc->log;
    ops.stalled = conns_stalled;
    ops.input_waits = conns_input_waits;
    ops.has_hung_up = conns_has_hung_up;
    ops.read_ahead = conns_read_ahead;
    ops.take_certificate = conns_take_certificate;
    ops.find_revoked = conns_find_revoked;
    ops.limit_unsent = conns_limit_unsent;
    ops.allow_silence = conns_allow_silence;
    hub_init(&w->hub, &lc->session, l->store, &ops, (uint8_t)index, loop_random());
    w->hub.first_window = FLOW_FIRST_WINDOW;
    presence_attach(&w->hub);
    if (index == 0) stop_poll_serve(&w->hub);
    api_drain_listen(&w->hub);
    uint32_t for_guests = conn_max / GUESTS_SHARE;
    w->hub.clients.max =
        conn_max - (for_guests > WORKER_GUESTS_MIN ? for_guests : WORKER_GUESTS_MIN);
    w->hub.clients.peer_max = lc->connection_limit;
    if (lc->connection_limit != 0) w->hub.clients.peer_count = &l->clients;
    w->conns.uv = &w->uv;
    w->conns.hub = &w->hub;
    w->conns.quota = &l->addrs;
    w->conns.on_event = on_event;
    w->conns.ctx = w;
    w->conns.max = conn_max;
    conns_time(&w->conns);
    if (index == 0) w->tickets = (struct tickets){.l = l, .tls = lc->tls};
    w->accept = (struct accept){
        .conns = &w->conns, .log = lc->log, .by_ip = lc->assign_by_ip ? lc->workers : 0};
    for (uint32_t i = 0; i < lc->listener_count; i++)
        accept_add(&w->accept, fds[i], &lc->listeners[i]);
    return w;
}

void worker_start(struct worker *w)
{
    uv_prepare_start(&w->prepare, on_prepare);
    uv_timer_start(&w->tick, on_tick, TICK_MS, TICK_MS);
    w->thread = (struct worker_thread){
        .uv = &w->uv, .cpu = &w->l->cpu, .log = w->l->config.log, .index = w->index};
    worker_thread_start(&w->thread);
}

void worker_join(struct worker *w)
{
    worker_thread_join(&w->thread);
}

void worker_destroy(struct worker *w)
{
    if (!w->stopping) { /* never started */
        end(w);
        uv_run(&w->uv, UV_RUN_DEFAULT);
    }
    mail_deinit_inbox(&w->inbox, mail_drop_for_worker);
    hub_deinit(&w->hub);
    backends_deinit(&w->backends);
    worker_ops_deinit(&w->ops);
    int e = uv_loop_close(&w->uv);
    DUN_ASSERT(e == 0);
    dun_free(w);
}
