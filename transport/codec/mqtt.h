/* transport/codec/mqtt.h: the packets that an MQTT server reads and writes.
 * Source: the OASIS standards MQTT 3.1.1 and MQTT 5.0, chapters 1.5, 2 and 3.
 * The reader checks all that a packet shows by itself. It allocates nothing, and its slices borrow from
 * the packet. In a packet of version 3, properties and reason codes read as their defaults. */
#ifndef DUN_TRANSPORT_CODEC_MQTT_H
#define DUN_TRANSPORT_CODEC_MQTT_H

#include "base/buf.h"
#include "base/err.h"

enum mqtt_version { MQTT_3_1 = 3, MQTT_3_1_1 = 4, MQTT_5 = 5 };

enum mqtt_type {
    MQTT_CONNECT = 1,
    MQTT_CONNACK,
    MQTT_PUBLISH,
    MQTT_PUBACK,
    MQTT_PUBREC,
    MQTT_PUBREL,
    MQTT_PUBCOMP,
    MQTT_SUBSCRIBE,
    MQTT_SUBACK,
    MQTT_UNSUBSCRIBE,
    MQTT_UNSUBACK,
    MQTT_PINGREQ,
    MQTT_PINGRESP,
    MQTT_DISCONNECT,
    MQTT_AUTH
};

/* The reason codes of MQTT 5. The writers translate them for version 3. */
enum mqtt_reason {
    MQTT_SUCCESS = 0x00,
    MQTT_NO_SUBSCRIPTION = 0x11,
    MQTT_UNSPECIFIED = 0x80, /* this and all higher codes are failures */
    MQTT_MALFORMED = 0x81,
    MQTT_PROTOCOL_ERROR = 0x82,
    MQTT_IMPLEMENTATION_ERROR = 0x83,
    MQTT_BAD_VERSION = 0x84,
    MQTT_BAD_CLIENT_ID = 0x85,
    MQTT_BAD_LOGIN = 0x86,
    MQTT_NOT_AUTHORIZED = 0x87,
    MQTT_UNAVAILABLE = 0x88,
    MQTT_BUSY = 0x89,
    MQTT_SHUTTING_DOWN = 0x8B,
    MQTT_BAD_AUTH_METHOD = 0x8C,
    MQTT_KEEP_ALIVE_TIMEOUT = 0x8D,
    MQTT_TAKEN_OVER = 0x8E,
    MQTT_BAD_FILTER = 0x8F,
    MQTT_BAD_TOPIC = 0x90,
    MQTT_ID_NOT_FOUND = 0x92,
    MQTT_RECEIVE_MAX_EXCEEDED = 0x93,
    MQTT_BAD_ALIAS = 0x94,
    MQTT_TOO_LARGE = 0x95,
    MQTT_QUOTA_EXCEEDED = 0x97,
    MQTT_ADMINISTRATIVE = 0x98,
    MQTT_BAD_PAYLOAD = 0x99,
    MQTT_USE_ANOTHER_SERVER = 0x9C,
    MQTT_CONNECT_TIME = 0xA0
};

/* A reason code, and a static text for people. The text may be NULL, and has no double quotes. */
struct mqtt_problem {
    enum mqtt_reason reason;
    const char *why;
};

/* ---- reading ---- */

/* An application message, in a PUBLISH or as a will. */
struct mqtt_message {
    struct dun_slice topic; /* valid, and without wildcards; empty only with a topic alias */
    struct dun_slice payload;
    struct dun_slice properties; /* all of them, without their length */
    uint32_t expiry_s;
    uint8_t qos;
    bool retain, has_expiry;
    bool is_text; /* the Payload Format Indicator is 1; the reader does not check the payload */
};

struct mqtt_connect {
    struct dun_slice client, user, password;
    struct mqtt_message will;
    uint32_t will_delay_s, expiry_s;
    uint32_t packet_max; /* UINT32_MAX if the client names none */
    uint16_t keep_alive_s;
    uint16_t receive_max; /* UINT16_MAX if the client names none */
    enum mqtt_version version;
    bool clean, has_user, has_password, has_will, has_auth_method;
    bool wants_problems; /* Request Problem Information */
    bool is_bridge; /* Mosquitto's bridges say so before MQTT 5, with the top bit of the version */
};

/* The filters of a SUBSCRIBE or UNSUBSCRIBE that are yet to be taken by mqtt_next_filter(). */
struct mqtt_filters {
    struct dun_slice rest;
    uint32_t count; /* at least 1 in a packet */
    bool have_options;
};

/* The bits of a subscription's options, as in a SUBSCRIBE. */
enum {
    MQTT_OPTION_QOS = 0x03,
    MQTT_OPTION_NO_LOCAL = 0x04,
    MQTT_OPTION_KEEP_RETAIN = 0x08, /* Retain As Published */
    MQTT_OPTION_VALUES_IF_NEW = 0x10,
    MQTT_OPTION_NO_VALUES = 0x20
};

