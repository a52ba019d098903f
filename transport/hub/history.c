/* transport/hub/history.c: reads the log of a channel for a client.
 * Why in steps: a reply may be far larger than its question, so its bytes are bounded, and the
 * writer must not wait while all of it is read. Each step reads up to HUB_PUMP_MAX messages
 * under a lock of its own.
 * (1) The messages of a reply are contiguous and of one epoch. Reading ends at a step that finds
 *     another epoch, or that finds its place trimmed.
 * (2) Epoch and top are from the first step.
 * (3) A question waits for a read barrier (barrier.c) if other peers acknowledge publishes to the
 *     channel, or if the log cannot place its position: a log that lags would miss messages. */
#include "transport/hub/history.h"

#include "base/alloc.h"
#include "transport/hub/log.h"
#include "transport/hub/sub.h"

enum {
    PUBLICATION_BYTES = 96, /* names, offset and time around a publication's own bytes */
    REPLY_BYTES = 128       /* and what is around all of them */
};

struct reading {
    const struct hub *hub;
    const struct history_query *q;
    struct hub_log log;
    struct history *out;
    uint64_t at; /* read so far: forward up to here, in reverse down to behind here */
    uint64_t left;
    size_t bytes;
    uint32_t cap;
    bool started;
    bool capped; /* `left` is the caller's maximum, and the question asks for more */
};

static void deinit(struct history *o)
{
    for (uint32_t i = 0; i < o->count; i++)
        store_msg_unref(o->msgs[i]);
    dun_free(o->msgs);
    o->count = 0;
}

/* No client can have this position, unless this log lags. */
static bool ahead(const struct history_query *q, const struct store_position *pos)
{
    return q->has_since && q->since_seq > pos->seq + (q->reverse ? 1 : 0);
}

/* Where to begin, and how many at most. */
static void begin(struct reading *r, const struct store_position *pos, uint32_t max)
{
    const struct history_query *q = r->q;
    uint64_t oldest = pos->first_seq - 1; /* reading after it gives everything */
    uint64_t from = oldest, to = pos->seq;
    if (q->has_since && !q->reverse && q->since_seq > from) from = q->since_seq;
    if (q->has_since && q->reverse && q->since_seq - 1 < to) to = q->since_seq - 1;
    if (ahead(q, pos)) to = from;
    r->at = q->reverse ? to : from;
    r->left = from < to ? to - from : 0; /* at most so many: there may be holes */
    uint32_t limit = q->limit < 0 || (uint32_t)q->limit > max ? max : (uint32_t)q->limit;
    r->capped = r->left > limit && limit != (uint32_t)q->limit;
    if (r->left > limit) r->left = limit;
    r->out->epoch = pos->epoch;
    r->out->top = pos->seq;
    r->started = true;
}

/* Reads the next ones into @msgs, in the order of the log. Under the lock. */
static uint32_t read_some(struct reading *r, const struct store_position *pos,
                          struct store_msg *msgs[HUB_PUMP_MAX])
{
    uint32_t n = r->left < HUB_PUMP_MAX ? (uint32_t)r->left : HUB_PUMP_MAX, count = 0;
    struct dun_slice channel = r->q->channel;
    if (n == 0) return 0;
    /* The log may have changed between two steps. */
    r->out->more = pos->epoch != r->out->epoch || (!r->q->reverse && r->at + 1 < pos->first_seq);
    if (r->out->more) return 0;
    if (r->q->reverse) return hub_log_read_until(&r->log, channel, pos->epoch, r->at, msgs, n);
    if (hub_log_read(&r->log, channel, pos->epoch, r->at, msgs, n, &count) != DUN_OK) return 0;
    while (count > 0 && msgs[count - 1]->seq > r->out->top) /* came after the first step */
        store_msg_unref(msgs[--count]);
    return count;
}

/* false: the reply is full, and @m dropped. */
static bool take(struct reading *r, struct store_msg *m)
{
    struct history *o = r->out;
    if (hub_log_is_hole(m)) { /* history says what there is; only cursors are told of gaps */
        r->at = r->q->reverse ? m->seq - 1 : m->seq;
        store_msg_unref(m);
        return true;
    }
    size_t bytes = PUBLICATION_BYTES + m->data.len + m->tags.len + m->info.len;
    size_t bytes_max = r->q->bytes_max != 0 ? r->q->bytes_max : DUN_CLIENT_REPLY_MAX;
    if (o->count > 0 && REPLY_BYTES + r->bytes + bytes > bytes_max) {
        o->more = true;
        store_msg_unref(m);
        return false;
    }
    if (o->count == r->cap) {
        r->cap = r->cap == 0 ? HUB_PUMP_MAX : 2 * r->cap;
        o->msgs = dun_realloc(o->msgs, r->cap * sizeof(struct store_msg *));
    }
    o->msgs[o->count++] = m;
    r->bytes += bytes;
    r->at = r->q->reverse ? m->seq - 1 : m->seq;
    r->left--;
    return true;
}

