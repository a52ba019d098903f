/* transport/protocol/mqtt/publish.c: see the header. */
#include "transport/protocol/mqtt/publish.h"

#include "transport/protocol/mqtt/message.h"
#include "transport/protocol/mqtt/rules.h"

enum {
    REPLIES_MAX = 1024, /* that wait for an earlier one; then the client is not read */
    /* No client repeats a publish with QoS 0, so a larger one is not worth reading to its end. */
    QOS_0_SKIP_MAX = 16 << 20,
    TAG_MASK = 0xffffff,
    TAG_HAS_REPLY = TAG_MASK + 1 /* a publish with QoS 0 has the tag 0 */
};

static const struct mqtt_problem DOUBTFUL_REPEAT = {
    MQTT_SUCCESS, "a publish counts as a repeat, because a restored session has its identifier"};

static const struct mqtt_problem TOO_BIG_FOR_ROUTE = {
    MQTT_QUOTA_EXCEEDED, "the message is over store.max_message_size, or "
                         "over max.message.bytes of its topic in Kafka"};

struct reply {
    struct mqtt_problem problem;
    uint16_t id;
    uint8_t type; /* enum mqtt_type */
    bool is_due;
};

static uint32_t reply_count(const struct mqtt_work *w)
{
    return w == NULL ? 0 : (uint32_t)(w->replies.len / sizeof(struct reply));
}

static struct reply *reply_at(const struct mqtt_work *w, uint32_t index)
{
    DUN_ASSERT(index < reply_count(w));
    return (struct reply *)(void *)w->replies.data + index;
}

/* Returns the tag of the new reply. */
static uint32_t owe_reply(struct mqtt_conn *c, enum mqtt_type type, uint16_t id)
{
    struct mqtt_work *w = mqtt_work(c);
    uint32_t tag = TAG_HAS_REPLY | ((w->first_reply + reply_count(w)) & TAG_MASK);
    dun_buf_add(&w->replies, &(struct reply){.id = id, .type = (uint8_t)type},
                sizeof(struct reply));
    return tag;
}

static void send_reply(struct mqtt_conn *c, const struct reply *r)
{
    bool failed = r->problem.reason >= MQTT_UNSPECIFIED;
    if (failed && c->version != MQTT_5 && r->type != MQTT_PUBCOMP) {
        mqtt_conn_close(c, r->problem); /* its acknowledgements cannot say no */
        return;
    }
    if (failed && r->type == MQTT_PUBREC) (void)dun_u16_set_remove(&c->work->unreleased, r->id);
    if (c->work->received != 0 && (failed || r->type != MQTT_PUBREC)) c->work->received--;
    struct mqtt_problem problem = {r->problem.reason, mqtt_explain(c, r->problem.why, 0)};
    mqtt_write_ack(mqtt_packet(c), c->version, r->type, r->id, problem);
    mqtt_send(c, 0);
}

/* Records the result of a packet, and sends the replies that no longer wait for an earlier one. */
static void settle(struct mqtt_conn *c, uint32_t tag, struct mqtt_problem problem)
{
    struct mqtt_work *w = c->work;
    if (tag == 0) return;
    struct reply *r = reply_at(w, (tag - w->first_reply) & TAG_MASK);
    r->problem = problem;
    r->is_due = true;
    while (w->replies_sent < reply_count(w) && reply_at(w, w->replies_sent)->is_due &&
           c->state == MQTT_CONNECTED)
        send_reply(c, reply_at(w, w->replies_sent++));
    if (2 * w->replies_sent < reply_count(w)) return;
    dun_buf_drop_front(&w->replies, w->replies_sent * sizeof *r);
    w->first_reply += w->replies_sent;
    w->replies_sent = 0;
}

/* Logs and counts the refusal of a publish. Returns what the reply for @tag is to say. */
static struct mqtt_problem report_refusal(const struct mqtt_conn *c, uint32_t tag,
                                          struct dun_slice topic, struct mqtt_problem problem,
                                          bool is_permanent)
{
    struct hub *h = c->session->hub;
    if (tag == 0 || !is_permanent || c->version == MQTT_5 || !h->options->mqtt.drop_refused) {
        mqtt_log_refusal(c, topic, problem);
        return problem;
    }
    counter_add(&h->counters, COUNTER_MQTT_REFUSED, 1);
    counter_add(&h->counters, COUNTER_MQTT_DROPPED, 1);
    mqtt_log(c, "mqtt_dropped", topic, problem);
    return (struct mqtt_problem){0};
}

