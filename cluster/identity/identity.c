/* cluster/identity/identity.c: admits the packets of our cluster, and chooses the cluster for a
 * peer that has no history. */
#include "cluster/identity/identity.h"

#include "base/assert.h"
#include "cluster/migrate/migrate.h"
#include "cluster/rules.h"

#include <stdio.h>

enum {
    /* After our id changes, we accept members' packets with the former id for so long. */
    FORMER_MS = 10000,
    /* Once a join address has named a cluster, a peer without an id waits this long for the other
     * addresses to answer. */
    ANSWERS_MS = 400,
    /* When a peer says that a cluster exists, we wait this long for gossip to show its history. */
    TOLD_MS = 1500,
    /* After this long with no sign of our cluster, we may join one that only one address names. */
    ADRIFT_MS = 60000,
    PROBE_MS = 1000,
    LOOK_MS = 20000,
    WAITING_LOOK_MS = 5000,
};

static bool within(const struct cluster_identity *id, uint64_t at_ms, uint64_t ms)
{
    return at_ms != 0 && id->shared->now_ms - at_ms < ms;
}

static bool is_backed(const struct cluster_identity *id)
{
    return packets_label(id->peers).standing != LABEL_ADRIFT || within(id, id->told_ms, TOLD_MS);
}

/* ---- taking an id ---- */

void identity_take_id(struct cluster_identity *id, struct dun_id cluster)
{
    struct dun_id former = id->shared->cluster;
    id->shared->cluster = cluster;
    char text[DUN_ID_TEXT_SIZE], before[DUN_ID_TEXT_SIZE];
    /* The clients of a peer that changes clusters are told of a gap. */
    bool moves = id->local->was_ready && !dun_id_is_none(former);
    dun_log(id->shared->log, moves ? DUN_LOG_WARN : DUN_LOG_INFO, "cluster_id id=%s before=%s",
            dun_id_is_none(id->shared->cluster) ? "-" : dun_id_text(id->shared->cluster, text),
            dun_id_is_none(former) ? "-" : dun_id_text(former, before));
    id->former = former;
    id->changed_ms = id->backed_ms = groups_stamp(id->groups);
    id->unconfirmed = !id->local->listed;
    id->reports.count = id->holder_count = 0;
    id->reports_since_ms = id->claim_ms = id->other_ms = 0;
    schedule_heartbeat_now(id->schedule, id->shared->now_ms);
}

static void adopt_id(struct cluster_identity *id, struct dun_id cluster, bool exists)
{
    id->told_ms = exists ? groups_stamp(id->groups) : 0;
    identity_take_id(id, cluster);
}

static void ask_seeds(struct cluster_identity *id)
{
    id->asked_ms = groups_stamp(id->groups);
    id->updates.ask_seeds = id->updates.any = true;
}

/* @exists says that some peer has or sees the history of @cluster. If we leave a cluster, we join
 * the gossip afresh: the members that we know may stay behind, and our name may be in use in the
 * new cluster. */
static void move_to(struct cluster_identity *id, struct dun_id cluster, bool exists)
{
    DUN_ASSERT(!groups_have_history(id->groups));
    id->updates.rejoin |= !dun_id_is_none(id->shared->cluster) || is_backed(id);
    id->history_ms = 0;
    adopt_id(id, cluster, exists);
    ask_seeds(id);
}

/* Returns true if we should take the cluster id in @l, because the sender has founded our cluster
 * or restored it, or given it its first id. @member says that our gossip knows the sender. */
static bool follows_member(const struct cluster_identity *id, const struct label *l,
                           const char *from, bool member)
{
    bool has_id = !dun_id_is_none(id->shared->cluster), exists = l->standing != LABEL_ADRIFT;
    if (dun_id_is_none(l->cluster)) return false;
    if (restored_is_ours(id, l->cluster, member)) return true;
    if (vsr_status(id->groups->at[0]) != VSR_RECOVERING)
        return !has_id && first_id_is_ours(id->groups, l->cluster, from);
    if (!member) return false;
    if (!has_id) return exists || !is_backed(id);
    return !is_backed(id) && (exists || dun_id_less(id->shared->cluster, l->cluster));
}

static bool is_convincing(const struct cluster_identity *id, const struct join_winner *w)
{
    struct swim_seed_count seeds = swim_seed_count(id->peers->swim);
    bool most = w->votes > seeds.all / 2, has_id = !dun_id_is_none(id->shared->cluster);
    if (w->votes == 0 || w->tied) return false;
    if (!RULE(EDGE_KEEPS_CLUSTER)) return w->exists;
    if (is_backed(id)) return !has_id && w->exists && most;
    if (has_id && w->exists) return most || !within(id, id->backed_ms, ADRIFT_MS);
    if (has_id) return dun_id_less(id->shared->cluster, w->cluster);
    return (most && w->exists) || id->reports.count + seeds.answered >= seeds.all ||
           !within(id, id->reports_since_ms, ANSWERS_MS);
}

