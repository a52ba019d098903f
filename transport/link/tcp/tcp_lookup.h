/* transport/link/tcp/tcp_lookup.h: the socket addresses of an advertised "host:port".
 * Why not uv_getaddrinfo(): a loop cannot end while that waits for a name server. A name is looked
 * up by a detached thread instead, and a numeric address at once. */
#ifndef DUN_TRANSPORT_LINK_TCP_LOOKUP_H
#define DUN_TRANSPORT_LINK_TCP_LOOKUP_H

#include "base/addr.h"

#include <netdb.h>

struct tcp_lookup;

struct tcp_lookup *tcp_lookup_create(const struct dun_addr *a);
void tcp_lookup_destroy(struct tcp_lookup *k); /* does not wait; NULL is fine */
bool tcp_lookup_done(const struct tcp_lookup *k);
/* Once it is done: each address in turn, again and again. NULL: the name has none. */
const struct addrinfo *tcp_lookup_next(struct tcp_lookup *k);

#endif
