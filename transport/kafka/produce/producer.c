/* transport/kafka/produce/producer.c: see the header.
 * librdkafka's idempotent producer repeats what a broker did not acknowledge, without duplicates
 * and in order. When it can no longer be sure of that, it fails for good: "fatal". Then we open
 * another one and send new records there, while the old one settles what it has in flight. That is
 * a renewal. Records from before and after it may be written in another order.
 *
 * librdkafka gets no timeout, because after one it numbers the remaining records anew, and the broker
 * then writes them again. We answer a record that is overdue, and librdkafka keeps trying. It can
 * purge only all partitions at once, with the same effect, so a purge is a renewal too. There the
 * new client gets its brokers only once the old one has settled, which keeps the order.
 *
 * A client's batch.size is fixed, so following the topics' limits (look.h) takes a renewal as well.
 * That one waits for a moment when no record is on its way, so it can neither lose nor reorder any.
 *
 * (1) A record has a flight until librdkafka has reported it, or its life ends. Only the thread
 *     frees the flight of an accepted publish.
 * (2) No lock is held when something is answered, so ops.replied() may do what it likes.
 * (3) A publish that waits for another one's record has a flight too, in the list of that one. It is
 *     answered with it.
 * (4) librdkafka calls the partitioner under its own locks, so that must never take ours. */
#include "transport/kafka/produce/producer.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/thread.h"
#include "store/idempotency.h"
#include "transport/codec/json.h"
#include "transport/kafka/client.h"
#include "transport/kafka/partitioner.h"
#include "transport/kafka/produce/fault.h"
#include "transport/kafka/produce/look.h"
#include "transport/kafka/produce/window.h"
#include "transport/kafka/report.h"

#include <sodium.h>
#include <stdio.h>

enum {
    POLL_MS = 100,
    POLL_BOTH_MS = 5,   /* while there is an old client too */
    POLL_UNREAD_MS = 1, /* while answers wait for the reader */
    SETTLE_MS = 500,    /* at the end, brokers may acknowledge for so long, */
    PURGE_MS = 200,     /* and then librdkafka may report what it gave up */
    HANDOVER_MS = 1000, /* before a purge, healthy partitions may settle for so long */
    RENEW_MS = 1000,    /* first pause between two renewals; it doubles until a record is written */
    RENEW_MS_MAX = 10000,
    DRAIN_MS = 1000, /* after a batch was too big, new records are refused for at most so long */
    FAULT_LOG_MS = 10000,
    PERIOD_MS = 1500,      /* in which written bytes are counted */
    RECORD_OVERHEAD = 512, /* librdkafka's bookkeeping for a record, and ours */
    LIVES = 2
};

struct flight {
    uint64_t cookie;
    uint64_t begun_ms;
    uint32_t size;     /* see look_record_size() */
    bool shared_batch; /* it was refused as too big, perhaps together with another record */
    struct window_slot slot;
    struct life *life;
    struct dun_list_node in_list; /* of its life, or of the flight that it waits for */
    struct dun_list waiting;      /* publishes that wait for this record */
    enum kafka_partitioner partitioner;
    atomic_int partition; /* librdkafka's choice, which may come later than the slot's */
    /* Of a record whose publish had an idempotency key. */
    bool has_id;
    struct store_key_id id;
    struct dun_map_node node; /* in `flying` */
    bool read_back;           /* its topic is read too */
    uint64_t first_seq;       /* of an earlier record with its key; 0: the reader has seen none */
};

/* A record that Kafka has, and whose answer waits for the reader. */
struct unread {
    struct dun_list_node node;
    struct flight *flight;
    int32_t partition;
    uint64_t seq, until_ms;
};

/* From one renewal to the next. */
struct life {
    struct kafka_client client; /* rk NULL: closed. Only the thread opens and closes it. */
    struct producer *p;
    uint32_t in_flight; /* publishes without an answer */
    uint32_t overdue_count;
    uint32_t batch_size;
    struct dun_list sent, overdue; /* flights that librdkafka has yet to report, oldest first */
    uint64_t until_ms; /* of an old one: then it is closed, with whatever is in flight */
};

struct producer {
    const struct kafka_options *o;
    const struct kafka_ops *ops;
    const struct dun_log *log;
    bool reads; /* some rule does. Then the reader tells of the connection. */
    producer_epoch_fn *epoch;
    producer_position_fn *_Atomic position; /* may be set while it runs */
    void *epoch_ctx;
    bool has_deadlines; /* false if the operator has given librdkafka a timeout */
    uint64_t answer_ms, purge_ms;
    pthread_t thread;
    atomic_bool stop;
    atomic_bool fits; /* see producer_fits_topics() */

    /* of the thread */
    uint64_t renew_ms, pause_ms; /* no renewal before; pause after the last one */
    struct trouble renewals;
    struct dun_list unread;
    uint64_t stalls_ms;     /* when to look for stalled partitions next */
    uint64_t next_purge_ms; /* a purge that has failed is not repeated before then */
    bool purges;            /* the present life has no brokers until the old one is closed */
    struct look look;
    uint32_t batch_size_max; /* as configured */
    uint64_t resize_ms;      /* no renewal for another batch.size before */
    struct flight *too_big;  /* its answer depends on the next report */

    pthread_mutex_t lock;     /* guards all below */
    bool open;                /* takes records */
    uint64_t drains_until_ms; /* but not before then, so that batches can shrink */
    struct life lives[LIVES];
    uint8_t now; /* the one for new records */
    struct kafka_window window;
    struct dun_map flying;         /* records with an id */
    struct store_idempotency done; /* the same, and Kafka has them */
    uint8_t hash_key[16];
    uint64_t sent, failed, unknown;
    uint64_t period, written[2]; /* bytes that Kafka took in that period, and in the one before */
    struct dun_log_throttle fault_logs[FAULTS];
    uint64_t unlogged[FAULTS]; /* faults since the last line of each kind */
    char why[TROUBLE_TEXT_MAX];
    uint64_t why_ms;
};

