/* tests/sim/hub/feed/edge.c: an edge that takes its Kafka channels from a voter, and the voters' cores.
 * The link between them delays and loses packets, breaks, and falls silent. The model commits each
 * read barrier itself, a little later. */
#include "tests/sim/hub/edge.h"
#include "store/cache.h"
#include "tests/sim/hub/feed/model.h"
#include "tests/unit/transport/hub_fake.h"
#include "transport/loop/loop_impl.h"

enum { TURN = 1, SUBMIT_MS = 5000 };

static const char *const voter_names[PEERS] = {"v0", "v1"};

struct voter {
    struct fake_host core;
    struct loop loop;              /* what feed_relay.c needs of one */
    uint64_t committed[FX_GROUPS]; /* its last barrier */
    uint64_t silent_until;         /* the step until which its link carries nothing */
};

/* A read barrier of the edge's hub. */
struct submit {
    struct dun_list_node node;
    uint64_t cookie, request, until_ms;
    uint64_t session; /* in which it was sent */
    uint32_t group;
    struct dun_blob *op;
};

struct edge {
    struct fx fx; /* the first member: the hub's ops get it as their context */
    struct fake_host core;
    struct hub_feeds feeds;
    struct hub_namespace namespaces[2];
    struct dun_list submits;
    uint64_t boot, last_request;
    uint64_t epochs[KEYS];                     /* of the cache, after the last packet */
    struct backlog backlogs[KEYS][PARTITIONS]; /* see edge_backlog() */
    uint64_t session;                          /* the last that a voter has answered, */
    uint32_t voter;                            /* and which one */
    struct voter voters[PEERS];
};

/* ---- a voter's core ---- */

void edge_voter_start(struct model *m, uint32_t i)
{
    struct voter *v = &m->edge->voters[i];
    struct hub *h = peer_hub(m->peers[i]);
    const struct fx *f = h->ops.ctx;
    *v = (struct voter){.loop.config.feeds = h->ops.feeds};
    for (uint32_t g = 0; g < FX_GROUPS; g++)
        pthread_rwlock_init(&v->loop.locks[g], NULL);
    fake_host_init(&v->core, &(struct edge_host){.name = voter_names[i],
                                                 .store = f->store,
                                                 .group_count = FX_GROUPS,
                                                 .feeds = feed_relay_init(&v->loop),
                                                 .origin = dun_prng_next(&m->prng),
                                                 .now_ms = f->now_ms});
}

void edge_voter_stop(struct model *m, uint32_t i)
{
    struct voter *v = &m->edge->voters[i];
    fake_host_deinit(&v->core);
    for (uint32_t g = 0; g < FX_GROUPS; g++)
        pthread_rwlock_destroy(&v->loop.locks[g]);
    if (one_in(m, 2)) edge_client_link_lost(m->edge->core.client, voter_names[i]);
}

/* As feed_relay_take() and feed_relay_completed(). @full: the inbox had no room for the batches. */
static void take_core_inbox(struct voter *v, struct dun_list *inbox, bool full)
{
    struct edge_server *s = v->core.server;
    DUN_LIST_EACH_SAFE (it, inbox, struct item, node) {
        if (it->type == REFILLED) {
            edge_server_refilled(s, &it->page);
        } else if (it->type == CHANGED || full) {
            for (uint32_t g = 0; g < FX_GROUPS; g++)
                edge_server_resync(s, g);
        } else {
            for (uint32_t i = 0; i < it->count; i++)
                edge_server_fed(s, it->msgs[i]);
        }
        item_free(it);
    }
}

static void commit_request(struct voter *v, uint32_t group, uint64_t origin, uint64_t request)
{
    struct store_result r = {
        .origin = STORE_ORIGIN_BY_ID, .origin_boot = origin, .request = request};
    edge_server_applied(v->core.server, group, 0, &r);
    tally.edge_barriers++;
}

static void commit_barriers(const struct edge *e, struct voter *v)
{
    for (struct fake_effect *x; (x = fake_host_next_effect(&v->core)) != NULL; fake_effect_free(x))
        if (x->type == FAKE_FORWARD)
            commit_request(v, (uint32_t)x->group, e->core.host.origin, x->request);
    for (uint32_t g = 0; g < FX_GROUPS; g++) {
        if (v->committed[g] == v->core.requests[g]) continue;
        v->committed[g] = v->core.requests[g];
        commit_request(v, g, v->core.host.origin, v->committed[g]);
    }
}

static void voter_step(struct model *m, uint32_t i)
{
    struct voter *v = &m->edge->voters[i];
    struct edge_server *s = v->core.server;
    const struct fx *f = peer_hub(m->peers[i])->ops.ctx;
    v->core.host.now_ms = f->now_ms;
    atomic_store(&v->loop.feed_health.starved, peer_is_starved(m->peers[i]));
    fake_host_set_clocks(&v->core, f->wall_ms);
    edge_server_set(s, true, true, true, &(struct edge_state){});
    if (!one_in(m, 3)) take_core_inbox(v, peer_core_inbox(m->peers[i]), !m->calm && one_in(m, 100));
    if (!one_in(m, 3)) commit_barriers(m->edge, v);
    edge_server_tick(s);
    (void)edge_server_send_barriers(s);
    edge_server_flush(s);
    if (m->step % 20 == 0) fake_host_check(&v->core);
}

