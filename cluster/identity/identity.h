/* cluster/identity/identity.h: which cluster a node belongs to, for cluster/node*.c only.
 * The id itself is vsr_shared.cluster. docs/identity.md has the rules as an operator sees them.
 * (1) A packet of another cluster reaches neither the gossip, the groups nor an edge's session.
 * (2) A node with a history never changes its id. It can only start again, or get a first id.
 * (3) A node without one keeps its id while it sees a peer that has one. */
#ifndef DUN_CLUSTER_NODE_IDENTITY_H
#define DUN_CLUSTER_NODE_IDENTITY_H

#include "cluster/identity/join_reports.h"
#include "cluster/node.h"

/* What the gossip has to do after a call. */
struct identity_orders {
    bool any;
    bool start_again; /* as a newcomer, without the members that it knows */
    bool ask_seeds;
    uint64_t taken_boot; /* not 0: as in swim_address_taken() */
    char taken_addr[DUN_ADDR_MAX + 1];
};

struct node_identity {
    struct identity_orders orders;
    uint64_t name_hash;
    struct dun_id former; /* the id before the present one, which may be none; see changed_ms */
    uint64_t changed_ms;  /* when the id last changed; 0: never */
    uint64_t backed_ms;   /* when we last knew that our cluster exists; 0: never */
    uint64_t told_ms;     /* when we took an id because its cluster was said to exist */
    uint64_t history_ms;  /* of the last packet of ours from a peer that has a history */

    struct join_reports reports;
    uint64_t reports_since_ms; /* since when there has been a report or a claim; 0: there is none */
    uint64_t probed_ms, asked_ms;
    /* A cluster that greets us as its voter, though it may be at none of our join addresses. */
    struct label claim;
    uint64_t claim_ms;

    struct other_cluster other;
    uint64_t other_since_ms, other_ms;
    bool stray; /* as in struct identity_status */
};

/* node_identity.c */
void node_identity_set(struct node *n, struct dun_id cluster);
/* Takes the label off *@bytes, which are those of @ev. true: the rest is a packet of our cluster.
 * Else *@e is the result of the step. */
bool node_identity_admits(struct node *n, const struct node_event *ev, struct dun_slice *bytes,
                          dun_err *e);
bool node_identity_admits_member(void *node, struct dun_slice meta); /* swim_config.admits */
void node_identity_tick(struct node *n);
/* Is a cluster known or said to exist, whose history we do not see yet? */
bool node_identity_expects_history(const struct node *n);

/* node_stray.c */
void node_stray_note(
    struct node *n, const char *from_name, const struct label *l,
    const struct label_notice *notice);               /* of another cluster; @notice may be NULL */
bool node_stray_expects_others(const struct node *n); /* our file is not that of a single voter */
bool node_stray_by_name(const struct node *n); /* only cluster.name keeps it from its cluster */
void node_stray_tick(struct node *n);
void node_stray_status(const struct node *n, struct node_status *s);
uint64_t node_stray_messages(const struct node *n); /* retained; 0 if none is a user's */

#endif
