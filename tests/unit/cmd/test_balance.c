/* Claims of cmd/dunlin/balance.c: a rebalance ends, whatever sends the clients to their next peer. */
#include "cmd/dunlin/balance.h"

#include "base/assert.h"
#include "base/prng.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { PEERS_MAX = 40, ROUNDS_MAX = 200, SEEDS = 20 };

enum routing { LEAST, RANDOM, STICKY, OLD_PEERS_ONLY };

struct example {
    uint32_t old_peers, new_peers, clients_each, rate;
    uint32_t surplus; /* what the first peer has besides */
};

struct outcome {
    enum balance_verdict verdict;
    uint64_t moved;
};

static uint32_t route_client(const struct example *x, const struct balance_peer *peers,
                             enum routing routing, uint32_t from, struct dun_prng *prng)
{
    uint32_t count = x->old_peers + x->new_peers;
    uint32_t least = 0;
    if (routing == STICKY) return from;
    if (routing != LEAST)
        return (uint32_t)dun_prng_range(prng, 0, (routing == RANDOM ? count : x->old_peers) - 1);
    for (uint32_t i = 1; i < count; i++)
        if (peers[i].clients < peers[least].clients) least = i;
    return least;
}

static struct outcome simulate(const struct example *x, enum routing routing, uint64_t seed)
{
    struct balance_peer peers[PEERS_MAX] = {0};
    struct balance b = {.rate = x->rate, .tolerance = 5};
    struct outcome o = {0};
    struct dun_prng prng;
    uint32_t count = x->old_peers + x->new_peers;
    DUN_ASSERT(count > 0 && count <= PEERS_MAX);
    dun_prng_seed(&prng, seed);
    for (uint32_t i = 0; i < x->old_peers; i++)
        peers[i].clients = x->clients_each;
    peers[0].clients += x->surplus;
    for (int round = 0; (o.verdict = balance_plan(&b, peers, count)) == BALANCE_MOVE; round++) {
        uint64_t rate = 0;
        assert_true(round < ROUNDS_MAX);
        for (uint32_t i = 0; i < count; i++) {
            assert_true(peers[i].count <= 10 * (uint64_t)peers[i].rate);
            rate += peers[i].rate;
            o.moved += peers[i].count;
            for (uint64_t k = 0; k < peers[i].count; k++) {
                peers[i].clients--;
                peers[route_client(x, peers, routing, i, &prng)].clients++;
            }
        }
        assert_int_equal(rate, x->rate);
    }
    uint64_t mean = balance_total(peers, count) / count;
    for (uint32_t i = 0; i < count && o.verdict == BALANCE_EVEN; i++)
        assert_in_range(peers[i].clients, mean - mean / 20, mean + mean / 20 + 1);
    return o;
}

static const struct example examples[] = {
    {1, 1, 9, 500, 0},      {2, 1, 90, 500, 0},    {3, 1, 40, 1, 0},     {2, 2, 5000, 500, 0},
    {10, 1, 1000, 2000, 0}, {30, 10, 300, 100, 0}, {2, 1, 75, 300, 150}, {5, 1, 2000, 2000, 7000}};

static void new_peers_get_their_share(void **state)
{
    (void)state;
    for (const struct example *x = examples; x < examples + DUN_COUNT(examples); x++) {
        uint64_t total = (uint64_t)x->old_peers * x->clients_each + x->surplus;
        struct outcome o = simulate(x, LEAST, 0);
        assert_int_equal(o.verdict, BALANCE_EVEN);
        assert_true(o.moved <=
                    total * x->new_peers / (x->old_peers + x->new_peers) + x->surplus + 1);
        for (uint64_t seed = 0; seed < SEEDS; seed++) {
            o = simulate(x, RANDOM, seed);
            assert_int_equal(o.verdict, BALANCE_EVEN);
            assert_true(o.moved <= 2 * total + 100);
        }
    }
}

static void moves_that_do_not_help_end(void **state)
{
    (void)state;
    for (const struct example *x = examples; x < examples + DUN_COUNT(examples); x++) {
        for (enum routing routing = STICKY; routing <= OLD_PEERS_ONLY; routing++) {
            struct outcome o = simulate(x, routing, 1);
            assert_int_equal(o.verdict, BALANCE_STUCK);
            assert_true(o.moved <=
                        2 * ((uint64_t)x->old_peers * x->clients_each + x->surplus) + 200);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(new_peers_get_their_share),
        cmocka_unit_test(moves_that_do_not_help_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
