/* transport/link/nng/link_clock.c: the monotonic clock, for the link and for NNG.
 * Why: NNG 1.5.2 runs its timers on the wall clock, and has no option for that. When the clock is
 * set back an hour, a timer that is running ends an hour late. A listener rests for 100 ms after a
 * failed greeting, and would take no peer for that hour. So this file replaces the two functions of
 * libc by which NNG tells the time.
 * (1) NNG reads and waits by the monotonic clock (tests/e2e/cluster/clock_step.mjs).
 * (2) NNG's waits end in the millisecond after their deadline. NNG takes a timer for expired only
 *     then, and if it woke sooner it would spin, with a lock that every send and receive needs.
 * (3) For all other callers nothing changes.
 * From 1.6 on NNG does (1) by itself, so clock_gettime() is left alone. It still spins (measured
 * with 1.10), so (2) stays. */
#include "transport/link/link_impl.h"
#include "transport/link/nng/link_replaced.h"

#include <dlfcn.h>
#include <link.h>
#include <time.h>

static struct timespec later(struct timespec t, uint32_t ms)
{
    long ns = t.tv_nsec + ms % 1000 * 1000000L;
    return (struct timespec){t.tv_sec + ms / 1000 + ns / 1000000000L, ns % 1000000000L};
}

/* Keep this function here: its callers are what makes the linker take this file from the library,
 * and with it the two replacements below. */
void link_pause(pthread_cond_t *wake, pthread_mutex_t *lock, const bool *stopping, uint32_t ms)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    struct timespec until = later(now, ms);
    while (!*stopping && pthread_cond_clockwait(wake, lock, CLOCK_MONOTONIC, &until) == 0)
        continue;
}

/* Is @code in NNG's shared library? The program itself has an empty name. */
static bool is_nng(void *code)
{
    struct dl_find_object o;
    uintptr_t nng = (uintptr_t)nng_version;
    return _dl_find_object(code, &o) == 0 && nng >= (uintptr_t)o.dlfo_map_start &&
           nng < (uintptr_t)o.dlfo_map_end && o.dlfo_link_map->l_name[0] != '\0';
}

#if LINK_NNG_BEFORE_1_6
int clock_gettime(clockid_t clock, struct timespec *out)
{
    typedef int read_fn(clockid_t, struct timespec *);
    static atomic_uintptr_t next;
    if (clock == CLOCK_REALTIME && is_nng(__builtin_return_address(0))) clock = CLOCK_MONOTONIC;
    return ((read_fn *)link_replaced(&next, "clock_gettime"))(clock, out);
}
#endif

int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *lock,
                           const struct timespec *until)
{
    typedef int wait_fn(pthread_cond_t *, pthread_mutex_t *, const struct timespec *);
    static atomic_uintptr_t next;
    if (is_nng(__builtin_return_address(0))) {
        struct timespec expired = later(*until, 1); /* (2) */
        return pthread_cond_clockwait(cond, lock, CLOCK_MONOTONIC, &expired);
    }
    return ((wait_fn *)link_replaced(&next, "pthread_cond_timedwait"))(cond, lock, until);
}
