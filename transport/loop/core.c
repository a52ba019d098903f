/* transport/loop/core.c: the core. It owns the node and writes the store.
 * Why: one thread at a time orders everything that replication decides, so
 * neither needs locks; whatever arrived while it worked is taken as one batch,
 * and leaves as one packet per peer.
 * The replication link runs on the core's loop, so its thread reads, steps and sends.
 * Waking an idle thread costs more than the work of one publish. So when the core is idle and
 * nothing waits, a worker with submits borrows it (core.own) and does the step itself; else it
 * leaves them in the inbox. Packets, timers and all that closes links stay with the core's thread.
 * (1) Every submit taken from the inbox is answered: by the node, at once when
 *     the node refuses it, or by WORKER_FAIL_PENDING when the node starts anew.
 * (2) The workers are told what to do for clients as the node decides it (core_report.h).
 * (3) However full the inbox is, the core's thread works on it for CORE_SLICE_MS at a time. In
 *     between it handles timers and gossip, which has an inbox of its own.
 * (4) Once a turn has read packets for CORE_READ_MS, those of edges go through the inbox, in their
 *     order. So voters hear each other in time, however much work the edges bring. */
#include "transport/loop/core.h"

#include "base/arena.h"
#include "base/clock.h"
#include "base/thread.h"
#include "transport/loop/core_bus.h"
#include "transport/loop/disk.h"
#include "transport/loop/loop_impl.h"
#include "transport/loop/report/core_report.h"

#include <sodium.h>

enum {
    CORE_ITEMS_MAX = DUN_PENDING_MAX,
    CORE_BYTES_MAX = 64 << 20, /* and as many that are being worked on */
    CORE_GOSSIP_BYTES_MAX = 16 << 20,
    CORE_SLICE_MS = 2,
    CORE_READ_MS = 10,
    CORE_DEFERRED_MAX = 8 << 20,
    CORE_LOOK_MS = 20, /* between looks at readiness; a peer that serves looks only on ticks */
    CHANGE_WAIT_MS = 450,
    DRAIN_CLIENTS_MS = 2000,
    DRAIN_PRIMARIES_MS = 2500, /* leaves time to close the links and the data directory */
    LEAVE_MS = 150,            /* for the last packets to go out */
};
_Static_assert(DRAIN_PRIMARIES_MS + LEAVE_MS < LOOP_STOP_MS, "a stop must end in its time");

enum core_phase { CORE_RUNNING, CORE_DRAINING, CORE_LEAVING };

struct core {
    struct loop *l;
    uv_loop_t uv;
    uv_thread_t thread;
    struct inbox inbox, gossip;
    struct inbox_item *items; /* taken from the inbox; those before item_at are done */
    uint32_t item_at, item_count;
    size_t deferred_bytes; /* of the packets in the inbox; see (4) */
    uint64_t reading_ms;   /* when this turn got its first packet; 0: it has had none */
    pthread_mutex_t own;   /* whoever holds it is the core */
    atomic_bool wanted;    /* by the core's own thread: others must not take it now */
    uv_timer_t deadline;
    uv_idle_t hurry;            /* the deadline has passed, so the poll must not wait */
    uv_check_t turn;            /* after each poll of the sockets and inboxes */
    bool unflushed;             /* the core's own thread has stepped in this turn */
    uint64_t armed_ms, look_ms; /* the deadline; the next look at readiness */
    struct node *node;
    struct node_config nc;
    struct credentials credentials; /* the node borrows them */
    struct loop_seeds *seeds;       /* the last; the node reads its addresses. NULL: none came */
    /* Being gathered; indexed like mail.threads. */
    struct loop_replies *replies[LOOP_WORKERS_MAX + 1];
    struct core_report report;
    struct core_bus bus;
    uint64_t phase_ms;
    uint32_t drained; /* workers without clients */
    enum core_phase phase;
    bool stop_reserved;         /* as the node was last told */
    enum drain_mode drain_mode; /* likewise */
    bool ended;
};

