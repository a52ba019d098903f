/* cluster/identity/first_id.c: gives an id to a cluster that starts from files of disk format 1.
 * Its peers first restore the groups without an id, and serve nobody. The first peer whose group 0
 * works takes the id, and the others learn it from that peer's packets. The id follows from the era,
 * as it does in release 0.3.0, so two peers cannot take different ones. */
#include "cluster/identity/identity.h"

/* How long a peer waits for the gossip to show any peer that still runs an older release. */
enum { LOOK_MS = 1500 };

static struct dun_id id_of_era(uint64_t era)
{
    return format_make_cluster_id(era, roster_name_hash("cluster", era), FORMAT_LEVEL_0_3);
}

bool first_id_was_given(struct dun_id cluster)
{
    return dun_id_equal(cluster, id_of_era(cluster.hi));
}

/* The voters may have begun a later era without us, which then replaces our history as usual. */
bool first_id_is_ours(const struct cluster_identity *id, struct dun_id cluster, const char *from)
{
    uint64_t era = vsr_log_view(id->groups->at[0]).era;
    return first_id_was_given(cluster) &&
           (cluster.hi == era || (cluster.hi > era && roster_has(&id->groups->voters, from)));
}

static bool sees_all_voters(const struct cluster_identity *id)
{
    for (uint32_t k = 0; k < id->groups->voters.count; k++)
        if (!gossip_can_vote(id->peers, id->groups->voters.names[k])) return false;
    return true;
}

bool first_id_is_due(struct cluster_identity *id, struct dun_id *out)
{
    const struct groups *groups = id->groups;
    if (!dun_id_is_none(id->shared->cluster)) return false;
    id->saw_old_cluster |= id->local->kept_out;
    if (!groups->recovered) return false;
    if (id->recovered_ms == 0) id->recovered_ms = groups_stamp(groups);
    /* An old voter that has only gone out of sight may come back. */
    if (id->saw_old_cluster && (id->local->kept_out || !sees_all_voters(id))) return false;
    *out = id_of_era(vsr_log_view(groups->at[0]).era);
    return vsr_waited_ms(id->shared, id->recovered_ms) >= LOOK_MS && !id->peers->survey_due &&
           vsr_works(groups->at[0]);
}
