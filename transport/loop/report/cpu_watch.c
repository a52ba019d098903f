/* transport/loop/report/cpu_watch.c: see the header. Source of the fields: Linux's sched-stats.rst. */
#include "transport/loop/report/cpu_watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

enum {
    LOOK_MS = 1000, /* a peer sends clients away after two seconds of trouble at the earliest */
    SHORT_PERCENT = 90,
    STARVING_PERCENT = 75, /* beside one busy program, a thread waits for half the time at most */
    WAITING_PERCENT = 10,
    WAITING_RATIO = 4,
    LASTING_MS = 10000,
    RELIEF = 3 /* a calm second makes up for so many short ones */
};

void cpu_watch_enrol(struct cpu_watch *w, uint32_t thread)
{
    atomic_store(&w->ids[thread], gettid());
}

void cpu_watch_yield(struct cpu_watch *w, uint32_t thread)
{
    atomic_store(&w->yielding_ids[thread], gettid());
}

static struct cpu_times read_times(int id)
{
    char path[64];
    struct cpu_times t = {.id = id};
    (void)snprintf(path, sizeof path, "/proc/self/task/%d/schedstat", id);
    FILE *f = fopen(path, "re");
    if (f == NULL) return t;
    /* NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion): the kernel's numbers fit. */
    if (fscanf(f, "%" SCNu64 " %" SCNu64, &t.ran_ns, &t.waited_ns) != 2) t.ran_ns = 0;
    (void)fclose(f);
    return t;
}

bool cpu_watch_look(struct cpu_watch *w, uint32_t count, uint64_t now_ms)
{
    struct cpu_times times[CPU_WATCH_THREADS];
    if (now_ms - w->looked_ms < LOOK_MS) return false;
    for (uint32_t i = 0; i < count; i++) {
        times[i] = read_times(atomic_load(&w->ids[i]));
        times[i].yields = times[i].id == atomic_load(&w->yielding_ids[i]);
    }
    return cpu_watch_judge(w, times, count, now_ms);
}

static void add_strain(struct cpu_watch *w, uint64_t ms)
{
    if (w->is_short)
        w->strain_ms = w->strain_ms + ms < LASTING_MS ? w->strain_ms + ms : LASTING_MS;
    else
        w->strain_ms = w->strain_ms > RELIEF * ms ? w->strain_ms - RELIEF * ms : 0;
    w->lasting = w->strain_ms >= (w->lasting ? LASTING_MS / 2 : LASTING_MS);
}

bool cpu_watch_judge(struct cpu_watch *w, const struct cpu_times *times, uint32_t count,
                     uint64_t now_ms)
{
    uint64_t ms = now_ms - w->looked_ms, most_ns = ms * 10000 * SHORT_PERCENT;
    bool starves = false, waits = false;
    w->looked_ms = now_ms;
    w->is_short = false;
    for (uint32_t i = 0; i < count; i++) {
        struct cpu_times last = w->last[i];
        w->last[i] = times[i];
        if (last.ran_ns == 0 || times[i].ran_ns == 0) {
            waits |= w->waits[i];
            continue;
        }
        if (last.id != times[i].id) last = (struct cpu_times){0};
        uint64_t waited_ns = times[i].waited_ns - last.waited_ns;
        uint64_t awake_ns = times[i].ran_ns - last.ran_ns + waited_ns;
        /* Linux counts a wait only when it ends, which takes seconds for a worker that yields. */
        if (awake_ns != 0)
            w->waits[i] = waited_ns > ms * 10000 * WAITING_PERCENT &&
                          waited_ns > WAITING_RATIO * (awake_ns - waited_ns);
        waits |= w->waits[i];
        starves |= !times[i].yields && waited_ns > ms * 10000 * STARVING_PERCENT;
        if (awake_ns <= most_ns) continue;
        most_ns = awake_ns;
        w->is_short = true;
        w->worst.thread = i == CPU_WATCH_CORE ? "core" : "worker";
        w->worst.waiting_percent = (uint32_t)(100 * waited_ns / awake_ns);
    }
    add_strain(w, ms);
    atomic_store(&w->starves, starves);
    return w->is_short || (waits && atomic_load(&w->crowded));
}
