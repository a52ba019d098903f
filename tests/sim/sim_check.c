/* tests/sim/sim_check.c: what must hold after every step of every peer.
 *
 * (1) One order: what op is, within an era of a group, is the same on
 *     every peer that ever reports it, and no peer passes over it.
 * (2) A position (channel, epoch, seq) never names two messages.
 * (3) No gap and no repeat: between two resyncs each peer reports seq + 1.
 * (4) An attempt is committed once; a key names one message (in the loss
 *     profile: one within an epoch).
 * (5) What was surely refused is not committed.
 * (6) Default profile: the epoch never moves, also when channels are dropped, and ops go on in one
 *     history.
 * (7) Equal commit numbers (after a loss: of one view) mean equal digests.
 * (8) Within a life a peer's view never goes down, and under one id it never gives up memory. Only
 *     its vote for a founding that has lost is void, or for an era that a SEAL has overtaken.
 * (9) A peer that reads its groups reports exactly what they apply. */
#include "sim.h"

#include "base/alloc.h"
#include "cluster/vsr/vsr.h"
#include "store/cache.h"

#include <stdlib.h>

enum { READ_MAX = 64, OP_MAX = 1 << 20 };

static struct sim_history *history_of(struct sim *s, uint32_t group, uint64_t era)
{
    struct sim_group *g = &s->groups[group];
    if (!sim_loss_possible(s)) era = 0; /* nothing is lost, so all of it is one history */
    for (uint32_t i = g->history_count; i > 0; i--)
        if (g->histories[i - 1].era == era) return &g->histories[i - 1];
    if (g->history_count == SIM_ERAS_MAX) {
        sim_fail(s, "group %u re-forms without end", group);
        return NULL;
    }
    struct sim_history *h = &g->histories[g->history_count++];
    *h = (struct sim_history){.era = era};
    return h;
}

static struct sim_entry *entry_of(struct sim *s, struct sim_history *h, uint64_t op)
{
    if (op == 0 || op > OP_MAX) {
        sim_fail(s, "op %" PRIu64 " is reported", op);
        return NULL;
    }
    if (op >= h->op_cap) {
        uint64_t cap = h->op_cap == 0 ? 256 : h->op_cap;
        while (cap <= op)
            cap *= 2;
        h->ops = dun_realloc(h->ops, cap * sizeof *h->ops);
        memset(h->ops + h->op_cap, 0, (cap - h->op_cap) * sizeof *h->ops);
        h->op_cap = cap;
    }
    return &h->ops[op];
}

static struct sim_positions *positions_of(struct sim *s, uint32_t channel, uint64_t epoch, bool add)
{
    struct sim_channel *c = &s->channels[channel];
    for (uint32_t i = c->epoch_count; i > 0; i--)
        if (c->epochs[i - 1].epoch == epoch) return &c->epochs[i - 1];
    if (!add) return NULL;
    if (c->epoch_count == SIM_EPOCHS_MAX) {
        sim_fail(s, "%s has more than %d epochs", c->name, SIM_EPOCHS_MAX);
        return NULL;
    }
    if (c->epochs == NULL) c->epochs = dun_calloc(SIM_EPOCHS_MAX, sizeof *c->epochs);
    struct sim_positions *p = &c->epochs[c->epoch_count++];
    *p = (struct sim_positions){.epoch = epoch};
    return p;
}

int64_t sim_check_at(const struct sim *s, uint32_t channel, uint64_t epoch, uint64_t seq)
{
    const struct sim_channel *c = &s->channels[channel];
    for (uint32_t i = c->epoch_count; i > 0; i--) {
        const struct sim_positions *p = &c->epochs[i - 1];
        if (p->epoch != epoch) continue;
        return seq < p->cap && p->attempts[seq] != 0 ? (int64_t)p->attempts[seq] - 1 : -1;
    }
    return -1;
}

