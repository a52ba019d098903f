/* tests/sim/wan/wan.c: the peers and their time; see the header. */
#include "tests/sim/wan/wan.h"

#include "base/alloc.h"
#include "base/assert.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define WALL_BASE_MS UINT64_C(1800000000000)

enum {
    WORK_US = 1,     /* for a unit of edge_status.work */
    SLICE_US = 2000, /* of input in one turn; this and the next two are as in loop/core.c */
    DRAIN_MS = 2500,
    LEAVE_MS = 150,
    LOOK_MS = 20
};

static const char *const names[WAN_HOSTS] = {"v0", "v1", "v2", "edge"};
static const char *const addrs[WAN_HOSTS][2] = {{"10.0.0.0:7946", "10.0.0.0:7947"},
                                                {"10.0.0.1:7946", "10.0.0.1:7947"},
                                                {"10.0.0.2:7946", "10.0.0.2:7947"},
                                                {"10.0.0.3:7946", "10.0.0.3:7947"}};

static void print_variant(const struct wan *w)
{
    const struct wan_link *l = &w->net.link;
    printf("seed=%" PRIu64 " down_mbit=%u up_mbit=%u trip_ms=%u ", w->seed, l->down_mbit,
           l->up_mbit, l->trip_ms);
}

void wan_fail(struct wan *w, const char *format, ...)
{
    if (w->failed) return;
    w->failed = true;
    print_variant(w);
    printf("VIOLATION at %" PRIu64 " ms: ", w->now_ms);
    va_list args;
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    putchar('\n');
}

void wan_bound(struct wan *w, const char *what, uint64_t value, uint64_t max)
{
    if (value > max) wan_fail(w, "%s: %" PRIu64 ", over %" PRIu64, what, value, max);
    if (!w->trace || w->failed) return;
    print_variant(w);
    printf("%s: %" PRIu64 " of %" PRIu64 "\n", what, value, max);
}

uint32_t wan_draw(struct wan *w, uint32_t count)
{
    return (uint32_t)dun_prng_range(&w->prng, 0, count - 1);
}

/* ---- steps ---- */

struct node_status wan_status(const struct wan *w, uint32_t host)
{
    struct node_status s;
    node_status(w->hosts[host].node, &s);
    return s;
}

dun_err wan_step(struct wan *w, uint32_t host, struct node_event ev)
{
    struct wan_host *h = &w->hosts[host];
    ev.now_ms = w->now_ms;
    ev.wall_ms = WALL_BASE_MS + w->now_ms;
    dun_err e = node_step(h->node, &ev);
    uint64_t work = wan_status(w, host).edge.work - h->work;
    if (work > WAN_WORK_MAX)
        wan_fail(w, "%s does %" PRIu64 " units of work in one step of type %d", names[host], work,
                 (int)ev.type);
    h->work += work;
    if (h->busy_until_us < w->now_ms * 1000) h->busy_until_us = w->now_ms * 1000;
    h->busy_until_us += work * WORK_US;
    h->unflushed = true;
    return e;
}

static void step_surely(struct wan *w, uint32_t host, enum node_event_type type)
{
    dun_err e = wan_step(w, host, (struct node_event){.type = type});
    DUN_ASSERT(e == DUN_OK);
}

static uint32_t host_at(const char *addr)
{
    return (uint32_t)(addr[strlen("10.0.0.")] - '0');
}

static void perform(struct wan *w, uint32_t host)
{
    struct wan_host *h = &w->hosts[host];
    const struct node_out *o = node_out(h->node);
    if (o->new_boot != 0) h->boot = o->new_boot;
    if (o->outlived_boot != 0 || o->conflict[0] != '\0') wan_fail(w, "%s gives up", names[host]);
    for (uint32_t i = 0; i < o->packet_count; i++) {
        const struct node_packet *p = &o->packets[i];
        wan_net_send(&w->net,
                     (struct wan_packet){.from = host,
                                         .to = host_at(p->addr),
                                         .plane = p->plane,
                                         .from_boot = h->boot,
                                         .at_ms = h->busy_until_us / 1000,
                                         .bytes = dun_blob_copy(p->bytes.data, p->bytes.len)});
    }
    for (uint32_t i = 0; i < o->forgotten_count; i++) {
        uint32_t to = host_at(o->forgotten[i]);
        bool gossip = strcmp(o->forgotten[i], addrs[to][NODE_GOSSIP]) == 0;
        wan_net_hang_up(&w->net, host, to, gossip ? NODE_GOSSIP : NODE_REPLICATION);
    }
    for (uint32_t i = 0; i < o->unanswered_count; i++)
        wan_net_redial(&w->net, host, host_at(o->unanswered[i]));
    wan_clients_take(w, host, o);
    node_out_clear(h->node);
    h->unflushed = false;
}

