/* cluster/voters/bootstrap.c: voters chosen without a list: founding a cluster, and replacing a voter
 * that stays dead.
 * Why: machines of an autoscaling group all have the same file, and nobody knows their names.
 * (1) Each candidate gossips whom it would choose. A choice counts once bootstrap_expect candidates
 *     have made it, so two clusters need twice as many, or candidates that change their mind.
 * (2) A peer that has seen a cluster founds no other: it may only be cut off from the first.
 * (3) A replacement is an ordinary change of one name. It needs a quorum, and keeps the size. */
#include "cluster/node_internal.h"

#include "base/assert.h"

enum {
    CHOICE_SETTLE_MS = 500, /* a choice is gossiped when no better candidate has come for so long */
    FOUNDING_MS = 10000,    /* it is kept for so long after the first group has begun */
    CANDIDATE_ALIVE_MS = 10000, /* a replacement must have been alive for so long */
};

static bool read_candidate(const struct swim_member *m, struct node_meta *meta)
{
    return m->state == SWIM_ALIVE && node_meta_read(m->meta, meta) && meta->state.candidate;
}

static uint32_t in_zone(const struct node *n, const struct roster *chosen, struct dun_slice zone)
{
    uint32_t count = 0;
    for (uint32_t k = 0; k < chosen->count; k++) {
        struct swim_member m;
        count +=
            swim_find(n->swim, chosen->names[k], &m) && dun_slice_eq(node_meta_zone(m.meta), zone);
    }
    return count;
}

/* The candidate in the zone that has fewest of @chosen, and of those the first by name. It is neither
 * one of them nor a voter. false: there is none. */
static bool best_candidate(const struct node *n, const struct roster *chosen,
                           struct swim_member *best)
{
    uint32_t fewest = UINT32_MAX;
    const char *first = "";
    for (uint32_t i = 0; i < swim_count(n->swim); i++) {
        struct swim_member m = swim_member_at(n->swim, i);
        struct node_meta meta;
        if (!read_candidate(&m, &meta) || roster_has(chosen, m.name) ||
            roster_has(&n->voters, m.name))
            continue;
        uint32_t count = in_zone(n, chosen, meta.zone);
        if (count > fewest || (count == fewest && strcmp(m.name, first) > 0)) continue;
        fewest = count;
        first = m.name;
        *best = m;
    }
    return fewest != UINT32_MAX;
}

/* ---- founding ---- */

/* Of the candidates that gossip @choice; of all if that is 0. */
static uint32_t count_candidates(const struct node *n, uint64_t choice)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < swim_count(n->swim); i++) {
        struct swim_member m = swim_member_at(n->swim, i);
        struct node_meta meta;
        count += read_candidate(&m, &meta) && (choice == 0 || meta.state.choice == choice);
    }
    return count;
}

static bool all_alive(const struct node *n, const struct roster *names)
{
    for (uint32_t k = 0; k < names->count; k++)
        if (!node_members_can_vote(n, names->names[k])) return false;
    return true;
}

static void choose(struct node *n)
{
    struct node_candidates *c = &n->candidates;
    struct roster choice = {0};
    struct swim_member m;
    c->seen = count_candidates(n, 0);
    while (c->seen >= n->config.bootstrap_expect && choice.count < n->config.voters_wanted &&
           best_candidate(n, &choice, &m))
        roster_add(&choice, m.name, (struct dun_id){0, 0});
    if (roster_same_names(&choice, &c->choice)) return;
    c->choice = choice;
    c->choice_ms = n->shared.now_ms;
}

static void found_tick(struct node *n)
{
    struct node_candidates *c = &n->candidates;
    bool over = c->history_ms != 0 && n->shared.now_ms - c->history_ms >= FOUNDING_MS;
    /* Those that agreed may have restarted, and chosen others. */
    if (!c->agreed || count_candidates(n, n->state.choice) >= n->config.bootstrap_expect)
        c->agreed_ms = n->shared.now_ms;
    over |= c->history_ms == 0 && n->shared.now_ms - c->agreed_ms >= FOUNDING_MS;
    if (c->agreed && !over && all_alive(n, &c->choice)) return;
    if (c->agreed || over) c->choice = (struct roster){0};
    c->agreed = false;
    bool may_found = c->history_ms == 0 && n->unupgraded[0] == '\0' && !n->config.existing;
    if (may_found && n->voters.count == 0) choose(n);
    bool settled = c->choice.count == n->config.voters_wanted &&
                   n->shared.now_ms - c->choice_ms >= CHOICE_SETTLE_MS;
    uint64_t choice = settled ? roster_hash(&c->choice, n->config.group_count) : 0;
    if (choice != n->state.choice) {
        n->state.choice = choice;
        node_meta_announce(n);
    }
    c->agreed = settled && count_candidates(n, choice) >= n->config.bootstrap_expect;
}

