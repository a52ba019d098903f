/* cluster/groups_disk.c: the node's side of the data directory. It hands out the journal's batches as
 * an effect, and lets the groups go on when one is synced. See vsr/vsr_disk.c. */
#include "cluster/node_internal.h"

#include <stdio.h>

dun_err node_disk_load(struct node *n, char *why, size_t why_size)
{
    n->shared.journal = n->config.journal;
    if (n->config.journal != NULL) n->shared.cluster = journal_cluster(n->config.journal);
    n->shared.founders = n->file; /* for restored files; node_voters_update() follows */
    for (uint32_t g = 0; n->config.journal != NULL && g < n->config.group_count; g++) {
        if (vsr_disk_load(n->groups[g]) == DUN_OK) continue;
        (void)snprintf(why, why_size,
                       "store.dir: the state of group %u cannot be read; move the files out of the "
                       "directory and keep them, and this peer copies from the others",
                       g);
        return DUN_E_CONFIG;
    }
    /* Files without a group bind us to no cluster. */
    uint32_t g = 0;
    while (g < n->config.group_count && vsr_status(n->groups[g]) == VSR_RECOVERING)
        g++;
    if (g == n->config.group_count) n->shared.cluster = (struct dun_id){0, 0};
    return DUN_OK;
}

void node_disk_begin(struct node *n)
{
    for (uint32_t g = 0; g < n->config.group_count; g++)
        vsr_disk_begin(n->groups[g]);
}

void node_journal_update(struct node *n)
{
    journal_set_cluster(n->shared.journal, n->shared.cluster);
    for (uint32_t g = 0; g < n->config.group_count; g++)
        vsr_disk_note(n->groups[g]);
}

bool node_disk_settled(const struct node *n)
{
    for (uint32_t g = 0; g < n->config.group_count; g++)
        if (!journal_settled(n->shared.journal, g)) return false;
    return true;
}

void node_disk_flush(struct node *n)
{
    struct vsr_shared *shared = &n->shared;
    /* The first client must not see what expired while the peer was down. */
    for (uint32_t g = 0; !n->was_ready && g < n->config.group_count; g++)
        store_trim(shared->store, g, vsr_clock(n->groups[g]));
    journal_set_cluster(shared->journal, shared->cluster);
    if (!journal_due(shared->journal, shared->now_ms, shared->wall_ms)) return;
    node_journal_update(n);
    n->out.batch = journal_take(shared->journal, shared->now_ms, shared->wall_ms);
}

void node_disk_synced(struct node *n)
{
    uint64_t woken[DUN_GROUPS_MAX / 64];
    journal_done(n->shared.journal, n->shared.now_ms, woken);
    n->shared.sync_ms = journal_batch_ms(n->shared.journal);
    for (uint32_t g = 0; g < n->config.group_count; g++) {
        if ((woken[g / 64] >> g % 64 & 1) == 0) continue;
        node_touch(n, g);
        vsr_disk_synced(n->groups[g]);
        node_drain(n);
    }
}
