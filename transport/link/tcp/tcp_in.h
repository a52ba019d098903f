/* transport/link/tcp/tcp_in.h: the replication port, and the connections that peers dial to it.
 * (1) A connection gets one read per turn of the loop, so a busy one delays nothing for long.
 * (2) Packets are opened and delivered where they were read. A buffer grows with the bytes that
 *     arrive, never with a length that is only announced.
 * (3) Unauthenticated connections follow link_strangers.h, whether they have greeted or not.
 * Threads: the loop's, between attach and detach. */
#ifndef DUN_TRANSPORT_LINK_TCP_IN_H
#define DUN_TRANSPORT_LINK_TCP_IN_H

#include "transport/link/link_impl.h"

/* Binds; @a gets the real port. Errors, with @reason for people: DUN_E_IN_USE, DUN_E_CONFIG (not an
 * address of this host), DUN_E_IO. */
dun_err tcp_in_open(struct tcp_in **out, struct link *l, struct dun_addr *a,
                    const char **reason) DUN_MUST_USE;
void tcp_in_attach(struct tcp_in *in, struct uv_loop_s *loop);
void tcp_in_detach(struct tcp_in *in);  /* closes the port and all its connections */
void tcp_in_destroy(struct tcp_in *in); /* NULL is fine */

#endif
