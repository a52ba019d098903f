/* store/skips.h: which channels have had messages with skip_history.
 * Why: such a message is in no history, so a peer that copies a group never sees it, and no position shows
 * the loss. A group therefore notes the last such operation, and a copy brings that note along. Channels
 * share slots, so a channel may be told of another one's loss, but no loss is missed. */
#ifndef DUN_STORE_SKIPS_H
#define DUN_STORE_SKIPS_H

#include "base/mp.h"
#include "store/op.h"

enum { STORE_SKIP_SLOTS = 1024 /* of each group */ };

/* The slot of @channel among those of all groups. */
static inline uint32_t store_skip_slot(uint32_t group, struct dun_slice channel)
{
    return group * STORE_SKIP_SLOTS +
           (uint32_t)(store_fixed_hash(channel) >> 32) % STORE_SKIP_SLOTS;
}

/* A set of slots whose subscribers may have missed such a message. */
struct store_missed {
    uint64_t bits[DUN_GROUPS_MAX * STORE_SKIP_SLOTS / 64];
};

/* Creates the set if *@set is NULL; free it with dun_free(). */
void store_missed_add(struct store_missed **set, uint32_t slot);

static inline bool store_missed_has(const struct store_missed *set, uint32_t slot)
{
    return (set->bits[slot / 64] >> slot % 64 & 1) != 0;
}

struct store;
struct store_group;

/* The last such operation in @slot, if it is one that the group did not have before it was last
 * replaced. Otherwise 0. */
uint64_t store_skipped_op(const struct store *s, uint32_t slot);

/* ---- for the files of store/ ---- */

void store_skips_note(struct store_group *g, struct dun_slice channel);
void store_write_skips(struct dun_buf *b, const struct store_group *g);
bool store_read_skips(struct mp_reader *r, struct store_group *g); /* false: it is malformed */

#endif
