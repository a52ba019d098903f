/* cluster/node_members.c: what changes in the membership mean for the node.
 * Why apart from node_peer.c: SWIM knows of all peers and their addresses; only voters replicate.
 */
#include "cluster/node_internal.h"

#include "base/assert.h"

#include <stdio.h>

static void learn_member(struct node *n, const struct swim_member *m)
{
    uint32_t i = roster_find(&n->shared.roster, m->name);
    struct node_meta meta;
    if (!node_meta_read(m->meta, &meta) || memchr(meta.replication.data, 0, meta.replication.len)) {
        node_peer_foreign(n, m->name);
        return;
    }
    static const char mine[] = "give all peers the same voters list and number of groups";
    if (meta.cluster_hash != n->shared.roster.hash)
        dun_log(n->config.log, DUN_LOG_ERROR,
                "cluster_mismatch peer=%s why=\"it has the voters %.*s\" remedy=\"%s\"", m->name,
                (int)meta.voters.len, (const char *)meta.voters.data, mine);
    if (i == n->shared.roster.count || (n->is_voter && i == n->shared.roster.self)) return;
    struct node_voter *p = &n->voters[i];
    bool moved = p->addr[0] != '\0' && !dun_slice_is(meta.replication, p->addr);
    if (moved) node_out_forget(n, p->addr);
    memcpy(p->addr, meta.replication.data, meta.replication.len);
    p->addr[meta.replication.len] = '\0';
    p->absence = meta.cluster_hash == n->shared.roster.hash ? "no_replication" : "other_voters";
    p->ready = meta.state.ready && meta.cluster_hash == n->shared.roster.hash;
    p->tells_ready = meta.extended;
    p->hello_due = true;
    node_features_learn(n, i, &meta.state);
    node_peer_boot(n, i, m->boot);
}

static void swim_event(struct node *n, enum swim_event_type type, const struct swim_member *m)
{
    uint32_t i = roster_find(&n->shared.roster, m->name);
    bool voter = i < n->shared.roster.count;
    switch (type) {
    case SWIM_EV_JOINED:
    case SWIM_EV_UPDATED:
        if (voter) n->voters[i].suspect = false;
        learn_member(n, m);
        return;
    case SWIM_EV_ALIVE:
        if (voter) n->voters[i].suspect = false;
        return;
    case SWIM_EV_SUSPECT:
        if (voter) n->voters[i].suspect = true;
        return;
    case SWIM_EV_DEAD:
    case SWIM_EV_LEFT:
        node_out_forget(n, m->addr);
        if (!voter) return;
        n->voters[i].suspect = true;
        n->voters[i].absence = type == SWIM_EV_DEAD ? "dead" : "left";
        /* If we still hear its replication packets, only gossip is cut off: keep that link. */
        if (n->voters[i].addr[0] != '\0' && !n->shared.fresh[i])
            node_out_forget(n, n->voters[i].addr);
        if (type == SWIM_EV_LEFT) n->voters[i].link_lost = true;
        return;
    case SWIM_EV_CONFLICT: snprintf(n->out.conflict, sizeof n->out.conflict, "%s", m->addr); return;
    case SWIM_EV_OUTLIVED:
        if (m->boot > n->out.outlived_boot && m->boot < WIRE_BOOT_MAX)
            n->out.outlived_boot = m->boot;
        return;
    }
    DUN_UNREACHABLE();
}

/* If we have no majority, is our list of voters the likely cause? With a majority we serve whatever
 * others say, or any newcomer could stop a cluster. */
static bool outnumbered(const struct node *n)
{
    uint32_t ours = 0, others = 0, count = swim_count(n->swim);
    for (uint32_t i = 0; i < count; i++) {
        struct swim_member m = swim_member_at(n->swim, i);
        struct node_meta meta;
        if ((m.state != SWIM_ALIVE && m.state != SWIM_SUSPECT) || !node_meta_read(m.meta, &meta))
            continue;
        if (meta.cluster_hash == n->shared.roster.hash)
            ours++;
        else
            others++;
    }
    return others != 0 && others >= ours;
}

void node_members_swim(struct node *n, const struct swim_out *so)
{
    for (uint32_t i = 0; i < so->packet_count; i++)
        node_out_packet(n, NODE_GOSSIP, so->packets[i].addr, so->packets[i].to_name,
                        so->packets[i].bytes, dun_slice("", 0));
    for (uint32_t i = 0; i < so->event_count; i++)
        swim_event(n, so->events[i].type, &so->events[i].member);
    if (so->event_count == 0) return;
    n->outnumbered = outnumbered(n);
    uint64_t agreed = node_features_agreed(n);
    if (agreed == n->state.agreed) return;
    n->state.agreed = agreed;
    node_meta_announce(n);
}

void node_meta_announce(struct node *n)
{
    const struct swim_out *so;
    n->scratch.len = 0;
    node_meta_write(n, &n->scratch);
    swim_set_self(n->swim, n->shared.now_ms, n->config.gossip_addr, dun_buf_view(&n->scratch), &so);
    node_members_swim(n, so);
}
