/* cluster/vsr/vsr_restore.c: a seed that the operator has restored (B2).
 * Why: any other seed gives way to a longer log. But a restore is meant to go back in time, so one peer
 * that still has the newer history would undo it. Such a peer is a rival.
 * (1) A restored seed copies no log. Only a restored peer proposes the next era, and that era starts
 *     from no rival's log. A rival then finds that it was given up, and sets its files aside.
 * (2) While a rival is a voter, nobody proposes, and the status names it. Only the operator knows
 *     whether that voter was overlooked, or whether the restore is the mistake.
 * (3) A quorum of members that have kept their ids overrules a restore. So a restore at a minority
 *     takes nothing back. Files that were only accepted as a copy are overruled by any voter. */
#include "cluster/vsr/vsr_internal.h"

bool vsr_restore_is_rival(const struct vsr *v, uint32_t slot)
{
    const struct vsr_peer *p = &v->peers[slot];
    if (v->restore == VSR_RESTORE_NONE || !vsr_peer_has_state(v, slot) || p->restored) return false;
    return vsr_config_cmp(p->log_view, v->log_view) > 0 ||
           (p->log_view.era == v->log_view.era && p->head > v->commit);
}

bool vsr_is_restoring(const struct vsr *v)
{
    return v->restore != VSR_RESTORE_NONE;
}

uint64_t vsr_restore_blockers(const struct vsr *v)
{
    uint64_t slots = 0;
    for (uint32_t i = 0; i < v->shared->replicas.count; i++)
        if (v->shared->fresh[i] && vsr_restore_is_rival(v, i) &&
            (v->peers[i].named || replica_in(v->seats, i)))
            slots |= replica_bit(i);
    return slots;
}

/* The sender's own word that it works may date from before the voters were stopped. */
static bool hears_quorum_of(const struct vsr *v, const struct wire_frame *f)
{
    const struct replicas *r = &v->shared->replicas;
    uint32_t count = 0;
    for (uint32_t i = 0; i < r->count; i++)
        count += v->shared->fresh[i] && v->peers[i].log_view.era == f->log_view.era &&
                 roster_is_member(&f->roster, r->names[i], r->ids[i]);
    return count >= f->roster.quorum;
}

void vsr_restore_heard(struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    if (v->restore == VSR_RESTORE_NONE || f->restored || f->type != WIRE_ROSTER) return;
    bool done = v->restore_era != 0 && f->log_view.era >= v->restore_era;
    bool overruled = v->restore == VSR_RESTORE_COPY ? v->peers[from].named : hears_quorum_of(v, f);
    if (!done && RULE_IF(RESTORE_STANDS, !overruled)) return;
    bool begins_with_ours = f->lineage.era == v->log_view.era && f->lineage.op == v->commit;
    if (!done && !begins_with_ours && v->restore == VSR_RESTORE_BACKUP &&
        !v->shared->restore_overruled) {
        v->shared->restore_overruled = true;
        dun_log(
            v->shared->log, DUN_LOG_WARN,
            "restore_overruled peer=%s why=\"a majority of the voters was not restored, so this "
            "peer takes their history\" remedy=\"to go back to the backup, stop all voters, and "
            "restore at each before you start any\"",
            v->shared->replicas.names[from]);
    }
    v->restore = VSR_RESTORE_NONE;
    v->state_due = true;
}
