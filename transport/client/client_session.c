/* transport/client/client_session.c: connection life, frames, requests, timers.
 * What the server's lines mean is client_session_reply.c's part. */
#include "transport/client/client_session.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/client/client_servers.h"
#include "transport/codec/utf8.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

_Static_assert((CLIENT_INFLIGHT_MAX & (CLIENT_INFLIGHT_MAX - 1)) == 0, "ids wrap around");
_Static_assert(CLIENT_SUBS_MAX < CLIENT_INFLIGHT_MAX,
               "all subscriptions can be asked for at once beside connect");

static void state_set(struct client_session *s, enum client_state to)
{
    static const enum client_state before[] = {
        [CLIENT_IDLE] = CLIENT_IDLE, /* from any */
        [CLIENT_UPGRADING] = CLIENT_IDLE,
        [CLIENT_CONNECTING] = CLIENT_UPGRADING,
        [CLIENT_READY] = CLIENT_CONNECTING,
    };
    DUN_ASSERT(to == CLIENT_IDLE || s->state == before[to]);
    s->state = to;
}

void client_session_init(struct client_session *s, const struct client_handlers *h,
                         const char *token, struct dun_prng *prng)
{
    memset(s, 0, sizeof *s);
    s->handlers = *h;
    s->prng = prng;
    s->next_id = s->oldest_id = 1;
    if (token != NULL) s->token = dun_strdup(token);
}

static void set_time(struct client_session *s, uint64_t now_ms)
{
    DUN_ASSERT(now_ms >= s->now_ms);
    s->now_ms = now_ms;
}

void client_session_deinit(struct client_session *s)
{
    for (uint32_t i = 0; i < s->sub_count; i++)
        dun_free(s->subs[i]);
    dun_buf_deinit(&s->out);
    dun_buf_deinit(&s->batch);
    dun_buf_deinit(&s->in);
    dun_buf_deinit(&s->message);
    dun_buf_deinit(&s->scratch);
    dun_free(s->token);
}

void client_session_end(struct client_session *s, bool terminal, int code, const char *fmt, ...)
{
    if (s->end.ended) return; /* the first reason is the true one */
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(s->end.text, sizeof s->end.text, fmt, args);
    va_end(args);
    s->end.ended = true;
    s->end.terminal = terminal;
    s->end.code = code;
}

void client_session_fail(struct client_session *s, const char *text)
{
    client_session_end(s, false, 0, "%s", text);
}

static void new_mask(struct client_session *s, uint8_t mask[4])
{
    uint64_t r = dun_prng_next(s->prng);
    memcpy(mask, &r, 4);
}

static void write_frame(struct client_session *s, enum ws_opcode opcode, struct dun_slice payload)
{
    uint8_t mask[4];
    new_mask(s, mask);
    ws_write(&s->out, opcode, payload, mask);
}

static void write_close(struct client_session *s, uint16_t code, const char *reason)
{
    uint8_t mask[4];
    new_mask(s, mask);
    ws_write_close(&s->out, code, dun_slice_str(reason), mask);
}

void client_session_flush(struct client_session *s)
{
    if (s->batch.len == 0) return;
    DUN_ASSERT(s->state == CLIENT_CONNECTING || s->state == CLIENT_READY);
    write_frame(s, WS_TEXT, dun_buf_view(&s->batch));
    s->batch.len = 0;
}

void client_session_bye(struct client_session *s)
{
    if (s->end.ended) return;
    if (s->state == CLIENT_CONNECTING || s->state == CLIENT_READY) {
        client_session_flush(s);
        write_close(s, WS_CLOSE_NORMAL, "");
    }
    client_session_end(s, true, 0, "closed by the application");
}

/* ---- requests ---- */

