/* Claims of transport/status/member.h: for how long a peer that has failed may have clients. */
#include "base/assert.h"
#include "transport/status/member.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void only_a_peer_that_was_ready_and_has_not_left_lingers(void **state)
{
    (void)state;
    /* A failure in step i lingers until the time i. */
    static const struct {
        uint64_t boot;
        enum swim_state state;
        bool ready, we_were_ready;
        uint64_t want;
    } steps[] = {
        {2, SWIM_ALIVE, false, true, 0}, /* it starts */
        {2, SWIM_DEAD, false, true, 0},   {2, SWIM_ALIVE, true, true, 0},
        {2, SWIM_SUSPECT, true, true, 0}, /* a suspect is asked like any other */
        {2, SWIM_DEAD, true, true, 4},    {2, SWIM_DEAD, true, true, 4},
        {2, SWIM_DEAD, true, false, 6},  /* we may have been the one that was cut off */
        {4, SWIM_ALIVE, false, true, 0}, /* a restart has ended its clients */
        {4, SWIM_ALIVE, true, true, 0},   {4, SWIM_ALIVE, false, true, 9},
        {4, SWIM_ALIVE, false, true, 9},  {4, SWIM_DEAD, false, true, 11},
        {4, SWIM_LEFT, false, true, 0},
    };
    struct hub_member before = {0};
    for (size_t i = 0; i < DUN_COUNT(steps); i++) {
        struct hub_member m = {
            .edge = true, .boot = steps[i].boot, .state = steps[i].state, .ready = steps[i].ready};
        m.lingers_until_ms =
            hub_member_lingers(&m, i == 0 ? NULL : &before, steps[i].we_were_ready, i);
        assert_int_equal(hub_member_totals(&m, 1).lingers_until_ms, steps[i].want);
        before = m;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_peer_that_was_ready_and_has_not_left_lingers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
