/* transport/presence/join.h: pushes joins and leaves to the subscribers of a channel.
 * A join goes to all workers of all peers, and each pushes it to its subscribers. It may be lost; a
 * client can ask at any time which clients are in a channel (query.h). For the clients of a peer
 * that dies, see census.h. */
#ifndef DUN_TRANSPORT_PRESENCE_JOIN_H
#define DUN_TRANSPORT_PRESENCE_JOIN_H

#include "transport/hub/cursor/cursor.h"

/* Only a client with an identity is present in a channel; see identify() in hub/protocol.h.
 * A quiet client can be sent no push, not even its own join, so it joins when it is unmuted. */
static inline bool join_is_present(const struct sub *sub)
{
    return sub->state != CURSOR_PLACING && !sub->owner->quiet &&
           sub->owner->proto->identify != NULL;
}

/* Announces at all peers that @who, the client of @sub, has joined or left. */
void join_tell_all(const struct sub *sub, const struct hub_client *who, bool joined);
/* Announces at this peer only, for a client whose own peer did not. */
void join_tell_peer(struct hub *h, struct dun_slice channel, const struct hub_client *who,
                    bool joined);
/* The handlers of BUS_JOIN and BUS_LEAVE. */
void join_on_join(struct hub *h, const char *from_peer, struct mp_reader *r);
void join_on_leave(struct hub *h, const char *from_peer, struct mp_reader *r);

#endif