/* A free id and its slot, or 0 when the request CLIENT_INFLIGHT_MAX before is unanswered. */
static uint32_t request_new(struct client_session *s, enum cmd_type type, struct client_sub *sub,
                            client_answer_cb cb, void *ctx)
{
    struct client_request *r = &s->requests[s->next_id % CLIENT_INFLIGHT_MAX];
    if (r->id != 0) return 0;
    *r = (struct client_request){s->next_id, type, s->now_ms + CLIENT_REQUEST_MS, sub, cb, ctx};
    s->next_id = s->next_id == UINT32_MAX ? 1 : s->next_id + 1;
    return r->id;
}

bool client_session_take(struct client_session *s, uint32_t id, struct client_request *out)
{
    struct client_request *r = &s->requests[id % CLIENT_INFLIGHT_MAX];
    if (id == 0 || r->id != id) return false;
    *out = *r;
    r->id = 0;
    return true;
}

static void answer_all_closed(struct client_session *s)
{
    static const char text[] = "the connection was lost before the answer came";
    struct client_answer a = {.e = DUN_E_CLOSED, .text = dun_slice_str(text)};
    for (uint32_t i = 0; i < CLIENT_INFLIGHT_MAX; i++) {
        struct client_request r = s->requests[i];
        s->requests[i].id = 0;
        if (r.id != 0 && r.cb != NULL) r.cb(r.ctx, &a);
    }
    s->oldest_id = s->next_id;
}

/* Moves oldest_id over what has been answered; the request it stops at, or NULL. */
static struct client_request *request_oldest(struct client_session *s)
{
    while (s->oldest_id != s->next_id) {
        struct client_request *r = &s->requests[s->oldest_id % CLIENT_INFLIGHT_MAX];
        if (r->id == s->oldest_id) return r;
        s->oldest_id = s->oldest_id == UINT32_MAX ? 1 : s->oldest_id + 1;
    }
    return NULL;
}

/* The place where the next line of the batch goes. */
static struct dun_buf *line_begin(struct client_session *s, size_t size_about)
{
    if (s->batch.len > 0 && s->batch.len + size_about > CLIENT_BATCH_SOFT_MAX)
        client_session_flush(s);
    if (s->batch.len > 0) dun_buf_byte(&s->batch, '\n');
    return &s->batch;
}

void client_session_ask(struct client_session *s, struct client_sub *sub)
{
    DUN_ASSERT(sub->state == CLIENT_SUB_WANTED);
    uint32_t id = request_new(s, CMD_SUBSCRIBE, sub, NULL, NULL);
    if (id == 0) { /* only behind a full window of publishes; the tick tries again */
        sub->retry_ms = s->now_ms + 1;
        return;
    }
    /* Ask for recovery always: the server ignores it where the namespace does not allow it. */
    struct cmd_subscribe r = {.channel = dun_slice_str(sub->channel), .recoverable = true};
    if (sub->has_position) {
        r.recover = true;
        r.epoch = dun_slice_str(sub->at.epoch);
        r.offset = sub->at.seq;
    }
    if (sub->token != NULL) r.token = dun_slice_str(sub->token);
    cmd_client_subscribe(line_begin(s, sizeof *sub + r.token.len), id, &r);
    sub->state = CLIENT_SUB_ASKED;
    sub->retry_ms = 0;
}

dun_err client_session_publish(struct client_session *s, uint64_t now_ms, struct dun_slice channel,
                               struct dun_slice data, client_answer_cb cb, void *ctx)
{
    if (s->state != CLIENT_READY || s->end.ended) return DUN_E_CLOSED;
    if (channel.len + data.len + 64 > DUN_CLIENT_FRAME_MAX) return DUN_E_TOO_BIG;
    if (now_ms > s->now_ms) s->now_ms = now_ms;
    uint32_t id = request_new(s, CMD_PUBLISH, NULL, cb, ctx);
    if (id == 0) return DUN_E_FULL;
    cmd_client_publish(line_begin(s, channel.len + data.len + 64), id, channel, data);
    return DUN_OK;
}

/* ---- subscriptions ---- */

