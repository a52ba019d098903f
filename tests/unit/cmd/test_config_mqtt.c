/* Claims of cmd/dunlind/config/config_mqtt.c and config_users.c, and of the table that they build. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/assert.h"
#include "cmd/dunlind/config/config_check.h"
#include "cmd/dunlind/config/config_merge.h"
#include "cmd/dunlind/config/config_mqtt.h"
#include "cmd/dunlind/config/config_secret.h"
#include "transport/loop/settings.h"
#include "transport/protocol/mqtt/users.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* mosquitto_passwd made this of "hunter2". */
#define HASH                             \
    "$7$101$8kRnNOzMhe8zM++X$9GQbX9OBf+" \
    "83mdj2U0XGjSoUfD1X5FfHL40AzSosREiwiyxaMaNM7lQHw10fCkmASPVgYipi+K2N6fOiI91tzg=="
#define TREE(options) "namespaces: [{name: '@m', " options "}]\n"
#define MQTT(keys) TREE("") "mqtt: {namespace: '@m', " keys "}\n"
#define USERS(users) MQTT("users: {" users "}")

static struct config c, next, merged;
static char folder[] = "/tmp/dunlin-mqtt-XXXXXX";
static char *const no_variables[] = {NULL};

static void write_file(const char *name, const char *text)
{
    FILE *f = fopen(name, "we");
    assert_non_null(f);
    assert_true(fputs(text, f) >= 0);
    assert_int_equal(fclose(f), 0);
}

/* Returns the errors. */
static const char *configure(struct config *out, const char *yaml, char *const *variables)
{
    write_file("dunlin.yaml", yaml);
    config_init(out);
    config_set(out, "name", "n1", (struct config_source){.from = dun_slice_str("--name")});
    config_read_file(out, "dunlin.yaml", variables);
    config_read_environment(out, variables);
    config_read_secrets(out);
    config_read_users(out, variables);
    config_check(out);
    dun_buf_byte(&out->faults, 0);
    return (const char *)out->faults.data;
}

static enum mqtt_user_verdict verdict_of(const struct mqtt_users *users, const char *name,
                                         const char *password)
{
    return mqtt_users_check(users, dun_slice_str(name), dun_slice_str(password));
}

static bool list_grant(void *out, struct dun_slice filter)
{
    dun_buf_printf(out, "%.*s;", (int)filter.len, (const char *)filter.data);
    return false;
}

/* @grants: the filters that the client "id" may read, a |, and those that it may write. */
static void expect_login(const char *name, const char *password, const char *grants)
{
    const struct mqtt_users *users = config_mqtt(&c).users;
    struct mqtt_acl_question q = {.user = dun_slice_str(name), .client = dun_slice_str("id")};
    struct dun_buf found = {0};
    for (q.access = MQTT_READ; q.access <= MQTT_WRITE; q.access++) {
        assert_false(mqtt_acl_find_grant(mqtt_users_rules(users).listed, &q, list_grant, &found));
        dun_buf_byte(&found, q.access == MQTT_READ ? '|' : 0);
    }
    assert_string_equal((const char *)found.data, grants);
    dun_buf_deinit(&found);
    assert_int_equal(verdict_of(users, name, password), MQTT_USER_GRANTED);
    assert_int_equal(verdict_of(users, name, "other"), MQTT_USER_WRONG_PASSWORD);
}

