/* store/sessions/cost.h: what the parts of a session count towards state_memory.
 * Voters refuse operations by these numbers, so they must be the same on every platform and in every release,
 * and cannot come from sizeof. They are about what the parts take on a 64-bit system. */
#ifndef DUN_STORE_SESSIONS_COST_H
#define DUN_STORE_SESSIONS_COST_H

#include "base/buf.h"

enum {
    SESSION_STATE_COST = 96,
    SESSION_SHARE_COST = 1344,
    SESSION_UNRELEASED_COST = 4,
    SESSION_PENDING_COST = 64,
    /* A text adds to each of these four. */
    SESSION_WINDOW_BYTES = 16,
    SESSION_RECORD_BYTES = 112,
    SESSION_SUB_BYTES = 80,
    SESSION_WILL_BYTES = 16,
    SESSION_COST_STEP = 16
};

/* Ordinary clients cannot work with less than this; see store/state_memory.h. */
enum {
    SESSION_SMALL_WILL_MAX = 1024,
    SESSION_FEW_SHARES = 8,
    SESSION_FEW_UNRELEASED = 64,
    SESSION_FEW_DELIVERIES = 64
};

static inline uint64_t session_cost(uint64_t bytes)
{
    return (bytes + SESSION_COST_STEP - 1) / SESSION_COST_STEP * SESSION_COST_STEP;
}

static inline uint64_t session_sub_cost(struct dun_slice filter)
{
    return session_cost(SESSION_SUB_BYTES + filter.len);
}

static inline uint64_t session_will_cost(struct dun_slice will)
{
    return will.len == 0 ? 0 : session_cost(SESSION_WILL_BYTES + will.len);
}

static inline uint64_t session_window_cost(size_t len)
{
    return len == 0 ? 0 : session_cost(SESSION_WINDOW_BYTES + len);
}

#endif
