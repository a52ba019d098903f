/* transport/kafka/consume/reader.c: see the header. */
#include "transport/kafka/consume/reader.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/thread.h"
#include "store/runs.h"
#include "transport/kafka/consume/latest.h"
#include "transport/kafka/consume/nudge.h"
#include "transport/kafka/consume/record.h"
#include "transport/kafka/consume/seen.h"
#include "transport/kafka/consume/spent.h"
#include "transport/kafka/key.h"
#include "transport/kafka/partitioner.h"
#include "transport/kafka/parts.h"
#include "transport/kafka/produce/producer.h"

#include <sodium.h>

enum {
    READER_BATCH = 1024, /* records; a worker writes to its clients only between batches */
    READER_BATCH_BYTES = 1 << 20,
    READER_ALIASES = 8 * READER_BATCH, /* with more, a batch ends early */
    READER_PART = 128,
    READER_WAIT_MS = 100,
    READER_TRIM_MS = 1000,
    /* Of max_memory: for records that wait; for what the next answer of a broker adds to them; and
     * for the keys of publishes. The last quarter is the producer's. */
    READER_QUEUE_SHARE = 2,
    READER_FETCH_SHARE = 8,
    READER_SEEN_SHARE = 8,
    READER_QUEUE_MIN = 16 << 20, /* with much less, librdkafka pauses */
    READER_QUEUE_MAX = 1 << 30,
    READER_FETCH_MIN = 1 << 20,
    READER_FETCH_MAX = 50 << 20,
    READER_SPENT_SHARE = 8,  /* of the queue: for records that wait to be freed */
    READER_NUDGE_SHARE = 8,  /* of the queue */
    READER_LATEST_SHARE = 4, /* of store_memory, and beside it: for the table of latest.h */
    READER_LATEST_MIN = 24 << 20,
    READER_METADATA_MS = 10000,
    READER_MISPLACED_MAX = 10,
    READER_ERR_TRUNCATION = -139, /* RD_KAFKA_RESP_ERR__LOG_TRUNCATION, from 2.1 on */
    READER_BACKOFF_MS = 5         /* before a look at a queue that was full */
};

_Static_assert(READER_BATCH % READER_PART == 0, "the last part ends with the batch");

struct reader {
    struct kafka_client *client;
    struct fetch *fetch;
    struct topics *topics;
    struct store *store;
    const struct kafka_options *options;
    const struct kafka_ops *ops;
    const struct dun_log *log;
    rd_kafka_queue_t *queue;
    struct seen *seen;         /* NULL: no rule needs it */
    struct nudge *nudge;       /* NULL: this librdkafka does not need it */
    struct producer *producer; /* NULL: no rule sends */
    uint64_t read_bytes;       /* by the present batch */
    pthread_t thread;
    atomic_bool ends;

    pthread_mutex_t lock;
    struct dun_slist plans; /* guarded by it, as is this: */
    struct store_stats stats;
    struct store_usage usage;

    /* The thread's own. */
    uint64_t clock_base_ms; /* the feeds' clock is a time of day that is never set */
    uint64_t now_ms, wall_ms, trimmed_ms;
    struct dun_slist moved; /* partitions, by the present batch */
    bool filled_due;
    struct store_runs runs; /* of the topics that are `unsure` */
    struct latest latest;
    struct dun_log_throttle latest_log, unsure_log;
    struct spent spent;
    struct store_msg *msgs[READER_BATCH];
    uint32_t msg_count;
    size_t msg_bytes;
    struct parts_batch aliases;
};

/* ---- one record ---- */

/* The record's time by the feeds' clock. So it ages from when it was written. */
static uint64_t time_of(const struct reader *r, const rd_kafka_message_t *record)
{
    uint64_t written_ms = record_time_ms(record);
    if (written_ms == 0 || written_ms >= r->wall_ms) return r->now_ms;
    uint64_t age_ms = r->wall_ms - written_ms;
    return age_ms < r->now_ms ? r->now_ms - age_ms : 1;
}

