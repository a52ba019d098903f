/* cluster/vsr/vsr_view_change.c: from one view to the next (VRR section 4.2).
 * A voter votes for a view by a STATE with status VIEW_CHANGE and that view. The next primary waits
 * for a quorum of votes and chooses the best log among them (rules_better_log). It fetches that log
 * if it is not its own, and starts the view. A learner follows the views, but calls none, and its
 * STATE is no vote. */
#include "cluster/vsr/vsr_internal.h"

#include "base/alloc.h"
#include "base/assert.h"

void vsr_view_change(struct vsr *v, struct vsr_view to, const char *why)
{
    struct vsr_shared *shared = v->shared;
    DUN_ASSERT(vsr_has_memory(v));
    DUN_ASSERT(vsr_view_cmp(to, v->view) > 0);
    /* A view that ended before its timeout counts as a failure, too: wait longer for the next. */
    bool next = to.era == v->view.era &&
                (v->status == VSR_VIEW_CHANGE || shared->now_ms - v->entered_ms < v->change_ms);
    uint64_t patience = next ? v->change_ms + v->change_ms / 2 : VSR_VIEW_CHANGE_MS;
    if (patience > VSR_VIEW_CHANGE_MS_MAX) patience = VSR_VIEW_CHANGE_MS_MAX;
    v->change_ms = patience;
    vsr_fetch_stop(v);
    if (to.era != v->view.era) v->era_ms = shared->now_ms;
    vsr_view_left(v);
    v->view = to;
    v->start_view = (struct vsr_view){0, 0};
    v->start_op = 0;
    vsr_enter(v, VSR_VIEW_CHANGE);
    shared->view_changes++;
    dun_log(shared->log, DUN_LOG_DEBUG, "view_change group=%u era=%llu view=%llu why=\"%s\"",
            v->group, (unsigned long long)to.era, (unsigned long long)to.num, why);
    vsr_votes_count(v);
}

void vsr_view_next(struct vsr *v, const char *why)
{
    DUN_ASSERT(vsr_has_memory(v));
    if (vsr_is_member(v) && !vsr_promised(v)) vsr_view_change(v, vsr_handover_next_view(v), why);
}

/* Is the last STATE of @slot a vote for our view? */
static bool is_vote(const struct vsr *v, uint32_t slot)
{
    const struct vsr_peer *p = &v->peers[slot];
    return replica_in(v->members, slot) && p->valid && !p->excluded && p->status != VSR_NORMAL &&
           vsr_view_cmp(p->view, v->view) == 0;
}

/* The voter with the log to start from: VRR 4.2 step 3. */
static uint32_t best_log(const struct vsr *v)
{
    uint32_t best = v->shared->replicas.self;
    bool yields = v->seed || v->from_seed; /* see vsr_seed_choose() */
    struct vsr_view view = yields ? (struct vsr_view){0, 0} : v->log_view;
    uint64_t head = v->log.head;
    for (uint32_t i = 0; i < v->shared->replicas.count; i++) {
        if (!replica_in(v->votes, i)) continue;
        const struct vsr_peer *p = &v->peers[i];
        if (!rules_better_log(p->log_view, p->head, view, head)) continue;
        best = i;
        view = p->log_view;
        head = p->head;
    }
    return best;
}

/* Every later log contains what a live voter has committed, unless some peer was rolled back. */
static bool diverged(struct vsr *v, uint32_t from, uint64_t head)
{
    if (v->commit > head) vsr_loss_found(v, from);
    return v->commit > head;
}

/* Up to which operation does our log agree with one that reached @start_op in view @start_view? If
 * ours was last normal in the same view, as far as both go; otherwise as far as we committed. */
static uint64_t own_part(const struct vsr *v, struct vsr_view start_view, uint64_t start_op)
{
    if (!vsr_has_memory(v)) return 0;
    if (vsr_view_cmp(start_view, v->log_view) != 0) return v->commit;
    return v->log.head < start_op ? v->log.head : start_op;
}

/* A vote for the era itself has no log of this configuration. */
static bool has_log(const struct vsr *v, const struct vsr_peer *p)
{
    return p->status == VSR_VIEW_CHANGE && vsr_config_cmp(p->log_view, v->view) == 0;
}

