/* store/journal/journal_batch.c: turns what has changed into a batch of file operations; see journal.h.
 * The order in the log's lane: snapshots; setting files aside; the log and its sync; the head and its
 * sync. Only then may the files go that an older head needs. */
#include "store/journal/journal_internal.h"

#include "base/assert.h"
#include "store/journal/journal_rules.h"
#include "store/state/store_state.h"

enum {
    EXPIRY_MS = 1000, /* expired messages alone cause a batch after so long */
    OPS_RECORD_BYTES = 256 << 10,
    GROUP_BYTES = 48,          /* of a group's records, usually */
    ZEROED_BATCHES_MIN = 16,   /* zeros are worth their cost if so many batches fit into them */
    ZEROS_FREE_MIN = 64 << 20, /* a disk with less room gets none */
};

static const struct journal_file head_file = {.kind = JOURNAL_HEAD};

static void write_ops(struct journal *j, uint32_t group, struct dun_buf *b)
{
    struct journal_group *g = &j->groups[group];
    struct dun_buf blank = {0};
    do {
        size_t start = journal_record_begin(b, JOURNAL_OPS);
        mp_write_uint(b, group);
        mp_write_uint(b, g->logged_head + 1);
        while (g->logged_head < g->tail.head && b->len - start < OPS_RECORD_BYTES) {
            struct journal_entry e = journal_tail_at(&g->tail, ++g->logged_head);
            mp_write_uint(b, e.time_ms);
            mp_write_bytes(b, journal_persistable(e.op, &blank));
        }
        journal_record_end(b, start, JOURNAL_FORMAT, &j->chain);
    } while (g->logged_head < g->tail.head);
    dun_buf_deinit(&blank);
}

static void write_numbers(struct journal *j, struct dun_buf *b, enum journal_record type,
                          const uint64_t numbers[4])
{
    size_t start = journal_record_begin(b, type);
    for (size_t i = 0; i < 4; i++)
        mp_write_uint(b, numbers[i]);
    journal_record_end(b, start, JOURNAL_FORMAT, &j->chain);
}

static void write_commit(struct journal *j, uint32_t group, struct dun_buf *b)
{
    struct journal_group *g = &j->groups[group];
    uint64_t messages = j->config.store->groups[group].messages;
    /* A later clock keeps expired messages from returning. */
    bool has_aged = (j->stopping || messages != g->logged_messages) && g->logged_clock_ms != 0 &&
                    g->clock_ms > g->logged_clock_ms;
    if (!g->base_due && g->logged_commit == g->commit && !has_aged && !journal_lag_has_moved(g))
        return;
    uint64_t wall_ms = g->lag_ms == JOURNAL_LAG_UNKNOWN ? 0 : g->clock_ms + (uint64_t)g->lag_ms;
    write_numbers(j, b, JOURNAL_COMMIT, (uint64_t[]){group, g->commit, g->clock_ms, wall_ms});
    g->logged_lag_ms = g->lag_ms;
    g->logged_commit = g->commit;
    g->logged_clock_ms = g->clock_ms;
    g->logged_messages = messages;
}

static void write_group(struct journal *j, uint32_t group, struct dun_buf *b)
{
    struct journal_group *g = &j->groups[group];
    const struct journal_snapshot *s = &g->snapshot;
    if (g->base_due) {
        write_numbers(j, b, JOURNAL_BASE, (uint64_t[]){group, s->number, s->op, s->checksum});
        g->base_segment = journal_last_segment(j);
    }
    if (!RULE(COMMIT_FOLLOWS_LOG)) write_commit(j, group, b);
    if (g->cut_due || g->logged_head < g->tail.head) write_ops(j, group, b);
    if (g->state_due) {
        size_t start = journal_record_begin(b, JOURNAL_STATE);
        mp_write_uint(b, group);
        mp_write_bytes(b, dun_buf_view(&g->state));
        journal_cluster_write(b, j->cluster);
        journal_record_end(b, start, JOURNAL_FORMAT, &j->chain);
    }
    write_commit(j, group, b);
    g->base_due = g->cut_due = g->state_due = false;
    g->changed_in_flight = g->changed;
    g->changed = false;
    g->head_in_flight = g->logged_head;
    j->backlog_bytes -= g->backlog_bytes;
    g->backlog_bytes = 0;
    if (g->tail.first <= g->commit) journal_trim(j, group);
}

