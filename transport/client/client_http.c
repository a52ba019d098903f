/* transport/client/client_http.c: one request, as many attempts as it takes.
 * One attempt: dial, let libcurl make the exchange, then close the connection or keep it. */
#include "transport/client/client_http.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/client/client.h"
#include "transport/client/client_backoff.h"
#include "transport/codec/centrifuge/cmd_codes.h"
#include "transport/codec/field.h"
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
    struct client_http_options o; /* its path, body, key and headers are copied into `exchange` */
    struct client_places own_places; /* these two stand in for those that the caller leaves out */
    struct client_http_kept own_kept;
    struct client_exchange exchange;
    struct client_http_result result;
    struct client_backoff backoff;
    client_http_cb cb; /* NULL once called or cancelled */
    void *ctx;
    uint64_t give_up_ms, switch_ms;

    /* of the present attempt */
    uint64_t begun_ms;
    uv_timer_t timer; /* answer deadline, or the wait before the next attempt */
    size_t progress;  /* the length of the answer's body when that deadline was set */
    bool reused;      /* the connection is a kept one */
};

static void attempt(struct client_http *h);

static void on_timer_closed(uv_handle_t *t)
{
    struct client_http *h = t->data;
    dun_buf_deinit(&h->exchange.headers);
    dun_buf_deinit(&h->exchange.body);
    dun_buf_deinit(&h->exchange.response);
    dun_free(h->exchange.path);
    dun_free(h);
}

void client_http_kept_deinit(struct client_http_kept *k)
{
    client_connection_close(&k->connection);
    if (k->dial != NULL) client_dial_destroy(k->dial);
    k->dial = NULL;
}

static void release(struct client_http *h)
{
    DUN_ASSERT(h->cb != NULL);
    h->cb = NULL;
    client_dial_reset(h->o.kept->dial, NULL);
    client_http_kept_deinit(&h->own_kept);
    if (h->own_kept.curl != NULL) client_curl_destroy(h->own_kept.curl);
    uv_close((uv_handle_t *)&h->timer, on_timer_closed);
}

void client_http_cancel(struct client_http *h)
{
    client_connection_close(&h->o.kept->connection);
    release(h);
}

static void finish(struct client_http *h, dun_err e)
{
    client_http_cb cb = h->cb;
    h->result.e = e;
    if (e == DUN_OK) {
        h->result.status = h->exchange.status;
        h->result.body = dun_buf_view(&h->exchange.response);
        h->result.location = h->exchange.location;
    }
    release(h); /* the loop frees @h later, so the result stays valid */
    cb(h->ctx, &h->result);
}

static void on_wait_over(uv_timer_t *t)
{
    attempt(t->data);
}

/* The attempt came to nothing: the result's `why` says why. */
static void attempt_failed(struct client_http *h, bool has_answer)
{
    uint64_t now = uv_now(h->loop);
    client_connection_close(&h->o.kept->connection);
    uint64_t wait = client_backoff_lost(&h->backoff, now, &h->o.kept->prng);
    uint64_t away = client_places_away_ms(h->o.places, now);
    if (wait < away) wait = away;
    if (client_places_left(h->o.places, now)) wait = 0; /* first ask all, then wait */
    if (h->o.max_ms == 0 || now + wait >= h->give_up_ms) {
        finish(h, has_answer ? DUN_OK : DUN_E_IO);
        return;
    }
    uv_timer_start(&h->timer, on_wait_over, wait, 0);
}

/* The server was reached, but gave no whole answer. */
static void note_broken(struct client_http *h, const char *text)
{
    struct client_http_result *r = &h->result;
    (void)snprintf(r->why, sizeof r->why, "%.150s (%s): %.200s", r->url,
                   h->o.proxied ? "https_proxy and no_proxy apply" : r->address, text);
    r->unknown |= h->exchange.sent;
    client_places_failed(h->o.places, &h->o.kept->target, uv_now(h->loop));
    client_connection_close(&h->o.kept->connection);
}

/* The code of an API error; 0: the body is none. */
static uint64_t api_error_code(struct dun_slice body)
{
    if (json_check_type(body, JSON_OBJECT) != DUN_OK) return 0;
    return field_u64(field(body, "error"), "code");
}

