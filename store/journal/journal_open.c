/* store/journal/journal_open.c: opens a data directory: judges the files, and decides how to go on from them.
 * Intact files are continued. Damaged ones are never written to: all groups get snapshots in a new
 * log, and the old files are set aside when that is complete. */
#include "store/journal/journal_replay.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/group.h"
#include "store/journal/journal_holes.h"
#include "store/journal/journal_rules.h"

#include <stdio.h>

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

static void discard_groups(struct journal *j, const struct journal_scan *s)
{
    for (uint32_t i = 0; i < j->group_count; i++) {
        struct journal_group *g = &j->groups[i];
        journal_discard(j, i);
        store_reset(j->config.store, i);
        journal_tail_reset(&g->tail, 0);
        g->commit = g->clock_ms = g->before_ms = g->state.len = 0;
    }
    j->chain = s->last.chain; /* so that an interrupted new log reads as a torn write */
}

static enum journal_verdict verdict_of(const struct journal_config *c, const struct journal_scan *s)
{
    if (c->discard) return JOURNAL_EMPTY;
    if (s->damaged) return JOURNAL_DAMAGED;
    if (s->last.end.batch == 0) return JOURNAL_EMPTY;
    if (RULE_IF(COPY_IS_SEED, c->copied)) return JOURNAL_SHORT;
    return RULE_IF(ID_NEEDS_WHOLE_FILES, !s->last.end.complete || c->restored) ? JOURNAL_SHORT
                                                                               : JOURNAL_COMPLETE;
}

static void go_on(struct journal *j, const struct journal_scan *s, struct journal_report *report)
{
    report->verdict = verdict_of(&j->config, s);
    report->restored = j->config.restored;
    if (!dun_id_is_none(s->last.end.cluster) && report->format < OLD_FORMAT_WITH_ID)
        report->format = OLD_FORMAT_WITH_ID;
    report->segments = j->segment_count;
    report->log_bytes = j->log_bytes;
    j->repairing = s->damaged;
    if (s->damaged) journal_set_aside(j, "damaged");
    if (j->config.discard) discard_groups(j, s);
    j->seed = report->verdict != JOURNAL_COMPLETE;
    if (!j->seed) j->id = s->last.end.id;
    if (!dun_id_is_none(s->last.end.cluster)) j->cluster = s->last.end.cluster;
    if (j->config.discard) j->cluster = (struct dun_id){0, 0};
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
        g->logged_messages = j->config.store->groups[i].messages;
        j->tail_bytes += g->tail.bytes;
        if (j->seed) journal_truncate(j, i, g->commit);
        report->snapshots += g->snapshot.number != 0;
        report->snapshot_bytes += g->snapshot.bytes;
        report->operations += g->commit;
        report->groups += g->commit != 0;
    }
    if (report->verdict == JOURNAL_COMPLETE || report->verdict == JOURNAL_SHORT)
        continue_log(j, s);
    else
        begin_new_log(j, s);
}

static dun_err check_owner(const struct journal_config *c, uint32_t group_count,
                           struct journal_report *report)
{
    const struct journal_end *end = &report->end;
    if (end->batch == 0) return DUN_OK;
    if (end->group_count != group_count) {
        report->why = "the files have another number of groups";
        return DUN_E_CONFLICT;
    }
    if (c->name != NULL && !c->restored && strcmp(c->name, end->name) != 0) {
        report->why = "the files belong to another peer";
        return DUN_E_CONFLICT;
    }
    return DUN_OK;
}

static struct journal_scan *begin_scan(uint32_t group_count, const struct journal_reader *reader,
                                       struct journal_report *report)
{
    struct journal_scan *s = dun_calloc(1, sizeof *s);
    *report = (struct journal_report){.why = ""};
    s->cursor.reader = reader;
    s->report = report;
    s->group_count = group_count;
    return s;
}

/* Returns @e, and reports in which file it occurred. */
static dun_err end_scan(struct journal_scan *s, dun_err e)
{
    if (e != DUN_OK) (void)snprintf(s->report->file, sizeof s->report->file, "%s", s->cursor.name);
    if (e == DUN_E_VERSION) s->report->format = s->cursor.header.format;
    journal_scan_deinit(s);
    dun_free(s);
    return e;
}

/* Reads the files into the journal and its store. The replay verifies every record that it passes, so
 * the scan may @skim. But then it cannot tell where damage begins, and we stop at the first sign. */
