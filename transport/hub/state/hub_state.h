/* transport/hub/state/hub_state.h: the state of a hub (hub.h), and of its channels. */
#ifndef DUN_TRANSPORT_HUB_STATE_HUB_STATE_H
#define DUN_TRANSPORT_HUB_STATE_HUB_STATE_H

#include "base/blob.h"
#include "base/map.h"
#include "base/min_heap.h"
#include "base/mp.h"
#include "base/prng.h"
#include "base/rate.h"
#include "store/internal_channels.h"
#include "store/pattern/tree_reader.h"
#include "transport/codec/filter.h"
#include "transport/hub/hooks.h"
#include "transport/hub/protocol.h"
#include "transport/hub/state/ops.h"
#include "transport/source/feed.h"

#include <sodium/crypto_shorthash.h>

enum {
    HUB_WHEEL_SLOTS = 64,        /* seconds; longer than any usual deadline */
    HUB_HELD_MAX = 256 << 20,    /* half-read input of all clients of a worker together */
    HUB_BUFFER_KEEP = 256 << 10, /* room that a buffer of a hub keeps when it is not in use */
    HUB_PUMP_MAX = 64,           /* messages read from the log under one lock */
    HUB_PUMP_UNIT = 4096,        /* bytes that cost as much to copy as a message to encode */
    /* Messages and HUB_PUMP_UNITs of bytes that one call of hub_pump() encodes from the logs, and
     * once more as many inside answers to subscribes. It is a fraction of a millisecond. */
    HUB_PUMP_BUDGET = 128,
    HUB_TIMED_MAX = 256, /* deliveries of one turn that are timed */
};

/* Where the log of a channel is; see log.h. */
struct hub_log {
    struct log_source *source;
    uint32_t group; /* whose lock guards the log */
};

struct hub_sources {
    struct log_host host;
    struct replicated_source replicated;
    struct feed_source feed;
    struct cache_source cache;      /* takes the place of `replicated` while the peer is an edge */
    struct cache_source feed_cache; /* takes the place of `feed` while relays_feeds is set */
    struct tree_reader trees;
    struct cache_source tree_cache; /* takes the place of `trees` while relays_trees is set */
    bool relays_feeds;              /* this edge gets the feeds' channels from its voter */
    bool relays_trees;              /* the store shows its cache; see hub_follow_store() */
    /* The generations of the store's groups, at their last hub_resync(). */
    uint64_t generations[DUN_GROUPS_MAX];
};

struct pages_budget {
    struct dun_list holders; /* the pages that hold messages, those filled longest ago first */
    size_t bytes, bytes_max;
    uint32_t pagers;
};

/* See log/pages.h. */
struct hub_pages {
    struct pages_budget backfills, rounds;
    struct dun_list retries; /* the pagers that ask again at the next tick */
    size_t collected_bytes;
};

/* See conn/warn.h. Further kinds share the last entry. */
enum { HUB_WARNINGS_MAX = 16 };
struct hub_warned {
    const struct hub_warning *kind;
    struct dun_log_throttle logged;
};

/* The bytes that were last made for a pattern over a feed, and their position; see parts.c. */
struct hub_parts_encoded {
    struct dun_blob *blob;
    uint64_t seqs[PARTS_MAX];
};

/* See move.h. */
struct hub_moves {
    struct dun_list chosen; /* of struct session_extra: clients that wait for their last replies */
    uint32_t chosen_count;
    uint32_t slot; /* of the wheel, where the next search begins */
};

struct hub_options;
struct pending;
struct waiter;

/* What the peer can serve at present. The worker sets it. */
struct hub_mode {
    bool serving;    /* ready, or it was when it began to stop: clients may publish */
    bool stale;      /* not ready, but its clients go on reading the logs, which may be old */
    bool feeds_only; /* stale, but it takes clients for the feeds, which need no majority */
    bool starved;    /* other peers read the feeds and this one cannot, so their clients must go */
    bool sheds;      /* another peer is, or may be, better for those who need what this one lacks */
    bool draining;   /* see drain.h: each HTTP response ends its connection, */
    bool refusing;   /* and new clients are refused by now */
    bool stopping;   /* for good: no new clients, and each HTTP response ends its connection */
    bool closing;    /* the stop's grace is over: clients are not read, idle connections end */
};

/* See session.c. */
struct hub_sessions {
    struct dun_list wheel[HUB_WHEEL_SLOTS]; /* every session is in one slot */
    uint64_t wheel_s;                       /* slots up to this second are done */
    struct dun_slist dirty;   /* sessions with output or a state change for the worker */
    struct dun_slist lagging; /* have a cursor that is behind; served in turn */
    struct dun_slist chunks;  /* free ones */
    uint32_t chunk_count;
    uint32_t input_work;    /* charged to the session whose input runs; see session_charge() */
    size_t held_bytes;      /* room that half-read input takes */
    uint64_t unread_bytes;  /* unsent output of blocked sessions */
    uint32_t blocked_count; /* of them */
    uint32_t count;
    uint8_t reloads;          /* their number so far, which wraps; see session_begin_review() */
    bool is_reviewing;        /* some session may not have met the last one */
    struct session *resident; /* see session_create_resident() */
};

