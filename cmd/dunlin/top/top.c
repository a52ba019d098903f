/* cmd/dunlin/top/top.c: the dashboard's figures in a terminal.
 * It stays with one peer's admin port, and goes on to the next when that fails. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"
#include "base/terminal.h"
#include "cmd/dunlin/ask.h"
#include "cmd/dunlin/table.h"
#include "cmd/dunlin/top/top_screen.h"
#include "cmd/dunlin/top/top_terminal.h"
#include "transport/codec/json_obj.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum {
    ANSWER_MS = 4000,
    FRAME_MS = 1000,
    KEY_CHECK_MS = 50,
    ROWS_DEFAULT = 24,
    ROWS_FIXED = 24, /* about what the picture takes besides its three lists */
    LIST_ROWS_MIN = 3
};

struct top {
    const struct args_server *s;
    struct client_servers admins;
    uint32_t at;   /* the one in use */
    bool withheld; /* the key was meant for TLS, which the admin port lacks */
    struct dun_buf data, busiest;
    const char *no_busiest;
    char why[2 * CLIENT_WHY_MAX]; /* there is no data */
    int failure;                  /* the exit status for that */
};

static void add_admin(struct top *t, const char *url)
{
    struct client_servers one;
    if (client_servers_parse(&one, url, t->why, sizeof t->why) == DUN_OK)
        t->admins.list[t->admins.count++] = one.list[0];
}

/* A URL may name the client port. One that does not answer now is kept as it is. */
static void find_admins(struct top *t, const struct client_servers *given)
{
    struct ask *asks = ask_all(given);
    for (uint32_t i = 0; i < given->count; i++) {
        add_admin(t, asks[i].answered ? asks[i].admin_url : asks[i].url);
        t->withheld |= given->list[i].tls && !t->admins.list[t->admins.count - 1].tls;
    }
    ask_free(asks, given->count);
}

struct exchange {
    struct top *t;
    struct client_http *http;
    uv_timer_t key_check;
    struct dun_buf *body;
    int status;
};

static void on_response(void *ctx, const struct client_http_result *r)
{
    struct exchange *x = ctx;
    uv_close((uv_handle_t *)&x->key_check, NULL);
    if (r->e != DUN_OK) {
        (void)snprintf(x->t->why, sizeof x->t->why, "no server answered; %s", r->why);
        return;
    }
    x->status = r->status;
    if (json_check_type(r->body, JSON_OBJECT) == DUN_OK) dun_buf_slice(x->body, r->body);
}

/* A peer that hangs must not keep the user from leaving. */
static void on_key_check(uv_timer_t *timer)
{
    struct exchange *x = timer->data;
    if (!top_terminal_wait(0)) return;
    client_http_cancel(x->http);
    uv_close((uv_handle_t *)timer, NULL);
}

/* The HTTP status; 0: no response. @body is empty unless it is a JSON object. */
static int request(struct top *t, struct client_http_options o, struct dun_buf *body)
{
    struct client_servers one = {.count = 1};
    struct exchange x = {.t = t, .body = body};
    uv_loop_t loop;
    one.list[0] = t->admins.list[t->at];
    one.list[0].weight = 1;
    o.servers = &one;
    o.answer_ms = ANSWER_MS;
    body->len = 0;
    int rc = uv_loop_init(&loop);
    DUN_ASSERT(rc == 0);
    (void)uv_timer_init(&loop, &x.key_check);
    x.key_check.data = &x;
    x.http = client_http_start(&loop, &o, on_response, &x);
    uv_timer_start(&x.key_check, on_key_check, KEY_CHECK_MS, KEY_CHECK_MS);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    rc = uv_loop_close(&loop);
    DUN_ASSERT(rc == 0);
    return x.status;
}

