/* store/source.h: the one interface through which a channel is read.
 * Why: a channel's log may be replicated, read from a feed such as Kafka, or cached at an edge
 * (transport/source/). A reader need not know which. It calls locate(), and acts on the verdict.
 * The upstream of a source is where it gets messages that are not in memory: Kafka, or an edge's
 * voter.
 * (1) After LOG_HELD, read() returns the messages that follow span.next, without a gap.
 * (2) A source reports a gap only when its upstream cannot have the messages either. It reports a
 *     change of epoch only when its log is known to be current.
 * (3) Every sync(), and every fetch() that returns DUN_OK, is completed at most once. */
#ifndef DUN_STORE_SOURCE_H
#define DUN_STORE_SOURCE_H

#include "base/list.h"
#include "base/map.h"
#include "store/feed_rules.h"
#include "store/store.h"

/* A round has one message of each channel that a name in a tree matches, in the order of their names.
 * It comes in pages, and position.partial says that another one follows. */
enum log_round {
    LOG_NO_ROUND,
    /* The last values with after < seq <= last. If the page has passed newer ones, its position.seq is
     * the highest of their seqs. */
    LOG_ROUND_VALUES,
    /* The newest messages with after < seq. The upstream must have reached `last`, but they may be
     * newer. The page has a loss if one of them is gone, and with count_max 0 it says only that. */
    LOG_ROUND_NEWEST,
    /* As LOG_ROUND_VALUES. But a channel without a value after `after` gives its deletion, or else its
     * newest message in the range, if any is left. The page has a loss if an announced deletion may be gone. */
    LOG_ROUND_CHANGES
};

/* Asks for the messages of a channel with after < seq <= last. */
struct log_range {
    uint64_t epoch;       /* 0 for any; if the log has another epoch, no message is returned */
    uint64_t after, last; /* last is UINT64_MAX for the end of the log */
    uint32_t count_max;   /* 0 asks only for the position */
    /* fetch() stops after the message that takes the page over this size. read() has no limit. */
    uint32_t bytes_max;
    bool newest;  /* if not all fit, return the newest instead of the oldest */
    bool current; /* the log must hold all that was committed before this request */
    /* Also fetch messages that are no longer in memory, from the feed (Kafka) itself. The page is
     * then complete up to its position.seq, which may be below `last`. A page with epoch 0 means
     * "ask again". Do not combine this with `newest`. */
    bool from_source;
    /* With `from_source`, in a tree: a page with a loss also has the messages that are left. */
    bool survivors;
    /* With `survivors`, for a stored subscription with QoS 1: the page includes its backlog (backlog/README.md),
     * and has a loss only if that may lack a message too. */
    bool owed;
    bool sparse;                 /* as log_source.sparse; the source sets this in fetch() */
    enum log_round round;        /* only with `from_source` */
    struct dun_slice after_name; /* the round goes on after this channel; borrowed */
};

/* The response to a fetch, or to an open. */
struct log_page {
    uint64_t cookie; /* the id of the request */
    dun_err err;     /* any error means that the upstream has not responded */
    /* The state of the upstream's log; messages below its first_seq are gone. */
    struct store_position position;
    struct store_msg **msgs; /* ascending, without a gap; borrowed */
    uint32_t count;
};

/* If @e is DUN_OK, @msgs are all messages up to @reached. If it is DUN_E_GONE, the feed has deleted
 * the messages up to @reached. */
static inline struct log_page log_page_of_feed(uint64_t cookie, uint64_t epoch, dun_err e,
                                               uint64_t reached, struct store_msg **msgs,
                                               uint32_t count)
{
    if (e != DUN_OK && e != DUN_E_GONE) return (struct log_page){.cookie = cookie, .err = e};
    struct store_position pos = {
        .epoch = epoch, .seq = reached, .first_seq = e == DUN_OK ? 0 : reached + 1};
    return (struct log_page){cookie, DUN_OK, pos, msgs, e == DUN_OK ? count : 0};
}

