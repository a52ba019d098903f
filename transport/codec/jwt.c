/* transport/codec/jwt.c: signature first, then claims.
 * Nothing of the payload is looked at before the signature holds; of the header
 * only `alg`, `kid` and `crit` are. */
#include "transport/codec/jwt.h"

#include "base/assert.h"
#include "base/limits.h"
#include "transport/codec/base64.h"
#include "transport/codec/json_obj.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

/* Decode strict base64 behind what @scratch holds; room must be there. */
static dun_err unbase64(struct dun_slice text, enum base64_kind kind, struct dun_buf *scratch,
                        struct dun_slice *out)
{
    size_t n = 0, room = text.len / 4 * 3 + 3;
    DUN_ASSERT(scratch->cap - scratch->len >= room);
    uint8_t *to = scratch->data + scratch->len;
    if (!base64_read(text, kind, to, room, &n)) return DUN_E_MALFORMED;
    scratch->len += n;
    *out = dun_slice(to, n);
    return DUN_OK;
}

/* A part of a token should have no padding, but some signers add it. */
static dun_err read_part(struct dun_slice text, struct dun_buf *scratch, struct dun_slice *out)
{
    size_t least = text.len % 4 == 0 && text.len > 0 ? text.len - 2 : text.len;
    while (text.len > least && text.data[text.len - 1] == '=')
        text.len--;
    return unbase64(text, BASE64_URL, scratch, out);
}

struct parts {
    struct dun_slice header, payload, signature, signed_text;
};

static dun_err split(struct dun_slice token, struct parts *out)
{
    if (token.len == 0) return DUN_E_MALFORMED;
    const uint8_t *end = token.data + token.len;
    const uint8_t *a = memchr(token.data, '.', token.len);
    const uint8_t *b = a == NULL ? NULL : memchr(a + 1, '.', (size_t)(end - a - 1));
    if (b == NULL || memchr(b + 1, '.', (size_t)(end - b - 1)) != NULL) return DUN_E_MALFORMED;
    out->header = dun_slice(token.data, (size_t)(a - token.data));
    out->payload = dun_slice(a + 1, (size_t)(b - a - 1));
    out->signature = dun_slice(b + 1, (size_t)(end - b - 1));
    out->signed_text = dun_slice(token.data, (size_t)(b - token.data));
    if (out->header.len == 0 || out->payload.len == 0) return DUN_E_MALFORMED;
    return DUN_OK;
}

struct header {
    enum jwt_alg alg;     /* JWT_ALG_COUNT: none of ours */
    struct dun_slice kid; /* empty if it has none */
};

/* Does one of the keys that the header allows make this signature? If so, *@index is that key's. */
static dun_err check_signature(const struct parts *p, const struct header *h,
                               const struct jwt_policy *policy, struct dun_buf *scratch,
                               size_t *index)
{
    struct dun_slice given;
    uint32_t tries = 0;
    bool named = false;
    dun_err e = read_part(p->signature, scratch, &given);
    if (e != DUN_OK) return e;
    for (size_t i = 0; i < policy->key_count && h->kid.len > 0; i++) {
        const struct jwt_key *k = &policy->keys[i];
        if (!dun_slice_eq(k->id, h->kid)) continue;
        *index = i;
        if (jwt_key_signed(k, h->alg, p->signed_text, given)) return DUN_OK;
        named = true; /* for another algorithm it may be there once more */
    }
    if (named) return DUN_E_DENIED;
    for (size_t i = 0; i < policy->key_count && tries < JWT_TRIES_MAX; i++) {
        const struct jwt_key *k = &policy->keys[i];
        if (k->id.len > 0 && h->kid.len > 0) continue; /* it is another */
        if (!jwt_alg_is_secret(h->alg) && jwt_key_has(k, h->alg)) tries++;
        *index = i;
        if (jwt_key_signed(k, h->alg, p->signed_text, given)) return DUN_OK;
    }
    return h->kid.len == 0 ? DUN_E_DENIED : DUN_E_UNKNOWN;
}

