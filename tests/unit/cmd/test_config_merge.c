/* A reload applies exactly the keys and options that docs/run/configuration.md lists for it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/alloc.h"
#include "cmd/dunlind/config/config_merge.h"
#include "transport/protocol/mqtt/users.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

enum { PAGE_MAX = 64 << 10, PATTERN_MAX = 128 };

static struct config used, next, merged;

/* The table of the keys that a reload applies. */
static struct dun_slice documented_list(void)
{
    static char page[PAGE_MAX];
    FILE *f = fopen(CONFIGURATION_PAGE, "re");
    assert_non_null(f);
    assert_in_range(fread(page, 1, sizeof page - 1, f), 1, sizeof page - 2);
    assert_int_equal(fclose(f), 0);
    const char *section = strstr(page, "## Changing a running peer");
    const char *start = section == NULL ? NULL : strstr(section, "\n| ");
    const char *end = start == NULL ? NULL : strstr(start, "\n\n");
    assert_non_null(end);
    return dun_slice(start, (size_t)(end - start));
}

/* Does @text have a `name`, or a `prefix...`, that matches @key? */
static bool names(struct dun_slice text, const char *key)
{
    while (text.len > 0) {
        char pattern[PATTERN_MAX];
        (void)dun_slice_take(&text, '`');
        struct dun_slice word = dun_slice_take(&text, '`');
        bool prefix = word.len > 3 && memcmp(word.data + word.len - 3, "...", 3) == 0;
        (void)snprintf(pattern, sizeof pattern, "%.*s%s", (int)word.len - (prefix ? 3 : 0),
                       (const char *)word.data, prefix ? "*" : "");
        if (fnmatch(pattern, key, 0) == 0) return true;
    }
    return false;
}

static bool is_documented_live(const char *key)
{
    for (struct dun_slice rest = documented_list(); rest.len > 0;) {
        struct dun_slice line = dun_slice_take(&rest, '\n');
        const uint8_t *except = memmem(line.data, line.len, "except", strlen("except"));
        size_t len = except == NULL ? line.len : (size_t)(except - line.data);
        if (names(dun_slice(line.data, len), key))
            return !names(dun_slice(line.data + len, line.len - len), key);
    }
    return false;
}

/* Gives the value a mark, 0 or 1, that mark_of() finds again. */
static void set_mark(const struct key *k, void *at, uint8_t mark, bool narrow)
{
    const char text[] = {(char)('0' + mark), '\0'};
    config_free_value(k, at);
    if (k->kind == TEXT || k->kind == ADDRESS)
        *(char **)at = dun_strdup(text);
    else if (k->kind == LIST)
        *(struct config_list *)at = (struct config_list){1, {dun_strdup(text)}};
    else if (k->kind == MAP)
        *(struct config_map *)at = (struct config_map){1, {{.name = dun_strdup(text)}}};
    else if (k->kind == ROUTES)
        *(struct config_routes *)at = (struct config_routes){.count = mark};
    else if (k->kind == USERS)
        ((struct config_users *)at)->table = mark == 0 ? NULL : mqtt_users_create();
    else
        memset(at, mark, config_size_of(k, narrow));
}

static int mark_of(const struct key *k, const void *at)
{
    if (k->kind == TEXT || k->kind == ADDRESS) return **(char *const *)at - '0';
    if (k->kind == LIST) return ((const struct config_list *)at)->at[0][0] - '0';
    if (k->kind == MAP) return ((const struct config_map *)at)->at[0].name[0] - '0';
    if (k->kind == ROUTES) return (int)((const struct config_routes *)at)->count;
    if (k->kind == USERS) return ((const struct config_users *)at)->table != NULL;
    return *(const uint8_t *)at;
}

static void mark_all(struct config *c, uint8_t mark)
{
    config_init(c);
    assert_non_null(config_namespace(c, "chat", (struct config_source){0}));
    for (const struct key *k = config_keys.at; k < config_keys.at + config_keys.count; k++)
        set_mark(k, (char *)c + k->offset, mark, false);
    for (const struct key *k = config_options.at; k < config_options.at + config_options.count; k++)
        set_mark(k, (void *)(uintptr_t)config_option_at(c, 0, k), mark, true);
    for (uint32_t i = 0; i < config_options.count; i++)
        c->namespace_sources[0][i].from = dun_slice_str("--set");
}

static void expect(const struct key *k, const void *at)
{
    bool applied = mark_of(k, at) == 1;
    if (applied != is_documented_live(k->name))
        fail_msg("a reload %s %s, against the page", applied ? "applies" : "ignores", k->name);
}

static void every_key_reloads_as_the_page_says(void **state)
{
    (void)state;
    mark_all(&used, 0);
    mark_all(&next, 1);
    next.mqtt.namespace[0] = used.mqtt.namespace[0]; /* or the users would wait for a restart */
    config_init(&merged);
    config_merge(&used, &next, true, &merged);
    for (const struct key *k = config_keys.at; k < config_keys.at + config_keys.count; k++)
        expect(k, (const char *)&merged + k->offset);
    for (const struct key *k = config_options.at; k < config_options.at + config_options.count; k++)
        expect(k, config_option_at(&merged, 0, k));
    config_deinit(&used);
    config_deinit(&next);
    config_deinit(&merged);
}

static void the_defaults_are_those_of_the_lower_layers(void **state)
{
    (void)state;
    config_init(&used);
    assert_int_equal(used.ping_ms, DUN_PING_S_DEFAULT * 1000);
    assert_int_equal(used.connects_per_address, ADDR_RATE_DEFAULT);
    assert_int_equal(used.max_inflight, DUN_INFLIGHT_MAX);
    config_deinit(&used);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_key_reloads_as_the_page_says),
        cmocka_unit_test(the_defaults_are_those_of_the_lower_layers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
