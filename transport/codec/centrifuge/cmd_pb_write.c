/* transport/codec/centrifuge/cmd_pb_write.c: encodes replies and pushes. The numbers are those of
 * client.proto. */
#include "transport/codec/centrifuge/cmd_pb.h"

#include "base/assert.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/payload.h"
#include "transport/codec/pb.h"

enum {
    REPLY_ID = 1,
    REPLY_ERROR = 2,
    REPLY_PUSH = 4,
    REPLY_CONNECT = 5, /* the other results follow in the order of enum cmd_type, but for `send` */
    CONNECT_SUBS = 6,
    PUSH_CHANNEL = 2,
    PUSH_PUB = 4,
    PUSH_JOIN = 5,
    PUSH_LEAVE = 6,
    PUSH_UNSUBSCRIBE = 7,
    PUSH_SUBSCRIBE = 9,
    PUSH_DISCONNECT = 11,
    SMALL = 127 /* bytes; what is longer moves by one, once */
};

/* ---- parts ---- */

/* The slices of @info may be decoded texts or raw JSON, which here are bytes. */
static void write_info(struct dun_buf *b, uint32_t number, const struct cmd_client_info *info)
{
    struct pb_open o = pb_begin(b, number, SMALL);
    pb_write_bytes(b, 1, info->user);
    pb_write_bytes(b, 2, info->client);
    pb_write_bytes(b, 3, info->conn_info);
    pb_write_bytes(b, 4, info->chan_info);
    pb_end(b, o);
}

/* A publisher's info is kept as JSON. */
static void write_json_info(struct dun_buf *b, uint32_t number, struct dun_slice json)
{
    static const struct json_field fields[] = {
        {"user", JSON_FIELD_TEXT, offsetof(struct cmd_client_info, user)},
        {"client", JSON_FIELD_TEXT, offsetof(struct cmd_client_info, client)},
        {"conn_info", JSON_FIELD_RAW, offsetof(struct cmd_client_info, conn_info)},
        {"chan_info", JSON_FIELD_RAW, offsetof(struct cmd_client_info, chan_info)},
    };
    struct cmd_client_info info = {0};
    struct dun_buf scratch = {0};
    if (json.len == 0) return;
    dun_buf_reserve(&scratch, json.len);
    if (json_obj_read(json, fields, DUN_COUNT(fields), &scratch, &info) == DUN_OK)
        write_info(b, number, &info);
    dun_buf_deinit(&scratch);
}

/* Tags are kept as JSON too. One that has no text, such as half a surrogate pair, is left out. */
static void write_tags(struct dun_buf *b, uint32_t number, struct dun_slice json)
{
    struct json_iter it;
    struct json_member m;
    struct dun_buf scratch = {0};
    if (json.len == 0 || json_object(json, &it) != DUN_OK) return;
    dun_buf_reserve(&scratch, json.len);
    while (json_next_member(&it, &m)) {
        struct dun_slice key, value;
        if (json_get_key(m.key, &scratch, &key) != DUN_OK ||
            json_get_string(m.value, &scratch, &value) != DUN_OK)
            continue;
        struct pb_open o = pb_begin(b, number, key.len + value.len);
        pb_write_bytes(b, 1, key);
        pb_write_bytes(b, 2, value);
        pb_end(b, o);
    }
    dun_buf_deinit(&scratch);
}

/* What a publication has around its texts, roughly. */
enum { PUBLICATION_AROUND = 16 };

static size_t publication_len(const struct cmd_publication *pub)
{
    return pub->data.len + pub->tags.len + pub->info.len + PUBLICATION_AROUND;
}

static void write_publication(struct dun_buf *b, uint32_t number, const struct cmd_publication *pub)
{
    struct pb_open o = pb_begin(b, number, publication_len(pub));
    pb_write_bytes(b, 4, payload_bytes(pub->data));
    write_json_info(b, 5, pub->info);
    pb_write_u64(b, 6, pub->offset);
    write_tags(b, 7, pub->tags);
    pb_write_bool(b, 8, pub->delta);
    pb_write_u64(b, 9, pub->time_ms);
    pb_write_bytes(b, 14, pub->epoch);
    pb_end(b, o);
}

static void write_publications(struct dun_buf *b, uint32_t number,
                               const struct cmd_publication *pubs, size_t count)
{
    for (size_t i = 0; i < count; i++)
        write_publication(b, number, &pubs[i]);
}

void cmd_pb_write_member(struct dun_buf *b, const struct cmd_client_info *info)
{
    struct pb_open o = pb_begin(b, 1, SMALL);
    pb_write_bytes(b, 1, info->client);
    write_info(b, 2, info);
    pb_end(b, o);
}