/* ---- the link ---- */

static void carry(struct model *m, struct fake_host *from)
{
    struct edge *e = m->edge;
    struct fake_packet *p;
    while ((m->calm || !one_in(m, 4)) && (p = fake_host_next_packet(from)) != NULL) {
        bool up = from == &e->core;
        const char *voter = up ? p->to.name : from->self.name;
        struct voter *v = &e->voters[strcmp(voter, voter_names[0]) != 0];
        if (m->calm || (m->step >= v->silent_until && !one_in(m, 200))) {
            dun_err err =
                fake_host_receive(up ? &v->core : &e->core, from, dun_buf_view(&p->bytes));
            DUN_ASSERT(err == DUN_OK || err == DUN_E_STALE);
        }
        fake_packet_free(p);
    }
}

static void disturb_link(struct model *m, uint32_t i)
{
    struct edge *e = m->edge;
    struct voter *v = &e->voters[i];
    if (one_in(m, 400)) v->silent_until = m->step + below(m, 300);
    if (!one_in(m, 200)) return;
    fake_host_lose_packets(&v->core);
    edge_server_link_lost(v->core.server, e->core.self.addr);
    edge_client_link_lost(e->core.client, voter_names[i]);
}

/* Carries the packets of voter @i, and notes what they have changed at the edge. */
static void carry_down(struct model *m, uint32_t i)
{
    struct edge *e = m->edge;
    carry(m, &e->voters[i].core);
    for (uint32_t key = 0; key < KEYS; key++) {
        const char name[] = {'k', ':', (char)('0' + key)};
        const struct store_cached *c = store_cache_find(e->fx.store, dun_slice(name, sizeof name));
        uint64_t epoch = c == NULL ? 0 : c->log->epoch;
        if (epoch != 0 && epoch != e->epochs[key])
            e->backlogs[key][epoch - FIRST_EPOCH] = peer_backlog(m->peers[i]);
        e->epochs[key] = epoch;
    }
    struct edge_status status = {0};
    edge_client_status(e->core.client, &status);
    uint64_t session = edge_client_session(e->core.client);
    if (strcmp(status.voter, voter_names[i]) != 0 || session == e->session) return;
    tally.sessions_lost += e->session != 0 && e->voter == i;
    tally.voter_changes += e->session != 0 && e->voter != i;
    e->session = session;
    e->voter = i;
}

/* ---- the edge's core and worker ---- */

static dun_err take_request(void *ctx, const struct edge_request *r)
{
    return pass_request(((struct edge *)ctx)->core.client, r);
}

static dun_err take_submit(void *ctx, uint64_t cookie, const struct hub_publish *p)
{
    struct edge *e = ctx;
    struct store_op op = {.type = STORE_OP_PUBLISH,
                          .origin = STORE_ORIGIN_BY_ID,
                          .origin_boot = e->core.host.origin,
                          .request = ++e->last_request,
                          .publish = {.channel = p->channel, .data = p->data}};
    struct submit *s = dun_malloc(sizeof *s);
    *s = (struct submit){.cookie = cookie,
                         .request = op.request,
                         .until_ms = e->fx.now_ms + SUBMIT_MS,
                         .group = store_group_of(p->channel, FX_GROUPS),
                         .op = fx_encode(&op)};
    dun_list_append(&e->submits, &s->node);
    return DUN_OK;
}

static void end_submit(struct edge *e, struct submit *s, dun_err err)
{
    struct node_reply reply = {.cookie = s->cookie, .err = err};
    dun_list_remove(&s->node);
    dun_blob_unref(s->op);
    dun_free(s);
    hub_replied(&e->fx.hub, &reply);
}

static void send_submits(struct edge *e)
{
    uint64_t session = edge_client_session(e->core.client);
    DUN_LIST_EACH_SAFE (s, &e->submits, struct submit, node) {
        if (s->until_ms <= e->fx.now_ms)
            end_submit(e, s, DUN_E_TIMEOUT);
        else if (s->session != session &&
                 edge_client_publish(e->core.client, s->group, 0, dun_blob_slice(s->op)))
            s->session = session;
    }
}

static void take_effect(struct edge *e, struct fake_effect *x, bool full)
{
    pass_effect(&e->fx.hub, x, full);
    tally.edge_pages += x->type == FAKE_PAGE && x->page.count != 0;
    tally.edge_jumps += x->type == FAKE_RESYNC;
    DUN_LIST_EACH (s, &e->submits, struct submit, node) {
        if (x->type != FAKE_OUTCOME || s->request != x->request) continue;
        end_submit(e, s, DUN_OK);
        break;
    }
}

