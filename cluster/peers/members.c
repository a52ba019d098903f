/* cluster/peers/members.c: drives SWIM, and handles its events.
 * SWIM knows all peers, but only the replicas among them get a slot in our tables. */
#include "cluster/peers/peers.h"

#include "base/assert.h"

#include <stdio.h>

enum {
    /* No learner gets these slots: they are for the voters before and after a change. */
    SLOTS_RESERVED = 2 * DUN_VOTERS_MAX,
    SLOTS_TICK_MS = 1000,
};

/* The voter lists in the configuration files matter only until a cluster has been founded. */
static bool has_other_list(const struct peers *peers, const struct meta *meta)
{
    return meta->cluster_hash != peers->local->file_hash && meta->cluster_hash != 0 &&
           peers->local->file_hash != 0 && !meta->state.has_history && !peers->shared->has_view &&
           !meta->state.edge && !(role_reads_cache(peers->role) && peers->local->was_ready);
}

static void learn_peer(struct peers *peers, uint32_t i, const struct swim_member *m,
                       const struct meta *meta)
{
    DUN_ASSERT(i != peers->shared->replicas.self);
    DUN_ASSERT(meta->replication.len <= DUN_ADDR_MAX);
    struct contact *p = &peers->contacts[i];
    bool moved = p->addr[0] != '\0' && !dun_slice_is(meta->replication, p->addr);
    if (moved) effects_hang_up(peers->effects, p->addr);
    memcpy(p->addr, meta->replication.data, meta->replication.len);
    p->addr[meta->replication.len] = '\0';
    p->ready = meta->state.ready && !has_other_list(peers, meta);
    p->has_history = meta->state.has_history;
    p->storage = meta->state.storage;
    p->memory_kib = meta->state.memory_kib;
    replica_put(&peers->shared->hold_less, i, meta->state.holds_less);
    p->cluster_hash = meta->cluster_hash;
    p->hello_due = true;
    contact_set_boot(peers, i, m->boot);
    p->absence = has_other_list(peers, meta) ? "other_voters" : "no_replication";
    p->shunned = releases_fit(peers, &meta->state) != RELEASE_FITS;
}

static bool read_meta(const struct swim_member *m, struct meta *meta)
{
    return meta_read(m->meta, meta) &&
           memchr(meta->replication.data, 0, meta->replication.len) == NULL;
}

static void learn_member(struct peers *peers, const struct swim_member *m)
{
    uint32_t i = replicas_find(&peers->shared->replicas, m->name);
    struct meta meta;
    if (!read_meta(m, &meta)) {
        contact_note_other_version(peers, m->name);
        return;
    }
    releases_warn_if_too_old(peers, m->name, &meta);
    static const char remedy[] = "give all peers the same voters list and number of groups";
    if (has_other_list(peers, &meta))
        dun_log(peers->shared->log, DUN_LOG_ERROR,
                "cluster_mismatch peer=%s why=\"it has the voters %.*s\" remedy=\"%s\"", m->name,
                (int)meta.voters.len, (const char *)meta.voters.data, remedy);
    if (i != REPLICA_NONE && i != peers->shared->replicas.self) learn_peer(peers, i, m, &meta);
}

/* A new slot holds only the peer's name. This fills in its address and state from the gossip. */
static void look_up_new_slots(struct peers *peers)
{
    struct replicas *r = &peers->shared->replicas;
    for (uint32_t i = 0; r->added != 0; i++) {
        struct swim_member m;
        struct meta meta;
        if (!replica_in(r->added, i)) continue;
        r->added &= ~replica_bit(i);
        if (i == r->self || !swim_find(peers->swim, r->names[i], &m) || !read_meta(&m, &meta))
            continue;
        if (gossip_is_live(&m))
            learn_peer(peers, i, &m, &meta);
        else
            peers->contacts[i].absence = m.state == SWIM_DEAD ? "dead" : "left";
        peers->survey_due = true;
    }
}

static uint32_t add_learner(struct peers *peers, const char *name)
{
    struct replicas *r = &peers->shared->replicas;
    uint32_t slot = replicas_find(r, name);
    if (slot != REPLICA_NONE ||
        replica_count(r->used & ~peers->groups->wanted_slots) >= DUN_REPLICAS_MAX - SLOTS_RESERVED)
        return slot;
    return replicas_add(r, name);
}

