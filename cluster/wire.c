/* cluster/wire.c: see the header. */
#include "cluster/wire.h"

#include "base/assert.h"

void wire_write_header(struct dun_buf *b, const struct wire_header *h, uint32_t voter_count)
{
    DUN_ASSERT(voter_count <= DUN_VOTERS_MAX);
    mp_write_uint(b, WIRE_VERSION);
    mp_write_uint(b, h->cluster);
    mp_write_uint(b, h->reaches);
    mp_write_uint(b, h->hears);
    mp_write_uint(b, h->wall_ms);
    mp_write_uint(b, h->sent_ms);
    mp_write_uint(b, h->echo_ms);
    mp_write_uint(b, h->to_boot);
    mp_write_uint(b, h->order);
    mp_write_uint(b, h->sent_bytes);
    mp_write_uint(b, h->taken_bytes);
    mp_write_array(b, voter_count);
    for (uint32_t i = 0; i < voter_count; i++)
        mp_write_uint(b, h->boots[i]);
}

dun_err wire_read_header(struct mp_reader *r, struct wire_header *out)
{
    *out = (struct wire_header){0};
    uint64_t version = mp_read_uint(r);
    if (mp_ok(r) && (version < WIRE_VERSION_OLDEST || version > WIRE_VERSION_NEWEST))
        return DUN_E_VERSION;
    out->cluster = mp_read_uint(r);
    out->reaches = mp_read_uint(r);
    out->hears = mp_read_uint(r);
    out->wall_ms = mp_read_uint(r);
    out->sent_ms = mp_read_uint(r);
    out->echo_ms = mp_read_uint(r);
    out->to_boot = mp_read_uint(r);
    out->order = mp_read_uint(r);
    out->sent_bytes = mp_read_uint(r);
    out->taken_bytes = mp_read_uint(r);
    uint32_t n = mp_read_array(r, DUN_VOTERS_MAX);
    for (uint32_t i = 0; i < n; i++)
        out->boots[i] = mp_read_uint(r);
    if (!mp_ok(r)) return DUN_E_MALFORMED;
    for (uint32_t i = 0; i < n; i++)
        if (out->boots[i] >= WIRE_BOOT_MAX) return DUN_E_MALFORMED;
    return DUN_OK;
}

static void begin(struct dun_buf *b, uint32_t fields, enum wire_type type)
{
    mp_write_array(b, fields);
    mp_write_uint(b, type);
}

static void write_view(struct dun_buf *b, struct vsr_view v)
{
    mp_write_uint(b, v.era);
    mp_write_uint(b, v.num);
}

static struct vsr_view read_view(struct mp_reader *r)
{
    struct vsr_view v;
    v.era = mp_read_uint(r);
    v.num = mp_read_uint(r);
    return v;
}

static void write_entries(struct dun_buf *b, const struct wire_frame *f)
{
    DUN_ASSERT(f->entry_count <= WIRE_ENTRIES_MAX);
    mp_write_uint(b, f->first_op);
    mp_write_array(b, f->entry_count);
    for (uint32_t i = 0; i < f->entry_count; i++) {
        mp_write_uint(b, f->entries[i].time_ms);
        mp_write_bytes(b, f->entries[i].op);
    }
}

static void read_entries(struct mp_reader *r, struct wire_frame *f)
{
    f->first_op = mp_read_uint(r);
    f->entry_count = mp_read_array(r, WIRE_ENTRIES_MAX);
    for (uint32_t i = 0; i < f->entry_count; i++) {
        f->entries[i].time_ms = mp_read_uint(r);
        f->entries[i].op = mp_read_bytes(r, DUN_OP_MAX);
    }
}

static void write_summary(struct dun_buf *b, const struct wire_frame *f)
{
    mp_write_uint(b, f->group);
    mp_write_uint(b, f->status);
    write_view(b, f->view);
    write_view(b, f->log_view);
    write_view(b, f->start_view);
    mp_write_uint(b, f->start_op);
    mp_write_uint(b, f->head);
    mp_write_uint(b, f->commit);
    mp_write_uint(b, f->whole);
    mp_write_uint(b, f->vouched);
    mp_write_uint(b, f->clock_ms);
}

