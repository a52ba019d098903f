/* cmd/dunlind/config/config_kafka.c: the checks and defaults of the keys for Kafka, and what the module
 * gets of them. */
#include "cmd/dunlind/config/config_kafka.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cmd/dunlind/config/config_option.h"
#ifdef DUN_KAFKA
#include "store/pattern/part.h"
#include "transport/kafka/conf.h"
#endif

#include <string.h>

_Static_assert((int)HUB_SOURCE_OUT == (int)HUB_SOURCE_IN + 1 &&
                   (int)HUB_SOURCE_BOTH == (int)HUB_SOURCE_IN + 2,
               "in the order of the words of kafka_direction");

/* ---- options of one namespace ---- */

static bool is_root(const struct config *c, uint32_t n)
{
    return strcmp(c->namespaces[n].store.name, STORE_NAMESPACE_SLASH) == 0;
}

/* Clients can resume without further configuration, unless it says that there is no history. */
static void set_history_defaults(struct config *c, uint32_t n)
{
    struct hub_namespace *ns = &c->namespaces[n];
    bool size = option_is_given(c, n, "history_size"), ttl = option_is_given(c, n, "history_ttl");
    bool none = (size && ns->store.history_size == 0) || (ttl && ns->store.history_ttl_ms == 0);
    if (none || ns->latest || ns->source == HUB_SOURCE_OUT) return;
    if (!size) ns->store.history_size = 100;
    if (!ttl) ns->store.history_ttl_ms = 5 * 60 * 1000;
}

/* Options that are on, though the direction leaves them nothing to do. */
static void check_idle(struct config *c, uint32_t n, const char *const *options, size_t count,
                       const char *why)
{
    static const uint64_t zero;
    for (uint32_t i = 0; i < config_options.count; i++) {
        const struct key *k = &config_options.at[i];
        for (size_t o = 0; o < count; o++)
            if (strcmp(k->name, options[o]) == 0 &&
                memcmp(config_option_at(c, n, k), &zero, config_size_of(k, true)) != 0)
                config_fault(c, &c->namespace_sources[n][i],
                             "%s: namespace \"%s\" %s; write kafka_direction: both, or remove it",
                             k->name, c->namespaces[n].store.name, why);
    }
}

static void check_direction(struct config *c, uint32_t n)
{
    static const char *const reading[] = {"history_size",      "history_ttl",
                                          "force_recovery",    "allow_recovery",
                                          "force_positioning", "allow_positioning"};
    static const char *const writing[] = {
        "allow_publish_for_client", "allow_publish_for_subscriber", "allow_publish_for_anonymous"};
    if (c->namespaces[n].source == HUB_SOURCE_OUT)
        check_idle(c, n, reading, DUN_COUNT(reading),
                   "only writes to Kafka, so its subscribers get nothing");
    if (c->namespaces[n].source == HUB_SOURCE_IN)
        check_idle(c, n, writing, DUN_COUNT(writing), "only reads from Kafka");
}

/* One record a key, for as long as there is memory. */
static void finish_latest(struct config *c, uint32_t n)
{
    static const uint64_t forever_ms = 1ull << 40; /* the most that history_ttl takes */
    struct hub_namespace *ns = &c->namespaces[n];
    const char *option = c->kafka.feeds[n].latest ? "kafka_latest" : "last_value";
    if (ns->last_value) c->kafka.feeds[n].latest = true;
    if (!c->kafka.feeds[n].latest) return;
    if (ns->source == HUB_SOURCE_OUT) {
        option_refuse(c, n, option, "only writes to Kafka; write kafka_direction: both");
        return;
    }
    if (option_is_given(c, n, "history_size") && ns->store.history_size != 1)
        option_refuse(c, n, "history_size", "keeps one record a key, by kafka_latest; remove this");
    if (option_is_given(c, n, "history_ttl") && ns->store.history_ttl_ms != forever_ms)
        option_refuse(c, n, "history_ttl",
                      "keeps records of any age, by kafka_latest; remove this");
    if (option_is_given(c, n, "force_recovery_mode") && ns->force_recovery_mode == 0)
        option_refuse(c, n, "force_recovery_mode",
                      "has only newest records, by kafka_latest; remove this");
    if (c->kafka.feeds[n].drop_tombstones != 0)
        option_refuse(c, n, "kafka_tombstones",
                      "would serve the values of deleted keys, by kafka_latest; remove this");
    ns->latest = ns->store.evicted_last = true;
    ns->store.history_size = 1;
    ns->store.history_ttl_ms = forever_ms;
    ns->force_recovery_mode = 1;
}

