/* tests/sim/sim_ready.c: what "ready" promises, judged by what the simulator
 * knows and no peer does.
 *
 * (1) A ready peer does not call a group current while another one has had operations for
 *     over two seconds that are missing in its log.
 * (2) Nor is it ready while too few of the voters that it names have been connected with it, in
 *     both directions, for so long. An edge needs one, and has three seconds if its link is slow.
 * (3) As long as voters reach a majority, in both directions, one of them is ready and
 *     publishing through it goes on. That is not asked once voters have started again
 *     without memory: with a short loss_timeout those that are cut off may have been
 *     declared gone, and the rest of the memory may be out of reach.
 * (4) In such a network, no voter stays ready for over two seconds while a publish through it,
 *     with none before it in line, gets no answer.
 *
 * Two seconds are by the peer's own clock. Nothing is judged of a peer that was
 * paused, restarted or too busy in that time; and nothing of its links while late
 * packets may arrive, which look as if they were whole. */
#include "sim.h"

enum {
    SAMPLE_US = 100000, /* sim_run.c looks this often */
    PATIENCE_MS = 2000,
    SLOW_EDGE_MS = 3000,
    SLOW_TRIP_MS = 100,
    SLACK_MS = 500,    /* delays, and the next look at the clock */
    SETTLE_MS = 12000, /* the groups move to who reaches a majority */
    PUBLISH_MS = 10000,
    BACKLOG_MS = 1000, /* more for each publish that waits: a pipeline may hold one only */
    RECOVER_MS = 30000
};
_Static_assert(SIM_HEADS *SAMPLE_US / 1000 > 2 * (PATIENCE_MS + SLACK_MS),
               "the ring holds what is judged, by a clock of half the speed too");

static uint64_t patience_us(const struct sim_peer *p)
{
    uint64_t us = ((p->cached && p->far ? SLOW_EDGE_MS : PATIENCE_MS) + SLACK_MS) * 1000;
    return sim_clock_ago_us(p->sim, p, us);
}

/* Did this peer have the time to notice? */
static bool calm(const struct sim *s, const struct sim_peer *p)
{
    return p->up && !p->paused && !p->draining && p->calm_since_us + patience_us(p) <= s->now_us;
}

/* ---- logs ---- */

static void head_note(struct sim *s, uint32_t group)
{
    struct sim_group *g = &s->groups[group];
    struct sim_head h = {0};
    if (g->history_count > 0) {
        h.history = g->history_count - 1;
        h.op = g->histories[h.history].op_max;
    }
    g->heads[s->now_us / SAMPLE_US % SIM_HEADS] = h;
}

/* Does @p lack what the group had when its patience began? */
static bool behind(const struct sim *s, const struct sim_peer *p, uint32_t group)
{
    uint64_t now = s->now_us / SAMPLE_US, ago = patience_us(p) / SAMPLE_US;
    if (ago >= SIM_HEADS || now < ago) return false;
    const struct sim_head *h = &s->groups[group].heads[(now - ago) % SIM_HEADS];
    if (h->history >= s->groups[group].history_count) return false; /* nothing was committed */
    /* Of two eras nobody here knows which is the newer one: numbers may fall when all forgot. */
    uint64_t era = sim_loss_possible(s) ? p->had[group].log_era : 0;
    return s->groups[group].histories[h->history].era == era && p->had[group].commit < h->op;
}

/* ---- links ---- */

static bool joined(const struct sim *s, uint32_t i, uint32_t j)
{
    const struct sim_link *a = &s->links[i][j], *b = &s->links[j][i];
    const int plane = NODE_REPLICATION;
    return s->peers[i].up && s->peers[j].up && !s->peers[i].paused && !s->peers[j].paused &&
           a->cuts[plane] == 0 && b->cuts[plane] == 0 && !a->hold[plane] && !b->hold[plane];
}

void sim_ready_links(struct sim *s, uint32_t index)
{
    uint32_t others = sim_is_voter(s, index) ? s->peer_count : s->o.voters;
    for (uint32_t i = 0; i < others; i++)
        if (i != index && joined(s, i, index))
            s->links[i][index].whole_us[NODE_REPLICATION] =
                s->links[index][i].whole_us[NODE_REPLICATION] = s->now_us;
}

