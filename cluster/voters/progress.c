/* cluster/voters/progress.c: watches whether a change of voters still moves.
 * A copy of a large store may take any time, so no deadline counts from the start of a change. */
#include "cluster/voters/voters.h"

/* A copy that is slower than the group's writes receives bytes for ever, and never ends. */
enum { GROUP_COPY_MS_MAX = 600000 };

/* Returns NULL if no change is under way. */
static const struct roster *target_of(const struct voters *voters)
{
    const struct groups *groups = voters->groups;
    if (voters->change.until_ms != 0) return &voters->change.names;
    for (uint32_t g = 0; groups->has_all && g < groups->count; g++)
        if (vsr_seats(groups->at[g]) != groups->voter_slots) return &groups->voters;
    return NULL;
}

void progress_tick(struct voters *voters)
{
    struct progress *p = &voters->progress;
    const struct roster *to = target_of(voters);
    uint64_t now_ms = voters->shared->now_ms;
    uint64_t target = to == NULL ? 0 : voters_hash(voters, to) ^ voters->change.id;
    if (target != p->target) *p = (struct progress){target, 0, now_ms, now_ms, now_ms};
    if (to == NULL) return;
    uint32_t steps = groups_with_names(voters->groups, to);
    bool alive = true, copying = false;
    for (uint32_t k = 0; k < to->count; k++) {
        struct meta meta;
        if (roster_has(&voters->groups->voters, to->names[k])) continue;
        bool lives = gossip_find_live(voters->peers, to->names[k], &meta);
        steps += survey_groups_held(voters, to->names[k]);
        alive &= lives;
        copying |= lives && meta.state.copying;
    }
    if (alive) p->alive_ms = now_ms;
    if (copying && now_ms - p->step_ms < GROUP_COPY_MS_MAX) p->moved_ms = now_ms;
    if (steps <= p->steps) return;
    p->steps = steps;
    p->step_ms = p->moved_ms = now_ms;
}

uint64_t progress_stalled_ms(const struct voters *voters)
{
    const struct progress *p = &voters->progress;
    return p->target == 0 ? 0 : vsr_waited_ms(voters->shared, p->moved_ms);
}

void progress_describe(const struct voters *voters, struct change_progress *out)
{
    const struct pending_change *w = &voters->change;
    const struct roster *to = role_replicates(voters->role) ? target_of(voters) : NULL;
    if (to == NULL) return;
    out->to = roster_names(to);
    out->can_cancel = w->until_ms != 0;
    out->automatic = (out->can_cancel ? w->cause : voters->intent.cause) != CAUSE_OPERATOR;
    memcpy(out->by, out->can_cancel ? w->by : voters->intent.by, sizeof out->by);
    out->stalled_ms = progress_stalled_ms(voters);
    for (uint32_t k = 0; k < to->count; k++) {
        uint32_t slot = replicas_find(&voters->shared->replicas, to->names[k]);
        bool hangs = disks_hang_at(voters->peers, to->names[k]);
        if (hangs || !contact_is_mutual(voters->peers, slot) ||
            survey_groups_held(voters, to->names[k]) != voters->groups->count)
            memcpy(out->waits_for, to->names[k], sizeof out->waits_for);
        if (hangs) return; /* the command names the same peer */
    }
}
