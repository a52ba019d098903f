/* cmd/dunlin/sub.c: print a channel's messages until told to stop.
 * Messages go to stdout, one line each; what happens to the connection goes to
 * stderr, so a pipe gets data only. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"
#include "cmd/dunlin/position.h"
#include "cmd/dunlin/table.h"
#include "store/pattern.h"
#include "transport/client/client.h"
#include "transport/codec/field.h"
#include "transport/codec/json_obj.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>

struct sub_tool {
    struct client *client;
    struct client_sub *sub;
    const char *channel, *sub_token;
    bool in_tree;
    bool is_pattern; /* outside trees: it is one if its namespace allows wildcards */
    bool in_round;   /* the subscription has no offset yet */
    bool json, quiet, destroyed, hinted, warned_of_name;
    uint64_t count_max, count; /* count_max 0 = no end */
    uint32_t postponed_code;   /* the last temporary error, so that its repeats are not printed */
    int status;
    uv_signal_t signals[2];
    struct dun_buf line;
};

static void stop(struct sub_tool *t, int status)
{
    if (t->destroyed) return;
    t->destroyed = true;
    t->status = status;
    client_destroy(t->client);
    for (size_t i = 0; i < DUN_COUNT(t->signals); i++)
        uv_close((uv_handle_t *)&t->signals[i], NULL);
}

static void on_signal(uv_signal_t *s, int number)
{
    (void)number;
    stop(s->data, EXIT_FINE);
}

static bool is_of_pattern(const struct sub_tool *t, const struct client_message *m)
{
    return t->is_pattern && field(m->tags, "channel").len > 0;
}

/* The tag @name as JSON. The server sets tags only in a tree and for a pattern; any others are the
 * publisher's. */
static struct dun_slice server_tag(const struct sub_tool *t, const struct client_message *m,
                                   const char *name)
{
    return t->in_tree || is_of_pattern(t, m) ? field(m->tags, name) : dun_slice("", 0);
}

/* Elsewhere than at the end of a round, a tag of this name is the publisher's. */
static bool tells_of_skipped(const struct sub_tool *t, const struct client_message *m)
{
    return t->in_round && m->seq != 0 && dun_slice_is(server_tag(t, m, "skipped"), "\"true\"");
}

static void write_json(struct sub_tool *t, const struct client_sub *sub,
                       const struct client_message *m)
{
    struct json_obj o = json_obj_begin(&t->line);
    if (is_of_pattern(t, m)) json_obj_raw(&o, "channel", server_tag(t, m, "channel"));
    json_obj_str(&o, is_of_pattern(t, m) ? "pattern" : "channel", t->channel);
    json_obj_str(&o, "epoch", sub->at.epoch);
    json_obj_u64_always(&o, "seq", m->seq);
    json_obj_u64_always(&o, "time", m->time_ms);
    json_obj_bool(&o, "recovered", m->recovered);
    json_obj_bool(&o, "retained", server_tag(t, m, "retained").len > 0);
    json_obj_bool(&o, "skipped", tells_of_skipped(t, m));
    json_obj_bool(&o, "deleted",
                  dun_slice_is(m->data, "null") &&
                      dun_slice_is(field(m->tags, "deleted"), "\"true\""));
    json_obj_raw(&o, "tags", m->tags);
    json_obj_key(&o, "data");
    json_strip_newlines(&t->line, m->data);
    json_obj_end(&o);
}

/* The channel's name keeps its JSON escapes, so that no name can begin another line. */
static void write_text(struct sub_tool *t, const struct client_message *m)
{
    struct dun_buf *b = &t->line;
    dun_buf_printf(b, "%" PRIu64 " ", m->seq);
    if (is_of_pattern(t, m)) {
        table_safe_text(b, field_string(m->tags, "channel"));
        dun_buf_byte(b, ' ');
    }
    if (dun_slice_is(server_tag(t, m, "encoding"), "\"base64\"") &&
        json_type_of(m->data) == JSON_STRING) {
        dun_buf_str(b, "base64:"); /* as dunlin history prints it */
        dun_buf_add(b, m->data.data + 1, m->data.len - 2);
    } else {
        json_strip_newlines(b, m->data);
    }
}

