/* transport/protocol/admin/console.c: see the header. */
#include "transport/protocol/admin/console.h"

#include "base/assert.h"
#include "transport/codec/centrifuge/api.h"
#include "transport/hub/options.h"
#include "transport/protocol/admin/dashboard.h"
#include "transport/protocol/admin/lists.h"
#include "transport/protocol/admin/tail.h"
#include "transport/protocol/api/api.h"
#include "transport/protocol/api/api_method.h"
#include "transport/protocol/explain.h"
#include "transport/protocol/http.h"

static struct json_obj begin_result(struct session *s, struct json_obj *reply)
{
    *reply = json_obj_begin(session_buffer_empty(&s->hub->body));
    return json_obj_object(reply, "result");
}

static void send_result(struct session *s, struct json_obj *reply, struct json_obj *result)
{
    json_obj_end(result);
    json_obj_end(reply);
    proto_http_answer(s, 200, "application/json", dun_buf_view(reply->b), NULL);
}

static void send_error(struct session *s, enum cmd_error code, const char *detail)
{
    struct dun_buf *b = session_buffer_empty(&s->hub->body);
    api_write_error(b, code, detail, false);
    proto_http_answer(s, 200, "application/json", dun_buf_view(b), NULL);
}

/* The namespace of the "channel" in the body. NULL: the request is refused, and answered. */
static const struct hub_namespace *read_channel(struct session *s, const struct http_request *req,
                                                struct dun_slice *channel)
{
    struct cmd_channel q;
    struct api_refusal why = {0};
    if (api_decode_channel(req->body, session_buffer_empty(&s->hub->scratch), &q, &why) != DUN_OK) {
        send_error(s, CMD_ERR_BAD_REQUEST, why.detail);
        return NULL;
    }
    const struct hub_namespace *ns = hub_ns(s->hub, q.channel);
    if (ns == NULL) send_error(s, CMD_ERR_UNKNOWN_CHANNEL, "its namespace is not configured");
    *channel = q.channel;
    return ns;
}

/* ---- what the admin listener answers itself ---- */

static void send_busiest(struct session *s, const struct http_request *req)
{
    (void)req;
    view_send(s, VIEW_BUSIEST, 0);
}

/* Flags that are off are left out. */
static void write_flags(struct json_obj *o, const struct hub_namespace *ns)
{
#define FLAG(name) json_obj_bool(o, #name, ns->name)
    FLAG(last_value);
    json_obj_bool(o, "announce_deletions", ns->store.announce_deletions);
    FLAG(force_recovery);
    FLAG(allow_recovery);
    FLAG(force_positioning);
    FLAG(allow_positioning);
    FLAG(allow_tags_filter);
    FLAG(allow_wildcards);
    FLAG(presence);
    FLAG(join_leave);
    FLAG(force_push_join_leave);
    FLAG(occupancy_events);
    FLAG(subscribe_proxy_enabled);
    FLAG(publish_proxy_enabled);
    FLAG(allow_subscribe_for_client);
    FLAG(allow_subscribe_for_anonymous);
    FLAG(allow_user_limited_channels);
    FLAG(allow_publish_for_client);
    FLAG(allow_publish_for_subscriber);
    FLAG(allow_publish_for_anonymous);
    FLAG(allow_history_for_client);
    FLAG(allow_history_for_subscriber);
    FLAG(allow_history_for_anonymous);
    FLAG(allow_presence_for_client);
    FLAG(allow_presence_for_subscriber);
    FLAG(allow_presence_for_anonymous);
#undef FLAG
}

static void send_options(struct session *s, const struct http_request *req)
{
    struct dun_slice channel;
    struct json_obj reply;
    const struct hub_namespace *ns = read_channel(s, req, &channel);
    if (ns == NULL) return;
    struct json_obj result = begin_result(s, &reply);
    json_obj_str(&result, "namespace", ns->store.name);
    struct json_obj o = json_obj_object(&result, "options");
    if (ns->source != HUB_SOURCE_CLUSTER) json_obj_bool(&o, "kafka", true);
    json_obj_u64(&o, "history_size", ns->store.history_size);
    json_obj_u64(&o, "history_ttl_ms", ns->store.history_ttl_ms);
    json_obj_u64(&o, "history_meta_ttl_ms", ns->store.history_meta_ttl_ms);
    json_obj_u64(&o, "last_value_ttl_ms", ns->last_value_ttl_ms);
    if (ns->conflation_ms == HUB_CONFLATION_SLOW)
        json_obj_str(&o, "conflation", "slow");
    else
        json_obj_u64(&o, "conflation_ms", ns->conflation_ms);
    if (ns->force_recovery_mode != 0) json_obj_str(&o, "force_recovery_mode", "cache");
    if (ns->allowed_delta_types != 0) json_obj_str(&o, "allowed_delta_types", "fossil");
    if (ns->publication_data_format != 0) json_obj_str(&o, "publication_data_format", "binary");
    write_flags(&o, ns);
    json_obj_end(&o);
    send_result(s, &reply, &result);
}

