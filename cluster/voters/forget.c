/* cluster/voters/forget.c: declares a voter's state lost ("gives it up", or "forgets" it).
 * The cluster may have no majority then, so nothing can be recorded. The peer that took the command
 * repeats it with each heartbeat, until the voter is no member any more. */
#include "cluster/voters/voters.h"

#include "base/assert.h"

static void mark_forgotten(struct voters *voters, uint32_t slot)
{
    DUN_ASSERT(slot != voters->shared->replicas.self);
    struct contact *p = &voters->peers->contacts[slot];
    if (!p->forgotten)
        dun_log(voters->shared->log, DUN_LOG_WARN,
                "forgotten peer=%s why=\"it was declared lost: its memory no longer counts\" "
                "remedy=\"none needed: if it comes back, it gets all state from the others\"",
                voters->shared->replicas.names[slot]);
    p->forgotten = true;
}

/* Returns true if the voter runs, and we only do not hear it because we drop its packets. */
static bool is_shunned_voter(const struct voters *voters, uint32_t slot)
{
    struct meta meta;
    return voters->local->kept_out && voters->peers->contacts[slot].shunned &&
           gossip_find_live(voters->peers, voters->shared->replicas.names[slot], &meta);
}

void forget_ask(struct voters *voters, const char *name, struct change_verdict *out)
{
    uint32_t slot = replicas_find(&voters->shared->replicas, name);
    if (!role_replicates(voters->role) || voters->groups->member_slots == 0)
        change_refuse(out, "voters_unknown", "this peer reaches no voter; ask one that does");
    else if (slot == REPLICA_NONE || slot == voters->shared->replicas.self ||
             !replica_in(voters->groups->member_slots, slot))
        change_refuse(out, "unknown_voter", "no other voter has this name, says %s",
                      voters->local->name);
    else if (contact_is_heard(voters->peers, slot) || gossip_holds_history(voters->peers, name) ||
             stray_by_name(voters->identity) || is_shunned_voter(voters, slot))
        change_refuse(out, "voter_alive", "this voter is alive and heard; nothing is forgotten");
    else
        mark_forgotten(voters, slot);
}

/* Gives up a silent voter once a group has waited loss_timeout for it to vote for a new era. */
static void forget_missing(struct voters *voters)
{
    const struct vsr_shared *shared = voters->shared;
    uint64_t missing = groups_missing(voters->groups);
    uint32_t heard = 0;
    /* After a pause of this process, the silence may be our own fault, so restart the timeout. */
    bool paused = shared->now_ms - voters->schedule->ticked_ms > CONTACT_FRESH_MS;
    for (uint32_t i = 0; i < shared->replicas.count; i++)
        heard += replica_in(voters->groups->voter_slots, i) &&
                 (shared->fresh[i] || i == shared->replicas.self);
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        struct contact *p = &voters->peers->contacts[i];
        bool missed = replica_in(missing, i) && heard >= voters->groups->voters.quorum &&
                      !contact_is_heard(voters->peers, i) && !is_shunned_voter(voters, i);
        if (!missed || paused || p->missed_ms == 0) p->missed_ms = missed ? shared->now_ms : 0;
        if (p->missed_ms != 0 &&
            shared->now_ms - p->missed_ms >= voters->local->config.loss_timeout_ms)
            mark_forgotten(voters, i);
    }
}

static bool is_still_member(const struct voters *voters, uint32_t slot)
{
    for (uint32_t g = 0; g < voters->groups->count; g++) {
        const struct roster *r = vsr_roster(voters->groups->at[g]);
        uint32_t seat = roster_find(r, voters->shared->replicas.names[slot]);
        if (vsr_status(voters->groups->at[g]) == VSR_RECOVERING ||
            (seat < r->count && !dun_id_is_none(r->ids[seat])))
            return true;
    }
    return false;
}

static void update_given_up(struct voters *voters)
{
    struct vsr_shared *shared = voters->shared;
    bool force = voters->change.until_ms != 0 && voters->change.type == WIRE_WISH_FORCE;
    shared->forced.count = 0;
    if (force) shared->forced = voters->change.names;
    shared->given_up = 0;
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        struct contact *p = &voters->peers->contacts[i];
        bool asked = p->forgotten || shared->now_ms < p->forgotten_until_ms ||
                     (force && !roster_has(&shared->forced, shared->replicas.names[i]));
        if (i == shared->replicas.self) continue;
        if (asked && !contact_is_heard(voters->peers, i)) shared->given_up |= replica_bit(i);
        if (p->forgotten && (!replica_in(shared->given_up, i) || !is_still_member(voters, i)))
            p->forgotten = false;
    }
}

void forget_tick(struct voters *voters, bool heartbeat)
{
    if (voters->local->config.loss_timeout_ms != 0) forget_missing(voters);
    update_given_up(voters);
    if (!heartbeat) return;
    for (uint32_t i = 0; i < voters->shared->replicas.count; i++) {
        if (!voters->peers->contacts[i].forgotten) continue;
        struct roster name = {0};
        roster_add(&name, voters->shared->replicas.names[i], (struct dun_id){0, 0});
        pending_send_wish(voters, WIRE_WISH_FORGET, 0, &name);
    }
}
