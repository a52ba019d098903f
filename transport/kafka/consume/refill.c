/* transport/kafka/consume/refill.c: see the header. */
#include "transport/kafka/consume/refill.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/thread.h"
#include "transport/kafka/consume/fetch.h"
#include "transport/kafka/consume/overdue.h"
#include "transport/kafka/consume/record.h"
#include "transport/kafka/consume/scan.h"
#include "transport/kafka/consume/seen.h"
#include "transport/kafka/consume/spent.h"
#include "transport/kafka/parts.h"

#include <sodium.h>
#include <time.h>

enum {
    REFILL_BATCH = 256,
    REFILL_ASK_MS = 2000,
    REFILL_WAIT_MS = 10, /* for a record; a broker also holds a fetch this long at a log's end */
    REFILL_RETRY_MS = 250,
    REFILL_IDLE_MS = 250,   /* between two polls of the consumer, while nothing is read */
    REFILL_SILENT_MS = 500, /* without a record for so long, a pass lets another one begin */
    REFILL_QUEUE_KB = 16 * 1024,
    REFILL_FETCH_BYTES = 8 << 20, /* once unpacked */
    /* Records before a pass that are read for their idempotency keys, and their bytes. */
    REFILL_KEYS_BEFORE = 10000,
    REFILL_KEYS_BYTES = 16 << 20
};

/* A partition, in one epoch, for which backfills wait. */
struct lane {
    struct dun_map_node node; /* its hash is the epoch */
    struct dun_list_node in_turn;
    struct topics_source source;
    struct scan scan;
    rd_kafka_topic_t *handle;
    struct seen *seen;             /* of the present pass; NULL: the rule does not need it */
    uint64_t keys_before;          /* how many records a pass reads for their keys */
    uint64_t keys_from, key_bytes; /* the first of them in the present pass; their bytes so far */
    uint64_t low;                  /* Kafka has deleted the records below */
    uint64_t until_ms;             /* the pass ends then; 0: it has yet to get a record */
    uint64_t retry_ms;             /* no pass begins before */
    uint64_t begun_ms;             /* of the present pass */
    bool flows;                    /* it has got a record, and counts in read_count */
};

struct refill {
    struct topics *topics;
    const struct kafka_options *options;
    const struct kafka_ops *ops;
    pthread_t thread;
    pthread_mutex_t lock; /* guards what follows, up to `over` */
    pthread_cond_t wake;
    bool ends, connected;
    struct dun_list asked;     /* jobs that the thread has yet to take over */
    struct dun_list cancelled; /* jobs that it has taken over, and has yet to drop */
    struct dun_map jobs;       /* all but those, by cookie */
    uint64_t total, over;

    /* The thread's own. */
    struct dun_map lanes;
    struct dun_list waiting, reading; /* lanes; the first one that waits is read next */
    uint32_t read_count;
    struct overdue overdue;
    struct kafka_client client; /* anybody may read its numbers once `connected` is set */
    struct fetch fetch;
    rd_kafka_queue_t *queue;
    struct trouble trouble; /* with making the client */
};

static dun_err source_of(struct refill *f, struct dun_slice name, uint64_t epoch,
                         struct topics_source *out)
{
    return part_is_name(name) ? parts_source(f->topics, name, epoch, out)
                              : topics_source(f->topics, name, epoch, out);
}

dun_err refill_ask(struct refill *f, const struct kafka_refill *q)
{
    struct topics_source source;
    dun_err e = source_of(f, q->channel, q->epoch, &source);
    if (e != DUN_OK) return e;
    struct scan_job *j = scan_job_create(q->channel);
    j->cookie = q->cookie;
    j->epoch = q->epoch;
    j->after = q->after;
    j->last = q->last;
    j->bytes_max = q->bytes_max;
    j->deadline_ms = dun_clock_mono_ms() + KAFKA_REFILL_MS;
    pthread_mutex_lock(&f->lock);
    f->total++;
    bool room = f->jobs.count < KAFKA_REFILLS_MAX && !f->ends;
    if (room) {
        dun_list_append(&f->asked, &j->node);
        dun_map_insert(&f->jobs, &j->caller.by_cookie, j->cookie);
        pthread_cond_signal(&f->wake);
    } else {
        f->over++;
    }
    pthread_mutex_unlock(&f->lock);
    if (room) return DUN_OK;
    dun_free(j);
    return DUN_E_FULL;
}

