/* transport/kafka/routes/writer.h: a producer for the topic of one route. */
#ifndef DUN_TRANSPORT_KAFKA_ROUTES_WRITER_H
#define DUN_TRANSPORT_KAFKA_ROUTES_WRITER_H

#include "transport/kafka/produce/producer.h"
#include "transport/kafka/routes/topics.h"
#include "transport/routes/record.h"

struct route_writer {
    struct kafka_options options;
    struct kafka_ops ops;
    const struct route_topic *topic;
    struct producer *producer; /* NULL: it is closed */
};

/* Keeps a copy of @o with only the route's topic. The caller then sets `ops`. */
void route_writer_init(struct route_writer *w, const struct kafka_options *o, const struct route *r,
                       const struct route_topic *topic, enum kafka_partitioner partitioner);
/* Returns false with @why. */
bool route_writer_open(struct route_writer *w, const struct dun_log *log, char *why,
                       size_t why_size);
/* Answers all records, and gives up those that Kafka lacks. */
void route_writer_close(struct route_writer *w);
/* Finds what route_writer_open() would refuse, without a connection. */
bool route_writer_check(struct route_writer *w, char *why, size_t why_size);
/* Any thread. Errors: as export_send_fn. */
dun_err route_writer_send(struct route_writer *w, uint64_t cookie,
                          const struct route_record *record, struct dun_slice cluster) DUN_MUST_USE;

#endif
