/* tests/sim/hub/tree/oracle.c: judges what a client is told, by the plain list of all messages.
 * (1) A subscription gets exactly the matching messages after its position, in order, or a gap.
 * (2) A gap means that a peer has lost a matching message, that a mark may hide one, that the era has
 *     changed, or that the client has left in the middle of a round.
 * (3) A new subscription, and one after a gap, begins after all that was committed when it asked. It has
 *     each last value up to its position before it has that position, and a value of each channel
 *     that has had one all along (T2). If its round leaves out a newer message, it is told so, and one is lost.
 * (4) A conflated subscription may skip a message that has a successor, and may repeat one. No channel
 *     goes backwards.
 * (5) A subscription is granted if, and only if, one grant matches every channel that it matches.
 * (6) When the faults have ended, every client gets all that is left.
 * (7) A new subscription whose link carries the live traffic gets one round, and no gap (T1).
 * (8) A deletion is a message if it is announced, which no round leaves out. Its value is in no later round (T6). */
#include "tests/sim/hub/tree/model.h"

#include <stdlib.h>

struct scene {
    struct model *model;
    const struct client *client;
    struct cursor *at;
};

static void require(const struct scene *s, bool holds, const char *what, uint64_t number)
{
    static const char *const transports[] = {"WebSocket", "one stream", "many streams", "poll"};
    const struct model *m = s->model;
    const struct client *c = s->client;
    if (holds) return;
    printf("seed %llu, step %llu, client %d (%s%s%s%s), %s at %u:%u: %s %llu\n",
           (unsigned long long)m->seed, (unsigned long long)m->step, (int)(c - m->clients),
           transports[c->transport],
           c->sock.hub != NULL && c->sock.hub == edge_hub(m) ? ", at the edge" : "",
           s->at->conflated ? ", conflated" : "", s->at->filtered ? ", filtered" : "", s->at->text,
           s->at->era, s->at->seq, what, (unsigned long long)number);
    fflush(stdout);
    _Exit(ORACLE_STATUS);
}

static bool matches(const struct scene *s, const struct message *x)
{
    return x->channel != NO_CHANNEL &&
           name_matches(&s->at->pattern, &s->model->channels[x->channel]);
}

static bool is_wanted(const struct scene *s, const struct message *x)
{
    return matches(s, x) && (x->deletes ? s->model->mix.announces : x->tagged || !s->at->filtered);
}

static const struct era *era_of(const struct scene *s)
{
    return &s->model->eras[s->at->era];
}

/* ---- (5) ---- */

bool oracle_grants(const struct model *m, const struct cursor *at)
{
    for (size_t i = 0; i < DUN_COUNT(m->grants); i++)
        if (name_contains(m, &m->grants[i], &at->pattern)) return true;
    return !m->mix.has_grants;
}

void oracle_refused(struct model *m, const struct client *c)
{
    struct cursor first = c->cursors[0];
    bool all = true;
    for (uint32_t i = 0; i < c->cursor_count; i++)
        all = all && oracle_grants(m, &c->cursors[i]);
    require(&(struct scene){m, c, &first}, !all, "is refused; subscriptions:", c->cursor_count);
    tally.refusals++;
}

/* ---- (3) ---- */

void oracle_ask(const struct model *m, struct cursor *at)
{
    at->asked.era = m->era;
    at->asked.head = m->eras[m->era].head;
    at->asked.ops = m->op_count;
}

static void check_current(const struct scene *s, uint64_t seq)
{
    const struct cursor *at = s->at;
    require(s, at->era > at->asked.era || seq >= at->asked.head, "begins in the past, at", seq);
}

/* The seq of the next message that replaces or deletes the value of the same channel; 0: there is none. */
static uint32_t next_value(const struct era *e, uint32_t seq)
{
    do
        seq = e->messages[seq].next;
    while (seq != 0 && !e->messages[seq].kept && !e->messages[seq].deletes);
    return seq;
}

/* Whether the value @seq, and all that have replaced it, are values that the client wants. */
static bool stays_valued(const struct scene *s, uint32_t seq)
{
    for (; seq != 0; seq = next_value(era_of(s), seq)) {
        const struct message *x = &era_of(s)->messages[seq];
        if (!x->kept || x->removed_op != 0 || !is_wanted(s, x)) return false;
    }
    return true;
}

