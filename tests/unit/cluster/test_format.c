#include "cluster/format.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void an_id_keeps_the_level_of_its_founding(void **state)
{
    (void)state;
    static const uint64_t randoms[] = {0, 1, 4, 0x1234, UINT64_MAX};
    for (size_t i = 0; i < sizeof randoms / sizeof randoms[0]; i++) {
        for (uint32_t level = 1; level <= FORMAT_LEVEL_MAX; level++) {
            struct dun_id id = format_make_cluster_id(7, randoms[i], level);
            assert_int_equal(id.hi, 7);
            assert_int_equal(format_level_at_founding(id), level);
        }
        struct dun_id odd = {7, randoms[i] | 1};
        assert_int_equal(format_level_at_founding(odd), FORMAT_LEVEL_NONE);
    }
    assert_int_equal(format_level_at_founding((struct dun_id){0, 0}), FORMAT_LEVEL_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_id_keeps_the_level_of_its_founding),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
