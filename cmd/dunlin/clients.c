/* cmd/dunlin/clients.c: the commands about connected clients: channels, presence, connections and
 * disconnect. Each is one call of the server API, which asks all peers. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"
#include "base/limits.h"
#include "base/text.h"
#include "cmd/dunlin/server_api.h"
#include "cmd/dunlin/table.h"
#include "transport/codec/json_obj.h"

#include <stdio.h>

enum { CLOSE_CODE_MIN = 3000, CLOSE_CODE_MAX = 4999 };

#define API_OPTS(s) ARGS_SERVER_OPTS(s), ARGS_API_KEY_OPT(s), ARGS_UNUSED_TOKEN_OPT
#define JSON_NOTE "With --json it prints the result of the HTTP API."

static const char exit_help[] =
    "Exit status: 0 success; 1 refused; 69 no server answered; 75 a peer did not reply, so\n"
    "the result may be incomplete.";

typedef void (*format_fn)(struct dun_slice result, struct dun_buf *out);

/* Ends and frees the @request. */
static int send_request(const struct args_server *s, struct server_api_call call,
                        struct json_obj *request, struct dun_buf *result)
{
    json_obj_end(request);
    call.body = dun_buf_view(request->b);
    int status = server_api_call(s, &call, result);
    dun_buf_deinit(request->b);
    return status;
}

static int print_result(const struct args_server *s, const char *command, struct dun_slice result,
                        format_fn format)
{
    struct dun_buf out = {0};
    if (s->json) {
        table_safe_text(&out, result);
        dun_buf_byte(&out, '\n');
    } else {
        format(result, &out);
    }
    (void)fwrite(out.data, 1, out.len, stdout); /* main() checks the stream */
    dun_buf_deinit(&out);
    return server_api_partial(command, result) ? EXIT_UNKNOWN : EXIT_FINE;
}

/* Ends and frees the @request, and prints the result. */
static int run(const struct args_server *s, struct server_api_call call, struct json_obj *request,
               format_fn format)
{
    struct dun_buf result = {0};
    int status = send_request(s, call, request, &result);
    if (status == EXIT_FINE) status = print_result(s, call.command, dun_buf_view(&result), format);
    dun_buf_deinit(&result);
    return status;
}

static void write_given(struct json_obj *o, const char *name, const char *text)
{
    if (text != NULL) json_obj_str(o, name, text);
}

/* ---- channels ---- */

static void format_channels(struct dun_slice result, struct dun_buf *out)
{
    struct table t = table_begin("CHANNEL CLIENTS");
    struct json_iter it = field_members(result, "channels");
    for (struct json_member m; json_next_member(&it, &m);) {
        table_add(&t, m.key);
        table_add(&t, field(m.value, "num_clients"));
    }
    table_end(&t, out);
}

int dunlin_channels(int argc, char **argv)
{
    struct args_server s = ARGS_SERVER_DEFAULT;
    const struct args_opt opts[] = {API_OPTS(s)};
    const struct args args = {
        .usage = "channels [PATTERN] [OPTION]...",
        .summary =
            "Lists the channels that have subscribers at any peer. In PATTERN, * matches any\n"
            "text. " JSON_NOTE,
        .more = exit_help,
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
        .words_max = 1};
    struct args_parsed p;
    struct dun_buf body = {0};
    int status = EXIT_USAGE;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    const char *pattern = p.word_count > 0 ? p.words[0] : NULL;
    if (!server_api_check("channels", "PATTERN", pattern, DUN_CHANNEL_MAX)) return EXIT_USAGE;
    struct json_obj request = json_obj_begin(&body);
    write_given(&request, "pattern", pattern);
    struct server_api_call call = {.command = "channels", .method = "channels"};
    return run(&s, call, &request, format_channels);
}

/* ---- presence ---- */

