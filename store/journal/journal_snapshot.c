/* store/journal/journal_snapshot.c: writes snapshots, a step in each batch, and decides which are needed.
 * A stale group needs one before the log can follow it again. The others get one when the log is
 * larger than the store, or old, or the disk is nearly full, so that its segments can go. Meanwhile
 * the log follows them as usual, so an unfinished snapshot can be dropped at any time.
 * These have a lane of their own, so that no publish waits for their syncs. Only when the log outgrows
 * them, or the disk has no room for that, they take the log's lane, which slows the log down.
 * (1) A step is several times the bytes of the operations meanwhile, so snapshots outrun the log.
 * (2) A snapshot is synced and has its name before the log refers to it. */
#include "store/journal/journal_internal.h"

#include "base/assert.h"
#include "store/group.h"
#include "store/journal/journal_rules.h"

enum {
    STEP_FACTOR = 4,
    BEHIND_SEGMENTS = 2,
    SYNC_BYTES =
        4 << 20, /* so that the last sync of a large snapshot keeps no disk busy for long */
    GAIN_BYTES_MIN = 256 << 10, /* a compaction for lack of room must free so much */
    BLOCK_BYTES = 4096,
    FILE_COST = 16 << 10, /* counted in a step for the syncs of each snapshot */
};

static struct journal_file temporary_file(const struct journal_writer *w)
{
    struct journal_file file = journal_snapshot_file(w->group, w->made.number);
    file.temporary = true;
    return file;
}

static uint64_t retained(const struct journal *j, uint32_t group)
{
    return j->config.store->groups[group].messages;
}

static void add_io(struct journal_writer *w, enum journal_io_type type)
{
    journal_add_to_lane(w->journal, w->lane,
                        (struct journal_io){.type = type, .file = temporary_file(w)});
}

static void append(struct journal_writer *w, struct dun_buf *b)
{
    struct journal_io io = {
        JOURNAL_IO_WRITE, temporary_file(w), w->made.bytes, dun_blob_take(b), NULL, 0};
    w->made.bytes += io.bytes->len;
    journal_add_to_lane(w->journal, w->lane, io);
}

/* Writes nothing, as the writer's lane may be busy. */
static void begin(struct journal_writer *w, uint32_t group, uint64_t wall_ms)
{
    struct journal *j = w->journal;
    uint64_t commit = j->groups[group].commit;
    *w = (struct journal_writer){.phase = JOURNAL_WRITER_WRITES,
                                 .journal = j,
                                 .lane = w->lane,
                                 .group = group,
                                 .next_op = commit + 1,
                                 .begun_wall_ms = wall_ms};
    w->made.number = ++j->last_snapshot;
    w->made.messages = retained(j, group);
    w->stream = store_stream_out_create(j->config.store, group, commit);
    store_stream_out_for_disk(w->stream);
}

static void create_file(struct journal_writer *w)
{
    const struct journal *j = w->journal;
    struct journal_header h = {JOURNAL_FORMAT, JOURNAL_SNAPSHOT, j->id,
                               w->made.number, w->begun_wall_ms, 0};
    struct dun_buf b = {0};
    add_io(w, JOURNAL_IO_CREATE);
    dun_blob_begin(&b, JOURNAL_HEADER_SIZE);
    w->made.checksum = journal_header_write(&b, &h);
    append(w, &b);
}

static bool next_op(void *ctx, uint64_t *time_ms, struct dun_slice *op)
{
    struct journal_writer *w = ctx;
    const struct journal_group *g = &w->journal->groups[w->group];
    if (w->next_op > g->commit) return false;
    struct journal_entry e = journal_tail_at(&g->tail, w->next_op++);
    *time_ms = e.time_ms;
    *op = journal_persistable(e.op, &w->blank);
    w->made.messages = UINT64_MAX; /* the count says nothing about these */
    return true;
}

