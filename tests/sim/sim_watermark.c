/* tests/sim/sim_watermark.c: the watermarks of edges (store/cache.h), in runs with --watermarks.
 * Each edge opens a session channel, as an MQTT worker does, and in time some patterns.
 * (1) After each step, an open channel or pattern that does not lag has all up to the watermark.
 * (2) No message of such a pattern follows a notice whose watermark has reached it.
 * (3) The notices report each change. In an epoch, a watermark only rises, or falls to 0.
 * (4) After the healing, each edge's watermark is the tree's head, and nothing lags. */
#include "sim.h"

#include "base/alloc.h"
#include "store/cache.h"
#include "store/internal_channels.h"

#include <stdio.h>

enum { OPEN_PPM = 20000 };

static const char *const names[] = {SIM_TREE ":" STORE_SESSION_BRANCH "1",
                                    SIM_TREE ":#",
                                    SIM_TREE ":+/#",
                                    SIM_TREE ":b/#",
                                    SIM_TREE ":a/+",
                                    SIM_TREE ":+/x/#",
                                    SIM_TREE ":+/+/#"};

/* What the notices of one peer have said. */
struct view {
    bool valid;
    uint64_t life;
    uint64_t epoch, seq; /* epoch 0: the peer has just been demoted, and there was no notice yet */
    bool lags[DUN_COUNT(names)];
};

struct sim_watermarks {
    struct dun_prng prng;
    uint32_t group;
    struct view views[SIM_PEERS_MAX];
    struct {
        uint64_t life, turn;
        uint32_t count; /* of `names`, which are opened in their order */
    } opened[SIM_PEERS_MAX];
};

void sim_watermark_start(struct sim *s)
{
    if (!s->o.watermarks || s->edges == NULL || s->trees == NULL) return;
    s->watermarks = dun_calloc(1, sizeof *s->watermarks);
    dun_prng_seed(&s->watermarks->prng, s->o.seed ^ 0x3a7eU);
    s->watermarks->group = store_group_of(dun_slice_str(names[0]), s->o.groups);
}

static void open_next(struct sim *s, const struct sim_peer *p)
{
    struct sim_watermarks *w = s->watermarks;
    struct node_status now;
    node_status(p->node, &now);
    uint32_t *count = &w->opened[p->index].count;
    if (w->opened[p->index].life != p->life || w->opened[p->index].turn != now.edge.turn)
        *count = 0;
    w->opened[p->index].life = p->life;
    w->opened[p->index].turn = now.edge.turn;
    if (now.edge.turn == 0 || *count == DUN_COUNT(names)) return;
    if (*count != 0 && !dun_prng_chance(&w->prng, OPEN_PPM)) return;
    struct edge_request q = {.type = EDGE_OPEN,
                             .turn = now.edge.turn,
                             .cookie = NODE_COOKIE_NONE,
                             .channel = dun_slice_str(names[(*count)++])};
    dun_err e =
        sim_peer_command(s, p->index, &(struct node_event){.type = NODE_EV_EDGE, .edge = &q});
    if (e != DUN_OK) sim_fail(s, "%s refuses to open a name: %s", p->name, dun_err_text(e));
}

void sim_watermark_sample(struct sim *s)
{
    for (uint32_t i = 0; i < s->peer_count && !s->failed; i++)
        if (s->peers[i].up && !s->peers[i].paused) open_next(s, &s->peers[i]);
}

static struct store_position position(const struct sim *s, const struct sim_peer *p,
                                      const char *name)
{
    return store_position(p->store, s->watermarks->group, dun_slice_str(name));
}

