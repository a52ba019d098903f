/* transport/loop/report/cpu_watch.h: finds out whether this peer is short of processor time.
 * Why: such a peer keeps its clients (cluster/service.h), and the operator must learn why it is slow.
 * A thread is short if it hardly ever sleeps, so that it either runs or waits for a processor. That
 * one measure covers too much work, a busy host and a container's limit. A process that is stopped,
 * or waits for its disk, is not short. Without /proc/PID/schedstat, no peer is.
 * To move a crowd of clients would overwhelm a busy host. So for a peer with a crowd, long waits count as
 * a shortage even if the thread has little to do. They cause no finding. */
#ifndef DUN_TRANSPORT_LOOP_REPORT_CPU_WATCH_H
#define DUN_TRANSPORT_LOOP_REPORT_CPU_WATCH_H

#include "transport/loop/loop.h"

#include <stdatomic.h>

enum { CPU_WATCH_CORE, CPU_WATCH_FIRST_WORKER, CPU_WATCH_THREADS = 1 + LOOP_WORKERS_MAX };

/* Since the thread began. */
struct cpu_times {
    uint64_t ran_ns, waited_ns;
    int id;      /* a worker changes its thread when a yield ends */
    bool yields; /* its priority is low, so it would wait long beside any busy program */
};

/* Zero-initialise to start. All but the atomic fields belongs to the core. */
struct cpu_watch {
    atomic_int ids[CPU_WATCH_THREADS], yielding_ids[CPU_WATCH_THREADS];
    /* A thread of normal priority did little but wait for a processor between the last two looks. */
    atomic_bool starves;
    atomic_bool crowded;           /* a worker has had a crowd of clients */
    bool waits[CPU_WATCH_THREADS]; /* the thread waited far longer than it ran */
    struct cpu_times last[CPU_WATCH_THREADS];
    uint64_t looked_ms;
    bool is_short;        /* between the last two looks */
    uint64_t strain_ms;   /* rises while the peer is short, and falls faster while it is not */
    bool lasting;         /* the shortage is more than a burst of work */
    struct hub_cpu worst; /* the thread that was shortest, when one last was */
};

/* Each thread calls this once, for itself. */
void cpu_watch_enrol(struct cpu_watch *w, uint32_t thread);
/* A thread calls this before it lowers its priority. */
void cpu_watch_yield(struct cpu_watch *w, uint32_t thread);
/* Reads the times of @count threads, unless it has just done so. Returns true if it finds a shortage. */
bool cpu_watch_look(struct cpu_watch *w, uint32_t count, uint64_t now_ms);
/* The part of a look that does no I/O. Times of zero are unknown. */
bool cpu_watch_judge(struct cpu_watch *w, const struct cpu_times *times, uint32_t count,
                     uint64_t now_ms);

#endif
