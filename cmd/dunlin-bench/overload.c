/* cmd/dunlin-bench/overload.c: what do other clients notice when some overload the cluster?
 * Moderate clients listen to a publisher with a steady rate, all watched by this process; the load
 * comes from a child (overload_load.c). Their latency, from the publisher's clock to
 * the reader's, is measured in turns without and with the load, so that both see the same machine,
 * and the memory of the servers is sampled all the while. */
#include "cmd/dunlin-bench/overload.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "cmd/dunlin-bench/overload_figures.h"
#include "transport/codec/json_obj.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    WATCH_PIDS_MAX = 8,
    WATCH_TICK_MS = 1,
    WATCH_MEMORY_MS = 50,
    WATCH_SETUP_MS = 30 * 1000,
    WATCH_ANSWER_MS = 120 * 1000, /* the longest command of the load */
    WATCH_SETTLE_MS = 300,
};

struct watch {
    const struct overload_options *o;
    uv_loop_t loop;
    struct crowd fast, publisher;
    uv_timer_t tick;
    uv_prepare_t prepare;
    uv_poll_t poll;
    int fd;
    pid_t child;
    int awake_fd; /* -1: processors may sleep */
    struct figures figures;
    uint64_t begun_ns, sent, acked, memory_ms;
    struct crowd_codes errors;
    uint64_t pids[WATCH_PIDS_MAX];
    uint32_t pid_count;
    uint64_t rss_before, rss_peak, rss_last; /* of the largest server */
    bool publishing, answered;
    char line[OVERLOAD_LINE_MAX]; /* the child's last answer */
    size_t line_len;
    struct dun_buf report; /* of each command */
};

/* ---- memory ---- */

static void sample_memory(struct watch *w)
{
    w->rss_last = 0;
    for (uint32_t i = 0; i < w->pid_count; i++) {
        uint64_t bytes = bench_memory(w->pids[i]);
        if (bytes > w->rss_last) w->rss_last = bytes;
    }
    if (w->rss_last > w->rss_peak) w->rss_peak = w->rss_last;
}

/* ---- the watched ---- */

static void on_message(void *ctx, struct crowd_conn *c, uint64_t sent_ns, uint64_t n)
{
    struct watch *w = ctx;
    uint64_t now = dun_clock_mono_ns();
    (void)c;
    (void)n;
    if (now >= sent_ns) figures_sample(&w->figures, (double)(now - sent_ns) / 1e6);
}

static void on_answer(void *ctx, struct crowd_conn *c, uint32_t id, uint32_t code)
{
    struct watch *w = ctx;
    (void)c;
    (void)id;
    w->acked++;
    if (code != 0) crowd_codes_add(&w->errors, code);
}

static void publish_one(struct watch *w)
{
    char channel[OVERLOAD_NAME_MAX + 16];
    struct dun_buf b = {0};
    (void)snprintf(channel, sizeof channel, "%s%" PRIu64, w->o->channel, w->sent % w->o->channels);
    dun_buf_printf(&b, "{\"t\":%" PRIu64 ",\"n\":%" PRIu64 ",\"x\":\"", dun_clock_mono_ns(),
                   w->sent);
    while (b.len + 2 < w->o->size)
        dun_buf_byte(&b, 'x');
    dun_buf_str(&b, "\"}");
    struct crowd_conn *c = &w->publisher.conns[w->sent % w->publisher.o.count];
    if (crowd_publish(c, dun_slice_str(channel), dun_buf_view(&b), (uint32_t)w->sent + 3))
        w->sent++;
    dun_buf_deinit(&b);
}

static void on_tick(uv_timer_t *t)
{
    struct watch *w = t->data;
    uint64_t now = dun_clock_mono_ns();
    if (now / 1000000 - w->memory_ms >= WATCH_MEMORY_MS) {
        w->memory_ms = now / 1000000;
        sample_memory(w);
    }
    if (!w->publishing) return;
    uint64_t due = (now - w->begun_ns) * w->o->rate / 1000000000u;
    if (w->sent < due)
        publish_one(w); /* at most one a tick: what is late is skipped, not sent in a burst */
    if (w->sent + 1 < due) w->begun_ns = now - (w->sent + 1) * 1000000000u / w->o->rate;
}

static void on_prepare(uv_prepare_t *p)
{
    struct watch *w = p->data;
    crowd_flush(&w->publisher);
}

/* ---- the child ---- */