static void check_state(const struct scene *s, uint64_t top)
{
    const struct era *e = era_of(s);
    const struct cursor *at = s->at;
    for (uint32_t seq = 1; seq <= top; seq++) {
        const struct message *x = &e->messages[seq];
        if (!is_wanted(s, x)) continue;
        if (x->op < at->asked.ops && at->shown[x->channel] < seq)
            require(s, !stays_valued(s, seq), "has its position without any value since", seq);
        if (x->deletes && at->holds[x->channel])
            require(s, (at->conflated ? x->next : next_value(e, seq)) != 0, "keeps a value despite",
                    seq);
    }
}

/* The client has its position @top, so it must have the values. A newer one comes through its cursor. */
static void check_values(const struct scene *s, uint64_t top)
{
    const struct era *e = era_of(s);
    const struct cursor *at = s->at;
    for (uint32_t channel = 0; channel < s->model->channel_count; channel++) {
        uint32_t value = e->value[channel], shown = at->shown[channel];
        if (value != 0 && value <= top && is_wanted(s, &e->messages[value]))
            require(s,
                    shown >= value || (at->loose && at->conflated && e->messages[value].next != 0),
                    "has its position without the value", value);
        if (shown == 0 || at->loose) continue;
        require(s, shown <= top || (at->conflated && at->stretch.begun),
                "got a value beyond its position:", shown);
        uint32_t next = next_value(e, shown);
        const struct message *x = &e->messages[next];
        bool is_owed =
            is_wanted(s, x) && !at->stretch.told_skipped && !(at->conflated && x->next != 0);
        require(s, next == 0 || next > top || (x->op >= at->asked.ops && !is_owed),
                "got the outdated value", shown);
    }
}

/* ---- (2) ---- */

static bool is_lost(const struct scene *s, const struct message *x)
{
    bool lost = false;
    for (uint32_t i = 0; i < PEERS; i++)
        if (s->client->sock.hub == edge_hub(s->model) ||
            s->client->sock.hub == peer_hub(s->model->peers[i]))
            lost |= x->lost_at[i];
    if (!s->at->conflated) return lost;
    bool may_be_newest = x->next == 0 || x->next > s->at->asked.head;
    return lost && may_be_newest && !(x->kept && x->removed_op == 0);
}

static bool has_loss(const struct scene *s, uint32_t after)
{
    const struct era *e = era_of(s);
    for (uint32_t i = 0; i < PEERS; i++)
        peer_note_losses(s->model->peers[i]);
    for (uint32_t seq = after + 1; seq <= e->head; seq++)
        if (matches(s, &e->messages[seq]) && is_lost(s, &e->messages[seq])) return true;
    return false;
}

static bool is_below_mark(const struct scene *s, uint32_t after)
{
    const struct model *m = s->model;
    for (const struct mark *mark = m->marks; mark < m->marks + m->mark_count; mark++)
        if (mark->seq > after && name_may_hide(&mark->name, &s->at->pattern)) return true;
    return false;
}

/* The seq of the first message in this range that the client is still owed; 0: there is none. */
static uint32_t first_owed(const struct scene *s, uint32_t after, uint64_t last)
{
    const struct era *e = era_of(s);
    for (uint32_t seq = after + 1; seq <= last; seq++) {
        const struct message *x = &e->messages[seq];
        if (!is_wanted(s, x) || s->at->shown[x->channel] == seq) continue;
        if (!s->at->conflated || x->next == 0) return seq;
        tally.conflated_skips++;
    }
    return 0;
}

