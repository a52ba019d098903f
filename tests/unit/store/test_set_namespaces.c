/* Claims of store_set_namespaces(): namespaces change while the store holds messages. */
#include "fixture.h"

enum { NOW_MS = 1000, LONG_TTL_MS = 3600000, MANY = 40000 };

static void set_one(struct store *s, const char *name, uint32_t size, uint64_t ttl_ms)
{
    struct store_namespace list[] = {fx_namespaces[0],
                                     {.history_size = size, .history_ttl_ms = ttl_ms}};
    (void)snprintf(list[1].name, sizeof list[1].name, "%s", name);
    assert_int_equal(store_set_namespaces(s, list, DUN_COUNT(list)), DUN_OK);
}

static void publish_many(struct store *s, const char *channel, uint32_t count, uint64_t now_ms)
{
    for (uint32_t i = 0; i < count; i++)
        fx_publish(s, 0, now_ms, channel, "1");
}

static void a_history_begins_with_the_next_message(void **state)
{
    (void)state;
    struct store *s = fx_store();
    publish_many(s, "new:a", 2, NOW_MS);
    publish_many(s, "none:a", 2, NOW_MS);
    uint64_t digest = store_digest(s, 0);
    set_one(s, "new", 5, LONG_TTL_MS);
    set_one(s, "none", 5, LONG_TTL_MS);
    assert_int_equal(store_digest(s, 0), digest);
    for (int i = 0; i < 2; i++) {
        const char *channel = i == 0 ? "new:a" : "none:a";
        publish_many(s, channel, 3, NOW_MS);
        assert_int_equal(fx_read(s, 0, channel, 1, 9), DUN_E_GONE);
        assert_int_equal(fx_read(s, 0, channel, 2, 9), 3);
    }
    fx_check(s, 4);
    store_destroy(s);
}

static void a_shortened_history_shrinks_in_bounded_steps(void **state)
{
    (void)state;
    static const struct {
        uint32_t size, left;
        uint64_t ttl_ms;
    } t[] = {{7, 7, LONG_TTL_MS}, {0, 0, 0}, {100000, 0, 500}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct store *s = fx_store();
        publish_many(s, "long:a", MANY, NOW_MS);
        set_one(s, "long", t[i].size, t[i].ttl_ms);
        store_trim(s, 0, NOW_MS + 500);
        assert_in_range(fx_stats(s).messages, MANY / 2, MANY - 1);
        for (int step = 0; step < 6; step++) {
            store_trim(s, 0, NOW_MS + 500);
            store_check(s, 0);
        }
        assert_int_equal(fx_stats(s).messages, t[i].left);
        assert_int_equal(fx_position(s, 0, "long:a").first_seq, MANY - t[i].left + 1);
        assert_false(fx_position(s, 0, "long:a").evicted);
        store_destroy(s);
    }
}

static void a_history_that_drains_has_no_hole(void **state)
{
    (void)state;
    struct store *s = fx_store();
    publish_many(s, "long:a", 100, NOW_MS);
    set_one(s, "long", 0, 0);
    for (uint64_t seq = 101; fx_stats(s).messages > 0; seq++) {
        assert_true(seq < 200);
        fx_publish(s, 0, NOW_MS, "long:a", "1");
        uint64_t first = fx_position(s, 0, "long:a").first_seq;
        assert_int_equal(fx_read(s, 0, "long:a", first - 1, 200), seq + 1 - first);
        store_check(s, 0);
    }
    store_destroy(s);
}

/* store_check() asserts that a group whose sweep has ended keeps no more than it may. */
static void channels_come_and_go_during_a_sweep(void **state)
{
    (void)state;
    enum { CHANNELS = 6000 };
    struct store *s = fx_store();
    struct dun_prng prng;
    char name[32];
    dun_prng_seed(&prng, 1);
    for (uint32_t i = 0; i < CHANNELS; i++) {
        (void)snprintf(name, sizeof name, "long:%u", i);
        publish_many(s, name, 8, NOW_MS);
    }
    for (uint32_t step = 0; step < 12; step++) {
        if (step < 2) set_one(s, "long", 2 - step, LONG_TTL_MS);
        store_trim(s, 0, NOW_MS);
        for (uint32_t i = 0; i < CHANNELS; i++) {
            uint64_t choice = dun_prng_range(&prng, 0, 9);
            (void)snprintf(name, sizeof name, "long:%u", i);
            if (choice == 0) fx_drop(s, 0, NOW_MS, name);
            if (choice > 6) fx_publish(s, 0, NOW_MS, name, "1");
        }
        store_check(s, 0);
    }
    assert_true(fx_stats(s).messages <= fx_stats(s).channels);
    store_destroy(s);
}

static void too_many_namespaces_change_nothing(void **state)
{
    (void)state;
    struct store_namespace list[DUN_NAMESPACES_MAX] = {0};
    struct store *s = fx_store();
    for (uint32_t i = 1; i < DUN_COUNT(list); i++)
        (void)snprintf(list[i].name, sizeof list[i].name, "n%u", i);
    assert_int_equal(store_set_namespaces(s, list, DUN_COUNT(list)), DUN_E_CONFIG);
    assert_int_equal(store_ns(s, dun_slice_str("a"))->history_size, 10);
    assert_null(store_ns(s, dun_slice_str("n1:a")));
    store_destroy(s);
}

static void what_is_evicted_last_stays_so_in_every_group(void **state)
{
    (void)state;
    struct store_namespace list[] = {fx_namespaces[0], fx_namespaces[4], fx_namespaces[1]};
    list[2].evicted_last = true;
    struct store_config config = fx_config();
    config.namespaces = list;
    config.namespace_count = DUN_COUNT(list);
    config.max_memory = 50000;
    for (uint32_t group = 0; group < config.group_count; group++) {
        struct store *s = fx_create(&config);
        fx_publish(s, group, NOW_MS, "one:a", "1");
        for (uint32_t i = 1; i <= 2000; i++) {
            if (i == 1000) set_one(s, "new", 5, LONG_TTL_MS);
            fx_publish(s, group, NOW_MS + i, "long:a", "1");
        }
        store_check(s, group);
        assert_int_equal(fx_read(s, group, "one:a", 0, 9), 1);
        assert_true(fx_stats(s).evicted > 1000 && fx_stats(s).evicted_last == 0);
        store_destroy(s);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_history_begins_with_the_next_message),
        cmocka_unit_test(a_shortened_history_shrinks_in_bounded_steps),
        cmocka_unit_test(a_history_that_drains_has_no_hole),
        cmocka_unit_test(channels_come_and_go_during_a_sweep),
        cmocka_unit_test(too_many_namespaces_change_nothing),
        cmocka_unit_test(what_is_evicted_last_stays_so_in_every_group),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
