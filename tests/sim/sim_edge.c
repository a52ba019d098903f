/* tests/sim/sim_edge.c: edges, with clients that publish and read as transport/hub does.
 * Where the voters change, the readers also come to those, and stay while a peer changes its role.
 * sim_subscriber.c judges what the readers get. Beyond that:
 * (1) An edge commits what was committed at each position, without a hole or a repeat. It jumps only
 *     to a new epoch, or over a message that its voter need not have any more, and a notice of
 *     the jump comes before the messages that follow it.
 * (2) The read barrier: a page of a current log, and the cache when a publish is answered, reach to
 *     all that was acknowledged before the question.
 * (3) After the healing every edge is ready, and its readers have everything. */
#include "sim.h"

#include "base/alloc.h"
#include "store/cache.h"

#include <stdio.h>

enum {
    READERS_PER_EDGE = 2,
    READ_MAX = 64,
    MOVE_PPM = 15000,
    PUBLISH_PPM = 400000,
    PUBLISHES_MAX = 200,
    ASK_PPM = 100000,
    BREAK_PPM = 100000, /* of the publishes, those after which the connection breaks */
    RECENT_MS = 10000,  /* what a voter promises */
    NOTICE_US = 500000, /* until a voter acts on the gossip */
    PLENTY = 64 << 20
};

#define COOKIE_BASE ((uint64_t)1 << 40) /* above the attempts */

enum reader_state { READER_AWAY, READER_OPENS, READER_ASKS, READER_FILLS, READER_LIVE };

struct reader {
    struct sim_subscriber u;
    enum reader_state state;
    uint64_t opened, asked;  /* cookies */
    struct sim_cursor floor; /* acknowledged before it asked */
};

struct sim_edges {
    struct dun_prng prng;
    struct reader *readers;
    uint32_t count, publishes;
    uint64_t cookie;
    struct sim_cursor acked[SIM_CHANNELS_MAX];
    uint64_t whole_us[SIM_VOTERS_MAX]; /* it has kept every message since then */
    uint64_t moves[SIM_PEERS_MAX];
};

static bool chance(struct sim *s, uint32_t ppm)
{
    return dun_prng_chance(&s->edges->prng, ppm);
}

static uint32_t pick(struct sim *s, uint32_t count)
{
    return (uint32_t)dun_prng_range(&s->edges->prng, 0, count - 1);
}

static struct dun_slice name_of(const struct sim *s, uint32_t channel)
{
    return dun_slice_str(s->channels[channel].name);
}

static struct store_position position(const struct sim *s, const struct sim_peer *p,
                                      uint32_t channel)
{
    return store_position(p->store, s->channels[channel].group, name_of(s, channel));
}

static struct node_status status_of(const struct sim_peer *p)
{
    struct node_status now;
    node_status(p->node, &now);
    return now;
}

void sim_edge_draw(struct sim_options *o, uint32_t count)
{
    struct dun_prng p;
    dun_prng_seed(&p, o->seed ^ 0xed6e5ed6e5ed6e50U);
    o->edges = true;
    o->guests = count != 0 ? count : (uint32_t)dun_prng_range(&p, 1, SIM_GUESTS_MAX);
    if (dun_prng_chance(&p, 300000)) o->history_size = 0;
    if (o->groups <= 2 && dun_prng_chance(&p, 200000)) { /* a round takes several packets */
        o->data_bytes_max = 60000;
        o->log_bytes_max = 512 << 10;
        o->publishes_max = 100;
    }
    if (dun_prng_chance(&p, 300000)) o->cache_bytes = (uint32_t)dun_prng_range(&p, 500, 20000);
}

/* The first of the peers that readers come to. */
static uint32_t first_place(const struct sim *s)
{
    return sim_change_names(s) ? 0 : s->o.voters;
}

