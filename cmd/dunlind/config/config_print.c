/* cmd/dunlind/config/config_print.c: prints the configuration as a file with the same effect, without its
 * secrets.
 * Why every key, even at its default: one place shows which value a peer uses, and what set it.
 * Only the options for Kafka are left out where a namespace has no topic, as they are refused
 * there. Without mqtt.namespace, the other keys for MQTT are comments for the same reason.
 */
#include "cmd/dunlind/config/config.h"
#include "cmd/dunlind/config/config_keys.h"
#include "cmd/dunlind/config/config_routes.h"
#include "cmd/dunlind/config/config_template.h"

#include "base/assert.h"
#include "base/text.h"
#include "cmd/secret_text.h"
#include "transport/codec/base64.h"
#include "transport/codec/utf8.h"

#include <stdio.h>
#include <string.h>

enum { COLUMN = 48 }; /* of the source */

/* As YAML writes any character within quotes. @p has @len bytes. */
static void print_escaped(struct dun_buf *out, const uint8_t *p, size_t len)
{
    uint32_t c = len < 2 ? p[0] : p[0] & (0x7fU >> len);
    for (size_t i = 1; i < len; i++)
        c = c << 6 | (p[i] & 0x3f);
    dun_buf_printf(out, "\\U%08x", c);
}

/* In quotes where YAML could take it for something else. */
static void print_text(struct dun_buf *out, const char *text)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./";
    bool quotes = text[0] == '\0' || strchr("-.", text[0]) != NULL || strcmp(text, "null") == 0 ||
                  text[strspn(text, plain)] != '\0';
    struct dun_slice rest = dun_slice_str(text);
    if (!utf8_valid(rest)) {
        dun_buf_str(out, TEMPLATE_BASE64_TAG " ");
        base64_write(out, rest);
        return;
    }
    if (strstr(text, "${") != NULL || template_occurs(text, false))
        dun_buf_str(out, TEMPLATE_LITERAL_TAG " ");
    if (quotes) dun_buf_byte(out, '"');
    while (rest.len > 0) {
        uint8_t c = rest.data[0];
        size_t n = utf8_char(rest.data, rest.len);
        if (n > 1 || c < ' ' || c == 0x7f)
            print_escaped(out, rest.data, n);
        else if (c == '"' || c == '\\')
            dun_buf_printf(out, "\\%c", c);
        else
            dun_buf_byte(out, c);
        rest = dun_slice(rest.data + n, rest.len - n);
    }
    if (quotes) dun_buf_byte(out, '"');
}

static void print_list(struct dun_buf *out, const struct config_list *l)
{
    dun_buf_byte(out, '[');
    for (uint32_t i = 0; i < l->count; i++) {
        if (i > 0) dun_buf_str(out, ", ");
        print_text(out, l->at[i]);
    }
    dun_buf_byte(out, ']');
}

static void print_value(struct dun_buf *out, const struct key *k, const void *at, bool narrow)
{
    char number[CONFIG_NUMBER_MAX];
    switch (k->kind) {
    case TEXT:
    case ADDRESS: print_text(out, *(char *const *)at); return;
    case LIST:
        if (config_takes_one(k->name) && ((const struct config_list *)at)->count == 1)
            print_text(out, ((const struct config_list *)at)->at[0]);
        else
            print_list(out, at);
        return;
    case WORD: dun_buf_slice(out, config_word(k->zero_word, *(const uint32_t *)at)); return;
    case MAP:
    case ROUTES:       /* on lines of its own */
    case USERS: break; /* never shown */
    case BOOL: dun_buf_str(out, *(const bool *)at ? "true" : "false"); return;
    case LEVEL: dun_buf_str(out, dun_log_level_name(*(const enum dun_log_level *)at)); return;
    case DURATION:
    case SIZE:
    case COUNT:
        config_number_text(
            k, narrow && k->kind == COUNT ? *(const uint32_t *)at : *(const uint64_t *)at, number);
        dun_buf_str(out, number);
        return;
    }
    DUN_UNREACHABLE();
}

