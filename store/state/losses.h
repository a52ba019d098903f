/* store/state/losses.h: the owed messages that a peer has lost; backlog/report.h shows them. */
#ifndef DUN_STORE_STATE_LOSSES_H
#define DUN_STORE_STATE_LOSSES_H

#include "base/limits.h"

#include <stdint.h>

enum store_loss_cause {
    STORE_LOSS_MEMORY, /* store.max_memory, or the namespace's */
    STORE_LOSS_TTL,    /* history_ttl */
    STORE_LOSS_CAUSES
};

/* The owed messages that this peer has given up since it started. Each counts once. */
struct store_losses {
    uint64_t count[STORE_LOSS_CAUSES];
    uint64_t last_ms; /* its group's clock at the last loss */
    enum store_loss_cause last_cause;
    char last_filter[DUN_CHANNEL_MAX + 1]; /* with the tree's root; empty: there was no loss */
};

#endif