dun_err client_session_subscribe(struct client_session *s, const char *channel,
                                 const struct client_position *since, struct client_sub **out)
{
    size_t len = strlen(channel);
    if (len == 0 || !utf8_valid(dun_slice(channel, len))) return DUN_E_MALFORMED;
    if (len > DUN_CHANNEL_MAX) return DUN_E_TOO_BIG;
    for (uint32_t i = 0; i < s->sub_count; i++)
        if (strcmp(s->subs[i]->channel, channel) == 0) return DUN_E_CONFLICT;
    if (s->sub_count == CLIENT_SUBS_MAX) return DUN_E_FULL;
    struct client_sub *sub = dun_calloc(1, sizeof *sub);
    memcpy(sub->channel, channel, len + 1);
    sub->backoff.ms_base = CLIENT_BACKOFF_MS_BASE;
    sub->backoff.ms_max = CLIENT_BACKOFF_MS_MAX;
    if (since != NULL) {
        sub->at = *since;
        sub->has_position = true;
    }
    s->subs[s->sub_count++] = sub;
    if (s->state == CLIENT_READY && !s->end.ended) client_session_ask(s, sub);
    *out = sub;
    return DUN_OK;
}

void client_session_drop_sub(struct client_session *s, struct client_sub *sub)
{
    uint32_t at = 0;
    for (uint32_t i = 0; i < CLIENT_INFLIGHT_MAX; i++)
        if (s->requests[i].sub == sub) s->requests[i].sub = NULL;
    while (s->subs[at] != sub)
        at++;
    s->sub_count--;
    memmove(&s->subs[at], &s->subs[at + 1], (s->sub_count - at) * sizeof s->subs[0]);
    dun_free(sub);
}

/* ---- the connection ---- */

void client_session_open(struct client_session *s, uint64_t now_ms, const char *host,
                         const char *path)
{
    DUN_ASSERT(s->state == CLIENT_IDLE);
    set_time(s, now_ms);
    memset(&s->end, 0, sizeof s->end);
    memset(&s->http, 0, sizeof s->http);
    s->out.len = s->batch.len = s->in.len = s->message.len = 0;
    s->in_message = false;
    s->ping_ms = 0;
    s->handshake_ms = now_ms + CLIENT_HANDSHAKE_MS;
    s->opened_ms = now_ms;
    s->moved_ms = s->give_up_ms = 0;
    s->trip_ms = 0;
    uint64_t random[2] = {dun_prng_next(s->prng), dun_prng_next(s->prng)};
    ws_make_key((const uint8_t *)random, s->key);
    char target[512], query[32] = "";
    if (s->wanted_ping_s != 0)
        (void)snprintf(query, sizeof query, "?ping_interval=%u", s->wanted_ping_s);
    (void)snprintf(target, sizeof target, "%s/connection/websocket%s", path, query);
    ws_write_request(&s->out, dun_slice_str(host), dun_slice_str(target), s->key, NULL,
                     "User-Agent: " CLIENT_NAME "\r\n");
    state_set(s, CLIENT_UPGRADING);
}

/* The server has agreed to WebSocket: connect and all subscriptions in one message. */
static void say_connect(struct client_session *s)
{
    struct cmd_connect c = {.name = dun_slice_str("dunlin"), .version = dun_slice_str(DUN_VERSION)};
    if (s->token != NULL) c.token = dun_slice_str(s->token);
    state_set(s, CLIENT_CONNECTING);
    uint32_t id = request_new(s, CMD_CONNECT, NULL, NULL, NULL);
    DUN_ASSERT(id != 0); /* client_session_lost emptied the table */
    cmd_client_connect(line_begin(s, 0), id, &c);
    for (uint32_t i = 0; i < s->sub_count; i++) {
        client_session_ask(s, s->subs[i]);
    }
    client_session_flush(s);
}

