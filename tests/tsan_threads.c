/* tests/tsan_threads.c: C11 threads as POSIX threads, for programs under ThreadSanitizer.
 * Why: librdkafka uses the former. ThreadSanitizer knows only the latter: it crashes in a thread
 * that it has not seen begin, and takes what such locks guard for races. In glibc both have the
 * same types, so it is enough to call the functions that it watches. */
#include <dlfcn.h>
#include <errno.h>
#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <sanitizer/tsan_interface.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <threads.h>

_Static_assert(sizeof(mtx_t) == sizeof(pthread_mutex_t), "glibc's are the same");
_Static_assert(sizeof(cnd_t) == sizeof(pthread_cond_t), "glibc's are the same");

/* A broker's thread frees its answer once all records in it were given back. It knows that by an
 * atomic count that ThreadSanitizer does not see, so these two functions tell it of that order. */
static char records_given_back;
static _Thread_local bool of_librdkafka;

/* Weak, because test_spent.c has its own. */
__attribute__((weak)) void rd_kafka_message_destroy(rd_kafka_message_t *record)
{
    void (*destroy)(rd_kafka_message_t *);
    *(void **)&destroy = dlsym(RTLD_NEXT, "rd_kafka_message_destroy");
    __tsan_release(&records_given_back);
    destroy(record);
}

void __sanitizer_free_hook(const volatile void *block);
__attribute__((no_sanitize_thread)) void __sanitizer_free_hook(const volatile void *block)
{
    (void)block;
    if (of_librdkafka) __tsan_acquire(&records_given_back);
}

struct start {
    thrd_start_t run;
    void *arg;
};

static void *begin(void *arg)
{
    struct start s = *(struct start *)arg;
    free(arg);
    of_librdkafka = true;
    int status = s.run(s.arg);
    of_librdkafka = false;
    return (void *)(intptr_t)status;
}

static int result(int no)
{
    return no == 0 ? thrd_success : no == ETIMEDOUT ? thrd_timedout : thrd_error;
}

int thrd_create(thrd_t *out, thrd_start_t run, void *arg)
{
    struct start *s = malloc(sizeof *s);
    if (s == NULL) return thrd_nomem;
    *s = (struct start){run, arg};
    return result(pthread_create(out, NULL, begin, s));
}

int thrd_join(thrd_t thread, int *out)
{
    void *value;
    int no = pthread_join(thread, &value);
    if (no == 0 && out != NULL) *out = (int)(intptr_t)value;
    return result(no);
}

int mtx_init(mtx_t *m, int type)
{
    pthread_mutexattr_t a;
    pthread_mutexattr_init(&a);
    if ((type & mtx_recursive) != 0) pthread_mutexattr_settype(&a, PTHREAD_MUTEX_RECURSIVE);
    return result(pthread_mutex_init((pthread_mutex_t *)m, &a));
}

void mtx_destroy(mtx_t *m)
{
    pthread_mutex_destroy((pthread_mutex_t *)m);
}

int mtx_lock(mtx_t *m)
{
    return result(pthread_mutex_lock((pthread_mutex_t *)m));
}

int mtx_unlock(mtx_t *m)
{
    return result(pthread_mutex_unlock((pthread_mutex_t *)m));
}

int cnd_init(cnd_t *c)
{
    return result(pthread_cond_init((pthread_cond_t *)c, NULL));
}

void cnd_destroy(cnd_t *c)
{
    pthread_cond_destroy((pthread_cond_t *)c);
}

int cnd_signal(cnd_t *c)
{
    return result(pthread_cond_signal((pthread_cond_t *)c));
}

int cnd_broadcast(cnd_t *c)
{
    return result(pthread_cond_broadcast((pthread_cond_t *)c));
}

int cnd_wait(cnd_t *c, mtx_t *m)
{
    return result(pthread_cond_wait((pthread_cond_t *)c, (pthread_mutex_t *)m));
}

int cnd_timedwait(cnd_t *restrict c, mtx_t *restrict m, const struct timespec *restrict until)
{
    return result(pthread_cond_timedwait((pthread_cond_t *)c, (pthread_mutex_t *)m, until));
}
