/* store/retention/refill.h: gives a group back the old messages that another peer still retains.
 * Why: a peer that ran with too little memory or history lacks them after its settings are corrected.
 * Retained messages are no logical state, so they are added while the group works, and nothing is replaced.
 * (1) The history takes a message only if it comes just before the oldest one of its channel. Backlogs
 *     take all that they are owed.
 * (2) No history comes back that an operation has removed. The donor has applied what the receiver had at
 *     the start, and each page says how far the donor was.
 * A page is the donor's last operation, then MESSAGE records (stream.h), newest first in each namespace.
 * The last page ends with the LACK records of backlog/copy.h. */
#ifndef DUN_STORE_RETENTION_REFILL_H
#define DUN_STORE_RETENTION_REFILL_H

#include "store/store.h"

/* What a peer retains of one namespace in a group. */
struct store_holding {
    uint64_t op; /* the last operation applied */
    uint64_t channels, messages, bytes;
};

struct store_holding store_holding(const struct store *s, uint32_t group, uint32_t ns);
/* Does a peer that keeps no more by its settings have more than a few seconds' difference explains? */
bool store_refill_is_due(const struct store *s, uint32_t group, uint32_t ns,
                         const struct store_holding *theirs);
/* Would this peer keep that difference, or only evict it again? */
bool store_refill_has_room(const struct store *s, uint32_t group, uint32_t ns,
                           const struct store_holding *theirs);

/* Either end of a refill. */
struct store_refill;

/* @wanted: the namespaces, by this peer's indexes. */
struct store_refill *store_refill_create(struct store *s, uint32_t group,
                                         const bool wanted[STORE_NAMESPACES_MAX]);
void store_refill_destroy(struct store_refill *r); /* NULL is fine */
/* It ends when the group is replaced, or gets a new epoch. The functions below need a valid one. */
bool store_refill_is_valid(const struct store_refill *r);
/* Appends a page of about DUN_SNAPSHOT_CHUNK bytes. Returns false if it is the last one. */
bool store_refill_write(struct store_refill *r, struct dun_buf *page);
/* Adds the number of messages that were taken to *@count. Errors: DUN_E_MALFORMED. */
dun_err store_refill_read(struct store_refill *r, struct dun_slice page,
                          uint64_t *count) DUN_MUST_USE;

#endif
