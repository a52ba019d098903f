/* cluster/voters/change.c: the operator's commands that change the voters, or declare a voter's
 * state lost ("give it up", or "forget" it).
 * The peer that gets the command checks the change, and repeats it to the other replicas with each
 * heartbeat until it is done. If that peer stops, the change expires after LEASE_MS. The primaries
 * carry the change out (reconfigure.c). A change that is forced without a majority takes effect
 * through a new era. */
#include "cluster/voters/voters.h"

#include "base/assert.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    LEASE_MS = 1000,        /* counts from the last repeat of a change */
    CHANGE_MS_MAX = 600000, /* long enough for a newcomer to copy a large store */
    FORCE_MS_MAX = 60000,
};

__attribute__((format(printf, 3, 4))) static bool refuse(struct change_verdict *out,
                                                         const char *code, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): false for a file that is built twice */
    (void)vsnprintf(out->reason, sizeof out->reason, fmt, ap);
    va_end(ap);
    out->code = code;
    return false;
}

/* Contact with a majority is not enough: a voter may have restarted without the state that made it
 * a member. */
static bool has_majority(const struct voters *voters)
{
    for (uint32_t g = 0; g < voters->groups->count; g++)
        if (vsr_era_lost(voters->groups->at[g])) return false;
    return voters->peers->hears_majority && groups_missing(voters->groups) == 0;
}

static bool all_can_vote(const struct voters *voters, const struct roster *names, bool force,
                         struct change_verdict *out)
{
    DUN_ASSERT(names->count != 0);
    const struct roster *now = vsr_roster(voters->groups->at[0]);
    const char *absent = NULL;
    uint32_t present = 0;
    for (uint32_t k = 0; k < names->count; k++) {
        const char *name = names->names[k];
        uint32_t seat = roster_find(now, name);
        if (seat == now->count || force) {
            if (!gossip_can_vote(voters->peers, name))
                return refuse(
                    out, "unknown_peer",
                    "no running peer of this release is named %s; start it with `join` and "
                    "the cluster key",
                    name);
            present++;
        } else if (contact_is_mutual(voters->peers,
                                     replicas_find(&voters->shared->replicas, name))) {
            present++;
        } else if (!dun_id_is_none(now->ids[seat])) {
            absent = name;
        }
    }
    if (present < names->quorum)
        return refuse(out, "would_lose_majority",
                      "only %u of these %u voters are in contact, and %u are needed; start the "
                      "others, or leave them out",
                      present, names->count, names->quorum);
    if (absent != NULL)
        return refuse(out, "voter_absent",
                      "%s is not in contact; start it, or remove or replace it in the same change",
                      absent);
    return true;
}

/* A forced change gives up the voters that are not in @names. Refuse the change if such a voter is
 * still running but cut off from our replication, because it would become a second cluster. */
static bool others_are_gone(const struct voters *voters, const struct roster *names,
                            struct change_verdict *out)
{
    if (stray_by_name(voters->identity))
        return refuse(out, "voter_alive", "%s still runs, under another cluster.name; correct that",
                      voters->identity->other.peer);
    for (uint32_t k = 0; k < voters->groups->voters.count; k++) {
        const char *name = voters->groups->voters.names[k];
        uint32_t slot = replicas_find(&voters->shared->replicas, name);
        if (slot == voters->shared->replicas.self || roster_has(names, name) ||
            contact_is_heard(voters->peers, slot) || !gossip_holds_history(voters->peers, name))
            continue;
        return refuse(out, "voter_alive",
                      "%s still runs, as the gossip shows; open the replication port both ways, or "
                      "stop it first",
                      name);
    }
    return true;
}

static bool may_change(const struct voters *voters, const struct roster *names, bool force,
                       struct change_verdict *out)
{
    uint32_t groups = voters->groups->count,
             done = groups_with_names(voters->groups, &voters->groups->voters);
    if (voters->peers->unupgraded[0] != '\0') {
        unupgraded_reason(voters->peers, out->reason, sizeof out->reason);
        out->code = "not_upgraded";
        return false;
    }
    if (!voters->local->state.has_history)
        return refuse(out, "no_majority", "%s has no state yet; ask a peer that has",
                      voters->local->name);
    if (force) return others_are_gone(voters, names, out) && all_can_vote(voters, names, true, out);
    if (!has_majority(voters))
        return refuse(out, "no_majority",
                      "no majority of the voters is left; start the missing ones, or give up what "
                      "only they hold with --force");
    bool same = roster_same_names(names, &voters->groups->voters);
    if (same && voters->change.until_ms != 0 && !voters->change.ours &&
        !roster_same_names(names, &voters->change.names))
        return refuse(out, "busy",
                      "%s is pursuing another change; take it back there, or wait for it",
                      voters->shared->replicas.names[voters->change.peer]);
    if (same) return true;
    if (done != groups)
        return refuse(out, "busy", "another change has reached %u of %u groups; try again after it",
                      done, groups);
    return all_can_vote(voters, names, false, out);
}

void change_begin(struct voters *voters, enum wire_wish type, const struct roster *names,
                  bool automatic)
{
    DUN_ASSERT(type != WIRE_WISH_FORGET);
    DUN_ASSERT(names->count != 0);
    char text[ROSTER_TEXT_MAX];
    struct pending_change *w = &voters->change;
    if (!w->ours || w->type != type || !roster_same_names(&w->names, names))
        dun_log(voters->shared->log, DUN_LOG_INFO, "voters_asked voters=%s",
                roster_text(names, text));
    *w = (struct pending_change){
        .type = type,
        .names = *names,
        .from = roster_hash(&voters->groups->voters, voters->groups->count),
        .until_ms =
            voters->shared->now_ms + (type == WIRE_WISH_FORCE ? FORCE_MS_MAX : CHANGE_MS_MAX),
        .ours = true,
        .automatic = automatic};
    memset(w->names.ids, 0, sizeof w->names.ids);
    schedule_heartbeat_now(voters->schedule, voters->shared->now_ms);
}

