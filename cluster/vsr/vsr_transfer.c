/* cluster/vsr/vsr_transfer.c: state transfer (VRR section 5.3): the log after some operation, or a
 * snapshot and the log after it. The snapshot is a stream (vsr_stream.h).
 * (1) The pieces are put together in vsr_fetch, and replace our own state only when complete. Only
 *     a backup that fills a hole in the log of its own view takes each piece at once.
 * (2) The log comes from one peer in one view. If that changes, the fetch starts over. The snapshot
 *     comes from the same peer, in that view or an earlier one.
 * (3) A fetch reacts at once when its source changes view or a link breaks. The timeout is only for
 *     a source that falls silent. */
#include "cluster/vsr/vsr_internal.h"

#include "base/assert.h"

void vsr_fetch_stop(struct vsr *v)
{
    struct vsr_fetch *t = &v->fetch;
    vsr_log_reset(&t->stage, 0);
    struct vsr_log stage = t->stage;
    *t = (struct vsr_fetch){.kind = VSR_FETCH_NONE, .stage = stage};
}

static void ask(struct vsr *v)
{
    DUN_ASSERT(v->fetch.kind != VSR_FETCH_NONE);
    DUN_ASSERT(v->fetch.peer != v->shared->replicas.self);
    struct vsr_fetch *t = &v->fetch;
    struct wire_frame f;
    f.group = v->group;
    f.view = t->view;
    f.first_op = t->stage.head + 1;
    wire_write_frame(outbox_frames(&v->shared->outbox, t->peer), WIRE_GET_STATE, &f);
    outbox_wrote(&v->shared->outbox, t->peer);
    t->sent_ms = v->shared->now_ms;
    t->asked_head = v->log.head;
    t->interrupted = false;
}

/* Have the operations up to @op arrived in another way? Then a snapshot of them must not replace
 * our log: we may have acknowledged later operations, which the log would lose. */
static bool overtaken(const struct vsr *v, uint64_t op)
{
    return v->fetch.kind == VSR_FETCH_APPEND && op <= v->log.head;
}

/* Makes a stream that has ended the snapshot of our fetch. false: there is none that fits. */
static bool adopt_stream(struct vsr *v)
{
    struct vsr_fetch *t = &v->fetch;
    const struct vsr_stream_in *in = v->stream_in;
    if (t->kind == VSR_FETCH_NONE || t->snapshot || in == NULL || in->peer != t->peer ||
        !store_stream_in_ended(in->reader) || vsr_view_cmp(in->view, t->view) > 0)
        return false;
    uint64_t op = store_stream_in_op(in->reader);
    if (op <= t->stage.head || op < v->commit || overtaken(v, op)) {
        vsr_stream_in_drop(v);
        return false;
    }
    t->snapshot = true;
    t->snap_op = op;
    vsr_log_reset(&t->stage, op);
    return true;
}

/* Only for the fault skip_staging: enters the view before its log has arrived. */
static bool skip_staging(struct vsr *v, uint64_t kept)
{
    if (RULE(LOG_COMES_WHOLE) || v->fetch.kind != VSR_FETCH_JOIN) return false;
    struct vsr_view view = v->fetch.view;
    vsr_fetch_stop(v);
    vsr_log_truncate(&v->log, kept);
    vsr_view_enter(v, view, (struct vsr_view){0, 0}, 0);
    return true;
}

void vsr_fetch_start(struct vsr *v, enum vsr_fetch_kind kind, uint32_t peer, uint64_t kept,
                     uint64_t target)
{
    struct vsr_fetch *t = &v->fetch;
    DUN_ASSERT(t->kind == VSR_FETCH_NONE && kind != VSR_FETCH_NONE);
    DUN_ASSERT(peer < v->shared->replicas.count && peer != v->shared->replicas.self);
    DUN_ASSERT(kept <= v->log.head);
    /* Another donor would start from nothing. Ours will soon be in this view too. */
    uint32_t donor = vsr_stream_donor(v);
    if (donor != peer && donor != REPLICA_NONE && kind == VSR_FETCH_JOIN) return;
    t->kind = kind;
    t->peer = peer;
    t->view = v->peers[peer].valid && kind != VSR_FETCH_APPEND ? v->peers[peer].view : v->view;
    t->log_view = v->peers[peer].log_view;
    t->target = target;
    t->begun_ms = t->piece_ms = v->shared->now_ms;
    vsr_log_reset(&t->stage, kept);
    (void)adopt_stream(v);
    v->shared->transfers++;
    if (skip_staging(v, kept)) return;
    ask(v);
}

