/* transport/status/counters.h: every number that a worker counts or measures, one row each.
 * A new counter needs a row here and a counter_add() where it happens. /metrics writes all rows.
 * Threads: only the hub's worker writes, so that costs a load and a store, and no lock. Any thread
 * may read. */
#ifndef DUN_TRANSPORT_STATUS_COUNTERS_H
#define DUN_TRANSPORT_STATUS_COUNTERS_H

#include <stdatomic.h>
#include <stdint.h>

/* id, metric name without "dunlin_", help, shape. A single number whose name does not end in
 * "_total" is a gauge, which the worker sets once a turn. */
#define COUNTER_MAP(X)                                                                             \
    X(CLIENTS, "clients", "Clients connected to this peer.", SINGLE)                               \
    X(SUBSCRIPTIONS, "subscriptions", "Subscriptions of this peer's clients.", SINGLE)             \
    X(CHANNELS, "channels_subscribed",                                                             \
      "Number of channels with a subscriber at this peer. A channel counts once for each worker "  \
      "thread that serves one of its subscribers.",                                                \
      SINGLE)                                                                                      \
    X(ACCEPTED, "connections_accepted_total", "Client connections that this peer has accepted.",   \
      SINGLE)                                                                                      \
    X(ARRIVING, "connections_arriving",                                                            \
      "New connections that this peer has not begun to read, because their worker thread is "      \
      "busy.",                                                                                     \
      SINGLE)                                                                                      \
    X(REFUSED, "connections_refused_total",                                                        \
      "Client connections refused because there were too many, they arrived too fast, or they "    \
      "lacked a required PROXY protocol header.",                                                  \
      SINGLE)                                                                                      \
    X(PUBLISHED, "published_total",                                                                \
      "Successful publishes that were sent to this peer. A retry with the same idempotency key "   \
      "counts again.",                                                                             \
      SINGLE)                                                                                      \
    X(PUBLISH_ERRORS, "publish_errors_total",                                                      \
      "Publishes that failed after this peer had accepted them. Publishes that it refuses at "     \
      "once are not counted.",                                                                     \
      SINGLE)                                                                                      \
    X(OPTIONS_IGNORED, "publish_options_ignored_total",                                            \
      "Publishes in which this peer ignored an option, such as version or skip_history, because "  \
      "it was invalid or did not apply to the channel.",                                           \
      SINGLE)                                                                                      \
    X(DELIVERED, "delivered_total",                                                                \
      "Messages sent to subscribers, counted once for each subscriber. Missed messages that a "    \
      "client recovers in the reply to its subscribe command do not count.",                       \
      SINGLE)                                                                                      \
    X(PATTERNS, "patterns_subscribed",                                                             \
      "Number of wildcard patterns with a subscriber at this voter. A pattern counts once for "    \
      "each worker "                                                                               \
      "thread that serves one of its subscribers.",                                                \
      SINGLE)                                                                                      \
    X(PATTERN_BYTES, "pattern_log_bytes",                                                          \
      "Memory in which this voter keeps the last seconds of messages for subscribers of wildcard " \
      "patterns.",                                                                                 \
      SINGLE)                                                                                      \
    X(PATTERN_MATCHES, "pattern_matches_total",                                                    \
      "Times that a new message matched a wildcard pattern to which a client of this voter is "    \
      "subscribed.",                                                                               \
      SINGLE)                                                                                      \
    X(WALKS, "tree_walks_total",                                                                   \
      "Searches of a tree or of a Kafka topic's keys that this peer made for its own clients, "    \
      "to find their missed messages or last values.",                                             \
      SINGLE)                                                                                      \
    X(ROUNDS, "value_rounds_total",                                                                \
      "Times that a new subscriber in a tree was sent the last values of all channels that it "    \
      "matches.",                                                                                  \
      SINGLE)                                                                                      \
    X(CONFLATED, "conflated_total",                                                                \
      "Times that a subscriber was sent only the newest message of a channel, and skipped older "  \
      "ones (conflation).",                                                                        \
      SINGLE)                                                                                      \
    X(PINGS_SLOWED, "pings_slowed_total",                                                          \
      "Clients that got a longer ping interval than they asked for, because of "                   \
      "client.ping_budget.",                                                                       \
      SINGLE)                                                                                      \
    X(CHANNELS_REFUSED, "channels_refused_total",                                                  \
      "Publishes refused because clients created new channels too fast. Each client and each "     \
      "namespace has a limit, new_channels_per_minute.",                                           \
      SINGLE)                                                                                      \
    X(QUERIES, "presence_gathers_total",                                                           \
      "Queries that this peer has sent to all other peers, to collect presence lists or to carry " \
      "out API calls such as channels, info and disconnect.",                                      \
      SINGLE)                                                                                      \
    X(BUS_DROPPED, "bus_dropped_total",                                                            \
      "Presence updates and forwarded API calls for other peers that were dropped, because the "   \
      "receiving peer was slow or unreachable.",                                                   \
      SINGLE)                                                                                      \
    X(PACED, "publishers_held_total",                                                              \
      "Times that this peer paused reading from a publisher's connection, because too many "       \
      "publishes were still in progress.",                                                         \
      SINGLE)                                                                                      \
    X(UNREAD_BYTES, "unread_bytes",                                                                \
      "Bytes that this peer buffers for clients that read their messages too slowly.", SINGLE)     \
    X(SHED, "clients_shed_total",                                                                  \
      "Clients that this peer disconnected because they read too slowly, so that too much output " \
      "was buffered for them.",                                                                    \
      SINGLE)                                                                                      \
    X(BAD_KEYS, "api_keys_refused_total",                                                          \
      "API requests refused because the API key was wrong, missing or not allowed to make the "    \
      "call, or because a client certificate was missing.",                                        \
      SINGLE)                                                                                      \
    X(BAD_TOKENS, "tokens_refused_total",                                                          \
      "Client tokens that this peer refused as invalid. Expired tokens are not counted.", SINGLE)  \
    X(EVENTS_DROPPED, "backend_events_dropped_total",                                              \
      "Notifications for your backend, such as of a client's disconnect, that were dropped "       \
      "because too many were waiting to be sent.",                                                 \
      SINGLE)                                                                                      \
    X(UNTRACKED, "presence_untracked_total",                                                       \
      "Clients of other peers whose presence this peer had no memory to track. If their peer "     \
      "dies, other clients and your backend are not told that they left.",                         \
      SINGLE)                                                                                      \
    X(USER_FULL, "user_connections_refused_total",                                                 \
      "Connections refused because the same user already had the maximum number of connections, "  \
      "client.max_per_user.",                                                                      \
      SINGLE)                                                                                      \
    X(USER_HASTY, "user_connects_refused_total",                                                   \
      "Clients refused because their user connected more often than client.connects_per_user "     \
      "allows.",                                                                                   \
      SINGLE)                                                                                      \
    X(TOO_SLOW, "requests_timed_out_total",                                                        \
      "HTTP requests that timed out because the client took too long to send them.", SINGLE)       \
    X(FOREIGN, "origins_refused_total",                                                            \
      "Browser requests refused because their Origin or Host header is not allowed, for example "  \
      "an origin that is not in client.allowed_origins.",                                          \
      SINGLE)                                                                                      \
    X(CACHE_HITS, "edge_cache_hits_total",                                                         \
      "Reads of a channel's history that this edge served from its cache.", SINGLE)                \
    X(CACHE_MISSES, "edge_cache_misses_total",                                                     \
      "Reads of a channel's history that this edge could not serve from its cache, and passed on " \
      "to its voter.",                                                                             \
      SINGLE)                                                                                      \
    X(BUDGET_REFUSED, "edge_subscriptions_refused_total",                                          \
      "Subscriptions that this edge refused or ended, because its open channels took too much "    \
      "memory at its voter (see dunlin_edge_channel_bytes_max).",                                  \
      SINGLE)                                                                                      \
    X(MQTT_CLIENTS, "mqtt_clients", "MQTT clients connected to this peer.", SINGLE)                \
    X(MQTT_REFUSED, "mqtt_refused_total",                                                          \
      "MQTT packets that this peer refused, as malformed, forbidden or over a limit. The log "     \
      "has the reasons.",                                                                          \
      SINGLE)                                                                                      \
    X(MQTT_DROPPED, "mqtt_dropped_total",                                                          \
      "Refused publishes that this peer acknowledged and dropped, because of mqtt.drop_refused.",  \
      SINGLE)                                                                                      \
    X(MQTT_DIRECT_DROPPED, "mqtt_direct_dropped_total",                                            \
      "Publishes with QoS 0 that a direct route has dropped, because Kafka did not take them.",    \
      SINGLE)                                                                                      \
    X(MQTT_SKIPPED, "mqtt_skipped_total",                                                          \
      "Messages that an MQTT subscriber did not get, because they exceeded its Maximum Packet "    \
      "Size or their channel was no valid topic.",                                                 \
      SINGLE)                                                                                      \
    X(RESUMED, "recoveries_total",                                                                 \
      "Attempts of reconnecting clients to recover missed messages. The label result is "          \
      "recovered for a success, and otherwise gives the reason for the failure.",                  \
      BY_RESULT)                                                                                   \
    X(LOST, "subscriptions_cut_total",                                                             \
      "Times that a subscriber lost messages while it was connected, by reason. The peer then "    \
      "told the client of the gap, or ended the subscription.",                                    \
      BY_GAP)                                                                                      \
    X(CLOSED, "disconnects_total",                                                                 \
      "Client connections that this peer closed, including event streams, by close code.",         \
      BY_CLOSE)                                                                                    \
    X(ERROR, "command_errors_total", "Client commands that failed, by error code.", BY_ERROR)      \
    X(ASKED, "backend_requests_total",                                                             \
      "HTTP requests from this peer to your backend. The label kind gives their purpose, such as " \
      "connect or subscribe.",                                                                     \
      BY_BACKEND)                                                                                  \
    X(UNANSWERED, "backend_failures_total",                                                        \
      "HTTP requests to your backend that got no usable response in time. The label kind gives "   \
      "their purpose, such as connect or subscribe.",                                              \
      BY_BACKEND)                                                                                  \
    X(COMMIT, "publish_commit_seconds",                                                            \
      "Time from a publish's arrival at this peer until it is committed.", HISTOGRAM)              \
    X(DELIVER, "publish_deliver_seconds",                                                          \
      "Time from a publish's arrival at this peer until the message is sent to subscribers. Only " \
      "subscribers on the publisher's worker thread are measured.",                                \
      HISTOGRAM)

