/* transport/loop/report/process.h: what the system says of this process.
 * Why a thread: the only way to count open files is to list them, and strangers at a peer port
 * can make that list too long for a worker. */
#ifndef DUN_TRANSPORT_LOOP_REPORT_PROCESS_H
#define DUN_TRANSPORT_LOOP_REPORT_PROCESS_H

#include "transport/status/status.h"

#include <pthread.h>

struct process {
    pthread_t thread;
    pthread_mutex_t lock; /* guards the rest */
    pthread_cond_t wake;
    bool stopping;
    struct hub_process now;
};

/* Looks at once, and then every few seconds. */
void process_start(struct process *p);
void process_stop(struct process *p);
/* Any thread, also when it does not run. What cannot be read is 0. */
void process_get(struct process *p, struct hub_process *out);
void process_init(struct process *p);
void process_deinit(struct process *p);

#endif
