/* cluster/node.c: creates the parts of a peer, and hands each event to them; see the header. */
#include "cluster/node_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cluster/rules.h"
#include "store/cache.h"

#include <stdio.h>

/* A step that comes this long after a tick was due shows that this process was paused. */
enum { LATE_MS = 30 };
/* A peer counts as starved for so long, in which it works off what has piled up. */
enum { STARVED_MS = 5000 };

/* ---- creation ---- */

static void connect_parts(struct node *n)
{
    struct local *local = &n->local;
    struct effects *effects = &n->effects;
    struct groups *groups = &n->groups;
    struct vsr_shared *shared = &groups->shared;
    struct peers *peers = &n->peers;
    n->peers = (struct peers){
        .local = local, .effects = effects, .groups = groups, .shared = shared, .role = &n->role};
    n->identity = (struct cluster_identity){.local = local,
                                            .effects = effects,
                                            .groups = groups,
                                            .shared = shared,
                                            .peers = peers,
                                            .schedule = &n->schedule,
                                            .unconfirmed = !local->listed};
    n->retention =
        (struct retention){.local = local, .groups = groups, .shared = shared, .peers = peers};
    n->admit = (struct admit){.local = local,
                              .retention = &n->retention,
                              .groups = groups,
                              .shared = shared,
                              .peers = peers,
                              .identity = &n->identity};
    n->submits = (struct submits){.local = local,
                                  .effects = effects,
                                  .groups = groups,
                                  .shared = shared,
                                  .route = &route_to_primary,
                                  .route_ctx = &n->admit};
    n->voters = (struct voters){.local = local,
                                .groups = groups,
                                .shared = shared,
                                .peers = peers,
                                .identity = &n->identity,
                                .schedule = &n->schedule,
                                .role = &n->role};
    n->service = (struct service){
        .local = local, .groups = groups, .shared = shared, .peers = peers, .role = &n->role};
}

dun_err node_create(struct node **out, const struct node_config *c, char *why, size_t why_size)
{
    DUN_ASSERT(out != NULL && c != NULL);
    struct node *n = dun_calloc(1, sizeof *n);
    dun_err e = local_init(&n->local, c, why, why_size);
    if (e != DUN_OK) {
        dun_free(n);
        return e;
    }
    groups_init(&n->groups, &n->local);
    connect_parts(n);
    submit_init(&n->submits);
    node_role_init(n);
    e = members_start(&n->peers);
    if (e != DUN_OK) (void)snprintf(why, why_size, "gossip: %s", dun_err_text(e));
    if (e == DUN_OK) {
        node_edge_init(n);
        node_role_start(n);
        e = groups_disk_load(&n->groups, why, why_size);
    }
    if (e != DUN_OK) {
        node_destroy(n);
        return e;
    }
    for (uint32_t g = 0; g < n->groups.count && c->journal != NULL; g++)
        node_report_skipped(n, g);
    restored_load(&n->identity);
    voters_update(&n->voters);
    *out = n;
    return DUN_OK;
}

void node_destroy(struct node *n)
{
    if (n == NULL) return;
    for (uint32_t g = 0; g < n->groups.count; g++)
        admit_forget(&n->admit, g, true);
    submit_deinit(&n->submits);
    retention_clear(&n->retention);
    casts_deinit(&n->casts);
    groups_deinit(&n->groups);
    node_edge_deinit(n);
    if (n->peers.swim != NULL) swim_destroy(n->peers.swim);
    effects_deinit(&n->effects);
    dun_buf_deinit(&n->local.scratch);
    dun_free(n);
}

/* ---- the bus between replicas ---- */

static dun_err cast(struct node *n, const struct node_event *ev)
{
    struct vsr_shared *shared = &n->groups.shared;
    const char *to = ev->cast.to_name;
    if (ev->cast.bytes.len > WIRE_CAST_MAX) return DUN_E_TOO_BIG;
    if (!role_replicates(&n->role) ||
        (to != NULL && replicas_find(&shared->replicas, to) == REPLICA_NONE)) {
        n->casts.dropped++;
        return DUN_OK;
    }
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        if (i == shared->replicas.self || !replica_in(shared->replicas.used, i)) continue;
        if (to != NULL && strcmp(to, shared->replicas.names[i]) != 0) continue;
        casts_note_peer(&n->casts, i, shared->boots[i], shared->fresh[i], shared->now_ms);
        casts_add(&n->casts, i, ev->cast.bytes);
        if (shared->fresh[i]) casts_write(&n->casts, i, &shared->outbox);
    }
    node_drain(n);
    return DUN_OK;
}

