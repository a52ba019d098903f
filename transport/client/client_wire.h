/* transport/client/client_wire.h: the bytes of one connection, with TLS where the URL says so. */
#ifndef DUN_TRANSPORT_CLIENT_CLIENT_WIRE_H
#define DUN_TRANSPORT_CLIENT_CLIENT_WIRE_H

#include "base/buf.h"
#include "transport/client/client_servers.h"

#include <uv.h>

struct client_wire {
    uv_tcp_t *tcp; /* NULL: closed */
    struct tls_client *tls;
    struct dun_buf out, in;
};

/* Takes @tcp, a connection to @server. Sends what TLS begins with. */
void client_wire_open(struct client_wire *w, uv_tcp_t *tcp, const struct client_server *server);
/* What was read last stays valid: the caller may be working on it. Another open() may follow. */
void client_wire_close(struct client_wire *w);
void client_wire_deinit(struct client_wire *w);
/* What the socket does not take at once is copied. Errors of libuv; one that comes later shows as a
 * failed read. */
int client_wire_write(struct client_wire *w, struct dun_slice bytes) DUN_MUST_USE;
/* @n, @base: as libuv read them; @n may be an error. Sets *out to the server's bytes, valid until
 * the next call; empty if there are none yet. Returns NULL, or why the connection has ended. */
const char *client_wire_read(struct client_wire *w, ssize_t n, const char *base,
                             struct dun_slice *out);
/* The smoothed round trip of the socket; 0: unknown. */
uint32_t client_wire_round_trip_ms(const struct client_wire *w);

#endif
