/* cluster/replicas.h: the peers that hold the groups, voters and learners, as this peer numbers them.
 * Why: each group has its own members, but contact and flow control are per peer. A slot indexes
 * the tables of both, and means nothing to another peer. */
#ifndef DUN_CLUSTER_REPLICAS_H
#define DUN_CLUSTER_REPLICAS_H

#include "base/id.h"
#include "base/limits.h"

enum {
    REPLICA_NONE = DUN_REPLICAS_MAX,     /* a slot whose peer is never heard */
    REPLICA_SLOTS = DUN_REPLICAS_MAX + 1 /* the size of a table by slot */
};
_Static_assert(REPLICA_SLOTS <= 64, "a set of slots is a word");

struct replicas {
    uint32_t count; /* no slot from here on is used */
    uint32_t self;
    uint64_t used;  /* a bit for each */
    uint64_t added; /* the same for those that the node has not looked up in the gossip yet */
    struct dun_id ids[REPLICA_SLOTS];            /* of the peer that now answers; none: not known */
    uint32_t tags[REPLICA_SLOTS];                /* a hash that stands for the name in packets */
    char names[REPLICA_SLOTS][DUN_NAME_MAX + 1]; /* "": free */
};

static inline uint64_t replica_bit(uint32_t slot)
{
    return (uint64_t)1 << slot;
}

static inline bool replica_in(uint64_t set, uint32_t slot)
{
    return (set >> slot & 1) != 0;
}

static inline void replica_put(uint64_t *set, uint32_t slot, bool in)
{
    *set = in ? *set | replica_bit(slot) : *set & ~replica_bit(slot);
}

static inline uint32_t replica_count(uint64_t set)
{
    return (uint32_t)__builtin_popcountll(set);
}

uint32_t replicas_find(const struct replicas *r, const char *name); /* or REPLICA_NONE */
/* The slot of @name, a new one if need be. REPLICA_NONE: all are used. */
uint32_t replicas_add(struct replicas *r, const char *name);
void replicas_remove(struct replicas *r, uint32_t slot);

#endif
