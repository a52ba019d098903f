/* transport/protocol/mqtt/mqtt.c: the life of an MQTT connection: its input, its deadlines and its end.
 * Packets run in their order. One that has to wait stays in the input, and so does all that follows it. */
#include "transport/protocol/mqtt/mqtt.h"

#include "transport/protocol/http.h"
#include "transport/protocol/mqtt/connect.h"
#include "transport/protocol/mqtt/deliver.h"
#include "transport/protocol/mqtt/lockout.h"
#include "transport/protocol/mqtt/login.h"
#include "transport/protocol/mqtt/notices.h"
#include "transport/protocol/mqtt/order.h"
#include "transport/protocol/mqtt/publish.h"
#include "transport/protocol/mqtt/subscribe.h"
#include "transport/protocol/mqtt/window.h"

#include <stdio.h>

enum {
    /* Anybody may send a CONNECT. This has room for a token, and for the largest will. */
    CONNECT_MAX = DUN_TOKEN_MAX + UINT16_MAX + 2 * DUN_TAGS_MAX,
    ATTACH_WAIT_S = 30,
    LEAVE_WAIT_S = 3,
    NEW_CHANNELS = 20000 /* a gateway publishes for many devices */
};

static void refuse(struct mqtt_conn *c, enum mqtt_reason reason, const char *why)
{
    mqtt_conn_refuse(c, dun_slice("", 0), (struct mqtt_problem){reason, why});
}

/* ---- packets ---- */

static bool on_disconnect(struct mqtt_conn *c, const struct mqtt_packet *p)
{
    /* The DETACH follows all requests that are in flight, but would overtake one that is held. */
    if (c->is_held || !mqtt_subs_are_settled(c)) return false;
    if (p->ack.has_expiry && p->ack.expiry_s != 0 && !c->asked_expiry) {
        refuse(c, MQTT_PROTOCOL_ERROR,
               "a session without an expiry cannot get one in a DISCONNECT");
        return true;
    }
    c->has_new_expiry = p->ack.has_expiry;
    if (p->ack.has_expiry) c->expiry_s = mqtt_limit_expiry(c, p->ack.expiry_s);
    c->keeps_will = p->ack.reason != MQTT_SUCCESS;
    mqtt_conn_leave(c, SESSION_END_DISCONNECT);
    session_arm(c->session, session_now_s(c->session->hub) + LEAVE_WAIT_S);
    return true;
}

static bool on_pingreq(struct mqtt_conn *c)
{
    (void)sub_advance_idle(c->session);
    /* An old position looks like a loss once idle channels are dropped, unless snapshots have its backlog. */
    DUN_LIST_EACH (ms, &c->subs, const struct mqtt_sub, in_conn) {
        if (!mqtt_sub_is_shared(ms)) break;
        if (ms->position != NULL) mqtt_position_touch(ms->position);
    }
    session_charge(c->session, (size_t)c->sub_count * WORK_COMMAND);
    mqtt_write_pingresp(mqtt_packet(c));
    mqtt_send(c, 0);
    return true;
}

/* Returns false if @p has to wait. */
static bool dispatch(struct mqtt_conn *c, const struct mqtt_packet *p)
{
    switch (p->type) {
    case MQTT_CONNECT:
        if (c->state != MQTT_CONNECTED) return mqtt_on_connect(c, &p->connect);
        break;
    /* A client gets the messages that it publishes after its SUBSCRIBE. */
    case MQTT_PUBLISH: return mqtt_subs_are_placed(c) && mqtt_on_publish(c, p);
    case MQTT_PUBREL: return mqtt_on_pubrel(c, p);
    case MQTT_PUBACK:
    case MQTT_PUBREC:
    case MQTT_PUBCOMP: mqtt_on_ack(c, p); return true;
    case MQTT_SUBSCRIBE: return mqtt_on_subscribe(c, p);
    case MQTT_UNSUBSCRIBE: return mqtt_on_unsubscribe(c, p);
    case MQTT_PINGREQ: return on_pingreq(c);
    case MQTT_DISCONNECT: return on_disconnect(c, p);
    case MQTT_CONNACK:
    case MQTT_SUBACK:
    case MQTT_UNSUBACK:
    case MQTT_PINGRESP:
    case MQTT_AUTH: break;
    }
    refuse(c, MQTT_PROTOCOL_ERROR, "a connected client must not send this packet");
    return true;
}

