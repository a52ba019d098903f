/* transport/kafka/consume/offsets.c: see the header. */
#include "transport/kafka/consume/offsets.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/thread.h"

enum {
    BATCH_MAX = 1024, /* librdkafka's work on a list grows with the square of its length */
    THREADS_MAX = 16,
    EXTRA_WAIT_MS = 700, /* at a timeout, newer versions of librdkafka drop the connection */
    PAUSE_MS = 50        /* after an error, at which librdkafka asks for metadata */
};

/* The queries for one broker. */
struct leader {
    struct dun_list_node node;
    struct offsets *offsets;
    int32_t id;
    struct dun_list waiting;
    uint32_t batch_max;
    uint64_t pause_ms; /* nothing is sent before */
    /* While `running` and not `done`, only the thread may touch the batch and its error. */
    bool running;
    atomic_bool done;
    pthread_t thread;
    bool threaded; /* false: the host refused a thread, and the caller has run the batch */
    struct dun_list batch;
    uint32_t batch_count;
    rd_kafka_resp_err_t err;
};

struct offsets {
    struct kafka_client *client;
    struct dun_list leaders; /* those with queries */
    struct dun_list answered;
    uint32_t running;
    atomic_bool ends;
};

/* ---- on a leader's thread ---- */

static rd_kafka_resp_err_t ask_question(struct leader *l, uint32_t question)
{
    struct kafka_client *client = l->offsets->client;
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new((int)l->batch_count);
    DUN_LIST_EACH (q, &l->batch, struct offsets_query, node)
        if (question < q->count && q->err == RD_KAFKA_RESP_ERR_NO_ERROR)
            rd_kafka_topic_partition_list_add(list, q->name, q->partition)->offset =
                q->questions[question];
    rd_kafka_resp_err_t err = RD_KAFKA_RESP_ERR_NO_ERROR;
    if (list->cnt > 0)
        err = rd_kafka_offsets_for_times(client->rk, list,
                                         kafka_client_wait_ms(client) + EXTRA_WAIT_MS);
    const rd_kafka_topic_partition_t *answer = list->elems;
    DUN_LIST_EACH (q, &l->batch, struct offsets_query, node) {
        if (err != RD_KAFKA_RESP_ERR_NO_ERROR) break;
        if (question >= q->count || q->err != RD_KAFKA_RESP_ERR_NO_ERROR) continue;
        q->answers[question] = answer->offset;
        q->err = answer->err;
        answer++;
    }
    rd_kafka_topic_partition_list_destroy(list);
    return err;
}

static void *ask_batch(void *arg)
{
    struct leader *l = arg;
    l->err = RD_KAFKA_RESP_ERR_NO_ERROR;
    for (uint32_t i = 0; i < OFFSETS_QUESTIONS_MAX && l->err == RD_KAFKA_RESP_ERR_NO_ERROR; i++)
        l->err = atomic_load(&l->offsets->ends) ? RD_KAFKA_RESP_ERR__DESTROY : ask_question(l, i);
    atomic_store(&l->done, true);
    return NULL;
}

/* ---- on the caller's thread ---- */

static bool batch_has(const struct leader *l, const struct offsets_query *q)
{
    DUN_LIST_EACH (other, &l->batch, const struct offsets_query, node)
        if (other->name == q->name && other->partition == q->partition) return true;
    return false;
}

static void start_batch(struct leader *l)
{
    l->batch_count = 0;
    DUN_LIST_EACH_SAFE (q, &l->waiting, struct offsets_query, node) {
        if (l->batch_count == l->batch_max) break;
        if (batch_has(l, q)) continue; /* a request may name a partition only once */
        dun_list_remove(&q->node);
        dun_list_append(&l->batch, &q->node);
        q->err = RD_KAFKA_RESP_ERR_NO_ERROR;
        l->batch_count++;
    }
    atomic_store(&l->done, false);
    l->running = true;
    l->offsets->running++;
    l->threaded =
        dun_thread_started(pthread_create(&l->thread, NULL, ask_batch, l), "Kafka offsets");
    if (!l->threaded) (void)ask_batch(l); /* This only delays the queries to other brokers. */
}

static void end_batch(struct leader *l, uint64_t now_ms)
{
    if (l->threaded) pthread_join(l->thread, NULL);
    l->running = false;
    l->offsets->running--;
    bool failed = l->err != RD_KAFKA_RESP_ERR_NO_ERROR;
    if (failed) l->pause_ms = now_ms + PAUSE_MS;
    /* Positive errors are the broker's, and about some partition. */
    if (l->err > RD_KAFKA_RESP_ERR_NO_ERROR && l->batch_count > 1) {
        l->batch_max = l->batch_count / 2;
        dun_list_splice(&l->waiting, &l->batch);
        return;
    }
    if (!failed) l->batch_max = BATCH_MAX;
    DUN_LIST_EACH (q, &l->batch, struct offsets_query, node)
        if (failed) q->err = l->err;
    dun_list_splice(&l->offsets->answered, &l->batch);
}

bool offsets_turn(struct offsets *o, uint64_t now_ms)
{
    DUN_LIST_EACH_SAFE (l, &o->leaders, struct leader, node) {
        if (l->running && atomic_load(&l->done)) end_batch(l, now_ms);
        if (l->running || now_ms < l->pause_ms) continue;
        if (dun_list_empty(&l->waiting)) {
            dun_list_remove(&l->node);
            dun_free(l);
        } else if (o->running < THREADS_MAX) {
            start_batch(l);
        }
    }
    return o->running > 0 || !dun_list_empty(&o->answered);
}

static struct leader *leader_of(struct offsets *o, int32_t id)
{
    DUN_LIST_EACH (known, &o->leaders, struct leader, node)
        if (known->id == id) return known;
    struct leader *l = dun_calloc(1, sizeof *l);
    l->offsets = o;
    l->id = id;
    l->batch_max = BATCH_MAX;
    dun_list_append(&o->leaders, &l->node);
    return l;
}

void offsets_ask(struct offsets *o, const struct offsets_query *q)
{
    DUN_ASSERT(q->count > 0 && q->count <= OFFSETS_QUESTIONS_MAX);
    struct offsets_query *copy = dun_malloc(sizeof *copy);
    *copy = *q;
    copy->node = (struct dun_list_node){0};
    dun_list_append(&leader_of(o, q->leader)->waiting, &copy->node);
}

bool offsets_take(struct offsets *o, struct offsets_query *out)
{
    if (dun_list_empty(&o->answered)) return false;
    struct offsets_query *q = DUN_ITEM(dun_list_pop(&o->answered), struct offsets_query, node);
    *out = *q;
    dun_free(q);
    return true;
}

struct offsets *offsets_create(struct kafka_client *client)
{
    struct offsets *o = dun_calloc(1, sizeof *o);
    o->client = client;
    return o;
}

void offsets_abort(struct offsets *o)
{
    atomic_store(&o->ends, true);
    DUN_LIST_EACH_SAFE (l, &o->leaders, struct leader, node) {
        if (l->running) end_batch(l, 0);
        DUN_LIST_EACH (q, &l->waiting, struct offsets_query, node)
            q->err = RD_KAFKA_RESP_ERR__DESTROY;
        dun_list_splice(&o->answered, &l->waiting);
        dun_list_remove(&l->node);
        dun_free(l);
    }
    atomic_store(&o->ends, false);
}

void offsets_destroy(struct offsets *o)
{
    offsets_abort(o);
    while (!dun_list_empty(&o->answered))
        dun_free(DUN_ITEM(dun_list_pop(&o->answered), struct offsets_query, node));
    dun_free(o);
}
