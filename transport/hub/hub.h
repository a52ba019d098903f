/* transport/hub/hub.h: the engine of one worker, with its sessions and channels.
 * Why: what a client may do and what it is owed does not depend on sockets, nor on the protocol
 * that it speaks (protocol.h). So the hub is sans-I/O: bytes and events in, bytes out.
 * (1) A subscription is a cursor (channel, epoch, seq). What a client gets in a channel is
 *     exactly the log after the cursor, in order (sub.c).
 * (2) There is no send queue per subscriber: a session with unsent bytes stops consuming, and
 *     catches up from the log.
 * (3) A message is encoded once per worker and encoding, when first needed.
 * (4) A channel is in the table while it has a subscriber.
 * (5) Nothing in the hub points to a session after its session_deinit().
 * hub_check() asserts (4), and the invariants of session.c, pending.c and wait.c.
 *
 * Threads: a hub and its sessions belong to one thread. It reads the store under ops.log_lock.
 * Time: the caller sets it with hub_time_us() before it hands in an event. */
#ifndef DUN_TRANSPORT_HUB_HUB_H
#define DUN_TRANSPORT_HUB_HUB_H

#include "base/blob.h"
#include "base/buf.h"
#include "base/ip.h"
#include "base/list.h"
#include "base/map.h"
#include "base/min_heap.h"
#include "base/prng.h"
#include "base/rate.h"
#include "store/internal_channels.h"
#include "store/pattern/tree_reader.h"
#include "transport/codec/filter.h"
#include "transport/hub/access/namespace.h"
#include "transport/hub/bus/bus.h"
#include "transport/hub/conn/backend.h"
#include "transport/hub/conn/large.h"
#include "transport/hub/cursor/coalesce.h"
#include "transport/hub/cursor/conflate.h"
#include "transport/hub/cursor/holds.h"
#include "transport/hub/hooks.h"
#include "transport/hub/protocol.h"
#include "transport/hub/publish/pace.h"
#include "transport/source/cache.h"
#include "transport/source/feed.h"

#include "base/log.h"
#include "transport/status/counters.h"
#include "transport/status/status.h"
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

struct hub_publish {
    struct dun_slice channel, key, data, tags, info;
    struct dun_slice user;          /* of that client, if `from_client` */
    const struct hub_namespace *ns; /* of the channel; NULL: none of the configured ones */
    bool from_client;               /* a client that may create only so many channels */
    /* @data came as bytes and has the mark (payload.h), but it would do as JSON. */
    bool reads_as_json;
    enum hub_retain { HUB_RETAIN_USUAL, HUB_RETAIN_YES, HUB_RETAIN_NO } retain; /* in a tree */
    struct store_publish_options options;
};

struct budget;
struct hub_change;

/* Why the request of a web page is refused. */
enum hub_page_refusal {
    HUB_PAGE_ORIGIN,    /* its origin is not allowed */
    HUB_PAGE_NO_ORIGIN, /* the browser does not name its origin */
    HUB_PAGE_OPERATOR,  /* it has another origin, and asks for what only operators may see */
    HUB_PAGE_HOST,      /* the browser has an unknown name for this peer */
    HUB_PAGE_REFUSALS
};

