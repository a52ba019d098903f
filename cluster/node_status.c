/* cluster/node_status.c: whether this peer may serve clients, and if not, why.
 * Why: a balancer and the operator need one verdict and its reason, covering all parts. */
#include "cluster/node_internal.h"

#include "base/assert.h"
#include "cluster/peers/quorum.h"
#include "cluster/rules.h"

#include <stdio.h>
#include <stdlib.h>

/* Returns the time at which the most lagging group was last up to date, or now if none lags. */
static uint64_t count_groups(const struct node *n, struct node_status *s)
{
    uint64_t since_ms = node_now_ms(n);
    for (uint32_t g = 0; g < n->groups.count; g++) {
        const struct vsr *v = n->groups.at[g];
        uint64_t since;
        if (vsr_status(v) == VSR_NORMAL) s->groups_normal++;
        if (vsr_is_primary(v)) s->groups_primary++;
        if (n->local.was_ready && vsr_era_began_ms(v) > s->era_ms) s->era_ms = vsr_era_began_ms(v);
        if (!RULE_IF(GROUP_LAGS, !vsr_current(v, &since))) continue;
        s->lagging[g] = true;
        s->groups_behind++;
        if (since < since_ms) since_ms = since;
    }
    return since_ms;
}

/* Replication falls silent before the gossip confirms a death. That is no closed port. */
static const char *refine_absence(const struct node *n, const char *name, const char *absence)
{
    struct swim_member m;
    if (absence == NULL) return "not_found";
    bool known = swim_find(n->peers.swim, name, &m);
    if (known && m.state == SWIM_ALIVE && !gossip_can_vote(&n->peers, name)) return "other_version";
    bool suspect = known && m.state == SWIM_SUSPECT;
    return suspect && strcmp(absence, "no_replication") == 0 ? "dead" : absence;
}

static void list_missing(const struct node *n, struct node_status *s)
{
    uint64_t waits = groups_missing(&n->groups);
    for (uint32_t i = 0; i < n->groups.shared.replicas.count; i++) {
        const struct contact *p = &n->peers.contacts[i];
        /* A contact that has ended since the last tick still counts, as it does for s->contact. */
        bool in_contact = i == n->groups.shared.replicas.self || replica_in(n->peers.mutual, i);
        bool voter = replica_in(n->groups.voter_slots, i);
        s->voters_heard += voter && in_contact;
        if ((in_contact || !voter) && !replica_in(waits, i)) continue;
        if (s->missing_count == DUN_VOTERS_MAX) continue;
        struct node_missing *m = &s->missing[s->missing_count++];
        memcpy(m->name, n->groups.shared.replicas.names[i], sizeof m->name);
        m->cause = in_contact ? "starting" : refine_absence(n, m->name, p->absence);
    }
    if (s->missing_count == 0 && n->local.kept_out) {
        s->missing[s->missing_count++].cause = "other_version";
        memcpy(s->missing[0].name, n->peers.kept_out.by, sizeof n->peers.kept_out.by);
    }
}

static void describe_voters(const struct node *n, struct change_status *s)
{
    const struct roster *names =
        n->groups.voters.count != 0 ? &n->groups.voters : &n->local.file_voters;
    s->names = roster_names(names);
    s->level = groups_level(&n->groups);
    s->upgraded = n->groups.has_all && n->local.state.level == n->local.state.level_max;
    s->changing = pending_change(&n->voters) != NULL;
    progress_describe(&n->voters, &s->progress);
    s->file_differs =
        n->local.file_voters.count != 0 && !roster_same_names(&n->local.file_voters, names);
    s->file_lacks_voters = n->local.file_voters.count == 0 && n->local.config.voters_wanted == 0;
    s->voters_wanted = n->local.state.voters_wanted;
    s->seals = n->groups.shared.seals;
    s->spare = DUN_VOTERS_MAX;
    for (uint32_t g = 0; g < n->groups.count; g++) {
        const struct vsr *v = n->groups.at[g];
        bool done = vsr_status(v) != VSR_RECOVERING && vsr_seats(v) == n->groups.voter_slots;
        int32_t spare = (int32_t)vsr_members_usable(v) - (int32_t)(vsr_roster(v)->count / 2 + 1);
        s->groups_done += done;
        s->changing |= !done && n->local.state.has_history && vsr_status(v) != VSR_RECOVERING;
        if (spare < s->spare) s->spare = spare;
    }
    if (n->groups.foreign != REPLICA_NONE)
        memcpy(s->other_cluster, n->groups.shared.replicas.names[n->groups.foreign],
               sizeof s->other_cluster);
}