static void on_line(uv_poll_t *p, int status, int events)
{
    struct watch *w = p->data;
    (void)events;
    size_t room = sizeof w->line - w->line_len;
    ssize_t n = status == 0 && room > 0 ? read(w->fd, w->line + w->line_len, room) : 0;
    if (n <= 0) {
        (void)snprintf(w->line, sizeof w->line, "{\"error\":\"the load process ended\"}");
        w->answered = true;
        uv_poll_stop(p);
        return;
    }
    w->line_len += (size_t)n;
    if (w->line[w->line_len - 1] != '\n') return;
    w->line[w->line_len - 1] = '\0';
    w->answered = true;
}

static bool never(const void *ctx)
{
    (void)ctx;
    return false;
}

static bool is_up(const void *ctx)
{
    const struct watch *w = ctx;
    return w->fast.live == w->fast.o.count && w->publisher.live == w->publisher.o.count;
}

static const char *first_error(const struct watch *w)
{
    return w->fast.error[0] != '\0' ? w->fast.error : w->publisher.error;
}

static bool is_up_or_failed(const void *ctx)
{
    return is_up(ctx) || first_error(ctx)[0] != '\0';
}

static bool all_answered(const void *ctx)
{
    const struct watch *w = ctx;
    return w->acked == w->sent;
}

static bool has_answer(const void *ctx)
{
    return ((const struct watch *)ctx)->answered;
}

static void pass(struct watch *w, enum figures_phase phase, uint64_t ms)
{
    figures_phase(&w->figures, phase);
    (void)bench_run(&w->loop, ms, never, w);
    figures_phase(&w->figures, FIGURES_NONE);
}

/* One command to the load, measured as @phase while it lasts. false: it went wrong. */
static bool command(struct watch *w, enum figures_phase phase, const char *name, uint64_t argument)
{
    char text[64];
    struct json_member error;
    int n = snprintf(text, sizeof text, "%s %" PRIu64, name, argument);
    w->answered = false;
    w->line_len = 0;
    if (write(w->fd, text, (size_t)n) != n) return false;
    figures_phase(&w->figures, phase);
    bool ok = bench_run(&w->loop, WATCH_ANSWER_MS, has_answer, w);
    figures_phase(&w->figures, FIGURES_NONE);
    if (!ok) (void)snprintf(w->line, sizeof w->line, "{\"error\":\"no answer from the load\"}");
    if (w->report.len > 0) dun_buf_byte(&w->report, ',');
    struct json_obj o = json_obj_begin(&w->report);
    json_obj_str(&o, "command", name);
    json_obj_fixed(&o, "rss_mib", (double)w->rss_last / (1 << 20), 1);
    json_obj_raw(&o, "result", dun_slice_str(w->line));
    json_obj_end(&o);
    return json_find(dun_slice_str(w->line), "error", &error) && dun_slice_is(error.value, "\"\"");
}

static uint64_t number(const struct watch *w, const char *name)
{
    struct json_member m;
    uint64_t v = 0;
    if (!json_find(dun_slice_str(w->line), name, &m) || json_get_u64(m.value, &v) != DUN_OK)
        return 0;
    return v;
}

/* ---- the courses of events ---- */

static bool run_slow(struct watch *w)
{
    uint64_t ms = w->o->measure_ms;
    while (figures_round(&w->figures)) {
        pass(w, FIGURES_CALM, ms);
        if (!command(w, FIGURES_NONE, "open", 0) || !command(w, FIGURES_NONE, "stop", 0))
            return false;
        pass(w, FIGURES_NONE, WATCH_SETTLE_MS);
        pass(w, FIGURES_LOADED, ms);
        if (!command(w, FIGURES_AFTER, "resume", w->fast.conns[0].seq)) return false;
        if (!command(w, FIGURES_NONE, "drop", 0)) return false;
    }
    return true;
}

static bool run_storm(struct watch *w)
{
    if (!command(w, FIGURES_NONE, "open", 0) || !command(w, FIGURES_NONE, "capacity", 0))
        return false;
    uint64_t rate = number(w, "capacity_per_s") * w->o->factor / 100;
    while (figures_round(&w->figures)) {
        uint64_t begun_ms = dun_clock_mono_ns() / 1000000;
        if (!command(w, FIGURES_LOADED, "storm", rate)) return false;
        uint64_t took_ms = dun_clock_mono_ns() / 1000000 - begun_ms; /* the answers come late */
        pass(w, FIGURES_NONE, WATCH_SETTLE_MS);
        pass(w, FIGURES_CALM, took_ms);
    }
    return true;
}

