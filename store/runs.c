/* store/runs.c: see the header. */
#include "store/runs.h"

#include "base/alloc.h"

void store_runs_clear(struct store_runs *t)
{
    DUN_MAP_EACH (run, &t->by_channel, struct store_run, node)
        dun_free(run);
    dun_map_deinit(&t->by_channel);
    *t = (struct store_runs){0};
}

struct store_run *store_runs_get(struct store_runs *t, uint64_t hash)
{
    struct dun_map_node *node = dun_map_get(&t->by_channel, hash);
    if (node != NULL) return DUN_CONTAINER(node, struct store_run, node);
    if (t->by_channel.count == STORE_RUNS_MAX) return NULL;
    struct store_run *run = dun_calloc(1, sizeof *run);
    dun_map_insert(&t->by_channel, &run->node, hash);
    return run;
}
