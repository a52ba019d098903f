/* cluster/node_features.c: which formats may be written.
 * Why: during a rolling upgrade, a packet, an operation or a file in a new format would stop the
 * peers of the release before, or prevent a rollback. Every such choice is made here. */
#include "cluster/node_internal.h"

/* Every member of a cluster reads wire version 6, which includes all features that there are. Until
 * we have joined one, the peers in sight may read less, and release 0.2.0 would take our word. */
uint64_t node_features_agreed(const struct node *n)
{
    return n->state.has_history ? WIRE_FEATURES : 0;
}
