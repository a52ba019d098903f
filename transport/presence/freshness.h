/* transport/presence/freshness.h: keeps a subscriber's query results consistent with the joins and
 * leaves that it is sent. Only a subscription whose channel is being queried has state here. */
#ifndef DUN_TRANSPORT_PRESENCE_FRESHNESS_H
#define DUN_TRANSPORT_PRESENCE_FRESHNESS_H

#include "transport/hub/cursor/cursor.h"

/* Results of queries up to @number are too old for this subscriber; see query.c (2). */
void freshness_set_stale_query(struct sub *sub, uint64_t number);
uint64_t freshness_stale_query(const struct sub *sub); /* 0: no result is too old */

/* Sends an encoded join or leave to the subscriber, unless it is to be held back. Borrows @push. */
void freshness_push(struct sub *sub, struct dun_blob *push);
/* The subscriber waits for a running query of its channel: for presence_stats if @stats, else for
 * presence. The result may lack joins and leaves that arrive from now on, so they are held back
 * until freshness_release() follows the reply. If too many pile up, they are sent early. */
void freshness_hold(struct sub *sub, bool stats);
void freshness_release(struct sub *sub, bool stats);

void freshness_forget(struct sub *sub); /* it ends; held pushes are dropped */

#endif