static void finish_payload(struct config *c, uint32_t n)
{
    const struct config_feed *f = &c->kafka.feeds[n];
    if (f->payload < KAFKA_REGISTRY_JSON) return;
    if (hub_source_takes(c->namespaces[n].source))
        option_refuse(c, n, "kafka_payload",
                      "cannot write records for a Schema Registry; write kafka_direction: in");
    for (uint32_t i = 0; i < f->tags.count; i++)
        if (strcmp(f->tags.at[i], "schema_id") == 0 || strcmp(f->tags.at[i], "schema_message") == 0)
            option_refuse(c, n, "kafka_tags",
                          "takes the schema's tags from the value; remove that name");
}

static void finish_keys(struct config *c, uint32_t n)
{
    struct hub_namespace *ns = &c->namespaces[n];
    struct config_feed *f = &c->kafka.feeds[n];
    if (f->key_field != NULL && !option_is_given(c, n, "kafka_key")) f->key = KAFKA_KEY_JSON;
    if (f->key_field != NULL && f->key != KAFKA_KEY_JSON)
        option_refuse(c, n, "kafka_key_field", "has keys without fields; write kafka_key: json");
    if (f->key == KAFKA_KEY_JSON && hub_source_takes(ns->source))
        option_refuse(c, n, f->key_field != NULL ? "kafka_key_field" : "kafka_key",
                      "cannot make a JSON key from a channel's name; write kafka_direction: in");
    /* Whoever relies on private channels must not have them opened by an upgrade. */
    if (!option_is_given(c, n, "kafka_private_keys")) f->private_keys = true;
    ns->plain_hash = !f->private_keys;
    if (ns->plain_hash && (ns->allow_user_limited_channels ||
                           (f->channel != NULL && strchr(f->channel, '#') != NULL)))
        option_refuse(
            c, n, "kafka_private_keys",
            "has private channels by allow_user_limited_channels or a '#' in kafka_channel; "
            "remove one of the two");
}

/* A pattern is read with positions, so it needs what its namespace needs for those. */
static void finish_wildcards(struct config *c, uint32_t n)
{
    struct hub_namespace *ns = &c->namespaces[n];
    if (!ns->allow_wildcards) return;
    if (ns->source == HUB_SOURCE_OUT) {
        option_refuse(c, n, "allow_wildcards", "only writes to Kafka; write kafka_direction: both");
        return;
    }
    set_history_defaults(c, n);
    if (!hub_namespace_has_history(ns))
        option_refuse(c, n, "allow_wildcards",
                      "keeps no history; remove the 0 of history_size or history_ttl");
    ns->store.indexed = ns->latest;
}

static void finish_records(struct config *c, uint32_t n)
{
    finish_latest(c, n);
    finish_wildcards(c, n);
    finish_payload(c, n);
    finish_keys(c, n);
}

/* ---- rules ---- */

static enum kafka_partitioner partitioner_of(const struct config *c, uint32_t n)
{
    uint32_t own = c->kafka.feeds[n].partitioner;
    return (enum kafka_partitioner)(own != 0 ? own - 1 : c->kafka.partitioner);
}

static struct kafka_rule rule_of(const struct config *c, uint32_t n, const char *topic,
                                 const char *channel)
{
    const struct hub_namespace *ns = &c->namespaces[n];
    const struct config_feed *f = &c->kafka.feeds[n];
    struct kafka_rule r = {.topic = topic,
                           .channel = channel,
                           .ns = ns->store.name,
                           .in = hub_source_feeds(ns->source),
                           .out = hub_source_takes(ns->source),
                           .payload = (enum kafka_payload)f->payload,
                           .partitioner = partitioner_of(c, n),
                           .key = {(enum kafka_key_kind)f->key, f->key_field},
                           .latest = f->latest,
                           .wildcards = ns->allow_wildcards,
                           .warn_private = !option_is_given(c, n, "kafka_private_keys") &&
                                           !ns->allow_user_limited_channels,
                           .drop_tombstones = f->drop_tombstones != 0,
                           .encode_keys = f->encode_keys != 0,
                           .tag_count = f->tags.count,
                           .max_size = (uint32_t)c->max_message_size,
                           .history_ttl_ms = ns->store.history_ttl_ms};
    for (uint32_t i = 0; i < f->tags.count; i++)
        r.tags[i] = f->tags.at[i];
    return r;
}

