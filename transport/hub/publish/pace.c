/* transport/hub/publish/pace.c: how many publishes of a worker's clients may be in flight.
 * Why: publishes beyond what the cluster can commit would only make every publish wait longer. So
 * there is one limit, PACE_IN_FLIGHT_MAX. Above it, the worker does not read from clients that have
 * publishes in flight, and TCP slows them down.
 * (1) A client without a publish in flight is never paused.
 * (2) Paused clients take turns. In its turn a client may publish PACE_TURN messages; if it has
 *     more to say, it goes to the end of the queue.
 * (3) The answer to a publish lets the queue go on: the worker then calls hub_pace(). */
#include "transport/hub/session.h"

struct session *pace_first(const struct pace *p)
{
    const struct session_extra *x =
        DUN_ITEM(dun_list_first(&p->paused), struct session_extra, in_paused);
    return x == NULL ? NULL : x->owner;
}

bool pace_is_paused(const struct session *s)
{
    return dun_list_linked(&s->extra->in_paused);
}

/* Broadcasts have a limit of their own and always fill it, so they do not count here. */
static bool has_room(const struct hub *h)
{
    return h->pending.count - h->pending.bulk_pending < PACE_IN_FLIGHT_MAX &&
           h->pace.bytes < PACE_IN_FLIGHT_BYTES_MAX;
}

bool pace_holds(struct session *s)
{
    struct hub *h = s->hub;
    const struct pace *p = &h->pace;
    if (pace_is_paused(s)) return true;
    if (s->pending_count == 0) return false;
    bool turn = s == p->turn ? p->turn_left > 0 : dun_list_empty(&p->paused);
    if (turn && has_room(h)) return false;
    dun_list_append(&h->pace.paused, &session_extra(s)->in_paused);
    counter_add(&h->counters, COUNTER_PACED, 1);
    return true;
}

void pace_published(struct session *s, uint32_t bytes)
{
    struct pace *p = &s->hub->pace;
    p->bytes += bytes;
    if (s == p->turn && p->turn_left > 0) p->turn_left--;
}

void pace_answered(struct session *s)
{
    if (s->pending_count > 0 || !pace_is_paused(s)) return;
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

bool hub_pace_due(const struct hub *h)
{
    const struct session *s = pace_first(&h->pace);
    return s != NULL && (s->pending_count == 0 || has_room(h));
}
