/* cluster/edge/server_cursor.c: what a voter reads for an edge: cursors and pages.
 * A cursor follows the recent messages of its channel. Where they do not reach back to it, it reads
 * the log, and where that does not either, it jumps. */
#include "cluster/edge/server_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cluster/rules.h"
#include "store/cache.h"
#include "store/feed_rules.h"

enum { READ_BATCH = 32 };

/* The log of a channel, in a group or in a feed. */
struct log {
    const struct edge_host *host;
    struct dun_slice name;
    uint32_t group;
    bool fed;
    struct store_position pos;
};

static struct log_query feed_query(const struct log *l, uint64_t epoch)
{
    const struct log_source *feeds = l->host->feeds;
    return (struct log_query){.channel = l->name,
                              .group = log_group_of(feeds, l->name),
                              .epoch = epoch,
                              .trust = LOG_PLACED};
}

static enum log_verdict locate_in_feed(const struct log *l, const struct log_query *q,
                                       struct log_span *span)
{
    const struct log_source *feeds = l->host->feeds;
    feeds->host->lock(feeds->host->ctx, q->group);
    enum log_verdict verdict = feeds->ops->locate(feeds, q, span);
    feeds->host->unlock(feeds->host->ctx, q->group);
    return verdict;
}

static struct log log_of(const struct edge_server *s, uint32_t group, struct dun_slice name,
                         uint64_t epoch)
{
    const struct log_source *feeds = s->host->feeds;
    bool positions;
    struct log l = {
        s->host, name, group, feeds != NULL && feeds->ops->exists(feeds, name, &positions), {0}};
    if (l.fed) {
        struct log_query q = feed_query(&l, epoch);
        struct log_span span;
        (void)locate_in_feed(&l, &q, &span);
        l.pos = span.pos;
    } else {
        l.pos = store_log_position(l.host->store, group, name);
    }
    return l;
}

/* Another thread writes the feed's log, so its epoch and its beginning are checked again. */
static uint32_t read_feed(const struct log *l, struct log_range range, struct store_msg **out)
{
    const struct log_source *feeds = l->host->feeds;
    struct log_query q = feed_query(l, range.epoch = l->pos.epoch);
    struct log_span span;
    feeds->host->lock(feeds->host->ctx, q.group);
    (void)feeds->ops->locate(feeds, &q, &span);
    bool held =
        range.newest || (span.pos.epoch == range.epoch && range.after + 1 >= span.pos.first_seq);
    uint32_t count = held ? feeds->ops->read(feeds, &q, &range, out) : 0;
    feeds->host->unlock(feeds->host->ctx, q.group);
    return count;
}

static uint32_t read_after(const struct log *l, uint64_t seq, struct store_msg **out, uint32_t max)
{
    uint32_t count = 0;
    if (l->fed)
        return read_feed(l, (struct log_range){.after = seq, .last = UINT64_MAX, .count_max = max},
                         out);
    return store_log_read(l->host->store, l->group, l->name, seq, out, max, &count) == DUN_OK
               ? count
               : 0;
}

static uint32_t read_until(const struct log *l, uint64_t seq, struct store_msg **out, uint32_t max)
{
    if (l->fed)
        return read_feed(l, (struct log_range){.last = seq, .count_max = max, .newest = true}, out);
    return store_log_read_until(l->host->store, l->group, l->name, seq, out, max);
}

static uint64_t floor_of(const struct log *l)
{
    return l->pos.first_seq == 0 ? 0 : l->pos.first_seq - 1;
}

static uint64_t flags_of(const struct log *l)
{
    return l->pos.evicted ? EDGE_FLAG_EVICTED : 0;
}

static struct edge_frame frame_of(enum edge_frame_type type, const struct store_msg *m)
{
    return (struct edge_frame){.type = type,
                               .epoch = m->epoch,
                               .seq = m->seq,
                               .after = m->prev_seq,
                               .time_ms = m->time_ms,
                               .data = m->data,
                               .tags = m->tags,
                               .info = m->info};
}

/* ---- cursors ---- */

