/* transport/kafka/routes/reader.c: see the header. */
#include "transport/kafka/routes/reader.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "transport/kafka/consume/offsets.h"

#include <poll.h>
#include <stdio.h>

enum {
    WAIT_MS = 25,
    BUSY_WAIT_MS = 1, /* for a check, or for room */
    CHECK_MS = 200,
    CHECK_QUIET_MS = 5000,
    CHECK_AGAIN_MS = 500, /* after an error */
    TRUST_MS =
        400, /* Nobody can create a topic again and fill it within so long, without an error. */
    ACTIVE_MS = 1000,
    PATIENCE_MS = 4000, /* for a record that Kafka has; it doubles, since the link may be slow */
    PATIENCE_MS_MAX = 256000,
    OWN_LOG_MS = 600000,
    BATCH = 1024
};

enum question {
    ASK_END,
    ASK_NEW_ANCHOR,
    ASK_END_AGAIN,
    ASK_ANCHOR,
    ASK_BEGIN,
    ASK_NEWEST,
    QUESTIONS
};

struct read_partition {
    struct import_check check; /* the last one, or the one that is under way */
    uint64_t asked_ms, due_ms;
    uint64_t trusted_ms; /* until when its records may be imported */
    uint64_t active_ms;  /* when a record last came */
    uint64_t failing_ms; /* since when it has had errors and no record or end; 0: it has none */
    uint64_t end, start; /* `start` is where a new route would begin */
    uint64_t behind_ms;  /* since when Kafka has records of which none has come; or 0 */
    uint32_t times_missing;
    bool is_asked, is_read, has_start;
};

struct route_reader {
    struct route_import import;
    struct route_topics *topics;
    const struct route_topic *topic;
    struct offsets *offsets;
    uint64_t memory;
    uint64_t life;              /* tells the checks that were asked for another tenure */
    struct kafka_client client; /* is opened when the route is first held */
    rd_kafka_topic_t *handle;
    rd_kafka_queue_t *queue;
    rd_kafka_message_t *held; /* waits for a check */
    bool is_drained;          /* the queue was empty at the last look */
    bool needs_client;        /* a new one */
    uint64_t patience_ms;
    struct route_record record;
    struct dun_log_throttle own_log;
    bool has_begun;          /* the route has had positions, so `start` is out of date */
    uint32_t times_missing;  /* of the topic, when the route last had positions */
    char why[ROUTE_WHY_MAX]; /* of the last error */
    struct read_partition partitions[ROUTE_PARTITIONS_MAX];
};

static uint32_t partition_count(const struct route_reader *r)
{
    uint32_t count = atomic_load(&r->topic->count);
    return count < ROUTE_PARTITIONS_MAX ? count : ROUTE_PARTITIONS_MAX;
}

static bool open_client(struct route_reader *r)
{
    const struct kafka_options *o = r->topics->client.options;
    if (r->client.rk != NULL) return true;
    rd_kafka_conf_t *conf = conf_create(o, r->why, sizeof r->why);
    if (conf == NULL) return false;
    conf_set_u64(conf, "queued.max.messages.kbytes", r->memory / 2 / 1024);
    conf_set_u64(conf, "queued.min.messages", r->memory / 1024);
    conf_default(conf, o, "topic.metadata.refresh.interval.ms", 10000);
    conf_default(conf, o, "fetch.wait.max.ms", 100);
    conf_default(conf, o, "fetch.error.backoff.ms", 100);
    if (conf_get_u64(conf, "message.max.bytes") <= r->memory / 4)
        conf_default(conf, o, "fetch.max.bytes", r->memory / 4);
    if (rd_kafka_version() >= CONF_VERSION_QUEUE)
        conf_default(conf, o, "fetch.queue.backoff.ms", 10);
    /* The other client logs the same troubles. */
    if (!kafka_client_create(&r->client, RD_KAFKA_CONSUMER, conf, o, NULL, r->why, sizeof r->why))
        return false;
    r->handle = rd_kafka_topic_new(r->client.rk, r->import.holder->route->topic, NULL);
    r->queue = rd_kafka_queue_new(r->client.rk);
    return true;
}

