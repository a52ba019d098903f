/* transport/status/member.h: the peers of the cluster, as gossip describes them. */
#ifndef DUN_TRANSPORT_STATUS_MEMBER_H
#define DUN_TRANSPORT_STATUS_MEMBER_H

#include "cluster/swim/swim.h"

struct hub_member {
    char name[DUN_NAME_MAX + 1];
    char client_addr[DUN_ADDR_MAX + 1], gossip_addr[DUN_ADDR_MAX + 1];
    char zone[DUN_ZONE_MAX + 1];
    char version[DUN_NAME_MAX + 1];
    uint32_t level_max; /* see node_meta_level_max() */
    enum swim_state state;
    bool voter, learner, edge; /* at most one; none: it serves no clients of this cluster */
    bool ready;                /* false also if it does not say */
    bool drained, stopping;    /* with either, it wants no clients */
    uint32_t restarts;         /* how many earlier boots of it this peer has known */
    /* It has died or become unready, but may keep its clients until this monotonic time; or 0. */
    uint64_t lingers_until_ms;
    uint64_t boot;
    uint64_t namespaces; /* see node_meta_namespaces() */
};

/* Totals over the members, so that a query need not walk them. */
struct hub_member_totals {
    uint32_t replicas;         /* live voters and learners */
    uint32_t edges;            /* live edges */
    uint64_t ready_sum;        /* of dun_name_hash(), over the live edges that are ready */
    uint64_t lingers_until_ms; /* the latest of all members */
    uint16_t replica_at[DUN_REPLICAS_MAX]; /* indexes of the replicas among the members */
};

/* Is it alive, and may it have clients? */
static inline bool hub_member_live(const struct hub_member *m)
{
    return (m->voter || m->learner || m->edge) &&
           (m->state == SWIM_ALIVE || m->state == SWIM_SUSPECT);
}

static inline bool hub_member_takes_clients(const struct hub_member *m)
{
    return hub_member_live(m) && m->ready && !m->drained && !m->stopping;
}

/* "voter", "learner", "edge" or "none". */
const char *hub_member_role(const struct hub_member *m);
/* @sorted is sorted by name. NULL: none has this name. */
const struct hub_member *hub_member_find(const struct hub_member *sorted, uint32_t count,
                                         struct dun_slice name);
/* Returns lingers_until_ms for @m, which was @before (NULL: unknown). @until_ms is the value for a
 * peer that fails now. @was_ready: this peer was ready so far, so its view could be trusted. */
uint64_t hub_member_lingers(const struct hub_member *m, const struct hub_member *before,
                            bool was_ready, uint64_t until_ms);
struct hub_member_totals hub_member_totals(const struct hub_member *members, uint32_t count);

#endif