/* A request without the key would count as a wrong key, so it first asks what it may call. */
static void load_busiest(struct top *t)
{
    struct client_http_options o = {.method = "POST",
                                    .path = "/dashboard/api/calls",
                                    .body = dun_slice_str("{}"),
                                    .api_key = t->withheld ? NULL : t->s->api_key};
    bool allowed = t->busiest.len > 0;
    if (!allowed && t->no_busiest != NULL) return;
    int status = allowed ? 200 : request(t, o, &t->busiest);
    struct json_iter it = field_items(field(dun_buf_view(&t->busiest), "result"), "calls");
    for (struct json_member m; json_next_item(&it, &m);)
        allowed |= dun_slice_is(m.value, "\"busiest\"");
    t->busiest.len = 0;
    o.path = "/dashboard/api/busiest";
    if (allowed) (void)request(t, o, &t->busiest);
    if (field(dun_buf_view(&t->busiest), "result").len == 0) t->busiest.len = 0;
    t->no_busiest = allowed || status == 0 ? NULL
                    : status == 401        ? "the peer refuses this API key"
                    : t->withheld ? "the admin port has no TLS; name it in --server to send the key"
                                  : "they need an --api-key with the scope channels";
}

static bool load(struct top *t)
{
    t->failure = EXIT_UNAVAILABLE;
    for (uint32_t tried = 0; tried < t->admins.count && !top_terminal_wait(0); tried++) {
        int status = request(
            t, (struct client_http_options){.method = "GET", .path = "/dashboard/data"}, &t->data);
        if (field(dun_buf_view(&t->data), "health").len > 0) {
            load_busiest(t);
            return true;
        }
        if (status != 0) {
            t->failure = EXIT_REFUSED;
            (void)snprintf(t->why, sizeof t->why,
                           "%.200s has no dashboard (HTTP %d); is it the admin port of a peer of "
                           "this version?",
                           t->admins.list[t->at].url, status);
        }
        t->at = (t->at + 1) % t->admins.count;
    }
    return false;
}

static struct dun_slice busiest_of(const struct top *t)
{
    return field(dun_buf_view(&t->busiest), "result");
}

static void write_json(const struct top *t, struct dun_buf *out)
{
    struct dun_slice data = dun_buf_view(&t->data);
    struct dun_slice newest = dun_slice("", 0);
    struct dun_buf line = {0};
    struct json_iter it = field_items(data, "samples");
    for (struct json_member m; json_next_item(&it, &m);)
        newest = m.value;
    struct json_obj o = json_obj_begin(&line);
    json_obj_raw(&o, "name", field(data, "name"));
    json_obj_raw(&o, "only_here", field(data, "only_here"));
    json_obj_raw(&o, "health", field(data, "health"));
    json_obj_raw(&o, "figures", newest);
    json_obj_raw(&o, "peers", field(data, "peers"));
    json_obj_raw(&o, "busiest", busiest_of(t));
    json_obj_raw(&o, "events", field(data, "events"));
    json_obj_end(&o);
    table_safe_text(out, dun_buf_view(&line));
    dun_buf_byte(out, '\n');
    dun_buf_deinit(&line);
}

/* @rows: of the terminal; 0: the output is not redrawn. */
static void write_text(const struct top *t, uint32_t rows, struct dun_buf *out)
{
    struct top_screen screen = {.data = dun_buf_view(&t->data),
                                .busiest = busiest_of(t),
                                .no_busiest = t->no_busiest != NULL ? t->no_busiest : "no answer",
                                .rows_max = UINT32_MAX};
    if (rows > 0)
        screen.rows_max =
            rows > ROWS_FIXED + 3 * LIST_ROWS_MIN ? (rows - ROWS_FIXED) / 3 : LIST_ROWS_MIN;
    top_screen_write(&screen, out);
}

