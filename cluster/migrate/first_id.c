/* cluster/migrate/first_id.c: gives an id to a cluster that starts from files of disk format 1.
 * The first peer whose group 0 works takes the id, and the others learn it from that peer's packets.
 * The id follows from the era, as it does in release 0.3.0, so two peers cannot take different ones. */
#include "cluster/migrate/migrate.h"

static struct dun_id id_of_era(uint64_t era)
{
    return (struct dun_id){era, roster_name_hash("cluster", era) | 1};
}

bool first_id_was_given(struct dun_id cluster)
{
    return dun_id_equal(cluster, id_of_era(cluster.hi));
}

/* The voters may have begun a later era without us, which then replaces our history as usual. */
bool first_id_is_ours(const struct groups *groups, struct dun_id cluster, const char *from)
{
    uint64_t era = vsr_log_view(groups->at[0]).era;
    return first_id_was_given(cluster) &&
           (cluster.hi == era || (cluster.hi > era && roster_has(&groups->voters, from)));
}

bool first_id_is_due(const struct groups *groups, struct dun_id *out)
{
    if (!dun_id_is_none(groups->shared.cluster) || !migrate_level_is_due(groups)) return false;
    *out = id_of_era(vsr_log_view(groups->at[0]).era);
    return true;
}
