/* cluster/v5/vsr_form.c: a new era, when fewer than a quorum of the voters have memory.
 * Why: then neither a view change nor a recovery can end. It is so at the first start, when all
 * peers restart, and after the loss of a majority. One voter proposes a view in a new era, and all
 * voters vote for it, even those without memory. The view starts from the best log among the votes.
 *
 * What makes it safe (the argument in full: docs/model/v5/):
 * (1) Every voter that is not declared gone has to vote. One that merely cannot be reached may be
 *     the last to hold a committed operation, so the others wait for it.
 * (2) Every vote comes from a voter that knows the present life of every other
 *     (vsr_peer.same_boots). So no vote or acknowledgement of an earlier life counts any more, and
 *     voters without memory may join at once. (The simulator does not find a break of this rule by
 *     chance; the model checker does.)
 * (3) A voter without memory votes only when the proposer itself asks its present life, before the
 *     view has started. So if the view starts, this vote was counted, and not one of an earlier
 *     life.
 * (4) No era is proposed twice, because the era is also the epoch of all that is published after a
 *     loss. The proposer leads, and nobody else can start the view without a quorum of memory.
 * (5) The marks of gone voters are younger than the lives that vote. A voter may have returned
 *     after an older mark, seen only by lives that have ended, and would be let in with its log.
 *
 * A needless proposal costs a view change: a quorum with memory starts that view like any other. */
#include "cluster/v5/rules.h"
#include "cluster/vsr/vsr_internal.h"

#include "base/assert.h"

/* An era's number holds milliseconds, chance and the proposer's slot. Time alone is not enough: if
 * every voter that knew the last era has lost its memory, a clock could lead to the same number
 * again, and one epoch would stand for two histories. */
enum {
    ERA_SELF_BITS = 3,
    ERA_LOW_BITS = VSR_ERA_LOW_BITS,
    ERA_CHANCE_BITS = ERA_LOW_BITS - ERA_SELF_BITS
};

_Static_assert(DUN_VOTERS_MAX <= 1 << ERA_SELF_BITS, "a voter's index has its place");
_Static_assert(WIRE_BOOT_MAX >> WIRE_BOOT_CHANCE_BITS << ERA_LOW_BITS <= (uint64_t)1 << 62,
               "there are eras above any boot, and a receiver takes them");

bool vsr_form_proposal(const struct vsr *v, uint32_t from)
{
    DUN_ASSERT(from != v->shared->replicas.self);
    const struct vsr_peer *p = &v->peers[from];
    return p->status != VSR_NORMAL && p->log_view.era < p->view.era &&
           v->order[p->view.num % v->roster.count] == from;
}

bool vsr_form_ours(const struct vsr *v)
{
    return v->proposed.era != 0 && vsr_view_cmp(v->proposed, v->view) == 0;
}

static bool heard(const struct vsr *v, uint32_t voter)
{
    return v->peers[voter].valid && v->shared->fresh[voter] &&
           !vsr_view_sealed(v->peers[voter].view);
}

bool vsr_form_applies(const struct vsr *v)
{
    if (!vsr_is_v5(v)) return false;
    for (uint32_t i = 0; i < v->roster.count; i++)
        if (heard(v, i) && v->peers[i].status != VSR_RECOVERING) return true;
    return vsr_has_memory(v) || !v->shared->found_sealed;
}

bool vsr_form_whole(const struct vsr *v)
{
    DUN_ASSERT(vsr_primary(v) == v->shared->replicas.self);
    const struct vsr_shared *shared = v->shared;
    uint32_t votes = 1;
    if (!vsr_form_ours(v)) return false;
    for (uint32_t i = 0; i < v->roster.count; i++) {
        if (i == shared->replicas.self || vsr_gone(shared, i)) continue;
        if (!vsr_is_vote(v, i) && !rules_era_needs_all()) continue;
        if (!vsr_is_vote(v, i)) return false;
        if (!v->peers[i].same_boots) return false;
        votes++;
    }
    return votes >= v->roster.quorum;
}

/* Has view @voted started with everybody's vote? Then a voter without memory that voted for it will
 * join it, and counts as one with memory. */
static bool joins(const struct vsr *v, struct vsr_view voted)
{
    if (v->status == VSR_NORMAL && v->whole && vsr_view_cmp(v->view, voted) == 0) return true;
    for (uint32_t i = 0; i < v->roster.count; i++) {
        const struct vsr_peer *p = &v->peers[i];
        if (i != v->shared->replicas.self && heard(v, i) && p->status == VSR_NORMAL && p->whole &&
            vsr_view_cmp(p->view, voted) == 0)
            return true;
    }
    return false;
}

uint32_t vsr_form_memory(const struct vsr *v)
{
    uint32_t count = vsr_has_memory(v) || joins(v, v->view) ? 1 : 0;
    for (uint32_t i = 0; i < v->roster.count; i++) {
        if (i == v->shared->replicas.self || !heard(v, i)) continue;
        if (v->peers[i].status != VSR_RECOVERING || joins(v, v->peers[i].view)) count++;
    }
    return count;
}

uint32_t vsr_recovery_quorum(const struct vsr *v)
{
    return v->roster.count - v->roster.quorum + 1;
}

/* Do we hear enough normal voters for a recovery? With an even number of voters that may be fewer
 * than a quorum. */
static bool can_recover(const struct vsr *v)
{
    uint32_t normal = v->status == VSR_NORMAL ? 1 : 0;
    for (uint32_t i = 0; i < v->roster.count; i++)
        if (i != v->shared->replicas.self && heard(v, i) && v->peers[i].status == VSR_NORMAL)
            normal++;
    return normal >= vsr_recovery_quorum(v);
}