/* Returns false if no packet of @from has arrived. */
static bool receive_packet(struct wan *w, uint32_t from, uint32_t host)
{
    struct wan_packet *p = wan_net_take(&w->net, from, host, w->now_ms);
    if (p == NULL) return false;
    struct node_event ev = {.type = NODE_EV_LINK_LOST, .link = {p->plane, addrs[from][p->plane]}};
    if (p->bytes != NULL)
        ev = (struct node_event){
            .type = NODE_EV_PACKET,
            .packet = {p->plane, names[from], p->from_boot, dun_blob_slice(p->bytes)}};
    dun_err e = wan_step(w, host, ev);
    if (e != DUN_OK && e != DUN_E_STALE)
        wan_fail(w, "%s refuses a packet of %s: %s", names[host], names[from], dun_err_text(e));
    wan_packet_free(p);
    return true;
}

static void take_turn(struct wan *w, uint32_t host)
{
    const struct wan_host *h = &w->hosts[host];
    if (!w->net.greets[host] || h->busy_until_us / 1000 > w->now_ms) return;
    for (bool more = true; more && h->busy_until_us < w->now_ms * 1000 + SLICE_US;) {
        more = false;
        for (uint32_t from = 0; from < WAN_HOSTS; from++)
            more |= receive_packet(w, from, host);
    }
    bool tick = node_deadline_ms(h->node) <= w->now_ms;
    if (!tick && !h->unflushed) return;
    step_surely(w, host, tick ? NODE_EV_TICK : NODE_EV_FLUSH);
    perform(w, host);
}

static void check_ready(struct wan *w, uint32_t host)
{
    struct node_status s = wan_status(w, host);
    if (!s.ready) wan_fail(w, "%s is not ready: %s", names[host], s.reason);
}

static void check_voter(struct wan *w, uint32_t host)
{
    struct swim_member m;
    check_ready(w, host);
    for (uint32_t i = 0; i < WAN_VOTERS; i++)
        if (swim_find(node_swim(w->hosts[host].node), names[i], &m) && m.state != SWIM_ALIVE)
            wan_fail(w, "%s suspects %s", names[host], names[i]);
}

void wan_run(struct wan *w, uint64_t ms)
{
    for (; ms != 0 && !w->failed; ms--) {
        wan_net_run_one_ms(&w->net, ++w->now_ms);
        wan_clients_act(w);
        for (uint32_t i = 0; i < WAN_HOSTS; i++)
            take_turn(w, i);
        if (w->now_ms % LOOK_MS != 0) continue;
        if (w->edge_stays_ready) check_ready(w, WAN_EDGE);
        for (uint32_t i = 0; i < WAN_VOTERS && !w->voters_disturbed; i++)
            check_voter(w, i);
    }
}

void wan_until(struct wan *w, const char *what, bool (*holds)(const struct wan *w), uint64_t ms_max)
{
    uint64_t since_ms = w->now_ms;
    while (!w->failed && !holds(w) && w->now_ms - since_ms <= ms_max)
        wan_run(w, LOOK_MS);
    wan_bound(w, what, w->now_ms - since_ms, ms_max);
}

/* ---- a peer's life ---- */

static void print_log(void *ctx, enum dun_log_level level, const char *line)
{
    const struct wan_host *h = ctx;
    (void)level;
    printf("[%8" PRIu64 "] %s %s\n", h->wan->now_ms, names[h - h->wan->hosts], line);
}

void wan_start(struct wan *w, uint32_t host)
{
    static const struct store_namespace namespaces[] = {
        {.name = "", .history_size = 5000, .history_ttl_ms = 3600000},
        {.name = "bare"},
        {.name = WAN_TREE, .history_size = 5000, .history_ttl_ms = 3600000}};
    struct wan_host *h = &w->hosts[host];
    char why[256];
    DUN_ASSERT(h->node == NULL);
    *h = (struct wan_host){
        .wan = w,
        .log = {.write = print_log, .ctx = h, .level_min = DUN_LOG_INFO},
        .boot = node_boot_next(h->boot, WALL_BASE_MS + w->now_ms, dun_prng_next(&w->prng))};
    dun_err e = store_create(
        &h->store, &(struct store_config){.group_count = WAN_GROUPS,
                                          .namespaces = namespaces,
                                          .namespace_count = DUN_COUNT(namespaces) - !w->has_tree,
                                          .max_memory = 256 << 20});
    DUN_ASSERT(e == DUN_OK);
    struct node_config c = {.name = names[host],
                            .gossip_addr = addrs[host][NODE_GOSSIP],
                            .replication_addr = addrs[host][NODE_REPLICATION],
                            .client_addr = "10.0.0.99:8000",
                            .version = "sim",
                            .boot = h->boot,
                            .prng_seed = dun_prng_next(&w->prng),
                            .group_count = WAN_GROUPS,
                            .store = h->store,
                            .unready_grace_ms = 5000,
                            .log = w->trace ? &h->log : NULL};
    for (uint32_t i = 0; i < WAN_VOTERS; i++) {
        if (host != WAN_EDGE) c.voters[c.voter_count++] = names[i];
        if (host != i) c.seeds[c.seed_count++] = addrs[i][NODE_GOSSIP];
    }
    e = node_create(&h->node, &c, why, sizeof why);
    DUN_ASSERT(e == DUN_OK);
    w->net.greets[host] = true;
}

