/* transport/kafka/produce/look.h: what a producer finds out about its topics without a publish:
 * whether they exist, and how large a batch they take.
 * Why: a broker refuses a batch as a whole, and a misspelt name should not wait for its first user.
 * (1) It asks through the producer's own client, and never waits for the answer.
 * (2) librdkafka has only a blocking call for metadata. So a probe, which is a record for a partition
 *     that no topic has, asks instead. It never leaves the client, which refuses it either for its
 *     partition, or for the reason that it would refuse any record of the topic.
 * Only the producer's thread calls these functions, unless they say otherwise. */
#ifndef DUN_TRANSPORT_KAFKA_LOOK_H
#define DUN_TRANSPORT_KAFKA_LOOK_H

#include "transport/kafka/kafka.h"
#include "transport/kafka/produce/window.h"
#include "transport/kafka/trouble.h"

/* Zero-initialise, set the first three members, and initialise the fourth. */
struct look {
    const struct kafka_options *o;
    struct kafka_window *window; /* has the topics, and takes their limits */
    pthread_mutex_t *lock;       /* of the window; the caller does not hold it */
    struct trouble trouble;      /* names the first topic that cannot be written */
    rd_kafka_t *rk;
    rd_kafka_queue_t *answers;
    bool asked; /* for limits, and the answer is not there yet */
    uint64_t next_ms;
    struct look_rule {
        struct window_topic *topic; /* NULL unless the rule only writes */
        bool probing;               /* the client keeps a probe until it has metadata */
        int code; /* why it refuses the topic's records, since since_ms; 0: it does not */
        uint64_t since_ms;
    } rules[KAFKA_RULES_MAX];
};

/* Call it often, with the client for new records. Returns true if a topic has just become usable. */
bool look_poll(struct look *l, rd_kafka_t *rk, uint64_t now_ms);
/* Call it before @rk is destroyed. */
void look_leave(struct look *l, const rd_kafka_t *rk);
/* A client has reported a probe, which is a record without an opaque pointer. */
void look_probed(struct look *l, const char *topic);

/* Returns the largest batch that all topics take, as far as is known, and at most @configured. */
uint32_t look_batch_size(struct look *l, uint32_t configured);
/* Returns true if each topic that is only written exists, and takes batches of @batch_size, or has a
 * limit that cannot be learnt. Call it after look_poll(). */
bool look_fits(const struct look *l, uint32_t batch_size);
/* A broker has refused as too big a batch of several records, from a client with @batch_size. */
void look_refused_batch(struct window_topic *t, uint32_t batch_size);
/* The same for a batch of one record. */
void look_refused_record(struct look *l, struct window_topic *t, uint32_t size, uint64_t now_ms);

/* Any thread. Returns the exact bytes of a record in a batch of its own, without the batch's header. */
uint32_t look_record_size(struct dun_slice key, struct dun_slice value,
                          const rd_kafka_headers_t *headers);
/* Any thread, under the lock. Is a record of @size sure to be refused? */
bool look_is_too_big(const struct look *l, const struct window_topic *t, uint32_t size,
                     uint64_t now_ms);

#endif