static void only_mqtt_raises_the_defaults(void **state)
{
    static const struct {
        const char *yaml, *listen;
        uint32_t message_size, new_channels, expiry_s;
    } t[] = {
        {TREE(""), NULL, 64 << 10, 0, 604800},
        {MQTT(""), ":1883", 1 << 20, 1000000, 604800},
        {TREE("new_channels_per_minute: 5, publish_patterns: ['{user}/{client}']") "store: "
                                                                                   "{max_message_"
                                                                                   "size: 64KiB}\n"
                                                                                   "mqtt: "
                                                                                   "{namespace: "
                                                                                   "'@m', listen: "
                                                                                   "none, "
                                                                                   "session_expiry_"
                                                                                   "max: 1h}",
         NULL, 64 << 10, 5, 3600}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        assert_string_equal(configure(&c, t[i].yaml, no_variables), "");
        if (t[i].listen == NULL)
            assert_null(config_mqtt_listen(&c));
        else
            assert_string_equal(config_mqtt_listen(&c), t[i].listen);
        assert_int_equal(c.max_message_size, t[i].message_size);
        assert_int_equal(c.namespaces[0].new_channels, t[i].new_channels);
        assert_int_equal(config_mqtt(&c).session_expiry_max_s, t[i].expiry_s);
        config_deinit(&c);
    }
}

static void a_mistake_gets_one_error_without_the_password(void **state)
{
    static const char *const t[][2] = {
        {"mqtt: {listen: ':1883'}", "mqtt.listen: MQTT is off; set mqtt.namespace"},
        {"mqtt: {users: {a: {password: hunter2}}}", "mqtt.users: MQTT is off"},
        {"mqtt: {require_certificate: true, drop_refused: true, will_grace: 0}",
         "mqtt.require_certificate: MQTT is off"},
        {"mqtt: {drop_refused: false, will_grace: 1s}", "mqtt.will_grace: MQTT is off"},
        {"mqtt: {namespace: m, users: {a: {password: hunter2}}}", "is no tree"},
        {"mqtt: {namespace: '@m'}", "write namespaces: [{name: \"@m\"}]"},
        {TREE("conflation: slow") "mqtt: {namespace: '@m'}", "may not skip messages"},
        {TREE("publish_proxy_enabled: true") "mqtt: {namespace: '@m'}\n"
                                             "backend: {publish_url: 'http://127.0.0.1:1/'}",
         "rights come from the login"},
        {TREE("publish_patterns: ['{client}']"), "the only placeholder is {user}"},
        {MQTT("listen: ':8000'"), "mqtt.listen: :8000 is the port of client.listen too"},
        {MQTT("proxy_protocol: ':1883'"), "is the port of mqtt.listen too"},
        {MQTT("tls_listen: ':8883'"), "set client.tls.cert"},
        {"listener: 1883", "docs/build/mqtt.md#coming-from-mosquitto"},
        {MQTT("cafile: ca.pem"), "docs/build/mqtt.md#coming-from-mosquitto"},
        {MQTT("listener: 1883"), "did you mean mqtt: {listen: ...}"},
        {"api: {keyfile: a}", "did you mean api: {key_file: ...}"},
        {MQTT("users: [hunter2]"), "is no map"},
        {MQTT("users_file: /no/such"), "cannot read /no/such"},
        {MQTT("password_file: plain"), "plain:2: mqtt.users.a: this password is no hash"},
        {MQTT("password_file: word"), "word:1: this line has no colon"},
        {MQTT("password_file: hashes, users: {a: {password: hunter2}}"),
         "has a password in dunlin.yaml:2"},
        {USERS("a: hunter2"), "write each user as"},
        {USERS("'': {password: hunter2}"), "is no user name"},
        {USERS("\"a\\n\": {password: hunter2}"), "is no user name"},
        {USERS("a: {}"), "mqtt.users.a: has no password"},
        {USERS("a: {disabled: hunter2}"), "mqtt.users.a.disabled: write true or false"},
        {MQTT("require_certificate: true"), "no client could log in; set mqtt.client_ca"},
        {MQTT("acl_file: /no/such"), "mqtt.acl_file: cannot read /no/such"},
        {MQTT("acl_file: plain"), "plain:2: mqtt.acl_file: begin the line with"},
        {USERS("a: {password: x, acl: {deny: ['#/a']}}"), "acl.deny: \"#/a\": # may only"},
        {USERS("a: {password: x, acl: {deny: [\"a\\tb\"]}}"), "without tabs"},
        {USERS("a: {password: x, acl: {deny: [a,\n 'b ']}}"),
         "dunlin.yaml:3: mqtt.users.a.acl.deny: \"b \" can match nothing"},
        {MQTT("acl_file: quoted"),
         "quoted:2: mqtt.acl_file: the denial in line 4 applies to nobody"},
        {USERS("a: {password: ''}"), "is empty"},
        {USERS("a: {password: '{{ hunter2 }}'}"), "unrendered template"},
        {USERS("a: {password: x, hunter2}"), "a value with a comma in quotes"},
        {USERS("a: {password: x, hunter2: y}"), "has an unknown key"},
        {USERS("a: {password: x}, a: {password: hunter2}"), "is in dunlin.yaml:2 already"},
        {USERS("a: {password: hunter2, password_file: word}"), "has a password in"},
        {USERS("a: {password_hash: hunter2}"), "is no hash"},
        {USERS("a: {password_file: /no/such}"), "mqtt.users.a.password_file: cannot read"},
        {USERS("a: {password: x, acl: [a]}"), "write acl: {subscribe:"},
        {USERS("a: {password: x, acl: {read: [a]}}"), "write acl: {subscribe:"},
        {USERS("a: {password: x, acl: {publish: a}}"), "is a list"},
        {USERS("a: {password: x, acl: {publish: ['#/a']}}"), "only be the last level"},
        {USERS("a: {password: x, acl: {publish: ['@m:a']}}"), "leave out the namespace"},
        {USERS("a: {password: x, acl: {publish: ['{id}']}}"), "are {user} and {client}"},
        {USERS("a: {password: x, acl: {subscribe: [$share/g/a]}}"), "leave out $share"},
        {USERS("a: {password: x, acl: {publish: ['a/%c/#']}}"), "write {client}"},
        {USERS("a: {password: x, acl: {publish: ['%u']}}"), "{user} for its %u"},
        {MQTT("events_topic: '@m:events'"), "leave out the namespace"},
    };
    (void)state;
    write_file("plain", "# users\na:hunter2\n");
    write_file("quoted", "user 'a'\nuser 'b'\npattern deny a\ntopic deny b\ntopic deny c\n");
    write_file("word", "hunter2\n");
    write_file("hashes", "a:" HASH "\n");
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        const char *errors = configure(&c, t[i][0], no_variables);
        if (c.fault_count != 1 || strstr(errors, t[i][1]) == NULL ||
            strstr(errors, "hunter2") != NULL)
            fail_msg("%s\n%s", t[i][0], errors);
        config_deinit(&c);
    }
}

