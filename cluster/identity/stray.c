/* cluster/identity/stray.c: reports packets of another cluster, and handles the case that this peer
 * is a stray: it has a history that the peers at its join addresses do not share.
 * Why: that happens when this peer or the others were started with the wrong data directory. Only
 * the operator knows which history is the right one, so a stray keeps its messages and serves no
 * clients. */
#include "cluster/identity/identity.h"

#include "base/assert.h"
#include "cluster/rules.h"

#include <stdio.h>

enum {
    /* The status shows another cluster once its packets have kept arriving for this long. A sender
     * without a history gets the longer delay: it may soon notice that its cluster is gone. */
    REPORT_AFTER_MS = 5000,
    REPORT_HISTORY_AFTER_MS = 1000,
};

static bool is_heard(const struct cluster_identity *id)
{
    return id->other_ms != 0 && id->shared->now_ms - id->other_ms <= JOIN_REPORT_MS;
}

/* The status describes the sender with the highest rank. */
static uint32_t rank(const struct cluster_identity *id, const struct label *l)
{
    return l->standing +
           (dun_id_equal(l->cluster, id->shared->cluster) ? LABEL_STANDING_COUNT : 0U);
}

void stray_note(struct cluster_identity *id, const char *from_name, const struct label *l,
                const struct label_notice *notice)
{
    DUN_ASSERT(l->standing < LABEL_STANDING_COUNT);
    struct other_cluster *o = &id->other;
    if (l->standing == LABEL_ADRIFT) return;
    if (!is_heard(id)) {
        *o = (struct other_cluster){.label = *l};
        id->other_since_ms = id->shared->now_ms;
    }
    bool better = rank(id, l) > rank(id, &o->label);
    if (!better &&
        (rank(id, l) < rank(id, &o->label) || !dun_id_equal(l->cluster, o->label.cluster)))
        return;
    id->other_ms = groups_stamp(id->groups);
    if (better) o->notice = (struct label_notice){0};
    if (notice != NULL)
        o->notice = *notice;
    else if (o->notice.addr[0] != '\0')
        return;
    o->label = *l;
    (void)snprintf(o->peer, sizeof o->peer, "%s", from_name);
}

bool stray_by_name(const struct cluster_identity *id)
{
    const struct label *other = &id->other.label;
    return is_heard(id) && !id->peers->hears_majority &&
           dun_id_equal(other->cluster, id->shared->cluster) &&
           label_names_differ(other->name_hash, id->local->cluster_name_hash);
}

static bool is_alone(const struct cluster_identity *id)
{
    for (uint32_t i = 0; i < id->shared->replicas.count; i++)
        if (id->shared->fresh[i] && id->peers->contacts[i].has_history) return false;
    return !identity_hears_history(id);
}

/* Returns true if we may discard our history and join the other cluster without asking the
 * operator. @listed_there says that the other cluster lists us as a voter. */
static bool may_join_at_once(const struct cluster_identity *id, bool listed_there)
{
    bool voter = groups_self_votes(id->groups);
    return !RULE(STRAY_KEEPS_FILES) || groups_user_messages(id->groups) == 0 ||
           (id->local->config.journal == NULL && (listed_there || !voter));
}

void stray_tick(struct cluster_identity *id)
{
    bool claimed = id->claim_ms != 0 && id->shared->now_ms - id->claim_ms <= JOIN_REPORT_MS;
    id->stray = false;
    if (!id->local->state.has_history || id->reports_since_ms == 0) return;
    struct join_winner w = join_reports_count(&id->reports, id->local->cluster_name_hash);
    bool single = id->groups->voters.count == 1 && roster_has(&id->groups->voters, id->local->name),
         alone = is_alone(id) || id->unconfirmed;
    /* A learner that was down during a restore has the history that the operator has given up. */
    bool superseded = restored_is_successor(id, w.cluster) && !groups_self_votes(id->groups) &&
                      !id->peers->hears_majority;
    alone |= superseded;
    /* A peer configured as the only voter ignores join reports: its join address may be stale. */
    if (single && !local_expects_others(id->local)) w.exists = false;
    claimed &= single && id->claim.standing == LABEL_HAS_HISTORY;
    bool most = w.exists && w.votes > swim_seed_count(id->peers->swim).all / 2;
    most |= superseded && w.votes > id->groups->voters.count / 2;
    id->stray = alone ? w.exists || claimed : most && !id->peers->hears_majority;
    if (restored_is_provisional(w.cluster)) return; /* Its peers may yet return to ours. */
    if (!alone || !((most && (w.holds || !RULE(STRAY_NEEDS_HOLDER))) || claimed) ||
        id->shared->diverged || !(superseded || may_join_at_once(id, most && w.lists_us)))
        return;
    dun_log(id->shared->log, DUN_LOG_WARN,
            "cluster_left name=%s why=\"no other peer has its history, and they belong to another "
            "cluster\" remedy=\"it starts again, and joins that one\"",
            id->local->name);
    id->shared->diverged = true;
}

static uint64_t age_ms(const struct cluster_identity *id, struct dun_id cluster)
{
    uint64_t founded_ms = vsr_era_ms(cluster.hi);
    if (restored_is_provisional(cluster)) return 0;
    return id->shared->wall_ms > founded_ms ? id->shared->wall_ms - founded_ms : 0;
}

void stray_status(const struct cluster_identity *id, struct node_status *s)
{
    struct identity_status *out = &s->identity;
    out->id = id->shared->cluster;
    if (id->local->cluster_name_hash != 0)
        (void)snprintf(out->name, sizeof out->name, "%s", id->local->config.cluster_name);
    out->stray = id->stray;
    if (!is_heard(id)) return;
    bool holds = id->other.label.standing == LABEL_HAS_HISTORY;
    uint64_t after_ms = holds ? REPORT_HISTORY_AFTER_MS : REPORT_AFTER_MS;
    if (!id->stray && !stray_by_name(id) && id->other_ms - id->other_since_ms < after_ms) return;
    out->other = id->other;
    out->messages = groups_user_messages(id->groups);
    out->age_ms = age_ms(id, out->id);
    out->other_age_ms = age_ms(id, id->other.label.cluster);
    /* Unless cluster.name tells the two clusters apart, raise the two_clusters warning: they may
     * belong to one installation, and its clients may be spread over both. */
    if (holds && id->local->state.has_history &&
        !label_names_differ(id->other.label.name_hash, id->local->cluster_name_hash))
        memcpy(s->change.other_cluster, id->other.peer, sizeof id->other.peer);
}