static void count_drop(struct reader *r, struct topic *t, const rd_kafka_message_t *record,
                       enum kafka_drop why)
{
    pthread_rwlock_wrlock(&r->topics->lock);
    t->dropped[why]++;
    pthread_rwlock_unlock(&r->topics->lock);
    if (why == KAFKA_DROP_REPEATED || why == KAFKA_DROP_TOMBSTONE) return;
    if (!dun_log_due(&t->drop_log, r->now_ms, TROUBLE_REPEAT_MS)) return;
    dun_log(
        r->log, DUN_LOG_WARN,
        "kafka_record_dropped topic=%s partition=%d offset=%lld why=\"%s\" remedy=\"correct its "
        "producer, or the payload and keys that the configuration expects; more of this topic "
        "are only counted for a minute\"",
        t->name, (int)record->partition, (long long)record->offset, kafka_drop_text(why));
}

static bool repeats(struct reader *r, const struct partition *p, const rd_kafka_message_t *record,
                    const struct names_channel *channel, uint64_t time_ms)
{
    struct dun_slice key;
    uint64_t first;
    bool had_room = seen_forgotten(r->seen) == 0;
    bool repeated = record_publish_key(record, &key) &&
                    seen_add(r->seen, p->epoch, dun_slice(channel->text, channel->len), key,
                             (uint64_t)record->offset, time_ms, &first);
    if (repeated && r->producer != NULL)
        producer_repeated(r->producer, dun_slice(channel->text, channel->len), key, first + 1);
    if (had_room && seen_forgotten(r->seen) > 0)
        dun_log(r->log, DUN_LOG_WARN,
                "kafka_keys_forgotten why=\"the idempotency keys of five minutes do not fit, so a "
                "late retry may count twice\" remedy=\"raise kafka.max_memory\"");
    return repeated;
}

/* Says where the message is in its channel. false: it is not to be delivered. */
static bool place(struct topic *t, const struct partition *p, const rd_kafka_message_t *record,
                  bool mixed, struct store_msg *m)
{
    if (!mixed) {
        m->prev_seq = p->cover.from;
        m->epoch = p->epoch;
        return true;
    }
    /* What was there before the start has no order that another peer would agree on. */
    if ((uint64_t)record->offset < p->cover.end) return false;
    m->seq = ++t->mixed_next;
    m->epoch = t->mixed_epoch;
    return true;
}

static void move(struct reader *r, struct partition *p, uint64_t position)
{
    if (p->reached == 0) dun_slist_prepend(&r->moved, &p->moved);
    p->reached = position;
}

/* Does the partitioner find what producers write? Old records may be from before there were so many
 * partitions, and a producer learns of new ones later than we do. */
static void check_partitioner(struct reader *r, struct topic *t, const struct partition *p,
                              const rd_kafka_message_t *record)
{
    if (t->misplaced >= READER_MISPLACED_MAX || record->key == NULL ||
        (uint64_t)record->offset < p->cover.end || !r->topics->rules[t->rule].by_key ||
        partitioner_pick(r->topics->rules[t->rule].options->partitioner,
                         dun_slice(record->key, record->key_len),
                         t->partition_count) == (uint32_t)record->partition ||
        ++t->misplaced < READER_MISPLACED_MAX)
        return;
    dun_log(r->log, DUN_LOG_WARN,
            "kafka_partitioner_differs topic=%s why=\"its records are in other partitions than "
            "kafka.partitioner gives, so clients resubscribe for the first one of a key\" "
            "remedy=\"set kafka.partitioner or kafka_partitioner to that of the producers: murmur2 "
            "for Java, crc32 for librdkafka, fnv1a for Sarama\"",
            t->name);
}

/* For what only warnings need, the first record of a batch will do. */
static void sample_record(struct reader *r, struct topic *t, const struct partition *p,
                          const rd_kafka_message_t *record)
{
    const struct topics_rule *rule = &r->topics->rules[t->rule];
    uint8_t room[DUN_CHANNEL_MAX];
    struct dun_slice key = dun_slice(record->key, record->key_len);
    check_partitioner(r, t, p, record);
    if (key.data == NULL || key_to_text(&rule->options->key, key, room, &key))
        advice_see_key(&t->advice, key, rule->options->warn_private && rule->by_key);
}

