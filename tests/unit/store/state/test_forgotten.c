/* Claims of store/state/forgotten.h. */
#include "store/state/forgotten.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void each_epoch_has_its_own_seq_until_the_table_is_full(void **state)
{
    (void)state;
    struct store_forgotten f = {0};
    for (uint64_t epoch = 1; epoch <= STORE_FORGOTTEN_MAX; epoch++) {
        assert_int_equal(store_forgotten_seq(&f, epoch), 0);
        store_forgotten_add(&f, epoch, 10 * epoch);
        store_forgotten_add(&f, epoch, 1);
    }
    store_forgotten_add(&f, STORE_FORGOTTEN_MAX + 1, 700);
    store_forgotten_add(&f, STORE_FORGOTTEN_MAX + 2, 5);
    assert_int_equal(f.count, STORE_FORGOTTEN_MAX);
    assert_int_equal(store_forgotten_seq(&f, 3), 30);
    assert_int_equal(store_forgotten_seq(&f, STORE_FORGOTTEN_MAX + 1), 700);
    assert_int_equal(store_forgotten_seq(&f, STORE_FORGOTTEN_MAX + 2), 700);
    store_forgotten_deinit(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_epoch_has_its_own_seq_until_the_table_is_full),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
