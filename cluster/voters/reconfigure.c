/* cluster/voters/reconfigure.c: chooses and proposes the next members of each group. */
#include "cluster/voters/voters.h"

#include "base/assert.h"
#include "cluster/rules.h"

/* Copies @names to @to, and fills in each peer's id. Returns false if the reconfiguration must wait
 * for a new member to catch up. We wait only for one that sends us packets, or that a pending
 * change names. */
static bool choose_ids(const struct voters *voters, const struct vsr *v, const struct roster *names,
                       struct roster *to)
{
    DUN_ASSERT(vsr_is_primary(v));
    const struct vsr_shared *shared = voters->shared;
    const struct roster *now = vsr_roster(v);
    *to = *names;
    for (uint32_t k = 0; k < names->count; k++) {
        uint32_t slot = replicas_find(&shared->replicas, names->names[k]);
        uint32_t seat = roster_find(now, names->names[k]);
        if (vsr_peer_keeps_up(v, slot))
            to->ids[k] = shared->replicas.ids[slot];
        else if (replica_in(shared->given_up, slot))
            to->ids[k] = (struct dun_id){0, 0};
        else if (seat < now->count)
            to->ids[k] = now->ids[seat];
        else if (shared->fresh[slot] || names == &voters->change.names)
            return false;
    }
    return true;
}

static bool may_change_names(const struct voters *voters)
{
    const struct pending_change *w = &voters->change;
    const struct roster *now = vsr_roster(voters->groups->at[0]);
    if (w->until_ms == 0 || w->type != WIRE_WISH_VOTERS ||
        w->from != roster_hash(now, voters->groups->count) ||
        groups_with_names(voters->groups, now) != voters->groups->count)
        return false;
    uint32_t storing = 0;
    for (uint32_t k = 0; k < w->names.count; k++) {
        uint32_t slot = replicas_find(&voters->shared->replicas, w->names.names[k]);
        uint32_t seat = roster_find(now, w->names.names[k]);
        if (seat == now->count &&
            survey_groups_held(voters, w->names.names[k]) != voters->groups->count)
            return false;
        /* A replacement need not wait for the voters that stay: it swaps only one name, so
         * the old and the new quorums overlap. */
        bool excused =
            seat < now->count && (dun_id_is_none(now->ids[seat]) || w->cause == CAUSE_REPLACE);
        bool stores = vsr_peer_holds(voters->groups->at[0], slot, rules_next_voters_hold(w->op));
        if (!excused && !stores) return false;
        storing += stores;
    }
    return storing >= w->names.quorum &&
           !RULE_IF(SEAL_AWAITS_RECORD, vsr_has_unapplied(voters->groups->at[0], STORE_OP_INTENT));
}

/* Returns NULL if @group is to keep its members' names. */
static const struct roster *next_names(const struct voters *voters, uint32_t group)
{
    const struct vsr *first = voters->groups->at[0];
    if (voters->change.until_ms != 0 && voters->change.type == WIRE_WISH_FORCE)
        return &voters->change.names;
    if (group == 0) return may_change_names(voters) ? &voters->change.names : NULL;
    bool known = !vsr_outdated(first) && vsr_works(first);
    return known ? vsr_roster(first) : NULL;
}

static bool propose_members(struct voters *voters, uint32_t group, const struct roster *names)
{
    struct vsr *v = voters->groups->at[group];
    struct roster to;
    if (names == NULL || !choose_ids(voters, v, names, &to) || roster_equal(&to, vsr_roster(v)))
        return false;
    return vsr_seal(v, &to) == DUN_OK; /* on failure, the next tick tries again */
}

static bool is_settled(const struct voters *voters, const struct vsr *v)
{
    return voters->change.until_ms == 0 && voters->shared->given_up == 0 &&
           vsr_seats(v) == voters->groups->voter_slots && vsr_members(v) == vsr_seats(v);
}

bool reconfigure_group(struct voters *voters, uint32_t group)
{
    DUN_ASSERT(group < voters->groups->count);
    const struct vsr *v = voters->groups->at[group];
    if (!vsr_is_primary(v) || vsr_moving(v) || is_settled(voters, v)) return false;
    return propose_members(voters, group, next_names(voters, group)) ||
           propose_members(voters, group, vsr_roster(v));
}