static bool holds_record_of(const struct route_reader *r, uint32_t id)
{
    return r->held != NULL && (uint32_t)r->held->partition == id;
}

static void stop_reading(struct route_reader *r, uint32_t id)
{
    if (holds_record_of(r, id)) {
        rd_kafka_message_destroy(r->held);
        r->held = NULL;
    }
    if (r->partitions[id].is_read) rd_kafka_consume_stop(r->handle, (int32_t)id);
    r->partitions[id].is_read = false;
    r->partitions[id].trusted_ms = r->partitions[id].behind_ms = 0;
}

static void fail(struct route_reader *r, const struct route_moment *now, uint32_t id,
                 const char *why)
{
    struct read_partition *p = &r->partitions[id];
    (void)snprintf(r->why, sizeof r->why,
                   "partition %u cannot be read: %.100s; check its leader, and the right to Read",
                   id, why);
    if (p->failing_ms == 0) p->failing_ms = now->now_ms;
    p->due_ms = now->now_ms + CHECK_AGAIN_MS;
    stop_reading(r, id);
}

static void close_client(struct route_reader *r)
{
    r->needs_client = false;
    if (r->client.rk == NULL) return;
    for (uint32_t i = 0; i < ROUTE_PARTITIONS_MAX; i++)
        stop_reading(r, i);
    rd_kafka_queue_destroy(r->queue);
    rd_kafka_topic_destroy(r->handle);
    kafka_client_destroy(&r->client);
}

static void end_tenure(struct route_reader *r)
{
    r->life++;
    for (uint32_t i = 0; i < ROUTE_PARTITIONS_MAX; i++) {
        stop_reading(r, i);
        r->partitions[i].due_ms = r->partitions[i].failing_ms = 0;
    }
}

/* ---- checks ---- */

static bool is_check_due(const struct route_reader *r, const struct read_partition *p,
                         uint64_t now_ms)
{
    /* All records wait behind the held one, so their partitions share its requests. */
    bool is_active = !p->is_read || now_ms < p->active_ms + ACTIVE_MS ||
                     (r->held != NULL && now_ms >= p->trusted_ms);
    /* Every voter notes the end at its start, since records may come before the route has a holder. */
    if (!r->import.holder->holds && p->has_start) return false;
    return !p->is_asked && now_ms >= p->due_ms &&
           (is_active || now_ms >= p->asked_ms + CHECK_QUIET_MS);
}

static void ask(struct route_reader *r, const struct route_moment *now, uint32_t id)
{
    struct read_partition *p = &r->partitions[id];
    p->check = import_ask(&r->import, now, id);
    p->is_asked = true;
    p->asked_ms = now->now_ms;
    p->due_ms = now->now_ms + CHECK_MS;
    /* The old anchor is tested after the new one is made, so no new log can come between two checks. */
    offsets_ask(r->offsets, &(struct offsets_query){
                                .name = r->import.holder->route->topic,
                                .partition = (int32_t)id,
                                .leader = atomic_load(&r->topic->leaders[id]),
                                .count = p->check.newest_ms != 0 ? QUESTIONS : ASK_NEWEST,
                                .questions = {[ASK_END] = RD_KAFKA_OFFSET_END,
                                              [ASK_NEW_ANCHOR] = (int64_t)p->check.new_anchor_ms,
                                              [ASK_END_AGAIN] = RD_KAFKA_OFFSET_END,
                                              [ASK_ANCHOR] = (int64_t)p->check.before.anchor_ms,
                                              [ASK_BEGIN] = RD_KAFKA_OFFSET_BEGINNING,
                                              [ASK_NEWEST] = (int64_t)p->check.newest_ms},
                                .life = r->life});
}

