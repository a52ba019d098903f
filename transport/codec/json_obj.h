/* transport/codec/json_obj.h: objects with known members, read by a table and
 * written member by member, and arrays, written element by element.
 * Why: the client protocol, the server API and tokens are some thirty small
 * objects. One table reader gives them all the same strictness, one writer the
 * same rule on what is left out. */
#ifndef DUN_TRANSPORT_CODEC_JSON_OBJ_H
#define DUN_TRANSPORT_CODEC_JSON_OBJ_H

#include "transport/codec/json.h"

/* ---- reading ---- */

/* What a member must be, and the C type it goes to. */
enum json_field_kind {
    JSON_FIELD_TEXT,   /* string -> struct dun_slice, decoded */
    JSON_FIELD_RAW,    /* any value, null too -> struct dun_slice, raw text */
    JSON_FIELD_OBJECT, /* object -> struct dun_slice, raw text */
    JSON_FIELD_ARRAY,  /* array -> struct dun_slice, raw text */
    JSON_FIELD_BOOL,   /* -> bool */
    JSON_FIELD_U64,    /* -> uint64_t */
    JSON_FIELD_U32,    /* -> uint32_t */
    JSON_FIELD_I64,    /* -> int64_t */
    JSON_FIELD_I32,    /* -> int32_t */
};

struct json_field {
    const char *name;
    enum json_field_kind kind;
    size_t at; /* offsetof in the struct to fill */
};

/* Fill @out from the validated @object. Members not in the table are ignored,
 * null leaves a field alone (but for RAW), the last of duplicates wins.
 * @scratch as in json_get_string. Errors: DUN_E_MALFORMED, not an object, or a
 * member of the wrong type; *out may then be half filled. */
DUN_MUST_USE dun_err json_obj_read(struct dun_slice object, const struct json_field *fields,
                                   size_t count, struct dun_buf *scratch, void *out);
/* The same, but "Name" counts as "name", as in Go. The names in @fields begin with a small letter. */
DUN_MUST_USE dun_err json_obj_read_any_case(struct dun_slice object,
                                            const struct json_field *fields, size_t count,
                                            struct dun_buf *scratch, void *out);
/* After json_obj_read_any_case() has failed on an object: the index of the field that it could not read. */
size_t json_obj_wrong_field(struct dun_slice object, const struct json_field *fields, size_t count,
                            struct dun_buf *scratch, void *out);

/* ---- writing ---- */

struct json_obj {
    struct dun_buf *b;
    bool any; /* a member was written: a comma is due */
};

struct json_obj json_obj_begin(struct dun_buf *b); /* writes '{' */
void json_obj_end(struct json_obj *o);             /* writes '}' */
/* Comma if due, the key and its colon; the caller writes the value. @name is
 * ASCII without anything to escape. */
void json_obj_key(struct json_obj *o, const char *name);
/* These leave the member out when it is empty, 0 or false. */
void json_obj_text(struct json_obj *o, const char *name, struct dun_slice text);
void json_obj_raw(struct json_obj *o, const char *name, struct dun_slice value); /* no CR, LF */
void json_obj_u64(struct json_obj *o, const char *name, uint64_t v);
void json_obj_i64(struct json_obj *o, const char *name, int64_t v);
void json_obj_bool(struct json_obj *o, const char *name, bool v);
/* These write it always. */
void json_obj_text_always(struct json_obj *o, const char *name, struct dun_slice text);
void json_obj_u64_always(struct json_obj *o, const char *name, uint64_t v);
void json_obj_i64_always(struct json_obj *o, const char *name, int64_t v);
void json_obj_bool_always(struct json_obj *o, const char *name, bool v);
void json_obj_str(struct json_obj *o, const char *name, const char *text); /* NULL: null */
void json_obj_null(struct json_obj *o, const char *name);
/* @v with @decimals digits after the point; null if it is not finite, as JSON has no such number.
 */
void json_obj_fixed(struct json_obj *o, const char *name, double v, int decimals);
/* As json_obj_key, for a name that is data: any valid UTF-8. */
void json_obj_key_text(struct json_obj *o, struct dun_slice name);

struct json_arr {
    struct dun_buf *b;
    bool any; /* an element was written: a comma is due */
};

struct json_arr json_arr_begin(struct dun_buf *b); /* writes '[' */
void json_arr_end(struct json_arr *a);             /* writes ']' */
void json_arr_next(struct json_arr *a);            /* comma if due; the caller writes the element */
void json_arr_text(struct json_arr *a, struct dun_slice text);
void json_arr_u64(struct json_arr *a, uint64_t v);

/* These begin a nested value. End it before writing more to its parent. */
struct json_obj json_obj_object(struct json_obj *o, const char *name);
struct json_arr json_obj_array(struct json_obj *o, const char *name);
struct json_obj json_arr_object(struct json_arr *a);

#endif
