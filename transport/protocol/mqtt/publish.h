/* transport/protocol/mqtt/publish.h: the messages that a client publishes.
 * (1) A publish is acknowledged as a success only after its commit, except for (3), and in the order of
 *     arrival.
 * (2) After a failure whose outcome is unknown, or that may have broken the run of numbers, the connection
 *     closes. Its client then repeats all that was not acknowledged, in order.
 * (3) Before MQTT 5, only a close can refuse a publish, and the client then sends it first in each new connection.
 *     So with mqtt.drop_refused, a publish that can never succeed is acknowledged, dropped and logged. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_PUBLISH_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_PUBLISH_H

#include "transport/protocol/mqtt/conn.h"

/* These two return false if the packet has to wait. */
bool mqtt_on_publish(struct mqtt_conn *c, const struct mqtt_packet *p);
bool mqtt_on_pubrel(struct mqtt_conn *c, const struct mqtt_packet *p);
void mqtt_publish_replied(struct mqtt_conn *c, uint32_t tag, dun_err e);

/* @bytes begin a packet of @len bytes, which is malformed or too large. Closes the connection, or begins to skip
 * the packet, or does nothing until more of it has arrived. Returns false if the packet has to wait. */
bool mqtt_on_bad_packet(struct mqtt_conn *c, struct dun_slice bytes, size_t len,
                        struct mqtt_problem problem);
/* Returns how many of the next @len bytes belong to that packet. */
size_t mqtt_skip_input(struct mqtt_conn *c, size_t len);

static inline bool mqtt_is_skipping(const struct mqtt_conn *c)
{
    return c->work != NULL && c->work->skip_bytes != 0;
}

enum { MQTT_TAG_OF_DIRECT = 1 << 26 /* such a publish does not count in mqtt_conn.unanswered */ };
void mqtt_direct_replied(struct mqtt_conn *c, uint32_t tag, dun_err e);

#endif
