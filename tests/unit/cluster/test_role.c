/* tests/unit/cluster/test_role.c: the moves between roles, for every input. */
#include "cluster/role.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void expect(struct role_state *r, struct role_input in, enum role to,
                   enum role_action action)
{
    in.now_ms = r->since_ms + 1;
    assert_int_equal(role_step(r, &in), action);
    assert_int_equal(r->role, to);
}

static void an_edge_with_clients_becomes_a_voter_and_an_edge_again(void **state)
{
    (void)state;
    struct role_state r = {ROLE_EDGE, 0};
    const struct role_input wanted = {.event = ROLE_EV_WANTED, .was_ready = true};
    const struct role_input level = {.event = ROLE_EV_LEVEL, .was_ready = true};
    expect(&r, wanted, ROLE_CATCHING_UP, ROLE_JOIN_GROUPS);
    expect(&r, level, ROLE_CATCHING_UP, ROLE_NO_ACTION);
    expect(&r, (struct role_input){.can_vote = true}, ROLE_PROMOTING, ROLE_NO_ACTION);
    expect(&r, level, ROLE_REPLICA, ROLE_SWITCH_READERS);
    expect(&r, (struct role_input){.spare = true, .was_ready = true}, ROLE_DEMOTING,
           ROLE_OPEN_CACHE);
    expect(&r, level, ROLE_CATCHING_UP, ROLE_SWITCH_READERS);
    expect(&r, (struct role_input){.spare = true}, ROLE_CATCHING_UP, ROLE_NO_ACTION);
    expect(&r, (struct role_input){.spare = true, .replaced = true}, ROLE_RETIRING,
           ROLE_LEAVE_GROUPS);
    expect(&r, (struct role_input){.forgotten = true}, ROLE_EDGE, ROLE_DROP_GROUPS);
}

/* role_step() itself asserts that each move is in its table. */
static void clients_change_sides_only_when_both_are_level(void **state)
{
    (void)state;
    for (unsigned i = 0; i < ROLE_COUNT * 3 * 32; i++) {
        struct role_state before = {(enum role)(i / 96), 0}, r = before;
        struct role_input in = {.event = i / 32 % 3,
                                .was_ready = (i & 1) != 0,
                                .spare = (i & 2) != 0,
                                .can_vote = (i & 4) != 0,
                                .replaced = (i & 8) != 0,
                                .forgotten = (i & 16) != 0};
        enum role_action action = role_step(&r, &in);
        bool switched = role_reads_cache(&r) != role_reads_cache(&before);
        if (in.was_ready) assert_int_equal(switched, action == ROLE_SWITCH_READERS);
        if (action == ROLE_SWITCH_READERS) assert_int_equal(in.event, ROLE_EV_LEVEL);
        if (action == ROLE_DROP_GROUPS) assert_true(in.forgotten && !role_replicates(&before));
        if (!role_replicates(&r)) assert_true(role_reads_cache(&r));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_edge_with_clients_becomes_a_voter_and_an_edge_again),
        cmocka_unit_test(clients_change_sides_only_when_both_are_level),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
