#include "tests/unit/transport/codec/codec_test.h"

#include "base/limits.h"
#include "transport/codec/centrifuge/cmd_json.h"

static dun_err decode(const char *text, struct dun_buf *scratch, struct cmd *c)
{
    scratch->len = 0;
    return cmd_json_decode(S(text), scratch, c);
}

static void every_command_decodes(void **state)
{
    (void)state;
    struct dun_buf s = {0};
    struct cmd c;
    assert_int_equal(
        decode("{\"id\":1,\"connect\":{\"token\":\"t\\u0041\",\"name\":\"js\",\"data\":"
               "{\"a\":1.10},\"version\":\"\\n\",\"subs\":{},\"flag\":7}}",
               &s, &c),
        DUN_OK);
    assert_true(c.type == CMD_CONNECT && c.id == 1);
    ASSERT_SLICE(c.connect.token, "tA");
    ASSERT_SLICE(c.connect.version, "\n");
    ASSERT_SLICE(c.connect.data, "{\"a\":1.10}");
    assert_int_equal(
        decode("{\"id\":2,\"subscribe\":{\"channel\":\"c\",\"recover\":true,\"epoch\":\"e\","
               "\"offset\":18446744073709551615,\"flag\":3,\"positioned\":true,\"tf\":{\"k\":1}}}",
               &s, &c),
        DUN_OK);
    assert_true(c.type == CMD_SUBSCRIBE && c.subscribe.recover && c.subscribe.positioned);
    assert_true(c.subscribe.offset == UINT64_MAX && c.subscribe.flag == 3);
    ASSERT_SLICE(c.subscribe.tf, "{\"k\":1}");
    assert_int_equal(
        decode("{\"id\":3,\"history\":{\"channel\":\"c\",\"limit\":-1,\"reverse\":true,"
               "\"since\":{\"offset\":9,\"epoch\":\"e\"}}}",
               &s, &c),
        DUN_OK);
    assert_true(c.history.limit == -1 && c.history.has_since && c.history.since_offset == 9);
    ASSERT_SLICE(c.history.since_epoch, "e");
    assert_int_equal(decode("{\"id\":4,\"publish\":{\"channel\":\"c\",\"data\":null}}", &s, &c),
                     DUN_OK);
    ASSERT_SLICE(c.publish.data, "null");
    assert_int_equal(decode("{\"send\":{\"data\":[12345678901234567890]}}", &s, &c), DUN_OK);
    assert_true(c.type == CMD_SEND && c.id == 0);
    ASSERT_SLICE(c.send.data, "[12345678901234567890]");
    static const struct {
        const char *text;
        enum cmd_type type;
    } t[] = {{"{\"id\":5,\"unsubscribe\":{\"channel\":\"c\"}}", CMD_UNSUBSCRIBE},
             {"{\"id\":5,\"presence\":{\"channel\":\"c\"}}", CMD_PRESENCE},
             {"{\"id\":5,\"presence_stats\":{\"channel\":\"c\"}}", CMD_PRESENCE_STATS},
             {"{\"id\":5,\"ping\":{}}", CMD_PING},
             {"{\"id\":5,\"rpc\":{\"method\":\"m\"}}", CMD_RPC},
             {"{\"id\":5,\"refresh\":{\"token\":\"t\"}}", CMD_REFRESH},
             {"{\"id\":5,\"sub_refresh\":{\"channel\":\"c\",\"token\":\"t\"}}", CMD_SUB_REFRESH},
             {"{\"id\":5,\"connect\":null,\"rpc\":{}}", CMD_RPC},
             {"{}", CMD_PONG},
             {"{\"id\":0,\"new\":{}}", CMD_PONG}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        ROW(i, decode(t[i].text, &s, &c) == DUN_OK);
        ROW(i, c.type == t[i].type);
    }
    dun_buf_deinit(&s);
}

