/* cluster/wire.c: see the header. */
#include "cluster/wire.h"

#include "base/assert.h"
#include "base/name.h"

enum {
    SUMMARY_FIELDS = 13,
    SEAT_FIELDS = 3,
    VIEW_FIELDS = 2,
    CHUNK_MAX = DUN_SNAPSHOT_CHUNK + DUN_OP_MAX + 64, /* one record more, and the checksum */
};
_Static_assert(DUN_PACKET_SOFT_MAX + CHUNK_MAX + 1024 <= DUN_PACKET_MAX, "a chunk fits a packet");

/* A frame is an array of this many elements, counting its type and group. Unused types have 0.
 * Some may have one more; see optional_field(). After that one, a ROSTER may have `chosen`. */
static const uint8_t field_counts[] = {
    [WIRE_HELLO] = 1,
    [WIRE_STATE] = 2 + SUMMARY_FIELDS,
    [WIRE_PREPARE] = 7,
    [WIRE_PREPARE_OK] = 5,
    [WIRE_COMMIT] = 5,
    [WIRE_FORWARD] = 4,
    [WIRE_REFUSE] = 5,
    [WIRE_GET_STATE] = 7,
    [WIRE_NEW_STATE] = 2 + SUMMARY_FIELDS + 2,
    [WIRE_CAST] = 2,
    [WIRE_CHUNK] = 8,
    [WIRE_CHUNK_OK] = 4,
    [WIRE_ROSTER] = 2 + SUMMARY_FIELDS + 3,
    [WIRE_PROPOSAL] = 2 + SUMMARY_FIELDS + 3,
    [WIRE_WISH] = 4,
    [WIRE_INTENT] = 4,
    [WIRE_LEVEL] = 2,
    [WIRE_RETENTION] = 3,
};

static void write_id(struct dun_buf *b, struct dun_id id)
{
    mp_write_uint(b, id.hi);
    mp_write_uint(b, id.lo);
}

static struct dun_id read_id(struct mp_reader *r)
{
    struct dun_id id;
    id.hi = mp_read_uint(r);
    id.lo = mp_read_uint(r);
    return id;
}

void wire_write_header(struct dun_buf *b, const struct wire_header *h)
{
    DUN_ASSERT(h->heard_count <= DUN_REPLICAS_MAX);
    mp_write_uint(b, WIRE_VERSION);
    mp_write_uint(b, h->group_count);
    mp_write_uint(b, h->flags);
    write_id(b, h->id);
    mp_write_uint(b, h->wall_ms);
    mp_write_uint(b, h->sent_ms);
    mp_write_uint(b, h->echo_ms);
    mp_write_uint(b, h->to_boot);
    mp_write_uint(b, h->order);
    mp_write_uint(b, h->sent_bytes);
    mp_write_uint(b, h->taken_bytes);
    mp_write_array(b, h->heard_count);
    for (uint32_t i = 0; i < h->heard_count; i++)
        mp_write_uint(b, h->heard[i]);
}

dun_err wire_read_header(struct mp_reader *r, struct wire_header *out)
{
    uint64_t version = mp_read_uint(r);
    if (mp_ok(r) && version != WIRE_VERSION && version != WIRE_VERSION_STARTING)
        return DUN_E_VERSION;
    *out = (struct wire_header){.group_count = mp_read_uint(r)};
    out->flags = mp_read_uint(r);
    out->id = read_id(r);
    out->wall_ms = mp_read_uint(r);
    out->sent_ms = mp_read_uint(r);
    out->echo_ms = mp_read_uint(r);
    out->to_boot = mp_read_uint(r);
    out->order = mp_read_uint(r);
    out->sent_bytes = mp_read_uint(r);
    out->taken_bytes = mp_read_uint(r);
    out->heard_count = mp_read_array(r, DUN_REPLICAS_MAX);
    for (uint32_t i = 0; i < out->heard_count; i++)
        out->heard[i] = (uint32_t)mp_read_uint(r);
    bool valid = mp_ok(r) && !dun_id_is_none(out->id) && out->to_boot < WIRE_BOOT_MAX;
    return valid ? DUN_OK : DUN_E_MALFORMED;
}

static void begin(struct dun_buf *b, enum wire_type type)
{
    mp_write_array(b, field_counts[type]);
    mp_write_uint(b, type);
}

