/* tests/unit/transport/client/test_client.c: the client on real sockets, with
 * fake servers that die on command. */
#include "tests/unit/transport/client/lookup_threads.h"
#include "transport/client/client.h"
#include "transport/client/client_http.h"

#include "tests/unit/transport/client/fake_server.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { DEADLINE_MS = 20 * 1000 };

struct fixture {
    uv_loop_t loop;
    struct fake_server servers[3];
    struct fake_log log;
    struct client *client;
    struct client_sub *sub;
    uint64_t received, out_of_order, gaps, recovered, retries, last_wait_ms;
    uint32_t connects, backoff_ms_max;
    int closed_code;
    bool closed, late, destroy_in_message, destroyed;
    char text[CLIENT_WHY_MAX + CLIENT_URL_MAX];
    uv_timer_t deadline;
};

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    uv_loop_init(&f->loop);
    uv_timer_init(&f->loop, &f->deadline);
    f->deadline.data = f;
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    if (f->client != NULL && !f->destroyed) client_destroy(f->client);
    for (size_t i = 0; i < DUN_COUNT(f->servers); i++)
        fake_kill(&f->servers[i]);
    uv_close((uv_handle_t *)&f->deadline, NULL);
    while (uv_loop_alive(&f->loop))
        (void)uv_run(&f->loop, UV_RUN_DEFAULT);
    int rc = uv_loop_close(&f->loop);
    free(f);
    return rc; /* nothing may be left over */
}

static void on_deadline(uv_timer_t *t)
{
    struct fixture *f = t->data;
    f->late = true;
}

