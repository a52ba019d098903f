/* transport/codec/centrifuge/cmd_json.c: decodes commands. Each type has a table of its members. */
#include "transport/codec/centrifuge/cmd_json.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/codec/http.h"
#include "transport/codec/json_obj.h"

#define AT(type, member) offsetof(struct type, member)

static const struct json_field connect_fields[] = {
    {"token", JSON_FIELD_TEXT, AT(cmd_connect, token)},
    {"name", JSON_FIELD_TEXT, AT(cmd_connect, name)},
    {"version", JSON_FIELD_TEXT, AT(cmd_connect, version)},
    {"data", JSON_FIELD_RAW, AT(cmd_connect, data)},
    {"subs", JSON_FIELD_OBJECT, AT(cmd_connect, subs)},
    {"headers", JSON_FIELD_OBJECT, AT(cmd_connect, headers)},
};

static const struct json_field subscribe_fields[] = {
    {"channel", JSON_FIELD_TEXT, AT(cmd_subscribe, channel)},
    {"token", JSON_FIELD_TEXT, AT(cmd_subscribe, token)},
    {"data", JSON_FIELD_RAW, AT(cmd_subscribe, data)},
    {"epoch", JSON_FIELD_TEXT, AT(cmd_subscribe, epoch)},
    {"offset", JSON_FIELD_U64, AT(cmd_subscribe, offset)},
    {"recover", JSON_FIELD_BOOL, AT(cmd_subscribe, recover)},
    {"positioned", JSON_FIELD_BOOL, AT(cmd_subscribe, positioned)},
    {"recoverable", JSON_FIELD_BOOL, AT(cmd_subscribe, recoverable)},
    {"join_leave", JSON_FIELD_BOOL, AT(cmd_subscribe, join_leave)},
    {"flag", JSON_FIELD_I64, AT(cmd_subscribe, flag)},
    {"type", JSON_FIELD_I32, AT(cmd_subscribe, type)},
    {"delta", JSON_FIELD_TEXT, AT(cmd_subscribe, delta)},
    {"tf", JSON_FIELD_OBJECT, AT(cmd_subscribe, tf)},
};

static const struct json_field channel_fields[] = {
    {"channel", JSON_FIELD_TEXT, AT(cmd_channel, channel)},
};

static const struct json_field publish_fields[] = {
    {"channel", JSON_FIELD_TEXT, AT(cmd_publish, channel)},
    {"data", JSON_FIELD_RAW, AT(cmd_publish, data)},
};

static const struct json_field history_fields[] = {
    {"channel", JSON_FIELD_TEXT, AT(cmd_history, channel)},
    {"limit", JSON_FIELD_I32, AT(cmd_history, limit)},
    {"reverse", JSON_FIELD_BOOL, AT(cmd_history, reverse)},
};

static const struct json_field since_fields[] = {
    {"offset", JSON_FIELD_U64, AT(cmd_history, since_offset)},
    {"epoch", JSON_FIELD_TEXT, AT(cmd_history, since_epoch)},
};

static const struct json_field send_fields[] = {
    {"data", JSON_FIELD_RAW, AT(cmd_send, data)},
};

static const struct json_field rpc_fields[] = {
    {"method", JSON_FIELD_TEXT, AT(cmd_rpc, method)},
    {"data", JSON_FIELD_RAW, AT(cmd_rpc, data)},
};

static const struct json_field refresh_fields[] = {
    {"channel", JSON_FIELD_TEXT, AT(cmd_refresh, channel)},
    {"token", JSON_FIELD_TEXT, AT(cmd_refresh, token)},
};

static const struct {
    const struct json_field *fields;
    size_t count;
} tables[CMD_TYPE_COUNT] = {
    [CMD_CONNECT] = {connect_fields, DUN_COUNT(connect_fields)},
    [CMD_SUBSCRIBE] = {subscribe_fields, DUN_COUNT(subscribe_fields)},
    [CMD_UNSUBSCRIBE] = {channel_fields, DUN_COUNT(channel_fields)},
    [CMD_PUBLISH] = {publish_fields, DUN_COUNT(publish_fields)},
    [CMD_PRESENCE] = {channel_fields, DUN_COUNT(channel_fields)},
    [CMD_PRESENCE_STATS] = {channel_fields, DUN_COUNT(channel_fields)},
    [CMD_HISTORY] = {history_fields, DUN_COUNT(history_fields)},
    [CMD_SEND] = {send_fields, DUN_COUNT(send_fields)},
    [CMD_RPC] = {rpc_fields, DUN_COUNT(rpc_fields)},
    [CMD_REFRESH] = {refresh_fields, DUN_COUNT(refresh_fields)},
    [CMD_SUB_REFRESH] = {refresh_fields, DUN_COUNT(refresh_fields)},
};