/* Makes the core's own thread the core. @wanted keeps the other threads from always being first. */
static void own(struct core *c)
{
    atomic_store(&c->wanted, true);
    pthread_mutex_lock(&c->own);
    atomic_store(&c->wanted, false);
}

/* ---- effects ---- */

static void send_commits(struct core *c, const struct node_out *o)
{
    struct loop_batch *b = NULL;
    uint64_t workers = 0;
    for (uint32_t i = 0; i < o->commit_count; i++) {
        uint64_t listeners = atomic_load(&c->l->listeners[o->commits[i].group]);
        if (o->commits[i].msg == NULL || listeners == 0) continue;
        if (b == NULL) b = loop_batch_create(o->commit_count - i);
        loop_batch_add(b, o->commits[i].msg);
        workers |= listeners;
    }
    if (b != NULL) mail_batch(&c->l->mail, b, workers);
}

static void add_reply(struct core *c, const struct node_reply *r)
{
    uint32_t w = (uint32_t)(r->cookie >> 56);
    if (w == CORE_NOBODY) return;
    DUN_ASSERT(w < c->l->config.workers + (c->l->admin != NULL));
    struct loop_replies *list = c->replies[w];
    uint32_t count = list == NULL ? 0 : list->count;
    if (list == NULL || count == list->cap) {
        uint32_t cap = list == NULL ? 16 : list->cap * 2;
        list = dun_realloc(list, sizeof *list + cap * sizeof list->at[0]);
        list->count = count;
        list->cap = cap;
        c->replies[w] = list;
    }
    list->at[list->count++] = *r;
}

static void send_replies(struct core *c)
{
    for (uint32_t i = 0; i <= c->l->config.workers; i++) {
        if (c->replies[i] == NULL) continue;
        struct inbox_item item = {.type = WORKER_REPLIES, .ptr = c->replies[i]};
        mail_force_worker(&c->l->mail, i, item);
        c->replies[i] = NULL;
    }
}

/* A worker must learn where a channel was opened before it gets the messages that follow. */
static void send_opened(struct core *c, const struct node_out *o)
{
    for (uint32_t i = 0; i < o->reply_count; i++)
        if (cache_is_open_reply(o->replies[i].cookie)) add_reply(c, &o->replies[i]);
    send_replies(c);
}

static void send_resync(struct core *c, const struct node_out *o)
{
    for (uint32_t i = 0; i < c->l->config.workers; i++) {
        struct loop_groups *g = dun_malloc(sizeof *g);
        memcpy(g->at, o->resync, sizeof g->at);
        struct inbox_item item = {.type = WORKER_RESYNC, .ptr = g};
        mail_force_worker(&c->l->mail, i, item);
    }
}

static void begin_again(struct core *c, uint64_t outlived_boot);

static void perform(struct core *c)
{
    const struct loop_config *lc = &c->l->config;
    const struct link_ops *link = &c->l->link;
    const struct node_out *o = node_out(c->node);
    if (o->new_boot != 0) link->set_boot(link->ctx, c->nc.boot = o->new_boot);
    for (size_t lane = 0; lane < JOURNAL_LANES; lane++)
        if (o->batches[lane] != NULL) disk_write(c->l->disk, o->batches[lane]);
    for (uint32_t i = 0; i < o->packet_count; i++) {
        const struct node_packet *p = &o->packets[i];
        link->send(link->ctx, p);
        core_traffic_sent(&c->report.traffic, p->plane, p->to_name, p->bytes.len);
    }
    if (c->l->edge.turn != 0) send_opened(c, o);
    if (o->missed != NULL) mail_missed(&c->l->mail, o->missed);
    send_commits(c, o);
    sampler_add_commits(&c->l->sampler, o->commits, o->commit_count);
    for (uint32_t i = 0; i < o->reply_count; i++)
        if (c->l->edge.turn == 0 || !cache_is_open_reply(o->replies[i].cookie))
            add_reply(c, &o->replies[i]);
    send_replies(c);
    mail_pages(&c->l->mail, o->pages, o->page_count);
    core_bus_take(&c->bus, o);
    for (uint32_t i = 0; i < o->forgotten_count; i++)
        link->forget(link->ctx, o->forgotten[i]);
    for (uint32_t i = 0; i < o->unanswered_count; i++)
        link->redial(link->ctx, o->unanswered[i]);
    if (o->resync_any) send_resync(c, o);
    if (o->conflict[0] != '\0') lc->name_taken(lc->ctx, o->conflict);
    uint64_t outlived = o->outlived_boot;
    node_out_clear(c->node);
    if (outlived != 0) begin_again(c, outlived);
}

