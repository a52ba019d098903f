/* transport/link/nng/link_nng.h: the gossip plane: one PULL socket that listens, and one PUSH socket
 * for each address that we send to. */
#ifndef DUN_TRANSPORT_LINK_NNG_H
#define DUN_TRANSPORT_LINK_NNG_H

#include "transport/link/link_impl.h"

#include <nng/nng.h>

enum {
    LINK_URL_MAX = DUN_ADDR_MAX + 16,
    LINK_RECONNECT_MS_MAX = 250,
    LINK_DIAL_MS_MAX = 3000, /* for two round trips; the kernel repeats a SYN after 1, 3, 7 s */
    LINK_IDLE_MS = 15000,    /* an address that does not answer is dialled no longer after that */
    LINK_QUIET_MS = 50, /* from the last use of a connection to its close; see link_out.c (3) */
    LINK_CLOSE_MS_MAX = 3000, /* link_destroy waits for NNG no longer than this */
};

static inline void link_url(const struct dun_addr *a, char out[LINK_URL_MAX])
{
    static const char scheme[] = "tcp://";
    memcpy(out, scheme, sizeof scheme - 1);
    dun_addr_print(a->host, a->port, out + sizeof scheme - 1, LINK_URL_MAX - (sizeof scheme - 1));
}

/* link_in.c. Binds and starts to receive; @a gets the real port. Errors, with @reason for people:
 * DUN_E_IN_USE, DUN_E_CONFIG (not an address of this host), DUN_E_DENIED (no /proc), others. */
dun_err link_in_open(struct link_in **out, struct link *l, struct dun_addr *a,
                     const char **reason) DUN_MUST_USE;
void link_in_stop(struct link_in *in);  /* no packet is delivered once it returns; NULL is fine */
void link_in_close(struct link_in *in); /* after link_in_stop and LINK_QUIET_MS; NULL is fine */

/* link_out.c; for the one caller of link.h (3). */
struct link_out *link_out_create(struct link *l);
/* Errors: as link_send. */
dun_err link_out_send(struct link_out *o, const char *addr, struct dun_slice packet) DUN_MUST_USE;
void link_out_forget(struct link_out *o, const char *addr);
/* No loss is reported once it returns; what is queued still goes out for a while. */
void link_out_stop(struct link_out *o);
void link_out_destroy(struct link_out *o); /* after link_out_stop and LINK_QUIET_MS */

#endif
