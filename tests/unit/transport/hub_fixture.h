/* tests/unit/transport/hub_fixture.h: clients of the hub in hub_fake.h, for unit tests.
 * A client is a struct session and what it was sent. */
#ifndef DUN_TESTS_UNIT_TRANSPORT_HUB_FIXTURE_H
#define DUN_TESTS_UNIT_TRANSPORT_HUB_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "hub_fake.h"
#include "transport/codec/ws.h"
#include "transport/presence/member.h"
#include "transport/presence/query.h"
#include "transport/protocol/route.h"

/* Into the log only, as if this worker had not been told yet. */
static inline struct store_msg *fx_log(struct fx *f, const char *channel, const char *data)
{
    struct store_msg *m = fx_log_bytes(f, channel, dun_slice_str(data));
    assert_non_null(m);
    return m;
}

static inline void fx_publish(struct fx *f, const char *channel, const char *data)
{
    struct store_msg *m = fx_log(f, channel, data);
    hub_deliver(&f->hub, &m, 1);
    store_msg_unref(m);
}

static inline void fx_publish_many(struct fx *f, const char *channel, uint32_t from, uint32_t to)
{
    char data[16];
    for (uint32_t i = from; i <= to; i++) {
        snprintf(data, sizeof data, "%u", i);
        fx_publish(f, channel, data);
    }
}

/* The read barrier that clients wait for is sent, if it is not yet, and decided. DUN_OK: this
 * peer's log has it, and so all that was committed before. Then the next one may be sent. */
static inline void fx_barrier(struct fx *f, dun_err e)
{
    hub_barriers(&f->hub);
    assert_memory_equal(f->submitted, "~barrier:", 9);
    struct node_reply r = {.cookie = f->cookies[f->submit_count - 1], .err = e};
    hub_replied(&f->hub, &r);
    f->now_ms += 20;
    f->wall_ms += 20;
    fx_hub_time(&f->hub, f->now_ms, f->wall_ms);
}

static inline struct fx *fx_create(void)
{
    struct fx *f = dun_calloc(1, sizeof *f);
    fx_init(f, true, 64 << 20);
    return f;
}

static inline void fx_destroy(struct fx *f)
{
    fx_deinit(f);
    dun_free(f);
}

/* ---- a client ---- */

struct fx_client {
    struct fx *f;
    struct session s;
    struct dun_buf got;  /* raw bytes, in order */
    struct dun_buf text; /* of fx_text */
};

static inline struct fx_client *fx_client_of(struct fx *f, const struct protocol *first)
{
    struct fx_client *c = dun_calloc(1, sizeof *c);
    c->f = f;
    session_init(&c->s, &f->hub, first);
    return c;
}

static inline struct fx_client *fx_client(struct fx *f)
{
    return fx_client_of(f, &protocol_http);
}

/* Whoever connects to the admin listener. */
static inline struct fx_client *fx_admin(struct fx *f)
{
    return fx_client_of(f, &protocol_admin);
}

static inline void fx_client_destroy(struct fx_client *c)
{
    session_deinit(&c->s);
    dun_buf_deinit(&c->got);
    dun_buf_deinit(&c->text);
    dun_free(c);
}

static inline void fx_feed(struct fx_client *c, const void *data, size_t len)
{
    uint8_t *copy = dun_malloc(len + 1);
    memcpy(copy, data, len);
    session_receive(&c->s, copy, len);
    while (c->s.yielded) /* as the worker does, in later turns */
        session_resume(&c->s);
    member_announce_joins(&c->f->hub);
    query_begin(&c->f->hub);
    hub_check(&c->f->hub);
    dun_free(copy);
}

static inline void fx_feed_bytewise(struct fx_client *c, const void *data, size_t len)
{
    for (size_t i = 0; i < len; i++)
        fx_feed(c, (const uint8_t *)data + i, 1);
}

