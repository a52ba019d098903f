/* Claims of store/origins.h, through the store. */
#include "tests/unit/store/fixture.h"

#include "store/state/store_state.h"
#include "store/stream.h"

enum { IDLE_MS = STORE_ORIGIN_IDLE_MS };

struct request {
    uint64_t id, number, unanswered, born_ms;
    const char *channel; /* NULL: "c" */
};

static struct store_result submit(struct store *s, uint64_t time_ms, struct request r)
{
    struct store_op op;
    fx_publish_op(&op, r.channel != NULL ? r.channel : "c", "1");
    op.origin = STORE_ORIGIN_BY_ID;
    op.origin_boot = r.id;
    op.request = r.number;
    op.unanswered = r.unanswered;
    op.born_ms = r.born_ms;
    return fx_apply(s, 0, time_ms, &op);
}

#define SUBMIT(s, time_ms, ...) submit((s), (time_ms), (struct request){__VA_ARGS__})

static struct store *small_store(uint32_t origins_max)
{
    struct store_config c = fx_config();
    c.origins_max = origins_max;
    c.channels_max = 1;
    return fx_create(&c);
}

static void finish(struct store *s)
{
    store_check(s, 0);
    store_destroy(s);
}

static void a_repeat_reports_the_result_and_a_passed_request_is_never_applied(void **state)
{
    (void)state;
    struct store *s = small_store(0);
    assert_int_equal(SUBMIT(s, 1, .id = 9, .number = 1).seq, 1);
    assert_int_equal(SUBMIT(s, 1, .id = 8, .number = 1).seq, 2); /* ids have no order */
    assert_int_equal(SUBMIT(s, 1, .id = 9, .number = 3, .channel = "d").err, DUN_E_FULL);
    struct store_result r = SUBMIT(s, 1, .id = 9, .number = 1);
    assert_int_equal(r.err, DUN_E_STALE);
    assert_int_equal(r.seq, 1);
    assert_int_equal(SUBMIT(s, 1, .id = 9, .number = 2).err, DUN_E_TIMEOUT);
    assert_int_equal(SUBMIT(s, 1, .id = 9, .number = 3).err, DUN_E_FULL);
    assert_int_equal(SUBMIT(s, 1, .id = 9, .number = 4, .unanswered = 3).seq, 3);
    assert_int_equal(SUBMIT(s, 1, .id = 9, .number = 1).err, DUN_E_TIMEOUT);
    assert_int_equal(SUBMIT(s, 1, .id = 9, .number = 3).err, DUN_E_FULL);
    assert_int_equal(store_last_request(s, 0, STORE_ORIGIN_BY_ID, 9), 4);
    assert_true(store_has_request(s, 0, STORE_ORIGIN_BY_ID, 9, 2));
    assert_false(store_has_request(s, 0, STORE_ORIGIN_BY_ID, 9, 5));
    assert_false(store_has_request(s, 0, STORE_ORIGIN_BY_ID, 7, 1));
    assert_int_equal(fx_position(s, 0, "c").seq, 3);
    finish(s);
}

static void results_are_bounded_for_each_origin_and_for_all(void **state)
{
    (void)state;
    enum { ORIGINS = STORE_ORIGIN_RESULTS_MAX / DUN_INFLIGHT_MAX + 1, LAST = DUN_INFLIGHT_MAX + 1 };
    struct store *s = small_store(0);
    for (uint64_t id = 1; id <= ORIGINS; id++)
        for (uint64_t n = 1; n <= LAST; n++)
            assert_int_equal(SUBMIT(s, 1, .id = id, .number = n).err, DUN_OK);
    assert_int_equal(SUBMIT(s, 1, .id = 1, .number = LAST).err, DUN_E_TIMEOUT);
    assert_int_equal(SUBMIT(s, 1, .id = 2, .number = 1).err, DUN_E_TIMEOUT);
    assert_int_equal(SUBMIT(s, 1, .id = 2, .number = 2).seq, LAST + 2);
    assert_int_equal(SUBMIT(s, 1, .id = 1, .number = LAST + 1).err, DUN_OK);
    finish(s);
}

