/* tests/kafka/broker.h: topics and records of a real Kafka, for tests in C.
 * Why not scripts/kafka: some tests need a topic to be gone for milliseconds only. */
#ifndef DUN_TESTS_KAFKA_BROKER_H
#define DUN_TESTS_KAFKA_BROKER_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include <librdkafka/rdkafka.h>

enum { BROKER_CALL_MS = 60000 };

struct broker {
    const char *addresses;
    const char *program, *dir; /* scripts/kafka, and the folder of the cluster */
    rd_kafka_t *rk;            /* a producer */
};

static inline void broker_set(rd_kafka_conf_t *conf, const char *name, const char *value)
{
    char why[256];
    if (rd_kafka_conf_set(conf, name, value, why, sizeof why) != RD_KAFKA_CONF_OK)
        fail_msg("%s", why);
}

/* @transaction  NULL: it sends without transactions */
static inline rd_kafka_t *broker_producer_by(const struct broker *b, const char *transaction,
                                             const char *partitioner)
{
    char why[256];
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    broker_set(conf, "bootstrap.servers", b->addresses);
    broker_set(conf, "enable.idempotence", "true");
    broker_set(conf, "partitioner", partitioner);
    broker_set(conf, "linger.ms", "5");
    broker_set(conf, "log_level", "0");
    if (transaction != NULL) broker_set(conf, "transactional.id", transaction);
    rd_kafka_t *rk = rd_kafka_new(RD_KAFKA_PRODUCER, conf, why, sizeof why);
    if (rk == NULL) fail_msg("%s", why);
    return rk;
}

static inline rd_kafka_t *broker_producer(const struct broker *b, const char *transaction)
{
    return broker_producer_by(b, transaction, "murmur2_random");
}

/* @command  "kill" or "restart" */
static inline void broker_call(const struct broker *b, const char *command)
{
    char line[512];
    snprintf(line, sizeof line, "%s %s --dir %s --node 1", b->program, command, b->dir);
    if (system(line) != 0) fail_msg("%s failed", line);
}

static inline void broker_expect_ok(rd_kafka_event_t *event, rd_kafka_queue_t *queue)
{
    assert_non_null(event);
    if (rd_kafka_event_error(event) != 0) fail_msg("%s", rd_kafka_event_error_string(event));
    rd_kafka_event_destroy(event);
    rd_kafka_queue_destroy(queue);
}

/* @settings  "name=value" each, up to a NULL; NULL: none */
static inline void broker_create_topic(const struct broker *b, const char *topic, int partitions,
                                       const char *const *settings)
{
    char why[256];
    rd_kafka_queue_t *q = rd_kafka_queue_new(b->rk);
    rd_kafka_NewTopic_t *t = rd_kafka_NewTopic_new(topic, partitions, 1, why, sizeof why);
    for (; settings != NULL && *settings != NULL; settings++) {
        char name[128];
        snprintf(name, sizeof name, "%s", *settings);
        char *value = strchr(name, '=');
        *value++ = '\0';
        assert_int_equal(rd_kafka_NewTopic_set_config(t, name, value), 0);
    }
    rd_kafka_CreateTopics(b->rk, &t, 1, NULL, q);
    rd_kafka_event_t *event = rd_kafka_queue_poll(q, BROKER_CALL_MS);
    size_t n;
    assert_non_null(event);
    const rd_kafka_topic_result_t **r =
        rd_kafka_CreateTopics_result_topics(rd_kafka_event_CreateTopics_result(event), &n);
    if (n == 1 && rd_kafka_topic_result_error(r[0]) != 0)
        fail_msg("%s", rd_kafka_topic_result_error_string(r[0]));
    broker_expect_ok(event, q);
    rd_kafka_NewTopic_destroy(t);
}

/* The node still has the log of the topic that was deleted for a moment, and loses what is written
 * to it then. */
static inline void broker_await_empty(const struct broker *b, const char *topic, int partitions)
{
    for (int i = 0; i < partitions; i++) {
        int64_t low, high = -1;
        while (rd_kafka_query_watermark_offsets(b->rk, topic, i, &low, &high, BROKER_CALL_MS) !=
                   RD_KAFKA_RESP_ERR_NO_ERROR ||
               high != 0)
            usleep(10000);
    }
}

