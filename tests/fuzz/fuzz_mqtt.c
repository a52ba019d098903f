/* tests/fuzz/fuzz_mqtt.c: a client's MQTT packets, one after another, read in each version.
 * Claims: a packet's length is known with its fixed header, and more bytes do not change it; a refusal has
 * a failure code and a text; what decodes keeps the promises of mqtt.h; a message that is written for a
 * subscriber has the announced length, and reads back the same. */
#include "tests/fuzz/fuzz.h"
#include "transport/codec/mqtt.h"
#include "transport/codec/utf8.h"

static void check_string(struct dun_slice text, struct dun_slice packet)
{
    DUN_ASSERT(fuzz_within(text, packet) && utf8_valid(text));
    DUN_ASSERT(text.len == 0 || memchr(text.data, 0, text.len) == NULL);
}

static void check_round_trip(const struct mqtt_message *m, enum mqtt_version version)
{
    struct dun_buf forwarded = {0}, b = {0};
    struct mqtt_packet again;
    struct mqtt_problem problem;
    mqtt_write_forwarded(&forwarded, m->properties);
    struct mqtt_delivery d = {.topic = m->topic,
                              .forwarded = dun_buf_view(&forwarded),
                              .payload_len = m->payload.len,
                              .gap = m->retain ? "1" : NULL,
                              .expiry_s = m->expiry_s,
                              .id = 1,
                              .qos = m->qos,
                              .retain = m->retain,
                              .has_expiry = m->has_expiry};
    mqtt_write_delivery(&b, version, &d);
    dun_buf_slice(&b, m->payload);
    DUN_ASSERT(b.len == mqtt_delivery_len(version, &d));
    DUN_ASSERT(mqtt_decode(dun_buf_view(&b), version, &again, &problem) == DUN_OK);
    const struct mqtt_message *got = &again.publish.message;
    DUN_ASSERT(dun_slice_eq(got->topic, m->topic) && dun_slice_eq(got->payload, m->payload));
    DUN_ASSERT(got->qos == m->qos && got->retain == m->retain && got->is_text == m->is_text);
    DUN_ASSERT(got->has_expiry == m->has_expiry && got->expiry_s == m->expiry_s);
    dun_buf_deinit(&forwarded);
    dun_buf_deinit(&b);
}

static void check_message(const struct mqtt_message *m, enum mqtt_version version,
                          struct dun_slice packet)
{
    check_string(m->topic, packet);
    DUN_ASSERT(mqtt_is_safe_text(m->topic));
    for (size_t i = 0; i < m->topic.len; i++)
        DUN_ASSERT(m->topic.data[i] != '+' && m->topic.data[i] != '#');
    DUN_ASSERT(fuzz_within(m->payload, packet) && fuzz_within(m->properties, packet));
    DUN_ASSERT(m->qos <= 2 && (version == MQTT_5 || m->properties.len == 0));
    if (m->topic.len > 0) check_round_trip(m, version);
}

static void check_connect(const struct mqtt_connect *c, struct dun_slice packet)
{
    DUN_ASSERT(c->version >= MQTT_3_1 && c->version <= MQTT_5);
    DUN_ASSERT(c->packet_max > 0 && c->receive_max > 0 && fuzz_within(c->password, packet));
    DUN_ASSERT(c->has_will == (c->will.topic.len > 0));
    check_string(c->client, packet);
    check_string(c->user, packet);
    if (c->has_will) check_message(&c->will, c->version, packet);
}

static void check_filters(struct mqtt_filters filters, struct dun_slice packet)
{
    struct mqtt_filter filter;
    DUN_ASSERT(filters.count > 0);
    while (mqtt_next_filter(&filters, &filter)) {
        check_string(filter.text, packet);
        DUN_ASSERT(filter.text.len > 0 && filter.options < 0x30);
        DUN_ASSERT((filter.options & MQTT_OPTION_QOS) <= 2);
    }
    DUN_ASSERT(filters.rest.len == 0);
}

static void check_packet(struct dun_slice packet, enum mqtt_version version, bool is_whole)
{
    struct mqtt_packet p, head;
    struct mqtt_problem problem;
    bool has_head = mqtt_peek_publish(packet, &head);
    if (mqtt_decode(packet, version, &p, &problem) != DUN_OK) {
        DUN_ASSERT(problem.reason >= MQTT_UNSPECIFIED && strchr(problem.why, '"') == NULL);
        return;
    }
    DUN_ASSERT(is_whole && p.type == packet.data[0] >> 4);
    if (p.type == MQTT_CONNECT) check_connect(&p.connect, packet);
    if (p.type == MQTT_SUBSCRIBE || p.type == MQTT_UNSUBSCRIBE)
        check_filters(p.subscribe.filters, packet);
    if (p.type == MQTT_PUBLISH) {
        DUN_ASSERT(p.publish.message.topic.len > 0 || p.publish.alias != 0);
        DUN_ASSERT((p.id != 0) == (p.publish.message.qos > 0));
        check_message(&p.publish.message, version, packet);
        DUN_ASSERT(p.id == 0 ||
                   (has_head && head.id == p.id &&
                    dun_slice_eq(head.publish.message.topic, p.publish.message.topic)));
    } else {
        DUN_ASSERT((p.id != 0) == (p.type >= MQTT_PUBACK && p.type <= MQTT_UNSUBSCRIBE));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    while (in.len > 0) {
        size_t len = in.len, early = 0;
        dun_err e = mqtt_packet_len(dun_slice(in.p, in.len), &len);
        bool is_whole = e == DUN_OK && len <= in.len;
        struct dun_slice packet = fuzz_copy(fuzz_take(&in, len));
        for (size_t n = 0; n <= 5 && n <= packet.len; n++) {
            dun_err now = mqtt_packet_len(dun_slice(packet.data, n), &early);
            DUN_ASSERT(now == DUN_E_MORE ? n < 5 : now == e);
            DUN_ASSERT(now != DUN_OK || early == len);
        }
        for (enum mqtt_version version = MQTT_3_1; version <= MQTT_5; version++)
            check_packet(packet, version, is_whole);
        fuzz_copy_free(packet);
    }
    return 0;
}