void refill_cancel(struct refill *f, uint64_t cookie)
{
    pthread_mutex_lock(&f->lock);
    struct dun_map_node *node = dun_map_get(&f->jobs, cookie);
    if (node != NULL) {
        struct scan_job *j = DUN_CONTAINER(node, struct scan_job, caller.by_cookie);
        dun_map_remove(&f->jobs, node);
        if (j->caller.taken) {
            dun_list_append(&f->cancelled, &j->caller.in_cancelled);
        } else {
            dun_list_remove(&j->node);
            dun_free(j);
        }
    }
    pthread_mutex_unlock(&f->lock);
}

/* false: the log of the job's epoch was replaced, or is in doubt. */
static bool find_source(struct refill *f, const struct scan_job *j, struct topics_source *out)
{
    struct partition p;
    return source_of(f, scan_job_channel(j), j->epoch, out) == DUN_OK &&
           topics_look(f->topics, out->topic, out->partition, &p);
}

static void reply(void *ctx, struct scan_job *j, dun_err e, uint64_t reached)
{
    struct refill *f = ctx;
    struct topics_source source;
    if (!find_source(f, j, &source)) e = DUN_E_UNREADY; /* what was read may be of another log */
    if (overdue_owns(j)) {
        overdue_finished(&f->overdue, j, e, reached);
        return;
    }
    pthread_mutex_lock(&f->lock);
    bool cancelled = dun_list_linked(&j->caller.in_cancelled);
    if (cancelled) {
        dun_list_remove(&j->caller.in_cancelled);
    } else {
        f->over += e == DUN_E_UNREADY;
        dun_map_remove(&f->jobs, &j->caller.by_cookie);
    }
    pthread_mutex_unlock(&f->lock);
    if (cancelled) return;
    struct log_page page = log_page_of_feed(j->cookie, j->epoch, e, reached, j->msgs, j->count);
    f->ops->completed(f->ops->ctx, &page);
}

static void continue_overdue(void *ctx, struct scan *s, const struct scan_job *j)
{
    struct refill *f = ctx;
    struct topics_source source;
    uint64_t now = dun_clock_mono_ms();
    if (find_source(f, j, &source)) overdue_continue(&f->overdue, s, j, now, now + KAFKA_REFILL_MS);
}

/* ---- a pass ---- */

static bool is_busy(const struct refill *f, const struct topics_source *s)
{
    DUN_LIST_EACH (l, &f->reading, const struct lane, in_turn)
        if (l->source.topic == s->topic && l->source.partition == s->partition) return true;
    return false;
}

/* Puts the lane at the end of the queue. */
static void end_pass(struct refill *f, struct lane *l)
{
    scan_end(&l->scan);
    if (l->handle != NULL) rd_kafka_consume_stop(l->handle, (int32_t)l->source.partition);
    seen_destroy(l->seen);
    l->seen = NULL;
    dun_list_remove(&l->in_turn);
    dun_list_append(&f->waiting, &l->in_turn);
    f->read_count -= l->flows;
    l->flows = false;
}

static void fail_pass(struct refill *f, struct lane *l)
{
    end_pass(f, l);
    l->retry_ms = dun_clock_mono_ms() + REFILL_RETRY_MS;
}

