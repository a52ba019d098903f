/* transport/codec/mqtt_read.c: reads and checks a client's MQTT packets; see mqtt.h.
 * The first problem is kept, and ends the input. Later reads return zeros and empty slices, so a packet's
 * function reads straight on, and only mqtt_decode() looks at the outcome. */
#include "transport/codec/mqtt.h"

#include "base/assert.h"
#include "transport/codec/mqtt_property.h"
#include "transport/codec/utf8.h"

enum { VARINT_BYTES_MAX = 4 };
enum { FLAG_RETAIN = 0x01, FLAG_QOS_1 = 0x02, FLAG_DUP = 0x08 };

struct reader {
    struct dun_slice rest;
    struct mqtt_problem problem;
    enum mqtt_version version;
    bool is_in_message; /* its strings go to subscribers */
};

static bool has_failed(const struct reader *r)
{
    return r->problem.reason != MQTT_SUCCESS;
}

static void refuse_if(struct reader *r, bool is_wrong, enum mqtt_reason reason, const char *why)
{
    if (!is_wrong || has_failed(r)) return;
    r->problem = (struct mqtt_problem){reason, why};
    r->rest.len = 0;
}

/* ---- data types ---- */

static struct dun_slice read_bytes(struct reader *r, size_t len)
{
    refuse_if(r, len > r->rest.len, MQTT_MALFORMED, "a field is cut short");
    if (has_failed(r)) return dun_slice(r->rest.data, 0);
    struct dun_slice bytes = dun_slice(r->rest.data, len);
    r->rest = dun_slice(bytes.data + len, r->rest.len - len);
    return bytes;
}

static uint32_t read_number(struct reader *r, size_t len)
{
    struct dun_slice bytes = read_bytes(r, len);
    uint32_t value = 0;
    for (size_t i = 0; i < bytes.len; i++)
        value = value << 8 | bytes.data[i];
    return value;
}

static uint8_t read_byte(struct reader *r)
{
    return (uint8_t)read_number(r, 1);
}

/* Only MQTT 5 requires the shortest form, which never ends with a further byte of 0. */
static uint32_t read_varint(struct reader *r)
{
    uint32_t value = 0;
    for (unsigned i = 0; i < VARINT_BYTES_MAX; i++) {
        uint8_t byte = read_byte(r);
        value |= (uint32_t)(byte & 0x7F) << (7 * i);
        refuse_if(r, r->version == MQTT_5 && i > 0 && byte == 0, MQTT_MALFORMED,
                  "a variable-length integer is not in its shortest form");
        if (byte < 0x80) return value;
    }
    refuse_if(r, true, MQTT_MALFORMED, "a variable-length integer has more than four bytes");
    return 0;
}

static struct dun_slice read_binary(struct reader *r)
{
    return read_bytes(r, read_number(r, 2));
}

bool mqtt_is_safe_text(struct dun_slice text)
{
    for (size_t at = 0; at < text.len;) {
        ucs4_t c = text.data[at];
        int len = c < 0x80 ? 1 : u8_mbtoucr(&c, text.data + at, text.len - at);
        bool is_control = c < ' ' || (c >= 0x7f && c < 0xa0);
        bool is_no_character = (c >= 0xfdd0 && c <= 0xfdef) || (c & 0xfffe) == 0xfffe;
        if (len < 0 || is_control || is_no_character) return false;
        at += (size_t)len;
    }
    return true;
}

static struct dun_slice read_string(struct reader *r)
{
    struct dun_slice text = read_binary(r);
    refuse_if(r, dun_slice_has(text, '\0') || !utf8_valid(text), MQTT_MALFORMED,
              "a string is not UTF-8, or has U+0000");
    refuse_if(r, r->is_in_message && !mqtt_is_safe_text(text), MQTT_MALFORMED,
              "a topic or property has a control character or a noncharacter, on which subscribers "
              "would disconnect");
    return text;
}

static bool has_wildcard(struct dun_slice topic)
{
    return dun_slice_has(topic, '+') || dun_slice_has(topic, '#');
}

static uint16_t read_packet_id(struct reader *r)
{
    uint16_t id = (uint16_t)read_number(r, 2);
    refuse_if(r, id == 0, MQTT_PROTOCOL_ERROR, "the packet identifier is 0");
    return id;
}

