/* transport/kafka/consume/partitions.h: starts the partitions of a topic, and restarts those that
 * the reader has lost. Each goes its own way, so one without a leader holds up no other.
 * For the thread of watch.c. */
#ifndef DUN_TRANSPORT_KAFKA_PARTITIONS_H
#define DUN_TRANSPORT_KAFKA_PARTITIONS_H

#include "transport/kafka/consume/watched.h"

/* Asks for the offsets that are needed, and sends the reader what is ready. @d has a life. */
void partitions_turn(struct watch *w, struct watched *d);

/* The answer to a query of partitions_turn(), in the same life. */
void partitions_answered(struct watch *w, struct watched *d, const struct offsets_query *q);

/* Updates the lag and where the logs begin, from what the reader's client knows anyhow. */
void partitions_measure(struct watch *w, struct watched *d);

#endif