/* librdkafka can cling to what it knew of a partition, and then fetches nothing and reports nothing. */
static void notice_silence(struct route_reader *r, const struct route_moment *now, uint32_t id)
{
    struct read_partition *p = &r->partitions[id];
    bool is_behind = p->end > r->import.partitions[id].position.next && r->is_drained;
    if (!is_behind || p->behind_ms == 0) p->behind_ms = is_behind ? now->now_ms : 0;
    if (!is_behind || now->now_ms - p->behind_ms < r->patience_ms) return;
    if (r->patience_ms < PATIENCE_MS_MAX && !r->needs_client) r->patience_ms *= 2;
    r->needs_client = true;
    fail(r, now, id, "Kafka has records, but sends none");
}

static void follow_check(struct route_reader *r, const struct route_moment *now, uint32_t id)
{
    struct read_partition *p = &r->partitions[id];
    uint32_t times_missing = atomic_load(&r->topic->times_missing);
    p->check.was_missing = times_missing != p->times_missing;
    p->check.is_read = p->is_read;
    p->times_missing = times_missing;
    bool lacked_anchor = import_awaits_anchor(&r->import, id);
    if (import_apply_check(&r->import, now, id, &p->check)) {
        r->needs_client |= p->is_read || p->check.was_missing;
        stop_reading(r, id);
    }
    if (r->import.partitions[id].doubt_ms != 0) {
        p->trusted_ms = 0;
        p->active_ms = now->now_ms;
        return;
    }
    /* What was fetched without an anchor may be from another log than the one that has answered. */
    if (lacked_anchor && (p->end != 0 || holds_record_of(r, id))) stop_reading(r, id);
    /* A slow broker's answer must still leave time to import. */
    p->trusted_ms = import_awaits_anchor(&r->import, id) ? 0 : now->now_ms + TRUST_MS;
    if (p->is_read) {
        notice_silence(r, now, id);
        return;
    }
    int64_t next = (int64_t)r->import.partitions[id].position.next;
    p->is_read =
        open_client(r) && rd_kafka_consume_start_queue(r->handle, (int32_t)id, next, r->queue) == 0;
    if (!p->is_read && p->failing_ms == 0) p->failing_ms = now->now_ms;
}

static void take_answer(struct route_reader *r, const struct route_moment *now,
                        const struct offsets_query *q)
{
    const struct route_holder *h = r->import.holder;
    uint32_t id = (uint32_t)q->partition;
    struct read_partition *p = &r->partitions[id];
    p->is_asked = false;
    if (q->err != RD_KAFKA_RESP_ERR_NO_ERROR || q->answers[ASK_END] < 0 ||
        q->answers[ASK_END_AGAIN] < 0 || q->answers[ASK_BEGIN] < 0) {
        import_fail_check(&r->import, now, id);
        fail(r, now, id, rd_kafka_err2str(q->err));
        return;
    }
    p->check.begin = q->answers[ASK_BEGIN];
    /* If a former leader was asked for the new anchor, that holds only up to its own, lower end. */
    p->check.end =
        q->answers[q->answers[ASK_END_AGAIN] < q->answers[ASK_END] ? ASK_END_AGAIN : ASK_END];
    p->check.at_anchor = q->answers[ASK_ANCHOR];
    p->check.at_new_anchor = q->answers[ASK_NEW_ANCHOR];
    p->check.at_newest = q->answers[ASK_NEWEST];
    p->end = (uint64_t)p->check.end;
    /* All records of a topic that has come later than the route are new. */
    bool is_whole =
        h->route->starts_oldest || atomic_load(&r->topic->times_missing) != r->times_missing;
    if (is_whole || !p->has_start) p->start = (uint64_t)(is_whole ? p->check.begin : p->check.end);
    p->has_start = true;
    if (h->holds && q->life == r->life && r->import.count != 0) follow_check(r, now, id);
}

static void place_new_route(struct route_reader *r)
{
    uint32_t count = partition_count(r);
    for (uint32_t i = 0; i < count; i++)
        if (!r->partitions[i].has_start) return;
    end_tenure(r);
    for (uint32_t i = 0; i < count; i++)
        import_place(&r->import, i, r->partitions[i].start);
}