bool sim_check_follows(const struct sim *s, uint32_t channel, uint64_t epoch, uint64_t after,
                       uint64_t seq)
{
    while (sim_in_tree(s, channel) && after + 1 < seq &&
           sim_check_at(s, channel, epoch, after + 1) < 0)
        after++;
    return seq == after + 1;
}

bool sim_check_is_end(const struct sim *s, uint32_t channel, uint64_t after,
                      const struct store_position *pos)
{
    return after >= pos->seq || sim_check_follows(s, channel, pos->epoch, after, pos->seq + 1);
}

int64_t sim_check_identify(struct sim *s, struct sim_peer *p, const struct store_msg *m,
                           uint32_t *channel)
{
    uint32_t c = 0;
    while (c < s->o.channels && !dun_slice_is(store_msg_origin(m), s->channels[c].name))
        c++;
    char text[32] = "";
    memcpy(text, m->data.data, m->data.len < sizeof text ? m->data.len : sizeof text - 1);
    char *end = text;
    unsigned long publish = text[0] == '"' ? strtoul(text + 1, &end, 10) : 0;
    unsigned long attempt = *end == '.' ? strtoul(end + 1, &end, 10) : s->attempt_count;
    if (c == s->o.channels || attempt >= s->attempt_count ||
        s->attempts[attempt].publish != publish || s->publishes[publish].channel != c) {
        sim_fail(s, "%s delivers a message nobody published: channel '%s' data '%.31s'", p->name,
                 m->channel, text);
        return -1;
    }
    struct dun_buf want = {0};
    sim_attempt_data(s, (uint32_t)attempt, &want);
    bool same = dun_slice_eq(dun_buf_view(&want), m->data);
    dun_buf_deinit(&want);
    if (!same) sim_fail(s, "%s delivers attempt %lu with other bytes", p->name, attempt);
    *channel = c;
    return same ? (int64_t)attempt : -1;
}

/* The log's time alone is no excuse: a fault may have moved it ahead. */
static bool key_may_expire(struct sim *s, const struct sim_publish *pub,
                           const struct store_msg *repeat)
{
    bool few_keys = s->o.keys_max != 0 || s->o.max_memory < DUN_KEYS_SHARE * DUN_KEYS_BYTES_MIN;
    uint64_t kept_ms = few_keys ? DUN_IDEMPOTENCY_KEEP_MS : DUN_IDEMPOTENCY_TTL_MS;
    return repeat->time_ms >= pub->position_time_ms + kept_ms &&
           sim_clock_may_have_aged(s, pub->position_sent_us, kept_ms);
}

/* The first report of a position. */
static void position_new(struct sim *s, uint32_t channel, const struct store_msg *m,
                         uint32_t attempt)
{
    struct sim_positions *pos = positions_of(s, channel, m->epoch, true);
    if (pos == NULL) return;
    if (m->seq >= pos->cap) {
        uint64_t cap = pos->cap == 0 ? 64 : pos->cap;
        while (cap <= m->seq)
            cap *= 2;
        pos->attempts = dun_realloc(pos->attempts, cap * sizeof *pos->attempts);
        memset(pos->attempts + pos->cap, 0, (cap - pos->cap) * sizeof *pos->attempts);
        pos->cap = cap;
    }
    pos->attempts[m->seq] = attempt + 1;
    if (m->seq > pos->seq_max) pos->seq_max = m->seq;
    sim_order_check(s, pos, m->seq);
    struct sim_attempt *a = &s->attempts[attempt];
    struct sim_publish *pub = &s->publishes[a->publish];
    a->committed++;
    pub->position_count++;
    if (a->definitely_not)
        sim_fail(s, "attempt %u was refused for certain, but is committed", attempt);
    if (!a->submitted) sim_fail(s, "attempt %u is committed before it was submitted", attempt);
    bool again = pub->position_count > 1 && (sim_loss_barred(s) || pub->position_epoch == m->epoch);
    if (again && pub->keyed && a->committed == 1 && key_may_expire(s, pub, m)) {
        pub->expired = true;
        SIM_COVER(s, KEYS_EXPIRED);
    } else if (again && (pub->keyed || a->committed > 1))
        sim_fail(s,
                 "publish %u (%s) is committed twice in %s: attempt %u at epoch %" PRIu64
                 " seq %" PRIu64,
                 a->publish, pub->keyed ? "one key" : "one attempt", m->channel, attempt, m->epoch,
                 m->seq);
    pub->position_epoch = m->epoch;
    pub->position_time_ms = m->time_ms;
    pub->position_sent_us = a->at_us;
}

