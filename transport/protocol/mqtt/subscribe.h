/* transport/protocol/mqtt/subscribe.h: the packets SUBSCRIBE and UNSUBSCRIBE.
 * (1) A SUBACK waits until its cursors are placed, so the client gets all that is published afterwards. No
 *     message of a subscription precedes its SUBACK.
 * (2) If the store keeps a subscription, both replies also wait for the commit.
 * (3) Subscribing again keeps the cursor.
 * (4) An UNSUBACK follows the retained messages of its filters. The client's input goes on meanwhile. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_SUBSCRIBE_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_SUBSCRIBE_H

#include "transport/protocol/mqtt/subs.h"

enum { MQTT_TAG_OF_REQUEST = 1 << 25 /* this bit tells their tags from those of publish.c */ };

/* These two return false if the packet has to wait. */
bool mqtt_on_subscribe(struct mqtt_conn *c, const struct mqtt_packet *p);
bool mqtt_on_unsubscribe(struct mqtt_conn *c, const struct mqtt_packet *p);
/* Places cursors, submits commands, and sends the replies that are due. Only input() may call it. */
void mqtt_subs_advance(struct mqtt_conn *c);
bool mqtt_subs_are_settled(const struct mqtt_conn *c); /* no packet waits for its reply */
bool mqtt_subs_are_placed(const struct mqtt_conn *c);  /* likewise, except for (4) */
void mqtt_request_replied(struct mqtt_conn *c, uint32_t tag, dun_err e);

#endif
