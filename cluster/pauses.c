/* cluster/pauses.c: see the header. */
#include "cluster/pauses.h"

#include "base/assert.h"

void pauses_add(struct pauses *p, uint64_t from_ms, uint64_t to_ms)
{
    DUN_ASSERT(from_ms < to_ms);
    DUN_ASSERT(p->count == 0 || p->at[(p->count - 1) % PAUSES_MAX].to_ms <= from_ms);
    p->at[p->count % PAUSES_MAX].from_ms = from_ms;
    p->at[p->count % PAUSES_MAX].to_ms = to_ms;
    p->count++;
}

uint64_t pauses_ran_ms(const struct pauses *p, uint64_t since_ms, uint64_t now_ms)
{
    DUN_ASSERT(since_ms <= now_ms);
    uint64_t ran_ms = now_ms - since_ms;
    for (uint64_t i = p->count; i > 0 && p->count - i < PAUSES_MAX; i--) {
        uint64_t from_ms = p->at[(i - 1) % PAUSES_MAX].from_ms;
        uint64_t to_ms = p->at[(i - 1) % PAUSES_MAX].to_ms;
        if (to_ms <= since_ms) break;
        ran_ms -= to_ms - (from_ms > since_ms ? from_ms : since_ms);
    }
    return ran_ms;
}

uint64_t pauses_longest_ms(const struct pauses *p, uint64_t from_ms, uint64_t to_ms)
{
    uint64_t longest_ms = 0;
    for (uint64_t i = p->count; i > 0 && p->count - i < PAUSES_MAX; i--) {
        uint64_t end_ms = p->at[(i - 1) % PAUSES_MAX].to_ms;
        uint64_t ms = end_ms - p->at[(i - 1) % PAUSES_MAX].from_ms;
        if (end_ms < from_ms) break;
        if (end_ms <= to_ms && ms > longest_ms) longest_ms = ms;
    }
    return longest_ms;
}
