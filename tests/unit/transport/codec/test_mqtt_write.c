/* A server's MQTT packets, byte for byte. */
#include "mqtt_test.h"

static struct dun_buf out;

/* Compares what was written since the last call. */
static bool wrote(const char *notation)
{
    bool is_same = dun_slice_eq(dun_buf_view(&out), bytes_of(notation));
    dun_buf_deinit(&out);
    return is_same;
}

static void a_connack_of_version_5_omits_defaults(void **state)
{
    (void)state;
    struct mqtt_connack c = {0};
    mqtt_write_connack(&out, MQTT_5, &c);
    assert_true(wrote("20 (00 00 ())"));
    c = (struct mqtt_connack){.session_present = true, .has_expiry = true};
    mqtt_write_connack(&out, MQTT_5, &c);
    assert_true(wrote("20 (01 00 (11 00000000))"));
    c.expiry_s = 0x01020304;
    c.receive_max = 1024;
    c.packet_max = 1 << 20;
    c.alias_max = 16;
    c.assigned_client = S("id");
    mqtt_write_connack(&out, MQTT_5, &c);
    assert_true(wrote("20 (01 00 (11 01020304 21 0400 27 00100000 12 'id' 22 0010))"));
    c.problem = (struct mqtt_problem){MQTT_BAD_LOGIN, "no"};
    mqtt_write_connack(&out, MQTT_5, &c);
    assert_true(wrote("20 (00 86 (1f 'no'))"));
}

static void a_connack_of_version_3_has_a_return_code(void **state)
{
    (void)state;
    static const struct {
        enum mqtt_version version;
        enum mqtt_reason reason;
        const char *packet;
    } rows[] = {
        {4, MQTT_SUCCESS, "20 02 01 00"},     {3, MQTT_SUCCESS, "20 02 00 00"},
        {0, MQTT_BAD_VERSION, "20 02 00 01"}, {4, MQTT_BAD_CLIENT_ID, "20 02 00 02"},
        {4, MQTT_UNAVAILABLE, "20 02 00 03"}, {4, MQTT_QUOTA_EXCEEDED, "20 02 00 03"},
        {4, MQTT_BAD_LOGIN, "20 02 00 04"},   {3, MQTT_NOT_AUTHORIZED, "20 02 00 05"},
    };
    for (size_t i = 0; i < DUN_COUNT(rows); i++) {
        struct mqtt_connack c = {
            .problem = {rows[i].reason, "text"}, .session_present = true, .receive_max = 1};
        mqtt_write_connack(&out, rows[i].version, &c);
        ROW(i, wrote(rows[i].packet));
    }
}

static void an_acknowledgement_has_its_shortest_form(void **state)
{
    (void)state;
    static const struct {
        enum mqtt_version version;
        enum mqtt_type type;
        struct mqtt_problem problem;
        const char *packet;
    } rows[] = {
        {5, MQTT_PUBACK, {MQTT_SUCCESS, NULL}, "40 02 0102"},
        {5, MQTT_PUBREC, {MQTT_QUOTA_EXCEEDED, NULL}, "50 03 0102 97"},
        {5, MQTT_PUBREL, {MQTT_SUCCESS, "ok"}, "62 (0102 00 (1f 'ok'))"},
        {5, MQTT_PUBCOMP, {MQTT_ID_NOT_FOUND, "no"}, "70 (0102 92 (1f 'no'))"},
        {4, MQTT_PUBCOMP, {MQTT_ID_NOT_FOUND, "no"}, "70 02 0102"},
        {3, MQTT_PUBREL, {MQTT_SUCCESS, NULL}, "62 02 0102"},
    };
    for (size_t i = 0; i < DUN_COUNT(rows); i++) {
        mqtt_write_ack(&out, rows[i].version, rows[i].type, 0x0102, rows[i].problem);
        ROW(i, wrote(rows[i].packet));
    }
}

