/* transport/kafka/routes/runner.c: see the header. */
#include "transport/kafka/routes/runner.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "base/thread.h"
#include "transport/kafka/produce/fault.h"
#include "transport/kafka/routes/reader.h"
#include "transport/routes/export.h"

#include <poll.h>
#include <sodium.h>
#include <stdio.h>

enum {
    BUSY_MS = 2,
    IDLE_MS = 25,
    EXPORT_LINGER_MS = 10,
    STATUS_MS = 200,
    OPEN_AGAIN_MS = 1000,
    LAST_SEND_MS = 300, /* a peer that stops goes on exporting for at most so long */
    KEEP_WITHOUT_KAFKA_MS = 10000,
    TAKE_WITHOUT_KAFKA_MS = 3000,
    REFUSALS_MS = 2000, /* a device that waits for a direct route tries again every second */
    LASTS_S_MAX = 86400,
    READER_MEMORY_MAX = 32 << 20,
    CLUSTER_TEXT = 17
};

struct route_runner {
    struct route_shared *shared;
    const struct route *route;
    uint32_t index;
    pthread_t thread;
    struct route_holder holder;
    struct route_reader *reader; /* of an import; the next three are of the others */
    struct route_export *export;
    struct route_writer exporter, direct;
    struct kafka_status *of_producer; /* too large for the stack */
    char not_open[TROUBLE_TEXT_MAX];  /* why the holder's exporter could not be opened */
    uint64_t open_ms;
    _Atomic uint64_t cluster;
    uint64_t status_ms, trouble_ms;
    uint64_t direct_sent, direct_failed, direct_failed_ms, direct_stuck_ms;
    pthread_mutex_t lock; /* guards `status` */
    struct route_status status;
};

static struct dun_slice cluster_text(struct route_runner *r, char text[CLUSTER_TEXT])
{
    const struct route_host *host = r->shared->host;
    uint64_t id = atomic_load_explicit(&r->cluster, memory_order_relaxed);
    if (id == 0) id = host->peer(host->ctx).cluster;
    for (size_t i = CLUSTER_TEXT - 1; i-- > 0; id >>= 4)
        text[i] = "0123456789abcdef"[id & 15];
    return dun_slice(text, CLUSTER_TEXT - 1);
}

/* ---- the direct route ---- */

static void on_direct_reply(void *ctx, const struct kafka_reply *reply)
{
    const struct route_host *host = ((struct route_runner *)ctx)->shared->host;
    bool is_final = reply->err == DUN_OK || reply->err == DUN_E_TOO_BIG;
    host->reply(host->ctx, reply->cookie, is_final ? reply->err : DUN_E_TIMEOUT);
}

static void on_direct_stall(void *ctx, uint64_t cookie)
{
    const struct route_host *host = ((struct route_runner *)ctx)->shared->host;
    host->reply(host->ctx, cookie, DUN_E_MORE);
}

dun_err route_runner_publish(struct route_runner *r, uint64_t cookie, const struct route_message *m)
{
    char text[CLUSTER_TEXT];
    struct route_record record = {0};
    route_record_of(r->route, m, &record);
    dun_err e = route_writer_send(&r->direct, cookie, &record, cluster_text(r, text));
    route_record_deinit(&record);
    return e;
}

/* ---- the export ---- */

static void on_export_reply(void *ctx, const struct kafka_reply *reply)
{
    export_answer(((struct route_runner *)ctx)->export, reply->cookie, reply->err);
}

static dun_err send_export(void *ctx, uint64_t cookie, struct route_record *record)
{
    struct route_runner *r = ctx;
    char text[CLUSTER_TEXT];
    /* The records of a refused batch would be overtaken by those of the next. */
    if (r->exporter.producer == NULL || !producer_fits_topics(r->exporter.producer))
        return DUN_E_OVERLOADED;
    return route_writer_send(&r->exporter, cookie, record, cluster_text(r, text));
}

/* A cause such as a missing certificate file may pass, so the holder keeps trying. */
static void open_exporter(struct route_runner *r, uint64_t now_ms, bool is_first_try)
{
    const struct dun_log *log = r->shared->host->log;
    if (!is_first_try && now_ms - r->open_ms < OPEN_AGAIN_MS) return;
    r->open_ms = now_ms;
    if (!route_writer_open(&r->exporter, log, r->not_open, sizeof r->not_open) && is_first_try)
        dun_log(log, DUN_LOG_ERROR, "route_not_started route=%s why=\"%s\"", r->route->name,
                r->not_open);
}

static void run_export(struct route_runner *r, const struct route_moment *now,
                       enum holder_change change)
{
    /* The next holder sends these records again, and must not be overtaken by them. */
    if (change == HOLDER_LOST) route_writer_close(&r->exporter);
    if (change == HOLDER_TOOK) export_begin(r->export);
    if (r->holder.holds && r->exporter.producer == NULL)
        open_exporter(r, now->now_ms, change == HOLDER_TOOK);
    uint64_t sent = r->holder.holds ? export_turn(r->export, now) : 0;
    bool is_busy = r->holder.holds && r->export->first != r->export->next &&
                   now->now_ms - r->export->stuck_ms < STATUS_MS;
    if (sent < EXPORT_BATCH) (void)poll(NULL, 0, sent != 0 || is_busy ? BUSY_MS : IDLE_MS);
}

