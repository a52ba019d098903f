/* tests/sim/hub/feed/pattern.c: compares what the clients of patterns are told with what was written to Kafka.
 * (1) A client gets exactly the matching records after its position, in the order of each partition, or
 *     a gap first. With conflation it may miss a record whose key has a newer one.
 * (2) It is told unknown_position if and only if its offset is not the sum of its epoch's seqs.
 * (3) With `latest`, it ends up with the newest record of every matching key, and no key goes backwards.
 *     It has a record of each by its first offset. Only a round that says so may leave newer records out.
 * (4) A peer without allow_wildcards gives it no position. */
#include "base/assert.h"
#include "tests/sim/hub/feed/model.h"
#include "tests/sim/hub/told.h"
#include "transport/hub/log/epoch.h"

#include <stdio.h>
#include <stdlib.h>

static void broken(const struct model *m, const struct client *c, const char *what,
                   uint32_t partition, uint64_t seq)
{
    const struct view *v = &c->view;
    printf("seed %llu, step %llu: client %d (%s) of %s at %s:%llu %s %u:%llu\n",
           (unsigned long long)m->seed, (unsigned long long)m->step, (int)(c - m->clients),
           client_transport(c), v->pattern, v->epoch, (unsigned long long)v->offset, what,
           partition, (unsigned long long)seq);
    fflush(stdout);
    _Exit(ORACLE_STATUS);
}

void view_choose(struct model *m, struct client *c, bool keeps_epoch)
{
    struct view *v = &c->view;
    *v = (struct view){.key = one_in(m, 2) ? KEYS : below(m, KEYS), .keeps_epoch = keeps_epoch};
    if (v->key == KEYS)
        snprintf(v->pattern, sizeof v->pattern, "k:%c", one_in(m, 2) ? '+' : '#');
    else
        snprintf(v->pattern, sizeof v->pattern, "k:%c/#", '0' + (char)v->key);
}

/* ---- records ---- */

static bool matches(const struct view *v, uint32_t key)
{
    return key != KEYS && (v->key == KEYS || v->key == key);
}

/* The seq of the newest record of @key up to @last; 0: there is none. */
static uint64_t newest_of(const struct partition *p, uint32_t key, uint64_t last)
{
    while (last > 0 && p->records[last - 1].key != key)
        last--;
    return last;
}

static bool is_superseded(const struct partition *p, uint64_t seq)
{
    for (uint64_t later = seq; later < p->end; later++)
        if (p->records[later].key == p->records[seq - 1].key) return true;
    return false;
}

/* The first record up to @last that the client would miss without knowing; 0: there is none. */
static uint64_t first_missed(const struct model *m, const struct view *v, uint32_t partition,
                             uint64_t last)
{
    const struct partition *p = &m->partitions[partition];
    for (uint64_t seq = v->seqs[partition] + 1; seq <= last; seq++) {
        const struct record *r = &p->records[seq - 1];
        if (!matches(v, r->key) || (v->told_expired && seq <= p->low)) continue;
        if (v->early[r->key] == seq) continue;
        if (r->unreadable && (v->told_expired || v->told_unreadable)) continue;
        if (m->patterns != PATTERNS_CONFLATED || !is_superseded(p, seq)) return seq;
        tally.superseded += !m->calm;
    }
    return 0;
}

static void move_to(const struct model *m, struct client *c, uint32_t partition, uint64_t seq)
{
    struct view *v = &c->view;
    if (seq > m->partitions[partition].end)
        broken(m, c, "gets a position that Kafka does not have:", partition, seq);
    if (v->placed[partition]) {
        uint64_t missed = first_missed(m, v, partition, seq);
        if (seq < v->seqs[partition]) broken(m, c, "goes back to", partition, seq);
        if (missed != 0) broken(m, c, "skips", partition, missed);
    }
    v->placed[partition] = true;
    v->seqs[partition] = seq;
}

/* ---- positions ---- */

/* Returns the sum of @seqs. With one partition, the offset is the seq. */
static uint64_t read_position(const struct model *m, struct dun_slice text, uint64_t offset,
                              uint64_t seqs[PARTITIONS])
{
    uint64_t epoch, sum = 0;
    bool ok = sub_epoch_parse(dun_slice_take(&text, '.'), &epoch) && epoch == FIRST_EPOCH;
    DUN_ASSERT(ok);
    if (m->partition_count == 1) return seqs[0] = offset;
    for (uint32_t i = 0; i < PARTITIONS; sum += seqs[i++]) {
        ok = sub_epoch_parse(dun_slice_take(&text, '.'), &seqs[i]);
        DUN_ASSERT(ok);
    }
    DUN_ASSERT(text.len == 0);
    return sum;
}

