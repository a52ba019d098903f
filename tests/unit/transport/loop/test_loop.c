/* Claims of transport/loop/loop.h: a peer of one voter with real threads and sockets, whose links
 * to others are a function of the test. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "cluster/swim/swim_internal.h"
#include "tests/lib/text.h"
#include "tests/unit/transport/loop/blocking_client.h"
#include "tests/unit/transport/loop/no_link.h"
#include "transport/codec/ws.h"
#include "transport/loop/core.h"
#include "transport/loop/loop.h"
#include "transport/loop/loop_impl.h"
#include "transport/loop/worker.h"
#include "transport/net/conn.h"
#include "transport/net/listen.h"
#include "transport/protocol/route.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { BOOT = 1000, GROUPS = 4, HISTORY = 100000 };

static const struct hub_namespace namespaces[] = {
    {.store = {.history_size = HISTORY, .history_ttl_ms = 3600000}, .force_recovery = true},
};

static const struct stream_ops *carried_by = &stream_tcp; /* the next peer's clients */
static uint32_t pinged_each_s;                            /* the same; 0: the default */

struct peer {
    struct loop *loop;
    struct dun_log log;
    uint16_t port, admin;
    atomic_ullong boot;
    atomic_uint overflows, fatals, unready;
    atomic_bool held;       /* the core waits until it is false, */
    atomic_uint passes;     /* or this is not 0 */
    atomic_uint reports;    /* that the core has begun */
    atomic_ullong held_ms;  /* when it first waited; 0: never */
    atomic_bool other_key;  /* the other voters have one */
    char unready_line[256]; /* the first such line */
    char fatal[256];
};

static void on_log(void *ctx, enum dun_log_level level, const char *line)
{
    struct peer *p = ctx;
    (void)level;
    if (strncmp(line, "worker_overflow", 15) == 0) atomic_fetch_add(&p->overflows, 1);
    if (strncmp(line, "unready ", 8) != 0) return;
    if (atomic_load(&p->unready) == 0)
        snprintf(p->unready_line, sizeof p->unready_line, "%s", line);
    atomic_fetch_add(&p->unready, 1);
}

static void on_boot(void *ctx, uint64_t boot)
{
    atomic_store(&((struct peer *)ctx)->boot, boot);
}

static void on_fatal(void *ctx, const char *addr)
{
    struct peer *p = ctx;
    if (atomic_load(&p->fatals) == 0) snprintf(p->fatal, sizeof p->fatal, "%s", addr);
    atomic_fetch_add(&p->fatals, 1);
}

/* The core asks for these at each status. */
static void on_link_stats(void *ctx, struct link_stats *out)
{
    struct peer *p = ctx;
    *out = (struct link_stats){0};
    atomic_fetch_add(&p->reports, 1);
    while (atomic_load(&p->held) && atomic_exchange(&p->passes, 0) == 0) {
        if (atomic_load(&p->held_ms) == 0) atomic_store(&p->held_ms, dun_clock_mono_ms());
        usleep(1000);
    }
}

static bool has_other_key(void *ctx, const char *name)
{
    struct peer *p = ctx;
    return strcmp(name, "n2") == 0 && atomic_load(&p->other_key);
}

/* Of one address. */
struct limits {
    uint32_t connections;
};

static struct loop_listener any_port(void)
{
    return (struct loop_listener){
        .addr = "127.0.0.1:0", .stream = carried_by, .protocol = &protocol_http};
}

/* @other: a second voter, which does not exist; NULL: none. @limits: NULL: none. */
static struct peer *peer_start_with(uint32_t workers, uint64_t inbox_bytes, const char *seed,
                                    const char *other, const struct limits *limits)
{
    struct peer *p = dun_calloc(1, sizeof *p);
    char why[256] = "";
    p->log = (struct dun_log){.write = on_log, .ctx = p, .level_min = DUN_LOG_DEBUG};
    static const struct addr_net local = {.addr = IN6ADDR_ANY_INIT, .bits = 0};
    struct loop_config lc = {.listeners = {any_port()},
                             .listener_count = 1,
                             .admin = any_port(),
                             .workers = workers,
                             .trusted = &local,
                             .trusted_count = limits == NULL,
                             .max_per_address = limits == NULL ? 0 : limits->connections,
                             .group_count = GROUPS,
                             .store_memory = 256 << 20,
                             .worker_inbox_bytes = inbox_bytes,
                             .log = &p->log,
                             .ctx = p,
                             .name_taken = on_fatal};
    lc.admin.stream = &stream_tcp;
    lc.admin.protocol = &protocol_admin;
    lc.session = (struct hub_options){.name = "n1",
                                      .version = "test",
                                      .insecure = true,
                                      .api_key = "",
                                      .ping_s = pinged_each_s,
                                      .pong_s = pinged_each_s * 3600,
                                      .namespaces = namespaces,
                                      .namespace_count = DUN_COUNT(namespaces)};
    struct node_config nc = {.name = "n1",
                             .voters = {"n1"},
                             .voter_count = 1,
                             .gossip_addr = "127.0.0.1:1",
                             .replication_addr = "127.0.0.1:2",
                             .client_addr = "127.0.0.1:3",
                             .version = "test",
                             .prng_seed = 7};
    if (seed != NULL) nc.seeds[nc.seed_count++] = seed;
    if (other != NULL) nc.voters[nc.voter_count++] = other;
    if (loop_create(&p->loop, &lc, why, sizeof why) != DUN_OK) fail_msg("%s", why);
    p->port = (uint16_t)atoi(strrchr(loop_client_addr(p->loop), ':') + 1);
    p->admin = (uint16_t)atoi(strrchr(loop_admin_addr(p->loop), ':') + 1);
    struct link_ops link = no_link;
    link.ctx = p;
    link.set_boot = on_boot;
    link.stats = on_link_stats;
    link.other_key = has_other_key;
    if (loop_start(p->loop, &nc, &link, BOOT, why, sizeof why) != DUN_OK) fail_msg("%s", why);
    return p;
}

