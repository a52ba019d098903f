/* cmd/dunlin/can_stop.c: see the header. */
#include "cmd/dunlin/can_stop.h"

#include "base/clock.h"
#include "base/name.h"
#include "transport/client/client.h"

#include <stdio.h>
#include <string.h>

enum { RESPONSE_MS = 5000, REPEAT_MS = 500 };

struct question {
    const char *method, *path;
};

struct response {
    struct dun_buf verdict; /* a JSON object; empty: there is none, for the reason in `why` */
    char why[2 * CLIENT_WHY_MAX];
    bool temporary;
};

static const char *advice_for(int status)
{
    if (status == 403) return "--reserve works only on the peer's host, with a loopback address";
    return "try again";
}

static void read_response(const struct client_http_result *r, struct response *out)
{
    if (r->e != DUN_OK) {
        (void)snprintf(out->why, sizeof out->why, "%s", r->why);
        out->temporary = true;
    } else if (json_check_type(r->body, JSON_OBJECT) == DUN_OK &&
               field(r->body, "can_stop").len > 0) {
        json_strip_newlines(&out->verdict, r->body);
        out->temporary = field_is_true(r->body, "temporary");
    } else {
        (void)snprintf(out->why, sizeof out->why, "%.150s responds with HTTP %d; %s", r->url,
                       r->status, advice_for(r->status));
        out->temporary = r->status >= 500;
    }
}

static void ask_server(const char *url, struct question q, struct response *out)
{
    struct client_servers server;
    struct client_http_result result;
    struct dun_buf body = {};
    if (client_servers_parse(&server, url, out->why, sizeof out->why) != DUN_OK) return;
    const struct client_http_options request = {
        .servers = &server, .method = q.method, .path = q.path, .answer_ms = RESPONSE_MS};
    client_http_run(&request, &result, &body);
    read_response(&result, out);
    dun_buf_deinit(&body);
}

/* Ready servers go first, because an unready one may be cut off. NULL: the quickstart's servers. */
static void ask_servers(const struct client_servers *servers, struct question q,
                        struct response *out)
{
    uint32_t count = servers == NULL ? 1 : servers->count;
    struct ask *asks = servers == NULL ? ask_local() : ask_all(servers);
    out->verdict.len = 0;
    out->temporary = false;
    (void)snprintf(out->why, sizeof out->why, "%s", asks[0].why);
    for (int ready = 1; ready >= 0; ready--)
        for (const struct ask *a = asks; a < asks + count && out->verdict.len == 0; a++)
            if (a->answered && (a->readyz_code == 200) == ready) ask_server(a->admin_url, q, out);
    ask_free(asks, count);
}

static int print_verdict(struct dun_slice verdict, bool json)
{
    bool yes = field_is_true(verdict, "can_stop");
    struct dun_slice name = field_string(verdict, "name"), code = field_string(verdict, "code");
    struct dun_slice reason = field_string(verdict, "reason");
    if (json)
        printf("%.*s\n", TEXT(verdict));
    else
        printf("%.*s %s stop: %.*s (%.*s)\n", TEXT(name), yes ? "may" : "must not", TEXT(reason),
               TEXT(code));
    return yes ? EXIT_FINE : EXIT_REFUSED;
}

int can_stop_run(const struct can_stop_options *o, const struct args_server *s,
                 const struct client_servers *servers)
{
    if (o->name == NULL)
        return args_fail(EXIT_USAGE, "status: --wait, --delay and --reserve need --can-stop NAME");
    bool itself = strcmp(o->name, "@") == 0;
    if (!dun_name_ok(dun_slice_str(o->name)))
        return args_fail(EXIT_USAGE, "status: --can-stop: \"%s\" is not the name of a peer",
                         o->name);
    if (itself && servers->count != 1)
        return args_fail(EXIT_USAGE, "status: --can-stop @ needs exactly one address in --server");
    if (!itself && o->reserve_s != 0)
        return args_fail(EXIT_USAGE,
                         "status: a peer reserves only its own stop; write --can-stop @");
    struct dun_buf path = {0};
    dun_buf_str(&path, itself ? "/can-stop" : "/can-stop?name=");
    for (const char *c = o->name; !itself && *c != '\0'; c++)
        dun_buf_printf(&path, "%%%02x", (unsigned)*c);
    if (o->reserve_s != 0) dun_buf_printf(&path, "?reserve=%u", (unsigned)o->reserve_s);
    dun_buf_byte(&path, 0);
    const struct question q = {o->reserve_s != 0 ? "POST" : "GET", (const char *)path.data};
    struct dun_prng prng;
    client_seed(&prng);
    uv_sleep((unsigned)o->delay_ms);
    uint64_t until_ms = dun_clock_mono_ms() + o->wait_ms;
    struct response r = {0};
    /* Two peers that reserve at once can both get a no, so they must not ask again in step. */
    for (;; uv_sleep((unsigned)dun_prng_range(&prng, REPEAT_MS / 2, REPEAT_MS))) {
        ask_servers(s->servers == args_local_servers ? NULL : servers, q, &r);
        if (!r.temporary || dun_clock_mono_ms() + REPEAT_MS > until_ms) break;
    }
    int status = r.verdict.len == 0 ? args_fail(EXIT_UNAVAILABLE, "status: %s", r.why)
                                    : print_verdict(dun_buf_view(&r.verdict), s->json);
    dun_buf_deinit(&r.verdict);
    dun_buf_deinit(&path);
    return status;
}