static dun_err check_header(struct dun_slice raw, struct dun_buf *scratch, struct header *out)
{
    struct members {
        struct dun_slice alg, kid;
    } m = {0};
    static const struct json_field fields[] = {
        {"alg", JSON_FIELD_TEXT, offsetof(struct members, alg)},
        {"kid", JSON_FIELD_RAW, offsetof(struct members, kid)}};
    struct dun_slice header;
    dun_err e = read_part(raw, scratch, &header);
    if (e != DUN_OK) return e;
    if (json_check_type(header, JSON_OBJECT) != DUN_OK) return DUN_E_MALFORMED;
    if (json_find(header, "crit", &(struct json_member){0})) return DUN_E_DENIED; /* RFC 7515 */
    e = json_obj_read(header, fields, DUN_COUNT(fields), scratch, &m);
    if (e != DUN_OK || m.alg.len == 0) return DUN_E_MALFORMED;
    out->alg = jwt_alg_named(m.alg);
    return jwt_key_read_id(m.kid, scratch, &out->kid);
}

/* ---- claims ---- */

/* The claims as JSON text; empty if absent. */
struct raw_claims {
    struct dun_slice sub, channel, client, exp, nbf, expire_at, info, b64info, data, b64data,
        channels, subs, override, meta, iss, aud, acl, iat;
};

#define RAW(name) {#name, JSON_FIELD_RAW, offsetof(struct raw_claims, name)}
static const struct json_field fields[] = {
    RAW(sub),      RAW(channel), RAW(client), RAW(exp),     RAW(nbf),      RAW(expire_at),
    RAW(info),     RAW(b64info), RAW(data),   RAW(b64data), RAW(channels), RAW(subs),
    RAW(override), RAW(meta),    RAW(iss),    RAW(aud),     RAW(acl),      RAW(iat)};
#undef RAW

/* Libraries write null for a claim that was not set. */
static bool is_absent(struct dun_slice value)
{
    return value.len == 0 || dun_slice_is(value, "null");
}

/* PHP also writes an empty object as [], and Lua an empty array as {}. */
static bool is_empty(struct dun_slice value)
{
    if (is_absent(value)) return true;
    enum json_type type = json_type_of(value);
    return (type == JSON_ARRAY || type == JSON_OBJECT) &&
           json_trim(dun_slice(value.data + 1, value.len - 2)).len == 0;
}

static bool read_text(struct dun_slice value, struct dun_buf *scratch, struct dun_slice *out)
{
    return is_absent(value) || json_get_string(value, scratch, out) == DUN_OK;
}

/* A NumericDate (RFC 7519, section 2): seconds, as any JSON number, which some libraries put in
 * quotes. A fraction is cut off, but never to 0. Absent, or before 1970: 0. */
static bool read_date(struct dun_slice value, uint64_t *out)
{
    char text[64];
    if (is_absent(value)) return true;
    if (json_type_of(value) == JSON_STRING) value = dun_slice(value.data + 1, value.len - 2);
    if (json_get_u64(value, out) == DUN_OK) return true;
    if (value.len >= sizeof text || json_check_type(value, JSON_NUMBER) != DUN_OK) return false;
    memcpy(text, value.data, value.len);
    text[value.len] = '\0';
    double seconds = strtod(text, NULL);
    *out = seconds <= 0 ? 0 : seconds < 1 ? 1 : seconds >= 0x1p63 ? INT64_MAX : (uint64_t)seconds;
    return true;
}

static bool is_in_milliseconds(struct dun_slice value)
{
    /* In milliseconds this is the year 2001. In seconds it is far beyond the year 9999, which some
     * libraries write for "never". */
    static const uint64_t too_far_s = 1000000000000;
    uint64_t date_s = 0;
    return read_date(value, &date_s) && date_s >= too_far_s;
}

/* Here 0 means "never", so a negative date must not pass for it. */
static bool read_expire_at(struct dun_slice value, struct jwt_claims *c)
{
    c->has_expire_at = !is_absent(value);
    if (!read_date(value, &c->expire_at_s)) return false;
    return !c->has_expire_at || value.data[value.data[0] == '"'] != '-';
}

static bool read_base64(struct dun_slice value, struct dun_buf *scratch, struct dun_slice *out)
{
    struct dun_slice text = {0};
    if (!read_text(value, scratch, &text)) return false;
    return text.len == 0 ||
           (unbase64(text, BASE64_PADDED, scratch, out) == DUN_OK && json_check(*out) == DUN_OK);
}

