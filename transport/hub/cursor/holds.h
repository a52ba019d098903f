/* transport/hub/cursor/holds.h: asks for holds on the positions of a worker's channels (store/retention/holds.h).
 * An edge asks for none, because its voter does that. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_HOLDS_H
#define DUN_TRANSPORT_HUB_CURSOR_HOLDS_H

#include "transport/hub/state/hub_state.h"

/* As store_ask_hold(). The caller holds the group's lock. */
uint64_t holds_ask(struct hub *h, const struct hub_channel *c);
void holds_tick(struct hub *h); /* once a second */

#endif
