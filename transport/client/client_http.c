/* transport/client/client_http.c: one request, as many attempts as it takes.
 * One attempt: dial, write, read head and body, then close the connection or keep it. */
#include "transport/client/client_http.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/client/client.h"
#include "transport/client/client_backoff.h"
#include "transport/client/client_wire.h"
#include "transport/codec/centrifuge/cmd_codes.h"
#include "transport/codec/field.h"
#include "transport/codec/http.h"
#include "transport/codec/json_obj.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

enum {
    PROGRESS_BYTES = 16 << 10,
    PROGRESS_MS = 1500, /* what they take at 100 kbit/s */
    SWITCH_MS = 2000,   /* see (4); a failover takes less */
    SWITCH_TRIPS = 4,   /* and so many times what connecting took, for TLS and the request */
    LAST_WAIT_MS = 1000,
};

struct client_http {
    uv_loop_t *loop;
    struct client_places *places, own; /* places: the caller's, or `own` */
    struct client_backoff backoff;
    struct dun_prng *prng;
    client_http_cb cb; /* NULL once called or cancelled */
    void *ctx;
    char method[8];
    char *path, *api_key;
    struct dun_buf headers, request_body;
    struct client_http_kept *kept;
    bool last, repeatable;
    bool only;                    /* it has one attempt */
    uint32_t answer_ms, body_max; /* answer_ms 0: the timer runs from the start; see whole_ms */
    uint64_t give_up_ms, switch_ms;
    bool cuts_attempt;
    uint32_t attempts;
    bool unknown; /* see client_http_result */
    struct client_dial *dial;

    /* of the present attempt */
    const struct client_server *server; /* the first one before any is reached */
    struct client_target target;
    uint64_t begun_ms;
    char address[INET6_ADDRSTRLEN];
    struct client_wire wire;
    uv_timer_t timer; /* answer deadline, or the wait before the next attempt */
    struct dun_buf in, body, out, location;
    struct http_reader reader;
    struct http_response res;
    struct http_body body_state;
    bool head_done;
    bool reused;      /* the connection is a kept one */
    bool heard;       /* a byte of the answer has come */
    uint32_t away_ms; /* the answer's Retry-After */
    char why[CLIENT_WHY_MAX];
    char read_buf[16 * 1024];
};

static void attempt(struct client_http *h);

static void on_timer_closed(uv_handle_t *t)
{
    struct client_http *h = t->data;
    client_wire_deinit(&h->wire);
    dun_buf_deinit(&h->headers);
    dun_buf_deinit(&h->request_body);
    dun_buf_deinit(&h->in);
    dun_buf_deinit(&h->body);
    dun_buf_deinit(&h->out);
    dun_buf_deinit(&h->location);
    dun_free(h->path);
    dun_free(h->api_key);
    dun_free(h);
}

void client_http_cancel(struct client_http *h)
{
    DUN_ASSERT(h->cb != NULL);
    h->cb = NULL;
    client_wire_close(&h->wire);
    if (h->kept != NULL) {
        client_dial_reset(h->dial, NULL);
    } else {
        client_dial_destroy(h->dial);
    }
    uv_close((uv_handle_t *)&h->timer, on_timer_closed);
}

static void finish(struct client_http *h, dun_err e)
{
    struct client_http_result r = {.e = e,
                                   .url = h->server->url,
                                   .address = h->address,
                                   .attempts = h->attempts,
                                   .unknown = h->unknown};
    client_http_cb cb = h->cb;
    if (e == DUN_OK) {
        r.status = h->res.status;
        r.body = dun_buf_view(&h->body);
        r.location = dun_buf_view(&h->location);
    } else {
        r.why = h->why;
    }
    client_http_cancel(h); /* the loop frees @h later, so @r stays valid */
    cb(h->ctx, &r);
}

static void on_wait_over(uv_timer_t *t)
{
    attempt(t->data);
}