/* How long a server wants to be left alone after its refusal; 0: it does not say. */
static uint32_t retry_after_ms(const struct http_response *res)
{
    struct dun_slice value;
    uint32_t seconds = 0;
    if (res->status < 400 || !http_find(&res->headers, "Retry-After", &value)) return 0;
    for (size_t i = 0; i < value.len; i++) {
        if (value.data[i] < '0' || value.data[i] > '9') return 0; /* a date: no clock is trusted */
        if (seconds < 100000) seconds = seconds * 10 + (uint32_t)(value.data[i] - '0');
    }
    return seconds * 1000;
}

static size_t recv_upgrade(struct client_session *s)
{
    struct http_response res;
    size_t used = 0;
    dun_err e = http_read_response(&s->http, s->in.data, s->in.len, &res, &used);
    if (e == DUN_E_MORE) return 0;
    if (e != DUN_OK) {
        client_session_end(s, false, 0, "it does not speak HTTP; is this the client port?");
        return 0;
    }
    if (ws_check_response(&res, s->key) == DUN_OK) {
        s->upgrade_ms = (uint32_t)(s->now_ms - s->opened_ms);
        say_connect(s);
        return used;
    }
    const char *hint = "";
    if (res.status == 503) hint = " (the peer is not ready, is drained or is shutting down)";
    if (res.status == 404) hint = " (no /connection/websocket there; is it the client port?)";
    if (res.status == 403) hint = " (origin or address not allowed)";
    if (res.status == 400) hint = " (if that port has TLS, write https://)";
    client_session_end(s, false, res.status, "it answered the WebSocket upgrade with HTTP %d%s",
                       res.status, hint);
    s->end.away_ms = retry_after_ms(&res);
    return 0;
}

const char *client_connect_hint(uint32_t code, bool has_token)
{
    if (code == CMD_CLOSE_BAD_REQUEST && !has_token)
        return "; the server needs a --token, which dunlin token makes";
    if (code == CMD_CLOSE_INVALID_TOKEN)
        return "; check that --token is a connection token, signed with the server's secret, and "
               "has any audience and issuer that the server requires";
    return "";
}

void client_session_closed(struct client_session *s, uint32_t code, struct dun_slice reason)
{
    bool has_token = s->token != NULL && s->token[0] != '\0';
    client_session_end(s, cmd_close_terminal((int)code), (int)code,
                       "the server closed it with %u \"%.*s\"%s", code, (int)reason.len,
                       (const char *)reason.data,
                       s->state == CLIENT_CONNECTING ? client_connect_hint(code, has_token) : "");
}

static void recv_close(struct client_session *s, struct dun_slice payload)
{
    uint16_t code = WS_CLOSE_NONE;
    struct dun_slice reason = {NULL, 0};
    if (ws_parse_close(payload, &code, &reason) != DUN_OK) code = WS_CLOSE_PROTOCOL;
    write_close(s, code == WS_CLOSE_NONE ? WS_CLOSE_NORMAL : code, "");
    if (code == CMD_CLOSE_STATE_INVALIDATED) {
        for (uint32_t i = 0; i < s->sub_count; i++) /* matches no stream: a sure "not recovered" */
            (void)snprintf(s->subs[i]->at.epoch, sizeof s->subs[i]->at.epoch, "_");
    }
    client_session_closed(s, code, reason);
}

static void recv_text(struct client_session *s, const struct ws_frame *f)
{
    bool start = f->opcode != WS_CONTINUATION;
    if (start == s->in_message || f->opcode == WS_BINARY) {
        write_close(s, WS_CLOSE_PROTOCOL, "unexpected frame");
        client_session_end(s, false, WS_CLOSE_PROTOCOL, "it sent an unexpected WebSocket frame");
        return;
    }
    if (start && f->fin) {
        client_session_message(s, f->payload);
        return;
    }
    if (s->message.len + f->payload.len > CLIENT_MESSAGE_MAX) {
        write_close(s, WS_CLOSE_TOO_BIG, "message too big");
        client_session_end(s, false, WS_CLOSE_TOO_BIG, "it sent a message over 32 MiB");
        return;
    }
    dun_buf_slice(&s->message, f->payload);
    s->in_message = !f->fin;
    if (!f->fin) return;
    client_session_message(s, dun_buf_view(&s->message));
    s->message.len = 0;
}

