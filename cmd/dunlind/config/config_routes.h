/* cmd/dunlind/config/config_routes.h: mqtt.to_kafka and mqtt.from_kafka.
 * A route's fields may come from different sources, and its filter needs the name of the namespace. So the
 * table is built only when all sources have been read.
 * (1) No two routes have the same name, and both lists together have at most ROUTES_MAX. */
#ifndef DUN_CMD_DUNLIND_CONFIG_ROUTES_H
#define DUN_CMD_DUNLIND_CONFIG_ROUTES_H

#include "cmd/dunlind/config/config_keys.h"

/* In these, @list is a key of the kind ROUTES. */

/* Returns the fields of its routes, without their name. The values are in struct config_route. */
struct key_table config_routes_fields(const struct key *list);
/* These two return NULL after they have added a fault. */
struct config_route *config_routes_add(struct config *c, const struct key *list,
                                       struct dun_slice name, const struct config_source *at);
const struct key *config_routes_field(struct config *c, const struct key *list, const char *name,
                                      const struct config_source *at);

/* Returns the place of the route @name, or the number of routes if there is none. */
uint32_t config_routes_place(const struct config_routes *routes, struct dun_slice name);

/* Checks the routes, and builds their table. mqtt.namespace must name a tree. */
void config_finish_routes(struct config *c);

#endif
