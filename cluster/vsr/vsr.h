/* cluster/vsr/vsr.h: Viewstamped Replication of one group.
 * Source: Liskov, Cowling, Viewstamped Replication Revisited (2012), "VRR".
 *
 *   RECOVERING --a copy of another peer's state, or a new era--> NORMAL
 *   NORMAL ----a SEAL, or a copy of a newer configuration-----> NORMAL
 *   NORMAL ----doubt about the primary, or a higher view------> VIEW_CHANGE
 *   VIEW_CHANGE --quorum of votes (primary) or state----------> NORMAL
 *   VIEW_CHANGE --higher view---------------------------------> VIEW_CHANGE
 *
 * A view is (era, configuration, number). A configuration is one set of members (vsr_seal.c). A peer
 * that follows the log and is no member is a learner: it counts in no quorum. An era is one unbroken
 * history: a new one begins when a majority of the members has lost its memory (vsr_era.c).
 *
 * Where this differs from VRR, and why it is as safe:
 * - STARTVIEWCHANGE and DOVIEWCHANGE are one message, the STATE frame with
 *   status VIEW_CHANGE. It carries the highest view that its sender knows, and it
 *   is a vote for that view: from then on the sender accepts nothing of a lower
 *   one. STATE is repeated, so no vote is lost for long.
 * - Votes carry no log. The new primary fetches the chosen log from the voter that
 *   has it. That log cannot change while its owner stays in the view change.
 * - A backup enters a view (log_view = view, status NORMAL) only once it holds
 *   that view's whole starting log, put together aside (vsr_fetch) and swapped
 *   in at once, so a half-fetched log never votes.
 * - With a quorum of two, a backup that appends an operation in NORMAL status
 *   knows of two copies, the primary's and its own, so it commits at once. With
 *   data directories it does so when both are synced.
 * - There is no recovery. A peer that has lost its memory has a new id, learns, and becomes a member
 *   by a SEAL.
 */
#ifndef DUN_CLUSTER_VSR_VSR_H
#define DUN_CLUSTER_VSR_VSR_H

#include "base/list.h"
#include "base/log.h"
#include "base/prng.h"
#include "cluster/outbox.h"
#include "cluster/pauses.h"
#include "cluster/replicas.h"
#include "cluster/roster.h"
#include "cluster/vsr/gather.h"
#include "cluster/vsr/walls.h"
#include "cluster/wire.h"
#include "store/journal/journal.h"
#include "store/store.h"

/* An operation that a group has applied to the store. */
struct vsr_applied {
    uint32_t group;
    uint64_t op;
    struct store_result result; /* with a reference to its msg */
};

/* What may be founded where nobody has a history. */
enum vsr_founding {
    VSR_FOUNDS_NOTHING, /* we may not have heard all that have one */
    VSR_FOUNDS_CLUSTER, /* all groups, by the vote of group 0 */
    VSR_FOUNDS_GROUPS   /* each by its own vote */
};

/* A cluster has been founded with this peer as a member. */
struct vsr_founded {
    struct roster members; /* empty: there is nothing to do */
    uint64_t era;
    bool by_us; /* then it has no id yet */
};

/* The first entries of the PREPARE that is being handled. A backup decodes them to validate them, and
 * without a disk it usually applies them in the same call. They borrow from the packet. */
enum { VSR_DECODED_MAX = 8 };
struct vsr_decoded {
    uint64_t first_op;
    uint32_t count; /* so many are known to equal the log's operations; 0 between calls */
    struct store_op ops[VSR_DECODED_MAX];
};