static bool run_crowd(struct watch *w)
{
    while (figures_round(&w->figures)) {
        pass(w, FIGURES_CALM, w->o->measure_ms);
        if (!command(w, FIGURES_AFTER, "open", 0)) return false;
        if (!command(w, FIGURES_AFTER, "publish", 1)) return false;
        pass(w, FIGURES_LOADED, w->o->measure_ms);
        if (!command(w, FIGURES_NONE, "drop", 0)) return false;
        pass(w, FIGURES_NONE, WATCH_SETTLE_MS);
    }
    return true;
}

static bool run_reconnect(struct watch *w)
{
    if (!command(w, FIGURES_NONE, "publish", 1) || !command(w, FIGURES_NONE, "open", 0))
        return false;
    while (figures_round(&w->figures)) {
        if (!command(w, FIGURES_NONE, "drop", 0)) return false;
        if (!command(w, FIGURES_NONE, "publish", w->o->behind)) return false;
        pass(w, FIGURES_NONE, WATCH_SETTLE_MS);
        pass(w, FIGURES_CALM, w->o->measure_ms);
        if (!command(w, FIGURES_LOADED, "open", 0)) return false;
    }
    return true;
}

/* ---- figures ---- */

static double mib(uint64_t bytes)
{
    return (double)bytes / (1 << 20);
}

static void report_json(const struct watch *w, bool ok)
{
    struct dun_buf line = {0};
    struct json_obj o = json_obj_begin(&line);
    json_obj_bool_always(&o, "ok", ok);
    figures_json(&w->figures, &o);
    struct json_obj rss = json_obj_object(&o, "rss_mib");
    json_obj_fixed(&rss, "before", mib(w->rss_before), 1);
    json_obj_fixed(&rss, "peak", mib(w->rss_peak), 1);
    json_obj_fixed(&rss, "now", mib(w->rss_last), 1);
    json_obj_end(&rss);
    json_obj_u64_always(&o, "published", w->sent);
    json_obj_u64_always(&o, "unanswered", w->sent - w->acked);
    json_obj_key(&o, "errors");
    crowd_codes_json(&w->errors, &line);
    json_obj_u64_always(&o, "wrong", w->fast.wrong + w->publisher.wrong + w->fast.closes.count);
    json_obj_str(&o, "error", ok ? "" : "see load");
    struct json_arr load = json_obj_array(&o, "load");
    dun_buf_slice(&line, dun_buf_view(&w->report));
    json_arr_end(&load);
    bench_print_json(&o);
}

static void report(struct watch *w, bool ok)
{
    struct dun_buf codes = {0}, figures = {0};
    figures_finish(&w->figures);
    if (w->o->server.json) {
        report_json(w, ok);
        return;
    }
    crowd_codes_json(&w->errors, &codes);
    figures_text(&w->figures, &figures);
    dun_buf_byte(&codes, '\0');
    dun_buf_byte(&figures, '\0');
    dun_buf_byte(&w->report, '\0');
    printf("%smemory of the largest server: %.1f MiB before, %.1f MiB at most, %.1f MiB now\n"
           "watched clients: %" PRIu64 " published, errors %s, %" PRIu64 " wrong\n%s\n",
           (const char *)figures.data, mib(w->rss_before), mib(w->rss_peak), mib(w->rss_last),
           w->sent, (const char *)codes.data, w->fast.wrong, (const char *)w->report.data);
    dun_buf_deinit(&codes);
    dun_buf_deinit(&figures);
}

/* ---- life ---- */

/* The hypervisor gives a sleeping processor to other machines, and may take milliseconds to return
 * it. A busy cluster wakes processors far more often than a calm one, so the ratio of the two would
 * measure the hypervisor. Source: the kernel's PM QoS interface. While the file is open with 0 in
 * it, idle processors poll. */
static bool stay_awake(struct watch *w)
{
    const int32_t latency_us = 0;
    w->awake_fd = open("/dev/cpu_dma_latency", O_WRONLY | O_CLOEXEC);
    return w->awake_fd >= 0 &&
           write(w->awake_fd, &latency_us, sizeof latency_us) == (ssize_t)sizeof latency_us;
}

static bool start_child(struct watch *w)
{
    int fds[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) != 0) return false;
    w->child = fork();
    if (w->child == 0) {
        (void)close(fds[0]);
        overload_load(w->o, fds[1]);
    }
    (void)close(fds[1]);
    w->fd = fds[0];
    return w->child > 0;
}

