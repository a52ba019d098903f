/* cmd/dunlin/import/import_result.c: see the header. */
#include "cmd/dunlin/import/import_result.h"

#include "transport/codec/utf8.h"

#include <ctype.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#define VARIABLE_PREFIX "CENTRIFUGO_VAR_"
#define CAPITAL_NAME "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

size_t result_reference_at(const char *text)
{
    if (strncmp(text, "${", 2) != 0) return 0;
    bool is_centrifugos = strncasecmp(text + 2, VARIABLE_PREFIX, strlen(VARIABLE_PREFIX)) == 0;
    size_t len =
        strspn(text + 2, is_centrifugos ? "abcdefghijklmnopqrstuvwxyz" CAPITAL_NAME : CAPITAL_NAME);
    return len >= 3 && text[2 + len] == '}' ? len + strlen("${}") : 0;
}

bool result_is_template(const char *text)
{
    for (const char *p = strstr(text, "${"); p != NULL; p = strstr(p + 1, "${"))
        if (result_reference_at(p) != 0) return true;
    return false;
}

bool result_keeps_references(const char *text)
{
    if (strcasestr(text, "${" VARIABLE_PREFIX) == NULL) return true;
    for (const char *p = strstr(text, "${"); p != NULL; p = strstr(p + 1, "${"))
        if (result_reference_at(p) == 0 || (p > text && p[-1] == '$')) return false;
    return true;
}

/* dunlind refuses what looks like a placeholder, as a random secret may. A real one stays refused. */
static bool needs_literal(const char *text)
{
    if (result_is_template(text) || strncmp(text, "{{", 2) == 0) return false;
    return strstr(text, "${") != NULL || strstr(text, "{{") != NULL || strstr(text, "{%") != NULL ||
           strstr(text, "<%") != NULL;
}

/* Writes @text as a YAML scalar, and a NUL. */
static void write_scalar(struct dun_buf *b, struct dun_slice text)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./";
    struct dun_buf copy = {0};
    dun_buf_slice(&copy, text);
    dun_buf_byte(&copy, '\0');
    const char *all = (const char *)copy.data;
    /* Helm and kubectl read YAML 1.1, in which these words are no texts. */
    bool quotes =
        !isalpha(copy.data[0]) || strspn(all, plain) != text.len ||
        fnmatch("@(null|true|false|y|yes|n|no|on|off)", all, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
    dun_buf_str(b, needs_literal(all) ? RESULT_LITERAL "\"" : quotes ? "\"" : "");
    for (size_t i = 0, n; i < text.len; i += n > 0 ? n : 1) {
        n = utf8_char(text.data + i, text.len - i);
        uint32_t c = n < 2 ? text.data[i] : text.data[i] & (0x7fU >> n);
        for (size_t k = 1; k < n; k++)
            c = c << 6 | (text.data[i + k] & 0x3fU);
        if (c == '"' || c == '\\' || c == '\n')
            dun_buf_printf(b, "\\%c", c == '\n' ? 'n' : (char)c);
        else if (c < ' ' || c > '~')
            dun_buf_printf(b, "\\U%08x", c);
        else
            dun_buf_byte(b, (uint8_t)c);
    }
    dun_buf_str(b, quotes ? "\"" : "");
    dun_buf_byte(b, '\0');
    dun_buf_deinit(&copy);
}

static struct tree_node *add_node(struct result *r, struct tree_node *parent, struct dun_slice key,
                                  enum tree_kind kind, const char *yaml)
{
    struct tree_node *n =
        r->overflow ? NULL : tree_add(&r->tree, parent, key, kind, dun_slice_str(yaml));
    r->overflow = n == NULL;
    return n;
}

/* The node @key; it and its sections are made if need be. NULL: overflow. */
static struct tree_node *node_at(struct result *r, const char *key, enum tree_kind kind,
                                 const char *yaml)
{
    if (r->tree.count == 0) (void)add_node(r, NULL, dun_slice("", 0), TREE_MAP, "");
    struct tree_node *n = key[0] == '.' ? r->namespace : r->tree.nodes[0];
    for (struct dun_slice rest = dun_slice_str(key + (key[0] == '.')); n != NULL && rest.len > 0;) {
        struct dun_slice part = dun_slice_take(&rest, '.');
        struct tree_node *child = tree_child(n, part);
        bool last = rest.len == 0;
        n = child != NULL ? child : add_node(r, n, part, last ? kind : TREE_MAP, last ? yaml : "");
    }
    return n;
}