static struct peer *peer_start(uint32_t workers, uint64_t inbox_bytes, const char *seed)
{
    return peer_start_with(workers, inbox_bytes, seed, NULL, NULL);
}

static void peer_stop(struct peer *p)
{
    loop_stop(p->loop);
    loop_destroy(p->loop);
    dun_free(p);
}

static void two_peers_never_share_a_port_even_before_they_start(void **state)
{
    (void)state;
    char why[256], addr[DUN_ADDR_MAX + 1], again[DUN_ADDR_MAX + 1];
    int fds[2], more[2];
    assert_int_equal(listen_bind("127.0.0.1:0", 2, fds, addr, why, sizeof why), DUN_OK);
    int buffer = 0;
    socklen_t len = sizeof buffer;
    assert_int_equal(getsockopt(fds[1], SOL_SOCKET, SO_RCVBUF, &buffer, &len), 0);
    assert_in_range(buffer, 64 * 1024, 2 * 64 * 1024); /* what a client sends unread is bounded */
    assert_int_equal(listen_bind(addr, 2, more, again, why, sizeof why), DUN_E_IN_USE);
    assert_non_null(strstr(why, addr));
    close(fds[0]);
    close(fds[1]);
}

static void pipelined_requests_beyond_the_output_bound_are_all_answered(void **state)
{
    (void)state;
    enum { PAGES = 3000, ROUNDS = 3 };
    struct peer *p = peer_start(1, 0, NULL);
    struct dun_buf ask = {0}, got = {0};
    await_ready(p->port);
    int fd = dial(p->port);
    for (int r = 1; r <= ROUNDS; r++) {
        ask.len = 0;
        for (int i = 0; i < PAGES; i++)
            dun_buf_str(&ask, "GET /readyz HTTP/1.1\r\nHost: h\r\n\r\n");
        dun_buf_str(&ask, "POST /api/publish HTTP/1.1\r\nHost: h\r\nContent-Length: 24\r\n\r\n"
                          "{\"channel\":\"a\",\"data\":1}");
        say(fd, ask.data, ask.len); /* the sockets take a round, though nobody reads */
        char last[32];
        snprintf(last, sizeof last, "{\"result\":{\"offset\":%d", r);
        assert_true(hear_until(fd, &got, last));
        uint32_t count = text_count((const char *)got.data, "HTTP/1.1 200");
        assert_true(count >= (uint32_t)(r * (PAGES + 1)));
    }
    assert_true(got.len > 2 * SESSION_OUT_MAX);
    close(fd);
    dun_buf_deinit(&ask);
    dun_buf_deinit(&got);
    peer_stop(p);
}

/* ---- from other peers ---- */

static void gossip(struct peer *p, enum swim_packet_type type, const char *from_addr,
                   uint64_t from_boot)
{
    struct dun_buf b = {0};
    struct swim_packet packet = {
        .type = type, .from_addr = dun_slice_str(from_addr), .seq = 1, .joined = true};
    struct hub_status st;
    loop_status(p->loop, &st);
    struct label label = {.cluster = st.node.identity.id};
    if (!dun_id_is_none(label.cluster)) label_write(&b, &label);
    swim_wire_write(&b, &packet);
    struct link_events events = loop_link_events(p->loop);
    events.packet(events.ctx, NODE_GOSSIP, "n1", from_boot, dun_buf_view(&b));
    dun_buf_deinit(&b);
}