static void choose_cluster(struct cluster_identity *id)
{
    /* Do not choose until the latest gossip has been surveyed. A peer without a cluster id may
     * cause no join report, and then only the gossip shows that it has a history. */
    if (groups_have_history(id->groups) || id->peers->survey_due) return;
    struct join_winner w = join_reports_count(&id->reports, id->local->cluster_name_hash);
    bool waited =
        swim_seed_count(id->peers->swim).all == 0 || !within(id, id->reports_since_ms, ANSWERS_MS);
    bool free = dun_id_is_none(id->shared->cluster) || !within(id, id->backed_ms, ADRIFT_MS);
    if (is_convincing(id, &w))
        move_to(id, w.cluster, w.exists);
    else if (!w.exists && within(id, id->claim_ms, JOIN_REPORT_MS) && waited && free &&
             !is_backed(id))
        move_to(id, id->claim.cluster, true);
}

bool identity_expects_history(const struct cluster_identity *id)
{
    if (groups_have_history(id->groups)) return false;
    return (within(id, id->told_ms, TOLD_MS) && !id->peers->sees_history) ||
           within(id, id->claim_ms, TOLD_MS) ||
           join_reports_count(&id->reports, id->local->cluster_name_hash).exists;
}

/* ---- packets of other clusters ---- */

/* Returns true if @name is one of our voters, and no peer at another address runs under that
 * name. */
static bool has_seat_for(const struct cluster_identity *id, const char *name, const char *addr)
{
    struct swim_member m;
    bool taken = swim_find(id->peers->swim, name, &m) && m.state <= SWIM_SUSPECT &&
                 strcmp(m.addr, addr) != 0;
    bool knows_members = swim_joined(id->peers->swim) ||
                         (id->started_ms != 0 && !within(id, id->started_ms, JOIN_REPORT_MS));
    return roster_has(&id->groups->voters, name) && knows_members &&
           !RULE_IF(SEAT_MUST_BE_FREE, taken);
}

static void send_notice(struct cluster_identity *id, enum label_kind kind, const char *addr,
                        const char *to_name, uint32_t token)
{
    DUN_ASSERT(kind != LABEL_PACKET);
    struct label l = packets_label(id->peers);
    struct label_notice notice = {.token = token,
                                  .messages = groups_user_messages(id->groups),
                                  .lists_recipient = has_seat_for(id, to_name, addr)};
    l.kind = kind;
    (void)snprintf(notice.addr, sizeof notice.addr, "%s", id->local->config.gossip_addr);
    (void)snprintf(notice.name, sizeof notice.name, "%s",
                   id->local->config.cluster_name != NULL ? id->local->config.cluster_name : "");
    (void)roster_text(&id->groups->voters, notice.voters);
    struct dun_buf *body = local_scratch(id->local);
    label_write_notice(body, &notice);
    effects_packet(id->effects, NODE_GOSSIP, addr, to_name, &l, dun_buf_view(body),
                   dun_slice("", 0));
}

/* Only an answer can show that the sender's cluster is missing us, and our join addresses may not
 * lead there. So a peer with restored files asks back. */
static void answer(struct cluster_identity *id, const struct label *l, const char *addr,
                   const char *name, uint32_t token)
{
    send_notice(id, LABEL_ANSWER, addr, name, token);
    if (restored_may_return(id, l)) send_notice(id, LABEL_QUESTION, addr, name, 0);
}

static bool is_ours(const struct cluster_identity *id, const struct label *l)
{
    return !label_names_differ(l->name_hash, id->local->cluster_name_hash) &&
           (dun_id_equal(l->cluster, id->shared->cluster) || !RULE(CLUSTERS_STAY_APART));
}

static bool is_a_cluster(const struct label *l)
{
    return !dun_id_is_none(l->cluster) || l->standing != LABEL_ADRIFT;
}

static void note_report(struct cluster_identity *id, const struct label *l, uint32_t token,
                        const char *addr, bool lists_us)
{
    struct swim_seed_ref seed;
    if (!swim_seed_find(id->peers->swim, token, addr, &seed)) return;
    if (is_ours(id, l) || !is_a_cluster(l)) {
        join_reports_remove(&id->reports, seed.token);
        return;
    }
    swim_seed_refuses(id->peers->swim, seed.token);
    struct join_report report = {seed.token, "", *l, lists_us, id->shared->now_ms};
    (void)snprintf(report.addr, sizeof report.addr, "%s", seed.addr);
    if (id->reports_since_ms == 0) id->reports_since_ms = groups_stamp(id->groups);
    bool is_new = join_reports_put(&id->reports, &report);
    /* At the first report, ask the other join addresses too, because their cluster may have changed
     * as well. If we are still joining the gossip, we have just asked them. */
    if (is_new && id->reports.count == 1 && swim_joined(id->peers->swim)) ask_seeds(id);
}

