/* transport/protocol/mqtt/connect.h: from a client's CONNECT to its CONNACK.
 * The CONNECT stays in the input until its ATTACH is ready, and runs again after each wait. No later
 * packet runs before the CONNACK, so none has an effect after a refusal.
 * A peer may stall for so long that the client gives up, and goes on elsewhere. So the first attempt to attach
 * harms no session, and each later one replaces only the connection that the store has just named. Before each
 * attempt and before the CONNACK, the peer looks whether the client still waits. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_CONNECT_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_CONNECT_H

#include "transport/protocol/mqtt/conn.h"

bool mqtt_on_connect(struct mqtt_conn *c, const struct mqtt_connect *p); /* false: it has to wait */
/* Takes the next step towards the CONNACK, if one is due. @unread is the input that no call has consumed. */
void mqtt_connect_advance(struct mqtt_conn *c, struct dun_slice unread);
void mqtt_connect_replied(struct mqtt_conn *c, const struct node_reply *r);
/* Takes one of the notices by which the store hands over a resumed session. */
void mqtt_connect_restore(struct mqtt_conn *c, const struct session_entry *e);

#endif