static bool read_channels(struct dun_slice value, struct dun_slice *out)
{
    struct json_iter it;
    struct json_member m;
    if (json_array(value, &it) != DUN_OK) return is_empty(value);
    while (json_next_item(&it, &m))
        if (m.type != JSON_STRING) return false;
    *out = value;
    return true;
}

static bool is_acl_list(struct dun_slice acl, const char *name)
{
    struct json_member list, m;
    struct json_iter it;
    struct dun_slice checked = {0};
    uint32_t count = 0;
    if (!json_find(acl, name, &list)) return true;
    if (!read_channels(list.value, &checked)) return false;
    if (checked.len == 0 || json_array(checked, &it) != DUN_OK) return true;
    while (json_next_item(&it, &m))
        count++;
    return count <= JWT_ACL_MAX;
}

/* Other servers have claims of this name in other forms, so no form is a reason to refuse a token. */
static struct dun_slice read_acl(struct dun_slice value)
{
    struct json_member list;
    if (is_empty(value)) return dun_slice("", 0);
    bool usable = value.len <= DUN_TOKEN_MAX &&
                  (json_find(value, "subscribe", &list) || json_find(value, "publish", &list)) &&
                  is_acl_list(value, "subscribe") && is_acl_list(value, "publish");
    return usable ? value : dun_slice_str(JWT_ACL_UNUSABLE);
}

static bool read_object(struct dun_slice value, struct dun_slice *out)
{
    if (value.len == 0 || json_type_of(value) != JSON_OBJECT) return is_empty(value);
    *out = value;
    return true;
}

/* Copies it into @scratch, with {} for each entry without terms; so it does not grow. */
static bool read_subs(struct dun_slice value, struct dun_buf *scratch, struct dun_slice *out)
{
    struct json_iter it;
    struct json_member m;
    if (json_object(value, &it) != DUN_OK) return is_empty(value);
    size_t from = scratch->len;
    const uint8_t *copied = value.data;
    DUN_ASSERT(scratch->cap - from >= value.len);
    while (json_next_member(&it, &m)) {
        if (m.type == JSON_OBJECT) continue;
        if (!is_empty(m.value)) return false;
        dun_buf_add(scratch, copied, (size_t)(m.value.data - copied));
        dun_buf_str(scratch, "{}");
        copied = m.value.data + m.value.len;
    }
    dun_buf_add(scratch, copied, (size_t)(value.data + value.len - copied));
    *out = dun_slice(scratch->data + from, scratch->len - from);
    return true;
}

static dun_err refuse(struct jwt_refusal *r, dun_err e, const char *claim, const char *why)
{
    r->claim = claim;
    r->why = why;
    return e;
}

static dun_err wrong_type(struct jwt_refusal *r, const char *claim, const char *why)
{
    return refuse(r, DUN_E_MALFORMED, claim, why);
}

static dun_err check_date(struct dun_slice value, const char *claim, struct jwt_refusal *r)
{
    if (!is_in_milliseconds(value)) return DUN_OK;
    r->value = value;
    return refuse(r, DUN_E_TOO_BIG, claim, "it must be seconds since 1970, not milliseconds");
}

/* An end in milliseconds would never come. */
static dun_err check_ends(const struct raw_claims *raw, struct jwt_refusal *r)
{
    struct json_iter it;
    struct json_member sub, end;
    dun_err e = check_date(raw->exp, "exp", r);
    if (e == DUN_OK) e = check_date(raw->expire_at, "expire_at", r);
    if (json_object(raw->subs, &it) != DUN_OK) return e;
    while (e == DUN_OK && json_next_member(&it, &sub))
        if (json_find(sub.value, "expire_at", &end))
            e = check_date(end.value, "subs.*.expire_at", r);
    return e;
}

