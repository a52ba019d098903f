/* transport/protocol/mqtt/subscribe.c: see the header. */
#include "transport/protocol/mqtt/subscribe.h"

#include "transport/protocol/mqtt/message.h"
#include "transport/protocol/mqtt/order.h"
#include "transport/protocol/mqtt/rules.h"

enum { REQUESTS_MAX = 64 };

/* ---- requests ---- */

bool mqtt_subs_are_settled(const struct mqtt_conn *c)
{
    return c->work == NULL || dun_list_empty(&c->work->requests);
}

/* Returns the UNSUBSCRIBE that waits for retained messages, or NULL. No other request is beside it. */
static struct mqtt_request *waiting_unsubscribe(const struct mqtt_conn *c)
{
    struct mqtt_request *r =
        c->work == NULL ? NULL
                        : DUN_ITEM(dun_list_first(&c->work->requests), struct mqtt_request, link);
    return r != NULL && r->reply == MQTT_UNSUBACK && r->unplaced != 0 ? r : NULL;
}

bool mqtt_subs_are_placed(const struct mqtt_conn *c)
{
    return mqtt_subs_are_settled(c) || waiting_unsubscribe(c) != NULL;
}

static void remove_filter(struct mqtt_conn *c, struct mqtt_request *r, struct mqtt_sub *ms)
{
    r->unplaced -= ms->is_leaving;
    if (mqtt_sub_is_shared(ms)) mqtt_position_save(ms->position, true, &r->commands);
    if (ms->position != NULL)
        session_entry_write(&r->commands, &(struct session_entry){.type = SESSION_UNSUBSCRIBE,
                                                                  .id = ms->position->id});
    mqtt_sub_remove(c, ms);
}

/* A client may acknowledge nothing before it has its UNSUBACK, so a stalled window ends the wait. */
static void remove_leaving(struct mqtt_conn *c, struct mqtt_request *r)
{
    DUN_LIST_EACH_SAFE (ms, &c->work->leaving, struct mqtt_sub, in_queue)
        remove_filter(c, r, ms);
    if (!c->work->is_stalled) return;
    DUN_LIST_EACH_SAFE (ms, &c->subs, struct mqtt_sub, in_conn)
        if (ms->is_leaving) remove_filter(c, r, ms);
}

/* Returns NULL, and closes, if @p has more filters than a connection can. */
static struct mqtt_request *add_request(struct mqtt_conn *c, const struct mqtt_packet *p)
{
    uint32_t count = p->subscribe.filters.count;
    if (count > MQTT_SUBS_MAX) {
        mqtt_conn_refuse(
            c, dun_slice("", 0),
            (struct mqtt_problem){MQTT_QUOTA_EXCEEDED, "a packet may have at most 10,000 filters"});
        return NULL;
    }
    struct mqtt_request *r = dun_calloc(1, sizeof *r + count * sizeof r->at[0]);
    r->id = p->id;
    r->count = count;
    r->reply = p->type == MQTT_SUBSCRIBE ? MQTT_SUBACK : MQTT_UNSUBACK;
    dun_list_append(&mqtt_work(c)->requests, &r->link);
    return r;
}

static bool asks_again(const struct mqtt_request *r)
{
    for (const struct mqtt_outcome *o = r->at; o < r->at + r->count; o++)
        if (o->sub != NULL && o->sub->asks_again) return true;
    return false;
}

static void write_commands(struct mqtt_request *r)
{
    for (const struct mqtt_outcome *o = r->at; o < r->at + r->count; o++)
        if (o->sub != NULL && o->sub->position != NULL)
            mqtt_position_subscribe(o->sub->position, &r->commands);
    /* No cursor is placed, so this command without effect makes a peer that lags catch up first. */
    if (r->commands.len == 0 && asks_again(r))
        session_entry_write(&r->commands, &(struct session_entry){.type = SESSION_SAVE});
}

