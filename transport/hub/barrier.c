/* transport/hub/barrier.c: read barriers, the proof that this peer's log is current.
 * Why: a client may come with a position that this peer's log cannot place. Either the log lags, or
 * the position is void. Only a log that holds everything committed before the question can tell.
 * And only such a log gives a reader all that another peer has acknowledged.
 *
 * How: a barrier is a publish into the same group, to a channel that nobody can subscribe to. A
 * group's operations have one order. So once this peer has applied the barrier, it has applied all
 * that was committed before the barrier was sent. No clock and no timeout is part of the proof.
 * Feeds (feed.h) have no barrier. Their peers agree on an epoch within BARRIER_MS, so after this
 * time the log of a feed counts as current, if its source has confirmed it (hub_log_doubt()). A
 * waiter goes on sooner if the feed reaches its position.
 * (1) A group has one barrier in flight at most, however many clients wait for it, and then a rest.
 *     A client that comes after it was sent waits for the next one. Otherwise clients without the
 *     right to publish could keep the cluster writing, by sending positions that they made up.
 *     Reads skip the rest; see barrier_wait_to_read().
 * (2) Every waiter is answered once, or forgotten with its session.
 *     One call answers at most ANSWERS_MAX of those whose barrier was applied.
 * (3) hub->waiting counts the waiters. barrier_check() asserts it. */
#include "transport/hub/barrier.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/hub/edge.h"
#include "transport/hub/options.h"
#include "transport/hub/pending.h"

enum {
    BARRIER_REST_MS = 20, /* from one to the next of a group */
    ANSWERS_MAX = 128     /* each reads a log, and thousands may share a barrier */
};

/* Reads of a worker's clients that skip the rest: 2,000 a second. */
static const struct dun_rate_limit prompt_limit = {.interval_us = 500, .burst_us = 100000};

static struct barrier_waiter *oldest(const struct dun_list *q)
{
    return DUN_ITEM(dun_list_first(q), struct barrier_waiter, node);
}

void barrier_leave(struct barrier_waiter *w)
{
    if (!dun_list_linked(&w->node)) return;
    dun_list_remove(&w->node);
    w->s->waiting--;
    w->s->hub->waiting--;
}

static void answer(struct barrier_waiter *w, bool current)
{
    barrier_leave(w);
    w->answer(w, current);
}

static void answer_all(struct dun_list *q, bool current)
{
    while (oldest(q) != NULL)
        answer(oldest(q), current);
}

static void answer_proven(struct hub *h)
{
    for (uint32_t i = 0; i < ANSWERS_MAX && oldest(&h->proven) != NULL; i++)
        answer(oldest(&h->proven), true);
}

static void send_barrier(struct hub *h, uint32_t group)
{
    struct barrier *b = &h->barriers[group];
    b->sent_ms = h->now_ms;
    b->number = ++h->barrier_last;
    b->in_flight = true;
    b->prompt = false;
    dun_list_splice(&b->covered, &b->later);
    dun_err e = h->serving ? pending_barrier(h, group) : DUN_E_UNREADY;
    if (e != DUN_OK) barrier_replied(h, group, e);
}

/* Nothing tells a worker that a feed has moved past the records of other channels, so it looks. */
static void look_at_feed(struct hub *h, struct barrier *b)
{
    struct dun_list reached = {0};
    b->sent_ms = h->now_ms;
    DUN_LIST_EACH_SAFE (w, &b->later, struct barrier_waiter, node) {
        if (w->reached == NULL || !w->reached(w)) continue;
        dun_list_remove(&w->node);
        dun_list_append(&reached, &w->node);
    }
    answer_all(&reached, true);
}

bool barrier_begin(struct hub *h)
{
    bool rests = false;
    answer_proven(h);
    for (uint32_t g = 0; g < DUN_GROUPS_MAX && h->waiting > 0; g++) {
        struct barrier *b = &h->barriers[g];
        if (b->in_flight || dun_list_empty(&b->later)) continue;
        bool due = b->prompt || h->now_ms - b->sent_ms >= BARRIER_REST_MS;
        bool fed = g >= h->options->group_count;
        /* It is sent when the peer is ready again. A client that came to a peer of the feeds alone
         * is refused at once, so that it can go elsewhere. */
        if (h->stale && !fed && !(h->feeds_only && h->sheds)) continue;
        if (due && fed) look_at_feed(h, b);
        if (due && !fed) send_barrier(h, g);
        rests |= !b->in_flight && !dun_list_empty(&b->later);
    }
    return rests || !dun_list_empty(&h->proven);
}