/* The attempt came to nothing: h->why says why. */
static void attempt_failed(struct client_http *h, bool has_answer)
{
    uint64_t now = uv_now(h->loop);
    client_wire_close(&h->wire);
    uv_timer_stop(&h->timer);
    uint64_t wait = client_backoff_lost(&h->backoff, now, h->prng);
    uint64_t away = client_places_away_ms(h->places, now);
    if (wait < away) wait = away;
    if (client_places_left(h->places, now)) wait = 0; /* first ask all, then wait */
    if (h->only || now + wait >= h->give_up_ms) {
        finish(h, has_answer ? DUN_OK : DUN_E_IO);
        return;
    }
    uv_timer_start(&h->timer, on_wait_over, wait, 0);
}

/* The server was reached, but gave no whole answer. */
static void note_broken(struct client_http *h, const char *text)
{
    (void)snprintf(h->why, sizeof h->why, "%.150s (%s): %.200s", h->server->url, h->address, text);
    h->unknown |= client_wire_sent(&h->wire);
    client_places_failed(h->places, &h->target, uv_now(h->loop));
}

static void attempt_broken(struct client_http *h, const char *text)
{
    note_broken(h, text);
    attempt_failed(h, false);
}

/* The code of an API error; 0: the body is none. */
static uint64_t api_error_code(struct dun_slice body)
{
    if (json_check_type(body, JSON_OBJECT) != DUN_OK) return 0;
    return field_u64(field(body, "error"), "code");
}

static void keep(struct client_http *h)
{
    client_places_good(h->places, &h->target);
    if (h->last || !h->res.keep_alive || !h->body_state.done || h->in.len > 0) return;
    uv_read_stop((uv_stream_t *)h->wire.tcp);
    h->wire.tcp->data = NULL;
    h->kept->wire = (struct client_wire){.tcp = h->wire.tcp, .tls = h->wire.tls};
    h->kept->target = h->target;
    dun_buf_deinit(&h->wire.out);
    h->wire = (struct client_wire){.in = h->wire.in};
}

static void answered(struct client_http *h)
{
    if (h->kept != NULL) {
        keep(h);
        finish(h, DUN_OK);
        return;
    }
    uint64_t code = api_error_code(dun_buf_view(&h->body));
    /* 502 and 504 are a proxy's: it asked a server, and got no answer. */
    if (code == CMD_ERR_OUTCOME_UNKNOWN || h->res.status == 502 || h->res.status == 504)
        h->unknown = true;
    bool again = h->res.status >= 500 || code == CMD_ERR_INTERNAL ||
                 code == CMD_ERR_TOO_MANY_REQUESTS || code == CMD_ERR_OUTCOME_UNKNOWN;
    if (!again) client_places_good(h->places, &h->target);
    if (h->away_ms > 0)
        client_places_away(h->places, &h->target, uv_now(h->loop), h->away_ms, h->prng);
    if (again) {
        attempt_failed(h, true);
    } else {
        finish(h, DUN_OK);
    }
}

/* Eats what has been received; true while more is wanted. */
static bool take_input(struct client_http *h)
{
    size_t used = 0;
    while (!h->head_done) {
        dun_err e = http_read_response(&h->reader, h->in.data, h->in.len, false, &h->res, &used);
        if (e == DUN_E_MORE) return true;
        if (e != DUN_OK) {
            attempt_broken(h,
                           e == DUN_E_TOO_BIG
                               ? "its answer has more than 64 headers, or 16 KiB of them"
                               : "it does not speak HTTP; check the port, and http:// or https://");
            return false;
        }
        h->away_ms = client_retry_after_ms(&h->res); /* its headers are in the buffer */
        struct dun_slice location;
        h->location.len = 0;
        if (h->res.status / 100 == 3 && http_find(&h->res.headers, "Location", &location))
            dun_buf_slice(&h->location, location);
        dun_buf_drop_front(&h->in, used);
        if (h->res.status < 200) continue;
        h->head_done = true;
        http_body_init(&h->body_state, &h->res);
    }
    while (!h->body_state.done) {
        struct dun_slice piece = {NULL, 0};
        used = 0;
        dun_err e = http_body_next(&h->body_state, h->in.data, h->in.len, &piece, &used);
        if (e == DUN_OK) dun_buf_slice(&h->body, piece);
        dun_buf_drop_front(&h->in, used);
        if (e == DUN_E_MORE) return true;
        if (e != DUN_OK || h->body.len > h->body_max) {
            attempt_broken(h, e != DUN_OK ? "its answer is broken" : "its answer is too long");
            return false;
        }
    }
    answered(h);
    return false;
}