static void what_is_no_command_is_refused(void **state)
{
    (void)state;
    static const char *const t[] = {
        "",
        "[]",
        "1",
        "{",
        "{\"id\":1}",
        "{\"id\":1,\"nope\":{}}",
        "{\"connect\":{}}",
        "{\"id\":-1,\"connect\":{}}",
        "{\"id\":\"1\",\"connect\":{}}",
        "{\"id\":1.0,\"ping\":{}}",
        "{\"id\":4294967296,\"ping\":{}}",
        "{\"id\":1,\"connect\":{},\"publish\":{}}",
    };
    struct dun_buf s = {0};
    struct cmd c;
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        ROW(i, decode(t[i], &s, &c) == DUN_E_MALFORMED);
    dun_buf_deinit(&s);
}

static void a_bad_value_leaves_who_asked_and_what(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        enum cmd_type type;
    } t[] = {
        {"{\"id\":7,\"connect\":[]}", CMD_CONNECT},
        {"{\"id\":7,\"connect\":1}", CMD_CONNECT},
        {"{\"id\":7,\"connect\":{\"token\":1}}", CMD_CONNECT},
        {"{\"id\":7,\"connect\":{\"subs\":[]}}", CMD_CONNECT},
        {"{\"id\":7,\"subscribe\":{\"channel\":{}}}", CMD_SUBSCRIBE},
        {"{\"id\":7,\"subscribe\":{\"offset\":-1}}", CMD_SUBSCRIBE},
        {"{\"id\":7,\"subscribe\":{\"offset\":\"1\"}}", CMD_SUBSCRIBE},
        {"{\"id\":7,\"subscribe\":{\"recover\":1}}", CMD_SUBSCRIBE},
        {"{\"id\":7,\"subscribe\":{\"channel\":\"a\\u0000\"}}", CMD_SUBSCRIBE},
        {"{\"id\":7,\"subscribe\":{\"channel\":\"a\\ud83d\"}}", CMD_SUBSCRIBE},
        {"{\"id\":7,\"history\":{\"limit\":2147483648}}", CMD_HISTORY},
        {"{\"id\":7,\"history\":{\"since\":5}}", CMD_HISTORY},
        {"{\"id\":7,\"history\":{\"since\":{\"offset\":1.5}}}", CMD_HISTORY},
    };
    struct dun_buf s = {0};
    struct cmd c;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        ROW(i, decode(t[i].text, &s, &c) == DUN_OK);
        ROW(i, c.bad_value && c.id == 7 && c.type == t[i].type && c.subscribe.channel.len == 0);
    }
    dun_buf_deinit(&s);
}

static void add_deep(struct dun_buf *b, const char *before, size_t depth, const char *after)
{
    b->len = 0;
    dun_buf_str(b, before);
    for (size_t i = 0; i < depth; i++)
        dun_buf_byte(b, '[');
    for (size_t i = 0; i < depth; i++)
        dun_buf_byte(b, ']');
    dun_buf_str(b, after);
}

static void a_payload_that_is_nested_too_deep_is_a_bad_value(void **state)
{
    (void)state;
    enum { DEPTH = DUN_JSON_DEPTH_MAX - 2 /* the command around it */ };
    struct dun_buf s = {0}, b = {0};
    struct cmd c;
    add_deep(&b, "{\"publish\":{\"channel\":\"a\",\"data\":", DEPTH, "},\"id\":7}");
    assert_int_equal(cmd_json_decode(dun_buf_view(&b), &s, &c), DUN_OK);
    assert_true(!c.bad_value && c.publish.data.len == 2 * DEPTH);
    for (size_t more = 1; more < 100; more += 9) {
        add_deep(&b, "{\"publish\":{\"channel\":\"a\",\"data\":", DEPTH + more, "},\"id\":7}");
        assert_int_equal(cmd_json_decode(dun_buf_view(&b), &s, &c), DUN_OK);
        assert_true(c.bad_value && c.type == CMD_PUBLISH && c.id == 7);
    }
    add_deep(&b, "", 100, ""); /* nobody to answer */
    assert_int_equal(cmd_json_decode(dun_buf_view(&b), &s, &c), DUN_E_MALFORMED);
    add_deep(&b, "{\"x\":", 100, "}");
    assert_int_equal(cmd_json_decode(dun_buf_view(&b), &s, &c), DUN_E_MALFORMED);
    dun_buf_deinit(&b);
    dun_buf_deinit(&s);
}

