/* store/retention/holds.h: keeps the position of a channel while it has subscribers.
 * Why: when the table of parked positions forgets one, the channels without a position in that slot
 * get another epoch (parked.h). Their subscribers would be told of a gap because of other channels.
 * So once a group may forget positions, each peer asks for a hold on the channels that it serves.
 * The requests are the data of its read barriers. A hold is a lease, so a peer that dies leaves
 * none behind.
 * (1) Holds are logical state. A held position is in its hold, and not in the table of parked ones.
 * (2) No subscribe waits for its hold. A request carries the position that its peer saw. If that
 *     has been forgotten meanwhile, it is restored, provided that no message can have been
 *     forgotten with it.
 * (3) A client may return within history_ttl. So the primary renews a lease for that long after the
 *     last subscriber has asked for it. */
#ifndef DUN_STORE_RETENTION_HOLDS_H
#define DUN_STORE_RETENTION_HOLDS_H

#include "base/mp.h"
#include "store/state/store_state.h"

enum {
    STORE_HOLD_LAP_MS = 20000, /* a peer asks so often for each of its channels */
    STORE_HOLDS_SHARE = 8      /* of max_memory; a peer asks for no new holds beyond it */
};

/* Reader. Do the channels of @group need holds? Once that is true, ask for all of them at once. */
bool store_needs_holds(const struct store *s, uint32_t group);
/* Reader. Appends a request to @requests if @channel needs a hold, or a longer one. Returns the channel's
 * epoch, or 0 if it is of a kind or in a group that needs no holds. */
uint64_t store_ask_hold(const struct store *s, uint32_t group, struct dun_slice channel,
                        struct dun_buf *requests);

/* For a primary. Appends the requests of (3) that are due. */
void store_holds_linger(const struct store *s, uint32_t group, uint64_t now_ms,
                        struct dun_buf *requests);

/* ---- for the files of store/ ---- */

void store_holds_deinit(struct store_holds *h);
bool store_holds_are_needed(const struct store *s, const struct store_group *g);
/* How many channels of @g may be parked, without forgetting any before the peers have had time to ask. */
uint32_t store_holds_allow(const struct store_group *g, uint64_t now_ms);
/* The rest of store_ask_hold(). @c is the channel if it is live, and otherwise NULL. */
uint64_t store_holds_ask(const struct store *s, const struct store_group *g,
                         struct dun_slice channel, const struct store_channel *c,
                         struct dun_buf *requests);
void store_holds_apply(struct store_group *g, struct dun_slice requests);
/* Parks the positions of the holds that have ended. Returns true if that has forgotten another. */
bool store_holds_expire(struct store_group *g, uint64_t next_epoch);

static inline bool store_holds_have_ended(const struct store_holds *h, uint64_t now_ms)
{
    return h->bytes != 0 && h->end_ms <= now_ms;
}

/* As store_parked_place(), store_parked_take() and store_parked_add(), also for a held channel. */
struct store_place store_place_find(const struct store_group *g, struct dun_slice name);
struct store_place store_place_take(struct store_group *g, struct dun_slice name);
struct store_place store_place_add(struct store_group *g, struct dun_slice name,
                                   struct store_place place, uint64_t next_epoch);

/* The HOLDS records of stream.h. @all: include what is local to this peer. */
bool store_holds_have_record(const struct store_holds *h, uint32_t slot);
void store_write_holds(struct dun_buf *b, const struct store_group *g, uint32_t slot, bool all);
bool store_read_holds(struct mp_reader *r, struct store_group *g); /* false: it is malformed */

#endif