static dun_err read_claims(const struct raw_claims *raw, struct dun_buf *scratch,
                           struct jwt_claims *c, struct jwt_refusal *r)
{
    static const char text[] = "it must be a string", date[] = "it must be seconds since 1970",
                      base64[] = "it must be JSON in base64, with padding";
    *c = (struct jwt_claims){
        .info = raw->info, .data = raw->data, .meta = raw->meta, .aud = raw->aud};
    if (!read_text(raw->sub, scratch, &c->sub))
        return wrong_type(r, "sub", "it must be a string, also if your ids are numbers");
    if (!read_text(raw->channel, scratch, &c->channel)) return wrong_type(r, "channel", text);
    if (!read_text(raw->iss, scratch, &c->iss)) return wrong_type(r, "iss", text);
    if (!read_date(raw->exp, &c->exp_s)) return wrong_type(r, "exp", date);
    if (!read_date(raw->nbf, &c->nbf_s)) return wrong_type(r, "nbf", date);
    if (!read_expire_at(raw->expire_at, c)) return wrong_type(r, "expire_at", date);
    if (!read_base64(raw->b64info, scratch, &c->info)) return wrong_type(r, "b64info", base64);
    if (!read_base64(raw->b64data, scratch, &c->data)) return wrong_type(r, "b64data", base64);
    if (!read_channels(raw->channels, &c->channels))
        return wrong_type(r, "channels", "it must be an array of strings");
    if (!read_subs(raw->subs, scratch, &c->subs))
        return wrong_type(r, "subs", "it must be an object of objects");
    if (!read_object(raw->override, &c->override))
        return wrong_type(r, "override", "it must be an object");
    c->acl = read_acl(raw->acl);
    /* It has no meaning in a connection token, where providers use the name for their own ends. */
    if (c->channel.len > 0 && !read_text(raw->client, scratch, &c->client))
        return wrong_type(r, "client", text);
    c->has_client = c->client.len > 0;
    return check_ends(raw, r);
}

static dun_err find_claims(struct dun_slice json, struct dun_buf *scratch, struct raw_claims *raw)
{
    *raw = (struct raw_claims){0};
    if (json_check_type(json, JSON_OBJECT) != DUN_OK) return DUN_E_MALFORMED;
    return json_obj_read(json, fields, DUN_COUNT(fields), scratch, raw);
}

dun_err jwt_read_claims(struct dun_slice json, struct dun_buf *scratch, struct jwt_claims *out)
{
    struct raw_claims raw;
    struct jwt_claims c;
    dun_buf_reserve(scratch, jwt_claims_room(json));
    dun_err e = find_claims(json, scratch, &raw);
    if (e == DUN_OK) e = read_claims(&raw, scratch, &c, &(struct jwt_refusal){0});
    if (e != DUN_OK) return e;
    if (c.info.len > DUN_TOKEN_MAX || c.meta.len > DUN_TOKEN_MAX) return DUN_E_MALFORMED;
    *out = c;
    return DUN_OK;
}

/* @value: raw, with its quotes. */
static bool is_text(struct dun_slice value, const char *text)
{
    return json_type_of(value) == JSON_STRING &&
           json_key_is(dun_slice(value.data + 1, value.len - 2), text);
}

bool jwt_has_audience(struct dun_slice aud, const char *audience)
{
    struct json_iter it;
    struct json_member m;
    if (json_array(aud, &it) != DUN_OK) return aud.len > 0 && is_text(aud, audience);
    while (json_next_item(&it, &m))
        if (is_text(m.value, audience)) return true;
    return false;
}

static dun_err check_claims(const struct raw_claims *raw, const struct jwt_claims *c,
                            enum jwt_alg alg, const struct jwt_policy *p, struct jwt_refusal *r)
{
    if (p->kind == JWT_CONNECTION && c->channel.len > 0)
        return refuse(r, DUN_E_DENIED, "channel", "a subscription token was sent to connect");
    if (p->kind == JWT_SUBSCRIPTION && c->channel.len == 0)
        return refuse(r, DUN_E_DENIED, "channel", "a subscription token must have it");
    r->value = raw->exp;
    if (!is_absent(raw->exp) && c->exp_s <= p->now_s) /* only its absence means "never" */
        return refuse(r, DUN_E_EXPIRED, "exp", JWT_PASSED);
    r->value = raw->nbf;
    r->early = c->nbf_s > p->now_s + p->leeway_s;
    if (r->early) return refuse(r, DUN_E_EXPIRED, "nbf", "it is ahead by more than token.leeway");
    r->value = raw->iss;
    if (p->issuer != NULL && !dun_slice_is(c->iss, p->issuer))
        return refuse(r, DUN_E_DENIED, "iss", "it must equal token.issuer");
    r->value = raw->aud;
    if (p->audience != NULL && !jwt_has_audience(raw->aud, p->audience))
        return refuse(r, DUN_E_DENIED, "aud", "it must name token.audience");
    /* A private key may sign for other applications too (RFC 7519, 4.1.3). A secret is ours alone. */
    bool names_audience = !is_empty(raw->aud) && !dun_slice_is(raw->aud, "\"\"");
    if (p->audience == NULL && names_audience && !jwt_alg_is_secret(alg))
        return refuse(r, DUN_E_DENIED, "aud",
                      "it names an audience, and token.audience does not; set that if it is ours");
    return DUN_OK;
}

