/* cluster/node_role.c: when an edge becomes a voter, and a voter an edge; see node_edge.h. */
#include "cluster/node_internal.h"

#include "store/cache.h"

#include <stdio.h>

enum {
    NEEDED_MS = 2000, /* longer than the lease of a wish */
    SILENT_MS = VSR_PATIENCE_MS_MAX + 1000,
    READS_ON_MS = 5000 /* after a promotion, for questions that were on their way */
};

static bool has_name(const struct voter_names *names, const char *name)
{
    for (uint32_t k = 0; k < names->count; k++)
        if (strcmp(names->at[k], name) == 0) return true;
    return false;
}

static void begin_turn(struct node *n)
{
    n->edge.turn = dun_prng_next(&n->edge.prng) | 1;
    n->edge.opened = false;
}

static void end_turn(struct node *n)
{
    n->edge.turn = 0;
    n->edge.promoting = false;
    edge_client_close_all(n->edge.client);
}

static void show_cache(struct node *n, bool cached)
{
    n->edge.cached = cached;
    store_cache_show(n->config.store, cached);
}

/* Files name one id for good, so a peer that has them never drops its groups. */
static bool may_be_edge(const struct node *n)
{
    return n->config.journal == NULL;
}

void node_role_init(struct node *n)
{
    if (n->listed || !may_be_edge(n)) return;
    n->edge.dormant = n->state.edge = true;
    n->state.replicates = false;
}

void node_role_start(struct node *n)
{
    if (!n->edge.dormant) return;
    begin_turn(n);
    show_cache(n, true);
}

/* ---- towards a voter ---- */

static void wake(struct node *n)
{
    struct node_edge *e = &n->edge;
    dun_log(n->config.log, DUN_LOG_INFO, "learning name=%s why=\"it is wanted as a voter\"",
            n->name);
    e->dormant = false;
    e->silent_ms = 0;
    e->needed_ms = n->active_ms = n->tick_ms = n->shared.now_ms;
    n->state.replicates = n->survey_due = true;
    if (!n->was_ready) { /* it has no clients, and is ready when it votes */
        show_cache(n, false);
        end_turn(n);
        edge_client_use(e->client, EDGE_SOURCE_NONE);
    }
    n->state.edge = e->cached;
    node_meta_announce(n);
}

bool node_role_hears(struct node *n, struct dun_slice packet)
{
    struct mp_reader r = mp_reader(packet);
    struct wire_header h;
    if (!n->edge.dormant) return true;
    if (wire_read_header(&r, &h) == DUN_OK && (h.flags & WIRE_WANTED) != 0 && !n->draining) wake(n);
    return !n->edge.dormant;
}

/* Edges that are cut off from their voters must not found a second cluster. So one that has known
 * voters is no candidate while it sees none, unless most of those are back without their memory. */
static bool may_be_candidate(const struct node *n, const struct voter_names *known)
{
    uint32_t back = 0;
    for (uint32_t k = 0; k < known->count; k++)
        back += node_members_can_vote(n, known->at[k]);
    return n->config.voters_wanted != 0 &&
           (n->sees_history || known->count == 0 || back > known->count / 2);
}

static void dormant_tick(struct node *n, const struct edge_health *h)
{
    bool candidate = may_be_candidate(n, &h->state.names);
    if (candidate != n->state.candidate) {
        n->state.candidate = candidate;
        n->state.choice = 0;
        node_meta_announce(n);
    }
    if (candidate)
        node_candidates_tick(n);
    else
        n->candidates = (struct node_candidates){0};
    store_trim(n->config.store, 0, 0); /* frees what is left of dropped groups */
    bool chosen =
        n->candidates.agreed && !n->sees_history && roster_has(&n->candidates.choice, n->name);
    if (!n->draining && (chosen || (h->contact && has_name(&h->state.names, n->name)))) wake(n);
}

static bool may_promote(const struct node *n, const struct edge_health *h)
{
    struct node_status s;
    node_status_of_groups(n, &s);
    for (uint32_t g = 0; g < n->config.group_count; g++)
        if (!vsr_is_member(n->groups[g])) return false;
    return s.ready && s.voter && (s.groups_behind == 0 || !h->ready || n->edge.promoting);
}

