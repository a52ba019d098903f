/* transport/kafka/routes/topics.h: whether this peer reaches Kafka, and what Kafka says of the routes' topics.
 * Why a thread: the question blocks, and a holder that waits would look dead to the other voters. */
#ifndef DUN_TRANSPORT_KAFKA_ROUTES_TOPICS_H
#define DUN_TRANSPORT_KAFKA_ROUTES_TOPICS_H

#include "transport/kafka/client.h"
#include "transport/routes/status.h"

struct route_topic {
    atomic_bool is_wanted; /* otherwise Kafka is not asked about it */
    atomic_int err;        /* of librdkafka, for the whole topic */
    atomic_uint count;     /* of its partitions; 0: unknown */
    atomic_uint times_missing;
    atomic_int leaders[ROUTE_PARTITIONS_MAX];
};

/* Zero-initialise it. Any thread may read its members. */
struct route_topics {
    struct kafka_client client; /* an import asks it for offsets too */
    const struct route_table *table;
    struct route_topic at[ROUTES_MAX];
    _Atomic uint64_t heard_ms; /* when a broker last answered; 0: none has */
    atomic_bool stops;
    pthread_t thread;
};

/* Borrows its arguments. Returns false with @why. */
bool route_topics_init(struct route_topics *t, const struct route_table *table,
                       const struct kafka_options *o, const struct dun_log *log, char *why,
                       size_t why_size);
void route_topics_start(struct route_topics *t);
void route_topics_stop(struct route_topics *t);
void route_topics_deinit(struct route_topics *t);

bool route_topics_reach_kafka(const struct route_topics *t, uint64_t now_ms, uint64_t within_ms);
/* Returns true if Kafka says that the topic does not exist, or is not ours to see. */
bool route_topic_is_barred(const struct route_topic *topic);
/* Returns true, with @why, if the route at @index cannot work now. */
bool route_topics_explain(struct route_topics *t, uint32_t index, uint64_t now_ms,
                          char why[ROUTE_WHY_MAX]);

#endif
