/* base/seccomp.c: see the header. */
#include "base/seccomp.h"

#include "base/assert.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <unistd.h>

/* The calls that Linux has added since 5.1 start at this number, on amd64 and arm64 alike. */
enum { NEW_CALLS_FROM = 424 };

static void *do_nothing(void *arg)
{
    return arg;
}

/* It tries only calls that the programs need anyway, because a filter may kill for any other. */
static bool new_calls_get_eperm(void)
{
    pthread_t trial;
    int error = pthread_create(&trial, NULL, do_nothing, NULL);
    if (error == 0) (void)pthread_join(trial, NULL);
    return error == EPERM || (faccessat(AT_FDCWD, "/", F_OK, AT_EACCESS) != 0 && errno == EPERM);
}

void dun_seccomp_adapt(void)
{
    if (prctl(PR_GET_SECCOMP, 0L, 0L, 0L, 0L) != SECCOMP_MODE_FILTER) return;
    if (!new_calls_get_eperm()) return;
    /* If two filters both answer with an error, that of the later one counts: see seccomp(2). */
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, NEW_CALLS_FROM, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
    struct sock_fprog filter = {.len = DUN_COUNT(steps), .filter = steps};
    /* If this fails, the first thread or file that is needed reports the refusal. */
    if (prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) == 0)
        (void)prctl(PR_SET_SECCOMP, (long)SECCOMP_MODE_FILTER, &filter, 0L, 0L);
}
