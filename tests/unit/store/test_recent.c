/* Claims of store/recent.h. */
#include "fixture.h"

#include "store/internal_channels.h"
#include "store/pattern/part.h"
#include "store/recent.h"

static struct store_recent list;

static void list_all(const struct store *s)
{
    list = (struct store_recent){0};
    for (uint32_t group = 0; group < fx_config().group_count; group++)
        store_recent_add(s, group, &list);
}

/* Channel i gets one message at the time @first_ms + i. */
static void publish_many(struct store *s, const char *prefix, uint32_t count, uint64_t first_ms)
{
    char name[32];
    for (uint32_t i = 0; i < count; i++) {
        (void)snprintf(name, sizeof name, "%s%u", prefix, i);
        fx_publish(s, i % 4, first_ms + i, name, "1");
    }
}

static bool row_is(uint32_t i, const char *name)
{
    return dun_slice_is(dun_slice(list.rows[i].name, list.rows[i].name_len), name);
}

static void only_channels_of_the_application_with_history_are_listed(void **state)
{
    (void)state;
    struct store *s = fx_store();
    fx_publish(s, 0, 1000, "a", "1");
    fx_publish(s, 1, 2000, "b", "1");
    fx_publish(s, 0, 3000, "a", "2");
    fx_publish(s, 0, 4000, "none:c", "1");
    fx_publish(s, 0, 4000, STORE_GENERATION_PREFIX "topic", "0");
    list_all(s);
    assert_int_equal(list.count, 2);
    assert_false(list.cut);
    assert_true(row_is(0, "a") && row_is(1, "b"));
    assert_int_equal(list.rows[0].messages, 2);
    assert_int_equal(list.rows[0].time_ms, 3000);
    store_destroy(s);
}

static void the_parts_of_a_pattern_are_not_listed(void **state)
{
    (void)state;
    struct store_config c = fx_config();
    const struct store_namespace namespaces[] = {fx_namespaces[0], part_namespace};
    c.namespaces = namespaces;
    c.namespace_count = DUN_COUNT(namespaces);
    c.feed_count = 1;
    struct store *s = fx_create(&c);
    assert_int_equal(fx_ingest(s, c.group_count, "a", 77, 0, 1, 1000), DUN_OK);
    assert_int_equal(fx_ingest(s, c.group_count, "+:h00k:#", 77, 0, 2, 1000), DUN_OK);
    list = (struct store_recent){0};
    store_recent_add(s, c.group_count, &list);
    assert_int_equal(list.count, 1);
    assert_true(row_is(0, "a"));
    assert_false(list.cut);
    store_destroy(s);
}

static void a_full_list_keeps_the_newest_of_all_groups(void **state)
{
    (void)state;
    struct store *s = fx_store();
    publish_many(s, "c", STORE_RECENT_MAX, 1000);
    list_all(s);
    assert_false(list.cut);
    publish_many(s, "d", 5000, 2000);
    list_all(s);
    assert_true(list.cut);
    assert_int_equal(list.count, STORE_RECENT_MAX);
    for (uint32_t i = 0; i < list.count; i++)
        assert_int_equal(list.rows[i].time_ms, 6999 - i);
    assert_true(row_is(0, "d4999"));
    store_destroy(s);
}

static void the_search_behind_channels_without_history_is_bounded(void **state)
{
    (void)state;
    struct store *s = fx_store();
    publish_many(s, "none:", 4 * STORE_RECENT_VISITS_MAX + 4, 1000);
    list_all(s);
    assert_false(list.cut);
    fx_publish(s, 0, 5000, "old", "1");
    publish_many(s, "none:", 4 * STORE_RECENT_VISITS_MAX, 6000);
    list_all(s);
    assert_int_equal(list.count, 0);
    assert_true(list.cut);
    store_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_channels_of_the_application_with_history_are_listed),
        cmocka_unit_test(the_parts_of_a_pattern_are_not_listed),
        cmocka_unit_test(a_full_list_keeps_the_newest_of_all_groups),
        cmocka_unit_test(the_search_behind_channels_without_history_is_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