void sim_edge_start(struct sim *s)
{
    uint32_t places = s->peer_count - first_place(s);
    if (!s->o.edges && !sim_change_names(s)) return;
    struct sim_edges *e = s->edges = dun_calloc(1, sizeof *e);
    dun_prng_seed(&e->prng, s->o.seed ^ 0xed6eU);
    e->count = s->o.edges ? READERS_PER_EDGE * places : places;
    e->readers = dun_calloc(e->count, sizeof *e->readers);
    e->cookie = COOKIE_BASE;
    for (uint32_t i = 0; i < e->count; i++) {
        struct sim_subscriber *u = &e->readers[i].u;
        u->number = SIM_SUBSCRIBERS_MAX + i;
        u->channel = pick(s, s->o.channels);
        if (sim_in_tree(s, u->channel)) u->channel = 0; /* sim_tree.c has its own readers */
        u->slow = chance(s, 250000);
    }
}

void sim_edge_deinit(struct sim *s)
{
    if (s->edges == NULL) return;
    for (uint32_t i = 0; i < s->edges->count; i++)
        dun_free(s->edges->readers[i].u.had);
    dun_free(s->edges->readers);
    dun_free(s->edges);
}

/* ---- readers ---- */

static dun_err request(struct sim *s, const struct reader *r, struct edge_request q)
{
    struct node_event ev = {.type = NODE_EV_EDGE, .edge = &q};
    q.turn = status_of(&s->peers[r->u.peer]).edge.turn;
    q.channel = name_of(s, r->u.channel);
    return sim_peer_command(s, r->u.peer, &ev);
}

static void leave(struct sim *s, struct reader *r)
{
    r->state = READER_AWAY;
    (void)request(s, r, (struct edge_request){.type = EDGE_CLOSE, .cookie = r->opened});
}

static void ask(struct sim *s, struct reader *r, struct log_range range)
{
    r->asked = ++s->edges->cookie;
    r->state = range.current ? READER_ASKS : READER_FILLS;
    r->floor = s->edges->acked[r->u.channel];
    SIM_COVER(s, EDGE_READS);
    dun_err e =
        request(s, r, (struct edge_request){.type = EDGE_READ, .cookie = r->asked, .range = range});
    if (e != DUN_OK)
        sim_fail(s, "%s refuses a read: %s", s->peers[r->u.peer].name, dun_err_text(e));
}

static void deliver_all(struct sim *s, struct reader *r, struct store_msg *const *msgs,
                        uint32_t count)
{
    for (uint32_t i = 0; i < count && !s->failed; i++)
        sim_subscriber_deliver(s, &r->u, &s->peers[r->u.peer], msgs[i]);
}

/* Reads on from the cache. false: it has to ask. */
static bool catch_up(struct sim *s, struct reader *r)
{
    struct sim_subscriber *u = &r->u;
    const struct sim_peer *p = &s->peers[u->peer];
    while (!s->failed) {
        struct store_msg *m[READ_MAX];
        uint32_t count = 0;
        struct store_position pos = position(s, p, u->channel);
        if (pos.epoch == u->at.epoch && pos.seq == u->at.seq) break;
        dun_err e = pos.epoch != u->at.epoch
                        ? DUN_E_GONE
                        : store_read(p->store, s->channels[u->channel].group,
                                     name_of(s, u->channel), u->at.seq, m, READ_MAX, &count);
        if (e == DUN_OK && count == 0) sim_fail(s, "the cache of %s goes back", p->name);
        if (e != DUN_OK && pos.epoch == u->at.epoch && pos.partial) return false;
        if (e != DUN_OK) sim_subscriber_gap(s, u, p, &pos);
        deliver_all(s, r, m, count);
        for (uint32_t i = 0; i < count; i++)
            store_msg_unref(m[i]);
    }
    return true;
}

static void read_on(struct sim *s, struct reader *r)
{
    if (catch_up(s, r) || s->failed) return;
    struct log_range range = {.epoch = r->u.at.epoch,
                              .after = r->u.at.seq,
                              .last = position(s, &s->peers[r->u.peer], r->u.channel).first_seq - 1,
                              .count_max = chance(s, 500000) ? READ_MAX : EDGE_PAGE_COUNT_MAX,
                              .bytes_max = chance(s, 500000) ? 20000 : EDGE_PAGE_BYTES_MAX};
    ask(s, r, range);
}

