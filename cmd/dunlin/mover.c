/* cmd/dunlin/mover.c: see the header. */
#include "cmd/dunlin/mover.h"

#include "transport/codec/centrifuge/cmd_codes.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <time.h>

static volatile sig_atomic_t interrupted;

static void on_interrupt(int number)
{
    interrupted = 1;
    (void)signal(number, SIG_DFL);
}

static void catch_signal(int number)
{
    if (signal(number, on_interrupt) == SIG_IGN) (void)signal(number, SIG_IGN);
}

int mover_init(struct server_api *a, const char *command, const struct args_server *s)
{
    catch_signal(SIGINT);
    catch_signal(SIGTERM);
    return server_api_init(a, command, s);
}

static void explain_refusal(struct server_api *a)
{
    const struct client_http_result *h = &a->http;
    if (h->status == 403 && a->detail[0] == '\0')
        server_api_explain(
            a, "%s answers HTTP 403; with api.client_ca, run this on that peer's host", h->url);
    else if (h->status == 404 || h->status == 405 ||
             field_u64(a->error, "code") == CMD_ERR_METHOD_NOT_FOUND)
        server_api_explain(
            a, "%s cannot move clients; name a peer of this tool's release in --server", h->url);
    else if (a->detail[0] != '\0')
        server_api_explain(a, "%s", a->detail);
    else
        server_api_explain(a, "%s answers HTTP %d; is it a peer?", h->url, h->status);
}

/* These commands exit with 75 then too, even if the call was to change nothing. */
static bool has_lost_contact(const struct server_api *a)
{
    if (a->http.e != DUN_OK) return a->http.unknown;
    return a->http.status >= 500 || field_u64(a->error, "code") == CMD_ERR_OUTCOME_UNKNOWN;
}

int mover_call(struct server_api *a, const char *method, struct json_obj *body, bool dry_run)
{
    json_obj_end(body);
    const struct server_api_call call = {
        .method = method, .body = dun_buf_view(body->b), .changes = !dry_run};
    int status = server_api_send(a, &call);
    dun_buf_deinit(body->b);
    if (status == EXIT_FINE) return status;
    if (a->why[0] == '\0') explain_refusal(a);
    return has_lost_contact(a) ? EXIT_UNKNOWN : status;
}

void mover_print(const struct server_api *a, const char *format, ...)
{
    if (a->s->json) return;
    va_list args;
    va_start(args, format);
    (void)vprintf(format, args);
    va_end(args);
    (void)putchar('\n');
    (void)fflush(stdout);
}

bool mover_sleep(uint32_t ms)
{
    const struct timespec time = {.tv_sec = ms / 1000, .tv_nsec = (long)(ms % 1000) * 1000000};
    if (!interrupted) (void)nanosleep(&time, NULL); /* a signal ends it early */
    return !interrupted;
}