/* MQTT has no error after which a client tries again, so one that exceeds the limit is slowed down. */
static bool run_within_rate(struct mqtt_conn *c, const struct mqtt_packet *p)
{
    struct session *s = c->session;
    uint32_t limit = s->hub->options->commands_per_second, now_s = (uint32_t)session_now_s(s->hub);
    bool counts =
        p->type == MQTT_PUBLISH || p->type == MQTT_SUBSCRIBE || p->type == MQTT_UNSUBSCRIBE;
    if (limit == 0 || !counts) return dispatch(c, p);
    if (!dun_rate_window_take(&c->commands, now_s, 1, limit)) {
        session_arm(s, now_s + 1);
        return false;
    }
    bool ran = dispatch(c, p);
    c->commands.used -= !ran;
    return ran;
}

static bool run_packet(struct mqtt_conn *c, struct dun_slice bytes)
{
    struct mqtt_packet p;
    struct mqtt_problem problem;
    dun_err e = mqtt_decode(bytes, c->version, &p, &problem);
    if (c->state == MQTT_NEW) c->version = (uint8_t)p.connect.version;
    return e == DUN_OK ? run_within_rate(c, &p) : mqtt_on_bad_packet(c, bytes, bytes.len, problem);
}

static void refuse_large(struct mqtt_conn *c, struct dun_slice bytes, size_t len, size_t max)
{
    char why[160];
    snprintf(why, sizeof why, "the packet has %zu bytes, but %s %zu", len,
             c->state == MQTT_CONNECTED ? "store.max_message_size allows" : "a CONNECT may have",
             max);
    c->waits = !mqtt_on_bad_packet(c, bytes, len, (struct mqtt_problem){MQTT_TOO_LARGE, why});
}

/* Returns the length of the packet at the front of @bytes, or 0 unless all of it is there. */
static size_t whole_packet(struct mqtt_conn *c, struct dun_slice bytes)
{
    size_t len = 0;
    bool is_tls =
        dun_slice_starts(bytes, "\x16\x03"); /* it would pass for a CONNECT with wrong flags */
    if (c->state == MQTT_NEW && (is_tls || bytes.data[0] >> 4 != MQTT_CONNECT)) {
        refuse(c, MQTT_PROTOCOL_ERROR,
               is_tls ? "the client speaks TLS at the plain port; see mqtt.tls_listen"
                      : "the first packet is no CONNECT; WebSocket clients need /mqtt at the "
                        "client port");
        return 0;
    }
    size_t max =
        c->state == MQTT_CONNECTED ? hub_max_message_size(c->session->hub->options) : CONNECT_MAX;
    dun_err e = mqtt_packet_len(bytes, &len);
    if (e == DUN_E_MALFORMED)
        refuse(c, MQTT_MALFORMED, "the length of a packet has more than four bytes");
    else if (e == DUN_OK && len > max)
        refuse_large(c, bytes, len, max);
    return e == DUN_OK && len <= max && len <= bytes.len ? len : 0;
}

