/* transport/source/cache.h: the source for logs that an edge has from its voter (cluster/edge/edge.h).
 * The cache holds only the channels that are open, and may lack their older messages.
 * (1) A message that the cache lacks is fetched from the voter. Only the voter's page makes it a gap.
 * (2) A sync is a read barrier, as at a voter. It vouches only for channels that were open before. */
#ifndef DUN_TRANSPORT_SOURCE_CACHE_H
#define DUN_TRANSPORT_SOURCE_CACHE_H

#include "cluster/edge/edge.h"
#include "transport/source/replicated.h"

/* How long a reader waits for a page. The node gives up sooner, unless it has started again. */
enum { EDGE_WAIT_MS = EDGE_READ_MS + 1000 };

struct cache_source {
    struct log_source log;
    struct replicated_source *replicated; /* has the store, and sends the barriers */
    /* The source that knows which channels a feed has; NULL in the cache of replicated channels. */
    const struct log_source *feed;
    /* Hands a request to the node. It may refuse only an EDGE_READ. Its context is the host's. */
    dun_err (*request)(void *ctx, const struct edge_request *r);
    uint64_t turn; /* edge_status.turn, which the owner keeps up to date */
};

void cache_source_init(struct cache_source *c, struct replicated_source *replicated,
                       const struct log_source *feed,
                       dun_err (*request)(void *ctx, const struct edge_request *r));

/* The node replies to an open in the same way as to a publish, so its cookie has CACHE_OPEN_MARK
 * set. The id of an open has the worker in its upper byte, and a number of CACHE_ID_BITS, which the
 * cookie holds shifted by CACHE_ID_SHIFT. */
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
