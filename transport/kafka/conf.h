/* transport/kafka/conf.h: settings for the handles of librdkafka.
 * Why: reader, prober and producer connect to the same brokers in the same way. What the user sets
 * goes to all of them, except what this folder relies on. */
#ifndef DUN_TRANSPORT_KAFKA_CONF_H
#define DUN_TRANSPORT_KAFKA_CONF_H

#include "transport/kafka/kafka.h"

#include <librdkafka/rdkafka.h>

/* Versions of librdkafka, as rd_kafka_version() has them, and what is new in each. */
enum {
    CONF_VERSION_QUEUE = 0x02020000, /* looks at a full queue as often as one likes */
    CONF_VERSION_SCRAM = 0x02060100  /* SCRAM works with Kafka 4 */
};

/* Brokers and the user's settings. The caller adds its own with conf_set(), and owns the result.
 * NULL: @why says which setting is wrong, and what to do. */
rd_kafka_conf_t *conf_create(const struct kafka_options *o, char *why, size_t why_size);

/* The user's value for a setting; NULL: none. */
const char *conf_setting(const struct kafka_options *o, const char *name);

/* For settings that this version of librdkafka must know. */
void conf_set(rd_kafka_conf_t *conf, const char *name, const char *value);
void conf_set_u64(rd_kafka_conf_t *conf, const char *name, uint64_t value);

#endif
