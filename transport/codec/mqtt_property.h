/* transport/codec/mqtt_property.h: the properties of MQTT 5, as the reader and the writer share them. */
#ifndef DUN_TRANSPORT_CODEC_MQTT_PROPERTY_H
#define DUN_TRANSPORT_CODEC_MQTT_PROPERTY_H

#include "base/slice.h"

enum {
    MQTT_PROP_FORMAT = 0x01,
    MQTT_PROP_MESSAGE_EXPIRY = 0x02,
    MQTT_PROP_CONTENT_TYPE = 0x03,
    MQTT_PROP_RESPONSE_TOPIC = 0x08,
    MQTT_PROP_CORRELATION = 0x09,
    MQTT_PROP_SUBSCRIPTION = 0x0B,
    MQTT_PROP_SESSION_EXPIRY = 0x11,
    MQTT_PROP_ASSIGNED_CLIENT = 0x12,
    MQTT_PROP_AUTH_METHOD = 0x15,
    MQTT_PROP_AUTH_DATA = 0x16,
    MQTT_PROP_WANTS_PROBLEMS = 0x17,
    MQTT_PROP_WILL_DELAY = 0x18,
    MQTT_PROP_WANTS_RESPONSE = 0x19,
    MQTT_PROP_SERVER_REFERENCE = 0x1C,
    MQTT_PROP_REASON_STRING = 0x1F,
    MQTT_PROP_RECEIVE_MAX = 0x21,
    MQTT_PROP_ALIAS_MAX = 0x22,
    MQTT_PROP_ALIAS = 0x23,
    MQTT_PROP_USER = 0x26,
    MQTT_PROP_PACKET_MAX = 0x27,
    MQTT_PROP_LIMIT
};

/* Takes the first of a decoded message's @properties. Its identifier is the first byte of *@out. */
bool mqtt_next_property(struct dun_slice *properties, struct dun_slice *out);

#endif