static void keep_epoch(struct view *v, struct dun_slice epoch)
{
    snprintf(v->epoch, sizeof v->epoch, "%.*s", (int)epoch.len, (const char *)epoch.data);
}

/* Returns the sum of its seqs. */
static uint64_t take_position(const struct model *m, struct client *c, struct dun_slice epoch,
                              uint64_t offset)
{
    if (c->at_plain_peer) broken(m, c, "is taken for the client of a key, at", 0, offset);
    uint64_t seqs[PARTITIONS], sum = read_position(m, epoch, offset, seqs);
    for (uint32_t i = 0; i < m->partition_count; i++)
        move_to(m, c, i, seqs[i]);
    c->view.told_expired = c->view.told_unreadable = false;
    return sum;
}

static void check_round(const struct model *m, const struct client *c)
{
    const struct view *v = &c->view;
    if (v->missed) broken(m, c, "silently skips in its round, up to", 0, v->seqs[0]);
    for (uint32_t i = 0; i < m->partition_count; i++) {
        const struct partition *p = &m->partitions[i];
        for (uint32_t key = 0; key < KEYS; key++) {
            uint64_t seq = matches(v, key) ? newest_of(p, key, v->seqs[i]) : 0;
            if (seq > p->low && !p->records[seq - 1].unreadable && v->had[key] != seq)
                broken(m, c, "has its position without the value", i, seq);
        }
    }
}

void view_position(struct model *m, struct client *c, struct dun_slice epoch, uint64_t offset)
{
    struct view *v = &c->view;
    bool is_told = epoch.len != 0 || m->partition_count > 1; /* else the epoch never changes */
    if (!is_told) epoch = dun_slice_str(v->epoch);
    bool ends_round = v->in_round && offset != 0; /* only its last message has an offset */
    v->in_round = v->in_round && offset == 0;
    if (!v->in_round && take_position(m, c, epoch, offset) != offset)
        broken(m, c, "gets a wrong sum:", 0, offset);
    if (ends_round) check_round(m, c);
    if (!v->keeps_epoch && is_told) keep_epoch(v, epoch);
    v->offset = offset;
}

/* ---- gaps ---- */

static bool may_have_lost(const struct model *m, const struct view *v, bool expired)
{
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        const struct partition *p = &m->partitions[i];
        if (expired && v->seqs[i] < p->low) return true;
        for (const struct record *r = p->records + v->seqs[i]; r < p->records + p->end; r++)
            if (!expired && r->unreadable && matches(v, r->key)) return true;
    }
    return false;
}

void view_gap(struct model *m, struct client *c, struct dun_slice reason)
{
    bool expired = dun_slice_is(reason, "expired");
    if ((!expired && !dun_slice_is(reason, "unreadable")) || !may_have_lost(m, &c->view, expired)) {
        printf("%.*s: ", (int)reason.len, (const char *)reason.data);
        broken(m, c, "is told of a gap that it does not have, at", 0, c->view.seqs[0]);
    }
    c->view.told_expired |= expired;
    c->view.told_unreadable |= !expired;
    tally.pattern_expired += expired;
    tally.pattern_unreadable += !expired;
}

void view_subscribed(struct model *m, struct client *c, struct dun_slice gap,
                     struct dun_slice epoch, uint64_t offset)
{
    struct view *v = &c->view;
    uint64_t seqs[PARTITIONS];
    bool resumes = v->epoch[0] != '\0', latest = m->patterns == PATTERNS_LATEST;
    bool stale = resumes && read_position(m, dun_slice_str(v->epoch), v->offset, seqs) != v->offset;
    if (stale != dun_slice_is(gap, "unknown_position"))
        broken(m, c, stale ? "resumes with a wrong sum, at" : "is refused its position, at", 0,
               offset);
    if (!stale && gap.len > 0) view_gap(m, c, gap);
    tally.stale_epochs += stale && !v->in_round;
    tally.rounds_left += stale && v->in_round;
    tally.pattern_resumes += resumes && gap.len == 0;
    bool anew = !resumes || stale || (latest && gap.len > 0);
    if (anew) {
        memset(v->placed, 0, sizeof v->placed);
        v->missed = false;
        memset(v->had, 0, sizeof v->had);
    }
    v->in_round = take_position(m, c, epoch, offset) != offset;
    memcpy(v->round_from, v->seqs, sizeof v->seqs);
    if (v->in_round && !(latest && anew && offset == 0))
        broken(m, c, "gets a wrong sum:", 0, offset);
    keep_epoch(v, epoch);
    v->offset = offset;
}

