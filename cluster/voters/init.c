/* cluster/voters/init.c: `dunlin cluster init`, which lets candidates with data directories found a
 * cluster.
 * Why: empty machines may have replaced machines that are only down, and that still have the
 * history. Only the operator knows that a cluster is new.
 * (1) Only the peer that has accepted the command gossips it, and only for seconds. So it cannot
 *     reach machines that start much later.
 * (2) A candidate that has seen the command may found for a minute, in case the first founding
 *     fails. That ends as soon as any peer is ready. */
#include "cluster/voters/voters.h"

#include "cluster/peers/quorum.h"
#include "cluster/rules.h"

enum { GOSSIP_MS = 10000, FORCE_MS = 60000 };

bool init_is_in_force(const struct voters *voters)
{
    return voters->shared->now_ms < voters->init.force_until_ms;
}

/* A sole voter without join addresses looks for no cluster, as if it were listed. */
bool init_is_awaited(const struct voters *voters)
{
    const struct node_config *c = &voters->local->config;
    bool is_alone = c->voters_wanted == 1 && c->seed_count == 0 && !c->seeds_later;
    return c->journal != nullptr && !is_alone && !init_is_in_force(voters) &&
           RULE(DISKS_AWAIT_INIT);
}

static bool knows_cluster(const struct voters *voters)
{
    return packets_label(voters->peers).standing != LABEL_ADRIFT;
}

static bool may_found(const struct voters *voters, struct change_verdict *out)
{
    const struct local *local = voters->local;
    if (local->config.voters_wanted == 0 || local->config.existing)
        return change_refuse(
            out, "not_a_candidate", "%s has %s; only candidates found a cluster by this command",
            local->name, local->config.existing ? "cluster.existing" : "no number in voters");
    if (!local->state.candidate || local->kept_out || voters->bootstrap.history_ms != 0 ||
        voters->identity->reports.count != 0)
        return change_refuse(out, "cluster_exists",
                             "%s has seen a cluster, which may still exist; see dunlin status",
                             local->name);
    struct quorum q = quorum_survey(voters->peers);
    bool wins_tie = q.first[0] != '\0';
    uint32_t needed = quorum_size(voters->peers, &q, wins_tie);
    if (needed < quorum_majority(&q, wins_tie)) needed = quorum_majority(&q, wins_tie);
    return (swim_joined(voters->peers->swim) && (q.seen >= needed || !RULE(INIT_NEEDS_MOST))) ||
           change_refuse(
               out, "too_few_candidates",
               "%s sees %u of the %u candidates needed for a cluster; start the others, or "
               "take unused addresses out of join",
               local->name, q.seen, needed);
}

static void set_gossip(struct voters *voters, bool initiates)
{
    if (voters->local->state.initiates == initiates) return;
    voters->local->state.initiates = initiates;
    members_announce(voters->peers);
}

void init_ask(struct voters *voters, bool dry_run, struct change_verdict *out)
{
    const struct local *local = voters->local;
    if (knows_cluster(voters)) {
        /* The command that has founded the cluster ends when clients can use it. */
        out->done = !voters->identity->unconfirmed && !local->state.initiates;
        return;
    }
    if (!may_found(voters, out) || dry_run) return;
    if (!local->state.initiates)
        dun_log(voters->shared->log, DUN_LOG_INFO, "cluster_init name=%s", local->name);
    voters->init.gossip_until_ms = voters->shared->now_ms + GOSSIP_MS;
    set_gossip(voters, true);
}

void init_tick(struct voters *voters)
{
    const struct local *local = voters->local;
    uint64_t now_ms = voters->shared->now_ms;
    if (local->state.ready) voters->init = (struct init){};
    set_gossip(voters, now_ms < voters->init.gossip_until_ms);
    if (local->config.voters_wanted == 0 || (knows_cluster(voters) && !init_is_in_force(voters)))
        return;
    struct quorum q = quorum_survey(voters->peers);
    if (q.any_initiates) voters->init.force_until_ms = now_ms + FORCE_MS;
    if (q.any_ready) voters->init.force_until_ms = 0;
}
