/* tests/sim/sim_change.c: operators who change the voters while all other faults go on.
 * A command sets the names, or adds, removes or replaces some, as `dunlin voters` does. It goes to any
 * peer and is repeated at others, or is dropped for the next one. Two operators may be at work at
 * once. Once a change is done, the machines that left may be stopped at once.
 * (1) When all peers are healed, a repeated command gets done.
 * (2) Candidates replace a voter that stays dead.
 * (3) Each change is a command, applied to the voters before it. So none undoes another. */
#include "sim.h"

#include <stdio.h>

enum {
    REPEAT_US_MAX = 150000,
    NOTICED_US = 5000000, /* after the healing: the operator sees that a majority is missing */
    FORCE_EVERY_US = 2000000,
    STUCK_US = 15000000,
};

static uint32_t pick(struct sim *s, uint32_t min, uint32_t max)
{
    return (uint32_t)dun_prng_range(&s->prng, min, max);
}

static bool chance(struct sim *s, uint32_t percent)
{
    return dun_prng_chance(&s->prng, percent * (SIM_PPM / 100));
}

static bool listens(const struct sim_peer *p)
{
    return p->up && !p->paused && !p->broken;
}

bool sim_change_names(const struct sim *s)
{
    return s->o.founders != 0;
}

/* ---- sets of names, a bit for each ---- */

static uint32_t set_size(uint32_t set)
{
    return (uint32_t)__builtin_popcount(set);
}

static uint32_t set_of(const struct sim *s, const struct roster *r)
{
    uint32_t set = 0;
    for (uint32_t i = 0; i < s->o.voters; i++)
        if (roster_has(r, s->names[i])) set |= 1U << i;
    return set;
}

static struct voter_names names_of(const struct sim *s, uint32_t set)
{
    struct voter_names names = {0};
    for (uint32_t i = 0; i < s->o.voters; i++)
        if ((set >> i & 1) != 0)
            (void)snprintf(names.at[names.count++], DUN_NAME_MAX + 1, "%s", s->names[i]);
    return names;
}

/* 0 if @set is empty. */
static uint32_t one_of(struct sim *s, uint32_t set)
{
    if (set == 0) return 0;
    for (uint32_t skip = pick(s, 0, set_size(set) - 1); skip > 0; skip--)
        set &= set - 1;
    return set & ~(set - 1);
}

static uint32_t draw_names(struct sim *s, uint32_t now)
{
    uint32_t all = (1U << s->o.voters) - 1, set = now;
    switch (pick(s, 0, 6)) {
    case 0: set |= one_of(s, all & ~now); break;
    case 1: set &= ~one_of(s, now); break;
    case 2:
    case 3:
        set |= one_of(s, all & ~now);
        set &= ~one_of(s, now);
        break;
    case 4:
        set |= one_of(s, all & ~set);
        set |= one_of(s, all & ~set);
        break;
    case 5: set = all & ~now; break;
    default: set = 0; break;
    }
    return set != 0 ? set : pick(s, 1, all);
}

/* ---- commands ---- */

static void draw_command(struct sim *s, struct sim_command *c)
{
    uint32_t now = set_of(s, &sim_config_newest(s, 0)->roster), names = draw_names(s, now);
    *c = (struct sim_command){.open = true, .names = names};
    if (s->o.relative_ppm != 0 && dun_prng_chance(&s->prng, s->o.relative_ppm) && names != now)
        *c = (struct sim_command){.open = true, .add = names & ~now, .remove = now & ~names};
}

static uint32_t apply_command(const struct sim_command *c, uint32_t set)
{
    return (c->add | c->remove) == 0 ? c->names : (set & ~c->remove) | c->add;
}

/* (3) */
void sim_change_check(struct sim *s, const struct roster *from, const struct roster *to)
{
    uint32_t before = set_of(s, from), after = set_of(s, to);
    bool replaces =
        s->o.replace_after_ms != 0 && from->count == to->count && set_size(before ^ after) == 2;
    if (before != after && !replaces && !s->gave_up && !s->change.leads_to[before][after])
        sim_fail(s, "no command makes the voters 0x%x of 0x%x", after, before);
}