/* ---- properties ---- */

enum value_type { UNKNOWN, BOOLEAN, TWO_BYTES, FOUR_BYTES, VARINT, BINARY, STRING, TOPIC, PAIR };

/* The lists of properties that a client can send. */
enum {
    IN_CONNECT = 0x01,
    IN_WILL = 0x02,
    IN_PUBLISH = 0x04,
    IN_ACK = 0x08,
    IN_SUBSCRIBE = 0x10,
    IN_UNSUBSCRIBE = 0x20,
    IN_DISCONNECT = 0x40,
    IN_MESSAGE = IN_WILL | IN_PUBLISH,
    IN_ANY = 0x7F
};

static const struct {
    enum value_type type;
    unsigned lists;
} property_rules[MQTT_PROP_LIMIT] = {
    [MQTT_PROP_FORMAT] = {BOOLEAN, IN_MESSAGE},
    [MQTT_PROP_MESSAGE_EXPIRY] = {FOUR_BYTES, IN_MESSAGE},
    [MQTT_PROP_CONTENT_TYPE] = {STRING, IN_MESSAGE},
    [MQTT_PROP_RESPONSE_TOPIC] = {TOPIC, IN_MESSAGE},
    [MQTT_PROP_CORRELATION] = {BINARY, IN_MESSAGE},
    /* In a client's PUBLISH this is well formed, but a protocol error. */
    [MQTT_PROP_SUBSCRIPTION] = {VARINT, IN_SUBSCRIBE | IN_PUBLISH},
    [MQTT_PROP_SESSION_EXPIRY] = {FOUR_BYTES, IN_CONNECT | IN_DISCONNECT},
    [MQTT_PROP_AUTH_METHOD] = {STRING, IN_CONNECT},
    [MQTT_PROP_AUTH_DATA] = {BINARY, IN_CONNECT},
    [MQTT_PROP_WANTS_PROBLEMS] = {BOOLEAN, IN_CONNECT},
    [MQTT_PROP_WILL_DELAY] = {FOUR_BYTES, IN_WILL},
    [MQTT_PROP_WANTS_RESPONSE] = {BOOLEAN, IN_CONNECT},
    [MQTT_PROP_SERVER_REFERENCE] = {STRING, IN_DISCONNECT},
    [MQTT_PROP_REASON_STRING] = {STRING, IN_ACK | IN_DISCONNECT},
    [MQTT_PROP_RECEIVE_MAX] = {TWO_BYTES, IN_CONNECT},
    [MQTT_PROP_ALIAS_MAX] = {TWO_BYTES, IN_CONNECT},
    [MQTT_PROP_ALIAS] = {TWO_BYTES, IN_PUBLISH},
    [MQTT_PROP_USER] = {PAIR, IN_ANY},
    [MQTT_PROP_PACKET_MAX] = {FOUR_BYTES, IN_CONNECT},
};

struct properties {
    struct dun_slice all;
    uint64_t present;                  /* a bit for each identifier */
    uint32_t numbers[MQTT_PROP_LIMIT]; /* set only for those that are present */
};

static bool has_property(const struct properties *p, unsigned id)
{
    return (p->present >> id & 1) != 0;
}

static uint32_t number_or(const struct properties *p, unsigned id, uint32_t fallback)
{
    return has_property(p, id) ? p->numbers[id] : fallback;
}

/* Returns 0 for a value that is not a number. */
static uint32_t read_value(struct reader *r, enum value_type type)
{
    switch (type) {
    case BOOLEAN: {
        uint8_t value = read_byte(r);
        refuse_if(r, value > 1, MQTT_PROTOCOL_ERROR, "a property must be 0 or 1");
        return value;
    }
    case TWO_BYTES: return read_number(r, 2);
    case FOUR_BYTES: return read_number(r, 4);
    case VARINT: return read_varint(r);
    case BINARY: read_binary(r); break;
    case STRING: read_string(r); break;
    case TOPIC: {
        struct dun_slice topic = read_string(r);
        refuse_if(r, topic.len == 0 || has_wildcard(topic), MQTT_PROTOCOL_ERROR,
                  "the response topic is empty, or has a wildcard");
        break;
    }
    case PAIR:
        read_string(r);
        read_string(r);
        break;
    case UNKNOWN: break;
    }
    return 0;
}

