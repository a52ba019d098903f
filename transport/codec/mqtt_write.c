/* transport/codec/mqtt_write.c: writes a server's MQTT packets; see mqtt.h.
 * Lengths are computed first, because the number of their own bytes varies. */
#include "transport/codec/mqtt.h"

#include "base/assert.h"
#include "transport/codec/mqtt_property.h"

enum { VARINT_MAX = 0x0FFFFFFF };

static const char gap_name[] = "dunlin-gap";

/* ---- data types ---- */

static size_t varint_len(size_t value)
{
    size_t len = 1;
    for (; value >= 0x80; value >>= 7)
        len++;
    return len;
}

/* The bytes that @len bytes take together with the length before them. */
static size_t with_length(size_t len)
{
    return varint_len(len) + len;
}

static void write_varint(struct dun_buf *b, size_t value)
{
    DUN_ASSERT(value <= VARINT_MAX);
    for (; value >= 0x80; value >>= 7)
        dun_buf_byte(b, (uint8_t)(value | 0x80));
    dun_buf_byte(b, (uint8_t)value);
}

static void write_number(struct dun_buf *b, uint32_t value, unsigned len)
{
    while (len-- > 0)
        dun_buf_byte(b, (uint8_t)(value >> (8 * len)));
}

static void write_string(struct dun_buf *b, struct dun_slice text)
{
    DUN_ASSERT(text.len <= UINT16_MAX);
    write_number(b, (uint32_t)text.len, 2);
    dun_buf_slice(b, text);
}

static void write_header(struct dun_buf *b, enum mqtt_type type, unsigned flags, size_t body_len)
{
    dun_buf_byte(b, (uint8_t)((unsigned)type << 4 | flags));
    write_varint(b, body_len);
}

static void write_number_property(struct dun_buf *b, uint8_t id, uint32_t value, unsigned len)
{
    dun_buf_byte(b, id);
    write_number(b, value, len);
}

static void write_string_property(struct dun_buf *b, uint8_t id, struct dun_slice text)
{
    dun_buf_byte(b, id);
    write_string(b, text);
}

static size_t why_len(const char *why)
{
    return why == NULL ? 0 : 3 + strlen(why);
}

/* Writes a list of properties that has at most a Reason String. */
static void write_why(struct dun_buf *b, const char *why)
{
    write_varint(b, why_len(why));
    if (why != NULL) write_string_property(b, MQTT_PROP_REASON_STRING, dun_slice_str(why));
}

/* ---- CONNACK ---- */

static uint8_t return_code(enum mqtt_reason reason)
{
    if (reason == MQTT_SUCCESS) return 0;
    if (reason == MQTT_BAD_VERSION) return 1;
    if (reason == MQTT_BAD_CLIENT_ID) return 2;
    if (reason == MQTT_BAD_LOGIN || reason == MQTT_BAD_AUTH_METHOD) return 4;
    return reason == MQTT_NOT_AUTHORIZED ? 5 : 3; /* 3: the server is unavailable */
}

static void write_session_properties(struct dun_buf *b, const struct mqtt_connack *c)
{
    if (c->has_expiry) write_number_property(b, MQTT_PROP_SESSION_EXPIRY, c->expiry_s, 4);
    if (c->receive_max > 0) write_number_property(b, MQTT_PROP_RECEIVE_MAX, c->receive_max, 2);
    if (c->packet_max > 0) write_number_property(b, MQTT_PROP_PACKET_MAX, c->packet_max, 4);
    if (c->assigned_client.len > 0)
        write_string_property(b, MQTT_PROP_ASSIGNED_CLIENT, c->assigned_client);
    if (c->alias_max > 0) write_number_property(b, MQTT_PROP_ALIAS_MAX, c->alias_max, 2);
}

void mqtt_write_connack(struct dun_buf *b, enum mqtt_version version, const struct mqtt_connack *c)
{
    bool is_success = c->problem.reason == MQTT_SUCCESS;
    /* A refusal has no session [MQTT-3.2.2-6], and MQTT 3.1 has no flag for one. */
    bool session_present = c->session_present && is_success && version != MQTT_3_1;
    if (version != MQTT_5) {
        write_header(b, MQTT_CONNACK, 0, 2);
        dun_buf_byte(b, session_present);
        dun_buf_byte(b, return_code(c->problem.reason));
        return;
    }
    struct dun_buf properties = {0};
    if (is_success) write_session_properties(&properties, c);
    if (c->problem.why != NULL)
        write_string_property(&properties, MQTT_PROP_REASON_STRING, dun_slice_str(c->problem.why));
    write_header(b, MQTT_CONNACK, 0, 2 + with_length(properties.len));
    dun_buf_byte(b, session_present);
    dun_buf_byte(b, (uint8_t)c->problem.reason);
    write_varint(b, properties.len);
    dun_buf_slice(b, dun_buf_view(&properties));
    dun_buf_deinit(&properties);
}