static void flush_casts(struct node *n)
{
    struct vsr_shared *shared = &n->groups.shared;
    for (uint32_t i = 0; i < REPLICA_NONE; i++) {
        if (n->casts.queues[i].bytes == 0) continue;
        bool heard = role_replicates(&n->role) && shared->fresh[i];
        casts_note_peer(&n->casts, i, shared->boots[i], heard, shared->now_ms);
        if (!heard) continue;
        casts_write(&n->casts, i, &shared->outbox);
        node_drain(n);
    }
}

/* ---- time ---- */

static void flush(struct node *n)
{
    if (n->groups.shared.diverged) n->effects.out.outlived_boot = n->local.config.boot;
    if (n->peers.superseding_boot != 0) contact_take_new_boot(&n->peers);
    node_edge_flush_first(n);
    flush_casts(n);
    if (role_replicates(&n->role)) node_groups_flush(n);
    node_edge_flush_last(n);
    node_role_flush(n);
}

static bool is_busy(const struct node *n)
{
    if (n->submits.count != 0) return true;
    if (!role_replicates(&n->role))
        return !n->local.state.ready && n->peers.sees_history && !n->agreement.unfit;
    for (uint32_t g = 0; g < n->groups.count; g++)
        if (groups_is_busy(n->groups.at[g])) return true;
    return false;
}

static uint64_t next_tick_ms(const struct node *n)
{
    bool idle = schedule_is_idle(&n->schedule, node_now_ms(n));
    if (idle && role_replicates(&n->role)) return n->schedule.heartbeat_ms;
    if (!role_replicates(&n->role) && edge_host_is_starved(&n->edge.host))
        return node_now_ms(n) + EDGE_BEAT_MS / 2;
    if (is_busy(n)) return node_now_ms(n) + NODE_TICK_MS;
    return node_now_ms(n) + (idle ? EDGE_BEAT_MS / 2 : NODE_TICK_IDLE_MS);
}

/* The first client must not see what expired while the peer was down. The packet that makes the
 * peer ready may also bring the time, or old messages, so an earlier trim is not enough. */
static void note_readiness(struct node *n, const struct node_status *status)
{
    bool ready = status->ready;
    bool is_first = ready && !n->local.was_ready && role_replicates(&n->role);
    store_set_current(n->local.config.store, ready);
    for (uint32_t g = 0; is_first && g < n->groups.count; g++)
        store_trim(n->local.config.store, g, vsr_clock(n->groups.at[g]));
    node_time_tick(n, status);
    service_tick(&n->service, ready);
}

static void tick(struct node *n)
{
    if (node_now_ms(n) >= swim_deadline_ms(n->peers.swim)) {
        const struct swim_out *so;
        swim_tick(n->peers.swim, node_now_ms(n), &so);
        members_apply(&n->peers, so);
    }
    if (node_now_ms(n) >= n->schedule.tick_ms) {
        if (role_replicates(&n->role))
            node_groups_tick(n);
        else
            members_tick(&n->peers);
        confirm_tick(&n->identity);
        identity_tick(&n->identity);
        identity_update_gossip(&n->identity);
        node_edge_tick(n);
        node_role_tick(n);
        seat_tick(&n->voters);
        init_tick(&n->voters);
        submit_tick(&n->submits);
        struct node_status status;
        node_status(n, &status);
        agreement_tick(&n->agreement, &n->peers, &status.change.names);
        note_readiness(n, &status);
        n->schedule.tick_ms = next_tick_ms(n);
    }
    flush(n);
}

/* Whoever is told "ready" acts on it at once, perhaps by stopping a voter. By the next tick, the
 * stricter conditions of a start may then no longer hold. */
static void note_first_ready(struct node *n)
{
    struct node_status status;
    if (n->local.was_ready) return;
    node_status(n, &status);
    if (status.ready) note_readiness(n, &status);
}

uint64_t node_deadline_ms(const struct node *n)
{
    if (n->edge.unfinished) return node_now_ms(n);
    const struct gather *gather = &n->groups.shared.gather;
    uint64_t at_ms = swim_deadline_ms(n->peers.swim);
    if (gather->waits && gather->until_ms < at_ms) at_ms = gather->until_ms;
    return n->schedule.tick_ms < at_ms ? n->schedule.tick_ms : at_ms;
}

/* ---- events ---- */