static void place(struct sim *s, struct reader *r)
{
    struct sim_subscriber *u = &r->u;
    struct store_position pos = position(s, &s->peers[u->peer], u->channel);
    if (!u->at.valid) u->at = (struct sim_cursor){true, pos.epoch, pos.seq};
    bool placed = pos.epoch == u->at.epoch && pos.seq >= u->at.seq;
    if (!pos.cached && !placed) { /* at a voter it waits for a log that lags */
        uint32_t group = s->channels[u->channel].group;
        bool newer = sim_check_epoch(s, group, pos.epoch) > sim_check_epoch(s, group, u->at.epoch);
        if (pos.epoch == u->at.epoch || !(newer || s->forked)) return;
    }
    if (pos.cached && (!placed || chance(s, 200000))) {
        ask(s, r, (struct log_range){.last = UINT64_MAX, .current = true});
        return;
    }
    r->state = READER_LIVE;
    read_on(s, r);
}

static void check_floor(struct sim *s, const struct sim_peer *p, uint32_t channel,
                        struct sim_cursor floor, const struct store_position *pos)
{
    if (pos->epoch == floor.epoch && pos->seq < floor.seq)
        sim_fail(s, "%s has %s up to seq %" PRIu64 " after a barrier; %" PRIu64 " was acknowledged",
                 p->name, s->channels[channel].name, pos->seq, floor.seq);
}

/* It takes no step: the node's output is being read. The next look goes on. */
static void take_page(struct sim *s, struct reader *r, const struct log_page *page)
{
    struct sim_subscriber *u = &r->u;
    const struct sim_peer *p = &s->peers[u->peer];
    struct store_position pos = position(s, p, u->channel);
    bool asked_current = r->state == READER_ASKS;
    r->asked = 0;
    if (page->err != DUN_OK) return;
    r->state = READER_LIVE;
    if (asked_current) {
        check_floor(s, p, u->channel, r->floor, &page->position);
        check_floor(s, p, u->channel, r->floor, &pos);
        check_floor(s, p, u->channel, u->at, &pos);
    } else if (page->position.epoch == u->at.epoch && page->position.first_seq > u->at.seq + 1) {
        struct store_position told = page->position;
        told.cached = true;
        sim_subscriber_gap(s, u, p, &told);
        if (pos.epoch == u->at.epoch && pos.seq < u->at.seq) u->at.seq = pos.seq;
    } else {
        deliver_all(s, r, page->msgs, page->count);
    }
}

static void come(struct sim *s, struct reader *r)
{
    uint32_t index = first_place(s) + pick(s, s->peer_count - first_place(s));
    struct sim_peer *p = &s->peers[index];
    if (!p->up || p->paused || p->broken || !status_of(p).ready) return;
    r->u.peer = index;
    r->u.life = p->life;
    r->state = READER_OPENS;
    r->opened = r->asked = ++s->edges->cookie;
    if (position(s, p, r->u.channel).epoch == 0) p->shown[r->u.channel].valid = false;
    dun_err e = request(s, r, (struct edge_request){.type = EDGE_OPEN, .cookie = r->opened});
    if (e != DUN_OK) sim_fail(s, "%s does not open a channel: %s", p->name, dun_err_text(e));
}

static void look(struct sim *s, struct reader *r)
{
    const struct sim_peer *p = &s->peers[r->u.peer];
    if (!p->up || p->life != r->u.life || p->broken) r->state = READER_AWAY;
    if (r->state == READER_AWAY) {
        come(s, r);
    } else if (p->paused) {
        return;
    } else if (status_of(p).service < NODE_KEEPS || (s->faults_on && chance(s, MOVE_PPM))) {
        leave(s, r);
    } else if (r->state == READER_LIVE && p->cached && s->load_on && chance(s, ASK_PPM)) {
        ask(s, r, (struct log_range){.last = UINT64_MAX, .current = true});
    } else if (r->state == READER_LIVE) {
        read_on(s, r);
    } else if (r->asked == 0) {
        place(s, r);
    }
}

