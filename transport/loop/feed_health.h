/* transport/loop/feed_health.h: whether this peer should serve the channels of its feeds.
 * Why: every peer reads its sources by itself, so they work and fail apart from the cluster.
 * (1) A peer without a majority goes on serving them, until it can read less of them than it could
 *     with one. That includes a log that was replaced: its new epoch needs a majority. An edge
 *     that takes the feeds from its voter judges by that voter's report.
 * (2) A peer is starved if a ready peer has reported for FEED_STARVED_LOOKS that it reads more and
 *     fails less. Peers with the same problem are as good as each other, and all stay.
 *     A source that may just have been replaced does not count: the other peer may be late to
 *     notice that.
 * (3) A peer has caught up if it has read the history of its sources, and no peer is better as in
 *     (2). An edge that takes the feeds from its voter prefers a voter that has caught up. */
#ifndef DUN_TRANSPORT_LOOP_FEED_HEALTH_H
#define DUN_TRANSPORT_LOOP_FEED_HEALTH_H

#include "transport/hub/hub.h"

#include <stdatomic.h>

enum { FEED_STARVED_LOOKS = 3 };

/* Zero-initialise to start. */
struct feed_health {
    atomic_bool works, starved, caught_up; /* (1) to (3); any thread may read them */
    uint32_t failing;                      /* when the peer was last ready */
    uint32_t worse_looks;                  /* in a row */
};

/* Call it once a second, from one thread. @h has feeds; @st is its peer's status. */
void feed_health_look(struct feed_health *f, const struct hub *h, const struct hub_status *st,
                      const struct dun_log *log);

#endif
