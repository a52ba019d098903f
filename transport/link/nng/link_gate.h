/* transport/link/nng/link_gate.h: enforces rules (1) to (3) of link_strangers.h at the gossip port.
 * (4) NNG does not report a connection before its greeting, but it takes a descriptor that a
 *     client could use. So each check also finds these connections. They too have
 *     LINK_STRANGER_MS, or LINK_HURRY_MS while there are more than LINK_STRANGERS_MAX of them.
 * Connections are closed by the next check: within LINK_LOOK_MS, or half a second if the process
 * has 100,000 descriptors besides those of clients. While nothing has to be closed, there is only
 * one check a second for (4), or one in 10 s with that many descriptors. Between two checks there
 * may be more connections than (2) allows, but at most LINK_INBOUND_MAX: then a newcomer waits for
 * the next check. */
#ifndef DUN_TRANSPORT_LINK_GATE_H
#define DUN_TRANSPORT_LINK_GATE_H

#include "base/err.h"
#include "base/limits.h"
#include "base/map.h"
#include "transport/link/link_strangers.h"

#include <nng/nng.h>
#include <pthread.h>
#include <sodium.h>
#include <stdbool.h>
#include <stdint.h>

enum {
    LINK_HURRY_MS = 300,           /* NNG may take 100 ms to report a connection that has greeted */
    LINK_LOOK_MS_MAX = 1000,       /* longest pause between two checks */
    LINK_LOOK_RARE_MS_MAX = 10000, /* the same while nothing has to be closed */
};

struct link_gate {
    pthread_t thread; /* makes the checks, so that no thread of NNG is kept from packets */
    bool started;
    int fds;              /* opened at the start, for when descriptors run out */
    int hand;             /* duplicate of the descriptor being checked */
    nng_sockaddr here;    /* where the port listens */
    uint32_t pause_ms;    /* from the last look to the next */
    uint32_t silent;      /* connections without a greeting at the last check */
    uint32_t patience_ms; /* with those, in the present check */
    uint64_t next_ms;     /* next check, unless something has to be closed sooner */
    uint8_t hash_key[crypto_shorthash_KEYBYTES];

    pthread_mutex_t lock; /* guards all below */
    pthread_cond_t wake;
    bool stopping;
    bool roused;             /* ends a long pause: a connection has come, or the gate stops */
    struct dun_map conns;    /* by pipe id */
    struct dun_map ends;     /* the same by addresses */
    uint32_t strangers;      /* without a valid packet so far; not counting the doomed */
    uint32_t doomed;         /* to be closed */
    uint32_t cut;            /* closed, but NNG has not yet reported it */
    uint64_t looks;          /* checks so far */
    struct dun_list waiting; /* the strangers, oldest first */
    uint64_t clock_ms;       /* advances with the checks, so not while the process is suspended */
};

enum link_gate_entry {
    LINK_GATE_SHUT, /* no place left: the caller closes the connection */
    LINK_GATE_IN,
    LINK_GATE_CROWDED, /* in, and an older one has to go */
};

/* Errors: DUN_E_IO, nothing is left open. */
dun_err link_gate_open(struct link_gate *g) DUN_MUST_USE;
/* Starts the checks. @listener must be started. Returns NNG's result. */
int link_gate_start(struct link_gate *g, nng_listener listener) DUN_MUST_USE;
/* No connection is closed by the gate once it returns. */
void link_gate_stop(struct link_gate *g);
/* After link_gate_stop, and once the socket is closed. */
void link_gate_close(struct link_gate *g);

/* Any thread. A pipe that is not in is ignored by all but the first. */
enum link_gate_entry link_gate_enter(struct link_gate *g, nng_pipe pipe); /* before it reads */
void link_gate_heard(struct link_gate *g, nng_pipe pipe);  /* it delivered a valid packet */
void link_gate_refuse(struct link_gate *g, nng_pipe pipe); /* it is no peer of this cluster */
void link_gate_leave(struct link_gate *g, nng_pipe pipe);  /* before its descriptor is closed */

#endif
