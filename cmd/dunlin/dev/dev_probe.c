/* cmd/dunlin/dev/dev_probe.c: see the header. */
#include "cmd/dunlin/dev/dev_probe.h"

#include "base/assert.h"
#include "cmd/dunlin/table.h"
#include "transport/codec/json_obj.h"

#include <stdio.h>

enum { PROBE_MS = 1000 };

static void get_readyz(struct dev_probe *probe, struct client_servers *server,
                       void (*done)(void *ctx, const struct client_http_result *r))
{
    const struct client_http_options o = {.servers = server,
                                          .method = "GET",
                                          .path = "/readyz",
                                          .connect_ms = PROBE_MS,
                                          .answer_ms = PROBE_MS};
    probe->request = client_http_start(probe->loop, &o, done, probe);
}

static void on_admin_reply(void *ctx, const struct client_http_result *r)
{
    struct dev_probe *probe = ctx;
    probe->request = NULL;
    if (r->e != DUN_OK || json_check_type(r->body, JSON_OBJECT) != DUN_OK) return;
    struct dun_slice reason = field_text(r->body, "reason");
    if (reason.len > 0)
        (void)snprintf(probe->reason, sizeof probe->reason, "%.*s", (int)reason.len,
                       (const char *)reason.data);
    if (!dun_slice_is(field_text(r->body, "code"), "waiting_for_voters"))
        probe->waiting_since_ms = 0;
    else if (probe->waiting_since_ms == 0)
        probe->waiting_since_ms = uv_now(probe->loop);
}

static void on_client_reply(void *ctx, const struct client_http_result *r)
{
    struct dev_probe *probe = ctx;
    probe->request = NULL;
    probe->ready = r->e == DUN_OK && r->status == 200;
    if (!probe->ready) get_readyz(probe, &probe->admin, on_admin_reply);
}

void dev_probe_ask(struct dev_probe *probe)
{
    if (probe->request == NULL && !probe->ready) get_readyz(probe, &probe->client, on_client_reply);
}

void dev_probe_reset(struct dev_probe *probe)
{
    if (probe->request != NULL) client_http_cancel(probe->request);
    probe->request = NULL;
    probe->ready = false;
    probe->waiting_since_ms = 0;
    (void)snprintf(probe->reason, sizeof probe->reason, "it does not respond");
}

static void set_local_server(struct client_servers *server, uint32_t port)
{
    char url[64], why[CLIENT_WHY_MAX];
    (void)snprintf(url, sizeof url, "http://127.0.0.1:%u", port);
    dun_err e = client_servers_parse(server, url, why, sizeof why);
    DUN_ASSERT(e == DUN_OK);
}

void dev_probe_init(struct dev_probe *probe, uv_loop_t *loop, const struct dev_peer_plan *peer)
{
    probe->loop = loop;
    probe->request = NULL;
    set_local_server(&probe->client, peer->client_port);
    set_local_server(&probe->admin, peer->admin_port);
    dev_probe_reset(probe);
}
