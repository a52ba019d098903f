/* transport/codec/centrifuge/api.c: decodes request bodies of the HTTP server API, and writes its
 * answers.
 * A body that cannot be read is HTTP 400. A request that can be read but not done is an error
 * object. So a caller sees which of the two to correct. */
#include "transport/codec/centrifuge/api.h"

#include "base/assert.h"
#include "base/limits.h"
#include "transport/codec/base64.h"
#include "transport/codec/centrifuge/cmd_json.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/jwt.h"
#include "transport/codec/payload.h"
#include "transport/codec/verdict_names.h"

struct body { /* every member that some method knows */
    struct dun_slice channel, data, b64data, tags, key, channels, since, since_epoch, name;
    struct dun_slice user, client, session, whitelist, disconnect, reason;
    struct dun_slice pattern, client_id, method, params, commands;
    struct dun_slice version, version_epoch, retain, parallel, halt; /* raw */
    uint64_t since_offset, code;
    int32_t limit;
    bool skip_history, reverse, expired, pipeline;
    bool reads_as_json; /* see struct hub_publish */
};

#define AT(member) offsetof(struct body, member)

#define BODY_FIELDS(X)                                                 \
    X("channel", TEXT, channel)                                        \
    X("data", RAW, data)                                               \
    X("b64data", TEXT, b64data)                                        \
    X("tags", OBJECT, tags)                                            \
    X("idempotency_key", TEXT, key)                                    \
    X("channels", ARRAY, channels)                                     \
    X("skip_history", BOOL, skip_history)                              \
    X("version", RAW, version)                                         \
    X("version_epoch", RAW, version_epoch)                             \
    X("retain", RAW, retain)                                           \
    X("limit", I32, limit)                                             \
    X("reverse", BOOL, reverse)                                        \
    X("since", OBJECT, since)                                          \
    X("name", TEXT, name)                                              \
    X("user", TEXT, user)                                              \
    X("client", TEXT, client)                                          \
    X("session", TEXT, session)                                        \
    X("whitelist", ARRAY, whitelist)                                   \
    X("disconnect", OBJECT, disconnect)                                \
    X("expired", BOOL, expired)                                        \
    X("pattern", TEXT, pattern)                                        \
    X("client_id", RAW, client_id) /* only a search checks its type */ \
    X("method", TEXT, method)                                          \
    X("params", RAW, params)                                           \
    X("commands", ARRAY, commands)                                     \
    X("pipeline", BOOL, pipeline)                                      \
    X("parallel", RAW, parallel)                                       \
    X("halt", RAW, halt)

#define FIELD(name, kind, member) {name, JSON_FIELD_##kind, AT(member)},
static const struct json_field fields[] = {BODY_FIELDS(FIELD)};

#define WANTED_TEXT "a string, without U+0000 or half a surrogate pair"
#define WANTED_RAW "JSON"
#define WANTED_OBJECT "an object"
#define WANTED_ARRAY "an array"
#define WANTED_BOOL "true or false"
#define WANTED_I32 "an integer of 32 bits"
#define WRONG_TYPE(name, kind, member) name " has the wrong type; it must be " WANTED_##kind,
static const char *const wrong_types[] = {BODY_FIELDS(WRONG_TYPE)};

static const struct json_field disconnect_fields[] = {
    {"code", JSON_FIELD_U64, AT(code)},
    {"reason", JSON_FIELD_TEXT, AT(reason)},
};

static const struct json_field since_fields[] = {
    {"offset", JSON_FIELD_U64, AT(since_offset)},
    {"epoch", JSON_FIELD_TEXT, AT(since_epoch)},
};

static dun_err unreadable(struct api_refusal *why, const char *detail)
{
    *why = (struct api_refusal){.code = CMD_ERR_BAD_REQUEST, .detail = detail};
    return DUN_E_MALFORMED;
}

static dun_err no_object(struct api_refusal *why, struct dun_slice body)
{
    dun_err e = unreadable(why, "the body is not a JSON object");
    why->invalid = body;
    return e;
}

static dun_err refuse(struct api_refusal *why, const char *detail)
{
    *why = (struct api_refusal){.code = CMD_ERR_BAD_REQUEST, .detail = detail};
    return DUN_E_DENIED;
}