static void entry_new(struct sim *s, struct sim_peer *p, const struct node_commit *c,
                      struct sim_history *h, const struct sim_entry *e)
{
    struct sim_group *g = &s->groups[c->group];
    if (c->op > h->op_max) h->op_max = c->op;
    s->commits++;
    if (sim_check_at(s, e->channel, e->epoch, e->seq) < 0)
        sim_config_check_entry(s, p, c->group, h->era);
    int64_t at = sim_check_at(s, e->channel, e->epoch, e->seq);
    if (at >= 0 && (at != e->attempt || !sim_loss_possible(s))) {
        sim_fail(s,
                 "epoch %" PRIu64 " seq %" PRIu64 " of %s names attempt %" PRId64
                 " and attempt %u (group %u op %" PRIu64 " on %s)",
                 e->epoch, e->seq, s->channels[e->channel].name, at, e->attempt, c->group, c->op,
                 p->name);
        return;
    }
    if (at < 0) position_new(s, e->channel, c->msg, e->attempt);
    uint32_t index = (uint32_t)(h - g->histories);
    for (uint32_t i = 0; i < s->o.voters; i++) {
        struct sim_peer *q = &s->peers[i];
        if (q->up && q != p && q->range_era[c->group] == index &&
            q->range_first[c->group] <= c->op && c->op <= q->range_last[c->group])
            sim_fail(s, "group %u op %" PRIu64 ": %s delivers attempt %u, %s had passed it",
                     c->group, c->op, p->name, e->attempt, q->name);
    }
}

static void cursor_check(struct sim *s, struct sim_peer *p, const struct sim_entry *e)
{
    struct sim_cursor *c = &p->cursor[e->channel];
    bool next = c->epoch == e->epoch && e->seq == c->seq + 1;
    bool first = (c->seq == 0 || c->epoch != e->epoch) && e->seq == 1U + sim_in_tree(s, e->channel);
    bool carried = sim_loss_possible(s) && e->seq == c->seq + 1;
    if (!next && !first && !carried)
        sim_fail(s,
                 "%s delivers %s epoch %" PRIu64 " seq %" PRIu64 " after epoch %" PRIu64
                 " seq %" PRIu64,
                 p->name, s->channels[e->channel].name, e->epoch, e->seq, c->epoch, c->seq);
}

/* The peer went from its last op to @op without a report in between. */
static void pass(struct sim *s, struct sim_peer *p, uint32_t group, const struct sim_history *h,
                 uint64_t op)
{
    for (uint64_t i = p->range_last[group] + 1; i < op && i <= h->op_max; i++)
        if (h->ops[i].known) {
            sim_fail(s, "group %u op %" PRIu64 ": %s passes over attempt %u that %s delivered",
                     group, i, p->name, h->ops[i].attempt, s->peers[h->ops[i].reporter].name);
            return;
        }
    if (op > p->range_last[group] + 1) p->range_last[group] = op - 1;
}

