/* store/backlog/report.h: what an operator sees of this peer's backlogs; see README.md. */
#ifndef DUN_STORE_BACKLOG_REPORT_H
#define DUN_STORE_BACKLOG_REPORT_H

#include "base/limits.h"

#include <stdint.h>

enum { STORE_LARGEST_BACKLOGS = 5 };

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

struct store_backlog {
    char filter[DUN_CHANNEL_MAX + 1]; /* with the tree's root, and without the name of a share */
    uint64_t messages, bytes;
    uint64_t age_ms;      /* of its oldest message */
    uint32_t subscribers; /* sessions and shares */
};

struct store_backlogs {
    uint64_t messages, bytes; /* all that are owed, each once, also while the history has them */
    struct store_losses losses;
    uint64_t loss_age_ms; /* since the last loss, if there was one */
    uint32_t count;
    struct store_backlog largest[STORE_LARGEST_BACKLOGS]; /* by bytes, the largest first */
};

struct store;

/* For the store's writer. Its work does not grow with the backlogs. */
void store_backlogs(const struct store *s, struct store_backlogs *out);

#endif
