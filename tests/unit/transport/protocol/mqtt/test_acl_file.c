/* Claims of transport/protocol/mqtt/acl_file.h and acl_table.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/assert.h"
#include "base/buf.h"
#include "transport/protocol/mqtt/acl_file.h"

#include <stdio.h>

#define BOM "\xef\xbb\xbf"
#define SILENT MQTT_ACL_SILENT
#define GRANTS MQTT_ACL_GRANTS
#define DENIES MQTT_ACL_DENIES

/* Returns the first mistake. */
static const char *read_into(struct mqtt_acl *acl, struct dun_slice text)
{
    struct dun_slice user = dun_slice("", 0);
    const char *mistake = NULL;
    while (text.len != 0 && mistake == NULL)
        mistake = mqtt_acl_read_line(acl, dun_slice_take(&text, '\n'), &user);
    return mistake;
}

static struct mqtt_acl *table_of(const char *text)
{
    struct mqtt_acl *acl = mqtt_acl_create();
    assert_null(read_into(acl, dun_slice_str(text)));
    return acl;
}

static struct mqtt_acl_question question(const char *user, const char *client, const char *filter,
                                         enum mqtt_access access)
{
    return (struct mqtt_acl_question){dun_slice_str(user), dun_slice_str(client),
                                      dun_slice_str(filter), access};
}

static void rules_decide_as_in_mosquitto(void **state)
{
    static const struct {
        const char *file, *user, *client, *topic;
        enum mqtt_acl_verdict read, write;
    } t[] = {
        {"topic a", "", "c", "a", GRANTS, GRANTS},
        {"topic a", "u", "c", "a", SILENT, SILENT},
        {"topic read", "", "c", "read", GRANTS, GRANTS},
        {"# c\r\n\r\n user  u 1 \r\n  topic  read  a b \r", "u 1", "c", "a b", GRANTS, SILENT},
        {"user u\ntopic read a\nuser v\nuser u\ntopic write a", "u", "c", "a", GRANTS, GRANTS},
        {BOM "user v\r\n" BOM BOM "user u\r\n" BOM "topic a", "u", "c", "a", GRANTS, GRANTS},
        {"user v\n# the end" BOM "user u\ntopic deny a", "u", "c", "a", DENIES, DENIES},
        {"user u\ntopic a/#", "u", "c", "a", GRANTS, GRANTS},
        {"user u\ntopic a/#", "u", "c", "ab", SILENT, SILENT},
        {"user u\ntopic a/+", "u", "c", "a/", GRANTS, GRANTS},
        {"user u\ntopic a/+", "u", "c", "a", SILENT, SILENT},
        {"user u\ntopic a/+", "u", "c", "a/#", SILENT, SILENT},
        {"user u\ntopic #\ntopic +/a", "u", "c", "$x/a", SILENT, SILENT},
        {"user u\ntopic %u", "u", "c", "u", SILENT, SILENT},
        {"user u\ntopic #\ntopic deny a/+", "u", "c", "a/b", DENIES, DENIES},
        {"user u\ntopic deny a\npattern a", "u", "c", "a", DENIES, DENIES},
        {"pattern deny a\nuser u\ntopic read a", "u", "c", "a", GRANTS, DENIES},
        {"user v\npattern write x%u-%c/#", "u", "c", "xu-c/1", SILENT, GRANTS},
        {"pattern a/%u", "", "c", "a/", SILENT, SILENT},
        {"pattern a/%c", "", "c", "a/c", GRANTS, GRANTS},
        {"pattern a/%c", "u", "%u", "a/u", SILENT, SILENT},
        {"pattern a/%c", "u", "+", "a/b", SILENT, SILENT},
        {"pattern a/%u", "#", "c", "a/b", SILENT, SILENT},
        {"pattern a", "u", "c#", "a", SILENT, SILENT},
        {"pattern deny a", "u", "c#", "a", DENIES, DENIES},
        {"pattern a/%c", "u", "b/c", "a/b/c", SILENT, SILENT},
        {"pattern %c/#", "u", "$SYS", "$SYS/a", SILENT, SILENT},
        {"pattern #\npattern deny a/%c", "u", "b/c", "a/b/c", DENIES, DENIES},
    };
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct mqtt_acl *acl = table_of(t[i].file);
        struct mqtt_acl_question q = question(t[i].user, t[i].client, t[i].topic, MQTT_READ);
        enum mqtt_acl_verdict read = mqtt_acl_decide(acl, &q);
        q.access = MQTT_WRITE;
        if (read != t[i].read || mqtt_acl_decide(acl, &q) != t[i].write)
            fail_msg("row %zu: %s", i, t[i].file);
        mqtt_acl_destroy(acl);
    }
}

