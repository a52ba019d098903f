/* The messages of the last seconds, which a voter keeps for edges. */
#include "store/internal_channels.h"
#include "tests/unit/cluster/edge/session.h"

enum { RECENT_MS = 10000 };

static void a_channel_without_history_loses_nothing_in_a_move(void **state)
{
    (void)state;
    commit("none:a", 1);
    load_channel("none:a");
    lose_near();
    commit("none:a", 2);
    pass(RECENT_MS - 1);
    edge_server_flush(far.server);
    (void)round_trip();
    EXPECT(effects(&edge), "commit none:a 2 m, commit none:a 3 m");
}

static void messages_without_a_position_come_once_and_in_order_after_a_move(void **state)
{
    (void)state;
    commit_unlogged("a", "before");
    load_channel("a");
    commit_unlogged("a", "had");
    EXPECT(down(), "MESSAGE 0");
    lose_near();
    commit_unlogged("a", "x");
    commit("a", 1);
    commit_unlogged("a", "y");
    (void)round_trip();
    EXPECT(effects(&edge), "commit a 0 x, commit a 1 m, commit a 0 y");
}

static void recent_messages_end_after_ten_seconds_with_their_topic(void **state)
{
    (void)state;
    commit("a", 1);
    pass(1);
    commit("b", 1);
    pass(RECENT_MS - 1);
    (void)down();
    assert_null(edge_topic_find(near.server, S("a")));
    assert_non_null(edge_topic_find(near.server, S("b")));
    pass(1);
    (void)down();
    assert_true(status_of(&near).recent_bytes == 0 && near.server->topics.count == 0);
}

static void recent_messages_take_a_quarter_of_the_memory_at_most(void **state)
{
    (void)state;
    enum { MEMORY = 1 << 20 };
    (void)story_end(NULL);
    start_hosts(MEMORY);
    commit_at(&near, "none:a", bulky(), 20);
    commit_at(&near, "long:a", bulky(), 20);
    (void)down();
    uint64_t recent = status_of(&near).recent_bytes;
    assert_in_range(recent, MEMORY / 8, MEMORY / 4);
    assert_in_range(fx_stats(near.host.store).bytes, MEMORY / 2, MEMORY - recent);
}

static void a_slow_cursor_finds_in_the_log_what_is_no_longer_recent(void **state)
{
    (void)state;
    load_channel("a");
    commit_at(&near, "a", quarter(), 6);
    (void)down();
    pass(RECENT_MS);
    EXPECT(down(), "");
    assert_int_equal(status_of(&near).recent_bytes, 0);
    EXPECT(round_trip(), "MESSAGE 5, MESSAGE 6");
}

static void without_edges_nothing_is_kept(void **state)
{
    (void)state;
    edge_server_set(far.server, true, true, false, &(struct edge_state){0});
    commit("a", 1);
    assert_int_equal(status_of(&far).recent_bytes, 0);
    assert_int_not_equal(status_of(&near).recent_bytes, 0);
    edge_server_set(near.server, false, false, true, &(struct edge_state){0});
    assert_int_equal(status_of(&near).recent_bytes, 0);
}

static void a_removed_history_leaves_the_cache_too(void **state)
{
    (void)state;
    char removal[16] = STORE_REMOVE_PREFIX "a";
    while (group_of(removal) != group_of("a"))
        removal[strlen(removal) - 1]++;
    load_channel("a");
    commit("a", 2);
    (void)down();
    commit_at(&near, removal, "a", 1);
    EXPECT(down(), "GONE floor 2");
    assert_true(cached("a").first_seq == 3 && !cached("a").partial);
}

static void an_edge_is_told_once_that_it_missed_a_message_without_a_seq(void **state)
{
    (void)state;
    commit_unlogged("b", "had");
    load_channel("a");
    load_channel("b");
    lose_near();
    commit_unlogged("a", "lost");
    pass(RECENT_MS);
    (void)down();
    commit_unlogged("a", "kept");
    (void)round_trip();
    EXPECT(effects(&edge), "missed a, commit a 0 kept");
    edge_voter_restart(edge.client);
    EXPECT(round_trip(), "");
}

static void a_slow_cursor_is_told_too(void **state)
{
    (void)state;
    load_channel("a");
    for (int i = 0; i < 3; i++)
        commit_unlogged("a", bulky());
    (void)down();
    pass(RECENT_MS);
    (void)down();
    for (int i = 0; i < 5; i++)
        (void)round_trip();
    EXPECT(effects(&edge), "commit a 0 xxxxxxxxxxxxxxxx, missed a");
}

static void an_edge_that_was_taken_for_dead_is_told_too(void **state)
{
    (void)state;
    load_channel("a");
    lose_near();
    edge_server_set(far.server, true, true, false, &(struct edge_state){0});
    commit_unlogged("a", "lost");
    EXPECT(round_trip(), "MISSED");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(a_channel_without_history_loses_nothing_in_a_move),
        STORY(messages_without_a_position_come_once_and_in_order_after_a_move),
        STORY(recent_messages_end_after_ten_seconds_with_their_topic),
        STORY(recent_messages_take_a_quarter_of_the_memory_at_most),
        STORY(a_slow_cursor_finds_in_the_log_what_is_no_longer_recent),
        STORY(without_edges_nothing_is_kept),
        STORY(a_removed_history_leaves_the_cache_too),
        STORY(an_edge_is_told_once_that_it_missed_a_message_without_a_seq),
        STORY(a_slow_cursor_is_told_too),
        STORY(an_edge_that_was_taken_for_dead_is_told_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