static void check_commit(struct sim *s, struct sim_peer *p, const struct node_commit *c,
                         uint64_t era, bool resync)
{
    if (c->group >= s->o.groups || c->msg == NULL) {
        sim_fail(s, "%s reports a commit of group %u without message", p->name, c->group);
        return;
    }
    uint32_t channel = 0;
    int64_t attempt = sim_check_identify(s, p, c->msg, &channel);
    struct sim_history *h = attempt < 0 ? NULL : history_of(s, c->group, era);
    struct sim_entry *e = h == NULL ? NULL : entry_of(s, h, c->op);
    if (e == NULL) return;
    sim_hash(s, c->op << 24 ^ (uint64_t)c->group << 16 ^ (uint64_t)attempt);
    SIM_TRACE(s,
              "%s COMMIT group=%u op=%" PRIu64 " %s epoch=%" PRIu64 " seq=%" PRIu64
              " attempt=%" PRId64 " publish=%u",
              p->name, c->group, c->op, c->msg->channel, c->msg->epoch, c->msg->seq, attempt,
              s->attempts[attempt].publish);
    struct sim_entry now = {.known = true,
                            .channel = channel,
                            .attempt = (uint32_t)attempt,
                            .reporter = p->index,
                            .seq = c->msg->seq,
                            .epoch = c->msg->epoch};
    if (s->channels[channel].group != c->group)
        sim_fail(s, "%s delivers %s in group %u", p->name, c->msg->channel, c->group);
    if (e->known && (e->channel != channel || e->attempt != now.attempt || e->seq != now.seq ||
                     e->epoch != now.epoch))
        sim_fail(s,
                 "group %u op %" PRIu64 ": %s delivered %s seq %" PRIu64 " attempt %u, %s %s seq"
                 " %" PRIu64 " attempt %u",
                 c->group, c->op, s->peers[e->reporter].name, s->channels[e->channel].name, e->seq,
                 e->attempt, p->name, c->msg->channel, now.seq, now.attempt);
    if (!e->known) {
        *e = now;
        entry_new(s, p, c, h, e);
    }
    if (s->failed) return;
    if (!resync) {
        if (c->op <= p->range_last[c->group])
            sim_fail(s, "%s reports group %u op %" PRIu64 " after op %" PRIu64, p->name, c->group,
                     c->op, p->range_last[c->group]);
        pass(s, p, c->group, h, c->op);
        cursor_check(s, p, &now);
        uint32_t index = (uint32_t)(h - s->groups[c->group].histories);
        /* A log that went over into a new era: only from here on it is that one's. */
        if (p->range_era[c->group] != index) p->range_first[c->group] = c->op;
        p->range_era[c->group] = index;
        p->range_last[c->group] = c->op;
    }
    /* All channels of the tree are at its head, so cursor_check() finds a hole in its offsets. */
    for (uint32_t i = 0; i < s->o.channels; i++)
        if (i == channel || (sim_in_tree(s, i) && sim_in_tree(s, channel)))
            p->cursor[i] = (struct sim_cursor){true, now.epoch, now.seq};
}

/* The log moved by itself: what it holds must be what was delivered. */
static void adopt_channel(struct sim *s, struct sim_peer *p, uint32_t channel)
{
    struct sim_channel *c = &s->channels[channel];
    struct dun_slice name = dun_slice_str(c->name);
    struct store_position pos = store_log_position(p->store, c->group, name);
    p->cursor[channel] = (struct sim_cursor){true, pos.epoch, pos.seq};
    uint64_t after = pos.first_seq == 0 ? 0 : pos.first_seq - 1;
    while (!s->failed && !sim_check_is_end(s, channel, after, &pos)) {
        struct store_msg *m[READ_MAX];
        uint32_t count = 0;
        if (store_log_read(p->store, c->group, name, after, m, READ_MAX, &count) != DUN_OK ||
            count == 0) {
            sim_fail(s, "%s cannot read %s after seq %" PRIu64 " of %" PRIu64, p->name, c->name,
                     after, pos.seq);
            return;
        }
        for (uint32_t i = 0; i < count; i++) {
            uint32_t same = 0;
            int64_t attempt = sim_check_identify(s, p, m[i], &same);
            int64_t at = sim_check_at(s, channel, m[i]->epoch, m[i]->seq);
            if (attempt >= 0 && at != attempt && (at >= 0 || !sim_loss_possible(s)))
                sim_fail(s,
                         "%s holds attempt %" PRId64 " at %s epoch %" PRIu64 " seq %" PRIu64
                         ", delivered there: %" PRId64,
                         p->name, attempt, c->name, m[i]->epoch, m[i]->seq, at);
            if (!sim_check_follows(s, channel, m[i]->epoch, after, m[i]->seq))
                sim_fail(s, "%s: the log of %s jumps from seq %" PRIu64 " to %" PRIu64, p->name,
                         c->name, after, m[i]->seq);
            after = m[i]->seq;
            store_msg_unref(m[i]);
        }
    }
}

