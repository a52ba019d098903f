/* base/clock.c: see the header. */
#include "base/clock.h"

#include <time.h>

static uint64_t read_ns(clockid_t clock)
{
    struct timespec t;
    (void)clock_gettime(clock, &t); /* fails only for a clock that does not exist */
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

uint64_t dun_clock_mono_ns(void)
{
    return read_ns(CLOCK_MONOTONIC);
}

uint64_t dun_clock_mono_us(void)
{
    return read_ns(CLOCK_MONOTONIC) / 1000;
}

uint64_t dun_clock_mono_ms(void)
{
    return read_ns(CLOCK_MONOTONIC) / 1000000;
}

uint64_t dun_clock_boot_ms(void)
{
    return read_ns(CLOCK_BOOTTIME) / 1000000;
}

uint64_t dun_clock_wall_ms(void)
{
    return read_ns(CLOCK_REALTIME) / 1000000;
}

uint64_t dun_clock_wall_s(void)
{
    return read_ns(CLOCK_REALTIME) / 1000000000;
}
