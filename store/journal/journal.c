/* store/journal/journal.c: what a journal knows of each group; see the header. journal_open.c reads the
 * files, and journal_batch.c and journal_snapshot.c write them. */
#include "store/journal/journal_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/internal_channels.h"
#include "store/journal/journal_rules.h"
#include "store/state/store_state.h"

enum { SEGMENT_BYTES_MIN = 1 << 20, SEGMENT_BYTES_MAX = 64 << 20, STEP_BYTES = 256 << 10 };

struct journal *journal_create(const struct journal_config *c)
{
    DUN_ASSERT(!dun_id_is_none(c->id));
    struct journal *j = dun_calloc(1, sizeof *j);
    uint64_t segment = c->store->max_memory / 8;
    if (segment < SEGMENT_BYTES_MIN) segment = SEGMENT_BYTES_MIN;
    if (segment > SEGMENT_BYTES_MAX) segment = SEGMENT_BYTES_MAX;
    j->config = *c;
    if (c->segment_bytes == 0) j->config.segment_bytes = segment;
    if (c->step_bytes == 0) j->config.step_bytes = STEP_BYTES;
    if (c->backlog_bytes == 0) j->config.backlog_bytes = JOURNAL_BACKLOG_BYTES;
    if (c->keep_ms == 0) j->config.keep_ms = JOURNAL_KEEP_MS;
    if (c->block_bytes == 0) j->config.block_bytes = JOURNAL_BLOCK_SIZE;
    j->id = c->id;
    j->group_count = c->store->replicated_count;
    j->groups = dun_calloc(j->group_count, sizeof *j->groups);
    for (uint32_t i = 0; i < j->group_count; i++)
        journal_tail_reset(&j->groups[i].tail, 0);
    j->urgent = (struct journal_writer){.journal = j, .lane = JOURNAL_LANE_LOG};
    j->compacting = (struct journal_writer){.journal = j, .lane = JOURNAL_LANE_COMPACTION};
    j->lanes[JOURNAL_LANE_COMPACTION].batch.lane = JOURNAL_LANE_COMPACTION;
    j->starting = j->log_due = true;
    j->free_bytes = UINT64_MAX;
    return j;
}

void journal_destroy(struct journal *j)
{
    if (j == NULL) return;
    journal_writer_abort(&j->urgent);
    journal_writer_abort(&j->compacting);
    for (uint32_t i = 0; i < j->group_count; i++) {
        journal_tail_reset(&j->groups[i].tail, 0);
        dun_buf_deinit(&j->groups[i].state);
    }
    for (size_t lane = 0; lane < JOURNAL_LANES; lane++) {
        struct journal_batch *b = &j->lanes[lane].batch;
        for (uint32_t i = 0; i < b->count; i++)
            dun_blob_unref(b->at[i].bytes);
        dun_free(b->at);
    }
    dun_free(j->garbage.at);
    dun_free(j->garbage_in_flight.at);
    dun_free(j->removable.at);
    dun_free(j->segments);
    dun_free(j->groups);
    dun_free(j);
}

struct dun_id journal_id(const struct journal *j)
{
    return j->id;
}

struct dun_id journal_cluster(const struct journal *j)
{
    return j->cluster;
}

void journal_set_cluster(struct journal *j, struct dun_id cluster)
{
    j->log_due |= !dun_id_equal(cluster, j->cluster);
    j->cluster = cluster;
}

struct journal_found journal_found(const struct journal *j, uint32_t group)
{
    const struct journal_group *g = &j->groups[group];
    return (struct journal_found){.state = dun_buf_view(&g->state),
                                  .seed = j->seed,
                                  .restored = j->config.restored || j->config.copied,
                                  .from_backup = j->config.from_backup,
                                  .damaged = j->repairing,
                                  .first = g->tail.first,
                                  .commit = g->commit,
                                  .head = g->tail.head,
                                  .before_ms = g->before_ms,
                                  .clock_ms = g->clock_ms,
                                  .lag_ms = g->lag_ms};
}

struct journal_entry journal_entry(const struct journal *j, uint32_t group, uint64_t op)
{
    return journal_tail_at(&j->groups[group].tail, op);
}