/* ---- what a worker answers ---- */

/* The request is written anew, since reading it has changed its bytes. */
static void hand_over(struct session *s, const struct http_request *req)
{
    struct dashboard *d = s->hub->ops.dashboard;
    struct dun_buf b = {0};
    struct dun_slice key = dun_slice("", 0);
    if (s->out_bytes > 0) {
        proto_http_text(s, 400, "this request cannot be pipelined\n", NULL);
        return;
    }
    (void)http_find(&req->headers, "X-API-Key", &key);
    dun_buf_printf(&b, "POST /%.*s HTTP/1.1\r\nHost: admin\r\nConnection: close\r\n",
                   (int)(req->path.len - strlen(DASHBOARD_PREFIX "api/")),
                   (const char *)req->path.data + strlen(DASHBOARD_PREFIX "api/"));
    dun_buf_printf(&b, "X-API-Key: %.*s\r\nContent-Length: %zu\r\n\r\n", (int)key.len,
                   (const char *)key.data, req->body.len);
    dun_buf_slice(&b, req->body);
    if (d->hand_over(d->ctx, s, dun_buf_view(&b)) != DUN_OK)
        proto_http_text(s, 503, "this peer is busy or stopping; try again\n", "Retry-After: 1\r\n");
    dun_buf_deinit(&b);
}

/* A pattern shows the names of channels, which the scope "history" alone does not. */
static void begin_tail(struct session *s, const struct http_request *req)
{
    struct access_request q = {.right = RIGHTS_SUBSCRIBE};
    struct dun_slice key = dun_slice("", 0);
    const struct hub_namespace *ns = read_channel(s, req, &q.channel);
    if (ns == NULL) return;
    (void)http_find(&req->headers, "X-API-Key", &key);
    uint32_t scopes = api_method_scope(dun_slice_str("history"));
    if (hub_is_pattern(ns, q.channel)) scopes |= api_method_scope(dun_slice_str("channels"));
    dun_err e = access_check_name(s->hub, &q, ns);
    if (e != DUN_OK)
        send_error(s, e == DUN_E_NAME ? CMD_ERR_BAD_REQUEST : CMD_ERR_NOT_AVAILABLE,
                   explain_pattern_refusal(s->hub, q.channel, q.right, e));
    else if ((proto_api_key_scopes(s->hub->options, key) & scopes) != scopes)
        send_error(s, CMD_ERR_PERMISSION_DENIED,
                   "a pattern needs a key with the scopes history and channels");
    else
        tail_begin(s, q.channel, ns, key, scopes);
}

static void route_at_worker(struct session *s, const struct http_request *req)
{
    struct dun_slice method = dun_slice(req->path.data + 1, req->path.len - 1);
    if (dun_slice_is(method, "some_channels")) {
        lists_send(s, QUERY_SOME_CHANNELS);
    } else if (dun_slice_is(method, "some_clients")) {
        lists_send(s, QUERY_SOME_CLIENTS);
    } else if (dun_slice_is(method, "tail")) {
        begin_tail(s, req);
    } else {
        proto_api_request(s, req, method);
    }
}

static size_t input_at_worker(struct session *s, uint8_t *data, size_t len)
{
    return proto_http_input(s, data, len, route_at_worker);
}

const struct protocol protocol_console = {.half_open = true,
                                          .input = input_at_worker,
                                          .wants_read = proto_http_wants_read,
                                          .busy = proto_http_busy,
                                          .timer = proto_http_timer,
                                          .close = proto_http_close,
                                          .replied = proto_http_replied,
                                          .deinit = proto_http_deinit};