static bool is_at(const struct reader *r, const struct sim_peer *p)
{
    return r->state != READER_AWAY && r->u.peer == p->index && r->u.life == p->life;
}

bool sim_edge_is_read(const struct sim *s, const struct sim_peer *p, uint32_t channel)
{
    for (uint32_t i = 0; s->edges != NULL && i < s->edges->count; i++) {
        const struct reader *r = &s->edges->readers[i];
        if (is_at(r, p) && r->state != READER_OPENS && r->u.channel == channel) return true;
    }
    return false;
}

void sim_edge_new_turn(struct sim *s, const struct sim_peer *p)
{
    for (uint32_t i = 0; i < s->edges->count && !s->failed; i++) {
        struct reader *r = &s->edges->readers[i];
        if (!is_at(r, p)) continue;
        r->opened = NODE_COOKIE_NONE;
        if (r->state == READER_OPENS) r->opened = r->asked = ++s->edges->cookie;
        if (request(s, r, (struct edge_request){.type = EDGE_OPEN, .cookie = r->opened}) != DUN_OK)
            sim_fail(s, "%s does not open a channel again", p->name);
    }
}

/* ---- what an edge reports ---- */

static uint64_t last_heard_us(const struct sim *s, const struct sim_peer *by,
                              const struct sim_peer *from)
{
    return s->links[from->index][by->index].heard_us[NODE_REPLICATION];
}

/* The voter of the edge @p, or NULL. Of two namesakes, it is the one whose packet @p has read last. */
static const struct sim_peer *voter_of(const struct sim *s, const struct sim_peer *p)
{
    struct node_status now = status_of(p);
    const struct sim_peer *voter = NULL;
    for (const struct sim_peer *q = s->peers; q < s->peers + s->o.voters; q++)
        if (strcmp(q->name, now.edge.voter) == 0 &&
            (voter == NULL || last_heard_us(s, p, q) > last_heard_us(s, p, voter)))
            voter = q;
    return voter;
}

static void check_jump(struct sim *s, const struct sim_peer *p, uint32_t channel)
{
    const struct sim_cursor *had = &p->shown[channel];
    const struct sim_peer *voter = voter_of(s, p);
    int64_t lost = sim_check_at(s, channel, had->epoch, had->seq + 1);
    SIM_COVER(s, EDGE_JUMPS);
    if (voter == NULL || lost < 0 || s->o.max_memory < PLENTY) return;
    uint64_t at_us = s->attempts[lost].at_us;
    SIM_TRACE(s, "%s JUMPS at %s, machine %u", p->name, voter->name, voter->index);
    if (at_us > s->edges->whole_us[voter->index] &&
        at_us > voter->runs_since_us + NOTICE_US && /* its files lack recent messages */
        !sim_clock_may_have_passed(s, at_us, RECENT_MS))
        sim_fail(s, "%s passes over seq %" PRIu64 " of %s, which %s must still have", p->name,
                 had->seq + 1, s->channels[channel].name, voter->name);
}

/* The cache of @p goes on after this position. */
static void check_next(struct sim *s, struct sim_peer *p, uint32_t channel, struct sim_cursor at,
                       bool told)
{
    struct sim_cursor *had = &p->shown[channel];
    uint32_t group = s->channels[channel].group;
    bool same = had->epoch == at.epoch;
    if (had->valid && (!same || had->seq != at.seq)) {
        bool onwards =
            same ? at.seq > had->seq
                 : sim_check_epoch(s, group, at.epoch) > sim_check_epoch(s, group, had->epoch) ||
                       sim_loss_possible(s);
        if (!told || !onwards)
            sim_fail(s,
                     "%s goes from epoch %" PRIu64 " seq %" PRIu64 " of %s to epoch %" PRIu64
                     " seq %" PRIu64,
                     p->name, had->epoch, had->seq, s->channels[channel].name, at.epoch, at.seq);
        if (same) check_jump(s, p, channel);
    }
    *had = at;
}

