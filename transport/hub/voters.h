/* transport/hub/voters.h: an operator's request to change the voters, and its result. */
#ifndef DUN_TRANSPORT_HUB_VOTERS_H
#define DUN_TRANSPORT_HUB_VOTERS_H

#include "cluster/change.h"

struct hub_change {
    /* CHANGE_VOTERS without names: the present voters, without @remove and with @add. */
    struct change asked;
    struct voter_names add, remove;

    /* The result. asked.names is then the whole new list, sorted. */
    struct change_verdict verdict;
    struct voter_names before;
    uint32_t groups, groups_done; /* as asked */
};

/* In any order. */
static inline bool voter_names_equal(const struct voter_names *a, const struct voter_names *b)
{
    for (uint32_t i = 0; i < a->count; i++)
        if (!voter_names_has(b, a->at[i])) return false;
    return a->count == b->count;
}

#endif