static void give_up_source(struct vsr *v)
{
    bool elect = v->fetch.kind == VSR_FETCH_START;
    vsr_fetch_stop(v);
    vsr_announce(v); /* peers that are ahead reply with what they have now */
    if (elect && v->status == VSR_VIEW_CHANGE) vsr_view_next(v, "log_owner_silent");
}

/* Another source would start from nothing, and over links that break often a long transfer would
 * never end. So the link may take as long to return as the pieces that we hold took to arrive. */
static void watch_link(struct vsr *v)
{
    struct vsr_fetch *t = &v->fetch;
    if (replica_in(v->shared->broken, t->peer)) {
        t->interrupted = true;
        if (v->shared->now_ms - t->piece_ms >= t->piece_ms - t->begun_ms) give_up_source(v);
    } else if (t->interrupted && vsr_hears_us(v->shared, t->peer)) {
        ask(v);
    }
}

void vsr_fetch_tick(struct vsr *v)
{
    struct vsr_fetch *t = &v->fetch;
    struct vsr_stream_in *in = v->stream_in;
    if (in != NULL && t->kind != VSR_FETCH_NONE && t->peer == in->peer)
        in->wanted_ms = v->shared->now_ms;
    else if (in != NULL && vsr_waited_ms(v->shared, in->wanted_ms) > VSR_STREAM_KEEP_MS)
        vsr_stream_in_drop(v);
    if (t->kind == VSR_FETCH_APPEND && v->log.head >= t->target) {
        vsr_fetch_stop(v); /* PREPAREs have filled the hole */
        vsr_stream_in_drop(v);
    }
    if (t->kind != VSR_FETCH_NONE && RULE(FETCH_WATCHES_LINK)) watch_link(v);
    if (t->kind == VSR_FETCH_NONE || vsr_waited_ms(v->shared, t->sent_ms) < VSR_FETCH_MS) return;
    if (t->kind == VSR_FETCH_APPEND && v->log.head > t->asked_head && !t->snapshot) {
        /* PREPAREs are filling it, and a copy would only delay them. */
        vsr_log_reset(&t->stage, v->log.head);
        t->sent_ms = v->shared->now_ms;
        t->asked_head = v->log.head;
        return;
    }
    if (++t->tries > VSR_FETCH_TRIES_MAX || !vsr_hears_us(v->shared, t->peer))
        give_up_source(v);
    else
        ask(v);
}

/* ---- the giving side ---- */

void vsr_snapshots_drop(struct vsr *v)
{
    if (v->shared->journal != NULL) journal_release(v->shared->journal, v->group);
    for (uint32_t i = 0; i < v->shared->replicas.count; i++)
        vsr_stream_out_drop(v, i);
}

/* Writes one NEW_STATE of up to a packet's size. Returns the number of its operations. */
static uint32_t give_log(struct vsr *v, uint32_t to, uint64_t first_op)
{
    DUN_ASSERT(v->status != VSR_RECOVERING);
    DUN_ASSERT(first_op >= v->log.first);
    struct wire_frame *f = &v->shared->scratch;
    vsr_summary(v, f);
    f->first_op = first_op;
    f->entry_count = 0;
    size_t bytes = 0;
    for (uint64_t op = first_op, last = vsr_sendable(v); op <= last; op++) {
        if (f->entry_count == WIRE_ENTRIES_MAX || bytes >= DUN_PACKET_SOFT_MAX) break;
        const struct vsr_entry *e = vsr_log_at(&v->log, op);
        f->entries[f->entry_count++] = (struct wire_entry){e->time_ms, dun_blob_slice(e->op)};
        bytes += e->op->len;
    }
    wire_write_frame(outbox_frames(&v->shared->outbox, to), WIRE_NEW_STATE, f);
    outbox_wrote(&v->shared->outbox, to);
    return f->entry_count;
}

/* Sends as much of the log as flow control allows. The peer asks again for each frame that arrives,
 * so the link stays full. Only what is neither in flight nor asked for is sent twice. */
static void give_log_ahead(struct vsr *v, uint32_t to, uint64_t first_op)
{
    struct outbox *outbox = &v->shared->outbox;
    struct vsr_peer *p = &v->peers[to];
    bool in_flight = p->given >= first_op && !outbox_arrived(outbox, to, p->given_bytes);
    if (in_flight && p->given >= vsr_sendable(v)) return;
    if (!in_flight) p->given = first_op - 1;
    uint64_t start = outbox_written(outbox, to);
    do {
        p->given += give_log(v, to, p->given + 1);
        p->given_bytes = outbox_written(outbox, to);
    } while (p->given < vsr_sendable(v) && p->given_bytes - start < VSR_STREAM_STEP_BYTES &&
             outbox_spare_room(outbox, to));
}