static void step_and_perform(struct core *c, enum node_event_type type)
{
    struct node_event ev = {.type = type};
    dun_err e = loop_step(c->node, &ev);
    if (e != DUN_OK)
        dun_log(c->l->config.log, DUN_LOG_WARN, "step_failed type=%d why=\"%s\"", (int)type,
                dun_err_text(e));
    perform(c);
    while (core_bus_route(&c->bus, c->node)) {
        e = loop_step(c->node, &(struct node_event){.type = NODE_EV_FLUSH});
        (void)e; /* a flush cannot fail */
        perform(c);
    }
}

/* Names lead elsewhere now, or a new node has to be told. */
static void apply_seeds(struct core *c)
{
    const struct loop_seeds *s = c->seeds;
    struct swim_seed_addr at[DUN_SEEDS_MAX];
    struct node_event ev = {.type = NODE_EV_SEEDS};
    for (uint32_t i = 0; i < s->count; i++)
        at[i] = (struct swim_seed_addr){.addr = s->at[i].addr, .join = s->at[i].join};
    ev.seeds.at = at;
    ev.seeds.count = s->count;
    ev.seeds.gossip_addr = c->nc.gossip_addr = s->gossip;
    ev.seeds.replication_addr = c->nc.replication_addr = s->replication;
    ev.seeds.client_addr = c->nc.client_addr = s->client;
    dun_err e = loop_step(c->node, &ev);
    DUN_ASSERT(e == DUN_OK); /* numeric addresses */
}

static void on_seeds(struct core *c, struct inbox_item *item)
{
    struct loop_seeds *old = c->seeds;
    c->seeds = item->ptr;
    apply_seeds(c);
    item->ptr = old; /* The caller frees the old seeds with the item. */
}

/* Under a new id, unless the data directory has one. @discard: what that holds is set aside. */
static dun_err create_node(struct core *c, bool discard, char *why, size_t why_size)
{
    struct disk *disk = c->l->disk;
    randombytes_buf(&c->nc.id, sizeof c->nc.id);
    dun_arena_enter();
    dun_err e = disk == NULL ? DUN_OK : disk_load(disk, &c->nc, discard, why, why_size);
    dun_arena_leave();
    if (e == DUN_OK) e = node_create(&c->node, &c->nc, why, why_size);
    if (e != DUN_OK || disk == NULL) return e;
    e = disk_start(disk, c->node, why, why_size);
    if (e == DUN_OK) return e;
    node_destroy(c->node);
    c->node = NULL;
    return e;
}

/* The cluster has gone on without this life of ours, so nothing of it may count. */
static void begin_again(struct core *c, uint64_t outlived_boot)
{
    const struct loop_config *lc = &c->l->config;
    char why[256];
    core_report_restart(&c->report, c->node, c->phase != CORE_RUNNING);
    mail_force_workers(&c->l->mail, WORKER_FAIL_PENDING, (uint32_t)-DUN_E_TIMEOUT);
    if (c->l->disk != NULL) disk_stop(c->l->disk, c->node); /* the files must have all of it */
    node_destroy(c->node);
    if (c->l->disk != NULL) disk_unload(c->l->disk);
    for (uint32_t g = 0; g < lc->group_count; g++)
        store_reset(c->l->store, g);
    struct dun_prng prng;
    dun_prng_seed(&prng, c->nc.prng_seed);
    c->nc.prng_seed = dun_prng_next(&prng);
    c->nc.boot = node_boot_next(outlived_boot, dun_clock_wall_ms(), dun_prng_next(&prng));
    dun_log(lc->log, DUN_LOG_WARN, "boot_outlived name=%s known=%llu new=%llu", c->nc.name,
            (unsigned long long)outlived_boot, (unsigned long long)c->nc.boot);
    c->l->link.set_boot(c->l->link.ctx, c->nc.boot);
    c->drain_mode = DRAIN_NONE;
    dun_err e = create_node(c, true, why, sizeof why);
    DUN_ASSERT(e == DUN_OK); /* the same configuration was accepted before */
    if (c->seeds != NULL) apply_seeds(c);
}