struct arrival {
    struct topics *topics;
    struct topic *topic;
    const rd_kafka_message_t *record;
    const struct names_channel *channel;
};

/* For store_source: would a subscriber have been given another partition for the channel? */
static bool is_stray(void *ctx)
{
    const struct arrival *a = ctx;
    const rd_kafka_message_t *record = a->record;
    const struct kafka_rule *rule = a->topics->rules[a->topic->rule].options;
    uint32_t guess =
        rule->key.kind == KAFKA_KEY_JSON /* its bytes do not follow from the channel */
            ? topics_guess(a->topics, a->topic, dun_slice(a->channel->text, a->channel->len))
            : partitioner_pick(rule->partitioner, dun_slice(record->key, record->key_len),
                               a->topic->partition_count);
    return guess != (uint32_t)record->partition;
}

/* For kafka_latest: does the key have a newer record in another partition? */
static bool is_superseded(struct reader *r, const struct partition *p,
                          const rd_kafka_message_t *record, struct latest_record *q)
{
    const struct topic *t = p->topic;
    if ((uint64_t)record->offset < p->cover.end) {
        uint32_t home =
            partitioner_pick(r->topics->rules[t->rule].options->partitioner,
                             dun_slice(record->key, record->key_len), t->partition_count);
        q->home_epoch = t->partitions[home].epoch;
    }
    q->written_ms = record_time_ms(record);
    q->deletes = record->payload == NULL;
    q->history_is_read = !t->reads_history;
    enum latest_verdict verdict = latest_judge(&r->latest, q);
    if (verdict == LATEST_UNSURE && dun_log_due(&r->unsure_log, r->now_ms, TROUBLE_REPEAT_MS))
        dun_log(r->log, DUN_LOG_WARN,
                "kafka_tombstones_forgotten topic=%s why=\"its tombstones do not fit, so a key "
                "that was "
                "deleted in one partition may get its old value from another\" remedy=\"raise "
                "kafka.history_memory\"",
                t->name);
    return verdict == LATEST_SUPERSEDED;
}

enum ingested {
    INGESTED,
    NOT_FOR_CHANNEL, /* for example, it is known already, or its key has left the partition */
    SUPERSEDED       /* nor is it for patterns, whose readers would take it for the newest */
};

/* Adds @m to the store. */
static enum ingested ingest_message(struct reader *r, struct partition *p,
                                    const rd_kafka_message_t *record,
                                    const struct names_channel *channel, struct store_msg *m)
{
    struct topic *t = p->topic;
    const struct topics_rule *rule = &r->topics->rules[t->rule];
    bool mixed = t->partition_count > 1 && (record->key == NULL || !rule->by_key);
    uint32_t group = r->options->first_group +
                     store_group_of(dun_slice(channel->text, channel->len), KAFKA_FEED_GROUPS);
    struct arrival arrival = {r->topics, t, record, channel};
    bool keyed = !mixed && t->partition_count > 1, latest = rule->options->latest;
    struct store_source source = {.has_epoch = topics_has_epoch,
                                  .ctx = t,
                                  .is_stray = keyed ? is_stray : NULL,
                                  .stray_ctx = &arrival,
                                  .deletes = latest && record->payload == NULL};
    if (keyed && t->unsure && !latest) {
        source.runs = &r->runs;
        source.written_ms = record_time_ms(record);
    }
    if (!place(t, p, record, mixed, m)) return NOT_FOR_CHANNEL;
    struct latest_record newest = {.msg = m, .group = group, .source = &source};
    if (keyed && latest && is_superseded(r, p, record, &newest)) return SUPERSEDED;
    return store_ingest(r->store, group, m, &source) == DUN_OK ? INGESTED : NOT_FOR_CHANNEL;
}

