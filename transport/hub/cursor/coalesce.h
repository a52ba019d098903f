/* transport/hub/cursor/coalesce.h: write coalescing for busy channels with many subscribers. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_COALESCE_H
#define DUN_TRANSPORT_HUB_CURSOR_COALESCE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct hub;
struct hub_channel;

enum { COALESCE_CHANNELS_MAX = 8 /* of a worker at a time; others are written at once */ };

/* A batch: the messages of one channel that each subscriber gets in one write. */
struct coalesce_batch {
    const struct hub_channel *channel; /* NULL: the slot is free */
    uint64_t until_us;                 /* it may wait so long for more messages */
    size_t bytes;
    uint32_t count, target; /* messages so far; with so many it waits no longer */
    uint32_t rounds;        /* batches in a row that could wait */
    bool held;              /* subscribers have output that the worker does not know of */
};

struct coalesce {
    struct coalesce_batch batches[COALESCE_CHANNELS_MAX];
    uint32_t written; /* sessions that hub_dirty() gave out since coalesce_release() */
    bool holding;     /* output that is added now does not make its session dirty */
};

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
