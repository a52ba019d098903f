/* cluster/voters/voters.c: what the node concludes from all its groups: who the voters are, and
 * whether this peer must take a new id. */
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
    if (n->state.has_history)
        dun_log(n->config.log, DUN_LOG_INFO, "voters names=%s", roster_text(names, text));
    n->voters = *names;
    n->survey_due |= n->has_all_groups;
    n->voter_slots = slots_of(n, names);
    for (uint32_t k = 0; k < names->count; k++)
        needed[k] = names->names[k];
    swim_set_needed(n->swim, needed, names->count);
}

static void count_groups(struct node *n)
{
    uint32_t with_state = 0;
    n->seats = 0;
    for (uint32_t g = 0; g < n->config.group_count; g++) {
        with_state += vsr_status(n->groups[g]) != VSR_RECOVERING;
        n->seats |= vsr_seats(n->groups[g]);
    }
    if (with_state != 0 && !n->state.has_history) {
        n->state.has_history = n->survey_due = true;
        node_meta_announce(n);
    }
    if (with_state != n->config.group_count || n->has_all_groups) return;
    n->has_all_groups = n->survey_due = true;
}

void node_voters_update(struct node *n)
{
    struct vsr_shared *shared = &n->shared;
    const struct roster *names = vsr_roster(n->groups[0]);
    n->seals_seen = shared->seals;
    count_groups(n);
    /* Group 0 may have been lost with all that had it, while we copied the others. */
    for (uint32_t g = 1; names->count == 0 && n->state.has_history && g < n->config.group_count;
         g++)
        names = vsr_roster(n->groups[g]);
    if (names->count == 0 && n->candidates.agreed) names = &n->candidates.choice;
    if (names->count == 0 && n->listed) names = &n->file;
    set_voters(n, names);
    shared->founders = shared->forced.count != 0 ? shared->forced : n->voters;
    n->seats |= n->voter_slots;
    n->wanted = n->seats | (n->wish.until_ms != 0 ? slots_of(n, &n->wish.names) : 0);
}

/* Other groups may differ too, and each needs its own EPOCH. */
static void check_loss(struct node *n)
{
    enum { OTHER_GROUPS_MS = 1000 };
    if (vsr_waited_ms(&n->shared, n->shared.loss_ms) < OTHER_GROUPS_MS) return;
    for (uint32_t g = 0; g < n->config.group_count; g++)
        if (vsr_holds_loss(n->groups[g])) return;
    n->shared.diverged = true;
}

void node_voters_check_eras(struct node *n)
{
    bool outcast = false, needed = false;
    if (n->shared.loss_ms != 0) check_loss(n);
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
            "remedy=\"it starts again with the others' history, and sets files with messages "
            "aside\"",
            n->name);
    n->shared.diverged = true;
}
