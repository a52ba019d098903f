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

/* As in struct store_position. */
struct store_stray {
    uint64_t seq, guess_epoch, guess_from;
};

struct store_cached {
    struct dun_map_node node;
    struct dun_list_node holding; /* while it has messages */
    struct store_channel *log;    /* epoch 0: not loaded */
    uint64_t gone;                /* the voter has nothing up to this seq */
    struct store_stray *stray;    /* NULL: the channel is no feed's, or began where expected */
    uint32_t group;
    void *user;
};

/* @bytes_max 0: the store's max_memory. */
void store_cache_create(struct store *s, uint64_t bytes_max);
void store_cache_destroy(struct store *s); /* all channels must be closed */
void store_cache_show(struct store *s, bool shown);

struct store_cached *store_cache_find(const struct store *s, struct dun_slice channel);
struct store_cached *store_cache_open(struct store *s, struct dun_slice channel);
void store_cache_close(struct store *s, struct store_cached *c);

/* Empties @c, which goes on from this position. @stray may be NULL. */
void store_cache_begin(struct store *s, struct store_cached *c, uint64_t epoch, uint64_t seq,
                       const struct store_stray *stray);
/* The voter has nothing up to @seq, so we drop it too. */
void store_cache_gone(struct store *s, struct store_cached *c, uint64_t seq, bool evicted);
/* @m is the next message. It is not shared yet; the cache takes its own reference. */
void store_cache_append(struct store *s, struct store_cached *c, struct store_msg *m);
/* Takes those of the unbroken run @msgs that extend @c backwards. */
void store_cache_extend(struct store *s, struct store_cached *c, struct store_msg *const *msgs,
                        uint32_t count);
/* Drops old messages from a part of the channels; call it ten times a second. */
void store_cache_trim(struct store *s, uint64_t clock_ms);
uint64_t store_cache_bytes(const struct store *s);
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
uint64_t store_name_hash(const struct store *s, struct dun_slice name); /* keyed */
uint64_t store_max_memory(const struct store *s);
/* From now on the caller holds @bytes of max_memory; history makes room for them. */
void store_lend(struct store *s, uint64_t bytes);

#endif
