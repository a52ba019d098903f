/* cmd/dunlin/values.c: lists or removes last values, page by page. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"
#include "base/limits.h"
#include "cmd/dunlin/server_api.h"
#include "cmd/dunlin/table.h"
#include "transport/codec/base64.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/utf8.h"

#include <inttypes.h>
#include <stdio.h>

enum { PAGE_MAX = 1000 };

struct values_tool {
    struct args_server server;
    const char *channel, *prefix, *pattern;
    bool removes, dry_run, all;
    uint64_t count, count_max;
};

/* Writes data that is not JSON as `dunlin sub` does. */
static void write_bytes(struct dun_buf *line, struct dun_slice base64)
{
    struct dun_buf bytes = {0};
    dun_buf_reserve(&bytes, base64.len + 1);
    if (base64_read(base64, BASE64_PADDED, bytes.data, bytes.cap, &bytes.len) &&
        utf8_valid(dun_buf_view(&bytes))) {
        json_write_string(line, dun_buf_view(&bytes));
    } else {
        dun_buf_str(line, "base64:");
        dun_buf_slice(line, base64);
    }
    dun_buf_deinit(&bytes);
}

/* @item is a value, or in a removal the name of a channel. */
static void print_item(const struct values_tool *t, struct dun_slice item)
{
    struct dun_buf line = {0}, safe = {0};
    struct dun_slice name;
    if (t->server.json) {
        dun_buf_str(&line, t->removes ? "{\"channel\":" : "");
        dun_buf_slice(&line, item);
        dun_buf_str(&line, t->removes ? "}" : "");
    } else if (json_get_string(t->removes ? item : field(item, "channel"), &safe, &name) ==
               DUN_OK) {
        dun_buf_slice(&line, name);
        safe.len = 0;
    }
    if (!t->server.json && !t->removes) {
        struct dun_slice data = field(item, "data");
        dun_buf_byte(&line, ' ');
        if (data.len > 0)
            dun_buf_slice(&line, data);
        else
            write_bytes(&line, field_text(item, "b64data"));
    }
    table_safe_text(&safe, dun_buf_view(&line));
    dun_buf_byte(&safe, '\n');
    (void)fwrite(safe.data, 1, safe.len, stdout); /* main() checks the stream */
    dun_buf_deinit(&line);
    dun_buf_deinit(&safe);
}

static void write_request(const struct values_tool *t, struct dun_slice cursor, struct dun_buf *b)
{
    uint64_t left = t->count_max - t->count;
    b->len = 0;
    struct json_obj o = json_obj_begin(b);
    if (t->channel != NULL) json_obj_str(&o, "channel", t->channel);
    if (t->prefix != NULL) json_obj_str(&o, "prefix", t->prefix);
    if (t->pattern != NULL) json_obj_str(&o, "pattern", t->pattern);
    json_obj_u64(&o, "limit", left < PAGE_MAX ? left : PAGE_MAX);
    json_obj_raw(&o, "cursor", cursor);
    json_obj_bool(&o, "dry_run", t->dry_run);
    json_obj_bool(&o, "all", t->all);
    json_obj_end(&o);
}

static int follow_pages(struct values_tool *t)
{
    struct dun_buf body = {0}, result = {0}, warning = {0};
    struct dun_slice cursor = {0};
    int status;
    do {
        write_request(t, cursor, &body);
        struct server_api_call call = {.command = "values",
                                       .method = t->removes ? "values_remove" : "values",
                                       .body = dun_buf_view(&body),
                                       .changes = t->removes && !t->dry_run};
        status = server_api_call(&t->server, &call, &result);
        if (status != EXIT_FINE) break;
        struct dun_slice page = dun_buf_view(&result);
        struct json_iter it = field_items(page, t->removes ? "channels" : "values");
        for (struct json_member m; json_next_item(&it, &m); t->count++)
            print_item(t, m.value);
        if (warning.len == 0) table_safe_text(&warning, field_text(page, "warning"));
        cursor = field(page, "cursor");
    } while (cursor.len != 0 && t->count < t->count_max && !ferror(stdout));
    (void)fflush(stdout);
    if (warning.len != 0)
        (void)args_fail(EXIT_FINE, "values: %.*s", (int)warning.len, (const char *)warning.data);
    if (t->removes && (status == EXIT_FINE || t->count != 0))
        (void)args_fail(EXIT_FINE, "values: %s %" PRIu64 "%s",
                        t->dry_run ? "would remove" : "removed", t->count,
                        cursor.len != 0 ? ", and more may be left" : "");
    dun_buf_deinit(&body);
    dun_buf_deinit(&result);
    dun_buf_deinit(&warning);
    return status;
}

int dunlin_values(int argc, char **argv)
{
    struct values_tool t = {.server = ARGS_SERVER_DEFAULT};
    const struct args_opt opts[] = {
        ARGS_SERVER_OPTS(t.server),
        ARGS_API_KEY_OPT(t.server),
        ARGS_UNUSED_TOKEN_OPT,
        {"channel", OPT_TEXT, "CHANNEL", "the value of this channel", &t.channel, 0, 0},
        {"prefix", OPT_TEXT, "TEXT", "the channels that begin so, as price:", &t.prefix, 0, 0},
        {"pattern", OPT_TEXT, "PATTERN", "the channels that match, as '@iot:+/temp'", &t.pattern, 0,
         0},
        {"count", OPT_NUMBER, "N", "at most N values", &t.count_max, 1, UINT64_MAX / 2},
        {"dry-run", OPT_FLAG, NULL, "only print what would be removed", &t.dry_run, 0, 0},
        {"all", OPT_FLAG, NULL, "allow the removal of a whole namespace's values", &t.all, 0, 0}};
    const struct args args = {
        .usage = "values list|remove [OPTION]...",
        .summary =
            "Lists or removes the last values that --channel, --prefix or --pattern selects.\n"
            "list prints one line each: \"CHANNEL DATA\".\n"
            "remove prints their channels, and keeps the history.",
        .more = "A removal is safe to repeat.\n\n"
                "  dunlin values list --prefix price:\n"
                "  dunlin values remove --pattern '@iot:devices/7/#' --dry-run\n"
                "  dunlin values remove --prefix price: --all",
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
        .words_min = 1,
        .words_max = 1};
    struct args_parsed p;
    int status = EXIT_USAGE;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    t.removes = strcmp(p.words[0], "remove") == 0;
    if (!t.removes && strcmp(p.words[0], "list") != 0)
        return args_fail(EXIT_USAGE, "values: \"%s\" is neither list nor remove", p.words[0]);
    if ((t.channel != NULL) + (t.prefix != NULL) + (t.pattern != NULL) != 1)
        return args_fail(EXIT_USAGE,
                         "values: give exactly one of --channel, --prefix and --pattern");
    if (!server_api_check("values", "--channel", t.channel, DUN_CHANNEL_MAX) ||
        !server_api_check("values", "--prefix", t.prefix, DUN_CHANNEL_MAX) ||
        !server_api_check("values", "--pattern", t.pattern, DUN_CHANNEL_MAX))
        return EXIT_USAGE;
    if (t.count_max == 0) t.count_max = UINT64_MAX;
    return follow_pages(&t);
}
