/* transport/hub/cursor/holds.h: asks for holds on the positions of a worker's channels (store/retention/holds.h).
 * An edge asks for none, because its voter does that. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_HOLDS_H
#define DUN_TRANSPORT_HUB_CURSOR_HOLDS_H

#include "base/limits.h"
#include "base/slice.h"

struct holds {
    bool needed[DUN_GROUPS_MAX]; /* at the last tick */
    size_t bucket;               /* where the lap through the worker's channels goes on */
};

struct hub;
struct hub_channel;

/* As store_ask_hold(). The caller holds the group's lock. */
uint64_t holds_ask(struct hub *h, const struct hub_channel *c);
void holds_tick(struct hub *h); /* once a second */

#endif
