/* transport/hub/cursor/order.h: for a protocol that merges a client's cursors in one tree by their offsets.
 * Such a protocol chooses which of its cursors catches up, and holds the others back in may_send(). The hub
 * adds the watermark: the offset up to which it has offered every message of the tree, or has made the
 * cursors read their logs instead.
 * (1) A live cursor has no message left up to the watermark, unless its channel lags at an edge.
 * (2) The commits of one batch are offered in the order of their offsets, which keeps such cursors live.
 * (3) A round has only the values up to its top. The cursor delivers those that were replaced meanwhile.
 * All such cursors of a hub are in one tree. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_ORDER_H
#define DUN_TRANSPORT_HUB_CURSOR_ORDER_H

#include "base/min_heap.h"
#include "transport/hub/cursor/sub.h"

struct protocol_order {
    /* @sub has fallen behind, or no longer has to wait. It may be told so more than once. */
    void (*due)(struct sub *sub);
    /* Returns a cursor for which order_can_catch_up() holds, or NULL. May lower the work in *@max. */
    struct sub *(*next)(struct session *s, uint32_t *max);
    /* The round of @sub has ended. It has left out values that were replaced, up to @replaced_to or none. */
    void (*round_ended)(struct sub *sub, uint64_t replaced_to);
};

/* Zero-initialise it, and set `session`. */
struct order_waiter {
    struct dun_min_node node;
    struct session *session;
};

/* Returns 0 at an edge whose voter sends none. Then nothing waits for it. */
static inline uint64_t order_watermark(const struct hub *h)
{
    return h->order.watermark;
}

static inline bool order_has_reached(const struct hub *h, uint64_t offset)
{
    return offset <= h->order.watermark || h->order.watermark == 0;
}

/* Calls next() for the session of @w once the watermark has reached @offset. */
void order_wait(struct hub *h, struct order_waiter *w, uint64_t offset);
void order_stop_waiting(struct hub *h, struct order_waiter *w);
void order_lag(struct sub *sub); /* makes it read its log again, and so calls due() */
bool order_can_catch_up(const struct sub *sub);
/* Returns true if (1) does not hold for @sub. Ask before it reads its log. A change makes it fall behind. */
bool order_lags(const struct sub *sub);
/* Returns true if its log has nothing more for it. A cursor is also live while its log is unknown. */
bool order_is_at_end(const struct sub *sub);
/* Begins a round of the values with @after < offset <= @top, after which the cursor goes on at @top. With
 * @if_lost, the round is empty unless the history has lost a message since @after. */
void order_begin_round(struct sub *sub, uint64_t after, uint64_t top, bool if_lost);

/* ---- for this folder ---- */

void order_count(struct sub *sub, bool is_added);
/* The logs may have changed by other means than commits. The caller then makes the cursors fall behind. */
void order_resync(struct hub *h);
/* Moves the watermark past @msgs, which hub_deliver() has got. */
void order_advance(struct hub *h, struct store_msg *const *msgs, uint32_t count);

#endif
