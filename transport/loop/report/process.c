/* transport/loop/report/process.c: see the header. Source of the fields: proc(5). */
#include "transport/loop/report/process.h"

#include "base/clock.h"
#include "base/fds.h"
#include "base/thread.h"

#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

enum { LOOK_S = 5, STAT_MAX = 1024, START_FIELD = 22 };

static uint64_t resident(void)
{
    unsigned long long size = 0, pages = 0;
    FILE *f = fopen("/proc/self/statm", "re");
    if (f == NULL) return 0;
    if (fscanf(f, "%llu %llu", &size, &pages) != 2) pages = 0;
    fclose(f);
    return pages * (uint64_t)sysconf(_SC_PAGESIZE);
}

/* The system tells the start in ticks since it booted itself. */
static uint64_t started(void)
{
    char text[STAT_MAX];
    unsigned long long ticks = 0;
    FILE *f = fopen("/proc/self/stat", "re");
    if (f == NULL) return 0;
    size_t len = fread(text, 1, sizeof text - 1, f);
    fclose(f);
    text[len] = '\0';
    /* The second field, the program's name, may hold blanks; the third follows its bracket. */
    const char *at = strrchr(text, ')');
    for (int field = 2; at != NULL && field < START_FIELD; field++)
        at = strchr(at + 1, ' ');
    if (at == NULL || sscanf(at, " %llu", &ticks) != 1) return 0;
    uint64_t since_boot_ms = ticks * 1000 / (uint64_t)sysconf(_SC_CLK_TCK);
    return dun_clock_wall_ms() - (dun_clock_boot_ms() - since_boot_ms);
}

static void look(struct hub_process *out)
{
    struct rusage used;
    struct rlimit files;
    out->resident_bytes = resident();
    out->open_fds = dun_fds_count();
    if (getrusage(RUSAGE_SELF, &used) == 0)
        out->cpu_ms = (uint64_t)(used.ru_utime.tv_sec + used.ru_stime.tv_sec) * 1000 +
                      (uint64_t)(used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1000;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) out->max_fds = files.rlim_cur;
}

static void *run(void *arg)
{
    struct process *p = arg;
    struct hub_process now = {.started_ms = started()}; /* once, as the wall clock may be set */
    pthread_mutex_lock(&p->lock);
    while (!p->stopping) {
        struct timespec until;
        pthread_mutex_unlock(&p->lock);
        look(&now);
        clock_gettime(CLOCK_MONOTONIC, &until);
        until.tv_sec += LOOK_S;
        pthread_mutex_lock(&p->lock);
        p->now = now;
        while (!p->stopping &&
               pthread_cond_clockwait(&p->wake, &p->lock, CLOCK_MONOTONIC, &until) == 0)
            continue;
    }
    pthread_mutex_unlock(&p->lock);
    return NULL;
}

void process_init(struct process *p)
{
    *p = (struct process){0};
    pthread_mutex_init(&p->lock, NULL);
    pthread_cond_init(&p->wake, NULL);
}

void process_deinit(struct process *p)
{
    pthread_cond_destroy(&p->wake);
    pthread_mutex_destroy(&p->lock);
}

void process_start(struct process *p)
{
    p->stopping = false;
    dun_thread_require(pthread_create(&p->thread, NULL, run, p), "process metrics");
}

void process_stop(struct process *p)
{
    pthread_mutex_lock(&p->lock);
    p->stopping = true;
    pthread_cond_signal(&p->wake);
    pthread_mutex_unlock(&p->lock);
    pthread_join(p->thread, NULL);
}

void process_get(struct process *p, struct hub_process *out)
{
    pthread_mutex_lock(&p->lock);
    *out = p->now;
    pthread_mutex_unlock(&p->lock);
}