static void refuse_publish(struct mqtt_conn *c, uint32_t tag, struct dun_slice topic,
                           struct mqtt_problem problem, bool is_permanent)
{
    settle(c, tag, report_refusal(c, tag, topic, problem, is_permanent));
}

static void settle_error(struct mqtt_conn *c, uint32_t tag, struct dun_slice topic, dun_err e)
{
    struct mqtt_problem problem = {0};
    if (e == DUN_OK || (e == DUN_E_DENIED && mqtt_is_bridge_state(c, topic)))
        settle(c, tag, problem);
    else if (mqtt_is_refusal(c, e, &problem))
        refuse_publish(c, tag, topic, problem,
                       e == DUN_E_DENIED || e == DUN_E_NAME || e == DUN_E_TOO_BIG);
    else
        mqtt_conn_fail(c, e);
}

/* Unless @unreleased is 0, the session keeps it as a packet identifier. */
static void submit(struct mqtt_conn *c, uint32_t tag, const struct mqtt_message *m,
                   uint16_t unreleased)
{
    char name[DUN_CHANNEL_MAX];
    struct publish_request q;
    struct mqtt_problem problem;
    uint64_t number = c->number;
    if (!mqtt_message_to_publish(c, m, false, name, &q, &problem)) {
        refuse_publish(c, tag, m->topic, problem, true);
        return;
    }
    q.tag = tag;
    q.message.options.fence.packet_id = unreleased;
    dun_err e = publish_submit(c->session->hub, &q);
    if (e != DUN_OK) {
        settle_error(c, tag, m->topic, e);
        return;
    }
    c->unanswered++;
    c->is_held = c->number == number;
}

/* Returns the route that takes @m past the tree, or NULL. */
static const struct route *find_direct(const struct mqtt_conn *c, const struct mqtt_message *m)
{
    const struct route_table *routes = c->session->hub->options->mqtt.routes;
    char name[DUN_CHANNEL_MAX];
    struct dun_slice channel;
    if (routes == NULL || !mqtt_may_go_direct(m) || !mqtt_channel_of(c, m->topic, name, &channel))
        return NULL;
    return route_table_find_direct(routes, channel);
}

static void drop_direct(struct mqtt_conn *c)
{
    counter_add(&c->session->hub->counters, COUNTER_MQTT_DIRECT_DROPPED, 1);
}

/* Returns false if the publish must run again later. It then owes no reply any more. */
static bool submit_direct(struct mqtt_conn *c, uint32_t tag, const struct mqtt_message *m,
                          const struct route *route)
{
    char name[DUN_CHANNEL_MAX];
    struct publish_request q;
    struct mqtt_problem problem;
    if (!mqtt_message_to_publish(c, m, false, name, &q, &problem)) {
        refuse_publish(c, tag, m->topic, problem, true);
        return true;
    }
    q.tag = tag | MQTT_TAG_OF_DIRECT;
    q.message.direct = route;
    dun_err e = publish_submit(c->session->hub, &q);
    if (e == DUN_E_OVERLOADED && tag != 0) {
        c->work->replies.len -= sizeof(struct reply);
        if (c->version == MQTT_5) c->work->received--;
        session_arm(c->session, session_now_s(c->session->hub) + 1);
        return false;
    }
    if (e == DUN_E_OVERLOADED)
        drop_direct(c);
    else if (e == DUN_E_TOO_BIG)
        refuse_publish(c, tag, m->topic, TOO_BIG_FOR_ROUTE, true);
    else if (e != DUN_OK)
        settle_error(c, tag, m->topic, e);
    return true;
}

