/* cmd/dunlin/import/import_source.h: the settings of a Centrifugo, from its file and its variables, and the
 * notes about them.
 * (1) Looking a key up marks it as read. import_rest() makes a note for every other key, so none is
 *     dropped silently.
 * (2) Notes name keys, and never show a secret. */
#ifndef DUN_CMD_DUNLIN_IMPORT_IMPORT_SOURCE_H
#define DUN_CMD_DUNLIN_IMPORT_IMPORT_SOURCE_H

#include "base/buf.h"
#include "cmd/dunlin/import/import_tree.h"

enum {
    SOURCE_NAME_MAX = 512,
    SOURCE_LIST_MAX = 256,
    SOURCE_VARIABLES_MAX = 2000,
    SOURCE_ACCEPTS_MAX = 64
};

#define SOURCE_PREFIX "CENTRIFUGO_"
/* A pattern for the sections at the top of a file of version 6. */
#define SOURCE_SECTIONS                                                                            \
    "@(client|channel|rpc|http_api|http_server|grpc_api|engine|broker|presence_manager|map_"       \
    "broker|"                                                                                      \
    "controller|shared_poll|admin|log|node|health|prometheus|websocket|sse|http_stream|emulation|" \
    "webtransport|uni_@(sse|websocket|http_stream|grpc)|swagger|debug|init|opentelemetry|"         \
    "graphite|"                                                                                    \
    "usage_stats|shutdown)"
#define SOURCE_NO_GRPC_API "there is no gRPC API; publishers that call it must use the HTTP API"

enum note_kind {
    NOTE_REFUSED,  /* the result does not start */
    NOTE_FIX,      /* the result may not serve the application; the user can accept that */
    NOTE_ACCEPTED, /* a NOTE_FIX that the user has accepted */
    NOTE_DIFFERS,  /* imported, with another meaning */
    NOTE_MISSING,  /* no counterpart */
    NOTE_UNNEEDED, /* nothing to do */
    NOTE_KINDS
};

enum setting_state {
    SETTING_UNREAD,
    SETTING_READ,
    SETTING_OVERRIDDEN,    /* by a variable, or by the same key further down */
    SETTING_OTHER_VERSION, /* we know it, but this version of Centrifugo does not */
    SETTING_STRANDED       /* the same, and the name that this version has for it is not set */
};

enum variable_origin {
    FROM_INPUT,     /* a file, or the environment if that is all there is to import */
    FROM_SHELL,     /* the environment beside a file; it may belong to another program */
    FROM_CHART_FLAG /* the chart sets it for everybody */
};

struct variable {
    const char *name, *value;
    const char *name_v5; /* NULL: @name in both versions */
    const char *label;   /* what notes call it; NULL: its name */
    const char *doubt;   /* why Centrifugo may see another value; NULL: it sees this one */
    enum variable_origin origin;
    const char *owner; /* a constant by which --accept also takes the doubt; NULL: there is none */
};

/* What is known of a node of the tree, by its number. */
struct setting {
    const struct tree_node *scope; /* the root, or the nearest entry of a list */
    char *path;                    /* below the scope, with dots */
    char *name;                    /* for notes: the whole path, or the variable */
    enum setting_state state;
    const struct variable *variable; /* the one that it is, or is within; NULL: of the file */
};

/* Where keys are looked up: the top, or an entry of a list such as the namespaces. */
struct scope {
    const struct tree_node *node;
    char variable[SOURCE_NAME_MAX]; /* what the names of its variables begin with */
    const char *name;
};

/* Zero-initialise, and set the version and the accepted names if there are any. */
struct source {
    struct tree tree;
    struct variable *given; /* in the order in which they override each other */
    uint32_t given_count;   /* beyond SOURCE_VARIABLES_MAX they are only counted */
    bool chart;             /* the settings are the values of the Helm chart */
    struct dun_slice accepts[SOURCE_ACCEPTS_MAX];
    uint32_t accept_count;
    uint64_t accepts_used; /* a bit for each */
    const struct tree_node *variables;
    struct setting *settings;
    struct scope top;
    int version; /* 5 or 6; 0: source_init() guesses it */
    bool guessed;
    struct dun_buf notes[NOTE_KINDS]; /* lines */
};

bool source_is_variable(const char *name);
/* Copies @v, unless its name lacks the prefix. Call it before source_init(). */
void source_add_variable(struct source *s, const struct variable *v);
/* Copies the map @config, which may be NULL. false: s->tree.why. */
bool source_init(struct source *s, const struct tree_node *config);
void source_deinit(struct source *s);

/* Has the user accepted @name, or a section that it is in? */
bool source_accepts(struct source *s, const char *name);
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

#endif
