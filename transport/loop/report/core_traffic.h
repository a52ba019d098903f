/* transport/loop/report/core_traffic.h: what the core sends to each voter and hears from it.
 * Why: a link may be dead in one direction or on one plane only, and the totals of all links do
 * not show that. Only voters are counted, so strangers cannot make this grow.
 * Threads: that of the core at the time. */
#ifndef DUN_TRANSPORT_LOOP_REPORT_CORE_TRAFFIC_H
#define DUN_TRANSPORT_LOOP_REPORT_CORE_TRAFFIC_H

#include "transport/status/status.h"

struct core_traffic {
    uint32_t count;
    struct {
        struct hub_peer peer; /* only its name and its byte counts are kept here */
        uint64_t heard_ms[2]; /* by plane */
    } at[DUN_VOTERS_MAX];
};

/* From now on counts for @voters, except @self. Those that stay keep their counts. @t starts zeroed. */
void core_traffic_follow(struct core_traffic *t, const struct voter_names *voters, const char *self,
                         uint64_t now_ms);
/* Others than these voters are ignored. */
void core_traffic_sent(struct core_traffic *t, enum node_plane plane, const char *to, size_t bytes);
void core_traffic_heard(struct core_traffic *t, enum node_plane plane, const char *from,
                        size_t bytes, uint64_t now_ms);
/* Returns when the last packet came, or 0 if none has. */
uint64_t core_traffic_heard_ms(const struct core_traffic *t, enum node_plane plane,
                               const char *from);
/* Fills in @st->peers, with the causes in @st->node.missing. */
void core_traffic_report(const struct core_traffic *t, uint64_t now_ms, struct hub_status *st);

#endif