static void on_message(void *ctx, struct client_sub *sub, const struct client_message *m)
{
    struct sub_tool *t = ctx;
    struct dun_buf *b = &t->line;
    if (t->destroyed) return;
    b->len = 0;
    if (t->json)
        write_json(t, sub, m);
    else
        write_text(t, m);
    dun_buf_byte(b, '\n');
    size_t n = fwrite(b->data, 1, b->len, stdout);
    if (n != b->len || fflush(stdout) != 0) {
        stop(t, EXIT_FINE); /* main() tells a reader that left from a full disk */
        return;
    }
    if (tells_of_skipped(t, m))
        fprintf(stderr,
                "skipped in %s: some messages left the history while the last values came; "
                "the values are complete\n",
                t->channel);
    t->in_round &= m->seq == 0;
    if (++t->count == t->count_max) stop(t, EXIT_FINE);
}

/* The seq is 0 until the last values have come. In Kafka it is also 0 if the topic is empty, but then
 * so are the partitions' offsets, which follow the first '.' of the epoch. */
static bool awaits_values(const struct sub_tool *t, const struct client_sub *sub)
{
    const char *offsets = sub->at.epoch + strcspn(sub->at.epoch, ".");
    bool has_records = t->is_pattern && offsets[strspn(offsets, ".0")] != '\0';
    return (t->in_tree || has_records) && sub->has_position && sub->at.seq == 0;
}

/* The epoch of a Kafka pattern has a '.'. Without one, the peer has probably taken the pattern for a name. */
static void warn_of_plain_name(struct sub_tool *t, const struct client_sub *sub)
{
    if (!t->is_pattern || t->in_tree || t->warned_of_name || strchr(sub->at.epoch, '.') != NULL)
        return;
    t->warned_of_name = true;
    fputs("+ and # are wildcards only in a tree, or in a Kafka namespace with allow_wildcards\n",
          stderr);
}

static void on_subscribed(void *ctx, struct client_sub *sub, const struct client_subscribed *how)
{
    struct sub_tool *t = ctx;
    t->postponed_code = 0;
    t->in_round = sub->at.seq == 0;
    if (t->quiet) return;
    warn_of_plain_name(t, sub);
    if (awaits_values(t, sub)) {
        fprintf(stderr, "subscribed on %s; the last values come first\n", client_url(t->client));
    } else if (how->recovered && (t->in_tree || t->is_pattern)) {
        /* The reply does not hold the missed messages. */
        fprintf(stderr, "recovered at %s:%" PRIu64 " on %s\n", sub->at.epoch, sub->at.seq,
                client_url(t->client));
    } else if (how->recovered) {
        fprintf(stderr, "recovered %" PRIu64 " messages after %s:%" PRIu64 " from %s\n",
                how->recovered_count, sub->at.epoch, sub->at.seq, client_url(t->client));
    } else {
        fprintf(stderr, "subscribed at %s:%" PRIu64 " on %s\n",
                sub->at.epoch[0] != '\0' ? sub->at.epoch : "-", sub->at.seq, client_url(t->client));
    }
}

static void on_gap(void *ctx, struct client_sub *sub, const struct client_gap *g)
{
    static const char *const kinds[] = {
        [CLIENT_GAP_UNRECOVERED] = "not recovered",
        [CLIENT_GAP_SKIPPED] = "out of order: skipped",
        [CLIENT_GAP_REPEATED] = "out of order: repeated",
    };
    struct sub_tool *t = ctx;
    fprintf(stderr, "gap in %s (%s): ", t->channel, kinds[g->kind]);
    if (g->from <= g->to) {
        fprintf(stderr, "messages %" PRIu64 " to %" PRIu64, g->from, g->to);
    } else {
        fputs("an unknown number of messages", stderr);
    }
    fprintf(stderr, ", reason %.*s", (int)g->reason.len, (const char *)g->reason.data);
    if (awaits_values(t, sub))
        fputs("; the last values follow", stderr);
    else if (sub->has_position)
        fprintf(stderr, "; now at %s:%" PRIu64, sub->at.epoch, sub->at.seq);
    fputc('\n', stderr);
}

