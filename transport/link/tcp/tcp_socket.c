/* transport/link/tcp/tcp_socket.c: see the header. */
#include "transport/link/tcp/tcp_socket.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/link/link_deadline.h"

#include <errno.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { BACKLOG_BYTES_MIN = 2048 }; /* more than a heartbeat that has just been written */

struct tcp_socket *tcp_socket_create(uv_loop_t *loop, int fd, uv_poll_cb on_event, void *owner)
{
    struct tcp_socket *s = dun_calloc(1, sizeof *s);
    if (uv_poll_init(loop, &s->poll, fd) != 0) {
        close(fd);
        dun_free(s);
        return NULL;
    }
    s->poll.data = owner;
    s->on_event = on_event;
    s->fd = fd;
    return s;
}

static void on_closed(uv_handle_t *handle)
{
    dun_free(handle); /* the first member */
}

void tcp_socket_destroy(struct tcp_socket *s)
{
    if (s == NULL) return;
    uv_close((uv_handle_t *)&s->poll, on_closed);
    close(s->fd);
}

void tcp_socket_watch(struct tcp_socket *s, int events)
{
    if (s->events == events) return;
    s->events = events;
    int e = uv_poll_start(&s->poll, events, s->on_event);
    DUN_ASSERT(e == 0);
}

bool tcp_socket_greet(const struct tcp_socket *s, enum frame_role role)
{
    int on = 1;
    uint8_t greeting[FRAME_GREETING_BYTES];
    setsockopt(s->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(s->fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    link_set_deadlines(s->fd);
    frame_write_greeting(role, greeting);
    return send(s->fd, greeting, sizeof greeting, MSG_NOSIGNAL) == sizeof greeting;
}

bool tcp_socket_is_moving(const struct tcp_socket *s, uint32_t within_ms)
{
    int unacked = 0;
    struct tcp_info info = {0};
    socklen_t len = sizeof info;
    if (ioctl(s->fd, SIOCOUTQ, &unacked) != 0 ||
        getsockopt(s->fd, IPPROTO_TCP, TCP_INFO, &info, &len) != 0)
        return false;
    return (uint32_t)unacked > BACKLOG_BYTES_MIN && info.tcpi_last_ack_recv < within_ms;
}

bool tcp_socket_would_block(void)
{
    return errno == EAGAIN || errno == EINTR;
}