static void adopt_group(struct sim *s, struct sim_peer *p, uint32_t group,
                        const struct node_group *now)
{
    struct sim_history *h = history_of(s, group, now->log_era);
    if (h == NULL) return;
    p->range_first[group] = now->commit + 1;
    p->range_last[group] = now->commit;
    p->range_era[group] = (uint32_t)(h - s->groups[group].histories);
    for (uint32_t c = 0; c < s->o.channels; c++)
        if (s->channels[c].group == group) adopt_channel(s, p, c);
}

int64_t sim_check_epoch(const struct sim *s, uint32_t group, uint64_t epoch)
{
    const struct sim_group *g = &s->groups[group];
    for (uint32_t i = g->epoch_count; i > 0; i--)
        if (g->epochs[i - 1] == epoch) return i - 1;
    return -1;
}

/* Each epoch of a group appears first with whoever is ahead. One step may pass several, which
 * channels may have: after a loss they rise from the number of @era. */
static void epoch_new(struct sim *s, uint32_t group, uint64_t epoch, uint64_t era)
{
    enum { PASSED_MAX = 1000 };
    struct sim_group *g = &s->groups[group];
    if (sim_check_epoch(s, group, epoch) >= 0) return;
    uint64_t last = g->epoch_count == 0 ? 0 : g->epochs[g->epoch_count - 1];
    uint64_t next = epoch;
    if (last < epoch && epoch - last < PASSED_MAX)
        next = last + 1;
    else if (era < epoch && epoch - era < PASSED_MAX)
        next = era;
    for (; next <= epoch; next++) {
        if (g->epoch_count == g->epoch_cap) {
            g->epoch_cap = g->epoch_cap == 0 ? 16 : 2 * g->epoch_cap;
            g->epochs = dun_realloc(g->epochs, g->epoch_cap * sizeof *g->epochs);
        }
        g->epochs[g->epoch_count++] = next;
    }
}

/* What a peer says must hold for as long as it lives: (8). */
static void check_life(struct sim *s, struct sim_peer *p, uint32_t group,
                       const struct node_group *now)
{
    /* What incomplete files held binds nobody, so the peer may drop it (cluster/vsr/vsr_seed.c). */
    if (p->journal != NULL && !p->was_normal[group] && now->status == VSR_RECOVERING)
        p->had[group] = *now;
    const struct node_group *had = &p->had[group];
    bool void_vote = had->status == VSR_RECOVERING && now->status != VSR_RECOVERING &&
                     had->view >> VSR_VIEW_NUMBER_BITS == 1;
    void_vote |= had->era != had->log_era && now->log_era == had->log_era &&
                 now->log_view >> VSR_VIEW_NUMBER_BITS >= had->view >> VSR_VIEW_NUMBER_BITS;
    if (!void_vote && (now->era < had->era || (now->era == had->era && now->view < had->view)))
        sim_fail(s,
                 "%s: group %u goes back from view %" PRIu64 ".%" PRIu64 " to %" PRIu64 ".%" PRIu64,
                 p->name, group, had->era, had->view, now->era, now->view);
    if (now->commit < had->commit)
        sim_fail(s, "%s: group %u goes back from op %" PRIu64 ", committed, to %" PRIu64, p->name,
                 group, had->commit, now->commit);
    if (now->status == VSR_RECOVERING && p->was_normal[group])
        sim_fail(s, "%s: group %u gives up its memory, %" PRIu64 " operations", p->name, group,
                 had->commit);
    p->had[group] = *now;
}

