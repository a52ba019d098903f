/* A flush visits only touched groups, and a peer at rest ticks rarely. Neither may delay anything.
 */
#include "cluster/node_internal.h"
#include "tests/unit/cluster/cluster_net.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { GROUPS = 8 };

static struct net *at_rest(uint32_t voters)
{
    struct net *t = net_create(voters, GROUPS, 60000);
    for (uint32_t i = 0; i < voters; i++)
        net_up(t, i);
    assert_true(net_until_ready(t, 10000));
    net_run(t, 5000);
    return t;
}

static uint32_t ticks_within(struct net *t, uint64_t ms)
{
    uint32_t ticks = 0;
    for (uint64_t i = 0; i < ms; i++) {
        uint64_t before = t->node[0]->schedule.ticked_ms;
        net_run(t, 1);
        ticks += t->node[0]->schedule.ticked_ms != before;
    }
    return ticks;
}

static void run_without_ticks(struct net *t, uint32_t ms)
{
    while (ms-- > 0) {
        for (uint32_t i = 0; i < t->count; i++)
            if (t->node[i] != NULL) t->node[i]->schedule.tick_ms = t->now_ms + NODE_TICK_MS;
        net_run(t, 1);
    }
}

static void a_peer_at_rest_ticks_only_to_send_its_state(void **state)
{
    (void)state;
    struct net *t = at_rest(3);
    assert_int_equal(ticks_within(t, 2000), 2000 / NODE_HEARTBEAT_MS);
    for (uint32_t i = 1; i < 3; i++) /* they are in step, but for a packet's 1 ms */
        assert_in_range(t->node[i]->schedule.heartbeat_ms, t->node[0]->schedule.heartbeat_ms - 1,
                        t->node[0]->schedule.heartbeat_ms + 1);
    assert_int_equal(net_publish(t, 1, 0, "a", "", "x"), DUN_OK);
    assert_true(ticks_within(t, 500) >= 500 / NODE_TICK_IDLE_MS - 1);
    net_run(t, NODE_REST_MS);
    assert_int_equal(ticks_within(t, 2000), 2000 / NODE_HEARTBEAT_MS);
    net_destroy(t);
}

/* The first timeout that can end is CONTACT_SUSPECT_MS. */
static void silence_ends_the_rest_before_any_timeout(void **state)
{
    (void)state;
    for (uint64_t phase = 0; phase < NODE_HEARTBEAT_MS; phase += 45) {
        struct net *t = at_rest(3);
        net_run(t, phase);
        net_down(t, 2);
        net_run(t, 1);
        net_run(t, t->node[0]->peers.contacts[2].heard_ms + CONTACT_SUSPECT_MS - t->now_ms);
        assert_true(t->node[0]->schedule.tick_ms <= t->now_ms + NODE_TICK_IDLE_MS);
        net_destroy(t);
    }
}

/* A packet takes 1 ms: forward, prepare, acknowledge, and with five voters commit. */
static void a_publish_waits_for_no_tick(void **state)
{
    (void)state;
    for (uint32_t voters = 3; voters <= 5; voters += 2) {
        struct net *t = at_rest(voters);
        for (uint32_t k = 0; k < 40; k++) {
            char channel[16];
            snprintf(channel, sizeof channel, "c%u", k);
            assert_int_equal(net_publish(t, k % voters, k, channel, "", "x"), DUN_OK);
            net_run(t, 5);
            assert_true(t->replied[k]);
            for (uint32_t i = 0; i < voters; i++)
                assert_int_equal(net_position(t, i, channel).seq, 1);
        }
        net_destroy(t);
    }
}

/* More than flow control lets through at once, so groups wait for room that others free. */
static void groups_that_wait_for_room_wait_for_no_tick(void **state)
{
    (void)state;
    enum { COUNT = 32, LEN = 60000 };
    static char data[LEN + 1];
    memset(data, 'x', LEN);
    struct net *t = at_rest(3);
    for (uint32_t k = 0; k < COUNT; k++) {
        char channel[16];
        snprintf(channel, sizeof channel, "c%u", k);
        assert_int_equal(net_publish(t, 0, k, channel, "", data), DUN_OK);
    }
    run_without_ticks(t, 40);
    for (uint32_t k = 0; k < COUNT; k++)
        assert_true(t->replied[k] && t->replies[k].err == DUN_OK);
    net_destroy(t);
}

static void a_failover_from_rest_waits_for_no_tick(void **state)
{
    (void)state;
    enum { COUNT = 32 };
    struct net *t = at_rest(3);
    net_down(t, 2);
    for (uint32_t k = 0; k < COUNT; k++) {
        char channel[16];
        snprintf(channel, sizeof channel, "c%u", k);
        assert_int_equal(net_publish(t, k % 2, k, channel, "", "x"), DUN_OK);
    }
    for (uint32_t i = 0; i < 2; i++) {
        struct node_event lost = {.type = NODE_EV_LINK_LOST};
        lost.link.plane = NODE_REPLICATION;
        lost.link.addr = t->addrs[2][NODE_REPLICATION];
        assert_int_equal(net_event(t, i, lost), DUN_OK);
    }
    run_without_ticks(t, 10);
    for (uint32_t k = 0; k < COUNT; k++)
        assert_true(t->replied[k] && t->replies[k].err == DUN_OK);
    net_destroy(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_peer_at_rest_ticks_only_to_send_its_state),
        cmocka_unit_test(silence_ends_the_rest_before_any_timeout),
        cmocka_unit_test(a_publish_waits_for_no_tick),
        cmocka_unit_test(groups_that_wait_for_room_wait_for_no_tick),
        cmocka_unit_test(a_failover_from_rest_waits_for_no_tick),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
