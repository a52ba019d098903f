/* A client's MQTT packets: their fields, the reason code of each refusal, and every truncation. */
#include "mqtt_test.h"

/* A CONNECT with a keep alive of 60 s. */
#define CONNECT_31(flags, rest) "10 ('MQIsdp' 03 " flags " 003c " rest ")"
#define CONNECT_4(flags, rest) "10 ('MQTT' 04 " flags " 003c " rest ")"
#define CONNECT_5(flags, rest) "10 ('MQTT' 05 " flags " 003c " rest ")"
#define FULL_CONNECT                                                                   \
    CONNECT_5("f6", "(11 01020304 21 000a 27 00010000 22 0005 19 01 17 00 26 'k' 'v' " \
                    "15 'm' 16 0001 ff) 'id' (18 00000007 01 01 02 00000009) 'w/t' "   \
                    "'bye' 'user' 0002 00ff")
#define MESSAGE_PROPERTIES "01 01 02 0000003c 03 'text' 08 'r' 09 0001 00 26 'k' '1' 26 'k' '2'"

static uint8_t *input; /* the last packet, from which its fields borrow */
static struct mqtt_packet packet;
static struct mqtt_problem problem;

static enum mqtt_reason decode_bytes(enum mqtt_version version, struct dun_slice bytes)
{
    free(input);
    input = exact(bytes);
    dun_err e = mqtt_decode(dun_slice(input, bytes.len), version, &packet, &problem);
    assert_int_equal(packet.type, bytes.len > 0 ? bytes.data[0] >> 4 : 0);
    if (e == DUN_OK) return MQTT_SUCCESS;
    assert_int_equal(e, DUN_E_MALFORMED);
    assert_true(problem.reason >= MQTT_UNSPECIFIED);
    assert_true(problem.why != NULL && strchr(problem.why, '"') == NULL);
    return problem.reason;
}

static enum mqtt_reason decode(enum mqtt_version version, const char *notation)
{
    return decode_bytes(version, bytes_of(notation));
}

static void the_fixed_header_gives_the_length(void **state)
{
    (void)state;
    static const struct {
        const char *header;
        size_t len;
    } rows[] = {{"c0 00", 2},
                {"30 7f", 129},
                {"30 8001", 131},
                {"30 ff7f", 16386},
                {"30 808001", 16388},
                {"30 ffff7f", 2097155},
                {"30 80808001", 2097157},
                {"30 ffffff7f", 268435460},
                {"c0 8000", 3}};
    size_t len = 0;
    for (size_t i = 0; i < DUN_COUNT(rows); i++) {
        struct dun_slice header = bytes_of(rows[i].header);
        ROW(i, mqtt_packet_len(header, &len) == DUN_OK && len == rows[i].len);
        while (header.len-- > 0)
            ROW(i, mqtt_packet_len(header, &len) == DUN_E_MORE);
    }
    assert_int_equal(mqtt_packet_len(bytes_of("30 ffffff80"), &len), DUN_E_MALFORMED);
}

static void a_connect_has_its_fields(void **state)
{
    (void)state;
    const struct mqtt_connect *c = &packet.connect;
    assert_int_equal(decode(MQTT_3_1_1, FULL_CONNECT), MQTT_SUCCESS);
    assert_true(c->version == MQTT_5 && c->clean && c->keep_alive_s == 60);
    assert_true(c->expiry_s == 0x01020304 && c->receive_max == 10 && c->packet_max == 65536);
    assert_true(!c->wants_problems && c->has_auth_method && c->has_user && c->has_password);
    assert_true(c->has_will && c->will.qos == 2 && c->will.retain && c->will_delay_s == 7);
    assert_true(c->will.is_text && c->will.has_expiry && c->will.expiry_s == 9);
    assert_true(dun_slice_eq(c->will.properties, bytes_of("18 00000007 01 01 02 00000009")));
    assert_true(dun_slice_eq(c->password, LIT("\0\xff")));
    ASSERT_SLICE(c->client, "id");
    ASSERT_SLICE(c->user, "user");
    ASSERT_SLICE(c->will.topic, "w/t");
    ASSERT_SLICE(c->will.payload, "bye");
}

