/* transport/net/listen.h: binds the sockets on which clients connect. */
#ifndef DUN_TRANSPORT_LOOP_LISTEN_H
#define DUN_TRANSPORT_LOOP_LISTEN_H

#include "base/err.h"
#include "base/ip.h"
#include "base/limits.h"
#include "transport/hub/session.h"
#include "transport/net/stream.h"

#include <stddef.h>
#include <stdint.h>

enum { LOOP_LISTENERS_MAX = 8 };

/* A connection ends if its output is unacknowledged for so long: three heartbeats of an event stream. */
enum { LISTEN_UNHEARD_MS = 45000 };

/* Where clients connect. */
struct loop_listener {
    /* Each connection comes from a balancer, which first sends a PROXY header. Only trusted
     * addresses may connect. */
    bool proxied;
    const char *addr;                /* "host:port"; port 0 picks a free one */
    const struct stream_ops *stream; /* what carries the bytes, such as &stream_tcp, */
    void *carrier;                   /* and what it needs; must outlive the loop */
    const struct protocol *protocol; /* that clients begin with, such as &protocol_http */
    const char *key;                 /* the setting that @addr is from; NULL: client.listen */
    enum metrics_access metrics;     /* who gets /metrics and the status page here */
    uint8_t first_s; /* for a handshake and the first bytes; 0: stale_s of the hub */
};

/* Binds @count sockets to one address and fills @addr with what was bound. They are closed for
 * clients until listen_open(), yet no other process can have the address.
 * Errors: DUN_E_IN_USE, DUN_E_IO, DUN_E_CONFIG. */
dun_err listen_bind(const char *spec, uint32_t count, int *fds, char addr[DUN_ADDR_MAX + 1],
                    char *why, size_t why_size) DUN_MUST_USE;

/* Lets clients connect. Errors: DUN_E_IO, errno says why. */
dun_err listen_open(int fd) DUN_MUST_USE;
/* Of the @count sockets of one address, all connections of one client address go to the same; those
 * of an IPv6 /64 network count as one. Call it after listen_open() of each. Without it the kernel
 * chooses by the address and port of the client. Errors: DUN_E_IO, errno says why. */
dun_err listen_by_ip(int fd, uint32_t count) DUN_MUST_USE;
/* Connections are refused from now on, and those that wait to be accepted are reset. A client thus
 * tries its next address at once. The socket stays bound. */
void listen_shut(int fd);

struct sockaddr_storage;
struct dun_ip listen_ip_of(const struct sockaddr_storage *from);

#endif
