/* transport/hub/bus/router.h: routes the bus between edges and the peers that replicate.
 * Why: an edge talks only to its voter, so a message travels edge, voter, voter, edge at the
 * most. Peers that replicate reach each other directly.
 *
 * A message for all goes to every such peer. Which edges get it depends on its type, so that a
 * voter's work does not grow with the square of their number:
 *
 *   joins, leaves, questions about a channel   edges that have the channel open
 *   other questions                            all edges
 *   the report and the clock of a voter        the edges of that voter and of the others
 *   the census, reports of edges, the rest     no edge
 *
 * (1) A worker sees the name of the peer that wrote a message, whichever way it came.
 * (2) No message is passed on twice in the same direction, so none can circle.
 * (3) A voter that passes a question to its edges first sends the asker a receipt: which edges it
 *     asked, and a checksum of all its edges. See presence/gather.h.
 * Sans-I/O; it runs in the core. */
#ifndef DUN_TRANSPORT_HUB_BUS_ROUTER_H
#define DUN_TRANSPORT_HUB_BUS_ROUTER_H

#include "cluster/edge/edge.h"
#include "transport/hub/bus/bus.h"
#include "transport/status/member.h"

enum {
    ROUTER_NO_WORKER = UINT16_MAX,
    /* A question's number has the attempt in its top bits. A repeat is for edges only, and for all. */
    ROUTER_ATTEMPT_SHIFT = 56
};

/* Sending may lose the message. */
struct router_ops {
    void *ctx;
    void (*to_replicas)(void *ctx, const char *name, struct dun_slice bytes); /* NULL: all others */
    void (*to_session)(void *ctx, const char *edge, struct dun_slice bytes);  /* NULL: our voter */
    void (*to_workers)(void *ctx, const char *from, struct dun_slice bytes, uint32_t except_worker);
    /* As node_edges(). */
    uint32_t (*edges)(void *ctx, struct dun_slice channel, struct edge_attached *out, uint32_t max);
    /* May an edge have subscribers of @channel without its voter's knowledge? */
    bool (*is_fed)(void *ctx, struct dun_slice channel);
};

struct router {
    struct router_ops ops;
    const char *name;
    /* The caller keeps these up to date. */
    bool is_edge;
    bool knows_edges; /* the status that the workers read shows one */
    const struct hub_member *members;
    uint32_t member_count;
    struct edge_attached found[DUN_PEERS_MAX];
    char (*names)[DUN_NAME_MAX + 1]; /* copies of those, which outlast a send */
    uint32_t names_max;
};

/* A message from this peer's @worker, for the peer @to or (NULL) for all. */
void router_send(struct router *t, const char *to, struct dun_slice bytes, uint32_t worker);
/* A message from the peer @from. Malformed ones are dropped. */
void router_receive(struct router *t, const char *from, enum edge_hop hop, struct dun_slice bytes);
void router_deinit(struct router *t);

#endif
