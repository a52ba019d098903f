/* A voter's sessions, their rounds, and the read barriers. */
#include "tests/unit/cluster/edge/session.h"

static const char *in_other_group_than(const char *channel)
{
    static char name[2] = "b";
    while (group_of(name) == group_of(channel))
        name[0]++;
    return name;
}

static void read_current(uint64_t cookie)
{
    struct log_range range = range_after(0);
    range.current = true;
    read_range("a", range, cookie);
    EXPECT(round_trip(), "");
}

static void a_newer_session_or_boot_replaces_the_old_and_an_older_one_is_stale(void **state)
{
    (void)state;
    load_channel("a");
    struct edge_header h = header_up();
    h.offset = 0;
    h.session = 5;
    assert_int_equal(forge(&near, &edge, &h, NULL), DUN_OK);
    assert_true(session()->number == 5 && status_of(&near).cursors == 0);
    h.session = 4;
    assert_int_equal(forge(&near, &edge, &h, NULL), DUN_E_STALE);
    edge.boot++;
    assert_int_equal(forge(&near, &edge, &h, NULL), DUN_OK);
    edge.boot--;
    h.session = 6;
    assert_int_equal(forge(&near, &edge, &h, NULL), DUN_E_STALE);
    assert_true(session()->number == 4 && status_of(&near).edges == 1);
}

static void a_session_needs_its_first_packet_the_same_groups_and_an_origin_of_its_own(void **state)
{
    (void)state;
    struct edge_header t[] = {header_up(), header_up(), header_up()};
    t[0].origin = t[1].origin = EDGE_ORIGIN + 1;
    t[1].offset = t[2].offset = 0;
    t[1].groups++;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        assert_int_equal(forge(&near, &far, &t[i], NULL), DUN_OK);
        EXPECT(down(), "ENDED");
        assert_int_equal(status_of(&near).edges, 1);
    }
}

static void a_lost_packet_ends_the_session(void **state)
{
    (void)state;
    open_channel("a", 1);
    edge_client_flush(edge.client);
    fake_host_lose_packets(&edge);
    open_channel("b", 2);
    EXPECT(round_trip(), "ENDED");
    EXPECT(round_trip(), "POSITION 7:0, POSITION 7:0");
}

static void a_silent_edge_loses_its_session_with_all_that_waits(void **state)
{
    (void)state;
    load_channel("a");
    read_current(1);
    commit("a", 1);
    commit_request(&near, "a", EDGE_ORIGIN, 1);
    (void)effects(&near);
    pass(9999);
    edge_server_tick(near.server);
    assert_non_null(session());
    pass(1);
    edge_server_tick(near.server);
    EXPECT(effects(&near), "hang up e");
    assert_true(session() == NULL && status_of(&near).cursor_bytes == 0);
    commit_barrier(&near, "a");
    EXPECT(down(), "");
}

static void a_frame_that_no_edge_sends_ends_the_session(void **state)
{
    (void)state;
    struct dun_blob *ops[] = {publish_op("a", "p", EDGE_ORIGIN, 1), publish_op("a", "p", 9, 1),
                              publish_op("a", "p", EDGE_ORIGIN, 0)};
    const struct edge_frame t[] = {
        {.type = EDGE_F_MESSAGE},
        {.type = EDGE_F_CLOSE, .id = 2},
        {.type = EDGE_F_OPEN, .id = 1, .channel = S("b")},
        {.type = EDGE_F_READ, .channel = S("a"), .count = EDGE_PAGE_COUNT_MAX + 1},
        {.type = EDGE_F_READ, .channel = S("a"), .bytes = EDGE_PAGE_BYTES_MAX + 1},
        {.type = EDGE_F_CHANGE, .info = S("\x90")},
        {.type = EDGE_F_CHANGE, .flags = EDGE_FLAG_WHOLE, .info = S("\x90")},
        {.type = EDGE_F_PUBLISH, .group = group_of("a"), .data = S("no operation")},
        {.type = EDGE_F_PUBLISH, .group = DUN_GROUPS_MAX, .data = dun_blob_slice(ops[0])},
        {.type = EDGE_F_PUBLISH, .group = group_of("a"), .data = dun_blob_slice(ops[1])},
        {.type = EDGE_F_PUBLISH, .group = group_of("a"), .data = dun_blob_slice(ops[2])}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        load_channel("a");
        assert_int_equal(forge_up(&t[i]), DUN_E_MALFORMED);
        EXPECT(effects(&near), "");
        EXPECT(down(), "ENDED");
        story_restart();
    }
    for (size_t i = 0; i < DUN_COUNT(ops); i++)
        dun_blob_unref(ops[i]);
}