void wan_kill(struct wan *w, uint32_t host)
{
    struct wan_host *h = &w->hosts[host];
    w->voters_disturbed |= host != WAN_EDGE;
    node_check(h->node);
    node_destroy(h->node);
    store_destroy(h->store);
    h->node = NULL;
    wan_net_reset(&w->net, host, w->now_ms);
}

void wan_stop(struct wan *w, uint32_t host)
{
    w->voters_disturbed |= host != WAN_EDGE;
    step_surely(w, host, NODE_EV_DRAIN);
    for (uint32_t ms = 0; ms < DRAIN_MS && (ms == 0 || !wan_status(w, host).drained); ms += LOOK_MS)
        wan_run(w, LOOK_MS);
    step_surely(w, host, NODE_EV_LEAVE);
    wan_run(w, LEAVE_MS);
    wan_kill(w, host);
}

void wan_freeze(struct wan *w, uint32_t host, bool on)
{
    w->voters_disturbed |= host != WAN_EDGE;
    w->net.greets[host] = !on;
}

void wan_cut(struct wan *w, uint32_t host, bool on)
{
    w->voters_disturbed |= host != WAN_EDGE;
    for (uint32_t i = 0; i < WAN_VOTERS; i++)
        w->net.cut[host][i] = w->net.cut[i][host] = on;
}

uint32_t wan_voter(struct wan *w)
{
    struct node_status s = wan_status(w, WAN_EDGE);
    for (uint32_t i = 0; i < WAN_VOTERS; i++)
        if (strcmp(s.edge.voter, names[i]) == 0) return i;
    wan_fail(w, "the edge has no voter");
    return 0;
}

bool wan_is_whole(const struct wan *w)
{
    for (uint32_t i = 0; i < WAN_HOSTS; i++) {
        if (w->hosts[i].node == NULL) continue;
        struct node_status s = wan_status(w, i);
        if (!s.ready || s.change.changing || s.change.spare < 1) return false;
        if (i == WAN_EDGE && s.edge.voter[0] == '\0') return false;
    }
    return true;
}

/* ---- telling a story ---- */

void wan_begin(struct wan *w, struct wan_link link)
{
    w->net.link = link;
    w->voters_disturbed = true;
    for (uint32_t i = 0; i < WAN_VOTERS; i++) {
        wan_start(w, i);
        wan_run(w, wan_draw(w, 30));
    }
    wan_until(w, "ms until the voters are ready", wan_is_whole, 5000);
    w->voters_disturbed = false;
    wan_run(w,
            2000); /* until gossip shows that, or the edge would change to its best voter later */
    wan_start(w, WAN_EDGE);
    /* Both sides dial on both planes, which takes ten round trips with the two responses. */
    wan_until(w, "ms until the edge is ready", wan_is_whole, 2000 + 15 * link.trip_ms);
    w->edge_stays_ready = true;
    wan_run(w, 1000 + wan_draw(w, 1000));
}

bool wan_tell(void (*story)(struct wan *w), uint32_t seeds, bool trace)
{
    const char *times = getenv("DUN_SIM_STORIES");
    bool held = true;
    if (times != NULL) seeds *= (uint32_t)strtoul(times, NULL, 10);
    for (uint64_t seed = 1; seed <= seeds && (held || trace); seed++) {
        struct wan *w = dun_calloc(1, sizeof *w);
        w->seed = seed;
        w->now_ms = 1;
        w->trace = trace;
        dun_prng_seed(&w->prng, seed);
        story(w);
        held &= !w->failed;
        for (uint32_t i = 0; i < WAN_HOSTS; i++)
            if (w->hosts[i].node != NULL) wan_kill(w, i);
        wan_net_deinit(&w->net);
        dun_free(w);
    }
    return held;
}
