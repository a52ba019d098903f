/* store/journal/journal.h: the replicated groups of a peer in a data directory.
 * Why: with it, history survives a stop of all peers. It decides one thing for replication: whether
 * the peer keeps its id. Files that may be incomplete are only a seed, under a new id.
 * Sans-I/O: it reads through a table at the start, and then hands out batches of file operations.
 *
 * All groups share one log, so one sync serves them all. A batch is synced, then its end is written
 * to the head file and synced, and only then it counts. So bad bytes after that end are a torn
 * write, and before it they are damage (Alagappan et al., Protocol-Aware Recovery, FAST 2018).
 *
 * Life: journal_open(); tell it each group; perform batches while journal_starting(); run, with one
 * batch in flight in each lane at most; journal_stop(), and perform batches until there is none.
 * (1) A batch has each group as it was at one journal_take(), so no group is read half changed.
 * (2) If the files say that they are complete, journal_settled() and journal_durable() are true of
 *     them. The caller reports no more than that.
 * (3) Memory is bounded when the disk stalls: a group that is too far ahead of the files stays as it
 *     is there, and gets a snapshot later.
 * (4) A message that the files show as committed leaves them only by retention, or when a synced copy
 *     contains it. Otherwise they are set aside first, and only the operator removes those.
 * (5) Before lower settings take most of a namespace's history from the files, those are set aside too.
 * All calls belong to the store's writer. */
#ifndef DUN_STORE_JOURNAL_JOURNAL_H
#define DUN_STORE_JOURNAL_JOURNAL_H

#include "store/journal/journal_format.h"
#include "store/journal/shrink.h"
#include "store/store.h"

enum {
    JOURNAL_BACKGROUND_MS = 50,       /* between batches without `always` */
    JOURNAL_COMMIT_MS = 200,          /* a commit alone causes a batch after so long */
    JOURNAL_HUNG_MS = 5000,           /* for a batch; a publish has timed out by then */
    JOURNAL_KEEP_MS = 30 * 60 * 1000, /* a segment of this age is replaced by snapshots */
    JOURNAL_BACKLOG_BYTES = 32 << 20, /* unwritten; then a primary takes no more */
    JOURNAL_BLOCK_SIZE = JOURNAL_SLOT_SIZE,
};

/* ---- opening ---- */

struct journal_reader {
    void *ctx;
    /* Calls @each with every name in the directory. */
    dun_err (*list)(void *ctx, void (*each)(void *arg, const char *name), void *arg);
    /* *@got is less than @size only at the end of the file.
     * Errors: DUN_E_IO the medium is bad, which is damage; any other ends journal_open(). */
    dun_err (*read)(void *ctx, const char *name, uint64_t offset, void *to, size_t size,
                    size_t *got);
};

struct journal_config {
    struct store *store; /* empty; borrowed for the life of the journal */
    const char *name;    /* of the peer; NULL: any, and take no batch */
    struct dun_id id;    /* random: the peer's, unless it keeps the one of the files */
    bool always;         /* store.sync */
    bool restored;       /* the files may be old, or another peer's */
    bool from_backup;    /* with `restored`: dunlin store restore has written them */
    bool copied;         /* as `restored`, but nobody has said so: they must be this peer's */
    bool discard;        /* start empty; files with messages are set aside */
    bool counts_only; /* verify the files, but leave the store empty; only the report is of use */
    struct shrink_census *census; /* with counts_only: gets each message, unless it is NULL */
    /* The settings under which the files were written, for shrink_census_begin(). Only journal_open()
     * reads them. NULL: it compares nothing. */
    const struct dun_buf *earlier_settings;
    uint64_t wall_ms;
    /* Not NULL: gets each intact operation of the files that is not applied to the store, because it
     * lies behind damage or is not known to be committed. The operation is borrowed. Only a message
     * of a damaged snapshot has a @seq. */
    void (*left_out)(void *ctx, uint64_t time_ms, uint64_t seq, const struct store_op *op);
    void *left_out_ctx;
    /* For tests; 0: as they ship. */
    uint64_t segment_bytes, step_bytes, backlog_bytes, keep_ms, block_bytes;
};

enum journal_verdict {
    JOURNAL_EMPTY,
    JOURNAL_COMPLETE, /* the peer keeps its id */
    JOURNAL_SHORT,    /* intact, but they may lack what was promised: a seed */
    JOURNAL_DAMAGED   /* what is intact is a seed */
};

