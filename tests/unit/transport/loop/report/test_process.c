/* Claims of transport/loop/report/process.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "transport/loop/report/process.h"

#include <time.h>
#include <unistd.h>

enum { FILES = 20, WAIT_MS = 10000 };

/* The first look of a new thread. */
static struct hub_process look(void)
{
    struct process p;
    struct hub_process now = {0};
    process_init(&p);
    process_start(&p);
    for (int ms = 0; ms < WAIT_MS && now.max_fds == 0; ms++) {
        nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
        process_get(&p, &now);
    }
    process_stop(&p);
    process_deinit(&p);
    return now;
}

static void it_sees_this_process(void **state)
{
    (void)state;
    struct hub_process before = look();
    int fds[FILES];
    for (int i = 0; i < FILES; i++)
        fds[i] = dup(0);
    struct hub_process after = look();
    for (int i = 0; i < FILES; i++)
        close(fds[i]);
    assert_int_equal(after.open_fds, before.open_fds + FILES);
    assert_true(after.max_fds >= after.open_fds);
    assert_true(after.resident_bytes > 100000);
    uint64_t now_s = (uint64_t)time(NULL);
    assert_true(after.started_ms / 1000 <= now_s + 1 && after.started_ms / 1000 > now_s - 300);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(it_sees_this_process)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