struct mqtt_filter {
    struct dun_slice
        text; /* a valid string, and not empty; the reader does not check its wildcards */
    uint8_t options;
};

struct mqtt_packet {
    enum mqtt_type type;
    uint16_t id; /* not 0 if the packet has one */
    union {
        struct mqtt_connect connect;
        struct {
            struct mqtt_message message;
            uint16_t alias; /* 0: none */
            bool dup;
        } publish;
        struct { /* SUBSCRIBE and UNSUBSCRIBE */
            struct mqtt_filters filters;
            uint32_t identifier; /* of the subscriptions; 0: none */
        } subscribe;
        struct { /* PUBACK, PUBREC, PUBREL, PUBCOMP and DISCONNECT */
            uint8_t reason;
            bool has_expiry; /* only a DISCONNECT has one */
            uint32_t expiry_s;
        } ack;
    };
};

/* Sets *@len to the length of the packet that @bytes begin with, of which only the fixed header need have
 * arrived. Errors: DUN_E_MORE; DUN_E_MALFORMED the length has more than four bytes. */
dun_err mqtt_packet_len(struct dun_slice bytes, size_t *len) DUN_MUST_USE;
/* Reads one whole @packet of a client. A CONNECT names its own version, and @version is for all others.
 * Errors: DUN_E_MALFORMED, with *@problem. Then out->type is set, and in a CONNECT also connect.version,
 * which is 0 unless the packet has named a known protocol and version. */
dun_err mqtt_decode(struct dun_slice packet, enum mqtt_version version, struct mqtt_packet *out,
                    struct mqtt_problem *problem) DUN_MUST_USE;
/* Reads only the type of the packet that @bytes begin with, and as for a PUBLISH its QoS, DUP, topic and
 * identifier. It checks none of them. Returns false if the last two have not arrived. */
bool mqtt_peek_publish(struct dun_slice bytes, struct mqtt_packet *out);
bool mqtt_next_filter(struct mqtt_filters *filters, struct mqtt_filter *out);
/* Returns true for UTF-8 without control characters and noncharacters. The standard lets a receiver refuse
 * those, and Mosquitto's clients do. */
bool mqtt_is_safe_text(struct dun_slice text);

/* ---- writing: each function appends to @b ---- */

struct mqtt_connack {
    struct mqtt_problem problem;
    bool session_present;
    /* These are for MQTT 5 and a success. */
    bool has_expiry;
    uint32_t expiry_s, packet_max;
    uint16_t receive_max, alias_max;
    struct dun_slice assigned_client; /* may be empty */
};
/* Version 3 gets the nearest of its return codes 1 to 5. */
void mqtt_write_connack(struct dun_buf *b, enum mqtt_version version, const struct mqtt_connack *c);
/* PUBACK, PUBREC, PUBREL or PUBCOMP, in its shortest form. */
void mqtt_write_ack(struct dun_buf *b, enum mqtt_version version, enum mqtt_type type, uint16_t id,
                    struct mqtt_problem problem);
/* SUBACK or UNSUBACK. @reasons has a byte for each filter, and @why may be NULL. In version 3, a SUBACK has
 * 0x80 for any failure, and an UNSUBACK has no reasons. */
void mqtt_write_reasons(struct dun_buf *b, enum mqtt_version version, enum mqtt_type type,
                        uint16_t id, struct dun_slice reasons, const char *why);
void mqtt_write_disconnect(struct dun_buf *b, struct mqtt_problem problem); /* MQTT 5 only */
void mqtt_write_pingresp(struct dun_buf *b);
/* Those @properties of a decoded message that go to subscribers unchanged, in their order: Payload Format
 * Indicator, Content Type, Response Topic, Correlation Data and User Properties. */
void mqtt_write_forwarded(struct dun_buf *b, struct dun_slice properties);

/* A PUBLISH to a client. Version 3 has no properties. */
struct mqtt_delivery {
    struct dun_slice topic;
    struct dun_slice forwarded; /* as mqtt_write_forwarded() wrote them */
    size_t payload_len;
    const char *gap;     /* the value of a last user property, "dunlin-gap"; NULL: none */
    uint32_t identifier; /* of the subscription; 0: none */
    uint32_t expiry_s;
    uint16_t id; /* unless qos is 0 */
    uint8_t qos;
    bool dup, retain, has_expiry;
};
size_t mqtt_delivery_len(enum mqtt_version version,
                         const struct mqtt_delivery *d); /* the whole packet */
/* Writes all of the packet but its payload. */
void mqtt_write_delivery(struct dun_buf *b, enum mqtt_version version,
                         const struct mqtt_delivery *d);

#endif
