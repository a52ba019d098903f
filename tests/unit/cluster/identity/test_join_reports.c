/* tests/unit/cluster/identity/test_join_reports.c: which cluster the join addresses speak for. */
#include "cluster/identity/join_reports.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void put(struct join_reports *r, uint32_t token, uint64_t cluster,
                enum label_standing standing)
{
    struct join_report report = {.token = token, .heard_ms = token};
    report.label = (struct label){LABEL_ANSWER, standing, {cluster, 1}, cluster};
    (void)join_reports_put(r, &report);
}

static void most_addresses_win_and_a_tie_is_told(void **state)
{
    (void)state;
    static struct join_reports r;
    put(&r, 1, 7, LABEL_HAS_HISTORY);
    put(&r, 2, 8, LABEL_SEES_HISTORY);
    put(&r, 2, 8, LABEL_SEES_HISTORY);
    assert_true(join_reports_count(&r, 0).tied);
    put(&r, 3, 7, LABEL_ADRIFT);
    struct join_winner w = join_reports_count(&r, 0);
    assert_true(w.cluster.hi == 7 && w.votes == 2 && w.exists && !w.tied);

    w = join_reports_count(&r, 8);
    assert_true(w.cluster.hi == 8 && w.votes == 1 && !w.tied);
    join_reports_expire(&r, JOIN_REPORT_MS + 3);
    assert_int_equal(r.count, 1);
}

static void a_cluster_that_exists_beats_those_that_are_remembered(void **state)
{
    (void)state;
    static struct join_reports r;
    put(&r, 1, 8, LABEL_ADRIFT);
    put(&r, 2, 8, LABEL_ADRIFT);
    put(&r, 3, 9, LABEL_ADRIFT);
    assert_int_equal(join_reports_count(&r, 0).cluster.hi, 9);
    put(&r, 4, 7, LABEL_HAS_HISTORY);
    assert_int_equal(join_reports_count(&r, 0).cluster.hi, 7);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(most_addresses_win_and_a_tie_is_told),
        cmocka_unit_test(a_cluster_that_exists_beats_those_that_are_remembered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