static void an_outlived_peer_raises_its_boot_and_keeps_its_memory(void **state)
{
    (void)state;
    struct peer *p = peer_start(2, 0, NULL);
    struct dun_buf first = {0}, again = {0}, events = {0};
    await_ready(p->port);
    publish(p->port, &first);
    int fd = stream(p->port, "");
    assert_true(hear_until(fd, &events, "\n\nid: ") || has(&events, "id: "));
    uint64_t known = dun_clock_wall_ms() + 1000000; /* a life of ours with a clock ahead */
    gossip(p, SWIM_GOSSIP, "127.0.0.1:1", known);
    uint64_t until = dun_clock_mono_ms() + DEADLINE_MS;
    while (atomic_load(&p->boot) <= known && dun_clock_mono_ms() < until)
        usleep(1000);
    assert_true(atomic_load(&p->boot) > known);
    publish(p->port, &again);
    assert_true(hear_until(fd, &events, ":2\n")); /* its client has stayed */
    close(fd);
    const char *a = strstr((const char *)first.data, "\"epoch\":"),
               *b = strstr((const char *)again.data, "\"epoch\":");
    assert_non_null(a);
    assert_non_null(b);
    assert_string_equal(a, b);
    dun_buf_deinit(&first);
    dun_buf_deinit(&again);
    dun_buf_deinit(&events);
    peer_stop(p);
}

static void a_name_that_is_taken_is_fatal_and_says_by_whom(void **state)
{
    (void)state;
    struct peer *p = peer_start(1, 0, "127.0.0.1:9");
    uint64_t until = dun_clock_mono_ms() + DEADLINE_MS;
    while (atomic_load(&p->fatals) == 0 && dun_clock_mono_ms() < until) {
        gossip(p, SWIM_PUSH_PULL_REPLY, "127.0.0.1:9", BOOT - 1);
        usleep(1000);
    }
    assert_true(atomic_load(&p->fatals) > 0);
    loop_stop(p->loop);
    assert_string_equal(p->fatal, "127.0.0.1:9");
    loop_destroy(p->loop);
    dun_free(p);
}

/* ---- overflow ---- */

/* Reads @fd until event @last; every id from @first on comes once and in order. */
enum { THREADS_MAX = 64 };

/* How often each thread of this process has gone to sleep, in the order of their creation. */
static uint32_t count_sleeps(unsigned long out[THREADS_MAX])
{
    uint32_t count = 0;
    DIR *tasks = opendir("/proc/self/task");
    for (const struct dirent *e; (e = readdir(tasks)) != NULL && count < THREADS_MAX;) {
        char line[300];
        snprintf(line, sizeof line, "/proc/self/task/%s/status", e->d_name);
        FILE *f = e->d_name[0] == '.' ? NULL : fopen(line, "re");
        if (f == NULL) continue;
        while (fgets(line, sizeof line, f) != NULL)
            count += sscanf(line, "voluntary_ctxt_switches: %lu", &out[count]) == 1;
        fclose(f);
    }
    closedir(tasks);
    return count;
}

static void a_publish_wakes_no_worker_without_a_subscriber(void **state)
{
    (void)state;
    enum { PUBLISHES = 400 };
    unsigned long before[THREADS_MAX], after[THREADS_MAX];
    struct dun_buf got = {0};
    struct peer *p = peer_start(8, 0, NULL);
    await_ready(p->admin);
    int fd = dial_ws(p->port);
    uint32_t threads = count_sleeps(before), woken = 0;
    for (int i = 0; i < PUBLISHES; i++) {
        say_ws_text(fd, "{\"id\":2,\"publish\":{\"channel\":\"a\",\"data\":1}}");
        assert_true(hear_until(fd, &got, "\"publish\":"));
        got.len = 0;
        usleep(500); /* so that the workers sleep */
    }
    assert_int_equal(count_sleeps(after), threads);
    for (uint32_t i = 0; i < threads; i++)
        woken += after[i] - before[i] > PUBLISHES / 2;
    assert_in_range(woken, 1, 3); /* this thread, the publisher's worker, perhaps the core */
    close(fd);
    dun_buf_deinit(&got);
    peer_stop(p);
}

static void expect_events(int fd, uint64_t first, uint64_t last)
{
    struct dun_buf b = {0};
    uint64_t next = first;
    while (next <= last) {
        if (!hear(fd, &b)) fail_msg("the stream ended before %llu", (unsigned long long)next);
        dun_buf_byte(&b, 0);
        b.len--;
        char *at = (char *)b.data, *end;
        while ((end = strstr(at, "\n\n")) != NULL) {
            char *id = strstr(at, "id: "), *data = strstr(at, "data: ");
            char *name = strstr(at, "event: ");
            assert_null(strstr(at, "event: gap"));
            bool message = name == NULL || name > end; /* no position, no ping */
            if (message && data != NULL && data < end) {
                assert_true(id != NULL && id < end);
                assert_int_equal(strtoull(strchr(id + 4, ':') + 1, NULL, 10), next);
                assert_int_equal(strtoull(data + 6, NULL, 10), next);
                next++;
            }
            at = end + 2;
        }
        dun_buf_drop_front(&b, (size_t)(at - (char *)b.data));
    }
    dun_buf_deinit(&b);
}