static void check_group(struct sim *s, struct sim_peer *p, uint32_t group, bool resync)
{
    struct node_group now;
    node_group(p->node, group, &now);
    const struct node_group *had = &p->had[group];
    if (!resync && now.commit == had->commit && now.status == had->status &&
        now.view == had->view && now.era == had->era && now.log_era == had->log_era &&
        now.op == had->op)
        return; /* as after the last step: most are */
    if (sim_config_founds_too_late(s, p, group, &now)) return;
    struct sim_group *g = &s->groups[group];
    bool seal_step =
        now.sealing != had->sealing || (now.log_view ^ had->log_view) >> VSR_VIEW_NUMBER_BITS != 0;
    if (seal_step && s->o.seal_aim_ppm != 0) sim_change_aim(s, p->index);
    /* A peer can commit and then leave its view within one step, as a stopping primary does. */
    bool committed = had->status == VSR_NORMAL && now.commit > had->commit;
    sim_config_check(s, p, group, &now);
    check_life(s, p, group, &now);
    if (now.status == VSR_NORMAL || committed) {
        /* The first operation that commits gives the epoch: the only one without a loss. */
        uint64_t epoch = store_group_epoch(p->store, group);
        if (g->epoch_first == 0) g->epoch_first = epoch;
        if (epoch != p->epoch_seen[group]) epoch_new(s, group, epoch, now.log_era);
        p->epoch_seen[group] = epoch;
        if (sim_loss_barred(s) && epoch != 0 && epoch != g->epoch_first)
            sim_fail(s, "%s: group %u has a new epoch %" PRIu64 " after %" PRIu64, p->name, group,
                     epoch, g->epoch_first);
    }
    if (now.status == VSR_NORMAL && !p->was_normal[group]) {
        SIM_TRACE(s, "%s NORMAL group=%u", p->name, group);
        SIM_COVER(s, RECOVERIES);
        p->was_normal[group] = true;
    }
    if (resync) {
        adopt_group(s, p, group, &now);
    } else if (p->was_normal[group] && now.commit > p->range_last[group]) {
        struct sim_history *h = history_of(s, group, now.log_era);
        if (h != NULL) pass(s, p, group, h, now.commit + 1);
    }
}

void sim_check_observe(void *peer, const struct vsr_applied *a)
{
    struct sim_peer *p = peer;
    p->resync[a->group] |= a->result.resync;
    if (a->result.msg == NULL) return;
    if (p->applied_count == p->applied_cap) {
        p->applied_cap = p->applied_cap == 0 ? 16 : 2 * p->applied_cap;
        p->applied = dun_realloc(p->applied, p->applied_cap * sizeof *p->applied);
    }
    p->applied[p->applied_count++] =
        (struct node_commit){a->group, a->op, store_msg_ref(a->result.msg)};
}

/* (9) */
static void check_reported(struct sim *s, struct sim_peer *p)
{
    const struct node_out *out = node_out(p->node);
    bool same = out->commit_count - p->commits_seen == p->applied_count;
    for (uint32_t i = 0; i < p->applied_count && same; i++)
        same = out->commits[p->commits_seen + i].msg == p->applied[i].msg;
    for (uint32_t g = 0; g < s->o.groups; g++)
        same &= !p->resync[g] || (out->resync_any && out->resync[g]);
    if (!same) sim_fail(s, "%s does not report what its groups have applied", p->name);
    p->commits_seen = out->commit_count;
}