static void a_request_of_a_removed_origin_is_not_applied_again(void **state)
{
    (void)state;
    struct store *s = small_store(0);
    assert_int_equal(SUBMIT(s, 100, .id = 1, .number = 5, .born_ms = 90).err, DUN_OK);
    fx_publish(s, 0, 99 + IDLE_MS, "c", "1");
    assert_int_equal(store_last_request(s, 0, STORE_ORIGIN_BY_ID, 1), 5);
    fx_publish(s, 0, 100 + IDLE_MS, "c", "1");
    assert_int_equal(store_last_request(s, 0, STORE_ORIGIN_BY_ID, 1), 0);
    assert_int_equal(SUBMIT(s, 0, .id = 1, .number = 5, .born_ms = 90).err, DUN_E_TIMEOUT);
    /* Its clock went back between these two. */
    assert_int_equal(SUBMIT(s, 0, .id = 1, .number = 4, .born_ms = 91).err, DUN_OK);
    assert_int_equal(SUBMIT(s, 0, .id = 1, .number = 5, .born_ms = 90).err, DUN_E_TIMEOUT);
    finish(s);
}

static void a_full_table_removes_the_longest_idle_but_none_from_the_future(void **state)
{
    (void)state;
    struct store *s = small_store(3);
    assert_int_equal(SUBMIT(s, 10, .id = 1, .number = 1, .born_ms = INT64_MAX).err, DUN_OK);
    assert_int_equal(SUBMIT(s, 11, .id = 2, .number = 1, .born_ms = 11).err, DUN_OK);
    assert_int_equal(SUBMIT(s, 12, .id = 3, .number = 1, .born_ms = 12).err, DUN_OK);
    assert_int_equal(SUBMIT(s, 13, .id = 2, .number = 2, .born_ms = 13).err, DUN_OK);
    assert_int_equal(SUBMIT(s, 14, .id = 4, .number = 1, .born_ms = 5).err, DUN_OK);
    assert_int_equal(SUBMIT(s, 14, .id = 4, .number = 2, .born_ms = 5).err, DUN_OK);
    assert_int_equal(SUBMIT(s, 15, .id = 3, .number = 1, .born_ms = 12).err, DUN_E_TIMEOUT);
    assert_int_equal(SUBMIT(s, 15, .id = 2, .number = 2, .born_ms = 13).err, DUN_E_STALE);
    fx_publish(s, 0, 20 + IDLE_MS, "c", "1");
    assert_int_equal(SUBMIT(s, 0, .id = 5, .number = 1, .born_ms = 14).err, DUN_OK);
    assert_int_equal(SUBMIT(s, 0, .id = 1, .number = 1, .born_ms = INT64_MAX).err, DUN_E_STALE);
    finish(s);
}

static bool no_op(void *ctx, uint64_t *time_ms, struct dun_slice *op)
{
    (void)ctx;
    *time_ms = 0;
    *op = dun_slice("", 0);
    return false;
}

static void copy(struct store *from, struct store *to)
{
    struct store_stream_out *out = store_stream_out_create(from, 0, 1);
    struct store_stream_in *in = store_stream_in_create(to);
    while (!store_stream_out_ended(out)) {
        struct dun_blob *chunk =
            store_stream_out_next(out, &(struct store_stream_log){no_op, NULL});
        assert_int_equal(store_stream_in_add(in, dun_blob_slice(chunk)), DUN_OK);
        dun_blob_unref(chunk);
    }
    store_stream_out_destroy(out);
    store_stream_in_install(in, 0);
}