static void unanswered_reads_and_results_are_bounded(void **state)
{
    (void)state;
    struct store_op op = {.publish.channel = S("a")};
    uint32_t results = 0;
    for (op.request = 1; op.request <= EDGE_RESULTS_MAX + 1; op.request++) {
        assert_true(edge_result_expect(session(), group_of("a"), &op));
        commit_request(&near, "a", EDGE_ORIGIN, op.request);
    }
    while (edge_server_has_work(near.server))
        results += occurrences(down(), "RESULT");
    assert_int_equal(results, EDGE_RESULTS_MAX);
    for (uint32_t i = 0; i < EDGE_READS_MAX; i++)
        assert_int_equal(forge_up(FRAME(READ, .channel = S("a"))), DUN_OK);
    assert_int_equal(forge_up(FRAME(READ, .channel = S("a"))), DUN_E_MALFORMED);
}

static void a_result_follows_the_messages_that_were_committed_before_it(void **state)
{
    (void)state;
    load_channel("long:a");
    assert_true(publish("long:a", "p", 2));
    (void)up();
    EXPECT(effects(&near), "forward 2 after 1");
    commit_at(&near, "long:a", quarter(), 6);
    commit_request(&near, "long:a", EDGE_ORIGIN, 2);
    commit_request(&near, "long:a", EDGE_ORIGIN + 1, 3);
    EXPECT(down(), "MESSAGE 1, MESSAGE 2, MESSAGE 3, MESSAGE 4");
    commit("long:a", 1); /* a busy channel does not hold the result back */
    commit_at(&near, "long:a", quarter(), 2);
    EXPECT(round_trip(), "MESSAGE 5, MESSAGE 6, RESULT 2, MESSAGE 7, MESSAGE 8, MESSAGE 9");
}

static void a_barriers_result_waits_until_the_edge_has_named_its_channels(void **state)
{
    (void)state;
    struct edge_header h = header_up();
    h.offset = 0;
    h.session++;
    assert_int_equal(forge(&near, &edge, &h, NULL), DUN_OK);
    struct store_op op = {.request = 1, .publish.channel = S(barrier_for("a"))};
    assert_true(edge_result_expect(session(), group_of("a"), &op));
    commit_request(&near, "a", EDGE_ORIGIN, 1);
    EXPECT(down(), "");
    assert_int_equal(forge(&near, &edge, &h, FRAME(RESUMED, .id = 0)), DUN_OK);
    EXPECT(down(), "RESULT 1");
}

static void a_barriers_result_waits_for_a_parked_cursor_of_its_own_group_only(void **state)
{
    (void)state;
    commit_at(&near, "a", "m", 1);
    load_channel("a");
    lose_near();
    EXPECT(round_trip(), "");
    assert_true(publish(barrier_for("a"), "0", 1));
    assert_true(publish(barrier_for(in_other_group_than("a")), "0", 2));
    (void)up();
    commit_request(&far, "a", EDGE_ORIGIN, 1);
    commit_request(&far, in_other_group_than("a"), EDGE_ORIGIN, 2);
    EXPECT(down(), "RESULT 2");
    commit_at(&far, "a", "m", 2);
    commit_barrier(&far, "a");
    EXPECT(down(), "MESSAGE 2, RESULT 1");
}

static void a_barrier_proves_only_what_was_asked_before_it(void **state)
{
    (void)state;
    read_current(1);
    read_current(2);
    EXPECT(effects(&near), "barrier 1");
    commit_request(&near, "a", far.host.origin, 1);
    EXPECT(down(), "");
    commit_barrier(&near, "a");
    EXPECT(down(), "PAGE 7:0");
    EXPECT(effects(&near), "barrier 2");
    commit_request(&near, "a", near.host.origin, 1); /* a repeat of the first */
    EXPECT(down(), "");
    commit_barrier(&near, "a");
    EXPECT(down(), "PAGE 7:0");
    EXPECT(effects(&edge), "page 1 of 0, page 2 of 0");
}

static void a_barrier_that_is_refused_or_lost_is_submitted_again(void **state)
{
    (void)state;
    near.refuses_barriers = true;
    read_current(1);
    near.refuses_barriers = false;
    run(1000);
    EXPECT(effects(&near), "barrier 1");
    run(100);
    EXPECT(effects(&near), "barrier 2");
    commit_barrier(&near, "a");
    EXPECT(down(), "PAGE 7:0");
}

static void barriers_have_a_rate_limit(void **state)
{
    (void)state;
    uint32_t answered = 0;
    do {
        read_current(1);
        commit_barrier(&near, "a");
    } while (occurrences(down(), "PAGE") == 1 && ++answered < 1000);
    assert_in_range(answered, 400, 401);
    pass(1);
    (void)down();
    commit_barrier(&near, "a");
    EXPECT(down(), "PAGE 7:0");
}

