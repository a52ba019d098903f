/* store/sessions/event_time.h: the time of day in an event (events.h). All voters must write the
 * same time, but each measures the lag of the group's clock by itself. So a publish of commands has
 * its origin's store_lag_ms() as its `info`, unless that is 0. */
#ifndef DUN_STORE_SESSIONS_EVENT_TIME_H
#define DUN_STORE_SESSIONS_EVENT_TIME_H

#include "base/mp.h"
#include "store/store.h"

/* The result borrows from @b. */
static inline struct dun_slice event_time_info(const struct store *s, uint32_t group,
                                               struct dun_buf *b)
{
    int64_t lag_ms = store_lag_ms(s, group);
    if (lag_ms != 0) mp_write_uint(b, (uint64_t)lag_ms);
    return dun_buf_view(b);
}

static inline uint64_t event_time_ms(uint64_t clock_ms, struct dun_slice info)
{
    struct mp_reader r = mp_reader(info);
    return clock_ms + (info.len == 0 ? 0 : mp_read_uint(&r));
}

#endif
