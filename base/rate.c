/* base/rate.c: see the header. */
#include "base/rate.h"

bool dun_rate_idle(const struct dun_rate *r, uint64_t now_us)
{
    return r->due_us <= now_us;
}

bool dun_rate_take(struct dun_rate *r, struct dun_rate_limit limit, uint64_t now_us)
{
    uint64_t ahead_us = dun_rate_idle(r, now_us) ? 0 : r->due_us - now_us;
    if (ahead_us >= limit.burst_us) return false;
    r->due_us = now_us + ahead_us + limit.interval_us;
    return true;
}

bool dun_rate_window_take(struct dun_rate_window *w, uint32_t window, uint64_t amount, uint32_t max)
{
    if (w->window != window) *w = (struct dun_rate_window){.window = window};
    if (amount > max || w->used > max - amount) return false;
    w->used += (uint32_t)amount;
    return true;
}
