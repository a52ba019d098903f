/* store/retention/share.h: what one namespace has in a group, and how much memory that takes.
 * Why: eviction and the cleanup of idle channels work on one namespace at a time. With its own lists
 * and sums, neither has to pass what belongs to others.
 * Every change of a channel's messages lies between store_share_leave() and store_share_enter().
 * Only the files of store/ may include this. */
#ifndef DUN_STORE_RETENTION_SHARE_H
#define DUN_STORE_RETENTION_SHARE_H

#include "store/state/store_state.h"

/* The oldest message, or NULL. */
static inline struct store_msg *store_share_oldest(const struct store_share *h)
{
    return DUN_ITEM(dun_list_first(&h->msgs), struct store_msg, fifo);
}

static inline struct store_msg *store_share_newer(const struct store_share *h,
                                                  const struct store_msg *m)
{
    return DUN_ITEM(dun_list_next(&h->msgs, &m->fifo), struct store_msg, fifo);
}

static inline struct store_msg *store_share_older(const struct store_share *h,
                                                  const struct store_msg *m)
{
    return DUN_ITEM(dun_list_prev(&h->msgs, &m->fifo), struct store_msg, fifo);
}

static inline uint32_t store_cut_leaves(const struct store_share *h, uint32_t cut)
{
    return cut == STORE_CUT_SURPLUS ? h->history_size : 1u << cut;
}

static inline uint64_t store_empty_bytes(const struct store_share_use *u)
{
    return u->by_kind[STORE_KIND_EMPTY] + u->by_kind[STORE_KIND_EVICTED];
}

void store_share_leave(struct store_group *g, const struct store_channel *c);
void store_share_enter(struct store_group *g, struct store_channel *c);
/* Moves @c to the end of @queue, or into none if it must not be dropped. */
void store_share_queue(struct store_group *g, struct store_channel *c, enum store_queue queue);
/* As store_value_set(), or store_value_remove() if @m is NULL. */
void store_share_set_value(struct store_group *g, struct store_channel *c, struct store_msg *m,
                           uint64_t ttl_ms);
/* The numbers of @change wrap around for a decrease. */
void store_share_add_owed(struct store_group *g, uint8_t ns, struct store_owed change);
/* Gives @c its namespace, if a reload has added that since. */
void store_share_adopt(const struct store *s, struct store_group *g, struct store_channel *c);
/* From now on @g counts in @totals, by namespace, or nowhere if that is NULL. */
void store_share_count_in(struct store_group *g, struct store_share_use *totals);
void store_share_check(const struct store_group *g);
void store_share_check_totals(const struct store *s);

#endif
