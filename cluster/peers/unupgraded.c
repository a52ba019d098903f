/* cluster/peers/unupgraded.c: recognises a cluster that still runs on wire version 5, and stays out.
 * Why: this release cannot read that cluster's history, and must not replace it with an empty one.
 * (1) While such a cluster is the only one in sight, we found none, and report what to do.
 * (2) We exchange no replication packets with its peers of release 0.2.0. They would count us as a
 *     voter that is about to recover, and an upgrade that has begun would wait for us.
 * (3) Once we have all groups, such a peer has only missed the upgrade, and may copy them from us. */
#include "cluster/node_internal.h"

#include <stdio.h>
#include <string.h>

#define UPGRADE_STEPS \
    "run release 0.2.0 on all peers, then dunlin cluster upgrade, then this release"

bool node_unupgraded_meta(const struct node_meta *meta)
{
    const struct node_state *s = &meta->state;
    /* Release 0.2.0 counts only upgraded groups as a history. */
    bool serves_without_history = s->ready && !s->has_history && !s->edge;
    return meta->cluster_hash != 0 &&
           ((s->features & WIRE_VERSION_6) == 0 || serves_without_history);
}

/* The gossip cannot tell such a peer from a new one while it is not ready. Its views can. */
bool node_unupgraded_frame(const struct wire_frame *f)
{
    return f->view.era != 0 && vsr_view_config(f->view) == 0;
}

bool node_unupgraded_shuns(const struct node *n, uint32_t slot)
{
    return n->peers[slot].unupgraded && !n->has_all_groups;
}

static bool is_unupgraded(const struct node *n, const struct swim_member *m)
{
    struct node_meta meta;
    if (m->state != SWIM_ALIVE && m->state != SWIM_SUSPECT) return false;
    return n->peers[replicas_find(&n->shared.replicas, m->name)].unupgraded ||
           (node_meta_read(m->meta, &meta) && node_unupgraded_meta(&meta));
}

bool node_unupgraded_keeps_us_out(const struct node *n, const char *name)
{
    for (uint32_t i = 0; i < swim_count(n->swim) && n->unupgraded[0] != '\0'; i++) {
        struct swim_member m = swim_member_at(n->swim, i);
        if (strcmp(m.name, name) == 0) return is_unupgraded(n, &m);
    }
    return false;
}

void node_unupgraded_survey(struct node *n)
{
    bool known = n->unupgraded[0] != '\0';
    n->unupgraded[0] = '\0';
    if (n->sees_history || n->state.has_history) return;
    for (uint32_t i = 0; i < swim_count(n->swim) && n->unupgraded[0] == '\0'; i++) {
        struct swim_member m = swim_member_at(n->swim, i);
        if (is_unupgraded(n, &m)) (void)snprintf(n->unupgraded, sizeof n->unupgraded, "%s", m.name);
    }
    if (known || n->unupgraded[0] == '\0') return;
    struct dun_slice theirs = node_meta_version_of(n, n->unupgraded);
    dun_log(n->config.log, DUN_LOG_ERROR,
            "version_mismatch peer=%s ours=%s why=\"its cluster is not upgraded\" "
            "remedy=\"" UPGRADE_STEPS "\" theirs=%.*s",
            n->unupgraded, n->config.version, (int)theirs.len, (const char *)theirs.data);
}

void node_unupgraded_reason(const struct node *n, char *why, size_t size)
{
    (void)snprintf(why, size, "%.40s is in a cluster that is not upgraded: " UPGRADE_STEPS,
                   n->unupgraded);
}
