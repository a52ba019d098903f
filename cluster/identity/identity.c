/* cluster/identity/identity.c: admits the packets of our cluster, and decides which one that is for a
 * node without a history. See node_identity.h. */
#include "cluster/node_internal.h"

#include <stdio.h>

enum {
    FORMER_MS = 10000, /* members may use the id before ours for so long */
    ANSWERS_MS = 400,  /* a node without an id waits so long for the other join addresses */
    TOLD_MS = 1500,    /* for the gossip to show a history that we were told of */
    ADRIFT_MS = 60000, /* without our cluster for so long, any join address is believed */
    PROBE_MS = 1000,
    LOOK_MS = 20000,
    WAITING_LOOK_MS = 5000,
};

static bool within(const struct node *n, uint64_t at_ms, uint64_t ms)
{
    return at_ms != 0 && n->shared.now_ms - at_ms < ms;
}

static bool is_backed(const struct node *n)
{
    return node_label(n).standing != LABEL_ADRIFT || within(n, n->identity.told_ms, TOLD_MS);
}

/* ---- taking an id ---- */

void node_identity_set(struct node *n, struct dun_id cluster)
{
    struct node_identity *id = &n->identity;
    struct dun_id former = n->shared.cluster;
    n->shared.cluster = cluster;
    char text[DUN_ID_TEXT_SIZE], before[DUN_ID_TEXT_SIZE];
    bool moves = n->was_ready && !dun_id_is_none(former); /* an edge, whose clients get a gap */
    dun_log(n->config.log, moves ? DUN_LOG_WARN : DUN_LOG_INFO, "cluster_id id=%s before=%s",
            dun_id_is_none(n->shared.cluster) ? "-" : dun_id_text(n->shared.cluster, text),
            dun_id_is_none(former) ? "-" : dun_id_text(former, before));
    id->former = former;
    id->changed_ms = id->backed_ms = node_stamp(n);
    id->reports.count = 0;
    id->reports_since_ms = id->claim_ms = id->other_ms = 0;
    n->active_ms = n->tick_ms = n->state_ms = n->shared.now_ms;
}

static void take(struct node *n, struct dun_id cluster, bool exists)
{
    n->identity.told_ms = exists ? node_stamp(n) : 0;
    node_identity_set(n, cluster);
}

static void ask_seeds(struct node *n)
{
    n->identity.asked_ms = node_stamp(n);
    n->identity.orders.ask_seeds = n->identity.orders.any = true;
}

/* The members that we know may not follow. And our name may be in use over there. */
static void move_to(struct node *n, struct dun_id cluster, bool exists)
{
    n->identity.orders.start_again |= !dun_id_is_none(n->shared.cluster) || is_backed(n);
    n->identity.history_ms = 0;
    take(n, cluster, exists);
    ask_seeds(n);
}

/* A member that has founded a cluster, or upgraded ours, brings the others along. */
static bool follows(const struct node *n, const struct label *l, bool member)
{
    bool has_id = !dun_id_is_none(n->shared.cluster), exists = l->standing != LABEL_ADRIFT;
    if (dun_id_is_none(l->cluster)) return false;
    if (vsr_status(n->groups[0]) != VSR_RECOVERING)
        return !has_id && dun_id_equal(l->cluster, node_features_upgraded_id(n));
    if (!member) return false;
    if (!has_id) return exists || !is_backed(n);
    return !is_backed(n) && (exists || dun_id_less(n->shared.cluster, l->cluster));
}

/* Do the join addresses send a node without a history to the cluster @w? */
static bool is_convincing(const struct node *n, const struct join_winner *w)
{
    const struct node_identity *id = &n->identity;
    struct swim_seed_count seeds = swim_seed_count(n->swim);
    bool most = w->votes > seeds.all / 2, has_id = !dun_id_is_none(n->shared.cluster);
    if (w->votes == 0 || w->tied) return false;
    if (!rules_edge_keeps_cluster()) return w->exists;
    if (is_backed(n)) return !has_id && w->exists && most;
    if (has_id && w->exists) return most || !within(n, id->backed_ms, ADRIFT_MS);
    if (has_id) return dun_id_less(n->shared.cluster, w->cluster);
    return (most && w->exists) || id->reports.count + seeds.answered >= seeds.all ||
           !within(n, id->reports_since_ms, ANSWERS_MS);
}

static void choose(struct node *n)
{
    struct node_identity *id = &n->identity;
    /* Peers without an id make no report. They count once the survey has seen their history. */
    if (node_has_history(n) || n->survey_due) return;
    struct join_winner w = join_reports_count(&id->reports, id->name_hash);
    bool waited = swim_seed_count(n->swim).all == 0 || !within(n, id->reports_since_ms, ANSWERS_MS);
    bool free = dun_id_is_none(n->shared.cluster) || !within(n, id->backed_ms, ADRIFT_MS);
    if (is_convincing(n, &w))
        move_to(n, w.cluster, w.exists);
    else if (!w.exists && within(n, id->claim_ms, JOIN_REPORT_MS) && waited && free &&
             !is_backed(n))
        move_to(n, id->claim.cluster, true);
}

