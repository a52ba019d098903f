/* Claims of cmd/dunlind/config/config_routes.c. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/assert.h"
#include "cmd/dunlind/config/config_kafka.h"
#include "cmd/dunlind/config/config_merge.h"
#include "cmd/dunlind/config/config_mqtt.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define TREE "namespaces: [{name: '@m'}]\n"
#define BROKERS "kafka: {brokers: ['k:9092']}\n"
#define MQTT(keys) TREE BROKERS "mqtt: {namespace: '@m', events_topic: sys/e,\n" keys "}\n"
#define OUT(fields) MQTT("to_kafka: [{name: a, topic: t,\n" fields "}]")
#define IN(fields) MQTT("from_kafka: [{name: a, topic: t,\n" fields "}]")
#define X50 "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"
#define X250 X50 X50 X50 X50 X50
#define BOTH                                                                                     \
    MQTT("to_kafka: [{name: a, filter: 'cars/+/gps', topic: t, key: '{{x}}{level:2}', direct: "  \
         "yes}],"                                                                                \
         "from_kafka: [{name: B-1, topic: u, to: 'in/{key}/go', expiry: 1d, retain: on, start: " \
         "oldest}]")

static struct config c, next, merged;
static char path[] = "/tmp/dunlin-routes-XXXXXX";
static char *const no_variables[] = {NULL};

/* Returns the errors. */
static const char *configure(struct config *out, const char *yaml, char *const *variables)
{
    FILE *f = fopen(path, "we");
    assert_non_null(f);
    assert_true(fputs(yaml, f) >= 0);
    assert_int_equal(fclose(f), 0);
    config_deinit(out);
    config_init(out);
    config_set(out, "name", "n1", (struct config_source){.from = dun_slice_str("--name")});
    config_read_file(out, path, variables);
    config_read_environment(out, variables);
    config_finish(out);
    dun_buf_byte(&out->faults, 0);
    return (const char *)out->faults.data;
}

static void expect_one(const char *yaml, char *const *variables, const char *want)
{
    const char *faults = configure(&c, yaml, variables);
    if (c.fault_count != 1 || strstr(faults, want) == NULL)
        fail_msg("%s\nwant: %s\ngot: %s", yaml, want, faults);
}

static void the_table_has_every_field_and_the_print_reads_back(void **state)
{
    struct dun_buf printed = {0};
    (void)state;
    assert_string_equal(configure(&c, BOTH, no_variables), "");
    const struct route_table *t = config_mqtt(&c).routes;
    const struct route *out = &t->at[0], *in = &t->at[1];
    assert_int_equal(t->count, 2);
    assert_string_equal(t->root, "@m:");
    assert_string_equal(out->filter, "@m:cars/+/gps");
    assert_string_equal(out->template, "{{x}}{level:2}");
    assert_true(out->is_direct && !out->imports);
    assert_string_equal(in->name, "B-1");
    assert_string_equal(in->topic, "u");
    assert_string_equal(in->filter, "@m:in/+/go");
    assert_string_equal(in->template, "in/{key}/go");
    assert_true(in->imports && in->retains && in->starts_oldest && in->expiry_ms == 86400000);
    config_print(&c, &printed);
    dun_buf_byte(&printed, 0);
    assert_string_equal(configure(&next, (const char *)printed.data, no_variables), "");
    assert_int_equal(route_table_hash(config_mqtt(&next).routes), route_table_hash(t));
    dun_buf_deinit(&printed);
}

static void empty_lists_need_nothing(void **state)
{
    (void)state;
    assert_string_equal(configure(&c, "mqtt: {to_kafka: [], from_kafka: }", no_variables), "");
    assert_null(config_mqtt(&c).routes);
}