/* ---- health ---- */

static uint64_t earlier(uint64_t a_ms, uint64_t b_ms)
{
    return a_ms == 0 || (b_ms != 0 && b_ms < a_ms) ? b_ms : a_ms;
}

/* Returns the status of @w, whose trouble becomes that of @out unless that has one. */
static const struct kafka_status *ask_producer(struct route_runner *r, struct route_writer *w,
                                               struct route_status *out)
{
    r->of_producer->why[0] = '\0';
    producer_status(w->producer, r->of_producer);
    if (out->why[0] == '\0')
        (void)snprintf(out->why, sizeof out->why, "%.319s", r->of_producer->why);
    return r->of_producer;
}

/* This and the next function return since when their part cannot work, or 0. */
static uint64_t judge_direct(struct route_runner *r, uint64_t now_ms, struct route_status *out)
{
    const struct kafka_status *s = ask_producer(r, &r->direct, out);
    if (s->out_failed + s->out_unknown != r->direct_failed) r->direct_failed_ms = now_ms;
    bool waits = s->out_queue != 0 || now_ms - r->direct_failed_ms < REFUSALS_MS;
    r->direct_stuck_ms =
        waits && s->out_sent == r->direct_sent ? earlier(r->direct_stuck_ms, now_ms) : 0;
    r->direct_sent = s->out_sent;
    r->direct_failed = s->out_failed + s->out_unknown;
    out->records += s->out_sent;
    return r->direct_stuck_ms;
}

static uint64_t judge_export(struct route_runner *r, struct route_status *out)
{
    const struct route_holder *h = &r->holder;
    out->records += r->export->records;
    const struct store *store = h->holds ? h->host->lock(h->host->ctx, h->key.group) : NULL;
    if (store == NULL) return 0;
    struct route_lag lag = store_route_lag(store, h->key);
    h->host->unlock(h->host->ctx, h->key.group);
    out->lag = lag.messages;
    if (lag.bytes != 0 && lag.age_ms >= 1000)
        out->lasts_s = 1 + lag.room_bytes * (lag.age_ms / 1000) / lag.bytes;
    if (out->lasts_s > LASTS_S_MAX) out->lasts_s = 0;
    if (r->exporter.producer != NULL)
        (void)ask_producer(r, &r->exporter, out);
    else
        (void)snprintf(out->why, sizeof out->why, "%.319s", r->not_open);
    return r->export->stuck_ms;
}

static void log_change(const struct route_runner *r, const struct route_status *s)
{
    const struct dun_log *log = r->shared->host->log;
    char why[ROUTE_WHY_MAX];
    trouble_quote(why, sizeof why, s->why);
    if (s->holds != r->status.holds)
        dun_log(log, DUN_LOG_INFO, "%s route=%s", s->holds ? "route_taken" : "route_left",
                r->route->name);
    if (s->stalled_s != 0 && r->status.stalled_s == 0)
        dun_log(log, DUN_LOG_WARN, "route_stalled route=%s why=\"%s\"", r->route->name, why);
    if (s->stalled_s == 0 && r->status.stalled_s != 0 && s->holds == r->status.holds)
        dun_log(log, DUN_LOG_INFO, "route_works route=%s", r->route->name);
}

static void update_status(struct route_runner *r, const struct route_moment *now)
{
    const struct route_view *v = &r->holder.view;
    /* It still has the route while it claims it again after a refusal. */
    struct route_status s = {.holds = now->may_hold && v->state.conn != 0 &&
                                      strcmp(v->state.holder, r->shared->host->name) == 0};
    bool has_trouble = (s.holds || r->route->is_direct) &&
                       route_topics_explain(&r->shared->topics, r->index, now->now_ms, s.why);
    r->trouble_ms = has_trouble ? earlier(r->trouble_ms, now->now_ms) : 0;
    uint64_t since_ms =
        earlier(r->trouble_ms,
                r->reader != NULL ? route_reader_status(r->reader, &s) : judge_export(r, &s));
    if (r->route->is_direct) since_ms = earlier(since_ms, judge_direct(r, now->now_ms, &s));
    if (since_ms != 0 && now->now_ms - since_ms >= ROUTE_STALL_MS)
        s.stalled_s = (now->now_ms - since_ms) / 1000;
    else
        s.lasts_s = 0;
    if (s.why[0] == '\0')
        (void)snprintf(s.why, sizeof s.why, "Kafka acknowledges no record; %s",
                       fault_remedy(FAULT_LATE));
    if (s.holds && v->state.losses != 0) {
        s.losses = v->state.losses;
        s.loss_age_s = (v->clock_ms - v->state.loss_ms) / 1000;
    }
    log_change(r, &s);
    pthread_mutex_lock(&r->lock);
    r->status = s;
    pthread_mutex_unlock(&r->lock);
    r->status_ms = now->now_ms;
}

