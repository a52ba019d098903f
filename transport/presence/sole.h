/* transport/presence/sole.h: one connection a user. A new one closes the others, at all peers.
 * How: each connection is in the census, with the time at which it began. So the voters know where
 * the user's earlier ones are, and have them closed (directory.h). Other edges receive nothing.
 * (1) A connection is closed only in favour of a later one. So the latest stays, however late, how
 *     often and in whichever order the messages arrive.
 * (2) The times come from a clock that follows the most advanced wall clock of the cluster. So a
 *     wrong clock can only change the order of connections that begin within a moment.
 * (3) A new connection is also announced to its own peer and to the voters, by BUS_SOLE. A voter
 *     passes that on to all its edges only while the directory cannot know every connection:
 *     when only the edges have the option, or when it is full. */
#ifndef DUN_TRANSPORT_PRESENCE_SOLE_H
#define DUN_TRANSPORT_PRESENCE_SOLE_H

#include "transport/hub/session.h"

/* Zero-initialise to start. */
struct sole {
    struct dun_map clients; /* side table of sessions */
    struct dun_list unannounced;
    uint64_t ahead_ms;          /* of the clock in (2), compared with our wall clock */
    uint64_t clock_ms, read_ms; /* the last reading of that clock, and its monotonic time */
    uint64_t looked_ms;         /* when `relays` was last updated */
    bool relays;                /* this voter passes all announcements on; see (3) */
};

/* Notes a client that has just connected, if the option is on and it has a user. */
void sole_connected(struct session *s);
void sole_forget(struct session *s);
/* Announces the new connections, after all input was processed. true: call again soon. */
bool sole_flush(struct hub *h);
void sole_tick(struct hub *h);
/* The handlers of BUS_SOLE, BUS_EVICT and BUS_CLOCK. */
void sole_heard(struct hub *h, const char *from_name, struct mp_reader *r);
void sole_on_evict(struct hub *h, const char *from_name, struct mp_reader *r);
void sole_on_clock(struct hub *h, const char *from_name, struct mp_reader *r);

#endif