static void a_likely_mistake_gets_one_warning_without_the_hash(void **state)
{
    static const char *const t[][2] = {
        {MQTT("users_file: users"), "mqtt.users_file: users has no user"},
        {MQTT("users: {a: {password: x}}, password_file: plain"), "plain has no user"},
        {MQTT("acl_file: plain"), "mqtt.acl_file: plain has no rule"},
        {MQTT("password_file: hashes"), "its users may neither publish nor subscribe"},
        {MQTT("acl_file: cut"), "cut:1: mqtt.acl_file: this word is taken for the topic"},
        {USERS("a: {password: '" HASH "'}, b: {password: '" HASH "'}"), "looks like a hash"},
        {USERS("a: {password_file: hashes}"), "mqtt.users.a: this password looks like a hash"},
        {TREE("allow_publish_for_client: true") "mqtt: {namespace: '@m', acl_file: word}",
         "also allows what"},
        {TREE("allow_publish_for_client: true") "mqtt: {namespace: '@m', users: {"
                                                "a: {password: x, acl: {publish: []}}, "
                                                "b: {password: x, acl: {publish: [b]}}}}",
         "a.acl.publish restricts nothing"}};
    (void)state;
    write_file("users", "{}\n");
    write_file("plain", "\xef\xbb\xbf# nobody\r\n");
    write_file("hashes", "a:" HASH "\n");
    write_file("word", "topic a\n");
    write_file("cut", "topic deny");
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        assert_string_equal(configure(&c, t[i][0], no_variables), "");
        dun_buf_byte(&c.warnings, 0);
        const char *all = (const char *)c.warnings.data, *found = strstr(all, t[i][1]);
        if (found == NULL || strstr(found + 1, t[i][1]) != NULL || strstr(all, "$7$") != NULL)
            fail_msg("%s\n%s", t[i][0], all);
        config_deinit(&c);
    }
}

