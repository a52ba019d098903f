/* transport/presence/reply.h: replies that take many bus messages, on their way to other peers.
 * (1) The replies for one peer share a window (window.h), so a slow peer delays only its own.
 * (2) The oldest reply gets most of that window, so the receiver holds few unfinished lists. The
 *     others take turns with the rest, so the receiver sees that they are still arriving.
 * (3) A reply stays known until its end has arrived, so a repeated query is not answered twice.
 * (4) The queues are bounded in bytes and in time. A reply that is dropped is counted, and its
 *     receiver asks again or reports `partial`. */
#ifndef DUN_TRANSPORT_PRESENCE_REPLY_H
#define DUN_TRANSPORT_PRESENCE_REPLY_H

#include "transport/hub/hub.h"

enum { REPLY_MS_MAX = 60000 /* nobody waits longer, even for a reply that is still arriving */ };

/* Zero-initialise to start. */
struct reply_queues {
    struct dun_map by_peer, by_id;
    struct dun_list turns; /* all queues, the next one first */
    size_t bytes;
};

/* Sends one message for each msgpack string in @tails: @head, followed by that string's bytes.
 * Takes its own reference of @tails. @id is a hash that identifies the query. */
void reply_send(struct hub *h, const char *to, uint64_t id, struct dun_slice head,
                struct dun_blob *tails);
bool reply_is_under_way(const struct hub *h, uint64_t id);
/* Sends what the windows allow. true: call again soon. */
bool reply_flush(struct hub *h);
void reply_deinit(struct hub *h);

#endif
