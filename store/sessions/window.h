/* store/sessions/window.h: the deliveries of an ordinary subscription that its client has not acknowledged.
 * Why: a position alone would repeat everything after the oldest of them.
 * (1) A window only spares repeats. An older one, or none, loses no message after the position.
 * (2) Values may lie before the position. If their window has no room, the subscription owes all values. */
#ifndef DUN_STORE_SESSIONS_WINDOW_H
#define DUN_STORE_SESSIONS_WINDOW_H

#include "store/sessions/run.h"

/* Carries out a SAVE_WINDOW, except that the caller raises the position. */
void session_window_save(struct session_run *run, struct session_sub *sub,
                         const struct session_entry *e);
/* Returns the WINDOW entry of @sub, which has a window. */
struct session_entry session_window_entry(const struct session_sub *sub);
/* Takes such an entry from a stream. Returns false if it is malformed. */
bool session_window_load(struct session_states *all, struct session_sub *sub,
                         const struct session_entry *e);

#endif
