/* cluster/vsr/vsr.c: one group's state, its status and the dispatch of events.
 * The phases are in the other files of this folder. */
#include "cluster/vsr/vsr_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/apply.h"

#define BIT(status) (1u << (status))

static const uint8_t legal[VSR_STATUS_COUNT] = {
    [VSR_RECOVERING] = BIT(VSR_NORMAL) | BIT(VSR_VIEW_CHANGE), /* the second from the disk */
    [VSR_VIEW_CHANGE] = BIT(VSR_NORMAL) | BIT(VSR_VIEW_CHANGE) | BIT(VSR_RECOVERING), /* a seed */
    [VSR_NORMAL] = BIT(VSR_NORMAL) | BIT(VSR_VIEW_CHANGE),
};

/* No cluster reaches this operation number. A frame with a larger one is malformed. */
static const uint64_t op_max = (uint64_t)1 << 56;

void vsr_init(struct vsr *v, struct vsr_shared *shared, uint32_t group)
{
    DUN_ASSERT(shared->log_bytes_max > 0 && shared->log_budget >= shared->log_bytes_max);
    *v = (struct vsr){.shared = shared, .group = group, .status = VSR_RECOVERING};
    vsr_log_reset(&v->log, 0);
    v->log.total = &shared->log_bytes;
    vsr_log_reset(&v->fetch.stage, 0);
    v->handover_to = REPLICA_NONE;
    v->handover_wait_ms = VSR_HANDOVER_WAIT_MS;
    v->entered_ms = v->current_ms = shared->now_ms;
    v->state_due = true;
}

void vsr_deinit(struct vsr *v)
{
    DUN_ASSERT(v->shared != NULL);
    vsr_log_deinit(&v->log);
    vsr_log_deinit(&v->fetch.stage);
    vsr_stream_in_drop(v);
    vsr_snapshots_drop(v);
}

struct vsr *vsr_create(struct vsr_shared *shared, uint32_t group)
{
    struct vsr *v = dun_calloc(1, sizeof *v);
    vsr_init(v, shared, group);
    return v;
}

void vsr_destroy(struct vsr *v)
{
    if (v == NULL) return;
    vsr_deinit(v);
    dun_free(v);
}

void vsr_shared_deinit(struct vsr_shared *shared)
{
    for (uint32_t i = 0; i < shared->applied_count; i++)
        if (shared->applied[i].result.msg != NULL) store_msg_unref(shared->applied[i].result.msg);
    dun_free(shared->applied);
    outbox_deinit(&shared->outbox);
}

enum vsr_status vsr_status(const struct vsr *v)
{
    return v->status;
}

struct vsr_view vsr_view(const struct vsr *v)
{
    return v->view;
}

struct vsr_view vsr_log_view(const struct vsr *v)
{
    return v->log_view;
}

uint64_t vsr_head(const struct vsr *v)
{
    return v->log.head;
}

uint64_t vsr_commit(const struct vsr *v)
{
    return v->commit;
}

bool vsr_moving(const struct vsr *v)
{
    return v->status != VSR_NORMAL || vsr_handover_pending(v) || v->sealing;
}

bool vsr_fetching(const struct vsr *v)
{
    return v->fetch.kind != VSR_FETCH_NONE;
}

uint64_t vsr_missing(const struct vsr *v, uint64_t for_ms)
{
    return v->shared->now_ms - v->form_since_ms >= for_ms ? v->missing : 0;
}

uint64_t vsr_last_request(const struct vsr *v, uint64_t origin_id, uint64_t max)
{
    struct store_op op;
    uint64_t last = 0;
    for (uint64_t at = v->commit + 1; at <= v->log.head; at++) {
        dun_err e = store_op_decode(dun_blob_slice(vsr_log_at(&v->log, at)->op), &op);
        DUN_ASSERT(e == DUN_OK); /* operations are checked before they enter the log */
        if (op.origin == STORE_ORIGIN_BY_ID && op.origin_boot == origin_id && op.request <= max &&
            op.request > last)
            last = op.request;
    }
    return last;
}

bool vsr_has_unapplied(const struct vsr *v, enum store_op_type type)
{
    struct store_op op;
    for (uint64_t at = v->commit + 1; at <= v->log.head; at++)
        if (store_op_decode(dun_blob_slice(vsr_log_at(&v->log, at)->op), &op) == DUN_OK &&
            op.type == type)
            return true;
    return false;
}

