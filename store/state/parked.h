/* store/state/parked.h: the positions (epoch and seq) of channels that the store has dropped.
 * Why: a client that returns to a dropped channel has missed nothing, and must not be told of a
 * loss. So the store keeps the position, in a fifth of the memory, and the next publish continues
 * from it. When a slot of the table is full, its oldest position is forgotten, and that channel
 * begins again with a new epoch, unless it has subscribers (holds.h).
 * Part of the logical state: it depends on the operations only.
 * (1) A channel is live or parked or neither.
 * (2) A forgotten channel never gets an earlier epoch again: the slot's floor is raised above it.
 *     Channels without a position begin with the floor of their slot. With many slots, forgetting
 *     one channel changes the epoch of few others.
 * (3) A channel that has no position in some epoch never gets an earlier one, except from a hold.
 *     So it has lost no message since, unless a position of that epoch or a later one was
 *     forgotten.
 * A feed uses this type a second time, only as a bounded table of moves (ingest.c). There,
 * `evicted` marks a channel's first message, which is no move. */
#ifndef DUN_STORE_STATE_PARKED_H
#define DUN_STORE_STATE_PARKED_H

#include "base/slice.h"

enum { STORE_PARKED_SLOTS = 1024, STORE_PARKED_PER_SLOT = 8 };

struct store_place {
    uint64_t tag; /* digest of the name, without collisions in practice */
    uint64_t epoch;
    uint64_t seq : 63;
    uint64_t evicted : 1; /* as in the channel; local to this peer, not logical state */
};

struct store_parked_slot {
    uint64_t floor;         /* first epoch of channels without a position */
    struct store_place *at; /* oldest first */
    /* Local to this peer: the highest epoch of a forgotten position, and a Bloom filter of the tags
     * that were forgotten since that last rose. */
    uint64_t forgotten_epoch, forgotten_tags;
    uint32_t count;
};

struct store_parked {
    struct store_parked_slot slots[STORE_PARKED_SLOTS];
    uint32_t count;
    uint64_t bytes; /* taken by the positions */
};

/* What stands for a channel's name. */
struct store_place_key {
    uint32_t slot;
    uint64_t tag;
};

struct store_place_key store_place_key(struct dun_slice name);
void store_parked_deinit(struct store_parked *p);
/* The position of @k. If there is none, seq is 0 and epoch is the floor of its slot. */
struct store_place store_parked_place(const struct store_parked *p, struct store_place_key k);
/* The same, and removes the position, because the channel is live again. */
struct store_place store_parked_take(struct store_parked *p, struct store_place_key k);
/* Adds the position of @k and fills in its tag. A full slot forgets another position, and its
 * floor is then @next_epoch. Returns the forgotten position; seq 0: there was room. */
struct store_place store_parked_add(struct store_parked *p, struct store_place_key k,
                                    struct store_place place, uint64_t next_epoch);
/* Notes for (3) that @k has lost a position in @epoch. */
void store_parked_note_forgotten(struct store_parked *p, struct store_place_key k, uint64_t epoch);
/* May @k have lost a position in @epoch, or in a later one? */
bool store_parked_may_have_forgotten(const struct store_parked *p, struct store_place_key k,
                                     uint64_t epoch);
/* Sets the floor of a slot from a snapshot, which does not say what was forgotten. */
void store_parked_load_floor(struct store_parked *p, uint32_t slot, uint64_t floor);
/* Adds a position from a snapshot. false: the slot is full or already has this tag. */
bool store_parked_load(struct store_parked *p, uint32_t slot, struct store_place place);

#endif
