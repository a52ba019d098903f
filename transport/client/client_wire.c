/* transport/client/client_wire.c: see the header. */
#include "transport/client/client_wire.h"

#include "base/alloc.h"
#include "transport/tls/tls_client.h"

#include <netinet/tcp.h>
#include <string.h>

static const char CLIENT_WIRE_END[] = "the server closed the connection";

struct write_op {
    uv_write_t req;
    uint8_t data[];
};

static void on_written(uv_write_t *req, int status)
{
    (void)status;
    dun_free(req->data);
}

static int write_raw(struct client_wire *w, struct dun_slice bytes)
{
    uv_stream_t *stream = (uv_stream_t *)w->tcp;
    uv_buf_t buf = uv_buf_init((char *)(uintptr_t)bytes.data, (unsigned)bytes.len);
    size_t at = 0;
    if (bytes.len == 0) return 0;
    if (uv_stream_get_write_queue_size(stream) == 0) {
        int n = uv_try_write(stream, &buf, 1);
        if (n < 0 && n != UV_EAGAIN) return n;
        if (n > 0) at = (size_t)n;
    }
    if (at == bytes.len) return 0;
    struct write_op *op = dun_malloc(sizeof *op + bytes.len - at);
    memcpy(op->data, bytes.data + at, bytes.len - at);
    op->req.data = op;
    buf = uv_buf_init((char *)op->data, (unsigned)(bytes.len - at));
    int status = uv_write(&op->req, stream, &buf, 1, on_written);
    if (status != 0) dun_free(op);
    return status;
}

int client_wire_write(struct client_wire *w, struct dun_slice bytes)
{
    if (w->tls == NULL) return write_raw(w, bytes);
    w->out.len = 0;
    tls_client_send(w->tls, bytes, &w->out);
    return write_raw(w, dun_buf_view(&w->out));
}

const char *client_wire_read(struct client_wire *w, ssize_t n, const char *base,
                             struct dun_slice *out)
{
    *out = dun_slice("", 0);
    if (n < 0) return n == UV_EOF ? CLIENT_WIRE_END : uv_strerror((int)n);
    *out = dun_slice(base, (size_t)n);
    if (w->tls == NULL) return NULL;
    w->in.len = 0;
    dun_err e = tls_client_receive(w->tls, *out, &w->in);
    *out = dun_buf_view(&w->in);
    int status = client_wire_write(w, dun_slice("", 0)); /* the handshake goes on */
    if (e != DUN_OK) return e == DUN_E_CLOSED ? CLIENT_WIRE_END : tls_client_why(w->tls);
    return status == 0 ? NULL : uv_strerror(status);
}

void client_wire_open(struct client_wire *w, uv_tcp_t *tcp, const struct client_server *server)
{
    w->tcp = tcp;
    (void)uv_tcp_nodelay(tcp, 1); /* callers batch what they write */
    if (!server->tls) return;
    char name[DUN_HOST_MAX + 1];
    client_server_name(server, name);
    w->tls = tls_client_create(server->trust, name);
    int status = client_wire_write(w, dun_slice("", 0));
    (void)status; /* shows as a failed read */
}

uint32_t client_wire_round_trip_ms(const struct client_wire *w)
{
    uv_os_fd_t fd;
    struct tcp_info info = {0};
    socklen_t len = sizeof info;
    if (uv_fileno((uv_handle_t *)w->tcp, &fd) != 0 ||
        getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) != 0)
        return 0;
    return info.tcpi_rtt / 1000;
}

static void on_closed(uv_handle_t *h)
{
    dun_free(h);
}

void client_wire_close(struct client_wire *w)
{
    if (w->tcp == NULL) return;
    if (w->tls != NULL) {
        w->out.len = 0;
        tls_client_end(w->tls, &w->out);
        (void)write_raw(w, dun_buf_view(&w->out));
    }
    w->tcp->data = NULL;
    uv_close((uv_handle_t *)w->tcp, on_closed);
    tls_client_destroy(w->tls);
    dun_buf_deinit(&w->out);
    *w = (struct client_wire){.in = w->in};
}

void client_wire_deinit(struct client_wire *w)
{
    client_wire_close(w);
    dun_buf_deinit(&w->in);
}