static bool connected_lately(const struct sim *s, const struct sim_peer *p,
                             const struct sim_peer *q)
{
    const struct sim_link *out = &s->links[p->index][q->index], *in = &s->links[q->index][p->index];
    /* Packets that were queued on a narrow link still arrive after a cut. */
    const uint64_t times_us[] = {out->whole_us[NODE_REPLICATION], in->whole_us[NODE_REPLICATION],
                                 in->last_at_us[NODE_REPLICATION] *
                                     (in->cuts[NODE_REPLICATION] != 0)};
    for (size_t i = 0; i < DUN_COUNT(times_us); i++)
        if (times_us[i] + patience_us(p) + q->slow_us + p->slow_us > s->now_us) return true;
    return p == q;
}

/* How many of @voters was @p connected with lately, itself included? */
static uint32_t connected(const struct sim *s, const struct sim_peer *p,
                          const struct voter_names *voters)
{
    uint32_t n = 0;
    for (uint32_t k = 0; k < voters->count; k++) {
        bool any = false;
        for (uint32_t i = 0; i < s->o.voters; i++) {
            const struct sim_peer *q = &s->peers[i];
            /* A machine that has lost its name to a namesake may have been that voter a moment ago. */
            bool named =
                strcmp(q->name, voters->at[k]) == 0 || q->renamed_us + patience_us(p) > s->now_us;
            any |= named && connected_lately(s, p, q);
        }
        n += any;
    }
    return n;
}

static void judge_edge(struct sim *s, const struct sim_peer *p)
{
    for (uint32_t i = 0; i < s->o.voters; i++)
        if (i != p->index && connected_lately(s, p, &s->peers[i])) return;
    if (!p->had[0].member) /* else it may be its own voter */
        sim_fail(s, "%s says it is ready, but is connected with no voter for too long", p->name);
}

static void judge(struct sim *s, struct sim_peer *p)
{
    struct node_status now;
    node_status(p->node, &now);
    p->far = now.edge.trip_ms > SLOW_TRIP_MS;
    if (!calm(s, p) || !now.ready) return;
    bool links_known = s->late_until_us + patience_us(p) < s->now_us;
    if (p->cached) {
        if (links_known) judge_edge(s, p);
        return;
    }
    uint32_t n = connected(s, p, &now.change.names);
    if (n <= now.change.names.count / 2 && links_known)
        sim_fail(s, "%s says it is ready, but is connected with %u of %u voters only for too long",
                 p->name, n, now.change.names.count);
    for (uint32_t g = 0; g < s->o.groups && !s->failed; g++)
        if (!now.lagging[g] && behind(s, p, g))
            sim_fail(s,
                     "%s says group %u is current, but it is at op %" PRIu64
                     " and lacks what others had %" PRIu64 " ms ago",
                     p->name, g, p->had[g].commit, patience_us(p) / 1000);
}

void sim_ready_sample(struct sim *s)
{
    for (uint32_t i = 0; i < s->o.voters; i++)
        sim_ready_links(s, i);
    for (uint32_t g = 0; g < s->o.groups; g++)
        head_note(s, g);
    for (uint32_t i = 0; i < s->peer_count && !s->failed; i++) {
        struct sim_peer *p = &s->peers[i];
        if (!p->up) continue;
        if (p->paused || p->work_us != 0 || p->held_count != 0) p->calm_since_us = s->now_us;
        judge(s, p);
    }
}

/* ---- publishing while few links are left ---- */

static bool wait_up(struct sim *s, uint64_t ms)
{
    for (uint64_t t = 0; t < ms && !s->failed && sim_down_count(s) != 0; t += SAMPLE_US / 1000)
        sim_run_ms(s, SAMPLE_US / 1000);
    return !s->failed && sim_down_count(s) == 0;
}

/* Cuts any directed links but those between @hub and its majority. */
static void cut_around(struct sim *s, uint32_t hub)
{
    uint32_t n = s->o.voters, majority = 0;
    uint32_t cut_ppm = dun_prng_chance(&s->prng, 500000) ? SIM_PPM : 600000;
    for (uint32_t i = 1; i <= n / 2; i++)
        majority |= 1u << (hub + i) % n;
    for (uint32_t i = 0; i < n; i++)
        for (uint32_t j = 0; j < n; j++) {
            bool kept =
                (i == hub && (majority >> j & 1) != 0) || (j == hub && (majority >> i & 1) != 0);
            if (i != j && !kept && dun_prng_chance(&s->prng, cut_ppm))
                sim_net_cut(s, i, j, -1, true);
        }
}

