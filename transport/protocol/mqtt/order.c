/* transport/protocol/mqtt/order.c: see the header. */
#include "transport/protocol/mqtt/order.h"

#include "transport/protocol/mqtt/rules.h"

/* A cursor that takes turns with others sends few of the messages that it reads. */
enum { MERGED_READ_MAX = 8 };

/* ---- the line ---- */

static uint64_t key_of_message(uint64_t offset)
{
    return 2 * offset;
}

/* This is also the key of a round with the top @offset. */
static uint64_t key_after(uint64_t offset)
{
    return 2 * offset + 1;
}

static bool is_in_line(const struct mqtt_sub *ms)
{
    return ms->turn.place != 0;
}

static struct mqtt_sub *first_in_line(const struct mqtt_conn *c)
{
    return c->work == NULL ? NULL
                           : DUN_ITEM(dun_min_heap_at(&c->work->line, 0), struct mqtt_sub, turn);
}

static void set_key(struct mqtt_conn *c, struct mqtt_sub *ms, uint64_t key)
{
    if (!mqtt_sub_is_shared(ms)) dun_min_heap_set(&mqtt_work(c)->line, &ms->turn, key);
}

static void step_out(struct mqtt_conn *c, struct mqtt_sub *ms)
{
    if (!is_in_line(ms)) return;
    dun_min_heap_remove(&c->work->line, &ms->turn);
    order_stop_waiting(c->session->hub, &c->work->waiter);
}

void mqtt_order_enter(struct mqtt_conn *c, struct mqtt_sub *ms, uint64_t offset)
{
    set_key(c, ms, key_after(offset));
    hub_lag(c->session);
}

void mqtt_order_leave(struct mqtt_conn *c, struct mqtt_sub *ms)
{
    step_out(c, ms);
    hub_lag(c->session);
}

static bool is_within_watermark(const struct mqtt_conn *c, uint64_t key)
{
    return c->sub_count == 1 || !RULE(ORDER_WAITS_FOR_WATERMARK) ||
           order_has_reached(c->session->hub, key / 2);
}

/* Raises the key of @ms to the position of its cursor. */
static void follow_cursor(struct mqtt_conn *c, struct mqtt_sub *ms)
{
    uint64_t offset = sub_is_in_round(ms->cursor) ? ms->passed : sub_position(ms->cursor).seq;
    if (ms->values_at != 0 && ms->values_at < offset) offset = ms->values_at;
    if (!is_in_line(ms) || ms->turn.key < key_after(offset)) set_key(c, ms, key_after(offset));
}

/* ---- waiting ---- */

static void wait_for(struct mqtt_sub *ms, enum mqtt_wait what)
{
    dun_list_remove(&ms->in_queue);
    ms->waits_for = (uint8_t)what;
}

void mqtt_order_wake(struct mqtt_sub *ms)
{
    if (ms->waits_for != MQTT_WAITS_NOT) wait_for(ms, MQTT_WAITS_NOT);
    if (ms->cursor != NULL) sub_wake(ms->cursor);
}

bool mqtt_order_admits(struct mqtt_conn *c, struct mqtt_sub *ms, const struct store_msg *m)
{
    uint64_t key = sub_is_in_round(ms->cursor) ? key_after(ms->passed) : key_of_message(m->seq);
    if (mqtt_sub_is_shared(ms)) return true;
    if (is_in_line(ms)) set_key(c, ms, key);
    const struct mqtt_sub *first = first_in_line(c);
    if (!RULE_IF(ORDER_WAITS_FOR_TURN, first != NULL && first != ms && first->turn.key <= key) &&
        is_within_watermark(c, key))
        return true;
    set_key(c, ms, key);
    wait_for(ms, MQTT_WAITS_FOR_TURN);
    return false;
}

void mqtt_order_block(struct mqtt_conn *c, struct mqtt_sub *ms)
{
    if (!is_in_line(ms)) follow_cursor(c, ms);
    wait_for(ms, MQTT_WAITS_FOR_WINDOW);
    dun_list_append(&c->work->blocked, &ms->in_queue);
    if (c->work->is_stalled) mqtt_order_leave(c, ms);
}

void mqtt_order_requeue(struct mqtt_conn *c, bool is_stalled)
{
    c->work->is_stalled = is_stalled;
    DUN_LIST_EACH_SAFE (ms, &c->work->blocked, struct mqtt_sub, in_queue)
        mqtt_order_wake(ms);
}

/* ---- retained messages ---- */

void mqtt_order_repeat_values(struct mqtt_conn *c, struct mqtt_sub *ms)
{
    uint64_t watermark = order_watermark(c->session->hub);
    ms->values_at = watermark == 0           ? UINT64_MAX / 4
                    : watermark > ms->passed ? watermark
                                             : ms->passed;
    ms->values_after = 0;
    ms->values_if_lost = ms->is_at_values = false;
    ms->owes_values = true;
    if (ms->position != NULL) ms->position->repeats_some_values = false;
    if (ms->cursor != NULL) order_lag(ms->cursor);
}