uint32_t vsr_primary(const struct vsr *v)
{
    return vsr_promised(v) ? REPLICA_NONE : vsr_primary_of(v, v->view);
}

bool vsr_is_primary(const struct vsr *v)
{
    return v->status == VSR_NORMAL && vsr_primary(v) == v->shared->replicas.self;
}

void vsr_enter(struct vsr *v, enum vsr_status to)
{
    DUN_ASSERT(to < VSR_STATUS_COUNT);
    DUN_ASSERT((legal[v->status] & BIT(to)) != 0);
    v->status = to;
    v->entered_ms = v->shared->now_ms;
    v->handover_to = REPLICA_NONE;
    v->ack_due = v->sealing = false;
    v->state_due = true;
}

void vsr_announce(struct vsr *v)
{
    v->state_due = true;
}

static void add_applied(struct vsr *v, const struct store_result *r)
{
    DUN_ASSERT(r->resync || v->commit <= v->log.head);
    DUN_ASSERT(v->shared->applied_count <= v->shared->applied_cap);
    struct vsr_shared *shared = v->shared;
    if (shared->applied_count == shared->applied_cap) {
        shared->applied_cap = shared->applied_cap == 0 ? 16 : shared->applied_cap * 2;
        shared->applied =
            dun_realloc(shared->applied, shared->applied_cap * sizeof *shared->applied);
    }
    shared->applied[shared->applied_count++] = (struct vsr_applied){v->group, v->commit, *r};
    if (r->msg != NULL) store_msg_ref(r->msg);
}

void vsr_resync(struct vsr *v)
{
    add_applied(v, &(struct store_result){.resync = true});
    vsr_disk_replaced(v);
}

void vsr_summary(const struct vsr *v, struct wire_frame *f)
{
    f->group = v->group;
    f->status = v->status;
    f->view = v->view;
    f->log_view = v->log_view;
    f->start_view = v->start_view;
    f->start_op = v->start_op;
    f->head = vsr_reported_head(v);
    f->commit = v->commit < f->head ? v->commit : f->head;
    f->seed = v->seed;
    f->restored = v->restore != VSR_RESTORE_NONE;
    f->would_vote = v->view.era != 0 && vsr_era_would_vote(v);
    f->works = vsr_works(v);
    f->lineage = v->lineage;
    f->chosen = v->chosen;
    vsr_clock_write(v, f);
    f->commit_mark = vsr_loss_mark(v, f->commit);
    f->head_mark = vsr_loss_mark(v, f->head);
    f->found_loss = v->loss != VSR_LOSS_NONE;
    f->differs = f->loss_told = false;
}

void vsr_commit_to(struct vsr *v, uint64_t op)
{
    DUN_ASSERT(op <= v->log.head);
    if (op > v->decided) v->decided = op;
    uint32_t n = 0;
    for (; v->commit < v->decided && n < VSR_STEP_OPS; n++) {
        v->commit++;
        const struct vsr_entry *e = vsr_log_at(&v->log, v->commit);
        struct store_result r;
        const struct vsr_decoded *decoded = &v->shared->decoded;
        if (v->commit >= decoded->first_op && v->commit < decoded->first_op + decoded->count)
            store_apply_decoded(v->shared->store, v->group, e->time_ms,
                                &decoded->ops[v->commit - decoded->first_op], &r);
        else
            store_apply(v->shared->store, v->group, e->time_ms, e->op, &r);
        v->shared->ops_committed++;
        for (uint32_t i = 0; i < r.derived_count; i++)
            add_applied(v, &(struct store_result){.type = r.type, .msg = r.derived[i]});
        add_applied(v, &r);
        if (r.type == STORE_OP_SEAL) vsr_seal_applied(v, e->op);
    }
    if (v->shared->journal != NULL) vsr_disk_note(v);
    vsr_log_forget_some(v, n);
    vsr_log_trim(v);
}

void vsr_commit_alone(struct vsr *v)
{
    if (v->roster.quorum == 1) vsr_commit_to(v, vsr_held(v));
}

/* ---- how far behind ---- */