/* ---- partitions ---- */

/* This is set while a thread hands a record to librdkafka, and so holds the lock. */
static _Thread_local struct kafka_window *locked_window;

/* librdkafka's own partitioners spread these records at random. */
static bool is_keyless(const struct flight *f, struct dun_slice key)
{
    return key.data == NULL || (key.len == 0 && f->partitioner == KAFKA_CRC32);
}

/* Call it under the lock, unless the record has a key. */
static int32_t pick_partition(struct kafka_window *w, const struct flight *f, struct dun_slice key,
                              int32_t count, const rd_kafka_topic_t *topic)
{
    if (count == 0) return RD_KAFKA_PARTITION_UA;
    if (is_keyless(f, key)) return kafka_window_pick(w, f->slot.topic, count, topic, f->begun_ms);
    return (int32_t)partitioner_pick(f->partitioner, key, (uint32_t)count);
}

/* librdkafka calls this when it takes a record, or later on its own thread if it lacks metadata. */
static int32_t on_partition(const rd_kafka_topic_t *topic, const void *key_data, size_t key_len,
                            int32_t count, void *topic_opaque, void *flight)
{
    struct flight *f = flight;
    struct dun_slice key = {key_data, key_len};
    int32_t partition =
        locked_window == NULL && is_keyless(f, key)
            ? rd_kafka_msg_partitioner_random(topic, NULL, 0, count, topic_opaque, f)
            : pick_partition(locked_window, f, key, count, topic);
    atomic_store(&f->slot.topic->partitions, count);
    atomic_store(&f->partition, partition);
    return partition;
}

/* ---- connection ---- */

static void on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque);

/* What the user may change. */
static const struct {
    const char *name, *value;
} defaults[] = {
    {"linger.ms", "1"},
    {"batch.size", "65536"},          /* or less, if a topic takes no more */
    {"message.max.bytes", "1100000"}, /* the largest message, with its key and headers */
    {"message.timeout.ms", "0"},
    /* Of one request. A broker that hangs is left for the next leader while there is time. */
    {"socket.timeout.ms", "5000"},
    {"socket.connection.setup.timeout.ms", "5000"},
    {"socket.nagle.disable", "true"},
    /* More partitions: their keys move, for us as soon as for the readers. */
    {"topic.metadata.refresh.interval.ms", "10000"},
    {"topic.metadata.propagation.max.ms", "5000"},
    {"allow.auto.create.topics", "false"}, /* a typing error must not create one */
};

static rd_kafka_conf_t *configure(struct producer *p, char *why, size_t size)
{
    rd_kafka_conf_t *conf = conf_create(p->o, why, size);
    if (conf == NULL) return NULL;
    for (size_t i = 0; i < DUN_COUNT(defaults); i++)
        if (conf_setting(p->o, defaults[i].name) == NULL)
            conf_set(conf, defaults[i].name, defaults[i].value);
    if (p->o->linger_ms != 0) conf_default(conf, p->o, "linger.ms", p->o->linger_ms);
    conf_set(conf, "enable.idempotence", "true"); /* implies acks=all */
    conf_set_u64(conf, "queue.buffering.max.kbytes", p->window.size / 1024);
    conf_default(conf, p->o, "queue.buffering.max.messages", WINDOW_RECORDS_MAX);
    /* The window obeys this setting. In librdkafka, it would bypass our partitioner. */
    pthread_mutex_lock(&p->lock);
    p->window.sticky_ms = conf_get_u64(conf, "sticky.partitioning.linger.ms");
    pthread_mutex_unlock(&p->lock);
    conf_set(conf, "sticky.partitioning.linger.ms", "0");
    rd_kafka_topic_conf_set_partitioner_cb(rd_kafka_conf_get_default_topic_conf(conf),
                                           on_partition);
    if (p->purges) conf_set(conf, "bootstrap.servers", NULL);
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    return conf;
}

static bool open_life(struct producer *p, uint8_t i, char *why, size_t size)
{
    struct life *l = &p->lives[i];
    rd_kafka_conf_t *conf = configure(p, why, size);
    if (conf == NULL) return false;
    p->batch_size_max = (uint32_t)conf_get_u64(conf, "batch.size");
    l->batch_size = look_batch_size(&p->look, p->batch_size_max);
    conf_set_u64(conf, "batch.size", l->batch_size);
    const struct dun_log *log = p->reads ? NULL : p->log;
    if (!kafka_client_create(&l->client, RD_KAFKA_PRODUCER, conf, p->o, log, why, size))
        return false;
    l->p = p;
    /* librdkafka looks for a topic's brokers now, not at the first record, which would wait for it
     * for up to a second. It remembers the topic when we drop the handle. */
    for (uint32_t k = 0; k < p->o->rule_count; k++) {
        const struct kafka_rule *r = &p->o->rules[k];
        if (!r->out || strncmp(r->topic, "re:", 3) == 0) continue;
        rd_kafka_topic_t *topic = rd_kafka_topic_new(l->client.rk, r->topic, NULL);
        if (topic != NULL) rd_kafka_topic_destroy(topic);
    }
    return true;
}

/* ---- faults ---- */

/* After a fatal error, librdkafka refuses records for that reason alone. The user's lack of rights
 * is one that lasts, so it must be told. So must a quota that makes records late. */
