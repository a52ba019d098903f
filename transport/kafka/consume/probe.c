/* transport/kafka/consume/probe.c: see the header. */
#include "transport/kafka/consume/probe.h"

#include "base/alloc.h"
#include "base/assert.h"

enum {
    READS_MAX = 8, /* at a time; each may unpack a whole batch */
    ROUND_MAX = KAFKA_TOPICS_MAX,
    DUE_MAX = ROUND_MAX + KAFKA_TOPICS_MAX, /* a round, and what (3) adds to it */
    IDLE_POLLS_MAX = 8 /* topics in a round, while the reader's fetches say that nothing happens */
};

struct target {
    uint64_t life;
    uint32_t partition;
    bool odd;     /* the reason is probe_marks.odd */
    bool recheck; /* the record is the next one of watched_partition.unchecked */
};

struct read {
    struct target target;
    rd_kafka_topic_t *handle; /* NULL: this one is free */
    rd_kafka_queue_t *queue;
    struct mark next; /* becomes `known` if the log is the same */
    bool again;       /* with `before`, as `known` is gone */
    uint64_t until_ms;
};

struct probe {
    struct read reads[READS_MAX];
    struct target due[DUE_MAX]; /* the last one is next */
    uint32_t due_count;
    uint64_t round_ms, poll_ms;
    uint32_t round;     /* each begins with another partition */
    uint32_t poll_next; /* counts the topics that were polled */
};

struct probe *probe_create(void)
{
    return dun_calloc(1, sizeof(struct probe));
}

static bool needs_probe(struct watch *w, const struct watched *d)
{
    return !d->topic->has_id && d->doubt == NULL && !d->missing && watched_is_current(w, d);
}

/* Finds the last record that the reader has read. false: the partition cannot be compared now. */
static bool last_read(struct watch *w, struct watched *d, uint32_t i, struct mark *out)
{
    struct probe_marks *marks = &d->partitions[i].probe;
    struct partition now;
    if (watched_leader(d, i) < 0 || watched_is_stalled(w, &d->partitions[i]) ||
        !topics_look(w->topics, d->topic, i, &now) || !now.mark.set || now.fault != PARTITION_OK)
        return false;
    if (!marks->known.set) marks->known = now.first_mark;
    if (now.low > marks->known.offset) *marks = (struct probe_marks){.known = now.mark};
    *out = now.mark;
    return now.low <= now.mark.offset;
}

/* ---- reading a record again ---- */

static void start_read(struct watch *w, struct read *r, const struct mark *m)
{
    r->queue = rd_kafka_queue_new(w->asking->rk);
    r->until_ms = w->now_ms + 2 * (uint64_t)kafka_client_wait_ms(w->asking);
    /* If this fails, nothing comes, and a later round asks again. */
    rd_kafka_consume_start_queue(r->handle, (int32_t)r->target.partition, m->offset, r->queue);
}

static void stop_read(struct read *r)
{
    rd_kafka_consume_stop(r->handle, (int32_t)r->target.partition);
    rd_kafka_queue_destroy(r->queue); /* and with it the rest of the batch */
}

static void free_read(struct read *r)
{
    rd_kafka_topic_destroy(r->handle);
    r->handle = NULL;
}

static bool is_being_read(const struct watch *w, const struct watched *d, uint32_t partition)
{
    for (const struct read *r = w->probe->reads; r < w->probe->reads + READS_MAX; r++)
        if (r->handle == d->known && r->target.partition == partition) return true;
    return false;
}

static void begin_read(struct watch *w, struct read *r, struct target target)
{
    struct watched *d = watched_by_life(w, target.life);
    struct mark last;
    if (d == NULL || !needs_probe(w, d) || !last_read(w, d, target.partition, &last)) return;
    if (is_being_read(w, d, target.partition)) return;
    *r = (struct read){.target = target,
                       .handle = rd_kafka_topic_new(w->asking->rk, d->topic->name, NULL),
                       .next = last};
    DUN_ASSERT(r->handle != NULL);
    start_read(w, r, &d->partitions[target.partition].probe.known);
}