/* What the groups of one node share. The node owns it and keeps the first part up to date. */
struct vsr_shared {
    struct replicas replicas;
    struct roster founders; /* the names that found a group of which nobody has a history */
    struct roster forced;   /* if not empty: the operator's names for a new era */
    enum vsr_founding founding;
    bool first_is_restoring;  /* vsr_is_restoring() of group 0, which the others wait for */
    struct dun_id cluster;    /* see identity.h; none: eras of unrelated histories may meet */
    uint64_t given_up;        /* slots whose memory the operator has declared lost */
    uint64_t answering;       /* slots whose present id has lately answered a packet of ours */
    uint64_t broken;          /* slots whose link broke, and that have not been heard since */
    uint64_t awaited;         /* slots that others hear, and that we have had no time to meet */
    uint64_t others_draining; /* slots whose last packet said that they are stopping */
    uint64_t now_ms, wall_ms;
    struct walls walls; /* ours too */
    struct pauses pauses;
    uint64_t boots[REPLICA_SLOTS]; /* newest known of each replica, and our own */
    bool fresh[REPLICA_SLOTS];     /* we received a packet of that boot lately */
    bool usable[REPLICA_SLOTS];    /* it hears us too, is linked, and in contact with a majority */
    uint64_t hears[REPLICA_SLOTS]; /* the slots that it hears */
    /* The slots that it finds usable, and its own if it is in contact with a majority. 0 if we
     * do not hear it. */
    uint64_t reaches[REPLICA_SLOTS];
    bool contact;           /* a majority hears us, and we hear it */
    uint64_t round_trip_ms; /* the worst lately, to any usable voter */
    /* Of the packet being read: */
    uint64_t echo_ms;      /* it was sent after this time by our clock; 0: nothing known */
    uint64_t sent_wall_ms; /* by the wall clock of its sender */
    bool majority;         /* its sender is in contact with a majority */
    bool draining;
    bool together;         /* one voter should lead all groups; see (4) of vsr_handover.c */
    uint32_t max_inflight; /* operations of a group that are prepared and not yet committed */
    /* The logs of all groups have one budget; a voter that needs more gets a snapshot. A log is
     * trimmed for it only down to its share, log_bytes_max. */
    uint64_t log_budget, log_bytes_max;
    struct store *store;
    struct journal *journal; /* NULL: there is no data directory */
    uint64_t sync_ms;        /* the longest that a batch of it took lately */
    struct gather gather;    /* for its next batch */
    uint64_t quorum_disk_ms; /* the quickest majority of the voters needs so long for a batch */
    uint64_t slow_disks;     /* slots, ours too, that should lead no group because of their disk */
    uint64_t hung_disks;     /* slots, ours too, that still send packets but can store nothing */
    uint64_t hold_less;      /* slots, ours too, that retain less history than most voters */
    struct dun_prng prng;
    const struct dun_log *log;

    /* The groups write the rest. */
    bool has_view;  /* some group has entered a view, or voted for one */
    uint64_t seals; /* configurations entered */
    bool diverged;  /* the cluster has gone on with another history: the peer must start again */
    struct vsr_founded founded; /* the node calls vsr_found() for each group, and empties it */
    uint64_t restored_era;      /* group 0 has just begun it from a restore; the node clears it */
    uint64_t fenced_ms;         /* when we last heard a member of an era that prevails; 0: never */
    char fenced_by[DUN_NAME_MAX + 1];
    bool fenced_as_replaced; /* that era is an earlier one, whose voters have replaced ours */
    bool restore_overruled;  /* the log has said so */
    uint64_t loss_ms; /* when a group last found that it differs from its cluster; 0: none has */
    struct wire_frame scratch;              /* for writing frames with entries: 24 KiB */
    struct dun_list streams[REPLICA_SLOTS]; /* of all groups to each voter; see vsr_stream.h */
    uint64_t stream_id;                     /* the last one given */
    uint64_t snapshot_bytes;                /* encoded or read so far */
    uint64_t log_bytes;                     /* of all groups */
    uint64_t recovering_ms[REPLICA_SLOTS];  /* when it last said that a group has no state */
    uint64_t view_changes, transfers, snapshots_in, snapshots_out, ops_committed;
    uint64_t forms;   /* groups started empty under us */
    uint64_t reforms; /* groups started from a surviving log under us: a possible loss */
    /* Effects. The node carries them out, in order, and removes them after each call into a group.
     * One call applies a bounded number of operations. A snapshot that replaced the group's
     * state appears as an operation whose result only says `resync`. */
    struct outbox outbox;
    struct vsr_applied *applied;
    uint32_t applied_count, applied_cap;

    struct vsr_decoded decoded;
};