/* An identifier is a variable-length integer, but all that exist fit into one byte. */
static uint8_t read_property_id(struct reader *r, unsigned list)
{
    uint8_t id = read_byte(r);
    bool is_allowed = id < MQTT_PROP_LIMIT && (property_rules[id].lists & list) != 0;
    refuse_if(r, !is_allowed, MQTT_MALFORMED, "a property is unknown, or not for this packet");
    return is_allowed ? id : 0;
}

static void read_properties(struct reader *r, unsigned list, struct properties *p)
{
    p->all = read_bytes(r, r->version == MQTT_5 ? read_varint(r) : 0);
    p->present = 0;
    struct reader inner = {.rest = p->all, .version = MQTT_5, .is_in_message = r->is_in_message};
    while (inner.rest.len > 0) {
        uint8_t id = read_property_id(&inner, list);
        p->numbers[id] = read_value(&inner, property_rules[id].type);
        refuse_if(&inner, id != MQTT_PROP_USER && has_property(p, id), MQTT_PROTOCOL_ERROR,
                  "a property is repeated");
        p->present |= UINT64_C(1) << id;
    }
    refuse_if(r, has_failed(&inner), inner.problem.reason, inner.problem.why);
}

bool mqtt_next_property(struct dun_slice *properties, struct dun_slice *out)
{
    struct reader r = {.rest = *properties, .version = MQTT_5};
    read_value(&r, property_rules[read_property_id(&r, IN_MESSAGE)].type);
    if (has_failed(&r)) return false;
    *out = dun_slice(properties->data, properties->len - r.rest.len);
    *properties = r.rest;
    return true;
}

static void set_message_properties(struct mqtt_message *m, const struct properties *p)
{
    m->properties = p->all;
    m->has_expiry = has_property(p, MQTT_PROP_MESSAGE_EXPIRY);
    m->expiry_s = number_or(p, MQTT_PROP_MESSAGE_EXPIRY, 0);
    m->is_text = number_or(p, MQTT_PROP_FORMAT, 0) == 1;
}

/* ---- CONNECT ---- */

/* Returns 0 for an unknown protocol or version. */
static enum mqtt_version read_protocol(struct reader *r, bool *is_bridge)
{
    enum { BRIDGE = 0x80 };
    struct dun_slice name = read_binary(r);
    bool is_3_1 = dun_slice_is(name, "MQIsdp");
    refuse_if(r, !is_3_1 && !dun_slice_is(name, "MQTT"), MQTT_MALFORMED,
              "the protocol is not MQTT");
    uint8_t level = read_byte(r);
    *is_bridge = level == (BRIDGE | MQTT_3_1) || level == (BRIDGE | MQTT_3_1_1);
    if (*is_bridge) level -= BRIDGE;
    bool is_known = is_3_1 ? level == MQTT_3_1 : level == MQTT_3_1_1 || level == MQTT_5;
    refuse_if(r, !is_known, MQTT_BAD_VERSION, "the version of MQTT is not 3.1, 3.1.1 or 5");
    return has_failed(r) ? 0 : level;
}

static void read_connect_flags(struct reader *r, struct mqtt_connect *c)
{
    uint8_t flags = read_byte(r);
    c->clean = (flags & 0x02) != 0;
    c->has_will = (flags & 0x04) != 0;
    c->will.qos = flags >> 3 & 3;
    c->will.retain = (flags & 0x20) != 0;
    c->has_password = (flags & 0x40) != 0;
    c->has_user = (flags & 0x80) != 0;
    refuse_if(r, (flags & 0x01) != 0, MQTT_MALFORMED, "the reserved connect flag is set");
    refuse_if(r, c->will.qos == 3, MQTT_MALFORMED, "the will has QoS 3");
    refuse_if(r, !c->has_will && (c->will.qos > 0 || c->will.retain), MQTT_MALFORMED,
              "will QoS or will retain is set without a will");
    refuse_if(r, r->version != MQTT_5 && c->has_password && !c->has_user, MQTT_MALFORMED,
              "a password needs a user name before MQTT 5");
}

