/* transport/protocol/mqtt/notices.h: the hub's resident session, which reads the store's notices to this
 * worker (store/sessions/command.h).
 * (1) No ATTACH is submitted before the cursor for the notices is placed.
 * (2) A worker that may have missed one closes all its MQTT connections, and takes a new id. A new epoch
 *     counts as such a miss. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_NOTICES_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_NOTICES_H

#include "transport/protocol/mqtt/worker.h"

void mqtt_worker_ensure(struct hub *h); /* creates the worker's state, unless it has one */

#endif
