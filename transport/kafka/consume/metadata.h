/* transport/kafka/consume/metadata.h: which topics Kafka has, with which partitions and leaders.
 * (1) A topic that a rule names is watched for ever. One that a pattern has found gives up its place
 *     when it has been deleted for WATCH_DELETED_MS, and its next log is sure of another epoch.
 * For the thread of watch.c. */
#ifndef DUN_TRANSPORT_KAFKA_METADATA_H
#define DUN_TRANSPORT_KAFKA_METADATA_H

#include "transport/kafka/consume/watched.h"

/* Begins to watch the topics that rules name. */
void metadata_add_named(struct watch *w);

/* A handle of the reader's client for @t, which the caller owns. */
rd_kafka_topic_t *metadata_open_for_reader(struct watch *w, struct topic *t);

/* Asks Kafka if that is due, and waits for the response. */
void metadata_refresh(struct watch *w);

/* The reader's client would find out about a new topic or partition by itself, but only later. */
void metadata_tell_reader(struct watch *w, const struct watched *d);

/* Ends the watch of all topics, once the reader has stopped. */
void metadata_remove_all(struct watch *w);

#endif
