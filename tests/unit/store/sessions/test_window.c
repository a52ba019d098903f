/* tests/unit/store/sessions/test_window.c: the windows of ordinary subscriptions. */
#include "tests/unit/store/sessions/fixture.h"

/* Returns the position of the new subscription, whose connection is 1. */
static uint64_t subscribe(struct sx *x, uint64_t flags)
{
    sx_set_room(x, true);
    (void)sx_attach(x, 1, "a", 60);
    uint64_t seq = sx_advance(x, 8);
    assert_int_equal(sx_send(x, 1, 1,
                             SX_ENTRY(SUBSCRIBE, .id = 1, .seq = seq, .flags = flags, .options = 1,
                                      .filter = dun_slice_str("topic"))),
                     DUN_OK);
    return seq;
}

static void save(struct sx *x, uint64_t conn, uint64_t seq, uint64_t sent_to,
                 struct dun_slice window)
{
    sx_do(x, SX_ENTRY(SAVE_WINDOW, .conn = conn, .id = 1, .seq = seq, .sent_to = sent_to,
                      .window = window));
}

/* Resumes the session as @conn. A @sent_to of 0 expects no window. */
static void expect_window(struct sx *x, uint64_t conn, uint64_t seq, uint64_t sent_to,
                          struct dun_slice window)
{
    sx_copy(x);
    assert_true(sx_attach(x, conn, "a", 60));
    assert_int_equal(sx_notice(x, SESSION_SUBSCRIBE).seq, seq);
    assert_int_equal(sx_count(x, SESSION_WINDOW), sent_to != 0);
    if (sent_to == 0) return;
    const struct session_entry *n = &x->notices[2]; /* after TAKEN_OVER and SUBSCRIBE */
    assert_true(n->type == SESSION_WINDOW && n->conn == conn && n->id == 1);
    assert_true(n->sent_to == sent_to && dun_slice_eq(n->window, window));
}

static void the_newest_window_stays_until_it_is_empty(void **state)
{
    struct sx *x = *state;
    uint64_t seq = subscribe(x, 0), head = sx_advance(x, 10),
             bytes = fx_stats(x->store).state_bytes;
    save(x, 1, seq, head, sx_window(x, seq + 1, 3, 2));
    save(x, 1, seq, head, sx_window(x, seq + 1, 2, 2));
    save(x, 1, seq, head, sx_window(x, seq + 1, 3, 2));
    save(x, 1, seq, head - 1, sx_window(x, seq + 1, 1, 2));
    assert_true(fx_stats(x->store).state_bytes > bytes);
    assert_int_equal(sx_owed(x, "a"), 2);
    expect_window(x, 2, seq, head, sx_window(x, seq + 1, 2, 2));
    save(x, 2, head, head, sx_window(x, 0, 0, 0));
    save(x, 2, head - 1, head, sx_window(x, head, 1, 0));
    expect_window(x, 3, head, 0, sx_window(x, 0, 0, 0));
    assert_int_equal(fx_stats(x->store).state_bytes, bytes);
}

static void a_later_position_or_qos_0_ends_a_window(void **state)
{
    struct sx *x = *state;
    uint64_t seq = subscribe(x, 0), head = sx_advance(x, 10);
    save(x, 1, seq, seq + 2, sx_window(x, seq + 1, 1, 0));
    sx_do(x, SX_ENTRY(SAVE, .conn = 1, .id = 1, .seq = seq + 3));
    expect_window(x, 2, seq + 3, 0, sx_window(x, 0, 0, 0));
    save(x, 2, seq, head - 1, sx_window(x, head - 1, 1, 0));
    assert_int_equal(sx_send(x, 2, 1, SX_ENTRY(SUBSCRIBE, .id = 1, .seq = seq)), DUN_OK);
    save(x, 2, seq, head, sx_window(x, head, 1, 0));
    expect_window(x, 3, seq + 3, 0, sx_window(x, 0, 0, 0));
}

static void a_bad_window_only_raises_the_position(void **state)
{
    struct sx *x = *state;
    uint64_t seq = subscribe(x, 0), head = sx_advance(x, SESSION_WINDOW_MAX + 9);
    save(x, 1, seq + 1, head, sx_window(x, seq + 5, SESSION_WINDOW_MAX + 1, 1));
    save(x, 1, seq + 2, head, dun_slice("\x7f", 1));
    save(x, 1, seq + 3, head + 1, sx_window(x, head, 1, 0));
    expect_window(x, 2, seq + 3, 0, sx_window(x, 0, 0, 0));
    save(x, 2, seq + 3, head, sx_window(x, seq + 5, SESSION_WINDOW_MAX, 1));
    expect_window(x, 3, seq + 3, head, dun_buf_view(&x->window));
}

