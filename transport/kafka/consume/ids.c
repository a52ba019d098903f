/* transport/kafka/consume/ids.c: see the header. The functions are declared as in librdkafka 2.3. */
#include "transport/kafka/consume/ids.h"

#include "base/alloc.h"

#include <dlfcn.h>
#include <string.h>

struct ids {
    rd_kafka_t *rk;
    rd_kafka_queue_t *queue;
    rd_kafka_AdminOptions_t *options;
    bool asked;

    void *(*collection)(const char **topics, size_t count);
    void (*collection_destroy)(void *collection);
    void (*describe)(rd_kafka_t *rk, const void *collection, const rd_kafka_AdminOptions_t *options,
                     rd_kafka_queue_t *queue);
    const void *(*event_result)(rd_kafka_event_t *event);
    const void **(*result_topics)(const void *result, size_t *count);
    const char *(*name)(const void *topic);
    const rd_kafka_error_t *(*error)(const void *topic);
    const void *(*id)(const void *topic);
    int64_t (*id_high)(const void *id);
    int64_t (*id_low)(const void *id);
};

/* Finds a function; POSIX lets a pointer to data carry it. */
static bool find(void *out, const char *name)
{
    void *f = dlsym(RTLD_DEFAULT, name);
    memcpy(out, &f, sizeof f);
    return f != NULL;
}

static bool find_all(struct ids *s)
{
    return find(&s->collection, "rd_kafka_TopicCollection_of_topic_names") &&
           find(&s->collection_destroy, "rd_kafka_TopicCollection_destroy") &&
           find(&s->describe, "rd_kafka_DescribeTopics") &&
           find(&s->event_result, "rd_kafka_event_DescribeTopics_result") &&
           find(&s->result_topics, "rd_kafka_DescribeTopics_result_topics") &&
           find(&s->name, "rd_kafka_TopicDescription_name") &&
           find(&s->error, "rd_kafka_TopicDescription_error") &&
           find(&s->id, "rd_kafka_TopicDescription_topic_id") &&
           find(&s->id_high, "rd_kafka_Uuid_most_significant_bits") &&
           find(&s->id_low, "rd_kafka_Uuid_least_significant_bits");
}

struct ids *ids_create(rd_kafka_t *rk)
{
    struct ids *s = dun_calloc(1, sizeof *s);
    if (!find_all(s)) {
        dun_free(s);
        return NULL;
    }
    s->rk = rk;
    s->queue = rd_kafka_queue_new(rk);
    s->options = rd_kafka_AdminOptions_new(rk, RD_KAFKA_ADMIN_OP_ANY);
    return s;
}

void ids_destroy(struct ids *s)
{
    if (s == NULL) return;
    rd_kafka_AdminOptions_destroy(s->options);
    rd_kafka_queue_destroy(s->queue);
    dun_free(s);
}

bool ids_ask(struct ids *s, const char **topics, uint32_t count, int wait_ms)
{
    char text[256];
    if (s->asked || count == 0) return false;
    s->asked = true;
    rd_kafka_AdminOptions_set_request_timeout(s->options, wait_ms, text, sizeof text);
    void *collection = s->collection(topics, count);
    s->describe(s->rk, collection, s->options, s->queue);
    s->collection_destroy(collection);
    return true;
}

static void put(uint8_t *out, int64_t v)
{
    for (int i = 0; i < 8; i++)
        out[i] = (uint8_t)((uint64_t)v >> (56 - 8 * i));
}

void ids_answers(struct ids *s, void (*found)(void *ctx, const char *topic, const uint8_t *id),
                 void *ctx)
{
    static const uint8_t none[IDS_SIZE];
    rd_kafka_event_t *event;
    while (s->asked && (event = rd_kafka_queue_poll(s->queue, 0)) != NULL) {
        s->asked = false;
        size_t count = 0;
        const void *result = rd_kafka_event_error(event) == RD_KAFKA_RESP_ERR_NO_ERROR
                                 ? s->event_result(event)
                                 : NULL;
        const void **topics = result == NULL ? NULL : s->result_topics(result, &count);
        for (size_t i = 0; i < count; i++) {
            if (s->error(topics[i]) != NULL) continue;
            uint8_t id[IDS_SIZE];
            put(id, s->id_high(s->id(topics[i])));
            put(id + 8, s->id_low(s->id(topics[i])));
            found(ctx, s->name(topics[i]), memcmp(id, none, IDS_SIZE) == 0 ? NULL : id);
        }
        rd_kafka_event_destroy(event);
    }
}
