/* transport/hub/conn/session_io.h: a session's unsent output and half-read input, and how
 * the worker learns of them. */
#ifndef DUN_TRANSPORT_HUB_CONN_SESSION_IO_H
#define DUN_TRANSPORT_HUB_CONN_SESSION_IO_H

#include "base/alloc.h"
#include "transport/hub/state/session_state.h"

extern const struct session_extra session_no_extra;

/* s->extra for writing. The pointer is valid until the session's next input or deadline. */
static inline struct session_extra *session_extra(struct session *s)
{
    if (s->extra == &session_no_extra) {
        s->own_extra = dun_calloc(1, sizeof *s->own_extra);
        s->own_extra->owner = s;
    }
    return s->own_extra;
}

/* Unsent output: up to @max pieces, valid until the next call on @s. */
uint32_t session_out_peek(const struct session *s, struct dun_slice *iov, uint32_t max);
void session_out_consume(struct session *s, size_t bytes);
/* Empties a buffer of the hub and returns it. */
struct dun_buf *session_buffer_empty(struct dun_buf *b);
/* Takes the reference. Only the hub's thread may have references to @blob. */
void session_out_add(struct session *s, struct dun_blob *blob);
void session_out_share(struct session *s, struct dun_blob *blob); /* likewise, but adds its own */
void session_out_copy(struct session *s, struct dun_slice bytes);
void session_out_move(struct session *s, struct dun_buf *b); /* @b is freed */
void session_abort(struct session *s);
/* The worker is to call the protocol's input() once the present output is written. */
void session_wake(struct session *s);
/* Adds commands that came by another connection to its backlog, and wakes it. Nothing slows their
 * sender down, so the session ends if its backlog exceeds SESSION_POSTED_MAX and a subscribe for
 * each channel that it may still have. Not from its own input(). */
void session_post(struct session *s, struct dun_slice commands);
/* The worker is to look at it: it has output, or its phase changed. */
void session_mark_dirty(struct session *s);

/* Puts @s in the queue of sessions with a cursor that is behind its log, or takes it out. */
void hub_lag(struct session *s);
void hub_unlag(struct session *s);

/* ---- for session.c and hub.c ---- */

/* The unsent bytes of @s, with only its share of each large message. */
uint64_t session_own_bytes(const struct session *s);
void session_out_check(const struct session *s);
size_t session_half_read(const struct session *s); /* the room that its input takes */
void session_drop_half_read(struct session *s);
void session_bound_half_read(struct hub *h); /* aborts sessions while all hold over HUB_HELD_MAX */
void session_end_phase(struct session *s, enum session_phase next);
void session_forget_choice(struct session *s); /* see move.h */
void session_free_chunks(struct hub *h);

#endif
