/* store/store.h: the channel logs of a peer, in groups.
 * Why: every peer serves history from its logs, and a subscriber is a cursor in one, so no client
 * needs a queue of its own. Sans-I/O: time comes in as arguments.
 *
 * Groups 0 to group_count - 1 are replicated: every peer applies the same operations to them. The
 * feed_count groups behind them hold messages that each peer reads from a source by itself, such as
 * a Kafka topic, and adds with store_ingest().
 *
 * (1) The logical state of a replicated group (channels with epoch and seq, live, parked or held,
 *     last values, idempotency table, request tables, group epoch, clock) depends only on the
 *     operations applied, in order; store_digest() hashes exactly that.
 * (2) seq rises within a channel. Operations number messages 1, 2, 3, ...; a feed leaves holes, and so
 *     does a tree (tree.h).
 * (3) A channel retains its newest messages, each linked by prev_seq to the one before it. So a
 *     message is the next one for a cursor if and only if prev_seq <= cursor < seq.
 * (4) Trimming by count, age or memory removes a channel's oldest messages first and changes no
 *     logical state. A channel's last value can still be read, as its only message.
 * (5) After every call bytes <= max_memory, as far as eviction (evict.h) can see to that. Keys and
 *     empty channels count only up to their shares. In replicated groups, channels, keys and values
 *     are logical state, so only an operation may drop them (idle.h).
 * store_check() asserts (2), (3) and (5).
 *
 * Threads: one writer. Other threads may call the functions marked "reader" while they hold the
 * caller's read lock of that group. The writer calls guard.begin before and guard.end after every
 * change of a group (NULL: there are no other threads). */
#ifndef DUN_STORE_STORE_H
#define DUN_STORE_STORE_H

#include "store/msg.h"
#include "store/namespace.h"
#include "store/op.h"

struct store_guard {
    void (*begin)(void *ctx, uint32_t group);
    void (*end)(void *ctx, uint32_t group);
    void *ctx;
};

struct store_config {
    uint32_t group_count; /* replicated, at least 1 */
    uint32_t feed_count;  /* for feeds; at most DUN_GROUPS_MAX with the others */
    const struct store_namespace *namespaces; /* copied; entry "" required */
    uint32_t namespace_count;
    uint64_t max_memory;   /* bytes of retained messages, channels, keys and last values */
    uint64_t state_memory; /* the part of that for state_memory.h; 0: a quarter, not hard */
    bool adds_namespaces;  /* an unknown namespace is added, with the options of the entry "" */
    uint8_t hash_key[16];  /* keys the tables against flooding; any value */
    /* Entries of a group's tables, the same on every peer; 0: the most. Lower in the
     * simulator, whose short runs must fill them. */
    uint32_t keys_max, channels_max, origins_max;
    struct store_guard guard;
};

struct store;

dun_err store_create(struct store **out, const struct store_config *c) DUN_MUST_USE;
void store_destroy(struct store *s);

/* Replicated group of a channel: the same on every peer (fixed hash), and for a whole tree. The group
 * of a feed's channel: group_count + store_group_of(channel, feed_count). */
uint32_t store_group_of(struct dun_slice channel, uint32_t group_count);
uint64_t store_name_hash(const struct store *s, struct dun_slice name); /* keyed; differs by peer */
const struct store_namespace *store_ns(const struct store *s, struct dun_slice channel);
const struct store_namespace *store_namespaces(const struct store *s,
                                               uint32_t *count); /* by index */
/* Adds the namespaces of @list that are new, and gives the others their values; none is removed.
 * Touches no group: store_trim() and later publishes drop what is too much now, a part at a time.
 * Errors, without effect: DUN_E_CONFIG as for store_create(), or too many in all. */
dun_err store_set_namespaces(struct store *s, const struct store_namespace *list,
                             uint32_t count) DUN_MUST_USE;

/* Has this peer applied about all that is committed? Until then, which is also at first, owed messages age
 * only with the operations, because the next one may say that they were delivered in time. */
void store_set_current(struct store *s, bool is_current);

/* The seq in the result of a publish with skip_history. 0 would mean that it was refused. */
#define STORE_SEQ_SKIPPED UINT64_MAX

struct store_result {
    enum store_op_type type;
    dun_err err; /* DUN_OK; DUN_E_FULL: a table of the group is at its limit, nothing published, nor
                  * will be by a repeat; DUN_E_STATE_FULL: likewise, by state_memory.h;
                  * DUN_E_CONFLICT: its fence refuses it (sessions/apply.h);
                  * DUN_E_STALE: repeat of a request that was published;
                  * DUN_E_TIMEOUT: a request by id, not applied now, whose outcome is unknown */
    bool duplicate; /* the idempotency key was known: seq and epoch of the first publish */
    bool created;   /* it is the first message of its channel, as far as the group remembers */
    uint32_t origin;
    uint64_t origin_boot, request;
    bool resync; /* epochs of channels may have changed: all subscribers must check */
    uint64_t seq, epoch;
    /* For a read barrier, this is the newest offset in the group's trees when it was applied. */
    uint64_t tree_head;
    struct store_msg *msg; /* new message, borrowed until the next writer call; NULL if none */
    /* The wills and notices that commands for sessions have published, in order; borrowed likewise. */
    struct store_msg *const *derived;
    uint32_t derived_count;
};