/* How far this peer has read the log of a feed (a Kafka partition) that holds a given channel. */
struct feed_state {
    uint64_t epoch;          /* 0 if it is not known yet; then nobody can subscribe */
    uint64_t past_epoch;     /* the epoch before, if this peer knew it; otherwise 0 */
    uint64_t from, position; /* this peer has read every message with from < seq <= position */
    uint64_t end;            /* new subscribers skip the backlog up to this seq, read or not */
    uint64_t confirmed;      /* the newest log_waiter.ticket for which the feed verified `epoch` */
    uint32_t partition;      /* the one that has `epoch` */
    /* Until this peer has read the feed's older messages, it cannot tell which log holds the
     * channel. Readers must retry while this is set. */
    bool unsure;
    bool positions; /* clients can resume; false if the channel mixes several of the feed's logs */
};

/* Where a reader's position comes from. A position that the log does not know may need a sync. */
enum log_trust {
    LOG_UNSYNCED, /* the position may come from a peer that is ahead of this one */
    LOG_SYNCED,   /* a sync() has succeeded since the reader came with its position */
    LOG_PLACED    /* the position is that of a cursor that already reads this log */
};

struct log_query {
    struct dun_slice channel;
    uint32_t group;      /* what log_group_of() returns for the channel */
    bool has_position;   /* if false, `epoch` and `seq` are unset: only span.pos is wanted */
    uint64_t epoch, seq; /* the last message that the reader has; epoch 0 matches any */
    enum log_trust trust;
    bool needs_current; /* the reader must see every publish that any peer has acknowledged */
    bool newest_only;   /* the reader needs only the newest message, whatever it has missed */
    bool unopened;      /* the reader has not opened the channel, or the open is under way */
    /* The whole range that a history request wants; NULL for other readers. */
    const struct log_range *range;
    const struct log_page *page; /* the page that was fetched for this query, or NULL */
};

enum log_verdict {
    LOG_HELD,       /* the messages after span.next are in memory; call read() */
    LOG_GAP,        /* span.loss says why the messages after span.next are lost */
    LOG_MOVED,      /* nothing is lost; continue after span.next in the span's epoch */
    LOG_SYNC_FIRST, /* the local log may lag; call sync(), then locate() again */
    /* Only the upstream can decide; call fetch(). span.loss says what a reader loses if it does
     * not fetch. */
    LOG_FETCH_FIRST,
    LOG_RETRY /* the source does not know the channel's log yet */
};

struct log_span {
    struct store_position pos;
    /* The reader continues after this seq. It is the query's seq, unless the reader can skip ahead
     * or its channel has moved. */
    uint64_t next;
    uint64_t read_from; /* feed_state.from for a feed; otherwise 0 */
    uint32_t partition; /* likewise feed_state.partition */
    enum log_loss { LOG_NO_LOSS, LOG_TRIMMED, LOG_OTHER_EPOCH, LOG_UNKNOWN_POSITION } loss;
};

/* A reader that waits for a sync. It stops waiting by unlinking `node`. */
struct log_waiter {
    struct dun_list_node node;
    const struct log_query *query; /* the reader sets it, and keeps it valid while it waits */
    bool unlimited;                /* the reader is the server API, so no rate limit applies */
    /* Set to true if the sync succeeds. The source moves `node` to log_host.synced or .unsynced. */
    bool synced;
    /* It comes from the store_result of the barrier that ended the wait, and is 0 if unknown. */
    uint64_t tree_head;
    /* Only the feed source sets these: when the wait began, and the number of its request that the
     * feed verify its epochs. `ticket` is 0 if the reader's epoch needed no such request. */
    uint64_t since_ms, ticket;
};

struct log_health {
    bool lags;        /* the log is known to lack what was committed a moment ago */
    bool shared;      /* other peers acknowledge publishes too, so this log may lack some */
    bool no_majority; /* this peer is cut off from the cluster */
    bool
        feeds_only; /* no_majority, but it still gets the feeds' messages, itself or by its voter */
    bool unreachable; /* other peers can read the feeds, and this one cannot */
};