void vsr_votes_count(struct vsr *v)
{
    struct vsr_shared *shared = v->shared;
    if (v->status == VSR_NORMAL || vsr_primary(v) != shared->replicas.self) return;
    if (v->fetch.kind != VSR_FETCH_NONE) return;
    v->votes = 0;
    for (uint32_t i = 0; i < shared->replicas.count; i++)
        if (is_vote(v, i) && has_log(v, &v->peers[i])) v->votes |= replica_bit(i);
    if (1 + replica_count(v->votes) >= rules_vote_quorum(v->roster.quorum) && !vsr_clock_waits(v))
        vsr_view_choose_log(v);
}

void vsr_view_choose_log(struct vsr *v)
{
    const struct vsr_shared *shared = v->shared;
    uint32_t best = best_log(v);
    if (best == shared->replicas.self) {
        vsr_view_start(v);
        return;
    }
    const struct vsr_peer *p = &v->peers[best];
    if (diverged(v, best, p->head)) return;
    uint64_t kept = p->seed ? v->commit : own_part(v, p->log_view, p->head);
    vsr_fetch_start(v, VSR_FETCH_START, best, kept, p->head);
}

uint64_t vsr_view_known_commit(const struct vsr *v)
{
    uint64_t commit = v->commit;
    for (uint32_t i = 0; i < v->shared->replicas.count; i++) {
        const struct vsr_peer *p = &v->peers[i];
        if (replica_in(v->votes, i) && p->commit > commit) commit = p->commit;
    }
    return commit < v->log.head ? commit : v->log.head;
}

/* After a loss every channel gets a new epoch, since committed messages may be missing from the
 * best log. The EPOCH operation goes before the uncommitted tail: the positions of the tail may
 * have been given to other messages, which no voter remembers. A SEAL in the tail is dropped. */
static void insert_epoch(struct vsr *v, uint64_t after)
{
    DUN_ASSERT(after == v->commit);
    if (!rules_loss_needs_epoch(store_group_epoch(v->shared->store, v->group))) return;
    struct store_op op = {.type = STORE_OP_EPOCH};
    if (!RULE(EPOCH_BEFORE_TAIL)) after = v->log.head;
    op.epoch.epoch = v->view.era;
    struct dun_buf b = {0};
    store_op_encode(&op, &b);
    uint64_t count = v->log.head - after;
    struct vsr_entry *tail = dun_calloc((size_t)count + 1, sizeof *tail);
    for (uint64_t i = 0; i < count; i++) {
        tail[i] = *vsr_log_at(&v->log, after + 1 + i);
        dun_blob_ref(tail[i].op);
    }
    vsr_log_truncate(&v->log, after);
    vsr_log_append(&v->log, count != 0 ? tail[0].time_ms : vsr_clock_stamp(v),
                   dun_blob_copy(b.data, b.len));
    for (uint64_t i = 0; i < count; i++) {
        dun_err e = store_op_decode(dun_blob_slice(tail[i].op), &op);
        DUN_ASSERT(e == DUN_OK); /* operations are checked before they enter the log */
        if (op.type == STORE_OP_SEAL)
            dun_blob_unref(tail[i].op);
        else
            vsr_log_append(&v->log, tail[i].time_ms, tail[i].op);
    }
    dun_free(tail);
    dun_buf_deinit(&b);
}

void vsr_view_new_epoch(struct vsr *v, uint64_t known, bool first)
{
    while (v->commit < known)
        vsr_commit_to(v, known);
    if (first)
        v->shared->forms++;
    else
        v->shared->reforms++;
    insert_epoch(v, known);
    vsr_view_lead(v);
}

void vsr_view_lead(struct vsr *v)
{
    for (uint32_t i = 0; i < v->shared->replicas.count; i++) {
        struct vsr_peer *p = &v->peers[i];
        p->ack = p->epoch_op = 0;
        p->sent = p->floor = v->commit;
        p->commit_sent = p->synced_sent = v->commit;
        p->progress_ms = v->shared->now_ms;
    }
    vsr_clock_settle(v);
    v->sealing = vsr_sealing(v);
    vsr_view_led(v);
}

void vsr_view_start(struct vsr *v)
{
    DUN_ASSERT(v->status != VSR_NORMAL);
    vsr_clock_compare(v); /* while log_view still says which log we have */
    if (vsr_promised(v)) {
        vsr_era_start(v);
        return;
    }
    struct vsr_shared *shared = v->shared;
    DUN_ASSERT(vsr_primary(v) == shared->replicas.self);
    vsr_view_enter(v, v->view, v->log_view, v->log.head);
    vsr_view_lead(v);
    dun_log(shared->log, DUN_LOG_DEBUG,
            "view_start group=%u era=%llu view=%llu head=%llu commit=%llu", v->group,
            (unsigned long long)v->view.era, (unsigned long long)v->view.num,
            (unsigned long long)v->log.head, (unsigned long long)v->commit);
    vsr_commit_alone(v);
}

