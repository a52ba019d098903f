/* cluster/edge/window.c: see the header. */
#include "cluster/edge/window.h"

#include "base/assert.h"

enum {
    BASE_MS_MAX = 1000,
    BASE_BYTES_PER_MS = 64, /* what even half a Mbit/s holds in flight */
    /* A longer round trip may be our own queue, or a new route. If it lasts for CONFIRM_MS and
     * CONFIRM_TRIPS, the window drops to a third for DRAIN_ROUNDS, which tells them apart. */
    CONFIRM_MS = 3000,
    CONFIRM_TRIPS = 8,
    DRAIN_ROUNDS = 2,
    DRAIN_SHARE = 3,
};

_Static_assert(EDGE_WINDOW_MIN / DRAIN_SHARE > 2 * EDGE_ACK_BYTES, "a full window is acknowledged");

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

uint64_t edge_window_bytes(const struct edge_window *w)
{
    uint64_t bytes = EDGE_WINDOW_MIN + w->base_ms * BASE_BYTES_PER_MS;
    if (bytes < w->bytes) bytes = least(w->bytes, EDGE_WINDOW_MAX);
    return w->drain_rounds != 0 ? bytes / DRAIN_SHARE : bytes;
}

void edge_window_sent(struct edge_window *w, uint64_t bytes, uint64_t now_ms)
{
    bool behind_queue = w->drain_rounds != 0 && w->sent - w->taken >= edge_window_bytes(w);
    w->sent += bytes;
    if (bytes == 0 || w->timed != 0 || behind_queue) return;
    w->timed = w->sent;
    w->timed_ms = now_ms;
    w->timed_flight = w->sent - w->taken;
}

static void end_round(struct edge_window *w, uint64_t in_flight, uint64_t now_ms)
{
    DUN_ASSERT(now_ms >= w->timed_ms);
    uint64_t trip_ms = now_ms - w->timed_ms;
    w->timed = 0;
    if (w->confirmed_ms == 0 || w->drain_rounds == DRAIN_ROUNDS || trip_ms < w->base_ms)
        w->base_ms = least(trip_ms, BASE_MS_MAX);
    bool queued = trip_ms > w->base_ms + w->base_ms / 8 + EDGE_QUEUE_MS / 2;
    if (w->confirmed_ms == 0 || w->drain_rounds != 0 || !queued) w->confirmed_ms = now_ms;
    if (w->drain_rounds != 0 || w->drained) {
        w->drained = w->drain_rounds != 0 && --w->drain_rounds == 0;
        return;
    }
    /* The queue that the packet met was that of the round before. Ignoring this would oscillate. */
    if (queued) in_flight = (in_flight + w->timed_flight) / 2;
    /* The window grows from what was in use, so an idle link does not keep a large one. */
    uint64_t target_ms = w->base_ms * 3 / 2 + EDGE_QUEUE_MS;
    w->bytes = least(in_flight * target_ms / (trip_ms + 1), 2 * edge_window_bytes(w));
    if (now_ms - w->confirmed_ms >= CONFIRM_MS + CONFIRM_TRIPS * w->base_ms)
        w->drain_rounds = DRAIN_ROUNDS;
}

void edge_window_took(struct edge_window *w, uint64_t taken, uint64_t now_ms)
{
    DUN_ASSERT(w->taken <= w->sent);
    if (taken <= w->taken || taken > w->sent) return;
    if (w->timed != 0 && taken >= w->timed) end_round(w, w->sent - w->taken, now_ms);
    w->taken = taken;
}