static void read_connect_properties(struct reader *r, struct mqtt_connect *c)
{
    struct properties p;
    read_properties(r, IN_CONNECT, &p);
    c->expiry_s = number_or(&p, MQTT_PROP_SESSION_EXPIRY, 0);
    c->packet_max = number_or(&p, MQTT_PROP_PACKET_MAX, UINT32_MAX);
    c->receive_max = (uint16_t)number_or(&p, MQTT_PROP_RECEIVE_MAX, UINT16_MAX);
    c->wants_problems = number_or(&p, MQTT_PROP_WANTS_PROBLEMS, 1) == 1;
    c->has_auth_method = has_property(&p, MQTT_PROP_AUTH_METHOD);
    refuse_if(r, c->packet_max == 0, MQTT_PROTOCOL_ERROR, "Maximum Packet Size is 0");
    refuse_if(r, c->receive_max == 0, MQTT_PROTOCOL_ERROR, "Receive Maximum is 0");
    refuse_if(r, has_property(&p, MQTT_PROP_AUTH_DATA) && !c->has_auth_method, MQTT_PROTOCOL_ERROR,
              "authentication data needs an authentication method");
}

static void read_will(struct reader *r, struct mqtt_connect *c)
{
    struct properties p;
    r->is_in_message = true;
    read_properties(r, IN_WILL, &p);
    set_message_properties(&c->will, &p);
    c->will_delay_s = number_or(&p, MQTT_PROP_WILL_DELAY, 0);
    c->will.topic = read_string(r);
    c->will.payload = read_binary(r);
    r->is_in_message = false;
    refuse_if(r, c->will.topic.len == 0 || has_wildcard(c->will.topic), MQTT_BAD_TOPIC,
              "the will's topic is empty, or has a wildcard");
}

static void read_connect(struct reader *r, struct mqtt_connect *c)
{
    read_connect_flags(r, c);
    c->keep_alive_s = (uint16_t)read_number(r, 2);
    read_connect_properties(r, c);
    c->client = read_string(r);
    if (c->has_will) read_will(r, c);
    /* In MQTT 3.1, the packet's length overrides the flags of the user name and the password. */
    if (r->version == MQTT_3_1 && r->rest.len == 0) c->has_user = false;
    if (c->has_user) c->user = read_string(r);
    if (r->version == MQTT_3_1 && r->rest.len == 0) c->has_password = false;
    if (c->has_password) c->password = read_binary(r);
    if (c->client.len > 0 || r->rest.len > 0) return; /* trailing bytes are the graver problem */
    refuse_if(r, r->version == MQTT_3_1, MQTT_BAD_CLIENT_ID, "MQTT 3.1 needs a client id");
    refuse_if(r, r->version == MQTT_3_1_1 && !c->clean, MQTT_BAD_CLIENT_ID,
              "a persistent session needs a client id");
}

/* ---- the other packets ---- */

static void read_publish(struct reader *r, uint8_t flags, struct mqtt_packet *out)
{
    struct mqtt_message *m = &out->publish.message;
    struct properties p;
    r->is_in_message = true;
    m->qos = flags >> 1 & 3;
    m->retain = (flags & FLAG_RETAIN) != 0;
    out->publish.dup = (flags & FLAG_DUP) != 0;
    refuse_if(r, m->qos == 3, MQTT_MALFORMED, "the message has QoS 3");
    refuse_if(r, m->qos == 0 && (flags & FLAG_DUP) != 0, MQTT_MALFORMED, "DUP is set with QoS 0");
    m->topic = read_string(r);
    if (m->qos > 0) out->id = read_packet_id(r);
    read_properties(r, IN_PUBLISH, &p);
    set_message_properties(m, &p);
    m->payload = read_bytes(r, r->rest.len);
    out->publish.alias = (uint16_t)number_or(&p, MQTT_PROP_ALIAS, 0);
    refuse_if(r, has_property(&p, MQTT_PROP_SUBSCRIPTION), MQTT_PROTOCOL_ERROR,
              "a client's PUBLISH has a subscription identifier");
    refuse_if(r, number_or(&p, MQTT_PROP_ALIAS, 1) == 0, MQTT_BAD_ALIAS, "the topic alias is 0");
    refuse_if(r, m->topic.len == 0 && out->publish.alias == 0, MQTT_PROTOCOL_ERROR,
              "the topic is empty");
    refuse_if(r, has_wildcard(m->topic), MQTT_BAD_TOPIC, "the topic has a wildcard");
}