/* ---- inbox ---- */

static void on_submit(struct core *c, struct loop_submit *s)
{
    struct node_event ev = {.type = NODE_EV_SUBMIT};
    const uint8_t *p = s->bytes;
    ev.submit.cookie = s->cookie;
    ev.submit.channel = dun_slice(p, s->channel);
    ev.submit.key = dun_slice(p += s->channel, s->key);
    ev.submit.data = dun_slice(p += s->key, s->data);
    ev.submit.tags = dun_slice(p += s->data, s->tags);
    ev.submit.info = dun_slice(p + s->tags, s->info);
    ev.submit.options = s->options;
    dun_err e = loop_step(c->node, &ev);
    if (e != DUN_OK) add_reply(c, &(struct node_reply){.cookie = s->cookie, .err = e});
}

static void on_packet(struct core *c, enum node_plane plane, const char *from_name,
                      uint64_t from_boot, struct dun_slice bytes)
{
    struct node_event ev = {
        .type = NODE_EV_PACKET,
        .packet = {.plane = plane, .from_name = from_name, .from_boot = from_boot, .bytes = bytes}};
    dun_err e = loop_step(c->node, &ev);
    core_traffic_heard(&c->report.traffic, plane, from_name, bytes.len, ev.now_ms);
    if (e != DUN_OK && e != DUN_E_STALE)
        dun_log(c->l->config.log, DUN_LOG_DEBUG, "packet_refused from=%s why=\"%s\"", from_name,
                dun_err_text(e));
}

static void on_namespaces(struct core *c, struct loop_namespaces *list)
{
    struct node_event ev = {.type = NODE_EV_NAMESPACES};
    ev.namespaces.at = list->at;
    ev.namespaces.count = list->count;
    ev.namespaces.hash = c->nc.namespaces_hash = list->hash;
    c->credentials = list->credentials;
    ev.namespaces.credentials = &c->credentials;
    if (c->l->disk != NULL) disk_before_reload(c->l->disk, list->at, list->count);
    pthread_rwlock_wrlock(&c->l->namespaces_lock);
    dun_err e = loop_step(c->node, &ev);
    pthread_rwlock_unlock(&c->l->namespaces_lock);
    DUN_ASSERT(e == DUN_OK); /* they were checked, and include those in use */
}

static void on_primaries(struct core *c, bool wants_together)
{
    c->nc.wants_together = wants_together;
    struct node_event ev = {.type = NODE_EV_PRIMARIES, .wants_together = wants_together};
    dun_err e = loop_step(c->node, &ev);
    DUN_ASSERT(e == DUN_OK);
}

static void begin_drain(struct core *c)
{
    struct node_event ev = {.type = NODE_EV_DRAIN};
    if (c->phase != CORE_RUNNING) return;
    dun_log(c->l->config.log, DUN_LOG_INFO, "stopping name=%s", c->nc.name);
    c->phase = CORE_DRAINING;
    c->phase_ms = dun_clock_mono_ms();
    mail_force_workers(&c->l->mail, WORKER_DRAIN, 0);
    dun_err e = loop_step(c->node, &ev);
    (void)e; /* it is bounded by time */
    core_report_stopping(&c->report, c->node);
}

static void on_lost(struct core *c, const struct loop_packet *p)
{
    struct node_event ev = {.type = NODE_EV_LINK_LOST,
                            .link = {.plane = p->plane, .addr = p->from_name}};
    dun_err e = loop_step(c->node, &ev);
    (void)e; /* a hint */
}

