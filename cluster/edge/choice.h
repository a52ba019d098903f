/* cluster/edge/choice.h: which voter an edge uses.
 * Why rendezvous hashing: edges spread evenly without asking anybody, and those of a dead voter
 * spread over all others. The gossip may go on calling a useless voter ready, and a useful one not.
 * So the edge's own experience comes first: a reply to a probe, and a penalty for a failure.
 * A penalty only orders the voters. It never keeps an edge from the one voter that works. */
#ifndef DUN_CLUSTER_EDGE_CHOICE_H
#define DUN_CLUSTER_EDGE_CHOICE_H

#include "cluster/edge/host.h"

/* Zero-initialise to start. */
struct edge_choice {
    struct edge_experience {
        char name[DUN_NAME_MAX + 1];
        uint64_t left_ms, until_ms; /* when the edge last left the voter; the end of its penalty */
        uint64_t ready_ms;          /* when it last told a probe that it is ready; else 0 */
        uint32_t count;             /* failures in a row */
    } voters[DUN_VOTERS_MAX + 1];
};

/* The voter has failed the edge. Its penalty doubles each time. */
void edge_choice_failed(struct edge_choice *c, const char *voter, uint64_t now_ms);
/* The edge has left a voter that may not be to blame. The others are only tried first. */
void edge_choice_left(struct edge_choice *c, const char *voter, uint64_t now_ms);
void edge_choice_probed(struct edge_choice *c, const char *voter, bool ready, uint64_t now_ms);
bool edge_choice_avoids(const struct edge_choice *c, const char *voter, uint64_t now_ms);
/* Returns true if @voter has just replied that it is ready, and the edge has not just left it. */
bool edge_choice_is_proven(const struct edge_choice *c, const char *voter, uint64_t now_ms);
/* The best of @voters for the edge @self, without regard to probes; NULL if @count is 0. */
const struct edge_candidate *edge_choice_best(const struct edge_choice *c, const char *self,
                                              const struct edge_candidate *voters, uint32_t count,
                                              uint64_t now_ms);

#endif