static void check_channel(struct config *c, uint32_t n)
{
#ifdef DUN_KAFKA
    char why[CONFIG_WHY_MAX / 2];
    const struct config_feed *f = &c->kafka.feeds[n];
    const struct kafka_rule r = rule_of(c, n, f->topic, f->channel);
    if (names_check(&r, why, sizeof why) != DUN_OK)
        config_fault(c, option_source(c, n, "kafka_channel"), "kafka_channel: \"%.80s\", %s",
                     f->channel, why);
#else
    (void)c, (void)n;
#endif
}

static bool is_name(const char *topic)
{
    return strncmp(topic, "re:", 3) != 0;
}

static void set_default_channel(struct config_feed *f, const char *ns)
{
    struct dun_buf text = {0};
    if (f->channel != NULL) return;
    dun_buf_printf(&text, "%s:%s{key}", ns, is_name(f->topic) ? "" : "{topic}/");
    dun_buf_byte(&text, '\0');
    f->channel = dun_strdup((const char *)text.data);
    dun_buf_deinit(&text);
}

/* ---- one namespace ---- */

/* Without a topic the other options would do nothing. */
static void check_no_topic(struct config *c, uint32_t n)
{
    for (uint32_t i = 0; i < config_options.count; i++) {
        const struct config_source *at = &c->namespace_sources[n][i];
        if (config_is_kafka(&config_options.at[i]) && at->from.len != 0 && !at->refused)
            config_fault(c, at,
                         "%s: namespace \"%s\" has no topic; write kafka_topic: NAME, or remove "
                         "this",
                         config_options.at[i].name, c->namespaces[n].store.name);
    }
}

/* Its topics and channels are given by kafka.topics. */
static void finish_root(struct config *c, uint32_t n)
{
    static const char *const own[] = {"kafka_topic", "kafka_channel"};
    for (size_t i = 0; i < DUN_COUNT(own); i++)
        if (option_is_given(c, n, own[i]))
            option_refuse(
                c, n, own[i],
                "has the topics of kafka.topics, as /TOPIC/KEY; write this in a namespace with "
                "a name");
    c->namespaces[n].source = HUB_SOURCE_IN + c->kafka.feeds[n].direction;
    set_history_defaults(c, n);
    finish_records(c, n);
    check_direction(c, n);
}

static void finish_namespace(struct config *c, uint32_t n)
{
    const struct config_source *topic = option_source(c, n, "kafka_topic");
    if (topic->refused || option_source(c, n, "kafka_channel")->refused) return;
    if (c->kafka.feeds[n].topic == NULL) {
        check_no_topic(c, n);
        return;
    }
    if (c->namespaces[n].store.name[0] == '\0') {
        config_fault(c, topic,
                     "kafka_topic: the default namespace cannot have one, as a ':' in a key leads "
                     "to another; write it in a namespace with a name");
        return;
    }
    c->namespaces[n].source = HUB_SOURCE_IN + c->kafka.feeds[n].direction;
    set_default_channel(&c->kafka.feeds[n], c->namespaces[n].store.name);
    finish_records(c, n);
    check_channel(c, n);
    check_direction(c, n);
}

/* ---- all ---- */

