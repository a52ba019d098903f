/* transport/hub/log/gap.c: see the header. */
#include "transport/hub/log/gap.h"

#include "base/assert.h"

_Static_assert(HUB_GAP_NOT_ALLOWED + 1 == (int)COUNTER_SLOTS_BY_GAP, "one number for each");

const char *hub_gap_text(enum hub_gap gap)
{
    switch (gap) {
    case HUB_GAP_NONE: break;
#define X(name, text) \
    case name: return text;
        HUB_GAP_MAP(X)
#undef X
    }
    DUN_UNREACHABLE();
}

struct sub_gap sub_gap_at(const struct store_msg *first, const struct store_msg *last)
{
    return (struct sub_gap){HUB_GAP_UNREADABLE, first->seq, last->seq, last->epoch};
}

enum hub_gap sub_gap_reason(const struct store_position *pos)
{
    if (pos->forgotten) return HUB_GAP_EPOCH_CHANGED;
    return pos->evicted ? HUB_GAP_EVICTED : HUB_GAP_EXPIRED;
}

struct sub_gap sub_gap_of(const struct log_span *span)
{
    const struct store_position *pos = &span->pos;
    DUN_ASSERT(span->loss != LOG_NO_LOSS);
    if (span->loss == LOG_TRIMMED)
        return (struct sub_gap){sub_gap_reason(pos), span->next + 1, pos->first_seq - 1,
                                pos->epoch};
    return (struct sub_gap){span->loss == LOG_OTHER_EPOCH ? HUB_GAP_EPOCH_CHANGED
                                                          : HUB_GAP_UNKNOWN_POSITION,
                            1, log_end(pos), pos->epoch};
}