/* Another operator has come first, or a new voter was away, so the tool ends with an error. */
static bool is_overtaken(const struct change_verdict *v)
{
    return strcmp(v->code, "unknown_voter") == 0 || strcmp(v->code, "cancelled") == 0 ||
           strcmp(v->code, "abandoned") == 0 || strcmp(v->code, "overtaken") == 0 ||
           (strcmp(v->code, "would_lose_majority") == 0 && v->voters.count == 0);
}

/* true: it is done. */
static bool ask(struct sim *s, struct sim_command *c, uint32_t at, bool force)
{
    const struct sim_peer *p = &s->peers[at];
    struct change asked = {
        .add = names_of(s, c->add), .remove = names_of(s, c->remove), .id = c->id, .force = force};
    if ((c->add | c->remove) == 0) asked.names = names_of(s, c->names);
    for (uint32_t set = 1; set < 1U << s->o.voters; set++)
        s->change.leads_to[set][apply_command(c, set)] = true;
    struct change_verdict verdict = {.code = ""};
    struct node_event ev = {.type = NODE_EV_CHANGE, .change = {&asked, &verdict}};
    dun_err e = sim_peer_command(s, at, &ev);
    struct roster told = roster_of_names(&verdict.voters);
    uint32_t names = e == DUN_OK ? set_of(s, &told)
                                 : apply_command(c, set_of(s, &sim_config_newest(s, 0)->roster));
    SIM_TRACE(s, "%s CHANGE names=0x%x add=0x%x remove=0x%x force=%d done=%d %s %s", p->name, names,
              c->add, c->remove, force, verdict.done, e == DUN_OK ? verdict.code : "forwarded",
              verdict.reason);
    if (e != DUN_OK && (e != DUN_E_MORE || !p->cached))
        sim_fail(s, "%s: change: %s", p->name, dun_err_text(e));
    bool refused = verdict.code[0] != '\0';
    if (refused && verdict.reason[0] == '\0') sim_fail(s, "%s refuses without a reason", p->name);
    if (is_overtaken(&verdict)) c->open = false;
    if (refused) return false;
    if (e == DUN_OK) c->id = verdict.id;
    if (verdict.done) c->names = names;
    if (force) {
        s->gave_up = true;
        SIM_COVER(s, FORCED);
    }
    if (!verdict.done) s->change.accepted |= names;
    if (verdict.done && !s->failed && !p->cached) sim_config_check_done(s, p);
    return verdict.done;
}

static bool any_open(const struct sim *s)
{
    for (uint32_t i = 0; i < SIM_OPERATORS; i++)
        if (s->change.commands[i].open) return true;
    return false;
}

static void done(struct sim *s, struct sim_command *c)
{
    c->open = false;
    SIM_COVER(s, CHANGES);
    if (any_open(s)) {
        SIM_COVER(s, CHANGES_AT_ONCE);
        return;
    }
    s->change.accepted = 0;
    if (!chance(s, 40)) return;
    for (uint32_t i = 0; i < s->o.voters; i++)
        if ((c->names >> s->peers[i].name_index & 1) == 0)
            sim_push(s, s->now_us, SIM_EV_FAULT, i, SIM_FAULT_CRASH + 1);
}

static void later(struct sim *s, const struct sim_command *c, uint64_t us_max)
{
    sim_push(s, s->now_us + dun_prng_range(&s->prng, 1000, us_max), SIM_EV_CHANGE,
             (uint32_t)(c - s->change.commands), 0);
}

void sim_change_start(struct sim *s)
{
    for (uint32_t i = 0; s->o.change_ms_max != 0 && (i == 0 || i < s->o.operators); i++)
        later(s, &s->change.commands[i], s->o.change_ms_max * 1000ULL);
}

/* Without any history, as at the first start, the operator founds a cluster. */
void sim_change_init(struct sim *s)
{
    if (!s->o.candidates || s->o.directories == 0 || s->o.voters == 0) return;
    for (const struct sim_peer *p = s->peers; p < s->peers + s->o.voters; p++)
        if (s->formed && (s->faults_on || (listens(p) && p->had[0].log_era != 0))) return;
    uint32_t at = (uint32_t)(s->now_us / 100000 % s->o.voters);
    struct change_verdict verdict;
    struct node_event ev = {.type = NODE_EV_CHANGE,
                            .change = {&(struct change){.type = CHANGE_INIT}, &verdict}};
    if (listens(&s->peers[at]) && sim_peer_command(s, at, &ev) != DUN_OK)
        sim_fail(s, "%s takes no dunlin cluster init", s->peers[at].name);
}

