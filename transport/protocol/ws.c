/* transport/protocol/ws.c: see the header.
 * Why: between frames a client costs its state and nothing else. */
#include "transport/protocol/ws.h"

#include "base/assert.h"
#include "transport/centrifuge/cmd_codes.h"
#include "transport/codec/deflate.h"
#include "transport/hub/options.h"
#include "transport/protocol/admin/metrics.h"
#include "transport/protocol/http.h"

enum { CLOSE_WAIT_S = 5 };

/* Bytes that the compressed messages of one connection may expand to. */
enum {
    INFLATED_BEFORE_CONNECT_MAX = 2 * DUN_CLIENT_FRAME_MAX, /* then it is closed */
    INFLATED_PER_SECOND_MAX = 16 << 20                      /* then it waits */
};

/* ---- out ---- */

static void frame(struct session *s, enum ws_opcode opcode, struct dun_slice payload)
{
    const struct proto_ws *ws = s->state;
    uint8_t header[WS_HEADER_MAX];
    struct dun_buf packed = {0};
    bool compressed = opcode < WS_CLOSE && ws->deflate && deflate_write(payload, &packed);
    if (compressed) {
        s->out_saved += (uint32_t)(payload.len - packed.len);
        payload = dun_buf_view(&packed);
    }
    size_t n = ws_encode_header(header, opcode, true, payload.len, NULL);
    if (compressed) header[0] |= WS_COMPRESSED;
    struct dun_blob *b = dun_blob_create(n + payload.len);
    memcpy(b->data, header, n);
    if (payload.len > 0) memcpy(b->data + n, payload.data, payload.len);
    dun_buf_deinit(&packed);
    session_out_add(s, b);
}

static enum ws_opcode kind_of(const struct session *s)
{
    const struct proto_ws *ws = s->state;
    return ws->binary ? WS_BINARY : WS_TEXT;
}

void proto_ws_flush(struct session *s)
{
    struct dun_buf *b = &s->hub->replies;
    if (b->len > 0) frame(s, kind_of(s), dun_buf_view(b));
    session_buffer_empty(b);
}

void proto_ws_share(struct session *s, struct dun_slice head, struct dun_blob *rest)
{
    uint8_t header[WS_HEADER_MAX];
    size_t n = ws_encode_header(header, kind_of(s), true, head.len + rest->len, NULL);
    struct dun_blob *b = dun_blob_create(n + head.len);
    memcpy(b->data, header, n);
    memcpy(b->data + n, head.data, head.len);
    proto_ws_flush(s);
    session_out_add(s, b);
    session_out_share(s, rest);
}

/* The length of the header depends on that of the message. Nearly all have one of USUAL bytes, so
 * leave room for that. Only after a short message or a huge one does the text have to move. */
enum { USUAL_HEADER = 4 };

size_t proto_ws_begin_message(struct dun_buf *out)
{
    static const uint8_t room[USUAL_HEADER];
    dun_buf_add(out, room, sizeof room);
    return out->len - sizeof room;
}

void proto_ws_end_message(struct dun_buf *out, size_t start, enum ws_opcode opcode, bool deflate)
{
    uint8_t header[WS_HEADER_MAX];
    size_t len = out->len - start - USUAL_HEADER;
    struct dun_buf packed = {0};
    uint8_t *text = out->data + start + USUAL_HEADER;
    bool compressed = deflate && deflate_write(dun_slice(text, len), &packed);
    if (compressed) {
        len = packed.len;
        memcpy(text, packed.data, len);
        dun_buf_deinit(&packed);
    }
    size_t n = ws_encode_header(header, opcode, true, len, NULL);
    if (compressed) header[0] |= WS_COMPRESSED;
    if (n > USUAL_HEADER) dun_buf_reserve(out, n - USUAL_HEADER);
    if (n != USUAL_HEADER) memmove(out->data + start + n, out->data + start + USUAL_HEADER, len);
    memcpy(out->data + start, header, n);
    out->len = start + n + len;
}

