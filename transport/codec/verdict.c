/* transport/codec/verdict.c: see the header. */
#include "transport/codec/verdict.h"

#include "base/assert.h"
#include "base/limits.h"
#include "transport/codec/base64.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/payload.h"
#include "transport/codec/verdict_names.h"
#include "transport/codec/ws.h"

enum { REASON_MAX = 123 /* of a WebSocket's close frame */ };

struct members { /* of the body, and of the object in it */
    struct dun_slice result, error, disconnect, text, user, data, b64data;
    uint32_t code;
    bool temporary, expired;
};

#define AT(member) offsetof(struct members, member)

static const struct json_field outer[] = {
    {"result", JSON_FIELD_OBJECT, AT(result)},
    {"error", JSON_FIELD_OBJECT, AT(error)},
    {"disconnect", JSON_FIELD_OBJECT, AT(disconnect)},
};

static const struct json_field of_error[] = {
    {"code", JSON_FIELD_U32, AT(code)},
    {"message", JSON_FIELD_TEXT, AT(text)},
    {"temporary", JSON_FIELD_BOOL, AT(temporary)},
};

static const struct json_field of_disconnect[] = {
    {"code", JSON_FIELD_U32, AT(code)},
    {"reason", JSON_FIELD_TEXT, AT(text)},
};

/* In a refusal the other name of its text will do. */
static const struct json_field any_text[] = {
    {"message", JSON_FIELD_TEXT, AT(text)},
    {"reason", JSON_FIELD_TEXT, AT(text)},
};

static const struct json_field of_grant[] = {
    {"user", JSON_FIELD_TEXT, AT(user)},
    {"expired", JSON_FIELD_BOOL, AT(expired)},
};

static const struct json_field of_payload[] = {
    {"data", JSON_FIELD_RAW, AT(data)},
    {"b64data", JSON_FIELD_TEXT, AT(b64data)},
};

/* Cuts between two characters. */
static struct dun_slice cut_text(struct dun_slice text, size_t max)
{
    if (text.len <= max) return text;
    while ((text.data[max] & 0xc0) == 0x80)
        max--;
    return dun_slice(text.data, max);
}

static const char *read_refusal(struct members *m, struct dun_buf *scratch, struct verdict *out)
{
    bool closes = out->kind == VERDICT_DISCONNECT;
    struct dun_slice object = closes ? m->disconnect : m->error;
    dun_err e = closes ? json_obj_read(object, of_disconnect, DUN_COUNT(of_disconnect), scratch, m)
                       : json_obj_read(object, of_error, DUN_COUNT(of_error), scratch, m);
    if (e != DUN_OK) return "code has to be a whole number, and message or reason a string";
    if (m->text.len == 0 &&
        json_obj_read(object, any_text, DUN_COUNT(any_text), scratch, m) != DUN_OK)
        m->text.len = 0;
    struct dun_slice text = cut_text(m->text, closes ? REASON_MAX : VERDICT_TEXT_MAX);
    /* The SDK for JavaScript ignores the code if the reason is JSON. */
    if (text.len == 0 || (closes && json_check(text) == DUN_OK)) text = dun_slice_str("refused");
    out->code = m->code;
    if (!closes && m->code == 0) out->code = VERDICT_ERROR_DEFAULT;
    if (closes && (m->code > UINT16_MAX || !ws_close_code_valid((uint16_t)m->code)))
        out->code = VERDICT_DISCONNECT_DEFAULT;
    out->temporary = m->temporary;
    memcpy(out->text, text.data, text.len);
    return NULL;
}

static const char *read_grant(const struct members *m, struct dun_buf *scratch, struct verdict *out)
{
    dun_err e = jwt_read_claims(m->result, scratch, &out->grant);
    if (e == DUN_E_TOO_BIG) return "expire_at must be seconds since 1970, not milliseconds";
    if (e != DUN_OK || m->user.len > DUN_TOKEN_MAX)
        return "a member of result has the wrong type, or user, info or meta is over 16 KiB";
    if (out->grant.data.len + out->grant.subs.len > DUN_PAYLOAD_DEFAULT)
        return "data and subs are over 64 KiB";
    out->grant.sub = m->user;
    if (m->expired) { /* the same as an expiry long ago */
        out->grant.has_expire_at = true;
        out->grant.expire_at_s = 1;
    }
    return NULL;
}

static const char *read_payload(const struct members *m, struct dun_buf *scratch,
                                struct verdict *out)
{
    out->result = m->result;
    uint8_t *to = scratch->data + scratch->len;
    size_t n;
    if (!dun_slice_is(m->data, "null")) out->payload = m->data;
    if (m->b64data.len == 0) return NULL;
    if (!base64_read(m->b64data, BASE64_PADDED, to + 1, scratch->cap - scratch->len - 1, &n))
        return "b64data is not padded standard base64";
    to[0] = PAYLOAD_MARK;
    scratch->len += n + 1;
    out->payload = dun_slice(to, n + 1);
    return NULL;
}

const char *verdict_read(struct dun_slice body, bool grants, struct dun_buf *scratch,
                         struct verdict *out)
{
    struct members m = {0};
    /* For a copy of the body, its texts, and its claims. No slice below moves any more. */
    dun_buf_reserve(scratch, 3 * body.len + jwt_claims_room(body));
    if (json_check(body) != DUN_OK) return "its answer is no JSON object";
    body = verdict_names_normalize(body, scratch);
    if (json_type_of(body) != JSON_NULL &&
        json_obj_read(body, outer, DUN_COUNT(outer), scratch, &m) != DUN_OK)
        return "its answer is no JSON object with an object named result, error or disconnect";
    *out = (struct verdict){.kind = m.disconnect.len > 0 ? VERDICT_DISCONNECT
                                    : m.error.len > 0    ? VERDICT_ERROR
                                    : m.result.len > 0   ? VERDICT_RESULT
                                                         : VERDICT_EMPTY};
    if (out->kind == VERDICT_EMPTY) return NULL;
    if (out->kind != VERDICT_RESULT) return read_refusal(&m, scratch, out);
    dun_err e = grants ? json_obj_read(m.result, of_grant, DUN_COUNT(of_grant), scratch, &m)
                       : json_obj_read(m.result, of_payload, DUN_COUNT(of_payload), scratch, &m);
    if (e != DUN_OK) return "a member of its answer has the wrong type; user has to be a string";
    return grants ? read_grant(&m, scratch, out) : read_payload(&m, scratch, out);
}
