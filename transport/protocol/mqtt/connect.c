/* transport/protocol/mqtt/connect.c: see the header. */
#include "transport/protocol/mqtt/connect.h"

#include "transport/protocol/mqtt/lockout.h"
#include "transport/protocol/mqtt/login.h"
#include "transport/protocol/mqtt/message.h"
#include "transport/protocol/mqtt/permit.h"
#include "transport/protocol/mqtt/subs.h"
#include "transport/protocol/mqtt/users.h"

enum {
    /* After so many, a client that still waits takes over whichever connection has its session. */
    ATTEMPTS_MAX = 4,
    SILENCE_MS =
        15 * 60 * 1000, /* without a keep alive, for which output may stay unacknowledged */
    WS_READ_AHEAD_MAX = 16 << 10 /* bytes of input in which a close frame is sought */
};

static void take_settings(struct mqtt_conn *c, const struct mqtt_connect *p)
{
    char id[HUB_CLIENT_ID_MAX];
    struct hub_client self;
    identity_tell(&c->who, id, &self);
    c->is_assigned = p->client.len == 0;
    dun_blob_set(&c->client, c->is_assigned ? self.id : p->client);
    c->keep_alive_s = p->keep_alive_s;
    c->packet_max = p->packet_max;
    c->window_max = p->receive_max < MQTT_WINDOW_MAX ? p->receive_max : MQTT_WINDOW_MAX;
    c->wants_problems = p->wants_problems;
    c->is_bridge = p->is_bridge;
    uint32_t asked_s = p->version == MQTT_5 ? p->expiry_s : p->clean ? 0 : UINT32_MAX;
    c->expiry_s = mqtt_limit_expiry(c, asked_s);
    c->asked_expiry = asked_s != 0;
    c->is_expiry_cut = c->expiry_s != asked_s;
}

static bool log_in(struct mqtt_conn *c, const struct mqtt_connect *p)
{
    struct session *s = c->session;
    struct mqtt_worker *w = mqtt_worker_of(s->hub);
    uint64_t halves[2];
    take_settings(c, p);
    if (p->has_auth_method)
        mqtt_conn_refuse(
            c, dun_slice("", 0),
            (struct mqtt_problem){MQTT_BAD_AUTH_METHOD,
                                  "this server has no extended authentication; send a password"});
    else if (p->client.len > SESSION_CLIENT_MAX)
        mqtt_conn_refuse(
            c, dun_slice("", 0),
            (struct mqtt_problem){MQTT_BAD_CLIENT_ID, "a client id may have at most 1,024 bytes"});
    if (c->state != MQTT_NEW || !mqtt_login(c, p)) return false;

    c->state = MQTT_LOGGED_IN;
    mqtt_lockout_note_user(c);
    c->publisher = (3 * store_fixed_hash(dun_blob_text(c->who.user)) +
                    store_fixed_hash(dun_blob_text(c->client))) |
                   1;
    memcpy(halves, c->who.id, sizeof halves);
    dun_map_insert(&w->conns, &c->node, (halves[0] ^ halves[1]) | 1ULL << 63);
    counter_set(&s->hub->counters, COUNTER_MQTT_CLIENTS, w->conns.count);
    session_settle(s);
    if (s->hub->ops.allow_silence != NULL)
        s->hub->ops.allow_silence(s, c->keep_alive_s != 0 ? c->keep_alive_s * 1500U : SILENCE_MS);
    return true;
}

