/* base/text.c: see the header. */
#include "base/text.h"

#include "base/terminal.h"
#include "base/utf8_char.h"

#include <stdio.h>

enum { ESCAPE_SIZE = 16, PORT_TEXT_MAX = 8 };

/* Some readers also end a line at U+2028 and U+2029, or refuse U+FFFE and U+FFFF. */
static bool is_control(struct dun_slice text, uint32_t *code)
{
    if (dun_terminal_control_at(text, code) != 0) return true;
    if (dun_slice_starts(text, "\xef\xbf") && text.data[2] >= 0xbe)
        *code = 0xfffeU | (text.data[2] & 1U);
    return text.data[0] < ' ' || *code >= 0xfffe || *code == 0x2028 || *code == 0x2029;
}

/* Returns the length of the character or the stray byte at the start of @text. Leaves @escape empty
 * if that needs none. */
static size_t escape_first(struct dun_slice text, enum dun_text_style style,
                           char escape[ESCAPE_SIZE])
{
    uint32_t byte = text.data[0], code = 0;
    size_t len = utf8_char(text.data, text.len);
    bool is_json = style == DUN_TEXT_JSON;
    escape[0] = '\0';
    if (len == 0 && dun_slice_starts(text, DUN_TEXT_NUL)) {
        (void)snprintf(escape, ESCAPE_SIZE, "\\u0000");
        return strlen(DUN_TEXT_NUL);
    }
    if (len == 0 || (is_json && dun_slice_starts(text, "\\x"))) {
        (void)snprintf(escape, ESCAPE_SIZE, "%s\\x%02x", is_json ? "\\" : "", byte);
        return 1;
    }
    if (style == DUN_TEXT_LINES && (byte == '\n' || byte == '\t')) return 1;
    if (is_control(text, &code))
        (void)snprintf(escape, ESCAPE_SIZE, "\\u%04x", code);
    else if ((is_json || style == DUN_TEXT_QUOTED) && (byte == '"' || byte == '\\'))
        (void)snprintf(escape, ESCAPE_SIZE, "\\%c", (int)byte);
    return len;
}

size_t dun_text_escape(struct dun_slice *text, enum dun_text_style style, char *out, size_t size)
{
    size_t written = 0;
    while (text->len > 0) {
        char escape[ESCAPE_SIZE];
        size_t len = escape_first(*text, style, escape);
        struct dun_slice piece =
            escape[0] != '\0' ? dun_slice_str(escape) : dun_slice(text->data, len);
        if (written + piece.len >= size) break;
        memcpy(out + written, piece.data, piece.len);
        written += piece.len;
        *text = dun_slice(text->data + len, text->len - len);
    }
    out[written] = '\0';
    return written;
}

struct dun_slice dun_text_start(struct dun_slice text, size_t max)
{
    size_t end = 0;
    while (end < text.len) {
        size_t len = utf8_char(text.data + end, text.len - end);
        if (len == 0) len = 1;
        if (end + len > max) break;
        end += len;
    }
    return dun_slice(text.data, end);
}

static bool has_escapes(struct dun_slice text)
{
    char escape[ESCAPE_SIZE] = "";
    for (size_t at = 0; at < text.len && escape[0] == '\0';)
        at += escape_first(dun_slice(text.data + at, text.len - at), DUN_TEXT_LINE, escape);
    return escape[0] != '\0';
}

const char *dun_text_shell_word(const char *text, const char *placeholder,
                                char out[DUN_SHELL_WORD_SIZE])
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:,@%+";
    /* Only $'...' can hold what cannot be printed. */
    bool in_octal = has_escapes(dun_slice_str(text));
    const char *quote = text[0] == '\0' || text[strspn(text, plain)] != '\0' ? "'" : "";
    int len = snprintf(out, DUN_SHELL_WORD_SIZE, "%s%s", in_octal ? "$" : "", quote);
    for (const uint8_t *p = (const uint8_t *)text; *p != '\0'; p++) {
        if ((size_t)len + sizeof "'\\'''" > DUN_SHELL_WORD_SIZE) return placeholder;
        if (in_octal && (*p < ' ' || *p > '~' || *p == '\'' || *p == '\\'))
            len += sprintf(out + len, "\\%03o", *p);
        else if (*p == '\'')
            len += sprintf(out + len, "'\\''");
        else
            out[len++] = (char)*p;
    }
    memcpy(out + len, quote, strlen(quote) + 1);
    return out;
}

/* Returns the length of the start of @text that has none of @stops. */
static size_t span_without(struct dun_slice text, const char *stops)
{
    size_t len = 0;
    while (len < text.len && strchr(stops, text.data[len]) == NULL)
        len++;
    return len;
}

/* A password may have a slash or a question mark, so it can look like a bad port before a path. */
static bool has_user(struct dun_slice rest)
{
    size_t authority = span_without(rest, "/?#"), colon = span_without(rest, ":[");
    if (span_without(rest, "@") < authority) return true;
    if (colon >= authority || rest.data[colon] == '[') return false;
    size_t digits = colon + 1;
    while (digits < authority && rest.data[digits] >= '0' && rest.data[digits] <= '9')
        digits++;
    return digits < authority || digits == colon + 1 || digits - colon > PORT_TEXT_MAX;
}

const char *dun_text_url(struct dun_slice url, char *out, size_t size)
{
    size_t colon = span_without(url, ":/?#@");
    bool has_scheme = dun_slice_starts(dun_slice(url.data + colon, url.len - colon), "://");
    size_t scheme = has_scheme ? colon + strlen("://") : 0;
    struct dun_slice rest = dun_slice(url.data + scheme, url.len - scheme);
    const uint8_t *at = rest.len == 0 ? NULL : memrchr(rest.data, '@', rest.len);
    bool hides_user = at != NULL && has_user(rest);
    if (hides_user) {
        /* An @ after a question mark may be in the query, so nothing around it is safe to show. */
        size_t user = (size_t)(at - rest.data);
        rest = dun_slice(at, span_without(rest, "?#") < user ? 0 : rest.len - user);
    }
    int shown = (int)span_without(rest, "?#");
    bool hides_query = (size_t)shown < rest.len;
    (void)snprintf(out, size, "%.*s%s%.*s%s", (int)scheme, (const char *)url.data,
                   hides_user ? "***" : "", shown + hides_query, (const char *)rest.data,
                   hides_query ? "***" : "");
    return out;
}