static int cause(struct kafka_client *c, int code)
{
    if (fault_of(code) == FAULT_LATE && kafka_client_is_throttled(c))
        return RD_KAFKA_RESP_ERR_THROTTLING_QUOTA_EXCEEDED;
    int fatal = rd_kafka_fatal_error(c->rk, NULL, 0);
    return fault_of(code) == FAULT_NONE && fault_of(fatal) == FAULT_DENIED ? fatal : code;
}

/* A fault may befall every record. So at most one line per FAULT_LOG_MS and kind is logged, with
 * the number that it stands for. */
static void report_fault(struct producer *p, enum fault f, int code, const char *topic)
{
    const char *why = rd_kafka_err2str((rd_kafka_resp_err_t)code);
    uint64_t count = 0, now = dun_clock_mono_ms();
    if (f == FAULT_NONE) return;
    if (code == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT && p->has_deadlines)
        why = "timed out; publishes with error 1000 may still arrive, and new ones are refused";
    pthread_mutex_lock(&p->lock);
    p->unlogged[f]++;
    bool due = dun_log_due(&p->fault_logs[f], now, FAULT_LOG_MS);
    if (due) {
        count = p->unlogged[f];
        p->unlogged[f] = 0;
        snprintf(p->why, sizeof p->why, "%s: %s; %s", topic, why, fault_remedy(f));
        p->why_ms = now;
    }
    pthread_mutex_unlock(&p->lock);
    if (due)
        dun_log(p->log, DUN_LOG_WARN,
                "kafka_publish_failed topic=%s count=%llu why=\"%s\" remedy=\"%s\"", topic,
                (unsigned long long)count, why, fault_remedy(f));
}

static void report(struct producer *p, int code, const char *topic)
{
    report_fault(p, fault_of(code), code, topic);
}

/* ---- records on their way ---- */

/* Call it under the lock. */
static void add_flight(struct producer *p, struct flight *f, struct dun_list *list)
{
    kafka_window_add(&p->window, &f->slot, f->begun_ms);
    dun_list_append(list, &f->in_list);
    f->life->in_flight++;
}

/* Returns the first flight in @list if it began at least @age_ms ago, or else NULL. */
static struct flight *oldest_flight(struct producer *p, const struct dun_list *list,
                                    uint64_t age_ms)
{
    pthread_mutex_lock(&p->lock);
    struct flight *f = DUN_ITEM(dun_list_first(list), struct flight, in_list);
    pthread_mutex_unlock(&p->lock);
    return f != NULL && f->begun_ms + age_ms <= dun_clock_mono_ms() ? f : NULL;
}

/* Under the lock. Adds @bytes that Kafka has taken, and returns those of the last two periods. */
static uint64_t count_written(struct producer *p, uint64_t bytes)
{
    uint64_t period = dun_clock_mono_ms() / PERIOD_MS;
    if (period != p->period) {
        p->written[1] = period == p->period + 1 ? p->written[0] : 0;
        p->written[0] = 0;
        p->period = period;
    }
    p->written[0] += bytes;
    return p->written[0] + p->written[1];
}

/* Under the lock. Would one more record wait for longer than its client does? */
static bool is_over_quota(struct producer *p)
{
    uint64_t bytes = p->window.bytes - p->window.overdue_bytes;
    return bytes > PRODUCER_THROTTLED_BYTES_MIN &&
           kafka_client_is_throttled(&p->lives[p->now].client) && bytes > count_written(p, 0);
}

/* ---- repeated publishes; all under the lock ---- */

static uint64_t hash_of(const struct producer *p, const struct store_key_id *id)
{
    uint64_t hash;
    crypto_shorthash((uint8_t *)&hash, id->bytes, sizeof id->bytes, p->hash_key);
    return hash;
}

static bool has_id(const struct dun_map_node *node, const void *id)
{
    const struct flight *f = DUN_CONTAINER(node, struct flight, node);
    return memcmp(&f->id, id, sizeof f->id) == 0;
}

/* librdkafka is done with the record of @f. */
static void note_outcome(struct producer *p, struct flight *f, const struct kafka_reply *reply)
{
    uint64_t now = dun_clock_mono_ms();
    dun_map_remove(&p->flying, &f->node);
    if (reply->err != DUN_OK) return;
    store_idempotency_expire(&p->done, now, 2);
    if (store_idempotency_room(&p->done, PRODUCER_KEYS_MAX, now))
        store_idempotency_add(&p->done, p->hash_key, &f->id, reply->seq, reply->epoch, now);
}

enum repeat { NO_REPEAT, WAITS, ANSWERED };

static enum repeat find_repeat(struct producer *p, struct flight *f, struct kafka_reply *reply)
{
    const struct store_key_id *id = &f->id;
    const struct store_key *done =
        store_idempotency_find(&p->done, p->hash_key, id, dun_clock_mono_ms());
    if (done != NULL) {
        reply->seq = done->seq;
        reply->epoch = done->epoch;
        p->sent++;
        return ANSWERED;
    }
    struct dun_map_node *node = dun_map_find(&p->flying, hash_of(p, id), has_id, id);
    if (node == NULL) return NO_REPEAT;
    struct flight *first = DUN_CONTAINER(node, struct flight, node);
    f->life = first->life;
    f->slot = (struct window_slot){
        .topic = first->slot.topic, .partition = first->slot.partition, .bytes = RECORD_OVERHEAD};
    if (first->slot.overdue ||
        kafka_window_refusal(&p->window, &f->slot, f->begun_ms) != RD_KAFKA_RESP_ERR_NO_ERROR) {
        reply->err = DUN_E_TIMEOUT; /* a refusal would claim that Kafka will not get the record */
        p->unknown++;
        return ANSWERED;
    }
    add_flight(p, f, &first->waiting);
    return WAITS;
}

