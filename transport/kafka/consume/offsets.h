/* transport/kafka/consume/offsets.h: asks the leaders of partitions for offsets, without waiting.
 * Why: librdkafka has only a call that blocks, and that fails as a whole if one partition does. So
 * each leader is asked on a thread of its own, and a request that fails is halved until the
 * partition at fault is alone. A broker that is slow or gone delays only its own partitions.
 * Threads: one calls these functions. */
#ifndef DUN_TRANSPORT_KAFKA_OFFSETS_H
#define DUN_TRANSPORT_KAFKA_OFFSETS_H

#include "base/list.h"
#include "transport/kafka/client.h"
#include "transport/kafka/topics.h"

enum { OFFSETS_QUESTIONS_MAX = 6 };

struct offsets_query {
    struct dun_list_node node;
    const char *name; /* of the topic; all its queries have the same pointer */
    int32_t partition, leader;
    uint32_t count;
    int64_t questions[OFFSETS_QUESTIONS_MAX]; /* times or logical offsets, asked in this order */
    int64_t answers[OFFSETS_QUESTIONS_MAX];   /* negative: no record is that young */
    rd_kafka_resp_err_t err;                  /* if set, there are no answers */
    /* For the caller. */
    const struct topic *topic;
    enum { OFFSETS_FOR_START, OFFSETS_FOR_RANGE, OFFSETS_FOR_PROBE } purpose;
    uint64_t life;
};

struct offsets;

/* @client is borrowed until offsets_destroy(), which waits for the requests under way. */
struct offsets *offsets_create(struct kafka_client *client);
void offsets_destroy(struct offsets *o);

/* Queues a copy of @q. It is answered once. */
void offsets_ask(struct offsets *o, const struct offsets_query *q);

/* Sends what is queued, and collects what has been answered. Call often. true: a request is
 * under way. */
bool offsets_turn(struct offsets *o, uint64_t now_ms);

/* Waits for the requests under way, and answers all other queries with an error. */
void offsets_abort(struct offsets *o);

/* Takes the next answered query. false: there is none. */
bool offsets_take(struct offsets *o, struct offsets_query *out);

#endif
