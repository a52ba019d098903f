/* When an edge leaves its voter, and for which. */
#include "tests/unit/cluster/edge/session.h"

static void lose_all_for(uint64_t ms)
{
    for (uint64_t passed = 0; passed < ms; passed += 100) {
        tick(100);
        edge_client_flush(edge.client);
        fake_host_lose_packets(&edge);
    }
}

static void a_stopping_voter_is_left_at_once_whatever_the_other_has_done(void **state)
{
    (void)state;
    for (int i = 0; i < 8; i++)
        edge_choice_failed(&edge.client->choice, far.self.name, edge.host.now_ms);
    run(1000);
    fake_host_serve(&near, false);
    (void)down();
    (void)round_trip();
    (void)round_trip();
    assert_true(uses(&far) && edge_client_is_ready(edge.client));
    assert_false(edge_choice_avoids(&edge.client->choice, near.self.name, edge.host.now_ms + 2000));
}

static void the_edges_own_outage_earns_no_voter_a_penalty(void **state)
{
    (void)state;
    lose_all_for(30000);
    run(4000);
    assert_true(edge_client_is_ready(edge.client));
    for (size_t i = 1; i < DUN_COUNT(hosts); i++)
        assert_false(
            edge_choice_avoids(&edge.client->choice, hosts[i]->self.name, edge.host.now_ms));
}

static void a_far_voter_has_the_time_to_dial_and_the_next_is_kept_connected(void **state)
{
    (void)state;
    edge.voters[0].trip_ms = edge.voters[1].trip_ms = 600;
    lose_near();
    for (int i = 0; i < 35; i++)
        tick(100);
    assert_int_equal(edge_client_session(edge.client), 2);
    (void)up();
    pass(600);
    edge_server_flush(far.server);
    edge_client_tick(edge.client);
    carry(&far);
    assert_true(uses(&far));
    edge.client->trip_ms = 600;
    fake_host_lose_packets(&edge);
    fake_host_lose_packets(&near);
    tick(1);
    (void)round_trip();
    assert_true(edge_choice_is_proven(&edge.client->choice, near.self.name, edge.host.now_ms));
    assert_int_equal(status_of(&near).edges, 0); /* a probe begins no session */
}

static void both_sides_close_the_connections_of_a_needless_probe(void **state)
{
    (void)state;
    run(200);
    for (int i = 0; i < 8; i++) /* the voter is late, and nothing is lost */
        tick(100);
    run(1000);
    assert_int_equal(occurrences(effects(&edge), "hang up"), 0);
    run(5000);
    assert_true(uses(&near));
    assert_int_equal(occurrences(effects(&edge), "hang up"), 1);
    assert_int_equal(occurrences(effects(&far), "hang up"), 1);
}

static void packets_from_a_long_queue_are_signs_of_life(void **state)
{
    (void)state;
    run(200);
    uint64_t queued_ms = edge.host.now_ms;
    for (int i = 0; i < 20; i++) {
        struct edge_header h = header_down();
        h.time_ms = queued_ms;
        tick(500);
        assert_int_equal(forge(&edge, &near, &h, FRAME(CAST, .data = S("c"))), DUN_OK);
    }
    assert_true(uses(&near) && edge_client_is_ready(edge.client));
}

static void a_voter_that_sends_but_hears_nothing_is_left(void **state)
{
    (void)state;
    load_channel("a");
    for (int i = 0; i < 12; i++) {
        commit("a", 1);
        (void)down();
        lose_all_for(100);
    }
    assert_int_equal(edge_client_session(edge.client), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(a_stopping_voter_is_left_at_once_whatever_the_other_has_done),
        STORY(the_edges_own_outage_earns_no_voter_a_penalty),
        STORY(a_far_voter_has_the_time_to_dial_and_the_next_is_kept_connected),
        STORY(both_sides_close_the_connections_of_a_needless_probe),
        STORY(packets_from_a_long_queue_are_signs_of_life),
        STORY(a_voter_that_sends_but_hears_nothing_is_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
