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
#include "cluster/voters/intent.h"
#include "cluster/voters/plan.h"

enum { VOTERS_LEASE_MS = 1000 }; /* how long a WIRE_WISH holds */

/* A change of voters that group 0 has not made yet; see pending.c. All 0 if there is none. */
struct pending_change {
    enum wire_wish type;
    enum change_cause cause;
    struct roster names;       /* the new voters, without ids */
    uint64_t from;             /* a hash of the voters' names before the change */
    uint64_t until_ms;         /* when the change expires */
    uint64_t id;               /* 0 for a forced change, which is not recorded */
    uint64_t op;               /* the log of group 0 has its record by this operation */
    bool ours;                 /* this peer has to repeat it to the others */
    char by[DUN_NAME_MAX + 1]; /* the peer at which it began */
};

/* How far the change that is under way has come; see progress.c. */
struct progress {
    uint64_t target;   /* a hash of the new voters; 0: no change is under way */
    uint32_t steps;    /* the most groups that have been copied or changed */
    uint64_t step_ms;  /* when `steps` last rose */
    uint64_t moved_ms; /* the same, or when a new voter was last copying */
    uint64_t alive_ms; /* when all new voters were last alive */
};

enum { AUTOPILOT_FAILURES = 32 };

struct autopilot {
    struct candidate_failure {
        uint64_t name_hash, at_ms;
    } failures[AUTOPILOT_FAILURES];
    uint64_t plan_hash, plan_ms; /* the next voters, and since when they have been the plan */
};

/* This peer as a future voter; see seat.c. */
struct seat {
    uint64_t started_ms;
    uint64_t copied_bytes, copied_ms; /* the last sample of vsr_shared.snapshot_bytes */
};

/* The choice of voters among candidates, the peers that offer to vote; see bootstrap.c. */
struct bootstrap {
    uint32_t seen, needed; /* the live candidates in the gossip, and the size of their quorum */
    struct roster choice;  /* the founders that this peer would choose */
    uint64_t choice_ms;    /* when `choice` last changed */
    bool agreed;           /* a quorum of candidates has made the same choice */
    uint64_t agreed_ms;    /* when enough candidates last shared our choice */
    uint64_t history_ms;   /* when we first saw that a cluster exists; 0 if we know of none */
    uint64_t sighted_ms;   /* when we last saw that cluster */
    bool knows_voters;     /* this peer is an edge, and a voter has told it their names */
};

/* `dunlin cluster init`; see init.c. */
struct init {
    uint64_t gossip_until_ms; /* this peer has accepted it */
    uint64_t force_until_ms;  /* this peer has accepted it, or seen a peer that has */
};

struct voters {
    struct local *local;
    struct groups *groups;
    struct vsr_shared *shared;
    struct peers *peers;
    struct cluster_identity *identity;
    struct schedule *schedule;
    const struct role_state *role;

    struct intent intent; /* as group 0 has it */
    struct pending_change change;
    struct pending_change request; /* what this peer asks the primary of group 0 to record */
    struct past_voters seen;       /* the voters that this peer has known since its start */
    struct progress progress;
    struct autopilot autopilot;
    struct seat seat;
    struct bootstrap bootstrap;
    struct init init;
    uint64_t level_until_ms; /* until when this peer asks for the newest format level */
    uint64_t started_ms;     /* when this peer first ticked its groups; 0 before that */
};

static inline uint64_t voters_hash(const struct voters *voters, const struct roster *names)
{
    return roster_hash(names, voters->groups->count);
}

/* ---- voters.c ---- */

void voters_update(struct voters *voters); /* recomputes groups->voters and the slot masks */
/* Takes a WIRE_WISH, WIRE_INTENT or WIRE_LEVEL. The caller must then call node_drain(). */
void voters_receive(struct voters *voters, uint32_t from, const struct wire_frame *f);
void voters_check(const struct voters *voters);

/* ---- change.c: the operator's commands ---- */

void change_ask(struct voters *voters, const struct change *c, struct change_verdict *out);

/* ---- forget.c: voters that are gone for good ---- */

void forget_ask(struct voters *voters, const char *name, struct change_verdict *out);
void forget_tick(struct voters *voters, bool heartbeat);

