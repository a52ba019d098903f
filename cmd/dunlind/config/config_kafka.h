/* cmd/dunlind/config/config_kafka.h: what the configuration says about Kafka.
 * Two things lead to topics: kafka.topics, whose channels are /topic/key, and kafka_topic of a
 * namespace, whose channels begin with its name. The former belong to a namespace too, so that they
 * have the same options: it is named "/" and exists by itself. */
#ifndef DUN_CMD_DUNLIND_CONFIG_KAFKA_H
#define DUN_CMD_DUNLIND_CONFIG_KAFKA_H

#include "cmd/dunlind/config/config.h"
#include "transport/kafka/names.h"

/* What the module is told; false: no channel leads to a topic. Routes still need the rest of
 * @out then. Beside routes, the channels get half of kafka.max_memory. Borrows from @c, which has
 * been finished without a fault. */
bool config_kafka(const struct config *c, struct kafka_options *out);

/* Part of config_finish(): missing values, and checks of values against each other. */
void config_finish_kafka(struct config *c);

/* ---- values ---- */

/* What is wrong with one value of @key, and what to write instead; NULL: nothing. Of a list, with
 * one entry. */
const char *config_kafka_fault(const char *key, const char *value);
/* Does every alternative of the expression begin with ^ or .*, or end with $? */
bool config_kafka_is_anchored(const char *pattern);
/* Does librdkafka, and the module, take this setting? false: @why names it, with the reason. */
bool config_kafka_setting_ok(const char *name, const char *value, char *why, size_t size);
/* Is the setting @name of librdkafka a secret, which is never printed? */
bool config_kafka_is_secret(const char *name);

#endif
