/* transport/protocol/mqtt/window.c: see the header. */
#include "transport/protocol/mqtt/window.h"

#include "transport/protocol/mqtt/order.h"
#include "transport/protocol/mqtt/rules.h"

enum {
    WORK_MAX_S = 4, /* the window holds at most so many seconds of work */
    GROWTH = 4,     /* it grows so many times in a stalled second */
    PATIENCE_MS = 1000,
    NEAR_MS = 10,
    NEAR_PER_S = 4, /* a near client's window holds so many for each second of its keep alive */
    /* A delay is the sum of about so many waits for an acknowledgement, each in milliseconds. */
    DELAY_SAMPLES = 8,
    DELAY_NOISE = DELAY_SAMPLES / 2, /* the clock cannot show less than half a millisecond */
    /* The next identifiers may belong to messages that are yet to be repeated. This stride reaches all. */
    ID_STRIDE = 25033
};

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

struct mqtt_sent *mqtt_window_add(struct mqtt_conn *c, uint16_t id, uint8_t qos)
{
    while (find_sent(c, id) != NULL)
        id = (uint16_t)((id - 1 + ID_STRIDE) % UINT16_MAX + 1);
    struct mqtt_sent *sent = dun_malloc(sizeof *sent);
    *sent = (struct mqtt_sent){.delivery.packet_id = id,
                               .sent_ms = (uint32_t)c->session->hub->now_ms,
                               .window_size = (uint16_t)mqtt_window_size(c),
                               .awaits = qos == 1 ? MQTT_PUBACK : MQTT_PUBREC};
    dun_map_insert(table_of(c), &sent->node, window_key(c, id));
    dun_list_append(&mqtt_work(c)->window, &sent->in_window);
    if (++c->work->window_count > MQTT_WINDOW_MIN) c->work->was_large = true;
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

/* ---- its size ---- */

static void set_limit(struct mqtt_conn *c, uint32_t limit)
{
    c->window_limit = (uint16_t)(limit < MQTT_WINDOW_MAX ? limit : MQTT_WINDOW_MAX);
}

static uint32_t work_seconds(const struct mqtt_conn *c)
{
    uint32_t quarter_s = (c->keep_alive_s + 3U) / 4;
    bool is_short = quarter_s != 0 && quarter_s < WORK_MAX_S;
    return RULE_IF(WINDOW_FITS_KEEP_ALIVE, is_short) ? quarter_s : WORK_MAX_S;
}

static bool has_stalled(const struct mqtt_conn *c)
{
    return c->work->full_ms != 0 && c->session->hub->now_ms - c->work->full_ms >= PATIENCE_MS;
}

/* A near client's delay comes mostly from pauses of its own process, and would let the window grow to the most. */
static uint32_t near_limit(const struct mqtt_conn *c)
{
    bool is_near = c->keep_alive_s != 0 && c->least_delay < NEAR_MS * DELAY_SAMPLES;
    return RULE_IF(NEAR_WINDOW_FITS_KEEP_ALIVE, is_near) ? (uint32_t)NEAR_PER_S * c->keep_alive_s
                                                         : UINT32_MAX;
}

/* Messages that queue at the client delay their acknowledgements, while those on their way do not. So the window
 * doubles in a round trip while the delay stays at its least, and settles where the delay has doubled. */
static void measure_need(struct mqtt_conn *c, const struct mqtt_sent *sent)
{
    uint32_t wait_ms = (uint32_t)c->session->hub->now_ms - sent->sent_ms, size = sent->window_size;
    if (wait_ms > WORK_MAX_S * 1000) wait_ms = WORK_MAX_S * 1000;
    c->delay = (uint16_t)(c->delay * (DELAY_SAMPLES - 1U) / DELAY_SAMPLES + wait_ms);
    /* The smallest window shows that the link or the client has become slower. */
    if (c->delay < c->least_delay || size <= MQTT_WINDOW_MIN) c->least_delay = c->delay;
    uint32_t need = 2 * size;
    if (RULE(WINDOW_FOLLOWS_DELAY))
        need = need * (c->least_delay + DELAY_NOISE) / (c->delay + DELAY_NOISE);
    if (need < size / 2) need = size / 2; /* One hiccup must not cost many round trips. */
    if (need > near_limit(c)) need = near_limit(c);
    /* Nagle's algorithm holds the client's next acknowledgements back for 40 ms, unless this one gets a reply. */
    if (need < c->work->window_count) need = c->work->window_count;
    if (need < c->window_need || !dun_list_empty(&c->work->blocked) ||
        !RULE(WINDOW_GROWS_WHEN_FULL))
        c->window_need = (uint16_t)need;
}

static void count_ack(struct mqtt_conn *c)
{
    uint16_t now_s = (uint16_t)session_now_s(c->session->hub);
    uint32_t work_s = work_seconds(c);
    if (c->acks_s != now_s) {
        set_limit(c, work_s * c->acks);
        c->acks = 0;
        c->acks_s = now_s;
    }
    if (c->acks < MQTT_WINDOW_MAX) c->acks++;
    if (work_s * c->acks > c->window_limit) set_limit(c, work_s * c->acks);
    c->was_stalled = has_stalled(c);
    c->work->full_ms = 0;
    if (c->work->window_count != 0) return;
    if (c->needs_batches && !c->work->was_large) {
        c->needs_batches = false;
        c->window_need = 0;
    }
    c->work->was_large = false;
}

bool mqtt_window_admits(struct mqtt_conn *c, struct mqtt_sub *ms)
{
    struct session *s = c->session;
    bool is_empty = c->work == NULL || c->work->window_count == 0;
    if (RULE_IF(WINDOW_STARTS_AGAIN,
                is_empty && (uint16_t)(session_now_s(s->hub) - c->acks_s) > 1)) {
        c->window_limit = c->window_need = c->acks = 0;
        c->needs_batches = false;
    }
    if (mqtt_window_has_room(c)) return true;
    if (c->work->full_ms == 0) c->work->full_ms = s->hub->now_ms;
    if (mqtt_sub_is_shared(ms) && ms->position->blocked_ms == 0) {
        ms->position->blocked_ms = s->hub->now_ms;
        if (RULE_IF(STALLED_MEMBER_GIVES_WAY, c->was_stalled))
            mqtt_position_set_busy(ms->position, true);
    }
    if (s->due_s > session_now_s(s->hub) + 1) session_arm(s, session_now_s(s->hub) + 1);
    mqtt_order_block(c, ms);
    return false;
}

/* ---- members of shares ---- */

/* A member is busy once its window has held it back for a second, or at once after a stall. It takes work again
 * when it has caught up, and has emptied half of its window. Returns true if it has just become busy. */
static bool judge_member(const struct mqtt_conn *c, struct mqtt_position *p)
{
    const struct sub *cursor = p->sub->cursor;
    bool was_busy = mqtt_position_is_busy(p);
    if (cursor != NULL && !sub_is_placing(cursor) && !sub_is_behind(cursor)) p->blocked_ms = 0;
    if (p->blocked_ms != 0) {
        if (c->session->hub->now_ms - p->blocked_ms >= PATIENCE_MS) mqtt_position_set_busy(p, true);
    } else if (c->work == NULL ||
               (c->work->full_ms == 0 && 2 * c->work->window_count <= mqtt_window_size(c))) {
        mqtt_position_set_busy(p, false);
    }
    return !was_busy && mqtt_position_is_busy(p);
}

bool mqtt_window_tick(struct mqtt_conn *c)
{
    struct mqtt_work *w = c->work;
    bool is_blocked = w != NULL && !dun_list_empty(&w->blocked), goes_on = is_blocked,
         gives_way = false;
    DUN_LIST_EACH (ms, &c->subs, struct mqtt_sub, in_conn) {
        if (!mqtt_sub_is_shared(ms)) break;
        gives_way |= judge_member(c, ms->position);
        goes_on |= ms->position->blocked_ms != 0 || mqtt_position_is_busy(ms->position);
    }
    if (!is_blocked || !has_stalled(c)) return goes_on;
    if (!gives_way) {
        set_limit(c, GROWTH * mqtt_window_size(c));
        c->needs_batches = true;
    }
    mqtt_order_requeue(c, true);
    return true;
}

/* ---- acknowledgements ---- */

static void take_last_ack(struct mqtt_conn *c, struct mqtt_sent *sent)
{
    struct mqtt_position *p = sent->position;
    if (p != NULL) mqtt_position_acknowledged(sent);
    measure_need(c, sent);
    remove_sent(c, sent);
    count_ack(c);
    if (c->work->is_stalled) mqtt_order_requeue(c, false);
    if (p != NULL && p->is_shared) (void)judge_member(c, p);
    if (!dun_list_empty(&c->work->blocked)) hub_lag(c->session);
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
        take_last_ack(c, sent);
    }
}
