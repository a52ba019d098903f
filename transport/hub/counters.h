/* transport/hub/counters.h: every number that a worker counts or measures, one row each.
 * A new counter needs a row here and a counter_add() where it happens. /metrics writes all rows.
 * Threads: only the hub's worker writes, so that costs a load and a store, and no lock. Any thread
 * may read. */
#ifndef DUN_TRANSPORT_HUB_COUNTERS_H
#define DUN_TRANSPORT_HUB_COUNTERS_H

#include <stdatomic.h>
#include <stdint.h>

/* id, metric name without "dunlin_", help, shape. A single number whose name does not end in
 * "_total" is a gauge, which the worker sets once a turn. */
#define COUNTER_MAP(X)                                                                             \
    X(CLIENTS, "clients", "Connected clients.", SINGLE)                                            \
    X(SUBSCRIPTIONS, "subscriptions", "Subscriptions of local clients.", SINGLE)                   \
    X(CHANNELS, "channels_subscribed", "Channels with a local subscriber, by worker.", SINGLE)     \
    X(ACCEPTED, "connections_accepted_total", "Connections accepted.", SINGLE)                     \
    X(ARRIVING, "connections_arriving", "New connections waiting for their next read.", SINGLE)    \
    X(REFUSED, "connections_refused_total",                                                        \
      "Connections refused: too many, too many from one address or a second, or no PROXY header.", \
      SINGLE)                                                                                      \
    X(PUBLISHED, "published_total", "Publishes of local clients committed.", SINGLE)               \
    X(PUBLISH_ERRORS, "publish_errors_total", "Publishes of local clients that failed.", SINGLE)   \
    X(OPTIONS_IGNORED, "publish_options_ignored_total",                                            \
      "Publishes with an option that is invalid, or does not apply to the channel.", SINGLE)       \
    X(DELIVERED, "delivered_total", "Messages handed to subscribers.", SINGLE)                     \
    X(CHANNELS_REFUSED, "channels_refused_total",                                                  \
      "Publishes refused because a client or namespace created too many channels.", SINGLE)        \
    X(QUERIES, "presence_gathers_total", "Presence queries sent to all peers.", SINGLE)            \
    X(BUS_DROPPED, "bus_dropped_total",                                                            \
      "Queries, replies, joins and the like that were dropped because a peer was slow or absent.", \
      SINGLE)                                                                                      \
    X(PACED, "publishers_held_total",                                                              \
      "Times reading from a client was paused by publish flow control.", SINGLE)                   \
    X(UNREAD_BYTES, "unread_bytes", "Output that clients with full sockets have not read.",        \
      SINGLE)                                                                                      \
    X(SHED, "clients_shed_total", "Clients disconnected for leaving too much output unread.",      \
      SINGLE)                                                                                      \
    X(BAD_KEYS, "api_keys_refused_total", "API requests with a wrong key or none.", SINGLE)        \
    X(BAD_TOKENS, "tokens_refused_total", "Invalid client tokens, not counting expired ones.",     \
      SINGLE)                                                                                      \
    X(EVENTS_DROPPED, "backend_events_dropped_total",                                              \
      "Events for the backend dropped because too many were waiting.", SINGLE)                     \
    X(UNTRACKED, "presence_untracked_total",                                                       \
      "Clients and channels left without leaves or events, for want of memory.", SINGLE)           \
    X(USER_FULL, "user_connections_refused_total", "Clients refused by client.max_per_user.",      \
      SINGLE)                                                                                      \
    X(USER_HASTY, "user_connects_refused_total", "Clients refused by client.connects_per_user.",   \
      SINGLE)                                                                                      \
    X(TOO_SLOW, "requests_timed_out_total",                                                        \
      "HTTP requests that did not arrive completely in time.", SINGLE)                             \
    X(FOREIGN, "origins_refused_total", "Requests of web pages outside client.allowed_origins.",   \
      SINGLE)                                                                                      \
    X(CACHE_HITS, "edge_cache_hits_total",                                                         \
      "Reads of old messages that an edge answered from its cache.", SINGLE)                       \
    X(CACHE_MISSES, "edge_cache_misses_total", "Those for which it asked its voter.", SINGLE)      \
    X(BUDGET_REFUSED, "edge_subscriptions_refused_total",                                          \
      "Subscriptions refused or ended because of the edge's budget of channels.", SINGLE)          \
    X(RESUMED, "recoveries_total",                                                                 \
      "Subscribes with a position, by result: recovered, or the reason of the gap.", BY_RESULT)    \
    X(LOST, "subscriptions_cut_total",                                                             \
      "Subscriptions of connected clients ended by a gap, by its reason.", BY_GAP)                 \
    X(CLOSED, "disconnects_total",                                                                 \
      "Connections that this peer ended, by close code; event streams have the same.", BY_CLOSE)   \
    X(ERROR, "command_errors_total",                                                               \
      "Commands of clients that were answered with an error, by its code.", BY_ERROR)              \
    X(ASKED, "backend_requests_total", "Requests for the backend.", BY_BACKEND)                    \
    X(UNANSWERED, "backend_failures_total", "Those without a usable answer in time.", BY_BACKEND)  \
    X(COMMIT, "publish_commit_seconds",                                                            \
      "From taking a publish from its client until it is committed.", HISTOGRAM)                   \
    X(DELIVER, "publish_deliver_seconds",                                                          \
      "The same until it is written to subscribers at the same worker.", HISTOGRAM)

