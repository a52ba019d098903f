/* transport/protocol/convert.c: see the header. */
#include "transport/protocol/convert.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/codec/centrifuge/api.h"
#include "transport/codec/centrifuge/cmd_json.h"
#include "transport/codec/centrifuge/cmd_pb.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/pb.h"

struct cmd_publication convert_publication(const struct store_msg *m, bool history,
                                           uint64_t time_ms)
{
    return (struct cmd_publication){.data = m->data,
                                    .tags = store_tags_text(store_msg_tags(m)),
                                    .info = store_msg_info(m),
                                    .offset = history ? m->seq : 0,
                                    .time_ms = time_ms};
}

struct cmd_publication *convert_publications(const struct hub *h, struct store_msg *const *msgs,
                                             uint32_t count)
{
    struct cmd_publication *pubs = dun_malloc((count + 1) * sizeof *pubs);
    for (uint32_t i = 0; i < count; i++)
        pubs[i] = convert_publication(msgs[i], true, hub_msg_time_ms(h, msgs[i]));
    return pubs;
}

struct cmd_client_info convert_client(const struct hub_client *c)
{
    return (struct cmd_client_info){
        .user = c->user, .client = c->id, .conn_info = c->conn_info, .chan_info = c->chan_info};
}

enum cmd_error convert_error(dun_err e)
{
    if (e == DUN_E_UNKNOWN) return CMD_ERR_UNKNOWN_CHANNEL;
    if (e == DUN_E_EXPIRED) return CMD_ERR_EXPIRED;
    if (e == DUN_E_CONFIG) return CMD_ERR_NOT_AVAILABLE;
    return cmd_error_of(e);
}

/* INTERNAL is temporary, so the client tries again. */
enum cmd_error convert_token_error(dun_err e)
{
    return e == DUN_E_EXPIRED   ? CMD_ERR_TOKEN_EXPIRED
           : e == DUN_E_UNREADY ? CMD_ERR_INTERNAL
                                : CMD_ERR_PERMISSION_DENIED;
}

enum cmd_close convert_close(enum hub_close why)
{
    switch (why) {
    case HUB_CLOSE_MOVED:
    case HUB_CLOSE_UNREADY: return CMD_CLOSE_FORCE_RECONNECT;
    case HUB_CLOSE_SHUTDOWN: return CMD_CLOSE_SHUTDOWN;
    case HUB_CLOSE_SLOW: return CMD_CLOSE_SLOW;
    case HUB_CLOSE_MISSED: return CMD_CLOSE_INSUFFICIENT_STATE;
    case HUB_CLOSE_FLOOD: return CMD_CLOSE_TOO_MANY_REQUESTS;
    case HUB_CLOSE_UNSUITED: return CMD_CLOSE_INAPPROPRIATE_PROTOCOL;
    }
    DUN_UNREACHABLE();
}

struct hub_publish convert_publish(struct hub *h, const struct api_publish *q)
{
    if (q->bad_option) counter_add(&h->counters, COUNTER_OPTIONS_IGNORED, 1);
    return (struct hub_publish){
        .channel = q->channel,
        .key = q->idempotency_key,
        .data = q->data,
        .reads_as_json = q->reads_as_json,
        .tags = q->tags,
        .retain = !q->has_retain ? HUB_RETAIN_USUAL
                  : q->retain    ? HUB_RETAIN_YES
                                 : HUB_RETAIN_NO,
        .options = {.skip_history = q->skip_history,
                    .version = q->version,
                    .version_epoch = store_version_epoch(q->version_epoch)}};
}

struct history_query convert_history(const struct cmd_history *q)
{
    return (struct history_query){.channel = q->channel,
                                  .limit = q->limit,
                                  .reverse = q->reverse,
                                  .has_since = q->has_since,
                                  .since_seq = q->since_offset,
                                  .since_epoch = q->since_epoch};
}

struct cmd_history_result convert_history_result(const struct history *got,
                                                 const struct cmd_publication *pubs,
                                                 char epoch[SUB_EPOCH_MAX])
{
    sub_epoch_text(got->epoch, epoch);
    return (struct cmd_history_result){.publications = pubs,
                                       .publication_count = got->count,
                                       .epoch = dun_slice_str(epoch),
                                       .offset = got->top,
                                       .more = got->more,
                                       .gap = got->gap};
}

void convert_failure(enum cmd_error code, struct verdict *out)
{
    *out = (struct verdict){
        .kind = VERDICT_ERROR, .code = code, .temporary = cmd_error_temporary(code)};
    strcpy(out->text, cmd_error_text(code));
}