/* Does the next write of the log also concern the groups that nothing has touched? */
static bool concerns_all(const struct journal *j)
{
    return j->starting || j->stopping || j->logged_expired != j->config.store->expired ||
           !dun_id_equal(j->logged_cluster, j->cluster);
}

static void select_groups(const struct journal *j, bool all, uint64_t groups[DUN_GROUPS_MAX / 64])
{
    memcpy(groups, j->touched, sizeof j->touched);
    for (uint32_t i = 0; all && i < j->group_count; i++)
        groups[i / 64] |= (uint64_t)1 << i % 64;
}

static void write_groups(struct journal *j, struct dun_buf *b)
{
    select_groups(j, concerns_all(j), j->visited);
    memset(j->touched, 0, sizeof j->touched);
    for (uint32_t word = 0; word < DUN_COUNT(j->visited); word++) {
        for (uint64_t bits = j->visited[word]; bits != 0; bits &= bits - 1) {
            uint32_t i = word * 64 + (uint32_t)__builtin_ctzll(bits);
            if (!j->groups[i].stale) write_group(j, i, b);
        }
    }
}

static void cut_zeros(struct journal *j)
{
    uint64_t end = j->segment_count == 0 ? UINT64_MAX : j->segments[j->segment_count - 1].bytes;
    if (j->zeroed_to > end)
        journal_add_io(j, JOURNAL_IO_TRUNCATE, journal_segment_file(journal_last_segment(j)), end,
                       NULL);
    j->zeroed_to = 0;
}

static void begin_segment(struct journal *j, struct dun_buf *b, uint64_t wall_ms)
{
    cut_zeros(j);
    journal_add_segment(j, (struct journal_segment){0, wall_ms});
    uint64_t number = journal_last_segment(j);
    struct journal_header h = {JOURNAL_FORMAT, JOURNAL_SEGMENT, j->id, number, wall_ms, j->chain};
    j->chain = journal_header_write(b, &h);
    journal_add_io(j, JOURNAL_IO_CREATE, journal_segment_file(number), 0, NULL);
    j->roll = false;
}

static void drop_segments(struct journal *j)
{
    uint64_t needed = journal_last_segment(j);
    for (uint32_t i = 0; i < j->group_count && needed > j->first_segment; i++)
        if (j->groups[i].base_segment < needed) needed = j->groups[i].base_segment;
    for (; j->first_segment < needed; j->first_segment++) {
        journal_add_garbage(j, journal_segment_file(j->first_segment));
        j->log_bytes -= j->segments[0].bytes;
        memmove(j->segments, j->segments + 1, --j->segment_count * sizeof *j->segments);
    }
}

static bool changes_names(const struct journal_batch *b)
{
    for (uint32_t i = 0; i < b->count; i++)
        if (b->at[i].type == JOURNAL_IO_RENAME ||
            (b->at[i].type == JOURNAL_IO_CREATE && !b->at[i].file.temporary))
            return true;
    return false;
}

/* Returns journal_io.zeros_to for a write that ends at @end. A first batch
 * is recognised by its length (journal_scan.c), and a stop leaves nothing but records. */
static uint64_t end_of_block(const struct journal *j, uint64_t end)
{
    if (j->starting || j->stopping) return 0;
    uint64_t block = j->config.block_bytes;
    return (end + block - 1) / block * block;
}

/* A sync after an append has to write the file's new size too, and with most file systems their
 * journal. So small batches overwrite zeros. The log ends at @end, after a batch of @bytes. */
static uint64_t end_of_zeros(const struct journal *j, uint64_t end, uint64_t bytes)
{
    uint64_t to = end + j->config.step_bytes;
    if (to > j->config.segment_bytes) to = j->config.segment_bytes;
    bool writes_ahead = j->config.always && end > j->zeroed_to && end < to &&
                        bytes <= j->config.step_bytes / ZEROED_BATCHES_MIN &&
                        j->free_bytes >= ZEROS_FREE_MIN;
    return end_of_block(j, writes_ahead ? to : end);
}

static void add_write(struct journal *j, struct journal_file file, uint64_t offset,
                      struct dun_blob *bytes, uint64_t zeros_to)
{
    struct journal_io io = {JOURNAL_IO_WRITE, file, offset, bytes, NULL, zeros_to};
    journal_add_to_lane(j, JOURNAL_LANE_LOG, io);
}