void result_text(struct result *r, const char *key, const char *text)
{
    struct dun_buf yaml = {0};
    write_scalar(&yaml, dun_slice_str(text));
    (void)node_at(r, key, TREE_TEXT, (const char *)yaml.data);
    dun_buf_deinit(&yaml);
}

void result_true(struct result *r, const char *key)
{
    (void)node_at(r, key, TREE_TEXT, "true");
}

void result_false(struct result *r, const char *key)
{
    (void)node_at(r, key, TREE_TEXT, "false");
}

void result_number(struct result *r, const char *key, uint64_t number)
{
    char yaml[24];
    (void)snprintf(yaml, sizeof yaml, "%" PRIu64, number);
    (void)node_at(r, key, TREE_TEXT, yaml);
}

void result_duration(struct result *r, const char *key, uint64_t ms)
{
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = {{"h", 3600000}, {"m", 60000}, {"s", 1000}, {"ms", 1}};
    char yaml[24];
    size_t i = 0;
    while (ms % units[i].ms != 0)
        i++;
    (void)snprintf(yaml, sizeof yaml, "%" PRIu64 "%s", ms / units[i].ms, units[i].name);
    (void)node_at(r, key, TREE_TEXT, yaml);
}

void result_item(struct result *r, const char *key, struct dun_slice text)
{
    struct dun_buf yaml = {0};
    struct tree_node *list = node_at(r, key, TREE_LIST, "");
    if (list == NULL) return;
    write_scalar(&yaml, text);
    const struct tree_node *n = list->first;
    int (*compare)(const char *, const char *) =
        result_is_template((const char *)yaml.data) ? strcmp : strcasecmp;
    while (n != NULL && compare(n->text, (const char *)yaml.data) != 0)
        n = n->next;
    if (n == NULL) (void)add_node(r, list, dun_slice("", 0), TREE_TEXT, (const char *)yaml.data);
    dun_buf_deinit(&yaml);
}

bool result_pair(struct result *r, const char *key, const char *name, const char *text)
{
    struct dun_buf own = {0}, yaml = {0};
    struct tree_node *map = node_at(r, key, TREE_MAP, "");
    if (map == NULL) return true;
    write_scalar(&own, dun_slice_str(name));
    write_scalar(&yaml, dun_slice_str(text));
    const struct tree_node *n = map->first;
    while (n != NULL && strcasecmp(n->key, (const char *)own.data) != 0)
        n = n->next;
    bool agrees = n == NULL || strcmp(n->text, (const char *)yaml.data) == 0;
    if (n == NULL)
        (void)add_node(r, map, dun_slice(own.data, own.len - 1), TREE_TEXT,
                       (const char *)yaml.data);
    dun_buf_deinit(&own);
    dun_buf_deinit(&yaml);
    return agrees;
}

void result_begin_namespace(struct result *r, const char *name)
{
    struct tree_node *list = node_at(r, "namespaces", TREE_LIST, "");
    r->namespace = add_node(r, list, dun_slice("", 0), TREE_MAP, "");
    result_text(r, ".name", name);
}

static void print_line(const struct tree_node *n, struct dun_buf *out)
{
    const struct tree_node *parent = n->parent;
    bool item = parent->kind == TREE_LIST;
    /* The first key of a list's entry shares the line with its dash. */
    bool dash = parent->first == n && parent->parent != NULL && parent->parent->kind == TREE_LIST;
    if (item && n->kind == TREE_MAP) return;
    dun_buf_printf(out, "%*s%s%s%s%s%s\n", 2 * (int)(n->depth - 1 - dash), "", dash ? "- " : "",
                   n->key, item ? "-" : ":", n->kind == TREE_TEXT ? " " : "", n->text);
}

void result_print(const struct result *r, struct dun_buf *out)
{
    const struct tree_node *n = r->tree.count == 0 ? NULL : r->tree.nodes[0]->first;
    while (n != NULL) {
        print_line(n, out);
        const struct tree_node *next = n->first;
        for (; next == NULL && n != NULL; n = n->parent)
            next = n->next;
        n = next;
    }
}