/* ---- answers ---- */

static void answer_one(struct producer *p, struct flight *f, struct kafka_reply reply)
{
    pthread_mutex_lock(&p->lock);
    if (!f->slot.overdue) kafka_window_remove(&p->window, &f->slot);
    f->life->in_flight--;
    p->sent += reply.err == DUN_OK;
    p->unknown += reply.err == DUN_E_TIMEOUT;
    p->failed += reply.err != DUN_OK && reply.err != DUN_E_TIMEOUT;
    pthread_mutex_unlock(&p->lock);
    reply.cookie = f->cookie;
    p->ops->replied(p->ops->ctx, &reply);
}

/* Answers @f and those that wait for it. No publish can join them any more. */
static void answer(struct producer *p, struct flight *f, struct kafka_reply reply)
{
    answer_one(p, f, reply);
    DUN_LIST_EACH_SAFE (repeat, &f->waiting, struct flight, in_list) {
        dun_list_remove(&repeat->in_list);
        answer_one(p, repeat, reply);
        dun_free(repeat);
    }
}

static void end_flight(struct producer *p, struct flight *f, struct kafka_reply reply)
{
    pthread_mutex_lock(&p->lock);
    if (f->has_id) note_outcome(p, f, &reply);
    f->life->overdue_count -= f->slot.overdue;
    dun_list_remove(&f->in_list);
    kafka_window_remove(&p->window, &f->slot);
    pthread_mutex_unlock(&p->lock);
    if (!f->slot.overdue) answer(p, f, reply);
    dun_free(f);
}

static void answer_overdue(struct producer *p, struct life *l)
{
    for (struct flight *f; (f = oldest_flight(p, &l->sent, p->answer_ms)) != NULL;) {
        pthread_mutex_lock(&p->lock);
        kafka_window_remove(&p->window, &f->slot);
        f->slot.partition = atomic_load(&f->partition);
        kafka_window_add(&p->window, &f->slot, f->begun_ms);
        kafka_window_set_overdue(&p->window, &f->slot);
        dun_list_remove(&f->in_list);
        dun_list_append(&l->overdue, &f->in_list);
        l->overdue_count++;
        pthread_mutex_unlock(&p->lock);
        report(p, cause(&l->client, RD_KAFKA_RESP_ERR__MSG_TIMED_OUT), f->slot.topic->name);
        answer(p, f, (struct kafka_reply){.err = DUN_E_TIMEOUT});
    }
}

/* A broker's quota is no stall, and must go on slowing the publishers. */
static bool reports_stalls(struct producer *p)
{
    return p->ops->stalled != NULL && !kafka_client_is_throttled(&p->lives[p->now].client);
}

static void report_stalls(struct producer *p)
{
    struct dun_list stalled = {0};
    uint64_t now = dun_clock_mono_ms();
    if (now < p->stalls_ms || !reports_stalls(p)) return;
    p->stalls_ms = now + POLL_MS;
    pthread_mutex_lock(&p->lock);
    kafka_window_take_stalled(&p->window, now, &stalled);
    pthread_mutex_unlock(&p->lock);
    for (struct dun_list_node *node; (node = dun_list_pop(&stalled)) != NULL;)
        p->ops->stalled(p->ops->ctx, DUN_CONTAINER(node, struct flight, slot.node)->cookie);
}

void producer_repeated(struct producer *p, struct dun_slice channel, struct dun_slice key,
                       uint64_t first_seq)
{
    struct store_key_id id = store_key_id(channel, key);
    pthread_mutex_lock(&p->lock);
    struct dun_map_node *node = dun_map_find(&p->flying, hash_of(p, &id), has_id, &id);
    if (node != NULL) DUN_CONTAINER(node, struct flight, node)->first_seq = first_seq;
    pthread_mutex_unlock(&p->lock);
}

static void note_acknowledged(struct producer *p, struct flight *f)
{
    if (p->pause_ms != 0) trouble_clear(&p->renewals, "kafka_producer_works");
    p->renew_ms = p->pause_ms = 0;
    pthread_mutex_lock(&p->lock);
    count_written(p, f->slot.bytes);
    kafka_window_acknowledge(&p->window, &f->slot, dun_clock_mono_ms());
    dun_list_remove(&f->in_list);
    pthread_mutex_unlock(&p->lock);
}

/* false: the answer to the record need not wait. */
static bool await_reader(struct producer *p, struct flight *f, const rd_kafka_message_t *m)
{
    if (!f->read_back) return false;
    struct unread *u = dun_calloc(1, sizeof *u);
    u->flight = f;
    u->partition = m->partition;
    u->seq = (uint64_t)m->offset + 1;
    u->until_ms = dun_clock_mono_ms() + PRODUCER_READ_MS;
    dun_list_append(&p->unread, &u->node);
    return true;
}

/* Answers the records that the reader has seen, and those whose wait ends by @by_ms. */
static void answer_read(struct producer *p, uint64_t by_ms)
{
    DUN_LIST_EACH_SAFE (u, &p->unread, struct unread, node) {
        const char *topic = u->flight->slot.topic->name;
        bool read = p->position(p->epoch_ctx, topic, u->partition) >= u->seq;
        if (!read && u->until_ms > by_ms) continue;
        pthread_mutex_lock(&p->lock);
        uint64_t seq = u->flight->first_seq;
        pthread_mutex_unlock(&p->lock);
        if (seq == 0 && read) seq = u->seq;
        uint64_t epoch = seq == 0 ? 0 : p->epoch(p->epoch_ctx, topic, u->partition);
        end_flight(p, u->flight, (struct kafka_reply){.err = DUN_OK, .seq = seq, .epoch = epoch});
        dun_list_remove(&u->node);
        dun_free(u);
    }
}

