/* Claims of store/retention/holds.h: a channel with subscribers keeps its position. */
#include "tests/unit/store/fixture.h"

#include "base/prng.h"
#include "store/internal_channels.h"
#include "store/retention/holds.h"

enum { ALL_SLOTS = 30000 /* so many drops make every slot forget */ };

static uint64_t now_ms;

static void churn(struct store *s, uint32_t first, bool publishes, bool drops)
{
    char name[24];
    for (uint32_t i = first; i < first + ALL_SLOTS; i++) {
        snprintf(name, sizeof name, "none:%u", i);
        if (publishes) fx_publish(s, 0, now_ms, name, "1");
        if (drops) assert_false(fx_drop(s, 0, now_ms, name).resync);
    }
}

static void grant(struct store *s, struct dun_buf *requests)
{
    struct store_op op;
    fx_publish_op(&op, STORE_BARRIER_PREFIX "0", "0");
    if (requests->len != 0) op.publish.data = dun_buf_view(requests);
    fx_apply(s, 0, now_ms, &op);
    dun_buf_deinit(requests);
}

static struct dun_buf ask(struct store *s, const char *channel)
{
    struct dun_buf requests = {0};
    store_trim(s, 0, now_ms);
    assert_int_equal(store_ask_hold(s, 0, dun_slice_str(channel), &requests),
                     fx_position(s, 0, channel).epoch);
    return requests;
}

static void hold(struct store *s, const char *channel)
{
    struct dun_buf requests = ask(s, channel);
    grant(s, &requests);
}

static struct store *forgetful_store(void)
{
    struct store *s = fx_store();
    now_ms = 1000;
    fx_epoch(s, 0, 1);
    store_trim(s, 0, now_ms);
    assert_false(store_needs_holds(s, 0));
    churn(s, 0, true, true);
    hold(s, "first");
    return s;
}

static void a_hold_lasts_while_it_is_renewed_and_survives_a_copy(void **state)
{
    struct store *s = forgetful_store(), *copy = fx_store();
    struct store_op op;
    (void)state;
    uint64_t epoch = fx_publish(s, 0, now_ms, "a", "1").epoch;
    for (int lap = 0; lap < 100; lap++, now_ms += STORE_HOLD_LAP_MS) {
        hold(s, "a");
        fx_drop(s, 0, now_ms, "a");
    }
    struct dun_buf snapshot = fx_snapshot(s, 0);
    assert_int_equal(fx_restore(copy, 0, dun_buf_view(&snapshot)), DUN_OK);
    assert_true(store_digest(s, 0) == store_digest(copy, 0));
    churn(copy, ALL_SLOTS, true, true);
    struct store_result next = fx_publish(copy, 0, now_ms, "a", "2");
    assert_true(next.epoch == epoch && next.seq == 2);

    now_ms += 3600000;
    assert_true(store_idle(s, 0, now_ms, &op));
    fx_apply(s, 0, now_ms, &op);
    assert_true(s->groups[0].holds.bytes == 0 && fx_position(s, 0, "a").seq == 1);
    churn(s, ALL_SLOTS, true, true);
    assert_true(fx_position(s, 0, "a").epoch > epoch);
    dun_buf_deinit(&snapshot);
    store_destroy(s);
    store_destroy(copy);
}

static void a_late_request_restores_a_position_unless_a_message_may_be_lost(void **state)
{
    (void)state;
    for (int lost = 0; lost < 2; lost++) {
        struct store *s = forgetful_store();
        churn(s, ALL_SLOTS, true, false);
        fx_publish(s, 0, ++now_ms, "clock", "1");
        uint64_t seen = fx_position(s, 0, "a").epoch;
        struct dun_buf requests = ask(s, "a");
        if (lost) fx_publish(s, 0, now_ms, "a", "1");
        fx_drop(s, 0, now_ms, "a");
        churn(s, ALL_SLOTS, false, true);
        assert_true(fx_position(s, 0, "a").epoch > seen);
        grant(s, &requests);
        assert_int_equal(fx_position(s, 0, "a").epoch != seen, lost);
        store_destroy(s);
    }
}

static void holds_keep_to_their_share_of_the_memory(void **state)
{
    enum { SHARE = 4000 };
    struct store *s = forgetful_store();
    char name[24];
    (void)state;
    s->max_memory = (uint64_t)SHARE * STORE_HOLDS_SHARE * s->replicated_count;
    for (int i = 0; i < 1000; i++) {
        snprintf(name, sizeof name, "c%d", i);
        hold(s, name);
    }
    assert_int_equal(s->groups[0].holds.bytes, SHARE);
    store_destroy(s);
}

enum { RIVALS = 14, READINGS = 40 }; /* channels that share one slot; positions that readers keep */

static void name_rivals(char names[RIVALS][24])
{
    for (uint32_t i = 0, found = 0; found < RIVALS; i++) {
        (void)snprintf(names[found], sizeof names[0], "none:r%u", i);
        found += store_place_key(dun_slice_str(names[found])).slot == 0;
    }
}

struct reading {
    uint32_t channel, published; /* the messages of that channel since */
    uint64_t epoch;
};

/* Holds may come late, and so restore an earlier epoch. */
static void a_position_at_offset_0_continues_only_if_nothing_is_lost(void **state)
{
    char names[RIVALS][24];
    struct reading readings[READINGS] = {};
    struct dun_buf requests = {};
    struct dun_prng prng;
    struct store *s = forgetful_store();
    uint32_t continued = 0;
    (void)state;
    name_rivals(names);
    dun_prng_seed(&prng, 1);
    for (uint32_t step = 0; step < 100000; step++) {
        uint32_t k = (uint32_t)dun_prng_range(&prng, 0, RIVALS - 1);
        uint64_t action = dun_prng_range(&prng, 0, 999);
        now_ms += dun_prng_range(&prng, 0, 1) * 2000;
        if (action < 300) {
            fx_publish(s, 0, now_ms, names[k], "1");
            for (struct reading *r = readings; r < readings + READINGS; r++)
                r->published += r->channel == k;
        } else if (action < 700) {
            fx_drop(s, 0, now_ms, names[k]);
        } else if (action < 740) {
            grant(s, &requests);
        } else if (action < 780 && requests.len == 0) {
            requests = ask(s, names[k]);
        } else if (action == 999) {
            struct dun_buf snapshot = fx_snapshot(s, 0);
            assert_int_equal(fx_restore(s, 0, dun_buf_view(&snapshot)), DUN_OK);
            dun_buf_deinit(&snapshot);
        } else if (fx_position(s, 0, names[k]).seq == 0) {
            readings[step % READINGS] = (struct reading){k, 0, fx_position(s, 0, names[k]).epoch};
        }
        const struct reading *r = &readings[dun_prng_range(&prng, 0, READINGS - 1)];
        if (!store_epoch_continues(s, 0, dun_slice_str(names[r->channel]), r->epoch)) continue;
        assert_int_equal(fx_position(s, 0, names[r->channel]).seq, r->published);
        continued++;
    }
    assert_true(continued > 1000);
    dun_buf_deinit(&requests);
    store_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hold_lasts_while_it_is_renewed_and_survives_a_copy),
        cmocka_unit_test(a_late_request_restores_a_position_unless_a_message_may_be_lost),
        cmocka_unit_test(a_position_at_offset_0_continues_only_if_nothing_is_lost),
        cmocka_unit_test(holds_keep_to_their_share_of_the_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
