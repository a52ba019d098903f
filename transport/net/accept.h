/* transport/net/accept.h: accepts new connections for a worker, or refuses them.
 * Why: a refusal must be cheap, and the operator must learn its reason.
 * (1) Connections are accepted one by one in accept_next(), when the worker has time. Until then
 *     they wait in the listen queue. The listeners take turns.
 * (2) When there is no free descriptor, nothing is accepted until accept_tick().
 * Threads: the worker's own. */
#ifndef DUN_TRANSPORT_LOOP_ACCEPT_H
#define DUN_TRANSPORT_LOOP_ACCEPT_H

#include "transport/net/conn.h"
#include "transport/net/listen.h"

struct accept_door { /* one listening socket */
    uv_poll_t poll;
    const struct loop_listener *of;
    int fd;     /* -1: closed */
    bool ready; /* connections wait in its queue */
};

struct accept {
    struct conns *conns;
    const struct dun_log *log;
    struct accept_door doors[LOOP_LISTENERS_MAX];
    uint32_t door_count, turn;
    uint32_t by_ip; /* threads that share the addresses, see listen_by_ip(); 0: by port too */
    bool open;
    uint64_t refused;      /* since the start */
    uint64_t refused_told; /* of hub.clients.refused, at the last accept_tick() */
    struct dun_log_throttle refusal_log;
};

/* Takes @fd, a socket that is bound to @of. */
void accept_add(struct accept *a, int fd, const struct loop_listener *of);
/* Lets clients connect. At first they cannot. */
void accept_open(struct accept *a);
/* Has them refused again; accept_open() may follow. */
void accept_shut(struct accept *a);
/* Accepts or refuses one connection. false: none waits. */
bool accept_next(struct accept *a);
/* Counts or refuses a request that a proxy relays; see hub_ops.address_take. */
dun_err accept_relayed(struct accept *a, struct session *s, bool connects) DUN_MUST_USE;
/* Call it once a second. */
void accept_tick(struct accept *a);
/* Takes the connections that the kernel has established, which accept_stop() would reset. */
void accept_queued(struct accept *a);
void accept_stop(struct accept *a); /* closes the sockets */

#endif
