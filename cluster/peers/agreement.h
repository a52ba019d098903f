/* cluster/peers/agreement.h: whether this peer accepts the tokens and keys that the voters accept.
 * Why: a peer that does not would look healthy to a balancer, and refuse every client.
 * The check must never cause an outage itself:
 * (1) A peer is measured only against a majority of voters that agree. One of those always passes.
 * (2) A voter fails only if it has no credentials. One with other values may be the first of a
 *     rolling restart that replaces them.
 * (3) A peer that has been ready fails only after a delay, and while at least half of the peers of
 *     its role pass and are ready. */
#ifndef DUN_CLUSTER_PEERS_AGREEMENT_H
#define DUN_CLUSTER_PEERS_AGREEMENT_H

#include "cluster/peers/peers.h"

/* Zero-initialise to start. */
struct agreement {
    uint64_t changes; /* swim_changes() at the last survey */
    struct voter_names voters;
    uint64_t survey_ms;
    bool unfit; /* this peer refuses what the voters accept, so it must not become one */
    uint64_t
        dispensable_ms; /* since when it has failed while others could take its clients; or 0 */
    struct credentials_status status;
};

void agreement_tick(struct agreement *a, const struct peers *peers,
                    const struct voter_names *voters);
/* Fills in @s->credentials. If @s->code is empty and this peer fails, sets the code and the reason. */
void agreement_status(const struct agreement *a, const struct peers *peers, struct node_status *s);
/* Returns true if the peer @name refuses what the voters accept. A new candidate is in the gossip
 * before it can know that of itself. Only for a peer that holds the groups. */
bool agreement_is_unfit(const struct peers *peers, const char *name);

#endif