/* ---- acknowledgements ---- */

/* A packet may end before empty properties, and then also before the reason code of a success. */
static size_t problem_len(struct mqtt_problem problem)
{
    if (problem.why != NULL) return 1 + with_length(why_len(problem.why));
    return problem.reason == MQTT_SUCCESS ? 0 : 1;
}

static void write_problem(struct dun_buf *b, struct mqtt_problem problem)
{
    if (problem_len(problem) > 0) dun_buf_byte(b, (uint8_t)problem.reason);
    if (problem.why != NULL) write_why(b, problem.why);
}

void mqtt_write_ack(struct dun_buf *b, enum mqtt_version version, enum mqtt_type type, uint16_t id,
                    struct mqtt_problem problem)
{
    DUN_ASSERT(type >= MQTT_PUBACK && type <= MQTT_PUBCOMP);
    if (version != MQTT_5) problem = (struct mqtt_problem){MQTT_SUCCESS, NULL};
    write_header(b, type, type == MQTT_PUBREL ? 0x02 : 0, 2 + problem_len(problem));
    write_number(b, id, 2);
    write_problem(b, problem);
}

void mqtt_write_reasons(struct dun_buf *b, enum mqtt_version version, enum mqtt_type type,
                        uint16_t id, struct dun_slice reasons, const char *why)
{
    DUN_ASSERT(type == MQTT_SUBACK || type == MQTT_UNSUBACK);
    bool is_5 = version == MQTT_5;
    if (!is_5 && type == MQTT_UNSUBACK) reasons.len = 0;
    write_header(b, type, 0, 2 + (is_5 ? with_length(why_len(why)) : 0) + reasons.len);
    write_number(b, id, 2);
    if (is_5) write_why(b, why);
    for (size_t i = 0; i < reasons.len; i++) {
        uint8_t reason = reasons.data[i];
        dun_buf_byte(b, is_5 || reason < MQTT_UNSPECIFIED ? reason : MQTT_UNSPECIFIED);
    }
}

void mqtt_write_disconnect(struct dun_buf *b, struct mqtt_problem problem)
{
    write_header(b, MQTT_DISCONNECT, 0, problem_len(problem));
    write_problem(b, problem);
}

void mqtt_write_pingresp(struct dun_buf *b)
{
    write_header(b, MQTT_PINGRESP, 0, 0);
}

/* ---- PUBLISH ---- */

void mqtt_write_forwarded(struct dun_buf *b, struct dun_slice properties)
{
    struct dun_slice property;
    while (mqtt_next_property(&properties, &property)) {
        uint8_t id = property.data[0];
        if (id == MQTT_PROP_FORMAT || id == MQTT_PROP_CONTENT_TYPE ||
            id == MQTT_PROP_RESPONSE_TOPIC || id == MQTT_PROP_CORRELATION || id == MQTT_PROP_USER)
            dun_buf_slice(b, property);
    }
}

static size_t delivery_properties_len(const struct mqtt_delivery *d)
{
    size_t len = d->forwarded.len;
    if (d->has_expiry) len += 1 + 4;
    if (d->identifier != 0) len += 1 + varint_len(d->identifier);
    if (d->gap != NULL) len += 1 + 2 + strlen(gap_name) + 2 + strlen(d->gap);
    return len;
}

static size_t delivery_body_len(enum mqtt_version version, const struct mqtt_delivery *d)
{
    size_t len = 2 + d->topic.len + (d->qos > 0 ? 2 : 0) + d->payload_len;
    return version == MQTT_5 ? len + with_length(delivery_properties_len(d)) : len;
}

size_t mqtt_delivery_len(enum mqtt_version version, const struct mqtt_delivery *d)
{
    return 1 + with_length(delivery_body_len(version, d));
}

void mqtt_write_delivery(struct dun_buf *b, enum mqtt_version version,
                         const struct mqtt_delivery *d)
{
    DUN_ASSERT(d->qos <= 2);
    unsigned dup = d->dup && d->qos > 0 ? 0x08 : 0; /* QoS 0 never has DUP [MQTT-3.3.1-2] */
    write_header(b, MQTT_PUBLISH, dup | (unsigned)d->qos << 1 | d->retain,
                 delivery_body_len(version, d));
    write_string(b, d->topic);
    if (d->qos > 0) write_number(b, d->id, 2);
    if (version != MQTT_5) return;
    write_varint(b, delivery_properties_len(d));
    if (d->has_expiry) write_number_property(b, MQTT_PROP_MESSAGE_EXPIRY, d->expiry_s, 4);
    if (d->identifier != 0) {
        dun_buf_byte(b, MQTT_PROP_SUBSCRIPTION);
        write_varint(b, d->identifier);
    }
    dun_buf_slice(b, d->forwarded);
    if (d->gap == NULL) return;
    write_string_property(b, MQTT_PROP_USER, dun_slice_str(gap_name));
    write_string(b, dun_slice_str(d->gap));
}