static void check_gap(const struct scene *s, uint32_t era, const struct told_gap *gap)
{
    const struct cursor *at = s->at;
    bool of_epoch = strcmp(gap->reason, "epoch_changed") == 0;
    require(s, at->placed, "is new, but has a gap up to", gap->to);
    require(s, !at->keeps_up, "keeps up, but has a gap up to", gap->to);
    if (era != at->era) {
        require(s, of_epoch, "is not told of the era", era);
        tally.gaps_by_era++;
    } else if (at->seq == 0) {
        require(s, strcmp(gap->reason, "unknown_position") == 0, "has the wrong gap up to",
                gap->to);
        tally.rounds_broken_off++;
    } else if (!of_epoch && has_loss(s, at->seq)) {
        require(s, gap->from == at->seq + 1, "has a gap that begins at", gap->from);
        tally.gaps_by_loss++;
    } else {
        require(s, is_below_mark(s, at->seq), "has lost nothing, but has a gap up to", gap->to);
        tally.gaps_by_mark++;
    }
}

void oracle_begin(struct model *m, const struct client *c, struct cursor *at, uint32_t era,
                  uint64_t seq, const struct told_gap *gap)
{
    const struct scene *s = &(struct scene){m, c, at};
    bool has_gap = gap->reason[0] != '\0';
    require(s, oracle_grants(m, at), "is granted, and begins at", seq);
    require(s, era >= at->asked.era && era <= m->era, "begins in the wrong era", era);
    require(s, seq <= m->eras[era].head, "begins in the future, at", seq);
    if (at->placed && !has_gap) {
        require(
            s, at->seq != 0 && era == at->era && seq >= at->seq && first_owed(s, at->seq, seq) == 0,
            "silently goes on at", seq);
        at->seq = (uint32_t)seq;
        tally.recoveries++;
        return;
    }
    if (has_gap) check_gap(s, era, gap);
    /* Without values, a pattern goes on right after what it has lost. */
    bool keeps_rest = has_gap && at->seq != 0 && era == at->era;
    require(s, seq == 0 || !has_gap || seq == gap->to, "goes on beyond its gap, at", seq);
    memset(at->shown, 0, sizeof at->shown);
    memset(at->holds, 0, sizeof at->holds);
    memset(&at->stretch, 0, sizeof at->stretch);
    at->stretch.seq = m->eras[era].head;
    at->placed = true;
    at->era = era;
    at->seq = (uint32_t)seq;
    at->in_round = seq == 0;
    if (at->in_round) return;
    if (!keeps_rest) check_current(s, seq);
    check_values(s, seq);
    if (c->transport != POLL) check_state(s, seq); /* a poll tells no position at its start */
}

/* ---- (1) and (4) ---- */

/* The round has a message that was published after it began. */
static void note_in_stretch(const struct scene *s, uint32_t seq)
{
    struct cursor *at = s->at;
    const struct message *x = &era_of(s)->messages[seq];
    require(s, x->op >= at->asked.ops && seq > at->shown[x->channel],
            "goes backwards in its round, to", seq);
    if (!at->conflated) {
        at->stretch.missed |= (at->stretch.begun && seq < at->stretch.seq) ||
                              first_owed(s, at->stretch.seq, seq - 1) != 0;
        at->stretch.seq = seq;
    }
    at->stretch.begun = true;
    tally.stretch_messages++;
}

static void check_stretch(const struct scene *s, uint64_t top)
{
    const struct cursor *at = s->at;
    uint32_t after = at->era == at->asked.era ? at->asked.head : 0;
    if (at->stretch.told_skipped)
        require(s, has_loss(s, after) || is_below_mark(s, after), "has lost nothing, but skips to",
                top);
    else
        require(s, !at->stretch.missed && first_owed(s, at->stretch.seq, top) == 0,
                "silently skips to", top);
    tally.rounds_with_skips += at->stretch.told_skipped;
}

void oracle_position(struct model *m, const struct client *c, struct cursor *at, uint32_t era,
                     uint64_t seq)
{
    const struct scene *s = &(struct scene){m, c, at};
    require(s, era == at->era, "silently changes to the era", era);
    require(s, seq >= at->seq && seq <= era_of(s)->head, "is given the position", seq);
    if (seq == 0) return;
    if (at->in_round) {
        check_current(s, seq);
        check_values(s, seq);
        check_state(s, seq);
        check_stretch(s, seq);
        tally.rounds += !at->loose;
    } else {
        uint32_t owed = first_owed(s, at->seq, seq);
        require(s, owed == 0, "silently misses", owed);
    }
    at->in_round = at->loose = false;
    at->seq = (uint32_t)seq;
}

