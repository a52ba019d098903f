/* cluster/role.c: the legal moves between roles; see the header. */
#include "cluster/role.h"

#include "base/assert.h"

/* The action for each change of role, as moves[old role][new role]. */
static const enum role_action moves[ROLE_COUNT][ROLE_COUNT] = {
    [ROLE_EDGE] = {[ROLE_CATCHING_UP] = ROLE_JOIN_GROUPS, [ROLE_REPLICA] = ROLE_JOIN_GROUPS},
    [ROLE_CATCHING_UP] = {[ROLE_PROMOTING] = ROLE_NO_ACTION, [ROLE_RETIRING] = ROLE_LEAVE_GROUPS},
    [ROLE_PROMOTING] = {[ROLE_CATCHING_UP] = ROLE_NO_ACTION,
                        [ROLE_REPLICA] = ROLE_SWITCH_READERS,
                        [ROLE_RETIRING] = ROLE_LEAVE_GROUPS},
    [ROLE_REPLICA] = {[ROLE_DEMOTING] = ROLE_OPEN_CACHE, [ROLE_RETIRING] = ROLE_LEAVE_GROUPS},
    [ROLE_DEMOTING] = {[ROLE_CATCHING_UP] = ROLE_SWITCH_READERS, [ROLE_REPLICA] = ROLE_CLOSE_CACHE},
    [ROLE_RETIRING] = {[ROLE_EDGE] = ROLE_DROP_GROUPS,
                       [ROLE_CATCHING_UP] = ROLE_JOIN_GROUPS,
                       [ROLE_REPLICA] = ROLE_JOIN_GROUPS}};

static enum role role_after_tick(enum role role, const struct role_input *in)
{
    switch (role) {
    case ROLE_EDGE: return ROLE_EDGE;
    case ROLE_RETIRING: return in->forgotten ? ROLE_EDGE : ROLE_RETIRING;
    case ROLE_REPLICA: return !in->spare ? role : in->was_ready ? ROLE_DEMOTING : ROLE_RETIRING;
    case ROLE_DEMOTING: return in->spare ? role : ROLE_REPLICA;
    case ROLE_CATCHING_UP:
    case ROLE_PROMOTING:
        if (!in->spare) return in->can_vote ? ROLE_PROMOTING : ROLE_CATCHING_UP;
        return in->replaced ? ROLE_RETIRING : ROLE_CATCHING_UP;
    case ROLE_COUNT: break;
    }
    DUN_UNREACHABLE();
}

static enum role next_role(const struct role_state *r, const struct role_input *in)
{
    switch (in->event) {
    case ROLE_EV_TICK: return role_after_tick(r->role, in);
    case ROLE_EV_WANTED:
        return role_replicates(r) ? r->role : in->was_ready ? ROLE_CATCHING_UP : ROLE_REPLICA;
    case ROLE_EV_LEVEL:
        if (r->role == ROLE_PROMOTING) return ROLE_REPLICA;
        return r->role == ROLE_DEMOTING ? ROLE_CATCHING_UP : r->role;
    }
    DUN_UNREACHABLE();
}

enum role_action role_step(struct role_state *r, const struct role_input *in)
{
    DUN_ASSERT(in->now_ms >= r->since_ms);
    enum role to = next_role(r, in);
    if (to == r->role) return ROLE_NO_ACTION;
    enum role_action action = moves[r->role][to];
    DUN_ASSERT(action != ROLE_ILLEGAL);
    *r = (struct role_state){to, in->now_ms};
    return action;
}