/* Returns false if @r has to wait. */
static bool submit_request(struct mqtt_conn *c, struct mqtt_request *r)
{
    if (r->state == MQTT_REQUEST_NEW) {
        if (RULE_IF(SUBSCRIBE_FOLLOWS_SAVES, c->saves != 0) && asks_again(r)) return false;
        write_commands(r);
    }
    r->state = r->commands.len == 0 ? MQTT_REQUEST_DONE : MQTT_REQUEST_WRITTEN;
    if (r->state == MQTT_REQUEST_DONE) return true;
    if (!mqtt_conn_may_submit(c)) return false;
    r->state = MQTT_REQUEST_SUBMITTED;
    r->tag = MQTT_TAG_OF_REQUEST | (uint16_t)c->number;
    return mqtt_conn_submit(c, r->tag, &r->commands);
}

/* The store has changed the subscriptions that it knew, but has taken no new one. */
static void refuse_new(struct mqtt_conn *c, struct mqtt_request *r, struct mqtt_problem problem)
{
    for (uint32_t i = 0; i < r->count; i++) {
        struct mqtt_sub *ms = r->at[i].sub;
        if (ms == NULL || !r->at[i].is_new || ms->position == NULL) continue;
        mqtt_request_refuse(c, r, i, mqtt_sub_filter(ms), problem);
        mqtt_sub_remove(c, ms);
    }
}

void mqtt_request_replied(struct mqtt_conn *c, uint32_t tag, dun_err e)
{
    struct mqtt_problem problem;
    DUN_LIST_EACH (r, &c->work->requests, struct mqtt_request, link) {
        if (r->tag != tag) continue;
        r->state = MQTT_REQUEST_DONE;
        if (e == DUN_E_STATE_FULL && mqtt_is_refusal(c, e, &problem))
            refuse_new(c, r, problem);
        else if (e == DUN_E_FULL)
            mqtt_conn_refuse(
                c, dun_slice("", 0),
                (struct mqtt_problem){MQTT_QUOTA_EXCEEDED,
                                      "a share may have at most 1,024 connected members"});
        else if (e != DUN_OK)
            mqtt_conn_fail(c, e);
    }
}

static void finish_request(struct mqtt_conn *c, struct mqtt_request *r)
{
    struct dun_buf reasons = {0};
    for (const struct mqtt_outcome *o = r->at; o < r->at + r->count; o++) {
        dun_buf_byte(&reasons, o->reason);
        if (o->sub == NULL) continue;
        o->sub->request = NULL;
        if (o->sub->asks_again) mqtt_order_repeat_values(c, o->sub);
        o->sub->asks_again = false;
        mqtt_order_wake(o->sub); /* Its next message may have another QoS now. */
        if (o->sub->values_at != 0 && o->sub->cursor != NULL) order_lag(o->sub->cursor);
    }
    mqtt_write_reasons(mqtt_packet(c), c->version, r->reply, r->id, dun_buf_view(&reasons),
                       mqtt_explain(c, r->why, reasons.len));
    dun_buf_deinit(&reasons);
    dun_list_remove(&r->link);
    dun_free(r);
    (void)mqtt_send_or_close(c);
}

void mqtt_subs_advance(struct mqtt_conn *c)
{
    struct mqtt_work *w = c->work;
    if (w == NULL) return;
    mqtt_subs_place(c);
    if (c->session->phase != SESSION_OPEN) return; /* Its cursors are gone. */
    if (waiting_unsubscribe(c) != NULL) remove_leaving(c, waiting_unsubscribe(c));
    DUN_LIST_EACH_SAFE (r, &w->requests, struct mqtt_request, link) {
        if (c->session->phase != SESSION_OPEN || r->unplaced != 0) return;
        if (r->state < MQTT_REQUEST_SUBMITTED && !submit_request(c, r)) return;
        if (r->state == MQTT_REQUEST_DONE && dun_list_first(&w->requests) == &r->link)
            finish_request(c, r);
    }
}

/* ---- SUBSCRIBE ---- */

