/* tests/sim/sim_config.c: the configurations that each group has had, and what must hold of them.
 *
 * (1) An era has one sequence of configurations.
 * (2) A log that ends in a SEAL does not grow, and nothing commits in a configuration after it.
 * (3) Unless a voter was given up, a new era keeps all that a live member has committed, and no
 *     older era takes a publish after it.
 * (4) A change is called done only when a quorum of the new members has it, in every group.
 * (5) An operation commits only after a quorum of its configuration's members has held it.
 * (6) Only its primary starts a view.
 * (7) Members that have a quorum never give up their state for an era of the voters that they replaced.
 *
 * An era may also begin from a configuration with other names than the newest, or from none: nobody
 * who knew better was reached. That is a second cluster, which the peers must report. */
#include "sim.h"

#include "base/alloc.h"

static struct vsr_view log_view_of(const struct node_group *g)
{
    return (struct vsr_view){g->log_era, g->log_view};
}

static struct sim_config *find(const struct sim_group *g, uint64_t era, uint64_t number)
{
    for (uint32_t i = g->config_count; i > 0; i--)
        if (g->configs[i - 1].era == era && g->configs[i - 1].number == number)
            return &g->configs[i - 1];
    return NULL;
}

const struct sim_config *sim_config_newest(const struct sim *s, uint32_t group)
{
    const struct sim_group *g = &s->groups[group];
    return g->config_count == 0 ? NULL : &g->configs[g->config_count - 1];
}

static bool is_settled(const struct sim_config *c)
{
    return (uint32_t)__builtin_popcount(c->entered) >= c->roster.quorum;
}

/* A quorum is in a later configuration, or a later era has begun. */
static bool is_over(const struct sim_group *g, const struct sim_config *c)
{
    for (const struct sim_config *later = c + 1; later < g->configs + g->config_count; later++)
        if (is_settled(later) || later->era != c->era) return true;
    return false;
}

bool sim_config_counts_on(const struct sim_peer *p)
{
    return sim_peer_remembers(p) && !p->broken && !p->replaced;
}

/* Seats whose memory is there, apart from that of @without. */
static uint32_t seats_left(const struct sim *s, const struct roster *r, uint32_t without)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < s->o.voters; i++) {
        const struct sim_peer *p = &s->peers[i];
        n += i != without && sim_config_counts_on(p) && roster_is_member(r, p->name, p->id);
    }
    return n;
}

/* The members of a new era have only voted for it, until they get its log from a peer that has it. */
static bool era_is_held(const struct sim *s, uint32_t group, uint64_t era, uint32_t without)
{
    for (uint32_t i = 0; i < s->o.voters; i++) {
        const struct sim_peer *p = &s->peers[i];
        if (i != without && sim_config_counts_on(p) && p->had[group].log_era == era) return true;
    }
    return false;
}

bool sim_config_survives(const struct sim *s, uint32_t without)
{
    for (uint32_t group = 0; group < s->o.groups; group++) {
        const struct sim_group *g = &s->groups[group];
        for (uint32_t i = g->config_count; i > 0 && !is_over(g, &g->configs[i - 1]); i--) {
            const struct sim_config *c = &g->configs[i - 1];
            bool begins_era = i > 1 && c[-1].era != c->era && !is_settled(c);
            if (seats_left(s, &c->roster, without) < c->roster.quorum ||
                (begins_era && !era_is_held(s, group, c->era, without)))
                return false;
        }
    }
    return true;
}

bool sim_config_awaits(const struct sim *s, const struct sim_peer *p, uint32_t group)
{
    const struct sim_config *c = sim_config_newest(s, group);
    if (c == NULL || !roster_has(&c->roster, p->name)) return false;
    if (!roster_is_member(&c->roster, p->name, p->id)) return true;
    return p->had[group].log_era != 0 && !p->had[group].member;
}

bool sim_config_outcast(const struct sim *s, const struct sim_peer *p)
{
    for (uint32_t g = 0; g < s->o.groups; g++) {
        const struct sim_config *c = sim_config_newest(s, g);
        if (c != NULL && (c->era != p->had[g].era || c->era != p->had[g].log_era)) return true;
    }
    return s->forked;
}

/* Might a voter have been given up, by the operator, by the timer, or for a namesake? */
static bool gave_up(const struct sim *s)
{
    return s->gave_up || s->o.loss_timeout_ms != 0;
}