/* true: another read has begun in @r. */
static bool compare_record(struct watch *w, struct read *r, const struct mark *found)
{
    struct watched *d = watched_by_life(w, r->target.life);
    if (d == NULL) return false;
    struct probe_marks *marks = &d->partitions[r->target.partition].probe;
    enum mark_verdict verdict = mark_compare(r->again ? &marks->before : &marks->known, found);
    if (verdict == MARK_OTHER) {
        watched_doubt(w, d, "an old record is no longer what it was");
        return false;
    }
    /* Compaction removed it, or a new log has the end of a transaction there. An older record is
     * hardly missing too unless it was compaction. */
    if (verdict == MARK_UNKNOWN && !r->again && marks->before.set) {
        r->again = true;
        start_read(w, r, &marks->before);
        return true;
    }
    marks->odd_explained |= r->target.odd;
    if (r->next.offset != marks->known.offset)
        *marks = (struct probe_marks){.before = marks->known, .known = r->next};
    return false;
}

/* ---- records from before the start; see recheck.h ---- */

static struct mark *next_unchecked(struct watched_partition *p)
{
    return p->unchecked.last.set ? &p->unchecked.last : &p->unchecked.before;
}

/* Begins such a read of @d in @r, if one is due. */
static void begin_recheck(struct watch *w, struct read *r, struct watched *d)
{
    bool any = false;
    for (uint32_t i = 0; i < d->read_count && r->handle == NULL; i++) {
        struct watched_partition *p = &d->partitions[i];
        struct partition now;
        if (!checkpoint_is_set(&p->unchecked)) continue;
        any = true;
        if (w->now_ms < p->recheck_ms || watched_leader(d, i) < 0 || is_being_read(w, d, i))
            continue;
        if (watched_is_current(w, d) && topics_look(w->topics, d->topic, i, &now))
            checkpoint_drop_before(&p->unchecked, now.low);
        if (!checkpoint_is_set(&p->unchecked)) continue;
        *r = (struct read){.target = {.life = d->life, .partition = i, .recheck = true},
                           .handle = rd_kafka_topic_new(w->asking->rk, d->topic->name, NULL)};
        DUN_ASSERT(r->handle != NULL);
        start_read(w, r, next_unchecked(p));
    }
    d->unchecked = any;
}

/* @record is what the read has brought; NULL: nothing. */
static void end_recheck(struct watch *w, const struct read *r, const rd_kafka_message_t *record)
{
    struct watched *d = watched_by_life(w, r->target.life);
    if (d == NULL) return;
    struct watched_partition *p = &d->partitions[r->target.partition];
    bool found = record != NULL && record->err == RD_KAFKA_RESP_ERR_NO_ERROR;
    struct mark there = found ? mark_of(record) : (struct mark){0};
    enum mark_verdict verdict = found ? mark_compare(next_unchecked(p), &there) : MARK_UNKNOWN;
    /* The log may still be replaced before the reader's first fetch. */
    if (verdict == MARK_SAME && !p->probe.known.set) p->probe.known = there;
    if (verdict == MARK_OTHER)
        watched_doubt(w, d, "a record is no longer what it was before this peer's start");
    else if (found || (record != NULL && record->err == RD_KAFKA_RESP_ERR__PARTITION_EOF))
        next_unchecked(p)->set = false; /* it is the same, or was compacted away */
    else
        p->recheck_ms = w->now_ms + PROBE_MS;
}

/* ---- turns ---- */

static void continue_read(struct watch *w, struct read *r)
{
    rd_kafka_message_t *record = rd_kafka_consume_queue(r->queue, 0);
    if (record == NULL && (w->now_ms < r->until_ms || kafka_client_is_throttled(w->asking))) return;
    struct mark found = {0};
    /* If the log is too short, the reader gets the same error, and partitions.c makes sure. */
    if (r->target.recheck)
        end_recheck(w, r, record);
    else if (record != NULL && record->err == RD_KAFKA_RESP_ERR_NO_ERROR)
        found = mark_of(record);
    if (record != NULL) rd_kafka_message_destroy(record);
    stop_read(r);
    if (!found.set || !compare_record(w, r, &found)) free_read(r);
}