static void on_alloc(uv_handle_t *t, size_t suggested, uv_buf_t *buf)
{
    struct client_http *h = t->data;
    (void)suggested;
    *buf = h != NULL ? uv_buf_init(h->read_buf, sizeof h->read_buf) : uv_buf_init(NULL, 0);
}

/* Some servers close after each answer without saying so, and any may close an idle connection.
 * true: the request is on its way again. */
static bool repeat_after_close(struct client_http *h)
{
    h->kept->died = true;
    if (!h->repeatable) return false;
    h->unknown = true;
    client_wire_close(&h->wire);
    if (h->answer_ms != 0) uv_timer_stop(&h->timer);
    attempt(h);
    return true;
}

/* A port forwarder accepts connections also in an address family that its server lacks, and closes
 * them. true: the request goes to another address of the name. */
static bool try_next_address(struct client_http *h, const char *end)
{
    if (h->answer_ms != 0 || (!h->repeatable && client_wire_sent(&h->wire)) ||
        !client_places_left(h->places, uv_now(h->loop)))
        return false;
    note_broken(h, end);
    client_wire_close(&h->wire);
    client_dial_start(h->dial);
    return true;
}

static void on_answer_timeout(uv_timer_t *t);

/* On a slow link a long answer takes longer than answer_ms, and so would every further attempt. So
 * its time begins again with each PROGRESS_BYTES. @before: the length of the body so far. */
static void note_progress(struct client_http *h, size_t before)
{
    if (h->answer_ms != 0 && h->body.len / PROGRESS_BYTES > before / PROGRESS_BYTES)
        uv_timer_start(&h->timer, on_answer_timeout, h->answer_ms, 0);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct client_http *h = stream->data;
    struct dun_slice bytes;
    if (h == NULL || n == 0) return;
    const char *end = client_wire_read(&h->wire, n, buf->base, &bytes);
    dun_buf_slice(&h->in, bytes);
    h->heard |= bytes.len > 0;
    size_t before = h->body.len;
    if (bytes.len > 0 && !take_input(h)) return;
    note_progress(h, before);
    if (end != NULL && !h->heard && (h->reused ? repeat_after_close(h) : try_next_address(h, end)))
        return;
    if (end == CLIENT_WIRE_END && h->head_done && h->res.body_kind == HTTP_BODY_UNTIL_CLOSE)
        answered(h);
    else if (end != NULL)
        attempt_broken(h, end == CLIENT_WIRE_END ? "it closed the connection without a whole answer"
                                                 : end);
}

static void on_answer_timeout(uv_timer_t *t)
{
    struct client_http *h = t->data;
    if (h->wire.tcp != NULL) {
        if (h->switch_ms < h->answer_ms) h->switch_ms *= 2;
        attempt_broken(h, "no answer in time");
        return;
    }
    (void)snprintf(h->why, sizeof h->why, "cannot connect in time: %s",
                   h->places->count > 0 ? "no address answers" : "the name server does not answer");
    finish(h, DUN_E_IO);
}

static void write_request(struct client_http *h)
{
    char host[DUN_HOST_PORT_MAX + 1];
    char target[CLIENT_PATH_MAX + 512];
    struct dun_buf extra = {0};
    client_server_authority(h->server, host);
    (void)snprintf(target, sizeof target, "%s%s", h->server->path, h->path);
    if (target[0] == '\0') strcpy(target, "/");
    if (h->kept == NULL || h->last) dun_buf_str(&extra, "Connection: close\r\n");
    if (!http_lines_have(dun_buf_view(&h->headers), dun_slice_str("User-Agent")))
        dun_buf_str(&extra, CLIENT_USER_AGENT);
    dun_buf_slice(&extra, dun_buf_view(&h->headers));
    if (h->request_body.len > 0) dun_buf_str(&extra, "Content-Type: application/json\r\n");
    if (h->api_key != NULL) dun_buf_printf(&extra, "X-API-Key: %s\r\n", h->api_key);
    dun_buf_byte(&extra, 0);
    h->out.len = 0;
    http_write_request(&h->out, h->method, dun_slice_str(target), dun_slice_str(host),
                       (const char *)extra.data, dun_buf_view(&h->request_body));
    dun_buf_deinit(&extra);
}