static void begin_in_group(struct dun_buf *b, enum wire_type type, uint32_t group, uint32_t more)
{
    mp_write_array(b, field_counts[type] + more);
    mp_write_uint(b, type);
    mp_write_uint(b, group);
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

enum {
    BIT_WOULD_VOTE = 1 << 0,
    BIT_SEED = 1 << 1,
    BIT_CLOCK_UNSURE = 1 << 2,
    BIT_DIFFERS = 1 << 3,
    BIT_FOUND_LOSS = 1 << 4,
    BIT_LOSS_TOLD = 1 << 5,
    BIT_RESTORED = 1 << 6,
    COMMIT_MARK_SHIFT = 8,
    HEAD_MARK_SHIFT = 32
};

static void write_summary(struct dun_buf *b, const struct wire_frame *f)
{
    mp_write_uint(b, f->status);
    write_view(b, f->view);
    write_view(b, f->log_view);
    write_view(b, f->start_view);
    mp_write_uint(b, f->start_op);
    mp_write_uint(b, f->head);
    mp_write_uint(b, f->commit);
    mp_write_uint(b, (f->would_vote ? BIT_WOULD_VOTE : 0U) | (f->seed ? BIT_SEED : 0U) |
                         (f->clock_unsure ? BIT_CLOCK_UNSURE : 0U) |
                         (f->restored ? BIT_RESTORED : 0U) | (f->differs ? BIT_DIFFERS : 0U) |
                         (f->found_loss ? BIT_FOUND_LOSS : 0U) |
                         (f->loss_told ? BIT_LOSS_TOLD : 0U) | f->commit_mark << COMMIT_MARK_SHIFT |
                         (uint64_t)f->head_mark << HEAD_MARK_SHIFT);
    mp_write_uint(b, f->works);
    mp_write_uint(b, f->clock_ms);
}

static void read_summary(struct mp_reader *r, struct wire_frame *f)
{
    f->status = (uint32_t)mp_read_uint(r);
    f->view = read_view(r);
    f->log_view = read_view(r);
    f->start_view = read_view(r);
    f->start_op = mp_read_uint(r);
    f->head = mp_read_uint(r);
    f->commit = mp_read_uint(r);
    uint64_t bits = mp_read_uint(r);
    f->would_vote = (bits & BIT_WOULD_VOTE) != 0;
    f->seed = (bits & BIT_SEED) != 0;
    f->clock_unsure = (bits & BIT_CLOCK_UNSURE) != 0;
    f->restored = (bits & BIT_RESTORED) != 0;
    f->differs = (bits & BIT_DIFFERS) != 0;
    f->found_loss = (bits & BIT_FOUND_LOSS) != 0;
    f->loss_told = (bits & BIT_LOSS_TOLD) != 0;
    f->commit_mark = (uint32_t)(bits >> COMMIT_MARK_SHIFT) & WIRE_MARK_MAX;
    f->head_mark = (uint32_t)(bits >> HEAD_MARK_SHIFT) & WIRE_MARK_MAX;
    f->works = mp_read_uint(r) != 0;
    f->clock_ms = mp_read_uint(r);
}

static void write_seats(struct dun_buf *b, const struct roster *roster)
{
    mp_write_array(b, SEAT_FIELDS * roster->count);
    for (uint32_t i = 0; i < roster->count; i++) {
        mp_write_bytes(b, dun_slice_str(roster->names[i]));
        write_id(b, roster->ids[i]);
    }
}

static void read_seats(struct mp_reader *r, struct roster *roster)
{
    uint32_t fields = mp_read_array(r, SEAT_FIELDS * DUN_VOTERS_MAX);
    *roster = (struct roster){0};
    r->failed |= fields == 0 || fields % SEAT_FIELDS != 0;
    for (uint32_t i = 0; i < fields / SEAT_FIELDS && mp_ok(r); i++) {
        char name[DUN_NAME_MAX + 1] = "";
        struct dun_slice text = mp_read_bytes(r, DUN_NAME_MAX);
        struct dun_id id = read_id(r);
        r->failed |= !dun_name_copy(text, name) || roster_has(roster, name);
        if (mp_ok(r)) roster_add(roster, name, id);
    }
}

void wire_write_hello(struct dun_buf *b)
{
    begin(b, WIRE_HELLO);
}

void wire_write_frame(struct dun_buf *b, enum wire_type type, const struct wire_frame *f)
{
    uint64_t last = type == WIRE_PREPARE ? f->unsynced : type == WIRE_COMMIT ? f->synced : 0;
    if (type == WIRE_STATE) last = f->clock_floor_ms;
    begin_in_group(b, type, f->group, last != 0);
    switch (type) {
    case WIRE_STATE:
        write_summary(b, f);
        if (last != 0) mp_write_uint(b, last);
        return;
    case WIRE_PREPARE:
        write_view(b, f->view);
        mp_write_uint(b, f->commit);
        write_entries(b, f);
        if (last != 0) mp_write_uint(b, last);
        return;
    case WIRE_PREPARE_OK:
        write_view(b, f->view);
        mp_write_uint(b, f->head);
        return;
    case WIRE_COMMIT:
        write_view(b, f->view);
        mp_write_uint(b, f->commit);
        if (last != 0) mp_write_uint(b, last);
        return;
    case WIRE_FORWARD:
        DUN_ASSERT(f->bytes.len <= DUN_OP_MAX);
        mp_write_bytes(b, f->bytes);
        mp_write_uint(b, f->request);
        return;
    case WIRE_REFUSE:
        mp_write_uint(b, f->request);
        mp_write_uint(b, (uint64_t)-f->err);
        mp_write_uint(b, f->origin);
        return;
    case WIRE_GET_STATE:
        write_view(b, f->view);
        mp_write_uint(b, f->first_op);
        mp_write_uint(b, 0); /* two retired fields */
        mp_write_uint(b, 0);
        return;
    case WIRE_NEW_STATE:
        write_summary(b, f);
        write_entries(b, f);
        return;
    case WIRE_CHUNK:
        DUN_ASSERT(f->bytes.len <= CHUNK_MAX);
        write_view(b, f->view);
        mp_write_uint(b, f->first_op);
        mp_write_uint(b, f->stream);
        mp_write_uint(b, f->chunk);
        mp_write_bytes(b, f->bytes);
        return;
    case WIRE_CHUNK_OK:
        mp_write_uint(b, f->stream);
        mp_write_uint(b, f->chunk);
        return;
    case WIRE_RETENTION: mp_write_bytes(b, f->bytes); return;
    case WIRE_HELLO:
    case WIRE_CAST:
    case WIRE_ROSTER:
    case WIRE_PROPOSAL:
    case WIRE_INTENT:
    case WIRE_LEVEL:
    case WIRE_WISH: break;
    }
    DUN_UNREACHABLE();
}

void wire_write_cast(struct dun_buf *b, struct dun_slice bytes)
{
    DUN_ASSERT(bytes.len <= WIRE_CAST_MAX);
    begin(b, WIRE_CAST);
    mp_write_bytes(b, bytes);
}

void wire_write_roster(struct dun_buf *b, enum wire_type type, const struct wire_frame *f,
                       const struct roster *roster)
{
    DUN_ASSERT(type == WIRE_ROSTER || type == WIRE_PROPOSAL);
    bool has_chosen = type == WIRE_ROSTER && f->chosen.view.era != 0;
    bool has_floor = has_chosen || (type == WIRE_ROSTER && f->clock_floor_ms != 0);
    begin_in_group(b, type, f->group, has_chosen ? 1U + 2 * VIEW_FIELDS : has_floor);
    write_summary(b, f);
    mp_write_uint(b, f->lineage.era);
    mp_write_uint(b, f->lineage.op);
    write_seats(b, roster);
    if (has_floor) mp_write_uint(b, f->clock_floor_ms);
    if (has_chosen) write_view(b, f->chosen.view);
    if (has_chosen) write_view(b, f->chosen.inherited);
}

void wire_write_wish(struct dun_buf *b, enum wire_wish wish, uint64_t from,
                     const struct roster *names)
{
    begin(b, WIRE_WISH);
    mp_write_uint(b, wish);
    mp_write_uint(b, from);
    write_seats(b, names);
}

void wire_write_intent(struct dun_buf *b, uint64_t id, uint64_t from, const struct roster *names)
{
    begin(b, WIRE_INTENT);
    mp_write_uint(b, id);
    mp_write_uint(b, from);
    write_seats(b, names);
}

void wire_write_level(struct dun_buf *b, uint64_t level)
{
    begin(b, WIRE_LEVEL);
    mp_write_uint(b, level);
}

static void read_body(struct mp_reader *r, struct wire_frame *f)
{
    bool in_group = f->type != WIRE_HELLO && f->type != WIRE_CAST && f->type != WIRE_WISH &&
                    f->type != WIRE_INTENT && f->type != WIRE_LEVEL;
    if (in_group) f->group = (uint32_t)mp_read_uint(r);
    switch (f->type) {
    case WIRE_HELLO: break;
    case WIRE_STATE: read_summary(r, f); break;
    case WIRE_PREPARE:
        f->view = read_view(r);
        f->commit = mp_read_uint(r);
        read_entries(r, f);
        break;
    case WIRE_PREPARE_OK:
        f->view = read_view(r);
        f->head = mp_read_uint(r);
        break;
    case WIRE_COMMIT:
        f->view = read_view(r);
        f->commit = mp_read_uint(r);
        break;
    case WIRE_FORWARD:
        f->bytes = mp_read_bytes(r, DUN_OP_MAX);
        f->request = mp_read_uint(r);
        break;
    case WIRE_REFUSE:
        f->request = mp_read_uint(r);
        f->err = -(int64_t)(mp_read_uint(r) & 0xffff);
        f->origin = mp_read_uint(r);
        break;
    case WIRE_GET_STATE:
        f->view = read_view(r);
        f->first_op = mp_read_uint(r);
        (void)mp_read_uint(r); /* two retired fields */
        (void)mp_read_uint(r);
        break;
    case WIRE_NEW_STATE:
        read_summary(r, f);
        read_entries(r, f);
        break;
    case WIRE_CHUNK:
        f->view = read_view(r);
        f->first_op = mp_read_uint(r);
        f->stream = mp_read_uint(r);
        f->chunk = mp_read_uint(r);
        f->bytes = mp_read_bytes(r, CHUNK_MAX);
        break;
    case WIRE_CHUNK_OK:
        f->stream = mp_read_uint(r);
        f->chunk = mp_read_uint(r);
        break;
    case WIRE_RETENTION: f->bytes = mp_read_bytes(r, CHUNK_MAX); break;
    case WIRE_CAST: f->bytes = mp_read_bytes(r, WIRE_CAST_MAX); break;
    case WIRE_ROSTER:
    case WIRE_PROPOSAL:
        read_summary(r, f);
        f->lineage.era = mp_read_uint(r);
        f->lineage.op = mp_read_uint(r);
        read_seats(r, &f->roster);
        break;
    case WIRE_INTENT:
        f->request = mp_read_uint(r);
        f->from = mp_read_uint(r);
        read_seats(r, &f->roster);
        break;
    case WIRE_LEVEL: f->request = mp_read_uint(r); break;
    case WIRE_WISH:
        f->wish = mp_read_uint(r);
        f->from = mp_read_uint(r);
        read_seats(r, &f->roster);
        r->failed |= f->wish >= WIRE_WISH_COUNT;
        break;
    }
}

static uint64_t *optional_field(uint64_t type, struct wire_frame *f)
{
    if (type == WIRE_PREPARE) return &f->unsynced;
    if (type == WIRE_COMMIT) return &f->synced;
    return type == WIRE_STATE || type == WIRE_ROSTER ? &f->clock_floor_ms : NULL;
}

dun_err wire_read_frame(struct mp_reader *r, struct wire_frame *out)
{
    if (mp_at_end(r)) return DUN_E_MORE;
    uint32_t fields = mp_read_array(r, 32);
    uint64_t type = mp_read_uint(r);
    if (!mp_ok(r) || type >= DUN_COUNT(field_counts) || fields == 0) return DUN_E_MALFORMED;
    uint64_t *optional = optional_field(type, out);
    bool one_more = optional != NULL && fields > field_counts[type];
    bool has_chosen = type == WIRE_ROSTER && fields == field_counts[type] + 1U + 2 * VIEW_FIELDS;
    if (!has_chosen && fields != field_counts[type] + (uint32_t)one_more) return DUN_E_MALFORMED;
    memset(out, 0, offsetof(struct wire_frame, entries));
    out->type = (enum wire_type)type;
    read_body(r, out);
    if (one_more) *optional = mp_read_uint(r);
    if (has_chosen) out->chosen.view = read_view(r);
    if (has_chosen) out->chosen.inherited = read_view(r);
    if (has_chosen && out->chosen.view.era == 0) return DUN_E_MALFORMED;
    return mp_ok(r) ? DUN_OK : DUN_E_MALFORMED;
}