static void on_synced(struct core *c, enum journal_lane lane)
{
    if (!disk_attend(c->l->disk, lane, c->node)) return;
    dun_err e = loop_step(c->node, &(struct node_event){.type = NODE_EV_SYNCED, .synced = lane});
    DUN_ASSERT(e == DUN_OK);
}

static void dispatch(struct core *c, struct inbox_item *item)
{
    const struct loop_packet *p = item->ptr;
    const struct loop_page *page = item->ptr;
    switch ((enum core_item)item->type) {
    case CORE_SUBMIT: on_submit(c, item->ptr); return;
    case CORE_CAST: core_bus_send(&c->bus, c->node, item->ptr, item->arg); return;
    case CORE_PACKET:
        if (p->plane == NODE_REPLICATION) c->deferred_bytes -= item->bytes;
        on_packet(c, p->plane, p->from_name, p->from_boot, dun_slice(p->bytes, p->len));
        return;
    case CORE_LOST: on_lost(c, p); return;
    case CORE_SEEDS: on_seeds(c, item); return;
    case CORE_NAMESPACES: on_namespaces(c, item->ptr); return;
    case CORE_PRIMARIES: on_primaries(c, item->arg != 0); return;
    case CORE_EDGE: core_edge_take(c->l, c->node, item->ptr); return;
    case CORE_COMPLETED: feed_relay_completed(c->node, &page->page); return;
    case CORE_FED: feed_relay_take(c->l, c->node, item->ptr); return;
    case CORE_SYNCED: on_synced(c, (enum journal_lane)item->arg); return;
    case CORE_DRAIN: begin_drain(c); return;
    case CORE_DRAINED: c->drained++; return;
    }
    DUN_UNREACHABLE();
}

static void handle(struct core *c, struct inbox_item *item)
{
    dispatch(c, item);
    mail_drop_for_core(item);
}

static bool idle(struct core *c)
{
    return c->item_at == c->item_count && inbox_empty(&c->inbox);
}

static void work_for_slice(struct core *c)
{
    uint64_t end_ns = dun_clock_mono_ns() + (uint64_t)CORE_SLICE_MS * 1000000;
    if (c->item_at == c->item_count) {
        c->item_count = inbox_take(&c->inbox, &c->items);
        c->item_at = 0;
    }
    while (c->item_at < c->item_count && dun_clock_mono_ns() < end_ns)
        handle(c, &c->items[c->item_at++]);
}

static void on_inbox(void *ctx)
{
    struct core *c = ctx;
    own(c);
    work_for_slice(c);
    if (!idle(c)) inbox_wake(&c->inbox); /* also for items that arrived meanwhile */
    c->unflushed = true;
    pthread_mutex_unlock(&c->own);
}

static void on_gossip(void *ctx)
{
    struct core *c = ctx;
    struct inbox_item *items;
    own(c);
    uint32_t n = inbox_take(&c->gossip, &items);
    bool only_syncs = true;
    for (uint32_t i = 0; i < n; i++) {
        only_syncs &= items[i].type == CORE_SYNCED;
        handle(c, &items[i]);
    }
    /* Gossip is flushed now, or a worker might send it. After a sync, the flush waits for the end of
     * the turn, so that the disk's next batch has the packets of all primaries that have arrived. */
    if (!only_syncs) step_and_perform(c, NODE_EV_FLUSH);
    c->unflushed = true;
    pthread_mutex_unlock(&c->own);
}

static bool must_defer(struct core *c, const char *from_name)
{
    uint64_t now_ms = dun_clock_mono_ms();
    if (c->reading_ms == 0) c->reading_ms = now_ms;
    return (c->deferred_bytes != 0 || now_ms - c->reading_ms >= CORE_READ_MS) &&
           node_packet_can_wait(c->node, from_name);
}

void core_packet(struct core *c, const char *from_name, uint64_t from_boot, struct dun_slice bytes)
{
    own(c);
    if (must_defer(c, from_name)) {
        struct inbox_item item =
            mail_packet(CORE_PACKET, NODE_REPLICATION, from_name, from_boot, bytes);
        while (c->deferred_bytes > CORE_DEFERRED_MAX && !idle(c))
            work_for_slice(c);
        c->deferred_bytes += item.bytes;
        mail_force_core(&c->l->mail, item);
    } else {
        on_packet(c, NODE_REPLICATION, from_name, from_boot, bytes);
    }
    c->unflushed = true;
    pthread_mutex_unlock(&c->own);
}

