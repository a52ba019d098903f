/* cluster/voters/change.c: what the operator asks of the voters: other names, or giving one up.
 * The peer that was asked checks it, and repeats it to all others with each heartbeat until it is
 * done. They hold it for a moment only, so nothing outlasts that peer. The primaries carry it out
 * (node_seal.c), or a new era does. */
#include "cluster/node_internal.h"

#include "base/assert.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    WISH_LEASE_MS = 1000,
    WISH_MS_MAX = 600000, /* long enough for a newcomer to copy a large store */
    FORCE_MS_MAX = 60000,
};

static bool refuse(struct change_verdict *out, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

static bool refuse(struct change_verdict *out, const char *code, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): false for a file that is built twice */
    (void)vsnprintf(out->reason, sizeof out->reason, fmt, ap);
    va_end(ap);
    out->code = code;
    return false;
}

static bool in_contact(const struct node *n, uint32_t slot)
{
    return slot == n->shared.replicas.self || node_peer_in_contact(n, slot);
}

/* Peers may answer under all names, and yet have lost the members' state. */
static bool has_majority(const struct node *n)
{
    for (uint32_t g = 0; g < n->config.group_count; g++)
        if (vsr_era_lost(n->groups[g])) return false;
    return n->contact && node_peer_missing(n) == 0;
}