/* ---- towards an edge ---- */

static bool has_state(const struct node *n)
{
    for (uint32_t g = 0; g < n->config.group_count; g++)
        if (vsr_status(n->groups[g]) != VSR_RECOVERING) return true;
    return false;
}

/* Silence proves nothing. A member that leaves may have the only copy until a quorum of the new
 * members has taken over, and a learner that is cut off may have been made a member meanwhile. */
static bool groups_are_needed(const struct node *n)
{
    const struct node_edge *e = &n->edge;
    bool handed_over = n->has_all_groups;
    if (replica_in(n->wanted, n->shared.replicas.self) || n->wish.ours ||
        n->wanted_ms > e->needed_ms)
        return true;
    for (uint32_t g = 0; handed_over && g < n->config.group_count; g++) {
        const struct vsr *v = n->groups[g];
        handed_over = vsr_works(v) && !vsr_outdated(v) && vsr_known_to_all(v) &&
                      vsr_members_usable(v) >= vsr_roster(v)->quorum;
    }
    return !handed_over && has_state(n);
}

static bool is_spare(const struct node *n)
{
    return vsr_waited_ms(&n->shared, n->edge.needed_ms) >= NEEDED_MS;
}

static void fall_silent(struct node *n)
{
    struct node_edge *e = &n->edge;
    edge_server_set(e->server, false, false, false, &(struct edge_state){0});
    e->dormant = true;
    e->silent_ms = node_stamp(n);
    e->edges_ms = 0;
    n->state.replicates = false;
    n->state.edge = true;
    node_meta_announce(n);
}

/* A primary may still count us as keeping up, and seal our id into a seat. So we keep that id, as a
 * paused peer would, until no primary does. */
static void silent_tick(struct node *n, const struct edge_health *h)
{
    if (!n->draining && h->contact && has_name(&h->state.names, n->name)) wake(n);
    if (!n->edge.dormant || vsr_waited_ms(&n->shared, n->edge.silent_ms) < SILENT_MS) return;
    dun_log(n->config.log, DUN_LOG_INFO, "groups_dropped name=%s why=\"it is no voter\"", n->name);
    node_drop_groups(n);
    n->edge.silent_ms = 0;
    n->state.has_history = false;
    node_meta_announce(n);
}

static void learner_tick(struct node *n, const struct edge_health *h)
{
    struct node_edge *e = &n->edge;
    if (groups_are_needed(n) || e->needed_ms == 0) e->needed_ms = node_stamp(n);
    if (!is_spare(n)) {
        if (!e->cached && e->turn != 0) end_turn(n);
        if (e->cached) e->promoting = may_promote(n, h);
        return;
    }
    e->promoting = false;
    if (e->turn == 0) begin_turn(n);
    if (!n->was_ready) show_cache(n, true);
    /* The groups can serve again until another voter does. */
    if (e->cached && (!n->was_ready || !has_state(n) || (h->from_other && h->ready)))
        fall_silent(n);
}

static enum edge_source source_of(const struct node *n)
{
    const struct node_edge *e = &n->edge;
    if (e->cached) return e->promoting ? EDGE_SOURCE_SELF : EDGE_SOURCE_VOTER;
    bool reads = e->promoted_ms != 0 && n->shared.now_ms - e->promoted_ms < READS_ON_MS;
    return e->turn != 0 || reads ? EDGE_SOURCE_SELF : EDGE_SOURCE_NONE;
}

void node_role_tick(struct node *n)
{
    struct node_edge *e = &n->edge;
    struct edge_health h;
    edge_client_health(e->client, &h);
    if (e->silent_ms != 0)
        silent_tick(n, &h);
    else if (e->dormant)
        dormant_tick(n, &h);
    else if (may_be_edge(n))
        learner_tick(n, &h);
    edge_client_use(e->client, source_of(n));
    if (e->turn != 0 && !e->dormant) n->active_ms = n->shared.now_ms;
    bool serves =
        node_may_be_read(n) && !e->cached && replica_in(n->voter_slots, n->shared.replicas.self);
    const struct edge_feeds *feeds = n->config.feeds;
    bool behind = serves && feeds != NULL && feeds->behind != NULL && feeds->behind(feeds->ctx);
    if (serves == n->state.serves_edges && behind == n->state.feeds_behind &&
        e->cached == n->state.edge)
        return;
    n->state.serves_edges = serves;
    n->state.feeds_behind = behind;
    n->state.edge = e->cached;
    node_meta_announce(n);
}