void mqtt_direct_replied(struct mqtt_conn *c, uint32_t tag, dun_err e)
{
    /* A client discards a message after a negative PUBACK, but sends it again after a reconnect. */
    static const struct mqtt_problem unknown = {MQTT_UNAVAILABLE,
                                                "Kafka has not acknowledged a publish"};
    tag &= ~(uint32_t)MQTT_TAG_OF_DIRECT;
    if (e == DUN_OK) {
        settle(c, tag, (struct mqtt_problem){0});
    } else if (e == DUN_E_TOO_BIG) {
        refuse_publish(c, tag, dun_slice("", 0), TOO_BIG_FOR_ROUTE, true);
    } else if (tag == 0) {
        drop_direct(c);
    } else if (c->state == MQTT_CONNECTED) {
        mqtt_log(c, "mqtt_closed", dun_slice("", 0), unknown);
        mqtt_conn_close(c, unknown);
    }
}

/* Gives @m the topic of its @alias, or the alias its topic. Returns false if that has closed @c. */
static bool resolve_alias(struct mqtt_conn *c, uint16_t alias, struct mqtt_message *m)
{
    struct mqtt_problem problem = {MQTT_BAD_ALIAS, "a topic alias may be at most 64"};
    if (alias <= MQTT_ALIASES_MAX) {
        struct mqtt_work *w = mqtt_work(c);
        if (w->aliases == NULL)
            w->aliases = dun_calloc(MQTT_ALIASES_MAX, sizeof(struct dun_blob *));
        /* A longer topic is refused all the same, and must not take more memory. */
        size_t len = m->topic.len < DUN_CHANNEL_MAX ? m->topic.len : DUN_CHANNEL_MAX;
        if (len != 0) dun_blob_set(&w->aliases[alias - 1], dun_slice(m->topic.data, len));
        m->topic = dun_blob_text(w->aliases[alias - 1]);
        if (m->topic.len != 0) return true;
        problem = (struct mqtt_problem){MQTT_PROTOCOL_ERROR,
                                        "this connection has not set the topic alias"};
    }
    mqtt_conn_refuse(c, m->topic, problem);
    return false;
}

bool mqtt_on_publish(struct mqtt_conn *c, const struct mqtt_packet *p)
{
    struct mqtt_message m = p->publish.message;
    if (reply_count(c->work) >= REPLIES_MAX) return false;
    if (p->publish.alias != 0 && !resolve_alias(c, p->publish.alias, &m)) return true;
    /* Otherwise the store decides, which knows the identifiers of the present epoch. */
    bool may_repeat = m.qos == 2 && (p->publish.dup || !c->doubts_unreleased);
    if (may_repeat && c->work != NULL && dun_u16_set_has(&c->work->unreleased, p->id)) {
        /* It is a repeat, unless the first copy is about to be refused. */
        if (c->unanswered != 0) return false;
        if (c->doubts_unreleased) mqtt_log(c, "mqtt_skipped", m.topic, DOUBTFUL_REPEAT);
        settle(c, owe_reply(c, MQTT_PUBREC, p->id), (struct mqtt_problem){0});
        return true;
    }
    const struct route *direct = find_direct(c, &m);
    if (direct != NULL ? pace_holds_direct(c->session) : !mqtt_conn_may_submit(c)) return false;
    if (m.qos != 0 && c->version == MQTT_5 && mqtt_work(c)->received++ == MQTT_RECEIVE_MAX) {
        mqtt_conn_refuse(c, m.topic,
                         (struct mqtt_problem){MQTT_RECEIVE_MAX_EXCEEDED,
                                               "the client has too many unreleased messages"});
        return true;
    }
    if (m.qos == 2) (void)dun_u16_set_add(&mqtt_work(c)->unreleased, p->id);
    uint32_t tag = m.qos == 0 ? 0 : owe_reply(c, m.qos == 1 ? MQTT_PUBACK : MQTT_PUBREC, p->id);
    if (direct != NULL) return submit_direct(c, tag, &m, direct);
    submit(c, tag, &m, m.qos == 2 && c->expiry_s != 0 ? p->id : 0);
    return true;
}

/* Returns true if the connection may outlive the packet that begins as @p. Both standards demand a close for a
 * packet that breaks them, so only its repeat is skipped. MQTT 3 has no rule on sizes. */