static void a_bare_connect_has_the_defaults(void **state)
{
    (void)state;
    /* The first announces a login that is not there, as MQTT 3.1 allows. */
    static const char *const rows[] = {CONNECT_31("c0", "'c'"), CONNECT_4("00", "'c'"),
                                       CONNECT_5("00", "() 'c'")};
    const struct mqtt_connect *c = &packet.connect;
    for (size_t i = 0; i < DUN_COUNT(rows); i++) {
        ROW(i, decode(MQTT_5, rows[i]) == MQTT_SUCCESS && c->version == MQTT_3_1 + i);
        ROW(i, c->expiry_s == 0 && c->packet_max == UINT32_MAX && c->receive_max == UINT16_MAX);
        ROW(i, c->wants_problems && !c->clean && !c->has_will && !c->has_auth_method);
        ROW(i, !c->has_user && !c->has_password);
    }
}

static void a_refused_connect_has_only_a_known_version(void **state)
{
    (void)state;
    static const struct {
        const char *packet;
        enum mqtt_reason reason;
        unsigned version;
    } rows[] = {
        {"10 ('MQTT' 03 02 003c 'c')", MQTT_BAD_VERSION, 0},
        {"10 ('MQTT' 06)", MQTT_BAD_VERSION, 0},
        {"10 ('MQTT' 85 02 003c () 'c')", MQTT_BAD_VERSION, 0},
        {"10 ('MQIsdp' 04 02 003c 'c')", MQTT_BAD_VERSION, 0},
        {"10 ('mqtt' 04 02 003c 'c')", MQTT_MALFORMED, 0},
        {"10 ('MQTT')", MQTT_MALFORMED, 0},
        {"10 ('MQIsdp' 03)", MQTT_MALFORMED, 3},
        {"11 ('MQTT' 04 02 003c 'c')", MQTT_MALFORMED, 4},
        {"10 8e00 'MQTT' 05 02 003c () 'c'", MQTT_MALFORMED, 5},
    };
    for (size_t i = 0; i < DUN_COUNT(rows); i++) {
        ROW(i, decode(MQTT_5, rows[i].packet) == rows[i].reason);
        ROW(i, packet.connect.version == rows[i].version);
    }
}

static void the_top_bit_of_an_old_version_marks_a_bridge(void **state)
{
    (void)state;
    assert_int_equal(decode(MQTT_5, "10 ('MQTT' 84 02 003c 'c')"), MQTT_SUCCESS);
    assert_true(packet.connect.is_bridge && packet.connect.version == MQTT_3_1_1);
    assert_int_equal(decode(MQTT_5, "10 ('MQIsdp' 83 02 003c 'c')"), MQTT_SUCCESS);
    assert_true(packet.connect.is_bridge && packet.connect.version == MQTT_3_1);
    assert_int_equal(decode(MQTT_5, "10 ('MQTT' 04 02 003c 'c')"), MQTT_SUCCESS);
    assert_false(packet.connect.is_bridge);
}

static void a_publish_has_its_fields(void **state)
{
    (void)state;
    const struct mqtt_message *m = &packet.publish.message;
    assert_int_equal(decode(MQTT_5, "3d ('a/b' 0102 (" MESSAGE_PROPERTIES ") 6869)"), MQTT_SUCCESS);
    assert_true(packet.id == 0x0102 && packet.publish.alias == 0 && m->qos == 2 && m->retain);
    assert_true(m->is_text && m->has_expiry && m->expiry_s == 60);
    assert_true(dun_slice_eq(m->properties, bytes_of(MESSAGE_PROPERTIES)));
    ASSERT_SLICE(m->topic, "a/b");
    ASSERT_SLICE(m->payload, "hi");

    assert_int_equal(decode(MQTT_5, "30 ('' (23 0103))"), MQTT_SUCCESS);
    assert_true(packet.publish.alias == 0x0103 && m->topic.len == 0 && m->payload.len == 0);

    assert_int_equal(decode(MQTT_3_1_1, "30 ('/' 00ff)"), MQTT_SUCCESS);
    assert_true(packet.id == 0 && m->qos == 0 && !m->retain && !m->is_text && !m->has_expiry);
    assert_true(m->properties.len == 0 && dun_slice_eq(m->payload, LIT("\0\xff")));
}

static void assert_next_filter(const char *text, uint8_t options)
{
    struct mqtt_filter filter;
    assert_true(mqtt_next_filter(&packet.subscribe.filters, &filter));
    ASSERT_SLICE(filter.text, text);
    assert_int_equal(filter.options, options);
}