void sim_change_event(struct sim *s, struct sim_command *c)
{
    if (!s->faults_on) return;
    bool impatient = chance(s, 5);
    if (s->formed && (!c->open || impatient)) draw_command(s, c);
    uint32_t at = pick(s, 0, s->o.voters - 1);
    if (c->open && listens(&s->peers[at]) &&
        ask(s, c, at, dun_prng_chance(&s->prng, s->o.force_ppm)))
        done(s, c);
    later(s, c, c->open ? REPEAT_US_MAX : s->o.change_ms_max * 1000ULL);
}

void sim_change_aim(struct sim *s, uint32_t index)
{
    if (!s->faults_on || !s->formed || !dun_prng_chance(&s->prng, s->o.seal_aim_ppm)) return;
    SIM_COVER(s, SEALS_HIT);
    if (s->o.loss_profile && chance(s, 25))
        sim_push(s, s->now_us, SIM_EV_FAULT, index, SIM_FAULT_MAJORITY + 1);
    else if (chance(s, 30)) /* before its packets are out, or just after */
        sim_push(s, s->now_us + pick(s, 0, 2 * s->o.batch_us), SIM_EV_FAULT, index,
                 SIM_FAULT_CRASH + 1);
    else
        sim_fault_hit(s, index, pick(s, 0, s->o.voters - 1));
}

/* ---- who may go ---- */

static bool has_memory(const struct sim *s, const struct sim_peer *p)
{
    for (uint32_t g = 0; g < s->o.groups; g++)
        if (!p->was_normal[g]) return false;
    return sim_config_counts_on(p);
}

bool sim_change_may_go(const struct sim *s, uint32_t index)
{
    uint32_t kept = 0, edges = 0, all = (1U << s->o.voters) - 1;
    for (uint32_t i = 0; i < s->o.voters; i++) {
        const struct sim_peer *p = &s->peers[i];
        if (i != index && has_memory(s, p)) kept |= 1U << p->name_index;
        if (i != index && p->cached && p->was_ready && sim_config_counts_on(p))
            edges |= 1U << p->name_index;
    }
    /* Peers that remember nothing and reach nobody who does may found a second cluster. An edge
     * remembers its voters. */
    if (s->o.candidates ? set_size(all & ~(kept | edges)) >= s->o.bootstrap_expect
                        : (kept & ((1U << s->o.founders) - 1)) == 0)
        return false;
    uint32_t next = s->change.accepted;
    return (next == 0 || 2 * set_size(next & (kept | edges)) > set_size(next)) &&
           sim_config_survives(s, index);
}

/* ---- after the healing ---- */

static uint32_t healed_names(const struct sim *s)
{
    uint32_t set = 0;
    for (uint32_t i = 0; i < s->o.voters; i++)
        if (listens(&s->peers[i])) set |= 1U << s->peers[i].name_index;
    return set;
}

static uint32_t healed_peer(struct sim *s)
{
    uint32_t at = pick(s, 0, s->o.voters - 1);
    for (uint32_t n = 0; n < s->o.voters && !listens(&s->peers[at]); n++)
        at = (at + 1) % s->o.voters;
    return at;
}

/* Is the newest configuration of @group only in the incomplete files of peers that it does not name?
 * Nobody copies such files, and only a voter proposes an era. */
static bool only_outsiders_have(const struct sim *s, uint32_t group)
{
    struct vsr_view newest = {0, 0};
    bool voter_has_it = true;
    for (const struct sim_peer *p = s->peers; p < s->peers + s->o.voters; p++) {
        const struct node_group *had = &p->had[group];
        struct vsr_view view = {had->log_era, had->log_view};
        int order = vsr_config_cmp(view, newest);
        if (!p->up || had->log_era == 0 || order < 0) continue;
        bool usable = p->was_normal[group] || roster_has(had->roster, p->name);
        voter_has_it = usable || (order == 0 && voter_has_it);
        newest = view;
    }
    return !voter_has_it;
}

static bool reports_files(const struct sim_peer *p)
{
    struct node_status now;
    if (!listens(p)) return false;
    node_status(p->node, &now);
    return strcmp(now.code, "files_at_non_voter") == 0;
}