/* ---- who may call what ---- */

static const struct call {
    const char *name, *scope;
    proto_http_handler run;
} calls[] = {{"busiest", "channels", send_busiest},
             {"options", "channels", send_options},
             {"some_channels", "channels", hand_over},
             {"tail", "history", hand_over},
             {"history", "history", hand_over},
             {"presence", "presence", hand_over},
             {"publish", "publish", hand_over},
             {"connections", "connections", hand_over},
             {"some_clients", "connections", hand_over},
             {"disconnect", "disconnect", hand_over},
             {"sessions", "sessions", hand_over},
             {"sessions_usage", "sessions_usage", hand_over},
             {"values", "values", hand_over},
             {"values_remove", "values_remove", hand_over}};

static bool may_call(uint32_t scopes, const struct call *call)
{
    return (scopes & api_method_scope(dun_slice_str(call->scope))) != 0;
}

static void send_calls(struct session *s, uint32_t scopes)
{
    struct json_obj reply;
    struct json_obj result = begin_result(s, &reply);
    struct json_arr names = json_obj_array(&result, "calls");
    for (const struct call *call = calls; call < calls + DUN_COUNT(calls); call++)
        if (may_call(scopes, call)) json_arr_text(&names, dun_slice_str(call->name));
    json_arr_end(&names);
    send_result(s, &reply, &result);
}

/* Why no key helps; NULL: one may. */
static const char *why_closed(const struct session *s, const struct http_request *req)
{
    const struct hub_options *o = s->hub->options;
    if (o->api_needs_certificate)
        return "The API needs a client certificate (api.client_ca), which the admin port cannot "
               "take. Use the dunlin tool or the client port.";
    if (!proto_api_has_keys(o) && !(o->insecure && proto_http_is_local(s, req)))
        return "This peer has no API key. Set api.key to use channels and clients here.";
    return NULL;
}

/* The scopes of the request. 0: it has been answered. The page first asks for "calls" without a
 * key, to learn whether it needs one, and that does not count as a wrong key. */
static uint32_t admit(struct session *s, const struct http_request *req, bool asks_for_calls)
{
    struct dun_slice key = {0};
    struct json_obj reply;
    const char *closed = why_closed(s, req);
    bool lacks_key = proto_api_has_keys(s->hub->options) &&
                     (!http_find(&req->headers, "X-API-Key", &key) || key.len == 0);
    uint32_t scopes = closed != NULL || lacks_key ? 0 : proto_api_scopes(s, req);
    if (scopes != 0) return scopes;
    if (asks_for_calls && (closed != NULL || lacks_key)) {
        struct json_obj result = begin_result(s, &reply);
        json_obj_bool(&result, "needs_key", closed == NULL);
        if (closed != NULL) json_obj_str(&result, "closed", closed);
        send_result(s, &reply, &result);
    } else if (closed != NULL) {
        proto_http_text(s, 403, closed, NULL);
    } else {
        session_bad_secret(s, COUNTER_BAD_KEYS);
        proto_http_text(s, 401, "a valid API key is needed in X-API-Key\n",
                        "WWW-Authenticate: apikey realm=\"dunlin\"\r\n");
    }
    return 0;
}

void console_request(struct session *s, const struct http_request *req, struct dun_slice method)
{
    const struct call *call = calls;
    bool asks_for_calls = dun_slice_is(method, "calls");
    while (call < calls + DUN_COUNT(calls) && !dun_slice_is(method, call->name))
        call++;
    if (call == calls + DUN_COUNT(calls) && !asks_for_calls) {
        proto_http_text(s, 404, "the dashboard has no such call; the API is at the client port\n",
                        NULL);
        return;
    }
    if (!dun_slice_is(req->method, "POST")) {
        proto_http_text(s, 405, "", "Allow: POST\r\n");
        return;
    }
    uint32_t scopes = admit(s, req, asks_for_calls);
    if (scopes == 0) return;
    proto_http_awaits_body(s, req);
    if (!req->whole) return;
    if (asks_for_calls) {
        send_calls(s, scopes);
    } else if (may_call(scopes, call)) {
        call->run(s, req);
    } else {
        session_bad_secret(s, COUNTER_BAD_KEYS);
        send_error(s, CMD_ERR_PERMISSION_DENIED,
                   "api.scopes does not list this method for this key");
    }
}
