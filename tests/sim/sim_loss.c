/* tests/sim/sim_loss.c: when may history be lost? In the loss profile whenever a
 * majority loses its memory. In the default profile never, unless loss_timeout is
 * finite: then the memory of a voter that is missing for so long may be declared
 * lost. That needs somebody who heard too few voters with memory to go on, for
 * about as long; until there was one, all that holds without a timeout holds. */
#include "sim.h"

#include "cluster/wire.h"

enum { SLACK_MS = 200 /* what a peer adds up from its own looks at the clock */ };

bool sim_loss_possible(const struct sim *s)
{
    return s->o.loss_profile || s->o.loss_timeout_ms != 0 || sim_change_names(s);
}

bool sim_loss_barred(const struct sim *s)
{
    return !s->o.loss_profile && !s->loss_excused;
}

/* Crashes are chosen to leave a quorum, but nobody knows whom the next SEAL will name. */
void sim_loss_check_seats(struct sim *s)
{
    if (!sim_change_names(s) || !sim_loss_barred(s) || sim_config_survives(s, SIM_PEERS_MAX))
        return;
    s->loss_excused = true;
    SIM_COVER(s, EXCUSED);
    SIM_TRACE(s, "a configuration has lost its quorum: a loss is excused from here on");
}

/* Drop packets that were sent to an earlier run. */
bool sim_loss_hears(const struct sim *s, const struct sim_peer *p, const struct sim_packet *k)
{
    struct wire_header h;
    struct mp_reader r = mp_reader(sim_packet_body(k));
    if (s->o.loss_timeout_ms == 0 || k->plane != NODE_REPLICATION) return true;
    return wire_read_header(&r, &h) != DUN_OK || h.to_boot == p->boot;
}

/* How many voters with memory @p has heard on both planes within @us, itself included. */
static uint32_t remembered(const struct sim *s, const struct sim_peer *p, uint32_t down,
                           uint64_t us)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < s->o.voters; i++) {
        const uint64_t *heard_us = s->links[i][p->index].heard_us;
        bool heard = i == p->index || (heard_us[NODE_GOSSIP] + us > s->now_us &&
                                       heard_us[NODE_REPLICATION] + us > s->now_us);
        n += heard && (down >> i & 1) == 0;
    }
    return n;
}

void sim_loss_sample(struct sim *s)
{
    if (s->o.loss_profile || s->o.loss_timeout_ms == 0 || s->loss_excused) return;
    /* Its clock may be fast, by drift or for a while (SIM_FAULT_RATE). */
    uint64_t ms = s->o.loss_timeout_ms;
    if (s->o.drift_ppm != 0 || s->o.fault_weight[SIM_FAULT_RATE] != 0) ms /= 2;
    uint64_t us = ms > 2 * SLACK_MS ? (ms - SLACK_MS) * 1000 : 0;
    uint32_t down = 0;
    for (uint32_t i = 0; i < s->o.voters; i++)
        if (sim_peer_down(s, i)) down |= 1u << i;
    for (uint32_t i = 0; i < s->o.voters; i++) {
        const struct sim_peer *p = &s->peers[i];
        if (!p->up || p->paused || p->looks_since_us + us > s->now_us) continue;
        if (remembered(s, p, down, us) > s->o.voters / 2) continue;
        s->loss_excused = true;
        SIM_COVER(s, EXCUSED);
        SIM_TRACE(s, "%s misses a majority with memory: a loss is excused from here on", p->name);
        return;
    }
}
