/* transport/kafka/consume/watch.c: see the header.
 * A topic's way: named by a rule or found by a pattern -> Kafka has it -> its generation is known
 * -> its offsets are known -> the reader begins. From there on it may only begin anew, with another
 * number of partitions or another generation. */
#include "transport/kafka/consume/watch.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/kafka/consume/ids.h"
#include "transport/kafka/consume/probe.h"
#include "transport/kafka/epoch.h"

#include <stdio.h>

enum {
    WATCH_TURN_MS = 100,
    WATCH_IDS_MS = 1000,
    WATCH_LAG_MS = 500,
    WATCH_CALM_MS = 5000,
    WATCH_FAILURES_MAX = 4,
    WATCH_LEADERS_MAX = 64
};

_Static_assert((int)IDS_SIZE == (int)EPOCH_TOPIC_ID_SIZE, "both are Kafka's");

/* What this thread knows of a topic. Only it may look here. */
struct watched {
    struct topic *topic;
    rd_kafka_topic_t *handle, *known; /* of the client that reads, and of the one that asks */
    uint32_t partition_count;         /* in Kafka; 0: there is no such topic */
    uint32_t read_count;   /* as the reader has them; 0: it has not begun, or is to begin anew */
    uint32_t reader_count; /* partitions that the reader's client knows */
    uint64_t generation;
    uint64_t plan; /* number of the last one */
    bool id_told;  /* Kafka has said what id the topic has, or that it has none */
    uint8_t id[IDS_SIZE];
    /* The log is not the one that was read. First its id is asked for: another one is known to all
     * peers by itself. Else they agree on the next generation. */
    const char *doubt;   /* why; NULL: none */
    uint64_t doubt_turn; /* only a later question for the id counts */
    bool disproved;
    uint64_t short_ms, low_ms; /* since when it seems to end too early, or to begin so; 0: no */
    uint64_t fewer_ms;         /* likewise, to have fewer partitions */
    uint32_t failures;         /* in a row, and the last one: */
    uint64_t failed_ms;
    bool missing; /* Kafka has said that there is no such topic */
    bool due;     /* to be begun in this turn */
    uint64_t retry_ms, raised_ms;
};

struct watch {
    struct kafka_client *asking, *reading;
    struct topics *topics;
    struct reader *reader;
    const struct kafka_ops *ops;
    const struct dun_log *log;
    pthread_t thread;
    atomic_bool ends;

    struct watched watched[KAFKA_TOPICS_MAX];
    uint32_t count;
    bool patterns;   /* some rule has one */
    bool full;       /* no further topic can be read; this was logged */
    bool one_by_one; /* the offsets of all topics at once could not be had */
    char *cluster;   /* Kafka's id of the cluster; NULL: not known yet */
    struct ids *ids; /* NULL: this librdkafka cannot ask for them */
    struct probe *probe;
    uint64_t turn, now_ms, metadata_ms, lag_ms, tell_ms;
    uint64_t answered;         /* topics->questions before the last metadata */
    uint64_t ids_ms, ids_turn; /* of the last question */
};

/* ---- topics ---- */

static struct watched *watched_of(struct watch *w, const char *topic)
{
    for (uint32_t i = 0; i < w->count; i++)
        if (strcmp(w->watched[i].topic->name, topic) == 0) return &w->watched[i];
    return NULL;
}

static void say(struct watch *w, struct topic *t, const char *why)
{
    pthread_rwlock_wrlock(&w->topics->lock);
    snprintf(t->why, sizeof t->why, "%s", why);
    pthread_rwlock_unlock(&w->topics->lock);
}

static void add(struct watch *w, const char *name, uint32_t rule)
{
    if (watched_of(w, name) != NULL) return;
    struct topic *t = topics_add(w->topics, name, rule);
    if (t == NULL) {
        if (w->full) return;
        w->full = true;
        dun_log(w->log, DUN_LOG_WARN,
                "kafka_topic_ignored topic=%s why=\"%d topics are being read\" remedy=\"make the "
                "patterns in kafka.topics match fewer\"",
                name, KAFKA_TOPICS_MAX);
        return;
    }
    rd_kafka_topic_conf_t *conf = rd_kafka_default_topic_conf_dup(w->reading->rk);
    rd_kafka_topic_conf_set_opaque(conf, t);
    rd_kafka_topic_t *handle = rd_kafka_topic_new(w->reading->rk, name, conf);
    DUN_ASSERT(handle != NULL);
    /* Metadata are asked for the topics that the client knows. */
    rd_kafka_topic_t *known = rd_kafka_topic_new(w->asking->rk, name, NULL);
    DUN_ASSERT(known != NULL);
    w->watched[w->count++] = (struct watched){.topic = t, .handle = handle, .known = known};
}

