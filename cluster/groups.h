/* cluster/groups.h: the replication groups of one peer (vsr/), and the state that they share.
 * (1) voter_slots is a subset of member_slots, and member_slots is a subset of wanted_slots.
 * (2) A flush visits only the groups that groups_touch() has marked since the last flush. */
#ifndef DUN_CLUSTER_GROUPS_H
#define DUN_CLUSTER_GROUPS_H

#include "cluster/local.h"
#include "cluster/vsr/vsr.h"

struct groups {
    const struct local *local;
    struct vsr_shared shared; /* what all groups use, such as the time, logger and store */
    struct vsr **at;
    uint32_t count;

    /* voters_update() derives these from the groups' configurations. A slot is this peer's index
     * for a replica (replicas.h), and the *_slots fields have one bit for each slot. */
    struct roster voters;      /* the names of the voters; empty if they are not known */
    uint64_t voter_slots;      /* the slots of the voters */
    uint64_t member_slots;     /* the voters, and the members of any group */
    uint64_t wanted_slots;     /* the members, and the peers that a pending change would add */
    uint64_t reconfigurations; /* the counter shared.seals when voters_update() last ran */
    bool has_all;              /* this peer has had the state of every group */

    /* The start is complete: all groups have been in VSR_NORMAL at once. If this peer is a voter,
     * it was also a member of every group then. */
    bool recovered;
    uint32_t foreign; /* the slot of a peer with an unrelated history, or REPLICA_NONE */

    uint32_t recorded_level; /* the format level in the record of group 0; 0 if it has none */
    uint32_t gossiped_level; /* the highest format level that another live peer announces */

    uint64_t batch_since_ms; /* when the disk got the log's batch that it works on; 0: none */
    uint64_t batch_ms;       /* what the last one took */

    uint64_t touched[DUN_GROUPS_MAX / 64]; /* a bit for each group; see (2) */
    uint32_t first;                        /* the group where the next flush begins; it rotates */
    bool flushed_fresh[REPLICA_SLOTS];     /* shared.fresh at the last flush */
    uint64_t forms_logged, reforms_logged; /* shared.forms and shared.reforms when last logged */
};

void groups_init(struct groups *groups, const struct local *local);
void groups_deinit(struct groups *groups);
void groups_drop(struct groups *groups); /* replaces all groups by empty ones, and takes a new id */
void groups_check(const struct groups *groups);

/* Returns the present time, but never 0, for a field in which 0 means "never". */
static inline uint64_t groups_stamp(const struct groups *groups)
{
    return groups->shared.now_ms == 0 ? 1 : groups->shared.now_ms;
}

/* Returns true if this peer has the state of some group. It does so as soon as a packet has brought
 * that state, whereas peer_state.has_history is not set until voters_update() runs. */
static inline bool groups_have_history(const struct groups *groups)
{
    return groups->local->state.has_history || groups->reconfigurations != groups->shared.seals;
}

/* The format level of this peer's own history. A peer that only remembers a cluster id has none. */
uint32_t groups_own_level(const struct groups *groups);
/* The cluster's format level. An edge knows it only from the gossip. */
uint32_t groups_level(const struct groups *groups);

static inline bool groups_self_votes(const struct groups *groups)
{
    return replica_in(groups->voter_slots, groups->shared.replicas.self);
}

static inline bool groups_is_busy(const struct vsr *v)
{
    return vsr_moving(v) || vsr_head(v) != vsr_commit(v) || vsr_fetching(v);
}

static inline void groups_touch(struct groups *groups, uint32_t group)
{
    groups->touched[group / 64] |= (uint64_t)1 << group % 64;
}

void groups_touch_all(struct groups *groups);
/* Moves the touched groups to @out, from `first` on and wrapping around. Returns their number. */
uint32_t groups_take_touched(struct groups *groups, uint32_t out[DUN_GROUPS_MAX]);

uint32_t groups_with_state(const struct groups *groups);
/* Counts the groups whose members have exactly these names. */
uint32_t groups_with_names(const struct groups *groups, const struct roster *names);
/* Returns a slot bit for each missing peer. Some group needs that peer to begin a new era. */
uint64_t groups_missing(const struct groups *groups);
/* Counts all retained messages, internal ones too, but returns 0 if no user's channel has any. */
uint64_t groups_user_messages(const struct groups *groups);
/* Updates `foreign`. If the cluster has continued with another history, sets shared.diverged, which
 * makes this peer restart without its state. */
void groups_check_eras(struct groups *groups);
/* Logs one line for all groups that have formed since the last call. */
void groups_log_forming(struct groups *groups);

/* ---- groups_disk.c; only the first three functions may be called without a data directory ---- */

/* Loads the groups from the data directory, if there is one.
 * Errors: DUN_E_CONFIG; @why names the group that cannot be read. */
dun_err groups_disk_load(struct groups *groups, char *why, size_t why_size) DUN_MUST_USE;
/* How long publishes wait for our disk: the time of the last batch, or the age of the present one. */
uint64_t groups_disk_wait_ms(const struct groups *groups);
/* For how long the disk has hung, if that keeps this peer from taking publishes. Otherwise 0. */
uint64_t groups_disk_hung_ms(const struct groups *groups);
void groups_disk_begin(struct groups *groups);         /* sets timers at the node's first step */
void groups_disk_update(struct groups *groups);        /* reports all changes to the journal */
bool groups_disk_settled(const struct groups *groups); /* no view change still needs a disk sync */
/* Sets those of @batches, by lane, in which the journal is due to write. */
void groups_disk_flush(struct groups *groups, const struct journal_batch *batches[JOURNAL_LANES]);
/* The batch in @lane was performed. @woken: as in journal_done(). */
void groups_disk_done(struct groups *groups, enum journal_lane lane,
                      uint64_t woken[DUN_GROUPS_MAX / 64]);

#endif
