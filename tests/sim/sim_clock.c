/* tests/sim/sim_clock.c: the time each peer has. No peer's clock is true: its
 * monotonic one has an origin and a rate of its own, its wall clock is moreover
 * set ahead or back while it runs. Both stay as they are over a crash. */
#include "sim.h"

#include "cluster/vsr/vsr.h"

enum { WALL_BASE_MS = 1000000000, DEADLINE_MS_MAX = 3600000, RATE_PPM_MIN = SIM_PPM / 4 };

void sim_clock_init(struct sim *s, struct sim_peer *p)
{
    p->clock = (struct sim_clock){.rate_ppm = sim_clock_rate_usual(s, p)};
    if (sim_is_voter(s, p->index)) {
        p->clock.mono_base_ms = dun_prng_range(&s->prng, 1, 100000); /* clocks share no origin */
        p->clock.wall_skew_ms = (int64_t)dun_prng_range(&s->prng, 0, 3000);
        if (s->o.skew_ms_max != 0)
            p->clock.wall_skew_ms = (int64_t)dun_prng_range(&s->prng, 0, 2 * s->o.skew_ms_max) -
                                    (int64_t)s->o.skew_ms_max;
    } else {
        p->clock.mono_base_ms = 1;
    }
    p->clock.wall_skew_max_ms = p->clock.wall_skew_ms;
    if (s->o.drift_ppm != 0) SIM_COVER(s, DRIFTS);
}

/* From the seed and the peer alone, so it is the same after a time of being worse. */
uint32_t sim_clock_rate_usual(const struct sim *s, const struct sim_peer *p)
{
    struct dun_prng g;
    if (s->o.drift_ppm == 0) return SIM_PPM;
    dun_prng_seed(&g, s->o.seed ^ (p->index + 1) * 0x9e3779b97f4a7c15u);
    uint64_t off = dun_prng_range(&g, 0, 2ull * s->o.drift_ppm);
    return (uint32_t)(SIM_PPM + off - s->o.drift_ppm);
}

static uint64_t local_us(const struct sim *s, const struct sim_peer *p)
{
    const struct sim_clock *c = &p->clock;
    return c->local_us + (s->now_us - c->since_us) * c->rate_ppm / SIM_PPM;
}

void sim_clock_rate(struct sim *s, struct sim_peer *p, uint32_t rate_ppm)
{
    DUN_ASSERT(rate_ppm >= RATE_PPM_MIN);
    p->clock.local_us = local_us(s, p);
    p->clock.past_us = s->now_us - p->clock.since_us;
    p->clock.past_rate_ppm = p->clock.rate_ppm;
    p->clock.since_us = s->now_us;
    p->clock.rate_ppm = rate_ppm;
}

uint64_t sim_clock_ago_us(const struct sim *s, const struct sim_peer *p, uint64_t us)
{
    const struct sim_clock *c = &p->clock;
    const uint64_t spans_us[] = {s->now_us - c->since_us, c->past_us, UINT32_MAX};
    const uint64_t rates_ppm[] = {c->rate_ppm, c->past_rate_ppm, sim_clock_rate_usual(s, p)};
    uint64_t ago_us = 0;
    for (size_t i = 0; i < DUN_COUNT(spans_us); i++) {
        uint64_t rate_ppm = rates_ppm[i] < SIM_PPM ? rates_ppm[i] : SIM_PPM;
        uint64_t shown_us = spans_us[i] * rate_ppm / SIM_PPM;
        if (shown_us > us) return ago_us + us * SIM_PPM / rate_ppm;
        ago_us += spans_us[i];
        us -= shown_us;
    }
    DUN_UNREACHABLE();
}

void sim_clock_set_wall(struct sim *s, struct sim_peer *p)
{
    int64_t max = (int64_t)s->o.wall_jump_ms_max;
    /* An absolute error: many jumps do not add up to more than the swarm means. */
    p->clock.wall_skew_ms = (int64_t)dun_prng_range(&s->prng, 0, 2 * (uint64_t)max) - max;
    if (p->clock.wall_skew_ms > p->clock.wall_skew_max_ms)
        p->clock.wall_skew_max_ms = p->clock.wall_skew_ms;
    SIM_COVER(s, WALL_JUMPS);
    SIM_TRACE(s, "%s WALL skew=%" PRId64 " ms", p->name, p->clock.wall_skew_ms);
}