#define UNTIL(f, condition)                                           \
    do {                                                              \
        (f)->late = false;                                            \
        uv_timer_start(&(f)->deadline, on_deadline, DEADLINE_MS, 0);  \
        while (!(condition) && !(f)->late)                            \
            (void)uv_run(&(f)->loop, UV_RUN_ONCE);                    \
        uv_timer_stop(&(f)->deadline);                                \
        if (!(condition)) fail_msg("waited in vain for " #condition); \
    } while (0)

static void on_connected(void *ctx, struct dun_slice id)
{
    struct fixture *f = ctx;
    (void)id;
    f->connects++;
}

static void on_message(void *ctx, struct client_sub *sub, const struct client_message *m)
{
    struct fixture *f = ctx;
    (void)sub;
    if (m->seq != f->received + 1) f->out_of_order++;
    f->received++;
    f->recovered += m->recovered;
    if (!f->destroy_in_message || f->destroyed) return;
    f->destroyed = true;
    client_destroy(f->client);
}

static void on_gap(void *ctx, struct client_sub *sub, const struct client_gap *g)
{
    struct fixture *f = ctx;
    (void)sub;
    (void)g;
    f->gaps++;
}

static void on_retrying(void *ctx, uint64_t wait_ms, const char *text)
{
    struct fixture *f = ctx;
    f->retries++;
    f->last_wait_ms = wait_ms;
    (void)snprintf(f->text, sizeof f->text, "%s", text);
}

static void on_closed(void *ctx, int code, const char *text)
{
    struct fixture *f = ctx;
    f->closed = true;
    f->closed_code = code;
    (void)snprintf(f->text, sizeof f->text, "%s", text);
}

static void start_servers(struct fixture *f, uint32_t count, char *list, size_t len)
{
    list[0] = '\0';
    for (uint32_t i = 0; i < count; i++) {
        size_t n = strlen(list);
        fake_start(&f->servers[i], &f->loop, &f->log, 0);
        (void)snprintf(list + n, len - n, "%shttp://127.0.0.1:%u", i > 0 ? "," : "",
                       f->servers[i].port);
    }
}

static void start_client(struct fixture *f, const char *list)
{
    char why[256];
    const struct client_options o = {
        .servers = list,
        .backoff_ms_max = f->backoff_ms_max != 0 ? f->backoff_ms_max : 50,
        .handlers = {.ctx = f, .connected = on_connected, .message = on_message, .gap = on_gap},
        .retrying = on_retrying,
        .closed = on_closed};
    assert_int_equal(client_create(&f->loop, &o, &f->client, why, sizeof why), DUN_OK);
    assert_int_equal(client_subscribe(f->client, "c", NULL, &f->sub), DUN_OK);
}

/* The server that has the client. */
static struct fake_server *holder(struct fixture *f)
{
    for (size_t i = 0; i < DUN_COUNT(f->servers); i++)
        for (uint32_t k = 0; k < f->servers[i].conn_count; k++)
            if (f->servers[i].conns[k]->subscribed) return &f->servers[i];
    return NULL;
}

static void each_death_of_a_server_is_survived_without_loss_or_repeat(void **state)
{
    struct fixture *f = *state;
    char list[200];
    start_servers(f, 3, list, sizeof list);
    start_client(f, list);
    for (int round = 0; round < 10; round++) {
        UNTIL(f, holder(f) != NULL);
        fake_publish(f->servers, 3);
        UNTIL(f, f->received == f->log.top);
        struct fake_server *dead = holder(f);
        uint16_t port = dead->port;
        fake_publish(f->servers, 3); /* may or may not reach it before the end */
        fake_kill(dead);
        fake_publish(f->servers, 3);
        UNTIL(f, f->received == f->log.top && holder(f) != NULL);
        assert_ptr_not_equal(holder(f), dead);
        while (uv_is_active((uv_handle_t *)&dead->listener))
            (void)uv_run(&f->loop, UV_RUN_NOWAIT);
        (void)uv_run(&f->loop, UV_RUN_NOWAIT); /* its close callbacks */
        fake_start(dead, &f->loop, &f->log, port);
    }
    assert_int_equal(f->out_of_order, 0);
    assert_int_equal(f->gaps, 0);
    assert_true(f->recovered >= 10);
}

static void all_addresses_of_a_name_are_tried(void **state)
{
    struct fixture *f = *state;
    char list[200];
    start_servers(f, 1, list, sizeof list); /* on 127.0.0.1 only; localhost may be ::1 as well */
    (void)snprintf(list, sizeof list, "http://localhost:%u", f->servers[0].port);
    for (int i = 0; i < 8; i++) {
        start_client(f, list);
        UNTIL(f, holder(f) != NULL);
        client_destroy(f->client);
        f->client = NULL;
        UNTIL(f, holder(f) == NULL);
    }
    assert_int_equal(f->retries, 0);
}

static void on_tick(uv_timer_t *t)
{
    (void)t; /* wakes the loop, so that UNTIL looks again */
}

static void the_first_reconnect_comes_within_100_ms(void **state)
{
    struct fixture *f = *state;
    char list[200];
    f->backoff_ms_max = CLIENT_BACKOFF_MS_MAX;
    start_servers(f, 3, list, sizeof list);
    start_client(f, list);
    UNTIL(f, holder(f) != NULL);
    static uv_timer_t clock; /* until teardown has run the loop */
    uv_timer_init(&f->loop, &clock);
    uv_timer_start(&clock, on_tick, 20, 20);
    for (uint64_t retries = 1; retries <= 2; retries++) {
        struct fake_server *dead = holder(f);
        fake_kill(dead);
        UNTIL(f, holder(f) != NULL && holder(f) != dead);
        assert_int_equal(f->retries, retries);
        assert_in_range(f->last_wait_ms, 0, 100);
        if (retries == 2) break;
        uint64_t lasted = uv_now(&f->loop) + CLIENT_LASTED_MS + 1;
        UNTIL(f, uv_now(&f->loop) > lasted); /* so the next loss is a first one again */
    }
    uv_close((uv_handle_t *)&clock, NULL);
}

static void when_all_are_dead_it_waits_and_comes_back(void **state)
{
    struct fixture *f = *state;
    char list[200];
    start_servers(f, 1, list, sizeof list);
    uint16_t port = f->servers[0].port;
    start_client(f, list);
    UNTIL(f, holder(f) != NULL);
    fake_kill(&f->servers[0]);
    UNTIL(f, f->retries >= 4);
    assert_non_null(strstr(f->text, "refused"));
    assert_non_null(strstr(f->text, "127.0.0.1"));
    fake_start(&f->servers[0], &f->loop, &f->log, port);
    UNTIL(f, holder(f) != NULL);
}

static void a_close_from_3500_on_is_final(void **state)
{
    struct fixture *f = *state;
    char list[200];
    start_servers(f, 2, list, sizeof list);
    f->servers[0].close_connects = f->servers[1].close_connects = 3500;
    start_client(f, list);
    UNTIL(f, f->closed);
    assert_int_equal(f->closed_code, 3500);
    assert_int_equal(f->servers[0].connects + f->servers[1].connects, 1);
}

static void a_close_below_3500_moves_on_and_does_not_spin(void **state)
{
    struct fixture *f = *state;
    char list[200];
    start_servers(f, 2, list, sizeof list);
    f->servers[0].close_connects = 3001;
    for (size_t i = 0; i < 10; i++) { /* until chance has asked the first one too */
        start_client(f, list);
        UNTIL(f, holder(f) != NULL);
        assert_ptr_equal(holder(f), &f->servers[1]);
        if (f->servers[0].connects > 0) break;
        client_destroy(f->client);
        f->client = NULL;
        UNTIL(f, holder(f) == NULL);
    }
    assert_false(f->closed);
    fake_kill(&f->servers[1]);
    uint32_t before = f->servers[0].connects;
    uint64_t retries = f->retries;
    UNTIL(f, f->servers[0].connects >= before + 3);
    assert_true(f->retries >= retries + 3); /* each with its wait */
}

static void a_full_server_is_left_alone_for_the_time_it_names(void **state)
{
    struct fixture *f = *state;
    char list[200];
    start_servers(f, 1, list, sizeof list);
    f->servers[0].full = true;
    start_client(f, list);
    UNTIL(f, f->retries == 1);
    assert_in_range(f->last_wait_ms, 1000, 2000);
    f->servers[0].full = false;
    UNTIL(f, holder(f) != NULL);
    assert_int_equal(f->retries, 1);
}

static void answered(void *ctx, const struct client_answer *a)
{
    struct fixture *f = ctx;
    assert_int_equal(a->e, DUN_OK);
    f->received++;
}

static void publishes_are_answered(void **state)
{
    struct fixture *f = *state;
    char list[200];
    start_servers(f, 1, list, sizeof list);
    start_client(f, list);
    struct dun_slice c = dun_slice_str("x"), d = dun_slice_str("1");
    assert_int_equal(client_publish(f->client, c, d, answered, f), DUN_E_CLOSED);
    UNTIL(f, f->connects == 1);
    for (int i = 0; i < 100; i++)
        assert_int_equal(client_publish(f->client, c, d, answered, f), DUN_OK);
    UNTIL(f, f->received == 100);
    assert_int_equal(f->log.top, 100);
}

static void a_handler_may_destroy_the_client(void **state)
{
    struct fixture *f = *state;
    char list[200];
    f->destroy_in_message = true;
    start_servers(f, 1, list, sizeof list);
    start_client(f, list);
    UNTIL(f, holder(f) != NULL);
    fake_publish(f->servers, 1);
    fake_publish(f->servers, 1);
    UNTIL(f, f->destroyed && holder(f) == NULL);
    assert_int_equal(f->received, 1);
}

static void destroying_while_dialling_leaves_nothing(void **state)
{
    struct fixture *f = *state;
    start_client(f, "http://127.0.0.1:1");
    client_destroy(f->client);
    f->client = NULL; /* teardown checks that the loop is empty */
    start_client(f, "http://host.invalid:1");
    (void)uv_run(&f->loop, UV_RUN_NOWAIT);
}

/* ---- HTTP ---- */

struct http_run {
    bool done, unknown;
    dun_err e;
    int status;
    uint32_t attempts;
    size_t body_len;
    char why[CLIENT_WHY_MAX];
};

static void on_http(void *ctx, const struct client_http_result *r)
{
    struct http_run *h = ctx;
    h->done = true;
    h->e = r->e;
    h->status = r->status;
    h->attempts = r->attempts;
    h->unknown = r->unknown;
    h->body_len = r->body.len;
    (void)snprintf(h->why, sizeof h->why, "%s", r->why);
}

/* @places: learns about the servers of @list; NULL: nobody does. */
static void http_publish_by(struct fixture *f, const char *list, struct client_places *places,
                            uint32_t max_ms, struct http_run *h)
{
    struct client_servers servers;
    struct dun_buf body = {0};
    char why[256], key[CLIENT_KEY_LEN + 1];
    memset(h, 0, sizeof *h);
    assert_int_equal(client_servers_parse(&servers, list, why, sizeof why), DUN_OK);
    if (places != NULL) client_places_init(places, &servers);
    client_publish_key(key);
    client_publish_body(&body, dun_slice_str("c"), dun_slice_str("{\"a\":1}"), key);
    const struct client_http_options o = {.servers = &servers,
                                          .places = places,
                                          .method = "POST",
                                          .path = "/api/publish",
                                          .body = dun_buf_view(&body),
                                          .max_ms = max_ms};
    (void)client_http_start(&f->loop, &o, on_http, h);
    UNTIL(f, h->done);
    dun_buf_deinit(&body);
}

static void http_publish(struct fixture *f, const char *list, uint32_t max_ms, struct http_run *h)
{
    http_publish_by(f, list, NULL, max_ms, h);
}

static void a_retried_publish_counts_once(void **state)
{
    struct fixture *f = *state;
    struct http_run h;
    char list[200];
    start_servers(f, 2, list, sizeof list);
    f->servers[0].http_status = -1; /* takes the message and dies before the answer */
    uint32_t retried = 0;
    for (uint64_t i = 1; i <= 20; i++) {
        http_publish(f, list, 5000, &h);
        assert_int_equal(h.e, DUN_OK);
        assert_int_equal(h.status, 200);
        assert_int_equal(f->log.top, i);
        retried += h.attempts > 1;
    }
    assert_true(retried > 0);
    assert_int_equal(f->log.repeats, retried);
}

static void server_errors_are_retried_and_client_errors_are_not(void **state)
{
    struct fixture *f = *state;
    struct http_run h;
    char list[200];
    start_servers(f, 2, list, sizeof list);
    f->servers[0].http_status = 503;
    for (int i = 0; i < 10; i++) {
        http_publish(f, list, 5000, &h);
        assert_int_equal(h.status, 200);
    }
    assert_true(f->servers[0].http_requests > 0);
    f->servers[0].http_status = f->servers[1].http_status = 401;
    http_publish(f, list, 5000, &h);
    assert_int_equal(h.status, 401);
    assert_int_equal(h.attempts, 1);
}

static void what_nobody_confirmed_is_refused_or_unknown(void **state)
{
    struct fixture *f = *state;
    static const struct {
        int http_status; /* see fake_server.h */
        bool unknown;
    } t[] = {{-1, true}, {504, true}, {503, false}, {401, false}};
    struct http_run h;
    char list[200];
    start_servers(f, 1, list, sizeof list);
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        f->servers[0].http_status = t[i].http_status;
        http_publish(f, list, 300, &h);
        assert_int_equal(h.unknown, t[i].unknown);
    }
    http_publish(f, "http://127.0.0.1:1", 200, &h);
    assert_false(h.unknown); /* it was never sent */
}

