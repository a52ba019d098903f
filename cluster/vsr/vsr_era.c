/* cluster/vsr/vsr_era.c: a new era, when a configuration has lost its quorum for good.
 * Why: then neither a view change nor a SEAL can end. It is so at the first start, when all peers
 * restart, and after the loss of a majority. Ids never return, so such a loss is final. One peer
 * proposes an era, with a member for each old name, and it starts from the best log among the votes.
 *
 * What makes it safe (the argument in full: tests/model/README.md):
 * (1) A seat is empty if another id answers under its name, if its member has voted for a later era,
 *     or if the operator has given it up. A member votes only if fewer than a quorum are left.
 * (2) Every listed peer must vote. One that knows a newer configuration than the proposer refuses.
 * (3) A vote is a promise to do nothing more in an older era. vsr_replaced.c has the one exception.
 * (4) Only the proposer can start its era, and no era is proposed twice.
 *
 * A promise cannot be taken back. So a peer proposes only when all say that they would vote. */
#include "cluster/vsr/vsr_internal.h"

#include "base/assert.h"
#include "store/journal/journal_rules.h"

enum {
    ERA_LEARNERS_MS = 1000, /* a proposer waits so long for the logs of unlisted peers */
    /* A backup may date from when its peer was the only voter, so that peer first listens for others. */
    ERA_RESTORED_ALONE_MS = 1500
};

static bool heard(const struct vsr *v, uint32_t slot)
{
    return v->peers[slot].valid && v->shared->fresh[slot];
}

/* ---- is the configuration lost? ---- */

static bool seat_empty(const struct vsr *v, uint32_t seat)
{
    const struct vsr_shared *shared = v->shared;
    uint32_t slot = v->slots[seat];
    const struct vsr_peer *p = &v->peers[slot];
    if (dun_id_is_none(v->roster.ids[seat]) || replica_in(shared->given_up, slot)) return true;
    if (slot == shared->replicas.self) return !vsr_is_member(v) || vsr_promised(v);
    if (!replica_in(v->members, slot)) return replica_in(shared->answering, slot);
    /* Nobody copies a seed. So a member that has yet to enter our configuration is stuck outside it. */
    bool stuck = v->seed && (p->would_vote || p->status == VSR_RECOVERING) &&
                 vsr_config_cmp(p->log_view, v->log_view) < 0 &&
                 (p->log_view.era == v->log_view.era || RULE(SEED_GIVES_UP_SEAT));
    bool void_vote = p->status == VSR_RECOVERING && vsr_vote_is_void(p->view) &&
                     v->log_view.era == shared->cluster.hi;
    void_vote |= vsr_voids_vote_of(v, p);
    return p->valid && ((p->view.era > v->log_view.era && !void_vote) || stuck);
}

/* @proposal: if not NULL, the names to which it gives no member are given up. */
static uint32_t seats_left(const struct vsr *v, const struct roster *proposal)
{
    uint32_t left = 0;
    for (uint32_t k = 0; k < v->roster.count; k++) {
        uint32_t seat = proposal != NULL ? roster_find(proposal, v->roster.names[k]) : 0;
        bool given_up =
            proposal != NULL && (seat == proposal->count || dun_id_is_none(proposal->ids[seat]));
        left += !given_up && !seat_empty(v, k);
    }
    return left;
}

bool vsr_era_lost(const struct vsr *v)
{
    return vsr_has_memory(v) && seats_left(v, NULL) < v->roster.quorum;
}

bool vsr_era_would_vote(const struct vsr *v)
{
    return v->restore == VSR_RESTORE_NONE && (!vsr_is_member(v) || vsr_era_lost(v));
}

bool vsr_era_has_quorum(const struct vsr *v)
{
    uint32_t count = 0;
    for (uint32_t k = 0; k < v->roster.count; k++) {
        uint32_t slot = v->slots[k];
        count += !seat_empty(v, k) && (slot == v->shared->replicas.self || v->shared->fresh[slot]);
    }
    return count >= v->roster.quorum;
}

/* May a peer that we hear have a history? Then we copy it, and do not found the group anew. */
static bool history_in_sight(const struct vsr *v)
{
    for (uint32_t i = 0; i < v->shared->replicas.count; i++)
        if (v->shared->fresh[i] && (!v->peers[i].valid || vsr_peer_has_state(v, i))) return true;
    return false;
}

static bool may_found(const struct vsr *v)
{
    enum vsr_founding what = v->shared->founding;
    return (what == VSR_FOUNDS_GROUPS || (what == VSR_FOUNDS_CLUSTER && v->group == 0)) &&
           !history_in_sight(v);
}

/* ---- voting ---- */