uint32_t members_slot(struct peers *peers, const char *name)
{
    uint32_t slot = replicas_find(&peers->shared->replicas, name);
    if (slot == REPLICA_NONE && gossip_can_vote(peers, name)) slot = add_learner(peers, name);
    if (peers->shared->replicas.added != 0) look_up_new_slots(peers);
    peers->contacts[slot].greeted_ms = peers->shared->now_ms;
    return slot;
}

static void swim_event(struct peers *peers, enum swim_event_type type, const struct swim_member *m)
{
    uint32_t i = replicas_find(&peers->shared->replicas, m->name);
    bool known = i != REPLICA_NONE;
    switch (type) {
    case SWIM_EV_JOINED:
    case SWIM_EV_UPDATED:
        if (known) peers->contacts[i].suspect = false;
        learn_member(peers, m);
        return;
    case SWIM_EV_ALIVE:
    case SWIM_EV_SUSPECT:
        if (known) peers->contacts[i].suspect = type == SWIM_EV_SUSPECT;
        return;
    case SWIM_EV_DEAD:
    case SWIM_EV_LEFT:
        effects_hang_up(peers->effects, m->addr);
        if (!known) return;
        peers->contacts[i].suspect = true;
        peers->contacts[i].absence = type == SWIM_EV_DEAD ? "dead" : "left";
        /* Keep the replication link while packets arrive on it: only the gossip is cut off. */
        if (peers->contacts[i].addr[0] != '\0' && !peers->shared->fresh[i])
            effects_hang_up(peers->effects, peers->contacts[i].addr);
        if (type == SWIM_EV_LEFT) peers->contacts[i].link_lost = true;
        return;
    case SWIM_EV_UNANSWERED: effects_hang_up(peers->effects, m->addr); return;
    case SWIM_EV_CONFLICT:
        (void)snprintf(peers->effects->out.conflict, sizeof peers->effects->out.conflict, "%s",
                       m->addr);
        return;
    case SWIM_EV_OUTLIVED:
        if (m->boot < WIRE_BOOT_MAX) contact_note_superseded(peers, m->boot);
        return;
    }
    DUN_UNREACHABLE();
}

/* Recomputes the summary of the gossip in @peers, and gives slots to new learners. */
static void survey_members(struct peers *peers)
{
    uint32_t same_list = 0, other_list = 0;
    struct release_survey releases = {0};
    peers->survey_due = peers->sees_history = peers->history_unlinked = peers->sees_edges = false;
    peers->namespaces_differ = false;
    for (uint32_t i = 0; i < peers->shared->replicas.count; i++)
        peers->contacts[i].linked = false;
    for (uint32_t i = 0; i < swim_count(peers->swim); i++) {
        struct swim_member m = swim_member_at(peers->swim, i);
        struct meta meta;
        if (!gossip_is_live(&m) || !read_meta(&m, &meta)) continue;
        same_list += meta.cluster_hash == peers->local->file_hash;
        other_list += has_other_list(peers, &meta);
        if (strcmp(m.name, peers->local->name) == 0) continue;
        releases_note(peers, &releases, m.name, &meta);
        peers->namespaces_differ |= meta.state.namespaces != peers->local->state.namespaces;
        /* Count a learner as an edge: it may become one at any time, and need recent messages. */
        bool learner = meta.state.has_history && peers->local->state.has_history &&
                       !roster_has(&peers->groups->voters, m.name);
        peers->sees_edges |= meta.state.edge || learner;
        if (!meta.state.replicates) continue;
        peers->sees_history |= meta.state.has_history;
        if (!role_replicates(peers->role)) continue;
        if (!meta.state.has_history && !peers->local->state.has_history) continue;
        uint32_t slot = add_learner(peers, m.name);
        peers->contacts[slot].linked = true;
        peers->history_unlinked |= meta.state.has_history && slot == REPLICA_NONE;
    }
    /* `outnumbered` only explains why a majority is missing. It must not stop a peer that has a
     * majority: any newcomer with another voter list could then stop the cluster. */
    peers->outnumbered = other_list != 0 && other_list >= same_list;
    bool was_kept_out = peers->local->kept_out;
    releases_conclude(peers, &releases);
    /* A candidate that is kept out must not be chosen as a voter. */
    if (peers->local->kept_out != was_kept_out) members_announce(peers);
}

