/* tests/fuzz/fuzz_session.h: a hub with three connections, for the targets that speak to sessions.
 * Publishes wait until fx_commit(). */
#ifndef DUN_TESTS_FUZZ_SESSION_H
#define DUN_TESTS_FUZZ_SESSION_H

#include "tests/fuzz/fuzz.h"
#include "tests/unit/transport/hub_fake.h"
#include "transport/codec/ws.h"
#include "transport/hub/hub.h"
#include "transport/protocol/route.h"

#include <sodium.h>

enum { FW_CLIENTS = 3 };

struct fw_client {
    struct session s;
    bool up, blocked;
    struct dun_buf got; /* what it was sent, when fw->keep */
};

struct fw {
    struct fx fx;
    bool keep; /* collect output */
    struct fw_client clients[FW_CLIENTS];
};

/* Takes all output, as a writable socket does, and what its input leads to once it goes on. */
static inline void fw_write(struct fw *f, struct fw_client *c)
{
    struct dun_slice iov[8];
    uint32_t n;
    while (c->s.phase != SESSION_ABORTED &&
           ((n = session_out_peek(&c->s, iov, 8)) > 0 || c->s.held)) {
        size_t take = 0;
        for (uint32_t k = 0; k < n; k++) {
            DUN_ASSERT(iov[k].len > 0);
            fuzz_read(iov[k]);
            if (f->keep) dun_buf_slice(&c->got, iov[k]);
            take += iov[k].len;
        }
        session_out_consume(&c->s, take);
        if (c->s.out_bytes == 0 && c->s.held) session_resume(&c->s);
    }
}

/* What the worker does after each round: writes what is due, notices ends. */
static inline void fw_turn(struct fw *f)
{
    hub_pace(&f->fx.hub);
    hub_barriers(&f->fx.hub);
    for (int turns = 0; hub_pump(&f->fx.hub) && turns < 64; turns++)
        ;
    while (hub_dirty(&f->fx.hub) != NULL)
        ;
    for (uint32_t i = 0; i < FW_CLIENTS; i++) {
        struct fw_client *c = &f->clients[i];
        if (!c->up) continue;
        if (!c->blocked && c->s.phase != SESSION_ABORTED) fw_write(f, c);
        if (c->s.phase == SESSION_ABORTED) {
            session_deinit(&c->s);
            c->up = false;
        }
    }
    hub_check(&f->fx.hub);
}

static inline struct session *fw_session(struct fw *f, uint32_t i)
{
    struct fw_client *c = &f->clients[i];
    if (!c->up) {
        session_init(&c->s, &f->fx.hub, &protocol_http);
        c->up = true;
        c->blocked = false;
        c->got.len = 0;
    }
    return &c->s;
}

/* As a worker reads: only while it may, from memory of exactly that size. */
static inline void fw_feed(struct fw *f, uint32_t i, struct dun_slice bytes)
{
    struct session *s = fw_session(f, i);
    if (!session_wants_read(s)) return;
    struct dun_slice copy = fuzz_copy(bytes);
    session_receive(s, (uint8_t *)(uintptr_t)copy.data, copy.len);
    hub_check(&f->fx.hub);
    fuzz_copy_free(copy);
}

static inline void fw_feed_frame(struct fw *f, uint32_t i, enum ws_opcode op, struct dun_slice text)
{
    static const uint8_t mask[4] = {1, 2, 3, 4};
    struct dun_buf b = {0};
    ws_write(&b, op, text, mask);
    fw_feed(f, i, dun_buf_view(&b));
    dun_buf_deinit(&b);
}

static inline void fw_feed_text(struct fw *f, uint32_t i, const char *text)
{
    fw_feed_frame(f, i, WS_TEXT, dun_slice_str(text));
}

static inline void fw_websocket(struct fw *f, uint32_t i)
{
    fw_feed(f, i,
            dun_slice_str("GET /connection/websocket HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\n"
                          "Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                          "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"));
    fw_feed_text(f, i, "{\"id\":1,\"connect\":{}}");
}

/* Somebody elsewhere published; @told: and this worker knows of it. */
static inline void fw_publish(struct fw *f, const char *channel, struct dun_slice data, bool told)
{
    struct store_msg *m = fx_log_bytes(&f->fx, channel, data);
    if (m != NULL && told) hub_deliver(&f->fx.hub, &m, 1);
    store_msg_unref(m);
}

/* libsodium's chance, from which clients get their ids, as a counter that begins anew
 * with each fw. */
static uint8_t fw_chance;

static inline uint32_t fw_random(void)
{
    return ++fw_chance;
}

static inline void fw_random_bytes(void *to, size_t size)
{
    for (size_t i = 0; i < size; i++)
        ((uint8_t *)to)[i] = ++fw_chance;
}

static inline const char *fw_random_name(void)
{
    return "fuzz";
}

static inline struct fw *fw_create(bool insecure)
{
    static struct randombytes_implementation chance = {
        .implementation_name = fw_random_name, .random = fw_random, .buf = fw_random_bytes};
    struct fw *f = dun_calloc(1, sizeof *f);
    DUN_ASSERT(sodium_init() >= 0);
    randombytes_set_implementation(&chance);
    fw_chance = 0;
    fx_init(&f->fx, insecure, 1 << 20);
    f->fx.keeps_ops = true;
    f->fx.options.token_keys[0] =
        (struct jwt_key){.alg = JWT_HS256, .secret = {(const uint8_t *)"secret", 6}};
    f->fx.options.token_key_count = 1;
    f->fx.members[0] = (struct hub_member){.name = "n1", .client_addr = "h:0", .voter = true};
    f->fx.members[1] = (struct hub_member){.name = "n2", .client_addr = "h:1", .voter = true};
    f->fx.member_count = 2;
    return f;
}

static inline void fw_destroy(struct fw *f)
{
    for (uint32_t i = 0; i < FW_CLIENTS; i++) {
        if (f->clients[i].up) session_deinit(&f->clients[i].s);
        dun_buf_deinit(&f->clients[i].got);
    }
    fx_deinit(&f->fx);
    dun_free(f);
}

#endif
