/* cluster/flow.h: flow control: how many bytes may be in flight to one peer.
 * Why: a link delivers in order, so a heartbeat waits for everything written before it. Therefore
 * bulk data (operations, forwarded publishes) is written only when flow_room() allows it. Until
 * then it waits with the caller, where heartbeats can overtake it. Small messages always go out.
 * How: each packet carries the number of bytes that its sender has written to the recipient, and
 * echoes the newest such number from the recipient. So every queue on the path is included.
 * (1) What is in flight is at most FLOW_MIN, or what the peer receives in 2 * FLOW_SPAN_MS if that
 *     is more. So packets wait for little longer than that, however slow the link or the peer.
 * (2) Lost bytes count as received as soon as a later packet has arrived. */
#ifndef DUN_CLUSTER_FLOW_H
#define DUN_CLUSTER_FLOW_H

#include <stdbool.h>
#include <stdint.h>

enum {
    FLOW_MIN = 256 << 10, /* a few of the largest packets: 0.2 s at 10 Mbit/s */
    FLOW_MAX = 8 << 20,
    FLOW_SPAN_MS = 100,
};

/* Zero-initialise to start. While the peer runs, `sent` must never go down. */
struct flow {
    uint64_t sent, taken; /* bytes written to the peer; of these, received by it */
    uint64_t received,
        reported; /* bytes the peer wrote to us, as it says; the last number echoed */
    uint64_t span_ms, span_taken; /* start of the current measurement, and @taken at that time */
    uint64_t past;                /* bytes received per FLOW_SPAN_MS in the last measurement */
};

bool flow_room(const struct flow *f, uint64_t unsent); /* may we write more, after @unsent? */
/* The same for snapshots, which leave a quarter of the room to publishes. */
bool flow_spare_room(const struct flow *f, uint64_t unsent);
void flow_took(struct flow *f, uint64_t now_ms, uint64_t sum); /* the peer has received @sum */
void flow_lost(struct flow *f); /* the connection broke: nothing is in flight */
/* Must we send a packet now, just to acknowledge what we have received? */
bool flow_owes(const struct flow *f);

#endif