void vsr_recv_get_state(struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    DUN_ASSERT(from != v->shared->replicas.self);
    if (v->status == VSR_RECOVERING || vsr_view_cmp(f->view, v->view) != 0) {
        vsr_announce(v); /* our STATE shows @from that it must ask another peer */
        return;
    }
    if (f->first_op == 0 || !vsr_settled(v)) return;
    if (!v->peers[from].valid) { /* its log has to be compared first, and its STATE follows */
        v->peers[from].early_op = f->first_op;
        v->peers[from].early_view = f->view;
        return;
    }
    /* A peer without state would have to apply all of a long log, even what has been trimmed. */
    bool long_log = f->first_op == 1 && v->commit > VSR_STEP_OPS;
    if (f->first_op < v->log.first || long_log) {
        vsr_stream_offer(v, from, f->first_op);
        return;
    }
    if (!outbox_room(&v->shared->outbox, from)) return; /* the peer will ask again */
    const struct vsr_peer *p = &v->peers[from];
    if (vsr_is_primary(v) && p->status == VSR_NORMAL && vsr_view_cmp(p->view, v->view) == 0)
        (void)give_log(v, from, f->first_op); /* our PREPAREs bring it the rest */
    else
        give_log_ahead(v, from, f->first_op);
}

void vsr_answer_early_request(struct vsr *v, uint32_t from)
{
    struct vsr_peer *p = &v->peers[from];
    struct wire_frame f;
    f.view = p->early_view;
    f.first_op = p->early_op;
    p->early_op = 0;
    vsr_recv_get_state(v, from, &f);
}

/* ---- the taking side ---- */

/* Does @f show the source with the log that the fetch began on? */
static bool source_unchanged(const struct vsr_fetch *t, const struct wire_frame *f)
{
    if (vsr_view_cmp(f->view, t->view) != 0) return false;
    bool same_log = vsr_view_cmp(f->log_view, t->log_view) == 0;
    if (t->kind == VSR_FETCH_START) return f->status == VSR_VIEW_CHANGE && same_log;
    if (t->kind == VSR_FETCH_COPY) return f->status != VSR_RECOVERING && same_log;
    return f->status == VSR_NORMAL;
}

void vsr_fetch_heard(struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    const struct vsr_fetch *t = &v->fetch;
    if (t->kind == VSR_FETCH_NONE || from != t->peer) return;
    if (!source_unchanged(t, f) && RULE(FETCH_FOLLOWS_VIEW)) vsr_fetch_stop(v);
}

/* Does this answer come from the peer of our fetch, and in the same view as before? */
static bool answers(struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    struct vsr_fetch *t = &v->fetch;
    if (t->kind == VSR_FETCH_NONE || from != t->peer) return false;
    if (!source_unchanged(t, f)) {
        vsr_fetch_stop(v);
        return false;
    }
    t->source_commit = f->commit;
    /* Only a STATE has all of an unsure reading. */
    bool by_state = f->clock_unsure && v->peers[from].clock.unsure;
    t->source_clock = by_state ? v->peers[from].clock : vsr_clock_read(v, f);
    return true;
}

static void take_snapshot(struct vsr *v)
{
    DUN_ASSERT(v->fetch.snapshot);
    struct vsr_fetch *t = &v->fetch;
    vsr_snapshots_drop(v);
    vsr_stream_install(v);
    DUN_ASSERT(t->snap_op >= v->commit);
    vsr_clock_entry(v, store_group_clock(v->shared->store, v->group), t->source_clock.unsure);
    v->commit = v->decided = t->snap_op;
    vsr_log_reset(&v->log, t->snap_op);
    v->log.before_ms = store_group_clock(v->shared->store, v->group);
    v->shared->snapshots_in++;
    vsr_resync(v);
}

/* Moves the stage into the log. */
static void take_entries(struct vsr *v)
{
    struct vsr_fetch *t = &v->fetch;
    if (!t->snapshot && t->kind != VSR_FETCH_APPEND) vsr_log_truncate(&v->log, t->stage.first - 1);
    for (uint64_t op = v->log.head + 1; op <= t->stage.head; op++) {
        const struct vsr_entry *e = vsr_log_at(&t->stage, op);
        vsr_log_append(&v->log, e->time_ms, dun_blob_ref(e->op));
        vsr_clock_entry(v, e->time_ms, t->source_clock.unsure);
    }
    /* The last entry may be hours old, and no STATE of the primary may have reached us. */
    vsr_clock_take(v, t->source_clock);
}

