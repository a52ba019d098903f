/* The packets between an edge and its voter. */
#include "cluster/edge/frame.h"
#include "tests/unit/store/fixture.h"

#define BYTES(text) dun_slice(text, sizeof(text) - 1)

static dun_err read_frame(struct dun_slice bytes, struct edge_frame *out)
{
    struct mp_reader r = mp_reader(bytes);
    return edge_read_frame(&r, out);
}

static dun_err read_header(struct dun_slice bytes, struct edge_header *out)
{
    struct mp_reader r = mp_reader(bytes);
    return edge_read_header(&r, out);
}

/* Peers of two releases share sessions, so these bytes must never change. */
static void each_frame_has_its_fields_in_the_released_order(void **state)
{
    (void)state;
    static const char *const want[EDGE_F_TYPES] = {[EDGE_F_OPEN] = "00 01 05 06 0a c",
                                                   [EDGE_F_CLOSE] = "01 01",
                                                   [EDGE_F_RESUMED] = "02",
                                                   [EDGE_F_READ] = "03 02 01 05 08 09 0c 0d 0e c",
                                                   [EDGE_F_PUBLISH] = "04 03 08 d",
                                                   [EDGE_F_CHANGE] = "05 02 0e i",
                                                   [EDGE_F_CAST] = "06 d",
                                                   [EDGE_F_POSITION] =
                                                       "07 01 05 06 0a 07 0e 09 04 08",
                                                   [EDGE_F_GONE] = "08 01 07 0e",
                                                   [EDGE_F_MESSAGE] = "09 01 05 06 08 0a 0b d t i",
                                                   [EDGE_F_ITEM] = "0a 02 05 06 08 0b d t i",
                                                   [EDGE_F_PAGE] = "0b 02 01 05 06 07 0e",
                                                   [EDGE_F_RESULT] = "0c 03 02 11 05 06 0e",
                                                   [EDGE_F_REFUSE] = "0d 03 02 11",
                                                   [EDGE_F_VIEW] = "0e 03",
                                                   [EDGE_F_VERDICT] = "0f 02 0e d t",
                                                   [EDGE_F_STATE] = "10 0b 04 0e 0c 0f 10 d i",
                                                   [EDGE_F_CLOCKS] = "11 d",
                                                   [EDGE_F_PART] = "12 01 0e d",
                                                   [EDGE_F_MISSED] = "13 01 0a",
                                                   [EDGE_F_LOAD] = "14 0c 0d 0b",
                                                   [EDGE_F_WATERMARK] = "18 05 06 c",
                                                   [EDGE_F_LAG] = "19 01 0e"};
    struct edge_frame f = {.id = 1,
                           .request = 2,
                           .group = 3,
                           .era = 4,
                           .epoch = 5,
                           .seq = 6,
                           .floor = 7,
                           .after = 8,
                           .last = 9,
                           .op = 10,
                           .time_ms = 11,
                           .count = 12,
                           .bytes = 13,
                           .flags = 14,
                           .heard = 15,
                           .spare = 16,
                           .err = 17,
                           .channel = BYTES("c"),
                           .data = BYTES("d"),
                           .tags = BYTES("t"),
                           .info = BYTES("i")};
    for (f.type = 0; f.type < EDGE_F_TYPES; f.type++) {
        struct dun_buf b = {0}, text = {0}, again = {0};
        struct edge_frame back, plain = f;
        if (f.type == EDGE_F_READ) plain.data.len = 0;
        if (f.type == EDGE_F_MESSAGE || f.type == EDGE_F_ITEM) plain.channel.len = 0;
        edge_write_frame(&b, &plain);
        for (size_t i = 0; i < b.len; i++) {
            bool is_text = b.data[i] == 0xc4; /* bin 8, then the length 1 */
            i += is_text ? 2 : 0;
            dun_buf_printf(&text, is_text ? " %c" : " %02x", b.data[i]);
        }
        dun_buf_byte(&text, 0);
        assert_string_equal((const char *)text.data + 1, want[f.type]);
        assert_int_equal(read_frame(dun_buf_view(&b), &back), DUN_OK);
        edge_write_frame(&again, &back);
        assert_true(dun_slice_eq(dun_buf_view(&again), dun_buf_view(&b)));
        for (size_t len = 1; len < b.len; len++)
            assert_int_equal(read_frame(dun_slice(b.data, len), &back), DUN_E_MALFORMED);
        dun_buf_deinit(&b);
        dun_buf_deinit(&text);
        dun_buf_deinit(&again);
    }
}

