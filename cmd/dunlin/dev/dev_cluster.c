/* cmd/dunlin/dev/dev_cluster.c: supervises the peers of `dunlin dev`, one process for each.
 * Why processes and not threads: people use it to try what happens when a peer is killed.
 * (1) stdout carries only the lines peer=, died= and ready, which scripts read. Text for people
 *     goes to stderr.
 * (2) No peer outlives us: SIGTERM, and after a deadline SIGKILL.
 * (3) A peer has at most one request under way, and every request gets a reply. */
#include "cmd/dunlin/dev/dev.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cmd/args.h"
#include "cmd/dunlin/dev/dev_control.h"
#include "cmd/dunlin/dev/dev_log.h"
#include "cmd/dunlin/dev/dev_probe.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>

enum {
    RESTART_MS = 1000,
    TICK_MS = 50,
    STOP_MS = 10 * 1000, /* a drain hands over and waits for its clients */
    WAITING_MS = 2000,   /* a starting peer may wait this long for a voter that is running */
};

struct peer {
    const struct dev_peer_plan *plan;
    pid_t pid;              /* 0: not running */
    bool killed;            /* on request, and not yet reaped */
    uint64_t restart_at_ms; /* with --restart; 0: no start is due */
    struct dev_log log;
    struct dev_probe probe;
    struct dev_call *call; /* the request under way, or NULL; the next two describe it */
    enum dev_verb verb;
    uint64_t deadline_ms;
};

struct cluster {
    const struct dev_plan *plan;
    uv_loop_t loop;
    struct dev_control control;
    uv_signal_t signals[4];
    uv_timer_t tick, stop_deadline;
    bool stopping, said_ready;
    int status;
    struct peer peers[]; /* plan->count */
};

/* ---- who is running ---- */

static uint32_t count_running(const struct cluster *c, uint64_t among_first)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < among_first; i++)
        n += c->peers[i].pid != 0;
    return n;
}

static bool majority_runs(const struct cluster *c)
{
    return count_running(c, c->plan->voter_count) > c->plan->voter_count / 2;
}

static bool is_down(void *ctx, uint32_t index)
{
    const struct cluster *c = ctx;
    return c->stopping || c->peers[index].killed || !c->peers[index].probe.ready;
}

/* Appends the commands that start the dead voters, one a line. */
static void list_start_commands(const struct cluster *c, struct dun_buf *text)
{
    for (uint32_t i = 0; i < c->plan->voter_count; i++)
        if (c->peers[i].pid == 0)
            dun_buf_printf(text, "\n  dunlin dev start %s%s", c->peers[i].plan->name,
                           c->plan->port_option);
}

static void describe_lost_majority(const struct cluster *c, struct dun_buf *text)
{
    dun_buf_printf(text,
                   "No majority is left (%u of %u voters), so the cluster does not serve. Start "
                   "the dead voters:",
                   count_running(c, c->plan->voter_count), (unsigned)c->plan->voter_count);
    list_start_commands(c, text);
}

/* The one whose dashboard we name. NULL: none is running. */
static const struct peer *first_running(const struct cluster *c)
{
    for (uint32_t i = 0; i < c->plan->count; i++)
        if (c->peers[i].pid != 0) return &c->peers[i];
    return NULL;
}

/* ---- replies ---- */

/* Frees @text. */
static void reply_with(struct peer *p, int status, struct dun_buf *text)
{
    dev_control_reply(p->call, status, "%.*s", (int)text->len, (const char *)text->data);
    p->call = NULL;
    dun_buf_deinit(text);
}

static void reply_killed(const struct cluster *c, struct peer *p)
{
    struct dun_buf text = {0};
    const struct peer *first = first_running(c);
    dun_buf_printf(&text, "%s is dead.", p->plan->name);
    if (first != NULL && first > p)
        dun_buf_printf(&text, " The dashboard is also at http://127.0.0.1:%u/\n",
                       first->plan->admin_port);
    else
        dun_buf_byte(&text, ' ');
    if (c->plan->restart)
        dun_buf_printf(&text, "%s--restart starts it again in a second.",
                       majority_runs(c) ? "" : "No majority is left until ");
    else if (!majority_runs(c))
        describe_lost_majority(c, &text);
    else
        dun_buf_printf(&text, "To bring it back: dunlin dev start %s%s", p->plan->name,
                       c->plan->port_option);
    reply_with(p, EXIT_FINE, &text);
}

