/* cmd/dunlin/import/import_toml.c: reads TOML 1.0 into a tree.
 * Why our own: Debian 12 has no TOML library for C.
 * Integers become decimal. Floats and dates stay as written, and only their characters are checked,
 * since no key that is imported takes one. */
#include "cmd/dunlin/import/import_tree.h"

#include "base/buf.h"
#include "transport/codec/utf8.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The mark of a node: what made it decides what may still add to it. */
enum origin {
    BY_VALUE,  /* a scalar, or written in brackets or braces: nothing may */
    BY_PARENT, /* the a of [a.b]: a header of its own may follow */
    BY_HEADER, /* [a], or the list of [[a]] */
    BY_DOTS    /* the a of a.b = 1 */
};

struct toml {
    struct tree *tree;
    const uint8_t *p, *end;
    struct dun_buf key, text;
    const char *why; /* NULL: no error, or tree->why has it */
};

static int peek(const struct toml *t, size_t ahead)
{
    return (size_t)(t->end - t->p) > ahead ? t->p[ahead] : EOF;
}

static bool eat(struct toml *t, const char *word)
{
    size_t n = strlen(word);
    if ((size_t)(t->end - t->p) < n || memcmp(t->p, word, n) != 0) return false;
    t->p += n;
    return true;
}

static bool toml_fail(struct toml *t, const char *why)
{
    t->why = why;
    return false;
}

static bool is_control(int c)
{
    return (c < ' ' && c != '\t') || c == 0x7f;
}

static bool eat_newline(struct toml *t)
{
    return eat(t, "\n") || eat(t, "\r\n");
}

static void skip_blanks(struct toml *t)
{
    while (peek(t, 0) == ' ' || peek(t, 0) == '\t')
        t->p++;
}

static void skip_comment(struct toml *t)
{
    skip_blanks(t);
    if (!eat(t, "#")) return;
    while (!is_control(peek(t, 0)))
        t->p++;
}

static void skip_lines(struct toml *t)
{
    do
        skip_comment(t);
    while (eat_newline(t));
}

/* ---- strings ---- */

static bool read_code_point(struct toml *t, int digits, struct dun_buf *out)
{
    uint8_t bytes[4];
    uint32_t code = 0;
    for (int i = 0; i < digits; i++, t->p++) {
        int c = peek(t, 0);
        if (!isxdigit(c)) return toml_fail(t, "an escape lacks hex digits");
        code = code * 16 + (uint32_t)(isdigit(c) ? c - '0' : tolower(c) - 'a' + 10);
    }
    if (code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff))
        return toml_fail(t, "an escape is no character");
    dun_buf_add(out, bytes, utf8_encode(code, bytes));
    return true;
}

/* p is behind a backslash. At the end of a line, that joins the line to the next text. */
static bool read_escape(struct toml *t, bool multiline, struct dun_buf *out)
{
    static const char from[] = "btnfr\"\\", to[] = "\b\t\n\f\r\"\\";
    if (eat(t, "u")) return read_code_point(t, 4, out);
    if (eat(t, "U")) return read_code_point(t, 8, out);
    const char *at = peek(t, 0) > 0 ? strchr(from, peek(t, 0)) : NULL;
    if (at != NULL) {
        dun_buf_byte(out, (uint8_t)to[at - from]);
        t->p++;
        return true;
    }
    skip_blanks(t);
    if (!multiline || !eat_newline(t)) return toml_fail(t, "this escape is unknown");
    do
        skip_blanks(t);
    while (eat_newline(t));
    return true;
}

/* Up to two quotes before the closing three belong to the text. */
static bool eat_closing_quotes(struct toml *t, int quote, struct dun_buf *out)
{
    size_t count = 0;
    while (count < 5 && peek(t, count) == quote)
        count++;
    if (count < 3) return false;
    dun_buf_add(out, t->p, count - 3);
    t->p += count;
    return true;
}

/* p is at the opening quote. */
static bool read_string(struct toml *t, bool may_be_multiline, struct dun_buf *out)
{
    int quote = peek(t, 0);
    bool multiline = may_be_multiline && peek(t, 1) == quote && peek(t, 2) == quote;
    t->p += multiline ? 3 : 1;
    if (multiline) (void)eat_newline(t);
    while (!multiline || !eat_closing_quotes(t, quote, out)) {
        if (multiline && eat_newline(t)) {
            dun_buf_byte(out, '\n');
            continue;
        }
        int c = peek(t, 0);
        if (is_control(c)) return toml_fail(t, "a quote is not closed");
        t->p++;
        if (c == quote && !multiline) break;
        if (c != '\\' || quote != '"')
            dun_buf_byte(out, (uint8_t)c);
        else if (!read_escape(t, multiline, out))
            return false;
    }
    return true;
}

