/* cluster/vsr/vsr_replaced.c: an era, or a vote for one, of voters that have been replaced (B3).
 * Why: a peer that has missed a change still knows the old voters. If those lose their memory, and
 * reach no present voter, nothing can keep them from beginning an era. It must not cost the present
 * voters their history or their quorum.
 * (1) A group remembers the view in which the names of its voters were chosen, by a SEAL or by the
 *     operator. An era that keeps the names inherits that view.
 * (2) Of two eras with different names, the one whose names were chosen later prevails. So an earlier
 *     era can fence a later one. An era of replaced voters gains nothing by a SEAL of its own.
 * (3) A vote for an era is void once a member of a configuration is heard that follows the one which
 *     the era was to replace. That member refuses to vote. So the era either never begins, or does
 *     not list that member, and then it has an EPOCH.
 * (4) But a voter of both lists does not give the new one its quorum while the era may have begun.
 *     Otherwise the replacement of a single voter could leave two eras that both work. */
#include "cluster/vsr/vsr_internal.h"

enum { LEARNER_WAITS_MS = 5000 }; /* for a quorum of its own era, before it gives way to another */

static struct wire_choice resolve_chosen(struct wire_choice chosen, struct vsr_view log_view)
{
    return chosen.view.era != 0 ? chosen : (struct wire_choice){.view.era = log_view.era};
}

struct wire_choice vsr_chosen(const struct vsr *v)
{
    return resolve_chosen(v->chosen, v->log_view);
}

void vsr_choose(struct vsr *v, struct vsr_view view)
{
    struct vsr_view before = vsr_chosen(v).view;
    if (before.era != view.era) v->chosen.inherited = before;
    v->chosen.view = view;
}

/* Returns true if @later was chosen in an era that had begun in ignorance of @other. */
static bool has_missed(struct wire_choice later, struct wire_choice other)
{
    return later.view.era > other.view.era && later.inherited.era != 0 &&
           vsr_config_cmp(later.inherited, other.view) < 0;
}

static int compare_choices(struct wire_choice a, struct wire_choice b)
{
    return has_missed(a, b) ? -1 : has_missed(b, a) ? 1 : vsr_config_cmp(a.view, b.view);
}

/* Returns true if the era of the ROSTER @f prevails over another, which the other arguments describe. */
static bool prevails_over(const struct wire_frame *f, struct vsr_view log_view,
                          struct wire_choice chosen, const struct roster *roster)
{
    int order =
        compare_choices(resolve_chosen(f->chosen, f->log_view), resolve_chosen(chosen, log_view));
    if (roster_same_names(roster, &f->roster)) order = 0;
    return rules_era_prevails(order, f->log_view.era > log_view.era);
}

bool vsr_prevails_over_offer(const struct vsr *v, const struct wire_frame *f)
{
    return prevails_over(f, v->offer.view, v->offer.chosen, &v->offer.roster);
}

bool vsr_replaced_by(const struct vsr *v, const struct wire_frame *f)
{
    return f->type == WIRE_ROSTER && f->works && f->log_view.era < v->log_view.era &&
           prevails_over(f, v->log_view, v->chosen, &v->roster);
}

/* Such a peer refuses to vote for an era that continues ours. */
static bool needs_peer_of_later_era(const struct vsr *v)
{
    const struct vsr_shared *shared = v->shared;
    const struct roster *names = shared->forced.count != 0 ? &shared->forced : &v->roster;
    for (uint32_t i = 0; i < shared->replicas.count; i++)
        if (shared->fresh[i] && v->peers[i].log_view.era > v->log_view.era &&
            roster_has(names, shared->replicas.names[i]))
            return true;
    return false;
}

bool vsr_stands_against(const struct vsr *v, const struct wire_frame *f, bool era_lost)
{
    if (!vsr_has_memory(v) || f->type != WIRE_ROSTER || f->log_view.era <= v->log_view.era ||
        prevails_over(f, v->log_view, v->chosen, &v->roster))
        return false;
    /* The other voters may only be slow to boot, so silence is no reason to give way. */
    if (replica_in(v->seats, v->shared->replicas.self))
        return !era_lost || !needs_peer_of_later_era(v);
    return v->form_since_ms == 0 || vsr_waited_ms(v->shared, v->form_since_ms) < LEARNER_WAITS_MS;
}

/* A proposal's configuration has the number after the one that it replaces. */
static bool overtakes_vote(struct vsr_view config, struct vsr_view vote, struct vsr_view voters_log)
{
    return vote.era > config.era && config.era == voters_log.era &&
           vsr_config_cmp(config, voters_log) > 0 &&
           RULE_IF(OVERTAKEN_VOTE_IS_VOID, vsr_view_config(config) >= vsr_view_config(vote));
}

bool vsr_voids_our_vote(const struct vsr *v, uint32_t from, const struct wire_frame *f)
{
    const struct replicas *r = &v->shared->replicas;
    const char *name = r->names[r->self];
    bool in_both =
        roster_has(&v->roster, name) && roster_is_member(&f->roster, name, r->ids[r->self]);
    bool may_have_begun = !vsr_era_ours(v) && !roster_has(&v->roster, r->names[from]);
    if (in_both && may_have_begun && !f->works) return false;
    return overtakes_vote(f->log_view, v->view, v->log_view) && f->view.era == f->log_view.era &&
           roster_is_member(&f->roster, r->names[from], r->ids[from]);
}

bool vsr_voids_vote_of(const struct vsr *v, const struct vsr_peer *p)
{
    return vsr_is_member(v) && !vsr_promised(v) && !p->named &&
           overtakes_vote(v->log_view, p->view, p->log_view);
}
