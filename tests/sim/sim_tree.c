/* tests/sim/sim_tree.c: readers of a tree (store/pattern/tree.h), each with a pattern or one channel.
 * At a voter a reader walks the tree, one step at each look, so the tree changes meanwhile. At an edge
 * it opens its name, reads the cache, and fetches what that lacks. Readers move between all peers.
 * (1) Within an epoch, a reader gets exactly the matching messages after its position, in order, or is
 *     told of a gap.
 * (2) A gap ends at a message that a peer may have let go.
 * (3) A round has the last values up to its offset, in the order of their names.
 * (4) After the healing, every reader has everything. */
#include "sim.h"

#include "base/alloc.h"
#include "store/pattern.h"
#include "store/pattern/tree_walk.h"
#include "store/state/store_state.h"

#include <stdio.h>

enum { READERS = 6, READ_MAX = 8, MOVE_PPM = 30000, ROUND_PPM = 100000, PLENTY = 64 << 20 };

#define COOKIE_BASE ((uint64_t)1 << 41) /* above those of sim_edge.c */

struct tree_client {
    char name[24];
    uint32_t peer;
    uint64_t life;
    bool connected, slow;
    struct sim_cursor at;
    uint64_t opened, asked; /* cookies at an edge; `asked` is 0 unless the reader waits */
    struct tree_walk *walk; /* at a voter */
    struct log_range range; /* of the last walk or fetch */
    char round_after[24];   /* the round goes on after this channel; empty: none is under way */
};

struct sim_trees {
    struct dun_prng prng;
    uint32_t group;
    uint64_t cookie;
    struct tree_client readers[READERS];
};

static uint32_t pick(struct sim *s, uint32_t count)
{
    return (uint32_t)dun_prng_range(&s->trees->prng, 0, count - 1);
}

static bool chance(struct sim *s, uint32_t ppm)
{
    return dun_prng_chance(&s->trees->prng, ppm);
}

void sim_tree_name(uint32_t channel, char *name, size_t size)
{
    static const char *const parents[] = {"", "a/", "b/", "a/x/"};
    (void)snprintf(name, size, SIM_TREE ":%sc%u", parents[channel % DUN_COUNT(parents)], channel);
}

bool sim_tree_keeps(const struct sim *s, uint32_t publish)
{
    uint32_t channel = s->publishes[publish].channel;
    return (s->o.valued >> channel & 1) != 0 && (!sim_in_tree(s, channel) || publish % 3 != 0);
}

void sim_tree_start(struct sim *s)
{
    static const char *const patterns[] = {"#", "a/#", "+/+", "a/+/+", "+"};
    if (s->o.tree == 0) return;
    struct sim_trees *t = s->trees = dun_calloc(1, sizeof *t);
    dun_prng_seed(&t->prng, s->o.seed ^ 0x72eeU);
    t->group = store_group_of(dun_slice_str(SIM_TREE ":"), s->o.groups);
    t->cookie = COOKIE_BASE;
    for (struct tree_client *r = t->readers; r < t->readers + READERS; r++) {
        uint32_t channel = pick(s, s->o.channels);
        (void)snprintf(r->name, sizeof r->name, SIM_TREE ":%s",
                       patterns[pick(s, DUN_COUNT(patterns))]);
        if (sim_in_tree(s, channel) && chance(s, 400000))
            sim_tree_name(channel, r->name, sizeof r->name);
        r->slow = chance(s, 300000);
    }
}

static void end_walk(struct tree_client *r)
{
    if (r->walk != NULL) tree_walk_destroy(r->walk);
    r->walk = NULL;
}

void sim_tree_deinit(struct sim *s)
{
    for (uint32_t i = 0; s->trees != NULL && i < READERS; i++)
        end_walk(&s->trees->readers[i]);
    dun_free(s->trees);
}

/* ---- what was published ---- */

static bool matches(const struct sim *s, const struct tree_client *r, uint32_t channel)
{
    return pattern_contains(dun_slice_str(r->name), dun_slice_str(s->channels[channel].name));
}

/* Returns the attempt at this offset of the tree, or -1. */
static int64_t attempt_at(const struct sim *s, uint64_t epoch, uint64_t seq)
{
    int64_t attempt = -1;
    for (uint32_t c = 0; c < s->o.channels && attempt < 0; c++)
        if (sim_in_tree(s, c)) attempt = sim_check_at(s, c, epoch, seq);
    return attempt;
}

static uint32_t channel_of(const struct sim *s, int64_t attempt)
{
    return s->publishes[s->attempts[attempt].publish].channel;
}