static void frames_of_a_tree_carry_one_more_name(void **state)
{
    (void)state;
    static const enum edge_frame_type types[] = {EDGE_F_MESSAGE, EDGE_F_ITEM, EDGE_F_READ};
    for (size_t i = 0; i < DUN_COUNT(types); i++) {
        struct edge_frame back, f = {.type = types[i], .channel = BYTES("c"), .data = BYTES("d")};
        struct dun_buf b = {0};
        edge_write_frame(&b, &f);
        assert_int_equal(b.data[0], EDGE_WIRE_ALIAS + i);
        assert_int_equal(read_frame(dun_buf_view(&b), &back), DUN_OK);
        assert_int_equal(back.type, f.type);
        assert_true(dun_slice_is(back.channel, "c") && dun_slice_is(back.data, "d"));
        dun_buf_deinit(&b);
    }
}

static void a_frame_beyond_its_limits_is_malformed(void **state)
{
    (void)state;
    static const char long_text[DUN_GROUPS_MAX / 8 + 1];
    const struct edge_frame t[] = {
        {.type = EDGE_F_OPEN}, /* no channel */
        {.type = EDGE_F_READ},
        {.type = EDGE_F_RESULT, .err = INT16_MAX + 1},
        {.type = EDGE_F_STATE, .data = dun_slice(long_text, sizeof long_text)}};
    struct edge_frame f;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct dun_buf b = {0};
        edge_write_frame(&b, &t[i]);
        assert_int_equal(read_frame(dun_buf_view(&b), &f), DUN_E_MALFORMED);
        dun_buf_deinit(&b);
    }
    assert_int_equal(read_frame(dun_slice(&(uint8_t){EDGE_WIRE_TYPES}, 1), &f), DUN_E_MALFORMED);
    assert_int_equal(read_frame(BYTES(""), &f), DUN_E_MORE);
}

static void a_header_has_the_magic_a_known_kind_and_upwards_an_address(void **state)
{
    (void)state;
#define NUMBERS "\x01\x02\x03\x04\x05\x06\x07\x08"
    const struct dun_slice good = BYTES("E\x00" NUMBERS "\xc4\x01h");
    struct edge_header h;
    struct dun_buf b = {0};
    assert_true(edge_is_packet(good));
    assert_int_equal(read_header(good, &h), DUN_OK);
    assert_true(h.origin == 1 && h.session == 2 && h.serial == 3 && h.offset == 4);
    assert_true(h.taken == 5 && h.time_ms == 6 && h.features == 7 && h.groups == 8);
    edge_write_header(&b, &h);
    assert_true(dun_slice_eq(dun_buf_view(&b), good));
    dun_buf_deinit(&b);
    for (size_t len = 0; len < good.len; len++)
        assert_int_equal(read_header(dun_slice(good.data, len), &h), DUN_E_MALFORMED);
    assert_int_equal(read_header(BYTES("F\x00" NUMBERS "\xc4\x01h"), &h), DUN_E_MALFORMED);
    assert_int_equal(read_header(BYTES("E\x05" NUMBERS "\xc4\x01h"), &h), DUN_E_MALFORMED);
    assert_int_equal(read_header(BYTES("E\x00" NUMBERS "\xc4\x01\x00"), &h), DUN_E_MALFORMED);
    assert_int_equal(read_header(BYTES("E\x01" NUMBERS "\xc4\x00"), &h), DUN_E_MALFORMED);
    assert_int_equal(read_header(BYTES("E\x02" NUMBERS "\xc4\x00"), &h), DUN_OK);
    assert_true(h.lag_ms == 7 && h.features == 0 && h.unheard_ms == 8);
}

static void names_must_be_valid_and_distinct(void **state)
{
    (void)state;
    static const struct {
        struct voter_names names;
        bool ok;
    } t[] = {{{0, {""}}, true},
             {{2, {"a", "b"}}, true},
             {{2, {"a", "a"}}, false},
             {{1, {""}}, false},
             {{1, {"a b"}}, false}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct dun_buf b = {0};
        struct voter_names back;
        voter_names_write(&b, &t[i].names);
        assert_int_equal(edge_read_names(dun_buf_view(&b), &back), t[i].ok);
        if (t[i].ok) assert_memory_equal(&back, &t[i].names, sizeof back);
        dun_buf_byte(&b, 0);
        assert_false(edge_read_names(dun_buf_view(&b), &back));
        dun_buf_deinit(&b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_frame_has_its_fields_in_the_released_order),
        cmocka_unit_test(frames_of_a_tree_carry_one_more_name),
        cmocka_unit_test(a_frame_beyond_its_limits_is_malformed),
        cmocka_unit_test(a_header_has_the_magic_a_known_kind_and_upwards_an_address),
        cmocka_unit_test(names_must_be_valid_and_distinct),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