/* ---- borrowed ---- */

/* True: this thread is the core until it gives @c->own back. What waits in the inbox goes first. */
static bool borrow(struct core *c)
{
    if (atomic_load(&c->wanted) || pthread_mutex_trylock(&c->own) != 0) return false;
    if (c->node != NULL && !c->ended && idle(c)) return true;
    pthread_mutex_unlock(&c->own);
    return false;
}

bool core_submits(struct core *c, struct inbox_item *items, uint32_t count)
{
    if (!borrow(c)) return false;
    for (uint32_t i = 0; i < count; i++)
        handle(c, &items[i]);
    step_and_perform(c, NODE_EV_FLUSH);
    bool sooner = node_deadline_ms(c->node) < c->armed_ms; /* the peer was at rest */
    pthread_mutex_unlock(&c->own);
    if (sooner) inbox_wake(&c->inbox);
    return true;
}

/* Gives up after a second: a core that hangs must not take the health checks with it. The wait goes
 * by the wall clock (ThreadSanitizer does not know pthread_mutex_clocklock()), so one that a step
 * of that clock has cut short is repeated. */
static bool lock_in_time(struct core *c)
{
    for (uint64_t until_ms = dun_clock_mono_ms() + 1000; dun_clock_mono_ms() < until_ms;) {
        struct timespec until;
        (void)clock_gettime(CLOCK_REALTIME, &until);
        until.tv_sec++;
        if (pthread_mutex_timedlock(&c->own, &until) == 0) return true;
    }
    return false;
}

/* With DUN_E_MORE, sets *@trip_ms to the round trip to this edge's voter. */
static dun_err try_change(struct core *c, struct hub_change *change, uint64_t *trip_ms)
{
    if (!lock_in_time(c)) return DUN_E_UNREADY;
    bool runs = c->node != NULL && c->phase == CORE_RUNNING;
    dun_err e = runs ? core_change_step(c->node, c->l->config.log, change) : DUN_E_UNREADY;
    if (e == DUN_OK) {
        core_report_refresh(&c->report, c->node);
        core_absence_advise(&c->report.absence, &change->asked, &change->verdict);
    }
    if (e == DUN_E_MORE) {
        struct node_status n;
        node_status(c->node, &n);
        *trip_ms = n.edge.trip_ms;
    }
    pthread_mutex_unlock(&c->own);
    if (runs) inbox_wake(&c->inbox); /* its thread flushes */
    return e;
}

/* An edge asks its voter. Operators' commands are rare enough to wait for that round trip. */
dun_err core_change(struct core *c, struct hub_change *change)
{
    uint64_t until_ms = dun_clock_mono_ms() + CHANGE_WAIT_MS, trip_ms = 0;
    for (;; uv_sleep(1)) {
        dun_err e = try_change(c, change, &trip_ms);
        if (e == DUN_E_MORE && dun_clock_mono_ms() < until_ms + 2 * trip_ms) continue;
        return e == DUN_E_MORE ? DUN_E_TIMEOUT : e;
    }
}

/* ---- time, stop ---- */

static void close_handles(struct core *c)
{
    uv_close((uv_handle_t *)&c->turn, NULL);
    uv_close((uv_handle_t *)&c->deadline, NULL);
    uv_close((uv_handle_t *)&c->hurry, NULL);
    inbox_close(&c->inbox);
    inbox_close(&c->gossip);
}

static void end(struct core *c)
{
    mail_force_workers(&c->l->mail, WORKER_STOP, 0);
    c->l->link.detach(c->l->link.ctx);
    close_handles(c);
    c->ended = true;
}