static bool misses(const struct node_status *s, const char *cause)
{
    for (uint32_t i = 0; i < s->missing_count; i++)
        if (strcmp(s->missing[i].cause, cause) == 0) return true;
    return false;
}

static void largest_skew(const struct node *n, struct node_status *s)
{
    for (uint32_t i = 0; i < n->groups.shared.replicas.count; i++) {
        const struct contact *p = &n->peers.contacts[i];
        if (i == n->groups.shared.replicas.self || p->skew_since_ms == 0) continue;
        int64_t skew = p->skew_ms > p->skew_past_ms ? p->skew_ms : p->skew_past_ms;
        if (llabs(skew) <= llabs(s->skew_ms)) continue;
        s->skew_ms = skew;
        snprintf(s->skew_peer, sizeof s->skew_peer, "%s", n->groups.shared.replicas.names[i]);
    }
}

static const char *without_voters(const struct node *n, char *why, size_t size)
{
    if (n->local.file_voters.count != 0 && !n->peers.sees_history) {
        snprintf(why, size,
                 "%.32s is not in voters, and sees no cluster: start the voters, or check join",
                 n->local.name);
        return "not_a_voter";
    }
    if (n->peers.sees_history)
        snprintf(why, size, "no voter answers on the replication port; check the network");
    else if (n->voters.bootstrap.history_ms != 0)
        snprintf(why, size,
                 "the voters are out of sight; if all are lost, restart the candidates to found a "
                 "new cluster");
    else if (n->local.config.voters_wanted != 0 && init_is_awaited(&n->voters))
        snprintf(why, size,
                 "no cluster found: start its voters, or check join. Only if this is the first "
                 "start of a new cluster, run dunlin cluster init");
    else if (n->local.config.voters_wanted != 0 &&
             n->voters.bootstrap.seen < n->voters.bootstrap.needed)
        snprintf(why, size, "no cluster yet: %u of the %u candidates needed for one are in sight",
                 n->voters.bootstrap.seen, n->voters.bootstrap.needed);
    else if (quorum_survey(&n->peers).seen != 0)
        snprintf(why, size,
                 "no cluster yet, but candidates are in sight; if this lasts, their status says "
                 "what they wait for");
    else
        snprintf(why, size,
                 "no voters found, and this peer founds no cluster: start them, or check join. "
                 "If all voters have restarted, write their names into voters");
    return "no_voters";
}

static bool has_stranded_files(const struct node *n, char *why, size_t size)
{
    for (uint32_t g = 0; g < n->groups.count; g++) {
        uint32_t slot = vsr_stranded_seed(n->groups.at[g]);
        if (slot == REPLICA_NONE) continue;
        snprintf(why, size,
                 "%.40s has the newest history, but is no voter: start any missing voter, or else "
                 "send it dunlin voters set --force, to add it",
                 n->groups.shared.replicas.names[slot]);
        return true;
    }
    return false;
}