/* Returns true while a check is under way. */
static bool check_partitions(struct route_reader *r, const struct route_moment *now)
{
    for (struct offsets_query q; offsets_take(r->offsets, &q);)
        take_answer(r, now, &q);
    if (r->needs_client) close_client(r);
    if (r->import.holder->holds && r->import.count == 0) place_new_route(r);
    for (uint32_t i = 0, count = partition_count(r); i < count; i++)
        if (is_check_due(r, &r->partitions[i], now->now_ms)) ask(r, now, i);
    return offsets_turn(r->offsets, now->now_ms);
}

/* ---- records ---- */

static void read_record(struct route_record *record, rd_kafka_message_t *m)
{
    rd_kafka_headers_t *headers;
    const char *name;
    const void *value;
    size_t len;
    int64_t time_ms = rd_kafka_message_timestamp(m, NULL);
    record->key = (struct dun_slice){m->key, m->key_len};
    record->value = (struct dun_slice){m->payload, m->len};
    record->time_ms = time_ms > 0 ? (uint64_t)time_ms : 0;
    record->headers.len = 0;
    if (rd_kafka_message_headers(m, &headers) != RD_KAFKA_RESP_ERR_NO_ERROR) return;
    for (size_t i = 0;
         rd_kafka_header_get_all(headers, i, &name, &value, &len) == RD_KAFKA_RESP_ERR_NO_ERROR;
         i++)
        route_record_add(record, dun_slice_str(name),
                         (struct dun_slice){value, value != NULL ? len : 0});
}

/* Where no export of this cluster writes, a record has its header only because a backend has copied it. */
static void skip_own_record(struct route_reader *r, const struct route_moment *now, uint32_t id,
                            uint64_t offset)
{
    const struct route_holder *h = r->import.holder;
    const struct route_table *t = r->topics->table;
    import_place(&r->import, id, offset + 1);
    for (uint32_t i = 0; i < t->count; i++)
        if (!t->at[i].imports && strcmp(t->at[i].topic, h->route->topic) == 0) return;
    if (dun_log_due(&r->own_log, now->now_ms, OWN_LOG_MS))
        dun_log(h->host->log, DUN_LOG_WARN,
                "route_own_record_skipped route=%s partition=%u offset=%llu why=\"its header says "
                "that this cluster has exported it\" remedy=\"if devices should get such records, "
                "let their producer remove the header " ROUTE_HEADER_CLUSTER "\"",
                h->route->name, id, (unsigned long long)offset);
}

/* Takes the held record or event. Returns false if it must wait for a check. */
static bool take_held(struct route_reader *r, const struct route_moment *now,
                      struct dun_slice cluster)
{
    rd_kafka_message_t *m = r->held;
    uint32_t id = (uint32_t)m->partition;
    bool is_end = m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF;
    if (id < ROUTE_PARTITIONS_MAX && r->partitions[id].is_read) {
        struct read_partition *p = &r->partitions[id];
        if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR && !is_end) {
            fail(r, now, id, rd_kafka_message_errstr(m));
            return true;
        }
        /* The markers of transactions take offsets, so an end may lie beyond the position. */
        uint64_t next = (uint64_t)m->offset + !is_end;
        bool is_new = next > r->import.partitions[id].position.next;
        p->failing_ms = p->behind_ms = 0;
        r->patience_ms = is_end ? r->patience_ms : PATIENCE_MS;
        if (is_new) p->active_ms = now->now_ms;
        if (is_new && now->now_ms >= p->trusted_ms) return false;
        if (!is_end) read_record(&r->record, m);
        if (is_new && is_end)
            import_place(&r->import, id, next);
        else if (is_new &&
                 dun_slice_eq(cluster,
                              route_record_find(&r->record, dun_slice_str(ROUTE_HEADER_CLUSTER))))
            skip_own_record(r, now, id, (uint64_t)m->offset);
        else if (is_new)
            import_record(&r->import, now, id, (uint64_t)m->offset, &r->record);
    }
    rd_kafka_message_destroy(m);
    r->held = NULL;
    return true;
}

