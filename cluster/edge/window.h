/* cluster/edge/window.h: how many bytes one end of an edge's session may have in flight.
 * Why not cluster/flow.h: an edge's link may be narrow, or far, or both. A fixed minimum is either
 * seconds of queue on the first, or a trickle on the second. So this window follows the delay: it
 * grows until a packet's round trip is 1.5 times that of the empty link, and EDGE_QUEUE_MS more.
 * One packet at a time is timed, and its acknowledgement ends a round. */
#ifndef DUN_CLUSTER_EDGE_WINDOW_H
#define DUN_CLUSTER_EDGE_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

enum {
    EDGE_WINDOW_MIN = 32 << 10, /* a quarter of a second at 1 Mbit/s */
    EDGE_WINDOW_MAX = 8 << 20,
    EDGE_QUEUE_MS = 100,
    EDGE_ACK_BYTES = 4 << 10, /* the receiver acknowledges this much at once */
};

/* Zero-initialise to start. */
struct edge_window {
    uint64_t sent, taken; /* bytes sent; of these, acknowledged */
    uint64_t bytes;       /* the window, before the limits are applied */
    /* The value of `sent` after the packet that is being timed, or 0; and when that was sent. */
    uint64_t timed, timed_ms;
    uint64_t timed_flight; /* the bytes that were in flight then */
    /* The round trip of the empty link, and when a round last confirmed it. */
    uint64_t base_ms, confirmed_ms;
    uint32_t drain_rounds; /* rounds left in which the queue is emptied, to measure base_ms again */
    bool drained;          /* the queue has just been emptied, which is no reason to grow */
};

uint64_t edge_window_bytes(const struct edge_window *w);
void edge_window_sent(struct edge_window *w, uint64_t bytes, uint64_t now_ms);
/* The other end has received @taken bytes in all. */
void edge_window_took(struct edge_window *w, uint64_t taken, uint64_t now_ms);

#endif