static void check_filter(struct reader *r, bool has_options)
{
    const uint8_t handling = MQTT_OPTION_VALUES_IF_NEW | MQTT_OPTION_NO_VALUES;
    struct dun_slice text = read_string(r);
    uint8_t options = has_options ? read_byte(r) : 0;
    refuse_if(r, options > (r->version == MQTT_5 ? 0x3F : MQTT_OPTION_QOS), MQTT_MALFORMED,
              "a reserved bit of the subscription options is set");
    refuse_if(r, (options & MQTT_OPTION_QOS) == 3,
              r->version == MQTT_5 ? MQTT_PROTOCOL_ERROR : MQTT_MALFORMED,
              "a subscription has QoS 3");
    refuse_if(r, (options & handling) == handling, MQTT_PROTOCOL_ERROR, "Retain Handling is 3");
    refuse_if(r, text.len == 0, MQTT_PROTOCOL_ERROR, "a topic filter is empty");
    refuse_if(r, (options & MQTT_OPTION_NO_LOCAL) != 0 && dun_slice_starts(text, "$share/"),
              MQTT_PROTOCOL_ERROR, "a shared subscription has No Local");
}

static void read_filters(struct reader *r, struct mqtt_packet *out)
{
    struct mqtt_filters *f = &out->subscribe.filters;
    struct properties p;
    f->have_options = out->type == MQTT_SUBSCRIBE;
    out->id = read_packet_id(r);
    read_properties(r, f->have_options ? IN_SUBSCRIBE : IN_UNSUBSCRIBE, &p);
    out->subscribe.identifier = number_or(&p, MQTT_PROP_SUBSCRIPTION, 0);
    refuse_if(r, number_or(&p, MQTT_PROP_SUBSCRIPTION, 1) == 0, MQTT_PROTOCOL_ERROR,
              "the subscription identifier is 0");
    refuse_if(r, r->rest.len == 0, MQTT_PROTOCOL_ERROR, "the packet has no topic filter");
    for (f->rest = r->rest; r->rest.len > 0; f->count++)
        check_filter(r, f->have_options);
}

bool mqtt_next_filter(struct mqtt_filters *filters, struct mqtt_filter *out)
{
    if (filters->count == 0) return false;
    struct reader r = {.rest = filters->rest};
    out->text = read_binary(&r);
    out->options = filters->have_options ? read_byte(&r) : 0;
    DUN_ASSERT(!has_failed(&r));
    filters->rest = r.rest;
    filters->count--;
    return true;
}

/* A DISCONNECT may have any code of its table, also one that is meant for servers: the standard demands no
 * more [MQTT-3.14.2-1]. */
static bool is_reason_for(enum mqtt_type type, uint8_t reason)
{
    static const uint8_t of_message[] = {0x10, 0x80, 0x83, 0x87, 0x90, 0x91, 0x97, 0x99};
    static const uint8_t of_disconnect[] = {0x04, 0x80, 0x81, 0x82, 0x83, 0x87, 0x89,
                                            0x8B, 0x8C, 0x8D, 0x8E, 0x8F, 0x90};
    if (reason == MQTT_SUCCESS) return true;
    if (type == MQTT_PUBREL || type == MQTT_PUBCOMP) return reason == MQTT_ID_NOT_FOUND;
    if (type != MQTT_DISCONNECT) return memchr(of_message, reason, sizeof of_message) != NULL;
    return (reason >= 0x93 && reason <= 0xA2) ||
           memchr(of_disconnect, reason, sizeof of_disconnect) != NULL;
}

/* The packet may end before the reason code, or before the properties. */
static void read_ack(struct reader *r, struct mqtt_packet *out)
{
    struct properties p;
    if (out->type != MQTT_DISCONNECT) out->id = read_packet_id(r);
    if (r->version != MQTT_5 || r->rest.len == 0) return;
    out->ack.reason = read_byte(r);
    refuse_if(r, !is_reason_for(out->type, out->ack.reason), MQTT_PROTOCOL_ERROR,
              "the reason code is not for this packet");
    if (r->rest.len == 0) return;
    read_properties(r, out->type == MQTT_DISCONNECT ? IN_DISCONNECT : IN_ACK, &p);
    out->ack.has_expiry = has_property(&p, MQTT_PROP_SESSION_EXPIRY);
    out->ack.expiry_s = number_or(&p, MQTT_PROP_SESSION_EXPIRY, 0);
}

