/* store/idempotency.h: which (channel, key) was published lately, and at which position.
 * Why: a client that saw no acknowledgement repeats its publish on any peer and gets the position
 * of the first one. Entries expire by the time in the operations, so the table is the same on every
 * peer. There may be a million entries, so each holds a digest instead of the names, and many share
 * one allocation.
 * (1) Entries are in order of time; an expired one is never found. It expires after
 *     DUN_IDEMPOTENCY_TTL_MS, or when an operation says so (store_idempotency_forget).
 * (2) count <= DUN_IDEMPOTENCY_PER_GROUP_MAX. */
#ifndef DUN_STORE_IDEMPOTENCY_H
#define DUN_STORE_IDEMPOTENCY_H

#include "base/list.h"
#include "base/map.h"
#include "base/slice.h"

enum { STORE_KEY_ID_SIZE = 16 };

/* Digest of channel and key, the same on every peer. Nobody can construct a collision (BLAKE2b). */
struct store_key_id {
    uint8_t bytes[STORE_KEY_ID_SIZE];
};

struct store_key {
    struct dun_map_node node;
    struct store_key_id id;
    uint64_t seq, epoch, time_ms;
};

enum { STORE_KEYS_PER_BLOCK = 128 };

struct store_key_block {
    struct dun_slist_node link;
    uint32_t first, end;                       /* entries in use: at[first .. end - 1] */
    struct store_key at[STORE_KEYS_PER_BLOCK]; /* oldest first */
};

struct store_idempotency {
    struct dun_map map;
    struct dun_slist blocks; /* oldest first; no block is empty */
    uint64_t block_bytes;
    uint64_t forget_ms; /* entries from before this time have expired */
};

void store_idempotency_deinit(struct store_idempotency *t);
/* Memory of the table. */
uint64_t store_idempotency_bytes(const struct store_idempotency *t);
struct store_key_id store_key_id(struct dun_slice channel, struct dun_slice key);
/* Removes up to @max expired entries. */
void store_idempotency_expire(struct store_idempotency *t, uint64_t clock_ms, uint32_t max);
/* Entries from before @before_ms have expired. */
void store_idempotency_forget(struct store_idempotency *t, uint64_t before_ms);
/* The entry, or NULL. An expired entry found is removed, and all older ones with it.
 * @hash_key  this peer's own, against flooding: always the same for a table */
const struct store_key *store_idempotency_find(struct store_idempotency *t,
                                               const uint8_t hash_key[16],
                                               const struct store_key_id *id, uint64_t clock_ms);
/* In the table, expired or not? */
bool store_idempotency_has(const struct store_idempotency *t, const uint8_t hash_key[16],
                           const struct store_key_id *id);
/* Room for one more among @max? A full table forgets its oldest entry for it, unless that is
 * younger than DUN_IDEMPOTENCY_KEEP_MS. */
bool store_idempotency_room(struct store_idempotency *t, uint32_t max, uint64_t clock_ms);
/* Adds an entry that is not in the table; there must be room. */
void store_idempotency_add(struct store_idempotency *t, const uint8_t hash_key[16],
                           const struct store_key_id *id, uint64_t seq, uint64_t epoch,
                           uint64_t time_ms);

static inline struct store_key_block *store_key_block_of(struct dun_slist_node *link)
{
    return DUN_ITEM(link, struct store_key_block, link);
}

/* The oldest; NULL = none. */
static inline const struct store_key *store_idempotency_oldest(const struct store_idempotency *t)
{
    const struct store_key_block *b = store_key_block_of(dun_slist_first(&t->blocks));
    return b == NULL ? NULL : &b->at[b->first];
}

/* The time of the newest entry; 0 if there is none. */
static inline uint64_t store_idempotency_newest_ms(const struct store_idempotency *t)
{
    const struct store_key_block *b = store_key_block_of(dun_slist_last(&t->blocks));
    return b == NULL ? 0 : b->at[b->end - 1].time_ms;
}

#endif