/* Takes all output, as a writable socket does; lets cursors catch up. */
static inline void fx_pull(struct fx_client *c)
{
    for (int turns = 0; turns < 10000; turns++) {
        bool more = hub_pump(&c->f->hub);
        struct dun_slice iov[3];
        uint32_t n;
        while ((n = session_out_peek(&c->s, iov, 3)) > 0) {
            size_t take = iov[0].len > 7 ? 7 : iov[0].len; /* partial writes are the rule */
            for (uint32_t i = 1; i < n; i++)
                assert_true(iov[i].len > 0);
            dun_buf_add(&c->got, iov[0].data, take);
            session_out_consume(&c->s, take);
        }
        if (!more && c->s.out_bytes == 0) return;
    }
    fail_msg("output does not end");
}

/* The HTTP text got so far, emptied. */
static inline const char *fx_http(struct fx_client *c)
{
    fx_pull(c);
    c->text.len = 0;
    dun_buf_slice(&c->text, dun_buf_view(&c->got));
    dun_buf_byte(&c->text, 0);
    c->got.len = 0;
    return (const char *)c->text.data;
}

/* Text frames got so far, one line each, "close CODE REASON" for a close; emptied. */
static inline const char *fx_text(struct fx_client *c)
{
    struct ws_frame fr;
    size_t used, at = 0;
    fx_pull(c);
    c->text.len = 0;
    while (ws_decode(c->got.data + at, c->got.len - at, WS_CLIENT, 64 << 20, &fr, &used) ==
           DUN_OK) {
        at += used;
        if (fr.opcode == WS_CLOSE) {
            uint16_t code;
            struct dun_slice reason;
            assert_int_equal(ws_parse_close(fr.payload, &code, &reason), DUN_OK);
            dun_buf_printf(&c->text, "close %u %.*s", code, (int)reason.len,
                           (const char *)reason.data);
        } else {
            if (fr.opcode == WS_PONG) dun_buf_str(&c->text, "pong ");
            dun_buf_slice(&c->text, fr.payload);
        }
        dun_buf_byte(&c->text, '\n');
    }
    assert_int_equal(at, c->got.len);
    c->got.len = 0;
    if (c->text.len > 0) c->text.len--; /* the last newline */
    dun_buf_byte(&c->text, 0);
    return (const char *)c->text.data;
}

static const char fx_upgrade[] =
    "GET /connection/websocket?x=1 HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\nConnection: "
    "Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: "
    "dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol:\r\n\r\n";

static inline void fx_frame(struct dun_buf *b, enum ws_opcode op, const void *data, size_t len)
{
    static const uint8_t mask[4] = {1, 2, 3, 4};
    ws_write(b, op, dun_slice(data, len), mask);
}

static inline void fx_say(struct fx_client *c, const char *text)
{
    struct dun_buf b = {0};
    fx_frame(&b, WS_TEXT, text, strlen(text));
    fx_feed(c, b.data, b.len);
    dun_buf_deinit(&b);
}

/* A WebSocket client; connected when @hello. */
static inline struct fx_client *fx_ws(struct fx *f, bool hello)
{
    struct fx_client *c = fx_client(f);
    fx_feed(c, fx_upgrade, sizeof fx_upgrade - 1);
    const char *head = fx_http(c);
    assert_non_null(strstr(head, "HTTP/1.1 101"));
    assert_non_null(strstr(head, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="));
    if (!hello) return c;
    fx_say(c, "{\"id\":1,\"connect\":{}}");
    assert_non_null(strstr(fx_text(c), "\"connect\":{\"client\":"));
    return c;
}

static inline void fx_has(const char *text, const char *part)
{
    if (strstr(text, part) == NULL) fail_msg("wanted %s in:\n%s", part, text);
}

static inline void fx_lacks(const char *text, const char *part)
{
    if (strstr(text, part) != NULL) fail_msg("did not want %s in:\n%s", part, text);
}

#endif
