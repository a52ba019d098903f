/* tests/sim/sim_lives.c: one voter goes through many lives, which not all others hear of.
 * Why: the rules for boot ids matter only after several rare things have happened to the same
 * voter, and independent faults do that in one of 100,000 seeds. So here a seed is a random series
 * of episodes with the same subject, under the usual load and checks. One more is made here:
 * (1) No era begins without a voter that has memory, unless that voter was declared gone. */
#include "sim.h"

enum { POLL_MS = 100, RECOVER_MS = 5000, SETTLE_MS = 500, CLOCK_BACK_MS_MAX = 100000000 };

static uint32_t pick(struct sim *s, uint32_t min, uint32_t max)
{
    return (uint32_t)dun_prng_range(&s->prng, min, max);
}

static bool coin(struct sim *s)
{
    return pick(s, 0, 1) == 1;
}

static uint32_t other_than(struct sim *s, uint32_t voter)
{
    return (voter + pick(s, 1, s->o.voters - 1)) % s->o.voters;
}

static void split(struct sim *s, uint32_t side, bool on)
{
    SIM_TRACE(s, "LIVES voters 0x%x are %s", side, on ? "cut off" : "joined");
    sim_net_split(s, side, on);
}

/* Waits for a while. true: every voter has its memory. */
static bool recover(struct sim *s)
{
    for (uint32_t ms = 0; ms < RECOVER_MS && sim_down_count(s) != 0; ms += POLL_MS)
        sim_run_ms(s, POLL_MS);
    sim_run_ms(s, SETTLE_MS);
    return sim_down_count(s) == 0;
}

static void restart(struct sim *s, uint32_t voter)
{
    if (s->failed || !sim_fault_may_go_down(s, voter)) return;
    sim_peer_crash(s, voter, coin(s));
    if (!s->o.boot_regress) {
        sim_peer_start(s, voter, sim_peer_boot_next(s, voter));
        return;
    }
    uint64_t wall_ms = sim_wall_ms(s, &s->peers[voter]) - pick(s, 0, CLOCK_BACK_MS_MAX);
    sim_peer_start(s, voter, node_boot_next(0, wall_ms, dun_prng_next(&s->prng)));
}

/* @subject restarts a few times. A witness misses some of these lives, and alone sees others. */
static void restarts(struct sim *s, uint32_t subject)
{
    uint32_t witness = 1u << other_than(s, subject);
    const uint32_t sides[] = {0, witness, witness | 1u << subject};
    for (uint32_t n = pick(s, 1, 4); n > 0; n--) {
        uint32_t side = sides[pick(s, 0, DUN_COUNT(sides) - 1)];
        split(s, side, true);
        restart(s, subject);
        sim_run_ms(s, pick(s, 100, 1500));
        split(s, side, false);
    }
}

static void hold(struct sim *s, bool on)
{
    for (uint32_t from = 0; from < s->o.voters; from++) {
        sim_ready_links(s, from);
        for (uint32_t to = 0; to < s->o.voters; to++)
            s->links[from][to].hold[NODE_REPLICATION] = on;
    }
}

/* For a moment, what the voters say stays in the network. Later lives get it. */
static void hold_packets(struct sim *s)
{
    hold(s, true);
    sim_run_ms(s, pick(s, 50, 300));
    hold(s, false);
}

static void release_some_packets(struct sim *s)
{
    for (uint32_t from = 0; from < s->o.voters; from++)
        for (uint32_t to = 0; to < s->o.voters; to++)
            if (coin(s)) sim_net_release(s, from, to);
}

static void restart_all_but(struct sim *s, uint32_t spared)
{
    for (uint32_t i = 0; i < s->o.voters; i++)
        if ((spared >> i & 1) == 0) restart(s, i);
}

/* After a while the operator declares the voters in the set @gone gone. */
static void forget_all(struct sim *s, uint32_t gone)
{
    uint32_t at = (uint32_t)__builtin_ctz(~gone);
    sim_run_ms(s, pick(s, 1000, 2000));
    for (uint32_t i = 0; i < s->o.voters && !s->failed; i++)
        if ((gone >> i & 1) != 0) sim_fault_forget(s, i, at);
    sim_run_ms(s, pick(s, 500, 2000));
}

/* A witness misses that @subject is back. Then @subject is cut off, the rest lose their memory,
 * and the witness returns first. */
static void missed_return(struct sim *s, uint32_t subject)
{
    uint32_t witness = 1u << other_than(s, subject);
    bool both_gone = coin(s);
    split(s, witness, true);
    sim_run_ms(s, pick(s, 2000, 5000));
    split(s, 1u << subject, true);
    restart_all_but(s, witness | 1u << subject);
    if (both_gone) forget_all(s, witness | 1u << subject);
    split(s, witness, false);
    sim_run_ms(s, pick(s, 2000, 5000));
    split(s, 1u << subject, false);
}

/* @subject is cut off, all others lose their memory, and they may declare it gone.
 * @whole: every voter had its memory before. */
static void absence(struct sim *s, uint32_t subject, bool whole)
{
    uint32_t other = other_than(s, subject);
    if (pick(s, 0, 2) == 0) hold_packets(s);
    split(s, 1u << subject, true);
    restart_all_but(s, 1u << subject);
    release_some_packets(s);
    sim_run_ms(s, pick(s, 1000, 3000));
    if (!s->failed && whole && s->o.loss_timeout_ms == 0 && !sim_peer_down(s, other)) /* (1) */
        sim_fail(s, "an era began without %s, which has memory", s->peers[subject].name);
    if (!s->failed && pick(s, 0, 3) != 0) sim_fault_forget(s, subject, other);
    sim_run_ms(s, pick(s, 200, 2000));
    if (coin(s)) hold_packets(s);
    split(s, 1u << subject, false);
    if (s->o.voters > 3 && pick(s, 0, 2) != 0) missed_return(s, subject);
}

void sim_lives_run(struct sim *s)
{
    uint32_t subject = pick(s, 0, s->o.voters - 1);
    for (uint32_t n = 0; n < s->o.episodes && !s->failed; n++) {
        bool whole = recover(s);
        if (s->o.loss_profile && pick(s, 0, 2) != 0)
            absence(s, subject, whole);
        else
            restarts(s, subject);
    }
}
