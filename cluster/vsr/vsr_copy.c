/* cluster/vsr/vsr_copy.c: what a peer does when it hears of another configuration than its own.
 * (1) A peer without state, or with an older configuration of the same era, copies the log of any
 *     one peer. It needs no quorum for that, because it has promised nothing there. Afterwards it is
 *     like a backup that was slow.
 * (2) A peer with state enters another era only if it voted for it.
 * (3) If it hears a member of a later era that it may not enter, it is fenced: it takes and acknowledges
 *     no operation, even with a quorum (C6). Without a cluster id that era may be a stranger's, so only
 *     the lack of a quorum stops it. If the earlier era has replaced the later one's voters, the two
 *     swap these roles (vsr_replaced.c).
 * (4) If it has stopped and was given up, it is an outcast: the node starts again with a new id. Any
 *     other meeting of two eras is reported, and nobody drops anything. */
#include "cluster/vsr/vsr_internal.h"

#include "base/assert.h"

#include <stdio.h>

enum {
    COPY_PRIMARY_MS = 100, /* a peer without state waits so long for the primary as its source */
    COPY_WHOLE_MS = 1000,  /* and so long for one that retains as much as the others */
    COPY_OFFER_MS = 1000,  /* an offer that nobody repeats is dropped */
    OUTCAST_MS = 1000,     /* a report of a working era may be out of date for so long */
    FOREIGN_MS = 3000,
};

static bool lists_us(const struct vsr *v, const struct roster *roster)
{
    const struct replicas *r = &v->shared->replicas;
    return roster_is_member(roster, r->names[r->self], r->ids[r->self]);
}

static bool may_enter(const struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    if (f->log_view.era == 0 || f->seed) return false;
    if (vsr_voids_our_vote(v, from, f)) return !v->seed || vsr_seed_may_enter(v, f);
    if (!vsr_has_memory(v) && vsr_vote_is_void(v->view) && f->log_view.era == v->shared->cluster.hi)
        return true;
    if (vsr_view_cmp(f->log_view, v->view) < 0) return false;
    if (!vsr_has_memory(v)) return true;
    if (v->seed) return vsr_seed_may_enter(v, f);
    /* What we have committed must be a part of that era's history. */
    if (vsr_promised(v))
        return f->log_view.era == v->view.era && f->lineage.era == v->log_view.era &&
               f->lineage.op >= v->commit;
    return f->log_view.era == v->log_view.era && vsr_config_cmp(f->log_view, v->log_view) > 0;
}

/* ---- copying ---- */

static bool is_source(const struct vsr *v, uint32_t i)
{
    const struct vsr_peer *p = &v->peers[i];
    bool short_of_seed = v->seed && p->log_view.era == v->log_view.era && p->commit < v->commit;
    if (p->seed || p->differs || short_of_seed) return false;
    return vsr_peer_has_state(v, i) && vsr_can_ask(v->shared, i) && p->head >= v->commit &&
           vsr_config_cmp(p->log_view, v->offer.view) == 0;
}

/* If the primaries are spread over the peers, all donors are used. */
static bool leads_offer(const struct vsr *v, uint32_t i)
{
    const struct roster *roster = &v->offer.roster;
    uint8_t order[DUN_VOTERS_MAX];
    roster_order(roster, v->group, order);
    uint32_t seat = order[vsr_view_number(v->peers[i].log_view) % roster->count];
    return strcmp(roster->names[seat], v->shared->replicas.names[i]) == 0;
}

static uint32_t choose_source(const struct vsr *v)
{
    uint32_t best = vsr_stream_donor(v);
    if (is_source(v, best)) return best; /* another one would start from nothing */
    best = REPLICA_NONE;
    uint64_t sources = 0;
    for (uint32_t i = 0; i < v->shared->replicas.count; i++)
        replica_put(&sources, i, is_source(v, i));
    uint64_t whole = sources & ~v->shared->hold_less,
             waited_ms = v->shared->now_ms - v->offer.since_ms;
    if (whole != 0 || (!vsr_has_memory(v) && waited_ms < COPY_WHOLE_MS)) sources = whole;
    for (uint32_t i = 0; i < v->shared->replicas.count; i++) {
        const struct vsr_peer *p = &v->peers[i], *q = &v->peers[best];
        if (!replica_in(sources, i)) continue;
        if (p->works && leads_offer(v, i)) return i;
        if (best == REPLICA_NONE || rules_better_log(p->log_view, p->head, q->log_view, q->head))
            best = i;
    }
    bool patient = !vsr_has_memory(v) && waited_ms < COPY_PRIMARY_MS;
    return patient ? REPLICA_NONE : best;
}

