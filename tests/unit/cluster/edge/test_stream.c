/* One end of an edge's session: how a loss shows, and frames in parts. */
#include "cluster/edge/stream.h"
#include "tests/unit/store/fixture.h"

static struct edge_header send_bytes(struct edge_stream *s, size_t len)
{
    struct edge_header h = {0};
    while (s->frames.len < len)
        dun_buf_byte(&s->frames, 0);
    edge_stream_stamp(s, &h);
    edge_stream_sent(s, 0);
    edge_stream_check(s);
    return h;
}

static void a_repeated_packet_is_stale_and_a_missing_one_shows(void **state)
{
    (void)state;
    struct edge_stream from = {0}, to = {0};
    struct edge_header first = send_bytes(&from, 10), second = send_bytes(&from, 20);
    assert_int_equal(edge_stream_take(&to, &second, 20, 0), DUN_E_GONE);
    assert_int_equal(edge_stream_take(&to, &first, 10, 0), DUN_OK);
    assert_int_equal(edge_stream_take(&to, &first, 10, 0), DUN_E_STALE);
    assert_int_equal(edge_stream_take(&to, &second, 20, 0), DUN_OK);
    assert_int_equal(send_bytes(&to, 0).taken, 30);
    dun_buf_deinit(&from.frames);
}

static void bulk_data_waits_for_the_window_and_the_slack_beyond_it(void **state)
{
    (void)state;
    struct edge_stream s = {0};
    (void)send_bytes(&s, EDGE_WINDOW_MIN - 1);
    assert_true(edge_stream_room(&s, 0));
    (void)send_bytes(&s, 1);
    assert_false(edge_stream_room(&s, 0));
    (void)send_bytes(&s, (1 << 20) - 1);
    assert_true(edge_stream_room(&s, 1 << 20));
    assert_null(s.frames.data); /* a voter keeps no large buffer for each edge */
    (void)send_bytes(&s, 1);
    assert_false(edge_stream_room(&s, 1 << 20));
    struct edge_header receipt = {.taken = s.window.sent + 1};
    assert_int_equal(edge_stream_take(&s, &receipt, 0, 0), DUN_OK);
    assert_false(edge_stream_room(&s, 0)); /* nobody can have received more than was sent */
    receipt.taken = s.window.sent;
    assert_int_equal(edge_stream_take(&s, &receipt, 0, 0), DUN_OK);
    assert_true(edge_stream_room(&s, 0));
    dun_buf_deinit(&s.frames);
}

static dun_err read_part(struct edge_stream *s, uint64_t lane, struct dun_slice data,
                         uint64_t flags)
{
    struct dun_buf b = {0};
    struct edge_frame f = {.type = EDGE_F_PART, .id = lane, .flags = flags, .data = data};
    edge_write_frame(&b, &f);
    struct mp_reader r = mp_reader(dun_buf_view(&b));
    dun_err e = edge_stream_read(s, &r, &f);
    dun_buf_deinit(&b);
    return e;
}

static void parts_must_make_one_frame_of_a_bounded_size(void **state)
{
    (void)state;
    static const char filler[DUN_PACKET_SOFT_MAX];
    static const char *const broken[] = {"", "\x01", "\x02\x02", "\x12\x01\x01\xc4\x01x"};
    struct edge_stream s = {0};
    uint32_t parts = 0;
    assert_int_equal(read_part(&s, 0, dun_slice_str("\x01"), 0), DUN_OK);
    assert_int_equal(read_part(&s, 1, dun_slice_str("\x02"), EDGE_FLAG_DONE), DUN_OK);
    assert_int_equal(read_part(&s, 0, dun_slice_str("\x07"), EDGE_FLAG_DONE), DUN_OK);
    for (size_t i = 0; i < DUN_COUNT(broken); i++)
        assert_int_equal(read_part(&s, 0, dun_slice_str(broken[i]), EDGE_FLAG_DONE),
                         DUN_E_MALFORMED);
    assert_int_equal(read_part(&s, EDGE_LANES_SPLIT, dun_slice_str("x"), 0), DUN_E_MALFORMED);
    while (read_part(&s, 0, dun_slice(filler, sizeof filler), 0) == DUN_OK)
        parts++;
    assert_int_equal(parts, EDGE_FRAME_MAX / sizeof filler);
    edge_stream_deinit(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_repeated_packet_is_stale_and_a_missing_one_shows),
        cmocka_unit_test(bulk_data_waits_for_the_window_and_the_slack_beyond_it),
        cmocka_unit_test(parts_must_make_one_frame_of_a_bounded_size),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
