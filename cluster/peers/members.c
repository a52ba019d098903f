/* cluster/peers/members.c: what changes in the membership mean for the node.
 * Why apart from node_peer.c: SWIM knows of all peers and their addresses; only replicas have a slot.
 */
#include "cluster/node_internal.h"

#include "base/assert.h"

#include <stdio.h>

enum {
    /* No learner gets these slots: they are for the voters before and after a change. */
    SLOTS_RESERVED = 2 * DUN_VOTERS_MAX,
    SLOTS_TICK_MS = 1000,
};

static bool is_up(const struct swim_member *m)
{
    return m->state == SWIM_ALIVE || m->state == SWIM_SUSPECT;
}

bool node_members_can_vote(const struct node *n, const char *name)
{
    struct swim_member m;
    struct node_meta meta;
    return swim_find(n->swim, name, &m) && is_up(&m) && node_meta_read(m.meta, &meta) &&
           (meta.state.features & WIRE_VERSION_6) != 0;
}

bool node_members_holds_history(const struct node *n, const char *name)
{
    struct swim_member m;
    struct node_meta meta;
    return swim_find(n->swim, name, &m) && m.state == SWIM_ALIVE && node_meta_read(m.meta, &meta) &&
           meta.state.has_history;
}

/* The lists in the files matter only until there is a cluster. */
static bool has_other_list(const struct node *n, const struct node_meta *meta)
{
    return meta->cluster_hash != n->cluster_hash && meta->cluster_hash != 0 &&
           n->cluster_hash != 0 && !meta->state.has_history && !n->shared.has_view &&
           !meta->state.edge && !(n->edge.cached && n->was_ready);
}

static void learn_peer(struct node *n, uint32_t i, const struct swim_member *m,
                       const struct node_meta *meta)
{
    struct node_peer *p = &n->peers[i];
    bool moved = p->addr[0] != '\0' && !dun_slice_is(meta->replication, p->addr);
    bool v6 = (meta->state.features & WIRE_VERSION_6) != 0;
    if (moved) node_out_forget(n, p->addr);
    memcpy(p->addr, meta->replication.data, meta->replication.len);
    p->addr[meta->replication.len] = '\0';
    p->ready = meta->state.ready && !has_other_list(n, meta);
    p->has_history = meta->state.has_history;
    p->cluster_hash = meta->cluster_hash;
    p->hello_due = true;
    node_peer_boot(n, i, m->boot);
    if (v6 && m->boot == n->shared.boots[i] && node_unupgraded_meta(meta))
        node_peer_set_unupgraded(n, i, true);
    p->absence = has_other_list(n, meta) ? "other_voters" : "no_replication";
    if (!v6 || p->unupgraded) p->absence = "other_version";
    if (!v6 && n->shared.has_view) node_peer_foreign(n, m->name);
}

static bool read_meta(const struct swim_member *m, struct node_meta *meta)
{
    return node_meta_read(m->meta, meta) &&
           memchr(meta->replication.data, 0, meta->replication.len) == NULL;
}

static void learn_member(struct node *n, const struct swim_member *m)
{
    uint32_t i = replicas_find(&n->shared.replicas, m->name);
    struct node_meta meta;
    if (!read_meta(m, &meta)) {
        node_peer_foreign(n, m->name);
        return;
    }
    static const char mine[] = "give all peers the same voters list and number of groups";
    if (has_other_list(n, &meta))
        dun_log(n->config.log, DUN_LOG_ERROR,
                "cluster_mismatch peer=%s why=\"it has the voters %.*s\" remedy=\"%s\"", m->name,
                (int)meta.voters.len, (const char *)meta.voters.data, mine);
    if (i != REPLICA_NONE && i != n->shared.replicas.self) learn_peer(n, i, m, &meta);
}

/* A group, a wish or a packet has brought these names. */
static void look_up_new_slots(struct node *n)
{
    struct replicas *r = &n->shared.replicas;
    for (uint32_t i = 0; r->added != 0; i++) {
        struct swim_member m;
        struct node_meta meta;
        if (!replica_in(r->added, i)) continue;
        r->added &= ~replica_bit(i);
        if (n->peers[i].absence == NULL) n->peers[i].absence = "not_found";
        if (i == r->self || !swim_find(n->swim, r->names[i], &m) || !read_meta(&m, &meta)) continue;
        if (is_up(&m))
            learn_peer(n, i, &m, &meta);
        else
            n->peers[i].absence = m.state == SWIM_DEAD ? "dead" : "left";
        n->survey_due = true;
    }
}

static uint32_t add_learner(struct node *n, const char *name)
{
    struct replicas *r = &n->shared.replicas;
    uint32_t slot = replicas_find(r, name);
    if (slot != REPLICA_NONE ||
        replica_count(r->used & ~n->wanted) >= DUN_REPLICAS_MAX - SLOTS_RESERVED)
        return slot;
    return replicas_add(r, name);
}

uint32_t node_members_slot(struct node *n, const char *name)
{
    uint32_t slot = replicas_find(&n->shared.replicas, name);
    if (slot == REPLICA_NONE && node_members_can_vote(n, name)) slot = add_learner(n, name);
    if (n->shared.replicas.added != 0) look_up_new_slots(n);
    n->peers[slot].greeted_ms = n->shared.now_ms;
    return slot;
}

