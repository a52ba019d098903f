/* transport/protocol/mqtt/deliver.c: see the header. */
#include "transport/protocol/mqtt/deliver.h"

#include "transport/protocol/mqtt/message.h"

enum { SHARED_MIN = 512 /* a smaller payload costs less to copy than to share */ };

/* ---- bytes that subscribers share ---- */

struct packet_encoding {
    struct hub_encoding hub;
    enum mqtt_version version;
    bool over_ws;
};

static struct mqtt_delivery plain_delivery(const struct mqtt_message *m)
{
    return (struct mqtt_delivery){
        .topic = m->topic, .forwarded = m->properties, .payload_len = m->payload.len};
}

static void write_payload(const struct hub_encoding *by, const struct store_msg *m,
                          const struct store_msg *before, uint64_t epoch, bool history,
                          struct dun_buf *out)
{
    (void)by, (void)before, (void)epoch, (void)history;
    dun_buf_slice(out, mqtt_stored_of(m).message.payload);
}

static void write_plain_packet(const struct hub_encoding *by, const struct store_msg *m,
                               const struct store_msg *before, uint64_t epoch, bool history,
                               struct dun_buf *out)
{
    const struct packet_encoding *e = (const struct packet_encoding *)by;
    struct mqtt_message message = mqtt_stored_of(m).message;
    struct mqtt_delivery d = plain_delivery(&message);
    uint8_t frame[WS_HEADER_MAX];
    (void)before, (void)epoch, (void)history;
    if (e->over_ws)
        dun_buf_add(
            out, frame,
            ws_encode_header(frame, WS_BINARY, true, mqtt_delivery_len(e->version, &d), NULL));
    mqtt_write_delivery(out, e->version, &d);
    dun_buf_slice(out, message.payload);
}

const struct hub_encoding mqtt_payload_encoding = {.message = write_payload};

static const struct hub_encoding *plain_encoding(const struct mqtt_conn *c)
{
    static const struct packet_encoding all[2][2] = {
        {{{.message = write_plain_packet}, MQTT_3_1_1, false},
         {{.message = write_plain_packet}, MQTT_3_1_1, true}},
        {{{.message = write_plain_packet}, MQTT_5, false},
         {{.message = write_plain_packet}, MQTT_5, true}}};
    return &all[c->version == MQTT_5][c->over_ws].hub;
}

/* ---- the window ---- */

static uint16_t packet_id(const struct sub *cursor, const struct store_msg *m)
{
    return (uint16_t)(1 + (sub_offset_of(cursor, m) + mqtt_sub_of(cursor)->salt) % UINT16_MAX);
}

/* The ids of connections are random, so two of them hardly lie within 65,535 of each other. */
static uint64_t window_key(const struct mqtt_conn *c, uint16_t id)
{
    return c->node.hash + id;
}

static struct dun_map *table_of(const struct mqtt_conn *c)
{
    return &mqtt_worker_of(c->session->hub)->unacknowledged;
}

static struct mqtt_sent *find_sent(const struct mqtt_conn *c, uint16_t id)
{
    return DUN_ITEM(dun_map_get(table_of(c), window_key(c, id)), struct mqtt_sent, node);
}

static struct mqtt_sent *add_sent(struct mqtt_conn *c, const struct mqtt_delivery *d)
{
    struct mqtt_sent *sent = dun_malloc(sizeof *sent);
    *sent = (struct mqtt_sent){.awaits = d->qos == 1 ? MQTT_PUBACK : MQTT_PUBREC};
    dun_map_insert(table_of(c), &sent->node, window_key(c, d->id));
    dun_list_append(&mqtt_work(c)->window, &sent->in_window);
    c->work->window_count++;
    return sent;
}

static void remove_sent(struct mqtt_conn *c, struct mqtt_sent *sent)
{
    dun_map_remove(table_of(c), &sent->node);
    dun_list_remove(&sent->in_window);
    dun_list_remove(&sent->in_position);
    c->work->window_count--;
    dun_free(sent);
}

void mqtt_drop_window(struct mqtt_conn *c)
{
    if (c->work == NULL) return;
    DUN_LIST_EACH_SAFE (sent, &c->work->window, struct mqtt_sent, in_window)
        remove_sent(c, sent);
}

