/* Claims of what the Kafka module is told by the configuration. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/assert.h"
#include "cmd/dunlind/config/config_kafka.h"

#include <stdio.h>
#include <string.h>

static struct config c;
static struct kafka_options o;

/* Finishes a configuration with these keys and values; is there anything for Kafka to do? */
static bool kafka_of(const char *const (*values)[2], size_t count)
{
    config_init(&c);
    config_set(&c, "name", "n1", (struct config_source){.from = dun_slice_str("--set")});
    for (size_t i = 0; i < count; i++)
        config_set(&c, values[i][0], values[i][1],
                   (struct config_source){.from = dun_slice_str("--set")});
    config_finish(&c);
    if (c.fault_count != 0) fail_msg("%.*s", (int)c.faults.len, (const char *)c.faults.data);
    return config_kafka(&c, &o);
}

static int tear_down(void **state)
{
    (void)state;
    config_deinit(&c);
    return 0;
}

static const struct hub_namespace *namespace_of(const char *name)
{
    for (uint32_t i = 0; i < c.namespace_count; i++)
        if (strcmp(c.namespaces[i].store.name, name) == 0) return &c.namespaces[i];
    return NULL;
}

static void without_a_topic_there_is_nothing_to_do(void **state)
{
    (void)state;
    assert_false(kafka_of(NULL, 0));
    assert_null(namespace_of("/"));
    assert_int_equal(namespace_of("")->source, HUB_SOURCE_CLUSTER);
}

#ifdef DUN_KAFKA
static void brokers_alone_are_not_asked(void **state)
{
    (void)state;
    static const char *const t[][2] = {{"kafka.brokers", "k1:9092"}};
    assert_false(kafka_of(t, DUN_COUNT(t)));
}

static void topics_have_channels_that_can_be_resumed(void **state)
{
    (void)state;
    static const char *const t[][2] = {
        {"kafka.brokers", "k1:9092, k2:9093"}, {"kafka.topics", "a,re:^b"},
        {"kafka.max_memory", "32MiB"},         {"kafka.history_memory", "64MiB"},
        {"kafka.partitioner", "crc32"},        {"kafka.librdkafka.linger.ms", "5"},
        {"kafka.librdkafka.debug", "all"},     {"kafka.librdkafka.linger.ms", "7"}};
    assert_true(kafka_of(t, DUN_COUNT(t)));
    assert_string_equal(o.brokers, "k1:9092,k2:9093");
    assert_int_equal(o.max_memory, 32 << 20);
    assert_int_equal(o.store_memory, 64 << 20);
    assert_int_equal(o.rules[0].partitioner, KAFKA_CRC32);
    assert_int_equal(o.setting_count, 2);
    assert_string_equal(o.settings[0].name, "linger.ms");
    assert_string_equal(o.settings[0].value, "7");
    assert_string_equal(o.settings[1].name, "debug");
    assert_int_equal(o.rule_count, 2);
    for (uint32_t i = 0; i < o.rule_count; i++) {
        const struct kafka_rule *r = &o.rules[i];
        assert_string_equal(r->topic, i == 0 ? "a" : "re:^b");
        assert_string_equal(r->channel, "/{topic}/{key}");
        assert_string_equal(r->ns, "/");
        assert_true(r->in && !r->out);
        assert_int_equal(r->history_ttl_ms, 300000);
    }
    assert_int_equal(o.namespace_count, 3);
    assert_string_equal(o.namespaces[0].name, "");
    assert_int_equal(o.namespaces[0].history_size, 0);
    assert_string_equal(o.namespaces[1].name, "+"); /* for the parts of patterns */
    assert_string_equal(o.namespaces[2].name, "/");
    assert_int_equal(o.namespaces[2].history_size, 100);

    const struct hub_namespace *root = namespace_of("/");
    assert_int_equal(root->source, HUB_SOURCE_IN);
    assert_true(root->force_recovery && !root->allow_subscribe_for_client);
}