/* Adds up to @max partitions of @d in which the reader has moved. With @always at least one. */
static void add_moved(struct watch *w, struct watched *d, uint32_t max, bool always)
{
    struct probe *p = w->probe;
    struct mark last;
    uint32_t end = p->due_count + max;
    for (uint32_t k = 0; k < d->read_count && p->due_count < end; k++) {
        uint32_t i = (uint32_t)(((uint64_t)p->round * max + k) % d->read_count);
        if (!last_read(w, d, i, &last)) continue;
        if (!always && mark_compare(&d->partitions[i].probe.known, &last) == MARK_SAME) continue;
        p->due[p->due_count++] = (struct target){.life = d->life, .partition = i};
        always = false;
    }
}

static void begin_round(struct watch *w)
{
    struct probe *p = w->probe;
    p->round_ms = w->now_ms;
    p->round++;
    for (uint32_t i = 0; i < w->count; i++) {
        /* Each topic gets an equal part of what the others have left. */
        uint32_t share = (ROUND_MAX - p->due_count) / (w->count - i);
        if (needs_probe(w, &w->watched[i])) add_moved(w, &w->watched[i], share, w->probe_all);
    }
    w->probe_all = false;
}

/* ---- asking where a time is ---- */

static void poll_topic(struct watch *w, struct watched *d)
{
    struct mark last;
    for (uint32_t k = 0; k < d->read_count; k++) {
        uint32_t i = (w->probe->round + k) % d->read_count;
        if (!last_read(w, d, i, &last) || last.offset != d->partitions[i].probe.known.offset ||
            last.time_ms <= 0 || last.time_ms == INT64_MAX)
            continue;
        d->polled = true;
        offsets_ask(w->offsets,
                    &(struct offsets_query){.name = d->topic->name,
                                            .topic = d->topic,
                                            .partition = (int32_t)i,
                                            .leader = watched_leader(d, i),
                                            .count = 2,
                                            .questions = {last.time_ms, last.time_ms + 1},
                                            .purpose = OFFSETS_FOR_PROBE,
                                            .life = d->life});
        return;
    }
}

static void poll_topics(struct watch *w)
{
    struct probe *p = w->probe;
    uint32_t count =
        fetch_is_idle(w->fetch) && w->count > IDLE_POLLS_MAX ? IDLE_POLLS_MAX : w->count;
    p->poll_ms = w->now_ms;
    for (uint32_t k = 0; k < count; k++) {
        struct watched *d = &w->watched[p->poll_next++ % w->count];
        if (!d->polled && needs_probe(w, d)) poll_topic(w, d);
    }
}

void probe_answered(struct watch *w, struct watched *d, const struct offsets_query *q)
{
    struct probe *p = w->probe;
    struct probe_marks *marks = &d->partitions[q->partition].probe;
    int64_t at = q->answers[0], after = q->answers[1], offset = marks->known.offset;
    d->polled = false;
    if (q->err != RD_KAFKA_RESP_ERR_NO_ERROR || q->questions[0] != marks->known.time_ms) return;
    if (at >= 0 && at <= offset && (after < 0 || after > offset)) return;
    /* Times need not rise with the offsets, so only the record itself can tell. */
    if (marks->odd_explained && marks->odd[0] == at && marks->odd[1] == after) return;
    marks->odd[0] = at;
    marks->odd[1] = after;
    marks->odd_explained = false;
    if (p->due_count < DUE_MAX)
        p->due[p->due_count++] =
            (struct target){.life = d->life, .partition = (uint32_t)q->partition, .odd = true};
}

bool probe_turn(struct watch *w)
{
    struct probe *p = w->probe;
    bool reading = false;
    if (w->now_ms - p->poll_ms >= PROBE_MS) poll_topics(w);
    if (p->due_count == 0 && (w->probe_all || w->now_ms - p->round_ms >= PROBE_MS)) begin_round(w);
    for (struct read *r = p->reads; r < p->reads + READS_MAX; r++) {
        if (r->handle != NULL) continue_read(w, r);
        while (r->handle == NULL && p->due_count > 0)
            begin_read(w, r, p->due[--p->due_count]);
        for (struct watched *d = w->watched; d < w->watched + w->count && r->handle == NULL; d++)
            if (d->unchecked && d->doubt == NULL && !d->missing) begin_recheck(w, r, d);
        reading |= r->handle != NULL;
    }
    return reading;
}

void probe_destroy(struct probe *p)
{
    for (struct read *r = p->reads; r < p->reads + READS_MAX; r++) {
        if (r->handle == NULL) continue;
        stop_read(r);
        free_read(r);
    }
    dun_free(p);
}