/* Each topic is read by one rule, so another would get nothing. */
static void check_readers(struct config *c)
{
    for (uint32_t n = 0; n < c->namespace_count; n++) {
        const char *topic = c->kafka.feeds[n].topic, *first = NULL;
        if (topic == NULL || is_root(c, n) || !hub_source_feeds(c->namespaces[n].source)) continue;
        for (uint32_t m = 0; m < c->namespace_count; m++) {
            const char *other = c->kafka.feeds[m].topic;
            if (!hub_source_feeds(c->namespaces[m].source)) continue;
            if (m < n && other != NULL && strcmp(topic, other) == 0)
                first = c->namespaces[m].store.name;
            for (uint32_t i = 0; is_root(c, m) && i < c->kafka.topics.count; i++)
                if (strcmp(topic, c->kafka.topics.at[i]) == 0) first = STORE_NAMESPACE_SLASH;
        }
        if (first != NULL)
            config_fault(
                c, option_source(c, n, "kafka_topic"),
                "kafka_topic: namespace \"%s\" reads \"%.80s\" already; remove it from one "
                "of the two",
                first, topic);
    }
}

static bool names_topic(const struct config *c, uint32_t n, const char *topic)
{
    for (uint32_t i = 0; is_root(c, n) && i < c->kafka.topics.count; i++)
        if (strcmp(topic, c->kafka.topics.at[i]) == 0) return true;
    return c->kafka.feeds[n].topic != NULL && strcmp(topic, c->kafka.feeds[n].topic) == 0;
}

/* Otherwise a key would be written to one partition, and looked for in another. */
static void check_partitioners(struct config *c)
{
    for (uint32_t n = 0; n < c->namespace_count; n++) {
        const char *topic = c->kafka.feeds[n].topic;
        for (uint32_t m = 0; topic != NULL && m < c->namespace_count; m++)
            if ((m < n || is_root(c, m)) && names_topic(c, m, topic) &&
                partitioner_of(c, m) != partitioner_of(c, n))
                option_refuse(c, n, "kafka_topic",
                              "shares it with one that has another partitioner; give both the same "
                              "kafka_partitioner");
    }
}

static void warn_unanchored(struct config *c, const struct config_source *at, const char *key,
                            const char *topic)
{
    if (topic == NULL || is_name(topic) || config_kafka_is_anchored(topic + 3)) return;
    config_warn(c, at,
                "%s: \"%.80s\" also matches inside longer names, such as those of internal topics; "
                "begin each alternative with ^, or with .* if that is meant",
                key, topic);
}

static void check_patterns(struct config *c)
{
    for (uint32_t i = 0; i < c->kafka.topics.count; i++)
        warn_unanchored(c, config_source_of(c, "kafka.topics"), "kafka.topics",
                        c->kafka.topics.at[i]);
    for (uint32_t n = 0; n < c->namespace_count; n++)
        warn_unanchored(c, option_source(c, n, "kafka_topic"), "kafka_topic",
                        c->kafka.feeds[n].topic);
}

/* These settings of librdkafka are accepted, but not obeyed. */
static void warn_unused_settings(struct config *c)
{
#ifdef DUN_KAFKA
    const struct config_pair *first = c->kafka.librdkafka.at,
                             *end = first + c->kafka.librdkafka.count;
    for (const struct config_pair *p = first; p < end; p++) {
        const char *why = conf_ignored_why(p->name);
        const struct config_pair *last = end - 1;
        while (!conf_is_same(p->name, last->name))
            last--;
        if (why != NULL)
            config_warn(c, &p->source, "kafka.librdkafka.%s has no effect: %s", p->name, why);
        else if (strcmp(p->name, "debug") == 0 && c->log_level != DUN_LOG_DEBUG)
            config_warn(c, &p->source,
                        "kafka.librdkafka.debug has no effect: its lines need log.level: debug");
        else if (last != p && strcmp(p->value, last->value) != 0)
            config_warn(c, &p->source,
                        "kafka.librdkafka.%s has no effect: %s is the same setting; remove one",
                        p->name, last->name);
    }
#else
    (void)c;
#endif
}

static void check_brokers(struct config *c)
{
    const struct config_source *brokers = config_source_of(c, "kafka.brokers"),
                               *at = config_source_of(c, "kafka.topics");
    uint32_t rules = c->kafka.topics.count;
    for (uint32_t n = 0; n < c->namespace_count; n++) {
        if (c->kafka.feeds[n].topic == NULL) continue;
        if (rules++ == 0) at = option_source(c, n, "kafka_topic");
    }
    if (rules > KAFKA_RULES_MAX)
        config_fault(c, at,
                     "kafka.topics: with kafka_topic in namespaces these are %u entries; write at "
                     "most %d, for instance one re:REGEX for several topics",
                     rules, KAFKA_RULES_MAX);
    if (rules == 0 && c->mqtt.routes.count > 0)
        at = &(c->mqtt.exports.count > 0 ? &c->mqtt.exports : &c->mqtt.imports)->at[0].named;
    if (rules + c->mqtt.routes.count > 0 && c->kafka.brokers.count == 0 && !brokers->refused)
        config_fault(c, at,
                     "kafka.brokers: missing, though there are topics; write kafka: {brokers: "
                     "[HOST:PORT]}");
}

