/* Claims of store/retention/evict.h: whoever fills the memory loses history first. */
#include "tests/unit/store/fixture.h"

enum { BUDGET = 1 << 20, HOUR = 3600000, GROUPS = 4 };
enum { DEFAULT, FLOOD, CHAT, TREE, RPC };

static const struct store_namespace namespaces[] = {
    [DEFAULT] = {.name = "", .history_size = 100000, .history_ttl_ms = HOUR},
    [FLOOD] = {.name = "flood", .history_size = 100000, .history_ttl_ms = HOUR},
    [CHAT] = {.name = "chat", .history_size = 1000, .history_ttl_ms = HOUR},
    [TREE] = {.name = "@tree", .history_size = 1, .history_ttl_ms = HOUR},
    [RPC] = {.name = "@rpc"}};

static uint64_t now_ms = 1000;

static struct store *create(uint64_t max_memory)
{
    struct store_config c = fx_config();
    c.namespaces = namespaces;
    c.namespace_count = DUN_COUNT(namespaces);
    c.max_memory = max_memory;
    return fx_create(&c);
}

static uint32_t group_of(const char *channel)
{
    return store_group_of(dun_slice_str(channel), GROUPS);
}

/* Publishes @count messages of @bytes, in turn to @prefix0 and the next @channels - 1. */
static void fill(struct store *s, const char *prefix, uint32_t channels, uint32_t count,
                 size_t bytes)
{
    char name[32], *data = memset(dun_calloc(1, bytes + 1), '1', bytes);
    for (uint32_t i = 0; i < count; i++) {
        snprintf(name, sizeof name, "%s%u", prefix, i % channels);
        fx_publish(s, group_of(name), now_ms++, name, data);
    }
    dun_free(data);
    fx_check(s, GROUPS);
}

static struct store_namespace_usage usage_of(const struct store *s, uint32_t ns)
{
    struct store_usage usage;
    store_usage(s, &usage);
    return usage.at[ns];
}

static uint64_t kept(const struct store *s, const char *channel)
{
    struct store_position p = fx_position(s, group_of(channel), channel);
    return p.seq + 1 - p.first_seq;
}

static void last_values_do_not_count_against_the_history_of_their_namespace(void **state)
{
    struct store *s = create(BUDGET);
    struct store_op op = {.type = STORE_OP_PUBLISH};
    char name[32];
    (void)state;
    for (uint32_t i = 0; fx_stats(s).state_bytes < BUDGET / 5; i++) {
        snprintf(name, sizeof name, "@tree:state/%u", i);
        fx_publish_op(&op, name, "1");
        op.publish.options.keep = true;
        (void)fx_apply(s, group_of(name), now_ms++, &op);
    }
    for (uint32_t round = 0; round < 10; round++) {
        fill(s, "@tree:command/", 1, 1, 100);
        fill(s, "", 1, 100, 1000);
        fill(s, "flood:", 1, 100, 1000);
        fill(s, "chat:", 1, 100, 1000);
        assert_int_not_equal(kept(s, "@tree:command/0"), 0);
    }
    store_destroy(s);
}

static void namespaces_that_flood_share_what_a_quiet_one_leaves(void **state)
{
    struct store *s = create(BUDGET);
    (void)state;
    fill(s, "chat:", 2, 200, 1000);
    fill(s, "flood:", 10, 5000, 1000);
    fill(s, "c", 1, 20000, 100);
    assert_int_equal(usage_of(s, CHAT).messages, 200);
    uint64_t half = (BUDGET - usage_of(s, CHAT).bytes) / 2;
    assert_in_range(usage_of(s, FLOOD).bytes, half - half / 20, half + half / 20);
    assert_in_range(usage_of(s, DEFAULT).bytes, half - half / 20, half + half / 20);
    fx_trim(s, now_ms);
    assert_int_equal(usage_of(s, CHAT).reach_ms, 25200);
    assert_int_equal(usage_of(s, DEFAULT).reach_ms, usage_of(s, DEFAULT).messages);
    store_destroy(s);
}

