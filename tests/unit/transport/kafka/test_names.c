#include "tests/unit/transport/codec/codec_test.h"
#include "transport/kafka/names.h"

#define NONE ((struct dun_slice){0})

static struct kafka_rule rule_of(const char *topic, const char *channel, const char *ns)
{
    if (channel[0] == '/') ns = STORE_NAMESPACE_SLASH;
    return (struct kafka_rule){.topic = topic, .channel = channel, .ns = ns, .in = true};
}

static struct names compile(const struct kafka_rule *r)
{
    struct names n;
    char why[200] = "";
    if (names_compile(&n, r, why, sizeof why) != DUN_OK) fail_msg("%s: %s", r->channel, why);
    return n;
}

/* ctx: pairs of name and value, with NULL at the end */
static bool find(void *ctx, const char *name, struct dun_slice *value)
{
    for (const char *const *p = ctx; *p != NULL; p += 2) {
        if (strcmp(*p, name) != 0) continue;
        *value = dun_slice_str(p[1]);
        return true;
    }
    return false;
}

static void a_template_names_channels_and_finds_their_records(void **state)
{
    (void)state;
    static const char *headers[] = {"region", "eu", "empty", "", "odd", "a/b", NULL};
    static const struct {
        const char *topic, *channel, *ns, *key, *want; /* key NULL: none */
        enum names_result result;
    } t[] = {
        {"re:.", NAMES_DEFAULT, "", "EUR", "/prices/EUR", NAMES_OK},
        {"re:.", NAMES_DEFAULT, "", "EUR/USD", "/prices/EUR/USD", NAMES_OK},
        {"re:.", NAMES_DEFAULT, "", "", "/prices/", NAMES_OK},
        {"re:.", NAMES_DEFAULT, "", NULL, "/prices", NAMES_OK},
        {"prices", "{topic}:{key}", "prices", "a:b", "prices:a:b", NAMES_OK},
        {"prices", "{topic}:{key}", "prices", "", "prices:", NAMES_OK},
        {"prices", "{topic}:{key}", "prices", NULL, NULL, NAMES_BAD_KEY},
        {"prices", "p:{key}/{topic}", "p", "a", "p:a/prices", NAMES_OK},
        {"prices", "p:{key}/{topic}", "p", NULL, NULL, NAMES_BAD_KEY},
        {"prices", "p:all", "p", "a", "p:all", NAMES_OK},
        {"prices", "p:all", "p", NULL, "p:all", NAMES_OK},
        {"prices", "{{{key}}}", "", "a", "{a}", NAMES_OK},
        {"prices", "{{key}}", "", "a", "{key}", NAMES_OK},
        {"prices", "/{key}", "", NULL, NULL, NAMES_BAD_KEY}, /* no name is empty */
        {"prices", "k{key}", "", "/a", "k/a", NAMES_OK},
        {"prices", "x-{key}", "", "a:b", NULL, NAMES_BAD_KEY}, /* in namespace x-a */
        {"re:.", "p:{header:region}/{topic}/{key}", "p", "a", "p:eu/prices/a", NAMES_OK},
        {"re:.", "p:{header:region}/{topic}/{key}", "p", NULL, "p:eu/prices", NAMES_OK},
        {"prices", "p:{header:empty}/{key}", "p", "a", "p:/a", NAMES_OK},
        {"prices", "p:{header:empty}/{key}", "p", NULL, "p:", NAMES_OK},
        {"prices", "p:{header:odd}/{key}", "p", "a", NULL, NAMES_BAD_HEADER},
        {"prices", "p:{header:odd}-{key}", "p", "a", "p:a/b-a", NAMES_OK},
        {"prices", "p:{header:odd}", "p", "a", "p:a/b", NAMES_OK},
        {"prices", "p:{header:none}", "p", "a", NULL, NAMES_BAD_HEADER},
    };
    const struct names_headers h = {find, headers};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct kafka_rule r = rule_of(t[i].topic, t[i].channel, t[i].ns);
        struct names n = compile(&r);
        struct names_channel c;
        struct names_source s;
        uint8_t room[DUN_CHANNEL_MAX];
        struct dun_slice key = t[i].key == NULL ? NONE : S(t[i].key);
        ROW(i, names_write(&n, S("prices"), key, &h, &c) == t[i].result);
        if (t[i].want == NULL) continue;
        ASSERT_SLICE(dun_slice(c.text, c.len), t[i].want);
        ROW(i, names_read(&n, dun_slice(c.text, c.len), room, &s));
        ASSERT_SLICE(s.topic, "prices");
        bool has_key = strstr(t[i].channel, "{key}") != NULL && t[i].key != NULL &&
                       strcmp(t[i].want, "{key}") != 0;
        ROW(i, (s.key.data != NULL) == has_key);
        if (has_key) ASSERT_SLICE(s.key, t[i].key);
    }
}

