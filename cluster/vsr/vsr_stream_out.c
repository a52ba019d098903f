/* cluster/vsr/vsr_stream_out.c: the donor's end of a stream; see vsr_stream.h.
 * The streams of all groups to one voter wait in one queue. The first DUN_SNAPSHOTS_OUT_MAX of them
 * take turns, a chunk each, so a small group does not wait for a large one. */
#include "cluster/vsr/vsr_internal.h"

#include "base/alloc.h"
#include "base/assert.h"

struct vsr_stream_out {
    struct dun_list_node link; /* in shared->streams[to] */
    struct vsr *group;
    uint32_t to;
    uint64_t id, first_op;
    struct store_stream_out *writer; /* NULL: it waits for its turn */
    uint64_t next_op;                /* of the log */
    /* Chunks below these numbers were acknowledged, sent since the last timeout, and made. */
    uint64_t acked, sent, made;
    struct dun_blob **window; /* [VSR_STREAM_WINDOW]: those not acknowledged, by number */
    uint64_t written;         /* bytes written to the voter after the last chunk; see outbox.h */
    uint64_t progress_ms, asked_ms;
};

static struct dun_blob **slot(const struct vsr_stream_out *o, uint64_t chunk)
{
    return &o->window[chunk % VSR_STREAM_WINDOW];
}

static void release(struct vsr_stream_out *o, uint64_t end)
{
    DUN_ASSERT(end <= o->made);
    for (; o->acked < end; o->acked++)
        dun_blob_unref(*slot(o, o->acked));
}

void vsr_stream_out_drop(struct vsr *v, uint32_t to)
{
    struct vsr_stream_out *o = v->streams_out[to];
    if (o == NULL) return;
    release(o, o->made);
    store_stream_out_destroy(o->writer);
    dun_list_remove(&o->link);
    dun_free(o->window);
    dun_free(o);
    v->streams_out[to] = NULL;
}

static void write_chunk(struct vsr_stream_out *o, uint64_t number, struct dun_slice bytes)
{
    struct outbox *outbox = &o->group->shared->outbox;
    struct wire_frame f;
    f.group = o->group->group;
    f.view = o->group->view;
    f.first_op = o->first_op;
    f.stream = o->id;
    f.chunk = number;
    f.bytes = bytes;
    wire_write_frame(outbox_frames(outbox, o->to), WIRE_CHUNK, &f);
    outbox_wrote(outbox, o->to);
}

void vsr_stream_offer(struct vsr *v, uint32_t to, uint64_t first_op)
{
    DUN_ASSERT(vsr_has_memory(v));
    struct vsr_shared *shared = v->shared;
    struct vsr_stream_out *o = v->streams_out[to];
    if (o == NULL) {
        o = v->streams_out[to] = dun_calloc(1, sizeof *o);
        *o = (struct vsr_stream_out){.group = v, .to = to, .id = ++shared->stream_id};
        dun_list_append(&shared->streams[to], &o->link);
    }
    o->first_op = first_op;
    o->asked_ms = shared->now_ms;
    write_chunk(o, 0, dun_slice("", 0));
}

static bool ended(const struct vsr_stream_out *o)
{
    return o->writer != NULL && store_stream_out_ended(o->writer);
}

void vsr_stream_acked(struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    struct vsr_stream_out *o = v->streams_out[from];
    if (o == NULL || o->id != f->stream) return;
    o->asked_ms = v->shared->now_ms;
    if (f->chunk > o->acked && f->chunk <= o->made) {
        release(o, f->chunk);
        if (o->sent < o->acked) o->sent = o->acked;
        o->progress_ms = v->shared->now_ms;
    }
    if (f->chunk == WIRE_CHUNK_STOP || (ended(o) && o->acked == o->made))
        vsr_stream_out_drop(v, from);
}

void vsr_stream_out_tick(struct vsr *v)
{
    const struct vsr_shared *shared = v->shared;
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        struct vsr_stream_out *o = v->streams_out[i];
        if (o == NULL) continue;
        if (vsr_waited_ms(shared, o->asked_ms) > VSR_STREAM_KEEP_MS) {
            vsr_stream_out_drop(v, i);
        } else if (o->acked != o->sent && shared->now_ms - o->progress_ms >= VSR_RESEND_MS &&
                   outbox_arrived(&shared->outbox, i, o->written)) {
            o->sent = o->acked; /* something was lost */
            o->progress_ms = shared->now_ms;
        }
    }
}

