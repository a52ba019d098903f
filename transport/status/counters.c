/* transport/status/counters.c: see the header. */
#include "transport/status/counters.h"

static const uint32_t bounds_us[] = COUNTER_BOUNDS_US;
_Static_assert(sizeof bounds_us / sizeof bounds_us[0] == COUNTER_BOUNDS, "one bucket for each");

const struct counter_row counter_rows[] = {
#define X(id, name, help, shape) {name, help, COUNTER_##id, COUNTER_SHAPE_##shape},
    COUNTER_MAP(X)
#undef X
};
const uint32_t counter_row_count = sizeof counter_rows / sizeof counter_rows[0];

void counter_time(struct counters *c, enum counter histogram, uint64_t us)
{
    uint32_t bucket = 0;
    while (bucket < COUNTER_BOUNDS && us > bounds_us[bucket])
        bucket++;
    counter_add(c, (uint32_t)histogram + bucket, 1);
    counter_add(c, (uint32_t)histogram + COUNTER_SUM_US, us);
}

void counter_sum(const struct counters *c, uint64_t sum[COUNTER_SIZE])
{
    for (uint32_t i = 0; i < COUNTER_SIZE; i++)
        sum[i] += counter_get(c, i);
}