/* Returns the first offset after the reader's and up to @last that it must get, or 0. */
static uint64_t next_match(const struct sim *s, const struct tree_client *r, uint64_t last)
{
    for (uint64_t seq = r->at.seq + 1; seq <= last; seq++) {
        int64_t attempt = attempt_at(s, r->at.epoch, seq);
        if (attempt >= 0 && matches(s, r, channel_of(s, attempt))) return seq;
    }
    return 0;
}

/* ---- what a reader gets ---- */

static void move_to(struct sim *s, struct tree_client *r, uint64_t seq)
{
    uint64_t missed = next_match(s, r, seq);
    if (missed != 0)
        sim_fail(s, "%s leaves out offset %" PRIu64 " of %s", s->peers[r->peer].name, missed,
                 r->name);
    if (seq > r->at.seq) r->at.seq = seq;
}

static void deliver(struct sim *s, struct tree_client *r, const struct store_msg *m)
{
    uint32_t channel = 0;
    int64_t attempt = sim_check_identify(s, &s->peers[r->peer], m, &channel);
    if (attempt < 0) return;
    if (m->seq <= r->at.seq || attempt != attempt_at(s, r->at.epoch, m->seq) ||
        !matches(s, r, channel) || strcmp(m->channel, r->name) != 0)
        sim_fail(s, "%s gives %s a wrong message at offset %" PRIu64 ", after %" PRIu64,
                 s->peers[r->peer].name, r->name, m->seq, r->at.seq);
    move_to(s, r, m->seq - 1);
    r->at.seq = m->seq;
    SIM_COVER(s, TREE_DELIVERED);
}

static bool may_be_lost(struct sim *s, const struct tree_client *r, uint64_t seq)
{
    int64_t attempt = attempt_at(s, r->at.epoch, seq);
    bool short_of_memory = s->o.max_memory < PLENTY, drops = s->o.meta_ttl_ms != 0;
    if (attempt < 0) return !sim_loss_barred(s);
    if (short_of_memory) return true;
    /* A mark may hide a match, though its message was none. */
    if (!drops && !matches(s, r, channel_of(s, attempt))) return false;
    uint64_t kept_ms = s->o.history_ttl_ms < STORE_YOUNG_MS ? s->o.history_ttl_ms : STORE_YOUNG_MS;
    return s->o.history_size == 0 ||
           sim_clock_may_have_aged(s, s->attempts[attempt].at_us, kept_ms);
}

static void take_messages(struct sim *s, struct tree_client *r, const struct log_page *page)
{
    uint64_t lost = page->position.first_seq - 1;
    if (lost > r->at.seq) {
        if (!may_be_lost(s, r, lost))
            sim_fail(s, "%s reports that %s has lost offset %" PRIu64 ", which it must have",
                     s->peers[r->peer].name, r->name, lost);
        r->at.seq = lost;
        SIM_COVER(s, TREE_GAPS);
        s->cover.counts[SIM_COVER_TREE_MARKS] += page->position.forgotten;
        return;
    }
    for (uint32_t i = 0; i < page->count && !s->failed; i++)
        deliver(s, r, page->msgs[i]);
    move_to(s, r, page->position.seq);
}

/* Returns the offset of the newest message of @channel that was to be kept, or 0. */
static uint64_t newest_value(const struct sim *s, uint32_t channel, uint64_t epoch)
{
    const struct sim_channel *c = &s->channels[channel];
    for (const struct sim_positions *p = c->epochs; p != NULL && p < c->epochs + c->epoch_count;
         p++)
        for (uint64_t seq = p->epoch == epoch ? p->seq_max : 0; seq > 0; seq--)
            if (p->attempts[seq] != 0 &&
                sim_tree_keeps(s, s->attempts[p->attempts[seq] - 1].publish))
                return seq;
    return 0;
}

static bool sorts_before(const char *a, const char *b)
{
    return pattern_compare(dun_slice_str(a), dun_slice_str(b)) < 0;
}

