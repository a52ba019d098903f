/* transport/hub/cursor/conflate.h: conflation, by which a subscriber gets only a channel's newest message.
 * Why: of a price or a score, an older message is worth nothing once there is a newer one.
 * How: the log has the newest message, so nothing is queued here. A cursor that is behind skips to that
 * message. With an interval, a message opens a window for its channel. Later messages only mark the
 * window, and at its end the newest one is read from the log and encoded once for all subscribers.
 * A pattern has many channels, so in a tree the window collects the newest of each (pages.h, batch.h).
 * There the first message of a quiet channel does not wait, so the busy channels are remembered.
 * (1) A channel has at most one window, which ends with the channel.
 * (2) The windows of a namespace are in the order of their ends. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_CONFLATE_H
#define DUN_TRANSPORT_HUB_CURSOR_CONFLATE_H

#include "transport/hub/state/hub_state.h"

/* What the window of a log with many channels has. Either may be NULL. */
struct conflate_held {
    struct collector *collector; /* the messages that wait for its end */
    struct pages *early;         /* those of quiet channels */
};

enum {
    /* Unsent bytes of a conflated client, in the hub and again in its socket. What waits there cannot
     * be replaced by a newer message. */
    CONFLATE_UNSENT_MAX = 16 << 10
};

/* A message of @c has come, whose namespace has the index @ns and this interval. Returns true if it
 * must wait for the end of a window. */
bool conflate_holds(struct conflation *all, struct hub_channel *c, uint32_t ns,
                    uint64_t interval_ms, uint64_t now_us);
/* Ends the windows that are over, until it finds one that has held a message. Returns that channel,
 * whose next window has begun, or NULL. */
struct hub_channel *conflate_next_due(struct conflation *all, uint64_t now_us);
/* NULL: @c has no window. */
struct conflate_held *conflate_held(const struct conflation *all, const struct hub_channel *c);
/* The pattern @c has a window, and gets or sends a message of the channel with this @hash. Returns true
 * if that channel was quiet. */
bool conflate_note_busy(struct conflation *all, const struct hub_channel *c, uint64_t hash,
                        uint64_t now_us);
/* The microseconds until the next window ends, at least 1. 0: there is none. */
uint64_t conflate_wait_us(const struct conflation *all, uint64_t now_us);
void conflate_forget(struct conflation *all,
                     const struct hub_channel *c); /* @c is about to be freed */

/* The caller of these two holds the lock of q->group. */
/* Returns the newest message that the log has in memory and that is no hole, with a reference, or NULL.
 * Ignores the position of @q. */
struct store_msg *conflate_newest(const struct log_source *source, const struct log_query *q);
/* Returns the seq after which the cursor at @q's position goes on. */
uint64_t conflate_skip(const struct log_source *source, const struct log_query *q);

#endif
