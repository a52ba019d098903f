/* cmd/dunlin/ask.c: see the header. */
#include "cmd/dunlin/ask.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cmd/args.h"

#include <stdio.h>
#include <string.h>

enum {
    ANSWER_MS = 3000,
    /* From the clients' port to the admins', by default and with `dunlin dev --port`. */
    ADMIN_PORT_BELOW = 8000 - 7948
};

static void parse_known(struct client_servers *out, const char *text)
{
    char why[CLIENT_WHY_MAX];
    dun_err e = client_servers_parse(out, text, why, sizeof why);
    DUN_ASSERT(e == DUN_OK); /* a constant, or parsed before */
}

/* Aims the next request at another port of the same host, without TLS. Port 0 skips it. */
static void aim_at_port(struct ask *a, uint16_t port)
{
    char addr[DUN_HOST_PORT_MAX + 1], url[CLIENT_URL_MAX + 1];
    parse_known(&a->server, a->url);
    const struct client_server *s = &a->server.list[0];
    dun_addr_print(s->host, port, addr, sizeof addr);
    (void)snprintf(url, sizeof url, "http://%s%s", addr, s->path);
    if (port == 0)
        a->server.count = 0;
    else
        parse_known(&a->server, url);
}

/* Sends @request to the target of each ask, all at once, and waits for the results. */
static void ask_once(struct ask *asks, uint32_t count, struct client_http_options request,
                     client_http_cb cb)
{
    uv_loop_t loop;
    int rc = uv_loop_init(&loop);
    DUN_ASSERT(rc == 0);
    request.answer_ms = ANSWER_MS;
    for (uint32_t i = 0; i < count; i++) {
        request.servers = &asks[i].server;
        if (asks[i].server.count > 0) (void)client_http_start(&loop, &request, cb, &asks[i]);
    }
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    rc = uv_loop_close(&loop);
    DUN_ASSERT(rc == 0);
}

static struct client_http_options get(const char *path)
{
    return (struct client_http_options){.method = "GET", .path = path};
}

static bool is_object(const struct client_http_result *r)
{
    return r->e == DUN_OK && json_check_type(r->body, JSON_OBJECT) == DUN_OK;
}

/* ---- /status and /readyz ---- */

static void on_status(void *ctx, const struct client_http_result *r)
{
    struct ask *a = ctx;
    size_t len = strlen(a->why);
    if (r->e != DUN_OK) {
        (void)snprintf(a->why + len, sizeof a->why - len, "%s%s", len > 0 ? "; " : "", r->why);
    } else if (r->status != 200 || !is_object(r) || field(r->body, "health").len == 0 ||
               !dun_slice_starts(field(r->body, "voters"), "[")) {
        a->client_port |= strcmp(r->url, a->url) == 0;
        (void)snprintf(a->why + len, sizeof a->why - len,
                       "%s%.150s: no /status there (HTTP %d); give the admin address of a peer",
                       len > 0 ? "; " : "", r->url, r->status);
    } else {
        a->answered = true;
        (void)snprintf(a->admin_url, sizeof a->admin_url, "%s", r->url);
        json_strip_newlines(&a->status, r->body);
        facts_init(&a->facts, dun_buf_view(&a->status));
    }
}

static void on_readyz(void *ctx, const struct client_http_result *r)
{
    struct ask *a = ctx;
    if (!is_object(r) || field(r->body, "ready").len == 0) return;
    a->readyz_code = r->status;
    json_strip_newlines(&a->readyz, r->body);
}

/* /readyz names the admin port. But a peer that is not ready closes its client port, and then the
 * port has to be guessed. 0: there is none. */
static uint16_t admin_port_of(const struct ask *a)
{
    const struct client_server *s = &a->server.list[0];
    struct client_servers clients, admins;
    if (a->readyz_code != 0) {
        uint64_t port = field_u64(dun_buf_view(&a->readyz), "admin_port");
        return port <= UINT16_MAX ? (uint16_t)port : 0;
    }
    parse_known(&clients, args_local_servers);
    parse_known(&admins, args_local_admins);
    for (uint32_t i = 0; i < clients.count; i++)
        if (s->port == clients.list[i].port && strcmp(s->host, clients.list[i].host) == 0)
            return admins.list[i].port;
    return s->port > ADMIN_PORT_BELOW ? (uint16_t)(s->port - ADMIN_PORT_BELOW) : 0;
}

