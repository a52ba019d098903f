/* cluster/node_edge.c: connects both ends of an edge's session (edge/) to the rest of the node. */
#include "cluster/node_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cluster/rules.h"
#include "store/cache.h"
#include "store/internal_channels.h"
#include "store/state_memory.h"

#include <stdio.h>

enum {
    EDGES_MS = 60000,            /* edges are assumed to exist this long after one was seen */
    PAUSE_MS = 2 * EDGE_BEAT_MS, /* a longer time between two steps is a pause of this process */
    CHANGE_AGAIN_MS = 500,       /* we resend an operator's change after this wait for a reply */
    SELF_ROUNDS = 4              /* most exchanges between our own client and server in one flush */
};

_Static_assert(EDGE_COOKIE_NONE == NODE_COOKIE_NONE, "one number");

struct own_packet {
    struct dun_slist_node link;
    struct dun_buf bytes;
};

static struct node *node_of(const struct edge_host *h)
{
    return DUN_CONTAINER(h, struct node, edge.host);
}

static void update_server(struct node *n)
{
    struct node_edge *e = &n->edge;
    struct node_status s;
    node_status_of_groups(n, &s);
    struct edge_state state = {.era_ms = s.era_ms,
                               .keys_full = store_keys_full(n->local.config.store),
                               .state_full = store_state_full(n->local.config.store),
                               .changing = s.change.changing,
                               .groups_done = s.change.groups_done,
                               .heard = s.voters_heard,
                               .spare = s.change.spare,
                               .names = s.change.names};
    for (uint32_t g = 0; g < n->groups.count; g++)
        if (s.lagging[g]) state.lagging[g / 8] |= (uint8_t)(1U << g % 8);
    bool edges = e->edges_ms != 0 && node_now_ms(n) - e->edges_ms < EDGES_MS;
    edge_server_set(e->server, identity_allows_reads(&n->identity) && role_replicates(&n->role),
                    s.ready && e->turn == 0, edges, &state);
}

/* ---- struct edge_host_ops ---- */

static void host_send(struct edge_host *h, const struct edge_peer *to,
                      const struct edge_header *head, struct dun_slice frames)
{
    struct node *n = node_of(h);
    if (edge_host_is_self(h, to)) {
        struct own_packet *p = dun_calloc(1, sizeof *p);
        edge_write_header(&p->bytes, head);
        dun_buf_slice(&p->bytes, frames);
        dun_slist_append(&n->edge.to_self, &p->link);
        return;
    }
    if (!swim_joined(n->peers.swim)) return;
    struct edge_header announced = *head;
    announced.features |= (uint64_t)n->local.state.level_max << EDGE_LEVEL_SHIFT;
    edge_write_header(local_scratch(&n->local), &announced);
    packets_send(&n->peers, NODE_REPLICATION, to->addr, to->name, dun_buf_view(&n->local.scratch),
                 frames);
}

/* A connection to a replica stays open, because the groups use it too. */
static void host_hang_up(struct edge_host *h, const struct edge_peer *p)
{
    if (replicas_find(&node_of(h)->groups.shared.replicas, p->name) == REPLICA_NONE)
        effects_hang_up(&node_of(h)->effects, p->addr);
}

static void host_cast(struct edge_host *h, const char *from, enum edge_hop hop,
                      struct dun_slice bytes)
{
    effects_cast(&node_of(h)->effects, from, bytes, hop);
}

static uint32_t host_voters(struct edge_host *h, struct edge_candidate *out, uint32_t max)
{
    const struct swim *swim = node_of(h)->peers.swim;
    bool needs_feeds = node_of(h)->local.config.feeds_from_voter;
    uint32_t count = 0;
    for (uint32_t i = 0; swim_joined(swim) && i < swim_count(swim) && count < max; i++) {
        struct swim_member m = swim_member_at(swim, i);
        struct meta meta;
        if (!gossip_read_live(&m, &meta) || !meta.state.serves_edges || meta.replication.len == 0 ||
            releases_fit(&node_of(h)->peers, &meta.state) != RELEASE_FITS ||
            meta.replication.data[0] == 0 || strcmp(m.name, h->name) == 0)
            continue;
        struct edge_candidate *c = &out[count++];
        *c = (struct edge_candidate){.suspect = m.state == SWIM_SUSPECT || !meta.state.ready,
                                     .trip_ms = m.trip_ms,
                                     .holds_less = meta.state.holds_less,
                                     .feeds_behind = needs_feeds && meta.state.feeds_behind};
        (void)snprintf(c->peer.name, sizeof c->peer.name, "%s", m.name);
        memcpy(c->peer.addr, meta.replication.data, meta.replication.len);
    }
    return count;
}

