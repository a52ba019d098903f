/* transport/kafka/produce/look.c: see the header. */
#include "transport/kafka/produce/look.h"

#include "transport/kafka/conf.h"
#include "transport/kafka/produce/fault.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum {
    LOOK_MS = 500,
    PATIENCE_MS = 2000, /* A topic that a broker creates on demand is missing for a second. */
    ASK_MS = 5000,
    ASK_DENIED_MS = 300000, /* A broker logs every denial. */
    TRUST_MS = 3 * ASK_MS,  /* An older limit refuses nothing, since it may have been raised. */
    TRIES_MAX = 3,          /* Some services answer for a topic, but never tell its limit. */
    BATCH_HEADER = 61,      /* bytes, in Kafka's format 2 */
    LIMIT_MIN = 512         /* The refusal of a smaller record is not taken for a limit. */
};

static const char limit_name[] = "max.message.bytes";

/* ---- sizes ---- */

/* Kafka writes a length as a signed number, in groups of seven bits. */
static size_t length_size(size_t length)
{
    size_t size = 1;
    for (length >>= 6; length > 0; length >>= 7)
        size++;
    return size;
}

static size_t field_size(size_t length)
{
    return length_size(length) + length;
}

uint32_t look_record_size(struct dun_slice key, struct dun_slice value,
                          const rd_kafka_headers_t *headers)
{
    /* Its attributes, time and offset take a byte each. */
    size_t size = 3 + field_size(key.len) + field_size(value.len), count = 0, len;
    const char *name;
    const void *data;
    for (; rd_kafka_header_get_all(headers, count, &name, &data, &len) == 0; count++)
        size += field_size(strlen(name)) + field_size(len);
    return (uint32_t)field_size(size + length_size(count));
}

static bool compresses(const struct kafka_options *o)
{
    for (const struct kafka_setting *s = o->settings; s < o->settings + o->setting_count; s++)
        if (conf_is_same(s->name, "compression.codec") && strcasecmp(s->value, "none") != 0)
            return true;
    return false;
}

bool look_is_too_big(const struct look *l, const struct window_topic *t, uint32_t size,
                     uint64_t now_ms)
{
    return now_ms < t->trusted_until_ms && BATCH_HEADER + size > t->limit && !compresses(l->o);
}

uint32_t look_batch_size(struct look *l, uint32_t configured)
{
    uint32_t size = configured;
    pthread_mutex_lock(l->lock);
    DUN_MAP_EACH (t, &l->window->topics, struct window_topic, node)
        if (t->batch_max != 0 && t->batch_max < size) size = t->batch_max;
    pthread_mutex_unlock(l->lock);
    return size;
}

bool look_fits(const struct look *l, uint32_t batch_size)
{
    for (const struct look_rule *r = l->rules; r < l->rules + l->o->rule_count; r++) {
        const struct window_topic *t = r->topic;
        if (t == NULL) continue;
        if (r->code != 0 || t->tries < TRIES_MAX) return false;
        if (t->batch_max != 0 && t->batch_max < batch_size) return false;
    }
    return true;
}

void look_refused_batch(struct window_topic *t, uint32_t batch_size)
{
    if (t->batch_max != 0 && t->batch_max < batch_size) return; /* That explains it already. */
    t->batch_max = batch_size / 4 + 1;
    t->ask_ms = 0;
}

void look_refused_record(struct look *l, struct window_topic *t, uint32_t size, uint64_t now_ms)
{
    pthread_mutex_lock(l->lock);
    if (size >= LIMIT_MIN && (now_ms >= t->trusted_until_ms || BATCH_HEADER + size <= t->limit)) {
        t->limit = BATCH_HEADER + size - 1;
        t->trusted_until_ms = now_ms + TRUST_MS;
    }
    pthread_mutex_unlock(l->lock);
}

/* ---- asking for limits; all under the lock ---- */

static void ask_limits(struct look *l, uint64_t now_ms)
{
    rd_kafka_ConfigResource_t *topics[KAFKA_TOPICS_MAX];
    size_t count = 0;
    DUN_MAP_EACH (t, &l->window->topics, struct window_topic, node) {
        if (now_ms < t->ask_ms || count == DUN_COUNT(topics)) continue;
        t->ask_ms = now_ms + ASK_MS;
        topics[count] = rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, t->name);
        if (topics[count] != NULL)
            rd_kafka_ConfigResource_set_config(topics[count++], limit_name, "");
    }
    l->asked = count > 0;
    if (l->asked) rd_kafka_DescribeConfigs(l->rk, topics, count, NULL, l->answers);
    rd_kafka_ConfigResource_destroy_array(topics, count);
}

