/* store/sessions/events.h: the messages that announce the beginning and the end of a connection.
 * (1) The operation that begins or ends a connection publishes its event. A session has one connection at a
 *     time, so its events alternate, whatever happens to peers.
 * The text is a part of the format, because all voters must write the same bytes. Only its time can
 * differ at release 0.5.0, which ignores event_time.h. */
#ifndef DUN_STORE_SESSIONS_EVENTS_H
#define DUN_STORE_SESSIONS_EVENTS_H

#include "store/sessions/run.h"

const char *session_reason_text(enum session_reason reason);
/* Both do nothing unless @r has events. Call them while it is connected. */
void session_announce_beginning(struct session_run *run, const struct session_record *r);
void session_announce_end(struct session_run *run, const struct session_record *r,
                          enum session_reason reason);

#endif