/* A busy producer has no idle moment for its renewal, so this makes one. If a stalled partition
 * prevents that, other topics are not held up again for a while. */
static void drain(struct producer *p, uint64_t now_ms)
{
    pthread_mutex_lock(&p->lock);
    if (p->drains_until_ms == 0 || now_ms >= p->drains_until_ms + RENEW_MS_MAX) {
        p->drains_until_ms = now_ms + DRAIN_MS;
        p->resize_ms = 0;
    }
    pthread_mutex_unlock(&p->lock);
}

/* librdkafka does not tell which records shared a batch, but it reports them in a row, in one poll.
 * So this answers the last record that was refused as too big, and keeps @next, which may be NULL. */
static void answer_too_big(struct producer *p, struct flight *next)
{
    struct flight *f = p->too_big;
    p->too_big = next;
    if (f == NULL) return;
    uint64_t now = dun_clock_mono_ms();
    struct window_topic *t = f->slot.topic;
    if (next != NULL && next->slot.topic == t && next->partition == f->partition &&
        f->size + next->size <= f->life->batch_size) {
        f->shared_batch = next->shared_batch = true;
        look_refused_batch(t, f->life->batch_size);
        if (t->batch_max < p->lives[p->now].batch_size) drain(p, now);
    }
    if (!f->shared_batch) look_refused_record(&p->look, t, f->size, now);
    enum fault fault = f->shared_batch ? FAULT_BATCH : FAULT_TOO_BIG;
    report_fault(p, fault, RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, t->name);
    end_flight(p, f, (struct kafka_reply){.err = fault_err(fault)});
}

static void on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque)
{
    (void)rk;
    struct producer *p = DUN_CONTAINER(opaque, struct life, client)->p;
    struct kafka_reply reply = {.err = DUN_OK};
    const char *topic = rd_kafka_topic_name(m->rkt);
    if (m->_private == NULL) {
        look_probed(&p->look, topic);
        return;
    }
    bool sure = rd_kafka_message_status(m) == RD_KAFKA_MSG_STATUS_NOT_PERSISTED;
    bool too_big = sure && fault_of(m->err) == FAULT_TOO_BIG;
    answer_too_big(p, too_big ? m->_private : NULL);
    if (too_big) return;
    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
        int code = cause(opaque, m->err);
        reply.err = sure ? fault_err(fault_of(code)) : DUN_E_TIMEOUT;
        report(p, code, topic);
    } else if (m->offset < 0) {
        /* No broker acknowledged this record: librdkafka inferred its success from that of a later
         * one. But a broker accepts any sequence number from a producer that is new to it, so the
         * record may be missing (KAFKA-14312). */
        reply.err = DUN_E_TIMEOUT;
        report(p, RD_KAFKA_RESP_ERR__NO_OFFSET, topic);
    } else {
        note_acknowledged(p, m->_private);
        if (await_reader(p, m->_private, m)) return;
        reply.seq = (uint64_t)m->offset + 1;
        if (p->epoch != NULL) reply.epoch = p->epoch(p->epoch_ctx, topic, m->partition);
    }
    end_flight(p, m->_private, reply);
}

/* ---- publish ---- */

static bool is_own_header(const char *name)
{
    return strcmp(name, PRODUCER_USER_HEADER) == 0 || strcmp(name, PRODUCER_KEY_HEADER) == 0;
}

static rd_kafka_headers_t *headers_of(const struct producer *p, const struct producer_record *r)
{
    const struct kafka_rule *rule = &p->o->rules[r->rule];
    rd_kafka_headers_t *h = rd_kafka_headers_new(2 + rule->tag_count);
    struct dun_buf scratch = {0};
    if (r->publisher.len > 0)
        rd_kafka_header_add(h, PRODUCER_KEY_HEADER, -1, r->publisher.data,
                            (ssize_t)r->publisher.len);
    if (r->user != NULL)
        rd_kafka_header_add(h, PRODUCER_USER_HEADER, -1,
                            r->user->len > 0 ? (const void *)r->user->data : "",
                            (ssize_t)r->user->len);
    for (uint32_t i = 0; r->tags.len > 0 && i < rule->tag_count; i++) {
        struct json_member m;
        struct dun_slice text;
        scratch.len = 0;
        if (r->user != NULL && is_own_header(rule->tags[i])) continue; /* it would be forged */
        if (!json_find(r->tags, rule->tags[i], &m)) continue;
        if (json_get_string(m.value, &scratch, &text) != DUN_OK) continue;
        rd_kafka_header_add(h, rule->tags[i], -1, text.data, (ssize_t)text.len);
    }
    dun_buf_deinit(&scratch);
    return h;
}

