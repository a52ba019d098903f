/* transport/protocol/mqtt/conn.c: see the header. */
#include "transport/protocol/mqtt/conn.h"

#include "transport/codec/utf8.h"
#include "transport/protocol/mqtt/rules.h"

enum { CLOSE_WAIT_S = 2, LOG_TEXT_MAX = 128 };

bool mqtt_channel_of(const struct mqtt_conn *c, struct dun_slice topic, char text[DUN_CHANNEL_MAX],
                     struct dun_slice *out)
{
    struct dun_slice root = mqtt_root(mqtt_worker_of(c->session->hub));
    if (root.len + topic.len > DUN_CHANNEL_MAX) return false;
    memcpy(text, root.data, root.len);
    memcpy(text + root.len, topic.data, topic.len);
    *out = dun_slice(text, root.len + topic.len);
    return true;
}

bool mqtt_conn_may_submit(struct mqtt_conn *c)
{
    return !c->is_held && pace_admits(c->session);
}

bool mqtt_conn_submit(struct mqtt_conn *c, uint32_t tag, struct dun_buf *commands)
{
    dun_err e = mqtt_submit_commands(c->session, tag, dun_buf_view(commands));
    dun_buf_deinit(commands);
    if (e == DUN_OK)
        c->unanswered++;
    else
        mqtt_conn_fail(c, e);
    return e == DUN_OK;
}

uint32_t mqtt_limit_expiry(const struct mqtt_conn *c, uint32_t seconds)
{
    uint32_t max_s = c->session->hub->options->mqtt.session_expiry_max_s;
    return seconds < max_s ? seconds : max_s;
}

/* ---- output ---- */

struct dun_buf *mqtt_packet(const struct mqtt_conn *c)
{
    return session_buffer_empty(&c->session->hub->replies);
}

void mqtt_send(const struct mqtt_conn *c, size_t shared_len)
{
    struct dun_buf *packet = &c->session->hub->replies;
    uint8_t frame[WS_HEADER_MAX];
    size_t n =
        c->over_ws ? ws_encode_header(frame, WS_BINARY, true, packet->len + shared_len, NULL) : 0;
    struct dun_blob *b = dun_blob_create(n + packet->len);
    memcpy(b->data, frame, n);
    memcpy(b->data + n, packet->data, packet->len);
    session_buffer_empty(packet);
    session_out_add(c->session, b);
}

bool mqtt_send_or_close(struct mqtt_conn *c)
{
    bool fits = c->session->hub->replies.len <= c->packet_max;
    if (fits) {
        mqtt_send(c, 0);
        return true;
    }
    (void)mqtt_packet(c);
    mqtt_conn_refuse(c, dun_slice("", 0),
                     (struct mqtt_problem){MQTT_TOO_LARGE,
                                           "the reply exceeds the client's Maximum Packet Size"});
    return false;
}

const char *mqtt_explain(const struct mqtt_conn *c, const char *why, size_t other_len)
{
    enum { HEADERS_MAX = 16 };
    bool fits = why != NULL && HEADERS_MAX + other_len + strlen(why) <= c->packet_max;
    return fits && c->wants_problems ? why : NULL;
}

/* ---- the log ---- */

void mqtt_log(const struct mqtt_conn *c, const char *event, struct dun_slice topic,
              struct mqtt_problem problem)
{
    static const struct dun_rate_limit limit = {.interval_us = 1000000, .burst_us = 100000000};
    const struct hub *h = c->session->hub;
    char client[LOG_TEXT_MAX], user[LOG_TEXT_MAX], name[LOG_TEXT_MAX], ip[DUN_IP_TEXT_MAX + 1];
    if (!dun_rate_take(&mqtt_worker_of(h)->log_rate, limit, h->now_us)) return;
    utf8_for_log(dun_blob_text(c->client), client, sizeof client);
    utf8_for_log(dun_blob_text(c->who.user), user, sizeof user);
    utf8_for_log(topic, name, sizeof name);
    dun_log(h->ops.log, DUN_LOG_WARN,
            "%s client=\"%s\" user=\"%s\" from=%s topic=\"%s\" reason=0x%02X why=\"%s\"", event,
            client, user, dun_ip_print(&c->session->ip, ip), name, (unsigned)problem.reason,
            problem.why);
}

void mqtt_log_refusal(const struct mqtt_conn *c, struct dun_slice topic,
                      struct mqtt_problem problem)
{
    counter_add(&c->session->hub->counters, COUNTER_MQTT_REFUSED, 1);
    mqtt_log(c, "mqtt_refused", topic, problem);
}

/* ---- the end ---- */

static enum session_reason reason_of_close(enum mqtt_reason reason)
{
    if (reason == MQTT_KEEP_ALIVE_TIMEOUT) return SESSION_END_KEEP_ALIVE;
    if (reason == MQTT_ADMINISTRATIVE) return SESSION_END_OPERATOR;
    if (reason == MQTT_CONNECT_TIME) return SESSION_END_LOGIN_EXPIRED;
    if (reason == MQTT_SHUTTING_DOWN || reason == MQTT_USE_ANOTHER_SERVER)
        return SESSION_END_PEER_STOPPED;
    return reason == MQTT_UNAVAILABLE || reason == MQTT_BUSY ? SESSION_END_PEER_UNAVAILABLE
                                                             : SESSION_END_REFUSED;
}