static void what_no_setting_keeps_evicts_nothing(void **state)
{
    static const struct {
        const char *prefix;
        uint32_t channels;
    } t[] = {{"@rpc:reply/", 20000}, {"unknown:", 20000}, {"@tree:", 3}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct store *s = create(BUDGET);
        fill(s, "chat:", 2, 800, 1000);
        fill(s, t[i].prefix, t[i].channels, 20000, 100);
        assert_int_equal(usage_of(s, CHAT).messages, 800);
        assert_int_equal(fx_stats(s).evicted, 0);
        store_destroy(s);
    }
}

static void telemetry_does_not_evict_a_quiet_channel_beside_it(void **state)
{
    static const struct {
        uint32_t devices, bytes, commands;
    } t[] = {{1, 30000, 16}, {20, 1000, 16}, {130, 1000, 4}, {600, 1000, 1}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct store *s = create(BUDGET);
        fill(s, "command", 20, 20 * t[i].commands, 50);
        fill(s, "telemetry", t[i].devices, 10 * BUDGET / t[i].bytes, t[i].bytes);
        assert_int_equal(kept(s, "command0"), t[i].commands);
        assert_true(fx_stats(s).bytes <= BUDGET);
        store_destroy(s);
    }
}

static void quiet_channels_leave_a_busy_one_room_to_recover(void **state)
{
    struct store *s = create(BUDGET);
    (void)state;
    fill(s, "user", 1000, 1000, 1000);
    fill(s, "busy", 1, 5000, 1000);
    assert_in_range(kept(s, "busy0"), 200, 250);
    assert_int_equal(kept(s, "user0"), 0);
    assert_int_equal(kept(s, "user999"), 1);
    store_destroy(s);
}

static void a_namespace_keeps_to_its_own_limit_also_after_a_reload(void **state)
{
    struct store *s = create(FX_BIG);
    struct store_namespace limited[] = {namespaces[DEFAULT], namespaces[FLOOD]};
    (void)state;
    fill(s, "chat:", 2, 2000, 1000);
    fill(s, "flood:", 10, 5000, 1000);
    limited[1].max_memory = BUDGET;
    assert_int_equal(store_set_namespaces(s, limited, 2), DUN_OK);
    fx_trim(s, now_ms);
    for (int i = 0; i < 3; i++) {
        assert_in_range(usage_of(s, FLOOD).bytes, BUDGET - BUDGET / 50, BUDGET);
        fill(s, "flood:", 10, 700, 1000);
    }
    assert_int_equal(usage_of(s, CHAT).messages, 2000);
    assert_int_equal(usage_of(s, FLOOD).limited, fx_stats(s).evicted);
    store_destroy(s);
}

static void emptied_channels_do_not_use_up_a_lowered_limit(void **state)
{
    struct store *s = create(FX_BIG);
    struct store_namespace limited[] = {namespaces[DEFAULT], namespaces[FLOOD]};
    (void)state;
    fill(s, "flood:", 10000, 10000, 200);
    limited[1].max_memory = BUDGET;
    assert_int_equal(store_set_namespaces(s, limited, 2), DUN_OK);
    fx_trim(s, now_ms);
    assert_in_range(usage_of(s, FLOOD).messages, 2000, 2400);
    store_destroy(s);
}

