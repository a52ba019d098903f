/* cluster/node_edge.h: the node's part in edges, for cluster/node*.c only.
 * Two things change apart from each other: whether the node holds the groups, and whether its
 * clients read them or the cache.
 *
 *   an edge    --wanted as a voter-->  learns beside its cache  --votes-->  a voter
 *   a voter  --no longer needed-->  fills its cache from its groups  --drops them-->  an edge
 *
 * (1) Readers change sides only while the node is its own voter and has sent itself everything. So
 *     both sides are at the same positions, and no commit is reported twice or never.
 * (2) A node that drops its groups takes a new id. */
#ifndef DUN_CLUSTER_NODE_EDGE_H
#define DUN_CLUSTER_NODE_EDGE_H

#include "cluster/edge/client.h"
#include "cluster/edge/server.h"
#include "cluster/node.h"
#include "cluster/vsr/vsr.h"

struct node_edge {
    struct edge_host host;
    struct dun_prng prng;
    struct edge_client *client;
    struct edge_server *server;
    struct dun_slist to_self; /* packets between the two */

    bool dormant;       /* it takes no part in replication */
    uint64_t silent_ms; /* since when it is dormant but still has its groups; 0: not */
    bool cached;        /* as in struct edge_status, like the next */
    uint64_t turn;
    bool opened;          /* EDGE_OPENED has come in this turn */
    bool promoting;       /* its session is with itself, so that readers can change sides */
    uint64_t needed_ms;   /* when its groups last were */
    uint64_t promoted_ms; /* 0: never */
    uint64_t edges_ms;    /* when the gossip last showed an edge; 0: never */
    uint64_t spoke_ms;    /* a ready voter's last gossip packet, while we were not ready */
    struct vsr_view views[DUN_GROUPS_MAX]; /* that our edges know of */

    /* An operator's question that our voter answers. */
    struct change asked;
    struct change_verdict verdict;
    uint64_t asked_number, asked_ms;
    bool answered;
};

/* node_edge.c: events */
void node_edge_init(struct node *n);
void node_edge_deinit(struct node *n);
void node_edge_step(struct node *n); /* before each event */
dun_err node_edge_packet(struct node *n, const char *from_name, uint64_t from_boot,
                         struct dun_slice bytes) DUN_MUST_USE;
dun_err node_edge_request(struct node *n, const struct edge_request *r) DUN_MUST_USE;
dun_err node_edge_cast(struct node *n, const struct node_event *ev) DUN_MUST_USE;
/* As node_change(). Errors: DUN_E_MORE our voter has been asked; ask us again in a moment. */
dun_err node_edge_change(struct node *n, const struct change *c,
                         struct change_verdict *out) DUN_MUST_USE;
void node_edge_link_lost(struct node *n, const char *addr);
/* true: the node's own clients hear of it from the cache. */
bool node_edge_applied(struct node *n, const struct vsr_applied *a);
void node_edge_refused(struct node *n, const struct wire_frame *f);
void node_edge_group(struct node *n, uint32_t group); /* it may have a new view */
void node_edge_tick(struct node *n);
void node_edge_flush_first(struct node *n); /* before the groups: what leads to operations */
void node_edge_flush_last(struct node *n);

/* node_role.c: which of the two it is */
void node_role_init(struct node *n);  /* before the gossip begins */
void node_role_start(struct node *n); /* when both ends exist */
void node_role_tick(struct node *n);
void node_role_switch(struct node *n); /* after a flush */
/* For a replication packet. false: the node holds no groups, and is not asked to. */
bool node_role_hears(struct node *n, struct dun_slice packet);
void node_role_gossip(struct node *n, const char *from_name);
/* Changes the status of the groups into that of the node. */
void node_role_status(const struct node *n, struct node_status *s);

#endif
