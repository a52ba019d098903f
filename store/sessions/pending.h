/* store/sessions/pending.h: the deliveries of a share that no client has acknowledged.
 * Why: with these apart from its position, a slot can move although its holder hangs.
 * (1) A message that a slot's position has passed is acknowledged, or it is pending.
 * (2) A delivery stays with its member until that one gives it up, unsubscribes or loses its connection. It
 *     then is an orphan, until the holder of its slot adopts it.
 * (3) Its stamp is the slot's lease when its member got it. An entry with an earlier lease was written
 *     before the member knew of it, and so says nothing about it.
 * (4) A delivery that an entry does not list counts as acknowledged. A later entry may overtake the return of
 *     a slot, so a member must go on listing what it has given up, until the return is committed. */
#ifndef DUN_STORE_SESSIONS_PENDING_H
#define DUN_STORE_SESSIONS_PENDING_H

#include "store/sessions/run.h"

/* Applies the list of the SAVE_OFFERED @e, and raises the slot's position if @sub @holds it. Returns false,
 * and does nothing, if the list is malformed. */
bool session_pending_save(struct session_run *run, struct session_sub *sub,
                          const struct session_entry *e, bool holds);
/* Gives the orphans of the slot @index to its holder. */
void session_pending_adopt(struct session_run *run, struct session_share *share, uint32_t index);

#endif