/* @from: where in @out the line began. */
static void print_source(struct dun_buf *out, size_t from, const struct config_source *at)
{
    size_t width = out->len - from;
    dun_buf_printf(out, "%*s# ", width + 2 < COLUMN ? (int)(COLUMN - width) : 2, "");
    if (at->from.len == 0) dun_buf_str(out, "default");
    dun_buf_slice(out, at->from);
    if (at->line != 0) dun_buf_printf(out, ":%u", at->line);
    dun_buf_byte(out, '\n');
}

/* Returns false unless @text, whose key is no secret, holds one. Then it prints a comment. */
static bool print_hidden(struct dun_buf *out, const char *name, const char *text)
{
    char url[CONFIG_WHY_MAX];
    if (!secret_text_is_within(text)) return false;
    dun_buf_printf(out, "# %s: ", name);
    if (strncmp(text, "http", 4) == 0)
        print_text(out, dun_text_url(dun_slice_str(text), url, sizeof url));
    else
        dun_buf_str(out, "hidden");
    return true;
}

/* The names of a MAP, one a line, since each has a source. */
static void print_map(struct dun_buf *out, const struct key *k, const struct config_map *m)
{
    char key[2 * CONFIG_VARIABLE_MAX];
    dun_buf_printf(out, "  %s:\n", strchr(k->name, '.') + 1);
    for (uint32_t i = 0; i < m->count; i++) {
        const struct config_pair *p = &m->at[i];
        size_t from = out->len;
        snprintf(key, sizeof key, "%s.%s", k->name, p->name);
        if (p->file != NULL) {
            dun_buf_printf(out, "    %s_file: ", p->name);
            print_text(out, p->file);
        } else if (config_is_secret(key)) {
            dun_buf_printf(out, "    # %s: hidden", p->name);
        } else {
            dun_buf_str(out, "    ");
            if (!print_hidden(out, p->name, p->value)) {
                dun_buf_printf(out, "%s: ", p->name);
                print_text(out, p->value);
            }
        }
        print_source(out, from, &p->source);
    }
}

static bool lists_secret(const struct config_list *l)
{
    for (uint32_t i = 0; i < l->count; i++)
        if (secret_text_is_within(l->at[i])) return true;
    return false;
}

/* The name, and the value if there is one to show. */
static void print_named(struct dun_buf *out, const struct key *k, const char *name, const void *at,
                        bool narrow)
{
    bool text = k->kind == TEXT || k->kind == ADDRESS;
    if (text && *(char *const *)at == NULL) {
        dun_buf_printf(out, "# %s: not set", name);
    } else if (config_is_secret(k->name) || (k->kind == LIST && lists_secret(at))) {
        dun_buf_printf(out, "# %s: hidden", name);
    } else if (!text || !print_hidden(out, name, *(char *const *)at)) {
        dun_buf_printf(out, "%s: ", name);
        print_value(out, k, at, narrow);
    }
}

/* Only the fields that were given are printed, since `expiry` has no value that means none. */
static void print_routes(struct dun_buf *out, const struct key *list,
                         const struct config_routes *routes)
{
    const struct key_table fields = config_routes_fields(list);
    dun_buf_printf(out, "  %s:\n", strchr(list->name, '.') + 1);
    for (const struct config_route *r = routes->at; r < routes->at + routes->count; r++) {
        dun_buf_str(out, "    - name: ");
        print_text(out, r->name);
        dun_buf_byte(out, '\n');
        for (uint32_t i = 0; i < fields.count; i++) {
            const struct key *k = &fields.at[i];
            size_t from = out->len;
            if (r->sources[i].from.len == 0) continue;
            dun_buf_str(out, "      ");
            print_named(out, k, k->name, (const char *)r + k->offset, false);
            print_source(out, from, &r->sources[i]);
        }
    }
}

static bool is_from_file(const struct config *c, const struct key *k)
{
    return k->kind == TEXT && (k->flags & KEY_SECRET) != 0 && k[1].kind == TEXT &&
           *(char *const *)((const char *)c + k[1].offset) != NULL;
}

