/* cluster/node_role.c: gathers the input of role_step(), and performs its actions; see role.h. */
#include "cluster/node_internal.h"

#include "base/assert.h"
#include "store/cache.h"

enum {
    /* This peer may become an edge once the cluster has not needed its copies of the groups for
     * this long. The value must exceed VOTERS_LEASE_MS. */
    NEEDED_MS = 2000,
    RETIRE_MS = VSR_PATIENCE_MS_MAX + 1000,
    /* A newly promoted edge keeps its session with itself this long, so pending reads finish. */
    READS_ON_MS = 5000
};

/* ---- actions ---- */

static void open_cache(struct node *n)
{
    DUN_ASSERT(n->edge.turn == 0);
    n->edge.turn = dun_prng_next(&n->edge.prng) | 1;
    n->edge.opened = false;
}

static void close_cache(struct node *n)
{
    DUN_ASSERT(n->role.role == ROLE_REPLICA);
    n->edge.turn = 0;
    edge_client_close_all(n->edge.client);
}

static void direct_clients(struct node *n)
{
    bool cached = role_reads_cache(&n->role);
    store_cache_show(n->local.config.store, cached);
    n->submits.route = cached ? &route_to_voter : &route_to_primary;
    n->submits.route_ctx = cached ? (void *)n->edge.client : &n->admit;
}

static void join_groups(struct node *n)
{
    dun_log(n->local.config.log, DUN_LOG_INFO, "learning name=%s why=\"it is wanted as a voter\"",
            n->local.name);
    schedule_tick_now(&n->schedule, node_now_ms(n));
    n->edge.needed_ms = node_now_ms(n);
    n->local.state.replicates = n->peers.survey_due = true;
    if (n->role.role == ROLE_REPLICA) { /* this peer was never ready, so has no clients */
        direct_clients(n);
        close_cache(n);
        edge_client_use(n->edge.client, EDGE_SOURCE_NONE);
    }
    n->local.state.edge = role_reads_cache(&n->role);
    members_announce(&n->peers);
}

static void switch_readers(struct node *n)
{
    bool demoted = role_reads_cache(&n->role);
    direct_clients(n);
    dun_log(n->local.config.log, DUN_LOG_INFO, "%s name=%s", demoted ? "demoted" : "promoted",
            n->local.name);
    n->schedule.tick_ms = node_now_ms(n);
    if (demoted) return;
    n->edge.promoted_ms = groups_stamp(&n->groups);
    close_cache(n);
}

static void leave_groups(struct node *n)
{
    if (n->edge.turn == 0) {
        open_cache(n);
        direct_clients(n);
    }
    edge_server_set(n->edge.server, false, false, false, &(struct edge_state){0});
    n->edge.edges_ms = 0;
    n->local.state.replicates = false;
    n->local.state.edge = true;
    members_announce(&n->peers);
}

static void drop_groups(struct node *n)
{
    dun_log(n->local.config.log, DUN_LOG_INFO, "groups_dropped name=%s why=\"it is no voter\"",
            n->local.name);
    members_drop_slots(&n->peers);
    retention_clear(&n->retention);
    groups_drop(&n->groups);
    for (uint32_t g = 0; g < n->groups.count; g++)
        admit_forget(&n->admit, g, true);
    n->voters.change = n->voters.request = (struct pending_change){0};
    n->voters.bootstrap = (struct bootstrap){0};
    n->local.listed = n->local.state.has_history = false;
    n->local.state.level = FORMAT_LEVEL_NONE;
    members_announce(&n->peers);
}

static void step_role(struct node *n, struct role_input in)
{
    in.now_ms = groups_stamp(&n->groups);
    in.was_ready = n->local.was_ready;
    switch (role_step(&n->role, &in)) {
    case ROLE_NO_ACTION: return;
    case ROLE_JOIN_GROUPS: join_groups(n); return;
    case ROLE_OPEN_CACHE: open_cache(n); return;
    case ROLE_CLOSE_CACHE: close_cache(n); return;
    case ROLE_SWITCH_READERS: switch_readers(n); return;
    case ROLE_LEAVE_GROUPS: leave_groups(n); return;
    case ROLE_DROP_GROUPS: drop_groups(n); return;
    case ROLE_ILLEGAL: break;
    }
    DUN_UNREACHABLE();
}