static const char *why_missing(rd_kafka_resp_err_t err)
{
    if (err == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED)
        return "this user may not read the topic; allow READ and DESCRIBE";
    if (err == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART)
        return "Kafka has no such topic; create it, or correct its name";
    return rd_kafka_err2str(err);
}

/* Only what is true for long enough counts. A broker that hung still believes for a moment that it
 * leads the partition, and its log lacks what was written meanwhile. One that lags does not yet
 * know of new partitions. */
static bool lasts(const struct watch *w, uint64_t *since_ms, bool now)
{
    if (!now || *since_ms == 0) *since_ms = now ? w->now_ms : 0;
    return now && w->now_ms - *since_ms >= WATCH_SURE_MS;
}

static void note(struct watch *w, const struct rd_kafka_metadata_topic *m)
{
    struct watched *d = watched_of(w, m->topic);
    if (d == NULL) return;
    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR || m->partition_cnt <= 0) {
        if (!d->missing)
            dun_log(w->log, DUN_LOG_WARN, "kafka_topic_missing topic=%s why=\"%s\"", m->topic,
                    why_missing(m->err));
        say(w, d->topic, why_missing(m->err));
        d->missing = true;
        d->partition_count = 0;
        d->fewer_ms = 0;
        return;
    }
    d->missing = false;
    if (d->partition_count == 0) { /* it is new, or back */
        say(w, d->topic, "");
        w->ids_ms = 0;
        probe_hurry(w->probe);
    }
    /* Fewer partitions mean a stale answer or another topic. If there are ids, they tell which. */
    bool fewer = (uint32_t)m->partition_cnt < d->read_count;
    bool sure = lasts(w, &d->fewer_ms, fewer) && !d->topic->has_id;
    d->partition_count = fewer && !sure ? d->read_count : (uint32_t)m->partition_cnt;
}

/* Adds a partition of @m for each broker that has none in @list yet. */
static void add_leaders(struct watch *w, const struct rd_kafka_metadata_topic *m, int32_t *leaders,
                        rd_kafka_topic_partition_list_t *list)
{
    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR || watched_of(w, m->topic) == NULL) return;
    for (int i = 0; i < m->partition_cnt && list->cnt < WATCH_LEADERS_MAX; i++) {
        int known = 0;
        while (known < list->cnt && leaders[known] != m->partitions[i].leader)
            known++;
        if (known < list->cnt || m->partitions[i].leader < 0) continue;
        leaders[list->cnt] = m->partitions[i].leader;
        rd_kafka_topic_partition_list_add(list, m->topic, m->partitions[i].id);
    }
}

static void refresh(struct watch *w)
{
    bool missing = false;
    for (uint32_t i = 0; i < w->count; i++)
        if (w->watched[i].partition_count == 0 || w->watched[i].fewer_ms != 0) missing = true;
    if (atomic_load(&w->reading->disturbed) || w->asking->silent_ms != 0) missing = true;
    uint64_t questions = atomic_load(&w->topics->questions);
    bool soon = missing || w->count == 0 || questions > w->answered;
    uint64_t wait_ms = soon ? WATCH_METADATA_SOON_MS : WATCH_METADATA_MS;
    if (w->metadata_ms != 0 && w->now_ms - w->metadata_ms < wait_ms) return;
    w->metadata_ms = w->now_ms;
    const struct rd_kafka_metadata *m;
    bool answered = rd_kafka_metadata(w->asking->rk, w->patterns, NULL, &m, WATCH_WAIT_MS) ==
                    RD_KAFKA_RESP_ERR_NO_ERROR;
    kafka_client_heard(w->asking, answered);
    if (!answered) return; /* the client says why */
    w->answered = questions;
    if (atomic_exchange(&w->reading->disturbed, false)) probe_hurry(w->probe);
    int32_t leaders[WATCH_LEADERS_MAX];
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(0);
    for (int i = 0; i < m->topic_cnt; i++) {
        uint32_t rule = topics_match(w->topics, m->topics[i].topic);
        if (rule == TOPICS_NONE) continue;
        add(w, m->topics[i].topic, rule);
        note(w, &m->topics[i]);
        add_leaders(w, &m->topics[i], leaders, list);
    }
    reader_set_leaders(w->reader, list);
    rd_kafka_topic_partition_list_destroy(list);
    rd_kafka_metadata_destroy(m);
    pthread_rwlock_wrlock(&w->topics->lock);
    w->topics->known = true;
    pthread_rwlock_unlock(&w->topics->lock);
}