static void free_slots(struct peers *peers)
{
    struct replicas *r = &peers->shared->replicas;
    for (uint32_t i = 0; i < r->count; i++) {
        struct contact *p = &peers->contacts[i];
        if (!replica_in(r->used & ~peers->groups->wanted_slots, i) || i == r->self || p->linked ||
            peers->shared->fresh[i] || peers->shared->now_ms - p->greeted_ms < SLOTS_TICK_MS)
            continue;
        if (p->addr[0] != '\0') effects_hang_up(peers->effects, p->addr);
        contact_reset(peers, i, 0);
        *p = (struct contact){0};
        replicas_remove(r, i);
        peers->survey_due = true; /* another learner may be waiting for the slot */
    }
}

void members_tick(struct peers *peers)
{
    struct vsr_shared *shared = peers->shared;
    if (shared->now_ms >= peers->slots_ms) {
        peers->slots_ms = shared->now_ms + SLOTS_TICK_MS;
        free_slots(peers);
    }
    if (peers->survey_due) survey_members(peers);
    look_up_new_slots(peers);
}

void members_apply(struct peers *peers, const struct swim_out *so)
{
    DUN_ASSERT(so->packet_count <= SWIM_OUT_PACKETS_MAX);
    for (uint32_t i = 0; i < so->packet_count; i++)
        packets_send(peers, NODE_GOSSIP, so->packets[i].addr, so->packets[i].to_name,
                     so->packets[i].bytes, dun_slice("", 0));
    for (uint32_t i = 0; i < so->event_count; i++)
        swim_event(peers, so->events[i].type, &so->events[i].member);
    peers->survey_due |= so->event_count != 0;
}

void members_announce(struct peers *peers)
{
    const struct swim_out *so;
    meta_write(peers->groups, local_scratch(peers->local));
    swim_set_self(peers->swim, peers->shared->now_ms, peers->local->config.gossip_addr,
                  dun_buf_view(&peers->local->scratch), &so);
    members_apply(peers, so);
}

void members_rejoin(struct peers *peers)
{
    contact_restart_gossip(peers, peers->local->config.boot);
    /* Our cluster id has changed, so forget the other peers' boot ids. In the cluster that we now
     * join, a peer may have a lower boot id than the one we know for its name. */
    for (uint32_t i = 0; i < peers->shared->replicas.count; i++)
        if (i != peers->shared->replicas.self) contact_reset(peers, i, 0);
    peers->sees_history = false;
    peers->survey_due = true;
}

void members_drop_slots(struct peers *peers)
{
    struct replicas *r = &peers->shared->replicas;
    DUN_ASSERT(!role_replicates(peers->role));
    for (uint32_t i = 0; i < r->count; i++) {
        if (!replica_in(r->used, i) || i == r->self) continue;
        contact_reset(peers, i, 0);
        peers->contacts[i] = (struct contact){0};
        replicas_remove(r, i);
    }
    peers->hears_majority = false;
    peers->mutual = 0;
    peers->survey_due = true;
}

static bool has_our_cluster_name(void *ctx, struct dun_slice meta)
{
    const struct local *local = ((const struct peers *)ctx)->local;
    struct meta m;
    return local->cluster_name_hash == 0 || !meta_read(meta, &m) ||
           !label_names_differ(m.cluster_name_hash, local->cluster_name_hash);
}

/* An edge on a bad link accuses the voters, which know better. */
static bool is_heard_replica(void *ctx, const char *name)
{
    const struct peers *peers = ctx;
    uint32_t slot = replicas_find(&peers->shared->replicas, name);
    const struct contact *p = &peers->contacts[slot];
    return peers->shared->usable[slot] && !p->link_lost &&
           vsr_waited_ms(peers->shared, p->heard_ms) < CONTACT_SUSPECT_MS;
}

dun_err members_start(struct peers *peers)
{
    DUN_ASSERT(peers->swim == NULL);
    const struct node_config *c = &peers->local->config;
    meta_write(peers->groups, local_scratch(peers->local));
    struct swim_config sc = {.name = peers->local->name,
                             .addr = c->gossip_addr,
                             .seed_count = c->seed_count,
                             .seeds_later = c->seeds_later,
                             .meta = dun_buf_view(&peers->local->scratch),
                             .admits = has_our_cluster_name,
                             .vouches = is_heard_replica,
                             .ctx = peers,
                             .boot = c->boot,
                             .prng_seed = dun_prng_next(&peers->shared->prng),
                             .log = c->log};
    memcpy(sc.seeds, c->seeds, sizeof sc.seeds);
    sc.needed_count = c->voter_count;
    for (uint32_t i = 0; i < c->voter_count; i++)
        sc.needed[i] = peers->local->file_voters.names[i];
    return swim_create(&peers->swim, &sc);
}
