/* cmd/dunlin/change.c: see the header.
 * The tool repeats its request until all groups are done. It never turns `add` or `remove` into a
 * list, which would undo another change that comes first. */
#include "cmd/dunlin/change.h"

#include "base/assert.h"
#include "base/clock.h"
#include "cmd/dunlin/server_api.h"
#include "transport/health/facts.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { ANSWER_MS = 10000, POLL_MS = 100, RETRY_MS = 500, PROGRESS_MS = 1000 };
enum { MEETING_MS = 10000 }; /* for candidates that have just started to find each other */

struct run {
    const struct change_request *request;
    struct server_api api;
    struct dun_buf body;
    uint64_t id;             /* of the change, if the cluster has given one */
    struct dun_buf to, from; /* the voters after and before */
};

static bool is_done(const struct run *r)
{
    return field_is_true(r->api.result, "done");
}

static bool names_voters(const struct change_request *q)
{
    return !q->init && !q->upgrade && !q->cancel;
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
    /* Peers of 0.5.0 have the opposite default. */
    if (names_voters(q)) json_obj_bool_always(&o, "keep_storage", !q->allow_weaker_storage);
    json_obj_bool(&o, "force", q->force);
    json_obj_bool(&o, "dry_run", q->dry_run);
    json_obj_end(&o);
}

static void explain_refusal(struct server_api *a)
{
    const struct client_http_result *h = &a->http;
    if (h->status == 403 && a->detail[0] == '\0')
        server_api_explain(
            a, "%s answers HTTP 403; with api.client_ca, run this on that peer's host", h->url);
    else if (h->status == 405 || dun_slice_is(field(a->error, "code"), "104"))
        server_api_explain(
            a,
            "%s runs a release without this command; upgrade one release at a time, as "
            "docs/run/upgrading.md says",
            h->url);
    else if (dun_slice_starts(dun_slice_str(a->detail), "weaker_storage:"))
        server_api_explain(a, "%s refuses: %s, or add --allow-weaker-storage", h->url, a->detail);
    else if (a->detail[0] != '\0')
        server_api_explain(a, "%s refuses: %s", h->url, a->detail);
    else
        server_api_explain(a, "%s answers HTTP %d; is it a peer's admin port?", h->url, h->status);
}

static int send_request(struct run *r, uint32_t max_ms, bool changes)
{
    write_request(&r->body, r->request, r->id);
    const struct server_api_call call = {.method = r->request->init      ? "cluster_init"
                                                   : r->request->upgrade ? "cluster_upgrade"
                                                                         : "voters_change",
                                         .body = dun_buf_view(&r->body),
                                         .changes = changes,
                                         .max_ms = max_ms};
    int status = server_api_send(&r->api, &call);
    if (status == EXIT_FINE)
        r->id = field_u64(r->api.result, "id");
    else if (r->api.why[0] == '\0')
        explain_refusal(&r->api);
    return status;
}

/* Once the change is accepted, other refusals may pass: the peer restarts, or a voter is away. */
static bool is_refused_for_good(const struct run *r)
{
    static const char *const codes[] = {
        "cancelled:",     "abandoned:", "overtaken:",     "too_late:",
        "unknown_voter:", "too_many:",  "weaker_storage:"};
    struct dun_slice detail = field_text(r->api.error, "detail");
    for (size_t i = 0; i < DUN_COUNT(codes); i++)
        if (dun_slice_starts(detail, codes[i])) return true;
    return false;
}

static void explain_progress(struct run *r)
{
    if (r->request->init)
        server_api_explain(&r->api, "the cluster does not serve yet");
    else
        server_api_explain(&r->api, "%" PRIu64 " of %" PRIu64 " groups done",
                           field_u64(r->api.result, "groups_done"),
                           field_u64(r->api.result, "groups"));
}

static int follow(struct run *r)
{
    uint64_t now = dun_clock_mono_ms(), end = now + r->request->timeout_ms, said_ms = now;
    char said[sizeof r->api.why] = "";
    while (!is_done(r)) {
        if (now >= end)
            return args_fail(EXIT_UNKNOWN,
                             "%s: not done after %g s (%s). The change may still go on: "
                             "see dunlin status%s and repeat this command",
                             r->api.command, (double)r->request->timeout_ms / 1000, r->api.why,
                             args_server_options());
        (void)usleep((r->api.result.len > 0 ? POLL_MS : RETRY_MS) * 1000);
        uint64_t left_ms = end - now > RETRY_MS ? end - now : RETRY_MS;
        /* A peer has confirmed the change, so a repeat only asks how far it is. */
        if (send_request(r, left_ms < ANSWER_MS ? (uint32_t)left_ms : ANSWER_MS, false) ==
            EXIT_FINE)
            explain_progress(r);
        if (is_refused_for_good(r))
            return args_fail(EXIT_REFUSED, "%s: %s", r->api.command, r->api.why);
        if (r->api.detail[0] != '\0' && r->id != 0)
            server_api_explain(&r->api, "the change waits: %s", r->api.detail);
        now = dun_clock_mono_ms();
        if (r->api.s->json || r->request->cancel || r->request->init ||
            strcmp(said, r->api.why) == 0)
            continue;
        if (!is_done(r) && now - said_ms < PROGRESS_MS) continue;
        printf("%s\n", r->api.why);
        (void)fflush(stdout);
        memcpy(said, r->api.why, sizeof said);
        said_ms = now;
    }
    return EXIT_FINE;
}