static void each_filter_gets_a_reason(void **state)
{
    (void)state;
    mqtt_write_reasons(&out, MQTT_5, MQTT_SUBACK, 1, LIT("\x00\x02\x87"), "no");
    assert_true(wrote("90 (0001 (1f 'no') 00 02 87)"));
    mqtt_write_reasons(&out, MQTT_3_1_1, MQTT_SUBACK, 1, LIT("\x00\x02\x87"), "no");
    assert_true(wrote("90 (0001 00 02 80)"));
    mqtt_write_reasons(&out, MQTT_5, MQTT_UNSUBACK, 1, LIT("\x00\x11"), NULL);
    assert_true(wrote("b0 (0001 () 00 11)"));
    mqtt_write_reasons(&out, MQTT_3_1_1, MQTT_UNSUBACK, 1, LIT("\x00\x11"), "no");
    assert_true(wrote("b0 (0001)"));
}

static void packets_are_appended(void **state)
{
    (void)state;
    mqtt_write_pingresp(&out);
    mqtt_write_disconnect(&out, (struct mqtt_problem){MQTT_SUCCESS, NULL});
    mqtt_write_disconnect(&out, (struct mqtt_problem){MQTT_TAKEN_OVER, NULL});
    mqtt_write_disconnect(&out, (struct mqtt_problem){MQTT_MALFORMED, "bad"});
    assert_true(wrote("d0 00  e0 00  e0 01 8e  e0 (81 (1f 'bad'))"));
}

static void forwarded_properties_keep_their_order(void **state)
{
    (void)state;
    mqtt_write_forwarded(&out, bytes_of("26 'k' '2' 02 00000001 09 'c' 23 0001 01 00 18 00000001 "
                                        "08 'r' 26 'k' '1' 03 't'"));
    assert_true(wrote("26 'k' '2' 09 'c' 01 00 08 'r' 26 'k' '1' 03 't'"));
    mqtt_write_forwarded(&out, dun_slice(NULL, 0));
    assert_true(wrote(""));
}

static void a_delivery_lacks_only_its_payload(void **state)
{
    (void)state;
    struct mqtt_delivery d = {.topic = S("a/b"), .payload_len = 2, .id = 0x0102, .dup = true};
    mqtt_write_delivery(&out, MQTT_5, &d);
    dun_buf_str(&out, "hi");
    assert_true(wrote("30 ('a/b' () 6869)"));
    d.qos = 1;
    d.retain = d.has_expiry = true;
    d.expiry_s = 60;
    d.identifier = 128;
    d.forwarded = LIT("\x01\x01");
    d.gap = "5";
    mqtt_write_delivery(&out, MQTT_5, &d);
    dun_buf_str(&out, "hi");
    assert_int_equal(mqtt_delivery_len(MQTT_5, &d), out.len);
    assert_true(wrote("3b ('a/b' 0102 (02 0000003c 0b 8001 01 01 26 'dunlin-gap' '5') 6869)"));
    d.qos = 2;
    d.dup = d.retain = false;
    mqtt_write_delivery(&out, MQTT_3_1_1, &d);
    dun_buf_str(&out, "hi");
    assert_int_equal(mqtt_delivery_len(MQTT_3_1_1, &d), out.len);
    assert_true(wrote("34 ('a/b' 0102 6869)"));
}

static void a_length_grows_at_each_border(void **state)
{
    (void)state;
    static const struct {
        size_t body_len;
        const char *head;
    } rows[] = {{127, "30 7f 't'"},
                {128, "30 8001 't'"},
                {16383, "30 ff7f 't'"},
                {16384, "30 808001 't'"},
                {2097151, "30 ffff7f 't'"},
                {2097152, "30 80808001 't'"},
                {268435455, "30 ffffff7f 't'"}};
    for (size_t i = 0; i < DUN_COUNT(rows); i++) {
        struct mqtt_delivery d = {.topic = S("t"), .payload_len = rows[i].body_len - 3};
        mqtt_write_delivery(&out, MQTT_3_1_1, &d);
        ROW(i, mqtt_delivery_len(MQTT_3_1_1, &d) == out.len + d.payload_len);
        ROW(i, wrote(rows[i].head));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_connack_of_version_5_omits_defaults),
        cmocka_unit_test(a_connack_of_version_3_has_a_return_code),
        cmocka_unit_test(an_acknowledgement_has_its_shortest_form),
        cmocka_unit_test(each_filter_gets_a_reason),
        cmocka_unit_test(packets_are_appended),
        cmocka_unit_test(forwarded_properties_keep_their_order),
        cmocka_unit_test(a_delivery_lacks_only_its_payload),
        cmocka_unit_test(a_length_grows_at_each_border),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