void cmd_pb_write_stats(struct dun_buf *b, uint64_t clients, uint64_t users)
{
    pb_write_u64(b, 1, clients);
    pb_write_u64(b, 2, users);
}

/* ---- results ---- */

static void write_connect(struct dun_buf *b, const struct cmd_connect_result *r)
{
    DUN_ASSERT(r->client.len > 0);
    pb_write_bytes(b, 1, r->client);
    pb_write_bytes(b, 2, r->version);
    pb_write_bool(b, 3, r->expires);
    pb_write_u64(b, 4, r->ttl_s);
    pb_write_bytes(b, 5, r->data);
    dun_buf_slice(b, r->subs);
    pb_write_u64(b, 7, r->ping_s);
    pb_write_bool(b, 8, r->pong);
    pb_write_bytes(b, 9, r->session);
    pb_write_bytes(b, 10, r->node);
    pb_write_u64(b, 11, r->time_ms);
}

/* Ours; SDKs skip it. */
static void write_gap(struct dun_buf *b, uint32_t number, const struct cmd_subscribe_result *r)
{
    if (r->gap.len == 0) return;
    struct pb_open o = pb_begin(b, number, SMALL);
    pb_write_u64(b, 1, r->gap_from);
    pb_write_u64(b, 2, r->gap_to);
    pb_write_bytes(b, 3, r->gap);
    pb_end(b, o);
}

static void write_subscribe(struct dun_buf *b, const struct cmd_subscribe_result *r)
{
    DUN_ASSERT(r->publication_count == 0 || r->recovered);
    pb_write_bool(b, 1, r->expires);
    pb_write_u64(b, 2, r->ttl_s);
    pb_write_bool(b, 3, r->recoverable);
    pb_write_bytes(b, 6, r->epoch);
    write_publications(b, 7, r->publications, r->publication_count);
    pb_write_bool(b, 8, r->recovered);
    pb_write_u64(b, 9, r->offset);
    pb_write_bool(b, 10, r->positioned);
    pb_write_bytes(b, 11, r->data);
    pb_write_bool(b, 12, r->was_recovering);
    pb_write_bool(b, 13, r->delta);
    write_gap(b, CMD_PB_OURS, r);
}

void cmd_pb_write_sub(struct dun_buf *b, struct dun_slice channel,
                      const struct cmd_subscribe_result *r)
{
    size_t len = SMALL;
    for (size_t i = 0; i < r->publication_count; i++)
        len += publication_len(&r->publications[i]);
    struct pb_open entry = pb_begin(b, CONNECT_SUBS, len);
    pb_write_bytes(b, 1, channel);
    struct pb_open value = pb_begin(b, 2, len);
    write_subscribe(b, r);
    pb_end(b, value);
    pb_end(b, entry);
}

static void write_history(struct dun_buf *b, const struct cmd_history_result *r)
{
    write_publications(b, 1, r->publications, r->publication_count);
    pb_write_bytes(b, 2, r->epoch);
    pb_write_u64(b, 3, r->offset);
    pb_write_bool(b, 100, r->more);
    pb_write_bool(b, 101, r->gap);
}

/* Of refresh, `client` and `version` come first. */
static void write_refresh(struct dun_buf *b, uint32_t first, const struct cmd_refresh_result *r)
{
    pb_write_bool(b, first, r->expires);
    pb_write_u64(b, first + 1, r->ttl_s);
}

static void write_error(struct dun_buf *b, const struct cmd_result *r)
{
    const char *text = r->error_text != NULL ? r->error_text : cmd_error_text(r->error);
    pb_write_u64(b, 1, (uint64_t)r->error);
    pb_write_bytes(b, 2, dun_slice_str(text));
    pb_write_bool(b, 3, r->error_text != NULL ? r->temporary : cmd_error_temporary(r->error));
}

static void write_content(struct dun_buf *b, const struct cmd_result *r)
{
    if (r->error != 0)
        write_error(b, r);
    else if (r->type == CMD_CONNECT)
        write_connect(b, &r->connect);
    else if (r->type == CMD_SUBSCRIBE)
        write_subscribe(b, &r->subscribe);
    else if (r->type == CMD_HISTORY)
        write_history(b, &r->history);
    else if (r->type == CMD_REFRESH || r->type == CMD_SUB_REFRESH)
        write_refresh(b, r->type == CMD_REFRESH ? 3 : 1, &r->refresh);
    else if (r->type == CMD_RPC)
        pb_write_bytes(b, 1, payload_bytes(r->rpc));
}

/* ---- replies ---- */

