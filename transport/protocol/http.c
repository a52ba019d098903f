/* transport/protocol/http.c: HTTP/1.1 requests, one after another.
 * Pipelined requests are answered in order: while one waits for the cluster, the next stay unread.
 * (1) A head must be complete within stale_s, and so must its body. The body gets
 *     another stale_s as long as it arrives at SESSION_RATE_MIN. Else the answer is 408.
 * (2) After proto_http_cors(), every answer to a page of an allowed origin, errors included, has
 *     the CORS headers that let the page read it.
 * (3) A proxy's connection carries the requests of many clients. From the head of a request until
 *     its answer, the session has that client's address. A stream or WebSocket keeps it. */
#include "transport/protocol/http.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/codec/forwarded.h"
#include "transport/codec/sse.h"

#include <stdio.h>

enum {
    ANSWER_S = 60,            /* for the cluster; its own deadlines come long before */
    STUCK_MAX = 3,            /* heartbeats; about as long as a WebSocket client has for its pong */
    FULL_RETRY_MS = 5000,     /* on average; it varies, so that clients do not return all at once */
    SSE_HEAD_MAX = 80 * 1024, /* the most that the parser takes */
    PIPELINED_MAX = 64 * 1024, /* bytes of requests behind one that waits; each answer moves them */
    PREFLIGHT_AGE_S = 7200     /* the longest that browsers accept */
};

struct protocol_http {
    struct http_reader reader;
    bool busy, keep_alive, head_only;
    bool begun;                        /* a part of a request has arrived */
    size_t looked_at;                  /* its bytes at the last deadline */
    struct dun_buf cors;               /* headers for a page of an allowed origin */
    bool foreign;                      /* the page is of another origin */
    bool waited;                       /* it got more time for its first request, or has sent one */
    bool counted;                      /* this request is counted in the limits of its address */
    uint8_t forwarded;                 /* enum forwarded_result of this request */
    struct dun_ip proxy;               /* that sent it, unless that is FORWARDED_ABSENT */
    struct proto_http_call *call;      /* what the answer waits for */
    proto_http_body_handler take_body; /* NULL: no body is being streamed */
    size_t body_len, body_taken;       /* of that body */
    bool body_keeps_alive;             /* once it has been read to its end */
};

static struct protocol_http *http_of(struct session *s)
{
    if (s->state == NULL) s->state = dun_calloc(1, sizeof(struct protocol_http));
    return s->state;
}

/* ---- behind a proxy ---- */

static bool is_from_proxy(const struct session *s)
{
    const struct hub *h = s->hub;
    return h->options->forwarded_header != FORWARDED_NONE && !s->masked &&
           h->ops.is_proxy != NULL && h->ops.is_proxy(h->ops.ctx, &s->ip);
}

static void find_client(struct session *s, const struct http_request *req)
{
    struct protocol_http *http = http_of(s);
    const struct hub *h = s->hub;
    if (http->forwarded != FORWARDED_ABSENT || !is_from_proxy(s)) return;
    struct forwarded_trust trust = {(enum forwarded_header)h->options->forwarded_header,
                                    h->ops.is_proxy, h->ops.ctx};
    http->proxy = s->ip;
    http->forwarded = (uint8_t)forwarded_client(&req->headers, &trust, &s->ip);
}

static void forget_client(struct session *s)
{
    struct protocol_http *http = http_of(s);
    if (http->counted) s->hub->ops.address_give(s->hub->ops.ctx, s);
    if (http->forwarded != FORWARDED_ABSENT) s->ip = http->proxy;
    http->forwarded = FORWARDED_ABSENT;
    http->counted = false;
}

bool proto_http_is_local(const struct session *s, const struct http_request *req)
{
    return dun_ip_is_loopback(&s->ip) && !forwarded_is_relayed(&req->headers);
}

/* ---- answers ---- */

/* A link, an image or a frame is requested with the visitor's cookies but without Origin. The
 * browser then says in Sec-Fetch-Site whether another page caused it; "none" is the address bar. */
