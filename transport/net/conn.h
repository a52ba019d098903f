/* transport/net/conn.h: the connections of one worker.
 * Why: a connection joins a stream (bytes) to a session (protocol), and knows nothing of either.
 * (1) Output leaves in conns_write(), or when a full socket has room again. So all that a turn
 *     produced for a connection is one gathered write.
 * (2) A connection whose socket is full is blocked: its cursors wait.
 * (3) The read buffer belongs to the worker; a connection owns none.
 * (4) New connections are read from only in conns_read_next(), in the order in which they sent
 *     something. A connection is new until CONN_NEW_INPUTS reads have each completed a request or a
 *     frame. So thousands that arrive at once do not delay established ones. Input that was held
 * for unread output or for the work budget (session_must_yield) goes on there too, so a client that
 * sends many requests at once takes turns with the others.
 * (5) A guest is a connection that is not a client (yet), such as an API call or a
 * health check. At the limit, the guest that was silent for longest makes room for a new
 * connection.
 * (6) At most CONN_BEGINNING_MAX streams are in their handshake, which takes memory and time. With
 * one more, the one that began first is closed. But up to half of them, whose hello has been answered,
 * are spared. Otherwise no handshake would end while that many begin within a client's round trip.
 * Threads: the worker's own. */
#ifndef DUN_TRANSPORT_LOOP_CONN_H
#define DUN_TRANSPORT_LOOP_CONN_H

#include "base/list.h"
#include "transport/hub/session.h"
#include "transport/net/addr_quota.h"
#include "transport/net/proxied.h"
#include "transport/net/stream.h"

#include <uv.h>

enum {
    CONN_READ_MAX = 64 * 1024,
    CONN_NEW_INPUTS = 3, /* of a WebSocket: the handshake, connect, subscribe */
    CONN_BEGINNING_MAX = 1024,
    CONN_LINGER_S = 5,  /* for a client to close after its handshake has failed */
    CONN_WARM_MAX = 32, /* connections that keep their buffers: see touch() */
    CONN_REST_S = 1     /* after it the stream gives memory back */
};

struct conn_queue { /* oldest first */
    struct dun_list list;
    uint32_t count;
};

/* To start, set the members up to max and zero the rest. */
struct conns {
    uv_loop_t *uv;
    struct hub *hub;
    struct addr_quota *quota;
    void (*on_event)(void *ctx); /* after each read of an established connection */
    void *ctx;
    uint32_t max;
    uint32_t count;          /* open ones */
    uint64_t opened;         /* since the start */
    struct dun_list clients; /* and those that are closing */
    struct dun_list guests;  /* longest silent first */
    struct dun_list waiting; /* new and held ones, to be served in this order */
    uint32_t waiting_count;
    struct conn_queue beginning; /* streams in their handshake, */
    struct conn_queue spared;    /* those of them that only their deadline ends, */
    struct conn_queue warm;      /* and those that were in use since conns_tick() */
    uint8_t read[CONN_READ_MAX];
};

/* Tells the hub what time it is. Call it before anything else is told to the hub. */
void conns_time(struct conns *cs);
/* Takes the socket of @stream, the share in @from, and @header (NULL: the client does not begin
 * with a PROXY header). Errors: DUN_E_FULL, nothing is taken: all connections are clients or wait
 * for an answer. */
dun_err conns_open(struct conns *cs, struct stream stream, const struct protocol *first,
                   const struct conn_from *from, struct proxied *header) DUN_MUST_USE;
/* Takes @fd, a plain socket from which another thread has read @input. Errors: as conns_open(). */
dun_err conns_adopt(struct conns *cs, int fd, const struct protocol *first, struct dun_ip ip,
                    uint8_t *input, size_t len) DUN_MUST_USE;
/* Counts the connection of @s, which is a proxy's, as one of s->ip. Errors: as addr_quota_take(). */
dun_err conns_take_share(struct session *s, bool is_new) DUN_MUST_USE;
void conns_give_share(struct session *s); /* its end does so too */
/* The socket of @s, a session of some conns. */
int conns_socket(struct session *s);
/* stalled() of struct hub_ops. */
bool conns_stalled(struct session *s, uint32_t ms);
bool conns_input_waits(struct session *s);                            /* see hub_ops.input_waits */
bool conns_has_hung_up(struct session *s);                            /* see hub_ops.has_hung_up */
bool conns_read_ahead(struct session *s);                             /* see hub_ops.read_ahead */
void conns_limit_unsent(struct session *s, uint32_t bytes);           /* see hub_ops.limit_unsent */
void conns_allow_silence(struct session *s, uint32_t ms);             /* see hub_ops */
bool conns_take_certificate(struct session *s, struct dun_buf *name); /* see hub_ops */
const char *conns_find_revoked(struct session *s);                    /* see hub_ops */
/* Ends @s but not its connection, which goes on with a duplicate of the socket. */
void conns_release(struct session *s);
/* Lets idle streams give memory back. Call it once a second. */
void conns_tick(struct conns *cs);
/* Serves the connection that waits for longest: reads once, or lets its held input go on until
 * there is enough output again. false: there is none. */
bool conns_read_next(struct conns *cs);
/* Writes the output of all sessions that have some. */
void conns_write(struct conns *cs);
/* They are gone when the loop has run their close callbacks. */
void conns_close(struct conns *cs);

#endif
