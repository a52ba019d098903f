/* cluster/service.c: what a peer that is not ready does with its clients.
 * Why: clients that are sent away come back as load. If the other peers are late too, that makes
 * all of them later. So a peer refuses new work early, and disconnects only for a better place.
 * (1) It sheds once it has known of a ready voter for NODE_BETTER_MS.
 * (2) It keeps its clients while it knows that no voter is ready.
 * (3) If it cannot know, as when a cut looks like a pause of all others, it sheds after the grace.
 * Times are those in which this peer ran. */
#include "cluster/node_internal.h"

enum {
    BACKLOG_MS = 2 * NODE_STATE_MS
}; /* of running; up to half goes by before a pause is noticed */

enum elsewhere { ELSEWHERE_UNREADY, ELSEWHERE_UNKNOWN, ELSEWHERE_READY };

/* Gossip about a voter that has stopped still says that it is ready. So we believe it only if the
 * voter itself has spoken since we have been unready. */
static bool speaks(const struct node *n, const struct node_peer *p)
{
    uint64_t at_ms = p->heard_ms > p->gossip_ms ? p->heard_ms : p->gossip_ms;
    return at_ms > n->news_from_ms && vsr_waited_ms(&n->shared, at_ms) < NODE_SPEAKS_MS;
}

/* An edge stays with a voter that is not ready only if it knows of no better one. */
static enum elsewhere look_from_edge(const struct node *n)
{
    struct edge_health h;
    edge_client_health(n->edge.client, &h);
    if (h.voter_unready) return ELSEWHERE_UNREADY;
    bool spoke = n->edge.spoke_ms > n->news_from_ms &&
                 vsr_waited_ms(&n->shared, n->edge.spoke_ms) < NODE_SPEAKS_MS;
    return spoke ? ELSEWHERE_READY : ELSEWHERE_UNKNOWN;
}

static enum elsewhere look_elsewhere(const struct node *n)
{
    if (n->edge.cached) return look_from_edge(n);
    const struct vsr_shared *shared = &n->shared;
    uint32_t silent = 0;
    bool unknown = false;
    for (uint32_t i = 0; i < shared->replicas.count && i < REPLICA_NONE; i++) {
        const struct node_peer *p = &n->peers[i];
        if (i == shared->replicas.self) continue;
        /* Its packets may be newer than the gossip. */
        bool cut_off = shared->fresh[i] && (p->reaches >> i & 1) == 0;
        bool ready = p->ready && !cut_off;
        if (ready && speaks(n, p)) return ELSEWHERE_READY;
        if (!replica_in(n->voter_slots, i)) continue;
        if (!speaks(n, p) && !node_peer_heard(n, i))
            silent++;
        else if (ready)
            unknown = true;
    }
    /* The silent ones may be a majority of their own. */
    return unknown || silent >= n->voters.quorum ? ELSEWHERE_UNKNOWN : ELSEWHERE_UNREADY;
}

/* Have we just woken up unready from a pause? What came before the pause or during it is then no
 * sign that its sender still runs. */
static bool reads_backlog(const struct node *n)
{
    uint64_t ran_ms = vsr_waited_ms(&n->shared, n->ready_ms);
    return ran_ms < n->shared.now_ms - n->ready_ms && ran_ms < BACKLOG_MS;
}

/* Has @holds been true for @ms? *@since_ms: 0 while it is not. */
static bool lasts(const struct node *n, bool holds, uint64_t *since_ms, uint64_t ms)
{
    if (!holds || *since_ms == 0) *since_ms = holds ? n->shared.now_ms : 0;
    return holds && vsr_waited_ms(&n->shared, *since_ms) >= ms;
}

void node_service_tick(struct node *n)
{
    bool ready = node_ready(n);
    n->was_ready |= ready;
    if (ready) n->ready_ms = n->shared.now_ms;
    if (ready || reads_backlog(n)) n->news_from_ms = n->shared.now_ms;
    if (ready != n->state.ready) {
        n->state.ready = ready;
        node_meta_announce(n);
    }
    enum elsewhere others = ready ? ELSEWHERE_UNREADY : look_elsewhere(n);
    bool better = lasts(n, others == ELSEWHERE_READY, &n->better_ms, NODE_BETTER_MS);
    bool doubt = lasts(n, others != ELSEWHERE_UNREADY, &n->doubt_ms, n->config.unready_grace_ms);
    if (!n->was_ready)
        n->unready_service = NODE_STARTS;
    else if (rules_sheds(better))
        n->unready_service = NODE_SHEDS;
    else
        n->unready_service = doubt ? NODE_SHEDS_SLOWLY : NODE_KEEPS;
}