/* ---- pending.c: the change that is under way ---- */

void pending_refresh(struct voters *voters); /* reads the record of group 0 */
/* The change that is under way, or that this peer has just asked for; NULL if there is none. */
const struct pending_change *pending_change(const struct voters *voters);
/* Have the voters changed since the change @id was accepted? */
bool pending_is_overtaken(const struct voters *voters, uint64_t id);
/* Begins an operator's change. Returns its id, which is @id unless that is 0. */
uint64_t pending_begin(struct voters *voters, enum wire_wish type, const struct roster *names,
                       uint64_t id);
void pending_cancel(struct voters *voters);
void pending_send_wish(struct voters *voters, enum wire_wish type, uint64_t from,
                       const struct roster *names);
/* After each of the rest, the caller must call node_drain(). */
void pending_receive(struct voters *voters, uint32_t from, const struct wire_frame *f);
void pending_tick(struct voters *voters, bool heartbeat);
/* For the primary of group 0. These do nothing while it cannot write the record. */
bool pending_begin_automatic(struct voters *voters, const struct plan *plan);
void pending_abandon(struct voters *voters, const char *why);
void pending_record_count(struct voters *voters, uint32_t count);
void pending_record_level(struct voters *voters, uint32_t level);

/* ---- level.c: the format level ---- */

void level_ask(struct voters *voters, bool dry_run, struct change_verdict *out);
/* Returns true if all live peers know @level. Otherwise writes the refusal to @out. */
bool level_is_known_to_all(const struct peers *peers, uint32_t level, struct change_verdict *out);
/* After these two, the caller must call node_drain(). */
void level_receive(struct voters *voters, uint64_t level);
void level_tick(struct voters *voters); /* with each heartbeat */

/* ---- progress.c ---- */

void progress_tick(struct voters *voters);
uint64_t progress_stalled_ms(const struct voters *voters);
void progress_describe(const struct voters *voters, struct change_progress *out);

/* ---- survey.c: questions about the voters ---- */

bool survey_has_majority(const struct voters *voters);
/* Do all groups have the voters of group 0, and do all peers in contact know it? */
bool survey_is_settled(const struct voters *voters);
uint32_t survey_groups_held(const struct voters *voters, const char *name);
/* The number of voters that the files of all voters ask for; 0 if they differ. */
uint32_t survey_wanted_count(const struct voters *voters);
enum storage_mode survey_storage_of(const struct voters *voters, const char *name);
struct storage_tally survey_storage(const struct voters *voters, const struct roster *names);
/* Is @name known to have less store.max_memory than at least half of the present voters? */
bool survey_is_smaller(const struct voters *voters, const char *name);
/* Returns the live candidates that do not vote. The caller frees them, before the gossip changes. */
struct plan_peer *survey_candidates(const struct voters *voters, uint32_t *count);

/* ---- autopilot.c ---- */

void autopilot_tick(struct voters *voters); /* the caller must then call node_drain() */

/* ---- seat.c ---- */

void seat_tick(struct voters *voters);
/* Returns true, and writes s->reason, if this peer is a new candidate that has to wait. */
bool seat_is_open(const struct voters *voters, struct node_status *s);

/* ---- reconfigure.c ---- */

/* Proposes new members for @group, if this peer is its primary and the members should change.
 * Returns true if it made a proposal; the caller must then call node_drain(). */
bool reconfigure_group(struct voters *voters, uint32_t group);

/* ---- bootstrap.c ---- */

void bootstrap_tick(struct voters *voters);

/* ---- init.c ---- */

void init_ask(struct voters *voters, bool dry_run, struct change_verdict *out);
void init_tick(struct voters *voters);
bool init_is_in_force(const struct voters *voters);
bool init_is_awaited(const struct voters *voters); /* this candidate founds nothing until then */

/* ---- founding.c ---- */

void founding_tick(struct voters *voters);
/* Gives the cluster that we have just founded its id, which begins with @era. */
void founding_draw_id(struct voters *voters, uint64_t era);
/* Returns true while clients must wait after a start: until the other peers' packets arrive, we
 * cannot know whether they have abandoned the history in our files. */
bool founding_must_listen(const struct voters *voters);

#endif