/* ---- shared with the other files ---- */

void journal_add_to_lane(struct journal *j, enum journal_lane lane, struct journal_io io)
{
    struct journal_lane_state *l = &j->lanes[lane];
    DUN_ASSERT(!l->in_flight);
    if (l->batch.count == l->capacity) {
        l->capacity = 2 * l->capacity + 16;
        l->batch.at = dun_realloc(l->batch.at, l->capacity * sizeof *l->batch.at);
    }
    l->batch.at[l->batch.count++] = io;
    if (io.bytes != NULL)
        j->written_bytes += io.zeros_to != 0 ? io.zeros_to - io.offset : io.bytes->len;
}

void journal_add_io(struct journal *j, enum journal_io_type type, struct journal_file file,
                    uint64_t offset, struct dun_blob *bytes)
{
    journal_add_to_lane(j, JOURNAL_LANE_LOG,
                        (struct journal_io){type, file, offset, bytes, NULL, 0});
}

void journal_files_add(struct journal_files *files, struct journal_file file)
{
    files->at = dun_realloc(files->at, (files->count + 1) * sizeof *files->at);
    files->at[files->count++] = file;
}

void journal_add_garbage(struct journal *j, struct journal_file file)
{
    journal_files_add(&j->garbage, file);
}

void journal_add_segment(struct journal *j, struct journal_segment s)
{
    j->segments = dun_realloc(j->segments, (j->segment_count + 1) * sizeof *j->segments);
    j->segments[j->segment_count++] = s;
    j->log_bytes += s.bytes;
}

static void set_backlog(struct journal *j, struct journal_group *g, uint64_t bytes)
{
    j->backlog_bytes += bytes - g->backlog_bytes;
    g->backlog_bytes = bytes;
}

void journal_set_stale(struct journal *j, uint32_t group, bool stale)
{
    struct journal_group *g = journal_touch(j, group);
    j->stale_count = j->stale_count - (uint32_t)g->stale + (uint32_t)stale;
    g->stale = stale;
    set_backlog(j, g, 0);
    g->changed |= stale;
}

void journal_rebase(struct journal *j, uint32_t group, struct journal_snapshot snapshot)
{
    struct journal_group *g = &j->groups[group];
    DUN_ASSERT(snapshot.op <= g->commit && g->tail.first <= snapshot.op + 1);
    if (g->snapshot.number != 0 && g->snapshot.number != snapshot.number)
        journal_add_garbage(j, journal_snapshot_file(group, g->snapshot.number));
    g->snapshot = snapshot;
    g->logged_head = g->logged_commit = snapshot.op;
    g->base_due = g->state_due = j->log_due = true;
    journal_set_stale(j, group, false);
}

static struct journal_writer *writer_of(struct journal *j, uint32_t group)
{
    if (j->urgent.phase != JOURNAL_WRITER_IDLE && j->urgent.group == group) return &j->urgent;
    bool compacts = j->compacting.phase != JOURNAL_WRITER_IDLE && j->compacting.group == group;
    return compacts ? &j->compacting : NULL;
}

void journal_trim(struct journal *j, uint32_t group)
{
    struct journal_group *g = &j->groups[group];
    const struct journal_writer *w = writer_of(j, group);
    uint64_t first = g->commit + 1;
    if (!g->stale && g->logged_head < g->commit) first = g->logged_head + 1;
    if (w != NULL && w->next_op < first) first = w->next_op;
    j->tail_bytes -= g->tail.bytes;
    journal_tail_drop_before(&g->tail, first);
    j->tail_bytes += g->tail.bytes;
}

void journal_writer_abort(struct journal_writer *w)
{
    if (w->phase == JOURNAL_WRITER_IDLE) return;
    struct journal_file file = journal_snapshot_file(w->group, w->made.number);
    file.temporary = w->phase == JOURNAL_WRITER_WRITES;
    journal_add_garbage(w->journal, file);
    w->journal->log_due = true;
    store_stream_out_destroy(w->stream);
    dun_buf_deinit(&w->blank);
    w->stream = NULL;
    w->phase = JOURNAL_WRITER_IDLE;
}

bool journal_will_be_complete(const struct journal *j)
{
    bool all_written = j->stopping && j->stale_count == 0;
    return j->config.always || all_written;
}

