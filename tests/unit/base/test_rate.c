/* The rate limit, in virtual time. */
#include "base/rate.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static const struct dun_rate_limit limit = {.interval_us = 100, .burst_us = 300};

static int take_all(struct dun_rate *r, uint64_t now_us)
{
    int count = 0;
    while (count < 100 && dun_rate_take(r, limit, now_us))
        count++;
    return count;
}

static void a_burst_passes_and_then_the_sustained_rate(void **state)
{
    (void)state;
    struct dun_rate r = {0};
    assert_int_equal(take_all(&r, 0), 3);
    for (uint64_t now_us = 100; now_us <= 1000; now_us += 100)
        assert_int_equal(take_all(&r, now_us), 1);
}

static void a_long_pause_saves_up_one_burst_only(void **state)
{
    (void)state;
    struct dun_rate r = {0};
    assert_int_equal(take_all(&r, 1000), 3);
    assert_false(dun_rate_idle(&r, 1299));
    assert_true(dun_rate_idle(&r, 1300));
    assert_int_equal(take_all(&r, 1000000), 3);
}

static void a_debt_over_the_limit_delays_later_events(void **state)
{
    (void)state;
    struct dun_rate r = {.due_us = 5 * limit.interval_us};
    assert_false(dun_rate_take(&r, limit, 200));
    assert_true(dun_rate_take(&r, limit, 201));
}

static void a_window_holds_its_maximum_and_starts_again(void **state)
{
    (void)state;
    struct dun_rate_window w = {0};
    assert_true(dun_rate_window_take(&w, 7, 6, 10));
    assert_false(dun_rate_window_take(&w, 7, 5, 10));
    assert_false(dun_rate_window_take(&w, 7, UINT64_MAX, 10));
    assert_true(dun_rate_window_take(&w, 7, 4, 10));
    assert_false(dun_rate_window_take(&w, 7, 1, 10));
    assert_true(dun_rate_window_take(&w, 8, 10, 10));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_burst_passes_and_then_the_sustained_rate),
        cmocka_unit_test(a_long_pause_saves_up_one_burst_only),
        cmocka_unit_test(a_debt_over_the_limit_delays_later_events),
        cmocka_unit_test(a_window_holds_its_maximum_and_starts_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