struct edge_cursor *edge_cursor_find(const struct edge_session *e, uint64_t id)
{
    return DUN_ITEM(dun_map_get(&e->cursors, id), struct edge_cursor, node);
}

static struct log log_at(const struct edge_server *s, const struct edge_cursor *c)
{
    return log_of(s, c->job.group, edge_topic_name(c->topic), c->epoch);
}

void edge_cursor_wake(struct edge_server *s, struct edge_cursor *c)
{
    if (!dun_list_linked(&c->job.link)) edge_session_queue(s, &c->job);
}

static void set_parked(struct edge_cursor *c, bool parked)
{
    if (c->parked == parked) return;
    DUN_ASSERT(parked || c->job.session->parked[c->job.group] != 0);
    uint32_t step = parked ? 1 : UINT32_MAX;
    c->parked = parked;
    c->job.session->parked[c->job.group] += step;
    c->job.session->parked_count += step;
}

void edge_cursor_place(struct edge_server *s, struct edge_cursor *c)
{
    DUN_ASSERT(!dun_list_linked(&c->job.link));
    set_parked(c, false);
    if (c->epoch != 0 && c->epoch == log_at(s, c).pos.epoch) c->next = edge_recent_resume(s, c);
    c->compare = true;
    c->tell_gone = c->epoch != 0;
    edge_cursor_wake(s, c);
}

dun_err edge_cursor_open(struct edge_server *s, struct edge_session *e, const struct edge_frame *f)
{
    DUN_ASSERT(f->type == EDGE_F_OPEN);
    DUN_ASSERT(f->channel.len != 0 && f->channel.len <= DUN_CHANNEL_MAX);
    uint64_t cost = EDGE_CURSOR_BYTES + f->channel.len;
    if (edge_cursor_find(e, f->id) != NULL || e->cursor_bytes + cost > EDGE_CURSORS_BYTES_MAX)
        return DUN_E_MALFORMED;
    struct edge_topic *t = edge_topic_get(s, f->channel);
    struct edge_cursor *c = dun_malloc(sizeof *c);
    *c = (struct edge_cursor){.job = {.session = e, .group = t->group, .type = EDGE_JOB_CURSOR},
                              .topic = t,
                              .epoch = f->epoch,
                              .seq = f->seq,
                              .op = f->op};
    dun_map_insert(&e->cursors, &c->node, f->id);
    if (dun_list_empty(&t->cursors)) dun_list_append(&s->watched[t->group], &t->in_group);
    dun_list_append(&t->cursors, &c->in_topic);
    e->cursor_bytes += cost;
    s->cursor_bytes += cost;
    s->cursor_count++;
    struct log l = log_at(s, c);
    e->fed |= l.fed;
    bool known = c->epoch == l.pos.epoch && c->seq <= l.pos.seq &&
                 c->op <= s->host->ops->applied(s->host, t->group);
    if (!rules_edge_needs_barrier(c->epoch == 0 || known)) {
        edge_cursor_place(s, c);
    } else {
        set_parked(c, true);
        edge_barrier_wait(s, &c->job);
    }
    return DUN_OK;
}

void edge_cursor_close(struct edge_server *s, struct edge_cursor *c)
{
    struct edge_session *e = c->job.session;
    uint64_t cost = EDGE_CURSOR_BYTES + (uint64_t)c->topic->name_len;
    DUN_ASSERT(e->cursor_bytes >= cost && s->cursor_bytes >= e->cursor_bytes);
    set_parked(c, false);
    dun_list_remove(&c->job.link);
    dun_map_remove(&e->cursors, &c->node);
    dun_list_remove(&c->in_topic);
    edge_topic_release(s, c->topic);
    e->cursor_bytes -= cost;
    s->cursor_bytes -= cost;
    s->cursor_count--;
    dun_free(c);
}

