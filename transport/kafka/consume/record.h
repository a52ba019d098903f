/* transport/kafka/consume/record.h: a record of Kafka as a message.
 * Why apart: the reader makes messages of new records, and refill.c of old ones. A client must not
 * be able to tell the two apart. */
#ifndef DUN_TRANSPORT_KAFKA_RECORD_H
#define DUN_TRANSPORT_KAFKA_RECORD_H

#include "transport/kafka/topics.h"

#include <librdkafka/rdkafka.h>

/* Names its channel. */
enum names_result record_channel(const struct topics_rule *rule, const struct topic *t,
                                 const rd_kafka_message_t *record,
                                 struct names_channel *out) DUN_MUST_USE;

/* Key of the publish that it comes from, by which a repeat is known. false: it has none. */
bool record_publish_key(const rd_kafka_message_t *record, struct dun_slice *out);

/* Data, tags and seq of the message; the rest is the caller's. If the record cannot be delivered,
 * *dropped says why, else it is KAFKA_DROPS. The message then has no data, and stands for the gap.
 * NULL: there is to be no message, nor a gap. */
struct store_msg *record_message(const struct topics_rule *rule, const rd_kafka_message_t *record,
                                 const struct names_channel *channel, enum kafka_drop *dropped);

/* Milliseconds since 1970; 0: not known. */
uint64_t record_time_ms(const rd_kafka_message_t *record);

#endif