/* Go writes null for a body without members. */
static bool is_absent(struct dun_slice body)
{
    return body.len == 0 || dun_slice_is(json_trim(body), "null");
}

static dun_err read_body(struct dun_slice text, struct dun_buf *scratch, struct body *out,
                         struct api_refusal *why)
{
    *out = (struct body){0};
    if (is_absent(text)) text = dun_slice_str("{}");
    dun_err e = json_check_type(text, JSON_OBJECT);
    if (e == DUN_E_TOO_BIG) return unreadable(why, "the body has more than 56 nested levels");
    if (e != DUN_OK) return no_object(why, text);
    dun_buf_reserve(scratch, text.len); /* no slice below moves any more */
    if (json_obj_read_any_case(text, fields, DUN_COUNT(fields), scratch, out) != DUN_OK) {
        size_t wrong = json_obj_wrong_field(text, fields, DUN_COUNT(fields), scratch, out);
        return unreadable(why, wrong_types[wrong]);
    }
    if (out->since.len > 0 &&
        json_obj_read_any_case(out->since, since_fields, DUN_COUNT(since_fields), scratch, out) !=
            DUN_OK) {
        return unreadable(why, "since must be {\"offset\": integer, \"epoch\": string}");
    }
    return DUN_OK;
}

static dun_err check_channel(struct dun_slice channel, struct api_refusal *why)
{
    if (channel.len == 0) return refuse(why, "channel is required");
    if (channel.len > DUN_CHANNEL_MAX) return refuse(why, "channel is longer than 255 bytes");
    return DUN_OK;
}

/* b64data, decoded in place of data. */
static dun_err take_b64data(struct body *body, struct dun_buf *scratch, struct api_refusal *why)
{
    size_t n = 0, room = body->b64data.len / 4 * 3 + 4;
    if (body->b64data.len == 0) return DUN_OK;
    DUN_ASSERT(scratch->cap - scratch->len >= room); /* see decode_publish */
    uint8_t *to = scratch->data + scratch->len;
    /* One byte is left free, for the mark. */
    if (!base64_read(body->b64data, BASE64_PADDED, to + 1, room - 1, &n))
        return refuse(why, "b64data is not padded standard base64");
    to[0] = PAYLOAD_MARK;
    dun_err e = json_check(dun_slice(to + 1, n));
    body->data = dun_slice(to, n + 1);
    body->reads_as_json = e == DUN_OK;
    scratch->len += n + 1;
    return DUN_OK;
}

static dun_err check_tags(struct dun_slice tags, struct api_refusal *why)
{
    struct json_iter it;
    struct json_member m;
    if (tags.len == 0) return DUN_OK;
    if (json_object(tags, &it) != DUN_OK) return unreadable(why, "tags is not an object");
    while (json_next_member(&it, &m)) {
        if (m.type != JSON_STRING) return unreadable(why, "a tag's value is not a string");
    }
    if (tags.len > DUN_TAGS_MAX) return refuse(why, "tags are over 4096 bytes");
    return DUN_OK;
}

/* Callers may send any value for these two, so none is refused. A number in quotes is how Protocol
 * Buffers write 64 bits in JSON. */
static void read_version(const struct body *body, struct dun_buf *scratch, struct api_publish *out)
{
    struct dun_slice number = body->version;
    if (number.len == 0 || dun_slice_is(number, "null")) return;
    if (number.data[0] == '"') number = dun_slice(number.data + 1, number.len - 2);
    out->bad_option |= json_check_type(number, JSON_NUMBER) != DUN_OK ||
                       json_get_u64(number, &out->version) != DUN_OK;
    if (body->version_epoch.len == 0 || dun_slice_is(body->version_epoch, "null")) return;
    if (json_get_string(body->version_epoch, scratch, &out->version_epoch) != DUN_OK)
        out->version_epoch = body->version_epoch;
}

/* Older releases ignored this member, so a bad one must not fail the publish. */
static void read_retain(const struct body *body, struct api_publish *out)
{
    if (body->retain.len == 0 || dun_slice_is(body->retain, "null")) return;
    out->has_retain = json_get_bool(body->retain, &out->retain) == DUN_OK;
    out->bad_option |= !out->has_retain;
}

