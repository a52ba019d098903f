/* Which voter an edge uses. */
#include "cluster/edge/choice.h"
#include "tests/unit/store/fixture.h"

enum { NOW_MS = 1000000 };

static const struct edge_candidate three[] = {
    {.peer.name = "v1"}, {.peer.name = "v2"}, {.peer.name = "v3"}};

static const char *best(const struct edge_choice *c, const struct edge_candidate *voters,
                        uint64_t now_ms)
{
    return edge_choice_best(c, "e", voters, 3, now_ms)->peer.name;
}

static void without_voters_there_is_no_choice(void **state)
{
    (void)state;
    assert_null(edge_choice_best(&(struct edge_choice){0}, "e", three, 0, NOW_MS));
}

static void edges_spread_evenly_and_only_those_of_a_lost_voter_move(void **state)
{
    (void)state;
    const struct edge_choice c = {0};
    const struct edge_candidate reversed[] = {three[2], three[1], three[0]};
    uint32_t edges[3] = {0}, moved_to[2] = {0};
    for (uint32_t i = 0; i < 900; i++) {
        char self[16];
        (void)snprintf(self, sizeof self, "edge-%u", i);
        ptrdiff_t first = edge_choice_best(&c, self, three, 3, NOW_MS) - three;
        ptrdiff_t second = edge_choice_best(&c, self, three, 2, NOW_MS) - three;
        assert_int_equal(edge_choice_best(&c, self, reversed, 3, NOW_MS) - reversed, 2 - first);
        edges[first]++;
        if (first == 2)
            moved_to[second]++;
        else
            assert_int_equal(second, first);
    }
    for (size_t i = 0; i < 3; i++)
        assert_in_range(edges[i], 250, 350);
    assert_in_range(moved_to[0], 110, 190);
    assert_in_range(moved_to[1], 110, 190);
}

static void a_suspect_voter_comes_after_the_ready_ones_and_before_one_that_failed(void **state)
{
    (void)state;
    struct edge_choice c = {0};
    struct edge_candidate voters[] = {three[0], three[1], three[2]};
    ptrdiff_t first = edge_choice_best(&c, "e", voters, 3, NOW_MS) - voters;
    voters[first].suspect = true;
    assert_string_not_equal(best(&c, voters, NOW_MS), voters[first].peer.name);
    for (ptrdiff_t i = 0; i < 3; i++)
        if (i != first) edge_choice_failed(&c, voters[i].peer.name, NOW_MS);
    assert_string_equal(best(&c, voters, NOW_MS), voters[first].peer.name);
}

static void a_voter_whose_feeds_are_behind_comes_before_only_a_suspect_one(void **state)
{
    (void)state;
    const struct edge_choice c = {0};
    for (size_t behind = 0; behind < 3; behind++) {
        struct edge_candidate voters[] = {three[0], three[1], three[2]};
        voters[behind].feeds_behind = voters[(behind + 1) % 3].suspect = true;
        assert_string_equal(best(&c, voters, NOW_MS), three[(behind + 2) % 3].peer.name);
        voters[(behind + 2) % 3].suspect = true;
        assert_string_equal(best(&c, voters, NOW_MS), three[behind].peer.name);
    }
}

static void when_all_have_failed_the_one_that_was_left_first_is_chosen(void **state)
{
    (void)state;
    for (size_t first = 0; first < 3; first++) {
        struct edge_choice c = {0};
        for (size_t i = 0; i < 3; i++)
            edge_choice_failed(&c, three[(first + i) % 3].peer.name, NOW_MS + i);
        assert_string_equal(best(&c, three, NOW_MS + 3), three[first].peer.name);
    }
}

static void
each_failure_doubles_the_penalty_up_to_a_limit_and_a_quiet_minute_resets_it(void **state)
{
    (void)state;
    static const struct {
        uint64_t quiet_ms, want_s;
    } t[] = {{0, 2},   {0, 4},   {0, 8},   {0, 16},      {0, 32},   {0, 64},
             {0, 128}, {0, 256}, {0, 256}, {60000, 256}, {60001, 2}};
    struct edge_choice c = {0};
    uint64_t now_ms = NOW_MS;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        now_ms += t[i].quiet_ms;
        edge_choice_failed(&c, "v1", now_ms);
        now_ms += t[i].want_s * 1000;
        assert_true(edge_choice_avoids(&c, "v1", now_ms - 1));
        assert_false(edge_choice_avoids(&c, "v1", now_ms));
        assert_false(edge_choice_avoids(&c, "v2", now_ms - 1));
    }
}

static void a_full_table_forgets_the_penalty_that_ends_first(void **state)
{
    (void)state;
    struct edge_choice c = {0};
    char name[16];
    for (uint32_t i = 0; i <= DUN_COUNT(c.voters); i++) {
        (void)snprintf(name, sizeof name, "v%u", i);
        edge_choice_failed(&c, name, NOW_MS + i);
        if (i == 0) edge_choice_failed(&c, name, NOW_MS);
    }
    for (uint32_t i = 0; i <= DUN_COUNT(c.voters); i++) {
        (void)snprintf(name, sizeof name, "v%u", i);
        assert_int_equal(edge_choice_avoids(&c, name, NOW_MS + 100), i != 1);
    }
    assert_false(edge_choice_avoids(&c, name, NOW_MS + 2100)); /* it inherits no failure */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(without_voters_there_is_no_choice),
        cmocka_unit_test(edges_spread_evenly_and_only_those_of_a_lost_voter_move),
        cmocka_unit_test(a_suspect_voter_comes_after_the_ready_ones_and_before_one_that_failed),
        cmocka_unit_test(a_voter_whose_feeds_are_behind_comes_before_only_a_suspect_one),
        cmocka_unit_test(when_all_have_failed_the_one_that_was_left_first_is_chosen),
        cmocka_unit_test(
            each_failure_doubles_the_penalty_up_to_a_limit_and_a_quiet_minute_resets_it),
        cmocka_unit_test(a_full_table_forgets_the_penalty_that_ends_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
