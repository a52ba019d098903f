/* tests/sim/sim_swap.c: who can be heard changes while a voter has no memory. One
 * voter is mute for about loss_timeout; another one restarts meanwhile, and may
 * come to believe that the mute one is lost. Then the first is heard again and
 * a second one is not; what that says to the restarted one is late, and arrives
 * when both have moved on. Promises that were given up come back this way. */
#include "sim.h"

enum stage {
    FIRST_MUTE,
    RESTART,     /* of the third */
    SECOND_MUTE, /* to all; the first is heard by all others */
    SECOND_HEARD,
    ALL_HEARD,
    CUT_OFF, /* the restarted one, from all */
    LATE,    /* what the second one said arrives, and they are joined again */
    END
};

static bool wants_cut(const struct sim_swap *w, enum stage at, uint32_t i, uint32_t j)
{
    switch (at) {
    case FIRST_MUTE:
    case RESTART: return i == w->first;
    case SECOND_MUTE: return i == w->first ? j == w->second : i == w->second && j != w->restarted;
    case SECOND_HEARD: return i == w->first && j == w->second;
    case CUT_OFF: return i == w->restarted || (j == w->restarted && i != w->second);
    case LATE:
        return (i == w->restarted && j != w->second) || (j == w->restarted && i != w->second);
    case ALL_HEARD:
    case END: return false;
    }
    DUN_UNREACHABLE();
}

static void stage(struct sim *s, enum stage at)
{
    struct sim_swap *w = &s->swap;
    int plane = w->both ? -1 : NODE_REPLICATION;
    for (uint32_t i = 0; i < s->o.voters; i++)
        for (uint32_t j = 0; j < s->o.voters; j++) {
            bool cut = i != j && wants_cut(w, at, i, j);
            if (cut != w->cut[i][j]) sim_net_cut(s, i, j, plane, cut);
            w->cut[i][j] = cut;
        }
    sim_ready_links(s, w->second);
    s->links[w->second][w->restarted].hold[NODE_REPLICATION] = at >= SECOND_MUTE && at < LATE;
    if (at == LATE) sim_net_release(s, w->second, w->restarted);
}

static uint64_t span_ms(struct sim *s, enum stage at)
{
    static const struct {
        uint32_t min_ms, max_ms;
    } spans[] = {[FIRST_MUTE] = {300, 1600}, [RESTART] = {0, 400},     [SECOND_MUTE] = {20, 900},
                 [SECOND_HEARD] = {1, 900},  [ALL_HEARD] = {20, 1500}, [CUT_OFF] = {900, 2500},
                 [LATE] = {5, 600}};
    uint64_t ms = dun_prng_range(&s->prng, spans[at].min_ms, spans[at].max_ms);
    uint64_t timeout_ms = s->o.loss_timeout_ms;
    if (at != RESTART) return ms;
    return timeout_ms != 0 && dun_prng_chance(&s->prng, 600000)
               ? timeout_ms + ms
               : dun_prng_range(&s->prng, 100, 3000);
}

static void next(struct sim *s, enum stage now, uint64_t more_ms)
{
    uint64_t in_ms = span_ms(s, now) + more_ms;
    sim_push(s, s->now_us + in_ms * 1000, SIM_EV_SWAP, 0, now + 1);
}

void sim_swap_begin(struct sim *s, uint32_t index)
{
    struct sim_swap *w = &s->swap;
    uint32_t n = s->o.voters;
    if (w->on || !s->formed || sim_down_count(s) != 0) return;
    *w = (struct sim_swap){.on = true, .first = index};
    w->second = (index + 1 + (uint32_t)dun_prng_range(&s->prng, 0, n - 2)) % n;
    do
        w->restarted = (uint32_t)dun_prng_range(&s->prng, 0, n - 1);
    while (w->restarted == w->first || w->restarted == w->second);
    w->both = dun_prng_chance(&s->prng, 300000);
    SIM_COVER(s, SWAPS);
    SIM_TRACE(s, "SWAP %s is mute, %s restarts, then %s is mute", s->peers[w->first].name,
              s->peers[w->restarted].name, s->peers[w->second].name);
    stage(s, FIRST_MUTE);
    next(s, FIRST_MUTE, 0);
}

void sim_swap_step(struct sim *s, const struct sim_event *ev)
{
    struct sim_swap *w = &s->swap;
    enum stage at = (enum stage)ev->b;
    uint64_t down_ms = 0;
    if (!s->faults_on || !w->on) return; /* healed */
    if (at == RESTART && sim_fault_may_go_down(s, w->restarted)) {
        down_ms = dun_prng_range(&s->prng, 10, 400);
        sim_peer_crash(s, w->restarted, dun_prng_chance(&s->prng, 500000));
        sim_push(s, s->now_us + down_ms * 1000, SIM_EV_START, w->restarted, 0);
    } else if (at == RESTART) {
        at = END; /* too many are down */
    }
    SIM_TRACE(s, "SWAP stage %d", (int)at);
    stage(s, at);
    if (at == END)
        w->on = false;
    else
        next(s, at, down_ms);
}
