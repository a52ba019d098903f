/* cluster/vsr/vsr_normal.c: the normal case (VRR section 4.1).
 * The primary sends its operations in PREPAREs; one frame holds all operations since the last
 * flush. An operation is committed once a quorum has a copy. With a quorum of two a backup needs no
 * COMMIT: it and the primary are a quorum. Learners get the same frames. Their acknowledgements are
 * only flow control.
 * With a data directory, only a synced copy counts. The primary sends an operation while it syncs it,
 * so the quorum need not include the primary (Ongaro, Consensus, 2014, section 10.2.1). */
#include "cluster/vsr/vsr_internal.h"

#include "base/assert.h"
#include "store/journal/journal_rules.h"

dun_err vsr_entries_valid(struct vsr_decoded *decoded, const struct wire_frame *f)
{
    struct store_op op;
    for (uint32_t i = 0; i < f->entry_count; i++) {
        dun_err e = store_op_decode(f->entries[i].op, i < VSR_DECODED_MAX ? &decoded->ops[i] : &op);
        if (e != DUN_OK) return e;
    }
    return DUN_OK;
}

/* The highest operation that @quorum of the slots in @members hold. */
static uint64_t held_by(const struct vsr *v, uint64_t members, uint32_t quorum)
{
    const struct vsr_shared *shared = v->shared;
    uint64_t heads[REPLICA_SLOTS];
    uint32_t count = 0;
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        if (RULE_IF(ONLY_MEMBERS_ACK, !replica_in(members, i))) continue;
        uint64_t head = i == shared->replicas.self ? rules_primary_holds(vsr_held(v), v->log.head)
                                                   : v->peers[i].ack;
        uint32_t at = count++;
        for (; at > 0 && heads[at - 1] < head; at--)
            heads[at] = heads[at - 1];
        heads[at] = head;
    }
    return count >= quorum ? heads[quorum - 1] : 0;
}

static uint64_t quorum_head(const struct vsr *v)
{
    DUN_ASSERT(vsr_is_primary(v));
    struct roster next;
    if (RULE(OLD_MEMBERS_SEAL) || !vsr_seal_at_head(v, &next))
        return held_by(v, v->members, rules_commit_quorum(v->roster.quorum));
    uint64_t members = 0;
    for (uint32_t k = 0; k < next.count; k++)
        members |= replica_bit(replicas_find(&v->shared->replicas, next.names[k]));
    return held_by(v, members, next.quorum);
}

/* Up to here @p holds our log, as far as flow control is concerned. */
static uint64_t acked(const struct vsr_peer *p)
{
    return p->ack > p->floor ? p->ack : p->floor;
}

void vsr_primary_commit(struct vsr *v)
{
    vsr_commit_to(v, quorum_head(v));
    vsr_handover_tick(v);
}

void vsr_recv_prepare_ok(struct vsr *v, uint32_t from, uint64_t head)
{
    struct vsr_peer *p = &v->peers[from];
    DUN_ASSERT(vsr_is_primary(v));
    if (head > v->log.head || head <= p->ack) return;
    p->ack = head;
    if (p->sent < head) p->sent = head;
    p->progress_ms = v->shared->now_ms;
    vsr_primary_commit(v);
}

uint64_t vsr_backlog_ms(const struct vsr *v)
{
    DUN_ASSERT(vsr_is_primary(v));
    if (v->commit == v->log.head) return 0;
    uint64_t age_ms = vsr_clock(v) - vsr_log_at(&v->log, v->commit + 1)->time_ms;
    uint64_t led_ms = v->shared->now_ms - v->entered_ms;
    return age_ms < led_ms ? age_ms : led_ms;
}

/* How far the sender of @f has synced its log, if it is the primary of the frame's view. */
static uint64_t synced_by(const struct wire_frame *f)
{
    uint64_t end = f->first_op + f->entry_count;
    if (f->type == WIRE_PREPARE) return end > f->unsynced ? end - f->unsynced - 1 : 0;
    if (f->type == WIRE_COMMIT) return f->synced;
    bool has_summary = f->type == WIRE_STATE || f->type == WIRE_ROSTER || f->type == WIRE_NEW_STATE;
    return has_summary && f->status == VSR_NORMAL ? f->head : 0;
}

void vsr_note_synced(struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    struct vsr_peer *p = &v->peers[from];
    uint64_t op = synced_by(f);
    int order = vsr_view_cmp(f->view, p->synced_view);
    bool outdated = order < 0 && vsr_view_cmp(f->view, v->view) != 0;
    if (op == 0 || outdated || (order == 0 && op < p->synced_op)) return;
    p->synced_view = f->view;
    p->synced_op = op;
}