static dun_err recv_packet(struct node *n, const struct node_event *ev)
{
    const char *from = ev->packet.from_name;
    DUN_ASSERT(from != NULL);
    const struct vsr_shared *shared = &n->groups.shared;
    struct dun_slice bytes = ev->packet.bytes;
    dun_err e;
    bool admitted = identity_admits(&n->identity, ev, &bytes, &e);
    if (n->identity.updates.any) identity_update_gossip(&n->identity);
    if (!admitted) return e;
    n->service.heard_ms = ev->now_ms;
    swim_note_packet(n->peers.swim, ev->now_ms, from, ev->packet.from_boot);
    if (ev->packet.plane == NODE_REPLICATION) {
        if (edge_is_packet(bytes) && strcmp(from, n->local.name) == 0) return DUN_E_DENIED;
        if (edge_is_packet(bytes)) return node_edge_packet(n, from, ev->packet.from_boot, bytes);
        if (!role_replicates(&n->role) && packets_want_us(bytes)) node_role_wanted(n);
        if (!role_replicates(&n->role)) return DUN_E_STALE;
        return node_groups_packet(n, from, ev->packet.from_boot, bytes);
    }
    const struct swim_out *so;
    e = swim_recv(n->peers.swim, ev->now_ms, from, ev->packet.from_boot, bytes, &so);
    if (e == DUN_E_MALFORMED) contact_note_other_version(&n->peers, from);
    if (e != DUN_OK) return e;
    members_apply(&n->peers, so);
    service_note_gossip(&n->service, from);
    uint32_t slot = replicas_find(&shared->replicas, from);
    if (slot != REPLICA_NONE) n->peers.contacts[slot].gossip_ms = ev->now_ms;
    return DUN_OK;
}

static void link_lost(struct node *n, const struct node_event *ev)
{
    DUN_ASSERT(ev->link.addr != NULL);
    if (ev->link.plane == NODE_GOSSIP) {
        const struct swim_out *so;
        swim_link_lost(n->peers.swim, ev->now_ms, ev->link.addr, &so);
        members_apply(&n->peers, so);
        return;
    }
    edge_client_link_lost(n->edge.client, ev->link.addr);
    edge_server_link_lost(n->edge.server, ev->link.addr);
    if (role_replicates(&n->role)) node_groups_link_lost(n, ev->link.addr);
}

/* Pauses of this process are recorded so that they do not count towards another peer's timeout. */
static void note_pause(struct node *n, uint64_t now_ms)
{
    uint64_t due_ms = n->schedule.tick_ms > node_now_ms(n) ? n->schedule.tick_ms : node_now_ms(n);
    if (n->schedule.tick_ms != 0 && now_ms > due_ms + LATE_MS && RULE(OWN_PAUSE_EXCUSES))
        pauses_add(&n->groups.shared.pauses, due_ms, now_ms);
}

/* A starved peer sends and reads late, so it must not blame others for late replies. */
static void note_cpu_short(struct node *n, bool starved)
{
    n->service.cpu_short_ms = node_now_ms(n);
    if (!starved) return;
    n->edge.host.starved_until_ms = node_now_ms(n) + STARVED_MS;
    swim_note_starved(n->peers.swim);
}

static dun_err set_namespaces(struct node *n, const struct node_event *ev)
{
    dun_err e =
        store_set_namespaces(n->local.config.store, ev->namespaces.at, ev->namespaces.count);
    if (e != DUN_OK) return e;
    n->local.config.credentials = ev->namespaces.credentials;
    n->local.state.namespaces = ev->namespaces.hash;
    n->peers.survey_due = true;
    members_announce(&n->peers);
    if (!role_replicates(&n->role)) return DUN_OK;
    retention_tick(&n->retention);
    node_drain(n);
    return DUN_OK;
}

/* Also sets our advertised addresses, whose default is the one that routes to a join address. */
static dun_err set_join_addresses(struct node *n, const struct node_event *ev)
{
    DUN_ASSERT(ev->seeds.count <= DUN_SEEDS_MAX);
    DUN_ASSERT(ev->seeds.gossip_addr != NULL);
    const struct swim_out *so;
    n->local.config.gossip_addr = ev->seeds.gossip_addr;
    n->local.config.replication_addr = ev->seeds.replication_addr;
    n->local.config.client_addr = ev->seeds.client_addr;
    members_announce(&n->peers);
    dun_err e = swim_set_seeds(n->peers.swim, ev->now_ms, ev->seeds.at, ev->seeds.count, &so);
    if (e == DUN_OK) members_apply(&n->peers, so);
    return e;
}

