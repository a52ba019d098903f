/* cluster/schedule.h: when the node ticks next.
 * Why: an idle peer ticks only to send its heartbeats. So a part of the node that starts work must
 * report the work with a function below. Only these functions and node*.c write the fields. */
#ifndef DUN_CLUSTER_SCHEDULE_H
#define DUN_CLUSTER_SCHEDULE_H

#include <stdbool.h>
#include <stdint.h>

enum {
    NODE_TICK_MS = 20,      /* the tick interval while publishes are pending or a group is busy */
    NODE_TICK_IDLE_MS = 50, /* the tick interval at other times */
    NODE_REST_MS = 1000,    /* after this long without work, tick only for heartbeats */
    NODE_HEARTBEAT_MS = 200 /* each group sends its STATE to every replica this often */
};

struct schedule {
    uint64_t tick_ms, heartbeat_ms; /* when the next tick and the next heartbeat are due */
    /* When to next hand groups over to better primaries, and when to next trim the store. */
    uint64_t move_ms, idle_ms;
    uint32_t idle_part; /* selects the groups that are trimmed next */
    uint64_t ticked_ms; /* when the groups last had a tick */
    uint64_t active_ms; /* when this peer last had work */
};

static inline bool schedule_is_idle(const struct schedule *s, uint64_t now_ms)
{
    return now_ms - s->active_ms >= NODE_REST_MS;
}

static inline void schedule_busy(struct schedule *s, uint64_t now_ms)
{
    s->active_ms = now_ms;
}

static inline void schedule_tick_now(struct schedule *s, uint64_t now_ms)
{
    s->active_ms = s->tick_ms = now_ms;
}

static inline void schedule_heartbeat_now(struct schedule *s, uint64_t now_ms)
{
    s->active_ms = s->tick_ms = s->heartbeat_ms = now_ms;
}

#endif