/* @depth: sections that it is in. */
static void print_key(const struct config *c, struct dun_buf *out, uint32_t i, const char *name,
                      int depth)
{
    const struct key *k = &config_keys.at[i];
    const void *at = (const char *)c + k->offset;
    size_t from = out->len;
    if (config_is_kafka(k) && !CONFIG_HAS_KAFKA) return;
    if (k->kind == ROUTES && ((const struct config_routes *)at)->count != 0) {
        print_routes(out, k, at);
        return;
    }
    if (k->kind == MAP) {
        print_map(out, k, at);
        return;
    }
    dun_buf_printf(out, "%*s", 2 * depth, "");
    if (is_from_file(c, k))
        dun_buf_printf(out, "# %s: from the file below", name);
    else if (at == &c->voters && c->voters_wanted != 0)
        dun_buf_printf(out, "%s: %u", name, c->voters_wanted);
    else if ((at == &c->voters && c->voters.count == 0) || k->kind == ROUTES ||
             (k->kind == USERS && c->sources[i].from.len == 0) ||
             ((k->flags & KEY_MQTT) != 0 && c->mqtt.namespace == NULL))
        dun_buf_printf(out, "# %s: not set", name);
    else
        print_named(out, k, name, at, false);
    print_source(out, from, &c->sources[i]);
}

/* The keys of the section of key @first. Those of a section in it are adjacent. */
static void print_section(const struct config *c, struct dun_buf *out, uint32_t first, size_t n)
{
    const char *section = config_keys.at[first].name;
    struct dun_slice inner = {0}, last;
    for (uint32_t i = first; i < config_keys.count; i++) {
        const char *name = config_keys.at[i].name;
        if (strncmp(name, section, n) != 0) continue;
        const char *dot = strchr(name + n, '.');
        last = inner;
        inner = dun_slice(name + n, dot == NULL ? 0 : (size_t)(dot - name) - n);
        if (inner.len > 0 && !dun_slice_eq(inner, last))
            dun_buf_printf(out, "  %.*s:\n", (int)inner.len, name + n);
        print_key(c, out, i, dot == NULL ? name + n : dot + 1, dot == NULL ? 1 : 2);
    }
}

static void print_keys(const struct config *c, struct dun_buf *out)
{
    for (uint32_t i = 0; i < config_keys.count; i++) {
        const char *name = config_keys.at[i].name, *dot = strchr(name, '.');
        size_t n = dot == NULL ? 0 : (size_t)(dot - name) + 1;
        uint32_t first = 0;
        if (dot == NULL) {
            print_key(c, out, i, name, 0);
            continue;
        }
        while (strncmp(config_keys.at[first].name, name, n) != 0)
            first++;
        if (first != i) continue; /* the section is there already */
        if (config_is_kafka(&config_keys.at[i]) && !CONFIG_HAS_KAFKA) continue;
        dun_buf_printf(out, "%.*s:\n", (int)(dot - name), name);
        print_section(c, out, first, n);
    }
}

static void print_namespace(const struct config *c, struct dun_buf *out, uint32_t index)
{
    const struct hub_namespace *ns = &c->namespaces[index];
    dun_buf_str(out, "  - name: ");
    print_text(out, ns->store.name);
    dun_buf_byte(out, '\n');
    for (uint32_t i = 0; i < config_options.count; i++) {
        const struct key *k = &config_options.at[i];
        size_t from = out->len;
        if (config_is_kafka(k) && ns->source == HUB_SOURCE_CLUSTER) continue;
        if ((k->flags & KEY_TREE) != 0 && !hub_namespace_is_tree(ns) && !ns->allow_wildcards)
            continue;
        dun_buf_str(out, "    ");
        print_named(out, k, k->name, config_option_at(c, index, k), true);
        print_source(out, from, &c->namespace_sources[index][i]);
    }
}

void config_print(const struct config *c, struct dun_buf *out)
{
    print_keys(c, out);
    dun_buf_str(out, "namespaces:\n");
    for (uint32_t i = 0; i < c->namespace_count; i++)
        print_namespace(c, out, i);
}
