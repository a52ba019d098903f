/* transport/protocol/mqtt/lockout.h: closes the connections that a reload has locked out.
 * (1) Only connections that have logged in are examined. The others meet the new users at their login,
 *     and the new revocation lists at each read before it. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_LOCKOUT_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_LOCKOUT_H

#include "transport/protocol/mqtt/worker.h"

/* Call it once a second. It does nothing unless there was a reload since the last call. */
void mqtt_lockout_tick(struct mqtt_worker *w);

#endif
