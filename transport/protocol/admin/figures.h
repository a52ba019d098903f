/* transport/protocol/admin/figures.h: the numbers in a peer's report that the dashboard draws. */
#ifndef DUN_TRANSPORT_PROTOCOL_ADMIN_FIGURES_H
#define DUN_TRANSPORT_PROTOCOL_ADMIN_FIGURES_H

#include "transport/codec/json_obj.h"
#include "transport/status/status.h"

enum { FIGURES_BUCKETS = COUNTER_BOUNDS + 1 };

/* Totals count from the start of the peer's process. */
struct figures {
    uint64_t at_ms; /* by the peer's monotonic clock; 0: there is no report */
    uint64_t published, delivered;
    /* By enum hub_gap. The first is the recoveries without a gap. */
    uint64_t gaps[COUNTER_SLOTS_BY_GAP];
    uint64_t commits[FIGURES_BUCKETS]; /* the histogram of COUNTER_COMMIT */
    int32_t spare;                     /* of a voter; see struct change_status */
};

/* Writes the member "figures". It also has the memory, and the groups that the peer leads: a
 * hexadecimal digit for each four, the first group in the lowest bit. */
void figures_write(struct json_obj *report, const struct hub_status *st, uint64_t now_ms);
/* @object: valid JSON from another peer. What is absent or malformed reads as 0. */
void figures_read(struct dun_slice object, struct figures *out);

#endif
