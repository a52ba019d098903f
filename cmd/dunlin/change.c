/* cmd/dunlin/change.c: see the header.
 * The tool repeats its request until all groups are done. It never turns `add` or `remove` into a
 * list, which would undo another change that comes first. */
#include "cmd/dunlin/change.h"

#include "base/assert.h"
#include "base/clock.h"
#include "cluster/format.h"
#include "cmd/dunlin/cluster_notes.h"
#include "cmd/dunlin/server_api.h"
#include "cmd/dunlin/table.h"
#include "transport/client/client_http.h"
#include "transport/codec/json_obj.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { ANSWER_MS = 10000, POLL_MS = 100, RETRY_MS = 500, PROGRESS_MS = 1000 };

struct run {
    const struct change_request *request;
    const struct args_server *s;
    const char *command; /* in messages */
    struct client_servers servers;
    struct dun_buf body, answer;
    uint64_t id;             /* of the change, if the cluster has given one */
    struct dun_buf to, from; /* the voters after and before, as text with a NUL */
    struct client_http_result http;
    struct client_http_text text;
    struct dun_slice result;      /* in `answer`; empty: the request failed */
    char why[2 * CLIENT_WHY_MAX]; /* then this says how */
};

static bool is_done(const struct run *r)
{
    return field_is_true(r->result, "done");
}

static void write_names(struct json_obj *o, const char *key, const char *names)
{
    if (names == NULL) return;
    struct json_arr list = json_obj_array(o, key);
    for (size_t len; *names != '\0'; names += len + (names[len] == ',')) {
        len = strcspn(names, ",");
        json_arr_text(&list, dun_slice(names, len));
    }
    json_arr_end(&list);
}

static void write_request(struct dun_buf *b, const struct change_request *q, uint64_t id)
{
    b->len = 0;
    struct json_obj o = json_obj_begin(b);
    write_names(&o, "set", q->set);
    write_names(&o, "add", q->add);
    write_names(&o, "remove", q->remove);
    json_obj_bool(&o, "cancel", q->cancel);
    json_obj_u64(&o, "id", id);
    json_obj_bool(&o, "keep_storage", q->keep_storage);
    json_obj_bool(&o, "force", q->force);
    json_obj_bool(&o, "dry_run", q->dry_run);
    json_obj_end(&o);
}

/* Fills in r->why, and returns the exit status. */
static int explain(struct run *r, struct dun_slice error)
{
    const struct client_http_result *h = &r->http;
    char prose[PROSE_SIZE];
    struct dun_slice detail = dun_slice_str(table_prose(error, "detail", prose));
    if (h->e != DUN_OK) {
        (void)snprintf(r->why, sizeof r->why, "no server answered; %s", h->why);
        return h->unknown && !r->request->dry_run ? EXIT_UNKNOWN : EXIT_UNAVAILABLE;
    }
    if (h->status == 401)
        (void)snprintf(r->why, sizeof r->why, "%s " SERVER_API_NEEDS_KEY, h->url);
    else if (h->status == 403 && detail.len == 0)
        (void)snprintf(r->why, sizeof r->why,
                       "%s answers HTTP 403; with api.client_ca, run this on that peer's host",
                       h->url);
    else if (h->status == 405 || dun_slice_is(field(error, "code"), "104"))
        (void)snprintf(r->why, sizeof r->why,
                       "%s runs a release without this command; upgrade one release at a time, as "
                       "docs/run/upgrading.md says",
                       h->url);
    else if (detail.len > 0)
        (void)snprintf(r->why, sizeof r->why, "%s refuses: %.*s", h->url, (int)detail.len,
                       (const char *)detail.data);
    else
        (void)snprintf(r->why, sizeof r->why, "%s answers HTTP %d; is it a peer's admin port?",
                       h->url, h->status);
    return EXIT_REFUSED;
}

static int send_request(struct run *r, uint32_t max_ms)
{
    write_request(&r->body, r->request, r->id);
    const struct client_http_options o = {.servers = &r->servers,
                                          .method = "POST",
                                          .path = r->request->upgrade ? "/api/cluster_upgrade"
                                                                      : "/api/voters_change",
                                          .body = dun_buf_view(&r->body),
                                          .api_key = r->s->api_key,
                                          .max_ms = max_ms};
    r->answer.len = 0;
    client_http_run(&o, &r->http, &r->answer, &r->text);
    bool object = r->http.e == DUN_OK && json_check_type(r->http.body, JSON_OBJECT) == DUN_OK;
    if (!object) r->http.body = dun_slice("", 0);
    r->result = field(r->http.body, "result");
    if (r->result.len > 0) r->id = field_u64(r->result, "id");
    return r->result.len > 0 ? EXIT_FINE : explain(r, field(r->http.body, "error"));
}

/* Once the change is accepted, other refusals may pass: the peer restarts, or a voter is away. */
static bool is_refused_for_good(const struct run *r)
{
    static const char *const codes[] = {
        "cancelled:",     "abandoned:", "overtaken:",     "too_late:",
        "unknown_voter:", "too_many:",  "weaker_storage:"};
    struct dun_slice detail = field_text(field(r->http.body, "error"), "detail");
    for (size_t i = 0; i < DUN_COUNT(codes); i++)
        if (dun_slice_starts(detail, codes[i])) return true;
    return false;
}

