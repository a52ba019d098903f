/* How channels, pages and bus messages share an edge's link. */
#include "tests/unit/cluster/edge/session.h"

static void a_message_a_result_and_a_small_page_pass_every_backlog(void **state)
{
    (void)state;
    commit_at(&near, "long:old", bulky(), 20);
    load_channel("long:large");
    load_channel("long:many");
    load_channel("a");
    commit_at(&near, "long:large", bulky(), 20);
    commit_at(&near, "long:many", bulky() + strlen(bulky()) - 2000, 500);
    for (int i = 0; i < 20; i++)
        assert_int_equal(edge_server_cast(near.server, "e", S(bulky())), DUN_OK);
    read_range("long:old",
               (struct log_range){.last = 20, .count_max = 20, .bytes_max = EDGE_PAGE_BYTES_MAX},
               1);
    (void)round_trip();
    assert_true(publish("a", "p", 1));
    read_range("a", range_after(0), 2);
    (void)up();
    commit("a", 1);
    commit_request(&near, "a", EDGE_ORIGIN, 1);
    (void)down();
    (void)round_trip();
    const char *got = effects(&edge);
    assert_true(strstr(got, "commit a 1 m, outcome 1") != NULL && strstr(got, "page 2") != NULL);
    assert_true(session()->stream.window.sent < 8 * (uint64_t)EDGE_WINDOW_MIN); /* of 5 MB */
    for (int i = 0; i < 20; i++)
        (void)round_trip();
    got = effects(&edge);
    assert_true(strstr(got, "page 1 of 20") != NULL && occurrences(got, "cast") == 20);
    assert_true(cached("long:large").seq == 20 && cached("long:many").seq == 500);
}

static void a_result_does_not_overtake_the_parts_of_its_message(void **state)
{
    (void)state;
    load_channel("a");
    assert_true(publish("a", "p", 1));
    (void)up();
    commit_at(&near, "a", bulky(), 1);
    commit_request(&near, "a", EDGE_ORIGIN, 1);
    assert_non_null(strstr(down(), "PART"));
    EXPECT(effects(&edge), "");
    run(300);
    EXPECT(effects(&edge), "commit a 1 xxxxxxxxxxxxxxxx, outcome 1");
}

static void a_page_that_a_removal_has_overtaken_stays_out_of_the_cache(void **state)
{
    (void)state;
    char removal[STORE_INTERNAL_NAME_MAX] = {0};
    (void)store_internal_name(STORE_REMOVE_PREFIX, group_of("a"), GROUPS, removal);
    commit_at(&near, "a", bulky(), 5);
    load_channel("a");
    read_range("a", (struct log_range){.last = 5, .count_max = 5, .bytes_max = EDGE_PAGE_BYTES_MAX},
               1);
    (void)round_trip();
    commit_at(&near, removal, "a", 1);
    run(2000);
    EXPECT(effects(&edge), "page 1 of 5");
    assert_int_equal(cached("a").first_seq, 6);
}

static bool edge_lags(void)
{
    struct edge_health health;
    edge_client_health(edge.client, &health);
    return health.lags;
}

static void overload_for(uint64_t ms, const char *first, const char *second)
{
    for (uint64_t passed = 0; passed < ms; passed += 500) {
        commit_at(&near, first, bulky(), 3);
        commit_at(&near, second, bulky(), 3);
        session()->stream.window.bytes = 0; /* as on a narrow link */
        (void)down();
        tick(500);
        (void)up();
    }
}

static void lag_is_told_and_the_edge_lags_once_most_channels_do(void **state)
{
    (void)state;
    load_channel("none:a");
    load_channel("none:b");
    overload_for(15000, "none:a", "none:a");
    assert_true(status_of(&edge).channels_lagging == 1 && status_of(&edge).behind_ms > 9000);
    assert_false(edge_lags());
    assert_true(publish("none:a", "p", 1) && publish("none:b", "p", 2));
    assert_non_null(strstr(round_trip(), "REFUSE 1"));
    EXPECT(effects(&near), "forward 2 after 1");
    overload_for(15000, "none:a", "none:b");
    assert_true(edge_lags());
    run(EDGE_RECENT_MS + 500);
    assert_false(edge_lags());
}

static void a_backlog_takes_linear_work_in_bounded_steps(void **state)
{
    (void)state;
    enum { COUNT = 10000 };
    uint32_t sent = 0;
    load_channel("a");
    lose_near();
    for (uint32_t i = 0; i < COUNT; i++)
        commit_unlogged("a", "u");
    for (int i = 0; i < 100 && sent < COUNT; i++) {
        uint64_t before = far.host.work;
        sent += occurrences(round_trip(), "MESSAGE");
        assert_in_range(far.host.work - before, 0, 3 * EDGE_STEP_WORK);
    }
    assert_int_equal(sent, COUNT);
    assert_in_range(far.host.work, COUNT, 4 * COUNT);
}

static void a_message_that_ends_its_turn_is_followed_by_its_result(void **state)
{
    (void)state;
    load_channel("a");
    load_channel("b");
    assert_true(publish("a", "p", 1));
    (void)up();
    commit_at(&near, "a", bulky() + strlen(bulky()) - 9000, 1);
    commit_at(&near, "b", bulky() + strlen(bulky()) - 9000, 9);
    commit_request(&near, "a", EDGE_ORIGIN, 1);
    const char *frames = down();
    assert_ptr_equal(strstr(frames, "MESSAGE 1, RESULT 1"), frames);
}

static void an_unused_channel_does_not_keep_a_full_link_busy(void **state)
{
    (void)state;
    load_channel("none:a");
    overload_for(15000, "none:a", "none:a");
    assert_true(edge_lags());
    edge_client_close(edge.client, S("none:a"), EDGE_COOKIE_NONE);
    overload_for(3000, "none:a", "none:a");
    assert_true(!edge_lags() && status_of(&near).cursors == 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(a_message_a_result_and_a_small_page_pass_every_backlog),
        STORY(a_result_does_not_overtake_the_parts_of_its_message),
        STORY(a_page_that_a_removal_has_overtaken_stays_out_of_the_cache),
        STORY(lag_is_told_and_the_edge_lags_once_most_channels_do),
        STORY(a_backlog_takes_linear_work_in_bounded_steps),
        STORY(a_message_that_ends_its_turn_is_followed_by_its_result),
        STORY(an_unused_channel_does_not_keep_a_full_link_busy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
