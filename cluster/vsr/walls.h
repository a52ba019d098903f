/* cluster/vsr/walls.h: what the wall clocks of the replicas show, and what a quorum of them agrees on.
 * Why: any one of them may be wrong. But while most are right, each quorum has a right one. */
#ifndef DUN_CLUSTER_VSR_WALLS_H
#define DUN_CLUSTER_VSR_WALLS_H

#include "cluster/replicas.h"

/* A clock that has fallen silent still counts, and runs on by our monotonic one. */
struct walls {
    uint64_t known; /* the slots that have bounds */
    /* The bounds of a wall clock, minus our monotonic time. */
    int64_t least_ms[REPLICA_SLOTS], most_ms[REPLICA_SLOTS];
};

/* The wall clock of @slot showed @wall_ms at some time from @since_ms to @now_ms. */
void walls_note(struct walls *w, uint32_t slot, uint64_t wall_ms, uint64_t since_ms,
                uint64_t now_ms);

/* If most clocks are right, the true time lies between these. Both are 0 if too few are known. */
struct walls_span {
    uint64_t reached_ms;    /* the latest time that a quorum has reached */
    uint64_t not_passed_ms; /* the earliest time that a quorum has not passed */
};
struct walls_span walls_of_quorum(const struct walls *w, uint64_t slots, uint32_t quorum,
                                  uint64_t now_ms);

#endif
