/* cluster/peers/quorum.h: how many candidates must take part in a founding.
 * Why: candidates have no list of each other, but two sets that each hold a majority of the join
 * addresses overlap. An address at which no peer answers may hide a candidate, so it counts as
 * one. */
#ifndef DUN_CLUSTER_PEERS_QUORUM_H
#define DUN_CLUSTER_PEERS_QUORUM_H

#include "cluster/peers/peers.h"

/* What the gossip shows of the live peers, with ourselves. */
struct quorum {
    uint32_t seen;     /* the candidates */
    uint32_t possible; /* the candidates that the join addresses may have */
    uint32_t silent;   /* the join addresses without a live peer */
    /* The peer at the lowest join address, or "". Of two equal halves, its half may count as a
     * majority. */
    const char *first;
    bool any_ready, any_initiates;
};

struct quorum quorum_survey(const struct peers *peers); /* valid until the gossip changes */

static inline uint32_t quorum_majority(const struct quorum *q, bool wins_tie)
{
    return wins_tie ? (q->possible + 1) / 2 : q->possible / 2 + 1;
}

/* The value of bootstrap_expect, also if that is `auto`. */
uint32_t quorum_size(const struct peers *peers, const struct quorum *q, bool wins_tie);

#endif
