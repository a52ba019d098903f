/* cluster/voters/bootstrap.c: chooses the founders of a cluster when no file lists them.
 * Why: the machines of an autoscaling group all have the same file, and nobody knows their names.
 * (1) Each candidate gossips which founders it would choose. A choice counts once a quorum of
 *     candidates has made it (peers/quorum.h). Candidates can change their choice, so a cluster
 *     does not serve until it is confirmed (identity/confirm.c).
 * (2) A peer that has seen a cluster does not found another: the first may still be running behind
 *     a partition. */
#include "cluster/voters/voters.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cluster/peers/quorum.h"
#include "cluster/rules.h"

enum {
    CHOICE_SETTLE_MS = 500, /* we gossip our choice once it has not changed for so long */
    /* How long we keep the agreed founders, once a cluster has appeared or the agreement has ended.
     * Also how long we remember a cluster that we no longer see. */
    FOUNDING_MS = 10000,
};

static bool has_chosen(const struct swim_member *m, uint64_t choice)
{
    struct meta meta;
    return m->state == SWIM_ALIVE && meta_read(m->meta, &meta) && meta.state.candidate &&
           (choice == 0 || meta.state.choice == choice);
}

/* Has a quorum of candidates chosen the founders with the hash @choice? With 0, any candidate
 * counts. Only the operator's command breaks a tie. */
static bool has_quorum(struct voters *voters, uint64_t choice)
{
    struct bootstrap *c = &voters->bootstrap;
    struct quorum q = quorum_survey(voters->peers);
    uint32_t count = 0;
    bool has_first = false;
    for (uint32_t i = 0; i < swim_count(voters->peers->swim); i++) {
        struct swim_member m = swim_member_at(voters->peers->swim, i);
        if (!has_chosen(&m, choice)) continue;
        count++;
        has_first |= strcmp(m.name, q.first) == 0;
    }
    c->seen = q.seen;
    c->needed = quorum_size(voters->peers, &q, has_first && init_is_in_force(voters));
    return count >= c->needed;
}

static bool all_alive(const struct voters *voters, const struct roster *names)
{
    for (uint32_t k = 0; k < names->count; k++)
        if (!gossip_can_vote(voters->peers, names->names[k])) return false;
    return true;
}

static void choose_founders(struct voters *voters)
{
    DUN_ASSERT(voters->groups->voters.count == 0);
    struct bootstrap *c = &voters->bootstrap;
    struct roster choice = {0};
    if (has_quorum(voters, 0) && !init_is_awaited(voters)) {
        uint32_t count;
        struct plan_peer *candidates = survey_candidates(voters, &count);
        choice = plan_founders(candidates, count, voters->local->config.voters_wanted);
        dun_free(candidates);
    }
    if (roster_same_names(&choice, &c->choice)) return;
    c->choice = choice;
    c->choice_ms = voters->shared->now_ms;
}

static void found_tick(struct voters *voters)
{
    DUN_ASSERT(voters->local->config.voters_wanted != 0);
    struct bootstrap *c = &voters->bootstrap;
    bool over = c->history_ms != 0 && voters->shared->now_ms - c->history_ms >= FOUNDING_MS;
    /* Candidates may restart and choose other founders, so check that enough still agree. */
    if (!c->agreed || has_quorum(voters, voters->local->state.choice))
        c->agreed_ms = voters->shared->now_ms;
    over |= c->history_ms == 0 && voters->shared->now_ms - c->agreed_ms >= FOUNDING_MS;
    if (c->agreed && !over && all_alive(voters, &c->choice)) return;
    if (c->agreed || over) c->choice = (struct roster){0};
    c->agreed = false;
    bool may_found =
        c->history_ms == 0 && !voters->local->kept_out && !voters->local->config.existing;
    if (may_found && voters->groups->voters.count == 0) choose_founders(voters);
    bool settled = c->choice.count == voters->local->config.voters_wanted &&
                   voters->shared->now_ms - c->choice_ms >= CHOICE_SETTLE_MS;
    uint64_t choice = settled ? roster_hash(&c->choice, voters->groups->count) : 0;
    if (choice != voters->local->state.choice) {
        voters->local->state.choice = choice;
        members_announce(voters->peers);
    }
    c->agreed = settled && has_quorum(voters, choice);
}

/* A cluster whose majority may be at the silent join addresses may still serve. An edge that knows
 * the voters has a better test, may_be_candidate() in node_role.c. */
static bool may_forget_cluster(const struct voters *voters)
{
    const struct bootstrap *c = &voters->bootstrap;
    if (voters->shared->now_ms - c->sighted_ms < FOUNDING_MS) return false;
    return c->knows_voters || !RULE(HOLDER_REMEMBERS) ||
           quorum_survey(voters->peers).silent <= voters->local->config.voters_wanted / 2;
}

/* Records whether a cluster exists, so that we do not found a second one. A replica that has been
 * ready remembers the cluster for good. A peer that has only seen it forgets it when it can.
 * Otherwise a restart of all machines could leave nobody to found a new cluster, because the peers
 * that come back early still see the old one. */
static void note_history(struct voters *voters)
{
    struct bootstrap *c = &voters->bootstrap;
    if (voters->peers->sees_history || voters->local->state.has_history ||
        (voters->local->was_ready && role_replicates(voters->role))) {
        c->sighted_ms = groups_stamp(voters->groups);
        if (c->history_ms == 0) c->history_ms = c->sighted_ms;
    } else if (c->history_ms != 0 && may_forget_cluster(voters)) {
        c->history_ms = 0;
    }
}

void bootstrap_tick(struct voters *voters)
{
    if (voters->local->config.voters_wanted == 0) return;
    if (!swim_joined(voters->peers->swim)) {
        (void)has_quorum(voters, 0); /* The status shows the numbers. */
        return;
    }
    note_history(voters);
    found_tick(voters);
}