static void take_record(struct reader *r, struct topic *t, struct partition *p,
                        const rd_kafka_message_t *record)
{
    const struct topics_rule *rule = &r->topics->rules[t->rule];
    if (p->reached == 0 || record->key == NULL) sample_record(r, t, p, record);
    move(r, p, (uint64_t)record->offset + 1);
    t->batch_records++;
    t->batch_bytes += record->len;

    struct names_channel channel;
    enum names_result named = record_channel(rule, t, record, &channel);
    if ((uint64_t)record->offset < p->cover.from) { /* it leaves only its mark and its key */
        if (named == NAMES_OK && rule->options->out)
            repeats(r, p, record, &channel, time_of(r, record));
        return;
    }
    if (named != NAMES_OK) {
        count_drop(r, t, record, names_drop(named));
        return;
    }
    uint64_t time_ms = time_of(r, record);
    if (rule->options->out && repeats(r, p, record, &channel, time_ms)) {
        count_drop(r, t, record, KAFKA_DROP_REPEATED);
        return;
    }
    enum kafka_drop dropped;
    struct store_msg *m = record_message(rule, record, &channel, &dropped);
    if (dropped != KAFKA_DROPS) count_drop(r, t, record, dropped);
    if (m == NULL) return;
    m->time_ms = time_ms;
    enum ingested outcome = ingest_message(r, p, record, &channel, m);
    if (rule->options->wildcards && outcome != SUPERSEDED)
        parts_match(r->topics, p, (uint64_t)record->offset + 1, m, r->store,
                    r->options->first_group, &r->aliases);
    if (outcome != INGESTED) {
        store_msg_unref(m);
        return;
    }
    r->msgs[r->msg_count++] = m;
    r->msg_bytes += store_msg_cost(m);
}

/* ---- a batch ---- */

/* Something good has come from a partition that failed. */
static void recover(struct reader *r, struct partition *p)
{
    pthread_rwlock_wrlock(&r->topics->lock);
    p->fails = false;
    pthread_rwlock_unlock(&r->topics->lock);
}

static void take_event(struct reader *r, struct topic *t, struct partition *p,
                       const rd_kafka_message_t *event)
{
    if (event->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        if (p->fails) recover(r, p);
        if ((uint64_t)event->offset > p->cover.position || p->cover.backlog_end != 0)
            move(r, p, (uint64_t)event->offset);
        return;
    }
    enum partition_fault fault = PARTITION_FAILED;
    const char *text = rd_kafka_message_errstr(event);
    if (event->err == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET ||
        event->err == RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE)
        fault = PARTITION_OUT_OF_RANGE;
    /* The position was lost, and the reason is only in the text. Older versions do not know it. */
    if (strstr(text, rd_kafka_err2str((rd_kafka_resp_err_t)READER_ERR_TRUNCATION)) != NULL)
        fault = PARTITION_TRUNCATED;
    pthread_rwlock_wrlock(&r->topics->lock);
    p->fails = true;
    p->fault = fault;
    trouble_quote(t->fault, sizeof t->fault, text);
    pthread_rwlock_unlock(&r->topics->lock);
}

static void take(struct reader *r, rd_kafka_message_t *record)
{
    struct topic *t = record->rkt == NULL ? NULL : rd_kafka_topic_opaque(record->rkt);
    if (t != NULL && t->read && record->partition >= 0 &&
        (uint32_t)record->partition < t->partition_count &&
        !t->partitions[record->partition].waits) {
        struct partition *p = &t->partitions[record->partition];
        if (record->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
            take_event(r, t, p, record);
        } else {
            if (p->fails) recover(r, p);
            take_record(r, t, p, record);
            p->last = record;
        }
    }
}

/* Where the partition ended at the last fetch; 0: not known. */
static uint64_t fetched_end(const struct reader *r, const struct partition *p)
{
    int64_t low, high;
    rd_kafka_resp_err_t err = rd_kafka_get_watermark_offsets(r->client->rk, p->topic->name,
                                                             p->last->partition, &low, &high);
    return err == RD_KAFKA_RESP_ERR_NO_ERROR && high > 0 ? (uint64_t)high : 0;
}