static uint64_t marked(const struct vsr *v)
{
    return v->commit >= v->mark_op && v->mark_ms > v->current_ms ? v->mark_ms : v->current_ms;
}

/* At @at_ms the log of our view's primary ended at @head. So nothing above @head was committed
 * then, although a backup may have applied more than the primary knew to be committed. */
static void mark(struct vsr *v, uint64_t head, uint64_t at_ms)
{
    DUN_ASSERT(v->status == VSR_NORMAL);
    DUN_ASSERT(at_ms <= v->shared->now_ms);
    v->current_ms = marked(v);
    if (v->mark_op > v->commit) return; /* the last mark is still ahead of us */
    v->mark_op = head;
    v->mark_ms = at_ms;
}

/* When we last knew that a quorum was in our view, or voted for it. */
static uint64_t led_ms(const struct vsr *v)
{
    const struct vsr_shared *shared = v->shared;
    uint64_t at[DUN_VOTERS_MAX];
    for (uint32_t seat = 0; seat < v->roster.count; seat++) {
        uint32_t i = v->slots[seat], k = seat;
        const struct vsr_peer *p = &v->peers[i];
        bool in_view = p->status != VSR_RECOVERING && vsr_view_cmp(p->view, v->view) == 0;
        uint64_t ms = i == shared->replicas.self ? shared->now_ms : in_view ? p->echo_ms : 0;
        if (!replica_in(v->members, i)) ms = 0;
        for (; k > 0 && at[k - 1] < ms; k--)
            at[k] = at[k - 1];
        at[k] = ms;
    }
    return at[v->roster.quorum - 1];
}

bool vsr_current(const struct vsr *v, uint64_t *since_ms)
{
    uint64_t now = v->shared->now_ms;
    *since_ms = marked(v);
    if (v->roster.quorum == 1 && vsr_is_primary(v)) *since_ms = now;
    bool lags = v->mark_op > v->commit && now - v->mark_ms > VSR_LAG_MS_MAX;
    return !lags && now - *since_ms <= VSR_UNHEARD_MS_MAX;
}

bool vsr_works(const struct vsr *v)
{
    uint64_t since_ms;
    return v->status == VSR_NORMAL && vsr_current(v, &since_ms) && !vsr_era_lost(v);
}

void vsr_view_left(struct vsr *v)
{
    v->current_ms = marked(v);
    v->mark_op = v->mark_ms = 0;
    v->decided = 0; /* the log may be cut back to commit */
}

void vsr_view_led(struct vsr *v)
{
    DUN_ASSERT(vsr_is_primary(v));
    v->mark_op = v->log.head;
    v->mark_ms = led_ms(v);
}

/* ---- events ---- */

static dun_err append_op(struct vsr *v, struct dun_slice op, struct dun_blob *blob)
{
    DUN_ASSERT(op.len > 0);
    struct vsr_shared *shared = v->shared;
    if (!vsr_is_primary(v) || vsr_handover_pending(v) || !shared->contact) return DUN_E_NOTPRIMARY;
    if ((v->sealing && RULE(SEAL_ENDS_LOG)) || vsr_copying(v) || vsr_fenced(v) ||
        v->loss != VSR_LOSS_NONE)
        return DUN_E_NOTPRIMARY;
    if (v->log.head - vsr_decided(v) >= shared->max_inflight ||
        vsr_log_bytes_after(&v->log, vsr_decided(v)) > 2 * shared->log_bytes_max)
        return DUN_E_OVERLOADED;
    if (shared->journal != NULL && journal_backlogged(shared->journal)) return DUN_E_OVERLOADED;
    vsr_log_copy(&v->log, vsr_clock_stamp(v), op, blob);
    if (rules_primary_commits_alone(v->roster.quorum)) vsr_commit_to(v, vsr_held(v));
    return DUN_OK;
}

dun_err vsr_append(struct vsr *v, struct dun_blob *op)
{
    return append_op(v, dun_blob_slice(op), op);
}

dun_err vsr_submit_copy(struct vsr *v, struct dun_slice op)
{
    dun_err e = append_op(v, op, NULL);
    vsr_seal_finish(v);
    return e;
}

