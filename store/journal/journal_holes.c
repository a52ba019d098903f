/* store/journal/journal_holes.c: see the header. */
#include "store/journal/journal_holes.h"

enum {
    HOLES_MAX = 1024, /* in one log; what follows them is left unread */
    SEARCH_BYTES = 256 << 10,
    FRAME_BYTES = JOURNAL_LENGTH_SIZE + JOURNAL_CHECKSUM_SIZE,
    ID_OFFSET_MAX = JOURNAL_LENGTH_SIZE + 1 + 9, /* in an END: after its type and its batch */
};

struct pass {
    struct journal_scan *scan;
    struct dun_id id; /* of the last END, or before one of the first intact header */
    uint32_t group;   /* of the last record, if no END has followed it; else 0 */
    uint32_t hole_count;
    uint32_t batch_run; /* the first run that began after the last END */
};

/* ---- finding the next intact record ---- */

/* The offset of the first intact END with @id, of a batch after @batch. 0: @bytes have none. */
static size_t find_end(struct dun_slice bytes, struct dun_id id, uint64_t batch)
{
    struct dun_buf wanted = {0};
    size_t found = 0;
    mp_write_uint(&wanted, id.hi);
    mp_write_uint(&wanted, id.lo);
    for (size_t from = 0; found == 0 && from < bytes.len && !dun_id_is_none(id); from++) {
        const uint8_t *match = memmem(bytes.data + from, bytes.len - from, wanted.data, wanted.len);
        if (match == NULL) break;
        from = (size_t)(match - bytes.data);
        for (size_t back = JOURNAL_LENGTH_SIZE + 2; back <= ID_OFFSET_MAX && back <= from; back++) {
            struct mp_reader r;
            struct journal_end end;
            if (bytes.data[from - back + JOURNAL_LENGTH_SIZE] == JOURNAL_END &&
                journal_record_open_at(bytes, from - back, &r) && mp_read_uint(&r) == JOURNAL_END &&
                journal_end_read(&r, &end) && dun_id_equal(end.id, id) && end.batch > batch)
                found = from - back;
        }
    }
    dun_buf_deinit(&wanted);
    return found;
}

/* The first of the intact records that lead up to the one at @first. */
static size_t walk_back(struct dun_slice bytes, size_t first)
{
    for (size_t at = first; at-- > 0 && first - at <= JOURNAL_RECORD_MAX + FRAME_BYTES;) {
        struct mp_reader r;
        if (journal_record_size(bytes.data + at) == first - at &&
            journal_record_open_at(bytes, at, &r))
            first = at;
    }
    return first;
}

/* @bytes begin with a bad record that follows the checksum @before, and an intact one is at *@next.
 * Returns whether only one record is lost. If the damage is in its checksum, the record after it is
 * intact too, and *@next and *@chain are moved there. */
static bool is_one_record(struct dun_slice bytes, uint32_t format, uint64_t before, size_t *next,
                          uint64_t *chain)
{
    if (*next <= FRAME_BYTES) return false;
    size_t size = journal_record_size(bytes.data);
    if (size == *next) return true;
    if (journal_record_checksum(dun_slice(bytes.data, *next), format, before) == *chain)
        return true;
    if (size == 0 || size + FRAME_BYTES >= *next) return false;
    uint64_t meant = journal_record_checksum(dun_slice(bytes.data, size), format, before);
    if (journal_record_checksum(dun_slice(bytes.data + size, *next - size), format, meant) !=
        *chain)
        return false;
    *next = size;
    *chain = meant;
    return true;
}

/* Until an END shows otherwise, a hole may have taken whole batches, and a restart with them. */
static struct journal_hole unknown_hole(void)
{
    return (struct journal_hole){JOURNAL_HOLE_RECORDS, 0, DUN_GROUPS_MAX - 1, false};
}

/* The cursor is at bad bytes of @segment. Begins a run at the next intact record.
 * Errors: DUN_E_MORE the segment has none; those of the reader. */
