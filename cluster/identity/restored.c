/* cluster/identity/restored.c: gives a restored cluster an id of its own.
 * Why: the original may still run, as production does beside a test cluster. With the same id, the
 * restore's later era would stop it, and its peers would take the original's names.
 * (1) Only the id's first half changes. The second half shows which clusters share a past.
 * (2) Peers with restored or copied files start under a provisional id, so they meet only each
 *     other. When group 0 begins the restore's era, that era becomes the first half.
 * (3) Such a peer returns to a cluster with its past that is missing it. So a voter that was not
 *     restored is noticed (vsr/vsr_restore.c), and a directory can be moved. */
#include "cluster/identity/identity.h"

#include "cluster/rules.h"

enum { PROVISIONAL = 1 }; /* below every era */

bool restored_is_provisional(struct dun_id cluster)
{
    return cluster.hi == PROVISIONAL;
}

void restored_load(struct cluster_identity *id)
{
    if (RULE_IF(RESTORE_STARTS_APART,
                vsr_is_restoring(id->groups->at[0]) && !dun_id_is_none(id->shared->cluster)))
        id->shared->cluster.hi = PROVISIONAL;
}

bool restored_id_is_due(const struct cluster_identity *id, struct dun_id *out)
{
    *out = (struct dun_id){id->shared->restored_era, id->shared->cluster.lo};
    return RULE_IF(RESTORE_TAKES_ID, out->hi != 0 && !dun_id_is_none(id->shared->cluster));
}

static bool shares_past(const struct cluster_identity *id, struct dun_id cluster)
{
    return cluster.lo != 0 && cluster.lo == id->shared->cluster.lo;
}

bool restored_is_successor(const struct cluster_identity *id, struct dun_id cluster)
{
    return shares_past(id, cluster) && cluster.hi > id->shared->cluster.hi;
}

bool restored_may_return(const struct cluster_identity *id, const struct label *l)
{
    return l->standing == LABEL_HAS_HISTORY && restored_is_successor(id, l->cluster) &&
           !label_names_differ(l->name_hash, id->local->cluster_name_hash) &&
           (restored_is_provisional(id->shared->cluster) || vsr_is_restoring(id->groups->at[0]));
}

bool restored_is_wanted(const struct cluster_identity *id, const struct label_notice *answer)
{
    struct swim_seed_ref seed;
    if (answer->lists_recipient || !RULE(RESTORE_NEEDS_SEAT)) return true;
    return !groups_self_votes(id->groups) &&
           swim_seed_find(id->peers->swim, answer->token, answer->addr, &seed);
}

bool restored_is_ours(const struct cluster_identity *id, struct dun_id cluster, bool member)
{
    const struct vsr *first = id->groups->at[0];
    if (shares_past(id, cluster) && cluster.hi == vsr_view(first).era &&
        cluster.hi != vsr_log_view(first).era)
        return true; /* We have voted for that era. */
    return member && restored_is_successor(id, cluster) && !id->local->state.ready &&
           !groups_self_votes(id->groups);
}
