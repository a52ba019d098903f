/* tests/sim/sim_subscriber.c: clients that read a channel by cursor, as
 * transport/hub does: they place it by the log of their peer, get what is
 * committed there, and come back by (epoch, seq), mostly to another peer. They
 * change peers when one dies or sends them away, and now and then for no reason.
 * A log that does not reach to what a client saw gives no answer: the client
 * waits, and if the peer calls that log current all the while, it counts as such.
 *
 * Over its whole life a client must see
 * (1) what was committed at each position, seq by seq, without gap or repeat;
 * (2) no step back: neither to an older epoch nor to a lower seq;
 * (3) no loss without being told, and none told that did not happen: the epoch
 *     rose, or the log let go of messages that are old, many or too large.
 * They leave a peer that becomes an edge; the readers of sim_edge.c stay.
 * Where the clients' connections are cut off from peers is not simulated. */
#include "sim.h"

#include "base/alloc.h"

enum {
    READ_MAX = 64,
    WAIT_US = 3000000, /* as a parked subscription does */
    LOOK_US_MIN = 20000,
    LOOK_US_MAX = 300000,
    MOVE_PPM = 20000, /* of the looks, those that end in another peer */
};

enum gap { GAP_EPOCH_CHANGED, GAP_EXPIRED, GAP_EVICTED };
static const char *const gap_names[] = {"epoch_changed", "expired", "evicted"};

static struct dun_slice channel_name(const struct sim *s, const struct sim_subscriber *u)
{
    return dun_slice_str(s->channels[u->channel].name);
}

static struct store_position position(const struct sim *s, const struct sim_subscriber *u,
                                      const struct sim_peer *p)
{
    return store_position(p->store, s->channels[u->channel].group, channel_name(s, u));
}

static void leave(struct sim *s, struct sim_subscriber *u)
{
    u->state = SIM_SUB_AWAY;
    if (dun_prng_chance(&s->prng, 900000))
        u->peer = (uint32_t)dun_prng_range(&s->prng, 0, s->o.voters - 1);
}

/* ---- what it may be told ---- */

/* Could the message behind @u have gone by age or number? */
static bool may_expire(struct sim *s, const struct sim_subscriber *u,
                       const struct store_position *pos)
{
    if (pos->seq - u->at.seq > s->o.history_size) return true;
    /* An edge may hear that before it has the later messages. */
    uint64_t ousting = u->at.seq + 1 + s->o.history_size;
    if (pos->cached && sim_check_at(s, u->channel, u->at.epoch, ousting) >= 0) return true;
    int64_t next = sim_check_at(s, u->channel, u->at.epoch, u->at.seq + 1);
    if (next < 0) return true; /* after a loss: nobody knows when it was published */
    return sim_clock_may_have_aged(s, s->attempts[next].at_us, s->o.history_ttl_ms);
}

static bool honest(struct sim *s, const struct sim_subscriber *u, const struct store_position *pos,
                   enum gap gap)
{
    enum { PLENTY = 64 << 20 };
    uint32_t group = s->channels[u->channel].group;
    switch (gap) {
    case GAP_EPOCH_CHANGED:
        return s->forked ||
               sim_check_epoch(s, group, pos->epoch) > sim_check_epoch(s, group, u->at.epoch);
    case GAP_EXPIRED: return may_expire(s, u, pos);
    case GAP_EVICTED: return s->o.max_memory < PLENTY;
    }
    DUN_UNREACHABLE();
}

/* `recovered: false`: it goes on from where the log is. */
static void tell_gap(struct sim *s, struct sim_subscriber *u, const struct sim_peer *p,
                     const struct store_position *pos, enum gap gap)
{
    SIM_TRACE(s, "%s TELLS subscriber %u %s: epoch=%" PRIu64 " seq=%" PRIu64, p->name, u->number,
              gap_names[gap], pos->epoch, pos->seq);
    SIM_COVER(s, GAPS);
    if (gap == GAP_EPOCH_CHANGED && s->era_sleeps && !honest(s, u, pos, gap)) {
        sim_fail_named(s, "given_up_returns", "%s serves an era whose voters were given up",
                       p->name);
        s->forked = true;
    }
    /* Two machines have run under the only voter's name, so each one's clients get a gap at the
     * other. */
    if (gap == GAP_EPOCH_CHANGED && s->sole_namesake && !honest(s, u, pos, gap)) s->forked = true;
    if (!honest(s, u, pos, gap))
        sim_fail(s,
                 "%s tells subscriber %u of %s '%s', which is not so: it saw epoch %" PRIu64
                 " seq %" PRIu64 ", the log has epoch %" PRIu64 " seq %" PRIu64 " to %" PRIu64,
                 p->name, u->number, s->channels[u->channel].name, gap_names[gap], u->at.epoch,
                 u->at.seq, pos->epoch, pos->first_seq, pos->seq);
    u->at = (struct sim_cursor){true, pos->epoch, pos->seq};
}

