/* transport/protocol/mqtt/message.c: see the header. */
#include "transport/protocol/mqtt/message.h"

#include "transport/codec/json.h"
#include "transport/codec/payload.h"
#include "transport/codec/utf8.h"
#include "transport/protocol/mqtt/permit.h"

enum { FLAG_QOS = 3, FLAG_RETAIN = 4, FLAG_EXPIRY = 8, HASH_BYTES = 8, EXPIRY_BYTES = 4 };

static void write_number(struct dun_buf *b, uint64_t n, size_t bytes)
{
    for (; bytes != 0; bytes--, n >>= 8)
        dun_buf_byte(b, (uint8_t)n);
}

static uint64_t take_number(struct dun_slice *rest, size_t bytes)
{
    uint64_t n = 0;
    if (bytes > rest->len) bytes = rest->len;
    for (size_t i = bytes; i != 0; i--)
        n = n << 8 | rest->data[i - 1];
    *rest = dun_slice(rest->data + bytes, rest->len - bytes);
    return n;
}

static void write_tags(struct dun_buf *b, const struct mqtt_message *m, bool is_will,
                       uint64_t publisher)
{
    if (m->retain && m->payload.len == 0) dun_buf_str(b, STORE_DELETION_TAGS);
    dun_buf_byte(b, '\0');
    dun_buf_byte(b, (uint8_t)(m->qos | (m->retain ? FLAG_RETAIN : 0) |
                              (m->has_expiry ? FLAG_EXPIRY : 0) |
                              (is_will ? STORE_ENVELOPE_WILL : 0)));
    write_number(b, publisher, HASH_BYTES);
    if (m->has_expiry) write_number(b, m->expiry_s, EXPIRY_BYTES);
    mqtt_write_forwarded(b, m->properties);
}

/* Each lifetime of values costs the store a list, so there are only a few. Readers go by the exact one. */
static uint64_t lifetime_ms(uint32_t expiry_s)
{
    uint64_t seconds = 1;
    while (seconds < expiry_s)
        seconds *= 2;
    return seconds * 1000;
}

bool mqtt_message_to_publish(const struct mqtt_conn *c, const struct mqtt_message *m, bool is_will,
                             char name[DUN_CHANNEL_MAX], struct publish_request *out,
                             struct mqtt_problem *problem)
{
    struct dun_buf *b = session_buffer_empty(&c->session->hub->scratch);
    struct hub_publish *p = &out->message;
    bool deletes = m->retain && m->payload.len == 0;
    *out = (struct publish_request){.session = c->session,
                                    .user = dun_blob_text(c->who.user),
                                    .acl = dun_blob_text(c->acl),
                                    .device = dun_blob_text(c->client)};
    p->from_client = true;
    p->retain = m->retain && !deletes ? HUB_RETAIN_YES : HUB_RETAIN_NO;
    p->options.value_ttl_ms = m->has_expiry ? lifetime_ms(m->expiry_s) : 0;
    p->data = deletes ? dun_slice_str(STORE_DELETION_DATA) : m->payload;
    write_tags(b, m, is_will, c->publisher);
    size_t tags_len = b->len;
    if (p->data.len == 0 || json_check(p->data) != DUN_OK) {
        dun_buf_byte(b, PAYLOAD_MARK);
        dun_buf_slice(b, m->payload);
        p->data = dun_slice(b->data + tags_len, b->len - tags_len);
    }
    p->tags = dun_slice(b->data, tags_len);

    if (!mqtt_channel_of(c, m->topic, name, &p->channel))
        *problem = (struct mqtt_problem){MQTT_BAD_TOPIC,
                                         "with its namespace, a topic may have at most 255 bytes"};
    else if (tags_len > DUN_TAGS_MAX)
        *problem = (struct mqtt_problem){
            MQTT_IMPLEMENTATION_ERROR, "the properties of a message may have at most 4,000 bytes"};
    else if (m->is_text && !utf8_valid(m->payload))
        *problem =
            (struct mqtt_problem){MQTT_BAD_PAYLOAD, "the payload is marked as UTF-8, but is not"};
    else
        *problem = (struct mqtt_problem){0};
    if (problem->why != NULL) return false;
    out->ruling = mqtt_permit_publish(c, p->channel);
    return true;
}

bool mqtt_is_refusal(dun_err e, struct mqtt_problem *problem)
{
    static const struct {
        dun_err e;
        struct mqtt_problem problem;
    } refusals[] = {
        {DUN_E_DENIED,
         {MQTT_NOT_AUTHORIZED,
          "the user's acl or mqtt.acl_file denies this topic, or neither they nor the namespace's "
          "options allow it to publish there"}},
        {DUN_E_NAME, {MQTT_BAD_TOPIC, "this is no valid topic"}},
        {DUN_E_TOO_BIG, {MQTT_QUOTA_EXCEEDED, "the payload is over store.max_message_size"}},
        {DUN_E_FULL,
         {MQTT_QUOTA_EXCEEDED, "too many new topics; see new_channels_per_minute, or use fewer"}},
        {DUN_E_STATE_FULL,
         {MQTT_QUOTA_EXCEEDED,
          "no memory is left for this user's retained messages and sessions; "
          "remove some, or raise store.state_memory if it is set, and else store.max_memory"}},
    };
    for (size_t i = 0; i < DUN_COUNT(refusals); i++) {
        if (refusals[i].e != e) continue;
        *problem = refusals[i].problem;
        return true;
    }
    return false;
}

struct mqtt_stored mqtt_stored_of(const struct store_msg *m)
{
    struct dun_slice channel = store_msg_origin(m), rest = store_msg_envelope(m);
    size_t root_len = pattern_root_len(channel);
    bool deletes = store_msg_deletes(m);
    struct mqtt_stored out = {
        .message = {.topic = dun_slice(channel.data + root_len, channel.len - root_len),
                    .payload = deletes ? dun_slice("", 0) : payload_bytes(m->data),
                    .qos = 2,
                    .retain = deletes}};
    if (rest.len == 0) return out;
    uint64_t flags = take_number(&rest, 1);
    out.message.qos = flags & FLAG_QOS;
    out.message.retain = (flags & FLAG_RETAIN) != 0;
    out.message.has_expiry = (flags & FLAG_EXPIRY) != 0;
    out.publisher = take_number(&rest, HASH_BYTES);
    if (out.message.has_expiry) out.message.expiry_s = (uint32_t)take_number(&rest, EXPIRY_BYTES);
    out.message.properties = rest;
    return out;
}