static void answered(struct client_http *h)
{
    struct client_http_kept *k = h->o.kept;
    const struct client_exchange *x = &h->exchange;
    bool again = false;
    if (h->o.last || !client_connection_is_usable(k->connection))
        client_connection_close(&k->connection);
    if (k == &h->own_kept) {
        uint64_t code = api_error_code(dun_buf_view(&x->response));
        /* 502 and 504 are a proxy's: it asked a server, and got no answer. */
        if (code == CMD_ERR_OUTCOME_UNKNOWN || x->status == 502 || x->status == 504)
            h->result.unknown = true;
        again = x->status >= 500 || code == CMD_ERR_INTERNAL || code == CMD_ERR_TOO_MANY_REQUESTS ||
                code == CMD_ERR_OUTCOME_UNKNOWN;
    }
    if (!again) client_places_good(h->o.places, &k->target);
    if (k == &h->own_kept && x->retry_after_ms > 0)
        client_places_away(h->o.places, &k->target, uv_now(h->loop), x->retry_after_ms, &k->prng);
    if (again) {
        attempt_failed(h, true);
    } else {
        finish(h, DUN_OK);
    }
}

static void on_exchange_done(void *ctx, const char *error)
{
    struct client_http *h = ctx;
    const struct client_exchange *x = &h->exchange;
    if (error == NULL) {
        answered(h);
        return;
    }
    bool may_repeat = !x->heard && (h->o.repeatable || !x->sent);
    if (h->reused && !x->heard) *(x->sent ? &h->o.kept->died : &h->o.kept->dropped) = true;
    if (may_repeat && h->reused) {
        /* Some servers close after each answer without saying so, and any may close when idle. */
        h->result.unknown |= x->sent;
        client_connection_close(&h->o.kept->connection);
        attempt(h);
        return;
    }
    note_broken(h, error);
    /* A port forwarder accepts connections also in an address family that its server lacks, and
     * closes them. Another address of the name may work. */
    if (may_repeat && h->o.whole_ms != 0 && client_places_left(h->o.places, uv_now(h->loop))) {
        client_dial_start(h->o.kept->dial);
    } else {
        attempt_failed(h, false);
    }
}

/* On a slow link a long answer takes longer than answer_ms, and so would every further attempt. So
 * it gets that time again for as long as it grows by PROGRESS_BYTES. */
static void on_answer_timeout(uv_timer_t *t)
{
    struct client_http *h = t->data;
    if (h->o.kept->connection == NULL) {
        (void)snprintf(h->result.why, sizeof h->result.why, "cannot connect in time: %s",
                       h->o.places->count > 0 ? "no address answers"
                                              : "the name server does not answer");
        finish(h, DUN_E_IO);
    } else if (h->o.whole_ms == 0 && h->exchange.response.len >= h->progress + PROGRESS_BYTES) {
        h->progress = h->exchange.response.len;
        uv_timer_start(t, on_answer_timeout, h->o.answer_ms, 0);
    } else {
        if (h->switch_ms < h->o.answer_ms) h->switch_ms *= 2;
        note_broken(h, "no answer in time");
        attempt_failed(h, false);
    }
}

/* How long the server that was just reached may be silent. */
static uint64_t patience_ms(const struct client_http *h)
{
    uint64_t now = uv_now(h->loop), ms = h->o.answer_ms + (h->o.proxied ? CLIENT_LOOKUP_MS : 0);
    uint64_t switch_ms = h->switch_ms + SWITCH_TRIPS * (now - h->begun_ms);
    uint64_t left_ms = h->give_up_ms > now + LAST_WAIT_MS ? h->give_up_ms - now : LAST_WAIT_MS;
    if (h->o.max_ms != 0 && switch_ms < ms && client_places_left(h->o.places, now)) ms = switch_ms;
    return h->o.cuts_attempt && left_ms < ms ? left_ms : ms;
}

/* Sends the request to the kept target: on @tcp, or else on the kept connection or through a proxy. */
static void send_request(struct client_http *h, uv_tcp_t *tcp)
{
    struct client_http_kept *k = h->o.kept;
    const struct client_server *server = &h->o.servers->list[k->target.server];
    uint64_t upload_ms = h->exchange.body.len / PROGRESS_BYTES * PROGRESS_MS;
    h->result.url = server->url;
    client_address_print(&k->target.address, h->result.address, sizeof h->result.address);
    if (k->connection == NULL)
        k->connection = client_connection_open(k->curl, server, tcp, h->result.address);
    client_connection_send(k->connection, &h->exchange);
    h->progress = 0;
    if (h->o.whole_ms == 0)
        uv_timer_start(&h->timer, on_answer_timeout, patience_ms(h) + upload_ms, 0);
}

