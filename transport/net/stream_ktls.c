/* transport/net/stream_ktls.c: TLS whose keys the kernel has (tls/tls_kernel.h), see stream.h.
 * The socket takes and gives plain bytes. Records of other types come with a control message, and
 * end the connection: an alert means that, and older kernels cannot follow a change of keys. */
#include "transport/net/stream.h"

#include "transport/tls/tls_records.h"

#include <errno.h>
#include <linux/tls.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

enum { RECORD_ALERT = 21, RECORD_DATA = 23 };

union record_type {
    struct cmsghdr head;
    uint8_t room[CMSG_SPACE(1)];
};

/* Linux 6.1 calls a socket readable that holds half a record, and the worker would spin. So after
 * a read that found nothing, only further bytes count. If the kernel is short of memory, it may
 * then overlook the rest; the connection ends at its next timeout. */
static void await_rest(struct stream *s, bool partial)
{
    int queued = 0;
    if (!partial && !s->partial) return;
    if (partial) (void)ioctl(s->fd, FIONREAD, &queued);
    int least = queued + 1;
    (void)setsockopt(s->fd, SOL_SOCKET, SO_RCVLOWAT, &least, sizeof least);
    s->partial = partial;
}

static dun_err ktls_read(struct stream *s, uint8_t *to, size_t max, size_t *len)
{
    union record_type control;
    struct iovec piece = {to, max};
    struct msghdr m = {.msg_iov = &piece,
                       .msg_iovlen = 1,
                       .msg_control = &control,
                       .msg_controllen = sizeof control};
    ssize_t n = recvmsg(s->fd, &m, 0);
    if (n < 0 && errno != EAGAIN && errno != EINTR) return DUN_E_IO;
    await_rest(s, n < 0);
    if (n < 0) return DUN_E_MORE;
    struct cmsghdr *head = CMSG_FIRSTHDR(&m);
    uint8_t type = head == NULL ? RECORD_DATA : *CMSG_DATA(head);
    if (n == 0 || type == RECORD_ALERT) return DUN_E_CLOSED;
    *len = (size_t)n;
    return type == RECORD_DATA ? DUN_OK : DUN_E_IO;
}

static uint64_t records_for(size_t bytes)
{
    return (bytes + TLS_TEXT_MAX - 1) / TLS_TEXT_MAX;
}

/* Older kernels take no second key, so the connection ends before this one is used up. The client
 * then resumes. The last number is kept for close_notify. */
static dun_err ktls_writev(struct stream *s, const struct iovec *pieces, uint32_t count,
                           size_t *len)
{
    size_t all = 0;
    for (uint32_t i = 0; i < count; i++)
        all += pieces[i].iov_len;
    if (s->records + records_for(all) >= TLS_KEY_RECORDS_MAX - 1) return DUN_E_IO;
    dun_err e = stream_tcp_writev(s, pieces, count, len);
    if (e == DUN_OK) s->records += records_for(*len);
    return e;
}

/* Says close_notify. No shutdown() follows, as that could overtake the last record. */
static void ktls_shut(struct stream *s)
{
    uint8_t close_notify[] = {1, 0};
    union record_type control = {.room = {0}};
    struct iovec piece = {close_notify, sizeof close_notify};
    struct msghdr m = {.msg_iov = &piece,
                       .msg_iovlen = 1,
                       .msg_control = &control,
                       .msg_controllen = sizeof control};
    control.head = (struct cmsghdr){
        .cmsg_len = CMSG_LEN(1), .cmsg_level = SOL_TLS, .cmsg_type = TLS_SET_RECORD_TYPE};
    *CMSG_DATA(&control.head) = RECORD_ALERT;
    (void)sendmsg(s->fd, &m, MSG_NOSIGNAL);
}

/* It can be congested: the kernel counts a record as written even if TCP took only a part of it. */
const struct stream_ops stream_ktls = {.read = ktls_read,
                                       .writev = ktls_writev,
                                       .shut = ktls_shut,
                                       .congested = stream_tcp_is_full,
                                       .close = stream_tcp_close};
