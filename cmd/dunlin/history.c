/* cmd/dunlin/history.c: prints the messages that a channel keeps, in the form of `dunlin sub`. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"
#include "base/limits.h"
#include "cmd/dunlin/position.h"
#include "cmd/dunlin/server_api.h"
#include "cmd/dunlin/table.h"
#include "store/pattern.h"
#include "transport/codec/json_obj.h"

#include <inttypes.h>
#include <stdio.h>

enum { COUNT_DEFAULT = 20, PAGE_MAX = 1000 };

struct history_tool {
    const struct args_server *s;
    const char *channel;
    bool newest;   /* pages go backwards, so the lines wait until all are there */
    uint64_t left; /* messages still wanted */
    uint64_t top;  /* the newest message at the first page; 0: none was read yet */
    bool has_position;
    struct client_position at; /* of the last message read */
    struct dun_buf lines;
};

static void add_line(struct history_tool *t, struct dun_slice publication)
{
    struct dun_buf line = {0};
    struct dun_slice data = field(publication, "data");
    if (t->s->json) {
        struct json_obj o = json_obj_begin(&line);
        json_obj_str(&o, "channel", t->channel);
        json_obj_str(&o, "epoch", t->at.epoch);
        json_obj_u64_always(&o, "seq", t->at.seq);
        json_obj_raw(&o, "time", field(publication, "time"));
        json_obj_raw(&o, "tags", field(publication, "tags"));
        json_obj_raw(&o, "info", field(publication, "info"));
        json_obj_raw(&o, "data", data);
        json_obj_raw(&o, "b64data", field(publication, "b64data"));
        json_obj_end(&o);
    } else {
        dun_buf_printf(&line, "%" PRIu64 " %s", t->at.seq, data.len > 0 ? "" : "base64:");
        dun_buf_slice(&line, data.len > 0 ? data : field_text(publication, "b64data"));
    }
    table_safe_text(&t->lines, dun_buf_view(&line));
    dun_buf_byte(&t->lines, '\n');
    dun_buf_deinit(&line);
}

static void print_lines(struct history_tool *t)
{
    for (size_t end = t->lines.len, start = 0; end > 0; end = start) {
        const uint8_t *before = t->newest ? memrchr(t->lines.data, '\n', end - 1) : NULL;
        start = before == NULL ? 0 : (size_t)(before - t->lines.data) + 1;
        (void)fwrite(t->lines.data + start, 1, end - start, stdout); /* main() checks the stream */
    }
    t->lines.len = 0;
}

/* Positions of a Kafka channel have holes, so this is only a notice. In a tree, the holes are the
 * messages of other channels, and say nothing. */
static void note_skipped(const struct history_tool *t, uint64_t next)
{
    if (pattern_in_tree(dun_slice_str(t->channel))) return;
    if (t->newest || !t->has_position || next <= t->at.seq + 1) return;
    (void)args_fail(EXIT_FINE, "history: it has none of the positions %" PRIu64 " to %" PRIu64,
                    t->at.seq + 1, next - 1);
}

/* Pages go either way. Messages are missing before this one, or after a tree's value, which is its oldest. */
static void note_gap(const struct history_tool *t, struct dun_slice result)
{
    struct json_iter it = field_items(result, "publications");
    uint64_t lowest = t->newest && t->has_position ? t->at.seq : t->top + 1;
    bool in_tree = pattern_in_tree(dun_slice_str(t->channel));
    for (struct json_member m; json_next_item(&it, &m);)
        if (field_u64(m.value, "offset") < lowest) lowest = field_u64(m.value, "offset");
    (void)args_fail(EXIT_FINE,
                    "history: gap: messages before position %" PRIu64 "%s may be missing", lowest,
                    in_tree && lowest <= t->top ? ", or next after it," : "");
}

