/* transport/protocol/mqtt/window.h: the deliveries that a client has not acknowledged.
 * (1) A packet identifier follows from the message's offset and the subscription's filter, so every peer
 *     chooses the same. If that one is in use, the message takes another.
 * (2) A PINGRESP cannot pass what was sent. So unless the client names a lower Receive Maximum, the window is what
 *     keeps it busy, and at most what it acknowledges in a few seconds. It starts small again after a pause.
 * (3) Some clients acknowledge only large batches. So the window also grows while it is stalled: full, and without an
 *     acknowledgement for a second. Only the seconds of work then limit it, until the client pauses or acknowledges
 *     a small batch. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_WINDOW_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_WINDOW_H

#include "transport/protocol/mqtt/conn.h"

/* Returns false if @ms has to wait for room, at which its cursor is woken. */
bool mqtt_window_admits(struct mqtt_conn *c, struct mqtt_sub *ms);
/* Adds a delivery with @qos, whose packet identifier is @id if that is free. */
struct mqtt_sent *mqtt_window_add(struct mqtt_conn *c, uint16_t id, uint8_t qos);
void mqtt_on_ack(struct mqtt_conn *c, const struct mqtt_packet *p); /* PUBACK, PUBREC or PUBCOMP */
/* For the timer. Returns true if it has to be called again in a second. */
bool mqtt_window_tick(struct mqtt_conn *c);
void mqtt_drop_window(struct mqtt_conn *c);

#endif