/* Members that remember, and stay cut off or down. */
static uint32_t members_away(const struct sim *s, const struct roster *r)
{
    uint32_t n = 0;
    for (const struct sim_peer *p = s->peers; p < s->peers + s->o.voters; p++)
        n += p->broken && sim_peer_remembers(p) && roster_is_member(r, p->name, p->id);
    return n;
}

/* Does a peer, or its directory, have another era than @era? A founding beside it is a second cluster. */
static bool holds_other_era(const struct sim *s, uint32_t group, uint64_t era)
{
    for (const struct sim_peer *p = s->peers; p < s->peers + s->o.voters; p++) {
        uint64_t held = p->had[group].log_era;
        if ((p->up || p->disk != NULL) && held != 0 && held != era) return true;
    }
    return false;
}

/* Does @p begin its era from voters that @newest has replaced, unaware of a new member? No rule can
 * prevent that. */
static bool begins_unaware(const struct sim *s, const struct sim_peer *p, uint32_t group,
                           const struct roster *listed, const struct sim_config *newest)
{
    const struct node_group *had = &p->had[group];
    for (const struct sim_peer *q = s->peers; q < s->peers + s->o.voters; q++)
        if (roster_is_member(&newest->roster, q->name, q->id) && !roster_has(listed, q->name))
            return had->log_era == newest->era &&
                   vsr_view_config(log_view_of(had)) < newest->number;
    return false;
}

void sim_config_check_yield(struct sim *s, const struct sim_peer *p)
{
    uint32_t standing = 0;
    for (uint32_t group = 0; group < s->o.groups; group++) {
        const struct node_group *had = &p->had[group];
        const struct sim_config *c =
            find(&s->groups[group], had->log_era, vsr_view_config(log_view_of(had)));
        if (c == NULL || !c->prevails || !roster_is_member(&c->roster, p->name, p->id)) continue;
        uint32_t left = 0;
        for (const struct sim_peer *q = s->peers; q < s->peers + s->o.voters; q++)
            left += sim_config_counts_on(q) && q->had[group].era == c->era &&
                    roster_is_member(&c->roster, q->name, q->id);
        standing += left >= c->roster.quorum;
    }
    if (standing == s->o.groups && !gave_up(s))
        sim_fail(s, "%s has a majority, and yields to voters that it has replaced", p->name);
}

/* Do candidates without directories found a cluster anew, while no peer runs that has the history
 * of @old? */
static bool founds_while_all_are_down(const struct sim *s, uint32_t group,
                                      const struct node_group *now, const struct sim_config *old)
{
    uint32_t in_memory = 0;
    for (const struct sim_peer *q = s->peers; q < s->peers + s->o.voters; q++) {
        if (q->up && q->had[group].log_era == old->era) return false;
        in_memory += (s->o.directories >> q->index & 1) == 0;
    }
    return s->o.candidates && in_memory >= s->o.bootstrap_expect &&
           vsr_view_config(log_view_of(now)) == 1;
}

static void check_new_era(struct sim *s, const struct sim_peer *p, uint32_t group,
                          const struct node_group *now, const struct sim_config *old)
{
    SIM_COVER(s, ERAS);
    bool unaware = begins_unaware(s, p, group, now->roster, old);
    if (unaware) {
        find(&s->groups[group], old->era, old->number)->prevails = true;
        /* The second cluster has an epoch and a history of its own. */
        if (sim_loss_barred(s)) s->loss_excused = true;
    }
    if (sim_loss_barred(s) && !s->formed && s->o.candidates &&
        !roster_same_names(&old->roster, now->roster))
        s->founded_twice = s->loss_excused = true;
    if (sim_loss_barred(s) && !s->formed)
        sim_fail(s, "%s founds group %u a second time", p->name, group);
    /* These break an assumption of docs/reference/guarantees.md. Stories in identity/ bound the
     * damage. */
    if (founds_while_all_are_down(s, group, now, old) || s->two_replaced) s->loss_excused = true;
    if (sim_loss_barred(s) && s->o.voters % 2 != 0)
        sim_fail(s, "%s: group %u has a new era, though no majority was lost", p->name, group);
    bool alive = seats_left(s, &old->roster, SIM_PEERS_MAX) != 0;
    bool other_names = !roster_same_names(&old->roster, now->roster);
    if (alive && (gave_up(s) || other_names)) s->forked = true;
    s->forked |= other_names && members_away(s, &old->roster) != 0;
    s->forked |= vsr_view_config(log_view_of(now)) == 1 && holds_other_era(s, group, now->log_era);
    s->era_sleeps |= members_away(s, &old->roster) >= old->roster.quorum;
    s->sole_namesake |= p->has_namesake && !other_names && old->roster.quorum == 1;
    for (uint32_t i = 0; i < s->o.voters && !s->forked && !gave_up(s); i++) {
        const struct sim_peer *q = &s->peers[i];
        if (!q->up || !roster_is_member(&old->roster, q->name, q->id) ||
            q->had[group].commit <= now->op)
            continue;
        s->forked = unaware;
        if (unaware)
            sim_fail(s, "%s has forgotten its removal, and begins an era beside %s", p->name,
                     q->name);
        else
            sim_fail(
                s, "%s begins an era of group %u at op %" PRIu64 ", but %s has committed %" PRIu64,
                p->name, group, now->op, q->name, q->had[group].commit);
    }
}

