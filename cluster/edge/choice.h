/* cluster/edge/choice.h: which voter an edge uses.
 * Why rendezvous hashing: edges spread evenly without asking anybody, and those of a dead voter
 * spread over all others. A voter that has failed an edge is passed over for a while, longer each
 * time, because the gossip may go on calling it ready. */
#ifndef DUN_CLUSTER_EDGE_CHOICE_H
#define DUN_CLUSTER_EDGE_CHOICE_H

#include "cluster/edge/host.h"

/* Zero-initialise to start. */
struct edge_choice {
    struct edge_failure {
        char name[DUN_NAME_MAX + 1];
        uint64_t until_ms;
        uint32_t count;
    } failures[DUN_VOTERS_MAX + 1];
};

void edge_choice_failed(struct edge_choice *c, const char *voter, uint64_t now_ms);
bool edge_choice_avoids(const struct edge_choice *c, const char *voter, uint64_t now_ms);
/* The best of @voters for the edge @self; NULL if @count is 0. */
const struct edge_candidate *edge_choice_best(const struct edge_choice *c, const char *self,
                                              const struct edge_candidate *voters, uint32_t count,
                                              uint64_t now_ms);

#endif
