/* tests/unit/cluster/publish/test_admit.c: which publishes a primary takes, and in which order. */
#include "tests/unit/cluster/cluster_net.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct net *formed(uint32_t voters)
{
    struct net *t = net_create(voters, 1, 0);
    for (uint32_t i = 0; i < voters; i++)
        net_up(t, i);
    assert_true(net_until_ready(t, 10000));
    net_run(t, 5000);
    return t;
}

static uint64_t head(const struct net *t, uint32_t i)
{
    struct node_group g;
    node_group(t->node[i], 0, &g);
    return g.op;
}

static void a_publish_does_not_overtake_one_that_was_lost(void **state)
{
    (void)state;
    struct net *t = formed(3);
    uint32_t primary = net_primary(t, 0), origin = (primary + 1) % 3;
    t->cut[origin][primary] = true;
    assert_int_equal(net_publish(t, origin, 1, "c", "", "1"), DUN_OK);
    net_run(t, 5);
    t->cut[origin][primary] = false;
    assert_int_equal(net_publish(t, origin, 2, "c", "", "2"), DUN_OK);
    assert_true(net_until_reply(t, 2, 100));
    assert_int_equal(t->replies[1].seq, 1);
    assert_int_equal(t->replies[2].seq, 2);
    net_destroy(t);
}

static void publishes_wait_at_their_origins_while_the_primary_has_a_backlog(void **state)
{
    (void)state;
    struct net *t = formed(5);
    uint32_t primary = net_primary(t, 0), origin = (primary + 1) % 5;
    for (uint32_t i = 0; i < 5; i++)
        t->cut[primary][i] = i != origin;
    assert_int_equal(net_publish(t, primary, 1, "c", "", "1"), DUN_OK);
    net_run(t, 210);
    uint64_t before = head(t, primary);
    assert_int_equal(net_publish(t, origin, 2, "c", "", "2"), DUN_OK);
    assert_int_equal(net_publish(t, primary, 3, "c", "", "3"), DUN_OK);
    assert_false(net_until_reply(t, 2, 30));
    assert_int_equal(head(t, primary), before);
    memset(t->cut, 0, sizeof t->cut);
    for (uint64_t cookie = 1; cookie <= 3; cookie++) {
        assert_true(net_until_reply(t, cookie, 2000));
        assert_int_equal(t->replies[cookie].err, DUN_OK);
    }
    net_destroy(t);
}

static size_t bytes_from(const struct net *t, uint32_t from)
{
    size_t bytes = 0;
    for (uint32_t k = 0; k < t->packet_count; k++)
        if (t->packets[k].from == from && t->packets[k].bytes != NULL)
            bytes += t->packets[k].bytes->len;
    return bytes;
}

static void the_repeat_of_a_committed_publish_is_replicated_without_its_payload(void **state)
{
    (void)state;
    static char data[50000];
    memset(data, '1', sizeof data - 1);
    struct net *t = formed(3);
    uint32_t primary = net_primary(t, 0), origin = (primary + 1) % 3;
    assert_int_equal(net_publish(t, origin, 1, "c", "", data), DUN_OK);
    net_run(t, 1);
    struct net_packet copy = {0};
    for (uint32_t k = 0; k < t->packet_count; k++)
        if (t->packets[k].bytes->len >= sizeof data) copy = t->packets[k];
    assert_non_null(copy.bytes);
    dun_blob_ref(copy.bytes);
    assert_true(net_until_reply(t, 1, 100));
    net_run(t, 10);
    uint64_t before = head(t, primary);
    t->packets[t->packet_count++] = copy;
    net_run(t, 1);
    assert_int_equal(head(t, primary), before + 1);
    assert_true(bytes_from(t, primary) < 2000);
    net_run(t, 10);
    assert_int_equal(net_position(t, origin, "c").seq, 1);
    net_destroy(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_publish_does_not_overtake_one_that_was_lost),
        cmocka_unit_test(publishes_wait_at_their_origins_while_the_primary_has_a_backlog),
        cmocka_unit_test(the_repeat_of_a_committed_publish_is_replicated_without_its_payload),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
