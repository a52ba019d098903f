/* cluster/vsr/vsr_handover.c: which peer may take a group over, and the planned way to do so.
 * Why: primaries should be spread over the peers, and a peer that stops should lead nothing. Both
 * are a view change that begins while the old primary still works, so it costs no waiting.
 * (1) The next primary holds the whole log before the view changes. Until then the old primary
 *     takes no new operations.
 * (2) A group that comes back after a handover is handed over later each time: the peer that lost
 *     it is not to be relied on.
 * (3) After several links have failed, there may be no voter that reaches all others, as in a ring
 *     of four. Each primary is then out of reach of some voter. If that voter called the next view,
 *     views would change for ever. So one voter, the centre, leads all groups, and a voter that
 *     cannot reach the centre keeps quiet. */
#include "cluster/vsr/vsr_internal.h"

#include "base/assert.h"

bool vsr_handover_pending(const struct vsr *v)
{
    return v->handover_to != v->shared->roster.count;
}

/* May @p lead a view that begins because its primary failed? */
static bool can_lead(const struct vsr *v, uint32_t p)
{
    if (p == v->shared->roster.self) return !v->shared->draining;
    bool recovering = v->peers[p].valid && v->peers[p].status == VSR_RECOVERING;
    return v->shared->usable[p] && !recovering;
}

/* Is @i in contact with all of @voters, as far as either side has said? */
static bool reaches_all(const struct vsr_shared *shared, uint32_t i, uint64_t voters)
{
    uint64_t reached = shared->reaches[i];
    for (uint32_t k = 0; k < shared->roster.count; k++)
        reached |= (shared->reaches[k] >> i & 1) << k;
    return (voters & ~reached) == 0;
}

/* Every voter in contact with a majority finds the same centre, since it knows of all the others.
 * Two of them that do not reach each other both reach a third voter, and its packets name both.
 * When the centre fails, the voters that reached it stop naming it. */
uint32_t vsr_handover_centre(const struct vsr_shared *shared)
{
    uint32_t count = shared->roster.count, centre = count;
    uint64_t connected = 0; /* bit per voter in contact with a majority */
    /* If two links of three voters work, one voter reaches both others. */
    if (count <= 3) return count;
    for (uint32_t i = 0; i < count; i++)
        connected |= shared->reaches[i];
    connected &= ((uint64_t)1 << count) - 1; /* a packet may name slots that no voter has */
    for (uint32_t i = count; i-- > 0;) {
        if ((connected >> i & 1) == 0) continue;
        if (reaches_all(shared, i, connected)) return count;
        centre = i;
    }
    return centre;
}

struct vsr_view vsr_handover_next_view(const struct vsr *v)
{
    uint32_t count = v->shared->roster.count, centre = vsr_handover_centre(v->shared);
    /* A centre whose view failed lets the others try. */
    bool to_centre = centre != count && centre != vsr_primary(v);
    for (uint32_t k = 1; k <= count; k++) {
        uint32_t p = v->order[(v->view.num + k) % count];
        if (to_centre ? p == centre : can_lead(v, p))
            return (struct vsr_view){v->view.era, v->view.num + k};
    }
    return (struct vsr_view){v->view.era, v->view.num + 1};
}

/* Does @p hear every voter that we hear, and is it heard by them? If not, a voter without contact
 * to @p would start a view of its own. */
static bool well_connected(const struct vsr_shared *shared, uint32_t p)
{
    for (uint32_t k = 0; k < shared->roster.count; k++) {
        if (k == p || k == shared->roster.self || !shared->fresh[k]) continue;
        if ((shared->hears[p] >> k & 1) == 0 || (shared->hears[k] >> p & 1) == 0) return false;
    }
    return true;
}

/* The peer that should lead instead of us: a more preferred one, or any other when we drain.
 * roster.count: none. */
static uint32_t better_primary(const struct vsr *v)
{
    const struct vsr_shared *shared = v->shared;
    for (uint32_t k = 0; k < shared->roster.count; k++) {
        uint32_t i = v->order[k];
        if (i == shared->roster.self) {
            if (!shared->draining) break; /* we are the best there is */
            continue;
        }
        const struct vsr_peer *p = &v->peers[i];
        /* Publishes would wait behind the snapshots that it is receiving. */
        uint64_t recovering_ms = shared->recovering_ms[i];
        if (recovering_ms != 0 && shared->now_ms - recovering_ms < VSR_RECOVERING_MS) continue;
        if (shared->usable[i] && well_connected(shared, i) && p->valid && p->status == VSR_NORMAL &&
            vsr_view_cmp(p->view, v->view) == 0 && v->log.head - p->head < shared->max_inflight)
            return i;
    }
    return shared->roster.count;
}

void vsr_handover_tick(struct vsr *v)
{
    struct vsr_shared *shared = v->shared;
    DUN_ASSERT(vsr_is_primary(v));
    if (!vsr_handover_pending(v)) return;
    struct vsr_peer *p = &v->peers[v->handover_to];
    if (!shared->usable[v->handover_to] ||
        vsr_waited_ms(shared, v->handover_ms) > VSR_HANDOVER_MS) {
        v->handover_to = shared->roster.count;
        return;
    }
    if (p->ack != v->log.head || v->commit != v->log.head) return;
    struct vsr_view to = v->view;
    do
        to.num++;
    while (v->order[to.num % shared->roster.count] != v->handover_to);
    v->handover_wait_ms *= 2;
    if (v->handover_wait_ms > VSR_HANDOVER_WAIT_MS_MAX)
        v->handover_wait_ms = VSR_HANDOVER_WAIT_MS_MAX;
    vsr_view_change(v, to, "handover");
}

void vsr_handover_begin(struct vsr *v, uint32_t to)
{
    DUN_ASSERT(to < v->shared->roster.count);
    if (!vsr_is_primary(v) || to == v->shared->roster.self || vsr_handover_pending(v)) return;
    v->handover_to = to;
    v->handover_ms = v->shared->now_ms;
    vsr_handover_tick(v);
}

bool vsr_handover(struct vsr *v)
{
    const struct vsr_shared *shared = v->shared;
    if (!vsr_is_primary(v)) return false;
    if (!shared->draining && (shared->now_ms - v->entered_ms < v->handover_wait_ms ||
                              vsr_handover_centre(shared) != shared->roster.count))
        return false;
    uint32_t to = better_primary(v);
    if (to == shared->roster.count) return false;
    vsr_handover_begin(v, to);
    return true;
}
