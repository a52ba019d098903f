/* transport/kafka/kafka.c: composes the parts of this folder; see the header. */
#include "transport/kafka/kafka.h"

#include "base/alloc.h"
#include "store/deletion.h"
#include "transport/codec/json_obj.h"
#include "transport/kafka/consume/refill.h"
#include "transport/kafka/consume/watch.h"
#include "transport/kafka/login.h"
#include "transport/kafka/parts.h"
#include "transport/kafka/produce/producer.h"
#include "transport/kafka/value.h"

#include <sodium.h>
#include <stdatomic.h>
#include <stdio.h>

struct kafka {
    struct kafka_options options;
    struct kafka_ops ops;
    struct store *store;
    struct topics topics;
    const struct dun_log *log;
    atomic_uint begin_calls; /* reading begins at the second; kafka_start() makes one of them */
    atomic_bool reads;       /* the next members exist */
    atomic_bool broken;      /* kafka_begin_reading() has failed, for this reason: */
    char why[KAFKA_WHY_MAX];
    struct reader *reader;
    struct watch *watch;
    struct refill *refill;
    struct kafka_client reading, asking;
    struct fetch fetch;        /* of `reading` */
    struct producer *producer; /* NULL: no rule sends */
};

static dun_err create_store(struct kafka *k)
{
    struct store_config c = {.group_count = k->options.first_group,
                             .feed_count = KAFKA_FEED_GROUPS,
                             .namespaces = k->options.namespaces,
                             .namespace_count = k->options.namespace_count,
                             .max_memory = k->options.store_memory,
                             .guard = k->ops.guard};
    randombytes_buf(c.hash_key, sizeof c.hash_key);
    dun_err e = store_create(&k->store, &c);
    k->topics.store = k->store;
    return e;
}

static dun_err create_reader(struct kafka *k, char *why, size_t size)
{
    rd_kafka_conf_t *conf = conf_create(&k->options, why, size);
    if (conf == NULL) return DUN_E_CONFIG;
    watch_conf(conf);
    if (!kafka_client_create(&k->asking, RD_KAFKA_CONSUMER, conf, &k->options, k->log, why, size))
        return DUN_E_CONFIG;
    conf = conf_create(&k->options, why, size);
    if (conf == NULL) goto fail;
    fetch_init(&k->fetch);
    reader_conf(conf, &k->fetch, &k->options);
    /* It would only repeat the other one's log. */
    if (!kafka_client_create(&k->reading, RD_KAFKA_CONSUMER, conf, &k->options, NULL, why, size))
        goto fail;
    fetch_attach(&k->fetch, k->reading.rk, &k->options);
    k->reader =
        reader_create(&k->reading, &k->fetch, &k->topics, k->store, &k->options, &k->ops, k->log);
    k->watch =
        watch_create(&k->asking, &k->reading, &k->fetch, &k->topics, k->reader, &k->ops, k->log);
    k->refill = refill_create(&k->topics, &k->options, &k->ops, k->log);
    atomic_store(&k->reads, true);
    return DUN_OK;
fail:
    kafka_client_destroy(&k->asking);
    return DUN_E_CONFIG;
}

static void destroy_reader(struct kafka *k)
{
    if (k->reader == NULL) return;
    refill_destroy(k->refill);
    watch_destroy(k->watch);
    reader_destroy(k->reader);
    kafka_client_destroy(&k->reading);
    kafka_client_destroy(&k->asking);
}

/* A publish with a key learns from the reader whether it was a repeat. */
static void join_producer_and_reader(struct kafka *k)
{
    if (k->producer == NULL || k->reader == NULL) return;
    reader_set_producer(k->reader, k->producer);
    producer_set_positions(k->producer, topics_position);
}

static bool has_rule_that_reads(const struct kafka_options *o)
{
    for (uint32_t i = 0; i < o->rule_count; i++)
        if (o->rules[i].in) return true;
    return false;
}

static dun_err create_producer(struct kafka *k, char *why, size_t size)
{
    k->producer = producer_create(&k->options, &k->ops, k->log, why, size);
    if (k->producer == NULL) return DUN_E_CONFIG;
    producer_set_epochs(k->producer, topics_epoch, &k->topics);
    join_producer_and_reader(k);
    return DUN_OK;
}

