/* cmd/dunlin/voters.c: lists and changes the voters, or declares one gone.
 * Why the last: a voter that cannot be reached may still hold messages that nobody else has, so the
 * others wait for it. Only a person can know that its memory is gone. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"
#include "base/name.h"
#include "cmd/dunlin/ask.h"
#include "cmd/dunlin/change.h"
#include "cmd/dunlin/server_api.h"

#include <stdio.h>
#include <string.h>

enum { FORGET_MS = 10000 };

static void explain_refusal(struct server_api *a, const char *name)
{
    const struct client_http_result *r = &a->http;
    if (a->detail[0] != '\0')
        server_api_explain(a, "%s did not forget %s: %s", r->url, name, a->detail);
    else
        server_api_explain(a, "%s did not forget %s (HTTP %d): %.*s", r->url, name, r->status,
                           (int)(r->body.len < 300 ? r->body.len : 300),
                           (const char *)r->body.data);
}

static int forget(struct server_api *a, const char *name)
{
    struct dun_buf body = {0};
    struct json_obj request = json_obj_begin(&body);
    json_obj_str(&request, "name", name);
    json_obj_end(&request);
    const struct server_api_call call = {.method = "voters_forget",
                                         .body = dun_buf_view(&body),
                                         .changes = true,
                                         .max_ms = FORGET_MS};
    int status = server_api_send(a, &call);
    if (a->s->json && a->reply.len > 0 && a->http.status != 401)
        printf("%.*s\n", (int)a->reply.len, (const char *)a->reply.data);
    if (status != EXIT_FINE && a->why[0] == '\0') explain_refusal(a, name);
    if (status != EXIT_FINE)
        (void)args_fail(status, "voters: %s", a->why);
    else if (!a->s->json)
        printf("%s is declared gone. The others no longer wait for it; see dunlin status%s\n", name,
               args_server_options());
    server_api_deinit(a);
    dun_buf_deinit(&body);
    return status;
}

/* The voters' names, one a line. */
static int print_list(const struct ask *a, bool json)
{
    const struct facts *f = &a->facts;
    if (json) {
        printf("%.*s\n", TEXT(f->cluster));
        return EXIT_FINE;
    }
    for (uint32_t i = 0; i < f->voter_count; i++)
        printf("%.*s\n", TEXT(f->peers[i].name));
    if (f->voter_count > 0) return EXIT_FINE;
    return args_fail(EXIT_REFUSED, "voters: %s has found no voters", a->url);
}

static int list(const struct client_servers *servers, const struct args_server *s)
{
    bool local = s->servers == args_local_admins;
    uint32_t count = local ? 1 : servers->count;
    struct ask *asks = local ? ask_local() : ask_all(servers);
    const struct ask *best = asks;
    for (const struct ask *a = asks; a < asks + count; a++)
        if (a->answered && (!best->answered || (a->readyz_code == 200 && best->readyz_code != 200)))
            best = a;
    int status = best->answered
                     ? print_list(best, s->json)
                     : args_fail(EXIT_UNAVAILABLE, "voters: no server answered; %s", best->why);
    ask_free(asks, count);
    return status;
}

enum verb { LIST, SET, ADD, REMOVE, REPLACE, CANCEL, FORGET, VERBS };

static const struct {
    const char *name, *words;
    uint32_t word_count;
} verbs[VERBS] = {{"list", "", 0},
                  {"set", " NAME,...", 1},
                  {"add", " NAME,...", 1},
                  {"remove", " NAME,...", 1},
                  {"replace", " OLD NEW", 2},
                  {"cancel", "", 0},
                  {"forget", " NAME", 1}};

static bool are_names(const char *text, bool several)
{
    for (;;) {
        size_t len = several ? strcspn(text, ",") : strlen(text);
        if (!dun_name_ok(dun_slice(text, len))) return false;
        if (text[len] == '\0') return true;
        text += len + 1;
    }
}

