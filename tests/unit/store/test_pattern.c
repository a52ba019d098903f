/* Claims of store/pattern.h. */
#include "tree_fixture.h"

static void a_name_is_a_channel_a_pattern_or_a_mistake(void **state)
{
    static const struct {
        const char *name;
        enum pattern_kind want;
    } t[] = {{"a/+", PATTERN_NONE},
             {"t:a/#", PATTERN_NONE},
             {"@t/#", PATTERN_NONE},
             {"$@t:#", PATTERN_NONE},
             {"@t:a//b/", PATTERN_NONE},
             {"@t#:a", PATTERN_NONE},
             {"@t:", PATTERN_EMPTY},
             {"@t:#", PATTERN_VALID},
             {"@t:/+/", PATTERN_VALID},
             {"@t:a+", PATTERN_MIXED_LEVEL},
             {"@t:a/#b", PATTERN_MIXED_LEVEL},
             {"@t:++", PATTERN_MIXED_LEVEL},
             {"@t:#/", PATTERN_HASH_NOT_LAST},
             {"@t:a/#/b", PATTERN_HASH_NOT_LAST},
             {"@t:+/+/+/+/+/+/+/+/#", PATTERN_VALID},
             {"@t:+/+/+/+/+/+/+/+/+", PATTERN_TOO_MANY_PLUSES},
             {"@t:///////////////////////////////#", PATTERN_VALID},
             {"@t:////////////////////////////////#", PATTERN_TOO_DEEP},
             {"@t:////////////////////////////////a", PATTERN_NONE}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        if (pattern_kind_of(dun_slice_str(t[i].name)) != t[i].want) fail_msg("%s", t[i].name);
        if (t[i].want > PATTERN_VALID) assert_true(pattern_mistake_text(t[i].want)[0] != '\0');
    }
}

static void wildcards_work_as_in_mqtt(void **state)
{
    static const struct {
        const char *outer, *inner;
        bool want;
    } t[] = {
        {"@t:a/+", "@t:a/b", true},    {"@t:a/+", "@t:a/", true},    {"@t:a/+", "@t:a", false},
        {"@t:a/+", "@t:a/b/c", false}, {"@t:a/#", "@t:a", true},     {"@t:a/#", "@t:a/b/c", true},
        {"@t:a/#", "@t:ab", false},    {"@t:+/+", "@t:/a", true},    {"@t:#", "@t:$s/a", false},
        {"@t:+/a", "@t:$s/a", false},  {"@t:$s/#", "@t:$s/a", true}, {"@t:a/+", "@t:a/$s", true},
        {"@t:#", "@u:a", false},       {"@t:#", "@tt:a", false},     {"@t:#", "a", false},
        {"t:#", "t:a", false},         {"t:a", "t:a", true},         {"@t:a/+", "@t:a/#", false},
        {"@t:a/#", "@t:a/+/#", true},  {"@t:a/b", "@t:a/+", false},  {"@t:a/+/#", "@t:a/#", false},
        {"@t:#", "@t:$s/#", false}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        if (fx_contains(t[i].outer, t[i].inner) != t[i].want)
            fail_msg("%s and %s", t[i].outer, t[i].inner);
}

/* Rights rest on this: a granted pattern never opens a channel that the grant does not match. */
static void a_contained_pattern_matches_no_other_channels(void **state)
{
    struct dun_prng p;
    uint32_t tried = 0;
    (void)state;
    dun_prng_seed(&p, 1);
    for (uint32_t i = 0; i < 20000; i++) {
        struct fx_name outer = fx_random_name(&p, "@t:", true);
        struct fx_name inner = fx_random_name(&p, "@t:", true);
        assert_true(fx_contains(inner.text, inner.text));
        for (uint32_t k = 0; k < 100 && fx_contains(outer.text, inner.text); k++) {
            struct fx_name channel = fx_random_name(&p, "@t:", false);
            if (!fx_contains(inner.text, channel.text)) continue;
            if (!fx_contains(outer.text, channel.text))
                fail_msg("%s, %s and %s", outer.text, inner.text, channel.text);
            tried++;
        }
    }
    assert_true(tried > 5000);
}

static void a_mark_sorts_after_all_below_its_parent(void **state)
{
    static const char *const names[] = {"@t:a",      "@t:a/",  "@t:a/b", "@t:a/b/c", "@t:a/b/#",
                                        "@t:a/\xff", "@t:a/#", "@t:a!",  "@t:\xff",  "@t:#"};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(names); i++)
        for (size_t k = 0; k < DUN_COUNT(names); k++) {
            int order = pattern_compare(dun_slice_str(names[i]), dun_slice_str(names[k]));
            assert_true((order < 0) == (i < k) && (order == 0) == (i == k));
        }
}

