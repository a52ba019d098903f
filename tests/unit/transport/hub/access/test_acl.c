/* Claims of transport/hub/access/acl.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/assert.h"
#include "transport/hub/access/acl.h"
#include "transport/hub/options.h"

#include <stdio.h>

static struct dun_slice subscribe_acl(char out[128], const char *entries)
{
    return dun_slice(out, (size_t)snprintf(out, 128, "{\"subscribe\":[%s]}", entries));
}

static void one_entry_must_contain_the_request(void **state)
{
    static const struct {
        const char *entries, *request;
        bool want;
    } t[] = {
        {"\"@t:a/#\"", "@t:a", true},
        {"\"@t:a/#\"", "@t:a/+/b/#", true},
        {"\"@t:a/#\"", "@t:ab", false},
        {"\"@t:a/#\"", "@t:+/b", false},
        {"\"@t:a/+\"", "@t:a/+", true},
        {"\"@t:a/+\"", "@t:a/#", false},
        {"\"@t:a/+\"", "@t:a/b/c", false},
        {"\"@t:#\"", "@t:$SYS/a", false},
        {"\"@t:#\"", "@tt:a", false},
        {"\"@t:#\"", "@u:a", false},
        {"\"@t:x\",\"@t:a\\/\\u0023\"", "@t:a/b", true},
        {"\"@t:a\",\"@t:a/+/#\"", "@t:a/#", false}, /* together they would match the same */
        {"\"@t:#/a\"", "@t:b/a", false},            /* an entry with a mistake grants nothing */
        {"\"@t:a/{user}\"", "@t:a/anna", false},
        {"\"$orders\"", "$orders", true},
        {"\"chat:#\"", "chat:a", false}, /* outside a tree, an entry is only a name */
        {"\"#\"", "@t:a", false},
        {"", "@t:a", false},
    };
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        char text[128];
        struct dun_slice acl = subscribe_acl(text, t[i].entries);
        struct dun_slice request = dun_slice_str(t[i].request);
        if (acl_grants(acl, RIGHTS_SUBSCRIBE, request) != t[i].want) fail_msg("row %zu", i);
        assert_false(acl_grants(acl, RIGHTS_PUBLISH, request));
        assert_false(acl_grants(dun_slice("", 0), RIGHTS_SUBSCRIBE, request));
    }
}

static void a_new_acl_must_keep_every_subscription(void **state)
{
    static const struct {
        const char *before, *now;
        bool want;
    } t[] = {
        {.before = "\"k:eu/de/#\"", .now = "\"k:eu/#\"", .want = true},
        {.before = "\"k:eu/de\"", .now = "\"k:eu/+\"", .want = true},
        {.before = "\"k:eu/#\"", .now = "\"k:eu/+\"", .want = false},
        {.before = "\"k:eu/a#7\"", .now = "\"k:eu/#\"", .want = false},
        {.before = "\"plain:eu/de\"", .now = "\"plain:eu/#\"", .want = false},
        {"\"@t:a/+\",\"$b\"", "\"$b\",\"@t:a/+\"", true},
        {"\"@t:a/+\"", "\"@t:#\"", true},
        {"\"@t:#\"", "\"@t:a/+\"", false},
        {"\"@t:a/+\",\"$b\"", "\"@t:a/+\"", false},
        {"\"@t:#/a\"", "", true},
        {"", "\"a\"", true},
    };
    char before[128], now[128];
    (void)state;
    static const struct hub_namespace spaces[] = {{.store.name = "k", .allow_wildcards = true},
                                                  {.store.name = "plain"}};
    static const struct hub_options options = {.namespaces = spaces, .namespace_count = 2};
    static const struct hub hub = {.options = &options};
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        if (acl_keeps(&hub, subscribe_acl(now, t[i].now), subscribe_acl(before, t[i].before)) !=
            t[i].want)
            fail_msg("row %zu", i);
    assert_false(acl_keeps(&hub, dun_slice("", 0), subscribe_acl(before, "\"a\"")));
    assert_true(acl_keeps(&hub, dun_slice("", 0), dun_slice_str("{\"publish\":[\"a\"]}")));
}

static void a_user_id_never_widens_an_entry(void **state)
{
    static const struct {
        const char *entry, *user, *request;
        bool want;
    } t[] = {
        {"d/{user}/#", "anna", "@t:d/anna/+", true},
        {"d/{user}/#", "anna", "@t:d/berta/+", false},
        {"d/{user}/#", "anna", "@t:d/+/a", false},
        {"d/{user}/#", "+", "@t:d/anna/a", false},
        {"d/{user}", "#", "@t:d/anna", false},
        {"d/{user}/#", "anna/a", "@t:d/anna/a", false},
        {"{user}/#", "$SYS", "@t:$SYS/a", false},
        {"d/{user}/#", "", "@t:d//a", false},
        {"u-{user}/{user}", "a:b", "@t:u-a:b/a:b", true},
        {"all/#", "+", "@t:all/a", true},
        {"all/#", "", "@t:all/a", true},
    };
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct hub_namespace ns = {.subscribe_patterns = {2, {"other/{user}", t[i].entry}},
                                   .allow_subscribe_for_anonymous = true};
        struct dun_slice user = dun_slice_str(t[i].user), request = dun_slice_str(t[i].request);
        if (acl_namespace_grants_to(&ns, RIGHTS_SUBSCRIBE, user, dun_slice("", 0), request) !=
            t[i].want)
            fail_msg("row %zu", i);
        assert_false(acl_namespace_grants_to(&ns, RIGHTS_PUBLISH, user, dun_slice("", 0), request));
    }
}

static void an_anonymous_client_needs_the_option_for_its_right(void **state)
{
    const struct dun_slice nobody = dun_slice("", 0), channel = dun_slice_str("@t:a");
    (void)state;
    for (int i = 0; i < 4; i++) {
        struct hub_namespace ns = {.subscribe_patterns = {1, {"#"}},
                                   .publish_patterns = {1, {"#"}},
                                   .allow_subscribe_for_anonymous = (i & 1) != 0,
                                   .allow_publish_for_anonymous = (i & 2) != 0};
        assert_int_equal(
            acl_namespace_grants_to(&ns, RIGHTS_SUBSCRIBE, nobody, dun_slice("", 0), channel),
            (i & 1) != 0);
        assert_int_equal(
            acl_namespace_grants_to(&ns, RIGHTS_PUBLISH, nobody, dun_slice("", 0), channel),
            (i & 2) != 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_entry_must_contain_the_request),
        cmocka_unit_test(a_new_acl_must_keep_every_subscription),
        cmocka_unit_test(a_user_id_never_widens_an_entry),
        cmocka_unit_test(an_anonymous_client_needs_the_option_for_its_right),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
