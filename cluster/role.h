/* cluster/role.h: whether a peer replicates the groups, and whether its clients read a cache.
 *
 *     EDGE --> CATCHING_UP <--> PROMOTING --> REPLICA
 *      ^         |    ^                        ^   |
 *      |         v    |                        |   v
 *      +---- RETIRING +----------------------- DEMOTING
 *
 * A peer that has never been ready has no clients to move, and skips the steps in between.
 * This file only decides. node_role.c gathers the input and carries out the action.
 * (1) Clients switch between cache and groups only when both are at the same positions. So no
 *     commit is reported twice, and none is left out.
 * (2) A peer that drops its groups takes a new id. */
#ifndef DUN_CLUSTER_ROLE_H
#define DUN_CLUSTER_ROLE_H

#include <stdbool.h>
#include <stdint.h>

enum role {
    ROLE_EDGE,        /* has no groups; a voter fills its cache */
    ROLE_CATCHING_UP, /* replicates the groups, while a voter fills its cache */
    ROLE_PROMOTING,   /* votes; fills its cache from its own groups until the cache catches up */
    ROLE_REPLICA,     /* a voter or learner whose clients read the groups */
    ROLE_DEMOTING,    /* a replica that is no longer needed, and fills a cache from its groups */
    ROLE_RETIRING,    /* an edge that keeps its groups and id while a primary may need them */
    ROLE_COUNT
};

struct role_state {
    enum role role;    /* after the start, only role_step() changes it */
    uint64_t since_ms; /* when the role last changed */
};

struct role_input {
    enum {
        ROLE_EV_TICK,
        ROLE_EV_WANTED, /* the cluster wants this peer as a voter */
        ROLE_EV_LEVEL   /* the cache has caught up with this peer's own groups */
    } event;
    uint64_t now_ms;
    bool was_ready; /* this peer has been ready, so it may have clients */
    /* Only ROLE_EV_TICK uses the remaining fields. */
    bool spare;     /* nobody has needed this peer's groups for a while */
    bool can_vote;  /* this peer is a ready voter, and a member of every group */
    bool replaced;  /* the cache needs no local group: another peer fills it, or all are empty */
    bool forgotten; /* this peer has been retiring for longer than any primary waits for it */
};

enum role_action {
    ROLE_ILLEGAL, /* marks the moves that do not exist; it is never returned */
    ROLE_NO_ACTION,
    ROLE_JOIN_GROUPS,    /* begin to replicate */
    ROLE_OPEN_CACHE,     /* ask the workers to open their channels in the cache */
    ROLE_CLOSE_CACHE,    /* close the cache's channels again */
    ROLE_SWITCH_READERS, /* switch the clients from the cache to the groups, or back */
    ROLE_LEAVE_GROUPS,   /* stop replicating */
    ROLE_DROP_GROUPS
};

enum role_action role_step(struct role_state *r, const struct role_input *in);

static inline bool role_replicates(const struct role_state *r)
{
    return r->role != ROLE_EDGE && r->role != ROLE_RETIRING;
}

static inline bool role_reads_cache(const struct role_state *r)
{
    return r->role != ROLE_REPLICA && r->role != ROLE_DEMOTING;
}

#endif