/* ---- other scalars ---- */

static bool is_bare(int c)
{
    return isalnum(c) || c == '_' || c == '-';
}

/* Writes @word in decimal, if it is an integer. */
static bool read_integer(const char *word, struct dun_buf *out)
{
    static const char prefixes[] = "xob";
    static const int bases[] = {16, 8, 2};
    char digits[80], *end;
    size_t n = 0;
    const char *prefix = word[0] == '0' && word[1] != '\0' ? strchr(prefixes, word[1]) : NULL;
    if (word[0] == '-' || word[0] == '+') digits[n++] = *word++;
    if (prefix != NULL) word += 2;
    if (prefix == NULL && word[0] == '0' && word[1] != '\0') return false;
    for (const char *p = word; *p != '\0'; p++) {
        if (*p == '_' && p > word && isxdigit(p[1])) continue;
        if (!isxdigit(*p) || n == sizeof digits - 1) return false;
        digits[n++] = *p;
    }
    digits[n] = '\0';
    errno = 0;
    long long value = strtoll(digits, &end, prefix == NULL ? 10 : bases[prefix - prefixes]);
    if (word[0] == '\0' || *end != '\0' || errno != 0) return false;
    dun_buf_printf(out, "%lld", value);
    return true;
}

static bool is_float_or_date(const char *word)
{
    const char *plain = word + (word[0] == '+' || word[0] == '-');
    if (strcmp(plain, "inf") == 0 || strcmp(plain, "nan") == 0) return true;
    return isdigit(plain[0]) && strpbrk(plain, ".eE:-") != NULL &&
           plain[strspn(plain, "0123456789_.eE+-:TtZz ")] == '\0';
}

static bool read_scalar(struct toml *t, struct dun_buf *out)
{
    enum { DATE_LEN = 10 }; /* a blank may stand between a date and its time */
    char word[80];
    size_t n = 0;
    if (peek(t, 0) == '"' || peek(t, 0) == '\'') return read_string(t, true, out);
    for (; n < sizeof word - 1; n++) {
        int c = peek(t, n);
        bool before_time = c == ' ' && n == DATE_LEN && word[4] == '-' && isdigit(peek(t, n + 1));
        if (!is_bare(c) && c != '+' && c != '.' && c != ':' && !before_time) break;
        word[n] = (char)c;
    }
    word[n] = '\0';
    if (strcmp(word, "true") == 0 || strcmp(word, "false") == 0 || is_float_or_date(word))
        dun_buf_str(out, word);
    else if (!read_integer(word, out))
        return toml_fail(t, "this is no value; a text or a duration needs quotes");
    t->p += n;
    return true;
}

/* ---- keys ---- */

static bool read_key_part(struct toml *t)
{
    t->key.len = 0;
    skip_blanks(t);
    if (peek(t, 0) == '"' || peek(t, 0) == '\'') {
        if (!read_string(t, false, &t->key)) return false;
    } else {
        if (!is_bare(peek(t, 0))) return toml_fail(t, "a key is missing");
        while (is_bare(peek(t, 0)))
            dun_buf_byte(&t->key, *t->p++);
    }
    skip_blanks(t);
    return true;
}

/* Its key is t->key, unless @parent is a list. */
static struct tree_node *add_node(struct toml *t, struct tree_node *parent, enum tree_kind kind,
                                  enum origin origin)
{
    const struct dun_slice none = dun_slice("", 0);
    struct tree_node *n =
        tree_add(t->tree, parent, parent->kind == TREE_MAP ? dun_buf_view(&t->key) : none, kind,
                 kind == TREE_TEXT ? dun_buf_view(&t->text) : none);
    if (n != NULL) n->mark = (int)origin;
    return n;
}

static struct tree_node *defined_twice(struct toml *t)
{
    t->why = "this key is defined already";
    return NULL;
}

/* Reads a dotted key below @table. Returns the table that its last part, left in t->key, is in. */
static struct tree_node *read_key(struct toml *t, struct tree_node *table, bool in_header)
{
    while (table != NULL && read_key_part(t)) {
        if (!eat(t, ".")) return table;
        struct tree_node *n = tree_child(table, dun_buf_view(&t->key));
        if (n == NULL)
            table = add_node(t, table, TREE_MAP, in_header ? BY_PARENT : BY_DOTS);
        else if (n->mark == BY_VALUE || (!in_header && n->mark == BY_HEADER))
            return defined_twice(t);
        else
            table = n->kind == TREE_LIST ? n->last : n;
    }
    return NULL;
}

