/* cluster/voters/reconfigure.c: which members each group should have, and the SEALs that lead there.
 * The names in group 0 are the voters. Each primary seals its group towards these names, and towards
 * the ids that now answer to them.
 * (1) A peer gets a seat only when it lags by less than one pipeline.
 * (2) Group 0 takes other names only when all groups have the present ones, every newcomer holds all
 *     groups, and every voter that stays is in contact. */
#include "cluster/node_internal.h"

#include "base/assert.h"

uint32_t node_seal_groups_with(const struct node *n, const struct roster *names)
{
    uint32_t count = 0;
    for (uint32_t g = 0; g < n->config.group_count; g++)
        count += vsr_status(n->groups[g]) != VSR_RECOVERING &&
                 roster_same_names(vsr_roster(n->groups[g]), names);
    return count;
}

/* A peer that is new to the group and is not heard any more gets the id that @names has for it. If
 * there is none, the operator's wish waits for that peer. But if @names are those of group 0, the
 * seat is vacant there, and becomes vacant here. false: we must wait for a peer. */
static bool fill_seats(const struct node *n, const struct vsr *v, const struct roster *names,
                       struct roster *to)
{
    const struct vsr_shared *shared = &n->shared;
    const struct roster *now = vsr_roster(v);
    *to = *names;
    for (uint32_t k = 0; k < names->count; k++) {
        uint32_t slot = replicas_find(&shared->replicas, names->names[k]);
        uint32_t seat = roster_find(now, names->names[k]);
        if (vsr_peer_keeps_up(v, slot))
            to->ids[k] = shared->replicas.ids[slot];
        else if (replica_in(shared->given_up, slot))
            to->ids[k] = (struct dun_id){0, 0};
        else if (seat < now->count)
            to->ids[k] = now->ids[seat];
        else if (shared->fresh[slot] || (names == &n->wish.names && dun_id_is_none(names->ids[k])))
            return false;
    }
    return true;
}

static bool holds_all_groups(const struct node *n, uint32_t slot)
{
    for (uint32_t g = 0; slot != n->shared.replicas.self && g < n->config.group_count; g++)
        if (!vsr_peer_has_state(n->groups[g], slot)) return false;
    return true;
}

static bool may_change_names(const struct node *n)
{
    const struct node_wish *w = &n->wish;
    const struct roster *now = vsr_roster(n->groups[0]);
    if (w->until_ms == 0 || w->type != WIRE_WISH_VOTERS ||
        w->from != roster_hash(now, n->config.group_count) ||
        node_seal_groups_with(n, now) != n->config.group_count)
        return false;
    for (uint32_t k = 0; k < w->names.count; k++) {
        uint32_t slot = replicas_find(&n->shared.replicas, w->names.names[k]);
        uint32_t seat = roster_find(now, w->names.names[k]);
        if (seat == now->count && !holds_all_groups(n, slot)) return false;
        /* With one name swapped, no quorum can form behind the back of those that stay. */
        bool excused = seat == now->count || dun_id_is_none(now->ids[seat]) || w->automatic;
        if (!excused && !vsr_peer_keeps_up(n->groups[0], slot)) return false;
    }
    return true;
}

/* The names that @group should have, if they may differ from its own. Else NULL. */
static const struct roster *next_names(const struct node *n, uint32_t group)
{
    const struct vsr *first = n->groups[0];
    if (n->wish.until_ms != 0 && n->wish.type == WIRE_WISH_FORCE) return &n->wish.names;
    if (group == 0) return may_change_names(n) ? &n->wish.names : NULL;
    bool known = !vsr_outdated(first) && vsr_works(first);
    return known ? vsr_roster(first) : NULL;
}

static bool try_seal(struct node *n, uint32_t group, const struct roster *names)
{
    struct vsr *v = n->groups[group];
    struct roster to;
    if (names == NULL || !fill_seats(n, v, names, &to) || roster_equal(&to, vsr_roster(v)))
        return false;
    if (vsr_seal(v, &to) != DUN_OK) return false; /* the next tick tries again */
    node_touch(n, group);
    node_drain(n);
    n->active_ms = n->shared.now_ms;
    return true;
}

/* Has every seat its member, and nothing is asked for? That is so nearly all the time. */
static bool settled(const struct node *n, const struct vsr *v)
{
    return n->wish.until_ms == 0 && n->shared.given_up == 0 && vsr_seats(v) == n->voter_slots &&
           vsr_members(v) == vsr_seats(v);
}

void node_seal_tick(struct node *n)
{
    uint32_t moving = 0;
    for (uint32_t g = 0; g < n->config.group_count; g++)
        moving += vsr_is_primary(n->groups[g]) && vsr_moving(n->groups[g]);
    for (uint32_t g = 0; g < n->config.group_count && moving < NODE_MOVES_MAX; g++) {
        const struct vsr *v = n->groups[g];
        if (!vsr_is_primary(v) || vsr_moving(v) || settled(n, v)) continue;
        moving += try_seal(n, g, next_names(n, g)) || try_seal(n, g, vsr_roster(v));
    }
}