/* Under the lock. @f and @headers remain the caller's if the record is refused. */
static int send_record(struct producer *p, struct flight *f, const struct producer_record *r,
                       rd_kafka_headers_t *headers)
{
    size_t bytes = RECORD_OVERHEAD + r->key.len + r->value.len + r->publisher.len + r->tags.len +
                   r->header_bytes;
    if (r->user != NULL) bytes += r->user->len;
    if (!p->open) return RD_KAFKA_RESP_ERR__DESTROY;
    f->life = &p->lives[p->now];
    f->slot.bytes = (uint32_t)bytes;
    f->slot.topic = kafka_window_topic(&p->window, r->topic);
    if (look_is_too_big(&p->look, f->slot.topic, f->size, f->begun_ms))
        return RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE;
    if (f->begun_ms < p->drains_until_ms) return RD_KAFKA_RESP_ERR__DESTROY;
    int32_t count = atomic_load(&f->slot.topic->partitions);
    f->slot.partition = r->has_partition ? (int32_t)r->partition
                                         : pick_partition(&p->window, f, r->key, count, NULL);
    atomic_init(&f->partition, f->slot.partition);
    struct kafka_client *client = &f->life->client;
    rd_kafka_resp_err_t code = kafka_window_refusal(&p->window, &f->slot, f->begun_ms);
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return cause(client, code);
    if (is_over_quota(p)) return RD_KAFKA_RESP_ERR_THROTTLING_QUOTA_EXCEEDED;
    rd_kafka_topic_t *topic = rd_kafka_topic_new(client->rk, r->topic, NULL);
    if (topic == NULL) return rd_kafka_last_error();
    locked_window = &p->window;
    code = rd_kafka_producev(
        client->rk, RD_KAFKA_V_RKT(topic), RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
        RD_KAFKA_V_PARTITION(r->has_partition ? (int32_t)r->partition : RD_KAFKA_PARTITION_UA),
        RD_KAFKA_V_KEY(r->key.data, r->key.len),
        RD_KAFKA_V_VALUE((void *)(uintptr_t)r->value.data, r->value.len),
        RD_KAFKA_V_TIMESTAMP((int64_t)r->time_ms), RD_KAFKA_V_HEADERS(headers),
        RD_KAFKA_V_OPAQUE(f), RD_KAFKA_V_END);
    locked_window = NULL;
    rd_kafka_topic_destroy(topic);
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return cause(client, code);
    f->slot.partition = atomic_load(&f->partition);
    add_flight(p, f, &f->life->sent);
    if (f->has_id) dun_map_insert(&p->flying, &f->node, hash_of(p, &f->id));
    return code;
}

dun_err producer_publish(struct producer *p, uint64_t cookie, const struct producer_record *r)
{
    DUN_ASSERT(r->rule < p->o->rule_count);
    struct flight *f = dun_malloc(sizeof *f);
    *f = (struct flight){.cookie = cookie,
                         .partitioner = p->o->rules[r->rule].partitioner,
                         .has_id = r->publisher.len > 0};
    if (f->has_id) f->id = store_key_id(r->channel, r->publisher);
    f->read_back = f->has_id && p->o->rules[r->rule].in && p->position != NULL;
    rd_kafka_headers_t *headers = r->headers != NULL ? r->headers : headers_of(p, r);
    f->size = look_record_size(r->key, r->value, headers);
    struct kafka_reply reply = {.cookie = cookie, .err = DUN_OK};
    enum repeat repeat = NO_REPEAT;
    int code = RD_KAFKA_RESP_ERR_NO_ERROR;

    pthread_mutex_lock(&p->lock);
    f->begun_ms = dun_clock_mono_ms();
    if (f->has_id && p->open) repeat = find_repeat(p, f, &reply);
    if (repeat == NO_REPEAT) code = send_record(p, f, r, headers);
    p->failed += code != RD_KAFKA_RESP_ERR_NO_ERROR;
    bool flies = f->slot.in != NULL;
    bool stalled = flies && reports_stalls(p) &&
                   kafka_window_take_if_stalled(&p->window, &f->slot, f->begun_ms);
    pthread_mutex_unlock(&p->lock);

    if (!flies) dun_free(f);
    if (stalled) p->ops->stalled(p->ops->ctx, cookie);
    if (repeat == ANSWERED) p->ops->replied(p->ops->ctx, &reply);
    if (repeat == NO_REPEAT && code == RD_KAFKA_RESP_ERR_NO_ERROR) return DUN_OK;
    rd_kafka_headers_destroy(headers);
    if (repeat != NO_REPEAT) return DUN_OK;
    report(p, code, r->topic);
    return fault_err(fault_of(code));
}

/* ---- the thread ---- */

static uint32_t in_flight(struct producer *p, uint8_t life)
{
    pthread_mutex_lock(&p->lock);
    uint32_t n = p->lives[life].in_flight;
    pthread_mutex_unlock(&p->lock);
    return n;
}

/* Answers what librdkafka has not reported; it may have been written. Its reports must not be read
 * any more. */
static void give_up(struct producer *p, uint8_t life)
{
    answer_read(p, UINT64_MAX);
    struct life *l = &p->lives[life];
    dun_list_splice(&l->sent, &l->overdue); /* no other thread adds to this life any more */
    for (struct flight *f; (f = oldest_flight(p, &l->sent, 0)) != NULL;)
        end_flight(p, f, (struct kafka_reply){.err = DUN_E_TIMEOUT});
    DUN_ASSERT(in_flight(p, life) == 0);
}

static void close_life(struct producer *p, uint8_t life)
{
    if (p->lives[life].client.rk == NULL) return;
    struct kafka_client *old = &p->lives[life].client;
    if (p->purges && !atomic_load(&p->stop)) {
        /* The configuration may name only the broker that has failed. */
        rd_kafka_brokers_add(p->lives[p->now].client.rk, old->last_up);
        rd_kafka_brokers_add(p->lives[p->now].client.rk, p->o->brokers);
        p->purges = false;
    }
    look_leave(&p->look, old->rk);
    kafka_client_destroy(old); /* until then, its partitioner may use the flights */
    give_up(p, life);
}

/* Closes the old life when it has settled everything, or should have. */
static void retire(struct producer *p)
{
    uint8_t old = 1 - p->now;
    if (in_flight(p, old) == 0 || dun_clock_mono_ms() >= p->lives[old].until_ms) close_life(p, old);
}

