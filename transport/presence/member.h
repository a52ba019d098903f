/* transport/presence/member.h: the subscriptions whose join and leave are announced.
 * (1) A join is announced after all input of the turn is processed, and a leave only if the join
 * was announced. So one message full of subscribes and unsubscribes does not cause as many pushes
 * to everybody. */
#ifndef DUN_TRANSPORT_PRESENCE_MEMBER_H
#define DUN_TRANSPORT_PRESENCE_MEMBER_H

#include "transport/hub/cursor/cursor.h"

void member_join(struct sub *sub); /* queues its join, if that is to be announced */
void member_leave(struct sub *sub);
void member_announce_joins(struct hub *h);

#endif