void vsr_copy_try(struct vsr *v)
{
    if (v->offer.roster.count == 0 || vsr_copying(v)) return;
    if (vsr_waited_ms(v->shared, v->offer.heard_ms) > COPY_OFFER_MS) {
        v->offer = (struct vsr_offer){0};
        return;
    }
    uint32_t source = choose_source(v);
    if (source == REPLICA_NONE) return;
    vsr_fetch_stop(v);
    vsr_fetch_start(v, VSR_FETCH_COPY, source, v->commit, v->peers[source].head);
}

/* Of two eras, a peer without state prefers one that works, and then the one that fences the other. */
static bool better_offer(const struct vsr *v, const struct wire_frame *f)
{
    const struct vsr_offer *o = &v->offer;
    if (o->roster.count == 0) return true;
    if (f->log_view.era != o->view.era && f->works != o->works) return f->works;
    if (f->log_view.era != o->view.era && !dun_id_is_none(v->shared->cluster))
        return vsr_prevails_over_offer(v, f);
    return vsr_config_cmp(f->log_view, o->view) > 0 && !vsr_copying(v);
}

static void take_offer(struct vsr *v, const struct wire_frame *f)
{
    struct vsr_offer *o = &v->offer;
    if (better_offer(v, f)) {
        if (vsr_copying(v)) vsr_fetch_stop(v);
        *o = (struct vsr_offer){.view = f->log_view,
                                .chosen = f->chosen,
                                .lineage = f->lineage,
                                .roster = f->roster,
                                .since_ms = v->shared->now_ms};
    }
    if (vsr_config_cmp(f->log_view, o->view) != 0) return;
    o->works |= f->works;
    o->heard_ms = v->shared->now_ms;
    vsr_copy_try(v);
}

void vsr_copy_enter(struct vsr *v, struct vsr_view log_view, struct vsr_view source_view)
{
    DUN_ASSERT(vsr_config_cmp(log_view, v->offer.view) == 0);
    struct roster roster = v->offer.roster;
    v->lineage = v->offer.lineage;
    v->chosen = v->offer.chosen;
    /* A vote clears the offer, and may_enter() admits an earlier era only if that vote is void. */
    if (log_view.era < v->view.era || (!vsr_has_memory(v) && vsr_vote_is_void(v->view)))
        v->view = (struct vsr_view){0, 0};
    vsr_config_enter(v, &roster, rules_copy_view(log_view, source_view), (struct vsr_view){0, 0});
}

bool vsr_known_to_all(const struct vsr *v)
{
    uint32_t entered = vsr_is_member(v);
    for (uint32_t i = 0; i < v->shared->replicas.count; i++) {
        if (!vsr_peer_has_state(v, i)) continue;
        bool older = vsr_config_cmp(v->peers[i].log_view, v->log_view) < 0;
        if (older && v->shared->usable[i] && !replica_in(v->shared->hung_disks, i)) return false;
        entered += !older && replica_in(v->members, i);
    }
    return entered >= v->roster.quorum;
}

bool vsr_outdated(const struct vsr *v)
{
    return v->offer.roster.count != 0;
}

/* ---- other eras ---- */

/* Has the sender's era begun with one of our members, who knew of us? */
static bool shares_a_name(const struct vsr *v, const struct roster *theirs)
{
    for (uint32_t k = 0; k < theirs->count; k++)
        if (roster_has(&v->roster, theirs->names[k])) return true;
    return false;
}

/* We have voted for an era, but the members had sealed the configuration that it was to replace. They
 * will never vote for it, and no member that we hear has made our vote void. We hold nothing of that
 * era, even if it has begun, so this is no meeting of two histories. */
static bool voted_in_vain(const struct vsr *v, const struct wire_frame *f)
{
    return vsr_promised(v) && f->log_view.era == v->log_view.era &&
           vsr_config_cmp(f->log_view, v->log_view) > 0;
}

static bool prevails(const struct vsr *v, const struct wire_frame *f)
{
    return f->log_view.era > v->log_view.era ? !vsr_stands_against(v, f, vsr_era_lost(v))
                                             : vsr_replaced_by(v, f);
}

static bool was_given_up(const struct vsr *v, const struct wire_frame *f)
{
    const struct replicas *r = &v->shared->replicas;
    if (vsr_stands_against(v, f, vsr_era_lost(v))) return false;
    if (!vsr_is_member(v) || f->type != WIRE_ROSTER || voted_in_vain(v, f)) return true;
    if (!dun_id_is_none(v->shared->cluster) && f->log_view.era != v->log_view.era)
        return prevails(v, f) && (!vsr_era_has_quorum(v) || shares_a_name(v, &f->roster));
    if (f->lineage.era == v->log_view.era) return true;
    return roster_has(&f->roster, r->names[r->self]) &&
           (f->log_view.era > v->log_view.era || !lists_us(v, &f->roster));
}

