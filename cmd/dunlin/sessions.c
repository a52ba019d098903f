/* cmd/dunlin/sessions.c: lists or removes the sessions of MQTT clients, page by page. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"
#include "base/text.h"
#include "cmd/dunlin/server_api.h"
#include "cmd/dunlin/table.h"
#include "cmd/dunlin/usage.h"
#include "transport/codec/json_obj.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#define ANY_AGE UINT64_MAX

enum { PAGE_MAX = 1000 };

struct sessions_tool {
    struct args_server server;
    const char *user, *client;
    uint64_t count, count_max, offline_s;
    bool dry_run;
};

static void print_and_clear(struct dun_buf *text)
{
    if (text->len != 0) (void)fwrite(text->data, 1, text->len, stdout); /* main() checks stdout */
    dun_buf_deinit(text);
}

static void print_json(struct dun_slice object)
{
    struct dun_buf line = {0};
    table_safe_text(&line, object);
    dun_buf_byte(&line, '\n');
    print_and_clear(&line);
}

static struct json_obj begin_request(const struct sessions_tool *t, struct dun_buf *b)
{
    b->len = 0;
    struct json_obj o = json_obj_begin(b);
    if (t->user != NULL) json_obj_str(&o, "user", t->user);
    if (t->client != NULL) json_obj_str(&o, "client_id", t->client);
    if (t->offline_s != ANY_AGE) json_obj_u64_always(&o, "offline_s", t->offline_s);
    return o;
}

/* ---- list ---- */

static void add_duration(struct table *t, struct dun_slice session, const char *name)
{
    char text[DURATION_SIZE];
    bool known = field(session, name).len != 0;
    table_add(t, dun_slice_str(known ? table_duration(field_u64(session, name), text) : ""));
}

static void add_session(struct table *t, struct dun_slice session)
{
    table_add(t, field_text(session, "user"));
    table_add(t, field_text(session, "client_id"));
    table_add(t, field_text(session, "node"));
    add_duration(t, session, "offline_s");
    add_duration(t, session, "expiry_s");
    table_addf(t, "%s", field_is_true(session, "will") ? "yes" : "no");
    table_add_names(t, field_items(session, "filters"), field_number(session, "num_filters"));
}

static void add_departure(struct table *t, struct dun_slice session)
{
    char text[sizeof "2000-01-01T00:00:00Z"];
    struct tm utc;
    time_t at = (time_t)(field_u64(session, "left_ms") / 1000);
    bool known = at != 0 && gmtime_r(&at, &utc) != NULL &&
                 strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &utc) != 0;
    table_add(t, dun_slice_str(known ? text : ""));
    table_add(t, field_text(session, "left_reason"));
}

#define COLUMNS "USER CLIENT_ID PEER OFFLINE EXPIRY WILL FILTERS"

/* @sessions is a JSON array. New columns go last, because scripts count them. */
static void print_table(struct dun_slice sessions, bool with_lag, bool with_departure)
{
    struct dun_buf text = {0};
    struct json_iter it;
    if (json_array(sessions, &it) != DUN_OK) return;
    struct table table = table_begin(with_departure ? COLUMNS " OWED BEHIND LEFT REASON"
                                     : with_lag     ? COLUMNS " OWED BEHIND"
                                                    : COLUMNS);
    for (struct json_member m; json_next_item(&it, &m);) {
        add_session(&table, m.value);
        if (!with_lag && !with_departure) continue;
        table_add(&table, field(m.value, "owed"));
        add_duration(&table, m.value, "behind_s");
        if (with_departure) add_departure(&table, m.value);
    }
    table_end(&table, &text);
    print_and_clear(&text);
}