static void start_loop(struct watch *w)
{
    int rc = uv_loop_init(&w->loop);
    DUN_ASSERT(rc == 0);
    w->tick.data = w->poll.data = w->prepare.data = w;
    uv_timer_init(&w->loop, &w->tick);
    uv_prepare_init(&w->loop, &w->prepare);
    rc = uv_poll_init(&w->loop, &w->poll, w->fd);
    DUN_ASSERT(rc == 0);
    uv_poll_start(&w->poll, UV_READABLE, on_line);
    uv_timer_start(&w->tick, on_tick, WATCH_TICK_MS, WATCH_TICK_MS);
    uv_prepare_start(&w->prepare, on_prepare);
}

static bool start_watch(struct watch *w)
{
    const struct overload_options *o = w->o;
    struct crowd_options c = {.servers = &o->servers,
                              .channel = o->channel,
                              .token = o->server.token,
                              .count = (uint32_t)o->watched,
                              .channels = (uint32_t)o->channels,
                              .connecting_max = 64,
                              .ctx = w,
                              .message = on_message,
                              .answer = on_answer};
    if (!crowd_init(&w->fast, &w->loop, &c)) return false;
    c.channel = NULL;
    c.count = o->servers.count;
    if (!crowd_init(&w->publisher, &w->loop, &c)) return false;
    crowd_open(&w->fast);
    crowd_open(&w->publisher);
    return bench_run(&w->loop, WATCH_SETUP_MS, is_up_or_failed, w) && is_up(w);
}

static void stop(struct watch *w)
{
    crowd_drop(&w->fast);
    crowd_drop(&w->publisher);
    uv_close((uv_handle_t *)&w->tick, NULL);
    uv_close((uv_handle_t *)&w->prepare, NULL);
    uv_close((uv_handle_t *)&w->poll, NULL);
    bench_loop_close(&w->loop);
    crowd_deinit(&w->fast);
    crowd_deinit(&w->publisher);
    dun_buf_deinit(&w->report);
    (void)close(w->fd); /* ends the child */
    (void)waitpid(w->child, NULL, 0);
}

static void measure(struct watch *w, bool *ok)
{
    sample_memory(w);
    w->rss_before = w->rss_peak = w->rss_last;
    w->begun_ns = dun_clock_mono_ns();
    w->publishing = true;
    pass(w, FIGURES_NONE, WATCH_SETTLE_MS);
    switch (w->o->kind) {
    case OVERLOAD_SLOW: *ok = run_slow(w); break;
    case OVERLOAD_STORM: *ok = run_storm(w); break;
    case OVERLOAD_CROWD: *ok = run_crowd(w); break;
    case OVERLOAD_RECONNECT: *ok = run_reconnect(w); break;
    }
    w->publishing = false;
    (void)bench_run(&w->loop, WATCH_SETUP_MS, all_answered, w);
}

static int run(struct watch *w)
{
    bool ok = false;
    int status;
    if (w->o->awake && !stay_awake(w))
        return args_fail(EXIT_SYSTEM,
                         "overload: --awake: /dev/cpu_dma_latency: %s; be root, or leave "
                         "it out",
                         strerror(errno));
    if (!start_child(w)) return args_fail(EXIT_SYSTEM, "overload: cannot fork");
    start_loop(w);
    if (start_watch(w)) {
        measure(w, &ok);
        report(w, ok);
        status = ok ? EXIT_FINE : EXIT_REFUSED;
    } else {
        status = args_fail(EXIT_UNAVAILABLE, "overload: the watched clients are not up; %s",
                           first_error(w)[0] != '\0' ? first_error(w) : "is the server ready?");
    }
    stop(w);
    if (w->awake_fd >= 0) (void)close(w->awake_fd);
    return status;
}

static bool parse_pids(struct watch *w, const char *text)
{
    while (text != NULL && *text != '\0' && w->pid_count < WATCH_PIDS_MAX) {
        char *end;
        unsigned long long v = strtoull(text, &end, 10);
        if (end == text || (*end != '\0' && *end != ',') || bench_memory(v) == 0) return false;
        w->pids[w->pid_count++] = v;
        text = *end == ',' ? end + 1 : end;
    }
    return text == NULL || *text == '\0';
}

