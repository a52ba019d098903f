/* tests/unit/transport/loop/report/test_core_owed.c: for how long a loss of owed messages is reported. */
#include "transport/loop/report/core_owed.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { RECENT = CORE_OWED_RECENT_MS };

static void a_loss_is_reported_until_none_has_followed_for_a_while(void **state)
{
    static const struct {
        uint64_t now_ms, total, age_ms, reported;
    } looks[] = {{1, 7, RECENT, 0}, /* the replay of an old loss */
                 {10, 9, 0, 2},           {20, 10, 0, 3},
                 {RECENT + 19, 10, 0, 3}, /* only losses of another cause go on */
                 {RECENT + 20, 10, 0, 0}, {RECENT + 30, 11, 0, 1}};
    static struct hub_status st;
    struct core_owed o = {0};
    (void)state;
    for (size_t i = 0; i < sizeof looks / sizeof looks[0]; i++) {
        st.backlogs.losses.count[STORE_LOSS_MEMORY] = looks[i].total;
        st.backlogs.losses.count[STORE_LOSS_TTL] = i;
        st.backlogs.loss_age_ms = looks[i].age_ms;
        core_owed_look(&o, &st, looks[i].now_ms, "n1", NULL);
        assert_int_equal(st.owed_lost[STORE_LOSS_MEMORY], looks[i].reported);
        assert_int_equal(st.owed_lost[STORE_LOSS_TTL], i);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_loss_is_reported_until_none_has_followed_for_a_while)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