struct ask *ask_all(const struct client_servers *servers)
{
    uint32_t count = servers->count;
    struct ask *asks = dun_calloc(count, sizeof *asks);
    for (uint32_t i = 0; i < count; i++) {
        memcpy(asks[i].url, servers->list[i].url, sizeof asks[i].url);
        parse_known(&asks[i].server, asks[i].url);
    }
    ask_once(asks, count, get("/status"), on_status);
    ask_once(asks, count, get("/readyz"), on_readyz);
    for (uint32_t i = 0; i < count; i++)
        aim_at_port(&asks[i], asks[i].answered ? 0 : admin_port_of(&asks[i]));
    ask_once(asks, count, get("/status"), on_status);
    for (uint32_t i = 0; i < count; i++)
        if (!asks[i].answered || asks[i].readyz_code != 0) asks[i].server.count = 0;
    ask_once(asks, count, get("/readyz"), on_readyz);
    return asks;
}

struct ask *ask_local(void)
{
    struct client_servers all, one;
    struct ask *best = NULL;
    parse_known(&all, args_local_servers);
    for (uint32_t i = 0; i < all.count && (best == NULL || best->readyz_code != 200); i++) {
        parse_known(&one, all.list[i].url);
        struct ask *next = ask_all(&one);
        bool better = best == NULL || next->readyz_code == 200 ||
                      (next->readyz_code != 0 && best->readyz_code == 0);
        struct ask *worse = better ? best : next;
        if (better) best = next;
        if (worse != NULL) ask_free(worse, 1);
    }
    return best;
}

/* ---- /api/info ---- */

/* The client port in the server's report of itself; 0 if there is none. */
static uint16_t client_port_of(const struct ask *a)
{
    const struct peer_facts *self = a->facts.self;
    char text[DUN_HOST_PORT_MAX + 1];
    struct dun_addr addr;
    if (self == NULL || !self->is_voter) return 0;
    struct dun_slice client = field_string(self->json, "client");
    (void)snprintf(text, sizeof text, "%.*s", TEXT(client));
    return dun_addr_parse(text, DUN_ADDR_CONNECT, &addr, NULL) == DUN_OK ? addr.port : 0;
}

static void on_healthz(void *ctx, const struct client_http_result *r)
{
    struct ask *a = ctx;
    if (r->e != DUN_OK || r->status != 200) a->server.count = 0;
}

static void on_info(void *ctx, const struct client_http_result *r)
{
    struct ask *a = ctx;
    if (r->e == DUN_OK) a->info_code = r->status;
    if (is_object(r)) json_strip_newlines(&a->info, r->body);
}

void ask_info(struct ask *asks, uint32_t count, const char *api_key)
{
    /* A client port that the user did not name may expect TLS. A request without the key finds
     * that out, so that the key is not sent there in the clear. */
    for (uint32_t i = 0; i < count; i++)
        aim_at_port(&asks[i], asks[i].client_port ? 0 : client_port_of(&asks[i]));
    ask_once(asks, count, get("/healthz"), on_healthz);
    for (struct ask *a = asks; a < asks + count; a++) {
        if (a->client_port && a->readyz_code != 0) parse_known(&a->server, a->url);
        /* The peer would count the request as a refused key, and operators watch that count. */
        if (api_key == NULL && a->answered &&
            field_is_true(dun_buf_view(&a->status), "api_needs_key"))
            a->server.count = 0;
    }
    const struct client_http_options info = {
        .method = "POST", .path = "/api/info", .body = dun_slice_str("{}"), .api_key = api_key};
    ask_once(asks, count, info, on_info);
}

static void on_usage(void *ctx, const struct client_http_result *r)
{
    struct ask *a = ctx;
    if (is_object(r)) json_strip_newlines(&a->usage, r->body);
}

void ask_usage(struct ask *a, const char *api_key)
{
    const struct client_http_options usage = {.method = "POST",
                                              .path = "/api/sessions_usage",
                                              .body = dun_slice_str("{}"),
                                              .api_key = api_key};
    if (a->info_code == 200) ask_once(a, 1, usage, on_usage);
}

void ask_free(struct ask *asks, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        facts_deinit(&asks[i].facts);
        dun_buf_deinit(&asks[i].status);
        dun_buf_deinit(&asks[i].readyz);
        dun_buf_deinit(&asks[i].info);
        dun_buf_deinit(&asks[i].usage);
    }
    dun_free(asks);
}
