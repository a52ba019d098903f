/* tests/unit/transport/loop/report/test_cpu_watch.c: when a peer counts as short of processor time. */
#include "transport/loop/report/cpu_watch.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* In each of these seconds, @thread runs and waits for so long, and the other one sleeps. */
static bool spend(struct cpu_watch *w, int seconds, int thread, uint64_t ran_ms, uint64_t waited_ms)
{
    bool is_short = false;
    for (int i = 0; i < seconds; i++) {
        struct cpu_times times[2] = {w->last[0], w->last[1]};
        times[thread].ran_ns += ran_ms * 1000000;
        times[thread].waited_ns += waited_ms * 1000000;
        is_short = cpu_watch_judge(w, times, 2, w->looked_ms + 1000);
    }
    return is_short;
}

static void bursts_are_no_finding(void **state)
{
    (void)state;
    struct cpu_watch w = {0};
    for (int i = 0; i < 10; i++) {
        spend(&w, 3, CPU_WATCH_CORE, 500, 300);
        assert_false(w.is_short);
        spend(&w, 9, CPU_WATCH_CORE, 1000, 0);
        assert_true(w.is_short && !w.lasting);
    }
    assert_string_equal(w.worst.thread, "core");
}

static void a_lasting_shortage_outlives_one_calm_second(void **state)
{
    (void)state;
    struct cpu_watch w = {0};
    spend(&w, 600, CPU_WATCH_FIRST_WORKER, 200, 800);
    spend(&w, 1, CPU_WATCH_FIRST_WORKER, 10, 0);
    assert_true(w.lasting);
    assert_string_equal(w.worst.thread, "worker");
    assert_int_equal(w.worst.waiting_percent, 80);
    spend(&w, 1, CPU_WATCH_FIRST_WORKER, 10, 0);
    assert_false(w.lasting);
}

static void times_that_could_not_be_read_are_no_shortage(void **state)
{
    (void)state;
    struct cpu_watch w = {0};
    spend(&w, 100, CPU_WATCH_CORE, 100, 0);
    assert_false(cpu_watch_look(&w, 2, w.looked_ms + 1000)); /* no thread has enrolled */
    spend(&w, 1, CPU_WATCH_CORE, 10200, 0);
    assert_false(w.is_short);
}

static void neither_much_work_nor_one_busy_neighbour_starves_a_peer(void **state)
{
    (void)state;
    struct cpu_watch w = {0};
    spend(&w, 5, CPU_WATCH_FIRST_WORKER, 500, 500);
    assert_true(w.is_short && !w.starves);
    spend(&w, 1, CPU_WATCH_FIRST_WORKER, 100, 900);
    assert_true(w.starves);
}

static void a_worker_that_yields_is_short_while_it_gets_no_turn(void **state)
{
    (void)state;
    struct cpu_watch w = {0};
    assert_false(spend(&w, 2, CPU_WATCH_FIRST_WORKER, 10, 600));
    w.crowded = true;
    assert_true(spend(&w, 8, CPU_WATCH_FIRST_WORKER, 0, 0));
    assert_false(spend(&w, 1, CPU_WATCH_FIRST_WORKER, 10, 10));
}

static void only_the_successor_of_a_worker_that_yields_can_starve(void **state)
{
    (void)state;
    struct cpu_watch w = {.last[CPU_WATCH_FIRST_WORKER].yields = true};
    spend(&w, 5, CPU_WATCH_FIRST_WORKER, 100, 900);
    assert_true(w.is_short && !w.starves);
    const struct cpu_times times[2] = {[CPU_WATCH_FIRST_WORKER] = {.ran_ns = 1000, .id = 2}};
    assert_false(cpu_watch_judge(&w, times, 2, w.looked_ms + 1000));
    assert_false(w.starves);
    spend(&w, 1, CPU_WATCH_FIRST_WORKER, 100, 900);
    assert_true(w.starves);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(neither_much_work_nor_one_busy_neighbour_starves_a_peer),
        cmocka_unit_test(a_worker_that_yields_is_short_while_it_gets_no_turn),
        cmocka_unit_test(only_the_successor_of_a_worker_that_yields_can_starve),
        cmocka_unit_test(bursts_are_no_finding),
        cmocka_unit_test(a_lasting_shortage_outlives_one_calm_second),
        cmocka_unit_test(times_that_could_not_be_read_are_no_shortage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
