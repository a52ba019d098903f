/* transport/source/feed.h: the source for logs that this peer reads from a feed, such as Kafka.
 * A feed has no read barrier. But its peers agree on an epoch within BARRIER_MS. So a sync succeeds
 * after that time, if the feed has confirmed this peer's epoch. It succeeds sooner if this peer reaches
 * the reader's position. */
#ifndef DUN_TRANSPORT_SOURCE_FEED_H
#define DUN_TRANSPORT_SOURCE_FEED_H

#include "transport/source/feeds.h"

struct feed_source {
    struct log_source log;
    const struct hub_feeds *feeds;
    struct dun_list waiters; /* the readers that wait for a sync, the oldest first */
    uint64_t polled_ms;      /* when their positions were last compared with the feed */
};

void feed_source_init(struct feed_source *f, struct log_host *host, const struct hub_feeds *feeds);
/* Ends the syncs whose position has been reached. Returns true while readers wait. */
bool feed_source_poll(struct feed_source *f, uint64_t now_ms);
void feed_source_tick(struct feed_source *f, uint64_t now_ms); /* ends those whose time is over */

#endif