static void joined_password_files_lose_no_user(void **state)
{
#define BOM "\xef\xbb\xbf"
    (void)state;
    write_file("hashes", BOM "a:" HASH "\r\n" BOM "b:" HASH BOM "c:" HASH "\n# end" BOM "d:" HASH);
    assert_string_equal(configure(&c, MQTT("password_file: hashes"), no_variables), "");
    for (char name[] = "a"; name[0] <= 'd'; name[0]++)
        assert_int_equal(verdict_of(c.mqtt.users.table, name, "hunter2"), MQTT_USER_GRANTED);
    config_deinit(&c);
}

static void users_come_from_every_source_and_are_not_printed(void **state)
{
    char *const variables[] = {(char[]){"SECRET=hunter2"}, (char[]){"DUNLIN_MQTT_USERS_FILE=users"},
                               (char[]){"DUNLIN_MQTT_USERS_LATE_PASSWORD_FILE=word"},
                               (char[]){"DUNLIN_MQTT_USERS_LATE_ACL_PUBLISH=a, b"}, NULL};
    struct dun_buf printed = {0};
    (void)state;
    write_file("word", "hunter2\n");
    write_file("hashes", "# users\r\n\r\nold:" HASH "\r\n");
    write_file("users",
               "one: &one {password: '${SECRET}'}\ntwo: {<<: *one, acl: {publish: [x]}}\n");
    const char *yaml = MQTT("password_file: hashes, users: {"
                            "'Ann B.acl': {password: hunter2, acl: {subscribe: ['#', '/\"'], "
                            "publish: ['{user}/{client}/+']}}, "
                            "filed: {password_file: word}, hashed: {password_hash: '" HASH "'}, "
                            "old: {acl: {subscribe: [a]}}, late: {password: other}}");
    assert_string_equal(configure(&c, yaml, variables), "");
    expect_login("Ann B.acl", "hunter2", "#;/\";|Ann B.acl/id/+;");
    expect_login("filed", "hunter2", "|");
    expect_login("hashed", "hunter2", "|");
    expect_login("old", "hunter2", "a;|");
    expect_login("late", "hunter2", "|a;b;");
    expect_login("one", "hunter2", "|");
    expect_login("two", "hunter2", "|x;");
    assert_int_equal(verdict_of(c.mqtt.users.table, "One", "hunter2"), MQTT_USER_UNKNOWN);
    assert_int_equal(verdict_of(NULL, "one", "hunter2"), MQTT_USER_UNKNOWN);
    config_print(&c, &printed);
    dun_buf_byte(&printed, 0);
    assert_non_null(strstr((const char *)printed.data, "# users: hidden"));
    assert_null(strstr((const char *)printed.data, "hunter2"));
    assert_null(strstr((const char *)printed.data, "$7$"));
    dun_buf_deinit(&printed);
    config_deinit(&c);
}

static void a_fleet_exceeds_the_limits_of_the_main_file(void **state)
{
    uint32_t count = getenv("DUN_TEST_FULL") != NULL ? 100000 : 4000;
    struct dun_buf text = {0};
    char name[32], acl[64];
    (void)state;
    for (uint32_t i = 0; i < count; i++)
        dun_buf_printf(&text, "d%u: {password: d%u, acl: {publish: [d%u]}}\n", i, i, i);
    dun_buf_byte(&text, 0);
    write_file("users", (const char *)text.data);
    dun_buf_deinit(&text);
    assert_string_equal(configure(&c, MQTT("users_file: users"), no_variables), "");
    assert_int_equal(mqtt_users_count(c.mqtt.users.table), count);
    for (uint32_t i = 0; i < count; i++) {
        (void)snprintf(name, sizeof name, "d%u", i);
        (void)snprintf(acl, sizeof acl, "|d%u;", i);
        expect_login(name, name, acl);
    }
    config_deinit(&c);
}

