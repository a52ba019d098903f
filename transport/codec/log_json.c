/* transport/codec/log_json.c: see the header. */
#include "transport/codec/log_json.h"

#include "base/assert.h"
#include "base/terminal.h"
#include "transport/codec/utf8.h"

#include <stdio.h>
#include <string.h>

#define TRUNCATED_END ",\"truncated\":true}"

enum {
    FORMAT_MAX = 1024,
    /* The rest is kept for a closing quote and the end of the object. */
    MEMBERS_MAX = DUN_LOG_ENCODED_MAX - 1 - sizeof TRUNCATED_END
};

static const char *const own_names[] = {"time", "level", "event", "truncated"};
/* A boot is too large for a double. The others are numbers in some events and texts in others. */
static const char *const text_names[] = {"boot", "code", "commit", "from", "keys"};

struct line {
    char format[FORMAT_MAX];
    va_list args;
    /* The line as text. Its JSON is longer, so a text that is cut here never fits there. */
    char text[DUN_LOG_ENCODED_MAX];
    char *out;
    size_t len;
    bool truncated;
};

static bool is_among(struct dun_slice name, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (dun_slice_is(name, names[i])) return true;
    return false;
}

/* Returns how much of the text comes from the format before @at. */
static size_t text_offset(struct line *l, char *at)
{
    char kept = *at;
    va_list args;
    *at = '\0';
    va_copy(args, l->args);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral" /* the compiler has checked the whole format */
    int len = vsnprintf(NULL, 0, l->format, args);
#pragma GCC diagnostic pop
    va_end(args);
    *at = kept;
    return (size_t)len < sizeof l->text ? (size_t)len : strlen(l->text);
}

/* Returns the text that the part of the format between @from and @to has produced. */
static struct dun_slice text_of(struct line *l, char *from, char *to)
{
    if (memchr(from, '%', (size_t)(to - from)) == NULL) return dun_slice(from, (size_t)(to - from));
    size_t start = text_offset(l, from);
    return dun_slice(l->text + start, text_offset(l, to) - start);
}

static void put_bytes(struct line *l, struct dun_slice bytes)
{
    if (l->len + bytes.len > MEMBERS_MAX) l->truncated = true;
    if (l->truncated) return;
    memcpy(l->out + l->len, bytes.data, bytes.len);
    l->len += bytes.len;
}

static void put_escaped(struct line *l, struct dun_slice text)
{
    while (text.len > 0 && !l->truncated) {
        char escape[16] = "";
        uint32_t code = text.data[0];
        size_t len = utf8_char(text.data, text.len);
        if (len == 0) {
            len = 1;
            (void)snprintf(escape, sizeof escape, "\\ufffd");
        } else if (code == '"' || code == '\\') {
            (void)snprintf(escape, sizeof escape, "\\%c", (int)code);
        } else if (code < ' ' || dun_terminal_control_at(text, &code) != 0) {
            (void)snprintf(escape, sizeof escape, "\\u%04x", code);
        }
        put_bytes(l, escape[0] != '\0' ? dun_slice_str(escape) : dun_slice(text.data, len));
        text = dun_slice(text.data + len, text.len - len);
    }
}

/* A string may be cut short. A name or a number is written whole or not at all. */
static void put_member(struct line *l, const char *prefix, struct dun_slice name,
                       struct dun_slice value, bool is_number)
{
    size_t start = l->len;
    put_bytes(l, dun_slice_str(start == 0 ? "{\"" : ",\""));
    put_bytes(l, dun_slice_str(prefix));
    put_escaped(l, name);
    put_bytes(l, dun_slice_str("\":"));
    put_bytes(l, is_number ? value : dun_slice_str("\""));
    if (l->truncated) {
        l->len = start;
    } else if (!is_number) {
        put_escaped(l, value);
        l->out[l->len++] = '"';
    }
}

/* Returns true if the format between @from and @to is a plain decimal integer. */
static bool is_integer_format(const char *from, const char *to)
{
    if (*from != '%') return to - from == 1 && *from >= '0' && *from <= '9';
    const char *conversion = from + 1 + strspn(from + 1, "lz");
    return conversion + 1 == to && (*conversion == 'u' || *conversion == 'd');
}

/* Writes the field whose format begins at @at, and returns the end of that format. */
static char *put_field(struct line *l, char *at)
{
    char *equals = at + strcspn(at, "= ");
    if (*equals != '=') {
        char *end = at + strlen(at);
        put_member(l, "", dun_slice_str("rest"), text_of(l, at, end), false);
        return end;
    }
    bool quoted = equals[1] == '"';
    char *from = equals + 1 + quoted;
    char *to = from + strcspn(from, quoted ? "\"" : " ");
    struct dun_slice name = text_of(l, at, equals);
    bool is_number = !quoted && is_integer_format(from, to) &&
                     !is_among(name, text_names, DUN_COUNT(text_names));
    put_member(l, is_among(name, own_names, DUN_COUNT(own_names)) ? "field_" : "", name,
               text_of(l, from, to), is_number);
    return to + (*to == '"');
}

void log_json_encode(char out[DUN_LOG_ENCODED_MAX], const char *time, enum dun_log_level level,
                     const char *fmt, va_list args)
{
    struct line l = {.out = out};
    va_copy(l.args, args);
    (void)vsnprintf(l.text, sizeof l.text, fmt, args);
    /* Of a format that is too long only the event is kept, since a cut could split a conversion. */
    bool fits = strlen(fmt) < sizeof l.format;
    (void)snprintf(l.format, sizeof l.format, "%.*s", (int)strcspn(fmt, fits ? "" : " "), fmt);
    char *at = l.format + strcspn(l.format, " ");
    put_member(&l, "", dun_slice_str("time"), dun_slice_str(time), false);
    put_member(&l, "", dun_slice_str("level"), dun_slice_str(dun_log_level_name(level)), false);
    put_member(&l, "", dun_slice_str("event"), text_of(&l, l.format, at), false);
    while (*at != '\0' && !l.truncated)
        at = put_field(&l, at + strspn(at, " "));
    va_end(l.args);
    (void)snprintf(out + l.len, DUN_LOG_ENCODED_MAX - l.len, "%s",
                   l.truncated || !fits ? TRUNCATED_END : "}");
}