/* The first look at the log. Errors: as read_log(). */
static dun_err check(const struct reading *r, const struct store_position *pos, bool current)
{
    const struct hub_ops *ops = &r->hub->ops;
    const struct history_query *q = r->q;
    uint64_t epoch = pos->epoch;
    if (!ops->readable(ops->ctx) || (r->hub->stale && !r->log.fed)) return DUN_E_UNREADY;
    if (r->log.fed && pos->epoch == 0) return DUN_E_UNREADY; /* its source is not known yet */
    if (q->has_since && q->since_epoch.len > 0 && !sub_epoch_parse(q->since_epoch, &epoch))
        return DUN_E_GONE;
    if (!current && hub_log_may_lag(r->hub, &r->log)) return DUN_E_STALE;
    if (!q->has_since) return DUN_OK;
    /* Another peer may have read further in a feed, however long this one has waited. */
    if (r->log.fed && epoch == pos->epoch && ahead(q, pos)) return DUN_E_STALE;
    if (!current && (epoch != pos->epoch || ahead(q, pos))) return DUN_E_STALE;
    return epoch != pos->epoch ? DUN_E_GONE : DUN_OK;
}

/* One step; *more: another may follow. Errors: as read_log(). */
static dun_err step(struct reading *r, uint32_t max, bool current, bool *more)
{
    const struct hub_ops *ops = &r->hub->ops;
    struct store_msg *msgs[HUB_PUMP_MAX];
    uint32_t count = 0;
    ops->log_lock(ops->ctx, r->log.group);
    struct store_position pos = hub_log_position(r->hub, &r->log, r->q->channel, NULL);
    dun_err e = r->started ? DUN_OK : check(r, &pos, current);
    if (e == DUN_OK) {
        if (!r->started) begin(r, &pos, max);
        count = read_some(r, &pos, msgs);
    }
    ops->log_unlock(ops->ctx, r->log.group);
    *more = count > 0;
    for (uint32_t i = 0; i < count; i++) {
        struct store_msg *m = msgs[r->q->reverse ? count - 1 - i : i];
        if (!*more) {
            store_msg_unref(m);
        } else {
            *more = take(r, m);
        }
    }
    return e;
}

/* @current: the log is known to hold everything committed before the question.
 * Errors: DUN_E_GONE another epoch; DUN_E_MALFORMED reverse from 0; DUN_E_STALE the log has
 * to be current for this, and is not known to be; DUN_E_UNREADY. */
static dun_err read_log(struct hub *h, const struct history_query *q, uint32_t max, bool current,
                        struct history *out)
{
    struct reading r = {
        .hub = h, .q = q, .out = out, .log = hub_log_of(h, hub_ns(h, q->channel), q->channel)};
    bool more = true;
    *out = (struct history){0};
    if (q->reverse && q->has_since && q->since_seq == 0) return DUN_E_MALFORMED;
    while (more) {
        dun_err e = step(&r, max, current, &more);
        if (e != DUN_OK) return e; /* only the first step can fail */
    }
    out->more = out->more || (r.capped && r.left == 0);
    return DUN_OK;
}

/* ---- the question ---- */

/* Errors: DUN_E_STALE, not answered. */
static dun_err attempt(struct session *s, uint32_t id, const struct history_query *q, uint32_t max,
                       bool current, history_answer_fn done)
{
    struct history got;
    dun_err e = read_log(s->hub, q, max, current, &got);
    if (e == DUN_E_STALE) return e;
    done(s, id, e, e == DUN_OK ? &got : NULL);
    if (e == DUN_OK) deinit(&got);
    return DUN_OK;
}

struct parked {
    struct barrier_waiter waiter;
    uint32_t id, max;
    uint64_t question;      /* see hub_log_doubt() */
    struct history_query q; /* its texts are in the buffer */
    history_answer_fn done;
    char text[]; /* channel, epoch */
};

static void on_barrier(struct barrier_waiter *w, bool current)
{
    struct parked *p = DUN_CONTAINER(w, struct parked, waiter);
    struct session *s = w->s;
    current = current && hub_log_confirmed(s->hub, p->q.channel, p->question);
    if (s->phase == SESSION_OPEN && attempt(s, p->id, &p->q, p->max, current, p->done) != DUN_OK)
        p->done(s, p->id, DUN_E_STALE, NULL);
    dun_free(p);
}

static dun_err park(struct session *s, uint32_t id, const struct history_query *q, uint32_t max,
                    history_answer_fn done)
{
    struct parked *p = dun_calloc(1, sizeof *p + q->channel.len + q->since_epoch.len);
    p->waiter.answer = on_barrier;
    p->id = id;
    p->max = max;
    p->q = *q;
    p->done = done;
    memcpy(p->text, q->channel.data, q->channel.len);
    p->q.channel = dun_slice(p->text, q->channel.len);
    if (q->since_epoch.len > 0)
        memcpy(p->text + q->channel.len, q->since_epoch.data, q->since_epoch.len);
    p->q.since_epoch = dun_slice(p->text + q->channel.len, q->since_epoch.len);
    struct hub_log log = hub_log_of(s->hub, hub_ns(s->hub, q->channel), q->channel);
    p->question = hub_log_doubt(s->hub, &log, q->channel, q->since_epoch);
    dun_err e = hub_log_may_lag(s->hub, &log) ? barrier_wait_to_read(s, log.group, &p->waiter)
                                              : barrier_wait(s, log.group, &p->waiter);
    if (e != DUN_OK) dun_free(p);
    return e;
}

void history_ask(struct session *s, uint32_t id, const struct history_query *q, uint32_t max,
                 history_answer_fn done)
{
    struct hub_log log = hub_log_of(s->hub, hub_ns(s->hub, q->channel), q->channel);
    bool current = q->barrier_min != 0 && barrier_applied(s->hub, log.group, q->barrier_min);
    dun_err e = attempt(s, id, q, max, current, done);
    if (e == DUN_E_STALE) e = park(s, id, q, max, done);
    if (e != DUN_OK) done(s, id, e, NULL);
}
