/* Claims of transport/hub/cursor/conflate.h, and of the hub about last values. */
#include "newest.h"
#include "transport/hub/cursor/conflate.h"
#include "transport/hub/cursor/cursor.h"

static struct fx_client *subscriber(struct fx *f, const char *channel)
{
    struct fx_client *c = fx_ws(f, true);
    newest_subscribe(c, channel, "");
    fx_has(fx_text(c), "\"subscribe\"");
    return c;
}

static uint32_t count_messages(const char *text)
{
    uint32_t count = 0;
    for (; (text = strstr(text, "\"data\":")) != NULL; text++)
        count++;
    return count;
}

static void expect_only(struct fx_client *c, const char *message)
{
    const char *got = fx_text(c);
    fx_has(got, message);
    fx_lacks(got, "unsubscribe");
    assert_int_equal(count_messages(got), 1);
}

static void a_new_subscriber_gets_the_value_after_a_barrier(void **state)
{
    struct fx *f = newest_create();
    struct fx_client *c = fx_ws(f, true);
    (void)state;
    f->options.replicated = true;
    newest_publish(f, "value:a", "1");
    newest_subscribe(c, "value:a", "");
    assert_string_equal(fx_text(c), "");
    newest_publish(f, "value:a", "2"); /* another peer had acknowledged this one */
    newest_wait(f, HISTORY_MS);
    fx_barrier(f, DUN_OK);
    expect_only(c, "\"data\":2,\"offset\":2");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_gap_is_followed_by_the_value(void **state)
{
    struct fx *f = newest_create();
    struct fx_client *late = fx_ws(f, true), *alien = fx_ws(f, true), *level = fx_ws(f, true);
    (void)state;
    for (int i = 0; i < 9; i++)
        newest_publish(f, "value:a", "7");
    newest_wait(f, HISTORY_MS);
    newest_subscribe(late, "value:a", ",\"recover\":true,\"epoch\":\"abc\",\"offset\":2");
    const char *got = fx_text(late);
    fx_has(got, "\"from\":3,\"to\":8,\"reason\":\"expired\"");
    fx_has(got, "\"data\":7,\"offset\":9");
    newest_subscribe(alien, "value:a", ",\"recover\":true,\"epoch\":\"abb\",\"offset\":2");
    fx_barrier(f, DUN_OK);
    got = fx_text(alien);
    fx_has(got, "\"from\":1,\"to\":8,\"reason\":\"epoch_changed\"");
    fx_has(got, "\"data\":7,\"offset\":9");
    newest_subscribe(level, "value:a", ",\"recover\":true,\"epoch\":\"abc\",\"offset\":9");
    assert_int_equal(count_messages(fx_text(level)), 0);
    fx_client_destroy(late);
    fx_client_destroy(alien);
    fx_client_destroy(level);
    fx_destroy(f);
}

static void a_client_that_may_not_recover_still_gets_the_value(void **state)
{
    struct fx *f = newest_create();
    struct fx_client *c = fx_ws(f, true);
    (void)state;
    newest_publish(f, "plain:a", "1");
    newest_publish(f, "plain:a", "2");
    newest_subscribe(c, "plain:a", ",\"recover\":true,\"epoch\":\"abc\",\"offset\":1");
    const char *got = fx_text(c);
    fx_lacks(got, "gap");
    fx_has(got, "\"data\":2");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_filter_that_refuses_the_value_gets_no_older_message(void **state)
{
    struct fx *f = newest_create();
    struct fx_client *c = fx_ws(f, true);
    struct store_op op = {.type = STORE_OP_PUBLISH,
                          .publish = {.channel = dun_slice_str("plain:a"),
                                      .data = dun_slice_str("1"),
                                      .tags = dun_slice_str("{\"k\":\"v\"}")}};
    struct dun_blob *blob = fx_encode(&op);
    (void)state;
    store_msg_unref(fx_apply(f, blob, &(struct store_result){0}));
    dun_blob_unref(blob);
    newest_publish(f, "plain:a", "2");
    newest_subscribe(c, "plain:a", ",\"tf\":{\"key\":\"k\",\"cmp\":\"eq\",\"val\":\"v\"}");
    const char *got = fx_text(c);
    fx_has(got, "\"subscribe\"");
    assert_int_equal(count_messages(got), 0);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_client_without_positions_gets_the_value_of_a_new_era(void **state)
{
    const bool all[DUN_GROUPS_MAX] = {true, true, true, true};
    struct fx *f = newest_create();
    struct fx_client *c = subscriber(f, "plain:a");
    (void)state;
    newest_publish(f, "plain:a", "1");
    newest_publish(f, "plain:a", "2");
    assert_int_equal(count_messages(fx_text(c)), 2);
    for (uint32_t g = 0; g < FX_GROUPS; g++)
        store_reset(f->store, g);
    store_msg_unref(newest_log(f, "plain:a", "1"));
    fx_set_epoch(f, FX_EPOCH + 1);
    hub_resync(&f->hub, all);
    expect_only(c, "\"data\":1");
    fx_client_destroy(c);
    fx_destroy(f);
}

static void only_a_client_that_is_behind_skips_messages(void **state)
{
    struct fx *f = newest_create();
    struct fx_client *quick = subscriber(f, "slow:a"), *slow = subscriber(f, "slow:a");
    (void)state;
    session_set_blocked(&slow->s, true);
    for (int i = 0; i < 50; i++)
        newest_publish(f, "slow:a", "1");
    assert_int_equal(count_messages(fx_text(quick)), 50);
    assert_int_equal(slow->s.out_bytes, 0);
    session_set_blocked(&slow->s, false);
    expect_only(slow, "\"offset\":50");
    assert_int_equal(counter_get(&f->hub.counters, COUNTER_CONFLATED), 1);
    fx_client_destroy(quick);
    fx_client_destroy(slow);
    fx_destroy(f);
}

static void a_gap_is_told_only_if_the_newest_is_gone(void **state)
{
    struct fx *f = newest_create();
    struct fx_client *c = fx_ws(f, true), *late = fx_ws(f, true);
    (void)state;
    for (int i = 0; i < 5; i++)
        newest_publish(f, "slow:a", "1");
    newest_subscribe(c, "slow:a", ",\"recover\":true,\"epoch\":\"abc\",\"offset\":1");
    const char *got = fx_text(c);
    fx_has(got, "\"recovered\":true");
    fx_has(got, "\"sparse\":true");
    fx_has(got, "\"data\":1,\"offset\":5");
    newest_wait(f, HISTORY_MS);
    newest_subscribe(late, "slow:a", ",\"recover\":true,\"epoch\":\"abc\",\"offset\":1");
    fx_has(fx_text(late), "\"from\":2,\"to\":5,\"reason\":\"expired\"");
    fx_client_destroy(c);
    fx_client_destroy(late);
    fx_destroy(f);
}

static void an_interval_passes_the_first_at_once_and_encodes_the_newest_once(void **state)
{
    struct fx *f = newest_create();
    struct fx_client *a = subscriber(f, "timed:a"), *b = subscriber(f, "timed:a");
    (void)state;
    for (int i = 0; i < 20; i++)
        newest_publish(f, "timed:a", "1");
    expect_only(a, "\"offset\":1,");
    assert_int_equal(newest_wait(f, INTERVAL_MS - 1), 1000);
    assert_string_equal(fx_text(a), "");
    uint64_t encoded = f->hub.encoded;
    assert_int_equal(newest_wait(f, 1), INTERVAL_MS * 1000);
    expect_only(a, "\"offset\":20,");
    assert_int_equal(count_messages(fx_text(b)), 2);
    assert_int_equal(f->hub.encoded, encoded + 1);
    assert_int_equal(newest_wait(f, INTERVAL_MS), 0);
    newest_publish(f, "timed:a", "1");
    expect_only(a, "\"offset\":21,");
    newest_publish(f, "timed:a", "1"); /* its window ends with the channel */
    fx_client_destroy(a);
    fx_client_destroy(b);
    assert_int_equal(newest_wait(f, 1), 0);
    fx_destroy(f);
}

static void busy_channels_on_a_slow_link_take_turns(void **state)
{
    enum { CHANNELS = 12, ROUNDS = 12 };
    static char large[CONFLATE_UNSENT_MAX / 2];
    char name[32];
    struct fx *f = newest_create();
    struct fx_client *c = fx_ws(f, true);
    (void)state;
    memset(large, '1', sizeof large - 1);
    for (int i = 0; i < CHANNELS; i++) {
        snprintf(name, sizeof name, "slow:%d", i);
        newest_subscribe(c, name, "");
    }
    fx_text(c);
    for (int round = 0; round < ROUNDS; round++) {
        session_set_blocked(&c->s, true);
        for (int i = 0; i < CHANNELS; i++) {
            snprintf(name, sizeof name, "slow:%d", i);
            newest_publish(f, name, large);
        }
        session_set_blocked(&c->s, false);
        hub_pump(&f->hub);
        assert_true(c->s.out_bytes < 2 * CONFLATE_UNSENT_MAX);
        session_set_blocked(&c->s, true);
        fx_pull(c);
    }
    const char *got = fx_text(c);
    for (int i = 0; i < CHANNELS; i++) {
        snprintf(name, sizeof name, "\"slow:%d\"", i);
        fx_has(got, name);
    }
    fx_client_destroy(c);
    fx_destroy(f);
}

static void a_reload_changes_what_a_subscriber_is_owed(void **state)
{
    struct fx *f = newest_create();
    struct fx_client *c = subscriber(f, "a");
    const struct sub *sub = sub_first(&c->s);
    struct hub_namespace changed[DUN_COUNT(newest_namespaces)];
    struct hub_options options = f->options;
    (void)state;
    options.namespaces = memcpy(changed, newest_namespaces, sizeof changed);
    changed[0].last_value = true;
    changed[0].force_recovery_mode = 1;
    hub_set_options(&f->hub, &options);
    assert_true(sub->owed.value && sub->owed.newest);
    hub_set_options(&f->hub, &f->options);
    assert_false(sub->owed.value || sub->owed.newest);
    fx_client_destroy(c);
    fx_destroy(f);
}

static void an_unknown_position_is_a_gap_except_in_cache_mode(void **state)
{
    static const char *const cases[][2] = {{",\"recover\":true,\"epoch\":\"abb\",\"offset\":2",
                                            "\"to\":2,\"reason\":\"epoch_changed\""},
                                           {",\"recover\":true,\"epoch\":\"abc\",\"offset\":4",
                                            "\"to\":2,\"reason\":\"unknown_position\""}};
    (void)state;
    for (uint32_t i = 0; i < 2 * DUN_COUNT(cases); i++) {
        bool cache = i % 2 == 1;
        struct fx *f = newest_create();
        struct hub_namespace changed[DUN_COUNT(newest_namespaces)];
        f->options.namespaces = memcpy(changed, newest_namespaces, sizeof changed);
        changed[hub_ns(&f->hub, dun_slice_str("both:a")) - changed].force_recovery_mode = cache;
        struct fx_client *c = fx_ws(f, true);
        for (int k = 0; k < 3; k++)
            newest_publish(f, "both:a", "7");
        newest_subscribe(c, "both:a", cases[i / 2][0]);
        fx_barrier(f, DUN_OK);
        const char *got = fx_text(c);
        fx_has(got, cache ? "\"recovered\":true" : cases[i / 2][1]);
        fx_has(got, "\"data\":7,\"offset\":3");
        assert_int_equal(count_messages(got), 1);
        fx_client_destroy(c);
        fx_destroy(f);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_reload_changes_what_a_subscriber_is_owed),
        cmocka_unit_test(a_new_subscriber_gets_the_value_after_a_barrier),
        cmocka_unit_test(a_gap_is_followed_by_the_value),
        cmocka_unit_test(a_client_that_may_not_recover_still_gets_the_value),
        cmocka_unit_test(a_filter_that_refuses_the_value_gets_no_older_message),
        cmocka_unit_test(a_client_without_positions_gets_the_value_of_a_new_era),
        cmocka_unit_test(only_a_client_that_is_behind_skips_messages),
        cmocka_unit_test(a_gap_is_told_only_if_the_newest_is_gone),
        cmocka_unit_test(an_interval_passes_the_first_at_once_and_encodes_the_newest_once),
        cmocka_unit_test(busy_channels_on_a_slow_link_take_turns),
        cmocka_unit_test(an_unknown_position_is_a_gap_except_in_cache_mode),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
