/* tests/unit/cluster/swim/test_swim_trip.c: three near members, and one on a bad link. */
#include "swim_net.h"

enum { FAR = 3, SEEDS = 20 };

static struct net *start_all(uint64_t seed, uint32_t trip_ms)
{
    struct net *n = net_create(seed);
    for (uint32_t i = 0; i < FAR; i++)
        net_start_default(n, i, FAR, 2);
    net_run(n, 3000);
    net_start_default(n, FAR, FAR, 2)->trip_ms = trip_ms;
    return n;
}

static uint32_t trip_to(struct net *n, uint32_t i, const char *name)
{
    struct swim_member m;
    assert_true(swim_find(n->peers[i].swim, name, &m));
    return m.trip_ms;
}

static bool far_has_joined(struct net *n, void *arg)
{
    (void)arg;
    return swim_joined(n->peers[FAR].swim);
}

static bool is_dead(struct net *n, void *name)
{
    return net_sees(n, 0, name, SWIM_DEAD);
}

static void a_far_member_is_not_suspected_and_suspects_nobody(void **state)
{
    (void)state;
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        uint32_t trip_ms = 600 * seed / SEEDS;
        struct net *n = start_all(seed, trip_ms);
        assert_true(net_until(n, far_has_joined, NULL, 5 * trip_ms + 10));
        assert_in_range(trip_to(n, FAR, "n0"), trip_ms, trip_ms + 6);
        net_run(n, 30000);
        for (uint32_t i = 0; i <= FAR; i++) {
            assert_int_equal(net_count(n, i, SWIM_EV_SUSPECT, NULL), 0);
            assert_int_equal(net_count(n, i, SWIM_EV_UNANSWERED, NULL), 0);
        }
        assert_in_range(trip_to(n, 0, "n3"), trip_ms, trip_ms + 6);
        assert_in_range(trip_to(n, 0, "n1"), 1, 6);

        uint64_t killed_ms = n->now_ms;
        net_kill(n, 1);
        assert_true(net_until(n, is_dead, "n1", 5000));
        /* Two turns of one member are at most five intervals apart, and the probe takes one. */
        assert_in_range(net_last(n, 0, SWIM_EV_SUSPECT, "n1")->at_ms - killed_ms, 0, 6 * 300);
        net_kill(n, FAR);
        assert_true(net_until(n, is_dead, "n3", 10000));
        net_destroy(n);
    }
}

static void suspicions_end_after_a_link_has_turned_slow(void **state)
{
    (void)state;
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        struct net *n = start_all(seed, 0);
        net_run(n, 3000);
        n->peers[FAR].trip_ms = 600;
        net_run(n, 15000);
        uint32_t suspicions = net_count(n, 0, SWIM_EV_SUSPECT, NULL);
        net_run(n, 30000);
        assert_int_equal(net_count(n, 0, SWIM_EV_SUSPECT, NULL), suspicions);
        assert_int_equal(net_count(n, 0, SWIM_EV_DEAD, NULL), 0);
        net_destroy(n);
    }
}

static bool is_near(void *ctx, const char *name)
{
    (void)ctx;
    return strcmp(name, "n3") != 0;
}

static void the_accusations_of_a_member_that_was_cut_off_do_no_harm(void **state)
{
    (void)state;
    for (uint32_t seed = 1; seed <= 4 * SEEDS; seed++) {
        struct net *n = start_all(seed, 0);
        n->peers[0].swim->config.vouches = is_near;
        net_run(n, 3000);
        n->peers[FAR].side = 1;
        net_run(n, 100 * (uint64_t)seed);
        n->peers[FAR].side = 0;
        net_run(n, 15000);
        assert_true(net_all_alive(n, NULL));
        assert_int_equal(net_count(n, 0, SWIM_EV_SUSPECT, "n2"), 0);
        assert_int_equal(net_count(n, 1, SWIM_EV_DEAD, "n2"), 0);
        net_destroy(n);
    }
}

static void a_member_that_answers_only_through_others_is_dialled_again(void **state)
{
    (void)state;
    struct net *n = start_all(1, 0);
    net_run(n, 3000);
    n->peers[0].connected_ms[1] = n->now_ms + 100000;
    net_run(n, SWIM_REDIAL_MS + 3000);
    assert_int_equal(net_count(n, 0, SWIM_EV_UNANSWERED, "n1"), 1);
    assert_int_equal(net_count(n, 2, SWIM_EV_UNANSWERED, NULL), 0);
    net_destroy(n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_far_member_is_not_suspected_and_suspects_nobody),
        cmocka_unit_test(suspicions_end_after_a_link_has_turned_slow),
        cmocka_unit_test(the_accusations_of_a_member_that_was_cut_off_do_no_harm),
        cmocka_unit_test(a_member_that_answers_only_through_others_is_dialled_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