/* Runs the whole packets at the front of @bytes, and returns their length. */
static size_t run_packets(struct mqtt_conn *c, struct dun_slice bytes)
{
    struct session *s = c->session;
    size_t used = 0;
    for (;;) {
        if (c->state == MQTT_LEAVING) return bytes.len;
        if (c->state == MQTT_CONNECTED) mqtt_subs_advance(c);
        c->waits = c->state == MQTT_ATTACHING;
        if (c->waits || used == bytes.len || s->phase != SESSION_OPEN || session_must_yield(s) ||
            session_out_full(s))
            return used;
        struct dun_slice rest = dun_slice(bytes.data + used, bytes.len - used);
        size_t len = mqtt_is_skipping(c) ? 0 : whole_packet(c, rest);
        if (len != 0) c->waits = !run_packet(c, dun_slice(rest.data, len));
        if (mqtt_is_skipping(c)) len = mqtt_skip_input(c, rest.len);
        if (len == 0 || c->waits) return used;
        session_charge(s, WORK_COMMAND + len);
        used += len;
    }
}

/* ---- input ---- */

static void run_backlog(struct session *s)
{
    size_t used = run_packets(mqtt_conn(s), dun_buf_view(&s->extra->backlog));
    if (used != 0) dun_buf_drop_front(&session_extra(s)->backlog, used);
    if (used != 0 && s->extra->backlog.len == 0) dun_buf_deinit(&session_extra(s)->backlog);
}

/* The borders of WebSocket messages are not those of packets. */
static size_t take_all(const struct session *s, const struct cmd_arrived *a)
{
    (void)s;
    return a->bytes.len;
}

static void on_ws_bytes(struct session *s, struct dun_slice bytes)
{
    if (bytes.len != 0) dun_buf_slice(&session_extra(s)->backlog, bytes);
    run_backlog(s);
}

static size_t input(struct session *s, uint8_t *data, size_t len)
{
    static const struct proto_ws_reader reader = {take_all, on_ws_bytes, session_abort};
    struct mqtt_conn *c = mqtt_conn(s);
    if (c->over_ws) run_backlog(s);
    size_t used =
        c->over_ws ? proto_ws_input(s, data, len, &reader) : run_packets(c, dun_slice(data, len));
    mqtt_connect_advance(c, dun_slice(data + used, len - used));
    if (c->state == MQTT_CONNECTED && len != 0) c->heard_ms = s->hub->now_ms;
    if (s->phase != SESSION_OPEN) {
        mqtt_conn_end(c, SESSION_END_CONNECTION_LOST);
        mqtt_login_cancel(c);
    }
    mqtt_conn_trim(c);
    return used;
}

bool mqtt_refuse_at_client_port(struct session *s, struct dun_slice first_bytes)
{
    bool is_connect = first_bytes.len != 0 && first_bytes.data[0] == MQTT_CONNECT << 4;
    if (!is_connect || mqtt_worker_of(s->hub) == NULL) return false;
    mqtt_log_refusal(&(struct mqtt_conn){.session = s}, dun_slice("", 0),
                     (struct mqtt_problem){MQTT_PROTOCOL_ERROR,
                                           "the client speaks plain MQTT at the client port; use "
                                           "mqtt.listen, mqtt.tls_listen, or WebSocket at /mqtt"});
    session_finish(s, PROTO_HTTP_FINISH_S);
    return true;
}

static bool wants_read(const struct session *s)
{
    return !mqtt_conn(s)->waits;
}

static bool is_busy(const struct session *s)
{
    const struct mqtt_conn *c = mqtt_conn(s);
    return c->waits || c->is_held || !mqtt_subs_are_settled(c);
}

/* ---- events of the hub ---- */

static void number(struct session *s, struct store_fence *fence)
{
    struct mqtt_conn *c = mqtt_conn(s);
    fence->conn = c->node.hash;
    fence->number = c->number++;
}

