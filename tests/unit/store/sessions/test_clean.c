/* tests/unit/store/sessions/test_clean.c: what the primary cleans up, and when. */
#include "tests/unit/store/sessions/fixture.h"

enum { NOBODY = 0, MANY = 600 };

/* The primary looks once a second for @ms, and must find nothing before the end. */
static void expect_calm(struct sx *x, uint64_t dead_boot, uint64_t ms)
{
    for (uint64_t end_ms = x->now_ms + ms; x->now_ms < end_ms; x->now_ms += 1000)
        assert_false(sx_clean(x, dead_boot, NULL));
}

static void attach_numbered(struct sx *x, uint64_t conn, uint64_t expiry_s, uint64_t delay_s,
                            size_t padding)
{
    char client[24];
    (void)snprintf(client, sizeof client, "%" PRIu64, conn);
    struct session_entry e = sx_hello(x, conn, client, expiry_s);
    e.delay_s = delay_s;
    e.will = sx_will(x, SX_TOPIC, conn, padding);
    (void)sx_attach_as(x, conn, e);
}

static void only_the_dead_boot_loses_its_connections(void **state)
{
    struct sx *x = *state;
    expect_calm(x, SX_BOOT, 1000);
    (void)sx_attach(x, 1, "a", 60);
    x->boot++;
    (void)sx_attach(x, 2, "b", 0);
    expect_calm(x, SX_BOOT, SESSIONS_GRACE_MS);
    uint64_t head = sx_advance(x, 3);
    assert_true(sx_clean(x, SX_BOOT, NULL));
    sx_expect_will(x, 1);
    assert_int_equal(sx_count(x, SESSION_RETIRED), 1);
    assert_int_equal(sx_publish(x, 1, 1, 0), DUN_E_CONFLICT);
    assert_true(sx_attach(x, 3, "a", 60));
    assert_int_equal(sx_notice(x, SESSION_RESUMED).sent_to, head);
}

static void a_sign_of_life_or_a_break_restarts_the_grace(void **state)
{
    struct sx *x = *state;
    (void)sx_attach(x, 1, "a", 0);
    expect_calm(x, SX_BOOT, SESSIONS_GRACE_MS);
    expect_calm(x, NOBODY, 1000);
    expect_calm(x, SX_BOOT, SESSIONS_GRACE_MS - 1000);
    x->now_ms += 60000;
    expect_calm(x, SX_BOOT, SESSIONS_GRACE_MS);
    assert_true(sx_clean(x, SX_BOOT, NULL));
    sx_expect_will(x, 1);
    assert_false(sx_clean(x, SX_BOOT, NULL));
}

static void a_retired_worker_is_cleaned_in_parts_without_grace(void **state)
{
    struct sx *x = *state;
    bool seen[MANY + 1] = {false};
    uint32_t parts = 0, wills = 0;
    for (uint64_t conn = 1; conn <= MANY; conn++)
        attach_numbered(x, conn, 0, 0, 0);
    sx_do(x, SX_ENTRY(RETIRE, .worker = SX_WORKER));
    assert_int_equal(sx_count(x, SESSION_RETIRED), 1);
    sx_copy(x);
    for (; sx_clean(x, NOBODY, NULL); parts++) {
        assert_true(parts < 3 && x->notice_count == 0);
        for (uint32_t i = 0; i < x->will_count; i++, wills++) {
            assert_false(seen[x->wills[i]]);
            seen[x->wills[i]] = true;
        }
    }
    assert_true(parts == 3 && wills == MANY);
    assert_int_equal(fx_stats(x->store).state_bytes, 0);
}

static void large_wills_make_smaller_parts(void **state)
{
    struct sx *x = *state;
    for (uint64_t conn = 1; conn <= 6; conn++)
        attach_numbered(x, conn, 0, 0, 100 << 10);
    sx_do(x, SX_ENTRY(RETIRE, .worker = SX_WORKER));
    for (int part = 0; part < 2; part++)
        assert_true(sx_clean(x, NOBODY, NULL) && x->will_count == 3);
}

static void each_delay_and_expiry_is_found_in_its_second(void **state)
{
    struct sx *x = *state;
    enum { EXPIRY_S = 20, DELAYS = 10 };
    for (uint64_t conn = 1; conn <= MANY; conn++) {
        attach_numbered(x, conn, EXPIRY_S, 1 + conn * 7 % DELAYS, 0);
        sx_do(x, SX_ENTRY(DETACH, .conn = conn, .flags = SESSION_WITH_WILL));
    }
    expect_calm(x, NOBODY, 1000);
    for (uint64_t second = 1; second <= DELAYS; second++, x->now_ms += 1000) {
        assert_true(sx_clean(x, NOBODY, NULL));
        assert_int_equal(x->will_count, MANY / DELAYS);
        for (uint32_t i = 0; i < x->will_count; i++)
            assert_int_equal(1 + x->wills[i] * 7 % DELAYS, second);
        assert_false(sx_clean(x, NOBODY, NULL));
    }
    expect_calm(x, NOBODY, (EXPIRY_S - DELAYS - 1) * 1000);
    for (int part = 0; part < 3; part++)
        assert_true(sx_clean(x, NOBODY, NULL) && x->will_count == 0);
    assert_int_equal(sx_sessions(x), 0);
}

/* A stream shows a ghost by the epoch of its state, or from format level 3 by a record. */
static void a_copy_ends_the_connections_of_an_earlier_epoch(void **state)
{
    struct sx *x = *state;
    for (uint64_t conn = 1; conn <= 2; conn++) {
        struct store *original = x->store;
        struct session_entry newer = sx_hello(x, 9, "newer", 60);
        attach_numbered(x, conn, conn == 1 ? 60 : 0, 0, 0);
        assert_int_equal(sx_apply(x, &(struct store_op){.type = STORE_OP_EPOCH}), DUN_OK);
        newer.worker++;
        newer.will.len = 0;
        (void)sx_attach_as(x, 9, newer);
        struct dun_buf snapshot = (conn == 1 ? fx_old_snapshot : fx_snapshot)(x->store, 0);
        assert_int_equal(fx_restore(x->twin, 0, dun_buf_view(&snapshot)), DUN_OK);
        dun_buf_deinit(&snapshot);
        sx_check(x);
        x->store = x->twin;
        x->twin = original;
        assert_true(sx_clean(x, NOBODY, NULL));
        sx_expect_will(x, conn);
        assert_false(sx_clean(x, NOBODY, NULL));
        sx_do(x, SX_ENTRY(REMOVE, .user = newer.user, .client = newer.client));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SX_TEST(only_the_dead_boot_loses_its_connections),
        SX_TEST(a_sign_of_life_or_a_break_restarts_the_grace),
        SX_TEST(a_retired_worker_is_cleaned_in_parts_without_grace),
        SX_TEST(large_wills_make_smaller_parts),
        SX_TEST(each_delay_and_expiry_is_found_in_its_second),
        SX_TEST(a_copy_ends_the_connections_of_an_earlier_epoch),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
