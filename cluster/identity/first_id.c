/* cluster/identity/upgrade.c: `dunlin cluster upgrade`, which gives a cluster of release 0.2.0 its
 * id. The peer that gets the command takes the id first, and the others learn it from that peer's
 * packets. */
#include "cluster/identity/identity.h"

#include <stdio.h>

static bool refuse(struct change_verdict *out, const char *code, const char *name, const char *text)
{
    return change_refuse(out, code, "%s %s", name, text);
}

bool upgrade_all_are_new(const struct peers *peers, struct change_verdict *out)
{
    struct meta m;
    for (uint32_t i = 0; i < swim_count(peers->swim); i++) {
        const char *name = swim_member_at(peers->swim, i).name;
        if (gossip_find_live(peers, name, &m) && (m.state.features & WIRE_CLUSTER_ID) == 0)
            return refuse(out, "old_voter", name, "runs an older release; upgrade all peers first");
    }
    return true;
}

static bool may_upgrade(const struct cluster_identity *id, struct change_verdict *out)
{
    struct meta m;
    if (!upgrade_all_are_new(id->peers, out)) return false;
    for (uint32_t k = 0; k < id->groups->voters.count; k++)
        if (!gossip_find_live(id->peers, id->groups->voters.names[k], &m) || !m.state.ready)
            return refuse(out, "voter_not_ready", id->groups->voters.names[k],
                          "is not ready; an upgrade needs all voters");
    if (!id->local->state.ready)
        return refuse(out, "voter_not_ready", id->local->name, "is not ready; ask a voter");
    if (id->groups->foreign == REPLICA_NONE) return true;
    return refuse(out, "voter_not_ready", id->shared->replicas.names[id->groups->foreign],
                  "has another history; see two_clusters in the troubleshooting guide");
}

/* A voter that is down does not count: it gets the id when it returns. */
static bool all_have_id(const struct cluster_identity *id)
{
    struct meta m;
    uint32_t count = 0;
    for (uint32_t k = 0; k < id->groups->voters.count; k++) {
        if (!gossip_find_live(id->peers, id->groups->voters.names[k], &m)) continue;
        if (!m.state.upgraded) return false;
        count++;
    }
    return count >= id->groups->voters.quorum;
}

void upgrade_cluster(struct cluster_identity *id, bool dry_run, struct change_verdict *out)
{
    if (id->peers->unupgraded[0] != '\0') {
        unupgraded_reason(id->peers, out->reason, sizeof out->reason);
        (void)snprintf(out->code, sizeof out->code, "old_voter");
    } else if (!id->groups->has_all) {
        (void)refuse(out, "voter_not_ready", id->local->name,
                     "is not a ready voter; ask one that is");
    } else if (!dun_id_is_none(id->shared->cluster)) {
        out->done = all_have_id(id);
    } else if (may_upgrade(id, out) && !dry_run) {
        identity_take_id(id, features_upgraded_id(id->groups));
    }
}