/* Sends new records to another client, and gives the present one @settle_ms. */
static void begin_life(struct producer *p, bool purges, uint64_t settle_ms)
{
    char why[TROUBLE_TEXT_MAX];
    uint8_t old = p->now, new = 1 - p->now;
    close_life(p, new); /* a still older one */
    p->purges = purges;
    if (!open_life(p, new, why, sizeof why)) {
        p->purges = false;
        trouble_set(&p->renewals, dun_clock_mono_ms(), "kafka_producer_failed", why,
                    "correct this setting");
        return;
    }
    p->lives[old].until_ms = dun_clock_mono_ms() + settle_ms;
    pthread_mutex_lock(&p->lock);
    p->now = new;
    pthread_mutex_unlock(&p->lock);
}

static void log_purge(struct producer *p, const char *because)
{
    const struct life *l = &p->lives[p->now];
    const struct flight *f = oldest_flight(p, &l->overdue, 0);
    if (f == NULL) return;
    dun_log(p->log, DUN_LOG_WARN,
            "kafka_publishes_purged topic=%s count=%u why=\"publishes that got error 1000 are no "
            "longer retried, because %s\" remedy=\"%s\"",
            f->slot.topic->name, l->overdue_count, because, fault_remedy(FAULT_LATE));
}

static void purge_overdue(struct producer *p)
{
    const struct flight *f = oldest_flight(p, &p->lives[p->now].overdue, p->purge_ms);
    uint64_t now = dun_clock_mono_ms();
    if (f == NULL || now < p->next_purge_ms) return;
    p->next_purge_ms = now + RENEW_MS_MAX;
    log_purge(p, "Kafka has been silent for too long");
    begin_life(p, true, HANDOVER_MS);
}

/* Begins another life if the present one has failed for good. */
static void renew(struct producer *p)
{
    char why[TROUBLE_TEXT_MAX];
    uint64_t now = dun_clock_mono_ms();
    if (now < p->renew_ms) return;
    int code = rd_kafka_fatal_error(p->lives[p->now].client.rk, why, sizeof why);
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR) return;
    p->pause_ms = p->pause_ms == 0 ? RENEW_MS : 2 * p->pause_ms;
    if (p->pause_ms > RENEW_MS_MAX) p->pause_ms = RENEW_MS_MAX;
    p->renew_ms = now + p->pause_ms;
    trouble_set(&p->renewals, now, "kafka_producer_renewed", why,
                fault_of(code) == FAULT_DENIED
                    ? fault_remedy(FAULT_DENIED)
                    : "none is needed; if brokers cause it often, use librdkafka 2.3 or later");
    begin_life(p, false, PRODUCER_ANSWER_MS);
}

/* Under the lock. */
static bool is_idle(const struct life *l)
{
    return l->in_flight + l->overdue_count == 0;
}

/* Begins another life if the topics call for another batch.size, and the present one is idle. */
static void resize(struct producer *p, uint64_t now_ms)
{
    char why[TROUBLE_TEXT_MAX];
    uint8_t new = 1 - p->now;
    struct life *old = &p->lives[p->now];
    if (now_ms < p->resize_ms || p->lives[new].client.rk != NULL) return;
    pthread_mutex_lock(&p->lock);
    bool idle = is_idle(old);
    pthread_mutex_unlock(&p->lock);
    if (!idle || look_batch_size(&p->look, p->batch_size_max) == old->batch_size) return;
    p->resize_ms = now_ms + RENEW_MS;
    if (!open_life(p, new, why, sizeof why)) return;
    /* The configuration may name only a broker that has failed. */
    rd_kafka_brokers_add(p->lives[new].client.rk, old->client.last_up);
    pthread_mutex_lock(&p->lock);
    idle = is_idle(old);
    if (idle) {
        p->now = new;
        p->drains_until_ms = 0;
    }
    pthread_mutex_unlock(&p->lock);
    close_life(p, 1 - p->now);
    if (idle) dun_log(p->log, DUN_LOG_INFO, "kafka_batch_size bytes=%u", p->lives[new].batch_size);
}

static void follow_topics(struct producer *p)
{
    uint64_t now = dun_clock_mono_ms();
    if (look_poll(&p->look, p->lives[p->now].client.rk, now)) {
        pthread_mutex_lock(&p->lock);
        p->why[0] = '\0'; /* It may tell of a publish to the topic that was missing. */
        pthread_mutex_unlock(&p->lock);
    }
    resize(p, now);
    bool fits = look_fits(&p->look, p->lives[p->now].batch_size);
    if (fits != atomic_load(&p->fits)) atomic_store(&p->fits, fits);
}

bool producer_fits_topics(const struct producer *p)
{
    return atomic_load(&p->fits);
}

static void read_reports(struct producer *p)
{
    struct kafka_client *old = &p->lives[1 - p->now].client;
    int wait_ms = old->rk == NULL ? POLL_MS : POLL_BOTH_MS;
    if (!dun_list_empty(&p->unread)) wait_ms = POLL_UNREAD_MS;
    rd_kafka_poll(p->lives[p->now].client.rk, wait_ms);
    if (old->rk != NULL) rd_kafka_poll(old->rk, 0);
    answer_too_big(p, NULL);
    answer_read(p, dun_clock_mono_ms());
}

static void settle(struct producer *p, uint64_t ms)
{
    uint64_t until = dun_clock_mono_ms() + ms;
    while (in_flight(p, 0) + in_flight(p, 1) > 0 && dun_clock_mono_ms() < until)
        read_reports(p);
}

