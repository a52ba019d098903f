/* cluster/vsr/walls.c: see the header. */
#include "cluster/vsr/walls.h"

#include "base/assert.h"

void walls_note(struct walls *w, uint32_t slot, uint64_t wall_ms, uint64_t since_ms,
                uint64_t now_ms)
{
    DUN_ASSERT(since_ms <= now_ms);
    int64_t least_ms = (int64_t)(wall_ms - now_ms), most_ms = (int64_t)(wall_ms - since_ms);
    /* The closest upper bound so far holds until the clock is seen beyond it. */
    if (!replica_in(w->known, slot) || most_ms < w->most_ms[slot] || least_ms > w->most_ms[slot])
        w->most_ms[slot] = most_ms;
    w->least_ms[slot] = least_ms;
    w->known |= replica_bit(slot);
}

static void insert_in_order(int64_t *list, uint32_t count, int64_t value)
{
    for (; count > 0 && list[count - 1] > value; count--)
        list[count] = list[count - 1];
    list[count] = value;
}

struct walls_span walls_of_quorum(const struct walls *w, uint64_t slots, uint32_t quorum,
                                  uint64_t now_ms)
{
    DUN_ASSERT(replica_count(slots) <= DUN_VOTERS_MAX);
    int64_t least_ms[DUN_VOTERS_MAX], most_ms[DUN_VOTERS_MAX];
    uint32_t count = 0;
    for (uint64_t left = slots & w->known; left != 0; left &= left - 1, count++) {
        uint32_t slot = (uint32_t)__builtin_ctzll(left);
        insert_in_order(least_ms, count, w->least_ms[slot]);
        insert_in_order(most_ms, count, w->most_ms[slot]);
    }
    if (quorum == 0 || count < quorum) return (struct walls_span){};
    return (struct walls_span){.reached_ms = now_ms + (uint64_t)least_ms[count - quorum],
                               .not_passed_ms = now_ms + (uint64_t)most_ms[quorum - 1]};
}