static bool restore_waits(const struct node *n, char *why, size_t size)
{
    const struct replicas *r = &n->groups.shared.replicas;
    struct roster names = {0};
    char text[ROSTER_TEXT_MAX];
    uint64_t slots = 0;
    for (uint32_t g = 0; g < n->groups.count; g++)
        slots |= vsr_restore_blockers(n->groups.at[g]);
    for (uint32_t i = 0; i < r->count && names.count < DUN_VOTERS_MAX; i++)
        if (replica_in(slots, i)) roster_add(&names, r->names[i], r->ids[i]);
    if (slots == 0) return false;
    snprintf(why, size,
             "newer history at %.63s: restore there too; or, to keep it, dunlin store reset the "
             "restored peers",
             roster_text(&names, text));
    return true;
}

/* Returns a node_status.code and writes @why if this peer's history conflicts with that of other
 * peers, or if this peer requires an existing cluster and finds none. Otherwise returns NULL. */
static const char *beside_other_history(const struct node *n, const struct node_status *s,
                                        char *why, size_t size)
{
    bool finds_none = !n->local.state.has_history && !n->peers.sees_history;
    if (n->groups.shared.loss_ms != 0) {
        snprintf(why, size,
                 "it has messages that the others lost, and waits for a majority of them to change "
                 "the epoch; start the missing voters");
        return "loss_found";
    }
    if (!n->groups.recovered && restore_waits(n, why, size)) return "not_restored";
    if (vsr_is_fenced(&n->groups.shared) && n->groups.shared.fenced_as_replaced) {
        snprintf(
            why, size,
            "%.32s is one of the voters that have replaced this peer's; stop this peer, or empty "
            "it with dunlin store reset",
            n->groups.shared.fenced_by);
        return "two_clusters";
    }
    if (vsr_is_fenced(&n->groups.shared)) {
        snprintf(why, size,
                 "%.32s has begun a later era of this cluster; if that is a copy or a mistake, "
                 "stop it, and this peer serves again after 30 s",
                 n->groups.shared.fenced_by);
        return "later_era";
    }
    if (stray_by_name(&n->identity)) {
        snprintf(
            why, size,
            "%.32s is in the same cluster, but has another cluster.name; correct it here or there",
            n->identity.other.peer);
        return "other_cluster";
    }
    if (n->identity.stray || (finds_none && s->identity.other.peer[0] != '\0')) {
        snprintf(why, size, "%s; dunlin status and the log describe it, and say what to do",
                 n->identity.stray ? "the other peers have the history of another cluster"
                                   : "a join address leads to another cluster");
        return "other_cluster";
    }
    if (!finds_none || !n->local.config.existing) return NULL;
    snprintf(why, size,
             "this peer has no history, finds none, and has cluster.existing: check its volume and "
             "join; unset that only to found a new cluster");
    return "no_voters";
}