/* What publish and broadcast share, all but the channel. */
static dun_err decode_publish(struct dun_slice text, struct dun_buf *scratch, struct body *body,
                              struct api_publish *out, struct api_refusal *why)
{
    /* strings once, and base64 in a decoded string once more, with its slack */
    dun_buf_reserve(scratch, 2 * text.len + 8);
    dun_err e = read_body(text, scratch, body, why);
    if (e == DUN_OK) e = take_b64data(body, scratch, why);
    if (e == DUN_OK) e = check_tags(body->tags, why);
    if (e != DUN_OK) return e;
    if (body->data.len == 0) return refuse(why, "data is required");
    if (body->key.len > DUN_KEY_MAX) return refuse(why, "idempotency_key is over 128 bytes");
    *out = (struct api_publish){.data = body->data,
                                .tags = body->tags,
                                .idempotency_key = body->key,
                                .skip_history = body->skip_history,
                                .reads_as_json = body->reads_as_json};
    read_version(body, scratch, out);
    read_retain(body, out);
    return DUN_OK;
}

dun_err api_decode_publish(struct dun_slice body, struct dun_buf *scratch, struct api_publish *out,
                           struct api_refusal *why)
{
    struct body b;
    struct api_publish p;
    dun_err e = decode_publish(body, scratch, &b, &p, why);
    if (e == DUN_OK) e = check_channel(b.channel, why);
    if (e != DUN_OK) return e;
    *out = p;
    out->channel = b.channel;
    return DUN_OK;
}

/* Callers may rely on these members being ignored, so a bad one must not fail the publish. */
void api_read_publish_options(struct dun_slice result, struct dun_buf *scratch,
                              struct api_publish *out)
{
    static const struct json_field options[] = {
        {"version", JSON_FIELD_RAW, AT(version)},
        {"version_epoch", JSON_FIELD_RAW, AT(version_epoch)},
        {"retain", JSON_FIELD_RAW, AT(retain)},
        {"tags", JSON_FIELD_OBJECT, AT(tags)},
        {"idempotency_key", JSON_FIELD_TEXT, AT(key)},
        {"skip_history", JSON_FIELD_BOOL, AT(skip_history)},
    };
    struct body b = {0};
    struct api_refusal why;
    *out = (struct api_publish){0};
    dun_buf_reserve(scratch, result.len); /* so that no decoded text moves */
    for (size_t i = 0; i < DUN_COUNT(options); i++)
        out->bad_option |= json_obj_read(result, &options[i], 1, scratch, &b) != DUN_OK;
    if (check_tags(b.tags, &why) == DUN_OK) out->tags = b.tags;
    if (b.key.len <= DUN_KEY_MAX) out->idempotency_key = b.key;
    out->bad_option |= out->tags.len != b.tags.len || out->idempotency_key.len != b.key.len;
    out->skip_history = b.skip_history;
    read_version(&b, scratch, out);
    read_retain(&b, out);
}

/* Appends the name behind its length. The room is reserved: a name in JSON has two quotes more. */
static dun_err pack_channel(struct dun_slice text, struct dun_buf *out, struct api_refusal *why)
{
    struct dun_slice channel;
    size_t at = out->len;
    dun_buf_byte(out, 0);
    if (json_get_string(text, out, &channel) != DUN_OK)
        return unreadable(why, "channels is not an array of strings");
    dun_err e = check_channel(channel, why);
    if (e != DUN_OK) return e;
    if (out->len == at + 1) dun_buf_slice(out, channel); /* it had no escapes, so it was borrowed */
    out->data[at] = (uint8_t)channel.len;
    return DUN_OK;
}
_Static_assert(DUN_CHANNEL_MAX <= UINT8_MAX, "its length is a byte");

static dun_err pack_channels(struct dun_slice array, struct dun_buf *scratch,
                             struct api_broadcast *out, struct api_refusal *why)
{
    struct json_iter it;
    struct json_member m;
    size_t start = scratch->len;
    if (array.len == 0 || json_array(array, &it) != DUN_OK)
        return refuse(why, "channels is required");
    while (json_next_item(&it, &m)) {
        dun_err e = pack_channel(m.value, scratch, why);
        if (e != DUN_OK) return e;
        if (++out->channel_count > DUN_API_CHANNELS_MAX)
            return refuse(why, "more than 4096 channels");
    }
    if (out->channel_count == 0) return refuse(why, "channels is empty");
    out->channels = dun_slice(scratch->data + start, scratch->len - start);
    return DUN_OK;
}

