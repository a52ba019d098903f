/* cmd/dunlin/pub.c: publish through whichever server answers.
 * The idempotency key is made once, before the first attempt, so however many
 * servers are asked, the message counts once. With --lines, line N has the key
 * KEY.N, so the same input can be given again after a failure, from the line that
 * failed. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"
#include "base/limits.h"
#include "base/text.h"
#include "cmd/dunlin/server_api.h"
#include "store/pattern.h"
#include "transport/codec/centrifuge/cmd_codes.h"
#include "transport/codec/utf8.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { INPUT_MAX = 4 * DUN_PAYLOAD_MAX /* with line breaks, which are not sent */ };

struct pub_tool {
    struct args_server s;
    struct server_api api;
    struct client_places places; /* with --lines: what earlier lines learned */
    const char *channel;
    const char *key;
    const char *retain; /* "true" or "false"; NULL: the namespace decides */
    bool text, lines;
    uint64_t from_line, max_ms;
};

/* The data as JSON in @b. */
static int take_data(struct dun_slice raw, bool text, struct dun_buf *b)
{
    char place[JSON_PLACE_MAX];
    if (!utf8_valid(raw)) return args_fail(EXIT_USAGE, "pub: DATA is not UTF-8");
    if (text) {
        json_write_string(b, raw);
    } else if (json_error_place(raw, place)) {
        return args_fail(EXIT_USAGE,
                         "pub: DATA is not valid JSON: %.*s\n"
                         "        (%s) To send it as a text, add --text.",
                         (int)(raw.len < 60 ? raw.len : 60), (const char *)raw.data, place);
    } else {
        json_strip_newlines(b, raw);
    }
    if (b->len > DUN_PAYLOAD_MAX)
        return args_fail(EXIT_USAGE, "pub: DATA has %zu bytes, at most %d are allowed", b->len,
                         DUN_PAYLOAD_MAX);
    return EXIT_FINE;
}

static struct dun_slice member_text(struct dun_slice object, const char *name)
{
    struct json_member m;
    return json_find(object, name, &m) ? m.value : dun_slice_str("null");
}

/* Ends the line that --json prints, prints it, and frees its buffer. */
static void print_attempts(struct json_obj *o, const struct client_http_result *r, const char *key)
{
    json_obj_str(o, "idempotency_key", key);
    json_obj_str(o, "server", r->url);
    json_obj_str(o, "address", r->address);
    json_obj_u64_always(o, "attempts", r->attempts);
    print_json_line(o);
}

/* Whether every server would refuse it alike, so that trying others is no advice. @error: JSON. */
static bool is_about_the_message(struct dun_slice error)
{
    if (json_check_type(error, JSON_OBJECT) != DUN_OK) return false;
    uint64_t code = field_u64(error, "code");
    return code == CMD_ERR_UNKNOWN_CHANNEL || code == CMD_ERR_PERMISSION_DENIED ||
           code == CMD_ERR_BAD_REQUEST || code == CMD_ERR_NOT_AVAILABLE ||
           code == CMD_ERR_LIMIT_EXCEEDED;
}

/* No server confirmed the publish: reports whether it may have taken effect. @error: JSON. */
static int not_confirmed(const struct server_api *a, const char *key, int status,
                         struct dun_slice error)
{
    const struct client_http_result *r = &a->http;
    if (a->s->json) {
        struct dun_buf line = {0};
        struct json_obj o = json_obj_begin(&line);
        json_obj_str(&o, "outcome", status == EXIT_UNKNOWN ? "unknown" : "refused");
        json_obj_key(&o, "error");
        dun_buf_slice(&line, error);
        print_attempts(&o, r, key);
    }
    char word[DUN_SHELL_WORD_SIZE];
    if (status == EXIT_UNKNOWN)
        return args_fail(
            EXIT_UNKNOWN,
            "pub: outcome unknown: the message may have been published, or may still be; the last "
            "word was\n        %.*s\n"
            "        To repeat it without publishing it twice: --key %s",
            (int)error.len, (const char *)error.data, dun_text_shell_word(key, "KEY", word));
    if (is_about_the_message(error)) {
        struct dun_slice message = field_text(error, "message");
        struct dun_slice detail = dun_slice_str(a->detail);
        static const char said[] = "refused, not published: ";
        if (dun_slice_starts(detail, said))
            detail = dun_slice(detail.data + strlen(said), detail.len - strlen(said));
        return args_fail(status, "pub: not published: %.*s%s%.*s", (int)message.len,
                         (const char *)message.data, detail.len > 0 ? ": " : "", (int)detail.len,
                         (const char *)detail.data);
    }
    bool reached = r->address[0] != '\0'; /* else the error names all that were tried */
    return args_fail(status,
                     "pub: not published: %.*s\n        %s%s%sHow are the servers? "
                     "dunlin status%s\n        Others: --server URL,URL",
                     (int)error.len, (const char *)error.data, reached ? "Asked last: " : "",
                     reached ? r->url : "", reached ? ". " : "", args_server_options());
}