static void take_values(struct sim *s, struct tree_client *r, const struct log_page *page)
{
    uint64_t got[SIM_CHANNELS_MAX] = {0};
    const char *last = r->round_after, *peer = s->peers[r->peer].name;
    for (uint32_t i = 0, c = 0; i < page->count; i++) {
        int64_t attempt = sim_check_identify(s, &s->peers[r->peer], page->msgs[i], &c);
        if (attempt < 0) return;
        got[c] = page->msgs[i]->seq;
        if (!sim_tree_keeps(s, s->attempts[attempt].publish) || !matches(s, r, c) ||
            got[c] > r->range.last || !sorts_before(last, s->channels[c].name))
            sim_fail(s, "%s has a wrong value in a round of %s", peer, r->name);
        last = s->channels[c].name;
        SIM_COVER(s, TREE_VALUES);
    }
    for (uint32_t c = 0; c < s->o.channels; c++) {
        const char *name = s->channels[c].name;
        if (!matches(s, r, c) || !sorts_before(r->round_after, name) ||
            (page->position.partial && sorts_before(last, name)))
            continue;
        uint64_t want = newest_value(s, c, r->range.epoch);
        bool expired = got[c] == 0 && (s->o.expiring >> c & 1) != 0;
        if (want != 0 && want <= r->range.last && got[c] != want && !expired)
            sim_fail(s, "%s lacks the value of %s, offset %" PRIu64, peer, name, want);
    }
    (void)snprintf(r->round_after, sizeof r->round_after, "%s",
                   page->position.partial && page->count != 0 ? last : "");
}

static void take_page(struct sim *s, struct tree_client *r, const struct log_page *page)
{
    SIM_TRACE(s, "%s PAGE of %s after=%" PRIu64 " round=%d count=%u first=%" PRIu64 " seq=%" PRIu64,
              s->peers[r->peer].name, r->name, r->range.after, (int)r->range.round, page->count,
              page->position.first_seq, page->position.seq);
    if (page->err != DUN_OK || page->position.epoch != r->at.epoch) return;
    if (r->range.round != LOG_NO_ROUND)
        take_values(s, r, page);
    else
        take_messages(s, r, page);
}

/* ---- reading ---- */

static bool is_at_edge(const struct sim *s, const struct tree_client *r)
{
    return !sim_is_voter(s, r->peer);
}

static struct node_status status_of(const struct sim_peer *p)
{
    struct node_status now;
    node_status(p->node, &now);
    return now;
}

static void request(struct sim *s, const struct tree_client *r, enum edge_request_type type,
                    uint64_t cookie)
{
    struct edge_request q = {.type = type,
                             .turn = status_of(&s->peers[r->peer]).edge.turn,
                             .cookie = cookie,
                             .channel = dun_slice_str(r->name),
                             .range = r->range};
    dun_err e =
        sim_peer_command(s, r->peer, &(struct node_event){.type = NODE_EV_EDGE, .edge = &q});
    if (e != DUN_OK)
        sim_fail(s, "%s refuses a request for %s: %s", s->peers[r->peer].name, r->name,
                 dun_err_text(e));
}

/* Asks for the messages after the reader's position, or for the values up to there. */
static void fetch(struct sim *s, struct tree_client *r, enum log_round round, uint64_t last)
{
    r->range = (struct log_range){.epoch = r->at.epoch,
                                  .after = round == LOG_NO_ROUND ? r->at.seq : 0,
                                  .last = last,
                                  .count_max = s->faults_on ? 1 + pick(s, READ_MAX) : 1000,
                                  .bytes_max = EDGE_PAGE_BYTES_MAX,
                                  .from_source = true,
                                  .round = round};
    if (round != LOG_NO_ROUND) r->range.after_name = dun_slice_str(r->round_after);
    if (round != LOG_NO_ROUND && s->faults_on) r->range.count_max = 1 + pick(s, 2);
    if (is_at_edge(s, r))
        request(s, r, EDGE_READ, r->asked = ++s->trees->cookie);
    else
        r->walk = tree_walk_create(dun_slice_str(r->name), &r->range);
}

static void step_walk(struct sim *s, struct tree_client *r)
{
    uint64_t work = 0;
    if (!tree_walk_step(r->walk, s->peers[r->peer].store, s->trees->group, &work)) return;
    struct log_page page = tree_walk_page(r->walk);
    take_page(s, r, &page);
    end_walk(r);
}

static void read_cache(struct sim *s, struct tree_client *r, uint64_t head)
{
    while (r->at.seq < head && !s->failed) {
        struct store_msg *m = NULL;
        uint32_t count = 0;
        if (store_read(s->peers[r->peer].store, s->trees->group, dun_slice_str(r->name), r->at.seq,
                       &m, 1, &count) != DUN_OK) {
            fetch(s, r, LOG_NO_ROUND, head);
            return;
        }
        deliver(s, r, m);
        store_msg_unref(m);
    }
}

/* At a voter, every name in a tree is at the tree's head. */
static struct store_position position_at(const struct sim *s, const struct sim_peer *p,
                                         const char *name)
{
    return store_position(p->store, s->trees->group,
                          dun_slice_str(p->cached ? name : SIM_TREE ":any"));
}