static void what_is_written_replaces_the_defaults_of_topics(void **state)
{
    (void)state;
    static const char *const t[][2] = {{"kafka.brokers", "k:1"},
                                       {"kafka.topics", "a"},
                                       {"namespaces./.history_size", "7"},
                                       {"namespaces./.allow_subscribe_for_client", "true"},
                                       {"namespaces./.kafka_direction", "both"}};
    assert_true(kafka_of(t, DUN_COUNT(t)));
    const struct hub_namespace *root = namespace_of("/");
    assert_int_equal(root->store.history_size, 7);
    assert_int_equal(root->store.history_ttl_ms, 300000);
    assert_true(root->force_recovery && root->allow_subscribe_for_client);
    assert_int_equal(root->source, HUB_SOURCE_BOTH);
    assert_true(o.rules[0].in && o.rules[0].out);
}

static void without_history_topics_cannot_be_resumed(void **state)
{
    (void)state;
    static const char *const t[][2] = {
        {"kafka.brokers", "k:1"}, {"kafka.topics", "a"}, {"namespaces./.history_ttl", "0"}};
    assert_true(kafka_of(t, DUN_COUNT(t)));
    const struct hub_namespace *root = namespace_of("/");
    assert_true(!hub_namespace_has_history(root) && !root->force_recovery);
}

static void a_namespace_has_its_own_kind_of_records(void **state)
{
    (void)state;
    static const char *const t[][2] = {{"kafka.brokers", "k:1"},
                                       {"kafka.partitioner", "crc32"},
                                       {"kafka.topics", "a"},
                                       {"namespaces.db.kafka_topic", "b"},
                                       {"namespaces.db.kafka_partitioner", "fnv1a"},
                                       {"namespaces.db.kafka_key_field", "payload.id"},
                                       {"namespaces.db.kafka_private_keys", "false"},
                                       {"namespaces.db.kafka_latest", "true"}};
    assert_true(kafka_of(t, DUN_COUNT(t)));
    const struct kafka_rule *db = &o.rules[0], *root = &o.rules[1];
    assert_true(db->partitioner == KAFKA_FNV1A && root->partitioner == KAFKA_CRC32);
    assert_true(db->key.kind == KAFKA_KEY_JSON && root->key.kind == KAFKA_KEY_TEXT);
    assert_true(db->latest && !db->warn_private && root->warn_private);
    const struct hub_namespace *ns = namespace_of("db");
    assert_true(ns->latest && ns->force_recovery && ns->store.history_size == 1);
    assert_true(ns->plain_hash && !namespace_of("/")->plain_hash);
}

static void options_that_contradict_each_other_are_refused(void **state)
{
    (void)state;
    static const char *const t[][5] = {
        {"kafka_latest", "true", "history_size", "5", "one record a key"},
        {"kafka_latest", "true", "history_ttl", "5m", "any age"},
        {"kafka_latest", "true", "kafka_tombstones", "drop", "deleted keys"},
        {"kafka_latest", "true", "kafka_direction", "out", "only writes"},
        {"kafka_payload", "registry_avro", "kafka_direction", "both", "cannot write"},
        {"kafka_payload", "registry_json", "kafka_tags", "schema_id", "schema's tags"},
        {"kafka_key_field", "id", "kafka_direction", "both", "JSON key"},
        {"kafka_key_field", "id", "kafka_key", "int32", "without fields"},
        {"kafka_key_field", "a..b", "kafka_key", "json", "is no field"},
        {"kafka_private_keys", "false", "kafka_channel", "n:#{key}", "private channels"},
        {"kafka_private_keys", "false", "allow_user_limited_channels", "true", "private channels"},
        {"allow_wildcards", "true", "kafka_direction", "out", "only writes"},
        {"allow_wildcards", "true", "history_size", "0", "keeps no history"},
        {"allow_wildcards", "true", "subscribe_patterns", "#/a", "only be the last level"},
        {"allow_wildcards", "false", "subscribe_patterns", "a/#", "write allow_wildcards: true"},
    };
    const struct config_source at = {.from = dun_slice_str("--set")};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        char key[64];
        config_init(&c);
        config_set(&c, "name", "n1", at);
        config_set(&c, "kafka.brokers", "k:1", at);
        config_set(&c, "namespaces.n.kafka_topic", "t", at);
        for (size_t k = 0; k < 4; k += 2) {
            snprintf(key, sizeof key, "namespaces.n.%s", t[i][k]);
            config_set(&c, key, t[i][k + 1], at);
        }
        config_finish(&c);
        if (c.fault_count != 1 ||
            memmem(c.faults.data, c.faults.len, t[i][4], strlen(t[i][4])) == NULL)
            fail_msg("row %zu: %.*s", i, (int)c.faults.len, (const char *)c.faults.data);
        if (i + 1 < DUN_COUNT(t)) config_deinit(&c);
    }
}

