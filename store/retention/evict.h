/* store/retention/evict.h: which messages go when the memory is full.
 * Why: whoever fills the memory loses history first. The order is:
 * (1) What no setting asks to keep, beyond store_allowance(): a tree's young messages in excess of
 *     history_size, and empty channels. Only an operation can drop a channel (idle.h), so until then
 *     it does not count.
 * (2) The namespace with the most evictable bytes, which is max-min fairness.
 * (3) In that namespace, the oldest of the messages beyond their channel's newest 16, then 8, and so
 *     on. Long histories always keep a part of the memory, or a crowd of quiet channels would leave a
 *     busy one too little for its clients to reconnect.
 * (4) In a tree whose history is down to a quarter of those bytes, the oldest messages of the session
 *     or share that is owed the most.
 * A namespace that exceeds its own max_memory loses messages as in (3) and (4). Each peer evicts by itself,
 * which changes no logical state. Only the files of store/ may include this. */
#ifndef DUN_STORE_RETENTION_EVICT_H
#define DUN_STORE_RETENTION_EVICT_H

#include "store/state/store_state.h"

/* Call it after the store has grown. It takes guards. */
void store_evict(struct store *s);
/* The same for the groups that are being built from streams, which have max_memory of their own. */
void store_evict_aside(struct store *s);
/* Forgets the oldest tombstone, and its channel unless that has got another message. Returns false if
 * there is none. */
bool store_forget_tombstone(struct store *s);
/* What namespaces are ranked by. Last values do not count, since no eviction frees them. */
uint64_t store_evictable_bytes(const struct store_share_use *u);
/* The bytes that no eviction can free, beyond max_memory. */
uint64_t store_over_bytes(const struct store *s);
void store_evict_check(const struct store *s);

#endif
