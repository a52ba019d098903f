/* transport/protocol/ws.c: see the header.
 * Why: between messages a client costs its state and nothing else. The commands of a message run as
 * they arrive, so a long message costs the memory of one command. */
#include "transport/protocol/ws.h"

#include "base/assert.h"
#include "transport/codec/deflate.h"
#include "transport/protocol/admin/metrics.h"
#include "transport/protocol/http.h"

enum { CLOSE_WAIT_S = 5 };

enum {
    INFLATED_PER_SECOND_MAX = 16 << 20,   /* for one connection; then it waits */
    SHORT_MAX = DUN_CLIENT_FRAME_MAX / 2, /* see is_kept_whole() */
    PIECE_MAX = 16 << 10,                 /* bytes of a message that are read in one step */
    PACKED_PIECE_MAX = DUN_CLIENT_FRAME_MAX / DEFLATE_RATIO_MAX /* likewise, if it is compressed */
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
        return dun_rate_window_take(&ws->inflated, 0, bytes, 2 * hub_connect_max(s->hub->options));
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
static uint32_t command_max(const struct session *s)
{
    const struct hub_options *o = s->hub->options;
    return s->settled ? hub_input_max(o, DUN_CLIENT_FRAME_MAX) : hub_connect_max(o);
}

/* The longest message on the wire. The limit of a compressed one applies after inflating. */
static size_t wire_max(const struct session *s, bool compressed)
{
    /* Deflate makes random bytes longer: by an eighth at most, and the headers of its blocks. */
    size_t max = hub_batch_max(s->hub->options);
    return compressed ? max + max / 8 + 1024 : max;
}

static void close_too_big(struct session *s)
{
    proto_ws_close(s, WS_CLOSE_TOO_BIG, "message too big");
}

/* Appends a piece of the open message to `fragments`. false: the session is closed. */
static bool inflate_piece(struct session *s, struct dun_slice packed, bool last,
                          const struct proto_ws_reader *to)
{
    struct session_extra *x = session_extra(s);
    size_t before = x->fragments.len;
    session_charge(s, packed.len * WORK_INFLATE_BYTE);
    dun_err e = deflate_read(x->message.inflater, packed, last,
                             hub_batch_max(s->hub->options) - x->message.inflated, &x->fragments);
    x->message.inflated += (uint32_t)(x->fragments.len - before);
    if (e == DUN_E_TOO_BIG) {
        close_too_big(s);
    } else if (e != DUN_OK) {
        proto_ws_close(s, WS_CLOSE_PROTOCOL, "malformed compressed message");
    } else if (!charge_inflated(s, x->fragments.len - before)) {
        to->on_flood(s);
    }
    return s->phase == SESSION_OPEN;
}

/* Hands on the whole commands in `fragments`. @seen, @last: see struct cmd_arrived. */
static void take_commands(struct session *s, const struct proto_ws_reader *to, size_t seen,
                          bool last)
{
    struct session_extra *x = session_extra(s);
    struct cmd_arrived a = {dun_buf_view(&x->fragments), seen, command_max(s), last};
    size_t whole = to->split(s, &a);
    if (whole > 0) {
        s->half_s = (uint32_t)session_now_s(s->hub);
        to->on_commands(s, dun_slice(x->fragments.data, whole));
        dun_buf_drop_front(&x->fragments, whole);
    }
    if (s->phase == SESSION_OPEN && x->fragments.len > (last ? 0 : a.command_max)) close_too_big(s);
    if (!last) return;
    dun_buf_deinit(&x->fragments);
    deflate_reader_destroy(x->message.inflater);
    x->message = (struct session_message){0};
}

/* A short message of a connected client runs as a whole, so its effect does not depend on how its
 * bytes arrive. One that holds the connect does not: on a slow link, an SDK would time out if the
 * replies to its subscribes left only after the last had arrived. */
static bool is_kept_whole(const struct session *s)
{
    const struct session_message *m = &s->extra->message;
    return !m->before_login && m->received < SHORT_MAX && m->inflated < SHORT_MAX;
}

/* Reads a piece of the present frame's payload from @data[len]. Returns its length. */
static size_t read_piece(struct session *s, uint8_t *data, size_t len,
                         const struct proto_ws_reader *to)
{
    struct session_extra *x = session_extra(s);
    struct session_message *m = &x->message;
    size_t n = m->inflater != NULL ? PACKED_PIECE_MAX : PIECE_MAX;
    size_t seen = is_kept_whole(s) ? 0 : x->fragments.len;
    if (n > len) n = len;
    if (n > m->frame_len - m->frame_at) n = m->frame_len - m->frame_at;
    ws_mask(data, n, m->mask, m->frame_at);
    m->frame_at += (uint32_t)n;
    m->received += (uint32_t)n;
    m->heard_s = (uint32_t)session_now_s(s->hub);
    session_charge(s, n);
    bool last = m->last_frame && m->frame_at == m->frame_len;
    if (m->inflater == NULL)
        dun_buf_add(&x->fragments, data, n);
    else if (!inflate_piece(s, dun_slice(data, n), last, to))
        return n;
    if (last || !is_kept_whole(s)) take_commands(s, to, seen, last);
    return n;
}

static void begin_data_frame(struct session *s, const struct ws_frame *f)
{
    struct session_message *m = &session_extra(s)->message;
    if (!m->open) {
        *m = (struct session_message){
            .open = true, .before_login = !s->settled, .begun_s = (uint32_t)session_now_s(s->hub)};
    }
    if (f->compressed) { /* only the first frame says so */
        m->inflater = deflate_reader_create();
        m->inflater_bytes = DEFLATE_READER_BYTES;
        session_charge(s, WORK_INFLATE);
    }
    m->last_frame = f->fin;
    m->frame_at = 0;
    m->frame_len = (uint32_t)f->payload.len;
    memcpy(m->mask, f->mask, sizeof m->mask);
}

/* @f is a control frame, or a whole message. */
static void on_frame(struct session *s, const struct ws_frame *f, const struct proto_ws_reader *to)
{
    switch (f->opcode) {
    case WS_TEXT:
    case WS_BINARY: to->on_commands(s, f->payload); return;
    case WS_PING:
        proto_ws_flush(s);
        frame(s, WS_PONG, f->payload);
        return;
    case WS_PONG: return;
    case WS_CLOSE: on_close_frame(s, f->payload); return;
    case WS_CONTINUATION: break;
    }
    DUN_UNREACHABLE();
}

/* Reads the frame at @data[len], or its beginning. Returns the bytes used; 0: it needs more. */
static size_t read_frame(struct session *s, uint8_t *data, size_t len,
                         const struct proto_ws_reader *to)
{
    const struct proto_ws *ws = s->state;
    const struct session_message *m = &s->extra->message;
    struct ws_frame f;
    size_t header, max = wire_max(s, m->open ? m->inflater != NULL : data[0] & WS_COMPRESSED);
    dun_err e =
        ws_decode_header(data, len, ws->deflate ? WS_SERVER_INFLATES : WS_SERVER, max, &f, &header);
    if (e == DUN_OK && f.opcode == WS_CONTINUATION && m->received + f.payload.len > max)
        e = DUN_E_TOO_BIG;
    if (e == DUN_E_TOO_BIG)
        close_too_big(s);
    else if (e != DUN_OK && e != DUN_E_MORE)
        proto_ws_close(s, WS_CLOSE_PROTOCOL, "malformed frame");
    if (e != DUN_OK) return 0;
    bool control = f.opcode >= WS_CLOSE, arrived = f.payload.len <= len - header;
    if (control && !arrived) return 0;
    if (!control && m->open != (f.opcode == WS_CONTINUATION)) {
        proto_ws_close(s, WS_CLOSE_PROTOCOL, "fragments out of order");
        return 0;
    }
    if (f.opcode == WS_TEXT && ((const struct proto_ws *)s->state)->binary_only) {
        proto_ws_close(s, WS_CLOSE_UNSUPPORTED, "this protocol takes only binary messages");
        return 0;
    }
    session_charge(s, WORK_FRAME + header);
    if (!control &&
        (m->open || !f.fin || !arrived || f.compressed || f.payload.len > command_max(s))) {
        begin_data_frame(s, &f);
        return header + read_piece(s, data + header, len - header, to);
    }
    ws_mask(data + header, f.payload.len, f.mask, 0);
    session_charge(s, f.payload.len);
    on_frame(s, &f, to);
    return header + f.payload.len;
}

void proto_ws_deinit(struct session *s)
{
    deflate_reader_destroy(s->extra->message.inflater);
}

bool proto_ws_is_receiving(const struct session *s)
{
    const struct session_message *m = &s->extra->message;
    uint64_t now_s = session_now_s(s->hub), stall_s = session_stall_s(s);
    return m->open && now_s < m->heard_s + stall_s &&
           now_s <= m->begun_s + 1 + (uint64_t)m->received / SESSION_RATE_MIN;
}

size_t proto_ws_input(struct session *s, uint8_t *data, size_t len,
                      const struct proto_ws_reader *to)
{
    size_t used = 0;
    while (s->phase == SESSION_OPEN && used < len && s->proto->wants_read(s) &&
           !session_out_full(s) && !session_must_yield(s) && !pace_holds(s)) {
        const struct session_message *m = &s->extra->message;
        size_t n = m->frame_at < m->frame_len ? read_piece(s, data + used, len - used, to)
                                              : read_frame(s, data + used, len - used, to);
        if (n == 0) break;
        used += n;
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
    if (!proto_http_origin_ok(s, req)) return false;
    struct dun_buf b = {0};
    ws_write_accept(&b, key, protocol, extension);
    session_out_move(s, &b);
    return true;
}