void node_role_switch(struct node *n)
{
    struct node_edge *e = &n->edge;
    bool due =
        e->cached ? e->promoting : e->turn != 0 && e->opened && edge_client_is_ready(e->client);
    if (!due || !edge_client_is_loaded(e->client) || !edge_server_self_is_current(e->server))
        return;
    show_cache(n, !e->cached);
    dun_log(n->config.log, DUN_LOG_INFO, "%s name=%s", e->cached ? "demoted" : "promoted", n->name);
    n->tick_ms = n->shared.now_ms;
    if (e->cached) return;
    e->promoted_ms = node_stamp(n);
    end_turn(n);
}

/* ---- how an edge is doing ---- */

void node_role_gossip(struct node *n, const char *from_name)
{
    struct swim_member m;
    struct node_meta meta;
    if (n->edge.cached && !n->state.ready && swim_find(n->swim, from_name, &m) &&
        node_meta_read(m.meta, &meta) && meta.state.serves_edges && meta.state.ready)
        n->edge.spoke_ms = node_stamp(n);
}

/* An edge without groups knows the voters only by the word of its own. */
static void describe_cluster(const struct node *n, const struct edge_state *state,
                             struct node_status *s)
{
    struct roster names = {0};
    for (uint32_t k = 0; k < state->names.count; k++)
        roster_add(&names, state->names.at[k], (struct dun_id){0, 0});
    s->voters = names.count;
    s->voters_heard = s->contact ? state->heard : 0;
    s->missing_count = 0;
    s->change = (struct change_status){.names = state->names,
                                       .upgraded = !dun_id_is_none(n->shared.cluster),
                                       .changing = state->changing,
                                       .groups_done = state->groups_done,
                                       .file_differs = n->file.count != 0 &&
                                                       !roster_same_names(&n->file, &names),
                                       .spare = s->contact ? state->spare : -1};
}

static const char *unready(const struct node *n, const struct edge_health *h, struct node_status *s)
{
    if (h->ready) {
        (void)snprintf(s->reason, sizeof s->reason, "%s",
                       n->draining ? "draining: this peer is stopping" : "");
        return n->draining ? "draining" : "";
    }
    if (h->voter_unready) {
        (void)snprintf(s->reason, sizeof s->reason,
                       "no voter is ready for this edge; ask %.63s why", s->edge.voter);
        return "no_majority";
    }
    if (!n->was_ready && n->edge.dormant) return s->code;
    (void)snprintf(s->reason, sizeof s->reason,
                   "no voter serves this edge: they are down, out of reach, or have no state yet");
    return "no_voters";
}

void node_role_status(const struct node *n, struct node_status *s)
{
    const struct node_edge *e = &n->edge;
    struct edge_health h;
    s->edge.turn = e->turn;
    s->edge.cached = e->cached;
    edge_server_status(e->server, &s->edge);
    if (!e->cached) return;
    edge_client_health(e->client, &h);
    edge_client_status(e->client, &s->edge);
    s->contact = h.ready || h.contact;
    s->era_ms = h.state.era_ms;
    s->groups_behind = 0;
    for (uint32_t g = 0; g < s->groups; g++) {
        s->lagging[g] = !h.ready || (h.state.lagging[g / 8] >> g % 8 & 1) != 0;
        s->groups_behind += s->lagging[g];
    }
    if (e->dormant) s->groups_normal = h.ready ? s->groups : 0;
    if ((e->dormant || n->voters.count == 0) && h.state.names.count != 0)
        describe_cluster(n, &h.state, s);
    s->code = unready(n, &h, s);
    s->ready = s->code[0] == '\0';
    s->service = s->ready ? NODE_SERVES : n->unready_service;
}
