#include "cluster/format.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void a_level_allows_only_the_formats_of_its_release(void **state)
{
    (void)state;
    for (enum format f = 0; f < FORMATS; f++) {
        assert_false(format_is_allowed(f, FORMAT_LEVEL_NONE));
        assert_false(format_is_allowed(f, FORMAT_LEVEL_0_3));
        assert_int_equal(format_is_allowed(f, FORMAT_LEVEL_0_4), f < FORMAT_BACKLOGS);
        assert_true(format_is_allowed(f, FORMAT_LEVEL_NEWEST));
    }
}

static void an_id_keeps_the_level_of_its_founding(void **state)
{
    (void)state;
    static const uint64_t randoms[] = {0, 1, 4, 0x1234, UINT64_MAX};
    for (size_t i = 0; i < sizeof randoms / sizeof randoms[0]; i++) {
        for (uint32_t level = FORMAT_LEVEL_0_3; level <= FORMAT_LEVEL_MAX; level++) {
            struct dun_id id = format_make_cluster_id(7, randoms[i], level);
            assert_int_equal(id.hi, 7);
            assert_int_equal(format_level_at_founding(id), level);
        }
        struct dun_id of_release_0_3 = {7, randoms[i] | 1};
        assert_int_equal(format_level_at_founding(of_release_0_3), FORMAT_LEVEL_0_3);
    }
    assert_int_equal(format_level_at_founding((struct dun_id){0, 0}), FORMAT_LEVEL_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_level_allows_only_the_formats_of_its_release),
        cmocka_unit_test(an_id_keeps_the_level_of_its_founding),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