static void add_filter(struct mqtt_conn *c, struct mqtt_request *r, uint32_t index,
                       const struct mqtt_filter *f, uint32_t identifier)
{
    struct mqtt_sub *ms = mqtt_sub_find(c, f->text);
    if (ms != NULL && !RULE(SUBSCRIBING_AGAIN_KEEPS_CURSOR)) {
        mqtt_sub_remove(c, ms);
        ms = NULL;
    }
    bool is_new = ms == NULL;
    struct mqtt_problem problem = mqtt_sub_check(c, f->text);
    if (problem.reason == MQTT_MALFORMED) {
        mqtt_conn_refuse(c, f->text, problem);
        return;
    }
    if (problem.why != NULL) {
        mqtt_request_refuse(c, r, index, f->text, problem);
        return;
    }
    if (is_new) ms = mqtt_sub_add(c, f->text);
    r->unplaced += is_new;
    ms->options = f->options;
    if (c->is_bridge) ms->options |= MQTT_OPTION_NO_LOCAL | MQTT_OPTION_KEEP_RETAIN;
    /* With QoS 2, the store would have to commit twice for each delivery. */
    if (ms->position != NULL && (f->options & MQTT_OPTION_QOS) == 2) ms->options--;
    ms->identifier = identifier;
    r->at[index].reason = ms->options & MQTT_OPTION_QOS;
    if (ms->request == NULL) {
        r->at[index].sub = ms;
        r->at[index].is_new = is_new;
        ms->request = r;
        ms->index = (uint16_t)index;
    }
    uint8_t unwanted = MQTT_OPTION_NO_VALUES | (is_new ? 0 : MQTT_OPTION_VALUES_IF_NEW);
    if ((f->options & unwanted) != 0 || mqtt_sub_is_shared(ms)) return;
    ms->owes_values = true;
    ms->asks_again = !r->at[ms->index].is_new;
}

static bool names_pending_filter(const struct mqtt_conn *c, struct mqtt_filters filters)
{
    for (struct mqtt_filter f; mqtt_next_filter(&filters, &f);) {
        const struct mqtt_sub *ms = mqtt_sub_find(c, f.text);
        if (ms != NULL && ms->request != NULL) return true;
    }
    return false;
}

/* Several packets may wait for one read barrier. Large ones wait their turn, which spares the search. */
static bool may_overlap(const struct mqtt_conn *c, struct mqtt_filters filters)
{
    uint32_t requests = 0;
    DUN_LIST_EACH (r, &c->work->requests, const struct mqtt_request, link)
        requests++;
    return waiting_unsubscribe(c) == NULL && requests < REQUESTS_MAX &&
           filters.count <= REQUESTS_MAX && !names_pending_filter(c, filters);
}

bool mqtt_on_subscribe(struct mqtt_conn *c, const struct mqtt_packet *p)
{
    struct mqtt_filters filters = p->subscribe.filters;
    /* A client finds its own retained messages, because its earlier publishes are committed first. */
    if (c->unanswered != 0 || (!mqtt_subs_are_settled(c) && !may_overlap(c, filters))) return false;
    struct mqtt_request *r = add_request(c, p);
    struct mqtt_filter f;
    for (uint32_t i = 0; r != NULL && c->state == MQTT_CONNECTED && mqtt_next_filter(&filters, &f);
         i++)
        add_filter(c, r, i, &f, p->subscribe.identifier);
    return true;
}

/* ---- UNSUBSCRIBE ---- */

bool mqtt_on_unsubscribe(struct mqtt_conn *c, const struct mqtt_packet *p)
{
    struct mqtt_filters filters = p->subscribe.filters;
    if (c->unanswered != 0 || !mqtt_subs_are_settled(c)) return false;
    struct mqtt_request *r = add_request(c, p);
    struct mqtt_filter f;
    for (uint32_t i = 0; r != NULL && mqtt_next_filter(&filters, &f); i++) {
        struct mqtt_sub *ms = mqtt_sub_find(c, f.text);
        bool is_there = ms != NULL && !ms->is_leaving;
        r->at[i].reason = is_there ? MQTT_SUCCESS : MQTT_NO_SUBSCRIPTION;
        if (is_there && !ms->owes_values) {
            remove_filter(c, r, ms);
        } else if (is_there) {
            ms->is_leaving = true;
            r->unplaced++;
        }
    }
    return true;
}
