/* cluster/voters/autopilot.c: changes the voters of a cluster of candidates without an operator.
 * The primary of group 0 gathers the input of plan_next(), begins the change that it returns, and
 * abandons one that has lost its reason or makes no progress. */
#include "cluster/voters/voters.h"

#include "base/alloc.h"
#include "cluster/rules.h"

enum {
    STALLED_MS = 8000, /* enough for a far candidate to connect, and to gossip that it copies */
    FAILED_MS = 600000 /* how long a failure counts against a candidate */
};

/* Every replica keeps these times, so that a new primary need not begin to wait again. */
static void note_silence(struct voters *voters)
{
    for (uint32_t i = 0; i < voters->shared->replicas.count; i++) {
        struct contact *p = &voters->peers->contacts[i];
        bool unheard = voters->shared->contact && replica_in(voters->groups->voter_slots, i) &&
                       i != voters->shared->replicas.self && !contact_is_heard(voters->peers, i);
        if (!unheard || p->unheard_ms == 0)
            p->unheard_ms = unheard ? groups_stamp(voters->groups) : 0;
    }
}

/* Such a voter has nothing to come back with. */
static bool has_left_its_state(const struct voters *voters, const char *name)
{
    const struct contact *p =
        &voters->peers->contacts[replicas_find(&voters->shared->replicas, name)];
    return p->absence != NULL && strcmp(p->absence, "left") == 0 &&
           survey_storage_of(voters, name) == STORAGE_MEMORY;
}

static bool is_overdue(const struct voters *voters, const char *name)
{
    uint64_t unheard_ms =
        voters->peers->contacts[replicas_find(&voters->shared->replicas, name)].unheard_ms;
    return unheard_ms != 0 &&
           vsr_waited_ms(voters->shared, unheard_ms) >= voters->local->config.replace_after_ms;
}

static struct plan_peer describe_voter(const struct voters *voters, const char *name)
{
    uint32_t slot = replicas_find(&voters->shared->replicas, name);
    struct plan_peer p = {
        .name = name, .zone = dun_slice_str(""), .storage = survey_storage_of(voters, name)};
    struct meta meta;
    bool lives = gossip_find_live(voters->peers, name, &meta);
    if (lives) p.zone = meta.zone;
    p.smaller = survey_is_smaller(voters, name);
    if (has_left_its_state(voters, name) || is_overdue(voters, name))
        p.presence = PLAN_GONE;
    else if (!lives || !meta.state.ready || !contact_is_mutual(voters->peers, slot))
        p.presence = PLAN_AWAY;
    return p;
}

/* Returns the entry of @name_hash, or else the oldest one. */
static struct candidate_failure *find_failure(struct autopilot *a, uint64_t name_hash)
{
    struct candidate_failure *oldest = a->failures;
    for (struct candidate_failure *f = a->failures; f < a->failures + AUTOPILOT_FAILURES; f++) {
        if (f->name_hash == name_hash) return f;
        if (f->at_ms < oldest->at_ms) oldest = f;
    }
    return oldest;
}

/* Blames the new voters that lack groups, or all new voters if none does. */
static void note_failures(struct voters *voters)
{
    const struct roster *to = &voters->change.names;
    struct change_progress progress = {0};
    progress_describe(voters, &progress);
    bool known =
        progress.waits_for[0] != '\0' && !roster_has(&voters->groups->voters, progress.waits_for);
    for (uint32_t k = 0; k < to->count; k++) {
        uint64_t hash = roster_name_hash(to->names[k], 0);
        if (known ? strcmp(to->names[k], progress.waits_for) == 0
                  : !roster_has(&voters->groups->voters, to->names[k]))
            *find_failure(&voters->autopilot, hash) =
                (struct candidate_failure){hash, groups_stamp(voters->groups)};
    }
}

static void mark_candidates(struct voters *voters, struct plan_peer *candidates, uint32_t count)
{
    for (struct plan_peer *p = candidates; p < candidates + count; p++) {
        p->smaller = survey_is_smaller(voters, p->name);
        p->dismissed |= voters->intent.pinned && past_voters_has(&voters->intent.past, p->name);
        uint64_t hash = roster_name_hash(p->name, 0);
        const struct candidate_failure *f = find_failure(&voters->autopilot, hash);
        if (f->name_hash == hash && voters->shared->now_ms < f->at_ms + FAILED_MS)
            p->failed_ms = f->at_ms;
    }
    /* Two failures count against a whole zone, or each of its candidates would get a turn first. */
    for (const struct plan_peer *p = candidates; p < candidates + count; p++) {
        uint32_t failed = 0;
        for (uint32_t i = 0; p->failed_ms > 1 && p->zone.len != 0 && i < count; i++)
            failed += candidates[i].failed_ms > 1 && dun_slice_eq(candidates[i].zone, p->zone);
        for (uint32_t i = 0; failed >= 2 && i < count; i++)
            if (candidates[i].failed_ms == 0 && dun_slice_eq(candidates[i].zone, p->zone))
                candidates[i].failed_ms = 1;
    }
}

