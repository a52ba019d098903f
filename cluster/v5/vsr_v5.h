/* cluster/v5/vsr_v5.h: a group in configuration 0, under the rules of wire version 5.
 * Why: a cluster of release 0.1.0 runs by them until it is upgraded. Do not extend them.
 *
 * There the voters are the names in the configuration file, and a restarted voter is the same voter.
 * It recovers its state before it votes again (vsr_recovery.c). Quorums are crash-consistent
 * (Michael et al., Recovering Shared Objects Without Stable Storage, DISC 2017): each packet has the
 * newest boot known of each voter, frames of older boots are dropped, and vsr_peer_reset() discards
 * their votes. A voter's slot is its seat. The argument: docs/model/v5/. */
#ifndef DUN_CLUSTER_V5_VSR_V5_H
#define DUN_CLUSTER_V5_VSR_V5_H

#include "base/buf.h"
#include "cluster/wire.h"

struct vsr;
struct vsr_shared;

enum {
    VSR_SNAPSHOT_KEEP_MS = 2000, /* a snapshot that nobody has asked for lately is freed */
    VSR_V5_SNAPSHOT_BYTES_MAX = 1 << 30,
    VSR_V5_FETCH_OPS_MAX = 3072, /* release 0.1.0 cannot fetch a longer log */
};

/* The longest part of a snapshot whose fetch was interrupted. Committed state is the same in every
 * view, so the next fetch from that peer continues here. It is kept even while we fetch from other
 * peers, because views may change faster than a snapshot can be sent. */
struct vsr_broken {
    uint32_t peer;
    uint64_t snap_op, snap_total;
    struct dun_buf snap; /* empty: none */
};

/* vsr_recovery.c */
void vsr_recover_try(struct vsr *v);
void vsr_recover_again(struct vsr *v);
uint32_t vsr_vouched(const struct vsr *v); /* how many others we vouch for */
/* After the STATE of @from. true: we have no memory, and have done all that follows from it. */
bool vsr_recover_heard(struct vsr *v, uint32_t from);

/* vsr_form.c */
/* So many normal voters meet every quorum: n - quorum + 1. */
uint32_t vsr_recovery_quorum(const struct vsr *v);
/* Would a new era be one of version 5? Not if nobody has a history and all voters know version 6. */
bool vsr_form_applies(const struct vsr *v);
void vsr_form_tick(struct vsr *v);
void vsr_form_reset(struct vsr *v); /* a boot has changed: withdraws a proposal with old marks */
/* Does @from propose a view in a new era? Then a voter without memory may vote for it. */
bool vsr_form_proposal(const struct vsr *v, uint32_t from);
bool vsr_form_ours(const struct vsr *v); /* the present view is our own proposal */
/* Has every voter that is not gone voted for our proposal, knowing the present life of all others? */
bool vsr_form_whole(const struct vsr *v);
/* The number of voters with memory that we hear, ourselves included. */
uint32_t vsr_form_memory(const struct vsr *v);
/* Was the memory of @voter declared lost, with no later life known? Then its boot id is odd. */
bool vsr_gone(const struct vsr_shared *shared, uint32_t voter);
/* A mark that declares all lives up to @boot gone. It skips a random number of ids
 * (rules_mark_chance): up to 50 days' worth, and only a part of what is left. */
uint64_t vsr_mark_above(struct vsr_shared *shared, uint64_t boot);

/* vsr_snapshot_v5.c */
/* Answers the GET_STATE @q with a chunk, if the log is of no use to release 0.1.0. false: it is. */
bool vsr_snapshot_serve(struct vsr *v, uint32_t to, const struct wire_frame *q);
void vsr_snapshot_taken(struct vsr *v, uint32_t voter); /* @voter does not need ours any more */
void vsr_snapshot_drop(struct vsr *v);
bool vsr_snapshot_add(struct vsr *v, const struct wire_frame *f); /* false: it does not fit on */
void vsr_snapshot_suspend(struct vsr *v); /* the fetch stops: keeps the part that has arrived */
void vsr_snapshot_resume(struct vsr *v);  /* a fetch starts: continues that part, if it can */
void vsr_fetch_forget(struct vsr *v);     /* drops that part */

#endif
