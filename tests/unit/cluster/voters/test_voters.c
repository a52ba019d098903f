/* tests/unit/cluster/voters/test_voters.c: the voters change while the history stays. */
#include "tests/unit/cluster/cluster_net.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { GROUPS = 6, PATIENCE_MS = 15000 };

static struct node_status status(const struct net *t, uint32_t i)
{
    struct node_status s;
    node_status(t->node[i], &s);
    return s;
}

/* Runs until every peer that is up is ready, and starts those anew that ask for it. */
static void settle(struct net *t)
{
    bool all = false;
    for (uint64_t end = t->now_ms + PATIENCE_MS; !all && t->now_ms < end;) {
        net_run(t, 10);
        all = true;
        for (uint32_t i = 0; i < t->count; i++) {
            if (t->node[i] != NULL && node_out(t->node[i])->outlived_boot != 0) {
                net_down(t, i);
                net_up(t, i);
            }
            all = all && (t->node[i] == NULL || net_ready(t, i));
        }
    }
    for (uint32_t i = 0; i < t->count; i++)
        if (t->node[i] != NULL) assert_string_equal(status(t, i).reason, "");
}

static struct net *start(uint32_t voters, uint32_t peers)
{
    struct net *t = net_create(peers, GROUPS, 0);
    t->voters = voters;
    for (uint32_t i = 0; i < peers; i++)
        net_up(t, i);
    settle(t);
    return t;
}

static struct node_reply publish(struct net *t, uint32_t i)
{
    assert_int_equal(net_publish(t, i, 1, "news", "", "1"), DUN_OK);
    assert_true(net_until_reply(t, 1, 3000));
    assert_int_equal(t->replies[1].err, DUN_OK);
    return t->replies[1];
}

static void change(struct net *t, uint32_t i, struct change c)
{
    assert_string_equal(net_ask(t, i, c).reason, "");
    c.dry_run = true;
    for (uint64_t end = t->now_ms + PATIENCE_MS; !net_ask(t, i, c).done; net_run(t, 10))
        assert_true(t->now_ms < end);
    settle(t);
}

static void forget(struct net *t, uint32_t i, const char *name)
{
    assert_string_equal(net_forget(t, i, name).reason, "");
}

static void restart(struct net *t, uint32_t i)
{
    net_down(t, i);
    net_up(t, i);
}

static void isolate(struct net *t, uint32_t i, bool on)
{
    for (uint32_t k = 0; k < t->count; k++)
        t->cut[i][k] = t->cut[k][i] = on;
}

static void assert_goes_on(struct net *t, uint32_t i, struct node_reply *last)
{
    struct node_reply r = publish(t, i);
    assert_true(r.epoch == last->epoch);
    assert_int_equal(r.seq, last->seq + 1);
    *last = r;
}

static void assert_new_epoch(struct net *t, uint32_t i, struct node_reply *last)
{
    struct node_reply r = publish(t, i);
    assert_true(r.epoch != last->epoch);
    assert_int_equal(r.seq, last->seq + 1);
    *last = r;
}

static void a_rolling_restart_keeps_the_epoch_with_any_number_of_voters(void **state)
{
    (void)state;
    for (uint32_t count = 2; count <= 5; count++) {
        struct net *t = start(count, count);
        struct node_reply last = publish(t, 0);
        assert_true(status(t, 0).change.upgraded);
        for (uint32_t i = 0; i < count; i++) {
            restart(t, i);
            settle(t);
            assert_goes_on(t, i, &last);
        }
        net_destroy(t);
    }
}

static void any_set_may_follow_any_other(void **state)
{
    (void)state;
    static const char *const sets[] = {"124", "12456", "356", "1", "246", "135"};
    struct net *t = start(3, 6);
    struct node_reply last = publish(t, 5);
    for (uint32_t k = 0; k < DUN_COUNT(sets); k++) {
        change(t, k, net_voters(sets[k]));
        assert_goes_on(t, 5 - k, &last);
    }
    net_down(t, 1);
    net_down(t, 3);
    net_down(t, 5);
    restart(t, 2); /* its file still has the first list */
    settle(t);
    assert_goes_on(t, 2, &last);
    assert_true(status(t, 2).change.file_differs);
    assert_int_equal(status(t, 2).change.spare, 1);
    net_destroy(t);
}

static void a_founder_without_seeds_returns_to_its_grown_cluster(void **state)
{
    (void)state;
    struct net *t = start(1, 3);
    t->refusal = DUN_E_DENIED;
    struct node_reply last = publish(t, 0);
    change(t, 0, net_voters("123"));
    net_down(t, 0);
    net_run(t, 70000); /* the gossip has forgotten it */
    t->no_seeds[0] = true;
    net_up(t, 0);
    settle(t);
    assert_goes_on(t, 0, &last);
    net_destroy(t);
}