void vsr_view_enter(struct vsr *v, struct vsr_view view, struct vsr_view start_view,
                    uint64_t start_op)
{
    DUN_ASSERT(start_view.era == 0 || start_op == v->log.head);
    DUN_ASSERT(v->fetch.kind == VSR_FETCH_NONE);
    DUN_ASSERT(vsr_view_cmp(view, v->view) >= 0);
    vsr_view_left(v);
    v->view = view;
    v->log_view = view;
    v->start_view = start_view;
    v->start_op = start_op;
    vsr_enter(v, VSR_NORMAL);
    v->seed = v->from_seed = false;
    v->restore = VSR_RESTORE_NONE;
    v->ack_due = true; /* a primary does not look at it */
}

/* @from is NORMAL in our view, so the view has started: enter it. That is possible at once if our
 * log can be cut to the one from which the view started. Otherwise fetch the log of @from. */
void vsr_view_join(struct vsr *v, uint32_t from)
{
    DUN_ASSERT(v->status == VSR_VIEW_CHANGE);
    if (vsr_primary(v) == v->shared->replicas.self) return; /* only votes start a view of ours */
    if (v->fetch.kind != VSR_FETCH_NONE) return;
    const struct vsr_peer *p = &v->peers[from];
    DUN_ASSERT(p->valid && vsr_view_cmp(p->view, v->view) == 0);
    if (diverged(v, from, p->start_view.era != 0 ? p->start_op : p->head)) return;
    uint64_t ours = p->start_view.era != 0 ? own_part(v, p->start_view, p->start_op) : v->commit;
    /* Nobody has compared our uncommitted operations, and their view may have started twice. */
    if (p->head_mark != 0 && (p->head != ours || p->head_mark != vsr_loss_mark(v, ours)))
        ours = v->commit;
    /* A log that began in another view may differ from ours. @from compares them before it answers. */
    if (ours == p->start_op && vsr_view_cmp(p->start_view, v->log_view) == 0) {
        vsr_log_truncate(&v->log, ours);
        vsr_view_enter(v, v->view, p->start_view, p->start_op);
        vsr_backup_commit(v, p->commit);
        return;
    }
    /* A peer that does not hear us cannot answer. Wait for the STATE of one that does. */
    if (vsr_can_ask(v->shared, from)) vsr_fetch_start(v, VSR_FETCH_JOIN, from, ours, p->head);
}

void vsr_view_tick(struct vsr *v)
{
    struct vsr_shared *shared = v->shared;
    DUN_ASSERT(v->status == VSR_VIEW_CHANGE);
    if (!shared->contact) return;
    if (v->fetch.kind != VSR_FETCH_NONE) return; /* a fetch has timeouts of its own */
    vsr_votes_count(v);
    if (v->status != VSR_VIEW_CHANGE) return;
    uint32_t p = vsr_primary(v);
    const struct vsr_peer *lead = &v->peers[p];
    if (shared->usable[p] && lead->valid && lead->status == VSR_NORMAL &&
        vsr_view_cmp(lead->view, v->view) == 0) {
        /* The view has started. An interrupted fetch is no reason to leave it. */
        vsr_view_join(v, p);
        return;
    }
    if (!vsr_era_has_quorum(v)) return; /* only a new era helps */
    /* Our vote has not left yet, or the next primary would wait too. */
    if (!vsr_settled(v) || vsr_clock_waits(v)) v->entered_ms = shared->now_ms;
    uint64_t waited_ms = vsr_waited_ms(shared, v->entered_ms);
    bool hopeless = p != shared->replicas.self && !vsr_handover_trusts(v, p) && waited_ms > 50;
    /* The votes and then the new view are synced, each perhaps behind another batch. No other view
     * would start sooner, so this part has no limit. */
    uint64_t patience_ms = vsr_patience_ms(shared->round_trip_ms + shared->sync_ms, v->change_ms) +
                           4 * shared->quorum_disk_ms;
    if (hopeless || waited_ms > patience_ms) vsr_view_next(v, "no_progress");
}
