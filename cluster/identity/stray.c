/* cluster/identity/stray.c: a node beside another cluster: what it reports, and what it does with a
 * history that no peer at its join addresses shares.
 * Why: that happens after a start with the wrong directory, on either side. Only the operator knows
 * which history is the right one, so a stray keeps its messages and serves nobody (K2). */
#include "cluster/node_internal.h"

#include <stdio.h>

enum {
    /* A peer without a history may be about to notice that its cluster is gone. */
    REPORT_AFTER_MS = 5000,
    REPORT_HISTORY_AFTER_MS = 1000,
};

static bool is_heard(const struct node *n)
{
    return n->identity.other_ms != 0 && n->shared.now_ms - n->identity.other_ms <= JOIN_REPORT_MS;
}

/* Of several peers we describe one that has our id, or else one that holds its history. */
static uint32_t rank(const struct node *n, const struct label *l)
{
    return l->standing + (dun_id_equal(l->cluster, n->shared.cluster) ? LABEL_STANDING_COUNT : 0U);
}

void node_stray_note(struct node *n, const char *from_name, const struct label *l,
                     const struct label_notice *notice)
{
    struct node_identity *id = &n->identity;
    struct other_cluster *o = &id->other;
    if (l->standing == LABEL_ADRIFT) return;
    if (!is_heard(n)) {
        *o = (struct other_cluster){.label = *l};
        id->other_since_ms = n->shared.now_ms;
    }
    bool better = rank(n, l) > rank(n, &o->label);
    if (!better && (rank(n, l) < rank(n, &o->label) || !dun_id_equal(l->cluster, o->label.cluster)))
        return;
    id->other_ms = node_stamp(n);
    if (better) o->notice = (struct label_notice){0};
    if (notice != NULL)
        o->notice = *notice;
    else if (o->notice.addr[0] != '\0')
        return;
    o->label = *l;
    (void)snprintf(o->peer, sizeof o->peer, "%s", from_name);
}

uint64_t node_stray_messages(const struct node *n)
{
    struct store_stats stats;
    store_stats(n->config.store, &stats);
    const struct journal *j = n->config.journal;
    for (uint32_t g = 0; g < n->config.group_count; g++)
        if (j != NULL ? journal_has_messages(j, g) : store_has_messages(n->config.store, g))
            return stats.messages != 0 ? stats.messages : 1; /* the last may not be applied yet */
    return 0;
}

bool node_stray_expects_others(const struct node *n)
{
    return n->config.voters_wanted != 1 && !(n->file.count == 1 && n->listed);
}

bool node_stray_by_name(const struct node *n)
{
    const struct label *other = &n->identity.other.label;
    return is_heard(n) && !n->contact && dun_id_equal(other->cluster, n->shared.cluster) &&
           label_names_differ(other->name_hash, n->identity.name_hash);
}

static bool is_alone(const struct node *n)
{
    for (uint32_t i = 0; i < n->shared.replicas.count; i++)
        if (n->shared.fresh[i] && n->peers[i].has_history) return false;
    return !node_hears_history(n);
}

/* Without a directory, a peer that the other cluster counts as its own could only be restarted. */
static bool may_join_at_once(const struct node *n, bool listed_there)
{
    bool voter = replica_in(n->voter_slots, n->shared.replicas.self);
    return !rules_stray_keeps_files() || node_stray_messages(n) == 0 ||
           (n->config.journal == NULL && (listed_there || !voter));
}

void node_stray_tick(struct node *n)
{
    struct node_identity *id = &n->identity;
    bool claimed = id->claim_ms != 0 && n->shared.now_ms - id->claim_ms <= JOIN_REPORT_MS;
    id->stray = false;
    if (!n->state.has_history || id->reports_since_ms == 0) return;
    struct join_winner w = join_reports_count(&id->reports, id->name_hash);
    bool single = n->voters.count == 1 && roster_has(&n->voters, n->name), alone = is_alone(n);
    /* A single voter is meant to be alone, and one address of its name may be out of date. */
    if (single && !node_stray_expects_others(n)) w.exists = false;
    claimed &= single && id->claim.standing == LABEL_HAS_HISTORY;
    bool most = w.exists && w.votes > swim_seed_count(n->swim).all / 2;
    id->stray = alone ? w.exists || claimed : most && !n->contact;
    if (!alone || !(most || claimed) || n->shared.diverged ||
        !may_join_at_once(n, most && w.lists_us))
        return;
    dun_log(n->config.log, DUN_LOG_WARN,
            "cluster_left name=%s why=\"no other peer has its history, and they belong to another "
            "cluster\" remedy=\"it starts again, and joins that one\"",
            n->name);
    n->shared.diverged = true;
}

static uint64_t age_ms(const struct node *n, struct dun_id cluster)
{
    uint64_t founded_ms = vsr_era_ms(cluster.hi);
    return n->shared.wall_ms > founded_ms ? n->shared.wall_ms - founded_ms : 0;
}

void node_stray_status(const struct node *n, struct node_status *s)
{
    const struct node_identity *id = &n->identity;
    struct identity_status *out = &s->identity;
    out->id = n->shared.cluster;
    if (id->name_hash != 0)
        (void)snprintf(out->name, sizeof out->name, "%s", n->config.cluster_name);
    out->stray = id->stray;
    if (!is_heard(n)) return;
    bool holds = id->other.label.standing == LABEL_HAS_HISTORY;
    uint64_t after_ms = holds ? REPORT_HISTORY_AFTER_MS : REPORT_AFTER_MS;
    if (!id->stray && id->other_ms - id->other_since_ms < after_ms) return;
    out->other = id->other;
    out->messages = node_stray_messages(n);
    out->age_ms = age_ms(n, out->id);
    out->other_age_ms = age_ms(n, id->other.label.cluster);
    /* Nothing says that it is another installation, so clients may be spread over both. */
    if (holds && n->state.has_history &&
        !label_names_differ(id->other.label.name_hash, id->name_hash))
        memcpy(s->change.other_cluster, id->other.peer, sizeof id->other.peer);
}
