/* tests/sim/hub/feed/oracle.c: compares what clients are told with what was written to Kafka. */
#include "base/assert.h"
#include "tests/sim/hub/feed/model.h"

#include <stdio.h>
#include <stdlib.h>

static void broken(const struct model *m, const struct client *c, const struct cursor *at,
                   const char *what, uint32_t partition, uint64_t seq)
{
    printf("seed %llu, step %llu: client %d (%s) of key %u at %u:%llu %s %u:%llu\n",
           (unsigned long long)m->seed, (unsigned long long)m->step, (int)(c - m->clients),
           client_transport(c), at->key, at->partition, (unsigned long long)at->seq, what,
           partition, (unsigned long long)seq);
    fflush(stdout);
    _Exit(ORACLE_STATUS);
}

static const struct record *record_at(const struct model *m, uint32_t partition, uint64_t seq)
{
    return &m->partitions[partition].records[seq - 1];
}

static bool is_at_edge(const struct model *m, const struct client *c)
{
    return m->edge != NULL && c->sock.hub == edge_hub(m);
}

static bool is_reason(const struct told_gap *gap, const char *reason)
{
    return strcmp(gap->reason, reason) == 0;
}

static bool was_told(const struct cursor *at, uint64_t seq)
{
    for (uint32_t i = 0; i < at->gap_count; i++)
        if (at->gaps[i].from <= seq && seq <= at->gaps[i].to) return true;
    return false;
}

/* The first record of the cursor's key with after < seq <= last, written since it subscribed, that
 * no gap accounts for; 0: there is none. */
static uint64_t first_missed(const struct model *m, const struct cursor *at, uint32_t partition,
                             uint64_t after, uint64_t last)
{
    for (uint64_t seq = after + 1; seq <= last; seq++) {
        const struct record *r = record_at(m, partition, seq);
        bool owed = partition == at->partition || r->step > at->since_step;
        if (r->key == at->key && owed && !was_told(at, seq)) return seq;
    }
    return 0;
}

/* The step of the last record of @key in @partition with after < seq <= last; 0: there is none. */
static uint64_t last_written(const struct model *m, uint32_t key, uint32_t partition,
                             uint64_t after, uint64_t last)
{
    for (uint64_t seq = last; seq > after; seq--)
        if (record_at(m, partition, seq)->key == key) return record_at(m, partition, seq)->step;
    return 0;
}

/* The same among the records of @b that Kafka still has, and that the peer therefore reads. */
static uint64_t last_in_backlog(const struct model *m, uint32_t key, uint32_t partition,
                                const struct backlog *b)
{
    uint64_t low = m->partitions[partition].low, from = b->from[partition];
    return last_written(m, key, partition, from > low ? from : low, b->end[partition]);
}

/* Has the cursor had the one move of its key, and does its peer's history show where that led? A
 * history does not show exactly when a key came back to a partition; see docs/build/kafka.md. */
static bool is_past_move(const struct model *m, const struct client *c, const struct cursor *at)
{
    const struct key *k = &m->keys[at->key];
    return !is_at_edge(m, c) && k->moves == 1 && at->partition == k->partition &&
           last_written(m, at->key, at->partition, 0, at->seq) != 0 &&
           last_in_backlog(m, at->key, at->partition, &at->backlog) != 0;
}

/* feed/move_before_history of tests/sim/open.txt: the peer has read none of the key's records up to the
 * cursor, so to it the key has arrived later. */
static bool is_open_fault(const struct model *m, const struct cursor *at)
{
    const char *strict = getenv("DUN_STRICT");
    if (last_written(m, at->key, at->partition, at->backlog.from[at->partition], at->seq) != 0 ||
        (strict != NULL && strcmp(strict, "1") == 0))
        return false;
    printf("open fault: feed/move_before_history: seed %llu\n", (unsigned long long)m->seed);
    return true;
}

