/* transport/hub/publish/pace.c: how many publishes of a worker's clients may be in flight.
 * Why: publishes beyond what the cluster can commit would only make every publish wait longer. So
 * there is one limit, PACE_IN_FLIGHT_MAX. Above it, the worker does not read from clients that have
 * publishes in flight, and TCP slows them down.
 * (1) A client without a publish in flight is never paused.
 * (2) Paused clients take turns. In its turn a client may publish PACE_TURN messages; if it has
 *     more to say, it goes to the end of the queue.
 * (3) The answer to a publish lets the queue go on: the worker then calls hub_pace().
 * (4) A refusal would cost a client with running numbers its connection. So (1) does not hold for it, and
 *     all workers together leave a quarter of a group's room to others.
 * (5) Publishes to a feed have a window of their own, which pauses a client only at such a publish.
 *     They leave that window when the feed reports them as stalled. So a healthy Kafka slows its
 *     publishers, and a stalled one soon holds up nobody. */
#include "transport/hub/publish/pace.h"
#include "transport/hub/conn/session_io.h"
#include "transport/hub/log/log.h"
#include "transport/hub/options.h"

static struct session *first_in(const struct dun_list *queue)
{
    const struct session_extra *x =
        DUN_ITEM(dun_list_first(queue), struct session_extra, in_paused);
    return x == NULL ? NULL : x->owner;
}

struct session *pace_first(const struct pace *p)
{
    return first_in(&p->paused);
}

bool pace_is_paused(const struct session *s)
{
    return dun_list_linked(&s->extra->in_paused);
}

/* Broadcasts have a limit of their own and always fill it, so they do not count here. */
static bool has_room(const struct hub *h)
{
    return h->pending.count - h->pending.bulk_pending - h->pending.feed_count -
                   h->pace.numbered_count <
               PACE_IN_FLIGHT_MAX &&
           h->pace.bytes < PACE_IN_FLIGHT_BYTES_MAX;
}

static bool has_numbered_room(const struct hub *h)
{
    const struct hub_options *o = h->options;
    uint64_t workers = o->worker_count != 0 ? o->worker_count : 1;
    uint64_t room = (o->max_inflight != 0 ? o->max_inflight : DUN_INFLIGHT_MAX) * 3ULL / 4;
    return h->pace.numbered_count == 0 ||
           (h->pace.numbered_count < room / workers &&
            h->pace.numbered_bytes < PACE_IN_FLIGHT_BYTES_MAX / workers);
}

/* Clients and broadcasts each get a quarter of the feed's room; stalled publishes may take half. */
uint64_t pace_feed_bytes_max(const struct hub *h)
{
    uint64_t workers = h->options->worker_count != 0 ? h->options->worker_count : 1;
    uint64_t room = h->ops.feeds != NULL ? h->ops.feeds->publish_room : h->ops.routes->publish_room;
    uint64_t share = room / 4 / workers;
    return share < PACE_IN_FLIGHT_BYTES_MAX ? share : PACE_IN_FLIGHT_BYTES_MAX;
}

static bool has_feed_room(const struct hub *h)
{
    return h->pace.feed_count < PACE_IN_FLIGHT_MAX && h->pace.feed_bytes < pace_feed_bytes_max(h);
}

static bool may_use_feed(const struct session *s)
{
    const struct pace *p = &s->hub->pace;
    bool turn = s == p->turn ? p->turn_left > 0 : dun_list_empty(&p->feed);
    return s->extra->feed_count == 0 || (turn && has_feed_room(s->hub));
}

bool pace_holds_direct(struct session *s)
{
    if (may_use_feed(s)) return false;
    if (!pace_is_paused(s)) dun_list_append(&s->hub->pace.feed, &session_extra(s)->in_paused);
    counter_add(&s->hub->counters, COUNTER_PACED, 1);
    return true;
}

bool pace_holds_feed(struct session *s, struct dun_slice channel)
{
    return !may_use_feed(s) && hub_publishes_to_feed(hub_ns(s->hub, channel)) &&
           pace_holds_direct(s);
}

void pace_feed_released(struct session *s)
{
    struct session_extra *x = session_extra(s);
    if (--x->feed_count > 0 || !pace_is_paused(s)) return;
    dun_list_remove(&x->in_paused);
    dun_list_prepend(&s->hub->pace.feed, &x->in_paused);
}

bool pace_admits(struct session *s)
{
    struct pace *p = &s->hub->pace;
    if (pace_is_paused(s)) return false;
    bool turn = s == p->turn ? p->turn_left > 0 : dun_list_empty(&p->numbered);
    if (turn && has_numbered_room(s->hub)) return true;
    dun_list_append(&p->numbered, &session_extra(s)->in_paused);
    counter_add(&s->hub->counters, COUNTER_PACED, 1);
    return false;
}

bool pace_holds(struct session *s)
{
    struct hub *h = s->hub;
    const struct pace *p = &h->pace;
    if (pace_is_paused(s)) return true;
    if (s->pending_count == 0 || s->proto->number != NULL) return false;
    bool turn = s == p->turn ? p->turn_left > 0 : dun_list_empty(&p->paused);
    if (turn && has_room(h)) return false;
    dun_list_append(&h->pace.paused, &session_extra(s)->in_paused);
    counter_add(&h->counters, COUNTER_PACED, 1);
    return true;
}

void pace_published(struct session *s, uint32_t bytes, bool numbered)
{
    struct pace *p = &s->hub->pace;
    p->numbered_count += numbered;
    *(numbered ? &p->numbered_bytes : &p->bytes) += bytes;
    if (s == p->turn && p->turn_left > 0) p->turn_left--;
}

void pace_answered(struct session *s)
{
    if (s->pending_count > 0 || !pace_is_paused(s) || s->proto->number != NULL) return;
    dun_list_remove(&session_extra(s)->in_paused);
    dun_list_prepend(&s->hub->pace.paused, &session_extra(s)->in_paused);
}

void pace_release(struct session *s)
{
    if (!pace_is_paused(s)) return;
    dun_list_remove(&session_extra(s)->in_paused);
    session_extra(s)->paused_s = (uint32_t)session_now_s(s->hub);
}

bool pace_held(const struct session *s)
{
    return pace_is_paused(s) || (uint32_t)session_now_s(s->hub) - s->extra->paused_s <= 1;
}

struct session *pace_next(const struct hub *h)
{
    struct session *s = pace_first(&h->pace);
    if (s != NULL && (s->pending_count == 0 || has_room(h))) return s;
    s = first_in(&h->pace.feed);
    if (s != NULL && (s->extra->feed_count == 0 || has_feed_room(h))) return s;
    s = first_in(&h->pace.numbered);
    return s != NULL && has_numbered_room(h) ? s : NULL;
}

bool hub_pace_due(const struct hub *h)
{
    return pace_next(h) != NULL;
}