static void host_commit(struct edge_host *h, uint32_t group, uint64_t op, struct store_msg *m)
{
    if (role_reads_cache(&node_of(h)->role))
        effects_commit(&node_of(h)->effects, group, op, m);
    else
        store_msg_unref(m);
}

static void host_resync(struct edge_host *h, uint32_t group, struct dun_slice channel)
{
    if (RULE(EDGE_TELLS_JUMP_IN_ORDER))
        host_commit(h, group, 0, store_cache_notice(h->store, channel, STORE_MSG_JUMPED));
    else
        effects_resync(&node_of(h)->effects, group);
}

static void host_missed(struct edge_host *h, uint32_t group, struct dun_slice channel)
{
    host_commit(h, group, 0, store_cache_notice(h->store, channel, STORE_MSG_MISSED));
}

static void host_reply(struct edge_host *h, uint64_t cookie, uint64_t epoch, uint64_t seq)
{
    if (!role_reads_cache(&node_of(h)->role)) epoch = seq = 0;
    effects_reply(&node_of(h)->effects,
                  &(struct node_reply){.cookie = cookie, .epoch = epoch, .seq = seq});
}

static void host_page(struct edge_host *h, const struct log_page *page)
{
    effects_page(&node_of(h)->effects, page);
}

static void host_outcome(struct edge_host *h, const struct edge_frame *f)
{
    struct node *n = node_of(h);
    uint32_t group = (uint32_t)f->group;
    struct node_reply r = {.err = (dun_err) - (int)f->err, .seq = f->seq, .epoch = f->epoch};
    r.duplicate = (f->flags & EDGE_FLAG_DUPLICATE) != 0;
    r.created = (f->flags & EDGE_FLAG_CREATED) != 0;
    DUN_ASSERT(group < n->groups.count);
    if (!role_reads_cache(&n->role)) return;
    if (f->type == EDGE_F_VIEW) submit_resend(&n->submits, group);
    if (f->type == EDGE_F_REFUSE) submit_refused(&n->submits, group, f->request, r.err);
    if (f->type == EDGE_F_RESULT) submit_result(&n->submits, group, f->request, r);
}

static void host_verdict(struct edge_host *h, const struct edge_frame *f)
{
    struct node_edge *e = &node_of(h)->edge;
    if (f->request == e->asked_number) e->answered = change_verdict_read(f->tags, &e->verdict);
}

static dun_err host_forward(struct edge_host *h, const struct store_op *op,
                            const struct edge_frame *f)
{
    struct node *n = node_of(h);
    groups_touch(&n->groups, (uint32_t)f->group);
    schedule_busy(&n->schedule, node_now_ms(n));
    dun_err e = admit_for_edge(&n->admit, (uint32_t)f->group, op, f->after, f->data);
    node_drain(n);
    return e;
}

static uint64_t host_next_request(const struct edge_host *h, uint32_t group)
{
    return node_of(h)->submits.queues[group].next;
}

static bool host_barrier(struct edge_host *h, uint32_t group, struct dun_slice holds)
{
    char name[STORE_INTERNAL_NAME_MAX];
    struct node_event ev = {.type = NODE_EV_SUBMIT, .now_ms = h->now_ms};
    ev.submit.cookie = NODE_COOKIE_NONE;
    ev.submit.channel = store_internal_name(STORE_BARRIER_PREFIX, group, h->group_count, name);
    ev.submit.data = holds.len != 0 ? holds : dun_slice_str("0");
    return node_groups_submit(node_of(h), &ev) == DUN_OK;
}

static void host_change(struct edge_host *h, const struct change *c, struct change_verdict *out)
{
    change_ask(&node_of(h)->voters, c, out);
    update_server(node_of(h));
}

