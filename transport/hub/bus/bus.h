/* transport/hub/bus/bus.h: typed messages between the workers of all peers.
 * A message is a msgpack array of its type and that type's fields. It may be lost, and its fields
 * are untrusted until the handler has parsed them. A worker ignores a type that it has no handler
 * for, so a release may add types. Whoever sends much uses a window (presence/window.h). */
#ifndef DUN_TRANSPORT_HUB_BUS_BUS_H
#define DUN_TRANSPORT_HUB_BUS_BUS_H

#include "transport/hub/state/hub_state.h"

/* name, number on the wire, fields after the type. Other releases rely on both numbers. */
#define BUS_TYPE_MAP(X)                                                                            \
    X(BUS_ASK, 1, 5)          /* presence/query.c */                                               \
    X(BUS_TELL, 2, 13)        /* presence/query.c */                                               \
    X(BUS_JOIN, 3, 5)         /* presence/join.c */                                                \
    X(BUS_LEAVE, 4, 5)        /* presence/join.c */                                                \
    X(BUS_REPORT, 5, 1)       /* loop/report/reports.c; the core takes it, so no worker gets it */ \
    X(BUS_RELAY, 6, 2)        /* hub/bus/relay.c */                                                \
    X(BUS_CENSUS, 7, 4)       /* presence/census.c */                                              \
    X(BUS_RECOUNT, 8, 1)      /* presence/census.c */                                              \
    X(BUS_TOLD, 9, 1)         /* presence/webhook.c */                                             \
    X(BUS_SOLE, 10, 3)        /* presence/sole.c */                                                \
    X(BUS_ROUTED, 11, 3)      /* hub/bus/router.c, in the core */                                  \
    X(BUS_RECEIPT, 12, 6)     /* from hub/bus/router.c to presence/query.c */                      \
    X(BUS_DELEGATE, 13, 5)    /* presence/delegate.c */                                            \
    X(BUS_RESULT, 14, 7)      /* presence/delegate.c */                                            \
    X(BUS_VIEW_ASK, 15, 3)    /* protocol/admin/view.c; for the admin listener only */             \
    X(BUS_VIEW_PART, 16, 4)   /* likewise */                                                       \
    X(BUS_PROBE, 17, 4)       /* presence/window.c */                                              \
    X(BUS_ECHO, 18, 4)        /* likewise */                                                       \
    X(BUS_PENDING, 19, 4)     /* presence/delegate.c */                                            \
    X(BUS_EVICT, 20, 1)       /* from presence/directory.c to presence/sole.c */                   \
    X(BUS_CLOCK, 21, 1)       /* presence/sole.c */                                                \
    X(BUS_STOP_ASK, 22, 2)    /* protocol/admin/stop_poll.c */                                     \
    X(BUS_STOP_REPLY, 23, 3)  /* likewise; for the admin listener only */                          \
    X(BUS_DRAIN_ASK, 24, 3)   /* protocol/api/api_drain.c */                                       \
    X(BUS_DRAIN_REPLY, 25, 3) /* likewise; for the workers and the admin listener */               \
    X(BUS_RELAY_ASK, 26, 2)   /* hub/bus/relay.c */                                                \
    X(BUS_RELAY_TAKEN, 27, 1) /* likewise */

enum bus_type {
#define X(name, number, fields) name = (number),
    BUS_TYPE_MAP(X)
#undef X
        BUS_TYPE_END
};
_Static_assert((int)BUS_TYPE_END <= (int)BUS_TYPES_MAX, "each type has a place for its handler");

/* Registers the one handler of @type. */
void bus_listen(struct hub *h, enum bus_type type, bus_handler handler);
/* Starts a message in the empty buffer @b. The caller appends the fields. */
void bus_begin(struct dun_buf *b, enum bus_type type);
/* Sends @b to the other workers of @to_peer, or, if that is NULL, of all peers that it may concern
 * (router.h).
 * Errors: DUN_E_OVERLOADED. */
dun_err bus_send(struct hub *h, const char *to_peer, const struct dun_buf *b) DUN_MUST_USE;
/* As bus_send(), for senders that treat a refused message like a lost one. It is counted. */
void bus_cast(struct hub *h, const char *to_peer, const struct dun_buf *b);
/* Passes a message from another worker to its handler. */
void bus_receive(struct hub *h, const char *from_peer, struct dun_slice message);

#endif
