/* Publishes with a version or skip_history, through restarts. */
#include "tests/unit/cluster/cluster_net.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { GROUPS = 8, CHANNELS = 24 };

static dun_err submit(struct net *t, uint32_t peer, const char *channel,
                      struct store_publish_options options)
{
    struct node_event ev = {.type = NODE_EV_SUBMIT};
    ev.submit.channel = dun_slice_str(channel);
    ev.submit.data = dun_slice_str("1");
    ev.submit.options = options;
    t->replied[0] = false;
    dun_err e = net_event(t, peer, ev);
    if (e != DUN_OK) return e;
    assert_true(net_until_reply(t, 0, 2000));
    return t->replies[0].err;
}

/* Publishes @version to every channel; each then has @seq, and all peers have the same state. */
static void publish_all(struct net *t, uint32_t peer, uint64_t version, uint64_t seq)
{
    for (int i = 0; i < CHANNELS; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "c%d", i);
        assert_int_equal(submit(t, peer, name, (struct store_publish_options){.version = version}),
                         DUN_OK);
        assert_int_equal(t->replies[0].seq, seq);
    }
    net_run(t, 500);
    for (uint32_t g = 0; g < GROUPS; g++)
        for (uint32_t i = 1; i < t->count; i++)
            assert_true(store_digest(t->store[0], g) == store_digest(t->store[i], g));
}

static void restart(struct net *t, uint32_t peer)
{
    net_down(t, peer);
    net_up(t, peer);
    assert_true(net_until_ready(t, 10000));
    net_run(t, 3000);
}

static struct net *start(void)
{
    struct net *t = net_create(3, GROUPS, 0);
    for (uint32_t i = 0; i < t->count; i++)
        net_up(t, i);
    assert_true(net_until_ready(t, 10000));
    return t;
}

static void versions_outlive_the_restart_of_every_peer(void **state)
{
    struct net *t = start();
    (void)state;
    publish_all(t, 0, 5, 1);
    for (uint32_t peer = 0; peer < t->count; peer++) {
        restart(t, peer);
        publish_all(t, peer, 5, 1);
    }
    publish_all(t, 1, 6, 2);
    net_destroy(t);
}

static void a_skipped_message_reaches_all_peers_and_no_log(void **state)
{
    struct net *t = start();
    uint64_t before = t->commits[2];
    (void)state;
    assert_int_equal(submit(t, 0, "a", (struct store_publish_options){.skip_history = true}),
                     DUN_OK);
    net_run(t, 500);
    assert_int_equal(t->replies[0].seq, 0);
    assert_int_equal(t->commits[2], before + 1);
    assert_int_equal(net_position(t, 2, "a").seq, 0);
    net_destroy(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(versions_outlive_the_restart_of_every_peer),
        cmocka_unit_test(a_skipped_message_reaches_all_peers_and_no_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
