/* transport/kafka/routes/runner.h: the thread of one route, which joins its holder to Kafka, and judges its health. */
#ifndef DUN_TRANSPORT_KAFKA_ROUTES_RUNNER_H
#define DUN_TRANSPORT_KAFKA_ROUTES_RUNNER_H

#include "transport/kafka/routes/writer.h"
#include "transport/routes/holder.h"

/* What all routes of a peer have in common. */
struct route_shared {
    const struct route_table *table;
    const struct route_host *host;
    struct kafka_options options;
    enum kafka_partitioner partitioner;
    uint64_t share; /* of kafka.max_memory, for each producer or consumer */
    struct route_topics topics;
    atomic_bool stops;
};

struct route_runner;

/* Returns NULL with @why. */
struct route_runner *route_runner_create(struct route_shared *shared, uint32_t index, char *why,
                                         size_t why_size);
void route_runner_start(struct route_runner *r);
void route_runner_join(struct route_runner *r); /* after route_shared.stops is set */
void route_runner_stop_direct(struct route_runner *r);
void route_runner_destroy(struct route_runner *r);

/* These two are for any thread. The first is as hub_routes.publish. */
dun_err route_runner_publish(struct route_runner *r, uint64_t cookie,
                             const struct route_message *m);
void route_runner_status(struct route_runner *r, struct route_status *out);

#endif
