/* cluster/groups.c: see the header. */
#include "cluster/groups.h"

#include "base/alloc.h"
#include "base/assert.h"

/* A voter counts as missing once a group's new era has waited this long for that voter. The delay
 * lets the status report a lost majority first, which tells the operator more. */
enum { MISSING_MS = 250 };

void groups_init(struct groups *groups, const struct local *local)
{
    const struct node_config *c = &local->config;
    struct vsr_shared *shared = &groups->shared;
    DUN_ASSERT(groups->at == NULL);
    groups->local = local;
    groups->count = c->group_count;
    groups->foreign = REPLICA_NONE;
    uint32_t self = shared->replicas.self = replicas_add(&shared->replicas, local->name);
    shared->replicas.ids[self] = c->id;
    shared->boots[self] = c->boot;
    shared->max_inflight = c->max_inflight;
    shared->log_bytes_max = c->log_bytes_max;
    shared->log_budget = c->log_bytes_max * c->group_count;
    shared->store = c->store;
    shared->log = c->log;
    dun_prng_seed(&shared->prng, c->prng_seed);
    groups->at = dun_calloc(c->group_count, sizeof(struct vsr *));
    for (uint32_t g = 0; g < c->group_count; g++)
        groups->at[g] = vsr_create(shared, g);
}

void groups_deinit(struct groups *groups)
{
    for (uint32_t g = 0; g < groups->count; g++)
        vsr_destroy(groups->at[g]);
    dun_free(groups->at);
    vsr_shared_deinit(&groups->shared);
}

void groups_drop(struct groups *groups)
{
    struct vsr_shared *shared = &groups->shared;
    struct replicas *r = &shared->replicas;
    DUN_ASSERT(shared->journal == NULL);
    DUN_ASSERT(r->used == replica_bit(r->self));
    r->ids[r->self] = (struct dun_id){dun_prng_next(&shared->prng), groups->local->origin_id};
    groups->voters = shared->founders = shared->forced = (struct roster){0};
    for (uint32_t g = 0; g < groups->count; g++) {
        vsr_destroy(groups->at[g]);
        store_reset(shared->store, g);
        groups->at[g] = vsr_create(shared, g);
    }
    groups->voter_slots = groups->member_slots = groups->wanted_slots = shared->given_up =
        shared->answering = 0;
    groups->has_all = groups->recovered = shared->contact = shared->has_view = false;
    groups->foreign = REPLICA_NONE;
    groups->recorded_level = FORMAT_LEVEL_NONE;
    shared->fenced_ms = shared->loss_ms = 0;
}

void groups_check(const struct groups *groups)
{
    DUN_ASSERT(replica_count(groups->voter_slots) == groups->voters.count);
    DUN_ASSERT((groups->voter_slots & ~groups->member_slots) == 0);
    DUN_ASSERT((groups->member_slots & ~groups->wanted_slots) == 0);
    DUN_ASSERT(groups->reconfigurations <= groups->shared.seals);
    DUN_ASSERT(!groups->has_all || groups->local->state.has_history);
    DUN_ASSERT(groups->foreign != groups->shared.replicas.self);
    DUN_ASSERT(groups->first < groups->count);
    for (uint32_t g = 0; g < groups->count; g++)
        vsr_check(groups->at[g]);
    store_check_all(groups->shared.store);
}

void groups_touch_all(struct groups *groups)
{
    for (uint32_t g = 0; g < groups->count; g++)
        groups_touch(groups, g);
}

uint32_t groups_take_touched(struct groups *groups, uint32_t out[DUN_GROUPS_MAX])
{
    uint32_t early[DUN_GROUPS_MAX], early_count = 0, count = 0;
    for (uint32_t word = 0; word < DUN_COUNT(groups->touched); word++) {
        for (uint64_t bits = groups->touched[word]; bits != 0; bits &= bits - 1) {
            uint32_t g = word * 64 + (uint32_t)__builtin_ctzll(bits);
            if (g < groups->first)
                early[early_count++] = g;
            else
                out[count++] = g;
        }
        groups->touched[word] = 0;
    }
    memcpy(out + count, early, early_count * sizeof *early);
    return count + early_count;
}

