/* transport/health/clients.h: would the voters take the clients of the last edge?
 * No peer knows where a balancer or DNS sends clients, so it goes by evidence. */
#ifndef DUN_TRANSPORT_HEALTH_CLIENTS_H
#define DUN_TRANSPORT_HEALTH_CLIENTS_H

#include <stdbool.h>
#include <stdint.h>

struct clients_facts {
    bool edge_required;           /* the operator has said that clients use only edges */
    bool candidates;              /* any peer may become a voter, so clients use all alike */
    bool no_edges;                /* no edge takes clients at present */
    uint64_t at_voters, at_edges; /* clients */
};

enum clients_evidence {
    CLIENTS_SOME = 1, /* a voter has a client, which may be a stray one */
    CLIENTS_CANDIDATES = 2,
    CLIENTS_TENTH = 4, /* the voters have a tenth of all clients */
    CLIENTS_NO_EDGES = 8,
    /* What is enough for each command; docs/run/operations.md has the same table. */
    CLIENTS_FOR_DRAIN = CLIENTS_SOME | CLIENTS_CANDIDATES,
    CLIENTS_FOR_STOP = CLIENTS_CANDIDATES,
    CLIENTS_FOR_REBALANCE = CLIENTS_TENTH | CLIENTS_NO_EDGES
};

/* Returns a set of enum clients_evidence. */
unsigned clients_evidence(struct clients_facts f);

#endif
