/* cluster/node_time.c: relates the clocks of the groups to the time of day.
 * Why: a group's clock is never turned towards the wall clocks (vsr/vsr_clock.c), but users expect a
 * message's time to be the time of day. So readers add the group's lag, which the store holds for them.
 * The lag is usually 0. It is in whole seconds and rarely changes, so all peers tell the same time. */
#include "cluster/node_internal.h"

#include "cluster/rules.h"

enum {
    LAG_STEP_MS = 1000,
    LAG_ERROR_MS = 2000 /* late packets can explain a smaller error */
};

uint64_t node_clock(const struct node *n, uint32_t group)
{
    if (role_reads_cache(&n->role)) return edge_client_clock(n->edge.client, group);
    return vsr_clock(n->groups.at[group]);
}

uint64_t node_voters_time_ms(const struct node *n)
{
    const struct vsr *first = n->groups.at[0];
    struct walls_span walls = vsr_walls(first);
    if (walls.reached_ms == 0) return n->groups.shared.wall_ms;
    /* While the known clocks disagree, the time that has been told so far decides between them. */
    uint64_t told_ms = vsr_clock(first) + (uint64_t)store_lag_ms(n->local.config.store, 0);
    if (told_ms < walls.reached_ms) return walls.reached_ms;
    return told_ms < walls.not_passed_ms ? told_ms : walls.not_passed_ms;
}

void node_time_tick(struct node *n, const struct node_status *status)
{
    struct store *store = n->local.config.store;
    uint64_t time_ms =
        role_reads_cache(&n->role) ? edge_client_time_ms(n->edge.client) : node_voters_time_ms(n);
    for (uint32_t g = 0; g < n->groups.count && time_ms != 0 && RULE(TIME_ADDS_LAG); g++) {
        uint64_t clock_ms = node_clock(n, g), told_ms = clock_ms + (uint64_t)store_lag_ms(store, g);
        uint64_t error_ms = told_ms < time_ms ? time_ms - told_ms : told_ms - time_ms;
        if (clock_ms == 0 || status->lagging[g] || error_ms < LAG_ERROR_MS) continue;
        uint64_t rounded_ms = time_ms + LAG_STEP_MS / 2;
        rounded_ms -= (rounded_ms - clock_ms % LAG_STEP_MS) % LAG_STEP_MS;
        store_set_lag(store, g, (int64_t)(rounded_ms - clock_ms));
    }
}
