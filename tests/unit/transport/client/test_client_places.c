/* tests/unit/transport/client/test_client_places.c: which address is next, with a clock that only
 * the test moves. Addresses are 192.168.56.N and fd56::N. */
#include "transport/client/client_places.h"

#include "base/assert.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <arpa/inet.h>
#include <cmocka.h>

enum { PORT = 8000, V6 = 0x100 /* added to N */ };

struct fixture {
    struct client_servers servers;
    struct client_places places;
    struct dun_prng prng;
};

static struct fixture *make(const char *list, uint64_t seed)
{
    static struct fixture f;
    char why[256];
    assert_int_equal(client_servers_parse(&f.servers, list, why, sizeof why), DUN_OK);
    client_places_init(&f.places, &f.servers);
    dun_prng_seed(&f.prng, seed);
    return &f;
}

static union client_address address(int n)
{
    union client_address a;
    memset(&a, 0, sizeof a);
    if (n >= V6) {
        a.v6.sin6_family = AF_INET6;
        a.v6.sin6_port = htons(PORT);
        a.v6.sin6_addr.s6_addr[0] = 0xfd;
        a.v6.sin6_addr.s6_addr[15] = (uint8_t)(n - V6);
    } else {
        a.v4.sin_family = AF_INET;
        a.v4.sin_port = htons(PORT);
        a.v4.sin_addr.s_addr = htonl(0xc0a83800U + (uint32_t)n);
    }
    return a;
}

static int number_of(const struct client_target *t)
{
    if (t->address.any.sa_family == AF_INET6) return V6 + t->address.v6.sin6_addr.s6_addr[15];
    return (int)(ntohl(t->address.v4.sin_addr.s_addr) & 0xff);
}

/* The name of @server leads to @list, which ends with 0. */
static void answer(struct fixture *f, uint32_t server, uint64_t now_ms, const int *list)
{
    union client_address found[64];
    uint32_t count = 0;
    for (; list[count] != 0; count++)
        found[count] = address(list[count]);
    client_places_answer(&f->places, server, now_ms, found, count, &f->prng);
}

#define ANSWER(f, server, now_ms, ...) answer(f, server, now_ms, (const int[]){__VA_ARGS__, 0})

/* The next place; 0: none is left. */
static int next(struct fixture *f, uint64_t now_ms, struct client_target *t)
{
    return client_places_next(&f->places, now_ms, 0, &f->prng, t) ? number_of(t) : 0;
}

static void begin(struct fixture *f, uint64_t now_ms)
{
    client_places_begin(&f->places, now_ms);
}

static void clients_spread_evenly_over_one_name(void **state)
{
    enum { CLIENTS = 300 };
    uint32_t hits[256] = {0};
    struct client_target t;
    (void)state;
    for (uint64_t seed = 0; seed < CLIENTS; seed++) {
        struct fixture *f = make("dunlin.test", seed);
        ANSWER(f, 0, 0, 11, 12, 13); /* always in this order, as glibc sorts them */
        hits[next(f, 0, &t)]++;
    }
    for (int n = 11; n <= 13; n++)
        assert_in_range(hits[n], CLIENTS / 3 * 8 / 10, CLIENTS / 3 * 12 / 10);
}

static void first_choices_follow_the_weights(void **state)
{
    enum { CLIENTS = 10000 };
    uint32_t hits[256] = {0};
    struct client_target t;
    (void)state;
    for (uint64_t seed = 0; seed < CLIENTS; seed++) {
        struct fixture *f = make("many=3,b=1,c=6,d=0", seed);
        ANSWER(f, 0, 0, 1, 2, 3); /* a name's weight is that of all its addresses */
        ANSWER(f, 1, 0, 4);
        ANSWER(f, 2, 0, 5);
        ANSWER(f, 3, 0, 6);
        hits[next(f, 0, &t)]++;
    }
    for (int n = 1; n <= 4; n++)
        assert_in_range(hits[n], CLIENTS / 10 * 9 / 10, CLIENTS / 10 * 11 / 10);
    assert_in_range(hits[5], CLIENTS * 58 / 100, CLIENTS * 62 / 100);
    assert_int_equal(hits[6], 0);
}