struct journal_report {
    enum journal_verdict verdict;
    /* The first damage, or the reason of an error. */
    char file[JOURNAL_NAME_SIZE];
    uint64_t offset;
    const char *why; /* static */
    uint32_t format;
    struct journal_end end; /* of the last batch; zero: there is none */
    /* Where the head says that the log ends. Only journal_peek() sets these. */
    uint64_t promised_segment, promised_length;
    bool restored; /* as in the configuration */
    bool torn;     /* an unfinished batch was left out */
    uint32_t segments, snapshots;
    uint64_t log_bytes, snapshot_bytes;
    uint64_t operations; /* committed ever, in all groups */
    uint32_t groups;     /* that have committed any */
    uint64_t
        messages; /* only with counts_only; those that have left the history may be among them */
    struct shrink_loss loss; /* if there is one, the start sets the files aside */
};

struct journal;

/* Reads the files into the store, up to what each group knew to be committed. Changes no file.
 * @report is always written. Errors, after which the store may hold a part: DUN_E_VERSION a later
 * format; DUN_E_CONFLICT another peer's files, or another number of groups; those of @reader. */
dun_err journal_open(struct journal **out, const struct journal_config *c,
                     const struct journal_reader *reader,
                     struct journal_report *report) DUN_MUST_USE;
/* Reads only the head and the last END, also while a peer writes, and fills in the format and the end
 * of @report as far as they are intact. Needs no store in @c. Errors: as journal_open(). */
dun_err journal_peek(const struct journal_config *c, uint32_t group_count,
                     const struct journal_reader *reader,
                     struct journal_report *report) DUN_MUST_USE;
void journal_destroy(struct journal *j); /* before the store; NULL is fine */
struct dun_id journal_id(const struct journal *j);

/* The cluster's id; none: it has none yet. */
struct dun_id journal_cluster(const struct journal *j);
/* It is written with the next batch, and so no later than any group's state of that cluster. */
void journal_set_cluster(struct journal *j, struct dun_id cluster);

struct journal_entry {
    uint64_t time_ms;
    struct dun_blob *op;
};

/* A group as it was read; valid until the journal is told a change. */
struct journal_found {
    struct dun_slice state; /* empty: it has none */
    bool seed;              /* the id is new; then head == commit */
    bool restored;          /* the files may come from another cluster's peer */
    bool from_backup, damaged;
    uint64_t first, commit, head; /* journal_entry() has first to head */
    uint64_t before_ms;           /* the time of the operation before first; 0: there is none */
    uint64_t clock_ms;            /* when it was last written; messages are trimmed by this */
    int64_t lag_ms;               /* see journal_set_lag() */
};
struct journal_found journal_found(const struct journal *j, uint32_t group);
struct journal_entry journal_entry(const struct journal *j, uint32_t group, uint64_t op);

/* ---- what happens to a group ---- */

uint64_t journal_head(const struct journal *j, uint32_t group);
/* Appends the operation after the head, with a reference of its own. */
void journal_append(struct journal *j, uint32_t group, struct journal_entry e);
void journal_truncate(struct journal *j, uint32_t group, uint64_t head);
/* The store has applied up to @commit. */
void journal_commit(struct journal *j, uint32_t group, uint64_t commit, uint64_t clock_ms);
/* That clock is so far behind the time of day. From this, the next start finds the downtime. */
static constexpr int64_t JOURNAL_LAG_UNKNOWN = INT64_MIN;
void journal_set_lag(struct journal *j, uint32_t group, int64_t lag_ms);
/* Views, votes and members, which only replication understands. */
void journal_set_state(struct journal *j, uint32_t group, struct dun_slice state);
/* Does the group hold a message of the application, committed or not? */
bool journal_has_messages(const struct journal *j, uint32_t group);
/* Call it before the group is reset for a history that may lack its messages. */
void journal_discard(struct journal *j, uint32_t group);
/* Call it before the group is replaced or reset in the store, and journal_replaced() after. */
void journal_release(struct journal *j, uint32_t group);
/* The store has the group as of operation @commit, and its log is empty. */
void journal_replaced(struct journal *j, uint32_t group, uint64_t commit);

/* Might a start find files that claim to be complete? If not, nothing waits for the disk. */
bool journal_binds(const struct journal *j);
/* May the group's state be reported? */
bool journal_settled(const struct journal *j, uint32_t group);
/* Is the group's state in the files, whatever store.sync says? */
bool journal_has_synced(const struct journal *j, uint32_t group);
/* The last operation that may be reported as held. UINT64_MAX: nothing waits for the disk. */
uint64_t journal_durable(const struct journal *j, uint32_t group);
bool journal_backlogged(const struct journal *j); /* see JOURNAL_BACKLOG_BYTES */

