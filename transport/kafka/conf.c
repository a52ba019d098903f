/* transport/kafka/conf.c: see the header. */
#include "transport/kafka/conf.h"

#include "base/assert.h"

#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

/* Settings that are not the user's, and why. */
static const struct {
    const char *name, *why;
} denied[] = {
    {"bootstrap.servers", "write the brokers under kafka.brokers"},
    {"metadata.broker.list", "write the brokers under kafka.brokers"},
    {"group.id", "every peer reads all partitions, so there is no group; remove it"},
    {"group.instance.id", "there is no consumer group; remove it"},
    {"enable.auto.commit", "nothing is committed; remove it"},
    {"auto.commit.enable", "nothing is committed; remove it"},
    {"auto.commit.interval.ms", "nothing is committed; remove it"},
    {"enable.auto.offset.store", "nothing is committed; remove it"},
    {"auto.offset.reset", "a lost position must be noticed; remove it"},
    {"enable.partition.eof", "the peer needs these events; remove it"},
    {"enable.idempotence", "the peer always sends idempotently; remove it"},
    {"acks", "a publish is acknowledged after all replicas have it; remove it"},
    {"request.required.acks", "a publish is acknowledged after all replicas have it; remove it"},
    {"transactional.id", "the peer does not use transactions; remove it"},
    {"partitioner", "set kafka.partitioner instead"},
    {"queued.min.messages", "set kafka.max_memory instead"},
    {"queued.max.messages.kbytes", "set kafka.max_memory instead"},
    {"queue.buffering.max.kbytes", "set kafka.max_memory instead"},
    {"statistics.interval.ms", "the peer reads the statistics itself; remove it"},
    {"opaque", "it has no use in a configuration; remove it"},
};

static const char *denied_why(const char *name)
{
    for (size_t i = 0; i < sizeof denied / sizeof *denied; i++)
        if (strcasecmp(denied[i].name, name) == 0) return denied[i].why;
    size_t len = strlen(name);
    if (len >= 3 && strcasecmp(name + len - 3, "_cb") == 0) return "it takes a function; remove it";
    return NULL;
}

static bool set(rd_kafka_conf_t *conf, const struct kafka_setting *s, char *why, size_t why_size)
{
    const char *no = denied_why(s->name);
    if (no != NULL) {
        snprintf(why, why_size, "kafka.librdkafka.%s cannot be set: %s", s->name, no);
        return false;
    }
    char text[256];
    if (rd_kafka_conf_set(conf, s->name, s->value, text, sizeof text) == RD_KAFKA_CONF_OK)
        return true;
    snprintf(why, why_size, "kafka.librdkafka.%s: %s (librdkafka %s)", s->name, text,
             rd_kafka_version_str());
    return false;
}

rd_kafka_conf_t *conf_create(const struct kafka_options *o, char *why, size_t why_size)
{
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    conf_set(conf, "client.id", "dunlin");
    /* A broker that comes back is used at once. */
    conf_set(conf, "reconnect.backoff.ms", "50");
    conf_set(conf, "reconnect.backoff.max.ms", "1000");
    /* One that hangs is left at about the time when Kafka puts another in its place. */
    conf_set(conf, "socket.timeout.ms", "10000");
    char text[256];
    if (!o->offline && rd_kafka_conf_set(conf, "bootstrap.servers", o->brokers, text,
                                         sizeof text) != RD_KAFKA_CONF_OK) {
        snprintf(why, why_size, "kafka.brokers: %s", text);
        goto fail;
    }
    for (uint32_t i = 0; i < o->setting_count; i++)
        if (!set(conf, &o->settings[i], why, why_size)) goto fail;
    if (o->offline) conf_set(conf, "sasl.kerberos.min.time.before.relogin", "0"); /* no kinit */
    return conf;
fail:
    rd_kafka_conf_destroy(conf);
    return NULL;
}

const char *conf_setting(const struct kafka_options *o, const char *name)
{
    for (uint32_t i = o->setting_count; i > 0; i--)
        if (strcmp(o->settings[i - 1].name, name) == 0) return o->settings[i - 1].value;
    return NULL;
}

void conf_set(rd_kafka_conf_t *conf, const char *name, const char *value)
{
    char text[256];
    rd_kafka_conf_res_t e = rd_kafka_conf_set(conf, name, value, text, sizeof text);
    DUN_ASSERT(e == RD_KAFKA_CONF_OK);
}

void conf_set_u64(rd_kafka_conf_t *conf, const char *name, uint64_t value)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, value);
    conf_set(conf, name, text);
}