/* How long the server that was just reached may be silent. */
static uint64_t patience_ms(const struct client_http *h)
{
    uint64_t now = uv_now(h->loop), ms = h->answer_ms;
    uint64_t switch_ms = h->switch_ms + SWITCH_TRIPS * (now - h->begun_ms);
    uint64_t left_ms = h->give_up_ms > now + LAST_WAIT_MS ? h->give_up_ms - now : LAST_WAIT_MS;
    if (!h->only && switch_ms < ms && client_places_left(h->places, now)) ms = switch_ms;
    return h->cuts_attempt && left_ms < ms ? left_ms : ms;
}

/* Errors of libuv. */
static int send_request(struct client_http *h, const struct client_target *to)
{
    h->target = *to;
    h->server = &h->places->servers->list[to->server];
    client_address_print(&to->address, h->address, sizeof h->address);
    h->wire.tcp->data = h;
    write_request(h);
    int status = client_wire_write(&h->wire, dun_buf_view(&h->out));
    if (status == 0) status = uv_read_start((uv_stream_t *)h->wire.tcp, on_alloc, on_read);
    uint64_t upload_ms = h->request_body.len / PROGRESS_BYTES * PROGRESS_MS;
    if (status == 0 && h->answer_ms != 0)
        uv_timer_start(&h->timer, on_answer_timeout, patience_ms(h) + upload_ms, 0);
    return status;
}

/* false: there is no kept connection, or the server has closed it or spoken since. */
static bool send_on_kept(struct client_http *h)
{
    if (h->kept == NULL || h->kept->wire.tcp == NULL) return false;
    h->wire = h->kept->wire;
    h->kept->wire = (struct client_wire){0};
    if (client_wire_is_silent(&h->wire) && send_request(h, &h->kept->target) == 0) return true;
    h->kept->dropped = true;
    client_wire_close(&h->wire);
    return false;
}

static void on_dialled(void *ctx, dun_err e, uv_tcp_t *tcp, const struct client_target *to,
                       const char *why)
{
    struct client_http *h = ctx;
    if (e != DUN_OK) {
        if (!h->only || h->why[0] == '\0') /* else another address was reached, which says more */
            (void)snprintf(h->why, sizeof h->why, "cannot connect: %s", why);
        attempt_failed(h, false);
        return;
    }
    client_wire_open(&h->wire, tcp, &h->places->servers->list[to->server]);
    int status = send_request(h, to);
    if (status != 0 && !try_next_address(h, uv_strerror(status)))
        attempt_broken(h, uv_strerror(status));
}

static void attempt(struct client_http *h)
{
    h->attempts++;
    h->begun_ms = uv_now(h->loop);
    h->in.len = h->body.len = 0;
    h->head_done = h->heard = false;
    memset(&h->reader, 0, sizeof h->reader);
    h->reused = send_on_kept(h);
    if (h->reused) return;
    if (h->only) {
        client_dial_start_only(h->dial);
    } else {
        client_dial_start(h->dial);
    }
}

/* A kept dial outlives the request, so that a slow resolver's answer is not lost. */
static struct client_dial *dial_for(struct client_http *h, uint32_t connect_ms)
{
    struct client_dial *d = h->kept != NULL ? h->kept->dial : NULL;
    if (d == NULL) d = client_dial_create(h->loop, h->places, connect_ms, h->prng, on_dialled, h);
    if (h->kept != NULL) h->kept->dial = d;
    client_dial_reset(d, h);
    return d;
}

void client_http_kept_deinit(struct client_http_kept *k)
{
    client_wire_close(&k->wire);
    if (k->dial != NULL) client_dial_destroy(k->dial);
    k->dial = NULL;
}