static void subscribers_get_everything_in_order_when_inboxes_overflow(void **state)
{
    (void)state;
    static const uint64_t bounds[] = {1, 2000}; /* no batch fits; some do */
    enum { STREAMS = 6, MESSAGES = 3000, BURST = 50 };
    for (size_t i = 0; i < DUN_COUNT(bounds); i++) {
        struct peer *p = peer_start(2, bounds[i], NULL);
        int fds[STREAMS];
        await_ready(p->port);
        for (int k = 0; k < STREAMS; k++) {
            struct dun_buf b = {0};
            fds[k] = stream(p->port, "");
            assert_true(hear_until(fds[k], &b, "id: "));
            dun_buf_deinit(&b);
        }
        int ws = dial_ws(p->port);
        struct dun_buf text = {0}, answers = {0};
        for (int n = 1; n <= MESSAGES; n++) {
            dun_buf_printf(&text, "{\"id\":%d,\"publish\":{\"channel\":\"a\",\"data\":%d}}\n",
                           n + 1, n);
            if (n % BURST != 0 && n % 7 != 0) continue; /* batches of many sizes */
            char last[32];
            say_ws(ws, &text);
            text.len = 0;
            snprintf(last, sizeof last, "{\"id\":%d,\"publish\":{}}", n + 1);
            if (n % BURST == 0) assert_true(hear_until(ws, &answers, last));
            if (n % BURST == 0) answers.len = 0;
        }
        for (int k = 0; k < STREAMS; k++) {
            expect_events(fds[k], 1, MESSAGES);
            close(fds[k]);
        }
        assert_true(atomic_load(&p->overflows) > 0);
        close(ws);
        dun_buf_deinit(&text);
        dun_buf_deinit(&answers);
        peer_stop(p);
    }
}

static void a_message_with_skip_history_that_overflows_ends_the_stream(void **state)
{
    struct dun_buf got = {0}, answer = {0};
    struct peer *p = peer_start(1, 1, NULL);
    (void)state;
    await_ready(p->port);
    int fd = stream(p->port, "");
    assert_true(hear_until(fd, &got, "id: "));
    request(p->port,
            "POST /api/publish HTTP/1.1\r\nHost: h\r\nConnection: close\r\nContent-Length: 44\r\n"
            "\r\n{\"channel\":\"a\",\"data\":1,\"skip_history\":true}",
            &answer);
    assert_true(hear_until(fd, &got, ": insufficient state\n"));
    close(fd);
    dun_buf_deinit(&got);
    dun_buf_deinit(&answer);
    peer_stop(p);
}

/* ---- the limit on open files ---- */

/* A peer in a process of its own that may open @files files. */
static pid_t peer_fork(rlim_t files, uint16_t *port)
{
    int up[2];
    assert_int_equal(pipe(up), 0);
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        struct rlimit lim = {files, files};
        sigset_t term;
        int sig;
        if (setrlimit(RLIMIT_NOFILE, &lim) != 0) _exit(3);
        sigemptyset(&term);
        sigaddset(&term, SIGTERM);
        sigprocmask(SIG_BLOCK, &term, NULL);
        struct peer *p = peer_start(1, 0, NULL);
        if (write(up[1], &p->port, sizeof p->port) != sizeof p->port) _exit(4);
        sigwait(&term, &sig);
        peer_stop(p);
        _exit(0);
    }
    close(up[1]);
    assert_int_equal(read(up[0], port, sizeof *port), sizeof *port);
    close(up[0]);
    return pid;
}

static void peer_end(pid_t pid)
{
    int status;
    kill(pid, SIGTERM);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 0);
}

/* false: it is told that there is no room. */
static bool ws_let_in(int fd)
{
    struct dun_buf b = {0};
    say_text(fd, ws_upgrade);
    assert_true(hear_until(fd, &b, "\r\n\r\n"));
    bool in = has(&b, "HTTP/1.1 101 ");
    if (!in) assert_true(has(&b, "HTTP/1.1 503 "));
    b.len = 0;
    if (in) {
        say_ws_text(fd, "{\"id\":1,\"connect\":{}}");
        assert_true(hear_until(fd, &b, "\"connect\":{"));
    }
    dun_buf_deinit(&b);
    return in;
}

