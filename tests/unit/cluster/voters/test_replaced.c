/* tests/unit/cluster/voters/test_replaced.c: a host is replaced by another with the same name. Its
 * clock may be behind, so that its boot id is lower than the one that the others know. Or the old
 * host comes back after all. */
#include "tests/unit/cluster/cluster_net.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { KNOWN_BOOT = 1 << 30, FORGOTTEN_MS = 70000 /* SWIM drops a dead member after 60 s */ };

static bool outlived(const struct net *t, uint32_t i)
{
    return node_out(t->node[i])->outlived_boot != 0;
}

static void it_is_told_of_the_known_boot_whatever_became_of_its_predecessor(void **state)
{
    (void)state;
    static const struct {
        const char *became;
        bool left;
        uint64_t down_ms;
    } cases[] = {{"alive", false, 10},
                 {"suspect", false, 600},
                 {"dead", false, 10000},
                 {"left", true, 500},
                 {"forgotten", false, FORGOTTEN_MS},
                 {"left and forgotten", true, FORGOTTEN_MS}};
    for (size_t i = 0; i < DUN_COUNT(cases); i++) {
        struct net *t = net_create(3, 2, 0);
        t->boot[2] = KNOWN_BOOT - 1;
        for (uint32_t k = 0; k < 3; k++)
            net_up(t, k);
        assert_int_equal(t->boot[2], KNOWN_BOOT);
        assert_true(net_until_ready(t, 10000));
        if (cases[i].left) {
            assert_int_equal(net_event(t, 2, (struct node_event){.type = NODE_EV_LEAVE}), DUN_OK);
            net_run(t, 5);
        }
        net_down(t, 2);
        net_run(t, cases[i].down_ms);
        t->boot[2] = 0;
        net_up(t, 2);
        assert_true(t->boot[2] < KNOWN_BOOT);
        for (uint64_t end = t->now_ms + 5000; t->now_ms < end && !outlived(t, 2);)
            net_run(t, 1);
        if (node_out(t->node[2])->outlived_boot != KNOWN_BOOT) fail_msg("%s", cases[i].became);
        net_down(t, 2); /* what dunlind does then */
        t->boot[2] = KNOWN_BOOT + 1;
        net_up(t, 2);
        assert_true(net_until_ready(t, 10000));
        net_destroy(t);
    }
}

/* Restarts @i after it learned of a newer boot id of its own, as dunlind does. */
static void begin_again(struct net *t, uint32_t i)
{
    uint64_t known = node_out(t->node[i])->outlived_boot;
    net_down(t, i);
    t->boot[i] = known;
    net_up(t, i);
}

static void cut(struct net *t, uint32_t i, bool off)
{
    for (uint32_t k = 0; k < t->count; k++)
        t->cut[i][k] = t->cut[k][i] = off;
}

static void who_was_cut_off_learns_that_another_has_its_name(void **state)
{
    (void)state;
    static const uint64_t away_ms[] = {2000, 10000, FORGOTTEN_MS};
    for (size_t c = 0; c < DUN_COUNT(away_ms); c++) {
        struct net *t = net_create(4, 2, 0);
        t->voters = 3;
        t->names[3] = "n3";
        for (uint32_t i = 0; i < 3; i++)
            net_up(t, i);
        assert_true(net_until_ready(t, 10000));
        cut(t, 2, true);
        net_run(t, away_ms[c]);
        net_up(t, 3);
        for (uint64_t end = t->now_ms + 10000; t->now_ms < end && !net_ready(t, 3);)
            net_run(t, 10);
        assert_true(net_ready(t, 3));
        net_run(t, away_ms[c]);
        cut(t, 2, false);
        for (uint64_t end = t->now_ms + 20000; t->now_ms < end; net_run(t, 1)) {
            if (outlived(t, 2)) begin_again(t, 2);
            if (node_out(t->node[2])->conflict[0] != '\0') break;
        }
        assert_string_equal(node_out(t->node[2])->conflict, "10.0.0.3:1");
        static const uint32_t others[] = {0, 1, 3};
        for (uint32_t i = 0; i < 3; i++) {
            assert_false(outlived(t, others[i]));
            assert_string_equal(node_out(t->node[others[i]])->conflict, "");
            assert_true(net_ready(t, others[i]));
        }
        net_destroy(t);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_was_cut_off_learns_that_another_has_its_name),
        cmocka_unit_test(it_is_told_of_the_known_boot_whatever_became_of_its_predecessor),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