static void write_log(struct journal *j, uint64_t wall_ms)
{
    struct dun_buf b = {0};
    dun_blob_begin(&b, j->backlog_bytes + (size_t)j->group_count * GROUP_BYTES);
    if (j->roll) begin_segment(j, &b, wall_ms);
    if (j->starting || changes_names(&j->lanes[JOURNAL_LANE_LOG].batch))
        journal_add_io(j, JOURNAL_IO_SYNC_DIRECTORY, head_file, 0, NULL);
    write_groups(j, &b);
    drop_segments(j);
    j->complete_in_flight = journal_will_be_complete(j) || (j->complete && !RULE(CLEAN_MARK_GOES));
    struct journal_end end = {++j->last_batch,  j->id,          j->complete_in_flight,
                              j->first_segment, j->group_count, "",
                              j->cluster};
    j->logged_cluster = j->cluster;
    memcpy(end.name, j->config.name, strlen(j->config.name));
    size_t start = journal_record_begin(&b, JOURNAL_END);
    journal_end_write(&b, &end);
    journal_record_end(&b, start, JOURNAL_FORMAT, &j->chain);

    struct journal_segment *s = &j->segments[j->segment_count - 1];
    struct journal_file file = journal_segment_file(journal_last_segment(j));
    struct dun_blob *bytes = dun_blob_take(&b);
    uint64_t zeros_to = end_of_zeros(j, s->bytes + bytes->len, bytes->len);
    add_write(j, file, s->bytes, bytes, zeros_to);
    s->bytes += bytes->len;
    if (zeros_to > j->zeroed_to) j->zeroed_to = zeros_to;
    if (j->stopping) cut_zeros(j);
    journal_add_io(j, JOURNAL_IO_SYNC, file, 0, NULL);
    j->logged_since_step += bytes->len;
    j->log_bytes += bytes->len;
    j->roll = s->bytes >= j->config.segment_bytes;
}

static void write_slot(const struct journal *j, struct dun_buf *b, uint64_t wall_ms)
{
    struct journal_header h = {JOURNAL_FORMAT, JOURNAL_HEAD, j->id, j->last_batch, wall_ms, 0};
    uint64_t chain = journal_header_write(b, &h);
    size_t start = journal_record_begin(b, JOURNAL_PROMISE);
    mp_write_uint(b, j->first_segment);
    mp_write_uint(b, journal_last_segment(j));
    mp_write_uint(b, j->segments[j->segment_count - 1].bytes);
    mp_write_uint(b, j->chain);
    journal_record_end(b, start, JOURNAL_FORMAT, &chain);
}

static void write_head(struct journal *j, uint64_t wall_ms)
{
    struct dun_buf b = {0};
    dun_blob_begin(&b, 2 * (size_t)JOURNAL_HEADER_SIZE);
    if (j->has_head) {
        write_slot(j, &b, wall_ms);
        uint64_t offset = (uint64_t)j->next_slot * JOURNAL_SLOT_SIZE;
        struct dun_blob *slot = dun_blob_take(&b);
        add_write(j, head_file, offset, slot, end_of_block(j, offset + slot->len));
        journal_add_io(j, JOURNAL_IO_SYNC, head_file, 0, NULL);
        j->next_slot ^= 1;
        return;
    }
    struct journal_file file = {.kind = JOURNAL_HEAD, .temporary = true};
    for (size_t slot = 1; slot <= 2; slot++) {
        write_slot(j, &b, wall_ms);
        while (b.len < sizeof(struct dun_blob) + slot * JOURNAL_SLOT_SIZE)
            dun_buf_byte(&b, 0);
    }
    journal_add_io(j, JOURNAL_IO_CREATE, file, 0, NULL);
    journal_add_io(j, JOURNAL_IO_WRITE, file, 0, dun_blob_take(&b));
    journal_add_io(j, JOURNAL_IO_SYNC, file, 0, NULL);
    journal_add_io(j, JOURNAL_IO_RENAME, file, 0, NULL);
    journal_add_io(j, JOURNAL_IO_SYNC_DIRECTORY, head_file, 0, NULL);
    j->has_head = true;
}