static int report_failure(const struct server_api *a, const char *key, int status)
{
    struct dun_buf text = {0};
    if (a->http.status == 401 && status == EXIT_REFUSED && !a->s->json)
        return args_fail(status, "pub: %s", a->why);
    /* With 502 to 504, a proxy speaks for a peer. */
    bool is_no_peer = a->http.e == DUN_OK && a->reply.len == 0 && a->http.status < 502;
    if (is_no_peer && status == EXIT_REFUSED && !a->s->json)
        return args_fail(status,
                         "pub: not published: %s answers HTTP %d; is it a peer's client port?%s",
                         a->http.url, a->http.status,
                         a->http.status == 400 ? " If that has TLS, write https://" : "");
    if (a->http.e != DUN_OK)
        json_write_string(&text, dun_slice_str(a->http.why));
    else if (a->reply.len == 0) /* a proxy's page */
        dun_buf_printf(&text, "\"HTTP status %d\"", a->http.status);
    else
        dun_buf_slice(&text, a->error.len > 0 ? a->error : a->reply);
    status = not_confirmed(a, key, status, dun_buf_view(&text));
    dun_buf_deinit(&text);
    return status;
}

static int report_position(const struct server_api *a, const char *key)
{
    struct dun_slice seq = member_text(a->result, "offset"),
                     epoch = member_text(a->result, "epoch");
    if (a->s->json) {
        struct dun_buf line = {0};
        struct json_obj o = json_obj_begin(&line);
        json_obj_raw(&o, "epoch", epoch);
        json_obj_raw(&o, "seq", seq);
        print_attempts(&o, &a->http, key);
    } else {
        if (epoch.data[0] == '"')
            epoch = dun_slice(epoch.data + 1, epoch.len - 2); /* for --since */
        printf("seq=%.*s epoch=%.*s\n", (int)seq.len, (const char *)seq.data, (int)epoch.len,
               (const char *)epoch.data);
    }
    return EXIT_FINE;
}

static int publish(struct pub_tool *t, struct dun_slice raw, const char *key)
{
    struct dun_buf data = {0}, body = {0};
    int status = take_data(raw, t->text, &data);
    if (status == EXIT_FINE) {
        client_publish_body(&body, dun_slice_str(t->channel), dun_buf_view(&data), key);
        if (t->retain != NULL) {
            body.len--; /* reopens the object */
            dun_buf_printf(&body, ",\"retain\":%s}", t->retain);
        }
        const struct server_api_call call = {.method = "publish",
                                             .body = dun_buf_view(&body),
                                             .changes = true,
                                             .max_ms = (uint32_t)t->max_ms,
                                             .cuts_attempt = true};
        status = server_api_send(&t->api, &call);
        status = status == EXIT_FINE ? report_position(&t->api, key)
                                     : report_failure(&t->api, key, status);
    }
    dun_buf_deinit(&data);
    dun_buf_deinit(&body);
    return status;
}

/* ---- standard input ---- */

/* Reads up to @end, which is dropped, or to the end of the input. false: no more input. */
static bool read_input(struct dun_buf *b, int end, int *status)
{
    int c;
    b->len = 0;
    while ((c = getc(stdin)) != EOF && c != end && b->len < INPUT_MAX)
        dun_buf_byte(b, (uint8_t)c);
    if (ferror(stdin)) *status = args_fail(EXIT_SYSTEM, "pub: cannot read standard input");
    if (b->len == INPUT_MAX && c != EOF && c != end)
        *status = args_fail(EXIT_USAGE, "pub: the input has more than %d bytes%s", INPUT_MAX,
                            end == '\n' ? " in a line" : "; to send it by lines, add --lines");
    return *status == EXIT_FINE && (c != EOF || b->len > 0);
}

static int publish_input(struct pub_tool *t)
{
    struct dun_buf b = {0};
    int status = EXIT_FINE;
    (void)read_input(&b, EOF, &status);
    if (t->text && b.len > 0 && b.data[b.len - 1] == '\n') b.len--; /* as $(...) does */
    if (status == EXIT_FINE) status = publish(t, dun_buf_view(&b), t->key);
    dun_buf_deinit(&b);
    return status;
}

static bool is_blank(struct dun_slice line)
{
    for (size_t i = 0; i < line.len; i++)
        if (strchr(" \t\r", line.data[i]) == NULL) return false;
    return true;
}

static int publish_lines(struct pub_tool *t)
{
    struct dun_buf b = {0};
    char key[DUN_KEY_MAX + 1];
    int status = EXIT_FINE;
    uint64_t n = 0;
    while (status == EXIT_FINE && read_input(&b, '\n', &status)) {
        if (++n < t->from_line) continue;
        if (!t->text && is_blank(dun_buf_view(&b))) continue;
        (void)snprintf(key, sizeof key, "%s.%" PRIu64, t->key, n);
        status = publish(t, dun_buf_view(&b), key);
        (void)fflush(stdout); /* the input may last for days; main() reports a full disk */
    }
    dun_buf_deinit(&b);
    if (status == EXIT_FINE) return EXIT_FINE;
    char word[DUN_SHELL_WORD_SIZE];
    return args_fail(status,
                     "pub: stopped at line %" PRIu64
                     "; the lines before it are published. To go on, "
                     "give the same\n        input again with --from-line %" PRIu64
                     " --key %s. Within five minutes,\n        while the peers remember the key, "
                     "that line is not published twice",
                     n, n, dun_text_shell_word(t->key, "KEY", word));
}

