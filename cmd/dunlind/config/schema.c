/* cmd/dunlind/config/schema.c: see the header.
 * (1) It accepts each value that config_yaml.c and config.c accept, in YAML 1.1 and 1.2. Those read
 *     every scalar as text, so a number may be quoted, and a text may look like a number.
 * (2) Its patterns work in JavaScript, for editors, and in Go, for Helm. So they have no flags.
 * (3) A key has its form in allOf, or else in anyOf, and its limits beside that. scripts/generate
 *     gives only the form to the Helm chart.
 * tests/e2e/ops/schema.mjs checks (1). */
#include "cmd/dunlind/config/schema.h"

#include "base/assert.h"
#include "cmd/dunlind/config/config_keys.h"
#include "cmd/dunlind/config/config_routes.h"
#include "cmd/dunlind/config/meanings.h"
#include "transport/codec/json_obj.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

/* A top-level key of any name may hold anchors. A validator does not see anchors, so only the
 * customary names can be told from a misspelt key. */
#define ANCHOR_HOLDERS "^(x-|[._])|anchor|base|common|default|shared|template"

static const struct number_form {
    const char *name, *pattern, *hint;
} number_forms[] = {
    [DURATION] = {"Duration", "([0-9.]+ *(ns|us|ms|s|sec|m|min|h|d|w) *)+|0+",
                  "a duration such as 500ms, 30s or 1h"},
    [SIZE] = {"Size", "[0-9.]+ *([bB]|[kKmMgGtT][iI]?[bB]?)|0+", "a size such as 64KiB or 2GiB"},
    [COUNT] = {"Count", "[0-9][0-9_]*", "a whole number"},
};

static void write_raw(struct json_obj *o, const char *name, const char *json)
{
    json_obj_raw(o, name, dun_slice_str(json));
}

/* @words: as "in, out, both". */
static void write_array(struct json_obj *o, const char *name, const char *words)
{
    struct json_arr a = json_obj_array(o, name);
    for (struct dun_slice rest = dun_slice_str(words); rest.len > 0; dun_slice_take(&rest, ' '))
        json_arr_text(&a, dun_slice_take(&rest, ','));
    json_arr_end(&a);
}

/* ---- the forms of values ---- */

/* A text with a ${VARIABLE} always passes, because only the peer knows its value. */
static void write_pattern(struct json_obj *o, struct dun_slice forms, const char *hint)
{
    struct dun_buf text = {0};
    dun_buf_printf(&text, "^(%.*s)$|\\$\\{", (int)forms.len, (const char *)forms.data);
    json_obj_text(o, "pattern", dun_buf_view(&text));
    text.len = 0;
    dun_buf_printf(&text, "Expected %s.", hint);
    json_obj_text(o, "patternErrorMessage", dun_buf_view(&text));
    dun_buf_deinit(&text);
}

static void write_any_case(struct json_obj *o, const char *words, const char *hint)
{
    struct dun_buf forms = {0};
    for (const unsigned char *p = (const unsigned char *)words; *p != '\0'; p++) {
        if (islower(*p))
            dun_buf_printf(&forms, "[%c%c]", *p, toupper(*p));
        else if (*p != ' ')
            dun_buf_byte(&forms, *p == ',' ? '|' : *p);
    }
    write_pattern(o, dun_buf_view(&forms), hint);
    dun_buf_deinit(&forms);
}

/* Editors offer @words. @aliases, such as ", warn", are only accepted. @other: JSON of a further
 * form, or NULL. */
