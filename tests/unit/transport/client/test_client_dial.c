/* tests/unit/transport/client/test_client_dial.c: the race on real sockets. An address that does
 * not answer is a listener on loopback whose queue is full: the kernel then drops what comes. */
#include "transport/client/client_dial.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "tests/unit/transport/client/lookup_threads.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <arpa/inet.h>
#include <cmocka.h>

enum { QUEUE = 8, DEADLINE_MS = 20 * 1000 };

struct fixture {
    uv_loop_t loop;
    uv_timer_t deadline;
    struct client_servers servers;
    struct client_places places;
    struct dun_prng prng;
    struct client_dial *dial;
    int fds[64], fd_count;
    uint32_t done;
    bool late;
    dun_err e;
    char ip[INET6_ADDRSTRLEN], why[CLIENT_WHY_MAX];
};

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    uv_loop_init(&f->loop);
    uv_timer_init(&f->loop, &f->deadline);
    f->deadline.data = f;
    dun_prng_seed(&f->prng, 1);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    if (f->dial != NULL) client_dial_destroy(f->dial);
    uv_close((uv_handle_t *)&f->deadline, NULL);
    (void)uv_run(&f->loop, UV_RUN_DEFAULT);
    for (int i = 0; i < f->fd_count; i++)
        close(f->fds[i]);
    int rc = uv_loop_close(&f->loop);
    free(f);
    return rc; /* nothing may be left over */
}

static int keep(struct fixture *f, int fd)
{
    assert_true(fd >= 0 && f->fd_count < 64);
    f->fds[f->fd_count++] = fd;
    return fd;
}

/* Listens on a free port of @ip, and returns it. @silent: a connection gets no answer. */
static uint16_t listen_on(struct fixture *f, const char *ip, bool silent)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = 0};
    socklen_t len = sizeof a;
    struct sockaddr *to = (struct sockaddr *)(void *)&a;
    int fd = keep(f, socket(AF_INET, SOCK_STREAM, 0));
    (void)inet_pton(AF_INET, ip, &a.sin_addr);
    assert_int_equal(bind(fd, to, sizeof a), 0);
    assert_int_equal(listen(fd, silent ? 0 : 64), 0);
    assert_int_equal(getsockname(fd, to, &len), 0);
    for (int i = 0; silent && i < QUEUE; i++) {
        int other = keep(f, socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0));
        int rc = connect(other, to, sizeof a);
        assert_true(rc == 0 || errno == EINPROGRESS);
    }
    return ntohs(a.sin_port);
}

static void on_tcp_closed(uv_handle_t *h)
{
    dun_free(h);
}

static void on_dialled(void *ctx, dun_err e, uv_tcp_t *tcp, const struct client_target *to,
                       const char *why)
{
    struct fixture *f = ctx;
    f->done++;
    f->e = e;
    (void)snprintf(f->why, sizeof f->why, "%s", why);
    if (e != DUN_OK) return;
    client_address_print(&to->address, f->ip, sizeof f->ip);
    uv_close((uv_handle_t *)tcp, on_tcp_closed);
}

static void prepare(struct fixture *f, const char *list, uint32_t connect_ms)
{
    char why[256];
    assert_int_equal(client_servers_parse(&f->servers, list, why, sizeof why), DUN_OK);
    client_places_init(&f->places, &f->servers);
    f->dial = client_dial_create(&f->loop, &f->places, connect_ms, &f->prng, on_dialled, f);
}

static void on_deadline(uv_timer_t *t)
{
    ((struct fixture *)t->data)->late = true;
}

/* One attempt; returns how many addresses were tried. */
static uint32_t dial(struct fixture *f)
{
    uint32_t done = f->done;
    uv_timer_start(&f->deadline, on_deadline, DEADLINE_MS, 0);
    client_dial_start(f->dial);
    assert_int_equal(f->done, done); /* never from inside */
    while (f->done == done && !f->late)
        (void)uv_run(&f->loop, UV_RUN_ONCE);
    uv_timer_stop(&f->deadline);
    assert_int_equal(f->done, done + 1);
    uint32_t tried = 0;
    for (uint32_t i = 0; i < f->places.count; i++)
        tried += f->places.list[i].tried;
    return tried;
}

static void an_address_that_is_silent_is_overtaken_and_then_left_alone(void **state)
{
    struct fixture *f = *state;
    char list[100];
    uint16_t silent = listen_on(f, "127.0.0.2", true);
    uint16_t open = listen_on(f, "127.0.0.1", false);
    (void)snprintf(list, sizeof list, "127.0.0.2:%u=1000,127.0.0.1:%u=0", silent, open);
    prepare(f, list, 60 * 1000); /* the test would be late if it waited for that */
    assert_int_equal(dial(f), 2);
    assert_int_equal(f->e, DUN_OK);
    assert_string_equal(f->ip, "127.0.0.1");
    for (int i = 0; i < 10; i++) {
        client_places_good(&f->places, &f->places.list[1].target);
        assert_int_equal(dial(f), 1); /* the weight counts for nothing while it rests */
        assert_string_equal(f->ip, "127.0.0.1");
    }
}