/* false: there is no further page. */
static bool take_page(struct history_tool *t, struct dun_slice result, uint64_t asked)
{
    struct json_iter it = field_items(result, "publications");
    struct dun_slice epoch = field_text(result, "epoch");
    uint64_t count = 0;
    bool first = t->top == 0;
    if (first) t->top = field_u64(result, "offset");
    (void)snprintf(t->at.epoch, sizeof t->at.epoch, "%.*s", (int)epoch.len,
                   (const char *)epoch.data);
    for (struct json_member m; t->left > 0 && json_next_item(&it, &m); count++, t->left--) {
        if (count == 0) note_skipped(t, field_u64(m.value, "offset"));
        t->at.seq = field_u64(m.value, "offset");
        add_line(t, m.value);
    }
    if (count == 0 && first) note_skipped(t, t->top + 1);
    if (field_is_true(result, "gap")) note_gap(t, result);
    t->has_position = true;
    bool more = count == asked || field_is_true(result, "more");
    return more && count > 0 && t->left > 0 && (t->newest ? t->at.seq > 1 : t->at.seq < t->top);
}

static void write_request(const struct history_tool *t, uint64_t limit, struct dun_buf *b)
{
    b->len = 0;
    struct json_obj o = json_obj_begin(b);
    json_obj_str(&o, "channel", t->channel);
    json_obj_u64(&o, "limit", limit);
    json_obj_bool(&o, "reverse", t->newest);
    if (t->has_position) {
        struct json_obj since = json_obj_object(&o, "since");
        json_obj_str(&since, "epoch", t->at.epoch);
        json_obj_u64_always(&since, "offset", t->at.seq);
        json_obj_end(&since);
    }
    json_obj_end(&o);
}

static int run(struct history_tool *t)
{
    struct dun_buf body = {0};
    struct dun_buf result = {0};
    int status = EXIT_FINE;
    for (bool more = true; more && !ferror(stdout);) {
        uint64_t limit = t->left < PAGE_MAX ? t->left : PAGE_MAX;
        write_request(t, limit, &body);
        struct server_api_call call = {
            .command = "history", .method = "history", .body = dun_buf_view(&body)};
        status = server_api_call(t->s, &call, &result);
        more = status == EXIT_FINE && take_page(t, dun_buf_view(&result), limit);
        if (!t->newest || !more) print_lines(t);
    }
    dun_buf_deinit(&body);
    dun_buf_deinit(&result);
    dun_buf_deinit(&t->lines);
    return status;
}

int dunlin_history(int argc, char **argv)
{
    struct args_server s = ARGS_SERVER_DEFAULT;
    struct history_tool t = {.s = &s};
    const char *since = NULL;
    bool all = false;
    const struct args_opt opts[] = {
        ARGS_SERVER_OPTS(s),
        ARGS_API_KEY_OPT(s),
        ARGS_UNUSED_TOKEN_OPT,
        {"count", OPT_NUMBER, "N", "at most N messages", &t.left, 1, UINT64_MAX / 2},
        {"since", OPT_TEXT, "EPOCH:SEQ", "the messages after that one", &since, 0, 0},
        {"all", OPT_FLAG, NULL, "the messages from the oldest on", &all, 0, 0}};
    const struct args args = {
        .usage = "history CHANNEL [OPTION]...",
        .summary =
            "Prints the messages that a channel keeps, oldest first, one line each: \"SEQ DATA\".\n"
            "Without --since or --all these are the newest 20, or the newest --count.",
        .more =
            "In a tree, name one channel and no pattern. Messages that are missing after --since,\n"
            "or between two lines, are reported as a gap.\n\n"
            "  dunlin history news --count 100",
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
        .words_min = 1,
        .words_max = 1};
    struct args_parsed p;
    int status = EXIT_USAGE;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    t.channel = p.words[0];
    if (!server_api_check("history", "CHANNEL", t.channel, DUN_CHANNEL_MAX)) return EXIT_USAGE;
    if (since != NULL && all) return args_fail(EXIT_USAGE, "history: give either --since or --all");
    if (since != NULL && !position_parse(since, &t.at))
        return args_fail(EXIT_USAGE,
                         "history: --since \"%s\" must be EPOCH:SEQ, as --json prints them", since);
    t.has_position = since != NULL;
    t.newest = since == NULL && !all;
    if (t.left == 0) t.left = t.newest ? COUNT_DEFAULT : UINT64_MAX;
    return run(&t);
}
