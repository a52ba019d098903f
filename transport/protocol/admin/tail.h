/* transport/protocol/admin/tail.h: the new messages of a channel or a pattern for the dashboard, as lines of JSON.
 * It is a subscriber but not a client, so presence and the backend never hear of it.
 * (1) It ends when the channel is faster than a person can read, so it costs a peer little.
 * (2) It ends when a reload withdraws its key or a scope, and after a minute, so that no forgotten page keeps it.
 * (3) It gets no last values of a tree or a pattern. More than a few would end it by (1), each time that it begins. */
#ifndef DUN_TRANSPORT_PROTOCOL_ADMIN_TAIL_H
#define DUN_TRANSPORT_PROTOCOL_ADMIN_TAIL_H

#include "transport/hub/session.h"

/* Answers the HTTP request of @s. The first line is {"live":true}, and the last {"end":"WHY"}.
 * It lasts only while the API key @key has all @scopes. */
void tail_begin(struct session *s, struct dun_slice channel, const struct hub_namespace *ns,
                struct dun_slice key, uint32_t scopes);

#endif
