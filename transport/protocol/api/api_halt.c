/* transport/protocol/api/api_halt.c: see the header. */
#include "transport/protocol/api/api_halt.h"

#include "base/alloc.h"
#include "transport/hub/options.h"

void api_halt_destroy(struct api_halt *halt)
{
    if (halt == NULL) return;
    for (struct dun_map_node *node = dun_map_next(&halt->lanes, NULL), *next; node != NULL;
         node = next) {
        next = dun_map_next(&halt->lanes, node);
        dun_map_remove(&halt->lanes, node);
        dun_free(DUN_CONTAINER(node, struct api_lane, node));
    }
    dun_map_deinit(&halt->lanes);
    dun_free(halt);
}

struct api_lane *api_halt_lane(struct api_halt *halt, const struct hub *h, struct dun_slice channel)
{
    /* The hash has a secret key, so two of a batch's channels hardly share one. */
    uint64_t hash = hub_hash(h, channel);
    struct api_lane *lane = DUN_ITEM(dun_map_get(&halt->lanes, hash), struct api_lane, node);
    if (lane != NULL) return lane;
    lane = dun_calloc(1, sizeof *lane);
    dun_map_insert(&halt->lanes, &lane->node, hash);
    return lane;
}

bool api_halt_chain(const struct hub *h, const struct api_lane *lane, struct hub_publish *p)
{
    if (lane->has_failed) return false;
    const struct hub_namespace *ns = hub_ns(h, p->channel);
    if (ns == NULL || ns->source != HUB_SOURCE_CLUSTER) return true;
    if (lane->is_under_way && !lane->is_chained) return false;
    /* The first of a chain needs the mark only if its version could keep its key out of the store. */
    p->options.chain.is_set = lane->is_under_way || p->options.version != 0;
    if (lane->is_under_way) p->options.chain.after = lane->last;
    return true;
}

void api_halt_submitted(struct api_lane *lane, const struct hub_publish *p)
{
    lane->is_under_way = true;
    lane->is_chained = p->key.len != 0;
    if (lane->is_chained) lane->last = store_key_id(p->channel, p->key);
}

void api_halt_answered(struct api_halt *halt, bool has_failed)
{
    if (halt->current == NULL) return;
    halt->current->is_under_way = false;
    halt->current->has_failed |= has_failed;
    halt->current = NULL;
}
