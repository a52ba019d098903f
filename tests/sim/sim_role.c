/* tests/sim/sim_role.c: peers that change between edge and voter (cluster/role.h).
 * (1) At a change of sides, each open channel has the same position on both.
 * (2) A peer that drops its groups takes a new id.
 * (3) When all peers are healed, each voter reads its groups. Any other peer is an edge, unless it has
 *     a data directory. */
#include "sim.h"

#include "store/cache.h"

#include <stdio.h>

static bool shows_cache(const struct sim *s, const struct sim_peer *p)
{
    const struct sim_channel *c = &s->channels[0];
    return store_position(p->store, c->group, dun_slice_str(c->name)).cached;
}

void sim_role_start(struct sim *s, struct sim_peer *p)
{
    p->cached = shows_cache(s, p);
    p->was_ready = false;
    p->turn = 0;
    memset(p->shown, 0, sizeof p->shown);
}

static bool reports_jump(const struct sim_peer *p, const struct sim_channel *c)
{
    const struct node_out *out = node_out(p->node);
    for (uint32_t i = 0; i < out->commit_count; i++) {
        const struct store_msg *m = out->commits[i].msg;
        if (m->kind == STORE_MSG_JUMPED && strcmp(m->channel, c->name) == 0) return true;
    }
    return out->resync[c->group];
}

static void check_sides(struct sim *s, const struct sim_peer *p)
{
    for (uint32_t i = 0; i < s->o.channels; i++) {
        const struct sim_channel *c = &s->channels[i];
        struct dun_slice name = dun_slice_str(c->name);
        struct store_position log = store_log_position(p->store, c->group, name);
        struct store_position cache = store_position(p->store, c->group, name);
        if (!p->cached) /* the cache is closed by now */
            cache = (struct store_position){.epoch = p->shown[i].epoch, .seq = p->shown[i].seq};
        bool open = p->cached ? cache.epoch != 0 : sim_edge_is_read(s, p, i);
        /* The cache may have jumped in this very step. Its readers then compare with the log. */
        if (!p->cached && reports_jump(p, c)) continue;
        if (open && (cache.epoch != log.epoch || cache.seq != log.seq))
            sim_fail(s,
                     "%s changes sides with %s at epoch %" PRIu64 " seq %" PRIu64
                     " in its cache, and %" PRIu64 " and %" PRIu64 " in its log",
                     p->name, c->name, cache.epoch, cache.seq, log.epoch, log.seq);
    }
}

void sim_role_check_step(struct sim *s, struct sim_peer *p)
{
    if (!sim_is_voter(s, p->index) || !sim_change_names(s)) return;
    if (!dun_id_equal(node_id(p->node), p->id)) {
        SIM_TRACE(s, "%s DROPS its groups", p->name);
        if (!p->cached) sim_fail(s, "%s drops the groups that its clients read", p->name);
        p->id = node_id(p->node);
        sim_check_groups_new(s, p);
        sim_loss_check_seats(s);
    }
    if (shows_cache(s, p) == p->cached) return;
    p->cached = !p->cached;
    SIM_TRACE(s, "%s is %s", p->name, p->cached ? "DEMOTED" : "PROMOTED");
    s->cover.counts[p->cached ? SIM_COVER_DEMOTIONS : SIM_COVER_PROMOTIONS] += p->was_ready;
    check_sides(s, p);
    memset(p->shown, 0, sizeof p->shown);
    p->commits_seen = node_out(p->node)->commit_count;
}

/* What transport/hub does when the node begins to need its channels, or no longer does. */
void sim_role_sample(struct sim *s)
{
    for (uint32_t i = 0; i < s->o.voters && sim_change_names(s) && !s->failed; i++) {
        struct sim_peer *p = &s->peers[i];
        struct node_status now;
        if (!p->up || p->paused) continue;
        node_status(p->node, &now);
        p->was_ready |= now.ready;
        if (now.ready && dun_id_is_none(s->served)) s->served = now.identity.id;
        if (now.ready && s->founded_twice && !s->formed &&
            !dun_id_equal(s->served, now.identity.id))
            sim_fail(s, "%s serves a second cluster, which was founded beside the first", p->name);
        if (now.edge.turn == p->turn) continue;
        p->turn = now.edge.turn;
        if (s->edges != NULL) sim_edge_new_turn(s, p);
        struct edge_request opened = {.type = EDGE_OPENED, .turn = p->turn};
        struct node_event ev = {.type = NODE_EV_EDGE, .edge = &opened};
        if (sim_peer_command(s, i, &ev) != DUN_OK) sim_fail(s, "%s refuses OPENED", p->name);
    }
}

bool sim_role_converged(const struct sim *s, const struct roster *voters, char *why, size_t size)
{
    bool all = true;
    for (uint32_t i = 0; i < s->o.voters; i++)
        all &= !s->peers[i].broken;
    for (uint32_t i = 0; i < s->o.voters; i++) {
        const struct sim_peer *p = &s->peers[i];
        bool votes = roster_has(voters, p->name);
        if (!p->up || p->broken) continue;
        if (votes ? !p->cached : p->cached || p->journal != NULL || !all) continue;
        (void)snprintf(why, size, "%s is not %s", p->name, votes ? "promoted" : "demoted");
        return false;
    }
    return true;
}
