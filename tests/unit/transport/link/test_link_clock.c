/* The clock and the waits that NNG is given. */
#include "base/clock.h"
#include "tests/unit/transport/link/peer.h"
#include "transport/link/link_impl.h"
#include "transport/link/nng/link_replaced.h"

#include <nng/supplemental/util/platform.h>

static void nng_reads_the_monotonic_clock(void **state)
{
    (void)state;
    uint64_t before = dun_clock_mono_ms(), read = nng_clock();
    assert_in_range(read, before, dun_clock_mono_ms());
}

/* NNG's timers wait like this, and then spin until the condition that is asserted here holds. */
static void a_wait_of_nng_ends_when_its_deadline_has_passed(void **state)
{
    (void)state;
    nng_mtx *lock;
    nng_cv *never;
    assert_int_equal(nng_mtx_alloc(&lock), 0);
    assert_int_equal(nng_cv_alloc(&never, lock), 0);
    nng_mtx_lock(lock);
    for (int i = 0; i < 20; i++) {
        nng_time deadline = nng_clock() + 2;
        while (nng_cv_until(never, deadline) != NNG_ETIMEDOUT)
            continue;
        assert_true(nng_clock() > deadline);
    }
    nng_mtx_unlock(lock);
    nng_cv_free(never);
    nng_mtx_free(lock);
}

/* This call also makes the linker take link_clock.c, whose replacements the tests above need. */
static void a_pause_lasts_until_its_deadline_unless_stopping(void **state)
{
    (void)state;
    pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    pthread_cond_t wake = PTHREAD_COND_INITIALIZER;
    bool stopping = false;
    uint64_t before_ms = dun_clock_mono_ms();
    pthread_mutex_lock(&lock);
    link_pause(&wake, &lock, &stopping, 2);
    assert_true(dun_clock_mono_ms() >= before_ms + 2);
    stopping = true;
    link_pause(&wake, &lock, &stopping, UINT32_MAX);
    pthread_mutex_unlock(&lock);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(nng_reads_the_monotonic_clock),
        cmocka_unit_test(a_wait_of_nng_ends_when_its_deadline_has_passed),
        cmocka_unit_test(a_pause_lasts_until_its_deadline_unless_stopping),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    nng_fini();
    return failed;
}
