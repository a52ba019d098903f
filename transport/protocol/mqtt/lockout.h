/* transport/protocol/mqtt/lockout.h: closes the connections that a reload has locked out.
 * (1) Only connections that have logged in are examined. The others meet the new users at their login,
 *     and the new revocation lists at each read before it. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_LOCKOUT_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_LOCKOUT_H

#include "transport/protocol/mqtt/conn.h"

/* review() of struct protocol. */
void mqtt_lockout_review(struct session *s);
/* Call it at a login, so that a later review knows whether the user has left the list. */
void mqtt_lockout_note_user(struct mqtt_conn *c);

#endif