uint32_t groups_own_level(const struct groups *groups)
{
    if (!groups_have_history(groups)) return FORMAT_LEVEL_NONE;
    uint32_t founded = format_level_at_founding(groups->shared.cluster);
    return groups->recorded_level > founded ? groups->recorded_level : founded;
}

uint32_t groups_level(const struct groups *groups)
{
    uint32_t own = groups_own_level(groups);
    return groups->gossiped_level > own ? groups->gossiped_level : own;
}

uint32_t groups_with_state(const struct groups *groups)
{
    uint32_t count = 0;
    for (uint32_t g = 0; g < groups->count; g++)
        count += vsr_status(groups->at[g]) != VSR_RECOVERING;
    return count;
}

uint32_t groups_with_names(const struct groups *groups, const struct roster *names)
{
    uint32_t count = 0;
    for (uint32_t g = 0; g < groups->count; g++)
        count += vsr_status(groups->at[g]) != VSR_RECOVERING &&
                 roster_same_names(vsr_roster(groups->at[g]), names);
    return count;
}

uint64_t groups_missing(const struct groups *groups)
{
    uint64_t slots = 0;
    for (uint32_t g = 0; g < groups->count; g++)
        slots |= vsr_missing(groups->at[g], MISSING_MS);
    return slots;
}

uint64_t groups_user_messages(const struct groups *groups)
{
    struct store_stats stats;
    store_stats(groups->shared.store, &stats);
    const struct journal *j = groups->local->config.journal;
    for (uint32_t g = 0; g < groups->count; g++)
        if (j != NULL ? journal_has_messages(j, g) : store_has_messages(groups->shared.store, g))
            return stats.messages != 0 ? stats.messages : 1; /* 1 if only the disk has messages */
    return 0;
}

/* Makes this peer give up its state, because its log of a group differs from the cluster's. Other
 * groups may differ too, so the peer first waits until each group that differs has a new epoch. */
static void check_loss(struct groups *groups)
{
    DUN_ASSERT(groups->shared.loss_ms != 0);
    enum { OTHER_GROUPS_MS = 1000 };
    if (vsr_waited_ms(&groups->shared, groups->shared.loss_ms) < OTHER_GROUPS_MS) return;
    for (uint32_t g = 0; g < groups->count; g++)
        if (vsr_holds_loss(groups->at[g])) return;
    groups->shared.diverged = true;
}

void groups_check_eras(struct groups *groups)
{
    bool fenced = false, needed = false;
    if (groups->shared.loss_ms != 0) check_loss(groups);
    groups->foreign = REPLICA_NONE;
    for (uint32_t g = 0; g < groups->count; g++) {
        const struct vsr *v = groups->at[g];
        fenced |= vsr_outcast(v);
        if (vsr_foreign(v) != REPLICA_NONE) groups->foreign = vsr_foreign(v);
    }
    /* Even if one group has continued without this peer, the peer keeps its state while another
     * group waits for a new era: it may have the only copy of the waiting group. */
    for (uint32_t g = 0; fenced && g < groups->count; g++) {
        const struct vsr *v = groups->at[g];
        needed |= vsr_status(v) != VSR_RECOVERING && !vsr_outcast(v) && !vsr_works(v);
    }
    if (!fenced || needed || groups->shared.diverged) return;
    dun_log(groups->shared.log, DUN_LOG_WARN,
            "given_up name=%s why=\"the cluster has gone on without this peer\" "
            "remedy=\"it starts again with the others' history, and sets files with messages "
            "aside\"",
            groups->local->name);
    groups->shared.diverged = true;
}

void groups_log_forming(struct groups *groups)
{
    const struct vsr_shared *shared = &groups->shared;
    if (shared->forms != groups->forms_logged)
        dun_log(groups->shared.log, DUN_LOG_INFO,
                "formed groups=%llu why=\"no voter has a history\"",
                (unsigned long long)(shared->forms - groups->forms_logged));
    if (shared->reforms != groups->reforms_logged)
        dun_log(groups->shared.log, DUN_LOG_WARN,
                "reform groups=%llu why=\"a majority of voters lost its memory, and what only "
                "they held; channels have a new epoch, so clients are told\"",
                (unsigned long long)(shared->reforms - groups->reforms_logged));
    groups->forms_logged = shared->forms;
    groups->reforms_logged = shared->reforms;
}