/* Is the cursor still in the partition that was guessed for a key that is written elsewhere? */
static bool is_guess(const struct model *m, const struct cursor *at)
{
    return at->partition == partitioner(m, at->key) && at->partition != m->keys[at->key].partition;
}

/* A peer cannot rule out a move in records that it has not read. */
static bool may_have_moved(const struct model *m, const struct cursor *at)
{
    bool unread = false;
    for (uint32_t i = 0; i < PEERS; i++)
        unread |= at->seq < peer_backlog(m->peers[i]).from[at->partition];
    return m->keys[at->key].moves > 0 || (is_guess(m, at) && unread);
}

/* false: a gap says that the client's position counts no more. */
static bool check_gaps(const struct model *m, const struct client *c, const struct cursor *at,
                       uint32_t partition)
{
    for (const struct told_gap *gap = at->gaps; gap < at->gaps + at->gap_count; gap++)
        if (is_reason(gap, "epoch_changed")) return false;
    for (const struct told_gap *gap = at->gaps; gap < at->gaps + at->gap_count; gap++) {
        bool expired = is_reason(gap, "expired");
        if (expired && gap->to > m->partitions[partition].low)
            broken(m, c, at, "is told of a loss, but Kafka has", partition, gap->to);
        for (uint64_t seq = gap->from; !expired && seq <= gap->to; seq++) {
            const struct record *r = record_at(m, partition, seq);
            bool edge = seq == gap->from || seq == gap->to;
            if (r->key == at->key ? !r->unreadable : edge)
                broken(m, c, at, "is wrongly told that it cannot read", partition, seq);
        }
    }
    return true;
}

void oracle_gap(struct model *m, const struct client *c, struct cursor *at, struct told_gap gap)
{
    bool moved = is_reason(&gap, "epoch_changed");
    bool known = moved || is_reason(&gap, "expired") || is_reason(&gap, "unreadable");
    if (!known || (moved && !at->excused && !may_have_moved(m, at)))
        broken(m, c, at, gap.reason, at->partition, gap.to);
    if (moved && is_past_move(m, c, at) && !is_open_fault(m, at))
        broken(m, c, at, "is told of a move that it has had, at", at->partition, gap.to);
    tally.moves += moved;
    tally.expired += is_reason(&gap, "expired");
    tally.unreadable += is_reason(&gap, "unreadable");
    DUN_ASSERT(at->gap_count < DUN_COUNT(at->gaps));
    at->gaps[at->gap_count++] = gap;
}

/* The cursor goes to another partition without a gap. */
static void check_switch(const struct model *m, const struct client *c, const struct cursor *at,
                         uint32_t partition, uint64_t seq)
{
    const struct partition *old = &m->partitions[at->partition];
    uint64_t missed =
        first_missed(m, at, at->partition, at->seq > old->low ? at->seq : old->low, old->end);
    /* The key may just have moved here, unknown to this peer. Then the client is told later, or
     * oracle_complete() finds that it lacks the record. */
    bool moved_here = m->keys[at->key].partition == at->partition;
    /* If it was here only after the record that the client goes to, check_return() takes over. */
    uint64_t next = first_missed(m, at, partition, seq, m->partitions[partition].end);
    bool later = missed != 0 && next != 0 &&
                 record_at(m, partition, next)->step < record_at(m, at->partition, missed)->step;
    if (missed != 0 && !moved_here && !later)
        broken(m, c, at, "leaves its partition without", at->partition, missed);
    missed = first_missed(m, at, partition, m->partitions[partition].low, seq);
    if (missed != 0) broken(m, c, at, "comes to a partition after", partition, missed);
    tally.strays++;
}

/* A new subscriber must not begin in its peer's history, nor in a partition that this history shows
 * its key to have left. */