struct dun_slice journal_persistable(const struct dun_blob *op, struct dun_buf *blank)
{
    /* Each channel that may not persist has this character. The search costs less than decoding. */
    if (memchr(op->data, '~', op->len) == NULL) return dun_blob_slice(op);
    struct store_op decoded;
    dun_err e = store_op_decode(dun_blob_slice(op), &decoded);
    DUN_ASSERT(e == DUN_OK);
    if (decoded.type != STORE_OP_PUBLISH || store_may_persist(decoded.publish.channel))
        return dun_blob_slice(op);
    decoded.publish.data = dun_slice_str(STORE_BLANK_DATA);
    blank->len = 0;
    store_op_encode(&decoded, blank);
    return dun_buf_view(blank);
}

/* ---- what happens to a group ---- */

uint64_t journal_head(const struct journal *j, uint32_t group)
{
    return j->groups[group].tail.head;
}

void journal_append(struct journal *j, uint32_t group, struct journal_entry e)
{
    struct journal_group *g = journal_touch(j, group);
    uint64_t cost = e.op->len + JOURNAL_ENTRY_OVERHEAD;
    dun_blob_ref(e.op);
    journal_tail_append(&g->tail, e);
    j->tail_bytes += cost;
    if (g->stale) return;
    set_backlog(j, g, g->backlog_bytes + cost);
    j->log_due = true;
}

void journal_truncate(struct journal *j, uint32_t group, uint64_t head)
{
    struct journal_group *g = journal_touch(j, group);
    DUN_ASSERT(head >= g->commit);
    if (head >= g->tail.head) return;
    j->tail_bytes -= g->tail.bytes;
    journal_tail_truncate(&g->tail, head);
    j->tail_bytes += g->tail.bytes;
    if (g->logged_head > head) {
        g->logged_head = head;
        g->cut_due = true;
    }
    g->changed = j->log_due = true;
}

bool journal_has_messages(const struct journal *j, uint32_t group)
{
    const struct journal_group *g = &j->groups[group];
    /* Others may know that these are committed. */
    for (uint64_t op = g->commit + 1; op <= g->tail.head; op++) {
        struct store_op decoded;
        dun_err e = store_op_decode(dun_blob_slice(journal_tail_at(&g->tail, op).op), &decoded);
        DUN_ASSERT(e == DUN_OK);
        if (decoded.type == STORE_OP_PUBLISH &&
            store_internal_channel(decoded.publish.channel) == NULL)
            return true;
    }
    return store_has_messages(j->config.store, group);
}

void journal_set_aside(struct journal *j, const char *reason)
{
    if (j->aside_asked || !RULE(FILES_ARE_SET_ASIDE)) return;
    j->aside_asked = j->log_due = true;
    j->aside_reason = reason;
}

struct shrink_loss journal_before_reload(struct journal *j, const struct store_namespace *list,
                                         uint32_t count)
{
    struct shrink_loss loss = shrink_by_reload(j->config.store, list, count);
    if (loss.before == 0) return loss;
    journal_writer_abort(&j->compacting); /* The rest of its snapshot would lack the messages. */
    j->spare = JOURNAL_SPARE_FLUSH;
    j->log_due = true;
    return loss;
}

bool journal_is_sparing(const struct journal *j)
{
    return j->spare != JOURNAL_SPARE_NONE;
}

void journal_discard(struct journal *j, uint32_t group)
{
    if (journal_has_messages(j, group)) journal_set_aside(j, "replaced");
}

void journal_release(struct journal *j, uint32_t group)
{
    struct journal_writer *w = writer_of(j, group);
    if (w != NULL) journal_writer_abort(w);
}

void journal_commit(struct journal *j, uint32_t group, uint64_t commit, uint64_t clock_ms)
{
    struct journal_group *g = journal_touch(j, group);
    DUN_ASSERT(commit >= g->commit && commit <= g->tail.head);
    g->clock_ms = clock_ms;
    if (commit == g->commit) return;
    g->commit = commit;
    j->commit_due = true;
    /* (3) Other peers commit without us. Only a group that holds more than its share gives way. */
    uint64_t limit = 4 * j->config.backlog_bytes;
    bool pinned = g->logged_head < commit || writer_of(j, group) != NULL;
    if (pinned && j->tail_bytes > limit && g->tail.bytes > limit / j->group_count) {
        journal_release(j, group);
        journal_set_stale(j, group, true);
    }
    journal_trim(j, group);
}

