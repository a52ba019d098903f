/* cluster/groups_disk.c: connects the groups to the data directory; see vsr/vsr_disk.c. */
#include "cluster/groups.h"

#include "base/assert.h"

#include <stdio.h>

dun_err groups_disk_load(struct groups *groups, char *why, size_t why_size)
{
    struct journal *journal = groups->shared.journal = groups->local->config.journal;
    if (journal != NULL) groups->shared.cluster = journal_cluster(journal);
    /* If the data was restored under a new peer name, vsr_disk_load() makes the founders the
     * members of each group. voters_update() has not set the founders yet, so set them here. */
    groups->shared.founders = groups->local->file_voters;
    for (uint32_t g = 0; journal != NULL && g < groups->count; g++) {
        if (vsr_disk_load(groups->at[g]) == DUN_OK) continue;
        (void)snprintf(why, why_size,
                       "store.dir: the state of group %u cannot be read; move the files out of the "
                       "directory and keep them, and this peer copies from the others",
                       g);
        return DUN_E_CONFIG;
    }
    /* If the files hold no group, ignore their cluster id. This peer may then join any cluster. */
    if (groups_with_state(groups) == 0) groups->shared.cluster = (struct dun_id){0, 0};
    return DUN_OK;
}

static uint64_t batch_age_ms(const struct groups *groups)
{
    return groups->batch_since_ms == 0 ? 0 : vsr_waited_ms(&groups->shared, groups->batch_since_ms);
}

/* Without `always`, publishes wait only once the unwritten operations fill their budget. */
static bool publishes_wait(const struct groups *groups)
{
    const struct journal *journal = groups->shared.journal;
    return journal != NULL && (journal_binds(journal) || journal_backlogged(journal));
}

uint64_t groups_disk_wait_ms(const struct groups *groups)
{
    uint64_t age_ms = batch_age_ms(groups);
    if (!publishes_wait(groups)) return 0;
    return age_ms > groups->batch_ms ? age_ms : groups->batch_ms;
}

uint64_t groups_disk_hung_ms(const struct groups *groups)
{
    uint64_t age_ms = batch_age_ms(groups);
    return age_ms >= JOURNAL_HUNG_MS && publishes_wait(groups) ? age_ms : 0;
}

void groups_disk_begin(struct groups *groups)
{
    DUN_ASSERT(groups->shared.journal != NULL);
    for (uint32_t g = 0; g < groups->count; g++)
        vsr_disk_begin(groups->at[g]);
}

void groups_disk_update(struct groups *groups)
{
    DUN_ASSERT(groups->shared.journal != NULL);
    journal_set_cluster(groups->shared.journal, groups->shared.cluster);
    for (uint32_t g = 0; g < groups->count; g++)
        vsr_disk_note(groups->at[g]);
}

bool groups_disk_settled(const struct groups *groups)
{
    for (uint32_t g = 0; g < groups->count; g++)
        if (!journal_settled(groups->shared.journal, g)) return false;
    return true;
}

/* The journal may have seen these groups in the middle of a change. */
static void update_next_groups(struct groups *groups)
{
    uint64_t next[DUN_GROUPS_MAX / 64];
    journal_next_groups(groups->shared.journal, groups->shared.wall_ms, next);
    for (uint32_t word = 0; word < DUN_COUNT(next); word++)
        for (uint64_t bits = next[word]; bits != 0; bits &= bits - 1)
            vsr_disk_note(groups->at[word * 64 + (uint32_t)__builtin_ctzll(bits)]);
}

void groups_disk_flush(struct groups *groups, const struct journal_batch *batches[JOURNAL_LANES])
{
    DUN_ASSERT(groups->shared.journal != NULL);
    struct vsr_shared *shared = &groups->shared;
    /* The first client must not see what expired while the peer was down. */
    for (uint32_t g = 0; !groups->local->was_ready && g < groups->count; g++)
        store_trim(shared->store, g, vsr_clock(groups->at[g]));
    journal_set_cluster(shared->journal, shared->cluster);
    bool due = journal_due(shared->journal, shared->now_ms, shared->wall_ms);
    if (gather_waits(&shared->gather, shared->now_ms, due)) return;
    for (; due; due = journal_due(shared->journal, shared->now_ms, shared->wall_ms)) {
        update_next_groups(groups);
        const struct journal_batch *b =
            journal_take(shared->journal, shared->now_ms, shared->wall_ms);
        batches[b->lane] = b;
        if (b->lane != JOURNAL_LANE_LOG) continue;
        groups->batch_since_ms = groups_stamp(groups);
        gather_taken(&shared->gather);
    }
}

void groups_disk_done(struct groups *groups, enum journal_lane lane,
                      uint64_t woken[DUN_GROUPS_MAX / 64])
{
    struct vsr_shared *shared = &groups->shared;
    journal_done(shared->journal, lane, shared->now_ms, woken);
    if (lane != JOURNAL_LANE_LOG) return;
    shared->sync_ms = journal_batch_ms(shared->journal);
    groups->batch_ms = batch_age_ms(groups);
    groups->batch_since_ms = 0;
    if (journal_binds(shared->journal))
        gather_synced(&shared->gather, shared->now_ms, groups->batch_ms);
}