static void a_change_is_taken_back_only_where_it_was_asked(void **state)
{
    (void)state;
    struct net *t = start(3, 4);
    t->cut[3][0] = t->cut[3][1] = true; /* so it cannot end */
    t->cut[3][2] = true;
    assert_string_equal(net_ask(t, 0, net_voters("124")).code, "");
    net_run(t, 300);
    assert_string_equal(net_ask(t, 1, net_voters("123")).code, "busy");
    assert_string_equal(net_ask(t, 0, net_voters("123")).code, "");
    net_run(t, 1500);
    assert_true(net_ask(t, 1, net_voters("123")).done);
    net_destroy(t);
}

static void a_change_that_cannot_work_is_refused(void **state)
{
    (void)state;
    struct net *t = start(3, 4);
    struct node_reply last = publish(t, 0);
    net_down(t, 2);
    net_run(t, 2000);
    assert_int_equal(status(t, 3).change.spare, 0);
    assert_string_equal(net_ask(t, 0, net_voters("125")).code, "unknown_peer");
    assert_string_equal(net_ask(t, 0, net_voters("13")).code, "would_lose_majority");
    assert_string_equal(net_ask(t, 0, net_voters("1234")).code, "voter_absent");
    change(t, 3, net_voters("124"));
    assert_goes_on(t, 3, &last);
    net_down(t, 0);
    net_down(t, 1);
    net_run(t, 2000);
    assert_string_equal(net_ask(t, 3, net_voters("4")).code, "no_majority");
    struct change forced = net_voters("4");
    forced.force = true;
    change(t, 3, forced);
    assert_new_epoch(t, 3, &last);
    net_destroy(t);
}

static void a_voter_that_was_given_up_returns_with_a_new_id(void **state)
{
    (void)state;
    struct net *t = start(3, 3);
    struct node_reply last = publish(t, 2);
    net_run(t, 100);
    isolate(t, 2, true);
    restart(t, 1);
    net_run(t, 3000);
    assert_string_equal(status(t, 0).code, "waiting_for_voters");
    forget(t, 1, "n3");
    net_run(t, 3000);
    assert_new_epoch(t, 0, &last);
    uint64_t boot = t->boot[2];
    isolate(t, 2, false);
    settle(t);
    assert_true(t->boot[2] != boot);
    net_down(t, 0);
    net_run(t, 2000);
    assert_goes_on(t, 2, &last);
    net_destroy(t);
}

static void a_forgotten_voter_is_not_waited_for_later(void **state)
{
    (void)state;
    struct net *t = start(3, 3);
    struct node_reply last = publish(t, 0);
    net_down(t, 2);
    net_run(t, 2000);
    forget(t, 0, "n3");
    net_run(t, 1000);
    assert_goes_on(t, 1, &last);
    restart(t, 0);
    settle(t);
    assert_new_epoch(t, 0, &last);
    net_destroy(t);
}

static void a_new_cluster_is_upgraded_already(void **state)
{
    (void)state;
    struct net *t = net_create(4, GROUPS, 0);
    const struct change upgrade = {.type = CHANGE_UPGRADE};
    t->voters = 3;
    net_up(t, 0);
    net_up(t, 3);
    net_run(t, 1000);
    assert_string_equal(status(t, 3).code, "not_a_voter");
    assert_string_equal(net_ask(t, 0, upgrade).code, "voter_not_ready");
    net_up(t, 1);
    net_up(t, 2);
    settle(t);
    for (uint32_t i = 0; i < t->count; i++) { /* the last one is an edge */
        struct change_verdict verdict = net_ask(t, i, upgrade);
        assert_string_equal(verdict.code, "");
        assert_true(verdict.done && status(t, i).change.upgraded);
    }
    net_destroy(t);
}

static void candidates_found_a_cluster_and_replace_a_dead_voter_by_zone(void **state)
{
    (void)state;
    static const char *const zones[] = {"a", "a", "b", "c", "c"};
    struct net *t = net_create(5, GROUPS, 0);
    t->candidates = 3;
    memcpy(t->zones, zones, sizeof zones);
    for (uint32_t i = 0; i < 4; i++)
        net_up(t, i);
    net_run(t, 4000);
    assert_string_equal(status(t, 0).code, "no_voters"); /* five are expected */
    net_up(t, 4);
    settle(t);
    assert_true(net_ask(t, 1, net_voters("134")).done);
    struct node_reply last = publish(t, 1);
    net_down(t, 3);
    net_run(t, 3000);
    assert_string_equal(status(t, 0).change.names.at[2], "n4");
    net_run(t, 3000);
    assert_true(net_ask(t, 0, net_voters("135")).done);
    assert_goes_on(t, 4, &last);
    net_destroy(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rolling_restart_keeps_the_epoch_with_any_number_of_voters),
        cmocka_unit_test(any_set_may_follow_any_other),
        cmocka_unit_test(a_founder_without_seeds_returns_to_its_grown_cluster),
        cmocka_unit_test(a_change_is_taken_back_only_where_it_was_asked),
        cmocka_unit_test(a_change_that_cannot_work_is_refused),
        cmocka_unit_test(a_voter_that_was_given_up_returns_with_a_new_id),
        cmocka_unit_test(a_forgotten_voter_is_not_waited_for_later),
        cmocka_unit_test(a_new_cluster_is_upgraded_already),
        cmocka_unit_test(candidates_found_a_cluster_and_replace_a_dead_voter_by_zone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
