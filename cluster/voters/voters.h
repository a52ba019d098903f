/* cluster/voters/voters.h: decides who votes: founds a cluster, and changes its voters.
 * The voters are the names of the members of group 0. A member is a name and an id, and a peer that
 * has lost its state has a new id. Each primary reconfigures its group until the members are the
 * voters, under their current ids.
 * (1) A peer becomes a member only when it lags by fewer than max_inflight operations.
 * (2) The voters change only when the previous change has reached all groups, every new voter holds
 *     all groups, and every voter that stays is in contact. An automatic replacement skips the last
 *     condition. */
#ifndef DUN_CLUSTER_VOTERS_VOTERS_H
#define DUN_CLUSTER_VOTERS_VOTERS_H

#include "cluster/identity/identity.h"

/* A change of voters that is under way; see change.c. All fields are 0 if there is none. */
struct pending_change {
    enum wire_wish type;
    struct roster names; /* the new voters, without ids */
    uint64_t from;       /* a hash of the voters' names before the change */
    uint64_t until_ms;   /* when the change expires */
    bool ours;           /* the change was started at this peer */
    bool automatic;      /* the change replaces a dead voter, without an operator */
    uint32_t peer;       /* unless `ours`, the slot of the peer that started the change */
};

/* The choice of voters among candidates, the peers that offer to vote; see bootstrap.c. */
struct bootstrap {
    uint32_t seen;        /* the number of live candidates in the gossip */
    struct roster choice; /* the founders that this peer would choose */
    uint64_t choice_ms;   /* when `choice` last changed */
    bool agreed;          /* bootstrap_expect candidates have made the same choice */
    uint64_t agreed_ms;   /* when enough candidates last shared our choice */
    uint64_t history_ms;  /* when we first saw that a cluster exists; 0 if we know of none */
    uint64_t sighted_ms;  /* when we last saw that cluster */
    uint64_t spare_boot;  /* the boot id of the candidate that would replace a dead voter */
    uint64_t spare_ms;    /* since when that candidate has been the first choice */
};

struct voters {
    struct local *local;
    struct groups *groups;
    struct vsr_shared *shared;
    struct peers *peers;
    struct cluster_identity *identity;
    struct schedule *schedule;
    const struct role_state *role;

    struct pending_change change;
    struct bootstrap bootstrap;
    uint64_t started_ms; /* when this peer first ticked its groups; 0 before that */
};

/* ---- voters.c ---- */

void voters_update(struct voters *voters); /* recomputes groups->voters and the slot masks */
void voters_check(const struct voters *voters);

/* ---- change.c: the operator's commands ---- */

void change_ask(struct voters *voters, const struct change *c, struct change_verdict *out);
/* Declares the state of the member @name lost for good.
 * Errors: DUN_E_DENIED if @name is this peer or is not a member; DUN_E_CONFLICT if the member may
 * still be running. */
dun_err change_forget(struct voters *voters, const char *name) DUN_MUST_USE;
void change_begin(struct voters *voters, enum wire_wish type, const struct roster *names,
                  bool automatic);
void change_receive(struct voters *voters, uint32_t from, const struct wire_frame *f);
void change_tick(struct voters *voters, bool heartbeat);

/* ---- reconfigure.c ---- */

/* Proposes new members for @group, if this peer is its primary and the members should change.
 * Returns true if it made a proposal; the caller must then call node_drain(). */
bool reconfigure_group(struct voters *voters, uint32_t group);

/* ---- bootstrap.c ---- */

void bootstrap_tick(struct voters *voters);

/* ---- founding.c ---- */

void founding_tick(struct voters *voters);
/* Gives the cluster that we have just founded its id, which is @era and a random number. */
void founding_draw_id(struct voters *voters, uint64_t era);
/* Returns true while clients must wait after a start: until the other peers' packets arrive, we
 * cannot know whether they have abandoned the history in our files. */
bool founding_must_listen(const struct voters *voters);

#endif
