/* transport/protocol/mqtt/subscribe.h: a client's subscriptions, each of which has a cursor.
 * (1) A SUBACK waits until its cursors are placed, so the client gets all that is published afterwards. No
 *     message of a subscription precedes its SUBACK.
 * (2) Subscribing again keeps the cursor.
 * (3) If the hub ends a cursor, another takes its place at the subscription's position. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_SUBSCRIBE_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_SUBSCRIBE_H

#include "transport/protocol/mqtt/conn.h"

/* These two return false if the packet has to wait. */
bool mqtt_on_subscribe(struct mqtt_conn *c, const struct mqtt_packet *p);
bool mqtt_on_unsubscribe(struct mqtt_conn *c, const struct mqtt_packet *p);
/* Places cursors, and sends the replies that are due. Only input() may call it. */
void mqtt_subs_advance(struct mqtt_conn *c);
bool mqtt_subs_are_settled(const struct mqtt_conn *c); /* no SUBSCRIBE waits for its reply */
void mqtt_subs_retry(struct mqtt_conn *c);             /* for the timer */
void mqtt_subs_deinit(struct mqtt_conn *c);

/* The functions of struct protocol. */
void mqtt_sub_started(struct session *s, struct sub *cursor, const struct sub_start *st);
void mqtt_sub_restart(struct session *s, struct sub *cursor);
void mqtt_sub_unsubscribe(struct session *s, struct sub *cursor);

#endif
