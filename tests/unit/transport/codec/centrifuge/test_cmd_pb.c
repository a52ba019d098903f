#include "tests/unit/transport/codec/codec_test.h"

#include "transport/codec/centrifuge/cmd_pb.h"
#include "transport/codec/payload.h"
#include "transport/codec/pb.h"

/* A command with one member: number @type of client.proto, holding @request. */
static struct dun_buf command(uint32_t id, uint32_t type, const struct dun_buf *request)
{
    struct dun_buf b = {0};
    struct pb_open o = pb_begin(&b, 0, 0);
    pb_write_u64(&b, 1, id);
    struct pb_open r = pb_begin(&b, type, 0);
    if (request != NULL) dun_buf_slice(&b, dun_buf_view(request));
    pb_end(&b, r);
    pb_end(&b, o);
    return b;
}

static dun_err decode(const struct dun_buf *b, struct dun_buf *scratch, struct cmd *c)
{
    scratch->len = 0;
    return cmd_pb_decode(dun_buf_view(b), scratch, c);
}

static void a_subscribe_decodes(void **state)
{
    (void)state;
    struct dun_buf r = {0}, scratch = {0};
    struct cmd c;
    pb_write_bytes(&r, 1, S("news"));
    pb_write_bool(&r, 3, true);
    pb_write_bytes(&r, 6, S("e1"));
    pb_write_u64(&r, 7, 42);
    pb_write_bool(&r, 10, true);
    pb_write_u64(&r, 14, 3);
    struct dun_buf b = command(7, 5, &r);
    assert_int_equal(decode(&b, &scratch, &c), DUN_OK);
    assert_true(c.type == CMD_SUBSCRIBE && c.id == 7 && !c.bad_value);
    ASSERT_SLICE(c.subscribe.channel, "news");
    ASSERT_SLICE(c.subscribe.epoch, "e1");
    assert_true(c.subscribe.recover && c.subscribe.recoverable && !c.subscribe.positioned);
    assert_true(c.subscribe.offset == 42 && c.subscribe.flag == 3);
    dun_buf_deinit(&b);
    dun_buf_deinit(&r);
    dun_buf_deinit(&scratch);
}

static void a_history_has_its_position(void **state)
{
    (void)state;
    struct dun_buf r = {0}, scratch = {0};
    struct cmd c;
    pb_write_bytes(&r, 1, S("news"));
    pb_write_u64(&r, 7, (uint64_t)INT64_C(-1));
    struct pb_open since = pb_begin(&r, 8, 0);
    pb_write_u64(&r, 1, 9);
    pb_write_bytes(&r, 2, S("e"));
    pb_end(&r, since);
    struct dun_buf b = command(1, 10, &r);
    assert_int_equal(decode(&b, &scratch, &c), DUN_OK);
    assert_true(c.type == CMD_HISTORY && c.history.limit == -1 && c.history.has_since);
    assert_true(c.history.since_offset == 9 && !c.history.reverse);
    ASSERT_SLICE(c.history.since_epoch, "e");
    ASSERT_SLICE(c.history.channel, "news");
    dun_buf_deinit(&b);
    dun_buf_deinit(&r);
    dun_buf_deinit(&scratch);
}

static void a_payload_is_marked_as_bytes_and_may_read_as_json(void **state)
{
    (void)state;
    static const struct {
        struct dun_slice data;
        bool json;
    } t[] = {{{(const uint8_t *)"{\"a\":1}", 7}, true},
             {{(const uint8_t *)"plain", 5}, false},
             {{(const uint8_t *)"\0\0", 2}, false},
             {{(const uint8_t *)"\xff", 1}, false},
             {{(const uint8_t *)"[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[", 60},
              false}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct dun_buf r = {0}, scratch = {0};
        struct cmd c;
        pb_write_bytes(&r, 1, S("c"));
        pb_write_bytes(&r, 2, t[i].data);
        struct dun_buf b = command(1, 7, &r);
        ROW(i, decode(&b, &scratch, &c) == DUN_OK && !c.bad_value);
        ROW(i, payload_is_binary(c.publish.data) && c.publish.reads_as_json == t[i].json);
        ROW(i, dun_slice_eq(payload_bytes(c.publish.data), t[i].data));
        dun_buf_deinit(&b);
        dun_buf_deinit(&r);
        dun_buf_deinit(&scratch);
    }
}

static void bad_texts_and_malformed_commands_differ(void **state)
{
    (void)state;
    static const struct {
        struct dun_slice bytes;
        dun_err want;
        bool bad;
    } t[] = {
        {{(const uint8_t *)"\x00", 1}, DUN_OK, false},                  /* a pong */
        {{(const uint8_t *)"\x02\x08\x01", 3}, DUN_E_MALFORMED, false}, /* only an id */
        {{(const uint8_t *)"\x02\x22\x00", 3}, DUN_E_MALFORMED, false}, /* no id */
        {{(const uint8_t *)"\x02\x62\x00", 3}, DUN_OK, false},          /* send */
        {{(const uint8_t *)"\x04\x08\x01\x22\x00", 5}, DUN_OK, false},  /* connect */
        {{(const uint8_t *)"\x06\x08\x01\x22\x00\x2a\x00", 7}, DUN_E_MALFORMED, false}, /* two */
        {{(const uint8_t *)"\x07\x08\x01\x32\x03\x0a\x01\xff", 8}, DUN_OK, true}, /* no UTF-8 */
        {{(const uint8_t *)"\x05\x08\x01", 3}, DUN_E_MALFORMED, false},           /* cut */
        {{(const uint8_t *)"\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff", 11},
         DUN_E_MALFORMED,
         false},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct dun_buf scratch = {0};
        struct cmd c = {0};
        uint8_t *copy = exact(t[i].bytes);
        struct dun_slice rest = dun_slice(copy, t[i].bytes.len), one;
        assert_true(cmd_pb_next(&rest, &one));
        ROW(i, cmd_pb_decode(one, &scratch, &c) == t[i].want && c.bad_value == t[i].bad);
        free(copy);
        dun_buf_deinit(&scratch);
    }
}