static void on_dialled(void *ctx, dun_err e, uv_tcp_t *tcp, const struct client_target *to,
                       const char *why)
{
    struct client_http *h = ctx;
    if (e == DUN_OK) {
        h->o.kept->target = *to;
        send_request(h, tcp);
        return;
    }
    /* If another address was reached, its error says more. */
    if (h->o.max_ms != 0 || h->result.why[0] == '\0')
        (void)snprintf(h->result.why, sizeof h->result.why, "cannot connect: %s", why);
    attempt_failed(h, false);
}

static void attempt(struct client_http *h)
{
    struct client_http_kept *k = h->o.kept;
    h->result.attempts++;
    h->begun_ms = uv_now(h->loop);
    if (k->connection != NULL && !client_connection_is_usable(k->connection)) {
        k->dropped = true;
        client_connection_close(&k->connection);
    }
    h->reused = k->connection != NULL;
    if (h->reused || h->o.proxied) {
        send_request(h, NULL);
    } else if (h->o.max_ms == 0) {
        client_dial_start_only(k->dial);
    } else {
        client_dial_start(k->dial);
    }
}

static void write_request(struct client_http *h)
{
    struct client_exchange *x = &h->exchange;
    *x = (struct client_exchange){.post = strcmp(h->o.method, "POST") == 0,
                                  .path = dun_strdup(h->o.path),
                                  .response_max =
                                      h->o.body_max != 0 ? h->o.body_max : CLIENT_HTTP_BODY_MAX,
                                  .done = on_exchange_done,
                                  .ctx = h};
    DUN_ASSERT(x->post || strcmp(h->o.method, "GET") == 0);
    dun_buf_slice(&x->body, h->o.body);
    dun_buf_slice(&x->headers, h->o.headers);
    if (h->o.last) dun_buf_str(&x->headers, "Connection: close\r\n");
    if (h->o.api_key != NULL) dun_buf_printf(&x->headers, "X-API-Key: %s\r\n", h->o.api_key);
}

struct client_http *client_http_start(uv_loop_t *loop, const struct client_http_options *o,
                                      client_http_cb cb, void *ctx)
{
    DUN_ASSERT(cb != NULL);
    DUN_ASSERT(o->places == NULL || o->places->servers == o->servers);
    DUN_ASSERT(o->kept == NULL || (o->places != NULL && o->whole_ms != 0));
    DUN_ASSERT(o->whole_ms == 0 || o->max_ms == 0);
    struct client_http *h = dun_malloc(sizeof *h);
    *h = (struct client_http){.loop = loop,
                              .o = *o,
                              .result.url = o->servers->list[0].url,
                              .backoff = {.ms_base = 100, .ms_max = 1000}, /* someone waits */
                              .cb = cb,
                              .ctx = ctx,
                              .give_up_ms = uv_now(loop) + o->max_ms,
                              .switch_ms = SWITCH_MS};
    if (o->answer_ms == 0) h->o.answer_ms = CLIENT_HTTP_ANSWER_MS;
    if (o->places == NULL) client_places_init(h->o.places = &h->own_places, o->servers);
    if (o->kept == NULL) {
        h->o.kept = &h->own_kept;
        h->o.last = true;
        h->own_kept.curl = client_curl_create(loop);
    }
    struct client_http_kept *k = h->o.kept;
    if (k->dial == NULL) {
        client_seed(&k->prng);
        k->dial = client_dial_create(loop, h->o.places, o->connect_ms, &k->prng, on_dialled, h);
    }
    client_dial_reset(k->dial, h);
    write_request(h);
    (void)uv_timer_init(loop, &h->timer);
    h->timer.data = h;
    if (o->whole_ms != 0) uv_timer_start(&h->timer, on_answer_timeout, o->whole_ms, 0);
    attempt(h);
    return h;
}

struct run {
    struct client_http_result *r;
    struct dun_buf *body;
};

static void on_run_done(void *ctx, const struct client_http_result *r)
{
    struct run *run = ctx;
    *run->r = *r;
    dun_buf_slice(run->body, r->body);
    run->r->body = dun_buf_view(run->body);
}

void client_http_run(const struct client_http_options *o, struct client_http_result *r,
                     struct dun_buf *body)
{
    struct run run = {r, body};
    uv_loop_t loop;
    int rc = uv_loop_init(&loop);
    DUN_ASSERT(rc == 0);
    (void)client_http_start(&loop, o, on_run_done, &run);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    rc = uv_loop_close(&loop);
    DUN_ASSERT(rc == 0);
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