static void no_prefix_of_a_command_is_one(void **state)
{
    (void)state;
    struct dun_slice s = S("{\"id\":1,\"subscribe\":{\"channel\":\"a\\u00e9\",\"offset\":12}}");
    struct dun_buf scratch = {0};
    struct cmd c;
    for (size_t n = 0; n < s.len; n++) {
        uint8_t *p = exact(dun_slice(s.data, n));
        assert_int_equal(cmd_json_decode(dun_slice(p, n), &scratch, &c), DUN_E_MALFORMED);
        free(p);
    }
    dun_buf_deinit(&scratch);
}

static void many_escaped_strings_do_not_move_each_other(void **state)
{
    (void)state;
    struct dun_buf s = {0}, line = {0};
    struct cmd c;
    dun_buf_str(&line, "{\"id\":1,\"connect\":{\"token\":\"\\u0061");
    for (int i = 0; i < 3000; i++)
        dun_buf_byte(&line, 'x');
    dun_buf_str(&line, "\",\"name\":\"\\u0062");
    for (int i = 0; i < 3000; i++)
        dun_buf_byte(&line, 'y');
    dun_buf_str(&line, "\",\"version\":\"\\u0063\"}}");
    assert_int_equal(cmd_json_decode(dun_buf_view(&line), &s, &c), DUN_OK);
    assert_true(c.connect.token.len == 3001 && c.connect.token.data[0] == 'a');
    assert_true(c.connect.name.len == 3001 && c.connect.name.data[3000] == 'y');
    ASSERT_SLICE(c.connect.version, "c");
    dun_buf_deinit(&s);
    dun_buf_deinit(&line);
}

static void lines_are_split_and_blank_ones_skipped(void **state)
{
    (void)state;
    struct dun_slice rest = S("{\"id\":1}\n\r\n \n{}\r\n3"), line;
    assert_true(cmd_json_next(&rest, &line));
    ASSERT_SLICE(line, "{\"id\":1}");
    assert_true(cmd_json_next(&rest, &line));
    ASSERT_SLICE(line, "{}");
    assert_true(cmd_json_next(&rest, &line));
    ASSERT_SLICE(line, "3");
    assert_false(cmd_json_next(&rest, &line));
}

static void close_reasons_are_what_the_sdks_can_read(void **state)
{
    (void)state;
#define X(name, code, text)                                 \
    assert_string_equal(cmd_close_text(name), text);        \
    assert_in_range(strlen(text), 1, 123);                  \
    assert_int_equal(json_check(S(text)), DUN_E_MALFORMED); \
    assert_int_equal(cmd_close_terminal(code), (code) >= 3500);
    CMD_CLOSE_MAP(X)
#undef X
    assert_true(cmd_error_temporary(CMD_ERR_INTERNAL));
    assert_false(cmd_error_temporary(CMD_ERR_TOKEN_EXPIRED));
    assert_false(cmd_close_terminal(1000) || cmd_close_terminal(4000) || cmd_close_terminal(5000));
    assert_true(cmd_close_terminal(4500));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_command_decodes),
        cmocka_unit_test(what_is_no_command_is_refused),
        cmocka_unit_test(a_bad_value_leaves_who_asked_and_what),
        cmocka_unit_test(a_payload_that_is_nested_too_deep_is_a_bad_value),
        cmocka_unit_test(no_prefix_of_a_command_is_one),
        cmocka_unit_test(many_escaped_strings_do_not_move_each_other),
        cmocka_unit_test(lines_are_split_and_blank_ones_skipped),
        cmocka_unit_test(close_reasons_are_what_the_sdks_can_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