static uint64_t host_applied(const struct edge_host *h, uint32_t group)
{
    return vsr_commit(node_of(h)->groups.at[group]);
}

static uint64_t host_clock(const struct edge_host *h, uint32_t group)
{
    return vsr_clock(node_of(h)->groups.at[group]);
}

static uint64_t host_time(const struct edge_host *h)
{
    return node_voters_time_ms(node_of(h));
}

static const struct edge_host_ops host_ops = {.send = host_send,
                                              .hang_up = host_hang_up,
                                              .cast = host_cast,
                                              .voters = host_voters,
                                              .commit = host_commit,
                                              .resync = host_resync,
                                              .missed = host_missed,
                                              .reply = host_reply,
                                              .page = host_page,
                                              .outcome = host_outcome,
                                              .verdict = host_verdict,
                                              .forward = host_forward,
                                              .next_request = host_next_request,
                                              .barrier = host_barrier,
                                              .change = host_change,
                                              .applied = host_applied,
                                              .clock = host_clock,
                                              .time = host_time};

void node_edge_init(struct node *n)
{
    struct node_edge *e = &n->edge;
    const struct node_config *c = &n->local.config;
    dun_prng_seed(&e->prng, n->local.origin_id);
    e->host = (struct edge_host){.ops = &host_ops,
                                 .name = n->local.name,
                                 .addr = c->replication_addr,
                                 .store = c->store,
                                 .group_count = c->group_count,
                                 .cache_bytes = c->cache_bytes,
                                 .feeds = c->feeds,
                                 .log = c->log,
                                 .origin = n->local.origin_id,
                                 .prng = &e->prng};
    n->service.client = e->client = edge_client_create(&e->host);
    e->server = edge_server_create(&e->host);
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
    if (node_now_ms(n) - h->now_ms > PAUSE_MS) h->paused_ms = node_now_ms(n);
    h->now_ms = node_now_ms(n);
    h->wall_ms = n->groups.shared.wall_ms;
    h->addr = n->local.config.replication_addr;
}

/* ---- events ---- */

void node_edge_tick(struct node *n)
{
    struct node_edge *e = &n->edge;
    if ((n->peers.sees_edges || e->turn != 0) && role_replicates(&n->role))
        e->edges_ms = groups_stamp(&n->groups);
    if (e->edges_ms != 0 || edge_server_in_use(e->server)) update_server(n);
    if (node_now_ms(n) - e->edges_ms >= EDGES_MS || !role_replicates(&n->role)) e->edges_ms = 0;
    edge_server_tick(e->server);
    edge_client_tick(e->client);
}

dun_err node_edge_change(struct node *n, const struct change *c, struct change_verdict *out)
{
    DUN_ASSERT(role_reads_cache(&n->role));
    struct node_edge *e = &n->edge;
    uint64_t again_ms = CHANGE_AGAIN_MS + 2 * edge_client_trip_ms(e->client);
    bool waits =
        e->asked_ms != 0 && node_now_ms(n) - e->asked_ms < again_ms && change_equal(c, &e->asked);
    if (waits && e->answered) {
        *out = e->verdict;
        e->asked_ms = 0;
        return DUN_OK;
    }
    if (waits) return DUN_E_MORE;
    *out = (struct change_verdict){0};
    /* A voter of an older release would take the request for its own level, and report success. */
    if (c->type == CHANGE_UPGRADE && groups_level(&n->groups) < n->local.state.level_max &&
        edge_client_is_ready(e->client) &&
        !level_is_known_to_all(&n->peers, n->local.state.level_max, out))
        return DUN_OK;
    if (!edge_client_change(e->client, ++e->asked_number, c)) {
        if (edge_client_is_ready(e->client)) return DUN_E_MORE; /* we are switching voters */
        change_ask(&n->voters, c, out); /* a peer without groups refuses, and says why */
        return DUN_OK;
    }
    e->asked = *c;
    e->asked_ms = groups_stamp(&n->groups);
    e->answered = false;
    return DUN_E_MORE;
}