/* A row with labels has several slots. Add the label's index to the counter's id. */
enum counter_shape {
    COUNTER_SHAPE_SINGLE,
    COUNTER_SHAPE_BY_RESULT,  /* enum hub_gap; NONE: nothing was missing */
    COUNTER_SHAPE_BY_GAP,     /* enum hub_gap, without NONE */
    COUNTER_SHAPE_BY_CLOSE,   /* protocol/admin/metrics.c numbers the close codes */
    COUNTER_SHAPE_BY_ERROR,   /* and the error codes */
    COUNTER_SHAPE_BY_BACKEND, /* enum backend_kind */
    COUNTER_SHAPE_HISTOGRAM   /* the events in each bucket, and the sum of their times */
};

/* Upper bounds of the buckets in microseconds; what takes longer is in one more. */
#define COUNTER_BOUNDS_US                                            \
    {100,   250,    500,    1000,   2500,    5000,    10000,  25000, \
     50000, 100000, 250000, 500000, 1000000, 2500000, 5000000}

enum {
    COUNTER_BOUNDS = 15,
    COUNTER_SUM_US = COUNTER_BOUNDS + 1, /* the slot of a histogram's sum */
    COUNTER_SLOTS_SINGLE = 1,
    COUNTER_SLOTS_BY_GAP = 8,
    COUNTER_SLOTS_BY_RESULT = COUNTER_SLOTS_BY_GAP,
    COUNTER_SLOTS_BY_CLOSE = 32,
    COUNTER_SLOTS_BY_ERROR = 17,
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