/* The state makes the file a seed by itself, in case the log is damaged. */
static void finish(struct journal_writer *w)
{
    struct journal *j = w->journal;
    const struct journal_group *g = &j->groups[w->group];
    struct dun_buf b = {0};
    dun_blob_begin(&b, g->state.len + JOURNAL_HEADER_SIZE);
    size_t start = journal_record_begin(&b, JOURNAL_STATE);
    mp_write_uint(&b, w->group);
    mp_write_bytes(&b, dun_buf_view(&g->state));
    journal_cluster_write(&b, j->cluster);
    journal_record_end(&b, start, JOURNAL_FORMAT, &w->made.checksum);
    append(w, &b);
    if (RULE(SYNC_BEFORE_RENAME)) add_io(w, JOURNAL_IO_SYNC);
    if (!j->repairing) add_io(w, JOURNAL_IO_RENAME);
    store_stream_out_destroy(w->stream);
    dun_buf_deinit(&w->blank);
    w->stream = NULL;
    w->made.op = w->next_op - 1;
    w->phase = JOURNAL_WRITER_ENDED;
}

/* Makes the log refer to the snapshot. */
static void adopt(struct journal_writer *w)
{
    w->phase = JOURNAL_WRITER_IDLE;
    journal_rebase(w->journal, w->group, w->made);
    w->journal->snapshots++;
}

/* Writes one chunk, and returns what that counts in a step. */
static uint64_t write_chunk(struct journal_writer *w)
{
    if (w->made.bytes == 0) create_file(w);
    struct dun_blob *chunk =
        store_stream_out_next(w->stream, &(struct store_stream_log){next_op, w});
    uint64_t cost = chunk->len;
    struct dun_buf b = {0};
    dun_blob_begin(&b, chunk->len + JOURNAL_HEADER_SIZE);
    size_t start = journal_record_begin(&b, JOURNAL_CHUNK);
    mp_write_bytes(&b, dun_blob_slice(chunk));
    journal_record_end(&b, start, JOURNAL_FORMAT, &w->made.checksum);
    dun_blob_unref(chunk);
    append(w, &b);
    if (store_stream_out_ended(w->stream)) {
        finish(w);
        return cost + FILE_COST;
    }
    if (w->made.bytes - w->synced_bytes >= SYNC_BYTES) {
        add_io(w, JOURNAL_IO_SYNC);
        w->synced_bytes = w->made.bytes;
    }
    journal_trim(w->journal, w->group);
    return cost;
}

static bool begin_urgent(struct journal *j, uint64_t wall_ms)
{
    for (uint32_t i = 0; i < j->group_count && j->stale_count != 0; i++) {
        if (!j->groups[i].stale) continue;
        if (j->groups[i].commit != 0) {
            begin(&j->urgent, i, wall_ms);
            return true;
        }
        journal_rebase(j, i, (struct journal_snapshot){0});
    }
    return false;
}

static bool is_old(const struct journal *j, uint32_t segment, uint64_t wall_ms)
{
    uint64_t begun_ms = j->segments[segment].wall_ms; /* the clock may have been set back */
    return (wall_ms > begun_ms ? wall_ms - begun_ms : begun_ms - wall_ms) >= j->config.keep_ms;
}

/* Is the log longer than it should be, by more than @segments? */
static bool is_long(const struct journal *j, uint64_t segments)
{
    uint64_t live = j->config.store->total.bytes + j->tail_bytes;
    uint64_t least = 2 * j->config.segment_bytes;
    return j->segment_count > 1 &&
           j->log_bytes > (live > least ? live : least) + segments * j->config.segment_bytes;
}

void journal_set_free(struct journal *j, uint64_t bytes)
{
    j->free_bytes = bytes;
}

void journal_compact_soon(struct journal *j)
{
    j->compaction_wanted = true;
}

bool journal_will_shrink(const struct journal *j)
{
    const struct store *store = j->config.store;
    uint64_t live = store->total.bytes + j->tail_bytes, used = j->log_bytes;
    uint64_t growth = (uint64_t)j->group_count * BLOCK_BYTES, overlap = 0;
    if (j->free_bytes >= live + j->log_bytes + growth + GAIN_BYTES_MIN) return false;
    if (j->has_shrunk && j->log_bytes < GAIN_BYTES_MIN) return false;
    /* The log goes only at the end, but each old snapshot as soon as its group has a new one. */
    for (uint32_t i = 0; i < j->group_count; i++) {
        uint64_t old = j->groups[i].snapshot.bytes, next = store_group_use(&store->groups[i]).bytes;
        uint64_t both = old < next ? old : next;
        used += old;
        growth += next - both;
        if (both > overlap) overlap = both;
    }
    return used > live + live / 4 + GAIN_BYTES_MIN && j->free_bytes > growth + overlap;
}

static bool may_compact(const struct journal *j)
{
    return !j->starting && !j->stopping && !journal_is_sparing(j);
}