static void note_head(struct sim_config *c, const struct sim_peer *p, uint64_t head)
{
    if (c == NULL || !roster_is_member(&c->roster, p->name, p->id)) return;
    uint64_t *highest = &c->heads[roster_find(&c->roster, p->name)];
    if (*highest < head) *highest = head;
}

static void note_entered(struct sim_config *c, const struct sim_peer *p)
{
    if (c != NULL && roster_is_member(&c->roster, p->name, p->id))
        c->entered |= 1U << roster_find(&c->roster, p->name);
}

static void check_quorum(struct sim *s, const struct sim_peer *p, uint32_t group,
                         const struct sim_config *c, uint64_t commit)
{
    uint32_t holders = 0;
    for (uint32_t k = 0; k < c->roster.count; k++)
        holders += c->heads[k] >= commit;
    if (commit > c->commit_first && holders < c->roster.quorum)
        sim_fail(s, "%s commits op %" PRIu64 " of group %u, which %u of %u members have held",
                 p->name, commit, group, holders, c->roster.count);
}

static struct sim_config *add(struct sim *s, const struct sim_peer *p, uint32_t group,
                              const struct node_group *now)
{
    struct sim_group *g = &s->groups[group];
    const struct sim_config *old = sim_config_newest(s, group);
    char text[ROSTER_TEXT_MAX];
    SIM_TRACE(s, "%s CONFIG group=%u era=%" PRIu64 " number=%" PRIu64 " %s", p->name, group,
              now->log_era & 0xffff, vsr_view_config(log_view_of(now)),
              roster_text(now->roster, text));
    if (old != NULL && old->era != now->log_era) check_new_era(s, p, group, now, old);
    if (old != NULL && old->era == now->log_era) {
        SIM_COVER(s, SEALS);
        if (group == 0 && old->number + 1 == vsr_view_config(log_view_of(now)))
            sim_change_check(s, &old->roster, now->roster);
        /* A single member may have gone on in the same step. */
        if (now->roster->quorum > 1 && old->number + 1 == vsr_view_config(log_view_of(now)))
            check_quorum(s, p, group, old, now->commit);
    }
    g->configs = dun_realloc(g->configs, (g->config_count + 1) * sizeof *g->configs);
    g->configs[g->config_count] = (struct sim_config){.era = now->log_era,
                                                      .number = vsr_view_config(log_view_of(now)),
                                                      .roster = *now->roster,
                                                      .commit_min = now->commit,
                                                      .commit_first = now->commit,
                                                      .view_max = now->log_view};
    return &g->configs[g->config_count++];
}

/* A primary can start its view and leave it within one step, and then it is never seen as normal. */
static void note_brief_view(struct sim_config *c, const struct sim_peer *p, uint32_t group,
                            const struct node_group *now)
{
    const struct node_group *had = &p->had[group];
    if (c == NULL || now->status != VSR_VIEW_CHANGE || had->log_era != now->log_era ||
        had->log_view >= now->log_view || now->log_view <= c->view_max)
        return;
    uint8_t order[DUN_VOTERS_MAX];
    roster_order(&c->roster, group, order);
    uint32_t seat = order[vsr_view_number(log_view_of(now)) % c->roster.count];
    if (now->member && strcmp(c->roster.names[seat], p->name) == 0) c->view_max = now->log_view;
}

/* A candidate can get its votes after the voters have founded a cluster without it. Nobody joins its
 * own founding, which has taken no operation. The run's end checks that it joins the others. */
