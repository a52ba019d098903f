/* cmd/dunlin/server_api.c: see the header. */
#include "cmd/dunlin/server_api.h"

#include "cmd/dunlin/table.h"
#include "transport/client/client_http.h"
#include "transport/codec/centrifuge/cmd_codes.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/utf8.h"

#include <stdio.h>

enum { ALL_ATTEMPTS_MS = 5000 };

/* Returns the exit status. */
static int explain(const struct server_api_call *call, const struct client_http_result *r,
                   struct dun_slice error, struct dun_buf *why)
{
    if (r->e != DUN_OK) {
        dun_buf_printf(why, "no server answered; %s", r->why);
        return r->unknown && call->changes ? EXIT_UNKNOWN : EXIT_UNAVAILABLE;
    }
    if (r->status == 401) {
        dun_buf_printf(why, "%s " SERVER_API_NEEDS_KEY, r->url);
    } else if (r->status == 403) {
        dun_buf_printf(why, "%s refuses (HTTP 403); does api.client_ca ask for a certificate?",
                       r->url);
    } else if (error.len == 0) {
        dun_buf_printf(why,
                       "%s answers HTTP %d; is it a peer's client port? Its release may also be "
                       "too old for this command",
                       r->url, r->status);
    } else {
        char detail[PROSE_SIZE];
        dun_buf_printf(why, "%s refuses: ", r->url);
        table_safe_text(why, field_text(error, "message"));
        if (*table_prose(error, "detail", detail) != '\0') dun_buf_printf(why, ": %s", detail);
        if (field_u64(error, "code") == CMD_ERR_UNRECOVERABLE_POSITION)
            dun_buf_str(why, ", so leave out --since");
    }
    return r->status == 503 ? EXIT_UNAVAILABLE : EXIT_REFUSED;
}

static int fail(const struct args_server *s, const struct server_api_call *call,
                const struct client_http_result *r, struct dun_slice error)
{
    struct dun_buf why = {0};
    struct dun_buf line = {0};
    int status = explain(call, r, error, &why);
    struct json_obj o = json_obj_begin(&line);
    json_obj_raw(&o, "error", error);
    if (error.len == 0) {
        struct json_obj own = json_obj_object(&o, "error");
        if (utf8_valid(dun_buf_view(&why))) json_obj_text(&own, "message", dun_buf_view(&why));
        json_obj_end(&own);
    }
    json_obj_end(&o);
    if (s->json) printf("%.*s\n", (int)line.len, (const char *)line.data);
    (void)args_fail(status, "%s: %.*s", call->command, (int)why.len, (const char *)why.data);
    dun_buf_deinit(&why);
    dun_buf_deinit(&line);
    return status;
}

int server_api_call(const struct args_server *s, const struct server_api_call *call,
                    struct dun_buf *result)
{
    struct client_servers servers;
    struct client_http_result r;
    struct client_http_text text;
    struct dun_buf answer = {0};
    char path[64];
    if (client_servers_parse(&servers, s->servers, text.why, sizeof text.why) != DUN_OK)
        return args_fail(EXIT_USAGE, "%s: %s", call->command, text.why);
    (void)snprintf(path, sizeof path, "/api/%s", call->method);
    const struct client_http_options o = {.servers = &servers,
                                          .method = "POST",
                                          .path = path,
                                          .body = call->body,
                                          .api_key = s->api_key,
                                          .max_ms = ALL_ATTEMPTS_MS};
    client_http_run(&o, &r, &answer, &text);
    struct dun_slice reply = dun_slice("", 0);
    if (r.e == DUN_OK && json_check_reply(r.body) == DUN_OK) reply = r.body;
    struct dun_slice got = field(reply, "result");
    int status = EXIT_FINE;
    result->len = 0;
    if (got.len > 0 && json_type_of(got) == JSON_OBJECT)
        json_strip_newlines(result, got);
    else
        status = fail(s, call, &r, field(reply, "error"));
    dun_buf_deinit(&answer);
    return status;
}

bool server_api_check(const char *command, const char *what, const char *text, size_t max)
{
    if (text == NULL || (text[0] != '\0' && strlen(text) <= max && utf8_valid(dun_slice_str(text))))
        return true;
    (void)args_fail(EXIT_USAGE, "%s: %s must have 1 to %zu bytes of UTF-8", command, what, max);
    return false;
}

bool server_api_partial(const char *command, struct dun_slice result)
{
    if (!field_is_true(result, "partial")) return false;
    (void)args_fail(EXIT_FINE,
                    "%s: a peer did not answer in time, so its clients are missing; "
                    "repeat the command",
                    command);
    return true;
}
