/* cluster/edge/edge.h: what the users of a node ask of it when it is an edge, and what they get.
 * An edge holds only the channels that are open, in a cache (store/cache.h) that the store's readers
 * see in place of the groups. It reports commits, replies, casts and resync as a voter does.
 * (1) In one epoch, the cache of a channel is an unbroken piece of the committed log.
 * (2) What the cache lacks is a miss. Only a page can say that a message is gone.
 * (3) Before the reply to a submit, its channel has all that was committed before it. The same
 *     holds for a read of a current log, and with a read barrier, for all channels of the group. */
#ifndef DUN_CLUSTER_EDGE_EDGE_H
#define DUN_CLUSTER_EDGE_EDGE_H

#include "store/source.h"

enum {
    EDGE_PAGE_BYTES_MAX = 2 << 20,
    EDGE_PAGE_COUNT_MAX = 16384,
    EDGE_CAST_MAX = DUN_PACKET_SOFT_MAX + 512,
    /* A read fails after this long in which no page has made progress. That outlasts the move from
     * a silent voter. */
    EDGE_READ_MS = 4000,
};

/* The upper byte of the cookie with which a voter fetches from a feed for an edge. */
enum { EDGE_FETCH_OWNER = 0xff };

enum edge_request_type {
    /* One more user of the channel. A node_reply with the cookie follows when the cache has the
     * channel's position. From then on its messages are commits. Error: DUN_E_FULL. */
    EDGE_OPEN,
    EDGE_CLOSE,  /* that user has gone; if its cookie has had no reply, it gets none */
    EDGE_OPENED, /* all channels that were in use when the turn began have been opened */
    /* One page with the cookie follows. The channel need not be open. If it is, the page ends no
     * later than the cache, and joins it if it reaches there.
     * Errors: DUN_E_UNREADY, DUN_E_OVERLOADED. */
    EDGE_READ,
    EDGE_FED,     /* at a voter: a feed has new messages, or with none, its logs have changed */
    EDGE_REFILLED /* at a voter: the response to a fetch from node_config.feeds */
};

struct edge_request {
    enum edge_request_type type;
    /* Of OPEN, CLOSE and OPENED: edge_status.turn. With another one they have no effect, and an OPEN
     * is answered at once. */
    uint64_t turn;
    uint64_t cookie; /* NODE_COOKIE_NONE: an OPEN that wants no reply */
    struct dun_slice channel;
    struct log_range range;
    struct store_msg *const *msgs; /* the messages of EDGE_FED; borrowed */
    uint32_t count;
    const struct log_page *page; /* the response in EDGE_REFILLED; borrowed */
};

/* How a cast has come. */
enum edge_hop { EDGE_HOP_NONE, EDGE_HOP_FROM_EDGE, EDGE_HOP_FROM_VOTER };

struct edge_attached {
    const char *name; /* valid until the next step */
    bool resuming;    /* it has just come, and is still opening its channels */
};

struct edge_status {
    /* Not 0: the node must be told of the channels in use. Each time that it becomes an edge, this
     * is a new number, and no channel is open. */
    uint64_t turn;
    bool cached;                  /* the store's readers see the cache: this peer is an edge */
    char voter[DUN_NAME_MAX + 1]; /* that serves it; "": none */
    uint64_t behind_ms;           /* it has all that its voter had so long ago */
    uint64_t trip_ms;             /* the last round trip to a voter */
    uint64_t channels, cache_bytes;
    /* What the open channels cost at the voter, and what the voter allows at present. */
    uint64_t channel_bytes, channel_bytes_max;
    uint64_t channels_lagging; /* channels whose messages wait at the voter for over 10 s */
    uint64_t moves, reads;     /* sessions begun after the first; pages asked of a voter */
    /* As a voter: */
    uint32_t edges;
    uint64_t cursors, cursor_bytes;
    uint64_t recent_bytes; /* of the messages that it keeps for edges only */
    uint64_t casts_dropped;
    uint64_t work; /* in both roles: the cursors, messages and frames visited so far */
};

#endif
