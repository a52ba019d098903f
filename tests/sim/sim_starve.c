/* tests/sim/sim_starve.c: slow is not dead. A sound cluster under steady load runs short of
 * processor time, or of bandwidth.
 *
 * starve  Every peer gets 5 % of a processor, in one piece each period, as under a quota or in a
 *         virtual machine that is held up. Each event costs work, and so does each client that
 *         reconnects. One peer may be cut off too.
 * narrow  One channel is busier than the links to one peer can carry. That peer stays ready.
 *
 * (1) No peer closes its clients, except one that is cut off. That one does.
 * (2) With short periods, goodput falls no faster than the processor's share.
 * (3) Peers that are equally slow do not depose each other.
 * (4) Three seconds after the end, all are ready and current, and take the whole load. */
#include "sim.h"

enum {
    SHARE = 20, /* one part in so many */
    EVENT_US = 100,
    RECONNECT_US = 200,
    RECONNECTS_AT_ONCE = 5, /* between two events */
    CLIENTS = 500,          /* of each peer */
    WINDOW = 128,           /* publishes in flight through one peer */
    STARVE_PUBLISH_US = 2500,
    NARROW_PUBLISH_US = 20000,
    NARROW_BYTES_PER_MS = 1000,
    NARROW_MS = 6000,
    SHORT_PERIOD_US = 100000,
    FORM_MS = 8000, /* until the primaries are spread, too */
    MEASURE_MS = 1000,
    WELL_MS = 3000,
};

void sim_starve_draw(struct sim_options *o)
{
    struct dun_prng p;
    dun_prng_seed(&p, o->seed ^ 0x57a27e57a27e57a2u);
    if (!dun_prng_chance(&p, 60000)) return;
    bool narrow = o->seed % 3 == 0;
    *o = (struct sim_options){.seed = o->seed,
                              .voters = o->voters,
                              .groups = (uint32_t)dun_prng_range(&p, 3, 6),
                              .channels = narrow ? 1 : 8,
                              .data_bytes_max = narrow ? 60000 : 100,
                              .history_size = 100, /* a snapshot is no quick way to catch up */
                              .submit_timeout_ms = 5000,
                              .history_ttl_ms = 300000,
                              .max_memory = 64u << 20,
                              .delay_us_min = 100,
                              .delay_us_max = (uint32_t)dun_prng_range(&p, 200, 2000),
                              .start_spread_ms = 100,
                              .heal_all = true,
                              .subscribers = 2,
                              .shortage = narrow ? SIM_NARROW : SIM_STARVE};
}

uint64_t sim_starve_work_us(struct sim *s, struct sim_peer *p)
{
    struct sim_starve *t = &s->starve;
    uint32_t *due = &t->reconnects[p->index];
    uint32_t now = *due < RECONNECTS_AT_ONCE ? *due : RECONNECTS_AT_ONCE;
    uint64_t cost_us = EVENT_US + (uint64_t)now * RECONNECT_US;
    *due -= now;
    t->busy_us[p->index] += cost_us;
    if (t->period_us == 0) return cost_us;
    uint64_t slice_us = t->period_us / SHARE;
    uint64_t at_us = (s->now_us + t->phase_us[p->index]) % t->period_us;
    /* Processor time from the start of this period until the work is done. */
    uint64_t done_us = (at_us < slice_us ? at_us : slice_us) + cost_us;
    return done_us / slice_us * t->period_us + done_us % slice_us - at_us;
}

static struct node_status status_of(const struct sim *s, uint32_t index)
{
    struct node_status status;
    node_status(s->peers[index].node, &status);
    return status;
}

static void watch_clients(struct sim *s)
{
    struct sim_starve *t = &s->starve;
    for (uint32_t i = 0; i < s->o.voters && !s->failed; i++) {
        struct node_status now = status_of(s, i);
        if (s->o.shortage == SIM_NARROW && !now.ready)
            sim_fail(s, "%s is not ready because of one channel: %s", s->peers[i].name, now.reason);
        if (now.service >= NODE_KEEPS || (i == t->cut && t->shed)) continue;
        if (i != t->cut)
            sim_fail(s, "%s closes its clients, which have no better place: %s", s->peers[i].name,
                     now.reason);
        t->shed = true;
        for (uint32_t k = 0; k < s->o.voters; k++)
            if (k != i) t->reconnects[k] += CLIENTS / (s->o.voters - 1);
    }
}