static const char *why_unready(const struct node *n, const struct node_status *s, uint64_t since_ms,
                               char *why, size_t size)
{
    uint64_t waits = groups_missing(&n->groups);
    uint32_t behind = s->groups_behind;
    if (n->local.kept_out) {
        releases_explain(&n->peers, why, size);
        return "wire_version";
    }
    const char *code = beside_other_history(n, s, why, size);
    if (code != NULL) return code;
    if (groups_disk_hung_ms(&n->groups) != 0) {
        snprintf(why, size, "a write to store.dir has not ended for %llu s; check the disk",
                 (unsigned long long)groups_disk_hung_ms(&n->groups) / 1000);
        return "disk_hung";
    }
    if (n->groups.voters.count == 0) return without_voters(n, why, size);
    if (n->groups.foreign != REPLICA_NONE && !rules_may_serve(behind, s->groups)) {
        snprintf(
            why, size,
            "%s belongs to a cluster with another history; stop all peers of the one that is to go",
            s->change.other_cluster);
        return "two_clusters";
    }
    if (!s->contact && n->peers.outnumbered) {
        snprintf(why, size,
                 "as many live peers have other voters as have the same; make voters the same on "
                 "all peers; the log names them");
        return "cluster_mismatch";
    }
    if (!s->contact && misses(s, "other_version")) {
        snprintf(why, size,
                 "no majority: other peers run a version of Dunlin that this one does not "
                 "understand; install the same on all");
        return "wire_version";
    }
    if (!s->contact) {
        snprintf(why, size,
                 "no majority: %u of %u voters are in contact; check the other peers and the "
                 "network. If they are lost: %s",
                 s->voters_heard, s->voters,
                 n->local.state.has_history ? "dunlin voters set NAMES --force"
                                            : "start new ones under their names");
        return "no_majority";
    }
    if (disks_cost_majority(&n->peers)) {
        snprintf(why, size, "no majority: the disks of other voters hang; check them");
        return "no_majority";
    }
    if (waits != 0) {
        bool all_run = true;
        for (uint32_t i = 0; i < s->missing_count; i++)
            all_run &= strcmp(s->missing[i].cause, "starting") == 0;
        snprintf(
            why, size, "all voters are needed for a first start, and after a majority stopped: %s",
            all_run ? "all run, so see in dunlin status what they wait for"
                    : "start the missing ones. If one is lost for good: dunlin voters forget NAME");
        return "waiting_for_voters";
    }
    /* A peer that has been ready tolerates some lagging groups. A peer that is still starting has
     * no clients to keep, so it waits for all groups. */
    bool lags = n->local.was_ready ? !rules_may_serve(behind, s->groups) : behind != 0;
    if ((lags || !n->groups.recovered) && has_stranded_files(n, why, size))
        return "files_at_non_voter";
    if (!n->groups.recovered) {
        snprintf(why, size, "recovering: %u of %u groups are up to date%s", s->groups_normal,
                 s->groups, s->groups_normal == s->groups ? "; it does not vote in all yet" : "");
        return "recovering";
    }
    if (groups_own_level(&n->groups) < FORMAT_LEVEL_OLDEST) {
        snprintf(why, size, "recovering: the history of an earlier release is being upgraded");
        return "recovering";
    }
    if (n->identity.unconfirmed) {
        snprintf(why, size,
                 "a new cluster serves once enough candidates know of it; start the others, and "
                 "check the network");
        return "seat_open";
    }
    if (lags) {
        if (since_ms == 0)
            snprintf(why, size, "behind: %u of %u groups are not yet known to be up to date",
                     behind, s->groups);
        else
            snprintf(why, size, "behind: the logs of %u of %u groups were last current %llu ms ago",
                     behind, s->groups, (unsigned long long)(node_now_ms(n) - since_ms));
        return "behind";
    }
    if (n->groups.shared.draining) {
        snprintf(why, size, "draining: this peer is stopping");
        return "draining";
    }
    return "";
}

void node_status_of_groups(const struct node *n, struct node_status *s)
{
    DUN_ASSERT(n->submits.count <= DUN_PENDING_MAX);
    const struct vsr_shared *shared = &n->groups.shared;
    *s = (struct node_status){.voter = replica_in(n->groups.voter_slots, shared->replicas.self),
                              .contact = n->peers.hears_majority,
                              .wants_together = n->local.config.wants_together,
                              .disk_lags = disks_work_without_ours(&n->peers),
                              .boot = n->local.config.boot,
                              .voters = n->groups.voters.count != 0 ? n->groups.voters.count
                                                                    : n->local.file_voters.count,
                              .groups = n->groups.count,
                              .pending = n->submits.count,
                              .view_changes = shared->view_changes,
                              .transfers = shared->transfers,
                              .snapshots_in = shared->snapshots_in,
                              .snapshots_out = shared->snapshots_out,
                              .snapshot_bytes = shared->snapshot_bytes,
                              .reforms = shared->reforms,
                              .ops_committed = shared->ops_committed};
    uint64_t since_ms = count_groups(n, s);
    list_missing(n, s);
    describe_voters(n, &s->change);
    stray_status(&n->identity, s);
    s->drained = n->groups.shared.draining && s->groups_primary == 0;
    s->code = why_unready(n, s, since_ms, s->reason, sizeof s->reason);
    s->ready = s->code[0] == '\0';
    s->service = s->ready ? NODE_SERVES : n->service.when_unready;
    largest_skew(n, s);
}