static dun_err skip_hole(struct pass *p, uint64_t segment)
{
    struct journal_scan *s = p->scan;
    struct journal_cursor *c = &s->cursor;
    const struct dun_id ids[] = {p->id, c->header.id, s->head_id};
    struct dun_slice bytes = {0};
    size_t next = 0;
    for (size_t size = SEARCH_BYTES; next == 0; size *= 2) {
        dun_err e = journal_cursor_peek(c, size, &bytes);
        if (e != DUN_OK) return e;
        for (size_t i = 0; i < DUN_COUNT(ids) && next == 0; i++)
            next = find_end(bytes, ids[i], s->last.end.batch);
        if (next == 0 && bytes.len < size) return DUN_E_MORE;
    }
    next = walk_back(bytes, next);
    uint64_t chain = journal_stored_checksum(bytes.data + next);
    struct journal_hole hole = unknown_hole();
    for (uint32_t format = OLD_FORMAT_WITH_SIPHASH; format <= OLD_FORMAT_WITH_ID && c->offset != 0;
         format++) {
        if (!is_one_record(bytes, format, c->chain, &next, &chain)) continue;
        hole.size = JOURNAL_HOLE_RECORD;
        break;
    }
    journal_cursor_seek(c, journal_segment_file(segment), c->offset + next, chain);
    journal_scan_add_run(s, segment, hole);
    p->hole_count++;
    return DUN_OK;
}

/* ---- the pass ---- */

/* A batch has its groups in ascending order. So if a hole is the only one in its batch, the records
 * beside it tell which groups it can concern. @between: the groups of these two records. */
static bool read_end(struct pass *p, struct mp_reader *r, const struct journal_hole *between)
{
    struct journal_scan *s = p->scan;
    struct journal_end end;
    if (!journal_end_read(r, &end)) return false;
    bool one_hole = s->run_count == p->batch_run + 1;
    for (; p->batch_run < s->run_count; p->batch_run++) {
        struct journal_hole *hole = &s->runs[p->batch_run].hole;
        hole->same_id = dun_id_equal(end.id, p->id);
        if (!one_hole || !hole->same_id || end.batch != s->last.end.batch + 1) continue;
        hole->first_group = between->first_group;
        hole->last_group = between->last_group;
    }
    s->last.end = end;
    p->id = end.id;
    return true;
}

/* Reads the last run. Errors: DUN_E_MORE the segment has ended; as journal_cursor_next(). */
static dun_err read_run(struct pass *p)
{
    struct journal_scan *s = p->scan;
    struct journal_cursor *c = &s->cursor;
    struct journal_run *run = &s->runs[s->run_count - 1];
    struct journal_hole between = {.first_group = p->group};
    uint64_t type = 0;
    struct mp_reader r;
    dun_err e;
    while ((e = journal_cursor_next(c, &type, &r)) == DUN_OK) {
        struct mp_reader fields = r;
        uint32_t group = (uint32_t)(mp_read_uint(&fields) % DUN_GROUPS_MAX);
        if (run->end == run->offset)
            between.last_group = type == JOURNAL_END ? DUN_GROUPS_MAX - 1 : group;
        if ((type == JOURNAL_BASE && !journal_scan_base(s, run->segment, &r, s->last.bases)) ||
            (type == JOURNAL_END && !read_end(p, &r, &between))) {
            journal_cursor_seek(c, journal_segment_file(run->segment), run->end, 0);
            return DUN_E_MALFORMED;
        }
        p->group = type == JOURNAL_END ? 0 : group;
        s->last.segment = run->segment;
        s->last.offset = run->end = c->offset;
        s->last.chain = c->chain;
    }
    return e;
}

static dun_err read_segment(struct pass *p, uint64_t number)
{
    struct journal_scan *s = p->scan;
    struct journal_cursor *c = &s->cursor;
    c->header = (struct journal_header){0};
    dun_err e = journal_cursor_open(c, journal_segment_file(number), 0);
    if (e == DUN_E_MALFORMED && c->header.kind != 0) return DUN_OK; /* it is another file */
    if (e == DUN_OK) {
        bool follows = s->run_count == 0 || c->header.previous == s->last.chain;
        if (dun_id_is_none(p->id)) p->id = c->header.id;
        journal_scan_add_run(s, number, follows ? (struct journal_hole){0} : unknown_hole());
        e = read_run(p);
    }
    while (e == DUN_E_MALFORMED && p->hole_count < HOLES_MAX) {
        e = skip_hole(p, number);
        if (e == DUN_OK) e = read_run(p);
    }
    return e == DUN_E_MORE || e == DUN_E_MALFORMED ? DUN_OK : e;
}

dun_err journal_scan_past_holes(struct journal_scan *s)
{
    struct pass p = {.scan = s};
    dun_err e = DUN_OK;
    s->run_count = 0;
    s->last = (struct journal_point){0};
    for (uint64_t number = s->first_segment; e == DUN_OK && number != 0;
         number = journal_scan_segment_from(s, number + 1))
        e = read_segment(&p, number);
    return e;
}