/* @op 0: not known. */
static void send_message(struct edge_server *s, struct edge_cursor *c, const struct store_msg *m,
                         uint64_t op)
{
    DUN_ASSERT(c->epoch != 0);
    DUN_ASSERT(m->seq == 0 || m->seq > c->seq);
    struct edge_frame f = frame_of(EDGE_F_MESSAGE, m);
    f.id = c->node.hash;
    f.op = op;
    if (m->seq != 0) {
        f.epoch = c->epoch; /* what a new era has kept of the old one belongs to both */
        f.after = c->seq;
        c->seq = m->seq;
    }
    edge_session_write(s, c->job.session, &f);
}

/* Has a feed's channel been in another log and come back, unknown to the edge? Its seqs may adjoin
 * all the same. */
static bool missed_return(const struct edge_cursor *c, const struct log *l)
{
    return c->epoch == l->pos.epoch && c->seq < l->pos.moved_seq &&
           c->moved_seq < l->pos.moved_seq && !DUN_MUTATE(MUTATION_RETURN_UNTOLD);
}

static void jump(struct edge_server *s, struct edge_cursor *c, const struct log *l, uint64_t epoch,
                 uint64_t seq)
{
    DUN_ASSERT(epoch != 0);
    DUN_ASSERT(epoch != c->epoch || seq > c->seq || missed_return(c, l));
    bool waits = c->next != NULL && c->next->op != 0;
    struct edge_frame f = {.type = EDGE_F_POSITION,
                           .id = c->node.hash,
                           .epoch = epoch,
                           .seq = seq,
                           .op = waits ? c->next->op - 1 : s->host->ops->applied(s->host, l->group),
                           .floor = epoch == l->pos.epoch ? floor_of(l) : seq,
                           .flags = flags_of(l)};
    if (epoch == l->pos.epoch && l->pos.guess_epoch != 0) {
        f.last = l->pos.stray_seq;
        f.era = l->pos.guess_epoch;
        f.after = l->pos.guess_from;
    } else if (epoch == l->pos.epoch) {
        f.last = l->pos.moved_seq;
    }
    if (epoch == l->pos.epoch && l->pos.end_seq > seq) {
        f.flags |= EDGE_FLAG_UNREAD;
        f.op = l->pos.end_seq;
    }
    c->epoch = epoch;
    c->seq = seq;
    c->moved_seq = f.era == 0 ? f.last : 0;
    c->tell_gone |= f.floor > seq;
    edge_session_write(s, c->job.session, &f);
}

static bool has_had(const struct edge_cursor *c, const struct store_msg *m)
{
    return m->seq != 0 && m->epoch == c->epoch && m->seq <= c->seq;
}

static bool comes_next(const struct edge_cursor *c, const struct store_msg *m)
{
    if (m->seq == 0) return c->epoch != 0;
    /* A cursor that has seen every message knows better than a feed's guess. */
    return m->epoch == c->epoch && (m->prev_seq <= c->seq || (m->prev_guessed && !c->compare));
}

/* Sends messages of the log up to @last. false: it does not have the next one. */
static bool send_logged(struct edge_server *s, struct edge_cursor *c, const struct log *l,
                        uint64_t last)
{
    struct store_msg *msgs[READ_BATCH];
    uint64_t before = c->seq;
    uint32_t count = l->pos.epoch == c->epoch ? read_after(l, c->seq, msgs, READ_BATCH) : 0;
    for (uint32_t i = 0; i < count; i++) {
        if (msgs[i]->seq <= last && edge_stream_room(&c->job.session->stream))
            send_message(s, c, msgs[i], 0);
        store_msg_unref(msgs[i]);
    }
    return c->seq != before;
}

/* One step towards the next recent message with a seq, or else the end of the log. false: the
 * cursor is there. */