static void a_refused_connection_costs_no_time(void **state)
{
    struct fixture *f = *state;
    char list[200];
    uint16_t port = listen_on(f, "127.0.0.1", false);
    (void)snprintf(list, sizeof list,
                   "127.0.0.3:%u=1000,127.0.0.4:%u=1000,127.0.0.5:%u=1000,127.0.0.1:%u=0", port,
                   port, port, port);
    prepare(f, list, 0);
    uint64_t begun = uv_now(&f->loop);
    assert_int_equal(dial(f), 4);
    assert_string_equal(f->ip, "127.0.0.1");
    assert_true(f->places.list[0].rest_ms >= begun + CLIENT_REST_MS_MIN);
}

static void each_address_is_named_with_its_error(void **state)
{
    struct fixture *f = *state;
    char list[300];
    uint16_t port = listen_on(f, "127.0.0.2", true);
    (void)snprintf(list, sizeof list, "http://127.0.0.2:%u,http://127.0.0.1:%u,no.invalid:1", port,
                   port);
    prepare(f, list, 300);
    (void)dial(f);
    assert_int_equal(f->e, DUN_E_IO);
    (void)snprintf(
        list, sizeof list,
        "http://127.0.0.2:%u (connection timed out); "
        "http://127.0.0.1:%u (connection refused); no.invalid:1 (the name has no address",
        port, port);
    if (strncmp(f->why, list, strlen(list)) != 0) fail_msg("%s", f->why);
}

static void servers_that_want_no_client_now_are_not_asked(void **state)
{
    struct fixture *f = *state;
    char list[100];
    uint16_t port = listen_on(f, "127.0.0.1", false);
    (void)snprintf(list, sizeof list, "127.0.0.1:%u", port);
    prepare(f, list, 0);
    (void)dial(f);
    assert_int_equal(f->e, DUN_OK);
    client_places_away(&f->places, &f->places.list[0].target, uv_now(&f->loop), 5000, &f->prng);
    (void)dial(f);
    assert_int_equal(f->e, DUN_E_IO);
    if (strstr(f->why, "asked us to come back") == NULL) fail_msg("%s", f->why);
}

static void the_text_is_bounded(void **state)
{
    struct fixture *f = *state;
    char list[CLIENT_SERVERS_MAX * 140] = "";
    for (int i = 0; i < CLIENT_SERVERS_MAX; i++) {
        size_t n = strlen(list);
        (void)snprintf(list + n, sizeof list - n, "%shttp://127.0.1.%d:1/%0100d", i > 0 ? "," : "",
                       i + 1, i);
    }
    prepare(f, list, 0);
    assert_int_equal(dial(f), CLIENT_SERVERS_MAX);
    assert_int_equal(strlen(f->why), CLIENT_WHY_MAX - 1);
    assert_string_equal(f->why + CLIENT_WHY_MAX - 4, "...");
}

static void old_addresses_stay_while_the_name_has_none(void **state)
{
    struct fixture *f = *state;
    union client_address old = {.v4 = {.sin_family = AF_INET}};
    char list[100];
    uint16_t port = listen_on(f, "127.0.0.1", false);
    (void)snprintf(list, sizeof list, "no.invalid:%u", port);
    prepare(f, list, 0);
    old.v4.sin_port = htons(port);
    old.v4.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    client_places_answer(&f->places, 0, 0, &old, 1, &f->prng); /* when the machine booted */
    assert_int_equal(dial(f), 1);
    assert_string_equal(f->ip, "127.0.0.1");
}

static void a_race_can_be_left_at_any_time(void **state)
{
    struct fixture *f = *state;
    char list[100];
    uint16_t port = listen_on(f, "127.0.0.2", true);
    (void)snprintf(list, sizeof list, "127.0.0.2:%u,no.invalid:1", port);
    for (int turns = 0; turns < 6; turns++) {
        prepare(f, list, 0);
        client_dial_start(f->dial);
        for (int i = 0; i < turns; i++)
            (void)uv_run(&f->loop, UV_RUN_NOWAIT);
        client_dial_destroy(f->dial);
        f->dial = NULL;
    }
    (void)uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_int_equal(f->done, 0);
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(an_address_that_is_silent_is_overtaken_and_then_left_alone),
        T(a_refused_connection_costs_no_time),
        T(each_address_is_named_with_its_error),
        T(servers_that_want_no_client_now_are_not_asked),
        T(the_text_is_bounded),
        T(old_addresses_stay_while_the_name_has_none),
        T(a_race_can_be_left_at_any_time),
    };
    return cmocka_run_group_tests(tests, NULL, await_lookup_threads);
}