static void check_notice(struct sim *s, struct sim_peer *p, const struct store_msg *m)
{
    for (uint32_t c = 0; c < s->o.channels && m->kind == STORE_MSG_JUMPED; c++)
        if (strcmp(m->channel, s->channels[c].name) == 0)
            check_next(s, p, c, (struct sim_cursor){true, m->epoch, m->prev_seq}, true);
}

void sim_edge_check_step(struct sim *s, struct sim_peer *p)
{
    const struct node_out *out = node_out(p->node);
    /* The time may lie ahead already, because the voter has yet to learn of an edge. */
    if (sim_is_voter(s, p->index) && (out->resync_any || p->cached) &&
        s->edges->whole_us[p->index] < s->now_us)
        s->edges->whole_us[p->index] = s->now_us;
    if (!p->cached) return;
    for (; p->commits_seen < out->commit_count && !s->failed; p->commits_seen++) {
        const struct node_commit *c = &out->commits[p->commits_seen];
        if (store_msg_is_notice(c->msg)) {
            check_notice(s, p, c->msg);
            continue;
        }
        if (c->msg->is_alias) continue; /* the readers of sim_tree.c check these */
        uint32_t channel = 0;
        int64_t attempt = sim_check_identify(s, p, c->msg, &channel);
        if (attempt < 0) return;
        if (attempt != sim_check_at(s, channel, c->msg->epoch, c->msg->seq))
            sim_fail(s, "%s commits another message at seq %" PRIu64 " of %s", p->name, c->msg->seq,
                     c->msg->channel);
        check_next(s, p, channel, (struct sim_cursor){true, c->msg->epoch, c->msg->prev_seq},
                   false);
        p->shown[channel].seq = c->msg->seq;
        SIM_COVER(s, EDGE_COMMITS);
    }
    for (uint32_t c = 0; c < s->o.channels && !s->failed; c++) {
        struct store_position pos = position(s, p, c);
        if (pos.cached && pos.epoch != 0)
            check_next(s, p, c, (struct sim_cursor){true, pos.epoch, pos.seq}, false);
    }
}

bool sim_edge_reply(struct sim *s, const struct sim_peer *p, const struct node_reply *r)
{
    struct sim_edges *e = s->edges;
    for (uint32_t i = 0; i < e->count && r->cookie >= COOKIE_BASE; i++)
        if (e->readers[i].asked == r->cookie) e->readers[i].asked = 0;
    if (r->cookie >= s->attempt_count || r->err != DUN_OK) return r->cookie >= COOKIE_BASE;
    uint32_t channel = s->publishes[s->attempts[r->cookie].publish].channel;
    struct sim_cursor at = {true, r->epoch, r->seq};
    if (r->epoch != e->acked[channel].epoch || r->seq > e->acked[channel].seq)
        e->acked[channel] = at;
    if (!p->cached) return false;
    struct store_position pos = position(s, p, channel);
    check_floor(s, p, channel, at, &pos);
    SIM_COVER(s, EDGE_PUBLISHES);
    return false;
}

static void offer(struct sim *s, struct reader *r, const struct node_out *out)
{
    struct sim_subscriber *u = &r->u;
    bool moved = out->resync[s->channels[u->channel].group];
    for (uint32_t k = 0; k < out->commit_count && !s->failed; k++) {
        struct store_msg *m = out->commits[k].msg;
        if (strcmp(m->channel, s->channels[u->channel].name) != 0) continue;
        if (store_msg_is_notice(m))
            moved = true;
        else if (m->epoch == u->at.epoch && m->prev_seq == u->at.seq)
            deliver_all(s, r, &m, 1);
    }
    if (moved) (void)catch_up(s, r);
}

