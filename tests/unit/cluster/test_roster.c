/* tests/unit/cluster/test_roster.c: all peers agree on the voters, and primaries spread evenly. */
#include "cluster/roster.h"

#include "base/assert.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static const char *const names[] = {"n1", "n2", "n3", "n4", "n5", "n6", "n7"};

static struct roster roster_of(uint32_t count)
{
    struct roster r;
    roster_init(&r, names, count);
    return r;
}

static void slots_follow_the_names_and_not_the_order_of_the_list(void **state)
{
    (void)state;
    static const char *const mixed[] = {"n3", "n1", "n2"};
    struct roster r;
    struct roster sorted = roster_of(3);
    roster_init(&r, mixed, 3);
    assert_int_equal(roster_find(&r, "n2"), 1);
    assert_int_equal(roster_find(&r, "n3"), 2);
    assert_int_equal(roster_find(&r, "n4"), r.count);
    assert_true(roster_equal(&r, &sorted));
}

static void a_member_is_a_name_and_an_id(void **state)
{
    (void)state;
    const struct dun_id none = {0, 0}, one = {0, 1}, two = {1, 1};
    struct roster r = {0}, names_only = roster_of(2);
    roster_add(&r, "n2", one);
    roster_add(&r, "n1", none);
    assert_true(roster_is_member(&r, "n2", one));
    assert_false(roster_is_member(&r, "n2", two));
    assert_false(roster_is_member(&r, "n1", one));
    assert_false(roster_is_member(&r, "n1", none));
    assert_true(roster_same_names(&r, &names_only));
    assert_false(roster_equal(&r, &names_only));
    assert_int_equal(r.quorum, 2);
}

static void quorums_have_a_voter_in_common(void **state)
{
    (void)state;
    for (uint32_t n = 1; n <= DUN_VOTERS_MAX; n++) {
        struct roster r = roster_of(n);
        assert_int_equal(r.count, n);
        assert_true(2 * r.quorum > n);
    }
}

static void an_order_is_a_permutation(void **state)
{
    (void)state;
    for (uint32_t n = 1; n <= 5; n++) {
        struct roster r = roster_of(n);
        for (uint32_t g = 0; g < 64; g++) {
            uint8_t order[DUN_VOTERS_MAX];
            unsigned seen = 0;
            roster_order(&r, g, order);
            for (uint32_t i = 0; i < n; i++)
                seen |= 1u << order[i];
            assert_int_equal(seen, (1u << n) - 1);
        }
    }
}

static void primaries_spread_over_the_voters(void **state)
{
    (void)state;
    uint32_t led[5] = {0};
    struct roster r = roster_of(5);
    for (uint32_t g = 0; g < 256; g++) {
        uint8_t order[DUN_VOTERS_MAX];
        roster_order(&r, g, order);
        led[order[0]]++;
    }
    for (uint32_t i = 0; i < 5; i++) {
        assert_true(led[i] > 256 / 5 / 2);
        assert_true(led[i] < 256 / 5 * 2);
    }
}

static void a_voter_more_moves_only_the_groups_it_takes(void **state)
{
    (void)state;
    struct roster four = roster_of(4), five = roster_of(5);
    for (uint32_t g = 0; g < 256; g++) {
        uint8_t small[DUN_VOTERS_MAX], large[DUN_VOTERS_MAX];
        roster_order(&four, g, small);
        roster_order(&five, g, large);
        if (large[0] != 4) assert_int_equal(large[0], small[0]);
    }
}

static void other_voters_or_groups_are_another_cluster(void **state)
{
    (void)state;
    struct roster r = roster_of(3), other = roster_of(4);
    assert_true(roster_hash(&r, 64) != roster_hash(&other, 64));
    roster_init(&other, names + 1, 3);
    assert_true(roster_hash(&r, 64) != roster_hash(&other, 64));
    assert_true(roster_hash(&r, 64) != roster_hash(&r, 32));
}

/* A cluster is upgraded peer by peer, so another hash would split it. */
static void the_hashes_are_those_of_all_versions(void **state)
{
    (void)state;
    static const uint8_t orders[][3] = {{0, 2, 1}, {0, 2, 1}, {1, 0, 2}, {1, 0, 2},
                                        {1, 0, 2}, {2, 0, 1}, {0, 2, 1}, {1, 2, 0}};
    struct roster r = roster_of(3);
    assert_true(roster_hash(&r, 64) == 0x89bb2363487d8c02u);
    for (uint32_t g = 0; g < DUN_COUNT(orders); g++) {
        uint8_t order[DUN_VOTERS_MAX];
        roster_order(&r, g, order);
        assert_memory_equal(order, orders[g], 3);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(slots_follow_the_names_and_not_the_order_of_the_list),
        cmocka_unit_test(a_member_is_a_name_and_an_id),
        cmocka_unit_test(quorums_have_a_voter_in_common),
        cmocka_unit_test(an_order_is_a_permutation),
        cmocka_unit_test(primaries_spread_over_the_voters),
        cmocka_unit_test(a_voter_more_moves_only_the_groups_it_takes),
        cmocka_unit_test(other_voters_or_groups_are_another_cluster),
        cmocka_unit_test(the_hashes_are_those_of_all_versions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