static void begin_pass(struct refill *f, struct lane *l)
{
    const struct kafka_rule *rule = f->topics->rules[l->source.topic->rule].options;
    uint64_t first = scan_begin(&l->scan);
    dun_list_remove(&l->in_turn);
    dun_list_append(&f->reading, &l->in_turn);
    l->begun_ms = dun_clock_mono_ms();
    l->until_ms = 0;
    if (rule->out) { /* a record may repeat one that the client already has */
        uint64_t kept = first > l->low ? first - l->low : 0;
        first -= kept < l->keys_before ? kept : l->keys_before;
    }
    l->keys_from = first;
    l->key_bytes = 0;
    if (l->handle == NULL)
        l->handle = rd_kafka_topic_new(f->client.rk, l->source.topic->name, NULL);
    if (l->handle == NULL || rd_kafka_consume_start_queue(l->handle, (int32_t)l->source.partition,
                                                          (int64_t)first, f->queue) != 0)
        fail_pass(f, l);
}

/* The first record of a pass has come. false: others have taken its place meanwhile. */
static bool begin_flow(struct refill *f, struct lane *l)
{
    if (f->read_count == REFILL_READS_MAX) return false;
    f->read_count++;
    l->flows = true;
    if (f->topics->rules[l->source.topic->rule].options->out)
        l->seen = seen_create(2 * REFILL_KEYS_BEFORE * SEEN_BYTES_PER_KEY, l->scan.hash_key);
    dun_list_remove(&l->in_turn); /* before the silent ones, for lane_of() */
    dun_list_prepend(&f->reading, &l->in_turn);
    return true;
}

/* Kafka has no record where the pass reads. Only its own word on the log's start proves a loss. */
static void settle_range(struct refill *f, struct lane *l)
{
    struct partition p;
    /* The reader's fetches tell it too. A slow broker would never answer the question in time. */
    int64_t low = topics_look(f->topics, l->source.topic, l->source.partition, &p) ? p.low : -1;
    int64_t high;
    fail_pass(f, l);
    if (low <= (int64_t)l->keys_from &&
        rd_kafka_query_watermark_offsets(f->client.rk, l->source.topic->name,
                                         (int32_t)l->source.partition, &low, &high,
                                         REFILL_ASK_MS) != RD_KAFKA_RESP_ERR_NO_ERROR)
        return;
    if (low < 0) return;
    if ((uint64_t)low > l->low) l->retry_ms = 0;
    l->low = (uint64_t)low;
    scan_deleted(&l->scan, l->low);
}

static void take_record(struct refill *f, struct lane *l, const rd_kafka_message_t *record)
{
    const struct topics_rule *rule = &f->topics->rules[l->source.topic->rule];
    struct names_channel channel;
    struct dun_slice key;
    uint64_t offset = (uint64_t)record->offset, first;
    if (record_channel(rule, l->source.topic, record, &channel) != NAMES_OK) return;
    struct dun_slice name = dun_slice(channel.text, channel.len);
    if (l->seen != NULL && record_publish_key(record, &key) &&
        seen_add(l->seen, l->node.hash, name, key, offset, record_time_ms(record), &first))
        return;
    if (!scan_wants(&l->scan, name, offset)) return;
    enum kafka_drop dropped; /* the reader has counted it */
    struct store_msg *m = record_message(rule, record, &channel, &dropped);
    if (m == NULL) return;
    m->epoch = l->node.hash;
    m->time_ms = record_time_ms(record);
    scan_take(&l->scan, m);
    store_msg_unref(m);
}

/* Large records before a pass would outlast its backfills, at every try. true: so the next pass
 * reads fewer of them. */
static bool shorten_keys(struct lane *l, const rd_kafka_message_t *record)
{
    uint64_t offset = (uint64_t)record->offset;
    if (offset >= l->scan.position || offset < l->keys_from) return false;
    l->key_bytes += record->key_len + record->len;
    if (l->key_bytes < REFILL_KEYS_BYTES / 4) return false; /* too few to tell */
    uint64_t fit = (offset + 1 - l->keys_from) * REFILL_KEYS_BYTES / l->key_bytes;
    if (fit >= l->scan.position - l->keys_from) return false;
    l->keys_before = fit / 2;
    return true;
}