/* ---- at an edge ---- */

/* An edge without groups knows the voters only from @state, its own voter's last report. */
static void describe_cluster(const struct node *n, const struct edge_state *state,
                             struct node_status *s)
{
    struct roster names = roster_of_names(&state->names);
    s->voters = names.count;
    s->voters_heard = s->contact ? state->heard : 0;
    s->missing_count = 0;
    s->change =
        (struct change_status){.names = state->names,
                               .level = groups_level(&n->groups),
                               .upgraded = groups_level(&n->groups) == n->local.state.level_max,
                               .changing = state->changing,
                               .groups_done = state->groups_done,
                               .file_differs = n->local.file_voters.count != 0 &&
                                               !roster_same_names(&n->local.file_voters, &names),
                               .voters_wanted = n->local.state.voters_wanted,
                               .spare = s->contact ? state->spare : -1};
}

static void add_missing(struct node_status *s, const char *name, const char *cause)
{
    if (cause == NULL || s->missing_count == DUN_VOTERS_MAX) return;
    struct node_missing *m = &s->missing[s->missing_count++];
    (void)snprintf(m->name, sizeof m->name, "%s", name);
    m->cause = cause;
}

/* An edge talks to one voter, and knows of the others by gossip. Without contact it tries them all. */
static const char *absence_at_edge(const struct node *n, const struct node_status *s,
                                   const char *name)
{
    struct meta meta;
    if (strcmp(name, s->edge.voter) == 0 || strcmp(name, n->local.name) == 0) return NULL;
    if (!gossip_find_live(&n->peers, name, &meta) || !gossip_can_vote(&n->peers, name))
        return gossip_absence(&n->peers, name);
    if (s->contact) return NULL;
    return meta.state.serves_edges ? refine_absence(n, name, "no_replication") : "starting";
}

/* @voters is empty until a voter has reported them. */
static void list_missing_at_edge(const struct node *n, const struct voter_names *voters,
                                 struct node_status *s)
{
    for (uint32_t i = 0; i < voters->count; i++)
        add_missing(s, voters->at[i], absence_at_edge(n, s, voters->at[i]));
    if (voters->count != 0 || s->contact) return;
    for (uint32_t i = 0; i < swim_count(n->peers.swim); i++) {
        struct swim_member m = swim_member_at(n->peers.swim, i);
        struct meta meta;
        if (meta_read(m.meta, &meta) && meta.state.serves_edges)
            add_missing(s, m.name, absence_at_edge(n, s, m.name));
    }
    if (s->missing_count != 0 || n->peers.unreadable[0] == '\0') return;
    const char *cause = gossip_absence(&n->peers, n->peers.unreadable);
    if (cause != NULL && strcmp(cause, "other_version") == 0)
        add_missing(s, n->peers.unreadable, cause);
}

/* A peer sends nothing to one whose packets it cannot open, unless that is among its join addresses.
 * It only closes the connection. Call this last, since it replaces a vaguer reason. */
static void suspect_key(const struct node *n, struct node_status *s)
{
    bool alone = strcmp(s->code, "no_voters") == 0 || strcmp(s->code, "not_a_voter") == 0;
    if (!alone || n->peers.sees_history || swim_seed_count(n->peers.swim).hanging_up == 0) return;
    s->code = "wrong_key";
    (void)snprintf(s->reason, sizeof s->reason,
                   "the peers in join close every connection without a reply, as they do for "
                   "another cluster key; use the same key file on all peers");
}