static int list_sessions(struct sessions_tool *t)
{
    struct dun_buf body = {0}, result = {0}, all = {0};
    struct json_arr rows = json_arr_begin(&all);
    bool any_lags = false, any_left = false, any_clean = false;
    struct dun_slice cursor = {0};
    int status;
    do {
        uint64_t left = t->count_max - t->count;
        struct json_obj o = begin_request(t, &body);
        json_obj_u64(&o, "limit", left < PAGE_MAX ? left : PAGE_MAX);
        json_obj_raw(&o, "cursor", cursor);
        json_obj_end(&o);
        struct server_api_call call = {
            .command = "sessions", .method = "sessions", .body = dun_buf_view(&body)};
        status = server_api_call(&t->server, &call, &result);
        if (status != EXIT_FINE) break;
        struct json_iter it = field_items(dun_buf_view(&result), "sessions");
        for (struct json_member m; json_next_item(&it, &m); t->count++) {
            if (t->server.json) {
                print_json(m.value);
                continue;
            }
            json_arr_next(&rows);
            dun_buf_slice(&all, m.value);
            any_lags |= field_u64(m.value, "owed") != 0;
            any_left |= field_u64(m.value, "left_ms") != 0;
            any_clean |= field_u64(m.value, "expiry_s") == 0;
        }
        cursor = field(dun_buf_view(&result), "cursor");
    } while (cursor.len != 0 && t->count < t->count_max && !ferror(stdout));
    json_arr_end(&rows);
    if (!t->server.json && (status == EXIT_FINE || t->count != 0))
        print_table(dun_buf_view(&all), any_lags, any_left && t->client != NULL);
    char word[DUN_SHELL_WORD_SIZE];
    if (any_clean && t->client != NULL)
        (void)args_fail(status,
                        "sessions: for the filters of a clean session, run dunlin "
                        "connections --client-id %s%s%s",
                        dun_text_shell_word(t->client, "ID", word), args_server_options(),
                        args_key_options());
    dun_buf_deinit(&all);
    dun_buf_deinit(&body);
    dun_buf_deinit(&result);
    return status;
}

static int show_usage(const struct sessions_tool *t)
{
    struct dun_buf result = {0};
    if (t->user != NULL || t->client != NULL || t->offline_s != ANY_AGE || t->count_max != 0 ||
        t->dry_run)
        return args_fail(EXIT_USAGE, "sessions: usage takes no options that select sessions");
    struct server_api_call call = {
        .command = "sessions", .method = "sessions_usage", .body = dun_slice_str("{}")};
    int status = server_api_call(&t->server, &call, &result);
    if (status == EXIT_FINE && t->server.json) {
        print_json(dun_buf_view(&result));
    } else if (status == EXIT_FINE) {
        usage_print_backlogs(dun_buf_view(&result));
        usage_print_users(dun_buf_view(&result));
    }
    dun_buf_deinit(&result);
    return status;
}

/* ---- remove ---- */

static int remove_session(const struct sessions_tool *t)
{
    struct dun_buf body = {0}, result = {0};
    struct json_obj o = begin_request(t, &body);
    json_obj_end(&o);
    struct server_api_call call = {.command = "sessions",
                                   .method = "sessions_remove",
                                   .body = dun_buf_view(&body),
                                   .changes = true};
    int status = server_api_call(&t->server, &call, &result);
    if (status == EXIT_FINE) {
        if (t->server.json)
            print_json(dun_buf_view(&result));
        else if (field_is_true(dun_buf_view(&result), "removed"))
            (void)puts("removed the session");
        else if (t->user != NULL)
            (void)puts("this user has no session with this client id");
        else
            (void)puts("no anonymous client has this id; for a user's session, add --user");
    }
    dun_buf_deinit(&body);
    dun_buf_deinit(&result);
    return status;
}

static int prune_sessions(struct sessions_tool *t)
{
    struct dun_buf body = {0}, result = {0};
    struct dun_slice cursor = {0};
    int status;
    do {
        struct json_obj o = begin_request(t, &body);
        json_obj_bool(&o, "dry_run", t->dry_run);
        json_obj_raw(&o, "cursor", cursor);
        json_obj_end(&o);
        struct server_api_call call = {.command = "sessions",
                                       .method = "sessions_prune",
                                       .body = dun_buf_view(&body),
                                       .changes = !t->dry_run};
        status = server_api_call(&t->server, &call, &result);
        if (status != EXIT_FINE) break;
        t->count += field_u64(dun_buf_view(&result), "num_sessions");
        cursor = field(dun_buf_view(&result), "cursor");
    } while (cursor.len != 0);
    if (status == EXIT_FINE && t->server.json)
        printf("{\"num_sessions\":%" PRIu64 "}\n", t->count);
    else if (status == EXIT_FINE)
        printf("%s %" PRIu64 " session%s\n", t->dry_run ? "would remove" : "removed", t->count,
               t->count == 1 ? "" : "s");
    else if (t->count != 0 && !t->dry_run)
        (void)args_fail(status, "sessions: removed %" PRIu64 " so far; repeat the command",
                        t->count);
    dun_buf_deinit(&body);
    dun_buf_deinit(&result);
    return status;
}