/* true: the frame fences the group. */
static bool fence(struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    struct vsr_shared *shared = v->shared;
    const struct replicas *r = &shared->replicas;
    if (dun_id_is_none(shared->cluster) || !vsr_has_memory(v) || vsr_promised(v) || v->seed ||
        f->seed || f->type != WIRE_ROSTER || !prevails(v, f) ||
        !roster_is_member(&f->roster, r->names[from], r->ids[from]) || !RULE(LATER_ERA_FENCES))
        return false;
    v->fenced = true;
    shared->fenced_ms = shared->now_ms;
    shared->fenced_as_replaced = f->log_view.era < v->log_view.era;
    (void)snprintf(shared->fenced_by, sizeof shared->fenced_by, "%s", r->names[from]);
    return true;
}

static void meet(struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    bool other_era = vsr_has_memory(v) && f->log_view.era != v->log_view.era;
    bool stuck = vsr_promised(v) && vsr_view_cmp(f->view, v->view) < 0;
    /* Of two eras that have both lost their majority, the next one must start from the later. */
    bool yields = other_era && f->type == WIRE_ROSTER && f->log_view.era > v->log_view.era &&
                  vsr_era_lost(v) && was_given_up(v, f);
    if (v->seed && !stuck) return; /* it gives way by itself */
    bool goes_on = yields || (f->works && (other_era || stuck));
    if (!fence(v, from, f) && !goes_on) return;
    struct vsr_foreign *o = &v->foreign;
    uint64_t now_ms = v->shared->now_ms;
    if (o->heard_ms == 0 || now_ms - o->heard_ms > OUTCAST_MS) o->since_ms = now_ms;
    o->heard_ms = now_ms;
    o->peer = from;
    o->given_up = goes_on && was_given_up(v, f);
}

static bool foreign_for(const struct vsr *v, uint64_t ms)
{
    const struct vsr_foreign *o = &v->foreign;
    return o->heard_ms != 0 && v->shared->now_ms - o->heard_ms <= OUTCAST_MS &&
           o->heard_ms - o->since_ms >= ms;
}

bool vsr_outcast(const struct vsr *v)
{
    return foreign_for(v, OUTCAST_MS) && v->foreign.given_up && (vsr_fenced(v) || !vsr_works(v)) &&
           !vsr_copying(v);
}

uint32_t vsr_foreign(const struct vsr *v)
{
    return foreign_for(v, FOREIGN_MS) && !vsr_outcast(v) ? v->foreign.peer : REPLICA_NONE;
}

/* The sender's view began with the SEAL that is also in our log. That saves a round trip. */
static bool has_its_seal(const struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    return v->status == VSR_NORMAL && !vsr_copying(v) && f->start_op <= v->log.head &&
           f->start_op > v->commit && vsr_view_cmp(f->start_view, v->log_view) == 0 &&
           f->lineage.era == v->lineage.era && may_enter(v, from, f);
}

/* true: the ROSTER shows that we are a founder, so the node begins our groups (vsr_found.c). */
static bool shows_founding(struct vsr *v, const struct wire_frame *f)
{
    struct vsr_shared *shared = v->shared;
    const struct replicas *r = &shared->replicas;
    if (!vsr_may_begin(v) || f->seed || !vsr_is_first_config(shared, f->log_view) ||
        !roster_is_member(&f->roster, r->names[r->self], r->ids[r->self]))
        return false;
    shared->founded = (struct vsr_founded){.members = f->roster, .era = f->log_view.era};
    return true;
}

void vsr_copy_heard(struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    if (f->status == VSR_RECOVERING || f->type == WIRE_PROPOSAL) return;
    if (f->type == WIRE_ROSTER && shows_founding(v, f)) return;
    vsr_restore_heard(v, from, f);
    if (v->restore != VSR_RESTORE_NONE) return;
    vsr_seed_heard(v, f);
    if (f->log_view.era == v->log_view.era && vsr_config_cmp(f->log_view, v->log_view) < 0)
        vsr_announce(v);
    if (f->type == WIRE_ROSTER && has_its_seal(v, from, f))
        vsr_commit_to(v, f->start_op);
    else if (f->type == WIRE_ROSTER && may_enter(v, from, f))
        take_offer(v, f);
    else
        meet(v, from, f);
}