static bool reaches_majority(const struct sim *s, uint32_t i)
{
    uint32_t n = 1;
    for (uint32_t k = 0; k < s->o.voters; k++)
        n += k != i && joined(s, i, k);
    return n > s->o.voters / 2;
}

static bool ready(const struct sim *s, uint32_t i)
{
    struct node_status now = {0};
    if (s->peers[i].up) node_status(s->peers[i].node, &now);
    return now.ready;
}

/* Publishes through every voter that reaches a majority. One that is ready must succeed. */
static bool publishing_goes_on(struct sim *s, uint32_t channel)
{
    uint32_t through[DUN_VOTERS_MAX], publishes[DUN_VOTERS_MAX], n = 0;
    for (uint32_t i = 0; i < s->o.voters; i++) {
        if (!reaches_majority(s, i)) continue;
        through[n] = i;
        publishes[n++] = sim_client_publish(s, 0, channel, true, (int)i);
    }
    uint64_t ms = PUBLISH_MS + s->pending * (uint64_t)BACKLOG_MS;
    bool done = false;
    for (uint64_t t = 0; t < ms && !s->failed && !done; t += SAMPLE_US / 1000) {
        for (uint32_t k = 0; k < n; k++)
            done |= s->publishes[publishes[k]].state != SIM_PUB_PENDING && ready(s, through[k]);
        if (!done) sim_run_ms(s, SAMPLE_US / 1000);
    }
    for (uint32_t k = 0; k < n; k++)
        s->publishes[publishes[k]].only_peer = -1; /* it may never come back */
    return done || s->failed;
}

static bool waits(const struct sim *s, uint32_t publish)
{
    return s->publishes[publish].state == SIM_PUB_PENDING;
}

/* (4) Publishes through voter @i, for as long as it says that it is ready. */
static void ready_means_able(struct sim *s, uint32_t i, uint32_t channel)
{
    if (!ready(s, i) || s->pending != 0) return;
    uint32_t publish = sim_client_publish(s, 0, channel, true, (int)i);
    uint64_t until_us = s->now_us + patience_us(&s->peers[i]);
    while (!s->failed && waits(s, publish) && ready(s, i) && s->now_us < until_us)
        sim_run_ms(s, SAMPLE_US / 1000);
    s->publishes[publish].only_peer = -1;
    if (s->failed) return;
    SIM_COVER(s, READY_PROBES);
    if (waits(s, publish) && ready(s, i))
        sim_fail(s, "%s says it is ready, but has not published to %s for %" PRIu64 " ms",
                 s->peers[i].name, s->channels[channel].name, patience_us(&s->peers[i]) / 1000);
}

static uint64_t boots_sum(const struct sim *s)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < s->o.voters; i++)
        sum += s->peers[i].boot;
    return sum;
}

void sim_ready_partial(struct sim *s)
{
    uint32_t hub = (uint32_t)dun_prng_range(&s->prng, 0, s->o.voters - 1);
    sim_fault_quiet(s);
    if (s->failed || !wait_up(s, RECOVER_MS)) return; /* not converging is found later */
    SIM_TRACE(s, "PARTIAL: only %s reaches a majority for certain", s->peers[hub].name);
    SIM_COVER(s, PARTIAL);
    uint64_t boots = boots_sum(s);
    cut_around(s, hub);
    sim_run_ms(s, SETTLE_MS);
    s->load_on = false;
    for (uint32_t c = 0; c < s->o.channels && c < 3 && !s->failed; c++)
        if (!publishing_goes_on(s, c) && boots_sum(s) == boots)
            sim_fail(s, "%s is connected with a majority, but no voter publishes to %s",
                     s->peers[hub].name, s->channels[c].name);
    for (uint32_t ms = 0; ms < PUBLISH_MS && s->pending != 0 && !s->failed; ms += BACKLOG_MS)
        sim_run_ms(s, BACKLOG_MS);
    for (uint32_t i = 0; i < s->o.voters && !s->failed; i++)
        ready_means_able(s, i, i % s->o.channels);
}