/* ---- input ---- */

/* A peer with a data directory is bound to one id, and becoming an edge would need a new id. */
static bool may_be_edge(const struct node *n)
{
    return n->local.config.journal == NULL;
}

void node_role_init(struct node *n)
{
    bool edge = !n->local.listed && may_be_edge(n);
    n->role.role = edge ? ROLE_EDGE : ROLE_REPLICA;
    n->local.state.edge = edge;
    n->local.state.replicates = !edge;
}

void node_role_start(struct node *n)
{
    if (n->role.role != ROLE_EDGE) return;
    open_cache(n);
    direct_clients(n);
}

void node_role_wanted(struct node *n)
{
    if (!n->groups.shared.draining) step_role(n, (struct role_input){.event = ROLE_EV_WANTED});
}

static bool is_listed_by_voter(const struct node *n, const struct edge_health *h)
{
    return h->contact && voter_names_has(&h->state.names, n->local.name);
}

/* An edge that is cut off from its voters (@known) must not found a second cluster. So it offers to
 * become a voter only if a live peer holds the cluster's state, if it never had voters, or if most
 * of its voters are alive but have lost their state. */
static bool may_be_candidate(const struct node *n, const struct voter_names *known)
{
    uint32_t back = 0;
    for (uint32_t k = 0; k < known->count; k++)
        back += gossip_can_vote(&n->peers, known->at[k]);
    return n->local.config.voters_wanted != 0 && !n->agreement.unfit &&
           (n->peers.sees_history || known->count == 0 || back > known->count / 2);
}

static void edge_tick(struct node *n, const struct edge_health *h)
{
    bool candidate = may_be_candidate(n, &h->state.names);
    if (candidate != n->local.state.candidate) {
        n->local.state.candidate = candidate;
        n->local.state.choice = 0;
        members_announce(&n->peers);
    }
    n->voters.bootstrap.knows_voters = h->state.names.count != 0;
    if (candidate)
        bootstrap_tick(&n->voters);
    else
        n->voters.bootstrap = (struct bootstrap){0};
    store_trim(n->local.config.store, 0, 0); /* frees what is left of dropped groups */
    bool chosen = n->voters.bootstrap.agreed && !n->peers.sees_history &&
                  roster_has(&n->voters.bootstrap.choice, n->local.name);
    if (chosen || is_listed_by_voter(n, h)) node_role_wanted(n);
}

static bool may_promote(const struct node *n, const struct edge_health *h)
{
    struct node_status s;
    node_status_of_groups(n, &s);
    for (uint32_t g = 0; g < n->groups.count; g++)
        if (!vsr_is_member(n->groups.at[g])) return false;
    return s.ready && s.voter &&
           (s.groups_behind == 0 || !h->ready || n->role.role == ROLE_PROMOTING);
}

/* Returns true if the cluster may need this peer's copies of the groups. When in doubt, keep them:
 * a removed member may have the only copy of a message until a quorum of the new members has taken
 * over, and a learner that is cut off may have been made a member without knowing it. */
static bool groups_are_needed(const struct node *n)
{
    const struct node_edge *e = &n->edge;
    bool handed_over = n->groups.has_all;
    if (replica_in(n->groups.wanted_slots, n->groups.shared.replicas.self) ||
        n->voters.change.ours || n->voters.request.ours || n->peers.wanted_ms > e->needed_ms)
        return true;
    for (uint32_t g = 0; handed_over && g < n->groups.count; g++) {
        const struct vsr *v = n->groups.at[g];
        handed_over = vsr_works(v) && !vsr_outdated(v) && vsr_known_to_all(v) &&
                      vsr_members_usable(v) >= vsr_roster(v)->quorum;
    }
    return !handed_over && groups_with_state(&n->groups) != 0;
}

/* A retiring peer has stopped replicating, but keeps its groups and id for RETIRE_MS. Until then a
 * primary may mistake the silence for a pause, and still make this peer a member. */