/* Applies one committed operation. Deterministic: depends on (group state, @time_ms, @op) only.
 * @time_ms  the group's clock, from the log entry; never goes back within a group
 * @op       must decode (it was validated before replication); the store keeps a reference
 * A DUN_E_STALE repeat reports the position of the first application in seq and epoch when the
 * group still knows it (last DUN_INFLIGHT_MAX requests of that origin), else 0. */
void store_apply(struct store *s, uint32_t group, uint64_t time_ms, struct dun_blob *op,
                 struct store_result *out);

struct store_runs;

/* A feed's source may have several logs at once, as a topic has partitions, each with its epoch. */
struct store_source {
    bool (*has_epoch)(const void *ctx, uint64_t epoch); /* now; false for one that is over */
    const void *ctx;
    /* Is the message in another log than where its channel would be looked for? Asked only for a
     * channel's first one. NULL: never. */
    bool (*is_stray)(void *stray_ctx);
    void *stray_ctx;
    /* While the source's history is being read, and no reader is placed in it; else NULL. Then a
     * channel moves only with a message that was written no earlier than its last one. */
    struct store_runs *runs;
    uint64_t written_ms; /* of the message, by the source's clock; 0: not known */
    bool deletes;        /* the message ends its channel; see tombstones.h */
};

/* Adds @m, to which the caller has the only reference, to a feed's @group. Nothing is copied: any
 * thread can create the message, and afterwards the caller can hand the same one to subscribers.
 * The store takes a reference of its own if the namespace has history. The caller sets these:
 * @m->seq       above all earlier ones of the channel; in Kafka the offset + 1, as 0 means "none"
 * @m->prev_seq  a lower seq; the caller has added every message of the channel between the two,
 *               because it has read the source from there on. The store raises it to the newest
 *               message that it had, so a feed need not remember its channels.
 * @m->epoch     names one life of the source; another epoch begins the channel's log anew
 * @m->time_ms   by the clock of store_trim(); raised to the latest time of the group
 * @source       NULL: it has one log. If it still has the epoch that the channel leaves, the
 *               channel has moved; see store_position.moved_seq.
 * Errors: DUN_E_STALE   seq is not above the channel's newest, as when a source is read again
 *         DUN_E_GONE    the channel has left this log, and the store notes that move; see `runs`
 *         DUN_E_DENIED  @group is replicated
 * On an error @m is in no log. */
dun_err store_ingest(struct store *s, uint32_t group, struct store_msg *m,
                     const struct store_source *source) DUN_MUST_USE;

/* Reader. A channel of a feed that has no position may have had messages of @epoch up to this seq,
 * and none later. 0: it had none. */
uint64_t store_forgotten(const struct store *s, uint32_t group, uint64_t epoch);

/* Drops retained messages of @group past their age, and idle channels if it is a feed's. Call about
 * once a second. @now_ms: the same clock as time_ms of store_apply() or store_ingest(). */
void store_trim(struct store *s, uint32_t group, uint64_t now_ms);

/* Decides for how long keys are remembered, so that they fit into their share of the memory.
 * Call once a second, after store_trim() for all groups. */
void store_fit_keys(struct store *s);
/* Is the keys' share of the memory used up? Then do not propose publishes with a key. */
bool store_keys_full(const struct store *s);

struct store_position {
    uint64_t epoch;     /* of the channel; if it is new, the one it will begin with, which in a feed
                         * only the source knows: 0 */
    uint64_t seq;       /* head; 0 = nothing published */
    uint64_t first_seq; /* the log is complete from here on: a reader that has seen first_seq - 1
                         * misses nothing; seq + 1 when no message is retained */
    bool evicted;       /* the newest missing one went by memory pressure, not age or count */
    /* A feed's channel came to this epoch from another partition with the message of this seq. A
     * reader below it has missed messages there. 0: no move is known. The store may know a move,
     * and so the epoch, though it has forgotten the channel's seq. */
    uint64_t moved_seq;
    /* The seq of the channel's first message, if that was a stray (store_source) and the channel
     * has not moved since. Else 0. */
    uint64_t stray_seq;
    /* With stray_seq, unless 0: the log in which the channel was expected, and the seq from which on
     * it is known to have had no message there. The source knows these, not the feed's store. */
    uint64_t guess_epoch, guess_from;
    /* In a feed, as an edge's voter sees it: messages up to this seq are not new, though the voter
     * may have yet to read them. 0: none is unread. */
    uint64_t end_seq;
    bool
        cached; /* it is that of an edge's cache; epoch 0: the channel is not open, or not loaded */
    bool partial; /* the edge's voter may have messages below first_seq; a round has more pages */
    bool absent;  /* a tree has no such channel */
    bool lags;    /* in an edge's cache: the watermark does not cover this channel */
    /* In a page of a tree: what is missing was in a dropped channel, which may not have matched. */
    bool forgotten;
    /* A reader at offset 0 of the epoch that was asked about, which is an earlier one, has missed
     * nothing. */
    bool continues;
    /* In a page of a tree: the edge's cache has got the channel's messages up to `seq`. */
    bool complete;
};

