/* transport/kafka/conf.h: settings for the handles of librdkafka.
 * Why: reader, prober and producer connect to the same brokers in the same way. What the user sets
 * goes to all of them, except what this folder relies on.
 * (1) A setting is obeyed under each of its names, or conf_check() or conf_ignored_why() reports it.
 *     So for a setting that the user may give, call conf_default() or conf_limit(). */
#ifndef DUN_TRANSPORT_KAFKA_CONF_H
#define DUN_TRANSPORT_KAFKA_CONF_H

#include "transport/kafka/kafka.h"

#include <librdkafka/rdkafka.h>

/* Versions of librdkafka, as rd_kafka_version() has them, and what is new in each. */
enum {
    CONF_VERSION_QUEUE = 0x02020000, /* looks at a full queue as often as one likes */
    CONF_VERSION_SCRAM = 0x02060100  /* SCRAM works with Kafka 4 */
};

#define CONF_EXTENSIONS "sasl.oauthbearer.extensions"

/* Brokers and the user's settings. The caller adds its own, and owns the result.
 * NULL: @why says which setting is wrong, and what to do. */
rd_kafka_conf_t *conf_create(const struct kafka_options *o, char *why, size_t why_size);

/* Checks one setting by itself. false: as conf_create(). */
bool conf_check(const struct kafka_setting *s, char *why, size_t why_size) DUN_MUST_USE;
/* Why a setting has no effect, and what to do; NULL: it is obeyed. conf_check() accepts such a
 * setting, so that an existing file that has it keeps working. */
const char *conf_ignored_why(const char *name);
/* Do the two names mean the same setting? */
bool conf_is_same(const char *a, const char *b);

/* The user's value for a setting, under any of its names; NULL: none. */
const char *conf_setting(const struct kafka_options *o, const char *name);

/* Do the settings ask for a SASL mechanism whose name begins with @prefix? */
bool conf_uses_sasl(const struct kafka_options *o, const char *prefix);

/* Does the peer have to supply the OAUTHBEARER tokens, because librdkafka has no source of them? */
bool conf_needs_token(const struct kafka_options *o);

/* The rest is for settings that this version of librdkafka must know. */
uint64_t conf_get_u64(const rd_kafka_conf_t *conf, const char *name);
void conf_set(rd_kafka_conf_t *conf, const char *name, const char *value);
void conf_set_u64(rd_kafka_conf_t *conf, const char *name, uint64_t value);
/* Sets it unless the user has. */
void conf_default(rd_kafka_conf_t *conf, const struct kafka_options *o, const char *name,
                  uint64_t value);
/* Lowers a setting that is a maximum to @max, which also keeps the user's maximum. */
void conf_limit(rd_kafka_conf_t *conf, const char *name, uint64_t max);

#endif
