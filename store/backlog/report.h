/* store/backlog/report.h: what an operator sees of this peer's backlogs; see README.md. */
#ifndef DUN_STORE_BACKLOG_REPORT_H
#define DUN_STORE_BACKLOG_REPORT_H

#include "store/state/losses.h"

enum { STORE_LARGEST_BACKLOGS = 5 };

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
