/* transport/hub/cursor/coalesce.h: write coalescing for busy channels with many subscribers. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_COALESCE_H
#define DUN_TRANSPORT_HUB_CURSOR_COALESCE_H

#include "transport/hub/state/hub_state.h"

/* A message of @bytes is about to be offered to the subscribers of @c. Sets `holding` if it may
 * wait; the caller clears that afterwards. */
void coalesce_message(struct hub *h, const struct hub_channel *c, size_t bytes);
/* Call it before the worker writes. Makes the subscribers of complete or overdue batches dirty.
 * Returns the microseconds after which to call it again; 0: no batch waits. */
uint64_t coalesce_release(struct hub *h);
/* The worker has written from hub->now_us until @now_us. true: it wrote no batch, but one waits. */
bool coalesce_written(struct hub *h, uint64_t now_us);

/* @c is about to be freed. */
static inline void coalesce_forget(struct coalesce *all, const struct hub_channel *c)
{
    for (size_t i = 0; i < COALESCE_CHANNELS_MAX; i++)
        if (all->batches[i].channel == c) all->batches[i] = (struct coalesce_batch){0};
}

#endif
