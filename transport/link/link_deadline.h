/* transport/link/link_deadline.h: when a connection between peers counts as dead, on either plane.
 * Why: a firewall that has forgotten a connection drops its packets without a word. By default the
 * kernel then retransmits for a quarter of an hour, and keeps an idle connection for two hours.
 * Only the kernel sees each acknowledgement, so only it can tell a slow connection from a dead one. */
#ifndef DUN_TRANSPORT_LINK_DEADLINE_H
#define DUN_TRANSPORT_LINK_DEADLINE_H

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

enum {
    LINK_UNACKED_MS = 5000, /* a connection breaks if the other host takes no byte for so long */
    LINK_KEEPALIVE_S = 10,  /* an idle one is probed this often */
};

/* The caller sets SO_KEEPALIVE. */
static inline void link_set_deadlines(int fd)
{
    int unacked_ms = LINK_UNACKED_MS, idle_s = LINK_KEEPALIVE_S, reply_s = LINK_UNACKED_MS / 1000;
    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &unacked_ms, sizeof unacked_ms);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof idle_s);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &reply_s, sizeof reply_s);
}

#endif
