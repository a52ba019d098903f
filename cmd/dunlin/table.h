/* cmd/dunlin/table.h: a server's JSON as columns of text, which cannot control a terminal. */
#ifndef DUN_CMD_DUNLIN_TABLE_H
#define DUN_CMD_DUNLIN_TABLE_H

#include "base/buf.h"
#include "transport/codec/field.h"
#include "transport/codec/json_obj.h"

/* Appends @json, with the control characters that JSON allows raw as escapes. */
void table_safe_text(struct dun_buf *out, struct dun_slice json);

enum { PROSE_SIZE = 1024, DURATION_SIZE = 48, BYTES_SIZE = 32 };

/* Writes the string @name of @object as a person reads it: only control characters stay escaped.
 * Returns @out, which is empty if there is no such string. */
const char *table_prose(struct dun_slice object, const char *name, char out[PROSE_SIZE]);
/* Writes @s seconds, rounded down to their two largest units, as in "3d4h". Returns @text. */
const char *table_duration(uint64_t s, char text[DURATION_SIZE]);
/* Writes the number @name of @object in KiB or MiB. Returns @text. */
const char *table_bytes(struct dun_slice object, const char *name, char text[BYTES_SIZE]);

/* Ends @o, prints its buffer as one line, and frees the buffer. */
void print_json_line(struct json_obj *o);

enum { TABLE_COLUMNS_MAX = 12 };

/* Begin with table_begin(), then add the cells row by row. */
struct table {
    struct dun_buf cells; /* each ends with a NUL */
    size_t widths[TABLE_COLUMNS_MAX];
    uint32_t columns, count;
};

/* @heads: separated by blanks. */
struct table table_begin(const char *heads);
void table_add(struct table *t, struct dun_slice json); /* empty: a dash */
void table_addf(struct table *t, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Adds the strings of @names as one cell. A server names only as many of the @total as fit into its reply. */
void table_add_names(struct table *t, struct json_iter names, double total);
/* Appends the lines to @out, and frees the table. */
void table_end(struct table *t, struct dun_buf *out);

#endif
