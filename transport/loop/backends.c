/* transport/loop/backends.c: see the header. */
#include "transport/loop/backends.h"

#include "transport/hub/conn/backend.h"
#include "transport/tls/tls_client.h"

#include <stdio.h>

enum { QUIET_MS = 10000 };

static void say_failure(struct backends *b, const char *url, const char *why, bool has_answered)
{
    uint64_t now_ms = b->conns->hub->now_ms;
    if (!dun_log_due(&b->failure_log, now_ms, QUIET_MS)) return;
    dun_log(b->log, DUN_LOG_WARN, "backend_failed url=%s why=\"%s\" remedy=\"%s\"", url, why,
            has_answered ? "correct the body of the backend's response"
                         : "correct the URL or the backend; if that is merely slow, raise "
                           "backend.timeout or backend.connections");
}

/* Calls and events grant nothing, so backend.accept_2xx does not apply to them. */
static bool is_good_status(const struct backends *b, enum backend_kind kind, int status)
{
    bool any_2xx = b->accept_2xx || kind == BACKEND_RPC || kind == BACKEND_EVENTS;
    return any_2xx ? status / 100 == 2 : status == 200;
}

static const char *status_advice(int status)
{
    if (status / 100 == 2) return "; respond with 200, or set backend.accept_2xx";
    return status / 100 == 3 ? ", a redirect; write the final URL into the configuration" : "";
}

static void on_answer(void *ctx, void *tag, const struct client_http_result *r)
{
    struct backends *b = ctx;
    char status[128];
    bool good = r->e == DUN_OK && is_good_status(b, backend_kind_of(tag), r->status);
    dun_err e = good ? DUN_OK : r->e == DUN_OK || r->unknown ? DUN_E_TIMEOUT : DUN_E_IO;
    conns_time(b->conns);
    const char *wrong = backend_answered(tag, e, r->body);
    snprintf(status, sizeof status, "its HTTP status is %d%s", r->status, status_advice(r->status));
    if (!good) wrong = r->e == DUN_OK ? status : r->why;
    if (wrong != NULL) say_failure(b, r->url, wrong, good);
}

static void *post(void *ctx, enum backend_kind kind, struct dun_slice headers,
                  struct dun_slice body, struct backend_request *r)
{
    struct backends *b = ctx;
    return client_pool_post(b->pools[kind], headers, body, r);
}

static void cancel(void *handle)
{
    client_pool_cancel(handle);
}

static uint32_t connections(const struct backend_options *o, uint32_t kind)
{
    return kind == BACKEND_EVENTS ? 1 : o->connections;
}

/* An application may act on these, for example store the message. The others are questions, or
 * events, which it has to expect twice. */
static bool is_repeatable(uint32_t kind)
{
    return kind != BACKEND_RPC && kind != BACKEND_PUBLISH;
}

uint32_t backends_files(const struct backend_options *o)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < BACKEND_KINDS; i++)
        if (o->urls[i] != NULL) count += connections(o, i) + !is_repeatable(i) + CLIENT_POOL_FILES;
    return count;
}

struct hub_backend backends_init(struct backends *b, uv_loop_t *uv, const struct backend_options *o)
{
    const char *headers = o->static_headers != NULL ? o->static_headers : "";
    b->accept_2xx = o->accept_2xx;
    for (uint32_t i = 0; i < BACKEND_KINDS; i++) {
        if (o->urls[i] == NULL) continue;
        if (b->trust == NULL && strncmp(o->urls[i], "https:", strlen("https:")) == 0)
            b->trust = tls_trust_create(o->ca_file, "backend.ca_file");
        struct client_pool_options p = {.url = o->urls[i],
                                        .api_key = o->key,
                                        .trust = b->trust,
                                        .headers = dun_slice_str(headers),
                                        .repeatable = is_repeatable(i),
                                        .connections = connections(o, i),
                                        .timeout_ms = o->timeout_ms,
                                        .body_max = BACKEND_ANSWER_MAX,
                                        .done = on_answer,
                                        .ctx = b};
        b->pools[i] = client_pool_create(uv, &p);
    }
    return (struct hub_backend){b, post, cancel};
}

void backends_close(struct backends *b)
{
    for (uint32_t i = 0; i < BACKEND_KINDS; i++)
        if (b->pools[i] != NULL) client_pool_close(b->pools[i]);
}

void backends_deinit(struct backends *b)
{
    for (uint32_t i = 0; i < BACKEND_KINDS; i++)
        if (b->pools[i] != NULL) client_pool_destroy(b->pools[i]);
    tls_trust_destroy(b->trust);
}