static void recv_frame(struct client_session *s, const struct ws_frame *f)
{
    switch (f->opcode) {
    case WS_TEXT:
    case WS_BINARY:
    case WS_CONTINUATION: recv_text(s, f); return;
    case WS_CLOSE: recv_close(s, f->payload); return;
    case WS_PING: write_frame(s, WS_PONG, f->payload); return;
    case WS_PONG: return;
    }
    DUN_UNREACHABLE(); /* ws_decode gives no other */
}

void client_session_recv(struct client_session *s, uint64_t now_ms, const uint8_t *data, size_t len)
{
    DUN_ASSERT(s->state != CLIENT_IDLE);
    set_time(s, now_ms);
    s->heard_ms = now_ms;
    s->give_up_ms = 0;
    dun_buf_add(&s->in, data, len);
    size_t at = 0;
    if (s->state == CLIENT_UPGRADING) at = recv_upgrade(s);
    while (!s->end.ended && s->state != CLIENT_UPGRADING) {
        struct ws_frame f;
        size_t used = 0;
        dun_err e =
            ws_decode(s->in.data + at, s->in.len - at, WS_CLIENT, CLIENT_MESSAGE_MAX, &f, &used);
        if (e == DUN_E_MORE) break;
        if (e != DUN_OK) {
            write_close(s, e == DUN_E_TOO_BIG ? WS_CLOSE_TOO_BIG : WS_CLOSE_PROTOCOL, "bad frame");
            client_session_end(s, false, WS_CLOSE_PROTOCOL, "it sent a bad WebSocket frame (%s)",
                               dun_err_text(e));
            break;
        }
        at += used;
        recv_frame(s, &f);
    }
    dun_buf_drop_front(&s->in, at);
    if (s->state != CLIENT_UPGRADING && (s->in.len > 0 || s->in_message)) s->moved_ms = now_ms;
    (void)request_oldest(s); /* keeps the walk of client_session_deadline_ms short */
}

void client_session_progress(struct client_session *s, uint64_t now_ms)
{
    set_time(s, now_ms);
    if (s->state == CLIENT_UPGRADING) return;
    s->heard_ms = s->moved_ms = now_ms;
    s->give_up_ms = 0;
}

void client_session_round_trip(struct client_session *s, uint32_t trip_ms)
{
    s->trip_ms = trip_ms;
}

void client_session_lost(struct client_session *s, uint64_t now_ms)
{
    set_time(s, now_ms);
    client_session_fail(s, "the connection was lost");
    s->batch.len = 0;
    s->out.len = 0;
    state_set(s, CLIENT_IDLE);
    for (uint32_t i = 0; i < s->sub_count; i++)
        s->subs[i]->state = CLIENT_SUB_WANTED;
    answer_all_closed(s);
}

/* ---- time ---- */

static uint64_t silence_ms(const struct client_session *s)
{
    if (s->ping_ms == 0) return UINT64_MAX;
    if (s->give_up_ms != 0) return s->give_up_ms;
    uint64_t trip = s->trip_ms > s->upgrade_ms ? s->trip_ms : s->upgrade_ms;
    uint64_t grace = s->ping_ms < CLIENT_PING_GRACE_MS ? s->ping_ms : CLIENT_PING_GRACE_MS;
    if (grace < CLIENT_PING_GRACE_MS_MIN) grace = CLIENT_PING_GRACE_MS_MIN;
    if (grace < CLIENT_PING_GRACE_TRIPS * trip) grace = CLIENT_PING_GRACE_TRIPS * trip;
    if (grace > CLIENT_PING_GRACE_MS_MAX) grace = CLIENT_PING_GRACE_MS_MAX;
    return s->heard_ms + s->ping_ms + grace;
}

