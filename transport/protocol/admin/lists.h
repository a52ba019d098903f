/* transport/protocol/admin/lists.h: the dashboard's lists of channels and of clients.
 * Why not the API's `channels` and `connections`: those list everything or fail, and know nothing of
 * channels without a subscriber. These lists are cut to a few hundred rows, and say so. */
#ifndef DUN_TRANSPORT_PROTOCOL_ADMIN_LISTS_H
#define DUN_TRANSPORT_PROTOCOL_ADMIN_LISTS_H

#include "transport/presence/query.h"

/* At a worker: responds to the HTTP request of @s, whose key the caller has checked.
 * @kind: QUERY_SOME_CHANNELS or QUERY_SOME_CLIENTS. */
void lists_send(struct session *s, enum query_kind kind);

#endif
