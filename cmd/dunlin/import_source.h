/* cmd/dunlin/import_source.h: the settings of a Centrifugo, from its file and its variables, and the
 * notes about them.
 * (1) Looking a key up marks it as read. import_rest() makes a note for every other key, so none is
 *     dropped silently.
 * (2) Notes name keys, and never show a secret. */
#ifndef DUN_CMD_DUNLIN_IMPORT_SOURCE_H
#define DUN_CMD_DUNLIN_IMPORT_SOURCE_H

#include "base/buf.h"
#include "cmd/dunlin/import_tree.h"

enum { SOURCE_NAME_MAX = 512, SOURCE_LIST_MAX = 256 };

enum note_kind {
    NOTE_FIX,      /* the result does not start, or does not serve the application, until then */
    NOTE_DIFFERS,  /* imported, with another meaning */
    NOTE_MISSING,  /* no counterpart */
    NOTE_UNNEEDED, /* nothing to do */
    NOTE_KINDS
};

enum setting_state {
    SETTING_UNREAD,
    SETTING_READ,
    SETTING_OVERRIDDEN,   /* by a variable, or by the same key further down */
    SETTING_OTHER_VERSION /* we know it, but this version of Centrifugo does not */
};

/* What is known of a node of the tree, by its number. */
struct setting {
    const struct tree_node *scope; /* the root, or the nearest entry of a list */
    char *path;                    /* below the scope, with dots */
    char *name;                    /* for notes: the whole path, or the variable */
    enum setting_state state;
};

/* Where keys are looked up: the top, or an entry of a list such as the namespaces. */
struct scope {
    const struct tree_node *node;
    char variable[SOURCE_NAME_MAX]; /* what the names of its variables begin with */
    const char *name;
};

struct source {
    struct tree tree;
    const struct tree_node *variables;
    struct setting *settings;
    struct scope top;
    int version;                      /* 5 or 6 */
    struct dun_buf notes[NOTE_KINDS]; /* lines */
};

/* Takes s->tree, whose map @root is the file, and the CENTRIFUGO_ variables of @environment.
 * @version 0: it is told from the keys. false: s->tree.why. */
bool source_init(struct source *s, const struct tree_node *root, char *const *environment,
                 int version);
void source_deinit(struct source *s);

void source_note(struct source *s, enum note_kind kind, const char *name, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
const char *source_name(const struct source *s, const struct tree_node *n);

/* The setting that version 6 calls @v6 and version 5 @v5; each may be NULL. A variable overrides
 * the file. NULL: it is absent or empty. */
const struct tree_node *source_find(struct source *s, const struct scope *in, const char *v6,
                                    const char *v5);
/* These convert @n. If it is NULL, or wrong and then noted, they give NULL, false or 0. */
const char *source_text(struct source *s, const struct tree_node *n);
bool source_bool(struct source *s, const struct tree_node *n);
uint64_t source_number(struct source *s, const struct tree_node *n);
uint64_t source_duration_ms(struct source *s, const struct tree_node *n);

struct words {
    uint32_t count;
    struct dun_slice at[SOURCE_LIST_MAX];
};

/* A list of texts, or one text with blanks between them. */
void source_words(struct source *s, const struct tree_node *n, struct words *out);
/* The entries of a list of named maps, as the namespaces are. Free the result with dun_free(). */
struct scope *source_entries(struct source *s, const char *v6, const char *v5, uint32_t *count);

/* import_rest.c: makes notes for all that has not been looked up. */
void import_rest(struct source *s);

#endif