/* The time since @since_ms in which we ran. Every timeout that blames another peer uses it. */
static inline uint64_t vsr_waited_ms(const struct vsr_shared *shared, uint64_t since_ms)
{
    return pauses_ran_ms(&shared->pauses, since_ms, shared->now_ms);
}

enum {
    VSR_PATIENCE_MS_MAX = 5000,
    VSR_FENCE_MS = 30000, /* an earlier era serves again if the operator stops the later one */
    VSR_ERA_LOW_BITS = 18 /* an era is a time in milliseconds, followed by so many random bits */
};

static inline uint64_t vsr_era_ms(uint64_t era)
{
    return era >> VSR_ERA_LOW_BITS;
}

/* Has this peer stopped, because another era of its cluster prevails? */
static inline bool vsr_is_fenced(const struct vsr_shared *shared)
{
    return shared->fenced_ms != 0 && vsr_waited_ms(shared, shared->fenced_ms) < VSR_FENCE_MS;
}

/* How long to wait for a peer whose answers have taken up to @round_trip_ms. */
static inline uint64_t vsr_patience_ms(uint64_t round_trip_ms, uint64_t least_ms)
{
    uint64_t ms = 4 * round_trip_ms < VSR_PATIENCE_MS_MAX ? 4 * round_trip_ms : VSR_PATIENCE_MS_MAX;
    return ms > least_ms ? ms : least_ms;
}

void vsr_shared_deinit(struct vsr_shared *shared);
/* Writes the next chunks of all groups' snapshots. Call it last in a flush: they take the room that
 * is left. */
void vsr_streams_flush(struct vsr_shared *shared);

struct vsr; /* one group */

/* @shared outlives the group. */
struct vsr *vsr_create(struct vsr_shared *shared, uint32_t group);
void vsr_destroy(struct vsr *v); /* NULL is fine */

/* ---- events ---- */

/* A frame from the slot @from under its newest boot, addressed to our present boot.
 * Errors: DUN_E_MALFORMED (an operation in it does not decode, or a number is out of range). */
dun_err vsr_recv(struct vsr *v, uint32_t from, const struct wire_frame *f) DUN_MUST_USE;
/* Primary: takes an operation (a reference of its own). VRR section 4.1.
 * Errors: DUN_E_NOTPRIMARY, DUN_E_OVERLOADED; nothing taken. */
dun_err vsr_submit(struct vsr *v, struct dun_blob *op) DUN_MUST_USE;
dun_err vsr_submit_copy(struct vsr *v, struct dun_slice op) DUN_MUST_USE; /* the same for bytes */
/* Primary: proposes @to as the next members. Until that commits, the group takes no operation.
 * Errors, nothing done: as vsr_submit(); DUN_E_UNREADY: fewer than a quorum of @to keep up. */
dun_err vsr_seal(struct vsr *v, const struct roster *to) DUN_MUST_USE;
/* Enters the first view of the cluster, unless the group has state, or has voted for an era that
 * continues one. */
void vsr_found(struct vsr *v, const struct roster *members);
void vsr_tick(struct vsr *v);
void vsr_flush(struct vsr *v); /* writes PREPAREs, acknowledgements and STATE to the outbox */
/* @slot has another boot or id, or is free. */
void vsr_peer_reset(struct vsr *v, uint32_t slot);
/* @slot has sent a HELLO, as it does on a new connection. Its last frames may be lost. */
void vsr_peer_greeted(struct vsr *v, uint32_t slot);
void vsr_members_match(struct vsr *v); /* the id of a slot has become known */
/* Send STATE of this group at the next flush. */
void vsr_announce(struct vsr *v);
/* Primary: starts to hand the group over if another peer should lead it. false: we keep it. */
bool vsr_handover(struct vsr *v);

/* ---- only with a journal (vsr_disk.c) ---- */

/* Takes what was read from the files. Errors: DUN_E_MALFORMED. */
dun_err vsr_disk_load(struct vsr *v) DUN_MUST_USE;
void vsr_disk_begin(struct vsr *v);  /* at the first step, which tells the time */
void vsr_disk_note(struct vsr *v);   /* tells the journal what has changed */
void vsr_disk_synced(struct vsr *v); /* more of the group is on the disk */

/* ---- queries ---- */

