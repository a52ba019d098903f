#include "tests/unit/transport/codec/codec_test.h"
#include "transport/kafka/value.h"

#include "base/prng.h"
#include "transport/codec/json.h"

#include <sodium.h>

#define NONE ((struct dun_slice){0})

struct header {
    const char *name;
    struct dun_slice value;
};

/* ctx: headers, the last one without a name */
static bool find(void *ctx, const char *name, struct dun_slice *value)
{
    for (const struct header *h = ctx; h->name != NULL; h++) {
        if (strcmp(h->name, name) != 0) continue;
        *value = h->value;
        return true;
    }
    return false;
}

/* "data tags", or why not. */
static const char *write(const struct kafka_rule *r, struct dun_slice value, struct header *h,
                         uint32_t *skipped)
{
    static char text[2 * DUN_PAYLOAD_DEFAULT];
    struct dun_buf b = {0};
    struct value_parts parts;
    enum kafka_drop why;
    dun_buf_str(&b, "before");
    if (!value_write(r, value, &(struct names_headers){find, h}, &b, &parts, &why)) {
        ASSERT_SLICE(dun_buf_view(&b), "before");
        dun_buf_deinit(&b);
        return kafka_drop_text(why);
    }
    assert_int_equal(b.len, 6 + parts.data_len + parts.tags_len);
    struct dun_slice data = {b.data + 6, parts.data_len};
    assert_int_equal(json_check(data), DUN_OK);
    if (parts.tags_len > 0) {
        struct dun_slice tags = {b.data + 6 + data.len, parts.tags_len};
        assert_int_equal(json_check_type(tags, JSON_OBJECT), DUN_OK);
    }
    snprintf(text, sizeof text, "%.*s %.*s", (int)data.len, (const char *)data.data,
             (int)parts.tags_len, (const char *)data.data + data.len);
    if (skipped != NULL) *skipped = parts.skipped;
    dun_buf_deinit(&b);
    return text;
}

static void a_value_is_what_the_configuration_says(void **state)
{
    (void)state;
    static const struct {
        enum kafka_payload payload;
        struct dun_slice value;
        const char *want;
    } t[] = {
#define IN(text) {(const uint8_t *)(text), sizeof(text) - 1}
        {KAFKA_JSON, IN("{\"a\":1.10}"), "{\"a\":1.10} "},
        {KAFKA_JSON, IN(" 12345678901234567890\n"), "12345678901234567890 "},
        {KAFKA_JSON, IN("null"), "null "},
        {KAFKA_JSON, IN(""), "no_json"},
        {KAFKA_JSON, IN("hello"), "no_json"},
        {KAFKA_JSON, IN("1 2"), "no_json"},
        {KAFKA_TEXT, IN(""), "\"\" "},
        {KAFKA_TEXT, IN("12"), "\"12\" "},
        {KAFKA_TEXT, IN("a\"\\\n\0\xc3\xbc"), "\"a\\\"\\\\\\n\\u0000\xc3\xbc\" "},
        {KAFKA_TEXT, IN("\xc3"), "no_text"},
        {KAFKA_BASE64, IN(""), "\"\" "},
        {KAFKA_BASE64, IN("\xff"), "\"/w==\" "},
        {KAFKA_BASE64, IN("\xff\xef"), "\"/+8=\" "},
        {KAFKA_BASE64, IN("abc"), "\"YWJj\" "},
        {KAFKA_JSON, {0}, "null {\"deleted\":\"true\"}"},
        {KAFKA_TEXT, {0}, "null {\"deleted\":\"true\"}"},
        {KAFKA_BASE64, {0}, "null {\"deleted\":\"true\"}"},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct kafka_rule r = {.payload = t[i].payload};
        const char *got = write(&r, t[i].value, NULL, NULL);
        if (strcmp(got, t[i].want) != 0) fail_msg("row %zu: %s", i, got);
    }
    struct kafka_rule r = {.drop_tombstones = true};
    assert_string_equal(write(&r, NONE, NULL, NULL), "tombstone");
}

static void no_data_is_larger_than_a_message_may_be(void **state)
{
    (void)state;
    static uint8_t value[DUN_PAYLOAD_DEFAULT + 1];
    static const struct {
        enum kafka_payload payload;
        uint8_t fill;
        size_t len_max;
    } t[] = {
        {KAFKA_JSON, '1', DUN_PAYLOAD_DEFAULT},
        {KAFKA_TEXT, 'a', DUN_PAYLOAD_DEFAULT - 2},
        {KAFKA_TEXT, '"', DUN_PAYLOAD_DEFAULT / 2 - 1},
        {KAFKA_BASE64, 'a', (DUN_PAYLOAD_DEFAULT - 2) / 4 * 3},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct kafka_rule r = {.payload = t[i].payload};
        memset(value, t[i].fill, sizeof value);
        ROW(i, strlen(write(&r, dun_slice(value, t[i].len_max), NULL, NULL)) >
                   DUN_PAYLOAD_DEFAULT - 4);
        assert_string_equal(write(&r, dun_slice(value, t[i].len_max + 1), NULL, NULL), "too_big");
        assert_string_equal(write(&r, dun_slice(value, sizeof value), NULL, NULL), "too_big");
    }
    struct kafka_rule r = {.payload = KAFKA_JSON};
    memset(value, '[', DUN_JSON_DEPTH_MAX + 1);
    memset(value + DUN_JSON_DEPTH_MAX + 1, ']', DUN_JSON_DEPTH_MAX + 1);
    assert_string_equal(write(&r, dun_slice(value, 2 * DUN_JSON_DEPTH_MAX + 2), NULL, NULL),
                        "no_json");
}