static void a_bad_template_is_refused_with_place_and_remedy(void **state)
{
    (void)state;
    static const struct {
        const char *topic, *channel, *ns, *want;
    } t[] = {
        {"a", "", "", "character 1: it is empty"},
        {"a", "\xff", "", "character 1: it is not UTF-8"},
        {"a", "a:{topci}", "a", "character 3: {topci} is unknown; write {topic}"},
        {"a", "\xc3\xa9{x}", "", "character 2: {x}"},
        {"a", "{header:}", "", "character 1: {header:} is unknown"},
        {"a", "a{key", "", "character 2: a '{' without"},
        {"a", "a}b", "", "character 2: a '}' without"},
        {"a", "{key}/{key}", "", "character 7: this value is there twice"},
        {"a", "{header:a}/{header:a}", "", "character 12: this value is there twice"},
        {"a", "{header:a}{key}", "", "character 11: nothing separates"},
        {"a", "{key}{header:a}", "", "character 6: nothing separates"},
        {"re:a", "{topic}{key}", "", "character 8: nothing separates"},
        {"re:a", "{topic}-{key}", "", "character 1: '-' beside {topic}"},
        {"re:a", "{key}/x{topic}", "", "character 8: 'x' beside {topic}"},
        {"a", "{header:a}\xc3\xa9{key}", "", "character 1: separate this value by an ASCII"},
        {"re:a", "a:{key}", "a", "several topics would share these channels"},
        {"re:a", "{topic}:{key}", "a", "character 8: what is before ':' is the namespace"},
        {"re:a", "{topic}:{key}", "a", "begin with \"a:\""},
        {"a", "a{header:ns}:{key}", "", "character 13: what is before ':' is the namespace"},
        {"a", "{key}", "", "character 1: the first character can choose the namespace"},
        {"a", "{header:a}/{key}", "", "character 1: the first character"},
        {"a", "a:{key}", "b", "not in namespace \"b\"; begin with \"b:\""},
        {"a", "a/{key}", "b", "not in namespace \"b\"; begin with \"b:\""},
        {"a", "a:{key}", "", "in namespace \"a\"; write no ':'"},
        {"a b", "{key}", "", "\"a b\" is no topic"},
        {"", "{key}", "", "\"\" is no topic"},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct kafka_rule r = rule_of(t[i].topic, t[i].channel, t[i].ns);
        char why[200] = "";
        ROW(i, names_check(&r, why, sizeof why) == DUN_E_CONFIG);
        if (strstr(why, t[i].want) == NULL) fail_msg("row %zu: %s", i, why);
        char small[8];
        ROW(i, names_check(&r, small, sizeof small) == DUN_E_CONFIG);
        ROW(i, strlen(small) < sizeof small);
    }
    struct kafka_rule out = rule_of("a", "a:{header:x}", "a");
    char why[200];
    assert_int_equal(names_check(&out, why, sizeof why), DUN_OK);
    out.out = true;
    assert_int_equal(names_check(&out, why, sizeof why), DUN_E_CONFIG);
}

static void a_long_template_is_refused(void **state)
{
    (void)state;
    char text[2 * NAMES_TEXT_MAX] = "", why[200];
    struct kafka_rule r = rule_of("a", text, "");
    memset(text, 'a', sizeof text);
    text[NAMES_TEXT_MAX - 1] = '\0';
    assert_int_equal(names_check(&r, why, sizeof why), DUN_OK);
    text[NAMES_TEXT_MAX - 1] = 'a';
    text[NAMES_TEXT_MAX] = '\0';
    assert_int_equal(names_check(&r, why, sizeof why), DUN_E_CONFIG);
    text[0] = '\0';
    r.ns = STORE_NAMESPACE_SLASH;
    for (int i = 0; i <= NAMES_PARTS_MAX / 2; i++) {
        assert_int_equal(names_check(&r, why, sizeof why), i == 0 ? DUN_E_CONFIG : DUN_OK);
        snprintf(text + strlen(text), 32, "/{header:%d}", i);
    }
    assert_int_equal(names_check(&r, why, sizeof why), DUN_E_CONFIG);
    assert_non_null(strstr(why, "too long"));
}

