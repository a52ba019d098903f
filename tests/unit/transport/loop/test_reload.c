/* Claims of loop_reload() in transport/loop/loop.h: new secrets reach each thread that judges them,
 * and the old ones are freed when nobody reads them any more (the sanitizers tell). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/assert.h"
#include "base/clock.h"
#include "tests/unit/transport/loop/no_link.h"
#include "transport/loop/loop_impl.h"
#include "transport/protocol/route.h"

#include <arpa/inet.h>
#include <sys/socket.h>
#include <unistd.h>

enum { DEADLINE_MS = 20000, BOOT = 1000 };

static const struct hub_namespace namespaces[] = {{.store = {.name = ""}}};

static void on_log(void *ctx, enum dun_log_level level, const char *line)
{
    (void)ctx;
    (void)level;
    (void)line;
}

static struct loop *start(const struct dun_log *log)
{
    struct loop *l;
    char why[256] = "";
    const struct loop_listener clients = {
        .addr = "127.0.0.1:0", .stream = &stream_tcp, .protocol = &protocol_http};
    struct loop_config lc = {.listeners = {clients},
                             .listener_count = 1,
                             .admin = clients,
                             .workers = 1,
                             .connects_per_address = 100000,
                             .group_count = 1,
                             .store_memory = 1 << 20,
                             .log = log};
    lc.admin.protocol = &protocol_admin;
    lc.session = (struct hub_options){.name = "n1",
                                      .version = "test",
                                      .api_key = "at the start",
                                      .namespaces = namespaces,
                                      .namespace_count = DUN_COUNT(namespaces)};
    const struct node_config nc = {.name = "n1",
                                   .voters = {"n1"},
                                   .voter_count = 1,
                                   .gossip_addr = "127.0.0.1:1",
                                   .replication_addr = "127.0.0.1:2",
                                   .client_addr = "127.0.0.1:3",
                                   .version = "test"};
    if (loop_create(&l, &lc, why, sizeof why) != DUN_OK) fail_msg("%s", why);
    if (loop_start(l, &nc, &no_link, BOOT, why, sizeof why) != DUN_OK) fail_msg("%s", why);
    return l;
}

/* From then on clients can connect. */
static void await_ready(struct loop *l)
{
    uint64_t until = dun_clock_mono_ms() + DEADLINE_MS;
    struct hub_status st;
    do {
        assert_true(dun_clock_mono_ms() < until);
        loop_status(l, &st);
    } while (!st.ready);
}

/* Sends one request. */
static void request(const char *addr, const char *text, struct dun_buf *answer)
{
    const struct sockaddr_in sa = {.sin_family = AF_INET,
                                   .sin_port = htons((uint16_t)atoi(strrchr(addr, ':') + 1)),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const struct timeval limit = {.tv_sec = DEADLINE_MS / 1000};
    uint8_t part[4096];
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit), 0);
    assert_int_equal(connect(fd, (const struct sockaddr *)&sa, sizeof sa), 0);
    assert_int_equal(send(fd, text, strlen(text), MSG_NOSIGNAL), strlen(text));
    answer->len = 0;
    for (ssize_t n; (n = recv(fd, part, sizeof part, 0)) != 0;) {
        assert_true(n > 0);
        dun_buf_add(answer, part, (size_t)n);
    }
    close(fd);
}

static bool has(const struct dun_buf *b, const char *text)
{
    return b->len > 0 && memmem(b->data, b->len, text, strlen(text)) != NULL;
}

/* Counts in *refused if it does not. */
static bool takes_key(const char *addr, const char *key, uint32_t *refused)
{
    char text[256];
    struct dun_buf b = {0};
    snprintf(text, sizeof text,
             "POST /api/voters_forget HTTP/1.1\r\nHost: h\r\nConnection: close\r\n"
             "X-API-Key: %s\r\nContent-Length: 13\r\n\r\n{\"name\":\"n9\"}",
             key);
    request(addr, text, &b);
    bool taken = has(&b, "HTTP/1.1 200");
    assert_true(taken || has(&b, "HTTP/1.1 401"));
    if (!taken) (*refused)++;
    dun_buf_deinit(&b);
    return taken;
}

static void a_new_key_counts_for_clients_and_admins_and_wrong_ones_are_counted(void **state)
{
    (void)state;
    const struct dun_log log = {.write = on_log};
    struct loop *l = start(&log);
    const char *const addrs[] = {loop_client_addr(l), loop_admin_addr(l)};
    uint64_t until = dun_clock_mono_ms() + DEADLINE_MS;
    char old[16] = "at the start", key[16], lent[16], line[80];
    uint32_t refused = 0;
    struct dun_buf b = {0};
    const struct loop_config next = {.session = {.api_key = lent,
                                                 .namespaces = namespaces,
                                                 .namespace_count = DUN_COUNT(namespaces)},
                                     .connects_per_address = 100000};
    await_ready(l);
    for (int round = 0; round < 3; round++) {
        snprintf(key, sizeof key, "secret %d", round);
        strcpy(lent, key);
        loop_reload(l, &next);
        strcpy(lent, "gone"); /* all was copied */
        for (size_t i = 0; i < DUN_COUNT(addrs); i++) {
            while (!takes_key(addrs[i], key, &refused))
                assert_true(dun_clock_mono_ms() < until);
            assert_false(takes_key(addrs[i], old, &refused));
        }
        strcpy(old, key);
    }
    snprintf(line, sizeof line, "\ndunlin_api_keys_refused_total %u\n", refused);
    do {
        assert_true(dun_clock_mono_ms() < until);
        request(addrs[1], "GET /metrics HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n", &b);
    } while (!has(&b, line));
    dun_buf_deinit(&b);
    loop_stop(l);
    loop_destroy(l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_key_counts_for_clients_and_admins_and_wrong_ones_are_counted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