void vsr_backup_commit(struct vsr *v, uint64_t known)
{
    DUN_ASSERT(v->status == VSR_NORMAL);
    bool quorum =
        rules_backup_commits(v->roster.quorum) && (vsr_is_member(v) || !RULE(LEARNER_WAITS));
    const struct vsr_peer *primary = &v->peers[vsr_primary(v)];
    bool told = rules_view_counts(primary->synced_view, v->view);
    uint64_t twice = quorum ? rules_two_copies(vsr_held(v), told ? primary->synced_op : 0) : 0;
    if (known > v->log.head) known = v->log.head;
    vsr_commit_to(v, known > twice ? known : twice);
}

dun_err vsr_recv_prepare(struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    DUN_ASSERT(from != v->shared->replicas.self);
    DUN_ASSERT(f->entry_count <= WIRE_ENTRIES_MAX);
    /* If the view is one that we are not in yet, the STATE sent before brings us there. */
    if (v->status != VSR_NORMAL || !rules_view_counts(f->view, v->view)) return DUN_OK;
    if (vsr_is_primary(v) || from != vsr_primary_of(v, f->view)) return DUN_OK;
    struct vsr_decoded *decoded = &v->shared->decoded;
    dun_err e = vsr_entries_valid(decoded, f);
    if (e != DUN_OK) return e;
    if (f->entry_count != 0 && f->first_op == 0) return DUN_E_MALFORMED;
    if (f->first_op > v->log.head + 1) {
        if (v->fetch.kind == VSR_FETCH_NONE)
            vsr_fetch_start(v, VSR_FETCH_APPEND, from, v->log.head,
                            f->first_op + f->entry_count - 1);
        return DUN_OK;
    }
    decoded->first_op = f->first_op;
    for (uint32_t i = 0; i < f->entry_count; i++) {
        if (f->first_op + i <= v->log.head) continue;
        if (v->log.head - vsr_decided(v) >= VSR_UNCOMMITTED_MAX) break; /* it comes again */
        const struct wire_entry *w = &f->entries[i];
        vsr_log_copy(&v->log, w->time_ms, w->op, NULL);
        /* A large message is applied from the log, with which it may then share its bytes. */
        if (i == decoded->count && i < VSR_DECODED_MAX && w->op.len <= DUN_BLOB_PACKED_MAX)
            decoded->count++;
        vsr_clock_entry(v, w->time_ms, false);
    }
    v->ack_due |= vsr_held(v) == v->log.head; /* else after the sync */
    vsr_backup_commit(v, f->commit);
    decoded->count = 0;
    return DUN_OK;
}

/* Writes one PREPARE of up to a packet's size. false: there is no more to send, or no room. */
static bool prepare_some(struct vsr *v, uint32_t to)
{
    DUN_ASSERT(to != v->shared->replicas.self);
    DUN_ASSERT(v->peers[to].sent <= v->log.head);
    struct vsr_peer *p = &v->peers[to];
    struct vsr_shared *shared = v->shared;
    if (p->sent + 1 < v->log.first) return false; /* it needs older operations and must fetch */
    uint64_t head = vsr_sendable(v), synced = vsr_reported_head(v);
    if (p->sent >= head || p->sent - acked(p) >= shared->max_inflight) return false;
    if (!outbox_room(&shared->outbox, to)) return false;
    struct wire_frame *f = &shared->scratch;
    f->group = v->group;
    f->view = v->view;
    f->commit = v->commit;
    f->first_op = p->sent + 1;
    f->entry_count = 0;
    size_t bytes = 0;
    while (p->sent < head && f->entry_count < WIRE_ENTRIES_MAX && bytes < DUN_PACKET_SOFT_MAX) {
        const struct vsr_entry *e = vsr_log_at(&v->log, ++p->sent);
        f->entries[f->entry_count++] = (struct wire_entry){e->time_ms, dun_blob_slice(e->op)};
        bytes += e->op->len;
    }
    f->unsynced = p->sent > synced ? p->sent - synced : 0;
    wire_write_frame(outbox_frames(&v->shared->outbox, to), WIRE_PREPARE, f);
    p->synced_sent = p->sent - f->unsynced;
    p->sent_bytes = outbox_written(&shared->outbox, to);
    outbox_wrote(&v->shared->outbox, to);
    p->commit_sent = f->commit;
    return p->sent < head;
}

