/* transport/link/link_clock.c: the monotonic clock, for the link and for NNG.
 * Why: NNG 1.5.2 runs its timers on the wall clock, and has no option for that. When the clock is
 * set back an hour, a timer that is running ends an hour late. The gate then closes no stranger's
 * connection. Worse, a listener rests for 100 ms after a failed greeting, and would take no peer
 * for that hour. So this file replaces the two functions of libc by which NNG tells the time.
 * (1) NNG reads and waits by the monotonic clock (tests/e2e/clock_step.mjs).
 * (2) For all other callers nothing changes. */
#include "transport/link/link_impl.h"
#include "transport/link/link_replaced.h"

#include <dlfcn.h>
#include <link.h>
#include <time.h>

#if !__GLIBC_PREREQ(2, 36)
#error "glibc 2.36 is needed: before it, dlsym() finds an obsolete pthread_cond_timedwait()"
#endif

uint64_t link_now_ms(void)
{
    struct timespec ts;
    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (uint64_t)ts.tv_sec * 1000 + (uint64_t)ts.tv_nsec / 1000000;
}

/* Is @code in NNG's shared library? The program itself has an empty name. */
static bool is_nng(void *code)
{
    struct dl_find_object o;
    uintptr_t nng = (uintptr_t)nng_version;
    return _dl_find_object(code, &o) == 0 && nng >= (uintptr_t)o.dlfo_map_start &&
           nng < (uintptr_t)o.dlfo_map_end && o.dlfo_link_map->l_name[0] != '\0';
}

int clock_gettime(clockid_t clock, struct timespec *out)
{
    typedef int read_fn(clockid_t, struct timespec *);
    static atomic_uintptr_t next;
    if (clock == CLOCK_REALTIME && is_nng(__builtin_return_address(0))) clock = CLOCK_MONOTONIC;
    return ((read_fn *)link_replaced(&next, "clock_gettime"))(clock, out);
}

int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *lock,
                           const struct timespec *until)
{
    typedef int wait_fn(pthread_cond_t *, pthread_mutex_t *, const struct timespec *);
    static atomic_uintptr_t next;
    if (is_nng(__builtin_return_address(0)))
        return pthread_cond_clockwait(cond, lock, CLOCK_MONOTONIC, until);
    return ((wait_fn *)link_replaced(&next, "pthread_cond_timedwait"))(cond, lock, until);
}