dun_err api_decode_broadcast(struct dun_slice body, struct dun_buf *scratch,
                             struct api_broadcast *out, struct api_refusal *why)
{
    struct body b;
    struct api_broadcast r = {0};
    dun_err e = decode_publish(body, scratch, &b, &r.publish, why);
    if (e == DUN_OK) e = pack_channels(b.channels, scratch, &r, why);
    if (e != DUN_OK) return e;
    *out = r;
    return DUN_OK;
}

dun_err api_decode_history(struct dun_slice body, struct dun_buf *scratch, struct cmd_history *out,
                           struct api_refusal *why)
{
    struct body b;
    dun_err e = read_body(body, scratch, &b, why);
    if (e == DUN_OK) e = check_channel(b.channel, why);
    if (e != DUN_OK) return e;
    *out = (struct cmd_history){.channel = b.channel,
                                .limit = b.limit,
                                .has_since = b.since.len > 0,
                                .reverse = b.reverse,
                                .since_offset = b.since_offset,
                                .since_epoch = b.since_epoch};
    return DUN_OK;
}

dun_err api_decode_channel(struct dun_slice body, struct dun_buf *scratch, struct cmd_channel *out,
                           struct api_refusal *why)
{
    struct body b;
    dun_err e = read_body(body, scratch, &b, why);
    if (e == DUN_OK) e = check_channel(b.channel, why);
    if (e == DUN_OK) out->channel = b.channel;
    return e;
}

struct dun_slice api_channel_of(struct dun_slice body, struct dun_buf *scratch)
{
    static const struct json_field channel[] = {{"channel", JSON_FIELD_TEXT, AT(channel)}};
    struct body b = {0};
    dun_buf_reserve(scratch, body.len);
    bool is_read = json_check_type(body, JSON_OBJECT) == DUN_OK &&
                   json_obj_read_any_case(body, channel, 1, scratch, &b) == DUN_OK;
    return is_read && b.channel.len != 0 ? b.channel : dun_slice("", 0);
}

/* ---- orders ---- */

enum { USER_MAX = 1024, ID_MAX = 36, WHITELIST_MAX = 32, REASON_MAX = 123, TERMS_MAX = 4096 };

static dun_err check_whose(const struct body *b, struct api_order *out, struct api_refusal *why)
{
    *out = (struct api_order){.user = b->user, .client = b->client, .session = b->session};
    if (b->user.len == 0 && b->client.len == 0 && b->session.len == 0)
        return refuse(why, "user, client or session is required");
    if (b->user.len > USER_MAX) return refuse(why, "user is longer than 1024 bytes");
    if (b->client.len > ID_MAX)
        return refuse(why, "client is longer than 36 bytes, so it is no client's id");
    return DUN_OK;
}

static dun_err pack_whitelist(struct dun_slice array, struct dun_buf *out, struct api_refusal *why,
                              struct dun_slice *packed)
{
    struct json_iter it;
    struct json_member m;
    size_t start = out->len;
    uint32_t count = 0;
    if (array.len == 0 || json_array(array, &it) != DUN_OK) return DUN_OK;
    while (json_next_item(&it, &m)) {
        size_t at = out->len;
        if (pack_channel(m.value, out, why) != DUN_OK || out->data[at] > ID_MAX)
            return unreadable(why, "whitelist is not an array of clients' ids");
        if (++count > WHITELIST_MAX) return refuse(why, "whitelist has more than 32 clients");
    }
    *packed = dun_slice(out->data + start, out->len - start);
    return DUN_OK;
}

/* Clients read the code for what to do, and the SDK for JavaScript takes a reason in JSON for more
 * than a text. */
