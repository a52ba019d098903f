/* cmd/dunlin/server_api.c: see the header. */
#include "cmd/dunlin/server_api.h"

#include "transport/codec/centrifuge/cmd_codes.h"
#include "transport/codec/utf8.h"

#include <stdarg.h>
#include <stdio.h>

enum { ALL_ATTEMPTS_MS = 5000 };

int server_api_init(struct server_api *a, const char *command, const struct args_server *s)
{
    *a = (struct server_api){.command = command, .s = s};
    if (client_servers_parse(&a->servers, s->servers, a->why, sizeof a->why) != DUN_OK)
        return args_fail(EXIT_USAGE, "%s: %s", command, a->why);
    return EXIT_FINE;
}

void server_api_deinit(struct server_api *a)
{
    dun_buf_deinit(&a->response);
}

void server_api_explain(struct server_api *a, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(a->why, sizeof a->why, format, args);
    va_end(args);
}

/* A refusal says nothing about an earlier attempt, so an unknown outcome goes before all others. */
static int classify_failure(struct server_api *a, bool changes)
{
    const struct client_http_result *r = &a->http;
    bool is_unknown = changes && r->unknown;
    const char *doubt = "";
    if (is_unknown)
        doubt =
            "outcome unknown: an attempt may have taken effect; repeat the command. Last attempt: ";
    if (r->e != DUN_OK)
        server_api_explain(a, "%sno server answered; %s", doubt, r->why);
    else if (r->status == 401) /* A peer does not reveal whether it has a key. */
        server_api_explain(
            a,
            "%s%s needs an API key, or a different one: --api-key-file FILE or DUNLIN_API_KEY. "
            "If the peer has no api.key, it refuses every key; set one in its configuration",
            doubt, r->url);
    else if (is_unknown && a->detail[0] != '\0')
        server_api_explain(a, "%s%s answers: %s", doubt, r->url, a->detail);
    else if (is_unknown)
        server_api_explain(a, "%s%s answers HTTP %d", doubt, r->url, r->status);
    if (is_unknown) return EXIT_UNKNOWN;
    return r->e != DUN_OK ? EXIT_UNAVAILABLE : EXIT_REFUSED;
}

int server_api_send(struct server_api *a, const struct server_api_call *call)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/api/%s", call->method);
    const struct client_http_options o = {.servers = &a->servers,
                                          .places = a->places,
                                          .method = "POST",
                                          .path = path,
                                          .body = call->body,
                                          .api_key = a->s->api_key,
                                          .max_ms = call->max_ms ? call->max_ms : ALL_ATTEMPTS_MS,
                                          .cuts_attempt = call->cuts_attempt};
    a->response.len = 0;
    client_http_run(&o, &a->http, &a->response);
    bool is_object = a->http.e == DUN_OK && json_check_reply(a->http.body) == DUN_OK &&
                     json_type_of(a->http.body) == JSON_OBJECT;
    a->reply = is_object ? a->http.body : dun_slice("", 0);
    a->result = field(a->reply, "result");
    a->error = field(a->reply, "error");
    a->why[0] = '\0';
    (void)table_prose(a->error, "detail", a->detail);
    if (dun_slice_starts(a->result, "{")) return EXIT_FINE;
    a->result.len = 0;
    return classify_failure(a, call->changes);
}

void server_api_warn(const struct server_api *a)
{
    char text[PROSE_SIZE];
    if (*table_prose(a->result, "warning", text) != '\0')
        (void)args_fail(EXIT_FINE, "%s: warning: %s", a->command, text);
}

void server_api_write_error(const struct server_api *a, struct json_obj *o)
{
    json_obj_raw(o, "error", a->error);
    if (a->error.len > 0) return;
    struct json_obj own = json_obj_object(o, "error");
    if (utf8_valid(dun_slice_str(a->why))) json_obj_str(&own, "message", a->why);
    json_obj_end(&own);
}

int server_api_fail(const struct server_api *a, int status)
{
    if (a->s->json) {
        struct dun_buf line = {0};
        struct json_obj o = json_obj_begin(&line);
        server_api_write_error(a, &o);
        print_json_line(&o);
    }
    return args_fail(status, "%s: %s", a->command, a->why);
}

static void explain_refusal(struct server_api *a)
{
    const struct client_http_result *r = &a->http;
    char message[PROSE_SIZE];
    bool is_too_old = field_u64(a->error, "code") == CMD_ERR_UNRECOVERABLE_POSITION;
    if (r->status == 403)
        server_api_explain(a, "%s refuses (HTTP 403); does api.client_ca ask for a certificate?",
                           r->url);
    else if (r->status == 400 && a->error.len == 0 && strncmp(r->url, "http:", 5) == 0)
        server_api_explain(
            a, "%s answers HTTP 400; is it a peer's client port? If that has TLS, write https://",
            r->url);
    else if (a->error.len == 0)
        server_api_explain(
            a,
            "%s answers HTTP %d; is it a peer's client port? Its release may also be "
            "too old for this command",
            r->url, r->status);
    else
        server_api_explain(a, "%s refuses: %s%s%s%s", r->url,
                           table_prose(a->error, "message", message), *a->detail ? ": " : "",
                           a->detail, is_too_old ? ", so leave out --since" : "");
}

int server_api_call(const struct args_server *s, const struct server_api_call *call,
                    struct dun_buf *result)
{
    struct server_api a;
    int status = server_api_init(&a, call->command, s);
    if (status != EXIT_FINE) return status;
    status = server_api_send(&a, call);
    result->len = 0;
    if (status == EXIT_REFUSED && a.why[0] == '\0') explain_refusal(&a);
    if (status == EXIT_REFUSED && a.http.status == 503) status = EXIT_UNAVAILABLE;
    if (status == EXIT_FINE)
        json_strip_newlines(result, a.result);
    else
        (void)server_api_fail(&a, status);
    server_api_deinit(&a);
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
