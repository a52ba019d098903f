/* The channels that an edge has open. */
#include "tests/unit/cluster/edge/session.h"

enum { LINGER_MS = 30000 };

static void users_share_one_cursor_and_each_gets_the_position(void **state)
{
    (void)state;
    commit("a", 3);
    open_channel("a", 1);
    open_channel("a", 2);
    EXPECT(up(), "OPEN a 0:0");
    assert_false(edge_client_is_loaded(edge.client));
    EXPECT(down(), "POSITION 7:3");
    EXPECT(effects(&edge), "reply 1 at 7:3, reply 2 at 7:3");
    assert_true(edge_client_is_loaded(edge.client));
    open_channel("a", 3);
    EXPECT(effects(&edge), "reply 3 at 7:3");
    EXPECT(up(), "");
}

static void a_user_that_has_gone_gets_no_reply(void **state)
{
    (void)state;
    for (uint64_t cookie = 1; cookie <= 3; cookie++)
        open_channel("a", cookie);
    edge_client_close(edge.client, S("a"), 2);
    edge_client_close(edge.client, S("unknown"), 1);
    (void)round_trip();
    EXPECT(effects(&edge), "reply 1 at 7:0, reply 3 at 7:0");
}

static void messages_enter_the_cache_unless_they_have_no_position(void **state)
{
    (void)state;
    commit("a", 1);
    load_channel("a");
    commit("a", 1);
    commit_unlogged("a", "u");
    commit("a", 1);
    (void)down();
    EXPECT(effects(&edge), "commit a 2 m, commit a 0 u, commit a 3 m");
    assert_int_equal(fx_read(edge.host.store, group_of("a"), "a", 1, 10), 2);
    assert_true(cached("a").partial); /* only the voter can say whether message 1 is gone */
}

static void an_unused_channel_lingers_and_a_new_user_keeps_it(void **state)
{
    (void)state;
    load_channel("a");
    load_channel("b");
    edge_client_close(edge.client, S("a"), EDGE_COOKIE_NONE);
    edge_client_close(edge.client, S("b"), EDGE_COOKIE_NONE);
    edge_client_close(edge.client, S("b"), EDGE_COOKIE_NONE); /* one too many has no effect */
    run(LINGER_MS - 100);
    assert_int_equal(status_of(&edge).channels, 2);
    open_channel("b", EDGE_COOKIE_NONE);
    tick(100);
    commit("a", 1);
    EXPECT(down(), "MESSAGE 1"); /* it crosses the CLOSE */
    EXPECT(effects(&edge), "");
    EXPECT(up(), "CLOSE");
    assert_int_equal(cached("a").epoch, 0);
    assert_int_equal(cached("b").epoch, EPOCH);
    assert_int_equal(status_of(&near).cursors, 1);
}

static void a_channel_that_this_session_has_not_named_is_closed_silently(void **state)
{
    (void)state;
    load_channel("a");
    lose_near();
    open_channel("b", 1);
    edge_client_close_all(edge.client);
    EXPECT(effects(&edge), "reply 1 at 0:0");
    EXPECT(up(), "RESUMED");
    assert_int_equal(status_of(&edge).channels, 0);
}

static void a_jump_empties_the_cache_and_makes_subscribers_compare(void **state)
{
    (void)state;
    load_channel("a");
    commit("a", 2);
    (void)down();
    (void)effects(&edge);
    assert_int_equal(forge_down(FRAME(POSITION, .id = 1, .epoch = EPOCH, .seq = 9, .floor = 9,
                                      .flags = EDGE_FLAG_EVICTED)),
                     DUN_OK);
    EXPECT(effects(&edge), "resync");
    struct store_position pos = cached("a");
    assert_true(pos.seq == 9 && pos.first_seq == 10 && pos.evicted && !pos.partial);
}

static void what_a_voter_tells_of_a_feed_lasts_for_the_epoch(void **state)
{
    (void)state;
    load_channel("a");
    assert_int_equal(forge_down(FRAME(POSITION, .id = 1, .epoch = 8, .seq = 5, .last = 4, .op = 20,
                                      .flags = EDGE_FLAG_UNREAD)),
                     DUN_OK);
    assert_int_equal(forge_down(FRAME(POSITION, .id = 1, .epoch = 8, .seq = 6)), DUN_OK);
    struct store_position pos = cached("a");
    assert_true(pos.moved_seq == 4 && pos.end_seq == 20 && pos.stray_seq == 0);
    assert_int_equal(edge_channel_find(edge.client, 1)->op, 0);
    assert_int_equal(
        forge_down(FRAME(POSITION, .id = 1, .epoch = 9, .seq = 5, .last = 4, .era = 8, .after = 2)),
        DUN_OK);
    pos = cached("a");
    assert_true(pos.moved_seq == 0 && pos.end_seq == 0);
    assert_true(pos.stray_seq == 4 && pos.guess_epoch == 8 && pos.guess_from == 2);
}

static uint64_t epoch_for_reader_in(uint64_t epoch)
{
    return store_cache_position_in(edge.host.store, group_of("a"), S("a"), epoch).epoch;
}

