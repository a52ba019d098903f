/* transport/client/client_dial.h: from the list of servers to one connected socket.
 * Why: an address that does not answer must cost a quarter of a second, not a timeout. So the next
 * one is tried beside it, as in RFC 8305 ("happy eyeballs"), and the first that answers is taken.
 * Which comes next is client_places.h's business; here are the sockets and the resolver.
 * (1) An attempt ends with a connection, or when all places of the round have failed.
 * (2) The callback runs once for each client_dial_start, never from inside it, and not at all
 *     after client_dial_destroy.
 * (3) Addresses that are known are used while the resolver takes its time. */
#ifndef DUN_TRANSPORT_CLIENT_CLIENT_DIAL_H
#define DUN_TRANSPORT_CLIENT_CLIENT_DIAL_H

#include "base/err.h"
#include "transport/client/client_places.h"

#include <uv.h>

enum {
    CLIENT_WHY_MAX = 800,     /* a sentence for people */
    CLIENT_CONNECT_MS = 2000, /* per address */
    CLIENT_BESIDE_MS = 250,   /* without an answer for that long, the next one is tried too */
    CLIENT_RACE_MAX = 8,      /* connections under way at once */
    /* How long an attempt waits for the resolver: */
    CLIENT_LOOKUP_MS = 12 * 1000, /* without any address: two dead name servers, 5 s each */
    CLIENT_LOOKUP_OLD_MS = 50,    /* if only old answers are to be renewed; else CLIENT_BESIDE_MS */
};

struct client_dial;

/* DUN_OK: @tcp is connected, on the heap, the callee's: uv_close it, then dun_free it. @to is
 * where. Otherwise both are NULL, and @why says what was tried and what the system answered. */
typedef void (*client_dial_cb)(void *ctx, dun_err e, uv_tcp_t *tcp, const struct client_target *to,
                               const char *why);

/* @places, @prng: borrowed until client_dial_destroy. @connect_ms: 0 = CLIENT_CONNECT_MS. */
struct client_dial *client_dial_create(uv_loop_t *loop, struct client_places *places,
                                       uint32_t connect_ms, struct dun_prng *prng,
                                       client_dial_cb cb, void *ctx);
/* Not while an attempt is under way. */
void client_dial_start(struct client_dial *d);
/* Likewise, for a caller that makes no second attempt. This one tries all addresses, whatever became
 * of them before. Once none is left it asks the resolver again, and tries the new ones too. */
void client_dial_start_only(struct client_dial *d);
/* Ends the attempt, if one is under way, without a callback. A late answer of the resolver still
 * serves the next attempt, whose callback gets @ctx. */
void client_dial_reset(struct client_dial *d, void *ctx);
/* Also while an attempt is under way, and from the callback. */
void client_dial_destroy(struct client_dial *d);

#endif