static uint32_t seq_of(const struct era *e, uint32_t op)
{
    uint32_t low = 1, high = e->head;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (e->messages[middle].op < op)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* It stands for a deletion that the history has lost, and names no operation. */
static void take_made_deletion(const struct scene *s, const struct told_message *told)
{
    const struct era *e = era_of(s);
    struct cursor *at = s->at;
    uint32_t channel = name_index(s->model, told->channel), seq = e->head;
    while (seq != 0 && !(e->messages[seq].channel == channel && e->messages[seq].deletes))
        seq--;
    require(s, at->in_round && seq != 0 && is_wanted(s, &e->messages[seq]),
            "gets a false deletion of", channel);
    require(s, !at->holds[channel] || at->shown[channel] != e->value[channel], "loses the value",
            e->value[channel]);
    at->holds[channel] = false;
    at->stretch.begun = at->stretch.missed = true;
    at->stretch.told_skipped |= told->skipped;
    tally.deletions_made_anew++;
    if (told->offset != 0 && !at->loose)
        oracle_position(s->model, s->client, at, at->era, told->offset);
}

void oracle_message(struct model *m, const struct client *c, struct cursor *at,
                    const struct told_message *told)
{
    const struct scene *s = &(struct scene){m, c, at};
    if (told->deleted && told->op == 0) {
        take_made_deletion(s, told);
        return;
    }
    uint32_t seq = seq_of(era_of(s), told->op);
    const struct message *x = &era_of(s)->messages[seq];
    char name[NAME_SIZE];
    require(s, at->placed && x->op == told->op, "gets from another era the operation", told->op);
    require(s, is_wanted(s, x), "has not asked for", seq);
    name_write(&m->channels[x->channel], name);
    bool in_round = at->in_round && !at->loose;
    bool is_value = in_round && !at->stretch.begun &&
                    (told->has_details ? told->retained
                                       : x->op < at->asked.ops || (x->kept && told->offset >= seq));
    if (told->has_details) {
        require(s, dun_slice_is(told->channel, name), "is told the wrong channel of", seq);
        require(s, told->retained == is_value, "has the wrong tag `retained` on", seq);
        require(s, told->deleted == x->deletes, "has the wrong tag `deleted` on", seq);
        require(s, !told->skipped || (at->in_round && told->offset != 0),
                "has the tag `skipped` on", seq);
        at->stretch.told_skipped |= told->skipped;
    }
    if (is_value) {
        require(s, x->kept && at->shown[x->channel] == 0, "gets as a value", seq);
        require(s, x->removed_op == 0 || x->removed_op >= at->asked.ops, "gets the removed", seq);
    } else if (in_round) {
        note_in_stretch(s, seq);
    } else if (at->conflated) {
        require(s, seq > at->seq && seq >= at->shown[x->channel], "goes backwards to", seq);
        tally.newest_rounds += told->offset == 0;
    } else {
        require(s, seq > at->seq && told->offset == seq, "repeats, or misnumbers,", seq);
    }
    at->shown[x->channel] = seq;
    if (x->kept || x->deletes) at->holds[x->channel] = x->kept;
    tally.deletions += x->deletes;
    tally.values += is_value;
    tally.messages++;
    tally.edge_messages += c->sock.hub == edge_hub(m);
    if (told->offset != 0 && !at->loose) oracle_position(m, c, at, at->era, told->offset);
}

/* ---- (6) ---- */

bool oracle_complete(struct model *m, bool must)
{
    for (struct client *c = m->clients; c < m->clients + CLIENTS; c++) {
        for (struct cursor *at = c->cursors; at < c->cursors + c->cursor_count; at++) {
            const struct scene *s = &(struct scene){m, c, at};
            bool placed = at->placed && at->era == m->era && !at->in_round;
            uint32_t owed = placed ? first_owed(s, at->seq, era_of(s)->head) : 0;
            require(s, placed || !must, "never gets a position in the era", m->era);
            require(s, owed == 0 || !must, "never gets", owed);
            if (!placed || owed != 0) return false;
        }
    }
    return true;
}
