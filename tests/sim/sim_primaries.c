/* tests/sim/sim_primaries.c: an operator switches cluster.primaries, one peer after another, amid the faults.
 * The switch may be half done when they end.
 * (1) Whatever the settings are then, the groups come to rest.
 * (2) If all voters want it, they do so at one voter. */
#include "sim.h"

enum {
    RELOAD_PPM = 400000, /* of a peer's seconds, those in which it gets the operator's setting */
    REST_MS = 70000,     /* the longest that a primary keeps a group that it should hand over */
    POLL_MS = 1000,
    PATIENCE_MS = 3 * REST_MS
};

bool sim_wants_together(const struct sim *s, const struct sim_peer *p)
{
    return s->o.together != p->has_switched;
}

bool sim_primaries_switch(struct sim *s, struct sim_peer *p)
{
    if (s->o.switch_ppm == 0 || !s->faults_on || s->now_us < p->reload_us) return false;
    p->reload_us = s->now_us + 1000000;
    s->has_switched ^= dun_prng_chance(&s->prng, s->o.switch_ppm / s->peer_count);
    if (p->has_switched == s->has_switched || !dun_prng_chance(&s->prng, RELOAD_PPM)) return false;
    p->has_switched = s->has_switched;
    return true;
}

struct census {
    uint64_t view_changes;
    uint32_t leaders;
    bool all_want_together;
};

static struct census take_census(const struct sim *s)
{
    struct census c = {.all_want_together = true};
    for (const struct sim_peer *p = s->peers; p < s->peers + s->o.voters; p++) {
        struct node_status status;
        if (!p->up || p->paused) continue;
        node_status(p->node, &status);
        c.view_changes += status.view_changes;
        c.leaders += status.groups_primary != 0;
        c.all_want_together &= !status.voter || status.wants_together;
    }
    return c;
}

void sim_primaries_final(struct sim *s)
{
    if (!s->o.together && s->o.switch_ppm == 0) return;
    struct census last = take_census(s);
    for (uint32_t ms = 0, rest_ms = 0; ms < PATIENCE_MS && !s->failed; ms += POLL_MS) {
        sim_run_ms(s, POLL_MS);
        struct census now = take_census(s);
        rest_ms = now.view_changes == last.view_changes ? rest_ms + POLL_MS : 0;
        last = now;
        /* Where they are together, nothing else can move them. */
        if (now.all_want_together ? now.leaders == 1 : rest_ms >= REST_MS) return;
    }
    if (!s->failed)
        sim_fail(s, "the primaries do not %s",
                 last.all_want_together ? "gather at one voter" : "come to rest");
}