/* Sends a COMMIT if @to needs one. With a quorum of two a member commits by itself what it and we
 * have synced, so it needs one only when our disk has finished, or when its own has not. */
static void tell_progress(struct vsr *v, uint32_t to)
{
    struct vsr_peer *p = &v->peers[to];
    bool by_itself = v->roster.quorum <= 2 && replica_in(v->members, to);
    if (by_itself && !vsr_waits_for_disk(v)) return;
    uint64_t synced = vsr_held(v) < p->sent ? vsr_held(v) : p->sent;
    bool has_synced = by_itself && synced > p->synced_sent && synced > v->commit;
    bool knows = by_itself && p->ack >= v->commit && p->synced_sent >= v->commit;
    if (!has_synced && (knows || p->commit_sent >= v->commit)) return;
    struct wire_frame f;
    f.group = v->group;
    f.view = v->view;
    f.commit = p->commit_sent = v->commit;
    f.synced = has_synced ? synced : 0;
    if (has_synced) p->synced_sent = synced;
    wire_write_frame(outbox_frames(&v->shared->outbox, to), WIRE_COMMIT, &f);
    outbox_wrote(&v->shared->outbox, to);
}

static void primary_flush(struct vsr *v)
{
    DUN_ASSERT(vsr_is_primary(v));
    struct vsr_shared *shared = v->shared;
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        struct vsr_peer *p = &v->peers[i];
        if (i == shared->replicas.self || !shared->fresh[i]) continue;
        if (!p->valid || p->status == VSR_RECOVERING || p->differs) continue; /* see vsr_loss.c */
        /* A peer that restarted from its files would get the whole log, so wait for its first ack. */
        if (p->sent == 0 && p->commit != 0) continue;
        if (p->sent == acked(p)) p->progress_ms = shared->now_ms;
        while (prepare_some(v, i))
            continue;
        tell_progress(v, i);
    }
}

void vsr_normal_flush(struct vsr *v)
{
    DUN_ASSERT(v->status == VSR_NORMAL);
    if (vsr_is_primary(v)) {
        primary_flush(v);
        return;
    }
    uint32_t primary = vsr_primary(v);
    if (!v->ack_due || v->shared->boots[primary] == 0) return;
    struct wire_frame f;
    f.group = v->group;
    f.view = v->view;
    f.head = vsr_held(v);
    wire_write_frame(outbox_frames(&v->shared->outbox, primary), WIRE_PREPARE_OK, &f);
    outbox_wrote(&v->shared->outbox, primary);
    v->ack_due = false;
}

static bool follows(const struct vsr *v, const struct vsr_peer *p)
{
    return p->ack != 0 || (p->status == VSR_NORMAL && vsr_view_cmp(p->view, v->view) == 0);
}

/* Sends lost operations again, but none that is still in flight: copies would only delay it.
 * A voter that has not entered our view, or that our log no longer reaches, learns from our STATE
 * that it must fetch. It would discard the copies, and they would take the room of what it fetches. */
static void primary_resend(struct vsr *v)
{
    DUN_ASSERT(vsr_is_primary(v));
    struct vsr_shared *shared = v->shared;
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        struct vsr_peer *p = &v->peers[i];
        if (i == shared->replicas.self || p->sent == acked(p) || !follows(v, p)) continue;
        if (vsr_waited_ms(shared, p->progress_ms) < VSR_RESEND_MS) continue;
        if (!outbox_arrived(&shared->outbox, i, p->sent_bytes)) continue;
        p->sent = acked(p);
        p->progress_ms = shared->now_ms;
    }
}

void vsr_normal_tick(struct vsr *v)
{
    DUN_ASSERT(v->status == VSR_NORMAL);
    struct vsr_shared *shared = v->shared;
    uint32_t primary = vsr_primary(v);
    if (shared->now_ms - v->entered_ms > VSR_HANDOVER_FORGET_MS)
        v->handover_wait_ms = VSR_HANDOVER_WAIT_MS;
    if (primary == shared->replicas.self) {
        primary_resend(v);
        vsr_handover_tick(v);
        return;
    }
    if (!shared->contact) return; /* without a majority a view change cannot end */
    if (vsr_peer_is_out(v, primary))
        vsr_view_next(v, "primary_left");
    else if (!vsr_handover_trusts(v, primary))
        vsr_view_next(v, "primary_unreachable");
}
