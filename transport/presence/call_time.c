/* transport/presence/call_time.c: see the header. */
#include "transport/presence/call_time.h"

static bool read_number(struct dun_slice object, const char *name, uint64_t *out)
{
    struct json_member m;
    return json_find(object, name, &m) && json_get_u64(m.value, out) == DUN_OK;
}

dun_err call_time_read(struct dun_slice body, struct call_time *out)
{
    struct json_member m;
    if (json_check_type(body, JSON_OBJECT) != DUN_OK || !json_find(body, "called", &m) ||
        m.type == JSON_NULL)
        return DUN_E_UNKNOWN;
    bool ok = m.type == JSON_OBJECT && read_number(m.value, "at_ms", &out->at_ms) &&
              read_number(m.value, "ago_ms", &out->ago_ms);
    return ok ? DUN_OK : DUN_E_MALFORMED;
}

void call_time_write(struct dun_buf *b, const struct call_time *t)
{
    struct json_obj body = json_obj_begin(b);
    struct json_obj called = json_obj_object(&body, "called");
    json_obj_u64_always(&called, "at_ms", t->at_ms);
    json_obj_u64_always(&called, "ago_ms", t->ago_ms);
    json_obj_end(&called);
    json_obj_end(&body);
}