static void a_full_peer_keeps_its_clients_and_room_for_those_who_ask(void **state)
{
    (void)state;
    enum {
        FILES = 669,
        PLACES = 344, /* the limit less what the peer reserves */
        CLIENTS = PLACES - WORKER_GUESTS_MIN,
        MORE = 100
    };
    static int clients[CLIENTS], silent[MORE];
    uint16_t port;
    pid_t pid = peer_fork(FILES, &port);
    await_ready(port);
    int first = dial(port); /* says nothing for longest */
    for (int k = 0; k < CLIENTS; k++) {
        clients[k] = dial(port);
        assert_true(ws_let_in(clients[k]));
    }
    int late = dial(port);
    assert_false(ws_let_in(late));
    for (int k = 0; k < MORE; k++)
        silent[k] = dial(port);
    await_ready(port);
    assert_false(alive(first));
    assert_true(alive(silent[MORE - 1]));
    for (int k = 0; k < CLIENTS; k++) { /* connected clients stay */
        struct dun_buf b = {0};
        say_ws_text(clients[k], "{\"id\":2,\"publish\":{\"channel\":\"a\",\"data\":1}}");
        assert_true(hear_until(clients[k], &b, "\"id\":2,\"publish\""));
        dun_buf_deinit(&b);
        close(clients[k]);
    }
    for (int k = 0; k < MORE; k++)
        close(silent[k]);
    close(first);
    close(late);
    for (bool in = false; !in; close(late)) { /* until the peer has noticed that they are closed */
        late = dial(port);
        in = ws_let_in(late);
    }
    peer_end(pid);
}

static void one_address_has_so_many_connections_and_no_more(void **state)
{
    (void)state;
    enum { MANY = 5, WORKERS = 3 };
    static const struct limits limits = {MANY};
    struct peer *p = peer_start_with(WORKERS, 0, NULL, NULL, &limits);
    int fds[MANY];
    await_ready(p->port);
    for (int k = 0; k < MANY; k++) {
        do { /* the end of await_ready's may not be seen yet */
            fds[k] = dial(p->port);
        } while (!alive(fds[k]) && close(fds[k]) == 0);
    }
    for (int k = 0; k < MANY; k++) {
        int more = dial(p->port);
        assert_false(alive(more));
        close(more);
    }
    for (int k = 0; k < MANY; k++) {
        assert_true(alive(fds[k]));
        close(fds[k]);
    }
    await_ready(p->port);
    peer_stop(p);
}

static void who_ends_its_half_still_gets_its_answers(void **state)
{
    (void)state;
    static const char ask[] = "POST /api/publish HTTP/1.1\r\nHost: h\r\nContent-Length: 24\r\n\r\n"
                              "{\"channel\":\"a\",\"data\":1}";
    struct peer *p = peer_start(1, 0, NULL);
    await_ready(p->port);
    for (int k = 0; k < 50; k++) {
        struct dun_buf b = {0};
        uint32_t answers = 0;
        int fd = dial(p->port);
        for (int i = 0; i < 3; i++)
            say(fd, ask, sizeof ask - 1);
        shutdown(fd, SHUT_WR);
        while (hear(fd, &b)) /* and the peer ends the connection by itself */
            ;
        for (size_t at = 0; at + 9 < b.len; at++)
            answers += memcmp(b.data + at, "\"offset\":", 9) == 0;
        assert_int_equal(answers, 3);
        dun_buf_deinit(&b);
        close(fd);
    }
    peer_stop(p);
}

static void without_a_descriptor_clients_are_served_and_newcomers_wait(void **state)
{
    (void)state;
    static const struct rlimit none = {3, 600}, plenty = {600, 600};
    uint16_t port;
    pid_t pid = peer_fork(plenty.rlim_cur, &port);
    await_ready(port);
    int inside = dial(port);
    assert_true(alive(inside));
    assert_int_equal(prlimit(pid, RLIMIT_NOFILE, &none, NULL), 0);
    int late = dial(port); /* the kernel takes it; the peer cannot */
    for (int k = 0; k < 100; k++)
        assert_true(alive(inside));
    assert_int_equal(prlimit(pid, RLIMIT_NOFILE, &plenty, NULL), 0);
    assert_true(alive(late));
    close(late);
    close(inside);
    peer_end(pid);
}

static void a_peer_with_too_few_descriptors_does_not_start(void **state)
{
    (void)state;
    static const struct rlimit few = {256, 256};
    struct loop *l;
    char why[256] = "";
    struct loop_config lc = {.listeners = {any_port()}, .listener_count = 1, .workers = 2};
    int status;
    pid_t pid = fork(); /* a hard limit cannot be raised again */
    assert_true(pid >= 0);
    if (pid == 0) {
        if (setrlimit(RLIMIT_NOFILE, &few) != 0) _exit(3);
        if (loop_create(&l, &lc, why, sizeof why) != DUN_E_CONFIG) _exit(4);
        _exit(strstr(why, "may have 256 and needs 458") == NULL ? 5 : 0);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 0);
}

