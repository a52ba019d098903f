/* An edge's session, and when it begins another. */
#include "tests/unit/cluster/edge/session.h"

static void only_a_tick_makes_an_edge_ready(void **state)
{
    (void)state;
    assert_true(uses(&near));
    assert_false(edge_client_is_ready(edge.client));
    tick(1);
    assert_true(edge_client_is_ready(edge.client));
}

static void a_session_names_its_channels_before_it_reads_or_publishes(void **state)
{
    (void)state;
    commit("a", 2);
    load_channel("a");
    lose_near();
    read_range("a", range_after(0), 1);
    assert_true(publish("a", "p", 1));
    EXPECT(up(), "OPEN a 7:2, PUBLISH, RESUMED, READ a");
    assert_int_equal(status_of(&edge).moves, 1);
}

/* Otherwise the subscriber would begin after a publish that its client sent later. */
static void a_publish_does_not_overtake_an_earlier_open(void **state)
{
    (void)state;
    uint64_t request = 1;
    open_channel("a", 1);
    while (publish("a", quarter(), request))
        request++;
    EXPECT(up(), "OPEN a 0:0, PUBLISH, PUBLISH, PUBLISH, PUBLISH, PUBLISH, PUBLISH");
}

static void a_publish_waits_for_room_and_is_known_to_have_arrived(void **state)
{
    (void)state;
    for (uint64_t request = 1; request <= 6; request++) /* the window, and two quanta */
        assert_true(publish("a", quarter(), request));
    uint64_t written = edge_client_written(edge.client);
    assert_false(publish("a", "p", 7));
    assert_false(edge_client_arrived(edge.client, group_of("a"), written));
    (void)round_trip();
    assert_true(edge_client_arrived(edge.client, group_of("a"), written));
    assert_true(publish("a", "p", 7));
}

static void after_a_lost_packet_the_edge_resumes_with_the_same_voter(void **state)
{
    (void)state;
    load_channel("a");
    commit("a", 1);
    edge_server_flush(near.server);
    fake_host_lose_packets(&near);
    commit("a", 1);
    EXPECT(down(), "MESSAGE 2");
    EXPECT(effects(&edge), "");
    EXPECT(up(), "OPEN a 7:0, RESUMED");
    EXPECT(down(), "MESSAGE 1, MESSAGE 2");
    EXPECT(effects(&edge), "commit a 1 m, commit a 2 m");
    assert_true(uses(&near));
}

static void a_packet_of_another_session_or_peer_is_stale(void **state)
{
    (void)state;
    struct edge_header t[] = {header_down(), header_down(), header_down(), header_down()};
    t[0].session++;
    t[1].origin++;
    t[2].offset--;
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        assert_int_equal(forge(&edge, i == 3 ? &far : &near, &t[i], FRAME(CAST, .data = S("c"))),
                         DUN_E_STALE);
    EXPECT(effects(&edge), "");
    assert_int_equal(edge_client_session(edge.client), 1);
}

static void a_copy_of_the_session_at_the_voter_ends_it(void **state)
{
    (void)state;
    struct edge_header h = header_down();
    h.serial += 2;
    assert_int_equal(forge(&edge, &near, &h, FRAME(CAST, .data = S("c"))), DUN_OK);
    EXPECT(effects(&edge), "");
    assert_int_equal(edge_client_session(edge.client), 2);
}

static void a_silent_voter_is_left_and_the_edge_stays_ready(void **state)
{
    (void)state;
    run(200);
    tick(1199);
    assert_int_equal(edge_client_session(edge.client), 1);
    fake_host_lose_packets(&edge);
    tick(1);
    EXPECT(up(), "BYE, RESUMED");
    (void)down();
    assert_true(uses(&far));
    assert_true(edge_client_is_ready(edge.client));
}

static void the_edges_own_pause_is_not_blamed_on_its_voter(void **state)
{
    (void)state;
    run(200);
    edge.host.paused_ms = edge.host.now_ms + 5000;
    tick(5000);
    assert_int_equal(edge_client_session(edge.client), 1);
    assert_true(edge_client_is_ready(edge.client));
}

static void without_any_voter_an_edge_is_unready_within_two_seconds(void **state)
{
    (void)state;
    run(200);
    edge.voter_count = 0;
    lose_near();
    tick(1799);
    assert_true(edge_client_is_ready(edge.client));
    assert_false(publish("a", "p", 1));
    assert_int_equal(edge_client_cast(edge.client, S("c")), DUN_E_UNREADY);
    assert_false(edge_client_change(edge.client, 1, &(struct change){0}));
    tick(1);
    assert_false(edge_client_is_ready(edge.client));
    assert_int_equal(status_of(&edge).behind_ms, 1800);
}

static void behind_a_slow_link_an_edge_has_the_time_to_move(void **state)
{
    (void)state;
    run(200);
    tick(EDGE_BEAT_MS);
    pass(200);
    (void)round_trip();
    edge.voter_count = 0;
    lose_near();
    tick(2399);
    assert_true(edge_client_is_ready(edge.client));
    tick(1);
    assert_false(edge_client_is_ready(edge.client));
}

static void an_unready_voter_is_left_only_for_a_ready_one(void **state)
{
    (void)state;
    struct edge_health health;
    run(200);
    fake_host_serve(&far, false); /* the gossip still calls it ready */
    fake_host_serve(&near, false);
    run(1000);
    edge_client_health(edge.client, &health);
    assert_true(uses(&near) && health.voter_unready && !health.ready);
    fake_host_serve(&far, true);
    edge.voters[1].suspect = true; /* and now it still does not */
    run(200);
    tick(1);
    assert_true(uses(&far) && edge_client_is_ready(edge.client));
}

