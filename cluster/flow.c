/* cluster/flow.c: see the header. */
#include "cluster/flow.h"

#include "base/assert.h"

static uint64_t window(const struct flow *f)
{
    DUN_ASSERT(f->taken <= f->sent);
    uint64_t most = 2 * f->past;
    if (most < FLOW_MIN) most = FLOW_MIN;
    if (most > FLOW_MAX) most = FLOW_MAX;
    return most;
}

bool flow_room(const struct flow *f, uint64_t unsent)
{
    return f->sent + unsent - f->taken < window(f);
}

bool flow_spare_room(const struct flow *f, uint64_t unsent)
{
    return f->sent + unsent - f->taken < window(f) / 4 * 3;
}

void flow_took(struct flow *f, uint64_t now_ms, uint64_t sum)
{
    DUN_ASSERT(f->span_taken <= f->taken);
    if (sum <= f->taken || sum > f->sent) return;
    uint64_t age_ms = now_ms - f->span_ms;
    f->taken = sum;
    if (age_ms < FLOW_SPAN_MS) return;
    /* On a busy return path acknowledgements arrive late, so scale to the time that has passed. */
    f->past = (sum - f->span_taken) * FLOW_SPAN_MS / age_ms;
    f->span_ms = now_ms;
    f->span_taken = sum;
}

void flow_lost(struct flow *f)
{
    f->taken = f->span_taken = f->sent;
    f->past = 0;
}

bool flow_owes(const struct flow *f)
{
    DUN_ASSERT(f->reported <= f->received);
    return f->received - f->reported >= FLOW_MIN / 4;
}
