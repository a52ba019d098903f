/* cluster/node_internal.h: the parts of a node, for cluster/node*.c only.
 * No part calls the node, and no two parts call each other; cluster/README.md shows their order.
 * After each call that may reach a group, the node calls node_drain(). */
#ifndef DUN_CLUSTER_NODE_INTERNAL_H
#define DUN_CLUSTER_NODE_INTERNAL_H

#include "cluster/casts.h"
#include "cluster/edge/server.h"
#include "cluster/peers/agreement.h"
#include "cluster/publish/submit.h"
#include "cluster/service.h"
#include "cluster/voters/voters.h"

/* Both ends of an edge's session. `client` fills this peer's cache from one voter; during a change
 * of role, that voter is this peer itself. `server` serves the edges attached to this peer. */
struct node_edge {
    struct edge_host host;
    struct dun_prng prng;
    struct edge_client *client;
    struct edge_server *server;
    bool unfinished;          /* the last flush has left work for the next step */
    uint32_t first_group;     /* whose publishes go to the voter first */
    struct dun_slist to_self; /* packets between our own client and server */
    /* When this peer last saw an edge in the gossip, or was changing its own role; 0 if long ago.
     * For EDGES_MS after that time, `server` keeps recent messages for edges that may attach. */
    uint64_t edges_ms;
    /* The last view of each group that we reported to our edges. */
    struct vsr_view views[DUN_GROUPS_MAX];

    /* State for changes of role (node_role.c). A turn is one period in which the cache is used. */
    uint64_t turn;        /* the random id of the present turn; 0 in ROLE_REPLICA */
    bool opened;          /* in this turn, the workers have opened all their channels */
    uint64_t needed_ms;   /* when the cluster last needed this peer's copies of the groups */
    uint64_t echo_ms;     /* while it is being demoted: when a replica last heard this peer */
    uint64_t promoted_ms; /* when our clients last switched to the groups; 0 if never */

    /* An operator's change that this edge has passed on to its voter. */
    struct change asked;
    /* The request number of `asked`, and when it was sent (0 once its verdict was returned). */
    uint64_t asked_number, asked_ms;
    bool answered; /* `verdict` holds the voter's response to `asked` */
    struct change_verdict verdict;
};

/* The cleanup of the groups that this peer leads. */
struct node_drops {
    bool due[DUN_GROUPS_MAX], any_due;
    uint64_t last_op[DUN_GROUPS_MAX]; /* the last DROP that it has proposed */
};

struct node {
    struct local local;
    struct schedule schedule;
    struct role_state role;
    struct effects effects;
    struct groups groups;
    struct peers peers;
    struct cluster_identity identity;
    struct retention retention;
    struct node_drops drops;
    struct admit admit;
    struct submits submits;
    struct voters voters;
    struct node_edge edge;
    struct service service;
    struct agreement agreement;
    struct casts casts;
    struct wire_frame frame; /* the frame being decoded, which is too large for the stack */
};

static inline uint64_t node_now_ms(const struct node *n)
{
    return n->groups.shared.now_ms;
}

/* ---- node_groups.c: events for the groups ---- */

/* Carries out what the last call into a group has asked for: sends full packets, reports applied
 * operations, and starts all groups if a cluster has just been founded. */
void node_drain(struct node *n);
/* Reports the messages with skip_history that @group has passed by a snapshot, or by its files. */
void node_report_skipped(struct node *n, uint32_t group);
/* Handles NODE_EV_SUBMIT; node_step() lists the errors. */
dun_err node_groups_submit(struct node *n, const struct node_event *ev) DUN_MUST_USE;
dun_err node_groups_packet(struct node *n, const char *from_name, uint64_t from_boot,
                           struct dun_slice bytes) DUN_MUST_USE;
void node_groups_link_lost(struct node *n, const char *addr);
void node_groups_synced(struct node *n, enum journal_lane lane);
void node_groups_tick(struct node *n);
void node_groups_flush(struct node *n);

/* ---- node_status.c ---- */

/* Fills @s from this peer's own groups, even if its clients read the cache. */
void node_status_of_groups(const struct node *n, struct node_status *s);

/* ---- node_time.c ---- */

uint64_t node_voters_time_ms(const struct node *n); /* the time of day by their wall clocks */
void node_time_tick(struct node *n, const struct node_status *status);

/* ---- node_edge.c: events for both ends of a session ---- */

void node_edge_init(struct node *n);
void node_edge_deinit(struct node *n);
void node_edge_step(struct node *n); /* call it before each event */
dun_err node_edge_packet(struct node *n, const char *from_name, uint64_t from_boot,
                         struct dun_slice bytes) DUN_MUST_USE;
dun_err node_edge_request(struct node *n, const struct edge_request *r) DUN_MUST_USE;
dun_err node_edge_cast(struct node *n, const struct node_event *ev) DUN_MUST_USE;
/* Passes an operator's change on to this edge's voter, and writes the verdict to @out.
 * Errors: DUN_E_MORE if there is no verdict yet; repeat the call in a moment. */
dun_err node_edge_change(struct node *n, const struct change *c,
                         struct change_verdict *out) DUN_MUST_USE;
void node_edge_tick(struct node *n);
/* Sends the edge client's output, and submits the read barriers that our edges wait for. Call it
 * before the groups are flushed, because it may add operations to them. */
void node_edge_flush_first(struct node *n);
/* Sends the edge server's output. Call it after the groups are flushed. */
void node_edge_flush_last(struct node *n);

/* ---- node_role.c: carries out changes of role ---- */

void node_role_init(struct node *n);   /* call it before the gossip begins */
void node_role_start(struct node *n);  /* call it after node_edge_init() */
void node_role_wanted(struct node *n); /* the cluster wants this peer as a voter */
void node_role_tick(struct node *n);
void node_role_flush(struct node *n);

#endif
