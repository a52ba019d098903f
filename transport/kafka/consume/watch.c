/* transport/kafka/consume/watch.c: see the header. This file has the thread, and decides when a
 * topic's life (watched.h) begins and ends. */
#include "transport/kafka/consume/watch.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/thread.h"
#include "transport/kafka/advice.h"
#include "transport/kafka/consume/follower.h"
#include "transport/kafka/consume/health.h"
#include "transport/kafka/consume/metadata.h"
#include "transport/kafka/consume/partitions.h"
#include "transport/kafka/consume/probe.h"
#include "transport/kafka/consume/recheck.h"
#include "transport/kafka/consume/renew.h"

enum { WATCH_TURN_MS = 100, WATCH_PROBING_MS = 10, WATCH_IDS_MS = 1000, WATCH_LAG_MS = 500 };

/* ---- is it still the same log? ---- */

static void take_id(void *ctx, const char *topic, const uint8_t *id)
{
    struct watch *w = ctx;
    struct watched *d = watched_by_name(w, dun_slice_str(topic));
    if (d == NULL) return;
    if (id != NULL && w->asking->options->ignores_ids) {
        /* Only the records decide, as at peers that cannot ask. A new id says when to compare. */
        if (d->id_told && memcmp(d->id, id, IDS_SIZE) != 0) w->id_changed = w->probe_all = true;
        memcpy(d->id, id, IDS_SIZE);
        id = NULL;
    }
    bool same = d->id_told && d->topic->has_id == (id != NULL) &&
                (id == NULL || memcmp(d->id, id, IDS_SIZE) == 0);
    if (same) {
        if (d->doubt != NULL && !d->disproved && d->doubt_turn <= w->ids_turn)
            watched_disprove(w, d);
        return;
    }
    if (d->read_count != 0)
        dun_log(w->log, DUN_LOG_WARN,
                "kafka_topic_replaced topic=%s why=\"it was deleted and created again\" "
                "remedy=\"none is needed: its subscribers are told, and the topic is read anew\"",
                topic);
    w->id_changed |= d->topic->has_id;
    d->id_told = true;
    d->topic->has_id = id != NULL;
    if (id != NULL) memcpy(d->id, id, IDS_SIZE);
    watched_end_life(w, d);
}

/* When a topic's id changes, librdkafka 2.8 corrupts its cache of metadata, and may never find the
 * topic's leaders again. */
static void renew_asking(struct watch *w)
{
    char why[TROUBLE_TEXT_MAX];
    w->id_changed = false;
    rd_kafka_conf_t *conf = conf_create(w->asking->options, why, sizeof why);
    if (conf == NULL) return;
    watch_conf(conf);
    rd_kafka_t *rk = kafka_client_successor(w->asking, conf, why, sizeof why);
    if (rk == NULL) return;
    offsets_abort(w->offsets);
    probe_destroy(w->probe);
    ids_destroy(w->ids);
    for (struct watched *d = w->watched; d < w->watched + w->count; d++) {
        rd_kafka_topic_destroy(d->known);
        d->known = rd_kafka_topic_new(rk, d->topic->name, NULL);
        DUN_ASSERT(d->known != NULL);
    }
    kafka_client_replace(w->asking, rk);
    rd_kafka_poll(w->asking->rk, 0); /* it may need a token before it connects */
    w->ids = ids_create(rk);
    w->probe = probe_create();
}

static void ask_ids(struct watch *w)
{
    if (w->ids == NULL) return;
    ids_answers(w->ids, take_id, w);
    if (w->id_changed) renew_asking(w);
    /* The response lists all partitions, and a deleted topic would end the idle fetches. */
    uint64_t wait_ms = fetch_is_idle(w->fetch) ? 2 * WATCH_METADATA_MS : WATCH_IDS_MS;
    if (w->ids_ms != 0 && w->now_ms - w->ids_ms < wait_ms) return;
    const char *topics[KAFKA_TOPICS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < w->count; i++)
        if (w->watched[i].partition_count != 0) topics[count++] = w->watched[i].topic->name;
    if (!ids_ask(w->ids, topics, count, 2 * kafka_client_wait_ms(w->asking))) return;
    w->ids_ms = w->now_ms;
    w->ids_turn = w->turn;
}

/* A topic never loses partitions, so one with fewer is another topic. Without an id, its
 * count alone could give it an epoch that an earlier log had. */
static void follow_partitions(struct watch *w, struct watched *d)
{
    if (d->life == 0 || d->partition_count == 0 || d->partition_count == d->read_count) return;
    if (d->partition_count < d->read_count)
        watched_doubt(w, d, "it has fewer partitions");
    else if (!d->disproved)
        watched_end_life(w, d);
}

static void follow_generation(struct watch *w, struct watched *d)
{
    uint64_t generation;
    struct dun_slice name = dun_slice_str(d->topic->name);
    d->no_majority = w->ops->generation(w->ops->ctx, name, &generation) != DUN_OK;
    if (d->no_majority) return;
    if (d->life != 0 && generation == d->generation) {
        if (!d->disproved || (d->raised_ms != 0 && w->now_ms - d->raised_ms < WATCH_RAISE_MS))
            return;
        d->raised_ms = w->now_ms;
        w->ops->raise(w->ops->ctx, name, generation);
        return;
    }
    d->generation = generation;
    if (d->life != 0) watched_end_life(w, d);
    if (w->metadata_ms != 0 && d->partition_count != 0 && (w->ids == NULL || d->id_told))
        watched_begin_life(w, d);
}

