/* store/journal/journal_replay.c: see the header. */
#include "store/journal/journal_replay.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/journal/journal_count.h"
#include "store/journal/journal_rules.h"
#include "store/journal/journal_salvage.h"

/* Of committed operations, kept for peers that stopped a moment earlier. */
enum { RECENT_BYTES = 1 << 20 };

/* The group's clock showed @clock_ms at the time of day @wall_ms, which is 0 if it was not known. */
static void set_clock(struct journal_group *g, uint64_t clock_ms, uint64_t wall_ms)
{
    g->clock_ms = g->logged_clock_ms = clock_ms;
    g->lag_ms = g->logged_lag_ms =
        wall_ms == 0 ? JOURNAL_LAG_UNKNOWN : (int64_t)(wall_ms - clock_ms);
}

static bool read_state(struct journal *j, struct journal_group *g, struct mp_reader *r)
{
    struct dun_slice state = mp_read_bytes(r, JOURNAL_STATE_MAX);
    struct dun_id cluster = journal_cluster_read(r);
    if (!mp_at_end(r)) return false;
    if (!dun_id_is_none(cluster)) j->cluster = cluster; /* damage may have taken every END */
    g->state.len = 0;
    dun_buf_slice(&g->state, state);
    return true;
}

static struct journal_count begin_count(const struct journal *j, const struct journal_scan *s,
                                        uint32_t group)
{
    return (struct journal_count){.census = j->config.census,
                                  .group = group,
                                  .store = j->config.store,
                                  .lengths = s->lengths};
}

static void end_count(struct journal_report *report, const struct journal_count *count)
{
    uint64_t all = report->messages + count->messages;
    report->messages = all > count->removed ? all - count->removed : 0;
}

/* ---- snapshots ---- */

/* Without @in, the chunks only go into @count. */
static dun_err read_chunks(struct journal_cursor *c, struct store_stream_in *in,
                           struct journal_count *count)
{
    while (!(in != NULL ? store_stream_in_ended(in) : count->ended)) {
        uint64_t type = 0;
        struct mp_reader r;
        dun_err e = journal_cursor_next(c, &type, &r);
        if (e != DUN_OK) return e;
        struct dun_slice chunk = mp_read_bytes(&r, JOURNAL_RECORD_MAX);
        if (type != JOURNAL_CHUNK || !mp_at_end(&r) ||
            !(in != NULL ? store_stream_in_add_intact(in, chunk) == DUN_OK
                         : journal_count_chunk(count, chunk)))
            return journal_cursor_fail(c, "malformed record");
    }
    return DUN_OK;
}

