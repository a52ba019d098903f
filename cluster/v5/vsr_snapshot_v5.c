/* cluster/v5/vsr_snapshot_v5.c: snapshots in one piece, to and from peers of release 0.1.0.
 * The donor encodes the group in one step, and sends one chunk for each request. All other peers use
 * a stream (vsr_stream.h). Do not extend this. */
#include "cluster/vsr/vsr_internal.h"

#include "base/assert.h"

void vsr_fetch_forget(struct vsr *v)
{
    dun_buf_deinit(&v->broken.snap);
    v->broken = (struct vsr_broken){.peer = REPLICA_NONE};
}

void vsr_snapshot_suspend(struct vsr *v)
{
    struct vsr_fetch *t = &v->fetch;
    if (t->snap.len > v->broken.snap.len && !t->snapshot) {
        vsr_fetch_forget(v);
        v->broken = (struct vsr_broken){t->peer, t->snap_op, t->snap_total, t->snap};
        t->snap = (struct dun_buf){0};
    }
    dun_buf_deinit(&t->snap);
}

void vsr_snapshot_resume(struct vsr *v)
{
    struct vsr_fetch *t = &v->fetch;
    if (v->broken.peer == t->peer && v->broken.snap_op > t->stage.head) {
        t->resumed = true;
        t->snap = v->broken.snap;
        t->snap_op = v->broken.snap_op;
        t->snap_total = v->broken.snap_total;
        v->broken.snap = (struct dun_buf){0};
        vsr_fetch_forget(v);
    }
}

void vsr_snapshot_drop(struct vsr *v)
{
    DUN_ASSERT(v->snap_out.len == 0 || v->shared->snapshots_serving > 0);
    if (v->snap_out.len == 0) return;
    dun_buf_deinit(&v->snap_out);
    v->snap_out_takers = 0;
    v->shared->snapshots_serving--;
}

/* Frees our snapshot once nobody needs it: few are kept at a time, and other groups wait. */
void vsr_snapshot_taken(struct vsr *v, uint32_t voter)
{
    DUN_ASSERT(voter < REPLICA_NONE);
    v->snap_out_takers &= ~replica_bit(voter);
    if (v->snap_out_takers == 0) vsr_snapshot_drop(v);
}

/* Is our log from @first_op on of no use to release 0.1.0: gone, too long, or in a later format? */
static bool needs_snapshot(const struct vsr *v, uint64_t first_op)
{
    struct store_op op;
    if (first_op < v->log.first || first_op + VSR_V5_FETCH_OPS_MAX <= v->commit) return true;
    /* The voter may have gone back to that release after all voters had a later one. */
    for (uint64_t at = first_op; at <= v->commit; at++) {
        dun_err e = store_op_decode(dun_blob_slice(vsr_log_at(&v->log, at)->op), &op);
        DUN_ASSERT(e == DUN_OK); /* operations are checked before they enter the log */
        if (op.type == STORE_OP_PUBLISH && (!store_publish_is_plain(&op.publish.options) ||
                                            op.publish.data.len > DUN_PAYLOAD_DEFAULT))
            return true;
    }
    return false;
}

/* @f has our summary. */
static void give_chunk(struct vsr *v, uint32_t to, const struct wire_frame *q, struct wire_frame *f)
{
    DUN_ASSERT(v->status != VSR_RECOVERING);
    struct vsr_shared *shared = v->shared;
    bool have = v->snap_out.len != 0;
    bool going_on = have && q->snap_op == v->snap_out_op && q->offset <= v->snap_out.len;
    if (!going_on && have && needs_snapshot(v, v->snap_out_op + 1)) {
        vsr_snapshot_drop(v); /* the log no longer reaches back to it */
        have = false;
    }
    if (!have) {
        if (shared->snapshots_serving >= DUN_SNAPSHOTS_OUT_MAX)
            return; /* the peer will ask again */
        shared->snapshots_serving++;
        shared->snapshots_out++;
        store_snapshot(shared->store, v->group, &v->snap_out);
        v->snap_out_op = v->commit;
    }
    v->snap_out_ms = shared->now_ms;
    v->snap_out_takers |= replica_bit(to);
    f->snap_op = v->snap_out_op;
    f->offset = going_on ? q->offset : 0;
    f->total = v->snap_out.len;
    size_t rest = v->snap_out.len - (size_t)f->offset;
    if (rest > DUN_SNAPSHOT_CHUNK) rest = DUN_SNAPSHOT_CHUNK;
    f->bytes = dun_slice(v->snap_out.data + f->offset, rest);
    wire_write_snapshot(outbox_frames(&v->shared->outbox, to), f);
    outbox_wrote(&v->shared->outbox, to);
}

bool vsr_snapshot_serve(struct vsr *v, uint32_t to, const struct wire_frame *q)
{
    if (!needs_snapshot(v, q->first_op)) {
        if (q->first_op > v->snap_out_op) vsr_snapshot_taken(v, to);
        return false;
    }
    struct wire_frame f;
    vsr_summary(v, &f);
    give_chunk(v, to, q, &f);
    return true;
}

bool vsr_snapshot_add(struct vsr *v, const struct wire_frame *f)
{
    struct vsr_fetch *t = &v->fetch;
    if (f->snap_op <= t->stage.head) return false;
    /* The peer has made a new snapshot meanwhile, and our part does not belong to it. */
    if (t->resumed && (f->total != t->snap_total || f->offset != t->snap.len)) {
        dun_buf_deinit(&t->snap);
        t->resumed = false;
    }
    /* The first snapshot, or a newer one: the peer dropped the last one. */
    if (f->offset == 0 && (t->snap.len == 0 || f->snap_op != t->snap_op)) {
        dun_buf_deinit(&t->snap);
        t->snapshot = false;
        t->snap_op = f->snap_op;
        t->snap_total = f->total;
    }
    if (f->snap_op != t->snap_op || f->total != t->snap_total || f->offset != t->snap.len ||
        f->bytes.len == 0 || f->bytes.len > t->snap_total - t->snap.len)
        return false; /* a repeat, or a part of an older snapshot */
    dun_buf_slice(&t->snap, f->bytes);
    t->resumed = false;
    return true;
}
