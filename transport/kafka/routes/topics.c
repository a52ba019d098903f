/* transport/kafka/routes/topics.c: see the header. */
#include "transport/kafka/routes/topics.h"

#include "base/clock.h"
#include "base/thread.h"
#include "transport/kafka/produce/fault.h"

#include <stdio.h>

enum { POLL_MS = 50, LOOK_MS = 1000, SILENT_MS = 3000 };

static void take_metadata(struct route_topic *topic, const struct rd_kafka_metadata_topic *m)
{
    if (fault_of(m->err) == FAULT_NO_TOPIC) atomic_fetch_add(&topic->times_missing, 1);
    for (int i = 0; i < m->partition_cnt; i++)
        if ((uint32_t)m->partitions[i].id < ROUTE_PARTITIONS_MAX)
            atomic_store(&topic->leaders[m->partitions[i].id], m->partitions[i].leader);
    atomic_store(&topic->count, (uint32_t)m->partition_cnt);
    atomic_store(&topic->err, m->err);
}

/* One request asks about all topics that have a handle. */
static void look(struct route_topics *t, rd_kafka_topic_t **handles)
{
    const struct rd_kafka_metadata *m;
    bool wants_any = false;
    for (uint32_t i = 0; i < t->table->count; i++) {
        if (handles[i] == NULL && atomic_load(&t->at[i].is_wanted))
            handles[i] = rd_kafka_topic_new(t->client.rk, t->table->at[i].topic, NULL);
        wants_any |= atomic_load(&t->at[i].is_wanted);
    }
    if (!wants_any) return;
    bool is_answered =
        rd_kafka_metadata(t->client.rk, 0, NULL, &m, kafka_client_wait_ms(&t->client)) ==
        RD_KAFKA_RESP_ERR_NO_ERROR;
    kafka_client_heard(&t->client, is_answered);
    if (!is_answered) return;
    for (int k = 0; k < m->topic_cnt; k++)
        for (uint32_t i = 0; i < t->table->count; i++)
            if (strcmp(m->topics[k].topic, t->table->at[i].topic) == 0)
                take_metadata(&t->at[i], &m->topics[k]);
    atomic_store(&t->heard_ms, dun_clock_mono_ms());
    rd_kafka_metadata_destroy(m);
}

static void *run(void *arg)
{
    struct route_topics *t = arg;
    rd_kafka_topic_t *handles[ROUTES_MAX] = {0};
    for (uint64_t due_ms = 0; !atomic_load(&t->stops);) {
        rd_kafka_poll(t->client.rk, POLL_MS);
        if (dun_clock_mono_ms() < due_ms) continue;
        look(t, handles);
        if (atomic_load(&t->heard_ms) != 0) due_ms = dun_clock_mono_ms() + LOOK_MS;
    }
    for (uint32_t i = 0; i < ROUTES_MAX; i++)
        if (handles[i] != NULL) rd_kafka_topic_destroy(handles[i]);
    return NULL;
}

bool route_topics_init(struct route_topics *t, const struct route_table *table,
                       const struct kafka_options *o, const struct dun_log *log, char *why,
                       size_t why_size)
{
    rd_kafka_conf_t *conf = conf_create(o, why, why_size);
    t->table = table;
    return conf != NULL &&
           kafka_client_create(&t->client, RD_KAFKA_CONSUMER, conf, o, log, why, why_size);
}

void route_topics_start(struct route_topics *t)
{
    dun_thread_require(pthread_create(&t->thread, NULL, run, t), "watching the routes' topics");
}

void route_topics_stop(struct route_topics *t)
{
    atomic_store(&t->stops, true);
    pthread_join(t->thread, NULL);
}

void route_topics_deinit(struct route_topics *t)
{
    if (t->client.rk != NULL) kafka_client_destroy(&t->client);
}

bool route_topics_reach_kafka(const struct route_topics *t, uint64_t now_ms, uint64_t within_ms)
{
    uint64_t heard_ms = atomic_load(&t->heard_ms);
    return heard_ms != 0 && now_ms < heard_ms + within_ms;
}

bool route_topic_is_barred(const struct route_topic *topic)
{
    enum fault f = fault_of(atomic_load(&topic->err));
    return f == FAULT_NO_TOPIC || f == FAULT_DENIED;
}

bool route_topics_explain(struct route_topics *t, uint32_t index, uint64_t now_ms,
                          char why[ROUTE_WHY_MAX])
{
    const struct route_topic *topic = &t->at[index];
    const char *name = t->table->at[index].topic;
    char text[TROUBLE_TEXT_MAX];
    why[0] = '\0';
    if (!route_topics_reach_kafka(t, now_ms, SILENT_MS)) {
        trouble_text(&t->client.trouble, text);
        (void)snprintf(why, ROUTE_WHY_MAX, "Kafka is not reached: %.290s",
                       text[0] != '\0' ? text : "start the brokers, or correct kafka.brokers");
    } else if (fault_of(atomic_load(&topic->err)) == FAULT_NO_TOPIC) {
        (void)snprintf(why, ROUTE_WHY_MAX, "Kafka has no topic %.100s; %s", name,
                       fault_remedy(FAULT_NO_TOPIC));
    } else if (route_topic_is_barred(topic)) {
        (void)snprintf(why, ROUTE_WHY_MAX, "Kafka denies the topic %.100s; allow Describe and %s",
                       name, t->table->at[index].imports ? "Read" : "Write");
    } else if (t->table->at[index].imports && atomic_load(&topic->count) > ROUTE_PARTITIONS_MAX) {
        (void)snprintf(
            why, ROUTE_WHY_MAX,
            "only the first %d partitions of %.100s are imported; use a topic with fewer",
            ROUTE_PARTITIONS_MAX, name);
    }
    return why[0] != '\0';
}
