/* tests/unit/store/backlog/test_backlog.c: what ends an owed message, what does not, and who pays for it. */
#include "tests/unit/store/backlog/fixture.h"

enum { MEMORY = 1 << 20, FITTING = MEMORY / (BX_PAYLOAD + 150) };

static struct bx x;

static void start(struct store_namespace tree, uint64_t max_memory, const char *filter)
{
    x = (struct bx){.store = bx_store(tree, max_memory)};
    bx_attach(&x);
    bx_subscribe(&x, 1, filter, 1, 1);
}

static int stop(void **state)
{
    (void)state;
    store_check(x.store, 0);
    store_destroy(x.store);
    return 0;
}

static void expect(const char *pattern, uint32_t count, bool has_gap)
{
    struct owed_read read;
    owed_read(x.store, 0, pattern, 1, true, &read);
    assert_int_equal(read.count, count);
    assert_int_equal(read.gap_to != 0, has_gap);
}

static uint64_t lost(enum store_loss_cause cause)
{
    return bx_report(x.store).losses.count[cause];
}

static struct store_namespace_usage usage_of(uint32_t ns)
{
    struct store_usage usage;
    store_usage(x.store, &usage);
    return usage.at[ns];
}

static void messages_wait_for_the_last_subscriber_and_then_leave_nothing(void **state)
{
    (void)state;
    start(bx_tree(4), FX_BIG, "a/+");
    bx_subscribe(&x, 2, "a/+", 1, 1);
    bx_publish(&x, "@t:a/b", 1000, true);
    bx_drop(&x, "@t:a/b");
    bx_save(&x, 1, bx_head(&x));
    expect("@t:a/+", 1000, false);
    struct store_backlogs report = bx_report(x.store);
    assert_string_equal(report.largest[0].filter, "@t:a/+");
    assert_true(report.count == 1 && report.messages == 1000 && report.largest[0].subscribers == 2);
    bx_subscribe(&x, 2, "a/+", 0, 1);
    bx_wait(&x, 1000);
    assert_int_equal(bx_report(x.store).bytes, 0);
    assert_true(usage_of(1).bytes < BX_PAYLOAD);
}

static void a_share_is_owed_all_after_its_slowest_slot(void **state)
{
    (void)state;
    start(bx_tree(4), FX_BIG, "$share/g/jobs");
    bx_publish(&x, "@t:jobs", 50, true);
    for (uint64_t slot = 0; slot < SESSION_SLOTS; slot++) {
        bx_wait(&x, BX_AGED_MS);
        expect("@t:jobs", 50, false);
        bx_command(&x, (struct session_entry){.type = SESSION_SAVE_SLOT,
                                              .id = 1,
                                              .slot = slot,
                                              .lease = 1,
                                              .seq = bx_head(&x) - 7});
    }
    assert_int_equal(bx_report(x.store).messages, 7);
    bx_command(&x, (struct session_entry){.type = SESSION_UNSUBSCRIBE, .id = 1});
    assert_int_equal(bx_report(x.store).messages, 0);
}

static void history_size_does_not_limit_what_has_left_the_history(void **state)
{
    (void)state;
    start(bx_tree(4), FX_BIG, "a");
    bx_publish(&x, "@t:a", 10, true);
    bx_wait(&x, BX_AGED_MS);
    expect("@t:a", 10, false);
    bx_drop(&x, "@t:a");
    bx_publish(&x, "@t:a", 3, true);
    expect("@t:a", 13, false);
}

static void history_remove_ends_them_without_an_alarm(void **state)
{
    (void)state;
    start(bx_tree(4), FX_BIG, "#");
    bx_publish(&x, "@t:kept", 10, true);
    bx_publish(&x, "@t:dropped", 10, true);
    bx_publish(&x, "@t:busy", 10, true);
    bx_wait(&x, BX_AGED_MS);
    bx_drop(&x, "@t:dropped");
    bx_remove_history(&x, "@t:dropped");
    bx_remove_history(&x, "@t:busy");
    expect("@t:#", 10, true);
    assert_int_equal(bx_report(x.store).losses.last_filter[0], '\0');
}

