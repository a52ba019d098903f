/* cmd/dunlin/import/import_tree.c: see the header. */
#include "cmd/dunlin/import/import_tree.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cmd/yaml_anchors.h"
#include "cmd/yaml_limits.h"
#include "transport/codec/json.h"

#include <stdio.h>
#include <strings.h>

enum { BYTES_MAX = 16 << 20 }; /* of all texts, which aliases can multiply */

void import_tree_deinit(struct tree *t)
{
    for (uint32_t i = 0; i < t->count; i++)
        dun_free(t->nodes[i]);
    dun_free(t->nodes);
    *t = (struct tree){0};
}

static struct tree_node *tree_fail(struct tree *t, const char *why)
{
    (void)snprintf(t->why, sizeof t->why, "%s", why);
    return NULL;
}

static bool has_nul(struct dun_slice text)
{
    return text.len > 0 && memchr(text.data, '\0', text.len) != NULL;
}

struct tree_node *tree_add(struct tree *t, struct tree_node *parent, struct dun_slice key,
                           enum tree_kind kind, struct dun_slice text)
{
    if (t->count == TREE_NODES_MAX || t->bytes + text.len > BYTES_MAX)
        return tree_fail(t, "it has too many values");
    if (parent != NULL && parent->depth == TREE_DEPTH_MAX)
        return tree_fail(t, "it is nested too deeply");
    if (key.len > TREE_KEY_MAX) return tree_fail(t, "a key is too long");
    if (has_nul(key) || has_nul(text)) return tree_fail(t, "a text has a NUL in it");
    if (t->nodes == NULL) t->nodes = dun_calloc(TREE_NODES_MAX, sizeof(struct tree_node *));
    struct tree_node *n = dun_calloc(1, sizeof *n + key.len + text.len + 2);
    *n = (struct tree_node){.kind = kind, .parent = parent, .number = t->count};
    n->key = (char *)(n + 1);
    n->text = n->key + key.len + 1;
    if (key.len > 0) memcpy(n->key, key.data, key.len);
    if (text.len > 0) memcpy(n->text, text.data, text.len);
    t->nodes[t->count++] = n;
    t->bytes += text.len;
    if (parent == NULL) return n;
    n->depth = parent->depth + 1;
    *(parent->last == NULL ? &parent->first : &parent->last->next) = n;
    parent->last = n;
    return n;
}

struct tree_node *tree_child(const struct tree_node *map, struct dun_slice key)
{
    struct tree_node *n = map != NULL ? map->first : NULL;
    while (n != NULL && !dun_slice_is(key, n->key))
        n = n->next;
    return n;
}

const struct tree_node *tree_at(const struct tree_node *map, const char *path)
{
    for (struct dun_slice rest = dun_slice_str(path); rest.len > 0;)
        map = tree_child(map, dun_slice_take(&rest, '.'));
    return map;
}

bool tree_is_empty(const struct tree_node *n)
{
    return n->first == NULL && n->text[0] == '\0';
}

struct tree_node *tree_copy(struct tree *t, const struct tree_node *from)
{
    struct tree_node *parent = NULL;
    for (const struct tree_node *n = from;;) {
        struct tree_node *copy =
            tree_add(t, parent, dun_slice_str(n->key), n->kind, dun_slice_str(n->text));
        if (copy == NULL) return NULL;
        copy->anchor = n->anchor;
        if (n->first != NULL) {
            parent = copy;
            n = n->first;
            continue;
        }
        for (; copy->parent != NULL && n->next == NULL; n = n->parent)
            copy = copy->parent;
        if (copy->parent == NULL) return copy;
        parent = copy->parent;
        n = n->next;
    }
}

/* ---- JSON ---- */

/* Adds @value without its children. Its mark is where it begins in @all. */
static struct tree_node *add_json(struct tree *t, struct tree_node *parent, struct dun_slice key,
                                  struct dun_slice value, struct dun_slice all)
{
    struct dun_buf scratch = {0};
    struct tree_node *n = NULL;
    enum json_type type = json_type_of(value);
    enum tree_kind kind = type == JSON_OBJECT  ? TREE_MAP
                          : type == JSON_ARRAY ? TREE_LIST
                                               : TREE_TEXT;
    struct dun_slice text = kind != TREE_TEXT || type == JSON_NULL ? dun_slice("", 0) : value;
    dun_buf_reserve(&scratch, key.len + text.len);
    if (json_get_key(key, &scratch, &key) != DUN_OK ||
        (type == JSON_STRING && json_get_string(value, &scratch, &text) != DUN_OK))
        (void)tree_fail(t, "a text has an escape that is no character");
    else
        n = tree_add(t, parent, key, kind, text);
    if (n != NULL) n->mark = (int)(value.data - all.data);
    dun_buf_deinit(&scratch);
    return n;
}