static void odd_keys_are_dropped_or_encoded(void **state)
{
    (void)state;
    char key[DUN_CHANNEL_MAX + 2];
    memset(key, 'k', sizeof key);
    const struct {
        struct dun_slice key;
        enum names_result result;
        const char *encoded; /* NULL: NAMES_TOO_LONG */
    } t[] = {
        {LIT("a"), NAMES_OK, "p:a"},
        {LIT("\xff\xfe\xfd\xfc"), NAMES_BAD_KEY, "p:~__79_A"},
        {LIT("a\0b"), NAMES_BAD_KEY, "p:~YQBi"},
        {LIT("~a"), NAMES_OK, "p:~fmE"},
        {LIT("a~"), NAMES_OK, "p:a~"},
        {LIT("~"), NAMES_OK, "p:~fg"},
        {LIT("\xc3\xbc"), NAMES_OK, "p:\xc3\xbc"},
        {dun_slice(key, DUN_CHANNEL_MAX - 1), NAMES_TOO_LONG, NULL},
        {dun_slice(key, DUN_CHANNEL_MAX + 1), NAMES_TOO_LONG, NULL},
    };
    struct kafka_rule r = rule_of("a", "p:{key}", "p");
    struct names plain = compile(&r), encoding;
    struct names_channel c;
    r.encode_keys = true;
    encoding = compile(&r);
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        ROW(i, names_write(&plain, S("a"), t[i].key, NULL, &c) == t[i].result);
        enum names_result got = names_write(&encoding, S("a"), t[i].key, NULL, &c);
        ROW(i, got == (t[i].encoded == NULL ? NAMES_TOO_LONG : NAMES_OK));
        if (got == NAMES_OK) ASSERT_SLICE(dun_slice(c.text, c.len), t[i].encoded);
    }
    assert_int_equal(names_write(&plain, S("a"), dun_slice(key, DUN_CHANNEL_MAX - 2), NULL, &c),
                     NAMES_OK);
    assert_int_equal(c.len, DUN_CHANNEL_MAX);
    assert_int_equal(names_drop(NAMES_BAD_KEY), KAFKA_DROP_BAD_KEY);
    assert_int_equal(names_drop(NAMES_TOO_LONG), KAFKA_DROP_BAD_CHANNEL);
}

/* ---- every record has its own channel ---- */

static const struct {
    const char *topic, *channel, *ns;
} many[] = {
    {"re:.", NAMES_DEFAULT, ""},
    {"re:.", "a{key}/{topic}", ""},
    {"re:.", "a:{topic}/{key}", "a"},
    {"re:.", "{topic}/{key}a", ""},
    {"a", "a{key}", ""},
    {"a", "a/{key}/a", ""},
    {"a", "a{header:h}/{key}", ""},
    {"a", "a:{header:h}a{key}/{header:i}", "a"},
    {"re:.", "{topic}/", ""},
    {"re:.", "/{header:h}/{topic}/{key}/{header:i}", ""},
    {"re:.", "{topic}~/{key}", ""},
    {"a", "a{header:h}~/{key}", ""},
};

/* The text number @i over the alphabet, shorter ones first; its length. */
static size_t spell(uint32_t i, const char *alphabet, char *out)
{
    size_t n = 0, letters = strlen(alphabet);
    for (; i > 0; i = (uint32_t)((i - 1) / letters))
        out[n++] = alphabet[(i - 1) % letters];
    out[n] = '\0';
    return n;
}