static bool all_can_vote(const struct node *n, const struct roster *names, bool force,
                         struct change_verdict *out)
{
    const struct roster *now = vsr_roster(n->groups[0]);
    const char *absent = NULL;
    uint32_t present = 0;
    for (uint32_t k = 0; k < names->count; k++) {
        const char *name = names->names[k];
        uint32_t seat = roster_find(now, name);
        if (seat == now->count || force) {
            if (!node_members_can_vote(n, name))
                return refuse(
                    out, "unknown_peer",
                    "no running peer of this release is named %s; start it with `join` and "
                    "the cluster key",
                    name);
            present++;
        } else if (in_contact(n, replicas_find(&n->shared.replicas, name))) {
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

/* Voters that only we cannot reach would go on as a second cluster. */
static bool others_are_gone(const struct node *n, const struct roster *names,
                            struct change_verdict *out)
{
    if (node_stray_by_name(n))
        return refuse(out, "voter_alive", "%s still runs, under another cluster.name; correct that",
                      n->identity.other.peer);
    for (uint32_t k = 0; k < n->voters.count; k++) {
        const char *name = n->voters.names[k];
        uint32_t slot = replicas_find(&n->shared.replicas, name);
        if (slot == n->shared.replicas.self || roster_has(names, name) ||
            node_peer_heard(n, slot) || !node_members_holds_history(n, name))
            continue;
        return refuse(out, "voter_alive",
                      "%s still runs, as the gossip shows; open the replication port both ways, or "
                      "stop it first",
                      name);
    }
    return true;
}

static bool may_change(const struct node *n, const struct roster *names, bool force,
                       struct change_verdict *out)
{
    uint32_t groups = n->config.group_count, done = node_seal_groups_with(n, &n->voters);
    if (n->unupgraded[0] != '\0') {
        node_unupgraded_reason(n, out->reason, sizeof out->reason);
        out->code = "not_upgraded";
        return false;
    }
    if (!n->state.has_history)
        return refuse(out, "no_majority", "%s has no state yet; ask a peer that has", n->name);
    if (force) return others_are_gone(n, names, out) && all_can_vote(n, names, true, out);
    if (!has_majority(n))
        return refuse(out, "no_majority",
                      "no majority of the voters is left; start the missing ones, or give up what "
                      "only they hold with --force");
    bool same = roster_same_names(names, &n->voters);
    if (same && n->wish.until_ms != 0 && !n->wish.ours && !roster_same_names(names, &n->wish.names))
        return refuse(out, "busy",
                      "%s is pursuing another change; take it back there, or wait for it",
                      n->shared.replicas.names[n->wish.peer]);
    if (same) return true;
    if (done != groups)
        return refuse(out, "busy", "another change has reached %u of %u groups; try again after it",
                      done, groups);
    return all_can_vote(n, names, false, out);
}

void node_change_wish(struct node *n, enum wire_wish type, const struct roster *names,
                      bool automatic)
{
    char text[ROSTER_TEXT_MAX];
    struct node_wish *w = &n->wish;
    if (!w->ours || w->type != type || !roster_same_names(&w->names, names))
        dun_log(n->config.log, DUN_LOG_INFO, "voters_asked voters=%s", roster_text(names, text));
    *w = (struct node_wish){.type = type,
                            .names = *names,
                            .from = roster_hash(&n->voters, n->config.group_count),
                            .until_ms = n->shared.now_ms +
                                        (type == WIRE_WISH_FORCE ? FORCE_MS_MAX : WISH_MS_MAX),
                            .ours = true,
                            .automatic = automatic};
    memset(w->names.ids, 0, sizeof w->names.ids);
    n->active_ms = n->tick_ms = n->state_ms = n->shared.now_ms;
}

/* An old voter that has missed the change could later begin an era without the new ones. */
static bool known_to_all(const struct node *n)
{
    for (uint32_t g = 0; g < n->config.group_count; g++)
        if (!vsr_known_to_all(n->groups[g])) return false;
    return true;
}

void node_change(struct node *n, const struct change *c, struct change_verdict *out)
{
    *out = (struct change_verdict){.code = ""};
    if (c->type == CHANGE_UPGRADE) {
        node_upgrade(n, c->dry_run, out);
        return;
    }
    DUN_ASSERT(c->names.count != 0);
    struct roster names = {0};
    for (uint32_t k = 0; k < c->names.count; k++)
        roster_add(&names, c->names.at[k], (struct dun_id){0, 0});
    bool same = node_seal_groups_with(n, &names) == n->config.group_count;
    bool force = c->force && !has_majority(n);
    if (!may_change(n, &names, force, out)) return;
    out->done = same && !force && known_to_all(n);
    if (c->dry_run) return;
    if (force || !roster_same_names(&names, &n->voters))
        node_change_wish(n, force ? WIRE_WISH_FORCE : WIRE_WISH_VOTERS, &names, false);
    else if (n->wish.ours && n->wish.type == WIRE_WISH_VOTERS)
        n->wish = (struct node_wish){0}; /* the operator has taken it back */
}

/* ---- voters that are gone for good ---- */

static void forget(struct node *n, uint32_t slot)
{
    struct node_peer *p = &n->peers[slot];
    if (!p->forgotten)
        dun_log(n->config.log, DUN_LOG_WARN,
                "forgotten peer=%s why=\"it was declared lost: its memory no longer counts\" "
                "remedy=\"none needed: if it comes back, it gets all state from the others\"",
                n->shared.replicas.names[slot]);
    p->forgotten = true;
}

dun_err node_change_forget(struct node *n, const char *name)
{
    uint32_t slot = replicas_find(&n->shared.replicas, name);
    if (slot == REPLICA_NONE || slot == n->shared.replicas.self || !replica_in(n->seats, slot))
        return DUN_E_DENIED;
    if (node_peer_heard(n, slot) || node_members_holds_history(n, name) || node_stray_by_name(n) ||
        node_unupgraded_keeps_us_out(n, name))
        return DUN_E_CONFLICT;
    forget(n, slot);
    return DUN_OK;
}

/* loss_timeout is a timer that gives the operator's command. */
static void forget_missing(struct node *n)
{
    const struct vsr_shared *shared = &n->shared;
    uint64_t missing = node_peer_missing(n);
    uint32_t heard = 0;
    /* After a pause of this process, silence says nothing about the others. */
    bool paused = shared->now_ms - n->ticked_ms > NODE_FRESH_MS;
    for (uint32_t i = 0; i < shared->replicas.count; i++)
        heard += replica_in(n->voter_slots, i) && (shared->fresh[i] || i == shared->replicas.self);
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        struct node_peer *p = &n->peers[i];
        bool missed = replica_in(missing, i) && heard >= n->voters.quorum && !node_peer_heard(n, i);
        if (!missed || paused || p->missed_ms == 0) p->missed_ms = missed ? shared->now_ms : 0;
        if (p->missed_ms != 0 && shared->now_ms - p->missed_ms >= n->config.loss_timeout_ms)
            forget(n, i);
    }
}

/* May some group still count on the memory of @slot? */
static bool has_seat(const struct node *n, uint32_t slot)
{
    for (uint32_t g = 0; g < n->config.group_count; g++) {
        const struct roster *r = vsr_roster(n->groups[g]);
        uint32_t seat = roster_find(r, n->shared.replicas.names[slot]);
        if (vsr_status(n->groups[g]) == VSR_RECOVERING ||
            (seat < r->count && !dun_id_is_none(r->ids[seat])))
            return true;
    }
    return false;
}

static void give_up(struct node *n)
{
    struct vsr_shared *shared = &n->shared;
    bool force = n->wish.until_ms != 0 && n->wish.type == WIRE_WISH_FORCE;
    shared->forced.count = 0;
    if (force) shared->forced = n->wish.names;
    shared->given_up = 0;
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        struct node_peer *p = &n->peers[i];
        bool asked = p->forgotten || shared->now_ms < p->forgotten_until_ms ||
                     (force && !roster_has(&shared->forced, shared->replicas.names[i]));
        if (i == shared->replicas.self) continue;
        if (asked && !node_peer_heard(n, i)) shared->given_up |= replica_bit(i);
        if (p->forgotten && (!replica_in(shared->given_up, i) || !has_seat(n, i)))
            p->forgotten = false;
    }
}

/* ---- telling the others ---- */

void node_change_heard(struct node *n, uint32_t from, const struct wire_frame *f)
{
    uint64_t until_ms = n->shared.now_ms + WISH_LEASE_MS;
    struct node_wish *w = &n->wish;
    if (f->wish == WIRE_WISH_FORGET) {
        uint32_t slot = replicas_find(&n->shared.replicas, f->roster.names[0]);
        n->peers[slot].forgotten_until_ms = until_ms;
        return;
    }
    if (w->ours && f->wish != WIRE_WISH_FORCE) return;
    if (w->ours && w->type == WIRE_WISH_FORCE) return;
    if (w->until_ms == 0) n->active_ms = n->tick_ms = n->shared.now_ms;
    *w = (struct node_wish){
        (enum wire_wish)f->wish, f->roster, f->from, until_ms, false, false, from};
    memset(w->names.ids, 0, sizeof w->names.ids);
}

static void tell_others(struct node *n, enum wire_wish type, uint64_t from,
                        const struct roster *names)
{
    struct outbox *o = &n->shared.outbox;
    for (uint32_t i = 0; i < n->shared.replicas.count; i++) {
        if (!n->shared.fresh[i]) continue;
        wire_write_wish(outbox_frames(o, i), type, from, names);
        outbox_wrote(o, i);
    }
    node_drain(n);
}

static bool is_over(const struct node *n)
{
    const struct node_wish *w = &n->wish;
    if (n->shared.now_ms >= w->until_ms) return true;
    if (w->type == WIRE_WISH_FORCE)
        return node_seal_groups_with(n, &w->names) == n->config.group_count && has_majority(n);
    for (uint32_t k = 0; w->ours && k < w->names.count; k++)
        if (!roster_has(&n->voters, w->names.names[k]) &&
            !node_members_can_vote(n, w->names.names[k]))
            return true;
    return w->from != roster_hash(&n->voters, n->config.group_count);
}

void node_change_tick(struct node *n, bool heartbeat)
{
    if (n->wish.until_ms != 0 && is_over(n)) n->wish = (struct node_wish){0};
    if (n->config.loss_timeout_ms != 0) forget_missing(n);
    give_up(n);
    if (!heartbeat) return;
    if (n->wish.ours) tell_others(n, n->wish.type, n->wish.from, &n->wish.names);
    for (uint32_t i = 0; i < n->shared.replicas.count; i++) {
        if (!n->peers[i].forgotten) continue;
        struct roster name = {0};
        roster_add(&name, n->shared.replicas.names[i], (struct dun_id){0, 0});
        tell_others(n, WIRE_WISH_FORGET, 0, &name);
    }
}
