/* transport/kafka/consume/partitions.c: see the header. */
#include "transport/kafka/consume/partitions.h"

#include "base/clock.h"
#include "transport/kafka/consume/metadata.h"
#include "transport/kafka/consume/recheck.h"

enum {
    GATHER_MS = 1000, /* a partition that can start waits so long for the answers of the others */
    /* And so long for the check of recheck.h, so that no client resumes in a log that is another
     * one. The check goes on afterwards. */
    RECHECK_MS = 2500,
    CALM_MS = 5000,
    FAILURES_MAX = 4
};

/* What a partition is asked, in this order. The end comes first: a record that is written between
 * two questions is then read. */
enum question {
    ASK_END,
    ASK_LOW,
    ASK_HISTORY, /* its first record */
    ASK_KEYS     /* the first record that one of the history may repeat */
};

static int64_t time_ago(uint64_t age_ms)
{
    uint64_t wall_ms = dun_clock_wall_ms();
    return age_ms < wall_ms ? (int64_t)(wall_ms - age_ms) : 0;
}

static void ask_offsets(struct watch *w, struct watched *d, uint32_t partition)
{
    const struct kafka_rule *r = w->topics->rules[d->topic->rule].options;
    struct watched_partition *p = &d->partitions[partition];
    struct offsets_query q = {.name = d->topic->name,
                              .topic = d->topic,
                              .partition = (int32_t)partition,
                              .leader = watched_leader(d, partition),
                              .count = ASK_LOW + 1,
                              .questions = {RD_KAFKA_OFFSET_END, RD_KAFKA_OFFSET_BEGINNING,
                                            time_ago(r->history_ttl_ms),
                                            time_ago(r->history_ttl_ms + DUN_IDEMPOTENCY_TTL_MS)},
                              .purpose = p->started ? OFFSETS_FOR_RANGE : OFFSETS_FOR_START,
                              .life = d->life};
    if (q.leader < 0) return;
    if (!p->started && !r->latest) q.count = (r->out ? ASK_KEYS : ASK_HISTORY) + 1;
    p->asked = true;
    offsets_ask(w->offsets, &q);
}

/* ---- starting ---- */

/* The answer to a question by time; @otherwise if that was not asked. */
static uint64_t offset_by_time(const struct offsets_query *q, enum question question,
                               uint64_t otherwise)
{
    if (question >= q->count) return otherwise;
    /* No record is that young: begin with what comes after the end. */
    return (uint64_t)q->answers[q->answers[question] < 0 ? ASK_END : question];
}

static void take_start(struct watch *w, struct watched *d, const struct offsets_query *q)
{
    uint64_t end = (uint64_t)q->answers[ASK_END], low = (uint64_t)q->answers[ASK_LOW];
    uint64_t from = offset_by_time(q, ASK_HISTORY, low), keys = offset_by_time(q, ASK_KEYS, from);
    uint64_t first = keys < from ? keys : from;
    if (!recheck_offsets(w, d, (uint32_t)q->partition, low, end)) {
        d->partitions[q->partition].retry_ms = w->now_ms + WATCH_RETRY_MS;
        return;
    }
    /* The probe needs a record to recognise the log by, also in a quiet partition. The last offset
     * may be the end of a transaction, so two are read. */
    if (first >= end && first > low) first = first - low > 2 ? first - 2 : low;
    if (d->starting == NULL) {
        d->starting = reader_plan_create(d->begun ? READER_START : READER_BEGIN, d->read_count);
        d->starting_ms = w->now_ms;
    }
    d->starting->starts[q->partition] =
        (struct reader_start){.known = true, .from = from, .end = end, .first = first};
    d->partitions[q->partition].started = true;
}

static void submit_starts(struct watch *w, struct watched *d)
{
    for (uint32_t i = 0; i < d->read_count && !d->begun; i++)
        d->starting->starts[i].epoch = watched_epoch(w, d, i);
    watched_submit(w, d, d->starting);
    d->starting = NULL;
    d->begun = true;
    d->past_count = d->read_count;
}

/* ---- faults ---- */

static void resume_partition(struct watch *w, struct watched *d, uint32_t partition, uint64_t low)
{
    struct reader_plan *plan = reader_plan_create(READER_RESUME, 0);
    plan->partition = partition;
    plan->low = low;
    watched_submit(w, d, plan);
}

/* Kafka has no record at our position, or lacks some that it had when reading began. Either it has
 * deleted old ones, or the log is another one. Its beginning only ever rises. So if it is not above
 * the position now, it was not then. */
static void take_range(struct watch *w, struct watched *d, const struct offsets_query *q)
{
    uint32_t partition = (uint32_t)q->partition;
    uint64_t end = (uint64_t)q->answers[ASK_END], low = (uint64_t)q->answers[ASK_LOW];
    uint64_t *short_ms = &d->partitions[partition].short_ms;
    struct partition now;
    if (!topics_look(w->topics, d->topic, partition, &now)) return;
    /* A broker that hung still believes for a moment that it leads the partition, and its log lacks
     * what was written meanwhile. */
    if (watched_lasts(w, short_ms, end < now.cover.position || end < now.cover.end, WATCH_SURE_MS))
        watched_doubt(w, d, "it ends before a record that it had");
    if (*short_ms != 0 || now.fault != PARTITION_OUT_OF_RANGE) return;
    if (low > now.cover.position)
        dun_log(w->log, DUN_LOG_WARN,
                "kafka_records_expired topic=%s partition=%u from=%llu to=%llu why=\"Kafka deleted "
                "them before they were read\" remedy=\"raise the topic's retention\"",
                d->topic->name, partition, (unsigned long long)now.cover.position,
                (unsigned long long)low);
    resume_partition(w, d, partition, low);
}

