/* transport/kafka/consume/reader.h: the thread that turns records into messages.
 * Why one thread: it is the only writer of the feeds' store, and a channel's messages stay in order
 * without a lock.
 * (1) A partition's position rises after its messages are in the store, and before anybody is told
 *     of them. So whoever looks at the position first, and then at the store, misses nothing.
 * (2) A record that cannot be delivered leaves a message without data in its place, so that
 *     subscribers learn of the gap. */
#ifndef DUN_TRANSPORT_KAFKA_READER_H
#define DUN_TRANSPORT_KAFKA_READER_H

#include "base/list.h"
#include "transport/kafka/client.h"
#include "transport/kafka/consume/fetch.h"
#include "transport/kafka/consume/plan.h"

struct reader;
struct producer;

/* All are borrowed until reader_destroy(). */
struct reader *reader_create(struct kafka_client *client, struct fetch *fetch,
                             struct topics *topics, struct store *store,
                             const struct kafka_options *o, const struct kafka_ops *ops,
                             const struct dun_log *log);
/* @p is told of the repeats that are dropped. Before reader_start(). */
void reader_set_producer(struct reader *r, struct producer *p);
void reader_start(struct reader *r);
void reader_stop(struct reader *r);
void reader_destroy(struct reader *r); /* not started, or stopped */

/* To give the reader another client: reader_detach(), which ends the thread, then
 * plan_stop_topic() for each topic; replace the client; reader_attach(), reader_attach_topic()
 * for each topic with its new handle, and reader_start(). */
void reader_detach(struct reader *r);
void reader_attach(struct reader *r);
void reader_attach_topic(struct reader *r, struct topic *t, rd_kafka_topic_t *handle);

/* Of the store, as it was a second ago. */
void reader_stats(struct reader *r, struct store_stats *out);
void reader_usage(struct reader *r, struct store_usage *out);

/* The settings of the client that a reader needs. */
void reader_conf(rd_kafka_conf_t *conf, struct fetch *fetch, const struct kafka_options *o);

/* One partition for each broker that leads some, see nudge.h. */
void reader_set_leaders(struct reader *r, const rd_kafka_topic_partition_list_t *partitions);

/* Hands @plan to the thread, which frees it. */
void reader_submit(struct reader *r, struct reader_plan *plan);

#endif
