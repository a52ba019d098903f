/* tests/unit/cluster/test_pauses.c: time in which the peer ran. */
#include "cluster/pauses.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void only_the_part_of_a_pause_after_the_start_is_taken_off(void **state)
{
    (void)state;
    static const uint64_t since_ms[] = {0, 100, 150, 200, 350, 600, 700};
    static const uint64_t ran_ms[] = {300, 200, 200, 200, 100, 100, 0};
    struct pauses p = {0};
    assert_int_equal(pauses_ran_ms(&p, 10, 70), 60);
    pauses_add(&p, 100, 200);
    pauses_add(&p, 300, 600);
    for (size_t i = 0; i < sizeof since_ms / sizeof *since_ms; i++)
        assert_int_equal(pauses_ran_ms(&p, since_ms[i], 700), ran_ms[i]);
}

static void a_timeout_ends_even_if_the_peer_hardly_runs(void **state)
{
    (void)state;
    struct pauses p = {0};
    const uint64_t count = PAUSES_MAX + 10;
    for (uint64_t i = 0; i < count; i++)
        pauses_add(&p, i * 100, i * 100 + 100);
    assert_int_equal(pauses_ran_ms(&p, 0, count * 100), 1000);
}

static void the_longest_pause_counts_whole_if_it_ended_in_the_span(void **state)
{
    (void)state;
    struct pauses p = {0};
    assert_int_equal(pauses_longest_ms(&p, 0, 1000), 0);
    pauses_add(&p, 100, 400);
    pauses_add(&p, 500, 600);
    pauses_add(&p, 700, 1700);
    assert_int_equal(pauses_longest_ms(&p, 400, 700), 300);
    assert_int_equal(pauses_longest_ms(&p, 401, 600), 100);
    assert_int_equal(pauses_longest_ms(&p, 601, 700), 0);
    assert_int_equal(pauses_longest_ms(&p, 0, 1700), 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_part_of_a_pause_after_the_start_is_taken_off),
        cmocka_unit_test(a_timeout_ends_even_if_the_peer_hardly_runs),
        cmocka_unit_test(the_longest_pause_counts_whole_if_it_ended_in_the_span),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