static void follow_reservation(struct core *c, uint64_t now)
{
    uint64_t until_ms = atomic_load(&c->l->stop_reserved_ms);
    if (until_ms == HUB_STOP_UNDECIDED || (now < until_ms) == c->stop_reserved) return;
    c->stop_reserved = now < until_ms;
    dun_log(c->l->config.log, DUN_LOG_INFO, "%s name=%s",
            c->stop_reserved ? "stop_reserved" : "stop_reservation_ended", c->nc.name);
    struct node_event ev = {.type = NODE_EV_RESERVED, .stop_reserved = c->stop_reserved};
    dun_err e = loop_step(c->node, &ev);
    DUN_ASSERT(e == DUN_OK);
}

static void follow_drain(struct core *c)
{
    enum drain_mode mode = drainer_status(&c->l->drainer).mode;
    if (mode == c->drain_mode) return;
    c->drain_mode = mode;
    struct node_event ev = {
        .type = NODE_EV_DRAINED,
        .drained = {.by_order = mode == DRAIN_BY_ORDER, .for_stop = mode == DRAIN_FOR_STOP}};
    dun_err e = loop_step(c->node, &ev);
    DUN_ASSERT(e == DUN_OK);
}

static void follow_cpu(struct core *c, uint64_t now)
{
    if (!cpu_watch_look(&c->l->cpu, CPU_WATCH_FIRST_WORKER + c->l->config.workers, now)) return;
    const struct cpu_watch *w = &c->l->cpu;
    struct node_event ev = {.type = NODE_EV_CPU_SHORT,
                            .starved = !w->is_short || w->worst.waiting_percent > 50};
    dun_err e = loop_step(c->node, &ev);
    DUN_ASSERT(e == DUN_OK);
}

static void look(struct core *c, uint64_t now)
{
    c->look_ms = now + CORE_LOOK_MS;
    if (c->phase == CORE_RUNNING) follow_reservation(c, now);
    if (c->phase == CORE_RUNNING) follow_drain(c);
    if (atomic_load(&c->l->service) == NODE_STARTS) {
        dun_err e = loop_step(c->node, &(struct node_event){.type = NODE_EV_REPORT});
        DUN_ASSERT(e == DUN_OK);
    }
    core_report_look(&c->report, c->node, c->phase != CORE_RUNNING);
    if (c->phase == CORE_DRAINING) {
        struct node_status n;
        uint64_t spent = now - c->phase_ms;
        node_status(c->node, &n);
        bool clients = c->drained == c->l->config.workers || spent >= DRAIN_CLIENTS_MS;
        bool primaries = n.drained || n.voters <= 1 || spent >= DRAIN_PRIMARIES_MS;
        if (!clients || !primaries) return;
        c->phase = CORE_LEAVING;
        c->phase_ms = now;
        step_and_perform(c, NODE_EV_LEAVE);
        step_and_perform(c, NODE_EV_FLUSH);
    } else if (c->phase == CORE_LEAVING && now - c->phase_ms >= LEAVE_MS) {
        end(c);
    }
}

static void on_deadline(uv_timer_t *t)
{
    struct core *c = t->data;
    c->unflushed = true;
    uv_idle_start(&c->hurry, loop_spin);
}

static bool serves(const struct core *c)
{
    return c->phase == CORE_RUNNING && atomic_load(&c->l->service) == NODE_SERVES;
}

static void arm(struct core *c)
{
    uint64_t at = node_deadline_ms(c->node);
    c->armed_ms = serves(c) || at < c->look_ms ? at : c->look_ms;
    uv_update_time(&c->uv);
    uint64_t now = dun_clock_mono_ms();
    uv_timer_start(&c->deadline, on_deadline, c->armed_ms > now ? c->armed_ms - now : 0, 0);
}

/* One flush for all packets and submits of a turn. A tick comes after them, so that it does not
 * take a peer for silent whose packet waits in a socket. */
static void on_turn(uv_check_t *turn)
{
    struct core *c = turn->data;
    if (!c->unflushed && dun_clock_mono_ms() < c->armed_ms) return;
    c->unflushed = false;
    c->reading_ms = 0;
    uv_idle_stop(&c->hurry);
    own(c);
    uint64_t now = dun_clock_mono_ms();
    bool tick = node_deadline_ms(c->node) <= now;
    if (tick) follow_cpu(c, now);
    step_and_perform(c, tick ? NODE_EV_TICK : NODE_EV_FLUSH);
    if (now >= c->look_ms && (tick || !serves(c))) look(c, now);
    if (!c->ended) arm(c);
    pthread_mutex_unlock(&c->own);
}