static void promise(struct vsr *v, struct vsr_view view)
{
    v->shared->has_view = true;
    v->offer = (struct vsr_offer){0};
    if (v->restore != VSR_RESTORE_NONE && v->restore_era == 0) v->restore_era = view.era;
    if (vsr_has_memory(v)) {
        vsr_view_change(v, view, "new_era");
        return;
    }
    vsr_fetch_stop(v);
    v->view = view;
    v->era_ms = v->shared->now_ms;
    v->state_due = true;
}

/* Does a peer that we hear have a newer configuration of that era than @log_view? A seed
 * cannot be copied, so it counts only if it is listed, by its own refusal. */
static bool superseded(const struct vsr *v, struct vsr_view log_view)
{
    for (uint32_t i = 0; i < v->shared->replicas.count; i++)
        if (heard(v, i) && !v->peers[i].seed && v->peers[i].log_view.era == log_view.era &&
            vsr_config_cmp(v->peers[i].log_view, log_view) > 0 && !vsr_restore_is_rival(v, i))
            return true;
    return false;
}

static bool may_vote(const struct vsr *v, const struct wire_frame *f)
{
    const struct vsr_shared *shared = v->shared;
    bool listed = roster_has(&f->roster, shared->replicas.names[shared->replicas.self]);
    if (f->view.era <= f->log_view.era || f->view.era <= v->view.era) return false;
    if (superseded(v, f->log_view) || (v->restore != VSR_RESTORE_NONE && !f->restored))
        return false;
    if (!vsr_has_memory(v) && f->status != VSR_RECOVERING) return listed;
    if (!vsr_has_memory(v))
        return listed && may_found(v) &&
               (shared->founders.count == 0 || roster_same_names(&shared->founders, &f->roster));
    if (vsr_config_cmp(f->log_view, v->log_view) < 0) return false;
    if (!listed && f->log_view.era != v->log_view.era) return false;
    return !vsr_is_member(v) || seats_left(v, &f->roster) < v->roster.quorum;
}

void vsr_era_vote(struct vsr *v, const struct wire_frame *f)
{
    if (may_vote(v, f)) promise(v, f->view);
}

/* ---- starting ---- */

static bool voted(const struct vsr *v, uint32_t slot)
{
    const struct vsr_peer *p = &v->peers[slot];
    return p->valid && !p->excluded && vsr_view_cmp(p->view, v->view) == 0;
}

static bool has_our_history(const struct vsr *v, uint32_t slot)
{
    return vsr_peer_has_state(v, slot) && v->peers[slot].log_view.era == v->log_view.era &&
           !vsr_restore_is_rival(v, slot);
}

static bool all_voted(const struct vsr *v)
{
    const struct replicas *r = &v->shared->replicas;
    uint32_t votes = 0, listed = 0;
    for (uint32_t k = 0; k < v->proposal.count; k++) {
        uint32_t slot = replicas_find(r, v->proposal.names[k]);
        if (dun_id_is_none(v->proposal.ids[k])) continue;
        listed++;
        votes +=
            slot == r->self || (voted(v, slot) && dun_id_equal(r->ids[slot], v->proposal.ids[k]));
    }
    if (votes < (RULE(ERA_NEEDS_LISTED) ? listed : v->proposal.quorum)) return false;
    if (vsr_waited_ms(v->shared, v->era_ms) >= ERA_LEARNERS_MS || !RULE(ERA_NEEDS_LISTED))
        return true;
    for (uint32_t i = 0; i < r->count; i++)
        if (replica_in(v->shared->answering, i) && has_our_history(v, i) && !voted(v, i))
            return false;
    return true;
}

static bool nothing_lost(const struct vsr *v);

void vsr_era_count(struct vsr *v)
{
    if (!vsr_era_ours(v) || v->fetch.kind != VSR_FETCH_NONE || !all_voted(v)) return;
    uint64_t logs = 0;
    for (uint32_t i = 0; i < v->shared->replicas.count; i++)
        if (voted(v, i) && has_our_history(v, i) &&
            vsr_config_cmp(v->peers[i].log_view, v->log_view) <= 0)
            logs |= replica_bit(i);
    v->votes = logs;
    vsr_seed_choose(v, !nothing_lost(v));
    vsr_view_choose_log(v);
}

/* A SEAL at the end of the log may have committed, and its members may have gone on. */
static bool nothing_lost(const struct vsr *v)
{
    uint32_t members = vsr_is_member(v);
    for (uint32_t i = 0; i < v->shared->replicas.count; i++)
        members += replica_in(v->votes & v->members, i) &&
                   vsr_config_cmp(v->peers[i].log_view, v->log_view) == 0;
    return vsr_has_memory(v) && roster_same_names(&v->roster, &v->proposal) &&
           rules_nothing_lost(members, v->roster.count, v->roster.quorum) && !vsr_sealing(v) &&
           !v->loss_heard;
}