/* Publishes how far the batch went. @full: more records wait. Only then does a partition's end
 * count as a backlog, because it includes open transactions. */
static void commit(struct reader *r, bool full)
{
    if (dun_slist_empty(&r->moved)) return;
    DUN_SLIST_EACH (p, &r->moved, struct partition, moved) {
        p->backlog_end = full && p->last != NULL ? fetched_end(r, p) : 0;
        if (p->last == NULL) continue;
        p->last_mark = mark_of(p->last);
        p->last = NULL;
    }
    pthread_rwlock_wrlock(&r->topics->lock);
    while (!dun_slist_empty(&r->moved)) {
        struct partition *p = DUN_ITEM(dun_slist_pop(&r->moved), struct partition, moved);
        struct topic *t = p->topic;
        bool filled = cover_filled(&p->cover);
        if (!filled) t->filled_ms = r->now_ms - r->clock_base_ms;
        cover_reach(&p->cover, p->reached);
        /* Its subscribers have been waiting for this; see topics_find(). */
        if (!filled && cover_filled(&p->cover) && r->topics->rules[t->rule].options->latest)
            r->filled_due = true;
        p->cover.backlog_end = p->backlog_end;
        p->read_to = p->reached;
        p->reached = 0;
        if (!p->mark.set) p->first_mark = p->last_mark;
        p->mark = p->last_mark;
        t->mixed_seq = t->mixed_next;
        t->records += t->batch_records;
        t->bytes += t->batch_bytes;
        t->batch_records = t->batch_bytes = 0;
    }
    pthread_rwlock_unlock(&r->topics->lock);
}

static void end_filling(struct reader *r)
{
    if (dun_list_empty(&r->topics->filling)) return;
    uint64_t now_ms = dun_clock_mono_ms();
    if (kafka_client_is_throttled(r->client)) { /* the history is slow, but it will come */
        DUN_LIST_EACH (t, &r->topics->filling, struct topic, in_filling)
            t->filled_ms = now_ms;
    }
    r->filled_due |= topics_end_filling(r->topics, now_ms);
    if (dun_list_empty(&r->topics->filling)) store_runs_clear(&r->runs);
}

/* Takes up to @max records from the queue, and returns how many. */
static size_t read_part(struct reader *r, size_t max, int wait_ms)
{
    rd_kafka_message_t *records[READER_PART];
    ssize_t count = rd_kafka_consume_batch_queue(r->queue, wait_ms, records, max);
    if (count <= 0) return 0;
    r->wall_ms = dun_clock_wall_ms();
    r->now_ms = r->clock_base_ms + dun_clock_mono_ms();
    pthread_mutex_lock(&r->topics->parts_lock);
    for (ssize_t i = 0; i < count; i++) {
        take(r, records[i]);
        r->read_bytes += spent_add(&r->spent, records[i]);
    }
    pthread_mutex_unlock(&r->topics->parts_lock);
    return (size_t)count;
}

/* A batch is what waits in the queue, up to a limit. It is
 * read in parts, because librdkafka cannot be asked for a number of bytes. */
static void read_batch(struct reader *r)
{
    /* A whole part would wait for its last record, so only the first one is waited for. */
    size_t count = read_part(r, 1, READER_WAIT_MS), more = count;
    while (more > 0 && count < READER_BATCH && r->read_bytes < READER_BATCH_BYTES &&
           r->aliases.count < READER_ALIASES) {
        more = read_part(r, READER_PART - count % READER_PART, 0);
        count += more;
    }
    commit(r, more > 0);
    end_filling(r);
    fetch_took(r->fetch, r->queue, count, r->read_bytes);
    if (r->nudge != NULL) nudge_read(r->nudge, r->read_bytes);
    if (r->msg_count != 0) r->ops->deliver(r->ops->ctx, r->msgs, r->msg_count, r->msg_bytes);
    if (r->aliases.count != 0)
        r->ops->deliver(r->ops->ctx, r->aliases.msgs, r->aliases.count, r->aliases.bytes);
    r->read_bytes = r->msg_bytes = r->msg_count = 0;
    r->aliases.bytes = r->aliases.count = 0;
    spent_free(&r->spent, count > 0 ? fetch_is_unpacking : NULL);
}