dun_err vsr_submit(struct vsr *v, struct dun_blob *op)
{
    dun_err e = vsr_append(v, op);
    vsr_seal_finish(v);
    return e;
}

static void status_tick(struct vsr *v)
{
    vsr_commit_to(v, v->commit);
    vsr_seal_finish(v);
    vsr_log_forget(v);
    switch (v->status) {
    case VSR_RECOVERING: break;
    case VSR_VIEW_CHANGE: vsr_view_tick(v); break;
    case VSR_NORMAL: vsr_normal_tick(v); break;
    case VSR_STATUS_COUNT: DUN_UNREACHABLE();
    }
    vsr_seal_finish(v);
}

void vsr_tick(struct vsr *v)
{
    DUN_ASSERT(v->shared->applied_count == 0);
    if (v->loss != VSR_LOSS_NONE) return;
    vsr_fetch_tick(v);
    vsr_stream_out_tick(v);
    vsr_seal_finish(v);
    vsr_copy_try(v);
    vsr_seed_tick(v);
    if (vsr_copying(v)) {
        v->missing = v->form_since_ms = 0;
        return;
    }
    if (!vsr_promised(v) && !v->seed) status_tick(v);
    vsr_era_tick(v);
    vsr_seal_finish(v);
}

/* A peer in another configuration also needs to know our members. */
static void write_state(struct vsr *v, uint32_t to, struct wire_frame *f)
{
    struct outbox *o = &v->shared->outbox;
    vsr_loss_answer(v, to, f);
    bool other = vsr_has_memory(v) &&
                 (v->peers[to].seed || vsr_config_cmp(v->peers[to].log_view, v->log_view) != 0);
    if (vsr_era_ours(v)) wire_write_roster(outbox_frames(o, to), WIRE_PROPOSAL, f, &v->proposal);
    if (other)
        wire_write_roster(outbox_frames(o, to), WIRE_ROSTER, f, &v->roster);
    else
        wire_write_frame(outbox_frames(o, to), WIRE_STATE, f);
    outbox_wrote(o, to);
}

void vsr_flush(struct vsr *v)
{
    DUN_ASSERT(v->shared->applied_count == 0);
    DUN_ASSERT(v->shared->outbox.cut_count == 0);
    struct vsr_shared *shared = v->shared;
    if (shared->journal != NULL) vsr_disk_note(v);
    if (v->silent || !vsr_settled(v)) return;
    if (v->state_due) {
        struct wire_frame f;
        vsr_summary(v, &f);
        for (uint32_t i = 0; i < shared->replicas.count; i++)
            if (i != shared->replicas.self && shared->boots[i] != 0) write_state(v, i, &f);
        v->state_due = false;
    }
    if (v->status == VSR_NORMAL && v->loss == VSR_LOSS_NONE) vsr_normal_flush(v);
}

static void state_same_view(struct vsr *v, uint32_t from)
{
    DUN_ASSERT(v->peers[from].valid);
    DUN_ASSERT(vsr_view_cmp(v->peers[from].view, v->view) == 0);
    struct vsr_peer *p = &v->peers[from];
    if (v->status == VSR_VIEW_CHANGE) {
        if (p->status == VSR_NORMAL)
            vsr_view_join(v, from);
        else
            vsr_votes_count(v);
        return;
    }
    if (v->status != VSR_NORMAL || p->status != VSR_NORMAL) return;
    if (vsr_is_primary(v)) {
        vsr_recv_prepare_ok(v, from, p->head);
    } else if (from == vsr_primary(v)) {
        vsr_backup_commit(v, p->commit);
        /* Links keep order, so everything sent before this STATE has arrived or is lost. */
        if (p->head > v->log.head && v->fetch.kind == VSR_FETCH_NONE)
            vsr_fetch_start(v, VSR_FETCH_APPEND, from, v->log.head, p->head);
    }
}

static void take_summary(struct vsr *v, struct vsr_peer *p, const struct wire_frame *f)
{
    p->order = f->order;
    p->valid = true;
    p->state_ms = v->shared->now_ms;
    p->echo_ms = v->shared->echo_ms;
    p->status = (enum vsr_status)f->status;
    p->view = f->view;
    p->log_view = f->log_view;
    p->start_view = f->start_view;
    p->start_op = f->start_op;
    p->head = f->head;
    p->commit = f->commit;
    p->would_vote = f->would_vote;
    p->works = f->works;
    p->seed = f->seed;
    p->restored = f->restored;
    p->clock = vsr_clock_read(v, f);
    p->found_loss = f->found_loss;
    p->head_mark = f->head_mark;
}