void sim_subscriber_gap(struct sim *s, struct sim_subscriber *u, const struct sim_peer *p,
                        const struct store_position *pos)
{
    enum gap lost = pos->evicted ? GAP_EVICTED : GAP_EXPIRED;
    tell_gap(s, u, p, pos, pos->epoch != u->at.epoch ? GAP_EPOCH_CHANGED : lost);
}

/* ---- what it gets ---- */

static bool had_before(struct sim_subscriber *u, uint32_t attempt)
{
    if (attempt >= u->had_cap) {
        uint32_t cap = u->had_cap == 0 ? 256 : u->had_cap;
        while (cap <= attempt)
            cap *= 2;
        u->had = dun_realloc(u->had, cap);
        memset(u->had + u->had_cap, 0, cap - u->had_cap);
        u->had_cap = cap;
    }
    bool had = u->had[attempt] != 0;
    u->had[attempt] = 1;
    return had;
}

void sim_subscriber_deliver(struct sim *s, struct sim_subscriber *u, struct sim_peer *p,
                            const struct store_msg *m)
{
    uint32_t channel = 0;
    int64_t attempt = sim_check_identify(s, p, m, &channel);
    int64_t at = sim_check_at(s, u->channel, m->epoch, m->seq);
    if (attempt < 0) return;
    SIM_COVER(s, DELIVERED);
    if (m->epoch != u->at.epoch || m->seq != u->at.seq + 1)
        sim_fail(s,
                 "subscriber %u gets epoch %" PRIu64 " seq %" PRIu64 " of %s from %s after epoch"
                 " %" PRIu64 " seq %" PRIu64,
                 u->number, m->epoch, m->seq, m->channel, p->name, u->at.epoch, u->at.seq);
    if (at != attempt)
        sim_fail(s,
                 "subscriber %u gets attempt %" PRId64 " from %s at epoch %" PRIu64 " seq %" PRIu64
                 " of %s, where attempt %" PRId64 " is",
                 u->number, attempt, p->name, m->epoch, m->seq, m->channel, at);
    if (had_before(u, (uint32_t)attempt) && sim_loss_barred(s))
        sim_fail(s, "subscriber %u gets attempt %" PRId64 " twice, now from %s", u->number, attempt,
                 p->name);
    u->at.seq = m->seq;
}

/* Reads on from the log of @p. */
static void catch_up(struct sim *s, struct sim_subscriber *u, struct sim_peer *p)
{
    while (!s->failed) {
        struct store_msg *m[READ_MAX];
        uint32_t count = 0;
        struct store_position pos = position(s, u, p);
        if (pos.epoch != u->at.epoch) {
            tell_gap(s, u, p, &pos, GAP_EPOCH_CHANGED);
            return;
        }
        if (pos.seq < u->at.seq) {
            sim_fail(s,
                     "the log of %s on %s goes back to seq %" PRIu64 ", subscriber %u got %" PRIu64
                     " from it",
                     s->channels[u->channel].name, p->name, pos.seq, u->number, u->at.seq);
            return;
        }
        if (pos.seq == u->at.seq) return;
        if (store_read(p->store, s->channels[u->channel].group, channel_name(s, u), u->at.seq, m,
                       READ_MAX, &count) != DUN_OK) {
            tell_gap(s, u, p, &pos, pos.evicted ? GAP_EVICTED : GAP_EXPIRED);
            return;
        }
        for (uint32_t i = 0; i < count; i++) {
            if (!s->failed) sim_subscriber_deliver(s, u, p, m[i]);
            store_msg_unref(m[i]);
        }
    }
}

void sim_subscriber_offer(struct sim *s, struct sim_peer *p, const struct node_out *out)
{
    if (p->cached || (out->commit_count == 0 && !out->resync_any)) return;
    for (uint32_t i = 0; i < s->o.subscribers && !s->failed; i++) {
        struct sim_subscriber *u = &s->subscribers[i];
        if (u->state != SIM_SUB_LIVE || u->peer != p->index || u->life != p->life || u->slow)
            continue;
        bool moved = out->resync_any && out->resync[s->channels[u->channel].group];
        for (uint32_t k = 0; k < out->commit_count && !moved && !s->failed; k++) {
            const struct store_msg *m = out->commits[k].msg;
            if (strcmp(m->channel, s->channels[u->channel].name) != 0) continue;
            if (m->epoch == u->at.epoch && m->seq <= u->at.seq) continue; /* read already */
            moved = m->epoch != u->at.epoch || m->prev_seq != u->at.seq;
            if (!moved) sim_subscriber_deliver(s, u, p, m);
        }
        if (moved) catch_up(s, u, p);
    }
}

/* ---- coming and going ---- */

