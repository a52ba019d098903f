/* store/sessions/clean.h: finds the sessions that a group's primary has to clean up.
 * A dead peer cannot end its connections, so the primary does, and that publishes their wills. A wrong
 * suspicion costs those wills and a reconnect, but nothing else, because of the fence (apply.h).
 * Connections from before a new epoch are ghosts: their workers have closed them, perhaps in the lost part of
 * the log, and will not do so again. The primary ends those too, although their peers are alive.
 * The primary also names the sessions whose delayed will or end is due, and the exports that no voter runs. */
#ifndef DUN_STORE_SESSIONS_CLEAN_H
#define DUN_STORE_SESSIONS_CLEAN_H

#include "base/log.h"
#include "store/store.h"

enum { SESSIONS_GRACE_MS = 5000 /* for which a peer must have been gone */ };

struct sessions_judge {
    bool (*is_alive)(const void *ctx, const char *peer, uint64_t boot);
    const void *ctx;
    uint64_t now_ms;   /* monotonic, and not 0 */
    uint64_t clock_ms; /* the time that the group's next operation would get */
    /* Returns how long ago that boot last showed a sign of life. */
    uint64_t (*silence_ms)(const void *ctx, const char *peer, uint64_t boot);
    bool has_all_voters;       /* it is in contact with each of them */
    const struct dun_log *log; /* may be NULL */
};

/* Appends an operation to the empty @op, or returns false if nothing is due. Call it at least once a second
 * while this peer leads @group and hears a majority, and again once the operation is applied. */
bool store_sessions_clean(struct store *s, uint32_t group, const struct sessions_judge *judge,
                          struct dun_buf *op);

#endif
