/* transport/source/cache.h: the source for logs that an edge gets from its voter
 * (cluster/edge/edge.h).
 * The cache holds only the channels that are open, and may lack their older messages.
 * (1) A message that the cache lacks is fetched from the voter. It counts as lost only if the
 *     voter's response says so.
 * (2) A sync asks the voter about one channel, so it does not wait for others that lag. For a feed,
 *     it is a read barrier, which covers the channels that were open before it was sent. */
#ifndef DUN_TRANSPORT_SOURCE_CACHE_H
#define DUN_TRANSPORT_SOURCE_CACHE_H

#include "cluster/edge/edge.h"
#include "transport/source/replicated.h"

struct cache_source {
    struct log_source log;
    struct replicated_source *replicated; /* sends the barriers */
    /* Knows which of the feeds' channels exist. NULL if this cache is for replicated channels. */
    const struct log_source *feed;
    /* Hands a request to the node. Only an EDGE_READ may be refused. @ctx is log_host.ctx. */
    dun_err (*request)(void *ctx, const struct edge_request *r);
    /* The hub's copy of edge_status.turn, a random value that identifies the current period in
     * which the cache is in use. It is 0 while the cache is not in use. */
    uint64_t turn;
};

void cache_source_init(struct cache_source *c, struct replicated_source *replicated,
                       const struct log_source *feed,
                       dun_err (*request)(void *ctx, const struct edge_request *r));

/* The node replies to an EDGE_OPEN request in the same way as to a publish. To distinguish the two,
 * the cookie of an EDGE_OPEN has CACHE_OPEN_MARK set. That cookie is made from the id passed to
 * open(), which has the worker's index in its top byte and a counter in its lowest CACHE_ID_BITS.
 * The cookie keeps the top byte, and has the counter shifted left by CACHE_ID_SHIFT. */
enum { CACHE_OPEN_MARK = 1 << 16, CACHE_ID_SHIFT = 17, CACHE_ID_BITS = 56 - CACHE_ID_SHIFT };

static inline bool cache_is_open_reply(uint64_t cookie)
{
    return (cookie & CACHE_OPEN_MARK) != 0;
}

static inline uint64_t cache_open_id(uint64_t cookie)
{
    return cookie >> 56 << 56 | cookie << 8 >> (8 + CACHE_ID_SHIFT);
}

#endif