const char *convert_verdict(enum backend_kind kind, dun_err e, struct dun_slice body,
                            struct dun_buf *scratch, struct verdict *out)
{
    const char *wrong = backend_read_verdict(kind, e, body, scratch, out);
    bool may_be_done = kind == BACKEND_RPC && e != DUN_E_IO; /* all others only ask for leave */
    if (e != DUN_OK || wrong != NULL)
        convert_failure(may_be_done ? CMD_ERR_OUTCOME_UNKNOWN : CMD_ERR_INTERNAL, out);
    if (kind == BACKEND_RPC && out->kind == VERDICT_EMPTY) out->kind = VERDICT_RESULT;
    return wrong;
}

static void write_clients(struct json_obj *result, struct dun_slice list)
{
    struct json_obj clients = json_obj_object(result, "presence");
    for (struct hub_client c; row_next_client(&list, &c);) {
        struct cmd_client_info info = convert_client(&c);
        cmd_json_write_member(&clients, &info);
    }
    json_obj_end(&clients);
}

static void write_connections(struct json_obj *result, struct dun_slice list)
{
    struct json_obj connections = json_obj_object(result, "connections");
    for (struct row_connection c; row_next_connection(&list, &c);) {
        json_obj_key_text(&connections, c.id);
        struct json_obj o = json_obj_begin(connections.b);
        json_obj_text_always(&o, "user", c.user);
        json_obj_raw(&o, "conn_info", c.conn_info);
        json_obj_raw(&o, "state", c.state);
        json_obj_end(&o);
    }
    json_obj_end(&connections);
}

static void write_channels(struct json_obj *result, struct dun_slice list)
{
    struct dun_buf merged = {0};
    dun_buf_slice(&merged, list);
    row_merge_channels(&merged);
    list = dun_buf_view(&merged);
    struct json_obj channels = json_obj_object(result, "channels");
    for (struct row_channel row; row_next_channel(&list, &row);) {
        json_obj_key_text(&channels, row.name);
        struct json_obj o = json_obj_begin(channels.b);
        json_obj_u64_always(&o, "num_clients", row.subscribers);
        json_obj_raw(&o, "history", row.history);
        json_obj_end(&o);
    }
    json_obj_end(&channels);
    dun_buf_deinit(&merged);
}

static void write_nodes(struct json_obj *result, const struct query_answer *a)
{
    struct json_arr nodes = json_obj_array(result, "nodes");
    for (uint32_t i = 0; i < a->node_count; i++) {
        const struct query_node *n = &a->nodes[i];
        struct api_node node = {.uid = n->name,
                                .name = n->name,
                                .version = n->version,
                                .num_clients = n->clients,
                                .num_users = n->users,
                                .num_channels = n->channels,
                                .num_subs = n->subs,
                                .uptime_s = n->uptime_s};
        json_arr_next(&nodes);
        api_write_node(nodes.b, &node);
    }
    json_arr_end(&nodes);
}

void convert_query_json(const struct query_answer *a, struct dun_buf *out)
{
    struct json_obj o = json_obj_begin(out);
    switch (a->kind) {
    case QUERY_PRESENCE: write_clients(&o, a->rows); break;
    case QUERY_STATS:
        json_obj_u64_always(&o, "num_clients", a->clients);
        json_obj_u64_always(&o, "num_users", a->users);
        break;
    case QUERY_INFO: write_nodes(&o, a); break;
    case QUERY_CHANNELS: write_channels(&o, a->rows); break;
    case QUERY_DEVICE:
    case QUERY_CONNECTIONS: write_connections(&o, a->rows); break;
    case QUERY_SOME_CHANNELS:
        write_channels(&o, a->rows);
        json_obj_bool(&o, "cut", a->omitted > 0);
        break;
    case QUERY_SOME_CLIENTS:
        write_connections(&o, a->rows);
        json_obj_u64(&o, "omitted", a->omitted);
        break;
    case QUERY_CONTROL: json_obj_u64_always(&o, "num_clients", a->clients); break;
    }
    json_obj_bool(&o, "partial", a->partial);
    json_obj_end(&o);
    dun_buf_byte(out, '}');
}

void convert_query_pb(const struct query_answer *a, struct dun_buf *out)
{
    struct dun_slice list = a->rows;
    struct hub_client c;
    DUN_ASSERT(a->kind == QUERY_STATS || a->kind == QUERY_PRESENCE);
    if (a->kind == QUERY_STATS) cmd_pb_write_stats(out, a->clients, a->users);
    while (a->kind == QUERY_PRESENCE && row_next_client(&list, &c)) {
        struct cmd_client_info info = convert_client(&c);
        cmd_pb_write_member(out, &info);
    }
    pb_write_bool(out, CMD_PB_OURS, a->partial);
}