static bool is_from_other_page(const struct http_request *req)
{
    struct dun_slice site;
    return http_find(&req->headers, "Sec-Fetch-Site", &site) && !http_same(site, "same-origin") &&
           !http_same(site, "none");
}

static void allow_origin(struct session *s, struct dun_slice origin, struct dun_slice host)
{
    struct dun_buf *b = &http_of(s)->cors;
    http_of(s)->foreign = !origins_admit(s, origin, host);
    if (http_of(s)->foreign) return;
    dun_buf_str(b, "Access-Control-Allow-Origin: ");
    dun_buf_slice(b, origin);
    dun_buf_str(b, "\r\nVary: Origin\r\nAccess-Control-Allow-Credentials: true\r\n");
}

static void note_origin(struct session *s, const struct http_request *req)
{
    struct dun_slice origin = {0}, host = {0};
    http_of(s)->cors.len = 0;
    if (!http_find(&req->headers, "Origin", &origin) || origin.len == 0) {
        /* "null" is the origin of an unknown page. */
        http_of(s)->foreign =
            !origins_admit(s, dun_slice_str(is_from_other_page(req) ? "null" : ""), host);
        return;
    }
    http_find(&req->headers, "Host", &host);
    allow_origin(s, origin, host);
}

/* The value of a header in a head that may be malformed or incomplete. Empty unless its line is
 * whole, and the value one word of visible ASCII, since it goes into the response. */
static struct dun_slice salvage_header(struct dun_slice head, const char *name)
{
    if (head.len > 0) (void)dun_slice_take(&head, '\n'); /* the request line */
    while (head.len > 0) {
        struct dun_slice value = dun_slice_take(&head, '\n');
        if (value.len <= 1) break;
        if (value.data[--value.len] != '\r' || !http_same(dun_slice_take(&value, ':'), name))
            continue;
        while (value.len > 0 && value.data[0] == ' ')
            value = dun_slice(value.data + 1, value.len - 1);
        for (size_t i = 0; i < value.len; i++)
            if (value.data[i] <= ' ' || value.data[i] >= 0x7f) return dun_slice("", 0);
        return value;
    }
    return dun_slice("", 0);
}

/* Refuses a request that cannot be read, and that no handler may have seen. @bytes: what has
 * arrived of it. */
static void refuse_unread(struct session *s, struct dun_slice bytes, int status, const char *text)
{
    struct protocol_http *http = http_of(s);
    struct dun_slice origin = salvage_header(bytes, "Origin");
    if (http->cors.len == 0 && origin.len > 0 && origin.len <= DUN_HTTP_HEADER_MAX)
        allow_origin(s, origin, salvage_header(bytes, "Host"));
    http->keep_alive = http->head_only = false;
    proto_http_text(s, status, text, NULL);
}

/* Adds the other header lines of a response to its CORS headers, and returns them all. */
static const char *finish_headers(struct session *s, const char *extra_headers)
{
    struct dun_buf *lines = &http_of(s)->cors;
    dun_buf_reserve(lines, 64);
    if (extra_headers != NULL) dun_buf_str(lines, extra_headers);
    http_write_date(lines, s->hub->wall_ms / 1000);
    dun_buf_byte(lines, 0);
    return (const char *)lines->data;
}

void proto_http_answer(struct session *s, int status, const char *content_type,
                       struct dun_slice body, const char *extra_headers)
{
    struct protocol_http *http = http_of(s);
    struct dun_buf b = {0};
    /* The next request goes to another peer. */
    if (s->hub->mode.stopping || s->hub->mode.draining || !s->hub->mode.serving)
        http->keep_alive = false;
    http_write_response(&b, status, content_type, body, finish_headers(s, extra_headers),
                        http->keep_alive, http->head_only);
    session_out_move(s, &b);
    dun_buf_deinit(&http->cors);
    session_buffer_empty(&s->hub->body); /* @body may have been there */
    forget_client(s);
    http->busy = false;
    if (http->call != NULL) http->call->destroy(http->call);
    http->call = NULL;
    if (!http->keep_alive) {
        session_finish(s, PROTO_HTTP_FINISH_S);
    } else {
        session_arm(s, session_now_s(s->hub) + hub_idle_s(s->hub->options));
    }
}

