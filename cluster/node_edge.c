/* cluster/node_edge.c: connects both ends of an edge's session (edge/) to the node. */
#include "cluster/node_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/internal_channels.h"

#include <stdio.h>

enum {
    EDGES_MS = 60000, /* an edge that the gossip calls dead may only be cut off from it */
    PAUSE_MS = 2 * EDGE_BEAT_MS,
    CHANGE_AGAIN_MS = 500,
    SELF_ROUNDS = 4 /* in one flush; each moves a flow window */
};

_Static_assert(EDGE_COOKIE_NONE == NODE_COOKIE_NONE, "one number");

struct own_packet {
    struct dun_slist_node link;
    struct dun_buf bytes;
};

void node_edge_init(struct node *n)
{
    struct node_edge *e = &n->edge;
    const struct node_config *c = &n->config;
    dun_prng_seed(&e->prng, n->origin_id);
    e->host = (struct edge_host){.node = n,
                                 .name = n->name,
                                 .addr = c->replication_addr,
                                 .store = c->store,
                                 .group_count = c->group_count,
                                 .cache_bytes = c->cache_bytes,
                                 .feeds = c->feeds,
                                 .log = c->log,
                                 .origin = n->origin_id,
                                 .prng = &e->prng};
    e->client = edge_client_create(&e->host);
    e->server = edge_server_create(&e->host);
    node_role_start(n);
}

static struct own_packet *next_to_self(struct node *n)
{
    return DUN_ITEM(dun_slist_pop(&n->edge.to_self), struct own_packet, link);
}

static void free_packet(struct own_packet *p)
{
    dun_buf_deinit(&p->bytes);
    dun_free(p);
}

void node_edge_deinit(struct node *n)
{
    if (n->edge.client == NULL) return;
    edge_client_destroy(n->edge.client);
    edge_server_destroy(n->edge.server);
    for (struct own_packet *p; (p = next_to_self(n)) != NULL;)
        free_packet(p);
}

void node_edge_step(struct node *n)
{
    struct edge_host *h = &n->edge.host;
    if (n->shared.now_ms - h->now_ms > PAUSE_MS) h->paused_ms = n->shared.now_ms;
    h->now_ms = n->shared.now_ms;
    h->addr = n->config.replication_addr;
}

/* ---- edge/host.h ---- */

void edge_host_send(struct edge_host *h, const struct edge_peer *to, const struct edge_header *head,
                    struct dun_slice frames)
{
    struct node *n = h->node;
    if (edge_host_is_self(h, to)) {
        struct own_packet *p = dun_calloc(1, sizeof *p);
        edge_write_header(&p->bytes, head);
        dun_buf_slice(&p->bytes, frames);
        dun_slist_append(&n->edge.to_self, &p->link);
        return;
    }
    if (!swim_joined(n->swim)) return;
    n->scratch.len = 0;
    edge_write_header(&n->scratch, head);
    node_out_packet(n, NODE_REPLICATION, to->addr, to->name, dun_buf_view(&n->scratch), frames);
}

/* Two replicas need their connection anyway. */
void edge_host_hang_up(struct edge_host *h, const struct edge_peer *p)
{
    if (replicas_find(&h->node->shared.replicas, p->name) == REPLICA_NONE)
        node_out_forget(h->node, p->addr);
}

void edge_host_cast(struct edge_host *h, const char *from, enum edge_hop hop,
                    struct dun_slice bytes)
{
    node_out_cast(h->node, from, bytes, hop);
}

uint32_t edge_host_voters(struct edge_host *h, struct edge_candidate *out, uint32_t max)
{
    const struct swim *swim = h->node->swim;
    bool needs_feeds = h->feeds != NULL && h->feeds->from_voter;
    uint32_t count = 0;
    for (uint32_t i = 0; swim_joined(swim) && i < swim_count(swim) && count < max; i++) {
        struct swim_member m = swim_member_at(swim, i);
        struct node_meta meta;
        if (m.state > SWIM_SUSPECT || !node_meta_read(m.meta, &meta) || !meta.state.serves_edges ||
            meta.replication.len == 0 || meta.replication.data[0] == 0 ||
            strcmp(m.name, h->name) == 0)
            continue;
        struct edge_candidate *c = &out[count++];
        *c = (struct edge_candidate){.suspect = m.state == SWIM_SUSPECT || !meta.state.ready,
                                     .feeds_behind = needs_feeds && meta.state.feeds_behind};
        (void)snprintf(c->peer.name, sizeof c->peer.name, "%s", m.name);
        memcpy(c->peer.addr, meta.replication.data, meta.replication.len);
    }
    return count;
}