void sim_edge_offer(struct sim *s, const struct sim_peer *p, const struct node_out *out)
{
    if (out->commit_count == 0 && out->page_count == 0 && !out->resync_any) return;
    for (uint32_t i = 0; i < s->edges->count && !s->failed; i++) {
        struct reader *r = &s->edges->readers[i];
        if (!is_at(r, p)) continue;
        if (r->state == READER_LIVE && !r->u.slow) offer(s, r, out);
        for (uint32_t k = 0; k < out->page_count; k++)
            if (out->pages[k].cookie == r->asked) take_page(s, r, &out->pages[k]);
    }
}

/* ---- time ---- */

static bool knows_an_edge(const struct sim_peer *p)
{
    const struct swim *swim = node_swim(p->node);
    for (uint32_t i = 0; i < swim_count(swim); i++) {
        struct swim_member m = swim_member_at(swim, i);
        if (m.state == SWIM_ALIVE && node_meta_is_edge(m.meta)) return true;
    }
    return false;
}

static void publish(struct sim *s, uint32_t index)
{
    for (uint32_t n = 1 + pick(s, 4); n > 0 && s->edges->publishes < PUBLISHES_MAX; n--) {
        s->edges->publishes++;
        uint32_t number =
            sim_client_publish(s, 0, pick(s, s->o.channels), chance(s, s->o.keyed_ppm), (int)index);
        s->publishes[number].only_peer = -1; /* the edge may go for good */
        if (s->failed) return;
    }
    struct node_status now = status_of(&s->peers[index]);
    for (uint32_t i = 0; i < s->o.voters; i++)
        if (strcmp(s->peers[i].name, now.edge.voter) == 0 && chance(s, BREAK_PPM))
            sim_push(s, s->now_us + pick(s, 4 * s->o.delay_us_max), SIM_EV_LINK_LOST, index,
                     i * SIM_PLANES + NODE_REPLICATION);
}

void sim_edge_sample(struct sim *s)
{
    struct sim_edges *e = s->edges;
    for (uint32_t i = 0; i < s->o.voters; i++) {
        const struct sim_peer *p = &s->peers[i];
        if (!p->up || p->paused || p->held_count != 0 || !knows_an_edge(p) ||
            status_of(p).service == NODE_STARTS)
            e->whole_us[i] = s->now_us + NOTICE_US;
    }
    for (uint32_t i = s->o.voters; i < s->peer_count && !s->failed; i++) {
        struct sim_peer *p = &s->peers[i];
        if (!p->up || p->paused) continue;
        uint64_t moves = status_of(p).edge.moves;
        if (moves > e->moves[i]) SIM_COVER(s, EDGE_MOVES);
        e->moves[i] = moves;
        node_check(p->node);
        if (s->o.edges && s->load_on && chance(s, PUBLISH_PPM / s->o.guests)) publish(s, i);
    }
    for (uint32_t i = 0; i < e->count && !s->failed; i++)
        look(s, &e->readers[i]);
}

bool sim_edge_converged(const struct sim *s, const struct sim_peer *voter, char *why, size_t size)
{
    for (uint32_t i = s->o.voters; i < s->peer_count; i++) {
        const struct sim_peer *p = &s->peers[i];
        if (!p->up || status_of(p).ready) continue;
        (void)snprintf(why, size, "%s is not ready: %s", p->name, status_of(p).reason);
        return false;
    }
    for (uint32_t i = 0; i < s->edges->count; i++) {
        const struct reader *r = &s->edges->readers[i];
        struct store_position end = position(s, voter, r->u.channel);
        bool has_all =
            r->state == READER_LIVE && r->u.at.epoch == end.epoch && r->u.at.seq == end.seq;
        if (r->state == READER_AWAY || has_all) continue;
        (void)snprintf(why, size,
                       "subscriber %u at %s is in state %d at seq %" PRIu64 " of %" PRIu64,
                       r->u.number, s->peers[r->u.peer].name, (int)r->state, r->u.at.seq, end.seq);
        return false;
    }
    return true;
}
