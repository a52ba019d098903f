/* cluster/identity/identity.h: decides which cluster this peer belongs to.
 * "The id" here is the cluster id, vsr_shared.cluster. A peer has a history if it holds the state
 * of at least one group. docs/run/operations.md has the rules as an operator sees them.
 * (1) A packet of another cluster reaches neither the gossip, the groups nor an edge's session.
 * (2) A peer with a history may get a first id, and changes it only for a restore (restored.c). To
 *     join another cluster, it must start again without that history.
 * (3) A peer without a history keeps its id while it sees a peer that has a history. */
#ifndef DUN_CLUSTER_IDENTITY_IDENTITY_H
#define DUN_CLUSTER_IDENTITY_IDENTITY_H

#include "cluster/identity/join_reports.h"
#include "cluster/peers/peers.h"
#include "cluster/schedule.h"

/* Calls into SWIM that are deferred until identity_update_gossip(). */
struct gossip_updates {
    bool any;
    bool rejoin;    /* forget all members, and join as a newcomer */
    bool ask_seeds; /* ask the join addresses again */
    /* If taken_boot is not 0, a peer of another cluster with that boot id now responds at
     * taken_addr. */
    uint64_t taken_boot;
    char taken_addr[DUN_ADDR_MAX + 1];
};

/* In each *_ms field, 0 means "never". */
struct cluster_identity {
    struct local *local;
    struct effects *effects;
    struct groups *groups;
    struct vsr_shared *shared;
    struct peers *peers;
    struct schedule *schedule;

    struct gossip_updates updates;
    struct dun_id former; /* the id before the present one; it may be none */
    uint64_t started_ms;  /* of the first tick */
    uint64_t changed_ms;  /* when the id last changed */
    uint64_t backed_ms;   /* when we last knew that our cluster exists */
    uint64_t told_ms;     /* when we took the id of a cluster that was reported to exist */
    uint64_t history_ms;  /* when a peer with our cluster's history last sent us a packet */

    struct join_reports reports; /* one for each join address at which another cluster answers */
    /* Since when we have had an entry in `reports` or a `claim`; 0 if we have neither. */
    uint64_t reports_since_ms;
    uint64_t probed_ms; /* when we last asked the addresses in `reports` again */
    uint64_t asked_ms;  /* when we last asked all join addresses */
    /* The label of another cluster that has contacted us and that we might join (note_claim()). */
    struct label claim;
    uint64_t claim_ms; /* when that cluster last contacted us */

    /* The cluster may be one of two that were founded side by side; see confirm.c. */
    bool unconfirmed;
    uint32_t holder_count;
    uint64_t holders[DUN_SEEDS_MAX]; /* hashes of the other candidates that have seen it */

    /* stray.c sets the remaining fields. */
    struct other_cluster other;
    /* When the first and the last packet of the cluster in `other` arrived. */
    uint64_t other_since_ms, other_ms;
    /* This peer has a history, but its join addresses or a claim lead to another cluster. */
    bool stray;
};

/* ---- identity.c ---- */

void identity_take_id(struct cluster_identity *id, struct dun_id cluster);
/* Removes the cluster label (label.h) from *@bytes, the packet of @ev. Returns true if the rest is
 * a packet of our cluster, which the caller must process. Otherwise sets *@e to the result that
 * node_step() should return. */
bool identity_admits(struct cluster_identity *id, const struct node_event *ev,
                     struct dun_slice *bytes, dun_err *e);
void identity_tick(struct cluster_identity *id);
/* Call this after identity_tick(), and after a packet that has set updates.any. */
void identity_update_gossip(struct cluster_identity *id);
/* Returns true if a cluster is known or said to exist, but we do not see its history yet. */
bool identity_expects_history(const struct cluster_identity *id);
void identity_check(const struct cluster_identity *id);

/* Returns true if a peer with our history has sent a packet lately, whatever the gossip says. */
static inline bool identity_hears_history(const struct cluster_identity *id)
{
    return id->history_ms != 0 && id->shared->now_ms - id->history_ms < CONTACT_FRESH_MS;
}

/* Returns true if clients may read the logs: this peer has had all groups and has a cluster id, and
 * nothing suggests that another history will replace them. */
static inline bool identity_allows_reads(const struct cluster_identity *id)
{
    return id->groups->has_all && id->groups->recovered && !dun_id_is_none(id->shared->cluster) &&
           !id->stray && !id->unconfirmed && !vsr_is_fenced(id->shared) && id->shared->loss_ms == 0;
}

/* ---- confirm.c ---- */

void confirm_note_packet(struct cluster_identity *id,
                         const char *from); /* which has seen our cluster */
void confirm_tick(struct cluster_identity *id);
bool confirm_is_unrecorded(const struct cluster_identity *id); /* Any publish would record it. */

/* ---- restored.c ---- */

bool restored_is_provisional(struct dun_id cluster);
void restored_load(struct cluster_identity *id); /* Call this once the files have been read. */
/* Returns true if group 0 has just begun a restore's era here, so we must take the id *@out. */
bool restored_id_is_due(const struct cluster_identity *id, struct dun_id *out);
/* Returns true if @cluster shares our past, and has a later id. */
bool restored_is_successor(const struct cluster_identity *id, struct dun_id cluster);
/* Returns true if we wait with restored files, and the sender of @l holds a successor's history. */
bool restored_may_return(const struct cluster_identity *id, const struct label *l);
/* Returns true if @answer shows that we belong to that successor. A voter needs a free seat there.
 * Any other peer needs only a join address that leads there. */
bool restored_is_wanted(const struct cluster_identity *id, const struct label_notice *answer);
/* Returns true if we should take the id @cluster. @member says that our gossip knows its sender. */
bool restored_is_ours(const struct cluster_identity *id, struct dun_id cluster, bool member);

/* ---- stray.c ---- */

/* Records a packet of another cluster, for the status. @notice may be NULL. */
void stray_note(struct cluster_identity *id, const char *from_name, const struct label *l,
                const struct label_notice *notice);
/* Returns true if we lack a majority, and receive packets that have our cluster id but a different
 * cluster.name. */
bool stray_by_name(const struct cluster_identity *id);
void stray_tick(struct cluster_identity *id);
void stray_status(const struct cluster_identity *id, struct node_status *s);

#endif
