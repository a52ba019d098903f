/* store/cache.h: the channels that an edge has open, as its voter has told them.
 * Why beside the groups: an edge that becomes a voter fills them while its clients read on. Whether
 * store_position(), store_read() and store_read_until() see the cache or the groups is one switch,
 * so no reader has to know. Groups and guards are those of the store.
 * (1) A channel holds an unbroken run of messages that ends at its position, or none.
 * (2) It holds no more than its namespace allows, and all together at most bytes_max.
 * Threads: the store's writer. */
#ifndef DUN_STORE_CACHE_H
#define DUN_STORE_CACHE_H

#include "store/channel.h"
#include "store/store.h"

enum { STORE_OTHER_LOGS_MAX = 4 };

/* What the voter has told of a feed's channel, beyond its position. */
struct store_feed_facts {
    uint64_t moved_seq, stray_seq, guess_epoch, guess_from, end_seq; /* as in store_position */
    /* While no message of the channel is known, its log is a guess, and a reader may know better.
     * These are the other logs that readers have named, and how far the voter had read each. */
    struct {
        uint64_t epoch, seq;
    } other_logs[STORE_OTHER_LOGS_MAX];
};

struct store_cached {
    struct dun_map_node node;
    struct dun_list_node holding;  /* while it has messages */
    struct store_channel *log;     /* epoch 0: not loaded */
    uint64_t gone;                 /* the voter has nothing up to this seq */
    struct store_feed_facts *feed; /* NULL: there are none */
    uint32_t group;
    bool had_message; /* in this epoch, so its log is no guess */
    bool lags;        /* as in store_position */
    void *user;
};

/* @bytes_max 0: the store's max_memory. */
void store_cache_create(struct store *s, uint64_t bytes_max);
void store_cache_destroy(struct store *s); /* all channels must be closed */
void store_cache_show(struct store *s, bool shown);
bool store_shows_cache(const struct store *s, uint32_t group); /* reader */

struct store_cached *store_cache_find(const struct store *s, struct dun_slice channel);
struct store_cached *store_cache_open(struct store *s, struct dun_slice channel);
void store_cache_close(struct store *s, struct store_cached *c);

/* Empties @c, which goes on from the epoch and seq of @at, with what that says of a feed. */
void store_cache_begin(struct store *s, struct store_cached *c, const struct store_position *at);
/* The channel came from another log with message @seq, or a later one. 0: no move is known. */
void store_cache_moved(struct store *s, struct store_cached *c, uint64_t seq);
/* The voter accepts @epoch as the log of @c too, and has read it up to @seq. Has no effect if the
 * cache knows better, or has STORE_OTHER_LOGS_MAX such logs. */
void store_cache_other_log(struct store *s, struct store_cached *c, uint64_t epoch, uint64_t seq);
/* Reader. As store_position(), but in @epoch if that is one of the channel's other logs. */
struct store_position store_cache_position_in(const struct store *s, uint32_t group,
                                              struct dun_slice channel, uint64_t epoch);
/* The voter has nothing up to @seq, so we drop it too. */
void store_cache_gone(struct store *s, struct store_cached *c, uint64_t seq, bool evicted);
/* @m is the next message. It is not shared yet; the cache takes its own reference. */
void store_cache_append(struct store *s, struct store_cached *c, struct store_msg *m);
/* Takes those of the unbroken run @msgs that extend @c backwards. */
void store_cache_extend(struct store *s, struct store_cached *c, struct store_msg *const *msgs,
                        uint32_t count);
/* Reader. A tree's watermark is the offset up to which this peer has every message of it. At an edge, that
 * holds only for the open channels that do not lag, and it is 0 while the voter sends none. */
uint64_t store_watermark(const struct store *s, uint32_t group);
void store_cache_set_watermark(struct store *s, uint32_t group, uint64_t seq);
void store_cache_set_lags(struct store *s, struct store_cached *c, bool lags);
/* Returns the STORE_MSG_WATERMARK of the tree with this @root. It has one reference. */
struct store_msg *store_watermark_notice(struct dun_slice root, uint64_t epoch, uint64_t seq);
/* Returns a notice at the present position of @channel, which is open. It has one reference. */
struct store_msg *store_cache_notice(const struct store *s, struct dun_slice channel,
                                     enum store_msg_kind kind);
/* Drops old messages from a part of the channels; call it ten times a second.
 * @clocks_ms: one for each group. */
void store_cache_trim(struct store *s, const uint64_t *clocks_ms);
uint64_t store_cache_bytes(const struct store *s);
uint64_t store_cache_bytes_max(const struct store *s);
void store_cache_check(const struct store *s);

/* ---- for a voter of edges ---- */

/* The three readers of store.h, for the groups whatever is shown. */
struct store_position store_log_position(const struct store *s, uint32_t group,
                                         struct dun_slice channel);
dun_err store_log_read(const struct store *s, uint32_t group, struct dun_slice channel,
                       uint64_t after_seq, struct store_msg **out, uint32_t max,
                       uint32_t *count) DUN_MUST_USE;
uint32_t store_log_read_until(const struct store *s, uint32_t group, struct dun_slice channel,
                              uint64_t last_seq, struct store_msg **out, uint32_t max);
/* Returns true if @op, a request by id, has been published. @out is then the result of a repeat. */
bool store_was_published(const struct store *s, uint32_t group, const struct store_op *op,
                         struct store_result *out);
uint64_t store_max_memory(const struct store *s);
/* From now on the caller holds @bytes of max_memory; history makes room for them. */
void store_lend(struct store *s, uint64_t bytes);

#endif