/* The server's own explanation follows the error's name. */
static bool is_explained(struct dun_slice reason)
{
    return reason.len != 0 && memchr(reason.data, ':', reason.len) != NULL;
}

static void on_postponed(void *ctx, struct client_sub *sub, uint32_t code, struct dun_slice reason)
{
    struct sub_tool *t = ctx;
    (void)sub;
    if (t->quiet || code == t->postponed_code) return;
    t->postponed_code = code;
    t->line.len = 0;
    table_safe_text(&t->line, reason);
    fprintf(stderr, "%s cannot serve %s yet: %u %.*s; trying again\n", client_url(t->client),
            t->channel, code, (int)t->line.len, (const char *)t->line.data);
    if (code == CMD_ERR_INTERNAL && !is_explained(reason))
        fprintf(
            stderr,
            "The peer may lack a majority, or the channel's Kafka topic may be missing or out of "
            "reach. dunlin status%s says which.\n",
            args_server_options());
}

static void on_unsubscribed(void *ctx, struct client_sub *sub, uint32_t code,
                            struct dun_slice reason)
{
    struct sub_tool *t = ctx;
    const char *hint = "";
    (void)sub;
    if (code == CMD_ERR_UNKNOWN_CHANNEL)
        hint = "; the channel's namespace, the part of its name before ':', must be among the "
               "server's `namespaces`";
    if (code == CMD_ERR_UNKNOWN_CHANNEL && t->channel[0] == '/')
        hint = "; in a name like /TOPIC/KEY, the topic must be among the server's `kafka.topics`";
    if (code == CMD_ERR_PERMISSION_DENIED)
        hint = "; the channel needs a --sub-token, or allow_subscribe_for_client in its namespace "
               "and a --token that names a user";
    if (is_explained(reason)) hint = "";
    t->status =
        args_fail(EXIT_REFUSED, "sub: %s ended the subscription: %u %.*s%s", client_url(t->client),
                  code, (int)reason.len, (const char *)reason.data, hint);
    stop(t, t->status);
}

static void on_retrying(void *ctx, uint64_t wait_ms, const char *text)
{
    struct sub_tool *t = ctx;
    if (t->quiet) return;
    fprintf(stderr, "%s; next attempt in %" PRIu64 " ms\n", text, wait_ms);
    if (t->hinted || client_url(t->client)[0] != '\0') return;
    t->hinted = true;
    fputs("Is a server running there? Start one with dunlin dev, or name others with "
          "--server URL,URL. Ctrl-C ends this.\n",
          stderr);
}

static void on_closed(void *ctx, int code, const char *text)
{
    struct sub_tool *t = ctx;
    (void)code;
    stop(t, args_fail(EXIT_REFUSED, "sub: %s", text));
}

static int run(struct sub_tool *t, const struct client_options *o,
               const struct client_position *since)
{
    uv_loop_t loop;
    char why[CLIENT_WHY_MAX];
    int rc = uv_loop_init(&loop);
    DUN_ASSERT(rc == 0);
    dun_err e = client_create(&loop, o, &t->client, why, sizeof why);
    if (e != DUN_OK) {
        (void)uv_loop_close(&loop);
        return args_fail(EXIT_USAGE, "sub: %s", why);
    }
    static const int numbers[] = {SIGINT, SIGTERM};
    for (size_t i = 0; i < DUN_COUNT(numbers); i++) {
        (void)uv_signal_init(&loop, &t->signals[i]);
        t->signals[i].data = t;
        (void)uv_signal_start(&t->signals[i], on_signal, numbers[i]);
    }
    e = client_subscribe(t->client, t->channel, since, &t->sub);
    if (e != DUN_OK)
        stop(t, args_fail(EXIT_USAGE, "sub: the channel \"%.60s\" must have 1 to %d bytes of UTF-8",
                          t->channel, DUN_CHANNEL_MAX));
    else
        t->sub->token = t->sub_token; /* it is sent when the connection is up */
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    rc = uv_loop_close(&loop);
    DUN_ASSERT(rc == 0);
    dun_buf_deinit(&t->line);
    return t->status;
}