static void take_limit(struct look *l, const rd_kafka_ConfigResource_t *topic, uint64_t now_ms)
{
    struct window_topic *t = kafka_window_topic(l->window, rd_kafka_ConfigResource_name(topic));
    if (fault_of(rd_kafka_ConfigResource_error(topic)) == FAULT_DENIED) {
        t->ask_ms = now_ms + ASK_DENIED_MS;
        t->tries = TRIES_MAX;
    }
    size_t count = 0;
    const rd_kafka_ConfigEntry_t **entries = rd_kafka_ConfigResource_configs(topic, &count);
    for (size_t i = 0; i < count; i++) {
        const char *value = rd_kafka_ConfigEntry_value(entries[i]);
        if (value == NULL || strcmp(rd_kafka_ConfigEntry_name(entries[i]), limit_name) != 0)
            continue;
        uint32_t limit = (uint32_t)strtoul(value, NULL, 10);
        if (limit == 0) continue;
        /* If batches under the same limit were refused, as for a small segment.bytes, that stands. */
        if (limit != t->described) t->batch_max = limit;
        t->limit = t->described = limit;
        t->tries = TRIES_MAX;
        t->trusted_until_ms = now_ms + TRUST_MS;
    }
}

static void take_limits(struct look *l, rd_kafka_event_t *answer, uint64_t now_ms)
{
    size_t count = 0;
    const rd_kafka_ConfigResource_t **topics = NULL;
    if (rd_kafka_event_error(answer) == RD_KAFKA_RESP_ERR_NO_ERROR)
        topics = rd_kafka_DescribeConfigs_result_resources(
            rd_kafka_event_DescribeConfigs_result(answer), &count);
    for (size_t i = 0; i < count; i++)
        take_limit(l, topics[i], now_ms);
    /* A try counts only while Kafka is known to have the topic. */
    for (struct look_rule *r = l->rules; r < l->rules + l->o->rule_count; r++)
        if (r->topic != NULL && !r->probing && r->code == 0) r->topic->tries++;
    l->asked = false;
    rd_kafka_event_destroy(answer);
}

/* ---- whether topics exist ---- */

/* Returns true if the topic has just become usable. */
static bool probe(struct look *l, struct look_rule *r, const char *topic, uint64_t now_ms)
{
    if (r->probing) return false;
    int code = rd_kafka_producev(l->rk, RD_KAFKA_V_TOPIC(topic), RD_KAFKA_V_PARTITION(INT32_MAX),
                                 RD_KAFKA_V_END);
    r->probing = code == RD_KAFKA_RESP_ERR_NO_ERROR;
    if (code == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION) {
        bool found = r->code != 0;
        r->code = 0;
        return found;
    }
    if (fault_of(code) != FAULT_NO_TOPIC && fault_of(code) != FAULT_DENIED) return false;
    if (r->code == 0) r->since_ms = now_ms;
    r->code = code;
    return false;
}

void look_probed(struct look *l, const char *topic)
{
    for (uint32_t i = 0; i < l->o->rule_count; i++)
        if (strcmp(l->o->rules[i].topic, topic) == 0) l->rules[i].probing = false;
}

static bool probe_all(struct look *l, uint64_t now_ms)
{
    bool found = false, fails = false;
    for (uint32_t i = 0; i < l->o->rule_count; i++) {
        const struct kafka_rule *rule = &l->o->rules[i];
        struct look_rule *r = &l->rules[i];
        if (!rule->out || strncmp(rule->topic, "re:", 3) == 0) continue;
        pthread_mutex_lock(l->lock);
        struct window_topic *t = kafka_window_topic(l->window, rule->topic);
        pthread_mutex_unlock(l->lock);
        if (rule->in) continue; /* The reader tells whether it exists. */
        r->topic = t;
        if (probe(l, r, rule->topic, now_ms)) {
            found = true;
            t->ask_ms = t->tries = 0;
        }
        if (fails || r->code == 0 || now_ms < r->since_ms + PATIENCE_MS) continue;
        fails = true;
        char why[TROUBLE_TEXT_MAX];
        snprintf(why, sizeof why, "cannot write topic %s: %s", rule->topic,
                 fault_of(r->code) == FAULT_DENIED ? "this user may not, or its name is wrong"
                                                   : "Kafka has no such topic");
        trouble_set(&l->trouble, now_ms, "kafka_topic_unwritable", why,
                    fault_remedy(fault_of(r->code)));
    }
    if (!fails) trouble_clear(&l->trouble, "kafka_topics_writable");
    return found;
}

/* ---- the client ---- */

void look_leave(struct look *l, const rd_kafka_t *rk)
{
    if (rk == NULL || rk != l->rk) return;
    rd_kafka_queue_destroy(l->answers);
    l->rk = NULL;
    l->asked = false;
    for (uint32_t i = 0; i < l->o->rule_count; i++)
        l->rules[i].probing = false;
}

bool look_poll(struct look *l, rd_kafka_t *rk, uint64_t now_ms)
{
    if (rk != l->rk) {
        look_leave(l, l->rk);
        l->rk = rk;
        l->answers = rd_kafka_queue_new(rk);
    }
    rd_kafka_event_t *answer = l->asked ? rd_kafka_queue_poll(l->answers, 0) : NULL;
    if (answer == NULL && now_ms < l->next_ms) return false;
    l->next_ms = now_ms + LOOK_MS;
    bool found = probe_all(l, now_ms);
    pthread_mutex_lock(l->lock);
    if (answer != NULL)
        take_limits(l, answer, now_ms);
    else if (!l->asked)
        ask_limits(l, now_ms);
    pthread_mutex_unlock(l->lock);
    return found;
}
