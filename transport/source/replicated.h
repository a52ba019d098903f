/* transport/source/replicated.h: the source for logs that this peer replicates.
 * Its sync is a read barrier: a publish into the reader's group, to a channel that nobody can
 * subscribe to. A group's operations have one order. So once this peer has applied the barrier, it
 * has applied all that was committed before the barrier was sent. This does not depend on clocks.
 * (1) A worker has at most one barrier in flight for each group, however many readers wait. A
 *     reader that arrives after the barrier was sent waits for the next barrier.
 * (2) There is a delay between two barriers. Otherwise clients without the right to publish could
 *     keep the cluster writing, by sending made-up positions. Queries with `needs_current` skip the
 *     delay, within a rate limit. */
#ifndef DUN_TRANSPORT_SOURCE_REPLICATED_H
#define DUN_TRANSPORT_SOURCE_REPLICATED_H

#include "base/rate.h"
#include "store/source.h"

/* How long a reader waits for a sync. It is longer than a view change takes. */
enum { BARRIER_MS = 2000 };

struct barrier {
    struct dun_list covered; /* the waiters that came before the barrier in flight was sent */
    struct dun_list later;   /* the waiters for the next barrier */
    struct dun_buf
        holds; /* requests (store/retention/holds.h), which are the data of the next barrier */
    size_t holds_sent; /* so many bytes of them are in the barrier in flight */
    uint64_t sent_ms;
    /* The numbers of the last barrier sent, and of the last one applied. */
    uint64_t number, applied;
    bool in_flight;
    bool prompt; /* the next barrier skips the delay */
};

struct replicated_source {
    struct log_source log;
    struct barrier barriers[DUN_GROUPS_MAX];
    uint64_t last_number;        /* barriers are numbered across all groups, from 1 */
    struct dun_rate prompt_rate; /* limits the clients' reads that skip the delay */
    bool has_holds; /* a group may have requests for holds; the sender of barriers clears it */
};

void replicated_init(struct replicated_source *r, struct log_host *host, const struct store *store,
                     uint32_t group_count);
void replicated_deinit(struct replicated_source *r);
/* As store_ask_hold(), for the next barrier. The caller holds the group's lock. */
uint64_t replicated_hold(struct replicated_source *r, uint32_t group, struct dun_slice channel,
                         uint64_t now_us);
/* Returns true if a barrier for @group is due. The caller must then submit it, and pass its result
 * to replicated_done(). */
bool replicated_begin(struct replicated_source *r, uint32_t group, uint64_t now_ms);
void replicated_done(struct replicated_source *r, uint32_t group, dun_err result,
                     uint64_t tree_head);

static inline bool replicated_is_delayed(const struct replicated_source *r, uint32_t group)
{
    const struct barrier *b = &r->barriers[group];
    return !b->in_flight && (!dun_list_empty(&b->later) || b->holds.len != 0);
}

/* For struct tree_reader_ops, whose source reads the same groups. */
enum log_verdict replicated_admit(const struct log_source *s, const struct log_query *q);

/* ---- shared with cache.c ---- */

/* Returns true if @q needs a sync whatever its position. @shared says that other peers acknowledge
 * publishes too. */
bool replicated_must_sync(const struct log_source *s, const struct log_query *q, bool shared);
/* Queues @w for the next barrier of its group. */
void replicated_wait(struct replicated_source *r, struct log_waiter *w, bool shared,
                     uint64_t now_us);

#endif