static void retiring_tick(struct node *n, const struct edge_health *h)
{
    if (is_listed_by_voter(n, h)) node_role_wanted(n);
    if (n->role.role != ROLE_RETIRING) return;
    step_role(n, (struct role_input){
                     .forgotten = vsr_waited_ms(&n->groups.shared, n->role.since_ms) >= RETIRE_MS});
}

static void replica_tick(struct node *n, const struct edge_health *h)
{
    struct node_edge *e = &n->edge;
    if (groups_are_needed(n) || e->needed_ms == 0) e->needed_ms = groups_stamp(&n->groups);
    struct role_input in = {.spare = vsr_waited_ms(&n->groups.shared, e->needed_ms) >= NEEDED_MS};
    in.can_vote = !in.spare && role_reads_cache(&n->role) && may_promote(n, h);
    in.replaced = in.spare && (groups_with_state(&n->groups) == 0 || (h->from_other && h->ready));
    step_role(n, in);
}

static enum edge_source source_of_cache(const struct node *n)
{
    enum role role = n->role.role;
    /* Without an id, this peer cannot tell whether a voter belongs to its cluster. */
    if (dun_id_is_none(n->groups.shared.cluster)) return EDGE_SOURCE_NONE;
    if (role == ROLE_PROMOTING || role == ROLE_DEMOTING) return EDGE_SOURCE_SELF;
    if (role != ROLE_REPLICA) return EDGE_SOURCE_VOTER;
    bool reads = n->edge.promoted_ms != 0 && node_now_ms(n) - n->edge.promoted_ms < READS_ON_MS;
    return reads ? EDGE_SOURCE_SELF : EDGE_SOURCE_NONE;
}

/* A session with itself does not show that a peer reaches a voter. So the time for which a demoted
 * peer stays ready without an answer counts from its last contact as a replica. */
static void carry_contact_over(struct node *n)
{
    struct node_edge *e = &n->edge;
    if (n->role.role == ROLE_DEMOTING) {
        for (uint32_t i = 0; i < n->groups.shared.replicas.count; i++)
            if (n->peers.contacts[i].echo_ms > e->echo_ms)
                e->echo_ms = n->peers.contacts[i].echo_ms;
    } else if (e->echo_ms != 0) {
        edge_client_unheard_since(e->client, e->echo_ms);
        e->echo_ms = 0;
    }
}

void node_role_tick(struct node *n)
{
    struct node_edge *e = &n->edge;
    struct edge_health h;
    edge_client_health(e->client, &h);
    if (n->role.role == ROLE_RETIRING)
        retiring_tick(n, &h);
    else if (n->role.role == ROLE_EDGE)
        edge_tick(n, &h);
    else if (may_be_edge(n))
        replica_tick(n, &h);
    edge_client_use(e->client, source_of_cache(n));
    carry_contact_over(n);
    if (e->turn != 0 && role_replicates(&n->role)) schedule_busy(&n->schedule, node_now_ms(n));
    bool serves = identity_allows_reads(&n->identity) && !role_reads_cache(&n->role) &&
                  groups_self_votes(&n->groups);
    const struct log_source *feeds = n->local.config.feeds;
    bool behind = serves && feeds != NULL && feeds->host->health(feeds->host->ctx, 0).lags;
    if (serves == n->local.state.serves_edges && behind == n->local.state.feeds_behind &&
        role_reads_cache(&n->role) == n->local.state.edge)
        return;
    n->local.state.serves_edges = serves;
    n->local.state.feeds_behind = behind;
    n->local.state.edge = role_reads_cache(&n->role);
    members_announce(&n->peers);
}

void node_role_flush(struct node *n)
{
    const struct node_edge *e = &n->edge;
    bool due = n->role.role == ROLE_PROMOTING ||
               (n->role.role == ROLE_DEMOTING && e->opened && edge_client_is_ready(e->client));
    if (due && dun_slist_empty(&e->to_self) && edge_client_is_loaded(e->client) &&
        edge_server_self_is_current(e->server))
        step_role(n, (struct role_input){.event = ROLE_EV_LEVEL});
}