/* names_read() finds the record of each channel, so no two records can share one. */
static void no_two_keys_share_a_channel(void **state)
{
    (void)state;
    static const char *topics[] = {"a", "aa", "a.a", "-"}, *values[] = {"", "a", "/", "~a"};
    uint32_t made = 0;
    for (size_t i = 0; i < 2 * DUN_COUNT(many); i++) {
        struct kafka_rule r = rule_of(many[i / 2].topic, many[i / 2].channel, many[i / 2].ns);
        r.encode_keys = i % 2 == 0;
        struct names n = compile(&r);
        bool has_key = strstr(r.channel, "{key}") != NULL;
        for (uint32_t k = 0; k < 4000; k++) {
            char text[16];
            const char *headers[] = {"h", values[k % 4], "i", values[k / 4 % 4], NULL};
            const struct names_headers h = {find, headers};
            struct dun_slice topic = S(n.topic.len > 0 ? "a" : topics[k / 16 % 4]);
            struct dun_slice key = {(uint8_t *)text, spell(k / 16, "a/~:\xff", text)};
            struct names_channel c;
            struct names_source s;
            uint8_t room[DUN_CHANNEL_MAX];
            if (k % 64 == 63) key = NONE;
            if (names_write(&n, topic, key, &h, &c) != NAMES_OK) continue;
            made++;
            ROW(i, dun_slice_is(store_namespace_of(dun_slice(c.text, c.len), true), r.ns));
            ROW(i, names_read(&n, dun_slice(c.text, c.len), room, &s));
            ROW(i, dun_slice_eq(s.topic, topic));
            ROW(i, (s.key.data != NULL) == (has_key && key.data != NULL));
            if (s.key.data != NULL) ROW(i, dun_slice_eq(s.key, key));
        }
    }
    assert_true(made > 20000);
}

/* What names_read() accepts, names_write() makes. */
static void no_channel_is_found_that_is_never_made(void **state)
{
    (void)state;
    uint32_t found = 0;
    for (size_t i = 0; i < 2 * DUN_COUNT(many); i++) {
        struct kafka_rule r = rule_of(many[i / 2].topic, many[i / 2].channel, many[i / 2].ns);
        if (strstr(r.channel, "header") != NULL) continue;
        r.encode_keys = i % 2 == 0;
        struct names n = compile(&r);
        for (uint32_t k = 0; k < 60000; k++) {
            char text[16];
            struct dun_slice channel = {(uint8_t *)text, spell(k, "a/~:gw\xff", text)};
            struct names_channel c;
            struct names_source s;
            uint8_t room[DUN_CHANNEL_MAX];
            if (!names_read(&n, channel, room, &s)) continue;
            found++;
            ROW(i, names_write(&n, s.topic, s.key, NULL, &c) == NAMES_OK);
            ROW(i, dun_slice_eq(dun_slice(c.text, c.len), channel));
        }
    }
    assert_true(found > 10000);
}

static void a_stem_shows_which_topics_a_pattern_reaches(void **state)
{
    (void)state;
    static const struct {
        const char *topic, *channel, *stem;
        enum names_reach reach;
        const char *found;
    } t[] = {{"re:.", NAMES_DEFAULT, "/a/", NAMES_ONE_TOPIC, "a"},
             {"re:.", NAMES_DEFAULT, "/a/b/c/", NAMES_ONE_TOPIC, "a"},
             {"re:.", NAMES_DEFAULT, "/", NAMES_ANY_TOPIC, ""},
             {"re:.", NAMES_DEFAULT, "/a b/", NAMES_NO_TOPIC, ""},
             {"re:.", NAMES_DEFAULT, "n:", NAMES_NO_TOPIC, ""},
             {"re:.", "n:{topic}/{key}", "n:", NAMES_ANY_TOPIC, ""},
             {"a", "n:{key}", "n:", NAMES_ONE_TOPIC, "a"},
             {"a", "n:{key}", "m:", NAMES_NO_TOPIC, ""},
             {"a", "n:x/y/{key}", "n:x/", NAMES_ONE_TOPIC, "a"},
             {"a", "n:x/y/{key}", "n:z/", NAMES_NO_TOPIC, ""},
             {"a", "n:{key}/x", "n:3/", NAMES_ONE_TOPIC, "a"}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct kafka_rule r = rule_of(t[i].topic, t[i].channel, "n");
        struct names n = compile(&r);
        struct dun_slice topic;
        ROW(i, names_read_stem(&n, S(t[i].stem), &topic) == t[i].reach);
        ROW(i, t[i].reach != NAMES_ONE_TOPIC || dun_slice_is(topic, t[i].found));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_template_names_channels_and_finds_their_records),
        cmocka_unit_test(a_bad_template_is_refused_with_place_and_remedy),
        cmocka_unit_test(a_long_template_is_refused),
        cmocka_unit_test(odd_keys_are_dropped_or_encoded),
        cmocka_unit_test(no_two_keys_share_a_channel),
        cmocka_unit_test(no_channel_is_found_that_is_never_made),
        cmocka_unit_test(a_stem_shows_which_topics_a_pattern_reaches),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
