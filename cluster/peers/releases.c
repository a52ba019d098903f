/* cluster/peers/unupgraded.c: recognises a cluster that still runs on wire version 5, and keeps
 * this peer out of it.
 * Why: this release cannot read that cluster's history, and must not replace it with an empty one.
 * (1) While the gossip shows only such a cluster, we do not found a new cluster. We tell the
 *     operator how to upgrade.
 * (2) We exchange no replication packets with that cluster's peers of release 0.2.0. They would
 *     count us as a voter that is about to recover, and an upgrade in progress would wait for us.
 * (3) Rule (2) ends once we hold all groups, which proves that the cluster was upgraded. A peer
 *     that is still on version 5 is then a straggler, and may copy the groups from us. */
#include "cluster/peers/peers.h"

#include <stdio.h>

#define UPGRADE_STEPS \
    "run release 0.2.0 on all peers, then dunlin cluster upgrade, then this release"

bool unupgraded_by_meta(const struct meta *meta)
{
    const struct peer_state *s = &meta->state;
    /* A peer of release 0.2.0 that is not upgraded reports no history, even while it is ready. */
    bool serves_without_history = s->ready && !s->has_history && !s->edge;
    return meta->cluster_hash != 0 &&
           ((s->features & WIRE_VERSION_6) == 0 || serves_without_history);
}

/* In a cluster that is not upgraded, a view has an era but no configuration. We need this check
 * because the gossip cannot tell that cluster's peers from new peers until they are ready. */
bool unupgraded_by_frame(const struct wire_frame *f)
{
    return f->view.era != 0 && vsr_view_config(f->view) == 0;
}

static bool is_unupgraded(const struct peers *peers, const struct swim_member *m)
{
    struct meta meta;
    if (!gossip_is_live(m)) return false;
    return peers->contacts[replicas_find(&peers->shared->replicas, m->name)].unupgraded ||
           (meta_read(m->meta, &meta) && unupgraded_by_meta(&meta));
}

bool unupgraded_keeps_us_out(const struct peers *peers, const char *name)
{
    struct swim_member m;
    return peers->unupgraded[0] != '\0' && swim_find(peers->swim, name, &m) &&
           is_unupgraded(peers, &m);
}

void unupgraded_survey(struct peers *peers)
{
    bool known = peers->unupgraded[0] != '\0';
    peers->unupgraded[0] = '\0';
    if (peers->sees_history || peers->local->state.has_history) return;
    for (uint32_t i = 0; i < swim_count(peers->swim) && peers->unupgraded[0] == '\0'; i++) {
        struct swim_member m = swim_member_at(peers->swim, i);
        if (is_unupgraded(peers, &m))
            (void)snprintf(peers->unupgraded, sizeof peers->unupgraded, "%s", m.name);
    }
    if (known || peers->unupgraded[0] == '\0') return;
    struct dun_slice theirs = gossip_version_of(peers, peers->unupgraded);
    dun_log(peers->shared->log, DUN_LOG_ERROR,
            "version_mismatch peer=%s ours=%s why=\"its cluster is not upgraded\" "
            "remedy=\"" UPGRADE_STEPS "\" theirs=%.*s",
            peers->unupgraded, peers->local->config.version, (int)theirs.len,
            (const char *)theirs.data);
}

void unupgraded_reason(const struct peers *peers, char *why, size_t size)
{
    (void)snprintf(why, size, "%.40s is in a cluster that is not upgraded: " UPGRADE_STEPS,
                   peers->unupgraded);
}
