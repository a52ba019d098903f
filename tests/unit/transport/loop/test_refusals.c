/* tests/unit/transport/loop/test_refusals.c: which refusals count as repeats. */
#include "transport/loop/refusals.h"

#include "base/prng.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void only_another_connection_repeats(void **state)
{
    const struct hub_stuck stuck = {.client = "meter", .at_ms = 5};
    const uint64_t hash = UINT64_C(0xabcdef123456);
    struct refusals r;
    (void)state;
    refusals_init(&r);
    assert_false(refusals_note(&r, hash, 1, &stuck));
    assert_false(refusals_note(&r, hash, 1, &stuck));
    assert_true(refusals_note(&r, hash, 3, NULL));
    assert_int_equal(refusals_stuck(&r, 6).at_ms, 0);
    assert_true(refusals_note(&r, hash, 3, &stuck));
    assert_string_equal(refusals_stuck(&r, REFUSALS_RECENT_MS + 4).client, "meter");
    assert_int_equal(refusals_stuck(&r, REFUSALS_RECENT_MS + 5).at_ms, 0);
    refusals_deinit(&r);
}

static void a_whole_fleet_is_remembered(void **state)
{
    enum { FLEET = 50000 };
    struct refusals r;
    (void)state;
    refusals_init(&r);
    for (uint64_t conn = 1; conn <= 2; conn++) {
        struct dun_prng hashes;
        uint32_t repeats = 0;
        dun_prng_seed(&hashes, 1);
        for (uint32_t i = 0; i < FLEET; i++)
            repeats += refusals_note(&r, dun_prng_next(&hashes), conn, NULL);
        assert_in_range(repeats, conn == 1 ? 0 : FLEET - 50, conn == 1 ? 0 : FLEET);
    }
    refusals_deinit(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_another_connection_repeats),
                                       cmocka_unit_test(a_whole_fleet_is_remembered)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
