/* base/log_fields.c: see the header. */
#include "base/log_fields.h"

#include <stdio.h>

/* Returns how much of the text comes from the format before @at. */
static size_t text_offset(struct dun_log_fields *f, char *at)
{
    char kept = *at;
    va_list args;
    *at = '\0';
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): the caller has started the list */
    va_copy(args, *f->args);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral" /* the compiler has checked the whole format */
    int len = vsnprintf(NULL, 0, f->format, args);
#pragma GCC diagnostic pop
    va_end(args);
    *at = kept;
    return (size_t)len < sizeof f->text ? (size_t)len : strlen(f->text);
}

/* Returns the text that the part of the format between @from and @to has produced. */
static struct dun_slice text_of(struct dun_log_fields *f, char *from, char *to)
{
    if (memchr(from, '%', (size_t)(to - from)) == NULL) return dun_slice(from, (size_t)(to - from));
    size_t start = text_offset(f, from);
    return dun_slice(f->text + start, text_offset(f, to) - start);
}

/* Returns true if the format between @from and @to is a plain decimal integer. */
static bool is_integer_format(const char *from, const char *to)
{
    if (*from != '%') return to - from == 1 && *from >= '0' && *from <= '9';
    const char *conversion = from + 1 + strspn(from + 1, "lz");
    return conversion + 1 == to && (*conversion == 'u' || *conversion == 'd');
}

void dun_log_fields_init(struct dun_log_fields *f, const char *fmt, va_list *args)
{
    va_list copy;
    f->args = args;
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): the caller has started the list */
    va_copy(copy, *args);
    (void)vsnprintf(f->text, sizeof f->text, fmt, copy);
    va_end(copy);
    /* Of a format that is too long only the event is kept, since a cut could split a conversion. */
    f->lacks_fields = strlen(fmt) >= sizeof f->format;
    (void)snprintf(f->format, sizeof f->format, "%.*s",
                   (int)strcspn(fmt, f->lacks_fields ? " " : ""), fmt);
    f->next = f->format + strcspn(f->format, " ");
    f->event = text_of(f, f->format, f->next);
}

bool dun_log_fields_next(struct dun_log_fields *f, struct dun_log_field *out)
{
    char *at = f->next + strspn(f->next, " "), *equals = at + strcspn(at, "= ");
    if (*at == '\0') return false;
    if (*equals != '=') {
        f->next = at + strlen(at);
        *out = (struct dun_log_field){.value = text_of(f, at, f->next)};
        return true;
    }
    bool quoted = equals[1] == '"';
    char *from = equals + 1 + quoted, *to = from + strcspn(from, quoted ? "\"" : " ");
    *out = (struct dun_log_field){text_of(f, at, equals), text_of(f, from, to), quoted,
                                  !quoted && is_integer_format(from, to)};
    f->next = to + (*to == '"');
    return true;
}