static void a_pattern_without_anchors_gets_a_warning(void **state)
{
    (void)state;
    static const char *const anchored[] = {"^px", "^(a|b)$", "^a|^b", "[.]v1$", ".*px", "(^a)"};
    static const char *const loose[] = {"px", "^a|b", "(a|b)", "a\\|^b", "^a|"};
    static const char *const t[][2] = {{"kafka.brokers", "k:1"}, {"kafka.topics", "re:^a,re:px"}};
    for (size_t i = 0; i < DUN_COUNT(anchored); i++)
        assert_true(config_kafka_is_anchored(anchored[i]));
    for (size_t i = 0; i < DUN_COUNT(loose); i++)
        assert_false(config_kafka_is_anchored(loose[i]));
    assert_true(kafka_of(t, DUN_COUNT(t)));
    assert_non_null(memmem(c.warnings.data, c.warnings.len, "re:px", 5));
    assert_null(memmem(c.warnings.data, c.warnings.len, "re:^a", 5));
}

static void a_namespace_has_a_topic_of_its_own(void **state)
{
    (void)state;
    static const char *const t[][2] = {{"kafka.brokers", "k:1"},
                                       {"namespaces.in.kafka_topic", "t1"},
                                       {"namespaces.in.kafka_tags", "x, y"},
                                       {"namespaces.in.kafka_payload", "base64"},
                                       {"namespaces.in.kafka_tombstones", "drop"},
                                       {"namespaces.in.kafka_bad_keys", "base64url"},
                                       {"namespaces.in.history_size", "3"},
                                       {"namespaces.in.history_ttl", "1m"},
                                       {"namespaces.out.kafka_topic", "out"},
                                       {"namespaces.out.kafka_channel", "{topic}:{key}"},
                                       {"namespaces.out.kafka_direction", "out"},
                                       {"namespaces.chat.presence", "true"}};
    assert_true(kafka_of(t, DUN_COUNT(t)));
    assert_null(namespace_of("/"));
    assert_int_equal(o.rule_count, 2);
    const struct kafka_rule *in = &o.rules[0], *out = &o.rules[1];
    assert_string_equal(in->topic, "t1");
    assert_string_equal(in->channel, "in:{key}");
    assert_string_equal(in->ns, "in");
    assert_true(in->in && !in->out && in->drop_tombstones && in->encode_keys);
    assert_int_equal(in->payload, KAFKA_BASE64);
    assert_int_equal(in->tag_count, 2);
    assert_string_equal(in->tags[1], "y");
    assert_int_equal(in->history_ttl_ms, 60000);
    assert_string_equal(out->channel, "{topic}:{key}");
    assert_true(!out->in && out->out && !out->drop_tombstones && !out->encode_keys);
    assert_int_equal(namespace_of("out")->source, HUB_SOURCE_OUT);
    assert_int_equal(namespace_of("chat")->source, HUB_SOURCE_CLUSTER);

    /* The feeds' store needs a default namespace, and none without messages from Kafka. */
    assert_int_equal(o.namespace_count, 3);
    assert_string_equal(o.namespaces[0].name, "");
    assert_int_equal(o.namespaces[0].history_size, 0);
    assert_string_equal(o.namespaces[2].name, "in");
    assert_int_equal(o.namespaces[2].history_size, 3);
}

static void names_come_before_expressions(void **state)
{
    (void)state;
    static const char *const t[][2] = {{"kafka.brokers", "k:1"},
                                       {"kafka.topics", "re:.,a"},
                                       {"namespaces.b.kafka_topic", "re:^b"},
                                       {"namespaces.c.kafka_topic", "c"}};
    static const char *const want[][2] = {
        {"c", "c:{key}"},
        {"a", "/{topic}/{key}"},
        {"re:^b", "b:{topic}/{key}"},
        {"re:.", "/{topic}/{key}"},
    };
    assert_true(kafka_of(t, DUN_COUNT(t)));
    assert_int_equal(o.rule_count, DUN_COUNT(want));
    for (size_t i = 0; i < DUN_COUNT(want); i++) {
        assert_string_equal(o.rules[i].topic, want[i][0]);
        assert_string_equal(o.rules[i].channel, want[i][1]);
    }
}

