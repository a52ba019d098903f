/* transport/codec/centrifuge/cmd_json_write.c: encodes replies and pushes.
 * Every reply is {"id":N,"<name>":{...}}, every push {"push":{...}}; the part
 * in the middle has one writer, whichever envelope it is put in. */
#include "transport/codec/centrifuge/cmd_json.h"

#include "base/assert.h"
#include "transport/codec/base64.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/payload.h"

/* ---- parts ---- */

void cmd_json_write_info(struct dun_buf *b, const struct cmd_client_info *info)
{
    struct json_obj o = json_obj_begin(b);
    json_obj_text_always(&o, "user", info->user);
    json_obj_text_always(&o, "client", info->client);
    json_obj_raw(&o, "conn_info", info->conn_info);
    json_obj_raw(&o, "chan_info", info->chan_info);
    json_obj_end(&o);
}

void cmd_json_write_payload(struct json_obj *o, struct dun_slice payload)
{
    if (!payload_is_binary(payload)) {
        json_obj_raw(o, "data", payload);
        return;
    }
    json_obj_key(o, "b64data");
    dun_buf_byte(o->b, '"');
    base64_write(o->b, payload_bytes(payload));
    dun_buf_byte(o->b, '"');
}

/* What a publication has around its texts, at most. The hub makes room for a message before it is
 * encoded; to reserve more than is needed here would double that room. */
enum { PUBLICATION_AROUND = 96 };

static void write_publication(struct dun_buf *b, const struct cmd_publication *pub)
{
    DUN_ASSERT(pub->data.len > 0);
    dun_buf_reserve(b, pub->data.len + pub->tags.len + pub->info.len + PUBLICATION_AROUND);
    struct json_obj o = json_obj_begin(b);
    if (pub->as_text && !payload_is_binary(pub->data)) {
        json_obj_text_always(&o, "data", pub->data);
    } else {
        cmd_json_write_payload(&o, pub->data);
    }
    json_obj_raw(&o, "info", pub->info);
    json_obj_u64(&o, "offset", pub->offset);
    json_obj_raw(&o, "tags", pub->tags);
    json_obj_bool(&o, "delta", pub->delta);
    json_obj_u64(&o, "time", pub->time_ms);
    json_obj_text(&o, "epoch", pub->epoch);
    json_obj_end(&o);
}

static void write_publications(struct dun_buf *b, const struct cmd_publication *pubs, size_t count)
{
    struct json_arr list = json_arr_begin(b);
    for (size_t i = 0; i < count; i++) {
        json_arr_next(&list);
        write_publication(b, &pubs[i]);
    }
    json_arr_end(&list);
}

void cmd_json_write_member(struct json_obj *presence, const struct cmd_client_info *info)
{
    json_obj_key_text(presence, info->client);
    cmd_json_write_info(presence->b, info);
}

static void write_expiry(struct json_obj *o, bool expires, uint32_t ttl_s)
{
    if (!expires) return;
    json_obj_bool(o, "expires", true);
    json_obj_u64_always(o, "ttl", ttl_s); /* Python indexes it when it sees expires */
}

static void write_sub_result(struct dun_buf *b, const struct cmd_subscribe_result *r)
{
    DUN_ASSERT(r->publication_count == 0 || r->recovered);
    DUN_ASSERT(r->gap.len == 0 || !r->recovered);
    struct json_obj o = json_obj_begin(b);
    write_expiry(&o, r->expires, r->ttl_s);
    json_obj_bool(&o, "recoverable", r->recoverable);
    json_obj_text(&o, "epoch", r->epoch);
    if (r->publication_count > 0) {
        json_obj_key(&o, "publications");
        write_publications(b, r->publications, r->publication_count);
    }
    json_obj_bool(&o, "recovered", r->recovered);
    json_obj_u64(&o, "offset", r->offset);
    json_obj_bool(&o, "positioned", r->positioned);
    json_obj_raw(&o, "data", r->data);
    json_obj_bool(&o, "was_recovering", r->was_recovering);
    json_obj_bool(&o, "delta", r->delta);
    json_obj_bool(&o, "sparse", r->sparse);
    if (r->gap.len > 0) {
        struct json_obj g = json_obj_object(&o, "gap");
        json_obj_u64_always(&g, "from", r->gap_from);
        json_obj_u64_always(&g, "to", r->gap_to);
        json_obj_text(&g, "reason", r->gap);
        json_obj_end(&g);
    }
    json_obj_end(&o);
}

void cmd_json_write_sub(struct dun_buf *b, struct dun_slice channel,
                        const struct cmd_subscribe_result *r)
{
    if (b->len > 0) dun_buf_byte(b, ',');
    json_write_string(b, channel);
    dun_buf_byte(b, ':');
    write_sub_result(b, r);
}

static void write_connect_result(struct dun_buf *b, const struct cmd_connect_result *r)
{
    DUN_ASSERT(r->client.len > 0);
    struct json_obj o = json_obj_begin(b);
    json_obj_text(&o, "client", r->client);
    json_obj_text(&o, "version", r->version);
    write_expiry(&o, r->expires, r->ttl_s);
    json_obj_raw(&o, "data", r->data);
    if (r->subs.len > 0) {
        struct json_obj subs = json_obj_object(&o, "subs");
        dun_buf_slice(b, r->subs);
        json_obj_end(&subs);
    }
    json_obj_u64(&o, "ping", r->ping_s);
    json_obj_bool(&o, "pong", r->pong);
    json_obj_text(&o, "session", r->session);
    json_obj_text(&o, "node", r->node);
    json_obj_u64(&o, "time", r->time_ms);
    json_obj_end(&o);
}