bool sim_config_founds_too_late(const struct sim *s, const struct sim_peer *p, uint32_t group,
                                const struct node_group *now)
{
    const struct sim_config *newest = sim_config_newest(s, group);
    if (!s->o.candidates || newest == NULL || now->log_era >= newest->era || now->log_era == 0 ||
        now->commit > 1 || now->roster->quorum == 1 ||
        find(&s->groups[group], now->log_era, 1) != NULL)
        return false;
    uint32_t gone = 0;
    for (const struct sim_peer *q = s->peers; q < s->peers + s->o.voters; q++)
        gone += q != p && roster_is_member(now->roster, q->name, q->id) &&
                q->had[group].log_era == newest->era;
    return gone + 1 == now->roster->count;
}

void sim_config_check(struct sim *s, const struct sim_peer *p, uint32_t group,
                      const struct node_group *now)
{
    struct sim_group *g = &s->groups[group];
    uint64_t number = vsr_view_config(log_view_of(now));
    const struct sim_config *next = find(g, now->log_era, number + 1);
    if (next != NULL && number != 0 && now->commit >= next->commit_min)
        sim_fail(s, "%s commits op %" PRIu64 " of group %u in a configuration that was sealed",
                 p->name, now->commit, group);
    const struct node_group *had = &p->had[group];
    if (had->sealing && now->op > had->op && vsr_view_cmp(log_view_of(had), log_view_of(now)) == 0)
        sim_fail(s, "%s takes op %" PRIu64 " of group %u after a SEAL", p->name, now->op, group);
    note_head(find(g, now->log_era, number - 1), p, now->commit);
    note_head(find(g, now->log_era, number), p, now->op);
    struct sim_config *c = find(g, now->log_era, number);
    note_entered(c, p); /* also by a start from its files */
    note_brief_view(c, p, group, now);
    if (number == 0 || now->status != VSR_NORMAL) return;
    bool is_new = c == NULL;
    if (is_new) c = add(s, p, group, now);
    if (!roster_equal(&c->roster, now->roster))
        sim_fail(s, "%s has other members than its peers in configuration %" PRIu64 " of group %u",
                 p->name, number, group);
    note_head(c, p, now->op);
    if (had->log_era != now->log_era && had->commit > c->commit_first)
        c->commit_first = had->commit; /* in the last era */
    check_quorum(s, p, group, c, now->commit);
    if (now->log_view > c->view_max && !now->primary)
        sim_fail(s, "%s is in a view of group %u that no primary has started", p->name, group);
    if (now->log_view > c->view_max) c->view_max = now->log_view;
    if (now->commit < c->commit_min) c->commit_min = now->commit;
    note_entered(c, p);
    if (is_new) sim_loss_check_seats(s);
}

void sim_config_crashed(struct sim *s, const struct sim_peer *p)
{
    for (uint32_t group = 0; group < s->o.groups; group++) {
        const struct sim_group *g = &s->groups[group];
        struct vsr_view kept = p->view_on_disk[group];
        for (uint32_t i = 0; i < g->config_count; i++) {
            struct sim_config *c = &g->configs[i];
            if (vsr_config_cmp((struct vsr_view){c->era, c->number << VSR_VIEW_NUMBER_BITS}, kept) >
                    0 &&
                roster_is_member(&c->roster, p->name, p->id))
                c->entered &= ~(1U << roster_find(&c->roster, p->name));
        }
    }
}

void sim_config_check_entry(struct sim *s, const struct sim_peer *p, uint32_t group, uint64_t era)
{
    const struct sim_group *g = &s->groups[group];
    const struct sim_config *newest = sim_config_newest(s, group);
    if (newest == NULL || era == newest->era || era == 0 || s->forked || gave_up(s)) return;
    for (uint32_t i = 0; i < g->config_count; i++)
        if (g->configs[i].era == era)
            sim_fail(s, "%s takes a publish in group %u after a newer era has begun", p->name,
                     group);
}

void sim_config_check_done(struct sim *s, const struct sim_peer *p)
{
    for (uint32_t group = 0; group < s->o.groups && !s->failed; group++) {
        const struct sim_group *g = &s->groups[group];
        const struct node_group *had = &p->had[group];
        const struct sim_config *own = find(g, had->log_era, vsr_view_config(log_view_of(had)));
        if (own == NULL) continue;
        /* Restarts since the change may have made further configurations with these names. */
        const struct sim_config *c = own, *before;
        while ((before = find(g, c->era, c->number - 1)) != NULL && !is_settled(c) &&
               roster_same_names(&before->roster, &own->roster))
            c = before;
        if (before != NULL && !is_settled(c) && !is_over(g, c))
            sim_fail(s, "%s calls a change done that few new members of group %u know of", p->name,
                     group);
    }
}