static void a_refused_user_keeps_small_windows(void **state)
{
    struct sx *x = *state;
    uint64_t seq = subscribe(x, 0), head = sx_advance(x, 100);
    x->limit.bytes_max = x->limit.other_bytes = 1 << 20;
    save(x, 1, seq, head - 1, sx_window(x, seq + 5, 10, 1));
    save(x, 1, seq + 1, head, sx_window(x, seq + 5, 90, 1));
    expect_window(x, 2, seq + 1, head - 1, sx_window(x, seq + 5, 10, 1));
}

/* ---- a worker whose saves are late, repeated and sometimes refused ---- */

enum { SEEDS = 300, STEPS = 40, VALUES = 4, OFFSETS = 64 };

struct worker {
    struct dun_prng prng;
    uint64_t sent_to;
    uint32_t values_sent, save_count;
    bool is_unacknowledged[OFFSETS]; /* the offsets from 1 to VALUES are values */
    struct dun_buf saves[STEPS + 1];
};

static uint64_t draw(struct worker *w, uint64_t count)
{
    return dun_prng_range(&w->prng, 0, count - 1);
}

static void write_save(struct worker *w)
{
    struct dun_buf window = {0};
    struct session_entry e =
        SX_ENTRY(SAVE_WINDOW, .conn = 1, .id = 1, .seq = w->sent_to, .sent_to = w->sent_to,
                 .flags = w->values_sent < VALUES ? SESSION_OWES_VALUES : 0);
    for (uint32_t offset = 1; offset < OFFSETS; offset++) {
        if (!w->is_unacknowledged[offset]) continue;
        session_delivery_write(
            &window, (struct session_delivery){offset, (uint16_t)offset, offset <= VALUES});
        if (offset > VALUES && offset <= e.seq) e.seq = offset - 1U;
    }
    e.window = dun_buf_view(&window);
    session_entry_write(&w->saves[w->save_count++], &e);
    dun_buf_deinit(&window);
}

/* A resume loses nothing. If it @is_exact, it also repeats no acknowledged message that is not a value. */
static void check_resume(struct sx *x, const struct worker *w, bool is_exact)
{
    bool is_listed[OFFSETS] = {false};
    assert_true(sx_attach(x, 2, "a", 60));
    struct session_entry sub = sx_notice(x, SESSION_SUBSCRIBE), window = {.sent_to = sub.seq};
    if (sx_count(x, SESSION_WINDOW) != 0) window = sx_notice(x, SESSION_WINDOW);
    struct mp_reader in = mp_reader(window.window);
    for (struct session_delivery d; session_delivery_read(&in, &d);)
        is_listed[d.offset] = true;
    for (uint64_t offset = 1; offset <= w->sent_to; offset++) {
        bool is_value = offset <= VALUES;
        bool repeats = is_listed[offset] || (is_value ? sub.flags != 0 : offset > window.sent_to);
        if (w->is_unacknowledged[offset] || (is_exact && !is_value))
            assert_int_equal(repeats, w->is_unacknowledged[offset]);
    }
}

static void run_worker(struct sx *x, struct worker *w, bool refuses)
{
    w->sent_to = subscribe(x, SESSION_OWES_VALUES);
    (void)sx_advance(x, STEPS);
    for (uint64_t steps = 1 + draw(w, STEPS); steps != 0; steps--) {
        if (draw(w, 2) == 0)
            w->is_unacknowledged[w->values_sent < VALUES ? ++w->values_sent : ++w->sent_to] = true;
        for (uint32_t i = 0; i < 2; i++)
            w->is_unacknowledged[draw(w, w->sent_to + 1)] = false;
        write_save(w);
    }
    for (uint32_t i = 0; i < STEPS; i++) {
        uint64_t index = i == STEPS / 2 ? w->save_count - 1 : draw(w, w->save_count);
        sx_set_room(x, !refuses || draw(w, 4) == 0);
        assert_int_equal(sx_send_bytes(x, 0, 0, dun_buf_view(&w->saves[index])), DUN_OK);
    }
    sx_copy(x);
    check_resume(x, w, !refuses);
}

static void saves_in_any_order_lose_nothing(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct worker w = {0};
        (void)sx_teardown(state);
        (void)sx_setup(state);
        dun_prng_seed(&w.prng, seed);
        run_worker(*state, &w, seed % 2 == 0);
        while (w.save_count != 0)
            dun_buf_deinit(&w.saves[--w.save_count]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SX_TEST(the_newest_window_stays_until_it_is_empty),
        SX_TEST(a_later_position_or_qos_0_ends_a_window),
        SX_TEST(a_bad_window_only_raises_the_position),
        SX_TEST(a_refused_user_keeps_small_windows),
        SX_TEST(saves_in_any_order_lose_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
