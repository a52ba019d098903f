/* cluster/voters/bootstrap.c: chooses voters when no configuration file lists them: the founders of
 * a cluster, and the replacement of a voter that stays dead.
 * Why: the machines of an autoscaling group all have the same file, and nobody knows their names.
 * (1) Each candidate gossips which founders it would choose. A choice counts once bootstrap_expect
 *     candidates have made it. So a second cluster can arise only if there are at least twice
 *     that many candidates, or if candidates change their choice.
 * (2) A peer that has seen a cluster does not found another: the first may still be running behind
 *     a partition.
 * (3) A replacement is an ordinary change of one name. It needs a quorum, and keeps the number of
 *     voters. */
#include "cluster/voters/voters.h"

#include "base/assert.h"

enum {
    CHOICE_SETTLE_MS = 500, /* we gossip our choice once it has not changed for so long */
    /* How long we keep the agreed founders, once a cluster has appeared or the agreement has ended.
     * Also how long we remember a cluster that we no longer see. */
    FOUNDING_MS = 10000,
    CANDIDATE_ALIVE_MS = 10000, /* a replacement must have been alive for so long */
};

static bool read_candidate(const struct swim_member *m, struct meta *meta)
{
    return m->state == SWIM_ALIVE && meta_read(m->meta, meta) && meta->state.candidate;
}

static uint32_t count_in_zone(const struct voters *voters, const struct roster *chosen,
                              struct dun_slice zone)
{
    uint32_t count = 0;
    for (uint32_t k = 0; k < chosen->count; k++) {
        struct swim_member m;
        count += swim_find(voters->peers->swim, chosen->names[k], &m) &&
                 dun_slice_eq(node_meta_zone(m.meta), zone);
    }
    return count;
}

/* Spreads the voters over zones: prefers the zone with the fewest peers of @chosen, and then the
 * name that sorts first. */
static bool best_candidate(const struct voters *voters, const struct roster *chosen,
                           struct swim_member *best)
{
    uint32_t fewest = UINT32_MAX;
    const char *first = "";
    for (uint32_t i = 0; i < swim_count(voters->peers->swim); i++) {
        struct swim_member m = swim_member_at(voters->peers->swim, i);
        struct meta meta;
        if (!read_candidate(&m, &meta) || roster_has(chosen, m.name) ||
            roster_has(&voters->groups->voters, m.name))
            continue;
        uint32_t count = count_in_zone(voters, chosen, meta.zone);
        if (count > fewest || (count == fewest && strcmp(m.name, first) > 0)) continue;
        fewest = count;
        first = m.name;
        *best = m;
    }
    return fewest != UINT32_MAX;
}

/* ---- founding ---- */

/* Counts the live candidates whose chosen founders have the hash @choice, or all if it is 0. */
static uint32_t count_candidates(const struct voters *voters, uint64_t choice)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < swim_count(voters->peers->swim); i++) {
        struct swim_member m = swim_member_at(voters->peers->swim, i);
        struct meta meta;
        count += read_candidate(&m, &meta) && (choice == 0 || meta.state.choice == choice);
    }
    return count;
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
    struct swim_member m;
    c->seen = count_candidates(voters, 0);
    while (c->seen >= voters->local->config.bootstrap_expect &&
           choice.count < voters->local->config.voters_wanted &&
           best_candidate(voters, &choice, &m))
        roster_add(&choice, m.name, (struct dun_id){0, 0});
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
    if (!c->agreed || count_candidates(voters, voters->local->state.choice) >=
                          voters->local->config.bootstrap_expect)
        c->agreed_ms = voters->shared->now_ms;
    over |= c->history_ms == 0 && voters->shared->now_ms - c->agreed_ms >= FOUNDING_MS;
    if (c->agreed && !over && all_alive(voters, &c->choice)) return;
    if (c->agreed || over) c->choice = (struct roster){0};
    c->agreed = false;
    bool may_found = c->history_ms == 0 && voters->peers->unupgraded[0] == '\0' &&
                     !voters->local->config.existing;
    if (may_found && voters->groups->voters.count == 0) choose_founders(voters);
    bool settled = c->choice.count == voters->local->config.voters_wanted &&
                   voters->shared->now_ms - c->choice_ms >= CHOICE_SETTLE_MS;
    uint64_t choice = settled ? roster_hash(&c->choice, voters->groups->count) : 0;
    if (choice != voters->local->state.choice) {
        voters->local->state.choice = choice;
        members_announce(voters->peers);
    }
    c->agreed =
        settled && count_candidates(voters, choice) >= voters->local->config.bootstrap_expect;
}

