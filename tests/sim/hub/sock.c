/* tests/sim/hub/sock.c: see sock.h. */
#include "tests/sim/hub/sock.h"

#include "transport/codec/ws.h"
#include "transport/protocol/route.h"

void sock_open(struct sock *s, struct hub *h)
{
    *s = (struct sock){.hub = h};
    session_init(&s->session, h, &protocol_http);
}

void sock_close(struct sock *s)
{
    if (s->hub != NULL) session_deinit(&s->session);
    s->hub = NULL;
    dun_buf_deinit(&s->input);
}

bool sock_has_ended(const struct sock *s)
{
    return s->session.phase == SESSION_ABORTED ||
           (s->session.phase != SESSION_OPEN && s->session.out_bytes == 0);
}

void sock_send(struct sock *s, struct dun_buf *b)
{
    session_receive(&s->session, b->data, b->len);
    dun_buf_deinit(b);
}

void sock_upgrade(struct sock *s, const char *path)
{
    struct dun_buf b = {0};
    dun_buf_printf(&b,
                   "GET %s HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                   "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: %s\r\n\r\n",
                   path, "dGhlIHNhbXBsZSBub25jZQ==");
    sock_send(s, &b);
}

void sock_send_frame(struct sock *s, struct dun_slice text)
{
    static const uint8_t mask[4] = {1, 2, 3, 4};
    struct dun_buf frame = {0};
    ws_write(&frame, WS_TEXT, text, mask);
    sock_send(s, &frame);
}

void sock_read(struct sock *s, size_t room)
{
    struct dun_slice piece;
    dun_buf_drop_front(&s->input, s->taken);
    s->taken = 0;
    while (room > 0 && session_out_peek(&s->session, &piece, 1) > 0) {
        size_t len = piece.len < room ? piece.len : room;
        dun_buf_add(&s->input, piece.data, len);
        session_out_consume(&s->session, len);
        room -= len;
    }
    session_set_blocked(&s->session, s->session.out_bytes > 0);
    if (s->session.held && !s->session.blocked) session_resume(&s->session);
}

bool sock_take_until(struct sock *s, const char *end, struct dun_slice *out)
{
    if (s->taken == s->input.len) return false;
    const uint8_t *rest = s->input.data + s->taken;
    const uint8_t *at = memmem(rest, s->input.len - s->taken, end, strlen(end));
    if (at == NULL) return false;
    *out = dun_slice(rest, (size_t)(at - rest));
    s->taken += out->len + strlen(end);
    return true;
}

bool sock_take_head(struct sock *s, struct dun_slice *out)
{
    s->has_head = sock_take_until(s, "\r\n\r\n", out);
    return s->has_head;
}

bool sock_take_frame_line(struct sock *s, struct dun_slice *out)
{
    while (s->frame.len == 0) {
        struct ws_frame frame;
        size_t used, len = s->input.len - s->taken;
        if (ws_decode(s->input.data + s->taken, len, WS_CLIENT, 1 << 24, &frame, &used) != DUN_OK)
            return false;
        s->taken += used;
        if (frame.opcode == WS_TEXT) s->frame = frame.payload;
    }
    *out = dun_slice_take(&s->frame, '\n');
    return true;
}
