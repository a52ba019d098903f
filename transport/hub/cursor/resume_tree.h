/* transport/hub/cursor/resume_tree.h: sub_start() for a channel or a pattern of a tree.
 * Before its reply, such a subscribe waits for the following, in this order:
 * (1) At an edge, the voter's response to the request that opens the channel.
 * (2) A sync, so that this peer has all that any peer has acknowledged.
 * (3) If the log does not reach back to the client's position, a walk through the tree, which says
 *     whether anything is lost.
 * (4) For a new client, and after a gap, the first of the last values (round.h).
 * The reply holds no messages. It has offset 0 if values follow. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_RESUME_TREE_H
#define DUN_TRANSPORT_HUB_CURSOR_RESUME_TREE_H

#include "transport/hub/cursor/cursor.h"

void resume_tree(struct sub *sub, const struct sub_resume *r);

#endif