static void write_words(struct json_obj *o, const char *words, const char *aliases,
                        const char *other)
{
    char accepted[256], hint[256];
    bool has_off = dun_slice_is(config_word(words, 0), "off"); /* YAML 1.1 reads it as false */
    (void)snprintf(accepted, sizeof accepted, "%s%s%s", words, aliases, has_off ? ", false" : "");
    (void)snprintf(hint, sizeof hint, "one of %s", words);
    struct json_arr any = json_obj_array(o, "anyOf");
    struct json_obj form = json_arr_object(&any);
    write_array(&form, "enum", words);
    json_obj_end(&form);
    form = json_arr_object(&any);
    json_obj_str(&form, "type", "string");
    write_any_case(&form, accepted, hint);
    json_obj_end(&form);
    if (has_off) dun_buf_str(o->b, ",{\"const\":false}");
    if (other != NULL) dun_buf_printf(o->b, ",%s", other);
    json_arr_end(&any);
}

static void define_number(struct json_obj *definitions, enum kind kind, bool or_auto)
{
    const struct number_form *form = &number_forms[kind];
    char name[32], forms[128], hint[128];
    (void)snprintf(name, sizeof name, "%s%s", form->name, or_auto ? "OrAuto" : "");
    (void)snprintf(forms, sizeof forms, "%s%s", form->pattern, or_auto ? "|auto" : "");
    (void)snprintf(hint, sizeof hint, "%s%s", form->hint, or_auto ? ", or auto" : "");
    struct json_obj o = json_obj_object(definitions, name);
    if (kind == COUNT) {
        write_array(&o, "type", "integer, string");
        json_obj_u64_always(&o, "minimum", 0);
    } else {
        write_raw(&o, "if", "{\"const\":0}");
        write_raw(&o, "else",
                  "{\"type\":\"string\",\"errorMessage\":\"Expected a number with a unit.\"}");
    }
    write_pattern(&o, dun_slice_str(forms), hint);
    json_obj_end(&o);
}

static void write_definitions(struct json_obj *root)
{
    struct json_obj all = json_obj_object(root, "definitions");
    write_raw(&all, "Value", "{\"type\":[\"string\",\"number\",\"boolean\"]}");
    /* In a list, null is a word like any other. It is also an origin. */
    write_raw(&all, "List",
              "{\"type\":[\"array\",\"string\",\"number\"],"
              "\"items\":{\"type\":[\"string\",\"number\",\"boolean\",\"null\"]}}");
    write_raw(&all, "Map", "{\"type\":[\"object\",\"null\"]}");
    struct json_obj o = json_obj_object(&all, "Bool");
    write_array(&o, "type", "boolean, string, integer");
    json_obj_u64_always(&o, "minimum", 0);
    json_obj_u64_always(&o, "maximum", 1);
    write_any_case(&o, "false, true, no, yes, off, on, 0, 1", "true or false");
    json_obj_end(&o);
    for (enum kind kind = DURATION; kind <= COUNT; kind++) {
        define_number(&all, kind, false);
        define_number(&all, kind, true);
    }
    json_obj_end(&all);
}

/* ---- what one key accepts ---- */

static void write_reference(struct json_obj *o, const char *name, const char *suffix)
{
    json_obj_key(o, "allOf"); /* validators ignore whatever stands beside a $ref */
    dun_buf_printf(o->b, "[{\"$ref\":\"#/definitions/%s%s\"}]", name, suffix);
}

static uint64_t least_number(const struct key *k)
{
    if ((k->flags & KEY_SLOW) != 0) return HUB_CONFLATION_MS_MIN;
    return k->kind == COUNT && k->zero_word != NULL ? 1 : k->min;
}

static void write_number(struct json_obj *o, const struct key *k)
{
    if ((k->flags & KEY_SLOW) != 0) {
        write_words(o, "off, slow", ", no", "{\"$ref\":\"#/definitions/Duration\"}");
        return;
    }
    DUN_ASSERT(k->zero_word == NULL || strcmp(k->zero_word, "auto") == 0);
    write_reference(o, number_forms[k->kind].name, k->zero_word != NULL ? "OrAuto" : "");
    if (k->kind != COUNT) return;
    json_obj_u64(o, "minimum", least_number(k));
    json_obj_u64(o, "maximum", k->max);
}

