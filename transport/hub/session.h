/* transport/hub/session.h: one connection: input, output and deadlines.
 * Why: whatever the protocol, a connection keeps no buffer while nothing is half-read or unsent,
 * and has no timer of its own. session.c lists the invariants. */
#ifndef DUN_TRANSPORT_HUB_SESSION_H
#define DUN_TRANSPORT_HUB_SESSION_H

#include "transport/hub/bus/bus.h"
#include "transport/hub/conn/session_io.h"
#include "transport/hub/cursor/channel.h"
#include "transport/hub/publish/pace.h"

/* @first: the protocol that the client begins with. */
void session_init(struct session *s, struct hub *h, const struct protocol *first);
/* Goes on with another protocol, which owns @state. */
void session_become(struct session *s, const struct protocol *proto, void *state);
void session_deinit(struct session *s);
/* Creates hub.sessions.resident: a session without a connection, for the work of a protocol that outlives its
 * connections. It may subscribe and publish, but has no output. After session_wake(), its input() is called
 * with no bytes at the end of the turn. It ends with the hub. */
struct session *session_create_resident(struct hub *h, const struct protocol *proto, void *state);
/* @data may be written to (unmasking). */
void session_receive(struct session *s, uint8_t *data, size_t len);
/* May the worker read from the client? */
bool session_wants_read(struct session *s);
/* The client has closed its sending side. Does it still wait for an answer? */
bool session_owes(const struct session *s);
/* Is it waiting for an answer from the cluster? */
bool session_busy(const struct session *s);
/* Would this client miss a reply if it were closed now? */
bool session_awaits_reply(const struct session *s);
/* The worker tells whether it waits for the socket; false lets cursors catch up. */
void session_set_blocked(struct session *s, bool blocked);

void session_arm(struct session *s, uint64_t at_s); /* monotonic seconds */
/* Counts it as a client; the hub must have room. Its id and user are final from now on. */
void session_settle(struct session *s);
/* Reports a client whose disconnect matters to the backend. It must have an identity. */
void session_watch(struct session *s);
/* Clears `quiet`: the client gets messages from now on, and its cursors catch up. */
void session_unmute(struct session *s);
/* A deadline begins that depends on output, which may be in transit for a long time. Allows the time
 * that the output since the last call takes at SESSION_RATE_MIN, and at most 255 s. */
void session_allow_transit(struct session *s);
/* That deadline has come. Returns true if it moves by a second, because the output may still be on
 * its way. */
bool session_in_transit(struct session *s);
/* A deadline for the client's input has come. Returns true if it has to move, because the worker is
 * behind with reading. It moves for only three reads, so a flood of other input gains no time. */
bool session_input_waits(struct session *s);
/* The worker calls this whenever it gives the input of @s a turn. */
static inline void session_note_read(struct session *s)
{
    if (!s->overdue) return;
    s->overdue = false;
    s->late_reads++;
}
/* Seconds without progress, after which a transfer no longer moves any deadline. */
uint32_t session_stall_s(const struct session *s);
/* Whether the client has taken none of its waiting output for that time, or that is unknown. */
bool session_stalled(struct session *s);
/* No more output; see enum session_phase. @wait_s for the client's end. */
void session_finish(struct session *s, uint32_t wait_s);
/* Goes on with held input, after an answer that was waited for. */
void session_resume(struct session *s);

/* ---- after a reload ---- */

/* Makes all sessions due for their protocol's review(), because rights may have been withdrawn. */
void session_begin_review(struct hub *h);
/* Reviews sessions for about a millisecond, between two events. Returns true if it is to be called again. */
bool session_review_some(struct hub *h);

/* ---- for hub.c ---- */

void session_tick(struct hub *h); /* deadlines of all sessions */
void session_check(const struct hub *h);

#endif
