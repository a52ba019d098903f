/* cluster/vsr/vsr_seed.c: a group that was read from files that may be incomplete.
 * Why: such files may lack what their id has promised, so the peer has a new id and is no member.
 * But what they knew to be committed is still a true start of its era's log. That is a seed.
 * (1) A seed has an era and a configuration, but no view. Nobody copies it.
 * (2) It shortens its own peer's copy of a log that has committed as much. It gives way to a later
 *     era that does not continue it, and to another one that works.
 * (3) A new era starts from a seed alone if that is longer than what any other vote has committed.
 *     Else the seed is ignored: another log may differ from it after its own commit.
 * (4) Only a peer that a configuration names proposes the next era. So a seed is stranded if it has
 *     the newest configuration in sight, alone, and is not named in it. Its files may be of any age,
 *     so the operator decides whether they count. */
#include "cluster/vsr/vsr_internal.h"

#include "base/assert.h"

enum { STRANDED_MS = 2 * VSR_FORM_AGAIN_MS }; /* the voters may begin an era without that seed */

/* The group has no state afterwards, but keeps its promise. */
static void drop_seed(struct vsr *v)
{
    vsr_fetch_stop(v);
    vsr_stream_in_drop(v);
    vsr_snapshots_drop(v);
    journal_discard(v->shared->journal, v->group);
    store_reset(v->shared->store, v->group);
    if (!vsr_promised(v)) v->view = (struct vsr_view){0, 0};
    v->log_view = (struct vsr_view){0, 0};
    v->chosen = (struct wire_choice){0};
    v->lineage = (struct wire_lineage){0, 0};
    v->offer = (struct vsr_offer){0};
    v->foreign = (struct vsr_foreign){0};
    v->commit = v->decided = 0;
    v->clock = (struct vsr_clock){};
    v->seed = false;
    vsr_log_reset(&v->log, 0);
    vsr_members_set(v, &(struct roster){0});
    vsr_enter(v, VSR_RECOVERING);
    vsr_resync(v);
}

bool vsr_seed_may_enter(const struct vsr *v, const struct wire_frame *f)
{
    if (f->log_view.era == v->log_view.era) return f->commit >= v->commit;
    return f->lineage.era == v->log_view.era && f->lineage.op >= v->commit;
}

void vsr_seed_heard(struct vsr *v, const struct wire_frame *f)
{
    if (!v->seed || f->seed || f->type != WIRE_ROSTER || f->log_view.era == v->log_view.era ||
        vsr_seed_may_enter(v, f) || vsr_stands_against(v, f, vsr_era_lost(v)))
        return;
    bool newer = vsr_view_cmp(f->log_view, v->view) >= 0;
    if (newer || (f->works && !vsr_promised(v))) drop_seed(v);
}

void vsr_seed_choose(struct vsr *v, bool loss)
{
    uint32_t self = v->shared->replicas.self, longest = v->seed ? self : REPLICA_NONE;
    uint64_t length = v->seed ? v->commit : 0, committed = v->seed ? 0 : v->commit, seeds = 0;
    for (uint32_t i = 0; i < v->shared->replicas.count; i++) {
        const struct vsr_peer *p = &v->peers[i];
        if (!replica_in(v->votes, i)) continue;
        if (p->seed) seeds |= replica_bit(i);
        if (!p->seed && p->commit > committed) committed = p->commit;
        if (p->seed && p->commit > length) {
            longest = i;
            length = p->commit;
        }
    }
    v->votes &= ~seeds;
    v->from_seed = longest != REPLICA_NONE && loss && length > committed;
    if (v->from_seed) v->votes = replica_bit(longest) & seeds;
}

/* The slot of a seed that is stranded now, which may be ours. REPLICA_NONE: there is none. */
static uint32_t find_stranded(const struct vsr *v)
{
    const struct replicas *r = &v->shared->replicas;
    struct vsr_view newest = v->log_view;
    uint32_t slot = v->seed && !replica_in(v->seats, r->self) ? r->self : REPLICA_NONE;
    for (uint32_t i = 0; i < r->count; i++) {
        const struct vsr_peer *p = &v->peers[i];
        int order = vsr_config_cmp(p->log_view, newest);
        if (!v->shared->fresh[i] || !vsr_peer_has_state(v, i) || order < 0) continue;
        if (!p->seed || p->named)
            slot = REPLICA_NONE;
        else if (order > 0)
            slot = i;
        newest = p->log_view;
    }
    return slot;
}

void vsr_seed_tick(struct vsr *v)
{
    v->stranded = vsr_works(v) ? REPLICA_NONE : find_stranded(v);
    if (v->stranded == REPLICA_NONE)
        v->stranded_ms = 0;
    else if (v->stranded_ms == 0)
        v->stranded_ms = v->shared->now_ms;
}

uint32_t vsr_stranded_seed(const struct vsr *v)
{
    bool lasts = v->stranded_ms != 0 && vsr_waited_ms(v->shared, v->stranded_ms) >= STRANDED_MS;
    return lasts && !vsr_promised(v) ? v->stranded : REPLICA_NONE;
}