static void a_channel_without_a_message_may_be_in_the_logs_that_the_voter_accepts(void **state)
{
    (void)state;
    load_channel("a");
    for (uint64_t i = 0; i <= STORE_OTHER_LOGS_MAX; i++) {
        read_range("a", (struct log_range){.epoch = 20 + i}, i);
        (void)up();
        assert_int_equal(epoch_for_reader_in(20 + i), EPOCH);
        assert_int_equal(forge_down(FRAME(PAGE, .request = 2 + i, .id = 1, .epoch = 20 + i)),
                         DUN_OK);
        assert_int_equal(epoch_for_reader_in(20 + i), i < STORE_OTHER_LOGS_MAX ? 20 + i : EPOCH);
    }
    assert_int_equal(forge_down(FRAME(MESSAGE, .id = 1, .epoch = EPOCH, .seq = 1)), DUN_OK);
    assert_int_equal(epoch_for_reader_in(20), EPOCH);
}

static void a_message_that_does_not_follow_the_cache_is_malformed(void **state)
{
    (void)state;
    const struct edge_frame t[] = {
        {.type = EDGE_F_MESSAGE, .id = 1, .epoch = EPOCH, .after = 3, .seq = 4},
        {.type = EDGE_F_MESSAGE, .id = 1, .epoch = EPOCH, .after = 1, .seq = 3},
        {.type = EDGE_F_MESSAGE, .id = 1, .epoch = EPOCH, .after = 2, .seq = 2},
        {.type = EDGE_F_MESSAGE, .id = 1, .epoch = EPOCH + 1, .after = 2, .seq = 3},
        {.type = EDGE_F_MESSAGE, .id = 2}, /* before the channel's position */
        {.type = EDGE_F_POSITION, .id = 1, .seq = 5}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        commit("a", 2);
        load_channel("a");
        open_channel("b", 1);
        assert_int_equal(forge_down(&t[i]), DUN_E_MALFORMED);
        assert_null(strstr(effects(&edge), "commit"));
        assert_true(cached("a").epoch == EPOCH && cached("a").seq == 2);
        story_restart();
    }
}

static void many_channels_are_named_a_window_at_a_time(void **state)
{
    (void)state;
    enum { COUNT = 1500 };
    char name[DUN_CHANNEL_MAX + 1];
    for (uint32_t i = 0; i < COUNT; i++) {
        (void)snprintf(name, sizeof name, "%0250u", i);
        open_channel(name, EDGE_COOKIE_NONE);
    }
    lose_near();
    uint32_t named = occurrences(up(), "OPEN");
    assert_in_range(named, 1, COUNT - 1);
    EXPECT(up(), "");
    for (uint32_t round = 0; round < COUNT && !edge.client->resumed; round++) {
        (void)down();
        named += occurrences(up(), "OPEN");
    }
    assert_true(edge.client->resumed);
    assert_int_equal(named, COUNT);
}

static void channels_are_charged_to_the_voters_store_and_refused_beyond_half_of_it(void **state)
{
    (void)state;
    enum { MEMORY = 4 << 20, COST = EDGE_CURSOR_BYTES + 250 };
    char name[DUN_CHANNEL_MAX + 1];
    uint32_t count = 0;
    (void)story_end(NULL);
    start_hosts(MEMORY);
    commit_at(&near, "long:a", bulky(), 60);
    do
        (void)snprintf(name, sizeof name, "%0250u", count++);
    while (edge_client_open(edge.client, S(name), EDGE_COOKIE_NONE) == DUN_OK);
    run(2000);
    assert_int_equal(status_of(&near).cursors, MEMORY / 2 / COST);
    assert_in_range(fx_stats(near.host.store).bytes, MEMORY / 8, MEMORY / 2);
}

static void a_subscribe_passes_a_burst_and_abandoned_channels_are_never_opened(void **state)
{
    (void)state;
    enum { COUNT = 3000 };
    char name[DUN_CHANNEL_MAX + 1];
    for (uint32_t i = 0; i < COUNT; i++) {
        (void)snprintf(name, sizeof name, "%0250u", i);
        open_channel(name, i);
    }
    open_channel("a", COUNT);
    assert_int_equal(occurrences(up(), "OPEN a"), 1);
    for (uint32_t i = 0; i < COUNT; i++) {
        (void)snprintf(name, sizeof name, "%0250u", i);
        edge_client_close(edge.client, S(name), i);
    }
    (void)down();
    EXPECT(up(), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(users_share_one_cursor_and_each_gets_the_position),
        STORY(a_user_that_has_gone_gets_no_reply),
        STORY(messages_enter_the_cache_unless_they_have_no_position),
        STORY(an_unused_channel_lingers_and_a_new_user_keeps_it),
        STORY(a_channel_that_this_session_has_not_named_is_closed_silently),
        STORY(a_jump_empties_the_cache_and_makes_subscribers_compare),
        STORY(what_a_voter_tells_of_a_feed_lasts_for_the_epoch),
        STORY(a_channel_without_a_message_may_be_in_the_logs_that_the_voter_accepts),
        STORY(a_message_that_does_not_follow_the_cache_is_malformed),
        STORY(many_channels_are_named_a_window_at_a_time),
        STORY(channels_are_charged_to_the_voters_store_and_refused_beyond_half_of_it),
        STORY(a_subscribe_passes_a_burst_and_abandoned_channels_are_never_opened),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