struct client_http *client_http_start(uv_loop_t *loop, const struct client_http_options *o,
                                      struct dun_prng *p, client_http_cb cb, void *ctx)
{
    struct client_http *h = dun_calloc(1, sizeof *h);
    DUN_ASSERT(cb != NULL);
    DUN_ASSERT(strlen(o->method) < sizeof h->method);
    h->loop = loop;
    h->server = &o->servers->list[0];
    h->places = o->places != NULL ? o->places : &h->own;
    if (o->places == NULL) client_places_init(&h->own, o->servers);
    DUN_ASSERT(h->places->servers == o->servers);
    h->prng = p;
    h->cb = cb;
    h->ctx = ctx;
    (void)snprintf(h->method, sizeof h->method, "%s", o->method);
    h->path = dun_strdup(o->path);
    if (o->api_key != NULL) h->api_key = dun_strdup(o->api_key);
    dun_buf_slice(&h->headers, o->headers);
    dun_buf_slice(&h->request_body, o->body);
    DUN_ASSERT(o->kept == NULL || o->places != NULL);
    DUN_ASSERT(o->whole_ms == 0 || o->max_ms == 0);
    h->kept = o->kept;
    h->dial = dial_for(h, o->connect_ms);
    h->last = o->last;
    h->repeatable = o->repeatable;
    h->only = o->max_ms == 0;
    h->body_max = o->body_max != 0 ? o->body_max : CLIENT_HTTP_BODY_MAX;
    h->answer_ms = o->answer_ms != 0 ? o->answer_ms : CLIENT_HTTP_ANSWER_MS;
    h->give_up_ms = uv_now(loop) + o->max_ms;
    h->switch_ms = SWITCH_MS;
    h->cuts_attempt = o->cuts_attempt;
    h->backoff.ms_base = 100; /* someone waits for the answer */
    h->backoff.ms_max = 1000;
    int status = uv_timer_init(loop, &h->timer);
    DUN_ASSERT(status == 0);
    h->timer.data = h;
    if (o->whole_ms != 0) {
        h->answer_ms = 0;
        uv_timer_start(&h->timer, on_answer_timeout, o->whole_ms, 0);
    }
    attempt(h);
    return h;
}

struct run {
    struct client_http_result *r;
    struct dun_buf *body;
    struct client_http_text *text;
    bool done;
};

static void on_run_done(void *ctx, const struct client_http_result *r)
{
    struct run *run = ctx;
    *run->r = *r;
    dun_buf_slice(run->body, r->body);
    run->r->body = dun_buf_view(run->body);
    (void)snprintf(run->text->why, sizeof run->text->why, "%s", r->why != NULL ? r->why : "");
    (void)snprintf(run->text->address, sizeof run->text->address, "%s", r->address);
    run->r->why = run->text->why;
    run->r->address = run->text->address;
    run->done = true;
}

void client_http_run(const struct client_http_options *o, struct client_http_result *r,
                     struct dun_buf *body, struct client_http_text *text)
{
    struct run run = {r, body, text, false};
    struct dun_prng prng;
    uv_loop_t loop;
    client_seed(&prng);
    int rc = uv_loop_init(&loop);
    DUN_ASSERT(rc == 0);
    (void)client_http_start(&loop, o, &prng, on_run_done, &run);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    rc = uv_loop_close(&loop);
    DUN_ASSERT(rc == 0);
    DUN_ASSERT(run.done);
}

void client_publish_body(struct dun_buf *b, struct dun_slice channel, struct dun_slice data,
                         const char *key)
{
    struct json_obj o = json_obj_begin(b);
    json_obj_text_always(&o, "channel", channel);
    json_obj_key(&o, "data");
    dun_buf_slice(b, data);
    json_obj_text(&o, "idempotency_key", dun_slice_str(key));
    json_obj_end(&o);
}

void client_publish_key(char out[CLIENT_KEY_LEN + 1])
{
    uint8_t random[CLIENT_KEY_LEN / 2];
    int status = sodium_init();
    DUN_ASSERT(status >= 0);
    randombytes_buf(random, sizeof random);
    sodium_bin2hex(out, CLIENT_KEY_LEN + 1, random, sizeof random);
}
