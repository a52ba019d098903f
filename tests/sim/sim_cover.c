/* tests/sim/sim_cover.c: what a run went through. A hunt that exercises nothing
 * finds nothing, so what happened is counted and shown. */
#include "sim.h"

#define X(constant, name) [SIM_COVER_##constant] = #name,
const char *const sim_cover_names[SIM_COVER_COUNT] = {SIM_COVER_MAP(X)};
#undef X

void sim_cover_peer(struct sim *s, const struct sim_peer *p)
{
    struct node_status n;
    struct store_stats t;
    node_status(p->node, &n);
    store_stats(p->store, &t);
    uint64_t *c = s->cover.counts;
    c[SIM_COVER_VIEW_CHANGES] += n.view_changes;
    c[SIM_COVER_TRANSFERS] += n.transfers;
    c[SIM_COVER_SNAPSHOTS] += n.snapshots_in;
    c[SIM_COVER_REFORMS] += n.reforms;
    c[SIM_COVER_EXPIRED] += t.expired;
    c[SIM_COVER_EVICTED] += t.evicted;
}

void sim_cover_run(struct sim *s)
{
    uint64_t *c = s->cover.counts;
    for (uint32_t i = 0; i < s->o.voters; i++)
        if (s->peers[i].up) sim_cover_peer(s, &s->peers[i]);
    c[SIM_COVER_FAULTS] = s->fault_count;
    c[SIM_COVER_PUBLISHES] = s->publish_count;
    c[SIM_COVER_WITH_EDGES] = c[SIM_COVER_EDGE_COMMITS] != 0;
    c[SIM_COVER_WITH_DIRECTORIES] = s->o.directories != 0;
    c[SIM_COVER_WITH_BLOCKS] = s->o.directories != 0 && s->o.block_shift != 0;
    c[SIM_COVER_WITH_ALL] = c[SIM_COVER_WITH_EDGES] != 0 && c[SIM_COVER_WITH_DIRECTORIES] != 0 &&
                            c[SIM_COVER_CHANGES] != 0 && c[SIM_COVER_UNEVEN] != 0;
}