/* A broker refuses to hand out records. That may pass, as when a topic is being deleted. */
static void retry_failed(struct watch *w, struct watched *d, uint32_t partition)
{
    struct watched_partition *p = &d->partitions[partition];
    if (w->now_ms - p->failed_ms > CALM_MS) p->failures = 0;
    p->failed_ms = w->now_ms;
    if (++p->failures == FAILURES_MAX &&
        dun_log_due(&d->failed_log, w->now_ms, TROUBLE_REPEAT_MS)) {
        char why[sizeof d->topic->fault];
        pthread_rwlock_rdlock(&w->topics->lock);
        memcpy(why, d->topic->fault, sizeof why);
        pthread_rwlock_unlock(&w->topics->lock);
        dun_log(w->log, DUN_LOG_WARN,
                "kafka_read_failed topic=%s partition=%u why=\"%s\" remedy=\"allow this user to "
                "READ the topic, or see the broker's log; it is tried again all the time\"",
                d->topic->name, partition, why);
    }
    resume_partition(w, d, partition, 0);
}

static void settle_fault(struct watch *w, struct watched *d, uint32_t partition)
{
    struct partition now;
    if (!topics_look(w->topics, d->topic, partition, &now) || now.fault == PARTITION_OK) return;
    d->partitions[partition].retry_ms = w->now_ms + WATCH_RETRY_MS;
    atomic_store(&w->reading->disturbed, true); /* so the metadata is asked for soon */
    if (now.fault == PARTITION_TRUNCATED)
        watched_doubt(w, d, "Kafka lost records that were read");
    else if (now.fault == PARTITION_OUT_OF_RANGE)
        ask_offsets(w, d, partition);
    else
        retry_failed(w, d, partition);
}

void partitions_answered(struct watch *w, struct watched *d, const struct offsets_query *q)
{
    struct watched_partition *p = &d->partitions[q->partition];
    p->asked = false;
    p->offsets_err = q->err;
    if (q->err == RD_KAFKA_RESP_ERR_NO_ERROR &&
        (q->answers[ASK_END] < 0 || q->answers[ASK_LOW] < 0))
        p->offsets_err = RD_KAFKA_RESP_ERR_OFFSET_NOT_AVAILABLE;
    if (p->offsets_err != RD_KAFKA_RESP_ERR_NO_ERROR || d->doubt != NULL)
        p->retry_ms = w->now_ms + WATCH_RETRY_MS;
    else if (q->purpose == OFFSETS_FOR_START)
        take_start(w, d, q);
    else
        take_range(w, d, q);
}

void partitions_turn(struct watch *w, struct watched *d)
{
    bool current = watched_is_current(w, d), waiting = false, checking = d->unchecked;
    for (uint32_t i = 0; i < d->read_count && d->doubt == NULL; i++) {
        const struct watched_partition *p = &d->partitions[i];
        bool due = !p->asked && w->now_ms >= p->retry_ms;
        if (due && !p->started) ask_offsets(w, d, i);
        if (due && p->started && current) settle_fault(w, d, i);
        waiting |= p->asked && !p->started;
        checking |= p->short_ms != 0 && !p->started;
    }
    if (d->doubt != NULL) return;
    /* This may wait behind an idle fetch, so a new epoch comes first unless partitions are new. */
    if (d->begun || (d->starting != NULL && d->read_count > d->past_count))
        metadata_tell_reader(w, d);
    uint64_t wait_ms = checking ? RECHECK_MS : waiting ? GATHER_MS : 0;
    if (d->starting != NULL && w->now_ms - d->starting_ms >= wait_ms) submit_starts(w, d);
}

/* ---- lag ---- */

/* A log that has lost records which the reader has yet to reach causes no fault, so its leader is
 * asked. @is_short: by the last fetch, which a follower may have answered. */
static void check_end(struct watch *w, struct watched *d, uint32_t i, bool is_short)
{
    const struct watched_partition *p = &d->partitions[i];
    if ((is_short || p->short_ms != 0) && p->started && !p->asked && d->doubt == NULL)
        ask_offsets(w, d, i);
}

/* @sinks: the partition begins earlier than it did. */
static uint64_t lag_of(struct watch *w, struct watched *d, uint32_t i, bool *sinks)
{
    int64_t low, high;
    struct partition p;
    if (rd_kafka_get_watermark_offsets(w->reading->rk, d->topic->name, (int32_t)i, &low, &high) !=
            RD_KAFKA_RESP_ERR_NO_ERROR ||
        !topics_look(w->topics, d->topic, i, &p))
        return 0;
    if (low >= 0 && low < p.low) *sinks = true;
    check_end(w, d, i, high >= 0 && (uint64_t)high < p.cover.end);
    if (low > p.low) {
        pthread_rwlock_wrlock(&w->topics->lock);
        if (i < d->topic->partition_count) d->topic->partitions[i].low = low;
        pthread_rwlock_unlock(&w->topics->lock);
    }
    return high > 0 && p.cover.position < (uint64_t)high ? (uint64_t)high - p.cover.position : 0;
}

void partitions_measure(struct watch *w, struct watched *d)
{
    uint64_t lag = 0;
    bool sinks = false;
    if (d->begun && !watched_is_current(w, d)) return;
    for (uint32_t i = 0; d->begun && i < d->read_count; i++)
        lag += lag_of(w, d, i, &sinks);
    if (watched_lasts(w, &d->low_ms, sinks, WATCH_SURE_MS))
        watched_doubt(w, d, "it begins with records that had been deleted");
    pthread_rwlock_wrlock(&w->topics->lock);
    d->topic->lag = lag;
    pthread_rwlock_unlock(&w->topics->lock);
}
