/* store/journal_open.c: reads a data directory into the store, after journal_scan.c has verified the
 * log: each group's snapshot, then its records after its last BASE.
 * Intact files are continued. Damaged ones are never written to: all groups get snapshots in a new
 * log, and the old files go when that is complete. */
#include "store/journal_scan.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/journal_rules.h"

#include <stdio.h>

/* Of committed operations, kept for peers that stopped a moment earlier. */
enum { RECENT_BYTES = 1 << 20 };
enum { DAY_MS = 24 * 3600 * 1000 };

/* Advances the group's clock by the time since @wall_ms, or expired messages would return. */
static void set_clock(const struct journal *j, struct journal_group *g, uint64_t clock_ms,
                      uint64_t wall_ms)
{
    uint64_t down_ms = j->config.wall_ms > wall_ms ? j->config.wall_ms - wall_ms : 0;
    g->clock_ms = clock_ms == 0 ? 0 : clock_ms + down_ms;
    /* The wall clock was far behind then, as on a host that had not set it yet. */
    if (clock_ms > wall_ms + DAY_MS && g->clock_ms > j->config.wall_ms)
        g->clock_ms = clock_ms > j->config.wall_ms ? clock_ms : j->config.wall_ms;
}

static bool read_state(struct journal_group *g, struct mp_reader *r)
{
    struct dun_slice state = mp_read_bytes(r, JOURNAL_STATE_MAX);
    if (!mp_at_end(r)) return false;
    g->state.len = 0;
    dun_buf_slice(&g->state, state);
    return true;
}

/* ---- snapshots ---- */

static dun_err read_chunks(struct journal_cursor *c, struct store_stream_in *in)
{
    while (!store_stream_in_ended(in)) {
        uint64_t type = 0;
        struct mp_reader r;
        dun_err e = journal_cursor_next(c, &type, &r);
        if (e != DUN_OK) return e;
        struct dun_slice chunk = mp_read_bytes(&r, JOURNAL_RECORD_MAX);
        if (type != JOURNAL_CHUNK || !mp_at_end(&r) || store_stream_in_add(in, chunk) != DUN_OK)
            return journal_cursor_fail(c, "malformed record");
    }
    return DUN_OK;
}

/* @want: op 0 if the log does not tell what the file holds. */
static dun_err read_snapshot(struct journal *j, struct journal_cursor *c, uint32_t group,
                             struct journal_snapshot want)
{
    struct journal_group *g = &j->groups[group];
    struct store_stream_in *in = store_stream_in_create(j->config.store);
    uint64_t type = 0;
    struct mp_reader r;
    dun_err e = journal_cursor_open(c, journal_snapshot_file(group, want.number), 0);
    if (e == DUN_OK) e = read_chunks(c, in);
    if (e == DUN_OK) e = journal_cursor_next(c, &type, &r);
    if (e == DUN_E_MORE) e = journal_cursor_fail(c, "the file is cut short");
    uint64_t op = store_stream_in_op(in);
    if (e == DUN_OK && want.op != 0 && (want.op != op || want.checksum != c->chain))
        e = journal_cursor_fail(c, "it is not the file that the log refers to");
    if (e == DUN_OK &&
        (type != JOURNAL_STATE || op == 0 || mp_read_uint(&r) != group || !read_state(g, &r)))
        e = journal_cursor_fail(c, "malformed record");
    if (e != DUN_OK) {
        store_stream_in_destroy(in);
        return e;
    }
    store_stream_in_install(in, group);
    g->snapshot = (struct journal_snapshot){want.number, op, c->chain, c->offset, UINT64_MAX};
    g->commit = op;
    journal_tail_reset(&g->tail, op);
    set_clock(j, g, store_group_clock(j->config.store, group), c->header.wall_ms);
    store_trim(j->config.store, group, g->clock_ms);
    return DUN_OK;
}

static uint64_t newest_snapshot(const struct journal_scan *s, uint32_t group)
{
    uint64_t newest = 0;
    for (uint32_t i = 0; i < s->file_count; i++) {
        const struct journal_file *f = &s->files[i];
        if (f->kind == JOURNAL_SNAPSHOT && f->group == group && !f->temporary && f->number > newest)
            newest = f->number;
    }
    return newest;
}

/* Afterwards the group has a base only if its records in the log are to be read. */
static dun_err load_group(struct journal *j, struct journal_scan *s, uint32_t group, bool log_cut)
{
    struct journal_base *base = &s->last.bases[group];
    struct journal_cursor *c = &s->cursor;
    char name[JOURNAL_NAME_SIZE];
    if (log_cut && newest_snapshot(s, group) > base->snapshot.number) {
        *base = (struct journal_base){.snapshot.number = newest_snapshot(s, group)};
    } else if (base->segment == 0) {
        journal_file_name(journal_segment_file(s->first_segment), name);
        journal_scan_damage(s, name, 0, "the log lacks a group");
    }
    if (base->snapshot.number == 0) return DUN_OK;
    struct journal_file file = journal_snapshot_file(group, base->snapshot.number);
    if (!journal_scan_has(s, file)) {
        journal_file_name(file, name);
        journal_scan_damage(s, name, 0, "the file is missing");
        base->segment = 0;
        return DUN_OK;
    }
    dun_err e = read_snapshot(j, c, group, base->snapshot);
    if (e != DUN_E_MALFORMED) return e;
    journal_scan_damage(s, c->name, c->record_offset, c->why);
    base->segment = 0;
    return DUN_OK;
}