bool journal_lag_has_moved(const struct journal_group *g)
{
    enum { JITTER_MS = 500 }; /* that the delays of packets may cause */
    uint64_t shifted_ms = (uint64_t)g->lag_ms - (uint64_t)g->logged_lag_ms + JITTER_MS;
    return RULE_IF(LAG_IS_REWRITTEN, g->commit != 0 && shifted_ms > 2 * JITTER_MS);
}

void journal_set_lag(struct journal *j, uint32_t group, int64_t lag_ms)
{
    struct journal_group *g = journal_touch(j, group);
    g->lag_ms = lag_ms;
    j->commit_due |= journal_lag_has_moved(g);
}

void journal_set_state(struct journal *j, uint32_t group, struct dun_slice state)
{
    struct journal_group *g = journal_touch(j, group);
    DUN_ASSERT(state.len <= JOURNAL_STATE_MAX);
    if (dun_slice_eq(state, dun_buf_view(&g->state))) return;
    g->state.len = 0;
    dun_buf_slice(&g->state, state);
    g->state_due = g->changed = j->log_due = true;
}

void journal_replaced(struct journal *j, uint32_t group, uint64_t commit)
{
    struct journal_group *g = &j->groups[group];
    DUN_ASSERT(writer_of(j, group) == NULL);
    j->tail_bytes -= g->tail.bytes;
    journal_tail_reset(&g->tail, commit);
    g->commit = commit;
    journal_set_stale(j, group, true);
}

bool journal_binds(const struct journal *j)
{
    if (!RULE(CLEAN_MARK_GOES) && !j->config.always) return false;
    return j->complete || j->complete_in_flight || journal_will_be_complete(j);
}

static bool settled(const struct journal_group *g)
{
    return !g->changed && !g->changed_in_flight;
}

bool journal_settled(const struct journal *j, uint32_t group)
{
    return !journal_binds(j) || settled(&j->groups[group]) || !RULE(VIEW_WAITS_FOR_SYNC);
}

bool journal_has_synced(const struct journal *j, uint32_t group)
{
    return settled(&j->groups[group]);
}

uint64_t journal_durable(const struct journal *j, uint32_t group)
{
    const struct journal_group *g = &j->groups[group];
    if (!journal_binds(j) || !RULE(ACK_WAITS_FOR_SYNC)) return UINT64_MAX;
    if (settled(g)) return g->durable_head;
    return RULE(VIEW_WAITS_FOR_SYNC) ? 0 : UINT64_MAX;
}

bool journal_backlogged(const struct journal *j)
{
    return j->backlog_bytes > j->config.backlog_bytes;
}

uint64_t journal_batch_ms(const struct journal *j)
{
    return j->batch_ms;
}

void journal_stats(const struct journal *j, uint64_t now_ms, struct journal_stats *out)
{
    uint64_t age_ms = j->lanes[JOURNAL_LANE_LOG].in_flight ? now_ms - j->taken_ms : 0;
    *out = (struct journal_stats){.always = j->config.always,
                                  .in_use = j->complete || !j->config.always,
                                  .bytes = j->log_bytes + 2 * (uint64_t)JOURNAL_SLOT_SIZE,
                                  .backlog_bytes = j->backlog_bytes,
                                  .written_bytes = j->written_bytes,
                                  .batches = j->batches,
                                  .snapshots = j->snapshots,
                                  .age_ms = age_ms,
                                  .batch_ms = age_ms > j->batch_ms ? age_ms : j->batch_ms};
    for (uint32_t i = 0; i < j->group_count; i++)
        out->bytes += j->groups[i].snapshot.bytes;
    if (j->urgent.phase != JOURNAL_WRITER_IDLE) out->bytes += j->urgent.made.bytes;
    if (j->compacting.phase != JOURNAL_WRITER_IDLE) out->bytes += j->compacting.made.bytes;
}
