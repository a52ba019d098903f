/* transport/codec/log_json.c: see the header. */
#include "transport/codec/log_json.h"

#include "base/assert.h"
#include "base/log_fields.h"
#include "base/text.h"

#include <stdio.h>
#include <string.h>

#define TRUNCATED_END ",\"truncated\":true}"

enum {
    /* The rest is kept for a closing quote and the end of the object. */
    MEMBERS_MAX = DUN_LOG_ENCODED_MAX - 1 - sizeof TRUNCATED_END
};

static const char *const own_names[] = {"time", "level", "event", "truncated"};
/* A boot is too large for a double. The others are numbers in some events and texts in others. */
static const char *const text_names[] = {"boot", "code", "commit", "from", "keys"};

struct line {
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

static void put_bytes(struct line *l, struct dun_slice bytes)
{
    if (l->len + bytes.len > MEMBERS_MAX) l->truncated = true;
    if (l->truncated) return;
    memcpy(l->out + l->len, bytes.data, bytes.len);
    l->len += bytes.len;
}

static void put_escaped(struct line *l, struct dun_slice text)
{
    if (l->truncated) return;
    l->len += dun_text_escape(&text, DUN_TEXT_JSON, l->out + l->len, MEMBERS_MAX + 1 - l->len);
    l->truncated = text.len > 0;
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

static void put_field(struct line *l, const struct dun_log_field *f)
{
    bool is_number = f->is_integer && !is_among(f->name, text_names, DUN_COUNT(text_names));
    put_member(l, is_among(f->name, own_names, DUN_COUNT(own_names)) ? "field_" : "",
               f->name.len > 0 ? f->name : dun_slice_str("rest"), f->value, is_number);
}

void log_json_encode(char out[DUN_LOG_ENCODED_MAX], const char *time, enum dun_log_level level,
                     const char *fmt, va_list args)
{
    struct line l = {.out = out};
    struct dun_log_fields fields;
    va_list own;
    va_copy(own, args);
    dun_log_fields_init(&fields, fmt, &own);
    put_member(&l, "", dun_slice_str("time"), dun_slice_str(time), false);
    put_member(&l, "", dun_slice_str("level"), dun_slice_str(dun_log_level_name(level)), false);
    put_member(&l, "", dun_slice_str("event"), fields.event, false);
    for (struct dun_log_field f; !l.truncated && dun_log_fields_next(&fields, &f);)
        put_field(&l, &f);
    va_end(own);
    (void)snprintf(out + l.len, DUN_LOG_ENCODED_MAX - l.len, "%s",
                   l.truncated || fields.lacks_fields ? TRUNCATED_END : "}");
}