static void swim_event(struct node *n, enum swim_event_type type, const struct swim_member *m)
{
    uint32_t i = replicas_find(&n->shared.replicas, m->name);
    bool known = i != REPLICA_NONE;
    switch (type) {
    case SWIM_EV_JOINED:
    case SWIM_EV_UPDATED:
        if (known) n->peers[i].suspect = false;
        learn_member(n, m);
        return;
    case SWIM_EV_ALIVE:
        if (known) n->peers[i].suspect = false;
        return;
    case SWIM_EV_SUSPECT:
        if (known) n->peers[i].suspect = true;
        return;
    case SWIM_EV_DEAD:
    case SWIM_EV_LEFT:
        node_out_forget(n, m->addr);
        if (!known) return;
        n->peers[i].suspect = true;
        n->peers[i].absence = type == SWIM_EV_DEAD ? "dead" : "left";
        /* If we still hear its replication packets, only gossip is cut off: keep that link. */
        if (n->peers[i].addr[0] != '\0' && !n->shared.fresh[i])
            node_out_forget(n, n->peers[i].addr);
        if (type == SWIM_EV_LEFT) n->peers[i].link_lost = true;
        return;
    case SWIM_EV_CONFLICT: snprintf(n->out.conflict, sizeof n->out.conflict, "%s", m->addr); return;
    case SWIM_EV_OUTLIVED:
        if (m->boot < WIRE_BOOT_MAX) node_peer_outlived(n, m->boot);
        return;
    }
    DUN_UNREACHABLE();
}

/* One pass over the gossip's members, for all that the node wants to know of them. */
static void survey(struct node *n)
{
    uint32_t same_list = 0, other_list = 0;
    n->survey_due = n->sees_history = n->history_unlinked = n->sees_edges = false;
    n->shared.beside_old_release = false;
    for (uint32_t i = 0; i < n->shared.replicas.count; i++)
        n->peers[i].linked = false;
    for (uint32_t i = 0; i < swim_count(n->swim); i++) {
        struct swim_member m = swim_member_at(n->swim, i);
        struct node_meta meta;
        if (!is_up(&m) || !read_meta(&m, &meta)) continue;
        same_list += meta.cluster_hash == n->cluster_hash;
        other_list += has_other_list(n, &meta);
        if (strcmp(m.name, n->name) == 0) continue;
        n->shared.beside_old_release |= (meta.state.features & WIRE_CLUSTER_ID) == 0;
        /* A learner may come as an edge at any moment, and miss what was on its way. */
        bool learner =
            meta.state.has_history && n->state.has_history && !roster_has(&n->voters, m.name);
        n->sees_edges |= meta.state.edge || learner;
        n->sees_history |= n->edge.dormant && meta.state.replicates && meta.state.has_history;
        if (n->edge.dormant) continue;
        if (!meta.state.replicates || !(meta.state.has_history || n->state.has_history)) continue;
        uint32_t slot = add_learner(n, m.name);
        n->peers[slot].linked = true;
        n->sees_history |= meta.state.has_history;
        n->history_unlinked |= meta.state.has_history && slot == REPLICA_NONE;
    }
    /* If we have no majority, is our list the likely cause? With a majority we serve whatever others
     * say, or any newcomer could stop a cluster. */
    n->outnumbered = other_list != 0 && other_list >= same_list;
    node_unupgraded_survey(n);
}

static void free_slots(struct node *n)
{
    struct replicas *r = &n->shared.replicas;
    for (uint32_t i = 0; i < r->count; i++) {
        struct node_peer *p = &n->peers[i];
        if (!replica_in(r->used & ~n->wanted, i) || i == r->self || p->linked ||
            n->shared.fresh[i] || n->shared.now_ms - p->greeted_ms < SLOTS_TICK_MS)
            continue;
        if (p->addr[0] != '\0') node_out_forget(n, p->addr);
        node_peer_clear(n, i);
        *p = (struct node_peer){0};
        replicas_remove(r, i);
        n->survey_due = true; /* another learner may be waiting for it */
    }
}

void node_members_tick(struct node *n)
{
    struct vsr_shared *shared = &n->shared;
    if (shared->now_ms >= n->slots_ms) {
        n->slots_ms = shared->now_ms + SLOTS_TICK_MS;
        free_slots(n);
    }
    if (n->survey_due) survey(n);
    look_up_new_slots(n);
}

void node_members_swim(struct node *n, const struct swim_out *so)
{
    for (uint32_t i = 0; i < so->packet_count; i++)
        node_out_packet(n, NODE_GOSSIP, so->packets[i].addr, so->packets[i].to_name,
                        so->packets[i].bytes, dun_slice("", 0));
    for (uint32_t i = 0; i < so->event_count; i++)
        swim_event(n, so->events[i].type, &so->events[i].member);
    n->survey_due |= so->event_count != 0;
}

void node_meta_announce(struct node *n)
{
    const struct swim_out *so;
    n->scratch.len = 0;
    node_meta_write(n, &n->scratch);
    swim_set_self(n->swim, n->shared.now_ms, n->config.gossip_addr, dun_buf_view(&n->scratch), &so);
    node_members_swim(n, so);
}

void node_members_follow_identity(struct node *n)
{
    struct identity_orders o = n->identity.orders;
    const struct swim_out *so;
    n->identity.orders = (struct identity_orders){0};
    if (o.start_again) {
        node_peer_start_gossip_again(n, n->config.boot);
        /* In the other cluster, a peer of the same name may have a lower boot. */
        for (uint32_t i = 0; i < n->shared.replicas.count; i++)
            if (i != n->shared.replicas.self) node_peer_clear(n, i);
        n->sees_history = false;
        n->survey_due = true;
    }
    if (o.taken_boot != 0) {
        swim_address_taken(n->swim, n->shared.now_ms, o.taken_addr, o.taken_boot, &so);
        node_members_swim(n, so);
    }
    if (o.ask_seeds) {
        swim_ask_seeds(n->swim, n->shared.now_ms, &so);
        node_members_swim(n, so);
    }
    if (n->state.upgraded == node_upgrade_is_stored(n)) return;
    n->state.upgraded = !n->state.upgraded;
    node_meta_announce(n);
}