static void filters_come_in_order(void **state)
{
    (void)state;
    struct mqtt_filter filter;
    assert_int_equal(decode(MQTT_5, "82 (0007 (0b ffffff7f) 'a/#' 2e '#/+x' 11)"), MQTT_SUCCESS);
    assert_true(packet.id == 7 && packet.subscribe.identifier == 268435455);
    assert_int_equal(packet.subscribe.filters.count, 2);
    assert_next_filter("a/#", 0x2e);
    assert_next_filter("#/+x", 0x11);
    assert_false(mqtt_next_filter(&packet.subscribe.filters, &filter));

    assert_int_equal(decode(MQTT_3_1_1, "a2 (0008 'a' 'b')"), MQTT_SUCCESS);
    assert_true(packet.id == 8 && packet.subscribe.identifier == 0);
    assert_next_filter("a", 0);
    assert_next_filter("b", 0);
    assert_false(mqtt_next_filter(&packet.subscribe.filters, &filter));
}

static void acknowledgements_have_their_fields(void **state)
{
    (void)state;
    assert_int_equal(decode(MQTT_5, "40 (ffff)"), MQTT_SUCCESS);
    assert_true(packet.id == 0xffff && packet.ack.reason == 0);
    assert_int_equal(decode(MQTT_5, "50 (0001 97 (1f 'full' 26 'k' 'v'))"), MQTT_SUCCESS);
    assert_true(packet.id == 1 && packet.ack.reason == 0x97 && !packet.ack.has_expiry);
    assert_int_equal(decode(MQTT_5, "e0 (04 (11 00000005))"), MQTT_SUCCESS);
    assert_true(packet.ack.reason == 4 && packet.ack.has_expiry && packet.ack.expiry_s == 5);
}

/* Fails unless @head, one more byte and @tail are accepted for exactly the bytes in @accepted. */
static void assert_accepts_only(const char *head, const char *tail, const char *accepted,
                                enum mqtt_reason otherwise)
{
    for (int byte = 0; byte <= UINT8_MAX; byte++) {
        char notation[100];
        struct dun_slice set = bytes_of(accepted);
        bool is_accepted = memchr(set.data, byte, set.len) != NULL;
        DUN_ASSERT(snprintf(notation, sizeof notation, "%s %02x %s", head, byte, tail) > 0);
        ROW(byte, decode(MQTT_5, notation) == (is_accepted ? MQTT_SUCCESS : otherwise));
    }
}

static void each_packet_has_its_reason_codes(void **state)
{
    (void)state;
    assert_accepts_only("40 (0001", ")", "00 10 80 83 87 90 91 97 99", MQTT_PROTOCOL_ERROR);
    assert_accepts_only("50 (0001", "())", "00 10 80 83 87 90 91 97 99", MQTT_PROTOCOL_ERROR);
    assert_accepts_only("62 (0001", ")", "00 92", MQTT_PROTOCOL_ERROR);
    assert_accepts_only("70 (0001", ")", "00 92", MQTT_PROTOCOL_ERROR);
    assert_accepts_only("e0 (", ")",
                        "0004 80818283 87 89 8b8c8d8e8f90 939495969798999a9b9c9d9e9fa0a1a2",
                        MQTT_PROTOCOL_ERROR);
}

