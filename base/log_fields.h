/* base/log_fields.h: splits the arguments of dun_log() into an event and its fields.
 * (1) The fields come from the format string, never from the text of a value. So users' text cannot
 *     forge a field, and no caller has to escape it. A format must spell out each NAME=VALUE. */
#ifndef DUN_BASE_LOG_FIELDS_H
#define DUN_BASE_LOG_FIELDS_H

#include "base/log_encoder.h"
#include "base/slice.h"

enum { DUN_LOG_FORMAT_MAX = 2048 };

struct dun_log_fields {
    struct dun_slice event;
    char format[DUN_LOG_FORMAT_MAX], *next;
    bool lacks_fields; /* the format was too long */
    va_list *args;     /* borrowed, and only ever copied */
    /* The line without escapes. An encoded line is longer, so what is cut here never fits there. */
    char text[DUN_LOG_ENCODED_MAX];
};

struct dun_log_field {
    struct dun_slice name; /* empty: @value is the rest of a format that has no further NAME= */
    struct dun_slice value;
    bool is_quoted, is_integer; /* in the format */
};

void dun_log_fields_init(struct dun_log_fields *f, const char *fmt, va_list *args)
    __attribute__((format(printf, 2, 0)));
/* Returns false after the last field. The slices point into @f. */
bool dun_log_fields_next(struct dun_log_fields *f, struct dun_log_field *out);

#endif