/* Appends the operation that publishes @will. Returns false, and closes, if the client may not do that. */
static bool encode_will(struct mqtt_conn *c, const struct mqtt_message *will, struct dun_buf *out)
{
    char name[DUN_CHANNEL_MAX];
    struct publish_request q;
    struct hub_publish p;
    struct mqtt_problem problem;
    if (!mqtt_message_to_publish(c, will, true, name, &q, &problem)) {
        mqtt_conn_refuse(c, will->topic, problem);
        return false;
    }
    dun_err e = publish_prepare(c->session->hub, &q, &p);
    if (e == DUN_E_DENIED && mqtt_is_bridge_state(c, will->topic)) return true;
    /* Mosquitto admits such a client, so a fleet may have had a forbidden will for years. */
    if (e == DUN_E_DENIED && mqtt_users_rules(c->session->hub->options->mqtt.users).file != NULL) {
        mqtt_log_refusal(
            c, will->topic,
            (struct mqtt_problem){
                MQTT_NOT_AUTHORIZED,
                "the client may not publish its will, so it is connected without one"});
        return true;
    }
    if (e != DUN_OK) {
        if (e == DUN_E_DENIED)
            mqtt_conn_refuse(c, will->topic, mqtt_permit_refusal(c, MQTT_ACT_WILL));
        else if (mqtt_is_refusal(c, e, &problem))
            mqtt_conn_refuse(c, will->topic, problem);
        else
            mqtt_conn_fail(c, e);
        return false;
    }
    struct store_op op = {
        .type = STORE_OP_PUBLISH,
        .publish = {.channel = p.channel, .data = p.data, .tags = p.tags, .options = p.options}};
    store_op_encode(&op, out);
    dun_blob_set(&c->will_channel, p.channel);
    return true;
}

static void prepare_attach(struct mqtt_conn *c, const struct mqtt_connect *p, struct dun_slice will)
{
    struct session *s = c->session;
    struct session_entry e = {.type = SESSION_ATTACH,
                              .worker = mqtt_worker_of(s->hub)->id,
                              .flags = p->clean ? SESSION_CLEAN : 0,
                              .expiry_s = c->expiry_s,
                              .delay_s = p->will_delay_s,
                              .peer = dun_slice_str(s->hub->options->name),
                              .user = dun_blob_text(c->who.user),
                              .client = dun_blob_text(c->client),
                              .will = will};
    /* A client whose peer has closed its connection may return before the store knows that. */
    if (s->hub->options->mqtt.will_grace_s != 0) e.flags |= SESSION_CANCELS_WILL;
    session_entry_write(&mqtt_work(c)->takeover, &e);
    c->awaits_session = true;
    c->state = MQTT_ATTACHING;
}

bool mqtt_on_connect(struct mqtt_conn *c, const struct mqtt_connect *p)
{
    struct dun_buf will = {0};
    if (c->state == MQTT_NEW && !log_in(c, p)) return false;
    if (!mqtt_worker_listens(mqtt_worker_of(c->session->hub)) || !mqtt_conn_may_submit(c))
        return false;
    if (!p->has_will || encode_will(c, &p->will, &will)) prepare_attach(c, p, dun_buf_view(&will));
    dun_buf_deinit(&will);
    return true;
}

/* ---- whether the client still waits ---- */

/* What a client is owed. One that has hung up is owed the most that any of its packets asks for. */
enum claim {
    CLAIM_NOTHING,
    CLAIM_FREE_SESSION, /* its packets run if that harms no session */
    CLAIM_PUBLISH,      /* they run in any case, if necessary in a session of their own */
    CLAIM_SESSION,      /* it still waits, or its DISCONNECT shows that it never meant to */
    CLAIM_UNKNOWN       /* more input must be read first */
};

static enum claim claim_of_packet(const struct mqtt_conn *c, const struct mqtt_packet *p)
{
    if (p->type == MQTT_DISCONNECT) return CLAIM_SESSION;
    if (p->type == MQTT_PINGREQ || p->type == MQTT_CONNECT) return CLAIM_NOTHING;
    if (p->type != MQTT_PUBLISH) return CLAIM_FREE_SESSION;
    /* Only its own session can tell whether the client has repeated this one elsewhere. */
    return p->publish.message.qos == 2 && c->expiry_s != 0 ? CLAIM_FREE_SESSION : CLAIM_PUBLISH;
}

static enum claim claim_of_packets(const struct mqtt_conn *c, struct dun_slice rest)
{
    enum claim most = CLAIM_NOTHING;
    struct mqtt_packet p;
    struct mqtt_problem problem;
    for (size_t len; rest.len != 0 && mqtt_packet_len(rest, &len) == DUN_OK && len <= rest.len;
         rest = dun_slice(rest.data + len, rest.len - len)) {
        if (mqtt_decode(dun_slice(rest.data, len), c->version, &p, &problem) != DUN_OK) break;
        enum claim claim = claim_of_packet(c, &p);
        if (claim > most) most = claim;
    }
    return most;
}

