/* store/source.h: the one interface through which a channel is read.
 * Why: a channel's log may be replicated, read from a feed such as Kafka, or cached at an edge
 * (transport/source/). A reader does not ask which. It calls locate(), and acts on the verdict.
 * The upstream of a source is where it gets messages that are not in memory: Kafka, or an edge's voter.
 * (1) After LOG_HELD, read() returns the messages that follow span.next, without a gap.
 * (2) A source reports a gap only when its upstream cannot have the messages either, and another
 *     epoch only when its log is known to be current.
 * (3) Every sync() and fetch() that returns DUN_OK is completed at most once. */
#ifndef DUN_STORE_SOURCE_H
#define DUN_STORE_SOURCE_H

#include "base/list.h"
#include "base/map.h"
#include "store/feed_rules.h"
#include "store/store.h"

/* Asks for the messages of a channel with after < seq <= last. */
struct log_range {
    uint64_t epoch;       /* 0 for any; if the log has another epoch, no message is returned */
    uint64_t after, last; /* last is UINT64_MAX for the end of the log */
    uint32_t count_max;   /* 0 asks only for the position */
    uint32_t bytes_max;   /* the message that exceeds this is the last one; read() ignores it */
    bool newest;          /* if not all fit, return the newest instead of the oldest */
    bool current;         /* the log must hold all that was committed before this request */
    /* Ask the feed itself for what the log has dropped. The page is then complete up to its position,
     * which may be short of `last`; epoch 0 means "ask again". It excludes `newest`. */
    bool from_source;
};

/* The response to a fetch, or to an open. */
struct log_page {
    uint64_t cookie;                /* the id of the request */
    dun_err err;                    /* any error means that the upstream has not responded */
    struct store_position position; /* where the upstream's log is; all below first_seq is gone */
    struct store_msg **msgs;        /* ascending, without a gap; borrowed */
    uint32_t count;
};

/* A feed's response: all messages up to @reached, or with DUN_E_GONE that it has deleted them. */
static inline struct log_page log_page_of_feed(uint64_t cookie, uint64_t epoch, dun_err e,
                                               uint64_t reached, struct store_msg **msgs,
                                               uint32_t count)
{
    if (e != DUN_OK && e != DUN_E_GONE) return (struct log_page){.cookie = cookie, .err = e};
    struct store_position pos = {
        .epoch = epoch, .seq = reached, .first_seq = e == DUN_OK ? 0 : reached + 1};
    return (struct log_page){cookie, DUN_OK, pos, msgs, e == DUN_OK ? count : 0};
}

/* How far this peer has read the part of a feed that has one channel. */
struct feed_state {
    uint64_t epoch;          /* 0 if it is not known yet; then nobody can subscribe */
    uint64_t past_epoch;     /* the epoch before, if this peer knew it; otherwise 0 */
    uint64_t from, position; /* this peer has read every message with from < seq <= position */
    uint64_t end;            /* messages up to this seq are not new, though they may be unread */
    uint64_t confirmed;      /* the last hub_feeds.confirm() after which the feed had this epoch */
    bool unsure;    /* unread history may put the channel into another log; a resync ends this */
    bool positions; /* clients may resume; false if several logs mix in the channel */
};

enum log_trust {
    LOG_UNSYNCED, /* the position may come from a peer that is ahead of this one */
    LOG_SYNCED,   /* a sync() has succeeded since the reader came with its position */
    LOG_PLACED    /* the position is that of a cursor in this log */
};

struct log_query {
    struct dun_slice channel;
    uint32_t group;      /* what group_of() returns for the channel */
    bool has_position;   /* if false, the reader only asks where the log is */
    uint64_t epoch, seq; /* the last message that the reader has; epoch 0 matches any */
    enum log_trust trust;
    bool needs_current; /* the reader must see every publish that any peer has acknowledged */
    bool newest_only;   /* the newest message makes up for all that the reader has missed */
    bool unopened;      /* the reader has not opened the channel, or the open is under way */
    /* For a read of the history, the whole range that it wants; otherwise NULL. */
    const struct log_range *range;
    const struct log_page *page; /* the page that was fetched for this query, or NULL */
};

enum log_verdict {
    LOG_HELD,       /* read from memory, after span.next */
    LOG_GAP,        /* span.loss says why the messages after span.next are lost */
    LOG_MOVED,      /* nothing is lost; continue after span.next in the span's epoch */
    LOG_SYNC_FIRST, /* this copy may lag */
    LOG_FETCH_FIRST, /* only the upstream knows; span.loss says what is lost without it, if anything */
    LOG_RETRY        /* the source does not know the channel's log yet */
};