/* The sessions that have logged in; see session_settle(). */
struct hub_clients {
    uint32_t count;
    uint32_t ending;         /* of these, the ones whose session is no longer open */
    uint32_t max;            /* further clients are sent to other peers */
    uint64_t refused;        /* these, and connections that the worker closed to make room */
    atomic_uint *peer_count; /* of all workers; NULL: they have no common limit */
    uint32_t peer_max;
};

/* See cursor/channel.c. */
struct hub_channels {
    struct dun_map by_name;
    size_t hidden_count;   /* of these; see hub_channel_is_hidden() */
    size_t reclaim_bucket; /* where hub_channel_tick() continues */
    uint64_t last_bytes;   /* of all hub_channel.last */
    uint64_t sub_count;
};

/* See cursor/order.h. */
struct hub_order {
    uint32_t cursors, group; /* the fields below count only while there are such cursors */
    uint64_t watermark;
    struct dun_min_heap waiters;
    struct dun_buf deferred; /* within hub_deliver(): of struct store_msg *, with references */
};

/* The publishes of broadcasts and pipelined batches that a peer has in flight in one group. */
struct hub_bulk {
    atomic_uint count, bytes;
};

/* See publish/pending.c. */
struct hub_pending {
    struct pending *slots;
    uint32_t cap, free, count;
    uint32_t feed_count;                 /* publishes to feeds; in `count`, but in nothing below */
    uint64_t bulk_bytes;                 /* bytes of the broadcasts' publishes in flight, */
    uint32_t bulk_pending;               /* the number of these, also in `count`, */
    uint32_t bulk_count[DUN_GROUPS_MAX]; /* and the number in each group */
    uint64_t timed_us[HUB_TIMED_MAX]; /* publishes delivered since hub_written(), by their start */
    uint32_t timed_count;
};

/* See publish/broadcast.h. */
struct hub_broadcasts {
    struct broadcast_line {
        struct dun_list queue; /* not yet published to all channels, oldest first */
        struct dun_list turns; /* the same, the next one first */
        bool oldest_is_next;
    } usual, feed; /* a broadcast moves to `feed` when it first has to wait for one */
    size_t bytes;
};

/* See publish/lookup.h. */
struct hub_lookups {
    struct dun_map by_channel;
    size_t bytes; /* of the publishes that wait */
};

/* See log/wait.h. */
struct hub_waits {
    struct dun_list all;
    struct dun_map requests; /* the waiters for a page, by its cookie */
    uint64_t last_request;   /* the number in the last such cookie */
    uint32_t of_sessions;    /* the number of waiters that have a session */
};

/* Clients whose publishes wait for those in flight; see publish/pace.c. */
struct pace {
    struct dun_list paused; /* in the order of their turns */
    struct session *turn;   /* publishes now; NULL: none */
    uint32_t turn_left;     /* messages that it may still publish in this turn */
    uint64_t bytes;         /* of clients' publishes in flight */
    /* Requests with running numbers have a limit and a queue of their own, and do not count above. */
    struct dun_list numbered;
    uint32_t numbered_count;
    uint64_t numbered_bytes;
    /* So have the publishes to feeds. Stalled ones count nowhere. */
    struct dun_list feed;
    uint32_t feed_count;
    uint64_t feed_bytes, feed_bulk_bytes; /* of clients, and of broadcasts */
};

/* See cursor/holds.h. */
struct holds {
    bool needed[DUN_GROUPS_MAX]; /* at the last tick */
    size_t bucket;               /* where the lap through the worker's channels goes on */
};

enum { COALESCE_CHANNELS_MAX = 8 /* of a worker at a time; others are written at once */ };

/* A batch: the messages of one channel that each subscriber gets in one write. */
struct coalesce_batch {
    const struct hub_channel *channel; /* NULL: the slot is free */
    uint64_t until_us;                 /* it may wait so long for more messages */
    size_t bytes;
    uint32_t count, target; /* messages so far; with so many it waits no longer */
    uint32_t rounds;        /* batches in a row that could wait */
    bool held;              /* subscribers have output that the worker does not know of */
};

/* See cursor/coalesce.h. */
struct coalesce {
    struct coalesce_batch batches[COALESCE_CHANNELS_MAX];
    uint32_t written; /* sessions that hub_dirty() gave out since coalesce_release() */
    bool holding;     /* output that is added now does not make its session dirty */
};

/* See cursor/conflate.h. */
struct conflation {
    struct dun_map windows;                     /* by the address of their channel */
    struct dun_list by_end[DUN_NAMESPACES_MAX]; /* by the index of their namespace */
    struct dun_map busy; /* the channels of patterns that had a message within the interval */
    struct dun_list busy_by_end[DUN_NAMESPACES_MAX];
};

/* @fields reads the message from its first field on. */
typedef void (*bus_handler)(struct hub *h, const char *from_peer, struct mp_reader *fields);

enum { BUS_TYPES_MAX = 64 };

