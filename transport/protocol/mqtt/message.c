/* transport/protocol/mqtt/message.c: see the header. */
#include "transport/protocol/mqtt/message.h"

#include "transport/codec/json.h"
#include "transport/codec/payload.h"
#include "transport/codec/utf8.h"
#include "transport/protocol/mqtt/permit.h"
#include "transport/protocol/mqtt/worker.h"

static void write_tags(struct dun_buf *b, const struct mqtt_conn *c, const struct mqtt_message *m,
                       uint8_t flags)
{
    if (m->retain && m->payload.len == 0) dun_buf_str(b, STORE_DELETION_TAGS);
    flags |= m->qos | (m->retain ? STORE_ENVELOPE_RETAIN : 0) |
             (m->has_expiry ? STORE_ENVELOPE_EXPIRY : 0);
    store_envelope_write(b, &(struct store_envelope){.flags = flags,
                                                     .expiry_s = m->expiry_s,
                                                     .publisher = c->publisher,
                                                     .user = dun_blob_text(c->who.user),
                                                     .client = dun_blob_text(c->client)});
    mqtt_write_forwarded(b, m->properties);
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
    p->options.value_ttl_ms = m->has_expiry ? store_envelope_value_ttl_ms(m->expiry_s) : 0;
    p->data = deletes ? dun_slice_str(STORE_DELETION_DATA) : m->payload;
    bool has_channel = mqtt_channel_of(c, m->topic, name, &p->channel);
    /* Only Kafka gets the names of a publisher, so they take memory only in messages that go there. */
    bool keeps_sender =
        has_channel && route_table_exports(c->session->hub->options->mqtt.routes, p->channel);
    write_tags(b, c, m,
               (is_will ? STORE_ENVELOPE_WILL : 0) | (keeps_sender ? STORE_ENVELOPE_SENDER : 0));
    size_t tags_len = b->len;
    if (p->data.len == 0 || json_check(p->data) != DUN_OK) {
        dun_buf_byte(b, PAYLOAD_MARK);
        dun_buf_slice(b, m->payload);
        p->data = dun_slice(b->data + tags_len, b->len - tags_len);
    }
    p->tags = dun_slice(b->data, tags_len);

    if (!has_channel)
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

bool mqtt_is_refusal(const struct mqtt_conn *c, dun_err e, struct mqtt_problem *problem)
{
    static const struct {
        dun_err e;
        struct mqtt_problem problem;
    } refusals[] = {
        {DUN_E_NAME, {MQTT_BAD_TOPIC, "this is no valid topic"}},
        {DUN_E_TOO_BIG, {MQTT_QUOTA_EXCEEDED, "the payload is over store.max_message_size"}},
        {DUN_E_FULL,
         {MQTT_QUOTA_EXCEEDED, "too many new topics; see new_channels_per_minute, or use fewer"}},
        {DUN_E_STATE_FULL,
         {MQTT_QUOTA_EXCEEDED,
          "no memory is left for this user's retained messages and sessions; "
          "remove some, or raise store.state_memory if it is set, and else store.max_memory"}},
    };
    if (e == DUN_E_DENIED) {
        *problem = mqtt_permit_refusal(c, MQTT_ACT_PUBLISH);
        return true;
    }
    for (size_t i = 0; i < DUN_COUNT(refusals); i++) {
        if (refusals[i].e != e) continue;
        *problem = refusals[i].problem;
        return true;
    }
    return false;
}

struct mqtt_stored mqtt_stored_of(const struct store_msg *m)
{
    struct dun_slice channel = store_msg_origin(m);
    struct store_envelope e = store_envelope_read(store_msg_tags(m));
    size_t root_len = pattern_root_len(channel);
    bool deletes = store_msg_deletes(m);
    return (struct mqtt_stored){
        .message = {.topic = dun_slice(channel.data + root_len, channel.len - root_len),
                    .payload = deletes ? dun_slice("", 0) : payload_bytes(m->data),
                    .properties = e.properties,
                    .expiry_s = e.expiry_s,
                    .qos = e.flags & STORE_ENVELOPE_QOS,
                    .retain = deletes || (e.flags & STORE_ENVELOPE_RETAIN) != 0,
                    .has_expiry = (e.flags & STORE_ENVELOPE_EXPIRY) != 0},
        .publisher = e.publisher};
}