/* (1) */
static void check_covered(struct sim *s, const struct sim_peer *p, const char *name)
{
    const struct view *v = &s->watermarks->views[p->index];
    struct store_position pos = position(s, p, name);
    if (pos.epoch != v->epoch || pos.epoch == 0 || pos.lags || pos.seq >= v->seq) return;
    for (uint32_t c = 0; c < s->o.channels; c++) {
        if (!pattern_contains(dun_slice_str(name), dun_slice_str(s->channels[c].name))) continue;
        for (uint64_t seq = pos.seq + 1; seq <= v->seq && !s->failed; seq++)
            if (sim_check_at(s, c, v->epoch, seq) >= 0)
                sim_fail(s, "%s has the watermark %" PRIu64 ", but lacks offset %" PRIu64 " of %s",
                         p->name, v->seq, seq, name);
    }
}

/* (2), (3) */
static void take_commit(struct sim *s, const struct sim_peer *p, const struct store_msg *m)
{
    struct view *v = &s->watermarks->views[p->index];
    if (m->kind == STORE_MSG_WATERMARK) {
        if (m->epoch == v->epoch && m->passed_seq != 0 && m->passed_seq <= v->seq)
            sim_fail(s, "the watermark of %s goes from %" PRIu64 " to %" PRIu64, p->name, v->seq,
                     m->passed_seq);
        v->epoch = m->epoch;
        v->seq = m->passed_seq;
        SIM_COVER(s, WATERMARKS);
    }
    s->cover.counts[SIM_COVER_LAG_NOTICES] += m->kind == STORE_MSG_LAG;
    for (size_t i = 0; i < DUN_COUNT(names); i++) {
        if (strcmp(m->channel, names[i]) != 0) continue;
        v->lags[i] ^= m->kind == STORE_MSG_LAG;
        if (m->seq != 0 && m->seq <= v->seq && v->epoch != 0 && !v->lags[i])
            sim_fail(s, "%s gets offset %" PRIu64 " of %s after the watermark %" PRIu64, p->name,
                     m->seq, names[i], v->seq);
    }
}

void sim_watermark_check_step(struct sim *s, const struct sim_peer *p)
{
    struct view *v = &s->watermarks->views[p->index];
    const struct node_out *out = node_out(p->node);
    uint32_t group = s->watermarks->group;
    bool shown = p->cached && store_shows_cache(p->store, group);
    if (!shown || !v->valid || v->life != p->life) {
        *v =
            (struct view){.valid = shown, .life = p->life, .seq = store_watermark(p->store, group)};
        for (size_t i = 0; i < DUN_COUNT(names) && shown; i++)
            v->lags[i] = position(s, p, names[i]).lags;
        return;
    }
    for (uint32_t i = p->commits_seen; i < out->commit_count && !s->failed; i++)
        take_commit(s, p, out->commits[i].msg);
    if (v->seq != store_watermark(p->store, group))
        sim_fail(s, "the watermark of %s changes without a notice", p->name);
    for (size_t i = 0; i < DUN_COUNT(names) && !s->failed; i++) {
        if (v->lags[i] != position(s, p, names[i]).lags)
            sim_fail(s, "the lag of %s at %s changes without a notice", names[i], p->name);
        check_covered(s, p, names[i]);
    }
    for (uint32_t c = 0; c < s->o.channels && !s->failed; c++)
        if (sim_in_tree(s, c)) check_covered(s, p, s->channels[c].name);
}

/* (4) */
bool sim_watermark_converged(const struct sim *s, const struct sim_peer *voter, char *why,
                             size_t size)
{
    uint64_t head = store_watermark(voter->store, s->watermarks->group);
    for (uint32_t i = s->o.voters; i < s->peer_count; i++) {
        const struct sim_peer *p = &s->peers[i];
        if (!p->up || !p->cached) continue;
        uint64_t seq = store_watermark(p->store, s->watermarks->group);
        bool lags = false;
        for (size_t k = 0; k < DUN_COUNT(names); k++)
            lags |= position(s, p, names[k]).lags;
        if (seq == head && !lags) continue;
        (void)snprintf(why, size, "%s has the watermark %" PRIu64 " of %" PRIu64 "%s", p->name, seq,
                       head, lags ? ", and a lag" : "");
        return false;
    }
    return true;
}
