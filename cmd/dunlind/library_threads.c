/* cmd/dunlind/library_threads.c: see the header. */
#include "cmd/dunlind/library_threads.h"

#include "base/thread.h"

#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <threads.h>

static atomic_bool tolerated;

void library_threads_tolerate(void)
{
    atomic_store(&tolerated, true);
}

/* The sanitizers replace these functions themselves. */
#ifndef DUN_SANITIZED

/* Other callers, libuv included, pass the error on to code that knows what the thread is for. */
static void report_refusal(const void *caller, int error)
{
    Dl_info object;
    if (dladdr(caller, &object) == 0 || object.dli_fname == NULL) return;
    const char *file = basename(object.dli_fname), *purpose = NULL;
    if (strstr(file, "libnng") == file) purpose = "gossip (NNG)";
    if (strstr(file, "librdkafka") == file) purpose = "Kafka (librdkafka)";
    if (purpose == NULL) return;
    if (!atomic_load(&tolerated)) dun_thread_require(error, purpose);
    (void)dun_thread_started(error, purpose);
}

/* POSIX lets a pointer to data carry a function. */
static void find_hidden(void *out, const char *name)
{
    void *function = dlsym(RTLD_NEXT, name);
    memcpy(out, &function, sizeof function);
}

int pthread_create(pthread_t *thread, const pthread_attr_t *attr, void *(*run)(void *), void *arg)
{
    int (*create)(pthread_t *, const pthread_attr_t *, void *(*)(void *), void *);
    find_hidden(&create, "pthread_create");
    int error = create(thread, attr, run, arg);
    if (error != 0) report_refusal(__builtin_return_address(0), error);
    return error;
}

/* The result of this function has no error number. */
int thrd_create(thrd_t *thread, thrd_start_t run, void *arg)
{
    int (*create)(thrd_t *, thrd_start_t, void *);
    find_hidden(&create, "thrd_create");
    int result = create(thread, run, arg);
    if (result != thrd_success)
        report_refusal(__builtin_return_address(0), errno == EPERM ? EPERM : EAGAIN);
    return result;
}

#endif