/* Records a claim: a packet of another cluster that treats us as its voter. A sole voter may have
 * no other way to find that cluster, because its only join address is its own. If we have neither
 * join addresses nor a history, a packet is a claim even if it does not treat us as a voter. */
static void note_claim(struct cluster_identity *id, const struct label *l, enum node_plane plane,
                       struct dun_slice bytes)
{
    if (l->standing == LABEL_ADRIFT || dun_id_is_none(l->cluster) ||
        label_names_differ(l->name_hash, id->local->cluster_name_hash))
        return;
    bool wanted = plane == NODE_REPLICATION && packets_want_us(bytes);
    if (!wanted && (swim_seed_count(id->peers->swim).all != 0 || groups_have_history(id->groups)))
        return;
    id->claim = *l;
    id->claim_ms = groups_stamp(id->groups);
    if (id->reports_since_ms == 0) id->reports_since_ms = id->claim_ms;
}

static dun_err read_notice(struct cluster_identity *id, const struct node_event *ev,
                           const struct label *l, struct dun_slice bytes)
{
    DUN_ASSERT(l->kind != LABEL_PACKET);
    const char *from_name = ev->packet.from_name;
    struct label_notice notice;
    dun_err e = label_read_notice(bytes, &notice);
    if (e != DUN_OK) return e;
    bool asks = l->kind == LABEL_QUESTION;
    if (asks) answer(id, l, notice.addr, from_name, notice.token);
    if (!asks && restored_may_return(id, l) && restored_is_wanted(id, &notice)) {
        id->updates.rejoin = true; /* The members that we know may stay behind. */
        adopt_id(id, l->cluster, true);
        ask_seeds(id);
    }
    note_report(id, l, asks ? 0 : notice.token, notice.addr, notice.lists_recipient);
    if (is_ours(id, l) || !is_a_cluster(l)) return DUN_OK;
    /* Another cluster responds at this address, so our member there is dead. Tell SWIM: an edge
     * that has lost all its voters has no peer to confirm a suspicion, and would be slow to declare
     * them dead. */
    if (!asks && !groups_have_history(id->groups)) {
        id->updates.any = true;
        id->updates.taken_boot = ev->packet.from_boot;
        memcpy(id->updates.taken_addr, notice.addr, sizeof notice.addr);
    }
    note_claim(id, l, NODE_GOSSIP, bytes);
    stray_note(id, from_name, l, &notice);
    choose_cluster(id);
    return DUN_OK;
}

static dun_err refuse_packet(struct cluster_identity *id, const struct node_event *ev,
                             const struct label *l, struct dun_slice bytes)
{
    struct swim_peek peek = {0};
    if (ev->packet.plane == NODE_GOSSIP && swim_peek(bytes, ev->packet.from_name, &peek) != DUN_OK)
        return DUN_E_MALFORMED;
    if (peek.asks) answer(id, l, peek.addr, ev->packet.from_name, peek.question);
    if (!is_a_cluster(l)) return DUN_E_STALE;
    if (peek.answer != 0) note_report(id, l, peek.answer, peek.addr, false);
    note_claim(id, l, ev->packet.plane, bytes);
    stray_note(id, ev->packet.from_name, l, NULL);
    choose_cluster(id);
    return DUN_E_STALE;
}

/* ---- admitting ---- */

/* Boot ids are unique, so a peer of another cluster cannot match, even under a member's name. */
static bool is_member(const struct cluster_identity *id, const struct node_event *ev)
{
    struct swim_member m;
    return swim_find(id->peers->swim, ev->packet.from_name, &m) && m.boot == ev->packet.from_boot;
}

/* For a packet without a label, sets l->name_hash from the SWIM metadata in the packet, if there is
 * any. Returns false if the packet must be dropped: it shows no cluster name, and could do harm if
 * it came from another installation. */
static bool read_bare_name(const struct cluster_identity *id, const struct node_event *ev,
                           struct label *l)
{
    struct swim_peek peek;
    struct meta m;
    if (ev->packet.plane != NODE_GOSSIP) return is_member(id, ev);
    if (swim_peek(ev->packet.bytes, ev->packet.from_name, &peek) != DUN_OK) return true;
    if (!meta_read(peek.meta, &m))
        return peek.answer == 0 || strcmp(ev->packet.from_name, id->local->name) != 0;
    l->name_hash = m.cluster_name_hash;
    return true;
}

/* Returns true if we may still admit a packet with our former id: its sender will learn the new id
 * from our next packet. A sender with a history cannot change its id, so it is not admitted. */