static const char *why_edge_unready(const struct node *n, const struct edge_health *h,
                                    struct node_status *s)
{
    if (h->ready && h->lags && !n->groups.shared.draining) {
        (void)snprintf(s->reason, sizeof s->reason,
                       "behind: %llu of %llu channels lag, by up to %llu s; check this edge's "
                       "bandwidth and processor",
                       (unsigned long long)s->edge.channels_lagging,
                       (unsigned long long)s->edge.channels,
                       (unsigned long long)s->edge.behind_ms / 1000);
        return "behind";
    }
    if (h->ready) {
        (void)snprintf(s->reason, sizeof s->reason, "%s",
                       n->groups.shared.draining ? "draining: this peer is stopping" : "");
        return n->groups.shared.draining ? "draining" : "";
    }
    /* A new voter reads a cache until its promotion, but only a voter's reason names the remedy. */
    if (s->voter && s->code[0] != '\0') return s->code;
    if (h->voter_unready) {
        (void)snprintf(s->reason, sizeof s->reason,
                       "no voter is ready for this edge; ask %.63s why", s->edge.voter);
        return "no_majority";
    }
    if (strcmp(s->code, "other_cluster") == 0 || strcmp(s->code, "wire_version") == 0)
        return s->code;
    if (misses(s, "other_version")) {
        (void)snprintf(s->reason, sizeof s->reason,
                       "no voter serves this edge, and one runs a version of Dunlin that this one "
                       "does not understand; install the same on all");
        return "wire_version";
    }
    if (!n->local.was_ready && !role_replicates(&n->role)) return s->code;
    (void)snprintf(s->reason, sizeof s->reason,
                   "no voter serves this edge: they are down, out of reach, or have no state yet");
    return "no_voters";
}

/* Adds the reasons that apply in every role. */
static void conclude_status(const struct node *n, struct node_status *s)
{
    suspect_key(n, s);
    agreement_status(&n->agreement, &n->peers, s);
    if (s->code[0] == '\0' && seat_is_open(&n->voters, s)) s->code = "seat_open";
    s->ready = s->code[0] == '\0';
    s->service = s->ready ? NODE_SERVES : n->service.when_unready;
}

void node_status(const struct node *n, struct node_status *s)
{
    const struct node_edge *e = &n->edge;
    struct edge_health h;
    node_status_of_groups(n, s);
    s->now_ms = node_now_ms(n);
    s->casts_dropped = n->casts.dropped;
    s->retention = n->retention.status;
    s->edge.turn = e->turn;
    s->edge.cached = role_reads_cache(&n->role);
    edge_server_status(e->server, &s->edge);
    if (!role_reads_cache(&n->role)) {
        conclude_status(n, s);
        return;
    }
    edge_client_health(e->client, &h);
    edge_client_status(e->client, &s->edge);
    s->contact = h.ready || h.contact;
    s->era_ms = h.state.era_ms;
    if (h.from_other && !role_replicates(&n->role)) {
        s->skew_ms = h.skew_ms;
        memcpy(s->skew_peer, s->edge.voter, sizeof s->skew_peer);
    }
    s->groups_behind = 0;
    for (uint32_t g = 0; g < s->groups; g++) {
        s->lagging[g] = !h.ready || (h.state.lagging[g / 8] >> g % 8 & 1) != 0;
        s->groups_behind += s->lagging[g];
    }
    if (!role_replicates(&n->role)) s->groups_normal = h.ready ? s->groups : 0;
    if ((!role_replicates(&n->role) || n->groups.voters.count == 0) && h.state.names.count != 0)
        describe_cluster(n, &h.state, s);
    /* An edge that has just begun to learn the groups has not greeted all voters yet. */
    bool is_learning = role_replicates(&n->role) && !s->voter && h.ready;
    if (is_learning) s->missing_count = 0;
    if ((is_learning || !role_replicates(&n->role)) && s->missing_count == 0)
        list_missing_at_edge(n, &h.state.names, s);
    s->code = why_edge_unready(n, &h, s);
    conclude_status(n, s);
}