/* @want: op 0 if the log does not tell what the file holds. */
static dun_err read_snapshot(struct journal *j, struct journal_scan *s, uint32_t group,
                             struct journal_snapshot want)
{
    struct journal_group *g = &j->groups[group];
    struct journal_cursor *c = &s->cursor;
    struct journal_count count = begin_count(j, s, group);
    struct store_stream_in *in =
        j->config.counts_only ? NULL : store_stream_in_create(j->config.store);
    uint64_t type = 0;
    struct mp_reader r;
    dun_err e = journal_cursor_open(c, journal_snapshot_file(group, want.number), 0);
    if (e == DUN_OK) e = read_chunks(c, in, &count);
    if (e == DUN_OK) e = journal_cursor_next(c, &type, &r);
    if (e == DUN_E_MORE) e = journal_cursor_fail(c, "the file is cut short");
    uint64_t op = in != NULL ? store_stream_in_op(in) : count.op;
    if (e == DUN_OK && want.op != 0 && (want.op != op || want.checksum != c->chain))
        e = journal_cursor_fail(c, "it is not the file that the log refers to");
    if (e == DUN_OK &&
        (type != JOURNAL_STATE || op == 0 || mp_read_uint(&r) != group || !read_state(j, g, &r)))
        e = journal_cursor_fail(c, "malformed record");
    if (e != DUN_OK) {
        store_stream_in_destroy(in);
        return e;
    }
    if (in != NULL) store_stream_in_install(in, group);
    end_count(s->report, &count);
    g->snapshot = (struct journal_snapshot){want.number, op, c->chain, c->offset, UINT64_MAX};
    g->commit = op;
    journal_tail_reset(&g->tail, op);
    g->before_ms = store_group_clock(j->config.store, group);
    set_clock(g, g->before_ms, c->header.wall_ms);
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
    dun_err e = read_snapshot(j, s, group, base->snapshot);
    if (e != DUN_E_MALFORMED) return e;
    journal_scan_damage(s, c->name, c->record_offset, c->why);
    if (j->config.left_out != NULL) journal_salvage_snapshot(&j->config, c, file);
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

static bool replay_commit(struct journal *j, uint32_t group, struct mp_reader *r,
                          const struct journal_scan *s)
{
    struct journal_group *g = &j->groups[group];
    uint64_t commit = mp_read_uint(r), clock_ms = mp_read_uint(r), wall_ms = mp_read_uint(r);
    if (!mp_at_end(r) || commit < g->commit || commit > g->tail.head) return false;
    struct journal_count count = begin_count(j, s, group);
    while (g->commit < commit) {
        struct store_result result;
        struct journal_entry e = journal_tail_at(&g->tail, ++g->commit);
        if (j->config.counts_only)
            journal_count_op(&count, e.time_ms, dun_blob_slice(e.op));
        else
            store_apply(j->config.store, group, e.time_ms, e.op, &result);
    }
    end_count(s->report, &count);
    uint64_t kept_bytes = j->config.name != NULL ? RECENT_BYTES : 0; /* a tool serves no peer */
    while (g->tail.bytes > kept_bytes && g->tail.first <= commit) {
        g->before_ms = journal_tail_at(&g->tail, g->tail.first).time_ms;
        journal_tail_drop_before(&g->tail, g->tail.first + 1);
    }
    set_clock(g, clock_ms, wall_ms);
    store_trim(j->config.store, group,
               g->clock_ms); /* or expired messages would evict valid ones */
    return true;
}

/* The state of the pass over the log. */
struct replay {
    struct journal *journal;
    struct journal_scan *scan;
    bool ended[DUN_GROUPS_MAX];   /* the group's further records cannot be used */
    bool suspect[DUN_GROUPS_MAX]; /* it may have lost a record in the present batch */
};

static void report_left_out(const struct journal *j, uint64_t time_ms, struct dun_slice bytes)
{
    struct store_op op;
    if (j->config.left_out != NULL && store_op_decode(bytes, &op) == DUN_OK)
        j->config.left_out(j->config.left_out_ctx, time_ms, 0, &op);
}

static void leave_out_tail(struct journal *j, const struct journal_group *g)
{
    for (uint64_t op = g->commit + 1; op <= g->tail.head; op++) {
        struct journal_entry e = journal_tail_at(&g->tail, op);
        report_left_out(j, e.time_ms, dun_blob_slice(e.op));
    }
}

/* @r: an OPS record, after its group. The tail is reported first, as it is older. */
static void leave_out_ops(struct journal *j, struct journal_group *g, struct mp_reader r)
{
    leave_out_tail(j, g);
    journal_tail_truncate(&g->tail, g->commit);
    for (uint64_t op = mp_read_uint(&r); mp_ok(&r) && !mp_at_end(&r); op++) {
        uint64_t time_ms = mp_read_uint(&r);
        struct dun_slice bytes = mp_read_bytes(&r, DUN_OP_MAX);
        if (op > g->commit) report_left_out(j, time_ms, bytes);
    }
}

/* Does the place @offset of @segment come after the group's last BASE? */
static bool follows_base(const struct journal_base *base, uint64_t segment, uint64_t offset)
{
    return base->segment != 0 &&
           (segment > base->segment || (segment == base->segment && offset > base->offset));
}

/* These operations come with a new STATE, and must not be applied without it. */
static bool tail_changes_state(const struct journal_group *g)
{
    for (uint64_t op = g->commit + 1; op <= g->tail.head; op++) {
        struct store_op decoded;
        dun_err e = store_op_decode(dun_blob_slice(journal_tail_at(&g->tail, op).op), &decoded);
        DUN_ASSERT(e == DUN_OK);
        if (decoded.type == STORE_OP_EPOCH || decoded.type == STORE_OP_SEAL) return true;
    }
    return false;
}

/* A lost append shows later, as a gap in the numbers. But a lost record may also have replaced the
 * uncommitted operations, or a seed as a whole. A STATE follows either in the same batch, so after
 * one lost record that STATE tells. A larger hole may have taken it too. */
static void pass_hole(struct replay *p, const struct journal_run *run)
{
    const struct journal_hole *hole = &run->hole;
    bool large = hole->size == JOURNAL_HOLE_RECORDS;
    for (uint32_t i = hole->first_group; i <= hole->last_group && i < p->journal->group_count;
         i++) {
        struct journal_group *g = &p->journal->groups[i];
        if (!follows_base(&p->scan->last.bases[i], run->segment, run->offset)) continue;
        if (!RULE(HOLE_MAKES_SUSPECTS)) continue;
        p->suspect[i] = true;
        p->ended[i] |= large && (!hole->same_id || journal_state_is_seed(dun_buf_view(&g->state)));
        if (!large && !tail_changes_state(g)) continue;
        leave_out_tail(p->journal, g);
        journal_tail_truncate(&g->tail, g->commit);
    }
}

/* false: the record is malformed, or does not follow from those before it. */
static bool replay_record(struct replay *p, uint64_t segment, uint64_t type, struct mp_reader *r)
{
    struct journal *j = p->journal;
    if (type == JOURNAL_END) memset(p->suspect, 0, sizeof p->suspect);
    if (type == JOURNAL_END || type == JOURNAL_BASE) return true;
    uint64_t group = mp_read_uint(r);
    if (!mp_ok(r) || group >= j->group_count) return false;
    const struct journal_base *base = &p->scan->last.bases[group];
    struct journal_group *g = &j->groups[group];
    struct mp_reader fields = *r;
    bool follows = false;
    if (base->segment == 0 || p->ended[group]) {
        if (type == JOURNAL_OPS) leave_out_ops(j, g, fields);
        return true;
    }
    if (!follows_base(base, segment, p->scan->cursor.record_offset)) return true;
    if (type == JOURNAL_OPS) follows = replay_ops(g, r);
    if (type == JOURNAL_OPS && !follows) leave_out_ops(j, g, fields);
    if (type == JOURNAL_STATE) follows = !p->suspect[group] && read_state(j, g, r);
    if (type == JOURNAL_COMMIT) follows = replay_commit(j, (uint32_t)group, r, p->scan);
    p->ended[group] = !follows;
    return follows;
}

static dun_err replay_run(struct replay *p, const struct journal_run *run)
{
    struct journal_scan *s = p->scan;
    struct journal_cursor *c = &s->cursor;
    uint64_t end = run->end;
    if (run->segment == s->last.segment && s->last.offset < end) end = s->last.offset;
    if (run->hole.size != JOURNAL_HOLE_NONE) pass_hole(p, run);
    journal_cursor_seek(c, journal_segment_file(run->segment), run->offset, run->chain);
    while (c->offset < end) {
        uint64_t type = 0;
        struct mp_reader r;
        dun_err e = journal_cursor_next(c, &type, &r);
        if (e == DUN_E_MORE) e = journal_cursor_fail(c, "the file is cut short");
        if (e != DUN_OK) return e;
        if (!replay_record(p, run->segment, type, &r))
            journal_scan_damage(s, c->name, c->record_offset, "malformed record");
    }
    if (run + 1 == s->runs + s->run_count || run[1].segment != run->segment)
        journal_add_segment(p->journal, (struct journal_segment){end, run->wall_ms});
    return DUN_OK;
}

dun_err journal_replay(struct journal *j, struct journal_scan *s)
{
    struct replay p = {.journal = j, .scan = s};
    bool log_cut = s->damaged;
    dun_err e = DUN_OK;
    if (j->config.counts_only) s->lengths = dun_calloc(JOURNAL_COUNTERS, sizeof *s->lengths);
    for (uint32_t i = 0; e == DUN_OK && i < j->group_count; i++)
        e = load_group(j, s, i, log_cut);
    uint64_t first = s->last.end.first_segment;
    j->first_segment = first > s->first_segment ? first : s->first_segment;
    for (uint32_t i = 0; e == DUN_OK && i < s->run_count; i++)
        if (s->runs[i].segment >= j->first_segment && s->runs[i].segment <= s->last.segment)
            e = replay_run(&p, &s->runs[i]);
    for (uint32_t i = 0; i < j->group_count; i++)
        leave_out_tail(j, &j->groups[i]);
    dun_free(s->lengths);
    s->lengths = NULL;
    if (e != DUN_E_MALFORMED) return e;
    journal_scan_damage(s, s->cursor.name, s->cursor.record_offset, s->cursor.why);
    return DUN_OK;
}
