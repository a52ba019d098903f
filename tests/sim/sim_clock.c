/* tests/sim/sim_clock.c: the time each peer has. No peer's clock is true: its
 * monotonic one has an origin and a rate of its own, its wall clock is moreover
 * set ahead or back while it runs. Both stay as they are over a crash. */
#include "sim.h"

enum { WALL_BASE_MS = 1000000000, DEADLINE_MS_MAX = 3600000, RATE_PPM_MIN = SIM_PPM / 4 };

static int64_t wall_error_ms(const struct sim *s, const struct sim_peer *p)
{
    return (int64_t)(sim_wall_ms(s, p) - (WALL_BASE_MS + s->now_us / 1000));
}

/* Call it before and after each change of the clock. In between, the error moves in one direction. */
static void note_error(const struct sim *s, struct sim_peer *p)
{
    int64_t ms = wall_error_ms(s, p);
    if (ms < p->clock.error_min_ms) p->clock.error_min_ms = ms;
    if (ms > p->clock.error_max_ms) p->clock.error_max_ms = ms;
}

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
    p->clock.error_min_ms = p->clock.error_max_ms = wall_error_ms(s, p);
    if (s->o.right_walls != 0 && p->index == 0) SIM_COVER(s, WILD_MINORITIES);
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
    note_error(s, p);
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

void sim_clock_step_wall(struct sim *s, struct sim_peer *p, int64_t by_ms)
{
    note_error(s, p);
    p->clock.wall_skew_ms += by_ms;
    note_error(s, p);
}

void sim_clock_set_wall(struct sim *s, struct sim_peer *p)
{
    int64_t max = (int64_t)s->o.wall_jump_ms_max;
    /* An absolute error: many jumps do not add up to more than the swarm means. */
    int64_t skew_ms = (int64_t)dun_prng_range(&s->prng, 0, 2 * (uint64_t)max) - max;
    sim_clock_step_wall(s, p, skew_ms - p->clock.wall_skew_ms);
    SIM_COVER(s, WALL_JUMPS);
    SIM_TRACE(s, "%s WALL skew=%" PRId64 " ms", p->name, p->clock.wall_skew_ms);
}

uint64_t sim_mono_ms(const struct sim *s, const struct sim_peer *p)
{
    return p->clock.mono_base_ms + local_us(s, p) / 1000;
}

uint64_t sim_wall_ms(const struct sim *s, const struct sim_peer *p)
{
    if (p->index < 32 && (s->o.right_walls >> p->index & 1) != 0)
        return WALL_BASE_MS + s->now_us / 1000;
    return (uint64_t)((int64_t)(WALL_BASE_MS + local_us(s, p) / 1000) + p->clock.wall_skew_ms);
}

bool sim_clock_may_have_passed(const struct sim *s, uint64_t since_us, uint64_t ms)
{
    enum { RATES = 4 }; /* between the slowest clock and the fastest */
    return (s->now_us - since_us) * RATES >= ms * 1000;
}

void sim_clock_note_start(struct sim *s, struct sim_peer *p)
{
    s->file_starts_us[s->file_starts++ % SIM_FILE_STARTS] = s->now_us;
    if (s->o.right_walls != 0 && dun_prng_chance(&s->prng, SIM_PPM / 2)) sim_clock_set_wall(s, p);
}

/* The largest error, times @sign, that a quorum of some configuration has had. */
static int64_t quorum_error_ms(const struct sim *s, int64_t sign)
{
    int64_t largest_ms = INT64_MIN / 4;
    for (const struct sim_group *g = s->groups; g < s->groups + s->o.groups; g++) {
        for (const struct sim_config *c = g->configs; c < g->configs + g->config_count; c++) {
            int64_t errors_ms[SIM_VOTERS_MAX];
            uint32_t count = 0;
            for (const struct sim_peer *p = s->peers; p < s->peers + s->o.voters; p++)
                if (roster_has(&c->roster, p->name))
                    errors_ms[count++] = sign > 0 ? p->clock.error_max_ms : -p->clock.error_min_ms;
            for (uint32_t i = 0; i < count; i++) {
                uint32_t agree = 0;
                for (uint32_t k = 0; k < count; k++)
                    agree += errors_ms[k] >= errors_ms[i];
                if (agree >= c->roster.quorum && errors_ms[i] > largest_ms)
                    largest_ms = errors_ms[i];
            }
        }
    }
    return largest_ms;
}

/* Each start may add the most by which a quorum was slow before it, and a quorum is fast after it. That
 * is nothing while most wall clocks are right. */
bool sim_clock_may_have_aged(struct sim *s, uint64_t since_us, uint64_t ms)
{
    if (sim_clock_may_have_passed(s, since_us, ms)) return true;
    for (uint32_t i = 0; i < s->o.voters; i++)
        note_error(s, &s->peers[i]);
    int64_t each_ms = quorum_error_ms(s, 1) + quorum_error_ms(s, -1);
    uint64_t false_ms = 0;
    for (uint32_t i = 0; i < SIM_FILE_STARTS && each_ms > 0; i++)
        if (s->file_starts_us[i] > since_us) false_ms += (uint64_t)each_ms;
    if (false_ms < ms && !sim_clock_may_have_passed(s, since_us, ms - false_ms)) return false;
    SIM_COVER(s, FALSE_DOWNTIMES);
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