void vsr_era_start(struct vsr *v)
{
    DUN_ASSERT(vsr_era_ours(v));
    bool first = !vsr_has_memory(v),
         loss = v->from_seed ? RULE(SEED_NEEDS_EPOCH) : !nothing_lost(v);
    if (first && v->log_view.era == 0) {
        if (!may_found(v)) return; /* a history has come in sight since the proposal */
        if (v->shared->founding == VSR_FOUNDS_CLUSTER) {
            v->shared->founded = (struct vsr_founded){v->proposal, v->view.era, true};
            return;
        }
    }
    if (v->group == 0 && vsr_is_restoring(v)) v->shared->restored_era = v->view.era;
    uint64_t known = loss ? vsr_view_known_commit(v) : v->log.head;
    v->lineage = (struct wire_lineage){v->log_view.era, known};
    bool keeps_names = roster_same_names(&v->roster, &v->proposal) &&
                       !dun_id_equal(v->roster.ids[0], VSR_RENAMED_ID);
    v->chosen = keeps_names ? vsr_chosen(v) : (struct wire_choice){0};
    vsr_config_enter(v, &v->proposal, v->view, (struct vsr_view){0, 0});
    DUN_ASSERT(vsr_is_primary(v));
    if (loss) vsr_view_new_epoch(v, known, first);
    vsr_commit_alone(v);
}

/* ---- proposing ---- */

/* Time alone is not enough: if every peer that knew the last era has lost its memory, a clock could
 * lead to the same number again, and one epoch would stand for two histories. */
static uint64_t new_era(const struct vsr *v)
{
    struct vsr_shared *shared = v->shared;
    /* Our view is below our last proposal if that vote has become void. */
    uint64_t above =
        (v->proposed.era > v->view.era ? v->proposed.era : v->view.era) >> VSR_ERA_LOW_BITS;
    for (uint32_t i = 0; i < shared->replicas.count; i++) {
        uint64_t era = v->peers[i].valid ? v->peers[i].view.era >> VSR_ERA_LOW_BITS : 0;
        if (era > above) above = era;
    }
    if (shared->wall_ms > above && shared->wall_ms < WIRE_BOOT_MAX >> WIRE_BOOT_CHANCE_BITS)
        above = shared->wall_ms;
    return (above + 1) << VSR_ERA_LOW_BITS |
           dun_prng_range(&shared->prng, 0, (1u << VSR_ERA_LOW_BITS) - 1);
}

/* Not from the view: an era without a loss keeps its history. */
uint64_t vsr_era_began_ms(const struct vsr *v)
{
    return vsr_era_ms(store_group_first_epoch(v->shared->store, v->group));
}

/* Fills in a member for each of @names, and returns the slots of those that we wait for.
 * @lost: false if only silence is in the way, and we wait for nobody that we hear. */
static uint64_t fill_seats(const struct vsr *v, const struct roster *names, bool lost,
                           struct roster *out)
{
    const struct vsr_shared *shared = v->shared;
    uint64_t missing = 0;
    *out = *names;
    for (uint32_t k = 0; k < names->count; k++) {
        uint32_t slot = replicas_find(&shared->replicas, names->names[k]);
        const struct vsr_peer *p = &v->peers[slot];
        bool vacant = replica_in(shared->given_up, slot) ||
                      (names == &v->roster && dun_id_is_none(names->ids[k]));
        bool willing = replica_in(shared->answering, slot) && p->valid &&
                       p->state_ms >= v->form_since_ms &&
                       (p->would_vote || p->status == VSR_RECOVERING ||
                        (p->restored && v->restore != VSR_RESTORE_NONE));
        bool present = slot == shared->replicas.self || willing || (!lost && heard(v, slot));
        out->ids[k] = present ? shared->replicas.ids[slot] : (struct dun_id){0, 0};
        if (present || (vacant && !shared->fresh[slot])) continue;
        if (!RULE(ERA_NEEDS_LISTED) && lost)
            out->ids[k] = names->ids[k];
        else
            missing |= replica_bit(slot);
    }
    return missing;
}

/* The number of listed peers that should propose before us: those with a better log, since then
 * nothing has to be fetched, and among equals those that come first in the group's order. */
static uint32_t rank(const struct vsr *v, const struct roster *names)
{
    uint8_t order[DUN_VOTERS_MAX];
    uint32_t before = 0;
    bool passed = false; /* our own place in the order */
    roster_order(names, v->group, order);
    for (uint32_t k = 0; k < names->count; k++) {
        uint32_t i = replicas_find(&v->shared->replicas, names->names[order[k]]);
        const struct vsr_peer *p = &v->peers[i];
        passed |= i == v->shared->replicas.self;
        if (!heard(v, i) || rules_better_log(v->log_view, v->log.head, p->log_view, p->head))
            continue;
        before += !passed || rules_better_log(p->log_view, p->head, v->log_view, v->log.head);
    }
    return before;
}