static void set_files_aside(struct journal *j)
{
    struct journal_io io = {
        .type = JOURNAL_IO_SET_ASIDE, .file = head_file, .reason = j->aside_reason};
    journal_add_to_lane(j, JOURNAL_LANE_LOG, io);
    j->aside_reason = NULL;
    /* The last segment and the head must not be written to again. */
    j->zeroed_to = 0;
    j->roll = true;
    j->has_head = false;
}

static void name_repaired_snapshots(struct journal *j)
{
    for (uint32_t i = 0; i < j->group_count; i++) {
        struct journal_file file = journal_snapshot_file(i, j->groups[i].snapshot.number);
        file.temporary = true;
        if (file.number != 0) journal_add_io(j, JOURNAL_IO_RENAME, file, 0, NULL);
    }
    j->repairing = false;
}

bool journal_starting(const struct journal *j)
{
    return j->starting;
}

static bool log_is_due(const struct journal *j, uint64_t now_ms)
{
    uint64_t since_ms = now_ms - j->logged_ms;
    /* A new log replaces a damaged one only when it has all groups. */
    if (j->starting || j->stopping) return j->stale_count == 0;
    if (since_ms >= EXPIRY_MS && j->logged_expired != j->config.store->expired) return true;
    if (!j->config.always) {
        bool much = j->backlog_bytes >= 4 * j->config.step_bytes;
        return much || ((j->log_due || j->commit_due) && since_ms >= JOURNAL_BACKGROUND_MS);
    }
    return j->log_due || (j->commit_due && since_ms >= JOURNAL_COMMIT_MS);
}

static bool log_lane_is_due(const struct journal *j, uint64_t now_ms, uint64_t wall_ms)
{
    return !j->lanes[JOURNAL_LANE_LOG].in_flight &&
           (log_is_due(j, now_ms) || journal_snapshots_due(j, wall_ms));
}

static bool compaction_lane_is_due(const struct journal *j)
{
    return !j->lanes[JOURNAL_LANE_COMPACTION].in_flight && !j->starting && !j->stopping &&
           (j->removable.count != 0 || journal_compacts_in(j, JOURNAL_LANE_COMPACTION));
}

bool journal_due(const struct journal *j, uint64_t now_ms, uint64_t wall_ms)
{
    return !j->stopped && (log_lane_is_due(j, now_ms, wall_ms) || compaction_lane_is_due(j));
}

void journal_next_groups(const struct journal *j, uint64_t wall_ms,
                         uint64_t groups[DUN_GROUPS_MAX / 64])
{
    bool has_snapshots = journal_snapshots_due(j, wall_ms) || compaction_lane_is_due(j);
    select_groups(j, has_snapshots || concerns_all(j), groups);
}

static bool any_base_due(const struct journal *j)
{
    for (uint32_t i = 0; i < j->group_count; i++)
        if (j->groups[i].base_due) return true;
    return false;
}

static void remove_files(struct journal *j, enum journal_lane lane, struct journal_files *files)
{
    for (uint32_t i = 0; i < files->count; i++)
        journal_add_to_lane(j, lane,
                            (struct journal_io){.type = JOURNAL_IO_REMOVE, .file = files->at[i]});
    files->count = 0;
}

static void move_files(struct journal_files *to, struct journal_files *from)
{
    for (uint32_t i = 0; i < from->count; i++)
        journal_files_add(to, from->at[i]);
    from->count = 0;
}

static void fill_log_lane(struct journal *j, uint64_t now_ms, uint64_t wall_ms)
{
    if (journal_snapshots_due(j, wall_ms)) journal_snapshots_write(j, wall_ms);
    /* While the peer runs, a BASE is written at once, before its group can change again. */
    bool running = !j->starting && !j->stopping,
         empty = j->lanes[JOURNAL_LANE_LOG].batch.count == 0;
    j->log_in_flight = log_is_due(j, now_ms) || (running && (empty || any_base_due(j)));
    j->taken_ms = now_ms;
    if (!j->log_in_flight) return;
    if (j->spare == JOURNAL_SPARE_DUE) {
        if (j->aside_reason == NULL) j->aside_reason = JOURNAL_ASIDE_SETTINGS;
        j->spare = JOURNAL_SPARE_IN_FLIGHT;
    }
    if (j->aside_reason != NULL) set_files_aside(j);
    if (j->repairing) name_repaired_snapshots(j);
    write_log(j, wall_ms);
    write_head(j, wall_ms);
    move_files(&j->garbage_in_flight, &j->garbage);
    /* Removing a large file takes long. But at a start or a stop, the other lane gets no batch. */
    if (!running && !j->lanes[JOURNAL_LANE_COMPACTION].in_flight) {
        remove_files(j, JOURNAL_LANE_LOG, &j->removable);
        remove_files(j, JOURNAL_LANE_LOG, &j->garbage_in_flight);
    }
    if (j->spare == JOURNAL_SPARE_FLUSH) j->spare = JOURNAL_SPARE_DUE;
    j->log_due = j->spare == JOURNAL_SPARE_DUE;
    j->commit_due = false;
    j->logged_ms = now_ms;
    j->logged_expired = j->config.store->expired;
    j->stopped = j->stopping;
}