static void take_event(struct refill *f, struct lane *l, const rd_kafka_message_t *record)
{
    uint64_t offset = (uint64_t)record->offset;
    if (record->err == RD_KAFKA_RESP_ERR_NO_ERROR && !l->flows && !begin_flow(f, l)) {
        scan_advance(&l->scan, offset); /* it may have come a long way, through aborted records */
        end_pass(f, l);
    } else if (record->err == RD_KAFKA_RESP_ERR_NO_ERROR) {
        if (l->until_ms == 0 && offset >= l->scan.position)
            l->until_ms = scan_until_ms(&l->scan, dun_clock_mono_ms());
        take_record(f, l, record);
        if (shorten_keys(l, record) || !scan_advance(&l->scan, offset + 1)) end_pass(f, l);
    } else if (record->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        bool stuck = l->until_ms == 0 && offset <= l->scan.position; /* a broker that lags */
        scan_advance(&l->scan, offset);
        (stuck ? fail_pass : end_pass)(f, l);
    } else if (record->err == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET ||
               record->err == RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE) {
        settle_range(f, l);
    } else {
        fail_pass(f, l);
    }
}

/* NULL: its pass has ended. No pass begins within a batch, so a record is never of an earlier one. */
static struct lane *lane_of(struct refill *f, const rd_kafka_message_t *record)
{
    DUN_LIST_EACH (l, &f->reading, struct lane, in_turn)
        if ((int32_t)l->source.partition == record->partition && l->handle == record->rkt) return l;
    return NULL;
}

static void read_batch(struct refill *f)
{
    rd_kafka_message_t *records[REFILL_BATCH];
    int wait_ms = f->lanes.count > 0 ? REFILL_WAIT_MS : 0;
    ssize_t count = rd_kafka_consume_batch_queue(f->queue, wait_ms, records, 1);
    if (count < 0) return;
    ssize_t more =
        count == 0 ? 0 : rd_kafka_consume_batch_queue(f->queue, 0, records + 1, REFILL_BATCH - 1);
    if (more > 0) count += more;
    uint64_t bytes = 0;
    for (ssize_t i = 0; i < count; i++) {
        struct lane *l = lane_of(f, records[i]);
        if (l != NULL) take_event(f, l, records[i]);
        bytes += spent_cost(records[i]);
        rd_kafka_message_destroy(records[i]);
    }
    fetch_took(&f->fetch, f->queue, (size_t)count, bytes);
}

/* ---- lanes ---- */

static struct lane *find_lane(const struct refill *f, uint64_t epoch)
{
    return DUN_ITEM(dun_map_get(&f->lanes, epoch), struct lane, node);
}

static void queue_job(struct refill *f, struct scan_job *j)
{
    struct topics_source source;
    struct partition p;
    dun_err e = DUN_E_UNREADY;
    uint64_t reached = 0;
    if (!find_source(f, j, &source) ||
        overdue_serve(&f->overdue, j, dun_clock_mono_ms(), &e, &reached)) {
        reply(f, j, e, reached);
        scan_job_destroy(j);
        return;
    }
    struct lane *l = find_lane(f, j->epoch);
    if (l == NULL) {
        l = dun_calloc(1, sizeof *l);
        l->source = source;
        l->keys_before = REFILL_KEYS_BEFORE;
        l->scan = (struct scan){
            .reply = reply, .overdue = continue_overdue, .ctx = f, .store = f->topics->store};
        randombytes_buf(l->scan.hash_key, sizeof l->scan.hash_key);
        if (topics_look(f->topics, source.topic, source.partition, &p) && p.low > 0)
            l->low = (uint64_t)p.low;
        dun_map_insert(&f->lanes, &l->node, j->epoch);
        dun_list_append(&f->waiting, &l->in_turn);
    }
    scan_add(&l->scan, j);
}

static void destroy_lane(struct refill *f, struct lane *l)
{
    scan_deinit(&l->scan);
    if (l->handle != NULL) rd_kafka_topic_destroy(l->handle);
    dun_map_remove(&f->lanes, &l->node);
    dun_list_remove(&l->in_turn);
    dun_free(l);
}