/* A tick that is late shows that this process, or its machine, did not run. That time is given
 * back, so that what waits in the socket is read, and what was dropped can come again. */
static void tick_silence(struct client_session *s)
{
    uint64_t due_ms = silence_ms(s);
    if (s->now_ms < due_ms) return;
    if (s->give_up_ms != 0) {
        client_session_fail(s, "no ping in time; the server or the way to it is dead");
        return;
    }
    uint64_t late_ms = s->now_ms - due_ms, usual_ms = due_ms - s->heard_ms;
    s->give_up_ms = s->now_ms + CLIENT_LAST_READ_MS + (late_ms < usual_ms ? late_ms : usual_ms);
}

/* A recovery may take long on a slow link, and would take as long at any other server. */
static uint64_t while_moving_ms(const struct client_session *s, uint64_t deadline_ms)
{
    uint64_t moving_ms = s->moved_ms + CLIENT_REQUEST_MS;
    return moving_ms > deadline_ms ? moving_ms : deadline_ms;
}

static uint64_t request_deadline_ms(const struct client_session *s, const struct client_request *r)
{
    return r->type == CMD_PUBLISH ? r->deadline_ms : while_moving_ms(s, r->deadline_ms);
}

static void tick_request(struct client_session *s, const struct client_request *r)
{
    if (r->type == CMD_CONNECT || r->type == CMD_SUBSCRIBE) {
        client_session_end(s, false, 0, "no answer to %s within 5 seconds", cmd_type_name(r->type));
        return;
    }
    static const char text[] = "no answer within 5 seconds; the outcome is unknown";
    struct client_answer a = {.e = DUN_E_TIMEOUT, .text = dun_slice_str(text)};
    if (r->cb != NULL) r->cb(r->ctx, &a);
}

void client_session_tick(struct client_session *s, uint64_t now_ms)
{
    set_time(s, now_ms);
    if (s->state != CLIENT_IDLE && s->state != CLIENT_READY &&
        now_ms >= while_moving_ms(s, s->handshake_ms))
        client_session_fail(s, "no WebSocket and connect answer within 5 seconds");
    if (s->state == CLIENT_READY) tick_silence(s);
    for (struct client_request *r; !s->end.ended && (r = request_oldest(s)) != NULL;) {
        if (now_ms < request_deadline_ms(s, r)) break;
        struct client_request copy;
        bool taken = client_session_take(s, r->id, &copy);
        DUN_ASSERT(taken);
        tick_request(s, &copy);
    }
    for (uint32_t i = 0; s->state == CLIENT_READY && !s->end.ended && i < s->sub_count; i++) {
        struct client_sub *sub = s->subs[i];
        if (sub->state == CLIENT_SUB_WANTED && now_ms >= sub->retry_ms) client_session_ask(s, sub);
    }
}

uint64_t client_session_deadline_ms(const struct client_session *s)
{
    uint64_t at = UINT64_MAX;
    if (s->state == CLIENT_IDLE || s->end.ended) return at;
    if (s->state != CLIENT_READY) return while_moving_ms(s, s->handshake_ms);
    at = silence_ms(s);
    for (uint32_t id = s->oldest_id; id != s->next_id; id = id == UINT32_MAX ? 1 : id + 1) {
        const struct client_request *r = &s->requests[id % CLIENT_INFLIGHT_MAX];
        if (r->id != id) continue;
        if (request_deadline_ms(s, r) < at) at = request_deadline_ms(s, r);
        break; /* requests time out in the order of their ids */
    }
    for (uint32_t i = 0; i < s->sub_count; i++) {
        const struct client_sub *sub = s->subs[i];
        if (sub->state == CLIENT_SUB_WANTED && sub->retry_ms < at) at = sub->retry_ms;
    }
    return at;
}
