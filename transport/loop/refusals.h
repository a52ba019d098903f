/* transport/loop/refusals.h: notices clients that repeat a refused publish in another connection.
 * Why: before MQTT 5 a refusal closes the connection. The client then sends the same message first in each
 * new connection, which any worker may get, so nothing behind that message ever arrives.
 * (1) The table has a fixed size. A refusal that it has forgotten only costs its client one more connection.
 * Threads: any. */
#ifndef DUN_TRANSPORT_LOOP_REFUSALS_H
#define DUN_TRANSPORT_LOOP_REFUSALS_H

#include "transport/status/status.h"

#include <pthread.h>

enum { REFUSALS_RECENT_MS = 10 * 60 * 1000 };

struct refusals {
    pthread_mutex_t lock;
    uint64_t *entries; /* NULL until the first refusal */
    struct hub_stuck stuck;
};

void refusals_init(struct refusals *r);
void refusals_deinit(struct refusals *r);
/* As is_repeat() of struct hub_ops. */
bool refusals_note(struct refusals *r, uint64_t hash, uint64_t conn, const struct hub_stuck *stuck);
/* Returns the last client that was stuck, or zeros if that is REFUSALS_RECENT_MS ago. */
struct hub_stuck refusals_stuck(struct refusals *r, uint64_t now_ms);

#endif