/* What a source needs of the thread that reads it. */
struct log_host {
    void *ctx;
    void (*lock)(void *ctx, uint32_t group); /* the read lock of a group */
    void (*unlock)(void *ctx, uint32_t group);
    struct log_health (*health)(void *ctx, uint32_t group);
    struct dun_list synced, unsynced; /* waiters whose sync has succeeded, or failed */
};

struct log_source {
    const struct log_source_ops *ops;
    struct log_host *host;
    const struct store *store;         /* holds the messages that are in memory */
    uint32_t first_group, group_count; /* the groups of that store over which channels are spread */
    /* Seqs may skip, and a channel's position moves on without a message: a feed, or a tree. */
    bool sparse;
    bool fed;        /* a feed's log, whose messages may be empty placeholders */
    bool standalone; /* this peer reads the feed itself, so reading needs no majority */
    /* In place of sync(), a reader fetches an empty page with log_range.current. That waits for its
     * own channel only. */
    bool syncs_by_fetch;
    uint32_t sync_ms; /* how long a sync() may take */
};

/* The caller must hold the group's lock for locate() and read(), and must not for the others. */
struct log_source_ops {
    /* Sets *@positions to whether clients can resume in the channel. */
    bool (*exists)(const struct log_source *s, struct dun_slice channel, bool *positions);
    enum log_verdict (*locate)(const struct log_source *s, const struct log_query *q,
                               struct log_span *out);
    /* Fills @out with messages in ascending order, each with a reference. Returns the count. */
    uint32_t (*read)(const struct log_source *s, const struct log_query *q,
                     const struct log_range *range, struct store_msg **out);
    /* Makes @w wait until the log holds all that was committed before this call. */
    void (*sync)(struct log_source *s, struct log_waiter *w, uint64_t now_us);
    /* Asks the upstream for a page with the cookie @id. Any error means "not now". */
    dun_err (*fetch)(struct log_source *s, struct dun_slice channel, const struct log_range *range,
                     uint64_t id);
    /* The functions below may be NULL. */
    /* Nobody waits for the page with the cookie @id any more. The page may still arrive. */
    void (*cancel)(struct log_source *s, uint64_t id);
    /* Makes the upstream send the channel's new messages to this peer. Returns true if the reader
     * must first wait for a page with the cookie @id. The new messages follow that page's
     * position. */
    bool (*open)(struct log_source *s, struct dun_slice channel, uint64_t id);
    /* Undoes open(). @id is 0 if that has returned false, or if the upstream has forgotten it. */
    void (*close)(struct log_source *s, struct dun_slice channel, uint64_t id);
};

/* ---- for readers ---- */

static inline uint32_t log_group_of(const struct log_source *s, struct dun_slice channel)
{
    return s->first_group + store_group_of(channel, s->group_count);
}

/* Returns the seq after which a reader without a position begins. */
static inline uint64_t log_end(const struct store_position *pos)
{
    return pos->end_seq > pos->seq && RULE(CURSOR_BEGINS_AT_END) ? pos->end_seq : pos->seq;
}

/* Returns true if @pos comes from an edge's cache that does not have the channel. */
static inline bool log_is_unloaded(const struct store_position *pos)
{
    return pos->cached && pos->epoch == 0;
}

/* A hole is a placeholder for a feed's message that cannot be delivered. */
static inline bool log_is_hole(const struct store_msg *m)
{
    return m->data.len == 0;
}

static inline uint32_t log_count_while(struct store_msg *const *msgs, uint32_t count, bool holes)
{
    uint32_t i = 0;
    while (i < count && log_is_hole(msgs[i]) == holes)
        i++;
    return i;
}

/* ---- for sources ---- */

/* Until a feed's channel has a message, a peer can only guess which log (Kafka partition) will hold
 * it. Returns true if @q's position is in the guessed log, but the first message came in another
 * log. */
bool log_guessed_wrong(const struct log_query *q, const struct store_position *pos);
/* Compares @q with out->pos, which the caller has set. Sets out->next and out->loss. */
enum log_verdict log_compare(const struct log_query *q, struct log_span *out);
/* Implements read() for a log in s->store. */
uint32_t log_read(const struct log_source *s, const struct log_query *q,
                  const struct log_range *range, struct store_msg **out);

#endif