static bool close_in(struct edge_server *s, struct edge_cursor *c)
{
    struct log l = log_at(s, c);
    const struct edge_recent *r = c->next;
    /* A feed's channel may have left the log of a recent message. The edge is not sent there. */
    bool elsewhere = l.fed && r != NULL && r->msg->epoch != l.pos.epoch;
    c->unsure = elsewhere || l.pos.epoch == 0;
    if (elsewhere && !DUN_MUTATE(MUTATION_RELAY_OLD_LOG)) {
        c->next = edge_recent_after(r);
        return true;
    }
    while (r != NULL && (r->msg->seq == 0 || has_had(c, r->msg)))
        r = edge_recent_after(r);
    uint64_t epoch = r != NULL ? r->msg->epoch : l.pos.epoch;
    uint64_t last = r != NULL ? r->msg->prev_seq : l.pos.seq;
    uint64_t floor = epoch == l.pos.epoch && floor_of(&l) < last ? floor_of(&l) : last;
    if (epoch == 0) return false; /* a resync comes when the log is known */
    if (epoch != c->epoch) {
        /* The peers' own channels are small, and an edge needs all of them. */
        jump(s, c, &l, epoch, c->topic->name[0] == '~' ? floor : last);
        return true;
    }
    if (missed_return(c, &l)) {
        jump(s, c, &l, epoch, c->seq);
        return true;
    }
    if (last <= c->seq) return false;
    if (send_logged(s, c, &l, last)) return true;
    if (floor <= c->seq && r == NULL) return false; /* a feed was read past other channels */
    jump(s, c, &l, epoch, floor > c->seq ? floor : last);
    return true;
}

static void send_gone(struct edge_server *s, struct edge_cursor *c)
{
    struct log l = log_at(s, c);
    struct edge_frame f = {
        .type = EDGE_F_GONE, .id = c->node.hash, .floor = floor_of(&l), .flags = flags_of(&l)};
    if (l.pos.epoch != c->epoch) return;
    c->tell_gone = f.floor > c->seq && c->next != NULL;
    if (f.floor != 0) edge_session_write(s, c->job.session, &f);
}

bool edge_cursor_send(struct edge_server *s, struct edge_cursor *c)
{
    DUN_ASSERT(!c->parked);
    DUN_ASSERT(c->next == NULL || c->next->topic == c->topic);
    const struct edge_session *e = c->job.session;
    for (;;) {
        const struct edge_recent *r = c->next;
        if (!edge_stream_room(&e->stream)) return false;
        if (r != NULL && has_had(c, r->msg)) {
            c->next = edge_recent_after(r);
            continue;
        }
        bool follows = r == NULL || comes_next(c, r->msg);
        if ((c->compare || c->unsure || !follows) && close_in(s, c)) continue;
        if (r == NULL) c->compare = false; /* until then the end of the log was not compared */
        if (r == NULL || r->number > e->goal) break;
        if (c->epoch != 0) send_message(s, c, r->msg, r->op);
        c->next = edge_recent_after(r);
    }
    if (c->tell_gone) send_gone(s, c);
    return true;
}

/* ---- pages ---- */

dun_err edge_read_begin(struct edge_server *s, struct edge_session *e, const struct edge_frame *f)
{
    DUN_ASSERT(f->type == EDGE_F_READ);
    DUN_ASSERT(f->channel.len != 0 && f->channel.len <= DUN_CHANNEL_MAX);
    if (e->read_count == EDGE_READS_MAX || f->count > EDGE_PAGE_COUNT_MAX ||
        f->bytes > EDGE_PAGE_BYTES_MAX)
        return DUN_E_MALFORMED;
    struct edge_read *r = dun_calloc(1, sizeof *r + f->channel.len);
    r->job = (struct edge_job){.session = e,
                               .group = store_group_of(f->channel, s->host->group_count),
                               .type = EDGE_JOB_READ};
    r->request = f->request;
    r->cursor = f->id;
    r->range = (struct log_range){.epoch = f->epoch,
                                  .after = f->after,
                                  .last = f->last,
                                  .count_max = (uint32_t)f->count,
                                  .bytes_max = (uint32_t)f->bytes,
                                  .newest = (f->flags & EDGE_FLAG_NEWEST) != 0,
                                  .from_source = (f->flags & EDGE_FLAG_SOURCE) != 0};
    r->name_len = (uint8_t)f->channel.len;
    memcpy(r->name, f->channel.data, f->channel.len);
    dun_list_append(&e->reads, &r->in_session);
    e->read_count++;
    struct log l = log_of(s, r->job.group, f->channel, f->epoch);
    uint64_t named = f->last != UINT64_MAX ? f->last : f->after;
    bool known = (f->epoch == 0 || f->epoch == l.pos.epoch) && named <= l.pos.seq;
    if (!rules_edge_needs_barrier(known && (l.fed || (f->flags & EDGE_FLAG_CURRENT) == 0)))
        edge_session_queue(s, &r->job);
    else
        edge_barrier_wait(s, &r->job);
    return DUN_OK;
}