static void last_values_leave_the_history_half_of_a_limit(void **state)
{
    struct store *s = create(FX_BIG);
    struct store_namespace limited[] = {namespaces[DEFAULT], namespaces[FLOOD]};
    struct store_op op;
    char name[32];
    (void)state;
    limited[1].max_memory = BUDGET;
    assert_int_equal(store_set_namespaces(s, limited, 2), DUN_OK);
    for (uint32_t i = 0; i < 10000; i++) {
        snprintf(name, sizeof name, "flood:value%u", i);
        fx_publish_op(&op, name, "1");
        op.publish.options.keep = true;
        fx_apply(s, group_of(name), now_ms++, &op);
    }
    fill(s, "flood:", 1, 100, 200);
    assert_true(usage_of(s, FLOOD).bytes > BUDGET);
    assert_int_equal(kept(s, "flood:0"), 100);
    store_destroy(s);
}

static void a_copy_into_a_smaller_store_evicts_in_the_same_order(void **state)
{
    struct store *large = create(FX_BIG), *small = create(BUDGET);
    (void)state;
    fill(large, "chat:", 20, 100, 1000);
    fill(large, "command", 1, 3, 50);
    fill(large, "telemetry", 20, 10000, 1000);
    for (uint32_t group = 0; group < GROUPS; group++) {
        struct dun_buf b = fx_snapshot(large, group);
        assert_int_equal(fx_restore(small, group, dun_buf_view(&b)), DUN_OK);
        dun_buf_deinit(&b);
    }
    fx_check(small, GROUPS);
    assert_int_equal(usage_of(small, CHAT).messages, 100);
    assert_int_equal(kept(small, "command0"), 3);
    store_destroy(large);
    store_destroy(small);
}

static void groups_that_are_copied_together_evict_by_age(void **state)
{
    struct store *large = create(FX_BIG), *small = create(BUDGET);
    struct store_stream_in *in[2];
    (void)state;
    fill(large, "flood:", 1, 800, 1000);
    fill(large, "flood:newer", 1, 800, 1000);
    uint32_t groups[] = {group_of("flood:0"), group_of("flood:newer0")};
    assert_int_not_equal(groups[0], groups[1]);
    for (size_t i = 0; i < 2; i++) {
        struct dun_buf b = fx_snapshot(large, groups[i]);
        in[i] = store_stream_in_create(small);
        assert_int_equal(store_stream_in_add(in[i], dun_buf_view(&b)), DUN_OK);
        dun_buf_deinit(&b);
    }
    for (size_t i = 0; i < 2; i++)
        store_stream_in_install(in[i], groups[i]);
    assert_int_equal(kept(small, "flood:newer0"), 800);
    assert_in_range(kept(small, "flood:0"), 16, 200);
    store_destroy(large);
    store_destroy(small);
}

static void a_message_costs_little_beside_its_payload(void **state)
{
    enum { PAYLOAD = 206, COUNT = 1000 };
    struct store *s = create(FX_BIG);
    (void)state;
    fill(s, "flood:room-0", 1, COUNT, PAYLOAD);
    fill(s, "chat:room-", COUNT, COUNT, PAYLOAD);
    assert_in_range(usage_of(s, FLOOD).bytes / COUNT, PAYLOAD, 330);
    assert_in_range(usage_of(s, CHAT).bytes / COUNT, PAYLOAD, 456);
    store_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(last_values_do_not_count_against_the_history_of_their_namespace),
        cmocka_unit_test(namespaces_that_flood_share_what_a_quiet_one_leaves),
        cmocka_unit_test(what_no_setting_keeps_evicts_nothing),
        cmocka_unit_test(telemetry_does_not_evict_a_quiet_channel_beside_it),
        cmocka_unit_test(quiet_channels_leave_a_busy_one_room_to_recover),
        cmocka_unit_test(a_namespace_keeps_to_its_own_limit_also_after_a_reload),
        cmocka_unit_test(emptied_channels_do_not_use_up_a_lowered_limit),
        cmocka_unit_test(last_values_leave_the_history_half_of_a_limit),
        cmocka_unit_test(a_copy_into_a_smaller_store_evicts_in_the_same_order),
        cmocka_unit_test(groups_that_are_copied_together_evict_by_age),
        cmocka_unit_test(a_message_costs_little_beside_its_payload),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