/* ---- is it still the same log? ---- */

static struct reader_plan *plan_for(struct watched *d, uint32_t partition_count)
{
    struct reader_plan *plan = reader_plan_create(partition_count);
    plan->topic = d->topic;
    plan->handle = d->handle;
    plan->generation = d->generation;
    plan->number = ++d->plan;
    return plan;
}

static void disprove(struct watch *w, struct watched *d)
{
    d->disproved = true;
    d->raised_ms = 0;
    dun_log(w->log, DUN_LOG_WARN,
            "kafka_log_replaced topic=%s why=\"%s\" remedy=\"none is needed: its subscribers are "
            "told, and the topic is read anew\"",
            d->topic->name, d->doubt);
}

/* The log cannot be the one that was read. Nothing more of it is delivered under the old epoch. */
static void doubt(struct watch *w, struct watched *d, const char *why)
{
    if (d->doubt != NULL) return;
    d->doubt = why;
    d->doubt_turn = w->turn;
    w->ids_ms = 0;   /* ask now */
    d->retry_ms = 0; /* and begin as soon as the new epoch is known */
    say(w, d->topic, "its log was replaced; the peers agree on a new epoch");
    struct reader_plan *plan = plan_for(d, 0);
    plan->what = READER_HALT;
    reader_submit(w->reader, plan);
    if (!d->topic->has_id) disprove(w, d);
}

static void begin_anew(struct watched *d)
{
    d->read_count = d->reader_count = 0;
    d->doubt = NULL;
    d->disproved = false;
    d->short_ms = d->low_ms = 0;
}

static void take_id(void *ctx, const char *topic, const uint8_t *id)
{
    struct watch *w = ctx;
    struct watched *d = watched_of(w, topic);
    if (d == NULL) return;
    bool same = d->id_told && d->topic->has_id == (id != NULL) &&
                (id == NULL || memcmp(d->id, id, IDS_SIZE) == 0);
    if (same) {
        if (d->doubt != NULL && !d->disproved && d->doubt_turn <= w->ids_turn) disprove(w, d);
        return;
    }
    if (d->read_count != 0)
        dun_log(w->log, DUN_LOG_WARN,
                "kafka_topic_replaced topic=%s why=\"it was deleted and created again\" "
                "remedy=\"none is needed: its subscribers are told, and the topic is read anew\"",
                topic);
    d->id_told = true;
    d->topic->has_id = id != NULL;
    if (id != NULL) memcpy(d->id, id, IDS_SIZE);
    begin_anew(d);
}

static void ask_ids(struct watch *w)
{
    if (w->ids == NULL) return;
    ids_answers(w->ids, take_id, w);
    if (w->ids_ms != 0 && w->now_ms - w->ids_ms < WATCH_IDS_MS) return;
    const char *topics[KAFKA_TOPICS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < w->count; i++)
        if (w->watched[i].partition_count != 0) topics[count++] = w->watched[i].topic->name;
    if (!ids_ask(w->ids, topics, count)) return;
    w->ids_ms = w->now_ms;
    w->ids_turn = w->turn;
}

static void compare_logs(struct watch *w)
{
    bool needed = false;
    for (uint32_t i = 0; i < w->count; i++)
        if (w->watched[i].read_count != 0 && !w->watched[i].topic->has_id) needed = true;
    if (!needed) return;
    probe_turn(w->probe, w->now_ms);
    struct topic *t;
    while ((t = probe_disproved(w->probe)) != NULL)
        doubt(w, watched_of(w, t->name), "an old record is no longer what it was");
}

