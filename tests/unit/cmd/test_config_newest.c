/* Claims of cmd/dunlind/config/config_newest.c. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/assert.h"
#include "cmd/dunlind/config/config_merge.h"

#include <stdio.h>
#include <string.h>

static struct config c;

/* Finishes a configuration of "KEY=VALUE KEY=VALUE". A key without a dot is an option of the namespace p. */
static const struct hub_namespace *configure(const char *settings)
{
    const struct config_source source = {.from = dun_slice_str("--set")};
    char name[64], value[64], key[128];
    config_init(&c);
    config_set(&c, "name", "n1", source);
    for (int used = 0; sscanf(settings, " %63[^=]=%63s%n", name, value, &used) == 2;
         settings += used) {
        snprintf(key, sizeof key, "%s%s", strchr(name, '.') != NULL ? "" : "namespaces.p.", name);
        config_set(&c, key, value, source);
    }
    config_finish(&c);
    dun_buf_byte(&c.faults, 0);
    return &c.namespaces[config_namespace_place(&c, "p")];
}

static void one_option_is_enough(void **state)
{
    static const struct {
        const char *settings;
        uint64_t size, ttl_ms, conflation_ms;
    } t[] = {
        {"last_value=true", 100, 300000, 0},
        {"last_value=true last_value_ttl=10s", 100, 10000, 0},
        {"last_value=true history_size=5 history_ttl=1h last_value_ttl=1h", 5, 3600000, 0},
        {"conflation=slow", 1, 300000, HUB_CONFLATION_SLOW},
        {"conflation=10ms history_size=7", 7, 300000, 10},
        {"conflation=1m", 1, 300000, 60000},
        {"conflation=off", 0, 0, 0},
        {"history_size=5 history_ttl=1h", 5, 3600000, 0},
        {"history_size=5 history_ttl=1h allow_recovery=true", 5, 3600000, 0},
        {"conflation=false", 0, 0, 0},
#ifdef DUN_KAFKA
        {"kafka.brokers=k:9092 kafka_topic=t last_value=true", 1, 1ULL << 40, 0},
        {"kafka.brokers=k:9092 kafka_topic=t history_size=5 history_ttl=1h", 5, 3600000, 0},
#endif
    };
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        const struct hub_namespace *ns = configure(t[i].settings);
        assert_string_equal((const char *)c.faults.data, "");
        assert_int_equal(ns->store.history_size, t[i].size);
        assert_int_equal(ns->store.history_ttl_ms, t[i].ttl_ms);
        assert_int_equal(ns->conflation_ms, t[i].conflation_ms);
        assert_int_equal(ns->force_recovery, t[i].size != 0);
        assert_int_equal(ns->latest, ns->last_value);
        assert_int_equal(ns->store.announce_deletions, ns->last_value);
        config_deinit(&c);
    }
}

static void a_mistake_gets_one_error_with_its_remedy(void **state)
{
    static const char *const t[][2] = {
        {"conflation=true", "write off, slow, or an interval from 10ms to 1m"},
        {"conflation=1ms", "from 10ms to 1m"},
        {"conflation=2m", "from 10ms to 1m"},
        {"conflation=slow history_ttl=0", "conflation: namespace \"p\" keeps no history"},
        {"last_value=true history_size=0", "last_value: namespace \"p\" keeps no history"},
        {"conflation=slow allow_tags_filter=true", "remove one of the two"},
        {"conflation=3s history_ttl=1s", "raise history_ttl"},
        {"last_value_ttl=1h", "write last_value: true"},
        {"last_value=true last_value_ttl=1m history_ttl=1h", "lower history_ttl"},
        {"last_value=true store.state_memory=257MiB", "more than half of store.max_memory"},
#ifdef DUN_KAFKA
        {"kafka.brokers=k:9092 kafka_topic=t last_value=true last_value_ttl=1h",
         "as long as Kafka"},
        {"kafka.brokers=k:9092 kafka_topic=t kafka_direction=out last_value=true",
         "last_value: namespace"},
        {"kafka.brokers=k:9092 kafka_topic=t kafka_direction=out conflation=slow",
         "only writes to Kafka"},
#endif
    };
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        configure(t[i][0]);
        if (c.fault_count != 1 || strstr((const char *)c.faults.data, t[i][1]) == NULL)
            fail_msg("%s: %s", t[i][0], (const char *)c.faults.data);
        config_deinit(&c);
    }
}

static void a_reload_keeps_the_history_until_conflation_begins(void **state)
{
    static struct config used, merged;
    (void)state;
    configure("last_value=true");
    used = c;
    configure("last_value=true conflation=slow");
    config_init(&merged);
    config_merge(&used, &c, true, &merged);
    assert_int_equal(merged.namespaces[config_namespace_place(&merged, "p")].store.history_size,
                     100);
    config_deinit(&used);
    config_deinit(&merged);
    config_deinit(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_reload_keeps_the_history_until_conflation_begins),
        cmocka_unit_test(one_option_is_enough),
        cmocka_unit_test(a_mistake_gets_one_error_with_its_remedy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