dun_err jwt_verify(struct dun_slice token, const struct jwt_policy *policy, struct dun_buf *scratch,
                   struct jwt_claims *out, struct jwt_refusal *refusal)
{
    struct parts p;
    struct dun_slice payload;
    struct header h;
    struct raw_claims raw;
    struct jwt_claims c;
    *refusal = (struct jwt_refusal){0};
    if (token.len > DUN_TOKEN_MAX) return DUN_E_TOO_BIG;
    dun_err e = split(token, &p);
    if (e != DUN_OK) return e;
    /* header, its texts and signature; payload, its decoded strings, their decoded base64 */
    dun_buf_reserve(scratch, 5 * token.len + 64);
    e = check_header(p.header, scratch, &h);
    if (e != DUN_OK) return e;
    size_t key_index = 0;
    e = check_signature(&p, &h, policy, scratch, &key_index);
    if (e != DUN_OK) {
        refusal->needs_key =
            e != DUN_E_MALFORMED && h.alg != JWT_ALG_COUNT && !jwt_alg_is_secret(h.alg);
        return e;
    }
    if (read_part(p.payload, scratch, &payload) != DUN_OK ||
        find_claims(payload, scratch, &raw) != DUN_OK)
        return wrong_type(refusal, "all", "the payload must be a JSON object");
    e = read_claims(&raw, scratch, &c, refusal);
    if (e == DUN_OK) e = check_date(raw.nbf, "nbf", refusal);
    if (e == DUN_OK) e = check_claims(&raw, &c, h.alg, policy, refusal);
    if (e != DUN_OK) return e;
    /* This claim grants nothing, so one of another type does not fail the token. */
    if (!read_date(raw.iat, &c.issued_s)) c.issued_s = 0;
    /* A token must not grant more here than it does in Centrifugo. */
    if (!is_empty(c.subs)) c.channels = dun_slice("", 0);
    c.key_index = (uint8_t)key_index;
    *out = c;
    return DUN_OK;
}

uint64_t jwt_expires_at_s(const struct jwt_claims *c)
{
    return c->has_expire_at ? c->expire_at_s : c->exp_s;
}

static void add_base64(struct dun_buf *b, struct dun_slice in)
{
    size_t room = sodium_base64_encoded_len(in.len, sodium_base64_VARIANT_URLSAFE_NO_PADDING);
    dun_buf_reserve(b, room);
    char *to = (char *)b->data + b->len;
    sodium_bin2base64(to, room, in.data, in.len, sodium_base64_VARIANT_URLSAFE_NO_PADDING);
    b->len += strlen(to);
}

void jwt_sign(struct dun_buf *b, const struct jwt_key *key, struct dun_slice claims)
{
    char header[48];
    uint8_t code[JWT_MAC_MAX];
    DUN_ASSERT(json_check_type(claims, JSON_OBJECT) == DUN_OK);
    int n =
        snprintf(header, sizeof header, "{\"alg\":\"%s\",\"typ\":\"JWT\"}", jwt_alg_name(key->alg));
    DUN_ASSERT(n > 0 && (size_t)n < sizeof header);
    size_t from = b->len;
    add_base64(b, dun_slice(header, (size_t)n));
    dun_buf_byte(b, '.');
    add_base64(b, claims);
    size_t len = jwt_key_sign(key, dun_slice(b->data + from, b->len - from), code);
    dun_buf_byte(b, '.');
    add_base64(b, dun_slice(code, len));
}