void edge_host_commit(struct edge_host *h, uint32_t group, uint64_t op, struct store_msg *m)
{
    if (h->node->edge.cached)
        node_out_commit(h->node, group, op, m);
    else
        store_msg_unref(m);
}

void edge_host_resync(struct edge_host *h, uint32_t group)
{
    if (h->node->edge.cached) h->node->out.resync[group] = h->node->out.resync_any = true;
}

void edge_host_reply(struct edge_host *h, uint64_t cookie, uint64_t epoch, uint64_t seq)
{
    struct node_reply placed = {.cookie = cookie, .epoch = epoch, .seq = seq};
    node_out_reply(h->node,
                   h->node->edge.cached ? &placed : &(struct node_reply){.cookie = cookie});
}

void edge_host_page(struct edge_host *h, const struct edge_page *page)
{
    node_out_page(h->node, page);
}

void edge_host_outcome(struct edge_host *h, const struct edge_frame *f)
{
    if (h->node->edge.cached) node_submit_outcome(h->node, f);
}

dun_err edge_host_forward(struct edge_host *h, const struct store_op *op,
                          const struct edge_frame *f)
{
    struct node *n = h->node;
    struct node_request r = {.origin_id = op->origin_boot,
                             .number = op->request,
                             .unanswered = op->unanswered,
                             .born_ms = op->born_ms,
                             .after = f->after};
    node_touch(n, (uint32_t)f->group);
    n->active_ms = n->shared.now_ms;
    return node_take_for_edge(n, (uint32_t)f->group, &r, f->data);
}

uint64_t edge_host_next_request(const struct edge_host *h, uint32_t group)
{
    return h->node->queues[group].next;
}

bool edge_host_barrier(struct edge_host *h, uint32_t group)
{
    return node_submit_own(h->node, STORE_BARRIER_PREFIX, group) == DUN_OK;
}

uint64_t edge_host_applied(const struct edge_host *h, uint32_t group)
{
    return vsr_commit(h->node->groups[group]);
}

uint64_t edge_host_clock(const struct edge_host *h, uint32_t group)
{
    return vsr_clock(h->node->groups[group]);
}

/* ---- a voter's state ---- */

static void tell_server(struct node *n)
{
    struct node_edge *e = &n->edge;
    struct node_status s;
    node_status_of_groups(n, &s);
    struct edge_state state = {.era_ms = s.era_ms,
                               .keys_full = store_keys_full(n->config.store),
                               .changing = s.change.changing,
                               .groups_done = s.change.groups_done,
                               .heard = s.voters_heard,
                               .spare = s.change.spare,
                               .names = s.change.names};
    for (uint32_t g = 0; g < n->config.group_count; g++) {
        if (s.lagging[g]) state.lagging[g / 8] |= (uint8_t)(1U << g % 8);
        if (vsr_clock(n->groups[g]) > state.clock_ms) state.clock_ms = vsr_clock(n->groups[g]);
    }
    bool edges = e->edges_ms != 0 && n->shared.now_ms - e->edges_ms < EDGES_MS;
    edge_server_set(e->server, node_may_be_read(n) && !e->dormant, s.ready && e->turn == 0, edges,
                    &state);
}

void node_edge_tick(struct node *n)
{
    struct node_edge *e = &n->edge;
    if ((n->sees_edges || e->turn != 0) && !e->dormant) e->edges_ms = node_stamp(n);
    if (e->edges_ms != 0 || edge_server_in_use(e->server)) tell_server(n);
    if (n->shared.now_ms - e->edges_ms >= EDGES_MS || e->dormant) e->edges_ms = 0;
    edge_server_tick(e->server);
    edge_client_tick(e->client);
    node_role_tick(n);
}

/* ---- the operator's changes, asked at an edge ---- */

