/* transport/routes/status.h: what a peer says of its routes.
 * Its report has the object "routes", with "hash" and the array "at". That has an
 * entry for each configured route, so that one without a holder shows too. An entry has the "name", the "way"
 * (export, import or direct), and the other members of route_status unless they are 0.
 * Stalled routes with the same "why" have the same number "cause", also where the text is left out. */
#ifndef DUN_TRANSPORT_ROUTES_STATUS_H
#define DUN_TRANSPORT_ROUTES_STATUS_H

#include "transport/routes/table.h"

enum {
    ROUTE_WHY_MAX = 320,
    ROUTE_STALL_MS = 10000 /* Kafka may need 8 s for a new leader, so less is no trouble */
};

struct route_status {
    bool holds;
    uint64_t lag;     /* messages that Kafka lacks, or records that the tree lacks */
    uint64_t records; /* that this peer has moved; only in the metrics */
    uint64_t losses;  /* since the route began, at all its holders */
    uint64_t loss_age_s;
    uint64_t stalled_s; /* for how long it has been unable to work; 0 below ROUTE_STALL_MS */
    /* Of a stalled export: in about so long its backlog fills the memory. 0: not within a day. */
    uint64_t lasts_s;
    /* Of a stall, with the remedy. So that a report stays small, only its first entries have it. */
    char why[ROUTE_WHY_MAX];
};

/* @all has an entry for each route of @t. Beyond about @room bytes, healthy routes are left out first. */
void route_status_write(const struct route_table *t, const struct route_status *all, size_t room,
                        struct dun_buf *out);
void route_status_write_metrics(const struct route_table *t, const struct route_status *all,
                                struct dun_buf *out);

#endif
