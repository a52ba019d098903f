/* tests/sim/hub/tree/edge.c: an edge. Its link to the voters delays and loses packets, breaks, and falls
 * silent. */
#include "tests/sim/hub/edge.h"
#include "store/cache.h"
#include "tests/sim/hub/tree/model.h"
#include "tests/unit/transport/hub_fake.h"

struct edge {
    struct fx fx; /* the first member: the hub's ops get it as their context */
    struct fake_host core;
    struct hub_namespace namespaces[3];
    uint64_t silent_until[PEERS]; /* the step until which that link carries nothing */
};

static void carry(struct model *m, struct fake_host *from)
{
    struct edge *e = m->edge;
    struct fake_packet *p;
    while ((m->calm || !one_in(m, 4)) && (p = fake_host_next_packet(from)) != NULL) {
        bool up = from == &e->core;
        uint32_t voter = (uint32_t)((up ? p->to.name : from->self.name)[1] - '0');
        struct fake_host *to = up ? peer_core(m->peers[voter]) : &e->core;
        if (m->calm || (m->step >= e->silent_until[voter] && !one_in(m, 400))) {
            dun_err err = fake_host_receive(to, from, dun_buf_view(&p->bytes));
            DUN_ASSERT(err == DUN_OK || err == DUN_E_STALE);
        }
        fake_packet_free(p);
    }
}

static void disturb_link(struct model *m, uint32_t i)
{
    struct edge *e = m->edge;
    struct fake_host *voter = peer_core(m->peers[i]);
    if (one_in(m, 600)) e->silent_until[i] = m->step + below(m, 300);
    if (!one_in(m, 150)) return;
    fake_host_lose_packets(voter);
    edge_server_link_lost(voter->server, e->core.self.addr);
    edge_client_link_lost(e->core.client, voter->self.addr);
    tally.edge_links_lost++;
}

static dun_err take_request(void *ctx, const struct edge_request *r)
{
    return pass_request(((struct edge *)ctx)->core.client, r);
}

static void take_effect(struct hub *h, struct fake_effect *x, bool full)
{
    pass_effect(h, x, full);
    tally.edge_pages += x->type == FAKE_PAGE && x->page.count != 0;
}

void edge_step(struct model *m)
{
    struct edge *e = m->edge;
    e->core.host.now_ms = m->now_ms;
    edge_client_tick(e->core.client);
    edge_client_flush(e->core.client);
    for (uint32_t i = 0; i < PEERS; i++) {
        if (!m->calm) disturb_link(m, i);
        carry(m, peer_core(m->peers[i]));
    }
    carry(m, &e->core);
    for (struct fake_effect *x;
         (m->calm || !one_in(m, 30)) && (x = fake_host_next_effect(&e->core)) != NULL;
         fake_effect_free(x))
        take_effect(&e->fx.hub, x, !m->calm && one_in(m, m->mix.overflow));
    worker_step(m, &e->fx);
    if (m->now_ms % 5000 != 0) return;
    store_cache_check(e->fx.store);
    fake_host_check(&e->core);
}

void edge_create(struct model *m)
{
    struct edge *e = m->edge = dun_calloc(1, sizeof *e);
    worker_init(m, &e->fx, e->namespaces);
    e->fx.hub.ops.edge = take_request;
    fake_host_init(&e->core, &(struct edge_host){.name = "e",
                                                 .store = e->fx.store,
                                                 .group_count = FX_GROUPS,
                                                 .cache_bytes = one_in(m, 3) ? 16 << 10 : 0,
                                                 .origin = dun_prng_next(&m->prng),
                                                 .now_ms = m->now_ms});
    for (uint32_t i = 0; i < PEERS; i++)
        fake_host_add_voter(&e->core, peer_core(m->peers[i])->self.name);
    store_cache_show(e->fx.store, true);
    hub_set_turn(&e->fx.hub, 1);
    edge_client_use(e->core.client, EDGE_SOURCE_VOTER);
}

void edge_destroy(struct model *m)
{
    fake_host_deinit(&m->edge->core);
    worker_deinit(&m->edge->fx);
    dun_free(m->edge);
}

struct hub *edge_hub(const struct model *m)
{
    return m->edge == NULL ? NULL : &m->edge->fx.hub;
}