static void chosen_headers_become_tags(void **state)
{
    (void)state;
    static char big[DUN_TAGS_MAX];
    memset(big, 'a', sizeof big);
    struct header h[] = {{"region", S("eu")},  {"other", S("x")},    {"quote\"", S("\"")},
                         {"bad", LIT("\xff")}, {"deleted", S("no")}, {"big", dun_slice(big, 0)},
                         {NULL, NONE}};
    struct kafka_rule r = {.tags = {"none", "quote\"", "big", "bad", "region", "deleted"},
                           .tag_count = 6};
    uint32_t skipped;
    assert_string_equal(write(&r, S("1"), h, &skipped),
                        "1 {\"quote\\\"\":\"\\\"\",\"big\":\"\",\"region\":\"eu\","
                        "\"deleted\":\"no\"}");
    assert_int_equal(skipped, 1);
    h[5].value.len = sizeof big;
    assert_string_equal(write(&r, NONE, h, &skipped),
                        "null {\"deleted\":\"true\",\"quote\\\"\":\"\\\"\",\"region\":\"eu\"}");
    assert_int_equal(skipped, 2);

    r = (struct kafka_rule){.tags = {"none"}, .tag_count = 1};
    assert_string_equal(write(&r, S("1"), h, &skipped), "1 ");
    r = (struct kafka_rule){.tags = {"big"}, .tag_count = 1};
    h[5].value.len = sizeof big - strlen("{'big':''}");
    assert_int_equal(strlen(write(&r, S("1"), h, &skipped)), 2 + DUN_TAGS_MAX);
    h[5].value.len++;
    assert_string_equal(write(&r, S("1"), h, &skipped), "1 ");
    assert_int_equal(skipped, 1);
}

static void base64_is_what_libsodium_makes(void **state)
{
    (void)state;
    struct kafka_rule r = {.payload = KAFKA_BASE64};
    struct dun_prng chance;
    uint8_t bytes[64];
    char want[128] = "\"";
    dun_prng_seed(&chance, 1);
    for (size_t len = 0; len < sizeof bytes; len++) {
        for (size_t i = 0; i < len; i++)
            bytes[i] = (uint8_t)dun_prng_range(&chance, 0, 255);
        sodium_bin2base64(want + 1, sizeof want - 3, bytes, len, sodium_base64_VARIANT_ORIGINAL);
        strcat(want, "\" ");
        assert_string_equal(write(&r, dun_slice(bytes, len), NULL, NULL), want);
    }
}

static void a_publish_becomes_a_value(void **state)
{
    (void)state;
    static const struct {
        enum kafka_payload payload;
        const char *data, *tags, *want; /* NULL: DUN_E_MALFORMED; "-": a tombstone */
    } t[] = {
        {KAFKA_JSON, "{\"a\": 1.10}", "", "{\"a\": 1.10}"},
        {KAFKA_JSON, "\"a\"", "", "\"a\""},
        {KAFKA_JSON, "null", "", "null"},
        {KAFKA_JSON, "null", "{\"deleted\":\"no\"}", "null"},
        {KAFKA_JSON, "null", "{\"a\":\"b\",\"deleted\":\"true\"}", "-"},
        {KAFKA_JSON, "1", "{\"deleted\":\"true\"}", "1"},
        {KAFKA_TEXT, "\"\"", "", ""},
        {KAFKA_TEXT, "\"plain\"", "", "plain"},
        {KAFKA_TEXT, " \"a\\n\\u00fc\\\"\" ", "", "a\n\xc3\xbc\""},
        {KAFKA_TEXT, "\"\\u0000\"", "", NULL},
        {KAFKA_TEXT, "\"\\ud800\"", "", NULL},
        {KAFKA_TEXT, "12", "", NULL},
        {KAFKA_TEXT, "null", "", NULL},
        {KAFKA_TEXT, "null", "{\"deleted\":\"true\"}", "-"},
        {KAFKA_BASE64, "\"\"", "", ""},
        {KAFKA_BASE64, "\"YWJj\"", "", "abc"},
        {KAFKA_BASE64, "\"YWI=\"", "", "ab"},
        {KAFKA_BASE64, "\"\\u0059WJj\"", "", "abc"},
        {KAFKA_BASE64, "\"YWI\"", "", NULL},
        {KAFKA_BASE64, "\"YW J\"", "", NULL},
        {KAFKA_BASE64, "\"AA\xc3\xbc\"", "", NULL},
        {KAFKA_BASE64, "{}", "", NULL},
        {KAFKA_BASE64, "null", "{\"deleted\":\"true\"}", "-"},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct kafka_rule r = {.payload = t[i].payload};
        struct dun_buf scratch = {0};
        struct dun_slice out;
        dun_err e = value_read(&r, S(t[i].data), S(t[i].tags), &scratch, &out);
        ROW(i, e == (t[i].want == NULL ? DUN_E_MALFORMED : DUN_OK));
        if (e == DUN_OK && strcmp(t[i].want, "-") == 0)
            ROW(i, out.data == NULL);
        else if (e == DUN_OK) {
            ROW(i, out.data != NULL);
            ASSERT_SLICE(out, t[i].want);
        }
        dun_buf_deinit(&scratch);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_value_is_what_the_configuration_says),
        cmocka_unit_test(no_data_is_larger_than_a_message_may_be),
        cmocka_unit_test(chosen_headers_become_tags),
        cmocka_unit_test(base64_is_what_libsodium_makes),
        cmocka_unit_test(a_publish_becomes_a_value),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
