/* transport/protocol/admin/health.h: how many more voters the cluster can lose, why, and what to do.
 * The dashboard and `dunlin top` show the same words. */
#ifndef DUN_TRANSPORT_PROTOCOL_ADMIN_HEALTH_H
#define DUN_TRANSPORT_PROTOCOL_ADMIN_HEALTH_H

#include "transport/protocol/admin/overview.h"

/* Writes the member "health": "level" (ok, warning or down), "spare" while there is a majority,
 * "headline", "reason", and "remedy" if there is something to do. */
void health_write(const struct overview *o, const char *self, const struct hub_status *st,
                  struct json_obj *out);
/* Is any voter known to be ready? */
bool health_has_majority(const struct overview *o);

#endif