/* p is behind the first bracket. Returns the table that the following keys go into. */
static struct tree_node *read_header(struct toml *t, struct tree_node *root)
{
    bool list = eat(t, "[");
    struct tree_node *table = read_key(t, root, true);
    if (table == NULL) return NULL;
    if (!eat(t, list ? "]]" : "]")) {
        t->why = "a bracket is not closed";
        return NULL;
    }
    struct tree_node *n = tree_child(table, dun_buf_view(&t->key));
    if (n == NULL)
        n = add_node(t, table, list ? TREE_LIST : TREE_MAP, BY_HEADER);
    else if (list ? n->kind != TREE_LIST || n->mark != BY_HEADER : n->mark != BY_PARENT)
        return defined_twice(t);
    if (n == NULL) return NULL;
    n->mark = BY_HEADER;
    return list ? add_node(t, n, TREE_MAP, BY_HEADER) : n;
}

/* ---- values ---- */

/* Reads `key = value`, or in a list only a value. Of a list or table it reads only the opening. */
static struct tree_node *begin_entry(struct toml *t, struct tree_node *within)
{
    if (within->kind == TREE_MAP) {
        within = read_key(t, within, false);
        if (within == NULL) return NULL;
        if (tree_child(within, dun_buf_view(&t->key)) != NULL) return defined_twice(t);
        if (!eat(t, "=")) {
            t->why = "= is missing after the key";
            return NULL;
        }
        skip_blanks(t);
    }
    if (eat(t, "[")) return add_node(t, within, TREE_LIST, BY_VALUE);
    if (eat(t, "{")) return add_node(t, within, TREE_MAP, BY_VALUE);
    t->text.len = 0;
    return read_scalar(t, &t->text) ? add_node(t, within, TREE_TEXT, BY_VALUE) : NULL;
}

/* Reads one `key = value`, however deeply nested. As in TOML 1.1, braces may hold line breaks and a
 * last comma too. */
static bool read_pair(struct toml *t, struct tree_node *table)
{
    struct tree_node *open[TREE_DEPTH_MAX + 1] = {table}; /* tree_add() limits the depth */
    size_t depth = 0;
    do {
        struct tree_node *n = begin_entry(t, open[depth]);
        if (n == NULL) return false;
        bool needs_comma = n->kind == TREE_TEXT;
        if (!needs_comma) open[++depth] = n;
        while (depth > 0) {
            skip_lines(t);
            if (needs_comma && eat(t, ",")) {
                needs_comma = false;
            } else if (eat(t, open[depth]->kind == TREE_LIST ? "]" : "}")) {
                needs_comma = true;
                depth--;
            } else if (needs_comma) {
                return toml_fail(t, "a comma, or a closing bracket or brace, is missing");
            } else {
                break;
            }
        }
    } while (depth > 0);
    return true;
}

static bool read_lines(struct toml *t, struct tree_node *root)
{
    struct tree_node *table = root;
    for (skip_lines(t); t->p < t->end; skip_lines(t)) {
        if (eat(t, "["))
            table = read_header(t, root);
        else if (!read_pair(t, table))
            return false;
        if (table == NULL) return false;
        skip_comment(t);
        if (t->p < t->end && !eat_newline(t)) return toml_fail(t, "the line should end here");
    }
    return true;
}

struct tree_node *tree_read_toml(struct tree *tree, struct dun_slice text)
{
    const struct dun_slice none = dun_slice("", 0);
    if (text.len == 0) text = none;
    struct toml t = {.tree = tree, .p = text.data, .end = text.data + text.len};
    struct tree_node *root = tree_add(tree, NULL, none, TREE_MAP, none);
    if (root == NULL) return NULL;
    bool ok = utf8_valid(text) ? read_lines(&t, root) : toml_fail(&t, "the file is not UTF-8");
    dun_buf_deinit(&t.key);
    dun_buf_deinit(&t.text);
    if (ok) return root;
    size_t line = 1;
    for (const uint8_t *p = text.data; p < t.p; p++)
        line += *p == '\n';
    if (t.why != NULL)
        (void)snprintf(tree->why, sizeof tree->why, "invalid TOML at line %zu: %s", line, t.why);
    return NULL;
}