bool mqtt_order_follows_values(struct mqtt_conn *c, struct mqtt_sub *ms, const struct store_msg *m)
{
    if (ms->values_at == 0 || sub_is_in_round(ms->cursor) || m->seq <= ms->values_at) return true;
    ms->is_at_values = true;
    set_key(c, ms, key_after(ms->values_at));
    return false;
}

static void begin_values_if_due(struct mqtt_conn *c, struct mqtt_sub *ms)
{
    uint64_t top = ms->values_at, position = sub_position(ms->cursor).seq;
    if (top == 0 || ms->request != NULL || sub_is_in_round(ms->cursor)) return;
    if (!ms->is_at_values && position < top) {
        if (sub_is_behind(ms->cursor)) return;
        uint64_t known =
            ms->lags || !order_is_at_end(ms->cursor) ? 0 : order_watermark(c->session->hub);
        if (known < top) top = known > position ? known : position;
    }
    order_begin_round(ms->cursor, ms->values_after < top ? ms->values_after : top, top,
                      ms->values_if_lost);
    if (ms->position != NULL) mqtt_position_begin_round(ms->position);
    ms->passed = top;
    ms->values_at = 0;
    ms->is_at_values = false;
    set_key(c, ms, key_after(top));
}

/* The cursor delivers the messages that have replaced values, unless it lacks them. Then a round of the newer
 * values makes up for those. A resumed session gets nothing with QoS 0 from its absence. */
static void round_ended(struct sub *cursor, uint64_t replaced_to)
{
    struct mqtt_sub *ms = mqtt_sub_of(cursor);
    struct mqtt_position *p = ms->position;
    if (p != NULL && !mqtt_position_end_round(p)) replaced_to = 0;
    if (ms->values_at != 0) return;
    ms->values_at = RULE(REPLACED_VALUES_FOLLOW) ? replaced_to : 0;
    ms->values_after = ms->passed;
    ms->values_if_lost = p == NULL || p->resumed_at <= ms->passed;
    ms->owes_values = ms->values_at != 0;
}

/* ---- which cursor catches up ---- */

static void due(struct sub *cursor)
{
    struct mqtt_conn *c = mqtt_conn(sub_session(cursor));
    struct mqtt_sub *ms = mqtt_sub_of(cursor);
    if (ms->waits_for != MQTT_WAITS_NOT || dun_list_linked(&ms->in_queue)) return;
    if (!is_in_line(ms)) follow_cursor(c, ms);
    dun_list_append(&mqtt_work(c)->ready, &ms->in_queue);
}

static void wake_next(struct mqtt_conn *c)
{
    struct mqtt_work *w = c->work;
    struct mqtt_sub *first = first_in_line(c);
    if (first != NULL && first->waits_for == MQTT_WAITS_FOR_TURN) {
        w->waiter.session = c->session;
        if (is_within_watermark(c, first->turn.key))
            mqtt_order_wake(first);
        else
            order_wait(c->session->hub, &w->waiter, first->turn.key / 2);
    }
    /* One at a time, so that they take turns at the free room. */
    if (dun_list_empty(&w->ready) && !dun_list_empty(&w->blocked) && mqtt_window_has_room(c))
        mqtt_order_wake(DUN_CONTAINER(dun_list_first(&w->blocked), struct mqtt_sub, in_queue));
}

/* Takes note of what the cursor of @ms has done. Returns true if it can do more. */
static bool prepare(struct mqtt_conn *c, struct mqtt_sub *ms)
{
    if (ms->is_leaving && !ms->owes_values) {
        dun_list_append(&c->work->leaving, &ms->in_queue);
        session_wake(c->session);
        return false;
    }
    begin_values_if_due(c, ms);
    if (!sub_is_behind(ms->cursor) && !ms->lags) {
        step_out(c, ms);
        return false;
    }
    follow_cursor(c, ms);
    if (!order_can_catch_up(ms->cursor)) return false;
    ms->lags = order_lags(ms->cursor);
    return true;
}

/* A cursor stays in `ready` while it works, so the next call looks at it again. */
static struct sub *next_cursor(struct session *s, uint32_t *max)
{
    struct mqtt_conn *c = mqtt_conn(s);
    struct mqtt_work *w = c->work;
    while (w != NULL) {
        wake_next(c);
        struct mqtt_sub *ms = DUN_ITEM(dun_list_pop(&w->ready), struct mqtt_sub, in_queue);
        if (ms == NULL) break;
        if (!prepare(c, ms)) continue;
        dun_list_append(&w->ready, &ms->in_queue);
        if (w->line.count > 1 && *max > MERGED_READ_MAX) *max = MERGED_READ_MAX;
        return ms->cursor;
    }
    mqtt_conn_trim(c);
    return NULL;
}

const struct protocol_order mqtt_order = {due, next_cursor, round_ended};