static uint32_t number_of(enum cmd_type type)
{
    DUN_ASSERT(type < CMD_PONG && type != CMD_SEND);
    return REPLY_CONNECT + (uint32_t)type - (type > CMD_SEND);
}

static size_t content_len(const struct cmd_result *r)
{
    size_t len = SMALL + (r->error == 0 && r->type == CMD_CONNECT ? r->connect.subs.len : 0);
    bool subscribe = r->error == 0 && r->type == CMD_SUBSCRIBE;
    bool history = r->error == 0 && r->type == CMD_HISTORY;
    const struct cmd_publication *pubs =
        subscribe ? r->subscribe.publications : r->history.publications;
    size_t count = subscribe ? r->subscribe.publication_count
                   : history ? r->history.publication_count
                             : 0;
    for (size_t i = 0; i < count; i++)
        len += publication_len(&pubs[i]);
    return len;
}

void cmd_pb_write_result(struct dun_buf *b, const struct cmd_result *r)
{
    size_t len = content_len(r);
    DUN_ASSERT(r->id > 0); /* 0 would read as a push */
    struct pb_open reply = pb_begin(b, 0, len);
    pb_write_u64(b, REPLY_ID, r->id);
    struct pb_open result = pb_begin(b, r->error != 0 ? REPLY_ERROR : number_of(r->type), len);
    write_content(b, r);
    pb_end(b, result);
    pb_end(b, reply);
}

void cmd_pb_write_head(struct dun_buf *b, uint32_t id, enum cmd_type type, size_t len)
{
    enum { TAG = 1 /* byte of a number below 16 */ };
    pb_write_varint(b, TAG + pb_varint_len(id) + TAG + pb_varint_len(len) + len);
    pb_write_u64(b, REPLY_ID, id);
    pb_write_head(b, number_of(type), len);
}

/* ---- pushes ---- */

static void write_unsubscribe(struct dun_buf *b, enum cmd_unsub code)
{
    struct pb_open o = pb_begin(b, PUSH_UNSUBSCRIBE, SMALL);
    pb_write_u64(b, 2, (uint64_t)code);
    pb_write_bytes(b, 3, dun_slice_str(cmd_unsub_text(code)));
    pb_end(b, o);
}

static void write_disconnect(struct dun_buf *b, uint16_t code, const char *reason)
{
    struct pb_open o = pb_begin(b, PUSH_DISCONNECT, SMALL);
    pb_write_u64(b, 1, code);
    pb_write_bytes(b, 2, dun_slice_str(reason));
    pb_end(b, o);
}

static void write_subscribed(struct dun_buf *b, const struct cmd_subscribe_result *r)
{
    struct pb_open o = pb_begin(b, PUSH_SUBSCRIBE, SMALL);
    pb_write_bool(b, 1, r->recoverable);
    pb_write_bytes(b, 4, r->epoch);
    pb_write_u64(b, 5, r->offset);
    pb_write_bool(b, 6, r->positioned);
    pb_write_bytes(b, 7, r->data);
    write_gap(b, CMD_PB_OURS, r);
    pb_end(b, o);
}

static void write_join(struct dun_buf *b, uint32_t number, const struct cmd_client_info *info)
{
    struct pb_open o = pb_begin(b, number, SMALL);
    write_info(b, 1, info);
    pb_end(b, o);
}

void cmd_pb_write_push(struct dun_buf *b, const struct cmd_push *p)
{
    size_t len = p->channel.len;
    if (p->type == CMD_PUSH_PING) {
        if (p->light)
            dun_buf_add(b, "\x02\x08\x00", 3); /* a reply that spells out its id of 0 */
        else
            pb_write_varint(b, 0); /* an empty reply */
        return;
    }
    if (p->type == CMD_PUSH_PUBLICATION) len += publication_len(&p->publication);
    struct pb_open reply = pb_begin(b, 0, len);
    struct pb_open push = pb_begin(b, REPLY_PUSH, len);
    pb_write_bytes(b, PUSH_CHANNEL, p->channel);
    if (p->type == CMD_PUSH_PUBLICATION)
        write_publication(b, PUSH_PUB, &p->publication);
    else if (p->type == CMD_PUSH_SUBSCRIBE)
        write_subscribed(b, p->subscribe);
    else if (p->type == CMD_PUSH_UNSUBSCRIBE)
        write_unsubscribe(b, p->unsubscribe);
    else if (p->type == CMD_PUSH_DISCONNECT)
        write_disconnect(b, p->disconnect.code, p->disconnect.reason);
    else
        write_join(b, p->type == CMD_PUSH_JOIN ? PUSH_JOIN : PUSH_LEAVE, &p->info);
    pb_end(b, push);
    pb_end(b, reply);
}
