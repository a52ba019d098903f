/* transport/kafka/client.h: a connection to Kafka, and what librdkafka tells of it.
 * Why: its callbacks come from many places. Here they become counters, one text that says what is
 * wrong, and a log that an operator can read. */
#ifndef DUN_TRANSPORT_KAFKA_CLIENT_H
#define DUN_TRANSPORT_KAFKA_CLIENT_H

#include "transport/kafka/conf.h"
#include "transport/kafka/quota.h"
#include "transport/kafka/trouble.h"

#include <stdatomic.h>

/* Numbers of librdkafka's last statistics. */
struct kafka_client_stats {
    uint32_t brokers_up, brokers;
    uint64_t requests, reconnects, throttled_ms, round_trip_us;
};

enum {
    CLIENT_SILENT_MS = 3000,
    CLIENT_WAIT_MS =
        800, /* for a response of a broker that is not slow; the peer may have to stop */
    CLIENT_WAIT_MS_MAX = 10000
};

struct kafka_client {
    rd_kafka_t *rk;
    const struct dun_log *log;
    const struct kafka_options *options;
    struct trouble trouble;
    uint64_t refused_ms;   /* when a broker last refused us; only for the thread that polls */
    uint64_t down_ms;      /* since when no broker is up, unless that is reported; likewise */
    char lost[128];        /* why a broker was last lost; likewise */
    char last_up[264];     /* host:port of a broker that was last seen up, or empty; likewise */
    atomic_bool disturbed; /* a broker was lost since this was last cleared */
    uint64_t silent_ms;    /* the first request without an answer; 0: the last one had one. Only
                            * for the thread that polls */
    /* For the thread that polls. Unless it is NULL, each round of statistics calls stalled() for the
     * partitions whose broker is not connected, or has not ended a fetch in time. The wait that a
     * broker has named for its quota does not count. */
    void (*stalled)(void *ctx, struct dun_slice topic, uint32_t partition, int32_t broker);
    void *stalled_ctx;
    uint64_t stats_round;
    uint64_t fetch_wait_ms;             /* the longest that a broker may hold a fetch */
    pthread_mutex_t lock;               /* guards the rest */
    uint64_t slowest_ms, slowest_at_ms; /* of the recent responses with metadata or offsets */
    struct kafka_client_stats stats;
    uint64_t past_requests, past_reconnects; /* of the consumers that were replaced */
    struct quota quota;
};

/* Takes @conf. @o and @log are borrowed until kafka_client_destroy(). false: @why says why. */
bool kafka_client_create(struct kafka_client *c, rd_kafka_type_t type, rd_kafka_conf_t *conf,
                         const struct kafka_options *o, const struct dun_log *log, char *why,
                         size_t why_size);
void kafka_client_destroy(struct kafka_client *c);

/* Makes a consumer that can take the place of the one of @c. Takes @conf. NULL: @why says why. */
rd_kafka_t *kafka_client_successor(struct kafka_client *c, rd_kafka_conf_t *conf, char *why,
                                   size_t why_size);
/* Destroys the consumer of @c, which nobody may be using, and takes @successor. */
void kafka_client_replace(struct kafka_client *c, rd_kafka_t *successor);

/* Whether the last request was answered. A broker that hangs causes no error for long. Only for the
 * thread that polls. */
void kafka_client_heard(struct kafka_client *c, bool answered);

/* Does a quota of some broker hold up this client now, or did it a moment ago? Any thread. */
bool kafka_client_is_throttled(struct kafka_client *c);

/* How long to wait for metadata or offsets: more while the brokers are slow. Any thread. */
int kafka_client_wait_ms(struct kafka_client *c);

void kafka_client_stats(struct kafka_client *c, struct kafka_client_stats *out);

#endif