/* Ends the passes whose time is up, and begins others. */
static void schedule(struct refill *f)
{
    uint64_t now = dun_clock_mono_ms();
    uint32_t places = 0; /* that passes take */
    DUN_LIST_EACH_SAFE (l, &f->reading, struct lane, in_turn) {
        scan_expire(&l->scan, now);
        if (l->scan.channels.count == 0 || (l->until_ms != 0 && now >= l->until_ms))
            end_pass(f, l);
        else
            places += l->flows || now < l->begun_ms + REFILL_SILENT_MS;
    }
    DUN_LIST_EACH_SAFE (l, &f->waiting, struct lane, in_turn) {
        scan_expire(&l->scan, now);
        if (dun_list_empty(&l->scan.jobs)) {
            destroy_lane(f, l);
        } else if (places < REFILL_READS_MAX && now >= l->retry_ms && !is_busy(f, &l->source)) {
            begin_pass(f, l);
            places++;
        }
    }
}

/* ---- the thread ---- */

static rd_kafka_conf_t *make_conf(struct refill *f, char *why, size_t size)
{
    rd_kafka_conf_t *conf = conf_create(f->options, why, size);
    if (conf == NULL) return NULL;
    conf_set_u64(conf, "queued.max.messages.kbytes", REFILL_QUEUE_KB);
    fetch_conf(&f->fetch, conf, REFILL_FETCH_BYTES);
    conf_limit(conf, "fetch.wait.max.ms", REFILL_WAIT_MS);
    if (rd_kafka_version() >= CONF_VERSION_QUEUE)
        conf_default(conf, f->options, "fetch.queue.backoff.ms", REFILL_WAIT_MS);
    conf_set(conf, "client.rack", ""); /* see follower.h */
    return conf;
}

static bool make_client(struct refill *f, char *why, size_t size)
{
    rd_kafka_conf_t *conf = make_conf(f, why, size);
    if (conf == NULL) return false;
    /* Its log would only repeat the one of watch.c. */
    if (!kafka_client_create(&f->client, RD_KAFKA_CONSUMER, conf, f->options, NULL, why, size))
        return false;
    fetch_attach(&f->fetch, f->client.rk, f->options);
    f->queue = rd_kafka_queue_new(f->client.rk);
    pthread_mutex_lock(&f->lock);
    f->connected = true;
    pthread_mutex_unlock(&f->lock);
    return true;
}

/* See fetch.h. A pass that has yet to get its first record would lose its way so far. */
static void renew_client(struct refill *f)
{
    char why[256];
    DUN_LIST_EACH (l, &f->reading, const struct lane, in_turn)
        if (l->until_ms == 0) return;
    if (!fetch_wants_renewal(&f->fetch, dun_clock_mono_ms())) return;
    rd_kafka_conf_t *conf = make_conf(f, why, sizeof why);
    rd_kafka_t *rk =
        conf == NULL ? NULL : kafka_client_successor(&f->client, conf, why, sizeof why);
    if (rk == NULL) return; /* the present one still works */
    DUN_LIST_EACH_SAFE (l, &f->reading, struct lane, in_turn)
        end_pass(f, l);
    DUN_LIST_EACH (l, &f->waiting, struct lane, in_turn) {
        if (l->handle != NULL) rd_kafka_topic_destroy(l->handle);
        l->handle = NULL;
    }
    rd_kafka_queue_destroy(f->queue);
    kafka_client_replace(&f->client, rk);
    fetch_attach(&f->fetch, rk, f->options);
    f->queue = rd_kafka_queue_new(rk);
}

static bool ensure_client(struct refill *f)
{
    char why[256];
    if (f->connected || make_client(f, why, sizeof why)) return true;
    trouble_set(&f->trouble, dun_clock_mono_ms(), "kafka_backfill_failed", why,
                "check the files named under kafka.librdkafka, and the limits on threads and open "
                "files; clients that are behind the history wait meanwhile");
    return false;
}

/* Under the lock. A consumer must be polled even while it reads nothing: librdkafka queues its
 * statistics, errors and requests for a token without a limit. */
