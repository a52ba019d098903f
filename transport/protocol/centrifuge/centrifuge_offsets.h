/* transport/protocol/centrifuge/centrifuge_offsets.h: keeps a quiet client's offset in a tree from
 * getting too old.
 * Why: a tree replaces an idle channel by a mark, and a client that resumes from before that is
 * told of a gap, even if it never matched the channel (store/pattern/tree.h). The protocol has no
 * push that only moves an offset. So the client is made to subscribe again, and the reply has the
 * present offset. */
#ifndef DUN_TRANSPORT_PROTOCOL_CENTRIFUGE_OFFSETS_H
#define DUN_TRANSPORT_PROTOCOL_CENTRIFUGE_OFFSETS_H

#include "transport/protocol/centrifuge/centrifuge_conn.h"

/* The client has just been told the position of @sub. This overwrites the id in its tag. */
void centrifuge_offsets_note(struct sub *sub);
/* With each ping: restarts the subscriptions whose offsets are old. This may close the session. */
void centrifuge_offsets_renew(struct session *s);
/* If @r follows such a restart, moves it to where the cursor was. */
void centrifuge_offsets_resume(const struct sub *sub, struct sub_resume *r);

#endif