static dun_err check_close(struct body *b, struct dun_buf *scratch, struct api_refusal *why)
{
    b->code = CMD_CLOSE_FORCE_DISCONNECT;
    if (b->disconnect.len > 0 &&
        json_obj_read_any_case(b->disconnect, disconnect_fields, DUN_COUNT(disconnect_fields),
                               scratch, b) != DUN_OK)
        return unreadable(why, "disconnect must be {\"code\": integer, \"reason\": string}");
    if (b->reason.len == 0) b->reason = dun_slice_str(cmd_close_text(CMD_CLOSE_FORCE_DISCONNECT));
    if (b->code < 3000 || b->code > 4999)
        return refuse(why, "disconnect.code is not from 3000 to 4999");
    if (b->reason.len > REASON_MAX)
        return refuse(why, "disconnect.reason is longer than 123 bytes");
    if (json_check(b->reason) == DUN_OK)
        return refuse(why, "disconnect.reason is JSON; write a text");
    return DUN_OK;
}

dun_err api_decode_disconnect(struct dun_slice body, struct dun_buf *scratch, struct api_order *out,
                              struct api_refusal *why)
{
    struct body b;
    dun_buf_reserve(scratch, 2 * body.len + 8); /* texts, and the whitelist once more */
    dun_err e = read_body(body, scratch, &b, why);
    if (e == DUN_OK) e = check_whose(&b, out, why);
    if (e == DUN_OK) e = check_close(&b, scratch, why);
    if (e == DUN_OK) e = pack_whitelist(b.whitelist, scratch, why, &out->whitelist);
    out->code = (uint16_t)b.code;
    out->reason = b.reason;
    return e;
}

dun_err api_recover_since(struct dun_slice terms, struct dun_buf *scratch, struct dun_slice *epoch,
                          uint64_t *offset)
{
    struct json_member m;
    struct body b = {0};
    if (!json_find(terms, "recover_since", &m) || m.type == JSON_NULL) return DUN_E_UNKNOWN;
    dun_err e = json_obj_read_any_case(m.value, since_fields, DUN_COUNT(since_fields), scratch, &b);
    *epoch = b.since_epoch;
    *offset = b.since_offset;
    return e;
}

static dun_err take_terms(struct dun_slice body, struct dun_buf *room, struct api_order *out,
                          struct api_refusal *why)
{
    struct dun_buf scratch = {0};
    struct jwt_claims claims;
    struct dun_slice epoch;
    uint64_t offset;
    if (body.len > TERMS_MAX) return refuse(why, "the body is over 4096 bytes");
    body = verdict_names_normalize_terms(body, room);
    dun_err e = jwt_read_claims(body, &scratch, &claims);
    bool ok = e == DUN_OK && api_recover_since(body, &scratch, &epoch, &offset) != DUN_E_MALFORMED;
    dun_buf_deinit(&scratch);
    out->terms = body;
    if (e == DUN_E_TOO_BIG)
        return refuse(why, "expire_at must be seconds since 1970, not milliseconds");
    return ok ? DUN_OK
              : unreadable(why,
                           "expire_at, b64info, b64data, override or recover_since is malformed");
}

dun_err api_decode_subscribe(struct dun_slice body, struct dun_buf *scratch, struct api_order *out,
                             struct api_refusal *why)
{
    struct body b;
    dun_buf_reserve(scratch, 2 * body.len); /* texts, and the terms */
    dun_err e = read_body(body, scratch, &b, why);
    if (e == DUN_OK) e = check_channel(b.channel, why);
    if (e == DUN_OK) e = check_whose(&b, out, why);
    out->channel = b.channel;
    return e == DUN_OK ? take_terms(body, scratch, out, why) : e;
}

dun_err api_decode_refresh(struct dun_slice body, struct dun_buf *scratch, struct api_order *out,
                           struct api_refusal *why)
{
    struct body b;
    dun_buf_reserve(scratch, 2 * body.len); /* texts, and the terms */
    dun_err e = read_body(body, scratch, &b, why);
    if (e == DUN_OK) e = check_whose(&b, out, why);
    out->expired = b.expired;
    out->code = CMD_CLOSE_EXPIRED;
    out->reason = dun_slice_str(cmd_close_text(CMD_CLOSE_EXPIRED));
    return e == DUN_OK ? take_terms(body, scratch, out, why) : e;
}

/* ---- others ---- */

