/* transport/codec/centrifuge/cmd_pb.c: decodes commands. Each type has a table of its members, with their
 * numbers in client.proto. */
#include "transport/codec/centrifuge/cmd_pb.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/codec/http.h"
#include "transport/codec/payload.h"
#include "transport/codec/pb.h"

#define AT(type, member) offsetof(struct type, member)

enum {
    COMMAND_ID = 1,
    FIRST_REQUEST = 4, /* of a command; the others follow in the order of enum cmd_type */
    CHANNEL = 1,
    CONNECT_SUBS = 3,
    CONNECT_HEADERS = 6,
    HISTORY_SINCE = 8
};

static const struct pb_member connect_members[] = {
    {1, PB_TEXT, AT(cmd_connect, token)},
    {2, PB_RAW, AT(cmd_connect, data)},
    {4, PB_TEXT, AT(cmd_connect, name)},
    {5, PB_TEXT, AT(cmd_connect, version)},
};

static const struct pb_member subscribe_members[] = {
    {CHANNEL, PB_TEXT, AT(cmd_subscribe, channel)},
    {2, PB_TEXT, AT(cmd_subscribe, token)},
    {3, PB_BOOL, AT(cmd_subscribe, recover)},
    {6, PB_TEXT, AT(cmd_subscribe, epoch)},
    {7, PB_U64, AT(cmd_subscribe, offset)},
    {8, PB_RAW, AT(cmd_subscribe, data)},
    {9, PB_BOOL, AT(cmd_subscribe, positioned)},
    {10, PB_BOOL, AT(cmd_subscribe, recoverable)},
    {11, PB_BOOL, AT(cmd_subscribe, join_leave)},
    {12, PB_TEXT, AT(cmd_subscribe, delta)},
    {13, PB_RAW, AT(cmd_subscribe, tf)},
    {14, PB_I64, AT(cmd_subscribe, flag)},
    {15, PB_I32, AT(cmd_subscribe, type)},
};

static const struct pb_member channel_members[] = {
    {CHANNEL, PB_TEXT, AT(cmd_channel, channel)},
};

static const struct pb_member publish_members[] = {
    {CHANNEL, PB_TEXT, AT(cmd_publish, channel)},
    {2, PB_RAW, AT(cmd_publish, data)},
};

static const struct pb_member history_members[] = {
    {CHANNEL, PB_TEXT, AT(cmd_history, channel)},
    {7, PB_I32, AT(cmd_history, limit)},
    {9, PB_BOOL, AT(cmd_history, reverse)},
};

static const struct pb_member since_members[] = {
    {1, PB_U64, AT(cmd_history, since_offset)},
    {2, PB_TEXT, AT(cmd_history, since_epoch)},
};

static const struct pb_member send_members[] = {
    {1, PB_RAW, AT(cmd_send, data)},
};

static const struct pb_member rpc_members[] = {
    {1, PB_RAW, AT(cmd_rpc, data)},
    {2, PB_TEXT, AT(cmd_rpc, method)},
};

static const struct pb_member refresh_members[] = {
    {1, PB_TEXT, AT(cmd_refresh, token)},
};

static const struct pb_member sub_refresh_members[] = {
    {CHANNEL, PB_TEXT, AT(cmd_refresh, channel)},
    {2, PB_TEXT, AT(cmd_refresh, token)},
};

static const struct {
    const struct pb_member *members;
    size_t count;
} tables[CMD_TYPE_COUNT] = {
    [CMD_CONNECT] = {connect_members, DUN_COUNT(connect_members)},
    [CMD_SUBSCRIBE] = {subscribe_members, DUN_COUNT(subscribe_members)},
    [CMD_UNSUBSCRIBE] = {channel_members, DUN_COUNT(channel_members)},
    [CMD_PUBLISH] = {publish_members, DUN_COUNT(publish_members)},
    [CMD_PRESENCE] = {channel_members, DUN_COUNT(channel_members)},
    [CMD_PRESENCE_STATS] = {channel_members, DUN_COUNT(channel_members)},
    [CMD_HISTORY] = {history_members, DUN_COUNT(history_members)},
    [CMD_SEND] = {send_members, DUN_COUNT(send_members)},
    [CMD_RPC] = {rpc_members, DUN_COUNT(rpc_members)},
    [CMD_REFRESH] = {refresh_members, DUN_COUNT(refresh_members)},
    [CMD_SUB_REFRESH] = {sub_refresh_members, DUN_COUNT(sub_refresh_members)},
};

