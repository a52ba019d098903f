/* cluster/vsr/vsr_stream_in.c: the receiving end of a stream; see vsr_stream.h. */
#include "cluster/vsr/vsr_internal.h"

#include "base/alloc.h"
#include "base/assert.h"

void vsr_stream_in_drop(struct vsr *v)
{
    struct vsr_stream_in *in = v->stream_in;
    if (in == NULL) return;
    for (size_t i = 0; i < DUN_COUNT(in->early); i++)
        dun_blob_unref(in->early[i]);
    store_stream_in_destroy(in->reader);
    dun_free(in);
    v->stream_in = NULL;
}

void vsr_stream_install(struct vsr *v)
{
    store_stream_in_install(v->stream_in->reader, v->group);
    v->stream_in->reader = NULL;
    vsr_stream_in_drop(v);
}

uint32_t vsr_stream_donor(const struct vsr *v)
{
    const struct vsr_stream_in *in = v->stream_in;
    bool arriving =
        in != NULL && in->next != 0 && v->shared->now_ms - in->chunk_ms < VSR_STREAM_PREFER_MS;
    return arriving && !replica_in(v->shared->broken, in->peer) ? in->peer : REPLICA_NONE;
}

static void begin(struct vsr *v, uint32_t from, uint64_t id)
{
    vsr_stream_in_drop(v);
    struct vsr_stream_in *in = v->stream_in = dun_calloc(1, sizeof *in);
    in->reader = store_stream_in_create(v->shared->store);
    in->peer = from;
    in->id = id;
    in->wanted_ms = v->shared->now_ms;
}

static dun_err read_chunk(struct vsr *v, struct dun_slice bytes)
{
    struct vsr_stream_in *in = v->stream_in;
    in->next++;
    in->chunk_ms = v->shared->now_ms;
    v->shared->snapshot_bytes += bytes.len;
    return store_stream_in_add(in->reader, bytes);
}

static dun_err take_chunk(struct vsr *v, const struct wire_frame *f)
{
    struct vsr_stream_in *in = v->stream_in;
    if (vsr_view_cmp(f->view, in->view) > 0) in->view = f->view;
    if (f->bytes.len == 0 || f->chunk < in->next || f->chunk - in->next >= VSR_STREAM_WINDOW)
        return DUN_OK;
    struct dun_blob **early = &in->early[f->chunk % VSR_STREAM_WINDOW];
    if (f->chunk != in->next) {
        if (*early == NULL) *early = dun_blob_copy(f->bytes.data, f->bytes.len);
        return DUN_OK;
    }
    dun_err e = read_chunk(v, f->bytes);
    while (e == DUN_OK && *(early = &in->early[in->next % VSR_STREAM_WINDOW]) != NULL) {
        e = read_chunk(v, dun_blob_slice(*early));
        dun_blob_unref(*early);
        *early = NULL;
    }
    return e;
}

static bool is_current(const struct vsr *v, uint32_t from, uint64_t id)
{
    return v->stream_in != NULL && v->stream_in->peer == from && v->stream_in->id == id;
}

void vsr_stream_recv(struct vsr *v, uint32_t from, const struct wire_frame *f, bool wanted)
{
    struct vsr_shared *shared = v->shared;
    if (f->stream > v->peers[from].stream_id) {
        v->peers[from].stream_id = f->stream;
        if (wanted) begin(v, from, f->stream);
    }
    dun_err e = is_current(v, from, f->stream) ? take_chunk(v, f) : DUN_OK;
    if (e != DUN_OK) {
        dun_log(
            shared->log, DUN_LOG_ERROR,
            "bad_snapshot group=%u peer=%s why=\"%s\" remedy=\"run the same version on all peers\"",
            v->group, shared->replicas.names[from], dun_err_text(e));
        vsr_stream_in_drop(v);
    }
    struct wire_frame ack;
    ack.group = v->group;
    ack.stream = f->stream;
    ack.chunk = is_current(v, from, f->stream) ? v->stream_in->next : WIRE_CHUNK_STOP;
    wire_write_frame(outbox_frames(&shared->outbox, from), WIRE_CHUNK_OK, &ack);
    outbox_wrote(&shared->outbox, from);
}