static bool parse_kind(const char *word, enum overload_kind *out)
{
    static const char *const names[] = {"slow", "storm", "crowd", "reconnect"};
    for (size_t i = 0; i < DUN_COUNT(names); i++) {
        if (strcmp(word, names[i]) != 0) continue;
        *out = (enum overload_kind)i;
        return true;
    }
    return false;
}

int bench_overload(int argc, char **argv)
{
    struct overload_options o = {.server = ARGS_SERVER_DEFAULT,
                                 .channel = "bench",
                                 .watched = 200,
                                 .rate = 100,
                                 .channels = 4,
                                 .size = 200,
                                 .load = 100,
                                 .measure_ms = 3000,
                                 .rounds = 3,
                                 .behind = 100,
                                 .factor = 300,
                                 .message_max = 8 << 20};
    const char *pids = NULL;
    const struct args_opt opts[] = {
        ARGS_SERVER_OPTS(o.server),
        ARGS_TOKEN_OPT(o.server),
        ARGS_UNUSED_API_KEY_OPT,
        {"pid", OPT_TEXT, "PID,...", "the servers' processes, to sample their memory", &pids, 0, 0},
        {"channel", OPT_TEXT, "NAME", "to: NAME0, NAME1, ...; never used before (bench)",
         &o.channel, 0, 0},
        {"channels", OPT_NUMBER, "N", "how many (4)", &o.channels, 1, 1000},
        {"watched", OPT_NUMBER, "N", "moderate clients, whose latency is measured (200)",
         &o.watched, 1, CROWD_MAX},
        {"rate", OPT_NUMBER, "N", "messages a second to them (100)", &o.rate, 1, 1000},
        {"size", OPT_NUMBER, "BYTES", "of a message (200)", &o.size, 64, 60000},
        {"load", OPT_NUMBER, "N", "connections of the load (100)", &o.load, 1, CROWD_MAX},
        {"seconds", OPT_MS_BARE_S, "TIME", "length of one measurement (3s)", &o.measure_ms, 100,
         600000},
        {"rounds", OPT_NUMBER, "N", "measurements without and with load, in turns (3)", &o.rounds,
         1, FIGURES_ROUNDS_MAX},
        {"repeats", OPT_NUMBER, "N", "repeat at most N rounds that a hypervisor disturbed (0)",
         &o.repeats, 0, FIGURES_ROUNDS_MAX},
        {"behind", OPT_NUMBER, "N", "reconnect: messages that each missed (100)", &o.behind, 1,
         100000},
        {"factor", OPT_NUMBER, "PERCENT", "storm: of the measured capacity (300)", &o.factor, 1,
         10000},
        {"idle", OPT_FLAG, NULL, "the load takes no processor time from the servers", &o.idle, 0,
         0},
        {"awake", OPT_FLAG, NULL,
         "keep idle processors polling: virtual ones take milliseconds to wake", &o.awake, 0, 0},
    };
    const struct args args = {
        .usage = "overload slow|storm|crowd|reconnect [OPTION]...",
        .summary = "Overloads a cluster and measures what the other clients notice.\n"
                   "  slow       --load clients stop reading, later read on\n"
                   "  storm      more publishes than the cluster can commit\n"
                   "  crowd      --load connections, then a message to all of them\n"
                   "  reconnect  --load clients come back at once, each --behind messages late",
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
        .words_min = 1,
        .words_max = 1,
    };
    struct args_parsed p;
    char why[CLIENT_WHY_MAX];
    int status;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    if (!parse_kind(p.words[0], &o.kind))
        return args_fail(EXIT_USAGE,
                         "overload: unknown kind \"%s\"; one of slow, storm, "
                         "crowd, reconnect",
                         p.words[0]);
    if (bench_servers(&o.servers, &o.server, why, sizeof why) != DUN_OK)
        return args_fail(EXIT_USAGE, "overload: %s", why);
    if (strlen(o.channel) > OVERLOAD_NAME_MAX)
        return args_fail(EXIT_USAGE, "overload: --channel is too long");
    if (o.kind == OVERLOAD_SLOW) o.channels = 1; /* the stopped ones among the watched */
    struct watch *w = dun_calloc(1, sizeof *w);
    w->o = &o;
    w->awake_fd = -1;
    figures_init(&w->figures, (uint32_t)o.rounds, (uint32_t)o.repeats);
    if (!parse_pids(w, pids)) {
        status = args_fail(EXIT_USAGE, "overload: --pid: no such process in \"%s\"", pids);
    } else {
        status = run(w);
    }
    figures_deinit(&w->figures);
    dun_free(w);
    return status;
}