/* Reader. The position of a channel, even if it was dropped. */
struct store_position store_position(const struct store *s, uint32_t group,
                                     struct dun_slice channel);

/* Reader. The value of store_position.continues for @epoch. @channel is replicated, and in no
 * tree. */
bool store_epoch_continues(const struct store *s, uint32_t group, struct dun_slice channel,
                           uint64_t epoch);

/* Reader. What follows @after_seq, in ascending order, each message with a reference for the
 * caller. A message comes next for a cursor if prev_seq <= cursor < seq, so a cursor may lie in a
 * hole.
 * @out   room for @max; *count is set
 * Errors: DUN_E_GONE  the message that comes next is no longer retained; *count = 0. */
dun_err store_read(const struct store *s, uint32_t group, struct dun_slice channel,
                   uint64_t after_seq, struct store_msg **out, uint32_t max,
                   uint32_t *count) DUN_MUST_USE;

/* Reader. The newest messages up to and including @last_seq, at most @max, in ascending order, each
 * with a reference for the caller. Returns their number. */
uint32_t store_read_until(const struct store *s, uint32_t group, struct dun_slice channel,
                          uint64_t last_seq, struct store_msg **out, uint32_t max);

bool store_group_is_empty(const struct store *s, uint32_t group); /* it has no channel and no key */
/* Does @group retain a message or value of the application? The peers' own channels do not count. */
bool store_has_messages(const struct store *s, uint32_t group);

/* Calls @each with the retained messages of @group, by namespace and then oldest first, and then
 * with the last values that are not among them. */
void store_each_message(const struct store *s, uint32_t group,
                        void (*each)(void *arg, const struct store_msg *m), void *arg);

/* Empties a group: a recovering peer starts from nothing, or a feed reads its source anew. */
void store_reset(struct store *s, uint32_t group);

uint64_t store_group_epoch(const struct store *s,
                           uint32_t group); /* reader; 0 before the first EPOCH */
/* Reader. The epoch that the last EPOCH operation gave; 0 before the first. */
uint64_t store_group_first_epoch(const struct store *s, uint32_t group);
/* The bytes of the last INTENT, until the next writer call. cluster/voters/intent.h reads them. */
struct dun_slice store_group_intent(const struct store *s, uint32_t group);
/* Reader. The highest request applied of that boot of @origin; 0: none. With STORE_ORIGIN_BY_ID,
 * @boot is the id, here and below. */
uint64_t store_last_request(const struct store *s, uint32_t group, uint32_t origin, uint64_t boot);
/* Reader. Would an operation with this @request, which is not 0, be taken for a repeat? */
bool store_has_request(const struct store *s, uint32_t group, uint32_t origin, uint64_t boot,
                       uint64_t request);
/* Reader. The newest offset in the group's trees. */
uint64_t store_tree_head(const struct store *s, uint32_t group);
/* Reader. Newest time_ms applied; 0 = none. */
uint64_t store_group_clock(const struct store *s, uint32_t group);
/* Any thread, without the guard. What to add to a time of the group's clock, such as a message's,
 * to get the time of day. It is 0 for a feed. */
int64_t store_lag_ms(const struct store *s, uint32_t group);
void store_set_lag(struct store *s, uint32_t group, int64_t lag_ms);
/* Reader. Changes whenever a snapshot or a reset takes the place of the group. */
uint64_t store_group_generation(const struct store *s, uint32_t group);
uint64_t store_digest(const struct store *s, uint32_t group);

struct store_stats {
    uint64_t channels, messages, bytes, keys, key_bytes;
    uint64_t values, state_bytes, state_bytes_max; /* last values, what they take, state_memory */
    uint64_t sessions;                             /* of MQTT clients; they count in state_bytes */
    uint64_t key_window_ms;                        /* keys are remembered for this long */
    uint64_t evicted, expired;                     /* messages so far, by memory and by age */
    uint64_t evicted_last; /* the part of `evicted` from namespaces with that option */
    uint64_t
        over_bytes; /* the logical state alone exceeds max_memory by this; no history is kept */
    uint64_t tree_channels;      /* all channels of the fullest group that has a tree */
    char tree[DUN_NAME_MAX + 1]; /* the namespace of a tree in that group */
};
void store_stats(const struct store *s, struct store_stats *out);

struct store_namespace_usage {
    char name[DUN_NAME_MAX + 1];
    uint64_t bytes, bytes_max; /* of its messages, channels and values; its own max_memory, or 0 */
    uint64_t channels, messages;
    uint64_t evicted, limited; /* messages so far; the part of them for its own max_memory */
    /* How far back its history reaches: to its oldest message, or to the newest evicted one. */
    uint64_t reach_ms;
};

struct store_usage {
    uint32_t count;
    struct store_namespace_usage at[STORE_NAMESPACES_MAX];
};
void store_usage(const struct store *s, struct store_usage *out);
void store_check(const struct store *s, uint32_t group);
void store_check_all(const struct store *s);

#endif