static dun_err read_files(struct journal *j, struct journal_scan *s, bool skim)
{
    s->cursor.skims = skim;
    dun_err e = journal_scan(s);
    s->cursor.skims = false;
    if (e == DUN_OK && s->damaged && skim) return DUN_OK;
    if (e == DUN_OK && s->damaged) e = journal_scan_past_holes(s);
    s->report->end = s->last.end;
    if (e == DUN_OK) e = check_owner(&j->config, j->group_count, s->report);
    if (e == DUN_OK && (s->damaged || s->last.end.batch != 0)) e = journal_replay(j, s);
    return e;
}

/* Errors: DUN_E_MORE the files must be read again without @skim, and the store is empty. */
static dun_err try_open(struct journal **out, const struct journal_config *c,
                        const struct journal_reader *reader, struct journal_report *report,
                        bool skim)
{
    struct journal *j = journal_create(c);
    struct journal_scan *s = begin_scan(j->group_count, reader, report);
    dun_err e = read_files(j, s, skim);
    if (e == DUN_OK && s->damaged && skim) {
        for (uint32_t i = 0; i < j->group_count; i++)
            store_reset(c->store, i);
        while (!dun_slist_empty(&c->store->discarded))
            store_group_free_discarded(c->store);
        e = DUN_E_MORE;
    }
    if (e == DUN_OK) {
        go_on(j, s, report);
        *out = j;
    } else {
        journal_destroy(j);
    }
    return end_scan(s, e);
}

/* With the downtime by our own wall clock, because no other peer has been heard yet. */
static uint64_t guess_clock(const struct journal *j, const struct journal_group *g)
{
    uint64_t wall_ms = g->clock_ms + (uint64_t)g->lag_ms;
    bool was_down =
        g->lag_ms != JOURNAL_LAG_UNKNOWN && g->clock_ms != 0 && j->config.wall_ms > wall_ms;
    return g->clock_ms + (was_down ? j->config.wall_ms - wall_ms : 0);
}

/* Reads the files once more if a setting is lower, because only now are the groups' clocks known. */
static struct shrink_loss find_loss(const struct journal *j, const struct journal_reader *reader)
{
    struct journal_config c = {.id = j->id, .counts_only = true};
    c.census = shrink_census_begin(j->config.store, dun_buf_view(j->config.earlier_settings));
    if (c.census == NULL) return (struct shrink_loss){0};
    for (uint32_t i = 0; i < j->group_count; i++)
        shrink_census_set_clock(c.census, i, guess_clock(j, &j->groups[i]));
    struct store_config empty = {.group_count = j->group_count,
                                 .namespaces = &(struct store_namespace){.history_size = 0},
                                 .namespace_count = 1,
                                 .max_memory = UINT64_MAX / 2};
    struct journal *counter = NULL;
    struct journal_report report;
    dun_err e = store_create(&c.store, &empty);
    DUN_ASSERT(e == DUN_OK);
    /* If the disk fails now, the messages up to there stand for all. */
    (void)try_open(&counter, &c, reader, &report, true);
    journal_destroy(counter);
    store_destroy(c.store);
    return shrink_census_end(c.census, report.snapshot_bytes);
}

dun_err journal_open(struct journal **out, const struct journal_config *c,
                     const struct journal_reader *reader, struct journal_report *report)
{
    DUN_ASSERT(c->name == NULL || strlen(c->name) <= DUN_NAME_MAX);
    /* A second attempt would report operations to left_out() twice. */
    dun_err e = try_open(out, c, reader, report, c->left_out == NULL);
    if (e == DUN_E_MORE) e = try_open(out, c, reader, report, false);
    if (e != DUN_OK || c->earlier_settings == NULL || report->verdict == JOURNAL_EMPTY ||
        report->verdict == JOURNAL_DAMAGED)
        return e;
    report->loss = find_loss(*out, reader);
    /* A backup has no settings, and holds what a restore discards. */
    if (report->loss.unsure && c->restored) report->loss = (struct shrink_loss){};
    if (report->loss.before != 0) (*out)->aside_reason = JOURNAL_ASIDE_SETTINGS;
    return DUN_OK;
}

dun_err journal_peek(const struct journal_config *c, uint32_t group_count,
                     const struct journal_reader *reader, struct journal_report *report)
{
    struct journal_scan *s = begin_scan(group_count, reader, report);
    dun_err e = journal_scan_end(s);
    report->end = s->last.end;
    return end_scan(s, e == DUN_OK ? check_owner(c, group_count, report) : e);
}
