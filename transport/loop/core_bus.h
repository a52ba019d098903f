/* transport/loop/core_bus.h: connects the router of the bus (hub/bus/router.h) to the node and the
 * workers.
 * Threads: that of the core at the time. */
#ifndef DUN_TRANSPORT_LOOP_CORE_BUS_H
#define DUN_TRANSPORT_LOOP_CORE_BUS_H

#include "transport/hub/bus/router.h"
#include "transport/loop/mail.h"

struct core_bus {
    struct loop *l;
    struct node *node; /* during a call */
    bool stepped;
    struct router router;
    struct dun_buf received; /* casts that wait for core_bus_route() */
};

/* Borrows @name. */
void core_bus_init(struct core_bus *b, struct loop *l, const char *name);
void core_bus_deinit(struct core_bus *b);
/* A message from @worker. May step @node. */
void core_bus_send(struct core_bus *b, struct node *node, const struct loop_heard *m,
                   uint32_t worker);
/* Copies the casts in @out. They cannot be routed yet, because a step would change @out. */
void core_bus_take(struct core_bus *b, const struct node_out *out);
/* Routes those. true: it has stepped @node, which needs a flush. */
bool core_bus_route(struct core_bus *b, struct node *node);

#endif