struct hub_ops {
    void *ctx;
    void (*log_lock)(void *ctx, uint32_t group);
    void (*log_unlock)(void *ctx, uint32_t group);
    /* A channel of @group got its first subscriber here, or lost its last. Only groups with such
     * channels need hub_deliver(). May be NULL. */
    void (*listen)(void *ctx, uint32_t group, bool opened);
    /* Hands a publish on; hub_replied() gives the answer for @cookie. All borrowed.
     * Errors: DUN_E_OVERLOADED. */
    dun_err (*submit)(void *ctx, uint64_t cookie, const struct hub_publish *p);
    void (*status)(void *ctx, struct hub_status *out);
    /* Appends what the peer @name has said of itself, a JSON object; nothing if it is silent. */
    void (*report)(void *ctx, const char *name, struct dun_buf *out);
    /* May clients see the logs? Then all in them is committed. False while the peer starts. Ask
     * under log_lock: then the answer is true of what you read. */
    bool (*readable)(void *ctx);
    /* May the log of a replicated group lack what was committed a moment ago? NULL: never. */
    bool (*lags)(void *ctx, uint32_t group);
    /* Begins a change of voters, and fills in its result at once.
     * Errors: DUN_E_UNREADY; DUN_E_TIMEOUT if an edge's voter has not responded. */
    dun_err (*change_voters)(void *ctx, struct hub_change *c);
    /* Applies @order to this peer; the next status shows it. May be NULL. */
    void (*drain)(void *ctx, const struct drain_order *order);
    /* Counts a connection of @user at this peer, until user_give(). NULL: users have no limits.
     * Errors: DUN_E_FULL too many connections; DUN_E_OVERLOADED too many new ones a second. */
    dun_err (*user_take)(void *ctx, struct dun_slice user, void **share);
    void (*user_give)(void *ctx, void *share);
    /* May @ip name the clients whose requests it relays? NULL: nobody may. */
    bool (*is_proxy)(void *ctx, const struct dun_ip *ip);
    /* Reports a refused request with its headers Origin and Host, if any. May be NULL. */
    void (*page_refused)(void *ctx, enum hub_page_refusal cause, struct dun_slice origin,
                         struct dun_slice host);
    /* Counts @s, a proxy's connection, as one of the address in s->ip, until address_give() or its
     * end. @connects: also as a new one. NULL: addresses have no limits. Errors: as user_take. */
    dun_err (*address_take)(void *ctx, struct session *s, bool connects);
    void (*address_give)(void *ctx, struct session *s);
    /* Whether output waits in the socket of @s, and the other end has taken none for @ms.
     * NULL: unknown. */
    bool (*stalled)(struct session *s, uint32_t ms);
    /* Whether the client of @s has sent input that the worker has yet to read. May be NULL. */
    bool (*input_waits)(struct session *s);
    /* Whether the client of @s has closed or reset its connection. May be NULL. */
    bool (*has_hung_up)(struct session *s);
    /* Returns true if the socket of @s has unread input, or its end. The worker then reads once more, even
     * if the protocol wants no input, and resumes @s. NULL only if has_hung_up is. */
    bool (*read_ahead)(struct session *s);
    /* Appends the name in the verified certificate of an MQTT client, or nothing if it has no name.
     * Returns false if there is no such certificate, or if it was taken before. May be NULL. */
    bool (*take_certificate)(struct session *s, struct dun_buf *name);
    /* From now on, the socket of @s takes no output while it has @bytes unsent. 0 lifts that
     * limit. May be NULL. */
    void (*limit_unsent)(struct session *s, uint32_t bytes);
    /* For an edge's node; see source/cache.h. hub_replied() and hub_completed() give the answers. Only a READ
     * may be refused. */
    dun_err (*edge)(void *ctx, const struct edge_request *r);
    const struct dun_log *log;     /* may be NULL */
    struct budget *budget;         /* for an edge's channels; NULL: nobody is charged */
    struct hub_bulk *bulk;         /* of all workers, by group; NULL: this hub is alone */
    _Atomic uint64_t *ping_load;   /* of all workers; needed if the options have a ping_budget */
    const struct hub_feeds *feeds; /* NULL: there are none */
    struct dashboard *dashboard;   /* only the admin listener has one */
    struct hub_backend backend;    /* for the URLs in the options */
    /* Sends opaque bytes to all other workers of the peer @to_name; NULL: of all peers.
     * May be lost. Errors: DUN_E_OVERLOADED. */
    dun_err (*cast)(void *ctx, const char *to_name, struct dun_slice bytes);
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

