/* Claims of transport/routes/template.h. */
#include "tests/unit/store/fixture.h"
#include "transport/routes/template.h"

#define S(text) dun_slice_str(text)

static void a_key_has_only_its_own_placeholders_and_levels(void **state)
{
    static const char *const good[] = {"", "{level:3}", "{user}/{client}", "{{{topic}}}", "}}"};
    static const char *const bad[] = {
        "{",       "}",        "{}",        "{key}",     "{header:a}",
        "{level}", "{level:}", "{level:0}", "{level:4}", "{level:-1}",
        "{user:}", "{User}",   "{topic",    "{topic}}",  "{level:18446744073709551617}"};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(good); i++)
        if (template_key_mistake(S(good[i]), S("a/+/c")) != NULL) fail_msg("%s", good[i]);
    for (size_t i = 0; i < DUN_COUNT(bad); i++)
        if (template_key_mistake(S(bad[i]), S("a/+/c")) == NULL) fail_msg("%s", bad[i]);
    assert_null(template_key_mistake(S("{level:9}"), S("a/#")));
}

static void a_topic_begins_with_a_fixed_level_and_has_no_wildcard(void **state)
{
    static const char *const bad[] = {"",       "{key}",        "a{key}/b",   "a/+",
                                      "a/#",    "a/{user}",     "a/{header}", "a/{header:}",
                                      "a/{key", "$share/{key}", "a/\x01",     "a/\xff"};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(bad); i++)
        if (template_to_mistake(S(bad[i])) == NULL) fail_msg("%s", bad[i]);
}

static void a_level_with_a_placeholder_becomes_a_wildcard(void **state)
{
    static const char *const t[][2] = {{"a", "@t:a"},
                                       {"cars/{key}/command", "@t:cars/+/command"},
                                       {"a/x{key}y{topic}z/b", "@t:a/+/b"},
                                       {"a/{header:x/y}/{key}", "@t:a/+/+"},
                                       {"{{a}}//{key}/", "@t:{a}//+/"}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct dun_buf filter = {0};
        assert_null(template_to_mistake(S(t[i][0])));
        dun_buf_str(&filter, "@t:");
        template_write_filter(&filter, S(t[i][0]));
        if (!dun_slice_is(dun_buf_view(&filter), t[i][1])) fail_msg("%s", t[i][0]);
        dun_buf_deinit(&filter);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_has_only_its_own_placeholders_and_levels),
        cmocka_unit_test(a_topic_begins_with_a_fixed_level_and_has_no_wildcard),
        cmocka_unit_test(a_level_with_a_placeholder_becomes_a_wildcard),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