struct proto_http_call *proto_http_call(struct session *s)
{
    return http_of(s)->call;
}

void proto_http_wait(struct session *s, struct proto_http_call *call)
{
    struct protocol_http *http = http_of(s);
    http->call = call;
    http->busy = true;
    session_arm(s, session_now_s(s->hub) + ANSWER_S);
}

void proto_http_last(struct session *s)
{
    http_of(s)->keep_alive = false;
}

void proto_http_text(struct session *s, int status, const char *text, const char *extra_headers)
{
    proto_http_answer(s, status, "text/plain; charset=utf-8", dun_slice_str(text), extra_headers);
}

void proto_http_refuse_page(struct session *s, const struct http_request *req,
                            enum hub_page_refusal cause)
{
    struct hub *h = s->hub;
    struct dun_slice origin = {0};
    struct dun_slice host = {0};
    const char *text = "origin not allowed; see client.allowed_origins\n";
    if (cause == HUB_PAGE_OPERATOR) text = "pages of other origins may not read this\n";
    if (cause == HUB_PAGE_HOST)
        text = "a browser may not use this host name; use the peer's IP address, "
               "or add this URL's origin to client.allowed_origins\n";
    (void)http_find(&req->headers, "Origin", &origin);
    (void)http_find(&req->headers, "Host", &host);
    counter_add(&h->counters, COUNTER_FOREIGN, 1);
    if (h->ops.page_refused != NULL) h->ops.page_refused(h->ops.ctx, cause, origin, host);
    proto_http_text(s, 403, text, NULL);
}

static void refuse_origin(struct session *s, const struct http_request *req)
{
    struct dun_slice origin;
    bool named = http_find(&req->headers, "Origin", &origin) && origin.len > 0 &&
                 !dun_slice_is(origin, "null");
    proto_http_refuse_page(s, req, named ? HUB_PAGE_ORIGIN : HUB_PAGE_NO_ORIGIN);
}

bool proto_http_origin_ok(struct session *s, const struct http_request *req)
{
    if (!http_of(s)->foreign) return true;
    refuse_origin(s, req);
    return false;
}

/* ---- streams ---- */

void proto_http_stream_head(struct session *s, const char *content_type, struct dun_buf *out)
{
    /* A proxy that compresses holds events back, unless it reads no-transform. */
    static const char unbuffered[] =
        "Cache-Control: no-cache, no-store, no-transform\r\nX-Accel-Buffering: no\r\n";
    http_write_stream_head(out, 200, content_type, finish_headers(s, unbuffered));
    dun_buf_deinit(&http_of(s)->cors);
}

void proto_http_stream(struct session *s, const char *content_type)
{
    struct dun_buf b = {0};
    proto_http_stream_head(s, content_type, &b);
    session_out_move(s, &b);
}

static void turn_away(struct session *s, const struct http_request *req, int status,
                      const char *text, bool full)
{
    struct dun_buf b = {0};
    if (!http_has_token(&req->headers, "Accept", "text/event-stream")) {
        proto_http_text(s, status, text, full ? "Retry-After: 5\r\n" : "Retry-After: 1\r\n");
        return;
    }
    uint64_t ms = full ? dun_prng_range(&s->hub->prng, FULL_RETRY_MS / 2, FULL_RETRY_MS * 3 / 2)
                       : PROTO_HTTP_RETRY_MS;
    proto_http_stream(s, "text/event-stream");
    sse_write_retry(&b, (uint32_t)ms);
    session_out_move(s, &b);
    session_finish(s, PROTO_HTTP_FINISH_S);
}

void proto_http_later(struct session *s, const struct http_request *req, const char *text)
{
    turn_away(s, req, 503, text, false);
}

void proto_http_no_room(struct session *s, const struct http_request *req, enum login_result why)
{
    if (why == LOGIN_PEER_UNREADY)
        proto_http_later(s, req, "this peer is not ready; try another\n");
    else
        turn_away(s, req, 503, "this peer has all the connections it may have; try another\n",
                  true);
}

