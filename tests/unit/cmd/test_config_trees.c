/* Claims of cmd/dunlind/config/config_trees.c. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/assert.h"
#include "cmd/dunlind/config/config_merge.h"

#include <stdio.h>
#include <string.h>

enum { DAY_MS = 24 * 3600 * 1000 };

static struct config c;

/* Finishes a configuration of "KEY=VALUE KEY=VALUE". A key without a dot is an option of the namespace @ns. */
static const struct hub_namespace *configure(const char *ns, const char *settings)
{
    const struct config_source source = {.from = dun_slice_str("--set")};
    char name[96], value[512], key[160];
    config_init(&c);
    config_set(&c, "name", "n1", source);
    for (int used = 0; sscanf(settings, " %95[^=]=%511s%n", name, value, &used) == 2;
         settings += used) {
        snprintf(key, sizeof key, "namespaces.%s.%s", ns, name);
        config_set(&c, strchr(name, '.') != NULL ? name : key, value, source);
    }
    config_finish(&c);
    dun_buf_byte(&c.faults, 0);
    return &c.namespaces[config_namespace_place(&c, ns)];
}

static void a_tree_keeps_its_defaults_beside_last_values_and_conflation(void **state)
{
    static const char *const t[] = {"presence=true", "last_value=true last_value_ttl=1s",
                                    "last_value_ttl=1s", "conflation=slow",
                                    "allow_publish_for_client=true"};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        const struct hub_namespace *ns = configure("@t", t[i]);
        assert_string_equal((const char *)c.faults.data, "");
        assert_int_equal(ns->store.history_size, 1000);
        assert_int_equal(ns->store.history_ttl_ms, 7ULL * DAY_MS);
        assert_int_equal(hub_namespace_store(ns).history_meta_ttl_ms, 30ULL * DAY_MS);
        assert_true(ns->force_recovery && ns->allow_wildcards && !ns->latest);
        config_deinit(&c);
    }
}

static void each_default_can_be_overridden(void **state)
{
    (void)state;
    const struct hub_namespace *ns =
        configure("@t", "history_size=5 history_ttl=1s history_meta_ttl=2s force_recovery=false "
                        "allow_wildcards=false");
    assert_string_equal((const char *)c.faults.data, "");
    assert_int_equal(ns->store.history_size, 5);
    assert_int_equal(ns->store.history_ttl_ms, 1000);
    assert_int_equal(ns->store.history_meta_ttl_ms, 2000);
    assert_false(ns->force_recovery || ns->allow_wildcards);
    config_deinit(&c);
}

static void a_mistake_gets_one_error_with_its_remedy(void **state)
{
    static char too_long[300] = "publish_patterns=";
    static const char *const t[][3] = {
        {"@", "presence=true", "begin a tree's name with '@'"},
        {"a@b", "presence=true", "begin a tree's name with '@'"},
        {"p", "allow_wildcards=true", "is no tree; a tree's name begins with '@'"},
        {"p", "subscribe_patterns=a", "subscribe_patterns: namespace \"p\" is no tree"},
        {"p", "publish_patterns=a", "publish_patterns: namespace \"p\" is no tree"},
        {"@t", "history_size=0", "history_size: namespace \"@t\" is a tree"},
        {"@t", "history_ttl=0 last_value=true", "history_ttl: namespace \"@t\" is a tree"},
        {"@t", "history_ttl=soon", "is not a duration"},
        {"@t", "force_recovery_mode=cache", "write conflation: slow"},
        {"@t", "allowed_delta_types=fossil", "has no deltas"},
        {"@t", "allow_user_limited_channels=true", "write subscribe_patterns with {user}"},
        {"@t", "subscribe_patterns=a,b+", "\"b+\" in namespace \"@t\": in a tree, + and #"},
        {"@t", "publish_patterns=#/a", "only be the last level"},
        {"@t", "subscribe_patterns=@t:a/#", "leave out the namespace"},
        {"@t", "subscribe_patterns={user}/{client}", "the only placeholder is {user}"},
        {"@t", too_long, "at most 255 bytes"},
        {"@t",
         "presence=true client.subscribe_to_user_personal_channel.enabled=true "
         "client.subscribe_to_user_personal_channel.personal_channel_namespace=@t",
         "name another namespace"},
#ifdef DUN_KAFKA
        {"@t", "kafka.brokers=k:9092 kafka_topic=t", "cannot use Kafka"},
        {"/", "kafka.brokers=k:9092 kafka.topics=t allow_wildcards=true subscribe_patterns=t/#",
         "write the whole name"},
#endif
    };
    (void)state;
    memset(too_long + strlen(too_long), 'a', 253);
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        configure(t[i][0], t[i][1]);
        if (c.fault_count != 1 || strstr((const char *)c.faults.data, t[i][2]) == NULL)
            fail_msg("%s: %s", t[i][1], (const char *)c.faults.data);
        config_deinit(&c);
    }
}

static void a_reload_replaces_the_lists_with_copies(void **state)
{
    static struct config used, merged;
    (void)state;
    configure("@t", "subscribe_patterns=old/# publish_patterns=old/+");
    used = c;
    configure("@t", "subscribe_patterns=new/#,{user}/+ allow_wildcards=false");
    config_init(&merged);
    config_merge(&used, &c, true, &merged);
    config_finish(&merged);
    const struct hub_namespace *ns = &merged.namespaces[config_namespace_place(&merged, "@t")];
    assert_int_equal(merged.fault_count, 0);
    assert_int_equal(ns->subscribe_patterns.count, 2);
    assert_string_equal(ns->subscribe_patterns.at[1], "{user}/+");
    assert_ptr_not_equal(ns->subscribe_patterns.at[1],
                         c.trees[config_namespace_place(&c, "@t")].subscribe.at[1]);
    assert_int_equal(ns->publish_patterns.count, 0);
    assert_false(ns->allow_wildcards);
    config_deinit(&used);
    config_deinit(&merged);
    config_deinit(&c);
}

#ifdef DUN_KAFKA
static void a_list_closes_the_namespace_of_kafka_topics(void **state)
{
    (void)state;
    configure(
        "/",
        "kafka.brokers=k:9092 kafka.topics=t allow_wildcards=true subscribe_patterns=/t/{user}/#");
    assert_int_equal(c.fault_count, 0);
    assert_false(c.namespaces[config_namespace_place(&c, "/")].allow_subscribe_for_client);
    config_deinit(&c);
}

/* The reader of Kafka and its store learn of wildcards only when they start. */
static void a_reload_leaves_the_wildcards_of_a_topic_alone(void **state)
{
    static struct config used, merged;
    (void)state;
    configure("n", "kafka.brokers=k:9092 kafka_topic=t");
    used = c;
    configure("n", "kafka.brokers=k:9092 kafka_topic=t allow_wildcards=true");
    config_init(&merged);
    config_merge(&used, &c, true, &merged);
    config_finish(&merged);
    assert_int_equal(merged.fault_count, 0);
    assert_false(merged.namespaces[config_namespace_place(&merged, "n")].allow_wildcards);
    config_deinit(&used);
    config_deinit(&merged);
    config_deinit(&c);
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_tree_keeps_its_defaults_beside_last_values_and_conflation),
        cmocka_unit_test(each_default_can_be_overridden),
        cmocka_unit_test(a_mistake_gets_one_error_with_its_remedy),
        cmocka_unit_test(a_reload_replaces_the_lists_with_copies),
#ifdef DUN_KAFKA
        cmocka_unit_test(a_list_closes_the_namespace_of_kafka_topics),
        cmocka_unit_test(a_reload_leaves_the_wildcards_of_a_topic_alone),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