void edge_read_destroy(struct edge_server *s, struct edge_read *r)
{
    DUN_ASSERT(r->job.session->read_count != 0);
    if (r->refilling) dun_map_remove(&s->refills, &r->in_refills);
    for (uint32_t i = 0; r->refilled != NULL && i < r->refilled->count; i++)
        store_msg_unref(r->refilled->msgs[i]);
    if (r->refilled != NULL) dun_free(r->refilled->msgs);
    dun_free(r->refilled);
    r->job.session->read_count--;
    dun_list_remove(&r->job.link);
    dun_list_remove(&r->in_session);
    dun_free(r);
}

/* Where the newest messages up to @last begin that fit into @range. */
static uint64_t newest_begin(const struct log *l, const struct log_range *range, uint64_t last)
{
    struct store_msg *msgs[READ_BATCH];
    uint32_t taken = 0, count = READ_BATCH;
    size_t bytes = 0;
    bool more = true;
    while (more && count == READ_BATCH) {
        count = read_until(l, last, msgs, READ_BATCH);
        for (uint32_t i = count; i-- > 0; store_msg_unref(msgs[i])) {
            more = more && msgs[i]->seq > range->after && taken < range->count_max &&
                   bytes <= range->bytes_max;
            if (!more) continue;
            last = msgs[i]->prev_seq;
            bytes += store_msg_payload_bytes(msgs[i]);
            taken++;
        }
    }
    return last;
}

/* Returns the seq up to which the items are complete. */
static uint64_t send_items(struct edge_server *s, const struct edge_read *r, const struct log *l,
                           uint64_t last)
{
    struct store_msg *msgs[READ_BATCH];
    uint64_t at = r->range.newest ? newest_begin(l, &r->range, last) : r->range.after;
    uint32_t taken = 0, count = READ_BATCH;
    size_t bytes = 0;
    bool more = true, cut = false;
    if (at < floor_of(l)) at = floor_of(l);
    while (more && count == READ_BATCH) {
        count = read_after(l, at, msgs, READ_BATCH);
        for (uint32_t i = 0; i < count; store_msg_unref(msgs[i++])) {
            more = more && msgs[i]->seq <= last && taken < r->range.count_max &&
                   (r->range.newest || bytes <= r->range.bytes_max);
            cut |= !more && msgs[i]->seq <= last;
            if (!more) continue;
            struct edge_frame f = frame_of(EDGE_F_ITEM, msgs[i]);
            f.request = r->request;
            f.epoch = l->pos.epoch;
            edge_session_write(s, r->job.session, &f);
            at = msgs[i]->seq;
            bytes += store_msg_payload_bytes(msgs[i]);
            taken++;
        }
    }
    /* A feed's log may lose messages between two looks at it. */
    bool trimmed = l->fed && log_of(s, l->group, l->name, l->pos.epoch).pos.first_seq > at + 1;
    return cut || trimmed ? at : last;
}

/* ---- pages from a feed's source ---- */

/* false: the log has all that there is. */
static bool ask_source(struct edge_server *s, struct edge_read *r, const struct log *l)
{
    struct log_source *feeds = s->host->feeds;
    struct log_range range = r->range;
    if (!l->fed || !range.from_source || range.epoch != l->pos.epoch ||
        range.after >= floor_of(l) || range.after >= range.last)
        return false;
    struct log_query q = feed_query(l, range.epoch);
    struct log_span span;
    q.has_position = true;
    q.seq = range.after;
    if (locate_in_feed(l, &q, &span) != LOG_FETCH_FIRST) return false;
    if (range.last > floor_of(l)) range.last = floor_of(l);
    uint64_t id = (uint64_t)EDGE_FETCH_OWNER << 56 | dun_prng_next(s->host->prng) >> 8;
    dun_err e = feeds->ops->fetch(feeds, l->name, &range, id);
    dun_list_remove(&r->job.link);
    dun_map_insert(&s->refills, &r->in_refills, id);
    r->refilling = true;
    if (e != DUN_OK) edge_server_refilled(s, &(struct log_page){.cookie = id, .err = e});
    return true;
}