static void replied(struct session *s, uint32_t tag, const struct node_reply *r)
{
    struct mqtt_conn *c = mqtt_conn(s);
    bool is_direct = (tag & MQTT_TAG_OF_DIRECT) != 0;
    if (!is_direct && --c->unanswered == 0) c->is_held = false;
    if (is_direct)
        mqtt_direct_replied(c, tag, r->err);
    else if (c->state == MQTT_ATTACHING)
        mqtt_connect_replied(c, r);
    else if ((tag & MQTT_TAG_OF_REQUEST) != 0)
        mqtt_request_replied(c, tag, r->err);
    else
        mqtt_publish_replied(c, tag, r->err);
    if (!s->in_input) mqtt_conn_trim(c);
    if ((c->waits || !mqtt_subs_are_settled(c)) && !pace_is_paused(s)) session_wake(s);
}

static void timer(struct session *s)
{
    struct mqtt_conn *c = mqtt_conn(s);
    const struct hub *h = s->hub;
    uint64_t now_s = session_now_s(h), left_s = session_left_s(h, c->who.expires_s);
    /* A client that is not being read cannot be heard. */
    if (c->waits || s->held || pace_is_paused(s)) {
        if (c->state == MQTT_CONNECTED) c->heard_ms = h->now_ms;
        session_wake(s);
    }
    uint64_t patience_ms = c->state == MQTT_CONNECTED ? c->keep_alive_s * 1500ULL
                           : c->waits                 ? ATTACH_WAIT_S * 1000ULL
                                                      : MQTT_LOGIN_WAIT_S * 1000ULL;
    uint64_t due_ms = patience_ms == 0 ? UINT64_MAX / 2 : c->heard_ms + patience_ms;
    if (left_s == 0 || c->state == MQTT_LEAVING) {
        mqtt_conn_close(
            c, (struct mqtt_problem){MQTT_CONNECT_TIME, "the token or the grant has expired"});
    } else if (h->now_ms >= due_ms && (c->waits || !session_input_waits(s))) {
        mqtt_conn_close(c, (struct mqtt_problem){MQTT_KEEP_ALIVE_TIMEOUT,
                                                 "the client was silent for too long"});
    } else {
        uint64_t due_s = mqtt_window_tick(c) || c->waits ? now_s + 1 : due_ms / 1000;
        if (left_s > UINT16_MAX) left_s = UINT16_MAX;
        if (h->now_ms < due_ms) s->late_reads = 0;
        session_arm(s, due_s < now_s + left_s ? due_s : now_s + left_s);
        mqtt_subs_retry(c);
        if (c->work != NULL && (!dun_list_empty(&c->work->unplaced) || !mqtt_subs_are_settled(c)))
            session_wake(s);
    }
}

static void close_session(struct session *s, enum hub_close why)
{
    struct mqtt_problem problem = {MQTT_UNAVAILABLE, "this peer cannot serve the client now"};
    if (why == HUB_CLOSE_SHUTDOWN) problem = (struct mqtt_problem){MQTT_SHUTTING_DOWN, NULL};
    if (why == HUB_CLOSE_MOVED) problem = (struct mqtt_problem){MQTT_USE_ANOTHER_SERVER, NULL};
    if (why > HUB_CLOSE_MOVED) {
        problem.why = why == HUB_CLOSE_MISSED ? "this peer has missed messages for the client"
                                              : "the client does not read what it is sent";
        mqtt_log(mqtt_conn(s), "mqtt_closed", dun_slice("", 0), problem);
    }
    mqtt_conn_close(mqtt_conn(s), problem);
}

static void identify(const struct session *s, char id[HUB_CLIENT_ID_MAX], struct hub_client *out)
{
    identity_tell(&mqtt_conn(s)->who, id, out);
}

static struct dun_slice device(const struct session *s)
{
    return dun_blob_text(mqtt_conn(s)->client);
}

static void disconnect(struct session *s, uint16_t code, struct dun_slice reason)
{
    (void)code, (void)reason;
    mqtt_conn_close(mqtt_conn(s), (struct mqtt_problem){MQTT_ADMINISTRATIVE, NULL});
}