/* Replies to a start once the peer is ready, or waiting longer would not help. */
static void reply_started_if_due(const struct cluster *c, struct peer *p, uint64_t now_ms)
{
    struct dun_buf text = {0};
    uint64_t since_ms = p->probe.waiting_since_ms;
    bool voter_dead = count_running(c, c->plan->voter_count) < c->plan->voter_count;
    bool waits = voter_dead && since_ms != 0 && now_ms - since_ms >= WAITING_MS;
    if (p->probe.ready) {
        dun_buf_printf(&text, "%s is ready.", p->plan->name);
    } else if (!c->plan->restart && (waits || !majority_runs(c))) {
        dun_buf_printf(&text, "%s has started, but is not ready until you start the dead voters:",
                       p->plan->name);
        list_start_commands(c, &text);
    } else if (now_ms >= p->deadline_ms) {
        dun_buf_printf(&text, "%s has started, but is not ready after %d seconds: %s",
                       p->plan->name, DEV_CALL_MS_MAX / 1000, p->probe.reason);
    } else {
        return;
    }
    reply_with(p, p->probe.ready ? EXIT_FINE : EXIT_UNKNOWN, &text);
}

/* ---- starting ---- */

static int start_peer(struct cluster *c, struct peer *p)
{
    const struct dev_peer_plan *plan = p->plan;
    char mqtt[32] = "";
    int log_fd = -1;
    pid_t pid = dev_spawn(c->plan, plan, &log_fd);
    if (pid < 0)
        return args_fail(EXIT_SYSTEM, "dev: cannot start %s: %s", plan->name, strerror(errno));
    p->pid = pid;
    p->restart_at_ms = 0;
    dev_log_attach(&p->log, &c->loop, log_fd);
    if (plan->mqtt_port != 0)
        (void)snprintf(mqtt, sizeof mqtt, " mqtt=127.0.0.1:%u", plan->mqtt_port);
    printf("peer=%s pid=%d client=127.0.0.1:%u gossip=127.0.0.1:%u replication=127.0.0.1:%u "
           "admin=127.0.0.1:%u%s\n",
           plan->name, (int)pid, plan->client_port, plan->gossip_port, plan->replication_port,
           plan->admin_port, mqtt);
    return EXIT_FINE;
}

static void start_on_request(struct cluster *c, struct peer *p)
{
    if (start_peer(c, p) == EXIT_FINE) return;
    dev_control_reply(p->call, EXIT_SYSTEM, "cannot start %s; the terminal of dunlin dev says why",
                      p->plan->name);
    p->call = NULL;
}

/* Does not wait for a peer that has died, as long as a majority serves. */
static void say_ready_if_due(struct cluster *c)
{
    if (c->said_ready || !majority_runs(c)) return;
    for (uint32_t i = 0; i < c->plan->count; i++)
        if (c->peers[i].pid != 0 && !c->peers[i].probe.ready) return;
    c->said_ready = true;
    (void)fprintf(stderr, "The dashboard is at http://127.0.0.1:%u/\n",
                  first_running(c)->plan->admin_port);
    puts("ready");
}

static void on_tick(uv_timer_t *timer)
{
    struct cluster *c = timer->data;
    uint64_t now_ms = uv_now(&c->loop);
    bool busy = false;
    say_ready_if_due(c);
    for (struct peer *p = c->peers; p < c->peers + c->plan->count; p++) {
        if (p->restart_at_ms != 0 && now_ms >= p->restart_at_ms && start_peer(c, p) != EXIT_FINE)
            p->restart_at_ms = now_ms + RESTART_MS;
        if (p->call != NULL && !p->killed) reply_started_if_due(c, p, now_ms);
        if (p->pid != 0) dev_probe_ask(&p->probe);
        busy |= p->restart_at_ms != 0 || (p->pid != 0 && !p->probe.ready);
    }
    if (!busy) uv_timer_stop(timer);
}

/* The ticks end by themselves when no peer is starting. */
static void start_ticks(struct cluster *c)
{
    if (!c->stopping) uv_timer_start(&c->tick, on_tick, TICK_MS, TICK_MS);
}

/* ---- stopping ---- */

static void signal_all(const struct cluster *c, int number)
{
    for (uint32_t i = 0; i < c->plan->count; i++)
        if (c->peers[i].pid != 0) (void)kill(c->peers[i].pid, number);
}

/* Lets the loop run out, once all children are gone. */
static void close_if_stopped(struct cluster *c)
{
    if (!c->stopping || first_running(c) != NULL || uv_is_closing((uv_handle_t *)&c->tick)) return;
    for (size_t i = 0; i < DUN_COUNT(c->signals); i++)
        uv_close((uv_handle_t *)&c->signals[i], NULL);
    uv_close((uv_handle_t *)&c->tick, NULL);
    uv_close((uv_handle_t *)&c->stop_deadline, NULL);
    dev_control_close(&c->control);
}