/* Do the sender and we both take part in one configuration? */
static bool same_config(const struct vsr *v, const struct vsr_peer *p)
{
    if (v->seed || p->seed) return false;
    return vsr_has_memory(v) && !vsr_promised(v) && p->status != VSR_RECOVERING &&
           vsr_config_cmp(p->view, v->view) == 0 && vsr_config_cmp(p->log_view, v->view) == 0;
}

/* Only for the fault vote_is_no_promise. */
static void break_promise(struct vsr *v, const struct vsr_peer *p)
{
    if (RULE(VOTE_IS_PROMISE) || !vsr_promised(v) || !vsr_has_memory(v) ||
        v->fetch.kind != VSR_FETCH_NONE || vsr_config_cmp(p->view, v->log_view) != 0)
        return;
    v->view = v->log_view;
    vsr_enter(v, VSR_NORMAL);
}

static dun_err recv_state(struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    struct vsr_peer *p = &v->peers[from];
    if (f->status >= VSR_STATUS_COUNT) return DUN_E_MALFORMED;
    /* A later packet overtook this one. Its old status must not look like a loss of memory. */
    if (f->order < p->order) return DUN_OK;
    take_summary(v, p, f);
    if (f->type == WIRE_ROSTER) p->named = roster_has(&f->roster, v->shared->replicas.names[from]);
    if (p->status == VSR_RECOVERING) v->shared->recovering_ms[from] = v->shared->now_ms;
    if (vsr_loss_heard(v, from, f)) {
        vsr_era_answer_loss(v, p);
        return DUN_OK;
    }
    vsr_fetch_heard(v, from, f);
    if (p->early_op != 0 && !vsr_fenced(v)) vsr_answer_early_request(v, from);
    break_promise(v, p);
    if (f->type == WIRE_PROPOSAL) vsr_era_vote(v, f);
    if (!same_config(v, p)) {
        vsr_copy_heard(v, from, f);
        vsr_era_count(v);
        return DUN_OK;
    }
    if (vsr_copying(v)) return DUN_OK;
    int order = vsr_view_cmp(p->view, v->view);
    bool leads = p->status == VSR_NORMAL && vsr_primary_of(v, p->view) == from;
    if (leads && order >= 0) vsr_clock_follow(v, p);
    /* While our clock lacks the downtime, we may still hold messages that have expired. */
    if (leads && order == 0 && v->status == VSR_NORMAL && v->shared->majority && !v->clock.unsure) {
        /* A primary that was cut off does not know that the others have gone on without it. */
        uint64_t led = led_ms(v);
        mark(v, p->head, led < p->echo_ms ? led : p->echo_ms);
    }
    if (order == 0 && vsr_is_primary(v))
        mark(v, vsr_settled(v) ? vsr_reported_head(v) : v->log.head, led_ms(v));
    /* Show our view to a peer that is behind. If it was copying, it has ignored our vote. */
    if (order < 0) vsr_announce(v);
    if (order > 0) {
        vsr_view_change(v, p->view, "higher_view_heard");
        if (p->status == VSR_NORMAL && v->status == VSR_VIEW_CHANGE) vsr_view_join(v, from);
    } else if (order == 0) {
        state_same_view(v, from);
    }
    return DUN_OK;
}

static bool in_range(const struct wire_frame *f)
{
    return f->head < op_max && f->commit < op_max && f->first_op < op_max && f->start_op < op_max &&
           vsr_view_in_range(f->view) && vsr_view_in_range(f->log_view);
}

