/* store/journal/journal_scan.c: see the header.
 * The newer slot of the head promises an end. The log must reach it, and what follows is cut off.
 * A slot may be torn too, and a torn one looks like a damaged one. But its batch was synced before,
 * so with one bad slot all whole batches count, and there must be one after the other slot's end. */
#include "store/journal/journal_scan.h"

#include "base/alloc.h"
#include "store/journal/journal_rules.h"

#include <stdio.h>

/* At most, in the first batch of a directory: the header and the END; the records of a group. */
enum { FIRST_BATCH_BYTES = 200, EMPTY_GROUP_BYTES = 64 };

struct promise {
    uint64_t batch; /* 0: the slot is bad */
    uint64_t first_segment, segment, offset, chain;
    struct dun_id id;
};

/* The state of the pass. */
struct pass {
    struct promise promise;
    uint32_t good_slots;
    struct journal_base open[DUN_GROUPS_MAX]; /* with those of the unfinished batch */
    bool bases_changed;
    struct journal_point promised; /* batch 0: not reached */
    bool chain_broken;             /* an intact segment does not follow the one before it */
    bool bad_bytes;                /* follow the last intact record */
    bool has_history;              /* a segment is longer than any first batch */
};

void journal_scan_damage(struct journal_scan *s, const char *file, uint64_t offset, const char *why)
{
    if (s->damaged) return;
    s->damaged = true;
    (void)snprintf(s->report->file, sizeof s->report->file, "%s", file);
    s->report->offset = offset;
    s->report->why = why;
}

static void add_file(void *arg, const char *name)
{
    struct journal_scan *s = arg;
    struct journal_file file;
    if (!journal_file_parse(name, &file)) return;
    s->files = dun_realloc(s->files, (s->file_count + 1) * sizeof *s->files);
    s->files[s->file_count++] = file;
}

bool journal_scan_has(const struct journal_scan *s, struct journal_file file)
{
    for (uint32_t i = 0; i < s->file_count; i++) {
        const struct journal_file *f = &s->files[i];
        if (f->kind == file.kind && f->group == file.group && f->number == file.number &&
            !f->temporary)
            return true;
    }
    return false;
}

uint64_t journal_scan_segment_from(const struct journal_scan *s, uint64_t least)
{
    uint64_t lowest = 0;
    for (uint32_t i = 0; i < s->file_count; i++) {
        const struct journal_file *f = &s->files[i];
        if (f->kind == JOURNAL_SEGMENT && !f->temporary && f->number >= least &&
            (lowest == 0 || f->number < lowest))
            lowest = f->number;
    }
    return lowest;
}

static dun_err read_slot(struct journal_cursor *c, uint32_t slot, struct promise *out)
{
    uint64_t type = 0;
    struct mp_reader r;
    dun_err e = journal_cursor_open(c, (struct journal_file){.kind = JOURNAL_HEAD},
                                    (uint64_t)slot * JOURNAL_SLOT_SIZE);
    if (e == DUN_OK) e = journal_cursor_next(c, &type, &r);
    if (e != DUN_OK) return e == DUN_E_MALFORMED || e == DUN_E_MORE ? DUN_OK : e;
    struct promise p = {.batch = c->header.number, .first_segment = mp_read_uint(&r)};
    p.segment = mp_read_uint(&r);
    p.offset = mp_read_uint(&r);
    p.chain = mp_read_uint(&r);
    p.id = c->header.id;
    if (type == JOURNAL_PROMISE && mp_at_end(&r) && p.first_segment != 0) *out = p;
    return DUN_OK;
}

/* An upgrade may come in the middle of a segment, so the head may have the newer format. */
static void note_format(struct journal_scan *s)
{
    if (s->cursor.header.format > s->report->format) s->report->format = s->cursor.header.format;
}

static dun_err read_head(struct journal_scan *s, struct pass *p)
{
    struct promise slots[2] = {0};
    s->has_head = journal_scan_has(s, (struct journal_file){.kind = JOURNAL_HEAD});
    for (uint32_t i = 0; i < 2 && s->has_head; i++) {
        dun_err e = read_slot(&s->cursor, i, &slots[i]);
        if (e != DUN_OK) return e;
        p->good_slots += slots[i].batch != 0;
        if (slots[i].batch != 0) note_format(s);
    }
    s->spare_slot = slots[0].batch > slots[1].batch;
    p->promise = slots[s->spare_slot ^ 1];
    s->head_id = p->promise.id;
    return DUN_OK;
}