/* See bus/bus.h. */
struct bus {
    bus_handler handlers[BUS_TYPES_MAX];
    struct dun_map requests; /* see bus/request.h */
};

enum { LARGE_KEPT_MAX = 16 };

/* All that decides the bytes of an encoded message. */
struct large_key {
    struct store_msg *m;
    const struct hub_encoding *by;
    uint64_t epoch;
    bool numbered;
};

struct large_entry {
    struct large_key key;  /* has a reference to its message, so no other gets that address */
    struct dun_blob *blob; /* NULL: the entry is free */
};

/* See conn/large.h. */
struct large {
    struct large_entry entries[LARGE_KEPT_MAX];
    uint32_t next; /* where the search for an entry to replace begins */
};

/* A search of a feed that has found no message after `since`, up to `reached`; see history.c. */
struct hub_search {
    uint64_t channel_hash, epoch, since, reached;
    bool gap;
};

enum { HUB_SEARCHES_MAX = 64 };

struct hub {
    const struct hub_options *options;
    const struct store *store;
    struct hub_ops ops;
    struct hub_hooks hooks;
    void *hooks_ctx;
    uint8_t worker; /* goes into cookies */
    uint64_t now_ms, now_us, wall_ms;
    uint64_t backend_asked_s; /* while a backend_answer_fn runs: the wall clock at its request */
    struct hub_mode mode;
    struct dun_prng prng;
    uint8_t hash_key[16];
    struct counters counters; /* any thread may read it */

    /* Of the event being worked on; empty between two. */
    struct dun_buf replies; /* to the client */
    struct dun_buf scratch; /* decoded strings of one command */
    struct dun_buf body;    /* one HTTP answer's body, or a token's claims */
    void *command;          /* a protocol's note of the command that it runs; NULL: none */

    struct hub_sessions sessions;
    struct hub_clients clients;
    struct hub_moves moves;
    struct dun_ip bad_from;  /* who sent the last wrong key or token */
    uint64_t bad_signatures; /* the part of COUNTER_BAD_TOKENS that a wrong secret can explain */

    /* ---- publish/ ---- */
    struct hub_pending pending;
    struct pace pace;
    struct hub_broadcasts broadcasts;
    struct hub_lookups lookups;

    /* ---- access/ ---- */
    struct signers *signers; /* see signers.h; NULL until the first token or reload */
    struct origins *origins; /* see origins.h; NULL until a listed origin is admitted */

    /* ---- cursor/ ---- */
    struct hub_channels channels;
    struct hub_order order;
    struct holds holds;
    struct coalesce coalesce; /* output that waits for more */
    struct conflation conflation;
    struct hub_parts_encoded parts_encoded;
    uint32_t inline_left; /* messages that answers to subscribes may still hold in this turn */
    uint64_t encoded;     /* times that a message was encoded */

    /* ---- log/ ---- */
    struct hub_sources sources;
    struct hub_waits waits;
    struct hub_pages pages;
    struct hub_search searches[HUB_SEARCHES_MAX];
    uint32_t search_count;

    /* ---- bus/ ---- */
    struct bus bus;
    struct dun_map relays;          /* see relay.h */
    struct dun_rate_window relayed; /* bytes of long commands handed on, each second */

    /* ---- conn/ ---- */
    struct large large;
    struct hub_warned warned[HUB_WARNINGS_MAX];
    struct dun_list flows; /* of recovering sessions; see flow.h */
    uint32_t first_window; /* their first window in bytes; 0: there is no flow control */
};

/* For tables whose keys come from clients. */
static inline uint64_t hub_hash(const struct hub *h, struct dun_slice bytes)
{
    uint64_t hash;
    crypto_shorthash((uint8_t *)&hash, bytes.data, bytes.len, h->hash_key);
    return hash;
}

struct hub_channel {
    struct dun_map_node node;
    struct dun_list subs;
    const struct hub_namespace *ns;
    struct hub_log log;
    uint32_t sub_count;
    uint32_t name_len;
    bool history : 1;    /* it keeps one; a reload may change that */
    bool opening : 1;    /* its source has not finished opening it */
    bool charged : 1;    /* this worker holds it in ops.budget */
    bool has_parts : 1;  /* it is a pattern over a feed, and has no log of its own; see parts.h */
    bool is_part : 1;    /* it is a log of such a pattern, which clients and operators do not see */
    bool has_rounds : 1; /* it is in a tree or is a part; see round.h */
    /* The id of its open, without the worker; 0 if there was none. */
    uint64_t open_id : CACHE_ID_BITS;
    uint16_t asked_period;  /* in which an edge last asked how far its tree is; see idle.c */
    struct store_msg *last; /* delivered last, where messages may be told as changes */
    char name[];
};

static inline struct dun_slice hub_channel_name(const struct hub_channel *c)
{
    return dun_slice(c->name, c->name_len);
}

/* Whether @c is the peer's own, so that lists and events leave it out. */
static inline bool hub_channel_is_hidden(const struct hub_channel *c)
{
    return c->is_part || store_is_session_channel(hub_channel_name(c));
}

#endif
