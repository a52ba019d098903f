/* cluster/vsr/vsr_loss.c: a peer has committed what its own cluster lacks, or contradicts (K3).
 * Why: VR rules that out only while no member forgets under its id. One that was rolled back to a
 * copy of its files has, and a quorum with it can go on without acknowledged operations.
 * (1) Every STATE has marks of its last operation and its last commit. A peer whose log must contain
 *     them compares, before it gives any of its log. If a snapshot takes the place of the log, its
 *     receiver compares.
 * (2) The peer that differs has the only copy. It leaves the group as it is, syncs that, and says so.
 * (3) The primary answers with an EPOCH, which tells the clients.
 * (4) Only then the peer starts again, and sets its files aside. Before, a crash would hide the loss. */
#include "cluster/vsr/vsr_internal.h"

/* Two histories part at a restart, so the time of an operation tells them apart. */
uint32_t vsr_loss_mark(const struct vsr *v, uint64_t op)
{
    uint64_t time_ms = 0;
    if (op >= v->log.first && op <= v->log.head)
        time_ms = vsr_log_at(&v->log, op)->time_ms;
    else if (op + 1 == v->log.first)
        time_ms = v->log.before_ms;
    return time_ms == 0 ? 0 : (uint32_t)(time_ms % WIRE_MARK_MAX) + 1;
}

void vsr_loss_found(struct vsr *v, uint32_t from)
{
    struct vsr_shared *shared = v->shared;
    if (v->loss != VSR_LOSS_NONE) return;
    if (shared->loss_ms == 0)
        dun_log(
            shared->log, DUN_LOG_ERROR,
            "history_differs group=%u peer=%s committed=%llu why=\"the others lack what this "
            "peer has committed, as after a voter was rolled back\" remedy=\"the epoch changes; "
            "this peer then sets its files aside, and takes the others' history\"",
            v->group, shared->replicas.names[from], (unsigned long long)v->commit);
    shared->loss_ms = shared->now_ms;
    v->loss = VSR_LOSS_FOUND;
    v->state_due = true;
}

static bool leads(const struct vsr *v)
{
    return v->status == VSR_NORMAL && vsr_primary_of(v, v->view) == v->shared->replicas.self;
}

static bool marks_differ(const struct vsr *v, uint64_t op, uint32_t theirs)
{
    uint32_t ours = vsr_loss_mark(v, op);
    return ours != 0 && theirs != 0 && ours != theirs;
}

/* The log of a later view has all that was committed before. Within one view, which a primary that was
 * rolled back can start twice, the shorter log is a part of the longer, and the primary's is the longest.
 * A seed does not say in which view it committed. */
static bool differs(const struct vsr *v, const struct wire_frame *f)
{
    int order = vsr_view_cmp(f->log_view, v->log_view);
    if (!vsr_has_memory(v) || v->seed || f->status == VSR_RECOVERING ||
        f->log_view.era != v->log_view.era)
        return false;
    if (f->seed) return f->commit <= v->commit && marks_differ(v, f->commit, f->commit_mark);
    if (order < 0) return f->commit > v->log.head || marks_differ(v, f->commit, f->commit_mark);
    return order == 0 &&
           (f->head > v->log.head ? leads(v) : marks_differ(v, f->head, f->head_mark));
}

bool vsr_loss_heard(struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    struct vsr_peer *p = &v->peers[from];
    bool same_era = vsr_has_memory(v) && f->log_view.era == v->log_view.era;
    if (same_era && f->differs) vsr_loss_found(v, from);
    if (v->loss != VSR_LOSS_NONE) {
        if (f->loss_told || f->log_view.era > v->log_view.era) v->loss = VSR_LOSS_TOLD;
        return true;
    }
    bool was_excluded = p->excluded;
    bool same_view = !f->seed && vsr_view_cmp(f->log_view, v->log_view) == 0;
    bool from_primary = same_view && f->status == VSR_NORMAL && vsr_primary_of(v, f->view) == from;
    p->differs = f->found_loss || (RULE(LOGS_ARE_COMPARED) && differs(v, f));
    if (p->differs && from_primary && !f->found_loss) vsr_loss_found(v, from);
    /* Of two backups in one view, neither can tell which is right. */
    p->excluded = f->found_loss || (p->differs && (!same_view || leads(v)));
    v->loss_heard |= f->found_loss && same_era;
    v->state_due |= p->excluded && !was_excluded;
    return p->excluded || v->loss != VSR_LOSS_NONE;
}

void vsr_loss_answer(const struct vsr *v, uint32_t to, struct wire_frame *f)
{
    const struct vsr_peer *p = &v->peers[to];
    f->differs = p->excluded && !p->found_loss && v->loss == VSR_LOSS_NONE;
    f->loss_told = leads(v) && p->epoch_op != 0 && v->commit >= p->epoch_op;
}