static void worker_step(struct model *m)
{
    struct edge *e = m->edge;
    struct fx *f = &e->fx;
    bool takes = !one_in(m, 3), full = !m->calm && one_in(m, 200);
    for (struct fake_effect *x; takes && (x = fake_host_next_effect(&e->core)) != NULL;
         fake_effect_free(x))
        take_effect(e, x, full);
    fx_hub_time(&f->hub, f->now_ms, f->wall_ms);
    if (f->now_ms % 1000 == 0) {
        store_cache_check(f->store);
        fake_host_check(&e->core);
        hub_tick(&f->hub);
        hub_check(&f->hub);
    }
    hub_barriers(&f->hub);
    (void)hub_conflate(&f->hub);
    hub_pump(&f->hub);
    while (hub_dirty(&f->hub) != NULL) /* the clients look at their sessions themselves */
        ;
}

void edge_step(struct model *m)
{
    struct edge *e = m->edge;
    e->core.host.now_ms = e->fx.now_ms += STEP_MS;
    e->fx.wall_ms += STEP_MS;
    edge_client_tick(e->core.client);
    send_submits(e);
    edge_client_flush(e->core.client);
    for (uint32_t i = 0; i < PEERS; i++) {
        voter_step(m, i);
        if (!m->calm) disturb_link(m, i);
        carry_down(m, i);
    }
    carry(m, &e->core);
    worker_step(m);
}

/* ---- life ---- */

/* An edge that does not read the topics knows only that they exist. */
static bool find_topic(void *ctx, struct dun_slice channel, uint64_t epoch, struct feed_state *out)
{
    (void)ctx, (void)channel, (void)epoch;
    *out = (struct feed_state){.positions = true};
    return true;
}

static dun_err find_layout(void *ctx, struct dun_slice pattern, struct part_layout *out)
{
    (void)ctx, (void)pattern;
    if (out != NULL) out->count = 0;
    return DUN_OK;
}

static void start_edge(struct model *m)
{
    struct edge *e = m->edge;
    struct fx *f = &e->fx;
    fx_init(f, true, 1 << 20);
    e->namespaces[0] = fx_namespaces[0];
    e->namespaces[1] = feed_namespace(m, 1 + below(m, 30));
    const struct store_namespace kept[] = {hub_namespace_store(&e->namespaces[0]),
                                           hub_namespace_store(&e->namespaces[1]),
                                           small_part_namespace(m)};
    dun_err err = store_set_namespaces(f->store, kept, DUN_COUNT(kept));
    DUN_ASSERT(err == DUN_OK);
    f->options.namespaces = e->namespaces;
    f->options.namespace_count = DUN_COUNT(e->namespaces);
    f->options.ping_s = 10;
    e->feeds = (struct hub_feeds){.find = find_topic, .layout = find_layout};
    hub_log_init(&f->hub, &e->feeds);
    f->hub.ops.edge = take_request;
    f->hub.ops.submit = take_submit;
    f->hub.sources.relays_feeds = true;
    fake_host_init(&e->core, &(struct edge_host){.name = "e",
                                                 .store = f->store,
                                                 .group_count = FX_GROUPS,
                                                 .cache_bytes = one_in(m, 3) ? 8 << 10 : 0,
                                                 .origin = dun_prng_next(&m->prng),
                                                 .now_ms = f->now_ms});
    e->core.boot = ++e->boot;
    e->session = 0;
    memset(e->epochs, 0, sizeof e->epochs);
    for (uint32_t i = 0; i < PEERS; i++)
        fake_host_add_voter(&e->core, voter_names[i]);
    store_cache_show(f->store, true);
    hub_set_turn(&f->hub, TURN);
    edge_client_use(e->core.client, EDGE_SOURCE_VOTER);
}

static void stop_edge(struct edge *e)
{
    DUN_LIST_EACH_SAFE (s, &e->submits, struct submit, node)
        end_submit(e, s, DUN_E_TIMEOUT);
    DUN_ASSERT(e->fx.hub.pages.backfills.pagers == 0 && e->fx.hub.pages.backfills.bytes == 0);
    fake_host_deinit(&e->core);
    fx_deinit(&e->fx);
}

void edge_create(struct model *m)
{
    m->edge = dun_calloc(1, sizeof *m->edge);
    start_edge(m);
}

void edge_restart(struct model *m)
{
    stop_edge(m->edge);
    start_edge(m);
    tally.edge_restarts++;
}

void edge_destroy(struct model *m)
{
    stop_edge(m->edge);
    dun_free(m->edge);
}

struct hub *edge_hub(const struct model *m)
{
    return &m->edge->fx.hub;
}

const struct backlog *edge_backlog(const struct model *m, uint32_t key, uint32_t partition)
{
    return &m->edge->backlogs[key][partition];
}