static void trim(struct reader *r)
{
    uint64_t now_ms = r->clock_base_ms + dun_clock_mono_ms();
    if (now_ms - r->trimmed_ms < READER_TRIM_MS) return;
    r->trimmed_ms = now_ms;
    for (uint32_t i = 0; i < KAFKA_FEED_GROUPS; i++)
        store_trim(r->store, r->options->first_group + i, now_ms);
    if (!topics_follow_histories(r->topics)) latest_clear(&r->latest);
    struct store_stats stats;
    store_stats(r->store, &stats);
    if (stats.evicted_last > r->stats.evicted_last &&
        dun_log_due(&r->latest_log, now_ms, TROUBLE_REPEAT_MS))
        dun_log(
            r->log, DUN_LOG_WARN,
            "kafka_latest_evicted count=%llu why=\"the newest records of all keys do not fit, so "
            "subscribers of the oldest keys get none\" remedy=\"raise kafka.history_memory\"",
            (unsigned long long)stats.evicted_last);
    pthread_mutex_lock(&r->lock);
    r->stats = stats;
    store_usage(r->store, &r->usage);
    pthread_mutex_unlock(&r->lock);
}

void reader_stats(struct reader *r, struct store_stats *out)
{
    pthread_mutex_lock(&r->lock);
    *out = r->stats;
    pthread_mutex_unlock(&r->lock);
}

void reader_usage(struct reader *r, struct store_usage *out)
{
    pthread_mutex_lock(&r->lock);
    *out = r->usage;
    pthread_mutex_unlock(&r->lock);
}

/* ---- plans ---- */

static void follow_plans(struct reader *r)
{
    pthread_mutex_lock(&r->lock);
    struct dun_slist plans = r->plans;
    r->plans = (struct dun_slist){0};
    pthread_mutex_unlock(&r->lock);
    while (!dun_slist_empty(&plans)) {
        struct reader_plan *plan = DUN_ITEM(dun_slist_pop(&plans), struct reader_plan, node);
        plan_follow(&(struct plan_context){r->topics, r->ops, r->queue}, plan);
        dun_free(plan);
    }
}

void reader_submit(struct reader *r, struct reader_plan *plan)
{
    pthread_mutex_lock(&r->lock);
    dun_slist_append(&r->plans, &plan->node);
    pthread_mutex_unlock(&r->lock);
    rd_kafka_queue_yield(r->queue);
}

/* ---- the thread ---- */

static void *run(void *arg)
{
    struct reader *r = arg;
    trim(r); /* the store counts the age of a tombstone from the last trim */
    while (!atomic_load(&r->ends)) {
        follow_plans(r);
        read_batch(r);
        if (r->filled_due) r->ops->filled(r->ops->ctx);
        r->filled_due = false;
        trim(r);
    }
    return NULL;
}

static uint64_t clamp(uint64_t v, uint64_t min, uint64_t max)
{
    return v < min ? min : v > max ? max : v;
}

/* Memory for records that wait. */
static uint64_t queue_bytes(const struct kafka_options *o)
{
    return clamp(o->max_memory / READER_QUEUE_SHARE, READER_QUEUE_MIN, READER_QUEUE_MAX);
}

void reader_conf(rd_kafka_conf_t *conf, struct fetch *fetch, const struct kafka_options *o)
{
    /* librdkafka counts the bytes of records, and records, but not its own cost for each. With half
     * for either of them the sum is kept, however small the records are. */
    uint64_t half = (queue_bytes(o) - queue_bytes(o) / READER_SPENT_SHARE) / 2;
    conf_set_u64(conf, "queued.max.messages.kbytes", half / 1024);
    conf_set_u64(conf, "queued.min.messages", half / SPENT_RECORD_COST);
    fetch_conf(fetch, conf,
               clamp(o->max_memory / READER_FETCH_SHARE, READER_FETCH_MIN, READER_FETCH_MAX));
    if (rd_kafka_version() >= CONF_VERSION_QUEUE)
        conf_default(conf, o, "fetch.queue.backoff.ms", READER_BACKOFF_MS);
    conf_default(conf, o, "topic.metadata.refresh.interval.ms", READER_METADATA_MS);
    conf_set(conf, "enable.auto.commit", "false");
    conf_set(conf, "auto.commit.enable", "false");
    conf_set(conf, "enable.auto.offset.store", "false");
    fetch_reuse_pages(fetch);
}