static void in_a_feed_only_a_whole_level_is_a_wildcard(void **state)
{
    static const struct {
        const char *name, *stem;
        enum pattern_kind want;
    } t[] = {{"k:a", "k:a", PATTERN_NONE},
             {"k:a+/b#", "k:a+/b#", PATTERN_NONE},
             {"#", "", PATTERN_NONE},
             {"$k:#", "$k:", PATTERN_NONE},
             {"/t/a:+", "/t/a:+", PATTERN_NONE},
             {"k:#", "k:", PATTERN_VALID},
             {"k:a+/+/b#", "k:a+/", PATTERN_VALID},
             {"/t/+/#", "/t/", PATTERN_VALID},
             {"k:#/a", "k:", PATTERN_HASH_NOT_LAST},
             {"k:+/+/+/+/+/+/+/+/+", "k:", PATTERN_TOO_MANY_PLUSES}};
    char name[PATTERN_IN_FEED_MAX + 1] = "k:+/";
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        if (pattern_kind_in_feed(dun_slice_str(t[i].name)) != t[i].want ||
            !dun_slice_is(pattern_stem(dun_slice_str(t[i].name)), t[i].stem))
            fail_msg("%s", t[i].name);
    memset(name + 4, 'a', sizeof name - 4);
    assert_int_equal(pattern_kind_in_feed(dun_slice(name, sizeof name - 1)), PATTERN_VALID);
    assert_int_equal(pattern_kind_in_feed(dun_slice(name, sizeof name)), PATTERN_TOO_LONG);
}

static void the_levels_of_a_feeds_channel_are_plain_text(void **state)
{
    static const struct {
        const char *pattern, *name;
        bool matches, contains;
    } t[] = {{"k:+", "k:$a", true, true},      {"k:+", "k:#", true, false},
             {"k:+", "k:+", true, true},       {"k:a/#", "k:a", true, true},
             {"k:a/+", "k:a", false, false},   {"k:a/+", "k:+/b", false, false},
             {"k:#", "kk:a", false, false},    {"/t/+", "/t/a:b", true, true},
             {"/t/+", "/t/a/b", false, false}, {"/t/#", "/tt/a", false, false},
             {"@t:+", "@t:$a", false, false}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct dun_slice pattern = dun_slice_str(t[i].pattern), name = dun_slice_str(t[i].name);
        if (pattern_matches(pattern, name) != t[i].matches ||
            pattern_contains_in_feed(pattern, name) != t[i].contains)
            fail_msg("%s and %s", t[i].pattern, t[i].name);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_name_is_a_channel_a_pattern_or_a_mistake),
        cmocka_unit_test(wildcards_work_as_in_mqtt),
        cmocka_unit_test(a_contained_pattern_matches_no_other_channels),
        cmocka_unit_test(a_mark_sorts_after_all_below_its_parent),
        cmocka_unit_test(in_a_feed_only_a_whole_level_is_a_wildcard),
        cmocka_unit_test(the_levels_of_a_feeds_channel_are_plain_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
