/* cluster/vsr/vsr_handover.c: which peer may take a group over, and the planned way to do so.
 * Why: primaries should be where the operator wants them, and a peer that stops should lead nothing.
 * Both are a view change that begins while the old primary still works, so it costs no waiting.
 * (1) The next primary holds the whole log before the view changes. Until then the old primary
 *     takes no new operations.
 * (2) A group that comes back after a handover is handed over later each time: the peer that lost
 *     it is not to be relied on.
 * (3) After several links have failed, there may be no voter that reaches all others, as in a ring
 *     of four. Each primary is then out of reach of some voter. If that voter called the next view,
 *     views would change for ever. So one voter, the centre, leads all groups, and a voter that
 *     cannot reach the centre keeps quiet.
 * (4) Each group prefers the voters in its own order, which spreads the primaries. To keep them together,
 *     all groups prefer one order instead. That only decides which view is called, and never who leads a
 *     view. So voters with different settings, or of an earlier release, agree on every primary.
 * (5) A voter keeps them together only if all voters that it hears want that. One that spreads them hands
 *     a group only to a voter that hears the same ones, and so spreads them too. No group goes back and forth. */
#include "cluster/vsr/vsr_internal.h"

#include "base/assert.h"

bool vsr_handover_pending(const struct vsr *v)
{
    return v->handover_to != REPLICA_NONE;
}

/* The place in v->order of the voter that is preferred with @rank. */
static uint32_t turn_of(const struct vsr *v, uint32_t rank)
{
    return v->shared->together ? v->common_turns[rank] : rank;
}

static struct vsr_view next_view_in_turn(const struct vsr *v, uint32_t turn)
{
    struct vsr_view view = v->view;
    do
        view.num++;
    while (vsr_view_number(view) % v->roster.count != turn);
    return view;
}

/* May @p lead a view that begins because its primary failed? */
static bool can_lead(const struct vsr *v, uint32_t p)
{
    if (!replica_in(v->members, p) || replica_in(v->shared->slow_disks, p)) return false;
    if (p == v->shared->replicas.self) return !v->shared->draining;
    return v->shared->usable[p] && !vsr_peer_is_out(v, p);
}

/* Is @i in contact with all of @voters, as far as either side has said? */
static bool reaches_all(const struct vsr_shared *shared, uint32_t i, uint64_t voters)
{
    uint64_t reached = shared->reaches[i];
    for (uint32_t k = 0; k < shared->replicas.count; k++)
        reached |= (shared->reaches[k] >> i & 1) << k;
    return (voters & ~reached) == 0;
}

/* Every voter in contact with a majority finds the same centre, since it knows of all the others.
 * Two of them that do not reach each other both reach a third voter, and its packets name both.
 * When the centre fails, the voters that reached it stop naming it. */
uint32_t vsr_handover_centre(const struct vsr *v)
{
    const struct vsr_shared *shared = v->shared;
    uint32_t centre = REPLICA_NONE;
    uint64_t connected = 0; /* the members in contact with a majority */
    /* If two links of three voters work, one voter reaches both others. */
    if (v->roster.count <= 3) return centre;
    for (uint32_t k = 0; k < v->roster.count; k++)
        connected |= shared->reaches[v->slots[k]];
    for (uint32_t k = 0; k < v->roster.count; k++) {
        uint32_t i = v->slots[k];
        bool unheard = !dun_id_is_none(v->roster.ids[k]) && dun_id_is_none(shared->replicas.ids[i]);
        if (!replica_in(v->members, i) && !unheard) connected &= ~replica_bit(i);
    }
    connected &= v->seats;
    for (uint32_t k = v->roster.count; k-- > 0;) {
        uint32_t i = v->slots[k];
        if (!replica_in(connected, i)) continue;
        if (reaches_all(shared, i, connected)) return REPLICA_NONE;
        centre = i;
    }
    return centre;
}

/* Has @primary a slow disk, and can the others change the view without it? It could not hand the
 * group over by itself, as its vote would wait for that disk. */
static bool holds_up(const struct vsr *v, uint32_t primary)
{
    uint32_t others = 0;
    if (!replica_in(v->shared->slow_disks, primary)) return false;
    for (uint32_t k = 0; k < v->roster.count; k++)
        others += can_lead(v, v->slots[k]);
    return others >= v->roster.quorum;
}

bool vsr_handover_trusts(const struct vsr *v, uint32_t primary)
{
    if (v->shared->usable[primary] && !holds_up(v, primary)) return true;
    uint32_t seat = v->order[vsr_view_number(v->view) % v->roster.count];
    /* If we know another id in that seat, the primary is gone. */
    if (replica_in(v->shared->awaited, seat) &&
        (seat == primary || dun_id_is_none(v->shared->replicas.ids[seat])))
        return true;
    return seat == vsr_handover_centre(v) && seat != REPLICA_NONE;
}

struct vsr_view vsr_handover_next_view(const struct vsr *v)
{
    uint32_t count = v->roster.count, number = vsr_view_number(v->view);
    uint32_t centre = vsr_handover_centre(v);
    /* A centre whose view failed lets the others try. */
    bool to_centre = centre != REPLICA_NONE && centre != v->order[number % count];
    uint32_t rank = 0;
    while (turn_of(v, rank) != number % count)
        rank++;
    for (uint32_t k = 1; k <= count; k++) {
        uint32_t turn = turn_of(v, (rank + k) % count), p = v->order[turn];
        if (to_centre ? p == centre : can_lead(v, p)) return next_view_in_turn(v, turn);
    }
    return next_view_in_turn(v, turn_of(v, (rank + 1) % count));
}

