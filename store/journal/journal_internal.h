/* store/journal/journal_internal.h: the state of a journal, shared by store/journal*.c only. */
#ifndef DUN_STORE_JOURNAL_JOURNAL_INTERNAL_H
#define DUN_STORE_JOURNAL_JOURNAL_INTERNAL_H

#include "store/journal/journal.h"
#include "store/stream.h"

enum { JOURNAL_ENTRY_OVERHEAD = 16 }; /* counted for an operation beside its bytes */

/* Operations first to head of a group, in a ring. Empty: first == head + 1. */
struct journal_tail {
    struct journal_entry *slots;
    uint64_t capacity; /* 0 or a power of two */
    uint64_t first, head;
    uint64_t bytes;
};

struct journal_snapshot {
    uint64_t number; /* 0: none, the group begins empty */
    uint64_t op, checksum, bytes;
    uint64_t messages; /* that the group retained when the snapshot began */
};

struct journal_group {
    struct journal_tail tail; /* what is uncommitted, not in the log, or needed by a snapshot */
    uint64_t commit, clock_ms;
    int64_t lag_ms;
    uint64_t before_ms; /* as in struct journal_found */
    struct dun_buf state;

    /* What the log has, with the batch in flight. */
    struct journal_snapshot snapshot;
    uint64_t base_segment; /* with the group's last BASE record */
    uint64_t logged_head, logged_commit;
    uint64_t logged_clock_ms; /* as in the last COMMIT record, */
    int64_t logged_lag_ms;    /* like this */
    uint64_t logged_messages; /* how many the store held then */
    uint64_t backlog_bytes;   /* of the operations after logged_head */
    bool base_due, cut_due, state_due;

    bool stale; /* the log cannot follow the group, which needs a snapshot */

    bool changed, changed_in_flight; /* in another way than by appending */
    uint64_t durable_head, head_in_flight;
};

/* A snapshot that the log does not refer to yet. */
struct journal_writer {
    enum {
        JOURNAL_WRITER_IDLE,
        JOURNAL_WRITER_WRITES,
        JOURNAL_WRITER_ENDED /* its last operations are in a batch, or performed */
    } phase;
    struct store_stream_out *stream; /* while it writes */
    struct journal *journal;
    enum journal_lane lane;
    uint32_t group;
    struct journal_snapshot made;
    uint64_t next_op, synced_bytes, begun_wall_ms;
    struct dun_buf blank; /* the last operation, if its data was left out */
};

struct journal_lane_state {
    struct journal_batch batch;
    uint32_t capacity;
    bool in_flight;
};

struct journal_files {
    struct journal_file *at;
    uint32_t count;
};

struct journal_segment {
    uint64_t bytes, wall_ms;
};

struct journal {
    struct journal_config config;
    uint32_t group_count;
    struct dun_id id;
    struct dun_id cluster, logged_cluster;
    bool seed;
    struct journal_group *groups;
    /* A bit for each group that the next write of the log visits, and that the last one visited. */
    uint64_t touched[DUN_GROUPS_MAX / 64], visited[DUN_GROUPS_MAX / 64];
    uint32_t stale_count;
    uint64_t backlog_bytes, tail_bytes; /* of all groups */

    /* Segments first_segment and on. The last one is written to, unless @roll. */
    struct journal_segment *segments;
    uint32_t segment_count;
    uint64_t first_segment, log_bytes, chain;
    uint64_t zeroed_to; /* the last segment is filled with zeros up to here */
    bool roll;
    uint64_t last_batch, last_snapshot;
    uint32_t next_slot;
    bool has_head;
    uint64_t compact_below; /* snapshots are being made to remove the segments before this */

    /* A stale group does not wait for the snapshot of a large one that only saves space. */
    struct journal_writer urgent, compacting;
    uint64_t logged_since_step; /* bytes, since `compacting` last wrote */
    /* Files that only an older head needs: until the next write of the head, the one in flight, or no
     * longer. */
    struct journal_files garbage, garbage_in_flight, removable;