void cmd_json_write_history(struct dun_buf *b, const struct cmd_history_result *r)
{
    struct json_obj o = json_obj_begin(b);
    json_obj_key(&o, "publications");
    write_publications(b, r->publications, r->publication_count);
    json_obj_text_always(&o, "epoch", r->epoch);
    json_obj_u64_always(&o, "offset", r->offset);
    json_obj_bool(&o, "more", r->more);
    json_obj_bool(&o, "gap", r->gap);
    json_obj_end(&o);
}

static void write_refresh_result(struct dun_buf *b, const struct cmd_refresh_result *r)
{
    struct json_obj o = json_obj_begin(b);
    write_expiry(&o, r->expires, r->ttl_s);
    json_obj_end(&o);
}

static void write_error(struct dun_buf *b, const struct cmd_result *r)
{
    const char *text = r->error_text != NULL ? r->error_text : cmd_error_text(r->error);
    struct json_obj o = json_obj_begin(b);
    json_obj_u64(&o, "code", (uint64_t)r->error);
    json_obj_text(&o, "message", dun_slice_str(text));
    json_obj_bool(&o, "temporary",
                  r->error_text != NULL ? r->temporary : cmd_error_temporary(r->error));
    json_obj_end(&o);
}

/* ---- replies ---- */

/* {"id":N,"name": - the caller writes the member and closes with json_obj_end. */
static struct json_obj reply_begin(struct dun_buf *b, uint32_t id, const char *name)
{
    DUN_ASSERT(id > 0); /* 0 would read as a push */
    struct json_obj o = json_obj_begin(b);
    json_obj_u64(&o, "id", id);
    json_obj_key(&o, name);
    return o;
}

void cmd_json_write_head(struct dun_buf *b, uint32_t id, enum cmd_type type, size_t len)
{
    (void)len;
    reply_begin(b, id, cmd_type_name(type));
}

void cmd_json_write_result(struct dun_buf *b, const struct cmd_result *r)
{
    struct json_obj o = reply_begin(b, r->id, r->error != 0 ? "error" : cmd_type_name(r->type));
    if (r->error != 0) {
        write_error(b, r);
    } else if (r->type == CMD_CONNECT) {
        write_connect_result(b, &r->connect);
    } else if (r->type == CMD_SUBSCRIBE) {
        write_sub_result(b, &r->subscribe);
    } else if (r->type == CMD_HISTORY) {
        cmd_json_write_history(b, &r->history);
    } else if (r->type == CMD_REFRESH || r->type == CMD_SUB_REFRESH) {
        write_refresh_result(b, &r->refresh);
    } else {
        struct json_obj result = json_obj_begin(b);
        if (r->type == CMD_RPC) cmd_json_write_payload(&result, r->rpc);
        json_obj_end(&result);
    }
    json_obj_end(&o);
}

void cmd_json_write_bare_result(struct dun_buf *b, const struct cmd_result *r)
{
    DUN_ASSERT(r->error == 0 && r->type == CMD_CONNECT);
    struct json_obj o = json_obj_begin(b);
    json_obj_key(&o, "connect");
    write_connect_result(b, &r->connect);
    json_obj_end(&o);
}

/* ---- pushes ---- */

static void write_end(struct dun_buf *b, uint32_t code, const char *reason)
{
    struct json_obj o = json_obj_begin(b);
    json_obj_u64(&o, "code", code);
    json_obj_text(&o, "reason", dun_slice_str(reason));
    json_obj_end(&o);
}

static void write_info(struct dun_buf *b, const struct cmd_client_info *info)
{
    struct json_obj o = json_obj_begin(b);
    json_obj_key(&o, "info");
    cmd_json_write_info(b, info);
    json_obj_end(&o);
}

void cmd_json_write_bare_push(struct dun_buf *b, const struct cmd_push *p)
{
    static const char *const names[] = {[CMD_PUSH_PUBLICATION] = "pub",
                                        [CMD_PUSH_JOIN] = "join",
                                        [CMD_PUSH_LEAVE] = "leave",
                                        [CMD_PUSH_SUBSCRIBE] = "subscribe",
                                        [CMD_PUSH_UNSUBSCRIBE] = "unsubscribe",
                                        [CMD_PUSH_DISCONNECT] = "disconnect"};
    if (p->type == CMD_PUSH_PING) {
        dun_buf_str(b, p->light ? "{ }" : "{}");
        return;
    }
    struct json_obj o = json_obj_begin(b);
    json_obj_text(&o, "channel", p->channel);
    json_obj_key(&o, names[p->type]);
    if (p->type == CMD_PUSH_PUBLICATION) {
        write_publication(b, &p->publication);
    } else if (p->type == CMD_PUSH_SUBSCRIBE) {
        write_sub_result(b, p->subscribe);
    } else if (p->type == CMD_PUSH_UNSUBSCRIBE) {
        write_end(b, p->unsubscribe, cmd_unsub_text(p->unsubscribe));
    } else if (p->type == CMD_PUSH_DISCONNECT) {
        write_end(b, p->disconnect.code, p->disconnect.reason);
    } else {
        write_info(b, &p->info);
    }
    json_obj_end(&o);
}

/* {"push":{"channel":"...","pub":{...}}} */
void cmd_json_write_push(struct dun_buf *b, const struct cmd_push *p)
{
    if (p->type != CMD_PUSH_PING) dun_buf_str(b, "{\"push\":");
    cmd_json_write_bare_push(b, p);
    if (p->type != CMD_PUSH_PING) dun_buf_byte(b, '}');
}