static bool refresh(struct session *s, struct dun_slice terms)
{
    struct mqtt_conn *c = mqtt_conn(s);
    dun_err e = identity_refresh(s->hub, &c->who, terms);
    if (e == DUN_E_EXPIRED) mqtt_conn_close(c, (struct mqtt_problem){MQTT_CONNECT_TIME, NULL});
    if (e == DUN_OK) session_arm(s, session_now_s(s->hub) + 1);
    return e == DUN_OK || e == DUN_E_EXPIRED;
}

/* ---- life ---- */

static void deinit(struct session *s)
{
    struct mqtt_conn *c = mqtt_conn(s);
    DUN_LIST_EACH (ms, &c->subs, struct mqtt_sub, in_conn)
        ms->cursor = NULL; /* the hub has freed it */
    mqtt_conn_end(c, SESSION_END_CONNECTION_LOST);
    mqtt_login_cancel(c);
    mqtt_drop_window(c);
    mqtt_subs_deinit(c);
    if (c->work != NULL) {
        dun_list_remove(&c->work->in_unsaved);
        dun_buf_deinit(&c->work->takeover);
        dun_buf_deinit(&c->work->replies);
        dun_u16_set_deinit(&c->work->unreleased);
        for (size_t i = 0; c->work->aliases != NULL && i < MQTT_ALIASES_MAX; i++)
            dun_blob_unref(c->work->aliases[i]);
        dun_free(c->work->aliases);
        dun_free(c->work);
    }
    proto_ws_deinit(s);
    identity_deinit(&c->who);
    dun_blob_unref(c->client);
    dun_blob_unref(c->acl);
    dun_blob_unref(c->will_channel);
    dun_free(c);
}

static void begin(struct session *s, bool over_ws)
{
    /* A client may publish and close at once, so the end of its input ends no packet that waits. */
    static const struct protocol protocol = {.client = true,
                                             .half_open = true,
                                             .new_channels = NEW_CHANNELS,
                                             .input = input,
                                             .wants_read = wants_read,
                                             .busy = is_busy,
                                             .timer = timer,
                                             .close = close_session,
                                             .deinit = deinit,
                                             .review = mqtt_lockout_review,
                                             .replied = replied,
                                             .number = number,
                                             .started = mqtt_sub_started,
                                             .restart = mqtt_sub_restart,
                                             .may_send = mqtt_may_send,
                                             .begin_message = mqtt_begin_message,
                                             .passed = mqtt_passed,
                                             .has_backlog = mqtt_has_backlog,
                                             .order = &mqtt_order,
                                             .identify = identify,
                                             .device = device,
                                             .disconnect = disconnect,
                                             .refresh = refresh,
                                             .unsubscribe = mqtt_sub_unsubscribe};
    struct mqtt_conn *c = dun_malloc(sizeof *c);
    *c = (struct mqtt_conn){.ws = {.binary = true, .binary_only = true},
                            .session = s,
                            .heard_ms = s->hub->now_ms,
                            .packet_max = UINT32_MAX,
                            .over_ws = over_ws,
                            .wants_problems = true};
    identity_init(&c->who);
    mqtt_worker_ensure(s->hub);
    session_become(s, &protocol, c);
    s->encoding = &mqtt_payload_encoding;
    session_arm(s, session_now_s(s->hub) + MQTT_LOGIN_WAIT_S);
}

static size_t first_input(struct session *s, uint8_t *data, size_t len)
{
    (void)data, (void)len;
    begin(s, false);
    return 0;
}

static void close_silent(struct session *s, enum hub_close why)
{
    (void)why;
    session_abort(s);
}

const struct protocol protocol_mqtt = {
    .client = true, .input = first_input, .timer = session_abort, .close = close_silent};

void mqtt_upgrade(struct session *s, const struct http_request *req)
{
    const char *chosen = ws_offers(req, "mqtt")       ? "mqtt"
                         : ws_offers(req, "mqttv3.1") ? "mqttv3.1"
                                                      : NULL;
    if (proto_ws_accept(s, req, chosen, NULL)) begin(s, true);
}