static void each_packet_has_its_properties(void **state)
{
    (void)state;
    /* Table 2-4 of MQTT 5, with a valid value for each property. */
    static const char *const values[256] = {
        [0x01] = "01",       [0x02] = "00000001", [0x03] = "'a'",        [0x08] = "'a'",
        [0x09] = "'a'",      [0x0b] = "01",       [0x11] = "00000001",   [0x12] = "'a'",
        [0x13] = "0001",     [0x15] = "'a'",      [0x16] = "'a' 15 'a'", [0x17] = "01",
        [0x18] = "00000001", [0x19] = "01",       [0x1a] = "'a'",        [0x1c] = "'a'",
        [0x1f] = "'a'",      [0x21] = "0001",     [0x22] = "0001",       [0x23] = "0001",
        [0x24] = "01",       [0x25] = "01",       [0x26] = "'a' 'b'",    [0x27] = "00000001",
        [0x28] = "01",       [0x29] = "01",       [0x2a] = "01"};
    static const struct {
        const char *head, *tail, *allowed;
    } rows[] = {
        {"10 ('MQTT' 05 02 003c", "'c')", "11 15 16 17 19 21 22 26 27"},
        {"10 ('MQTT' 05 06 003c () 'c'", "'t' '')", "01 02 03 08 09 18 26"},
        {"30 ('t'", ")", "01 02 03 08 09 23 26"},
        {"40 (0001 00", ")", "1f 26"},
        {"62 (0001 00", ")", "1f 26"},
        {"82 (0001", "'t' 00)", "0b 26"},
        {"a2 (0001", "'t')", "26"},
        {"e0 (00", ")", "11 1c 1f 26"},
    };
    for (size_t i = 0; i < DUN_COUNT(rows); i++) {
        for (int id = 0; id <= UINT8_MAX; id++) {
            char once[100], twice[100];
            const char *value = values[id] != NULL ? values[id] : "00";
            struct dun_slice allowed = bytes_of(rows[i].allowed);
            bool is_allowed = memchr(allowed.data, id, allowed.len) != NULL;
            DUN_ASSERT(snprintf(once, sizeof once, "%s (%02x %s) %s", rows[i].head, id, value,
                                rows[i].tail) > 0);
            DUN_ASSERT(snprintf(twice, sizeof twice, "%s (%02x %s %02x %s) %s", rows[i].head, id,
                                value, id, value, rows[i].tail) > 0);
            if (is_allowed) {
                ROW(i, decode(MQTT_5, once) == MQTT_SUCCESS);
                ROW(i, decode(MQTT_5, twice) == (id == 0x26 ? MQTT_SUCCESS : MQTT_PROTOCOL_ERROR));
            } else {
                enum mqtt_reason reason = decode(MQTT_5, once);
                bool is_special = packet.type == MQTT_PUBLISH && id == 0x0b;
                ROW(i, reason == (is_special ? MQTT_PROTOCOL_ERROR : MQTT_MALFORMED));
            }
        }
    }
}

