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

double field_number(struct dun_slice object, const char *name)
{
    struct dun_slice v = field(object, name);
    char text[32];
    (void)snprintf(text, sizeof text, "%.*s", (int)v.len, (const char *)v.data);
    double n = strtod(text, NULL);
    return n > 0 && n < (double)INT64_MAX ? n : 0;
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