static void they_expire_once_the_peer_knows_that_they_were_not_delivered(void **state)
{
    (void)state;
    start(bx_tree(4), FX_BIG, "a");
    bx_publish(&x, "@t:a", 10, true);
    store_set_current(x.store, false);
    store_trim(x.store, 0, x.now_ms + BX_TTL_MS);
    bx_save(&x, 1, bx_head(&x) - 3);
    store_set_current(x.store, true);
    bx_wait(&x, BX_TTL_MS);
    expect("@t:a", 0, true);
    assert_int_equal(lost(STORE_LOSS_TTL), 3);
}

static void the_largest_backlog_pays_for_the_limit_of_its_namespace(void **state)
{
    struct store_namespace tree = bx_tree(100);
    (void)state;
    tree.max_memory = MEMORY;
    start(tree, FX_BIG, "#");
    bx_subscribe(&x, 2, "cmd", 1, 1);
    bx_publish(&x, "@t:cmd", 200, true);
    bx_wait(&x, BX_AGED_MS);
    bx_publish(&x, "@t:flood", 3 * FITTING, true);
    expect("@t:cmd", 200, false);
    assert_in_range(usage_of(1).bytes, MEMORY - MEMORY / 10, MEMORY);
    assert_true(lost(STORE_LOSS_MEMORY) > FITTING);
}

static void a_flood_of_new_topics_leaves_commands_and_a_quarter_of_history(void **state)
{
    char name[32];
    (void)state;
    start(bx_tree(100), MEMORY, "#");
    bx_subscribe(&x, 2, "cmd", 1, 1);
    bx_publish(&x, "@t:cmd", 50, true);
    for (uint32_t i = 0; i < 8 * FITTING; i++) {
        snprintf(name, sizeof name, "@t:reply/%u", i);
        bx_publish(&x, name, 1, i > 4 * FITTING);
    }
    expect("@t:cmd", 50, false);
    assert_true(usage_of(1).messages > FITTING / 8);
}

static void no_publish_hands_much_of_the_history_over_to_backlogs(void **state)
{
    char name[32];
    (void)state;
    start(bx_tree(100), 8ULL * MEMORY, "#");
    for (uint32_t i = 0; lost(STORE_LOSS_MEMORY) == 0; i++) {
        uint64_t before = fx_stats(x.store).evicted;
        snprintf(name, sizeof name, "@t:meter/%u", i % 4000);
        bx_publish(&x, name, 1, true);
        assert_true(fx_stats(x.store).evicted - before < 1000);
        assert_true(fx_stats(x.store).bytes < 9ULL * MEMORY);
    }
    assert_true(fx_stats(x.store).evicted > 5000);
}

static void a_session_with_many_small_backlogs_loses_before_a_share_with_one(void **state)
{
    enum { FILTERS = 400 };
    char name[32];
    (void)state;
    start(bx_tree(100), MEMORY, "$share/g/cmd");
    bx_publish(&x, "@t:cmd", 50, true);
    for (uint32_t i = 0; i < 3 * FITTING; i++) {
        snprintf(name, sizeof name, "@t:meter/%u", i % FILTERS);
        if (i < FILTERS) bx_subscribe(&x, i + 2, name + 3, 1, bx_head(&x));
        bx_publish(&x, name, 1, true);
    }
    expect("@t:cmd", 50, false);
    assert_true(lost(STORE_LOSS_MEMORY) > FITTING);
}

static void a_loss_counts_once_and_not_after_the_message_has_expired(void **state)
{
    static const uint8_t expires_in_300_s[] = {0, 9, [10] = 44, 1, 0, 0};
    struct store_op op = {.type = STORE_OP_PUBLISH};
    (void)state;
    start(bx_tree(4), FX_BIG, "brief");
    bx_subscribe(&x, 2, "#", 1, 1);
    bx_subscribe(&x, 3, "+", 1, 1);
    fx_publish_op(&op, "@t:brief", "1");
    op.publish.tags = dun_slice(expires_in_300_s, sizeof expires_in_300_s);
    bx_apply(&x, &op);
    bx_publish(&x, "@t:lasting", 5, true);
    bx_wait(&x, BX_TTL_MS);
    expect("@t:brief", 0, false);
    assert_int_equal(lost(STORE_LOSS_TTL), 5);
}

