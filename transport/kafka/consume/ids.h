/* transport/kafka/consume/ids.h: asks Kafka for the ids of topics.
 * Why: a topic that is deleted and created again has another id. Newer versions of librdkafka can
 * ask for it, so it is looked up at run time: one program works with old and new ones. */
#ifndef DUN_TRANSPORT_KAFKA_IDS_H
#define DUN_TRANSPORT_KAFKA_IDS_H

#include <librdkafka/rdkafka.h>
#include <stdbool.h>
#include <stdint.h>

enum { IDS_SIZE = 16 };

struct ids;

/* NULL: this librdkafka cannot ask. */
struct ids *ids_create(rd_kafka_t *rk);
void ids_destroy(struct ids *s); /* NULL is fine */

/* Asks for all of them. false: the answer to an earlier question is outstanding. */
bool ids_ask(struct ids *s, const char **topics, uint32_t count, int wait_ms);

/* Calls @found for each topic of an answer that has come; does not wait for one.
 * @id  NULL: the brokers are too old to have one */
void ids_answers(struct ids *s, void (*found)(void *ctx, const char *topic, const uint8_t *id),
                 void *ctx);

#endif