const struct journal_batch *journal_take(struct journal *j, uint64_t now_ms, uint64_t wall_ms)
{
    DUN_ASSERT(!j->stopped);
    bool compacts = compaction_lane_is_due(j) && !log_lane_is_due(j, now_ms, wall_ms);
    struct journal_lane_state *lane =
        &j->lanes[compacts ? JOURNAL_LANE_COMPACTION : JOURNAL_LANE_LOG];
    DUN_ASSERT(!lane->in_flight);
    if (compacts) {
        remove_files(j, JOURNAL_LANE_COMPACTION, &j->removable);
        if (journal_compacts_in(j, JOURNAL_LANE_COMPACTION)) journal_compaction_write(j);
    } else {
        fill_log_lane(j, now_ms, wall_ms);
    }
    lane->in_flight = true;
    return &lane->batch;
}

static void begin_rewrite(struct journal *j)
{
    journal_writer_abort(&j->urgent);
    journal_writer_abort(&j->compacting);
    for (; j->segment_count != 0; j->segment_count--)
        journal_add_garbage(j, journal_segment_file(j->first_segment++));
    for (uint32_t i = 0; i < j->group_count; i++)
        journal_set_stale(j, i, true);
    j->log_bytes = 0;
    j->starting = j->roll = true;
    j->rewrite_due = j->repairing = j->stopped = j->has_head = false;
}

void journal_files_lost(struct journal *j)
{
    if (!RULE(LOST_FILES_ARE_REWRITTEN)) return;
    j->rewrite_due = true;
    if (!j->lanes[JOURNAL_LANE_LOG].in_flight) begin_rewrite(j);
}

static void note_logged(struct journal *j, uint64_t now_ms, uint64_t woken[DUN_GROUPS_MAX / 64])
{
    bool unbound = j->complete && !j->complete_in_flight;
    for (uint32_t i = 0; i < j->group_count; i++) {
        if (!unbound && (j->visited[i / 64] >> i % 64 & 1) == 0) continue;
        struct journal_group *g = &j->groups[i];
        bool holds_more = j->config.always && g->durable_head != g->head_in_flight;
        if (unbound || g->changed_in_flight || holds_more) woken[i / 64] |= (uint64_t)1 << i % 64;
        g->changed_in_flight = false;
        g->durable_head = g->head_in_flight;
    }
    uint64_t took_ms = j->starting ? 0 : now_ms - j->taken_ms;
    j->batch_ms -= (j->batch_ms + 3) / 4;
    if (took_ms > j->batch_ms) j->batch_ms = took_ms;
    j->complete = j->complete_in_flight;
    move_files(&j->removable, &j->garbage_in_flight);
    if (j->spare == JOURNAL_SPARE_IN_FLIGHT) j->spare = JOURNAL_SPARE_NONE;
    j->starting = false;
    j->batches++;
}

void journal_done(struct journal *j, enum journal_lane lane, uint64_t now_ms,
                  uint64_t woken[DUN_GROUPS_MAX / 64])
{
    struct journal_lane_state *l = &j->lanes[lane];
    DUN_ASSERT(l->in_flight);
    for (uint32_t i = 0; i < l->batch.count; i++)
        dun_blob_unref(l->batch.at[i].bytes);
    l->batch.count = 0;
    l->in_flight = false;
    memset(woken, 0, DUN_GROUPS_MAX / 8);
    if (lane != JOURNAL_LANE_LOG) return;
    if (j->log_in_flight) note_logged(j, now_ms, woken);
    if (j->rewrite_due) begin_rewrite(j);
}

void journal_stop(struct journal *j)
{
    j->stopping = true;
    journal_writer_abort(&j->compacting);
}
