/* The units of each clock agree. Readings are compared by order, never by how long they took. */
#include "base/clock.h"

#include <time.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void the_monotonic_clock_is_the_same_in_all_units(void **state)
{
    (void)state;
    struct timespec before;
    assert_int_equal(clock_gettime(CLOCK_MONOTONIC, &before), 0);
    uint64_t first_ns = dun_clock_mono_ns();
    uint64_t us = dun_clock_mono_us();
    uint64_t ms = dun_clock_mono_ms();
    uint64_t last_ns = dun_clock_mono_ns();
    assert_true(first_ns / 1000000000 >= (uint64_t)before.tv_sec);
    assert_in_range(us, first_ns / 1000, last_ns / 1000);
    assert_in_range(ms, first_ns / 1000000, last_ns / 1000000);
    assert_true(dun_clock_boot_ms() >= ms);
}

static uint64_t unix_time_us(void)
{
    struct timespec t;
    assert_int_equal(clock_gettime(CLOCK_REALTIME, &t), 0);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

static void the_wall_clock_is_unix_time_in_all_units(void **state)
{
    (void)state;
    uint64_t before_s = (uint64_t)time(NULL);
    uint64_t first_us = unix_time_us();
    uint64_t ms = dun_clock_wall_ms();
    uint64_t s = dun_clock_wall_s();
    uint64_t last_us = unix_time_us();
    assert_in_range(ms, first_us / 1000, last_us / 1000);
    assert_in_range(s, before_s, last_us / 1000000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_monotonic_clock_is_the_same_in_all_units),
        cmocka_unit_test(the_wall_clock_is_unix_time_in_all_units),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