static void write_list(struct json_obj *o, const struct key *k)
{
    bool takes_number = strcmp(k->name, "voters") == 0;
    write_reference(o, "List", "");
    json_obj_u64(o, "minItems", k->min);
    json_obj_u64(o, "maxItems", k->max);
    if ((k->flags & KEY_ONE) != 0) return;
    write_array(o, "type", takes_number ? "array, string, integer" : "array, string");
    json_obj_str(o, "pattern", takes_number ? "^\\$\\{|^[0-9]+$" : "^\\$\\{");
    json_obj_str(o, "patternErrorMessage", "Expected a list, such as [ONE, TWO].");
}

static void write_map(struct json_obj *o, const struct key *k)
{
    write_reference(o, "Map", "");
    json_obj_bool_always(o, "additionalProperties", false);
    struct json_obj names = json_obj_object(o, "patternProperties");
    write_raw(&names, (k->flags & KEY_HEADERS) != 0 ? "^[A-Za-z0-9._-]+$" : "^[a-z0-9._]+$",
              "{\"$ref\":\"#/definitions/Value\"}");
    json_obj_end(&names);
}

static void write_users(struct json_obj *o)
{
#define VALUE "{\"$ref\":\"#/definitions/Value\"}"
#define FILTERS                                                                     \
    "{\"type\":[\"array\",\"string\"],\"pattern\":\"^\\\\$\\\\{\",\"maxItems\":64," \
    "\"items\":" VALUE "}"
#define ONLY "{\"type\":\"object\",\"additionalProperties\":false,\"properties\":"
    _Static_assert(HUB_PATTERNS_MAX == 64, "the schema says so");
    write_reference(o, "Map", "");
    write_raw(o, "additionalProperties",
              ONLY "{\"password\":" VALUE ",\"password_file\":" VALUE ",\"password_hash\":" VALUE
                   ",\"disabled\":{\"$ref\":\"#/definitions/Bool\"}"
                   ",\"acl\":" ONLY "{\"subscribe\":" FILTERS ",\"publish\":" FILTERS
                   ",\"deny\":" FILTERS "}}}}");
#undef VALUE
#undef FILTERS
#undef ONLY
}

static void write_form(struct json_obj *o, const struct key *k)
{
    switch (k->kind) {
    case TEXT:
        write_reference(o, "Value", "");
        json_obj_u64(o, "minLength", k->min);
        if (strcmp(k->name, "client.assign") == 0) write_words(o, "ip_port, ip", "", NULL);
        return;
    case ADDRESS:
        write_reference(o, "Value", "");
        json_obj_str(o, "type", "string");
        return;
    case LIST: write_list(o, k); return;
    case MAP: write_map(o, k); return;
    case USERS: write_users(o); return;
    case ROUTES: break; /* see write_routes() */
    case BOOL: write_reference(o, "Bool", ""); return;
    case LEVEL: write_words(o, "error, warning, info, debug", ", warn", NULL); return;
    case WORD: write_words(o, k->zero_word, "", NULL); return;
    case DURATION:
    case SIZE:
    case COUNT: write_number(o, k); return;
    }
    DUN_UNREACHABLE();
}

static struct json_obj begin_properties(struct json_obj *o, const char *types)
{
    write_array(o, "type", types);
    json_obj_bool_always(o, "additionalProperties", false);
    return json_obj_object(o, "properties");
}

/* Only the name is required, because variables may give the other fields. */
static void write_routes(struct json_obj *o, const struct key *list)
{
    const struct key_table fields = config_routes_fields(list);
    write_array(o, "type", "array, null");
    json_obj_u64(o, "maxItems", list->max);
    struct json_obj entry = json_obj_object(o, "items");
    write_array(&entry, "required", "name");
    struct json_obj properties = begin_properties(&entry, "object");
    write_raw(&properties, "name", "{\"allOf\":[{\"$ref\":\"#/definitions/Value\"}]}");
    for (uint32_t i = 0; i < fields.count; i++) {
        struct json_obj field = json_obj_object(&properties, fields.at[i].name);
        write_form(&field, &fields.at[i]);
        json_obj_end(&field);
    }
    json_obj_end(&properties);
    json_obj_end(&entry);
}