/* ---- a crowd ---- */

enum { CROWD = 100, LEAVERS = 8 };

static void reset(int fd)
{
    static const struct linger now = {.l_onoff = 1};
    setsockopt(fd, SOL_SOCKET, SO_LINGER, &now, sizeof now);
    close(fd);
}

/* The crowd takes all turns; subscribers that said two things only, and so wait for theirs, are
 * gone when a message for them comes. */
static void leave_while_it_waits(const struct peer *p, int publisher, int n)
{
    static const char joins[] = "{\"id\":1,\"connect\":{}}\n"
                                "{\"id\":2,\"subscribe\":{\"channel\":\"a\"}}";
    int crowd[CROWD], leavers[LEAVERS];
    char text[80], answer[40];
    struct dun_buf b = {0};
    for (int k = 0; k < LEAVERS; k++)
        leavers[k] = dial_ws_saying(p->port, joins, "\"id\":2,\"subscribe\":{");
    for (int k = 0; k < CROWD; k++)
        crowd[k] = dial(p->port);
    for (int k = 0; k < CROWD; k++)
        say_text(crowd[k], "GET /healthz HTTP/1.1\r\nHost: h\r\n\r\n");
    for (int k = 0; k < LEAVERS; k++) {
        say_ws_text(leavers[k], "{}");
        reset(leavers[k]);
    }
    snprintf(text, sizeof text, "{\"id\":%d,\"publish\":{\"channel\":\"a\",\"data\":1}}", n);
    snprintf(answer, sizeof answer, "\"id\":%d,\"publish\":{}", n);
    say_ws_text(publisher, text);
    assert_true(hear_until(publisher, &b, answer));
    for (int k = 0; k < CROWD; k++) {
        b.len = 0;
        assert_true(hear_until(crowd[k], &b, "{}\n"));
        close(crowd[k]);
    }
    dun_buf_deinit(&b);
}

static void connections_may_go_while_they_wait_for_their_turn(void **state)
{
    (void)state;
    struct peer *p = peer_start(1, 0, NULL);
    await_ready(p->port);
    int publisher = dial_ws(p->port), late[CROWD];
    for (int n = 2; n < 22; n++)
        leave_while_it_waits(p, publisher, n);
    for (int k = 0; k < CROWD; k++)
        late[k] = dial(p->port);
    for (int k = 0; k < CROWD; k++)
        say_text(late[k], "GET /healthz HTTP/1.1\r\nHost: h\r\n\r\n");
    peer_stop(p); /* while those wait */
    for (int k = 0; k < CROWD; k++)
        close(late[k]);
    close(publisher);
}

/* ---- stop ---- */

static void stop_in_thread(void *arg)
{
    loop_stop(arg);
}

/* Replies and the close's code, in order; asserts that replies are a prefix of ids from 2 on. */
static uint32_t replies_before_close(const struct dun_buf *got, uint16_t *code)
{
    struct ws_frame fr;
    struct dun_slice reason;
    size_t at = 0, used;
    uint32_t count = 0;
    *code = 0;
    while (ws_decode(got->data + at, got->len - at, WS_CLIENT, 64 << 20, &fr, &used) == DUN_OK) {
        at += used;
        assert_int_equal(*code, 0); /* nothing after the close */
        if (fr.opcode == WS_CLOSE) {
            assert_int_equal(ws_parse_close(fr.payload, code, &reason), DUN_OK);
            continue;
        }
        for (size_t i = 0; i + 6 < fr.payload.len; i++)
            count += memcmp(fr.payload.data + i, "{\"id\":", 6) == 0;
    }
    return count;
}

static void a_stop_answers_the_publishes_it_has_taken_before_it_closes(void **state)
{
    (void)state;
    enum { PUBLISHES = 200 };
    for (int turn = 0; turn < 5; turn++) {
        struct peer *p = peer_start(1, 0, NULL);
        uv_thread_t thread;
        struct dun_buf text = {0}, got = {0};
        uint16_t code;
        await_ready(p->port);
        int ws = dial_ws(p->port);
        for (int n = 0; n < PUBLISHES; n++)
            dun_buf_printf(&text, "{\"id\":%d,\"publish\":{\"channel\":\"a\",\"data\":%d}}\n",
                           n + 2, n);
        say_ws(ws, &text); /* one message: taken whole or not at all */
        if (turn > 0) usleep((unsigned)turn * 200);
        assert_int_equal(uv_thread_create(&thread, stop_in_thread, p->loop), 0);
        while (hear(ws, &got))
            ;
        uint32_t count = replies_before_close(&got, &code);
        assert_int_equal(code, 3001);
        assert_true(count == PUBLISHES || count == 0);
        close(ws);
        uv_thread_join(&thread);
        peer_stop(p);
        dun_buf_deinit(&text);
        dun_buf_deinit(&got);
    }
}