/* Each line overwrites the old one, so nothing flickers. Long lines are cut, not wrapped. */
static void redraw(struct top *t, bool loaded)
{
    struct winsize size;
    struct dun_buf text = {0};
    uint32_t rows = ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0 ? size.ws_row
                                                                                    : ROWS_DEFAULT;
    if (loaded)
        write_text(t, rows, &text);
    else
        dun_buf_printf(&text, "No data; trying again.\n%s\n", t->why);
    dun_buf_str(&text, "\nPress q to leave.\n");
    dun_terminal_send("\033[H\033[?7l");
    if (loaded && getenv("NO_COLOR") == NULL)
        dun_terminal_send(top_screen_colour(dun_buf_view(&t->data)));
    struct dun_slice rest = dun_buf_view(&text);
    for (uint32_t row = 0; row < rows && rest.len > 0; row++) {
        struct dun_slice line = dun_slice_take(&rest, '\n');
        printf("%s%.*s", row > 0 ? "\n" : "", (int)line.len, (const char *)line.data);
        dun_terminal_send("\033[0m\033[K");
    }
    dun_terminal_send("\033[J\033[?7h");
    dun_buf_deinit(&text);
}

static void print_frame(const struct top *t, bool first)
{
    struct dun_buf out = {0};
    if (t->s->json) {
        write_json(t, &out);
    } else {
        if (!first) dun_buf_byte(&out, '\n');
        write_text(t, 0, &out);
    }
    (void)fwrite(out.data, 1, out.len, stdout); /* main() checks the stream */
    dun_buf_deinit(&out);
}

/* @count 0: redraws the terminal until the user leaves. */
static int run(struct top *t, uint64_t count)
{
    bool loaded = load(t);
    /* The peer counts channels only from the first request on. */
    if (loaded && count > 0 && t->busiest.len > 0 && field_number(busiest_of(t), "span_ms") == 0) {
        sleep(1);
        loaded = load(t);
    }
    if (!loaded) return args_fail(t->failure, "top: %s", t->why);
    bool left = false;
    top_terminal_open(count == 0, count != 1 && isatty(STDOUT_FILENO));
    for (uint64_t frame = 1; !left && (loaded || count == 0); frame++) {
        if (count == 0)
            redraw(t, loaded);
        else
            print_frame(t, frame == 1);
        if (fflush(stdout) != 0 || frame == count) break;
        if (!top_terminal_wait(FRAME_MS)) loaded = load(t);
        left = top_terminal_wait(0);
    }
    top_terminal_close();
    return loaded || left ? EXIT_FINE : args_fail(t->failure, "top: %s", t->why);
}

int dunlin_top(int argc, char **argv)
{
    struct args_server s = ARGS_SERVER_DEFAULT;
    uint64_t count = 0;
    const struct args_opt opts[] = {
        ARGS_SERVER_OPTS(s),
        ARGS_API_KEY_OPT(s),
        ARGS_UNUSED_TOKEN_OPT,
        {"count", OPT_NUMBER, "N", "print N pictures, a second apart", &count, 1, UINT64_MAX / 2}};
    const struct args args = {
        .usage = "top [OPTION]...",
        .summary =
            "Shows how many more voters the cluster can lose, its load, peers and events, and\n"
            "with an API key its busiest channels. A terminal is redrawn each second until you\n"
            "press q or Ctrl-C. Other output, and --json, get one picture. It reads a peer's\n"
            "admin port; --server may name that or the client port.",
        .opts = opts,
        .opt_count = DUN_COUNT(opts)};
    struct args_parsed p;
    struct client_servers given;
    struct top t = {.s = &s};
    int status = EXIT_USAGE;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    bool local = s.servers == args_local_servers;
    if (client_servers_parse(local ? &t.admins : &given, local ? args_local_admins : s.servers,
                             t.why, sizeof t.why) != DUN_OK)
        return args_fail(EXIT_USAGE, "top: %s", t.why);
    if (!local) find_admins(&t, &given);
    status = run(&t, count == 0 && (s.json || !isatty(STDOUT_FILENO)) ? 1 : count);
    dun_buf_deinit(&t.data);
    dun_buf_deinit(&t.busiest);
    return status;
}
