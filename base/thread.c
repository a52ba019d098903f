/* base/thread.c: see the header. */
#include "base/thread.h"

#include "base/clock.h"
#include "base/log.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

enum { WARN_PERIOD_MS = 60 * 1000 };

static const char *remedy_of(int error)
{
    if (error == EAGAIN || error == ENOMEM)
        return "raise the limit on threads (TasksMax= of the service, the container's pids limit, "
               "ulimit -u) or on memory (ulimit -v), or lower the key workers";
    return "let the seccomp filter allow the system calls clone and clone3, or answer clone3 with "
           "ENOSYS: set SystemCallErrorNumber=ENOSYS in the service, or update the container "
           "runtime";
}

void dun_thread_require(int result, const char *purpose)
{
    if (result == 0) return;
    int error = abs(result);
    dun_log_last_words("%s: cannot start a thread for %s: %s; %s\n", program_invocation_short_name,
                       purpose, strerror(error), remedy_of(error));
    _exit(EX_OSERR); /* Other threads still run, so exit handlers must not. */
}

bool dun_thread_started(int result, const char *purpose)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static struct dun_log_throttle throttle;
    if (result == 0) return true;
    int error = abs(result);
    (void)pthread_mutex_lock(&lock);
    bool due = dun_log_due(&throttle, dun_clock_mono_ms(), WARN_PERIOD_MS);
    (void)pthread_mutex_unlock(&lock);
    if (due)
        dun_log(&dun_log_stderr, DUN_LOG_WARN,
                "thread_refused why=\"cannot start a thread for %s: %s\" remedy=\"%s\"", purpose,
                strerror(error), remedy_of(error));
    return false;
}
