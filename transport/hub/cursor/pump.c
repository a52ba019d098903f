/* transport/hub/cursor/pump.c: which cursor catches up next. Sessions take turns, and so do
 * the cursors of a session. The declarations are in channel.h. */
#include "base/assert.h"
#include "transport/hub/conn/flow.h"
#include "transport/hub/cursor/order.h"
#include "transport/hub/cursor/parts.h"
#include "transport/hub/cursor/send.h"
#include "transport/hub/log/log.h"

enum { WALK_BUDGET = 2048 /* the work of walks through trees in one call of hub_pump() */ };

static bool is_ready(const struct sub *sub)
{
    return sub_is_behind(sub) && !sub->channel->opening && !pager_waits(sub->extra->pager) &&
           !(sub->channel->history && flow_holds(sub->owner));
}

/* Returns the cursor by which @sub can catch up now, or NULL. The parts of a pattern take turns. */
static struct sub *ready_cursor(struct sub *sub, uint32_t *turn)
{
    const struct parts *p = sub->extra->parts;
    if (sub->paused) return NULL;
    if (sub->state != CURSOR_PARTS) return is_ready(sub) ? sub : NULL;
    for (uint32_t i = 0; i < p->count; i++) {
        *turn = (p->turn + i) % p->count;
        if (is_ready(p->at[*turn])) return p->at[*turn];
    }
    return NULL;
}

static bool can_catch_up(struct sub *sub)
{
    uint32_t turn;
    return ready_cursor(sub, &turn) != NULL;
}

/* As sub_catch_up(), for a subscription that can. */
static uint32_t catch_up(struct sub *sub, uint32_t max)
{
    uint32_t turn = 0;
    struct sub *cursor = ready_cursor(sub, &turn);
    DUN_ASSERT(cursor != NULL);
    if (cursor != sub) sub->extra->parts->turn = turn + 1;
    return sub_catch_up(cursor, max);
}

/* A slow link may have room for only some of a client's conflated channels before the same ones are
 * behind again. So each gets one turn in a rotation, and the next begins when none waits. */
static void begin_rotation_if_due(struct session *s)
{
    bool any = false;
    for (struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub)) {
        if (sub->owed.conflated && !sub->had_turn && can_catch_up(sub)) return;
        any |= sub->had_turn;
    }
    for (struct sub *sub = sub_first(s); sub != NULL && any; sub = sub_next(sub))
        sub->had_turn = false;
}

/* One turn of a session: one read from the log for each of its cursors. After a full window it goes
 * on where it was, so that one backlog does not starve the other channels. */
static uint32_t serve(struct session *s, uint32_t budget)
{
    struct flow *flow = s->extra->flow;
    bool behind = false;
    uint32_t index = 0, first = flow == NULL || flow->full ? 0 : flow->turn;
    if (first > 0) flow->turn = 0;
    begin_rotation_if_due(s);
    for (struct sub *sub = sub_first(s), *next; sub != NULL; sub = next, index++) {
        next = sub_next(sub);
        if (index < first || sub->had_turn || !can_catch_up(sub)) continue;
        if (budget == 0 || s->blocked || s->phase != SESSION_OPEN) {
            behind = true;
            break;
        }
        bool was_full = flow != NULL && flow->full;
        uint64_t sent = flow == NULL ? 0 : flow->sent;
        uint32_t spent = catch_up(sub, budget);
        budget -= spent < budget ? spent : budget;
        if (s->phase != SESSION_OPEN) return budget; /* its end has freed @next too */
        if (flow != NULL && flow->full && !was_full) flow->turn = index + (flow->sent > sent);
    }
    for (struct sub *sub = sub_first(s); sub != NULL && !behind; sub = sub_next(sub))
        behind = can_catch_up(sub);
    if (behind) hub_lag(s);
    return budget;
}

void order_lag(struct sub *sub)
{
    sub_fall_behind(sub);
}

bool order_lags(const struct sub *sub)
{
    struct log_query q = sub_query(sub);
    struct log_span span = {0};
    if (!sub->owner->hub->sources.relays_trees) return false;
    (void)hub_log_locate(sub->owner->hub, &sub->channel->log, &q, &span);
    return span.pos.lags;
}

bool order_is_at_end(const struct sub *sub)
{
    struct log_query q = sub_query(sub);
    struct log_span span = {0};
    return hub_log_locate(sub->owner->hub, &sub->channel->log, &q, &span) == LOG_HELD &&
           span.next >= span.pos.seq;
}

bool order_can_catch_up(const struct sub *sub)
{
    return !sub->paused && is_ready(sub);
}

/* As serve(), for a protocol that chooses among its cursors itself. */
static uint32_t serve_in_order(struct session *s, uint32_t budget)
{
    while (!s->blocked && s->phase == SESSION_OPEN) {
        uint32_t max = budget;
        struct sub *sub = s->proto->order->next(s, &max);
        if (sub == NULL) break;
        if (budget == 0 || s->out_bytes >= send_room(sub)) {
            hub_lag(s);
            break;
        }
        uint32_t spent = sub_catch_up(sub, max);
        budget -= spent < budget ? spent : budget;
    }
    return budget;
}

bool hub_pump(struct hub *h)
{
    uint32_t budget = HUB_PUMP_BUDGET;
    h->inline_left = HUB_PUMP_BUDGET;
    (void)tree_reader_work(&h->sources.trees, WALK_BUDGET);
    /* Each at most once a call, so that output is flushed between. */
    const struct dun_slist_node *last = dun_slist_last(&h->sessions.lagging);
    while (!dun_slist_empty(&h->sessions.lagging) && budget > 0) {
        struct dun_slist_node *n = dun_slist_pop(&h->sessions.lagging);
        struct session *s = DUN_CONTAINER(n, struct session, in_lagging);
        budget = s->proto->order != NULL ? serve_in_order(s, budget) : serve(s, budget);
        if (n == last) break;
    }
    return hub_pump_due(h);
}
