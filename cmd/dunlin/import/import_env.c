/* cmd/dunlin/import/import_env.c: see the header. */
#include "cmd/dunlin/import/import_env.h"

#include "base/buf.h"

#include <ctype.h>
#include <stdio.h>

/* These bound the work of variables that refer to each other. */
enum { VALUE_MAX = 1 << 20, EXPANSIONS_MAX = 1000 };

struct reader {
    struct tree *tree;
    struct tree_node *map;
    const uint8_t *at, *end;
    uint32_t expansions;
    struct dun_buf value;
    enum env_doubt doubt;
};

/* The byte @ahead of the position; 0 beyond the end. */
static uint8_t peek(const struct reader *r, size_t ahead)
{
    return (size_t)(r->end - r->at) > ahead ? r->at[ahead] : 0;
}

static struct dun_slice unread(const struct reader *r)
{
    return dun_slice(r->at, (size_t)(r->end - r->at));
}

static bool skip_text(struct reader *r, const char *text)
{
    if (!dun_slice_starts(unread(r), text)) return false;
    r->at += strlen(text);
    return true;
}

static bool skip_line_end(struct reader *r)
{
    return skip_text(r, "\r\n") || skip_text(r, "\n") || skip_text(r, "\r");
}

static bool at_line_end(const struct reader *r)
{
    return r->at == r->end || *r->at == '\n' || *r->at == '\r';
}

/* Also skips the no-break space of a line that was copied from a web page, as dotenv does. */
static bool skip_blanks(struct reader *r)
{
    const uint8_t *from = r->at;
    while (skip_text(r, " ") || skip_text(r, "\t") || skip_text(r, "\xc2\xa0")) {
    }
    return r->at > from;
}

static void skip_comment(struct reader *r)
{
    while (!at_line_end(r))
        r->at++;
}

/* @more: what the name may have beside letters, digits and _. */
static struct dun_slice take_name(struct reader *r, const char *more)
{
    const uint8_t *from = r->at;
    for (uint8_t c; (c = peek(r, 0)) != 0 && (isalnum(c) || c == '_' || strchr(more, c) != NULL);)
        r->at++;
    return dun_slice(from, (size_t)(r->at - from));
}

static const struct tree_node *last_assignment(const struct reader *r, struct dun_slice name)
{
    const struct tree_node *found = NULL;
    for (const struct tree_node *n = r->map->first; n != NULL; n = n->next)
        if (n->mark != ENV_NO_VALUE && dun_slice_is(name, n->key)) found = n;
    return found;
}

/* ---- values ---- */

/* Reads $NAME or ${NAME}. What cannot be replaced stays as it is written. */
static void read_dollar(struct reader *r)
{
    const uint8_t *dollar = r->at++;
    bool special = peek(r, 0) == '(' || peek(r, 0) == '$', braces = skip_text(r, "{");
    struct dun_slice name = take_name(r, "");
    bool whole = name.len > 0 && (!braces || skip_text(r, "}"));
    const struct tree_node *n =
        whole && r->expansions++ < EXPANSIONS_MAX ? last_assignment(r, name) : NULL;
    if (n != NULL) {
        dun_buf_str(&r->value, n->text);
        if (n->mark != ENV_CLEAR) r->doubt = (enum env_doubt)n->mark;
        return;
    }
    dun_buf_add(&r->value, dollar, (size_t)(r->at - dollar));
    /* Centrifugo itself replaces these in headers, and so does dunlind. */
    bool late = whole && braces && dun_slice_starts(name, "CENTRIFUGO_VAR_");
    if (!late && (special || braces || name.len > 0)) r->doubt = ENV_DOLLAR;
}

static void read_backslash(struct reader *r, bool quoted)
{
    r->at++;
    if (skip_line_end(r)) return;
    uint8_t c = peek(r, 0);
    if (c == '$' || (quoted && c != 0 && strchr("\"\\nr", c) != NULL)) {
        dun_buf_byte(&r->value, c == 'n' ? '\n' : c == 'r' ? '\r' : c);
        r->at++;
        return;
    }
    dun_buf_byte(&r->value, '\\');
    /* JSON without quotes only survives programs that keep its backslashes. */
    if (quoted || (r->value.data[0] != '[' && r->value.data[0] != '{')) r->doubt = ENV_BACKSLASH;
}

/* Each of the following returns NULL, or what is wrong. */

