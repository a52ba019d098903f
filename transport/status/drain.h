/* transport/status/drain.h: whether a peer gives up its clients, and how many of them may go now.
 * Why: clients that are disconnected together reconnect together. So all workers of a peer share one
 * token bucket, and hub/move.h disconnects as many clients as it allows.
 * (1) A balancer notices a drain only at its next check. So a peer goes on admitting clients for half
 *     of client.drain_time, and serves other requests throughout.
 * (2) A stop overrides every order, and takes no further one.
 * (3) An order to move some clients ends by itself, also if the clients have left meanwhile.
 * (4) A worker learns that the time of (1) is over only at its next step, and admits clients until then.
 * Sans-I/O. The caller passes the monotonic time, and holds a lock (loop/drainer.h). */
#ifndef DUN_TRANSPORT_STATUS_DRAIN_H
#define DUN_TRANSPORT_STATUS_DRAIN_H

#include <stdbool.h>
#include <stdint.h>

enum {
    DRAIN_WORKERS_MAX = 64,
    DRAIN_RATE_DEFAULT = 500, /* clients a second */
    DRAIN_RATE_MAX = 1000000,
    DRAIN_ADMITS_MS_MIN = 2000, /* see (1); a stop may be shorter than that */
    DRAIN_TIME_MS_MAX = 3600 * 1000
};

enum drain_mode {
    DRAIN_NONE,
    DRAIN_BY_ORDER, /* the peer keeps its role, but takes no clients until the order is undone */
    DRAIN_FOR_STOP  /* the peer spends client.drain_time, and then stops */
};

struct drain_order {
    enum { DRAIN_ORDER_BEGIN, DRAIN_ORDER_UNDO, DRAIN_ORDER_MOVE, DRAIN_ORDER_STOP } type;
    uint32_t rate;  /* for BEGIN and MOVE; at least 1 */
    uint32_t count; /* for MOVE; it replaces the count of an earlier order */
};

struct drain_status {
    enum drain_mode mode;
    bool drained;     /* the mode is DRAIN_BY_ORDER */
    bool refuses;     /* the time of (1) is over */
    bool all_refuse;  /* every worker has begun to refuse; see (4) */
    uint32_t rate;    /* of the order that is being carried out; else 0 */
    uint32_t left;    /* clients that an order to move has yet to disconnect */
    uint64_t moved;   /* clients disconnected since the start */
    uint64_t time_ms; /* client.drain_time */
};

/* Zero-initialise, and set time_ms and workers. */
struct drain {
    uint64_t time_ms;
    uint32_t workers;
    uint64_t refusing; /* a bit for each worker that has begun to refuse; see (4) */
    enum drain_mode mode;
    uint32_t rate, left;
    uint64_t since_ms;        /* when /readyz began to fail */
    uint64_t admits_until_ms; /* see (1) */
    uint64_t ends_ms;         /* the end of the stop's drain, or of an order to move */
    uint64_t credit;          /* in millionths of a client */
    uint64_t credit_ms;       /* when the bucket was last filled */
    uint64_t moved;
    uint32_t waiting[DRAIN_WORKERS_MAX]; /* the clients that each worker could still move */
};

/* Returns the time of (1), where @time_ms is client.drain_time. */
uint64_t drain_admits_ms(enum drain_mode mode, uint64_t time_ms);
void drain_apply(struct drain *d, const struct drain_order *order, uint64_t now_ms);
/* Returns how many of its @waiting clients @worker must disconnect now. Each worker calls this many
 * times a second while it has clients and drain_is_moving(). A worker without clients calls it too,
 * until it has learnt that the peer refuses; see (4). */
uint32_t drain_take(struct drain *d, uint32_t worker, uint32_t waiting, uint64_t now_ms);
struct drain_status drain_status(const struct drain *d, uint64_t now_ms);
/* Returns whether a stopping peer may go on to its last steps. @reachable: its client port is open. */
bool drain_is_over(const struct drain *d, uint64_t clients, bool reachable, uint64_t now_ms);

static inline bool drain_is_moving(const struct drain_status *st)
{
    return st->mode != DRAIN_NONE || st->left > 0;
}

#endif
