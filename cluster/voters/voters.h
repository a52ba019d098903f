/* cluster/voters/voters.h: who votes: founding a cluster, and changing its voters.
 * The names in group 0 are the voters. Each primary reconfigures its group towards these names, and
 * towards the ids that the peers of these names have now.
 * (1) A peer becomes a member only when it lags by less than one pipeline.
 * (2) Group 0 takes other names only when all groups have the present ones, every newcomer holds all
 *     groups, and every voter that stays is in contact. */
#ifndef DUN_CLUSTER_VOTERS_VOTERS_H
#define DUN_CLUSTER_VOTERS_VOTERS_H

#include "cluster/identity/identity.h"

/* A change of voters that is under way; see change.c. All fields are 0 if there is none. */
struct pending_change {
    enum wire_wish type;
    struct roster names; /* the new voters, without ids */
    uint64_t from;       /* a hash of the names that they replace */
    uint64_t until_ms;   /* when the change is given up */
    bool ours;           /* the change was started at this peer */
    bool automatic;      /* the change replaces a dead voter, without an operator */
    uint32_t peer;       /* the slot of the peer that started the change, unless it is ours */
};

/* The choice of voters among candidates; see bootstrap.c. */
struct bootstrap {
    uint32_t seen;        /* the number of candidates in sight */
    struct roster choice; /* the founders that this peer would choose */
    uint64_t choice_ms;   /* when `choice` last changed */
    bool agreed;          /* bootstrap_expect candidates have made the same choice */
    uint64_t agreed_ms;   /* when enough candidates last shared our choice */
    uint64_t history_ms;  /* when we first saw a cluster; 0 if we know of none */
    uint64_t sighted_ms;  /* when we last saw that cluster */
    uint64_t spare_boot;  /* the boot of the candidate that would replace a dead voter */
    uint64_t spare_ms;    /* since when that candidate has been the best */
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

void voters_update(struct voters *voters); /* sets groups->voters, and the sets of slots */
void voters_check(const struct voters *voters);

/* ---- change.c: the operator's commands ---- */

void change_ask(struct voters *voters, const struct change *c, struct change_verdict *out);
/* Declares the state of the member @name lost for good. Errors: DUN_E_DENIED it is this peer, or no
 * member; DUN_E_CONFLICT it may still be running. */
dun_err change_forget(struct voters *voters, const char *name) DUN_MUST_USE;
void change_begin(struct voters *voters, enum wire_wish type, const struct roster *names,
                  bool automatic);
/* @f is a WISH frame. */
void change_receive(struct voters *voters, uint32_t from, const struct wire_frame *f);
void change_tick(struct voters *voters, bool heartbeat);

/* ---- reconfigure.c ---- */

/* Proposes the next members of @group, if this peer leads it and they should differ. Returns true if
 * it has; the caller then drains the group. */
bool reconfigure_group(struct voters *voters, uint32_t group);

/* ---- bootstrap.c ---- */

void bootstrap_tick(struct voters *voters);

/* ---- founding.c ---- */

void founding_tick(struct voters *voters);
void founding_draw_id(struct voters *voters, uint64_t era); /* we have founded a cluster in @era */
/* Returns true while a peer that has just started should wait before it serves. Its files may be of
 * a history that the others have left. */
bool founding_must_listen(const struct voters *voters);

#endif
