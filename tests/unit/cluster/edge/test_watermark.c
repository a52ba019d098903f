/* Watermarks: what a voter sends, and what its edge makes of them. */
#include "tests/unit/cluster/edge/session.h"

#include "cluster/format.h"

#define WORKER "@t:" STORE_SESSION_BRANCH "1"

enum { DELAY_MS = 100 };

static uint64_t watermark(void)
{
    return store_watermark(edge.host.store, group_of(WORKER));
}

/* The edge has the cursors 1 of "@t:a", 2 of "@t:b" and 3 of a worker. Its watermark is 1. */
static void begin_watermarks(void)
{
    load_channel("@t:a");
    load_channel("@t:b");
    open_channel(WORKER, EDGE_COOKIE_NONE);
    EXPECT(round_trip(), "POSITION 7:1 floor 1, WATERMARK @t: 7:1");
    EXPECT(effects(&edge), "watermark 7:1");
}

/* "@t:a" has the offsets 2 to 9, which fill the window twice. "@t:b" has 10. */
static void flood_until_excluded(void)
{
    begin_watermarks();
    commit_at(&near, "@t:a", quarter(), 8);
    commit_at(&near, "@t:b", "m", 1);
    EXPECT(down(), "MESSAGE 2, MESSAGE 3, MESSAGE 10, MESSAGE 4, MESSAGE 5, WATERMARK @t: 7:5");
    (void)effects(&edge);
    pass(DELAY_MS - 1);
    edge_server_tick(near.server);
    EXPECT(down(), "");
    pass(1);
    edge_server_tick(near.server);
    EXPECT(down(), "LAG 1, WATERMARK @t: 7:10");
    EXPECT(effects(&edge), "lag of @t:a begins, watermark 7:10");
}

static void no_watermarks_without_a_session_channel(void **state)
{
    (void)state;
    load_channel("@t:a");
    commit("@t:a", 1);
    EXPECT(down(), "MESSAGE 2");
    assert_int_equal(watermark(), 0);
}

static void a_watermark_follows_messages_pages_and_heartbeats(void **state)
{
    (void)state;
    begin_watermarks();
    commit("@t:a", 1);
    commit("@t:b", 1);
    commit("@t:a", 1);
    EXPECT(down(), "MESSAGE 2, MESSAGE 4, MESSAGE 3, WATERMARK @t: 7:4");
    EXPECT(effects(&edge), "commit @t:a 2 m, commit @t:a 4 m, commit @t:b 3 m, watermark 7:4");
    commit("@t:other", 1);
    EXPECT(round_trip(), "");
    read_range("@t:other", range_after(1), 1);
    EXPECT(round_trip(), "PAGE 7:5 floor 5, WATERMARK @t: 7:5");
    commit("@t:other", 1);
    run(EDGE_BEAT_MS);
    assert_int_equal(watermark(), 6);
    (void)effects(&edge);
    run(EDGE_BEAT_MS);
    EXPECT(effects(&edge), "");
}

static void a_watermark_waits_for_the_last_part_of_a_message(void **state)
{
    (void)state;
    begin_watermarks();
    commit_at(&near, "@t:a", bulky(), 1);
    commit_at(&near, "@t:b", "m", 1);
    for ((void)down(); cached("@t:a").seq != 2; (void)round_trip())
        assert_int_equal(watermark(), 1);
    (void)round_trip();
    assert_int_equal(watermark(), 3);
}

static void a_cursor_that_was_busy_before_holds_the_first_watermark_back(void **state)
{
    (void)state;
    load_channel("@t:a");
    commit_at(&near, "@t:a", quarter(), 40);
    (void)down();
    open_channel(WORKER, EDGE_COOKIE_NONE);
    for (int i = 0; i < 20; i++) {
        (void)round_trip();
        assert_true(watermark() <= cached("@t:a").seq);
    }
    assert_int_equal(watermark(), 41);
}