static const struct {
    enum mqtt_version version;
    enum mqtt_reason reason;
    const char *packet, *why; /* a part of the text, which shows that the right rule refused */
} rules[] = {
    {5, 0x81, "00 ()", "type"},
    {5, 0x82, "20 (00 00 ())", "server"},
    {5, 0x82, "90 (0001 () 00)", "server"},
    {4, 0x82, "b0 (0001)", "server"},
    {4, 0x82, "d0 ()", "server"},
    {5, 0x82, "f0 ()", "AUTH"},
    {5, 0x81, "c0 8000", "shortest"},
    {4, 0x00, "c0 8000", NULL},
    {5, 0x81, "30 ('t' 8000)", "shortest"},
    {5, 0x81, "82 (0001 (0b 8100) 't' 00)", "shortest"},
    {5, 0x81, "82 (0001 (0b ffffffff01) 't' 00)", "four bytes"},
    {4, 0x81, "c0 00 00", "remaining length"},
    {4, 0x81, "c0 (00)", "after"},
    {4, 0x81, "e0 (00)", "after"},
    {4, 0x81, "40 (0001 00)", "after"},
    {5, 0x81, "40 (0001 00 () 00)", "after"},
    {5, 0x81, "30 ('t' (02 0000) 0000)", "short"},
    {4, 0x81, CONNECT_4("00", "'' 'user'"), "after"},
    {4, 0x81, CONNECT_4("03", "'c'"), "reserved"},
    {4, 0x81, CONNECT_4("1e", "'c' 't' ''"), "QoS 3"},
    {4, 0x81, CONNECT_4("0a", "'c'"), "without a will"},
    {5, 0x81, CONNECT_5("22", "() 'c'"), "without a will"},
    {4, 0x81, CONNECT_4("42", "'c' 'p'"), "password"},
    {3, 0x81, CONNECT_31("42", "'c' 'p'"), "password"},
    {5, 0x00, CONNECT_5("42", "() 'c' 'p'"), NULL},
    {4, 0x81, CONNECT_4("82", "'c'"), "short"},
    {4, 0x81, CONNECT_4("02", "0001 00"), "U+0000"},
    {4, 0x81, CONNECT_4("82", "'c' 0001 ff"), "UTF-8"},
    {3, 0x85, CONNECT_31("02", "''"), "client id"},
    {4, 0x85, CONNECT_4("00", "''"), "client id"},
    {4, 0x00, CONNECT_4("02", "''"), NULL},
    {5, 0x00, CONNECT_5("00", "() ''"), NULL},
    {4, 0x90, CONNECT_4("06", "'c' '' ''"), "will"},
    {5, 0x90, CONNECT_5("06", "() 'c' () 'a/#' ''"), "will"},
    {5, 0x82, CONNECT_5("06", "() 'c' (08 '+') 't' ''"), "response topic"},
    {5, 0x82, CONNECT_5("02", "(21 0000) 'c'"), "Receive Maximum"},
    {5, 0x82, CONNECT_5("02", "(27 00000000) 'c'"), "Packet Size"},
    {5, 0x82, CONNECT_5("02", "(17 02) 'c'"), "0 or 1"},
    {5, 0x82, CONNECT_5("02", "(19 02) 'c'"), "0 or 1"},
    {5, 0x82, CONNECT_5("02", "(16 'x') 'c'"), "method"},
    {4, 0x81, "36 ('t' 0001)", "QoS 3"},
    {4, 0x81, "38 ('t')", "DUP"},
    {4, 0x82, "32 ('t' 0000)", "identifier"},
    {4, 0x82, "30 ('')", "empty"},
    {5, 0x82, "30 ('' ())", "empty"},
    {4, 0x90, "30 ('a+')", "wildcard"},
    {5, 0x90, "30 ('a/#' ())", "wildcard"},
    {4, 0x81, "30 (0003 eda080)", "UTF-8"},
    {4, 0x81, "30 (0002 c080)", "UTF-8"},
    {4, 0x00, "30 (0007 efbbbf f09f9880)", NULL},
    {5, 0x94, "30 ('t' (23 0000))", "alias"},
    {5, 0x94, "30 ('' (23 0000))", "alias"},
    {5, 0x82, "30 ('t' (01 02))", "0 or 1"},
    {5, 0x82, "30 ('t' (08 'a/#'))", "response topic"},
    {5, 0x82, "30 ('t' (08 ''))", "response topic"},
    {5, 0x81, "30 ('t' (03 0001 ff))", "UTF-8"},
    {5, 0x81, "30 ('t' (26 0001 00 'v'))", "U+0000"},
    {5, 0x81, "30 ('t' (26 'k' 0001 00))", "U+0000"},
    {4, 0x81, "30 (0001 1f)", "control"},
    {4, 0x81, "30 (0001 7f)", "control"},
    {4, 0x81, "30 (0002 c29f)", "control"},
    {4, 0x81, "30 (0003 efb790)", "noncharacter"},
    {4, 0x81, "30 (0003 efb7af)", "noncharacter"},
    {4, 0x81, "30 (0003 efbfbe)", "noncharacter"},
    {4, 0x81, "30 (0004 f48fbfbf)", "noncharacter"},
    {4, 0x00, "30 (0011 20 c2a0 efb78f efb7b0 efbfbd efbbbf 7e7e 0a)", NULL},
    {4, 0x00, "30 (0007 e3bfbf f090bfbf)", NULL},
    {5, 0x81, "30 ('t' (26 'k' 0001 0a))", "control"},
    {4, 0x81, CONNECT_4("06", "'c' 0001 0a 'bye'"), "control"},
    {4, 0x00, CONNECT_4("86", "0001 09 'w' 'bye' 0001 09"), NULL},
    {5, 0x00, "e0 (80 (1f 0001 0a))", NULL},
    {4, 0x82, "70 (0000)", "identifier"},
    {4, 0x82, "82 (0000 't' 00)", "identifier"},
    {4, 0x82, "82 (0001)", "no topic filter"},
    {5, 0x82, "a2 (0001 ())", "no topic filter"},
    {4, 0x82, "a2 (0001 't' '')", "empty"},
    {4, 0x81, "a2 (0001 0001 ff)", "UTF-8"},
    {4, 0x81, "82 (0001 't' 03)", "QoS 3"},
    {5, 0x82, "82 (0001 () 't' 03)", "QoS 3"},
    {4, 0x81, "82 (0001 't' 04)", "reserved"},
    {5, 0x81, "82 (0001 () 't' 00 't' 40)", "reserved"},
    {5, 0x81, "82 (0001 () 't' 80)", "reserved"},
    {5, 0x82, "82 (0001 () 't' 30)", "Retain Handling"},
    {5, 0x82, "82 (0001 () '$share/g/t' 04)", "No Local"},
    {5, 0x82, "82 (0001 (0b 00) 't' 00)", "subscription identifier"},
};

