/* cluster/identity/identity.h: which cluster this peer belongs to.
 * The id itself is vsr_shared.cluster. docs/identity.md has the rules as an operator sees them.
 * (1) A packet of another cluster reaches neither the gossip, the groups nor an edge's session.
 * (2) A peer with a history never changes its id. It can only start again, or get a first id.
 * (3) A peer without a history keeps its id while it sees a peer that has one. */
#ifndef DUN_CLUSTER_IDENTITY_IDENTITY_H
#define DUN_CLUSTER_IDENTITY_IDENTITY_H

#include "cluster/identity/join_reports.h"
#include "cluster/peers/peers.h"
#include "cluster/schedule.h"

/* Calls into SWIM that wait for identity_update_gossip(). */
struct gossip_updates {
    bool any;
    bool rejoin;    /* forget all members, and join as a newcomer */
    bool ask_seeds; /* ask the join addresses again */
    /* If not 0, a peer of another cluster now has taken_addr, with this boot id. */
    uint64_t taken_boot;
    char taken_addr[DUN_ADDR_MAX + 1];
};

/* In the times, 0 means "never". */
struct cluster_identity {
    struct local *local;
    struct effects *effects;
    struct groups *groups;
    struct vsr_shared *shared;
    struct peers *peers;
    struct schedule *schedule;

    struct gossip_updates updates;
    struct dun_id former; /* the id before the present one; it may be none */
    uint64_t changed_ms;  /* when the id last changed */
    uint64_t backed_ms;   /* when we last knew that our cluster exists */
    uint64_t told_ms;     /* when we took an id because its cluster was said to exist */
    uint64_t history_ms;  /* when a peer with our cluster's history last sent us a packet */

    struct join_reports reports;
    uint64_t reports_since_ms; /* when `reports` or `claim` stopped being empty; 0 if both are */
    uint64_t probed_ms;        /* when we last asked the addresses in `reports` again */
    uint64_t asked_ms;         /* when we last asked all join addresses */
    struct label claim; /* a cluster that greets us as its voter, though not from a join address */
    uint64_t claim_ms;  /* when that cluster last greeted us */

    /* stray.c sets the rest. */
    struct other_cluster other;
    uint64_t other_since_ms, other_ms; /* when we first and last heard the cluster in `other` */
    bool stray; /* this peer has a history, and finds only another one at its join addresses */
};

/* ---- identity.c ---- */

void identity_take_id(struct cluster_identity *id, struct dun_id cluster);
/* Takes the label off *@bytes, which are those of @ev. Returns true if the rest is a packet of our
 * cluster. Otherwise *@e is the result of the step. */
bool identity_admits(struct cluster_identity *id, const struct node_event *ev,
                     struct dun_slice *bytes, dun_err *e);
void identity_tick(struct cluster_identity *id);
/* Carries out `updates`. Call it after identity_tick(), and after a packet that has left some. */
void identity_update_gossip(struct cluster_identity *id);
/* Returns true if a cluster is known or said to exist, but we do not see its history yet. */
bool identity_expects_history(const struct cluster_identity *id);
void identity_check(const struct cluster_identity *id);

/* Returns true if a peer with our history has sent a packet lately, whatever the gossip says. */
static inline bool identity_hears_history(const struct cluster_identity *id)
{
    return id->history_ms != 0 && id->shared->now_ms - id->history_ms < CONTACT_FRESH_MS;
}

/* Clients may read the logs once this peer has had all groups, unless another history may replace them. */
static inline bool identity_allows_reads(const struct cluster_identity *id)
{
    return id->groups->has_all && id->groups->recovered && !id->stray &&
           !vsr_is_fenced(id->shared) && id->shared->loss_ms == 0;
}

/* ---- stray.c ---- */

/* Notes a packet of another cluster. @notice may be NULL. */
void stray_note(struct cluster_identity *id, const char *from_name, const struct label *l,
                const struct label_notice *notice);
/* Returns true if only cluster.name keeps this peer from its cluster. */
bool stray_by_name(const struct cluster_identity *id);
void stray_tick(struct cluster_identity *id);
void stray_status(const struct cluster_identity *id, struct node_status *s);

/* ---- upgrade.c ---- */

void upgrade_cluster(struct cluster_identity *id, bool dry_run, struct change_verdict *out);
/* Returns false, with the refusal in @out, if the gossip shows a peer of an older release. */
bool upgrade_all_are_new(const struct peers *peers, struct change_verdict *out);

#endif