/* Such a peer would refuse. We copy its state, or give ours up. */
static bool hears_newer(const struct vsr *v, const struct roster *names)
{
    for (uint32_t i = 0; i < v->shared->replicas.count; i++)
        if (heard(v, i) && vsr_config_cmp(v->peers[i].log_view, v->log_view) > 0 &&
            roster_has(names, v->shared->replicas.names[i]))
            return true;
    return superseded(v, v->log_view);
}

static void propose(struct vsr *v, const struct roster *members)
{
    const struct replicas *r = &v->shared->replicas;
    uint8_t order[DUN_VOTERS_MAX];
    uint32_t filled = 0, number = 0;
    roster_order(members, v->group, order);
    for (uint32_t k = 0; k < members->count; k++) {
        filled += !dun_id_is_none(members->ids[k]);
        if (strcmp(members->names[order[k]], r->names[r->self]) == 0) number = k;
    }
    if (filled < members->quorum) return;
    v->proposal = *members;
    v->proposed.era = new_era(v);
    v->proposed.num = (vsr_view_config(v->log_view) + 1) << VSR_VIEW_NUMBER_BITS | number;
    dun_log(v->shared->log, DUN_LOG_DEBUG, "propose group=%u era=%llu", v->group,
            (unsigned long long)v->proposed.era);
    promise(v, v->proposed);
    vsr_era_count(v);
}

void vsr_era_tick(struct vsr *v)
{
    struct vsr_shared *shared = v->shared;
    vsr_era_count(v);
    bool founding = !vsr_has_memory(v);
    v->missing = 0;
    if (founding ? !may_found(v) : vsr_era_has_quorum(v)) {
        v->form_since_ms = 0;
        return;
    }
    if (v->form_since_ms == 0) v->form_since_ms = shared->now_ms;
    const struct roster *names = founding ? &shared->founders : &v->roster;
    if (shared->forced.count != 0) names = &shared->forced;
    bool lost = founding || vsr_era_lost(v);
    struct roster members;
    if (hears_newer(v, names) || vsr_restore_blockers(v) != 0) return;
    /* Peers that have already joined our successors would vote, and so leave those again. */
    if (vsr_fenced(v) && shared->fenced_as_replaced && shared->forced.count == 0) return;
    v->missing = fill_seats(v, names, lost, &members);
    if (!lost || v->missing != 0 || v->fetch.kind != VSR_FETCH_NONE ||
        !roster_has(names, shared->replicas.names[shared->replicas.self]))
        return;
    if (v->group != 0 && shared->first_is_restoring) return;
    uint64_t turn = rank(v, names) * (uint64_t)VSR_FORM_AGAIN_MS;
    if (v->restore != VSR_RESTORE_NONE && names->count == 1) turn += ERA_RESTORED_ALONE_MS;
    if (shared->now_ms - v->form_since_ms < VSR_FORM_SETTLE_MS + turn) return;
    if (vsr_promised(v) && shared->now_ms - v->era_ms < VSR_FORM_AGAIN_MS + turn) return;
    propose(v, &members);
}

/* ---- an epoch without an era: vsr_loss.c ---- */

void vsr_era_answer_loss(struct vsr *v, struct vsr_peer *p)
{
    if (!p->found_loss || p->log_view.era != v->log_view.era || !vsr_is_primary(v) ||
        p->epoch_op != 0 || !RULE(LOSS_CHANGES_EPOCH))
        return;
    struct store_op op = {.type = STORE_OP_EPOCH, .epoch.epoch = new_era(v)};
    struct dun_buf b = {0};
    store_op_encode(&op, &b);
    struct dun_blob *blob = dun_blob_copy(b.data, b.len);
    dun_buf_deinit(&b);
    if (vsr_append(v, blob) == DUN_OK) { /* else with its next STATE */
        p->epoch_op = v->log.head;
        v->shared->reforms++;
    }
    dun_blob_unref(blob);
}

bool vsr_holds_loss(const struct vsr *v)
{
    const struct vsr_shared *shared = v->shared;
    if (v->loss == VSR_LOSS_TOLD || !RULE(LOSS_CHANGES_EPOCH)) return false;
    if (v->loss == VSR_LOSS_NONE) /* then it may not have been compared yet */
        return vsr_has_memory(v) && !vsr_era_lost(v) && !vsr_fenced(v) &&
               (!vsr_works(v) || vsr_fetching(v));
    /* If no quorum is left without those that differ, a new era follows, and that has an EPOCH. */
    uint32_t left = 0;
    for (uint32_t k = 0; k < v->roster.count; k++)
        left += v->slots[k] != shared->replicas.self && !v->peers[v->slots[k]].found_loss &&
                !seat_empty(v, k);
    return left >= v->roster.quorum;
}