bool proto_http_has_room(struct session *s, const struct http_request *req)
{
    enum login_result r = login_check_peer(s->hub);
    if (r != LOGIN_GRANTED) proto_http_no_room(s, req, r);
    return r == LOGIN_GRANTED;
}

/* A proxy takes a closed connection or a 503 for a fault of the peer, and would send nobody here. */
bool proto_http_address_ok(struct session *s, const struct http_request *req, bool connects)
{
    struct protocol_http *http = http_of(s);
    const struct hub_ops *ops = &s->hub->ops;
    /* Requests in conflict share the proxy's address, or a made-up header would lift the limits. */
    bool limited = http->forwarded == FORWARDED_CLIENT || http->forwarded == FORWARDED_CONFLICT;
    if (!limited || http->counted || ops->address_take == NULL) return true;
    http->counted = ops->address_take(ops->ctx, s, connects) == DUN_OK;
    if (http->counted) return true;
    turn_away(s, req, 429, "this address has too many connections, or connects too often\n", true);
    return false;
}

bool proto_http_heartbeat(struct session *s)
{
    if (s->blocked && !session_stalled(s))
        s->stuck = 0; /* a full socket may take minutes to drain */
    if (s->blocked && ++s->stuck == STUCK_MAX) session_abort(s); /* it would read no last word */
    return !s->blocked;
}

/* ---- requests ---- */

/* CORS preflight: a browser asks before it sends headers of a page (Authorization, X-API-Key) to
 * another origin. It sends no secrets yet, so the answer depends on the origin only. */
static bool preflight(struct session *s, const struct http_request *req)
{
    struct dun_slice v;
    struct dun_buf b = {0};
    if (!dun_slice_is(req->method, "OPTIONS") ||
        !http_find(&req->headers, "Access-Control-Request-Method", &v))
        return false;
    if (http_of(s)->cors.len == 0) {
        refuse_origin(s, req);
        return true;
    }
    dun_buf_printf(&b, "Access-Control-Allow-Methods: GET, POST\r\nAccess-Control-Max-Age: %d\r\n",
                   PREFLIGHT_AGE_S);
    struct http_list asked = {.headers = &req->headers, .name = "Access-Control-Request-Headers"};
    size_t count = 0;
    while (http_list_next(&asked, &v)) {
        dun_buf_str(&b, count++ == 0 ? "Access-Control-Allow-Headers: " : ",");
        dun_buf_slice(&b, v);
    }
    if (count > 0) dun_buf_str(&b, "\r\n");
    dun_buf_byte(&b, 0);
    proto_http_answer(s, 204, NULL, dun_slice("", 0), (const char *)b.data);
    dun_buf_deinit(&b);
    return true;
}

bool proto_http_cors(struct session *s, const struct http_request *req)
{
    note_origin(s, req);
    return !preflight(s, req);
}

void proto_http_awaits_body(struct session *s, const struct http_request *req)
{
    http_of(s)->keep_alive = req->keep_alive;
}

void proto_http_stream_body(struct session *s, const struct http_request *req,
                            proto_http_body_handler take)
{
    struct protocol_http *http = http_of(s);
    DUN_ASSERT(!req->whole && !http->reader.chunked);
    http->take_body = take;
    http->body_len = req->content_length;
    http->body_keeps_alive = req->keep_alive;
}

void proto_http_limit_chunks(struct session *s, uint32_t max)
{
    DUN_ASSERT(max > 0 && max <= DUN_HTTP_BODY_MAX);
    http_of(s)->reader.chunked_max = max;
}

/* @req may lack its body. Only a handler that is interested in the body waits for it
 * (proto_http_awaits_body). Any other answers at once, and then the connection ends, because the
 * body is still to come. true: it ends, or another protocol goes on. */
