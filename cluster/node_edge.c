/* cluster/node_edge.c: the node as an edge, and as the voter of edges. */
#include "cluster/node_internal.h"

dun_err node_edge_request(struct node *n, const struct edge_request *r)
{
    if (r->type == EDGE_OPEN && r->cookie != NODE_COOKIE_NONE)
        node_out_reply(n, &(struct node_reply){.cookie = r->cookie});
    return r->type == EDGE_READ ? DUN_E_UNREADY : DUN_OK;
}

bool node_meta_is_edge(struct dun_slice meta)
{
    (void)meta;
    return false;
}

bool node_meta_is_ready(struct dun_slice meta)
{
    struct node_meta m;
    return node_meta_read(meta, &m) && m.state.ready;
}

uint32_t node_edges(const struct node *n, struct dun_slice channel, struct edge_attached *out,
                    uint32_t max)
{
    (void)n, (void)channel, (void)out, (void)max;
    return 0;
}