static void join_brokers(struct config *c)
{
    struct dun_buf all = {0};
    for (uint32_t i = 0; i < c->kafka.brokers.count; i++)
        dun_buf_printf(&all, "%s%s", i > 0 ? "," : "", c->kafka.brokers.at[i]);
    dun_buf_byte(&all, '\0');
    c->kafka.broker_list = dun_strdup((const char *)all.data);
    dun_buf_deinit(&all);
}

/* A store has to have the namespace "". No channel of a feed is in it. */
static void fill_kept(struct config *c)
{
    struct config_kafka *k = &c->kafka;
    k->kept[k->kept_count++] = (struct store_namespace){0};
    k->kept[k->kept_count++] = part_namespace;
    for (uint32_t n = 0; n < c->namespace_count; n++)
        if (hub_source_feeds(c->namespaces[n].source))
            k->kept[k->kept_count++] = hub_namespace_store(&c->namespaces[n]);
}

void config_finish_kafka(struct config *c)
{
    const struct config_source *topics = config_source_of(c, "kafka.topics");
    bool has_topics = c->kafka.topics.count > 0 || topics->refused;
    if (c->lacks_kafka) return;
    if (has_topics) (void)config_namespace(c, STORE_NAMESPACE_SLASH, (struct config_source){0});
    for (uint32_t n = 0; n < c->namespace_count; n++) {
        if (!is_root(c, n))
            finish_namespace(c, n);
        else if (has_topics)
            finish_root(c, n);
        else
            config_fault(c, &c->namespaces_at[n],
                         "namespaces: \"/\" is for the channels of kafka.topics, which is not set; "
                         "write kafka: {topics: [NAME]}, or remove this namespace");
    }
    check_brokers(c);
    check_readers(c);
    check_partitioners(c);
    check_patterns(c);
    warn_unused_settings(c);
    join_brokers(c);
    fill_kept(c);
}

/* ---- what the module gets ---- */

/* The first rule that matches a topic reads it. So names come before expressions. */
static void add_rules(const struct config *c, bool names, struct kafka_options *out)
{
    const struct config_kafka *k = &c->kafka;
    for (uint32_t n = 0; n < c->namespace_count; n++) {
        for (uint32_t i = 0; is_root(c, n) && i < k->topics.count; i++)
            if (is_name(k->topics.at[i]) == names)
                out->rules[out->rule_count++] = rule_of(c, n, k->topics.at[i], NAMES_DEFAULT);
        const struct config_feed *f = &k->feeds[n];
        if (f->topic != NULL && is_name(f->topic) == names)
            out->rules[out->rule_count++] = rule_of(c, n, f->topic, f->channel);
    }
}

bool config_kafka(const struct config *c, struct kafka_options *out)
{
    const struct config_kafka *k = &c->kafka;
    *out = (struct kafka_options){.brokers = k->broker_list,
                                  .setting_count = k->librdkafka.count,
                                  .token_file = k->oauth_token_file,
                                  .dir = c->store_dir,
                                  .reads_later = !k->read,
                                  .ignores_ids = !k->topic_ids,
                                  .max_memory = k->max_memory,
                                  .namespaces = k->kept,
                                  .namespace_count = k->kept_count,
                                  .store_memory = k->history_memory,
                                  .first_group = DUN_GROUPS_DEFAULT};
    for (uint32_t i = 0; i < k->librdkafka.count; i++)
        out->settings[i] =
            (struct kafka_setting){k->librdkafka.at[i].name, k->librdkafka.at[i].value};
    add_rules(c, true, out);
    add_rules(c, false, out);
    if (out->rule_count > 0 && c->mqtt.routes.count > 0) out->max_memory /= 2;
    return out->rule_count > 0;
}