struct log_span {
    struct store_position pos;
    uint64_t next; /* the reader's seq, or a later one if it needs nothing in between */
    /* In a feed, the seq after which this peer has begun to read; otherwise 0. */
    uint64_t read_from;
    enum log_loss { LOG_NO_LOSS, LOG_TRIMMED, LOG_OTHER_EPOCH, LOG_UNKNOWN_POSITION } loss;
};

/* A reader that waits for a sync. It stops waiting by unlinking `node`. */
struct log_waiter {
    struct dun_list_node node;
    const struct log_query *query; /* the reader sets it, and keeps it valid while it waits */
    bool unlimited;                /* the reader is the server API, so no rate limit applies */
    /* The source sets the rest, and finally moves the waiter to a list of its host. */
    bool synced;
    uint64_t since_ms, ticket;
};

struct log_health {
    bool lags;        /* the log is known to lack what was committed a moment ago */
    bool shared;      /* other peers acknowledge publishes too */
    bool no_majority; /* this peer is cut off from the cluster */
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
    bool sparse;       /* a feed numbers the messages, so seqs may skip, and some have no data */
    bool standalone;   /* this peer reads the feed itself, and needs no majority for it */
    uint32_t sync_ms;  /* how long a sync() may take */
    uint32_t fetch_ms; /* how long a fetch() may take; 0 if a response is certain */
};

/* The caller holds the group's lock for locate() and read(), and for no other function. */
struct log_source_ops {
    uint32_t (*group_of)(const struct log_source *s, struct dun_slice channel);
    /* Returns false if there is no such channel. *@positions: clients can resume in it. */
    bool (*exists)(const struct log_source *s, struct dun_slice channel, bool *positions);
    enum log_verdict (*locate)(const struct log_source *s, const struct log_query *q,
                               struct log_span *out);
    /* Fills @out with messages in ascending order, each with a reference, and returns their number. */
    uint32_t (*read)(const struct log_source *s, const struct log_query *q,
                     const struct log_range *range, struct store_msg **out);
    /* Makes sure that the log holds all that was committed before this call. */
    void (*sync)(struct log_source *s, struct log_waiter *w, uint64_t now_us);
    /* Asks the upstream for a page with the cookie @id. Any error means "not now". */
    dun_err (*fetch)(struct log_source *s, struct dun_slice channel, const struct log_range *range,
                     uint64_t id);
    /* The rest may be NULL. */
    /* Nobody waits for the page any more, though it may still come. */
    void (*cancel)(struct log_source *s, uint64_t id);
    /* Makes the channel's messages come to this peer. Returns true if the reader must first wait for a
     * page with the cookie @id, whose position is where they begin. */
    bool (*open)(struct log_source *s, struct dun_slice channel, uint64_t id);
    void (*close)(struct log_source *s, struct dun_slice channel, uint64_t id);
};

/* ---- for readers ---- */

/* Where a reader without a position begins. */
static inline uint64_t log_end(const struct store_position *pos)
{
    return pos->end_seq > pos->seq && !DUN_MUTATE(MUTATION_HISTORY_IS_LIVE) ? pos->end_seq
                                                                            : pos->seq;
}

/* Returns true if @pos is that of an edge's cache which does not have the channel. */
static inline bool log_is_unloaded(const struct store_position *pos)
{
    return pos->cached && pos->epoch == 0;
}

/* A hole is a message that a feed has, but that cannot be delivered. */
static inline bool log_is_hole(const struct store_msg *m)
{
    return m->data.len == 0;
}

/* The number of @msgs, from the first on, for which log_is_hole() equals @holes. */
static inline uint32_t log_count_while(struct store_msg *const *msgs, uint32_t count, bool holes)
{
    uint32_t i = 0;
    while (i < count && log_is_hole(msgs[i]) == holes)
        i++;
    return i;
}

/* ---- for sources ---- */

/* Returns true if @q is in the log where a feed's channel was expected before its first message, and
 * that message has come in another log. */
bool log_guessed_wrong(const struct log_query *q, const struct store_position *pos);
/* The verdict that follows from out->pos alone. Sets the other fields of @out, except read_from. */
enum log_verdict log_compare(const struct log_query *q, struct log_span *out);
/* Implements read() for a log in @store. */
uint32_t log_read(const struct log_source *s, const struct store *store, const struct log_query *q,
                  const struct log_range *range, struct store_msg **out);

#endif
