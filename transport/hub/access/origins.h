/* transport/hub/access/origins.h: finds the connections of pages that client.allowed_origins no longer admits.
 * A session has no room for its page's origin, so it keeps that origin's number in a table of the hub.
 * The origins for which the table has no room share one number, which the removal of any entry withdraws. */
#ifndef DUN_TRANSPORT_HUB_ACCESS_ORIGINS_H
#define DUN_TRANSPORT_HUB_ACCESS_ORIGINS_H

#include "transport/hub/options.h"
#include "transport/hub/state/session_state.h"

/* Decides as rights_origin_ok(), and notes the origin in @s. */
bool origins_admit(struct session *s, struct dun_slice origin, struct dun_slice host);
bool origins_is_withdrawn(const struct session *s); /* only during the review of @s */

/* Call this before h->options is replaced. */
void origins_reload(struct hub *h, const struct hub_options *next);
void origins_deinit(struct hub *h);

#endif