static struct plan make_plan(struct voters *voters, const struct plan_peer *present)
{
    const struct intent *intent = &voters->intent;
    uint32_t count = voters->groups->voters.count, wanted = survey_wanted_count(voters);
    bool is_new = wanted != 0 && intent->count != 0 && wanted != intent->count;
    struct plan_input in = {.voters = present,
                            .voter_count = count,
                            .wanted = is_new ? wanted : count,
                            .evens_zones = !intent->pinned};
    struct plan_peer *candidates = survey_candidates(voters, &in.candidate_count);
    mark_candidates(voters, candidates, in.candidate_count);
    for (uint32_t k = 0; k < count; k++)
        in.takes_dismissed |= is_overdue(voters, present[k].name);
    in.candidates = candidates;
    struct plan plan = plan_next(&in);
    dun_free(candidates);
    return plan;
}

/* Returns why the automatic change that is under way is no longer wanted, or NULL. */
static const char *why_needless(const struct voters *voters, const struct plan_peer *present)
{
    const struct pending_change *w = &voters->change;
    for (const struct plan_peer *p = present; p < present + voters->groups->voters.count; p++) {
        if (w->cause != CAUSE_REPLACE && p->presence != PLAN_PRESENT) return "a voter is away";
        if (w->cause == CAUSE_REPLACE && !roster_has(&w->names, p->name) &&
            p->presence != PLAN_GONE)
            return "the voter is back";
    }
    return NULL;
}

static void watch_change(struct voters *voters, const struct plan_peer *present)
{
    const struct pending_change *w = &voters->change;
    bool automatic = w->cause != CAUSE_OPERATOR;
    const char *why = automatic ? why_needless(voters, present) : NULL;
    if (why == NULL && w->type == WIRE_WISH_VOTERS &&
        RULE_IF(CANDIDATE_FAILS, progress_stalled_ms(voters) >= STALLED_MS)) {
        note_failures(voters);
        struct plan plan = make_plan(voters, present);
        if (roster_same_names(&plan.names, &w->names)) return;
        if (automatic)
            why = "a candidate makes no progress; check its log and its replication port";
        else if (plan.names.count != 0 && plan.cause == CAUSE_REPLACE)
            why = "it makes no progress, and a voter must be replaced";
    }
    if (why != NULL) pending_abandon(voters, why);
}

/* The first name of @names that @others lacks. */
static const char *only_in(const struct roster *names, const struct roster *others)
{
    uint32_t k = 0;
    while (k + 1 < names->count && roster_has(others, names->names[k]))
        k++;
    return names->names[k];
}

static void log_plan(const struct voters *voters, const struct plan *plan)
{
    char text[ROSTER_TEXT_MAX];
    const char *old = only_in(&voters->groups->voters, &plan->names);
    bool left = has_left_its_state(voters, old);
    if (plan->cause == CAUSE_REPLACE)
        dun_log(voters->shared->log, left ? DUN_LOG_INFO : DUN_LOG_WARN,
                "voter_replaced voter=%s by=%s why=\"%s\"", old,
                only_in(&plan->names, &voters->groups->voters),
                left ? "it has left, and has no data directory"
                     : "nobody has heard it for replace_after");
    else
        dun_log(voters->shared->log, DUN_LOG_INFO, "voters_planned voters=%s why=\"%s\"",
                roster_text(&plan->names, text),
                plan->cause == CAUSE_COUNT ? "the files of all voters have a new number"
                                           : "the zones are uneven");
}

/* What is not urgent waits for replace_after, so that a zone that comes and goes moves no seat. */
static void begin_when_due(struct voters *voters, const struct plan *plan)
{
    struct autopilot *a = &voters->autopilot;
    uint64_t hash = voters_hash(voters, &plan->names);
    if (hash != a->plan_hash) a->plan_ms = voters->shared->now_ms;
    a->plan_hash = hash;
    bool due = plan->cause == CAUSE_REPLACE ||
               vsr_waited_ms(voters->shared, a->plan_ms) >= voters->local->config.replace_after_ms;
    if (hash != 0 && due && pending_begin_automatic(voters, plan)) log_plan(voters, plan);
}

void autopilot_tick(struct voters *voters)
{
    const struct vsr *first = voters->groups->at[0];
    const struct roster *names = &voters->groups->voters;
    if (voters->local->state.voters_wanted == 0 || vsr_status(first) == VSR_RECOVERING) return;
    note_silence(voters);
    if (!vsr_is_primary(first) || voters->change.until_ms != 0) voters->autopilot.plan_hash = 0;
    if (!vsr_is_primary(first) || !vsr_works(first) || !roster_same_names(names, vsr_roster(first)))
        return;
    struct plan_peer present[DUN_VOTERS_MAX] = {0};
    for (uint32_t k = 0; k < names->count; k++)
        present[k] = describe_voter(voters, names->names[k]);
    uint32_t wanted = survey_wanted_count(voters);
    if (voters->change.until_ms != 0) {
        progress_tick(voters); /* the change may be younger than the last call */
        watch_change(voters, present);
    } else if (wanted != 0 && wanted != voters->intent.count &&
               (voters->intent.count == 0 || wanted == names->count)) {
        pending_record_count(voters, wanted);
    } else if (voters->intent.id == 0) { /* else the last change has yet to reach all groups */
        struct plan plan = make_plan(voters, present);
        begin_when_due(voters, &plan);
    }
}