/* The packet shows this, since the gossip may not know the edge yet. */
static bool knows_our_level(const struct node *n, const char *edge, const struct edge_header *h)
{
    uint64_t level_max = h->features >> EDGE_LEVEL_SHIFT;
    return level_max >= groups_level(&n->groups) || strcmp(edge, n->local.name) == 0 ||
           !RULE(LEVEL_IS_REQUIRED);
}

dun_err node_edge_packet(struct node *n, const char *from_name, uint64_t from_boot,
                         struct dun_slice bytes)
{
    struct node_edge *e = &n->edge;
    struct mp_reader r = mp_reader(bytes);
    struct edge_header h;
    dun_err err = edge_read_header(&r, &h);
    if (err != DUN_OK) return err;
    if (h.kind < EDGE_DOWN) {
        if (!knows_our_level(n, from_name, &h)) return DUN_E_STALE;
        if (h.offset == 0 || h.session == EDGE_PROBE) update_server(n);
        return edge_server_packet(e->server, from_name, from_boot, &h, &r);
    }
    if (h.kind == EDGE_DOWN && !edge_client_is_ready(e->client))
        n->schedule.tick_ms = node_now_ms(n);
    return edge_client_packet(e->client, from_name, &h, &r);
}

static void report_feed(struct node *n, const struct edge_request *r)
{
    for (uint32_t i = 0; i < r->count; i++)
        edge_server_fed(n->edge.server, r->msgs[i]);
    for (uint32_t g = 0; r->count == 0 && g < n->groups.count; g++)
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
        if (r->cookie != NODE_COOKIE_NONE) host_reply(&e->host, r->cookie, 0, 0);
        return DUN_OK;
    case EDGE_CLOSE:
        if (counts && named) edge_client_close(e->client, r->channel, r->cookie);
        return DUN_OK;
    case EDGE_OPENED: e->opened |= counts; return DUN_OK;
    case EDGE_READ:
        if (!named) return DUN_E_MALFORMED;
        return edge_client_read(e->client, r->channel, &r->range, r->cookie);
    case EDGE_REFILLED: edge_server_refilled(e->server, r->page); return DUN_OK;
    case EDGE_FED: report_feed(n, r); return DUN_OK;
    }
    DUN_UNREACHABLE();
}

dun_err node_edge_cast(struct node *n, const struct node_event *ev)
{
    if (ev->cast.bytes.len > EDGE_CAST_MAX) return DUN_E_TOO_BIG;
    if (ev->cast.to_name == NULL) return edge_client_cast(n->edge.client, ev->cast.bytes);
    return edge_server_cast(n->edge.server, ev->cast.to_name, ev->cast.bytes);
}

static void deliver_to_self(struct node *n)
{
    for (struct own_packet *p; (p = next_to_self(n)) != NULL; free_packet(p)) {
        dun_err e =
            node_edge_packet(n, n->local.name, n->local.config.boot, dun_buf_view(&p->bytes));
        DUN_ASSERT(e == DUN_OK || e == DUN_E_STALE);
    }
}

/* The groups take turns at being first, because the window may have room for only one of them. */
static void flush_submits(struct node *n)
{
    struct node_edge *e = &n->edge;
    uint32_t first = e->first_group;
    for (uint32_t i = 0; role_reads_cache(&n->role) && n->submits.count != 0 && i < n->groups.count;
         i++) {
        uint32_t group = (first + i) % n->groups.count;
        uint64_t written = edge_client_written(e->client);
        submit_flush(&n->submits, group);
        if (edge_client_written(e->client) != written) e->first_group = group + 1;
    }
}

static void flush_client(struct node *n)
{
    flush_submits(n);
    edge_client_flush(n->edge.client);
    deliver_to_self(n);
}

void node_edge_flush_first(struct node *n)
{
    flush_client(n);
    if (edge_server_send_barriers(n->edge.server) && role_reads_cache(&n->role)) flush_client(n);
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
    e->unfinished = edge_server_has_work(e->server) || edge_client_has_work(e->client) ||
                    !dun_slist_empty(&e->to_self);
}

uint32_t node_edges(const struct node *n, struct dun_slice channel, struct edge_attached *out,
                    uint32_t max)
{
    return edge_server_edges(n->edge.server, channel, out, max);
}