static void read_on(struct sim *s, struct tree_client *r)
{
    struct store_position pos = position_at(s, &s->peers[r->peer], r->name);
    if (pos.epoch == 0) return;
    /* The other readers of the simulator check that a new epoch has a reason. */
    if (pos.epoch != r->at.epoch) r->at = (struct sim_cursor){true, pos.epoch, pos.seq};
    if (r->round_after[0] != '\0' || (s->o.valued != 0 && chance(s, ROUND_PPM)))
        fetch(s, r, LOG_ROUND_VALUES, r->at.seq < pos.seq ? r->at.seq : pos.seq);
    else if (is_at_edge(s, r))
        read_cache(s, r, pos.seq);
    else if (r->at.seq < pos.seq)
        fetch(s, r, LOG_NO_ROUND, pos.seq);
}

static void choose_peer(struct sim *s, struct tree_client *r)
{
    bool to_edge = s->o.edges && chance(s, 700000);
    r->peer = to_edge ? s->o.voters + pick(s, s->o.guests) : pick(s, s->o.voters);
    struct sim_peer *p = &s->peers[r->peer];
    if (!p->up || p->paused || p->broken || p->cached != to_edge || !status_of(p).ready) return;
    r->life = p->life;
    r->connected = true;
    if (!to_edge) return;
    for (uint32_t c = 0; c < s->o.channels; c++)
        if (strcmp(s->channels[c].name, r->name) == 0 && position_at(s, p, r->name).epoch == 0)
            p->shown[c].valid = false;
    request(s, r, EDGE_OPEN, r->opened = r->asked = ++s->trees->cookie);
}

static void look(struct sim *s, struct tree_client *r)
{
    const struct sim_peer *p = &s->peers[r->peer];
    bool gone = !p->up || p->life != r->life || p->broken || p->cached != is_at_edge(s, r);
    if (!r->connected) {
        choose_peer(s, r);
    } else if (gone || (!p->paused && s->faults_on && chance(s, MOVE_PPM))) {
        if (!gone && is_at_edge(s, r)) request(s, r, EDGE_CLOSE, r->opened);
        end_walk(r);
        r->connected = false;
        r->asked = 0;
    } else if (p->paused || r->asked != 0 || (r->slow && s->faults_on && chance(s, 900000))) {
        return;
    } else {
        if (r->walk == NULL) read_on(s, r);
        if (r->walk != NULL) step_walk(s, r);
    }
}

void sim_tree_sample(struct sim *s)
{
    for (uint32_t i = 0; i < READERS && !s->failed; i++)
        look(s, &s->trees->readers[i]);
    const struct sim_peer *p = &s->peers[pick(s, s->o.voters)];
    if (p->up && !p->cached && chance(s, 200000)) store_check(p->store, s->trees->group);
}

void sim_tree_offer(struct sim *s, const struct node_out *out)
{
    for (struct tree_client *r = s->trees->readers; r < s->trees->readers + READERS; r++) {
        for (uint32_t i = 0; i < out->reply_count && r->asked != 0; i++)
            if (out->replies[i].cookie == r->asked) r->asked = 0;
        for (uint32_t i = 0; i < out->page_count && r->asked != 0; i++) {
            if (out->pages[i].cookie != r->asked) continue;
            r->asked = 0;
            take_page(s, r, &out->pages[i]);
            SIM_COVER(s, TREE_EDGE_PAGES);
        }
    }
}

bool sim_tree_converged(const struct sim *s, const struct sim_peer *voter, char *why, size_t size)
{
    struct store_position end = position_at(s, voter, NULL);
    for (const struct tree_client *r = s->trees->readers; r < s->trees->readers + READERS; r++) {
        if (r->at.epoch == end.epoch && next_match(s, r, end.seq) == 0) continue;
        (void)snprintf(why, size, "the reader of %s at %s is at offset %" PRIu64 " of %" PRIu64,
                       r->name, s->peers[r->peer].name, r->at.seq, end.seq);
        return false;
    }
    return true;
}

void sim_tree_check_values(struct sim *s, const struct sim_peer *p)
{
    struct store_position end = position_at(s, p, NULL);
    struct tree_client r = {
        .name = SIM_TREE ":#", .peer = p->index, .at = {true, end.epoch, end.seq}};
    fetch(s, &r, LOG_ROUND_VALUES, end.seq);
    while (r.walk != NULL)
        step_walk(s, &r);
}