dun_err kafka_create(struct kafka **out, const struct kafka_options *o, const struct kafka_ops *ops,
                     const struct dun_log *log, char *why, size_t why_size)
{
    bool reads = has_rule_that_reads(o) && !o->reads_later, sends = false;
    for (uint32_t i = 0; i < o->rule_count; i++)
        sends |= o->rules[i].out;
    /* A token file may appear later, and the peer has more to serve than Kafka. */
    bool token_may_come = conf_needs_token(o);
    if (!token_may_come && !kafka_login_check(o, why, why_size)) return DUN_E_CONFIG;
    struct kafka *k = dun_calloc(1, sizeof *k);
    k->options = *o;
    k->ops = *ops;
    k->log = log;
    dun_err e = topics_init(&k->topics, &k->options, why, why_size);
    if (e != DUN_OK) {
        dun_free(k);
        return e;
    }
    e = create_store(k);
    if (e != DUN_OK)
        snprintf(why, why_size, "the store of the topics cannot be made: %s", dun_err_text(e));
    if (e == DUN_OK && reads) e = create_reader(k, why, why_size);
    if (e == DUN_OK && sends) e = create_producer(k, why, why_size);
    if (e != DUN_OK) {
        kafka_destroy(k);
        return e;
    }
    *out = k;
    return DUN_OK;
}

dun_err kafka_check(const struct kafka_options *o, char *why, size_t why_size)
{
    if (!kafka_login_check(o, why, why_size)) return DUN_E_CONFIG;
    struct kafka *k;
    struct kafka_options *offline = dun_malloc(sizeof *offline); /* too large for the stack */
    *offline = *o;
    offline->offline = true;
    offline->reads_later = false;
    dun_err e = kafka_create(&k, offline, &(struct kafka_ops){0}, NULL, why, why_size);
    if (e == DUN_OK) kafka_destroy(k);
    dun_free(offline);
    return e;
}

static void start_reader(struct kafka *k)
{
    reader_start(k->reader);
    refill_start(k->refill);
    watch_start(k->watch);
}

void kafka_attach(struct kafka *k, void *ctx)
{
    k->ops.ctx = ctx;
}

void kafka_start(struct kafka *k)
{
    if (k->producer != NULL) producer_start(k->producer);
    if (k->reader != NULL) start_reader(k);
    if (k->options.reads_later) kafka_begin_reading(k);
}

void kafka_begin_reading(void *kafka)
{
    struct kafka *k = kafka;
    if (atomic_fetch_add(&k->begin_calls, 1) != 1 || !has_rule_that_reads(&k->options)) return;
    if (create_reader(k, k->why, sizeof k->why) != DUN_OK) {
        dun_log(k->log, DUN_LOG_ERROR, "kafka_not_started why=\"%s\"", k->why);
        atomic_store(&k->broken, true);
        return;
    }
    dun_log(k->log, DUN_LOG_INFO,
            "kafka_reading why=\"kafka.read is false, but this peer is no edge\"");
    join_producer_and_reader(k);
    start_reader(k);
}

void kafka_stop(struct kafka *k)
{
    if (k->reader != NULL) watch_interrupt(k->watch); /* it takes longest */
    if (k->producer != NULL) producer_stop(k->producer);
    if (k->reader == NULL) return;
    refill_stop(k->refill);
    watch_stop(k->watch);
    reader_stop(k->reader);
    watch_save(k->watch);
}

void kafka_destroy(struct kafka *k)
{
    if (k->producer != NULL) producer_destroy(k->producer);
    destroy_reader(k);
    store_destroy(k->store);
    topics_deinit(&k->topics);
    dun_free(k);
}

const struct store *kafka_store(const struct kafka *k)
{
    return k->store;
}

bool kafka_find(void *kafka, struct dun_slice channel, uint64_t epoch, struct feed_state *out)
{
    struct kafka *k = kafka;
    if (part_is_name(channel)) return parts_find(&k->topics, channel, out);
    return topics_find(&k->topics, channel, epoch, out);
}

dun_err kafka_layout(void *kafka, struct dun_slice pattern, struct part_layout *out)
{
    return parts_layout(&((struct kafka *)kafka)->topics, pattern, out);
}

void kafka_open(void *kafka, struct dun_slice name)
{
    parts_open(&((struct kafka *)kafka)->topics, name);
}

void kafka_close(void *kafka, struct dun_slice name)
{
    parts_close(&((struct kafka *)kafka)->topics, name);
}