/* A topic never loses partitions, so one with fewer is another topic. Without an id, its
 * count alone could give it an epoch that an earlier log had. */
static void follow_partitions(struct watch *w, struct watched *d)
{
    if (d->partition_count == 0 || d->partition_count == d->read_count) return;
    if (d->partition_count < d->read_count)
        doubt(w, d, "it has fewer partitions");
    else if (!d->disproved)
        begin_anew(d);
}

/* The topic is to begin anew, and its next epoch is not known. Until then the reader must not go
 * on, or it would deliver another log under the old epoch. */
static void halt_old_log(struct watch *w, struct watched *d)
{
    pthread_rwlock_rdlock(&w->topics->lock);
    bool reads = d->topic->read && d->topic->plan == d->plan;
    pthread_rwlock_unlock(&w->topics->lock);
    if (!reads) return;
    struct reader_plan *plan = plan_for(d, 0);
    plan->what = READER_HALT;
    reader_submit(w->reader, plan);
}

static void follow_generation(struct watch *w, struct watched *d)
{
    uint64_t generation;
    if (w->ops->generation(w->ops->ctx, dun_slice_str(d->topic->name), &generation) != DUN_OK) {
        if (d->read_count != 0 || d->partition_count == 0) return;
        say(w, d->topic, "this peer is not in contact with a majority");
        halt_old_log(w, d);
        return;
    }
    if (d->read_count != 0 && generation == d->generation) {
        if (!d->disproved || (d->raised_ms != 0 && w->now_ms - d->raised_ms < WATCH_RAISE_MS))
            return;
        d->raised_ms = w->now_ms;
        w->ops->raise(w->ops->ctx, dun_slice_str(d->topic->name), generation);
        return;
    }
    d->generation = generation;
    begin_anew(d);
    d->due = d->partition_count != 0 && w->now_ms >= d->retry_ms && (w->ids == NULL || d->id_told);
}

/* ---- faults ---- */

static void resume(struct watch *w, struct watched *d, uint32_t partition, uint64_t low)
{
    struct reader_plan *plan = plan_for(d, 0);
    plan->what = READER_RESUME;
    plan->partition = partition;
    plan->low = low;
    reader_submit(w->reader, plan);
}

/* Kafka has no record at @position: either it has deleted old ones, or the log is another one. Its
 * beginning only ever rises. So if it is not above the position now, it was not then. */
static void settle_range(struct watch *w, struct watched *d, uint32_t partition, uint64_t position)
{
    int64_t low, high;
    if (rd_kafka_query_watermark_offsets(w->asking->rk, d->topic->name, (int32_t)partition, &low,
                                         &high, WATCH_WAIT_MS) != RD_KAFKA_RESP_ERR_NO_ERROR)
        return;
    if (lasts(w, &d->short_ms, (uint64_t)high < position))
        doubt(w, d, "it ends before a record that was read");
    if (d->short_ms != 0) return; /* so it is asked again */
    if ((uint64_t)low > position)
        dun_log(w->log, DUN_LOG_WARN,
                "kafka_records_expired topic=%s partition=%u from=%llu to=%lld why=\"Kafka deleted "
                "them before they were read\" remedy=\"raise the topic's retention\"",
                d->topic->name, partition, (unsigned long long)position, (long long)low);
    resume(w, d, partition, (uint64_t)low);
}

/* A broker refuses to hand out records. That may pass, as when a topic is being deleted. */
static void settle_failure(struct watch *w, struct watched *d, uint32_t partition)
{
    if (w->now_ms - d->failed_ms > WATCH_CALM_MS) d->failures = 0;
    d->failed_ms = w->now_ms;
    if (++d->failures == WATCH_FAILURES_MAX) {
        char why[sizeof d->topic->why];
        pthread_rwlock_rdlock(&w->topics->lock);
        memcpy(why, d->topic->why, sizeof why);
        pthread_rwlock_unlock(&w->topics->lock);
        dun_log(w->log, DUN_LOG_WARN,
                "kafka_read_failed topic=%s partition=%u why=\"%s\" remedy=\"allow this user to "
                "READ the topic, or see the broker's log; it is tried again all the time\"",
                d->topic->name, partition, why);
    }
    resume(w, d, partition, 0);
}