void journal_scan_add_run(struct journal_scan *s, uint64_t segment, struct journal_hole hole)
{
    const struct journal_cursor *c = &s->cursor;
    s->runs = dun_realloc(s->runs, (s->run_count + 1) * sizeof *s->runs);
    s->runs[s->run_count++] =
        (struct journal_run){segment, c->offset, c->offset, c->chain, c->header.wall_ms, hole};
}

bool journal_scan_base(const struct journal_scan *s, uint64_t segment, struct mp_reader *r,
                       struct journal_base bases[DUN_GROUPS_MAX])
{
    uint64_t group = mp_read_uint(r);
    struct journal_base base = {segment, s->cursor.record_offset, {0}};
    base.snapshot.number = mp_read_uint(r);
    base.snapshot.op = mp_read_uint(r);
    base.snapshot.checksum = mp_read_uint(r);
    if (!mp_at_end(r) || group >= DUN_GROUPS_MAX ||
        (base.snapshot.number == 0) != (base.snapshot.op == 0))
        return false;
    bases[group] = base;
    return true;
}

static bool read_end(struct journal_scan *s, struct pass *p, struct mp_reader *r)
{
    struct journal_point *last = &s->last;
    const struct journal_cursor *c = &s->cursor;
    struct journal_end end;
    if (!journal_end_read(r, &end) || end.first_segment > c->header.number) return false;
    last->end = end;
    last->segment = c->header.number;
    last->offset = c->offset;
    last->chain = c->chain;
    if (p->bases_changed) memcpy(last->bases, p->open, sizeof last->bases);
    p->bases_changed = false;
    if (last->segment == p->promise.segment && last->offset == p->promise.offset &&
        last->chain == p->promise.chain)
        p->promised = *last;
    return true;
}

/* DUN_E_MORE: it was read to its end. */
static dun_err read_segment(struct journal_scan *s, struct pass *p, uint64_t number)
{
    struct journal_cursor *c = &s->cursor;
    uint64_t previous = c->chain, type = 0;
    struct mp_reader r;
    dun_err e = journal_cursor_open(c, journal_segment_file(number), 0);
    if (e != DUN_OK) return e;
    note_format(s);
    p->chain_broken = number != s->first_segment && c->header.previous != previous;
    if (p->chain_broken)
        return journal_cursor_fail(c, "the segment before it is cut short, or of another log");
    journal_scan_add_run(s, number, (struct journal_hole){0});
    while ((e = journal_cursor_next(c, &type, &r)) == DUN_OK) {
        p->bases_changed |= type == JOURNAL_BASE;
        if ((type == JOURNAL_BASE && !journal_scan_base(s, number, &r, p->open)) ||
            (type == JOURNAL_END && !read_end(s, p, &r)))
            return journal_cursor_fail(c, "malformed record");
        s->runs[s->run_count - 1].end = c->offset;
    }
    return e;
}

/* Reads as far as the log is intact. The cursor then says where and why it ends. */
static dun_err read_log(struct journal_scan *s, struct pass *p)
{
    struct journal_cursor *c = &s->cursor;
    uint64_t number = journal_scan_segment_from(s, p->promise.first_segment);
    s->first_segment = number;
    if (number == 0) number = p->promise.first_segment;
    for (; journal_scan_has(s, journal_segment_file(number)); number++) {
        dun_err e = read_segment(s, p, number);
        p->bad_bytes = e == DUN_E_MALFORMED;
        if (e != DUN_E_MORE) return p->bad_bytes ? DUN_OK : e;
    }
    c->why = "the log ends before what was promised";
    if (number > p->promise.segment) return DUN_OK;
    journal_file_name(journal_segment_file(number), c->name);
    c->offset = c->record_offset = 0;
    c->why = "the file is missing";
    return DUN_OK;
}

/* Without a head, only its length tells a damaged log from a first batch that was torn. */
static dun_err look_for_history(struct journal_scan *s, struct pass *p)
{
    const struct journal_reader *reader = s->cursor.reader;
    uint64_t first_batch_max = FIRST_BATCH_BYTES + (uint64_t)s->group_count * EMPTY_GROUP_BYTES;
    for (uint32_t i = 0; i < s->file_count && !p->has_history; i++) {
        char name[JOURNAL_NAME_SIZE];
        uint8_t byte = 0;
        size_t got = 0;
        if (s->files[i].kind != JOURNAL_SEGMENT) continue;
        journal_file_name(s->files[i], name);
        dun_err e = reader->read(reader->ctx, name, first_batch_max, &byte, 1, &got);
        if (e != DUN_OK && e != DUN_E_IO) return e;
        p->has_history = e == DUN_E_IO || got != 0;
    }
    return DUN_OK;
}