static const char *known_code(struct dun_slice code)
{
    static const char *const codes[] = {"",           "not_upgraded",    "no_majority",
                                        "busy",       "unknown_peer",    "voter_absent",
                                        "old_voter",  "voter_not_ready", "would_lose_majority",
                                        "voter_alive"};
    for (size_t i = 0; i < DUN_COUNT(codes); i++)
        if (dun_slice_is(code, codes[i])) return codes[i];
    return "refused";
}

static bool is_same_change(const struct change *a, const struct change *b)
{
    bool same = a->type == b->type && a->force == b->force && a->dry_run == b->dry_run &&
                a->names.count == b->names.count;
    for (uint32_t k = 0; same && k < a->names.count; k++)
        same = strcmp(a->names.at[k], b->names.at[k]) == 0;
    return same;
}

dun_err node_edge_change(struct node *n, const struct change *c, struct change_verdict *out)
{
    struct node_edge *e = &n->edge;
    bool waits = e->asked_ms != 0 && n->shared.now_ms - e->asked_ms < CHANGE_AGAIN_MS &&
                 is_same_change(c, &e->asked);
    if (waits && e->answered) {
        *out = e->verdict;
        e->asked_ms = 0;
        return DUN_OK;
    }
    if (waits) return DUN_E_MORE;
    /* A voter of release 0.2.0 would answer for the upgrade before this one, and call it done. */
    if (c->type == CHANGE_UPGRADE && dun_id_is_none(n->shared.cluster) &&
        edge_client_is_ready(e->client) && !node_upgrade_all_are_new(n, out))
        return DUN_OK;
    if (!edge_client_change(e->client, ++e->asked_number, c)) {
        if (edge_client_is_ready(e->client)) return DUN_E_MORE; /* it is between two voters */
        node_change(n, c, out); /* without groups it refuses, and says why */
        return DUN_OK;
    }
    e->asked = *c;
    e->asked_ms = node_stamp(n);
    e->answered = false;
    return DUN_E_MORE;
}

void edge_host_change(struct edge_host *h, const struct change *c, struct change_verdict *out)
{
    node_change(h->node, c, out);
    tell_server(h->node);
}

void edge_host_verdict(struct edge_host *h, const struct edge_frame *f)
{
    struct node_edge *e = &h->node->edge;
    if (f->request != e->asked_number) return;
    e->answered = true;
    e->verdict = (struct change_verdict){.code = known_code(f->data),
                                         .done = (f->flags & EDGE_FLAG_DONE) != 0};
    (void)snprintf(e->verdict.reason, sizeof e->verdict.reason, "%.*s", (int)f->tags.len,
                   (const char *)f->tags.data);
}

/* ---- events ---- */

dun_err node_edge_packet(struct node *n, const char *from_name, uint64_t from_boot,
                         struct dun_slice bytes)
{
    struct node_edge *e = &n->edge;
    struct mp_reader r = mp_reader(bytes);
    struct edge_header h;
    dun_err err = edge_read_header(&r, &h);
    if (err != DUN_OK) return err;
    if (h.kind < EDGE_DOWN) {
        if (h.offset == 0) tell_server(n);
        return edge_server_packet(e->server, from_name, from_boot, &h, &r);
    }
    if (!n->state.ready && h.kind == EDGE_DOWN && !n->draining) n->tick_ms = n->shared.now_ms;
    return edge_client_packet(e->client, from_name, &h, &r);
}

static void take_fed(struct node *n, const struct edge_request *r)
{
    for (uint32_t i = 0; i < r->count; i++)
        edge_server_fed(n->edge.server, r->msgs[i]);
    for (uint32_t g = 0; r->count == 0 && g < n->config.group_count; g++)
        edge_server_resync(n->edge.server, g);
}

