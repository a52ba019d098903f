/* transport/protocol/admin/usage.h: each namespace's memory, and how far back its history reaches.
 * The metrics also have the largest backlogs, and the largest users of the state.
 * These are the figures of this peer alone, because 64 namespaces would not fit into the report that
 * peers exchange. An edge has only those of the sources that it reads itself. */
#ifndef DUN_TRANSPORT_PROTOCOL_ADMIN_USAGE_H
#define DUN_TRANSPORT_PROTOCOL_ADMIN_USAGE_H

#include "transport/codec/json_obj.h"
#include "transport/hub/hub.h"

/* Writes the member "history", an array with an object for each namespace. */
void usage_write(const struct hub *h, const struct hub_status *st, struct json_obj *out);
void usage_write_metrics(const struct hub *h, const struct hub_status *st, struct dun_buf *b);

#endif
