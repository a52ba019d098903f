/* cmd/dunlin/import/import_tree.h: a document in JSON, YAML or TOML, as one kind of tree.
 * Why scalars are only text: variables are text too, so the reader of a key has to convert anyway.
 * (1) A node comes after its parent in `nodes`, so a loop over them replaces recursion.
 * (2) The number of nodes, their depth and the length of keys are limited. */
#ifndef DUN_CMD_DUNLIN_IMPORT_IMPORT_TREE_H
#define DUN_CMD_DUNLIN_IMPORT_IMPORT_TREE_H

#include "base/slice.h"

enum { TREE_NODES_MAX = 10000, TREE_DEPTH_MAX = 16, TREE_KEY_MAX = 200, TREE_WHY_MAX = 200 };

enum tree_kind { TREE_TEXT, TREE_LIST, TREE_MAP };

struct tree_node {
    enum tree_kind kind;
    char *key;  /* "" in a list */
    char *text; /* "" for null, a list and a map */
    struct tree_node *parent, *first, *last, *next;
    uint32_t depth;
    uint32_t number; /* its place in `nodes` */
    int mark;        /* for the parser */
    bool anchor;     /* in YAML, an alias refers to it or to something within it */
};

/* Zero-initialise to start. It may have several roots. */
struct tree {
    struct tree_node **nodes;
    uint32_t count;
    size_t bytes;
    char why[TREE_WHY_MAX]; /* of the last error */
};

void import_tree_deinit(struct tree *t);
/* Adds a last child, or with @parent NULL a root. NULL: over a limit, or a text has a NUL. */
struct tree_node *tree_add(struct tree *t, struct tree_node *parent, struct dun_slice key,
                           enum tree_kind kind, struct dun_slice text);
/* The first child with exactly this key, or NULL. @map may be NULL. */
struct tree_node *tree_child(const struct tree_node *map, struct dun_slice key);
/* The same for several levels, with dots between their keys. */
const struct tree_node *tree_at(const struct tree_node *map, const char *path);
bool tree_is_empty(const struct tree_node *n);
/* Adds a copy of @from, which is part of another tree, as a root. NULL: over a limit. */
struct tree_node *tree_copy(struct tree *t, const struct tree_node *from);

/* Each adds the document @text and returns its root. NULL: t->why says what is wrong, and where. */
struct tree_node *tree_read_json(struct tree *t, struct tree_node *parent, struct dun_slice key,
                                 struct dun_slice text);
struct tree_node *tree_read_yaml(struct tree *t, struct dun_slice text);
struct tree_node *tree_read_toml(struct tree *t, struct dun_slice text); /* import_toml.c */

#endif
