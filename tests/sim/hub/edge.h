/* tests/sim/hub/edge.h: what passes between the hub of a model's edge and its core. */
#ifndef DUN_TESTS_SIM_HUB_EDGE_H
#define DUN_TESTS_SIM_HUB_EDGE_H

#include "base/assert.h"
#include "tests/unit/cluster/edge/fake_host.h"
#include "transport/hub/hub.h"

static inline dun_err pass_request(struct edge_client *c, const struct edge_request *r)
{
    if (r->type == EDGE_OPEN) return edge_client_open(c, r->channel, r->cookie);
    if (r->type == EDGE_READ) return edge_client_read(c, r->channel, &r->range, r->cookie);
    DUN_ASSERT(r->type == EDGE_CLOSE);
    edge_client_close(c, r->channel, r->cookie);
    return DUN_OK;
}

/* @full: the worker's inbox had no room for a message, so it compares its cursors with the cache. */
static inline void pass_effect(struct hub *h, struct fake_effect *x, bool full)
{
    static const bool all[DUN_GROUPS_MAX] = {true, true, true, true};
    DUN_ASSERT(x->type != FAKE_MISSED); /* feeds and trees have no messages with skip_history */
    if (x->msg != NULL && !full) hub_deliver(h, &x->msg, 1);
    if (x->msg != NULL && full) hub_resync(h, all);
    if (x->type == FAKE_REPLY)
        hub_replied(h, &(struct node_reply){.cookie = x->cookie, .epoch = x->epoch, .seq = x->seq});
    if (x->type == FAKE_PAGE) hub_completed(h, &x->page);
}

#endif
