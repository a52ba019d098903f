/* transport/presence/window.c: see the header. */
#include "transport/presence/window.h"

#include "transport/hub/options.h"
#include "transport/presence/state.h"

#include <stdio.h>

enum {
    PROBES = 8,               /* in one window */
    BYTES_MIN = 16 << 10,     /* of a window, and its first size */
    PEER_BYTES_MAX = 8 << 20, /* the windows of all workers: half of the queue before a link */
    BYTES_MAX = 1 << 20,      /* of a window, unless the workers' share is less */
    SLACK_MS = 100,           /* for peers that are busy */
    SPAN_MS_MAX = 1000        /* longer than any round trip */
};

/* The fields of BUS_PROBE and BUS_ECHO: the window as it was when the probe left. */
struct probe {
    uint64_t id, sent, arrived, at_ms;
};

static void send_probe(struct hub *h, const char *to, enum bus_type type, struct probe p)
{
    struct dun_buf b = {0};
    bus_begin(&b, type);
    mp_write_uint(&b, p.id);
    mp_write_uint(&b, p.sent);
    mp_write_uint(&b, p.arrived);
    mp_write_uint(&b, p.at_ms);
    bus_cast(h, to, &b);
    dun_buf_deinit(&b);
}

static bool read_probe(struct mp_reader *r, struct probe *p)
{
    p->id = mp_read_uint(r);
    p->sent = mp_read_uint(r);
    p->arrived = mp_read_uint(r);
    p->at_ms = mp_read_uint(r);
    return mp_at_end(r) && p->arrived <= p->sent;
}

static void resize_window(const struct hub *h, struct window *w, uint64_t size)
{
    uint64_t most = PEER_BYTES_MAX / h->options->worker_count;
    if (size > most) size = most;
    if (size > BYTES_MAX) size = BYTES_MAX;
    w->size = size < BYTES_MIN ? BYTES_MIN : size;
}

void window_open(struct hub *h, struct window *w, const char *peer)
{
    *w = (struct window){.span_ms = SPAN_MS_MAX};
    (void)snprintf(w->peer, sizeof w->peer, "%s", peer);
    resize_window(h, w, 0);
    dun_map_insert(&presence_of(h)->windows, &w->node, dun_prng_next(&h->prng));
}

void window_close(struct hub *h, struct window *w)
{
    dun_map_remove(&presence_of(h)->windows, &w->node);
}

bool window_has_room(const struct window *w)
{
    return w->sent - w->arrived < w->size;
}

void window_probe(struct hub *h, struct window *w)
{
    w->probed = w->sent;
    send_probe(h, w->peer, BUS_PROBE, (struct probe){w->node.hash, w->sent, w->arrived, h->now_ms});
}

void window_add(struct hub *h, struct window *w, size_t bytes)
{
    if (w->sent == w->arrived) w->progress_ms = h->now_ms;
    w->sent += bytes;
    if (w->sent - w->probed >= w->size / PROBES) window_probe(h, w);
}

uint64_t window_stalled_ms(const struct hub *h, const struct window *w)
{
    return w->sent == w->arrived ? 0 : h->now_ms - w->progress_ms;
}

void window_tick(struct hub *h)
{
    DUN_MAP_EACH (w, &presence_of(h)->windows, struct window, node)
        if (w->sent != w->arrived) window_probe(h, w);
}

void window_on_probe(struct hub *h, const char *from_name, struct mp_reader *r)
{
    struct probe p;
    if (h->worker == 0 && read_probe(r, &p)) send_probe(h, from_name, BUS_ECHO, p);
}

void window_on_echo(struct hub *h, const char *from_name, struct mp_reader *r)
{
    struct probe p;
    (void)from_name;
    if (!read_probe(r, &p) || p.at_ms > h->now_ms) return;
    struct window *w = DUN_ITEM(dun_map_get(&presence_of(h)->windows, p.id), struct window, node);
    if (w == NULL || p.sent <= w->arrived || p.sent > w->probed) return;
    uint64_t trip_ms = h->now_ms - p.at_ms + 1;
    if (2 * trip_ms + SLACK_MS < w->span_ms) w->span_ms = 2 * trip_ms + SLACK_MS;
    uint64_t measured = (p.sent - p.arrived) * w->span_ms / trip_ms;
    /* A slow link may let a first burst through, so a window at most doubles in a round trip. */
    uint64_t grown = w->size + (p.sent - w->arrived);
    resize_window(h, w, measured < grown ? measured : grown);
    w->arrived = p.sent;
    w->progress_ms = h->now_ms;
}
