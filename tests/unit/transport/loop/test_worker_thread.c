/* tests/unit/transport/loop/test_worker_thread.c: a worker's priority falls, and returns. */
#include "transport/loop/worker_thread.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/resource.h>

#include <cmocka.h>

/* In each turn of the loop, the worker sees this. `yields` is what holds in the next turn. */
static const struct {
    uint64_t now_ms;
    bool has_crowd, starves, yields;
} turns[] = {
    {1000, true, false, false}, {2000, false, true, false},  {3000, true, true, true},
    {9000, true, false, true},  {20000, true, true, true},   {40000, true, false, false},
    {41000, true, true, true},  {60000, false, true, false}, {61000, true, true, true},
};

enum { TURNS = sizeof turns / sizeof turns[0], NICE_MAX = 19 };

struct run {
    struct worker_thread thread;
    size_t turn, last;
    int nice[TURNS + 1];
};

static void take_turn(uv_idle_t *idle)
{
    struct run *r = idle->data;
    size_t i = r->turn++;
    r->nice[i] = getpriority(PRIO_PROCESS, 0);
    if (i == r->last) {
        uv_close((uv_handle_t *)idle, NULL);
        return;
    }
    atomic_store(&r->thread.cpu->starves, turns[i].starves);
    (void)worker_thread_yield(&r->thread, turns[i].has_crowd, turns[i].now_ms);
}

static void each_yield_ends_and_the_loop_may_end_in_any_turn(void **state)
{
    (void)state;
    int usual = getpriority(PRIO_PROCESS, 0), low = usual + 10 < NICE_MAX ? usual + 10 : NICE_MAX;
    for (size_t last = 0; last <= TURNS; last++) {
        uv_loop_t uv;
        struct cpu_watch cpu = {0};
        struct run r = {.thread = {.uv = &uv, .cpu = &cpu, .log = &dun_log_stderr}, .last = last};
        uv_idle_t idle = {.data = &r};
        assert_int_equal(uv_loop_init(&uv), 0);
        uv_idle_init(&uv, &idle);
        uv_idle_start(&idle, take_turn);
        worker_thread_start(&r.thread);
        worker_thread_join(&r.thread);
        assert_int_equal(uv_loop_close(&uv), 0);
        for (size_t i = 0; i < last; i++)
            assert_int_equal(r.nice[i + 1], turns[i].yields ? low : usual);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_yield_ends_and_the_loop_may_end_in_any_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
