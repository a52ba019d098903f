/* Claims of store/channel.h. */
#include "fixture.h"

#include "store/channel.h"

static struct store_msg *message(uint64_t seq)
{
    struct dun_blob *b = dun_blob_copy("1", 1);
    struct store_msg *m = store_msg_create(dun_slice_str("c"), (struct store_payload){0}, b);
    dun_blob_unref(b);
    m->seq = seq;
    m->prev_seq = seq - 1;
    return m;
}

static void push(struct store_channel *c)
{
    store_channel_push(c, message(++c->seq));
}

static void pop(struct store_channel *c, uint64_t want_seq)
{
    struct store_msg *m = store_channel_pop(c);
    assert_int_equal(m->seq, want_seq);
    store_msg_unref(m);
}

static void an_idle_channel_is_small_and_has_no_ring(void **state)
{
    (void)state;
    struct store_channel *c = store_channel_create(dun_slice_str("c"), 0, false);
    assert_true(store_channel_cost(c) <= 120);
    size_t idle = store_channel_cost(c);
    for (int i = 0; i < 100; i++)
        push(c);
    assert_int_equal(store_channel_cost(c) - idle, 128 * sizeof(void *) + 16);
    for (uint64_t seq = 1; seq <= 100; seq++) {
        pop(c, seq);
        store_channel_fit(c);
    }
    assert_null(c->ring);
    assert_int_equal(store_channel_cost(c), idle);
    store_channel_destroy(c);
}

static void the_ring_is_a_power_of_two_that_follows_its_use(void **state)
{
    (void)state;
    struct store_channel *c = store_channel_create(dun_slice_str("c"), 0, false);
    for (uint32_t n = 1; n <= 5000; n++) {
        push(c);
        assert_int_equal(c->ring_cap & (c->ring_cap - 1), 0);
        assert_true(c->ring_cap >= n && (c->ring_cap <= 4 || c->ring_cap < 2 * n));
    }
    while (c->count != 0) {
        pop(c, store_channel_floor(c) + 1);
        store_channel_fit(c);
        assert_true(c->count == 0 || c->ring_cap <= 4 || c->ring_cap < 4 * c->count);
    }
    store_channel_destroy(c);
}

static void a_sliding_window_keeps_its_order_and_its_ring(void **state)
{
    (void)state;
    struct store_channel *c = store_channel_create(dun_slice_str("c"), 0, false);
    for (int i = 0; i < 6; i++)
        push(c);
    struct store_msg **ring = c->ring;
    for (int i = 0; i < 100; i++) {
        pop(c, store_channel_floor(c) + 1);
        push(c);
        for (uint32_t k = 0; k < c->count; k++)
            assert_int_equal(store_channel_at(c, k)->seq, store_channel_floor(c) + 1 + k);
    }
    assert_ptr_equal(c->ring, ring);
    while (c->count != 0)
        pop(c, store_channel_floor(c) + 1);
    store_channel_destroy(c);
}

static void a_message_is_found_behind_any_hole(void **state)
{
    (void)state;
    struct dun_prng prng;
    dun_prng_seed(&prng, 1);
    for (uint32_t count = 0; count < 40; count++) {
        struct store_channel *c = store_channel_create(dun_slice_str("c"), 0, false);
        c->seq = dun_prng_range(&prng, 0, 5);
        for (uint32_t i = 0; i < count; i++) { /* every other channel has long runs without holes */
            uint64_t step = dun_prng_chance(&prng, count % 2 ? 500000 : 50000) ? 9 : 1;
            struct store_msg *m = message(c->seq + step);
            m->prev_seq = c->seq;
            c->seq = m->seq;
            store_channel_push(c, m);
        }
        for (uint64_t seq = 0; seq <= c->seq + 1; seq++) {
            uint32_t want = 0;
            while (want < count && store_channel_at(c, want)->seq <= seq)
                want++;
            assert_int_equal(store_channel_after(c, seq), want);
        }
        assert_int_equal(store_channel_after(c, UINT64_MAX), count);
        while (c->count != 0)
            store_msg_unref(store_channel_pop(c));
        store_channel_destroy(c);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_idle_channel_is_small_and_has_no_ring),
        cmocka_unit_test(the_ring_is_a_power_of_two_that_follows_its_use),
        cmocka_unit_test(a_sliding_window_keeps_its_order_and_its_ring),
        cmocka_unit_test(a_message_is_found_behind_any_hole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
