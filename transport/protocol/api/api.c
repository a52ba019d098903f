/* transport/protocol/api/api.c: who may call the server API, and batches of calls.
 * Source: the shape of Centrifugo's server API. */
#include "transport/protocol/api/api.h"

#include "base/assert.h"
#include "transport/codec/centrifuge/api_lines.h"
#include "transport/hub/access/rights.h"
#include "transport/hub/options.h"
#include "transport/protocol/api/api_call.h"
#include "transport/protocol/api/api_method.h"

enum { REPLIES_MAX = 4 << 20 /* of a batch; with more, its other commands are refused */ };

static const uint8_t openapi_json[] = {
#embed "openapi.json"
};

void proto_api_describe(struct session *s)
{
    proto_http_answer(s, 200, "application/json", dun_slice(openapi_json, sizeof openapi_json),
                      NULL);
}

/* ---- batches ---- */

static void end_batch(struct session *s, struct api_call *call)
{
    struct dun_buf *b = api_call_body(s);
    if (!call->lines) dun_buf_str(b, "{\"replies\":[");
    dun_buf_slice(b, dun_buf_view(&call->replies));
    if (!call->lines) dun_buf_str(b, call->halt != NULL ? "],\"halt\":true}" : "]}");
    dun_buf_deinit(&session_extra(s)->backlog);
    call->batch = false;
    api_call_answer(s, 200);
}

/* The method of @command as the key, and its body as the value. Its form was checked before. */
static struct json_member read_command(struct api_call *call, struct dun_slice command)
{
    struct json_member m;
    struct api_line line;
    if (!call->lines) {
        bool ok = api_batch_command(command, &m);
        DUN_ASSERT(ok);
        return m;
    }
    const char *wrong = api_line_read(command, &line);
    DUN_ASSERT(wrong == NULL);
    call->line_id = line.id;
    return (struct json_member){.key = dun_slice_str(line.method == NULL ? "" : line.method),
                                .value = line.params};
}

/* Submits the publishes that come next without waiting for each. Returns false if there is none.
 * Those that are left wait for all results, and cost the voters another round of packets and syncs. */
static bool publish_together(struct session *s, struct api_call *call)
{
    struct json_iter rest = call->commands;
    struct json_member m;
    while (!session_used_whole_turn(s) && json_next_item(&rest, &m)) {
        m = read_command(call, m.value);
        if (!dun_slice_is(m.key, "publish") || !api_method_publish_beside(s, m.value)) break;
        call->commands = rest;
        session_charge(s, WORK_COMMAND + m.value.len);
    }
    return call->running != NULL;
}

/* Returns true if it has answered the publish in @body, because its channel is halted. */
static bool is_halted(struct session *s, struct api_halt *halt, struct dun_slice body)
{
    if (halt == NULL) return false;
    struct dun_slice channel = api_channel_of(body, session_buffer_empty(&s->hub->scratch));
    if (channel.len == 0) return false;
    halt->current = api_halt_lane(halt, s->hub, channel);
    return api_call_halts(s, halt->current);
}

/* One after the other, so that they take effect in their order. */
static void run_batch(struct session *s)
{
    struct api_call *call = api_call(s);
    struct json_member m;
    while (call->running == NULL && !session_must_yield(s)) {
        if (call->pipeline && call->replies.len <= REPLIES_MAX && publish_together(s, call)) return;
        if (!json_next_item(&call->commands, &m)) {
            end_batch(s, call);
            return;
        }
        size_t replies_len = call->replies.len;
        m = read_command(call, m.value);
        if (call->replies.len <= REPLIES_MAX) {
            if (!is_halted(s, call->halt, m.value)) api_method_run(s, m.key, m.value);
        } else {
            api_call_error(s, CMD_ERR_LIMIT_EXCEEDED,
                           "not run: the replies before it are over 4 MiB");
        }
        session_charge(s, WORK_COMMAND + m.value.len + call->replies.len - replies_len);
    }
}

