/* cluster/identity/upgrade.c: `dunlin cluster upgrade`, which gives a cluster of release 0.2.0 its id.
 * The peer that is asked takes the id, and the others take it from its packets (node_identity.c). */
#include "cluster/node_internal.h"

#include <stdio.h>

bool node_upgrade_is_stored(const struct node *n)
{
    return !dun_id_is_none(n->shared.cluster) &&
           (n->config.journal == NULL || journal_cluster_is_synced(n->config.journal));
}

static bool refuse(struct change_verdict *out, const char *code, const char *name, const char *text)
{
    (void)snprintf(out->reason, sizeof out->reason, "%s %s", name, text);
    out->code = code;
    return false;
}

static bool state_of(const struct node *n, const char *name, struct node_state *out)
{
    struct swim_member m;
    struct node_meta meta;
    if (!swim_find(n->swim, name, &m) || m.state > SWIM_SUSPECT || !node_meta_read(m.meta, &meta))
        return false;
    *out = meta.state;
    return true;
}

bool node_upgrade_all_are_new(const struct node *n, struct change_verdict *out)
{
    struct node_state s;
    for (uint32_t i = 0; i < swim_count(n->swim); i++) {
        const char *name = swim_member_at(n->swim, i).name;
        if (state_of(n, name, &s) && (s.features & WIRE_CLUSTER_ID) == 0)
            return refuse(out, "old_voter", name, "runs an older release; upgrade all peers first");
    }
    return true;
}

static bool may_upgrade(const struct node *n, struct change_verdict *out)
{
    struct node_state s;
    if (!node_upgrade_all_are_new(n, out)) return false;
    for (uint32_t k = 0; k < n->voters.count; k++)
        if (!state_of(n, n->voters.names[k], &s) || !s.ready)
            return refuse(out, "voter_not_ready", n->voters.names[k],
                          "is not ready; an upgrade needs all voters");
    if (!n->state.ready)
        return refuse(out, "voter_not_ready", n->name, "is not ready; ask a voter");
    if (n->foreign == REPLICA_NONE) return true;
    return refuse(out, "voter_not_ready", n->shared.replicas.names[n->foreign],
                  "has another history; see two_clusters in the troubleshooting guide");
}

/* A voter that is away gets the id when it returns. */
static bool all_have_id(const struct node *n)
{
    struct node_state s;
    uint32_t count = 0;
    for (uint32_t k = 0; k < n->voters.count; k++) {
        if (!state_of(n, n->voters.names[k], &s)) continue;
        if (!s.upgraded) return false;
        count++;
    }
    return count >= n->voters.quorum;
}

void node_upgrade(struct node *n, bool dry_run, struct change_verdict *out)
{
    if (n->unupgraded[0] != '\0') {
        node_unupgraded_reason(n, out->reason, sizeof out->reason);
        out->code = "old_voter";
    } else if (!n->has_all_groups) {
        (void)refuse(out, "voter_not_ready", n->name, "is not a ready voter; ask one that is");
    } else if (!dun_id_is_none(n->shared.cluster)) {
        out->done = all_have_id(n);
    } else if (may_upgrade(n, out) && !dry_run) {
        node_identity_set(n, node_features_upgraded_id(n));
    }
}
