/* cluster/edge/host.h: what both ends of an edge's session need from the node that they run in,
 * their host. cluster/node_edge.c implements it. */
#ifndef DUN_CLUSTER_EDGE_HOST_H
#define DUN_CLUSTER_EDGE_HOST_H

#include "base/log.h"
#include "base/prng.h"
#include "cluster/change.h"
#include "cluster/edge/stream.h"

#define EDGE_COOKIE_NONE UINT64_MAX

/* Each kind of backlog gets about this much of edge_host.work in one step of the node. */
enum { EDGE_STEP_WORK = 2048 };

struct edge_host_ops;

/* The node owns this struct. Its edge client and its edge server share it. */
struct edge_host {
    const struct edge_host_ops *ops;
    /* The fields from `name` to `log` come from the node_config; `addr` is its replication_addr. */
    const char *name, *addr;
    struct store *store;
    uint32_t group_count;
    uint64_t cache_bytes;
    struct log_source *feeds;
    struct log_source *trees; /* the edge server sets it */
    const struct dun_log *log;

    uint64_t origin; /* the random id that marks this node's publishes */
    uint64_t now_ms, wall_ms;
    uint64_t paused_ms;        /* when this process last resumed after a pause */
    uint64_t starved_until_ms; /* see node_event.starved */
    struct dun_prng *prng;
    uint64_t work; /* counts the cursors, messages and frames that both ends visit */
};

struct edge_peer {
    char name[DUN_NAME_MAX + 1];
    char addr[DUN_ADDR_MAX + 1];
};

/* What a voter reports to its edges with each heartbeat. */
struct edge_state {
    uint64_t era_ms;            /* when the present era began, in ms since 1970 */
    bool keys_full, state_full; /* see store_keys_full() and store_state_full() */
    /* `heard` counts the voters that the sender is in contact with. struct change_status explains
     * `changing`, `groups_done`, `spare` and `names`. */
    bool changing;
    uint32_t groups_done, heard;
    int32_t spare;
    struct voter_names names;
    uint8_t lagging[DUN_GROUPS_MAX / 8];
};

static inline bool edge_host_is_self(const struct edge_host *h, const struct edge_peer *p)
{
    return strcmp(p->name, h->name) == 0;
}

static inline bool edge_host_is_starved(const struct edge_host *h)
{
    return h->now_ms < h->starved_until_ms;
}

/* Returns true if @ms have passed since @since_ms. Returns false for two heartbeats after a pause
 * of this process, because the pause may be the reason for the delay. */
static inline bool edge_host_passed(const struct edge_host *h, uint64_t since_ms, uint64_t ms)
{
    return h->now_ms - since_ms >= ms && h->now_ms - h->paused_ms >= 2 * (uint64_t)EDGE_BEAT_MS;
}

/* The same for giving up on the other side. A starved process waits longer before it does that. */
static inline bool edge_host_waited(const struct edge_host *h, uint64_t since_ms, uint64_t ms)
{
    enum { STARVED_PATIENCE = 4 };
    return edge_host_passed(h, since_ms, edge_host_is_starved(h) ? STARVED_PATIENCE * ms : ms);
}

struct edge_candidate {
    struct edge_peer peer;
    uint64_t trip_ms;  /* the round trip that the gossip has measured; 0 if unknown */
    bool suspect;      /* SWIM suspects this voter, or it is not ready */
    bool holds_less;   /* the voter retains less history than the others */
    bool feeds_behind; /* the voter lags in the Kafka feeds that this edge reads from it */
};

struct edge_host_ops {
    void (*send)(struct edge_host *h, const struct edge_peer *to, const struct edge_header *head,
                 struct dun_slice frames);
    void (*hang_up)(struct edge_host *h, const struct edge_peer *p);
    /* A bus message has arrived. */
    void (*cast)(struct edge_host *h, const char *from, enum edge_hop hop, struct dun_slice bytes);

    /* ---- for an edge ---- */
    /* Lists at most @max peers that serve edges, and returns their number. */
    uint32_t (*voters)(struct edge_host *h, struct edge_candidate *out, uint32_t max);
    /* The cache has a new message, @m. The host takes over the caller's reference to it. */
    void (*commit)(struct edge_host *h, uint32_t group, uint64_t op, struct store_msg *m);
    /* The cache of @channel has just jumped, so its subscribers must check their cursors. */
    void (*resync)(struct edge_host *h, uint32_t group, struct dun_slice channel);
    /* The open @channel may have missed messages with skip_history. Its subscribers are told. */
    void (*missed)(struct edge_host *h, uint32_t group, struct dun_slice channel);
    /* Completes a worker's EDGE_OPEN request with the channel's position. */
    void (*reply)(struct edge_host *h, uint64_t cookie, uint64_t epoch, uint64_t seq);
    /* Completes a worker's EDGE_READ request. @page is borrowed. */
    void (*page)(struct edge_host *h, const struct log_page *page);
    /* The voter has sent a RESULT, REFUSE or VIEW frame about this edge's publishes. */
    void (*outcome)(struct edge_host *h, const struct edge_frame *f);
    /* This edge passed on an operator's request (struct change), and the voter has responded. */
    void (*verdict)(struct edge_host *h, const struct edge_frame *f);

    /* ---- for a voter ---- */
    /* Forwards an edge's publish to the primary. On an error, the caller sends the edge REFUSE. */
    dun_err (*forward)(struct edge_host *h, const struct store_op *op, const struct edge_frame *f);
    /* Returns the request number that this peer's next publish to @group will have. */
    uint64_t (*next_request)(const struct edge_host *h, uint32_t group);
    /* Submits a read barrier to @group, with these requests for holds (store/retention/holds.h).
     * Returns false if the node refuses it now. */
    bool (*barrier)(struct edge_host *h, uint32_t group, struct dun_slice holds);
    /* Handles an operator's request to change the voters or upgrade, which an edge passed on. */
    void (*change)(struct edge_host *h, const struct change *c, struct change_verdict *out);
    /* Returns the number of the last operation that @group has applied. */
    uint64_t (*applied)(const struct edge_host *h, uint32_t group);
    /* Returns the clock of @group, or 0 if the group has no clock yet. */
    uint64_t (*clock)(const struct edge_host *h, uint32_t group);
    uint64_t (*time)(const struct edge_host *h); /* the time of day by the voters' wall clocks */
};

#endif
