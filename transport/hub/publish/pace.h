/* transport/hub/publish/pace.h: how many publishes of a worker's clients may be in flight. */
#ifndef DUN_TRANSPORT_HUB_PUBLISH_PACE_H
#define DUN_TRANSPORT_HUB_PUBLISH_PACE_H

#include "transport/hub/state/session_state.h"

enum {
    /* Publishes in flight of a worker's clients. One client may have as many, so one that pipelines
     * gets all that the cluster can commit. More would add nothing to that but a longer wait for
     * everybody else: this many take a few milliseconds. A client is paused between two messages,
     * and a message may hold many commands. So a client may have twice as many in flight before
     * any is refused. */
    PACE_IN_FLIGHT_MAX = DUN_CLIENT_COMMANDS_MAX / 2,
    PACE_IN_FLIGHT_BYTES_MAX = 1 << 20, /* 8 ms of a link of 1 Gbit/s */
    PACE_TURN = 16,                     /* messages that a paused client may publish in its turn */
};

struct session *pace_first(const struct pace *p); /* of `paused`; NULL: it is empty */
struct session *pace_next(const struct hub *h);   /* a paused client that may go on; NULL: none */
/* May a paused client publish again? Then call hub_pace() soon: no answer may come to remind you.
 */
bool hub_pace_due(const struct hub *h);
/* For a protocol with number(). Returns false if the next request of @s must wait until hub_pace(). */
bool pace_admits(struct session *s);
/* true: its input must wait until hub_pace(). Ask it only if there is input. */
bool pace_holds(struct session *s);
void pace_published(struct session *s, uint32_t bytes, bool numbered); /* a publish is in flight */
void pace_answered(struct session *s);                                 /* one is no more */
/* Returns true if @channel is a feed's, and the publish of @s to it must wait until hub_pace(). */
bool pace_holds_feed(struct session *s, struct dun_slice channel);
bool pace_holds_direct(struct session *s);  /* the same for a publish by a direct route */
void pace_feed_released(struct session *s); /* one of its publishes to a feed no longer counts */
uint64_t pace_feed_bytes_max(const struct hub *h); /* limits feed_bytes, and feed_bulk_bytes too */
bool pace_is_paused(const struct session *s);
void pace_release(struct session *s); /* ends its pause, if there is one */
/* Is it paused, or was it within the last second? Then some of what it sent may be unread yet. */
bool pace_held(const struct session *s);

#endif