static void a_refusal_goes_back_and_a_new_primary_is_told_to_those_who_published(void **state)
{
    (void)state;
    edge_server_view(near.server, group_of("a"));
    near.forward_error = DUN_E_OVERLOADED;
    assert_true(publish("a", "p", 1));
    EXPECT(round_trip(), "REFUSE 1");
    edge_server_view(near.server, 1 - group_of("a"));
    edge_server_view(near.server, group_of("a"));
    edge_server_view(near.server, group_of("a"));
    EXPECT(down(), "VIEW");
}

static void casts_go_both_ways_and_wait_in_a_bounded_queue(void **state)
{
    (void)state;
    uint32_t sent = 0;
    assert_int_equal(edge_client_cast(edge.client, S("up")), DUN_OK);
    assert_int_equal(edge_server_cast(near.server, "e", S("down")), DUN_OK);
    assert_int_equal(edge_server_cast(far.server, "e", S("down")), DUN_E_UNREADY);
    (void)round_trip();
    EXPECT(effects(&near), "cast up from edge e");
    assert_non_null(strstr(effects(&edge), "cast down from voter"));
    while (sent < 1000 && edge_server_cast(near.server, "e", S(bulky())) == DUN_OK)
        sent++;
    assert_int_equal(sent, EDGE_CASTS_BYTES_MAX / strlen(bulky()) - 1);
    assert_int_equal(status_of(&near).casts_dropped, 1);
    for (int i = 0; i < 100; i++)
        (void)round_trip();
    assert_int_equal(occurrences(effects(&edge), "cast"), sent);
}

static void an_operators_change_is_decided_by_the_voter(void **state)
{
    (void)state;
    struct change c = {.type = CHANGE_VOTERS, .names = {2, {"a", "b"}}, .dry_run = true};
    assert_true(edge_client_change(edge.client, 5, &c));
    EXPECT(round_trip(), "VERDICT");
    EXPECT(effects(&near), "change to 2 dry_run");
    EXPECT(effects(&edge), "verdict 5 busy");
}

static void an_edge_that_resumes_may_have_any_channel(void **state)
{
    (void)state;
    struct edge_attached found[2];
    load_channel("a");
    assert_int_equal(edge_server_edges(near.server, S("b"), found, 2), 0);
    assert_int_equal(edge_server_edges(near.server, S("a"), found, 2), 1);
    assert_false(found[0].resuming);
    struct edge_header h = header_up();
    h.offset = 0;
    h.session++;
    assert_int_equal(forge(&near, &edge, &h, FRAME(OPEN, .id = 1, .channel = S("a"))), DUN_OK);
    assert_int_equal(edge_server_edges(near.server, S("a"), found, 2), 1);
    assert_int_equal(edge_server_edges(near.server, S("b"), found, 2), 1);
    assert_true(found[0].resuming);
}

/* Its channel may not have been named in this session yet. */
static void a_publish_of_an_earlier_session_gets_its_result_only_when_it_is_repeated(void **state)
{
    (void)state;
    commit_request(&near, "a", EDGE_ORIGIN, 1);
    EXPECT(down(), "");
    assert_true(publish("a", "p", 1));
    (void)up();
    commit_request(&near, "a", EDGE_ORIGIN, 1);
    EXPECT(down(), "RESULT 1");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(a_newer_session_or_boot_replaces_the_old_and_an_older_one_is_stale),
        STORY(a_session_needs_its_first_packet_the_same_groups_and_an_origin_of_its_own),
        STORY(a_lost_packet_ends_the_session),
        STORY(a_silent_edge_loses_its_session_with_all_that_waits),
        STORY(a_frame_that_no_edge_sends_ends_the_session),
        STORY(unanswered_reads_and_results_are_bounded),
        STORY(a_result_follows_the_messages_that_were_committed_before_it),
        STORY(a_barriers_result_waits_until_the_edge_has_named_its_channels),
        STORY(a_barriers_result_waits_for_a_parked_cursor_of_its_own_group_only),
        STORY(a_barrier_proves_only_what_was_asked_before_it),
        STORY(a_barrier_that_is_refused_or_lost_is_submitted_again),
        STORY(barriers_have_a_rate_limit),
        STORY(a_refusal_goes_back_and_a_new_primary_is_told_to_those_who_published),
        STORY(casts_go_both_ways_and_wait_in_a_bounded_queue),
        STORY(an_operators_change_is_decided_by_the_voter),
        STORY(an_edge_that_resumes_may_have_any_channel),
        STORY(a_publish_of_an_earlier_session_gets_its_result_only_when_it_is_repeated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
