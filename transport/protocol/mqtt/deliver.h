/* transport/protocol/mqtt/deliver.h: the messages that a client's subscriptions get. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_DELIVER_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_DELIVER_H

#include "transport/protocol/mqtt/conn.h"

/* The functions of struct protocol, and the encoding that any subscriber needs to have. */
bool mqtt_may_send(const struct sub *cursor, const struct store_msg *m);
const struct hub_encoding *mqtt_begin_message(struct sub *cursor, const struct store_msg *m);
bool mqtt_has_backlog(const struct sub *cursor);
void mqtt_passed(struct sub *cursor, const struct sub_gap *gap);
extern const struct hub_encoding mqtt_payload_encoding;

/* Counts and logs a loss, and notes it for the next message of @ms. */
void mqtt_report_gap(const struct mqtt_conn *c, struct mqtt_sub *ms, enum hub_gap reason);

#endif
