/* transport/loop/drainer.h: runs a peer's drain (status/drain.h) on its threads. */
#ifndef DUN_TRANSPORT_LOOP_DRAINER_H
#define DUN_TRANSPORT_LOOP_DRAINER_H

#include "transport/status/drain.h"

#include <pthread.h>

struct hub;
struct loop;

struct drainer {
    pthread_mutex_t lock;
    struct drain drain; /* under lock */
};

void drainer_init(struct drainer *d, uint64_t time_ms, uint32_t workers); /* zeroed before */
void drainer_deinit(struct drainer *d);

/* Any thread may call these. */
void drainer_set_time(struct drainer *d, uint64_t time_ms);
struct drain_status drainer_status(struct drainer *d);
void drainer_order(struct loop *l, const struct drain_order *order);

/* Does one worker's part of the drain. Returns true if it must be called again in a few ms. Otherwise
 * once a second is enough, and at each WORKER_MOVE. */
bool drainer_step(struct drainer *d, struct hub *h);

#endif
