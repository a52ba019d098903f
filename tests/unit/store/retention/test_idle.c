/* Claims of store/store.h about forgetting idle channels. */
#include "tests/unit/store/fixture.h"

#include "store/group.h"
#include "store/internal_channels.h"

/* Until the peers have had time to ask for holds, a group drops only as many channels as it can park. */
static struct store *after_asking_for_holds(struct store *s)
{
    s->groups[0].holds.since_ms = 1;
    return s;
}

static void only_channels_idle_beyond_their_namespace_are_named(void **state)
{
    (void)state;
    struct store *s = fx_store();
    struct store_op op;
    fx_publish(s, 0, 1000, "short:a", "1"); /* 5 s */
    fx_publish(s, 0, 1000, "b", "1");       /* 100 s */
    fx_publish(s, 0, 1000, "one:c", "1");   /* 30 days */
    fx_publish(s, 0, 3000, "short:d", "1");
    assert_false(store_idle(s, 0, 6000, &op));
    assert_true(store_idle(s, 0, 6001, &op));
    assert_int_equal(op.type, STORE_OP_DROP);
    assert_int_equal(op.request, 0);
    assert_int_equal(op.drop.count, 1);
    assert_true(dun_slice_is(op.drop.channels[0], "short:a"));
    fx_apply(s, 0, 6001, &op);
    assert_int_equal(fx_stats(s).channels, 3);
    assert_true(store_idle(s, 0, 101001, &op));
    assert_int_equal(op.drop.count, 2);
    fx_apply(s, 0, 101001, &op);
    assert_int_equal(fx_stats(s).channels, 1);
    assert_false(store_idle(s, 0, 200000, &op));
    assert_true(store_idle(s, 0, 1001 + 30ull * 24 * 3600 * 1000, &op));
    store_destroy(s);
}

static void the_generation_of_a_feed_is_never_dropped(void **state)
{
    (void)state;
    struct store *s = fx_store();
    struct store_op op;
    fx_publish(s, 0, 1000, STORE_GENERATION_PREFIX "topic", "0");
    assert_false(store_idle(s, 0, 2 * STORE_META_TTL_MS, &op));
    store_destroy(s);
}

static void a_publish_makes_a_channel_busy_again(void **state)
{
    (void)state;
    struct store *s = fx_store();
    struct store_op op;
    fx_publish(s, 0, 1000, "short:a", "1");
    fx_publish(s, 0, 1000, "short:b", "1");
    fx_publish(s, 0, 5000, "short:a", "2");
    assert_true(store_idle(s, 0, 6500, &op));
    assert_int_equal(op.drop.count, 1);
    assert_true(dun_slice_is(op.drop.channels[0], "short:b"));
    store_check(s, 0);
    store_destroy(s);
}

static void history_that_outlives_the_meta_ttl_keeps_its_channel(void **state)
{
    (void)state;
    static const struct store_namespace ns = {
        .history_size = 10, .history_ttl_ms = 50000, .history_meta_ttl_ms = 1000};
    struct store_config c = fx_config();
    c.namespaces = &ns;
    c.namespace_count = 1;
    struct store *s = fx_create(&c);
    struct store_op op;
    fx_publish(s, 0, 1000, "c", "1");
    assert_false(store_idle(s, 0, 51000, &op));
    assert_true(store_idle(s, 0, 51001, &op));
    store_destroy(s);
}

static void channels_that_stay_do_not_delay_those_that_go(void **state)
{
    (void)state;
    enum { KEPT = 3000, IDLE = 2000 };
    struct store *s = after_asking_for_holds(fx_store());
    struct store_op op;
    char name[24];
    for (int i = 0; i < KEPT; i++) {
        snprintf(name, sizeof name, "none:%d", i);
        fx_publish(s, 0, 1000, name, "1");
    }
    for (int i = 0; i < IDLE; i++) {
        snprintf(name, sizeof name, "short:%d", i);
        fx_publish(s, 0, 1000, name, "1");
    }
    int calls = 0;
    for (; fx_stats(s).channels > KEPT; calls++) {
        assert_true(calls < 40);
        if (store_idle(s, 0, 90000, &op)) fx_apply(s, 0, 90000, &op);
        store_check(s, 0);
    }
    assert_int_equal(calls, IDLE / STORE_DROP_MAX + 1);
    assert_int_equal(fx_position(s, 0, "none:0").seq, 1);
    store_destroy(s);
}

