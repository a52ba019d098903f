/* cmd/dunlin/import/import_result.h: the dunlin.yaml that an import builds, in any order of keys. */
#ifndef DUN_CMD_DUNLIN_IMPORT_IMPORT_RESULT_H
#define DUN_CMD_DUNLIN_IMPORT_IMPORT_RESULT_H

#include "base/buf.h"
#include "cmd/dunlin/import/import_tree.h"

/* Begins the YAML of a text that dunlind must not take for a template. */
#define RESULT_LITERAL "!literal "

/* Zero-initialise to start. */
struct result {
    struct tree tree;            /* its texts are YAML already */
    struct tree_node *namespace; /* the last one that was begun */
    bool overflow;               /* a value did not fit into the tree */
};

/* @key has dots between its sections. One that begins with a dot is an option of the namespace. A
 * key keeps its first value. */
void result_text(struct result *r, const char *key, const char *text);
void result_true(struct result *r, const char *key);
void result_false(struct result *r, const char *key);
void result_number(struct result *r, const char *key, uint64_t number);
void result_duration(struct result *r, const char *key, uint64_t ms);
/* Adds to the list @key, unless it is there in any case of letters. */
void result_item(struct result *r, const char *key, struct dun_slice text);
/* Adds to the map @key. false: @name is there, with another value. */
bool result_pair(struct result *r, const char *key, const char *name, const char *text);
void result_begin_namespace(struct result *r, const char *name);

/* A reference is a ${NAME} in capitals, or a ${CENTRIFUGO_VAR_name} in any letters. It is passed on
 * as such, for dunlind to expand. Returns the length of the one at the start of @text, or 0. */
size_t result_reference_at(const char *text);
bool result_is_template(const char *text); /* it has a reference */
/* Returns false if Centrifugo replaces something in @text, and dunlind would read it otherwise. */
bool result_keeps_references(const char *text);
void result_print(const struct result *r, struct dun_buf *out);

#endif