static void a_backlog_within_its_fair_share_loses_nothing_to_another_namespace(void **state)
{
    (void)state;
    start(bx_tree(4), MEMORY, "jobs");
    bx_publish(&x, "@t:jobs", FITTING / 4, true);
    bx_wait(&x, BX_AGED_MS);
    bx_publish(&x, "chat", 2 * FITTING, true);
    assert_true(usage_of(0).evicted > 0);
    expect("@t:jobs", FITTING / 4, false);
}

static void a_backlog_leaves_another_namespace_its_fair_share(void **state)
{
    (void)state;
    start(bx_tree(4), MEMORY, "#");
    bx_subscribe(&x, 2, "jobs", 1, 1);
    bx_publish(&x, "@t:jobs", 40, true);
    for (uint32_t i = 0; i < FITTING / 10; i++) {
        bx_wait(&x, BX_AGED_MS);
        bx_publish(&x, "@t:flood", 20, true);
        bx_publish(&x, "chat", 4, true);
    }
    assert_int_equal(usage_of(0).evicted, 0);
    assert_true(lost(STORE_LOSS_MEMORY) > FITTING);
    expect("@t:jobs", 40, false);
}

static void a_stream_without_backlogs_leaves_the_history_to_tell_of_losses(void **state)
{
    (void)state;
    start(bx_tree(4), FX_BIG, "busy");
    bx_subscribe(&x, 2, "quiet", 1, 1);
    bx_publish(&x, "@t:quiet", 3, true);
    bx_publish(&x, "@t:busy", 10, true);
    bx_wait(&x, BX_AGED_MS);
    struct dun_buf snapshot = fx_old_snapshot(x.store, 0);
    assert_int_equal(fx_restore(x.store, 0, dun_buf_view(&snapshot)), DUN_OK);
    dun_buf_deinit(&snapshot);
    expect("@t:quiet", 3, false);
    bx_publish(&x, "@t:busy", 10, true);
    bx_wait(&x, BX_AGED_MS);
    expect("@t:busy", 14, true);
}

static void a_stream_tells_of_more_losses_than_fit_into_a_chunk(void **state)
{
    enum { FILTERS = 600 };
    char name[DUN_CHANNEL_MAX];
    (void)state;
    start(bx_tree(4), FX_BIG, "a");
    for (uint32_t i = 0; i < FILTERS; i++) {
        snprintf(name, sizeof name, "@t:%0240u", i);
        bx_subscribe(&x, i + 2, name + 3, 1, 1);
        bx_publish(&x, name, 1, true);
    }
    bx_wait(&x, BX_TTL_MS);
    struct dun_buf snapshot = fx_snapshot(x.store, 0);
    assert_int_equal(fx_restore(x.store, 0, dun_buf_view(&snapshot)), DUN_OK);
    dun_buf_deinit(&snapshot);
    for (uint32_t i = 0; i < FILTERS; i++) {
        snprintf(name, sizeof name, "@t:%0240u", i);
        expect(name, 0, true);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, stop)
    const struct CMUnitTest tests[] = {
        TEST(messages_wait_for_the_last_subscriber_and_then_leave_nothing),
        TEST(a_share_is_owed_all_after_its_slowest_slot),
        TEST(history_size_does_not_limit_what_has_left_the_history),
        TEST(history_remove_ends_them_without_an_alarm),
        TEST(they_expire_once_the_peer_knows_that_they_were_not_delivered),
        TEST(the_largest_backlog_pays_for_the_limit_of_its_namespace),
        TEST(a_flood_of_new_topics_leaves_commands_and_a_quarter_of_history),
        TEST(no_publish_hands_much_of_the_history_over_to_backlogs),
        TEST(a_session_with_many_small_backlogs_loses_before_a_share_with_one),
        TEST(a_loss_counts_once_and_not_after_the_message_has_expired),
        TEST(a_backlog_within_its_fair_share_loses_nothing_to_another_namespace),
        TEST(a_backlog_leaves_another_namespace_its_fair_share),
        TEST(a_stream_without_backlogs_leaves_the_history_to_tell_of_losses),
        TEST(a_stream_tells_of_more_losses_than_fit_into_a_chunk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
