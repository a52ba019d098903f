/* cluster/node_features.c: which formats all voters read.
 * Why: during a rolling upgrade, an operation in a new format would stop the older voters. A voter
 * that is down counts with what it last announced. If we never saw it, as after our own restart, we
 * take the word of the voters that did. */
#include "cluster/node_internal.h"

void node_features_learn(struct node *n, uint32_t voter, const struct node_state *state)
{
    struct node_peer *p = &n->peers[voter];
    p->features_known = true;
    p->features = state->features;
    p->agreed = state->agreed;
}

bool node_any_lacks(const struct node *n, enum wire_feature feature)
{
    for (uint32_t i = 0; !n->state.sealed && i < n->shared.listed.count; i++)
        if (n->peers[i].features_known && (n->peers[i].features & feature) != feature) return true;
    return false;
}

uint64_t node_features_agreed(const struct node *n)
{
    uint64_t common = n->state.features, vouched = 0;
    bool all_known = true;
    if (n->state.sealed) return common; /* version 6 includes all that there are */
    for (uint32_t i = 0; i < n->shared.listed.count; i++) {
        const struct node_peer *p = &n->peers[i];
        if (i == n->shared.replicas.self) continue;
        all_known = all_known && p->features_known;
        if (!p->features_known) continue;
        common &= p->features;
        vouched |= p->agreed;
    }
    return all_known ? common : common & vouched;
}
