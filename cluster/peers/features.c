/* cluster/peers/features.c: decides which formats may be written.
 * Why: during a rolling upgrade, a packet, an operation or a file in a new format would stop the
 * peers of the release before, or prevent a rollback.
 * There is one gate: the cluster id. A cluster that has none writes only what release 0.2.0 reads. */
#include "cluster/peers/meta.h"

/* A peer without a history claims no format. The peers around it may read less than wire version 6,
 * and release 0.2.0 would believe its claim. */
uint64_t features_agreed(const struct groups *groups)
{
    if (!dun_id_is_none(groups->shared.cluster)) return WIRE_FEATURES;
    return groups->local->state.has_history ? WIRE_FEATURES & ~(uint64_t)WIRE_CLUSTER_ID : 0;
}

/* Every peer computes the same id, so two upgrades at once need no agreement. */
struct dun_id features_upgraded_id(const struct groups *groups)
{
    uint64_t era = vsr_log_view(groups->at[0]).era;
    return (struct dun_id){era, roster_name_hash("cluster", era) | 1};
}
