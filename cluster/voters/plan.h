/* cluster/voters/plan.h: pure functions that choose voters among candidates.
 * (1) A voter that is gone is replaced first, one at a time. Nothing else changes while one is away.
 * (2) No plan weakens the storage.
 * (3) Plans come to an end: each move between zones makes them more even. */
#ifndef DUN_CLUSTER_VOTERS_PLAN_H
#define DUN_CLUSTER_VOTERS_PLAN_H

#include "cluster/local.h"
#include "cluster/voters/intent.h"

struct storage_tally {
    uint32_t of[STORAGE_ALWAYS + 1]; /* voters, by their storage */
};

/* Is the storage that all voters have weaker @after, or that of a majority, or the strongest? */
bool storage_weakens(struct storage_tally before, struct storage_tally after);

struct plan_peer {
    const char *name;
    struct dun_slice zone; /* empty: not known */
    enum storage_mode storage;
    enum plan_presence {
        PLAN_PRESENT,
        PLAN_AWAY /* may come back */,
        PLAN_GONE
    } presence;         /* of a voter */
    uint64_t failed_ms; /* when a candidate last made no progress; 0: not lately */
    bool dismissed;     /* it may soon stop: it has reserved that, or an operator has removed it */
    bool smaller;       /* it has less memory for history than the voters */
};

struct plan_input {
    const struct plan_peer *voters, *candidates;
    uint32_t voter_count, candidate_count;
    uint32_t wanted; /* the number of voters */
    bool evens_zones;
    /* A dismissed candidate may replace a voter if no other candidate fits. This is set once a
     * voter has been silent for replace_after. */
    bool takes_dismissed;
};

struct plan {
    struct roster names; /* the next voters; empty: no change */
    enum change_cause cause;
};

struct plan plan_next(const struct plan_input *in);
/* Up to @wanted names. Peers that see the same candidates, in any order, choose the same. */
struct roster plan_founders(const struct plan_peer *candidates, uint32_t count, uint32_t wanted);

#endif