static const char *read_quoted(struct reader *r)
{
    uint8_t quote = *r->at++;
    while (r->at < r->end && *r->at != quote && r->value.len <= VALUE_MAX) {
        if (skip_line_end(r))
            dun_buf_byte(&r->value, '\n');
        else if (quote == '"' && *r->at == '\\')
            read_backslash(r, true);
        else if (quote == '"' && *r->at == '$')
            read_dollar(r);
        else
            dun_buf_byte(&r->value, *r->at++);
    }
    if (r->value.len > VALUE_MAX) return "the value is too long";
    if (r->at == r->end) return "the quote that begins the value is never closed";
    r->at++;
    (void)skip_blanks(r);
    if (peek(r, 0) == '#') skip_comment(r);
    return at_line_end(r) ? NULL
                          : "text follows the closing quote; close each quote, and put JSON "
                            "between single quotes";
}

static const char *read_bare(struct reader *r)
{
    if (dun_slice_starts(unread(r), "\xe2\x80\x9c") || dun_slice_starts(unread(r), "\xe2\x80\x98"))
        r->doubt = ENV_CURLY;
    if (peek(r, 0) == '`') r->doubt = ENV_DOLLAR;
    while (!at_line_end(r) && r->value.len <= VALUE_MAX) {
        const uint8_t *from = r->at;
        if (skip_blanks(r)) {
            if (peek(r, 0) == '#') skip_comment(r);
            if (!at_line_end(r)) dun_buf_add(&r->value, from, (size_t)(r->at - from));
        } else if (*r->at == '\\') {
            read_backslash(r, false);
        } else if (*r->at == '$') {
            read_dollar(r);
        } else {
            dun_buf_byte(&r->value, *r->at++);
        }
    }
    if (r->value.len > VALUE_MAX) return "the value is too long";
    static const char another[] = " CENTRIFUGO_";
    if (r->value.len > 0 && memmem(r->value.data, r->value.len, another, strlen(another)) != NULL)
        return "a second variable follows the value; write one on each line";
    return NULL;
}

/* ---- lines ---- */

/* dotenv also takes NAME: VALUE. A name in small letters is rather a key of YAML. */
static bool skip_separator(struct reader *r, struct dun_slice name)
{
    bool capitals = true;
    for (size_t i = 0; i < name.len; i++)
        capitals &= !islower(name.data[i]);
    return skip_text(r, "=") || (capitals && skip_text(r, ":"));
}

static const char *read_assignment(struct reader *r)
{
    const char *why = NULL;
    if (skip_text(r, "export ") || skip_text(r, "export\t") || skip_text(r, "declare -x "))
        (void)skip_blanks(r);
    struct dun_slice name = take_name(r, ".-");
    r->value.len = 0;
    r->doubt = ENV_CLEAR;
    (void)skip_blanks(r);
    if (name.len > 0 && at_line_end(r)) {
        if (r->expansions++ < EXPANSIONS_MAX && last_assignment(r, name) != NULL) return NULL;
        r->doubt = ENV_NO_VALUE;
    } else if (name.len == 0 || !skip_separator(r, name)) {
        return "this is neither NAME=VALUE nor a comment";
    } else {
        if (skip_blanks(r) && peek(r, 0) == '#') skip_comment(r);
        why = peek(r, 0) == '"' || peek(r, 0) == '\'' ? read_quoted(r) : read_bare(r);
    }
    if (why != NULL) return why;
    struct tree_node *n = tree_add(r->tree, r->map, name, TREE_TEXT, dun_buf_view(&r->value));
    if (n == NULL) return r->tree->why;
    n->mark = (int)r->doubt;
    return NULL;
}

static void explain(struct tree *t, struct dun_slice text, const uint8_t *at, const char *why)
{
    char message[TREE_WHY_MAX];
    size_t line = 1;
    for (const uint8_t *p = text.data; p < at; p++)
        line += *p == '\n' || (*p == '\r' && p[1] != '\n');
    (void)snprintf(message, sizeof message, "line %zu of this environment file: %.140s", line, why);
    memcpy(t->why, message, sizeof message);
}

struct tree_node *env_read(struct tree *t, struct dun_slice text)
{
    const struct dun_slice none = dun_slice("", 0);
    if (text.len == 0) text = none;
    struct reader r = {.tree = t, .at = text.data, .end = text.data + text.len};
    r.map = tree_add(t, NULL, none, TREE_MAP, none);
    while (r.map != NULL && r.at < r.end) {
        if (skip_blanks(&r) || skip_line_end(&r) || skip_text(&r, "\xef\xbb\xbf")) continue;
        const uint8_t *start = r.at;
        const char *why = NULL;
        /* systemd has comments after a semicolon, and a file for a shell may have `set -a`. */
        if (*r.at == '#' || *r.at == ';' || skip_text(&r, "set -") || skip_text(&r, "set +"))
            skip_comment(&r);
        else
            why = read_assignment(&r);
        if (why == NULL) continue;
        explain(t, text, start, why);
        r.map = NULL;
    }
    dun_buf_deinit(&r.value);
    return r.map;
}