static void read_summary(struct mp_reader *r, struct wire_frame *f)
{
    f->group = (uint32_t)mp_read_uint(r);
    f->status = (uint32_t)mp_read_uint(r);
    f->view = read_view(r);
    f->log_view = read_view(r);
    f->start_view = read_view(r);
    f->start_op = mp_read_uint(r);
    f->head = mp_read_uint(r);
    f->commit = mp_read_uint(r);
    f->whole = mp_read_uint(r);
    f->vouched = mp_read_uint(r);
    f->clock_ms = mp_read_uint(r);
}

enum {
    SUMMARY_FIELDS = 14,
    CHUNK_MAX = DUN_SNAPSHOT_CHUNK + DUN_OP_MAX + 64, /* one record more, and the checksum */
};
_Static_assert(DUN_PACKET_SOFT_MAX + CHUNK_MAX + 1024 <= DUN_PACKET_MAX, "a chunk fits a packet");

void wire_write_hello(struct dun_buf *b)
{
    begin(b, 1, WIRE_HELLO);
}

void wire_write_state(struct dun_buf *b, const struct wire_frame *f)
{
    begin(b, 1 + SUMMARY_FIELDS, WIRE_STATE);
    write_summary(b, f);
}

void wire_write_prepare(struct dun_buf *b, const struct wire_frame *f)
{
    begin(b, 7, WIRE_PREPARE);
    mp_write_uint(b, f->group);
    write_view(b, f->view);
    mp_write_uint(b, f->commit);
    write_entries(b, f);
}

void wire_write_prepare_ok(struct dun_buf *b, const struct wire_frame *f)
{
    begin(b, 5, WIRE_PREPARE_OK);
    mp_write_uint(b, f->group);
    write_view(b, f->view);
    mp_write_uint(b, f->head);
}

void wire_write_commit(struct dun_buf *b, const struct wire_frame *f)
{
    begin(b, 5, WIRE_COMMIT);
    mp_write_uint(b, f->group);
    write_view(b, f->view);
    mp_write_uint(b, f->commit);
}

void wire_write_forward(struct dun_buf *b, const struct wire_frame *f)
{
    DUN_ASSERT(f->bytes.len <= DUN_OP_MAX);
    begin(b, f->ordered ? 4 : 3, WIRE_FORWARD);
    mp_write_uint(b, f->group);
    mp_write_bytes(b, f->bytes);
    if (f->ordered) mp_write_uint(b, f->request);
}

void wire_write_refuse(struct dun_buf *b, const struct wire_frame *f)
{
    begin(b, 4, WIRE_REFUSE);
    mp_write_uint(b, f->group);
    mp_write_uint(b, f->request);
    mp_write_uint(b, (uint64_t)-f->err);
}

void wire_write_get_state(struct dun_buf *b, const struct wire_frame *f)
{
    begin(b, 7, WIRE_GET_STATE);
    mp_write_uint(b, f->group);
    write_view(b, f->view);
    mp_write_uint(b, f->first_op);
    mp_write_uint(b, f->snap_op);
    mp_write_uint(b, f->offset);
}

void wire_write_new_state(struct dun_buf *b, const struct wire_frame *f)
{
    begin(b, 1 + SUMMARY_FIELDS + 2, WIRE_NEW_STATE);
    write_summary(b, f);
    write_entries(b, f);
}

void wire_write_snapshot(struct dun_buf *b, const struct wire_frame *f)
{
    DUN_ASSERT(f->bytes.len <= DUN_SNAPSHOT_CHUNK);
    begin(b, 1 + SUMMARY_FIELDS + 4, WIRE_SNAPSHOT);
    write_summary(b, f);
    mp_write_uint(b, f->snap_op);
    mp_write_uint(b, f->offset);
    mp_write_uint(b, f->total);
    mp_write_bytes(b, f->bytes);
}

void wire_write_chunk(struct dun_buf *b, const struct wire_frame *f)
{
    DUN_ASSERT(f->bytes.len <= CHUNK_MAX);
    begin(b, 8, WIRE_CHUNK);
    mp_write_uint(b, f->group);
    write_view(b, f->view);
    mp_write_uint(b, f->first_op);
    mp_write_uint(b, f->stream);
    mp_write_uint(b, f->chunk);
    mp_write_bytes(b, f->bytes);
}

void wire_write_chunk_ok(struct dun_buf *b, const struct wire_frame *f)
{
    begin(b, 4, WIRE_CHUNK_OK);
    mp_write_uint(b, f->group);
    mp_write_uint(b, f->stream);
    mp_write_uint(b, f->chunk);
}

