/* transport/hub/cursor/round_state.h: what a cursor holds during a round (round.h). It is apart from round.c so
 * that a subscription can end without knowing how a round proceeds. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_ROUND_STATE_H
#define DUN_TRANSPORT_HUB_CURSOR_ROUND_STATE_H

#include "base/alloc.h"
#include "transport/hub/log/gap.h"
#include "transport/hub/log/wait.h"

struct round {
    struct waiter waiter; /* pending while a page is on its way */
    struct sub *sub;
    struct dun_list_node in_retries;
    enum log_round kind; /* LOG_NO_ROUND: the batch, if any, is a collector's */
    uint64_t epoch, after, top;
    uint64_t floor; /* the highest seq that the client may have had */
    struct batch *batch;
    uint32_t at;               /* its next message */
    uint32_t part;             /* of a pattern over a feed, whose values come part by part */
    struct store_msg *visited; /* the next page begins after the channel of this message */
    struct store_msg *held;    /* the next one to send; it waits to learn whether it is the last */
    bool more;                 /* another page follows */
    bool news;                 /* its log has got more since the batch was made */
    enum hub_gap loss;
};

static inline void round_destroy(struct hub *h, struct round *r)
{
    wait_leave(&r->waiter);
    dun_list_remove(&r->in_retries);
    batch_unref(h, r->batch);
    store_msg_unref(r->visited);
    store_msg_unref(r->held);
    dun_free(r);
    h->round_count--;
}

#endif