/* Does @p hear every voter that we hear, and is it heard by them? If not, a voter without contact
 * to @p would start a view of its own. */
static bool well_connected(const struct vsr *v, uint32_t p)
{
    const struct vsr_shared *shared = v->shared;
    for (uint32_t k = 0; k < shared->replicas.count; k++) {
        if (k == p || !shared->fresh[k] || !replica_in(v->seats, k)) continue;
        if ((shared->hears[p] >> k & 1) == 0 || (shared->hears[k] >> p & 1) == 0) return false;
    }
    return true;
}

/* A voter that has lost its memory calls no view change, and gets its seat only from a primary that it
 * reaches. Does @p reach one that we do not? */
static bool reaches_more_newcomers(const struct vsr *v, uint32_t p)
{
    const struct vsr_shared *shared = v->shared;
    uint64_t newcomers = v->seats & ~v->members;
    uint64_t ours = shared->reaches[shared->replicas.self] & newcomers;
    uint64_t theirs = shared->reaches[p] & newcomers;
    return (ours & ~theirs) == 0 && theirs != ours;
}

/* The peer that should lead instead of us: a more preferred one, one that can seat a voter, or any other
 * when we drain. REPLICA_NONE: none. */
static uint32_t better_primary(const struct vsr *v)
{
    const struct vsr_shared *shared = v->shared;
    bool preferred = true;
    for (uint32_t k = 0; k < v->roster.count; k++) {
        uint32_t i = v->order[turn_of(v, k)];
        if (!replica_in(v->members, i)) continue;
        if (i == shared->replicas.self) {
            preferred = shared->draining;
            continue;
        }
        /* A voter that lags gets its snapshot from the primary. */
        int holds_more =
            replica_in(shared->hold_less, shared->replicas.self) - replica_in(shared->hold_less, i);
        bool better = shared->draining || holds_more == 0 ? preferred : holds_more > 0;
        if (!better && !reaches_more_newcomers(v, i)) continue;
        if (replica_in(shared->slow_disks, i)) continue;
        if (rules_successor_drains(replica_in(shared->others_draining, i), shared->draining))
            continue;
        const struct vsr_peer *p = &v->peers[i];
        /* Publishes would wait behind the snapshots that it is receiving. */
        uint64_t recovering_ms = shared->recovering_ms[i];
        if (recovering_ms != 0 && shared->now_ms - recovering_ms < VSR_RECOVERING_MS) continue;
        uint64_t held = rules_backup_holds(p->ack, p->head);
        if (shared->usable[i] && well_connected(v, i) && p->valid && p->status == VSR_NORMAL &&
            vsr_view_cmp(p->view, v->view) == 0 && held + shared->max_inflight > v->commit)
            return i;
    }
    return REPLICA_NONE;
}

void vsr_handover_tick(struct vsr *v)
{
    struct vsr_shared *shared = v->shared;
    DUN_ASSERT(vsr_is_primary(v));
    if (!vsr_handover_pending(v)) return;
    struct vsr_peer *p = &v->peers[v->handover_to];
    if (!shared->usable[v->handover_to] ||
        vsr_waited_ms(shared, v->handover_ms) > VSR_HANDOVER_MS) {
        v->handover_to = REPLICA_NONE;
        return;
    }
    if (p->ack != v->log.head || v->commit != v->log.head) return;
    struct vsr_view to = v->view;
    do
        to.num++;
    while (v->order[vsr_view_number(to) % v->roster.count] != v->handover_to);
    v->handover_wait_ms *= 2;
    if (v->handover_wait_ms > VSR_HANDOVER_WAIT_MS_MAX)
        v->handover_wait_ms = VSR_HANDOVER_WAIT_MS_MAX;
    vsr_view_change(v, to, "handover");
}

void vsr_handover_begin(struct vsr *v, uint32_t to)
{
    DUN_ASSERT(replica_in(v->seats, to));
    if (!vsr_is_primary(v) || to == v->shared->replicas.self || vsr_handover_pending(v)) return;
    v->handover_to = to;
    v->handover_ms = v->shared->now_ms;
    vsr_handover_tick(v);
}

bool vsr_handover(struct vsr *v)
{
    const struct vsr_shared *shared = v->shared;
    if (!vsr_is_primary(v) || v->sealing || vsr_copying(v)) return false;
    /* The others would copy from a primary that keeps less, so its wait does not grow. */
    bool holds_less = replica_in(shared->hold_less, shared->replicas.self);
    uint64_t wait_ms = holds_less ? VSR_HANDOVER_WAIT_MS : v->handover_wait_ms;
    if (!shared->draining &&
        (shared->now_ms - v->entered_ms < wait_ms || vsr_handover_centre(v) != REPLICA_NONE))
        return false;
    uint32_t to = better_primary(v);
    if (to == REPLICA_NONE) return false;
    vsr_handover_begin(v, to);
    return true;
}
