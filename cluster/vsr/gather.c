/* cluster/vsr/gather.c: see the header. */
#include "cluster/vsr/gather.h"

void gather_appended(struct gather *g, uint32_t source)
{
    g->ops[source]++;
    g->has_ops = true;
    g->missing &= ~(UINT64_C(1) << source);
}

void gather_taken(struct gather *g)
{
    uint64_t busy = 0;
    for (uint32_t source = 0; source < GATHER_SOURCES; source++)
        if (g->ops[source] >= GATHER_BUSY_OPS) busy |= UINT64_C(1) << source;
    *g = (struct gather){.busy = busy, .missing = busy == 0 ? 0 : busy | g->busy};
}

void gather_synced(struct gather *g, uint64_t now_ms, uint64_t took_ms)
{
    g->until_ms = now_ms + (took_ms < GATHER_MS ? took_ms : GATHER_MS);
}

bool gather_waits(struct gather *g, uint64_t now_ms, bool batch_is_due)
{
    g->waits = batch_is_due && g->has_ops && g->missing != 0 && now_ms < g->until_ms;
    return g->waits;
}