static void a_starved_edge_bears_with_an_unready_voter_for_a_while(void **state)
{
    (void)state;
    run(200);
    edge.host.starved_until_ms = UINT64_MAX;
    fake_host_serve(&near, false);
    run(4000);
    assert_true(uses(&near));
    run(1500);
    assert_true(uses(&far));
}

static void a_voter_that_refuses_the_session_is_passed_over(void **state)
{
    (void)state;
    edge_server_set(near.server, false, false, false, &(struct edge_state){0});
    EXPECT(down(), "ENDED");
    EXPECT(round_trip(), "ENDED");
    (void)round_trip();
    assert_true(uses(&far));
}

static void an_edge_returns_to_its_best_voter_once_that_has_all_recent_messages(void **state)
{
    (void)state;
    lose_near();
    run(12000);
    assert_true(uses(&far));
    run(14000);
    assert_true(uses(&near));
    assert_int_equal(status_of(&edge).moves, 2);
    assert_int_equal(status_of(&far).edges, 0);
}

static void a_frame_that_no_voter_sends_makes_the_edge_leave(void **state)
{
    (void)state;
    const struct edge_frame t[] = {
        {.type = EDGE_F_RESUMED},
        {.type = EDGE_F_OPEN, .channel = S("a")},
        {.type = EDGE_F_RESULT, .group = GROUPS},
        {.type = EDGE_F_STATE, .info = S("no names")},
        {.type = EDGE_F_CLOCKS, .data = dun_slice("\0", 1)}, /* too few */
        {.type = EDGE_F_CLOCKS, .data = dun_slice("\0\0\0", 3)},
        {.type = EDGE_F_CLOCKS, .data = dun_slice("\0\x7f", 2)}}; /* before 1970 */
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        assert_int_equal(forge_down(&t[i]), DUN_E_MALFORMED);
        (void)round_trip();
        assert_true(uses(&far));
        story_restart();
    }
}

static void the_voters_state_and_clock_reach_the_edge(void **state)
{
    (void)state;
    fake_host_set_clocks(&near, 5000);
    struct edge_state sent = {.era_ms = 77,
                              .keys_full = true,
                              .changing = true,
                              .groups_done = 2,
                              .heard = 3,
                              .spare = -1,
                              .names = {2, {"v1", "v2"}},
                              .lagging = {2}};
    edge_server_set(near.server, true, true, true, &sent);
    (void)down();
    const struct edge_state *got = edge_client_state(edge.client);
    assert_true(got->era_ms == 77 && got->keys_full && got->changing && got->groups_done == 2);
    assert_true(got->heard == 3 && got->spare == -1 && got->lagging[0] == 2);
    assert_memory_equal(&got->names, &sent.names, sizeof sent.names);
    pass(30);
    assert_int_equal(edge_client_clock(edge.client, 1), 5030);
}

static void set_clocks(uint64_t first_ms, uint64_t second_ms)
{
    near.clocks_ms[0] = first_ms;
    near.clocks_ms[1] = second_ms;
    tick(EDGE_BEAT_MS);
}

static void an_edge_knows_each_groups_clock_while_they_differ(void **state)
{
    (void)state;
    set_clocks(5000, 905000);
    EXPECT(round_trip(), "CLOCKS");
    assert_int_equal(edge_client_clock(edge.client, 0), 5000);
    assert_int_equal(edge_client_clock(edge.client, 1), 905000);
    set_clocks(905900, 906000);
    EXPECT(round_trip(), "");
    assert_int_equal(edge_client_clock(edge.client, 0), 906000);
}

static void a_node_can_be_its_own_voter(void **state)
{
    (void)state;
    edge_client_use(near.client, EDGE_SOURCE_SELF);
    assert_int_equal(edge_client_open(near.client, S("a"), 1), DUN_OK);
    assert_false(edge_client_is_loaded(near.client) || edge_server_self_is_current(near.server));
    edge_client_flush(near.client);
    EXPECT(down(), "OPEN a 0:0, RESUMED");
    EXPECT(down(), "POSITION 7:0");
    assert_true(edge_client_is_loaded(near.client) && edge_server_self_is_current(near.server));
    commit("a", 1);
    assert_false(edge_server_self_is_current(near.server));
    assert_int_equal(status_of(&near).edges, 1); /* only "e" */
    assert_int_equal(edge_client_cast(near.client, S("c")), DUN_E_UNREADY);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(only_a_tick_makes_an_edge_ready),
        STORY(a_session_names_its_channels_before_it_reads_or_publishes),
        STORY(a_publish_does_not_overtake_an_earlier_open),
        STORY(a_publish_waits_for_room_and_is_known_to_have_arrived),
        STORY(after_a_lost_packet_the_edge_resumes_with_the_same_voter),
        STORY(a_packet_of_another_session_or_peer_is_stale),
        STORY(a_copy_of_the_session_at_the_voter_ends_it),
        STORY(a_silent_voter_is_left_and_the_edge_stays_ready),
        STORY(the_edges_own_pause_is_not_blamed_on_its_voter),
        STORY(without_any_voter_an_edge_is_unready_within_two_seconds),
        STORY(behind_a_slow_link_an_edge_has_the_time_to_move),
        STORY(a_starved_edge_bears_with_an_unready_voter_for_a_while),
        STORY(an_unready_voter_is_left_only_for_a_ready_one),
        STORY(a_voter_that_refuses_the_session_is_passed_over),
        STORY(an_edge_returns_to_its_best_voter_once_that_has_all_recent_messages),
        STORY(a_frame_that_no_voter_sends_makes_the_edge_leave),
        STORY(the_voters_state_and_clock_reach_the_edge),
        STORY(an_edge_knows_each_groups_clock_while_they_differ),
        STORY(a_node_can_be_its_own_voter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
