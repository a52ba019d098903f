/* transport/protocol/mqtt/order.h: merges a connection's subscriptions into one queue, in the order of offsets.
 * (1) A subscription is in the connection's line while it may have an unsent message up to the hub's
 *     watermark. Its key is no higher than that of the next thing that it will send.
 * (2) Only the first in line sends, or one whose message comes before it. With several subscriptions, nothing
 *     is sent beyond the watermark. Fetching waits for neither.
 * (3) A round of retained messages comes after the message at its top, and before the next.
 * Members of shares are never in line, because their cursors go back when they get a slot. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_ORDER_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_ORDER_H

#include "transport/protocol/mqtt/conn.h"

extern const struct protocol_order mqtt_order;

/* Makes the others wait for what @ms has after @offset. */
void mqtt_order_enter(struct mqtt_conn *c, struct mqtt_sub *ms, uint64_t offset);
void mqtt_order_leave(struct mqtt_conn *c, struct mqtt_sub *ms);
/* Returns false if @m has to wait for a round of @ms. */
bool mqtt_order_follows_values(struct mqtt_conn *c, struct mqtt_sub *ms, const struct store_msg *m);
/* Returns false if @m has to wait for its turn, at which its cursor is woken. */
bool mqtt_order_admits(struct mqtt_conn *c, struct mqtt_sub *ms, const struct store_msg *m);
/* Wakes @ms once the window has room. */
void mqtt_order_block(struct mqtt_conn *c, struct mqtt_sub *ms);
/* Wakes all that wait for the window. While it @is_stalled, they then wait out of line, so that the messages
 * with QoS 0 of the others pass. */
void mqtt_order_requeue(struct mqtt_conn *c, bool is_stalled);
void mqtt_order_wake(struct mqtt_sub *ms); /* whatever it waits for */
/* Gives @ms all retained messages again, after what has been published so far. */
void mqtt_order_repeat_values(struct mqtt_conn *c, struct mqtt_sub *ms);

#endif