/* Appends all packets that a WebSocket client has sent and that have not run. Returns true if a close frame
 * follows them. @frames may begin within a frame. */
static bool copy_ws_packets(const struct session *s, struct dun_slice frames, struct dun_buf *out)
{
    const struct session_message *m = &s->extra->message;
    struct ws_frame f = {.opcode = WS_BINARY, .payload.len = m->frame_len - m->frame_at};
    memcpy(f.mask, m->mask, sizeof f.mask);
    dun_buf_slice(out, dun_buf_view(&s->extra->backlog));
    dun_buf_slice(out, dun_buf_view(&s->extra->fragments));
    for (size_t at = m->frame_at, header = 0; f.opcode != WS_CLOSE; at = 0) {
        size_t n = f.payload.len < frames.len ? f.payload.len : frames.len;
        if (n != 0 && f.opcode < WS_CLOSE) {
            dun_buf_add(out, frames.data, n);
            ws_mask(out->data + out->len - n, n, f.mask, at);
        }
        if (n == frames.len || ws_decode_header(frames.data + n, frames.len - n, WS_SERVER,
                                                UINT32_MAX, &f, &header) != DUN_OK)
            return false;
        frames = dun_slice(frames.data + n + header, frames.len - n - header);
    }
    return true;
}

static enum claim find_claim(const struct mqtt_conn *c, struct dun_slice unread)
{
    struct session *s = c->session;
    const struct hub_ops *ops = &s->hub->ops;
    /* Such a client can harm nothing. It may be a probe, which ends its output and awaits the CONNACK. */
    if (ops->has_hung_up == NULL || (c->is_assigned && c->will_channel == NULL))
        return CLAIM_SESSION;
    bool has_hung_up = ops->has_hung_up(s);
    /* A browser hangs up with a close frame, and leaves the socket open. */
    bool needs_input = has_hung_up || (c->over_ws && unread.len < WS_READ_AHEAD_MAX);
    if (needs_input && ops->read_ahead(s)) return CLAIM_UNKNOWN;
    struct dun_buf copy = {0};
    if (c->over_ws) has_hung_up |= copy_ws_packets(s, unread, &copy);
    enum claim claim = has_hung_up ? claim_of_packets(c, c->over_ws ? dun_buf_view(&copy) : unread)
                                   : CLAIM_SESSION;
    dun_buf_deinit(&copy);
    return claim;
}

/* ---- from the ATTACH to the CONNACK ---- */

static void write_announce(const struct mqtt_conn *c, struct dun_buf *out)
{
    const char *topic = c->session->hub->options->mqtt.events_topic;
    char name[DUN_CHANNEL_MAX];
    struct session_entry e = {.type = SESSION_ANNOUNCE};
    if (topic != NULL && mqtt_channel_of(c, dun_slice_str(topic), name, &e.filter))
        session_entry_write(out, &e);
}

static void submit_attach(struct mqtt_conn *c, enum claim claim)
{
    struct mqtt_work *w = c->work;
    struct mp_reader in = mp_reader(dun_buf_view(&w->takeover));
    struct dun_buf command = {0};
    struct session_entry e;
    struct hub_client self;
    char id[HUB_CLIENT_ID_MAX];
    (void)session_entry_read(&in, &e);
    if (w->attempts == 0) {
        /* If the client has just said goodbye here, its old will must be gone before this takes over. Its
         * DISCONNECT may also be on its way through another worker, which gets the time of this commit. */
        mqtt_worker_flush(mqtt_worker_of(c->session->hub), false);
        e.flags |= SESSION_IF_FREE;
    } else if (claim == CLAIM_PUBLISH) {
        identity_tell(&c->who, id, &self);
        e.client = self.id;
        e.will = dun_slice("", 0);
        e.expiry_s = c->expiry_s = 0;
        c->is_expiry_cut = c->asked_expiry;
    } else if (w->attempts < ATTEMPTS_MAX) {
        e.type = SESSION_REPLACE;
        e.conn = w->obstacle;
    }
    w->attempts++;
    c->number = 0;
    write_announce(c, &command);
    session_entry_write(&command, &e);
    (void)mqtt_conn_submit(c, 0, &command);
}