/* Returns what the workers get, after all configurations are gone. */
static struct loop_settings *reload_with(const char *yaml)
{
    assert_string_equal(configure(&c, USERS("a: {password: old}"), no_variables), "");
    assert_string_equal(configure(&next, yaml, no_variables), "");
    config_init(&merged);
    config_merge(&c, &next, true, &merged);
    config_check(&merged);
    assert_int_equal(merged.fault_count, 0);
    const struct hub_options running = {.api_key = "", .namespaces = c.namespaces};
    struct hub_options wanted = running;
    wanted.mqtt = config_mqtt(&merged);
    struct loop_settings *settings = settings_create(&running, &wanted);
    config_deinit(&c);
    config_deinit(&next);
    config_deinit(&merged);
    return settings;
}

static void a_reload_applies_the_users_of_the_same_namespace(void **state)
{
    static const char *const t[][2] = {
        {USERS("a: {password: new}"), "new"},
        {"namespaces: [{name: '@n'}]\nmqtt: {namespace: '@n', users: {a: {password: new}}}", "old"},
        {TREE(""), "old"}};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct loop_settings *settings = reload_with(t[i][0]);
        assert_int_equal(verdict_of(settings->options.mqtt.users, "a", t[i][1]), MQTT_USER_GRANTED);
        settings_unref(settings);
    }
}

static void tables_differ_by_name_password_and_acl(void **state)
{
    static const char *const t[] = {
        USERS("b: {password: y}, a: {password: x}"),
        USERS("a: {password: x}"),
        USERS("a: {password: x}, c: {password: y}"),
        USERS("a: {password: x}, b: {password: z}"),
        USERS("a: {password: x}, b: {password: y, disabled: true}"),
        USERS("a: {password: x}, b: {password: y, acl: {deny: [a]}}"),
        USERS("a: {password: x}, b: {password: y, acl: {publish: [a]}}")};
    (void)state;
    assert_string_equal(configure(&c, USERS("a: {password: x}, b: {password: y}"), no_variables),
                        "");
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        assert_string_equal(configure(&next, t[i], no_variables), "");
        assert_int_equal(mqtt_users_equal(c.mqtt.users.table, next.mqtt.users.table), i == 0);
        config_deinit(&next);
    }
    config_deinit(&c);
}

static int enter_folder(void **state)
{
    (void)state;
    umask(077);
    return sodium_init() >= 0 && mkdtemp(folder) != NULL ? chdir(folder) : -1;
}

static int remove_folder(void **state)
{
    static const char *const files[] = {"dunlin.yaml", "plain", "word",  "hashes",
                                        "users",       "cut",   "quoted"};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(files); i++)
        (void)unlink(files[i]);
    return chdir("/") == 0 ? rmdir(folder) : -1;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_mqtt_raises_the_defaults),
        cmocka_unit_test(a_mistake_gets_one_error_without_the_password),
        cmocka_unit_test(a_likely_mistake_gets_one_warning_without_the_hash),
        cmocka_unit_test(joined_password_files_lose_no_user),
        cmocka_unit_test(users_come_from_every_source_and_are_not_printed),
        cmocka_unit_test(a_fleet_exceeds_the_limits_of_the_main_file),
        cmocka_unit_test(a_reload_applies_the_users_of_the_same_namespace),
        cmocka_unit_test(tables_differ_by_name_password_and_acl),
    };
    return cmocka_run_group_tests(tests, enter_folder, remove_folder);
}