static void on_stop_deadline(uv_timer_t *timer)
{
    struct cluster *c = timer->data;
    for (uint32_t i = 0; i < c->plan->count; i++)
        if (c->peers[i].pid != 0)
            (void)fprintf(stderr, "dunlin: %s did not stop within %d seconds; killing it\n",
                          c->peers[i].plan->name, STOP_MS / 1000);
    signal_all(c, SIGKILL);
}

static void stop_all(struct cluster *c, int status)
{
    c->stopping = true;
    c->status = status;
    uv_timer_stop(&c->tick);
    for (struct peer *p = c->peers; p < c->peers + c->plan->count; p++) {
        if (p->call != NULL)
            dev_control_reply(p->call, EXIT_UNAVAILABLE, "the cluster is stopping");
        p->call = NULL;
    }
    signal_all(c, SIGTERM);
    uv_timer_start(&c->stop_deadline, on_stop_deadline, STOP_MS, 0);
    close_if_stopped(c);
}

static void on_stop_signal(uv_signal_t *handle, int number)
{
    struct cluster *c = handle->data;
    (void)number;
    if (c->stopping) /* asked twice: at once */
        signal_all(c, SIGKILL);
    else
        stop_all(c, EXIT_FINE);
}

/* ---- deaths ---- */

/* @how is from waitpid(). A peer that someone killed or stopped has not failed. */
static bool has_failed(int how)
{
    if (WIFEXITED(how)) return WEXITSTATUS(how) != 0;
    return WTERMSIG(how) != SIGKILL && WTERMSIG(how) != SIGTERM && WTERMSIG(how) != SIGINT;
}

static void report_death(const struct peer *p, int how)
{
    (void)fprintf(stderr, "dunlin: %s %s %d\n", p->plan->name,
                  WIFSIGNALED(how) ? "was ended by signal" : "exited with status",
                  WIFSIGNALED(how) ? WTERMSIG(how) : WEXITSTATUS(how));
}

static void after_unrequested_death(struct cluster *c, struct peer *p, int how)
{
    if (p->call != NULL)
        dev_control_reply(p->call, EXIT_REFUSED,
                          "%s ended before it was ready; the terminal of dunlin dev says why",
                          p->plan->name);
    p->call = NULL;
    /* A first start needs every voter, and another try would fail in the same way. */
    if (!c->said_ready && has_failed(how))
        stop_all(c, args_fail(EXIT_REFUSED, "dev: %s could not start, so the cluster stops",
                              p->plan->name));
    else if (!c->plan->restart && first_running(c) == NULL)
        stop_all(c, args_fail(EXIT_REFUSED, "dev: no peer is left"));
}

static void reap_peer(struct cluster *c, struct peer *p, int how)
{
    bool requested = p->killed, had_majority = majority_runs(c);
    p->pid = 0;
    p->killed = false;
    dev_probe_reset(&p->probe);
    dev_log_detach(&p->log, has_failed(how));
    if (c->stopping) {
        if (has_failed(how)) report_death(p, how);
        close_if_stopped(c);
        return;
    }
    printf("died=%s\n", p->plan->name);
    if (requested)
        (void)fprintf(stderr, "dunlin: %s was killed on request\n", p->plan->name);
    else
        report_death(p, how);
    if (c->plan->restart) p->restart_at_ms = uv_now(&c->loop) + RESTART_MS;
    if (!requested)
        after_unrequested_death(c, p, how);
    else if (p->verb == DEV_RESTART)
        start_on_request(c, p);
    else
        reply_killed(c, p);
    if (had_majority && !majority_runs(c) && !c->stopping && !c->plan->restart) {
        struct dun_buf text = {0};
        describe_lost_majority(c, &text);
        (void)fprintf(stderr, "%.*s\n", (int)text.len, (const char *)text.data);
        dun_buf_deinit(&text);
    }
    start_ticks(c);
}

static void on_child(uv_signal_t *handle, int number)
{
    struct cluster *c = handle->data;
    (void)number;
    for (struct peer *p = c->peers; p < c->peers + c->plan->count; p++) {
        int how;
        if (p->pid != 0 && waitpid(p->pid, &how, WNOHANG) == p->pid) reap_peer(c, p, how);
    }
}

/* ---- requests ---- */