/* ---- what an editor shows of a key ---- */

static bool is_number(const struct key *k)
{
    return k->kind == DURATION || k->kind == SIZE || k->kind == COUNT;
}

/* Empty: the key is unset. */
static struct dun_slice default_of(const struct key *k)
{
    if (k->preset != NULL) return dun_slice_str(k->preset);
    if (k->kind == WORD) return config_word(k->zero_word, 0);
    if (is_number(k)) return dun_slice_str(k->zero_word != NULL ? k->zero_word : "0");
    return dun_slice_str(k->kind == BOOL ? "false" : "");
}

static void write_default(struct json_obj *o, const struct key *k)
{
    struct dun_slice value = default_of(k);
    if (k->kind == LIST && k->preset != NULL && (k->flags & KEY_ONE) == 0)
        write_array(o, "default", k->preset);
    else if (k->kind == BOOL || (k->kind == COUNT && isdigit(value.data[0])))
        json_obj_raw(o, "default", value);
    else
        json_obj_text(o, "default", value);
}

/* Leaves out a maximum that only keeps a number or a path from overflowing. */
static void add_range(struct dun_buf *out, const struct key *k)
{
    char min[CONFIG_NUMBER_MAX], max[CONFIG_NUMBER_MAX];
    if (k->kind == LIST || k->kind == MAP) dun_buf_printf(out, "up to %" PRIu64 " entries", k->max);
    if (k->kind == TEXT && k->preset == NULL && (k->flags & (KEY_FILE | KEY_PATH | KEY_LINES)) == 0)
        dun_buf_printf(out, "up to %" PRIu64 " bytes", k->max);
    if (!is_number(k)) return;
    config_number_text(k, least_number(k), min);
    config_number_text(k, k->max, max);
    if (k->max < UINT32_MAX)
        dun_buf_printf(out, "%s to %s", min, max);
    else if (least_number(k) > 0)
        dun_buf_printf(out, "at least %s", min);
}

/* Keeps only the text of each link, because its target is relative to a page of the manual. */
static void add_without_links(struct dun_buf *out, const char *markdown)
{
    bool in_code = false, in_target = false;
    for (const char *p = markdown; *p != '\0'; p++) {
        in_code ^= *p == '`';
        if (in_target || (!in_code && *p == ']'))
            in_target = *p != ')';
        else if (in_code || *p != '[')
            dun_buf_byte(out, (uint8_t)*p);
    }
}

static void write_key(struct json_obj *o, const struct key *k, struct meaning m)
{
    struct dun_buf text = {0}, range = {0};
    struct dun_slice value = default_of(k);
    add_range(&range, k);
    if (m.text != NULL) add_without_links(&text, m.text);
    if (m.derived_default != NULL)
        dun_buf_printf(&text, "\n\nDefault: %s", m.derived_default);
    else if (value.len > 0)
        dun_buf_printf(&text, "\n\nDefault: %.*s", (int)value.len, (const char *)value.data);
    if (m.default_means != NULL) dun_buf_printf(&text, " (%s)", m.default_means);
    if (range.len > 0)
        dun_buf_printf(&text, "\n\nRange: %.*s", (int)range.len, (const char *)range.data);
    json_obj_text(o, "description", dun_buf_view(&text));
    if (m.derived_default == NULL) write_default(o, k);
    json_obj_bool(o, "writeOnly", (k->flags & (KEY_SECRET | KEY_PASSWORDS)) != 0);
    if (k->kind == ROUTES)
        write_routes(o, k);
    else
        write_form(o, k);
    dun_buf_deinit(&text);
    dun_buf_deinit(&range);
}

/* ---- sections ---- */

/* Is @k the first key whose name begins with these @len bytes? */
static bool opens_section(const struct key *k, size_t len)
{
    const struct key *first = config_keys.at;
    while (strncmp(first->name, k->name, len) != 0)
        first++;
    return first == k;
}