static void run(void *arg)
{
    struct core *c = arg;
    cpu_watch_enrol(&c->l->cpu, CPU_WATCH_CORE);
    uv_run(&c->uv, UV_RUN_DEFAULT);
    if (c->l->disk != NULL) disk_stop(c->l->disk, c->node);
}

struct core *core_create(struct loop *l)
{
    struct core *c = dun_calloc(1, sizeof *c);
    c->l = l;
    pthread_mutex_init(&c->own, NULL);
    int e = uv_loop_init(&c->uv);
    DUN_ASSERT(e == 0);
    inbox_init(&c->inbox, &c->uv, on_inbox, c, CORE_ITEMS_MAX, CORE_BYTES_MAX);
    inbox_init(&c->gossip, &c->uv, on_gossip, c, CORE_ITEMS_MAX, CORE_GOSSIP_BYTES_MAX);
    l->mail.core = &c->inbox;
    l->mail.urgent = &c->gossip;
    uv_timer_init(&c->uv, &c->deadline);
    uv_idle_init(&c->uv, &c->hurry);
    uv_check_init(&c->uv, &c->turn);
    c->deadline.data = c->turn.data = c;
    core_report_init(&c->report, l, &c->nc);
    return c;
}

dun_err core_start(struct core *c, const struct node_config *node, uint64_t boot, char *why,
                   size_t why_size)
{
    c->nc = *node;
    c->nc.store = c->l->store;
    c->nc.log = c->l->config.log;
    c->nc.group_count = c->l->config.group_count;
    c->nc.namespaces_hash = c->l->config.namespaces_hash;
    c->nc.wants_together = c->l->config.wants_together;
    c->credentials = c->l->config.credentials;
    c->nc.credentials = &c->credentials;
    c->nc.boot = boot;
    c->nc.feeds = feed_relay_init(c->l);
    c->nc.feeds_from_voter = c->nc.feeds != NULL && c->l->config.feeds->begin_reading != NULL;
    core_bus_init(&c->bus, c->l, c->nc.name);
    pthread_mutex_lock(&c->own);
    dun_err e = c->l->config.store_dir == NULL ? DUN_OK : disk_create(c->l, why, why_size);
    if (e == DUN_OK) e = create_node(c, false, why, why_size);
    pthread_mutex_unlock(&c->own);
    if (e != DUN_OK) return e;
    uv_timer_start(&c->deadline, on_deadline, 0, 0);
    uv_check_start(&c->turn, on_turn);
    c->l->link.attach(c->l->link.ctx, &c->uv);
    dun_thread_require(uv_thread_create(&c->thread, run, c), "replication");
    (void)pthread_setname_np(c->thread, "dunlin-core"); /* so that `top -H` shows when it is full */
    return DUN_OK;
}

void core_join(struct core *c)
{
    uv_thread_join(&c->thread);
}

void core_destroy(struct core *c)
{
    if (c->node == NULL) { /* never started */
        close_handles(c);
        uv_run(&c->uv, UV_RUN_DEFAULT);
    } else {
        node_destroy(c->node);
    }
    disk_destroy(c->l->disk);
    while (c->item_at < c->item_count)
        mail_drop_for_core(&c->items[c->item_at++]);
    mail_deinit_inbox(&c->inbox, mail_drop_for_core);
    mail_deinit_inbox(&c->gossip, mail_drop_for_core);
    dun_free(c->seeds);
    core_bus_deinit(&c->bus);
    for (uint32_t i = 0; i <= LOOP_WORKERS_MAX; i++)
        dun_free(c->replies[i]);
    int e = uv_loop_close(&c->uv);
    DUN_ASSERT(e == 0);
    pthread_mutex_destroy(&c->own);
    dun_free(c);
}