void wire_write_cast(struct dun_buf *b, struct dun_slice bytes)
{
    DUN_ASSERT(bytes.len <= DUN_PACKET_SOFT_MAX);
    begin(b, 2, WIRE_CAST);
    mp_write_bytes(b, bytes);
}

static void read_chunk(struct mp_reader *r, struct wire_frame *f)
{
    bool ack = f->type == WIRE_CHUNK_OK;
    f->group = (uint32_t)mp_read_uint(r);
    if (!ack) {
        f->view = read_view(r);
        f->first_op = mp_read_uint(r);
    }
    f->stream = mp_read_uint(r);
    f->chunk = mp_read_uint(r);
    if (!ack) f->bytes = mp_read_bytes(r, CHUNK_MAX);
}

static void read_body(struct mp_reader *r, struct wire_frame *f)
{
    switch (f->type) {
    case WIRE_HELLO: break;
    case WIRE_STATE: read_summary(r, f); break;
    case WIRE_PREPARE:
        f->group = (uint32_t)mp_read_uint(r);
        f->view = read_view(r);
        f->commit = mp_read_uint(r);
        read_entries(r, f);
        break;
    case WIRE_PREPARE_OK:
        f->group = (uint32_t)mp_read_uint(r);
        f->view = read_view(r);
        f->head = mp_read_uint(r);
        break;
    case WIRE_COMMIT:
        f->group = (uint32_t)mp_read_uint(r);
        f->view = read_view(r);
        f->commit = mp_read_uint(r);
        break;
    case WIRE_FORWARD:
        f->group = (uint32_t)mp_read_uint(r);
        f->bytes = mp_read_bytes(r, DUN_OP_MAX);
        if (f->ordered) f->request = mp_read_uint(r);
        break;
    case WIRE_REFUSE:
        f->group = (uint32_t)mp_read_uint(r);
        f->request = mp_read_uint(r);
        f->err = -(int64_t)(mp_read_uint(r) & 0xffff);
        break;
    case WIRE_GET_STATE:
        f->group = (uint32_t)mp_read_uint(r);
        f->view = read_view(r);
        f->first_op = mp_read_uint(r);
        f->snap_op = mp_read_uint(r);
        f->offset = mp_read_uint(r);
        break;
    case WIRE_NEW_STATE:
        read_summary(r, f);
        read_entries(r, f);
        break;
    case WIRE_SNAPSHOT:
        read_summary(r, f);
        f->snap_op = mp_read_uint(r);
        f->offset = mp_read_uint(r);
        f->total = mp_read_uint(r);
        f->bytes = mp_read_bytes(r, DUN_SNAPSHOT_CHUNK);
        break;
    case WIRE_CHUNK:
    case WIRE_CHUNK_OK: read_chunk(r, f); break;
    case WIRE_CAST: f->bytes = mp_read_bytes(r, DUN_PACKET_SOFT_MAX); break;
    }
}

static uint32_t field_count(uint64_t type)
{
    switch ((enum wire_type)type) {
    case WIRE_HELLO: return 1;
    case WIRE_STATE: return 1 + SUMMARY_FIELDS;
    case WIRE_PREPARE: return 7;
    case WIRE_PREPARE_OK: return 5;
    case WIRE_COMMIT: return 5;
    case WIRE_FORWARD: return 3;
    case WIRE_REFUSE: return 4;
    case WIRE_GET_STATE: return 7;
    case WIRE_NEW_STATE: return 1 + SUMMARY_FIELDS + 2;
    case WIRE_SNAPSHOT: return 1 + SUMMARY_FIELDS + 4;
    case WIRE_CAST: return 2;
    case WIRE_CHUNK: return 8;
    case WIRE_CHUNK_OK: return 4;
    }
    return 0;
}

dun_err wire_read_frame(struct mp_reader *r, struct wire_frame *out)
{
    if (mp_at_end(r)) return DUN_E_MORE;
    uint32_t fields = mp_read_array(r, 32);
    uint64_t type = mp_read_uint(r);
    bool ordered = type == WIRE_FORWARD && fields == field_count(type) + 1;
    fields -= ordered;
    if (!mp_ok(r) || type > WIRE_CHUNK_OK || field_count(type) != fields || fields == 0)
        return DUN_E_MALFORMED;
    memset(out, 0, offsetof(struct wire_frame, entries));
    out->type = (enum wire_type)type;
    out->ordered = ordered;
    read_body(r, out);
    return mp_ok(r) ? DUN_OK : DUN_E_MALFORMED;
}