/* The partition as the reader has left it. false: it has yet to follow a plan. */
static bool look(struct watch *w, const struct watched *d, uint32_t i, struct partition *out)
{
    pthread_rwlock_rdlock(&w->topics->lock);
    bool current = d->topic->plan == d->plan;
    pthread_rwlock_unlock(&w->topics->lock);
    return current && topics_look(w->topics, d->topic, i, out);
}

static void settle_faults(struct watch *w, struct watched *d)
{
    struct partition p;
    if (w->now_ms < d->retry_ms) return;
    for (uint32_t i = 0; i < d->read_count && d->doubt == NULL && look(w, d, i, &p); i++) {
        if (p.fault == PARTITION_OK) continue;
        d->retry_ms = w->now_ms + WATCH_RETRY_MS;
        atomic_store(&w->reading->disturbed, true); /* so the metadata is asked for soon */
        if (p.fault == PARTITION_TRUNCATED)
            doubt(w, d, "Kafka lost records that were read");
        else if (p.fault == PARTITION_OUT_OF_RANGE)
            settle_range(w, d, i, p.cover.position);
        else
            settle_failure(w, d, i);
        return; /* the reader has a plan to follow first */
    }
}

/* ---- offsets ---- */

/* What a partition is asked before it is read, in this order. The end comes first: a record that is
 * written between two questions is then read. */
enum question {
    ASK_END,
    ASK_HISTORY, /* its first record */
    ASK_KEYS,    /* the first record that one of the history may repeat */
    ASK_LOW,
    QUESTIONS
};

/* A time, or one of librdkafka's logical offsets. */
static int64_t question_of(const struct watch *w, const struct topic *t, enum question q)
{
    const struct kafka_rule *r = w->topics->rules[t->rule].options;
    uint64_t age_ms = r->history_ttl_ms, wall_ms = w->ops->wall_ms(w->ops->ctx);
    if (q == ASK_END) return RD_KAFKA_OFFSET_END;
    if (q == ASK_LOW) return RD_KAFKA_OFFSET_BEGINNING;
    if (q == ASK_KEYS && r->in && r->out) age_ms += DUN_IDEMPOTENCY_TTL_MS;
    return age_ms < wall_ms ? (int64_t)(wall_ms - age_ms) : 0;
}

/* Asks for all topics that are due. The list has their partitions, in order. NULL: no answer. */
static rd_kafka_topic_partition_list_t *query(struct watch *w, enum question q)
{
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(0);
    for (uint32_t i = 0; i < w->count; i++) {
        const struct watched *d = &w->watched[i];
        for (uint32_t p = 0; d->due && p < d->partition_count; p++)
            rd_kafka_topic_partition_list_add(list, d->topic->name, (int32_t)p)->offset =
                question_of(w, d->topic, q);
    }
    if (rd_kafka_offsets_for_times(w->asking->rk, list, WATCH_WAIT_MS) ==
        RD_KAFKA_RESP_ERR_NO_ERROR)
        return list;
    rd_kafka_topic_partition_list_destroy(list);
    return NULL;
}

/* The reader's client would find out about a new topic or partition by itself, but only later. */
static void tell_reader(struct watch *w, const struct watched *d)
{
    const struct rd_kafka_metadata *m;
    if (d->reader_count >= d->read_count || w->now_ms < w->tell_ms) return;
    w->tell_ms = w->now_ms + WATCH_RETRY_MS;
    if (rd_kafka_metadata(w->reading->rk, 0, NULL, &m, WATCH_WAIT_MS) != RD_KAFKA_RESP_ERR_NO_ERROR)
        return;
    for (int i = 0; i < m->topic_cnt; i++) {
        struct watched *other = watched_of(w, m->topics[i].topic);
        if (other != NULL) other->reader_count = (uint32_t)m->topics[i].partition_cnt;
    }
    rd_kafka_metadata_destroy(m);
}