static void send_close(struct session *s, uint16_t code, const char *reason)
{
    struct dun_buf b = {0};
    proto_ws_flush(s);
    ws_write_close(&b, code, dun_slice_str(reason), NULL);
    session_out_move(s, &b);
    session_finish(s, CLOSE_WAIT_S);
}

void proto_ws_close(struct session *s, uint16_t code, const char *reason)
{
    proto_metrics_closed(s->hub, code);
    send_close(s, code, reason);
}

/* ---- in ---- */

static void on_close_frame(struct session *s, struct dun_slice payload)
{
    uint16_t code;
    struct dun_slice reason;
    if (ws_parse_close(payload, &code, &reason) != DUN_OK) {
        proto_ws_close(s, WS_CLOSE_PROTOCOL, "bad close frame");
        return;
    }
    send_close(s, code == WS_CLOSE_NONE ? WS_CLOSE_NORMAL : code, "");
}

/* A few bytes may expand to very many, so the network does not limit this work. A client that
 * exceeds its rate is delayed. Returns false if an unauthenticated connection has exceeded its
 * total, which is more than any connect needs. */
static bool charge_inflated(struct session *s, size_t bytes)
{
    struct proto_ws *ws = s->state;
    uint64_t now_s = session_now_s(s->hub);
    session_charge(s, bytes);
    if (!s->settled)
        return dun_rate_window_take(&ws->inflated, 0, bytes, INFLATED_BEFORE_CONNECT_MAX);
    if (dun_rate_window_take(&ws->inflated, (uint32_t)now_s, bytes, INFLATED_PER_SECOND_MAX))
        return true;
    ws->throttled = true;
    session_arm(s, now_s + 1);
    return true;
}

void proto_ws_tick(struct session *s)
{
    struct proto_ws *ws = s->state;
    if (!ws->throttled) return;
    ws->throttled = false;
    session_extra(s)->paused_s = (uint32_t)session_now_s(s->hub); /* a pong may still be unread */
    session_wake(s);
}

/* Only a client that has connected may send a large message. */
static uint32_t message_max(const struct session *s)
{
    return s->settled ? hub_input_max(s->hub->options, DUN_CLIENT_FRAME_MAX) : DUN_CLIENT_FRAME_MAX;
}

static void on_compressed(struct session *s, struct dun_slice packed, proto_ws_handler on_message)
{
    struct dun_buf whole = {0};
    session_charge(s, WORK_INFLATE + packed.len * WORK_INFLATE_BYTE);
    dun_err e = deflate_read(packed, message_max(s), &whole);
    if (e == DUN_OK && !charge_inflated(s, whole.len)) {
        proto_ws_close(s, (uint16_t)CMD_CLOSE_TOO_MANY_REQUESTS,
                       cmd_close_text(CMD_CLOSE_TOO_MANY_REQUESTS));
    } else if (e == DUN_OK) {
        on_message(s, dun_buf_view(&whole));
    } else {
        bool too_big = e == DUN_E_TOO_BIG;
        proto_ws_close(s, too_big ? WS_CLOSE_TOO_BIG : WS_CLOSE_PROTOCOL,
                       too_big ? "message too big" : "malformed compressed message");
    }
    dun_buf_deinit(&whole);
}

static void on_whole(struct session *s, struct dun_slice message, proto_ws_handler on_message)
{
    const struct proto_ws *ws = s->state;
    if (ws->inflate) {
        on_compressed(s, message, on_message);
    } else {
        on_message(s, message);
    }
}

/* The longest message on the wire. The limit of a compressed one applies after inflating. */
static size_t wire_max(const struct session *s, bool compressed)
{
    /* Deflate makes random bytes longer: by an eighth at most, and the headers of its blocks. */
    size_t max = message_max(s);
    return compressed ? max + max / 8 + 1024 : max;
}