/* ---- batches ---- */

enum journal_io_type {
    JOURNAL_IO_CREATE, /* an empty file, in place of any other of its name */
    JOURNAL_IO_WRITE,
    JOURNAL_IO_TRUNCATE,
    JOURNAL_IO_SYNC,
    JOURNAL_IO_RENAME, /* a temporary file gets its final name */
    JOURNAL_IO_REMOVE,
    JOURNAL_IO_SYNC_DIRECTORY,
    /* Keeps all files with a final name, as they are, where no other operation reaches them. None of
     * them is written to afterwards, so a second link is as good as a copy. */
    JOURNAL_IO_SET_ASIDE
};

/* With this reason, the files are set aside as a precaution, and the batch goes on if that fails. */
#define JOURNAL_ASIDE_SETTINGS "settings"

struct journal_io {
    enum journal_io_type type;
    struct journal_file file;
    uint64_t offset;        /* WRITE, TRUNCATE */
    struct dun_blob *bytes; /* WRITE */
    const char *reason;     /* SET_ASIDE: "damaged", "replaced", or one of those above; static */
    /* WRITE: unless this is 0, zeros follow the bytes up to this offset, which is the end of a block.
     * Such a write suits direct I/O. */
    uint64_t zeros_to;
};

/* Batches of different lanes may be performed at the same time. */
enum journal_lane {
    JOURNAL_LANE_LOG,        /* all that a group may wait for */
    JOURNAL_LANE_COMPACTION, /* what only saves space: such snapshots, and the removal of files */
    JOURNAL_LANES
};

/* Perform them in order. If one fails, end the process: after a failed sync nobody knows what the
 * disk holds, and a second one may report success. */
struct journal_batch {
    struct journal_io *at;
    uint32_t count;
    enum journal_lane lane;
};

bool journal_starting(const struct journal *j); /* until then the peer must send nothing */
bool journal_due(const struct journal *j, uint64_t now_ms, uint64_t wall_ms); /* in a free lane */
/* Sets a bit for each group that the next batch may read. Usually these are only the groups of which
 * the journal was told something since the last one. */
void journal_next_groups(const struct journal *j, uint64_t wall_ms,
                         uint64_t groups[DUN_GROUPS_MAX / 64]);
/* Call it only if one is due, and once the journal was told all changes of those groups. Any one
 * thread may read the batch until journal_done(). */
const struct journal_batch *journal_take(struct journal *j, uint64_t now_ms, uint64_t wall_ms);
/* All of the batch in @lane was performed. @woken gets a bit for each group that may report more now. */
void journal_done(struct journal *j, enum journal_lane lane, uint64_t now_ms,
                  uint64_t woken[DUN_GROUPS_MAX / 64]);
/* The peer will send nothing more. The last batch marks the files as complete. */
void journal_stop(struct journal *j);

/* Files have disappeared, so all groups are written again. Until then the journal is starting, and no
 * group is settled. Call it before journal_done() of a batch that may have met the loss. */
void journal_files_lost(struct journal *j);
/* Tells how many bytes are free on the disk. When they get few, the log is compacted early. */
void journal_set_free(struct journal *j, uint64_t bytes);
/* The store has got messages that are in no file, so the log is compacted now. */
void journal_compact_soon(struct journal *j);
/* Call it before the store gets the namespaces @list. If it returns a loss, the files are set aside
 * with all that is committed by now. journal_is_sparing() is true until that is done. */
struct shrink_loss journal_before_reload(struct journal *j, const struct store_namespace *list,
                                         uint32_t count);
bool journal_is_sparing(const struct journal *j);
/* Is a compaction due for lack of room, and does the room suffice to finish it? */
bool journal_will_shrink(const struct journal *j);

uint64_t journal_batch_ms(const struct journal *j); /* the longest that one took lately */

struct journal_stats {
    bool always;
    bool in_use;            /* false with `always` until the files are marked as complete */
    uint64_t bytes;         /* of all files */
    uint64_t backlog_bytes; /* of operations that are in no batch yet */
    uint64_t written_bytes, batches, snapshots;
    uint64_t age_ms;   /* of the batch in flight; 0: there is none */
    uint64_t batch_ms; /* the longest lately, or that age */
};
void journal_stats(const struct journal *j, uint64_t now_ms, struct journal_stats *out);

#endif
