/* tests/sim/sim_sweep.c: one change of voters under load, again and again, with a crash after each
 * of its steps in turn. A step is a peer taking a SEAL into its log, or entering a configuration.
 * Chance hits most of them; a sweep misses none. */
#include "sim.h"

#include <stdio.h>

enum { FORM_MS = 5000, CHANGE_MS = 5000, AGREE_MS = 30000, POLL_MS = 50, APART_MS = 8000 };

struct sweep {
    uint32_t peers, groups;
    uint32_t names; /* that follow n1, n2 and n3 */
    bool majority;  /* two of these three crash at once */
};

static struct sim stage; /* large */

static struct sim *begin(const struct sweep *w, bool trace)
{
    struct sim *s = &stage;
    struct sim_options o = {.seed = 2012,
                            .voters = w->peers,
                            .founders = 3,
                            .loss_profile = w->majority,
                            .groups = w->groups,
                            .channels = 4,
                            .clients = 2,
                            .subscribers = 2,
                            .window = 2,
                            .publishes_max = 100,
                            .keyed_ppm = SIM_PPM / 2,
                            .interval_us_max = 2000,
                            .submit_timeout_ms = 3000,
                            .history_size = 1000,
                            .history_ttl_ms = 300000,
                            .max_memory = 64U << 20,
                            .delay_us_min = 200,
                            .delay_us_max = 900};
    sim_init(s, &o, trace);
    for (uint32_t i = 0; i < w->peers; i++)
        sim_peer_start(s, i, sim_peer_boot_next(s, i));
    for (uint32_t ms = 0; ms < FORM_MS && !s->formed; ms += POLL_MS)
        sim_run_ms(s, POLL_MS);
    sim_subscriber_start(s);
    sim_run_ms(s, 300);
    s->change.commands[0] = (struct sim_command){.open = true, .names = w->names};
    return s;
}

static bool end(struct sim *s)
{
    bool ok = !s->failed;
    sim_print_violation(s);
    sim_deinit(s);
    return ok;
}

/* It rises with each step. */
static uint64_t progress(const struct sim *s)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < s->o.voters; i++)
        for (uint32_t g = 0; g < s->o.groups; g++) {
            const struct node_group *at = &s->peers[i].had[g];
            sum += 2 * (at->log_view >> VSR_VIEW_NUMBER_BITS) + at->sealing;
        }
    return sum;
}

/* false: the change has fewer steps. */
static bool run_to(struct sim *s, uint32_t step)
{
    uint64_t last = progress(s);
    s->load_on = true;
    for (uint32_t i = 0; i < s->o.clients; i++)
        sim_push(s, s->now_us, SIM_EV_CLIENT, i, 0);
    for (uint32_t ms = 0; ms < CHANGE_MS && s->change.commands[0].open && !s->failed;
         ms += POLL_MS) {
        sim_change_operate(s);
        for (uint64_t until_us = s->now_us + POLL_MS * 1000ULL; sim_step(s, until_us);) {
            if (progress(s) != last && --step == 0) return true;
            last = progress(s);
        }
    }
    if (s->change.commands[0].open) sim_fail(s, "the change does not end");
    return false;
}

static void crash(struct sim *s, const struct sweep *w, uint32_t victim, bool stays_down)
{
    for (uint32_t i = 0; i < (w->majority ? 2 : 1); i++) {
        sim_peer_crash(s, w->majority ? (victim + i) % 3 : victim, true);
        s->peers[victim].broken = stays_down;
    }
    for (uint32_t i = 0; i < w->peers; i++)
        if (!s->peers[i].up && !s->peers[i].broken) sim_peer_start(s, i, sim_peer_boot_next(s, i));
    s->healed_us = s->now_us;
    sim_run_ms(s, 100);
    s->load_on = false;
    sim_converge(s, AGREE_MS);
    s->change.commands[0].open = true;
    if (!s->failed && sim_fault_repair(s)) sim_converge(s, AGREE_MS);
    if (s->loss_excused) sim_fail(s, "one crash has cost a configuration its quorum");
}

