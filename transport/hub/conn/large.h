/* transport/hub/conn/large.h: the encodings of large messages, which the clients of a worker share.
 * Why: a cursor that catches up encodes each message for itself. No socket takes a large one at
 * once, so a crowd would hold a copy for each client, and most would be closed for that.
 * (1) At most LARGE_KEPT_MAX are kept, each until the first tick at which no client holds it. */
#ifndef DUN_TRANSPORT_HUB_CONN_LARGE_H
#define DUN_TRANSPORT_HUB_CONN_LARGE_H

#include "transport/hub/state/hub_state.h"

/* Only with a store.max_message_size above the default. */
static inline bool large_is(const struct store_msg *m)
{
    return m->data.len > DUN_PAYLOAD_DEFAULT;
}

/* A new reference; NULL: that encoding is not kept. */
struct dun_blob *large_find(const struct large *l, const struct large_key *key);
/* Takes references of its own. */
void large_keep(struct large *l, const struct large_key *key, struct dun_blob *blob);
/* Drops those that no client holds. */
void large_trim(struct large *l);

#endif