/* A row with labels has several slots. Add the label's index to the counter's id. */
enum counter_shape {
    COUNTER_SHAPE_SINGLE,
    COUNTER_SHAPE_BY_RESULT,  /* enum hub_gap; NONE: nothing was missing */
    COUNTER_SHAPE_BY_GAP,     /* enum hub_gap, without NONE */
    COUNTER_SHAPE_BY_CLOSE,   /* protocol/metrics.c numbers the close codes */
    COUNTER_SHAPE_BY_ERROR,   /* and the error codes */
    COUNTER_SHAPE_BY_BACKEND, /* enum backend_kind */
    COUNTER_SHAPE_HISTOGRAM   /* the events in each bucket, and the sum of their times */
};

/* Upper bounds of the buckets in microseconds; what takes longer is in one more. */
#define COUNTER_BOUNDS_US                                                                      \
    {                                                                                          \
        100, 250, 500, 1000, 2500, 5000, 10000, 25000, 50000, 100000, 250000, 500000, 1000000, \
            2500000, 5000000                                                                   \
    }

enum {
    COUNTER_BOUNDS = 15,
    COUNTER_SUM_US = COUNTER_BOUNDS + 1, /* the slot of a histogram's sum */
    COUNTER_SLOTS_SINGLE = 1,
    COUNTER_SLOTS_BY_GAP = 8,
    COUNTER_SLOTS_BY_RESULT = COUNTER_SLOTS_BY_GAP,
    COUNTER_SLOTS_BY_CLOSE = 32,
    COUNTER_SLOTS_BY_ERROR = 16,
    COUNTER_SLOTS_BY_BACKEND = 6,
    COUNTER_SLOTS_HISTOGRAM = COUNTER_SUM_US + 1
};

/* The first slot of each row. */
enum counter {
#define X(id, name, help, shape) \
    COUNTER_##id, COUNTER_##id##_LAST = COUNTER_##id + COUNTER_SLOTS_##shape - 1,
    COUNTER_MAP(X)
#undef X
        COUNTER_SIZE
};

struct counter_row {
    const char *name, *help;
    enum counter first;
    enum counter_shape shape;
};

extern const struct counter_row counter_rows[];
extern const uint32_t counter_row_count;

struct counters {
    atomic_uint_least64_t at[COUNTER_SIZE];
};

static inline uint64_t counter_get(const struct counters *c, uint32_t slot)
{
    return atomic_load_explicit(&c->at[slot], memory_order_relaxed);
}

static inline void counter_set(struct counters *c, uint32_t slot, uint64_t value)
{
    atomic_store_explicit(&c->at[slot], value, memory_order_relaxed);
}

static inline void counter_add(struct counters *c, uint32_t slot, uint64_t by)
{
    counter_set(c, slot, counter_get(c, slot) + by);
}

/* Records a duration in a histogram. */
void counter_time(struct counters *c, enum counter histogram, uint64_t us);
/* Adds all slots of @c to @sum. */
void counter_sum(const struct counters *c, uint64_t sum[COUNTER_SIZE]);

#endif
