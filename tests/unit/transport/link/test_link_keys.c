/* The cluster key is rotated while packets flow. */
#include "tests/unit/transport/link/peer.h"

#include <nng/nng.h>

static struct peer a, b;

enum { OLD = 1, NEW };

/* "12": seals with key 1, opens with both. */
static dun_err set(struct peer *p, const char *numbers)
{
    uint8_t keys[LINK_KEYS_MAX + 1][LINK_KEY_BYTES];
    uint32_t count = (uint32_t)strlen(numbers);
    for (uint32_t i = 0; i < count; i++)
        memset(keys[i], numbers[i] - '0', sizeof keys[i]);
    return link_set_keys(p->link, keys, count);
}

static void both_ways(uint64_t *number)
{
    for (int plane = 0; plane < LINK_PLANES; plane++) {
        uint64_t had_a = peer_read(&a, &a.packets[plane]), had_b = peer_read(&b, &b.packets[plane]);
        const char *to_a = link_addr(a.link, (enum node_plane)plane),
                   *to_b = link_addr(b.link, (enum node_plane)plane);
        ++*number;
        assert_int_equal(peer_send(&a, (enum node_plane)plane, to_b, "b2", 40, *number), DUN_OK);
        assert_int_equal(peer_send(&b, (enum node_plane)plane, to_a, "a1", 40, *number), DUN_OK);
        assert_true(peer_wait(&a, &a.packets[plane], had_a + 1));
        assert_true(peer_wait(&b, &b.packets[plane], had_b + 1));
    }
}

static void a_key_is_rotated_in_three_steps(void **state)
{
    (void)state;
    static const char *const steps[] = {"12", "21", "2"};
    uint64_t number = 0;
    struct link_stats s;
    peer_open(&a, &(struct peer_options){.name = "a1", .boot = 1, .key = OLD});
    peer_open(&b, &(struct peer_options){.name = "b2", .boot = 2, .key = OLD});
    both_ways(&number);
    for (size_t i = 0; i < DUN_COUNT(steps); i++) {
        assert_int_equal(set(&a, steps[i]), DUN_OK);
        both_ways(&number); /* one has the next step, the other not yet */
        assert_int_equal(set(&b, steps[i]), DUN_OK);
        both_ways(&number);
    }
    link_stats(a.link, &s);
    assert_int_equal(s.refused_seal, 0);
    assert_int_equal(set(&a, "1"), DUN_OK); /* the old one alone is of no use any more */
    assert_int_equal(peer_send(&a, NODE_GOSSIP, link_addr(b.link, NODE_GOSSIP), "b2", 40, 99),
                     DUN_OK);
    PEER_STAT(&b, refused_seal, 1);
    peer_close(&a);
    peer_close(&b);
}

static void keys_do_not_come_or_go_while_it_runs(void **state)
{
    (void)state;
    peer_open(&a, &(struct peer_options){.name = "a1", .boot = 1});
    peer_open(&b, &(struct peer_options){.name = "b2", .boot = 2, .key = OLD});
    assert_int_equal(set(&a, "1"), DUN_E_CONFIG);
    assert_int_equal(set(&b, ""), DUN_E_CONFIG);
    assert_int_equal(set(&b, "12345"), DUN_E_CONFIG);
    peer_close(&a);
    peer_close(&b);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_is_rotated_in_three_steps),
        cmocka_unit_test(keys_do_not_come_or_go_while_it_runs),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    nng_fini();
    return failed;
}