dun_err barrier_wait_in(struct session *s, struct dun_list *q, uint32_t wait_ms,
                        struct barrier_waiter *w)
{
    struct hub *h = s->hub;
    DUN_ASSERT(!dun_list_linked(&w->node) && w->answer != NULL);
    if (!h->serving && !h->stale) return DUN_E_UNREADY;
    if (session_in_flight(s) >= DUN_CLIENT_COMMANDS_MAX || h->waiting >= DUN_PENDING_MAX)
        return DUN_E_OVERLOADED;
    w->s = s;
    w->until_ms = h->now_ms + wait_ms;
    dun_list_append(q, &w->node);
    s->waiting++;
    h->waiting++;
    return DUN_OK;
}

dun_err barrier_wait(struct session *s, uint32_t group, struct barrier_waiter *w)
{
    struct hub *h = s->hub;
    /* At an edge it outlasts the move from a silent voter. */
    bool by_voter = h->edge.turn != 0 && group < h->options->group_count;
    return barrier_wait_in(s, &h->barriers[group].later, by_voter ? EDGE_READ_MS : BARRIER_MS, w);
}

dun_err barrier_wait_to_read(struct session *s, uint32_t group, struct barrier_waiter *w)
{
    struct hub *h = s->hub;
    DUN_ASSERT(group < h->options->group_count);
    dun_err e = barrier_wait(s, group, w);
    if (e != DUN_OK) return e;
    if (!s->proto->client || dun_rate_take(&h->prompt_rate, prompt_limit, h->now_us))
        h->barriers[group].prompt = true;
    return DUN_OK;
}

uint64_t barrier_next(const struct hub *h)
{
    return h->barrier_last + 1;
}

bool barrier_applied(const struct hub *h, uint32_t group, uint64_t number)
{
    return h->barriers[group].applied >= number;
}

void barrier_replied(struct hub *h, uint32_t group, dun_err e)
{
    struct barrier *b = &h->barriers[group];
    b->in_flight = false;
    /* FULL: the store had no room for the channel. It was applied all the same. */
    if (e == DUN_OK || e == DUN_E_FULL) {
        b->applied = b->number;
        dun_list_splice(&h->proven, &b->covered);
        answer_proven(h);
    } else if (e == DUN_E_OVERLOADED) { /* publishers fill the group: try again after a rest */
        dun_list_splice(&b->covered, &b->later);
        dun_list_splice(&b->later, &b->covered);
        b->prompt = false;
    } else {
        answer_all(&b->covered, false);
    }
}

void barrier_expire(struct dun_list *q, uint64_t now_ms, bool current)
{
    while (oldest(q) != NULL && oldest(q)->until_ms <= now_ms)
        answer(oldest(q), current);
}

void barrier_take_late(struct dun_list *q, uint64_t now_ms, struct dun_list *late)
{
    while (oldest(q) != NULL && oldest(q)->until_ms <= now_ms)
        dun_list_append(late, dun_list_pop(q));
}

void barrier_tick(struct hub *h)
{
    for (uint32_t g = 0; g < DUN_GROUPS_MAX && h->waiting > 0; g++) {
        bool fed = g >= h->options->group_count;
        barrier_expire(&h->barriers[g].covered, h->now_ms, fed);
        barrier_expire(&h->barriers[g].later, h->now_ms, fed);
    }
}

uint32_t barrier_count(const struct dun_list *q)
{
    uint32_t n = 0;
    DUN_LIST_EACH (w, q, const struct barrier_waiter, node)
        n++;
    return n;
}

void barrier_check(const struct hub *h)
{
    uint32_t waiting = barrier_count(&h->proven) + edge_waiting(h);
    for (uint32_t g = 0; g < DUN_GROUPS_MAX; g++)
        waiting += barrier_count(&h->barriers[g].covered) + barrier_count(&h->barriers[g].later);
    DUN_ASSERT(waiting == h->waiting);
}

void barrier_forget_in(struct dun_list *q, const struct session *s)
{
    DUN_LIST_EACH_SAFE (w, q, struct barrier_waiter, node) {
        if (w->s != s) continue;
        barrier_leave(w);
        if (w->forgotten != NULL) w->forgotten(w);
        dun_free(w);
    }
}

void barrier_forget(struct session *s)
{
    struct hub *h = s->hub;
    for (uint32_t g = 0; g < DUN_GROUPS_MAX && s->waiting > 0; g++) {
        barrier_forget_in(&h->barriers[g].covered, s);
        barrier_forget_in(&h->barriers[g].later, s);
    }
    if (s->waiting > 0) barrier_forget_in(&h->proven, s);
}
