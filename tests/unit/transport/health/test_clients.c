/* Claims of transport/health/clients.h. */
#include "transport/health/clients.h"

#include "base/assert.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void each_command_has_its_released_threshold(void **state)
{
    (void)state;
    static const struct {
        struct clients_facts facts;
        bool drain, stop, rebalance;
    } t[] = {
        {{.at_edges = 0}, false, false, false},
        {{.at_edges = 90}, false, false, false},
        {{.at_voters = 1, .at_edges = 10}, true, false, false},
        {{.at_voters = 1, .at_edges = 9}, true, false, true},
        {{.at_voters = 1}, true, false, true},
        {{.candidates = true, .at_edges = 90}, true, true, false},
        {{.no_edges = true}, false, false, true},
        {{.edge_required = true, .candidates = true, .no_edges = true, .at_voters = 9},
         false,
         false,
         false},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        unsigned found = clients_evidence(t[i].facts);
        assert_int_equal((found & CLIENTS_FOR_DRAIN) != 0, t[i].drain);
        assert_int_equal((found & CLIENTS_FOR_STOP) != 0, t[i].stop);
        assert_int_equal((found & CLIENTS_FOR_REBALANCE) != 0, t[i].rebalance);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_command_has_its_released_threshold)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
