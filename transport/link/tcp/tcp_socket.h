/* transport/link/tcp/tcp_socket.h: a non-blocking socket that a loop watches.
 * Why not uv_tcp_t: a worker that borrows the core writes to the socket from its own thread.
 * Threads: the loop's. */
#ifndef DUN_TRANSPORT_LINK_TCP_SOCKET_H
#define DUN_TRANSPORT_LINK_TCP_SOCKET_H

#include "transport/link/tcp/frame.h"

#include <uv.h>

struct tcp_socket {
    uv_poll_t poll; /* its data is the owner */
    uv_poll_cb on_event;
    int fd, events;
};

/* Takes @fd. NULL: the loop cannot watch it; it is closed. */
struct tcp_socket *tcp_socket_create(uv_loop_t *loop, int fd, uv_poll_cb on_event, void *owner);
/* No event follows. The memory is freed on the loop's next turn. NULL is fine. */
void tcp_socket_destroy(struct tcp_socket *s);
void tcp_socket_watch(struct tcp_socket *s, int events); /* UV_READABLE, UV_WRITABLE, or 0 */
/* Sets the options of a new connection and sends the greeting. false: it is not connected. */
bool tcp_socket_greet(const struct tcp_socket *s, enum frame_role role);
/* Does it have a backlog, and has the other host sent an acknowledgement @within_ms? */
bool tcp_socket_is_moving(const struct tcp_socket *s, uint32_t within_ms);
/* After a call that returned -1: is there just no data or no room yet? */
bool tcp_socket_would_block(void);

#endif
