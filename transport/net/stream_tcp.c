/* transport/net/stream_tcp.c: plain TCP, see stream.h. */
#include "transport/net/stream.h"

#include "base/blob.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { JOINED_MAX = 32 << 10, SHORT_PIECE = 1024 /* on average */ };

static dun_err err_of(int code)
{
    return code == EAGAIN || code == EINTR ? DUN_E_MORE : DUN_E_IO;
}

static dun_err tcp_read(struct stream *s, uint8_t *to, size_t max, size_t *len)
{
    ssize_t n = recv(s->fd, to, max, 0);
    if (n < 0) return err_of(errno);
    *len = (size_t)n;
    return n == 0 ? DUN_E_CLOSED : DUN_OK;
}

/* The kernel spends more on each piece of a gathered write than it takes to copy a short one. */
static ssize_t send_pieces(int fd, const struct iovec *pieces, uint32_t count)
{
    uint8_t joined[JOINED_MAX];
    size_t len = 0;
    if (count == 1) return send(fd, pieces[0].iov_base, pieces[0].iov_len, MSG_NOSIGNAL);
    for (uint32_t i = 0; i < count; i++)
        len += pieces[i].iov_len;
    if (len > sizeof joined || len > (size_t)count * SHORT_PIECE) {
        const struct msghdr m = {.msg_iov = (struct iovec *)(uintptr_t)pieces, .msg_iovlen = count};
        return sendmsg(fd, &m, MSG_NOSIGNAL);
    }
    len = 0;
    for (uint32_t i = 0; i < count; i++) {
        memcpy(joined + len, pieces[i].iov_base, pieces[i].iov_len);
        len += pieces[i].iov_len;
    }
    return send(fd, joined, len, MSG_NOSIGNAL);
}

dun_err stream_tcp_writev(struct stream *s, const struct iovec *pieces, uint32_t count, size_t *len)
{
    ssize_t n = send_pieces(s->fd, pieces, count);
    *len = n < 0 ? 0 : (size_t)n;
    return n < 0 && err_of(errno) != DUN_E_MORE ? DUN_E_IO : DUN_OK;
}

size_t stream_gather(const struct iovec *pieces, uint32_t count, size_t from, uint8_t *to,
                     size_t max)
{
    size_t len = 0;
    for (uint32_t i = 0; i < count && len < max; i++) {
        size_t have = pieces[i].iov_len;
        if (from >= have) {
            from -= have;
            continue;
        }
        size_t n = have - from < max - len ? have - from : max - len;
        memcpy(to + len, (const uint8_t *)pieces[i].iov_base + from, n);
        len += n;
        from = 0;
    }
    return len;
}

bool stream_tcp_is_full(const struct stream *s)
{
    struct pollfd p = {.fd = s->fd, .events = POLLOUT};
    return poll(&p, 1, 0) == 0;
}

static void tcp_shut(struct stream *s)
{
    (void)shutdown(s->fd, SHUT_WR); /* fails only if the client has gone */
}

void stream_tcp_close(struct stream *s)
{
    dun_blob_unref(s->fingerprints);
    close(s->fd);
}

const struct stream_ops stream_tcp = {
    .read = tcp_read, .writev = stream_tcp_writev, .shut = tcp_shut, .close = stream_tcp_close};