static void a_bad_line_has_a_remedy(void **state)
{
    static const char *const t[][2] = {{"topics a", "begin the line"},
                                       {"topic\tread a", "begin the line"},
                                       {"topic", "write the topic"},
                                       {"topic deny\ta", "without tabs"},
                                       {"topic deny caf\xe9", "UTF-8"},
                                       {"topic a b", "write read, write"},
                                       {"topic read a/#/b", "must be the last"},
                                       {"pattern read %c+", "fill a level"},
                                       {"topic read a # note", "line of its own"},
                                       {"topic deny \"a/b\"", "can match nothing"},
                                       {"pattern deny a/%u // note", "can match nothing"},
                                       {"topic deny\u00a0s", "can match nothing"},
                                       {"topic read a" BOM "user u", "byte order mark"},
                                       {"user ", "write user NAME"}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct mqtt_acl *acl = mqtt_acl_create();
        const char *mistake = read_into(acl, dun_slice_str(t[i][0]));
        if (mistake == NULL || strstr(mistake, t[i][1]) == NULL) fail_msg("%s", t[i][0]);
        assert_true(mqtt_acl_is_empty(acl));
        mqtt_acl_destroy(acl);
    }
}

static void a_line_that_misses_its_aim_is_doubted(void **state)
{
    static const char *const doubted[][2] = {{"topic deny s/%u/key", "with pattern"},
                                             {"topic deny \r", "taken for the topic"},
                                             {"user a # staff", "a line of its own"},
                                             {"topic read\xc2\xa0s", "no-break"},
                                             {"pattern read a/{client}", "write %u and %c"}};
    static const char *const plain[] = {"",          "# topic %u",      "user a#b",
                                        "user deny", "topic deny read", "pattern %c/#"};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(doubted); i++) {
        const char *doubt = mqtt_acl_doubt_line(dun_slice_str(doubted[i][0]));
        if (doubt == NULL || strstr(doubt, doubted[i][1]) == NULL) fail_msg("%s", doubted[i][0]);
    }
    for (size_t i = 0; i < DUN_COUNT(plain); i++)
        assert_null(mqtt_acl_doubt_line(dun_slice_str(plain[i])));
}

static void a_flaw_is_told_from_an_unusual_name(void **state)
{
    static const char *const flawed[][2] = {{"a ", "blank"},
                                            {" a", "blank"},
                                            {"a\u00a0", "invisible"},
                                            {"a/\u200b/#", "invisible"},
                                            {"a\u00adb", "invisible"},
                                            {"\u00e9\u200d", "invisible"},
                                            {"\u5ba4\u3000", "invisible"},
                                            {"a\ufe0f", "invisible"},
                                            {BOM "a", "invisible"},
                                            {"'a/b'", "quotes"},
                                            {"`a`", "quotes"},
                                            {"\u201ca\u201d", "quotes"},
                                            {"a/\"b c\"/#", "quotes"},
                                            {"a/'%u'/#", "quotes"},
                                            {"\"a", "quotes"},
                                            {"a\"", "quotes"},
                                            {"a #note", "comment"},
                                            {"a ; note", "comment"},
                                            {"a /* note */", "comment"}};
    static const char *const meant[] = {"",
                                        "living room/+",
                                        "k\u00fcche/#",
                                        "ann's/kids'",
                                        "'s-Hertogenbosch/ann's desk",
                                        "tv/55\"",
                                        "the \"big\"",
                                        "Sensor #7",
                                        "a//b;c",
                                        "\u5c45\u9593\u3000\u5357",
                                        "\u0645\u06cc\u200c\u0631",
                                        "\u2764\ufe0f\u200d\U0001f525/#"};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(flawed); i++) {
        const char *flaw = mqtt_acl_find_flaw(dun_slice_str(flawed[i][0]));
        if (flaw == NULL || strstr(flaw, flawed[i][1]) == NULL) fail_msg("%s", flawed[i][0]);
    }
    for (size_t i = 0; i < DUN_COUNT(meant); i++)
        if (mqtt_acl_find_flaw(dun_slice_str(meant[i])) != NULL) fail_msg("%s", meant[i]);
}