/* From the answers for the partition at index @at of the lists. false: one of them is an error. */
static bool start_of(rd_kafka_topic_partition_list_t *const answers[QUESTIONS], int at,
                     struct reader_start *out)
{
    uint64_t offsets[QUESTIONS];
    for (int q = 0; q < QUESTIONS; q++) {
        const rd_kafka_topic_partition_t *a = &answers[q]->elems[at];
        if (a->err != RD_KAFKA_RESP_ERR_NO_ERROR || (q == ASK_END && a->offset < 0)) return false;
        /* No record is that young: begin with what comes after the end. */
        offsets[q] = a->offset < 0 ? offsets[ASK_END] : (uint64_t)a->offset;
    }
    uint64_t from = offsets[ASK_HISTORY], low = offsets[ASK_LOW];
    uint64_t first = offsets[ASK_KEYS] < from ? offsets[ASK_KEYS] : from;
    /* The probe needs a record to recognise the log by, also in a quiet partition. The last offset
     * may be the end of a transaction, so two are read. */
    if (first >= offsets[ASK_END] && first > low) first = first - low > 2 ? first - 2 : low;
    *out = (struct reader_start){.from = from, .end = offsets[ASK_END], .first = first};
    return true;
}

static void begin(struct watch *w, struct watched *d,
                  rd_kafka_topic_partition_list_t *const answers[QUESTIONS], int at)
{
    uint32_t count = d->partition_count;
    struct reader_start start;
    for (uint32_t i = 0; i < count; i++) {
        if (start_of(answers, at + (int)i, &start)) continue;
        say(w, d->topic, "a partition has no leader, or that one does not answer");
        d->retry_ms = w->now_ms + WATCH_RETRY_MS;
        return;
    }
    struct reader_plan *plan = plan_for(d, count);
    plan->what = READER_BEGIN;
    for (uint32_t i = 0; i < count; i++) {
        const struct epoch_source source = {.cluster = dun_slice_str(w->cluster),
                                            .topic = dun_slice_str(d->topic->name),
                                            .topic_id = d->topic->has_id ? d->id : NULL,
                                            .partition_count = count,
                                            .partition = i,
                                            .generation = d->generation};
        start_of(answers, at + (int)i, &plan->starts[i]);
        plan->starts[i].epoch = epoch_of(&source);
    }
    d->read_count = count;
    tell_reader(w, d);
    reader_submit(w->reader, plan);
}

static void begin_due(struct watch *w)
{
    bool any = false;
    for (uint32_t i = 0; i < w->count; i++) {
        if (w->one_by_one && any) w->watched[i].due = false;
        any |= w->watched[i].due;
    }
    if (!any) return;
    rd_kafka_topic_partition_list_t *answers[QUESTIONS];
    int count = 0, at = 0;
    while (count < QUESTIONS && (answers[count] = query(w, (enum question)count)) != NULL)
        count++;
    w->one_by_one = count < QUESTIONS;
    for (uint32_t i = 0; i < w->count; i++) {
        struct watched *d = &w->watched[i];
        if (!d->due) continue;
        d->due = false;
        if (w->one_by_one) {
            d->retry_ms = w->now_ms + WATCH_RETRY_MS;
            continue;
        }
        begin(w, d, answers, at);
        at += (int)d->partition_count;
    }
    while (count > 0)
        rd_kafka_topic_partition_list_destroy(answers[--count]);
}

/* ---- the thread ---- */

/* From what librdkafka knows anyhow. @sinks: the partition begins earlier than it did. */
static uint64_t lag_of(struct watch *w, struct watched *d, uint32_t i, bool *sinks)
{
    int64_t low, high;
    struct partition p;
    if (rd_kafka_get_watermark_offsets(w->reading->rk, d->topic->name, (int32_t)i, &low, &high) !=
            RD_KAFKA_RESP_ERR_NO_ERROR ||
        !look(w, d, i, &p))
        return 0;
    if (low >= 0 && low < p.low) *sinks = true;
    if (low > p.low) {
        pthread_rwlock_wrlock(&w->topics->lock);
        if (i < d->topic->partition_count) d->topic->partitions[i].low = low;
        pthread_rwlock_unlock(&w->topics->lock);
    }
    return high > 0 && p.cover.position < (uint64_t)high ? (uint64_t)high - p.cover.position : 0;
}

static void measure_lag(struct watch *w)
{
    if (w->now_ms - w->lag_ms < WATCH_LAG_MS) return;
    w->lag_ms = w->now_ms;
    for (uint32_t i = 0; i < w->count; i++) {
        struct watched *d = &w->watched[i];
        uint64_t lag = 0;
        bool sinks = false;
        for (uint32_t p = 0; p < d->read_count; p++)
            lag += lag_of(w, d, p, &sinks);
        if (lasts(w, &d->low_ms, sinks))
            doubt(w, d, "it begins with records that had been deleted");
        pthread_rwlock_wrlock(&w->topics->lock);
        d->topic->lag = lag;
        pthread_rwlock_unlock(&w->topics->lock);
    }
}

