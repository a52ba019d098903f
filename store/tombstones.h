/* store/tombstones.h: the channels of feeds whose newest message says that they were deleted.
 * Why: a namespace that keeps the newest message of every channel would keep these for ever, and
 * evict live values for them. They only spare a returning client a backfill.
 * (1) Such a channel is forgotten (forgotten.h) after STORE_TOMBSTONE_MS, or when the tombstones
 *     exceed their share of the memory, and before any message with `evicted_last` is evicted.
 * (2) Nothing of it stays, not even its position: deleted channels have no limit in number.
 * This is their queue. evict.c forgets them. */
#ifndef DUN_STORE_TOMBSTONES_H
#define DUN_STORE_TOMBSTONES_H

#include "store/channel.h"

enum {
    STORE_TOMBSTONE_MS = 24 * 3600 * 1000, /* Kafka's default of delete.retention.ms */
    STORE_TOMBSTONES_SHARE = 8,            /* of max_memory */
    STORE_TOMBSTONES_MAX = 1 << 20         /* so that they never crowd a group's table */
};

struct store_tombstone {
    struct dun_slist_node link;
    uint64_t hash, epoch, seq; /* of the channel */
    uint64_t added_ms;         /* not the message's time, which may be years ago */
    uint32_t group, bytes;
};

/* Zero-initialise to start. An entry stays in the queue if its channel gets another message. */
struct store_tombstones {
    struct dun_slist queue; /* oldest first */
    uint64_t count;
    uint64_t bytes;      /* of the entries, with their channels and messages */
    uint64_t own_bytes;  /* of the entries alone */
    uint64_t trimmed_ms; /* the time of the last store_trim() */
};

void store_tombstones_deinit(struct store_tombstones *t);
/* The newest message of @c, which is @m, is a tombstone. */
void store_tombstones_push(struct store_tombstones *t, uint32_t group,
                           const struct store_channel *c, const struct store_msg *m);
const struct store_tombstone *
store_tombstones_first(const struct store_tombstones *t); /* or NULL */
void store_tombstones_pop(struct store_tombstones *t);    /* the queue must not be empty */

#endif
