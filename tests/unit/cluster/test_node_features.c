/* tests/unit/cluster/test_node_features.c: a new format is used only if every voter reads it. */
#include "cluster/node_internal.h"
#include "tests/unit/cluster/cluster_net.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void the_voters_that_we_saw_decide_for_those_that_we_did_not(void **state)
{
    (void)state;
    static const struct node_state old = {0}, doubts = {.features = WIRE_FEATURES};
    static const struct node_state vouches = {.features = WIRE_FEATURES, .agreed = WIRE_FEATURES};
    static const struct {
        const struct node_state *second, *third; /* NULL: never seen */
        bool agreed;
    } rows[] = {{NULL, NULL, false},    {&doubts, NULL, false},  {&doubts, &doubts, true},
                {&vouches, NULL, true}, {&vouches, &old, false}, {&doubts, &old, false}};
    for (size_t i = 0; i < DUN_COUNT(rows); i++) {
        struct net *t = net_create(3, 1, 0);
        net_up(t, 0);
        if (rows[i].second != NULL) node_features_learn(t->node[0], 1, rows[i].second);
        if (rows[i].third != NULL) node_features_learn(t->node[0], 2, rows[i].third);
        assert_int_equal(node_features_agreed(t->node[0]), rows[i].agreed ? WIRE_FEATURES : 0);
        net_destroy(t);
    }
}

static void a_peer_that_restarts_while_another_is_down_takes_large_messages(void **state)
{
    (void)state;
    struct net *t = net_create(5, 1, 0);
    for (uint32_t i = 0; i < 5; i++)
        net_up(t, i);
    assert_true(net_until_ready(t, 10000));
    net_down(t, 4);
    net_run(t, 100000);
    net_down(t, 0);
    net_up(t, 0);
    assert_true(net_until_ready(t, 10000));
    assert_int_equal(node_payload_max(t->node[0]), DUN_PAYLOAD_MAX);
    net_destroy(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_voters_that_we_saw_decide_for_those_that_we_did_not),
        cmocka_unit_test(a_peer_that_restarts_while_another_is_down_takes_large_messages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