static void *run(void *arg)
{
    struct producer *p = arg;
    while (!atomic_load(&p->stop)) {
        follow_topics(p);
        read_reports(p);
        report_stalls(p);
        for (uint8_t i = 0; i < LIVES && p->has_deadlines; i++)
            answer_overdue(p, &p->lives[i]);
        retire(p);
        renew(p);
        purge_overdue(p);
    }
    settle(p, SETTLE_MS);
    log_purge(p, "this peer stops");
    /* This also takes the records that have no partition yet, so the partitioner is done. */
    for (uint8_t i = 0; i < LIVES; i++)
        if (p->lives[i].client.rk != NULL)
            rd_kafka_purge(p->lives[i].client.rk, RD_KAFKA_PURGE_F_QUEUE |
                                                      RD_KAFKA_PURGE_F_INFLIGHT |
                                                      RD_KAFKA_PURGE_F_NON_BLOCKING);
    settle(p, PURGE_MS);
    for (uint8_t i = 0; i < LIVES; i++)
        give_up(p, i);
    return NULL;
}

/* ---- create, start, stop ---- */

uint64_t producer_window_size(const struct kafka_options *o)
{
    uint64_t share = o->max_memory / PRODUCER_SHARE;
    return share > PRODUCER_BYTES_MIN ? share : PRODUCER_BYTES_MIN;
}

struct producer *producer_create(const struct kafka_options *o, const struct kafka_ops *ops,
                                 const struct dun_log *log, char *why, size_t why_size)
{
    struct producer *p = dun_calloc(1, sizeof *p);
    p->o = o;
    p->ops = ops;
    p->log = log;
    for (uint32_t i = 0; i < o->rule_count; i++)
        p->reads |= o->rules[i].in;
    p->window.size = producer_window_size(o);
    dun_prng_seed(&p->window.prng, randombytes_random());
    p->has_deadlines = conf_setting(o, "message.timeout.ms") == NULL;
    producer_set_deadlines(p, PRODUCER_ANSWER_MS, PRODUCER_PURGE_MS);
    int no = pthread_mutex_init(&p->lock, NULL);
    DUN_ASSERT(no == 0);
    trouble_init(&p->renewals, log);
    p->look = (struct look){.o = o, .window = &p->window, .lock = &p->lock};
    trouble_init(&p->look.trouble, log);
    randombytes_buf(p->hash_key, sizeof p->hash_key);
    if (open_life(p, 0, why, why_size)) return p;
    producer_destroy(p);
    return NULL;
}

void producer_set_deadlines(struct producer *p, uint64_t answer_ms, uint64_t purge_ms)
{
    p->answer_ms = answer_ms;
    p->purge_ms = purge_ms;
}

void producer_set_epochs(struct producer *p, producer_epoch_fn *epoch, void *ctx)
{
    p->epoch = epoch;
    p->epoch_ctx = ctx;
}

void producer_set_positions(struct producer *p, producer_position_fn *position)
{
    p->position = position;
}

static void set_open(struct producer *p, bool open)
{
    pthread_mutex_lock(&p->lock);
    p->open = open;
    pthread_mutex_unlock(&p->lock);
}

void producer_start(struct producer *p)
{
    set_open(p, true);
    dun_thread_require(pthread_create(&p->thread, NULL, run, p), "writing to Kafka");
}

void producer_stop(struct producer *p)
{
    set_open(p, false);
    atomic_store(&p->stop, true);
    pthread_join(p->thread, NULL);
}

void producer_destroy(struct producer *p)
{
    for (uint8_t i = 0; i < LIVES; i++) {
        DUN_ASSERT(p->lives[i].in_flight == 0);
        close_life(p, i);
    }
    trouble_deinit(&p->renewals);
    trouble_deinit(&p->look.trouble);
    pthread_mutex_destroy(&p->lock);
    dun_map_deinit(&p->flying);
    store_idempotency_deinit(&p->done);
    kafka_window_deinit(&p->window);
    dun_free(p);
}

/* Of the connection. Under the lock, so that it is not closed meanwhile. */
static void status_of_client(struct kafka_client *c, struct kafka_status *out)
{
    struct kafka_client_stats s;
    kafka_client_stats(c, &s);
    out->brokers = s.brokers;
    out->brokers_up = s.brokers_up;
    out->requests = s.requests;
    out->reconnects = s.reconnects;
    out->throttled_ms = s.throttled_ms;
    out->round_trip_us = s.round_trip_us;
    trouble_text(&c->trouble, out->why);
}

void producer_status(struct producer *p, struct kafka_status *out)
{
    uint64_t now = dun_clock_mono_ms();
    pthread_mutex_lock(&p->lock);
    if (!p->reads) status_of_client(&p->lives[p->now].client, out);
    out->out_queue = p->lives[0].in_flight + p->lives[1].in_flight + p->lives[0].overdue_count +
                     p->lives[1].overdue_count;
    out->out_bytes = p->window.bytes;
    out->out_sent = p->sent;
    out->out_failed = p->failed;
    out->out_unknown = p->unknown;
    /* This must not hide that the reader fails or is still filling, as other peers act on that. */
    if (out->why[0] == '\0' && (!p->reads || strcmp(report_state(out), "ok") == 0))
        trouble_text(&p->look.trouble, out->why);
    /* A fault that lasts is noted again every FAULT_LOG_MS. */
    if (out->why[0] == '\0' && p->why[0] != '\0' && now < p->why_ms + 2 * FAULT_LOG_MS)
        memcpy(out->why, p->why, sizeof p->why);
    pthread_mutex_unlock(&p->lock);
}