static void check_groups(struct sim *s, struct sim_peer *p)
{
    for (uint32_t i = 0; i < p->applied_count; i++) {
        const struct node_commit *c = &p->applied[i];
        struct node_group now;
        node_group(p->node, c->group, &now);
        bool barrier = c->msg->channel[0] == '~';
        if (!barrier && !s->failed) check_commit(s, p, c, now.log_era, p->resync[c->group]);
        store_msg_unref(c->msg);
    }
    p->applied_count = 0;
    for (uint32_t g = 0; g < s->o.groups; g++) {
        if (!s->failed) check_group(s, p, g, p->resync[g]);
        p->resync[g] = false;
    }
}

void sim_check_step(struct sim *s, struct sim_peer *p)
{
    if (!sim_is_voter(s, p->index)) {
        if (p->applied_count != 0) sim_fail(s, "%s holds groups, but nobody wants it", p->name);
        return;
    }
    if (!p->cached) check_reported(s, p);
    if (dun_id_equal(node_id(p->node), p->id)) check_groups(s, p); /* else it has dropped them */
}

static void reset_groups(struct sim *s, struct sim_peer *p)
{
    for (uint32_t g = 0; g < s->o.groups; g++) {
        p->range_first[g] = 1;
        p->range_last[g] = 0;
        p->range_era[g] = 0;
        p->epoch_seen[g] = 0;
        p->had[g] = (struct node_group){0};
    }
    memset(p->cursor, 0, sizeof p->cursor);
}

void sim_check_groups_new(struct sim *s, struct sim_peer *p)
{
    reset_groups(s, p);
    memset(p->was_normal, 0, sizeof p->was_normal);
    memset(p->on_disk, 0, sizeof p->on_disk);
}

void sim_check_start(struct sim *s, struct sim_peer *p)
{
    p->commits_seen = 0;
    if (p->keeps_id)
        reset_groups(s, p);
    else
        sim_check_groups_new(s, p);
    if (p->journal == NULL) return;
    memset(p->resync, true, sizeof p->resync); /* the store has what the files had */
    check_groups(s, p);
}

/* What the digests of a group stand for: unchanged, they need no new look. */
static uint64_t standing(const struct sim *s, uint32_t group)
{
    uint64_t sum = 1;
    for (uint32_t i = 0; i < s->o.voters; i++) {
        const struct sim_peer *p = &s->peers[i];
        struct node_group now = {0};
        if (p->up && p->was_normal[group]) node_group(p->node, group, &now);
        sum = (sum ^ p->life ^ now.commit << 16 ^ now.log_era << 40) * 0x9e3779b97f4a7c15u;
    }
    return sum;
}

static void check_digest(struct sim *s, uint32_t group)
{
    for (uint32_t i = 0; i < s->o.voters; i++) {
        const struct sim_peer *a = &s->peers[i];
        if (!a->up || !a->was_normal[group]) continue;
        struct node_group x;
        node_group(a->node, group, &x);
        uint64_t digest = 0;
        for (uint32_t j = i + 1; j < s->o.voters; j++) {
            const struct sim_peer *b = &s->peers[j];
            if (!b->up || !b->was_normal[group]) continue;
            struct node_group y;
            node_group(b->node, group, &y);
            if (x.log_era != y.log_era || x.commit != y.commit) continue;
            /* Who leads a new era that nobody has joined yet still holds what was
             * committed in the last one; the next view may begin without it. */
            if (sim_loss_possible(s) && x.log_view != y.log_view) continue;
            if (digest == 0) digest = store_digest(a->store, group);
            if (digest != store_digest(b->store, group))
                sim_fail(s, "group %u at op %" PRIu64 ": %s and %s hold different state", group,
                         x.commit, a->name, b->name);
            break; /* the next one compares with that one */
        }
    }
}

void sim_check_digests(struct sim *s, bool all)
{
    for (uint32_t g = 0; g < s->o.groups; g++) {
        uint64_t now = standing(s, g);
        if (!all && now == s->groups[g].digested) continue;
        s->groups[g].digested = now;
        check_digest(s, g);
    }
}
