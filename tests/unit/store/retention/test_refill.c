/* Claims of store/retention/refill.h: old messages come back, and removed ones do not. */
#include "tests/unit/store/fixture.h"

#include "store/internal_channels.h"
#include "store/retention/refill.h"

static const struct store_namespace whole[] = {
    {.name = "", .history_size = 1000, .history_ttl_ms = 3600000},
    {.name = "@t", .history_size = 1000, .history_ttl_ms = 3600000}};
static const bool all[STORE_NAMESPACES_MAX] = {true, true};

struct pair {
    struct store *donor, *taker;
    struct store_refill *out, *in;
    struct dun_prng prng;
    uint64_t now_ms, taken;
};

static void publish_some(struct pair *p, uint32_t count)
{
    char name[24], data[200];
    while (count-- > 0) {
        uint32_t channel = (uint32_t)dun_prng_range(&p->prng, 0, 19);
        snprintf(name, sizeof name, channel % 2 == 0 ? "c%u" : "@t:%u", channel);
        snprintf(data, sizeof data, "%0199u", count);
        p->now_ms += dun_prng_chance(&p->prng, 100000); /* many share a millisecond */
        fx_publish(p->donor, 0, p->now_ms, name, data);
        fx_publish(p->taker, 0, p->now_ms, name, data);
    }
}

static struct pair begin(uint64_t seed)
{
    struct store_config c = fx_config();
    c.namespaces = whole;
    c.namespace_count = DUN_COUNT(whole);
    struct pair p = {.donor = fx_create(&c), .taker = fx_create(&c), .now_ms = 1000};
    dun_prng_seed(&p.prng, seed);
    p.taker->max_memory = seed * 8000;
    publish_some(&p, 1500);
    p.taker->max_memory = FX_BIG;
    p.out = store_refill_create(p.donor, 0, all);
    p.in = store_refill_create(p.taker, 0, all);
    return p;
}

static bool copy_page(struct pair *p)
{
    struct dun_buf page = {0};
    bool more = store_refill_write(p->out, &page);
    assert_int_equal(store_refill_read(p->in, dun_buf_view(&page), &p->taken), DUN_OK);
    dun_buf_deinit(&page);
    store_check(p->taker, 0);
    return more;
}

static void end(struct pair *p)
{
    store_refill_destroy(p->in);
    store_refill_destroy(p->out);
    store_destroy(p->donor);
    store_destroy(p->taker);
}

static void all_comes_back_while_publishes_go_on_and_can_be_copied_again(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct pair p = begin(seed);
        while (copy_page(&p))
            publish_some(&p, 30);
        assert_int_equal(p.taken, fx_stats(p.taker).evicted);
        assert_true(store_digest(p.taker, 0) == store_digest(p.donor, 0));
        struct dun_buf snapshot = fx_snapshot(p.taker, 0);
        assert_int_equal(fx_restore(p.taker, 0, dun_buf_view(&snapshot)), DUN_OK);
        assert_int_equal(fx_stats(p.taker).messages, fx_stats(p.donor).messages);
        assert_false(store_refill_is_valid(p.in));
        dun_buf_deinit(&snapshot);
        end(&p);
    }
}

static void a_donor_that_lags_brings_back_no_removed_history(void **state)
{
    (void)state;
    for (int dropped = 0; dropped < 2; dropped++) {
        struct pair p = begin(1);
        fx_publish(p.taker, 0, p.now_ms, STORE_REMOVE_PREFIX "0", "c0");
        if (dropped) fx_drop(p.taker, 0, p.now_ms, "c0");
        uint64_t seq = fx_publish(p.taker, 0, p.now_ms, "c0", "1").seq;
        while (copy_page(&p))
            continue;
        assert_int_equal(fx_position(p.taker, 0, "c0").first_seq, seq);
        assert_int_equal(fx_position(p.taker, 0, "c2").first_seq, 1);
        end(&p);
    }
}

static void a_refill_is_due_once_the_peer_has_room_and_has_stopped_evicting(void **state)
{
    struct pair p = begin(5);
    struct store_holding theirs = store_holding(p.donor, 0, 0);
    (void)state;
    assert_false(store_refill_is_due(p.taker, 0, 0, &theirs));
    for (int i = 0; i < 3; i++)
        store_trim(p.taker, 0, p.now_ms);
    assert_true(store_refill_is_due(p.taker, 0, 0, &theirs));
    assert_true(store_refill_has_room(p.taker, 0, 0, &theirs));
    p.taker->max_memory = fx_stats(p.taker).bytes;
    assert_false(store_refill_has_room(p.taker, 0, 0, &theirs));
    end(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_comes_back_while_publishes_go_on_and_can_be_copied_again),
        cmocka_unit_test(a_donor_that_lags_brings_back_no_removed_history),
        cmocka_unit_test(a_refill_is_due_once_the_peer_has_room_and_has_stopped_evicting),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