static void announce_deletions_gets_a_warning_where_nothing_is_announced(void **state)
{
    static const char *const t[][2] = {{"kafka.brokers", "k:1"},
                                       {"namespaces.out.kafka_topic", "a"},
                                       {"namespaces.out.kafka_direction", "out"},
                                       {"namespaces.out.announce_deletions", "true"},
                                       {"namespaces.drop.kafka_topic", "b"},
                                       {"namespaces.drop.kafka_tombstones", "drop"},
                                       {"namespaces.drop.announce_deletions", "true"},
                                       {"namespaces.plain.announce_deletions", "true"},
                                       {"namespaces.fine1.kafka_topic", "c"},
                                       {"namespaces.fine1.announce_deletions", "true"},
                                       {"namespaces.fine2.last_value", "true"},
                                       {"namespaces.fine2.announce_deletions", "true"},
                                       {"namespaces.@fine.announce_deletions", "true"}};
    static const char *const wanted[] = {"\"out\" only writes", "\"drop\" drops",
                                         "\"plain\" keeps no values"};
    (void)state;
    assert_true(kafka_of(t, DUN_COUNT(t)));
    for (size_t i = 0; i < DUN_COUNT(wanted); i++)
        assert_non_null(memmem(c.warnings.data, c.warnings.len, wanted[i], strlen(wanted[i])));
    assert_null(memmem(c.warnings.data, c.warnings.len, "fine", 4));
}

static void wildcards_bring_a_history_and_with_latest_an_index(void **state)
{
    (void)state;
    static const char *const t[][2] = {{"kafka.brokers", "k:1"},
                                       {"kafka.topics", "a"},
                                       {"namespaces.n.kafka_topic", "n"},
                                       {"namespaces.n.allow_wildcards", "true"},
                                       {"namespaces.n.subscribe_patterns", "{user}/#,a+b"},
                                       {"namespaces.v.kafka_topic", "v"},
                                       {"namespaces.v.kafka_latest", "true"},
                                       {"namespaces.v.allow_wildcards", "true"}};
    assert_true(kafka_of(t, DUN_COUNT(t)));
    const struct hub_namespace *n = namespace_of("n"), *v = namespace_of("v");
    assert_true(hub_namespace_has_history(n) && n->force_recovery && !n->store.indexed);
    assert_true(!n->allow_subscribe_for_client && n->subscribe_patterns.count == 2);
    assert_int_equal(v->store.history_size, 1);
    assert_false(namespace_of("/")->allow_wildcards);
    for (uint32_t i = 0; i < o.rule_count; i++)
        assert_int_equal(o.rules[i].wildcards, strcmp(o.rules[i].ns, "/") != 0);
    for (uint32_t i = 0; i < o.namespace_count; i++)
        assert_int_equal(o.namespaces[i].indexed, strcmp(o.namespaces[i].name, "v") == 0);
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(without_a_topic_there_is_nothing_to_do, tear_down),
#ifdef DUN_KAFKA
        cmocka_unit_test_teardown(brokers_alone_are_not_asked, tear_down),
        cmocka_unit_test_teardown(topics_have_channels_that_can_be_resumed, tear_down),
        cmocka_unit_test_teardown(what_is_written_replaces_the_defaults_of_topics, tear_down),
        cmocka_unit_test_teardown(without_history_topics_cannot_be_resumed, tear_down),
        cmocka_unit_test_teardown(a_namespace_has_its_own_kind_of_records, tear_down),
        cmocka_unit_test_teardown(options_that_contradict_each_other_are_refused, tear_down),
        cmocka_unit_test_teardown(a_pattern_without_anchors_gets_a_warning, tear_down),
        cmocka_unit_test_teardown(a_namespace_has_a_topic_of_its_own, tear_down),
        cmocka_unit_test_teardown(names_come_before_expressions, tear_down),
        cmocka_unit_test_teardown(announce_deletions_gets_a_warning_where_nothing_is_announced,
                                  tear_down),
        cmocka_unit_test_teardown(wildcards_bring_a_history_and_with_latest_an_index, tear_down),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