    /* The files are set aside once at most. Only a group that is still as it was read from them can be
     * discarded, so the first time keeps all such groups. */
    bool aside_asked;
    const char *aside_reason; /* not NULL: the next write of the log sets them aside first */
    /* The steps by which lower settings have the files set aside. Each takes one write of the log. */
    enum {
        JOURNAL_SPARE_NONE,
        JOURNAL_SPARE_FLUSH, /* the files lack the last commits */
        JOURNAL_SPARE_DUE,
        JOURNAL_SPARE_IN_FLIGHT
    } spare;
    /* Damaged files are being replaced. The new snapshots keep their temporary names until all are
     * written, so a start that is interrupted leaves nothing that the next one would keep. */
    bool repairing;

    bool rewrite_due;       /* files were lost; a new log begins after the batch in flight */
    uint64_t free_bytes;    /* on the disk; UINT64_MAX: not known */
    bool has_shrunk;        /* a compaction for lack of room has begun since the start */
    bool compaction_wanted; /* see journal_compact_soon() */

    bool starting, stopping, stopped;
    bool log_due, commit_due;
    bool complete, complete_in_flight; /* as the files say; as they will */
    struct journal_lane_state lanes[JOURNAL_LANES];
    bool log_in_flight; /* the batch in the log's lane has more than snapshots */
    uint64_t taken_ms, logged_ms, batch_ms;
    uint64_t logged_expired; /* store.expired at the last write of the log */
    uint64_t written_bytes, batches, snapshots;
};

/* journal_tail.c */
struct journal_entry journal_tail_at(const struct journal_tail *t, uint64_t op);
void journal_tail_append(struct journal_tail *t, struct journal_entry e); /* takes the reference */
void journal_tail_truncate(struct journal_tail *t, uint64_t head);
void journal_tail_drop_before(struct journal_tail *t, uint64_t first);
void journal_tail_reset(struct journal_tail *t, uint64_t head); /* also frees it */

/* journal.c */
struct journal *journal_create(const struct journal_config *c);
/* Adds to the next batch of @lane, and takes the reference to io.bytes. */
void journal_add_to_lane(struct journal *j, enum journal_lane lane, struct journal_io io);
/* The same for the log's lane. */
void journal_add_io(struct journal *j, enum journal_io_type type, struct journal_file file,
                    uint64_t offset, struct dun_blob *bytes);
void journal_files_add(struct journal_files *files, struct journal_file file);
void journal_add_garbage(struct journal *j, struct journal_file file);
void journal_add_segment(struct journal *j, struct journal_segment s);
void journal_set_stale(struct journal *j, uint32_t group, bool stale);
/* The next batch begins the group anew in the log, from @snapshot. The tail must reach back to it. */
void journal_rebase(struct journal *j, uint32_t group, struct journal_snapshot snapshot);
void journal_set_aside(struct journal *j, const char *reason);
void journal_trim(struct journal *j, uint32_t group);
void journal_writer_abort(struct journal_writer *w);
bool journal_will_be_complete(const struct journal *j);
/* @op as it may be written; in @blank if its data must stay in memory. */
struct dun_slice journal_persistable(const struct dun_blob *op, struct dun_buf *blank);

/* Returns the group, for a change that the log may have to record. */
static inline struct journal_group *journal_touch(struct journal *j, uint32_t group)
{
    j->touched[group / 64] |= (uint64_t)1 << group % 64;
    return &j->groups[group];
}

static inline struct journal_file journal_snapshot_file(uint32_t group, uint64_t number)
{
    return (struct journal_file){.kind = JOURNAL_SNAPSHOT, .group = group, .number = number};
}

static inline struct journal_file journal_segment_file(uint64_t number)
{
    return (struct journal_file){.kind = JOURNAL_SEGMENT, .number = number};
}

static inline uint64_t journal_last_segment(const struct journal *j)
{
    return j->first_segment + j->segment_count - 1;
}

/* journal_snapshot.c */
/* For the log's lane: a step of the snapshots that stale groups need, and the next move of a compaction. */
bool journal_lag_has_moved(const struct journal_group *g); /* since the last COMMIT record */
bool journal_snapshots_due(const struct journal *j, uint64_t wall_ms);
void journal_snapshots_write(struct journal *j, uint64_t wall_ms);
bool journal_compacts_in(const struct journal *j, enum journal_lane lane); /* with more to write */
void journal_compaction_write(struct journal *j); /* a step of `compacting`, into its lane */

#endif