/* A topic is up to date once the reader has followed all that the last metadata said. */
static void confirm(struct watch *w, const struct watched *d)
{
    bool same = d->read_count == d->partition_count && d->fewer_ms == 0 && d->doubt == NULL;
    bool settled = d->missing || same;
    if (!settled || d->topic->confirmed == w->answered) return; /* only this thread writes it */
    pthread_rwlock_wrlock(&w->topics->lock);
    if (d->topic->plan == d->plan) d->topic->confirmed = w->answered;
    pthread_rwlock_unlock(&w->topics->lock);
}

/* Its id comes with the metadata, and is part of every epoch. */
static bool find_cluster(struct watch *w)
{
    char *id = rd_kafka_clusterid(w->asking->rk, 0);
    if (id == NULL) return w->cluster != NULL;
    if (w->cluster != NULL && strcmp(id, w->cluster) != 0) {
        dun_log(w->log, DUN_LOG_WARN,
                "kafka_cluster_replaced why=\"the brokers have another cluster id\" remedy=\"none "
                "is needed: subscribers are told, and all topics are read anew\"");
        for (uint32_t i = 0; i < w->count; i++)
            begin_anew(&w->watched[i]);
    }
    if (w->cluster != NULL) rd_kafka_mem_free(w->asking->rk, w->cluster);
    w->cluster = id;
    return true;
}

static void turn(struct watch *w)
{
    w->turn++;
    w->now_ms = w->ops->mono_ms(w->ops->ctx);
    refresh(w);
    if (!find_cluster(w)) return;
    ask_ids(w);
    compare_logs(w);
    for (uint32_t i = 0; i < w->count; i++) {
        struct watched *d = &w->watched[i];
        follow_partitions(w, d);
        follow_generation(w, d);
        confirm(w, d);
        if (d->partition_count == 0) continue;
        settle_faults(w, d);
        tell_reader(w, d);
    }
    begin_due(w);
    measure_lag(w);
}

static void *run(void *arg)
{
    struct watch *w = arg;
    for (uint32_t i = 0; i < w->topics->rule_count; i++) {
        const struct topics_rule *r = &w->topics->rules[i];
        if (!r->options->in) continue;
        if (r->has_pattern)
            w->patterns = true;
        else
            add(w, r->options->topic, topics_match(w->topics, r->options->topic));
    }
    while (!atomic_load(&w->ends)) {
        turn(w);
        kafka_client_poll(w->reading, 0);
        kafka_client_poll(w->asking, WATCH_TURN_MS);
    }
    return NULL;
}

void watch_conf(rd_kafka_conf_t *conf)
{
    probe_conf(conf);
}

struct watch *watch_create(struct kafka_client *asking, struct kafka_client *reading,
                           struct topics *topics, struct reader *reader,
                           const struct kafka_ops *ops, const struct dun_log *log)
{
    struct watch *w = dun_calloc(1, sizeof *w);
    w->asking = asking;
    w->reading = reading;
    w->topics = topics;
    w->reader = reader;
    w->ops = ops;
    w->log = log;
    w->ids = ids_create(asking->rk);
    w->probe = probe_create(asking->rk, topics);
    return w;
}

void watch_start(struct watch *w)
{
    int no = pthread_create(&w->thread, NULL, run, w);
    DUN_ASSERT(no == 0);
}

void watch_interrupt(struct watch *w)
{
    atomic_store(&w->ends, true);
}

void watch_stop(struct watch *w)
{
    watch_interrupt(w);
    pthread_join(w->thread, NULL);
}

void watch_destroy(struct watch *w)
{
    for (uint32_t i = 0; i < w->count; i++) {
        rd_kafka_topic_destroy(w->watched[i].handle);
        rd_kafka_topic_destroy(w->watched[i].known);
    }
    if (w->cluster != NULL) rd_kafka_mem_free(w->asking->rk, w->cluster);
    ids_destroy(w->ids);
    probe_destroy(w->probe);
    dun_free(w);
}