/* Origins come and go, their clocks are wrong, and old requests return at random. */
static void no_request_is_published_twice_and_a_copy_answers_alike(void **state)
{
    (void)state;
    enum { COUNT = 3000, IDS = 12 };
    static struct request requests[COUNT];
    static uint64_t published[COUNT];
    uint64_t last[IDS] = {0}, now_ms = IDLE_MS, repeats = 0, unknown = 0;
    struct store *a = small_store(6), *b = small_store(6);
    struct dun_prng p;
    dun_prng_seed(&p, 1);
    for (uint64_t made = 0; made < COUNT;) {
        uint64_t i = made - dun_prng_range(&p, 0, made < 20 ? made : 20);
        if (i == made || dun_prng_range(&p, 0, 1) == 0) {
            uint64_t id = dun_prng_range(&p, 0, IDS - 1), number = ++last[id];
            i = made++;
            requests[i] = (struct request){id, number, number > 3 ? number - 3 : 0,
                                           now_ms - 50 + dun_prng_range(&p, 0, 100), NULL};
        }
        now_ms += dun_prng_range(&p, 0, 99) == 0 ? IDLE_MS : dun_prng_range(&p, 0, 10);
        if (dun_prng_range(&p, 0, 49) == 0) copy(a, b);
        struct store_result r = submit(a, now_ms, requests[i]);
        assert_int_equal(submit(b, now_ms, requests[i]).err, r.err);
        assert_true(store_digest(a, 0) == store_digest(b, 0));
        store_check(b, 0);
        if (r.err != DUN_E_TIMEOUT) assert_int_equal(published[i], r.err == DUN_OK ? 0 : r.seq);
        if (r.err == DUN_OK) published[i] = r.seq;
        repeats += r.err == DUN_E_STALE;
        unknown += r.err == DUN_E_TIMEOUT;
    }
    assert_true(repeats > 100 && unknown > 100 && fx_position(a, 0, "c").seq > COUNT / 2);
    finish(a);
    finish(b);
}

static dun_err decode(const struct store_op *op)
{
    struct store_op out;
    struct dun_blob *blob = fx_blob(op);
    dun_err e = store_op_decode(dun_blob_slice(blob), &out);
    dun_blob_unref(blob);
    return e;
}

static void a_seal_is_validated_and_changes_only_the_clock(void **state)
{
    (void)state;
    struct store_op good = {.type = STORE_OP_SEAL, .origin = STORE_ORIGIN_BY_ID}, bad[8];
    good.seal.era = 1;
    good.seal.num = (uint64_t)1 << 32;
    good.seal.count = 2;
    good.seal.members[0] = (struct store_member){dun_slice_str("n1"), {1, 2}};
    good.seal.members[1] = (struct store_member){dun_slice_str("n10"), {0, 0}};
    for (size_t i = 0; i < DUN_COUNT(bad); i++)
        bad[i] = good;
    bad[0].request = 1;
    bad[1].seal.era = 0;
    bad[2].seal.era = (uint64_t)1 << 63;
    bad[3].seal.num--;
    bad[4].seal.count = 0;
    bad[5].seal.members[1].name = dun_slice_str("n1");
    bad[6].seal.members[1].name = dun_slice_str("n");
    bad[7].seal.members[1].name = dun_slice_str("n2,n3");
    for (size_t i = 0; i < DUN_COUNT(bad); i++)
        assert_int_equal(decode(&bad[i]), DUN_E_MALFORMED);
    struct store *s = fx_store();
    fx_publish(s, 0, 5, "c", "1");
    uint64_t digest = store_digest(s, 0);
    assert_int_equal(fx_apply(s, 0, 5, &good).type, STORE_OP_SEAL);
    assert_true(store_digest(s, 0) == digest);
    assert_int_equal(fx_apply(s, 0, 6, &good).err, DUN_OK);
    assert_int_equal(store_group_clock(s, 0), 6);
    finish(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_repeat_reports_the_result_and_a_passed_request_is_never_applied),
        cmocka_unit_test(results_are_bounded_for_each_origin_and_for_all),
        cmocka_unit_test(a_request_of_a_removed_origin_is_not_applied_again),
        cmocka_unit_test(a_full_table_removes_the_longest_idle_but_none_from_the_future),
        cmocka_unit_test(no_request_is_published_twice_and_a_copy_answers_alike),
        cmocka_unit_test(a_seal_is_validated_and_changes_only_the_clock),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