static void each_rule_has_its_reason_code(void **state)
{
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(rules); i++) {
        ROW(i, decode(rules[i].version, rules[i].packet) == rules[i].reason);
        if (rules[i].why != NULL) ROW(i, strstr(problem.why, rules[i].why) != NULL);
    }
}

static const struct {
    enum mqtt_version version;
    const char *packet;
    size_t ends[2]; /* the shorter lengths at which its body is complete too; 0: none */
} samples[] = {
    {3, CONNECT_31("c6", "'c' 't' 'm' 'u' 'p'"), {23, 26}},
    {4, CONNECT_4("c6", "'c' 't' 'm' 'u' 'p'"), {0}},
    {5, FULL_CONNECT, {0}},
    {4, "32 ('t' 0001 68)", {7}},
    {5, "34 ('t' 0001 (" MESSAGE_PROPERTIES "))", {0}},
    {4, "40 (0001)", {0}},
    {5, "50 (0001 80 (1f 'no'))", {4, 5}},
    {3, "62 (0001)", {0}},
    {4, "62 (0001)", {0}},
    {5, "70 (0001 92 ())", {4, 5}},
    {3, "82 (0001 'a' 00 'b' 01)", {8}},
    {5, "82 (0001 (0b 8001) 'a' 00)", {0}},
    {3, "a2 (0001 'a' 'b')", {7}},
    {5, "a2 (0001 (26 'k' 'v') 'a')", {0}},
    {4, "c0 ()", {0}},
    {5, "e0 (00 (11 00000001))", {2, 3}},
};

static void every_truncation_is_refused(void **state)
{
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(samples); i++) {
        struct dun_slice whole = bytes_of(samples[i].packet);
        uint8_t *cut = exact(whole);
        ROW(i, decode_bytes(samples[i].version, whole) == MQTT_SUCCESS);
        for (size_t n = 0; n < whole.len; n++) {
            ROW(i, decode_bytes(samples[i].version, dun_slice(whole.data, n)) == MQTT_MALFORMED);
            if (n < 2) continue;
            cut[1] = (uint8_t)(n - 2); /* now only the fields show that something is missing */
            bool is_whole = n == samples[i].ends[0] || n == samples[i].ends[1];
            ROW(i,
                (decode_bytes(samples[i].version, dun_slice(cut, n)) == MQTT_SUCCESS) == is_whole);
        }
        free(cut);
    }
}

static void reserved_flags_are_refused(void **state)
{
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(samples); i++) {
        struct dun_slice whole = bytes_of(samples[i].packet);
        if (whole.data[0] >> 4 == MQTT_PUBLISH) continue;
        uint8_t *changed = exact(whole);
        for (uint8_t flip = 1; flip <= 0x0f; flip++) {
            changed[0] = whole.data[0] ^ flip;
            bool is_dup = samples[i].version == MQTT_3_1 && flip == 8 && (changed[0] & 2) != 0;
            ROW(i, decode_bytes(samples[i].version, dun_slice(changed, whole.len)) ==
                       (is_dup ? MQTT_SUCCESS : MQTT_MALFORMED));
        }
        free(changed);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_fixed_header_gives_the_length),
        cmocka_unit_test(a_connect_has_its_fields),
        cmocka_unit_test(a_bare_connect_has_the_defaults),
        cmocka_unit_test(a_refused_connect_has_only_a_known_version),
        cmocka_unit_test(the_top_bit_of_an_old_version_marks_a_bridge),
        cmocka_unit_test(a_publish_has_its_fields),
        cmocka_unit_test(filters_come_in_order),
        cmocka_unit_test(acknowledgements_have_their_fields),
        cmocka_unit_test(each_packet_has_its_reason_codes),
        cmocka_unit_test(each_packet_has_its_properties),
        cmocka_unit_test(each_rule_has_its_reason_code),
        cmocka_unit_test(every_truncation_is_refused),
        cmocka_unit_test(reserved_flags_are_refused),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    free(input);
    return failed;
}
