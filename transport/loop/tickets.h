/* transport/loop/tickets.h: the keys of TLS tickets, the same at all peers; see tickets.c.
 * Threads: that of the first worker. */
#ifndef DUN_TRANSPORT_LOOP_TICKETS_H
#define DUN_TRANSPORT_LOOP_TICKETS_H

#include "transport/loop/loop.h"
#include "transport/tls/tls_server.h"

/* The store keeps the keys in a namespace of its own, which no client can name. */
extern const struct store_namespace tickets_namespace;

struct tickets {
    struct loop *l;
    struct tls_server *tls;
    uint8_t keys[TLS_TICKET_KEYS_MAX][TLS_TICKET_KEY_BYTES]; /* newest first */
    uint32_t count;
    uint64_t seq, epoch; /* of the newest */
    uint64_t since_ms;   /* that this peer has it */
    uint64_t asked_ms;   /* for another one; 0: not yet */
};

void tickets_tick(struct tickets *t); /* once a second */
void tickets_open(struct tickets *t); /* the peer is becoming an edge */

#endif
