/* transport/codec/field.c: see the header. */
#include "transport/codec/field.h"

#include "base/assert.h"

#include <stdio.h>
#include <stdlib.h>

struct dun_slice field(struct dun_slice object, const char *name)
{
    struct json_member m;
    return object.len > 0 && json_find(object, name, &m) ? m.value : dun_slice("", 0);
}

struct dun_slice field_text(struct dun_slice object, const char *name)
{
    struct dun_slice v = field(object, name);
    return v.len >= 2 && v.data[0] == '"' ? dun_slice(v.data + 1, v.len - 2) : v;
}

struct dun_slice field_string(struct dun_slice object, const char *name)
{
    struct dun_slice v = field(object, name);
    return v.len >= 2 && v.data[0] == '"' ? dun_slice(v.data + 1, v.len - 2) : dun_slice("", 0);
}

static double number_of(struct dun_slice v)
{
    char text[32];
    (void)snprintf(text, sizeof text, "%.*s", (int)v.len, (const char *)v.data);
    double n = strtod(text, NULL);
    return n > 0 && n < (double)INT64_MAX ? n : 0;
}

double field_number(struct dun_slice object, const char *name)
{
    return number_of(field(object, name));
}

uint64_t field_u64(struct dun_slice object, const char *name)
{
    uint64_t n;
    return json_get_u64(field(object, name), &n) == DUN_OK ? n : 0;
}

bool field_is_true(struct dun_slice object, const char *name)
{
    return dun_slice_is(field(object, name), "true");
}

struct json_iter field_items(struct dun_slice object, const char *name)
{
    struct dun_slice v = field(object, name);
    struct json_iter it;
    if (v.len == 0 || v.data[0] != '[') v = dun_slice_str("[]");
    if (json_array(v, &it) != DUN_OK) DUN_UNREACHABLE();
    return it;
}

struct json_iter field_members(struct dun_slice object, const char *name)
{
    struct dun_slice v = field(object, name);
    struct json_iter it;
    if (v.len == 0 || v.data[0] != '{') v = dun_slice_str("{}");
    if (json_object(v, &it) != DUN_OK) DUN_UNREACHABLE();
    return it;
}

static void store_value(const struct json_member *m, enum field_kind kind, void *to)
{
    struct dun_slice v = m->value;
    uint64_t u;
    int64_t i;
    bool is_true = dun_slice_is(v, "true");
    if (kind == FIELD_JSON) *(struct dun_slice *)to = v;
    if (kind == FIELD_STRING && m->type == JSON_STRING)
        *(struct dun_slice *)to = dun_slice(v.data + 1, v.len - 2);
    if (kind == FIELD_BOOL) *(bool *)to = is_true;
    if (kind == FIELD_U64 && json_get_u64(v, &u) == DUN_OK) *(uint64_t *)to = u;
    if (kind == FIELD_I64 && json_get_i64(v, &i) == DUN_OK) *(int64_t *)to = i;
    if (kind == FIELD_NUMBER) *(double *)to = number_of(v);
    if (kind == FIELD_OPTIONAL_BOOL && m->type == JSON_BOOL)
        *(struct optional_bool *)to = (struct optional_bool){true, is_true};
    if (kind == FIELD_OPTIONAL_I64 && json_get_i64(v, &i) == DUN_OK)
        *(struct optional_i64 *)to = (struct optional_i64){true, i};
}

/* The first @skip bytes of each path name @object itself. */
static void read_members(struct dun_slice object, const struct field_row *rows,
                         const struct field_row *end, size_t skip, char *out)
{
    struct json_iter it;
    if (object.len == 0 || json_object(object, &it) != DUN_OK) return;
    for (struct json_member m; json_next_member(&it, &m);)
        for (const struct field_row *r = rows; r < end; r++)
            if (dun_slice_eq(m.key, dun_slice(r->path + skip, r->len - skip)))
                store_value(&m, r->kind, out + r->at);
}

void field_read(struct dun_slice object, const struct field_row *rows, size_t count, void *out)
{
    read_members(object, rows, rows + count, 0, out);
    for (const struct field_row *r = rows; r < rows + count; r++) {
        const struct field_row *end = r + 1;
        while (end < rows + count && strncmp(end->path, r->path, r->len) == 0 &&
               end->path[r->len] == '.')
            end++;
        if (end > r + 1)
            read_members(*(struct dun_slice *)(void *)((char *)out + r->at), r + 1, end, r->len + 1,
                         out);
    }
}
