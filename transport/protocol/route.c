/* transport/protocol/route.c: finds the handler of an HTTP request. */
#include "transport/protocol/route.h"

#include "transport/protocol/admin/admin.h"
#include "transport/protocol/admin/browser.h"
#include "transport/protocol/admin/dashboard.h"
#include "transport/protocol/api/api.h"
#include "transport/protocol/centrifuge/centrifuge_http.h"
#include "transport/protocol/events/events_request.h"
#include "transport/protocol/http.h"
#include "transport/protocol/mqtt/mqtt.h"

static void route_api(struct session *s, const struct http_request *req, struct dun_slice rest)
{
    struct dun_slice method = dun_slice("", 0);
    if (rest.len > 0 && (!http_next_segment(&rest, &method) || rest.len > 0 || method.len == 0)) {
        proto_http_text(s, 404, "use /api/{method}\n", NULL);
    } else if (dun_slice_is(method, "openapi.json") && dun_slice_is(req->method, "GET")) {
        proto_api_describe(s);
    } else if (!dun_slice_is(req->method, "POST")) {
        proto_http_text(s, 405, "", "Allow: POST\r\n");
    } else if (s->hub->options->api_needs_certificate && !s->certified) {
        session_bad_secret(s, COUNTER_BAD_KEYS);
        proto_http_last(s); /* only a new handshake can show a certificate */
        proto_http_text(s, 403,
                        "the API needs a client certificate that api.client_ca has signed\n", NULL);
    } else {
        proto_api_request(s, req, method);
    }
}

/* For what only operators may see. false: the request is refused, and answered. */
static bool admit_operator(struct session *s, const struct http_request *req)
{
    enum hub_page_refusal cause;
    if (!browser_is_refused(s->hub->options, req, &cause)) return true;
    proto_http_refuse_page(s, req, cause);
    return false;
}

/* Callers send these one after another on a kept connection, which has no limit on their rate. */
static bool is_call(struct dun_slice path)
{
    return dun_slice_is(path, "/api") || dun_slice_starts(path, "/api/") ||
           dun_slice_is(path, "/emulation");
}

/* A balancer's health check may look like a browser, and learns nothing of the channels. */
static bool admit_client(struct session *s, const struct http_request *req)
{
    if (!proto_http_cors(s, req) || !proto_http_address_ok(s, req, !is_call(req->path)))
        return false;
    if (proto_admin_is_health(req->path) || browser_client_host_ok(s->hub->options, req))
        return true;
    proto_http_refuse_page(s, req, HUB_PAGE_HOST);
    return false;
}

/* HAProxy's health check uses OPTIONS unless it is told otherwise. A CORS preflight has been answered
 * or refused before. */
static bool is_read(const struct http_request *req)
{
    return dun_slice_is(req->method, "GET") || req->head_only ||
           (dun_slice_is(req->method, "OPTIONS") && proto_admin_is_health(req->path));
}

static void refuse_method(struct session *s, const struct http_request *req)
{
    bool health = proto_admin_is_health(req->path);
    proto_http_text(s, 405, "", health ? "Allow: GET, HEAD, OPTIONS\r\n" : "Allow: GET, HEAD\r\n");
}

static void route_plain(struct session *s, const struct http_request *req)
{
    struct dun_slice rest = req->path, first;
    if (!(proto_admin_is_allowed(s, req) ? admit_operator(s, req) : admit_client(s, req))) return;
    if (!http_next_segment(&rest, &first)) {
        proto_http_text(s, 400, "bad path\n", NULL);
    } else if (dun_slice_is(first, "connection")) {
        centrifuge_http_connection(s, req);
    } else if (dun_slice_is(req->path, "/emulation")) {
        centrifuge_http_emulation(s, req);
    } else if (dun_slice_is(first, "events") || dun_slice_is(first, "poll")) {
        events_request(s, req, rest, dun_slice_is(first, "poll"));
    } else if (dun_slice_is(req->path, "/mqtt") && s->hub->options->mqtt.namespace != NULL) {
        mqtt_upgrade(s, req);
    } else if (dun_slice_is(first, "api")) {
        route_api(s, req, rest);
    } else if (!is_read(req)) {
        refuse_method(s, req);
    } else if (!proto_admin_is_health(req->path) && !proto_admin_is_allowed(s, req)) {
        proto_http_text(s, 404, "not found; metrics and the status page are at admin.listen\n",
                        NULL);
    } else {
        proto_admin_request(s, req);
    }
}