static void on_data(struct session *s, const struct ws_frame *f, proto_ws_handler on_message)
{
    struct proto_ws *ws = s->state;
    bool first = f->opcode != WS_CONTINUATION;
    if (first == ws->in_message) {
        proto_ws_close(s, WS_CLOSE_PROTOCOL, "fragments out of order");
        return;
    }
    if (first) ws->inflate = f->compressed;
    if (f->fin && first) {
        on_whole(s, f->payload, on_message);
        return;
    }
    if (s->extra->fragments.len + f->payload.len > wire_max(s, ws->inflate)) {
        proto_ws_close(s, WS_CLOSE_TOO_BIG, "message too big");
        return;
    }
    dun_buf_slice(&session_extra(s)->fragments, f->payload);
    ws->in_message = !f->fin;
    if (!f->fin) return;
    struct dun_buf whole = s->extra->fragments;
    session_extra(s)->fragments = (struct dun_buf){0};
    on_whole(s, dun_buf_view(&whole), on_message);
    dun_buf_deinit(&whole);
}

static void on_frame(struct session *s, const struct ws_frame *f, proto_ws_handler on_message)
{
    switch (f->opcode) {
    case WS_TEXT:
    case WS_BINARY:
    case WS_CONTINUATION: on_data(s, f, on_message); return;
    case WS_PING:
        proto_ws_flush(s);
        frame(s, WS_PONG, f->payload);
        return;
    case WS_PONG: return;
    case WS_CLOSE: on_close_frame(s, f->payload); return;
    }
    DUN_UNREACHABLE();
}

size_t proto_ws_input(struct session *s, uint8_t *data, size_t len, proto_ws_handler on_message)
{
    const struct proto_ws *ws = s->state;
    enum ws_role role = ws->deflate ? WS_SERVER_INFLATES : WS_SERVER;
    size_t used = 0;
    while (s->phase == SESSION_OPEN && used < len && s->proto->wants_read(s) &&
           !session_out_full(s) && !session_must_yield(s) && !pace_holds(s)) {
        struct ws_frame f;
        size_t n;
        bool compressed = ws->in_message ? ws->inflate : (data[used] & WS_COMPRESSED) != 0;
        dun_err e = ws_decode(data + used, len - used, role, wire_max(s, compressed), &f, &n);
        if (e == DUN_E_MORE) break;
        if (e == DUN_E_TOO_BIG) {
            proto_ws_close(s, WS_CLOSE_TOO_BIG, "message too big");
        } else if (e != DUN_OK) {
            proto_ws_close(s, WS_CLOSE_PROTOCOL, "malformed frame");
        } else {
            ws_mask(data + used + (n - f.payload.len), f.payload.len, f.mask, 0);
            used += n;
            session_charge(s, WORK_FRAME + n);
            on_frame(s, &f, on_message);
        }
    }
    if (s->phase == SESSION_OPEN) {
        proto_ws_flush(s);
    } else {
        session_buffer_empty(&s->hub->replies); /* these replies must not reach another client */
    }
    return used;
}

/* ---- handshake ---- */

bool proto_ws_accept(struct session *s, const struct http_request *req, const char *protocol,
                     const char *extension)
{
    struct dun_slice key;
    if (req->has_body) {
        proto_http_text(s, 400, "a WebSocket handshake has no body\n", NULL);
        return false;
    }
    if (!proto_http_has_room(s, req)) return false;
    dun_err e = ws_check_request(req, &key);
    if (e == DUN_E_STALE || e == DUN_E_UNKNOWN) {
        proto_http_text(
            s, 426, "this path speaks WebSocket, version 13\n",
            "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n");
        return false;
    }
    if (e != DUN_OK) {
        proto_http_text(s, 400, "malformed WebSocket handshake\n", NULL);
        return false;
    }
    if (!proto_http_origin_ok(s)) return false;
    struct dun_buf b = {0};
    ws_write_accept(&b, key, protocol, extension);
    session_out_move(s, &b);
    return true;
}