/* ---- the log ---- */

static bool replay_ops(struct journal_group *g, struct mp_reader *r)
{
    uint64_t first = mp_read_uint(r);
    if (!mp_ok(r) || first <= g->commit || first > g->tail.head + 1) return false;
    journal_tail_truncate(&g->tail, first - 1);
    while (!mp_at_end(r)) {
        struct store_op op;
        uint64_t time_ms = mp_read_uint(r);
        struct dun_slice bytes = mp_read_bytes(r, DUN_OP_MAX);
        if (!mp_ok(r) || store_op_decode(bytes, &op) != DUN_OK) return false;
        journal_tail_append(&g->tail,
                            (struct journal_entry){time_ms, dun_blob_copy(bytes.data, bytes.len)});
    }
    return true;
}

static bool replay_commit(struct journal *j, uint32_t group, struct mp_reader *r)
{
    struct journal_group *g = &j->groups[group];
    uint64_t commit = mp_read_uint(r), clock_ms = mp_read_uint(r), wall_ms = mp_read_uint(r);
    if (!mp_at_end(r) || commit < g->commit || commit > g->tail.head) return false;
    while (g->commit < commit) {
        struct store_result result;
        struct journal_entry e = journal_tail_at(&g->tail, ++g->commit);
        store_apply(j->config.store, group, e.time_ms, e.op, &result);
    }
    while (g->tail.bytes > RECENT_BYTES && g->tail.first <= commit)
        journal_tail_drop_before(&g->tail, g->tail.first + 1);
    set_clock(j, g, clock_ms, wall_ms);
    store_trim(j->config.store, group,
               g->clock_ms); /* or expired messages would evict valid ones */
    return true;
}

static bool replay_record(struct journal *j, const struct journal_scan *s, uint64_t type,
                          struct mp_reader *r)
{
    if (type == JOURNAL_END || type == JOURNAL_BASE) return true;
    uint64_t group = mp_read_uint(r), segment = s->cursor.header.number;
    if (!mp_ok(r) || group >= j->group_count) return false;
    const struct journal_base *base = &s->last.bases[group];
    if (base->segment == 0 || segment < base->segment ||
        (segment == base->segment && s->cursor.record_offset < base->offset))
        return true;
    if (type == JOURNAL_OPS) return replay_ops(&j->groups[group], r);
    if (type == JOURNAL_STATE) return read_state(&j->groups[group], r);
    return type == JOURNAL_COMMIT && replay_commit(j, (uint32_t)group, r);
}

static dun_err replay_segment(struct journal *j, struct journal_scan *s, uint64_t number)
{
    struct journal_cursor *c = &s->cursor;
    dun_err e = journal_cursor_open(c, journal_segment_file(number), 0);
    while (e == DUN_OK && (number < s->last.segment || c->offset < s->last.offset)) {
        uint64_t type = 0;
        struct mp_reader r;
        e = journal_cursor_next(c, &type, &r);
        if (e == DUN_OK && !replay_record(j, s, type, &r))
            e = journal_cursor_fail(c, "malformed record");
    }
    if (e != DUN_OK && e != DUN_E_MORE) return e;
    journal_add_segment(j, (struct journal_segment){c->offset, c->header.wall_ms});
    return DUN_OK;
}

static dun_err load(struct journal *j, struct journal_scan *s)
{
    bool log_cut = s->damaged;
    dun_err e = DUN_OK;
    for (uint32_t i = 0; e == DUN_OK && i < j->group_count; i++)
        e = load_group(j, s, i, log_cut);
    uint64_t first = s->last.end.first_segment;
    j->first_segment = first > s->first_segment ? first : s->first_segment;
    for (uint64_t n = j->first_segment; e == DUN_OK && n != 0 && n <= s->last.segment; n++)
        e = replay_segment(j, s, n);
    if (e != DUN_E_MALFORMED) return e;
    journal_scan_damage(s, s->cursor.name, s->cursor.record_offset, s->cursor.why);
    return DUN_OK;
}

/* ---- going on ---- */

static void begin_new_log(struct journal *j, const struct journal_scan *s)
{
    j->first_segment = 1;
    for (uint32_t i = 0; i < s->file_count; i++) {
        struct journal_file f = s->files[i];
        if (f.kind == JOURNAL_SEGMENT && f.number >= j->first_segment)
            j->first_segment = f.number + 1;
        if (f.kind != JOURNAL_HEAD && !f.temporary) journal_add_garbage(j, f);
    }
    j->segment_count = 0;
    j->log_bytes = 0;
    j->roll = true;
    for (uint32_t i = 0; i < j->group_count; i++) {
        j->groups[i].snapshot = (struct journal_snapshot){0};
        journal_set_stale(j, i, true);
    }
}

