/* tests/unit/transport/client/lookup_threads.h: a group teardown for tests that abandon a name lookup.
 * Why: its thread ends by itself. The leak check at exit must not meet one that is just ending. It no
 * longer scans such a thread, whose resolver state glibc has yet to free. */
#ifndef DUN_TESTS_UNIT_TRANSPORT_CLIENT_LOOKUP_THREADS_H
#define DUN_TESTS_UNIT_TRANSPORT_CLIENT_LOOKUP_THREADS_H

#include <sys/stat.h>
#include <uv.h>

static inline int await_lookup_threads(void **state)
{
    (void)state;
#ifdef __SANITIZE_ADDRESS__
    enum { LINKS_WITH_ONE_THREAD = 3 };
    for (struct stat s; stat("/proc/self/task", &s) == 0 && s.st_nlink > LINKS_WITH_ONE_THREAD;)
        uv_sleep(1);
#endif
    return 0;
}

#endif
