/* cluster/peers/features.c: which formats may be written.
 * Why: during a rolling upgrade, a packet, an operation or a file in a new format would stop the
 * peers of the release before, or prevent a rollback.
 * There is one gate: the cluster id. A cluster that has none writes only what release 0.2.0 reads. */
#include "cluster/node_internal.h"

/* Until we have joined a cluster, the peers in sight may read less than wire version 6, and release
 * 0.2.0 would take our word. */
uint64_t node_features_agreed(const struct node *n)
{
    if (!dun_id_is_none(n->shared.cluster)) return WIRE_FEATURES;
    return n->state.has_history ? WIRE_FEATURES & ~(uint64_t)WIRE_CLUSTER_ID : 0;
}

/* Every peer computes the same one, so two upgrades at once need no agreement. */
struct dun_id node_features_upgraded_id(const struct node *n)
{
    uint64_t era = vsr_log_view(n->groups[0]).era;
    return (struct dun_id){era, roster_name_hash("cluster", era) | 1};
}