struct tree_node *tree_read_json(struct tree *t, struct tree_node *parent, struct dun_slice key,
                                 struct dun_slice text)
{
    _Static_assert((int)JSON_PLACE_MAX <= (int)TREE_WHY_MAX, "the place is the message");
    if (json_error_place(text, t->why)) return NULL;
    struct tree_node *root = add_json(t, parent, key, json_trim(text), text);
    for (uint32_t i = root == NULL ? t->count : root->number; i < t->count; i++) {
        struct tree_node *n = t->nodes[i];
        struct json_iter it = {text.data + n->mark, text.data + text.len};
        struct json_member whole, m;
        if (n->kind == TREE_TEXT || !json_next_item(&it, &whole)) continue;
        bool map = n->kind == TREE_MAP;
        dun_err e = map ? json_object(whole.value, &it) : json_array(whole.value, &it);
        DUN_ASSERT(e == DUN_OK);
        while (map ? json_next_member(&it, &m) : json_next_item(&it, &m))
            if (add_json(t, n, m.key, m.value, text) == NULL) return NULL;
    }
    return root;
}

/* ---- YAML ---- */

static struct dun_slice scalar_of(const yaml_node_t *y)
{
    if (y->type != YAML_SCALAR_NODE) return dun_slice("", 0);
    const char *text = (const char *)y->data.scalar.value;
    bool null = y->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
                (strcmp(text, "~") == 0 || strcasecmp(text, "null") == 0);
    return dun_slice(text, null ? 0 : y->data.scalar.length);
}

/* Adds the node @number of @doc without its children. Its mark is that number. */
static struct tree_node *add_yaml(struct tree *t, struct tree_node *parent, struct dun_slice key,
                                  yaml_document_t *doc, int number)
{
    const yaml_node_t *y = yaml_document_get_node(doc, number);
    enum tree_kind kind = y->type == YAML_MAPPING_NODE    ? TREE_MAP
                          : y->type == YAML_SEQUENCE_NODE ? TREE_LIST
                                                          : TREE_TEXT;
    struct tree_node *n = tree_add(t, parent, key, kind, scalar_of(y));
    if (n != NULL) n->mark = number;
    return n;
}

static bool add_yaml_children(struct tree *t, struct tree_node *n, yaml_document_t *doc)
{
    const yaml_node_t *y = yaml_document_get_node(doc, n->mark);
    if (n->kind == TREE_LIST)
        for (const int *i = y->data.sequence.items.start; i < y->data.sequence.items.top; i++)
            if (add_yaml(t, n, dun_slice("", 0), doc, *i) == NULL) return false;
    if (n->kind != TREE_MAP) return true;
    for (const yaml_node_pair_t *p = y->data.mapping.pairs.start; p < y->data.mapping.pairs.top;
         p++)
        if (add_yaml(t, n, scalar_of(yaml_document_get_node(doc, p->key)), doc, p->value) == NULL)
            return false;
    return true;
}

static struct tree_node *add_document(struct tree *t, yaml_document_t *doc)
{
    const struct dun_slice none = dun_slice("", 0);
    size_t line = 0;
    if (yaml_document_get_root_node(doc) == NULL) return tree_add(t, NULL, none, TREE_MAP, none);
    bool *used = yaml_anchors_used(doc);
    const char *why = yaml_anchors_merge(doc, &line);
    if (why != NULL) (void)snprintf(t->why, sizeof t->why, "line %zu: %s", line + 1, why);
    struct tree_node *root = why == NULL ? add_yaml(t, NULL, none, doc, 1) : NULL;
    for (uint32_t i = root == NULL ? t->count : root->number; root != NULL && i < t->count; i++) {
        t->nodes[i]->anchor = used[t->nodes[i]->mark];
        if (!add_yaml_children(t, t->nodes[i], doc)) root = NULL;
    }
    dun_free(used);
    return root;
}

static bool load_document(struct tree *t, yaml_parser_t *parser, yaml_document_t *doc)
{
    if (yaml_parser_load(parser, doc)) return true;
    (void)snprintf(t->why, sizeof t->why, "invalid YAML at line %zu, column %zu: %s",
                   parser->problem_mark.line + 1, parser->problem_mark.column + 1, parser->problem);
    return false;
}

struct tree_node *tree_read_yaml(struct tree *t, struct dun_slice text)
{
    yaml_parser_t parser;
    yaml_document_t doc;
    struct tree_node *root = NULL;
    size_t line = 0;
    const char *excess = yaml_limits_check(text, &line);
    if (excess != NULL) {
        (void)snprintf(t->why, sizeof t->why, "line %zu: %s", line + 1, excess);
        return NULL;
    }
    if (!yaml_parser_initialize(&parser)) DUN_UNREACHABLE();
    yaml_parser_set_input_string(&parser, text.len > 0 ? text.data : (const uint8_t *)"", text.len);
    if (load_document(t, &parser, &doc)) {
        root = add_document(t, &doc);
        yaml_document_delete(&doc);
    }
    if (root != NULL && load_document(t, &parser, &doc)) {
        const yaml_node_t *more = yaml_document_get_root_node(&doc);
        if (more != NULL && (more->type != YAML_SCALAR_NODE || scalar_of(more).len > 0))
            root = tree_fail(t, "it has more than one document");
        yaml_document_delete(&doc);
    } else {
        root = NULL;
    }
    yaml_parser_delete(&parser);
    return root;
}
