/* tests/unit/cluster/test_node_status.c: why a voter or an edge misses a voter. */
#include "tests/unit/cluster/cluster_net.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { EDGE = 3 };

static struct node_status edge_status(const struct net *t)
{
    struct node_status s;
    node_status(t->node[EDGE], &s);
    return s;
}

static struct net *start_all(void)
{
    struct net *t = net_create(EDGE + 1, 2, 0);
    t->voters = EDGE;
    t->checks_rarely = true;
    for (uint32_t i = 0; i <= EDGE; i++)
        net_up(t, i);
    net_run(t, 5000);
    struct node_status s = edge_status(t);
    assert_true(s.ready && s.edge.cached && s.missing_count == 0);
    return t;
}

static void assert_misses(const struct net *t, const char *code, uint32_t count, const char *cause)
{
    struct node_status s = edge_status(t);
    assert_string_equal(s.code, code);
    assert_int_equal(s.missing_count, count);
    assert_string_equal(s.missing[0].name, "n1");
    assert_string_equal(s.missing[0].cause, cause);
}

static void an_edge_names_dead_voters_and_unreadable_ones(void **state)
{
    (void)state;
    static const char *const codes[] = {"", "no_majority", "no_voters"};
    struct net *t = start_all();
    for (uint32_t i = 0; i < EDGE; i++) {
        net_down(t, i);
        net_run(t, 10000);
        assert_misses(t, codes[i], i + 1, "dead");
    }
    struct dun_buf packet = {0};
    net_write_label(t, EDGE, &packet);
    dun_buf_str(&packet, "a later format");
    struct node_event ev = {.type = NODE_EV_PACKET,
                            .packet = {NODE_GOSSIP, "n1", t->boot[0] + 2, dun_buf_view(&packet)}};
    assert_int_not_equal(net_event(t, EDGE, ev), DUN_OK);
    assert_misses(t, "wire_version", EDGE, "other_version");
    net_run(t, 21000);
    assert_misses(t, "no_voters", EDGE, "dead");
    dun_buf_deinit(&packet);
    net_destroy(t);
}

static void an_edge_names_voters_whose_replication_port_is_closed(void **state)
{
    (void)state;
    struct net *t = start_all();
    for (int ms = 0; ms < 5000; ms++) {
        for (struct net_packet *p = t->packets; p < t->packets + t->packet_count; p++) {
            if (p->from != EDGE || p->plane != NODE_REPLICATION) continue;
            dun_blob_unref(p->bytes);
            p->bytes = NULL;
        }
        net_run(t, 1);
    }
    assert_misses(t, "no_voters", EDGE, "no_replication");
    net_destroy(t);
}

static void a_voter_that_dies_is_never_taken_for_a_closed_port(void **state)
{
    (void)state;
    struct net *t = start_all();
    struct node_status s;
    net_down(t, 2);
    for (int ms = 0; ms < 5000; ms += 20) {
        net_run(t, 20);
        node_status(t->node[0], &s);
        if (s.missing_count != 0) assert_string_equal(s.missing[0].cause, "dead");
    }
    assert_int_equal(s.missing_count, 1);
    net_destroy(t);
}

static void a_new_voter_gives_a_voters_reason_before_its_promotion(void **state)
{
    (void)state;
    struct net *t = start_all();
    (void)net_ask(t, 0, net_voters("124"));
    for (int ms = 0; ms < 10000 && !edge_status(t).voter; ms++)
        net_run(t, 1);
    for (uint32_t i = 0; i < EDGE; i++)
        net_down(t, i);
    net_run(t, 10000);
    struct node_status s = edge_status(t);
    assert_true(s.voter && s.edge.cached);
    assert_string_equal(s.code, "no_majority");
    assert_non_null(strstr(s.reason, "1 of 3 voters are in contact"));
    net_destroy(t);
}

static void an_edge_compares_its_clock_with_its_voters(void **state)
{
    (void)state;
    struct net *t = start_all();
    for (int64_t ms = -5000; ms <= 5000; ms += 5000) {
        t->ahead_ms[EDGE] = ms;
        net_run(t, 2000);
        struct node_status s = edge_status(t);
        assert_string_equal(s.skew_peer, s.edge.voter);
        assert_true(llabs(s.skew_ms + ms) <= 300);
    }
    net_destroy(t);
}

static void a_peer_holds_no_expired_message_when_it_is_first_ready(void **state)
{
    (void)state;
    struct store_namespace brief = {.history_size = 10, .history_ttl_ms = 500};
    struct net *t = net_create(3, 4, 0);
    for (uint32_t i = 0; i < 3; i++)
        net_up(t, i);
    assert_true(net_until_ready(t, 10000));
    assert_int_equal(net_publish(t, 0, 1, "a", "", "1"), DUN_OK);
    assert_true(net_until_reply(t, 1, 1000));
    net_down(t, 2);
    net_run(t, 1000);
    net_up(t, 2);
    assert_int_equal(store_set_namespaces(t->store[2], &brief, 1), DUN_OK);
    assert_true(net_until_ready(t, 10000));
    assert_int_equal(net_event(t, 2, (struct node_event){.type = NODE_EV_REPORT}), DUN_OK);
    assert_int_equal(net_position(t, 2, "a").first_seq, 2);
    net_destroy(t);
}

static void the_missing_voters_and_the_majority_agree_between_ticks(void **state)
{
    (void)state;
    struct net *t = start_all();
    struct node_status s;
    net_down(t, 1);
    net_down(t, 2);
    for (int ms = 0; ms < 2000; ms++) {
        net_run(t, 1);
        assert_int_equal(net_event(t, 0, (struct node_event){.type = NODE_EV_FLUSH}), DUN_OK);
        node_status(t->node[0], &s);
        assert_int_equal(s.contact, s.voters_heard >= 2);
        assert_int_equal(s.contact, s.missing_count < 2);
    }
    assert_string_equal(s.code, "no_majority");
    net_destroy(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_peer_holds_no_expired_message_when_it_is_first_ready),
        cmocka_unit_test(a_voter_that_dies_is_never_taken_for_a_closed_port),
        cmocka_unit_test(the_missing_voters_and_the_majority_agree_between_ticks),
        cmocka_unit_test(a_new_voter_gives_a_voters_reason_before_its_promotion),
        cmocka_unit_test(an_edge_compares_its_clock_with_its_voters),
        cmocka_unit_test(an_edge_names_dead_voters_and_unreadable_ones),
        cmocka_unit_test(an_edge_names_voters_whose_replication_port_is_closed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
