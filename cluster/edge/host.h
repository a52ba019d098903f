/* cluster/edge/host.h: what both ends of a session need of their node; see cluster/node_edge.c. */
#ifndef DUN_CLUSTER_EDGE_HOST_H
#define DUN_CLUSTER_EDGE_HOST_H

#include "base/log.h"
#include "base/prng.h"
#include "cluster/change.h"
#include "cluster/edge/stream.h"

#define EDGE_COOKIE_NONE UINT64_MAX

/* The same for all parts, and owned by the node. */
struct edge_host {
    struct node *node;
    /* As in its node_config. */
    const char *name, *addr;
    struct store *store;
    uint32_t group_count;
    uint64_t cache_bytes;
    const struct edge_feeds *feeds;
    const struct dun_log *log;

    uint64_t origin; /* of this node's publishes */
    uint64_t now_ms;
    uint64_t paused_ms; /* the end of the last time in which the node did not run */
    struct dun_prng *prng;
};

struct edge_peer {
    char name[DUN_NAME_MAX + 1];
    char addr[DUN_ADDR_MAX + 1];
};

/* What a voter tells its edges with each heartbeat. */
struct edge_state {
    uint64_t clock_ms; /* the highest of the groups' */
    uint64_t era_ms;   /* as in node_status */
    bool keys_full;
    /* As in struct change_status. */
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

/* Has @ms passed since @since_ms, without a pause of ours that would explain it? */
static inline bool edge_host_waited(const struct edge_host *h, uint64_t since_ms, uint64_t ms)
{
    return h->now_ms - since_ms >= ms && h->now_ms - h->paused_ms >= 2 * (uint64_t)EDGE_BEAT_MS;
}

void edge_host_send(struct edge_host *h, const struct edge_peer *to, const struct edge_header *head,
                    struct dun_slice frames);
void edge_host_hang_up(struct edge_host *h, const struct edge_peer *p);
void edge_host_cast(struct edge_host *h, const char *from, enum edge_hop hop,
                    struct dun_slice bytes);

/* ---- for an edge ---- */

struct edge_candidate {
    struct edge_peer peer;
    bool suspect;      /* or not ready */
    bool feeds_behind; /* it could not serve the feeds that this edge needs from it */
};
/* The peers that say that they serve edges; at most @max. */
uint32_t edge_host_voters(struct edge_host *h, struct edge_candidate *out, uint32_t max);
void edge_host_commit(struct edge_host *h, uint32_t group, uint64_t op, struct store_msg *m);
void edge_host_resync(struct edge_host *h, uint32_t group);
/* To an OPEN; the channel is at this position. */
void edge_host_reply(struct edge_host *h, uint64_t cookie, uint64_t epoch, uint64_t seq);
void edge_host_page(struct edge_host *h, const struct edge_page *page); /* borrowed */
/* A RESULT, REFUSE or VIEW for our publishes. */
void edge_host_outcome(struct edge_host *h, const struct edge_frame *f);
void edge_host_verdict(struct edge_host *h, const struct edge_frame *f);

/* ---- for a voter ---- */

/* Passes an edge's publish on to the primary. Errors: as those of a REFUSE. */
dun_err edge_host_forward(struct edge_host *h, const struct store_op *op,
                          const struct edge_frame *f) DUN_MUST_USE;
uint64_t edge_host_next_request(const struct edge_host *h, uint32_t group); /* of our own */
bool edge_host_barrier(struct edge_host *h, uint32_t group); /* submits one; false: not now */
void edge_host_change(struct edge_host *h, const struct change *c, struct change_verdict *out);
uint64_t edge_host_applied(const struct edge_host *h, uint32_t group); /* its last op */
uint64_t edge_host_clock(const struct edge_host *h, uint32_t group);   /* 0: it has none yet */

#endif