/* Returns false if it could neither import nor wait for a record. */
static bool import_batch(struct route_reader *r, const struct route_moment *now,
                         struct dun_slice cluster, int wait_ms)
{
    uint32_t count = 0;
    for (; count < BATCH && import_has_room(&r->import); count++) {
        if (r->held == NULL) r->held = rd_kafka_consume_queue(r->queue, count == 0 ? wait_ms : 0);
        r->is_drained = r->held == NULL;
        if (r->is_drained) return true;
        if (!take_held(r, now, cluster)) break;
    }
    return count != 0;
}

static void begin_tenure(struct route_reader *r)
{
    import_begin(&r->import);
    /* Another holder may have read the topic since this peer found it missing. */
    for (uint32_t i = 0; i < ROUTE_PARTITIONS_MAX; i++)
        r->partitions[i].times_missing = atomic_load(&r->topic->times_missing);
    if (r->import.count != 0 || !r->has_begun) return;
    r->has_begun = false;
    for (uint32_t i = 0; i < ROUTE_PARTITIONS_MAX; i++)
        r->partitions[i].has_start = false;
}

void route_reader_turn(struct route_reader *r, const struct route_moment *now,
                       enum holder_change change, struct dun_slice cluster)
{
    const struct route_holder *h = r->import.holder;
    if (change != HOLDER_SAME) end_tenure(r);
    if (change == HOLDER_TOOK) begin_tenure(r);
    if (h->view.state.partition_count != 0) {
        r->has_begun = true;
        r->times_missing = atomic_load(&r->topic->times_missing);
    }
    int wait_ms = check_partitions(r, now) ? BUSY_WAIT_MS : WAIT_MS;
    if (r->client.rk != NULL) rd_kafka_poll(r->client.rk, 0);
    import_turn(&r->import, now);
    if (!h->holds || r->client.rk == NULL)
        (void)poll(NULL, 0, wait_ms);
    else if (!import_batch(r, now, cluster, wait_ms))
        (void)poll(NULL, 0, BUSY_WAIT_MS);
}

void route_reader_let_go(struct route_reader *r, const struct route_moment *now)
{
    import_let_go(&r->import, now);
}

uint64_t route_reader_status(const struct route_reader *r, struct route_status *out)
{
    uint64_t since_ms = 0;
    out->records = r->import.records;
    for (uint32_t i = 0, count = partition_count(r); i < count && out->holds; i++) {
        const struct read_partition *p = &r->partitions[i];
        uint64_t next = r->import.partitions[i].position.next;
        if (r->import.count != 0 && p->end > next) out->lag += p->end - next;
        if (p->failing_ms != 0 && (since_ms == 0 || p->failing_ms < since_ms))
            since_ms = p->failing_ms;
    }
    if (out->why[0] == '\0')
        (void)snprintf(out->why, sizeof out->why, "%s",
                       since_ms != 0
                           ? r->why
                           : "the tree has no room for the next record; see the other findings, "
                             "or raise store.max_memory or store.state_memory");
    return since_ms != 0 || !out->holds ? since_ms : r->import.stuck_ms;
}

struct route_reader *route_reader_create(struct route_holder *holder, struct route_topics *topics,
                                         uint32_t index, uint64_t memory)
{
    struct route_reader *r = dun_calloc(1, sizeof *r);
    r->import.holder = holder;
    r->topics = topics;
    r->topic = &topics->at[index];
    r->offsets = offsets_create(&topics->client);
    r->memory = memory;
    r->patience_ms = PATIENCE_MS;
    return r;
}

void route_reader_destroy(struct route_reader *r)
{
    close_client(r);
    offsets_destroy(r->offsets);
    route_record_deinit(&r->record);
    dun_buf_deinit(&r->import.buffer);
    dun_free(r);
}