static void read_body(struct reader *r, uint8_t flags, struct mqtt_packet *out)
{
    switch (out->type) {
    case MQTT_CONNECT:
        read_protocol(r, &out->connect.is_bridge);
        read_connect(r, &out->connect);
        break;
    case MQTT_PUBLISH: read_publish(r, flags, out); break;
    case MQTT_PUBACK:
    case MQTT_PUBREC:
    case MQTT_PUBREL:
    case MQTT_PUBCOMP:
    case MQTT_DISCONNECT: read_ack(r, out); break;
    case MQTT_SUBSCRIBE:
    case MQTT_UNSUBSCRIBE: read_filters(r, out); break;
    case MQTT_PINGREQ: break;
    case MQTT_CONNACK:
    case MQTT_SUBACK:
    case MQTT_UNSUBACK:
    case MQTT_PINGRESP:
        refuse_if(r, true, MQTT_PROTOCOL_ERROR, "only a server sends this packet");
        break;
    case MQTT_AUTH: refuse_if(r, true, MQTT_PROTOCOL_ERROR, "AUTH is not supported"); break;
    default: refuse_if(r, true, MQTT_MALFORMED, "the packet type is reserved");
    }
}

/* ---- the fixed header ---- */

dun_err mqtt_packet_len(struct dun_slice bytes, size_t *len)
{
    size_t body = 0;
    for (size_t i = 1; i <= VARINT_BYTES_MAX; i++) {
        if (i >= bytes.len) return DUN_E_MORE;
        body |= (size_t)(bytes.data[i] & 0x7F) << (7 * (i - 1));
        if (bytes.data[i] >= 0x80) continue;
        *len = 1 + i + body;
        return DUN_OK;
    }
    return DUN_E_MALFORMED;
}

static bool are_flags_for(enum mqtt_type type, enum mqtt_version version, uint8_t flags)
{
    if (type == MQTT_PUBLISH) return true;
    if (type != MQTT_PUBREL && type != MQTT_SUBSCRIBE && type != MQTT_UNSUBSCRIBE)
        return flags == 0;
    return flags == FLAG_QOS_1 || (version == MQTT_3_1 && flags == (FLAG_QOS_1 | FLAG_DUP));
}

/* Looks ahead in a CONNECT, because its version decides the rules for the fixed header before it. */
static enum mqtt_version peek_version(struct reader *r)
{
    struct reader ahead = {.rest = r->rest};
    bool is_bridge;
    read_varint(&ahead);
    enum mqtt_version version = read_protocol(&ahead, &is_bridge);
    refuse_if(r, has_failed(&ahead), ahead.problem.reason, ahead.problem.why);
    return version;
}

bool mqtt_peek_publish(struct dun_slice bytes, struct mqtt_packet *out)
{
    struct reader r = {.rest = bytes};
    uint8_t first = read_byte(&r);
    *out = (struct mqtt_packet){.type = first >> 4};
    out->publish.message.qos = first >> 1 & 3;
    out->publish.dup = (first & FLAG_DUP) != 0;
    read_varint(&r);
    out->publish.message.topic = read_binary(&r);
    if (out->publish.message.qos != 0) out->id = (uint16_t)read_number(&r, 2);
    return !has_failed(&r);
}

dun_err mqtt_decode(struct dun_slice packet, enum mqtt_version version, struct mqtt_packet *out,
                    struct mqtt_problem *problem)
{
    struct reader r = {.rest = packet, .version = version};
    uint8_t first = read_byte(&r), flags = first & 0x0F;
    memset(out, 0, sizeof *out);
    out->type = first >> 4;
    if (out->type == MQTT_CONNECT) r.version = out->connect.version = peek_version(&r);
    uint32_t len = read_varint(&r);
    refuse_if(&r, len != r.rest.len, MQTT_MALFORMED, "the remaining length is wrong");
    refuse_if(&r, !are_flags_for(out->type, r.version, flags), MQTT_MALFORMED,
              "the reserved flags of the fixed header are wrong");
    read_body(&r, flags, out);
    refuse_if(&r, r.rest.len > 0, MQTT_MALFORMED, "the packet has bytes after its last field");
    *problem = r.problem;
    return has_failed(&r) ? DUN_E_MALFORMED : DUN_OK;
}