static bool uses_former_id(const struct cluster_identity *id, const struct label *l)
{
    return l->kind == LABEL_PACKET && within(id, id->changed_ms, FORMER_MS) &&
           dun_id_equal(l->cluster, id->former) && l->standing != LABEL_HAS_HISTORY;
}

bool identity_admits(struct cluster_identity *id, const struct node_event *ev,
                     struct dun_slice *bytes, dun_err *e)
{
    struct label l;
    *e = label_take(bytes, &l);
    if (*e != DUN_OK) return false;
    if (!label_is_there(ev->packet.bytes) && id->local->cluster_name_hash != 0 &&
        !read_bare_name(id, ev, &l))
        return false;
    bool admitted = is_ours(id, &l);
    if (!admitted && !label_names_differ(l.name_hash, id->local->cluster_name_hash)) {
        bool member = is_member(id, ev);
        if (follows_member(id, &l, ev->packet.from_name, member))
            adopt_id(id, l.cluster, l.standing != LABEL_ADRIFT);
        admitted = is_ours(id, &l) || (member && uses_former_id(id, &l));
    }
    if (is_ours(id, &l) && !dun_id_is_none(l.cluster) && l.standing != LABEL_ADRIFT)
        confirm_note_packet(id, ev->packet.from_name);
    if (l.kind != LABEL_PACKET)
        *e = read_notice(id, ev, &l, *bytes);
    else if (!admitted)
        *e = refuse_packet(id, ev, &l, *bytes);
    else if (l.standing == LABEL_HAS_HISTORY && strcmp(ev->packet.from_name, id->local->name) != 0)
        id->history_ms = groups_stamp(id->groups);
    return admitted && l.kind == LABEL_PACKET;
}

/* SWIM stops asking silent join addresses once it has found all voters, so we ask them from time to
 * time. One may lead to a cluster that was founded separately from ours, or to the cluster that
 * cluster.existing makes us wait for. */
static void look_around(struct cluster_identity *id)
{
    bool waits = id->local->config.existing && !is_backed(id);
    bool holds = groups_have_history(id->groups) && !dun_id_is_none(id->shared->cluster);
    if (id->asked_ms == 0) id->asked_ms = groups_stamp(id->groups);
    if ((waits || holds) && !within(id, id->asked_ms, waits ? WAITING_LOOK_MS : LOOK_MS))
        ask_seeds(id);
}

void identity_tick(struct cluster_identity *id)
{
    if (id->started_ms == 0) id->started_ms = groups_stamp(id->groups);
    if (is_backed(id)) id->backed_ms = groups_stamp(id->groups);
    join_reports_expire(&id->reports, id->shared->now_ms);
    if (id->reports.count == 0 && !within(id, id->claim_ms, JOIN_REPORT_MS))
        id->reports_since_ms = 0;
    if (id->reports_since_ms != 0) choose_cluster(id);
    stray_tick(id);
    struct dun_id first;
    if (first_id_is_due(id->groups, &first)) identity_take_id(id, first);
    look_around(id);
    if (id->reports.count == 0 || within(id, id->probed_ms, PROBE_MS)) return;
    id->probed_ms = groups_stamp(id->groups);
    for (uint32_t i = 0; i < id->reports.count; i++)
        send_notice(id, LABEL_QUESTION, id->reports.at[i].addr, "", id->reports.at[i].token);
}

static void announce_level(struct cluster_identity *id)
{
    struct peer_state *state = &id->local->state;
    uint32_t level = groups_own_level(id->groups);
    if (level == state->level) return;
    id->peers->survey_due |= level > state->level; /* older peers no longer fit */
    state->level = level;
    members_announce(id->peers);
}

void identity_update_gossip(struct cluster_identity *id)
{
    struct gossip_updates u = id->updates;
    const struct swim_out *so;
    id->updates = (struct gossip_updates){0};
    if (u.rejoin) members_rejoin(id->peers);
    if (u.taken_boot != 0) {
        swim_address_taken(id->peers->swim, id->shared->now_ms, u.taken_addr, u.taken_boot, &so);
        members_apply(id->peers, so);
    }
    if (u.ask_seeds) {
        swim_ask_seeds(id->peers->swim, id->shared->now_ms, &so);
        members_apply(id->peers, so);
    }
    announce_level(id);
}

void identity_check(const struct cluster_identity *id)
{
    DUN_ASSERT(!id->updates.any && !id->updates.rejoin);
    DUN_ASSERT(id->reports.count <= DUN_SEEDS_MAX);
    DUN_ASSERT(id->reports.count == 0 || id->reports_since_ms != 0);
    DUN_ASSERT(id->other_ms == 0 || id->other_since_ms <= id->other_ms);
    DUN_ASSERT(id->changed_ms <= id->backed_ms);
}