static void a_peer_that_was_never_ready_says_why_at_once(void **state)
{
    (void)state;
    struct peer *p = peer_start_with(1, 0, NULL, "n2", NULL);
    uint64_t until = dun_clock_mono_ms() + DEADLINE_MS;
    struct dun_buf b = {0};
    while (atomic_load(&p->unready) == 0) {
        assert_true(dun_clock_mono_ms() < until);
        usleep(1000);
    }
    assert_memory_equal(p->unready_line, "unready name=n1 code=", 21);
    assert_non_null(strstr(p->unready_line, " why=\""));
    request(p->admin, "GET /readyz HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n", &b);
    assert_non_null(strstr((const char *)b.data, "HTTP/1.1 503"));
    assert_non_null(strstr((const char *)b.data, "\"code\":\""));
    assert_int_equal(try_dial(p->port), -1);
    atomic_store(&p->other_key, true);
    while (!has(&b, "\"code\":\"wrong_key\"")) {
        assert_true(dun_clock_mono_ms() < until);
        request(p->admin, "GET /readyz HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n", &b);
    }
    assert_true(has(&b, "\"causes\":{\"n2\":\"other_key\"}"));
    dun_buf_deinit(&b);
    peer_stop(p);
}

static void a_peer_whose_core_hangs_is_not_ready(void **state)
{
    (void)state;
    struct peer *p = peer_start(1, 0, NULL);
    struct dun_buf b = {0};
    await_ready(p->port);
    atomic_store(&p->held, true);
    uint64_t until = dun_clock_mono_ms() + DEADLINE_MS;
    do {
        b.len = 0;
        assert_true(dun_clock_mono_ms() < until);
        request(p->port, "GET /readyz HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n", &b);
    } while (!has(&b, "HTTP/1.1 503"));
    assert_true(has(&b, "\"code\":\"stalled\""));
    b.len = 0;
    request(p->admin, "GET /healthz?max_stall=1 HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n",
            &b);
    assert_true(has(&b, "HTTP/1.1 503"));

    /* The report that it then finishes describes the time before. It is newer than the one that has
     * just expired, so it must first get over a second old too. */
    for (uint64_t ms; (ms = atomic_load(&p->held_ms)) == 0 || dun_clock_mono_ms() - ms <= 1000;) {
        assert_true(dun_clock_mono_ms() < until);
        usleep(1000);
    }
    unsigned reports = atomic_load(&p->reports);
    atomic_store(&p->passes, 1);
    for (; atomic_load(&p->reports) == reports; usleep(1000))
        assert_true(dun_clock_mono_ms() < until);
    b.len = 0;
    request(p->port, "GET /readyz HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n", &b);
    assert_true(has(&b, "\"code\":\"stalled\""));
    atomic_store(&p->held, false);
    await_ready(p->port);
    dun_buf_deinit(&b);
    peer_stop(p);
}

/* ---- listeners ---- */

static struct stream flipped(const struct stream *s)
{
    return (struct stream){.ops = &stream_tcp, .fd = s->fd};
}

static void flip(uint8_t *bytes, size_t len)
{
    for (size_t i = 0; i < len; i++)
        bytes[i] ^= 0xff;
}

static dun_err flip_read(struct stream *s, uint8_t *to, size_t max, size_t *len)
{
    struct stream tcp = flipped(s);
    dun_err e = stream_tcp.read(&tcp, to, max, len);
    if (e == DUN_OK) flip(to, *len);
    return e;
}

/* Writes a few bytes of the first piece, as an encrypting stream may. */
static dun_err flip_writev(struct stream *s, const struct iovec *pieces, uint32_t count,
                           size_t *len)
{
    uint8_t part[100];
    struct stream tcp = flipped(s);
    size_t n = pieces[0].iov_len < sizeof part ? pieces[0].iov_len : sizeof part;
    assert_true(count > 0);
    memcpy(part, pieces[0].iov_base, n);
    flip(part, n);
    const struct iovec one = {part, n};
    return stream_tcp.writev(&tcp, &one, 1, len);
}

static void flip_shut(struct stream *s)
{
    struct stream tcp = flipped(s);
    stream_tcp.shut(&tcp);
}

static void flip_close(struct stream *s)
{
    struct stream tcp = flipped(s);
    stream_tcp.close(&tcp);
}

static const struct stream_ops stream_flip = {
    .read = flip_read, .writev = flip_writev, .shut = flip_shut, .close = flip_close};

