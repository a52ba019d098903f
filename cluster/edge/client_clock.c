/* cluster/edge/client_clock.c: the groups' clocks and the time of day, as the edge's voter has told them. */
#include "cluster/edge/client_internal.h"

#include "base/assert.h"
#include "cluster/rules.h"

uint64_t edge_client_clock(const struct edge_client *c, uint32_t group)
{
    DUN_ASSERT(group < c->host->group_count);
    if (c->clock_ms == 0) return 0;
    return c->clock_ms - c->behind[group].clock_ms + (c->host->now_ms - c->state_ms);
}

uint64_t edge_client_time_ms(const struct edge_client *c)
{
    return c->time_ms == 0 ? 0 : c->time_ms + (c->host->now_ms - c->time_at_ms);
}

/* That message may have set the voter's clock back; see (1) of vsr/vsr_clock.c. */
void edge_note_stamp(struct edge_client *c, uint32_t group, const struct store_msg *m)
{
    uint64_t clock_ms = edge_client_clock(c, group);
    if (RULE_IF(EDGE_TAKES_STAMPS, clock_ms > m->time_ms + c->behind[group].stamp_ms))
        c->behind[group].stamp_ms = clock_ms - m->time_ms;
}