struct section {
    struct dun_slice prefix; /* of its keys: empty, or ending with a dot */
    uint32_t next;           /* index in config_keys */
    struct json_obj schema, properties;
};

/* Each section searches the whole table, because its keys need not be adjacent. */
static void write_keys(struct json_obj *properties, yaml_document_t *meanings)
{
    struct section stack[3] = {{.prefix = dun_slice_str(""), .properties = *properties}};
    for (struct section *s = stack; s > stack || s->next < config_keys.count;) {
        if (s->next == config_keys.count) {
            json_obj_end(&s->properties);
            json_obj_end(&s->schema);
            s--;
            continue;
        }
        const struct key *k = &config_keys.at[s->next++];
        size_t start = s->prefix.len;
        if (strncmp(k->name, (const char *)s->prefix.data, start) != 0) continue;
        if (config_is_kafka(k) && !CONFIG_HAS_KAFKA) continue;
        size_t end = start + strcspn(k->name + start, ".");
        bool nested = k->name[end] == '.';
        if (nested && !opens_section(k, end + 1)) continue;
        json_obj_key_text(&s->properties, dun_slice(k->name + start, end - start));
        struct json_obj o = json_obj_begin(properties->b);
        if (nested) {
            s++;
            DUN_ASSERT(s < stack + DUN_COUNT(stack));
            *s = (struct section){.prefix = dun_slice(k->name, end + 1), .schema = o};
            s->properties = begin_properties(&s->schema, "object, null");
        } else {
            write_key(&o, k, meanings_find(meanings, "key", k->name));
            json_obj_end(&o);
        }
    }
    *properties = stack[0].properties;
}

static void write_namespace(struct json_obj *entry, yaml_document_t *meanings)
{
    write_array(entry, "required", "name");
    struct json_obj options = begin_properties(entry, "object");
    struct json_obj o = json_obj_object(&options, "name");
    json_obj_str(
        &o, "description",
        "The part of a channel's name before the colon, or \"\" for channels without one.");
    write_reference(&o, "Value", "");
    json_obj_end(&o);
    for (uint32_t i = 0; i < config_options.count; i++) {
        const struct key *k = &config_options.at[i];
        if (config_is_kafka(k) && !CONFIG_HAS_KAFKA) continue;
        o = json_obj_object(&options, k->name);
        write_key(&o, k, meanings_find(meanings, "option", k->name));
        json_obj_end(&o);
    }
    json_obj_end(&options);
}

static void write_namespaces(struct json_obj *properties, yaml_document_t *meanings)
{
    struct dun_buf text = {0};
    struct json_obj o = json_obj_object(properties, "namespaces");
    add_without_links(&text, meanings_find(meanings, "key", "namespaces").text);
    json_obj_text(&o, "description", dun_buf_view(&text));
    json_obj_str(&o, "type", "array");
    json_obj_u64(&o, "maxItems", DUN_NAMESPACES_MAX);
    struct json_obj entry = json_obj_object(&o, "items");
    write_namespace(&entry, meanings);
    json_obj_end(&entry);
    json_obj_end(&o);
    dun_buf_deinit(&text);
}

void schema_write(struct dun_buf *out)
{
    yaml_document_t meanings;
    meanings_load(&meanings);
    struct json_obj root = json_obj_begin(out);
    json_obj_str(&root, "$schema", "http://json-schema.org/draft-07/schema#");
    json_obj_str(&root, "title", "Configuration of dunlind");
    struct json_obj properties = begin_properties(&root, "object");
    write_keys(&properties, &meanings);
    write_namespaces(&properties, &meanings);
    json_obj_end(&properties);
    write_raw(&root, "patternProperties", "{\"" ANCHOR_HOLDERS "\":{}}");
    write_definitions(&root);
    json_obj_end(&root);
    dun_buf_byte(out, '\n');
    yaml_document_delete(&meanings);
}