static int follow(struct run *r)
{
    uint64_t now = dun_clock_mono_ms(), end = now + r->request->timeout_ms, said_ms = now;
    char said[sizeof r->why] = "";
    while (!is_done(r)) {
        if (now >= end)
            return args_fail(EXIT_UNKNOWN,
                             "%s: not done after %g s (%s). The change may still go on: "
                             "see dunlin status, and repeat this command",
                             r->command, (double)r->request->timeout_ms / 1000, r->why);
        (void)usleep((r->result.len > 0 ? POLL_MS : RETRY_MS) * 1000);
        uint64_t left_ms = end - now > RETRY_MS ? end - now : RETRY_MS;
        if (send_request(r, left_ms < ANSWER_MS ? (uint32_t)left_ms : ANSWER_MS) == EXIT_FINE)
            (void)snprintf(r->why, sizeof r->why, "%" PRIu64 " of %" PRIu64 " groups done",
                           field_u64(r->result, "groups_done"), field_u64(r->result, "groups"));
        if (is_refused_for_good(r)) return args_fail(EXIT_REFUSED, "%s: %s", r->command, r->why);
        char prose[PROSE_SIZE];
        struct dun_slice obstacle =
            dun_slice_str(table_prose(field(r->http.body, "error"), "detail", prose));
        if (obstacle.len > 0 && r->id != 0)
            (void)snprintf(r->why, sizeof r->why, "the change waits: %.*s", (int)obstacle.len,
                           (const char *)obstacle.data);
        now = dun_clock_mono_ms();
        if (r->s->json || r->request->cancel || strcmp(said, r->why) == 0) continue;
        if (!is_done(r) && now - said_ms < PROGRESS_MS) continue;
        printf("%s\n", r->why);
        (void)fflush(stdout);
        memcpy(said, r->why, sizeof said);
        said_ms = now;
    }
    return EXIT_FINE;
}

static void print_plan(const struct run *r)
{
    const char *to = (const char *)r->to.data, *from = (const char *)r->from.data;
    bool dry = r->request->dry_run;
    if (is_done(r) && r->request->upgrade)
        printf("The cluster is upgraded already.\n");
    else if (is_done(r) && r->request->cancel)
        printf("No change is under way. The voters are %s.\n", to);
    else if (r->request->cancel)
        printf("%s the change that is under way.\n", dry ? "Would cancel" : "Cancelling");
    else if (is_done(r))
        printf("The voters are %s already.\n", to);
    else if (r->request->upgrade)
        printf("%s the cluster of %s; older versions cannot join it afterwards.\n",
               dry ? "Would upgrade" : "Upgrading", to);
    else
        printf("%s the voters from %s to %s.\n", dry ? "Would change" : "Changing", from, to);
    if (r->request->upgrade && field_u64(r->result, "format_level") < FORMAT_LEVEL_NEWEST)
        printf("%s runs an earlier release than this tool, so this concerns only the upgrade to "
               "that release. dunlin status shows what each peer runs.\n",
               r->http.url);
    if (r->request->force && !is_done(r))
        printf("Without a majority, this loses what only the absent voters hold.\n");
    (void)fflush(stdout);
}

static void on_interrupt(int number)
{
    static const char text[] =
        "\ndunlin: voters: the change goes on; see dunlin status, or dunlin voters cancel\n";
    ssize_t written = write(STDERR_FILENO, text, sizeof text - 1);
    (void)written;
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

static int carry_out(struct run *r)
{
    int status = send_request(r, ANSWER_MS);
    if (status != EXIT_FINE) return args_fail(status, "%s: %s", r->command, r->why);
    cluster_names_text(field(r->result, "voters"), &r->to);
    cluster_names_text(field(r->result, "present"), &r->from);
    struct dun_slice warning = field(r->result, "warning");
    if (warning.len >= 2)
        (void)args_fail(EXIT_FINE, "%s: warning: %.*s", r->command, (int)warning.len - 2,
                        (const char *)warning.data + 1);
    if (!r->s->json) print_plan(r);
    if (r->request->dry_run || is_done(r)) return EXIT_FINE;
    if (!r->request->upgrade && !r->request->cancel && signal(SIGINT, on_interrupt) == SIG_IGN)
        (void)signal(SIGINT, SIG_IGN);
    status = follow(r);
    if (status != EXIT_FINE || r->s->json) return status;
    r->to.len = 0;
    cluster_names_text(field(r->result, "voters"), &r->to);
    if (r->request->upgrade)
        printf("The cluster is upgraded.\n");
    else
        printf("The voters are %s.\n", (const char *)r->to.data);
    return EXIT_FINE;
}

int change_run(const struct change_request *request, const struct args_server *s)
{
    struct run r = {.request = request, .s = s, .command = request->upgrade ? "cluster" : "voters"};
    if (client_servers_parse(&r.servers, s->servers, r.why, sizeof r.why) != DUN_OK)
        return args_fail(EXIT_USAGE, "%s: %s", r.command, r.why);
    int status = carry_out(&r);
    if (s->json && r.http.body.len > 0)
        printf("%.*s\n", (int)r.http.body.len, (const char *)r.http.body.data);
    dun_buf_deinit(&r.body);
    dun_buf_deinit(&r.answer);
    dun_buf_deinit(&r.to);
    dun_buf_deinit(&r.from);
    return status;
}