enum vsr_status vsr_status(const struct vsr *v);
struct vsr_view vsr_view(const struct vsr *v);
struct vsr_view vsr_log_view(const struct vsr *v); /* the last view that it entered */
uint64_t vsr_head(const struct vsr *v);            /* last operation in the log */
uint64_t vsr_commit(const struct vsr *v);          /* last operation applied */
uint32_t vsr_primary(const struct vsr *v);         /* a slot; REPLICA_NONE: its id is not heard */
bool vsr_is_primary(const struct vsr *v);          /* NORMAL and us */
bool vsr_moving(const struct vsr *v);              /* the view is about to change */
bool vsr_fetching(const struct vsr *v); /* it lacks operations and asks another peer for them */
/* Slots, a bit each, that a new era has waited for during the last @for_ms or longer. */
uint64_t vsr_missing(const struct vsr *v, uint64_t for_ms);
/* The highest request of the origin with that id, up to @max, that is in the log and not applied
 * yet. 0: none. */
uint64_t vsr_last_request(const struct vsr *v, uint64_t origin_id, uint64_t max);
bool vsr_has_unapplied(const struct vsr *v, enum store_op_type type);
/* Primary: for how long its oldest uncommitted operation has waited in this view; 0: none does. */
uint64_t vsr_backlog_ms(const struct vsr *v);
/* When the group's history began, since 1970. 0: it has none. */
uint64_t vsr_era_began_ms(const struct vsr *v);
/* The group's clock. It goes at the pace of monotonic clocks, whatever any wall clock does, so ages
 * measured by it are true on every peer and across failovers. */
uint64_t vsr_clock(const struct vsr *v);
struct walls_span vsr_walls(const struct vsr *v); /* of its voters */
/* Does our log hold everything that was committed until a moment ago? A backup knows it from a live
 * primary, and the primary from a quorum. If not, *@since_ms is when it last did. */
bool vsr_current(const struct vsr *v, uint64_t *since_ms);
/* The members of our log's configuration; without state, those that we are about to copy. */
const struct roster *vsr_roster(const struct vsr *v);
uint64_t vsr_seats(const struct vsr *v);   /* the slots of their names */
uint64_t vsr_members(const struct vsr *v); /* those of them whose present id is a member */
bool vsr_sealing(const struct vsr *v);     /* the log ends in a SEAL that is not applied */
bool vsr_is_member(const struct vsr *v);
uint32_t vsr_members_usable(const struct vsr *v); /* that could vote now, ourselves included */
bool vsr_peer_has_state(const struct vsr *v, uint32_t slot);
/* Primary: is @slot in our view, and less than one pipeline behind? */
bool vsr_peer_keeps_up(const struct vsr *v, uint32_t slot);
/* Primary: does @slot keep up, and has it stored the log up to @op? */
bool vsr_peer_holds(const struct vsr *v, uint32_t slot, uint64_t op);
/* A quorum of the members has entered our configuration, and no peer in contact has an older one. */
bool vsr_known_to_all(const struct vsr *v);
/* The slot of a peer whose files the group cannot use until the operator makes it a voter by force
 * (vsr_seed.c). REPLICA_NONE: there is none. */
uint32_t vsr_stranded_seed(const struct vsr *v);
/* The slots of the voters whose newer history keeps a restore waiting (vsr_restore.c). */
uint64_t vsr_restore_blockers(const struct vsr *v);
bool vsr_is_restoring(const struct vsr *v); /* its restored files wait for their era */
bool vsr_outdated(const struct vsr *v);     /* we have heard of a newer configuration */
bool vsr_works(const struct vsr *v);        /* it is current, and has not lost its quorum */
/* Fewer than a quorum of its members are left, so only a new era can follow. */
bool vsr_era_lost(const struct vsr *v);
/* It has, or may have, committed what its cluster lacks, and the epoch has not changed for that yet. */
bool vsr_holds_loss(const struct vsr *v);
/* The group goes on without us, and only a new id can join it. */
bool vsr_outcast(const struct vsr *v);
/* The slot of a peer with an unrelated history that works; REPLICA_NONE: none. */
uint32_t vsr_foreign(const struct vsr *v);
void vsr_check(const struct vsr *v); /* asserts the invariants of vsr_internal.h */

#endif
