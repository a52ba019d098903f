/* cluster/migrate/migrate.h: brings a history from below FORMAT_LEVEL_OLDEST up to that level.
 * Files and backups of releases before 0.5.0 have such a history. The peers first restore its groups,
 * and serve nobody. Once group 0 works, they take a cluster id if the files have none, and its primary
 * records the level. store/old_formats.h has what reading those files needs.
 * (1) Group 0 works only with a majority of the voters, and they shun each peer that still serves such a
 *     history (peers/releases.c). So the level never rises under a running cluster. */
#ifndef DUN_CLUSTER_MIGRATE_MIGRATE_H
#define DUN_CLUSTER_MIGRATE_MIGRATE_H

#include "cluster/groups.h"

/* Returns true if the level of our history should now be recorded as FORMAT_LEVEL_OLDEST. */
static inline bool migrate_level_is_due(const struct groups *groups)
{
    return groups_own_level(groups) < FORMAT_LEVEL_OLDEST && groups->recovered &&
           vsr_works(groups->at[0]);
}

/* Returns true if the peer with the state @s would serve a history at a level that we cannot write. */
static inline bool migrate_is_refused_by(const struct peer_state *s)
{
    return s->serves_old_levels && s->has_history && s->level < FORMAT_LEVEL_OLDEST;
}

/* ---- first_id.c ---- */

/* Returns true if our history has no id, and should now get *@out. */
bool first_id_is_due(const struct groups *groups, struct dun_id *out);
/* Returns true if the cluster with this id began without one. */
bool first_id_was_given(struct dun_id cluster);
/* Returns true if @cluster, the id of the peer @from, is the one that our history gets. Requires the
 * state of group 0. */
bool first_id_is_ours(const struct groups *groups, struct dun_id cluster, const char *from);

#endif