static void empty_channels_make_room_when_memory_is_short(void **state)
{
    (void)state;
    enum { FLOOD = 16000, HISTORY = 400 };
    struct store_config c = fx_config();
    c.max_memory = 9 << 19;
    struct store *s = after_asking_for_holds(fx_create(&c));
    struct store_op op;
    char name[24], data[1001];
    memset(data, '7', 1000);
    data[1000] = '\0';
    for (int i = 0; i < HISTORY; i++)
        fx_publish(s, 1, 1000, "long:used", data);
    assert_false(store_idle(s, 0, 60000, &op));
    uint64_t before = 0;
    for (uint64_t t = 0; t < 20; t++) { /* as the primary does, each second */
        for (int i = 0; i < FLOOD / 10; i++) {
            snprintf(name, sizeof name, "none:%d", (int)t * FLOOD / 10 + i);
            fx_publish(s, 0, 60000 + t * 1000, name, "1");
        }
        for (int i = 0; i < 12 && store_idle(s, 0, 60000 + t * 1000, &op); i++)
            fx_apply(s, 0, 60000 + t * 1000, &op);
        if (t == 9) before = fx_stats(s).channels;
        store_check(s, 0);
    }
    assert_int_equal(before, FLOOD + 1);
    assert_in_range(fx_stats(s).channels, FLOOD, 2 * FLOOD - 3000);
    assert_int_equal(fx_stats(s).evicted, 0);
    int known = 0; /* clients that return to a dropped channel have missed nothing */
    for (int i = 0; i < 2 * FLOOD; i++) {
        snprintf(name, sizeof name, "none:%d", i);
        known += fx_position(s, 0, name).seq == 1;
    }
    assert_in_range(known, 2 * FLOOD - FLOOD / 10, 2 * FLOOD);
    store_destroy(s);
}

static void a_pass_names_each_channel_once(void **state)
{
    enum { IDLE = 3 * STORE_DROP_MAX };
    struct store *s = after_asking_for_holds(fx_store());
    struct store_idle pass;
    struct store_op op;
    char name[24];
    int named = 0;
    (void)state;
    for (int i = 0; i <= IDLE; i++) {
        snprintf(name, sizeof name, "short:%d", i);
        fx_publish(s, 0, i < IDLE ? 1000 : 1001, name, "1");
    }
    store_idle_begin(&pass, s, 0, 90000, true);
    pass.unapplied = true; /* so the last one may have another publish in the log */
    while (store_idle_next(&pass, &op))
        for (uint32_t i = 0; i < op.drop.count; i++) {
            snprintf(name, sizeof name, "short:%d", named++);
            assert_true(dun_slice_is(op.drop.channels[i], name));
        }
    assert_int_equal(named, IDLE);
    store_destroy(s);
}

static void a_horizon_ends_at_the_oldest_message_that_the_peer_holds(void **state)
{
    enum { LONG = 4, CHANNELS = 500 };
    struct store_config c = fx_config();
    c.max_memory = 100000;
    struct store *s = fx_create(&c);
    struct store_idle pass;
    char name[24];
    (void)state;
    for (uint32_t i = 0; i < CHANNELS; i++) {
        snprintf(name, sizeof name, "long:%u", i);
        fx_publish(s, 0, 1000 + i, name, "1");
    }
    assert_in_range(fx_stats(s).evicted, 100, CHANNELS - 100);
    store_idle_begin(&pass, s, 0, 90000, true);
    assert_int_equal(pass.horizons[LONG].used_ms, 1000 + fx_stats(s).evicted);
    store_idle_begin(&pass, s, 0, 90000, false);
    assert_int_equal(pass.horizons[LONG].used_ms, 0);
    store_destroy(s);
}

static void a_drop_that_is_stamped_a_little_early_is_no_eviction(void **state)
{
    struct store *s = fx_store();
    (void)state;
    fx_publish(s, 0, 1000, "short:early", "1");
    fx_publish(s, 0, 1000, "short:due", "1");
    fx_drop(s, 0, 1500, "short:early");
    fx_drop(s, 0, 1990, "short:due");
    assert_true(fx_position(s, 0, "short:early").evicted);
    assert_false(fx_position(s, 0, "short:due").evicted);
    store_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_channels_idle_beyond_their_namespace_are_named),
        cmocka_unit_test(the_generation_of_a_feed_is_never_dropped),
        cmocka_unit_test(a_publish_makes_a_channel_busy_again),
        cmocka_unit_test(history_that_outlives_the_meta_ttl_keeps_its_channel),
        cmocka_unit_test(channels_that_stay_do_not_delay_those_that_go),
        cmocka_unit_test(empty_channels_make_room_when_memory_is_short),
        cmocka_unit_test(a_pass_names_each_channel_once),
        cmocka_unit_test(a_horizon_ends_at_the_oldest_message_that_the_peer_holds),
        cmocka_unit_test(a_drop_that_is_stamped_a_little_early_is_no_eviction),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
