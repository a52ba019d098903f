/* cluster/voters/founding.c: decides when this peer may found a cluster.
 * (1) A cluster is founded by one vote, in group 0 (vsr_era.c). Each founder that learns the result
 *     starts all groups by itself, so a quorum of the founders is enough from then on.
 * (2) Each group holds its own vote instead if any peer still has the state of a group. */
#include "cluster/voters/voters.h"

#include "base/addr.h"
#include "base/assert.h"
#include "cluster/rules.h"

/* How long a starting peer waits for packets from a cluster that it does not know of. */
enum { ALONE_MS = 1500 };

/* Returns true once we have waited long enough for an existing cluster to reach us. A sole voter
 * waits ALONE_MS, because other peers may have joined its cluster since its configuration file was
 * written. On a loopback address it starts at once, as a developer expects. */
static bool has_listened(const struct voters *voters)
{
    struct dun_addr addr;
    uint64_t waited_ms = vsr_waited_ms(voters->shared, voters->started_ms);
    if (voters->peers->claimed_ms != 0 &&
        vsr_waited_ms(voters->shared, voters->peers->claimed_ms) < ALONE_MS)
        return false;
    if (voters->groups->voters.count != 1) return swim_joined(voters->peers->swim);
    return waited_ms >= ALONE_MS || voters->local->state.has_history ||
           (swim_joined(voters->peers->swim) &&
            dun_addr_parse(voters->local->config.gossip_addr, DUN_ADDR_CONNECT, &addr, NULL) ==
                DUN_OK &&
            dun_addr_is_loopback(&addr));
}

/* Returns true if the gossip shows a peer that has the state of a group, but has sent us no recent
 * replication packet. With @only_ready, only peers that are ready and not suspected count. */
static bool misses_history(const struct voters *voters, bool only_ready)
{
    for (uint32_t i = 0; i < voters->shared->replicas.count; i++) {
        const struct contact *p = &voters->peers->contacts[i];
        if (p->linked && p->has_history && !voters->shared->fresh[i] &&
            !replica_in(voters->shared->given_up, i) && (!only_ready || (p->ready && !p->suspect)))
            return true;
    }
    return false;
}

static enum vsr_founding founding_now(const struct voters *voters)
{
    bool survivors = voters->local->state.has_history || voters->peers->sees_history ||
                     identity_hears_history(voters->identity);
    if (!has_listened(voters) || voters->peers->history_unlinked || voters->local->kept_out ||
        misses_history(voters, false) || identity_expects_history(voters->identity))
        return VSR_FOUNDS_NOTHING;
    if (survivors) return VSR_FOUNDS_GROUPS;
    if (voters->local->config.existing && RULE(EXISTING_FOUNDS_NOTHING)) return VSR_FOUNDS_NOTHING;
    return VSR_FOUNDS_CLUSTER;
}

/* Detects a peer that was first started with the unedited dunlin.yaml of the installed package. It
 * then founded an empty cluster of its own, but is now configured to have other voters. */
static bool was_started_alone(const struct voters *voters)
{
    return voters->local->config.journal != NULL && !voters->local->config.existing &&
           voters->groups->voters.count == 1 &&
           vsr_view_config(vsr_log_view(voters->groups->at[0])) == 1 &&
           local_expects_others(voters->local) && groups_self_votes(voters->groups) &&
           groups_user_messages(voters->groups) == 0;
}

void founding_tick(struct voters *voters)
{
    if (voters->started_ms == 0) {
        voters->started_ms = groups_stamp(voters->groups);
        voters->shared->diverged |= was_started_alone(voters);
        if (voters->shared->diverged)
            dun_log(
                voters->shared->log, DUN_LOG_WARN,
                "cluster_left name=%s why=\"it has only run alone, holds no message, and now has "
                "other voters\" remedy=\"it starts again, and joins them\"",
                voters->local->name);
    }
    voters->shared->founding = founding_now(voters);
    voters->shared->first_is_restoring = vsr_is_restoring(voters->groups->at[0]);
}

bool founding_must_listen(const struct voters *voters)
{
    if (voters->started_ms != 0 && vsr_waited_ms(voters->shared, voters->started_ms) >= ALONE_MS)
        return false;
    return (voters->groups->voters.count == 1 && local_expects_others(voters->local) &&
            !voters->peers->sees_history) ||
           misses_history(voters, true);
}

void founding_draw_id(struct voters *voters, uint64_t era)
{
    DUN_ASSERT(era != 0);
    voters->shared->forms += voters->groups->count;
    char older[DUN_NAME_MAX + 1];
    uint32_t level = voters->local->state.level_max;
    while (level > FORMAT_LEVEL_OLDEST && releases_find_older(voters->peers, level, older) &&
           RULE(LEVEL_WAITS_FOR_ALL))
        level--;
    uint64_t random = dun_prng_next(&voters->shared->prng);
    identity_take_id(voters->identity, format_make_cluster_id(era, random, level));
}
