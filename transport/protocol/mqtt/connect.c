/* transport/protocol/mqtt/connect.c: see the header. */
#include "transport/protocol/mqtt/connect.h"

#include "transport/protocol/mqtt/login.h"
#include "transport/protocol/mqtt/message.h"
#include "transport/protocol/mqtt/subs.h"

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
    c->publisher = (3 * store_fixed_hash(dun_blob_text(c->who.user)) +
                    store_fixed_hash(dun_blob_text(c->client))) |
                   1;
    memcpy(halves, c->who.id, sizeof halves);
    dun_map_insert(&w->conns, &c->node, (halves[0] ^ halves[1]) | 1ULL << 63);
    counter_set(&s->hub->counters, COUNTER_MQTT_CLIENTS, w->conns.count);
    session_settle(s);
    return true;
}

/* Appends the operation that publishes @will. Returns false, and closes, if the client may not do that. */
static bool encode_will(struct mqtt_conn *c, const struct mqtt_message *will, struct dun_buf *out)
{
    char name[DUN_CHANNEL_MAX];
    struct publish_request q;
    struct hub_publish p;
    struct mqtt_problem problem;
    if (!mqtt_message_to_publish(c, will, name, &q, &problem)) {
        mqtt_conn_refuse(c, will->topic, problem);
        return false;
    }
    dun_err e = publish_prepare(c->session->hub, &q, &p);
    if (e != DUN_OK) {
        if (e == DUN_E_DENIED)
            mqtt_conn_refuse(c, will->topic,
                             (struct mqtt_problem){MQTT_NOT_AUTHORIZED,
                                                   "neither the user's acl nor the namespace's "
                                                   "options allow the topic of its will"});
        else if (mqtt_is_refusal(e, &problem))
            mqtt_conn_refuse(c, will->topic, problem);
        else
            mqtt_conn_fail(c, e);
        return false;
    }
    struct store_op op = {
        .type = STORE_OP_PUBLISH,
        .publish = {.channel = p.channel, .data = p.data, .tags = p.tags, .options = p.options}};
    store_op_encode(&op, out);
    return true;
}

static void attach(struct mqtt_conn *c, const struct mqtt_connect *p, struct dun_slice will)
{
    struct session *s = c->session;
    struct mqtt_worker *w = mqtt_worker_of(s->hub);
    struct dun_buf command = {0};
    struct session_entry e = {.type = SESSION_ATTACH,
                              .worker = w->id,
                              .flags = p->clean ? SESSION_CLEAN : 0,
                              .expiry_s = c->expiry_s,
                              .delay_s = p->will_delay_s,
                              .peer = dun_slice_str(s->hub->options->name),
                              .user = dun_blob_text(c->who.user),
                              .client = dun_blob_text(c->client),
                              .will = will};
    /* If the client has just said goodbye here, its old will must be gone before this takes over. */
    mqtt_worker_flush(w, false);
    /* Its DISCONNECT may also be on its way through another worker. So only a second attempt takes over, which
     * gives that one the time of a commit. */
    session_entry_write(&mqtt_work(c)->takeover, &e);
    e.flags |= SESSION_IF_FREE;
    session_entry_write(&command, &e);
    c->awaits_session = true;
    if (mqtt_conn_submit(c, 0, &command)) c->state = MQTT_ATTACHING;
}

bool mqtt_on_connect(struct mqtt_conn *c, const struct mqtt_connect *p)
{
    struct dun_buf will = {0};
    if (c->state == MQTT_NEW && !log_in(c, p)) return false;
    if (!mqtt_worker_listens(mqtt_worker_of(c->session->hub)) || !mqtt_conn_may_submit(c))
        return false;
    if (!p->has_will || encode_will(c, &p->will, &will)) attach(c, p, dun_buf_view(&will));
    dun_buf_deinit(&will);
    return true;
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

/* The result of an ATTACH and the notices of its session may come in either order. */
static void accept_if_ready(struct mqtt_conn *c)
{
    if (c->state == MQTT_ATTACHING && c->unanswered == 0 && !c->awaits_session) accept_client(c);
}

void mqtt_connect_replied(struct mqtt_conn *c, const struct node_reply *r)
{
    struct mqtt_problem problem;
    if (r->err == DUN_OK && r->seq == SESSION_IN_USE) {
        c->number = 0;
        (void)mqtt_conn_submit(c, 0, &c->work->takeover);
        return;
    }
    if (c->work != NULL) dun_buf_deinit(&c->work->takeover);
    if (r->err != DUN_OK && mqtt_is_refusal(r->err, &problem))
        mqtt_conn_refuse(c, dun_slice("", 0), problem);
    else if (r->err != DUN_OK || r->seq == 0)
        mqtt_conn_fail(c, r->err != DUN_OK ? r->err : DUN_E_TIMEOUT);
    else if (r->seq == SESSION_DONE)
        c->awaits_session = false;
    accept_if_ready(c);
}

void mqtt_connect_restore(struct mqtt_conn *c, const struct session_entry *e)
{
    struct dun_buf command = {0};
    if (e->type == SESSION_SUBSCRIBE) mqtt_sub_restore(c, e);
    if (e->type == SESSION_UNRELEASED)
        (void)dun_u16_set_add(&mqtt_work(c)->unreleased, (uint16_t)e->id);
    if (e->type != SESSION_RESUMED) return;
    c->awaits_session = false;
    c->is_resumed = mqtt_subs_resume(c, e);
    if (!c->is_resumed) {
        dun_u16_set_deinit(&mqtt_work(c)->unreleased);
        session_entry_write(&command, &(struct session_entry){.type = SESSION_CLEAR});
        (void)mqtt_conn_submit(c, 0, &command);
    }
    accept_if_ready(c);
}