static bool take_request(struct session *s, const struct http_request *req,
                         proto_http_handler route)
{
    const struct protocol *before = s->proto;
    struct protocol_http *http = http_of(s);
    http->keep_alive = req->keep_alive && !req->has_body;
    http->head_only = req->head_only;
    http->waited = true;
    find_client(s, req);
    route(s, req);
    return s->proto != before || s->phase != SESSION_OPEN;
}

/* Sets the deadline for the rest of a request. @len bytes have arrived. */
static void give_time(struct session *s, size_t len)
{
    session_arm(s, session_now_s(s->hub) + s->hub->options->stale_s);
    http_of(s)->looked_at = len;
}

static size_t arrived(struct session *s)
{
    return s->extra->in.len + http_of(s)->body_taken;
}

/* Only a head with a connect in its URL can be long enough to count. */
static bool comes_along(struct session *s)
{
    const struct protocol_http *http = http_of(s);
    size_t least = (size_t)SESSION_RATE_MIN * s->hub->options->stale_s;
    bool is_long = http->reader.has_head || http->take_body != NULL || http->reader.head_max != 0;
    return is_long && arrived(s) >= http->looked_at + least;
}

static bool skip_text(struct dun_slice *bytes, const char *text)
{
    size_t len = strlen(text);
    if (bytes->len < len || memcmp(bytes->data, text, len) != 0) return false;
    *bytes = dun_slice(bytes->data + len, bytes->len - len);
    return true;
}

/* Whether the request in @bytes begins with @method and @path, which may be below the path prefix. */
static bool begins_with(const struct session *s, struct dun_slice bytes, const char *method,
                        const char *path)
{
    const char *prefix = s->hub->options->path_prefix;
    if (!skip_text(&bytes, method)) return false;
    return skip_text(&bytes, path) ||
           (prefix != NULL && skip_text(&bytes, prefix) && skip_text(&bytes, path));
}

/* The requests by which an SDK resumes all its subscriptions may be longer than others. */
static void set_limits(struct session *s, struct dun_slice bytes)
{
    const struct hub_options *o = s->hub->options;
    struct http_reader *r = &http_of(s)->reader;
    if (r->has_head) return;
    r->body_max = begins_with(s, bytes, "POST ", "/emulation")
                      ? hub_batch_max(o)
                      : hub_input_max(o, DUN_HTTP_BODY_MAX);
    if (begins_with(s, bytes, "GET ", "/connection/sse?") ||
        begins_with(s, bytes, "GET ", "/connection/uni_"))
        r->head_max = SSE_HEAD_MAX;
}

/* Refuses the request in @bytes with the status that the reader has set. */
static void refuse_unreadable(struct session *s, struct dun_slice bytes)
{
    const struct http_reader *r = &http_of(s)->reader;
    char text[160];
    (void)snprintf(text, sizeof text, "%s: the body may have %u bytes%s\n", http_reason(413),
                   r->chunked_max != 0 ? r->chunked_max : r->body_max,
                   begins_with(s, bytes, "POST ", "/api")
                       ? "; split a batch, or raise store.max_message_size for a large message"
                       : "");
    refuse_unread(s, bytes, r->status, r->status == 413 ? text : http_reason(r->status));
}

/* Gives the next bytes of a streamed body to its handler. Returns how many. */
static size_t pass_body(struct session *s, struct dun_slice bytes)
{
    struct protocol_http *http = http_of(s);
    proto_http_body_handler take = http->take_body;
    size_t left = http->body_len - http->body_taken;
    bool last = bytes.len >= left;
    if (last) bytes.len = left;
    http->body_taken += bytes.len;
    if (last) {
        http->keep_alive = http->body_keeps_alive;
        http->take_body = NULL;
        http->body_taken = 0;
        http->begun = false;
    }
    session_charge(s, bytes.len);
    take(s, bytes, last);
    return bytes.len;
}