dun_err api_decode_search(struct dun_slice body, struct dun_buf *scratch, struct api_search *out,
                          struct api_refusal *why)
{
    struct body b;
    dun_err e = read_body(body, scratch, &b, why);
    if (e != DUN_OK) return e;
    if (b.pattern.len > DUN_CHANNEL_MAX) return refuse(why, "pattern is longer than 255 bytes");
    if (b.user.len > USER_MAX) return refuse(why, "user is longer than 1024 bytes");
    *out = (struct api_search){b.pattern, b.channel, b.user, dun_slice("", 0)};
    if (!is_absent(b.client_id) && json_get_string(b.client_id, scratch, &out->client_id) != DUN_OK)
        return unreadable(why, "client_id must be a string");
    return b.channel.len == 0 ? DUN_OK : check_channel(b.channel, why);
}

dun_err api_decode_rpc(struct dun_slice body, struct dun_buf *scratch, struct cmd_rpc *out,
                       struct api_refusal *why)
{
    struct body b;
    dun_err e = read_body(body, scratch, &b, why);
    if (e != DUN_OK) return e;
    if (b.method.len == 0) return refuse(why, "method is required");
    if (b.method.len + b.params.len > DUN_PAYLOAD_DEFAULT)
        return refuse(why, "method and params are over 65536 bytes");
    *out = (struct cmd_rpc){b.method, b.params};
    return DUN_OK;
}

/* Generated clients write null for all the other methods, and older ones add an id. */
bool api_batch_command(struct dun_slice command, struct json_member *out)
{
    struct json_iter it;
    struct json_member m;
    uint32_t objects = 0;
    *out = (struct json_member){.key = dun_slice("", 0), .value = dun_slice("", 0)};
    if (json_object(command, &it) != DUN_OK) return false;
    while (json_next_member(&it, &m)) {
        objects += m.type == JSON_OBJECT;
        if (m.type == JSON_OBJECT || (out->key.len == 0 && m.type != JSON_NULL)) *out = m;
    }
    return objects <= 1;
}

dun_err api_decode_batch(struct dun_slice body, struct dun_buf *scratch, struct api_batch *out,
                         struct api_refusal *why)
{
    struct body b;
    struct json_iter all;
    struct json_member m;
    dun_err e = read_body(body, scratch, &b, why);
    if (e != DUN_OK) return e;
    if (b.commands.len == 0 || json_array(b.commands, &all) != DUN_OK)
        return refuse(why, "commands is required");
    bool halts = dun_slice_is(b.halt, "true");
    for (uint32_t count = 0; json_next_item(&all, &m); count++) {
        if (count == DUN_API_BATCH_MAX) return refuse(why, "more than 1024 commands");
        if (!api_batch_command(m.value, &m))
            return unreadable(why, "each command must be {\"METHOD\": {...}}");
        if (halts && !dun_slice_is(m.key, "publish"))
            return refuse(why, "a batch with halt takes only publishes");
    }
    /* Older releases ignored `parallel` and `halt`, so no value of them may fail the batch. */
    *out = (struct api_batch){b.commands, b.pipeline || dun_slice_is(b.parallel, "true"), halts};
    return DUN_OK;
}

dun_err api_decode_name(struct dun_slice body, struct dun_buf *scratch, struct dun_slice *name,
                        struct api_refusal *why)
{
    struct body b;
    dun_err e = read_body(body, scratch, &b, why);
    if (e != DUN_OK) return e;
    if (b.name.len == 0) return refuse(why, "name is required");
    if (b.name.len > DUN_NAME_MAX) return refuse(why, "name is longer than 63 bytes");
    *name = b.name;
    return DUN_OK;
}

dun_err api_decode_empty(struct dun_slice body, struct api_refusal *why)
{
    if (is_absent(body) || json_check_type(body, JSON_OBJECT) == DUN_OK) return DUN_OK;
    return no_object(why, body);
}

/* ---- answers ---- */

void api_write_publish(struct dun_buf *b, uint64_t offset, struct dun_slice epoch)
{
    struct json_obj reply = json_obj_begin(b);
    struct json_obj o = json_obj_object(&reply, "result");
    if (offset > 0) {
        json_obj_u64(&o, "offset", offset);
        json_obj_text(&o, "epoch", epoch);
    }
    json_obj_end(&o);
    json_obj_end(&reply);
}