bool node_identity_expects_history(const struct node *n)
{
    const struct node_identity *id = &n->identity;
    return (within(n, id->told_ms, TOLD_MS) && !n->sees_history && !node_has_history(n)) ||
           (!node_has_history(n) && (within(n, id->claim_ms, TOLD_MS) ||
                                     join_reports_count(&id->reports, id->name_hash).exists));
}

/* ---- packets of other clusters ---- */

static void send_notice(struct node *n, enum label_kind kind, const char *addr, const char *to_name,
                        uint32_t token)
{
    struct label l = node_label(n);
    struct label_notice notice = {.token = token,
                                  .messages = node_stray_messages(n),
                                  .lists_recipient = roster_has(&n->voters, to_name)};
    l.kind = kind;
    (void)snprintf(notice.addr, sizeof notice.addr, "%s", n->config.gossip_addr);
    (void)snprintf(notice.name, sizeof notice.name, "%s",
                   n->config.cluster_name != NULL ? n->config.cluster_name : "");
    (void)roster_text(&n->voters, notice.voters);
    n->scratch.len = 0;
    label_write(&n->scratch, &l);
    label_write_notice(&n->scratch, &notice);
    node_out_bare(n, NODE_GOSSIP, addr, to_name, dun_buf_view(&n->scratch));
}

static bool is_ours(const struct node *n, const struct label *l)
{
    return !label_names_differ(l->name_hash, n->identity.name_hash) &&
           rules_is_own_cluster(dun_id_equal(l->cluster, n->shared.cluster));
}

/* A peer without id and history is about to join some cluster. */
static bool is_a_cluster(const struct label *l)
{
    return !dun_id_is_none(l->cluster) || l->standing != LABEL_ADRIFT;
}

static void note_report(struct node *n, const struct label *l, uint32_t token, const char *addr,
                        bool lists_us)
{
    struct node_identity *id = &n->identity;
    struct swim_seed_ref seed;
    if (!swim_seed_find(n->swim, token, addr, &seed)) return;
    if (is_ours(n, l) || !is_a_cluster(l)) {
        join_reports_remove(&id->reports, seed.token);
        return;
    }
    swim_seed_refuses(n->swim, seed.token);
    struct join_report report = {seed.token, "", *l, lists_us, n->shared.now_ms};
    (void)snprintf(report.addr, sizeof report.addr, "%s", seed.addr);
    if (id->reports_since_ms == 0) id->reports_since_ms = node_stamp(n);
    bool is_new = join_reports_put(&id->reports, &report);
    /* The other addresses may have news too. A newcomer has just asked them. */
    if (is_new && id->reports.count == 1 && swim_joined(n->swim)) ask_seeds(n);
}

/* A single voter may have no join address, or none but its own. */
static void note_claim(struct node *n, const struct label *l, enum node_plane plane,
                       struct dun_slice bytes)
{
    struct node_identity *id = &n->identity;
    struct mp_reader r = mp_reader(bytes);
    struct wire_header h;
    if (l->standing == LABEL_ADRIFT || dun_id_is_none(l->cluster) ||
        label_names_differ(l->name_hash, id->name_hash))
        return;
    bool wanted = plane == NODE_REPLICATION && wire_read_header(&r, &h) == DUN_OK &&
                  (h.flags & WIRE_WANTED) != 0;
    if (!wanted && (swim_seed_count(n->swim).all != 0 || node_has_history(n))) return;
    id->claim = *l;
    id->claim_ms = node_stamp(n);
    if (id->reports_since_ms == 0) id->reports_since_ms = id->claim_ms;
}

static dun_err take_notice(struct node *n, const struct node_event *ev, const struct label *l,
                           struct dun_slice bytes)
{
    const char *from_name = ev->packet.from_name;
    struct identity_orders *orders = &n->identity.orders;
    struct label_notice notice;
    dun_err e = label_read_notice(bytes, &notice);
    if (e != DUN_OK) return e;
    bool asks = l->kind == LABEL_QUESTION;
    if (asks) send_notice(n, LABEL_ANSWER, notice.addr, from_name, notice.token);
    note_report(n, l, asks ? 0 : notice.token, notice.addr, notice.lists_recipient);
    if (is_ours(n, l) || !is_a_cluster(l)) return DUN_OK;
    /* An edge whose voters are all gone takes long to suspect them, as nobody confirms it. */
    if (!asks && !node_has_history(n)) {
        orders->any = true;
        orders->taken_boot = ev->packet.from_boot;
        memcpy(orders->taken_addr, notice.addr, sizeof notice.addr);
    }
    note_claim(n, l, NODE_GOSSIP, bytes);
    node_stray_note(n, from_name, l, &notice);
    choose(n);
    return DUN_OK;
}