/* ---- replacing ---- */

/* The slot of the voter that nobody has heard for longest; REPLICA_NONE: all are heard. */
static uint32_t longest_dead(struct node *n)
{
    uint32_t dead = REPLICA_NONE;
    for (uint32_t i = 0; i < n->shared.replicas.count; i++) {
        struct node_peer *p = &n->peers[i];
        bool unheard = n->shared.contact && replica_in(n->voter_slots, i) &&
                       i != n->shared.replicas.self && !node_peer_heard(n, i);
        if (!unheard || p->unheard_ms == 0) p->unheard_ms = unheard ? node_stamp(n) : 0;
        if (unheard && (dead == REPLICA_NONE || p->unheard_ms < n->peers[dead].unheard_ms))
            dead = i;
    }
    return dead;
}

static void replace_tick(struct node *n)
{
    struct node_candidates *c = &n->candidates;
    uint32_t dead = longest_dead(n);
    uint64_t after_ms = n->config.replace_after_ms;
    struct roster names = {0};
    struct swim_member m;
    /* Leave it to the new primary, which takes our wish for an operator's and so waits for all voters. */
    if (n->wish.automatic && vsr_status(n->groups[0]) == VSR_NORMAL &&
        !vsr_is_primary(n->groups[0]))
        n->wish = (struct node_wish){0};
    for (uint32_t k = 0; k < n->voters.count; k++)
        if (strcmp(n->voters.names[k], n->shared.replicas.names[dead]) != 0)
            roster_add(&names, n->voters.names[k], (struct dun_id){0, 0});
    if (dead == REPLICA_NONE || !best_candidate(n, &names, &m)) {
        c->spare_boot = 0;
        /* The voter is back before its replacement was ready. */
        if (dead == REPLICA_NONE && n->wish.automatic) n->wish = (struct node_wish){0};
        return;
    }
    if (m.boot != c->spare_boot) c->spare_ms = n->shared.now_ms;
    c->spare_boot = m.boot;
    uint64_t alive_ms = after_ms < CANDIDATE_ALIVE_MS ? after_ms : CANDIDATE_ALIVE_MS;
    if (vsr_waited_ms(&n->shared, n->peers[dead].unheard_ms) < after_ms ||
        n->shared.now_ms - c->spare_ms < alive_ms || n->wish.until_ms != 0 ||
        !vsr_is_primary(n->groups[0]) || !vsr_works(n->groups[0]))
        return;
    dun_log(n->config.log, DUN_LOG_WARN,
            "voter_replaced voter=%s by=%s why=\"nobody has heard it for replace_after\"",
            n->shared.replicas.names[dead], m.name);
    roster_add(&names, m.name, (struct dun_id){0, 0});
    node_change_wish(n, WIRE_WISH_VOTERS, &names, true);
}

/* A peer that has served a cluster waits for it for ever; for an edge, see node_role.c. One that has only heard of it is as new as
 * any other: when all machines restart, the first ones still hear of the last. */
static void note_history(struct node *n)
{
    struct node_candidates *c = &n->candidates;
    if (n->sees_history || n->state.has_history || (n->was_ready && !n->edge.dormant)) {
        c->sighted_ms = node_stamp(n);
        if (c->history_ms == 0) c->history_ms = c->sighted_ms;
    } else if (n->shared.now_ms - c->sighted_ms >= FOUNDING_MS) {
        c->history_ms = 0;
    }
}

void node_candidates_tick(struct node *n)
{
    if (n->config.voters_wanted == 0 || !swim_joined(n->swim)) return;
    note_history(n);
    found_tick(n);
    if (n->config.replace_after_ms != 0 && vsr_status(n->groups[0]) != VSR_RECOVERING)
        replace_tick(n);
}