static void write_error_object(struct dun_buf *b, enum cmd_error code, const char *detail)
{
    /* two texts differ from the client protocol's */
    const char *text = cmd_error_text(code);
    if (code == CMD_ERR_METHOD_NOT_FOUND) text = "not found";
    if (code == CMD_ERR_CONCURRENT_PAGINATION) text = "conflict";
    struct json_obj o = json_obj_begin(b);
    json_obj_u64(&o, "code", (uint64_t)code);
    json_obj_text(&o, "message", dun_slice_str(text));
    if (detail != NULL) json_obj_text(&o, "detail", dun_slice_str(detail));
    json_obj_end(&o);
}

void api_write_error(struct dun_buf *b, enum cmd_error code, const char *detail, bool transport)
{
    if (transport) {
        write_error_object(b, code, detail);
        return;
    }
    struct json_obj reply = json_obj_begin(b);
    json_obj_key(&reply, "error");
    write_error_object(b, code, detail);
    json_obj_end(&reply);
}

int api_status(enum cmd_error code)
{
    switch (code) {
    case CMD_ERR_PERMISSION_DENIED: return 403;
    case CMD_ERR_UNKNOWN_CHANNEL:
    case CMD_ERR_METHOD_NOT_FOUND: return 404;
    case CMD_ERR_UNAUTHORIZED: return 401;
    case CMD_ERR_BAD_REQUEST:
    case CMD_ERR_ALREADY_SUBSCRIBED:
    case CMD_ERR_TOKEN_EXPIRED:
    case CMD_ERR_EXPIRED:
    case CMD_ERR_NOT_AVAILABLE: return 400;
    case CMD_ERR_UNRECOVERABLE_POSITION: return 416;
    case CMD_ERR_CONCURRENT_PAGINATION: return 409;
    case CMD_ERR_OUTCOME_UNKNOWN: return 504;
    case CMD_ERR_INTERNAL:
    case CMD_ERR_LIMIT_EXCEEDED:
    case CMD_ERR_HALTED:
    case CMD_ERR_TOO_MANY_REQUESTS: return 500;
    }
    DUN_UNREACHABLE();
}

void api_responses_begin(struct dun_buf *b, struct api_responses *w)
{
    w->reply = json_obj_begin(b);
    w->result = json_obj_object(&w->reply, "result");
    w->items = json_obj_array(&w->result, "responses");
}

void api_responses_item(struct dun_buf *b, struct api_responses *w, uint64_t offset,
                        struct dun_slice epoch)
{
    json_arr_next(&w->items);
    api_write_publish(b, offset, epoch);
}

void api_responses_error(struct dun_buf *b, struct api_responses *w, enum cmd_error code,
                         const char *detail)
{
    json_arr_next(&w->items);
    api_write_error(b, code, detail, false);
}

void api_responses_end(struct dun_buf *b, struct api_responses *w)
{
    DUN_ASSERT(w->items.b == b && w->items.any);
    json_arr_end(&w->items);
    json_obj_end(&w->result);
    json_obj_end(&w->reply);
}

void api_write_history(struct dun_buf *b, const struct cmd_history_result *r)
{
    struct json_obj reply = json_obj_begin(b);
    json_obj_key(&reply, "result");
    cmd_json_write_history(b, r);
    json_obj_end(&reply);
}

void api_write_empty(struct dun_buf *b)
{
    dun_buf_str(b, "{\"result\":{}}");
}

void api_write_node(struct dun_buf *b, const struct api_node *n)
{
    struct json_obj o = json_obj_begin(b);
    json_obj_text_always(&o, "uid", n->uid);
    json_obj_text_always(&o, "name", n->name);
    json_obj_text_always(&o, "version", n->version);
    json_obj_u64_always(&o, "num_clients", n->num_clients);
    json_obj_u64_always(&o, "num_users", n->num_users);
    json_obj_u64_always(&o, "num_channels", n->num_channels);
    json_obj_u64_always(&o, "num_subs", n->num_subs);
    json_obj_u64_always(&o, "uptime", n->uptime_s);
    json_obj_end(&o);
}
