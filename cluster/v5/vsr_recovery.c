/* cluster/v5/vsr_recovery.c: a peer without memory comes back.
 * Source: VRR section 4.3, as corrected by Michael et al. 2017, section 4.
 *
 * Every frame that gets here was sent to our present life, so the STATE of a NORMAL peer is its
 * RECOVERYRESPONSE. A recovery quorum (n - quorum + 1) of them meets every quorum in which our
 * earlier life may have counted. So the highest view among the answers, and the longest log of that
 * view, cover everything that the earlier life promised.
 *
 * Two kinds of answer count for more than one voter:
 * - A normal peer also vouches for others: normal voters in its view that hold no more than it does
 *   and know the same lives. Their own answers could add nothing. This helps when they cannot reach
 *   us.
 * - The primary of a view that we voted for and that is `whole` (vsr_form.c) speaks for all voters,
 *   because each of them is known to know our present life. */
#include "cluster/v5/rules.h"
#include "cluster/vsr/vsr_internal.h"

#include "base/assert.h"

uint32_t vsr_vouched(const struct vsr *v)
{
    uint32_t count = 0;
    for (uint32_t i = 0; v->status == VSR_NORMAL && i < v->roster.count; i++) {
        const struct vsr_peer *p = &v->peers[i];
        if (i != v->shared->replicas.self && p->valid && p->same_boots && p->status == VSR_NORMAL &&
            vsr_view_cmp(p->view, v->view) == 0 && p->head <= v->log.head)
            count++;
    }
    return count;
}

/* Does @p alone answer for a recovery quorum? */
static bool answers_for_all(const struct vsr *v, const struct vsr_peer *p)
{
    int order = vsr_view_cmp(p->view, v->view);
    return (p->whole && order == 0) || (p->vouched + 1 >= vsr_recovery_quorum(v) && order >= 0);
}

/* Can only voter @a answer when we ask for its state, and not @b? */
static bool only_hears_us(const struct vsr *v, uint32_t a, uint32_t b)
{
    return vsr_hears_us(v->shared, a) && !vsr_hears_us(v->shared, b);
}

/* Should we take our state from @a and not from @b? @a must have a higher view, or a longer log. */
static bool better_source(const struct vsr *v, uint32_t a, uint32_t b)
{
    const struct vsr_peer *p = &v->peers[a], *q = &v->peers[b];
    int order = vsr_view_cmp(p->view, q->view);
    if (order != 0) return order > 0;
    return p->head > q->head || (p->head == q->head && only_hears_us(v, a, b));
}

/* The NORMAL peer to take our state from. roster.count: too few of them have answered. */
static uint32_t best_normal(const struct vsr *v)
{
    DUN_ASSERT(v->status != VSR_NORMAL);
    const struct vsr_shared *shared = v->shared;
    const uint32_t none = v->roster.count;
    uint32_t best = none, alone = none, count = 0;
    uint32_t needed = rules_recovery_quorum(vsr_recovery_quorum(v));
    /* Among equals the first one wins. Each group has its own order, so all donors are asked. */
    for (uint32_t k = 0; k < v->roster.count; k++) {
        uint32_t i = v->order[k];
        const struct vsr_peer *p = &v->peers[i];
        if (i == shared->replicas.self || !p->valid || !shared->fresh[i] ||
            p->status != VSR_NORMAL || vsr_view_sealed(p->view))
            continue;
        if (answers_for_all(v, p) &&
            (alone == none || i == vsr_stream_donor(v) || only_hears_us(v, i, alone)))
            alone = i;
        if (best == none || better_source(v, i, best)) best = i;
        count++;
    }
    if (alone != none) return alone;
    return count >= needed ? best : none;
}

/* Only for the fault give_up_memory: we join the others in an older view, as if we had just
 * started. */
void vsr_recover_again(struct vsr *v)
{
    DUN_ASSERT(v->status == VSR_VIEW_CHANGE);
    uint32_t best = best_normal(v);
    if (best == v->roster.count || vsr_view_cmp(v->peers[best].view, v->view) >= 0) return;
    vsr_fetch_stop(v);
    vsr_snapshots_drop(v);
    v->status = VSR_RECOVERING;
    v->view = v->log_view = v->start_view = (struct vsr_view){0, 0};
    v->commit = v->decided = v->start_op = v->mark_op = 0;
    vsr_log_reset(&v->log, 0);
    store_reset(v->shared->store, v->group);
    vsr_resync(v);
}

void vsr_recover_try(struct vsr *v)
{
    struct vsr_shared *shared = v->shared;
    DUN_ASSERT(v->status == VSR_RECOVERING);
    uint32_t best = best_normal(v);
    if (best == v->roster.count || v->fetch.kind != VSR_FETCH_NONE) return;
    const struct vsr_peer *p = &v->peers[best];
    if (vsr_view_cmp(p->view, v->view) < 0)
        return; /* we promised to enter no lower view; the others will change to ours */
    /* Our earlier life led this view, so the others are about to leave it. */
    if (v->order[p->view.num % v->roster.count] == shared->replicas.self) return;
    vsr_fetch_start(v, VSR_FETCH_RECOVER, best, 0, p->head);
}

bool vsr_recover_heard(struct vsr *v, uint32_t from)
{
    DUN_ASSERT(v->peers[from].valid);
    if (!rules_memory_lasts() && v->status == VSR_VIEW_CHANGE &&
        v->shared->now_ms - v->entered_ms > 200)
        vsr_recover_again(v);
    if (v->status != VSR_RECOVERING) return false;
    const struct vsr_peer *p = &v->peers[from];
    if (vsr_form_proposal(v, from) && vsr_view_cmp(p->view, v->view) > 0) {
        vsr_fetch_stop(v); /* our vote is a promise to take nothing more of an older view */
        if (v->view.era != p->view.era) v->era_ms = v->shared->now_ms;
        v->view = p->view; /* our vote */
        v->state_due = true;
    }
    vsr_votes_count(v);
    if (v->status == VSR_RECOVERING) vsr_recover_try(v);
    return true;
}