/* ---- messages ---- */

/* The position that follows is not compared with the last one. */
static void take_skip(const struct model *m, struct client *c)
{
    struct view *v = &c->view;
    memcpy(v->seqs, v->round_from, sizeof v->seqs);
    if (!v->in_round || !(may_have_lost(m, v, true) || may_have_lost(m, v, false)))
        broken(m, c, "has lost nothing, but skips after", 0, v->seqs[0]);
    memset(v->placed, 0, sizeof v->placed);
    v->missed = false;
}

void view_message(struct model *m, struct client *c, struct dun_slice channel, uint32_t partition,
                  uint64_t seq, struct dun_slice pub)
{
    bool retained = member(member(pub, "tags"), "retained").len != 0;
    struct view *v = &c->view;
    DUN_ASSERT(partition < PARTITIONS && seq != 0 && seq <= m->partitions[partition].end);
    const struct partition *p = &m->partitions[partition];
    const struct record *r = &p->records[seq - 1];
    const char name[] = {'k', ':', (char)('0' + r->key), '\0'};
    if (!matches(v, r->key) || r->unreadable || !dun_slice_is(channel, name))
        broken(m, c, "gets the wrong record", partition, seq);
    if (retained && !v->in_round)
        broken(m, c, "gets the wrong tag `retained` with", partition, seq);
    if (retained) {
        uint64_t newest = newest_of(p, r->key, v->seqs[partition]);
        if (v->had[r->key] != 0 || seq > newest || (seq < newest && newest > p->low))
            broken(m, c, "gets the wrong value", partition, seq);
    } else if (v->in_round) {
        if (seq <= v->had[r->key] || seq <= v->round_from[partition])
            broken(m, c, "goes back to", partition, seq);
        v->missed |= seq <= v->seqs[partition] || first_missed(m, v, partition, seq - 1) != 0;
        v->seqs[partition] = seq;
    } else if (m->patterns == PATTERNS_CONFLATED && number(member(pub, "offset")) == 0) {
        if (seq <= v->seqs[partition] || seq < v->had[r->key])
            broken(m, c, "goes back to", partition, seq);
        v->early[r->key] = seq;
    } else {
        move_to(m, c, partition, seq - 1);
        v->seqs[partition] = seq;
    }
    if (member(member(pub, "tags"), "skipped").len != 0) take_skip(m, c);
    v->had[r->key] = seq;
    tally.values += retained;
    tally.pattern_messages++;
    tally.pattern_edge_messages += m->edge != NULL && c->sock.hub == edge_hub(m);
}

/* The newest record of a key in @partition that the client lacks; 0: there is none. */
static uint64_t missing_value(const struct model *m, const struct view *v, uint32_t partition)
{
    const struct partition *p = &m->partitions[partition];
    for (uint32_t key = 0; key < KEYS; key++) {
        uint64_t seq = matches(v, key) ? newest_of(p, key, p->end) : 0;
        if (seq > p->low && !p->records[seq - 1].unreadable && v->had[key] != seq) return seq;
    }
    return 0;
}

bool views_complete(struct model *m, bool must)
{
    for (struct client *c = m->clients; c < m->clients + CLIENTS; c++)
        for (uint32_t i = 0; i < m->partition_count && c->view.pattern[0] != '\0'; i++) {
            uint64_t missed = first_missed(m, &c->view, i, m->partitions[i].end);
            if (missed == 0 && m->patterns == PATTERNS_LATEST)
                missed = missing_value(m, &c->view, i);
            if (c->view.placed[i] && !c->view.in_round && missed == 0) continue;
            if (must) broken(m, c, "never gets", i, missed);
            return false;
        }
    return true;
}
