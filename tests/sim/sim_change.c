/* tests/sim/sim_change.c: an operator who changes the voters while all other
 * faults go on. Each command goes to any peer and is repeated at others, or is dropped for the next
 * one. Once a change is done, the machines that left may be stopped at once.
 * (1) When all peers are healed, a repeated command gets done.
 * (2) Candidates replace a voter that stays dead. */
#include "sim.h"

#include <stdio.h>

enum {
    REPEAT_US_MAX = 150000,
    NOTICED_US = 5000000, /* after the healing: the operator sees that a majority is missing */
    FORCE_EVERY_US = 2000000,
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

static uint32_t set_of(const struct sim *s, const struct sim_config *c)
{
    uint32_t set = 0;
    for (uint32_t i = 0; c != NULL && i < s->o.voters; i++)
        if (roster_has(&c->roster, s->names[i])) set |= 1U << i;
    return set;
}

/* 0 if @set is empty. */
static uint32_t one_of(struct sim *s, uint32_t set)
{
    if (set == 0) return 0;
    for (uint32_t skip = pick(s, 0, set_size(set) - 1); skip > 0; skip--)
        set &= set - 1;
    return set & ~(set - 1);
}

static uint32_t draw_names(struct sim *s)
{
    uint32_t all = (1U << s->o.voters) - 1, now = set_of(s, sim_config_newest(s, 0)), set = now;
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

static struct change_verdict ask(struct sim *s, uint32_t at, bool force)
{
    struct change asked = {.type = CHANGE_VOTERS, .force = force};
    for (uint32_t i = 0; i < s->o.voters; i++)
        if ((s->change.names >> i & 1) != 0)
            (void)snprintf(asked.names.at[asked.names.count++], DUN_NAME_MAX + 1, "%s",
                           s->names[i]);
    struct change_verdict verdict = {.code = ""};
    struct node_event ev = {.type = NODE_EV_CHANGE, .change = {&asked, &verdict}};
    dun_err e = sim_peer_command(s, at, &ev);
    const struct sim_peer *p = &s->peers[at];
    SIM_TRACE(s, "%s CHANGE names=0x%x force=%d done=%d %s %s", p->name, s->change.names, force,
              verdict.done, verdict.code, verdict.reason);
    if (e != DUN_OK) sim_fail(s, "%s: change: %s", p->name, dun_err_text(e));
    bool refused = verdict.code[0] != '\0';
    if (refused && verdict.reason[0] == '\0') sim_fail(s, "%s refuses without a reason", p->name);
    if (!refused && force) {
        s->gave_up = true;
        SIM_COVER(s, FORCED);
    }
    if (!refused && !verdict.done) s->change.accepted |= s->change.names;
    if (verdict.done && !s->failed) sim_config_check_done(s, p);
    return verdict;
}

static void stop_leavers(struct sim *s)
{
    for (uint32_t i = 0; i < s->o.voters; i++)
        if ((s->change.names >> s->peers[i].name_index & 1) == 0)
            sim_push(s, s->now_us, SIM_EV_FAULT, i, SIM_FAULT_CRASH + 1);
}

static void done(struct sim *s)
{
    s->change.open = false;
    SIM_COVER(s, CHANGES);
    s->change.accepted = 0;
    if (chance(s, 40)) stop_leavers(s);
}

static void later(struct sim *s, uint64_t us_max)
{
    sim_push(s, s->now_us + dun_prng_range(&s->prng, 1000, us_max), SIM_EV_CHANGE, 0, 0);
}

void sim_change_start(struct sim *s)
{
    if (s->o.change_ms_max != 0) later(s, s->o.change_ms_max * 1000ULL);
}

void sim_change_event(struct sim *s)
{
    if (!s->faults_on) return;
    bool impatient = sim_change_names(s) && chance(s, 5);
    if (sim_change_names(s) && s->formed && (!s->change.open || impatient)) {
        s->change.names = draw_names(s);
        s->change.open = true;
    }
    uint32_t at = pick(s, 0, s->o.voters - 1);
    if (s->change.open && listens(&s->peers[at]) &&
        ask(s, at, dun_prng_chance(&s->prng, s->o.force_ppm)).done)
        done(s);
    if (s->change.open)
        later(s, REPEAT_US_MAX);
    else if (sim_change_names(s))
        later(s, s->o.change_ms_max * 1000ULL);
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
    uint32_t kept = 0, all = (1U << s->o.voters) - 1;
    for (uint32_t i = 0; i < s->o.voters; i++)
        if (i != index && has_memory(s, &s->peers[i])) kept |= 1U << s->peers[i].name_index;
    /* Peers that remember nothing and reach nobody who does may found a second cluster. */
    if (s->o.candidates ? set_size(all & ~kept) >= s->o.bootstrap_expect
                        : (kept & ((1U << s->o.founders) - 1)) == 0)
        return false;
    uint32_t next = s->change.accepted;
    return (next == 0 || 2 * set_size(next & kept) > set_size(next)) &&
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

void sim_change_operate(struct sim *s)
{
    uint32_t healed = healed_names(s), at = healed_peer(s);
    if (!listens(&s->peers[at])) return;
    if (set_size(healed) == s->o.voters) {
        if (s->change.open && ask(s, at, false).done) done(s);
        return;
    }
    s->change.open = false;
    if (!sim_change_names(s) || sim_loss_barred(s) || s->now_us < s->healed_us + NOTICED_US ||
        s->now_us < s->change.forced_us + FORCE_EVERY_US || sim_config_survives(s, SIM_PEERS_MAX))
        return;
    bool history = false;
    for (uint32_t i = 0; i < s->o.voters; i++)
        for (uint32_t g = 0; g < s->o.groups && listens(&s->peers[i]); g++)
            history |= s->peers[i].was_normal[g];
    if (!history) { /* there is nothing to force: the founders are needed */
        (void)sim_fault_repair(s);
        return;
    }
    s->change.names = healed;
    s->change.forced_us = s->now_us;
    (void)ask(s, at, true);
}

bool sim_change_converged(const struct sim *s, char *why, size_t size)
{
    uint32_t healed = healed_names(s), voters = set_of(s, sim_config_newest(s, 0));
    bool all = set_size(healed) == s->o.voters;
    bool spare = s->o.replace_after_ms != 0 && (healed & ~voters) != 0;
    const char *what = NULL;
    if (s->change.open) what = "the last change is not done";
    if (spare && (voters & ~healed) != 0) what = "a dead voter is not replaced";
    for (uint32_t g = 0; g < s->o.groups && !s->forked; g++) {
        const struct sim_config *c = sim_config_newest(s, g);
        if ((all || spare) && set_of(s, c) != voters) what = "the groups have different voters";
        for (uint32_t i = 0; i < s->o.voters; i++)
            if (listens(&s->peers[i]) && sim_config_awaits(s, &s->peers[i], g))
                what = "a voter has no seat";
    }
    if (what != NULL) (void)snprintf(why, size, "%s", what);
    return what == NULL;
}
