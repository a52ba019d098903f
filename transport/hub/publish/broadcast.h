/* transport/hub/publish/broadcast.h: publishes one message to many channels, a few at a time. */
#ifndef DUN_TRANSPORT_HUB_PUBLISH_BROADCAST_H
#define DUN_TRANSPORT_HUB_PUBLISH_BROADCAST_H

#include "transport/hub/conn/session_io.h"

/* Publishes @p, whose channel is empty, to @count > 0 channels. @channels: their names, each behind
 * a byte with its length. Copies what it needs. Each channel is answered like a publish, with its
 * index in the list as the tag, maybe before this returns.
 * Errors: DUN_E_OVERLOADED: nothing is published. */
dun_err broadcast_begin(struct session *s, const struct hub_publish *p, struct dun_slice channels,
                        uint32_t count) DUN_MUST_USE;
/* Publishes @p to its channel at once, within the room that broadcasts have, unless one of them waits.
 * false: it is not published, and gets no result. */
bool broadcast_submit_one(struct session *s, uint32_t tag, const struct hub_publish *p);
void broadcast_feed(struct hub *h);            /* publishes more; call after answers */
void broadcast_stop(struct hub *h, dun_err e); /* refuses what is not submitted yet */
void broadcast_forget(struct session *s);

#endif
