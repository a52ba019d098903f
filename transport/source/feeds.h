/* transport/source/feeds.h: channels whose messages come from outside the cluster, as from a Kafka
 * topic.
 * Why: every peer reads such a source by itself and nothing of it is replicated. So the log is in a
 * store of its own, and the source gives seq and epoch.
 * (1) A peer holds every message of the channel with from < seq <= position, except what its
 *     history has let go. So a cursor may lie at any position between the two, also when the
 *     channel is quiet.
 * (2) A cursor may be ahead of `position`: another peer has read further. This one will get there.
 * (3) What the history has let go, the source may still have; see backfill.h. */
#ifndef DUN_TRANSPORT_SOURCE_FEEDS_H
#define DUN_TRANSPORT_SOURCE_FEEDS_H

#include "base/buf.h"
#include "store/pattern/part.h"
#include "store/source.h"

struct hub_publish;

/* How well a peer reads its sources. */
struct hub_reading {
    uint32_t logs;     /* that it is reading */
    uint32_t failing;  /* sources that it cannot read in full */
    uint32_t in_doubt; /* those of them that may have been replaced a moment ago */
    bool filling;      /* it is still reading their history */
};

/* All sources of a peer. */
struct hub_feeds {
    const struct store *store;         /* the logs of their channels; NULL: there are no sources */
    uint32_t first_group, group_count; /* of this store */
    void *ctx;
    /* Where the source of @channel is. @epoch: of the channel's last message, 0 if there was none.
     * Call it under the lock of the channel's log. false: no source has this channel. */
    bool (*find)(void *ctx, struct dun_slice channel, uint64_t epoch, struct feed_state *out);
    /* Has the sources asked whether their epochs are still the present ones. Returns a number that
     * rises with each call; see feed_state.confirmed. */
    uint64_t (*confirm)(void *ctx);
    /* Reads messages of @channel from the source once more: the oldest with after < seq <= last,
     * until they exceed @bytes_max. hub_completed() gives the answer for @id. NULL: it cannot.
     * Errors: it cannot now. */
    dun_err (*refill)(void *ctx, uint64_t id, struct dun_slice channel, uint64_t epoch,
                      uint64_t after, uint64_t last, size_t bytes_max);
    /* Nobody waits for the answer to refill() @id any more; it may still come. May be NULL. */
    void (*cancel_refill)(void *ctx, uint64_t id);
    /* ---- for patterns (store/pattern/part.h); all are NULL if the sources have none ---- */
    /* The partitions of the topic of @pattern. @out may be NULL. Errors: DUN_E_UNKNOWN no topic that
     * allows patterns has such channels; DUN_E_NAME several topics may have some. */
    dun_err (*layout)(void *ctx, struct dun_slice pattern, struct part_layout *out);
    /* The log of the part @name gets messages while it has been opened more often than closed. The
     * caller holds no lock of a group. */
    void (*open)(void *ctx, struct dun_slice name);
    void (*close)(void *ctx, struct dun_slice name);
    /* ---- for channels and patterns ---- */
    /* A client has subscribed to @channel, so that operators can be warned of one that will not
     * work as expected. @force_recovery: of its namespace. May be NULL. */
    void (*subscribed)(void *ctx, struct dun_slice channel, bool force_recovery);
    /* As submit in struct hub_ops. A reply with DUN_E_MORE only says that the publish is stalled;
     * the real one follows. */
    dun_err (*publish)(void *ctx, uint64_t cookie, const struct hub_publish *p);
    uint64_t publish_room; /* bytes that the publishes of all workers may take while they wait */
    /* NULL: the peer reads the sources from its start. Else it takes their channels from its voter
     * for as long as it is an edge, and calls this once when it is none. */
    void (*begin_reading)(void *ctx);
    struct hub_reading (*reading)(void *ctx); /* report() has the same, as "reading" */
    /* ---- for operators; each appends to @out ---- */
    const char *name; /* "kafka", under which they are told */
    /* A word for how the sources are, as "ok". Clients can read it, too. */
    const char *(*state)(void *ctx);
    /* A JSON object with the members "state" and "why", and numbers. @all: also an array of objects
     * with what differs by source; else it has at most a kilobyte. */
    void (*report)(void *ctx, bool all, struct dun_buf *out);
    void (*metrics)(void *ctx, struct dun_buf *out);   /* families of Prometheus' text format */
    void (*usage)(void *ctx, struct store_usage *out); /* sets @out for `store`; may be NULL */
};

/* Which namespaces have a source, and which way their messages go. */
enum hub_source {
    HUB_SOURCE_CLUSTER, /* replicated; no source */
    HUB_SOURCE_IN,      /* from the source only: clients cannot publish */
    HUB_SOURCE_OUT,     /* publishes go to the source, and to nobody else */
    HUB_SOURCE_BOTH     /* publishes go to the source; subscribers get what comes back */
};

static inline bool hub_source_feeds(enum hub_source s)
{
    return s == HUB_SOURCE_IN || s == HUB_SOURCE_BOTH;
}

static inline bool hub_source_takes(enum hub_source s)
{
    return s == HUB_SOURCE_OUT || s == HUB_SOURCE_BOTH;
}

#endif
