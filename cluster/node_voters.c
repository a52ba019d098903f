/* cluster/node_voters.c: what the node concludes from all its groups: who the voters are, whether
 * the cluster is upgraded, and whether this peer must take a new id. */
#include "cluster/node_internal.h"

#include "base/assert.h"

static uint64_t slots_of(struct node *n, const struct roster *names)
{
    uint64_t slots = 0;
    for (uint32_t k = 0; k < names->count; k++)
        slots |= replica_bit(replicas_add(&n->shared.replicas, names->names[k]));
    return slots;
}

static void set_voters(struct node *n, const struct roster *names)
{
    char text[ROSTER_TEXT_MAX];
    const char *needed[DUN_VOTERS_MAX];
    if (roster_same_names(names, &n->voters)) return;
    if (n->state.sealed)
        dun_log(n->config.log, DUN_LOG_INFO, "voters names=%s", roster_text(names, text));
    n->voters = *names;
    n->survey_due |= n->all_sealed && !n->config.stays_learner;
    n->voter_slots = slots_of(n, names);
    for (uint32_t k = 0; k < names->count; k++)
        needed[k] = names->names[k];
    swim_set_needed(n->swim, needed, names->count);
}

static void count_sealed(struct node *n)
{
    uint32_t sealed = 0;
    n->seats = 0;
    for (uint32_t g = 0; g < n->config.group_count; g++) {
        sealed += vsr_view_sealed(vsr_log_view(n->groups[g]));
        n->seats |= vsr_seats(n->groups[g]);
    }
    if (sealed != 0 && !n->state.sealed) {
        n->state.sealed = n->survey_due = true;
        n->state.agreed = node_features_agreed(n);
        node_meta_announce(n);
    }
    if (sealed != n->config.group_count || n->all_sealed) return;
    for (uint32_t i = 0; i < n->shared.replicas.count; i++)
        if (node_v5_marked(n, i)) node_peer_clear(n, i); /* marks mean nothing from now on */
    n->all_sealed = n->survey_due = true;
}

void node_voters_update(struct node *n)
{
    struct vsr_shared *shared = &n->shared;
    const struct roster *names = vsr_roster(n->groups[0]);
    n->seals_seen = shared->seals;
    count_sealed(n);
    /* Group 0 may have been lost with all that had it, while we copied the others. */
    for (uint32_t g = 1; names->count == 0 && n->state.sealed && g < n->config.group_count; g++)
        names = vsr_roster(n->groups[g]);
    if (names->count == 0) names = n->candidates.agreed ? &n->candidates.choice : &shared->listed;
    set_voters(n, names);
    shared->founders = shared->forced.count != 0 ? shared->forced : n->voters;
    shared->found_sealed =
        shared->sealed || (!n->config.found_as_v5 && !n->config.as_first_release &&
                           !node_any_lacks(n, WIRE_VERSION_6));
    n->seats |= n->voter_slots;
    n->wanted = n->seats | (n->wish.until_ms != 0 ? slots_of(n, &n->wish.names) : 0);
}

void node_voters_check_eras(struct node *n)
{
    bool outcast = false, needed = false;
    n->foreign = REPLICA_NONE;
    for (uint32_t g = 0; g < n->config.group_count; g++) {
        const struct vsr *v = n->groups[g];
        outcast |= vsr_outcast(v);
        if (vsr_foreign(v) != REPLICA_NONE) n->foreign = vsr_foreign(v);
    }
    /* A group that waits for a new era may have no other copy than ours. */
    for (uint32_t g = 0; outcast && g < n->config.group_count; g++) {
        const struct vsr *v = n->groups[g];
        needed |= vsr_status(v) != VSR_RECOVERING && !vsr_outcast(v) && !vsr_works(v);
    }
    if (!outcast || needed || n->shared.diverged) return;
    dun_log(n->config.log, DUN_LOG_WARN,
            "given_up name=%s why=\"the cluster has begun a new era without this peer\" "
            "remedy=\"none needed: it starts again and takes the others' history\"",
            n->name);
    n->shared.diverged = true;
}
