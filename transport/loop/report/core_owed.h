/* transport/loop/report/core_owed.h: finds and logs the recent losses of messages that MQTT sessions were owed.
 * Why: MQTT cannot tell a client of a gap, and a loss takes only a moment. So it stays in the status for long
 * enough to raise an alert. */
#ifndef DUN_TRANSPORT_LOOP_REPORT_CORE_OWED_H
#define DUN_TRANSPORT_LOOP_REPORT_CORE_OWED_H

#include "transport/status/status.h"

enum { CORE_OWED_RECENT_MS = 600000 }; /* a series of losses ends after so long without one */

/* Zero-initialise to start. */
struct core_owed {
    struct owed_series {
        uint64_t total;    /* the store's count, at the last look */
        uint64_t lost;     /* in this series */
        uint64_t until_ms; /* when the series ends */
        struct dun_log_throttle log;
    } of[STORE_LOSS_CAUSES];
};

/* Sets @st->owed_lost from @st->backlogs. @name is this peer's. */
void core_owed_look(struct core_owed *o, struct hub_status *st, uint64_t now_ms, const char *name,
                    const struct dun_log *log);

#endif