static bool must_slow_log(const struct journal *j)
{
    return is_long(j, BEHIND_SEGMENTS) || j->free_bytes < BEHIND_SEGMENTS * j->config.segment_bytes;
}

/* Returns true if a snapshot has begun. */
static bool begin_compacting(struct journal *j, uint64_t wall_ms)
{
    if (j->compact_below <= j->first_segment) {
        bool shrinks = journal_will_shrink(j), all = shrinks || j->compaction_wanted;
        j->compaction_wanted = false;
        if (!all && !is_long(j, 0) && !is_old(j, 0, wall_ms)) return false;
        j->has_shrunk |= shrinks;
        /* A new BASE must go to a later segment than those that are to be removed. */
        j->compact_below =
            is_long(j, 0) && !all ? j->first_segment + 1 : journal_last_segment(j) + 1;
        if (j->compact_below > journal_last_segment(j)) j->roll = j->log_due = true;
    }
    for (uint32_t i = 0; i < j->group_count; i++) {
        const struct journal_group *g = &j->groups[i];
        if (g->stale || g->base_due || g->base_segment >= j->compact_below) continue;
        bool same = g->snapshot.op == g->commit &&
                    (g->commit == 0 || g->snapshot.messages == retained(j, i));
        if (!same) {
            j->compacting.lane = must_slow_log(j) ? JOURNAL_LANE_LOG : JOURNAL_LANE_COMPACTION;
            begin(&j->compacting, i, wall_ms);
            j->logged_since_step = 0;
            return true;
        }
        journal_rebase(j, i, g->snapshot);
    }
    j->log_due = true; /* the batch gives up the segments */
    return false;
}

/* Is the snapshot of `compacting` synced, with its name? */
static bool has_compacted(const struct journal *j)
{
    return j->compacting.phase == JOURNAL_WRITER_ENDED &&
           !j->lanes[JOURNAL_LANE_COMPACTION].in_flight;
}

bool journal_compacts_in(const struct journal *j, enum journal_lane lane)
{
    return j->compacting.phase == JOURNAL_WRITER_WRITES && j->compacting.lane == lane;
}

bool journal_snapshots_due(const struct journal *j, uint64_t wall_ms)
{
    if (j->stale_count != 0 || has_compacted(j) || journal_compacts_in(j, JOURNAL_LANE_LOG))
        return true;
    return may_compact(j) && j->compacting.phase == JOURNAL_WRITER_IDLE &&
           (j->compact_below > j->first_segment || is_long(j, 0) || is_old(j, 0, wall_ms) ||
            j->compaction_wanted || journal_will_shrink(j));
}

/* In the log's lane, the rest of the batch syncs a snapshot's name before it refers to it. */
static uint64_t write_in_log_lane(struct journal_writer *w)
{
    uint64_t cost = write_chunk(w);
    if (w->phase == JOURNAL_WRITER_ENDED) adopt(w);
    return cost;
}

void journal_snapshots_write(struct journal *j, uint64_t wall_ms)
{
    struct journal_writer *w = &j->urgent;
    uint64_t step = j->config.step_bytes + STEP_FACTOR * j->backlog_bytes, spent = 0;
    /* A stale group has no backlog, but its stream carries its operations. */
    uint64_t more =
        w->phase != JOURNAL_WRITER_IDLE ? STEP_FACTOR * j->groups[w->group].tail.bytes : 0;
    while (spent < step + more && (w->phase != JOURNAL_WRITER_IDLE || begin_urgent(j, wall_ms)))
        spent += write_in_log_lane(w);
    w = &j->compacting;
    if (has_compacted(j)) adopt(w);
    spent = 0;
    while (spent < step && may_compact(j) &&
           (w->phase != JOURNAL_WRITER_IDLE || begin_compacting(j, wall_ms)) &&
           w->lane == JOURNAL_LANE_LOG)
        spent += write_in_log_lane(w);
}

void journal_compaction_write(struct journal *j)
{
    struct journal_writer *w = &j->compacting;
    uint64_t step = j->config.step_bytes + STEP_FACTOR * j->logged_since_step;
    j->logged_since_step = 0;
    for (uint64_t spent = 0; spent < step && w->phase == JOURNAL_WRITER_WRITES;)
        spent += write_chunk(w);
    if (w->phase == JOURNAL_WRITER_ENDED) add_io(w, JOURNAL_IO_SYNC_DIRECTORY);
}