/* A subscription that is woken may send nothing. So the last acknowledgement wakes all. */
static void wake_blocked(struct mqtt_conn *c)
{
    struct mqtt_work *w = c->work;
    uint32_t room = w->window_count == 0 ? UINT32_MAX : c->window_max - w->window_count;
    for (; room != 0 && !dun_list_empty(&w->blocked); room--)
        sub_wake(DUN_CONTAINER(dun_list_pop(&w->blocked), struct mqtt_sub, in_queue)->cursor);
}

void mqtt_on_ack(struct mqtt_conn *c, const struct mqtt_packet *p)
{
    struct mqtt_sent *sent = find_sent(c, p->id);
    bool repeats = sent != NULL && p->type == MQTT_PUBREC && sent->awaits == MQTT_PUBCOMP;
    if (sent != NULL && sent->awaits != p->type && !repeats) {
        mqtt_conn_refuse(
            c, dun_slice("", 0),
            (struct mqtt_problem){MQTT_PROTOCOL_ERROR,
                                  "the acknowledgement does not fit the message's QoS"});
    } else if (p->type == MQTT_PUBREC && p->ack.reason < MQTT_UNSPECIFIED) {
        struct mqtt_problem result = {sent != NULL ? MQTT_SUCCESS : MQTT_ID_NOT_FOUND, NULL};
        if (sent != NULL) sent->awaits = MQTT_PUBCOMP;
        mqtt_write_ack(mqtt_packet(c), c->version, MQTT_PUBREL, p->id, result);
        mqtt_send(c, 0);
    } else if (sent != NULL) {
        if (sent->position != NULL) mqtt_position_acknowledged(sent);
        remove_sent(c, sent);
        wake_blocked(c);
    }
}

/* ---- one message ---- */

static uint8_t qos_of(const struct mqtt_sub *ms, const struct mqtt_message *m)
{
    uint8_t granted = ms->options & MQTT_OPTION_QOS;
    return m->qos < granted ? m->qos : granted;
}

bool mqtt_may_send(const struct sub *cursor, const struct store_msg *m)
{
    struct mqtt_conn *c = mqtt_conn(sub_session(cursor));
    struct mqtt_sub *ms = mqtt_sub_of(cursor);
    if (ms->request != NULL || c->state != MQTT_CONNECTED) return false; /* its SUBACK wakes it */
    if ((ms->options & MQTT_OPTION_QOS) == 0 || c->work == NULL) return true;
    if (c->work->window_count < c->window_max && find_sent(c, packet_id(cursor, m)) == NULL)
        return true;
    if (mqtt_stored_of(m).message.qos == 0) return true;
    if (ms->position != NULL && mqtt_position_skips(ms->position, m, 1)) return true;
    if (!dun_list_linked(&ms->in_queue)) dun_list_append(&c->work->blocked, &ms->in_queue);
    return false;
}

static bool has_backlog(const struct mqtt_sub *ms)
{
    return ms->position != NULL && (ms->options & MQTT_OPTION_QOS) != 0;
}

bool mqtt_has_backlog(const struct sub *cursor)
{
    return has_backlog(mqtt_sub_of(cursor));
}

void mqtt_report_gap(const struct mqtt_conn *c, struct mqtt_sub *ms, enum hub_gap reason)
{
    const char *why = reason == HUB_GAP_EPOCH_CHANGED
                          ? "the cluster has begun a new epoch, so messages may be lost"
                          : "messages left the history before this subscriber got them; "
                            "raise history_size, history_ttl or store.max_memory";
    if (reason != HUB_GAP_EPOCH_CHANGED && has_backlog(ms))
        why = "messages were dropped before this session got them; raise store.max_memory or "
              "history_ttl, or remove history_size";
    ms->gap = (uint8_t)reason;
    counter_add(&c->session->hub->counters, COUNTER_LOST + reason, 1);
    mqtt_log(c, "mqtt_gap", mqtt_sub_filter(ms), (struct mqtt_problem){.why = why});
}

void mqtt_passed(struct sub *cursor, const struct sub_gap *gap)
{
    struct mqtt_sub *ms = mqtt_sub_of(cursor);
    if (gap->to <= ms->gap_to) return;
    ms->gap_to = gap->to;
    mqtt_report_gap(mqtt_conn(sub_session(cursor)), ms, gap->reason);
}

/* Returns false if @m has expired. Otherwise sets what is left of its lifetime. */
static bool take_waiting_time(const struct hub *h, const struct store_msg *m, uint32_t *expiry_s)
{
    uint64_t waited_s = h->wall_ms > m->time_ms ? (h->wall_ms - m->time_ms) / 1000 : 0;
    if (waited_s != 0 && waited_s >= *expiry_s) return false;
    *expiry_s -= (uint32_t)waited_s;
    return true;
}