void kafka_subscribed(void *kafka, struct dun_slice channel, bool force_recovery)
{
    struct kafka *k = kafka;
    topics_subscribed(&k->topics, channel, force_recovery);
}

uint64_t kafka_confirm(void *kafka)
{
    struct kafka *k = kafka;
    return atomic_fetch_add(&k->topics.questions, 1) + 1;
}

dun_err kafka_refill(struct kafka *k, const struct kafka_refill *q)
{
    return atomic_load(&k->reads) ? refill_ask(k->refill, q) : DUN_E_UNKNOWN;
}

void kafka_cancel_refill(void *kafka, uint64_t cookie)
{
    struct kafka *k = kafka;
    if (atomic_load(&k->reads)) refill_cancel(k->refill, cookie);
}

/* Kafka compacts each partition alone, so a tombstone in another one would leave the value there. */
static void aim_tombstone(struct producer_record *r)
{
    struct json_member tag;
    uint64_t partition = 0;
    r->has_partition = r->tags.len != 0 && json_find(r->tags, STORE_DELETION_PARTITION_TAG, &tag) &&
                       json_get_u64(tag.value, &partition) == DUN_OK;
    r->partition = (uint32_t)partition;
}

dun_err kafka_publish(struct kafka *k, uint64_t cookie, struct dun_slice channel,
                      struct dun_slice key, struct dun_slice data, struct dun_slice tags,
                      const struct dun_slice *user)
{
    uint8_t room[DUN_CHANNEL_MAX];
    struct names_source target;
    uint32_t rule = topics_target(&k->topics, channel, room, &target);
    if (rule == TOPICS_NONE) return DUN_E_UNKNOWN;
    char topic[NAMES_TOPIC_MAX + 1];
    memcpy(topic, target.topic.data, target.topic.len);
    topic[target.topic.len] = '\0';
    struct dun_buf scratch = {0};
    struct producer_record r = {.rule = rule,
                                .topic = topic,
                                .key = target.key,
                                .channel = channel,
                                .publisher = key,
                                .user = user,
                                .tags = tags};
    dun_err e = value_read(&k->options.rules[rule], data, tags, &scratch, &r.value);
    if (e == DUN_OK && r.value.data == NULL && user == NULL) aim_tombstone(&r);
    if (e == DUN_OK) e = producer_publish(k->producer, cookie, &r);
    dun_buf_deinit(&scratch);
    return e;
}

uint64_t kafka_publish_room(const struct kafka *k)
{
    return producer_window_size(&k->options);
}

static void status_of_reader(struct kafka *k, struct kafka_status *out)
{
    struct kafka_client_stats reading, asking, refill;
    reader_stats(k->reader, &out->store);
    kafka_client_stats(&k->reading, &reading);
    kafka_client_stats(&k->asking, &asking);
    refill_stats(k->refill, &out->refills, &out->refills_over, &refill);
    out->brokers = reading.brokers;
    out->brokers_up = reading.brokers_up;
    out->requests = reading.requests + asking.requests + refill.requests;
    out->reconnects = reading.reconnects + asking.reconnects + refill.reconnects;
    out->throttled_ms = reading.throttled_ms + asking.throttled_ms + refill.throttled_ms;
    out->round_trip_us = asking.round_trip_us;
    trouble_text(&k->asking.trouble, out->why);
    topics_status(&k->topics, out);
    bool reached = out->why[0] == '\0';
    out->topics_failing = !reached;
    for (const struct kafka_topic_status *t = out->topics; t < out->topics + out->topic_count;
         t++) {
        if (reached && t->why[0] == '\0')
            out->partitions_read += t->partitions;
        else
            out->topics_failing++;
        out->topics_in_doubt += t->in_doubt && t->why[0] != '\0';
    }
}

void kafka_usage(struct kafka *k, struct store_usage *out)
{
    out->count = 0;
    if (atomic_load(&k->reads)) reader_usage(k->reader, out);
}

void kafka_status(struct kafka *k, struct kafka_status *out)
{
    memset(out, 0, sizeof *out);
    out->topics_known = true; /* if none is read */
    out->store_max = k->options.store_memory;
    if (atomic_load(&k->reads)) status_of_reader(k, out);
    if (atomic_load(&k->broken)) {
        snprintf(out->why, sizeof out->why, "%s", k->why);
        out->topics_failing = 1;
    }
    if (k->producer != NULL) producer_status(k->producer, out);
}
