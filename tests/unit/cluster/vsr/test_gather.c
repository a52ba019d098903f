/* tests/unit/cluster/vsr/test_gather.c: when the next batch of the log waits for other primaries. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "cluster/vsr/gather.h"

enum { NOW_MS = 1000 };

/* Syncs a batch with so many operations of the primaries 0 and 1. Then primary 0 appends one more. */
static void sync_batch(struct gather *g, int first, int second, uint64_t took_ms)
{
    for (int i = 0; i < first + second; i++)
        gather_appended(g, i < first ? 0 : 1);
    gather_taken(g);
    gather_synced(g, NOW_MS, took_ms);
    gather_appended(g, 0);
}

static void a_batch_waits_until_each_busy_primary_is_in_it(void **state)
{
    (void)state;
    struct gather g = {0};
    sync_batch(&g, 0, 20, 5);
    sync_batch(&g, 20, 0, 5);
    assert_false(gather_waits(&g, NOW_MS, false));
    assert_true(gather_waits(&g, NOW_MS, true));
    gather_appended(&g, 1);
    assert_false(gather_waits(&g, NOW_MS, true));
}

static void lone_publishes_and_one_busy_channel_wait_for_nothing(void **state)
{
    (void)state;
    struct gather g = {0};
    sync_batch(&g, 20, 20, 5);
    sync_batch(&g, 0, 1, 5);
    assert_false(gather_waits(&g, NOW_MS, true));
    sync_batch(&g, 500, 1, 5);
    assert_false(gather_waits(&g, NOW_MS, true));
}

static void the_wait_is_short_and_shorter_on_a_fast_disk(void **state)
{
    (void)state;
    struct gather g = {0};
    sync_batch(&g, 20, 20, 500);
    assert_true(gather_waits(&g, NOW_MS + GATHER_MS - 1, true));
    assert_false(gather_waits(&g, NOW_MS + GATHER_MS, true));
    sync_batch(&g, 20, 20, 0);
    assert_false(gather_waits(&g, NOW_MS, true));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_batch_waits_until_each_busy_primary_is_in_it),
        cmocka_unit_test(lone_publishes_and_one_busy_channel_wait_for_nothing),
        cmocka_unit_test(the_wait_is_short_and_shorter_on_a_fast_disk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