static void several_commands_are_in_one_message(void **state)
{
    (void)state;
    struct dun_buf a = command(1, 4, NULL), b = command(2, 11, NULL), scratch = {0};
    struct cmd c;
    dun_buf_slice(&a, dun_buf_view(&b));
    dun_buf_byte(&a, 0);
    struct dun_slice rest = dun_buf_view(&a), one;
    static const enum cmd_type want[] = {CMD_CONNECT, CMD_PING, CMD_PONG};
    for (size_t i = 0; i < DUN_COUNT(want); i++) {
        assert_true(cmd_pb_next(&rest, &one));
        assert_int_equal(cmd_pb_decode(one, &scratch, &c), DUN_OK);
        assert_int_equal(c.type, want[i]);
    }
    assert_false(cmd_pb_next(&rest, &one));
    dun_buf_deinit(&a);
    dun_buf_deinit(&b);
    dun_buf_deinit(&scratch);
}

/* The bytes of the only field of @message, which has this number. */
static struct dun_slice only(struct dun_slice message, uint32_t number)
{
    struct pb_field f;
    assert_int_equal(pb_next(&message, &f), DUN_OK);
    assert_true(f.number == number && f.wire == PB_BYTES);
    assert_int_equal(message.len, 0);
    return f.bytes;
}

static struct dun_slice framed(const struct dun_buf *b)
{
    struct dun_slice all = dun_buf_view(b);
    uint64_t len;
    assert_true(pb_take_varint(&all, &len));
    assert_int_equal(len, all.len);
    return all;
}

static void an_empty_result_is_there(void **state)
{
    (void)state;
    struct dun_buf b = {0};
    cmd_pb_write_result(&b, &(struct cmd_result){.id = 3, .type = CMD_PUBLISH});
    assert_true(dun_slice_eq(dun_buf_view(&b), LIT("\x04\x08\x03\x42\x00")));
    b.len = 0;
    cmd_pb_write_push(&b, &(struct cmd_push){.type = CMD_PUSH_PING});
    assert_true(dun_slice_eq(dun_buf_view(&b), LIT("\x00")));
    dun_buf_deinit(&b);
}

static void a_shared_result_fits_its_head(void **state)
{
    (void)state;
    struct dun_buf b = {0}, result = {0};
    cmd_pb_write_stats(&result, 3, 2);
    cmd_pb_write_head(&b, 300, CMD_PRESENCE_STATS, result.len);
    dun_buf_slice(&b, dun_buf_view(&result));
    struct dun_slice reply = framed(&b);
    struct pb_field f;
    assert_int_equal(pb_next(&reply, &f), DUN_OK);
    assert_true(f.number == 1 && f.value == 300);
    assert_true(dun_slice_eq(only(reply, 10), dun_buf_view(&result)));
    dun_buf_deinit(&result);
    dun_buf_deinit(&b);
}

static void a_publication_has_its_texts(void **state)
{
    (void)state;
    struct dun_buf b = {0};
    struct cmd_push p = {
        .type = CMD_PUSH_PUBLICATION,
        .channel = S("c"),
        .publication = {.data = LIT("\0\x01\x02"),
                        .tags = S("{\"a\":\"\\u00e9\",\"b\":\"\\ud800\"}"),
                        .info = S("{\"user\":\"u\\n\",\"client\":\"x\",\"conn_info\":{\"n\":1}}"),
                        .offset = 5}};
    cmd_pb_write_push(&b, &p);
    struct dun_slice push = only(framed(&b), 4);
    struct pb_field f;
    assert_int_equal(pb_next(&push, &f), DUN_OK);
    ASSERT_SLICE(f.bytes, "c");
    struct dun_slice pub = only(push, 4);
    static const struct {
        uint32_t number;
        const char *bytes;
        uint64_t value;
    } want[] = {{4, "\x01\x02", 0},
                {5, "\x0a\x02u\n\x12\x01x\x1a\x07{\"n\":1}", 0},
                {6, NULL, 5},
                {7,
                 "\x0a\x01"
                 "a\x12\x02\xc3\xa9",
                 0}};
    for (size_t i = 0; i < DUN_COUNT(want); i++) {
        assert_int_equal(pb_next(&pub, &f), DUN_OK);
        ROW(i, f.number == want[i].number && f.value == want[i].value);
        if (want[i].bytes != NULL) ASSERT_SLICE(f.bytes, want[i].bytes);
    }
    assert_int_equal(pub.len, 0); /* half a surrogate pair is no text */
    dun_buf_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_subscribe_decodes),
        cmocka_unit_test(a_history_has_its_position),
        cmocka_unit_test(a_payload_is_marked_as_bytes_and_may_read_as_json),
        cmocka_unit_test(bad_texts_and_malformed_commands_differ),
        cmocka_unit_test(several_commands_are_in_one_message),
        cmocka_unit_test(an_empty_result_is_there),
        cmocka_unit_test(a_shared_result_fits_its_head),
        cmocka_unit_test(a_publication_has_its_texts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