static void format_presence(struct dun_slice result, struct dun_buf *out)
{
    struct table t = table_begin("CLIENT USER CONN_INFO CHAN_INFO");
    struct json_iter it = field_members(result, "presence");
    for (struct json_member m; json_next_member(&it, &m);) {
        table_add(&t, m.key);
        table_add(&t, field_text(m.value, "user"));
        table_add(&t, field(m.value, "conn_info"));
        table_add(&t, field(m.value, "chan_info"));
    }
    table_end(&t, out);
}

static void format_stats(struct dun_slice result, struct dun_buf *out)
{
    struct table t = table_begin("CLIENTS USERS");
    table_addf(&t, "%.0f", field_number(result, "num_clients"));
    table_addf(&t, "%.0f", field_number(result, "num_users"));
    table_end(&t, out);
}

int dunlin_presence(int argc, char **argv)
{
    struct args_server s = ARGS_SERVER_DEFAULT;
    bool stats = false;
    const struct args_opt opts[] = {
        API_OPTS(s), {"stats", OPT_FLAG, NULL, "only count the clients and users", &stats, 0, 0}};
    const struct args args = {
        .usage = "presence CHANNEL [OPTION]...",
        .summary = "Lists the clients in a channel whose namespace has presence.\n" JSON_NOTE,
        .more = exit_help,
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
        .words_min = 1,
        .words_max = 1};
    struct args_parsed p;
    struct dun_buf body = {0};
    int status = EXIT_USAGE;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    if (!server_api_check("presence", "CHANNEL", p.words[0], DUN_CHANNEL_MAX)) return EXIT_USAGE;
    struct json_obj request = json_obj_begin(&body);
    json_obj_str(&request, "channel", p.words[0]);
    struct server_api_call call = {.command = "presence",
                                   .method = stats ? "presence_stats" : "presence"};
    return run(&s, call, &request, stats ? format_stats : format_presence);
}

/* ---- connections ---- */

static bool has_mqtt_client(struct dun_slice result)
{
    struct json_iter it = field_members(result, "connections");
    for (struct json_member m; json_next_member(&it, &m);)
        if (field(field(m.value, "state"), "client_id").len != 0) return true;
    return false;
}

static void format_connections(struct dun_slice result, struct dun_buf *out)
{
    bool has_ids = has_mqtt_client(result);
    struct table t = table_begin(has_ids ? "CLIENT USER PEER ADDRESS CLIENT_ID CHANNELS"
                                         : "CLIENT USER PEER ADDRESS CHANNELS");
    struct json_iter it = field_members(result, "connections");
    for (struct json_member m; json_next_member(&it, &m);) {
        struct dun_slice state = field(m.value, "state");
        table_add(&t, m.key);
        table_add(&t, field_text(m.value, "user"));
        table_add(&t, field_text(state, "node"));
        table_add(&t, field_text(state, "address"));
        if (has_ids) table_add(&t, field_text(state, "client_id"));
        table_add_names(&t, field_items(state, "channels"), field_number(state, "num_channels"));
    }
    table_end(&t, out);
}

static int print_device(const struct args_server *s, struct dun_slice result, const char *client_id)
{
    struct json_iter it = field_members(result, "connections");
    struct json_member first;
    int status = print_result(s, "connections", result, format_connections);
    char word[DUN_SHELL_WORD_SIZE];
    if (!json_next_member(&it, &first) && !s->json)
        (void)args_fail(status,
                        "connections: found none; dunlin sessions list --client %s%s%s also "
                        "finds an absent device",
                        dun_text_shell_word(client_id, "ID", word), args_server_options(),
                        args_key_options());
    return status;
}