static bool may_skip(const struct mqtt_conn *c, const struct mqtt_packet *p, size_t len,
                     enum mqtt_reason reason)
{
    uint8_t qos = p->publish.message.qos;
    bool is_legal = reason == MQTT_TOO_LARGE && c->version != MQTT_5;
    if (c->state != MQTT_CONNECTED || p->type != MQTT_PUBLISH || qos == 3 ||
        !c->session->hub->options->mqtt.drop_refused)
        return false;
    /* The packet may change an alias, whose later messages would then reach the wrong topic. */
    if (c->work != NULL && c->work->aliases != NULL) return false;
    return qos == 0 ? is_legal && len <= QOS_0_SKIP_MAX : is_legal || p->publish.dup;
}

bool mqtt_on_bad_packet(struct mqtt_conn *c, struct dun_slice bytes, size_t len,
                        struct mqtt_problem problem)
{
    struct mqtt_packet p;
    bool has_head = mqtt_peek_publish(bytes, &p);
    const struct mqtt_message *m = &p.publish.message;
    bool is_known = has_head ? m->qos == 0 || p.id != 0 : bytes.len < len;
    if (!is_known || !may_skip(c, &p, len, problem.reason)) {
        mqtt_conn_refuse(c, dun_slice("", 0), problem);
        return true;
    }
    if (!has_head) return true;
    if (reply_count(c->work) >= REPLIES_MAX) return false;
    struct mqtt_work *w = mqtt_work(c);
    w->skip_bytes = (uint32_t)len;
    w->skip_tag = m->qos == 0 ? 0 : owe_reply(c, m->qos == 1 ? MQTT_PUBACK : MQTT_PUBREC, p.id);
    problem = report_refusal(c, w->skip_tag, m->topic, problem, true);
    if (c->version == MQTT_5) {
        /* An acknowledgement has no reason code for a packet that is malformed or too large. */
        if (problem.reason != MQTT_BAD_TOPIC)
            problem =
                (struct mqtt_problem){MQTT_UNSPECIFIED, "the packet is malformed or too large"};
        if (w->received < MQTT_RECEIVE_MAX) w->received++;
        settle(c, w->skip_tag, problem);
        w->skip_tag = 0;
    }
    return true;
}

size_t mqtt_skip_input(struct mqtt_conn *c, size_t len)
{
    struct mqtt_work *w = c->work;
    if (len > w->skip_bytes) len = w->skip_bytes;
    w->skip_bytes -= (uint32_t)len;
    if (w->skip_bytes == 0) settle(c, w->skip_tag, (struct mqtt_problem){0});
    return len;
}

bool mqtt_on_pubrel(struct mqtt_conn *c, const struct mqtt_packet *p)
{
    struct dun_buf command = {0};
    bool known = c->work != NULL && dun_u16_set_has(&c->work->unreleased, p->id);
    bool commits = known && c->expiry_s != 0;
    if (reply_count(c->work) >= REPLIES_MAX || (commits && !mqtt_conn_may_submit(c))) return false;
    uint32_t tag = owe_reply(c, MQTT_PUBCOMP, p->id);
    (void)dun_u16_set_remove(&c->work->unreleased, p->id);
    if (!commits || !RULE(PUBCOMP_FOLLOWS_COMMIT)) {
        settle(c, tag, (struct mqtt_problem){known ? MQTT_SUCCESS : MQTT_ID_NOT_FOUND, NULL});
        tag = 0;
    }
    if (commits) {
        session_entry_write(&command,
                            &(struct session_entry){.type = SESSION_RELEASE, .id = p->id});
        (void)mqtt_conn_submit(c, tag, &command);
    }
    return true;
}

void mqtt_publish_replied(struct mqtt_conn *c, uint32_t tag, dun_err e)
{
    bool releases = tag != 0 && reply_at(c->work, (tag - c->work->first_reply) & TAG_MASK)->type ==
                                    MQTT_PUBCOMP;
    if (releases && e != DUN_OK)
        mqtt_conn_fail(c, e); /* a PUBCOMP cannot say no */
    else
        settle_error(c, tag, dun_slice("", 0), e);
}