static bool sweep(struct sweep w, bool trace)
{
    for (uint32_t step = 1;; step++) {
        for (uint32_t victim = 0; victim < (w.majority ? 3 : w.peers); victim++) {
            struct sim *s = begin(&w, trace);
            if (!run_to(s, step)) return end(s) && step > w.peers;
            crash(s, &w, victim, !w.majority && (step + victim) % 2 == 0);
            if (s->failed) printf("n%u crashes after step %u\n", victim + 1, step);
            if (!end(s)) return false;
        }
    }
}

bool sim_sweep_replace(bool trace)
{
    return sweep((struct sweep){.peers = 4, .groups = 2, .names = 0xb}, trace);
}

bool sim_sweep_grow(bool trace)
{
    return sweep((struct sweep){.peers = 5, .groups = 1, .names = 0x1f}, trace);
}

bool sim_sweep_replace_all(bool trace)
{
    return sweep((struct sweep){.peers = 6, .groups = 1, .names = 0x38}, trace);
}

bool sim_sweep_majority(bool trace)
{
    return sweep((struct sweep){.peers = 4, .groups = 4, .names = 0xb, .majority = true}, trace);
}

/* n3 misses the change. Then n1 and n2 restart on its side of a cut, and the three begin an era. */
static void miss_change(struct sim *s)
{
    sim_net_split(s, 0x4, true);
    sim_run_ms(s, APART_MS);
    (void)run_to(s, UINT32_MAX);
    sim_net_split(s, 0x4, false);
    sim_net_split(s, 0x7, true);
    for (uint32_t i = 0; i < 2; i++)
        sim_peer_crash(s, i, true);
    for (uint32_t i = 0; i < 2; i++)
        sim_peer_start(s, i, sim_peer_boot_next(s, i));
    sim_run_ms(s, APART_MS);
}

/* The new voters all keep their memory, so they serve throughout, and the old ones stop. */
bool sim_missed_change(bool trace)
{
    struct sim *s = begin(&(struct sweep){.peers = 6, .groups = 1, .names = 0x38}, trace);
    struct node_status now;
    miss_change(s);
    sim_net_split(s, 0x7, false);
    for (uint32_t ms = 0; ms < AGREE_MS && !s->failed; ms += POLL_MS) {
        sim_run_ms(s, POLL_MS);
        for (uint32_t i = 3; i < 6; i++) {
            node_status(s->peers[i].node, &now);
            if (!now.ready || s->peers[i].epoch_seen[0] != s->groups[0].epoch_first)
                sim_fail(s, "%s yields to voters that it has replaced", s->peers[i].name);
        }
    }
    for (uint32_t i = 0; i < 3 && !s->failed; i++) {
        node_status(s->peers[i].node, &now);
        if (now.ready) sim_fail(s, "%s serves beside its successors", s->peers[i].name);
    }
    return end(s);
}

/* n3 misses that n4 to n6 have taken over. Then n1 and n2 restart on its side of a cut, and the
 * three begin an era. No rule can prevent that. So both sides must say it, and keep what they have. */
bool sim_two_clusters(bool trace)
{
    struct sweep w = {.peers = 6, .groups = 1, .names = 0x38, .majority = true};
    struct sim *s = begin(&w, trace);
    miss_change(s);
    uint64_t crashes = s->cover.counts[SIM_COVER_CRASHES];
    sim_net_split(s, 0x7, false);
    sim_run_ms(s, AGREE_MS);
    if (s->cover.counts[SIM_COVER_CRASHES] != crashes)
        sim_fail(s, "a peer has dropped its history");
    for (uint32_t i = 0; i < w.peers && !s->failed; i++) {
        struct node_status now;
        node_status(s->peers[i].node, &now);
        if (now.change.other_cluster[0] == '\0')
            sim_fail(s, "%s does not report the other cluster", s->peers[i].name);
    }
    return end(s);
}