static void wait_for_jobs(struct refill *f)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_nsec += REFILL_IDLE_MS * 1000000L;
    until.tv_sec += until.tv_nsec / 1000000000L;
    until.tv_nsec %= 1000000000L;
    if (f->connected)
        pthread_cond_clockwait(&f->wake, &f->lock, CLOCK_MONOTONIC, &until);
    else
        pthread_cond_wait(&f->wake, &f->lock);
}

/* Takes over what was asked for; waits if there is nothing to do. false: the thread is to end. */
static bool take_jobs(struct refill *f)
{
    struct dun_list jobs = {0}, cancelled = {0};
    pthread_mutex_lock(&f->lock);
    if (dun_list_empty(&f->asked) && f->lanes.count == 0 && !f->ends) wait_for_jobs(f);
    DUN_LIST_EACH (j, &f->asked, struct scan_job, node)
        j->caller.taken = true;
    dun_list_splice(&jobs, &f->asked);
    dun_list_splice(&cancelled, &f->cancelled);
    bool ends = f->ends;
    pthread_mutex_unlock(&f->lock);
    DUN_LIST_EACH_SAFE (j, &cancelled, struct scan_job, caller.in_cancelled)
        scan_cancel(&find_lane(f, j->epoch)->scan, j);
    while (!dun_list_empty(&jobs))
        queue_job(f, DUN_ITEM(dun_list_pop(&jobs), struct scan_job, node));
    return !ends;
}

static void give_up(struct refill *f)
{
    DUN_LIST_EACH_SAFE (l, &f->reading, struct lane, in_turn)
        end_pass(f, l);
    DUN_LIST_EACH_SAFE (l, &f->waiting, struct lane, in_turn)
        destroy_lane(f, l);
}

static void *run(void *arg)
{
    struct refill *f = arg;
    while (take_jobs(f)) {
        if (f->lanes.count > 0 && !ensure_client(f)) give_up(f);
        if (!f->connected) continue;
        renew_client(f);
        schedule(f);
        overdue_expire(&f->overdue, dun_clock_mono_ms());
        rd_kafka_poll(f->client.rk, 0);
        read_batch(f); /* without a pass, this frees what the last one has left in the queue */
    }
    give_up(f);
    dun_map_deinit(&f->lanes);
    overdue_deinit(&f->overdue);
    return NULL;
}

struct refill *refill_create(struct topics *topics, const struct kafka_options *o,
                             const struct kafka_ops *ops, const struct dun_log *log)
{
    struct refill *f = dun_calloc(1, sizeof *f);
    f->topics = topics;
    f->options = o;
    f->ops = ops;
    randombytes_buf(f->overdue.hash_key, sizeof f->overdue.hash_key);
    fetch_init(&f->fetch);
    trouble_init(&f->trouble, log);
    int no = pthread_mutex_init(&f->lock, NULL);
    if (no == 0) no = pthread_cond_init(&f->wake, NULL);
    DUN_ASSERT(no == 0);
    return f;
}

void refill_start(struct refill *f)
{
    dun_thread_require(pthread_create(&f->thread, NULL, run, f), "Kafka backfills");
}

void refill_stop(struct refill *f)
{
    pthread_mutex_lock(&f->lock);
    f->ends = true;
    pthread_cond_signal(&f->wake);
    pthread_mutex_unlock(&f->lock);
    pthread_join(f->thread, NULL);
}

void refill_destroy(struct refill *f)
{
    if (f->connected) {
        rd_kafka_queue_destroy(f->queue);
        kafka_client_destroy(&f->client);
    }
    trouble_deinit(&f->trouble);
    dun_map_deinit(&f->jobs);
    pthread_cond_destroy(&f->wake);
    pthread_mutex_destroy(&f->lock);
    dun_free(f);
}

void refill_stats(struct refill *f, uint64_t *asked, uint64_t *over, struct kafka_client_stats *s)
{
    *s = (struct kafka_client_stats){0};
    pthread_mutex_lock(&f->lock);
    *asked = f->total;
    *over = f->over;
    if (f->connected) kafka_client_stats(&f->client, s);
    pthread_mutex_unlock(&f->lock);
}
