/* cluster/voters/level.c: `dunlin cluster upgrade`, which raises the format level (format.h).
 * The peer that takes the command asks the primary of group 0, which writes the level into that
 * group's record (intent.h). Both check that all peers know the level. */
#include "cluster/voters/voters.h"

#include "cluster/migrate/migrate.h"
#include "cluster/rules.h"

enum { REQUEST_MS = 10000 }; /* outlasts a change of the primary */

bool level_is_known_to_all(const struct peers *peers, uint32_t level, struct change_verdict *out)
{
    char name[DUN_NAME_MAX + 1];
    if (!releases_find_older(peers, level, name) || !RULE(LEVEL_WAITS_FOR_ALL)) return true;
    return change_refuse(out, "old_voter", "%s runs an older release; upgrade all peers first",
                         name);
}

/* A voter that is down may have an older release installed. */
static bool may_raise(const struct voters *voters, uint32_t level, struct change_verdict *out)
{
    const struct groups *groups = voters->groups;
    struct meta m;
    if (!level_is_known_to_all(voters->peers, level, out)) return false;
    for (uint32_t k = 0; k < groups->voters.count; k++) {
        const char *name = groups->voters.names[k];
        if (!gossip_find_live(voters->peers, name, &m) || !m.state.ready ||
            !contact_is_mutual(voters->peers, replicas_find(&voters->shared->replicas, name)))
            return change_refuse(out, "voter_not_ready",
                                 "%s is not ready; an upgrade needs all voters", name);
    }
    if (!voters->local->state.ready)
        return change_refuse(out, "voter_not_ready", "%s is not ready; ask a voter",
                             voters->local->name);
    if (groups->foreign == REPLICA_NONE) return true;
    return change_refuse(out, "voter_not_ready",
                         "%s has another history; see two_clusters in the troubleshooting guide",
                         voters->shared->replicas.names[groups->foreign]);
}

/* A voter that is down, or that starts without a history, gets the level with group 0. */
static bool is_reached_by_voters(const struct voters *voters, uint32_t level)
{
    struct meta m;
    uint32_t count = 0;
    for (uint32_t k = 0; k < voters->groups->voters.count; k++) {
        if (!gossip_find_live(voters->peers, voters->groups->voters.names[k], &m) ||
            !m.state.has_history || m.state.level_max < level)
            continue;
        if (m.state.level < level) return false;
        count++;
    }
    return count >= voters->groups->voters.quorum;
}

void level_ask(struct voters *voters, bool dry_run, struct change_verdict *out)
{
    uint32_t newest = voters->local->state.level_max;
    if (voters->local->kept_out) {
        char why[sizeof out->reason];
        releases_explain(voters->peers, why, sizeof why);
        change_refuse(out, "old_voter", "%s", why);
    } else if (!voters->groups->has_all) {
        change_refuse(out, "voter_not_ready", "%s is not a ready voter; ask one that is",
                      voters->local->name);
    } else if (groups_level(voters->groups) >= newest) {
        out->done = is_reached_by_voters(voters, newest);
    } else if (may_raise(voters, newest, out) && !dry_run) {
        voters->level_until_ms = voters->shared->now_ms + REQUEST_MS;
        schedule_heartbeat_now(voters->schedule, voters->shared->now_ms);
    }
}

/* A peer of an earlier release asks for the newest level that it knows. */
void level_receive(struct voters *voters, uint64_t level)
{
    struct change_verdict unused;
    if (level <= voters->local->state.level_max && level > groups_own_level(voters->groups) &&
        may_raise(voters, (uint32_t)level, &unused))
        pending_record_level(voters, (uint32_t)level);
}

void level_tick(struct voters *voters)
{
    struct change_verdict unused;
    uint32_t newest = voters->local->state.level_max;
    if (migrate_level_is_due(voters->groups)) pending_record_level(voters, FORMAT_LEVEL_OLDEST);
    if (voters->shared->now_ms >= voters->level_until_ms) return;
    /* The operator may have been told of this refusal, so the request must not outlast it. */
    if (groups_level(voters->groups) >= newest || !may_raise(voters, newest, &unused)) {
        voters->level_until_ms = 0;
        return;
    }
    uint32_t primary = vsr_primary(voters->groups->at[0]);
    if (primary == voters->shared->replicas.self) {
        level_receive(voters, newest);
    } else if (voters->shared->fresh[primary]) {
        wire_write_level(outbox_frames(&voters->shared->outbox, primary), newest);
        outbox_wrote(&voters->shared->outbox, primary);
    }
}