static void refuse_unknown_peer(const struct cluster *c, struct dev_call *call, const char *name)
{
    struct dun_buf names = {0};
    for (uint32_t i = 0; i < c->plan->count; i++)
        dun_buf_printf(&names, "%s%s", i > 0 ? ", " : "", c->peers[i].plan->name);
    dev_control_reply(call, EXIT_REFUSED, "there is no peer \"%s\"; this cluster has %.*s", name,
                      (int)names.len, (const char *)names.data);
    dun_buf_deinit(&names);
}

static void begin_request(struct cluster *c, struct peer *p, struct dev_call *call,
                          enum dev_verb verb)
{
    /* A peer that does not become ready can still be killed. */
    if (p->call != NULL)
        dev_control_reply(p->call, EXIT_REFUSED, "%s was killed before it was ready",
                          p->plan->name);
    p->call = call;
    p->verb = verb;
    p->deadline_ms = uv_now(&c->loop) + DEV_CALL_MS_MAX;
    p->killed = p->pid != 0;
    if (p->killed)
        (void)kill(p->pid, SIGKILL);
    else
        start_on_request(c, p);
    start_ticks(c);
}

static void on_call(void *ctx, struct dev_call *call, enum dev_verb verb, const char *name)
{
    struct cluster *c = ctx;
    struct peer *p = c->peers, *end = c->peers + c->plan->count;
    const char *port = c->plan->port_option;
    while (p < end && strcmp(p->plan->name, name) != 0)
        p++;
    if (c->stopping)
        dev_control_reply(call, EXIT_UNAVAILABLE, "the cluster is stopping");
    else if (p == end)
        refuse_unknown_peer(c, call, name);
    else if (p->killed)
        dev_control_reply(call, EXIT_REFUSED, "another command is killing %s; try again", name);
    else if (verb == DEV_KILL && p->pid == 0)
        dev_control_reply(call, EXIT_REFUSED,
                          "%s is not running; to start it: dunlin dev start %s%s", name, name,
                          port);
    else if (verb == DEV_START && p->pid != 0)
        dev_control_reply(call, EXIT_REFUSED,
                          "%s is already running; to restart it: dunlin dev restart %s%s", name,
                          name, port);
    else
        begin_request(c, p, call, verb);
}

/* ---- setting up ---- */

static int open_peers(struct cluster *c)
{
    int status = EXIT_FINE;
    for (uint32_t i = 0; i < c->plan->count && status == EXIT_FINE; i++) {
        struct peer *p = &c->peers[i];
        p->plan = &c->plan->peers[i];
        p->log =
            (struct dev_log){.plan = c->plan, .name = p->plan->name, .is_down = is_down, .ctx = c};
        dev_probe_init(&p->probe, &c->loop, p->plan);
        status = dev_log_open(&p->log);
    }
    return status;
}

static int supervise(struct cluster *c)
{
    static const int numbers[DUN_COUNT(c->signals)] = {SIGINT, SIGTERM, SIGHUP, SIGCHLD};
    for (size_t i = 0; i < DUN_COUNT(numbers); i++) {
        (void)uv_signal_init(&c->loop, &c->signals[i]);
        c->signals[i].data = c;
        (void)uv_signal_start(&c->signals[i], numbers[i] == SIGCHLD ? on_child : on_stop_signal,
                              numbers[i]);
    }
    (void)uv_timer_init(&c->loop, &c->tick);
    (void)uv_timer_init(&c->loop, &c->stop_deadline);
    c->tick.data = c->stop_deadline.data = c;
    for (uint32_t i = 0; i < c->plan->count && !c->stopping; i++)
        if (start_peer(c, &c->peers[i]) != EXIT_FINE) stop_all(c, EXIT_SYSTEM);
    start_ticks(c);
    (void)uv_run(&c->loop, UV_RUN_DEFAULT);
    return c->status;
}

int dev_cluster_run(const struct dev_plan *plan)
{
    struct cluster *c = dun_calloc(1, sizeof *c + plan->count * sizeof c->peers[0]);
    c->plan = plan;
    c->control = (struct dev_control){.on_call = on_call, .ctx = c};
    int rc = uv_loop_init(&c->loop);
    DUN_ASSERT(rc == 0);
    int status = open_peers(c);
    if (status == EXIT_FINE)
        status = dev_control_listen(&c->control, &c->loop, (uint32_t)plan->port);
    if (status == EXIT_FINE) status = supervise(c);
    rc = uv_loop_close(&c->loop);
    DUN_ASSERT(rc == 0);
    for (uint32_t i = 0; i < plan->count; i++)
        dev_log_close(&c->peers[i].log);
    dun_free(c);
    return status;
}