dun_err node_edge_request(struct node *n, const struct edge_request *r)
{
    struct node_edge *e = &n->edge;
    bool counts = r->turn == e->turn && e->turn != 0;
    bool named = r->channel.len != 0 && r->channel.len <= DUN_CHANNEL_MAX;
    switch (r->type) {
    case EDGE_OPEN:
        if (!named) return DUN_E_MALFORMED;
        if (counts) return edge_client_open(e->client, r->channel, r->cookie);
        if (r->cookie != NODE_COOKIE_NONE) edge_host_reply(&e->host, r->cookie, 0, 0);
        return DUN_OK;
    case EDGE_CLOSE:
        if (counts && named) edge_client_close(e->client, r->channel, r->cookie);
        return DUN_OK;
    case EDGE_OPENED: e->opened |= counts; return DUN_OK;
    case EDGE_READ:
        if (!named) return DUN_E_MALFORMED;
        return edge_client_read(e->client, r->channel, &r->range, r->cookie);
    case EDGE_REFILLED: edge_server_refilled(e->server, r); return DUN_OK;
    case EDGE_FED: take_fed(n, r); return DUN_OK;
    }
    DUN_UNREACHABLE();
}

dun_err node_edge_cast(struct node *n, const struct node_event *ev)
{
    if (ev->cast.bytes.len > EDGE_CAST_MAX) return DUN_E_TOO_BIG;
    if (ev->cast.to_name == NULL) return edge_client_cast(n->edge.client, ev->cast.bytes);
    return edge_server_cast(n->edge.server, ev->cast.to_name, ev->cast.bytes);
}

void node_edge_link_lost(struct node *n, const char *addr)
{
    edge_client_link_lost(n->edge.client, addr);
    edge_server_link_lost(n->edge.server, addr);
}

bool node_edge_applied(struct node *n, const struct vsr_applied *a)
{
    struct node_edge *e = &n->edge;
    if (edge_server_in_use(e->server)) {
        edge_server_applied(e->server, a->group, a->op, &a->result);
        if (a->result.resync) edge_server_resync(e->server, a->group);
    }
    if (e->cached) store_msg_unref(a->result.msg);
    return e->cached;
}

void node_edge_refused(struct node *n, const struct wire_frame *f)
{
    if (f->origin == n->origin_id && !n->edge.cached)
        node_submit_refused(n, f->group, f->request, (dun_err)f->err);
    else
        edge_server_refused(n->edge.server, f->origin, f->group, f->request, (dun_err)f->err);
}

void node_edge_group(struct node *n, uint32_t group)
{
    struct node_edge *e = &n->edge;
    const struct vsr *v = n->groups[group];
    if (vsr_status(v) != VSR_NORMAL || vsr_view_cmp(vsr_view(v), e->views[group]) == 0) return;
    e->views[group] = vsr_view(v);
    edge_server_view(e->server, group);
}

static void deliver_to_self(struct node *n)
{
    for (struct own_packet *p; (p = next_to_self(n)) != NULL; free_packet(p)) {
        dun_err e = node_edge_packet(n, n->name, n->config.boot, dun_buf_view(&p->bytes));
        DUN_ASSERT(e == DUN_OK || e == DUN_E_STALE);
    }
}

static void flush_client(struct node *n)
{
    for (uint32_t g = 0; n->edge.cached && n->pending_count != 0 && g < n->config.group_count; g++)
        node_submit_flush(n, g);
    edge_client_flush(n->edge.client);
    deliver_to_self(n);
}

void node_edge_flush_first(struct node *n)
{
    flush_client(n);
    if (edge_server_send_barriers(n->edge.server) && n->edge.cached) flush_client(n);
}

void node_edge_flush_last(struct node *n)
{
    struct node_edge *e = &n->edge;
    edge_server_flush(e->server);
    for (int i = 0; i < SELF_ROUNDS && !dun_slist_empty(&e->to_self); i++) {
        deliver_to_self(n);
        edge_client_flush(e->client);
        deliver_to_self(n);
        edge_server_flush(e->server);
    }
    if (dun_slist_empty(&e->to_self)) node_role_switch(n);
}

/* ---- looking in ---- */

bool node_meta_is_edge(struct dun_slice meta)
{
    struct node_meta m;
    return node_meta_read(meta, &m) && m.state.edge;
}

bool node_meta_is_ready(struct dun_slice meta)
{
    struct node_meta m;
    return node_meta_read(meta, &m) && m.state.ready;
}

uint32_t node_edges(const struct node *n, struct dun_slice channel, struct edge_attached *out,
                    uint32_t max)
{
    return edge_server_edges(n->edge.server, channel, out, max);
}