/* ---- options ---- */

static int check_options(const struct pub_tool *t, const struct args_parsed *p)
{
    size_t key_max = t->lines ? DUN_KEY_MAX - 21 : DUN_KEY_MAX; /* ".N" */
    if (t->lines == (p->word_count == 2))
        return args_fail(EXIT_USAGE, t->lines
                                         ? "pub: with --lines the data come from standard input"
                                         : "pub: DATA is missing; give it, or - to read it from "
                                           "standard input, or --lines");
    if (t->from_line != 0 && !t->lines)
        return args_fail(EXIT_USAGE, "pub: --from-line needs --lines");
    if (t->retain != NULL && strcmp(t->retain, "true") != 0 && strcmp(t->retain, "false") != 0)
        return args_fail(EXIT_USAGE, "pub: --retain \"%.60s\" must be true or false", t->retain);
    if (t->retain != NULL && !pattern_in_tree(dun_slice_str(t->channel)))
        return args_fail(EXIT_USAGE, "pub: --retain needs a channel in a tree, as in @NAME:a/b");
    if (t->channel[0] == '\0' || strlen(t->channel) > DUN_CHANNEL_MAX ||
        !utf8_valid(dun_slice_str(t->channel)))
        return args_fail(EXIT_USAGE, "pub: the channel \"%.60s\" must have 1 to %d bytes of UTF-8",
                         t->channel, DUN_CHANNEL_MAX);
    if (t->key[0] == '\0' || strlen(t->key) > key_max || !utf8_valid(dun_slice_str(t->key)))
        return args_fail(EXIT_USAGE, "pub: --key \"%.60s\" must have 1 to %zu bytes of UTF-8",
                         t->key, key_max);
    return EXIT_FINE;
}

int dunlin_pub(int argc, char **argv)
{
    char key[CLIENT_KEY_LEN + 1];
    client_publish_key(key);
    struct pub_tool t = {.s = ARGS_SERVER_DEFAULT, .key = key, .max_ms = 10000};
    const struct args_opt opts[] = {
        ARGS_SERVER_OPTS(t.s),
        ARGS_API_KEY_OPT(t.s),
        ARGS_UNUSED_TOKEN_OPT,
        {"text", OPT_FLAG, NULL, "DATA is plain text, not JSON", &t.text, 0, 0},
        {"lines", OPT_FLAG, NULL, "publish each line of standard input", &t.lines, 0, 0},
        {"from-line", OPT_NUMBER, "N", "with --lines: go on at line N", &t.from_line, 1,
         UINT64_MAX / 2},
        {"retain", OPT_TEXT, "BOOL", "true or false: keep it as the last value (in a tree)",
         &t.retain, 0, 0},
        {"key", OPT_TEXT, "KEY", "idempotency key (a random one)", &t.key, 0, 0},
        {"timeout", OPT_MS, "TIME", "give up after that long (10s)", &t.max_ms, 1, 3600 * 1000},
    };
    const struct args args = {
        .usage = "pub CHANNEL DATA|-|--lines [OPTION]...",
        .summary =
            "Publishes DATA, a JSON value, and prints its position in the channel. If a\n"
            "server does not answer, the next one is asked; the message still counts once.\n"
            "With - DATA is all of standard input. With --lines each of its lines is a message,\n"
            "published when the one before it is safe. The first failure ends the command.\n\n"
            "Exit status 1 or 69: it is not published, and will not be. 75: the outcome is\n"
            "unknown; repeat it with the --key that is printed, and it still counts once.",
        .more =
            "After status 75, repeat the command within five minutes. With --lines, supply the\n"
            "same input again, and add the printed --from-line too.\n"
            "--retain overrides the namespace's last_value.\n\n"
            "  dunlin pub news '{\"text\":\"hello\"}'\n"
            "  dunlin pub news --lines --text < headlines.txt",
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
        .words_min = 1,
        .words_max = 2,
    };
    struct args_parsed p;
    int status;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    t.channel = p.words[0];
    status = check_options(&t, &p);
    if (status == EXIT_FINE) status = server_api_init(&t.api, "pub", &t.s);
    if (status != EXIT_FINE) return status;
    client_places_init(&t.places, &t.api.servers);
    t.api.places = &t.places;
    if (t.lines)
        status = publish_lines(&t);
    else if (strcmp(p.words[1], "-") == 0)
        status = publish_input(&t);
    else
        status = publish(&t, dun_slice_str(p.words[1]), t.key);
    server_api_deinit(&t.api);
    return status;
}
