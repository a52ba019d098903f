/* cluster/node_status.c: may this peer serve clients, and if not, why?
 * Why: a balancer and the operator need one answer with its reason, out of the state of all parts.
 */
#include "cluster/node_internal.h"

#include "base/assert.h"

#include <stdio.h>
#include <stdlib.h>

/* Returns when the worst of the lagging groups last was current. */
static uint64_t count_groups(const struct node *n, struct node_status *s)
{
    uint64_t since_ms = n->shared.now_ms;
    for (uint32_t g = 0; g < n->config.group_count; g++) {
        const struct vsr *v = n->groups[g];
        uint64_t since;
        if (vsr_status(v) == VSR_NORMAL) s->groups_normal++;
        if (vsr_is_primary(v)) s->groups_primary++;
        if (n->was_ready && vsr_era_began_ms(v) > s->era_ms) s->era_ms = vsr_era_began_ms(v);
        if (!rules_group_lags(vsr_current(v, &since))) continue;
        s->lagging[g] = true;
        s->groups_behind++;
        if (since < since_ms) since_ms = since;
    }
    return since_ms;
}

static void list_missing(const struct node *n, struct node_status *s)
{
    uint64_t waits = node_peer_missing(n);
    for (uint32_t i = 0; i < n->shared.replicas.count; i++) {
        const struct node_peer *p = &n->peers[i];
        bool in_contact = i == n->shared.replicas.self || node_peer_in_contact(n, i);
        bool voter = replica_in(n->voter_slots, i);
        s->voters_heard += voter && in_contact;
        if ((in_contact || !voter) && !replica_in(waits, i)) continue;
        if (s->missing_count == DUN_VOTERS_MAX) continue;
        struct node_missing *m = &s->missing[s->missing_count++];
        memcpy(m->name, n->shared.replicas.names[i], sizeof m->name);
        m->cause = in_contact ? "starting" : p->absence != NULL ? p->absence : "not_found";
    }
    if (s->missing_count == 0 && n->unupgraded[0] != '\0') {
        s->missing[s->missing_count++].cause = "other_version";
        memcpy(s->missing[0].name, n->unupgraded, sizeof n->unupgraded);
    }
}

static void describe_voters(const struct node *n, struct change_status *s)
{
    const struct roster *names = n->voters.count != 0 ? &n->voters : &n->file;
    s->names.count = names->count;
    memcpy(s->names.at, names->names, sizeof s->names.at);
    s->upgraded = n->has_all_groups && n->state.upgraded;
    s->changing = n->wish.until_ms != 0;
    s->file_differs = n->file.count != 0 && !roster_same_names(&n->file, names);
    s->seals = n->shared.seals;
    s->spare = DUN_VOTERS_MAX;
    for (uint32_t g = 0; g < n->config.group_count; g++) {
        const struct vsr *v = n->groups[g];
        bool done = vsr_status(v) != VSR_RECOVERING && vsr_seats(v) == n->voter_slots;
        int32_t spare = (int32_t)vsr_members_usable(v) - (int32_t)(vsr_roster(v)->count / 2 + 1);
        s->groups_done += done;
        s->changing |= !done && n->state.has_history && vsr_status(v) != VSR_RECOVERING;
        if (spare < s->spare) s->spare = spare;
    }
    if (n->foreign != REPLICA_NONE)
        memcpy(s->other_cluster, n->shared.replicas.names[n->foreign], sizeof s->other_cluster);
}

static bool misses(const struct node_status *s, const char *cause)
{
    for (uint32_t i = 0; i < s->missing_count; i++)
        if (strcmp(s->missing[i].cause, cause) == 0) return true;
    return false;
}

static void largest_skew(const struct node *n, struct node_status *s)
{
    for (uint32_t i = 0; i < n->shared.replicas.count; i++) {
        const struct node_peer *p = &n->peers[i];
        if (i == n->shared.replicas.self || p->skew_since_ms == 0) continue;
        int64_t skew = p->skew_ms > p->skew_past_ms ? p->skew_ms : p->skew_past_ms;
        if (llabs(skew) <= llabs(s->skew_ms)) continue;
        s->skew_ms = skew;
        snprintf(s->skew_peer, sizeof s->skew_peer, "%s", n->shared.replicas.names[i]);
    }
}

static const char *without_voters(const struct node *n, char *why, size_t size)
{
    if (n->file.count != 0 && !n->sees_history) {
        snprintf(why, size,
                 "%.32s is not in voters, and sees no cluster: start the voters, or check join",
                 n->name);
        return "not_a_voter";
    }
    if (n->sees_history)
        snprintf(why, size, "no voter answers on the replication port; check the network");
    else if (n->candidates.history_ms != 0)
        snprintf(why, size,
                 "the voters are out of sight; if all are lost, restart the candidates to found a "
                 "new cluster");
    else if (n->config.voters_wanted != 0)
        snprintf(why, size, "no cluster yet: %u of the %u candidates that found one are in sight",
                 n->candidates.seen, n->config.bootstrap_expect);
    else
        snprintf(why, size,
                 "no voters found, and this peer founds no cluster: start them, or check join");
    return "no_voters";
}