static void accept_client(struct mqtt_conn *c)
{
    struct session *s = c->session;
    const struct mqtt_connack connack = {
        .session_present = c->is_resumed,
        .has_expiry = c->is_expiry_cut,
        .expiry_s = c->expiry_s,
        .alias_max = MQTT_ALIASES_MAX,
        .packet_max = hub_max_message_size(s->hub->options),
        .receive_max = MQTT_RECEIVE_MAX,
        .assigned_client = c->is_assigned ? dun_blob_text(c->client) : dun_slice("", 0)};
    mqtt_write_connack(mqtt_packet(c), c->version, &connack);
    if (!mqtt_send_or_close(c)) return;
    c->state = MQTT_CONNECTED;
    c->keeps_will = true;
    c->heard_ms = s->hub->now_ms;
    session_watch(s);
    session_wake(s);
    session_arm(s, session_now_s(s->hub) + 1);
}

static void abandon(struct mqtt_conn *c)
{
    struct mqtt_problem problem = {MQTT_UNAVAILABLE, "the client has hung up before its CONNACK"};
    mqtt_log(c, "mqtt_closed", dun_slice("", 0), problem);
    mqtt_conn_end(c, SESSION_END_CONNECTION_LOST);
    mqtt_conn_close(c, problem);
}

void mqtt_connect_advance(struct mqtt_conn *c, struct dun_slice unread)
{
    if (c->state == MQTT_NEW && mqtt_login_is_hashing(c) && find_claim(c, unread) == CLAIM_NOTHING)
        abandon(c);
    if (c->state != MQTT_ATTACHING || c->unanswered != 0) return;
    bool is_attached = c->work == NULL || c->work->takeover.len == 0;
    /* The result of an ATTACH and the notices of its session may come in either order. */
    if (is_attached && c->awaits_session) return;
    enum claim claim = find_claim(c, unread);
    if (claim == CLAIM_UNKNOWN) return;
    bool would_harm = !is_attached && c->work->attempts != 0;
    if (claim < (would_harm ? CLAIM_PUBLISH : CLAIM_FREE_SESSION)) {
        abandon(c);
    } else if (is_attached) {
        accept_client(c);
    } else {
        submit_attach(c, claim);
    }
}

/* The protocol's input() advances at its end, because only then is it known what is unread. */
static void advance_between_inputs(struct mqtt_conn *c)
{
    if (!c->session->in_input) mqtt_connect_advance(c, dun_buf_view(&c->session->extra->in));
}

void mqtt_connect_replied(struct mqtt_conn *c, const struct node_reply *r)
{
    struct mqtt_problem problem;
    if (r->err == DUN_OK && r->seq >= SESSION_IN_USE) {
        c->work->obstacle = r->seq;
        advance_between_inputs(c);
        return;
    }
    if (c->work != NULL) dun_buf_deinit(&c->work->takeover);
    if (r->err != DUN_OK && mqtt_is_refusal(c, r->err, &problem))
        mqtt_conn_refuse(c, dun_slice("", 0), problem);
    else if (r->err != DUN_OK || r->seq == 0)
        mqtt_conn_fail(c, r->err != DUN_OK ? r->err : DUN_E_TIMEOUT);
    else if (r->seq == SESSION_DONE)
        c->awaits_session = false;
    advance_between_inputs(c);
}

void mqtt_connect_restore(struct mqtt_conn *c, const struct session_entry *e)
{
    struct dun_buf command = {0};
    if (e->type == SESSION_SUBSCRIBE) mqtt_sub_restore(c, e);
    if (e->type == SESSION_UNRELEASED)
        (void)dun_u16_set_add(&mqtt_work(c)->unreleased, (uint16_t)e->id);
    if (e->type != SESSION_RESUMED) return;
    c->awaits_session = false;
    c->doubts_unreleased = (e->flags & SESSION_NEW_EPOCH) != 0;
    c->is_resumed = true;
    mqtt_subs_resume(c, e, &command);
    if (command.len != 0) (void)mqtt_conn_submit(c, 0, &command);
    advance_between_inputs(c);
}