static void names_that_share_an_address_share_its_place(void **state)
{
    enum { CLIENTS = 3000 };
    uint32_t hits[256] = {0};
    struct client_target t;
    (void)state;
    for (uint64_t seed = 0; seed < CLIENTS; seed++) {
        struct fixture *f = make("n1,alias,n2,n2/path", seed);
        ANSWER(f, 0, 0, 11);
        ANSWER(f, 1, 0, 11);
        ANSWER(f, 2, 0, 12);
        ANSWER(f, 3, 0, 12); /* another path may lead to another server */
        assert_int_equal(f->places.count, 3);
        hits[next(f, 0, &t)]++;
        (void)next(f, 0, &t);
        assert_int_not_equal(next(f, 0, &t), 0);
        assert_int_equal(next(f, 0, &t), 0);
    }
    assert_in_range(hits[11], CLIENTS / 3 * 8 / 10, CLIENTS / 3 * 12 / 10);
}

static void a_round_has_an_order(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct fixture *f = make("a=1000,b,c,d=0", seed);
        struct client_target t, dead = {address(2), 1}, lost = {address(1), 0};
        for (int i = 0; i < 4; i++)
            ANSWER(f, (uint32_t)i, 0, i + 1);
        client_places_failed(&f->places, &dead, 0);
        client_places_good(&f->places, &lost);
        client_places_lost(&f->places, &lost);
        begin(f, 1);
        assert_int_equal(next(f, 1, &t), 3);
        assert_int_equal(next(f, 1, &t), 4); /* weight 0 */
        assert_int_equal(next(f, 1, &t), 1); /* just lost */
        assert_int_equal(next(f, 1, &t), 2); /* dead: only when all others have failed */
        assert_int_equal(next(f, 1, &t), 0);
        assert_false(client_places_left(&f->places, 1));
        begin(f, 2); /* a new round */
        assert_int_equal(next(f, 2, &t), 3);
    }
}

static void a_dead_address_rests_longer_each_time(void **state)
{
    static const uint32_t rests_s[] = {30, 60, 120, 240, 300, 300, 300};
    struct fixture *f = make("a,b", 1);
    struct client_target t, dead = {address(2), 1};
    uint64_t now = 1000;
    (void)state;
    ANSWER(f, 0, 0, 1);
    ANSWER(f, 1, 0, 2);
    for (size_t i = 0; i < DUN_COUNT(rests_s); i++) {
        client_places_failed(&f->places, &dead, now);
        client_places_failed(&f->places, &dead, now + 1); /* tried for want of others: no change */
        uint64_t end = now + rests_s[i] * 1000;
        bool first = false;
        for (int k = 0; k < 20; k++) {
            client_places_good(&f->places, &(struct client_target){address(1), 0});
            assert_int_equal(next(f, end - 1, &t), 1);
        }
        for (int k = 0; k < 100 && !first; k++) {
            client_places_good(&f->places, &(struct client_target){address(1), 0});
            first = next(f, end, &t) == 2;
        }
        assert_true(first);
        now = end;
    }
    client_places_good(&f->places, &dead); /* it works again: all is forgiven */
    client_places_failed(&f->places, &dead, now);
    assert_int_equal(f->places.list[1].rest_ms, now + CLIENT_REST_MS_MIN);
}

static void who_asks_us_to_stay_away_is_left_alone(void **state)
{
    struct client_target t, one = {address(1), 0}, two = {address(2), 0};
    uint64_t earliest = UINT64_MAX, latest = 0;
    (void)state;
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct fixture *f = make("a", seed);
        ANSWER(f, 0, 0, 1, 2);
        client_places_away(&f->places, &one, 0, 5000, &f->prng);
        assert_int_equal(client_places_away_ms(&f->places, 0), 0); /* the other one may be asked */
        assert_int_equal(next(f, 0, &t), 2);
        assert_int_equal(next(f, 0, &t), 0);
        client_places_away(&f->places, &two, 0, 3600 * 1000, &f->prng);
        uint64_t wait = client_places_away_ms(&f->places, 0);
        assert_in_range(wait, 5000, 10000);
        if (wait < earliest) earliest = wait;
        if (wait > latest) latest = wait;
        begin(f, wait - 1);
        assert_int_equal(next(f, wait - 1, &t), 0);
        begin(f, wait);
        assert_int_equal(next(f, wait, &t), 1);
        assert_int_equal(next(f, 2 * CLIENT_AWAY_MS_MAX, &t), 2); /* not for an hour */
    }
    assert_true(latest - earliest > 4000); /* they do not all come back at once */
}

static void families_take_turns(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 50; seed++) {
        struct fixture *f = make("a", seed);
        struct client_target t;
        int family = 0;
        ANSWER(f, 0, 0, 1, 2, 3, V6 + 1, V6 + 2, V6 + 3);
        for (int i = 0; i < 6; i++) {
            assert_true(client_places_next(&f->places, 0, family, &f->prng, &t));
            assert_int_not_equal(t.address.any.sa_family, family);
            family = t.address.any.sa_family;
        }
    }
}

