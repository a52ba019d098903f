/* transport/hub/conn/flow.c: see the header. */
#include "transport/hub/conn/flow.h"

enum {
    GROWTH_MAX = 4, /* a link may pass a short burst much faster than it passes more */
    WINDOW_MAX = 64 << 20,
    LINGER_MS = 2000 /* further subscribes of the same reconnect share the first window */
};

static uint64_t unconfirmed(const struct flow *f)
{
    return f->sent - f->confirmed;
}

size_t flow_reply_room(const struct session *s)
{
    const struct flow *f = s->extra->flow;
    uint64_t max = s->hub->first_window, used = f == NULL ? 0 : unconfirmed(f);
    if (max == 0) return SIZE_MAX;
    return used < max ? (size_t)(max - used) : 0;
}

static uint64_t unprobed(const struct flow *f)
{
    return f->sent - (f->probe_count == 0 ? f->confirmed : f->probes[f->probe_count - 1].sent);
}

static void send_probe(struct flow *f)
{
    struct session *s = f->owner;
    if (f->probe_count == FLOW_PROBES_MAX) return;
    f->unlimited = !s->proto->probe(s);
    if (f->unlimited) return;
    f->active_ms = s->hub->now_ms;
    f->probes[f->probe_count++] = (struct flow_probe){
        .sent_ms = s->hub->now_ms, .sent = f->sent, .ping = ++f->pings, .ahead = unconfirmed(f)};
}

void flow_begin(struct session *s, size_t bytes)
{
    struct hub *h = s->hub;
    if (h->first_window == 0 || s->proto->probe == NULL) return;
    struct flow *f = s->extra->flow;
    if (f == NULL) {
        f = session_extra(s)->flow = dun_calloc(1, sizeof *f);
        f->owner = s;
        f->window = h->first_window;
        dun_list_append(&h->flows, &f->in_hub);
    }
    /* Otherwise a client that keeps subscribing would use up the room of its replies. A quiet
     * client has yet to get the reply to its connect, which no probe may precede. */
    if (!f->unlimited && !s->quiet && unprobed(f) >= h->first_window / 2) send_probe(f);
    f->sent += bytes;
    f->active_ms = h->now_ms;
}

void flow_end(struct session *s)
{
    if (s->extra->flow == NULL) return;
    dun_list_remove(&s->extra->flow->in_hub);
    dun_free(s->extra->flow);
    session_extra(s)->flow = NULL;
}

bool flow_admits(const struct session *s, const struct store_msg *m)
{
    struct flow *f = s->extra->flow;
    if (f == NULL || f->unlimited || unconfirmed(f) + flow_bytes_of(m) <= f->window) return true;
    if (f->round_trip_ms != 0 && unconfirmed(f) == 0) return true;
    if (f->probe_count == 0 || unprobed(f) > 0) send_probe(f);
    f->full = !f->unlimited;
    return !f->full;
}

void flow_sent(struct session *s, size_t bytes)
{
    struct flow *f = s->extra->flow;
    if (f == NULL || f->unlimited) return;
    f->sent += bytes;
    f->active_ms = s->hub->now_ms;
    /* One half of the window is confirmed while the other keeps the link busy. */
    if (f->round_trip_ms != 0 && unprobed(f) >= f->window / 2) send_probe(f);
}

bool flow_holds(const struct session *s)
{
    const struct flow *f = s->extra->flow;
    return f != NULL && !f->unlimited && f->full;
}

static void resize_window(struct flow *f, uint64_t arrived, uint64_t took_ms)
{
    uint64_t target_ms = f->round_trip_ms + FLOW_QUEUE_MS, min = f->owner->hub->first_window;
    uint64_t window = arrived * target_ms / took_ms;
    if (window > GROWTH_MAX * arrived) window = GROWTH_MAX * arrived;
    if (took_ms <= target_ms && window < f->window) return; /* it was not all in use */
    f->window = window < min ? min : window > WINDOW_MAX ? WINDOW_MAX : window;
}

static void release(struct flow *f)
{
    if (f->full) hub_lag(f->owner);
    f->full = false;
    f->active_ms = f->owner->hub->now_ms;
}

void flow_pinged(struct session *s)
{
    if (s->extra->flow != NULL) s->extra->flow->pings++;
}

void flow_confirm(struct session *s)
{
    struct flow *f = s->extra->flow;
    if (f == NULL || f->pongs == f->pings) return;
    f->pongs++;
    if (f->probe_count == 0 || f->probes[0].ping != f->pongs) return;
    struct flow_probe probe = f->probes[0];
    uint64_t took_ms = s->hub->now_ms - probe.sent_ms + 1;
    bool first = f->round_trip_ms == 0;
    memmove(f->probes, f->probes + 1, --f->probe_count * sizeof probe);
    f->confirmed = probe.sent;
    if (first || took_ms < f->round_trip_ms) f->round_trip_ms = took_ms;
    /* The bytes inside replies were counted before compression, so they show no rate. */
    if (!first) resize_window(f, probe.ahead, took_ms);
    release(f);
}

static uint64_t patience_ms(const struct flow *f)
{
    return FLOW_PATIENCE_MS +
           (f->round_trip_ms == 0 ? 0 : unconfirmed(f) * 1000 / SESSION_RATE_MIN);
}

bool flow_tick(struct flow *f)
{
    uint64_t idle_ms = f->owner->hub->now_ms - f->active_ms;
    if (!f->full || idle_ms <= patience_ms(f)) return idle_ms > LINGER_MS;
    f->unlimited = true;
    release(f);
    return false;
}
