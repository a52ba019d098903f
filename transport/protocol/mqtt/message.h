/* transport/protocol/mqtt/message.h: an MQTT message as a publish, and back.
 * What only MQTT knows of a message is its envelope (store/envelope.h).
 * An empty retained message is a deletion (store/deletion.h). */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_MESSAGE_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_MESSAGE_H

#include "transport/protocol/mqtt/conn.h"

/* Fills @out, which borrows from @m, @name and the hub's scratch buffer. Returns false, with *@problem, if
 * no channel could take @m. */
bool mqtt_message_to_publish(const struct mqtt_conn *c, const struct mqtt_message *m, bool is_will,
                             char name[DUN_CHANNEL_MAX], struct publish_request *out,
                             struct mqtt_problem *problem);
/* Returns true, with *@problem, if @e refuses only that publish, so that the connection can go on. */
bool mqtt_is_refusal(const struct mqtt_conn *c, dun_err e, struct mqtt_problem *problem);
/* Returns true for the topic on which a bridge reports its state unasked. Without the right, that is dropped. */
static inline bool mqtt_is_bridge_state(const struct mqtt_conn *c, struct dun_slice topic)
{
    return c->is_bridge && dun_slice_starts(topic, "$SYS/broker/connection/");
}

/* Other messages need the store, so they go through the tree also if their route is direct. */
static inline bool mqtt_may_go_direct(const struct mqtt_message *m)
{
    return m->qos < 2 && !m->retain;
}

struct mqtt_stored {
    /* Without an envelope, it has QoS 2, so that the subscription's QoS applies. */
    struct mqtt_message message;
    uint64_t publisher; /* 0: it has no envelope */
};

struct mqtt_stored mqtt_stored_of(const struct store_msg *m);

#endif