/* A topic is up to date once the reader has followed all that the last metadata said. */
static void confirm(struct watch *w, const struct watched *d)
{
    bool same =
        d->begun && d->read_count == d->partition_count && d->fewer_ms == 0 && d->doubt == NULL;
    bool settled = d->missing || same;
    if (!settled || d->topic->confirmed == w->answered) return; /* only this thread writes it */
    pthread_rwlock_wrlock(&w->topics->lock);
    if (d->topic->plan == d->topic->planned) d->topic->confirmed = w->answered;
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
            watched_end_life(w, &w->watched[i]);
    }
    if (w->cluster != NULL) rd_kafka_mem_free(w->asking->rk, w->cluster);
    w->cluster = id;
    return true;
}

/* ---- the thread ---- */

static void take_offsets(struct watch *w)
{
    struct offsets_query q;
    offsets_turn(w->offsets, w->now_ms);
    while (offsets_take(w->offsets, &q)) {
        struct watched *d = watched_by_life(w, q.life);
        if (d != NULL && q.purpose == OFFSETS_FOR_PROBE)
            probe_answered(w, d, &q);
        else if (d != NULL)
            partitions_answered(w, d, &q);
    }
}

static void follow_topics(struct watch *w)
{
    bool measures = w->now_ms - w->lag_ms >= WATCH_LAG_MS;
    if (measures) w->lag_ms = w->now_ms;
    ask_ids(w);
    for (struct watched *d = w->watched; d < w->watched + w->count; d++) {
        follow_partitions(w, d);
        follow_generation(w, d);
        confirm(w, d);
        if (d->life != 0 && d->partition_count != 0) partitions_turn(w, d);
        if (measures) partitions_measure(w, d);
    }
}

static void turn(struct watch *w)
{
    w->turn++;
    w->turn_ms = w->now_ms;
    metadata_refresh(w);
    if (find_cluster(w)) follow_topics(w);
    follower_turn(w);
    if (fetch_wants_renewal(w->fetch, w->now_ms)) renew_reader(w, !w->leaders_only);
    health_log_quota(w);
    if (w->now_ms - w->saved_ms >= RECHECK_SAVE_MS) recheck_save(w);
    for (struct watched *d = w->watched; d < w->watched + w->count; d++) {
        health_update(w, d);
        advice_log(&d->topic->advice, d->topic->name, w->log);
    }
}

static void *run(void *arg)
{
    struct watch *w = arg;
    recheck_begin(w);
    metadata_add_named(w);
    while (!atomic_load(&w->ends)) {
        w->now_ms = dun_clock_mono_ms();
        take_offsets(w);
        if (w->now_ms - w->turn_ms >= WATCH_TURN_MS) turn(w);
        bool probing = probe_turn(w);
        bool asking = offsets_turn(w->offsets, w->now_ms);
        w->reading->fetch_wait_ms = fetch_wait_ms_max(w->fetch);
        rd_kafka_poll(w->reading->rk, 0);
        uint64_t left_ms =
            w->now_ms < w->turn_ms + WATCH_TURN_MS ? w->turn_ms + WATCH_TURN_MS - w->now_ms : 0;
        rd_kafka_poll(w->asking->rk, probing || asking ? WATCH_PROBING_MS : (int)left_ms);
    }
    offsets_destroy(w->offsets); /* on this thread, as it may have to wait */
    w->offsets = NULL;
    return NULL;
}

void watch_conf(rd_kafka_conf_t *conf)
{
    enum { FETCH_BYTES = 4096, FETCH_WAIT_BRIEF_MS = 10 }; /* other questions wait behind a fetch */
    conf_set(conf, "queued.min.messages", "1"); /* so one fetch is made, and no second one */
    conf_limit(conf, "fetch.message.max.bytes", FETCH_BYTES);
    conf_limit(conf, "fetch.wait.max.ms", FETCH_WAIT_BRIEF_MS);
    conf_set(conf, "client.rack", ""); /* a follower may lag, or be dead */
}

struct watch *watch_create(struct kafka_client *asking, struct kafka_client *reading,
                           struct fetch *fetch, struct topics *topics, struct reader *reader,
                           const struct kafka_ops *ops, const struct dun_log *log)
{
    struct watch *w = dun_calloc(1, sizeof *w);
    w->asking = asking;
    w->reading = reading;
    w->fetch = fetch;
    w->topics = topics;
    w->reader = reader;
    w->ops = ops;
    w->log = log;
    w->ids = ids_create(asking->rk);
    w->offsets = offsets_create(asking);
    w->probe = probe_create();
    reading->stalled = health_stalled;
    reading->stalled_ctx = w;
    return w;
}

void watch_start(struct watch *w)
{
    dun_thread_require(pthread_create(&w->thread, NULL, run, w), "Kafka metadata");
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

void watch_save(struct watch *w)
{
    recheck_end(w);
}

void watch_destroy(struct watch *w)
{
    if (w->offsets != NULL) offsets_destroy(w->offsets);
    probe_destroy(w->probe);
    metadata_remove_all(w);
    if (w->cluster != NULL) rd_kafka_mem_free(w->asking->rk, w->cluster);
    ids_destroy(w->ids);
    dun_free(w);
}