bool cmd_pb_next(struct dun_slice *rest, struct dun_slice *one)
{
    struct dun_slice at = *rest;
    uint64_t len;
    if (rest->len == 0) return false;
    *one = *rest; /* for decode() to refuse, if the length is wrong */
    *rest = dun_slice(rest->data + rest->len, 0);
    if (!pb_take_varint(&at, &len) || len > at.len) return true;
    one->len = (size_t)(at.data - one->data) + (size_t)len;
    *rest = dun_slice(at.data + len, at.len - (size_t)len);
    return true;
}

/* What the application gave the client to send; NULL: the command has none. */
static struct dun_slice *payload_of(struct cmd *c)
{
    if (c->type == CMD_CONNECT) return &c->connect.data;
    if (c->type == CMD_SUBSCRIBE) return &c->subscribe.data;
    if (c->type == CMD_PUBLISH) return &c->publish.data;
    if (c->type == CMD_SEND) return &c->send.data;
    return c->type == CMD_RPC ? &c->rpc.data : NULL;
}

static dun_err mark_payload(struct cmd *c, struct dun_buf *scratch)
{
    struct dun_slice *data = payload_of(c);
    if (data == NULL || data->len == 0) return DUN_OK;
    dun_err e = json_check(*data);
    bool json = e == DUN_OK;
    /* In a binary namespace, bytes that look like deeply nested JSON are a valid payload. */
    if (e != DUN_E_MALFORMED && !json && c->type != CMD_PUBLISH) return e;
    if (json && c->type != CMD_PUBLISH) return DUN_OK;
    if (c->type == CMD_PUBLISH) c->publish.reads_as_json = json;
    uint8_t *to = scratch->data + scratch->len;
    dun_buf_byte(scratch, PAYLOAD_MARK);
    dun_buf_slice(scratch, *data);
    *data = dun_slice(to, data->len + 1);
    return DUN_OK;
}

struct entry { /* of a map */
    struct dun_slice key, value;
};

static const struct pb_member entry_members[] = {
    {1, PB_TEXT, AT(entry, key)},
    {2, PB_RAW, AT(entry, value)},
};

/* Members of a request that comes in several parts are joined, as Protocol Buffers demand. */
static dun_err read_request(struct dun_slice request, struct cmd *c)
{
    void *to = &c->connect; /* all members of the union start at the same place */
    dun_err e = pb_read(request, tables[c->type].members, tables[c->type].count, to);
    struct pb_field f;
    if (c->type == CMD_CONNECT) c->connect.subs = c->connect.headers = request; /* maps in it */
    while (c->type == CMD_HISTORY && e == DUN_OK && pb_next(&request, &f) == DUN_OK) {
        if (f.number != HISTORY_SINCE || f.wire != PB_BYTES) continue;
        c->history.has_since = true;
        e = pb_read(f.bytes, since_members, DUN_COUNT(since_members), to);
    }
    return e;
}

static dun_err read_field(const struct pb_field *f, struct cmd *c)
{
    if (f->number == COMMAND_ID && f->wire == PB_VARINT) c->id = (uint32_t)f->value;
    if (f->number < FIRST_REQUEST || f->number >= FIRST_REQUEST + CMD_PONG || f->wire != PB_BYTES)
        return DUN_OK;
    enum cmd_type type = (enum cmd_type)(f->number - FIRST_REQUEST);
    if (c->type != CMD_PONG && c->type != type) return DUN_E_MALFORMED; /* two commands */
    c->type = type;
    dun_err e = read_request(f->bytes, c);
    if (e == DUN_E_DENIED) c->bad_value = true;
    return e == DUN_E_DENIED ? DUN_OK : e;
}

dun_err cmd_pb_decode(struct dun_slice one, struct dun_buf *scratch, struct cmd *out)
{
    struct cmd c = {.type = CMD_PONG};
    struct pb_field f;
    uint64_t len;
    dun_err e;
    if (!pb_take_varint(&one, &len) || len != one.len) return DUN_E_MALFORMED;
    dun_buf_reserve(scratch, one.len + 1); /* no slice below moves any more */
    while ((e = pb_next(&one, &f)) == DUN_OK)
        if ((e = read_field(&f, &c)) != DUN_OK) return e;
    if (e != DUN_E_MORE) return e;
    /* What has an id is a command, and what is one has an id. */
    if (c.type != CMD_SEND && (c.type == CMD_PONG) != (c.id == 0)) return DUN_E_MALFORMED;
    if (mark_payload(&c, scratch) != DUN_OK) c.bad_value = true;
    if (c.bad_value) c = (struct cmd){.id = c.id, .type = c.type, .bad_value = true};
    *out = c;
    return DUN_OK;
}