static void names_are_asked_for_again(void **state)
{
    struct fixture *f = make("name,192.168.56.9,[fe80::9%eth0]", 1);
    struct client_target t;
    (void)state;
    for (uint32_t i = 0; i < 3; i++) {
        assert_true(client_places_asks(&f->places, i, 0));
        ANSWER(f, i, 0, (int)i + 1);
        assert_false(client_places_asks(&f->places, i, CLIENT_FRESH_MS - 1));
        assert_int_equal(client_places_asks(&f->places, i, CLIENT_FRESH_MS), i == 0);
    }
    for (int i = 0; i < 3; i++) {
        begin(f, 1);
        assert_false(client_places_asks(&f->places, 0, 1)); /* the round is not over */
        assert_int_not_equal(next(f, 1, &t), 0);
    }
    begin(f, 1);
    assert_true(client_places_asks(&f->places, 0, 1)); /* all have failed */
    assert_false(client_places_asks(&f->places, 1, 1));
    client_places_answer(&f->places, 0, 1, NULL, 0, &f->prng); /* the resolver is dead */
    assert_true(client_places_asks(&f->places, 0, 1));
    assert_int_equal(f->places.list[0].servers, 1); /* so the old address is still good */
    ANSWER(f, 0, 1, 1);
    assert_false(client_places_asks(&f->places, 0, 1));
}

static void addresses_come_and_go(void **state)
{
    struct fixture *f = make("a", 1);
    struct client_target t, dead = {address(1), 0};
    (void)state;
    ANSWER(f, 0, 0, 1, 2);
    client_places_failed(&f->places, &dead, 0);
    ANSWER(f, 0, 1, 2, 3);
    int sum = next(f, 1, &t) + next(f, 1, &t);
    assert_int_equal(sum, 2 + 3);
    assert_int_equal(next(f, 1, &t), 0);
    client_places_failed(&f->places, &dead, 1); /* a late verdict on one that is gone */
    ANSWER(f, 0, 2, 1, 2, 3, 4);
    assert_int_equal(next(f, 2, &t), 4); /* new, so it joins the round */
    assert_int_equal(next(f, 2, &t), 1); /* back, and still known to be dead */
    assert_int_equal(next(f, 2, &t), 0);
}

/* Whatever names lead to, each server has a place, and a round offers no place twice. */
static void any_number_of_addresses_is_borne(void **state)
{
    static const char *const lists[] = {
        "a",
        "a,b,c",
        "a,b,c,d,e,f,g,h,i,j",
        "a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q,r,s,t,u,v,w,x,y,z,A,B,C,D,E,F", /* as many as allowed */
    };
    (void)state;
    for (size_t k = 0; k < 4 * 10; k++) {
        struct fixture *f = make(lists[k % 4], k);
        for (uint64_t now = 0; now < 10; now++) {
            for (uint32_t i = 0; i < f->servers.count; i++) {
                int list[31] = {0};
                uint64_t count = dun_prng_range(&f->prng, 1, 30);
                int from = (int)dun_prng_range(&f->prng, 1, 200);
                for (uint64_t n = 0; n < count; n++)
                    list[n] = from + (int)n + (n % 2 == 0 ? 0 : V6);
                answer(f, i, now, list);
            }
            uint32_t seen = 0, offered = 0;
            bool twice[2 * V6] = {false};
            struct client_target t;
            for (uint32_t i = 0; i < f->places.count; i++)
                seen |= f->places.list[i].servers;
            assert_int_equal(seen, (1ULL << f->servers.count) - 1);
            client_places_good(&f->places, &f->places.list[0].target);
            for (int n; (n = next(f, now, &t)) != 0; offered++) {
                assert_false(twice[n]);
                twice[n] = true;
                if (n % 3 == 0) client_places_failed(&f->places, &t, now);
            }
            assert_in_range(offered, 1, CLIENT_PLACES_MAX);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(clients_spread_evenly_over_one_name),
        cmocka_unit_test(first_choices_follow_the_weights),
        cmocka_unit_test(names_that_share_an_address_share_its_place),
        cmocka_unit_test(a_round_has_an_order),
        cmocka_unit_test(a_dead_address_rests_longer_each_time),
        cmocka_unit_test(who_asks_us_to_stay_away_is_left_alone),
        cmocka_unit_test(families_take_turns),
        cmocka_unit_test(names_are_asked_for_again),
        cmocka_unit_test(addresses_come_and_go),
        cmocka_unit_test(any_number_of_addresses_is_borne),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
