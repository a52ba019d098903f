/* transport/hub/log/gap.h: messages that a subscriber does not get, and why. */
#ifndef DUN_TRANSPORT_HUB_LOG_GAP_H
#define DUN_TRANSPORT_HUB_LOG_GAP_H

#include "transport/hub/state/hub_state.h"

/* name, text. Why messages after a client's position cannot be had; each reason has one meaning:
 *   expired           the history let them go, by history_size, history_ttl or history_remove.
 *                     In a feed: the source has deleted them too
 *   evicted           this peer let them go early, to keep within store.max_memory
 *   epoch_changed     the position is of an earlier life of the channel: the channel and its place
 *                     were dropped, or a majority of the voters lost its memory. In a feed: the
 *                     source's log was replaced, or the channel has moved between partitions since
 *   unknown_position  no peer gave out this position: it is malformed, or beyond the newest message
 *   unreadable        the source of the channel has a message that cannot be delivered; or its
 *                     payload is not JSON, and the client's protocol carries nothing else
 *   over_limit        never given; it stays because it is a label of a metric, and a slot in reports
 *   not_allowed       the subscription is not recoverable, so the client may not have them
 * Only a log that is known to be current gives epoch_changed or unknown_position. */
#define HUB_GAP_MAP(X)                              \
    X(HUB_GAP_EXPIRED, "expired")                   \
    X(HUB_GAP_EVICTED, "evicted")                   \
    X(HUB_GAP_EPOCH_CHANGED, "epoch_changed")       \
    X(HUB_GAP_UNKNOWN_POSITION, "unknown_position") \
    X(HUB_GAP_UNREADABLE, "unreadable")             \
    X(HUB_GAP_OVER_LIMIT, "over_limit")             \
    X(HUB_GAP_NOT_ALLOWED, "not_allowed")

enum hub_gap {
    HUB_GAP_NONE,
#define X(name, text) name,
    HUB_GAP_MAP(X)
#undef X
};
const char *hub_gap_text(enum hub_gap gap); /* not NONE */

struct sub_gap {
    enum hub_gap reason;
    uint64_t from, to; /* the first and the last message that is missing */
    uint64_t epoch;    /* of @to, from where the client continues */
};

/* The messages from @first to @last are holes: the source has them, but they cannot be delivered.
 */
struct sub_gap sub_gap_at(const struct store_msg *first, const struct store_msg *last);
/* Why the messages below pos->first_seq are missing. */
enum hub_gap sub_gap_reason(const struct store_position *pos);
/* The gap for span->loss, which is not LOG_NO_LOSS. */
struct sub_gap sub_gap_of(const struct log_span *span);

#endif