static bool is_ended_by_peer(const struct hub *h, enum session_reason reason)
{
    if (reason == SESSION_END_CONNECTION_LOST)
        return RULE_IF(CUT_GETS_GRACE, h->mode.stopping || h->mode.draining || !h->mode.serving);
    return reason == SESSION_END_PEER_STOPPED || reason == SESSION_END_PEER_UNAVAILABLE ||
           reason == SESSION_END_LOGIN_EXPIRED;
}

static void write_leave(const struct mqtt_conn *c, enum session_reason reason, struct dun_buf *out)
{
    const struct hub *h = c->session->hub;
    uint32_t grace_s = h->options->mqtt.will_grace_s;
    uint64_t stall_ms =
        rules_stall_dates_end(mqtt_worker_stall_age(mqtt_worker_of(h), c->heard_ms));
    bool may_return = is_ended_by_peer(h, reason);
    bool may_be_late = may_return || stall_ms != 0;
    const struct session_entry e = {.type = SESSION_LEAVE,
                                    .conn = c->node.hash,
                                    .flags = (c->keeps_will ? SESSION_WITH_WILL : 0U) |
                                             (c->has_new_expiry ? SESSION_NEW_EXPIRY : 0U),
                                    .expiry_s = c->expiry_s,
                                    .sent_to = c->sent_to,
                                    .reason = reason,
                                    .delay_s = may_return ? grace_s : 0,
                                    .ago_ms = may_be_late ? stall_ms + MQTT_LEAVE_LATE_MS : 0};
    session_entry_write(out, &e);
}

void mqtt_conn_leave(struct mqtt_conn *c, enum session_reason reason)
{
    struct mqtt_worker *w = mqtt_worker_of(c->session->hub);
    struct dun_buf commands = {0};
    DUN_LIST_EACH (ms, &c->subs, const struct mqtt_sub, in_conn) {
        if (ms->position != NULL) mqtt_position_save(ms->position, true, &commands);
        if (commands.len >= MQTT_COMMANDS_BYTES) mqtt_worker_queue_all(w, &commands);
    }
    write_leave(c, reason, &commands);
    mqtt_worker_queue_all(w, &commands);
    c->state = MQTT_LEAVING;
}

void mqtt_conn_end(struct mqtt_conn *c, enum session_reason reason)
{
    struct hub *h = c->session->hub;
    struct mqtt_worker *w = mqtt_worker_of(h);
    enum mqtt_state state = c->state;
    if (state == MQTT_ATTACHING || state == MQTT_CONNECTED) mqtt_conn_leave(c, reason);
    c->state = MQTT_ENDED;
    if (state == MQTT_NEW || state == MQTT_ENDED) return;
    dun_map_remove(&w->conns, &c->node);
    counter_set(&h->counters, COUNTER_MQTT_CLIENTS, w->conns.count);
}

void mqtt_conn_close(struct mqtt_conn *c, struct mqtt_problem problem)
{
    struct session *s = c->session;
    if (c->state == MQTT_CONNECTED && c->version == MQTT_5 && problem.reason != MQTT_SUCCESS) {
        if (problem.reason == MQTT_UNAVAILABLE)
            problem.reason = MQTT_BUSY; /* only a CONNACK has it */
        problem.why = mqtt_explain(c, problem.why, 0);
        mqtt_write_disconnect(mqtt_packet(c), problem);
        mqtt_send(c, 0);
    }
    mqtt_conn_end(c, reason_of_close(problem.reason));
    if (c->over_ws && s->phase == SESSION_OPEN) {
        ws_write_close(mqtt_packet(c), WS_CLOSE_NORMAL, dun_slice("", 0), NULL);
        session_out_copy(s, dun_buf_view(&s->hub->replies));
        session_buffer_empty(&s->hub->replies);
    }
    session_finish(s, CLOSE_WAIT_S);
}

/* Version 3 has return codes for only some refusals, and closes without a CONNACK for the others. */
static bool has_connack(const struct mqtt_conn *c, enum mqtt_reason reason)
{
    return c->version == MQTT_5 || reason == MQTT_BAD_VERSION || reason == MQTT_BAD_CLIENT_ID ||
           reason == MQTT_BAD_LOGIN || reason == MQTT_NOT_AUTHORIZED;
}

void mqtt_conn_refuse(struct mqtt_conn *c, struct dun_slice topic, struct mqtt_problem problem)
{
    mqtt_log_refusal(c, topic, problem);
    if (c->state < MQTT_CONNECTED && has_connack(c, problem.reason)) {
        struct mqtt_connack connack = {
            .problem = {problem.reason, mqtt_explain(c, problem.why, 0)}};
        mqtt_write_connack(mqtt_packet(c), c->version, &connack);
        mqtt_send(c, 0);
    }
    mqtt_conn_close(c, problem);
}

void mqtt_conn_fail(struct mqtt_conn *c, dun_err e)
{
    struct mqtt_problem problem = {e == DUN_E_OVERLOADED ? MQTT_BUSY : MQTT_UNAVAILABLE,
                                   dun_err_text(e)};
    if (e == DUN_E_CONFLICT)
        problem.why =
            "the session has gone to another connection, or an earlier publish has failed";
    mqtt_log(c, "mqtt_closed", dun_slice("", 0), problem);
    mqtt_conn_close(c, problem);
}