/* The voters that a new era still waits for. A STATE counts only if it arrived after the need for a
 * new era arose. */
static uint32_t missing(const struct vsr *v)
{
    uint32_t bits = 0;
    if (!rules_era_needs_all()) return 0;
    for (uint32_t i = 0; i < v->roster.count; i++) {
        if (i == v->shared->replicas.self || vsr_gone(v->shared, i)) continue;
        if (!heard(v, i) || v->peers[i].state_ms < v->form_since_ms) bits |= 1u << i;
    }
    return bits;
}

/* The number of voters that should propose before us: those with a better log, since then nothing
 * has to be fetched, and among equals those that come first in the group's order. Each voter leaves
 * them time, so proposals do not collide. */
static uint32_t rank(const struct vsr *v)
{
    uint32_t before = 0;
    bool passed = false; /* our own place in the order */
    for (uint32_t k = 0; k < v->roster.count; k++) {
        uint32_t i = v->order[k];
        const struct vsr_peer *p = &v->peers[i];
        if (i == v->shared->replicas.self) {
            passed = true;
            continue;
        }
        if (!heard(v, i)) continue;
        int order = vsr_view_cmp(p->log_view, v->log_view);
        if (order == 0 && p->head != v->log.head) order = p->head < v->log.head ? -1 : 1;
        if (order > 0 || (order == 0 && !passed)) before++;
    }
    return before;
}

/* Above every era and every boot that we know. */
static uint64_t new_era(const struct vsr *v)
{
    struct vsr_shared *shared = v->shared;
    uint64_t millis = v->view.era >> ERA_LOW_BITS;
    for (uint32_t i = 0; i < v->roster.count; i++) {
        uint64_t era = v->peers[i].valid ? v->peers[i].view.era >> ERA_LOW_BITS : 0;
        if (era > millis) millis = era;
        uint64_t boot = shared->boots[i] >> WIRE_BOOT_CHANCE_BITS;
        if (boot > millis) millis = boot;
    }
    uint64_t chance = dun_prng_range(&shared->prng, 0, (1u << ERA_CHANCE_BITS) - 1);
    return (millis + 1) << ERA_LOW_BITS | chance << ERA_SELF_BITS | shared->replicas.self;
}

bool vsr_gone(const struct vsr_shared *shared, uint32_t voter)
{
    return (shared->boots[voter] & 1) != 0;
}

uint64_t vsr_mark_above(struct vsr_shared *shared, uint64_t boot)
{
    DUN_ASSERT(boot < WIRE_BOOT_MAX);
    uint64_t count = (uint64_t)1 << 44;
    if (count > (WIRE_BOOT_MAX - boot) / 256) count = (WIRE_BOOT_MAX - boot) / 256;
    return (boot + rules_mark_chance(dun_prng_range(&shared->prng, 0, count))) | 1;
}

/* (5) Once is enough for all groups. By (2), every vote then comes with the new marks. */
static void renew_marks(struct vsr_shared *shared)
{
    if (shared->marks_renewed || !rules_era_renews_marks()) return;
    shared->marks_renewed = true;
    for (uint32_t i = 0; i < shared->listed.count; i++)
        if (vsr_gone(shared, i)) shared->boots[i] = vsr_mark_above(shared, shared->boots[i]);
}

/* (5) A life that began after the marks were renewed must not complete that proposal. */
void vsr_form_reset(struct vsr *v)
{
    const struct vsr_shared *shared = v->shared;
    if (!vsr_is_v5(v) || shared->marks_renewed || !rules_era_renews_marks()) return;
    for (uint32_t i = 0; i < v->roster.count; i++)
        if (vsr_gone(shared, i)) v->proposed = (struct vsr_view){0, 0};
}

static void propose(struct vsr *v)
{
    DUN_ASSERT(v->missing == 0);
    DUN_ASSERT(vsr_form_memory(v) < v->roster.quorum);
    struct vsr_shared *shared = v->shared;
    renew_marks(shared);
    struct vsr_view to = {new_era(v), 0};
    while (v->order[to.num] != shared->replicas.self)
        to.num++;
    dun_log(shared->log, DUN_LOG_DEBUG, "propose group=%u era=%llu memory=%u", v->group,
            (unsigned long long)to.era, vsr_form_memory(v));
    v->proposed = to;
    if (vsr_has_memory(v)) {
        vsr_view_change(v, to, "propose");
        return;
    }
    vsr_fetch_stop(v);
    v->view = to;
    v->era_ms = shared->now_ms;
    v->state_due = true;
    vsr_votes_count(v);
}

void vsr_form_tick(struct vsr *v)
{
    struct vsr_shared *shared = v->shared;
    v->missing = 0;
    if (vsr_form_memory(v) >= v->roster.quorum || can_recover(v)) {
        v->form_since_ms = 0;
        return;
    }
    if (v->form_since_ms == 0) v->form_since_ms = shared->now_ms;
    v->missing = missing(v);
    if (v->missing != 0) return;
    uint64_t turn = rank(v) * (uint64_t)VSR_FORM_AGAIN_MS;
    if (shared->now_ms - v->form_since_ms < VSR_FORM_SETTLE_MS + turn) return;
    bool open = v->view.era > v->log_view.era; /* somebody has proposed an era: give it time */
    if (open && shared->now_ms - v->era_ms < VSR_FORM_AGAIN_MS + turn) return;
    propose(v);
}