bool cmd_json_type_of(struct dun_slice key, enum cmd_type *type)
{
    for (unsigned i = 0; i < CMD_PONG; i++) {
        if (!json_key_is(key, cmd_type_name((enum cmd_type)i))) continue;
        *type = (enum cmd_type)i;
        return true;
    }
    return false;
}

bool cmd_json_next(struct dun_slice *rest, struct dun_slice *line)
{
    while (rest->len > 0) {
        size_t empty = 0; /* skipped in one go, as a message may have 65,536 empty lines */
        while (empty + 1 < rest->len && rest->data[empty] == '\n')
            empty++;
        *rest = dun_slice(rest->data + empty, rest->len - empty);
        *line = json_trim(dun_slice_take(rest, '\n'));
        if (line->len > 0) return true;
    }
    return false;
}

/* `since` is an object in an object, so it has a table of its own. */
static dun_err read_since(struct dun_slice request, struct dun_buf *scratch,
                          struct cmd_history *out)
{
    struct json_member m;
    if (!json_find(request, "since", &m) || m.type == JSON_NULL) return DUN_OK;
    out->has_since = true;
    return json_obj_read(m.value, since_fields, DUN_COUNT(since_fields), scratch, out);
}

static dun_err read_request(struct dun_slice request, struct dun_buf *scratch, struct cmd *out)
{
    if (json_type_of(request) != JSON_OBJECT) return DUN_E_MALFORMED;
    void *to = &out->connect; /* all members of the union start at the same place */
    dun_err e =
        json_obj_read(request, tables[out->type].fields, tables[out->type].count, scratch, to);
    if (e == DUN_OK && out->type == CMD_HISTORY) e = read_since(request, scratch, &out->history);
    return e;
}

/* The id and the one known member of a line. */
static dun_err read_envelope(struct dun_slice line, struct cmd *c, struct dun_slice *request)
{
    struct json_iter it;
    struct json_member m;
    dun_err e = json_object(line, &it);
    if (e != DUN_OK) return e;
    while (json_next_member(&it, &m)) {
        enum cmd_type type;
        if (m.type == JSON_NULL) continue;
        if (json_key_is(m.key, "id")) {
            e = json_get_u32(m.value, &c->id);
            if (e != DUN_OK) return e;
        } else if (cmd_json_type_of(m.key, &type)) {
            if (c->type != CMD_PONG && c->type != type) return DUN_E_MALFORMED; /* two commands */
            c->type = type;
            *request = m.value;
        }
    }
    /* What has an id is a command, and what is one has an id. */
    if (c->type != CMD_SEND && (c->type == CMD_PONG) != (c->id == 0)) return DUN_E_MALFORMED;
    return DUN_OK;
}

dun_err cmd_json_decode(struct dun_slice line, struct dun_buf *scratch, struct cmd *out)
{
    struct dun_slice request = {0};
    struct cmd c = {.type = CMD_PONG};
    dun_err e = json_check(line);
    /* Not validated to its end, but the readers stay within any line: see json.c. */
    bool too_deep = e == DUN_E_TOO_BIG;
    if (e == DUN_OK || too_deep) e = read_envelope(line, &c, &request);
    if (e != DUN_OK) return e;
    if (too_deep && c.type == CMD_PONG) return DUN_E_MALFORMED;
    dun_buf_reserve(scratch, line.len); /* no slice below moves any more */
    if (too_deep || (c.type != CMD_PONG && read_request(request, scratch, &c) != DUN_OK))
        c = (struct cmd){.id = c.id, .type = c.type, .bad_value = true};
    *out = c;
    return DUN_OK;
}

static uint32_t read_subs(struct dun_slice subs, struct dun_buf *scratch, struct cmd_subscribe *out,
                          uint32_t max)
{
    struct json_iter it;
    struct json_member m;
    uint32_t count = 0;
    if (json_object(subs, &it) != DUN_OK) return 0;
    dun_buf_reserve(scratch, subs.len);
    while (count < max && json_next_member(&it, &m)) {
        struct cmd_subscribe one = {0};
        struct dun_slice channel;
        if (json_get_key(m.key, scratch, &channel) != DUN_OK ||
            json_obj_read(m.value, subscribe_fields, DUN_COUNT(subscribe_fields), scratch, &one) !=
                DUN_OK)
            continue;
        one.channel = channel;
        out[count++] = one;
    }
    return count;
}

static bool find_header(struct dun_slice headers, const char *name, struct dun_buf *scratch,
                        struct dun_slice *value)
{
    struct json_iter it;
    struct json_member m;
    if (headers.len == 0 || json_object(headers, &it) != DUN_OK) return false;
    while (json_next_member(&it, &m))
        if (http_same(m.key, name)) return json_get_string(m.value, scratch, value) == DUN_OK;
    return false;
}