static void begin_batch(struct session *s, struct api_call *call, struct dun_slice body)
{
    struct api_batch batch = {0};
    struct api_refusal why;
    struct dun_buf *scratch = session_buffer_empty(&s->hub->scratch);
    dun_err e = call->lines ? api_lines_decode(body, scratch, &why)
                            : api_decode_batch(body, scratch, &batch, &why);
    if (call->lines) batch.commands = dun_buf_view(scratch);
    if (e != DUN_OK) {
        api_call_refuse(s, e, &why);
        return;
    }
    if (!s->hub->mode.serving && !s->hub->mode.feeds_only) {
        api_call_unready(s);
        return;
    }
    dun_buf_slice(&session_extra(s)->backlog, batch.commands);
    e = json_array(dun_buf_view(&s->extra->backlog), &call->commands);
    DUN_ASSERT(e == DUN_OK);
    call->batch = true;
    if (batch.halt) call->halt = dun_calloc(1, sizeof *call->halt);
    call->pipeline = batch.pipeline;
    call->transport = false; /* one status cannot speak for all */
    call->http.go_on = run_batch;
    run_batch(s);
}

/* ---- keys ---- */

/* A key that is mostly blanks could be guessed without them, so this many bytes must remain. */
enum { TRIMMED_KEY_MIN = 16 };

bool proto_api_has_keys(const struct hub_options *o)
{
    return o->api_key[0] != '\0' || o->scoped_key_count > 0;
}

bool proto_api_is_open(const struct hub_options *o)
{
    return o->insecure && !proto_api_has_keys(o);
}

static bool key_of(struct session *s, const struct http_request *req, struct dun_slice *key)
{
    if (http_find(&req->headers, "X-API-Key", key) && key->len > 0) return true;
    /* Another scheme may be meant for a proxy. */
    if (http_find(&req->headers, "Authorization", key) &&
        http_same(dun_slice_take(key, ' '), "apikey")) {
        *key = json_trim(*key);
        return true;
    }
    return http_query(req->query, "api_key", session_buffer_empty(&s->hub->scratch), key) == DUN_OK;
}

/* @trimmed: compares with each of the peer's keys without the blanks around it. */
static uint32_t scopes_of_key(const struct hub_options *o, struct dun_slice key, bool trimmed)
{
    for (uint32_t i = 0; i <= o->scoped_key_count; i++) {
        struct dun_slice own = dun_slice_str(i == 0 ? o->api_key : o->scoped_keys[i - 1].secret);
        if (rights_equal_secret(key, trimmed ? json_trim(own) : own))
            return i == 0 ? UINT32_MAX : o->scoped_keys[i - 1].scopes;
    }
    return 0;
}

uint32_t proto_api_key_scopes(const struct hub_options *o, struct dun_slice key)
{
    if (!proto_api_has_keys(o)) return o->insecure ? UINT32_MAX : 0;
    if (key.len == 0) return 0;
    uint32_t scopes = scopes_of_key(o, key, false);
    /* HTTP drops the blanks around a header's value, so no header can carry a key that has some. */
    return scopes != 0 || key.len < TRIMMED_KEY_MIN ? scopes : scopes_of_key(o, key, true);
}

uint32_t proto_api_scopes(struct session *s, const struct http_request *req)
{
    struct dun_slice key;
    return proto_api_key_scopes(s->hub->options, key_of(s, req, &key) ? key : dun_slice("", 0));
}

void proto_api_request(struct session *s, const struct http_request *req, struct dun_slice method)
{
    uint32_t scopes = proto_api_scopes(s, req);
    bool batch = dun_slice_is(method, "batch") || method.len == 0;
    if (scopes == 0) {
        session_bad_secret(s, COUNTER_BAD_KEYS);
        proto_http_answer(s, 401, NULL, dun_slice("", 0),
                          "WWW-Authenticate: apikey realm=\"dunlin\"\r\n");
        return;
    }
    /* Without a key, any web page that somebody opens could publish through the browser. */
    if (!proto_api_has_keys(s->hub->options) && !proto_http_origin_ok(s, req)) return;
    if (!batch && api_method_scope(method) == 0) {
        proto_http_text(s, 404, "unknown API method\n", NULL);
        return;
    }
    /* The key was checked first: only an API call may have a body of over 192 KiB buffered, unless
     * a high client.channel_limit raises the size of a connect (hub_connect_max()). */
    proto_http_awaits_body(s, req);
    if (!req->whole) return; /* called again when the body is complete */
    struct api_call *call = api_call_begin(s);
    call->scopes = scopes;
    call->lines = method.len == 0;
    call->transport = http_has_token(&req->headers, "X-Centrifugo-Error-Mode", "transport");
    if (batch) {
        begin_batch(s, call, req->body);
    } else {
        api_method_run(s, method, req->body);
    }
}