/* Returns the exit status. */
static int check_words(enum verb verb, const struct args_parsed *p, const struct change_request *q,
                       bool keep_storage)
{
    if (verb == VERBS)
        return args_fail(
            EXIT_USAGE,
            "voters: \"%.60s\" is not known; write list, set, add, remove, replace, cancel or "
            "forget",
            p->words[0]);
    if (p->word_count - 1 != verbs[verb].word_count)
        return args_fail(EXIT_USAGE, "voters: %s; write voters %s%s",
                         p->word_count - 1 < verbs[verb].word_count ? "a name is missing"
                                                                    : "too many words",
                         verbs[verb].name, verbs[verb].words);
    for (uint32_t i = 1; i < p->word_count; i++)
        if (!are_names(p->words[i], verb != FORGET))
            return args_fail(EXIT_USAGE,
                             "voters: \"%.80s\" is no peer's name; dunlin status shows them",
                             p->words[i]);
    if ((verb == LIST || verb == FORGET) && (q->dry_run || q->force))
        return args_fail(EXIT_USAGE, "voters: %s takes neither --dry-run nor --force",
                         verbs[verb].name);
    if ((verb == LIST || verb >= CANCEL) && (q->force || keep_storage || q->allow_weaker_storage))
        return args_fail(EXIT_USAGE, "voters: %s takes neither --force nor --%s", verbs[verb].name,
                         q->allow_weaker_storage ? "allow-weaker-storage" : "keep-storage");
    if (keep_storage && q->allow_weaker_storage)
        return args_fail(EXIT_USAGE, "voters: --keep-storage contradicts --allow-weaker-storage");
    return EXIT_FINE;
}

static const char summary[] =
    "Changes the voters while the cluster serves, and returns when all groups are done.\n"
    "A new voter must be running, with a copy of a voter's file. Any peer takes the\n"
    "command, and it may be repeated.\n\n"
    "  list              print the voters of the running cluster\n"
    "  set NAME,...      make these the voters\n"
    "  add NAME,...      make these voters too\n"
    "  remove NAME,...   these no longer vote; they serve clients until you stop them\n"
    "  replace OLD NEW   both in one step\n"
    "  cancel            end a change whose new voters have not taken over yet\n"
    "  forget NAME       stop waiting for a voter that is gone, but keep its seat\n\n"
    "Without a majority, the others wait for a voter that may hold messages that nobody\n"
    "else has. First try to bring it back. forget and --force end the wait.\n"
    "WARNING: they lose every message that only the absent voters held, also acknowledged\n"
    "ones. Clients are told by a new epoch (recovered: false). If such a voter comes back,\n"
    "it begins without memory.";

int dunlin_voters(int argc, char **argv)
{
    /* Peers that wait for a voter refuse clients. */
    struct args_server s = {.servers = args_local_admins};
    struct change_request q = {.timeout_ms = CHANGE_TIMEOUT_MS};
    bool keep_storage = false;
    const struct args_opt opts[] = {
        {"force", OPT_FLAG, NULL, "without a majority, give up the absent voters", &q.force, 0, 0},
        {"allow-weaker-storage", OPT_FLAG, NULL, "take voters that keep less on disk or in memory",
         &q.allow_weaker_storage, 0, 0},
        {"keep-storage", OPT_FLAG, NULL, "refuse such voters, which is the default", &keep_storage,
         0, 0},
        CHANGE_OPTS(s, q)};
    const struct args args = {
        .usage = "voters COMMAND [NAME,...] [OPTION]...",
        .summary = summary,
        .more = "All commands but list need the API key:\n\n"
                "  dunlin voters replace n3 n4 --api-key-file api.key\n\n" CHANGE_EXIT_HELP,
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
        .words_min = 1,
        .words_max = ARGS_WORDS_MAX};
    struct args_parsed p;
    struct server_api api;
    int status;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    enum verb verb = LIST;
    while (verb < VERBS && strcmp(p.words[0], verbs[verb].name) != 0)
        verb++;
    status = check_words(verb, &p, &q, keep_storage);
    if (status == EXIT_FINE) status = server_api_init(&api, "voters", &s);
    if (status != EXIT_FINE) return status;
    if (verb == LIST) return list(&api.servers, &s);
    if (verb == FORGET) return forget(&api, p.words[1]);
    q.cancel = verb == CANCEL;
    if (verb == SET) q.set = p.words[1];
    if (verb == REMOVE || verb == REPLACE) q.remove = p.words[1];
    if (verb == ADD || verb == REPLACE) q.add = p.words[p.word_count - 1];
    return change_run(&q, &s);
}
