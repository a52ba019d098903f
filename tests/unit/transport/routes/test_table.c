/* Claims of transport/routes/table.h. */
#include "store/pattern.h"
#include "tests/unit/store/fixture.h"
#include "transport/routes/table.h"

#define S(text) dun_slice_str(text)

enum { LEVELS = 3, NAME_BYTES = 24, NAMES = 1024 };

struct names {
    char at[NAMES][NAME_BYTES];
    size_t count;
};

/* Lists the valid names of up to LEVELS levels, each of which is one of @levels. */
static void list_names(struct names *out, const char *const *levels, size_t count)
{
    for (size_t depth = 1, total = count; depth <= LEVELS; depth++, total *= count)
        for (size_t i = 0; i < total; i++) {
            char *name = out->at[out->count];
            int len = 0;
            for (size_t k = 0, rest = i; k < depth; k++, rest /= count)
                len += snprintf(name + len, (size_t)(NAME_BYTES - len), "%s%s",
                                k == 0 ? "@t:" : "/", levels[rest % count]);
            out->count += pattern_kind_of(S(name)) <= PATTERN_VALID;
        }
}

static void filters_overlap_if_some_channel_matches_both(void **state)
{
    static const char *const levels[] = {"a", "b", "$s", "", "+", "#"};
    static struct names channels, filters;
    (void)state;
    list_names(&channels, levels, DUN_COUNT(levels) - 2);
    /* Nobody can publish to the empty topic, but "+" and "/#" count as overlapping there. */
    memcpy(channels.at[channels.count++], "@t:", sizeof "@t:");
    list_names(&filters, levels, DUN_COUNT(levels));
    for (size_t i = 0; i < filters.count * filters.count; i++) {
        const char *a = filters.at[i / filters.count], *b = filters.at[i % filters.count];
        bool want = false;
        for (size_t k = 0; k < channels.count && !want; k++)
            want = pattern_contains(S(a), S(channels.at[k])) &&
                   pattern_contains(S(b), S(channels.at[k]));
        if (route_filters_overlap(S(a), S(b)) != want) fail_msg("%s and %s", a, b);
    }
}

static const struct route_table table = {
    .root = "@t:",
    .count = 3,
    .at = {{.name = "in", .filter = "@t:in/+", .imports = true},
           {.name = "out", .filter = "@t:out/#"},
           {.name = "gps", .filter = "@t:gps/+", .is_direct = true}}};

static void a_channel_finds_its_route(void **state)
{
    (void)state;
    assert_true(route_table_exports(&table, S("@t:out")));
    assert_true(route_table_exports(&table, S("@t:gps/1")));
    assert_false(route_table_exports(&table, S("@t:in/1")));
    assert_false(route_table_exports(NULL, S("@t:out")));
    assert_ptr_equal(route_table_find_direct(&table, S("@t:gps/+")), &table.at[2]);
    assert_null(route_table_find_direct(&table, S("@t:gps/#")));
    assert_null(route_table_find_direct(&table, S("@t:out")));
    assert_null(route_table_find_direct(NULL, S("@t:gps/1")));
}

static void the_hash_ignores_only_the_order(void **state)
{
    struct route_table other = table;
    (void)state;
    other.at[0] = table.at[2];
    other.at[2] = table.at[0];
    assert_int_equal(route_table_hash(&other), route_table_hash(&table));
    other.at[2].retains = true;
    assert_int_not_equal(route_table_hash(&other), route_table_hash(&table));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(filters_overlap_if_some_channel_matches_both),
        cmocka_unit_test(a_channel_finds_its_route),
        cmocka_unit_test(the_hash_ignores_only_the_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
