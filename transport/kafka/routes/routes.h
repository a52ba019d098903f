/* transport/kafka/routes/routes.h: runs the routes of one peer, each on a thread of its own.
 * Life: routes_create(), routes_start(), routes_release() while the cluster still takes operations,
 * routes_stop() once no client publishes, routes_destroy(). */
#ifndef DUN_TRANSPORT_KAFKA_ROUTES_ROUTES_H
#define DUN_TRANSPORT_KAFKA_ROUTES_ROUTES_H

#include "transport/kafka/kafka.h"
#include "transport/routes/holder.h"

struct routes;

/* Copies @o, whose rules do not count, and borrows its texts, @table and @host. The functions of @host are
 * called from routes_start() on. With o->offline, the routes can only be destroyed.
 * Errors: DUN_E_CONFIG, with @why. */
dun_err routes_create(struct routes **out, const struct route_table *table,
                      const struct kafka_options *o, enum kafka_partitioner partitioner,
                      const struct route_host *host, char *why, size_t why_size) DUN_MUST_USE;
const struct hub_routes *routes_seam(const struct routes *all);
void routes_start(struct routes *all);
/* Hands the routes that this peer holds to the other voters. Direct routes go on. */
void routes_release(struct routes *all);
void routes_stop(struct routes *all);
void routes_destroy(struct routes *all); /* also if they were not started */

#endif
