/* cluster/peers/unupgraded.c: recognises a cluster that still runs on wire version 5, and stays out.
 * Why: this release cannot read that cluster's history, and must not replace it with an empty one.
 * (1) While such a cluster is the only one in sight, we found none, and report what to do.
 * (2) We exchange no replication packets with its peers of release 0.2.0. They would count us as a
 *     voter that is about to recover, and an upgrade that has begun would wait for us.
 * (3) Once we have all groups, such a peer has only missed the upgrade, and may copy them from us. */
#include "cluster/peers/peers.h"

#include <stdio.h>
#include <string.h>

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

/* While such a peer is not ready, its gossip looks like that of a new peer. Its views show the
 * difference. */
bool unupgraded_by_frame(const struct wire_frame *f)
{
    return f->view.era != 0 && vsr_view_config(f->view) == 0;
}

static bool is_unupgraded(const struct peers *peers, const struct swim_member *m)
{
    struct meta meta;
    if (m->state != SWIM_ALIVE && m->state != SWIM_SUSPECT) return false;
    return peers->contacts[replicas_find(&peers->shared->replicas, m->name)].unupgraded ||
           (meta_read(m->meta, &meta) && unupgraded_by_meta(&meta));
}

bool unupgraded_keeps_us_out(const struct peers *peers, const char *name)
{
    for (uint32_t i = 0; i < swim_count(peers->swim) && peers->unupgraded[0] != '\0'; i++) {
        struct swim_member m = swim_member_at(peers->swim, i);
        if (strcmp(m.name, name) == 0) return is_unupgraded(peers, &m);
    }
    return false;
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
