/* transport/hub/access/origins.h: finds the connections whose entry of client.allowed_origins a reload has removed.
 * A session has no room for its page's origin, so it keeps the number of the entry that has admitted it. An entry
 * keeps its number for as long as it is in the list. */
#ifndef DUN_TRANSPORT_HUB_ACCESS_ORIGINS_H
#define DUN_TRANSPORT_HUB_ACCESS_ORIGINS_H

#include "transport/hub/options.h"
#include "transport/hub/state/hub_state.h"

/* Returns the number of the first entry that matches @origin, or 0 if none does. */
uint16_t origins_number(const struct hub *h, struct dun_slice origin);
bool origins_is_withdrawn(const struct hub *h, uint16_t number);
/* Call this before h->options is replaced. */
void origins_reload(struct hub *h, const struct hub_options *next);

#endif