static bool has_stranded_seed(const struct node *n, char *why, size_t size)
{
    for (uint32_t g = 0; g < n->config.group_count; g++) {
        uint32_t slot = vsr_stranded_seed(n->groups[g]);
        if (slot == REPLICA_NONE) continue;
        snprintf(why, size,
                 "%.40s has the newest history, but is no voter: start any missing voter, or else "
                 "send it dunlin voters set --force, to add it",
                 n->shared.replicas.names[slot]);
        return true;
    }
    return false;
}

bool node_may_be_read(const struct node *n)
{
    return n->has_all_groups && n->recovered && !n->identity.stray && !vsr_is_fenced(&n->shared) &&
           n->shared.loss_ms == 0;
}

/* NULL: nothing of the kind is in the way. */
static const char *beside_other_history(const struct node *n, const struct node_status *s,
                                        char *why, size_t size)
{
    bool finds_none = !n->state.has_history && !n->sees_history;
    if (n->shared.loss_ms != 0) {
        snprintf(why, size,
                 "it has messages that the others lost, and waits for a majority of them to change "
                 "the epoch; start the missing voters");
        return "loss_found";
    }
    if (vsr_is_fenced(&n->shared)) {
        snprintf(why, size,
                 "%.32s has begun a later era of this cluster; if that is a copy or a mistake, "
                 "stop it, and this peer serves again after 30 s",
                 n->shared.fenced_by);
        return "later_era";
    }
    if (node_stray_by_name(n)) {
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
    if (!finds_none || !n->config.existing) return NULL;
    snprintf(why, size,
             "this peer has no history, finds none, and has cluster.existing: check its volume and "
             "join; unset that only to found a new cluster");
    return "no_voters";
}

static const char *unready(const struct node *n, const struct node_status *s, uint64_t since_ms,
                           char *why, size_t size)
{
    uint64_t waits = node_peer_missing(n);
    uint32_t behind = s->groups_behind;
    if (n->unupgraded[0] != '\0') {
        node_unupgraded_reason(n, why, size);
        return "wire_version";
    }
    const char *code = beside_other_history(n, s, why, size);
    if (code != NULL) return code;
    if (n->voters.count == 0) return without_voters(n, why, size);
    if (n->foreign != REPLICA_NONE && !rules_may_serve(behind, s->groups)) {
        snprintf(
            why, size,
            "%s belongs to a cluster with another history; stop all peers of the one that is to go",
            s->change.other_cluster);
        return "two_clusters";
    }
    if (!s->contact && n->outnumbered) {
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
                 n->state.has_history ? "dunlin voters set NAMES --force"
                                      : "start new ones under their names");
        return "no_majority";
    }
    if (waits != 0) {
        snprintf(why, size,
                 "all voters are needed for a first start, and after a majority stopped: start the "
                 "missing ones. If one is lost for good: dunlin voters forget NAME");
        return "waiting_for_voters";
    }
    /* A peer that starts has no clients to keep, so it may as well wait for all groups. */
    bool lags = n->was_ready ? !rules_may_serve(behind, s->groups) : behind != 0;
    if ((lags || !n->recovered) && has_stranded_seed(n, why, size)) return "files_at_non_voter";
    if (!n->recovered) {
        snprintf(why, size, "recovering: %u of %u groups are up to date%s", s->groups_normal,
                 s->groups, s->groups_normal == s->groups ? "; it does not vote in all yet" : "");
        return "recovering";
    }
    if (lags) {
        if (since_ms == 0)
            snprintf(why, size, "behind: %u of %u groups are not yet known to be up to date",
                     behind, s->groups);
        else
            snprintf(why, size, "behind: the logs of %u of %u groups were last current %llu ms ago",
                     behind, s->groups, (unsigned long long)(n->shared.now_ms - since_ms));
        return "behind";
    }
    if (n->draining) {
        snprintf(why, size, "draining: this peer is stopping");
        return "draining";
    }
    return "";
}

void node_status_of_groups(const struct node *n, struct node_status *s)
{
    DUN_ASSERT(n->pending_count <= DUN_PENDING_MAX);
    const struct vsr_shared *shared = &n->shared;
    *s = (struct node_status){.voter = replica_in(n->voter_slots, shared->replicas.self),
                              .contact = n->contact,
                              .boot = n->config.boot,
                              .voters = n->voters.count != 0 ? n->voters.count : n->file.count,
                              .groups = n->config.group_count,
                              .pending = n->pending_count,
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
    node_stray_status(n, s);
    s->drained = n->draining && s->groups_primary == 0;
    s->code = unready(n, s, since_ms, s->reason, sizeof s->reason);
    s->ready = s->code[0] == '\0';
    s->service = s->ready ? NODE_SERVES : n->unready_service;
    largest_skew(n, s);
}

void node_status(const struct node *n, struct node_status *s)
{
    node_status_of_groups(n, s);
    node_role_status(n, s);
}

bool node_ready(const struct node *n)
{
    struct node_status s;
    node_status(n, &s);
    return s.ready;
}
