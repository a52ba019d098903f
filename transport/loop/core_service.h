/* transport/loop/core_service.h: how the core tells the workers what to do for clients.
 * Why: "not ready" is not one state. The node decides between those of enum node_service
 * (cluster/service.h), and each thread learns its part:
 *
 *                        new clients,   its clients     logs may be read   answers that need
 *                        publishes                      (loop.readable)    a current log
 *   NODE_SERVES          taken          kept            yes                given
 *   NODE_KEEPS           refused        kept            yes                wait for a barrier
 *   NODE_SHEDS(_SLOWLY)  refused        sent away       yes                wait for a barrier
 *   NODE_STARTS          refused        sent away       no                 refused
 *
 * In a hub the first row is `serving`, and the next two are `stale`. The worker sends clients away
 * and closes the listeners (set_service() in worker.c). While a peer serves, single groups may
 * still lag (loop.lagging); only their new subscriptions wait.
 * (1) loop.readable changes before WORKER_SERVICE is sent, and is false before anything makes the
 *     store unfit for reading.
 * Threads: that of the core at the time. */
#ifndef DUN_TRANSPORT_LOOP_CORE_SERVICE_H
#define DUN_TRANSPORT_LOOP_CORE_SERVICE_H

#include "transport/loop/core_report.h"

/* Tells the workers of a change. @stopping: they are draining, and are told nothing more. */
void core_service_set(struct loop *l, enum node_service service, bool stopping);
/* Passes on what @node says now: to the workers, the status and the log. */
void core_service_look(struct core_report *r, const struct node *node, bool stopping);

#endif