static void check_first_position(const struct model *m, const struct client *c,
                                 const struct cursor *at, uint32_t partition, uint64_t seq)
{
    const struct backlog *b = is_at_edge(m, c) ? edge_backlog(m, at->key, partition) : &at->backlog;
    if (seq < b->end[partition]) broken(m, c, at, "begins in history, at", partition, seq);
    uint64_t here = last_written(m, at->key, partition, 0, m->partitions[partition].end);
    for (uint32_t i = 0; i < PARTITIONS; i++)
        if (last_in_backlog(m, at->key, i, b) > here)
            broken(m, c, at, "begins where its key no longer is, at", partition, seq);
}

/* The client gets a record of the step @until, so it must have been told of the records that its
 * key had in other partitions since the last one that it got. */
static void check_return(const struct model *m, const struct client *c, const struct cursor *at,
                         uint64_t until)
{
    uint64_t after = at->had_step > at->since_step ? at->had_step : at->since_step;
    for (uint32_t i = 0; i < PARTITIONS && after < until; i++) {
        const struct partition *p = &m->partitions[i];
        if (i == at->partition) continue;
        for (uint64_t seq = p->end; seq > p->low && record_at(m, i, seq)->step > after; seq--)
            if (record_at(m, i, seq)->key == at->key && record_at(m, i, seq)->step < until)
                broken(m, c, at, "is not told that it has missed", i, seq);
    }
}

void oracle_position(struct model *m, const struct client *c, struct cursor *at, uint32_t partition,
                     uint64_t seq)
{
    if (partition >= PARTITIONS || seq > m->partitions[partition].end)
        broken(m, c, at, "gets a position that Kafka does not have:", partition, seq);
    if (!at->placed) {
        check_first_position(m, c, at, partition, seq);
        at->since_step = m->step;
    } else if (!check_gaps(m, c, at, partition)) {
        at->since_step = m->step;
    } else if (partition != at->partition) {
        if (!at->excused) check_switch(m, c, at, partition, seq);
    } else {
        uint64_t missed = first_missed(m, at, partition, at->seq, seq);
        if (seq < at->seq) broken(m, c, at, "goes back to", partition, seq);
        if (missed != 0) broken(m, c, at, "skips", partition, missed);
    }
    at->placed = true;
    at->partition = partition;
    at->seq = seq;
    at->gap_count = 0;
}

void oracle_message(struct model *m, const struct client *c, struct cursor *at, uint32_t partition,
                    uint64_t seq)
{
    oracle_position(m, c, at, partition, seq - 1);
    const struct record *r = record_at(m, partition, seq);
    if (r->key != at->key || r->unreadable)
        broken(m, c, at, "gets the wrong record", partition, seq);
    if (!at->excused) check_return(m, c, at, r->step);
    at->had_step = r->step;
    at->seq = seq;
    tally.messages++;
    tally.edge_messages += is_at_edge(m, c);
}

/* The limits in docs/build/kafka.md: a new peer does not know where a key was before its history. */
void oracle_restart(struct model *m)
{
    tally.restarts++;
    for (struct key *k = m->keys; k < m->keys + KEYS; k++)
        k->blurred |= k->moves > 0;
    for (struct client *c = m->clients; c < m->clients + CLIENTS; c++)
        for (struct cursor *at = c->cursors; at < c->cursors + c->cursor_count; at++) {
            uint32_t now = m->keys[at->key].partition;
            bool owed = at->placed && now != at->partition &&
                        first_missed(m, at, now, 0, m->partitions[now].end) != 0;
            at->excused |= owed || m->keys[at->key].blurred;
        }
}

bool oracle_complete(struct model *m, bool must)
{
    for (struct client *c = m->clients; c < m->clients + CLIENTS; c++)
        for (struct cursor *at = c->cursors; at < c->cursors + c->cursor_count; at++) {
            uint32_t now = m->keys[at->key].partition;
            const struct partition *p = &m->partitions[now];
            bool here = now == at->partition;
            uint64_t missed = first_missed(m, at, now, here ? at->seq : p->low, p->end);
            if (at->placed && (missed == 0 || (at->excused && !here))) continue;
            if (must) broken(m, c, at, "never gets", now, missed);
            return false;
        }
    return true;
}
