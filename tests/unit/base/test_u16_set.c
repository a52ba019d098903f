/* tests/unit/base/test_u16_set.c: the set against an array of flags. */
#include "base/prng.h"
#include "base/u16_set.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void an_empty_set_holds_no_memory(void **state)
{
    (void)state;
    struct dun_u16_set s = {0};
    assert_false(dun_u16_set_has(&s, 0));
    assert_false(dun_u16_set_remove(&s, 0));
    assert_true(dun_u16_set_add(&s, 7));
    assert_true(dun_u16_set_remove(&s, 7));
    assert_null(s.at);
    assert_int_equal(s.cap, 0);
    dun_u16_set_deinit(&s);
}

static void it_holds_every_number(void **state)
{
    (void)state;
    struct dun_u16_set s = {0};
    for (uint32_t n = 0; n <= UINT16_MAX; n++)
        assert_true(dun_u16_set_add(&s, (uint16_t)n));
    assert_int_equal(s.count, UINT16_MAX + 1);
    assert_false(dun_u16_set_add(&s, UINT16_MAX));
    assert_true(dun_u16_set_remove(&s, 0));
    assert_true(dun_u16_set_has(&s, UINT16_MAX));
    dun_u16_set_deinit(&s);
    assert_false(dun_u16_set_has(&s, UINT16_MAX));
}

static void it_follows_the_model_and_stays_sorted(void **state)
{
    (void)state;
    enum { NUMBERS = 52, STRIDE = UINT16_MAX / (NUMBERS - 1), STEPS = 20000 };
    struct dun_u16_set s = {0};
    struct dun_prng prng;
    bool has[NUMBERS] = {false};
    dun_prng_seed(&prng, 1);
    for (uint32_t step = 0; step < STEPS; step++) {
        uint64_t i = dun_prng_range(&prng, 0, NUMBERS - 1);
        uint16_t n = (uint16_t)(i * STRIDE);
        bool adds = dun_prng_chance(&prng, step / 1000 % 2 == 0 ? 800000 : 20000);
        assert_int_equal(dun_u16_set_has(&s, n), has[i]);
        assert_int_equal(adds ? dun_u16_set_add(&s, n) : dun_u16_set_remove(&s, n), has[i] != adds);
        has[i] = adds;
        uint32_t count = 0;
        for (uint32_t k = 0; k < NUMBERS; k++)
            if (has[k]) assert_int_equal(s.at[count++], k * STRIDE);
        assert_int_equal(s.count, count);
    }
    dun_u16_set_deinit(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_empty_set_holds_no_memory),
        cmocka_unit_test(it_holds_every_number),
        cmocka_unit_test(it_follows_the_model_and_stays_sorted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