/* Publishes through each peer in turn. Returns how many were committed meanwhile. */
static uint64_t load(struct sim *s, uint64_t ms)
{
    const uint32_t voters = s->o.voters;
    DUN_ASSERT(voters > 0);
    uint64_t commits = s->commits, end_us = s->now_us + ms * 1000;
    uint64_t every_us = s->o.shortage == SIM_NARROW ? NARROW_PUBLISH_US : STARVE_PUBLISH_US;
    for (uint32_t turn = 0; s->now_us < end_us && !s->failed; turn++) {
        uint32_t peer = turn % voters;
        uint32_t channel = (uint32_t)dun_prng_range(&s->prng, 0, s->o.channels - 1);
        if (peer != s->starve.cut && s->clients[peer].open < WINDOW)
            sim_client_publish(s, peer, channel, true, (int)peer);
        uint64_t until_us = s->now_us + every_us;
        while (sim_step(s, until_us)) {
        }
        if (s->failed) break;
        s->now_us = until_us;
        watch_clients(s);
    }
    return s->commits - commits;
}

static uint64_t view_changes(const struct sim *s)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < s->o.voters; i++)
        sum += status_of(s, i).view_changes;
    return sum;
}

static void starve(struct sim *s, uint64_t usual)
{
    static const uint64_t periods_us[] = {SHORT_PERIOD_US, SHORT_PERIOD_US, 700000, 2000000};
    struct sim_starve *t = &s->starve;
    uint64_t need_us = 1, changes = view_changes(s), ms = dun_prng_range(&s->prng, 6000, 12000);
    bool together = dun_prng_chance(&s->prng, 500000);
    t->period_us = periods_us[dun_prng_range(&s->prng, 0, DUN_COUNT(periods_us) - 1)];
    for (uint32_t i = 0; i < s->o.voters; i++) {
        t->phase_us[i] = together ? 0 : dun_prng_range(&s->prng, 0, t->period_us);
        if (t->busy_us[i] > need_us) need_us = t->busy_us[i];
    }
    if (dun_prng_chance(&s->prng, 250000)) {
        t->cut = (uint32_t)dun_prng_range(&s->prng, 0, s->o.voters - 1);
        sim_net_split(s, 1u << t->cut, true);
    }
    SIM_TRACE(s, "STARVE period_us=%" PRIu64 " together=%d cut=%u", t->period_us, together, t->cut);
    uint64_t done = load(s, ms);
    bool whole = t->cut == s->o.voters && !s->failed;
    /* What the busiest peer's share is enough for, at its usual cost of a publish. */
    uint64_t fair = usual * (ms * 1000 / SHARE) / need_us;
    if (whole && t->period_us == SHORT_PERIOD_US && done < fair * 9 / 10)
        sim_fail(s, "%" PRIu64 " publishes are committed with the processor time for %" PRIu64,
                 done, fair);
    if (whole && view_changes(s) != changes)
        sim_fail(s, "peers that are equally slow change views %" PRIu64 " times",
                 view_changes(s) - changes);
    t->period_us = 0;
}

static void narrow(struct sim *s)
{
    struct node_group g;
    node_group(s->peers[0].node, s->channels[0].group, &g);
    struct sim_peer *p = &s->peers[g.primary ? 1 : 0];
    SIM_TRACE(s, "NARROW to %s", p->name);
    p->in_bytes_per_ms = NARROW_BYTES_PER_MS;
    load(s, NARROW_MS);
    p->in_bytes_per_ms = 0;
}

static void check_well(struct sim *s, uint64_t usual)
{
    struct sim_starve *t = &s->starve;
    uint32_t loaded = s->o.voters - (t->cut != s->o.voters);
    load(s, WELL_MS);
    for (uint32_t i = 0; i < s->o.voters && !s->failed; i++) {
        struct node_status now = status_of(s, i);
        if (i != t->cut && (!now.ready || now.groups_behind != 0))
            sim_fail(s, "%s is not well again: %u groups lag; %s", s->peers[i].name,
                     now.groups_behind, now.reason);
    }
    uint64_t done = load(s, MEASURE_MS);
    if (done * s->o.voters < usual * loaded * 9 / 10)
        sim_fail(s, "after the shortage %" PRIu64 " publishes are committed, before it %" PRIu64,
                 done, usual);
    if (t->cut == s->o.voters) return;
    if (!t->shed) load(s, SIM_GRACE_MS);
    if (!t->shed) sim_fail(s, "%s is cut off, and keeps its clients", s->peers[t->cut].name);
}

void sim_starve_run(struct sim *s)
{
    s->starve.cut = s->o.voters;
    sim_run_ms(s, FORM_MS);
    SIM_COVER(s, SHORTAGES);
    for (uint32_t i = 0; i < s->o.voters && s->o.shortage == SIM_STARVE; i++)
        s->peers[i].work_us = EVENT_US;
    uint64_t usual = load(s, MEASURE_MS);
    if (s->failed) return;
    if (s->o.shortage == SIM_STARVE)
        starve(s, usual);
    else
        narrow(s);
    if (!s->failed) check_well(s, usual);
}