void route_runner_status(struct route_runner *r, struct route_status *out)
{
    pthread_mutex_lock(&r->lock);
    *out = r->status;
    pthread_mutex_unlock(&r->lock);
}

/* ---- the thread ---- */

static void let_go(struct route_runner *r, struct route_moment *now)
{
    if (r->reader != NULL) {
        route_reader_let_go(r->reader, now);
        return;
    }
    /* A peer that is alone has no successor. */
    while (export_turn(r->export, now) != 0 && dun_clock_mono_ms() < now->now_ms + LAST_SEND_MS)
        continue;
    route_writer_close(&r->exporter);
    export_let_go(r->export, now);
}

static void *run(void *arg)
{
    struct route_runner *r = arg;
    struct route_shared *s = r->shared;
    struct route_moment now = {0};
    char text[CLUSTER_TEXT];
    while (!atomic_load(&s->stops)) {
        struct route_peer peer = s->host->peer(s->host->ctx);
        atomic_store(&r->cluster, peer.cluster);
        atomic_store(&s->topics.at[r->index].is_wanted, r->route->is_direct || !peer.is_edge);
        now = (struct route_moment){.now_ms = dun_clock_mono_ms(),
                                    .wall_ms = dun_clock_wall_ms(),
                                    .may_hold = peer.may_hold};
        now.reaches_kafka = route_topics_reach_kafka(&s->topics, now.now_ms,
                                                     r->holder.holds ? KEEP_WITHOUT_KAFKA_MS
                                                                     : TAKE_WITHOUT_KAFKA_MS);
        enum holder_change change = holder_look(&r->holder, &now);
        if (peer.is_edge && change == HOLDER_SAME)
            (void)poll(NULL, 0, STATUS_MS);
        else if (r->reader != NULL)
            route_reader_turn(r->reader, &now, change, cluster_text(r, text));
        else
            run_export(r, &now, change);
        if (now.now_ms - r->status_ms >= STATUS_MS) update_status(r, &now);
    }
    if (r->holder.holds) let_go(r, &now);
    return NULL;
}

/* ---- life ---- */

static bool open_writers(struct route_runner *r, char *why, size_t why_size)
{
    const struct route_shared *s = r->shared;
    r->of_producer = dun_calloc(1, sizeof *r->of_producer);
    r->export = dun_calloc(1, sizeof *r->export);
    r->export->holder = &r->holder;
    r->export->send = send_export;
    r->export->ctx = r;
    route_writer_init(&r->exporter, &s->options, r->route, &s->topics.at[r->index], s->partitioner);
    r->exporter.options.is_quiet = true; /* the client of topics.h tells of an outage */
    r->direct = r->exporter;
    /* No device waits for an export, and larger batches cost the peer and the brokers much less. */
    r->exporter.options.linger_ms = EXPORT_LINGER_MS;
    r->exporter.ops = (struct kafka_ops){.ctx = r, .replied = on_export_reply};
    r->direct.ops =
        (struct kafka_ops){.ctx = r, .replied = on_direct_reply, .stalled = on_direct_stall};
    if (r->route->is_direct && !s->options.offline)
        return route_writer_open(&r->direct, s->host->log, why, why_size);
    return route_writer_check(&r->exporter, why, why_size);
}

struct route_runner *route_runner_create(struct route_shared *shared, uint32_t index, char *why,
                                         size_t why_size)
{
    struct route_runner *r = dun_calloc(1, sizeof *r);
    uint64_t seed;
    randombytes_buf(&seed, sizeof seed);
    r->shared = shared;
    r->route = &shared->table->at[index];
    r->index = index;
    pthread_mutex_init(&r->lock, NULL);
    holder_init(&r->holder, r->route, shared->host, seed, dun_clock_wall_ms());
    if (r->route->imports) {
        uint64_t memory = shared->share < READER_MEMORY_MAX ? shared->share : READER_MEMORY_MAX;
        r->reader = route_reader_create(&r->holder, &shared->topics, index, memory);
    } else if (!open_writers(r, why, why_size)) {
        route_runner_destroy(r);
        return NULL;
    }
    return r;
}

void route_runner_start(struct route_runner *r)
{
    dun_thread_require(pthread_create(&r->thread, NULL, run, r), "a route to or from Kafka");
}

void route_runner_join(struct route_runner *r)
{
    pthread_join(r->thread, NULL);
}

void route_runner_stop_direct(struct route_runner *r)
{
    route_writer_close(&r->direct);
}

void route_runner_destroy(struct route_runner *r)
{
    route_writer_close(&r->direct);
    if (r->reader != NULL) route_reader_destroy(r->reader);
    if (r->export != NULL) route_record_deinit(&r->export->record);
    pthread_mutex_destroy(&r->lock);
    dun_free(r->export);
    dun_free(r->of_producer);
    dun_free(r);
}
