/* cluster/node_seeds.c: the addresses to join by, and our own advertised addresses.
 * Why together: which of our addresses the other peers can reach depends on where they are, and we
 * know that only once their names are resolved. */
#include "cluster/node_internal.h"

#include "base/assert.h"

dun_err node_seeds(struct node *n, const struct node_event *ev)
{
    DUN_ASSERT(ev->seeds.count <= DUN_SEEDS_MAX);
    DUN_ASSERT(ev->seeds.gossip_addr != NULL);
    const struct swim_out *so;
    n->config.gossip_addr = ev->seeds.gossip_addr;
    n->config.replication_addr = ev->seeds.replication_addr;
    n->config.client_addr = ev->seeds.client_addr;
    node_meta_announce(n);
    dun_err e = swim_set_seeds(n->swim, ev->now_ms, ev->seeds.at, ev->seeds.count, &so);
    if (e == DUN_OK) node_members_swim(n, so);
    return e;
}