/* Returns NULL if the options fit the action. */
static const char *find_misuse(const struct sessions_tool *t, bool removes)
{
    bool by_age = t->offline_s != ANY_AGE;
    if (t->dry_run && !(removes && by_age)) return "--dry-run is only for remove --offline-for";
    if (!removes) return NULL;
    if (t->count_max != 0) return "remove takes no --count";
    if (by_age ? t->user == NULL || t->client != NULL : t->client == NULL)
        return "remove needs --client, or else both --user and --offline-for";
    return NULL;
}

int dunlin_sessions(int argc, char **argv)
{
    struct sessions_tool t = {.server = ARGS_SERVER_DEFAULT, .offline_s = ANY_AGE};
    const struct args_opt opts[] = {
        ARGS_SERVER_OPTS(t.server),
        ARGS_API_KEY_OPT(t.server),
        ARGS_UNUSED_TOKEN_OPT,
        {"user", OPT_TEXT, "USER", "the user; '' selects anonymous clients", &t.user, 0, 0},
        {"client", OPT_TEXT, "ID", "the MQTT client id", &t.client, 0, 0},
        {"offline-for", OPT_WHOLE_SECONDS, "TIME",
         "only sessions that have been offline at least so long", &t.offline_s, 0, UINT32_MAX},
        {"dry-run", OPT_FLAG, NULL, "with remove --offline-for: only count the sessions",
         &t.dry_run, 0, 0},
        {"count", OPT_NUMBER, "N", "list at most N sessions", &t.count_max, 1, UINT64_MAX / 2}};
    const struct args args = {
        .usage = "sessions list|usage|remove [OPTION]...",
        .summary = "Lists or removes the sessions of MQTT clients.\n"
                   "list needs a voter as its server. With --json it prints one object a line.\n"
                   "usage shows a voter's largest backlogs, and the largest users of its state.\n"
                   "remove needs --client, and --user unless the client is anonymous. It closes\n"
                   "the session's connection, publishes its will, and drops its subscriptions.\n"
                   "With --user and --offline-for instead, it removes that user's absent sessions.",
        .more = "EXPIRY is for how long a session may be OFFLINE. A clean session has none; for\n"
                "its filters, see dunlin connections --client-id ID. If messages wait, OWED\n"
                "counts them, and BEHIND is the age of the oldest. With --client, LEFT and REASON\n"
                "say when and why its last connection ended. A removal is safe to repeat.\n\n"
                "  dunlin sessions list --client kitchen\n"
                "  dunlin sessions list --user sensors\n"
                "  dunlin sessions remove --user sensors --client kitchen\n"
                "  dunlin sessions remove --user sensors --offline-for 24h --dry-run",
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
        .words_min = 1,
        .words_max = 1};
    struct args_parsed p;
    int status = EXIT_USAGE;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    if (strcmp(p.words[0], "usage") == 0) return show_usage(&t);
    bool removes = strcmp(p.words[0], "remove") == 0;
    if (!removes && strcmp(p.words[0], "list") != 0)
        return args_fail(EXIT_USAGE, "sessions: \"%s\" is not list, usage or remove", p.words[0]);
    const char *misuse = find_misuse(&t, removes);
    if (misuse != NULL) return args_fail(EXIT_USAGE, "sessions: %s", misuse);
    bool is_anonymous = t.user != NULL && t.user[0] == '\0';
    if ((!is_anonymous && !server_api_check("sessions", "--user", t.user, UINT16_MAX)) ||
        !server_api_check("sessions", "--client", t.client, UINT16_MAX))
        return EXIT_USAGE;
    if (t.count_max == 0) t.count_max = UINT64_MAX;
    if (!removes) return list_sessions(&t);
    return t.client != NULL ? remove_session(&t) : prune_sessions(&t);
}