static void live(struct sim *s, struct sim_subscriber *u, struct sim_peer *p)
{
    u->state = SIM_SUB_LIVE;
    SIM_COVER(s, RESUMED);
    catch_up(s, u, p);
}

/* false: the log does not reach to what it saw. */
static bool resume(struct sim *s, struct sim_subscriber *u, struct sim_peer *p)
{
    struct store_position pos = position(s, u, p);
    if (!u->at.valid) u->at = (struct sim_cursor){true, pos.epoch, pos.seq};
    if (pos.epoch != u->at.epoch || pos.seq < u->at.seq) return false;
    if (pos.seq > u->at.seq && u->at.seq + 1 < pos.first_seq)
        tell_gap(s, u, p, &pos, pos.evicted ? GAP_EVICTED : GAP_EXPIRED);
    live(s, u, p);
    return true;
}

/* A peer that was ready all the time has a current log: that it does not reach so far must be
 * because the epoch changed. */
static void give_up(struct sim *s, struct sim_subscriber *u, struct sim_peer *p)
{
    struct store_position pos = position(s, u, p);
    if (pos.epoch == u->at.epoch) {
        sim_fail(s,
                 "%s says it is ready, but has %s at seq %" PRIu64
                 "; subscriber %u saw seq %" PRIu64 " in the same epoch",
                 p->name, s->channels[u->channel].name, pos.seq, u->number, u->at.seq);
        return;
    }
    tell_gap(s, u, p, &pos, GAP_EPOCH_CHANGED);
    live(s, u, p);
}

static bool ready(const struct sim_peer *p)
{
    struct node_status now;
    node_status(p->node, &now);
    return now.ready;
}

static void come(struct sim *s, struct sim_subscriber *u)
{
    struct sim_peer *p = &s->peers[u->peer];
    if (!p->up || p->paused || p->cached || !ready(p)) {
        leave(s, u);
        return;
    }
    u->life = p->life;
    if (resume(s, u, p)) return;
    SIM_COVER(s, WAITED);
    SIM_TRACE(s, "subscriber %u waits for the log of %s", u->number, p->name);
    u->state = SIM_SUB_WAITS;
    u->waits_since_us = s->now_us;
}

/* It has a connection. */
static void look(struct sim *s, struct sim_subscriber *u)
{
    struct sim_peer *p = &s->peers[u->peer];
    struct node_status now = {0};
    if (p->up) node_status(p->node, &now);
    if (!p->up || p->life != u->life || p->cached || (!p->paused && now.service < NODE_KEEPS) ||
        dun_prng_chance(&s->prng, MOVE_PPM)) {
        leave(s, u);
        return;
    }
    if (p->paused || !now.ready || now.lagging[s->channels[u->channel].group])
        u->waits_since_us = s->now_us;
    if (p->paused) return;
    if (u->state == SIM_SUB_LIVE)
        catch_up(s, u, p);
    else if (!resume(s, u, p) && p->runs_since_us <= u->waits_since_us &&
             s->now_us - u->waits_since_us >= WAIT_US)
        give_up(s, u, p);
}

static void later(struct sim *s, const struct sim_subscriber *u)
{
    sim_push(s, s->now_us + dun_prng_range(&s->prng, LOOK_US_MIN, LOOK_US_MAX), SIM_EV_SUBSCRIBER,
             u->number, 0);
}

void sim_subscriber_start(struct sim *s)
{
    for (uint32_t i = 0; i < s->o.subscribers; i++) {
        struct sim_subscriber *u = &s->subscribers[i];
        u->number = i;
        u->channel = (uint32_t)dun_prng_range(&s->prng, 0, s->o.channels - 1);
        if (sim_in_tree(s, u->channel)) u->channel = 0; /* sim_tree.c has its own readers */
        u->peer = (uint32_t)dun_prng_range(&s->prng, 0, s->o.voters - 1);
        u->slow = dun_prng_chance(&s->prng, 250000);
        later(s, u);
    }
}

void sim_subscriber_event(struct sim *s, const struct sim_event *ev)
{
    struct sim_subscriber *u = &s->subscribers[ev->a];
    if (u->state == SIM_SUB_AWAY)
        come(s, u);
    else
        look(s, u);
    if (!s->failed) later(s, u);
}

void sim_subscriber_final(struct sim *s)
{
    for (uint32_t i = 0; i < s->o.subscribers && !s->failed; i++) {
        struct sim_subscriber *u = &s->subscribers[i];
        u->peer = (uint32_t)dun_prng_range(&s->prng, 0, s->o.voters - 1);
        while (s->peers[u->peer].broken || s->peers[u->peer].cached)
            u->peer = (u->peer + 1) % s->o.voters;
        struct sim_peer *p = &s->peers[u->peer];
        if (!resume(s, u, p)) give_up(s, u, p);
    }
}
