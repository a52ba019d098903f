/* transport/kafka/produce/producer.h: records on their way to Kafka.
 * Why: a client that publishes waits for an answer, and acts on it: after an error it publishes
 * again. So the answer must be true, whatever happens to brokers in the meantime.
 * (1) Each record that producer_publish() accepts gets exactly one answer, by ops.replied(), at the
 *     latest when the producer stops.
 * (2) DUN_OK: the topic has the record, once, and all replicas in sync have it. DUN_E_TIMEOUT: it
 *     may have it, now or until the purge. Any other error: it does not have it, nor will it.
 * (3) Records of one key are written in the order in which they were accepted. The exception are
 *     those around a renewal, see producer.c.
 * (4) Records on their way fit in the producer's share of max_memory (window.h). Under a broker's
 *     quota, they are no more than Kafka has lately taken in a few seconds, as others would only
 *     wait until their outcome is unknown. Beyond that, DUN_E_OVERLOADED.
 * (5) A publish with the idempotency key of an earlier one gets the answer of that one, and makes
 * no other record, unless that one failed. So clients that are less patient than Kafka is slow add
 *     no load, and get their answer in the end. A peer knows only what was published here.
 * (6) Where the topic is read too, a repeat from elsewhere makes a record that nobody receives. So
 *     the answer to a publish with a key waits until the reader has seen its record, and names the
 *     first record with that key. After PRODUCER_READ_MS it names none.
 * (7) After PRODUCER_ANSWER_MS a record is overdue. It gets DUN_E_TIMEOUT, and so do its repeats,
 *     until Kafka acknowledges it or it is purged. An operator's message.timeout.ms replaces this.
 * (8) DUN_E_TOO_BIG is about the record itself. If it may have failed for the size of its batch, it
 *     gets DUN_E_OVERLOADED, and batches shrink. */
#ifndef DUN_TRANSPORT_KAFKA_PRODUCER_H
#define DUN_TRANSPORT_KAFKA_PRODUCER_H

#include "base/limits.h"
#include "transport/kafka/kafka.h"

#include <librdkafka/rdkafka.h>

enum {
    PRODUCER_SHARE = 4,                      /* of max_memory: one fourth */
    PRODUCER_BYTES_MIN = 1 << 20,            /* but at least this much */
    PRODUCER_KEYS_MAX = 1 << 16,             /* of finished publishes that are remembered: 5 MB */
    PRODUCER_THROTTLED_BYTES_MIN = 64 << 10, /* may be on their way under any quota */
    PRODUCER_READ_MS = 2000,
    PRODUCER_ANSWER_MS = 10000, /* When a leader dies, Kafka may need 8 s for the next one. */
    /* A record must not arrive after the readers have forgotten its retry at another peer. */
    PRODUCER_PURGE_MS = DUN_IDEMPOTENCY_TTL_MS - 60000
};

/* Header with the idempotency key of a publish. */
#define PRODUCER_KEY_HEADER "dunlin-key"
/* Header with the user of the client that published; empty if that is anonymous. */
#define PRODUCER_USER_HEADER "dunlin-user"

/* Slices without data (NULL) are absent, which is not the same as empty. */
struct producer_record {
    uint32_t rule;                /* index; its tags become headers */
    const char *topic;            /* exists, or the configuration names it: librdkafka keeps each
                                 * topic's state for ever, so clients must not choose freely */
    struct dun_slice key;         /* of the record; decides on the partition */
    struct dun_slice value;       /* absent: a tombstone */
    struct dun_slice channel;     /* where it was published */
    struct dun_slice publisher;   /* idempotency key of the publish; absent or empty: none */
    const struct dun_slice *user; /* NULL: no client published it */
    struct dun_slice tags;        /* valid JSON object, or empty */
    bool has_partition;           /* then `partition` overrides the key */
    uint32_t partition;
    /* These are for routes. The producer takes `headers`, which replace its own unless they are NULL. */
    rd_kafka_headers_t *headers;
    uint32_t header_bytes;
    uint64_t time_ms; /* 0: now */
};

struct producer;

/* The epoch of a partition, 0 if it is not known. Called from the producer's thread. */
typedef uint64_t producer_epoch_fn(void *ctx, const char *topic, int32_t partition);

/* The seq up to which the reader has read a partition. Likewise. */
typedef uint64_t producer_position_fn(void *ctx, const char *topic, int32_t partition);

/* Returns the bytes that records on their way may take. */
uint64_t producer_window_size(const struct kafka_options *o);

/* Connects in the background, whether there is a broker or not. @o, @ops and @log are borrowed
 * until producer_destroy(). NULL: @why says which setting is wrong. */
struct producer *producer_create(const struct kafka_options *o, const struct kafka_ops *ops,
                                 const struct dun_log *log, char *why, size_t why_size);
/* Replaces PRODUCER_ANSWER_MS and PRODUCER_PURGE_MS, before producer_start(). */
void producer_set_deadlines(struct producer *p, uint64_t answer_ms, uint64_t purge_ms);
/* Without it, answers have no epoch. Before producer_start(). */
void producer_set_epochs(struct producer *p, producer_epoch_fn *epoch, void *ctx);
/* Switches (6) on; @position gets the ctx of producer_set_epochs(). Before producer_start(). */
void producer_set_positions(struct producer *p, producer_position_fn *position);
/* The reader has dropped a record of @channel, because the one at @first_seq has the same @key.
 * Call it before the position passes the record. Any thread. */
void producer_repeated(struct producer *p, struct dun_slice channel, struct dun_slice key,
                       uint64_t first_seq);
void producer_start(struct producer *p);
/* Answers all that is on its way, and ends the thread. Blocks for less than a second. */
void producer_stop(struct producer *p);
void producer_destroy(struct producer *p); /* not started, or stopped */

/* Any thread. All is copied. The answer may come before this returns. Its seq is 0 if Kafka has the
 * record but did not say where, as may happen when a leader dies.
 * Errors, without an answer then: DUN_E_OVERLOADED; DUN_E_TOO_BIG it is over the topic's limit, if
 * that is known and records are not compressed; or the broker refuses all records of this
 * topic: DUN_E_UNKNOWN there is no such topic, DUN_E_DENIED. */
dun_err producer_publish(struct producer *p, uint64_t cookie,
                         const struct producer_record *r) DUN_MUST_USE;

/* Any thread. Returns true while its batches are within the limits of the topics that it only writes,
 * or those limits cannot be learnt. Otherwise Kafka may refuse one batch, and take the next. */
bool producer_fits_topics(const struct producer *p);

/* Any thread. Sets the fields out_*, and `why` if it is empty. If no rule reads, also those about
 * the connection. `why` also names a topic that is only written, and missing. */
void producer_status(struct producer *p, struct kafka_status *out);

#endif