    struct hub_sessions sessions;
    struct hub_clients clients;
    struct hub_moves moves;
    struct dun_ip bad_from; /* who sent the last wrong key or token */

    /* ---- publish/ ---- */
    struct hub_pending pending;
    struct pace pace;
    struct hub_broadcasts broadcasts;
    struct hub_lookups lookups;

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

    /* ---- bus/ ---- */
    struct bus bus;
    struct dun_map relays, relay_questions; /* see relay.h */
    struct dun_rate_window relayed;         /* bytes of long commands handed on, each second */
    struct dun_list forwarded; /* API calls that wait for another peer, the oldest first */

    /* ---- conn/ ---- */
    struct large large;
    struct hub_warned warned[HUB_WARNINGS_MAX];
    struct dun_list flows; /* of recovering sessions; see flow.h */
    uint32_t first_window; /* their first window in bytes; 0: there is no flow control */
};

/* Borrows @options, @store and what @ops points to until hub_deinit(). */
void hub_init(struct hub *h, const struct hub_options *options, const struct store *store,
              const struct hub_ops *ops, uint8_t worker, uint64_t prng_seed);
/* All sessions must be gone. */
void hub_deinit(struct hub *h);
/* Uses @options from now on; the earlier ones may be freed. The namespaces must begin with those
 * in use, in the same order. What a client asks for next is judged by the new options; what it has, it
 * keeps. Call it between two events only. */
void hub_set_options(struct hub *h, const struct hub_options *options);
/* Asserts the invariants of this folder. Call it between two events only. */
void hub_check(const struct hub *h);
/* @now_us is monotonic, and @wall_ms counts from 1970. */
void hub_time_us(struct hub *h, uint64_t now_us, uint64_t wall_ms);

/* ---- events of the peer ---- */

/* Committed messages in the order of their groups' logs, and an edge's notices. Borrowed. */
void hub_deliver(struct hub *h, struct store_msg *const *msgs, uint32_t count);
/* Delivers the newest messages of the channels whose interval of conflation has passed. Call it before
 * writing. Returns the microseconds after which to call it again; 0: there is no need. */
uint64_t hub_conflate(struct hub *h);
/* The logs of @groups changed without hub_deliver(): compares every cursor in them with its log.
 * One walk over all channels, however many groups. */
void hub_resync(struct hub *h, const bool groups[DUN_GROUPS_MAX]);
/* Tells the subscribers of the channels in @missed that they may have lost messages with skip_history. */
void hub_missed(struct hub *h, const struct store_missed *missed);
/* A feed has a new epoch, or has skipped records: the cursors that this concerns compare with their
 * logs. The others have missed nothing, which they know better than a log that forgets channels. */
void hub_feeds_changed(struct hub *h);
/* The answer to a request that ops.submit took. */
void hub_replied(struct hub *h, const struct node_reply *r);
/* A source's upstream has responded to a fetch. @page is borrowed. */
void hub_completed(struct hub *h, const struct log_page *page);
/* edge_status.turn has changed. Unless it is 0, opens all channels; their clients go on. */
void hub_set_turn(struct hub *h, uint64_t turn);
/* Moves the channels of trees to the cache once the store shows that. Their cursors can always resume,
 * so unlike other channels they need not be open on both sides while the peer changes its role. */
void hub_follow_store(struct hub *h);
/* The peer has begun to read the sources itself; see hub_feeds.begin_reading. */
void hub_read_feeds(struct hub *h);
/* Answers all publishes in flight; their outcome is unknown. */
void hub_fail_pending(struct hub *h, dun_err e);
/* Sends up to @max clients to other peers, because this one is not ready, or starved. Those that it
 * can still serve in full stay. false: none is left to send. */
bool hub_dismiss(struct hub *h, uint32_t max);
/* Closes up to @max clients because this peer stops, and once it is `closing`, all idle HTTP
 * connections. A session stays until it has the replies to its requests. false: none is left. */