/* A change is done only when all reachable peers know every group's new configuration. An old voter
 * that missed the change could later begin an era without the new voters. */
static bool known_to_all(const struct voters *voters)
{
    for (uint32_t g = 0; g < voters->groups->count; g++)
        if (!vsr_known_to_all(voters->groups->at[g])) return false;
    return true;
}

void change_ask(struct voters *voters, const struct change *c, struct change_verdict *out)
{
    *out = (struct change_verdict){.code = ""};
    if (c->type == CHANGE_UPGRADE) {
        upgrade_cluster(voters->identity, c->dry_run, out);
        return;
    }
    DUN_ASSERT(c->names.count != 0);
    struct roster names = {0};
    for (uint32_t k = 0; k < c->names.count; k++)
        roster_add(&names, c->names.at[k], (struct dun_id){0, 0});
    bool same = groups_with_names(voters->groups, &names) == voters->groups->count;
    bool force = c->force && !has_majority(voters);
    if (!may_change(voters, &names, force, out)) return;
    out->done = same && !force && known_to_all(voters);
    if (c->dry_run) return;
    if (force || !roster_same_names(&names, &voters->groups->voters))
        change_begin(voters, force ? WIRE_WISH_FORCE : WIRE_WISH_VOTERS, &names, false);
    else if (voters->change.ours && voters->change.type == WIRE_WISH_VOTERS)
        voters->change = (struct pending_change){0}; /* the operator takes the change back */
}

/* ---- voters that are gone for good ---- */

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

dun_err change_forget(struct voters *voters, const char *name)
{
    uint32_t slot = replicas_find(&voters->shared->replicas, name);
    if (slot == REPLICA_NONE || slot == voters->shared->replicas.self ||
        !replica_in(voters->groups->member_slots, slot))
        return DUN_E_DENIED;
    if (contact_is_heard(voters->peers, slot) || gossip_holds_history(voters->peers, name) ||
        stray_by_name(voters->identity) || unupgraded_keeps_us_out(voters->peers, name))
        return DUN_E_CONFLICT;
    mark_forgotten(voters, slot);
    return DUN_OK;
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
                      !contact_is_heard(voters->peers, i);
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

/* ---- repeating a change to the other replicas ---- */

void change_receive(struct voters *voters, uint32_t from, const struct wire_frame *f)
{
    DUN_ASSERT(from != voters->shared->replicas.self);
    DUN_ASSERT(f->type == WIRE_WISH);
    uint64_t until_ms = voters->shared->now_ms + LEASE_MS;
    struct pending_change *w = &voters->change;
    if (f->wish == WIRE_WISH_FORGET) {
        uint32_t slot = replicas_find(&voters->shared->replicas, f->roster.names[0]);
        voters->peers->contacts[slot].forgotten_until_ms = until_ms;
        return;
    }
    if (w->ours && (f->wish != WIRE_WISH_FORCE || w->type == WIRE_WISH_FORCE)) return;
    if (w->until_ms == 0) schedule_tick_now(voters->schedule, voters->shared->now_ms);
    *w = (struct pending_change){
        (enum wire_wish)f->wish, f->roster, f->from, until_ms, false, false, from};
    memset(w->names.ids, 0, sizeof w->names.ids);
}

static void send_to_replicas(struct voters *voters, enum wire_wish type, uint64_t from,
                             const struct roster *names)
{
    struct outbox *o = &voters->shared->outbox;
    for (uint32_t i = 0; i < voters->shared->replicas.count; i++) {
        if (!voters->shared->fresh[i]) continue;
        wire_write_wish(outbox_frames(o, i), type, from, names);
        outbox_wrote(o, i);
    }
}

static bool change_is_over(const struct voters *voters)
{
    const struct pending_change *w = &voters->change;
    if (voters->shared->now_ms >= w->until_ms) return true;
    if (w->type == WIRE_WISH_FORCE)
        return groups_with_names(voters->groups, &w->names) == voters->groups->count &&
               has_majority(voters);
    for (uint32_t k = 0; w->ours && k < w->names.count; k++)
        if (!roster_has(&voters->groups->voters, w->names.names[k]) &&
            !gossip_can_vote(voters->peers, w->names.names[k]))
            return true;
    return w->from != roster_hash(&voters->groups->voters, voters->groups->count);
}

void change_tick(struct voters *voters, bool heartbeat)
{
    if (voters->change.until_ms != 0 && change_is_over(voters))
        voters->change = (struct pending_change){0};
    if (voters->local->config.loss_timeout_ms != 0) forget_missing(voters);
    update_given_up(voters);
    if (!heartbeat) return;
    if (voters->change.ours)
        send_to_replicas(voters, voters->change.type, voters->change.from, &voters->change.names);
    for (uint32_t i = 0; i < voters->shared->replicas.count; i++) {
        if (!voters->peers->contacts[i].forgotten) continue;
        struct roster name = {0};
        roster_add(&name, voters->shared->replicas.names[i], (struct dun_id){0, 0});
        send_to_replicas(voters, WIRE_WISH_FORGET, 0, &name);
    }
}
