/* transport/loop/core_edge.h: the way between the workers and a node that is an edge.
 * Why: the node counts the users of each open channel (cluster/edge/edge.h), and these are spread
 * over the workers and the peer's own threads.
 * (1) The node gets each OPEN and CLOSE in the order in which its worker sent them, but no CLOSE
 *     for an OPEN that it has refused.
 * (2) The workers learn of a new turn before they learn that the peer serves. The node gets OPENED
 *     when all of them have sent their OPENs.
 * Threads: that of the core at the time, unless a function says otherwise. */
#ifndef DUN_TRANSPORT_LOOP_CORE_EDGE_H
#define DUN_TRANSPORT_LOOP_CORE_EDGE_H

#include "base/list.h"
#include "base/map.h"
#include "cluster/node.h"
#include "transport/hub/log/budget.h"

#include <pthread.h>

struct loop;
struct loop_edge;

struct core_edge {
    uint64_t turn;
    uint32_t workers_opened;
    struct dun_map refused; /* cookies of OPENs, until their CLOSE */
    struct dun_list own;    /* channels that the peer reads for itself, the oldest first */
    uint32_t own_count;
    bool reads_feeds;     /* hub_feeds.begin_reading was called */
    struct budget budget; /* any thread */
    pthread_mutex_t budget_lock;
};

void core_edge_init(struct core_edge *e, const struct dun_log *log);
/* Any thread. Errors: as hub_ops.edge. */
dun_err loop_edge_request(struct loop *l, const struct edge_request *r) DUN_MUST_USE;
/* Any thread. Keeps an internal channel open whenever this peer is an edge. Call it again each time
 * that the cache lacks the channel. */
void loop_keep_open(struct loop *l, struct dun_slice channel);

dun_err core_edge_step(struct node *node, const struct edge_request *r) DUN_MUST_USE;
void core_edge_take(struct loop *l, struct node *node, const struct loop_edge *item);
/* Tells the workers what has changed in @n. */
void core_edge_look(struct loop *l, const struct node_status *n);
void core_edge_deinit(struct core_edge *e);

#endif
