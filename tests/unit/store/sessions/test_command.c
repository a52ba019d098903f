/* tests/unit/store/sessions/test_command.c: the encodings of entries, and of an operation's fence. */
#include "tests/unit/store/sessions/fixture.h"

static dun_err recode(const struct store_op *op, struct store_op *out)
{
    struct dun_buf b = {0};
    store_op_encode(op, &b);
    for (size_t len = 0; len < b.len; len++)
        assert_int_not_equal(store_op_decode(dun_slice(b.data, len), out), DUN_OK);
    dun_err e = store_op_decode(dun_buf_view(&b), out);
    dun_buf_deinit(&b);
    return e;
}

/* Logs and files have these bytes. */
static void the_bytes_of_an_entry_are_fixed(void **state)
{
    (void)state;
    static const uint8_t want[] = {7, 1, 2, 16, 4, 5, 6, 8};
    struct dun_buf b = {0};
    session_entry_write(&b, &SX_ENTRY(SAVE_SLOT, .conn = 1, .id = 2, .flags = SESSION_RETURNS,
                                      .seq = 4, .sent_to = 5, .slot = 6, .lease = 8));
    assert_true(dun_slice_eq(dun_buf_view(&b), dun_slice(want, sizeof want)));
    dun_buf_deinit(&b);
}

static void an_entry_is_read_whole_or_not_at_all(void **state)
{
    struct session_entry e = sx_hello(*state, 1, "a", 60), read;
    e.conn = e.seq = UINT64_MAX;
    e.filter = dun_slice_str("f");
    for (e.type = SESSION_ATTACH; e.type < SESSION_ENTRY_TYPES; e.type++) {
        struct dun_buf b = {0}, again = {0};
        session_entry_write(&b, &e);
        for (size_t len = 1; len < b.len; len++) {
            struct mp_reader part = mp_reader(dun_slice(b.data, len));
            assert_false(session_entry_read(&part, &read) || mp_at_end(&part));
        }
        struct mp_reader r = mp_reader(dun_buf_view(&b));
        assert_true(session_entry_read(&r, &read) && mp_at_end(&r));
        session_entry_write(&again, &read);
        assert_true(dun_slice_eq(dun_buf_view(&b), dun_buf_view(&again)));
        dun_buf_deinit(&b);
        dun_buf_deinit(&again);
    }
    static const uint8_t unknown[] = {0, SESSION_ENTRY_TYPES};
    for (size_t i = 0; i < sizeof unknown; i++)
        assert_int_equal(sx_send_bytes(*state, 0, 0, dun_slice(unknown + i, 1)), DUN_E_MALFORMED);
}

static void regular_offsets_spread_over_all_slots(void **state)
{
    (void)state;
    enum { EACH = 100 };
    for (uint64_t stride = 1; stride <= 64; stride++) {
        uint32_t counts[SESSION_SLOTS] = {0};
        for (uint64_t i = 0; i < EACH * SESSION_SLOTS; i++)
            counts[session_slot_of(i * stride)]++;
        for (uint32_t slot = 0; slot < SESSION_SLOTS; slot++)
            assert_in_range(counts[slot], EACH / 2, EACH * 2);
    }
}

static void a_fence_goes_with_every_other_option(void **state)
{
    (void)state;
    struct store_op op = {.type = STORE_OP_PUBLISH}, out;
    for (uint32_t bits = 0; bits < 32; bits++) {
        fx_publish_op(&op, SX_TOPIC, "1");
        op.origin = (bits & 1) != 0 ? STORE_ORIGIN_BY_ID : 0;
        struct store_publish_options *o = &op.publish.options;
        o->keep = (bits & 2) != 0;
        o->version = bits & 4;
        o->fence = (struct store_fence){.conn = UINT64_MAX,
                                        .number = bits & 8,
                                        .boot = 3,
                                        .packet_id = UINT16_MAX,
                                        .has_commands = (bits & 8) == 0,
                                        .state_full = (bits & 16) != 0};
        assert_int_equal(recode(&op, &out), DUN_OK);
        const struct store_fence *f = &out.publish.options.fence;
        assert_true(f->conn == UINT64_MAX && f->boot == 3 && f->packet_id == UINT16_MAX);
        assert_true(f->number == o->fence.number && f->has_commands == o->fence.has_commands);
        assert_true(f->state_full == o->fence.state_full && !out.publish.options.state_full);
        assert_true(out.publish.options.keep == o->keep &&
                    out.publish.options.version == o->version);
    }
}

/* The origin sets state_full in every publish, and peers of earlier releases must still read those. */
static void an_unset_fence_takes_no_bytes(void **state)
{
    (void)state;
    struct store_op op = {.type = STORE_OP_PUBLISH};
    fx_publish_op(&op, SX_TOPIC, "1");
    struct dun_blob *plain = fx_blob(&op);
    op.publish.options.fence.state_full = true;
    struct dun_blob *full = fx_blob(&op);
    assert_true(dun_slice_eq(dun_blob_slice(plain), dun_blob_slice(full)));
    dun_blob_unref(plain);
    dun_blob_unref(full);
}

static void a_malformed_fence_is_refused(void **state)
{
    (void)state;
    static const uint8_t good[] = {0x96, 1, 1, 0, 0, 0xc2, 0xc2};
    static const struct {
        uint8_t bytes[12], len;
    } bad[] = {{{0x96, 1, 0, 0, 0, 0xc2, 0xc2}, 7},
               {{0x95, 1, 1, 0, 0, 0xc2, 0xc2}, 7},
               {{0x96, 1, 1, 0, 0xce, 0, 1, 0, 0, 0xc2, 0xc2}, 11}};
    struct store_op op = {.type = STORE_OP_PUBLISH}, out;
    fx_publish_op(&op, SX_TOPIC, "1");
    op.publish.options.fence = (struct store_fence){.conn = 1, .number = 1};
    for (size_t i = 0; i < DUN_COUNT(bad); i++) {
        struct dun_buf b = {0};
        store_op_encode(&op, &b);
        b.len -= sizeof good;
        assert_memory_equal(b.data + b.len, good, sizeof good);
        dun_buf_add(&b, bad[i].bytes, bad[i].len);
        assert_int_equal(store_op_decode(dun_buf_view(&b), &out), DUN_E_MALFORMED);
        dun_buf_deinit(&b);
    }
    op.publish.channel = dun_slice_str("outside_trees");
    assert_int_equal(recode(&op, &out), DUN_E_MALFORMED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SX_TEST(the_bytes_of_an_entry_are_fixed),
        SX_TEST(an_entry_is_read_whole_or_not_at_all),
        SX_TEST(regular_offsets_spread_over_all_slots),
        SX_TEST(a_fence_goes_with_every_other_option),
        SX_TEST(an_unset_fence_takes_no_bytes),
        SX_TEST(a_malformed_fence_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