int dunlin_connections(int argc, char **argv)
{
    struct args_server s = ARGS_SERVER_DEFAULT;
    const char *user = NULL;
    const char *channel = NULL;
    const char *client_id = NULL;
    const struct args_opt opts[] = {
        API_OPTS(s),
        {"user", OPT_TEXT, "USER", "only those of this user", &user, 0, 0},
        {"channel", OPT_TEXT, "CHANNEL", "only its subscribers", &channel, 0, 0},
        {"client-id", OPT_TEXT, "ID", "only MQTT clients with this client id", &client_id, 0, 0}};
    const struct args args = {.usage = "connections [OPTION]...",
                              .summary = "Lists the connected clients of all peers.\n" JSON_NOTE,
                              .more = exit_help,
                              .opts = opts,
                              .opt_count = DUN_COUNT(opts)};
    struct args_parsed p;
    struct dun_buf body = {0};
    int status = EXIT_USAGE;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    if (!server_api_check("connections", "--user", user, DUN_TOKEN_MAX) ||
        !server_api_check("connections", "--channel", channel, DUN_CHANNEL_MAX) ||
        !server_api_check("connections", "--client-id", client_id, UINT16_MAX))
        return EXIT_USAGE;
    struct json_obj request = json_obj_begin(&body);
    write_given(&request, "user", user);
    write_given(&request, "channel", channel);
    write_given(&request, "client_id", client_id);
    struct server_api_call call = {.command = "connections", .method = "connections"};
    if (client_id == NULL) return run(&s, call, &request, format_connections);
    struct dun_buf result = {0};
    status = send_request(&s, call, &request, &result);
    if (status == EXIT_FINE) status = print_device(&s, dun_buf_view(&result), client_id);
    dun_buf_deinit(&result);
    return status;
}

/* ---- disconnect ---- */

static void format_disconnected(struct dun_slice result, struct dun_buf *out)
{
    double count = field_number(result, "num_clients");
    dun_buf_printf(out, "disconnected %.0f client%s\n", count, count == 1 ? "" : "s");
}

int dunlin_disconnect(int argc, char **argv)
{
    struct args_server s = ARGS_SERVER_DEFAULT;
    const char *user = NULL;
    const char *client = NULL;
    const char *reason = NULL;
    uint64_t code = 0;
    const struct args_opt opts[] = {
        API_OPTS(s),
        {"user", OPT_TEXT, "USER", "all connections of this user", &user, 0, 0},
        {"client", OPT_TEXT, "ID", "one connection; dunlin connections lists them", &client, 0, 0},
        {"code", OPT_NUMBER, "N", "the close code (3503)", &code, CLOSE_CODE_MIN, CLOSE_CODE_MAX},
        {"reason", OPT_TEXT, "TEXT", "the reason that the client gets; needs --code", &reason, 0,
         0}};
    const struct args args = {
        .usage = "disconnect --user USER | --client ID [OPTION]...",
        .summary =
            "Ends connections, at whichever peer they are. SDKs reconnect by themselves only\n"
            "after the codes 3000 to 3499 and 4000 to 4499. A valid token still lets a client\n"
            "in again. " JSON_NOTE,
        .more = exit_help,
        .opts = opts,
        .opt_count = DUN_COUNT(opts)};
    struct args_parsed p;
    struct dun_buf body = {0};
    int status = EXIT_USAGE;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    if (user == NULL && client == NULL)
        return args_fail(EXIT_USAGE, "disconnect: say whom: --user USER or --client ID");
    if (reason != NULL && code == 0)
        return args_fail(EXIT_USAGE, "disconnect: --reason needs a --code");
    if (!server_api_check("disconnect", "--user", user, DUN_TOKEN_MAX) ||
        !server_api_check("disconnect", "--client", client, DUN_TOKEN_MAX) ||
        !server_api_check("disconnect", "--reason", reason, DUN_TOKEN_MAX))
        return EXIT_USAGE;
    if (client != NULL && strlen(client) != strlen("00000000-0000-0000-0000-000000000000"))
        (void)args_fail(EXIT_FINE, "disconnect: --client takes a connection's UUID, not an MQTT "
                                   "client id; dunlin connections lists both");
    struct json_obj request = json_obj_begin(&body);
    write_given(&request, "user", user);
    write_given(&request, "client", client);
    if (code != 0) {
        struct json_obj how = json_obj_object(&request, "disconnect");
        json_obj_u64(&how, "code", code);
        write_given(&how, "reason", reason);
        json_obj_end(&how);
    }
    struct server_api_call call = {
        .command = "disconnect", .method = "disconnect", .changes = true};
    return run(&s, call, &request, format_disconnected);
}