/* Other servers have these wildcards. Here they name a channel, which probably stays empty. */
static void warn_of_foreign_wildcard(struct dun_slice channel)
{
    struct pattern_levels levels = pattern_levels_of(channel);
    for (struct dun_slice level; pattern_next_level(&levels, &level);) {
        if (!pattern_level_is(level, '*') && !pattern_level_is(level, '>')) continue;
        fprintf(stderr, "%c is no wildcard; write + for one level, or a final # for any number\n",
                level.data[0]);
        return;
    }
}

int dunlin_sub(int argc, char **argv)
{
    struct args_server s = ARGS_SERVER_DEFAULT;
    struct sub_tool t = {.status = EXIT_FINE};
    const char *since_text = NULL;
    uint64_t ping_s = 1;
    const struct args_opt opts[] = {
        ARGS_SERVER_OPTS(s),
        ARGS_TOKEN_OPT(s),
        ARGS_UNUSED_API_KEY_OPT,
        {"sub-token", OPT_SECRET, "JWT", "subscription token (dunlin token --channel CHANNEL)",
         &t.sub_token, 0, 0},
        {"since", OPT_TEXT, "EPOCH:SEQ", "first the messages after that one", &since_text, 0, 0},
        {"count", OPT_NUMBER, "N", "stop after N messages", &t.count_max, 1, UINT64_MAX / 2},
        {"ping-interval", OPT_WHOLE_SECONDS, "TIME",
         "how often the server is to show that it lives (1s)", &ping_s, 1, DUN_PING_S_MAX},
        {"quiet", OPT_FLAG, NULL, "no notices about the connection", &t.quiet, 0, 0},
    };
    const struct args args = {
        .usage = "sub CHANNEL|PATTERN [OPTION]...",
        .summary =
            "Prints one line per message, \"SEQ DATA\", until Ctrl-C. When the server dies it\n"
            "goes on with another one where it stopped. Notices about the connection and about\n"
            "lost messages go to standard error.\n\n"
            "With a PATTERN, such as '@dev:devices/+/temp' in a tree or '/prices/#' in Kafka,\n"
            "a line is \"SEQ CHANNEL DATA\".\n\n"
            "Exit status: 0 after Ctrl-C or --count messages, 1 the server refused for good.",
        .more =
            "SEQ is the message's offset. A pattern begins with the last values, of which all but\n"
            "the final one have the SEQ 0. Later offsets skip the messages of other channels, "
            "which\n"
            "is no gap. Data that is not JSON is printed as a JSON string if it is text, and\n"
            "otherwise as base64: and its encoding.\n\n"
            "A pattern over Kafka needs allow_wildcards. With several partitions its epoch "
            "changes\n"
            "with every message, so take both parts of --since from the same line of --json.\n\n"
            "  dunlin sub news --since EPOCH:SEQ --count 10\n"
            "  dunlin sub '@dev:devices/+/temp'",
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
        .words_min = 1,
        .words_max = 1,
    };
    struct args_parsed p;
    struct client_position since;
    int status;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    if (since_text != NULL && !position_parse(since_text, &since))
        return args_fail(EXIT_USAGE, "sub: --since \"%s\" must be EPOCH:SEQ, as --json prints them",
                         since_text);
    t.channel = p.words[0];
    t.in_tree = pattern_in_tree(dun_slice_str(t.channel));
    t.is_pattern = t.in_tree ? pattern_is(dun_slice_str(t.channel))
                             : pattern_kind_in_feed(dun_slice_str(t.channel)) == PATTERN_VALID;
    t.json = s.json;
    if (!t.quiet && (t.in_tree || t.channel[0] == '/'))
        warn_of_foreign_wildcard(dun_slice_str(t.channel));
    const struct client_options o = {.servers = s.servers,
                                     .token = s.token,
                                     .ping_s = (uint32_t)ping_s,
                                     .handlers = {.ctx = &t,
                                                  .subscribed = on_subscribed,
                                                  .message = on_message,
                                                  .gap = on_gap,
                                                  .postponed = on_postponed,
                                                  .unsubscribed = on_unsubscribed},
                                     .retrying = on_retrying,
                                     .closed = on_closed};
    return run(&t, &o, since_text != NULL ? &since : NULL);
}