static bool needs_seen(const struct kafka_options *o)
{
    for (uint32_t i = 0; i < o->rule_count; i++)
        if (o->rules[i].in && o->rules[i].out) return true;
    return false;
}

void reader_attach(struct reader *r)
{
    r->queue = rd_kafka_queue_new(r->client->rk);
    if (rd_kafka_version() < CONF_VERSION_QUEUE)
        r->nudge = nudge_create(r->client->rk, queue_bytes(r->options) / READER_NUDGE_SHARE);
}

void reader_attach_topic(struct reader *r, struct topic *t, rd_kafka_topic_t *handle)
{
    plan_continue_topic(&(struct plan_context){r->topics, r->ops, r->queue}, t, handle);
}

void reader_detach(struct reader *r)
{
    reader_stop(r);
    follow_plans(r); /* they have handles of this client */
    spent_free(&r->spent, NULL);
    nudge_destroy(r->nudge);
    rd_kafka_queue_destroy(r->queue);
}

struct reader *reader_create(struct kafka_client *client, struct fetch *fetch,
                             struct topics *topics, struct store *store,
                             const struct kafka_options *o, const struct kafka_ops *ops,
                             const struct dun_log *log)
{
    struct reader *r = dun_calloc(1, sizeof *r);
    r->client = client;
    r->fetch = fetch;
    r->topics = topics;
    r->store = store;
    r->options = o;
    r->ops = ops;
    r->log = log;
    r->clock_base_ms = dun_clock_wall_ms() - dun_clock_mono_ms();
    latest_init(&r->latest, store,
                clamp(o->store_memory / READER_LATEST_SHARE, READER_LATEST_MIN, SIZE_MAX));
    spent_init(&r->spent, queue_bytes(o) / READER_SPENT_SHARE, READER_BATCH);
    reader_attach(r);
    int no = pthread_mutex_init(&r->lock, NULL);
    DUN_ASSERT(no == 0);
    if (needs_seen(o)) {
        uint8_t hash_key[SEEN_HASH_KEY_SIZE];
        randombytes_buf(hash_key, sizeof hash_key);
        r->seen = seen_create(o->max_memory / READER_SEEN_SHARE, hash_key);
    }
    return r;
}

void reader_set_producer(struct reader *r, struct producer *p)
{
    r->producer = p;
}

void reader_set_leaders(struct reader *r, const rd_kafka_topic_partition_list_t *partitions)
{
    if (r->nudge != NULL) nudge_set(r->nudge, partitions);
}

void reader_start(struct reader *r)
{
    atomic_store(&r->ends, false);
    dun_thread_require(pthread_create(&r->thread, NULL, run, r), "reading Kafka");
}

void reader_stop(struct reader *r)
{
    atomic_store(&r->ends, true);
    rd_kafka_queue_yield(r->queue);
    pthread_join(r->thread, NULL);
}

void reader_destroy(struct reader *r)
{
    while (!dun_slist_empty(&r->plans)) {
        struct reader_plan *plan = DUN_ITEM(dun_slist_pop(&r->plans), struct reader_plan, node);
        if (plan->what == READER_FORGET) rd_kafka_topic_destroy(plan->handle);
        dun_free(plan);
    }
    dun_free(r->aliases.msgs);
    seen_destroy(r->seen);
    store_runs_clear(&r->runs);
    latest_clear(&r->latest);
    spent_deinit(&r->spent);
    nudge_destroy(r->nudge);
    rd_kafka_queue_destroy(r->queue);
    pthread_mutex_destroy(&r->lock);
    dun_free(r);
}
