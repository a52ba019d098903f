/* cluster/peers/features.c: decides which formats may be written.
 * Why: during a rolling upgrade, a packet, an operation or a file in a new format would stop the
 * peers of the previous release, or prevent a rollback.
 * The cluster id alone enables the new formats. A cluster without an id writes only what release
 * 0.2.0 reads. */
#include "cluster/peers/meta.h"

/* Returns 0 if we have neither a cluster id nor any group's state, as others may not read even wire
 * version 6. We gossip the result, and release 0.2.0 would assume that all voters support it. */
uint64_t features_agreed(const struct groups *groups)
{
    if (!dun_id_is_none(groups->shared.cluster)) return WIRE_FEATURES;
    return groups->local->state.has_history ? WIRE_FEATURES & ~(uint64_t)WIRE_CLUSTER_ID : 0;
}

/* Every peer computes the same id, so two concurrent upgrade commands cannot conflict. */
struct dun_id features_upgraded_id(const struct groups *groups)
{
    uint64_t era = vsr_log_view(groups->at[0]).era;
    return (struct dun_id){era, roster_name_hash("cluster", era) | 1};
}
