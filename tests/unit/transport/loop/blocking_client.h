/* tests/unit/transport/loop/blocking_client.h: a client of HTTP and WebSocket on a blocking socket. */
#ifndef DUN_TESTS_UNIT_TRANSPORT_LOOP_BLOCKING_CLIENT_H
#define DUN_TESTS_UNIT_TRANSPORT_LOOP_BLOCKING_CLIENT_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/buf.h"
#include "base/clock.h"
#include "transport/codec/ws.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

enum { DEADLINE_MS = 20000 };

/* -1: refused. */
static inline int try_dial(uint16_t port)
{
    struct sockaddr_in sa = {.sin_family = AF_INET, .sin_port = htons(port)};
    struct timeval limit = {.tv_sec = DEADLINE_MS / 1000};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(fd >= 0);
    sa.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    if (connect(fd, (struct sockaddr *)&sa, sizeof sa) == 0) return fd;
    assert_int_equal(errno, ECONNREFUSED);
    close(fd);
    return -1;
}

/* Waits until the peer is ready and so accepts clients. */
static inline int dial(uint16_t port)
{
    uint64_t until = dun_clock_mono_ms() + DEADLINE_MS;
    int fd;
    while ((fd = try_dial(port)) < 0) {
        assert_true(dun_clock_mono_ms() < until);
        usleep(1000);
    }
    return fd;
}

static inline void say(int fd, const void *bytes, size_t len)
{
    const uint8_t *p = bytes;
    while (len > 0) {
        ssize_t n = send(fd, p, len, MSG_NOSIGNAL);
        if (n < 0) return; /* the reader will see that it is closed */
        p += n;
        len -= (size_t)n;
    }
}

static inline void say_text(int fd, const char *text)
{
    say(fd, text, strlen(text));
}

/* Adds what comes next to @b. false: the end, or a reset. */
static inline bool hear(int fd, struct dun_buf *b)
{
    uint8_t part[65536];
    ssize_t n = recv(fd, part, sizeof part, 0);
    if (n < 0 && errno != ECONNRESET) {
        size_t tail = b->len > 300 ? b->len - 300 : 0;
        fail_msg("nothing within the deadline after: %.*s", (int)(b->len - tail),
                 b->len == 0 ? "" : (const char *)b->data + tail);
    }
    if (n <= 0) return false;
    dun_buf_add(b, part, (size_t)n);
    return true;
}

static inline bool has_after(const struct dun_buf *b, size_t from, const char *text)
{
    return b->len > from && memmem(b->data + from, b->len - from, text, strlen(text)) != NULL;
}

static inline bool has(const struct dun_buf *b, const char *text)
{
    return has_after(b, 0, text);
}

/* false: it ended without. */
static inline bool hear_until(int fd, struct dun_buf *b, const char *text)
{
    size_t from = 0; /* what is before was looked at */
    while (!has_after(b, from, text)) {
        from = b->len > strlen(text) ? b->len - strlen(text) : 0;
        if (!hear(fd, b)) return false;
    }
    return true;
}

/* One request on a connection of its own; the answer as text. */
static inline void request(uint16_t port, const char *text, struct dun_buf *out)
{
    int fd = dial(port);
    out->len = 0;
    say_text(fd, text);
    while (hear(fd, out))
        ;
    dun_buf_byte(out, 0);
    close(fd);
}

static inline bool alive(int fd)
{
    struct dun_buf b = {0};
    say_text(fd, "GET /healthz HTTP/1.1\r\nHost: h\r\n\r\n");
    bool ok = hear_until(fd, &b, "{}\n");
    dun_buf_deinit(&b);
    return ok;
}

static inline void await_ready(uint16_t port)
{
    uint64_t until = dun_clock_mono_ms() + DEADLINE_MS;
    struct dun_buf b = {0};
    do {
        assert_true(dun_clock_mono_ms() < until);
        request(port, "GET /readyz HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n", &b);
    } while (strstr((const char *)b.data, "HTTP/1.1 200") == NULL);
    dun_buf_deinit(&b);
}

static inline void publish(uint16_t port, struct dun_buf *answer)
{
    request(port,
            "POST /api/publish HTTP/1.1\r\nHost: h\r\nConnection: close\r\nContent-Length: 24\r\n"
            "\r\n{\"channel\":\"a\",\"data\":1}",
            answer);
    if (strstr((const char *)answer->data, "\"offset\":") == NULL)
        fail_msg("%s", (const char *)answer->data);
}

static inline int stream(uint16_t port, const char *last_id)
{
    char head[200];
    int fd = dial(port);
    snprintf(head, sizeof head, "GET /events/a HTTP/1.1\r\nHost: h\r\nLast-Event-ID: %s\r\n\r\n",
             last_id);
    say_text(fd, head);
    return fd;
}

static inline void say_ws(int fd, const struct dun_buf *text)
{
    static const uint8_t mask[4] = {1, 2, 3, 4};
    struct dun_buf b = {0};
    ws_write(&b, WS_TEXT, dun_buf_view(text), mask);
    say(fd, b.data, b.len);
    dun_buf_deinit(&b);
}

static inline void say_ws_text(int fd, const char *text)
{
    struct dun_buf b = {0};
    dun_buf_str(&b, text);
    say_ws(fd, &b);
    dun_buf_deinit(&b);
}

static const char ws_upgrade[] =
    "GET /connection/websocket HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\n"
    "Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
    "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";

/* A WebSocket that has said @text in one frame and heard @answer. */
static inline int dial_ws_saying(uint16_t port, const char *text, const char *answer)
{
    int fd = dial(port);
    struct dun_buf b = {0};
    say_text(fd, ws_upgrade);
    assert_true(hear_until(fd, &b, "\r\n\r\n"));
    b.len = 0;
    say_ws_text(fd, text);
    assert_true(hear_until(fd, &b, answer));
    dun_buf_deinit(&b);
    return fd;
}

static inline int dial_ws(uint16_t port)
{
    return dial_ws_saying(port, "{\"id\":1,\"connect\":{}}", "\"connect\":{");
}

#endif
