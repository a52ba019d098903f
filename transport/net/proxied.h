/* transport/net/proxied.h: reads the PROXY header of a connection, before its stream begins.
 * Why: what follows the header may be encrypted, so only the stream may read it.
 * (1) Nothing after the header is taken from the socket.
 * (2) At most PROXY_HEADER_MAX bytes of an incomplete header are kept. The session's deadline for
 *     a first request holds for the header too.
 * Threads: the worker's own. */
#ifndef DUN_TRANSPORT_LOOP_PROXIED_H
#define DUN_TRANSPORT_LOOP_PROXIED_H

#include "transport/codec/proxy.h"

struct addr_share;

/* Whose connection it is. */
struct conn_from {
    struct dun_ip ip;
    struct addr_share *share; /* of the address; NULL: it is not limited */
    uint8_t metrics;          /* as in struct session */
    bool masked;              /* likewise */
    uint8_t first_s;          /* as in struct loop_listener */
};

/* Says what becomes of a connection. @e: of proxy_decode(). @h: if that is DUN_OK. @from: the
 * balancer; to be replaced by its client. Errors: the connection is to be closed. */
typedef dun_err proxied_decide(void *ctx, dun_err e, const struct proxy_header *h,
                               struct conn_from *from);

struct proxied; /* a connection whose header is not complete */

struct proxied *proxied_create(proxied_decide *decide, void *ctx);
void proxied_destroy(struct proxied *p); /* may be NULL */
/* Errors: DUN_E_MORE the header is incomplete; DUN_E_CLOSED; DUN_E_IO; those of decide(). */
dun_err proxied_read(struct proxied *p, int fd, struct conn_from *from) DUN_MUST_USE;

#endif