static inline void broker_delete_topic(const struct broker *b, const char *topic)
{
    rd_kafka_queue_t *q = rd_kafka_queue_new(b->rk);
    rd_kafka_DeleteTopic_t *t = rd_kafka_DeleteTopic_new(topic);
    rd_kafka_DeleteTopics(b->rk, &t, 1, NULL, q);
    broker_expect_ok(rd_kafka_queue_poll(q, BROKER_CALL_MS), q);
    rd_kafka_DeleteTopic_destroy(t);
}

static inline void broker_add_partitions(const struct broker *b, const char *topic, size_t count)
{
    char why[256];
    rd_kafka_queue_t *q = rd_kafka_queue_new(b->rk);
    rd_kafka_NewPartitions_t *p = rd_kafka_NewPartitions_new(topic, count, why, sizeof why);
    rd_kafka_CreatePartitions(b->rk, &p, 1, NULL, q);
    broker_expect_ok(rd_kafka_queue_poll(q, BROKER_CALL_MS), q);
    rd_kafka_NewPartitions_destroy(p);
}

/* The node tells of new partitions a moment after it has made them. */
static inline void broker_await_partitions(const struct broker *b, const char *topic, int count)
{
    int64_t low, high;
    while (rd_kafka_query_watermark_offsets(b->rk, topic, count - 1, &low, &high, BROKER_CALL_MS) !=
           RD_KAFKA_RESP_ERR_NO_ERROR)
        usleep(10000);
}

/* Deletes the records of partition 0 before @offset. */
static inline void broker_delete_records(const struct broker *b, const char *topic, int64_t offset)
{
    rd_kafka_queue_t *q = rd_kafka_queue_new(b->rk);
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(list, topic, 0)->offset = offset;
    rd_kafka_DeleteRecords_t *d = rd_kafka_DeleteRecords_new(list);
    rd_kafka_DeleteRecords(b->rk, &d, 1, NULL, q);
    broker_expect_ok(rd_kafka_queue_poll(q, BROKER_CALL_MS), q);
    rd_kafka_DeleteRecords_destroy(d);
    rd_kafka_topic_partition_list_destroy(list);
}

/* @key, @value  NULL: none
 * @header       "name=value"; NULL: none
 * @time_ms      of the record, by the wall clock; 0: now */
static inline void broker_send_at(rd_kafka_t *rk, const char *topic, const char *key,
                                  const char *value, const char *header, uint64_t time_ms)
{
    rd_kafka_headers_t *headers = rd_kafka_headers_new(1);
    if (header != NULL) {
        const char *text = strchr(header, '=') + 1;
        rd_kafka_header_add(headers, header, text - 1 - header, text, -1);
    }
    size_t key_len = key == NULL ? 0 : strlen(key), value_len = value == NULL ? 0 : strlen(value);
    rd_kafka_resp_err_t e;
    while ((e = rd_kafka_producev(
                rk, RD_KAFKA_V_TOPIC(topic), RD_KAFKA_V_KEY((void *)(uintptr_t)key, key_len),
                RD_KAFKA_V_VALUE((void *)(uintptr_t)value, value_len),
                RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_HEADERS(headers),
                RD_KAFKA_V_TIMESTAMP((int64_t)time_ms), RD_KAFKA_V_END)) ==
           RD_KAFKA_RESP_ERR__QUEUE_FULL)
        rd_kafka_poll(rk, 10);
    if (e != 0) fail_msg("%s", rd_kafka_err2str(e));
    rd_kafka_poll(rk, 0);
}

static inline void broker_send_by(rd_kafka_t *rk, const char *topic, const char *key,
                                  const char *value, const char *header)
{
    broker_send_at(rk, topic, key, value, header, 0);
}

static inline void broker_send(const struct broker *b, const char *topic, const char *key,
                               const char *value)
{
    broker_send_by(b->rk, topic, key, value, NULL);
}

static inline void broker_flush(const struct broker *b)
{
    assert_int_equal(rd_kafka_flush(b->rk, BROKER_CALL_MS), 0);
}

/* Records @first to @end - 1, in turn for @keys keys "k0", "k1", ...; the value is the number. */
static inline void broker_send_range(const struct broker *b, const char *topic, int first, int end,
                                     int keys)
{
    for (int i = first; i < end; i++) {
        char key[16], value[16];
        snprintf(key, sizeof key, "k%d", i % keys);
        snprintf(value, sizeof value, "%d", i);
        broker_send(b, topic, key, value);
    }
}

#endif