static void print_plan(const struct run *r)
{
    bool dry = r->request->dry_run;
    if (is_done(r) && r->request->init)
        printf("The cluster exists already.\n");
    else if (r->request->init)
        printf("%s the cluster.\n", dry ? "Would found" : "Founding");
    else if (is_done(r) && r->request->upgrade)
        printf("The cluster is upgraded already.\n");
    else if (is_done(r) && r->request->cancel)
        printf("No change is under way. The voters are %.*s.\n", TEXT(r->to));
    else if (r->request->cancel)
        printf("%s the change that is under way.\n", dry ? "Would cancel" : "Cancelling");
    else if (is_done(r))
        printf("The voters are %.*s already.\n", TEXT(r->to));
    else if (r->request->upgrade)
        printf("%s the cluster of %.*s; older versions cannot join it afterwards.\n",
               dry ? "Would upgrade" : "Upgrading", TEXT(r->to));
    else
        printf("%s the voters from %.*s to %.*s.\n", dry ? "Would change" : "Changing",
               TEXT(r->from), TEXT(r->to));
    if (r->request->force && !is_done(r))
        printf("Without a majority, this loses what only the absent voters hold.\n");
    (void)fflush(stdout);
}

/* These are set before the handler, which may call only async-signal-safe functions. */
static const char *server_options, *key_options;

static void on_interrupt(int number)
{
    const char *const pieces[] = {"\ndunlin: voters: the change goes on; see dunlin status",
                                  server_options,
                                  " or dunlin voters cancel",
                                  server_options,
                                  key_options,
                                  "\n"};
    for (size_t i = 0; i < DUN_COUNT(pieces); i++)
        if (write(STDERR_FILENO, pieces[i], strlen(pieces[i])) < 0) break;
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

static int send_first_request(struct run *r)
{
    uint64_t end = dun_clock_mono_ms() + MEETING_MS;
    for (;;) {
        int status = send_request(r, ANSWER_MS, !r->request->dry_run);
        if (status == EXIT_FINE || dun_clock_mono_ms() >= end ||
            !dun_slice_starts(field_text(r->api.error, "detail"), "too_few_candidates:"))
            return status;
        (void)usleep(RETRY_MS * 1000);
    }
}

static int carry_out(struct run *r)
{
    int status = send_first_request(r);
    if (status != EXIT_FINE) return args_fail(status, "%s: %s", r->api.command, r->api.why);
    facts_join(r->api.result, "voters", &r->to);
    facts_join(r->api.result, "present", &r->from);
    server_api_warn(&r->api);
    if (!r->api.s->json) print_plan(r);
    if (r->request->dry_run || is_done(r)) return EXIT_FINE;
    server_options = args_server_options();
    key_options = args_key_options();
    if (names_voters(r->request) && signal(SIGINT, on_interrupt) == SIG_IGN)
        (void)signal(SIGINT, SIG_IGN);
    status = follow(r);
    if (status != EXIT_FINE || r->api.s->json) return status;
    r->to.len = 0;
    facts_join(r->api.result, "voters", &r->to);
    if (r->request->upgrade)
        printf("The cluster is upgraded.\n");
    else if (r->to.len == 0)
        printf("The cluster is founded.\n");
    else
        printf("The voters are %.*s.\n", TEXT(r->to));
    return EXIT_FINE;
}

int change_run(const struct change_request *request, const struct args_server *s)
{
    struct run r = {.request = request};
    int status =
        server_api_init(&r.api, request->init || request->upgrade ? "cluster" : "voters", s);
    if (status != EXIT_FINE) return status;
    status = carry_out(&r);
    if (s->json && r.api.reply.len > 0)
        printf("%.*s\n", (int)r.api.reply.len, (const char *)r.api.reply.data);
    server_api_deinit(&r.api);
    dun_buf_deinit(&r.body);
    dun_buf_deinit(&r.to);
    dun_buf_deinit(&r.from);
    return status;
}