/* The first batch is written before the head, and holds nothing. */
static bool never_started(const struct journal_scan *s, const struct pass *p)
{
    for (uint32_t i = 0; i < s->file_count; i++)
        if (!s->files[i].temporary && (s->files[i].kind != JOURNAL_SEGMENT)) return false;
    return s->last.end.batch <= 1 && !p->has_history;
}

/* A torn batch begins one segment at most, and that one continues the log. Anything else comes from
 * old files that were copied over newer ones. */
static bool has_later_log(const struct journal_scan *s, const struct pass *p)
{
    return p->chain_broken || journal_scan_segment_from(s, p->promise.segment + 2) != 0;
}

static void judge(struct journal_scan *s, const struct pass *p)
{
    const struct journal_cursor *c = &s->cursor;
    uint64_t last = s->last.end.batch, promised = p->promised.end.batch;
    uint64_t spare = (uint64_t)s->spare_slot * JOURNAL_SLOT_SIZE;
    if (never_started(s, p)) {
        s->last = (struct journal_point){0};
    } else if (p->good_slots == 0) {
        journal_scan_damage(s, "head", 0,
                            s->has_head ? "both slots are bad" : "the file is missing");
    } else if (promised == 0) {
        if (RULE(PROMISED_END_IS_NEEDED) || last == 0)
            journal_scan_damage(s, c->name, c->record_offset, c->why);
    } else if (p->good_slots == 1 && last == promised) {
        journal_scan_damage(s, "head", spare, "a slot is bad");
    } else if (p->good_slots == 2 && (last > promised + 1 || has_later_log(s, p))) {
        journal_scan_damage(s, "head", 0, "the file is older than the log");
    } else if (p->good_slots == 2) {
        s->last = p->promised;
    }
    if (s->last.end.batch != 0 && s->last.end.first_segment < s->first_segment) {
        char name[JOURNAL_NAME_SIZE];
        journal_file_name(journal_segment_file(s->last.end.first_segment), name);
        journal_scan_damage(s, name, 0, "the file is missing");
    }
    bool ends_there = c->header.number == s->last.segment && c->record_offset == s->last.offset;
    s->report->torn = !s->damaged && s->last.end.batch != 0 && (!ends_there || p->bad_bytes);
}

dun_err journal_scan(struct journal_scan *s)
{
    const struct journal_reader *reader = s->cursor.reader;
    struct pass *p = dun_calloc(1, sizeof *p);
    dun_err e = reader->list(reader->ctx, add_file, s);
    if (e == DUN_OK) e = read_head(s, p);
    if (e == DUN_OK) e = read_log(s, p);
    if (e == DUN_OK && !s->has_head) e = look_for_history(s, p);
    if (e == DUN_OK) judge(s, p);
    dun_free(p);
    return e;
}

static dun_err read_promised_end(struct journal_scan *s, const struct promise *promise)
{
    struct journal_file file = journal_segment_file(promise->segment);
    uint64_t from = promise->offset > FIRST_BATCH_BYTES ? promise->offset - FIRST_BATCH_BYTES : 0;
    struct dun_slice bytes;
    if (promise->batch == 0 || !journal_scan_has(s, file)) return DUN_OK;
    journal_cursor_seek(&s->cursor, file, from, 0);
    dun_err e = journal_cursor_peek(&s->cursor, (size_t)(promise->offset - from), &bytes);
    for (size_t at = 0; e == DUN_OK && at < bytes.len; at++) {
        struct mp_reader r;
        if (journal_record_open_at(bytes, at, &r) && mp_read_uint(&r) == JOURNAL_END)
            (void)journal_end_read(&r, &s->last.end);
    }
    return e;
}

dun_err journal_scan_end(struct journal_scan *s)
{
    const struct journal_reader *reader = s->cursor.reader;
    struct pass *p = dun_calloc(1, sizeof *p);
    dun_err e = reader->list(reader->ctx, add_file, s);
    if (e == DUN_OK) e = read_head(s, p);
    if (e == DUN_OK) e = read_promised_end(s, &p->promise);
    s->report->promised_segment = p->promise.segment;
    s->report->promised_length = p->promise.offset;
    dun_free(p);
    return e;
}

void journal_scan_deinit(struct journal_scan *s)
{
    journal_cursor_deinit(&s->cursor);
    dun_free(s->files);
    dun_free(s->runs);
}
