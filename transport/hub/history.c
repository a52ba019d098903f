/* transport/hub/history.c: reads the log of a channel for a client.
 * Why in steps: a reply may be far larger than its question, so its bytes are bounded, and the
 * writer must not wait while all of it is read. Each step reads up to HUB_PUMP_MAX messages
 * under a lock of its own.
 * (1) The messages of a reply are contiguous and of one epoch. Reading ends at a step that finds
 *     another epoch, or that finds its place trimmed.
 * (2) Epoch and top are from the first step.
 * (3) A question waits for a read barrier (barrier.c) if other peers acknowledge publishes to the
 *     channel, or if the log cannot place its position: a log that lags would miss messages.
 * (4) If an edge's cache lacks some of the answer, all steps are pages from its voter (edge.h). */
#include "transport/hub/history.h"

#include "base/alloc.h"
#include "transport/hub/edge.h"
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
    bool cached; /* the log is an edge's cache */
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

static size_t bytes_max_of(const struct history_query *q)
{
    return q->bytes_max != 0 ? q->bytes_max : DUN_CLIENT_REPLY_MAX;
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
    if (o->count > 0 && REPLY_BYTES + r->bytes + bytes > bytes_max_of(r->q)) {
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
    if (pos->epoch == 0 && hub_log_is_sparse(&r->log)) return DUN_E_IO;
    if (q->has_since && q->since_epoch.len > 0 && !sub_epoch_parse(q->since_epoch, &epoch))
        return DUN_E_GONE;
    if (!current && hub_log_may_lag(r->hub, &r->log)) return DUN_E_STALE;
    if (!q->has_since) return DUN_OK;
    /* Another peer may have read further in a feed, however long this one has waited. */
    if (hub_log_is_sparse(&r->log) && epoch == pos->epoch && ahead(q, pos)) return DUN_E_STALE;
    if (!current && (epoch != pos->epoch || ahead(q, pos))) return DUN_E_STALE;
    return epoch != pos->epoch ? DUN_E_GONE : DUN_OK;
}

/* Does an edge's cache at @pos have the answer? A barrier vouches only for an open channel. */
static bool cache_has_answer(const struct reading *r, const struct store_position *pos)
{
    const struct history_query *q = r->q;
    const struct hub_channel *c = hub_find(r->hub, q->channel);
    if (c == NULL || c->opening || edge_lacks(pos) || r->log.relayed) return false;
    if (!pos->partial || q->limit == 0) return true;
    if (!q->reverse) return q->has_since && q->since_seq + 1 >= pos->first_seq;
    uint64_t last = q->has_since && q->since_seq - 1 < pos->seq ? q->since_seq - 1 : pos->seq;
    return q->limit > 0 && last + 1 >= pos->first_seq + (uint64_t)q->limit;
}

/* One step; *more: another may follow. Errors: as read_log(). */
static dun_err step(struct reading *r, uint32_t max, bool current, bool *more)
{
    const struct hub_ops *ops = &r->hub->ops;
    struct store_msg *msgs[HUB_PUMP_MAX];
    uint32_t count = 0;
    ops->log_lock(ops->ctx, r->log.group);
    struct store_position pos = hub_log_position(r->hub, &r->log, r->q->channel, NULL);
    dun_err e = !r->started && pos.cached && !cache_has_answer(r, &pos) ? DUN_E_MORE : DUN_OK;
    if (e == DUN_OK && !r->started) e = check(r, &pos, current);
    r->cached = pos.cached;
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
 * to be current for this, and is not known to be; DUN_E_MORE only an edge's voter can tell;
 * DUN_E_IO the channel's source has not been read; DUN_E_UNREADY. */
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
    if (r.cached) counter_add(&h->counters, COUNTER_CACHE_HITS, 1);
    return DUN_OK;
}

/* ---- the question ---- */

static dun_err ask_voter(struct session *s, uint32_t id, const struct history_query *q,
                         uint32_t max, history_answer_fn done);

/* Errors: it is not answered; DUN_E_STALE: it has to wait for a barrier. */
static dun_err attempt(struct session *s, uint32_t id, const struct history_query *q, uint32_t max,
                       bool current, history_answer_fn done)
{
    struct history got;
    dun_err e = read_log(s->hub, q, max, current, &got);
    if (e == DUN_E_STALE) return e;
    if (e == DUN_E_MORE) return ask_voter(s, id, q, max, done);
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
    struct reading reading; /* of pages, */
    struct history got;     /* and what they have brought so far */
    char text[];            /* channel, epoch */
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

static struct parked *parked_create(uint32_t id, const struct history_query *q, uint32_t max,
                                    history_answer_fn done)
{
    struct parked *p = dun_calloc(1, sizeof *p + q->channel.len + q->since_epoch.len);
    p->id = id;
    p->max = max;
    p->q = *q;
    p->done = done;
    memcpy(p->text, q->channel.data, q->channel.len);
    p->q.channel = dun_slice(p->text, q->channel.len);
    if (q->since_epoch.len > 0)
        memcpy(p->text + q->channel.len, q->since_epoch.data, q->since_epoch.len);
    p->q.since_epoch = dun_slice(p->text + q->channel.len, q->since_epoch.len);
    return p;
}

static dun_err park(struct session *s, uint32_t id, const struct history_query *q, uint32_t max,
                    history_answer_fn done)
{
    struct parked *p = parked_create(id, q, max, done);
    p->waiter.answer = on_barrier;
    struct hub_log log = hub_log_of(s->hub, hub_ns(s->hub, q->channel), q->channel);
    p->question = hub_log_doubt(s->hub, &log, q->channel, q->since_epoch);
    dun_err e = hub_log_may_lag(s->hub, &log) ? barrier_wait_to_read(s, log.group, &p->waiter)
                                              : barrier_wait(s, log.group, &p->waiter);
    if (e != DUN_OK) dun_free(p);
    return e;
}

/* ---- from an edge's voter ---- */

/* Errors: as edge_read(). */
static dun_err ask_page(struct session *s, struct parked *p)
{
    const struct reading *r = &p->reading;
    const struct history_query *q = &p->q;
    size_t room = bytes_max_of(q) - r->bytes;
    uint64_t count = q->limit < 0 || (uint32_t)q->limit > p->max ? p->max : (uint32_t)q->limit;
    struct log_range range = {.last = UINT64_MAX, .newest = q->reverse};
    if (r->started) {
        range.epoch = p->got.epoch;
        range.after = q->reverse ? 0 : r->at;
        range.last = q->reverse ? r->at : p->got.top;
        count = r->left;
    } else {
        range.current = !r->log.relayed;
        if (q->has_since && q->reverse) range.last = q->since_seq - 1;
        if (q->has_since && !q->reverse) range.after = q->since_seq;
    }
    range.count_max = count < EDGE_PAGE_COUNT_MAX ? (uint32_t)count : EDGE_PAGE_COUNT_MAX;
    range.bytes_max = room < EDGE_PAGE_BYTES_MAX ? (uint32_t)room : EDGE_PAGE_BYTES_MAX;
    return edge_read(s, q->channel, &range, &p->waiter);
}

/* Adds the messages of @page. true: the answer needs another one. */
static bool take_page(struct reading *r, const struct log_page *page)
{
    const struct store_position *pos = &page->position;
    bool reverse = r->q->reverse;
    r->out->more = pos->epoch != r->out->epoch || (!reverse && r->at + 1 < pos->first_seq);
    if (r->out->more) return false;
    for (uint32_t i = 0; i < page->count && r->left > 0; i++)
        if (!take(r, store_msg_ref(page->msgs[reverse ? page->count - 1 - i : i]))) return false;
    if (r->left == 0 || (reverse ? r->at < pos->first_seq : r->at >= r->out->top)) return false;
    /* Only in a feed is there nothing between two positions. */
    bool full = r->bytes >= bytes_max_of(r->q);
    r->out->more = full || (page->count == 0 && !r->log.relayed);
    return !full && page->count > 0;
}

static void forget_pages(struct barrier_waiter *w)
{
    deinit(&DUN_CONTAINER(w, struct parked, waiter)->got);
}

static void on_page(struct barrier_waiter *w, bool came)
{
    struct parked *p = DUN_CONTAINER(w, struct parked, waiter);
    struct reading *r = &p->reading;
    struct session *s = w->s;
    const struct log_page *page = edge_page(s->hub);
    dun_err e = came && s->phase == SESSION_OPEN ? DUN_OK : DUN_E_STALE;
    if (e == DUN_OK && !r->started) {
        e = check(r, &page->position, true);
        if (e == DUN_OK) begin(r, &page->position, p->max);
    }
    if (e == DUN_OK && take_page(r, page)) {
        e = ask_page(s, p);
        if (e == DUN_OK) return;
    }
    p->got.more = p->got.more || (r->capped && r->left == 0);
    if (s->phase == SESSION_OPEN) p->done(s, p->id, e, e == DUN_OK ? &p->got : NULL);
    deinit(&p->got);
    dun_free(p);
}

static dun_err ask_voter(struct session *s, uint32_t id, const struct history_query *q,
                         uint32_t max, history_answer_fn done)
{
    struct hub *h = s->hub;
    if (!h->serving) return DUN_E_UNREADY;
    struct parked *p = parked_create(id, q, max, done);
    p->waiter.answer = on_page;
    p->waiter.forgotten = forget_pages;
    p->reading = (struct reading){.hub = h,
                                  .q = &p->q,
                                  .out = &p->got,
                                  .log = hub_log_of(h, hub_ns(h, q->channel), q->channel)};
    dun_err e = ask_page(s, p);
    if (e != DUN_OK) dun_free(p);
    return e;
}

void history_ask(struct session *s, uint32_t id, const struct history_query *q, uint32_t max,
                 history_answer_fn done)
{
    struct hub_log log = hub_log_of(s->hub, hub_ns(s->hub, q->channel), q->channel);
    /* An edge may have opened the channel after that barrier. */
    bool current = q->barrier_min != 0 && s->hub->edge.turn == 0 &&
                   barrier_applied(s->hub, log.group, q->barrier_min);
    dun_err e = attempt(s, id, q, max, current, done);
    if (e == DUN_E_STALE) e = park(s, id, q, max, done);
    if (e != DUN_OK) done(s, id, e, NULL);
}