static uint32_t read_subs(struct dun_slice subs, struct dun_buf *scratch, struct cmd_subscribe *out,
                          uint32_t max)
{
    struct pb_field f;
    uint32_t count = 0;
    (void)scratch;
    while (count < max && pb_next(&subs, &f) == DUN_OK) {
        struct entry e = {0};
        struct cmd_subscribe one = {0};
        if (f.number != CONNECT_SUBS || f.wire != PB_BYTES ||
            pb_read(f.bytes, entry_members, DUN_COUNT(entry_members), &e) != DUN_OK ||
            pb_read(e.value, subscribe_members, DUN_COUNT(subscribe_members), &one) != DUN_OK)
            continue;
        one.channel = e.key;
        out[count++] = one;
    }
    return count;
}

static bool find_header(struct dun_slice headers, const char *name, struct dun_buf *scratch,
                        struct dun_slice *value)
{
    struct pb_field f;
    (void)scratch;
    while (pb_next(&headers, &f) == DUN_OK) {
        struct entry e = {0};
        if (f.number != CONNECT_HEADERS || f.wire != PB_BYTES ||
            pb_read(f.bytes, entry_members, DUN_COUNT(entry_members), &e) != DUN_OK ||
            !http_same(e.key, name))
            continue;
        *value = e.value;
        return true;
    }
    return false;
}

/* ---- filters ---- */

enum { FILTER_VALS = 5, FILTER_NODES = 6 };

struct filter_node {
    struct dun_slice op, key, cmp, val;
};

static const struct pb_member filter_members[] = {
    {1, PB_TEXT, AT(filter_node, op)},
    {2, PB_TEXT, AT(filter_node, key)},
    {3, PB_TEXT, AT(filter_node, cmp)},
    {4, PB_TEXT, AT(filter_node, val)},
};

static dun_err read_leaf(struct dun_slice message, const struct filter_node *n,
                         struct filter_writer *out)
{
    /* A field takes two bytes at least. */
    struct dun_slice *values = dun_malloc((message.len / 2 + 1) * sizeof *values);
    struct pb_field f;
    uint32_t count = 0;
    while (pb_next(&message, &f) == DUN_OK)
        if (f.number == FILTER_VALS && f.wire == PB_BYTES) values[count++] = f.bytes;
    if (count == 0) values[count++] = n->val;
    dun_err e = filter_compare(out, n->cmp, n->key, values, count);
    dun_free(values);
    return e;
}

static dun_err read_node(struct dun_slice message, uint32_t depth, struct filter_writer *out)
{
    struct filter_node n = {0};
    struct pb_field f;
    uint32_t count = 0;
    if (depth == FILTER_DEPTH_MAX ||
        pb_read(message, filter_members, DUN_COUNT(filter_members), &n) != DUN_OK)
        return DUN_E_MALFORMED;
    if (n.op.len == 0) return read_leaf(message, &n, out);
    while (pb_next(&message, &f) == DUN_OK) {
        if (f.number != FILTER_NODES || f.wire != PB_BYTES) continue;
        if (read_node(f.bytes, depth + 1, out) != DUN_OK) return DUN_E_MALFORMED;
        count++;
    }
    return filter_join(out, n.op, count);
}

static dun_err read_filter(struct dun_slice tf, struct filter_writer *out)
{
    return read_node(tf, 0, out);
}

static dun_err read_post(struct dun_slice body, struct dun_buf *scratch, struct cmd_post *out)
{
    static const struct pb_member members[] = {
        {1, PB_TEXT, AT(cmd_post, node)},
        {2, PB_TEXT, AT(cmd_post, session)},
        {3, PB_RAW, AT(cmd_post, commands)},
    };
    (void)scratch;
    *out = (struct cmd_post){0};
    return pb_read(body, members, DUN_COUNT(members), out) == DUN_OK ? DUN_OK : DUN_E_MALFORMED;
}

const struct cmd_codec cmd_pb = {.name = "centrifuge-protobuf",
                                 .between = "",
                                 .binary = true,
                                 .next = cmd_pb_next,
                                 .decode = cmd_pb_decode,
                                 .read_subs = read_subs,
                                 .find_header = find_header,
                                 .read_filter = read_filter,
                                 .read_post = read_post,
                                 .write_result = cmd_pb_write_result,
                                 .write_sub = cmd_pb_write_sub,
                                 .write_head = cmd_pb_write_head,
                                 .write_push = cmd_pb_write_push};
