/* cluster/vsr/vsr_facts.c: questions about a group that any of its phases may ask. */
#include "cluster/vsr/vsr_internal.h"

bool vsr_is_member(const struct vsr *v)
{
    return vsr_has_memory(v) && replica_in(v->members, v->shared->replicas.self);
}

bool vsr_peer_has_state(const struct vsr *v, uint32_t slot)
{
    return v->peers[slot].valid && v->peers[slot].status != VSR_RECOVERING;
}

bool vsr_era_ours(const struct vsr *v)
{
    return vsr_promised(v) && vsr_view_cmp(v->proposed, v->view) == 0;
}