static void continue_log(struct journal *j, const struct journal_scan *s)
{
    struct journal_file last = journal_segment_file(s->last.segment);
    for (uint32_t i = 0; i < s->file_count; i++) {
        struct journal_file f = s->files[i];
        bool segment = f.kind == JOURNAL_SEGMENT, snapshot = f.kind == JOURNAL_SNAPSHOT;
        if (segment && f.number > last.number)
            journal_add_io(j, JOURNAL_IO_REMOVE, f, 0, NULL); /* its name will be used again */
        else if ((f.temporary && !snapshot) || (segment && f.number < j->first_segment) ||
                 (snapshot && !f.temporary &&
                  (f.group >= j->group_count || f.number != j->groups[f.group].snapshot.number)))
            journal_add_garbage(j, f);
    }
    /* After a crash of the process, what we read may be in the page cache only. */
    journal_add_io(j, JOURNAL_IO_TRUNCATE, last, s->last.offset, NULL);
    journal_add_io(j, JOURNAL_IO_SYNC, last, 0, NULL);
    journal_add_io(j, JOURNAL_IO_SYNC, (struct journal_file){.kind = JOURNAL_HEAD}, 0, NULL);
    j->chain = s->last.chain;
    j->roll = s->last.offset >= j->config.segment_bytes;
    j->has_head = true;
    j->next_slot = s->spare_slot;
    j->complete = j->complete_in_flight = s->last.end.complete;
    for (uint32_t i = 0; i < j->group_count; i++)
        j->groups[i].base_segment = s->last.bases[i].segment;
}

static enum journal_verdict verdict_of(const struct journal_config *c, const struct journal_scan *s)
{
    if (c->discard) return JOURNAL_EMPTY;
    if (s->damaged) return JOURNAL_DAMAGED;
    if (s->last.end.batch == 0) return JOURNAL_EMPTY;
    return rules_files_keep_id(s->last.end.complete && !c->restored) ? JOURNAL_COMPLETE
                                                                     : JOURNAL_SHORT;
}

static void go_on(struct journal *j, const struct journal_scan *s, struct journal_report *report)
{
    report->verdict = verdict_of(&j->config, s);
    report->segments = j->segment_count;
    report->log_bytes = j->log_bytes;
    j->seed = report->verdict != JOURNAL_COMPLETE;
    if (!j->seed) j->id = s->last.end.id;
    j->last_batch = s->last.end.batch;
    for (uint32_t i = 0; i < s->file_count; i++) {
        struct journal_file f = s->files[i];
        if (f.kind != JOURNAL_SNAPSHOT) continue;
        if (f.number > j->last_snapshot) j->last_snapshot = f.number;
        /* Before any write: it may be what has filled the disk. */
        if (f.temporary) journal_add_io(j, JOURNAL_IO_REMOVE, f, 0, NULL);
    }
    for (uint32_t i = 0; i < j->group_count; i++) {
        struct journal_group *g = &j->groups[i];
        g->logged_head = g->durable_head = g->head_in_flight = g->tail.head;
        g->logged_commit = g->commit;
        j->tail_bytes += g->tail.bytes;
        if (j->seed) journal_truncate(j, i, g->commit);
        report->snapshots += g->snapshot.number != 0;
        report->snapshot_bytes += g->snapshot.bytes;
        report->operations += g->commit;
    }
    if (report->verdict == JOURNAL_COMPLETE || report->verdict == JOURNAL_SHORT)
        continue_log(j, s);
    else
        begin_new_log(j, s);
}

static dun_err check_owner(const struct journal *j, struct journal_report *report)
{
    const struct journal_config *c = &j->config;
    const struct journal_end *end = &report->end;
    if (end->batch == 0) return DUN_OK;
    if (end->group_count != j->group_count) {
        report->why = "the files have another number of groups";
        return DUN_E_CONFLICT;
    }
    if (c->name != NULL && !c->restored && strcmp(c->name, end->name) != 0) {
        report->why = "the files belong to another peer";
        return DUN_E_CONFLICT;
    }
    return DUN_OK;
}

dun_err journal_open(struct journal **out, const struct journal_config *c,
                     const struct journal_reader *reader, struct journal_report *report)
{
    DUN_ASSERT(c->name == NULL || strlen(c->name) <= DUN_NAME_MAX);
    struct journal *j = journal_create(c);
    struct journal_scan *s = dun_calloc(1, sizeof *s);
    *report = (struct journal_report){.why = ""};
    s->cursor.reader = reader;
    s->report = report;
    dun_err e = journal_scan(s);
    report->end = s->last.end;
    if (e == DUN_OK) e = check_owner(j, report);
    if (e == DUN_OK && !c->discard && (s->damaged || s->last.end.batch != 0)) e = load(j, s);
    if (e == DUN_OK) {
        go_on(j, s, report);
        *out = j;
    } else {
        (void)snprintf(report->file, sizeof report->file, "%s", s->cursor.name);
        if (e == DUN_E_VERSION) report->format = s->cursor.header.format;
        journal_destroy(j);
    }
    journal_scan_deinit(s);
    dun_free(s);
    return e;
}