/* The refusal and its long body come in one read. */
static void a_server_that_names_a_time_is_not_asked_before(void **state)
{
    struct fixture *f = *state;
    struct client_places places;
    struct http_run h;
    char list[200];
    start_servers(f, 1, list, sizeof list);
    f->servers[0].http_status = 503;
    f->servers[0].http_headers = "Retry-After: 60\r\n";
    http_publish(f, list, 2000, &h);
    assert_int_equal(h.status, 503);
    assert_int_equal(h.attempts, 1);
    f->servers[0].http_status = 429; /* this answer is final, but the next request has to wait */
    http_publish_by(f, list, &places, 2000, &h);
    assert_int_equal(h.status, 429);
    assert_false(client_places_left(&places, uv_now(&f->loop)));
}

static void no_server_at_all_is_said_within_the_time(void **state)
{
    struct fixture *f = *state;
    struct http_run h;
    http_publish(f, "http://127.0.0.1:1", 200, &h);
    assert_int_equal(h.e, DUN_E_IO);
    assert_non_null(strstr(h.why, "http://127.0.0.1:1"));
    assert_true(h.attempts > 1);
}

/* The server sends one piece every PAUSE_MS, and either all of them or only the first. */
static void a_response_has_time_while_it_moves(void **state)
{
    enum { PIECE = 16 << 10, PIECES = 15, PAUSE_MS = 100, ANSWER_MS = 1000 };
    struct fixture *f = *state;
    struct fake_server *server = &f->servers[0];
    struct client_servers servers;
    char list[200], why[256];
    start_servers(f, 1, list, sizeof list);
    server->mute = true;
    assert_int_equal(client_servers_parse(&servers, list, why, sizeof why), DUN_OK);
    const struct client_http_options o = {
        .servers = &servers, .method = "GET", .path = "/long", .answer_ms = ANSWER_MS};
    for (uint32_t stalls = 0; stalls < 2; stalls++) {
        struct http_run h = {0};
        struct dun_buf b = {0};
        (void)client_http_start(&f->loop, &o, on_http, &h);
        UNTIL(f, server->http_requests > stalls && server->conn_count == 1);
        dun_buf_printf(&b, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n", PIECES * PIECE);
        for (int i = 0; i < (stalls ? 1 : PIECES); i++) {
            assert_false(h.done);
            dun_buf_printf(&b, "%*s", PIECE, "");
            fake_send(server->conns[0], &b);
            f->late = false;
            uv_timer_start(&f->deadline, on_deadline, PAUSE_MS, 0);
            while (!f->late)
                (void)uv_run(&f->loop, UV_RUN_ONCE);
        }
        UNTIL(f, h.done);
        assert_int_equal(h.e == DUN_OK, !stalls);
    }
}

/* The server sends the row's text, then its filler 2000 times, and closes the connection. */
static void responses_are_whole_and_bounded_or_refused(void **state)
{
    static const struct {
        const char *text, *filler;
        const char *why; /* NULL: the status is 200, and the body "hello" */
    } t[] = {
        {"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello", "", NULL},
        {"HTTP/1.0 200 OK\r\n\r\nhello", "", NULL},
        {"HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\n\r\nhello", "", NULL},
        {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\nA: b\r\n\r\n", "",
         NULL},
        {"", "", "without a whole answer"},
        {"HTTP/1.1 200 OK\r\nContent-Le", "", "without a whole answer"},
        {"HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\n", "", "without a whole answer"},
        {"HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nhello", "", "without a whole answer"},
        {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhel", "",
         "without a whole answer"},
        {"SSH-2.0-x\r\n", "", "does not speak HTTP"},
        {"HTTP/1.1 200 OK\r\n\r\n", "a", "too long"},
        {"HTTP/1.1 200 OK\r\n", "A: b\r\n", "64 headers"},
        {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n", "A: b\r\n", "64 headers"},
        {"HTTP/1.1 200 OK\r\nA: ", "a line that is longer than the 100 KiB that libcurl reads",
         "16 KiB"},
        {"", "HTTP/1.1 100 Continue\r\n\r\n", "16 KiB"},
    };
    struct fixture *f = *state;
    struct fake_server *server = &f->servers[0];
    struct client_servers servers;
    char list[200], why[256];
    start_servers(f, 1, list, sizeof list);
    server->mute = true;
    assert_int_equal(client_servers_parse(&servers, list, why, sizeof why), DUN_OK);
    const struct client_http_options o = {
        .servers = &servers, .method = "POST", .path = "/row", .body_max = 1000};
    for (uint32_t i = 0; i < DUN_COUNT(t); i++) {
        struct http_run h = {};
        struct dun_buf b = {};
        uv_os_fd_t socket;
        (void)client_http_start(&f->loop, &o, on_http, &h);
        UNTIL(f, server->http_requests > i && server->conn_count == 1);
        dun_buf_str(&b, t[i].text);
        for (int n = 0; n < 2000; n++)
            dun_buf_str(&b, t[i].filler);
        assert_int_equal(uv_fileno((uv_handle_t *)&server->conns[0]->tcp, &socket), 0);
        assert_int_equal(send(socket, b.data, b.len, 0), b.len);
        assert_int_equal(shutdown(socket, SHUT_WR), 0);
        dun_buf_deinit(&b);
        UNTIL(f, h.done && server->conn_count == 0);
        if (t[i].why == NULL ? h.status != 200 || h.body_len != 5 : !strstr(h.why, t[i].why))
            fail_msg("row %u: status %d, \"%s\"", i, h.status, h.why);
        assert_int_equal(server->http_requests, i + 1);
    }
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(each_death_of_a_server_is_survived_without_loss_or_repeat),
        T(all_addresses_of_a_name_are_tried),
        T(the_first_reconnect_comes_within_100_ms),
        T(when_all_are_dead_it_waits_and_comes_back),
        T(a_close_from_3500_on_is_final),
        T(a_close_below_3500_moves_on_and_does_not_spin),
        T(a_full_server_is_left_alone_for_the_time_it_names),
        T(publishes_are_answered),
        T(a_handler_may_destroy_the_client),
        T(destroying_while_dialling_leaves_nothing),
        T(a_retried_publish_counts_once),
        T(server_errors_are_retried_and_client_errors_are_not),
        T(what_nobody_confirmed_is_refused_or_unknown),
        T(a_server_that_names_a_time_is_not_asked_before),
        T(no_server_at_all_is_said_within_the_time),
        T(a_response_has_time_while_it_moves),
        T(responses_are_whole_and_bounded_or_refused),
    };
    return cmocka_run_group_tests(tests, NULL, await_lookup_threads);
}
