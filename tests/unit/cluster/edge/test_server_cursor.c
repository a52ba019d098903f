/* What a voter reads for an edge: cursors and pages. The model of feeds has the feeds' cases. */
#include "tests/unit/cluster/edge/session.h"

enum { RECENT_MS = 10000 };

/* The edge has "a" at @seq, and has lost `near`. */
static void leave_near_at(uint32_t seq)
{
    commit("a", seq);
    load_channel("a");
    lose_near();
}

static void forget_recent_messages(void)
{
    pass(RECENT_MS);
    edge_server_flush(far.server);
    assert_int_equal(status_of(&far).recent_bytes, 0);
}

static void a_new_cursor_begins_at_the_end_and_learns_the_floor(void **state)
{
    (void)state;
    commit("a", 12);
    open_channel("a", 1);
    EXPECT(round_trip(), "POSITION 7:12 floor 2");
    commit("a", 1);
    commit("b", 1);
    EXPECT(down(), "MESSAGE 13");
}

static void a_cursor_behind_the_recent_messages_reads_the_log(void **state)
{
    (void)state;
    leave_near_at(1);
    commit("a", 2);
    forget_recent_messages();
    commit("a", 1);
    EXPECT(round_trip(), "MESSAGE 2, MESSAGE 3, MESSAGE 4");
    EXPECT(effects(&far), ""); /* no barrier */
}

static void a_cursor_behind_the_log_jumps_to_its_beginning(void **state)
{
    (void)state;
    leave_near_at(1);
    commit("a", 13);
    forget_recent_messages();
    const char *frames = round_trip();
    assert_ptr_equal(strstr(frames, "POSITION 7:4 floor 4, MESSAGE 5, "), frames);
    assert_int_equal(occurrences(frames, "MESSAGE"), 10);
    assert_true(cached("a").seq == 14 && !cached("a").partial);
}

static void a_cursor_ahead_of_the_log_waits_for_a_barrier_and_gets_nothing_twice(void **state)
{
    (void)state;
    commit_at(&near, "a", "m", 2);
    leave_near_at(0);
    EXPECT(round_trip(), "");
    EXPECT(effects(&far), "barrier 1");
    commit_at(&far, "a", "m", 3);
    EXPECT(down(), "");
    commit_barrier(&far, "a");
    EXPECT(down(), "MESSAGE 3");
}

static void a_cursor_of_another_epoch_jumps_only_after_a_barrier(void **state)
{
    (void)state;
    leave_near_at(2);
    store_reset(far.host.store, group_of("a"));
    (void)fx_epoch(far.host.store, group_of("a"), EPOCH + 1);
    EXPECT(round_trip(), "");
    commit_barrier(&far, "a");
    EXPECT(down(), "POSITION 8:0");
    EXPECT(effects(&edge), "resync");
}

static void a_resync_brings_what_came_without_a_commit(void **state)
{
    (void)state;
    load_channel("a");
    (void)fx_publish(near.host.store, group_of("a"), START_MS, "a", "m"); /* as by a transfer */
    edge_server_resync(near.server, 1 - group_of("a"));
    EXPECT(down(), "");
    edge_server_resync(near.server, group_of("a"));
    EXPECT(down(), "MESSAGE 1");
}

static void a_stopped_edge_is_sent_one_window(void **state)
{
    (void)state;
    load_channel("a");
    commit_at(&near, "a", quarter(), 6);
    assert_int_equal(occurrences(down(), "MESSAGE"), 4);
    commit("a", 1);
    EXPECT(down(), "");
    EXPECT(round_trip(), "MESSAGE 5, MESSAGE 6, MESSAGE 7");
}

static void a_page_has_what_its_range_allows(void **state)
{
    (void)state;
    static const struct {
        struct log_range range;
        const char *want;
    } t[] = {
        {{.after = 9, .last = 11, .count_max = 9, .bytes_max = 9}, "ITEM 10, ITEM 11, "},
        {{.after = 0, .last = 12, .count_max = 2, .bytes_max = 9}, "ITEM 3, ITEM 4, "},
        {{.after = 5, .last = 12, .count_max = 9, .bytes_max = 1}, "ITEM 6, ITEM 7, "},
        {{.last = 12, .count_max = 2, .bytes_max = 9, .newest = true}, "ITEM 11, ITEM 12, "},
        {{.last = 8, .count_max = 9, .bytes_max = 1, .newest = true}, "ITEM 7, ITEM 8, "},
        {{.after = 11, .last = 12, .count_max = 9, .bytes_max = 9, .newest = true}, "ITEM 12, "},
        {{.last = UINT64_MAX}, ""}};
    commit("a", 12);
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        char want[64];
        (void)snprintf(want, sizeof want, "%sPAGE 7:12 floor 2", t[i].want);
        read_range("a", t[i].range, i);
        EXPECT(round_trip(), want);
    }
    EXPECT(effects(&near), ""); /* no barrier */
}

static void a_read_that_the_log_cannot_place_waits_for_a_barrier(void **state)
{
    (void)state;
    struct log_range other_epoch = range_after(0);
    other_epoch.epoch++;
    commit("a", 1);
    read_range("a", range_after(2), 1);
    read_range("a", other_epoch, 2);
    EXPECT(round_trip(), "");
    commit("a", 2);
    commit_barrier(&near, "a");
    EXPECT(down(), "ITEM 3, PAGE 7:3, PAGE 7:3");
}

static void a_page_of_an_open_channel_ends_where_its_cursor_is(void **state)
{
    (void)state;
    load_channel("a");
    commit_at(&near, "a", quarter(), 5);
    read_range("a", range_after(4), 1);
    assert_int_equal(occurrences(round_trip(), "MESSAGE"), 4);
    commit_at(&near, "a", quarter(), 2);
    EXPECT(round_trip(), "MESSAGE 5, MESSAGE 6, ITEM 5, PAGE 7:6, MESSAGE 7");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(a_new_cursor_begins_at_the_end_and_learns_the_floor),
        STORY(a_cursor_behind_the_recent_messages_reads_the_log),
        STORY(a_cursor_behind_the_log_jumps_to_its_beginning),
        STORY(a_cursor_ahead_of_the_log_waits_for_a_barrier_and_gets_nothing_twice),
        STORY(a_cursor_of_another_epoch_jumps_only_after_a_barrier),
        STORY(a_resync_brings_what_came_without_a_commit),
        STORY(a_stopped_edge_is_sent_one_window),
        STORY(a_page_has_what_its_range_allows),
        STORY(a_read_that_the_log_cannot_place_waits_for_a_barrier),
        STORY(a_page_of_an_open_channel_ends_where_its_cursor_is),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