bool hub_drain(struct hub *h, uint32_t max);
/* Deadlines; call about once a second. */
void hub_tick(struct hub *h);
/* Lets cursors that are behind catch up, by a bounded number of messages. true: call again soon. */
bool hub_pump(struct hub *h);
static inline bool hub_pump_due(const struct hub *h)
{
    return !dun_slist_empty(&h->sessions.lagging) || tree_reader_has_work(&h->sources.trees);
}
/* Call this after all input was processed. Calls the flush hook, and starts the read barriers that
 * clients wait for. true: some work must wait; call again soon. */
bool hub_barriers(struct hub *h);
/* Lets paused clients and broadcasts publish again, as far as there is room. Call it after answers.
 */
void hub_pace(struct hub *h);
/* May a paused client publish again? Then call hub_pace() soon: no answer may come to remind you.
 */
bool hub_pace_due(const struct hub *h);
/* Takes the first session that has output or changed phase; NULL: none. */
struct session *hub_dirty(struct hub *h);
/* The output of all sessions was written, as far as their sockets took it. @now_us: after that. */
void hub_written(struct hub *h, uint64_t now_us);

/* For tables whose keys come from clients. */
static inline uint64_t hub_hash(const struct hub *h, struct dun_slice bytes)
{
    uint64_t hash;
    crypto_shorthash((uint8_t *)&hash, bytes.data, bytes.len, h->hash_key);
    return hash;
}

/* ---- channels ---- */

/* The configured namespace of @channel; NULL: there is none, or its source has no such channel. */
const struct hub_namespace *hub_ns(const struct hub *h, struct dun_slice channel);
static inline bool hub_publishes_to_feed(const struct hub_namespace *ns) /* @ns may be NULL */
{
    return ns != NULL && hub_source_takes(ns->source);
}
/* The part of @channel that names its namespace, for error messages. */
struct dun_slice hub_ns_name(const struct hub *h, struct dun_slice channel, bool *configured);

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

/* NULL: it has no subscriber here. */
struct hub_channel *hub_find(const struct hub *h, struct dun_slice channel);
/* Returns the next channel of the table, or the first if @after is NULL; see dun_map_next(). */
struct hub_channel *hub_next(const struct hub *h, const struct hub_channel *after);
/* The channels that clients have subscribed to, which leaves out the parts of patterns. */
static inline size_t hub_channel_count(const struct hub *h)
{
    return h->channels.by_name.count - h->channels.hidden_count;
}
/* Finds the channel, or adds it for @s. Returns NULL if an edge's budget refuses that (budget.h). */
struct hub_channel *hub_channel(const struct session *s, struct dun_slice channel,
                                const struct hub_namespace *ns);
void hub_release(struct hub *h, struct hub_channel *c); /* if unused */
/* Waits until @c, which is opening, is open. If w->done() gets a page, all messages after its position
 * are yet to be delivered. Errors: as wait_in_queue(). */
dun_err hub_channel_await(struct session *s, const struct hub_channel *c,
                          struct waiter *w) DUN_MUST_USE;
/* Keeps @m as the base for the next delta. If there is no room, the next message is sent whole. */
void hub_channel_keep_last(struct hub *h, struct hub_channel *c, struct store_msg *m);
/* If an edge's budget is nearly full, ends some subscriptions of the users that fill it. */
void hub_channel_tick(struct hub *h);
/* Ending subscriptions changes the table, so a walk over the table only notes the names for that. */
void hub_note_channel(struct dun_buf *names, const struct hub_channel *c);
struct hub_channel *hub_pop_noted(const struct hub *h, struct dun_buf *names);
void hub_channel_check(const struct hub *h);

/* Puts @s in the queue of sessions with a cursor that is behind its log, or takes it out. */
void hub_lag(struct session *s);
void hub_unlag(struct session *s);

#endif