dun_err node_step(struct node *n, const struct node_event *ev)
{
    DUN_ASSERT(n->groups.shared.applied_count == 0);
    DUN_ASSERT(n->groups.shared.outbox.cut_count == 0);
    DUN_ASSERT(ev->now_ms >= node_now_ms(n));
    note_pause(n, ev->now_ms);
    bool first = node_now_ms(n) == 0;
    n->groups.shared.now_ms = ev->now_ms;
    n->groups.shared.wall_ms = ev->wall_ms;
    walls_note(&n->groups.shared.walls, n->groups.shared.replicas.self, ev->wall_ms, ev->now_ms,
               ev->now_ms);
    node_edge_step(n);
    if (first && n->groups.shared.journal != NULL) groups_disk_begin(&n->groups);
    switch (ev->type) {
    case NODE_EV_TICK: tick(n); return DUN_OK;
    case NODE_EV_FLUSH: flush(n); return DUN_OK;
    case NODE_EV_PACKET: return recv_packet(n, ev);
    case NODE_EV_SUBMIT: return node_groups_submit(n, ev);
    case NODE_EV_LINK_LOST: link_lost(n, ev); return DUN_OK;
    case NODE_EV_CAST: return ev->cast.by_session ? node_edge_cast(n, ev) : cast(n, ev);
    case NODE_EV_CHANGE:
        if (role_reads_cache(&n->role) && ev->change.asked->type != CHANGE_INIT)
            return node_edge_change(n, ev->change.asked, ev->change.verdict);
        change_ask(&n->voters, ev->change.asked, ev->change.verdict);
        return DUN_OK;
    case NODE_EV_SEEDS: return set_join_addresses(n, ev);
    case NODE_EV_NAMESPACES: return set_namespaces(n, ev);
    case NODE_EV_PRIMARIES: n->local.config.wants_together = ev->wants_together; return DUN_OK;
    case NODE_EV_EDGE: return node_edge_request(n, ev->edge);
    case NODE_EV_SYNCED: node_groups_synced(n, ev->synced); return DUN_OK;
    case NODE_EV_REPORT: note_first_ready(n); return DUN_OK;
    case NODE_EV_CPU_SHORT: note_cpu_short(n, ev->starved); return DUN_OK;
    case NODE_EV_RESERVED:
        n->local.state.stop_reserved = ev->stop_reserved;
        members_announce(&n->peers);
        return DUN_OK;
    case NODE_EV_DRAINED:
        n->local.state.drained = ev->drained.by_order;
        n->local.state.stopping |= ev->drained.for_stop;
        members_announce(&n->peers);
        return DUN_OK;
    case NODE_EV_DRAIN:
        n->groups.shared.draining = true;
        if (edge_server_in_use(n->edge.server)) schedule_tick_now(&n->schedule, ev->now_ms);
        return DUN_OK;
    case NODE_EV_LEAVE: {
        const struct swim_out *so;
        n->submits.closed = true;
        swim_leave(n->peers.swim, ev->now_ms, &so);
        members_apply(&n->peers, so);
        return DUN_OK;
    }
    }
    DUN_UNREACHABLE();
}

const struct node_out *node_out(struct node *n)
{
    return &n->effects.out;
}

void node_out_clear(struct node *n)
{
    effects_clear(&n->effects);
}

void node_journal_update(struct node *n)
{
    groups_disk_update(&n->groups);
}

/* ---- inspection ---- */

const struct swim *node_swim(const struct node *n)
{
    return n->peers.swim;
}

bool node_packet_can_wait(const struct node *n, const char *name)
{
    return role_replicates(&n->role) &&
           replicas_find(&n->groups.shared.replicas, name) == REPLICA_NONE;
}

struct dun_id node_id(const struct node *n)
{
    return n->groups.shared.replicas.ids[n->groups.shared.replicas.self];
}

void node_group(const struct node *n, uint32_t group, struct node_group *out)
{
    DUN_ASSERT(group < n->groups.count);
    const struct vsr *v = n->groups.at[group];
    struct vsr_view view = vsr_view(v), log_view = vsr_log_view(v);
    *out = (struct node_group){.status = vsr_status(v),
                               .era = view.era,
                               .view = view.num,
                               .op = vsr_head(v),
                               .commit = vsr_commit(v),
                               .primary = vsr_is_primary(v),
                               .log_era = log_view.era,
                               .log_view = log_view.num,
                               .roster = vsr_roster(v),
                               .member = vsr_is_member(v),
                               .sealing = vsr_sealing(v)};
}

void node_check(const struct node *n)
{
    DUN_ASSERT((n->edge.turn == 0) == (n->role.role == ROLE_REPLICA));
    DUN_ASSERT(n->local.state.replicates == role_replicates(&n->role));
    DUN_ASSERT((n->submits.route == &route_to_voter) == role_reads_cache(&n->role));
    DUN_ASSERT(n->local.config.journal == NULL || n->role.role == ROLE_REPLICA);
    local_check(&n->local);
    effects_check(&n->effects);
    groups_check(&n->groups);
    contact_check(&n->peers);
    identity_check(&n->identity);
    admit_check(&n->admit);
    submit_check(&n->submits);
    voters_check(&n->voters);
    store_cache_check(n->local.config.store);
    edge_client_check(n->edge.client);
    edge_server_check(n->edge.server);
    service_check(&n->service);
}
