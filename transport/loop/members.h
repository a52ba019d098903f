/* transport/loop/members.h: the table of members that the core shares with the workers.
 * Why: a thousand members take 400 kB, and workers read the status for each query. So the core
 * builds a table only when gossip or the voters change, and nobody copies or changes it. */
#ifndef DUN_TRANSPORT_LOOP_MEMBERS_H
#define DUN_TRANSPORT_LOOP_MEMBERS_H

#include "cluster/node.h"
#include "transport/status/member.h"

#include <stdatomic.h>

struct loop_members {
    atomic_uint refs;
    uint64_t boot, changes; /* of the node and its gossip, when this was built */
    struct voter_names voters;
    struct hub_member_totals totals;
    uint32_t count;
    struct hub_member at[]; /* sorted by name */
};

/* Returns a new table, or NULL if @last (which may be NULL) is still true. */
struct loop_members *loop_members_update(const struct loop_members *last,
                                         const struct node_config *nc, const struct node *node,
                                         const struct voter_names *voters);
/* Any thread. Both take NULL. */
struct loop_members *loop_members_ref(struct loop_members *m);
void loop_members_unref(struct loop_members *m);

#endif