/* A prefix may itself begin like one of our paths, so it counts only before one of these. */
static bool is_route(struct dun_slice path)
{
    static const char *const firsts[] = {"connection", "emulation", "events",
                                         "poll",       "api",       "mqtt"};
    struct dun_slice rest = path, first;
    if (proto_admin_is_health(path) || dun_slice_is(path, "/metrics") || dun_slice_is(path, "/"))
        return true;
    if (path.len == 0 || path.data[0] != '/' || !http_next_segment(&rest, &first)) return false;
    for (size_t i = 0; i < DUN_COUNT(firsts); i++)
        if (dun_slice_is(first, firsts[i])) return true;
    return false;
}

static void route(struct session *s, const struct http_request *req)
{
    const char *prefix = s->hub->options->path_prefix;
    size_t len = prefix == NULL ? 0 : strlen(prefix);
    if (len == 0 || req->path.len <= len || memcmp(req->path.data, prefix, len) != 0 ||
        !is_route(dun_slice(req->path.data + len, req->path.len - len))) {
        route_plain(s, req);
        return;
    }
    struct http_request below = *req;
    below.path = dun_slice(req->path.data + len, req->path.len - len);
    route_plain(s, &below);
}

static bool is_admin_method(struct dun_slice path)
{
    return dun_slice_is(path, "/api/voters_forget") || dun_slice_is(path, "/api/voters_change") ||
           dun_slice_is(path, "/api/cluster_init") || dun_slice_is(path, "/api/cluster_upgrade") ||
           dun_slice_is(path, "/api/drain") || dun_slice_is(path, "/api/move_clients");
}

/* The admin port cannot check the certificate that api.client_ca asks for. */
static bool lacks_certificate(const struct session *s, const struct http_request *req)
{
    return s->hub->options->api_needs_certificate && !proto_http_is_local(s, req);
}

static void route_admin(struct session *s, const struct http_request *req)
{
    if (!admit_operator(s, req)) return;
    if (is_admin_method(req->path) && dun_slice_is(req->method, "POST")) {
        size_t api = strlen("/api/");
        if (lacks_certificate(s, req))
            proto_http_text(s, 403, "With api.client_ca, call this on the peer's own host.\n", "");
        else
            proto_api_request(s, req, dun_slice(req->path.data + api, req->path.len - api));
    } else if (s->hub->ops.dashboard != NULL && dashboard_has_path(req->path)) {
        dashboard_request(s, req);
    } else if (s->hub->ops.dashboard != NULL && dun_slice_is(req->path, "/can-stop") &&
               dun_slice_is(req->method, "POST")) {
        stop_poll_reserve(s, req);
    } else if (!is_read(req)) {
        refuse_method(s, req);
    } else if (s->hub->ops.dashboard != NULL && dun_slice_is(req->path, "/can-stop")) {
        stop_poll_request(s, req);
    } else {
        proto_admin_request(s, req);
    }
}

static size_t input_admin(struct session *s, uint8_t *data, size_t len)
{
    return proto_http_input(s, data, len, route_admin);
}

static size_t input(struct session *s, uint8_t *data, size_t len)
{
    bool is_first = s->state == NULL && s->phase == SESSION_OPEN;
    if (is_first && mqtt_refuse_at_client_port(s, dun_slice(data, len))) return len;
    return proto_http_input(s, data, len, route);
}

const struct protocol protocol_http = {.half_open = true,
                                       .input = input,
                                       .wants_read = proto_http_wants_read,
                                       .busy = proto_http_busy,
                                       .idle = proto_http_idle,
                                       .timer = proto_http_timer,
                                       .close = proto_http_close,
                                       .replied = proto_http_replied,
                                       .deinit = proto_http_deinit};

const struct protocol protocol_admin = {.half_open = true,
                                        .input = input_admin,
                                        .wants_read = proto_http_wants_read,
                                        .busy = proto_http_busy,
                                        .timer = proto_http_timer,
                                        .close = proto_http_close,
                                        .replied = proto_http_replied,
                                        .deinit = proto_http_deinit};
