/* cluster/node_features.c: which formats all voters read.
 * Why: during a rolling upgrade, an operation in a new format would stop the older voters. A voter
 * that is down counts with what it last announced. If we never saw it, as after our own restart, we
 * take the word of the voters that did. */
#include "cluster/node_internal.h"

void node_features_learn(struct node *n, uint32_t voter, const struct node_state *state)
{
    struct node_voter *p = &n->voters[voter];
    p->features_known = true;
    p->features = state->features;
    p->agreed = state->agreed;
}

bool node_any_lacks(const struct node *n, enum wire_feature feature)
{
    for (uint32_t i = 0; i < n->shared.roster.count; i++)
        if (n->voters[i].features_known && (n->voters[i].features & feature) != feature)
            return true;
    return false;
}

uint64_t node_features_agreed(const struct node *n)
{
    uint64_t common = n->state.features, vouched = 0;
    bool all_known = true;
    for (uint32_t i = 0; i < n->shared.roster.count; i++) {
        const struct node_voter *p = &n->voters[i];
        if (i == n->shared.roster.self) continue;
        all_known = all_known && p->features_known;
        if (!p->features_known) continue;
        common &= p->features;
        vouched |= p->agreed;
    }
    return all_known ? common : common & vouched;
}