static void a_rule_with_the_client_id_matters_only_where_it_overlaps(void **state)
{
    static const struct {
        const char *file, *client, *filter;
        enum mqtt_access access;
        bool depends;
    } t[] = {{"pattern read a/%c/x", "c", "a/#", MQTT_READ, true},
             {"pattern read a/%c/x", "c", "+/other/x", MQTT_READ, true},
             {"pattern read a/%c/x", "c", "a/+/y", MQTT_READ, false},
             {"pattern read a/%c/x", "c", "a/+", MQTT_READ, false},
             {"pattern read a/%c/x", "c", "#", MQTT_DENY, false},
             {"pattern write a/%c", "c", "#", MQTT_READ, false},
             {"pattern read a/%u", "c", "#", MQTT_READ, false},
             {"pattern read a/%u", "c+", "#", MQTT_READ, true},
             {"user u\ntopic read a/#\npattern deny a/%c/x", "c", "a/#", MQTT_DENY, false},
             {"user u\ntopic read a/+\npattern deny a/%c/x", "c", "a/#", MQTT_DENY, true},
             {"user u\ntopic write a/#\npattern deny a/%c/x", "c", "a/#", MQTT_DENY, true},
             {"pattern deny a/%c/x", "c/d", "a/+/+/x", MQTT_DENY, true}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct mqtt_acl *acl = table_of(t[i].file);
        const struct mqtt_acl_question q = question("u", t[i].client, t[i].filter, t[i].access);
        if (mqtt_acl_depends_on_client(acl, &q) != t[i].depends) fail_msg("row %zu", i);
        mqtt_acl_destroy(acl);
    }
}

static void a_fleet_has_its_own_rules_and_each_list_is_bounded(void **state)
{
    enum { USERS = 50000 };
    struct mqtt_acl *acl = mqtt_acl_create();
    struct dun_buf text = {0};
    char name[16];
    (void)state;
    for (int i = 0; i < USERS; i++)
        dun_buf_printf(&text, "user d%d\ntopic write d%d/#\n", i, i);
    for (int i = 1; i < MQTT_ACL_RULES_MAX; i++)
        dun_buf_printf(&text, "topic read t%d\n", i);
    assert_null(read_into(acl, dun_buf_view(&text)));
    for (int i = 0; i < USERS; i++) {
        (void)snprintf(name, sizeof name, "d%d", i);
        struct mqtt_acl_question q = question(name, "c", name, MQTT_WRITE);
        assert_int_equal(mqtt_acl_decide(acl, &q), GRANTS);
        q.filter = dun_slice_str("d7");
        assert_int_equal(mqtt_acl_decide(acl, &q), i == 7 ? GRANTS : SILENT);
    }
    assert_non_null(strstr(read_into(acl, dun_slice_str("user d49999\ntopic a")), "10,000"));
    dun_buf_deinit(&text);
    mqtt_acl_destroy(acl);
}

static void tables_differ_by_any_rule(void **state)
{
    static const char *const t[] = {"pattern p\n# same\nuser u\ntopic a", "user u\ntopic a",
                                    "pattern p\nuser v\ntopic a", "pattern p\nuser u\ntopic read a",
                                    "pattern p\ntopic a\nuser u\ntopic a"};
    struct mqtt_acl *acl = table_of("user u\ntopic a\npattern p");
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct mqtt_acl *other = table_of(t[i]);
        assert_int_equal(mqtt_acl_equal(acl, other), i == 0);
        mqtt_acl_destroy(other);
    }
    assert_false(mqtt_acl_equal(acl, NULL));
    mqtt_acl_destroy(acl);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rules_decide_as_in_mosquitto),
        cmocka_unit_test(a_bad_line_has_a_remedy),
        cmocka_unit_test(a_line_that_misses_its_aim_is_doubted),
        cmocka_unit_test(a_flaw_is_told_from_an_unusual_name),
        cmocka_unit_test(a_rule_with_the_client_id_matters_only_where_it_overlaps),
        cmocka_unit_test(a_fleet_has_its_own_rules_and_each_list_is_bounded),
        cmocka_unit_test(tables_differ_by_any_rule),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
