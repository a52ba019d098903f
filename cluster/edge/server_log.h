/* cluster/edge/server_log.h: how a voter reads a channel's log for an edge, in a group, a tree or a feed. */
#ifndef DUN_CLUSTER_EDGE_SERVER_LOG_H
#define DUN_CLUSTER_EDGE_SERVER_LOG_H

#include "cluster/edge/host.h"

enum { EDGE_LOG_BATCH = 32 }; /* messages that a caller reads at a time */

struct edge_log {
    const struct edge_host *host;
    struct dun_slice name;
    uint32_t group;
    struct log_source *source; /* of a feed or a tree, whose seqs may skip; else NULL */
    bool fed;
    struct store_position pos;
};

/* A feed's channel may be in several logs; @epoch names the one that the reader expects. */
struct edge_log edge_log_of(const struct edge_host *host, uint32_t group, struct dun_slice name,
                            uint64_t epoch);
/* Both fill @out in ascending order, with a reference to each message, and return the count. */
uint32_t edge_log_after(const struct edge_log *l, uint64_t seq, struct store_msg **out,
                        uint32_t max);
uint32_t edge_log_until(const struct edge_log *l, uint64_t seq, struct store_msg **out,
                        uint32_t max);
uint64_t edge_log_floor(const struct edge_log *l); /* the seq before the oldest message */
uint64_t edge_log_flags(const struct edge_log *l); /* for a frame that has the floor */
struct edge_frame edge_frame_of(enum edge_frame_type type, const struct store_msg *m);

/* Only for a log with a `source`. */
struct log_query edge_log_query(const struct edge_log *l, uint64_t epoch);
enum log_verdict edge_log_locate(const struct edge_log *l, const struct log_query *q,
                                 struct log_span *span);

#endif
