/* transport/codec/field.h: lenient access to the members of a JSON object, for documents that another
 * release may have written. */
#ifndef DUN_TRANSPORT_CODEC_FIELD_H
#define DUN_TRANSPORT_CODEC_FIELD_H

#include "transport/codec/json.h"

/* These take valid JSON, or an empty slice. What is absent is empty, or 0. */
struct dun_slice field(struct dun_slice object, const char *name);
struct dun_slice field_text(struct dun_slice object, const char *name); /* still escaped */
/* As field_text(), but empty for a value that is no string. */
struct dun_slice field_string(struct dun_slice object, const char *name);
double field_number(struct dun_slice object, const char *name);
uint64_t field_u64(struct dun_slice object, const char *name);
bool field_is_true(struct dun_slice object, const char *name);
struct json_iter field_items(struct dun_slice object, const char *name);
struct json_iter field_members(struct dun_slice object, const char *name);

/* ---- many members in one pass ---- */

struct optional_bool {
    bool is_present, value;
};

struct optional_i64 {
    bool is_present;
    int64_t value;
};

enum field_kind {
    FIELD_JSON,
    FIELD_STRING,
    FIELD_BOOL,
    FIELD_U64,
    FIELD_I64,
    FIELD_NUMBER,
    FIELD_OPTIONAL_BOOL,
    FIELD_OPTIONAL_I64
};

struct field_row {
    const char *path; /* as "disk.sync", which has to follow the FIELD_JSON row "disk" */
    size_t len, at;
    enum field_kind kind;
};

/* clang-format off */
/* The @member of the struct @type has the name of the JSON member, and its C type gives the kind. */
#define FIELD_ROW(type, member)                                                                  \
    {#member, sizeof #member - 1, offsetof(type, member),                                        \
     _Generic(((type *)0)->member, struct dun_slice: FIELD_STRING, bool: FIELD_BOOL,             \
              uint64_t: FIELD_U64, int64_t: FIELD_I64, double: FIELD_NUMBER,                     \
              struct optional_bool: FIELD_OPTIONAL_BOOL, struct optional_i64: FIELD_OPTIONAL_I64)}
/* Likewise for a slice that gets a value's JSON, or for a struct that begins with such a slice. */
#define FIELD_JSON_ROW(type, member) {#member, sizeof #member - 1, offsetof(type, member), FIELD_JSON}
/* clang-format on */

/* Unlike json_obj_read(), this leaves strings escaped, and skips a member of the wrong type. */
void field_read(struct dun_slice object, const struct field_row *rows, size_t count, void *out);

#endif