uint64_t sim_mono_ms(const struct sim *s, const struct sim_peer *p)
{
    return p->clock.mono_base_ms + local_us(s, p) / 1000;
}

uint64_t sim_wall_ms(const struct sim *s, const struct sim_peer *p)
{
    return (uint64_t)((int64_t)(WALL_BASE_MS + local_us(s, p) / 1000) + p->clock.wall_skew_ms);
}

bool sim_clock_may_have_passed(const struct sim *s, uint64_t since_us, uint64_t ms)
{
    enum { RATES = 4 }; /* between the slowest clock and the fastest */
    return (s->now_us - since_us) * RATES >= ms * 1000;
}

/* The longest false downtime that @count peers have all had. */
static uint64_t false_downtime_ms(const struct sim *s, uint32_t count)
{
    uint64_t longest = 0;
    for (const struct sim_peer *p = s->peers; p < s->peers + s->o.voters; p++) {
        uint32_t agree = 0;
        for (const struct sim_peer *q = s->peers; q < s->peers + s->o.voters; q++)
            agree += q->clock.false_downtime_ms >= p->clock.false_downtime_ms;
        if (agree >= count && p->clock.false_downtime_ms > longest)
            longest = p->clock.false_downtime_ms;
    }
    return longest;
}

void sim_clock_note_start(struct sim *s, struct sim_peer *p, uint64_t false_ms)
{
    const struct sim_config *config = sim_config_newest(s, 0);
    p->clock.false_downtime_ms += false_ms;
    if (config == NULL || config->roster.count != 1 || !roster_has(&config->roster, p->name))
        return;
    s->alone.downtime_ms += false_ms;
    s->alone.started_us = s->now_us;
}

static uint64_t less(uint64_t ms, uint64_t by_ms)
{
    return ms > by_ms ? ms - by_ms : 0;
}

/* Has a voter's wall clock been @ms ahead, which would confirm such a downtime if it has no files?
 * It is compared with the group's clock, which began at the founder's wall clock. */
static bool voter_without_files_was_ahead(const struct sim *s, uint64_t ms)
{
    const struct sim_config *config = sim_config_newest(s, 0);
    if (config == NULL) return false;
    int64_t founders_skew_ms = (int64_t)vsr_era_ms(s->groups[0].configs[0].era) - WALL_BASE_MS;
    for (const struct sim_peer *p = s->peers; p < s->peers + s->o.voters; p++)
        if (p->disk == NULL && roster_has(&config->roster, p->name) &&
            p->clock.wall_skew_max_ms - founders_skew_ms >= (int64_t)ms)
            return true;
    return false;
}

bool sim_clock_may_have_aged(struct sim *s, uint64_t since_us, uint64_t ms, const char *what)
{
    if (sim_clock_may_have_passed(s, since_us, ms)) return true;
    /* The downtime is what a majority's clocks agree on, even if they are all wrong (K5). */
    const struct sim_config *config = sim_config_newest(s, 0);
    uint64_t agreed_ms = config == NULL ? 0 : false_downtime_ms(s, config->roster.quorum);
    /* A single voter is its own majority, even if other voters have been added since its start. */
    if (since_us < s->alone.started_us && s->alone.downtime_ms > agreed_ms)
        agreed_ms = s->alone.downtime_ms;
    if (sim_clock_may_have_passed(s, since_us, less(ms, agreed_ms))) return true;
    if (!sim_clock_may_have_passed(s, since_us, less(ms, false_downtime_ms(s, 1)))) return false;
    sim_fail_named(s,
                   voter_without_files_was_ahead(s, ms) ? "empty_voter_confirms" : "clock_at_start",
                   "%s has expired by the wall clock of a starting peer", what);
    return true;
}

uint64_t sim_clock_at_us(const struct sim *s, const struct sim_peer *p, uint64_t mono_ms)
{
    uint64_t now_ms = sim_mono_ms(s, p);
    uint64_t in_ms = mono_ms > now_ms ? mono_ms - now_ms : 1;
    if (in_ms > DEADLINE_MS_MAX) in_ms = DEADLINE_MS_MAX;
    uint64_t local = local_us(s, p), rate = p->clock.rate_ppm;
    uint64_t left_us = (local / 1000 + in_ms) * 1000 - local;
    return s->now_us + (left_us * SIM_PPM + rate - 1) / rate;
}