/* ---- replacing ---- */

/* Returns the slot of the voter that has been silent to all peers for longest, or REPLICA_NONE if
 * none is silent or we have no majority. Also updates each contact's unheard_ms. */
static uint32_t longest_dead(struct voters *voters)
{
    uint32_t dead = REPLICA_NONE;
    for (uint32_t i = 0; i < voters->shared->replicas.count; i++) {
        struct contact *p = &voters->peers->contacts[i];
        bool unheard = voters->shared->contact && replica_in(voters->groups->voter_slots, i) &&
                       i != voters->shared->replicas.self && !contact_is_heard(voters->peers, i);
        if (!unheard || p->unheard_ms == 0)
            p->unheard_ms = unheard ? groups_stamp(voters->groups) : 0;
        if (unheard &&
            (dead == REPLICA_NONE || p->unheard_ms < voters->peers->contacts[dead].unheard_ms))
            dead = i;
    }
    return dead;
}

static void replace_tick(struct voters *voters)
{
    DUN_ASSERT(voters->local->config.replace_after_ms != 0);
    struct bootstrap *c = &voters->bootstrap;
    uint32_t dead = longest_dead(voters);
    uint64_t after_ms = voters->local->config.replace_after_ms;
    struct roster names = {0};
    struct swim_member m;
    /* Cancel our automatic replacement if another peer has become the primary of group 0. That peer
     * would mistake it for an operator's change, and wait for all voters. */
    if (voters->change.automatic && vsr_status(voters->groups->at[0]) == VSR_NORMAL &&
        !vsr_is_primary(voters->groups->at[0]))
        voters->change = (struct pending_change){0};
    for (uint32_t k = 0; k < voters->groups->voters.count; k++)
        if (strcmp(voters->groups->voters.names[k], voters->shared->replicas.names[dead]) != 0)
            roster_add(&names, voters->groups->voters.names[k], (struct dun_id){0, 0});
    if (dead == REPLICA_NONE || !best_candidate(voters, &names, &m)) {
        c->spare_boot = 0;
        /* The dead voter came back before its replacement was ready, so cancel the change. */
        if (dead == REPLICA_NONE && voters->change.automatic)
            voters->change = (struct pending_change){0};
        return;
    }
    if (m.boot != c->spare_boot) c->spare_ms = voters->shared->now_ms;
    c->spare_boot = m.boot;
    uint64_t alive_ms = after_ms < CANDIDATE_ALIVE_MS ? after_ms : CANDIDATE_ALIVE_MS;
    if (vsr_waited_ms(voters->shared, voters->peers->contacts[dead].unheard_ms) < after_ms ||
        voters->shared->now_ms - c->spare_ms < alive_ms || voters->change.until_ms != 0 ||
        !vsr_is_primary(voters->groups->at[0]) || !vsr_works(voters->groups->at[0]))
        return;
    dun_log(voters->shared->log, DUN_LOG_WARN,
            "voter_replaced voter=%s by=%s why=\"nobody has heard it for replace_after\"",
            voters->shared->replicas.names[dead], m.name);
    roster_add(&names, m.name, (struct dun_id){0, 0});
    change_begin(voters, WIRE_WISH_VOTERS, &names, true);
}

/* Records whether a cluster exists, so that we do not found a second one. A replica that has been
 * ready remembers the cluster for good. Edges are held back by may_be_candidate() in node_role.c.
 * A peer that has only seen the cluster forgets it FOUNDING_MS after the last sighting. Otherwise a
 * restart of all machines could leave nobody to found a new cluster, because the peers that come
 * back early still see the old one. */
static void note_history(struct voters *voters)
{
    struct bootstrap *c = &voters->bootstrap;
    if (voters->peers->sees_history || voters->local->state.has_history ||
        (voters->local->was_ready && role_replicates(voters->role))) {
        c->sighted_ms = groups_stamp(voters->groups);
        if (c->history_ms == 0) c->history_ms = c->sighted_ms;
    } else if (voters->shared->now_ms - c->sighted_ms >= FOUNDING_MS) {
        c->history_ms = 0;
    }
}

void bootstrap_tick(struct voters *voters)
{
    if (voters->local->config.voters_wanted == 0 || !swim_joined(voters->peers->swim)) return;
    note_history(voters);
    found_tick(voters);
    if (voters->local->config.replace_after_ms != 0 &&
        vsr_status(voters->groups->at[0]) != VSR_RECOVERING)
        replace_tick(voters);
}