static dun_err recv_frame(struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    bool current =
        v->status == VSR_NORMAL && rules_view_counts(f->view, v->view) && !vsr_copying(v);
    bool is_state = f->type == WIRE_STATE || f->type == WIRE_ROSTER || f->type == WIRE_PROPOSAL;
    if (!is_state && (v->loss != VSR_LOSS_NONE || v->peers[from].differs)) return DUN_OK;
    if (vsr_fenced(v) &&
        (f->type == WIRE_PREPARE || f->type == WIRE_NEW_STATE || f->type == WIRE_GET_STATE))
        return DUN_OK;
    switch (f->type) {
    case WIRE_STATE:
    case WIRE_ROSTER:
    case WIRE_PROPOSAL: return recv_state(v, from, f);
    case WIRE_PREPARE: return vsr_copying(v) ? DUN_OK : vsr_recv_prepare(v, from, f);
    case WIRE_PREPARE_OK:
        if (current && vsr_is_primary(v)) vsr_recv_prepare_ok(v, from, f->head);
        return DUN_OK;
    case WIRE_COMMIT:
        if (current && from == vsr_primary(v)) vsr_backup_commit(v, f->commit);
        return DUN_OK;
    case WIRE_GET_STATE: vsr_recv_get_state(v, from, f); return DUN_OK;
    case WIRE_NEW_STATE: return vsr_recv_new_state(v, from, f);
    case WIRE_CHUNK: vsr_recv_chunk(v, from, f); return DUN_OK;
    case WIRE_CHUNK_OK: vsr_stream_acked(v, from, f); return DUN_OK;
    case WIRE_HELLO:
    case WIRE_FORWARD:
    case WIRE_REFUSE:
    case WIRE_INTENT:
    case WIRE_RETENTION:
    case WIRE_LEVEL:
    case WIRE_WISH:
    case WIRE_CAST: break; /* the node's */
    }
    DUN_UNREACHABLE();
}

dun_err vsr_recv(struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    DUN_ASSERT(v->shared->applied_count == 0);
    DUN_ASSERT(from < v->shared->replicas.count);
    DUN_ASSERT(from != v->shared->replicas.self);
    if (!in_range(f)) return DUN_E_MALFORMED;
    vsr_note_synced(v, from, f);
    dun_err e = recv_frame(v, from, f);
    if (v->loss != VSR_LOSS_NONE) {
        vsr_fetch_stop(v);
        vsr_stream_in_drop(v);
    }
    vsr_seal_finish(v);
    return e;
}

void vsr_peer_reset(struct vsr *v, uint32_t slot)
{
    DUN_ASSERT(slot < v->shared->replicas.count);
    DUN_ASSERT(slot != v->shared->replicas.self);
    vsr_members_match(v);
    v->peers[slot] = (struct vsr_peer){0};
    /* The view that we are about to start may rest on a vote of its earlier life: count again. */
    if (v->fetch.kind == VSR_FETCH_START || v->fetch.peer == slot) vsr_fetch_stop(v);
    if (v->stream_in != NULL && v->stream_in->peer == slot) vsr_stream_in_drop(v);
    vsr_stream_out_drop(v, slot);
    v->state_due = true;
}

void vsr_peer_greeted(struct vsr *v, uint32_t slot)
{
    if (vsr_fetching(v) && v->fetch.peer == slot) v->fetch.interrupted = true;
    vsr_announce(v);
}

void vsr_check(const struct vsr *v)
{
    DUN_ASSERT(vsr_decided(v) <= v->log.head);
    DUN_ASSERT(v->log.first <= v->commit + 1);
    DUN_ASSERT(v->seal == NULL);
    DUN_ASSERT(v->shared->decoded.count == 0);
    DUN_ASSERT(v->seed || v->restore == VSR_RESTORE_NONE);
    if (v->status == VSR_NORMAL) {
        DUN_ASSERT(vsr_view_cmp(v->log_view, v->view) == 0);
        DUN_ASSERT(v->fetch.kind == VSR_FETCH_NONE || v->fetch.kind == VSR_FETCH_APPEND ||
                   vsr_copying(v));
    }
    vsr_disk_check(v);
    if (v->status == VSR_VIEW_CHANGE && !v->seed)
        DUN_ASSERT(vsr_view_cmp(v->log_view, v->view) < 0);
    if (v->status == VSR_RECOVERING) {
        DUN_ASSERT(v->log_view.era == 0);
        DUN_ASSERT(v->commit == 0 && v->log.head == 0);
    }
    for (uint32_t i = 0; i < v->shared->replicas.count; i++)
        if (vsr_is_primary(v)) DUN_ASSERT(v->peers[i].ack <= v->log.head);
}