static bool is_deliverable(const struct mqtt_conn *c, const struct mqtt_stored *stored,
                           const struct mqtt_delivery *d)
{
    const char *why = NULL;
    if (stored->publisher == 0 && !mqtt_is_safe_text(d->topic))
        why = "the name of the message's channel is no valid topic";
    else if (c->packet_max != UINT32_MAX && mqtt_delivery_len(c->version, d) > c->packet_max)
        why = "the message exceeds the Maximum Packet Size of this subscriber";
    if (why == NULL) return true;
    counter_add(&c->session->hub->counters, COUNTER_MQTT_SKIPPED, 1);
    mqtt_log(c, "mqtt_skipped", d->topic, (struct mqtt_problem){.why = why});
    return false;
}

/* Only the last message of a round has an offset. */
static void note_position(struct sub *cursor, const struct store_msg *m)
{
    struct mqtt_sub *ms = mqtt_sub_of(cursor);
    if (m->seq == 0) return;
    if (m->skipped) mqtt_passed(cursor, &(struct sub_gap){.reason = HUB_GAP_EXPIRED, .to = m->seq});
    if (ms->owes_values && sub_is_in_round(cursor)) ms->owes_values = false;
    ms->passed = m->seq;
    if (ms->position != NULL) mqtt_position_touch(ms->position);
}

/* Gives @d its packet identifier, and keeps it in the window. @passed is the position before @m. */
static void await_ack(struct sub *cursor, const struct store_msg *m, uint64_t passed,
                      struct mqtt_delivery *d)
{
    struct mqtt_conn *c = mqtt_conn(sub_session(cursor));
    struct mqtt_position *p = mqtt_sub_of(cursor)->position;
    uint64_t offset = sub_offset_of(cursor, m);
    d->id = packet_id(cursor, m);
    struct mqtt_sent *sent = add_sent(c, d);
    if (p == NULL) return;
    sent->before = sub_is_in_round(cursor) || d->gap != NULL ? passed : offset - 1;
    sent->is_value = m->retained;
    mqtt_position_sent(p, sent, offset);
    d->dup = offset <= p->sent_to && (!m->retained || p->repeats_values);
    if (m->retained && m->seq != 0) p->repeats_values = false;
    if (offset > c->sent_to) c->sent_to = offset;
}

const struct hub_encoding *mqtt_begin_message(struct sub *cursor, const struct store_msg *m)
{
    struct mqtt_conn *c = mqtt_conn(sub_session(cursor));
    struct mqtt_sub *ms = mqtt_sub_of(cursor);
    struct mqtt_stored stored = mqtt_stored_of(m);
    const struct mqtt_message *message = &stored.message;
    struct mqtt_delivery d = plain_delivery(message);
    uint64_t passed = ms->passed;
    note_position(cursor, m);
    d.qos = qos_of(ms, message);
    if (ms->position != NULL && mqtt_position_skips(ms->position, m, d.qos)) return NULL;
    d.retain = m->retained || (message->retain && (ms->options & MQTT_OPTION_KEEP_RETAIN) != 0);
    d.identifier = ms->identifier;
    d.has_expiry = message->has_expiry;
    d.expiry_s = message->expiry_s;
    d.gap = ms->gap != HUB_GAP_NONE ? hub_gap_text(ms->gap) : NULL;
    if ((ms->options & MQTT_OPTION_NO_LOCAL) != 0 && stored.publisher == c->publisher) return NULL;
    if (d.has_expiry && !take_waiting_time(c->session->hub, m, &d.expiry_s)) return NULL;
    if (!is_deliverable(c, &stored, &d)) return NULL;
    ms->gap = HUB_GAP_NONE;
    if (d.qos == 0 && !d.retain && d.identifier == 0 && !d.has_expiry && d.gap == NULL)
        return plain_encoding(c);

    if (d.qos != 0) await_ack(cursor, m, passed, &d);
    bool shares = d.payload_len >= SHARED_MIN;
    struct dun_buf *packet = mqtt_packet(c);
    mqtt_write_delivery(packet, c->version, &d);
    if (!shares) dun_buf_slice(packet, message->payload);
    mqtt_send(c, shares ? d.payload_len : 0);
    return shares ? &mqtt_payload_encoding : NULL;
}