static void a_mistake_gets_one_error_with_its_line(void **state)
{
    static const char *const t[][2] = {
        {MQTT("to_kafka: {a: b}"), ":4: mqtt.to_kafka: is a list"},
        {MQTT("to_kafka: [a]"), ":4: mqtt.to_kafka: an entry without a name"},
        {MQTT("to_kafka: [{name: a.b}]"), ":4: mqtt.to_kafka: \"a.b\" is no route's name"},
        {MQTT("to_kafka: [{name: ''}]"), "is no route's name"},
        {MQTT("to_kafka: [{name: " X50 "}]"), "is no route's name"},
        {MQTT("to_kafka: [{name: a, filter: a}]"),
         ":4: mqtt.to_kafka.a: lacks a field; write topic"},
        {MQTT("to_kafka: [{name: a, filter: a, topic: 're:a'}]"), "one topic of Kafka"},
        {MQTT("to_kafka: [{name: a, filter: a, topic: a/b}]"), "one topic of Kafka"},
        {OUT(""), "write filter:"},
        {OUT("filtre: a"), ":5: mqtt.to_kafka: unknown field \"filtre\"; did you mean filter"},
        {OUT("filter: a, retain: true"), "write filter, topic, key or direct"},
        {OUT("filter: a, topic: u"), ":5: topic: is in line 4 already"},
        {OUT("filter: "), "has no value"},
        {OUT("filter: '#/a'"), ":5: mqtt.to_kafka.a.filter: \"#/a\": # may only"},
        {OUT("filter: $share/g/a"), "leave out $share"},
        {OUT("filter: '@m:a'"), "leave out the namespace"},
        {OUT("filter: 'a/{user}'"), "has no placeholders"},
        {OUT("filter: \"a\\n\""), "control characters"},
        {OUT("filter: xxx" X250), "at most 255 bytes"},
        {OUT("filter: a, key: '{level:2}'"), ":5: mqtt.to_kafka.a.key: \"{level:2}\": the filter"},
        {OUT("filter: a, key: '%c'"), "without $ or %"},
        {OUT("filter: a, key: 'a/%u'"), "without $ or %"},
        {OUT("filter: a, key: {client}"), "in quotes if it begins with {"},
        {OUT("filter: a, key: {level:1}/x"), "in quotes"},
        {IN("to: cars/{key}/go"), "in quotes"},
        {IN("to: \xc3\xa4\xc3\xa4/{header:a}"), "in quotes"},
        {"mqtt:\n  to_kafka:\n  - key: {client}-{topic}\n", "in quotes"},
        {"mqtt:\n  from_kafka:\n  - name: a\n   to: a/{key}\n", "or the indentation is wrong"},
        {OUT("filter: 'a/*'"), "write + for any one level"},
        {OUT("filter: 'a/%u/b'"), "write + for any one level"},
        {IN("to: 'a/${key}'"), "without $ or %"},
        {TREE BROKERS "mqtt: {namespace: '@m', to_kafka: [{name: a, filter: $SYS/a, topic: t}]}",
         "unless you set mqtt.events_topic"},
        {OUT("filter: a, direct: maybe"), "neither true nor false"},
        {OUT("filter: +/e, direct: true"), "matches mqtt.events_topic"},
        {OUT("filter: a/+}, {name: a"), "is the name of another route"},
        {OUT("filter: a}], from_kafka: [{name: a"), "is the name of another route"},
        {OUT("filter: a/+}, {name: b, topic: t, filter: +/b, direct: true"),
         "\"a/+\" of route \"a\""},
        {OUT("filter: a/b, direct: true}], from_kafka: [{name: b, topic: t, to: 'a/{key}'"),
         "b.to: \"a/{key}\": this overlaps"},
        {IN(""), "write to:"},
        {IN("to: '{key}/a'"), ":5: mqtt.from_kafka.a.to: \"{key}/a\": begin with a fixed level"},
        {IN("to: '@m:a/{key}'"), "leave out the namespace"},
        {IN("to: 'sys/{key}'"), "can reach mqtt.events_topic"},
        {IN("to: xxx" X250), "exceed 255 bytes"},
        {IN("to: 'a/{key}/{key}/{key}/{key}/{key}/{key}/{key}/{key}/{key}'"), "at most eight"},
        {IN("to: a, expiry: 999ms"), "is out of range"},
        {IN("to: a, expiry: 4294967296s"), "is out of range"},
        {IN("to: a, start: first"), "write one of newest, oldest"},
        {BROKERS "mqtt: {to_kafka: [{name: a, filter: a, topic: t}]}",
         ":2: mqtt.to_kafka: MQTT is off"},
        {TREE "mqtt: {namespace: '@m', from_kafka: [{name: a, to: a, topic: t}]}",
         ":2: kafka.brokers: missing"}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        expect_one(t[i][0], no_variables, t[i][1]);
}

static void both_lists_share_the_limit(void **state)
{
    struct dun_buf yaml = {0};
    (void)state;
    dun_buf_str(&yaml, TREE BROKERS "mqtt:\n namespace: '@m'\n to_kafka:\n");
    for (int i = 0; i < ROUTES_MAX; i++)
        dun_buf_printf(&yaml, " - {name: r%d, filter: a, topic: t}\n", i);
    dun_buf_str(&yaml, " from_kafka: [{name: b, topic: t, to: a}]\n");
    dun_buf_byte(&yaml, 0);
    expect_one((const char *)yaml.data, no_variables,
               ":22: mqtt.from_kafka: \"b\" is one route too many");
    dun_buf_deinit(&yaml);
}

static void variables_change_and_add_routes(void **state)
{
    char *const variables[] = {"F=a/+", "DUNLIN_MQTT_TO_KAFKA_A_TOPIC=u",
                               "DUNLIN_MQTT_FROM_KAFKA_MY_IN_TOPIC=v",
                               "DUNLIN_MQTT_FROM_KAFKA_MY_IN_TO=b/{key}", NULL};
    (void)state;
    assert_string_equal(configure(&c, OUT("filter: '${F}'"), variables), "");
    assert_string_equal(c.mqtt.routes.at[0].filter, "@m:a/+");
    assert_string_equal(c.mqtt.routes.at[0].topic, "u");
    assert_string_equal(c.mqtt.routes.at[1].name, "my_in");
    expect_one(MQTT(""), (char *const[]){"DUNLIN_MQTT_TO_KAFKA=a", NULL}, ".NAME.FIELD=VALUE");
    expect_one(MQTT(""), (char *const[]){"DUNLIN_MQTT_TO_KAFKA_A=a", NULL}, ".NAME.FIELD=VALUE");
    expect_one(MQTT(""), (char *const[]){"DUNLIN_MQTT_TO_KAFKA_A_TOPICS=a", NULL},
               "did you mean topic");
}

static void channels_leave_half_of_the_memory_to_routes(void **state)
{
    struct kafka_options o;
    (void)state;
    assert_string_equal(configure(&c, BOTH, no_variables), "");
    assert_false(config_kafka(&c, &o));
    assert_string_equal(o.brokers, "k:9092");
    assert_int_equal(o.max_memory, c.kafka.max_memory);
    assert_string_equal(configure(&c, BOTH, (char *const[]){"DUNLIN_KAFKA_TOPICS=news", NULL}), "");
    assert_true(config_kafka(&c, &o));
    assert_int_equal(o.max_memory, c.kafka.max_memory / 2);
}

static void a_reload_keeps_the_routes(void **state)
{
    (void)state;
    assert_string_equal(configure(&c, BOTH, no_variables), "");
    assert_string_equal(configure(&next, OUT("filter: b"), no_variables), "");
    uint64_t hash = route_table_hash(config_mqtt(&c).routes);
    config_init(&merged);
    config_merge(&c, &next, true, &merged);
    config_deinit(&c);
    config_finish(&merged);
    assert_int_equal(merged.fault_count, 0);
    assert_int_equal(route_table_hash(config_mqtt(&merged).routes), hash);
    config_deinit(&merged);
}

static void a_build_without_kafka_refuses_routes(void **state)
{
    (void)state;
    expect_one("mqtt: {to_kafka: [{name: a}]}", no_variables, "built without Kafka");
    expect_one(TREE, (char *const[]){"DUNLIN_MQTT_FROM_KAFKA_A_TO=a", NULL}, "built without Kafka");
}

static int make_file(void **state)
{
    (void)state;
    return close(mkstemp(path));
}

static int remove_file(void **state)
{
    (void)state;
    config_deinit(&c);
    config_deinit(&next);
    return unlink(path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_table_has_every_field_and_the_print_reads_back),
        cmocka_unit_test(empty_lists_need_nothing),
        cmocka_unit_test(a_mistake_gets_one_error_with_its_line),
        cmocka_unit_test(both_lists_share_the_limit),
        cmocka_unit_test(variables_change_and_add_routes),
        cmocka_unit_test(channels_leave_half_of_the_memory_to_routes),
        cmocka_unit_test(a_reload_keeps_the_routes),
    };
    const struct CMUnitTest without_kafka[] = {
        cmocka_unit_test(a_build_without_kafka_refuses_routes)};
    return CONFIG_HAS_KAFKA ? cmocka_run_group_tests(tests, make_file, remove_file)
                            : cmocka_run_group_tests(without_kafka, make_file, remove_file);
}
