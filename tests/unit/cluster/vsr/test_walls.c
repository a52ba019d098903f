/* tests/unit/cluster/vsr/test_walls.c: the bounds of the wall clocks, and what a quorum agrees on. */
#include "cluster/vsr/walls.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { WALL_MS = 1000000 };

static void expect(const struct walls *w, uint64_t slots, uint32_t quorum, uint64_t now_ms,
                   struct walls_span span)
{
    struct walls_span got = walls_of_quorum(w, slots, quorum, now_ms);
    assert_int_equal(got.reached_ms, span.reached_ms);
    assert_int_equal(got.not_passed_ms, span.not_passed_ms);
}

static void a_late_packet_lowers_only_the_lower_bound(void **state)
{
    (void)state;
    struct walls w = {};
    walls_note(&w, 0, WALL_MS, 800, 1000);
    expect(&w, 1, 1, 1000, (struct walls_span){WALL_MS, WALL_MS + 200});
    walls_note(&w, 0, WALL_MS + 100, 1095, 1100);
    expect(&w, 1, 1, 1100, (struct walls_span){WALL_MS + 100, WALL_MS + 105});
    walls_note(&w, 0, WALL_MS + 200, 1100, 9000);
    expect(&w, 1, 1, 9000, (struct walls_span){WALL_MS + 200, WALL_MS + 8005});
}

static void a_step_in_either_direction_replaces_both_bounds(void **state)
{
    (void)state;
    struct walls w = {};
    walls_note(&w, 0, WALL_MS, 1000, 1000);
    walls_note(&w, 0, 2 * (uint64_t)WALL_MS, 1000, 1010);
    expect(&w, 1, 1, 1010, (struct walls_span){2 * (uint64_t)WALL_MS, 2 * (uint64_t)WALL_MS + 10});
    walls_note(&w, 0, 5, 1010, 1020);
    expect(&w, 1, 1, 1020, (struct walls_span){5, 15});
}

static void the_span_narrows_as_more_voters_are_known(void **state)
{
    (void)state;
    static const uint64_t walls_ms[] = {50, 10, 40, 20, 30};
    static const struct walls_span then[] = {{}, {}, {10, 50}, {20, 40}, {30, 30}};
    struct walls w = {};
    walls_note(&w, 5, 1, 1000, 1000); /* no voter */
    for (uint32_t i = 0; i < 5; i++) {
        walls_note(&w, i, walls_ms[i], 1000, 1000);
        expect(&w, 31, 3, 1000, then[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_late_packet_lowers_only_the_lower_bound),
        cmocka_unit_test(a_step_in_either_direction_replaces_both_bounds),
        cmocka_unit_test(the_span_narrows_as_more_voters_are_known),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
