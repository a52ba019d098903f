/* transport/protocol/mqtt/deliver.c: see the header. */
#include "transport/protocol/mqtt/deliver.h"

#include "transport/protocol/mqtt/message.h"
#include "transport/protocol/mqtt/order.h"
#include "transport/protocol/mqtt/permit.h"
#include "transport/protocol/mqtt/rules.h"
#include "transport/protocol/mqtt/window.h"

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

static void write_payload(const struct hub_encoding *by, const struct hub *,
                          const struct store_msg *m, const struct store_msg *before, uint64_t epoch,
                          bool history, struct dun_buf *out)
{
    (void)by, (void)before, (void)epoch, (void)history;
    dun_buf_slice(out, mqtt_stored_of(m).message.payload);
}

static void write_plain_packet(const struct hub_encoding *by, const struct hub *,
                               const struct store_msg *m, const struct store_msg *before,
                               uint64_t epoch, bool history, struct dun_buf *out)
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

/* ---- one message ---- */

static uint8_t qos_of(const struct mqtt_sub *ms, const struct mqtt_message *m)
{
    uint8_t granted = ms->options & MQTT_OPTION_QOS;
    return m->qos < granted ? m->qos : granted;
}

static bool is_hidden(const struct mqtt_conn *c, const struct mqtt_sub *ms,
                      const struct store_msg *m)
{
    if (ms->reads_all && (session_is_reviewed(c->session) || !RULE(DECISION_NEEDS_REVIEW)))
        return false;
    return RULE(DELIVERY_CHECKS_TOPIC) && mqtt_permit_hides(c, store_msg_origin(m));
}

/* If a reload has made the rights of the members differ, @m waits for another member. The timer places the
 * cursor again, whose refusal closes the connection and so returns its slots. */
static bool leaves_to_others(struct mqtt_conn *c, struct mqtt_sub *ms, const struct store_msg *m)
{
    struct session *s = c->session;
    if (!mqtt_sub_is_shared(ms) || !RULE(UNEQUAL_MEMBER_LEAVES) || !is_hidden(c, ms, m) ||
        mqtt_permit_shares(c, sub_channel(ms->cursor)))
        return false;
    ms->must_rejoin = true;
    if (s->due_s > session_now_s(s->hub) + 1) session_arm(s, session_now_s(s->hub) + 1);
    return true;
}

bool mqtt_may_send(const struct sub *cursor, const struct store_msg *m)
{
    struct mqtt_conn *c = mqtt_conn(sub_session(cursor));
    struct mqtt_sub *ms = mqtt_sub_of(cursor);
    if (ms->request != NULL || c->state != MQTT_CONNECTED) return false; /* its SUBACK wakes it */
    if (ms->is_leaving && !ms->owes_values) return false;
    if (!mqtt_order_follows_values(c, ms, m)) return false;
    bool is_reliable =
        (ms->options & MQTT_OPTION_QOS) != 0 && store_tags_are_reliable(store_msg_tags(m));
    if (ms->position != NULL && mqtt_position_skips(ms->position, sub_offset_of(cursor, m),
                                                    sub_is_in_round(cursor), is_reliable))
        return true;
    if (leaves_to_others(c, ms, m) || !mqtt_order_admits(c, ms, m)) return false;
    if (!is_reliable) return true;
    if (!mqtt_window_has_room(c) && RULE(HIDDEN_PASSES_WINDOW) && is_hidden(c, ms, m)) return true;
    return mqtt_window_admits(c, ms);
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
              "history_ttl";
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
    uint64_t waited_s = hub_msg_age_ms(h, m) / 1000;
    *expiry_s -= waited_s < *expiry_s ? (uint32_t)waited_s : *expiry_s;
    return !hub_msg_has_expired(h, m);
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

/* Gives @d its packet identifier, and keeps it in the window. @before is the position from which @m would be
 * sent again, and @earlier_id is not 0 if it is being sent again. */
static void await_ack(struct sub *cursor, const struct store_msg *m, uint64_t before,
                      uint16_t earlier_id, struct mqtt_delivery *d)
{
    struct mqtt_conn *c = mqtt_conn(sub_session(cursor));
    const struct mqtt_sub *ms = mqtt_sub_of(cursor);
    struct mqtt_position *p = ms->position;
    uint64_t offset = sub_offset_of(cursor, m);
    uint16_t id = earlier_id != 0 ? earlier_id : (uint16_t)(1 + (offset + ms->salt) % UINT16_MAX);
    struct mqtt_sent *sent = mqtt_window_add(c, id, d->qos);
    d->id = sent->delivery.packet_id;
    if (p == NULL) return;
    sent->before = before;
    sent->delivery.offset = offset;
    sent->delivery.is_value = m->retained;
    mqtt_position_sent(p, sent);
    d->dup = offset <= p->sent_to && (!m->retained || p->repeats_values || earlier_id != 0);
    if (offset > c->sent_to) c->sent_to = offset;
}

const struct hub_encoding *mqtt_begin_message(struct sub *cursor, const struct store_msg *m)
{
    struct mqtt_conn *c = mqtt_conn(sub_session(cursor));
    struct mqtt_sub *ms = mqtt_sub_of(cursor);
    struct mqtt_stored stored = mqtt_stored_of(m);
    const struct mqtt_message *message = &stored.message;
    struct mqtt_delivery d = plain_delivery(message);
    struct mqtt_position *p = ms->position;
    uint64_t offset = sub_offset_of(cursor, m);
    uint64_t before = m->retained || ms->gap != HUB_GAP_NONE ? ms->passed : offset - 1;
    if (!m->retained) ms->passed = offset;
    if (ms->lags && !m->retained) mqtt_order_enter(c, ms, offset);
    d.qos = qos_of(ms, message);
    if (p != NULL) mqtt_position_touch(p);
    if (p != NULL && mqtt_position_skips(p, offset, m->retained, d.qos)) return NULL;
    uint16_t earlier_id = p != NULL ? mqtt_position_take_repeat(p, offset, m->retained) : 0;
    d.retain = m->retained || (message->retain && (ms->options & MQTT_OPTION_KEEP_RETAIN) != 0);
    d.identifier = ms->identifier;
    d.has_expiry = message->has_expiry;
    d.expiry_s = message->expiry_s;
    d.gap = ms->gap != HUB_GAP_NONE ? hub_gap_text(ms->gap) : NULL;
    /* As at other brokers, a retained message expires without a message to its subscribers. */
    if (is_hidden(c, ms, m) || store_msg_is_lapse(m)) return NULL;
    if ((ms->options & MQTT_OPTION_NO_LOCAL) != 0 && stored.publisher == c->publisher) return NULL;
    if (d.has_expiry && !take_waiting_time(c->session->hub, m, &d.expiry_s)) return NULL;
    if (!is_deliverable(c, &stored, &d)) return NULL;
    ms->gap = HUB_GAP_NONE;
    if (d.qos == 0 && !d.retain && d.identifier == 0 && !d.has_expiry && d.gap == NULL)
        return plain_encoding(c);

    if (d.qos != 0) await_ack(cursor, m, before, earlier_id, &d);
    bool shares = d.payload_len >= SHARED_MIN;
    struct dun_buf *packet = mqtt_packet(c);
    mqtt_write_delivery(packet, c->version, &d);
    if (!shares) dun_buf_slice(packet, message->payload);
    mqtt_send(c, shares ? d.payload_len : 0);
    return shares ? &mqtt_payload_encoding : NULL;
}