size_t proto_http_input(struct session *s, uint8_t *data, size_t len, proto_http_handler route)
{
    size_t used = 0;
    if (s->extra->backlog.len > 0) http_of(s)->call->go_on(s);
    while (s->phase == SESSION_OPEN && used < len && !session_out_full(s) &&
           !session_must_yield(s) && !pace_holds(s)) {
        struct protocol_http *http = http_of(s);
        struct http_request req;
        size_t n;
        if (http->busy) break;
        if (http->take_body != NULL) {
            used += pass_body(s, dun_slice(data + used, len - used));
            continue;
        }
        bool had_head = http->reader.has_head;
        set_limits(s, dun_slice(data + used, len - used));
        dun_err e = http_read(&http->reader, data + used, len - used, &req, &n);
        bool got_head = e != DUN_OK && !had_head && http->reader.has_head;
        if (got_head && take_request(s, &req, route)) return len;
        if (got_head && e == DUN_E_MORE && http->reader.chunked_max != 0) /* apply the new limit */
            e = http_read(&http->reader, data + used, len - used, &req, &n);
        if (e == DUN_E_MORE) {
            if (!http->begun || got_head) give_time(s, len - used);
            http->begun = true;
            if (http->reader.expect_continue) {
                session_out_copy(s, dun_slice_str(HTTP_CONTINUE_LINE));
                http->reader.expect_continue = false;
            }
            if (http->take_body == NULL) break;
            used += http->reader.head_len;
            http->reader = (struct http_reader){0};
            continue;
        }
        if (e != DUN_OK) {
            refuse_unreadable(s, dun_slice(data + used, len - used));
            break;
        }
        used += n;
        http->begun = false;
        session_charge(s, WORK_REQUEST + n);
        if (take_request(s, &req, route)) break;
    }
    return used;
}

bool proto_http_wants_read(const struct session *s)
{
    const struct protocol_http *http = s->state;
    return http == NULL || !http->busy || s->extra->in.len < PIPELINED_MAX;
}

/* Proxies open connections in advance, and pool them like used ones. Loopback is trusted by default,
 * so it is no sign of a proxy. */
static bool is_spare_of_proxy(const struct session *s, const struct protocol_http *http)
{
    return !http->waited && !http->begun && !dun_ip_is_loopback(&s->ip) && is_from_proxy(s);
}

void proto_http_timer(struct session *s)
{
    struct protocol_http *http = http_of(s);
    if (is_spare_of_proxy(s, http)) {
        http->waited = true;
        session_arm(s, session_now_s(s->hub) + hub_idle_s(s->hub->options));
    } else if (!http->busy && !(http->begun && comes_along(s)) && session_input_waits(s)) {
        /* After the read, a TLS handshake still needs a round trip. */
        session_arm(s, session_now_s(s->hub) + 2);
    } else if (http->busy || !http->begun) { /* the answer is overdue, or the connection idle */
        session_finish(s, PROTO_HTTP_FINISH_S);
    } else if (comes_along(s) || pace_held(s)) { /* or we have not read it */
        give_time(s, arrived(s));
    } else {
        counter_add(&s->hub->counters, COUNTER_TOO_SLOW, 1);
        refuse_unread(s, dun_buf_view(&s->extra->in), 408,
                      "the request did not arrive completely in time\n");
    }
}

bool proto_http_busy(const struct session *s)
{
    const struct protocol_http *http = s->state;
    return http != NULL && http->busy;
}

bool proto_http_idle(const struct session *s)
{
    const struct protocol_http *http = s->state;
    return s->extra->in.len == 0 && (http == NULL || (!http->busy && !http->begun));
}

void proto_http_close(struct session *s, enum hub_close why)
{
    (void)why; /* the client finds out when it sends its next request */
    session_finish(s, PROTO_HTTP_FINISH_S);
}

void proto_http_replied(struct session *s, uint32_t tag, const struct node_reply *r)
{
    struct protocol_http *http = http_of(s);
    DUN_ASSERT(http->call != NULL);
    http->call->replied(s, tag, r);
    if (!http->busy || s->extra->backlog.len > 0) session_resume(s);
}

void proto_http_deinit(struct session *s)
{
    struct protocol_http *http = s->state;
    if (http == NULL) return;
    if (http->call != NULL) http->call->destroy(http->call);
    dun_buf_deinit(&http->cors);
    dun_free(http);
}
