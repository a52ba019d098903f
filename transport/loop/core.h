/* transport/loop/core.h: the core, which owns the node and writes the store, and what others ask of
 * it.
 * Threads: unless a function says otherwise, the one that runs struct loop. */
#ifndef DUN_TRANSPORT_LOOP_CORE_H
#define DUN_TRANSPORT_LOOP_CORE_H

#include "transport/loop/inbox.h"
#include "transport/loop/loop.h"

struct core;

struct core *core_create(struct loop *l);
dun_err core_start(struct core *c, const struct node_config *node, uint64_t boot, char *why,
                   size_t why_size) DUN_MUST_USE;
/* The core's own thread: a packet of the replication plane. */
void core_packet(struct core *c, const char *from_name, uint64_t from_boot, struct dun_slice bytes);
/* Any thread. If the core is idle, takes the items, all CORE_SUBMIT, and does their work at once.
 * false: nothing done, use the inbox. */
bool core_submits(struct core *c, struct inbox_item *items, uint32_t count);
/* Any thread; waits for the core, a second at most. As hub_ops.change_voters. */
dun_err core_change(struct core *c, struct hub_change *change) DUN_MUST_USE;
void core_join(struct core *c); /* waits for the thread's end */
void core_destroy(struct core *c);

#endif