/* The operator forces a change only if a peer asks for it, and a peer asks only if nothing else helps. */
static bool waits_for_files(struct sim *s)
{
    bool stranded = false, reported = false;
    if (s->now_us < s->healed_us + STUCK_US) return false;
    for (uint32_t g = 0; g < s->o.groups; g++)
        stranded |= only_outsiders_have(s, g);
    for (uint32_t i = 0; i < s->o.voters; i++)
        reported |= reports_files(&s->peers[i]);
    if (reported && !stranded) sim_fail(s, "a peer asks for a forced change that no group needs");
    return reported && !s->failed;
}

/* A peer without a directory need not take the seat of one that has a directory. */
static bool has_spare(const struct sim *s, uint32_t voters)
{
    bool any = false, with_directory = false, needs_directory = false;
    for (const struct sim_peer *p = s->peers; p < s->peers + s->o.voters; p++) {
        bool votes = (voters >> p->name_index & 1) != 0;
        any |= !votes && listens(p);
        with_directory |= !votes && listens(p) && p->disk != NULL;
        needs_directory |= votes && p->disk != NULL;
    }
    return needs_directory ? with_directory : any;
}

/* If the only spares have a weaker storage, the operator has to fill a dead voter's seat. */
static void accept_weaker_storage(struct sim *s, uint32_t healed, uint32_t at)
{
    const struct sim_config *newest = sim_config_newest(s, 0);
    if (s->o.replace_after_ms == 0 || newest == NULL || s->now_us < s->healed_us + STUCK_US) return;
    uint32_t voters = set_of(s, &newest->roster);
    if ((voters & ~healed) != 0 && (healed & ~voters) != 0 && !has_spare(s, voters))
        (void)ask(s, &(struct sim_command){.names = healed}, at, false);
}

void sim_change_operate(struct sim *s)
{
    uint32_t healed = healed_names(s), at = healed_peer(s);
    if (!listens(&s->peers[at])) return;
    for (struct sim_command *c = s->change.commands; c < s->change.commands + SIM_OPERATORS; c++) {
        if (c->open && set_size(healed) != s->o.voters) c->open = false;
        if (c->open && !s->failed && ask(s, c, at, false)) done(s, c);
    }
    accept_weaker_storage(s, healed, at);
    if (set_size(healed) == s->o.voters && !waits_for_files(s)) return;
    if (!sim_change_names(s) || s->now_us < s->healed_us + NOTICED_US ||
        s->now_us < s->change.forced_us + FORCE_EVERY_US)
        return;
    if (s->failed || sim_loss_barred(s) || sim_config_survives(s, SIM_PEERS_MAX)) return;
    bool history = false;
    for (uint32_t i = 0; i < s->o.voters; i++)
        for (uint32_t g = 0; g < s->o.groups && listens(&s->peers[i]); g++)
            history |= s->peers[i].had[g].log_era != 0;
    if (!history) { /* there is nothing to force: the founders are needed */
        (void)sim_fault_repair(s);
        return;
    }
    s->change.forced_us = s->now_us;
    (void)ask(s, &(struct sim_command){.names = healed}, at, true);
}

bool sim_change_converged(const struct sim *s, const struct sim_peer *voter, char *why, size_t size)
{
    uint32_t healed = healed_names(s), voters = set_of(s, voter->had[0].roster);
    bool all = set_size(healed) == s->o.voters;
    bool spare = s->o.replace_after_ms != 0 && (healed & ~voters) != 0;
    const char *what = NULL;
    if (any_open(s)) what = "the last change is not done";
    if (spare && (voters & ~healed) != 0) what = "a dead voter is not replaced";
    for (uint32_t g = 0; g < s->o.groups; g++) {
        const struct roster *r = voter->had[g].roster;
        if ((all || spare) && set_of(s, r) != voters) what = "the groups have different voters";
        for (uint32_t i = 0; i < s->o.voters; i++) {
            const struct sim_peer *p = &s->peers[i];
            if (listens(p) && roster_has(r, p->name) && !roster_is_member(r, p->name, p->id))
                what = "a voter has no seat";
        }
    }
    if (what != NULL) (void)snprintf(why, size, "%s", what);
    return what == NULL;
}
