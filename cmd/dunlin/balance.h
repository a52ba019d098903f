/* cmd/dunlin/balance.h: plans the rounds of `dunlin rebalance`. Pure functions.
 * A peer can only disconnect a client; DNS or a balancer decides where it goes. So each round takes
 * clients from the fullest peers, and the next one learns from the result how many it takes to
 * move one for good.
 * (1) The rounds end: progress lowers a whole number, and only so many moves may pass without it. */
#ifndef DUN_CMD_DUNLIN_BALANCE_H
#define DUN_CMD_DUNLIN_BALANCE_H

#include "base/limits.h"

#include <stdbool.h>
#include <stdint.h>

struct balance_peer {
    char name[DUN_NAME_MAX + 1];
    uint64_t clients;
    uint64_t count; /* balance_plan() sets these two: what the round asks of this peer */
    uint32_t rate;
};

/* Set the first two fields, and zero the rest. */
struct balance {
    uint32_t rate;          /* of all peers together */
    uint32_t tolerance;     /* in per cent of the mean */
    uint64_t excess;        /* clients above the mean before the last round */
    uint64_t planned;       /* moves of the last round */
    uint64_t watermark;     /* the excess at the last progress, */
    uint64_t futile;        /* and the moves */
    uint32_t futile_rounds; /* and rounds since then */
};

enum balance_verdict {
    BALANCE_EVEN,
    BALANCE_MOVE, /* the peers have their counts and rates */
    BALANCE_STUCK /* the moved clients do not arrive at the peers that have too few */
};

/* Call it before each round, with the present numbers of clients. @count is at least 1. */
enum balance_verdict balance_plan(struct balance *b, struct balance_peer *peers, uint32_t count);
uint64_t balance_total(const struct balance_peer *peers, uint32_t count);

#endif