static void a_slow_cursor_lags_until_it_has_caught_up(void **state)
{
    (void)state;
    flood_until_excluded();
    assert_true(cached("@t:a").lags && !cached("@t:b").lags);
    while (cached("@t:a").seq != 9) {
        assert_true(cached("@t:a").lags);
        (void)round_trip();
    }
    assert_false(cached("@t:a").lags);
    assert_int_equal(
        occurrences(effects(&edge), "commit @t:a 9 xxxxxxxxxxxxxxxx, lag of @t:a ends"), 1);
}

static void a_lagging_channel_can_be_closed(void **state)
{
    (void)state;
    flood_until_excluded();
    edge_client_close_all(edge.client);
    EXPECT(effects(&edge), "watermark 7:0");
    (void)round_trip();
    run(EDGE_BEAT_MS);
    assert_false(session()->watermarks.on);
    assert_int_equal(watermark(), 0);
}

static void channels_lag_until_a_new_voter_has_reached_the_watermark(void **state)
{
    (void)state;
    flood_until_excluded();
    commit_at(&far, "@t:a", "m", 5);
    lose_near();
    open_channel("@t:+", EDGE_COOKIE_NONE);
    run(2 * EDGE_BEAT_MS);
    assert_true(uses(&far));
    assert_int_equal(cached("@t:a").seq, 6);
    assert_true(cached("@t:a").lags && cached("@t:+").lags);
    assert_int_equal(watermark(), 10);
    commit_at(&far, "@t:a", "m", 3);
    commit_at(&far, "@t:b", "m", 1);
    commit_barrier(&far, "@t:b");
    run(EDGE_BEAT_MS);
    assert_false(cached("@t:a").lags || cached("@t:b").lags || cached("@t:+").lags);
    assert_int_equal(watermark(), 10);
}

static void watermarks_end_with_the_last_session_channel_and_begin_again(void **state)
{
    (void)state;
    begin_watermarks();
    edge_client_close(edge.client, S(WORKER), EDGE_COOKIE_NONE);
    run(31000);
    EXPECT(effects(&edge), "watermark 7:0");
    commit("@t:a", 1);
    EXPECT(down(), "MESSAGE 2");
    load_channel(WORKER);
    assert_int_equal(watermark(), 2);
}

static void a_new_epoch_restarts_the_watermark_before_its_messages(void **state)
{
    (void)state;
    begin_watermarks();
    commit("@t:a", 2);
    (void)down();
    (void)effects(&edge);
    (void)fx_epoch(near.host.store, group_of(WORKER), EPOCH + 1);
    edge_server_resync(near.server, group_of(WORKER));
    commit_at(&near, "@t:a", "m", 1);
    (void)down();
    EXPECT(effects(&edge), "watermark 7:0, watermark 8:1, resync, commit @t:a 4 m, resync, resync, "
                           "watermark 8:4");
}

static void a_watermark_needs_an_epoch_an_offset_and_a_root(void **state)
{
    (void)state;
    const struct edge_frame *frames[] = {FRAME(WATERMARK, .seq = 1, .channel = S("@t:")),
                                         FRAME(WATERMARK, .epoch = 1, .channel = S("@t:")),
                                         FRAME(WATERMARK, .epoch = 1, .seq = 1, .channel = S("t"))};
    for (size_t i = 0; i < DUN_COUNT(frames); i++) {
        assert_int_equal(forge_down(frames[i]), DUN_E_MALFORMED);
        story_restart();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(no_watermarks_without_a_session_channel),
        STORY(a_watermark_follows_messages_pages_and_heartbeats),
        STORY(a_watermark_waits_for_the_last_part_of_a_message),
        STORY(a_cursor_that_was_busy_before_holds_the_first_watermark_back),
        STORY(a_slow_cursor_lags_until_it_has_caught_up),
        STORY(a_lagging_channel_can_be_closed),
        STORY(channels_lag_until_a_new_voter_has_reached_the_watermark),
        STORY(watermarks_end_with_the_last_session_channel_and_begin_again),
        STORY(a_new_epoch_restarts_the_watermark_before_its_messages),
        STORY(a_watermark_needs_an_epoch_an_offset_and_a_root),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