static dun_err refuse(struct node *n, const struct node_event *ev, const struct label *l,
                      struct dun_slice bytes)
{
    struct swim_peek peek = {0};
    if (ev->packet.plane == NODE_GOSSIP && swim_peek(bytes, ev->packet.from_name, &peek) != DUN_OK)
        return DUN_E_MALFORMED;
    if (peek.asks) send_notice(n, LABEL_ANSWER, peek.addr, ev->packet.from_name, peek.question);
    if (!is_a_cluster(l))
        return peek.question != 0 && peek.question < SWIM_TOKEN_FIRST ? DUN_E_VERSION : DUN_E_STALE;
    if (peek.answer != 0) note_report(n, l, peek.answer, peek.addr, false);
    note_claim(n, l, ev->packet.plane, bytes);
    node_stray_note(n, ev->packet.from_name, l, NULL);
    choose(n);
    return DUN_E_STALE;
}

/* ---- admitting ---- */

bool node_identity_admits_member(void *node, struct dun_slice meta)
{
    const struct node *n = node;
    struct node_meta m;
    return n->identity.name_hash == 0 || !node_meta_read(meta, &m) ||
           !label_names_differ(m.cluster_name_hash, n->identity.name_hash);
}

/* A boot id is unique, so no peer of another cluster passes for a member. */
static bool is_member(const struct node *n, const struct node_event *ev)
{
    struct swim_member m;
    return swim_find(n->swim, ev->packet.from_name, &m) && m.boot == ev->packet.from_boot;
}

/* A bare packet has its sender's cluster name only in that sender's entry of a table, and a newcomer's
 * table has none. false: the packet may be of another installation, and would do harm. */
static bool read_bare_name(const struct node *n, const struct node_event *ev, struct label *l)
{
    struct swim_peek peek;
    struct node_meta m;
    if (ev->packet.plane != NODE_GOSSIP) return is_member(n, ev);
    if (swim_peek(ev->packet.bytes, ev->packet.from_name, &peek) != DUN_OK) return true;
    if (!node_meta_read(peek.meta, &m))
        return peek.answer == 0 || strcmp(ev->packet.from_name, n->name) != 0;
    l->name_hash = m.cluster_name_hash;
    return true;
}

/* A member learns of our new id from our next packet. One with a history under another id never does. */
static bool lags(const struct node *n, const struct label *l)
{
    return l->kind == LABEL_PACKET && within(n, n->identity.changed_ms, FORMER_MS) &&
           dun_id_equal(l->cluster, n->identity.former) && l->standing != LABEL_HAS_HISTORY;
}

bool node_identity_admits(struct node *n, const struct node_event *ev, struct dun_slice *bytes,
                          dun_err *e)
{
    struct node_identity *id = &n->identity;
    struct label l;
    *e = label_take(bytes, &l);
    if (*e != DUN_OK) return false;
    if (!label_is_there(ev->packet.bytes) && id->name_hash != 0 && !read_bare_name(n, ev, &l))
        return false;
    bool admitted = is_ours(n, &l);
    if (!admitted && !label_names_differ(l.name_hash, id->name_hash)) {
        bool member = is_member(n, ev);
        if (follows(n, &l, member)) take(n, l.cluster, l.standing != LABEL_ADRIFT);
        admitted = is_ours(n, &l) || (member && lags(n, &l));
    }
    if (l.kind != LABEL_PACKET)
        *e = take_notice(n, ev, &l, *bytes);
    else if (!admitted)
        *e = refuse(n, ev, &l, *bytes);
    else if (l.standing == LABEL_HAS_HISTORY && strcmp(ev->packet.from_name, n->name) != 0)
        id->history_ms = node_stamp(n);
    return admitted && l.kind == LABEL_PACKET;
}

/* The gossip leaves silent addresses alone once it has all voters. But they may lead to a cluster that
 * was founded apart from ours, or to the one that we must not found. */
static void look_around(struct node *n)
{
    bool waits = n->config.existing && !is_backed(n);
    bool holds = node_has_history(n) && !dun_id_is_none(n->shared.cluster);
    if (n->identity.asked_ms == 0) n->identity.asked_ms = node_stamp(n);
    if ((waits || holds) && !within(n, n->identity.asked_ms, waits ? WAITING_LOOK_MS : LOOK_MS))
        ask_seeds(n);
}

void node_identity_tick(struct node *n)
{
    struct node_identity *id = &n->identity;
    if (is_backed(n)) id->backed_ms = node_stamp(n);
    join_reports_expire(&id->reports, n->shared.now_ms);
    if (id->reports.count == 0 && !within(n, id->claim_ms, JOIN_REPORT_MS))
        id->reports_since_ms = 0;
    if (id->reports_since_ms != 0) choose(n);
    node_stray_tick(n);
    look_around(n);
    if (id->reports.count == 0 || within(n, id->probed_ms, PROBE_MS)) return;
    id->probed_ms = node_stamp(n);
    for (uint32_t i = 0; i < id->reports.count; i++)
        send_notice(n, LABEL_QUESTION, id->reports.at[i].addr, "", id->reports.at[i].token);
}
