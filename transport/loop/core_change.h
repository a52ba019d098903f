/* transport/loop/core_change.h: gives the node an operator's change of voters, and logs changes.
 * Threads: that of the core at the time. */
#ifndef DUN_TRANSPORT_LOOP_CORE_CHANGE_H
#define DUN_TRANSPORT_LOOP_CORE_CHANGE_H

#include "cluster/node.h"
#include "transport/status/voters.h"

/* Fills in the result of @c. The caller flushes the node.
 * Errors: DUN_E_MORE, as NODE_EV_CHANGE. */
dun_err core_change_step(struct node *node, const struct dun_log *log, struct hub_change *c);

struct core_change_log {
    struct voter_names names; /* in the last line */
    struct dun_log_throttle file, two_clusters, other_cluster;
};

/* Logs a new list of voters, and now and then what an operator has to correct. */
void core_change_log(struct core_change_log *last, const struct node_config *nc,
                     const struct node_status *status);

#endif