uint64_t vsr_stream_out_needs(const struct vsr *v)
{
    uint64_t first = UINT64_MAX;
    for (uint32_t i = 0; i < v->shared->replicas.count; i++) {
        const struct vsr_stream_out *o = v->streams_out[i];
        if (o != NULL && o->writer != NULL && o->next_op < first) first = o->next_op;
    }
    return first;
}

static bool next_op(void *ctx, uint64_t *time_ms, struct dun_slice *op)
{
    struct vsr_stream_out *o = ctx;
    if (o->next_op > o->group->commit || !RULE(STREAM_HAS_LOG)) return false;
    const struct vsr_entry *e = vsr_log_at(&o->group->log, o->next_op++);
    *time_ms = e->time_ms;
    *op = dun_blob_slice(e->op);
    return true;
}

/* Returns the bytes of tables that it has encoded. */
static size_t begin(struct vsr_stream_out *o)
{
    struct vsr *v = o->group;
    o->writer = store_stream_out_create(v->shared->store, v->group, v->commit);
    o->window = dun_calloc(VSR_STREAM_WINDOW, sizeof(struct dun_blob *));
    o->next_op = v->commit + 1;
    v->shared->snapshots_out++;
    return store_stream_out_table_bytes(o->writer);
}

/* false: the log has been trimmed past the stream. The receiver will ask for a new one. */
static bool make_chunks(struct vsr_stream_out *o)
{
    struct vsr *v = o->group;
    if (o->next_op < v->log.first && RULE(STREAM_HAS_LOG)) return false;
    do {
        struct dun_blob *b =
            store_stream_out_next(o->writer, &(struct store_stream_log){next_op, o});
        *slot(o, o->made++) = b;
        v->shared->snapshot_bytes += b->len;
    } while (!RULE(STREAM_IN_STEPS) && !ended(o) && o->made - o->acked < VSR_STREAM_WINDOW);
    return true;
}

/* Writes the next chunk, and returns the bytes that this took. 0: the stream was dropped. */
static size_t send_chunk(struct vsr_stream_out *o)
{
    struct vsr_shared *shared = o->group->shared;
    size_t tables = o->writer == NULL ? begin(o) : 0;
    if (o->sent == o->made && !make_chunks(o)) {
        vsr_stream_out_drop(o->group, o->to);
        return 0;
    }
    if (o->sent == o->acked) o->progress_ms = shared->now_ms;
    const struct dun_blob *b = *slot(o, o->sent);
    write_chunk(o, o->sent++, dun_blob_slice(b));
    o->written = outbox_written(&shared->outbox, o->to);
    return tables + b->len;
}

/* Of the first streams to @to, the one that has waited longest with something to send. */
static struct vsr_stream_out *next_turn(const struct vsr_shared *shared, uint32_t to)
{
    struct vsr_stream_out *best = NULL;
    uint32_t count = 0;
    DUN_LIST_EACH (o, &shared->streams[to], struct vsr_stream_out, link) {
        bool more = o->sent < o->made || (!ended(o) && o->made - o->acked < VSR_STREAM_WINDOW);
        if (more && (best == NULL || o->written < best->written)) best = o;
        /* One that only waits for its last acknowledgement holds no tables any more. */
        if (!ended(o) && ++count == DUN_SNAPSHOTS_OUT_MAX) break;
    }
    return best;
}

void vsr_streams_flush(struct vsr_shared *shared)
{
    for (uint32_t to = 0; to < shared->replicas.count; to++) {
        size_t bytes = 0;
        struct vsr_stream_out *o = NULL;
        while (bytes < VSR_STREAM_STEP_BYTES && (o = next_turn(shared, to)) != NULL &&
               shared->fresh[to] && outbox_spare_room(&shared->outbox, to))
            bytes += send_chunk(o);
    }
}