/* ---- filters ---- */

struct filter_node {
    struct dun_slice op, key, cmp, val, vals, nodes;
};

static const struct json_field filter_fields[] = {
    {"op", JSON_FIELD_TEXT, AT(filter_node, op)},
    {"key", JSON_FIELD_TEXT, AT(filter_node, key)},
    {"cmp", JSON_FIELD_TEXT, AT(filter_node, cmp)},
    {"val", JSON_FIELD_TEXT, AT(filter_node, val)},
    {"vals", JSON_FIELD_ARRAY, AT(filter_node, vals)},
    {"nodes", JSON_FIELD_ARRAY, AT(filter_node, nodes)},
};

static dun_err read_leaf(const struct filter_node *n, struct dun_buf *scratch,
                         struct filter_writer *out)
{
    struct json_iter it;
    struct json_member m;
    uint32_t count = 0;
    if (n->vals.len == 0) return filter_compare(out, n->cmp, n->key, &n->val, 1);
    /* A string in an array takes two quotes and a comma at least. */
    struct dun_slice *values = dun_malloc((n->vals.len / 3 + 1) * sizeof *values);
    dun_err e = json_array(n->vals, &it);
    while (e == DUN_OK && json_next_item(&it, &m))
        e = json_get_string(m.value, scratch, &values[count++]);
    if (count == 0) values[count++] = n->val;
    if (e == DUN_OK) e = filter_compare(out, n->cmp, n->key, values, count);
    dun_free(values);
    return e;
}

static dun_err read_node(struct dun_slice value, uint32_t depth, struct dun_buf *scratch,
                         struct filter_writer *out)
{
    struct filter_node n = {0};
    struct json_iter it;
    struct json_member m;
    uint32_t count = 0;
    if (depth == FILTER_DEPTH_MAX ||
        json_obj_read(value, filter_fields, DUN_COUNT(filter_fields), scratch, &n) != DUN_OK)
        return DUN_E_MALFORMED;
    if (n.op.len == 0) return read_leaf(&n, scratch, out);
    dun_err e = json_array(n.nodes, &it);
    for (; e == DUN_OK && json_next_item(&it, &m); count++)
        e = read_node(m.value, depth + 1, scratch, out);
    return e == DUN_OK ? filter_join(out, n.op, count) : e;
}

static dun_err read_filter(struct dun_slice tf, struct filter_writer *out)
{
    struct dun_buf scratch = {0};
    dun_buf_reserve(&scratch, tf.len);
    dun_err e = read_node(tf, 0, &scratch, out);
    dun_buf_deinit(&scratch);
    return e;
}

static dun_err read_post(struct dun_slice body, struct dun_buf *scratch, struct cmd_post *out)
{
    static const struct json_field fields[] = {
        {"node", JSON_FIELD_TEXT, AT(cmd_post, node)},
        {"session", JSON_FIELD_TEXT, AT(cmd_post, session)},
        {"data", JSON_FIELD_TEXT, AT(cmd_post, commands)},
    };
    *out = (struct cmd_post){0};
    if (json_check(body) != DUN_OK) return DUN_E_MALFORMED;
    dun_buf_reserve(scratch, body.len);
    return json_obj_read(body, fields, DUN_COUNT(fields), scratch, out);
}

const struct cmd_codec cmd_json = {.name = "centrifuge-json",
                                   .between = "\n",
                                   .next = cmd_json_next,
                                   .decode = cmd_json_decode,
                                   .read_subs = read_subs,
                                   .find_header = find_header,
                                   .read_filter = read_filter,
                                   .read_post = read_post,
                                   .write_result = cmd_json_write_result,
                                   .write_sub = cmd_json_write_sub,
                                   .write_head = cmd_json_write_head,
                                   .write_push = cmd_json_write_push};

/* ---- one way ---- */

static bool next_whole(struct dun_slice *rest, struct dun_slice *one)
{
    *one = *rest;
    rest->len = 0;
    return one->len > 0;
}

static dun_err decode_connect(struct dun_slice request, struct dun_buf *scratch, struct cmd *out)
{
    *out = (struct cmd){.id = 1, .type = CMD_CONNECT};
    if (json_check(request) != DUN_OK) return DUN_E_MALFORMED;
    dun_buf_reserve(scratch, request.len);
    return read_request(json_trim(request), scratch, out);
}

const struct cmd_codec cmd_json_one_way = {.name = "centrifuge-json",
                                           .between = "\n",
                                           .one_way = true,
                                           .next = next_whole,
                                           .decode = decode_connect,
                                           .read_subs = read_subs,
                                           .find_header = find_header,
                                           .read_filter = read_filter,
                                           .write_result = cmd_json_write_bare_result,
                                           .write_sub = cmd_json_write_sub,
                                           .write_push = cmd_json_write_bare_push};