static void a_listener_says_what_carries_its_bytes(void **state)
{
    (void)state;
    static const char asked[] = "GET /healthz HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n";
    carried_by = &stream_flip;
    struct peer *p = peer_start(2, 0, NULL);
    carried_by = &stream_tcp;
    struct dun_buf b = {0};
    uint8_t bytes[sizeof asked - 1];
    int fd = dial(p->port);
    memcpy(bytes, asked, sizeof bytes);
    flip(bytes, sizeof bytes);
    say(fd, bytes, sizeof bytes);
    while (hear(fd, &b))
        ;
    flip(b.data, b.len);
    assert_true(has(&b, "HTTP/1.1 200"));
    assert_true(has(&b, "{}\n"));
    close(fd);
    dun_buf_deinit(&b);
    peer_stop(p);
}

static atomic_bool next_write_is_slow;
static atomic_bool has_pinged, ping_went_first; /* since the slow write */

static bool has_piece(const struct iovec *pieces, uint32_t count, const char *text)
{
    for (uint32_t i = 0; i < count; i++)
        if (memmem(pieces[i].iov_base, pieces[i].iov_len, text, strlen(text)) != NULL) return true;
    return false;
}

static dun_err watched_writev(struct stream *s, const struct iovec *pieces, uint32_t count,
                              size_t *len)
{
    if (has_piece(pieces, count, "HTTP/1.1 200") && atomic_exchange(&next_write_is_slow, false)) {
        usleep(1100 * 1000); /* so a tick is due */
        has_pinged = false;
    }
    if (has_piece(pieces, count, "\x81\x02{}")) has_pinged = true;
    if (has_piece(pieces, count, "\"news\"")) ping_went_first = has_pinged;
    return stream_tcp.writev(s, pieces, count, len);
}

/* A broadcast can take longer than the pong timeout, which runs from the tick. */
static void a_ping_does_not_wait_behind_messages_that_follow_its_tick(void **state)
{
    (void)state;
    struct stream_ops watched = stream_tcp;
    watched.writev = watched_writev;
    carried_by = &watched;
    pinged_each_s = 1;
    struct peer *p = peer_start(1, 0, NULL);
    carried_by = &stream_tcp;
    pinged_each_s = 0;
    await_ready(p->port);
    struct dun_buf b = {0};
    int idle = dial_ws(p->port), subscriber = stream(p->port, "");
    assert_true(hear_until(subscriber, &b, "\r\n\r\n"));
    /* On a busy machine the worker may skip that tick. */
    for (uint64_t until = dun_clock_mono_ms() + DEADLINE_MS; !ping_went_first;) {
        assert_true(dun_clock_mono_ms() < until);
        int publisher = dial(p->port);
        for (int i = 0; i < CONN_NEW_INPUTS; i++)
            assert_true(alive(publisher));
        for (has_pinged = false; !has_pinged;)
            assert_true(hear(idle, &b));
        next_write_is_slow = true;
        say_text(publisher, "GET /healthz HTTP/1.1\r\nHost: h\r\n\r\n"
                            "POST /api/publish HTTP/1.1\r\nHost: h\r\nContent-Length: 29\r\n\r\n"
                            "{\"channel\":\"a\",\"data\":\"news\"}");
        b.len = 0;
        assert_true(hear_until(subscriber, &b, "\"news\""));
        close(publisher);
    }
    close(idle);
    close(subscriber);
    dun_buf_deinit(&b);
    peer_stop(p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        /* These fork: no threads yet. */
        cmocka_unit_test(a_full_peer_keeps_its_clients_and_room_for_those_who_ask),
        cmocka_unit_test(without_a_descriptor_clients_are_served_and_newcomers_wait),
        cmocka_unit_test(a_peer_with_too_few_descriptors_does_not_start),
        cmocka_unit_test(two_peers_never_share_a_port_even_before_they_start),
        cmocka_unit_test(pipelined_requests_beyond_the_output_bound_are_all_answered),
        cmocka_unit_test(one_address_has_so_many_connections_and_no_more),
        cmocka_unit_test(who_ends_its_half_still_gets_its_answers),
        cmocka_unit_test(an_outlived_peer_raises_its_boot_and_keeps_its_memory),
        cmocka_unit_test(a_name_that_is_taken_is_fatal_and_says_by_whom),
        cmocka_unit_test(a_publish_wakes_no_worker_without_a_subscriber),
        cmocka_unit_test(subscribers_get_everything_in_order_when_inboxes_overflow),
        cmocka_unit_test(a_message_with_skip_history_that_overflows_ends_the_stream),
        cmocka_unit_test(connections_may_go_while_they_wait_for_their_turn),
        cmocka_unit_test(a_peer_that_was_never_ready_says_why_at_once),
        cmocka_unit_test(a_peer_whose_core_hangs_is_not_ready),
        cmocka_unit_test(a_listener_says_what_carries_its_bytes),
        cmocka_unit_test(a_ping_does_not_wait_behind_messages_that_follow_its_tick),
        cmocka_unit_test(a_stop_answers_the_publishes_it_has_taken_before_it_closes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
