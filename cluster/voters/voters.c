/* cluster/voters/voters.c: derives the voters from the groups' configurations. */
#include "cluster/voters/voters.h"

#include "base/assert.h"

static uint64_t slots_of(struct voters *voters, const struct roster *names)
{
    DUN_ASSERT(names->count <= DUN_VOTERS_MAX);
    uint64_t slots = 0;
    for (uint32_t k = 0; k < names->count; k++)
        slots |= replica_bit(replicas_add(&voters->shared->replicas, names->names[k]));
    return slots;
}

static void set_voters(struct voters *voters, const struct roster *names)
{
    char text[ROSTER_TEXT_MAX];
    const char *needed[DUN_VOTERS_MAX];
    if (roster_same_names(names, &voters->groups->voters)) return;
    if (voters->local->state.has_history)
        dun_log(voters->shared->log, DUN_LOG_INFO, "voters names=%s", roster_text(names, text));
    past_voters_add(&voters->seen, &voters->groups->voters);
    voters->groups->voters = *names;
    voters->peers->survey_due |= voters->groups->has_all;
    voters->groups->voter_slots = slots_of(voters, names);
    for (uint32_t k = 0; k < names->count; k++)
        needed[k] = names->names[k];
    swim_set_needed(voters->peers->swim, needed, names->count);
}

static void count_groups(struct voters *voters)
{
    uint32_t with_state = groups_with_state(voters->groups);
    voters->groups->member_slots = 0;
    for (uint32_t g = 0; g < voters->groups->count; g++)
        voters->groups->member_slots |= vsr_seats(voters->groups->at[g]);
    if (with_state != 0 && !voters->local->state.has_history) {
        voters->local->state.has_history = voters->peers->survey_due = true;
        voters->local->state.level = groups_own_level(voters->groups);
        members_announce(voters->peers);
    }
    if (with_state != voters->groups->count || voters->groups->has_all) return;
    voters->groups->has_all = voters->peers->survey_due = true;
}

void voters_update(struct voters *voters)
{
    struct vsr_shared *shared = voters->shared;
    const struct roster *names = vsr_roster(voters->groups->at[0]);
    voters->groups->reconfigurations = shared->seals;
    count_groups(voters);
    /* We may have other groups but not group 0, if all peers that held group 0 were lost while we
     * were still copying. Then take the voters from the first group that we have. */
    for (uint32_t g = 1;
         names->count == 0 && voters->local->state.has_history && g < voters->groups->count; g++)
        names = vsr_roster(voters->groups->at[g]);
    if (names->count == 0 && voters->bootstrap.agreed) names = &voters->bootstrap.choice;
    if (names->count == 0 && voters->local->listed) names = &voters->local->file_voters;
    set_voters(voters, names);
    pending_refresh(voters);
    shared->founders = shared->forced.count != 0 ? shared->forced : voters->groups->voters;
    voters->groups->member_slots |= voters->groups->voter_slots;
    voters->groups->wanted_slots =
        voters->groups->member_slots |
        (voters->change.until_ms != 0 ? slots_of(voters, &voters->change.names) : 0);
}

void voters_receive(struct voters *voters, uint32_t from, const struct wire_frame *f)
{
    DUN_ASSERT(from != voters->shared->replicas.self);
    if (f->type == WIRE_LEVEL) {
        level_receive(voters, f->request);
        return;
    }
    if (f->type == WIRE_WISH && f->wish == WIRE_WISH_FORGET) {
        uint32_t slot = replicas_find(&voters->shared->replicas, f->roster.names[0]);
        voters->peers->contacts[slot].forgotten_until_ms = voters->shared->now_ms + VOTERS_LEASE_MS;
        return;
    }
    pending_receive(voters, from, f);
}

void voters_check(const struct voters *voters)
{
    const struct pending_change *c = &voters->change;
    const struct bootstrap *b = &voters->bootstrap;
    DUN_ASSERT(c->until_ms != 0 || (!c->ours && c->names.count == 0));
    DUN_ASSERT(c->until_ms == 0 || (c->id == 0) == (c->type == WIRE_WISH_FORCE));
    DUN_ASSERT(!c->ours || c->id == 0);
    DUN_ASSERT(c->type != WIRE_WISH_FORGET);
    DUN_ASSERT(!replica_in(voters->shared->given_up, voters->shared->replicas.self));
    DUN_ASSERT(b->choice.count <= voters->local->config.voters_wanted);
    DUN_ASSERT(!b->agreed || b->choice.count == voters->local->config.voters_wanted);
    DUN_ASSERT(b->history_ms <= b->sighted_ms);
}