void edge_server_refilled(struct edge_server *s, const struct log_page *reply)
{
    struct dun_map_node *node = dun_map_get(&s->refills, reply->cookie);
    if (node == NULL) return; /* its session has ended */
    struct edge_read *r = DUN_CONTAINER(node, struct edge_read, in_refills);
    DUN_ASSERT(r->refilling && r->refilled == NULL);
    struct log_page *page = r->refilled = dun_calloc(1, sizeof *page);
    dun_map_remove(&s->refills, node);
    r->refilling = false;
    edge_session_queue(s, &r->job);
    if (reply->err != DUN_OK) return;
    page->position = reply->position;
    if (page->position.first_seq <= r->range.after) page->position.first_seq = r->range.after + 1;
    page->msgs = dun_calloc((size_t)reply->count + 1, sizeof(struct store_msg *));
    for (; page->count < reply->count && page->count < r->range.count_max; page->count++)
        page->msgs[page->count] = store_msg_ref(reply->msgs[page->count]);
    if (page->count < reply->count) page->position.seq = reply->msgs[page->count]->seq - 1;
}

static void send_refilled(struct edge_server *s, const struct edge_read *r)
{
    const struct log_page *page = r->refilled;
    for (uint32_t i = 0; i < page->count; i++) {
        struct edge_frame f = frame_of(EDGE_F_ITEM, page->msgs[i]);
        f.request = r->request;
        f.epoch = page->position.epoch;
        f.after = i == 0 ? r->range.after : page->msgs[i - 1]->seq;
        edge_session_write(s, r->job.session, &f);
    }
    /* It names no cursor, so it does not enter the cache, which shows what the voter's log has. */
    struct edge_frame f = {.type = EDGE_F_PAGE,
                           .request = r->request,
                           .epoch = page->position.epoch,
                           .seq = page->position.seq,
                           .floor = page->position.epoch == 0 ? 0 : page->position.first_seq - 1};
    edge_session_write(s, r->job.session, &f);
}

bool edge_read_send(struct edge_server *s, struct edge_read *r)
{
    DUN_ASSERT(!r->refilling);
    if (r->refilled != NULL) {
        send_refilled(s, r);
        return true;
    }
    struct log l = log_of(s, r->job.group, dun_slice(r->name, r->name_len), r->range.epoch);
    if (ask_source(s, r, &l)) return false;
    const struct edge_cursor *c = edge_cursor_find(r->job.session, r->cursor);
    /* What has come since the round began is for the cursor to bring. A feed's position also moves
     * without a message, and no cursor brings that. */
    bool has_cursor = !l.fed && c != NULL && c->epoch == l.pos.epoch && c->seq < l.pos.seq;
    uint64_t end = has_cursor ? c->seq : l.pos.seq;
    if (r->range.epoch == 0 || r->range.epoch == l.pos.epoch) {
        uint64_t reached = send_items(s, r, &l, r->range.last < end ? r->range.last : end);
        if (r->range.from_source) end = reached;
    }
    struct edge_frame f = {.type = EDGE_F_PAGE,
                           .request = r->request,
                           .id = r->cursor,
                           .epoch = l.pos.epoch,
                           .seq = end,
                           .floor = floor_of(&l) < end ? floor_of(&l) : end,
                           .flags = flags_of(&l)};
    if (r->range.epoch == l.pos.epoch && r->range.after < l.pos.moved_seq)
        f.flags |= EDGE_FLAG_MOVED;
    edge_session_write(s, r->job.session, &f);
    return true;
}