static void finish(struct vsr *v)
{
    DUN_ASSERT(v->fetch.kind != VSR_FETCH_NONE);
    DUN_ASSERT(v->fetch.stage.head >= v->fetch.target);
    struct vsr_fetch *t = &v->fetch;
    bool installs = t->snapshot && !overtaken(v, t->snap_op);
    if (installs && t->log_view.era == v->log_view.era && RULE(LOGS_ARE_COMPARED) &&
        store_stream_in_contradicts(v->stream_in->reader, v->group)) {
        vsr_loss_found(v, t->peer);
        return;
    }
    if (installs) take_snapshot(v);
    take_entries(v);
    vsr_stream_in_drop(v);
    enum vsr_fetch_kind kind = t->kind;
    struct vsr_view view = t->view, log_view = t->log_view;
    uint64_t source_commit = t->source_commit;
    vsr_fetch_stop(v);
    switch (kind) {
    case VSR_FETCH_START:
        v->log_view = log_view; /* we hold the chosen log now */
        vsr_view_start(v);
        return;
    case VSR_FETCH_JOIN: vsr_view_enter(v, view, (struct vsr_view){0, 0}, 0); break;
    case VSR_FETCH_COPY: vsr_copy_enter(v, log_view, view); break;
    case VSR_FETCH_APPEND: v->ack_due = true; break;
    case VSR_FETCH_NONE: DUN_UNREACHABLE();
    }
    vsr_backup_commit(v, source_commit);
}

static void go_on(struct vsr *v)
{
    struct vsr_fetch *t = &v->fetch;
    t->tries = 0;
    t->piece_ms = v->shared->now_ms;
    if (!t->snapshot && t->stage.first > v->log.head + 1) {
        vsr_fetch_stop(v); /* the peer withdrew the snapshot that the stage follows */
        return;
    }
    if (t->stage.head >= t->target) {
        finish(v);
        return;
    }
    if (t->kind == VSR_FETCH_APPEND && !t->snapshot) {
        bool news = t->stage.head > v->log.head;
        take_entries(v);
        vsr_log_reset(&t->stage, v->log.head);
        v->ack_due = true;
        vsr_backup_commit(v, t->source_commit);
        if (!news) return; /* PREPAREs were quicker; see vsr_fetch_tick() */
    }
    ask(v);
}

/* Is the stage longer than any log of a correct peer? */
static bool stage_too_long(const struct vsr *v)
{
    const struct vsr_fetch *t = &v->fetch;
    const struct vsr_shared *shared = v->shared;
    return t->stage.bytes > 2 * (shared->log_budget + 4 * shared->log_bytes_max + DUN_PACKET_MAX);
}

dun_err vsr_recv_new_state(struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    struct vsr_fetch *t = &v->fetch;
    dun_err e = vsr_entries_valid(&v->shared->decoded, f);
    if (e != DUN_OK) return e;
    if (!answers(v, from, f)) return DUN_OK;
    if (f->first_op > t->stage.head + 1) ask(v); /* one before it is lost, or late */
    if (f->first_op != t->stage.head + 1) return DUN_OK;
    for (uint32_t i = 0; i < f->entry_count; i++) {
        const struct wire_entry *w = &f->entries[i];
        vsr_log_append(&t->stage, w->time_ms, dun_blob_copy(w->op.data, w->op.len));
    }
    if (f->entry_count == 0 && t->stage.head < t->target) {
        vsr_fetch_stop(v); /* the peer has less than its STATE said: choose again */
        return DUN_OK;
    }
    if (stage_too_long(v) && t->stage.head < t->target) {
        vsr_fetch_stop(v); /* the log outgrew the stage: the next fetch gets a snapshot */
        return DUN_OK;
    }
    go_on(v);
    return DUN_OK;
}

void vsr_recv_chunk(struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    struct vsr_fetch *t = &v->fetch;
    bool asked = t->kind != VSR_FETCH_NONE && t->peer == from;
    bool begins = asked && f->first_op == t->stage.head + 1 && f->stream > v->peers[from].stream_id;
    if (begins && t->snapshot) {
        /* The donor's log no longer reaches back to the snapshot that we have. */
        uint64_t kept = t->kind == VSR_FETCH_APPEND ? v->log.head : v->commit;
        t->snapshot = false;
        vsr_log_reset(&t->stage, kept);
    }
    vsr_stream_recv(v, from, f, begins);
    if (!asked) return;
    if (vsr_view_cmp(f->view, t->view) > 0 || (t->snapshot && v->stream_in == NULL)) {
        vsr_fetch_stop(v);
        return;
    }
    if (t->snapshot) return;
    t->tries = 0;
    if (f->bytes.len != 0) t->piece_ms = v->shared->now_ms;
    if (adopt_stream(v)) ask(v); /* the answer shows that the donor is still in this view */
}
